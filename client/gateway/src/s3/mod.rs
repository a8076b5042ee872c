//! The S3 API: `s3s` for routing, XML and headers; around it what it leaves to us.
//!
//! A request goes through [`head`] (who signed what) and [`route`] (which [`operation`] it asks for), then its signature is verified ([`signed`]). `s3s`
//! asks [`access`] whether the key may do this, and calls an operation of
//! [`service`]; a few operations do without it ([`direct`]). Bodies of uploads go around `s3s` ([`upload_body`]); all others are bounded and checked on their way in
//! ([`xml_body`]). Errors get their request id, and their code from [`error`]. Requests for IAM and STS leave this way at its start ([`iam`]).

mod access;
mod acl;
mod answer_document;
mod buckets;
mod copy;
mod cors;
mod delete;
mod direct;
mod document;
mod dto;
mod encryption;
mod error;
mod expect;
mod form;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod get;
mod head;
mod host;
mod iam;
mod lifecycle;
mod list;
mod list_entries;
mod lock;
mod logging;
mod metadata_headers;
mod minio;
mod multipart;
mod notify;
mod object_body;
mod object_request;
mod operation;
mod policy;
mod probe;
mod public_access;
mod put;
mod query_headers;
mod rename;
mod render;
mod request_context;
mod rest_name;
mod route;
mod service;
mod settings;
mod signature_v2;
mod signature_v4;
mod signed;
mod tagging;
mod transitions;
mod unconfigured;
mod unsupported;
mod upload_body;
mod versioning;
mod website;
mod xml_body;
mod xml_text;

pub(crate) use access::operations;
pub(crate) use dto::stored_attributes;
pub(crate) use rest_name::logged_name;

use self::direct::DirectRequest;
use self::head::{RequestAuth, Signer};
use self::host::BaseDomains;
use self::object_request::parsed_header;
use self::operation::{BodyKind, Operation, Query};
use self::render::ErrorContext;
use self::signed::SignedRequest;
use self::upload_body::PendingBody;
use self::xml_body::{DocumentKind, XmlBody};
use crate::access_log::{RequestLog, observe};
use crate::api::Api;
use crate::context::content_length;
use crate::cors::CrossOrigin;
use crate::features::Features;
use crate::limits::{CDATA_GROWTH_MAX_BYTES, LARGE_XML_MAX, URI_MAX_BYTES, XML_LIST_MAX_BYTES};
use crate::shares::{Sharer, Shares};
use crate::upload::ExpectedDigests;
use axum::Router;
use axum::extract::{Request, State};
use axum::response::Response;
use cairn_common::future::boxed;
use cairn_common::name::BucketName;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, header};
use s3s::config::{S3Config, StaticConfigProvider};
use s3s::service::{S3Service, S3ServiceBuilder};
use s3s::validation::NameValidation;
use s3s::{S3ErrorCode, S3Result};
use std::borrow::Cow;
use std::sync::Arc;

/// Headers of which `s3s` reads the first digits, whatever follows them.
const NUMBER_HEADERS: [&str; 3] = ["x-amz-max-parts", "x-amz-mp-object-size", "x-amz-part-number-marker"];

/// Parameters that `s3s` reads as a number or a flag. Its refusal of one with a control character would be an internal error.
const TYPED_PARAMETERS: [&str; 7] =
    ["fetch-owner", "max-buckets", "max-keys", "max-parts", "max-uploads", "part-number-marker", "partNumber"];

/// What every S3 request needs.
struct S3State {
    features: Arc<Features>,
    service: S3Service,
    domains: BaseDomains,
    /// Places for large documents.
    large: Arc<Shares>,
    minio: minio::MinioAdmin,
}

/// All of S3, on a port of its own.
pub(crate) fn router(features: Arc<Features>) -> Router {
    let mut builder = S3ServiceBuilder::new(service::Service::new(Arc::clone(&features)));
    builder.set_auth(access::NoSecrets);
    builder.set_access(access::Access(Arc::clone(&features)));
    builder.set_host(BaseDomains::new(&features.context.options.base_domains));
    builder.set_validation(OurNames);
    builder.set_config(Arc::new(StaticConfigProvider::new(Arc::new(config()))));
    let domains = BaseDomains::new(&features.context.options.base_domains);
    let minio = minio::MinioAdmin::new(&features.context.options);
    let door = S3State { features, service: builder.build(), domains, large: Shares::new(LARGE_XML_MAX), minio };
    probe::routes().fallback(serve).with_state(Arc::new(door))
}

