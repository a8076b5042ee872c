//! The same on Windows, where a user's directory is private, and what is in it takes its rights.

use super::SettingsError;
use std::io;
use std::path::Path;

/// What runs a `credential_command`.
pub(super) const SHELL: [&str; 2] = ["cmd", "/C"];

/// Whether a file with a secret is known to be open to others: never, as access control lists are not read.
pub fn is_exposed(path: &Path) -> io::Result<bool> {
    path.metadata().map(|_| false)
}

pub(super) fn written_by_one(_path: &Path) -> Result<(), SettingsError> {
    Ok(())
}
