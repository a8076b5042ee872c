//! Uploads from browser forms: `POST` to a bucket, with a policy that was signed for the holder of the form ("POST Object" and
//! "Browser-based uploads using POST", Amazon S3 API Reference).
//!
//! `s3s` would keep the file in memory before it knows whose it is, so forms are taken apart here: the fields are read, the
//! signature of the policy and the policy are checked, the right to write is asked for, and only then is the file read.

mod policy;

use self::policy::{FormPolicy, time_ms};
use super::S3State;
use super::access::must;
use super::error::{self, MISMATCH, custom, error};
use super::head::{Addressee, CredentialScope, Payload, Signer, is_time, must_take};
use super::operation::PUT_OBJECT;
use super::signature_v2;
use super::signed::check_token;
use super::{acl, cors, dto, encryption, expect, put, tagging};
use crate::access_log::RequestLog;
use crate::checksum::Algorithm;
use crate::context::{GatewayContext, RequestIdentity};
use crate::credentials::AccessKey;
use crate::limits::PRESIGN_MAX_S;
use crate::options::SignatureVersion2;
use crate::request_facts::of_connection;
use crate::upload::{BodyInspector, ExpectedChecksum, Form, IncomingBody, Trailers, UploadBody};
use axum::body::Body;
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cairn_client::PutOptions;
use cairn_common::limits::{CLOCK_SKEW_MS, KEY_MAX_BYTES, PART_MAX_BYTES};
use cairn_common::listen::Peer;
use cairn_common::name::{BucketName, FilePath, NameError};
use cairn_common::policy::{Action, ConditionKey, HEADERS};
use cairn_common::wire::command::Committed;
use cairn_common::wire::master::RequestContext;
use cairn_import::signing::signature_of;
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use s3s::{S3Error, S3ErrorCode, S3Result};
use std::collections::BTreeMap;
use std::sync::Arc;

type Fields = BTreeMap<String, String>;

/// Fields that are headers of the object under the same name.
const SYSTEM: &[HeaderName] = &[
    header::CACHE_CONTROL,
    header::CONTENT_DISPOSITION,
    header::CONTENT_ENCODING,
    header::CONTENT_LANGUAGE,
    header::CONTENT_TYPE,
    header::EXPIRES,
];

/// Fields that are no parameters of the object: they say who signed.
const SIGNING: &[&str] =
    &["x-amz-algorithm", "x-amz-credential", "x-amz-date", "x-amz-security-token", "x-amz-signature"];

/// The same of Signature Version 2.
const SIGNING_V2: &[&str] = &["awsaccesskeyid", "signature"];

