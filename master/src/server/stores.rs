//! The state's database, and its replacement by one that came from another master.
//!
//! A database is a directory `state-N`; the file `state.current` says which one is current, and at which position of the log it was
//! installed from a snapshot, if it was. A new one is filled beside it, and named only when it is complete and durable, so that a crash
//! leaves the old or the new one. The old one is then no longer needed: what this member acknowledged from its log is in the new.
//! Every directory but the current one is removed when its last user is done, or else at the next start.

use crate::store::{
    COMPACTION_MAX_BYTES, Checkpoint, MetaStore as _, RocksMemory, RocksStore, StoreError, StoreFolder,
};
use arc_swap::ArcSwap;
use cairn_common::remedy::NodeRemedy;
use cairn_common::seam::Disk;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Which database is current.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Current {
    number: u64,
    /// Index and term of the position at which it was installed. The log must begin there or later.
    taken_over: Option<(u64, u64)>,
}

/// The current database.
pub(crate) struct Stores {
    folder: PathBuf,
    disk: Arc<dyn Disk>,
    memory: RocksMemory,
    current: ArcSwap<RocksStore>,
    named: std::sync::Mutex<Current>,
    /// Number of the newest database that was made, whether or not it ever becomes current: a directory is never used twice in a run,
    /// so that nothing is removed under one that is about to become current.
    made: AtomicU64,
}

/// A complete database that is not current yet.
pub(crate) struct NewStore {
    pub(crate) store: Arc<RocksStore>,
    number: u64,
}

impl Stores {
    /// Opens the database in `folder`, or creates it. Removes all but the current one.
    pub(crate) fn open(folder: &Path, disk: Arc<dyn Disk>, memory: RocksMemory) -> Result<Stores, StoreError> {
        let pointer = folder.join("state.current");
        let failed = |error: &dyn std::fmt::Display| StoreError::Failed(format!("{}: {error}", pointer.display()));
        disk.create_dir_all(folder).map_err(|error| failed(&error))?;
        let named = if disk.exists(&pointer).map_err(|error| failed(&error))? {
            let bytes = disk.read(&pointer).map_err(|error| failed(&error))?;
            serde_json::from_slice(&bytes)
                .map_err(|error| StoreError::Damaged(format!("{}: {error}", pointer.display())))?
        } else {
            check_not_wiped(disk.as_ref(), folder)?;
            let first = Current { number: 1, taken_over: None };
            write(disk.as_ref(), folder, first).map_err(|error| failed(&error))?;
            first
        };
        remove_others(folder, named.number).map_err(|error| failed(&error))?;
        // RocksDB would begin a compaction before the first check of the disk.
        let is_short = disk.space(folder).map_err(|error| failed(&error))?.free_bytes < 2 * COMPACTION_MAX_BYTES;
        let store = RocksStore::open_in(StoreFolder::kept(&path(folder, named.number)), &memory, is_short)?;
        if store.applied()?.index > 0 {
            note_member(disk.as_ref(), folder).map_err(|error| failed(&error))?;
        }
        Ok(Stores {
            folder: folder.to_owned(),
            disk,
            memory,
            current: ArcSwap::from_pointee(store),
            named: std::sync::Mutex::new(named),
            made: AtomicU64::new(named.number),
        })
    }

    /// The current database. Hold it briefly: after a replacement it is stale.
    pub(crate) fn current(&self) -> Arc<RocksStore> {
        self.current.load_full()
    }

    /// Index and term at which the state was installed from another master, if it was: the log must not begin before.
    pub(crate) fn taken_over(&self) -> Option<(u64, u64)> {
        self.named().taken_over
    }

    /// An empty database beside the current one.
    pub(crate) fn make_new(&self) -> Result<NewStore, StoreError> {
        self.make_from(Ok)
    }

    /// The same of the files that `fill` puts into a directory, which does not exist yet.
    pub(crate) fn make_from<E: From<StoreError>>(
        &self,
        fill: impl FnOnce(StoreFolder) -> Result<StoreFolder, E>,
    ) -> Result<NewStore, E> {
        let (number, folder) = self.next_folder()?;
        // Only the compactions of the current one are kept within the free space.
        let store = RocksStore::open_in(fill(folder)?, &self.memory, true)?;
        Ok(NewStore { store: Arc::new(store), number })
    }

    /// [`RocksStore::checkpoint`] of the current database.
    pub(crate) fn checkpoint(&self) -> Result<Checkpoint, StoreError> {
        self.current().checkpoint(self.next_folder()?.1)
    }

