//! Reading and writing without the page cache (`O_DIRECT`; docs/decisions/0027-reading-from-the-disk.md).
//!
//! A direct read cannot be answered by a page that stayed in the cache. A direct write needs no new pages. Both need offsets, lengths and memory
//! that are aligned to the device's blocks.

use aligned_vec::{AVec, ConstAlign};
use bytes::Bytes;
use rustix::fs::{AtFlags, OFlags, StatxFlags};
use std::fmt;
use std::fs::{File, OpenOptions};
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::OpenOptionsExt as _;

/// No block of a disk in use is larger.
const BLOCK_BYTES: usize = 4096;

/// The block of most disks. They take memory that is aligned to this.
const SECTOR_BYTES: usize = 512;

/// Fewer bytes are copied even if they are aligned.
const IN_PLACE_MIN_BYTES: usize = 64 << 10;

/// Longest direct write: a read waits behind one. A chunk of 1 MiB with its head takes one.
const WRITE_BYTES: usize = (1 << 20) + (16 << 10);

type AlignedMemory = AVec<u8, ConstAlign<BLOCK_BYTES>>;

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
    let mut memory = Vec::<u8>::with_capacity(span + BLOCK_BYTES);
    let at = memory.as_ptr().align_offset(BLOCK_BYTES);
    memory.resize(at, 0);
    let (first, mut got) = (offset - ahead as u64, 0);
    while got < ahead + length {
        match read_more(file, &mut memory, span - got, first + got as u64) {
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

/// Appends at most `length` bytes from `offset` on to `memory`, which has the capacity, without clearing that first. Returns their number.
#[allow(unsafe_code)]
fn read_more(file: &File, memory: &mut Vec<u8>, length: usize, offset: u64) -> io::Result<usize> {
    let read = rustix::io::pread(file, &mut memory.spare_capacity_mut()[..length], offset)?.0.len();
    // SAFETY: `pread` has returned the first `read` bytes of the spare capacity as initialised.
    unsafe { memory.set_len(memory.len() + read) };
    Ok(read)
}

/// Bytes on their way to a disk. On most disks [`DiskFile::write_pages`](super::DiskFile::write_pages) needs no copy of them.
pub struct AlignedBuffer {
    memory: AlignedMemory,
    /// Bytes of `memory` before the first one.
    skipped: usize,
}

impl AlignedBuffer {
    /// The alignment that it asks of the allocator, in bytes. The program's allocator keeps huge pages for such memory.
    pub const ALIGNMENT: usize = BLOCK_BYTES;

    /// An empty one for `capacity` bytes that will be written `position` bytes after the start of a sector. It grows if it gets more.
    pub fn new(capacity: usize, position: usize) -> AlignedBuffer {
        let skipped = position % SECTOR_BYTES;
        let mut memory = AlignedMemory::with_capacity(BLOCK_BYTES, skipped + capacity);
        memory.resize(skipped, 0);
        AlignedBuffer { memory, skipped }
    }

    /// Appends `bytes`.
    pub fn extend_from_slice(&mut self, bytes: &[u8]) {
        self.memory.extend_from_slice(bytes);
    }

    /// Its bytes, where they are.
    pub fn freeze(self) -> Bytes {
        Bytes::from_owner(self)
    }
}

impl AsRef<[u8]> for AlignedBuffer {
    fn as_ref(&self) -> &[u8] {
        &self.memory[self.skipped..]
    }
}

impl fmt::Debug for AlignedBuffer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AlignedBuffer").field("length", &self.as_ref().len()).finish_non_exhaustive()
    }
}

/// To what the memory of a write is aligned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Alignment {
    /// Each write is one copy, which every disk takes.
    Block,
    /// Bytes that are aligned already stay where they are.
    Sector,
}