/// Stores the file of a form.
pub(super) async fn post(
    door: &S3State,
    parts: &Parts,
    signer: &Signer,
    body: IncomingBody,
    log: &RequestLog,
) -> S3Result<Response> {
    if *signer != Signer::Nobody {
        return Err(error(
            S3ErrorCode::InvalidArgument,
            "Only one way of signing is allowed: a form is signed by its policy",
        ));
    }
    let context = &door.features.context;
    let bucket = cors::bucket(parts, &door.domains);
    let bucket = bucket.ok_or_else(|| error(S3ErrorCode::MethodNotAllowed, "A form is posted to a bucket"))?;
    let content_type =
        parts.headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let Form { mut fields, file_name, file, .. } =
        Form::read(content_type, body).await.map_err(|problem| error::body(&problem))?;
    fill_in_name(&mut fields, file_name.as_deref().unwrap_or_default())?;
    let key = fields.get("key").filter(|key| !key.is_empty());
    let key =
        key.ok_or_else(|| error(S3ErrorCode::InvalidArgument, "A form needs a field named 'key', before the file"))?;
    let path = dto::path(bucket.as_str(), key)?;
    let permission = permit(context, &fields, &bucket, log).await?;
    let headers = headers_of(&fields)?;
    PUT_OBJECT.check_headers(&headers)?;
    let writer = permission.credential.as_ref().and_then(|key| key.principal.tenant);
    let acl = acl::of_new(&door.features.ownerships, &headers, writer, &path.bucket).await?;
    let mut system = super::unsupported::system_attributes(&headers)?;
    system.set_acl(acl);
    let metadata =
        fields.iter().filter_map(|(name, value)| Some((name.strip_prefix("x-amz-meta-")?.to_owned(), value.clone())));
    let mut attributes = dto::attributes(&headers, Some(metadata.collect()))?;
    if let Some(document) = fields.get("tagging") {
        attributes.tags = tagging::of_document(document)?;
    }
    attributes.check().map_err(error::attributes)?;
    let wish = encryption::wish_of(&headers, parts.extensions.get::<Peer>().is_some_and(|peer| peer.tls))?;
    let mut expected = expect::read(&headers, Payload::Unsigned)?;
    if expected.checksums.is_empty() {
        expected.checksums.insert(Algorithm::Crc64Nvme, ExpectedChecksum::Unstated);
    }
    let length = permission.length;
    let request_context = request_context(parts, &permission, &fields, &attributes.tags);
    let identity = RequestIdentity::new(permission.credential, request_context).noting_acls(log.by_acl());
    if let Some(notes) = log.notes() {
        notes.set_subject(&path.bucket, Some(path.key.as_str()));
        notes.set_requester(identity.key.principal.tenant);
    }
    let client = context.client_of(&identity).with_system_attributes(system);
    must(context, &identity, Action::PutObject, (&path.bucket, Some(path.key.as_str())), None).await?;
    let file = file.of_length(length.0, length.1.min(PART_MAX_BYTES));
    let content = (UploadBody::form(file), BodyInspector::new(expected, Trailers::default()));
    let options = PutOptions { attributes, posted: true, ..PutOptions::default() };
    let (committed, shown) = put::store((&door.features.keyring, &client), &path, &wish, content, options).await?;
    let mut answer = answer(parts, &fields, &path, &committed)?;
    answer.headers_mut().extend(shown);
    Ok(answer)
}

/// What the file is called, in the key of a form.
const FILE_NAME: &str = "${filename}";

/// `${filename}` in the key stands for what the browser calls the file. Conditions are about what results. How long that is must be known
/// before it is made: any client can send a key of nothing but names, and a long one for them all.
fn fill_in_name(fields: &mut Fields, file_name: &str) -> S3Result<()> {
    let Some(key) = fields.get_mut("key") else { return Ok(()) };
    let names = key.matches(FILE_NAME).count();
    let length = key.len() - names * FILE_NAME.len() + names * file_name.len();
    if length > KEY_MAX_BYTES {
        return Err(error::name(&NameError::KeyLength { length }));
    }
    *key = key.replace(FILE_NAME, file_name);
    Ok(())
}

/// What is made of fields is bounded.
#[cfg(any(test, feature = "fuzzing"))]
pub(super) fn fuzz_fields(mut fields: Fields, file_name: &str) {
    if fill_in_name(&mut fields, file_name).is_ok() {
        assert!(fields.get("key").is_none_or(|key| key.len() <= KEY_MAX_BYTES));
    }
    let _ = headers_of(&fields);
}

/// What a policy is taken for can be asked.
#[cfg(any(test, feature = "fuzzing"))]
pub(super) fn fuzz_policy(data: &[u8]) {
    if let Ok(policy) = FormPolicy::parse(data) {
        let _ = (policy.check(0, &Fields::new()), policy.length());
    }
}

/// What a form may do.
struct Permission {
    credential: Option<Arc<AccessKey>>,
    /// `s3:signatureversion` of policies.
    version: &'static str,
    /// Length of the file, in bytes: from, to and with.
    length: (u64, u64),
}

