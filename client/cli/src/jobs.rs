//! How many items a command has in flight.
//!
//! A small file spends its time waiting for syncs, which the masters, the chunkservers and a local file system share among all that wait
//! together. So more of them are in flight than of large ones, unless a number was given.

use crate::platform;
use cairn_common::limits::{CLIENT_TRANSFERS_MAX, INLINE_MAX_BYTES};
use cairn_common::net::{CongestionWindow, WindowBounds};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

const JOBS_DEFAULT: usize = 8;
/// Small files that take the place of one job, at most.
const SMALL_PER_JOB_MAX: usize = 48;
/// Open files that are set aside for each small one: itself, a connection to each replica, and a share of all else.
const OPEN_PER_FILE: usize = 5;
/// Up to this length a file takes the place of two small ones.
const TWO_PLACES_MAX_BYTES: u64 = 256 << 10;
/// Up to this length it takes a third of a job.
pub(crate) const THIRD_OF_JOB_MAX_BYTES: u64 = 1 << 20;
/// What a file sends beside its bytes, about.
pub(crate) const CALL_BYTES: usize = 512;

/// The bound of one command.
#[derive(Debug)]
pub(crate) struct Jobs {
    count: usize,
    /// Of `places`, what a job takes.
    per_job: u32,
    places: Semaphore,
    /// Keeps the files beyond `count` to what the line carries.
    pub(crate) window: CongestionWindow,
    /// To the HTTP API. A file takes one, and a copy two.
    connections: Arc<Semaphore>,
}

impl Jobs {
    /// `given`: by `--jobs`, which holds for files of every length.
    pub(crate) fn new(given: Option<u16>) -> Jobs {
        Jobs::within(given, platform::raise_open_files())
    }

    fn within(given: Option<u16>, open_files_max: usize) -> Jobs {
        let small = (open_files_max / OPEN_PER_FILE / JOBS_DEFAULT).clamp(1, SMALL_PER_JOB_MAX) as u32;
        let (count, per_job) = given.map_or((JOBS_DEFAULT, small), |count| (usize::from(count), 1));
        let connections = Arc::new(Semaphore::new((2 * count).max(CLIENT_TRANSFERS_MAX)));
        Jobs {
            count,
            per_job,
            places: Semaphore::new(count * per_job as usize),
            window: CongestionWindow::new(WindowBounds {
                min_bytes: 128 << 10,
                max_bytes: 16 << 20,
                transfers_min: count,
                transfer_min_bytes: 0,
                slow: Duration::from_secs(1),
            }),
            connections,
        }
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
            Some(..=TWO_PLACES_MAX_BYTES) => self.per_job.min(2),
            Some(..=THIRD_OF_JOB_MAX_BYTES) => self.per_job.div_ceil(3),
            _ => self.per_job,
        };
        self.places.acquire_many(places).await.expect("it is never closed")
    }

    /// Waits until one more file may go through the HTTP API. A file asks once, so none waits while it has a turn. Cancel-safe.
    pub(crate) async fn admit_to_gateway(&self) -> OwnedSemaphorePermit {
        Arc::clone(&self.connections).acquire_owned().await.expect("it is never closed")
    }

    /// The same for a copy, which one gateway may decrypt while another encrypts it again.
    pub(crate) async fn admit_copy_to_gateways(&self) -> SemaphorePermit<'_> {
        self.connections.acquire_many(2).await.expect("it is never closed")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    #[test]
    fn more_small_files_are_in_flight_unless_a_number_is_given() {
        let lengths = [Some(0), Some(16 << 10), Some((16 << 10) + 1), Some(1 << 20), Some((1 << 20) + 1), None];
        let in_flight = |given, open_files_max| {
            lengths.map(|length| {
                let jobs = Jobs::within(given, open_files_max);
                Vec::from_iter(std::iter::from_fn(|| jobs.admit(length).now_or_never())).len()
            })
        };
        assert_eq!(in_flight(None, 4096), [384, 384, 192, 24, 8, 8]);
        assert_eq!(in_flight(None, 1024), [200, 200, 100, 22, 8, 8]);
        assert_eq!(in_flight(None, 256), [48, 48, 24, 24, 8, 8]);
        assert_eq!(in_flight(None, 20), [8; 6]);
        assert_eq!(in_flight(Some(3), 1024), [3; 6]);
    }
}
