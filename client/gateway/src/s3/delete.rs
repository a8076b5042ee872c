//! DeleteObject and DeleteObjects: each delete is independent. Without a version id the bucket decides: the object is deleted
//! permanently or gets a delete marker. A named version is deleted permanently.

use super::dto;
use super::error::{self, error, precondition_failed};
use super::object_request::{ObjectRequest, parse_boolean, parse_http_date, parsed_header};
use super::service::{Answer, Caller};
use crate::bucket_log::OtherObject;
use crate::conditions::{self, ConditionHeaders};
use cairn_common::file::Condition;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::policy::Action;
use cairn_common::version::VersionId;
use cairn_common::wire::command::DeleteOutcome;
use cairn_common::wire::master::MasterError;
use http::{HeaderValue, StatusCode};
use s3s::dto::{DeleteObjectsInput, DeleteObjectsOutput, DeletedObject, ETag, Error, ObjectIdentifier, Timestamp};
use s3s::{HttpResponse, S3Error, S3ErrorCode, S3Response, S3Result};

/// Deletes an object or a version of it. A missing one counts as deleted.
pub(super) async fn delete_object(caller: &Caller, request: ObjectRequest<'_>) -> S3Result<HttpResponse> {
    let headers = &caller.headers;
    let bypass = parsed_header(headers, "x-amz-bypass-governance-retention", parse_boolean)?.unwrap_or(false);
    let time = parsed_header(headers, "x-amz-if-match-last-modified-time", parse_http_date)?;
    let size = parsed_header(headers, "x-amz-if-match-size", |text| text.parse().ok())?;
    let (version, path) = (request.version()?, request.path);
    let stated = ConditionHeaders::S3.of_write(headers).map_err(error::tags)?;
    let wanted = DeleteEntry { key: path.key, version, condition: condition(stated, size, time)? };
    let deleted = run(caller, &path.bucket, vec![wanted], bypass).await?.pop();
    let deleted = deleted.map(|outcome| outcome.ok_or_else(error::denied)).transpose()?;
    let (is_marker, version) = match (deleted, version) {
        (Some(DeleteOutcome::ConditionFailed), _) => return Err(precondition_failed()),
        (Some(DeleteOutcome::Locked), _) => return Err(locked()),
        (Some(DeleteOutcome::Marked(id)), _) => (true, Some(id)),
        (Some(DeleteOutcome::MarkRemoved), id) => (true, id),
        (Some(DeleteOutcome::Removed | DeleteOutcome::Absent) | None, id) => (false, id),
    };
    let mut answer = HttpResponse::default();
    *answer.status_mut() = StatusCode::NO_CONTENT;
    if is_marker {
        answer.headers_mut().insert("x-amz-delete-marker", HeaderValue::from_static("true"));
    }
    answer.headers_mut().extend(dto::version_header(version));
    Ok(answer)
}

/// Deletes up to 1,000 objects and versions; each has its own result.
pub(crate) async fn delete_objects(caller: &Caller, input: DeleteObjectsInput) -> Answer<DeleteObjectsOutput> {
    let bucket = dto::bucket(&input.bucket)?;
    let quiet = input.delete.quiet.unwrap_or(false);
    let objects = input.delete.objects;
    if objects.is_empty() || objects.len() > LIST_MAX_KEYS as usize {
        let message = "A batch names 1 to 1,000 objects";
        return Err(error(S3ErrorCode::MalformedXML, message));
    }
    let (mut files, mut others, mut errors) = (Vec::new(), Vec::new(), Vec::new());
    for object in objects {
        let (name, version) = (object.key.clone(), object.version_id.clone());
        let checked = check(object);
        if let Ok(DeleteEntry { key, version: None, condition }) = &checked
            && !condition.is_empty()
        {
            caller.settle(Action::DeleteObject, &FilePath { bucket: bucket.clone(), key: key.clone() }).await?;
        }
        match checked {
            Ok(file) if caller.is_granted_removal(&bucket, file.key.as_str()) => files.push(file),
            // What only the policy may allow is asked for apart, so that it takes nothing else down.
            Ok(file) => others.push(file),
            Err(problem) => errors.push(failed(name, version, &problem)),
        }
    }
    let mut deleted = Vec::new();
    if files.is_empty() && others.is_empty() {
        // The bucket must exist even if nothing in it may be removed.
        caller.client.bucket(&bucket).await.map_err(error::operation)?;
    }
    let bypass = input.bypass_governance_retention.unwrap_or(false);
    for batch in [files, others] {
        let names: Vec<_> = batch.iter().map(|file| (file.key.clone(), file.version)).collect();
        let outcomes = run(caller, &bucket, batch, bypass).await?;
        for ((key, version), outcome) in names.into_iter().zip(outcomes) {
            match answer(key, version, outcome) {
                Ok(removed) => deleted.push(removed),
                Err(problem) => errors.push(problem),
            }
        }
    }
    if let Some(notes) = caller.notes() {
        let removed = deleted.iter().map(|removed| (&removed.key, &removed.version_id, (204, None)));
        let refused = errors.iter().map(|error| {
            let status = error.code.as_deref().and_then(|code| S3ErrorCode::from_bytes(code.as_bytes())?.status_code());
            (&error.key, &error.version_id, (status.map_or(400, |status| status.as_u16()), error.code.clone()))
        });
        notes.add(removed.chain(refused).filter_map(|(key, version, outcome)| {
            let path = FilePath { bucket: bucket.clone(), key: Key::new(key.clone()?).ok()? };
            let operation = Some("BATCH.DELETE.OBJECT");
            Some(OtherObject { operation, path, version: version.clone(), outcome: Some(outcome) })
        }));
    }
    if quiet {
        deleted.clear();
    }
    Ok(S3Response::new(DeleteObjectsOutput {
        deleted: Some(deleted),
        errors: Some(errors),
        ..DeleteObjectsOutput::default()
    }))
}

