//! Removing files for good that were chosen from a listing, while others write.

use crate::ids::Stamp;
use crate::limits::CHANGES_MAX;
use crate::name::{BucketName, Key};
use crate::wire::bounded::up_to_one_over;
use serde::{Deserialize, Serialize};

/// As [`Command::Purge`](super::Command::Purge). A file that was replaced since it was listed stays, with its history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PurgeUnchanged {
    /// Where.
    pub bucket: BucketName,
    /// Which, at most 1,000, each with the stamp of the version that was listed.
    #[serde(deserialize_with = "up_to_one_over::<_, _, CHANGES_MAX>")]
    pub files: Vec<(Key, Stamp)>,
}
