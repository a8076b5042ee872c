//! The directory of a database, which goes with it unless it is to be kept.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

/// Unless it is kept, dropping it removes the directory, which blocks on the disk.
#[derive(Debug)]
pub struct StoreFolder {
    path: PathBuf,
    is_kept: AtomicBool,
}

impl StoreFolder {
    /// One that is kept.
    pub fn kept(path: &Path) -> StoreFolder {
        StoreFolder { path: path.to_owned(), is_kept: AtomicBool::new(true) }
    }

    /// One that is not. It need not exist yet, and nothing else may use its path.
    pub fn temporary(path: PathBuf) -> StoreFolder {
        StoreFolder { path, is_kept: AtomicBool::new(false) }
    }

    /// Where it is.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Decides anew whether it stays when it is dropped.
    pub fn set_kept(&self, is_kept: bool) {
        self.is_kept.store(is_kept, Ordering::Relaxed);
    }
}

impl Drop for StoreFolder {
    fn drop(&mut self) {
        if !*self.is_kept.get_mut()
            && let Err(error) = std::fs::remove_dir_all(&self.path)
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(%error, path = %self.path.display(), "an unused copy of the state stays until the next start");
        }
    }
}
