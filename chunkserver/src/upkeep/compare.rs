//! What differs between what a node holds and what it should. Pure.

use cairn_common::chunk::ChunkAddress;
use cairn_common::coding::Coding;
use cairn_common::ids::{NodeId, Slot};
use cairn_common::limits::{COMPARED_SLOTS_MAX, COMPARED_SPARSE_SLOTS_MAX, REPLICAS_MAX};
use cairn_common::ring::{Ring, SLOTS};
use cairn_common::stripe::StripeId;
use cairn_common::wire::chunk::{HeldChunk, SlotDigest};
use cairn_common::wire::repair::ReferencedChunk;
use std::collections::BTreeMap;

/// A range of slots that is compared in one call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SlotRange {
    pub(super) first: Slot,
    pub(super) count: u16,
}

impl SlotRange {
    const ALL: SlotRange = SlotRange { first: Slot(0), count: SLOTS as u16 };

    fn slots(self) -> impl Iterator<Item = Slot> {
        (self.first.0..self.first.0 + self.count).map(Slot)
    }

    /// The same slots in ranges of at most `count`.
    pub(super) fn split(self, count: u16) -> impl Iterator<Item = SlotRange> {
        let end = self.first.0 + self.count;
        self.slots().step_by(count.into()).map(move |first| SlotRange { first, count: count.min(end - first.0) })
    }
}

/// Slots in a group of a node: the fewer it owns, the more, so that the calls of all nodes together do not grow with the cluster at first. The
/// masters still read about [`COMPARED_SLOTS_MAX`] for each, those in which it is among the first [`REPLICAS_MAX`].
fn group_length(ring: &Ring, node: NodeId) -> u16 {
    /// A ring knows so many without a draw.
    const PLACES: usize = 3;
    let owned = SlotRange::ALL.slots().filter(|slot| ring.owners(*slot, PLACES).any(|owner| owner == node)).count();
    // One that has left the ring may hold any share.
    let sparseness = (SLOTS * PLACES).checked_div(owned * usize::from(REPLICAS_MAX)).unwrap_or(1);
    (sparseness.max(1) * usize::from(COMPARED_SLOTS_MAX)).min(COMPARED_SPARSE_SLOTS_MAX.into()) as u16
}

/// All groups of a node, those with its most endangered slots first: fewest owners that are up, so that the next failure finds as little as
/// possible with one replica.
pub(super) fn groups(ring: &Ring, node: NodeId, copies: u8, down: &[NodeId]) -> Vec<SlotRange> {
    let owners = |slot| ring.owners(slot, usize::from(copies));
    let owners_up = |slot| owners(slot).filter(|owner| !down.contains(owner)).count();
    let mut groups = Vec::from_iter(SlotRange::ALL.split(group_length(ring, node)));
    if !down.is_empty() {
        groups.sort_by_cached_key(|group| {
            let own = group.slots().filter(|slot| owners(*slot).any(|owner| owner == node));
            own.map(owners_up).min().unwrap_or(usize::MAX)
        });
    }
    groups
}

/// One digest over several slots.
pub(super) fn combined(digests: &[SlotDigest]) -> [u8; 16] {
    let mut all = [0; 16];
    for digest in digests {
        all.iter_mut().zip(digest.digest).for_each(|(sum, byte)| *sum ^= byte);
    }
    all
}

/// The slots in which what is held is not what is wanted.
pub(super) fn differing(held: &[SlotDigest], wanted: &[SlotDigest]) -> Vec<Slot> {
    let by_slot = |digests: &[SlotDigest]| -> BTreeMap<Slot, SlotDigest> {
        digests.iter().map(|digest| (digest.slot, *digest)).collect()
    };
    let (held, wanted) = (by_slot(held), by_slot(wanted));
    let mut slots: Vec<Slot> = held.keys().chain(wanted.keys()).copied().collect();
    slots.sort();
    slots.dedup();
    slots.into_iter().filter(|slot| held.get(slot) != wanted.get(slot)).collect()
}

/// What differs in one slot.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(super) struct SlotDiff {
    /// To be fetched.
    pub(super) missing: Vec<ReferencedChunk>,
    /// Held for others.
    pub(super) foreign: Vec<ReferencedChunk>,
    /// Held, and not referred to.
    pub(super) unreferenced: Vec<HeldChunk>,
}

/// Compares one slot, a stripe fragment by fragment. `owns`: whether the node should hold something.
pub(super) fn difference(
    held: Vec<HeldChunk>,
    references: Vec<ReferencedChunk>,
    owns: impl Fn(&ReferencedChunk) -> bool,
) -> SlotDiff {
    let mut held: BTreeMap<ChunkAddress, HeldChunk> = held.into_iter().map(|held| (held.address, held)).collect();
    let mut difference = SlotDiff::default();
    for reference in references.into_iter().flat_map(ReferencedChunk::pieces) {
        match (held.remove(&reference.address), owns(&reference)) {
            (None, true) => difference.missing.push(reference),
            (Some(_), false) => difference.foreign.push(reference),
            (Some(_), true) | (None, false) => {}
        }
    }
    difference.unreferenced = held.into_values().collect();
    difference
}

