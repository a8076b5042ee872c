//! Buckets as documents. Their schemas in OpenAPI come from the types here, with the doc comments as descriptions.

use super::Call;
use super::json;
use super::problem::{Outcome, Problem, bad_request, precondition_failed};
use crate::conditions::{ConditionHeaders, quoted};
use crate::upload::IncomingBody;
use axum::response::{IntoResponse as _, Response};
use cairn_client::Client;
use cairn_common::bucket::{BucketChange, BucketSettings, ExpectedSettings, Tags};
use cairn_common::file::{Condition, ETagCondition};
use cairn_common::limits::{HISTORY_MAX_MS, HISTORY_MS, LOG_PREFIX_MAX_BYTES};
use cairn_common::logging::{self, BucketLogging, LoggedBucket};
use cairn_common::name::{BucketName, SnapshotName};
use cairn_common::policy::ObjectOwnership;
use cairn_common::wire::command::{AclChange, Refusal};
use cairn_common::wire::master::{BucketInfo, MasterError};
use http::{StatusCode, header};
use ring::digest;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

/// A bucket, with its counts and settings.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Bucket")]
pub(super) struct BucketDocument {
    /// Its name.
    name: String,
    /// When it was created.
    created: String,
    /// Replicas of each chunk.
    replicas: u8,
    /// Whether that is the cluster's number and follows it.
    replicas_follow_cluster: bool,
    /// Number of files. Like all counts, it is null for an access key that may not list the whole bucket.
    files: Option<u64>,
    /// Their bytes.
    bytes: Option<u64>,
    /// Number of unfinished uploads.
    open_uploads: Option<u64>,
    /// Their bytes.
    pending_bytes: Option<u64>,
    /// Noncurrent versions and delete markers.
    versions: Option<u64>,
    /// Bytes of noncurrent versions. They count toward the quota, as do those of files and uploads.
    version_bytes: Option<u64>,
    /// Bytes that files, versions and open uploads may have together; `null`: any number.
    quota_bytes: Option<u64>,
    /// Files that it may hold; `null`: any number.
    quota_files: Option<u64>,
    /// Prefixes that are publicly readable; `""`: all.
    public: Vec<String>,
    /// Its tags.
    tags: Tags,
    /// For how long it can be read as it was.
    history_seconds: u64,
    /// Bytes that history and snapshots keep in addition to the files.
    history_bytes: Option<u64>,
    /// Not in lists of buckets.
    #[serde(flatten)]
    more: Option<MoreSettings>,
}

/// Settings that the masters have in places of their own.
#[derive(Serialize, JsonSchema)]
struct MoreSettings {
    /// Whether objects and the bucket can have access control lists. Not in lists of buckets.
    acls: bool,
    /// Bucket and prefix that requests are logged to. Not in lists of buckets.
    // Its own schema, that of a request, would forbid members that later releases add.
    #[schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")]
    access_log: Option<AccessLogDocument>,
}

/// Where requests for a bucket are logged.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct AccessLogDocument {
    bucket: String,
    /// What the keys of its logs begin with.
    #[serde(default)]
    prefix: String,
}

impl From<BucketInfo> for BucketDocument {
    fn from(info: BucketInfo) -> BucketDocument {
        let usage = info.usage.visible();
        BucketDocument {
            name: info.name.into(),
            created: json::time(info.created),
            replicas: info.replicas,
            replicas_follow_cluster: info.replicas_follow,
            files: usage.map(|usage| usage.files),
            bytes: usage.map(|usage| usage.bytes),
            open_uploads: usage.map(|usage| usage.uploads),
            pending_bytes: usage.map(|usage| usage.pending_bytes),
            versions: usage.map(|usage| usage.versions),
            version_bytes: usage.map(|usage| usage.version_bytes),
            quota_bytes: info.settings.quota.bytes,
            quota_files: info.settings.quota.files,
            public: info.settings.public,
            tags: info.settings.tags,
            history_seconds: info.settings.history_ms / 1000,
            history_bytes: usage.map(|usage| usage.past_bytes),
            more: None,
        }
    }
}

#[derive(Serialize)]
struct Documents {
    buckets: Vec<BucketDocument>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct NewBucketDocument {
    /// Replicas of each chunk; without it the cluster's number, whatever it becomes.
    replicas: Option<u8>,
    /// A bucket to show the files of, until it is changed.
    fork: Option<String>,
    /// As they were at this snapshot of it.
    snapshot: Option<String>,
}

/// The settings to change: an absent member stays as it is, a present one is replaced whole, and `null` takes it back to what
/// a new bucket has.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct BucketPatch {
    #[serde(default, deserialize_with = "stated")]
    quota_bytes: Option<Option<u64>>,
    #[serde(default, deserialize_with = "stated")]
    quota_files: Option<Option<u64>>,
    #[serde(default, deserialize_with = "stated")]
    public: Option<Option<Vec<String>>>,
    /// All tags of the bucket: they replace the existing ones. null removes all tags.
    #[serde(default, deserialize_with = "stated")]
    tags: Option<Option<Tags>>,
    /// null: seven days.
    #[serde(default, deserialize_with = "stated")]
    #[schemars(range(max = HISTORY_MAX_MS / 1000))]
    history_seconds: Option<Option<u64>>,
    /// Whether objects and the bucket can have access control lists.
    #[serde(default, deserialize_with = "stated")]
    acls: Option<Option<bool>>,
    /// Where requests are logged. null turns logging off. The policy of the target bucket must allow it.
    #[serde(default, deserialize_with = "stated")]
    access_log: Option<Option<AccessLogDocument>>,
}

