//! Current versions: what a listing shows, the attributes, and inline bodies.

use super::{
    KeyBytes, KeyReader, KeyWriter, Record, RowKey, ScannedKey, SystemKind, VersionAttributes, postcard_records,
};
use crate::store::Table;
use bytes::Bytes;
use cairn_common::file::{ETags, S3ETag, VersionFacts};
use cairn_common::ids::{BucketId, ManifestId, Stamp};
use cairn_common::manifest::Root;
use cairn_common::version::VersionId;
use cairn_common::wire::{DecodeError, FORMAT};
use serde::{Deserialize, Serialize};

/// Id of an inline body: the stamp of the commit that stored it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct InlineId(pub u64);

/// Where the bytes of a version are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum BodyLocation {
    /// There are none. Every empty file is this, however it came about.
    Empty,
    /// In the masters.
    Inline(InlineId),
    /// In chunks.
    Manifest(ManifestId),
}

/// The current version of a key: bucket, key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CurrentKey<'a> {
    /// In which bucket.
    pub bucket: BucketId,
    /// Under which key.
    pub key: &'a str,
}

/// A current version: enough for a listing, for conditions, and to find the bytes. At most 88 bytes, so that a listing reads
/// little.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CurrentRow {
    /// When it was committed; of an imported version, when it was written in the store that it came from.
    pub stamp: Stamp,
    /// Its length, in bytes.
    pub length: u64,
    /// What identifies its bytes.
    pub tags: ETags,
    /// Where its bytes are.
    pub body: BodyLocation,
    /// Whether it has a row of attributes.
    pub attributes: bool,
    /// Whether that row is known to be [standard](VersionAttributes::is_standard), so that listings need not read it. From level 4.
    pub standard: bool,
    /// Whether its stamp is its id; else it is the `null` version of its key.
    pub versioned: bool,
    /// When it became the current version, if that was later: it was imported, or newer versions were removed.
    pub again: Option<Stamp>,
}

impl CurrentRow {
    /// The feature level from which [`CurrentRow::standard`] is set.
    pub(crate) const STANDARD_LEVEL: u16 = 4;

    /// Whether its attributes may name an owner or a storage class.
    pub fn may_have_details(&self) -> bool {
        self.attributes && !self.standard
    }

    /// The id of the version.
    pub fn id(&self) -> VersionId {
        if self.versioned { VersionId::At(self.stamp) } else { VersionId::Null }
    }

    /// Since when it has been the current version.
    pub fn since(&self) -> Stamp {
        self.again.unwrap_or(self.stamp)
    }

    /// The facts that a condition looks at.
    pub fn facts(&self) -> VersionFacts<'_> {
        VersionFacts { tags: &self.tags, stamp: self.stamp, length: self.length }
    }
}

impl RowKey for CurrentKey<'_> {
    const TABLE: Table = Table::Current;
    type Row = CurrentRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::new().u64(self.bucket.0).last(self.key.as_bytes()).finish()
    }
}

impl<'a> CurrentKey<'a> {
    /// Reverse of [`RowKey::encode`].
    pub fn decode(bytes: &'a [u8]) -> Option<CurrentKey<'a>> {
        let mut reader = KeyReader::new(bytes);
        let bucket = BucketId(reader.u64()?);
        Some(CurrentKey { bucket, key: reader.last_text()? })
    }
}

/// The format of a current version whose shape has bit 7, which format 1 reserves.
const STANDARD_FORMAT: u8 = 2;

/// Packed by hand: format, shape, stamp, length, root, then what the shape says: MD5, number of parts, id of the body, since when
/// it has been current again.
/// Shape: bits 0–1 the S3 tag (0 root, 1 MD5, 2 multipart), bits 2–3 the body (0 empty, 1 inline, 2 manifest), bit 4
/// whether there are attributes, bit 5 whether the stamp is the version's id, bit 6 whether it became the current version again, bit 7 whether
/// the attributes are standard.
impl Record for CurrentRow {
    fn to_bytes(&self, scratch: &mut Vec<u8>) -> Bytes {
        let (tag, md5, parts) = match self.tags.s3 {
            S3ETag::Root => (0, None, None),
            S3ETag::Md5(md5) => (1, Some(md5), None),
            S3ETag::Multipart(md5, parts) => (2, Some(md5), Some(parts)),
        };
        let (body, id) = match self.body {
            BodyLocation::Empty => (0, None),
            BodyLocation::Inline(id) => (1, Some(id.0)),
            BodyLocation::Manifest(id) => (2, Some(id.0)),
        };
        let bytes = scratch;
        bytes.clear();
        bytes.extend_from_slice(&[
            if self.standard { STANDARD_FORMAT } else { FORMAT },
            tag | body << 2
                | u8::from(self.attributes) << 4
                | u8::from(self.versioned) << 5
                | u8::from(self.again.is_some()) << 6
                | u8::from(self.standard) << 7,
        ]);
        bytes.extend_from_slice(&self.stamp.0.to_be_bytes());
        bytes.extend_from_slice(&self.length.to_be_bytes());
        bytes.extend_from_slice(&self.tags.root.0);
        bytes.extend(md5.into_iter().flatten());
        bytes.extend(parts.into_iter().flat_map(u32::to_be_bytes));
        bytes.extend(id.into_iter().flat_map(u64::to_be_bytes));
        bytes.extend(self.again.into_iter().flat_map(|again| again.0.to_be_bytes()));
        Bytes::copy_from_slice(bytes)
    }

