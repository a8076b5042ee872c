//! Files, as storage needs them: positioned reads and writes, and every kind of sync by name.
//!
//! Durability: bytes are on disk only after [`DiskFile::sync_data`]; a new, renamed or removed name only after
//! [`Disk::sync_dir`] of its directory. An error of either is final: the kernel may have dropped the dirty pages, so a second
//! call that succeeds proves nothing (P6).

mod direct;
mod durability;
mod shortage;

pub use direct::AlignedBuffer;
pub use durability::DurabilityWarning;
#[cfg(feature = "server")]
pub(crate) use shortage::begin_counting;
pub use shortage::{Shortage, patiently, raise_open_files, share_of_open_files};

use bytes::Bytes;
use direct::Alignment;
use std::fs::{File, OpenOptions};
use std::io;
use std::num::NonZeroU64;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// How a file is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// For reading.
    Read,
    /// For reading and writing; must exist.
    Write,
    /// For reading and writing; must not exist.
    CreateNew,
}

/// Space of a file system, in bytes and inodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// Size, in bytes.
    pub total_bytes: u64,
    /// Free to this process, in bytes.
    pub free_bytes: u64,
    /// Free inodes; [`u64::MAX`] on a file system that makes them as they are needed.
    pub free_inodes: u64,
}

impl DiskSpace {
    /// What new files can take, in bytes: nothing without inodes.
    pub fn usable_bytes(&self) -> u64 {
        if self.free_inodes == 0 { 0 } else { self.free_bytes }
    }
}

/// A file system.
pub trait Disk: Send + Sync {
    /// Opens a file. Never follows a symbolic link in the last part of the path.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn DiskFile>>;
    /// Creates a directory and its parents; succeeds if it exists.
    fn create_dir_all(&self, path: &Path) -> io::Result<()>;
    /// Names in a directory, sorted.
    fn list(&self, path: &Path) -> io::Result<Vec<String>>;
    /// Whether something is at `path`.
    fn exists(&self, path: &Path) -> io::Result<bool>;
    /// Renames a file, over another if there is one.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Removes a file.
    fn remove(&self, path: &Path) -> io::Result<()>;
    /// Makes the names in a directory durable.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;
    /// Space of the file system that holds `path`.
    fn space(&self, path: &Path) -> io::Result<DiskSpace>;
    /// Why the file system that holds `path` may not keep what a sync promises; `None`: nothing is known against it.
    fn doubt(&self, _path: &Path) -> io::Result<Option<DurabilityWarning>> {
        Ok(None)
    }

    /// The numbers of the file system that has `path`, while it is mounted, and of its inode; `None`: they are not known.
    fn inode(&self, _path: &Path) -> Option<(u64, u64)> {
        None
    }

    /// The first of those: paths on one file system have it in common.
    fn device(&self, path: &Path) -> Option<u64> {
        self.inode(path).map(|(device, _)| device)
    }

    /// Reads a whole small file.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let file = self.open(path, OpenMode::Read)?;
        let mut bytes = vec![0; usize::try_from(file.len()?).map_err(|_| io::ErrorKind::FileTooLarge)?];
        file.read_exact_at(&mut bytes, 0)?;
        Ok(bytes)
    }

    /// Replaces a small file so that a crash leaves the old or the new one, and returns when the new one is durable: written
    /// beside it, synced, renamed over it, directory synced.
    fn replace(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let (Some(folder), Some(name)) = (path.parent(), path.file_name()) else {
            return Err(io::ErrorKind::InvalidInput.into());
        };
        let mut temporary = name.to_owned();
        temporary.push(".new");
        let temporary = folder.join(temporary);
        if self.exists(&temporary)? {
            self.remove(&temporary)?;
        }
        let file = self.open(&temporary, OpenMode::CreateNew)?;
        file.write_all_at(bytes, 0)?;
        file.sync_data()?;
        self.rename(&temporary, path)?;
        self.sync_dir(folder)
    }
}