    fn next_folder(&self) -> Result<(u64, StoreFolder), StoreError> {
        let number = self.made.fetch_add(1, Ordering::Relaxed) + 1;
        let path = path(&self.folder, number);
        if path.exists() {
            std::fs::remove_dir_all(&path)
                .map_err(|error| StoreError::Failed(format!("{}: {error}", path.display())))?;
        }
        Ok((number, StoreFolder::temporary(path)))
    }

    /// Makes a complete and durable database the current one. Durable on return.
    pub(crate) fn replace(&self, new: NewStore) -> Result<(), StoreError> {
        let position = new.store.flushed()?;
        self.note_member()?;
        let named = Current { number: new.number, taken_over: Some((position.index, position.term)) };
        // First: a write that fails may have named it all the same.
        new.store.folder().set_kept(true);
        write(self.disk.as_ref(), &self.folder, named).map_err(|error| StoreError::Failed(error.to_string()))?;
        *self.named.lock().unwrap_or_else(std::sync::PoisonError::into_inner) = named;
        self.current.swap(new.store).folder().set_kept(false);
        Ok(())
    }

    /// Records, outside the directory, that this node is a member of its group. Durable on return.
    pub(crate) fn note_member(&self) -> Result<(), StoreError> {
        note_member(self.disk.as_ref(), &self.folder).map_err(|error| StoreError::Failed(error.to_string()))
    }

    fn named(&self) -> Current {
        *self.named.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }
}

/// Creates the first database of a directory that holds none, whatever it held before, and has `fill` fill it. It becomes current once
/// it is complete and durable. `None`: the directory has a database, or a log.
pub(crate) fn make_first<T, E: From<StoreError>>(
    folder: &Path,
    disk: &dyn Disk,
    memory: &RocksMemory,
    fill: impl FnOnce(&RocksStore) -> Result<T, E>,
) -> Result<Option<T>, E> {
    let failed = |error: io::Error| StoreError::Failed(format!("{}: {error}", folder.display()));
    disk.create_dir_all(folder).map_err(failed)?;
    if has_state(disk, folder).map_err(failed)? {
        return Ok(None);
    }
    let number = 1;
    remove_others(folder, number + 1).map_err(failed)?;
    let store = RocksStore::open(&path(folder, number), memory)?;
    let made = fill(&store)?;
    store.flush()?;
    let position = store.flushed()?;
    note_member(disk, folder).map_err(failed)?;
    let named = Current { number, taken_over: Some((position.index, position.term)) };
    write(disk, folder, named).map_err(failed)?;
    Ok(Some(made))
}

/// Whether a master's directory holds a state or a log.
pub fn has_state(disk: &dyn Disk, folder: &Path) -> io::Result<bool> {
    Ok(disk.exists(&folder.join("state.current"))? || disk.exists(&folder.join("log"))?)
}

/// Beside the directory, not in it: exists before this node can first vote, so that a member whose directory is empty (wiped, or not
/// mounted) can be distinguished from a node that joins. It would vote again in terms in which it voted, and miss what it acknowledged;
/// the first of a cluster would even begin a second one under the same identity.
fn witness(folder: &Path) -> PathBuf {
    folder.with_extension("member")
}

/// Whether the node of a master's directory is a member of its group, or was one.
pub fn was_member(disk: &dyn Disk, folder: &Path) -> io::Result<bool> {
    disk.exists(&witness(folder))
}

/// Lets a master whose state is lost begin with none. Only while the group does not count on it.
pub fn forget_member(disk: &dyn Disk, folder: &Path) -> io::Result<()> {
    disk.remove(&witness(folder))?;
    disk.sync_dir(folder.parent().unwrap_or(folder))
}

/// Records that the node of a master's directory is, or may have been, a member of its group. Durable on return.
pub fn note_member(disk: &dyn Disk, folder: &Path) -> io::Result<()> {
    let witness = witness(folder);
    if disk.exists(&witness)? {
        return Ok(());
    }
    disk.replace(&witness, b"This node is a member of its masters' group.\n")
}

