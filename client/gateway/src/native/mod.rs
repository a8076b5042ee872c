//! The native HTTP API: files, buckets and the cluster under `/v1`, for plain `curl`.
//!
//! A request is read raw ([`resource`]), found in the table of operations ([`routes`]), its sender is asked for key and secret
//! ([`auth`]) or the request is such as a link allows ([`link`]), and a function of [`files`], [`copy_move`], [`commit`], [`uploads`],
//! [`list`], [`buckets`], [`events`], [`snapshots`], [`status`] or [`admin`] answers it. [`metrics`] are the process's own. Errors are documents ([`problem`]). All of it happens before a byte of the body
//! is asked for. [`openapi`] describes it to programs. [`website`] reads files as this API does, on another port.
//! [`console`] is a page that uses this API, after a [`sign_in`] with a key or through [`providers`]. [`shared`] serves the links of shares, and [`archive`] folders.

mod admin;
mod archive;
mod auth;
mod buckets;
mod chunk_locations;
mod commit;
mod console;
mod cookie;
mod copy_move;
mod cors;
mod digest;
mod events;
mod file_keys;
mod files;
mod forms;
mod json;
mod link;
mod list;
mod metrics;
mod openapi;
mod problem;
mod providers;
mod relay;
mod remedy;
mod representation;
mod resource;
mod routes;
mod shared;
mod sign_in;
mod snapshots;
mod status;
mod uploads;
mod website;

pub use self::auth::parse as access_and_secret;
pub(crate) use self::website::router as website_router;

use self::link::Link;
use self::problem::{Outcome, Problem};
use self::resource::{Query, Resource};
use self::routes::Operation;
use crate::access_log::{RequestLog, observe};
use crate::api::Api;
use crate::bucket_log::RequestNotes;
use crate::context::RequestIdentity;
use crate::features::Features;
use crate::limits::URI_MAX_BYTES;
use crate::upload::IncomingBody;
use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::Response;
use cairn_client::Client;
use cairn_common::content_type::attachment;
use cairn_common::listen::ReaderMayPause;
use cairn_common::name::FilePath;
use cairn_common::policy::Action;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use std::sync::Arc;

/// A request that may be answered.
struct Call {
    features: Arc<Features>,
    identity: RequestIdentity,
    /// Asks the cluster in the caller's name.
    client: Client,
    headers: HeaderMap,
    query: Query,
    /// The link that allows it, if it comes by one.
    link: Option<Link>,
    /// `None`: it is served elsewhere, and noted there.
    log: Option<Arc<RequestLog>>,
}

impl Call {
    /// How long a file that it stores may be, in bytes.
    fn max_bytes(&self) -> Option<u64> {
        self.link.as_ref()?.most
    }

    /// What is noted for access logs of buckets, if there may be one.
    fn notes(&self) -> Option<&RequestNotes> {
        self.log.as_ref()?.notes()
    }
}

/// The API on a port of its own, with the routes that ask whether the process is well.
pub(crate) fn router(features: Arc<Features>) -> Router {
    let health = cairn_common::listen::health_routes(features.context.options.health.clone());
    console::routes(serve).fallback(serve).with_state(features).merge(health)
}

async fn serve(State(features): State<Arc<Features>>, request: Request) -> Response {
    let busy = |log: &RequestLog| problem::busy().into_response(log);
    let serve = |request: Request, log: Arc<RequestLog>| {
        let features = Arc::clone(&features);
        let resumable = request.uri().path().starts_with(resource::UPLOADS);
        async move {
            let (parts, body) = request.into_parts();
            let by_sign_in = sign_in::is_asked(&parts);
            let for_script = match parts.headers.contains_key(header::ORIGIN) {
                true => Box::pin(cors::headers(&features.context, &parts)).await,
                false => Ok(None),
            };
            let answer = if cors::is_preflight(&parts) {
                log.set_operation("Preflight");
                cors::preflight(&for_script)
            } else {
                answer(features, (parts, by_sign_in), body, &log).await
            };
            let mut response = answer.unwrap_or_else(|problem| problem.into_response(&log));
            // Rules may come at any time, and caches keep what was answered before.
            response.headers_mut().append(header::VARY, HeaderValue::from_static("Origin"));
            // Without the rules a browser shows its script nothing, which is the safe answer.
            response.headers_mut().extend(for_script.ok().flatten().unwrap_or_default());
            if by_sign_in {
                sign_in::guard(response.headers_mut());
            }
            if resumable {
                uploads::mark(response.headers_mut());
            }
            response
        }
    };
    observe(&features.access_log, Api::Native, request, serve, busy).await
}

