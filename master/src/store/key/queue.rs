//! Work that is due at a stamp: the release queue and related rows.

use super::{KeyBytes, KeyReader, KeyWriter, RowKey, ScannedKey, SystemKind, postcard_records};
use crate::store::Table;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{BucketId, ManifestId, SessionId, Stamp, UploadId, WindowId};
use serde::{Deserialize, Serialize};

/// Something due: by when, then by what.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DueKey {
    /// Not before this stamp.
    pub due: Stamp,
    /// What.
    pub what: Due,
}

/// What is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Due {
    /// Drops the references of an unreferenced manifest. Value: when it lost its last reference.
    Release(ManifestId),
    /// A staged upload ends, unless it was appended to since.
    Staging(UploadId),
    /// The result of a multipart upload is forgotten.
    Finished(UploadId),
    /// A window ends, if its session did not close it.
    Window(SessionId, WindowId),
    /// An upload that is appended to ends.
    Appended(UploadId),
    /// A hold expires, unless it was extended since.
    Hold(Stamp),
    /// Part of a bucket's history has expired.
    Past(BucketId),
    /// A hold ended early: work that is due at this stamp, its original expiry, is rechecked now.
    Held(Stamp),
    /// The grace for readers was lowered: releases that wait for longer are brought forward. Value: the due stamp that is looked at next.
    ShorterGrace,
    /// Releases a form that was retired: the replicas of a chunk, or a stripe. Value: when it was retired.
    Form(ChunkAddress),
}

impl Due {
    /// Whether it waits for the grace of readers and for holds.
    pub fn is_release(self) -> bool {
        matches!(self, Due::Release(_) | Due::Form(_))
    }
}

impl DueKey {
    /// What the keys of the forms begin with that are due at a stamp. They come after all else that is.
    pub fn forms_at(due: Stamp) -> Vec<u8> {
        [&DueKey::from(due)[..], &[12]].concat()
    }

    /// Key prefix of the whole queue.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Due).prefix()
    }

    /// Lower bound of the keys of everything due at `stamp` or later.
    pub(crate) fn from(stamp: Stamp) -> Vec<u8> {
        KeyWriter::system(SystemKind::Due).u64(stamp.0).prefix()
    }
}

impl RowKey for DueKey {
    const TABLE: Table = Table::System;
    /// For a release: when the manifest lost its last reference. For a shorter grace: where its scan resumes. For others: when the
    /// row was made.
    type Row = Stamp;

    fn encode(&self) -> KeyBytes {
        let writer = KeyWriter::system(SystemKind::Due).u64(self.due.0);
        match self.what {
            Due::Release(manifest) => writer.byte(1).u64(manifest.0),
            Due::Staging(upload) => writer.byte(2).u64(upload.0),
            Due::Finished(upload) => writer.byte(3).u64(upload.0),
            Due::Window(session, window) => writer.byte(4).u64(session.0).u64(window.0),
            Due::Appended(upload) => writer.byte(7).u64(upload.0),
            Due::Hold(stamp) => writer.byte(8).u64(stamp.0),
            Due::Past(bucket) => writer.byte(9).u64(bucket.0),
            Due::Held(until) => writer.byte(10).u64(until.0),
            Due::ShorterGrace => writer.byte(11),
            Due::Form(form) => writer.byte(12).last(&form.to_bytes()),
        }
        .finish()
    }
}

impl ScannedKey for DueKey {
    fn decode(bytes: &[u8]) -> Option<DueKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::Due)?;
        let due = Stamp(reader.u64()?);
        let what = match reader.byte()? {
            1 => Due::Release(ManifestId(reader.u64()?)),
            2 => Due::Staging(UploadId(reader.u64()?)),
            3 => Due::Finished(UploadId(reader.u64()?)),
            4 => Due::Window(SessionId(reader.u64()?), WindowId(reader.u64()?)),
            7 => Due::Appended(UploadId(reader.u64()?)),
            8 => Due::Hold(Stamp(reader.u64()?)),
            9 => Due::Past(BucketId(reader.u64()?)),
            10 => Due::Held(Stamp(reader.u64()?)),
            11 => Due::ShorterGrace,
            12 => Due::Form(ChunkAddress::from_bytes(reader.array()?)?),
            _ => return None,
        };
        reader.end(DueKey { due, what })
    }
}

/// A stamp whose state is still needed (by a backup): data that existed then is not released.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HoldKey(pub Stamp);

/// Why a stamp is held.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldRow {
    /// For operators.
    pub purpose: String,
    /// When it ends.
    pub until: Stamp,
}

impl HoldKey {
    /// Key prefix of all holds.
    pub(crate) fn all() -> Vec<u8> {
        KeyWriter::system(SystemKind::Hold).prefix()
    }
}

impl RowKey for HoldKey {
    const TABLE: Table = Table::System;
    type Row = HoldRow;

    fn encode(&self) -> KeyBytes {
        KeyWriter::system(SystemKind::Hold).u64(self.0.0).finish()
    }
}

impl ScannedKey for HoldKey {
    fn decode(bytes: &[u8]) -> Option<HoldKey> {
        let mut reader = KeyReader::system(bytes, SystemKind::Hold)?;
        let stamp = Stamp(reader.u64()?);
        reader.end(HoldKey(stamp))
    }
}

postcard_records!(Stamp, HoldRow);
