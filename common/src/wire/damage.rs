//! The search for damaged files: those with a chunk that no node has intact.

use crate::ids::Stamp;
use crate::name::{BucketName, FilePath};
use crate::version::VersionId;
use serde::{Deserialize, Serialize};

/// The feature level from which callers know the refusals of damaged files and parts.
pub const LEVEL: u16 = 4;

/// Asks for a page of damaged files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FindDamage {
    /// Only current files of this bucket whose keys have this prefix, for whoever may list them. `None`: all versions of all tenants,
    /// for administrators.
    pub within: Option<(BucketName, String)>,
    /// Where the previous page ended.
    pub from: Option<DamageCursor>,
    /// At most this many, from 1 to 1,000. A page may have fewer, and none, and still not be the last.
    pub limit: u32,
    /// Also files that need a node which does not answer. Every chunk is looked for then, so it is for administrators.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unavailable: bool,
}

/// What keeps a version of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum KeptAs {
    /// It is the current one.
    Current,
    /// It is a noncurrent version.
    Noncurrent,
    /// The history of its bucket, or a snapshot.
    History,
}

/// Where a search continues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DamageCursor {
    /// In this bucket,
    pub bucket: BucketName,
    /// among these versions,
    pub kept: KeptAs,
    /// at this key,
    pub key: String,
    /// at the version whose row has this stamp,
    pub stamp: Stamp,
    /// at this byte. It may be beyond the end.
    pub offset: u64,
}

/// A version that cannot be read whole.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DamagedFile {
    /// Of which file.
    pub path: FilePath,
    /// What keeps it.
    pub kept: KeptAs,
    /// Its id; `None`: its bucket never had versions.
    pub version: Option<VersionId>,
    /// When it was committed.
    pub stamp: Stamp,
    /// Its length, in bytes.
    pub length: u64,
    /// It is not known to be damaged: nodes that do not answer may have what it lacks.
    #[serde(default)]
    pub unavailable: bool,
}

/// Damaged files, by bucket, then by what keeps them, then by key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DamagePage {
    /// Those of this page.
    pub files: Vec<DamagedFile>,
    /// Where to continue; `None`: this is the last page.
    pub next: Option<DamageCursor>,
    /// A chunkserver does not answer, so more files may be damaged.
    pub partial: bool,
}
