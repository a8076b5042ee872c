//! Imports from other S3 stores: their options, their results, and how gateways share one that runs in the cluster.

mod hours;
mod job;

pub use hours::Hours;
pub use job::{Amount, ImportJob, ImportTask, Lease, NextTask};

use serde::{Deserialize, Serialize};

/// What an import does beside copying current versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportOptions {
    /// Copies noncurrent versions and delete markers.
    pub versions: bool,
    /// Removes what it has brought, once that is gone from the old store.
    pub deletes: bool,
    /// Compares tags, locks and access control lists of versions that are here already.
    pub details: bool,
    /// Copies access control lists.
    pub acls: bool,
    /// Encrypts what was encrypted there.
    pub encryption: bool,
}

/// A pass over a bucket that gateways make.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportPass {
    /// Objects that each gateway copies concurrently.
    pub jobs: u16,
    /// For all gateways together; `None`: no limit.
    pub bytes_per_second: Option<u64>,
    /// When objects are begun; `None`: always.
    pub hours: Option<Hours>,
    /// Objects that are read in full on both sides at the end.
    pub sample: u16,
    /// Whether the lifecycle rules are copied at the end.
    pub lifecycle: bool,
    /// The quota that the bucket gets at the end, in bytes, unless it has one.
    pub quota_bytes: Option<u64>,
}

/// Both sides of an import, compared.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportReport {
    /// Objects that are the same on both sides, by size, ETag and time.
    pub same: u64,
    /// Their bytes, with all versions.
    pub same_bytes: u64,
    /// Objects of which the newest versions are missing here.
    pub missing: u64,
    /// The bytes of those versions.
    pub missing_bytes: u64,
    /// Objects whose current version here is newer than all that the old store has.
    pub newer_here: u64,
    /// Objects that are here alone.
    pub only_here: u64,
    /// Noncurrent versions that cannot be imported, because later versions of their keys exist here.
    pub versions_left_out: u64,
    /// Objects that were read in full on both sides.
    pub read: u64,
    /// Of these, how many had other bytes here.
    pub read_different: u64,
}

impl ImportReport {
    /// Whether everything is here.
    pub fn is_complete(&self) -> bool {
        self.missing == 0 && self.read_different == 0
    }
}
