//! One error for everything that a store does, by what can be done about it.

use crate::copying::CopyError;
use crate::error::{ConnectError, Error, GetError, PutError};
use crate::settings::SettingsError;
use cairn_common::error::ErrorKind;
use cairn_common::name::NameError;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::MasterError;
use std::fmt;
use std::io;

/// Why something was not done. `path` is what was requested, as `bucket/key`; empty where it is about no file. The reason is for users.
///
/// ```
/// use cairn_client::StoreError;
///
/// fn or_default(read: Result<bytes::Bytes, StoreError>) -> Result<bytes::Bytes, StoreError> {
///     match read {
///         Err(StoreError::NotFound { .. }) => Ok("{}".into()),
///         read => read,
///     }
/// }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[allow(missing_docs, reason = "all have the same two fields, which the type describes")]
pub enum StoreError {
    /// There is no such file, version or bucket.
    NotFound { path: String, reason: String },
    /// A file that must not be replaced exists, or a bucket of that name does.
    AlreadyExists { path: String, reason: String },
    /// It is not in the state that was asked for: another version than [`Put::if_match`](super::Put::if_match) names, a bucket that is not empty.
    Conflict { path: String, reason: String },
    /// The request itself cannot be done: a path without a bucket, a range past the end, settings that cannot be read.
    Invalid { path: String, reason: String },
    /// The key is not known, or may not do this, or the file is locked.
    Denied { path: String, reason: String },
    /// No server answers, or too few do. Nothing was changed: trying again makes sense.
    Unavailable { path: String, reason: String },
    /// The answer to a write was lost: it may or may not have happened. Check, or retry.
    Unknown { path: String, reason: String },
    /// The cluster is full, or a quota is used up.
    NoSpace { path: String, reason: String },
    /// No good replica of some bytes is left.
    Corrupt { path: String, reason: String },
    /// A fault of Cairn. Please report it.
    Bug { path: String, reason: String },
}

impl StoreError {
    /// What the caller can do.
    pub fn kind(&self) -> ErrorKind {
        self.parts().0
    }

    /// Whether the same call may succeed if it is repeated as it is.
    pub fn is_retryable(&self) -> bool {
        self.kind().is_retryable()
    }

    fn parts(&self) -> (ErrorKind, &str, &str) {
        let (kind, path, reason) = match self {
            StoreError::NotFound { path, reason } => (ErrorKind::NotFound, path, reason),
            StoreError::AlreadyExists { path, reason } | StoreError::Conflict { path, reason } => {
                (ErrorKind::Conflict, path, reason)
            }
            StoreError::Invalid { path, reason } => (ErrorKind::Invalid, path, reason),
            StoreError::Denied { path, reason } => (ErrorKind::Denied, path, reason),
            StoreError::Unavailable { path, reason } => (ErrorKind::Unavailable, path, reason),
            StoreError::Unknown { path, reason } => (ErrorKind::Unknown, path, reason),
            StoreError::NoSpace { path, reason } => (ErrorKind::NoSpace, path, reason),
            StoreError::Corrupt { path, reason } => (ErrorKind::Corrupt, path, reason),
            StoreError::Bug { path, reason } => (ErrorKind::Bug, path, reason),
        };
        (kind, path, reason)
    }

    fn new(kind: ErrorKind, path: String, reason: String) -> StoreError {
        match kind {
            ErrorKind::NotFound => StoreError::NotFound { path, reason },
            ErrorKind::Conflict => StoreError::Conflict { path, reason },
            ErrorKind::Invalid => StoreError::Invalid { path, reason },
            ErrorKind::Denied => StoreError::Denied { path, reason },
            ErrorKind::Unavailable => StoreError::Unavailable { path, reason },
            ErrorKind::Unknown => StoreError::Unknown { path, reason },
            ErrorKind::NoSpace => StoreError::NoSpace { path, reason },
            ErrorKind::Corrupt => StoreError::Corrupt { path, reason },
            ErrorKind::Bug => StoreError::Bug { path, reason },
        }
    }

    /// An error of the masters about `path`.
    fn of_master(error: &MasterError, path: String) -> StoreError {
        let reason = error.to_string();
        match error {
            MasterError::Refused(Refusal::BucketExists { .. }) => StoreError::AlreadyExists { path, reason },
            error => StoreError::new(error.kind(), path, reason),
        }
    }
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (_, path, reason) = self.parts();
        // Many reasons name it themselves.
        if !path.is_empty() && !reason.contains(path) {
            write!(f, "{path}: ")?;
        }
        f.write_str(reason)
    }
}

impl std::error::Error for StoreError {}

