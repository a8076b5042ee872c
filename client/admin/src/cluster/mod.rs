//! Cluster statistics, and what needs an operator.

mod kept;
mod survival;

pub use kept::KeptRecord;
pub use survival::SurvivalRecord;

use crate::code::CodeRecord;
use crate::disks::VolumeRecord;
use crate::nodes::{NodeRecord, node_name, silent_nodes};
use crate::operation::{Needs, Route, operations};
use crate::rebalance::{eta_seconds, out_of_space};
use crate::{AdminError, Operation};
use cairn_client::Client;
use cairn_common::ids::NodeId;
use cairn_common::membership::NodeState;
use cairn_common::text::shell_word;
use cairn_common::wire::master::{BackupState, ClusterStatus, Status};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![GetCluster];

/// Get the cluster's totals, nodes, disks and alarms.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetCluster;

impl Operation for GetCluster {
    const ROUTE: Route = Route::get("status").needs(Needs::Monitor);
    type Output = Cluster;

    async fn run(self, client: &Client) -> Result<Cluster, AdminError> {
        let whole = client.cluster_status().await?;
        let status = &whole.status;
        Ok(Cluster {
            cluster: ClusterRecord::from(&whole),
            alarms: alarms(status).collect(),
            nodes: NodeRecord::all(&whole),
            disks: VolumeRecord::all(status),
            kept: KeptRecord::all(&whole),
        })
    }
}

/// The status of the cluster.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Cluster {
    /// Its totals.
    #[serde(flatten)]
    pub cluster: ClusterRecord,
    /// Problems that need an operator.
    pub alarms: Vec<String>,
    /// All nodes, including removed ones.
    pub nodes: Vec<NodeRecord>,
    /// The disks of the nodes that are not removed.
    pub disks: Vec<VolumeRecord>,
    /// What takes space besides files.
    pub kept: Vec<KeptRecord>,
}

/// Cluster statistics.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ClusterRecord {
    /// The health of the cluster, in one line.
    pub health: String,
    /// What it survives.
    #[serde(flatten)]
    pub survival: SurvivalRecord,
    /// Estimated seconds until every node can have its missing chunks.
    pub eta_seconds: Option<u64>,
    /// The automatic backup of names, keys and settings: off, current (it was read back), pending or failing.
    pub backup: &'static str,
    /// Its id.
    pub cluster: String,
    /// How many times the cluster was restored.
    pub generation: u32,
    /// Number of the newest ring.
    pub epoch: u64,
    /// Number of rings in use for placement. More than one while data moves.
    pub rings: usize,
    /// Replica count of buckets that set none.
    pub replicas: u8,
    /// Whether the replica count rises as nodes join, up to 3.
    pub replicas_rise: bool,
    /// The erasure code, and what it makes of the stored bytes. `null`: the cluster never had one, or has just started.
    pub coding: Option<CodeRecord>,
    /// Number of buckets.
    pub buckets: u64,
    /// Number of files.
    pub files: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Number of buckets, without the one in which the masters keep their backups.
    pub user_buckets: u64,
    /// Number of files in them.
    pub user_files: u64,
    /// Their bytes.
    pub user_bytes: u64,
    /// Bytes of unfinished uploads.
    pub pending_bytes: u64,
    /// Manifests that no version references.
    pub releasing: u64,
    /// Chunks known to be stored on nodes other than their owners.
    pub misplaced: u64,
    /// Name of the leading master.
    pub leader: Option<String>,
    /// The leader's Raft term.
    pub term: u64,
    /// Index of the last applied log entry.
    pub applied: u64,
    /// Log entries that the slowest master lacks.
    pub lag: u64,
    /// Log entries since the leader started.
    pub entries: u64,
    /// Commands since the leader started.
    pub commands: u64,
    /// The feature level that all masters support.
    pub feature_level: u16,
    /// The newest applied command.
    pub stamp: u64,
}

