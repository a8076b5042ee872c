//! The placement table of a code: for each group of slots, a node for each fragment number.
//!
//! A fragment's number cannot be its node's place in the ring's list: a node that enters a list would shift all behind it, and five times
//! the necessary data would move. So each table is made from the one before.

use super::{Holder, assign, margin};
use crate::ids::{NodeId, Slot};
use crate::membership::{Membership, VolumeState};
use crate::ring::SLOTS;
use crate::stripe::Code;
use crate::wire::master::Survival;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Rows of a table.
pub(super) const ROWS: usize = 4096;
/// In a table: there are too few disks for this fragment. No node has this id.
pub(super) const NOBODY: NodeId = NodeId(0);

/// A node as the tables see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CodeMember {
    /// The node.
    pub node: NodeId,
    /// Its failure domain.
    pub zone: String,
    /// As in the ring.
    pub weight: u32,
    /// Its disks that take fragments. It holds no more fragments of one stripe.
    pub disks: u8,
}

impl CodeMember {
    /// Those of the newest ring, by node. A disk counts if its node had it at its last start, and it is neither retired nor draining.
    pub fn all(membership: &Membership) -> Vec<CodeMember> {
        let disks = |node: NodeId| {
            let volumes = || membership.nodes.get(&node).into_iter().flat_map(|node| node.volumes.values());
            let last_run = volumes().map(|volume| volume.served).max();
            let serving = volumes().filter(|volume| volume.may_hold_data() && Some(volume.served) == last_run);
            u8::try_from(serving.filter(|volume| volume.state == VolumeState::Live).count()).unwrap_or(u8::MAX)
        };
        let members = membership.ring().into_iter().flat_map(|ring| &ring.members);
        members
            .map(|it| CodeMember { node: it.node, zone: it.zone.clone(), weight: it.weight, disks: disks(it.node) })
            .collect()
    }
}

/// The owners of the fragments of one code.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CodeTable {
    /// Which.
    pub code: Code,
    /// Row after row, a node for each number.
    places: Vec<NodeId>,
    /// The places at the last time when everything was where it belonged: where readers look next, and what a returning node gets back.
    earlier: Vec<NodeId>,
}

impl std::fmt::Debug for CodeTable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CodeTable").field("code", &self.code).finish_non_exhaustive()
    }
}

impl CodeTable {
    /// A first table. Takes some milliseconds for a few members.
    pub fn new(code: Code, members: &[CodeMember]) -> CodeTable {
        CodeTable { code, places: assign::places(code, members, &[], &[]), earlier: Vec::new() }
    }

    /// The table for other members, as near to this one as their shares allow. `is_settled`: all fragments are where this one has them.
    pub fn followed_by(&self, members: &[CodeMember], is_settled: bool) -> CodeTable {
        let places = assign::places(self.code, members, &self.places, &self.earlier);
        let keeps_earlier = places == self.places || !(is_settled || self.earlier.is_empty());
        CodeTable { code: self.code, places, earlier: if keeps_earlier { &self.earlier } else { &self.places }.clone() }
    }

    fn place(&self, places: &[NodeId], slot: Slot, number: u8) -> Option<NodeId> {
        let (width, row) = (usize::from(self.code.width()), usize::from(slot.0) / (SLOTS / ROWS));
        places.chunks_exact(width).nth(row)?.get(usize::from(number)).copied().filter(|node| *node != NOBODY)
    }

    /// The node that should hold a fragment of the stripes of a slot.
    pub fn owner(&self, slot: Slot, number: u8) -> Option<NodeId> {
        self.place(&self.places, slot, number)
    }

    /// All fragments that have an owner, with it.
    pub fn owners(&self, slot: Slot) -> Vec<(u8, NodeId)> {
        self.code.numbers().filter_map(|number| Some((number, self.owner(slot, number)?))).collect()
    }

    /// The fragments that had another owner before, with that one.
    pub fn earlier_owners(&self, slot: Slot) -> Vec<(u8, NodeId)> {
        let earlier = self.code.numbers().filter_map(|number| Some((number, self.place(&self.earlier, slot, number)?)));
        earlier.filter(|(number, node)| self.owner(slot, *number) != Some(*node)).collect()
    }

    pub(super) fn has_owners_of(&self, other: &CodeTable) -> bool {
        self.places == other.places
    }

    /// Whether every fragment has an owner.
    pub fn is_complete(&self) -> bool {
        !self.places.contains(&NOBODY)
    }

    fn rows(&self) -> impl Iterator<Item = &[NodeId]> {
        self.places.chunks_exact(usize::from(self.code.width()))
    }

    /// The most fragments of one stripe that each owner has: it needs so many disks. Reads the whole table.
    pub fn disks_needed(&self) -> BTreeMap<NodeId, u8> {
        let mut needed: BTreeMap<NodeId, u8> = BTreeMap::new();
        for row in self.rows() {
            for owner in row.iter().filter(|owner| **owner != NOBODY) {
                let most = needed.entry(*owner).or_default();
                *most = (*most).max(row.iter().filter(|other| *other == owner).count() as u8);
            }
        }
        needed
    }

    /// Each owner's share of all fragments, in 0.0 ..= 1.0.
    pub fn shares(&self) -> BTreeMap<NodeId, f64> {
        let mut counts: BTreeMap<NodeId, u32> = BTreeMap::new();
        self.places.iter().filter(|owner| **owner != NOBODY).for_each(|owner| *counts.entry(*owner).or_default() += 1);
        counts.into_iter().map(|(owner, count)| (owner, f64::from(count) / self.places.len() as f64)).collect()
    }

    /// The share of all fragments that has another owner in `next`, in 0.0 ..= 1.0.
    pub fn moved_by(&self, next: &CodeTable) -> f64 {
        self.places.iter().zip(&next.places).filter(|(old, new)| old != new).count() as f64
            / self.places.len().max(1) as f64
    }

    /// What every stripe survives if the nodes that `hold` have their fragments. `None`: some have too few already. Takes a few milliseconds.
    pub fn survival(&self, members: &[CodeMember], holds: impl Fn(NodeId) -> bool) -> Option<Survival> {
        let of_row = |row: &[NodeId]| {
            let holders = row.iter().filter(|node| **node != NOBODY && holds(**node));
            margin(self.code, members, &Vec::from_iter(holders.map(|node| Holder { node: *node, volume: None })))
        };
        self.rows().map(of_row).reduce(|least, row| Some(least?.least(row?)))?
    }
}
