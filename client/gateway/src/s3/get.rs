//! GetObject, HeadObject, GetObjectAttributes.

use super::dto::{self, Sums, with_sums};
use super::encryption;
use super::error::{self, custom, error};
use super::lifecycle;
use super::lock;
use super::metadata_headers;
use super::multipart;
use super::object_body::ObjectBody;
use super::object_request::ObjectRequest;
use super::service::{Answer, Caller};
use super::tagging;
use crate::conditions::{self, ConditionHeaders, if_range_holds, quoted};
use crate::context::damage;
use crate::limits::OLD_STORE_FIRST_BYTES;
use crate::old_store::OldObject;
use crate::reading::{self, http_date};
use crate::sse::{self, CustomerKey, OpenError, OpenOutcome};
use cairn_client::{GetError, GetOptions, GetOutcome};
use cairn_common::file::{Condition, ConditionOutcome, FileInfo, S3ETag};
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::FilePath;
use cairn_common::policy::Action;
use cairn_common::system_attributes::{ObjectInfo, REDIRECT_HEADER, STORAGE_CLASS_HEADER};
use cairn_common::version::VersionId;
use cairn_common::wire::master::{FilePartsPage, GetRange, ListVersions, PartsInRange, ReadOutcome};
use futures::TryStreamExt as _;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use s3s::dto::{
    Checksum, ChecksumMode, GetObjectAttributesInput, GetObjectAttributesOutput, GetObjectAttributesParts,
    ObjectAttributes, ObjectPart, StorageClass, StreamingBlob,
};
use s3s::{Body, HttpResponse, S3Error, S3ErrorCode, S3Response, S3Result};

const CHECKSUM_MODE: HeaderName = HeaderName::from_static("x-amz-checksum-mode");

/// Parts in one answer of GetObjectAttributes.
const PARTS_LISTED_MAX: i32 = 1_000;

/// Opens a file with one call to the masters and streams it. The first piece is read before the answer begins, so that a file
/// that cannot be read is an error and not a broken connection.
pub(super) async fn get_object(caller: &Caller, request: ObjectRequest<'_>) -> S3Result<HttpResponse> {
    let asked = ReadRequest::read(caller, request)?;
    if let Some(object) = old_object(caller, &asked, true).await? {
        return Box::pin(relay(caller, &asked, &object)).await;
    }
    let ReadRequest { path, key, headers, .. } = &asked;
    let opened =
        reading::open(&caller.features.keyring, &caller.client, path, asked.options(), key.as_ref(), headers).await;
    let (opened, range) = match opened {
        Ok(opened) => opened,
        Err(problem) => return Err(Box::pin(asked.dated(caller, unopened(problem, asked.range))).await),
    };
    let mut reader = match opened {
        OpenOutcome::File(reader) => reader,
        OpenOutcome::NotModified(info) => return Err(asked.not_modified(&info)),
    };
    let info = reader.object();
    encryption::check_signed(caller, &info)?;
    let (start, end) = reader.range();
    let first = reader.try_next().await.map_err(error::get)?;
    let sums = asked.sums(&info, range, reader.parts());
    let headers = asked.shown(caller, &info, range, (start, end), sums).await;
    Ok(answer(headers, StreamingBlob::new(ObjectBody::new(first, reader, end - start)).into()))
}

fn answer(headers: HeaderMap, body: Body) -> HttpResponse {
    let mut answer = HttpResponse::new(body);
    if headers.contains_key(header::CONTENT_RANGE) {
        *answer.status_mut() = StatusCode::PARTIAL_CONTENT;
    }
    *answer.headers_mut() = headers;
    answer
}

/// What the old store of the bucket has, if that counts and is to be answered from there: without its bytes, or because it takes a while to fetch them. All else is
/// here when this returns.
async fn old_object(caller: &Caller, asked: &ReadRequest<'_>, reads: bool) -> S3Result<Option<OldObject>> {
    if asked.version.is_some() {
        return Ok(None);
    }
    let old_stores = &caller.features.old_stores;
    let found = old_stores.find_for(&caller.client, Action::GetObject, &asked.path).await;
    let Some(object) = found.map_err(error::old_store)? else { return Ok(None) };
    // Its parts are known only when it is here.
    let can_relay = !matches!(asked.range, GetRange::Part(_));
    if can_relay && !reads {
        return Ok(Some(object));
    }
    if can_relay && object.info.length > OLD_STORE_FIRST_BYTES {
        // If too many are fetched already, it is when it is asked for again.
        let _ = old_stores.begin_fetch(&object);
        return Ok(Some(object));
    }
    match old_stores.fetch(&object).await {
        Ok(()) => Ok(None),
        // It exists, whether or not it can be stored.
        Err(_) if can_relay => Ok(Some(object)),
        Err(problem) => Err(error::old_store(problem)),
    }
}

