//! Backoff between retries, for a webhook that did not accept a bucket's events.

use cairn_common::ids::BucketId;
use cairn_common::limits::{WEBHOOK_RETRY_MAX_MS, WEBHOOK_RETRY_MS};
use std::collections::BTreeMap;
use std::time::Duration;

/// Buckets whose events a webhook did not take: when to try again on the monotonic clock, and after which pause.
#[derive(Debug, Default)]
pub(super) struct WebhookBackoff(BTreeMap<BucketId, (Duration, Duration)>);

impl WebhookBackoff {
    /// Forgets buckets that no longer exist.
    pub(super) fn keep(&mut self, is_there: impl Fn(BucketId) -> bool) {
        self.0.retain(|bucket, _| is_there(*bucket));
    }

    pub(super) fn is_resting(&self, bucket: BucketId, now: Duration) -> bool {
        self.0.get(&bucket).is_some_and(|(until, _)| *until > now)
    }

    /// Records an attempt. One after which some events arrived is like a first failure.
    pub(super) fn note(&mut self, bucket: BucketId, now: Duration, failed: bool, some_arrived: bool) {
        if !failed || some_arrived {
            self.0.remove(&bucket);
        }
        if !failed {
            return;
        }
        let first = Duration::from_millis(WEBHOOK_RETRY_MS);
        let pause = self.0.get(&bucket).map_or(first, |(_, pause)| *pause * 2);
        let pause = pause.min(Duration::from_millis(WEBHOOK_RETRY_MAX_MS));
        self.0.insert(bucket, (now + pause, pause));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_webhook_that_fails_rests_for_longer_each_time_up_to_a_minute() {
        let (mut rests, bucket, mut now) = (WebhookBackoff::default(), BucketId(1), Duration::from_secs(100));
        let mut pauses = Vec::new();
        for _ in 0..8 {
            rests.note(bucket, now, true, false);
            let mut pause = 0;
            while rests.is_resting(bucket, now) {
                (now, pause) = (now + Duration::from_secs(1), pause + 1);
            }
            pauses.push(pause);
        }
        assert_eq!(pauses, [1, 2, 4, 8, 16, 32, 60, 60]);
        assert!(!rests.is_resting(BucketId(2), now), "others are not held up");
        rests.note(bucket, now, true, true);
        assert!(rests.is_resting(bucket, now) && !rests.is_resting(bucket, now + Duration::from_secs(1)));
        rests.note(bucket, now, false, true);
        assert!(!rests.is_resting(bucket, now));
    }
}
