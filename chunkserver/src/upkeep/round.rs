//! A round: every slot compared with the masters' references, and what differs repaired.
//!
//! Most slots are as they should be and cost sixteen bytes in groups of sixty-four or more. Nothing is remembered between rounds but
//! hints and the reports to the masters, so a round that is interrupted, by a restart or a change of the ring, starts over.

use super::Context;
use super::collect::Candidates;
use super::compare::{SlotDiff, SlotRange, by_urgency, difference, groups};
use super::drop_unowned::PlacementVersion;
use super::fetch::FetchOutcome;
use super::settle::GroupDiff;
use crate::store::index::IndexError;
use cairn_common::backup::pieces;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{Epoch, Slot, Stamp};
use cairn_common::limits::{FETCHES_MAX, INVENTORY_PAGE_MAX, LIKELY_NODES_MAX, LOST_NAMED_MAX, PLACEMENT_MAX};
use cairn_common::ring::Ring;
use cairn_common::stripe::StripeId;
use cairn_common::wire::chunk::HeldChunk;
use cairn_common::wire::master::MasterError;
use cairn_common::wire::repair::{ChunkTotals, Placement, ReferencedChunk};
use futures::StreamExt as _;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::PoisonError;
use std::time::Duration;

/// Fetches at a time, however many disks the node has: each holds a chunk in memory, and about half of them wait for a sync.
const FETCHES_OF_MANY_DISKS_MAX: usize = 24;

/// Chunks that are looked for on all nodes of a large cluster at a time: the answer has a token for each chunk and node.
const SEARCHED_MAX: usize = 16;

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

/// What became of each chunk of a batch.
type Fetched = Vec<(ReferencedChunk, FetchOutcome)>;

/// What a round has found so far.
#[derive(Debug, Default)]
pub(super) struct Round {
    epoch: Epoch,
    /// When it began, and the start of the oldest window then.
    began: Stamp,
    horizon: Stamp,
    missing: ChunkTotals,
    /// The slots of those.
    deferred_slots: BTreeSet<Slot>,
    /// Missing fragments of stripes that survive another failure, by slot. They are restored when no other stripe waits.
    postponed: BTreeMap<Slot, ChunkTotals>,
    foreign: ChunkTotals,
    lost: Vec<ChunkAddress>,
    candidates: Candidates,
    /// Whether the next round will find more that nothing refers to.
    pub(super) more_to_collect: bool,
    /// How long comparing took, without what it led to.
    pub(super) compared: Duration,
}

impl Round {
    /// A chunk stays missing in this round.
    fn defer(&mut self, chunk: &ReferencedChunk) {
        self.missing.add(chunk.length);
        self.deferred_slots.insert(chunk.address.slot());
    }

