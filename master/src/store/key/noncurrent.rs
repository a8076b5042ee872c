//! Noncurrent versions and delete markers.
//!
//! The newest comes first within its key. If that is a delete marker, the key has no current row, so listings skip it.

use super::file::{BodyLocation, CurrentRow};
use super::{KeyBytes, KeyReader, KeyWriter, RowKey, ScannedKey, SystemKind, VersionAttributes, postcard_records};
use crate::store::Table;
use cairn_common::file::ETags;
use cairn_common::ids::{BucketId, Stamp};
use cairn_common::version::VersionId;
use serde::{Deserialize, Serialize};

/// A noncurrent version: bucket, key, stamp, the newest first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NoncurrentKey {
    /// In which bucket.
    pub bucket: BucketId,
    /// Under which key.
    pub key: String,
    /// When it was committed.
    pub stamp: Stamp,
}

/// A noncurrent version, or a delete marker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoncurrentRow {
    /// Whether its stamp is its id; else it is the `null` version.
    pub versioned: bool,
    /// `None`: a delete marker.
    pub file: Option<Box<VersionData>>,
}

/// All that is known about a noncurrent version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionData {
    /// Its length, in bytes.
    pub length: u64,
    /// What identifies its bytes.
    pub tags: ETags,
    /// Where its bytes are.
    pub body: BodyLocation,
    /// Its attributes.
    pub attributes: VersionAttributes,
}

impl VersionData {
    /// The row that it has where it is current.
    pub fn as_current(&self, stamp: Stamp, versioned: bool) -> CurrentRow {
        let VersionData { length, tags, body, ref attributes } = *self;
        CurrentRow {
            stamp,
            length,
            tags,
            body,
            attributes: !attributes.is_empty(),
            standard: false,
            versioned,
            again: None,
        }
    }
}

impl NoncurrentKey {
    /// Key prefix of all versions of a key.
    pub(crate) fn of(bucket: BucketId, key: &str) -> Vec<u8> {
        KeyWriter::new().u64(bucket.0).text(key).prefix()
    }

    /// Key prefix of all versions of keys with a prefix.
    pub(crate) fn prefix(bucket: BucketId, prefix: &str) -> Vec<u8> {
        KeyWriter::new().u64(bucket.0).text_start(prefix).prefix()
    }

    /// The id of the version.
    pub fn id(&self, row: &NoncurrentRow) -> VersionId {
        if row.versioned { VersionId::At(self.stamp) } else { VersionId::Null }
    }
}

impl RowKey for NoncurrentKey {
    const TABLE: Table = Table::Noncurrent;
    type Row = NoncurrentRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::new().u64(self.bucket.0).text(&self.key).u64(!self.stamp.0).finish()
    }
}

impl ScannedKey for NoncurrentKey {
    fn decode(bytes: &[u8]) -> Option<NoncurrentKey> {
        let mut reader = KeyReader::new(bytes);
        let (bucket, key) = (BucketId(reader.u64()?), reader.text()?);
        let stamp = Stamp(!reader.u64()?);
        reader.end(NoncurrentKey { bucket, key, stamp })
    }
}

/// The stamp of a key's `null` version, if it is noncurrent: bucket, key. Finds it without a scan of all versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NullVersionKey {
    /// In which bucket.
    pub bucket: BucketId,
    /// Under which key.
    pub key: String,
}

impl NullVersionKey {
    /// Key prefix of all such rows.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::NullVersion).prefix()
    }
}

impl RowKey for NullVersionKey {
    const TABLE: Table = Table::System;
    /// Its stamp.
    type Row = Stamp;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::NullVersion).u64(self.bucket.0).last(self.key.as_bytes()).finish()
    }
}

impl ScannedKey for NullVersionKey {
    fn decode(bytes: &[u8]) -> Option<NullVersionKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::NullVersion)?;
        let bucket = BucketId(reader.u64()?);
        Some(NullVersionKey { bucket, key: reader.last_text()?.to_owned() })
    }
}

postcard_records!(NoncurrentRow);
