//! Uploads that are no file yet: staged ones, and multipart uploads with their parts.

use super::{
    BodyLocation, KeyBytes, KeyReader, KeyWriter, RowKey, ScannedKey, SystemKind, VersionAttributes, postcard_records,
};
use crate::store::Table;
use cairn_common::chunk::Chunking;
use cairn_common::encryption::StreamSalt;
use cairn_common::file::{Checksum, Condition};
use cairn_common::ids::{BucketId, ManifestId, Stamp, TenantId, UploadId};
use cairn_common::manifest::{Root, RootHasher};
use cairn_common::wire::Extensible;
use cairn_common::wire::command::Committed;
use cairn_common::wire::master::Caller;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A staged upload: its id, which is also that of the manifest it becomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StagingKey(pub UploadId);

/// A staged upload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StagingRow {
    /// Where its chunks belong.
    pub bucket: BucketId,
    /// Whose bucket that is.
    pub tenant: TenantId,
    /// The bucket's replica count; `None`: the cluster default.
    pub replicas: Option<u8>,
    /// The caller that began it: no other can append to it or commit it, since its id is easily guessed.
    pub owner: Caller,
    /// How the file is cut.
    pub chunking: Chunking,
    /// The root over the segments so far.
    pub hasher: RootHasher,
    /// Durable replicas of its least replicated chunk so far; `None`: it has no chunks yet.
    pub copies: Option<u8>,
    /// When it began or was last appended to.
    pub touched: Stamp,
}

impl StagingKey {
    /// The manifest that the upload becomes.
    pub fn manifest(self) -> ManifestId {
        ManifestId(self.0.0)
    }

    /// Key prefix of all staged uploads.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Staging).prefix()
    }
}

impl RowKey for StagingKey {
    const TABLE: Table = Table::System;
    type Row = StagingRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Staging).u64(self.0.0).finish()
    }
}

impl ScannedKey for StagingKey {
    fn decode(bytes: &[u8]) -> Option<StagingKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::Staging)?;
        let id = UploadId(reader.u64()?);
        reader.end(StagingKey(id))
    }
}

/// An open multipart upload: bucket, key (escaped), id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MultipartKey {
    /// In which bucket.
    pub bucket: BucketId,
    /// Of which key.
    pub key: String,
    /// Its id, and when it began.
    pub upload: UploadId,
}

/// An open multipart upload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MultipartRow {
    /// What will be stored with the file.
    pub attributes: VersionAttributes,
    /// Name of the checksum algorithm asked for, and whether it is of the full object.
    pub checksum: Option<(String, bool)>,
    /// Of one that is appended to: the length of the whole.
    pub length: Option<u64>,
    /// On the version that it replaces in the end.
    pub condition: Condition,
}

impl MultipartKey {
    /// Key prefix of all uploads of a file.
    pub(crate) fn of(bucket: BucketId, key: &str) -> Vec<u8> {
        KeyWriter::system(SystemKind::Multipart).u64(bucket.0).text(key).prefix()
    }

    /// Key prefix of a bucket's uploads whose file keys start with `prefix`.
    pub(crate) fn prefix(bucket: BucketId, prefix: &str) -> Vec<u8> {
        KeyWriter::system(SystemKind::Multipart).u64(bucket.0).text_start(prefix).prefix()
    }

    /// Key prefix of all uploads of all buckets.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Multipart).prefix()
    }
}

impl RowKey for MultipartKey {
    const TABLE: Table = Table::System;
    type Row = MultipartRow;

    fn encode(&self) -> KeyBytes {
        let writer = KeyWriter::system(SystemKind::Multipart).u64(self.bucket.0);
        writer.text(&self.key).u64(self.upload.0).finish()
    }
}

impl ScannedKey for MultipartKey {
    fn decode(bytes: &[u8]) -> Option<MultipartKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::Multipart)?;
        let bucket = BucketId(reader.u64()?);
        let key = reader.text()?;
        let upload = UploadId(reader.u64()?);
        reader.end(MultipartKey { bucket, key, upload })
    }
}

/// A part of a multipart upload: upload, number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartKey {
    /// Of which upload.
    pub upload: UploadId,
    /// Its number.
    pub number: u32,
}

/// A part of a multipart upload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartRow {
    /// Its bytes: in a manifest, or none.
    pub body: BodyLocation,
    /// Whether that manifest consists of ranges of others.
    pub composite: bool,
    /// Root of its entries.
    pub root: Root,
    /// Its length, in bytes.
    pub length: u64,
    /// Its ETag: MD5 of its bytes where they came through a gateway.
    pub md5: [u8; 16],
    /// Durable replicas of its least replicated chunk.
    pub copies: u8,
    /// When it was made.
    pub stamp: Stamp,
    /// Its verified checksums.
    pub checksums: BTreeMap<String, Checksum>,
    /// Of an encrypted upload: the salt of the stream that the part is.
    pub salt: Option<StreamSalt>,
}

impl PartKey {
    /// Key prefix of all parts.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Part).prefix()
    }

    /// Key prefix of an upload's parts.
    pub(crate) fn of(upload: UploadId) -> Vec<u8> {
        KeyWriter::system(SystemKind::Part).u64(upload.0).prefix()
    }
}

impl RowKey for PartKey {
    const TABLE: Table = Table::System;
    type Row = PartRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Part).u64(self.upload.0).u32(self.number).finish()
    }
}

impl ScannedKey for PartKey {
    fn decode(bytes: &[u8]) -> Option<PartKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::Part)?;
        let key = PartKey { upload: UploadId(reader.u64()?), number: reader.u32()? };
        reader.end(key)
    }
}

/// A multipart upload that ended less than a day ago: its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FinishedKey(pub UploadId);

/// How a multipart upload ended, for a client that retries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishedRow {
    /// In which bucket it was.
    pub bucket: BucketId,
    /// Of which key.
    pub key: String,
    /// The version it became; `None`: it was aborted.
    pub committed: Option<Committed>,
}

impl RowKey for FinishedKey {
    const TABLE: Table = Table::System;
    type Row = FinishedRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Finished).u64(self.0.0).finish()
    }
}

/// An open multipart upload that is appended to: its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AppendedKey(pub UploadId);

/// Where to find it when it expires.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppendedRow {
    /// In which bucket.
    pub bucket: BucketId,
    /// Of which key.
    pub key: String,
}

impl RowKey for AppendedKey {
    const TABLE: Table = Table::System;
    type Row = AppendedRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Appended).u64(self.0.0).finish()
    }
}

/// An open upload that is appended to, whose length was deferred or whose last part grows: its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AppendStateKey(pub UploadId);

/// What its [`MultipartRow`] has no place for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AppendState {
    /// Whether the length in that row is only a bound.
    pub is_length_deferred: bool,
    /// The last part, if it can grow.
    pub growing: Option<GrowingPart>,
    /// The last offset at which that part's stream was reserved, in bytes of the upload.
    pub reserved: Option<u64>,
}

/// A part that appends make longer. Nothing else holds its manifest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GrowingPart {
    /// Its number.
    pub number: u32,
    /// The root over the full segments of its manifest.
    pub hasher: RootHasher,
}

impl RowKey for AppendStateKey {
    const TABLE: Table = Table::System;
    type Row = Extensible<AppendState>;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::AppendState).u64(self.0.0).finish()
    }
}

postcard_records!(StagingRow, MultipartRow, PartRow, FinishedRow, AppendedRow, Extensible<AppendState>);
