//! A round: every slot compared with the masters' references, and what differs repaired.
//!
//! Most slots are as they should be and cost sixteen bytes in groups of sixty-four. Nothing is remembered between rounds but
//! the reports to the masters, so a round that is interrupted, by a restart or a change of the ring, starts over.

use super::Context;
use super::collect::Candidates;
use super::compare::{SlotDiff, SlotRange, combined, difference, differing, groups};
use super::drop_unowned::PlacementVersion;
use super::fetch::FetchOutcome;
use crate::store::index::IndexError;
use cairn_common::backup::pieces;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{Epoch, Slot, Stamp};
use cairn_common::limits::{FETCHES_MAX, INVENTORY_PAGE_MAX, LOST_NAMED_MAX, PLACEMENT_MAX};
use cairn_common::ring::Ring;
use cairn_common::stripe::StripeId;
use cairn_common::wire::chunk::HeldChunk;
use cairn_common::wire::master::MasterError;
use cairn_common::wire::repair::{ChunkTotals, CompareSlots, Placement, Rebalance, ReferencedChunk, SlotsDiff};
use futures::StreamExt as _;
use std::sync::Arc;
use std::time::Duration;

/// A round that did not come to its end.
#[derive(Debug, thiserror::Error)]
pub(super) enum RoundError {
    /// The masters cannot be asked.
    #[error(transparent)]
    Master(#[from] MasterError),
    /// What is held is not known.
    #[error(transparent)]
    Index(#[from] IndexError),
    /// The ring has changed.
    #[error("the ring has changed")]
    Epoch,
}

/// What a round has found so far.
#[derive(Debug, Default)]
pub(super) struct Round {
    epoch: Epoch,
    /// When it began, and the start of the oldest window then.
    began: Stamp,
    horizon: Stamp,
    missing: ChunkTotals,
    foreign: ChunkTotals,
    lost: Vec<ChunkAddress>,
    candidates: Candidates,
    /// Whether the next round will find more that nothing refers to.
    pub(super) more_to_collect: bool,
    /// How long comparing took, without what it led to.
    pub(super) compared: Duration,
}

impl Round {
    /// Whether another round will find more to do.
    pub(super) fn left_something(&self) -> bool {
        self.left_missing() || self.foreign.chunks > 0
    }

    /// Whether this node still lacks chunks that some other may have.
    pub(super) fn left_missing(&self) -> bool {
        self.missing.chunks > 0
    }

    /// Whether a chunk is good on no node.
    pub(super) fn found_lost(&self) -> bool {
        !self.lost.is_empty()
    }
}

impl Context {
    /// Goes once through all slots.
    pub(super) async fn round(&self) -> Result<Round, RoundError> {
        let (Some(ring), Some(membership)) = (self.view.ring(), self.view.membership()) else {
            return Err(RoundError::Epoch);
        };
        let doubts = self.progress.doubts();
        let Placement { stamp: began, horizon, .. } = self.peers.placement(Vec::new()).await?;
        let mut round = Round { epoch: ring.epoch(), began, horizon, ..Round::default() };
        for group in groups(&ring, membership.replicas, &self.view.orders().down) {
            self.group(&ring, group, &mut round).await?;
            self.progress.show(round.missing, round.foreign);
        }
        if self.view.epoch() != round.epoch {
            return Err(RoundError::Epoch);
        }
        let round_ms = self.clock.wall_ms();
        let at_epoch_if = |so: bool| if so { round.epoch } else { Epoch(0) };
        let known = self.progress.now().lost;
        for address in round.lost.iter().filter(|address| !known.contains(address)) {
            tracing::error!(%address, "a referenced chunk is good on no node");
        }
        self.progress.change(|upkeep| {
            upkeep.round_ms = round_ms;
            upkeep.lost = round.lost.clone();
            upkeep.emptied = at_epoch_if(round.foreign.chunks == 0);
        });
        self.progress.set_complete(at_epoch_if(round.missing.chunks == 0), doubts);
        round.more_to_collect = self.collect(std::mem::take(&mut round.candidates), round.began).await?;
        Ok(round)
    }

    async fn group(&self, ring: &Arc<Ring>, group: SlotRange, round: &mut Round) -> Result<(), RoundError> {
        let SlotRange { first, count } = group;
        let begun = self.clock.monotonic();
        let held = self.store.digests(first, u32::from(count)).await?;
        let digest = combined(&held);
        let compared = self.peers.compare(CompareSlots { epoch: round.epoch, first, count, digest }).await?;
        round.compared += self.clock.monotonic().saturating_sub(begun);
        match compared {
            SlotsDiff::Equal => Ok(()),
            SlotsDiff::EpochMismatch(_) => Err(RoundError::Epoch),
            SlotsDiff::Differs(wanted) => {
                for slot in differing(&held, &wanted) {
                    self.slot(ring, slot, round).await?;
                }
                Ok(())
            }
        }
    }

    async fn slot(&self, ring: &Ring, slot: Slot, round: &mut Round) -> Result<(), RoundError> {
        // What is held first: a chunk that comes in between is then missing for a moment, and looked for in vain, instead of
        // unreferenced; and in both cases it is asked about again before anything is done.
        let begun = self.clock.monotonic();
        let held = self.held(slot).await?;
        let references = self.references(slot).await?;
        round.compared += self.clock.monotonic().saturating_sub(begun);
        let (place, coding) = (self.view.position(ring, slot), self.view.coding().unwrap_or_default());
        let mut stripes = references.iter().filter_map(|chunk| StripeId::of(&chunk.address));
        if stripes.any(|stripe| coding.table(stripe.code()).is_none()) {
            // A new code comes without a new ring.
            return Err(RoundError::Epoch);
        }
        let owns = |chunk: &ReferencedChunk| match StripeId::split(&chunk.address) {
            Some((stripe, number)) => coding.owner(stripe, number) == Some(self.view.node()),
            None => usize::from(chunk.copies) > place,
        };
        let SlotDiff { missing, foreign, unreferenced } = difference(held, references, owns);
        round.candidates.note(&unreferenced, round.horizon);
        for batch in missing.chunks(PLACEMENT_MAX) {
            self.fetch_batch(batch, round).await?;
        }
        for batch in foreign.chunks(PLACEMENT_MAX) {
            self.shed_batch(batch, round).await?;
        }
        Ok(())
    }

    async fn fetch_batch(&self, batch: &[ReferencedChunk], round: &mut Round) -> Result<(), RoundError> {
        let Rebalance { paused, bytes_per_second } = self.view.orders().rebalance;
        if paused && batch.iter().all(|chunk| self.view.moves_here(chunk)) {
            batch.iter().for_each(|chunk| round.missing.add(chunk.length));
            return Ok(());
        }
        let configured = self.settings.fetch_bytes_per_second;
        let rate = if bytes_per_second > 0 { bytes_per_second } else { configured };
        self.fetching.set(rate);
        self.progress.change(|upkeep| upkeep.fetch_bytes_per_second = rate);
        let placement = self.peers.placement(batch.iter().map(|chunk| chunk.address).collect()).await?;
        if placement.epoch != round.epoch {
            return Err(RoundError::Epoch);
        }
        let fetching = batch.iter().zip(placement.chunks).filter_map(|(chunk, place)| {
            let place = place.filter(|place| place.owner)?;
            Some(async { (*chunk, self.fetch(*chunk, place.nodes).await) })
        });
        let fetched: Vec<(ReferencedChunk, FetchOutcome)> =
            futures::stream::iter(fetching.collect::<Vec<_>>()).buffer_unordered(FETCHES_MAX).collect().await;
        let mut lost = Vec::new();
        for (chunk, fetched) in fetched {
            match fetched {
                FetchOutcome::Stored => {}
                FetchOutcome::Deferred => round.missing.add(chunk.length),
                // A restored state refers to backups that were removed since. The leader reads the newest back, and replaces it.
                FetchOutcome::Lost if chunk.address.domain == pieces::domain() => {}
                FetchOutcome::Lost => lost.push(chunk.address),
            }
        }
        if !lost.is_empty() && self.view.coding().is_some() {
            lost = self.peers.lost_chunks(lost).await?;
        }
        for address in lost {
            if round.lost.len() < LOST_NAMED_MAX && !round.lost.contains(&address) {
                round.lost.push(address);
            }
        }
        Ok(())
    }

    async fn shed_batch(&self, batch: &[ReferencedChunk], round: &mut Round) -> Result<(), RoundError> {
        let placement = self.peers.placement(batch.iter().map(|chunk| chunk.address).collect()).await?;
        if placement.epoch != round.epoch {
            return Err(RoundError::Epoch);
        }
        let Placement { epoch, stamp, horizon, chunks } = placement;
        let moment = PlacementVersion { epoch, stamp, horizon };
        let shedding = batch.iter().zip(chunks).filter_map(|(chunk, place)| {
            let place = place?;
            Some(async move { (*chunk, self.drop_unowned(*chunk, place, moment).await) })
        });
        let shed: Vec<(ReferencedChunk, bool)> =
            futures::stream::iter(shedding.collect::<Vec<_>>()).buffer_unordered(FETCHES_MAX).collect().await;
        shed.iter().filter(|(_, gone)| !gone).for_each(|(chunk, _)| round.foreign.add(chunk.length));
        Ok(())
    }

    /// All that is held in a slot. Slots are bounded by the size of the cluster.
    async fn held(&self, slot: Slot) -> Result<Vec<HeldChunk>, IndexError> {
        let mut all: Vec<HeldChunk> = Vec::new();
        loop {
            let page = self.store.inventory(slot, all.last().map(|held| held.address)).await?;
            let more = page.len() == INVENTORY_PAGE_MAX;
            all.extend(page);
            if !more {
                return Ok(all);
            }
        }
    }

    async fn references(&self, slot: Slot) -> Result<Vec<ReferencedChunk>, MasterError> {
        let mut all: Vec<ReferencedChunk> = Vec::new();
        loop {
            let page = self.peers.references(slot, all.last().map(|chunk| chunk.address)).await?;
            all.extend(page.references);
            if !page.more {
                return Ok(all);
            }
        }
    }
}
