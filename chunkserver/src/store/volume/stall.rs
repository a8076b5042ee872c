//! Disks that hang without failing: a volume whose writes and syncs stall is avoided for a while.
//!
//! It stays in service: what it has is read, and it takes what no other disk has space for. One stall is forgiven as soon as it
//! ends, because every disk has some; several in a row are not, until the disk had time to recover.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// A write with its sync that takes longer is a stall.
const STALL: Duration = Duration::from_secs(2);
/// So many stalls in a row are no accident.
const IN_A_ROW: u32 = 3;
/// Then the disk gets nothing new for this long, if there are others.
const SPARED: Duration = Duration::from_secs(60);

/// How long groups take to become durable.
#[derive(Debug, Default)]
pub(super) struct StallDetector(Mutex<StallState>);

#[derive(Debug, Default)]
struct StallState {
    /// When the group that is being written was begun, on the monotonic clock.
    begun: Option<Duration>,
    in_a_row: u32,
    spared_until: Duration,
}

impl StallDetector {
    /// A group is being written from now on.
    pub(super) fn begin(&self, now: Duration) {
        self.state().begun = Some(now);
    }

    /// It is durable, or has failed.
    pub(super) fn end(&self, now: Duration) {
        let mut state = self.state();
        let took = state.begun.take().map_or(Duration::ZERO, |begun| now.saturating_sub(begun));
        state.in_a_row = if took >= STALL { state.in_a_row.saturating_add(1) } else { 0 };
        if state.in_a_row >= IN_A_ROW {
            state.spared_until = now + SPARED;
        }
    }

    /// Whether other disks are the better choice now.
    pub(super) fn is_slow(&self, now: Duration) -> bool {
        let state = self.state();
        now < state.spared_until || state.begun.is_some_and(|begun| now.saturating_sub(begun) >= STALL)
    }

    fn state(&self) -> MutexGuard<'_, StallState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_counts_while_it_lasts_and_several_in_a_row_for_longer() {
        let (stalls, mut now) = (StallDetector::default(), Duration::from_secs(100));
        let mut group = |took: Duration| {
            stalls.begin(now);
            let (before, during) = (stalls.is_slow(now), stalls.is_slow(now + took));
            now += took;
            stalls.end(now);
            (before, during, stalls.is_slow(now))
        };
        assert_eq!(group(Duration::from_millis(20)), (false, false, false));
        assert_eq!(group(STALL), (false, true, false));
        assert_eq!(group(STALL), (false, true, false));
        assert_eq!(group(Duration::from_millis(20)), (false, false, false), "a good one in between");
        assert_eq!((group(STALL).2, group(STALL).2, group(STALL).2), (false, false, true));
        assert!(stalls.is_slow(now + SPARED - Duration::from_millis(1)) && !stalls.is_slow(now + SPARED));
    }
}
