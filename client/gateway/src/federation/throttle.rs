//! A limit on failed attempts, in bounded memory.
//!
//! Keys share a fixed number of token buckets, by a hash that nobody outside can compute. A flood of keys can therefore neither grow the table nor
//! push a key out of it; a collision only makes the limit stricter.

use crate::limits::Rate;
use cairn_common::seam::Random;
use ring::hmac;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Times are of the monotonic clock.
pub(super) struct Throttle {
    rate: Rate,
    hash_key: hmac::Key,
    /// When each bucket is full again.
    full_at: Mutex<BTreeMap<u16, Duration>>,
}

/// An attempt counts from its start, so that concurrent ones cannot exceed the limit. Dropped, it has failed.
#[must_use]
pub(super) struct Attempt<'a> {
    throttle: &'a Throttle,
    bucket: u16,
}

impl Throttle {
    pub(super) fn new(rate: Rate, random: &dyn Random) -> Throttle {
        let mut key = [0; 32];
        random.fill(&mut key);
        Throttle { rate, hash_key: hmac::Key::new(hmac::HMAC_SHA256, &key), full_at: Mutex::default() }
    }

    /// `None`: too many attempts under this key have failed.
    pub(super) fn attempt(&self, key: &str, now: Duration) -> Option<Attempt<'_>> {
        let hash = hmac::sign(&self.hash_key, key.as_bytes());
        let bucket = u16::from_le_bytes([hash.as_ref()[0], hash.as_ref()[1]]);
        let mut buckets = self.buckets();
        let full_at = buckets.entry(bucket).or_default();
        let later = now.max(*full_at) + self.interval();
        if later > now + self.interval() * self.rate.burst {
            return None;
        }
        *full_at = later;
        Some(Attempt { throttle: self, bucket })
    }

    fn interval(&self) -> Duration {
        Duration::from_millis(self.rate.interval_ms)
    }

    fn buckets(&self) -> MutexGuard<'_, BTreeMap<u16, Duration>> {
        self.full_at.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Attempt<'_> {
    /// It was no wrong guess.
    pub(super) fn refund(self) {
        if let Some(full_at) = self.throttle.buckets().get_mut(&self.bucket) {
            *full_at = full_at.saturating_sub(self.throttle.interval());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::seam::OsRandom;

    #[test]
    fn only_failures_count_and_time_forgives_them() {
        let throttle = Throttle::new(Rate { burst: 3, interval_ms: 1000 }, &OsRandom);
        let at = |seconds| throttle.attempt("ann", Duration::from_secs(seconds));
        (0..10).for_each(|_| at(5).unwrap().refund());
        assert_eq!([5, 5, 5, 5, 6, 6].map(|seconds| at(seconds).is_some()), [true, true, true, false, true, false]);
        assert_eq!((0..10).filter_map(|_| at(1000)).count(), 3);
    }
}