async fn answer(
    features: Arc<Features>,
    (mut parts, by_sign_in): (Parts, bool),
    body: Body,
    log: &Arc<RequestLog>,
) -> Outcome<Response> {
    if matches!(parts.method, Method::GET | Method::HEAD)
        && !by_sign_in
        && !parts.headers.contains_key(header::AUTHORIZATION)
    {
        routes::drop_foreign_parameters(&mut parts.uri);
    }
    // Also for requests that are refused before their resource is looked at.
    if let Some(notes) = log.notes()
        && let Ok((target, _)) = resource::read(&parts.uri)
        && let Some((bucket, key)) = target.place()
    {
        notes.set_subject(bucket, key);
    }
    let mut body = features.uploads.body(&parts.headers, body, log.arrived());
    body.expect_challenge();
    if parts.uri.path_and_query().is_some_and(|uri| uri.as_str().len() > URI_MAX_BYTES) {
        let detail = format!("Path and query together have at most {URI_MAX_BYTES} bytes.");
        return Err(Problem::new(StatusCode::URI_TOO_LONG, "uri-too-long", "The path and query are too long", detail));
    }
    if let Some(source) = features.context.options.metrics.as_deref().filter(|_| parts.uri.path() == "/metrics") {
        return match metrics::answer(source, &parts, log).await {
            // It may be that there is no such key.
            Err(refusal) if refusal.status() == StatusCode::FORBIDDEN => {
                auth::authenticate(&features.context, &parts, log).await.and(Err(refusal))
            }
            answer => answer,
        };
    }
    // Authentication comes first: unauthenticated clients learn nothing about what exists, or even could exist.
    let (identity, link) = auth::authenticate(&features.context, &parts, log).await?;
    let identity = identity.noting_acls(log.by_acl());
    if let Some(notes) = log.notes() {
        notes.set_requester(identity.key.principal.tenant);
    }
    if !identity.is_nobody() && !features.access_log.admit(log, &identity.key) {
        return Err(problem::busy());
    }
    // A sign-in must not reach the masters: it could make itself a successor.
    if !by_sign_in && parts.uri.path().starts_with(cairn_common::wire::relay::PREFIX) {
        return Box::pin(relay::answer(&features, &identity, (&parts, body), log)).await;
    }
    let (target, mut query) = resource::read(&parts.uri)?;
    if by_sign_in {
        query.take(sign_in::FLAG);
    }
    if matches!(target, Resource::SignIn(_)) {
        let operation = routes::resolve(&parts.method, &target, &query)?;
        log.set_operation(operation.name());
        return Box::pin(sign_in::answer(&features, (operation, &query), (&parts, body), log)).await;
    }
    let mut method = parts.method;
    if matches!(target, Resource::Upload(..)) {
        method = uploads::meant(&method, &parts.headers)?;
    }
    let has_key = link.is_none() && !identity.is_nobody();
    if let Some(link) = &link {
        link.apply(&mut query, &parts.headers)?;
    }
    let operation = routes::resolve(&method, &target, &query)?;
    log.set_operation(operation.name());
    auth::authorize(&features.context, &identity, operation, (&target, &query)).await?;
    if has_key && operation.takes_file() {
        let key = identity.sharer();
        body.allow_pauses(Arc::clone(&features.uploads.pauses), key);
    }
    let client = features.context.client_of(&identity);
    let nobody = identity.is_nobody();
    // Who said nothing about themselves may still do so.
    let shown = |problem: Problem| if nobody && problem.is_denial() { auth::nobody() } else { problem };
    if let Resource::File(path) = &target
        && let Some(action) = operation.looks_at_file(&parts.headers, &query)
    {
        features.old_stores.settle(&client, action, path).await.map_err(|problem| shown(problem.into()))?;
    }
    let log = Some(Arc::clone(log));
    let saved_as = link.as_ref().and_then(|link| HeaderValue::from_str(&attachment(link.filename.as_ref()?)).ok());
    let call = Call { features, identity, client, headers: parts.headers, query, link, log };
    let mut response = dispatch(call, body, operation, target).await.map_err(shown)?;
    if let Some(saved_as) = saved_as {
        response.headers_mut().insert(header::CONTENT_DISPOSITION, saved_as);
    }
    if has_key && matches!(operation, Operation::GetFile | Operation::GetArchive) {
        response.extensions_mut().insert(ReaderMayPause);
    }
    Ok(response)
}