    fn missing_so_far(&self) -> ChunkTotals {
        let add = |sum: ChunkTotals, more: &ChunkTotals| ChunkTotals {
            chunks: sum.chunks + more.chunks,
            bytes: sum.bytes + more.bytes,
        };
        self.postponed.values().fold(self.missing, add)
    }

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
        let (doubts, had_hanging_disk) = (self.progress.doubts(), self.store.has_hanging_disk());
        let Placement { stamp: began, horizon, .. } = self.peers.placement(Vec::new()).await?;
        let mut round = Round { epoch: ring.epoch(), began, horizon, ..Round::default() };
        for group in groups(&ring, self.view.node(), membership.replicas, &self.view.orders().down) {
            self.group(&ring, group, &mut round).await?;
            self.progress.show(round.missing_so_far(), round.foreign);
        }
        self.restore_postponed(&ring, &mut round).await?;
        if self.view.epoch() != round.epoch {
            return Err(RoundError::Epoch);
        }
        *self.settled.lock().unwrap_or_else(PoisonError::into_inner) = began;
        let round_ms = self.clock.wall_ms();
        let at_epoch_if = |so: bool| if so { round.epoch } else { Epoch(0) };
        let known = self.progress.now().lost;
        for address in round.lost.iter().filter(|address| !known.contains(address)) {
            tracing::error!(%address, "a referenced chunk is good on no node");
        }
        self.progress.change(|upkeep| {
            upkeep.round_ms = round_ms;
            upkeep.lost = round.lost.clone();
            // What is on a disk that hung at the beginning, at the end or only in between was not seen.
            let has_seen_all = !had_hanging_disk && !self.store.has_hanging_disk() && doubts == self.progress.doubts();
            upkeep.emptied = at_epoch_if(round.foreign.chunks == 0 && has_seen_all);
        });
        self.progress.set_complete(at_epoch_if(round.missing.chunks == 0), doubts);
        self.clear_quarantines(&mut round.candidates, round.horizon).await;
        round.more_to_collect = self.collect(std::mem::take(&mut round.candidates), round.began).await?;
        Ok(round)
    }

    async fn group(&self, ring: &Ring, group: SlotRange, round: &mut Round) -> Result<(), RoundError> {
        let (begun, since) = (self.clock.monotonic(), *self.settled.lock().unwrap_or_else(PoisonError::into_inner));
        let GroupDiff { unexplained, unreferenced } = self.settle(group, round.epoch, since).await?;
        round.compared += self.clock.monotonic().saturating_sub(begun);
        self.note_unreferenced(&unreferenced, round);
        let mut urgent = Vec::new();
        for (slot, counted) in unexplained {
            let (SlotDiff { missing, foreign, unreferenced }, listed) = self.list(ring, slot, round).await?;
            if listed < counted as usize {
                self.store.set_may_have_duplicates(true);
            }
            self.note_unreferenced(&unreferenced, round);
            let (now, later) = by_urgency(missing, &self.view.coding().unwrap_or_default(), &self.view.orders().down);
            later.iter().for_each(|fragment| round.postponed.entry(slot).or_default().add(fragment.length));
            self.fetch_when_many(&mut urgent, now, round).await?;
            for batch in foreign.chunks(PLACEMENT_MAX) {
                self.shed_batch(batch, round).await?;
            }
        }
        self.fetch_batch(&urgent, round).await
    }

    /// Lists the slots again whose fragments could wait, and restores those.
    async fn restore_postponed(&self, ring: &Ring, round: &mut Round) -> Result<(), RoundError> {
        let mut waiting = Vec::new();
        while let Some((slot, _)) = round.postponed.pop_first() {
            let missing = self.list(ring, slot, round).await?.0.missing;
            // The others have had their turn, and are counted.
            let (coding, down) = (self.view.coding().unwrap_or_default(), self.view.orders().down);
            let (now, later) = by_urgency(missing, &coding, &down);
            let was_deferred = |chunk: &ReferencedChunk| round.deferred_slots.contains(&chunk.address.slot());
            let missing = Vec::from_iter(now.into_iter().filter(|chunk| !was_deferred(chunk)).chain(later));
            if self.fetch_when_many(&mut waiting, missing, round).await? {
                self.progress.show(round.missing_so_far(), round.foreign);
            }
        }
        self.fetch_batch(&waiting, round).await?;
        self.progress.show(round.missing, round.foreign);
        Ok(())
    }

    fn note_unreferenced(&self, chunks: &[HeldChunk], round: &mut Round) {
        round.candidates.note(chunks, round.horizon);
        // Those that are not collected by then explain their slots in the next round.
        chunks.iter().for_each(|chunk| self.store.note_unsettled(chunk.address));
    }

    /// What differs in a slot, and how many chunks are held there.
    async fn list(&self, ring: &Ring, slot: Slot, round: &mut Round) -> Result<(SlotDiff, usize), RoundError> {
        // What is held first: a chunk that comes in between is then missing for a moment, and looked for in vain, instead of
        // unreferenced; and in both cases it is asked about again before anything is done.
        let begun = self.clock.monotonic();
        let held = self.held(slot).await?;
        let references = self.references(slot).await?;
        round.compared += self.clock.monotonic().saturating_sub(begun);
        metrics::counter!("cairn_upkeep_listed_slots_total").increment(1);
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
        let listed = held.len();
        Ok((difference(held, references, owns), listed))
    }

    /// Adds chunks to those that are `waiting`, and fetches whole batches: a slot has too few to keep the disks busy. Returns whether it did.
    async fn fetch_when_many(
        &self,
        waiting: &mut Vec<ReferencedChunk>,
        more: Vec<ReferencedChunk>,
        round: &mut Round,
    ) -> Result<bool, RoundError> {
        waiting.extend(more);
        let whole = Vec::from_iter(waiting.drain(..waiting.len() / PLACEMENT_MAX * PLACEMENT_MAX));
        for batch in whole.chunks(PLACEMENT_MAX) {
            self.fetch_batch(batch, round).await?;
        }
        Ok(!whole.is_empty())
    }

    async fn fetch_batch(&self, batch: &[ReferencedChunk], round: &mut Round) -> Result<(), RoundError> {
        let is_paused = self.view.orders().rebalance.paused;
        let (paused, batch): (Vec<ReferencedChunk>, Vec<_>) =
            batch.iter().partition(|chunk| is_paused && self.view.moves_here(chunk));
        paused.iter().for_each(|chunk| round.defer(chunk));
        if batch.is_empty() {
            return Ok(());
        }
        let rate = self.set_fetch_rate();
        self.progress.change(|upkeep| upkeep.fetch_bytes_per_second = rate);
        let fetched = self.fetch_from_anywhere(&batch, round.epoch).await?;
        let (mut lost, mut undecided) = (Vec::new(), Vec::new());
        for (chunk, fetched) in fetched {
            match fetched {
                FetchOutcome::Stored => {}
                FetchOutcome::NotStored => round.defer(&chunk),
                FetchOutcome::Deferred => {
                    round.defer(&chunk);
                    undecided.push(chunk.address);
                }
                // A restored state refers to backups that were removed since. The leader reads the newest back, and replaces it.
                FetchOutcome::Lost if chunk.address.domain == pieces::domain() => {}
                FetchOutcome::Lost => lost.push(chunk.address),
            }
        }
        let (mut lost, known) = (self.chunks_of(lost).await?, self.progress.now().lost);
        // The silence of a node is no sign that a lost chunk is back.
        if !known.is_empty() {
            lost.extend(self.chunks_of(undecided).await?.into_iter().filter(|address| known.contains(address)));
        }
        for address in lost {
            if round.lost.len() < LOST_NAMED_MAX && !round.lost.contains(&address) {
                round.lost.push(address);
            }
        }
        Ok(())
    }

    /// The chunks that these replicas and fragments are of, as far as their forms count.
    async fn chunks_of(&self, pieces: Vec<ChunkAddress>) -> Result<Vec<ChunkAddress>, RoundError> {
        if pieces.is_empty() || self.view.coding().is_none() {
            return Ok(pieces);
        }
        Ok(self.peers.lost_chunks(pieces).await?)
    }

    /// A large cluster is searched as a whole only for the chunks that their likely nodes do not give.
    async fn fetch_from_anywhere(&self, batch: &[ReferencedChunk], epoch: Epoch) -> Result<Fetched, RoundError> {
        let addresses = |chunks: &[ReferencedChunk]| chunks.iter().map(|chunk| chunk.address).collect();
        if self.view.ring().is_none_or(|ring| ring.spec().members.len() <= LIKELY_NODES_MAX) {
            return self.fetch_placed(batch, self.peers.placement_everywhere(addresses(batch)).await?, epoch).await;
        }
        let mut fetched = self.fetch_placed(batch, self.peers.placement(addresses(batch)).await?, epoch).await?;
        let not_found = fetched.extract_if(.., |(_, it)| matches!(it, FetchOutcome::Deferred | FetchOutcome::Lost));
        for searched in Vec::from_iter(not_found.map(|(chunk, _)| chunk)).chunks(SEARCHED_MAX) {
            let placement = self.peers.placement_everywhere(addresses(searched)).await?;
            fetched.extend(self.fetch_placed(searched, placement, epoch).await?);
        }
        Ok(fetched)
    }

    /// Fetches those of the chunks that this node owns by their placement.
    async fn fetch_placed(
        &self,
        batch: &[ReferencedChunk],
        placement: Placement,
        epoch: Epoch,
    ) -> Result<Fetched, RoundError> {
        if placement.epoch != epoch {
            return Err(RoundError::Epoch);
        }
        let fetching = batch.iter().zip(placement.chunks).filter_map(|(chunk, place)| {
            let place = place.filter(|place| place.owner)?;
            Some(async { (*chunk, self.fetch(*chunk, place.nodes).await) })
        });
        let at_once = (4 * self.store.disks()).clamp(FETCHES_MAX, FETCHES_OF_MANY_DISKS_MAX);
        Ok(futures::stream::iter(fetching.collect::<Vec<_>>()).buffer_unordered(at_once).collect().await)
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
