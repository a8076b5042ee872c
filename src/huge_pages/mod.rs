//! An allocator that keeps buffers of the size of chunks in one region of huge pages, and leaves all else to another.
//!
//! A MiB of small pages is 256 page faults when it is new, and 256 segments for the disk when it is written directly. jemalloc gives back
//! parts of huge pages, which splits them; this region gives back whole ones (docs/decisions/0016-allocator.md).

#![allow(unsafe_code)]

mod free_list;

use cairn_common::limits::INCOMING_BYTES_MAX;
use cairn_common::seam::AlignedBuffer;
use free_list::{BLOCK_BYTES, FreeList, HUGE_PAGE_BYTES, REGION_BYTES};
use rustix::mm::{Advice, madvise};
use std::alloc::{GlobalAlloc, Layout};
use std::ptr;
use std::sync::atomic::{AtomicPtr, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Longest buffer that the region takes.
const BUFFER_MAX_BYTES: usize = 16 << 20;
/// Shortest [`BufferKind::Other`]. hyper's buffers are smaller: those live as long as their connections, and would fill the region.
const OTHER_MIN_BYTES: usize = 512 << 10;

const _: () = assert!(BLOCK_BYTES.is_multiple_of(AlignedBuffer::ALIGNMENT));

/// What the region takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BufferKind {
    /// Memory that is aligned for a direct write. It gains most, and may be anywhere in the region.
    Disk,
    /// Other bytes of the size of a chunk. Slow clients keep many of them for long, so they leave the end of the region free.
    Other,
}

impl BufferKind {
    /// `None` for what is small or large, and for tables: those need some other alignment, and live long.
    #[inline]
    fn of(layout: Layout) -> Option<BufferKind> {
        match (layout.align(), layout.size()) {
            (AlignedBuffer::ALIGNMENT, BLOCK_BYTES..=BUFFER_MAX_BYTES) => Some(BufferKind::Disk),
            (1, OTHER_MIN_BYTES..=BUFFER_MAX_BYTES) => Some(BufferKind::Other),
            _ => None,
        }
    }

    /// Where its part of the region ends, in bytes.
    fn end(self) -> usize {
        match self {
            BufferKind::Disk => REGION_BYTES,
            BufferKind::Other => REGION_BYTES - INCOMING_BYTES_MAX,
        }
    }
}

const REGION: Layout = match Layout::from_size_align(REGION_BYTES, HUGE_PAGE_BYTES) {
    Ok(layout) => layout,
    Err(_) => panic!("a huge page is a power of two"),
};

/// `heap` serves what the region does not take or has no room for, and provides the region, which is never freed.
pub(crate) struct HugePageAllocator<A> {
    heap: A,
    /// Null until the first buffer. It is set under the lock of `free_list`.
    start: AtomicPtr<u8>,
    free_list: Mutex<FreeList>,
    /// By [`BufferKind`].
    fallbacks: [AtomicU64; 2],
}

impl<A: GlobalAlloc> HugePageAllocator<A> {
    pub(crate) const fn new(heap: A) -> HugePageAllocator<A> {
        HugePageAllocator {
            heap,
            start: AtomicPtr::new(ptr::null_mut()),
            free_list: Mutex::new(FreeList::new()),
            fallbacks: [const { AtomicU64::new(0) }; _],
        }
    }

    /// How many buffers of a kind have found no room in the region.
    pub(crate) fn fallbacks(&self, kind: BufferKind) -> u64 {
        self.fallbacks[kind as usize].load(Ordering::Relaxed)
    }

    /// Gives the kernel the huge pages that no buffer has been in since the call before.
    pub(crate) fn purge(&self) {
        self.lock().purge(|offset| {
            // SAFETY: a page was used, so the region is there and has it. No buffer is in the page, and none gets there while the lock is held.
            let _stays_resident = unsafe {
                madvise(self.start.load(Ordering::Relaxed).add(offset).cast(), HUGE_PAGE_BYTES, Advice::LinuxDontNeed)
            };
        });
    }