/// Checks who signed the policy of a form, and the form against it. A form without policy is anonymous.
async fn permit(
    context: &GatewayContext,
    fields: &Fields,
    bucket: &BucketName,
    log: &RequestLog,
) -> S3Result<Permission> {
    let signer_named = fields.get("x-amz-credential").and_then(|scope| scope.rsplitn(5, '/').nth(4));
    let access = signer_named.or(fields.get("awsaccesskeyid").map(String::as_str));
    check_token(context, access, fields.get("x-amz-security-token").map(String::as_str)).await?;
    // Both versions have the token.
    let has = |names: &[&str]| names.iter().any(|name| *name != "x-amz-security-token" && fields.contains_key(*name));
    let Some(policy) = fields.get("policy") else {
        if has(SIGNING) || has(SIGNING_V2) {
            return Err(missing("policy"));
        }
        return Ok(Permission { credential: None, version: "", length: (0, u64::MAX) });
    };
    if has(SIGNING) && has(SIGNING_V2) {
        let message = "Only one way of signing is allowed: the fields AWSAccessKeyId and signature are of Version 2, those \
                       that begin with x-amz- of Version 4";
        return Err(invalid(message.to_owned()));
    }
    let now_ms = context.clock.wall_ms();
    let (credential, version) = match has(SIGNING_V2) {
        true => (signer_v2(context, fields, policy, log).await?, "AWS"),
        false => (signer(context, fields, policy, log, now_ms).await?, "AWS4-HMAC-SHA256"),
    };
    let bad = |what: String| custom("InvalidPolicyDocument", StatusCode::BAD_REQUEST, what);
    let document = STANDARD.decode(policy).map_err(|_| bad("Invalid Policy: it is not base64".to_owned()))?;
    let policy = FormPolicy::parse(&document).map_err(|problem| bad(problem.to_string()))?;
    if version == "AWS" {
        signature_v2::check_end(policy.expiration_ms(), now_ms)?;
    }
    let mut judged = fields.clone();
    judged.insert("bucket".to_owned(), bucket.as_str().to_owned());
    policy.check(now_ms, &judged).map_err(|breach| error(S3ErrorCode::AccessDenied, breach.to_string()))?;
    Ok(Permission { credential: Some(credential), version, length: policy.length() })
}

/// Who signed a policy by Signature Version 4.
async fn signer(
    context: &GatewayContext,
    fields: &Fields,
    policy: &str,
    log: &RequestLog,
    now_ms: u64,
) -> S3Result<Arc<AccessKey>> {
    let field = |name: &str| fields.get(name).ok_or_else(|| missing(name));
    if field("x-amz-algorithm")? != "AWS4-HMAC-SHA256" {
        return Err(invalid("x-amz-algorithm only supports AWS4-HMAC-SHA256".to_owned()));
    }
    let scope = CredentialScope::parse(field("x-amz-credential")?, Addressee::S3(&context.options)).map_err(invalid)?;
    let (time, given) = (field("x-amz-date")?, field("x-amz-signature")?);
    log.set_access(&scope.access, "form");
    check_date(time, &scope.date, now_ms)?;
    let credential = context.credentials.find(&scope.access).await.map_err(error::credential)?;
    let right = signature_of(policy.as_bytes(), &credential.secret, &scope.date, &scope.region);
    let is_right = constant_time_eq::constant_time_eq(right.as_bytes(), given.as_bytes());
    if is_right { Ok(credential) } else { Err(error(S3ErrorCode::SignatureDoesNotMatch, MISMATCH)) }
}

/// Who signed a policy by Signature Version 2.
async fn signer_v2(
    context: &GatewayContext,
    fields: &Fields,
    policy: &str,
    log: &RequestLog,
) -> S3Result<Arc<AccessKey>> {
    must_take(&context.options, SignatureVersion2::Presigned)?;
    let field = |name: &str| fields.get(&name.to_ascii_lowercase()).ok_or_else(|| missing(name));
    let (access, given) = (field("AWSAccessKeyId")?, field("signature")?);
    log.set_access(access, "form-v2");
    let credential = context.credentials.find(access).await.map_err(error::credential)?;
    let is_right = signature_v2::is_signed(policy.as_bytes(), &credential.secret, given);
    if is_right { Ok(credential) } else { Err(error(S3ErrorCode::SignatureDoesNotMatch, MISMATCH)) }
}

