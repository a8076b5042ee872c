//! Comparing a group of slots at the cost of what has changed in it.
//!
//! On a cluster in use nearly every slot differs from its references: it has uploads that are not committed yet, and chunks of removed files. The
//! node knows the first and the masters the second. If a slot's digest without those is the wanted one, it lacks nothing and holds nothing for
//! others, and need not be listed. A hint that is lost leaves the digests different, so it only costs the listing.

use super::Context;
use super::compare::{SlotRange, combined, differing};
use super::round::RoundError;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{Epoch, Slot, Stamp};
use cairn_common::limits::{COMPARED_SLOTS_MAX, UNREFERENCED_MAX};
use cairn_common::stripe::StripeId;
use cairn_common::wire::chunk::{HeldChunk, SlotDigest};
use cairn_common::wire::master::MasterError;
use cairn_common::wire::repair::{CompareSlots, GetUnreferenced, SlotsDiff};
use std::collections::BTreeSet;

/// What differs in a group of slots.
#[derive(Debug, Default)]
pub(super) struct GroupDiff {
    /// The slots that must be listed, each with the number of chunks in its digest.
    pub(super) unexplained: Vec<(Slot, u32)>,
    /// What is held in the others, and was not referred to a moment ago.
    pub(super) unreferenced: Vec<HeldChunk>,
}

fn chunks_in(digests: &[SlotDigest], slot: Slot) -> u32 {
    digests.iter().find(|digest| digest.slot == slot).map_or(0, |digest| digest.chunks)
}

/// Compares `held`, without the chunks that are `unreferenced`, with `wanted`.
fn explain(held: &[SlotDigest], wanted: &[SlotDigest], mut unreferenced: Vec<HeldChunk>) -> GroupDiff {
    let mut left = held.to_vec();
    for chunk in &unreferenced {
        let of_slot = left.iter_mut().find(|digest| digest.slot == chunk.address.slot() && digest.chunks > 0);
        of_slot.into_iter().for_each(|digest| digest.remove(&chunk.address));
    }
    left.retain(|digest| digest.chunks > 0 || digest.digest != [0; 16]);
    let unexplained = differing(&left, wanted);
    unreferenced.retain(|chunk| !unexplained.contains(&chunk.address.slot()));
    GroupDiff { unexplained: unexplained.into_iter().map(|slot| (slot, chunks_in(held, slot))).collect(), unreferenced }
}

impl Context {
    /// Compares a group at the ring `epoch`. `since`: when the last whole round began.
    pub(super) async fn settle(&self, group: SlotRange, epoch: Epoch, since: Stamp) -> Result<GroupDiff, RoundError> {
        match self.settle_whole(group, epoch, since).await {
            // Masters of 0.2.0 compare no more at a time.
            Err(RoundError::Master(MasterError::BadRequest(_))) if group.count > COMPARED_SLOTS_MAX => {}
            diff => return diff,
        }
        let mut all = GroupDiff::default();
        for part in group.split(COMPARED_SLOTS_MAX) {
            let GroupDiff { unexplained, unreferenced } = self.settle_whole(part, epoch, since).await?;
            all.unexplained.extend(unexplained);
            all.unreferenced.extend(unreferenced);
        }
        Ok(all)
    }

    async fn settle_whole(&self, group: SlotRange, epoch: Epoch, since: Stamp) -> Result<GroupDiff, RoundError> {
        let mut unsettled = BTreeSet::new();
        let diff = self.compare_group(group, epoch, since, &mut unsettled).await?;
        // A write or a commit between the looks at the two sides hardly comes twice.
        let is_in_use = !unsettled.is_empty() || !diff.unreferenced.is_empty();
        if diff.unexplained.is_empty() || !is_in_use {
            return Ok(diff);
        }
        let again = self.compare_group(group, epoch, since, &mut unsettled).await?;
        let is_left = |slot: Slot| diff.unexplained.iter().any(|(left, _)| *left == slot);
        let explained = again.unreferenced.into_iter().filter(|chunk| is_left(chunk.address.slot()));
        let unexplained = again.unexplained.into_iter().filter(|(slot, _)| is_left(*slot)).collect();
        Ok(GroupDiff { unexplained, unreferenced: diff.unreferenced.iter().copied().chain(explained).collect() })
    }

    /// `unsettled`: the hints that were taken from the store so far.
    async fn compare_group(
        &self,
        SlotRange { first, count }: SlotRange,
        epoch: Epoch,
        since: Stamp,
        unsettled: &mut BTreeSet<ChunkAddress>,
    ) -> Result<GroupDiff, RoundError> {
        unsettled.extend(self.store.take_unsettled(first..Slot(first.0 + count)));
        let held = self.store.kept_digests(first, count).await?;
        let wanted = match self.peers.compare(CompareSlots { epoch, first, count, digest: combined(&held) }).await? {
            SlotsDiff::Equal => return Ok(GroupDiff::default()),
            SlotsDiff::EpochMismatch(_) => return Err(RoundError::Epoch),
            SlotsDiff::Differs(wanted) => wanted,
        };
        let mut slots = differing(&held, &wanted);
        slots.retain(|slot| chunks_in(&held, *slot) > chunks_in(&wanted, *slot));
        if slots.is_empty() {
            return Ok(explain(&held, &wanted, Vec::new()));
        }
        let chunks = unsettled.iter().filter(|it| slots.contains(&it.slot())).take(UNREFERENCED_MAX).copied().collect();
        let pieces = |form: ChunkAddress| StripeId::of(&form).map_or(vec![form], |stripe| stripe.fragments().collect());
        let named = self.peers.unreferenced(GetUnreferenced { slots, since, chunks }).await?;
        let named = BTreeSet::from_iter(named.into_iter().flat_map(pieces));
        Ok(explain(&held, &wanted, self.store.held(named.into_iter().collect()).await?))
    }
}
