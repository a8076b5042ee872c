//! The pack that is being appended to.
//!
//! Order of creation: allocated, header written and synced, directory synced; only then may the first record go in. So
//! no receipt is ever given for a pack whose name a crash could lose.

use super::super::pack::{PAGE_BYTES, PackHeader, PackKey, PackNumber, Position, round_up};
use super::cold_runs::Extent;
use super::folder::VolumeFolder;
use super::identity::VolumeIdentity;
use super::overcommit::in_allocated;
use super::stage::Purpose;
use bytes::Bytes;
use cairn_common::seam::{DiskFile, OpenMode, seeded_bug};
use std::io;
use std::path::Path;

/// An open pack with free space after `end`.
pub(super) struct ActivePack {
    pub(super) key: PackKey,
    file: Box<dyn DiskFile>,
    /// Where the next group starts; a page boundary.
    end: u32,
    /// Allocated length.
    size: u32,
    /// It uses space that other chunks may not: the rest of it is for the next backup. Not known after a restart.
    is_for_backups: bool,
}

/// Proof that everything written to a pack before is durable. An answer that says so takes one.
#[derive(Debug)]
pub(super) struct Synced(());

impl Synced {
    /// There is no pack with unsynced bytes: what can be read from the disk was made durable before.
    pub(super) fn nothing_was_written() -> Synced {
        Synced(())
    }
}

impl ActivePack {
    /// Makes a new pack of `size` bytes, durably. If it fails, what is left of it is removed as far as that can be done.
    pub(super) fn create(
        folder: &VolumeFolder,
        identity: &VolumeIdentity,
        number: PackNumber,
        size: u32,
    ) -> io::Result<ActivePack> {
        let path = folder.pack_path(number);
        let made = folder.disk().open(&path, OpenMode::CreateNew).and_then(|file| {
            file.allocate(u64::from(size))?;
            begin(folder, identity, number, &*file)?;
            Ok(ActivePack::resume(identity, number, file, PAGE_BYTES, size))
        });
        made.inspect_err(|_| remove_unbegun(folder, &path))
    }

    /// Makes the reserve a pack: needs no space. The reserve is gone whatever happens.
    pub(super) fn from_reserve(
        folder: &VolumeFolder,
        identity: &VolumeIdentity,
        number: PackNumber,
    ) -> io::Result<ActivePack> {
        let path = folder.pack_path(number);
        folder.disk().rename(&folder.reserve_path(), &path)?;
        let made = folder.disk().sync_dir(folder.root()).and_then(|()| {
            let file = folder.disk().open(&path, OpenMode::Write)?;
            begin(folder, identity, number, &*file)?;
            let size = u32::try_from(file.len()?).map_err(|_| io::ErrorKind::FileTooLarge)?;
            Ok(ActivePack::resume(identity, number, file, PAGE_BYTES, size))
        });
        made.inspect_err(|_| remove_unbegun(folder, &path))
    }

    /// Resumes a pack that was checked up to `end`, and is zeros from there on.
    pub(super) fn resume(
        identity: &VolumeIdentity,
        number: PackNumber,
        file: Box<dyn DiskFile>,
        end: u32,
        size: u32,
    ) -> ActivePack {
        assert!(end.is_multiple_of(PAGE_BYTES) && end <= size, "{number} resumed at {end} of {size}");
        let key = PackKey::derive(&identity.salt, identity.volume, number);
        ActivePack { key, file, end, size, is_for_backups: false }
    }

    /// The same pack, for backups and upkeep alone.
    pub(super) fn for_backups(self) -> ActivePack {
        ActivePack { is_for_backups: true, ..self }
    }

    pub(super) fn is_for_backups(&self) -> bool {
        self.is_for_backups
    }

    pub(super) fn number(&self) -> PackNumber {
        self.key.number()
    }

    /// Where the next group starts.
    pub(super) fn end(&self) -> Position {
        Position { pack: self.number(), offset: self.end }
    }

    /// Allocated length, in bytes.
    pub(super) fn size(&self) -> u32 {
        self.size
    }

    /// Bytes that still fit.
    pub(super) fn room(&self) -> u32 {
        self.size - self.end
    }

    /// Bytes of this purpose that still fit.
    pub(super) fn room_for(&self, purpose: Purpose) -> u32 {
        if purpose == Purpose::Chunk && self.is_for_backups { 0 } else { self.room() }
    }