/// A signature is good for seven days, whatever its policy says.
fn check_date(time: &str, date: &str, now_ms: u64) -> S3Result<()> {
    let wrong =
        || invalid("x-amz-date must be a time of the credential's date, in the form yyyyMMdd'T'HHmmss'Z'".to_owned());
    if !is_time(time) || !time.starts_with(date) {
        return Err(wrong());
    }
    let part = |from: usize, to: usize| time.get(from..to).unwrap_or_default();
    let text =
        format!("{}-{}-{}T{}:{}:{}Z", part(0, 4), part(4, 6), part(6, 8), part(9, 11), part(11, 13), part(13, 15));
    let signed_ms = time_ms(&text).ok_or_else(wrong)?;
    if signed_ms > now_ms.saturating_add(CLOCK_SKEW_MS) {
        return Err(error(S3ErrorCode::AccessDenied, "The form is signed for a time that has not come"));
    }
    let old = now_ms.saturating_sub(signed_ms) > u64::from(PRESIGN_MAX_S) * 1000;
    if old { Err(error(S3ErrorCode::AccessDenied, "The form was signed more than seven days ago")) } else { Ok(()) }
}

/// The headers that a PUT of the same object would have.
fn headers_of(fields: &Fields) -> S3Result<HeaderMap> {
    let mut headers = HeaderMap::new();
    for (field, value) in fields {
        let name = if field == "acl" { "x-amz-acl" } else { field.as_str() };
        let wanted = name.starts_with("x-amz-") && !name.starts_with("x-amz-meta-") && !SIGNING.contains(&name);
        if !wanted && name != "content-md5" && !SYSTEM.iter().any(|system| system.as_str() == name) {
            continue;
        }
        let unusable = || invalid(format!("The field '{field}' cannot be a header"));
        let name = HeaderName::from_bytes(name.as_bytes()).map_err(|_| unusable())?;
        let value = HeaderValue::from_bytes(value.as_bytes()).map_err(|_| unusable())?;
        // Policies would judge one, and the object get the other.
        if headers.insert(name, value.clone()).is_some_and(|other| other != value) {
            return Err(invalid("The fields 'acl' and 'x-amz-acl' differ; send one of them".to_owned()));
        }
    }
    Ok(headers)
}

/// The request context for bucket policies.
fn request_context(
    parts: &Parts,
    permission: &Permission,
    fields: &Fields,
    tags: &BTreeMap<String, String>,
) -> RequestContext {
    let mut facts = of_connection(parts.extensions.get::<Peer>().copied());
    let header = |name: HeaderName| Some(String::from_utf8_lossy(parts.headers.get(name)?.as_bytes()).into_owned());
    facts.extend(header(header::REFERER).map(|value| (ConditionKey::Referer, value)));
    facts.extend(header(header::USER_AGENT).map(|value| (ConditionKey::UserAgent, value)));
    for name in HEADERS {
        let field = if *name == "x-amz-acl" { "acl" } else { name };
        let value = fields.get(field).or_else(|| fields.get(*name));
        facts.extend(value.map(|value| (ConditionKey::Header((*name).to_owned()), value.clone())));
    }
    facts.extend(tags.iter().map(|(name, value)| (ConditionKey::RequestTag(name.clone()), value.clone())));
    let access = permission.credential.as_ref().and_then(|key| key.principal.access()).map(str::to_owned);
    if access.is_some() {
        facts.push((ConditionKey::AuthType, "POST".to_owned()));
        facts.push((ConditionKey::SignatureVersion, permission.version.to_owned()));
    }
    let owner = fields.get("x-amz-expected-bucket-owner").map(|owner| dto::tenant_of(owner));
    RequestContext { access, action: Some(Action::PutObject), owner, facts }
}

