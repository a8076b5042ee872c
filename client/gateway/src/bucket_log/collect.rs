//! Lines that wait to be stored: bounded, per bucket, in arrival order.

use crate::limits::{LOG_BYTES_MAX, LOG_OBJECT_BYTES, LOG_SOURCE_BYTES_MAX};
use crate::ownership::owner_id;
use cairn_common::ids::TenantId;
use cairn_common::name::BucketName;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;

/// What a bucket with waiting lines takes beside them, in bytes.
const SOURCE_BYTES: usize = 1 << 10;

/// Lines about requests of one day, which become one log.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Batch {
    /// Counted from 1970.
    pub(super) day: u64,
    pub(super) lines: u64,
    /// Without the owner of the bucket.
    text: String,
}

impl Batch {
    /// The log.
    pub(super) fn log(&self, owner: TenantId) -> Vec<u8> {
        let mut log = Vec::with_capacity(self.text.len() + 65 * self.lines as usize);
        for line in self.text.lines() {
            log.extend_from_slice(owner_id(owner).as_bytes());
            log.push(b' ');
            log.extend_from_slice(line.as_bytes());
            log.push(b'\n');
        }
        log
    }
}

/// What waits of one bucket.
#[derive(Default)]
struct Source {
    batches: Vec<Batch>,
    /// Of all its lines, those that are being stored among them.
    bytes: usize,
    /// Rings when there is enough for a log, or no time to wait for more.
    hurry: Arc<Notify>,
    /// Whether it was said that lines are lost.
    lost: bool,
    /// Whose the bucket is, once that is known.
    owner: Option<TenantId>,
}

/// What became of a line.
#[derive(Clone, Debug)]
pub(super) enum Noted {
    /// The first pending line of its bucket: a task must store it, and can be hurried.
    First(Arc<Notify>),
    /// It waits with others.
    Waits,
    /// There is no space for it. `true`: nor was there for the one before it.
    Lost(bool),
}

/// All lines that wait.
#[derive(Default)]
pub(super) struct Waiting(Mutex<Sources>);

#[derive(Default)]
struct Sources {
    all: BTreeMap<BucketName, Source>,
    bytes: usize,
    /// The same by the owner of their bucket. No owner gets more than is still free, so that there is always room for another.
    by_owner: BTreeMap<Option<TenantId>, usize>,
}

impl Waiting {
    fn sources(&self) -> MutexGuard<'_, Sources> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a line about a request that came on `day`.
    pub(super) fn add(&self, bucket: &BucketName, day: u64, line: &str) -> Noted {
        let sources = &mut *self.sources();
        let is_new = !sources.all.contains_key(bucket);
        let bytes = line.len() + 1;
        let more = bytes + if is_new { SOURCE_BYTES } else { 0 };
        let owner = sources.all.get(bucket).and_then(|source| source.owner);
        let is_full = sources.is_over_share(owner, more);
        if is_new && is_full {
            return Noted::Lost(true);
        }
        let source = sources.all.entry(bucket.clone()).or_default();
        if is_full || source.bytes + more > LOG_SOURCE_BYTES_MAX {
            return Noted::Lost(std::mem::replace(&mut source.lost, true));
        }
        (source.bytes, sources.bytes) = (source.bytes + more, sources.bytes + more);
        *sources.by_owner.entry(owner).or_default() += more;
        if source.batches.last().is_none_or(|batch| batch.day != day || batch.text.len() >= LOG_OBJECT_BYTES) {
            source.batches.push(Batch { day, ..Batch::default() });
        }
        if let Some(batch) = source.batches.last_mut() {
            batch.text.push_str(line);
            batch.text.push('\n');
            batch.lines += 1;
            if batch.text.len() >= LOG_OBJECT_BYTES {
                source.hurry.notify_one();
            }
        }
        if is_new { Noted::First(Arc::clone(&source.hurry)) } else { Noted::Waits }
    }

    /// Counts the lines of a bucket against its owner's share. If that has no room for them, they are dropped: returns how many.
    pub(super) fn set_owner(&self, bucket: &BucketName, owner: TenantId) -> u64 {
        let sources = &mut *self.sources();
        let Some(mut source) = sources.remove(bucket) else { return 0 };
        let mut dropped = 0;
        if sources.is_over_share(Some(owner), source.bytes) {
            for batch in std::mem::take(&mut source.batches) {
                (dropped, source.bytes) = (dropped + batch.lines, source.bytes - batch.text.len());
            }
        }
        sources.bytes += source.bytes;
        *sources.by_owner.entry(Some(owner)).or_default() += source.bytes;
        sources.all.insert(bucket.clone(), Source { owner: Some(owner), ..source });
        dropped
    }

    /// Takes all lines of a bucket to be stored. If there are none, the storing task is done.
    pub(super) fn take(&self, bucket: &BucketName) -> Vec<Batch> {
        let mut sources = self.sources();
        let batches = sources.all.get_mut(bucket).map(|source| std::mem::take(&mut source.batches)).unwrap_or_default();
        if batches.is_empty() {
            sources.remove(bucket);
        }
        batches
    }