impl Alignment {
    /// Sectors only where the kernel says that they are enough for this file, which it can since Linux 6.1. Trying them is no way to find out:
    /// a refusal may look like a broken disk, or the bytes may silently go through the cache.
    pub(super) fn of(file: &File) -> Alignment {
        let found = rustix::fs::statx(file, "", AtFlags::EMPTY_PATH, StatxFlags::DIOALIGN).ok();
        let stated = found.filter(|found| found.stx_mask & StatxFlags::DIOALIGN.bits() != 0);
        let is_enough = |bytes: u32| (1..=SECTOR_BYTES).contains(&(bytes as usize));
        match stated.is_some_and(|it| is_enough(it.stx_dio_mem_align) && is_enough(it.stx_dio_offset_align)) {
            true => Alignment::Sector,
            false => Alignment::Block,
        }
    }
}

/// Hands `pieces` to `write` in aligned memory, filled up with zeros to a whole block, each time with the offset where they belong.
pub(super) fn write_pages(
    pieces: &[Bytes],
    mut offset: u64,
    alignment: Alignment,
    write: impl Fn(&mut [IoSlice<'_>], u64) -> io::Result<()>,
) -> io::Result<()> {
    assert!(offset.is_multiple_of(BLOCK_BYTES as u64), "pages at {offset}");
    let length = pieces.iter().map(Bytes::len).sum::<usize>();
    let mut left = length.next_multiple_of(BLOCK_BYTES);
    let zeros = &[0; BLOCK_BYTES][..left - length];
    let mut next = AlignedWrite::new(left.min(WRITE_BYTES), alignment);
    for mut rest in pieces.iter().map(|piece| &piece[..]).chain([zeros]) {
        while !rest.is_empty() {
            let (first, more) = rest.split_at(rest.len().min(WRITE_BYTES - next.length));
            next.push(first);
            rest = more;
            if next.length == left.min(WRITE_BYTES) {
                write(&mut next.slices(), offset)?;
                (offset, left) = (offset + next.length as u64, left - next.length);
                next.clear();
            }
        }
    }
    Ok(())
}

/// Writes all of `slices` at `offset`.
pub(super) fn write_all_at(file: &File, mut slices: &mut [IoSlice<'_>], mut offset: u64) -> io::Result<()> {
    while !slices.is_empty() {
        match rustix::io::pwritev(file, slices, offset) {
            Err(rustix::io::Errno::INTR) => {}
            Err(error) => return Err(error.into()),
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(written) => {
                IoSlice::advance_slices(&mut slices, written);
                offset += written as u64;
            }
        }
    }
    Ok(())
}

/// The bytes of one write, while they are put together.
struct AlignedWrite<'a> {
    alignment: Alignment,
    copies: AlignedMemory,
    /// Copied bytes, and the bytes in place that follow them. All but the last copies are whole sectors.
    runs: Vec<(Range<usize>, &'a [u8])>,
    length: usize,
}

impl<'a> AlignedWrite<'a> {
    fn new(capacity: usize, alignment: Alignment) -> AlignedWrite<'a> {
        let copies = AlignedMemory::with_capacity(BLOCK_BYTES, capacity);
        AlignedWrite { alignment, copies, runs: Vec::new(), length: 0 }
    }

    fn push(&mut self, bytes: &'a [u8]) {
        let (head, rest) = bytes.split_at(bytes.len().min(self.length.wrapping_neg() % SECTOR_BYTES));
        let (sectors, tail) = rest.split_at(rest.len() - rest.len() % SECTOR_BYTES);
        let is_aligned = self.alignment == Alignment::Sector && sectors.as_ptr().addr().is_multiple_of(SECTOR_BYTES);
        if is_aligned && sectors.len() >= IN_PLACE_MIN_BYTES {
            self.copies.extend_from_slice(head);
            self.runs.push((self.last_copies(), sectors));
            self.copies.extend_from_slice(tail);
        } else {
            self.copies.extend_from_slice(bytes);
        }
        self.length += bytes.len();
    }

    fn last_copies(&self) -> Range<usize> {
        self.runs.last().map_or(0, |(copied, _)| copied.end)..self.copies.len()
    }

    fn slices(&self) -> Vec<IoSlice<'_>> {
        let runs = self.runs.iter().flat_map(|(copied, in_place)| [&self.copies[copied.clone()], *in_place]);
        let all = runs.chain([&self.copies[self.last_copies()]]);
        all.filter(|bytes| !bytes.is_empty()).map(IoSlice::new).collect()
    }

    fn clear(&mut self) {
        self.copies.clear();
        self.runs.clear();
        self.length = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::cell::RefCell;

    fn piece(length: usize, position: usize) -> Bytes {
        let mut buffer = AlignedBuffer::new(length, position);
        buffer.extend_from_slice(&Vec::from_iter((1..=251).cycle().skip(position % 251).take(length)));
        buffer.freeze()
    }

    /// All bytes that are written, and how many of them were not copied.
    fn written(pieces: &[Bytes], alignment: Alignment) -> (Vec<u8>, usize) {
        let unit = if alignment == Alignment::Block { BLOCK_BYTES } else { SECTOR_BYTES };
        let found = RefCell::new((Vec::new(), 0));
        let write = |slices: &mut [IoSlice<'_>], offset: u64| {
            let (all, in_place) = &mut *found.borrow_mut();
            let before = all.len();
            assert_eq!(offset, 8192 + before as u64);
            for slice in slices {
                assert!(slice.as_ptr().addr().is_multiple_of(unit) && slice.len().is_multiple_of(unit));
                all.extend_from_slice(slice);
                if pieces.iter().any(|piece| piece.as_ptr_range().contains(&slice.as_ptr())) {
                    *in_place += slice.len();
                }
            }
            assert!(all.len().is_multiple_of(BLOCK_BYTES) && (1..=WRITE_BYTES).contains(&(all.len() - before)));
            Ok(())
        };
        write_pages(pieces, 8192, alignment, write).unwrap();
        found.into_inner()
    }

    #[test]
    fn of_an_aligned_body_only_the_ends_are_copied() {
        let record = [piece(656, 0), piece(1 << 20, 656), piece(368, 0)];
        assert_eq!(written(&record, Alignment::Sector).1, (1 << 20) - SECTOR_BYTES);
        assert_eq!(written(&record, Alignment::Block).1, 0);
        assert_eq!(written(&[piece(656, 0), piece(1 << 20, 657)], Alignment::Sector).1, 0);
    }

    #[test]
    fn a_buffer_that_grows_keeps_its_bytes_and_their_place_in_a_sector() {
        let mut buffer = AlignedBuffer::new(0, 656);
        (1..=100).for_each(|byte| buffer.extend_from_slice(&[byte; 3000]));
        let bytes = buffer.freeze();
        assert!(bytes == Vec::from_iter((1..=100).flat_map(|byte| [byte; 3000])));
        assert_eq!(bytes.as_ptr().addr() % SECTOR_BYTES, 656 % SECTOR_BYTES);
    }

    #[test]
    fn what_states_no_alignment_gets_whole_blocks() {
        assert_eq!(Alignment::of(&File::open("/dev/null").unwrap()), Alignment::Block);
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]
        #[test]
        fn pieces_are_written_in_order_wherever_they_lie(
            wanted in prop::collection::vec((prop_oneof![0..600usize, 60_000..1_200_000usize], 0..2usize), 0..5)
        ) {
            let mut pieces = Vec::<Bytes>::new();
            for (length, off_by) in wanted {
                pieces.push(piece(length, pieces.iter().map(Bytes::len).sum::<usize>() + off_by));
            }
            let mut expected = pieces.concat();
            expected.resize(expected.len().next_multiple_of(BLOCK_BYTES), 0);
            for alignment in [Alignment::Block, Alignment::Sector] {
                prop_assert!(written(&pieces, alignment).0 == expected);
            }
        }
    }
}
