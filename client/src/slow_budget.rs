//! Memory for sources that are slow, so that they keep no fast one waiting for the minutes that a chunk of theirs takes.
//!
//! They hold only what they have brought. When that budget is used up, each waits for its *turn*: a whole chunk of a second one, with which it
//! can finish. So they wait for each other, and never deadlock. One that finds both used up is *parked*: it waits with its bytes in the
//! client's budget.
//!
//! Behind a link that is merely full, the turns come. Behind sources that have stalled they would not, so two kinds of sources are *shed*:
//! - one that stalls in its turn while others wait for theirs, which keeps slow uploads going;
//! - the larger parked ones, if the turns do not come and they have most of the client's budget, which keeps fast uploads going.

use crate::budget::{MemoryBudget, MemoryPermit};
use cairn_common::seam::Clock;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// A source that brings less is slow: 2 MiB a second.
const FAST: Pace = Pace { time: Duration::from_millis(250), bytes: 512 << 10 };
/// A source that brings less has stalled.
const ALIVE: Pace = Pace { time: PATIENCE, bytes: 64 << 10 };
/// The turns do not come if all slow sources together take longer for [`PROGRESS_BYTES`].
const PATIENCE: Duration = Duration::from_secs(5);
const PROGRESS_BYTES: usize = 4 << 20;
/// How often a parked source looks whether it is to be shed.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// See the module.
pub(crate) struct SlowBudget {
    /// The client's.
    fast: MemoryBudget,
    growing: MemoryBudget,
    whole: MemoryBudget,
    queue: Mutex<Queue>,
    clock: Arc<dyn Clock>,
}

/// What is held for a chunk whose bytes are being read.
#[derive(Debug)]
pub(crate) enum Room {
    /// All of it, of the client's budget.
    Fast(MemoryPermit),
    /// The bytes so far.
    Growing(MemoryPermit),
    /// All of it, of the slow sources' budget.
    Slow(MemoryPermit),
}

/// So many bytes in so much time.
#[derive(Clone, Copy)]
pub(crate) struct Pace {
    pub(crate) time: Duration,
    pub(crate) bytes: usize,
}

impl Room {
    /// What a source must bring, or else it [has lagged](SlowBudget::lagged).
    pub(crate) fn pace(&self) -> Option<Pace> {
        match self {
            Room::Fast(_) => Some(FAST),
            Room::Growing(_) => None,
            Room::Slow(_) => Some(ALIVE),
        }
    }
}

/// A source that waits for its turn.
#[derive(Clone, Copy, Default)]
struct Waiter {
    /// What it holds of the client's budget.
    parked_bytes: usize,
    is_sheddable: bool,
}

/// The sums of all waiters, and the progress of those that they wait for.
#[derive(Default)]
struct Queue {
    waiters: usize,
    parked_bytes: usize,
    sheddable: usize,
    sheddable_bytes: usize,
    /// When the slow sources last completed [`PROGRESS_BYTES`], or the queue began.
    progress_at: Duration,
    bytes_since_progress: usize,
}

impl Queue {
    fn join(&mut self, waiter: Waiter, now: Duration) {
        if self.waiters == 0 {
            self.progress_at = now;
        }
        self.waiters += 1;
        self.parked_bytes += waiter.parked_bytes;
        if waiter.is_sheddable {
            self.sheddable += 1;
            self.sheddable_bytes += waiter.parked_bytes;
        }
    }

    fn leave(&mut self, waiter: Waiter) {
        self.waiters -= 1;
        self.parked_bytes -= waiter.parked_bytes;
        if waiter.is_sheddable {
            self.sheddable -= 1;
            self.sheddable_bytes -= waiter.parked_bytes;
        }
    }

    fn brought(&mut self, bytes: usize, now: Duration) {
        self.bytes_since_progress += bytes;
        if self.bytes_since_progress >= PROGRESS_BYTES {
            (self.progress_at, self.bytes_since_progress) = (now, 0);
        }
    }

    /// Whether a sheddable waiter that holds `bytes` is to make room. One of them always holds their average or more.
    fn sheds(&self, bytes: usize, budget_bytes: usize, now: Duration) -> bool {
        let is_stuck = now.saturating_sub(self.progress_at) >= PATIENCE;
        is_stuck && self.parked_bytes > budget_bytes / 2 && bytes >= self.sheddable_bytes / self.sheddable
    }
}

/// Counts in the queue until it is dropped.
struct InQueue<'a>(&'a SlowBudget, Waiter);

impl Drop for InQueue<'_> {
    fn drop(&mut self) {
        self.0.queue().leave(self.1);
    }
}

