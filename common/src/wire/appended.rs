//! Uploads that are appended to: a length that is declared later, and any number of appends.
//!
//! Each of the first [`APPENDED_PARTS_MAX`](crate::limits::APPENDED_PARTS_MAX) appends is a part. Later ones make the last part longer, so an upload's
//! rows, and the cost of an append, stay bounded.

use super::command::MultipartRef;
use crate::encryption::StreamSalt;
use serde::{Deserialize, Serialize};

/// Where the bytes of [`Command::AppendPart`](super::command::Command::AppendPart) belong.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AppendAt {
    /// The bytes that the upload must have so far. So one of two appends at the same offset is refused.
    pub offset: u64,
}

/// A change of an upload that brings no bytes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChangeAppended {
    /// Which.
    pub upload: MultipartRef,
    /// What changes.
    pub change: AppendedChange,
}

/// What changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppendedChange {
    /// The length that it was begun with is only a bound. For an upload without parts.
    DeferLength,
    /// This is its length, in bytes. Declaring the same one again changes nothing.
    DeclareLength(u64),
    /// The sender alone may continue the last part's encrypted stream at this offset of the upload. It is granted once for an offset: an
    /// append that fails may have left encrypted bytes on disks, and other bytes under the same keystream would give both away.
    ReserveStream(u64),
}

/// Asks what the list of an upload's parts does not say.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GetAppended {
    /// Which.
    pub upload: MultipartRef,
}

/// The answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppendedInfo {
    /// Its length, in bytes; `None`: it is deferred.
    pub length: Option<u64>,
    /// That of the last part's stream, if the upload is encrypted and that part can grow.
    pub salt: Option<StreamSalt>,
}