/// A member that is present, even if `null`.
pub(super) fn stated<'de, D: Deserializer<'de>, T: Deserialize<'de>>(value: D) -> Result<Option<Option<T>>, D::Error> {
    Option::deserialize(value).map(Some)
}

impl BucketPatch {
    fn of_bucket(self, seen: Option<Box<ExpectedSettings>>) -> BucketChange {
        let history_ms = |seconds: Option<u64>| seconds.map_or(HISTORY_MS, |seconds| seconds.saturating_mul(1000));
        BucketChange {
            quota_bytes: self.quota_bytes,
            quota_files: self.quota_files,
            public: self.public.map(Option::unwrap_or_default),
            tags: self.tags.map(Option::unwrap_or_default),
            history_ms: self.history_seconds.map(history_ms),
            // To allow them is a command of its own.
            owner_enforced: self.acls.filter(|acls| *acls != Some(true)).map(|_| false),
            seen,
            ..BucketChange::default()
        }
    }
}

/// The caller's buckets.
pub(crate) async fn list(call: Call) -> Outcome<Response> {
    let buckets = call.client.buckets().await?.into_iter().map(BucketDocument::from).collect();
    Ok(json::answer(StatusCode::OK, &Documents { buckets }))
}

/// A bucket with its exact counts.
pub(crate) async fn get(call: Call, name: BucketName) -> Outcome<Response> {
    answer(&call.client, StatusCode::OK, &name).await
}

/// What can be set of a bucket, as its document shows it.
fn seen(info: &BucketInfo) -> ExpectedSettings {
    let BucketSettings { quota, public, tags, history_ms, .. } = info.settings.clone();
    ExpectedSettings { quota, public, tags, history_ms }
}

/// The ETag of these settings. The counts change with every file and are in no ETag: a settings update is not about them.
fn tag(seen: &ExpectedSettings) -> String {
    // Names, numbers and texts are never refused.
    let text = serde_json::to_vec(seen).unwrap_or_default();
    hex::encode(&digest::digest(&digest::SHA256, &text).as_ref()[..16])
}

/// A bucket as it is now.
async fn answer(client: &Client, status: StatusCode, name: &BucketName) -> Outcome<Response> {
    let (info, access, logging) = tokio::join!(client.bucket(name), client.bucket_access(name), client.logging(name));
    let info = info?;
    let tag = quoted(&tag(&seen(&info)));
    // Masters of earlier releases do not return it, and others may hide it from this key.
    let acls = access.ok().flatten().is_some_and(|access| access.has_acls());
    let logging = logging.ok().and_then(|(logged, _)| logged).map(|logged| logged.logging);
    let access_log = logging.map(|log| AccessLogDocument { bucket: log.target.into(), prefix: log.prefix });
    let document = BucketDocument { more: Some(MoreSettings { acls, access_log }), ..BucketDocument::from(info) };
    let mut response = json::answer(status, &document);
    response.headers_mut().extend(tag.map(|tag| (header::ETAG, tag)));
    Ok(response)
}

/// Makes a bucket, or finds it made already as it is wanted.
pub(crate) async fn put(call: Call, body: IncomingBody, name: BucketName) -> Outcome<Response> {
    let condition = ConditionHeaders::HTTP.of_write(&call.headers)?;
    let only_new = condition == Condition { if_none_match: Some(ETagCondition::Any), ..Condition::default() };
    if !only_new && !condition.is_empty() {
        return Err(bad_request("A bucket is made on no condition but If-None-Match: *. To change one, use PATCH."));
    }
    let wanted: NewBucketDocument = json::read(body).await?.unwrap_or_default();
    if wanted.fork.is_some() || wanted.snapshot.is_some() {
        return fork(&call.client, wanted, &name).await;
    }
    let client = call.client;
    let status = match client.create_bucket(&name, wanted.replicas).await {
        Ok(_) => StatusCode::CREATED,
        Err(cairn_client::Error::Master(MasterError::Refused(Refusal::BucketExists { same_tenant: true, .. }))) => {
            if only_new {
                return Err(precondition_failed());
            }
            StatusCode::OK
        }
        Err(problem) => return Err(problem.into()),
    };
    if let Some(wanted) = wanted.replicas.filter(|_| status == StatusCode::OK) {
        let there = client.bucket(&name).await?.replicas;
        if wanted != there {
            let detail =
                format!("You have a bucket {name} already, with {there} replicas; that cannot be changed yet.");
            return Err(Problem::new(StatusCode::CONFLICT, "bucket-exists", "The bucket exists", detail));
        }
    }
    answer(&client, status, &name).await
}