/// An open file. Safe to use from several threads; writes of disjoint ranges do not disturb each other.
pub trait DiskFile: Send + Sync {
    /// Fills `bytes` from `offset` on; an error if the file ends before.
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()>;
    /// Reads `length` bytes from `offset` on if that takes no waiting for the disk. `None`: it does, or did not work.
    fn read_cached(&self, _length: usize, _offset: u64) -> Option<Bytes> {
        None
    }
    /// Begins to read `bytes` bytes from `offset` on into the page cache, without waiting for them. A hint: it may do nothing.
    fn prefetch(&self, _offset: u64, _bytes: u64) {}
    /// Reads `length` bytes from `offset` on as they are on the disk, whatever its cache says; an error if the file ends before.
    fn read_from_disk(&self, length: usize, offset: u64) -> io::Result<Bytes> {
        read_after_dropping(self, length, offset)
    }
    /// Writes all of `bytes` at `offset`.
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// Writes pieces one after the other at `offset`, a multiple of 4,096, and zeros up to the next multiple: past the page cache where the file system
    /// can. Like every write, it is durable only after a sync. All other kinds of writes to the file must have been synced.
    fn write_pages(&self, pieces: &[Bytes], offset: u64) -> io::Result<()> {
        direct::write_pages(pieces, offset, Alignment::Block, |copy, at| self.write_all_at(&copy[0], at))
    }
    /// Makes everything written so far durable, with the length that is needed to read it (fdatasync).
    fn sync_data(&self) -> io::Result<()>;
    /// Reserves space for the first `bytes` bytes and makes the file at least that long.
    fn allocate(&self, bytes: u64) -> io::Result<()>;
    /// Cuts or extends the file.
    fn set_len(&self, bytes: u64) -> io::Result<()>;
    /// Length, in bytes.
    fn len(&self) -> io::Result<u64>;
    /// Whether the file has no bytes.
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }
    /// Drops the file's clean pages from the page cache, so that the next read comes from the disk; `bytes` = 0: to the end.
    /// Neighbours may be dropped as well. Pages that are being written or read at this moment may stay.
    fn drop_cache(&self, offset: u64, bytes: u64) -> io::Result<()>;
    /// Holds the file against every other process until it is closed; an error if another one holds it.
    fn lock(&self) -> io::Result<()>;
}

/// [`DiskFile::allocate`] on a file system without `fallocate`, such as NFS 3 or many through FUSE. On failure the file is as it was.
fn fill_with_zeros(file: &dyn DiskFile, bytes: u64) -> io::Result<()> {
    const STEP_BYTES: usize = 1 << 20;
    let (length, zeros) = (file.len()?, vec![0; STEP_BYTES]);
    if length >= bytes {
        return Ok(());
    }
    let write = |at: u64| file.write_all_at(&zeros[..(bytes - at).min(STEP_BYTES as u64) as usize], at);
    // Some say only at the sync that there is no space.
    let filled = (length..bytes).step_by(STEP_BYTES).try_for_each(write).and_then(|()| file.sync_data());
    filled.or_else(|error| file.set_len(length).and(Err(error)))
}

/// [`DiskFile::read_from_disk`] through the page cache: right but for pages that are in use at this moment.
fn read_after_dropping(file: &(impl DiskFile + ?Sized), length: usize, offset: u64) -> io::Result<Bytes> {
    file.drop_cache(offset, length as u64)?;
    let mut bytes = vec![0; length];
    file.read_exact_at(&mut bytes, offset)?;
    Ok(bytes.into())
}

/// What an error of a disk means for the volume on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskErrorKind {
    /// No free space, no inodes, or a quota is used up. Nothing is broken.
    Full,
    /// The file system no longer accepts writes: switched so by the kernel after an error, or by an operator.
    ReadOnly,
    /// The device or its file system has failed.
    Broken,
    /// The process or the machine has run out of something for a moment. It says nothing about the disk.
    Short(Shortage),
    /// Anything else: a missing file, a refused permission, the end of a file.
    Other,
}

impl DiskErrorKind {
    /// Classifies what a disk said.
    pub fn of(error: &io::Error) -> DiskErrorKind {
        use rustix::io::Errno;
        if let Some(shortage) = Shortage::of(error) {
            return DiskErrorKind::Short(shortage);
        }
        match error.raw_os_error().map(Errno::from_raw_os_error) {
            Some(Errno::NOSPC | Errno::DQUOT) => DiskErrorKind::Full,
            Some(Errno::ROFS) => DiskErrorKind::ReadOnly,
            Some(Errno::IO | Errno::NXIO | Errno::NODEV | Errno::UCLEAN | Errno::BADMSG) => DiskErrorKind::Broken,
            None if error.kind() == io::ErrorKind::StorageFull => DiskErrorKind::Full,
            _ => DiskErrorKind::Other,
        }
    }