/// Answers with the bytes of an object of the old store.
async fn relay(caller: &Caller, asked: &ReadRequest<'_>, object: &OldObject) -> S3Result<HttpResponse> {
    let info = &object.info;
    let (range, (start, end)) = asked.wanted_of(info)?;
    let rest = object.read((start, end)).await.map_err(error::old_store)?;
    let headers = asked.shown(caller, info, range, (start, end), Sums::default()).await;
    Ok(answer(headers, StreamingBlob::new(ObjectBody::new(None, rest, end - start)).into()))
}

/// As GetObject, without the bytes.
pub(super) async fn head_object(caller: &Caller, request: ObjectRequest<'_>) -> S3Result<HttpResponse> {
    let asked = ReadRequest::read(caller, request)?;
    let (info, range, bytes, parts) = match look(caller, &asked).await {
        Ok(found) => found,
        Err(problem) => return Err(Box::pin(asked.dated(caller, problem)).await),
    };
    encryption::check_signed(caller, &info)?;
    sse::check(&caller.features.keyring, &info, asked.key.as_ref()).await.map_err(error::key)?;
    let sums = asked.sums(&info, range, &parts);
    let mut headers = asked.shown(caller, &info, range, bytes, sums).await;
    headers.extend(damage(&info));
    Ok(answer(headers, Body::empty()))
}

/// How browsers show stored pages: their scripts run, and have nothing to do with what else is at this address.
const SANDBOX: &str =
    "sandbox allow-downloads allow-forms allow-modals allow-popups allow-popups-to-escape-sandbox allow-scripts";

/// What GetObject and HeadObject ask for.
struct ReadRequest<'a> {
    path: FilePath,
    version: Option<VersionId>,
    condition: Condition,
    range: GetRange,
    /// The customer's key that came along.
    key: Option<CustomerKey>,
    shows_sums: bool,
    /// What the answer has instead of what is stored.
    overrides: HeaderMap,
    /// Those of the request.
    headers: &'a HeaderMap,
}

