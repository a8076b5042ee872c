//! Who can read or change a file of settings, on Linux and macOS.

use super::SettingsError;
use cairn_common::text::shell_path;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// What runs a `credential_command`.
pub(super) const SHELL: [&str; 2] = ["sh", "-c"];

/// Whether a file with a secret is open to others who should not have it: to everybody, or to a group. Not if another user provided it for
/// this process, which could not change it: systemd and containers hand secrets over as root's, readable for the service's group
/// (`-r--r-----`), or on a read-only file system of their own.
pub fn is_exposed(path: &Path) -> io::Result<bool> {
    let found = std::fs::metadata(path)?;
    let (mode, user) = (found.mode() & 0o077, rustix::process::geteuid());
    if mode == 0 {
        return Ok(false);
    }
    let is_handed_over = !user.is_root() && found.uid() == 0 && mode == 0o040;
    let is_read_only = rustix::fs::statvfs(path)?.f_flag.contains(rustix::fs::StatVfsMountFlags::RDONLY);
    Ok(!is_handed_over && !is_read_only)
}

/// Refuses a file with a command that another user could have put there: one who owns, or can write to, the file or a directory between it and
/// the home directory.
pub(super) fn written_by_one(path: &Path) -> Result<(), SettingsError> {
    let user = rustix::process::geteuid().as_raw();
    let home = std::env::var_os("HOME").map(PathBuf::from);
    let up_to_home = |path: &Path| {
        let below = path.ancestors().take_while(|place| Some(*place) != home.as_deref());
        let is_in_home = home.as_ref().is_some_and(|home| path.starts_with(home));
        below.map(Path::to_owned).chain(home.clone().filter(|_| is_in_home)).collect::<Vec<_>>()
    };
    // A link counts as well as what it leads to.
    let look = |error| SettingsError::file(path, "look at it", error);
    let (named, real) = (std::path::absolute(path).map_err(look)?, path.canonicalize().map_err(look)?);
    for place in [up_to_home(&named), up_to_home(&real)].iter().flatten() {
        let found = std::fs::metadata(place).map_err(|error| SettingsError::file(place, "look at it", error))?;
        // A group with its user's number has no other member, and many systems make files for it to write to.
        let others = if found.gid() == user { 0o002 } else { 0o022 };
        // In a directory with the sticky bit, such as /tmp, no user can replace another's files.
        let is_open = found.mode() & others != 0 && !(found.is_dir() && found.mode() & 0o1000 != 0);
        if is_open || ![0, user].contains(&found.uid()) {
            let message = "a credential_command is set there, and others may write to it";
            let advice = format!("look whether the command is yours, then: chmod go-w {}", shell_path(place));
            return Err(SettingsError::invalid(message).at(place).advise(advice));
        }
    }
    Ok(())
}
