//! Manifests, their segments, and the references that they hold.

use super::{KeyBytes, KeyReader, KeyWriter, RowKey, ScannedKey, SystemKind, postcard_records};
use crate::store::Table;
use cairn_common::chunk::{ChunkAddress, Chunking};
use cairn_common::encryption::StreamSalt;
use cairn_common::file::PartChecksums;
use cairn_common::ids::{Domain, ManifestId, NodeId, Slot, Stamp};
use cairn_common::manifest::{Entry, ManifestHead, Root};
use serde::{Deserialize, Serialize};

/// A manifest with no more entries than this keeps them in its own row: most files are read with one row less.
pub const EMBEDDED_ENTRIES_MAX: usize = 8;

/// A manifest: its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ManifestKey(pub ManifestId);

/// A closed manifest. Never changed once it can be read (until then that of a growing part gets longer); removed before its segments are, so that a reader finds all of it or none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManifestRow {
    /// Hash over its entries.
    pub root: Root,
    /// Length of the file, in bytes.
    pub length: u64,
    /// Number of entries.
    pub entries: u64,
    /// How the file was cut, if one chunker cut it.
    pub chunking: Option<Chunking>,
    /// Whose chunks it names.
    pub domain: Domain,
    /// Replica count that its bucket requested when it was closed; `None`: follows the cluster default.
    pub replicas: Option<u8>,
    /// Durable replicas of its least replicated chunk when it was closed.
    pub copies: u8,
    /// Whether its entries are ranges of other manifests, and not chunks.
    pub composite: bool,
    /// All entries, if there are at most [`EMBEDDED_ENTRIES_MAX`]; else none.
    pub embedded: Vec<Entry>,
}

impl ManifestRow {
    /// Whether its entries are in its own row.
    pub fn is_embedded(&self) -> bool {
        self.entries <= EMBEDDED_ENTRIES_MAX as u64
    }

    /// The summary that readers get.
    pub fn head(&self) -> ManifestHead {
        ManifestHead { root: self.root, length: self.length, entries: self.entries, chunking: self.chunking }
    }
}

impl RowKey for ManifestKey {
    const TABLE: Table = Table::Manifests;
    type Row = ManifestRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::new().u64(self.0.0).finish()
    }
}

impl ScannedKey for ManifestKey {
    fn decode(bytes: &[u8]) -> Option<ManifestKey> {
        let mut reader = KeyReader::new(bytes);
        let id = ManifestId(reader.u64()?);
        reader.end(ManifestKey(id))
    }
}

/// A segment of a manifest: by where in the file it starts, so that any offset is found with one seek.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentKey {
    /// Of which manifest.
    pub manifest: ManifestId,
    /// Where it starts, in bytes.
    pub start: u64,
}

/// Consecutive entries. All segments but the last have the same number of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SegmentRow {
    /// Number of the segment, from 0.
    pub index: u32,
    /// Its entries.
    pub entries: Vec<Entry>,
}

impl RowKey for SegmentKey {
    const TABLE: Table = Table::Segments;
    type Row = SegmentRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::new().u64(self.manifest.0).u64(self.start).finish()
    }
}

impl ScannedKey for SegmentKey {
    fn decode(bytes: &[u8]) -> Option<SegmentKey> {
        let mut reader = KeyReader::new(bytes);
        let key = SegmentKey { manifest: ManifestId(reader.u64()?), start: reader.u64()? };
        reader.end(key)
    }
}

/// The parts of a completed multipart upload, by manifest. The row exists as long as the manifest's row, for every
/// non-empty file of two or more parts. A file of one part uses that part's manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FilePartsKey(pub ManifestId);

/// The parts of a file, in order. Its entries do not show them: a part may consist of several, or be empty.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilePartsRow {
    /// Their lengths, in bytes.
    pub lengths: Vec<u64>,
    /// Their checksums, of the algorithm that the file has one of.
    pub sums: Option<PartChecksums>,
    /// Of an encrypted file: the salts of the streams that they are.
    pub salts: Vec<StreamSalt>,
}

impl FilePartsKey {
    /// Key prefix of all of them.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::FileParts).prefix()
    }
}

impl RowKey for FilePartsKey {
    const TABLE: Table = Table::System;
    type Row = FilePartsRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::FileParts).u64(self.0.0).finish()
    }
}

impl ScannedKey for FilePartsKey {
    fn decode(bytes: &[u8]) -> Option<FilePartsKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::FileParts)?;
        let id = ManifestId(reader.u64()?);
        reader.end(FilePartsKey(id))
    }
}

