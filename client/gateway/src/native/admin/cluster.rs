//! The cluster as a whole: status, rebalancing, collection, audit, and backup.

use super::{no_content, not_found, refused};
use crate::admin::{
    AuditRecord, ClusterRecord, CollectRecord, CollectionRecord, FindingRecord, HoldRecord, KeptRecord, MovingRecord,
    NodeRecord, RebalanceRecord, ReleaseRecord, UnreferencedRecord, UpgradeRecord, VolumeRecord, alarms,
};
use crate::native::buckets::stated;
use crate::native::problem::{Outcome, bad_request};
use crate::native::{Call, json};
use crate::upload::IncomingBody;
use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use cairn_common::wire;
use cairn_common::wire::master::{AuditCursor, Hold, Status, UpgradeOrder};
use futures::{StreamExt as _, stream};
use http::{StatusCode, header};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// For how long the bytes of a backup's files are kept, in seconds, unless something else is asked for.
const HOLD_SECONDS: u64 = 7 * 24 * 60 * 60;

#[derive(Serialize)]
struct ClusterDocument {
    #[serde(flatten)]
    cluster: ClusterRecord,
    /// What needs an operator.
    alarms: Vec<String>,
    nodes: Vec<NodeRecord>,
    disks: Vec<VolumeRecord>,
    /// What takes space besides files.
    kept: Vec<KeptRecord>,
}

/// All that `cairn admin status` shows.
pub(super) async fn status(call: &Call) -> Outcome<Response> {
    let status = call.client.status().await?;
    let document = ClusterDocument {
        cluster: ClusterRecord::from(&status),
        alarms: alarms(&status).collect(),
        nodes: NodeRecord::all(&status),
        disks: VolumeRecord::all(&status),
        kept: KeptRecord::all(&status),
    };
    Ok(json::answer(StatusCode::OK, &document))
}

