//! Bucket history: the interval in which each version of a key was current, and a log of changes. Also forks.
//!
//! The intervals of a key do not overlap. The version at a stamp is that of the first interval ending after it, if that
//! had begun by then; if none ends after it, the current version, if that had begun. So one seek answers, whether or
//! not the bucket keeps versions, and whatever happened to its versions since.

use super::file::CurrentRow;
use super::noncurrent::VersionData;
use super::{KeyBytes, KeyReader, KeyWriter, Present, Record, RowKey, ScannedKey, SystemKind, postcard_records};
use crate::store::Table;
use bytes::Bytes;
use cairn_common::event::EventKind;
use cairn_common::ids::{BucketId, Stamp};
use cairn_common::name::{BucketName, SnapshotName};
use cairn_common::wire::{self, DecodeError};
use serde::{Deserialize, Serialize};

/// First byte of the keys of [`Table::Past`].
const INTERVAL: u8 = 1;
const CHANGE: u8 = 2;
const OWN: u8 = 3;

/// A version that was the current one once: bucket, key, until when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PastKey {
    /// In which bucket.
    pub bucket: BucketId,
    /// Under which key.
    pub key: String,
    /// The stamp of the command that replaced or deleted it.
    pub until: Stamp,
}

/// A version that was current for a time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastRow {
    /// The stamp from which it was current.
    pub since: Stamp,
    /// When it was committed.
    pub stamp: Stamp,
    /// Whether that is its id; else it was the `null` version.
    pub versioned: bool,
    /// The version, which this row holds.
    pub file: VersionData,
}

impl PastRow {
    /// The row that it had where it was current.
    pub fn as_current(&self) -> CurrentRow {
        self.file.as_current(self.stamp, self.versioned)
    }
}

impl PastKey {
    /// Key prefix of all intervals.
    pub(crate) fn all() -> Vec<u8> {
        vec![INTERVAL]
    }

    /// Key prefix of all intervals of a key.
    pub(crate) fn of(bucket: BucketId, key: &str) -> Vec<u8> {
        KeyWriter::new().byte(INTERVAL).u64(bucket.0).text(key).prefix()
    }

    /// Key prefix of all intervals of keys with a prefix.
    pub(crate) fn prefix(bucket: BucketId, prefix: &str) -> Vec<u8> {
        KeyWriter::new().byte(INTERVAL).u64(bucket.0).text_start(prefix).prefix()
    }
}

impl RowKey for PastKey {
    const TABLE: Table = Table::Past;
    type Row = PastRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::new().byte(INTERVAL).u64(self.bucket.0).text(&self.key).u64(self.until.0).finish()
    }
}

impl ScannedKey for PastKey {
    fn decode(bytes: &[u8]) -> Option<PastKey> {
        let mut reader = KeyReader::new(bytes);
        let (INTERVAL, bucket) = (reader.byte()?, BucketId(reader.u64()?)) else { return None };
        let (key, until) = (reader.text()?, Stamp(reader.u64()?));
        reader.end(PastKey { bucket, key, until })
    }
}

/// A change of a key's current version: bucket, when, key; and why. The versions before and after are looked up at the two stamps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeKey {
    /// In which bucket.
    pub bucket: BucketId,
    /// By the command with this stamp.
    pub stamp: Stamp,
    /// Under which key.
    pub key: String,
}

impl ChangeKey {
    /// Key prefix of all changes.
    pub(crate) fn all() -> Vec<u8> {
        vec![CHANGE]
    }

    /// Key prefix of all changes of a bucket.
    pub(crate) fn of(bucket: BucketId) -> Vec<u8> {
        KeyWriter::new().byte(CHANGE).u64(bucket.0).prefix()
    }
}

/// Why a key's current version changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChangeCause {
    /// What was done.
    pub event: EventKind,
    /// The file was restored to its state at this stamp: the changes in between were undone.
    pub back_to: Option<Stamp>,
}

/// First byte of the row of a change that undid others. All other rows keep the earlier format.
const BACK_FORMAT: u8 = 2;

impl Record for ChangeCause {
    fn to_bytes(&self, _: &mut Vec<u8>) -> Bytes {
        Bytes::from(match self.back_to {
            None => wire::encode(&self.event),
            Some(to) => wire::encode_format(BACK_FORMAT, &(self.event, to), Vec::new()),
        })
    }

    fn from_slice(bytes: &[u8]) -> Result<ChangeCause, DecodeError> {
        if bytes.first() == Some(&BACK_FORMAT) {
            let (event, to) = wire::decode_format(BACK_FORMAT, bytes)?;
            return Ok(ChangeCause { event, back_to: Some(to) });
        }
        Ok(ChangeCause { event: wire::decode(bytes)?, back_to: None })
    }
}

impl RowKey for ChangeKey {
    const TABLE: Table = Table::Past;
    type Row = ChangeCause;

    fn encode(&self) -> KeyBytes {
        KeyWriter::new().byte(CHANGE).u64(self.bucket.0).u64(self.stamp.0).last(self.key.as_bytes()).finish()
    }
}