/// Splits what a node lacks of one slot into what is restored now, and fragments of stripes that survive another failure even so: as far as the
/// node knows, which is what it lacks itself and who is `down`.
pub(super) fn by_urgency(
    missing: Vec<ReferencedChunk>,
    coding: &Coding,
    down: &[NodeId],
) -> (Vec<ReferencedChunk>, Vec<ReferencedChunk>) {
    let mut lacking: BTreeMap<ChunkAddress, usize> = BTreeMap::new();
    missing.iter().for_each(|chunk| *lacking.entry(chunk.address.form()).or_default() += 1);
    missing.into_iter().partition(|chunk| {
        let Some((stripe, _)) = StripeId::split(&chunk.address) else { return true };
        let is_down = |number: &u8| coding.owner(stripe, *number).is_none_or(|owner| down.contains(&owner));
        lacking[&chunk.address.form()] + stripe.code().numbers().filter(is_down).count()
            >= stripe.code().parity().into()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::{Domain, Epoch, Stamp, VolumeId};
    use cairn_common::ring::{Member, RingSpec};

    fn address(name: &[u8]) -> ChunkAddress {
        ChunkAddress::of(Domain(1), name)
    }

    fn held(name: &[u8]) -> HeldChunk {
        HeldChunk { address: address(name), length: 1, volume: VolumeId(1), touched: Stamp(5) }
    }

    fn reference(name: &[u8], copies: u8) -> ReferencedChunk {
        ReferencedChunk { address: address(name), length: 1, copies }
    }

    fn ring(nodes: u32) -> std::sync::Arc<Ring> {
        let member = |node| Member { node: NodeId(node), zone: format!("z{node}"), weight: 1 };
        Ring::new(RingSpec::new(Epoch(1), (1..=nodes).map(member).collect())).unwrap()
    }

    #[test]
    fn each_chunk_is_missing_foreign_unreferenced_or_as_it_should_be() {
        let found = difference(
            vec![held(b"right"), held(b"foreign"), held(b"nobody's")],
            vec![reference(b"right", 3), reference(b"foreign", 1), reference(b"missing", 2), reference(b"others'", 1)],
            |reference| reference.copies > 1,
        );
        assert_eq!(found.missing, [reference(b"missing", 2)]);
        assert_eq!(found.foreign, [reference(b"foreign", 1)]);
        assert_eq!(found.unreferenced, [held(b"nobody's")]);
    }

    #[test]
    fn a_node_off_the_list_owns_nothing() {
        let found = difference(vec![held(b"a")], vec![reference(b"a", 9), reference(b"b", 9)], |_| false);
        assert_eq!((found.missing.len(), found.foreign.len()), (0, 1));
    }

    #[test]
    fn only_slots_that_differ_are_looked_into() {
        let digest = |slot, names: &[&[u8]]| {
            let mut digest = SlotDigest { slot: Slot(slot), chunks: 0, digest: [0; 16] };
            names.iter().for_each(|name| digest.add(&address(name)));
            digest
        };
        let ours = [digest(1, &[b"a", b"b"]), digest(2, &[b"c"]), digest(3, &[b"d"])];
        let theirs = [digest(1, &[b"b", b"a"]), digest(2, &[b"x"]), digest(4, &[b"e"])];
        assert_eq!(differing(&ours, &theirs), [Slot(2), Slot(3), Slot(4)]);
        assert_eq!(combined(&ours[..1]), combined(&theirs[..1]));
        assert_ne!(combined(&ours), combined(&theirs));
    }

    #[test]
    fn the_larger_the_cluster_the_fewer_calls_a_round_takes() {
        let calls = |nodes, node| groups(&ring(nodes), NodeId(node), 3, &[]).len();
        assert_eq!([1, 3, 9, 40, 200].map(|nodes| calls(nodes, 1)), [256, 256, 256, 64, 16]);
        assert_eq!(calls(3, 4), 256, "it has left the ring");
    }

    #[test]
    fn groups_cover_every_slot_once_and_the_most_endangered_come_first() {
        let ring = ring(40);
        let down = [NodeId(1), NodeId(2), NodeId(3)];
        let groups = groups(&ring, NodeId(4), 3, &down);
        let mut slots: Vec<u16> = groups.iter().flat_map(|group| group.first.0..group.first.0 + group.count).collect();
        slots.sort_unstable();
        assert_eq!(slots, (0..SLOTS as u16).collect::<Vec<_>>());
        let up = |group: &SlotRange| {
            let own = group.slots().filter(|slot| ring.owners(*slot, 3).any(|node| node == NodeId(4)));
            own.map(|slot| ring.owners(slot, 3).filter(|node| !down.contains(node)).count()).min()
        };
        let order: Vec<_> = groups.iter().map(up).collect();
        assert!(order.is_sorted() && order.first() < order.last(), "{order:?}");
    }
}
