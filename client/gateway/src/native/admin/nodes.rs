//! Nodes and their disks.

use super::{no_content, not_found, refused};
use crate::admin::{MovementRecord, NodeRecord, RingChange, ShareRecord, VolumeRecord, find_node, find_volume};
use crate::native::problem::{self, Outcome, Problem, bad_request};
use crate::native::{Call, json};
use crate::upload::IncomingBody;
use axum::response::Response;
use cairn_common::seam::Pool;
use http::StatusCode;
use serde::{Deserialize, Serialize};

#[derive(Serialize)]
struct NodesDocument {
    nodes: Vec<NodeRecord>,
}

#[derive(Serialize)]
struct DisksDocument {
    disks: Vec<VolumeRecord>,
}

/// What would move.
#[derive(Serialize)]
struct PreviewDocument {
    #[serde(flatten)]
    movement: MovementRecord,
    shares: Vec<ShareRecord>,
}

/// What a node or a disk is to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum WantedState {
    Live,
    Draining,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct NodeChange {
    weight: Option<u32>,
    zone: Option<String>,
    state: Option<WantedState>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct DiskChange {
    state: WantedState,
}

fn no_node(name: &str) -> Problem {
    not_found(format_args!("node {name:?}"), "nodes")
}

pub(super) async fn list(call: &Call) -> Outcome<Response> {
    let nodes = NodeRecord::all(&call.client.status().await?);
    Ok(json::answer(StatusCode::OK, &NodesDocument { nodes }))
}

/// A removed one counts as not found.
pub(super) async fn get(call: &Call, name: &str) -> Outcome<Response> {
    let nodes = NodeRecord::all(&call.client.status().await?);
    let node = nodes.into_iter().find(|node| node.name == name && node.state != "removed");
    Ok(json::answer(StatusCode::OK, &node.ok_or_else(|| no_node(name))?))
}

/// Changes the place of a node in the ring, or takes it out or back in: one of both, so that a change is made whole or not at all.
pub(super) async fn patch(call: &Call, body: IncomingBody, name: &str) -> Outcome<Response> {
    let change: NodeChange = json::read(body).await?.unwrap_or_default();
    let status = call.client.status().await?;
    let node = find_node(&status, name).ok_or_else(|| no_node(name))?.id;
    let dry_run = call.is_dry_run();
    let change = match change {
        NodeChange { weight: Some(0), .. } => return Err(bad_request("weight is at least 1.")),
        NodeChange { state: Some(state), weight: None, zone: None } => {
            let undo = state == WantedState::Live;
            call.client.drain_node(node, undo, dry_run).await.map_err(refused)?;
            if undo { RingChange::Return } else { RingChange::Drain }
        }
        NodeChange { state: None, weight, zone } if weight.is_some() || zone.is_some() => {
            call.client.set_node(node, weight, zone.clone()).await?;
            RingChange::Set { weight, zone }
        }
        _ => return Err(bad_request("Send weight, zone or both; or state alone.")),
    };
    if !dry_run {
        return get(call, name).await;
    }
    let preview = Pool::new(1).run(move || change.preview(&status.membership, node)).await;
    let preview = preview.map_err(|error| {
        tracing::error!(%error, "a ring cannot be made");
        problem::internal()
    })?;
    Ok(preview.map_or_else(no_content, |(shares, movement)| {
        json::answer(StatusCode::OK, &PreviewDocument { movement, shares })
    }))
}

/// Forgets a node that is drained; with `?force` also one that may hold what no other node has.
pub(super) async fn delete(call: &Call, name: &str) -> Outcome<Response> {
    let status = call.client.status().await?;
    let node = find_node(&status, name).ok_or_else(|| no_node(name))?.id;
    call.client.remove_node(node, call.query.has("force")).await.map_err(refused)?;
    Ok(no_content())
}

pub(super) async fn disks(call: &Call, node: &str) -> Outcome<Response> {
    let status = call.client.status().await?;
    find_node(&status, node).ok_or_else(|| no_node(node))?;
    let disks = VolumeRecord::all(&status).into_iter().filter(|disk| disk.node == node).collect();
    Ok(json::answer(StatusCode::OK, &DisksDocument { disks }))
}

fn no_disk(node: &str, disk: &str) -> Problem {
    not_found(format_args!("disk {disk:?} of node {node:?}"), "nodes/NODE/disks")
}

/// A disk. Of several that had the name, the one that is in service.
pub(super) async fn disk(call: &Call, node: &str, label: &str) -> Outcome<Response> {
    let disks = VolumeRecord::all(&call.client.status().await?);
    let named = disks.into_iter().filter(|disk| disk.node == node && disk.label == label);
    let disk = named.min_by_key(|disk| disk.state == "retired").ok_or_else(|| no_disk(node, label))?;
    Ok(json::answer(StatusCode::OK, &disk))
}

/// Has a disk emptied onto the others of its node, or takes it into use again.
pub(super) async fn patch_disk(call: &Call, body: IncomingBody, name: &str, label: &str) -> Outcome<Response> {
    let change: Option<DiskChange> = json::read(body).await?;
    let DiskChange { state } = change.ok_or_else(|| bad_request("Send {\"state\": \"draining\"} or \"live\"."))?;
    let status = call.client.status().await?;
    let found = find_node(&status, name).and_then(|node| Some((node.id, find_volume(node, label)?)));
    let (node, volume) = found.ok_or_else(|| no_disk(name, label))?;
    call.client.drain_disk(node, volume, state == WantedState::Live).await.map_err(refused)?;
    if call.is_dry_run() { Ok(no_content()) } else { disk(call, name, label).await }
}
