//! PutObject, and what it shares with UploadPart: refusing early, reading the body, storing it.

use super::copy::algorithm;
use super::dto::{self, Sums};
use super::encryption;
use super::error::{self, error};
use super::lifecycle;
use super::metadata_headers;
use super::object_request::{invalid_header, parse_boolean, parsed_header};
use super::service::Caller;
use super::signed::STORED;
use super::unsupported;
use super::upload_body::PendingBody;
use crate::checksum::Algorithm;
use crate::conditions::ConditionHeaders;
use crate::sse::{EncryptionRequest, Keyring, NewObjectKey, must_encrypt};
use crate::upload::{BodyInspector, UploadBody, expects_continue};
use cairn_client::{Client, PutError, PutOptions};
use cairn_common::chunk::Chunking;
use cairn_common::file::{Attributes, Condition, ConditionOutcome, FileInfo};
use cairn_common::limits::INLINE_MAX_BYTES;
use cairn_common::name::FilePath;
use cairn_common::wire::command::{Committed, Refusal};
use cairn_common::wire::master::{MasterError, ReadOutcome};
use http::{HeaderMap, header};
use s3s::dto::{Timestamp, TimestampFormat};
use s3s::{HttpResponse, S3Error, S3ErrorCode, S3Result};

/// How the names of headers begin whose values are ASCII.
const ASCII_HEADERS: [&str; 8] = [
    "x-amz-acl",
    "x-amz-checksum-algorithm",
    "x-amz-grant-",
    "x-amz-object-lock-",
    "x-amz-request-payer",
    "x-amz-server-side-encryption",
    "x-amz-storage-class",
    "x-amz-tagging",
];

/// Stores an object. Nothing is visible before the whole body, every signature and every checksum was found right.
pub(super) async fn put_object(caller: &Caller, path: FilePath) -> S3Result<HttpResponse> {
    check_readable(&caller.headers)?;
    let metadata = metadata_headers::read(&caller.headers)?;
    let (wish, system) = unsupported::wishes(caller, &path).await?;
    let attributes = dto::attributes(&caller.headers, Some(metadata))?;
    attributes.check().map_err(error::attributes)?;
    let condition = ConditionHeaders::S3.of_write(&caller.headers).map_err(error::tags)?;
    let arrival = caller.arrival()?;
    refuse_early(caller, arrival, &path, &condition).await?;
    let computed =
        parsed_header(&caller.headers, "x-amz-checksum-algorithm", |name| Some(algorithm(name)))?.transpose()?;
    let upload = arrival.open(caller.secret(), computed.unwrap_or(Algorithm::Crc64Nvme))?;
    let computed = upload.inspector.computed();
    let (tags, length) = (attributes.tags.clone(), upload.length);
    let options = PutOptions { attributes, condition, length: Some(length), ..PutOptions::default() };
    let content = (upload.body, upload.inspector);
    let with_system = (!system.is_empty()).then(|| Box::new(caller.client.with_system_attributes(system)));
    let client = with_system.as_deref().unwrap_or(&caller.client);
    let (committed, mut headers) = store((&caller.features.keyring, client), &path, &wish, content, options).await?;
    let expiration = lifecycle::expiration(&caller.features.context, &path, (&tags, length), committed.stamp).await;
    headers.extend(dto::answer_header("etag", Some(format!("\"{}\"", committed.tags.s3()))));
    headers.extend(computed.get().map(Sums::of).unwrap_or_default().into_headers());
    headers.extend(dto::answer_header("x-amz-expiration", expiration));
    headers.extend(dto::answer_header("x-amz-version-id", dto::made(committed.version)));
    let mut answer = HttpResponse::default();
    *answer.headers_mut() = headers;
    Ok(answer)
}

/// Refuses headers that would be lost or misread, in the words that `s3s` has for other operations.
fn check_readable(headers: &HeaderMap) -> S3Result<()> {
    if headers.get_all(header::CONTENT_TYPE).iter().nth(1).is_some() {
        return Err(error(S3ErrorCode::InvalidRequest, "duplicate header: content-type"));
    }
    let parse_time = |text: &str| Timestamp::parse(TimestampFormat::DateTime, text).ok();
    parsed_header(headers, "x-amz-object-lock-retain-until-date", parse_time)?;
    parsed_header(headers, encryption::BUCKET_KEY, parse_boolean)?;
    for (name, value) in headers.iter().filter(|(_, value)| !value.as_bytes().is_ascii()) {
        let name = name.as_str();
        let is_lost = STORED.contains(&name) && str::from_utf8(value.as_bytes()).is_err();
        if is_lost || ASCII_HEADERS.iter().any(|start| name.starts_with(start)) {
            return Err(invalid_header(name, value));
        }
    }
    Ok(())
}