/// For readers and writers of the standard library and of tokio.
impl From<StoreError> for io::Error {
    fn from(error: StoreError) -> io::Error {
        let kind = match error.kind() {
            ErrorKind::NotFound => io::ErrorKind::NotFound,
            ErrorKind::Conflict => io::ErrorKind::AlreadyExists,
            ErrorKind::Invalid => io::ErrorKind::InvalidInput,
            ErrorKind::Denied => io::ErrorKind::PermissionDenied,
            ErrorKind::NoSpace => io::ErrorKind::StorageFull,
            ErrorKind::Corrupt => io::ErrorKind::InvalidData,
            ErrorKind::Unavailable | ErrorKind::Unknown | ErrorKind::Bug => io::ErrorKind::Other,
        };
        io::Error::new(kind, error)
    }
}

impl From<SettingsError> for StoreError {
    fn from(error: SettingsError) -> StoreError {
        // A missing key file must not look like a missing stored file.
        let kind = if error.kind() == ErrorKind::Denied { ErrorKind::Denied } else { ErrorKind::Invalid };
        StoreError::new(kind, String::new(), error.to_string())
    }
}

impl From<ConnectError> for StoreError {
    fn from(error: ConnectError) -> StoreError {
        let reason = match &error {
            ConnectError::Master(MasterError::Unavailable(reason)) => {
                format!("no master answers: {reason}; check CAIRN_MASTERS or the profile, and that a server runs there")
            }
            ConnectError::Master(MasterError::Denied) => {
                "the masters refuse the access key: check CAIRN_ACCESS_KEY and CAIRN_SECRET_KEY, or the profile"
                    .to_owned()
            }
            error => error.to_string(),
        };
        StoreError::new(error.kind(), String::new(), reason)
    }
}

/// An error of an operation, which does not say what it was asked for.
pub(crate) trait About {
    /// The same about `path`.
    fn about(self, path: impl ToString) -> StoreError;
}

impl About for Error {
    fn about(self, path: impl ToString) -> StoreError {
        let Error::Master(error) = self;
        StoreError::of_master(&error, path.to_string())
    }
}

impl About for GetError {
    fn about(self, path: impl ToString) -> StoreError {
        match self {
            GetError::Master(error) => StoreError::of_master(&error, path.to_string()),
            error => StoreError::new(error.kind(), path.to_string(), error.to_string()),
        }
    }
}

impl About for PutError {
    fn about(self, path: impl ToString) -> StoreError {
        match self {
            PutError::Master(error) => StoreError::of_master(&error, path.to_string()),
            error => StoreError::new(error.kind(), path.to_string(), error.to_string()),
        }
    }
}

impl About for CopyError {
    fn about(self, path: impl ToString) -> StoreError {
        match self {
            CopyError::Get(error) => error.about(path),
            CopyError::Put(error) => error.about(path),
        }
    }
}

impl About for NameError {
    fn about(self, path: impl ToString) -> StoreError {
        StoreError::Invalid { path: path.to_string(), reason: self.to_string() }
    }
}

/// Says of a result what an error is about.
pub(super) trait OrPath<T> {
    /// The same result, with an error about `path`.
    fn or_path(self, path: impl ToString) -> Result<T, StoreError>;
}

impl<T, E: About> OrPath<T> for Result<T, E> {
    fn or_path(self, path: impl ToString) -> Result<T, StoreError> {
        self.map_err(|error| error.about(path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::name::FilePath;

    #[test]
    fn an_error_says_once_what_it_is_about_and_keeps_its_kind() {
        let path = FilePath::new("photos", "a").unwrap();
        let missing: Result<(), Error> = Err(MasterError::Refused(Refusal::NoSuchFile(path.clone())).into());
        let error = missing.or_path(&path).unwrap_err();
        assert!(matches!(&error, StoreError::NotFound { path, .. } if path == "photos/a"), "{error:?}");
        assert_eq!(error.to_string(), "there is no file photos/a");
        let denied: Result<(), Error> = Err(MasterError::Denied.into());
        assert_eq!(denied.or_path(&path).unwrap_err().to_string(), "photos/a: access denied");
        for kind in [
            ErrorKind::NotFound,
            ErrorKind::Conflict,
            ErrorKind::Invalid,
            ErrorKind::Denied,
            ErrorKind::Unavailable,
            ErrorKind::Unknown,
            ErrorKind::NoSpace,
            ErrorKind::Corrupt,
            ErrorKind::Bug,
        ] {
            assert_eq!(StoreError::new(kind, String::new(), String::new()).kind(), kind);
        }
    }
}
