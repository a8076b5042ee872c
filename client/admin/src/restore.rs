//! Changing many files at once: restore, undo, and the removal of a folder.
//!
//! Each request plans one page of steps from what it sees, and makes each step only if its file is still the one that was seen. So a request can be
//! repeated, and a write that comes in between is never overwritten. What is replaced or removed enters the history like any change.

use crate::files::write_cursor;
use crate::history::{after, stamp_of};
use crate::operation::{Planned, Route, operations};
use crate::{AdminError, Operation};
use cairn_client::{Client, Error, ErrorKind, Listed};
use cairn_common::file::{Condition, ETagCondition, ETags};
use cairn_common::ids::Stamp;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::{DeleteOutcome, Refusal};
use cairn_common::wire::delegation::is_folder;
use cairn_common::wire::master::{ListRequest, MasterError};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![RestoreFiles, UndoChange, RemoveFolder];

/// Calls to the masters at a time. They share their commits.
const CALLS_AT_ONCE: usize = 32;
const CHANGED: &str = "it was changed meanwhile";

/// Restore a file or a folder to an earlier time.
///
/// No bytes are moved. Repeat the request with the cursor of its answer until that is null.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "prefix": "2026/", "at": "2026-12-24T18:00:00Z" }))]
pub struct RestoreFiles {
    /// Name of the bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
    /// The file.
    #[schemars(with = "Option<String>")]
    pub key: Option<Key>,
    /// In place of key: the folder, with a slash at its end. Empty: the whole bucket.
    pub prefix: Option<String>,
    /// The earlier time: a timestamp (RFC 3339), a commit, or the name of a snapshot.
    pub at: String,
    /// Also remove files that did not exist then.
    #[serde(default)]
    pub exact: bool,
    /// The cursor of the previous page.
    pub cursor: Option<String>,
}

impl Operation for RestoreFiles {
    const ROUTE: Route = Route::post("buckets/{bucket}/restore").for_users().body();
    type Output = Planned<FileChanges>;

    async fn run(self, client: &Client) -> Result<Planned<FileChanges>, AdminError> {
        let at = stamp_of(client, &self.bucket, &self.at).await?;
        let (mut steps, next) = match (self.key, self.prefix) {
            (Some(key), None) => (vec![Step::of_file(client, &self.bucket, key, at).await?], None),
            (None, Some(prefix)) => {
                let page = client.compare_with_past(folder(&self.bucket, prefix, self.cursor)?, at).await?;
                let steps = page.names.into_values().filter_map(|both| Step::of_listed(both.then, both.now));
                (steps.collect(), page.next)
            }
            _ => return Err(AdminError::invalid("key or prefix is required, and not both")),
        };
        steps.retain(|step| step.then != step.now && (self.exact || step.then.is_some()));
        apply(client, &self.bucket, at, steps, next).await
    }
}

/// Undo the last change of a file, a folder or a bucket.
///
/// Each further undo goes back one more change. A change is one request, so the removal of a large folder is several.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "name": "2026/" }))]
pub struct UndoChange {
    /// Name of the bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
    /// The file or the folder. Empty: the whole bucket.
    pub name: String,
}

impl Operation for UndoChange {
    const ROUTE: Route = Route::post("buckets/{bucket}/undo").for_users().body();
    type Output = Planned<FileChanges>;

    async fn run(self, client: &Client) -> Result<Planned<FileChanges>, AdminError> {
        let Some((stamp, keys)) = client.last_change(&self.bucket, &self.name).await? else {
            let reason = "there is nothing more to undo there, as far as the bucket's history goes".to_owned();
            return Err(AdminError::Blocked { reason, remedy: None });
        };
        let at = Stamp(stamp.0 - 1);
        let keys = keys.into_iter().filter_map(|key| Key::new(key).ok());
        let steps: Vec<_> = keys.map(|key| Step::of_file(client, &self.bucket, key, at)).collect();
        let mut steps: Vec<Step> = stream::iter(steps).buffered(CALLS_AT_ONCE).try_collect().await?;
        steps.retain(|step| step.then.is_some() || step.now.is_some());
        apply(&client.taking_back_to(at), &self.bucket, at, steps, None).await
    }
}

