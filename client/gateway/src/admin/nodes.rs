//! Nodes and their disks.

use cairn_common::ids::VolumeId;
use cairn_common::membership::{Node, NodeState, Roles, VolumeState};
use cairn_common::ring::{Ring, SLOTS};
use cairn_common::wire::master::{Status, VolumeReport};
use serde::Serialize;
use std::collections::BTreeMap;

/// A node.
#[derive(Clone, Debug, Serialize)]
pub struct NodeRecord {
    /// Its name.
    pub name: String,
    /// Its number.
    pub id: u32,
    /// `joining`, `live`, `silent`, `draining` or `removed`.
    pub state: &'static str,
    /// Its failure domain.
    pub zone: String,
    /// Share of the data that it should hold, by convention its capacity in GiB.
    pub weight: u32,
    /// Where it is reached.
    pub address: String,
    /// `master`, `chunkserver`, `gateway`.
    pub roles: Vec<&'static str>,
    /// Whether it leads the masters.
    pub leader: bool,
    /// How often it was started.
    pub boot: u32,
    /// Disks in service.
    pub volumes: usize,
    /// What its disks hold.
    pub used_bytes: u64,
    /// What they can still take.
    pub free_bytes: u64,
    /// Chunks that it holds.
    pub chunks: u64,
    /// Damaged records its volumes found since they started.
    pub damaged: u64,
    /// How long ago it was last heard of; absent: never, or it holds no chunks.
    pub heard_ms_ago: Option<u64>,
    /// Share of all replicas that it should hold, in percent.
    pub share_percent: f64,
    /// Chunks that it should hold and has not yet.
    pub missing: u64,
    /// Their bytes.
    pub missing_bytes: u64,
    /// Chunks that it holds for others until they have them.
    pub foreign: u64,
    /// Their bytes.
    pub foreign_bytes: u64,
    /// Chunks that are good on no node.
    pub lost: usize,
    /// When its last whole comparison with what it should hold ended, in milliseconds since 1970; 0: not yet.
    pub compared_ms: u64,
    /// When its last pass of reading everything back ended, in milliseconds since 1970; 0: not yet.
    pub scrubbed_ms: u64,
    /// Progress of the current scrub pass, in percent: that share was scrubbed in this pass, the rest in the one before.
    pub scrub_percent: u64,
    /// Replicas that the scrub found corrupt.
    pub scrub_bad: u64,
    /// When the least recently scrubbed slot was scrubbed, in milliseconds since 1970; 0: a slot never was.
    pub oldest_slot_ms: u64,
}

impl NodeRecord {
    /// The nodes of a status, removed ones last.
    pub fn all(status: &Status) -> Vec<NodeRecord> {
        let mut nodes: Vec<&Node> = status.membership.nodes.values().collect();
        nodes.sort_by_key(|node| (node.state == NodeState::Removed, node.id));
        let ring = status.membership.ring().and_then(|spec| Ring::new(spec.clone()).ok());
        let shares = ring.map_or_else(BTreeMap::new, |ring| ring.shares(usize::from(status.membership.replicas)));
        let share = |node: &Node| shares.get(&node.id).copied().unwrap_or(0.0);
        nodes.into_iter().map(|node| NodeRecord::new(status, node, share(node))).collect()
    }

    fn new(status: &Status, node: &Node, share: f64) -> NodeRecord {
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

pub(crate) fn role_names(roles: Roles) -> Vec<&'static str> {
    let all = [(roles.master, "master"), (roles.chunkserver, "chunkserver"), (roles.gateway, "gateway")];
    all.into_iter().filter(|(has, _)| *has).map(|(_, name)| name).collect()
}

/// Of the disks that serve.
fn oldest_slot_ms(reports: &[VolumeReport]) -> u64 {
    reports.iter().filter(|report| report.fault.is_none()).map(|report| report.oldest_slot_ms).min().unwrap_or(0)
}

/// A disk of a node. What is absent is not known: the node was not heard of.
#[derive(Clone, Debug, Serialize)]
pub struct VolumeRecord {
    /// Name of its node.
    pub node: String,
    /// Its number.
    pub volume: u64,
    /// Its name on the node.
    pub label: String,
    /// `live`, `draining` or `retired`.
    pub state: &'static str,
    /// What it may hold.
    pub capacity_bytes: Option<u64>,
    /// What it holds.
    pub used_bytes: Option<u64>,
    /// What it can still take.
    pub free_bytes: Option<u64>,
    /// Chunks on it.
    pub chunks: Option<u64>,
    /// Damaged records found on it since its node started.
    pub damaged: Option<u64>,
    /// When the least recently scrubbed slot was scrubbed, in milliseconds since 1970; 0: a slot never was.
    pub oldest_slot_ms: Option<u64>,
    /// Why it takes no more.
    pub fault: Option<String>,
}

impl VolumeRecord {
    /// The disks of a status.
    pub fn all(status: &Status) -> Vec<VolumeRecord> {
        let mut records = Vec::new();
        for node in status.membership.nodes.values().filter(|node| node.state != NodeState::Removed) {
            let reports = status.heartbeats.get(&node.id).map_or(&[][..], |(_, heartbeat)| &heartbeat.volumes);
            for (id, volume) in &node.volumes {
                let report = reports.iter().find(|report| report.volume == *id);
                records.push(VolumeRecord {
                    node: node.name.clone(),
                    volume: id.0,
                    label: volume.label.clone(),
                    state: match volume.state {
                        VolumeState::Live => "live",
                        VolumeState::Retired => "retired",
                        VolumeState::Draining => "draining",
                    },
                    capacity_bytes: report.map(|report| report.capacity_bytes),
                    used_bytes: report.map(|report| report.used_bytes),
                    free_bytes: report.map(|report| report.free_bytes),
                    chunks: report.map(|report| report.chunks),
                    damaged: report.map(|report| report.damaged),
                    oldest_slot_ms: report.map(|report| report.oldest_slot_ms),
                    fault: report.and_then(|report| report.fault.clone()),
                });
            }
        }
        records
    }
}

/// The node of a name that is not removed.
pub fn find_node<'a>(status: &'a Status, name: &str) -> Option<&'a Node> {
    status.membership.nodes.values().find(|node| node.state != NodeState::Removed && node.name == name)
}

/// Finds the node's in-service disk that has this label.
pub fn find_volume(node: &Node, label: &str) -> Option<VolumeId> {
    let found = node.volumes.iter().find(|(_, volume)| volume.state.is_in_service() && volume.label == label);
    found.map(|(id, _)| *id)
}

/// Nodes that should send heartbeats and do not, with the seconds since their last one.
pub fn silent_nodes(status: &Status) -> impl Iterator<Item = (String, u64)> {
    status.membership.nodes.values().filter_map(|node| Some((node.name.clone(), status.silent_ms(node)? / 1000)))
}

#[cfg(test)]
mod tests {
    use super::*;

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
