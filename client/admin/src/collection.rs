//! Garbage collection, and the holds that keep data for backups.

use crate::operation::{Changed, Done, Needs, Route, operations};
use crate::{AdminError, Missing, Operation, moment};
use cairn_client::Client;
use cairn_common::ids::Stamp;
use cairn_common::wire::master::{Hold, Status};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::time::Duration;

operations![GetCollection, PatchCollection, RunCollection, DeleteHold];

/// Get the status of garbage collection.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetCollection;

impl Operation for GetCollection {
    const ROUTE: Route = Route::get("collect").needs(Needs::Monitor);
    type Output = Collection;

    async fn run(self, client: &Client) -> Result<Collection, AdminError> {
        let status = client.status().await?;
        let holds = status.holds.iter().map(|hold| NamedHold { commit: hold.stamp.to_string(), hold: hold.into() });
        Ok(Collection { collect: (&status).into(), holds: holds.collect(), nodes: CollectionRecord::all(&status) })
    }
}

/// Pause or resume garbage collection, or set how long the bytes of deleted files are kept.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "paused": false }))]
pub struct PatchCollection {
    /// Collect nothing.
    pub paused: Option<bool>,
    /// The grace period in which reads that began before the deletion can finish.
    pub read_grace_seconds: Option<u64>,
}

impl Operation for PatchCollection {
    const ROUTE: Route = Route::patch("collect").body();
    type Output = Changed<GetCollection>;

    async fn run(self, client: &Client) -> Result<Changed<GetCollection>, AdminError> {
        let read_grace_ms = self.read_grace_seconds.map(|seconds| seconds.saturating_mul(1000));
        if self.paused.is_some() || read_grace_ms.is_some() {
            client.set_collection(self.paused, false, read_grace_ms).await?;
        }
        Ok(Changed(GetCollection))
    }
}

/// Continue garbage collection, also where it stopped because it would free more than a tenth of a node.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct RunCollection;

impl Operation for RunCollection {
    const ROUTE: Route = Route::post("collect/run");
    type Output = Changed<GetCollection>;

    async fn run(self, client: &Client) -> Result<Changed<GetCollection>, AdminError> {
        client.set_collection(Some(false), true, None).await?;
        Ok(Changed(GetCollection))
    }
}

/// Release the data that is kept only for a backup.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct DeleteHold {
    /// The commit of the hold.
    pub commit: String,
}

impl Operation for DeleteHold {
    const ROUTE: Route = Route::delete("collect/holds/{commit}");
    type Output = Done;

    async fn run(self, client: &Client) -> Result<Done, AdminError> {
        let hold = client.status().await?.holds.into_iter().find(|hold| hold.stamp.to_string() == self.commit);
        let hold = hold.ok_or(Missing::Hold(self.commit))?;
        client.hold(hold.stamp, Duration::ZERO, "").await?;
        Ok(Done)
    }
}

/// The status of garbage collection.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Collection {
    /// Its settings.
    #[serde(flatten)]
    pub collect: CollectRecord,
    /// The backups for which data is kept.
    pub holds: Vec<NamedHold>,
    /// The progress of each node that has reported.
    pub nodes: Vec<CollectionRecord>,
}

/// A backup whose files keep their bytes.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct NamedHold {
    /// The same as stamp, in a form that every JSON parser reads exactly. It identifies the hold in paths.
    pub commit: String,
    /// The hold.
    #[serde(flatten)]
    pub hold: HoldRecord,
}

/// How collection is set.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct CollectRecord {
    /// Whether garbage collection is paused.
    pub paused: bool,
    /// How long the bytes of deleted files are kept, so that readers can finish.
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
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct HoldRecord {
    /// The newest command that the hold covers.
    pub stamp: u64,
    /// When it was created.
    pub made: String,
    /// When the hold on its files expires.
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
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct CollectionRecord {
    /// Its name.
    pub node: String,
    /// Unreferenced chunks that are old enough to be collected.
    pub unreferenced: u64,
    /// Their bytes.
    pub unreferenced_bytes: u64,
    /// Chunks removed since the node started.
    pub collected: u64,
    /// Their bytes.
    pub collected_bytes: u64,
    /// Bytes freed by compaction since the node started.
    pub compacted_bytes: u64,
    /// Collection would free too much in one pass, and waits for an operator to continue it.
    pub stopped: bool,
}

impl CollectionRecord {
    /// The nodes of a status that were heard of.
    fn all(status: &Status) -> Vec<CollectionRecord> {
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