/// Delete all files of a folder.
///
/// Repeat the request with the cursor of its answer until that is null.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "prefix": "tmp/" }))]
pub struct RemoveFolder {
    /// Name of the bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
    /// The folder, with a slash at its end. Empty: the whole bucket.
    pub prefix: String,
    /// The cursor of the previous page.
    pub cursor: Option<String>,
}

impl Operation for RemoveFolder {
    const ROUTE: Route = Route::post("buckets/{bucket}/remove").for_users().body();
    type Output = Planned<FileChanges>;

    async fn run(self, client: &Client) -> Result<Planned<FileChanges>, AdminError> {
        let page = client.list(folder(&self.bucket, self.prefix, self.cursor)?).await?;
        let steps = page.files.into_iter().filter_map(|file| Step::of_listed(None, Some(Listed::File(file))));
        apply(client, &self.bucket, Stamp::ZERO, steps.collect(), page.next).await
    }
}

fn folder(bucket: &BucketName, prefix: String, cursor: Option<String>) -> Result<ListRequest, AdminError> {
    if !is_folder(&prefix) {
        return Err(AdminError::invalid("the prefix of a folder ends with a slash; an empty one is the whole bucket"));
    }
    let after = after(cursor.as_deref())?;
    Ok(ListRequest { bucket: bucket.clone(), prefix, delimiter: None, after, limit: LIST_MAX_KEYS, at: None })
}

/// A file that is to become what it was: length and ETags at both times.
struct Step {
    key: Key,
    then: Option<(u64, ETags)>,
    now: Option<(u64, ETags)>,
}

impl Step {
    fn of_listed(then: Option<Listed>, now: Option<Listed>) -> Option<Step> {
        let [then, now] =
            [then, now].map(|listed| if let Some(Listed::File(file)) = listed { Some(file) } else { None });
        let key = then.as_ref().or(now.as_ref())?.key.clone();
        let [then, now] = [then, now].map(|file| file.map(|file| (file.length, file.tags)));
        Some(Step { key, then, now })
    }

    async fn of_file(client: &Client, bucket: &BucketName, key: Key, at: Stamp) -> Result<Step, Error> {
        let path = FilePath { bucket: bucket.clone(), key };
        let then = existing(client, &path, VersionSelector::AsOf(at)).await?;
        Ok(Step { now: existing(client, &path, VersionSelector::Current).await?, then, key: path.key })
    }

    fn unchanged(&self) -> Condition {
        match self.now {
            Some((_, tags)) => {
                Condition { if_match: Some(ETagCondition::OneOf(vec![tags.native()])), ..Condition::default() }
            }
            None => Condition { if_none_match: Some(ETagCondition::Any), ..Condition::default() },
        }
    }

    /// Copies the past of the file onto it. Returns why that file was refused; an error is about all of them.
    async fn restore(&self, past: &Client, bucket: &BucketName) -> Result<Option<String>, Error> {
        let path = FilePath { bucket: bucket.clone(), key: self.key.clone() };
        match past.copy(&path, Condition::default(), &path, self.unchanged(), None).await {
            Ok(_) => Ok(None),
            Err(Error::Master(MasterError::Refused(Refusal::ConditionFailed { .. }))) => Ok(Some(CHANGED.to_owned())),
            Err(Error::Master(MasterError::Refused(Refusal::MustEncrypt(_)))) => Ok(Some(
                "the bucket encrypts by now, and this was stored plain: restore it with `cairn restore`".to_owned(),
            )),
            Err(error) if matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Unknown) => Err(error),
            Err(error) => Ok(Some(error.to_string())),
        }
    }

    fn record(self, error: Option<String>) -> FileChange {
        let action = match (self.then, self.now) {
            (None, _) => FileAction::Remove,
            (Some(_), None) => FileAction::Restore,
            (Some(_), Some(_)) => FileAction::Replace,
        };
        FileChange { key: self.key.into(), action, size: self.then.or(self.now).map_or(0, |(size, _)| size), error }
    }
}