impl SlowBudget {
    /// Half as large again as the client's budget.
    pub(crate) fn new(fast: &MemoryBudget, clock: Arc<dyn Clock>) -> SlowBudget {
        let (growing, whole) = (MemoryBudget::new(fast.bytes()), MemoryBudget::new(fast.bytes() / 2));
        SlowBudget { fast: fast.clone(), growing, whole, queue: Mutex::default(), clock }
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn join(&self, waiter: Waiter) -> InQueue<'_> {
        self.queue().join(waiter, self.clock.monotonic());
        InQueue(self, waiter)
    }

    /// Room for the `read` bytes of a source, of which `more` have just come. `whole`: what its chunk needs in the end. If the future is dropped,
    /// nothing is held.
    pub(crate) async fn grown(&self, room: Room, more: usize, read: usize, whole: usize) -> Room {
        if !matches!(room, Room::Fast(_)) {
            self.queue().brought(more, self.clock.monotonic());
        }
        let Room::Growing(mut held) = room else { return room };
        if let Some(more) = self.growing.try_hold(read.saturating_sub(held.bytes())) {
            held.merge(more);
            return Room::Growing(held);
        }
        let _in_queue = self.join(Waiter::default());
        Room::Slow(self.whole.hold(whole).await)
    }

    /// The same for a source that has missed the [pace](Room::pace) of its room. Fails only with its
    /// [`shed_error`](crate::ByteSource::shed_error), and then nothing is held.
    pub(crate) async fn lagged(
        &self,
        room: Room,
        read: usize,
        whole: usize,
        shed_error: Option<io::Error>,
    ) -> io::Result<Room> {
        let Room::Fast(mut held) = room else {
            return shed_error.filter(|_| self.queue().waiters > 0).map_or(Ok(room), Err);
        };
        if let Some(growing) = self.growing.try_hold(read) {
            return Ok(Room::Growing(growing));
        }
        held.shrink(read);
        let _in_queue = self.join(Waiter { parked_bytes: held.bytes(), is_sheddable: shed_error.is_some() });
        let crowded_out = async {
            let error = shed_error?;
            let sheds = || self.queue().sheds(held.bytes(), self.fast.bytes(), self.clock.monotonic());
            while !(self.fast.is_exhausted() && sheds()) {
                self.clock.sleep(CHECK_INTERVAL).await;
            }
            Some(error)
        };
        tokio::select! {
            biased;
            turn = self.whole.hold(whole) => Ok(Room::Slow(turn)),
            Some(error) = crowded_out => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::limits::CHUNK_MAX_BYTES;
    use futures::future::{BoxFuture, LocalBoxFuture};
    use futures::{FutureExt as _, poll};
    use std::task::Poll;
    use tokio::sync::watch;

    const CHUNK: usize = CHUNK_MAX_BYTES as usize;

    fn refused() -> Option<io::Error> {
        Some(io::Error::other("shed"))
    }

    struct ManualClock(watch::Sender<Duration>);

    impl Clock for ManualClock {
        fn wall_ms(&self) -> u64 {
            0
        }

        fn monotonic(&self) -> Duration {
            *self.0.borrow()
        }

        fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
            let (until, mut now) = (self.monotonic() + duration, self.0.subscribe());
            Box::pin(async move { drop(now.wait_for(|now| *now >= until).await) })
        }
    }

    /// Three budgets of four chunks each.
    fn budgets() -> (SlowBudget, Arc<ManualClock>) {
        let clock = Arc::new(ManualClock(watch::Sender::new(100 * PATIENCE)));
        (SlowBudget::new(&MemoryBudget::new(0), clock.clone()), clock)
    }

    /// Parked sources, behind others that have all memory for slow ones.
    struct Crowd<'a> {
        parked: Vec<LocalBoxFuture<'a, io::Result<Room>>>,
        ahead: [MemoryPermit; 2],
    }

    impl<'a> Crowd<'a> {
        async fn new(slow: &'a SlowBudget, sizes: &[usize]) -> Crowd<'a> {
            let ahead = [slow.growing.hold(4 * CHUNK).await, slow.whole.hold(4 * CHUNK).await];
            let mut crowd = Crowd { parked: Vec::new(), ahead };
            for read in sizes {
                crowd.park(slow, *read, refused()).await;
            }
            crowd
        }

        async fn park(&mut self, slow: &'a SlowBudget, read: usize, shed_error: Option<io::Error>) {
            let room = Room::Fast(slow.fast.try_hold(CHUNK).unwrap());
            let mut source = slow.lagged(room, read, CHUNK, shed_error).boxed_local();
            assert!(poll!(&mut source).is_pending());
            self.parked.push(source);
        }

        /// The positions of those that are shed after `time`.
        async fn shed_after(&mut self, clock: &ManualClock, time: Duration) -> Vec<usize> {
            clock.0.send_modify(|now| *now += time);
            let mut shed = Vec::new();
            for (position, source) in self.parked.iter_mut().enumerate() {
                if let Poll::Ready(outcome) = poll!(source) {
                    assert_eq!(outcome.unwrap_err().to_string(), "shed");
                    shed.push(position);
                }
            }
            shed
        }
    }

