//! Resumable uploads: tus 1.0, over an upload of the masters that is appended to.
//!
//! `POST /v1/uploads/BUCKET/KEY` begins one, `PATCH` appends, `HEAD` returns its offset, `DELETE` aborts it. A gateway holds
//! nothing of it, so any gateway resumes where another stopped. Two appends at the same offset cannot both succeed: the masters
//! take parts in order, each once. The last byte makes the file, on the conditions that the upload was begun with: the masters keep
//! them, so they apply whichever request completes the upload.
//!
//! ([`headers`]: what is said; [`append`]: how bytes become parts; [`state`]: what the masters are told.)

mod append;
mod headers;
mod state;

pub(crate) use headers::{mark, meant};

use self::append::{AppendBody, AppendMode, BodyEnd};
use self::headers::UploadProgress;
use self::state::UploadState;
use super::Call;
use super::auth::may;
use super::files;
use super::problem::{Outcome, Problem, bad_request, busy, internal};
use super::representation;
use super::resource::{location, upload_location};
use crate::conditions::ConditionHeaders;
use crate::context::content_length;
use crate::sse::{EncryptionRequest, Keyring, NewObjectKey, ObjectKey};
use crate::upload::{BodyInspector, ExpectedDigests, IncomingBody, UploadBody};
use axum::response::{IntoResponse as _, Response};
use cairn_client::{Client, PutError, PutOptions};
use cairn_common::chunk::Chunking;
use cairn_common::file::Condition;
use cairn_common::ids::UploadId;
use cairn_common::limits::APPENDED_MAX_BYTES;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::policy::Action;
use cairn_common::wire::appended::AppendedChange;
use cairn_common::wire::command::{Committed, MultipartRef, Refusal};
use cairn_common::wire::master::MasterError;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use std::collections::BTreeMap;
use std::sync::Arc;
use tracing::Instrument as _;

/// What this can do.
pub(crate) fn options() -> Response {
    (StatusCode::NO_CONTENT, headers::abilities()).into_response()
}

/// Begins an upload. Without a key in the address, its metadata names it: `key`, or `filename` as browsers send it.
pub(crate) async fn create(call: Call, body: IncomingBody, bucket: BucketName, key: Option<Key>) -> Outcome<Response> {
    headers::check_version(&call.headers)?;
    let length = headers::length_of_new(&call.headers)?;
    let bound = length.unwrap_or(APPENDED_MAX_BYTES);
    let has_bytes = headers::check_type(&call.headers).is_ok();
    match content_length(&call.headers) {
        Some(sent) if has_bytes && sent > bound => return Err(too_long(bound)),
        Some(1..) if !has_bytes => {
            return Err(bad_request("An upload is begun without a body; append to it with PATCH."));
        }
        _ => {}
    }
    let metadata = headers::metadata(&call.headers)?;
    let key = match key {
        Some(key) => key,
        None => {
            let named = metadata.get("key").or_else(|| metadata.get("filename"));
            let unnamed = || bad_request("Name the file: in the address, or as key or filename in Upload-Metadata.");
            Key::new(named.ok_or_else(unnamed)?.clone())?
        }
    };
    let path = FilePath { bucket, key };
    may(&call.features.context, &call.identity, &path, Action::PutObject).await?;
    representation::refuse_s3_protection(&call.headers)?;
    let mut attributes = headers::attributes(&metadata)?;
    attributes.content_type = representation::content_type(attributes.content_type, path.key.as_str());
    let sealing = NewObjectKey::of(&call.features.keyring, &path.bucket, &EncryptionRequest::BucketDefault).await?;
    attributes.encryption = sealing.map(|sealing| sealing.encryption);
    let condition = ConditionHeaders::HTTP.of_write(&call.headers)?;
    // They count when the upload ends; but what cannot succeed need not begin.
    if !condition.is_empty() {
        files::refuse_early(&call, &path, &condition).await?;
    }
    let client = call.client.with_system_attributes(representation::system_attributes(&call.headers)?);
    let upload = client.begin_resumable(&path, attributes.clone(), bound, condition).await?;
    let mut made = headers::of_progress(&UploadProgress { upload, offset: 0, length, attributes: Some(&attributes) });
    let named = MultipartRef { path: path.clone(), upload };
    let first_steps = async {
        if length.is_none() {
            call.client.change_appended(&named, AppendedChange::DeferLength).await?;
        }
        if length == Some(0) {
            // There is nothing to append: clients take such an upload for done.
            let mut state = UploadState::of(&call.client, &named).await?;
            made.extend(representation::of_commit(&state.complete(&call.client, &call.features.keyring).await?, None));
        } else if has_bytes {
            let state = UploadState::of(&call.client, &named).await?;
            made.extend(store_apart(&call, body, state).await?.into_parts().0.headers);
        }
        Outcome::Ok(())
    };
    if let Err(problem) = first_steps.await {
        // Its client never learns its address. If this fails too, it expires.
        let _ = call.client.abort_multipart(&named).await;
        return Err(problem);
    }
    let sent = headers::carried(&call.headers);
    headers::show_metadata(&mut made, sent);
    let at = HeaderValue::from_str(&upload_location(&path, upload, sent));
    if let Ok(at) = at {
        // In place of the file's, if the body has completed it.
        made.insert(header::LOCATION, at);
    }
    Ok((StatusCode::CREATED, made).into_response())
}

