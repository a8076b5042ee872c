//! Limits the combined transfer rate of several files.
//!
//! Files are slowed where they are read and where they are written, not on the wire: a transfer to a chunkserver that was begun runs at full
//! speed, so that no network timeout mistakes throttling for a fault. The price: bytes flow in bursts of several chunks, and what the replicas of a
//! chunk cost on the wire is not counted.

use crate::ByteSource;
use bytes::Bytes;
use cairn_common::seam::{Clock, SystemClock};
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// Throttles bytes. Clones share one rate.
#[derive(Clone)]
pub struct RateLimiter(Option<Arc<Limit>>);

struct Limit {
    clock: Box<dyn Clock>,
    bytes_per_second: u64,
    /// When everything that was let through has had its time.
    free: Mutex<Duration>,
}

impl RateLimiter {
    /// At most so many bytes each second; `None`: unlimited.
    pub fn new(bytes_per_second: Option<u64>) -> RateLimiter {
        RateLimiter(bytes_per_second.map(|rate| Arc::new(Limit::new(Box::new(SystemClock::new()), rate))))
    }

    /// The limit, if there is one.
    pub fn bytes_per_second(&self) -> Option<u64> {
        self.0.as_ref().map(|limit| limit.bytes_per_second)
    }

    /// Waits until `bytes` more may have flowed. Not cancel-safe: their time has been taken then.
    pub async fn flow(&self, bytes: usize) {
        if let Some(limit) = &self.0 {
            limit.clock.sleep(limit.reserve(bytes as u64)).await;
        }
    }

    /// A source that is read no faster.
    pub fn source<S: ByteSource>(&self, inner: S) -> Paced<S> {
        Paced { pace: self.clone(), inner }
    }
}

impl Limit {
    fn new(clock: Box<dyn Clock>, bytes_per_second: u64) -> Limit {
        Limit { clock, bytes_per_second: bytes_per_second.max(1), free: Mutex::new(Duration::ZERO) }
    }

    /// Takes the time of `bytes`; returns how long to wait until it is over.
    fn reserve(&self, bytes: u64) -> Duration {
        let nanos = u128::from(bytes) * 1_000_000_000 / u128::from(self.bytes_per_second);
        let takes = Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX));
        let now = self.clock.monotonic();
        let mut free = self.free.lock().unwrap_or_else(PoisonError::into_inner);
        *free = now.max(*free).saturating_add(takes);
        free.saturating_sub(now)
    }
}

/// See [`RateLimiter::source`].
pub struct Paced<S> {
    pace: RateLimiter,
    inner: S,
}

impl<S: ByteSource> ByteSource for Paced<S> {
    async fn next(&mut self) -> io::Result<Option<Bytes>> {
        let piece = self.inner.next().await?;
        if let Some(piece) = &piece {
            self.pace.flow(piece.len()).await;
        }
        Ok(piece)
    }

    fn shed_error() -> Option<io::Error> {
        S::shed_error()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::BoxFuture;

    /// A clock that moves only when set.
    struct Stopped(Arc<Mutex<Duration>>);

    impl Clock for Stopped {
        fn wall_ms(&self) -> u64 {
            0
        }

        fn monotonic(&self) -> Duration {
            *self.0.lock().unwrap()
        }

        fn sleep(&self, _duration: Duration) -> BoxFuture<'static, ()> {
            Box::pin(std::future::ready(()))
        }
    }

    #[test]
    fn bytes_wait_for_all_before_them_and_time_without_any_is_not_saved_up() {
        let now = Arc::new(Mutex::new(Duration::ZERO));
        let limit = Limit::new(Box::new(Stopped(Arc::clone(&now))), 1000);
        assert_eq!(limit.reserve(500), Duration::from_millis(500));
        assert_eq!(limit.reserve(1000), Duration::from_millis(1500));
        *now.lock().unwrap() = Duration::from_secs(60);
        assert_eq!(limit.reserve(250), Duration::from_millis(250));
        assert_eq!(limit.reserve(u64::MAX), Duration::from_nanos(u64::MAX).saturating_add(Duration::from_millis(250)));
    }
}
