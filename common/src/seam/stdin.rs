//! Whether the process was started without standard input.
//!
//! It can be seen only before `main`: the standard library opens /dev/null in its place, and from then on the process looks like one that
//! was given /dev/null, as `subprocess.DEVNULL` of Python does. One had nothing to read, the other an empty file.

#![allow(unsafe_code)]

use std::sync::atomic::{AtomicBool, Ordering};

static WAS_CLOSED: AtomicBool = AtomicBool::new(false);

/// Called by the loader before anything else of the program runs: it may use nothing that the standard library sets up.
#[cfg(unix)]
extern "C" fn look() {
    // SAFETY: the descriptor is borrowed for this one question, whose answer is an error if there is none.
    let stdin = unsafe { std::os::fd::BorrowedFd::borrow_raw(0) };
    WAS_CLOSED.store(rustix::io::fcntl_getfd(stdin).is_err(), Ordering::Relaxed);
}

// SAFETY: the section is a list of functions of this type, which the loader calls once each.
#[cfg(unix)]
#[used]
#[cfg_attr(not(target_vendor = "apple"), unsafe(link_section = ".init_array"))]
#[cfg_attr(target_vendor = "apple", unsafe(link_section = "__DATA,__mod_init_func"))]
static BEFORE_MAIN: extern "C" fn() = look;

/// Whether there was no standard input when the process started: what is read from there now is not the user's input.
pub fn was_started_without_stdin() -> bool {
    #[cfg(windows)]
    WAS_CLOSED.store(std::os::windows::io::AsRawHandle::as_raw_handle(&std::io::stdin()).is_null(), Ordering::Relaxed);
    WAS_CLOSED.load(Ordering::Relaxed)
}
