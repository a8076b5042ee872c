//! Detects overcommitted disks: thin volumes or images whose backing store is full.
//!
//! Space is allocated in whole packs, so no write into one should find too little. One that does costs its pack, and may be transient.
//! After two in a row the disk counts as full for a while, whatever its file system says: chunks go elsewhere immediately, and the
//! operator is notified.

use cairn_common::seam::DiskErrorKind;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// This many consecutive writes without space are no accident.
const IN_A_ROW: u32 = 2;
/// Then the disk counts as full for this long.
const FULL: Duration = Duration::from_secs(60);

/// What a write or a sync of allocated space failed with, if it was for lack of space.
#[derive(Debug, thiserror::Error)]
#[error("allocated space is not available: {0}")]
struct NotThere(io::Error);

/// Tells an error of a write into allocated space apart from others of its kind.
pub(super) fn in_allocated(error: io::Error) -> io::Error {
    match DiskErrorKind::of(&error) {
        DiskErrorKind::Full => io::Error::new(io::ErrorKind::StorageFull, NotThere(error)),
        _ => error,
    }
}

/// Whether writes find the space that was allocated for them.
#[derive(Debug, Default)]
pub(super) struct OvercommitDetector(Mutex<OvercommitState>);

#[derive(Debug, Default)]
struct OvercommitState {
    in_a_row: u32,
    full_until: Duration,
}

impl OvercommitDetector {
    /// A group became durable.
    pub(super) fn found_room(&self) {
        self.state().in_a_row = 0;
    }

    /// Something failed at `now` on the monotonic clock.
    pub(super) fn note(&self, error: &io::Error, now: Duration) {
        if !error.get_ref().is_some_and(|inner| inner.is::<NotThere>()) {
            return;
        }
        let mut state = self.state();
        state.in_a_row = state.in_a_row.saturating_add(1);
        if state.in_a_row >= IN_A_ROW {
            state.full_until = now + FULL;
        }
    }

    /// Whether the disk counts as full.
    pub(super) fn is_full(&self, now: Duration) -> bool {
        now < self.state().full_until
    }

    fn state(&self) -> MutexGuard<'_, OvercommitState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_writes_without_room_in_a_row_make_a_disk_full_for_a_while() {
        let (dry, now) = (OvercommitDetector::default(), Duration::from_secs(100));
        let no_room = || io::Error::from(io::ErrorKind::StorageFull);
        dry.note(&in_allocated(no_room()), now);
        dry.found_room();
        dry.note(&in_allocated(no_room()), now);
        // A failed allocation is a shortage that the file system knows of.
        dry.note(&no_room(), now);
        assert!(!dry.is_full(now));
        dry.note(&in_allocated(no_room()), now);
        assert!(dry.is_full(now) && !dry.is_full(now + FULL));
        dry.note(&in_allocated(no_room()), now + FULL);
        assert!(dry.is_full(now + FULL), "it is still so at the first try after that");
    }
}
