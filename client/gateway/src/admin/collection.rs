//! Progress of garbage collection.

use super::moment;
use cairn_common::ids::Stamp;
use cairn_common::wire::master::{Hold, Status};
use serde::Serialize;

/// How collection is set.
#[derive(Clone, Debug, Serialize)]
pub struct CollectRecord {
    /// Whether nothing is removed until it is resumed.
    pub paused: bool,
    /// For how long bytes of removed files are kept, so that readers can finish.
    pub read_grace_seconds: u64,
    /// Manifests whose references are kept until their grace period ends.
    pub releasing: u64,
}

impl From<&Status> for CollectRecord {
    fn from(status: &Status) -> CollectRecord {
        let (paused, _, read_grace_ms) = status.collect;
        CollectRecord { paused, read_grace_seconds: read_grace_ms / 1000, releasing: status.releasing }
    }
}

/// A backup whose files keep their bytes.
#[derive(Clone, Debug, Serialize)]
pub struct HoldRecord {
    /// The newest command in it.
    pub stamp: u64,
    /// When it was made.
    pub made: String,
    /// When its files stop being kept for it.
    pub until: String,
    /// A human-readable description.
    pub purpose: String,
}

impl From<&Hold> for HoldRecord {
    fn from(hold: &Hold) -> HoldRecord {
        let (made, until) = (moment(hold.stamp.ms()), moment(hold.until.ms()));
        HoldRecord { stamp: hold.stamp.0, made, until, purpose: hold.purpose.clone() }
    }
}

/// Progress of collection on a node.
#[derive(Clone, Debug, Serialize)]
pub struct CollectionRecord {
    /// Its name.
    pub node: String,
    /// Chunks that nothing refers to and that are old enough.
    pub unreferenced: u64,
    /// Their bytes.
    pub unreferenced_bytes: u64,
    /// Chunks removed since the node started.
    pub collected: u64,
    /// Their bytes.
    pub collected_bytes: u64,
    /// Given back by compaction since the node started.
    pub compacted_bytes: u64,
    /// It would free too much in one go, and waits for an operator to let it run.
    pub stopped: bool,
}

impl CollectionRecord {
    /// The nodes of a status that were heard of.
    pub fn all(status: &Status) -> Vec<CollectionRecord> {
        let nodes = status.membership.nodes.values().filter_map(|node| Some((node, status.heartbeats.get(&node.id)?)));
        nodes
            .map(|(node, (_, heartbeat))| CollectionRecord {
                node: node.name.clone(),
                unreferenced: heartbeat.upkeep.unreferenced.chunks,
                unreferenced_bytes: heartbeat.upkeep.unreferenced.bytes,
                collected: heartbeat.upkeep.collected.chunks,
                collected_bytes: heartbeat.upkeep.collected.bytes,
                compacted_bytes: heartbeat.upkeep.compacted_bytes,
                stopped: heartbeat.upkeep.fused > Stamp::ZERO,
            })
            .collect()
    }
}
