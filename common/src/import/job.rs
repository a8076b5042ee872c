//! Progress of an import that runs in the cluster, and which gateway does which task.
//!
//! The masters only store it: gateways read it, change it with these functions, and write it back by compare-and-set. Leases save work and nothing
//! else depends on them, or on clocks: masters refuse a version that is imported twice.

use super::ImportReport;
use crate::ids::Stamp;
use crate::name::BucketName;
use serde::{Deserialize, Serialize};

/// How long an unresponsive gateway keeps a task, in milliseconds.
const LEASE_MS: u64 = 15_000;
/// Concurrent tasks of one import.
const LEASES_MAX: usize = 64;
/// Failures that are kept by name.
const FAILURES_MAX: usize = 100;
/// Characters of a reason that are kept.
const REASON_MAX: usize = 300;

/// Objects, and their bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Amount {
    /// How many.
    pub objects: u64,
    /// Their bytes, with all versions.
    pub bytes: u64,
}

/// A piece of an import.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImportTask {
    /// Totals what is missing, to estimate how long the import takes.
    Survey,
    /// Copies what is missing of some keys.
    Range {
        /// After this key.
        after: String,
        /// Up to and with this one.
        until: String,
    },
    /// When all others are done: a pass over everything, for what they left, and the report.
    Sweep,
}

/// A task that is not done.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// Which.
    pub task: ImportTask,
    /// The holder: a number that each gateway run picks.
    pub holder: u64,
    /// When another one may take it, in milliseconds since 1970.
    pub until_ms: u64,
}

/// What a gateway can do for an import.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NextTask {
    /// This.
    Take(ImportTask),
    /// A range that begins after this key. The listing of the old store determines where it should end.
    RangeAfter(String),
}

/// An import that runs in the cluster, or has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportJob {
    /// Into which bucket.
    pub bucket: BucketName,
    /// From where, as a URL.
    pub source: String,
    /// When it was started, which distinguishes it from others into the same bucket.
    pub started: Stamp,
    /// When it was stored last. A change of it is refused if that is another stamp by now.
    pub changed: Stamp,
    /// The last key that is in a range; `None`: all are.
    pub cursor: Option<String>,
    /// Tasks that are not done.
    pub leases: Vec<Lease>,
    /// What was missing, once that is known.
    pub to_copy: Option<Amount>,
    /// What was copied so far.
    pub copied: Amount,
    /// Why the last task that ended did not succeed. It is tried again.
    pub problem: Option<String>,
    /// How many objects and settings failed permanently.
    pub failed: u64,
    /// The first hundred of them, each with the reason.
    pub failures: Vec<(String, String)>,
    /// What it came to; `None`: it runs.
    pub report: Option<ImportReport>,
}

impl ImportJob {
    /// One of which nothing is done.
    pub fn new(bucket: BucketName, source: String, started: Stamp) -> ImportJob {
        ImportJob {
            bucket,
            source,
            started,
            changed: started,
            cursor: Some(String::new()),
            leases: vec![Lease { task: ImportTask::Survey, holder: 0, until_ms: 0 }],
            to_copy: None,
            copied: Amount::default(),
            problem: None,
            failed: 0,
            failures: Vec::new(),
            report: None,
        }
    }

    /// The tasks that gateways are at. Here and below, `now_ms` is in milliseconds since 1970.
    pub fn running(&self, now_ms: u64) -> impl Iterator<Item = &ImportTask> {
        self.leases.iter().filter(move |lease| lease.until_ms > now_ms).map(|lease| &lease.task)
    }

    /// What is to be done next, if anything can be now.
    pub fn next_task(&self, now_ms: u64) -> Option<NextTask> {
        if let Some(left) = self.leases.iter().find(|lease| lease.until_ms <= now_ms) {
            return Some(NextTask::Take(left.task.clone()));
        }
        match &self.cursor {
            Some(after) => (self.leases.len() < LEASES_MAX).then(|| NextTask::RangeAfter(after.clone())),
            None => (self.leases.is_empty() && self.report.is_none()).then_some(NextTask::Take(ImportTask::Sweep)),
        }
    }