/// A referenced chunk: by slot, as inventories are, and then by address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReferenceKey {
    /// The chunk's slot: follows from its address.
    pub slot: Slot,
    /// Which chunk.
    pub address: ChunkAddress,
}

impl ReferenceKey {
    /// Key prefix of all references of a slot.
    pub(crate) fn of_slot(slot: Slot) -> Vec<u8> {
        KeyWriter::new().u16(slot.0).prefix()
    }

    /// The key of a chunk.
    pub fn of(address: ChunkAddress) -> ReferenceKey {
        ReferenceKey { slot: address.slot(), address }
    }
}

/// A chunk's references. While the row exists, no chunkserver may collect the chunk (P4).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReferenceRow {
    /// How many runs of it all manifests have. A run is adjacent entries with the same chunk in one segment.
    pub count: u64,
    /// Its length, in bytes.
    pub length: u32,
    /// The manifest that referred to it last: a staged upload that did needs no new receipts for it.
    pub last: ManifestId,
    /// Highest replica count requested by a bucket whose files referred to it; 0: none set its own count.
    pub asked: u8,
    /// Whether a bucket that follows the cluster default referred to it.
    pub follows: bool,
    /// How it is stored.
    pub forms: super::Forms,
}

impl ReferenceRow {
    /// The target replica count, given the cluster default `cluster`. Never falls while anything refers to the chunk: a
    /// replica too many costs space, one too few costs the file.
    pub fn copies(&self, cluster: u8) -> u8 {
        crate::store::Copies::of(self).count(cluster)
    }
}

fn write_address(writer: KeyWriter, slot: Slot, address: &ChunkAddress) -> KeyBytes {
    writer.u16(slot.0).last(&address.to_bytes()).finish()
}

fn read_address(mut reader: KeyReader<'_>) -> Option<(Slot, ChunkAddress)> {
    let slot = Slot(reader.u16()?);
    let address = ChunkAddress::from_bytes(reader.array()?)?;
    reader.end((slot, address))
}

impl RowKey for ReferenceKey {
    const TABLE: Table = Table::References;
    type Row = ReferenceRow;

    fn encode(&self) -> KeyBytes {
        write_address(KeyWriter::new(), self.slot, &self.address)
    }
}

impl ScannedKey for ReferenceKey {
    fn decode(bytes: &[u8]) -> Option<ReferenceKey> {
        read_address(KeyReader::new(bytes)).map(|(slot, address)| ReferenceKey { slot, address })
    }
}

/// A chunk stored on nodes that do not own it. Value: those nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MisplacedKey(pub ReferenceKey);

impl MisplacedKey {
    /// Key prefix of all misplaced chunks.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Misplaced).prefix()
    }
}

impl RowKey for MisplacedKey {
    const TABLE: Table = Table::System;
    type Row = Vec<NodeId>;

    fn encode(&self) -> KeyBytes {
        write_address(KeyWriter::system(SystemKind::Misplaced), self.0.slot, &self.0.address)
    }
}

impl ScannedKey for MisplacedKey {
    fn decode(bytes: &[u8]) -> Option<MisplacedKey> {
        let (slot, address) = read_address(KeyReader::system(bytes, SystemKind::Misplaced)?)?;
        Some(MisplacedKey(ReferenceKey { slot, address }))
    }
}

/// A chunk that lost its last reference because what referred to it was removed. Value: when. Chunkservers check it before bulk removals; the
/// row is forgotten after [`RELEASED_KEPT_MS`](cairn_common::limits::RELEASED_KEPT_MS), or when something refers to the chunk again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReleasedKey(pub ReferenceKey);

impl ReleasedKey {
    /// Key prefix of all of them.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Released).prefix()
    }

    /// Key prefix of those of a slot.
    pub(crate) fn of_slot(slot: Slot) -> Vec<u8> {
        [ReleasedKey::all(), slot.0.to_be_bytes().to_vec()].concat()
    }
}

impl RowKey for ReleasedKey {
    const TABLE: Table = Table::System;
    type Row = Stamp;

    fn encode(&self) -> KeyBytes {
        write_address(KeyWriter::system(SystemKind::Released), self.0.slot, &self.0.address)
    }
}

impl ScannedKey for ReleasedKey {
    fn decode(bytes: &[u8]) -> Option<ReleasedKey> {
        let (slot, address) = read_address(KeyReader::system(bytes, SystemKind::Released)?)?;
        Some(ReleasedKey(ReferenceKey { slot, address }))
    }
}

postcard_records!(ManifestRow, SegmentRow, FilePartsRow, Vec<NodeId>);
