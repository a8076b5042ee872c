//! Reading the pieces of the masters' backups from a disk that is not started: no lock, no master, and nothing is written.
//!
//! The index names them at once, since their domain sorts first in each slot. What it does not cover is read from the packs: the last few
//! records, or all if it is lost. In a cluster with a code a piece is a plain copy behind the head of its stripe, which names it.
//! A piece that was removed and is still there is as good as any other, since whoever uses one decrypts it.

use super::super::index::{ChunkIndex, IndexError, Indexes, PackRow, ScanStart};
use super::super::pack::{
    HEADER_BYTES, PAGE_BYTES, PackItem, PackKey, PackNumber, Position, RecordKind, read_record, scan,
};
use super::read::read_proof;
use super::{FolderError, FolderState, VolumeFolder, VolumeIdentity};
use bytes::Bytes;
use cairn_common::backup::pieces;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::Slot;
use cairn_common::seam::{Disk, DiskFile, OpenMode};
use cairn_common::stripe::StripeHead;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

/// A record: its address, where it is, and its length in bytes.
type Place = (ChunkAddress, Position, u32);

/// The pieces of backups on one disk.
pub struct StoredBackups {
    folder: VolumeFolder,
    identity: VolumeIdentity,
    /// By the address of their piece or segment.
    places: BTreeMap<ChunkAddress, Place>,
}

/// The identity of the volume in a directory; `None`: it holds none. Changes nothing.
pub fn identity_of(disk: Arc<dyn Disk>, root: &Path) -> Result<Option<VolumeIdentity>, FolderError> {
    Ok(match VolumeFolder::unlocked(disk, root).state()? {
        FolderState::Empty => None,
        FolderState::Volume(identity) | FolderState::Retired(identity, _) => Some(identity),
    })
}

impl StoredBackups {
    /// Searches a directory; `None`: it holds no volume. A pack that cannot be read is passed over. Blocks.
    pub fn search(
        disk: Arc<dyn Disk>,
        indexes: &dyn Indexes,
        root: &Path,
    ) -> Result<Option<StoredBackups>, FolderError> {
        let Some(identity) = identity_of(Arc::clone(&disk), root)? else { return Ok(None) };
        let folder = VolumeFolder::unlocked(disk, root);
        let known = indexes.open_read_only(&folder.index_path(), identity.volume).and_then(|index| indexed(&*index));
        let (places, covered) = known.unwrap_or_else(|error| {
            tracing::warn!(disk = %root.display(), %error, "all packs are read in search of backups");
            Default::default()
        });
        let packs = folder.packs().map_err(|error| FolderError::Disk(root.to_owned(), error))?;
        let mut stored = StoredBackups { folder, identity, places: BTreeMap::new() };
        places.into_iter().for_each(|place| stored.note(place));
        for number in packs {
            let row = covered.get(&number).copied().unwrap_or_default();
            if !row.sealed
                && let Err(error) = stored.read_tail(number, row.covered.max(PAGE_BYTES))
            {
                tracing::warn!(disk = %root.display(), pack = %number, %error, "a pack is not searched for backups");
            }
        }
        Ok(Some(stored))
    }

    /// Whose disk it is.
    pub fn identity(&self) -> &VolumeIdentity {
        &self.identity
    }

    /// The pieces after `after`, by address, each with its [first bytes](pieces::HEAD), which are not checked. Blocks.
    pub fn heads(&self, after: Option<ChunkAddress>) -> impl Iterator<Item = (ChunkAddress, Bytes)> {
        let places = self.places.iter().filter(move |(address, _)| Some(**address) > after);
        places.filter_map(|(address, (stored, at, length))| {
            let (file, mut head) = (self.open(at.pack).ok()?, vec![0; pieces::HEAD.len()]);
            let proof = read_proof(&*file, stored, at.offset, *length).ok()?;
            file.read_exact_at(&mut head, u64::from(at.offset) + (HEADER_BYTES + proof.len()) as u64).ok()?;
            Some((*address, head.into()))
        })
    }

    /// A whole piece, hashed; `None`: it is not on this disk. Blocks.
    pub fn read(&self, address: &ChunkAddress) -> Option<io::Result<Bytes>> {
        let (stored, at, length) = self.places.get(address)?;
        Some(self.open(at.pack).and_then(|file| {
            Ok(read_record(&*file, &self.key(at.pack), at.offset, stored, *length).map_err(io::Error::other)?.body)
        }))
    }

    /// Notes the pieces in a pack from an offset on.
    fn read_tail(&mut self, pack: PackNumber, from: u32) -> io::Result<()> {
        let file = self.open(pack)?;
        let length = u32::try_from(file.len()?).unwrap_or(u32::MAX);
        scan(&*file, &self.key(pack), from, length, |item| {
            if let PackItem::Good(record) = item
                && record.kind == RecordKind::Chunk
                && record.address.domain == pieces::domain()
            {
                self.note((record.address, Position { pack, offset: record.offset }, record.length));
            }
            Ok(())
        })
    }

    /// A fragment whose head cannot be read is passed over: other disks have the same piece.
    fn note(&mut self, place: Place) {
        let (stored, at, length) = place;
        let head = || self.open(at.pack).and_then(|file| read_proof(&*file, &stored, at.offset, length)).ok();
        let piece = match stored.is_fragment() {
            true => head()
                .and_then(StripeHead::parse)
                .filter(|head| head.name().is_plain_mirror())
                .map(|head| head.name().chunk),
            false => Some(stored),
        };
        self.places.extend(piece.map(|piece| (piece, place)));
    }

    fn open(&self, pack: PackNumber) -> io::Result<Box<dyn DiskFile>> {
        self.folder.disk().open(&self.folder.pack_path(pack), OpenMode::Read)
    }

    fn key(&self, pack: PackNumber) -> PackKey {
        PackKey::derive(&self.identity.salt, self.identity.volume, pack)
    }
}

/// The pieces in an index, and how far it covers each pack. Costs one look for each slot that holds anything.
fn indexed(index: &dyn ChunkIndex) -> Result<(Vec<Place>, BTreeMap<PackNumber, PackRow>), IndexError> {
    let (mut places, covered) = (Vec::new(), index.packs()?.into_iter().collect());
    let mut start = Some(ScanStart::SlotStart(Slot(0)));
    while let Some(from) = start
        && let Some((address, row)) = index.scan(from, Slot(u16::MAX), 1)?.pop()
    {
        start = if address.domain == pieces::domain() {
            places.push((address, row.position, row.length));
            Some(ScanStart::Chunk(address.slot(), address))
        } else {
            address.slot().0.checked_add(1).map(|next| ScanStart::SlotStart(Slot(next)))
        };
    }
    Ok((places, covered))
}
