//! A node as administrators see it.

use crate::Missing;
use cairn_common::ids::NodeId;
use cairn_common::membership::{Membership, Node, NodeState, Roles};
use cairn_common::ring::{Ring, SLOTS};
use cairn_common::wire::master::{ClusterStatus, Status, VolumeReport};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

/// A node.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Node")]
pub struct NodeRecord {
    /// Its name.
    pub name: String,
    /// Its number.
    pub id: u32,
    /// joining, live, silent, draining or removed.
    pub state: &'static str,
    /// The node's failure domain.
    pub zone: String,
    /// The node's share of the data, by convention its capacity in GiB.
    pub weight: u32,
    /// Where it is reached.
    pub address: String,
    /// master, chunkserver, gateway.
    pub roles: Vec<&'static str>,
    /// Whether the node is the leader of the masters.
    pub leader: bool,
    /// The version of the node's program. `null`: the node has not reported it, because it is down or has just
    /// started, or because it or the leader runs an earlier release.
    pub release: Option<String>,
    /// How many times the node was started.
    pub boot: u32,
    /// Number of disks in service.
    pub volumes: usize,
    /// Bytes used on the node's disks.
    pub used_bytes: u64,
    /// Bytes free on the node's disks.
    pub free_bytes: u64,
    /// Number of chunks on the node.
    pub chunks: u64,
    /// Damaged records that the node's volumes found since they started.
    pub damaged: u64,
    /// Milliseconds since the node's last heartbeat. `null` if there was none, or if the node holds no chunks.
    pub heard_ms_ago: Option<u64>,
    /// The node's target share of all replicas, in percent.
    pub share_percent: f64,
    /// Chunks that the node should hold but does not have yet.
    pub missing: u64,
    /// Their bytes.
    pub missing_bytes: u64,
    /// Chunks that the node holds for other nodes until they have them.
    pub foreign: u64,
    /// Their bytes.
    pub foreign_bytes: u64,
    /// Chunks that have no intact replica on any node.
    pub lost: usize,
    /// When the node last finished a full comparison with what it should hold, in milliseconds since 1970. 0: never.
    pub compared_ms: u64,
    /// When the node's last scrub pass ended, in milliseconds since 1970. 0: never.
    pub scrubbed_ms: u64,
    /// Progress of the current scrub pass, in percent. That share was scrubbed in this pass, the rest in the previous
    /// one.
    pub scrub_percent: u64,
    /// Corrupt replicas that the scrub found.
    pub scrub_bad: u64,
    /// When the least recently scrubbed slot was scrubbed, in milliseconds since 1970. 0: a slot was never scrubbed.
    pub oldest_slot_ms: u64,
}

impl NodeRecord {
    /// The nodes of a status, removed ones last.
    pub(crate) fn all(cluster: &ClusterStatus) -> Vec<NodeRecord> {
        let status = &cluster.status;
        let mut nodes: Vec<&Node> = status.membership.nodes.values().filter(|node| !node.is_restore_marker()).collect();
        nodes.sort_by_key(|node| (node.state == NodeState::Removed, node.id));
        let ring = status.membership.ring().and_then(|spec| Ring::new(spec.clone()).ok());
        let shares = ring.map_or_else(BTreeMap::new, |ring| ring.shares(usize::from(status.membership.replicas)));
        let share = |node: &Node| shares.get(&node.id).copied().unwrap_or(0.0);
        nodes.into_iter().map(|node| NodeRecord::new(cluster, node, share(node))).collect()
    }

    fn new(ClusterStatus { status, details }: &ClusterStatus, node: &Node, share: f64) -> NodeRecord {
        let heard = status.heartbeats.get(&node.id);
        let reports = heard.map_or(&[][..], |(_, heartbeat)| &heartbeat.volumes);
        let upkeep = heard.map(|(_, heartbeat)| heartbeat.upkeep.clone()).unwrap_or_default();
        NodeRecord {
            name: node.name.clone(),
            id: node.id.0,
            state: status.state_name(node),
            zone: node.zone.clone(),
            weight: node.weight,
            address: node.address.clone(),
            roles: role_names(node.roles),
            leader: status.leader == Some(node.id),
            release: details.reports.get(&node.id).map(|report| report.version.clone()),
            boot: node.boot.0,
            volumes: node.volumes.values().filter(|volume| volume.state.is_in_service()).count(),
            used_bytes: reports.iter().map(|report| report.used_bytes).sum(),
            free_bytes: reports.iter().map(|report| report.free_bytes).sum(),
            chunks: reports.iter().map(|report| report.chunks).sum(),
            damaged: reports.iter().map(|report| report.damaged).sum(),
            heard_ms_ago: heard.map(|(ago, _)| *ago),
            share_percent: 100.0 * share,
            missing: upkeep.missing.chunks,
            missing_bytes: upkeep.missing.bytes,
            foreign: upkeep.foreign.chunks,
            foreign_bytes: upkeep.foreign.bytes,
            lost: upkeep.lost.len(),
            compared_ms: upkeep.round_ms,
            scrubbed_ms: upkeep.scrub.ended_ms,
            scrub_percent: u64::from(upkeep.scrub.slot.0) * 100 / SLOTS as u64,
            scrub_bad: upkeep.scrub.bad,
            oldest_slot_ms: oldest_slot_ms(reports),
        }
    }
}

/// `master`, `chunkserver`, `gateway`: those that it has.
pub fn role_names(roles: Roles) -> Vec<&'static str> {
    let all = [(roles.master, "master"), (roles.chunkserver, "chunkserver"), (roles.gateway, "gateway")];
    all.into_iter().filter(|(has, _)| *has).map(|(_, name)| name).collect()
}

/// Of the disks that serve.
fn oldest_slot_ms(reports: &[VolumeReport]) -> u64 {
    reports.iter().filter(|report| report.fault.is_none()).map(|report| report.oldest_slot_ms).min().unwrap_or(0)
}

/// The node of a name that is not removed.
pub(crate) fn find_node<'a>(status: &'a Status, name: &str) -> Result<&'a Node, Missing> {
    let found = status.membership.nodes.values().find(|node| node.state != NodeState::Removed && node.name == name);
    found.ok_or_else(|| Missing::Node(name.to_owned()))
}

/// The name of a node, or its number if it is not known.
pub(crate) fn node_name(membership: &Membership, node: NodeId) -> String {
    membership.nodes.get(&node).map_or_else(|| node.to_string(), |node| node.name.clone())
}

/// Nodes that should send heartbeats and do not, with the seconds since their last one.
pub fn silent_nodes(status: &Status) -> impl Iterator<Item = (String, u64)> {
    status.membership.nodes.values().filter_map(|node| Some((node.name.clone(), status.silent_ms(node)? / 1000)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::VolumeId;

    #[test]
    fn a_node_is_as_old_as_the_oldest_slot_of_the_disks_that_serve() {
        let report = |oldest_slot_ms, fault: Option<&str>| VolumeReport {
            volume: VolumeId(1),
            label: "disk-1".to_owned(),
            capacity_bytes: 0,
            used_bytes: 0,
            free_bytes: 0,
            chunks: 0,
            damaged: 0,
            fault: fault.map(str::to_owned),
            draining: false,
            slow: false,
            oldest_slot_ms,
        };
        assert_eq!(oldest_slot_ms(&[report(9, None), report(7, None), report(0, Some("it burnt"))]), 7);
        assert_eq!(oldest_slot_ms(&[report(9, None), report(0, None)]), 0, "one was never read back");
        assert_eq!(oldest_slot_ms(&[]), 0);
    }
}
