//! Local files on Windows; `unix.rs` says what each function is for. Files have no modes here, and take the rights of their directory.

use std::fs::{File, Metadata, OpenOptions};
use std::io;
use std::os::windows::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::time::SystemTime;

/// Others may rename or remove an open file, and not open it.
const FILE_SHARE_DELETE: u32 = 0x4;
/// Enough to set times, also of a file that is read-only.
const FILE_WRITE_ATTRIBUTES: u32 = 0x100;

/// There is only Ctrl-C, and only the runtime learns of it. `signals.rs` says what each function is for.
#[derive(Debug, Default)]
pub(crate) struct Signals(());

impl Signals {
    pub(crate) fn have_come(&self) -> bool {
        false
    }

    pub(crate) fn is_terminated(&self) -> bool {
        false
    }

    pub(crate) async fn wait(&self, catches_ctrl_c: bool) {
        if !catches_ctrl_c || tokio::signal::ctrl_c().await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    pub(crate) fn pass_on(&self) {}
}

/// A prompt for a secret reads single keys here, and leaves no echo turned off.
pub(crate) struct TerminalModes;

impl TerminalModes {
    pub(crate) fn save() -> TerminalModes {
        TerminalModes
    }
}

pub(crate) fn mode(_file: &Metadata) -> Option<u32> {
    None
}

pub(crate) fn set_mode(_file: &File, _mode: u32) -> io::Result<()> {
    Ok(())
}

pub(crate) fn umask() -> u32 {
    0
}

pub(crate) fn inherit_owner(_file: &File, _old: &Metadata) -> io::Result<()> {
    Ok(())
}

/// Metadata does not tell files apart. So one that is replaced counts as changed.
pub(crate) fn identity(_file: &Metadata) -> (u64, u64) {
    (0, 0)
}

pub(crate) fn folder_identity(path: &Path) -> io::Result<(u64, u64)> {
    // Some drives, such as those in memory, have no canonical paths, and no links either.
    let real = path.canonicalize().or_else(|_| std::path::absolute(path))?;
    let hash = blake3::hash(real.as_os_str().as_encoded_bytes());
    let (words, _) = hash.as_bytes().as_chunks();
    Ok((u64::from_le_bytes(words[0]), u64::from_le_bytes(words[1])))
}

pub(crate) fn entry_metadata(entry: &std::fs::DirEntry) -> io::Result<Metadata> {
    // The length and the times that NTFS keeps in a directory may be out of date.
    entry.path().symlink_metadata()
}

pub(crate) fn change_marks(file: &Metadata) -> [i64; 4] {
    [file.last_write_time().cast_signed(), file.creation_time().cast_signed(), 0, 0]
}

pub(crate) fn change_time(_file: &Metadata) -> Option<SystemTime> {
    None
}

pub(crate) fn have_mounts_changed(_table: &File) -> bool {
    false
}

pub(crate) fn file_system(_path: &Path, _device: u64) -> Option<super::FileSystem> {
    None
}

pub(crate) fn is_of_another_user(_file: &Metadata) -> bool {
    false
}

pub(crate) fn is_only_ours(_file: &Metadata) -> bool {
    true
}

pub(crate) fn private() -> OpenOptions {
    OpenOptions::new()
}

/// A second opening fails, so no one gets hold of a file that is about to be renamed.
pub(crate) fn exclusive() -> OpenOptions {
    let mut options = private();
    options.share_mode(FILE_SHARE_DELETE);
    options
}

pub(crate) fn open_for_attributes(path: &Path) -> io::Result<File> {
    OpenOptions::new().access_mode(FILE_WRITE_ATTRIBUTES).open(path)
}

pub(crate) fn create_private_folder(path: &Path) -> io::Result<()> {
    std::fs::create_dir_all(path)
}

/// Only files can be locked.
pub(crate) fn lock_folder(path: &Path) -> io::Result<File> {
    let file = OpenOptions::new().write(true).create(true).truncate(false).open(path.join(".lock"))?;
    file.lock().map(|()| file)
}

/// There is no such call. NTFS journals names, and writes them within seconds.
pub(crate) fn sync_folder(_path: &Path) -> io::Result<()> {
    Ok(())
}

pub(crate) fn release_pages(_file: &File) {}

pub(crate) fn takes_direct_writes(_file: &File) -> bool {
    false
}

pub(crate) fn write_directly_at(_file: &File, _bytes: &[u8], _offset: u64) -> io::Result<usize> {
    Ok(0)
}

pub(crate) fn read_at(file: &File, bytes: &mut [u8], offset: u64) -> io::Result<usize> {
    file.seek_read(bytes, offset)
}

pub(crate) fn keep_output_private() {}

pub(crate) fn raise_open_files() -> usize {
    usize::MAX
}