/// History that has expired is an error, and no missing file.
async fn existing(client: &Client, path: &FilePath, version: VersionSelector) -> Result<Option<(u64, ETags)>, Error> {
    match client.object(path, version).await {
        Ok(found) => Ok(Some((found.file.length, found.file.tags))),
        Err(Error::Master(MasterError::Refused(Refusal::NoSuchFile(_) | Refusal::FileRemoved { .. }))) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Makes the steps, unless it is a dry run. Nothing is removed unless all else has worked: a file that was moved would be under neither name.
async fn apply(
    client: &Client,
    bucket: &BucketName,
    at: Stamp,
    steps: Vec<Step>,
    next: Option<String>,
) -> Result<Planned<FileChanges>, AdminError> {
    if client.is_switched(bucket).await.or_else(|error| if is_denied(&error) { Ok(false) } else { Err(error) })? {
        let reason = "the bucket still has files in its old store: finish its import first".to_owned();
        return Err(AdminError::Blocked { reason, remedy: None });
    }
    let cursor = next.map(|next| write_cursor(&next, ""));
    if client.is_dry_run() {
        let changes = steps.into_iter().map(|step| step.record(None)).collect();
        return Ok(Planned(FileChanges { changes, before: None, cursor }));
    }
    let before = commit_before(client, bucket, &steps).await;
    let (copies, removals): (Vec<Step>, Vec<Step>) = steps.into_iter().partition(|step| step.then.is_some());
    let past = client.as_of(at);
    let copied: Vec<_> = copies.iter().map(|step| step.restore(&past, bucket)).collect();
    let mut errors: Vec<Option<String>> = stream::iter(copied).buffered(CALLS_AT_ONCE).try_collect().await?;
    if errors.iter().any(Option::is_some) {
        errors.extend(removals.iter().map(|_| Some("it was kept, because another file was not restored".to_owned())));
    } else {
        for batch in removals.chunks(LIST_MAX_KEYS as usize) {
            let files = batch.iter().map(|step| (step.key.clone(), step.unchanged())).collect();
            errors.extend(client.delete(bucket, files).await?.into_iter().map(|outcome| match outcome {
                DeleteOutcome::Removed | DeleteOutcome::Marked(_) | DeleteOutcome::Absent => None,
                DeleteOutcome::ConditionFailed | DeleteOutcome::MarkRemoved => Some(CHANGED.to_owned()),
                DeleteOutcome::Locked => Some("it is locked".to_owned()),
            }));
        }
    }
    let changes = copies.into_iter().chain(removals).zip(errors).map(|(step, error)| step.record(error)).collect();
    Ok(Planned(FileChanges { changes, before, cursor }))
}

fn is_denied(Error::Master(error): &Error) -> bool {
    *error == MasterError::Denied
}

/// The newest commit, if the caller can restore to it later.
async fn commit_before(client: &Client, bucket: &BucketName, steps: &[Step]) -> Option<String> {
    let position = client.events(bucket, steps.first()?.key.as_str(), None, 1).await.ok()?.next;
    client.kept_history(bucket).await.ok()?.since?;
    Some(position.stamp.0.saturating_sub(1).to_string())
}

/// What one page changed; with dry_run, what it would change. It can be empty and yet have a cursor.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct FileChanges {
    /// The files that differed.
    pub changes: Vec<FileChange>,
    /// The commit before these changes: a restore to it undoes them. `null`: nothing was changed, or there is no history that the caller can read.
    pub before: Option<String>,
    /// Pass it as cursor to continue. `null`: this was the last page.
    pub cursor: Option<String>,
}

/// What is done to a file.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct FileChange {
    /// Its key.
    pub key: String,
    /// restore: it was missing. replace: it has other bytes. remove: it is deleted.
    pub action: FileAction,
    /// Bytes that it gets, or that are removed.
    pub size: u64,
    /// Why it was not done. `null`: it was.
    pub error: Option<String>,
}

/// What is done to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[expect(missing_docs, reason = "with comments on its variants, the schema would be a oneOf and no enum")]
pub enum FileAction {
    Restore,
    Replace,
    Remove,
}
