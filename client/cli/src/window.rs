//! How many bytes of small files are in flight: as many as the line carries in a moment.
//!
//! Calls and chunks have time limits, and are sent again after them. With more in flight than a slow line carries in that time, few would end.

use cairn_common::limits::CALL_TIMEOUT_MS;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Its size at the start. No file takes more, so each fits however far it shrinks.
const MIN_BYTES: usize = 128 << 10;
const MAX_BYTES: usize = 16 << 20;
/// What a file sends beside its bytes, about.
const CALL_BYTES: usize = 512;
/// A file that takes longer shrinks it. Until the first does, it may double once more.
const SLOW: Duration = Duration::from_millis(CALL_TIMEOUT_MS / 10);

/// Each file that is transferred adds its own share to it, or takes that away if it was slow.
#[derive(Debug)]
pub(crate) struct Window {
    free: Semaphore,
    bytes: Mutex<usize>,
    /// So many files fit, however long they are.
    files_min: usize,
}

impl Window {
    pub(crate) fn new(files_min: usize) -> Window {
        Window { free: Semaphore::new(MIN_BYTES), bytes: Mutex::new(MIN_BYTES), files_min }
    }

    /// Waits for the share of a file of `length` bytes. Dropping that leaves the size as it is. Cancel-safe.
    pub(crate) async fn admit(&self, length: usize) -> SemaphorePermit<'_> {
        let share = length.saturating_add(CALL_BYTES).min(*self.bytes() / self.files_min).min(MIN_BYTES);
        self.free.acquire_many(share as u32).await.expect("it is never closed")
    }

    /// The file of `share` `took` so long. One that was skipped or has failed says nothing by being quick.
    pub(crate) fn note(&self, mut share: SemaphorePermit<'_>, took: Duration, was_transferred: bool) {
        let mut bytes = self.bytes();
        if took < SLOW {
            // Tiny files leave most of it unused, and do not show that the line carries more.
            let grows = was_transferred && self.free.available_permits() <= *bytes / 2;
            let more = if grows { share.num_permits().min(MAX_BYTES - *bytes) } else { 0 };
            *bytes += more;
            self.free.add_permits(more);
        } else if let Some(less) = share.split(share.num_permits().min(*bytes - MIN_BYTES)) {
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

    /// Sends 5,000 files through a line that carries one after the other. Returns the longest time of a file, and the most files in flight.
    fn send(window: &Window, bytes_a_second: u32) -> (Duration, usize) {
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
            let (longest, files) = send(&Window::new(8), bytes_a_second);
            assert!(longest < Duration::from_millis(CALL_TIMEOUT_MS / 2) && files >= 8, "{longest:?}, {files} files");
        }
    }

    #[test]
    fn it_does_not_grow_while_it_is_not_used() {
        let window = Window::new(8);
        window.note(window.admit(100).now_or_never().unwrap(), Duration::ZERO, true);
        assert_eq!(*window.bytes(), MIN_BYTES);
    }

    #[test]
    fn it_grows_to_its_bound_and_shrinks_again() {
        let window = Window::new(8);
        assert_eq!(send(&window, 100_000_000).1, MAX_BYTES / (LENGTH + CALL_BYTES));
        send(&window, 32_000);
        assert_eq!((*window.bytes(), window.free.available_permits()), (MIN_BYTES, MIN_BYTES));
    }
}
