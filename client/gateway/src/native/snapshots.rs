//! History: `?at=`, and snapshots.

use super::Call;
use super::json;
use super::problem::{Outcome, bad_request};
use axum::response::{IntoResponse as _, Response};
use cairn_client::{ParsePointInTimeError, PointInTime};
use cairn_common::ids::Stamp;
use cairn_common::name::{BucketName, SnapshotName};
use cairn_common::wire::master::Snapshot;
use http::StatusCode;
use schemars::JsonSchema;
use serde::Serialize;

/// The moment that `?at=` names.
pub(super) async fn moment(call: &Call, bucket: &BucketName) -> Outcome<Option<Stamp>> {
    let Some(text) = call.query.get("at") else { return Ok(None) };
    let moment: PointInTime =
        text.parse().map_err(|problem: ParsePointInTimeError| bad_request(format!("at: {problem}.")))?;
    Ok(Some(call.client.stamp_of(bucket, &moment).await?))
}

/// The same call, to be answered as at the moment that `?at=` names.
pub(super) async fn view(call: Call, bucket: &BucketName) -> Outcome<Call> {
    let Some(at) = moment(&call, bucket).await? else { return Ok(call) };
    if call.query.has("version") {
        return Err(bad_request("A version is the same at any time: leave version or at away."));
    }
    Ok(Call { client: call.client.as_of(at), ..call })
}

/// A snapshot, as it is shown.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct SnapshotDocument {
    name: String,
    created: String,
    /// For `?at=`, as `X-Commit` shows it of files.
    commit: u64,
    /// `null`, like its bytes, if the caller may not see the whole bucket.
    files: Option<u64>,
    bytes: Option<u64>,
}

impl SnapshotDocument {
    fn new(snapshot: Snapshot, shows_size: bool) -> SnapshotDocument {
        let Snapshot { name, stamp, files, bytes } = snapshot;
        let shown = |count| shows_size.then_some(count);
        let (files, bytes) = (shown(files), shown(bytes));
        SnapshotDocument { name: name.into(), created: json::time(stamp), commit: stamp.0, files, bytes }
    }
}

/// The snapshots of a bucket, the oldest first.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Snapshots")]
pub(super) struct Documents {
    snapshots: Vec<SnapshotDocument>,
}

/// The snapshots of a bucket.
pub(super) async fn list(call: Call, bucket: BucketName) -> Outcome<Response> {
    let snapshots = call.client.snapshots(&bucket).await?;
    // A caller who sees the bucket's size sees theirs too.
    let shows_size = call.client.bucket(&bucket).await?.usage.visible().is_some();
    let snapshots = snapshots.into_iter().map(|snapshot| SnapshotDocument::new(snapshot, shows_size)).collect();
    Ok(json::answer(StatusCode::OK, &Documents { snapshots }))
}

/// Makes a snapshot of what is in a bucket now.
pub(super) async fn make(call: Call, bucket: BucketName, name: SnapshotName) -> Outcome<Response> {
    call.client.make_snapshot(&bucket, &name).await?;
    Ok(StatusCode::CREATED.into_response())
}

/// Removes a snapshot.
pub(super) async fn remove(call: Call, bucket: BucketName, name: SnapshotName) -> Outcome<Response> {
    call.client.remove_snapshot(&bucket, &name).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
