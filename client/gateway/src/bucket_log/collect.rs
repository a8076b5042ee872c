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
        let is_full = sources.bytes + more > LOG_BYTES_MAX;
        if is_new && is_full {
            return Noted::Lost(true);
        }
        let source = sources.all.entry(bucket.clone()).or_default();
        if is_full || source.bytes + more > LOG_SOURCE_BYTES_MAX {
            return Noted::Lost(std::mem::replace(&mut source.lost, true));
        }
        (source.bytes, sources.bytes) = (source.bytes + more, sources.bytes + more);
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
            (source.bytes, sources.bytes) = (source.bytes - batch.text.len(), sources.bytes - batch.text.len());
            source.lost &= !stored;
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
    fn remove(&mut self, bucket: &BucketName) {
        self.bytes -= self.all.remove(bucket).map_or(0, |source| source.bytes);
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
