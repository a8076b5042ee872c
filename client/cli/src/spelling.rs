//! File systems that take several spellings for one name: upper and lower case on macOS, Windows, FAT and shares; composed and decomposed
//! letters on macOS; short names on Windows.
//!
//! Two keys would become one file there. Each file system has rules of its own, so none is imitated: a name that leads to something, and that
//! its directory does not list, is another spelling of a name that is listed.

use cairn_common::seam::{Clock as _, FastSet, SystemClock};
use std::collections::VecDeque;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Directories whose names are kept. Files come in order, so these are the ones above the files in flight.
const LISTINGS_MAX: usize = 64;
/// With FUSE and shares, the kernel finds a removed file under its other spellings for a second more.
const KERNEL_CACHE: Duration = Duration::from_secs(2);

/// The most recently used last. The lock also makes checking and creating a name one step.
static LISTINGS: Mutex<VecDeque<Listing>> = Mutex::new(VecDeque::new());

/// Whether another spelling was found anywhere.
static WAS_MET: AtomicBool = AtomicBool::new(false);

struct Listing {
    folder: PathBuf,
    names: FastSet<OsString>,
    /// Whether another spelling was found in it. Until then a missing name is more likely one that another process has just made.
    folds: bool,
}

/// Why a file or a directory is not made.
#[derive(Debug, thiserror::Error)]
#[error("this file system takes its name for another that is there, which differs in case or in the form of a letter")]
pub(crate) struct OtherSpelling;

/// Whether `path` leads to a file or directory that has another name. Blocks on the disk.
pub(crate) fn is_other_spelling(path: &Path) -> bool {
    exists(path) && !is_own_name(path)
}

/// The opposite, for a `path` that was just found to lead to something. Blocks on the disk.
pub(crate) fn is_own_name(path: &Path) -> bool {
    !is_unlisted(&mut lock(), path)
}

/// Runs `create`, which gives something the name `path`, unless that is [`OtherSpelling`]. Blocks on the disk.
pub(crate) fn create(path: &Path, create: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let mut listings = lock();
    if exists(path) && is_unlisted(&mut listings, path) {
        return Err(io::Error::other(OtherSpelling));
    }
    create()?;
    if let Some(listing) = listings.iter_mut().rfind(|listing| Some(listing.folder.as_path()) == path.parent()) {
        listing.names.extend(path.file_name().map(OsString::from));
    }
    Ok(())
}

/// After files were removed: waits until their names are free for other spellings. Cancel-safe.
pub(crate) async fn forget() {
    lock().clear();
    if WAS_MET.load(Ordering::Relaxed) {
        SystemClock::new().sleep(KERNEL_CACHE).await;
    }
}

fn lock() -> MutexGuard<'static, VecDeque<Listing>> {
    LISTINGS.lock().unwrap_or_else(PoisonError::into_inner)
}

fn exists(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

/// For a path that exists.
fn is_unlisted(listings: &mut VecDeque<Listing>, path: &Path) -> bool {
    let (Some(folder), Some(name)) = (path.parent(), path.file_name()) else { return false };
    let known = listings.iter().rposition(|listing| listing.folder == folder).and_then(|at| listings.remove(at));
    let mut listing =
        known.unwrap_or_else(|| Listing { folder: folder.to_owned(), names: FastSet::default(), folds: false });
    // Twice: a listing may miss a name that is replaced while it is read.
    for _ in 0..2 {
        if !listing.folds && !listing.names.contains(name) {
            // Of a directory that may only be written to, nothing can be known.
            let Ok(entries) = Path::new(".").join(folder).read_dir() else { return false };
            listing.names = entries.flatten().map(|entry| entry.file_name()).collect();
        }
    }
    let is_unlisted = !listing.names.contains(name) && exists(path);
    listing.folds |= is_unlisted;
    WAS_MET.fetch_or(is_unlisted, Ordering::Relaxed);
    if listings.len() == LISTINGS_MAX {
        listings.pop_front();
    }
    listings.push_back(listing);
    is_unlisted
}
