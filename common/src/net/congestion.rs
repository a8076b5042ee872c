//! How many bytes are in flight: as many as the line carries in a moment.
//!
//! Calls and chunks have time limits, and are sent again after them. With more in flight than a slow line carries in that time, few would end.

use crate::limits::CHUNK_STALL_MS;
use crate::seam::Clock;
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
    /// What a transfer counts as, however short it is.
    pub transfer_min_bytes: usize,
    /// A transfer that takes longer shrinks it. Until the first does, it may double once more.
    pub slow: Duration,
}

impl WindowBounds {
    /// For the chunks that a client sends or receives, each of which crosses its line `copies` times.
    pub const fn for_chunks(copies: u8) -> WindowBounds {
        WindowBounds {
            // Two chunks: more would all end together, and be lost together.
            min_bytes: copies as u32 * (2 << 20),
            // The client's memory is the real bound.
            max_bytes: 1 << 30,
            transfers_min: copies as usize,
            // Each has a connection, and on a slow line some of many would starve.
            transfer_min_bytes: 256 << 10,
            slow: Duration::from_millis(CHUNK_STALL_MS * 2 / 5),
        }
    }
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

    /// Waits for the turn of a transfer of `length` bytes, in the order of the calls. Cancel-safe.
    pub async fn admit<'a>(&'a self, length: usize, clock: &'a dyn Clock) -> WindowTurn<'a> {
        let share = self.share(length).await;
        WindowTurn { window: self, share, clock, admitted: clock.monotonic() }
    }

    async fn share(&self, length: usize) -> SemaphorePermit<'_> {
        let WindowBounds { min_bytes, transfers_min, transfer_min_bytes, .. } = self.bounds;
        let share = length.max(transfer_min_bytes).min(*self.bytes() / transfers_min).min(min_bytes as usize);
        self.free.acquire_many(share as u32).await.expect("it is never closed")
    }

    fn note(&self, mut share: SemaphorePermit<'_>, took: Duration, was_transferred: bool) {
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

/// The room of one transfer in a [`CongestionWindow`]. Dropping it leaves the window's size as it is.
pub struct WindowTurn<'a> {
    window: &'a CongestionWindow,
    share: SemaphorePermit<'a>,
    clock: &'a dyn Clock,
    pub(super) admitted: Duration,
}

impl WindowTurn<'_> {
    /// The transfer has ended. One that was skipped or has failed says nothing by being quick.
    pub fn end(self, was_transferred: bool) {
        self.window.note(self.share, self.clock.monotonic().saturating_sub(self.admitted), was_transferred);
    }
}

/// How long one transfer has taken.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// Its length.
    pub bytes: u32,
    /// Its time.
    pub took: Duration,
}

impl Pace {
    /// Whether it was more than four times as fast as `other`.
    fn outpaces(self, other: Pace) -> bool {
        // A shorter transfer is not quicker in proportion, since it has the same round trip.
        other.took > self.took * other.bytes.div_ceil(self.bytes.max(1)).max(1) * 4
    }
}

/// The line on which a client receives chunks from all chunkservers.
#[derive(Debug)]
pub struct Downlink {
    /// A read has one turn, with its hedges.
    pub window: CongestionWindow,
    /// The read that has succeeded last.
    last: Mutex<Option<Pace>>,
}

impl Default for Downlink {
    fn default() -> Downlink {
        Downlink { window: CongestionWindow::new(WindowBounds::for_chunks(1)), last: Mutex::default() }
    }
}

impl Downlink {
    /// A read from one node has succeeded.
    pub fn note_success(&self, read: Pace) {
        *self.last.lock().unwrap_or_else(PoisonError::into_inner) = Some(read);
    }

    /// Whether a `pending` read is much slower than the last one to succeed.
    pub fn is_outpaced(&self, pending: Pace) -> bool {
        self.last.lock().unwrap_or_else(PoisonError::into_inner).is_some_and(|last| last.outpaces(pending))
    }
}

/// The line on which a client sends chunks to all chunkservers. Times are those of its monotonic clock.
#[derive(Debug)]
pub struct Uplink {
    pub(super) window: CongestionWindow,
    /// The put that has succeeded last.
    last: Mutex<Option<FinishedPut>>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct FinishedPut {
    pub(super) bytes: u32,
    /// When it began to wait for the window.
    pub(super) asked: Duration,
    pub(super) admitted: Duration,
    pub(super) ended: Duration,
}

impl Default for Uplink {
    fn default() -> Uplink {
        Uplink { window: CongestionWindow::new(WindowBounds::for_chunks(3)), last: Mutex::default() }
    }
}

impl Uplink {
    /// Whether a put that was asked for at `asked`, and is `pending`, waits for something else than the line: a later one was much faster.
    pub fn is_overtaken(&self, asked: Duration, pending: Pace) -> bool {
        self.compare(|last| last.asked, asked, pending)
    }

    /// The same without the time that both have waited for the window.
    pub(super) fn is_overtaken_in_flight(&self, admitted: Duration, pending: Pace) -> bool {
        self.compare(|last| last.admitted, admitted, pending)
    }

    pub(super) fn note_success(&self, put: FinishedPut) {
        *self.last.lock().unwrap_or_else(PoisonError::into_inner) = Some(put);
    }

    fn compare(&self, start_of: fn(FinishedPut) -> Duration, start: Duration, pending: Pace) -> bool {
        let Some(last) = *self.last.lock().unwrap_or_else(PoisonError::into_inner) else { return false };
        let pace = Pace { bytes: last.bytes, took: last.ended.saturating_sub(start_of(last)) };
        start_of(last) >= start && pace.outpaces(pending)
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
        transfer_min_bytes: 0,
        slow: Duration::from_secs(1),
    };

    /// Sends 5,000 files through a line that carries one after the other. Returns the longest time of a file, and the most files in flight.
    fn send(window: &CongestionWindow, bytes_a_second: u32) -> (Duration, usize) {
        let (mut now, mut line, mut most) = (Duration::ZERO, VecDeque::new(), (Duration::ZERO, 0));
        for _ in 0..5_000 {
            line.extend(std::iter::from_fn(|| window.share(LENGTH).now_or_never()).map(|share| (share, now)));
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
    fn a_put_is_overtaken_only_by_a_later_one_that_was_much_faster() {
        let (uplink, at) = (Uplink::default(), Duration::from_millis);
        let is_overtaken = |asked, bytes, ms| uplink.is_overtaken(at(asked), Pace { bytes, took: at(ms) });
        assert!(!is_overtaken(5, 1000, 60_000));
        uplink.note_success(FinishedPut { bytes: 1000, asked: at(5), admitted: at(95), ended: at(105) });
        assert!(uplink.is_overtaken_in_flight(at(95), Pace { bytes: 1000, took: at(41) }));
        assert!(!is_overtaken(6, 1000, 60_000));
        for (bytes, limit_ms) in [(0, 400), (1000, 400), (3000, 1200)] {
            assert!(!is_overtaken(5, bytes, limit_ms) && is_overtaken(5, bytes, limit_ms + 1));
        }
    }

    #[test]
    fn it_does_not_grow_while_it_is_not_used() {
        let window = CongestionWindow::new(BOUNDS);
        window.note(window.share(100).now_or_never().unwrap(), Duration::ZERO, true);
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
