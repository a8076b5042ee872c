//! The state on which a command's authorization was based.

use super::Ruling;
use crate::bucket::Tags;
use crate::ids::Stamp;
use crate::name::FilePath;
use crate::version::VersionSelector;
use serde::{Deserialize, Serialize};

/// The state that a master used to authorize a command. If any of it has changed when the command is
/// applied, the command is refused with [`Refusal::RulesChanged`](super::Refusal::RulesChanged), and authorized again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthorizationSnapshot {
    /// The last command whose changes were known: of policies, keys and nodes that were changed by a later one nothing was.
    pub at: Stamp,
    /// Tags of files that a policy has conditions on.
    pub tags: Vec<TagsDigest>,
    /// What was decided about the versions that the command makes.
    pub ruling: Ruling,
}

/// A digest of a file's tags. Not the tags themselves: a command may delete a thousand files, each with some KiB of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TagsDigest {
    /// Which file.
    pub path: FilePath,
    /// Which version of it.
    pub version: VersionSelector,
    /// BLAKE3 of its tags; of no tags, if it did not exist.
    hash: [u8; 32],
}

impl TagsDigest {
    /// That a version of a file has these tags.
    pub fn new(path: FilePath, version: VersionSelector, tags: &Tags) -> TagsDigest {
        TagsDigest { path, version, hash: hash(tags) }
    }

    /// Whether they are these.
    pub fn are(&self, tags: &Tags) -> bool {
        self.hash == hash(tags)
    }
}

fn hash(tags: &Tags) -> [u8; 32] {
    *blake3::hash(&crate::wire::encode(tags)).as_bytes()
}
