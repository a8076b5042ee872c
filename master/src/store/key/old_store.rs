//! Old stores of buckets, and what applications have changed since.

use super::{KeyBytes, KeyReader, KeyWriter, Present, RowKey, ScannedKey, SystemKind, postcard_records};
use crate::store::Table;
use cairn_common::ids::BucketId;
use cairn_common::import::ImportJob;
use cairn_common::old_store::OldStore;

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

impl ChangedNameKey {
    /// Key prefix of all such rows whose names start with `prefix`.
    pub(crate) fn below(bucket: BucketId, prefix: &str) -> Vec<u8> {
        KeyWriter::system(SystemKind::ChangedName).u64(bucket.0).last(prefix.as_bytes()).prefix()
    }
}

impl RowKey for ChangedNameKey {
    const TABLE: Table = Table::System;
    type Row = Present;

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
