//! Pure placement: which nodes hold the chunks of a slot, in order of preference.
//!
//! Consistent hashing in its rendezvous form (Thaler and Ravishankar 1998; weighted by Schindelhauer and Schomaker 2005): every
//! node draws a number for every slot from a hash of both, divides it by its weight, and the smallest come first. Zones come
//! before nodes: the next place on a list always goes to a zone that has the fewest places so far. Plain draws miss the wanted
//! shares (by chance; and because a heavy node cannot hold two replicas of one slot), and a change of members must move little
//! more than it has to. So the first places of every list are assigned once per epoch (`assign`), beginning with those of
//! the ring before, and travel with the ring. All places after them are draws.
//!
//! Only integers and the four basic IEEE operations are used, so every process computes the same ring from the same members.
//! See docs/decisions/0003-placement.md for the measurements.

mod assign;
mod augmenting_path;
mod diff;
mod draw;
mod goals;
mod places;

pub use diff::{Movement, movement};
pub(crate) use draw::mix;
pub(crate) use goals::share_out;
pub use places::Places;

use crate::ids::{Epoch, NodeId, Slot};
use crate::limits::{EPOCHS_KEPT_MAX, FRAME_MAX_BYTES, REPLICAS_MAX};
use draw::Candidates;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

/// Bits of a slot number.
pub const SLOT_BITS: u32 = 14;
/// Number of slots. The ring is evaluated once per slot; inventory, repair and progress are per slot as well.
pub const SLOTS: usize = 1 << SLOT_BITS;
/// Leading places of a preference list that are settled: shares at R up to this are exact.
pub const PLACES: usize = 3;
/// Places of each list that are kept once they were drawn; the rest is drawn whenever it is asked for.
pub const KEPT_PLACES: usize = 11;
const _: () = assert!(KEPT_PLACES >= REPLICAS_MAX as usize);

// All rings that are kept go into one answer, and into one row of the masters' state: three bytes a place at most.
const _: () = assert!((EPOCHS_KEPT_MAX + 1) * SLOTS * PLACES * 3 < FRAME_MAX_BYTES / 2);

/// A node as the ring sees it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Member {
    /// The node.
    pub node: NodeId,
    /// Its failure domain.
    pub zone: String,
    /// Configured capacity in any unit that all members share (GiB by convention). 0: in the list, but after all others.
    pub weight: u32,
}

/// The placement algorithm. A ring with another number is refused, never guessed at.
pub const ALGORITHM_SETTLED: u8 = 2;

/// The part of a ring that is stored and sent: members, and what their draws do not say. 49 kB where there are fewer
/// than 128, twice that otherwise.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RingSpec {
    /// Which algorithm places.
    pub algorithm: u8,
    /// Number of this ring.
    pub epoch: Epoch,
    /// Members, by node id.
    pub members: Vec<Member>,
    /// The first places, slot after slot.
    lists: Vec<List>,
}

/// The first places of one slot, as indexes of members.
type List = [u16; PLACES];
/// In a list: there are fewer members with weight than places.
const NOBODY: u16 = u16::MAX;

/// A ring ready for look-ups. Immutable; shared by reference.
#[derive(Debug)]
pub struct Ring {
    spec: RingSpec,
    zones: Vec<u16>,
    zone_count: usize,
    inverses: Vec<u64>,
    /// The start of each slot's list, as member indexes. Empty while no place beyond the settled ones was asked for.
    kept: OnceLock<Vec<OnceLock<[u16; KEPT_PLACES]>>>,
}

/// A ring that cannot be built.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RingError {
    /// Another release placed this ring.
    #[error("placement algorithm {0} is not known to this release")]
    Algorithm(u8),
    /// Members are not sorted by node, or a node is named twice, or first places are missing or not of members.
    #[error("ring of epoch {0} is malformed")]
    Malformed(Epoch),
}

impl RingSpec {
    /// Settles a first ring over `members`. Pure and deterministic; costs milliseconds for a few members, and less than a second
    /// for a hundred.
    pub fn new(epoch: Epoch, members: Vec<Member>) -> RingSpec {
        RingSpec::settled(epoch, members, |_| Vec::new())
    }

    /// Settles the ring that follows this one: as near to it as the new members' shares allow.
    pub fn followed_by(&self, epoch: Epoch, members: Vec<Member>) -> RingSpec {
        RingSpec::settled(epoch, members, |members| {
            let index = |member: &Member| members.binary_search_by_key(&member.node, |member| member.node);
            let now: Vec<u16> =
                self.members.iter().map(|member| index(member).map_or(NOBODY, |index| index as u16)).collect();
            let renamed = |index: u16| now.get(usize::from(index)).copied().unwrap_or(NOBODY);
            self.lists.iter().map(|list| list.map(renamed)).collect()
        })
    }

    /// `old`: the lists to follow, as indexes of the members.
    fn settled(epoch: Epoch, mut members: Vec<Member>, old: impl FnOnce(&[Member]) -> Vec<List>) -> RingSpec {
        members.sort();
        members.dedup_by_key(|member| member.node);
        let zones = zone_indexes(&members);
        let lists = assign::lists(&Candidates { members: &members, zones: &zones }, &old(&members));
        RingSpec { algorithm: ALGORITHM_SETTLED, epoch, members, lists }
    }

    /// The first places of one slot: fewer only where there are fewer members with weight.
    fn first(&self, slot: Slot) -> &[u16] {
        let list = self.lists.get(usize::from(slot.0)).map_or(&[][..], |list| list);
        let given = list.iter().take_while(|index| usize::from(**index) < self.members.len()).count();
        &list[..given]
    }