impl<'a> ReadRequest<'a> {
    fn read(caller: &'a Caller, request: ObjectRequest<'_>) -> S3Result<ReadRequest<'a>> {
        let (part, overrides) = (request.parsed("partNumber", |text| text.parse().ok())?, overrides(&request)?);
        Ok(ReadRequest {
            version: request.version()?,
            path: request.path,
            condition: ConditionHeaders::S3.of_read(&caller.headers).map_err(error::tags)?,
            range: wanted(&caller.headers, part)?,
            key: encryption::key(caller)?,
            shows_sums: caller.headers.get(CHECKSUM_MODE).is_some_and(|mode| mode == ChecksumMode::ENABLED),
            overrides,
            headers: &caller.headers,
        })
    }

    fn options(&self) -> GetOptions {
        let (version, condition) = (self.version.into(), self.condition.clone());
        GetOptions { range: self.range, version, condition, sealed: true }
    }

    /// The checksums to show of what was asked for, if the client wants to see them: those of the object, or of one part of it. There are
    /// none of a range.
    fn sums(&self, info: &FileInfo, range: GetRange, parts: &PartsInRange) -> Sums {
        match (range, info.tags.s3) {
            _ if !self.shows_sums => Sums::default(),
            (GetRange::Part(_), S3ETag::Multipart(..)) => {
                parts.sums.as_ref().and_then(|sums| Sums::of_part(sums, 0, info)).unwrap_or_default()
            }
            // What was not made of parts is its own first.
            (GetRange::All | GetRange::Part(_), _) => Sums::of(&info.attributes.checksums),
            _ => Sums::default(),
        }
    }

    /// The headers of an answer that has these bytes of a version.
    async fn shown(
        &self,
        caller: &Caller,
        info: &ObjectInfo,
        range: GetRange,
        (start, end): (u64, u64),
        sums: Sums,
    ) -> HeaderMap {
        let mut headers = self.stored(info);
        headers.insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
        headers.insert(header::CONTENT_LENGTH, HeaderValue::from(end - start));
        metadata_headers::add(&mut headers, &info.attributes);
        headers.extend(sums.into_headers());
        let mut show = |name: &'static str, value: Option<String>| {
            if let Some((name, value)) = dto::answer_header(name, value) {
                headers.insert(name, value);
            }
        };
        let is_partial = range != GetRange::All && end > start;
        show("content-range", is_partial.then(|| dto::content_range((start, end), info.length)));
        show(STORAGE_CLASS_HEADER, info.system.storage_class.clone());
        show(REDIRECT_HEADER, info.system.redirect.clone());
        show("x-amz-mp-parts-count", parts_count(info, range).map(|count| count.to_string()));
        show("x-amz-tagging-count", tagging::count(&info.attributes.tags).map(|count| count.to_string()));
        if self.version.is_none() {
            let subject = (&info.attributes.tags, info.length);
            show(
                "x-amz-expiration",
                lifecycle::expiration(&caller.features.context, &self.path, subject, info.stamp).await,
            );
        }
        headers.extend(lock::shown(info));
        headers.extend(encryption::shown(info.attributes.encryption.as_ref(), self.key.as_ref()));
        headers
    }

    /// What was stored with a version, as the request wants to see it, and which version it is.
    fn stored(&self, info: &FileInfo) -> HeaderMap {
        let mut headers = stored(info);
        headers.extend(self.overrides.clone());
        let kind = headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
        let kind = kind.to_ascii_lowercase();
        if kind.contains("html") || kind.contains("xml") {
            headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(SANDBOX));
        }
        headers
    }

    /// Which bytes of an object are wanted that the masters do not know, if its conditions hold.
    fn wanted_of(&self, info: &FileInfo) -> S3Result<(GetRange, (u64, u64))> {
        match self.condition.evaluate(Some(info.facts())) {
            ConditionOutcome::Holds => {}
            ConditionOutcome::Failed => return Err(error::precondition_failed()),
            ConditionOutcome::NotModified => return Err(self.not_modified(info)),
        }
        let range = if if_range_holds(self.headers, info) { self.range } else { GetRange::All };
        Ok((range, range.of(info.length).ok_or_else(|| error::unsatisfiable(info.length))?))
    }

    fn not_modified(&self, info: &FileInfo) -> S3Error {
        not_modified(self.stored(info))
    }

    /// The refusal to read a delete marker with the time when it was made. The id of others tells it; of the one that is called `null`
    /// only a listing does, for those who may see it.
    async fn dated(&self, caller: &Caller, mut problem: S3Error) -> S3Error {
        if self.version != Some(VersionId::Null) || *problem.code() != S3ErrorCode::MethodNotAllowed {
            return problem;
        }
        let FilePath { bucket, key } = &self.path;
        let request = ListVersions {
            bucket: bucket.clone(),
            prefix: key.as_str().to_owned(),
            delimiter: None,
            after: None,
            limit: LIST_MAX_KEYS,
        };
        let versions = caller.client.list_versions(request).await.map(|page| page.versions).unwrap_or_default();
        let marker = versions.iter().find(|version| version.key == *key && version.id == VersionId::Null);
        let date = marker.and_then(|marker| HeaderValue::from_str(&http_date(marker.stamp.ms())).ok());
        if let (Some(date), Some(mut headers)) = (date, problem.headers().cloned()) {
            headers.insert(header::LAST_MODIFIED, date);
            problem.set_headers(headers);
        }
        problem
    }
}

/// What was stored with a version, and which one it is.
fn stored(info: &FileInfo) -> HeaderMap {
    let mut headers = reading::stored_headers(info, dto::DEFAULT_TYPE);
    headers.extend(quoted(&info.tags.s3()).map(|tag| (header::ETAG, tag)));
    headers.extend(dto::version_header(info.version));
    headers
}

/// 304, with what a cache needs (RFC 9110, 15.4.5): the headers that the version would have come with.
fn not_modified(headers: HeaderMap) -> S3Error {
    let mut error = S3Error::new(S3ErrorCode::NotModified);
    error.set_headers(headers);
    error
}