/// The progress of an upload. One that has all of its bytes and is no file yet (neither the sender of the last ones nor
/// the masters heard of it) becomes one now: clients consider it done.
pub(crate) async fn head(call: Call, path: FilePath, upload: UploadId) -> Outcome<Response> {
    headers::check_version(&call.headers)?;
    no_conditions(&call.headers)?;
    let named = MultipartRef { path, upload };
    let sent = call.query.get("metadata");
    let (mut found, committed) = match UploadState::of(&call.client, &named).await {
        Ok(state) if !state.is_whole() => {
            let mut open = state.headers();
            headers::show_metadata(&mut open, sent);
            return Ok((StatusCode::OK, open).into_response());
        }
        Ok(mut state) => {
            let committed = state.complete(&call.client, &call.features.keyring).await?;
            (state.headers(), committed)
        }
        Err(problem) => {
            let committed = finished(&call.client, &named).await?.ok_or(problem)?;
            let (offset, length) = (committed.length, Some(committed.length));
            (headers::of_progress(&UploadProgress { upload, offset, length, attributes: None }), committed)
        }
    };
    headers::show_metadata(&mut found, sent);
    Ok((StatusCode::OK, done(found, &named.path, &committed)).into_response())
}

/// Appends. What arrived is durable when the response says so, also from an interrupted body; a client that got no response asks
/// with HEAD.
pub(crate) async fn append(call: Call, body: IncomingBody, path: FilePath, upload: UploadId) -> Outcome<Response> {
    headers::check_version(&call.headers)?;
    headers::check_type(&call.headers)?;
    let named = MultipartRef { path, upload };
    let offset = headers::offset(&call.headers)?;
    no_conditions(&call.headers)?;
    let mut state = match UploadState::of(&call.client, &named).await {
        Ok(state) => state,
        // The request that declared the length, sent again because its answer was lost.
        Err(problem)
            if problem.status() == StatusCode::NOT_FOUND && headers::length(&call.headers)? == Some(offset) =>
        {
            let finished = finished(&call.client, &named).await?;
            let committed = finished.filter(|committed| committed.length == offset).ok_or(problem)?;
            let shown =
                headers::of_progress(&UploadProgress { upload, offset, length: Some(offset), attributes: None });
            return Ok((StatusCode::NO_CONTENT, done(shown, &named.path, &committed)).into_response());
        }
        Err(problem) => return Err(problem),
    };
    if offset != state.offset {
        return Err(elsewhere(state.offset));
    }
    if let Some(length) = headers::length(&call.headers)? {
        // Before it is declared: that cannot be taken back.
        if length >= offset && content_length(&call.headers).is_some_and(|sent| sent > length - offset) {
            return Err(too_long(length - offset));
        }
        state.declare(&call.client, length).await?;
    }
    store_apart(&call, body, state).await
}

/// Appends the body of a request to an upload that is in `state`.
async fn store_apart(call: &Call, body: IncomingBody, state: UploadState) -> Outcome<Response> {
    let checksum = headers::checksum(&call.headers)?;
    let (keyring, bucket) = (&call.features.keyring, &state.named.path.bucket);
    if state.encryption.is_none() && keyring.encrypts_under(bucket).await?.is_some() {
        // It may be that it no longer does, and clients give the upload up.
        keyring.forget(bucket);
        if keyring.encrypts_under(bucket).await?.is_some() {
            return Err(state::begun_plain());
        }
    }
    let room = state.room();
    if content_length(&call.headers).is_some_and(|length| length > room) {
        return Err(too_long(room));
    }
    let manner = if checksum.is_some() { AppendMode::SinglePart } else { AppendMode::InParts };
    let arriving = AppendBody::new(UploadBody::plain(body), manner, room);
    // A task of its own: it keeps storing what arrived when the connection, and with it this request, is gone. So it is
    // counted separately: requests that are gone are not.
    let sharer = call.identity.sharer();
    let place = call.features.uploads.appends.try_acquire(sharer).ok_or_else(busy)?;
    let key = ObjectKey::of(&call.features.keyring, state.encryption.as_ref(), None).await?;
    let (client, keyring) = (call.client.clone(), Arc::clone(&call.features.keyring));
    let storing = async move {
        let _place = place;
        store((&client, &keyring, key.as_ref()), state, arriving, checksum).await
    };
    let storing = tokio::spawn(storing.in_current_span());
    let stopped = |error| {
        tracing::error!(%error, "storing what was appended ended early");
        internal()
    };
    storing.await.map_err(stopped)?
}