impl ScannedKey for ChangeKey {
    fn decode(bytes: &[u8]) -> Option<ChangeKey> {
        let mut reader = KeyReader::new(bytes);
        let (CHANGE, bucket) = (reader.byte()?, BucketId(reader.u64()?)) else { return None };
        let stamp = Stamp(reader.u64()?);
        Some(ChangeKey { bucket, stamp, key: reader.last_text()?.to_owned() })
    }
}

/// How far back a bucket's history reaches. Outlives the bucket until all of its history is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct HistoryHorizon {
    /// How long history is kept, in milliseconds.
    pub window_ms: u64,
    /// The bucket's contents are known from this stamp on; before it, only at the stamps of snapshots.
    pub exact_from: Stamp,
    /// Changes before this stamp were scanned: what is left of them is in a snapshot.
    pub looked_to: Stamp,
    /// When its next scan is due in the release queue; `None`: there is nothing to scan for.
    pub due: Option<Stamp>,
}

/// A snapshot of a bucket: bucket, when. Versions current then are kept while it exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotKey {
    /// Of which bucket.
    pub bucket: BucketId,
    /// Its point in time.
    pub stamp: Stamp,
}

/// What is known about a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotRow {
    /// Its name, which no other snapshot of the bucket has; `None`: it exists only for its forks.
    pub name: Option<SnapshotName>,
    /// How many files there were.
    pub files: u64,
    /// Their bytes.
    pub bytes: u64,
    /// The buckets that were forked from it, and read through it.
    pub forks: Vec<BucketName>,
}

/// A bucket that was forked: its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForkKey(pub BucketId);

/// What a fork shows where it has no rows of its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForkRow {
    /// The bucket that it was made from.
    pub of: BucketId,
    /// Its name: it cannot be removed before its forks.
    pub name: BucketName,
    /// The point in time that was forked. A snapshot of it exists.
    pub at: Stamp,
    /// When the fork was made.
    pub made: Stamp,
}

/// A key of a fork that is no longer looked up in the source bucket: bucket, key. Only the fork's own rows count.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForkOwnKey {
    /// Which fork.
    pub bucket: BucketId,
    /// Which key.
    pub key: String,
}

/// How far a bucket's history was discarded early to free space, by bucket id. Value: the stamp up to which changes are discarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShortenedKey(pub BucketId);

impl RowKey for ShortenedKey {
    const TABLE: Table = Table::System;
    type Row = Stamp;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Shortened).u64(self.0.0).finish()
    }
}

impl SnapshotKey {
    /// Key prefix of all snapshots.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Snapshot).prefix()
    }

    /// Key prefix of all snapshots of a bucket.
    pub(crate) fn of(bucket: BucketId) -> Vec<u8> {
        KeyWriter::system(SystemKind::Snapshot).u64(bucket.0).prefix()
    }
}

impl RowKey for SnapshotKey {
    const TABLE: Table = Table::System;
    type Row = SnapshotRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Snapshot).u64(self.bucket.0).u64(self.stamp.0).finish()
    }
}

impl ScannedKey for SnapshotKey {
    fn decode(bytes: &[u8]) -> Option<SnapshotKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::Snapshot)?;
        let (bucket, stamp) = (BucketId(reader.u64()?), Stamp(reader.u64()?));
        reader.end(SnapshotKey { bucket, stamp })
    }
}

impl RowKey for ForkKey {
    const TABLE: Table = Table::System;
    type Row = ForkRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Fork).u64(self.0.0).finish()
    }
}

impl ForkKey {
    /// Key prefix of all forks.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Fork).prefix()
    }
}

impl ScannedKey for ForkKey {
    fn decode(bytes: &[u8]) -> Option<ForkKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::Fork)?;
        let id = BucketId(reader.u64()?);
        reader.end(ForkKey(id))
    }
}

impl ForkOwnKey {
    /// Key prefix of all such rows.
    pub(crate) fn all() -> Vec<u8> {
        vec![OWN]
    }

    /// Key prefix of all such rows of a fork.
    pub(crate) fn of(bucket: BucketId) -> Vec<u8> {
        KeyWriter::new().byte(OWN).u64(bucket.0).prefix()
    }
}

impl RowKey for ForkOwnKey {
    const TABLE: Table = Table::Past;
    type Row = Present;

    fn encode(&self) -> KeyBytes {
        KeyWriter::new().byte(OWN).u64(self.bucket.0).last(self.key.as_bytes()).finish()
    }
}

impl ScannedKey for ForkOwnKey {
    fn decode(bytes: &[u8]) -> Option<ForkOwnKey> {
        let mut reader = KeyReader::new(bytes);
        let (OWN, bucket) = (reader.byte()?, BucketId(reader.u64()?)) else { return None };
        Some(ForkOwnKey { bucket, key: reader.last_text()?.to_owned() })
    }
}

postcard_records!(PastRow, HistoryHorizon, SnapshotRow, ForkRow);
