//! Steps of a rollback: each does what a standalone command would do, but is distinguishable from it in the history.

use super::{Command, CopyFile};
use crate::file::Condition;
use crate::ids::Stamp;
use crate::limits::CHANGES_MAX;
use crate::name::{BucketName, FilePath, Key};
use crate::version::VersionSelector;
use crate::wire::bounded::up_to_one_over;
use serde::{Deserialize, Serialize};

/// Files that become what they were at a moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakeBack {
    /// When: everything up to this stamp had happened, and nothing after it.
    pub to: Stamp,
    /// Which files.
    pub step: TakeBackStep,
}

/// One step of taking changes back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TakeBackStep {
    /// As [`Command::CopyFile`] of a file as it was then onto itself.
    Restore {
        /// Which file.
        path: FilePath,
        /// A condition on the current version.
        condition: Condition,
    },
    /// As [`Command::DeleteFiles`], of files that were not there.
    Delete {
        /// Where.
        bucket: BucketName,
        /// Which, at most 1,000, each with the condition for its removal.
        #[serde(deserialize_with = "up_to_one_over::<_, _, CHANGES_MAX>")]
        files: Vec<(Key, Condition)>,
    },
}

impl Command {
    /// The same as a step of taking changes back to `to`, if there is one for it; otherwise as it is.
    pub fn taking_back(self, to: Stamp) -> Command {
        let step = match self {
            Command::DeleteFiles { bucket, files } => TakeBackStep::Delete { bucket, files },
            Command::CopyFile(copy) if copy.from == copy.to && copy.from_version == VersionSelector::AsOf(to) => {
                TakeBackStep::Restore { path: copy.to, condition: copy.condition }
            }
            other => return other,
        };
        Command::TakeBack(Box::new(TakeBack { to, step }))
    }
}

impl TakeBack {
    /// The equivalent standalone command. It alone defines the required rights and the effect.
    pub fn to_command(&self) -> Command {
        match &self.step {
            TakeBackStep::Restore { path, condition } => Command::CopyFile(Box::new(CopyFile {
                from: path.clone(),
                from_version: VersionSelector::AsOf(self.to),
                from_condition: Condition::default(),
                to: path.clone(),
                condition: condition.clone(),
                attributes: None,
            })),
            TakeBackStep::Delete { bucket, files } => {
                Command::DeleteFiles { bucket: bucket.clone(), files: files.clone() }
            }
        }
    }
}