fn config() -> S3Config {
    let mut config = S3Config::default();
    config.xml_max_body_size = XML_LIST_MAX_BYTES + CDATA_GROWTH_MAX_BYTES as usize;
    // Forms go another way; should one come here, nothing of it is kept.
    config.post_object_max_file_size = 0;
    config.form_max_fields_size = 0;
    // So do the bodies of uploads, whose stated length includes their framing.
    config.put_object_max_size = None;
    // What a request asks for decides its operation, not what it calls itself in `x-id`.
    config.operation_id_routing = false;
    config
}

/// The operations validate bucket names, with our rules and our messages.
struct OurNames;

impl NameValidation for OurNames {
    fn validate_bucket_name(&self, name: &str) -> bool {
        BucketName::new(name).is_ok()
    }
}

async fn serve(State(door): State<Arc<S3State>>, request: Request) -> Response {
    let region = door.features.context.options.region();
    let busy = |log: &RequestLog| render::refusal(error::busy(), region, log);
    // In a box: the future has kilobytes, and every layer around it would move them.
    observe(&door.features.access_log, Api::S3, request, |request, log| boxed(|| receive(&door, request, log)), busy)
        .await
}

/// Answers CORS preflights; for other requests, tells scripts whether they may see the response.
async fn receive(door: &S3State, request: Request, log: Arc<RequestLog>) -> Response {
    let (parts, body) = request.into_parts();
    if iam::is_asked(&parts, &door.domains) {
        return Box::pin(iam::serve(&door.features, parts, body, &log)).await;
    }
    let (script, asked) = (cors::cross_origin(&parts, &door.domains), ErrorContext::of(&parts, &door.domains));
    if let Some(notes) = log.notes()
        && let (Some(bucket), key) = asked.subject()
        && let Ok(bucket) = BucketName::new(bucket.as_str())
    {
        notes.set_subject(&bucket, key.as_deref());
    }
    if CrossOrigin::is_question(&parts) {
        log.set_operation("Preflight");
        let region = door.features.context.options.region();
        return Box::pin(cors::answer(script, &door.features.context))
            .await
            .unwrap_or_else(|refusal| render::refusal(refusal, region, &log));
    }
    let shown = match &script {
        Some(script) => Box::pin(script.headers(&door.features.context)).await.map_err(error::operation),
        None => Ok(None),
    };
    let region = door.features.context.options.region();
    let response =
        admit(door, parts, body, &log).await.unwrap_or_else(|refusal| render::refusal(refusal, region, &log));
    let mut response = asked.complete(response, region);
    // Rules may come at any time, and caches keep what was answered before.
    response.headers_mut().insert(header::VARY, HeaderValue::from_static("Origin"));
    // Without the rules a browser shows its script nothing, which is the safe answer.
    if let Ok(Some(headers)) = shown {
        response.headers_mut().extend(headers);
    }
    response
}

