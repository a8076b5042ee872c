//! What a store says about files.

use cairn_common::file::{Attributes, FileInfo};
use cairn_common::ids::Stamp;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::wire::command::Committed;
use cairn_common::wire::master::ListedFile;
use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// A file, as [`Store::head`](super::Store::head) and a [`Download`](super::Download) describe it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Metadata {
    /// `bucket/key`: what any call here takes.
    pub path: String,
    /// Length, in bytes.
    pub size: u64,
    /// When this version was stored.
    pub last_modified: SystemTime,
    /// Names the bytes: `b3-` and 64 hex digits. The HTTP API shows the same.
    pub etag: String,
    /// Which version it is; only in a bucket that keeps versions.
    pub version: Option<String>,
    /// `Content-Type`.
    pub content_type: Option<String>,
    /// `Content-Encoding`.
    pub content_encoding: Option<String>,
    /// `Content-Language`.
    pub content_language: Option<String>,
    /// `Content-Disposition`.
    pub content_disposition: Option<String>,
    /// `Cache-Control`.
    pub cache_control: Option<String>,
    /// User metadata; names in lower case.
    pub metadata: BTreeMap<String, String>,
}

/// A file in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Entry {
    /// `bucket/key`: what any call here takes.
    pub path: String,
    /// Length, in bytes.
    pub size: u64,
    /// When this version was stored.
    pub last_modified: SystemTime,
    /// As in [`Metadata::etag`].
    pub etag: String,
}

/// What was stored.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PutResult {
    /// Length, in bytes.
    pub size: u64,
    /// As in [`Metadata::etag`].
    pub etag: String,
    /// As in [`Metadata::version`].
    pub version: Option<String>,
}

pub(crate) fn time_of(stamp: Stamp) -> SystemTime {
    UNIX_EPOCH + Duration::from_millis(stamp.ms())
}

impl Metadata {
    pub(super) fn new(path: &FilePath, info: FileInfo) -> Metadata {
        let FileInfo { stamp, version, length, tags, attributes, .. } = info;
        let Attributes {
            content_type,
            content_encoding,
            content_language,
            content_disposition,
            cache_control,
            user: metadata,
            ..
        } = attributes;
        Metadata {
            path: path.to_string(),
            size: length,
            last_modified: time_of(stamp),
            etag: tags.native(),
            version: version.map(|version| version.to_string()),
            content_type,
            content_encoding,
            content_language,
            content_disposition,
            cache_control,
            metadata,
        }
    }
}

impl Entry {
    pub(super) fn new(bucket: &BucketName, file: ListedFile) -> Entry {
        let ListedFile { key, stamp, length, tags } = file;
        Entry { path: format!("{bucket}/{key}"), size: length, last_modified: time_of(stamp), etag: tags.native() }
    }
}

impl From<Committed> for PutResult {
    fn from(committed: Committed) -> PutResult {
        let Committed { version, length, tags, .. } = committed;
        PutResult { size: length, etag: tags.native(), version: version.map(|version| version.to_string()) }
    }
}
