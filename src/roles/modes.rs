//! Whose eyes the files of a server are for: its own user's.
//!
//! What a server writes contains names, small files and secrets, and RocksDB, which takes no file mode, writes much of it. So the
//! process has a umask that denies others all access, and at start it narrows what an earlier release or an operator left open. What it
//! cannot narrow, because it has another owner or is on a file system without modes, is logged and still used: such a volume is the
//! operator's decision.

use cairn_common::text::shell_path;
use std::fs::{DirEntry, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

/// Mode bits for group and others.
const OTHERS: u32 = 0o077;
/// The mode bit of directories such as `/tmp`, and of a new tmpfs.
const STICKY: u32 = 0o1000;
/// Directories that servers create in a data directory and on a disk. Any others are not theirs.
const OWN_FOLDERS: [&str; 4] = ["master", "tls", "packs", "index"];
/// Certificates to trust, which operators copy to where clients find them.
const PUBLIC: &str = "ca.pem";
/// Made with many file systems, and root's.
const LOST_AND_FOUND: &str = "lost+found";
/// Files that are looked at for one that this process may not open.
const LOOKS_MAX: usize = 100_000;

/// From here on, new files and directories are private to this process's user.
pub(super) fn begin() {
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(OTHERS));
}

fn own_user() -> u32 {
    rustix::process::geteuid().as_raw()
}

/// What stays open to others: how many files and directories, and the first of them with the reason.
#[derive(Default)]
struct Open {
    count: usize,
    first: Option<(PathBuf, &'static str)>,
}

impl Open {
    fn add(&mut self, path: &Path, reason: &'static str) {
        self.count += 1;
        self.first.get_or_insert_with(|| (path.to_owned(), reason));
    }

    /// Takes away from `path` what others may do with it.
    fn narrow(&mut self, path: &Path, found: &Metadata) {
        let mode = found.mode();
        if mode & OTHERS == 0 {
            return;
        }
        if found.uid() != own_user() {
            return self.add(path, "it belongs to another user");
        }
        if let Err(reason) = set_mode(path, mode & 0o7700) {
            self.add(path, reason);
        }
    }
}

/// Sets a mode, and looks whether it has been kept.
fn set_mode(path: &Path, mode: u32) -> Result<(), &'static str> {
    let set = std::fs::set_permissions(path, Permissions::from_mode(mode));
    match set.and_then(|()| std::fs::metadata(path)) {
        Ok(now) if now.mode() & OTHERS == 0 => Ok(()),
        Ok(_) => Err("its file system keeps no modes"),
        Err(_) => Err("its file system takes no such change"),
    }
}

/// Whether a file of this process can be made private on its file system.
pub(super) fn can_be_narrowed(path: &Path) -> bool {
    std::fs::metadata(path).is_ok_and(|found| found.uid() == own_user() && set_mode(path, 0o600).is_ok())
}

/// Narrows a data or disk directory, with what servers have written in it; logs what stays open.
pub(super) fn narrow(folder: &Path) {
    let mut open = Open::default();
    if let Err(error) = narrow_all(folder, &mut open) {
        tracing::warn!(%error, folder = %folder.display(), "cannot see whether others may read what is in this directory");
    }
    if let Some((path, reason)) = open.first {
        tracing::warn!(
            path = %path.display(),
            count = open.count,
            "others may read what this process keeps here, and it cannot change that: {reason}"
        );
    }
}

fn narrow_all(folder: &Path, open: &mut Open) -> io::Result<()> {
    let found = std::fs::metadata(folder)?;
    let mut shared = (found.mode() & STICKY != 0).then_some("its sticky bit marks it as shared");
    for entry in std::fs::read_dir(folder)? {
        let (entry, own) = (entry?, own_user());
        let Ok(inside) = entry.metadata() else { continue };
        if inside.is_file() {
            open.narrow(&entry.path(), &inside);
        } else if OWN_FOLDERS.iter().any(|name| entry.file_name() == *name) {
            // It may be a link to another disk.
            narrow_folder(&entry.path(), open)?;
        }
        if inside.uid() != own && entry.file_name() != LOST_AND_FOUND {
            shared = Some("others keep files in it as well");
        }
    }
    // Closing a shared directory would lock others out of their files.
    match shared.filter(|_| found.uid() == own_user() && found.mode() & OTHERS != 0) {
        Some(reason) => open.add(folder, reason),
        None => open.narrow(folder, &found),
    }
    Ok(())
}