async fn dispatch(call: Call, body: IncomingBody, operation: Operation, target: Resource) -> Outcome<Response> {
    match (operation, target) {
        (Operation::PutFile, Resource::File(path)) => files::put(call, body, path).await,
        (Operation::PostFile, Resource::File(path)) => {
            Box::pin(forms::post(call, body, path.bucket, path.key.as_str())).await
        }
        (Operation::PostFile, Resource::Files(bucket)) => Box::pin(forms::post(call, body, bucket, "")).await,
        (Operation::GetFile, Resource::File(path)) => {
            files::get(snapshots::view(call, &path.bucket).await?, path).await
        }
        (Operation::HeadFile, Resource::File(path)) => {
            files::head(snapshots::view(call, &path.bucket).await?, path).await
        }
        (Operation::DeleteFile, Resource::File(path)) => files::delete(call, path).await,
        (Operation::WhereFile, Resource::File(path)) => {
            files::locate(snapshots::view(call, &path.bucket).await?, path).await
        }
        (Operation::CopyFile, Resource::File(path)) => copy_move::copy(call, body, path).await,
        (Operation::MoveFile, Resource::File(path)) => copy_move::rename(call, body, path).await,
        (Operation::ListFiles, Resource::Files(bucket)) => {
            list::list(snapshots::view(call, &bucket).await?, bucket).await
        }
        (Operation::ListBuckets, Resource::Buckets) => buckets::list(call).await,
        (Operation::GetBucket, Resource::Bucket(name)) => buckets::get(call, name).await,
        (Operation::PutBucket, Resource::Bucket(name)) => buckets::put(call, body, name).await,
        (Operation::PatchBucket, Resource::Bucket(name)) => buckets::patch(call, body, name).await,
        (Operation::DeleteBucket, Resource::Bucket(name)) => buckets::delete(call, name).await,
        (Operation::ListEvents, Resource::Events(bucket)) => events::list(call, bucket).await,
        (Operation::Commit, Resource::Commit(bucket)) => commit::commit(call, body, bucket).await,
        (Operation::ListSnapshots, Resource::Snapshots(bucket)) => snapshots::list(call, bucket).await,
        (Operation::MakeSnapshot, Resource::Snapshot(bucket, name)) => snapshots::make(call, bucket, name).await,
        (Operation::RemoveSnapshot, Resource::Snapshot(bucket, name)) => snapshots::remove(call, bucket, name).await,
        (Operation::Status, Resource::Status) => status::status(call).await,
        (Operation::UploadOptions, _) => Ok(uploads::options()),
        (Operation::CreateUpload, Resource::Uploads(bucket)) => uploads::create(call, body, bucket, None).await,
        (Operation::CreateUpload, Resource::NewUpload(path)) => {
            uploads::create(call, body, path.bucket, Some(path.key)).await
        }
        (Operation::HeadUpload, Resource::Upload(path, upload)) => uploads::head(call, path, upload).await,
        (Operation::AppendUpload, Resource::Upload(path, upload)) => uploads::append(call, body, path, upload).await,
        (Operation::DeleteUpload, Resource::Upload(path, upload)) => uploads::delete(call, path, upload).await,
        (Operation::Presign, Resource::Presign) => link::presign(call, body).await,
        (Operation::GetArchive, Resource::Archive(bucket)) => Box::pin(archive::get(call, bucket)).await,
        (Operation::GetShared, Resource::Shared) => Box::pin(shared::get(call)).await,
        (Operation::OpenApi, Resource::OpenApi) => Ok(openapi::answer()),
        (Operation::Admin(endpoint), Resource::Admin(path)) => admin::answer(call, body, endpoint, path).await,
        (operation, target) => unreachable!("{operation:?} was resolved for {target:?}"),
    }
}