    /// Whether first places are as [`assign`] makes them.
    fn is_sound(&self) -> bool {
        let weighted = self.members.iter().filter(|member| member.weight > 0).count();
        let sound = |list: &List| {
            let (given, none) = list.split_at(PLACES.min(weighted));
            let distinct = given.iter().enumerate().all(|(at, index)| !given[..at].contains(index));
            let of_members = given.iter().all(|index| usize::from(*index) < self.members.len());
            distinct && of_members && none.iter().all(|index| *index == NOBODY)
        };
        self.lists.len() == SLOTS && self.lists.iter().all(sound)
    }

    /// How many different zones have weight: what "two zones where the ring has them" counts.
    pub fn zone_count(&self) -> usize {
        let weighted = self.members.iter().filter(|member| member.weight > 0);
        weighted.map(|member| &member.zone).collect::<std::collections::BTreeSet<_>>().len()
    }

    /// The zone of a member.
    pub fn zone_of(&self, node: NodeId) -> Option<&str> {
        let index = self.members.binary_search_by_key(&node, |member| member.node).ok()?;
        Some(&self.members[index].zone)
    }

    /// The owners of one slot without building a whole ring: for `apply`, which looks at few slots.
    pub fn owners_of(&self, slot: Slot, replicas: usize) -> Vec<NodeId> {
        let first = self.first(slot);
        let name = |index: &u16| self.members[usize::from(*index)].node;
        if replicas <= first.len() {
            return first[..replicas].iter().map(name).collect();
        }
        let zones = zone_indexes(&self.members);
        let field = Candidates { members: &self.members, zones: &zones };
        let order = field.order(slot, first, &field.inverses(), replicas);
        order.iter().map(name).collect()
    }
}

impl Ring {
    /// Checks a ring. Places are drawn only when they are asked for.
    pub fn new(spec: RingSpec) -> Result<Arc<Ring>, RingError> {
        if spec.algorithm != ALGORITHM_SETTLED {
            return Err(RingError::Algorithm(spec.algorithm));
        }
        let sorted = spec.members.windows(2).all(|pair| pair[0].node < pair[1].node);
        if !sorted || !spec.is_sound() {
            return Err(RingError::Malformed(spec.epoch));
        }
        let zones = zone_indexes(&spec.members);
        let inverses = Candidates { members: &spec.members, zones: &zones }.inverses();
        let zone_count = spec.zone_count();
        Ok(Arc::new(Ring { spec, zones, zone_count, inverses, kept: OnceLock::new() }))
    }

    /// Number of this ring.
    pub fn epoch(&self) -> Epoch {
        self.spec.epoch
    }

    /// What this ring was built from.
    pub fn spec(&self) -> &RingSpec {
        &self.spec
    }

    /// How many different zones have weight.
    pub fn zone_count(&self) -> usize {
        self.zone_count
    }

    /// The first `count` nodes of a slot's list: its owners, for `count` = R.
    pub fn owners(&self, slot: Slot, count: usize) -> impl Iterator<Item = NodeId> + '_ {
        self.places(slot).take(count)
    }

    /// All nodes, in the order in which they should hold, take over, or be asked for the chunks of a slot.
    pub fn places(&self, slot: Slot) -> Places<'_> {
        Places::new(self, slot)
    }

    /// All of [`Ring::places`] at once, which takes a draw for every member.
    pub fn preference(&self, slot: Slot) -> Vec<NodeId> {
        self.places(slot).collect()
    }

    /// Share of all replicas that each node owns at this replica count, counted over the slots, in 0.0 ..= 1.0.
    pub fn shares(&self, replicas: usize) -> BTreeMap<NodeId, f64> {
        let mut counts: BTreeMap<NodeId, usize> = self.spec.members.iter().map(|member| (member.node, 0)).collect();
        let mut total = 0usize;
        for slot in 0..SLOTS as u16 {
            for node in self.owners(Slot(slot), replicas) {
                *counts.entry(node).or_default() += 1;
                total += 1;
            }
        }
        counts.into_iter().map(|(node, count)| (node, count as f64 / total.max(1) as f64)).collect()
    }

    /// Each node's target share of all replicas at this replica count: its weight, as far as zones and distinct nodes allow.
    pub fn wanted_shares(&self, replicas: usize) -> BTreeMap<NodeId, f64> {
        let copies = replicas.min(self.spec.members.len());
        let wanted = goals::targets(&self.spec.members, &self.zones, copies);
        let nodes = self.spec.members.iter().map(|member| member.node);
        nodes.zip(wanted).map(|(node, slots)| (node, slots / copies.max(1) as f64)).collect()
    }

    /// The first `count` places of a slot, as member indexes.
    fn draw(&self, slot: Slot, count: usize) -> Vec<u16> {
        let field = Candidates { members: &self.spec.members, zones: &self.zones };
        field.order(slot, self.spec.first(slot), &self.inverses, count)
    }

    /// The same for [`KEPT_PLACES`], filled up with [`NOBODY`].
    fn kept(&self, slot: Slot) -> &[u16] {
        self.kept.get_or_init(|| vec![OnceLock::new(); SLOTS])[usize::from(slot.0)].get_or_init(|| {
            let drawn = self.draw(slot, KEPT_PLACES);
            std::array::from_fn(|place| drawn.get(place).copied().unwrap_or(NOBODY))
        })
    }
}

fn zone_indexes(members: &[Member]) -> Vec<u16> {
    let names: std::collections::BTreeSet<&str> = members.iter().map(|member| member.zone.as_str()).collect();
    let numbers: BTreeMap<&str, u16> = names.into_iter().zip(0..).collect();
    members.iter().map(|member| numbers[member.zone.as_str()]).collect()
}

#[cfg(test)]
mod tests;
