//! The disks of nodes.

use crate::nodes::{TargetState, find_node};
use crate::operation::{Changed, Needs, Route, operations};
use crate::{AdminError, Missing, Operation, backed_up};
use cairn_client::Client;
use cairn_common::membership::{NodeState, VolumeState};
use cairn_common::wire::master::Status;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![ListDisks, GetDisk, PatchDisk];

/// List the disks of a node.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ListDisks {
    /// Name of the node.
    pub node: String,
}

impl Operation for ListDisks {
    const ROUTE: Route = Route::get("nodes/{node}/disks").needs(Needs::Monitor);
    type Output = Disks;

    async fn run(self, client: &Client) -> Result<Disks, AdminError> {
        let status = client.status().await?;
        find_node(&status, &self.node)?;
        Ok(Disks { disks: VolumeRecord::all(&status).into_iter().filter(|disk| disk.node == self.node).collect() })
    }
}

/// Get a disk.
///
/// Of several that have had the label, it is the one in service.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetDisk {
    /// Name of the node.
    pub node: String,
    /// The label of the disk on its node.
    pub disk: String,
}

impl Operation for GetDisk {
    const ROUTE: Route = Route::get("nodes/{node}/disks/{disk}").needs(Needs::Monitor);
    type Output = VolumeRecord;

    async fn run(self, client: &Client) -> Result<VolumeRecord, AdminError> {
        let GetDisk { node, disk } = self;
        let disks = ListDisks { node: node.clone() }.run(client).await?.disks.into_iter();
        let found =
            disks.filter(|known| known.label == disk).max_by_key(|known| (known.state != "retired", known.volume));
        Ok(found.ok_or(Missing::Disk { node, disk })?)
    }
}

/// Drain a disk onto the other disks of its node, or return it to service.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "state": "live" }))]
pub struct PatchDisk {
    /// Name of the node.
    pub node: String,
    /// The label of the disk on its node.
    pub disk: String,
    /// draining: move all data off the disk; live: return it to service.
    pub state: TargetState,
}

impl Operation for PatchDisk {
    const ROUTE: Route = Route::patch("nodes/{node}/disks/{disk}").body();
    type Output = Changed<GetDisk>;

    async fn run(self, client: &Client) -> Result<Changed<GetDisk>, AdminError> {
        let PatchDisk { node, disk, state } = self;
        let status = client.status().await?;
        let owner = find_node(&status, &node)?;
        // One that was replaced while it was missing keeps its label and its state, since it may come back.
        let found = owner.volumes.iter().rev().find(|(_, volume)| volume.state.is_in_service() && volume.label == disk);
        let Some((volume, _)) = found else { return Err(Missing::Disk { node, disk }.into()) };
        client.drain_disk(owner.id, *volume, state == TargetState::Live).await.map_err(AdminError::blocked)?;
        backed_up::wait(client).await;
        Ok(Changed(GetDisk { node, disk }))
    }
}

/// The disks of a node.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Disks {
    /// All of them, including retired ones.
    pub disks: Vec<VolumeRecord>,
}

/// A disk of a node. What is `null` is not known, because the node has not reported it.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Disk")]
pub struct VolumeRecord {
    /// Name of the disk's node.
    pub node: String,
    /// Its number.
    pub volume: u64,
    /// The name of the disk on its node.
    pub label: String,
    /// live, draining or retired.
    pub state: &'static str,
    /// Capacity, in bytes.
    pub capacity_bytes: Option<u64>,
    /// Bytes used.
    pub used_bytes: Option<u64>,
    /// Bytes free.
    pub free_bytes: Option<u64>,
    /// Number of chunks on the disk.
    pub chunks: Option<u64>,
    /// Damaged records found on the disk since its node started.
    pub damaged: Option<u64>,
    /// When the least recently scrubbed slot was scrubbed, in milliseconds since 1970. 0: a slot was never scrubbed.
    pub oldest_slot_ms: Option<u64>,
    /// Why the disk accepts no more chunks.
    pub fault: Option<String>,
}

impl VolumeRecord {
    /// The disks of a status.
    pub(crate) fn all(status: &Status) -> Vec<VolumeRecord> {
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