    /// Whether an error of reading says that the bytes are not there to be read, and not only that they were not read now.
    pub fn condemns(error: &io::Error) -> bool {
        let is_gone = matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof);
        is_gone || DiskErrorKind::of(error) == DiskErrorKind::Broken
    }
}

/// Largest piece of the page cache that Linux drops whole or not at all.
const FOLIO_MAX_BYTES: u64 = 2 << 20;

/// The operating system's file systems.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealDisk;

/// `O_NOFOLLOW` of Linux on x86-64 and arm64 alike comes from rustix, as a number that std takes.
fn no_follow() -> i32 {
    rustix::fs::OFlags::NOFOLLOW.bits() as i32
}

/// Says which path it was and what helps, where an error would only say that permission was denied. Others tell what they are by their number,
/// and stay as they are.
fn at<T>(path: &Path, done: io::Result<T>) -> io::Result<T> {
    done.map_err(|error| match error.kind() {
        io::ErrorKind::PermissionDenied => {
            let (shown, user) = (path.display(), rustix::process::geteuid().as_raw());
            let help = "the whole data directory has to belong to the user that the server runs as";
            io::Error::new(error.kind(), format!("{shown}: permission denied to user {user}; {help} (chown -R)"))
        }
        _ => error,
    })
}

impl Disk for RealDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn DiskFile>> {
        let mut options = OpenOptions::new();
        options.read(true).custom_flags(no_follow()).mode(0o600);
        match mode {
            OpenMode::Read => &mut options,
            OpenMode::Write => options.write(true),
            OpenMode::CreateNew => options.write(true).create_new(true),
        };
        let file = at(path, patiently(|| options.open(path)))?;
        if mode == OpenMode::Read {
            // Noting the time of a read waits for the file system's journal, also in `read_cached`.
            let _only_for_the_owner = rustix::fs::fcntl_setfl(&file, rustix::fs::OFlags::NOATIME);
        }
        Ok(Box::new(RealFile { file, direct: OnceLock::new() }))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        // Each new directory's name must be durable, or what is fsynced inside it is lost with it.
        let mut missing: Vec<PathBuf> = Vec::new();
        let mut above = path;
        while !above.as_os_str().is_empty() && !self.exists(above)? {
            missing.push(above.to_owned());
            let Some(parent) = above.parent() else { break };
            above = parent;
        }
        at(path, std::fs::create_dir_all(path))?;
        for created in missing.iter().rev() {
            let parent = created.parent().filter(|parent| !parent.as_os_str().is_empty());
            self.sync_dir(parent.unwrap_or(Path::new(".")))?;
        }
        Ok(())
    }

    fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in at(path, patiently(|| std::fs::read_dir(path)))? {
            // A name that is not UTF-8 is none of ours.
            names.extend(entry?.file_name().into_string());
        }
        names.sort();
        Ok(names)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        at(path, path.try_exists())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        at(to, std::fs::rename(from, to))
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        at(path, std::fs::remove_file(path))
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        at(path, patiently(|| File::open(path)))?.sync_all()
    }

    fn space(&self, path: &Path) -> io::Result<DiskSpace> {
        let stat = at(path, rustix::fs::statvfs(path).map_err(io::Error::from))?;
        Ok(DiskSpace {
            total_bytes: stat.f_blocks.saturating_mul(stat.f_frsize),
            free_bytes: stat.f_bavail.saturating_mul(stat.f_frsize),
            free_inodes: if stat.f_files == 0 { u64::MAX } else { stat.f_favail },
        })
    }

    fn inode(&self, path: &Path) -> Option<(u64, u64)> {
        use std::os::unix::fs::MetadataExt as _;
        std::fs::metadata(path).ok().map(|found| (found.dev(), found.ino()))
    }

    fn doubt(&self, path: &Path) -> io::Result<Option<DurabilityWarning>> {
        // The type of this field differs between machines; a sign that is carried on does not matter.
        Ok(DurabilityWarning::of(at(path, rustix::fs::statfs(path).map_err(io::Error::from))?.f_type as u64))
    }
}

