//! Pack rotation: the appender starts a new pack when the old one is full, and deletes packs without live records.

use super::super::index::PackRow;
use super::super::pack::{PAGE_BYTES, PackNumber};
use super::active::ActivePack;
use super::append::Appender;
use super::job::AppendError;
use super::reserve;
use super::stage::Purpose;
use cairn_common::seam::{DiskErrorKind, Shortage};
use std::io;

impl Appender {
    /// Sees to it that a record of `bytes` fits into the active pack.
    pub(super) fn make_room(&mut self, bytes: u32, purpose: Purpose) -> Result<(), AppendError> {
        if purpose != Purpose::Upkeep && !reserve::ensure(&self.shared)? {
            return Err(AppendError::Full);
        }
        if self.active.as_ref().is_some_and(|active| active.room_for(purpose) >= bytes) {
            return Ok(());
        }
        // The reserve may have been used up while there was no space, and there may be some now. A draining node gets no chunk
        // writes, so removal itself has to check.
        reserve::ensure(&self.shared)?;
        let space = self.shared.space().map_err(|error| match Shortage::of(&error) {
            Some(shortage) => shortage.into(),
            None => AppendError::Failed(format!("asking for space: {error}")),
        })?;
        let number = self.next_number;
        self.next_number = PackNumber(number.0.checked_add(1).ok_or(AppendError::Full)?);
        let (folder, identity) = (&self.shared.folder, &self.shared.identity);
        let mut made = if space.new_packs > 0 {
            ActivePack::create(folder, identity, number, self.shared.pack_bytes)
        } else if purpose == Purpose::Backup && space.backup_pack_bytes > PAGE_BYTES + bytes {
            ActivePack::create(folder, identity, number, space.backup_pack_bytes).map(ActivePack::for_backups)
        } else {
            Err(io::ErrorKind::StorageFull.into())
        };
        if made.is_err() && purpose == Purpose::Upkeep && reserve::take(&self.shared) {
            made = ActivePack::from_reserve(folder, identity, number);
        }
        match made {
            Ok(new) => {
                self.shared.set_file(number, Some(u64::from(new.size())));
                if let Some(old) = self.active.replace(new) {
                    self.seal(&old)?;
                }
                self.show_room();
                // A pack that was the reserve may be too small for a large chunk.
                if self.active.as_ref().is_some_and(|active| active.room_for(purpose) >= bytes) {
                    Ok(())
                } else {
                    Err(AppendError::Full)
                }
            }
            Err(error) => match DiskErrorKind::of(&error) {
                DiskErrorKind::Full => {
                    self.shared.dry.note(&error, self.shared.clock.monotonic());
                    Err(AppendError::Full)
                }
                // The active pack stays, and the next record tries again.
                DiskErrorKind::Short(shortage) => Err(shortage.into()),
                _ => Err(self.fail(&error, "making a pack")),
            },
        }
    }

    /// Ends a pack that is full: all of it is durable and in the index.
    fn seal(&mut self, pack: &ActivePack) -> Result<(), AppendError> {
        pack.cut().map_err(|error| self.fail(&error, "ending a pack"))?;
        self.shared.set_file(pack.number(), Some(u64::from(pack.end().offset)));
        let mut changes = self.changes();
        let row = changes.pack(pack.number());
        (row.covered, row.sealed) = (pack.end().offset, true);
        self.index(changes.finish())
    }

    /// Deletes a sealed pack without live records. The index must never again point into it, so it is flushed first.
    pub(super) fn drop_pack(&mut self, number: PackNumber) -> Result<bool, AppendError> {
        let nothing_lives = |row: &PackRow| row.sealed && row.live_chunks == 0 && row.bad == 0;
        if !self.rows.get(&number).is_some_and(nothing_lives) {
            return Ok(false);
        }
        self.check()?;
        self.flush_index_now()?;
        let disk = self.shared.folder.disk();
        let removed = match disk.remove(&self.shared.folder.pack_path(number)) {
            // The last try ended before the unlink was durable.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        };
        let gone = removed.and_then(|()| disk.sync_dir(&self.shared.folder.packs_path()));
        gone.map_err(|error| match Shortage::of(&error) {
            Some(shortage) => shortage.into(),
            None => self.fail(&error, "deleting a pack"),
        })?;
        self.shared.forget_file(number);
        self.shared.set_file(number, None);
        let mut changes = self.changes();
        changes.forget_pack(number);
        self.index(changes.finish())?;
        // The pack is gone whatever becomes of the reserve.
        let _ = reserve::ensure(&self.shared);
        Ok(true)
    }
}