/// A version, which of its bytes are asked for, where they begin and end, and what is known of their part, without reading them.
async fn look(caller: &Caller, asked: &ReadRequest<'_>) -> S3Result<(ObjectInfo, GetRange, (u64, u64), PartsInRange)> {
    if let Some(OldObject { info, .. }) = old_object(caller, asked, false).await? {
        let (range, bytes) = asked.wanted_of(&info)?;
        return Ok((info, range, bytes, PartsInRange::default()));
    }
    let options = asked.options();
    // Only the masters know where a part begins; they return it when the file is opened.
    if let GetRange::Part(_) = asked.range {
        let opened = caller.client.get(&asked.path, options).await;
        return match opened.map_err(|problem| unread(problem, asked.range))? {
            GetOutcome::File(reader) => Ok((reader.object(), asked.range, reader.range(), reader.parts().clone())),
            GetOutcome::NotModified(info) => Err(asked.not_modified(&info)),
        };
    }
    let found = caller.client.describe(&asked.path, options.version, options.condition).await;
    match found.map_err(error::operation)? {
        ReadOutcome::Here(info) => {
            let range = if if_range_holds(asked.headers, &info) { asked.range } else { GetRange::All };
            let bytes = range.of(info.length).ok_or_else(|| error::unsatisfiable(info.length))?;
            Ok((info, range, bytes, PartsInRange::default()))
        }
        ReadOutcome::NotModified(info) => Err(asked.not_modified(&info)),
    }
}

/// Does something with an object, and says with which version: the one that is named, or the current one if no other took its place meanwhile.
/// A caller who may not see the object does not learn it.
pub(crate) async fn with_version<T>(
    caller: &Caller,
    path: &FilePath,
    named: Option<VersionId>,
    act: impl Future<Output = S3Result<T>>,
) -> S3Result<(T, Option<String>)> {
    let current = async || caller.stat_version(path, None).await.ok()?.version;
    let before = if named.is_some() { named } else { current().await };
    let done = act.await?;
    let is_sure = before.is_none() || named.is_some() || before == current().await;
    Ok((done, dto::version_id(before.filter(|_| is_sure))))
}

/// Tags, checksums and sizes of an object.
pub(crate) async fn get_object_attributes(
    caller: &Caller,
    input: GetObjectAttributesInput,
) -> Answer<GetObjectAttributesOutput> {
    let version = dto::version(input.version_id.as_deref())?;
    let key = encryption::key(caller)?;
    let path = dto::path(&input.bucket, &input.key)?;
    let condition = ConditionHeaders::S3.of_read(&caller.headers).map_err(error::tags)?;
    // `s3s` takes each header for one name; clients put all names into one header.
    let names = || input.object_attributes.iter().flat_map(|names| names.as_str().split(','));
    let wants = |name: &str| names().any(|wanted| wanted.trim() == name);
    let ObjectInfo { file, system } = caller.stat_version(&path, version).await?;
    let (info, object_parts) = if wants(ObjectAttributes::OBJECT_PARTS) {
        parts(caller, &path, version, input.part_number_marker, input.max_parts).await?
    } else {
        (file, None)
    };
    match condition.evaluate(Some(info.facts())) {
        ConditionOutcome::Holds => {}
        ConditionOutcome::Failed => return Err(error::precondition_failed()),
        ConditionOutcome::NotModified => return Err(not_modified(stored(&info))),
    }
    sse::check(&caller.features.keyring, &info, key.as_ref()).await.map_err(error::key)?;
    let sums = Sums::of(&info.attributes.checksums);
    let has_sums = sums.kind.is_some();
    let checksum = with_sums!(Checksum { sums, checksum_type: sums.kind });
    let output = GetObjectAttributesOutput {
        version_id: dto::version_id(info.version),
        checksum: (has_sums && wants(ObjectAttributes::CHECKSUM)).then_some(checksum),
        e_tag: wants(ObjectAttributes::ETAG).then(|| dto::tag(&info.tags)),
        last_modified: Some(dto::time(info.stamp)),
        object_parts,
        object_size: if wants(ObjectAttributes::OBJECT_SIZE) { Some(signed(info.length)?) } else { None },
        storage_class: wants(ObjectAttributes::STORAGE_CLASS)
            .then(|| StorageClass::from_static(dto::class(system.storage_class.as_deref()))),
        ..GetObjectAttributesOutput::default()
    };
    Ok(S3Response::new(output))
}

