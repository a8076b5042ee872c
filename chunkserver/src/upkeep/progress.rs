//! Upkeep's progress, for the masters and for metrics.

use cairn_common::ids::{Epoch, Stamp};
use cairn_common::wire::repair::{ChunkTotals, UpkeepReport};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;

/// Shared by the parts of upkeep and the heartbeat.
#[derive(Debug, Default)]
pub(crate) struct UpkeepProgress {
    report: Mutex<UpkeepReport>,
    /// How often it came into doubt that this node has all its chunks. Changed under the lock of the report.
    doubts: AtomicU64,
    completed: Notify,
}

impl UpkeepProgress {
    /// As it is now.
    pub(crate) fn now(&self) -> UpkeepReport {
        self.lock().clone()
    }

    pub(super) fn change(&self, change: impl FnOnce(&mut UpkeepReport)) {
        change(&mut self.lock());
    }

    /// A volume is gone, and what it held with it: nothing is complete until a round has shown it again.
    pub(crate) fn volume_lost(&self) {
        self.doubt();
        self.change(|upkeep| upkeep.emptied = Epoch(0));
    }

    /// Chunks may be missing: only a round that begins from now on can show that none is.
    pub(crate) fn doubt(&self) {
        self.change(|upkeep| {
            self.doubts.fetch_add(1, Ordering::Relaxed);
            upkeep.complete = Epoch(0);
        });
    }

    /// For [`UpkeepProgress::set_complete`], before a round.
    pub(super) fn doubts(&self) -> u64 {
        self.doubts.load(Ordering::Relaxed)
    }

    /// A round has ended, and found all chunks of this ring here; zero: not all. `doubts`: as they were before it.
    pub(super) fn set_complete(&self, epoch: Epoch, doubts: u64) {
        self.change(|upkeep| {
            let epoch = if doubts == self.doubts() { epoch } else { Epoch(0) };
            if std::mem::replace(&mut upkeep.complete, epoch) == Epoch(0) && epoch > Epoch(0) {
                self.completed.notify_one();
            }
        });
    }

    /// Waits until a round has ended a doubt, which the masters should hear at once. Cancel-safe.
    pub(crate) async fn completed(&self) {
        self.completed.notified().await;
    }

    /// When a pass of collection was stopped; zero: none is.
    pub(super) fn fused(&self) -> Stamp {
        self.lock().fused
    }

    pub(super) fn fetched(&self, length: u32) {
        self.change(|upkeep| upkeep.fetched.add(length));
        metrics::counter!("cairn_upkeep_fetched_bytes_total").increment(u64::from(length));
    }

    pub(super) fn dropped(&self, length: u32) {
        self.change(|upkeep| upkeep.dropped.add(length));
        metrics::counter!("cairn_upkeep_dropped_bytes_total").increment(u64::from(length));
    }

    pub(super) fn collected(&self, length: u32) {
        self.change(|upkeep| upkeep.collected.add(length));
        metrics::counter!("cairn_upkeep_collected_bytes_total").increment(u64::from(length));
    }

    pub(super) fn show(&self, missing: ChunkTotals, foreign: ChunkTotals) {
        self.change(|upkeep| (upkeep.missing, upkeep.foreign) = (missing, foreign));
        metrics::gauge!("cairn_upkeep_missing_chunks").set(missing.chunks as f64);
        metrics::gauge!("cairn_upkeep_foreign_chunks").set(foreign.chunks as f64);
        // There before there is something to count: a rate needs a first value.
        metrics::counter!("cairn_upkeep_fetched_bytes_total").increment(0);
        metrics::counter!("cairn_upkeep_dropped_bytes_total").increment(0);
        metrics::counter!("cairn_upkeep_collected_bytes_total").increment(0);
        metrics::counter!("cairn_upkeep_listed_slots_total").increment(0);
        metrics::counter!("cairn_scrub_bad_total").increment(0);
    }

    fn lock(&self) -> MutexGuard<'_, UpkeepReport> {
        self.report.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_that_began_before_a_doubt_does_not_end_it() {
        let progress = UpkeepProgress::default();
        let before = progress.doubts();
        progress.volume_lost();
        progress.set_complete(Epoch(3), before);
        assert_eq!(progress.now().complete, Epoch(0));
        progress.set_complete(Epoch(3), progress.doubts());
        assert_eq!(progress.now().complete, Epoch(3));
    }
}
