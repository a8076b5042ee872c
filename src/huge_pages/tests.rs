use super::*;
use std::alloc::System;

const MIB: usize = 1 << 20;

type Allocator = HugePageAllocator<System>;

/// An allocation that is filled with one byte.
struct Buffer<'a> {
    allocator: &'a Allocator,
    start: *mut u8,
    layout: Layout,
}

impl Buffer<'_> {
    fn new(allocator: &Allocator, length: usize, byte: u8) -> Buffer<'_> {
        Buffer::aligned(allocator, Layout::from_size_align(length, 1).unwrap(), byte)
    }

    fn for_disk(allocator: &Allocator, length: usize, byte: u8) -> Buffer<'_> {
        Buffer::aligned(allocator, Layout::from_size_align(length, AlignedBuffer::ALIGNMENT).unwrap(), byte)
    }

    fn aligned(allocator: &Allocator, layout: Layout, byte: u8) -> Buffer<'_> {
        // SAFETY: no test asks for nothing.
        let start = unsafe { if byte == 0 { allocator.alloc_zeroed(layout) } else { allocator.alloc(layout) } };
        assert!(!start.is_null() && start.addr().is_multiple_of(layout.align()));
        if byte != 0 {
            // SAFETY: it has that many bytes.
            unsafe { start.write_bytes(byte, layout.size()) };
        }
        Buffer { allocator, start, layout }
    }

    fn resize(&mut self, length: usize) {
        // SAFETY: it was allocated there, with this layout.
        self.start = unsafe { self.allocator.realloc(self.start, self.layout, length) };
        self.layout = Layout::from_size_align(length, self.layout.align()).unwrap();
    }

    fn begins_with(&self, length: usize, byte: u8) -> bool {
        assert!(length <= self.layout.size());
        // SAFETY: the tests look only at bytes that were written.
        unsafe { std::slice::from_raw_parts(self.start, length) == vec![byte; length] }
    }

    fn offset(&self) -> Option<usize> {
        self.allocator.offset_of(self.start)
    }
}

impl Drop for Buffer<'_> {
    fn drop(&mut self) {
        // SAFETY: it was allocated there, with this layout.
        unsafe { self.allocator.dealloc(self.start, self.layout) };
    }
}

#[test]
fn the_region_takes_buffers_of_the_size_of_chunks_and_the_heap_all_others() {
    let allocator = Allocator::new(System);
    let (least, most) = (OTHER_MIN_BYTES, BUFFER_MAX_BYTES);
    let offsets = [1, least - 1, least, most, most + 1].map(|length| Buffer::new(&allocator, length, 1).offset());
    assert_eq!(offsets, [None, None, Some(0), Some(0), None]);
    assert_eq!(Buffer::aligned(&allocator, Layout::from_size_align(MIB, 8).unwrap(), 1).offset(), None);
}

#[test]
fn the_heap_takes_what_a_full_region_cannot() {
    let allocator = Allocator::new(System);
    let buffers = Vec::from_iter((1..=18).map(|byte| Buffer::new(&allocator, 4 * MIB, byte)));
    assert_eq!(buffers.iter().filter(|buffer| buffer.offset().is_none()).count(), 2);
    assert!(buffers.iter().zip(1..).all(|(buffer, byte)| buffer.begins_with(4 * MIB, byte)));
}

#[test]
fn the_region_takes_shorter_buffers_if_they_are_for_a_disk() {
    let allocator = Allocator::new(System);
    let lengths = [BLOCK_BYTES - 1, BLOCK_BYTES, BUFFER_MAX_BYTES, BUFFER_MAX_BYTES + 1];
    assert_eq!(lengths.map(|length| Buffer::for_disk(&allocator, length, 1).offset()), [None, Some(0), Some(0), None]);
    assert_eq!(allocator.fallbacks(BufferKind::Disk), 0);
}

#[test]
fn other_buffers_leave_room_for_all_that_a_chunkserver_takes_in_at_once() {
    let allocator = Allocator::new(System);
    let fallbacks = || [BufferKind::Disk, BufferKind::Other].map(|kind| allocator.fallbacks(kind));
    let _slow_uploads = Vec::from_iter((0..40).map(|_| Buffer::new(&allocator, 4 * MIB, 1)));
    let incoming = Vec::from_iter((0..INCOMING_BYTES_MAX / MIB).map(|_| Buffer::for_disk(&allocator, MIB, 2)));
    assert!(incoming.iter().all(|buffer| buffer.offset().is_some()));
    assert_eq!(fallbacks(), [0, 24]);
    assert_eq!((Buffer::for_disk(&allocator, MIB, 3).offset(), fallbacks()), (None, [1, 24]));
}

#[test]
fn a_zeroed_buffer_shows_nothing_of_the_one_before() {
    let allocator = Allocator::new(System);
    for (length, offset) in [(MIB, Some(0)), (200, None)] {
        drop(Buffer::new(&allocator, length, 7));
        let zeroed = Buffer::new(&allocator, length, 0);
        assert!(zeroed.offset() == offset && zeroed.begins_with(length, 0), "{length}");
    }
}

#[test]
fn a_resized_buffer_keeps_its_bytes_and_frees_its_place() {
    let allocator = Allocator::new(System);
    for (length, is_in_region) in [(100, false), (MIB - 1, true), (3 * MIB, true), (20 * MIB, false)] {
        let mut buffer = Buffer::new(&allocator, MIB, 7);
        assert_eq!(buffer.offset(), Some(0));
        buffer.resize(length);
        assert!(buffer.begins_with(length.min(MIB), 7), "{length}");
        assert_eq!(buffer.offset().is_some(), is_in_region, "{length}");
    }
}

#[test]
fn a_buffer_that_began_small_grows_in_the_heap() {
    let allocator = Allocator::new(System);
    let mut buffer = Buffer::new(&allocator, 100, 7);
    buffer.resize(MIB);
    assert!(buffer.offset().is_none() && buffer.begins_with(100, 7));
}

#[test]
fn purging_gives_the_kernel_only_pages_without_buffers() {
    let allocator = Allocator::new(System);
    let (freed, kept) = (Buffer::new(&allocator, 3 * MIB, 7), Buffer::new(&allocator, MIB, 8));
    let start = freed.start;
    drop(freed);
    (0..2).for_each(|_| allocator.purge());
    // SAFETY: the region stays allocated. Both bytes were written, and a page that the kernel took reads as zeros.
    let (in_first_page, in_second_page) =
        unsafe { (start.read_volatile(), start.add(HUGE_PAGE_BYTES).read_volatile()) };
    assert_eq!((in_first_page, in_second_page), (0, 7));
    assert!(kept.begins_with(MIB, 8));
}

#[test]
fn threads_that_allocate_beside_a_purge_keep_their_bytes() {
    let allocator = &Allocator::new(System);
    std::thread::scope(|scope| {
        for byte in 1..=4 {
            scope.spawn(move || {
                for round in 0..100 {
                    let length = MIB / 2 + (round * usize::from(byte) * 77_777) % (3 * MIB);
                    let buffer = Buffer::new(allocator, length, byte);
                    allocator.purge();
                    assert!(buffer.begins_with(length, byte));
                }
            });
        }
    });
}
