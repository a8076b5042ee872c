//! Reading and writing without the page cache (`O_DIRECT`; docs/decisions/0027-reading-from-the-disk.md).
//!
//! A direct read cannot be answered by a page that stayed in the cache. A direct write needs no new pages. Both need offsets, lengths and memory
//! that are aligned to the device's blocks.

use bytes::Bytes;
use rustix::fs::OFlags;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};

/// No block of a disk in use is larger.
const BLOCK_BYTES: usize = 4096;

/// Longest direct write: a read waits behind one. A chunk of 1 MiB with its head takes one.
const WRITE_BYTES: usize = (1 << 20) + (16 << 10);

/// The same file once more with the same rights, for direct access; an error where the file system has none.
pub(super) fn open_again(file: &File) -> io::Result<File> {
    // By its descriptor: the name may be another file's by now, or be gone.
    let path = format!("/proc/self/fd/{}", file.as_raw_fd());
    let writes = rustix::fs::fcntl_getfl(file)?.contains(OFlags::RDWR);
    OpenOptions::new().read(true).write(writes).custom_flags(OFlags::DIRECT.bits() as i32).open(path)
}

/// Reads exactly `length` bytes at `offset`. `None`: the file system does not take such reads after all.
pub(super) fn read(file: &File, length: usize, offset: u64) -> io::Result<Option<Bytes>> {
    let ahead = (offset % BLOCK_BYTES as u64) as usize;
    let span = (ahead + length).next_multiple_of(BLOCK_BYTES);
    let mut memory = vec![0; span + BLOCK_BYTES];
    let at = memory.as_ptr().align_offset(BLOCK_BYTES);
    let (first, mut got) = (offset - ahead as u64, 0);
    while got < ahead + length {
        match file.read_at(&mut memory[at + got..at + span], first + got as u64) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => return Ok(None),
            Err(error) => return Err(error),
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(more) => {
                got += more;
                // Only the end of a file is no multiple of a block.
                if !got.is_multiple_of(512) && got < ahead + length {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
            }
        }
    }
    Ok(Some(Bytes::from(memory).slice(at + ahead..at + ahead + length)))
}

/// Hands `pieces` to `write` in aligned memory, filled up with zeros to a whole block, each time with the offset where it belongs.
pub(super) fn write_pages(
    pieces: &[Bytes],
    mut offset: u64,
    write: impl Fn(&[u8], u64) -> io::Result<()>,
) -> io::Result<()> {
    assert!(offset.is_multiple_of(BLOCK_BYTES as u64), "pages at {offset}");
    let room = pieces.iter().map(Bytes::len).sum::<usize>().next_multiple_of(BLOCK_BYTES).min(WRITE_BYTES);
    let mut memory = Vec::<u8>::with_capacity(BLOCK_BYTES + room);
    let start = memory.as_ptr().align_offset(BLOCK_BYTES);
    memory.resize(start, 0);
    for piece in pieces {
        let mut rest = &piece[..];
        while let Some((first, more)) = rest.split_at_checked(start + room - memory.len()).filter(|_| !rest.is_empty())
        {
            memory.extend_from_slice(first);
            write(&memory[start..], offset)?;
            memory.truncate(start);
            (rest, offset) = (more, offset + room as u64);
        }
        memory.extend_from_slice(rest);
    }
    memory.resize(start + (memory.len() - start).next_multiple_of(BLOCK_BYTES), 0);
    if memory.len() == start { Ok(()) } else { write(&memory[start..], offset) }
}
