//! From the pages of a snapshot to a database that is complete, checked and durable.

use super::message::PeerReply;
use crate::server::machine::conf_in;
use crate::server::stores::{NewStore, Stores};
use crate::store::{CheckpointWriter, MetaStore as _, Position, StoreError, WriteBatch};
use cairn_common::seam::CallError;
use cairn_common::wire::DecodeError;
use raft::eraftpb::Message;

/// Why a state was not fetched.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FetchError {
    /// The other master cannot be asked.
    #[error(transparent)]
    Call(#[from] CallError),
    /// It has dropped the snapshot.
    #[error("the other master no longer keeps the snapshot, or cannot read it: see its log")]
    Gone,
    /// It was altered in transit.
    #[error("the hash over the snapshot, or the order of its rows, is wrong: it was altered on the way")]
    Damaged,
    /// Its files arrived as they were sent, and RocksDB finds them damaged.
    #[error(
        "the other master's files arrived as it read them, and are damaged: {0}. Suspect its disk before this node's; to copy from another voter, make that the leader with `cairn admin master transfer`"
    )]
    DamagedFiles(String),
    /// Its files lack changes.
    #[error("the files of the other master are older than the snapshot that it has offered")]
    Position,
    /// Its files have changes of a later leader.
    #[error("the other master has lost the lead since it offered the snapshot")]
    Deposed,
    /// Another release, or altered.
    #[error("an answer cannot be read: {0}")]
    Decode(#[from] DecodeError),
    /// It cannot be kept.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// A state that can be installed. Dropping it removes it.
pub(super) struct Staged {
    pub(super) new: NewStore,
    pub(super) position: Position,
}

impl Staged {
    /// The message that the sender of `offer` would have made for this state, which may be later than the one that it has offered.
    pub(super) fn message_for(&self, mut offer: Message) -> Result<Message, FetchError> {
        // No log may end in a later term than that of its member.
        if self.position.term > offer.term {
            return Err(FetchError::Deposed);
        }
        let metadata = offer.mut_snapshot().mut_metadata();
        (metadata.index, metadata.term) = (self.position.index, self.position.term);
        metadata.set_conf_state(conf_in(self.new.store.as_ref())?);
        Ok(offer)
    }
}

/// Writes the pages of the state that was offered at `offered` into a new database. Durable on return; blocks on the disk.
pub(super) fn stage(
    stores: &Stores,
    replies: impl Iterator<Item = PeerReply>,
    offered: Position,
) -> Result<Staged, FetchError> {
    let mut replies = replies.peekable();
    let as_files = matches!(replies.peek(), Some(PeerReply::File(_)));
    let new = if as_files { of_files(stores, replies)? } else { of_rows(stores, replies, offered)? };
    let position = new.store.flushed()?;
    if position.index < offered.index {
        return Err(FetchError::Position);
    }
    tracing::info!(as_files, index = position.index, "the state of another master has arrived");
    Ok(Staged { new, position })
}

fn of_rows(
    stores: &Stores,
    mut replies: impl Iterator<Item = PeerReply>,
    position: Position,
) -> Result<NewStore, FetchError> {
    let new = stores.make_new()?;
    let (mut loader, mut so_far) = (new.store.loader(), [0; 32]);
    loop {
        match replies.next() {
            Some(PeerReply::Page { rows }) => {
                so_far = rows.digest(&so_far);
                // Rows out of order are no failure of this node's store.
                loader.add(&rows).map_err(|error| if rows.is_sorted() { error.into() } else { FetchError::Damaged })?;
            }
            last => break check_end(last.as_ref(), so_far)?,
        }
    }
    loader.finish()?;
    new.store.write(&WriteBatch::new(), &position)?;
    new.store.flush()?;
    Ok(new)
}

fn of_files(stores: &Stores, mut replies: impl Iterator<Item = PeerReply>) -> Result<NewStore, FetchError> {
    let new = stores.make_from::<FetchError>(|folder| {
        let (mut writer, mut so_far) = (CheckpointWriter::new(folder)?, [0; 32]);
        loop {
            match replies.next() {
                Some(PeerReply::File(page)) => {
                    so_far = page.digest(&so_far);
                    writer.add(&page)?;
                }
                last => break check_end(last.as_ref(), so_far)?,
            }
        }
        Ok(writer.finish()?)
    });
    // The giver has not looked into them, and what its disk has damaged must not spread.
    match new.and_then(|new| Ok(new.store.verify_checksums().map(|()| new)?)) {
        Err(FetchError::Store(StoreError::Damaged(reason))) => Err(FetchError::DamagedFiles(reason)),
        checked => checked,
    }
}

fn check_end(last: Option<&PeerReply>, so_far: [u8; 32]) -> Result<(), FetchError> {
    match last {
        Some(PeerReply::End { digest }) if *digest == so_far => Ok(()),
        Some(PeerReply::End { .. }) => Err(FetchError::Damaged),
        // It is no longer kept; any other reply is invalid here.
        _ => Err(FetchError::Gone),
    }
}

#[cfg(test)]
mod tests {
    use super::super::{SnapshotServer, SnapshotTag};
    use super::*;
    use crate::raft::SnapshotSource;
    use crate::server::machine::init_state;
    use crate::store::{FilePage, MetaView as _, RocksMemory, RowPage, Table, fingerprint};
    use cairn_common::ids::{NodeId, Stamp};
    use cairn_common::seam::{RealDisk, SystemClock};
    use std::path::Path;
    use std::sync::Arc;

    fn open(folder: &Path) -> Arc<Stores> {
        Arc::new(Stores::open(folder, Arc::new(RealDisk), RocksMemory::new(1 << 20, 1 << 20)).unwrap())
    }

    fn write(stores: &Stores, value: &'static [u8], index: u64) {
        let mut batch = WriteBatch::new();
        for key in [&b"a"[..], b"b", b"c"] {
            batch.put(Table::System, key, value);
        }
        stores.current().write(&batch, &Position::default().after(index, 1, Stamp(index), &batch)).unwrap();
    }

    /// All pages of what a master gives away, with the position that it is of.
    fn pages(stores: &Arc<Stores>) -> (SnapshotTag, Vec<PeerReply>) {
        let server = SnapshotServer::new(Arc::clone(stores), Arc::new(SystemClock::new()));
        let tag = server.begin().unwrap();
        all_pages(&server, tag)
    }

    fn all_pages(server: &SnapshotServer, tag: SnapshotTag) -> (SnapshotTag, Vec<PeerReply>) {
        let mut pages = Vec::new();
        while !matches!(pages.last(), Some(PeerReply::End { .. } | PeerReply::Gone)) {
            pages.push(server.page(tag.id, pages.len() as u64));
        }
        (tag, pages)
    }

    #[test]
    fn a_state_of_which_a_page_was_altered_is_not_taken_over() {
        let folder = tempfile::tempdir().unwrap();
        let (giver, taker) = (open(&folder.path().join("giver")), open(&folder.path().join("taker")));
        write(&giver, b"new", 9);
        write(&taker, b"old", 3);
        let (tag, good) = pages(&giver);
        let altered = |new: &[(&str, &str)]| {
            let rows =
                RowPage::from_iter(new.iter().map(|(key, value)| (Table::System, key.as_bytes(), value.as_bytes())));
            let pages = [PeerReply::Page { rows: Arc::new(rows) }].into_iter().chain(good[1..].iter().cloned());
            stage(&taker, pages, tag.position).map(drop)
        };
        assert!(altered(&[("a", "new"), ("b", "new"), ("c", "new")]).is_ok(), "that is as it was given");
        assert!(matches!(altered(&[("a", "new"), ("b", "neW"), ("c", "new")]), Err(FetchError::Damaged)));
        assert!(matches!(altered(&[("a", "new"), ("bb", "new"), ("c", "new")]), Err(FetchError::Damaged)));
        assert!(matches!(altered(&[("a", "new"), ("b", "new")]), Err(FetchError::Damaged)));
        assert!(matches!(altered(&[("a", "new"), ("B", "new"), ("c", "new")]), Err(FetchError::Damaged)));
        assert!(matches!(stage(&taker, good[..1].iter().cloned(), tag.position), Err(FetchError::Gone)));
        assert_eq!(taker.current().get(Table::System, b"a").unwrap().unwrap(), &b"old"[..]);
        taker.replace(stage(&taker, good.into_iter(), tag.position).unwrap().new).unwrap();
        assert_eq!(taker.current().get(Table::System, b"a").unwrap().unwrap(), &b"new"[..]);
    }

    /// The same as files. The snapshot is offered at entry 0; a member and entry 9 follow before they are asked for.
    fn file_pages(stores: &Arc<Stores>) -> (SnapshotTag, Vec<PeerReply>) {
        let server = SnapshotServer::new(Arc::clone(stores), Arc::new(SystemClock::new()));
        let tag: SnapshotTag =
            cairn_common::wire::decode(&SnapshotSource::take(&server, NodeId(2)).unwrap().data).unwrap();
        init_state(stores.current().as_ref(), NodeId(7)).unwrap();
        let mut long = vec![0; 3 << 20];
        blake3::Hasher::new().finalize_xof().fill(&mut long);
        let mut batch = WriteBatch::new();
        batch.put(Table::Segments, &b"long"[..], long);
        stores.current().write(&batch, &Position::default().after(9, 2, Stamp(9), &batch)).unwrap();
        assert!(server.switch_to_files(tag.id));
        all_pages(&server, tag)
    }

    fn folders_in(folder: &Path) -> usize {
        folder.read_dir().unwrap().filter(|entry| entry.as_ref().unwrap().path().is_dir()).count()
    }

    #[test]
    fn files_bring_a_later_state_and_raft_is_told_which() {
        let folder = tempfile::tempdir().unwrap();
        let (giver, taker) = (open(&folder.path().join("giver")), open(&folder.path().join("taker")));
        let (tag, pages) = file_pages(&giver);
        assert_eq!(folders_in(&folder.path().join("giver")), 1, "the links are gone");
        let later = Position { index: 10, ..tag.position };
        assert!(matches!(stage(&taker, pages.iter().cloned(), later), Err(FetchError::Position)));
        let staged = stage(&taker, pages.into_iter(), tag.position).unwrap();
        let offered_in = |term| staged.message_for(Message { term, ..Message::default() });
        assert!(matches!(offered_in(1), Err(FetchError::Deposed)));
        let told = offered_in(2).unwrap().take_snapshot().take_metadata();
        assert_eq!((told.index, told.term, &told.get_conf_state().voters[..]), (9, 2, &[7][..]));
        taker.replace(staged.new).unwrap();
        drop(taker);
        let (given, taken) = (giver.current(), open(&folder.path().join("taker")).current());
        assert_eq!(taken.applied().unwrap(), given.applied().unwrap());
        assert_eq!(fingerprint(taken.as_ref()).unwrap(), fingerprint(given.as_ref()).unwrap());
    }

    #[test]
    fn files_that_are_damaged_on_the_way_or_on_the_disk_are_not_taken_over() {
        let folder = tempfile::tempdir().unwrap();
        let (giver, taker) = (open(&folder.path().join("giver")), open(&folder.path().join("taker")));
        let (tag, good) = file_pages(&giver);
        let is_full = |page: &PeerReply| matches!(page, PeerReply::File(page) if page.bytes.len() == 1 << 20);
        let middle = good.iter().position(is_full).unwrap() + 1;
        let altered = |change: fn(&mut FilePage), is_on_disk: bool| {
            let (mut pages, mut so_far) = (good.clone(), [0; 32]);
            for (number, page) in pages.iter_mut().enumerate() {
                match page {
                    PeerReply::File(page) => {
                        if number == middle {
                            change(page);
                        }
                        so_far = page.digest(&so_far);
                    }
                    PeerReply::End { digest } if is_on_disk => *digest = so_far,
                    _ => {}
                }
            }
            stage(&taker, pages.into_iter(), tag.position).map(drop)
        };
        let flip = |page: &mut FilePage| page.bytes = [&[page.bytes[0] ^ 1][..], &page.bytes[1..]].concat().into();
        assert!(altered(|_| (), true).is_ok());
        assert!(matches!(altered(flip, false), Err(FetchError::Damaged)));
        assert!(matches!(altered(flip, true), Err(FetchError::DamagedFiles(_))));
        assert!(altered(|page| page.name = "../outside".to_owned(), true).is_err());
        assert!(!folder.path().join("taker/outside").exists());
        assert!(matches!(stage(&taker, good[..middle].iter().cloned(), tag.position), Err(FetchError::Gone)));
        assert_eq!(folders_in(&folder.path().join("taker")), 1, "nothing of them stays");
    }
}
