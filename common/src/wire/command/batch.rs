//! Changes that are made together: each is what a command of its own would do.

use super::{Command, CopyFile};
use crate::bucket::Tags;
use crate::file::Condition;
use crate::name::{BucketName, FilePath, Key};
use crate::version::VersionSelector;
use serde::{Deserialize, Serialize};

/// One change of a commit of several, to a file of the commit's bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BatchItem {
    /// As [`Command::RenameFile`].
    Rename {
        /// Where it is.
        from: Key,
        /// Where it will be.
        to: Key,
        /// On the version at `from`.
        from_condition: Condition,
        /// On the version at `to`.
        condition: Condition,
    },
    /// As [`Command::CopyFile`]; what is stored with the source goes along.
    Copy {
        /// The source; it may be in another bucket.
        from: FilePath,
        /// On the source.
        from_condition: Condition,
        /// The new version's file.
        to: Key,
        /// On the version that is replaced.
        condition: Condition,
    },
    /// As [`Command::DeleteFiles`] of one file.
    Delete {
        /// Which.
        key: Key,
        /// On what is removed. With one, there must be a file.
        condition: Condition,
    },
    /// As [`Command::SetTags`] of the current version.
    SetTags {
        /// Which file.
        key: Key,
        /// All of its new tags.
        tags: Tags,
    },
}

impl BatchItem {
    /// The equivalent standalone command. It alone defines the required rights and the effect.
    pub fn to_command(&self, bucket: &BucketName) -> Command {
        let path = |key: &Key| FilePath { bucket: bucket.clone(), key: key.clone() };
        match self {
            BatchItem::Rename { from, to, from_condition, condition } => Command::RenameFile {
                from: path(from),
                to: to.clone(),
                from_condition: from_condition.clone(),
                condition: condition.clone(),
            },
            BatchItem::Copy { from, from_condition, to, condition } => Command::CopyFile(Box::new(CopyFile {
                from: from.clone(),
                from_version: VersionSelector::Current,
                from_condition: from_condition.clone(),
                to: path(to),
                condition: condition.clone(),
                attributes: None,
            })),
            BatchItem::Delete { key, condition } => {
                Command::DeleteFiles { bucket: bucket.clone(), files: vec![(key.clone(), condition.clone())] }
            }
            BatchItem::SetTags { key, tags } => Command::SetTags { path: path(key), version: None, tags: tags.clone() },
        }
    }

    /// The keys of `bucket` that it reads or writes; those that it only reads are `false`.
    pub fn keys(&self, bucket: &BucketName) -> Vec<(&Key, bool)> {
        match self {
            BatchItem::Rename { from, to, .. } if from == to => vec![(from, true)],
            BatchItem::Rename { from, to, .. } => vec![(from, true), (to, true)],
            BatchItem::Copy { from, to, .. } if from.bucket == *bucket => vec![(&from.key, false), (to, true)],
            BatchItem::Copy { to, .. } => vec![(to, true)],
            BatchItem::Delete { key, .. } | BatchItem::SetTags { key, .. } => vec![(key, true)],
        }
    }
}