/// Narrows the contents of an open directory, then the directory: a closed one was done by an earlier start.
fn narrow_folder(folder: &Path, open: &mut Open) -> io::Result<()> {
    let found = std::fs::metadata(folder)?;
    if !found.is_dir() || found.mode() & OTHERS == 0 {
        return Ok(());
    }
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        let Ok(inside) = entry.metadata() else { continue };
        if inside.is_dir() {
            narrow_folder(&entry.path(), open)?;
        } else if inside.is_file() && entry.file_name() != PUBLIC {
            open.narrow(&entry.path(), &inside);
        }
    }
    open.narrow(folder, &found);
    Ok(())
}

/// Advice if access in these directories was denied because another user owns something: one start as root causes that.
pub(super) fn advice(told: &str, folders: &[PathBuf]) -> Option<String> {
    if !told.contains("ermission denied") {
        return None;
    }
    let mut looks = LOOKS_MAX;
    folders.iter().find_map(|folder| {
        let path = out_of_reach(folder, &mut looks)?;
        let (user, group) = (own_user(), rustix::process::getegid().as_raw());
        let owner = std::fs::symlink_metadata(&path).map_or(0, |found| found.uid());
        let is_empty = std::fs::read_dir(folder).is_ok_and(|mut names| names.next().is_none());
        let cause = if is_empty {
            "it is empty, so see first whether its disk is mounted. If it is, type"
        } else {
            "was it started as another user once? Type"
        };
        Some(format!(
            "{} belongs to user {owner}, and this process runs as user {user}: {cause}: \
             chown -R {user}:{group} {}",
            path.display(),
            shell_path(folder)
        ))
    })
}

/// The first file or directory that is another user's and may not be read and written.
fn out_of_reach(path: &Path, looks: &mut usize) -> Option<PathBuf> {
    *looks = looks.checked_sub(1)?;
    let found = std::fs::symlink_metadata(path).ok()?;
    let wanted = rustix::fs::Access::READ_OK | rustix::fs::Access::WRITE_OK;
    if !found.is_symlink() && found.uid() != own_user() && rustix::fs::access(path, wanted).is_err() {
        return Some(path.to_owned());
    }
    if !found.is_dir() {
        return None;
    }
    let mut inside: Vec<DirEntry> = std::fs::read_dir(path).ok()?.flatten().collect();
    inside.retain(|entry| entry.file_name() != LOST_AND_FOUND);
    inside.sort_by_key(DirEntry::file_name);
    inside.iter().find_map(|entry| out_of_reach(&entry.path(), looks))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mode(path: &Path) -> u32 {
        std::fs::metadata(path).unwrap().mode() & 0o7777
    }

    fn make(path: &Path, mode: u32) {
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, "x").unwrap();
        std::fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
    }

    #[test]
    fn an_old_folder_is_closed_with_all_that_servers_wrote_in_it() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path().join("data");
        for name in ["ready", "master/log/1", "master/state-1/2.sst", "tls/ca.pem", "theirs/notes"] {
            make(&folder.join(name), 0o644);
        }
        for name in ["", "master", "master/log", "master/state-1", "tls", "theirs"] {
            std::fs::set_permissions(folder.join(name), Permissions::from_mode(0o755)).unwrap();
        }
        narrow(&folder);
        for name in ["", "master", "master/log", "master/state-1", "tls"] {
            assert_eq!(mode(&folder.join(name)), 0o700, "{name}");
        }
        for name in ["ready", "master/log/1", "master/state-1/2.sst"] {
            assert_eq!(mode(&folder.join(name)), 0o600, "{name}");
        }
        assert_eq!((mode(&folder.join("tls/ca.pem")), mode(&folder.join("theirs"))), (0o644, 0o755));
    }

    #[test]
    fn a_folder_that_everybody_uses_stays_as_it_is() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::set_permissions(folder.path(), Permissions::from_mode(0o1777)).unwrap();
        make(&folder.path().join("ready"), 0o644);
        let mut open = Open::default();
        narrow_all(folder.path(), &mut open).unwrap();
        assert_eq!((mode(folder.path()), mode(&folder.path().join("ready"))), (0o1777, 0o600));
        assert!(open.first.unwrap().1.contains("sticky bit"), "nobody else has files there");
    }
}
