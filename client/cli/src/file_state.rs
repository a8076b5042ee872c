//! What is compared of a local file without reading it.

use crate::platform;
use std::fs::Metadata;
use std::time::SystemTime;

/// That part of its [`Metadata`], which a walk holds for every file of a directory.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FileState {
    /// In bytes.
    pub(crate) length: u64,
    /// See [`platform::mode`].
    pub(crate) mode: Option<u32>,
    /// `None` on a system without such times.
    pub(crate) modified: Option<SystemTime>,
    /// 0 on a system without such numbers.
    pub(crate) device: u64,
    /// 0 on a system without them.
    pub(crate) inode: u64,
    /// See [`platform::change_marks`].
    pub(crate) change_marks: [i64; 4],
}

impl FileState {
    pub(crate) fn of(file: &Metadata) -> FileState {
        let (device, inode) = platform::identity(file);
        FileState {
            length: file.len(),
            mode: platform::mode(file),
            modified: file.modified().ok(),
            device,
            inode,
            change_marks: platform::change_marks(file),
        }
    }
}