/// What need not be encoded in a path of an answer.
const PATH: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.').remove(b'~');
/// In a query.
const QUERY: &AsciiSet = &PATH.add(b'/');

/// 204, or what the form asks for: another status, a document, a redirect. An address that cannot be one is as if it were not
/// there, as in S3.
fn answer(parts: &Parts, fields: &Fields, path: &FilePath, committed: &Committed) -> S3Result<Response> {
    let tag = format!("\"{}\"", committed.tags.s3());
    let tls = parts.extensions.get::<Peer>().is_some_and(|peer| peer.tls);
    let host = parts.headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let (bucket, key) = (path.bucket.as_str(), path.key.as_str());
    let at = parts.uri.path().trim_end_matches('/');
    let location = format!("{}://{host}{at}/{}", if tls { "https" } else { "http" }, utf8_percent_encode(key, PATH));
    let mut response = Response::new(Body::empty());
    let mut put = |name: HeaderName, value: &str| {
        // All of ours can be; what a client sent is left out where it cannot.
        response.headers_mut().extend(HeaderValue::from_bytes(value.as_bytes()).map(|value| (name, value)));
    };
    put(header::ETAG, &tag);
    put(header::LOCATION, &location);
    if let Some(version) = dto::made(committed.version) {
        put(HeaderName::from_static("x-amz-version-id"), &version);
    }
    let redirect = fields.get("success_action_redirect").or_else(|| fields.get("redirect"));
    let target = redirect.and_then(|target| redirected(target, bucket, key, &tag));
    if let Some(target) = target {
        response.headers_mut().insert(header::LOCATION, target);
        *response.status_mut() = StatusCode::SEE_OTHER;
        return Ok(response);
    }
    match fields.get("success_action_status").map(String::as_str) {
        Some("200") => {}
        Some("201") => {
            *response.status_mut() = StatusCode::CREATED;
            response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/xml"));
            *response.body_mut() = Body::from(document(&location, bucket, key, &tag));
        }
        _ => *response.status_mut() = StatusCode::NO_CONTENT,
    }
    Ok(response)
}

fn redirected(target: &str, bucket: &str, key: &str, tag: &str) -> Option<HeaderValue> {
    let uri: http::Uri = target.parse().ok()?;
    let absolute = matches!(uri.scheme_str(), Some("http" | "https")) && uri.host().is_some();
    let joint = if uri.query().is_some() { '&' } else { '?' };
    let encoded = |text| utf8_percent_encode(text, QUERY);
    let target = format!("{target}{joint}bucket={}&key={}&etag={}", encoded(bucket), encoded(key), encoded(tag));
    HeaderValue::from_bytes(target.as_bytes()).ok().filter(|_| absolute)
}

fn document(location: &str, bucket: &str, key: &str, tag: &str) -> String {
    let safe = |text: &str| {
        let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;");
        // Characters that XML cannot have are written as references, which is what S3 does.
        text.chars()
            .map(|c| if c.is_control() { format!("&#{};", u32::from(c)) } else { c.to_string() })
            .collect::<String>()
    };
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<PostResponse><Location>{}</Location><Bucket>{}</Bucket><Key>{}</Key>\
         <ETag>{}</ETag></PostResponse>",
        safe(location),
        safe(bucket),
        safe(key),
        safe(tag)
    )
}

fn missing(name: &str) -> S3Error {
    invalid(format!("A form with a policy needs a field named '{name}', before the file"))
}

fn invalid(message: String) -> S3Error {
    error(S3ErrorCode::InvalidArgument, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_measured_before_it_is_made_of_names() {
        let template = FILE_NAME.repeat(1400);
        let mut fields = Fields::from([("key".to_owned(), template.clone())]);
        assert!(fill_in_name(&mut fields, &"n".repeat(15_000)).is_err());
        assert_eq!(fields["key"], template, "21 MB were made");
        assert!(fill_in_name(&mut fields, "").is_ok());
        assert_eq!(fields["key"], "");
    }
}