struct RealFile {
    file: File,
    /// The same file for direct reads and writes, from the first one on.
    direct: OnceLock<Option<(File, Alignment)>>,
}

impl RealFile {
    /// The file for direct reads and writes, with the alignment that it needs, if its file system has such and there is a descriptor for it.
    fn direct(&self) -> Option<&(File, Alignment)> {
        if self.direct.get().is_none() {
            match direct::open_again(&self.file) {
                Err(error) if Shortage::of(&error).is_some() => return None,
                opened => drop(self.direct.set(opened.ok().map(|file| (file, Alignment::of(&self.file))))),
            }
        }
        self.direct.get()?.as_ref()
    }
}

impl DiskFile for RealFile {
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_exact_at(bytes, offset)
    }

    /// Into memory that is not cleared first, which no safe call of `preadv2` can do: that took a sixteenth of a GET.
    #[allow(unsafe_code)]
    fn read_cached(&self, length: usize, offset: u64) -> Option<Bytes> {
        let mut bytes = Vec::<u8>::with_capacity(length);
        let (room, offset) =
            (libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: length }, offset.try_into().ok()?);
        // SAFETY: the file is open, and `room` is the `length` bytes that `bytes` has allocated and nothing else refers to.
        let read = unsafe { libc::preadv2(self.file.as_raw_fd(), &room, 1, offset, libc::RWF_NOWAIT) };
        if usize::try_from(read) != Ok(length) {
            return None;
        }
        // SAFETY: the kernel has written all of them.
        unsafe { bytes.set_len(length) };
        Some(bytes.into())
    }

    fn prefetch(&self, offset: u64, bytes: u64) {
        if let Some(bytes) = NonZeroU64::new(bytes) {
            let _only_a_hint = rustix::fs::fadvise(&self.file, offset, Some(bytes), rustix::fs::Advice::WillNeed);
        }
    }

    fn read_from_disk(&self, length: usize, offset: u64) -> io::Result<Bytes> {
        if let Some((file, _)) = self.direct()
            && let Some(bytes) = direct::read(file, length, offset)?
        {
            return Ok(bytes);
        }
        read_after_dropping(self, length, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_all_at(bytes, offset)
    }

    fn write_pages(&self, pieces: &[Bytes], offset: u64) -> io::Result<()> {
        if let Some((file, alignment)) = self.direct() {
            let write = |slices: &mut [io::IoSlice<'_>], at| direct::write_all_at(file, slices, at);
            match direct::write_pages(pieces, offset, *alignment, write) {
                Err(error) if error.kind() == io::ErrorKind::InvalidInput => {}
                written => return written,
            }
        }
        direct::write_pages(pieces, offset, Alignment::Block, |copy, at| self.write_all_at(&copy[0], at))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn allocate(&self, bytes: u64) -> io::Result<()> {
        match rustix::fs::fallocate(&self.file, rustix::fs::FallocateFlags::empty(), 0, bytes) {
            Err(rustix::io::Errno::OPNOTSUPP | rustix::io::Errno::NOSYS) => fill_with_zeros(self, bytes),
            allocated => Ok(allocated?),
        }
    }

    fn set_len(&self, bytes: u64) -> io::Result<()> {
        self.file.set_len(bytes)
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn drop_cache(&self, offset: u64, bytes: u64) -> io::Result<()> {
        // Linux keeps a folio that is only partly in the range, and ext4's and XFS's may have any size up to 2 MiB: of a
        // 1 MiB range in the middle of a file nothing at all is dropped (seen on 6.18). Folios are aligned to their size.
        let start = offset - offset % FOLIO_MAX_BYTES;
        let end = offset.saturating_add(bytes).checked_next_multiple_of(FOLIO_MAX_BYTES);
        let length = end.filter(|_| bytes > 0).and_then(|end| NonZeroU64::new(end - start));
        Ok(rustix::fs::fadvise(&self.file, start, length, rustix::fs::Advice::DontNeed)?)
    }

    fn lock(&self) -> io::Result<()> {
        Ok(rustix::fs::flock(&self.file, rustix::fs::FlockOperation::NonBlockingLockExclusive)?)
    }
}

#[cfg(test)]
mod contract;
#[cfg(test)]
mod tests;