impl From<&ClusterStatus> for ClusterRecord {
    fn from(whole: &ClusterStatus) -> ClusterRecord {
        let (status, backups) = (&whole.status, whole.details.backup_usage);
        let membership = &status.membership;
        ClusterRecord {
            health: health(whole),
            survival: SurvivalRecord::from(whole),
            eta_seconds: eta_seconds(status),
            backup: match whole.details.backup {
                BackupState::Off => "off",
                BackupState::Current => "current",
                BackupState::Pending => "pending",
                BackupState::Failing => "failing",
            },
            cluster: membership.cluster.to_string(),
            generation: membership.generation.0,
            epoch: membership.epoch().0,
            rings: membership.rings.len(),
            replicas: membership.replicas,
            replicas_rise: membership.replicas_rise,
            coding: whole.details.code.as_ref().map(CodeRecord::from),
            buckets: status.buckets,
            files: status.usage.files,
            bytes: status.usage.bytes,
            user_buckets: status.buckets.saturating_sub(u64::from(backups.is_some())),
            user_files: status.usage.files.saturating_sub(backups.map_or(0, |backups| backups.files)),
            user_bytes: status.usage.bytes.saturating_sub(backups.map_or(0, |backups| backups.bytes)),
            pending_bytes: status.usage.pending_bytes,
            releasing: status.releasing,
            misplaced: status.misplaced,
            leader: status.leader.map(|leader| node_name(membership, leader)),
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

/// A node of the ring that has not compared what it holds since it started, was away, lost a disk, or got a new ring.
fn unchecked(status: &Status) -> Option<String> {
    let ring = status.membership.ring()?;
    let is_complete = |node| status.heartbeats.get(node).is_some_and(|(_, heard)| heard.upkeep.complete >= ring.epoch);
    let node = ring.members.iter().map(|member| &member.node).find(|node| !is_complete(*node))?;
    Some(node_name(&status.membership, *node))
}

/// Whether the health is `damaged`.
pub fn has_lost_chunks(status: &Status) -> bool {
    status.heartbeats.values().any(|(_, heartbeat)| !heartbeat.upkeep.lost.is_empty())
}

/// The worst that is known, in a line; what to do about it stands in the alarms.
fn health(ClusterStatus { status, details }: &ClusterStatus) -> String {
    let upkeep = || status.heartbeats.values().map(|(_, heartbeat)| &heartbeat.upkeep);
    let missing: u64 = upkeep().map(|upkeep| upkeep.missing.chunks).sum();
    let name = |node: &NodeId| node_name(&status.membership, *node);
    let mut eta = eta_seconds(status).map_or_else(String::new, |seconds| format!(", at least {seconds} s to go"));
    if let Some(node) = out_of_space(status) {
        eta += &format!("; some wait for space on {}: add a disk there, or remove files", name(&node));
    }
    let mut chunkservers = status.membership.nodes.values().filter(|node| node.roles.chunkserver);
    if chunkservers.any(|node| status.silent_ms(node).is_some()) {
        eta += "; if that does not fall, they may need a node that is silent";
    }
    if has_lost_chunks(status) {
        "damaged: some chunks are good on no node".to_owned()
    } else if details.disks_to_spare.is_some() {
        "needs attention: there are too few disks for the erasure code".to_owned()
    } else if missing > 0 && status.membership.rings.len() > 1 && status.rebalance.paused {
        format!("moving: {missing} chunks have new owners, and moves are paused: cairn admin rebalance resume")
    } else if missing > 0 && status.membership.rings.len() > 1 {
        format!("moving: {missing} chunks are on their way to new owners{eta}")
    } else if missing > 0 {
        format!("healing: {missing} replicas are being restored{eta}")
    } else if removed_node_counts(status) {
        "healing: the nodes look for replicas that a removed node had".to_owned()
    } else if !status.alarms.is_empty() || silent_nodes(status).next().is_some() {
        "needs attention".to_owned()
    } else if let Some(name) = unchecked(status).or_else(|| details.unconfirmed.first().map(name)) {
        format!("checking: {name} has yet to confirm that it has all its replicas")
    } else if let Some(name) = details.voters_behind.first().map(name) {
        format!("checking: master {name} has yet to confirm that it has caught up")
    } else if matches!(details.backup, BackupState::Pending | BackupState::Failing) {
        "checking: a backup of today's nodes, disks and keys has yet to be read back".to_owned()
    } else if let Some(code) = details.code.as_ref().filter(|code| code.to_convert.chunks > 0) {
        let waiting = code.waits_for.as_ref().map_or_else(String::new, |reason| format!(", and wait: {reason}"));
        format!("converting: {} chunks are not stored as the code says{waiting}", code.to_convert.chunks)
    } else {
        "good".to_owned()
    }
}

/// What needs an operator, a line each.
fn alarms(status: &Status) -> impl Iterator<Item = String> {
    let silent = status.membership.nodes.values().filter_map(|node| {
        let (name, seconds) = (&node.name, status.silent_ms(node)? / 1000);
        let advice = match node.state {
            NodeState::Draining => "it is leaving, and its chunks are restored where other nodes have replicas".to_owned(),
            _ => format!(
                "see whether it runs and reaches the masters, its log says why not. {}If it is permanently lost: cairn admin node replace {}",
                if node.roles.chunkserver { "`cairn admin damaged --unavailable` lists any files that need it. " } else { "" },
                shell_word(name)
            ),
        };
        Some(format!("node {name} is silent for {seconds} s; {advice}"))
    });
    status.alarms.iter().cloned().chain(silent)
}
