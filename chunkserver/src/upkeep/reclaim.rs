//! Reclaiming space: packs with little live data are compacted, and a disk that others had filled takes chunks again.

use super::Context;
use crate::store::volume::{Compaction, Volume};
use cairn_common::limits::FREE_PERCENT;
use std::sync::Arc;

/// A pack with at most this share of live bytes, in percent, is worth compacting.
const SPARSE_PERCENT: u64 = 50;
/// The same on a volume that is short of space, and on one that is nearly full.
const SPARSE_WHEN_SHORT_PERCENT: u64 = 75;
const SPARSE_WHEN_FULL_PERCENT: u64 = 90;
/// A volume with less than this share of its space free, in percent, is nearly full.
const NEARLY_FULL_PERCENT: u64 = 10;
/// Bytes below which a pack is left alone: it is still being filled, or hardly anything.
const SMALLEST_BYTES: u64 = 1 << 20;
/// Packs of one disk that are compacted before the next disk has its turn.
const TURN_PACKS: usize = 16;

/// Whether a pack is worth compacting: `written` bytes, of which `live` are of use.
fn is_sparse(written: u64, live: u64, free_percent: u64) -> bool {
    let limit = match free_percent {
        0..NEARLY_FULL_PERCENT => SPARSE_WHEN_FULL_PERCENT,
        free if is_short(free) => SPARSE_WHEN_SHORT_PERCENT,
        _ => SPARSE_PERCENT,
    };
    written >= SMALLEST_BYTES && live.saturating_mul(100) <= written.saturating_mul(limit)
}

/// Whether what was removed is wanted back soon.
fn is_short(free_percent: u64) -> bool {
    free_percent < u64::from(FREE_PERCENT)
}

fn free_percent(volume: &Volume) -> u64 {
    let report = volume.report();
    report.free_bytes / (report.capacity_bytes / 100).max(1)
}

impl Context {
    /// Whether a disk of this node is short of space.
    pub(super) fn is_short_of_room(&self) -> bool {
        self.store.volumes().iter().any(|volume| volume.is_serving() && is_short(free_percent(volume)))
    }

    /// Compacts after each round, and never ends. That may take days, and moves nothing to another disk, so no round waits for it.
    pub(super) async fn keep_reclaiming(&self) {
        loop {
            self.removed.notified().await;
            self.reclaim().await;
        }
    }

    /// Has the space of what was removed reclaimed. Waits for one turn of each disk that lives on its reserve: the tombstones of more
    /// rounds could use up what compaction needs.
    pub(super) async fn begin_reclaiming(&self) {
        for volume in self.store.each_volume().filter(|volume| volume.is_serving() && !volume.has_reserve()) {
            self.compact_some(&volume).await;
        }
        self.removed.notify_one();
    }

    /// Compacts what is worth it, one pack after the other, on the disks in turn.
    pub(super) async fn reclaim(&self) {
        let mut has_more = true;
        while std::mem::take(&mut has_more) {
            for volume in self.store.each_volume() {
                has_more |= self.compact_some(&volume).await;
            }
        }
    }

    /// Begins with the packs that free most for what they cost. Returns whether the disk needs another turn.
    async fn compact_some(&self, volume: &Arc<Volume>) -> bool {
        let _turn = self.compacting.lock().await;
        if let Err(error) = volume.restore_reserve().await {
            tracing::debug!(volume = %volume.id(), %error, "the reserve was not made again");
        }
        let (free, mut sparse, mut dropped) = (free_percent(volume), volume.compactable_packs(), 0);
        // A drain thins all packs alike, and takes what is left in them anyway.
        let may_copy = !volume.is_draining() || !volume.has_reserve();
        sparse.retain(|(_, written, live)| is_sparse(*written, *live, free) && (may_copy || *live == 0));
        sparse.sort_by_key(|(_, written, live)| live.saturating_mul(1000) / written.max(&1));
        // What is copied is read and written once each: in the background, or at the repair rate.
        self.copying.set(if is_short(free) { self.set_fetch_rate() } else { self.scrub_rate(1) });
        let mut unpaid = 0;
        for (pack, written, live) in sparse.into_iter().take_while(|_| volume.is_serving()) {
            self.copying.spend(live + std::mem::take(&mut unpaid)).await;
            let compacted: Arc<Volume> = Arc::clone(volume);
            match self.store.run(move || compacted.compact(pack)).await {
                Ok(Compaction::Dropped { freed_bytes }) => {
                    tracing::info!(volume = %volume.id(), %pack, freed_bytes, "a pack was compacted");
                    self.progress.change(|upkeep| upkeep.compacted_bytes += freed_bytes);
                    // Tombstones that were not known to be needed.
                    unpaid = written.saturating_sub(freed_bytes + live);
                    dropped += 1;
                }
                Ok(Compaction::Kept) => {}
                Err(error) => tracing::warn!(volume = %volume.id(), %pack, %error, "a pack was not compacted"),
            }
            if dropped == TURN_PACKS || (dropped > 0 && !is_short(free) && self.is_short_of_room()) {
                return true;
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_empty_packs_are_compacted_and_nearly_full_ones_where_space_is_short() {
        let mib = 1 << 20;
        assert!(is_sparse(10 * mib, 5 * mib, 20) && !is_sparse(10 * mib, 6 * mib, 20));
        assert!(is_sparse(10 * mib, 7 * mib, 19) && !is_sparse(10 * mib, 8 * mib, 10));
        assert!(is_sparse(10 * mib, 9 * mib, 9) && !is_sparse(10 * mib, 10 * mib, 0));
        assert!(!is_sparse(mib / 2, 0, 0), "it is hardly begun");
    }
}
