//! Files: store, read, stat, delete.

use super::Call;
use super::digest;
use super::forms::form_type;
use super::problem::{Outcome, Problem, bad_request, locked, no_such_file, precondition_failed};
use super::representation;
use super::resource::location;
use crate::checksum::Algorithm;
use crate::conditions::{self, ConditionHeaders};
use crate::context::{content_length, damage};
use crate::reading;
use crate::sse::{EncryptionRequest, NewObjectKey, OpenOutcome, must_encrypt};
use crate::upload::{BodyInspector, ExpectedChecksum, IncomingBody, UploadBody, expects_continue};
use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use cairn_client::{GetOptions, PutOptions};
use cairn_common::chunk::Chunking;
use cairn_common::content_type::attachment;
use cairn_common::error::ErrorKind;
use cairn_common::file::{Checksum, Condition, ConditionOutcome, ETagCondition, FileInfo};
use cairn_common::limits::FILE_MAX_BYTES;
use cairn_common::name::FilePath;
use cairn_common::system_attributes::ObjectInfo;
use cairn_common::version::VersionId;
use cairn_common::wire::command::{Committed, DeleteOutcome};
use cairn_common::wire::master::{GetRange, MasterError, ReadOutcome};
use futures::{StreamExt as _, TryStreamExt as _};
use http::{HeaderValue, StatusCode, header};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Stores a file. Nothing is visible before the whole body was there and its digest right.
pub(crate) async fn put(call: Call, body: IncomingBody, path: FilePath) -> Outcome<Response> {
    if call.headers.contains_key(header::CONTENT_RANGE) {
        return Err(bad_request("A file is stored whole: PUT takes no Content-Range."));
    }
    if form_type(&call.headers).is_some() {
        let detail = "The body is a form, whose wrapping would become part of the file. Send the form with POST, or the file alone \
                      with PUT (curl -T).";
        return Err(bad_request(detail));
    }
    let length = content_length(&call.headers);
    if let Some(most) = call.max_bytes() {
        let detail = format!("The link is good for files of at most {most} bytes, of a length that is stated.");
        let too_large = |status| Problem::new(status, "too-large", "The file is too large", detail);
        match length {
            None => return Err(too_large(StatusCode::LENGTH_REQUIRED)),
            Some(length) if length > most => return Err(too_large(StatusCode::PAYLOAD_TOO_LARGE)),
            Some(_) => {}
        }
    }
    if length.is_some_and(|length| length > FILE_MAX_BYTES) {
        return Err(cairn_client::PutError::TooLarge.into());
    }
    store(call, NewBody { bytes: UploadBody::plain(body), length, posted: false }, path).await
}

/// The bytes of a file on their way in.
pub(super) struct NewBody {
    pub(super) bytes: UploadBody,
    /// In bytes, if it is stated.
    pub(super) length: Option<u64>,
    /// Whether they come in a form.
    pub(super) posted: bool,
}

/// Stores a body with the attributes, digests and conditions of the request's headers.
pub(super) async fn store(call: Call, NewBody { bytes, length, posted }: NewBody, path: FilePath) -> Outcome<Response> {
    let mut attributes = representation::attributes(&call.headers, path.key.as_str())?;
    let system = representation::system_attributes(&call.headers)?;
    let mut expected = representation::expected(&call.headers)?;
    if digest::wants_repr(&call.headers) {
        expected.checksums.entry(Algorithm::Sha256).or_insert(ExpectedChecksum::Unstated);
    }
    let condition = ConditionHeaders::HTTP.of_write(&call.headers)?;
    if expects_continue(&call.headers) {
        refuse_early(&call, &path, &condition).await?;
    }
    let md5 = expected.md5.is_some();
    let inspector = (md5 || !expected.checksums.is_empty()).then(|| BodyInspector::new(expected, Arc::default()));
    let computed = inspector.as_ref().map(BodyInspector::computed);
    let sealing = NewObjectKey::of(&call.features.keyring, &path.bucket, &EncryptionRequest::BucketDefault).await?;
    attributes.encryption = sealing.as_ref().map(|sealing| sealing.encryption.clone());
    let options = PutOptions {
        attributes,
        condition,
        chunking: Some(Chunking::FIXED),
        length,
        md5,
        inspector: inspector.map(|inspector| Box::new(inspector) as _),
        sealer: sealing.map(|sealing| sealing.sealer()),
        posted,
        ..PutOptions::default()
    };
    let with_system = (!system.is_empty()).then(|| Box::new(call.client.with_system_attributes(system)));
    let committed = with_system.as_deref().unwrap_or(&call.client).put(&path, bytes, options).await;
    let committed = committed.inspect_err(|problem| {
        must_encrypt(&call.features.keyring, &path, problem);
    })?;
    let digests = computed.as_ref().and_then(|computed| computed.get());
    Ok(made(&path, &committed, digests))
}

