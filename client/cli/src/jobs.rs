//! How many items a command has in flight.
//!
//! A small file spends its time waiting for syncs, which the masters, the chunkservers and a local file system share among all that wait
//! together. So more of them are in flight than of large ones, unless a number was given.

use cairn_common::limits::INLINE_MAX_BYTES;
use tokio::sync::{Semaphore, SemaphorePermit};

const JOBS_DEFAULT: usize = 8;
/// Small files that take the place of one job. With a connection to each replica they stay below the 256 open files of macOS.
const SMALL_PER_JOB: u32 = 6;
/// Up to this length a file takes the place of two small ones.
const MEDIUM_MAX_BYTES: u64 = 1 << 20;

/// The bound of one command.
#[derive(Debug)]
pub(crate) struct Jobs {
    count: usize,
    /// Of `places`, what a job takes.
    per_job: u32,
    places: Semaphore,
}

impl Jobs {
    /// `given`: by `--jobs`, which holds for files of every length.
    pub(crate) fn new(given: Option<u16>) -> Jobs {
        let (count, per_job) = given.map_or((JOBS_DEFAULT, SMALL_PER_JOB), |count| (usize::from(count), 1));
        Jobs { count, per_job, places: Semaphore::new(count * per_job as usize) }
    }

    /// Items at a time, whatever they are.
    pub(crate) fn count(&self) -> usize {
        self.count
    }

    /// Files at a time, if all are small.
    pub(crate) fn files_max(&self) -> usize {
        self.count * self.per_job as usize
    }

    /// Waits for the turn of a file of so many bytes, if that is known. Turns come in the order of the calls. Cancel-safe.
    pub(crate) async fn admit(&self, length: Option<u64>) -> SemaphorePermit<'_> {
        let places = match length {
            Some(..=INLINE_MAX_BYTES) => 1,
            Some(..=MEDIUM_MAX_BYTES) => self.per_job.min(2),
            _ => self.per_job,
        };
        self.places.acquire_many(places).await.expect("it is never closed")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    #[test]
    fn more_small_files_are_in_flight_unless_a_number_is_given() {
        let in_flight = |given, length| {
            let jobs = Jobs::new(given);
            Vec::from_iter(std::iter::from_fn(|| jobs.admit(length).now_or_never())).len()
        };
        let lengths = [Some(0), Some(16 << 10), Some((16 << 10) + 1), Some((1 << 20) + 1), None];
        assert_eq!(lengths.map(|length| in_flight(None, length)), [48, 48, 24, 8, 8]);
        assert_eq!(lengths.map(|length| in_flight(Some(3), length)), [3; 5]);
    }
}
