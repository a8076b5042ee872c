//! Local files on Linux and macOS.

pub(crate) use super::signals::Signals;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use rustix::termios::{OptionalActions, Termios, tcgetattr, tcsetattr};
use std::fs::{DirBuilder, File, Metadata, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{
    DirBuilderExt as _, FileExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown,
};
use std::path::Path;
use std::sync::LazyLock;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Magic numbers of file systems (statfs(2)).
#[cfg(target_os = "linux")]
const EXT4: u32 = 0xef53;
#[cfg(target_os = "linux")]
const XFS: u32 = 0x5846_5342;

/// Those of the terminal at standard input, if it is one. Dropping them brings back an echo that an interrupted prompt has turned off.
pub(crate) struct TerminalModes(Option<Termios>);

impl TerminalModes {
    pub(crate) fn save() -> TerminalModes {
        TerminalModes(tcgetattr(io::stdin()).ok())
    }
}

impl Drop for TerminalModes {
    fn drop(&mut self) {
        // Only after a change: setting them would stop a job in the background.
        if let Some(saved) = &self.0
            && tcgetattr(io::stdin()).is_ok_and(|now| now.local_modes != saved.local_modes)
        {
            // What was typed of the secret is dropped, so that the shell does not get it.
            let _ = tcsetattr(io::stdin(), OptionalActions::Flush, saved);
        }
    }
}

/// Type and permissions; `None` on a system without them.
pub(crate) fn mode(file: &Metadata) -> Option<u32> {
    Some(file.mode())
}

pub(crate) fn set_mode(file: &File, mode: u32) -> io::Result<()> {
    file.set_permissions(Permissions::from_mode(mode))
}

/// Raises the soft limit of open files and connections, and returns it. A large transfer keeps connections to every node.
pub(crate) fn raise_open_files() -> usize {
    /// `OPEN_MAX` of macOS, which may refuse more.
    const WANTED: u64 = 10_240;
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let (current, wanted) = (current.unwrap_or(u64::MAX), maximum.unwrap_or(WANTED).min(WANTED));
    let is_raised = current < wanted && setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum }).is_ok();
    usize::try_from(if is_raised { wanted } else { current }).unwrap_or(usize::MAX)
}

/// The umask of this process.
pub(crate) fn umask() -> u32 {
    static MASK: LazyLock<u32> = LazyLock::new(|| {
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let told = status.lines().find_map(|line| u32::from_str_radix(line.strip_prefix("Umask:")?.trim(), 8).ok());
        told.unwrap_or_else(|| {
            // The system call changes it, so what is made in this moment is private.
            let mask = rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
            rustix::process::umask(mask);
            #[allow(clippy::useless_conversion, reason = "it has 16 bits on macOS")]
            u32::from(mask.bits())
        })
    });
    *MASK
}

/// Gives a file the owner of the one that it replaces, if that is allowed: only root may give files away.
pub(crate) fn inherit_owner(file: &File, old: &Metadata) -> io::Result<()> {
    let own = file.metadata()?;
    if (own.uid(), own.gid()) != (old.uid(), old.gid()) {
        let _ = fchown(file, Some(old.uid()), Some(old.gid()));
    }
    Ok(())
}

/// Different for two files, as far as the system tells.
pub(crate) fn identity(file: &Metadata) -> (u64, u64) {
    (file.dev(), file.ino())
}

/// Different for two directories, and the same through every link to one.
pub(crate) fn folder_identity(path: &Path) -> io::Result<(u64, u64)> {
    Ok(identity(&path.metadata()?))
}

/// What an entry of a directory is now; a link is not followed. The directories above it are not searched again.
pub(crate) fn entry_metadata(entry: &std::fs::DirEntry) -> io::Result<Metadata> {
    entry.metadata()
}

/// Times that every change of a file moves.
pub(crate) fn change_marks(file: &Metadata) -> [i64; 4] {
    [file.mtime(), file.mtime_nsec(), file.ctime(), file.ctime_nsec()]
}

/// When a file or its attributes were last changed. `None` for whole seconds: those are rounded, or were set by the maker of an image.
pub(crate) fn change_time(file: &Metadata) -> Option<SystemTime> {
    let nanoseconds = u32::try_from(file.ctime_nsec()).ok().filter(|nanoseconds| *nanoseconds > 0)?;
    UNIX_EPOCH.checked_add(Duration::new(u64::try_from(file.ctime()).ok()?, nanoseconds))
}

/// The file system on `device`. `None`: `path` no longer leads to that, or this is not Linux.
pub(crate) fn file_system(_path: &Path, _device: u64) -> Option<super::FileSystem> {
    #[cfg(target_os = "linux")]
    if let Ok(opened) = OpenOptions::new().read(true).custom_flags(rustix::fs::OFlags::PATH.bits() as i32).open(_path)
        && opened.metadata().is_ok_and(|found| found.dev() == _device)
    {
        /// With the magic numbers of Btrfs, F2FS and ZFS.
        const TYPES: [u32; 5] = [EXT4, XFS, 0x9123_683e, 0xf2f5_2010, 0x2fc1_2fc1];
        let has_reliable_change_time = TYPES.contains(&(rustix::fs::fstatfs(&opened).ok()?.f_type as u32));
        return Some(super::FileSystem { id: rustix::fs::fstatvfs(&opened).ok()?.f_fsid, has_reliable_change_time });
    }
    None
}

