//! Cluster statistics, and what needs an operator.

use super::nodes::silent_nodes;
use super::rebalance::eta_seconds;
use cairn_common::membership::NodeState;
use cairn_common::wire::master::Status;
use serde::Serialize;

/// Cluster statistics.
#[derive(Clone, Debug, Serialize)]
pub struct ClusterRecord {
    /// How it is, in a line.
    pub health: String,
    /// Seconds until every node can have what it lacks.
    pub eta_seconds: Option<u64>,
    /// Its id.
    pub cluster: String,
    /// How often it was restored.
    pub generation: u32,
    /// Number of the newest ring.
    pub epoch: u64,
    /// Rings that chunks are placed by: more than one while data moves.
    pub rings: usize,
    /// Replica count of buckets that set none.
    pub replicas: u8,
    /// Whether that number rises as nodes come, up to 3.
    pub replicas_rise: bool,
    /// How many buckets.
    pub buckets: u64,
    /// How many files.
    pub files: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Bytes of uploads that are no files yet.
    pub pending_bytes: u64,
    /// Manifests that no version references.
    pub releasing: u64,
    /// Chunks known to be stored off their owners.
    pub misplaced: u64,
    /// Name of the master that leads.
    pub leader: Option<String>,
    /// Its term.
    pub term: u64,
    /// Index of the last applied log entry.
    pub applied: u64,
    /// Log entries that the slowest master lacks.
    pub lag: u64,
    /// Log entries since the leader started.
    pub entries: u64,
    /// Commands since the leader started.
    pub commands: u64,
    /// What all masters can do.
    pub feature_level: u16,
    /// The newest applied command.
    pub stamp: u64,
}

impl From<&Status> for ClusterRecord {
    fn from(status: &Status) -> ClusterRecord {
        let membership = &status.membership;
        ClusterRecord {
            health: health(status),
            eta_seconds: eta_seconds(status),
            cluster: membership.cluster.to_string(),
            generation: membership.generation.0,
            epoch: membership.epoch().0,
            rings: membership.rings.len(),
            replicas: membership.replicas,
            replicas_rise: membership.replicas_rise,
            buckets: status.buckets,
            files: status.usage.files,
            bytes: status.usage.bytes,
            pending_bytes: status.usage.pending_bytes,
            releasing: status.releasing,
            misplaced: status.misplaced,
            leader: status.leader.map(|leader| super::node_name(membership, leader)),
            term: status.term,
            applied: status.applied,
            lag: status.lag,
            entries: status.entries,
            commands: status.commands,
            feature_level: status.level,
            stamp: status.stamp.0,
        }
    }
}

/// Whether the others have not said yet that they have all that a removed node held.
fn removed_node_counts(status: &Status) -> bool {
    let is_removed = |node| status.membership.nodes.get(&node).is_none_or(|node| node.state == NodeState::Removed);
    let earlier = status.membership.rings.split_last().map_or(&[][..], |(_, earlier)| earlier);
    earlier.iter().flat_map(|ring| &ring.members).any(|member| is_removed(member.node))
}

/// The worst that is known, in a line; what to do about it stands in the alarms.
fn health(status: &Status) -> String {
    let upkeep = || status.heartbeats.values().map(|(_, heartbeat)| &heartbeat.upkeep);
    let missing: u64 = upkeep().map(|upkeep| upkeep.missing.chunks).sum();
    let eta = eta_seconds(status).map_or_else(String::new, |seconds| format!(", at least {seconds} s to go"));
    if upkeep().any(|upkeep| !upkeep.lost.is_empty()) {
        "damaged: some chunks are good on no node".to_owned()
    } else if missing > 0 && status.membership.rings.len() > 1 {
        format!("moving: {missing} chunks are on their way to new owners{eta}")
    } else if missing > 0 {
        format!("healing: {missing} replicas are being restored{eta}")
    } else if removed_node_counts(status) {
        "healing: the nodes look for replicas that a removed node had".to_owned()
    } else if !status.alarms.is_empty() || silent_nodes(status).next().is_some() {
        "needs attention".to_owned()
    } else {
        "good".to_owned()
    }
}

/// What needs an operator, a line each.
pub fn alarms(status: &Status) -> impl Iterator<Item = String> {
    let silent = status.membership.nodes.values().filter_map(|node| {
        let (name, seconds) = (&node.name, status.silent_ms(node)? / 1000);
        let advice = match node.state {
            NodeState::Draining => "it is leaving, and its chunks are restored from other replicas".to_owned(),
            _ => format!(
                "see whether it runs and reaches the masters, its log says why not. If it is permanently lost: cairn admin node replace {name}"
            ),
        };
        Some(format!("node {name} is silent for {seconds} s; {advice}"))
    });
    status.alarms.iter().cloned().chain(silent)
}