fn check_not_wiped(disk: &dyn Disk, folder: &Path) -> Result<(), StoreError> {
    let witness = witness(folder);
    if !disk.exists(&witness).map_err(|error| StoreError::Failed(error.to_string()))? {
        return Ok(());
    }
    Err(StoreError::Damaged(format!(
        "{} holds nothing, and {} says that this node was a member of the Raft group. If it is on a disk that is not mounted, \
         mount it. If other masters run, take this one out with `cairn admin master remove`; with --join URL of one of them this node \
         serves with its disks. {}",
        folder.display(),
        witness.display(),
        NodeRemedy::RestoreMasters { data: folder.parent().unwrap_or(folder) }
    )))
}

fn path(folder: &Path, number: u64) -> PathBuf {
    folder.join(format!("state-{number}"))
}

fn write(disk: &dyn Disk, folder: &Path, named: Current) -> io::Result<()> {
    disk.replace(&folder.join("state.current"), &serde_json::to_vec(&named)?)
}

/// RocksDB's directories are its own: they are made and removed with the standard library, not through the seam.
fn remove_others(folder: &Path, keep: u64) -> io::Result<()> {
    let keep = path(folder, keep);
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        let is_state = path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("state-"));
        if is_state && path != keep {
            std::fs::remove_dir_all(path)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::{MetaStore, MetaView as _, Position, Table, WriteBatch};
    use cairn_common::ids::Stamp;
    use cairn_common::seam::RealDisk;

    fn open(folder: &Path) -> Stores {
        Stores::open(folder, Arc::new(RealDisk), RocksMemory::new(1 << 20, 1 << 20)).unwrap()
    }

    fn write_row(store: &dyn MetaStore, value: &'static [u8], index: u64) {
        let mut batch = WriteBatch::new();
        batch.put(Table::System, &b"k"[..], value);
        store.write(&batch, &Position::default().after(index, 1, Stamp(index), &batch)).unwrap();
        store.flush().unwrap();
    }

    #[test]
    fn a_member_whose_folder_was_wiped_is_refused_and_a_node_that_only_began_to_join_is_not() {
        let data = tempfile::tempdir().unwrap();
        let folder = data.path().join("master");
        drop(open(&folder));
        std::fs::remove_dir_all(&folder).unwrap();
        let stores = open(&folder);
        let new = stores.make_new().unwrap();
        write_row(new.store.as_ref(), b"new", 9);
        stores.replace(new).unwrap();
        drop(stores);
        drop(open(&folder));
        std::fs::remove_dir_all(&folder).unwrap();
        let memory = RocksMemory::new(1 << 20, 1 << 20);
        let refused = Stores::open(&folder, Arc::new(RealDisk), memory).err().unwrap().to_string();
        assert!(refused.contains("admin master remove"), "{refused}");
    }

    #[test]
    fn states_that_are_replaced_or_given_up_free_their_space_without_a_restart() {
        let data = tempfile::tempdir().unwrap();
        let folder = data.path().join("master");
        let stores = open(&folder);
        let existing = || Vec::from_iter((1..=3).filter(|number| path(&folder, *number).exists()));
        let (reader, given_up, new) = (stores.current(), stores.make_new().unwrap(), stores.make_new().unwrap());
        drop(given_up);
        write_row(new.store.as_ref(), b"new", 9);
        stores.replace(new).unwrap();
        assert_eq!(existing(), [1, 3]);
        drop((reader, stores));
        assert_eq!(existing(), [3]);
    }

    #[test]
    fn a_replaced_state_is_there_after_a_restart_and_a_half_made_one_is_not() {
        let data = tempfile::tempdir().unwrap();
        let folder = data.path().join("master");
        let stores = open(&folder);
        write_row(stores.current().as_ref(), b"old", 3);
        let old = stores.current();
        let new = stores.make_new().unwrap();
        write_row(new.store.as_ref(), b"new", 9);
        stores.replace(new).unwrap();
        assert_eq!(stores.current().get(Table::System, b"k").unwrap().unwrap(), &b"new"[..]);
        assert_eq!(old.get(Table::System, b"k").unwrap().unwrap(), &b"old"[..]);
        let half = stores.make_new().unwrap();
        write_row(half.store.as_ref(), b"half", 12);
        // As a crash leaves them.
        half.store.folder().set_kept(true);
        old.folder().set_kept(true);
        drop((half, old, stores));
        let stores = open(&folder);
        assert_eq!(stores.taken_over(), Some((9, 1)));
        assert_eq!(stores.current().get(Table::System, b"k").unwrap().unwrap(), &b"new"[..]);
        let folders = std::fs::read_dir(&folder).unwrap();
        assert_eq!(folders.filter(|entry| entry.as_ref().unwrap().path().is_dir()).count(), 1);
    }
}