#[derive(Serialize)]
struct UpgradeDocument {
    #[serde(flatten)]
    upgrade: UpgradeRecord,
    nodes: Vec<ReleaseRecord>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct UpgradeChange {
    held: bool,
}

/// How an upgrade goes, after something was ordered.
pub(super) async fn upgrade(call: &Call, order: UpgradeOrder) -> Outcome<Response> {
    let status = call.client.upgrade(order).await.map_err(refused)?;
    if call.is_dry_run() {
        return Ok(no_content());
    }
    let membership = call.client.status().await?.membership;
    let (upgrade, nodes) = (UpgradeRecord::new(&membership, &status), ReleaseRecord::all(&membership, &status));
    Ok(json::answer(StatusCode::OK, &UpgradeDocument { upgrade, nodes }))
}

/// Keeps the way back to the release before open, or no more.
pub(super) async fn patch_upgrade(call: &Call, body: IncomingBody) -> Outcome<Response> {
    let change: Option<UpgradeChange> = json::read(body).await?;
    let UpgradeChange { held } = change.ok_or_else(|| bad_request("Send {\"held\": true} or false."))?;
    upgrade(call, if held { UpgradeOrder::Hold } else { UpgradeOrder::Resume }).await
}

#[derive(Serialize)]
struct RebalanceDocument {
    #[serde(flatten)]
    rebalance: RebalanceRecord,
    /// Those that have something to fetch or to give away.
    nodes: Vec<MovingRecord>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct RebalanceChange {
    paused: Option<bool>,
    /// `null`: as each node is configured.
    #[serde(default, deserialize_with = "stated")]
    limit_bytes_per_second: Option<Option<u64>>,
}

/// How chunks move.
pub(super) async fn rebalance(call: &Call) -> Outcome<Response> {
    let status = call.client.status().await?;
    let nodes = MovingRecord::all(&status);
    let document = RebalanceDocument { rebalance: RebalanceRecord::new(&status, &nodes), nodes };
    Ok(json::answer(StatusCode::OK, &document))
}

/// Pauses or resumes moves, or limits how fast they are.
pub(super) async fn patch_rebalance(call: &Call, body: IncomingBody) -> Outcome<Response> {
    let RebalanceChange { paused, limit_bytes_per_second: limit } = json::read(body).await?.unwrap_or_default();
    if limit == Some(Some(0)) {
        return Err(bad_request("To stop moves, send {\"paused\": true}; for the limit of each node, null."));
    }
    if paused.is_some() || limit.is_some() {
        call.client.set_rebalance(paused, limit.map(Option::unwrap_or_default)).await?;
    }
    if call.is_dry_run() { Ok(no_content()) } else { rebalance(call).await }
}

#[derive(Serialize)]
struct CollectionDocument {
    #[serde(flatten)]
    collect: CollectRecord,
    holds: Vec<HoldDocument>,
    nodes: Vec<CollectionRecord>,
}

#[derive(Serialize)]
struct HoldDocument {
    /// Its stamp as text: a number beyond what JSON's readers keep exact.
    commit: String,
    #[serde(flatten)]
    hold: HoldRecord,
}

impl From<&Hold> for HoldDocument {
    fn from(hold: &Hold) -> HoldDocument {
        HoldDocument { commit: hold.stamp.to_string(), hold: hold.into() }
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct CollectionChange {
    paused: Option<bool>,
    read_grace_seconds: Option<u64>,
}

fn collection_document(status: &Status) -> CollectionDocument {
    CollectionDocument {
        collect: status.into(),
        holds: status.holds.iter().map(HoldDocument::from).collect(),
        nodes: CollectionRecord::all(status),
    }
}

/// How the removal of bytes that no file needs goes.
pub(super) async fn collection(call: &Call) -> Outcome<Response> {
    Ok(json::answer(StatusCode::OK, &collection_document(&call.client.status().await?)))
}

/// Pauses or resumes it, or sets for how long bytes of removed files are kept.
pub(super) async fn patch_collection(call: &Call, body: IncomingBody) -> Outcome<Response> {
    let CollectionChange { paused, read_grace_seconds } = json::read(body).await?.unwrap_or_default();
    let read_grace_ms = read_grace_seconds.map(|seconds| seconds.saturating_mul(1000));
    set_collection(call, paused, false, read_grace_ms).await
}

/// Resumes it, also where it stopped because it would free more than a tenth of a node.
pub(super) async fn run_collection(call: &Call) -> Outcome<Response> {
    set_collection(call, Some(false), true, None).await
}

async fn set_collection(
    call: &Call,
    paused: Option<bool>,
    approve: bool,
    read_grace_ms: Option<u64>,
) -> Outcome<Response> {
    if paused.is_some() || read_grace_ms.is_some() {
        call.client.set_collection(paused, approve, read_grace_ms).await?;
    }
    if call.is_dry_run() { Ok(no_content()) } else { collection(call).await }
}

/// Frees what is kept for a backup only.
pub(super) async fn delete_hold(call: &Call, commit: &str) -> Outcome<Response> {
    let holds = call.client.status().await?.holds;
    let hold = holds.iter().find(|hold| hold.stamp.to_string() == commit);
    let stamp =
        hold.ok_or_else(|| not_found(format_args!("backup {commit:?} that files are kept for"), "collect"))?.stamp;
    call.client.hold(stamp, Duration::ZERO, "").await?;
    Ok(no_content())
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct AuditRequest {
    deep: bool,
    unreferenced: bool,
    cursor: Option<String>,
}

#[derive(Serialize)]
struct AuditDocument {
    /// What this batch checked.
    audit: AuditRecord,
    findings: Vec<FindingRecord>,
    unreferenced: Vec<UnreferencedRecord>,
    /// To continue with; `null`: that was all.
    cursor: Option<String>,
}

/// One batch of an audit: some seconds of work.
pub(super) async fn audit(call: &Call, body: IncomingBody) -> Outcome<Response> {
    let AuditRequest { deep, unreferenced, cursor } = json::read(body).await?.unwrap_or_default();
    let from = cursor.as_deref().map_or(Ok(AuditCursor::default()), read_cursor)?;
    let membership = call.client.status().await?.membership;
    let page = call.client.audit(from, deep, unreferenced).await?;
    let mut audit = AuditRecord { deep, ..AuditRecord::default() };
    audit.add(&page);
    let document = AuditDocument {
        audit,
        findings: page.findings.iter().map(|finding| FindingRecord::new(&membership, finding)).collect(),
        unreferenced: page.unreferenced_named.iter().map(|copy| UnreferencedRecord::new(&membership, copy)).collect(),
        cursor: page.next.map(|next| hex::encode(wire::encode(&next))),
    };
    Ok(json::answer(StatusCode::OK, &document))
}

fn read_cursor(text: &str) -> Outcome<AuditCursor> {
    let cursor = hex::decode(text).ok().and_then(|bytes| wire::decode(&bytes).ok());
    cursor.ok_or_else(|| bad_request("The cursor is not one that an audit gave."))
}

/// The masters' state, as the bytes of a file for `cairn master restore`. It ends as it should only if it is whole, and the bytes of its files are
/// kept from then on; who gets a connection that breaks has no backup.
pub(super) async fn backup(call: &Call) -> Outcome<Response> {
    let seconds = call.query.get("hold_seconds").map_or(Some(HOLD_SECONDS), |seconds| seconds.parse().ok());
    let seconds = seconds.ok_or_else(|| bad_request("hold_seconds is a number of seconds."))?;
    let backup = call.client.begin_backup().await.map_err(refused)?;
    let (client, stamp) = (call.client.clone(), backup.header().stamp);
    let hold = stream::once(async move {
        // Until now they were kept for some hours.
        client.hold(stamp, Duration::from_secs(seconds), "backup over HTTP").await.map(|()| bytes::Bytes::new())
    });
    // An error ends the answer, and is not followed by anything.
    let pieces = backup.into_pieces().chain(hold);
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream".to_owned()),
        (header::CACHE_CONTROL, "no-store".to_owned()),
        (header::HeaderName::from_static("x-commit"), stamp.to_string()),
    ];
    Ok((headers, Body::from_stream(pieces)).into_response())
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::Slot;

    #[test]
    fn an_audit_goes_on_where_it_said() {
        let cursor = AuditCursor { slot: Slot(77), ..AuditCursor::default() };
        assert_eq!(read_cursor(&hex::encode(wire::encode(&cursor))).unwrap(), cursor);
        for wrong in ["", "x", "00", &"ff".repeat(99)] {
            assert!(read_cursor(wrong).is_err(), "{wrong}");
        }
    }
}
