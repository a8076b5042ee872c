//! Decides what to do about chunkservers, from the membership and their heartbeats. Pure.

mod alarms;
mod lost;
mod moves;
mod room;

use cairn_common::chunk::ChunkAddress;
use cairn_common::coding::CodeMember;
use cairn_common::ids::{Epoch, NodeId, VolumeId};
use cairn_common::limits::EPOCHS_KEPT_MAX;
use cairn_common::membership::{Membership, Node, NodeState, VolumeState};
use cairn_common::stripe::Code;
use cairn_common::wire::master::{Heartbeat, VolumeReport};
use cairn_common::wire::repair::UpkeepReport;
pub(super) use moves::FinishedMoves;
pub(crate) use room::DiskRoom;
pub(super) use room::DrainSpace;
use room::Takers;
use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::time::Duration;

/// From how long a silence means something.
#[derive(Clone, Copy, Debug)]
pub(super) struct SilenceLimits {
    /// Counted as down.
    pub(super) down_after: Duration,
    /// Taken out of the ring.
    pub(super) dead_after: Duration,
}

/// What a node last reported.
pub(super) struct NodeReport<'a> {
    pub(super) silent_for: Duration,
    pub(super) heartbeat: &'a Heartbeat,
}

/// What is known.
pub(super) struct ClusterFacts<'a> {
    pub(super) heard: BTreeMap<NodeId, NodeReport<'a>>,
    /// A node that has never reported counts as unresponsive for this long.
    pub(super) leading_for: Duration,
    /// When this master first saw the newest ring, in milliseconds of the wall clock.
    pub(super) ring_seen_ms: u64,
    /// Chunks that are noted as good on no node.
    pub(super) lost: &'a [ChunkAddress],
    /// Nodes that left the ring because they were unresponsive, without being drained.
    pub(super) left_silent: &'a [NodeId],
    /// Nodes that another one has replaced.
    pub(super) replaced: &'a [NodeId],
    /// Quarantined replicas on draining disks.
    pub(super) quarantined: BTreeMap<VolumeId, u64>,
    /// The widest code that has stripes or is written.
    pub(super) widest_code: Option<Code>,
}

/// What is to be done.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(super) struct Decision {
    /// This node leaves the ring.
    pub(super) drain: Option<NodeId>,
    /// These disks are empty, as was asked for, and can be taken out.
    pub(super) emptied: Vec<(NodeId, VolumeId)>,
    /// This node was replaced, and is needed no more.
    pub(super) forget: Option<NodeId>,
    /// Rings before this one are finished.
    pub(super) retire_before: Option<Epoch>,
    /// Chunks that are good on no node, where others are noted.
    pub(super) lost: Option<Vec<ChunkAddress>>,
    /// Alarms for operators.
    pub(super) alarms: Vec<String>,
}

/// Whether the ring names a node, or will soon.
fn in_ring(node: &Node) -> bool {
    node.roles.chunkserver && node.state == NodeState::Live
}

/// Whether a node holds chunks, or may return with some.
pub(super) fn may_hold_chunks(node: &Node) -> bool {
    node.roles.chunkserver && matches!(node.state, NodeState::Live | NodeState::Draining)
}

/// `moves` is kept from one call to the next, while this master leads.
pub(super) fn decide(
    membership: &Membership,
    facts: &ClusterFacts<'_>,
    moves: &mut FinishedMoves,
    limits: SilenceLimits,
) -> Decision {
    moves.note(membership.epoch(), &facts.heard);
    let mut decision = Decision::default();
    dead(membership, facts, limits, &mut decision);
    decision.retire_before = finished(membership, moves).or(decision.retire_before);
    decision.emptied = emptied(membership, facts);
    decision.forget = replaced(membership, facts, limits);
    decision.lost = lost::lost(membership, facts, limits);
    alarms::alarms(membership, facts, limits, &mut decision.alarms);
    decision
}

