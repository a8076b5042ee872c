//! Who reads from a disk next: clients go first, and upkeep reads one chunk at a time between them.
//!
//! Upkeep waits for clients at most twice as long as its last read took. So it keeps a third of a disk that is never idle, fast or slow.

use cairn_common::seam::Clock;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, MutexGuard, watch};

/// Bounds the wait after a read that hung.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// The readers of one disk.
#[derive(Debug, Default)]
pub(super) struct DiskTurns {
    /// Reads of clients that the page cache did not answer.
    clients: watch::Sender<usize>,
    /// How long the last read of upkeep took. Locked during each.
    upkeep: Mutex<Duration>,
}

/// Keeps upkeep waiting until it is dropped.
#[derive(Debug)]
pub(super) struct ClientTurn(Arc<DiskTurns>);

/// Held while upkeep reads a chunk.
pub(crate) struct UpkeepTurn<'a> {
    took: MutexGuard<'a, Duration>,
    clock: &'a dyn Clock,
    begun: Duration,
}

impl DiskTurns {
    /// Never waits.
    pub(super) fn for_client(self: &Arc<Self>) -> ClientTurn {
        self.clients.send_modify(|clients| *clients += 1);
        ClientTurn(Arc::clone(self))
    }

    /// Cancel-safe.
    pub(super) async fn for_upkeep<'a>(&'a self, clock: &'a dyn Clock) -> UpkeepTurn<'a> {
        let (took, mut clients) = (self.upkeep.lock().await, self.clients.subscribe());
        tokio::select! {
            biased;
            _ = clients.wait_for(|clients| *clients == 0) => {}
            () = clock.sleep(WAIT_MAX.min(*took * 2)) => {}
        }
        UpkeepTurn { took, clock, begun: clock.monotonic() }
    }
}

impl Drop for ClientTurn {
    fn drop(&mut self) {
        self.0.clients.send_modify(|clients| *clients -= 1);
    }
}

impl Drop for UpkeepTurn<'_> {
    fn drop(&mut self) {
        *self.took = self.clock.monotonic().saturating_sub(self.begun);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::TestClock;
    use futures::FutureExt as _;

    #[tokio::test]
    async fn upkeep_waits_for_clients_but_keeps_a_third_of_the_disk() {
        let (turns, clock) = (Arc::new(DiskTurns::default()), TestClock::new());
        let read_for = |turn: Option<UpkeepTurn<'_>>, ms| turn.map(|_turn| clock.advance(ms)).is_some();
        assert!(read_for(turns.for_upkeep(&clock).now_or_never(), 20));

        let (client, mut waiting) = (turns.for_client(), Box::pin(turns.for_upkeep(&clock)));
        assert!((&mut waiting).now_or_never().is_none());
        drop(client);
        assert!(read_for(waiting.now_or_never(), 20));

        let (_never_ends, mut waiting) = (turns.for_client(), Box::pin(turns.for_upkeep(&clock)));
        for ms in [39, 1] {
            assert!((&mut waiting).now_or_never().is_none());
            clock.advance(ms);
        }
        assert!(waiting.now_or_never().is_some());
    }
}
