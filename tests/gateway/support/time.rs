//! Time that stands still until a test moves it, so that no cache, signature or deadline depends on how busy the machine is.

use cairn_common::seam::{Clock, SystemClock};
use futures::future::BoxFuture;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;
use tokio::sync::watch;

/// Where every clock starts, in milliseconds since 1970. It is the machine's time, because a gateway signs its requests to other stores
/// by that.
pub(crate) static START_MS: LazyLock<u64> = LazyLock::new(|| SystemClock::new().wall_ms());

/// Sleeps up to this long are pauses of loops that poll.
const POLL_MAX: Duration = Duration::from_millis(20);
/// Only so that a test which would wait for ever fails instead.
const HANG: Duration = Duration::from_secs(120);

/// See the module. The pause of a polling loop ends by itself, and moves no time.
pub(crate) struct ManualClock {
    now: watch::Sender<Duration>,
    /// When those who sleep want to be woken.
    sleepers: Mutex<Vec<Duration>>,
}

impl ManualClock {
    pub(super) fn new() -> Arc<ManualClock> {
        Arc::new(ManualClock { now: watch::Sender::new(Duration::ZERO), sleepers: Mutex::default() })
    }

    pub(super) fn advance(&self, by: Duration) {
        self.now.send_modify(|now| *now += by);
    }

    /// Waits until somebody sleeps until `until` after the start.
    pub(crate) async fn sleeper(&self, until: Duration) {
        eventually("a sleeper", async || self.sleepers.lock().unwrap().contains(&until)).await;
    }
}

impl Clock for ManualClock {
    fn wall_ms(&self) -> u64 {
        *START_MS + self.monotonic().as_millis() as u64
    }

    fn monotonic(&self) -> Duration {
        *self.now.borrow()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        if duration <= POLL_MAX {
            return Box::pin(tokio::time::sleep(duration));
        }
        let until = self.monotonic() + duration;
        self.sleepers.lock().unwrap().push(until);
        let mut now = self.now.subscribe();
        Box::pin(async move {
            if now.wait_for(|now| *now >= until).await.is_err() {
                // Nobody is left to move the clock.
                std::future::pending().await
            }
        })
    }
}

/// Waits for what happens in the background.
pub(crate) async fn eventually(what: &str, has_happened: impl AsyncFn() -> bool) {
    let poll = async {
        while !has_happened().await {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    tokio::time::timeout(HANG, poll).await.unwrap_or_else(|_| panic!("waited in vain for {what}"));
}
