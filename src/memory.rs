//! The allocator: jemalloc, for Rust and for RocksDB, configured to retain little.
//!
//! The C library's own keeps up to eight arenas a core, and a thread frees into the arena that a buffer came from. Chunk buffers
//! pass from thread to thread, so every arena grows to the peak of all. jemalloc finds freed buffers again, gives pages back
//! while nothing happens, and costs less for small calls: docs/decisions/0016-allocator.md has the numbers. It takes the place
//! of `malloc` itself, so RocksDB's blocks come from it too.

#![allow(unsafe_code)]

use std::ffi::{CString, c_char, c_uint, c_void};
use std::io;
use std::ptr::null_mut;

/// How long [`keep_unused_pages`] keeps them at most.
const KEPT_MS: isize = 10_000;

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// A pointer to a constant, which any thread may read.
#[repr(transparent)]
struct AllocatorSettings(*const c_char);

// SAFETY: what it points to is constant and static.
unsafe impl Sync for AllocatorSettings {}

/// jemalloc reads this name when the process starts. One arena for two cores, for the reason above; pages that are not used go back to the
/// kernel within a second, until [`keep_unused_pages`] is called.
// SAFETY: jemalloc declares it as `const char *malloc_conf`, which is what this is, and the text ends with a zero.
#[unsafe(export_name = "malloc_conf")]
static SETTINGS: AllocatorSettings =
    AllocatorSettings(c"narenas_ratio:0.5,background_thread:true,dirty_decay_ms:1000,muzzy_decay_ms:0".as_ptr());

/// Has unused pages kept for up to ten seconds from now on. The next buffers then take them without page faults, at the price of a higher
/// peak of memory. Fails if jemalloc refuses a setting; its arenas may differ then.
pub(crate) fn keep_unused_pages() -> io::Result<()> {
    // First for the arenas that are made later.
    set_decay("arenas")?;
    for arena in 0..arena_count()? {
        match set_decay(&format!("arena.{arena}")) {
            // It is one of those.
            Err(error) if rustix::io::Errno::from_io_error(&error) == Some(rustix::io::Errno::FAULT) => {}
            other => other?,
        }
    }
    Ok(())
}

fn set_decay(arenas: &str) -> io::Result<()> {
    let (name, mut ms) = (CString::new(format!("{arenas}.dirty_decay_ms"))?, KEPT_MS);
    let new = (&raw mut ms).cast::<c_void>();
    // SAFETY: the name ends with a zero, the setting is an `ssize_t` (jemalloc(3)), and its old value is not asked for.
    check(unsafe { tikv_jemalloc_sys::mallctl(name.as_ptr(), null_mut(), null_mut(), new, size_of::<isize>()) })
}

fn arena_count() -> io::Result<c_uint> {
    let (mut count, mut length): (c_uint, _) = (0, size_of::<c_uint>());
    let old = (&raw mut count).cast::<c_void>();
    // SAFETY: the value is an `unsigned` (jemalloc(3)), `length` is the room at `old`, and no new value is given.
    check(unsafe { tikv_jemalloc_sys::mallctl(c"arenas.narenas".as_ptr(), old, &raw mut length, null_mut(), 0) })?;
    Ok(count)
}

fn check(code: i32) -> io::Result<()> {
    if code == 0 { Ok(()) } else { Err(io::Error::from_raw_os_error(code)) }
}
