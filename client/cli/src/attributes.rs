//! Attributes of a local file: modification time and permissions.

use crate::platform;
use crate::units::{MODE, MTIME, mtime_of, permissions_of};
use cairn_common::file::Attributes;
use std::collections::BTreeMap;
use std::fs::{File, FileTimes};
use std::io;
use std::path::Path;
use std::sync::Once;
use std::time::SystemTime;

/// What a file is to have besides its bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct LocalAttributes {
    /// When it was changed.
    pub(crate) modified: Option<SystemTime>,
    /// Permissions, limited by the umask; a replaced file keeps its own.
    pub(crate) permissions: Option<u32>,
    /// Whether it is for its owner alone, whatever it replaces.
    pub(crate) is_secret: bool,
}

impl LocalAttributes {
    /// Those that were stored with a file.
    pub(crate) fn of(attributes: &Attributes) -> LocalAttributes {
        LocalAttributes::of_metadata(&attributes.user)
    }

    /// The same of its user metadata, of which [`MTIME`] and [`MODE`] count.
    pub(crate) fn of_metadata(user: &BTreeMap<String, String>) -> LocalAttributes {
        let stored = |name: &str| user.get(name).map(String::as_str);
        LocalAttributes {
            modified: stored(MTIME).and_then(mtime_of),
            permissions: stored(MODE).and_then(permissions_of),
            is_secret: false,
        }
    }

    /// Applies them to a new, so far private file before it is renamed to `target`. A replaced file passes on its mode and owner; otherwise the
    /// stored mode applies, limited by the umask.
    pub(crate) fn give(self, file: &File, target: &Path) -> io::Result<()> {
        if let Some(modified) = self.modified {
            where_possible(file.set_times(FileTimes::new().set_modified(modified)))?;
        }
        if self.is_secret {
            return Ok(());
        }
        let permissions = match std::fs::symlink_metadata(target) {
            Ok(old) if old.is_file() => {
                platform::inherit_owner(file, &old)?;
                platform::mode(&old).unwrap_or_default() & 0o777
            }
            _ => self.permissions.unwrap_or(0o666) & !platform::umask(),
        };
        where_possible(platform::set_mode(file, permissions)).map(drop)
    }
}

/// Whether a change of mode or time was made. Windows shares, and FAT that another user has mounted, refuse these and take the bytes all the
/// same: that is said once, and is no error.
pub(crate) fn where_possible(changed: io::Result<()>) -> io::Result<bool> {
    static WARNED: Once = Once::new();
    match changed {
        Err(error) if matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::Unsupported) => {
            WARNED.call_once(|| tracing::warn!(%error, "the destination does not take the modes or times of files"));
            Ok(false)
        }
        changed => changed.map(|()| true),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustix::io::Errno;

    #[test]
    fn a_share_may_refuse_modes_and_a_broken_disk_may_not() {
        for refusal in [Errno::PERM, Errno::ACCESS, Errno::OPNOTSUPP, Errno::NOSYS] {
            assert!(!where_possible(Err(refusal.into())).unwrap(), "{refusal}");
        }
        assert!(where_possible(Err(Errno::IO.into())).is_err());
    }
}
