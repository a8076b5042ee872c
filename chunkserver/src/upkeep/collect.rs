//! Garbage collection: removing unreferenced chunks.
//!
//! Two phases. While a round compares, it notes unreferenced chunks that were touched before the oldest window that was open when the round
//! began. When it ends, each is queried again, and removed if at *one* moment nothing refers to it, and, checked under its lock, it was
//! touched before the oldest window open at that moment. From then on nothing can refer to it based on this replica: a receipt for it would
//! be of a window that has touched it, a later write brings the bytes, and a copy by reference needs something that refers to it.
//!
//! Where it is more than a part of the node (the fuse, P7), the masters are first asked which of it was released, because files were deleted or
//! their writer gave up. That is removed, however much it is. The rest waits for an operator if it alone is too much: references may have been lost.
//! Pieces of backups do not count for that, since every backup that is cut off leaves some; but they wait with the rest.
//! An operator is also asked if the rest, pieces included, nearly fills a pass and so hides what comes behind it.
//!
//! Nothing else deletes for want of a reference. No write waits for it: a write that comes in between touches the chunk first
//! and keeps it, or comes after and writes it again.

use super::Context;
use crate::store::volume::{RemoveOutcome, ReplicaTimes};
use cairn_common::backup::pieces;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::Stamp;
use cairn_common::limits::{COLLECT_FUSE_PERCENT, COLLECTED_MAX, PLACEMENT_MAX};
use cairn_common::seam::seeded_bug;
use cairn_common::wire::chunk::HeldChunk;
use cairn_common::wire::master::MasterError;
use cairn_common::wire::repair::ChunkTotals;
use futures::StreamExt as _;

/// Removals at a time. Those on one disk share a sync, and the page that each would fill alone.
const REMOVALS_MAX: usize = 64;

/// A full pass makes no headway with more unexplained chunks than this for each released one.
const CLOGGED_RATIO: usize = 9;

/// What a round found that may be collected.
#[derive(Debug, Default)]
pub(super) struct Candidates {
    /// All of it.
    pub(super) amount: ChunkTotals,
    /// The first of them; the others are the next round's.
    chunks: Vec<(ChunkAddress, u32)>,
}

impl Candidates {
    /// Notes what is old enough.
    pub(super) fn note(&mut self, held: &[HeldChunk], horizon: Stamp) {
        for held in held.iter().filter(|held| held.touched < horizon) {
            self.amount.add(held.length);
            if self.chunks.len() < COLLECTED_MAX {
                self.chunks.push((held.address, held.length));
            }
        }
    }
}

/// Whether a pass may free `candidates` of `live_bytes` without asking why.
fn within_collect_limit(candidates: ChunkTotals, live_bytes: u64) -> bool {
    candidates.bytes.saturating_mul(100) <= live_bytes.saturating_mul(COLLECT_FUSE_PERCENT)
}

/// Chunks with their lengths.
type Chunks = Vec<(ChunkAddress, u32)>;

impl Context {
    /// Collects what a round found; returns whether the next one will find more. `began`: when the round began.
    pub(super) async fn collect(&self, candidates: Candidates, began: Stamp) -> Result<bool, MasterError> {
        let Candidates { amount, chunks } = candidates;
        let orders = self.view.orders();
        self.progress.change(|upkeep| upkeep.unreferenced = amount);
        if chunks.is_empty() {
            // Or an approval would count for whatever comes next.
            self.progress.change(|upkeep| upkeep.fused = Stamp::ZERO);
        }
        if orders.collect_paused || chunks.is_empty() {
            return Ok(false);
        }
        let (live, fused) = (self.live_bytes(), self.progress.fused());
        let is_approved = fused > Stamp::ZERO && orders.collect_approved > fused;
        let is_all = chunks.len() as u64 == amount.chunks;
        if is_approved || within_collect_limit(amount, live) || seeded_bug("no-collect-fuse") {
            self.collect_all(&chunks).await?;
            // What was approved was all of it, in however many passes.
            if is_all {
                self.progress.change(|upkeep| upkeep.fused = Stamp::ZERO);
            }
            return Ok(!is_all);
        }
        let (released, unexplained) = self.explained(chunks).await?;
        self.collect_all(&released).await?;
        let mut left = ChunkTotals::default();
        let of_files = unexplained.iter().filter(|(address, _)| address.domain != pieces::domain());
        of_files.for_each(|(_, length)| left.add(*length));
        // A pass has too few chunks ever to reach the limit of a large node. Unexplained ones stay, until they fill it.
        let is_clogged = !is_all && released.len() * CLOGGED_RATIO < unexplained.len();
        if within_collect_limit(left, live) && !is_clogged {
            // With more to come it is not known yet whether all of that together is too much.
            if is_all {
                self.collect_all(&unexplained).await?;
                self.progress.change(|upkeep| upkeep.fused = Stamp::ZERO);
            }
            return Ok(!is_all);
        }
        if fused == Stamp::ZERO {
            let ChunkTotals { chunks, bytes } = left;
            tracing::warn!(
                chunks,
                bytes,
                "the masters do not know why nothing refers to these chunks: an administrator is asked"
            );
            self.progress.change(|upkeep| upkeep.fused = began);
        }
        Ok(!released.is_empty())
    }