impl ClusterFacts<'_> {
    pub(super) fn silence(&self, node: NodeId) -> Duration {
        self.heard.get(&node).map_or(self.leading_for, |heard| heard.silent_for)
    }

    /// Name of a node in the ring that has not reported to this leader and may do so yet.
    pub(super) fn unheard(&self, membership: &Membership, limits: SilenceLimits) -> Option<String> {
        let is_unheard = |node: &&Node| in_ring(node) && self.silence(node.id) >= self.leading_for;
        let unheard = || membership.nodes.values().find(is_unheard).map(|node| node.name.clone());
        if self.leading_for < limits.down_after { unheard() } else { None }
    }

    /// What a node that is up says of its upkeep.
    fn upkeep(&self, node: NodeId, limits: SilenceLimits) -> Option<&UpkeepReport> {
        let heard = self.heard.get(&node).filter(|heard| heard.silent_for < limits.down_after)?;
        Some(&heard.heartbeat.upkeep)
    }

    /// Whether every node of the ring says now that it has all that it owns, and no chunk is lost.
    fn ring_has_all(&self, membership: &Membership, limits: SilenceLimits) -> bool {
        let has_all = |upkeep: &UpkeepReport| upkeep.complete >= membership.epoch() && upkeep.lost.is_empty();
        let mut nodes = membership.nodes.values().filter(|node| in_ring(node));
        self.lost.is_empty() && nodes.all(|node| self.upkeep(node.id, limits).is_some_and(has_all))
    }

    /// Whether some chunk is good on no node. A node that has handed over all it can read may have that in quarantine, or on a failed disk.
    pub(super) fn has_lost_chunks(&self, membership: &Membership) -> bool {
        let mut heard =
            membership.nodes.values().filter(|node| in_ring(node)).filter_map(|node| self.heard.get(&node.id));
        !self.lost.is_empty() || heard.any(|heard| !heard.heartbeat.upkeep.lost.is_empty())
    }

    /// Bytes a node holds and could still take, as last reported; `None`: it has not reported.
    fn space(&self, node: NodeId) -> Option<(u64, u64)> {
        let volumes = &self.heard.get(&node)?.heartbeat.volumes;
        Some((volumes.iter().map(|it| it.used_bytes).sum(), volumes.iter().map(|it| it.free_bytes).sum()))
    }
}

/// Takes out one dead node, as long as the others can do without it: there are enough of them, most are up, and they have space for what it held.
/// Otherwise taking it out would move data for nothing, or make a partition look like a shrunken cluster.
fn dead(membership: &Membership, facts: &ClusterFacts<'_>, limits: SilenceLimits, decision: &mut Decision) {
    let live: Vec<&Node> = membership.nodes.values().filter(|node| in_ring(node)).collect();
    let up = |node: &&&Node| facts.silence(node.id) < limits.down_after;
    let others = live.iter().filter(up).count();
    let gone = live.iter().filter(|node| facts.silence(node.id) >= limits.dead_after);
    // The previous node's chunks must be re-replicated first, by those that can: a dead node never finishes.
    let moving = membership.rings.len() > 1
        && !live.iter().filter(up).all(|node| has_fetched_what_it_can(membership, facts, limits, node))
        && membership.nodes.values().any(|node| {
            node.state == NodeState::Draining && facts.silence(node.id) >= limits.down_after && node.roles.chunkserver
        });
    // Once for all: a zone of hundreds may be gone.
    let members = LazyCell::new(|| CodeMember::all(membership));
    let takers = LazyCell::new(|| Takers::of(membership, facts, limits, None));
    for node in gone {
        let obstacle = if others < usize::from(membership.replicas) {
            Some(format!("{} replicas are required and only {others} nodes are up", membership.replicas))
        } else if let Some(code) = facts.widest_code.filter(|code| disks_without(&members, node) < code.width().into())
        {
            Some(format!("stripes of {code} need {} disks, which the others do not have", code.width()))
        } else if others * 3 < live.len() * 2 {
            Some(format!("only {others} of {} nodes are up", live.len()))
        } else if !takers.space_for(facts, node).is_enough() {
            Some("the other nodes lack the free space for what it held".to_owned())
        } else if moving || decision.drain.is_some() {
            Some("another node's chunks are being re-replicated first".to_owned())
        } else if membership.rings.len() > EPOCHS_KEPT_MAX {
            // They cannot finish while it is in the ring. The oldest ring only tells readers where to look first, and makes way.
            decision.retire_before = Some(membership.rings[1].epoch);
            continue;
        } else {
            None
        };
        match obstacle {
            None => decision.drain = Some(node.id),
            Some(reason) => decision.alarms.push(format!(
                "node {} is silent and stays in the ring: {reason}. {}; start it, or add a node",
                node.name,
                if facts.widest_code.is_some() {
                    "Stripes lack its fragments"
                } else {
                    "Its chunks have one replica fewer"
                }
            )),
        }
    }
}

