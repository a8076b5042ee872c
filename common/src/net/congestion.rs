//! How many bytes are in flight: as many as the line carries in a moment.
//!
//! Calls and chunks have time limits, and are sent again after them. With more in flight than a slow line carries in that time, few would end.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};

/// The bounds of a [`CongestionWindow`].
#[derive(Clone, Copy, Debug)]
pub struct WindowBounds {
    /// Its size at the start. No transfer takes more, so each fits however far it shrinks.
    pub min_bytes: u32,
    /// It grows no further.
    pub max_bytes: u32,
    /// So many transfers fit, however long they are. At least 1.
    pub transfers_min: usize,
    /// A transfer that takes longer shrinks it. Until the first does, it may double once more.
    pub slow: Duration,
}

/// Each transfer adds its own share to it, or takes that away if it was slow.
#[derive(Debug)]
pub struct CongestionWindow {
    bounds: WindowBounds,
    free: Semaphore,
    bytes: Mutex<usize>,
}

impl CongestionWindow {
    /// One of the smallest size.
    pub fn new(bounds: WindowBounds) -> CongestionWindow {
        let bytes = bounds.min_bytes as usize;
        CongestionWindow { bounds, free: Semaphore::new(bytes), bytes: Mutex::new(bytes) }
    }

    /// Waits for the share of a transfer of `length` bytes, in the order of the calls. Dropping that leaves the size as it is. Cancel-safe.
    pub async fn admit(&self, length: usize) -> SemaphorePermit<'_> {
        let share = length.min(*self.bytes() / self.bounds.transfers_min).min(self.bounds.min_bytes as usize);
        self.free.acquire_many(share as u32).await.expect("it is never closed")
    }

    /// The transfer of `share` `took` so long. One that was skipped or has failed says nothing by being quick.
    pub fn note(&self, mut share: SemaphorePermit<'_>, took: Duration, was_transferred: bool) {
        let mut bytes = self.bytes();
        if took < self.bounds.slow {
            // Tiny transfers leave most of it unused, and do not show that the line carries more.
            let grows = was_transferred && self.free.available_permits() <= *bytes / 2;
            let more = if grows { share.num_permits().min(self.bounds.max_bytes as usize - *bytes) } else { 0 };
            *bytes += more;
            self.free.add_permits(more);
        } else if let Some(less) = share.split(share.num_permits().min(*bytes - self.bounds.min_bytes as usize)) {
            *bytes -= less.num_permits();
            less.forget();
        }
    }

    fn bytes(&self) -> MutexGuard<'_, usize> {
        self.bytes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;
    use std::collections::VecDeque;

    const LENGTH: usize = 16 << 10;
    const MIN_BYTES: usize = 128 << 10;
    const MAX_BYTES: usize = 16 << 20;
    const BOUNDS: WindowBounds = WindowBounds {
        min_bytes: MIN_BYTES as u32,
        max_bytes: MAX_BYTES as u32,
        transfers_min: 8,
        slow: Duration::from_secs(1),
    };

    /// Sends 5,000 files through a line that carries one after the other. Returns the longest time of a file, and the most files in flight.
    fn send(window: &CongestionWindow, bytes_a_second: u32) -> (Duration, usize) {
        let (mut now, mut line, mut most) = (Duration::ZERO, VecDeque::new(), (Duration::ZERO, 0));
        for _ in 0..5_000 {
            line.extend(std::iter::from_fn(|| window.admit(LENGTH).now_or_never()).map(|share| (share, now)));
            now += Duration::from_secs(LENGTH as u64) / bytes_a_second;
            let (share, begun) = line.pop_front().unwrap();
            window.note(share, now - begun, true);
            most = (most.0.max(now - begun), most.1.max(line.len() + 1));
        }
        most
    }

    #[test]
    fn no_call_outlasts_its_limit_on_a_slow_line() {
        for bytes_a_second in [32_000, 125_000, 1_000_000] {
            let (longest, files) = send(&CongestionWindow::new(BOUNDS), bytes_a_second);
            assert!(longest < 5 * BOUNDS.slow && files >= 8, "{longest:?}, {files} files");
        }
    }

    #[test]
    fn it_does_not_grow_while_it_is_not_used() {
        let window = CongestionWindow::new(BOUNDS);
        window.note(window.admit(100).now_or_never().unwrap(), Duration::ZERO, true);
        assert_eq!(*window.bytes(), MIN_BYTES);
    }

    #[test]
    fn it_grows_to_its_bound_and_shrinks_again() {
        let window = CongestionWindow::new(BOUNDS);
        assert_eq!(send(&window, 100_000_000).1, MAX_BYTES / LENGTH);
        send(&window, 32_000);
        assert_eq!((*window.bytes(), window.free.available_permits()), (MIN_BYTES, MIN_BYTES));
    }
}