/// Gives an upload up.
pub(crate) async fn delete(call: Call, path: FilePath, upload: UploadId) -> Outcome<Response> {
    headers::check_version(&call.headers)?;
    let named = MultipartRef { path, upload };
    UploadState::of(&call.client, &named).await?;
    call.client.abort_multipart(&named).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// What an upload became that ended less than a day ago. (The parts of an open one are named for its end: none of them would be
/// an error.)
async fn finished(client: &Client, named: &MultipartRef) -> Outcome<Option<Committed>> {
    match client.complete_multipart(named, Vec::new(), Condition::default(), BTreeMap::new()).await {
        Ok(committed) => Ok(Some(committed)),
        Err(cairn_client::Error::Master(MasterError::Refused(_))) => Ok(None),
        Err(problem) => Err(problem.into()),
    }
}

async fn store(
    (client, keyring, key): (&Client, &Keyring, Option<&ObjectKey>),
    mut state: UploadState,
    mut arriving: AppendBody,
    checksum: Option<ExpectedDigests>,
) -> Outcome<Response> {
    let md5 = checksum.as_ref().is_some_and(|expected| expected.md5.is_some());
    let mut inspector = checksum.map(|expected| BodyInspector::new(expected, Arc::default()));
    // A body that is to match something is looked at even if it is empty.
    while arriving.more().await || (inspector.is_some() && !state.grows()) {
        let room = state.room();
        let (number, options) = state.next_part((client, keyring), key).await?;
        let inspector = inspector.take().map(|inspector| Box::new(inspector) as _);
        let options = PutOptions { chunking: Some(Chunking::FIXED), md5, inspector, ..options };
        let body = arriving.part(state.length.unwrap_or(0));
        let stored = state.put(client, (number, options), body).await;
        stored.map_err(|problem| refused(problem, arriving.end(), room))?;
    }
    if let Some(BodyEnd::Broken(broken)) = arriving.end() {
        return Err(broken.clone().into());
    }
    let shown = state.headers();
    if !state.is_whole() {
        return Ok((StatusCode::NO_CONTENT, shown).into_response());
    }
    let committed = state.complete(client, keyring).await?;
    Ok((StatusCode::NO_CONTENT, done(shown, &state.named.path, &committed)).into_response())
}

/// Conditions belong to the upload, not to a request of it: the one that happens to end it may be any of several.
fn no_conditions(headers: &HeaderMap) -> Outcome<()> {
    match ConditionHeaders::HTTP.of_write(headers)?.is_empty() {
        true => Ok(()),
        false => Err(bad_request("Conditions are stated when an upload is begun; they are evaluated when it ends.")),
    }
}

/// What an append that was not stored is answered with.
fn refused(problem: PutError, end: Option<&BodyEnd>, room: u64) -> Problem {
    match problem {
        PutError::Source(_) if end == Some(&BodyEnd::TooLong) => too_long(room),
        PutError::Refused(_) => {
            let status = StatusCode::from_u16(460).unwrap_or(StatusCode::BAD_REQUEST);
            let detail = "The bytes do not match Upload-Checksum. None of them was kept; send them again.";
            Problem::new(status, "checksum-mismatch", "The bytes do not match their checksum", detail)
        }
        PutError::Master(MasterError::Refused(Refusal::InvalidPartOrder(_))) => {
            let detail = "Another request appended at the same offset. Get the upload's offset with HEAD.";
            Problem::new(StatusCode::CONFLICT, "offset-mismatch", "The upload is elsewhere", detail)
        }
        problem => problem.into(),
    }
}

fn elsewhere(offset: u64) -> Problem {
    let detail = format!("The upload has {offset} bytes; what is appended begins there.");
    Problem::new(StatusCode::CONFLICT, "offset-mismatch", "The upload is elsewhere", detail)
}

fn too_long(room: u64) -> Problem {
    let detail = format!("The upload can take {room} more bytes (5 GiB in a request with a checksum).");
    Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "too-large", "More bytes arrived than the upload can take", detail)
}

/// The answer about an upload that is a file: with its receipt.
fn done(mut headers: HeaderMap, path: &FilePath, committed: &Committed) -> HeaderMap {
    headers.extend(representation::of_commit(committed, None));
    if let Ok(at) = HeaderValue::from_str(&location(path)) {
        // 0.1.0 sent the first and documented the second.
        headers.extend([(header::CONTENT_LOCATION, at.clone()), (header::LOCATION, at)]);
    }
    headers
}

/// Every header of resumable uploads, with this value.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn fuzz_header(value: &HeaderValue) {
    let mut given = HeaderMap::new();
    for name in ["upload-offset", "upload-length", "upload-metadata", "upload-checksum", "tus-resumable"] {
        given.insert(http::HeaderName::from_static(name), value.clone());
    }
    let _ =
        (headers::offset(&given), headers::length(&given), headers::checksum(&given), headers::check_version(&given));
    if let Ok(attributes) = headers::metadata(&given).and_then(|found| headers::attributes(&found)) {
        let progress =
            UploadProgress { upload: UploadId(1 << 40), offset: 0, length: Some(1), attributes: Some(&attributes) };
        assert!(headers::metadata(&headers::of_progress(&progress)).is_ok(), "what was kept cannot be shown");
    }
}