/// The answer to what made a version of a file: its receipt, and where it is.
pub(crate) fn made(path: &FilePath, committed: &Committed, digests: Option<&BTreeMap<String, Checksum>>) -> Response {
    let mut headers = representation::of_commit(committed, digests);
    headers.extend(HeaderValue::from_str(&location(path)).map(|value| (header::LOCATION, value)));
    (if committed.replaced { StatusCode::OK } else { StatusCode::CREATED }, headers).into_response()
}

/// Refuses, before the client is asked for its body, what the masters would refuse in the end. The commit checks again, and
/// exactly.
pub(crate) async fn refuse_early(call: &Call, path: &FilePath, condition: &Condition) -> Outcome<()> {
    if condition.is_empty() {
        return bucket_exists(call, path).await;
    }
    let found = match call.client.stat(path, Condition::default()).await {
        Ok(ReadOutcome::Here(info)) => Some(info),
        Ok(ReadOutcome::NotModified(info)) => Some(*info),
        // The bucket may be what is missing; then the question below says so.
        Err(problem) if problem.kind() == ErrorKind::NotFound => {
            bucket_exists(call, path).await?;
            None
        }
        // The caller may write the file but not read it: then only the commit checks.
        Err(cairn_client::Error::Master(MasterError::Denied)) => return Ok(()),
        Err(problem) => return Err(problem.into()),
    };
    match condition.evaluate(found.as_ref().map(FileInfo::facts)) {
        ConditionOutcome::Holds => Ok(()),
        ConditionOutcome::Failed | ConditionOutcome::NotModified => Err(precondition_failed()),
    }
}

/// Whether the bucket exists. A key that may write files may lack the right to look at their bucket.
async fn bucket_exists(call: &Call, path: &FilePath) -> Outcome<()> {
    match call.client.bucket(&path.bucket).await {
        Ok(_) | Err(cairn_client::Error::Master(MasterError::Denied)) => Ok(()),
        Err(problem) => Err(problem.into()),
    }
}

/// Which version is asked for; `None`: the current one.
fn version(call: &Call) -> Outcome<Option<VersionId>> {
    call.query.get("version").map(parse_version).transpose()
}

pub(super) fn parse_version(text: &str) -> Outcome<VersionId> {
    text.parse().map_err(|_| bad_request("version is an id as X-Version shows it."))
}

/// Streams a file, or a range of it. The first piece is read before the answer begins, so that a file that cannot be read is an
/// error and not a broken connection.
pub(crate) async fn get(call: Call, path: FilePath) -> Outcome<Response> {
    let condition = ConditionHeaders::HTTP.of_read(&call.headers)?;
    let (range, version) = (conditions::range(&call.headers), version(&call)?.into());
    let options = GetOptions { range, version, condition, sealed: true };
    let uncached = forbids_caches(&call.headers).then(|| call.client.without_read_cache());
    let client = uncached.as_ref().unwrap_or(&call.client);
    let (opened, range) = reading::open(&call.features.keyring, client, &path, options, None, &call.headers).await?;
    let mut reader = match opened {
        OpenOutcome::File(reader) => reader,
        OpenOutcome::NotModified(info) => return Ok(not_modified(&info)),
    };
    let (start, end) = reader.range();
    let mut response = representation::of_object(reader.object()).into_response();
    show_range(&mut response, range != GetRange::All, (start, end), reader.info().length);
    if call.query.has("as-stored") {
        show_as_stored(&mut response, &path);
    }
    let all = end - start == reader.info().length;
    let first = if digest::needs_body(&call.headers, response.headers(), all, end - start) {
        let append = |mut body: Vec<u8>, piece: Bytes| {
            body.extend_from_slice(&piece);
            std::future::ready(Ok(body))
        };
        Some(Bytes::from((&mut reader).try_fold(Vec::with_capacity((end - start) as usize), append).await?))
    } else {
        reader.try_next().await?
    };
    let whole = digest::Whole { all, bytes: end - start, first: first.as_ref() };
    digest::show(&call.headers, response.headers_mut(), &whole);
    let pieces = futures::stream::iter(first.map(Ok)).chain(reader).inspect_err(reading::report);
    *response.body_mut() = Body::from_stream(pieces);
    Ok(response)
}

/// Whether a request has `Cache-Control: no-cache` (RFC 9111, 5.2.1.4).
fn forbids_caches(headers: &http::HeaderMap) -> bool {
    let lists = headers.get_all(http::header::CACHE_CONTROL).iter().filter_map(|value| value.to_str().ok());
    lists.flat_map(|list| list.split(',')).any(|directive| directive.trim().eq_ignore_ascii_case("no-cache"))
}

