//! Levelling: fragments move from the fullest disk of a node to the emptiest.
//!
//! Replicas need none, since any disk with space takes them. A stripe needs as many disks as the node has fragments of it: without levelling, a
//! new disk beside six full ones would make no room at all.
//!
//! Fragments of one stripe that share a disk are moved apart first (C5). Repair may put one beside a fragment that is about to leave the node,
//! and a later table may let that one stay.

use super::Context;
use super::round::RoundError;
use super::walk::{Purpose, SLICE};
use crate::store::volume::Volume;
use cairn_common::chunk::ChunkAddress;
use cairn_common::stripe::StripeId;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Disks whose fill differs by less, in parts of a thousand, are level enough.
const UNEVEN_PERMILLE: u64 = 50;
/// Pauses between rounds that follow a pass in which nothing could move, as where the emptiest disk has every stripe already.
const FRUITLESS_PAUSES: u32 = 10;

/// Live bytes, and what a disk may hold. What was moved away counts as free, though only compaction makes it so.
fn fill(volume: &Volume) -> (u64, u64) {
    (volume.packs().iter().map(|(_, _, live)| live).sum(), volume.report().capacity_bytes)
}

/// Bytes to move from one disk to another, so that neither passes the fill of all. Disks go by their place in `fills`.
fn next_move(fills: &[(u64, u64)], tried: &[usize]) -> Option<(usize, usize, u64)> {
    let permille = |disk: &usize| fills[*disk].0 / (fills[*disk].1 / 1000).max(1);
    let from = (0..fills.len()).filter(|disk| !tried.contains(disk)).max_by_key(permille)?;
    let to = (0..fills.len()).min_by_key(permille)?;
    let (live, capacity) = fills.iter().fold((0, 0), |sum, (live, capacity)| (sum.0 + live, sum.1 + capacity));
    let fair = |disk: usize| (u128::from(fills[disk].1) * u128::from(live) / u128::from(capacity.max(1))) as u64;
    let bytes = fills[from].0.saturating_sub(fair(from)).min(fair(to).saturating_sub(fills[to].0));
    (permille(&from).saturating_sub(permille(&to)) >= UNEVEN_PERMILLE && bytes > 0).then_some((from, to, bytes))
}

impl Context {
    /// Moves fragments until the disks are level, or time is up. Returns the pause before it is worth trying again.
    pub(super) async fn level_disks(&self) -> Result<Duration, RoundError> {
        let takes = |volume: &&Arc<Volume>| volume.is_serving() && !volume.is_draining() && fill(volume).1 > 0;
        let volumes: Vec<Arc<Volume>> = self.store.volumes().iter().filter(takes).cloned().collect();
        let levelled = self.cursors().levelled.take();
        if self.view.coding().is_none() || self.view.orders().rebalance.paused {
            return Ok(Duration::ZERO);
        }
        self.set_fetch_rate();
        let end = self.clock.monotonic() + SLICE;
        // Only with a new pass: two fragments that cannot be moved apart would keep the search going for ever.
        if levelled.is_none() && self.may_share_disks.swap(false, Ordering::SeqCst) {
            // One that hangs is searched when it is back.
            let hanging = self.store.each_volume().filter(|volume| volume.hang().is_some());
            self.cursors().unseparated = volumes.iter().cloned().chain(hanging).map(|volume| volume.id()).collect();
        }
        self.separate_fragments(&volumes, end).await?;
        let levelled = levelled.unwrap_or_default();
        let mut tried = Vec::from_iter((0..volumes.len()).filter(|disk| levelled.contains(&volumes[*disk].id())));
        let mut has_moved = false;
        while self.clock.monotonic() < end
            && volumes.iter().all(|volume| volume.is_serving())
            && let Some((from, to, bytes)) =
                next_move(&Vec::from_iter(volumes.iter().map(|volume| fill(volume))), &tried)
        {
            has_moved |= self.move_fragments((&volumes[from], &volumes[to]), bytes, end).await? > 0;
            tried.extend((self.clock.monotonic() < end).then_some(from));
        }
        if self.clock.monotonic() >= end {
            self.cursors().levelled = Some(tried.into_iter().map(|disk| volumes[disk].id()).collect());
            return Ok(Duration::ZERO);
        }
        Ok(if tried.is_empty() || has_moved { Duration::ZERO } else { self.settings.pause * FRUITLESS_PAUSES })
    }

    /// Gives each fragment that follows another of its stripe on a disk to one that has none, if there is one.
    async fn separate_fragments(&self, volumes: &[Arc<Volume>], end: Duration) -> Result<(), RoundError> {
        let left = self.cursors().unseparated.clone();
        for from in volumes.iter().filter(|volume| left.contains(&volume.id())) {
            let mut walk = self.walk(Purpose::Separate, from, end);
            let mut previous = walk.last.as_ref().and_then(StripeId::of);
            while let Some((address, length)) = walk.next().await? {
                let stripe = StripeId::of(&address);
                if std::mem::replace(&mut previous, stripe) == stripe && stripe.is_some() {
                    // The next pass shows whether it has moved.
                    self.may_share_disks.store(true, Ordering::SeqCst);
                    self.move_apart((address, length), from, volumes).await?;
                }
            }
            if walk.is_finished {
                self.cursors().unseparated.retain(|id| *id != from.id());
            }
        }
        Ok(())
    }

    async fn move_apart(
        &self,
        (address, length): (ChunkAddress, u32),
        from: &Arc<Volume>,
        volumes: &[Arc<Volume>],
    ) -> Result<(), RoundError> {
        let horizon = self.peers.placement(Vec::new()).await?.horizon;
        for to in volumes.iter().filter(|to| to.id() != from.id()) {
            match self.store.move_fragment((from, to.id()), address, horizon).await {
                Ok(false) => {}
                Ok(true) => {
                    self.fetching.spend(u64::from(length)).await;
                    break;
                }
                Err(error) => {
                    tracing::debug!(%address, %error, "a fragment stays on a disk with another of its stripe")
                }
            }
        }
        Ok(())
    }

    /// Returns the bytes that were moved.
    async fn move_fragments(
        &self,
        (from, to): (&Arc<Volume>, &Volume),
        bytes: u64,
        end: Duration,
    ) -> Result<u64, RoundError> {
        let (mut walk, mut moved) = (self.walk(Purpose::Level, from, end), 0);
        while moved < bytes
            && let Some((address, length)) = walk.next().await?
        {
            if !address.is_fragment() {
                continue;
            }
            let horizon = walk.horizon().await?;
            match self.store.move_fragment((from, to.id()), address, horizon).await {
                Ok(false) => {}
                Ok(true) => {
                    moved += u64::from(length);
                    self.fetching.spend(u64::from(length)).await;
                }
                Err(error) => {
                    tracing::debug!(%address, %error, "a fragment stays on a disk that is fuller than another")
                }
            }
        }
        Ok(moved)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_disk_gets_an_equal_part_of_each_other_and_no_more() {
        let mut fills = vec![(700_000, 1_000_000); 6];
        fills.push((0, 1_000_000));
        let mut moved = 0;
        while let Some((from, to, bytes)) = next_move(&fills, &[]) {
            (fills[from].0, fills[to].0, moved) = (fills[from].0 - bytes, fills[to].0 + bytes, moved + bytes);
        }
        assert_eq!((moved, fills), (600_000, vec![(600_000, 1_000_000); 7]));
    }

    #[test]
    fn disks_of_other_sizes_are_level_at_the_same_share() {
        assert_eq!(next_move(&[(500_000, 1_000_000), (2_100_000, 4_000_000)], &[]), None);
    }
}