/// One removal that was asked for and understood.
struct DeleteEntry {
    key: Key,
    version: Option<VersionId>,
    condition: Condition,
}

/// Removes what was asked for; the answers are in the same order. `None`: the caller may not.
async fn run(
    caller: &Caller,
    bucket: &BucketName,
    wanted: Vec<DeleteEntry>,
    bypass: bool,
) -> S3Result<Vec<Option<DeleteOutcome>>> {
    let mut outcomes = vec![None; wanted.len()];
    let (versions, files): (Vec<_>, Vec<_>) =
        wanted.into_iter().enumerate().partition(|(_, wanted)| wanted.version.is_some());
    for (places, batch) in [files.into_iter().unzip(), versions.into_iter().unzip()] {
        let (places, batch): (Vec<usize>, Vec<DeleteEntry>) = (places, batch);
        let deleted = each(caller, bucket, &batch, bypass).await?;
        places.into_iter().zip(deleted).for_each(|(place, deleted)| outcomes[place] = deleted);
    }
    Ok(outcomes)
}

/// Deletes all in one batch; one by one, if the masters refuse the batch because the policy denies some.
async fn each(
    caller: &Caller,
    bucket: &BucketName,
    batch: &[DeleteEntry],
    bypass: bool,
) -> S3Result<Vec<Option<DeleteOutcome>>> {
    match remove(caller, bucket, batch, bypass).await {
        Err(MasterError::Denied) => {}
        deleted => return Ok(deleted.map_err(error::master)?.into_iter().map(Some).collect()),
    }
    if batch.len() == 1 {
        return Ok(vec![None]);
    }
    let mut outcomes = Vec::with_capacity(batch.len());
    for one in batch {
        match remove(caller, bucket, std::slice::from_ref(one), bypass).await {
            Err(MasterError::Denied) => outcomes.push(None),
            deleted => outcomes.push(deleted.map_err(error::master)?.pop()),
        }
    }
    Ok(outcomes)
}

/// Removes files, or versions: either all are named with one or none is.
async fn remove(
    caller: &Caller,
    bucket: &BucketName,
    batch: &[DeleteEntry],
    bypass: bool,
) -> Result<Vec<DeleteOutcome>, MasterError> {
    let file = |wanted: &DeleteEntry| (wanted.key.clone(), wanted.condition.clone());
    let version = |wanted: &DeleteEntry| Some((wanted.key.clone(), wanted.version?, wanted.condition.clone()));
    let versions: Vec<_> = batch.iter().filter_map(version).collect();
    let deleted = match (batch, versions.as_slice()) {
        ([], _) => return Ok(Vec::new()),
        (_, []) => caller.client.delete(bucket, batch.iter().map(file).collect()).await,
        _ => caller.client.delete_versions(bucket, versions, bypass).await,
    };
    deleted.map_err(|cairn_client::Error::Master(problem)| problem)
}

/// How a batch answers for one of its objects.
fn answer(key: Key, version: Option<VersionId>, outcome: Option<DeleteOutcome>) -> Result<DeletedObject, Error> {
    let id = dto::version_id(version);
    let removed = DeletedObject { key: Some(key.clone().into()), version_id: id.clone(), ..DeletedObject::default() };
    let mark = |mark: Option<String>| (Some(true), mark);
    let Some(outcome) = outcome else { return Err(failed(key.into(), id, &error::denied())) };
    let (delete_marker, delete_marker_version_id) = match outcome {
        DeleteOutcome::ConditionFailed => return Err(failed(key.into(), id, &precondition_failed())),
        DeleteOutcome::Locked => return Err(failed(key.into(), id, &locked())),
        DeleteOutcome::Removed | DeleteOutcome::Absent => (None, None),
        DeleteOutcome::Marked(made) => mark(Some(made.to_string())),
        DeleteOutcome::MarkRemoved => mark(id),
    };
    Ok(DeletedObject { delete_marker, delete_marker_version_id, ..removed })
}

fn check(object: ObjectIdentifier) -> S3Result<DeleteEntry> {
    let version = dto::version(object.version_id.as_deref())?;
    let key = Key::new(object.key).map_err(|problem| error::name(&problem))?;
    let if_match = object.e_tag.map(ETag::into_value).map(conditions::of_document);
    let stated = Condition { if_match, ..Condition::default() };
    Ok(DeleteEntry { key, version, condition: condition(stated, object.size, object.last_modified_time)? })
}

fn locked() -> S3Error {
    error(S3ErrorCode::AccessDenied, "Access Denied because object protected by object lock.")
}

/// The condition of a removal, with size and time of the object. A time has a resolution of one second, as answers show it.
fn condition(stated: Condition, size: Option<i64>, time: Option<Timestamp>) -> S3Result<Condition> {
    let invalid = |_| error(S3ErrorCode::InvalidArgument, "A size is not negative");
    let size = size.map(u64::try_from).transpose().map_err(invalid)?;
    let modified_at_ms = time.map(dto::milliseconds).transpose()?;
    Ok(Condition { size, modified_at_ms, ..stated })
}

fn failed(key: String, version_id: Option<String>, problem: &S3Error) -> Error {
    Error {
        code: Some(problem.code().as_str().to_owned()),
        key: Some(key),
        message: problem.message().map(str::to_owned),
        version_id,
    }
}
