//! `mc admin info`, and what MinIO's SDKs call the account's info. What Cairn does not have, such as pools and erasure sets, is left out.

use super::call::{Answer, Call, plain};
use cairn_admin::moment;
use cairn_common::error::ErrorKind;
use cairn_common::membership::{Node, NodeState};
use cairn_common::policy::Action;
use cairn_common::wire::master::{BucketInfo, ClusterStatus};
use serde_json::{Value, json};

/// The buckets that the caller sees, and the nodes. Whoever may not see those is told only of the gateway that answers.
pub(super) async fn cluster(call: &Call<'_>) -> Answer {
    let servers = match call.client.cluster_status().await {
        Ok(cluster) => {
            let nodes = cluster.status.membership.nodes.values().filter(|node| node.state != NodeState::Removed);
            nodes.map(|node| server(&cluster, node)).collect()
        }
        Err(error) if error.kind() == ErrorKind::Denied => vec![json!({ "endpoint": call.host, "state": "online" })],
        Err(error) => return Err(error.into()),
    };
    let buckets = call.client.buckets().await?;
    plain(json!({
        "mode": "online",
        "region": call.context.options.region(),
        "buckets": { "count": buckets.len() },
        "objects": { "count": buckets.iter().map(|bucket| bucket.usage.files).sum::<u64>() },
        "usage": { "size": buckets.iter().map(size).sum::<u64>() },
        "servers": servers,
    }))
}

fn server(ClusterStatus { status, details }: &ClusterStatus, node: &Node) -> Value {
    let heartbeat =
        status.heartbeats.get(&node.id).filter(|_| status.silent_ms(node).is_none()).map(|(_, heartbeat)| heartbeat);
    let drives = node.volumes.iter().filter(|(_, volume)| volume.state.is_in_service()).map(|(id, volume)| {
        let report = heartbeat.and_then(|heartbeat| heartbeat.volumes.iter().find(|report| report.volume == *id));
        let Some(report) = report else { return json!({ "path": volume.label, "state": "offline" }) };
        json!({
            "path": report.label,
            "state": if report.fault.is_some() { "faulty" } else { "ok" },
            "totalspace": report.capacity_bytes,
            "usedspace": report.used_bytes,
            "availspace": report.free_bytes,
        })
    });
    let report = details.reports.get(&node.id);
    json!({
        "endpoint": node.name,
        "state": if heartbeat.is_some() { "online" } else { "offline" },
        "version": report.map(|report| format!("Cairn {}", report.version)),
        "uptime": report.map(|report| report.up_ms / 1000),
        "is_leader": status.leader == Some(node.id),
        "drives": Vec::from_iter(drives),
    })
}

/// The caller and its buckets. `access` is what its own rights allow in the whole of one.
pub(super) async fn account(call: &Call<'_>) -> Answer {
    let describe = |bucket: &BucketInfo| {
        let may = |action| call.identity.is_granted(action, &bucket.name, Some(""));
        json!({
            "name": bucket.name.to_string(),
            "created": moment(bucket.created.ms()),
            "size": size(bucket),
            "objects": bucket.usage.files,
            "access": { "read": may(Action::GetObject), "write": may(Action::PutObject) },
        })
    };
    let buckets = call.client.buckets().await?;
    plain(json!({ "AccountName": call.account_name(), "Buckets": Vec::from_iter(buckets.iter().map(describe)) }))
}

/// With noncurrent versions, as MinIO counts.
fn size(bucket: &BucketInfo) -> u64 {
    bucket.usage.bytes + bucket.usage.version_bytes
}
