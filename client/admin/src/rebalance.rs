//! How chunks move to their owners when nodes join, leave or change.

use crate::operation::{Changed, Needs, Route, nullable, operations};
use crate::{AdminError, Operation};
use cairn_client::Client;
use cairn_common::ids::NodeId;
use cairn_common::limits::CHUNK_MAX_BYTES;
use cairn_common::wire::master::{Status, VolumeReport};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![GetRebalance, PatchRebalance];

/// Get the status of rebalancing.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetRebalance;

impl Operation for GetRebalance {
    const ROUTE: Route = Route::get("rebalance").needs(Needs::Monitor);
    type Output = Rebalance;

    async fn run(self, client: &Client) -> Result<Rebalance, AdminError> {
        let status = client.status().await?;
        let nodes = MovingRecord::all(&status);
        Ok(Rebalance { rebalance: RebalanceRecord::new(&status, &nodes), nodes })
    }
}

/// Pause, resume or rate-limit rebalancing.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "paused": false }))]
pub struct PatchRebalance {
    /// Move no chunks. Lost replicas are still restored.
    pub paused: Option<bool>,
    /// The maximum rate at which each node fetches chunks. `null`: each node uses its own setting.
    #[serde(default, deserialize_with = "nullable")]
    #[schemars(range(min = 1))]
    pub limit_bytes_per_second: Option<Option<u64>>,
}

impl Operation for PatchRebalance {
    const ROUTE: Route = Route::patch("rebalance").body();
    type Output = Changed<GetRebalance>;

    async fn run(self, client: &Client) -> Result<Changed<GetRebalance>, AdminError> {
        let PatchRebalance { paused, limit_bytes_per_second: limit } = self;
        if limit == Some(Some(0)) {
            return Err(AdminError::invalid(
                "the limit must be at least 1, or null for each node's own setting; to stop moves, set paused",
            ));
        }
        if paused.is_some() || limit.is_some() {
            client.set_rebalance(paused, limit.map(Option::unwrap_or_default)).await?;
        }
        Ok(Changed(GetRebalance))
    }
}

/// The status of rebalancing.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Rebalance {
    /// That of the cluster.
    #[serde(flatten)]
    pub rebalance: RebalanceRecord,
    /// The nodes that have something to fetch or to give away.
    pub nodes: Vec<MovingRecord>,
}

/// How chunks move to their owners.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct RebalanceRecord {
    /// Whether rebalancing is paused.
    pub paused: bool,
    /// The maximum rate at which each node fetches chunks. `null`: each node uses its own setting.
    pub limit_bytes_per_second: Option<u64>,
    /// Number of the newest ring.
    pub epoch: u64,
    /// Older rings from which chunks are still moving.
    pub earlier_rings: usize,
    /// Chunks that their owners lack.
    pub missing: u64,
    /// Their bytes.
    pub missing_bytes: u64,
    /// Chunks that nodes hold for other nodes until those have them.
    pub foreign: u64,
    /// Minimum time to fetch the missing chunks, at the nodes' fetch rate. `null` if nothing is missing, rebalancing
    /// is paused, or a node has no space for its chunks.
    pub eta_seconds: Option<u64>,
}

impl RebalanceRecord {
    /// The overall progress, from the progress of each node.
    fn new(status: &Status, moving: &[MovingRecord]) -> RebalanceRecord {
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
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct MovingRecord {
    /// Its name.
    pub node: String,
    /// Chunks that the node should hold but does not have yet.
    pub missing: u64,
    /// Their bytes.
    pub missing_bytes: u64,
    /// Chunks that the node holds for other nodes until they have them.
    pub foreign: u64,
    /// Their bytes.
    pub foreign_bytes: u64,
}

impl MovingRecord {
    /// The nodes of a status that have.
    fn all(status: &Status) -> Vec<MovingRecord> {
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
pub(crate) fn eta_seconds(status: &Status) -> Option<u64> {
    let upkeep = status.heartbeats.values().map(|(_, heartbeat)| &heartbeat.upkeep);
    let lacking = upkeep.filter(|upkeep| upkeep.missing.bytes > 0 && upkeep.fetch_bytes_per_second > 0);
    lacking
        .map(|upkeep| upkeep.missing.bytes.div_ceil(upkeep.fetch_bytes_per_second))
        .max()
        .filter(|_| !status.rebalance.paused && out_of_space(status).is_none())
}

/// A node that lacks chunks, and has no space to fetch them into.
pub(crate) fn out_of_space(status: &Status) -> Option<NodeId> {
    let mut heartbeats = status.heartbeats.iter();
    heartbeats
        .find(|(_, (_, heard))| is_too_full_for(heard.upkeep.missing.bytes, &heard.volumes))
        .map(|(node, _)| *node)
}

/// Whether some disks work, and none of them is sure to take the next chunk of `missing_bytes`.
fn is_too_full_for(missing_bytes: u64, volumes: &[VolumeReport]) -> bool {
    let working = volumes.iter().filter(|volume| volume.fault.is_none() && !volume.draining);
    let most_free = working.map(|volume| volume.free_bytes).max();
    most_free.is_some_and(|free| free < missing_bytes.min(CHUNK_MAX_BYTES.into()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::VolumeId;

    fn disk(free_bytes: u64) -> VolumeReport {
        VolumeReport {
            volume: VolumeId(1),
            label: "disk".to_owned(),
            capacity_bytes: 1 << 40,
            used_bytes: 0,
            free_bytes,
            chunks: 0,
            damaged: 0,
            fault: None,
            draining: false,
            slow: false,
            oldest_slot_ms: 0,
        }
    }

    #[test]
    fn a_node_is_too_full_if_no_disk_that_works_takes_a_chunk() {
        let failed = VolumeReport { fault: Some("gone".to_owned()), ..disk(1 << 30) };
        let draining = VolumeReport { draining: true, ..disk(1 << 30) };
        assert!(is_too_full_for(1 << 30, &[disk(1000), failed.clone(), draining]));
        assert!(!is_too_full_for(1 << 30, &[disk(1000), disk(8 << 20)]));
        assert!(!is_too_full_for(1000, &[disk(1000)]));
        assert!(!is_too_full_for(0, &[disk(0)]));
        assert!(!is_too_full_for(1 << 30, &[failed]), "its trouble is another");
    }
}