/// Reads the head, sets the body aside or puts bounds around it, and has the operation done.
async fn admit(door: &S3State, mut parts: Parts, body: axum::body::Body, log: &Arc<RequestLog>) -> S3Result<Response> {
    let body = door.features.uploads.body(&parts.headers, body, log.arrived());
    let query = head::pairs(parts.uri.query().unwrap_or_default());
    let (head, operation) = examine(door, &mut parts, &query, log)?;
    if operation.body == BodyKind::Form {
        return Box::pin(form::post(door, &parts, &head.signer, body, log)).await;
    }
    // No signature needs the body to be checked, only what the head says of it.
    let signed = SignedRequest::verify(&door.features.context, &mut parts, &query, &head.signer).await?;
    let region = door.features.context.options.region();
    if direct::serves(operation) {
        if operation.body == BodyKind::Content {
            parts.extensions.insert(prepare_upload(&signed.headers, body, head)?);
        } else {
            // They have no document, and may not state nonsense about one either.
            document_digests(&signed.headers, head, operation)?;
        }
        let direct = DirectRequest { features: &door.features, domains: &door.domains, operation, query: &query, log };
        let answer = signed.answer(parts, |signed, parts| direct.answer(signed, parts)).await;
        return Ok(render::answer(answer, region, log));
    }
    for name in NUMBER_HEADERS {
        parsed_header(&signed.headers, name, |text| text.parse::<i64>().ok())?;
    }
    for (name, value) in &query {
        if TYPED_PARAMETERS.contains(&name.as_str()) && value.contains(char::is_control) {
            return Err(error::argument(name, value, format!("invalid query: {name}: {value}")));
        }
    }
    parts.extensions.insert(operation);
    parts.extensions.insert(Arc::clone(log));
    let mut failure = None;
    if operation.body == BodyKind::Content {
        parts.extensions.insert(prepare_upload(&signed.headers, body, head)?);
    } else {
        let (length, expected) = (content_length(&signed.headers), document_digests(&signed.headers, head, operation)?);
        // No other method has a document.
        if matches!(parts.method, Method::PUT | Method::POST) {
            let sharer = signed.access.clone().map_or_else(|| Sharer::at(parts.extensions.get().copied()), Sharer::Key);
            let kind = document_kind(&parts, &query);
            let (body, failed) = XmlBody::new(body, kind, length, expected, (&door.large, sharer));
            parts.extensions.insert(body);
            failure = Some(failed);
        }
    }
    let answer = signed.answer(parts, |signed, parts| door.service.call(signed.for_s3s(parts))).await;
    failure.and_then(|failure| failure.take()).map_or_else(|| Ok(render::answer(answer, region, log)), Err)
}

fn examine(
    door: &S3State,
    parts: &mut Parts,
    query: Query<'_>,
    log: &RequestLog,
) -> S3Result<(RequestAuth, &'static Operation)> {
    if parts.uri.path_and_query().is_some_and(|uri| uri.as_str().len() > URI_MAX_BYTES) {
        return Err(error::error(S3ErrorCode::InvalidURI, "The path and query are too long"));
    }
    query_headers::add_signed(parts, query)?;
    let head = head::read(parts, query, &door.features.context.options, &door.domains)?;
    query_headers::add_others(parts, query)?;
    if let Some((access, how)) = head.signer.access() {
        log.set_access(access, how);
    }
    log.set_payload(head.payload.name());
    let operation = route::route(parts, query, &door.domains, head.signer != Signer::Nobody)?;
    log.set_operation(operation.name);
    // The policy of a form is signed, its file never.
    let unsigned =
        operation.body == BodyKind::Form || (operation.body == BodyKind::Content && !head.payload.is_signed());
    if unsigned && door.features.context.options.require_signed_payload {
        return Err(error::error(S3ErrorCode::AccessDenied, "The body must be signed"));
    }
    Ok((head, operation))
}

fn prepare_upload(headers: &HeaderMap, body: crate::upload::IncomingBody, head: RequestAuth) -> S3Result<PendingBody> {
    let length = upload_body::stated_length(headers, head.payload)?;
    let expected = expect::read(headers, head.payload)?;
    Ok(PendingBody::new(body, head, expected, length))
}

fn document_kind(parts: &Parts, query: Query<'_>) -> DocumentKind {
    match parts.method {
        Method::POST => DocumentKind::List,
        _ if head::has(query, "policy") => DocumentKind::Policy,
        _ => DocumentKind::Configuration,
    }
}

/// What the document of a request must be.
fn document_digests(headers: &HeaderMap, head: RequestAuth, operation: &Operation) -> S3Result<ExpectedDigests> {
    if head.payload.is_chunked() {
        return Err(error::unsupported("An aws-chunked body of anything but an object or a part"));
    }
    let mut headers = Cow::Borrowed(headers);
    if operation.body == BodyKind::Recipe {
        let headers = headers.to_mut();
        for algorithm in crate::checksum::Algorithm::ALL {
            headers.remove(algorithm.header());
        }
        headers.remove("x-amz-sdk-checksum-algorithm");
    }
    expect::read(&headers, head.payload)
}