    /// Gives a task to a gateway. `false`: it is no longer the next task.
    pub fn take(&mut self, task: &ImportTask, holder: u64, now_ms: u64) -> bool {
        match (self.next_task(now_ms), task) {
            (Some(NextTask::Take(next)), _) if next == *task => self.end(task),
            (Some(NextTask::RangeAfter(cursor)), ImportTask::Range { after, until }) if cursor == *after => {
                self.cursor = Some(until.clone());
            }
            _ => return false,
        }
        if *task == ImportTask::Sweep {
            // It tries all of them again.
            (self.failed, self.failures) = (0, Vec::new());
        }
        self.leases.push(Lease { task: task.clone(), holder, until_ms: now_ms + LEASE_MS });
        true
    }

    /// Leaves a task to its gateway for longer. `false`: it has lost it.
    pub fn renew(&mut self, task: &ImportTask, holder: u64, now_ms: u64) -> bool {
        let lease = self.leases.iter_mut().find(|lease| lease.task == *task && lease.holder == holder);
        lease.map(|lease| lease.until_ms = now_ms + LEASE_MS).is_some()
    }

    /// A task is done.
    pub fn end(&mut self, task: &ImportTask) {
        self.leases.retain(|lease| lease.task != *task);
    }

    /// Notes why a task did not succeed.
    pub fn set_problem(&mut self, reason: &str) {
        self.problem = Some(reason.chars().take(REASON_MAX).collect());
    }

    /// Counts something that did not come along.
    pub fn fail(&mut self, name: &str, reason: &str) {
        self.failed += 1;
        if self.failures.len() < FAILURES_MAX {
            self.failures.push((name.to_owned(), reason.chars().take(REASON_MAX).collect()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn job() -> ImportJob {
        ImportJob::new(BucketName::new("photos").unwrap(), String::new(), Stamp(1))
    }

    fn range(after: &str, until: &str) -> ImportTask {
        ImportTask::Range { after: after.to_owned(), until: until.to_owned() }
    }

    #[test]
    fn ranges_follow_each_other_and_the_sweep_waits_for_all() {
        let mut job = job();
        assert!(job.take(&ImportTask::Survey, 1, 5) && !job.take(&ImportTask::Survey, 2, 5));
        assert!(job.take(&range("", "f"), 2, 5) && !job.take(&range("", "g"), 3, 5));
        assert_eq!(job.next_task(5), Some(NextTask::RangeAfter("f".to_owned())));
        job.cursor = None;
        job.end(&ImportTask::Survey);
        assert_eq!(job.next_task(5), None);
        job.end(&range("", "f"));
        assert!(job.take(&ImportTask::Sweep, 1, 5));
        job.end(&ImportTask::Sweep);
        job.report = Some(ImportReport::default());
        assert_eq!(job.next_task(5), None);
    }

    #[test]
    fn the_task_of_a_silent_gateway_goes_to_another() {
        let (mut job, task) = (job(), ImportTask::Survey);
        assert!(job.take(&task, 1, 0) && job.renew(&task, 1, 10));
        assert!(!job.take(&task, 2, LEASE_MS) && job.take(&task, 2, LEASE_MS + 10));
        assert!(!job.renew(&task, 1, LEASE_MS + 10));
        assert_eq!(job.running(LEASE_MS + 10).count(), 1);
    }

    #[test]
    fn all_failures_are_counted_and_the_first_are_named() {
        let mut job = job();
        (0..150).for_each(|_| job.fail("a", &"é".repeat(1000)));
        assert_eq!((job.failed, job.failures.len(), job.failures[0].1.chars().count()), (150, 100, 300));
    }
}
