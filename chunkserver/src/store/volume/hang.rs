//! Disks that hang: a call to one cannot be cancelled, and may never return. The volume is out of service while that lasts, and nothing new
//! waits for it. The probe (`tasks/probe`) says when it begins and ends.

use super::{AppendError, Volume};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;

/// A write that has lasted so long makes the disk slow. It may be several syncs, as for a new pack.
const SLOW_WRITE: Duration = Duration::from_secs(5);

/// What a disk does not answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Hang {
    /// It is not asked for anything.
    #[error("it hangs, and does not answer reads")]
    Reads,
    /// What it has is still read.
    #[error("it hangs, and does not finish writes")]
    Writes,
}

impl From<Hang> for AppendError {
    fn from(hang: Hang) -> AppendError {
        AppendError::Failed(hang.to_string())
    }
}

/// Whether a disk hangs, and its writes that are under way.
#[derive(Debug, Default)]
pub(super) struct HangState {
    /// With the number of hangs so far.
    hang: watch::Sender<(Option<Hang>, u64)>,
    /// When each began, on the monotonic clock.
    writes: Mutex<Vec<Duration>>,
}

/// A write is under way until this is dropped.
pub(super) struct Writing<'a> {
    state: &'a HangState,
    begun: Duration,
}

impl HangState {
    /// To be held around everything that writes to the disk.
    pub(super) fn writing(&self, now: Duration) -> Writing<'_> {
        self.writes().push(now);
        Writing { state: self, begun: now }
    }

    /// Whether a write is taking long enough to prefer other disks.
    pub(super) fn has_slow_write(&self, now: Duration) -> bool {
        self.oldest_write().is_some_and(|begun| now.saturating_sub(begun) >= SLOW_WRITE)
    }

    /// Hangs that have begun so far.
    pub(super) fn count(&self) -> u64 {
        self.hang.borrow().1
    }

    /// Fails if a read would hang.
    pub(super) fn check_reads(&self) -> Result<(), Hang> {
        self.current().filter(|hang| *hang == Hang::Reads).map_or(Ok(()), Err)
    }

    /// Fails if a write would hang.
    pub(super) fn check_writes(&self) -> Result<(), Hang> {
        self.current().map_or(Ok(()), Err)
    }

    /// Returns as soon as the disk hangs. Cancel-safe.
    pub(super) async fn begun(&self) -> Hang {
        let mut changes = self.hang.subscribe();
        loop {
            if let Some(hang) = changes.borrow_and_update().0 {
                return hang;
            }
            // The sender is held by `self`, so waiting can only end well.
            let _ = changes.changed().await;
        }
    }

    fn current(&self) -> Option<Hang> {
        self.hang.borrow().0
    }

    fn oldest_write(&self) -> Option<Duration> {
        self.writes().iter().min().copied()
    }

    fn writes(&self) -> MutexGuard<'_, Vec<Duration>> {
        self.writes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Writing<'_> {
    fn drop(&mut self) {
        let mut writes = self.state.writes();
        if let Some(index) = writes.iter().position(|begun| *begun == self.begun) {
            writes.swap_remove(index);
        }
    }
}

impl Volume {
    /// What its disk does not answer now, if anything.
    pub(crate) fn hang(&self) -> Option<Hang> {
        self.shared.hangs.current()
    }

    /// Takes it out of service, or with `None` puts it back. It may come back only at a moment without a write under way: a removal whose
    /// caller has stopped waiting must be over by then.
    pub(crate) fn set_hang(&self, hang: Option<Hang>) {
        self.shared.hangs.hang.send_modify(|state| *state = (hang, state.1 + u64::from(hang.is_some())));
    }

    /// When the oldest write that is under way began, on the monotonic clock.
    pub(crate) fn oldest_write(&self) -> Option<Duration> {
        self.shared.hangs.oldest_write()
    }
}