    /// Separates chunks released with their referrers from those that are unreferenced for no known reason. Masters of an earlier release know the
    /// reason for none.
    async fn explained(&self, chunks: Chunks) -> Result<(Chunks, Chunks), MasterError> {
        let (mut released, mut unexplained) = (Vec::new(), Vec::new());
        for batch in chunks.chunks(PLACEMENT_MAX) {
            let known = match self.peers.released(batch.iter().map(|(address, _)| *address).collect()).await {
                Err(MasterError::BadRequest(_)) => vec![false; batch.len()],
                known => known?,
            };
            for (chunk, is_released) in batch.iter().zip(known) {
                if is_released { released.push(*chunk) } else { unexplained.push(*chunk) }
            }
        }
        Ok((released, unexplained))
    }

    async fn collect_all(&self, chunks: &[(ChunkAddress, u32)]) -> Result<(), MasterError> {
        for batch in chunks.chunks(PLACEMENT_MAX) {
            self.collect_batch(batch).await?;
        }
        Ok(())
    }

    async fn collect_batch(&self, batch: &[(ChunkAddress, u32)]) -> Result<(), MasterError> {
        let placement = self.peers.placement(batch.iter().map(|(address, _)| *address).collect()).await?;
        let horizon = if seeded_bug("collect-without-horizon") { Stamp::MAX } else { placement.horizon };
        let unreferenced = batch.iter().zip(&placement.chunks).filter(|(_, place)| place.is_none());
        let removals =
            Vec::from_iter(unreferenced.map(|((address, length), _)| self.collect_one(*address, *length, horizon)));
        futures::stream::iter(removals).buffer_unordered(REMOVALS_MAX).collect::<()>().await;
        Ok(())
    }

    async fn collect_one(&self, address: ChunkAddress, length: u32, horizon: Stamp) {
        let old_enough =
            || Box::new(move |holding: ReplicaTimes| holding.touched < horizon) as crate::store::volume::RemoveIf;
        match self.store.remove(address, old_enough).await {
            Ok(RemoveOutcome::Removed) => {
                self.progress.collected(length);
                self.progress.change(|upkeep| {
                    upkeep.unreferenced.chunks = upkeep.unreferenced.chunks.saturating_sub(1);
                    upkeep.unreferenced.bytes = upkeep.unreferenced.bytes.saturating_sub(u64::from(length));
                });
            }
            Ok(RemoveOutcome::Absent | RemoveOutcome::Kept) => {}
            Err(error) => tracing::warn!(%address, %error, "a chunk that nothing refers to was not removed"),
        }
    }

    /// Bytes of live chunks' records, on all volumes.
    fn live_bytes(&self) -> u64 {
        self.store.volumes().iter().flat_map(|volume| volume.packs()).map(|(_, _, live)| live).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_frees_a_tenth_of_a_node_and_no_more() {
        let bytes = |bytes| ChunkTotals { chunks: 1, bytes };
        assert!(within_collect_limit(bytes(100), 1_000) && !within_collect_limit(bytes(101), 1_000));
        assert!(within_collect_limit(bytes(0), 0) && !within_collect_limit(bytes(1), 0));
        assert!(!within_collect_limit(bytes(u64::MAX), 1 << 40));
    }
}
