//! What differs between Unix and Windows in local files and signals. Both modules offer the same items.

#[cfg(unix)]
mod signals;
#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
mod system;

pub(crate) use system::{
    Signals, TerminalModes, change_marks, change_time, create_private_folder, entry_metadata, exclusive, file_system,
    folder_identity, have_mounts_changed, identity, inherit_owner, is_of_another_user, is_only_ours,
    keep_output_private, lock_folder, mode, open_for_attributes, private, raise_open_files, read_at, release_pages,
    set_mode, sync_folder, takes_direct_writes, umask, write_directly_at,
};

use std::ffi::OsStr;
use std::fs::File;
use std::io;

/// What the system says of a mounted file system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FileSystem {
    /// Its `f_fsid`: made of its UUID, or on XFS and F2FS of its device's number.
    pub(crate) id: u64,
    /// Whether it moves [`change_time`] with writes, by this machine's clock. FAT has no such time, network file systems cache it, and tmpfs
    /// misses writes to mapped pages.
    pub(crate) has_reliable_change_time: bool,
}

/// Fills `bytes` from `offset` on; an error if the file ends before. It may move the file's position.
pub(crate) fn read_exact_at(file: &File, mut bytes: &mut [u8], mut offset: u64) -> io::Result<()> {
    while !bytes.is_empty() {
        match read_at(file, bytes, offset) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(read) => (bytes, offset) = (&mut bytes[read..], offset + read as u64),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Whether a path, as it was typed, ends with a separator and then `tail`.
pub(crate) fn ends_with_separator(path: &OsStr, tail: &str) -> bool {
    let before = path.as_encoded_bytes().strip_suffix(tail.as_bytes()).and_then(<[u8]>::last);
    before.is_some_and(|byte| std::path::is_separator(char::from(*byte)))
}
