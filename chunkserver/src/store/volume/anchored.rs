//! A volume opens its files by their paths. When another disk is mounted in its place, those lead to the other's files: a pack would be
//! written there, and be lost to both. So every use of a path first checks that the directory is still the one that was locked.

use cairn_common::seam::{Disk, DiskFile, DiskSpace, OpenMode};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A file system, as long as one directory of it stays where it is.
pub(super) struct AnchoredDisk {
    disk: Arc<dyn Disk>,
    root: PathBuf,
    inode: Option<(u64, u64)>,
}

impl AnchoredDisk {
    /// Blocks on the disk.
    pub(super) fn new(disk: Arc<dyn Disk>, root: &Path) -> AnchoredDisk {
        AnchoredDisk { inode: disk.inode(root), root: root.to_owned(), disk }
    }

    /// The number of the directory's file system, if that is known.
    pub(super) fn own_device(&self) -> Option<u64> {
        self.inode.map(|(device, _)| device)
    }

    /// Whether another directory is in its place. Blocks on the disk.
    pub(super) fn is_displaced(&self) -> bool {
        self.inode.is_some_and(|own| self.disk.inode(&self.root).is_some_and(|now| now != own))
    }

    /// Whether another directory is in its place, and has this file. Blocks on the disk.
    pub(super) fn successor_has(&self, path: &Path) -> bool {
        self.is_displaced() && self.disk.exists(path).unwrap_or(false)
    }

    fn checked(&self) -> io::Result<&dyn Disk> {
        match self.is_displaced() {
            true => Err(io::Error::other(format!("it is no longer mounted at {}", self.root.display()))),
            false => Ok(&*self.disk),
        }
    }
}

impl Disk for AnchoredDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn DiskFile>> {
        self.checked()?.open(path, mode)
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.checked()?.create_dir_all(path)
    }

    fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        self.checked()?.list(path)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.checked()?.exists(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.checked()?.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.checked()?.remove(path)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.checked()?.sync_dir(path)
    }

    /// Not checked: it is asked for each write, and changes nothing.
    fn space(&self, path: &Path) -> io::Result<DiskSpace> {
        self.disk.space(path)
    }
}
