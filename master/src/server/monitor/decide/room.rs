//! Free space, and whether the other nodes have enough for what one holds.

use super::{ClusterFacts, SilenceLimits, in_ring};
use cairn_common::ids::NodeId;
use cairn_common::membership::{Membership, Node, VolumeState};

/// Space on the disks of the nodes in the ring that are up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DiskRoom {
    /// What they can still take, in bytes.
    pub(crate) free: u64,
    /// What they can hold, in bytes.
    pub(crate) capacity: u64,
    /// What they have removed since each of them started, because nothing refers to it, in bytes.
    pub(crate) collected: u64,
}

impl DiskRoom {
    /// As last reported. `None`: a node has not reported yet, or there are no disks.
    pub(in crate::server::monitor) fn of(
        membership: &Membership,
        facts: &ClusterFacts<'_>,
        limits: SilenceLimits,
    ) -> Option<DiskRoom> {
        if facts.unheard(membership, limits).is_some() {
            return None;
        }
        let up = membership.nodes.values().filter(|node| in_ring(node) && facts.silence(node.id) < limits.down_after);
        let mut room = DiskRoom { free: 0, capacity: 0, collected: 0 };
        for node in up {
            let Some(heard) = facts.heard.get(&node.id) else { continue };
            room.collected = room.collected.saturating_add(heard.heartbeat.upkeep.collected.bytes);
            let is_live = |volume| node.volumes.get(volume).is_some_and(|it| it.state == VolumeState::Live);
            for report in
                heard.heartbeat.volumes.iter().filter(|report| is_live(&report.volume) && report.fault.is_none())
            {
                room.free = room.free.saturating_add(report.free_bytes);
                room.capacity = room.capacity.saturating_add(report.capacity_bytes);
            }
        }
        Some(room).filter(|room| room.capacity > 0)
    }

    /// Of a hundred parts, how many are free.
    pub(crate) fn free_percent(self) -> u64 {
        self.free / (self.capacity / 100).max(1)
    }
}

/// Bytes that are to move, and bytes that can be taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::server::monitor) struct DrainSpace {
    /// What the node holds.
    pub(in crate::server::monitor) held: u64,
    /// What those others can take that are up.
    pub(in crate::server::monitor) free: u64,
}

impl DrainSpace {
    /// As it would be without `node`.
    pub(in crate::server::monitor) fn without(
        membership: &Membership,
        facts: &ClusterFacts<'_>,
        limits: SilenceLimits,
        node: &Node,
    ) -> DrainSpace {
        Takers::of(membership, facts, limits, Some(node.id)).space_for(facts, node)
    }

    /// Whether it is enough.
    pub(in crate::server::monitor) fn is_enough(self) -> bool {
        self.held <= self.free
    }
}

/// The nodes of the ring that are up, together: their bytes, and their weight.
pub(super) struct Takers {
    used: u64,
    free: u64,
    weight: u64,
}

impl Takers {
    /// All but the one that is `leaving`.
    pub(super) fn of(
        membership: &Membership,
        facts: &ClusterFacts<'_>,
        limits: SilenceLimits,
        leaving: Option<NodeId>,
    ) -> Takers {
        let takes = |id: NodeId| Some(id) != leaving && facts.silence(id) < limits.down_after;
        let (mut used, mut free, mut weight) = (0, 0, 0);
        for other in membership.nodes.values().filter(|other| in_ring(other) && takes(other.id)) {
            let space = facts.space(other.id).unwrap_or_default();
            (used, free, weight) = (used + space.0, free + space.1, weight + u64::from(other.weight));
        }
        Takers { used, free, weight }
    }

    /// For the chunks of a node that is none of them.
    pub(super) fn space_for(&self, facts: &ClusterFacts<'_>, node: &Node) -> DrainSpace {
        // A node that has not reported to this leader is assumed to hold its share by weight.
        let share = || u128::from(self.used) * u128::from(node.weight) / u128::from(self.weight.max(1));
        let held = facts.space(node.id).map_or_else(|| u64::try_from(share()).unwrap_or(u64::MAX), |(used, _)| used);
        DrainSpace { held, free: self.free }
    }
}
