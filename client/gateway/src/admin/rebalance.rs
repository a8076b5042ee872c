//! How chunks move between nodes, and how many would move with a different ring.

use cairn_common::ids::{Epoch, NodeId};
use cairn_common::membership::Membership;
use cairn_common::ring::{Member, Ring, RingError, movement};
use cairn_common::wire::master::Status;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// How chunks move to their owners.
#[derive(Clone, Debug, Serialize)]
pub struct RebalanceRecord {
    /// Whether nothing moves until it is resumed.
    pub paused: bool,
    /// What each node fetches at most; absent: as each is configured.
    pub limit_bytes_per_second: Option<u64>,
    /// Number of the newest ring.
    pub epoch: u64,
    /// Rings from which chunks are still moving away, besides the newest.
    pub earlier_rings: usize,
    /// Chunks that their owners lack.
    pub missing: u64,
    /// Their bytes.
    pub missing_bytes: u64,
    /// Chunks that are held for others until those have them.
    pub foreign: u64,
    /// Time that what is missing takes at least, at the rate that nodes fetch with; absent: nothing is missing, or moves are paused.
    pub eta_seconds: Option<u64>,
}

impl RebalanceRecord {
    /// The overall progress, from the progress of each node.
    pub fn new(status: &Status, moving: &[MovingRecord]) -> RebalanceRecord {
        RebalanceRecord {
            paused: status.rebalance.paused,
            limit_bytes_per_second: Some(status.rebalance.bytes_per_second).filter(|rate| *rate > 0),
            epoch: status.membership.epoch().0,
            earlier_rings: status.membership.rings.len().saturating_sub(1),
            missing: moving.iter().map(|record| record.missing).sum(),
            missing_bytes: moving.iter().map(|record| record.missing_bytes).sum(),
            foreign: moving.iter().map(|record| record.foreign).sum(),
            eta_seconds: eta_seconds(status),
        }
    }
}

/// A node that has something to fetch or to give away.
#[derive(Clone, Debug, Serialize)]
pub struct MovingRecord {
    /// Its name.
    pub node: String,
    /// Chunks that it should hold and has not yet.
    pub missing: u64,
    /// Their bytes.
    pub missing_bytes: u64,
    /// Chunks that it holds for others until they have them.
    pub foreign: u64,
    /// Their bytes.
    pub foreign_bytes: u64,
}

impl MovingRecord {
    /// The nodes of a status that have.
    pub fn all(status: &Status) -> Vec<MovingRecord> {
        let nodes = status.membership.nodes.values().filter_map(|node| Some((node, status.heartbeats.get(&node.id)?)));
        let record = nodes.map(|(node, (_, heartbeat))| MovingRecord {
            node: node.name.clone(),
            missing: heartbeat.upkeep.missing.chunks,
            missing_bytes: heartbeat.upkeep.missing.bytes,
            foreign: heartbeat.upkeep.foreign.chunks,
            foreign_bytes: heartbeat.upkeep.foreign.bytes,
        });
        record.filter(|record| record.missing + record.foreign > 0).collect()
    }
}

/// Seconds until every node can have what it lacks. They fetch at the same time: the last one counts.
pub(super) fn eta_seconds(status: &Status) -> Option<u64> {
    let upkeep = status.heartbeats.values().map(|(_, heartbeat)| &heartbeat.upkeep);
    let lacking = upkeep.filter(|upkeep| upkeep.missing.bytes > 0 && upkeep.fetch_bytes_per_second > 0);
    lacking
        .map(|upkeep| upkeep.missing.bytes.div_ceil(upkeep.fetch_bytes_per_second))
        .max()
        .filter(|_| !status.rebalance.paused)
}

/// What a change of the ring would do to a node.
#[derive(Clone, Debug, Serialize)]
pub struct ShareRecord {
    /// Its name.
    pub node: String,
    /// Share of all replicas that it should hold now, in percent.
    pub share_percent: f64,
    /// The same after the change.
    pub new_share_percent: f64,
}

/// How much a change of the ring would move.
#[derive(Clone, Debug, Serialize)]
pub struct MovementRecord {
    /// Share of all replicas that would move, in percent.
    pub moved_percent: f64,
    /// The least that any placement with the new shares could move.
    pub minimum_percent: f64,
}

/// A change of a node that makes another ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RingChange {
    /// It leaves.
    Drain,
    /// It rejoins.
    Return,
    /// It gets another weight or zone; `None`: the one that it has.
    Set {
        /// Share of the data that it should hold.
        weight: Option<u32>,
        /// Its failure domain.
        zone: Option<String>,
    },
}

impl RingChange {
    /// What the change would do to each node, and how much it would move. `None`: no chunkserver serves yet. Computes for up to a second in a cluster
    /// of a hundred nodes.
    pub fn preview(
        self,
        membership: &Membership,
        node: NodeId,
    ) -> Result<Option<(Vec<ShareRecord>, MovementRecord)>, RingError> {
        let Some(spec) = membership.ring() else { return Ok(None) };
        let next = spec.followed_by(Epoch(spec.epoch.0 + 1), self.applied(spec.members.clone(), membership, node));
        let (old, new) = (Ring::new(spec.clone())?, Ring::new(next)?);
        let replicas = usize::from(membership.replicas);
        let (before, after) = (old.shares(replicas), new.shares(replicas));
        let nodes: BTreeSet<NodeId> = before.keys().chain(after.keys()).copied().collect();
        let percent = |shares: &BTreeMap<NodeId, f64>, node: &NodeId| 100.0 * shares.get(node).copied().unwrap_or(0.0);
        let share = |node: &NodeId| ShareRecord {
            node: super::node_name(membership, *node),
            share_percent: percent(&before, node),
            new_share_percent: percent(&after, node),
        };
        let moved = movement(&old, &new, replicas);
        let moved = MovementRecord { moved_percent: 100.0 * moved.moved, minimum_percent: 100.0 * moved.minimum };
        Ok(Some((nodes.iter().map(share).collect(), moved)))
    }

    fn applied(self, mut members: Vec<Member>, membership: &Membership, node: NodeId) -> Vec<Member> {
        match self {
            RingChange::Drain => members.retain(|member| member.node != node),
            RingChange::Return if members.iter().any(|member| member.node == node) => {}
            RingChange::Return => members.extend(membership.nodes.get(&node).map(|node| Member {
                node: node.id,
                zone: node.zone.clone(),
                weight: node.weight,
            })),
            RingChange::Set { weight, zone } => {
                for member in members.iter_mut().filter(|member| member.node == node) {
                    member.weight = weight.unwrap_or(member.weight);
                    member.zone = zone.clone().unwrap_or_else(|| member.zone.clone());
                }
            }
        }
        members
    }
}