/// Serves GET or HEAD of a file as this API does, for websites.
async fn read(
    features: Arc<Features>,
    identity: RequestIdentity,
    method: &Method,
    headers: HeaderMap,
    path: FilePath,
) -> Outcome<Response> {
    let client = features.context.client_of(&identity);
    features.old_stores.settle(&client, Action::GetObject, &path).await?;
    let (context, visitor, asked) = (Arc::clone(&features.context), identity.clone(), path.clone());
    let call = Call { features, identity, client, headers, query: Query::default(), link: None, log: None };
    let answer = if *method == Method::HEAD { files::head(call, path).await } else { files::get(call, path).await };
    if answer.as_ref().is_err_and(|problem| problem.status() == StatusCode::NOT_FOUND) {
        // As in S3, also below a public prefix: routing rules are written for its 403.
        context.authorize(&visitor, Action::ListBucket, (&asked.bucket, Some(asked.key.as_str()))).await?;
    }
    answer
}

/// Every header that this API parses, with this value.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn fuzz_header(data: &[u8]) {
    use crate::conditions::{self, ConditionHeaders};
    let Ok(value) = http::HeaderValue::from_bytes(data) else { return };
    let names = http::HeaderName::from_static;
    let mut headers = HeaderMap::new();
    for name in
        ["if-match", "if-none-match", "if-modified-since", "if-range", "range", "repr-digest", "want-repr-digest"]
    {
        headers.insert(names(name), value.clone());
    }
    for name in ["content-type", "expires", "x-meta-a"] {
        headers.insert(names(name), value.clone());
    }
    for stated in [ConditionHeaders::HTTP, ConditionHeaders::S3] {
        let _ = stated.of_read(&headers);
    }
    let _ = (representation::expected(&headers), digest::wants_repr(&headers));
    if let cairn_common::wire::master::GetRange::FromTo(start, end) = conditions::range(&headers) {
        assert!(start < end || end == u64::MAX, "an empty range was understood");
    }
    if let Ok(attributes) = representation::attributes(&headers, "key") {
        assert!(attributes.check().is_ok());
    }
    uploads::fuzz_header(&value);
}

/// An address, as a target and as a link.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn fuzz_address(uri: &http::Uri) {
    for method in ["GET", "PUT", "POST", "PATCH", "DELETE", "HEAD", "OPTIONS"] {
        let Ok(request) = http::Request::builder().method(method).uri(uri.clone()).body(()) else { return };
        let (parts, ()) = request.into_parts();
        let _ = link::Link::of(&parts);
        let Ok((target, query)) = resource::read(&parts.uri) else { return };
        if let Resource::File(path) = &target {
            let again = resource::location(path).parse().map(|uri| resource::read(&uri));
            assert!(matches!(again, Ok(Ok((Resource::File(found), _))) if found == *path), "{path}");
        }
        let _ = routes::resolve(&parts.method, &target, &query);
    }
}

/// A JSON document.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn fuzz_document(data: &[u8]) {
    let _ =
        (serde_json::from_slice::<link::LinkDocument>(data), serde_json::from_slice::<copy_move::CopyDocument>(data));
    let _ =
        (serde_json::from_slice::<commit::CommitDocument>(data), serde_json::from_slice::<buckets::BucketPatch>(data));
}