/// Whether Linux's open `table` of mounts has changed since it was opened or last asked (proc_pid_mounts(5)). Never blocks.
pub(crate) fn have_mounts_changed(table: &File) -> bool {
    use rustix::event::{PollFd, PollFlags, Timespec, poll};
    poll(&mut [PollFd::new(table, PollFlags::PRI)], Some(&Timespec::default())) != Ok(0)
}

/// Whether a file belongs neither to this user nor to root.
pub(crate) fn is_of_another_user(file: &Metadata) -> bool {
    ![0, rustix::process::geteuid().as_raw()].contains(&file.uid())
}

/// Whether a file is this user's, and has no other name.
pub(crate) fn is_only_ours(file: &Metadata) -> bool {
    file.nlink() == 1 && file.uid() == rustix::process::geteuid().as_raw()
}

/// Options under which a new file is for its owner alone.
pub(crate) fn private() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.mode(0o600);
    options
}

/// The same for a file that is locked next, and whose [`identity`] then shows that it still has its name. Here a link of that name is refused.
pub(crate) fn exclusive() -> OpenOptions {
    let mut options = private();
    options.custom_flags(rustix::fs::OFlags::NOFOLLOW.bits().cast_signed());
    options
}

/// Opens a file to change its mode and times.
pub(crate) fn open_for_attributes(path: &Path) -> io::Result<File> {
    File::open(path)
}

/// Creates a directory and its parents, for their owner alone.
pub(crate) fn create_private_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Locks a directory until the returned file is closed; waits while another process has.
pub(crate) fn lock_folder(path: &Path) -> io::Result<File> {
    let folder = File::open(path)?;
    folder.lock().map(|()| folder)
}

/// A hint for Linux: it drops the cached pages of a file that the disk has, and begins to write the others.
pub(crate) fn release_pages(_file: &File) {
    #[cfg(target_os = "linux")]
    let _only_a_hint = rustix::fs::fadvise(_file, 0, None, rustix::fs::Advice::DontNeed);
}

/// Whether [`write_directly_at`] pays for this file. Other file systems would give up their compression, or wait for a server with each write.
pub(crate) fn takes_direct_writes(_file: &File) -> bool {
    #[cfg(target_os = "linux")]
    if let Ok(found) = rustix::fs::fstatfs(_file) {
        return [EXT4, XFS].contains(&(found.f_type as u32));
    }
    false
}

/// Writes past the page cache (`O_DIRECT`), which makes nothing durable. Returns how many of the bytes were written: none if the system
/// refuses that, as it does unless offset, length and memory are aligned to the disk's blocks.
pub(crate) fn write_directly_at(_file: &File, _bytes: &[u8], _offset: u64) -> io::Result<usize> {
    #[cfg(target_os = "linux")]
    if let Ok(flags) = rustix::fs::fcntl_getfl(_file)
        && rustix::fs::fcntl_setfl(_file, flags | rustix::fs::OFlags::DIRECT).is_ok()
    {
        use rustix::io::Errno;
        let written = rustix::io::pwrite(_file, _bytes, _offset);
        rustix::fs::fcntl_setfl(_file, flags)?;
        return if let Err(Errno::INVAL | Errno::INTR) = written { Ok(0) } else { Ok(written?) };
    }
    Ok(0)
}

/// Makes the names in a directory durable.
pub(crate) fn sync_folder(path: &Path) -> io::Result<()> {
    match File::open(path) {
        // It may be written and not read.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => sync_file_system(path),
        folder => folder?.sync_all(),
    }
}

/// Syncs the file system of a directory, through a file without a name. Where there are none such, it asks all file systems, and learns of no error.
fn sync_file_system(_folder: &Path) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if let Ok(file) = private().write(true).custom_flags(rustix::fs::OFlags::TMPFILE.bits() as i32).open(_folder) {
        return Ok(rustix::fs::syncfs(file)?);
    }
    rustix::fs::sync();
    Ok(())
}

pub(crate) fn read_at(file: &File, bytes: &mut [u8], offset: u64) -> io::Result<usize> {
    file.read_at(bytes, offset)
}

/// If standard output is a file, makes it private: a secret is about to be written to it, and shells create world-readable files.
pub(crate) fn keep_output_private() {
    let output = io::stdout();
    let Ok(found) = rustix::fs::fstat(&output) else { return };
    if rustix::fs::FileType::from_raw_mode(found.st_mode).is_file() {
        // If this fails, the reader of the secret reports it.
        let _ = rustix::fs::fchmod(&output, rustix::fs::Mode::from_raw_mode(found.st_mode & 0o700));
    }
}