    #[tokio::test]
    async fn slow_sources_hold_what_they_have_brought_and_then_take_turns() {
        let (slow, _) = budgets();
        let mut rooms = Vec::new();
        for _ in 0..16 {
            rooms
                .push(slow.lagged(Room::Fast(slow.fast.hold(CHUNK).await), CHUNK / 4, CHUNK, refused()).await.unwrap());
        }
        assert_eq!((slow.fast.used(), slow.growing.used()), (0, 4 * CHUNK));
        let first = slow.grown(rooms.remove(0), CHUNK / 4, CHUNK / 2, CHUNK).await;
        let second = slow.grown(rooms.remove(0), CHUNK / 4, CHUNK / 2, CHUNK).await;
        assert!(matches!((first, second), (Room::Slow(_), Room::Growing(_))));
    }

    #[tokio::test]
    async fn the_larger_parked_sources_are_shed_until_half_of_the_budget_is_left_to_others() {
        let (slow, clock) = budgets();
        let mut crowd = Crowd::new(&slow, &[CHUNK / 8, CHUNK, CHUNK, CHUNK / 2]).await;
        let mut waiting = std::pin::pin!(slow.fast.hold(4 * CHUNK));
        assert!(poll!(&mut waiting).is_pending());
        assert_eq!(crowd.shed_after(&clock, PATIENCE - CHECK_INTERVAL).await, [0; 0]);
        assert_eq!(crowd.shed_after(&clock, CHECK_INTERVAL).await, [1]);
        drop(crowd);
        assert!(poll!(&mut waiting).is_ready());
        assert_eq!(slow.queue().parked_bytes, 0);
    }

    #[tokio::test]
    async fn no_source_is_shed_while_memory_is_left() {
        let (slow, clock) = budgets();
        let mut crowd = Crowd::new(&slow, &[CHUNK; 3]).await;
        assert_eq!(crowd.shed_after(&clock, 10 * PATIENCE).await, [0; 0]);
    }

    #[tokio::test]
    async fn no_source_is_shed_while_the_slow_ones_make_progress() {
        let (slow, clock) = budgets();
        let mut crowd = Crowd::new(&slow, &[CHUNK; 4]).await;
        for _ in 0..10 {
            slow.queue().brought(PROGRESS_BYTES / 2, clock.monotonic());
            assert_eq!(crowd.shed_after(&clock, PATIENCE / 3).await, [0; 0]);
        }
        slow.queue().brought(PROGRESS_BYTES / 2, clock.monotonic());
        assert_eq!(crowd.shed_after(&clock, PATIENCE).await, [0]);
    }

    #[tokio::test]
    async fn a_source_that_may_not_be_shed_keeps_its_place_and_shields_no_other() {
        let (slow, clock) = budgets();
        let mut crowd = Crowd::new(&slow, &[CHUNK / 2; 3]).await;
        crowd.park(&slow, CHUNK, None).await;
        let mut waiting = std::pin::pin!(slow.fast.hold(4 * CHUNK));
        assert!(poll!(&mut waiting).is_pending());
        assert_eq!(crowd.shed_after(&clock, PATIENCE).await, [0]);
        let Crowd { parked, ahead } = crowd;
        drop(ahead);
        for source in parked.into_iter().skip(1) {
            assert!(matches!(source.await, Ok(Room::Slow(_))));
        }
    }

    #[tokio::test]
    async fn a_source_that_stalls_in_its_turn_is_shed_only_for_one_that_waits() {
        let (slow, _) = budgets();
        let mut room = Room::Slow(slow.whole.hold(4 * CHUNK).await);
        room = slow.lagged(room, 1, CHUNK, refused()).await.unwrap();
        let growing = Room::Growing(slow.growing.hold(4 * CHUNK).await);
        let mut waiting = std::pin::pin!(slow.grown(growing, 1, 4 * CHUNK + 1, CHUNK));
        assert!(poll!(&mut waiting).is_pending());
        room = slow.lagged(room, 1, CHUNK, None).await.unwrap();
        slow.lagged(room, 1, CHUNK, refused()).await.unwrap_err();
        assert!(matches!(waiting.await, Room::Slow(_)));
        assert_eq!(slow.queue().waiters, 0);
    }
}