    fn from_slice(bytes: &[u8]) -> Result<CurrentRow, DecodeError> {
        let (format, rest) = bytes.split_first().ok_or(DecodeError::Malformed)?;
        if ![FORMAT, STANDARD_FORMAT].contains(format) {
            return Err(DecodeError::Format(*format));
        }
        let row = unpack_current(KeyReader::new(rest));
        row.filter(|row| row.standard == (*format == STANDARD_FORMAT)).ok_or(DecodeError::Malformed)
    }
}

fn unpack_current(mut reader: KeyReader<'_>) -> Option<CurrentRow> {
    let shape = reader.byte()?;
    let stamp = Stamp(reader.u64()?);
    let length = reader.u64()?;
    let root = Root(*reader.array()?);
    let s3 = match shape & 3 {
        0 => S3ETag::Root,
        1 => S3ETag::Md5(*reader.array()?),
        2 => S3ETag::Multipart(*reader.array()?, reader.u32()?),
        _ => return None,
    };
    let body = match shape >> 2 & 3 {
        0 => BodyLocation::Empty,
        1 => BodyLocation::Inline(InlineId(reader.u64()?)),
        2 => BodyLocation::Manifest(ManifestId(reader.u64()?)),
        _ => return None,
    };
    let (attributes, versioned, standard) = (shape >> 4 & 1 == 1, shape >> 5 & 1 == 1, shape >> 7 == 1);
    let again = if shape >> 6 & 1 == 1 { Some(Stamp(reader.u64()?)) } else { None };
    reader.end(CurrentRow { stamp, length, tags: ETags { root, s3 }, body, attributes, standard, versioned, again })
}

/// References to a body beyond the first: kind, id. Nearly all bodies have one reference and no such row: so a version
/// is replaced without reading what it replaces, and bodies and manifests never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldersKey {
    /// Of an inline body.
    Inline(InlineId),
    /// Of a manifest.
    Manifest(ManifestId),
}

impl HoldersKey {
    /// Key prefix of all such rows.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Holders).prefix()
    }
}

impl RowKey for HoldersKey {
    const TABLE: Table = Table::System;
    /// How many, beyond the first.
    type Row = u64;

    fn encode(&self) -> KeyBytes {
        let writer = KeyWriter::system(SystemKind::Holders);
        match self {
            HoldersKey::Inline(id) => writer.byte(1).u64(id.0),
            HoldersKey::Manifest(id) => writer.byte(2).u64(id.0),
        }
        .finish()
    }
}

impl ScannedKey for HoldersKey {
    fn decode(bytes: &[u8]) -> Option<HoldersKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::Holders)?;
        let key = match reader.byte()? {
            1 => HoldersKey::Inline(InlineId(reader.u64()?)),
            2 => HoldersKey::Manifest(ManifestId(reader.u64()?)),
            _ => return None,
        };
        reader.end(key)
    }
}

/// Attributes of a current version: bucket, key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttributesKey<'a>(pub CurrentKey<'a>);

impl RowKey for AttributesKey<'_> {
    const TABLE: Table = Table::Attributes;
    type Row = VersionAttributes;

    fn encode(&self) -> KeyBytes {
        self.0.encode()
    }
}

postcard_records!(u64);

/// An inline body: its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InlineKey(pub InlineId);

/// An inline body. Never changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InlineRow {
    /// BLAKE3 of the bytes.
    pub hash: [u8; 32],
    /// The bytes.
    pub bytes: Bytes,
}

impl RowKey for InlineKey {
    const TABLE: Table = Table::Inline;
    type Row = InlineRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::new().u64(self.0.0).finish()
    }
}

impl ScannedKey for InlineKey {
    fn decode(bytes: &[u8]) -> Option<InlineKey> {
        Some(InlineKey(InlineId(u64::from_be_bytes(bytes.try_into().ok()?))))
    }
}

/// The sum of all inline bodies; none is counted if the row is missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InlineTotalKey;

/// See [`InlineTotalKey`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InlineTotal {
    /// Of the bodies that are counted.
    pub bytes: u64,
    /// The id from which on they are not; `None`: all are.
    pub uncounted_from: Option<u64>,
}

impl InlineTotal {
    /// The feature level that brought it.
    pub const LEVEL: u16 = 4;

    /// Whether a body is counted.
    pub fn includes(&self, id: InlineId) -> bool {
        self.uncounted_from.is_none_or(|from| id.0 < from)
    }
}

impl Default for InlineTotal {
    fn default() -> InlineTotal {
        InlineTotal { bytes: 0, uncounted_from: Some(0) }
    }
}

impl RowKey for InlineTotalKey {
    const TABLE: Table = Table::System;
    type Row = cairn_common::wire::Extensible<InlineTotal>;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::InlineTotal).finish()
    }
}

super::postcard_records!(cairn_common::wire::Extensible<InlineTotal>);

/// Where the bytes of an inline row begin: after format and hash.
const INLINE_HEAD: usize = 1 + 32;

/// Packed by hand: format, hash, bytes.
impl Record for InlineRow {
    fn to_bytes(&self, _scratch: &mut Vec<u8>) -> Bytes {
        let mut bytes = Vec::with_capacity(INLINE_HEAD + self.bytes.len());
        bytes.push(FORMAT);
        bytes.extend_from_slice(&self.hash);
        bytes.extend_from_slice(&self.bytes);
        bytes.into()
    }

    fn from_slice(bytes: &[u8]) -> Result<InlineRow, DecodeError> {
        InlineRow::from_bytes(Bytes::copy_from_slice(bytes))
    }

    fn from_bytes(bytes: Bytes) -> Result<InlineRow, DecodeError> {
        let mut reader = KeyReader::new(&bytes);
        match (reader.byte(), reader.array()) {
            (Some(FORMAT), Some(hash)) => Ok(InlineRow { hash: *hash, bytes: bytes.slice(INLINE_HEAD..) }),
            (Some(format), _) if format != FORMAT => Err(DecodeError::Format(format)),
            _ => Err(DecodeError::Malformed),
        }
    }
}