/// As `get`, without the bytes.
pub(crate) async fn head(call: Call, path: FilePath) -> Outcome<Response> {
    let condition = ConditionHeaders::HTTP.of_read(&call.headers)?;
    let info = match call.client.describe(&path, version(&call)?, condition).await? {
        ReadOutcome::Here(info) => info,
        ReadOutcome::NotModified(info) => return Ok(not_modified(&info)),
    };
    let (damage, length) = (damage(&info), info.length);
    let mut response = representation::of_object(info).into_response();
    response.headers_mut().extend(damage);
    // Ranges are defined for GET alone (RFC 9110, 14.2).
    show_range(&mut response, false, (0, length), length);
    Ok(response)
}

/// Deletes a file, or permanently one of its versions. A missing one counts as deleted, unless `?strict` is set. With `?now` nothing of it is kept,
/// neither in the history nor as a version; of one version, nothing in the history.
pub(crate) async fn delete(call: Call, path: FilePath) -> Outcome<Response> {
    let mut condition = ConditionHeaders::HTTP.of_write(&call.headers)?;
    let strict = call.query.has("strict");
    let version = version(&call)?;
    let anything = strict && version.is_none() && (condition.is_empty() || condition.is_any());
    if anything {
        // Where versions are kept, a missing file still gets a delete marker, unless the condition requires an existing one,
        // and more than that: "unmodified since any time" holds for every file and for no delete marker.
        let unmodified_since_ms = Some(u64::MAX);
        condition = Condition { if_match: Some(ETagCondition::Any), unmodified_since_ms, ..condition };
    }
    let (bucket, key) = (&path.bucket, path.key.clone());
    let now = call.query.has("now");
    if now {
        // A caller without the right is refused before anything is deleted.
        call.client.dry_run().purge(bucket, vec![key.clone()]).await?;
    }
    let deleted = match version {
        // There is no condition to evaluate first.
        None if now && condition.is_empty() => Vec::new(),
        None => call.client.delete(bucket, vec![(key, condition)]).await?,
        Some(version) => call.client.delete_versions(bucket, vec![(key, version, condition)], false).await?,
    };
    match deleted.as_slice() {
        [DeleteOutcome::ConditionFailed] if anything => return Err(no_such_file(path)),
        [DeleteOutcome::ConditionFailed] => return Err(precondition_failed()),
        [DeleteOutcome::Absent] if strict => return Err(no_such_file(path)),
        [DeleteOutcome::Locked] => return Err(locked()),
        _ => {}
    }
    if now {
        let key = vec![path.key.clone()];
        let rest = match version {
            None => call.client.delete_now(bucket, key).await?,
            Some(_) => call.client.purge_all(bucket, key).await?,
        };
        if rest == [DeleteOutcome::Locked] {
            return Err(locked());
        }
    }
    Ok(StatusCode::NO_CONTENT.into_response())
}

fn show_range(response: &mut Response, partial: bool, (start, end): (u64, u64), length: u64) {
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_LENGTH, HeaderValue::from(end - start));
    // Proxies that compress change or drop Content-Length.
    headers.insert("x-size", HeaderValue::from(length));
    if partial && end > start {
        let range = HeaderValue::from_str(&format!("bytes {start}-{}/{length}", end - 1));
        headers.extend(range.map(|range| (header::CONTENT_RANGE, range)));
        *response.status_mut() = StatusCode::PARTIAL_CONTENT;
    }
}

/// Has a browser save these very bytes under the name of the key: it would unpack an encoding, and add the extension of a type.
pub(super) fn show_as_stored(response: &mut Response, path: &FilePath) {
    let name = HeaderValue::from_str(&attachment(path.key.as_str().rsplit('/').next().unwrap_or_default()));
    let headers = response.headers_mut();
    headers.remove(header::CONTENT_ENCODING);
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
    headers.insert(header::CONTENT_DISPOSITION, name.unwrap_or(HeaderValue::from_static("attachment")));
}

fn not_modified(info: &FileInfo) -> Response {
    let mut headers = representation::of_object(ObjectInfo::new(info.clone(), None));
    // They may stem from metadata: only a whole answer has the system attributes apart.
    headers.remove(representation::STORAGE_CLASS);
    headers.remove(representation::REDIRECT);
    headers.remove(header::CONTENT_TYPE);
    (StatusCode::NOT_MODIFIED, headers).into_response()
}

/// Where the chunks of a file are; for users who want to know whether it is safe.
pub(crate) async fn locate(call: Call, path: FilePath) -> Outcome<Response> {
    let offset = match call.query.get("offset") {
        None => 0,
        Some(text) => text.parse().map_err(|_| bad_request("offset is a number of bytes."))?,
    };
    let page = call.client.locate_stripes(&path, offset).await?;
    Ok(super::chunk_locations::answer(&call, &path, &page))
}
