//! Cluster statistics.

use super::Call;
use super::json;
use super::problem::Outcome;
use axum::response::Response;
use cairn_admin::nodes::role_names;
use cairn_common::membership::Node;
use cairn_common::wire::master::Status;
use http::StatusCode;
use serde::Serialize;

#[derive(Serialize)]
struct StatusDocument {
    cluster: String,
    generation: u32,
    epoch: u64,
    /// Replica count of buckets that set none.
    replicas: u8,
    leader: Option<String>,
    buckets: u64,
    files: u64,
    bytes: u64,
    pending_bytes: u64,
    /// Manifests that no version references and that wait to be released.
    releasing: u64,
    /// Chunks known to be stored off their owners.
    misplaced_chunks: u64,
    nodes: Vec<NodeDocument>,
}

#[derive(Serialize)]
struct NodeDocument {
    name: String,
    state: &'static str,
    zone: String,
    address: String,
    weight_gib: u32,
    roles: Vec<&'static str>,
    /// Since its last word, in milliseconds.
    silent_ms: Option<u64>,
    volumes: Vec<VolumeDocument>,
}

#[derive(Serialize)]
struct VolumeDocument {
    label: String,
    used_bytes: u64,
    free_bytes: u64,
    chunks: u64,
    /// Damaged records found since the node started.
    damaged: u64,
    fault: Option<String>,
}

/// Cluster statistics.
pub(crate) async fn status(call: Call) -> Outcome<Response> {
    let status = call.client.status().await?;
    let Status { membership, usage, buckets, releasing, misplaced, leader, .. } = &status;
    let document = StatusDocument {
        cluster: membership.cluster.to_string(),
        generation: membership.generation.0,
        epoch: membership.epoch().0,
        replicas: membership.replicas,
        leader: leader.as_ref().and_then(|leader| membership.nodes.get(leader)).map(|node| node.name.clone()),
        buckets: *buckets,
        files: usage.files,
        bytes: usage.bytes,
        pending_bytes: usage.pending_bytes,
        releasing: *releasing,
        misplaced_chunks: *misplaced,
        nodes: membership.nodes.values().map(|node| of_node(&status, node)).collect(),
    };
    Ok(json::answer(StatusCode::OK, &document))
}

fn of_node(status: &Status, node: &Node) -> NodeDocument {
    let heard = status.heartbeats.get(&node.id);
    let volumes = heard.map(|(_, heartbeat)| heartbeat.volumes.as_slice()).unwrap_or_default();
    NodeDocument {
        name: node.name.clone(),
        state: status.state_name(node),
        zone: node.zone.clone(),
        address: node.address.clone(),
        weight_gib: node.weight,
        roles: role_names(node.roles),
        silent_ms: heard.map(|(silent_ms, _)| *silent_ms),
        volumes: volumes
            .iter()
            .map(|volume| VolumeDocument {
                label: volume.label.clone(),
                used_bytes: volume.used_bytes,
                free_bytes: volume.free_bytes,
                chunks: volume.chunks,
                damaged: volume.damaged,
                fault: volume.fault.clone(),
            })
            .collect(),
    }
}