/// Whether a node has all that it owns, or has ended a round long after the ring changed. What it lacks then may be on dead nodes alone, and must
/// not keep other chunks from being re-replicated.
fn has_fetched_what_it_can(
    membership: &Membership,
    facts: &ClusterFacts<'_>,
    limits: SilenceLimits,
    node: &Node,
) -> bool {
    let Some(upkeep) = facts.heard.get(&node.id).map(|heard| &heard.heartbeat.upkeep) else { return false };
    let has_tried = Duration::from_millis(upkeep.round_ms.saturating_sub(facts.ring_seen_ms)) > limits.dead_after;
    // What it lacks may still come, and is not counted in the space for the next node.
    let has_space = facts.space(node.id).is_some_and(|(_, free)| upkeep.missing.bytes <= free / 10);
    // No ring is retired meanwhile, and operators need some for new nodes.
    let has_rings = membership.rings.len() <= EPOCHS_KEPT_MAX / 2;
    upkeep.complete >= membership.epoch() || (has_tried && has_space && has_rings)
}

fn disks_without(members: &[CodeMember], node: &Node) -> usize {
    members.iter().filter(|other| other.node != node.id).map(|other| usize::from(other.disks)).sum()
}

/// Draining disks that are empty, as reported by a node that knows they are draining.
fn emptied(membership: &Membership, facts: &ClusterFacts<'_>) -> Vec<(NodeId, VolumeId)> {
    let reports = facts.heard.iter().flat_map(|(node, heard)| heard.heartbeat.volumes.iter().map(|it| (*node, it)));
    let is_empty = |(node, report): &(NodeId, &VolumeReport)| {
        let state = membership.nodes.get(node).and_then(|node| node.volumes.get(&report.volume)).map(|it| it.state);
        state == Some(VolumeState::Draining) && report.draining && report.fault.is_none() && report.chunks == 0
    };
    reports.filter(is_empty).map(|(node, report)| (node, report.volume)).collect()
}

/// A node that was replaced, once other nodes have all that it held. One that may have the last replica of a chunk stays, in case that
/// can be read again.
fn replaced(membership: &Membership, facts: &ClusterFacts<'_>, limits: SilenceLimits) -> Option<NodeId> {
    let is_over = |node: &NodeId| {
        let state = membership.nodes.get(node).map(|node| node.state);
        let has_nothing = facts.heard.get(node).map_or(Epoch(0), |heard| heard.heartbeat.upkeep.emptied);
        let is_gone = facts.silence(*node) >= limits.down_after && facts.ring_has_all(membership, limits);
        let is_needless = is_gone || (has_nothing >= membership.epoch() && !facts.has_lost_chunks(membership));
        state == Some(NodeState::Draining) && membership.rings.len() == 1 && is_needless
    };
    facts.replaced.iter().copied().find(is_over)
}

/// The newest ring, if every node in it has finished its moves, and an earlier one is still kept.
fn finished(membership: &Membership, moves: &FinishedMoves) -> Option<Epoch> {
    let newest = membership.ring().filter(|_| membership.rings.len() > 1)?;
    newest.members.iter().all(|member| moves.include(member.node)).then_some(newest.epoch)
}

#[cfg(test)]
mod tests;
