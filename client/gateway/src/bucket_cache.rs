//! A short-lived cache of a bucket setting.
//!
//! Browsers send an origin with every request of a script, and every upload needs to know whether to encrypt. Without a cache each would
//! cost a request to the masters.

use crate::limits::{REMEMBERED_MAX, REMEMBERED_MS};
use cairn_common::bucket_setting::SettingKind;
use cairn_common::name::BucketName;
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

struct Entries<V> {
    /// Each value, and when it was requested.
    values: BTreeMap<BucketName, (Duration, V)>,
    /// How often one was invalidated.
    invalidations: u64,
}

/// The moment at which a value is requested from the masters.
#[derive(Clone, Copy)]
pub(crate) struct Fetch {
    at: Duration,
    invalidations: u64,
}

/// One setting of a bounded number of buckets. Times are of the monotonic clock.
pub(crate) struct BucketCache<V> {
    entries: Mutex<Entries<V>>,
    capacity: usize,
}

impl<V: Clone> Default for BucketCache<V> {
    fn default() -> BucketCache<V> {
        BucketCache::with_capacity(REMEMBERED_MAX)
    }
}

impl<V: Clone> BucketCache<V> {
    pub(crate) fn with_capacity(capacity: usize) -> BucketCache<V> {
        BucketCache { entries: Mutex::new(Entries { values: BTreeMap::new(), invalidations: 0 }), capacity }
    }

    fn entries(&self) -> MutexGuard<'_, Entries<V>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The value, if it is less than [`REMEMBERED_MS`] old.
    pub(crate) fn fresh(&self, bucket: &BucketName, now: Duration) -> Option<V> {
        self.entries().values.get(bucket).filter(|(at, _)| is_fresh(*at, now)).map(|(_, value)| value.clone())
    }

    /// The value, however old.
    pub(crate) fn last(&self, bucket: &BucketName) -> Option<V> {
        self.entries().values.get(bucket).map(|(_, value)| value.clone())
    }

    /// To be called before the value is requested.
    pub(crate) fn begin_fetch(&self, now: Duration) -> Fetch {
        Fetch { at: now, invalidations: self.entries().invalidations }
    }

    /// The value is not stored if the cache is full of fresh values, or if it may be from before a change that was made meanwhile.
    pub(crate) fn remember(&self, bucket: &BucketName, value: V, fetch: Fetch) {
        let Entries { values, invalidations } = &mut *self.entries();
        if *invalidations != fetch.invalidations {
            return;
        }
        if values.len() >= self.capacity {
            values.retain(|_, (requested, _)| is_fresh(*requested, fetch.at));
        }
        if values.len() < self.capacity {
            values.insert(bucket.clone(), (fetch.at, value));
        }
    }

    pub(crate) fn forget(&self, bucket: &BucketName) {
        let mut entries = self.entries();
        entries.values.remove(bucket);
        entries.invalidations += 1;
    }
}

/// A value of any type of the table of settings.
pub(crate) type AnySetting = Arc<dyn Any + Send + Sync>;

/// A cache for each [setting of the table](cairn_common::bucket_setting).
pub(crate) struct SettingsCache([BucketCache<AnySetting>; SettingKind::ALL.len()]);

impl Default for SettingsCache {
    fn default() -> SettingsCache {
        SettingsCache(std::array::from_fn(|_| BucketCache::default()))
    }
}

impl SettingsCache {
    pub(crate) fn of(&self, kind: SettingKind) -> &BucketCache<AnySetting> {
        &self.0[kind as usize]
    }

    pub(crate) fn forget(&self, bucket: &BucketName) {
        self.0.iter().for_each(|cache| cache.forget(bucket));
    }
}

fn is_fresh(at: Duration, now: Duration) -> bool {
    now.saturating_sub(at) < Duration::from_millis(REMEMBERED_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bucket(number: usize) -> BucketName {
        BucketName::new(format!("bucket-{number}")).unwrap()
    }

    #[test]
    fn answers_are_remembered_shortly_and_not_of_any_number_of_buckets() {
        let kept = BucketCache::default();
        let age = Duration::from_millis(REMEMBERED_MS);
        for number in 0..=REMEMBERED_MAX {
            kept.remember(&bucket(number), true, kept.begin_fetch(Duration::ZERO));
        }
        assert!(kept.fresh(&bucket(0), age - Duration::from_millis(1)).is_some());
        assert!(kept.fresh(&bucket(REMEMBERED_MAX), Duration::ZERO).is_none());
        assert!(kept.fresh(&bucket(0), age).is_none());
        kept.remember(&bucket(REMEMBERED_MAX), true, kept.begin_fetch(age));
        assert!(kept.fresh(&bucket(REMEMBERED_MAX), age).is_some());
        assert_eq!(kept.entries().values.len(), 1);
        kept.forget(&bucket(REMEMBERED_MAX));
        assert!(kept.fresh(&bucket(REMEMBERED_MAX), age).is_none());
    }

    #[test]
    fn an_answer_that_was_requested_before_a_change_is_not_remembered() {
        let (kept, now) = (BucketCache::default(), Duration::ZERO);
        let before = kept.begin_fetch(now);
        kept.forget(&bucket(0));
        kept.remember(&bucket(0), "new", kept.begin_fetch(now));
        kept.remember(&bucket(0), "old", before);
        assert_eq!(kept.fresh(&bucket(0), now), Some("new"));
    }
}