    /// Writes the extents of a group from `end` on. They may be lost until a sync. If the last one is cold, zeros follow it up to the next page:
    /// no record will begin there.
    pub(super) fn write(&self, extents: &[Extent]) -> io::Result<()> {
        let start = |extent: &Extent| u64::from(self.end + extent.offset);
        let (uncached, cached): (Vec<&Extent>, Vec<&Extent>) = extents.iter().partition(|extent| {
            let length: u64 = extent.pieces.iter().map(|piece| piece.len() as u64).sum();
            extent.is_cold && round_up(start(extent) + length, PAGE_BYTES) <= u64::from(self.size)
        });
        // These first: they must meet no dirty pages.
        for extent in uncached {
            self.file.write_pages(&extent.pieces, start(extent)).map_err(in_allocated)?;
        }
        cached.into_iter().try_for_each(|extent| self.write_all(&extent.pieces, start(extent))).map_err(in_allocated)
    }

    fn write_all(&self, pieces: &[Bytes], at: u64) -> io::Result<()> {
        let copied: usize = pieces.iter().map(Bytes::len).filter(|&bytes| bytes < COPIED_MAX).sum();
        let bytes = Vec::with_capacity(copied.min(WRITE_BYTES + COPIED_MAX));
        let mut out = Coalesced { file: &*self.file, at, bytes };
        for piece in pieces {
            if piece.len() < COPIED_MAX { out.small(piece)? } else { out.large(piece)? }
        }
        out.flush()
    }

    /// Writes a page of zeros where there are zeros, so that the sync that follows has something to do.
    pub(super) fn write_pulse(&self) -> io::Result<()> {
        if self.room() < PAGE_BYTES {
            return Ok(());
        }
        self.file.write_all_at(&[0; PAGE_BYTES as usize], u64::from(self.end))
    }

    /// Makes everything written durable. An error is final (P6): the pages count as clean now, and a second sync that
    /// succeeds would prove nothing.
    pub(super) fn sync(&self) -> io::Result<Synced> {
        if seeded_bug("skip-pack-sync") {
            return Ok(Synced(()));
        }
        let mut result = self.file.sync_data();
        if result.is_err() && seeded_bug("fsync-error-retried") {
            result = self.file.sync_data();
        }
        result.map(|()| Synced(())).map_err(in_allocated)
    }

    /// The group that ends at `end` is durable.
    pub(super) fn advance(&mut self, end: u32, _: &Synced) {
        assert!(end >= self.end && end <= self.size, "{} advanced from {} to {end}", self.number(), self.end);
        self.end = round_up(u64::from(end), PAGE_BYTES) as u32;
    }

    /// Gives back what was allocated and not used. The pack must be durable up to its end.
    pub(super) fn cut(&self) -> io::Result<()> {
        self.file.set_len(u64::from(self.end))?;
        self.file.sync_data()
    }
}

/// Removes a pack that was not made, as far as that can be done. A start removes it as well: it has no record.
fn remove_unbegun(folder: &VolumeFolder, path: &Path) {
    let _ = folder.disk().remove(path).and_then(|()| folder.disk().sync_dir(&folder.packs_path()));
}

/// Writes the header of a new pack and makes it and its name durable.
fn begin(folder: &VolumeFolder, identity: &VolumeIdentity, number: PackNumber, file: &dyn DiskFile) -> io::Result<()> {
    let VolumeIdentity { cluster, node, volume, boot, .. } = *identity;
    let header = PackHeader { cluster, node, volume, number, boot }.encode();
    file.write_all_at(&header, 0).and_then(|()| file.sync_data()).map_err(in_allocated)?;
    folder.disk().sync_dir(&folder.packs_path())
}

/// Pieces below this are copied, so that many small ones make one write; larger ones are written from where they are.
const COPIED_MAX: usize = 128 << 10;
/// A write of copied pieces is at least this long, if there are enough of them.
const WRITE_BYTES: usize = 1 << 20;

struct Coalesced<'a> {
    file: &'a dyn DiskFile,
    at: u64,
    bytes: Vec<u8>,
}

impl Coalesced<'_> {
    fn small(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.bytes.extend_from_slice(bytes);
        if self.bytes.len() >= WRITE_BYTES { self.flush() } else { Ok(()) }
    }

    fn large(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.flush()?;
        self.file.write_all_at(bytes, self.at)?;
        self.at += bytes.len() as u64;
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.bytes.is_empty() {
            return Ok(());
        }
        self.file.write_all_at(&self.bytes, self.at)?;
        self.at += self.bytes.len() as u64;
        self.bytes.clear();
        Ok(())
    }
}