/// A page of the parts that an object was made of: their numbers, sizes and checksums. S3 counts them from 1 on, whatever their numbers were
/// in the upload.
async fn parts(
    caller: &Caller,
    path: &FilePath,
    version: Option<VersionId>,
    marker: Option<i32>,
    limit: Option<i32>,
) -> S3Result<(FileInfo, Option<GetObjectAttributesParts>)> {
    let negative = |_| error(S3ErrorCode::InvalidArgument, "A number of parts is not negative");
    let after = u32::try_from(marker.unwrap_or(0)).map_err(negative)?;
    let limit = u32::try_from(limit.unwrap_or(PARTS_LISTED_MAX)).map_err(negative)?;
    let page = caller.client.file_parts(path, version, after, limit).await.map_err(error::operation)?;
    let FilePartsPage { info, lengths, sums, .. } = page;
    let S3ETag::Multipart(_, total) = info.tags.s3 else { return Ok((info, None)) };
    let last = after.saturating_add(lengths.len() as u32);
    let part = |(index, length): (usize, u64)| {
        let number = after.saturating_add(1).saturating_add(index as u32);
        let sums = sums.as_ref().and_then(|sums| Sums::of_part(sums, index, &info)).unwrap_or_default();
        Ok(with_sums!(ObjectPart { sums, part_number: Some(number.cast_signed()), size: Some(signed(length)?) }))
    };
    let listed: S3Result<Vec<ObjectPart>> = lengths.into_iter().enumerate().map(part).collect();
    let parts = GetObjectAttributesParts {
        is_truncated: Some(last < total),
        max_parts: Some(limit.min(PARTS_LISTED_MAX.cast_unsigned()).cast_signed()),
        next_part_number_marker: Some(last.cast_signed()),
        part_number_marker: Some(after.cast_signed()),
        parts: Some(listed?).filter(|listed| !listed.is_empty()),
        total_parts_count: Some(total.cast_signed()),
    };
    Ok((info, Some(parts)))
}

/// Which bytes are asked for. A range that is not understood asks for none.
fn wanted(headers: &HeaderMap, part: Option<i32>) -> S3Result<GetRange> {
    let range = conditions::range(headers);
    let Some(part) = part else { return Ok(range) };
    if range != GetRange::All {
        return Err(error(S3ErrorCode::InvalidRequest, "Range and partNumber exclude each other"));
    }
    multipart::number(part).map(GetRange::Part)
}

/// How many parts an object has, if one of them is asked for.
fn parts_count(info: &FileInfo, wanted: GetRange) -> Option<i32> {
    match (wanted, info.tags.s3) {
        (GetRange::Part(_), S3ETag::Multipart(_, parts)) => i32::try_from(parts).ok(),
        _ => None,
    }
}

/// Why an object cannot be opened.
fn unopened(problem: OpenError, wanted: GetRange) -> S3Error {
    match problem {
        OpenError::Get(problem) => unread(problem, wanted),
        OpenError::Key(problem) => error::key(problem),
    }
}

/// Why an object cannot be read.
fn unread(problem: GetError, wanted: GetRange) -> S3Error {
    match (problem, wanted) {
        (GetError::Unsatisfiable { .. }, GetRange::Part(_)) => {
            custom("InvalidPartNumber", StatusCode::RANGE_NOT_SATISFIABLE, "The object has no such part")
        }
        (problem, _) => error::get(problem),
    }
}

/// What `response-` parameters put in place of what is stored.
fn overrides(request: &ObjectRequest<'_>) -> S3Result<HeaderMap> {
    const TEXTS: [(&str, HeaderName); 6] = [
        ("response-cache-control", header::CACHE_CONTROL),
        ("response-content-disposition", header::CONTENT_DISPOSITION),
        ("response-content-encoding", header::CONTENT_ENCODING),
        ("response-content-language", header::CONTENT_LANGUAGE),
        ("response-content-type", header::CONTENT_TYPE),
        ("response-expires", header::EXPIRES),
    ];
    let mut headers = HeaderMap::new();
    for (parameter, name) in TEXTS {
        if let Some(value) = request.text(parameter)? {
            let value = overriding(&name, value)?;
            headers.insert(name, value);
        }
    }
    Ok(headers)
}

fn overriding(name: &HeaderName, value: &str) -> S3Result<HeaderValue> {
    let invalid = |_| error(S3ErrorCode::InvalidArgument, format!("The overriding value of {name} is not valid"));
    HeaderValue::from_bytes(value.as_bytes()).map_err(invalid)
}

/// A length as `s3s` has it.
pub(crate) fn signed(length: u64) -> S3Result<i64> {
    i64::try_from(length).map_err(S3Error::internal_error)
}