    fn lock(&self) -> MutexGuard<'_, FreeList> {
        self.free_list.lock().unwrap_or_else(PoisonError::into_inner)
    }

    #[inline]
    fn allocate_in_region(&self, layout: Layout) -> Option<*mut u8> {
        let kind = BufferKind::of(layout)?;
        let buffer = self.allocate_buffer(layout.size(), kind);
        if buffer.is_none() {
            self.fallbacks[kind as usize].fetch_add(1, Ordering::Relaxed);
        }
        buffer
    }

    #[cold]
    fn allocate_buffer(&self, length: usize, kind: BufferKind) -> Option<*mut u8> {
        let mut free_list = self.lock();
        let mut start = self.start.load(Ordering::Relaxed);
        if start.is_null() {
            // SAFETY: the layout is not empty.
            start = ptr::NonNull::new(unsafe { self.heap.alloc(REGION) })?.as_ptr();
            // SAFETY: the range was just allocated, and this advice changes no contents.
            let _small_pages_do_too = unsafe { madvise(start.cast(), REGION_BYTES, Advice::LinuxHugepage) };
            self.start.store(start, Ordering::Relaxed);
        }
        // SAFETY: the list gives offsets within the region.
        free_list.allocate(length, kind.end()).map(|offset| unsafe { start.add(offset) })
    }

    /// Where in the region an allocation is, if it is there. Whoever has one from there also sees `start`, which was set before it.
    #[inline]
    fn offset_of(&self, allocation: *mut u8) -> Option<usize> {
        let start = self.start.load(Ordering::Relaxed);
        Some(allocation.addr().wrapping_sub(start.addr())).filter(|offset| *offset < REGION_BYTES && !start.is_null())
    }

    #[cold]
    fn free_buffer(&self, offset: usize, length: usize) {
        self.lock().free(offset, length);
    }
}

// SAFETY: the free list gives each block to one allocation at a time, and blocks are aligned enough for each kind. `heap` gives no address within
// the region, so the address says who made an allocation. Nothing here panics, or comes back into this allocator while it holds the lock.
unsafe impl<A: GlobalAlloc> GlobalAlloc for HugePageAllocator<A> {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller's promises are passed on.
        self.allocate_in_region(layout).unwrap_or_else(|| unsafe { self.heap.alloc(layout) })
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        match self.allocate_in_region(layout) {
            Some(buffer) => {
                // SAFETY: it has that many bytes, and nobody else has it.
                unsafe { buffer.write_bytes(0, layout.size()) };
                buffer
            }
            // SAFETY: the caller's promises are passed on.
            None => unsafe { self.heap.alloc_zeroed(layout) },
        }
    }

    #[inline]
    unsafe fn dealloc(&self, allocation: *mut u8, layout: Layout) {
        match self.offset_of(allocation) {
            Some(offset) => self.free_buffer(offset, layout.size()),
            // SAFETY: `heap` made it, with this layout.
            None => unsafe { self.heap.dealloc(allocation, layout) },
        }
    }

    /// What began small stays in the heap, which can often extend it in place.
    #[inline]
    unsafe fn realloc(&self, allocation: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        let Some(offset) = self.offset_of(allocation) else {
            // SAFETY: `heap` made it, with this layout.
            return unsafe { self.heap.realloc(allocation, layout, new_size) };
        };
        // SAFETY: the caller promises that the new size is not zero, and makes a layout with the old alignment.
        let moved = unsafe { self.alloc(Layout::from_size_align_unchecked(new_size, layout.align())) };
        if !moved.is_null() {
            // SAFETY: both are allocated, so they do not overlap, and each has at least that many bytes.
            unsafe { moved.copy_from_nonoverlapping(allocation, layout.size().min(new_size)) };
            self.free_buffer(offset, layout.size());
        }
        moved
    }
}

#[cfg(test)]
mod tests;
