//! Copies and moves.

use super::Call;
use super::auth::may;
use super::files::{made, parse_version};
use super::json;
use super::problem::{Outcome, bad_request};
use super::snapshots::moment;
use crate::bucket_log::OtherObject;
use crate::conditions::{self, ConditionHeaders};
use crate::copy::{CopyOutcome, ObjectCopy};
use crate::made_private::MadePrivate;
use crate::upload::IncomingBody;
use axum::response::{IntoResponse as _, Response};
use cairn_common::file::Condition;
use cairn_common::name::FilePath;
use cairn_common::policy::Action;
use cairn_common::version::{VersionId, VersionSelector};
use serde::Deserialize;

/// What is copied or moved. `If-Match` and `If-None-Match` are of the target.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct CopyDocument {
    /// `BUCKET/KEY`, literally.
    from: String,
    /// ETag that the source must have, without quotes; `*` matches any.
    if_match: Option<String>,
    /// Version of the source, for a copy.
    version: Option<String>,
}

struct CopyRequest {
    from: FilePath,
    version: Option<VersionId>,
    from_condition: Condition,
    condition: Condition,
}

async fn understand(call: &Call, body: IncomingBody) -> Outcome<CopyRequest> {
    let condition = ConditionHeaders::HTTP.of_write(&call.headers)?;
    let missing = || bad_request("The body must be JSON: {\"from\": \"BUCKET/KEY\"}.");
    let order: CopyDocument = json::read(body).await?.ok_or_else(missing)?;
    let (bucket, key) = order.from.split_once('/').ok_or_else(|| bad_request("from is not BUCKET/KEY."))?;
    let from = FilePath::new(bucket, key)?;
    let version = order.version.as_deref().map(parse_version).transpose()?;
    if let Some(notes) = call.notes() {
        notes.add([OtherObject::source(&from, order.version)]);
    }
    let action = if version.is_some() { Action::GetObjectVersion } else { Action::GetObject };
    may(&call.features.context, &call.identity, &from, action).await?;
    call.features.old_stores.settle(&call.client, action, &from).await?;
    let if_match = order.if_match.map(conditions::of_document);
    Ok(CopyRequest { from, version, from_condition: Condition { if_match, ..Condition::default() }, condition })
}

/// Makes a new version of `to` with the bytes and attributes of another file.
pub(crate) async fn copy(call: Call, body: IncomingBody, to: FilePath) -> Outcome<Response> {
    let CopyRequest { from, version, from_condition, condition } = understand(&call, body).await?;
    let version = match (moment(&call, &from.bucket).await?, version) {
        (Some(_), Some(_)) => return Err(bad_request("at and version exclude each other.")),
        (Some(stamp), None) => VersionSelector::AsOf(stamp),
        (None, version) => version.into(),
    };
    let copy = ObjectCopy { version, from_condition, condition, ..ObjectCopy::new(from, to) };
    let CopyOutcome { committed, .. } = copy.run(&call.features.keyring, &call.client).await?;
    Ok((copy.made_private.headers(), made(&copy.to, &committed, None)).into_response())
}

/// Moves a file within its bucket, in one step.
pub(crate) async fn rename(call: Call, body: IncomingBody, to: FilePath) -> Outcome<Response> {
    let CopyRequest { from, version, from_condition, condition } = understand(&call, body).await?;
    if version.is_some() {
        return Err(bad_request("A move takes the current version. To bring back another, copy it."));
    }
    may(&call.features.context, &call.identity, &from, Action::DeleteObject).await?;
    if from.bucket != to.bucket {
        let detail = "A move is one step within a bucket. Between buckets, copy the file and then delete it.";
        return Err(bad_request(detail));
    }
    let made_private = MadePrivate::default();
    let committed = made_private.noting(&call.client).rename(&from, from_condition, &to.key, condition).await?;
    Ok((made_private.headers(), made(&to, &committed, None)).into_response())
}
