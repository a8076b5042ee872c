//! The time that commands bear, and by which things expire.
//!
//! Stamps never go back. If they stood still until a clock that was set back by weeks had caught up, nothing would expire or be freed for as long. So
//! they go on at half speed: everything lasts longer than it should, and the clock still catches up.

use super::TrustedClock;
use crate::server::machine::VisibleStamp;
use cairn_common::seam::Clock;
use futures::future::BoxFuture;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// Stamps that are ahead by no more simply wait for the clock. A restore moves them ahead by less.
pub(crate) const AHEAD_MAX_MS: u64 = 30 * 60_000;

/// The trusted time, unless the newest stamp is far ahead of that.
pub(crate) struct StampClock {
    time: Arc<TrustedClock>,
    newest: Arc<VisibleStamp>,
    /// A time that the stamps had reached, in milliseconds since 1970, and when on the monotonic clock.
    anchor: Mutex<(u64, Duration)>,
}

impl StampClock {
    pub(crate) fn new(time: Arc<TrustedClock>, newest: Arc<VisibleStamp>) -> StampClock {
        let anchor = Mutex::new((0, time.monotonic()));
        StampClock { time, newest, anchor }
    }

    /// The time while the newest stamp is of `newest_ms`.
    pub(super) fn after(&self, newest_ms: u64) -> u64 {
        let wall_ms = self.time.wall_ms();
        if newest_ms <= wall_ms.saturating_add(AHEAD_MAX_MS) {
            return wall_ms;
        }
        let (now, mut anchor) = (self.time.monotonic(), self.anchor.lock().unwrap_or_else(PoisonError::into_inner));
        let passed_ms = u64::try_from(now.saturating_sub(anchor.1).as_millis()).unwrap_or(u64::MAX);
        let running_ms = anchor.0.saturating_add(passed_ms / 2);
        if running_ms < newest_ms {
            *anchor = (newest_ms, now);
        }
        running_ms.max(newest_ms)
    }
}

impl Clock for StampClock {
    fn wall_ms(&self) -> u64 {
        self.after(self.newest.stamp().ms())
    }

    fn monotonic(&self) -> Duration {
        self.time.monotonic()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.time.sleep(duration)
    }
}