/// Makes a bucket of another one. An existing bucket is never what was wanted.
async fn fork(client: &Client, wanted: NewBucketDocument, name: &BucketName) -> Outcome<Response> {
    let NewBucketDocument { replicas: None, fork: Some(from), snapshot } = wanted else {
        return Err(bad_request("A fork needs the bucket that it is made from, and has as many replicas as that one."));
    };
    let snapshot = snapshot.map(SnapshotName::new).transpose()?;
    client.fork_bucket(&BucketName::new(from)?, snapshot.as_ref(), name).await?;
    answer(client, StatusCode::CREATED, name).await
}

/// Configures a bucket. With `If-Match`: only if its settings have that ETag, which the commit checks.
pub(crate) async fn patch(call: Call, body: IncomingBody, name: BucketName) -> Outcome<Response> {
    let mut change: BucketPatch = json::read(body).await?.unwrap_or_default();
    let mut condition = ConditionHeaders::HTTP.of_write(&call.headers)?;
    let wanted = condition.if_match.take();
    if !condition.is_empty() {
        return Err(bad_request("A bucket is changed on no condition but If-Match."));
    }
    let seen = match wanted {
        None | Some(ETagCondition::Any) => None,
        Some(ETagCondition::OneOf(tags)) => {
            let seen = seen(&call.client.bucket(&name).await?);
            if !tags.contains(&tag(&seen)) {
                return Err(precondition_failed());
            }
            Some(Box::new(seen))
        }
    };
    let logging = match change.access_log.take() {
        Some(Some(log)) => Some(Some(checked(&call, &name, log).await?)),
        stated => stated.map(|_| None),
    };
    let allows_acls = change.acls == Some(Some(true));
    let changed = async {
        call.client.set_bucket(&name, change.of_bucket(seen)).await?;
        if allows_acls {
            call.client.set_acl(&name, AclChange::Ownership(ObjectOwnership::BucketOwnerPreferred)).await?;
        }
        match logging {
            Some(logging) => call.client.set_logging(&name, logging).await,
            None => Ok(()),
        }
    };
    let changed = changed.await;
    call.features.forget(&name);
    changed?;
    answer(&call.client, StatusCode::OK, &name).await
}

/// An access log, if the bucket that it is to be in takes it.
async fn checked(call: &Call, name: &BucketName, log: AccessLogDocument) -> Outcome<BucketLogging> {
    let logging = BucketLogging { target: BucketName::new(log.bucket)?, prefix: log.prefix, format: None };
    if !logging.is_valid() {
        return Err(bad_request(format!("The prefix of an access log has at most {LOG_PREFIX_MAX_BYTES} bytes.")));
    }
    let owner = call.client.bucket(name).await?.tenant;
    let logged = LoggedBucket { owner, logging };
    if call.features.bucket_logs.is_taken(name, &logged).await? {
        return Ok(logged.logging);
    }
    Err(bad_request(format!(
        "The bucket {} does not exist, belongs to another tenant, or does not take the log: its policy must allow s3:PutObject for the service {} \
         with aws:SourceArn arn:aws:s3:::{name}.",
        logged.logging.target,
        logging::SERVICE
    )))
}

/// Removes an empty bucket.
pub(crate) async fn delete(call: Call, name: BucketName) -> Outcome<Response> {
    if !ConditionHeaders::HTTP.of_write(&call.headers)?.is_empty() {
        return Err(bad_request("A bucket is removed on no condition but that it is empty."));
    }
    call.client.delete_bucket(&name).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(patch: &str) -> BucketChange {
        serde_json::from_str::<BucketPatch>(patch).unwrap().of_bucket(None)
    }

    #[test]
    fn a_member_of_a_patch_replaces_and_null_takes_back() {
        assert_eq!(change("{}"), BucketChange::default());
        let enforced = |patch| change(patch).owner_enforced;
        let acls = [r#"{"acls": true}"#, r#"{"acls": false}"#, r#"{"acls": null}"#];
        assert_eq!(acls.map(enforced), [None, Some(false), Some(false)]);
        assert_eq!(change(r#"{"tags": {"a": "1"}}"#).tags, Some(Tags::from([("a".to_owned(), "1".to_owned())])));
        let reset =
            change(r#"{"public": null, "tags": null, "history_seconds": null, "quota_bytes": null, "quota_files": 5}"#);
        let right = BucketChange {
            public: Some(Vec::new()),
            tags: Some(Tags::new()),
            history_ms: Some(HISTORY_MS),
            quota_bytes: Some(None),
            quota_files: Some(Some(5)),
            ..BucketChange::default()
        };
        assert_eq!(reset, right);
    }
}
