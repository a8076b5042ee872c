//! What an import brings from another store: each is what a command of its own would do, but with the time and the ETag that it had there.

use super::{Command, CommitFile, CompleteMultipart};
use crate::file::{Condition, S3ETag};
use crate::name::{BucketName, FilePath, Key};
use serde::{Deserialize, Serialize};

/// What a version was in the store that it comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// When it was written there, in milliseconds since 1970. It has to be later than every version that its key has here: so nothing is
    /// imported twice, and nothing over what was written here since. A time in the future counts as now.
    pub modified_ms: u64,
    /// Its ETag there. It is kept if it names as many parts as the version has here, where one that came whole is one part.
    pub etag: Option<S3ETag>,
    /// Whether a gateway fetched it for a bucket that was switched. Then it is refused once the import is finished.
    pub is_fetched: bool,
}

/// A version that comes from another store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileImport {
    /// What it was there.
    pub origin: Origin,
    /// What makes it here.
    pub change: ImportedChange,
}

/// The commands that an import can be.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImportedChange {
    /// As [`Command::CommitFile`].
    Commit(Box<CommitFile>),
    /// As [`Command::CompleteMultipart`]; parts may be of any size.
    Complete(Box<CompleteMultipart>),
    /// As [`Command::DeleteFiles`] of one file.
    Delete {
        /// Where.
        bucket: BucketName,
        /// Which.
        key: Key,
        /// On what is removed.
        condition: Condition,
    },
}

impl Command {
    /// The same as an import, if it can be one; otherwise as it is.
    pub fn importing(self, origin: Origin) -> Command {
        let change = match self {
            Command::CommitFile(commit) => ImportedChange::Commit(commit),
            Command::CompleteMultipart(complete) => ImportedChange::Complete(complete),
            Command::DeleteFiles { bucket, mut files } if files.len() == 1 => {
                let (key, condition) = files.remove(0);
                ImportedChange::Delete { bucket, key, condition }
            }
            other => return other,
        };
        Command::ImportFile(Box::new(FileImport { origin, change }))
    }
}

impl Origin {
    /// The ETag of a version that would have `own` without an origin.
    pub fn etag_for(&self, own: S3ETag) -> S3ETag {
        match (self.etag, own) {
            (Some(kept @ (S3ETag::Md5(_) | S3ETag::Multipart(_, 1))), S3ETag::Md5(_)) => kept,
            (Some(kept @ S3ETag::Multipart(_, there)), S3ETag::Multipart(_, here)) if there == here => kept,
            _ => own,
        }
    }
}

impl FileImport {
    /// The equivalent standalone command.
    pub fn to_command(&self) -> Command {
        match &self.change {
            ImportedChange::Commit(commit) => Command::CommitFile(commit.clone()),
            ImportedChange::Complete(complete) => Command::CompleteMultipart(complete.clone()),
            ImportedChange::Delete { bucket, key, condition } => {
                Command::DeleteFiles { bucket: bucket.clone(), files: vec![(key.clone(), condition.clone())] }
            }
        }
    }

    /// Which file.
    pub fn path(&self) -> FilePath {
        match &self.change {
            ImportedChange::Commit(commit) => commit.path.clone(),
            ImportedChange::Complete(complete) => complete.upload.path.clone(),
            ImportedChange::Delete { bucket, key, .. } => FilePath { bucket: bucket.clone(), key: key.clone() },
        }
    }
}
