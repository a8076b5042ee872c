//! How many chunks would move if a node left, returned, or changed its place in the ring.

use crate::nodes::node_name;
use cairn_common::coding::{CodeMember, Coding};
use cairn_common::ids::{Epoch, NodeId};
use cairn_common::membership::Membership;
use cairn_common::ring::{self, Member, Ring, RingError, movement};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// What a change of the ring would move.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Movement {
    /// In total.
    #[serde(flatten)]
    pub movement: MovementRecord,
    /// The share of each node, now and afterwards.
    pub shares: Vec<ShareRecord>,
}

/// What a change of the ring would do to a node.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct ShareRecord {
    /// Its name.
    pub node: String,
    /// The node's current target share of all replicas, in percent.
    pub share_percent: f64,
    /// The node's target share after the change.
    pub new_share_percent: f64,
}

/// How much a change of the ring would move.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct MovementRecord {
    /// Share of all replicas that would move, in percent.
    pub moved_percent: f64,
    /// The smallest share that any placement with the new shares would have to move.
    pub minimum_percent: f64,
}

/// A change of a node that makes another ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RingChange {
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
    pub(crate) fn preview(
        self,
        membership: &Membership,
        coding: Option<&Coding>,
        node: NodeId,
    ) -> Result<Option<Movement>, RingError> {
        let Some(spec) = membership.ring() else { return Ok(None) };
        let next = spec.followed_by(Epoch(spec.epoch.0 + 1), self.applied(spec.members.clone(), membership, node));
        let (before, after, moved) = match coding.and_then(Coding::written_table) {
            Some(old) => {
                let new =
                    old.followed_by(&CodeMember::all(&Membership { rings: vec![next], ..membership.clone() }), true);
                let (before, after) = (old.shares(), new.shares());
                let minimum = after
                    .iter()
                    .map(|(node, share)| (share - before.get(node).unwrap_or(&0.0)).max(0.0))
                    .fold(0.0, |all, more| all + more);
                (before, after, ring::Movement { moved: old.moved_by(&new), minimum })
            }
            None => {
                let (old, new, replicas) =
                    (Ring::new(spec.clone())?, Ring::new(next)?, usize::from(membership.replicas));
                (old.shares(replicas), new.shares(replicas), movement(&old, &new, replicas))
            }
        };
        let nodes: BTreeSet<NodeId> = before.keys().chain(after.keys()).copied().collect();
        let percent = |shares: &BTreeMap<NodeId, f64>, node: &NodeId| 100.0 * shares.get(node).copied().unwrap_or(0.0);
        let share = |node: &NodeId| ShareRecord {
            node: node_name(membership, *node),
            share_percent: percent(&before, node),
            new_share_percent: percent(&after, node),
        };
        let moved = MovementRecord { moved_percent: 100.0 * moved.moved, minimum_percent: 100.0 * moved.minimum };
        Ok(Some(Movement { movement: moved, shares: nodes.iter().map(share).collect() }))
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
