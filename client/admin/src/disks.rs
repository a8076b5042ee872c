//! The disks of nodes.

use crate::nodes::{TargetState, find_node};
use crate::operation::{Changed, Needs, Route, operations};
use crate::{AdminError, Missing, Operation, backed_up};
use cairn_client::Client;
use cairn_common::ids::VolumeId;
use cairn_common::membership::{NodeState, VolumeState};
use cairn_common::wire::disks::DiskOrigin;
use cairn_common::wire::master::Status;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![ListDisks, AddDisk, GetDisk, PatchDisk];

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

/// Put a disk into service without a restart.
///
/// The directory is empty, for a further disk or one that replaces a failed one; or it has a disk of this node that was away. The node remembers
/// it for its next start. Repeating this changes nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "path": "/mnt/disk-7" }))]
pub struct AddDisk {
    /// Name of the node.
    pub node: String,
    /// The absolute path of the disk's directory on the node's machine.
    pub path: String,
    /// Also take a directory that is on one file system with another disk, or with the data directory.
    #[serde(default)]
    pub force: bool,
}

impl Operation for AddDisk {
    const ROUTE: Route = Route::post("nodes/{node}/disks").body();
    type Output = AddedDisk;

    async fn run(self, client: &Client) -> Result<AddedDisk, AdminError> {
        let AddDisk { node, path, force } = self;
        let owner = find_node(&client.status().await?, &node)?.id;
        let added = client.add_disk(owner, path, force).await.map_err(AdminError::blocked)?;
        backed_up::wait(client).await;
        let was = match added.origin {
            DiskOrigin::New => "new",
            DiskOrigin::Replacement => "replacement",
            DiskOrigin::Returned => "returned",
            DiskOrigin::InService => "in_service",
        };
        Ok(AddedDisk { node, label: added.label, was })
    }
}

/// A disk that is in service now.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct AddedDisk {
    /// Name of the disk's node.
    pub node: String,
    /// The name of the disk on its node.
    pub label: String,
    /// new: a further disk; replacement: an empty one in the directory of another; returned: one with its chunks; in_service: nothing was done.
    pub was: &'static str,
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
        let found = disks.filter(|known| known.is_called(&disk));
        let found = found.max_by_key(|known| (known.state != "retired", known.chunks.is_some(), known.volume));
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
        let volume = in_service(VolumeRecord::all(&status), &node, &disk)?;
        client.drain_disk(owner.id, volume, state == TargetState::Live).await.map_err(AdminError::blocked)?;
        backed_up::wait(client).await;
        Ok(Changed(GetDisk { node, disk }))
    }
}

/// The disk in service that has this label or number. One that its node reports goes before those that it had earlier.
fn in_service(mut disks: Vec<VolumeRecord>, node: &str, disk: &str) -> Result<VolumeId, AdminError> {
    disks.retain(|known| known.node == node && known.state != "retired" && known.is_called(disk));
    let reported = Vec::from_iter(disks.iter().filter(|known| known.chunks.is_some()).map(|known| known.volume));
    match (&reported[..], disks.last()) {
        ([one], _) => Ok(VolumeId(*one)),
        ([], Some(newest)) => Ok(VolumeId(newest.volume)),
        ([], None) => Err(Missing::Disk { node: node.to_owned(), disk: disk.to_owned() }.into()),
        (several, _) => Err(AdminError::invalid(format!(
            "several disks of this node have that label: name one by its number, of {several:?}. `cairn admin status --json` has their figures"
        ))),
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
    /// The name of the disk on its node: the last part of the path where it is now, or was first.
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
    fn is_called(&self, name: &str) -> bool {
        self.label == name || self.volume.to_string() == name
    }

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
                    label: report.map_or(&volume.label, |report| &report.label).clone(),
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