    /// Lines that were taken are stored, or dropped.
    pub(super) fn done(&self, bucket: &BucketName, batch: &Batch, stored: bool) {
        let sources = &mut *self.sources();
        if let Some(source) = sources.all.get_mut(bucket) {
            source.bytes -= batch.text.len();
            source.lost &= !stored;
            let owner = source.owner;
            sources.free(owner, batch.text.len());
        }
    }

    /// Forgets all lines of a bucket.
    pub(super) fn forget(&self, bucket: &BucketName) {
        self.sources().remove(bucket);
    }

    /// Has everything stored now.
    pub(super) fn hurry(&self) {
        self.sources().all.values().for_each(|source| source.hurry.notify_one());
    }

    /// Buckets of which lines wait.
    pub(super) fn count(&self) -> usize {
        self.sources().all.len()
    }
}

impl Sources {
    fn is_over_share(&self, owner: Option<TenantId>, more: usize) -> bool {
        self.by_owner.get(&owner).unwrap_or(&0) + more > LOG_BYTES_MAX.saturating_sub(self.bytes + more)
    }

    fn remove(&mut self, bucket: &BucketName) -> Option<Source> {
        let source = self.all.remove(bucket)?;
        self.free(source.owner, source.bytes);
        Some(source)
    }

    fn free(&mut self, owner: Option<TenantId>, bytes: usize) {
        self.bytes -= bytes;
        let own = self.by_owner.entry(owner).or_default();
        *own -= bytes;
        if *own == 0 {
            self.by_owner.remove(&owner);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(name: &str) -> BucketName {
        BucketName::new(name).unwrap()
    }

    #[test]
    fn a_log_has_lines_of_one_day_and_of_one_bucket_in_their_order() {
        let waiting = Waiting::default();
        let (one, two) = (name("one"), name("two"));
        assert!(matches!(waiting.add(&one, 1, "a"), Noted::First(_)));
        assert!(matches!(waiting.add(&one, 1, "b"), Noted::Waits));
        assert!(matches!(waiting.add(&two, 1, "x"), Noted::First(_)));
        assert!(matches!(waiting.add(&one, 2, "c"), Noted::Waits));
        let batches = waiting.take(&one);
        let owner = format!("{:064x}", 7);
        let log = |batch: &Batch| String::from_utf8(batch.log(TenantId(7))).unwrap();
        let days: Vec<_> = batches.iter().map(|batch| (batch.day, batch.lines, log(batch))).collect();
        assert_eq!(days, [(1, 2, format!("{owner} a\n{owner} b\n")), (2, 1, format!("{owner} c\n"))]);
        batches.iter().for_each(|batch| waiting.done(&one, batch, true));
        assert_eq!((waiting.take(&one), waiting.count()), (Vec::new(), 1));
        waiting.forget(&two);
        assert_eq!(waiting.sources().bytes, 0);
        assert!(matches!(waiting.add(&one, 2, "d"), Noted::First(_)), "somebody has to store it again");
    }

    #[test]
    fn the_buckets_of_one_tenant_leave_room_for_those_of_another() {
        let waiting = Waiting::default();
        for (number, length) in (0..2000).zip([100_000, 1_000, 1].into_iter().cycle()) {
            let (bucket, line) = (name(&format!("theirs-{number}")), "x".repeat(length));
            waiting.add(&bucket, 1, &line);
            waiting.set_owner(&bucket, TenantId(2));
            for _ in 0..20 {
                waiting.add(&bucket, 1, &line);
            }
        }
        let (ours, line) = (name("ours"), "x".repeat(LOG_OBJECT_BYTES));
        assert!(matches!(waiting.add(&ours, 1, &line), Noted::First(_)));
        assert_eq!(waiting.set_owner(&ours, TenantId(1)), 0);
        assert!(matches!(waiting.add(&ours, 1, &line), Noted::Waits));
    }

    #[test]
    fn lines_that_nobody_takes_are_bounded_and_do_not_displace_those_of_other_buckets() {
        let waiting = Waiting::default();
        let line = "x".repeat(LOG_OBJECT_BYTES / 4);
        let fill = |bucket: &BucketName| {
            let lost = (0..1000).map(|_| waiting.add(bucket, 1, &line)).find(|noted| matches!(noted, Noted::Lost(_)));
            assert!(matches!(lost, Some(Noted::Lost(false))), "the first is told");
            assert!(matches!(waiting.add(bucket, 1, &line), Noted::Lost(true)));
        };
        fill(&name("one"));
        assert!(matches!(waiting.add(&name("two"), 1, &line), Noted::First(_)));
        assert!(waiting.sources().bytes <= LOG_SOURCE_BYTES_MAX + SOURCE_BYTES + line.len() + 1);
        // What is being stored still counts.
        let batches = waiting.take(&name("one"));
        assert!(matches!(waiting.add(&name("one"), 1, &line), Noted::Lost(true)));
        waiting.done(&name("one"), &batches[0], true);
        assert!(matches!(waiting.add(&name("one"), 1, &line), Noted::Waits));
        for number in 0..1000 {
            waiting.add(&name(&format!("other-{number}")), 1, &line);
        }
        assert!(waiting.sources().bytes <= LOG_BYTES_MAX);
    }
}
