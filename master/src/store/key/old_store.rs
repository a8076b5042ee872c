//! Old stores of buckets, and what applications have changed since.

use super::{KeyBytes, KeyReader, KeyWriter, Record, RowKey, ScannedKey, SystemKind, postcard_records};
use crate::store::Table;
use bytes::Bytes;
use cairn_common::ids::BucketId;
use cairn_common::import::ImportJob;
use cairn_common::old_store::OldStore;
use cairn_common::wire::{DecodeError, Extensible, FORMAT, decode, encode};
use serde::{Deserialize, Serialize};

/// A bucket's old store, by bucket id. No row: none. A row without a store: it was detached, and the changed names are being deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OldStoreKey(pub BucketId);

impl OldStoreKey {
    /// Key prefix of all such rows.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::OldStore).prefix()
    }
}

impl RowKey for OldStoreKey {
    const TABLE: Table = Table::System;
    type Row = Option<OldStore>;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::OldStore).u64(self.0.0).finish()
    }
}

impl ScannedKey for OldStoreKey {
    fn decode(bytes: &[u8]) -> Option<OldStoreKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::OldStore)?;
        let id = BucketId(reader.u64()?);
        reader.end(OldStoreKey(id))
    }
}

/// A name that an application has changed in a bucket with an old store: bucket, key. The old store's file of that name no longer counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangedNameKey {
    /// In which bucket.
    pub bucket: BucketId,
    /// Which key.
    pub key: String,
}

/// What is known of the first change of a name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChangedNameRow {
    /// As in [`NameState::Changed`](cairn_common::wire::switch::NameState::Changed).
    pub fetched_until_ms: Option<u64>,
}

/// A row that says nothing is the format byte alone, as before level 4.
impl Record for ChangedNameRow {
    fn to_bytes(&self, _scratch: &mut Vec<u8>) -> Bytes {
        if *self == ChangedNameRow::default() {
            Bytes::from_static(&[FORMAT])
        } else {
            encode(&Extensible(self)).into()
        }
    }

    fn from_slice(bytes: &[u8]) -> Result<ChangedNameRow, DecodeError> {
        if bytes == [FORMAT] { Ok(ChangedNameRow::default()) } else { decode(bytes).map(|Extensible(row)| row) }
    }
}

impl ChangedNameKey {
    /// Key prefix of all such rows whose names start with `prefix`.
    pub(crate) fn below(bucket: BucketId, prefix: &str) -> Vec<u8> {
        KeyWriter::system(SystemKind::ChangedName).u64(bucket.0).last(prefix.as_bytes()).prefix()
    }
}

impl RowKey for ChangedNameKey {
    const TABLE: Table = Table::System;
    type Row = ChangedNameRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::ChangedName).u64(self.bucket.0).last(self.key.as_bytes()).finish()
    }
}

impl ScannedKey for ChangedNameKey {
    fn decode(bytes: &[u8]) -> Option<ChangedNameKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::ChangedName)?;
        let bucket = BucketId(reader.u64()?);
        Some(ChangedNameKey { bucket, key: reader.last_text()?.to_owned() })
    }
}

/// The latest import by gateways into a bucket, finished or running, by bucket id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ImportJobKey(pub BucketId);

impl RowKey for ImportJobKey {
    const TABLE: Table = Table::System;
    type Row = ImportJob;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::ImportJob).u64(self.0.0).finish()
    }
}

postcard_records!(Option<OldStore>, ImportJob);
