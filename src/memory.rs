//! The allocator: jemalloc, for Rust and for RocksDB, configured to retain little.
//!
//! The C library's own keeps up to eight arenas a core, and a thread frees into the arena that a buffer came from. Chunk buffers
//! pass from thread to thread, so every arena grows to the peak of all. jemalloc finds freed buffers again, gives pages back
//! while nothing happens, and costs less for small calls: docs/decisions/0016-allocator.md has the numbers. It takes the place
//! of `malloc` itself, so RocksDB's blocks come from it too. Chunk buffers are on [huge pages](crate::huge_pages) while those have room.

#![allow(unsafe_code)]

use crate::huge_pages::{BufferKind, HugePageAllocator};
use cairn_common::seam::{Clock as _, SystemClock};
use std::ffi::c_char;
use std::time::Duration;
use tikv_jemallocator::Jemalloc;

#[global_allocator]
static ALLOCATOR: HugePageAllocator<Jemalloc> = HugePageAllocator::new(Jemalloc);

/// A huge page goes back to the kernel when it has been empty for between one and two of these.
const PURGE_INTERVAL: Duration = Duration::from_millis(500);

/// Gives unused huge pages back to the kernel, for as long as it is polled. Without it a process keeps its peak of them.
/// It also publishes what the allocator has counted, which cannot do that itself: a metric may allocate.
pub(crate) async fn purge_periodically() -> ! {
    let clock = SystemClock::new();
    loop {
        clock.sleep(PURGE_INTERVAL).await;
        ALLOCATOR.purge();
        for (kind, label) in [(BufferKind::Disk, "disk"), (BufferKind::Other, "other")] {
            metrics::counter!("cairn_huge_page_fallbacks_total", "buffer" => label).absolute(ALLOCATOR.fallbacks(kind));
        }
    }
}

/// A pointer to a constant, which any thread may read.
#[repr(transparent)]
struct AllocatorSettings(*const c_char);

// SAFETY: what it points to is constant and static.
unsafe impl Sync for AllocatorSettings {}

/// jemalloc reads this name when the process starts. One arena for two cores, for the reason above; pages that are not used go back to the
/// kernel within a second.
// SAFETY: jemalloc declares it as `const char *malloc_conf`, which is what this is, and the text ends with a zero.
#[unsafe(export_name = "malloc_conf")]
static SETTINGS: AllocatorSettings =
    AllocatorSettings(c"narenas_ratio:0.5,background_thread:true,dirty_decay_ms:1000,muzzy_decay_ms:0".as_ptr());