/// How objects are cut. Each fragment costs a request and a seek, so a code that cuts chunks gets larger ones. The HTTP API does not follow:
/// its ETag depends on the cuts, and can be computed ahead.
pub(super) fn chunking(client: &Client) -> Chunking {
    let code = client.view().coding().and_then(|coding| coding.code);
    if code.is_some_and(|code| !code.is_mirror()) { Chunking::WIDE } else { Chunking::FIXED }
}

/// Stores an object as `options` say, encrypted as its client wishes; answers how it is encrypted, too.
pub(super) async fn store(
    (keyring, client): (&Keyring, &Client),
    path: &FilePath,
    wish: &EncryptionRequest,
    (body, inspector): (UploadBody, BodyInspector),
    options: PutOptions,
) -> S3Result<(Committed, HeaderMap)> {
    let sealing = NewObjectKey::of(keyring, &path.bucket, wish).await.map_err(error::key)?;
    let encryption = sealing.as_ref().map(|sealing| sealing.encryption.clone());
    let (headers, must_exist) = (encryption::shown_of(encryption.as_ref(), wish), options.condition.if_match.is_some());
    let attributes = Attributes { encryption, ..options.attributes };
    let options = PutOptions {
        attributes,
        chunking: Some(chunking(client)),
        // The tag that S3 clients expect; it also answers `Content-MD5`.
        md5: true,
        inspector: Some(Box::new(inspector)),
        sealer: sealing.map(|sealing| sealing.sealer()),
        ..options
    };
    match client.put(path, body, options).await {
        Ok(committed) => Ok((committed, headers)),
        Err(problem) => {
            must_encrypt(keyring, path, &problem);
            Err(write_refused(client, path, must_exist, problem).await)
        }
    }
}

/// Refuses what the masters would refuse in the end, before a large body is received. The commit checks again, and exactly.
async fn refuse_early(caller: &Caller, arrival: &PendingBody, path: &FilePath, condition: &Condition) -> S3Result<()> {
    let large = arrival.length().is_some_and(|length| length > INLINE_MAX_BYTES);
    if !large {
        return Ok(());
    }
    if condition.is_empty() {
        // A client that sends without being asked is stopped when the first chunks are to be written.
        if expects_continue(&caller.headers) {
            return caller.bucket_exists(&path.bucket).await;
        }
        return Ok(());
    }
    let found = match caller.client.stat(path, Condition::default()).await {
        Ok(ReadOutcome::Here(info)) => Some(info),
        Ok(ReadOutcome::NotModified(info)) => Some(*info),
        Err(cairn_client::Error::Master(problem)) if is_absent(&problem) => None,
        // The caller may write the file but not read it: then only the commit checks.
        Err(cairn_client::Error::Master(MasterError::Denied)) => return Ok(()),
        Err(problem) => return Err(error::operation(problem)),
    };
    match condition.evaluate(found.as_ref().map(FileInfo::facts)) {
        ConditionOutcome::Holds => Ok(()),
        ConditionOutcome::Failed | ConditionOutcome::NotModified if found.is_none() => Err(no_such_key(path)),
        ConditionOutcome::Failed | ConditionOutcome::NotModified => Err(error::precondition_failed()),
    }
}

/// The answer to a write that failed. `If-Match` on an object that does not exist is "no such key" in S3.
pub(crate) async fn write_refused(client: &Client, path: &FilePath, must_exist: bool, problem: PutError) -> S3Error {
    let failed = matches!(&problem, PutError::Master(MasterError::Refused(Refusal::ConditionFailed { .. })));
    if failed && must_exist {
        let found = client.stat(path, Condition::default()).await;
        if matches!(&found, Err(cairn_client::Error::Master(problem)) if is_absent(problem)) {
            return no_such_key(path);
        }
    }
    error::put(problem)
}

/// Whether an error says that there is no file, and not that something else is missing.
fn is_absent(problem: &MasterError) -> bool {
    matches!(problem, MasterError::Refused(Refusal::NoSuchFile(_) | Refusal::FileRemoved { .. }))
}

fn no_such_key(path: &FilePath) -> S3Error {
    error(S3ErrorCode::NoSuchKey, format!("There is no object {path}"))
}
