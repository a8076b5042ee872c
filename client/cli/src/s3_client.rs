//! Any store that speaks S3, as commands use it.

use crate::failure::{Exit, Failure};
pub(crate) use cairn_import::s3_client::{InvalidStore, S3Body, S3Call, S3Client, S3Failure};
use std::fmt;

/// Describes a failed request for the user.
pub(crate) trait S3FailureAt {
    /// `at`: what was asked for.
    fn at(&self, at: impl fmt::Display) -> Failure;
}

impl S3FailureAt for S3Failure {
    fn at(&self, at: impl fmt::Display) -> Failure {
        let exit = match self.status {
            401 | 403 => Exit::Denied,
            404 => Exit::NotFound,
            409 | 412 => Exit::Conflict,
            413 | 507 => Exit::NoSpace,
            0 if self.is_wrong() => Exit::Corrupt,
            0 | 408 | 429 | 500..=599 => Exit::Network,
            _ => Exit::Other,
        };
        Failure::new(exit, self.to_string()).at(at)
    }
}

impl From<InvalidStore> for Failure {
    fn from(problem: InvalidStore) -> Failure {
        Failure::new(Exit::Usage, problem.to_string())
    }
}
