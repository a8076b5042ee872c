//! The file system for raft-engine: read-only at first, and it frees space when the disk is full.
//!
//! While it opens the log, raft-engine truncates a file at the first record that does not verify: a torn tail and everything after a
//! damaged record alike. Whether that is allowed depends on what precedes the cut. So the log is opened twice if raft-engine wants to
//! truncate: the first time nothing is truncated.
//!
//! If the process briefly has too many files open, creating a log file waits. raft-engine syncs the directory as soon as the file's header
//! is synced, and ends the process if it cannot open it: so a descriptor is reserved for that.
//!
//! A write that fails for lack of space is retried once space has been freed. It was not acknowledged, and no sync has failed: a failed
//! sync ends the process.

use cairn_common::seam::{DiskErrorKind, Shortage, patiently};
use raft_engine::env::{DefaultFileSystem, FileSystem, Handle, Permission, WriteExt};
use std::fs::File;
use std::io::{Read, Result, Seek, SeekFrom, Write};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

type InnerHandle = <DefaultFileSystem as FileSystem>::Handle;

/// Frees reserved space on the log's disk; returns whether there was any.
pub type FreeReserve = Arc<dyn Fn() -> bool + Send + Sync>;

/// Whether files may be cut, and how often it was tried.
#[derive(Default)]
pub(super) struct TruncateGuard {
    allowed: AtomicBool,
    refused: AtomicU64,
}

impl TruncateGuard {
    /// Whether a cut that was wanted was not made.
    pub(super) fn was_refused(&self) -> bool {
        self.refused.load(Ordering::Relaxed) > 0
    }

    /// From now on files are cut.
    pub(super) fn allow(&self) {
        self.allowed.store(true, Ordering::Relaxed);
    }

    fn cut(&self, cut: impl FnOnce() -> Result<()>) -> Result<()> {
        if self.allowed.load(Ordering::Relaxed) {
            return cut();
        }
        self.refused.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }
}

/// The real file system, under this rule.
pub(super) struct GuardedFs {
    inner: DefaultFileSystem,
    pub(super) cutting: Arc<TruncateGuard>,
    give_room: FreeReserve,
    spare: Spare,
}

/// A descriptor that is kept back from when a file was opened until something is synced.
type Spare = Arc<Mutex<Option<File>>>;

impl GuardedFs {
    pub(super) fn new(give_room: FreeReserve) -> GuardedFs {
        GuardedFs { inner: DefaultFileSystem, cutting: Arc::default(), give_room, spare: Spare::default() }
    }

    /// Opens a file of the log at `path` once there are descriptors for it and for its directory.
    fn open_both(&self, path: &Path, open: impl FnMut() -> Result<InnerHandle>) -> Result<WatchedHandle> {
        let folder = patiently(|| File::open(path.parent().unwrap_or(path)))?;
        *self.spare.lock().unwrap_or_else(PoisonError::into_inner) = Some(folder);
        let inner = Arc::new(patiently(open)?);
        Ok(WatchedHandle { inner, cutting: Arc::clone(&self.cutting), spare: Arc::clone(&self.spare) })
    }
}

pub(super) struct WatchedHandle {
    inner: Arc<InnerHandle>,
    cutting: Arc<TruncateGuard>,
    spare: Spare,
}

impl Handle for WatchedHandle {
    fn truncate(&self, offset: usize) -> Result<()> {
        self.cutting.cut(|| self.inner.truncate(offset))
    }

    fn file_size(&self) -> Result<usize> {
        self.inner.file_size()
    }

    fn sync(&self) -> Result<()> {
        let synced = self.inner.sync();
        drop(self.spare.lock().unwrap_or_else(PoisonError::into_inner).take());
        synced
    }
}

pub(super) struct WatchedWriter {
    inner: <DefaultFileSystem as FileSystem>::Writer,
    cutting: Arc<TruncateGuard>,
    give_room: FreeReserve,
}

impl Write for WatchedWriter {
    /// All or nothing: raft-engine's own writer stays where it was if it fails.
    fn write(&mut self, bytes: &[u8]) -> Result<usize> {
        match self.inner.write(bytes) {
            Err(error) if DiskErrorKind::of(&error) == DiskErrorKind::Full && (self.give_room)() => {
                self.inner.write(bytes)
            }
            Err(error) if Shortage::of(&error).is_some() => patiently(|| self.inner.write(bytes)),
            written => written,
        }
    }

    fn flush(&mut self) -> Result<()> {
        self.inner.flush()
    }
}

impl Seek for WatchedWriter {
    fn seek(&mut self, to: SeekFrom) -> Result<u64> {
        self.inner.seek(to)
    }
}

impl WriteExt for WatchedWriter {
    fn truncate(&mut self, offset: usize) -> Result<()> {
        let inner = &mut self.inner;
        self.cutting.cut(|| inner.truncate(offset))
    }

    fn allocate(&mut self, offset: usize, size: usize) -> Result<()> {
        self.inner.allocate(offset, size)
    }
}

pub(super) struct WatchedReader(<DefaultFileSystem as FileSystem>::Reader);

impl Read for WatchedReader {
    fn read(&mut self, bytes: &mut [u8]) -> Result<usize> {
        self.0.read(bytes)
    }
}

impl Seek for WatchedReader {
    fn seek(&mut self, to: SeekFrom) -> Result<u64> {
        self.0.seek(to)
    }
}

impl FileSystem for GuardedFs {
    type Handle = WatchedHandle;
    type Reader = WatchedReader;
    type Writer = WatchedWriter;

    fn create<P: AsRef<Path>>(&self, path: P) -> Result<WatchedHandle> {
        self.open_both(path.as_ref(), || self.inner.create(path.as_ref()))
    }

    fn open<P: AsRef<Path>>(&self, path: P, permission: Permission) -> Result<WatchedHandle> {
        self.open_both(path.as_ref(), || self.inner.open(path.as_ref(), permission))
    }

    fn delete<P: AsRef<Path>>(&self, path: P) -> Result<()> {
        self.inner.delete(path)
    }

    fn rename<P: AsRef<Path>>(&self, from: P, to: P) -> Result<()> {
        self.inner.rename(from, to)
    }

    fn new_reader(&self, handle: Arc<WatchedHandle>) -> Result<WatchedReader> {
        self.inner.new_reader(Arc::clone(&handle.inner)).map(WatchedReader)
    }

    fn new_writer(&self, handle: Arc<WatchedHandle>) -> Result<WatchedWriter> {
        let inner = self.inner.new_writer(Arc::clone(&handle.inner))?;
        Ok(WatchedWriter { inner, cutting: Arc::clone(&handle.cutting), give_room: Arc::clone(&self.give_room) })
    }
}
