//! Around every request: its id, its permit to run, one line in the access log, and metrics.
//!
//! The line is written when the connection has taken the last byte of the response, or when the response was aborted, if
//! [`ACCESS_LOG`] is wanted. It never
//! has a secret, a signature, a token, or a query string in it: presigned URLs carry their signature there.
//!
//! That log is the operator's. Owners of buckets have others ([`crate::bucket_log`]), which are written from here as well.

use crate::api::Api;
use crate::bucket_log::{BucketLogs, FinishedRequest, RequestNotes};
use crate::caching;
use crate::context::GatewayContext;
use crate::credentials::AccessKey;
use crate::limits::{LARGE_ANSWER_BYTES, LARGE_ANSWERS_MAX, SMALL_ANSWER_BYTES};
use crate::request_ids::RequestIds;
use crate::request_metrics::RequestMetrics;
use crate::shares::{SharePermit, Sharer, Shares};
use crate::upload::Arrived;
use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use bytes::Bytes;
use cairn_common::held_bytes::with_permit;
use cairn_common::listen::Peer;
use cairn_common::wire::figures::Traffic;
use http::{HeaderValue, Method, header};
use http_body::{Frame, SizeHint};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;
use tracing::Instrument as _;

/// Target of the lines of the access log, one for each request. The log configuration decides whether they are written.
pub const ACCESS_LOG: &str = "cairn_gateway::access";

/// What counts, limits and logs the requests of all APIs.
pub(crate) struct AccessLog {
    context: Arc<GatewayContext>,
    bucket_logs: Arc<BucketLogs>,
    metrics: RequestMetrics,
    /// One permit per running request, shared among client addresses.
    running: Arc<Shares>,
    /// The same, shared among access keys.
    signed: Arc<Shares>,
    /// One permit per large answer that is not sent yet, shared among client addresses.
    large_answers: Arc<Shares>,
    ids: RequestIds,
}

impl AccessLog {
    pub(crate) fn new(context: Arc<GatewayContext>, bucket_logs: Arc<BucketLogs>) -> AccessLog {
        let (running, signed) = (Shares::new(context.options.requests_max), Shares::new(context.options.requests_max));
        let (metrics, large_answers) = (RequestMetrics::new(), Shares::new(LARGE_ANSWERS_MAX));
        AccessLog { context, bucket_logs, metrics, running, signed, large_answers, ids: RequestIds::default() }
    }

    /// The requests for files that have ended.
    pub(crate) fn traffic(&self) -> Traffic {
        self.metrics.traffic()
    }

    /// Counts a request against its access key, once. `false`: the key has reached its limit of running requests.
    pub(crate) fn admit(&self, log: &RequestLog, key: &AccessKey) -> bool {
        log.is_admitted() || {
            let place = self.signed.try_acquire(Sharer::Key(key.principal.subject().unwrap_or_default()));
            place.map(|place| log.keep(place)).is_some()
        }
    }
}

/// What is known about a request while it is served.
#[derive(Debug)]
pub(crate) struct RequestLog {
    /// Its id: 16 hex digits.
    pub(crate) id: String,
    arrived: Arc<Arrived>,
    facts: Mutex<RequestFields>,
    /// Its place among the requests of its access key.
    place: OnceLock<SharePermit>,
    /// For the access log of its bucket; `None`: no bucket has one.
    notes: Option<Box<RequestNotes>>,
}

#[derive(Clone, Debug)]
struct RequestFields {
    operation: &'static str,
    access: Option<String>,
    auth: &'static str,
    payload: &'static str,
}

impl RequestLog {
    fn new(id: String, notes: Option<Box<RequestNotes>>) -> RequestLog {
        let facts = RequestFields { operation: "-", access: None, auth: "-", payload: "-" };
        RequestLog { id, arrived: Arc::default(), facts: Mutex::new(facts), place: OnceLock::new(), notes }
    }

    /// Whether it has a place among the requests of its access key.
    fn is_admitted(&self) -> bool {
        self.place.get().is_some()
    }

    /// Keeps that permit until the response has ended.
    fn keep(&self, place: SharePermit) {
        let _ = self.place.set(place);
    }

    /// Counts bytes of the request's body.
    pub(crate) fn arrived(&self) -> Arc<Arrived> {
        Arc::clone(&self.arrived)
    }

    /// What is noted for the access log of its bucket, if there may be one.
    pub(crate) fn notes(&self) -> Option<&RequestNotes> {
        self.notes.as_deref()
    }

    /// Where it is noted that it was allowed only because of an access control list, if its bucket may have an access log.
    pub(crate) fn by_acl(&self) -> Option<Arc<AtomicBool>> {
        self.notes().map(RequestNotes::by_acl)
    }

    /// What is asked for, out of a bounded set: it is a label of metrics.
    pub(crate) fn set_operation(&self, operation: &'static str) {
        self.facts().operation = operation;
    }

    /// Whose key it came with, as stated, and how: `header`, `query`, `basic`, `bearer`, `link`, `sign-in`.
    pub(crate) fn set_access(&self, access: &str, auth: &'static str) {
        let mut facts = self.facts();
        facts.access = Some(access[..access.floor_char_boundary(128)].to_owned());
        facts.auth = auth;
    }

    /// How its body is covered by its signature.
    pub(crate) fn set_payload(&self, payload: &'static str) {
        self.facts().payload = payload;
    }

    fn facts(&self) -> std::sync::MutexGuard<'_, RequestFields> {
        self.facts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Serves a request with `serve`, or answers with `busy` if too many are running, or too many large answers are on their way.
pub(crate) async fn observe<F>(
    access_log: &Arc<AccessLog>,
    api: Api,
    request: Request,
    serve: impl FnOnce(Request, Arc<RequestLog>) -> F,
    busy: impl FnOnce(&RequestLog) -> Response,
) -> Response
where
    F: Future<Output = Response>,
{
    let AccessLog { context, bucket_logs, running, large_answers, ids, .. } = &**access_log;
    let begun = context.clock.monotonic();
    let notes = bucket_logs.are_wanted(begun).then(|| Box::new(RequestNotes::new(&request, context.clock.wall_ms())));
    let log = Arc::new(RequestLog::new(ids.take(context.random.as_ref()), notes));
    let span = tracing::info_span!("request", id = %log.id);
    let (method, path) = (request.method().clone(), request.uri().path());
    // The log is read on terminals, which obey control characters in untrusted text.
    let is_plain = !path.contains(char::is_control);
    let path = if is_plain { path.to_owned() } else { path.escape_debug().to_string() };
    let peer = request.extensions().get::<Peer>().copied();
    let has_secret = caching::has_secret(request.headers());
    let place = running.try_acquire(Sharer::at(peer));
    let served = match place {
        Some(_) => Some(serve(request, Arc::clone(&log)).instrument(span).await),
        None => None,
    };
    let bytes = served.as_ref().map_or(0, document_bytes);
    // Other methods have had their effect.
    let is_large = method == Method::GET && bytes > LARGE_ANSWER_BYTES;
    let large = is_large.then(|| large_answers.try_acquire(Sharer::at(peer))).flatten();
    let mut response = served.filter(|_| !is_large || large.is_some()).unwrap_or_else(|| busy(&log));
    if let Ok(id) = HeaderValue::from_str(&log.id) {
        response.headers_mut().insert(api.id_header(), id);
    }
    if has_secret {
        caching::forbid(response.headers_mut());
    }
    if let Some(notes) = log.notes() {
        notes.set_answer(&response, context.clock.monotonic());
    }
    let (status, access_log) = (response.status().as_u16(), Arc::clone(access_log));
    let line = AccessLogLine { api, peer, method, path, status, begun, access_log, log, bytes_out: 0, whole: false };
    let (places, is_held_until_sent) = ([place, large], bytes > SMALL_ANSWER_BYTES);
    response.map(|body| Body::new(ObservedBody { inner: body, line, places, is_held_until_sent }))
}

/// The length of an answer that is an XML or JSON document in memory; else 0. Files of these types are streamed, and have an ETag.
fn document_bytes(response: &Response) -> u64 {
    let headers = response.headers();
    let is_document = |kind: &HeaderValue| kind == "application/xml" || kind == "application/json";
    if headers.contains_key(header::ETAG) || !headers.get(header::CONTENT_TYPE).is_some_and(is_document) {
        return 0;
    }
    http_body::Body::size_hint(response.body()).exact().unwrap_or(0)
}

/// The line of a request in the access log, written when it is dropped.
struct AccessLogLine {
    api: Api,
    peer: Option<Peer>,
    method: Method,
    path: String,
    status: u16,
    begun: Duration,
    access_log: Arc<AccessLog>,
    log: Arc<RequestLog>,
    bytes_out: u64,
    /// Whether the whole answer was taken.
    whole: bool,
}

impl Drop for AccessLogLine {
    fn drop(&mut self) {
        let now = self.access_log.context.clock.monotonic();
        let took = now.saturating_sub(self.begun);
        let bytes_in = self.log.arrived.bytes.load(Ordering::Relaxed);
        let RequestFields { operation, access, auth, payload } = self.log.facts().clone();
        // An error that a client can do nothing about is logged even without an access log. Its cause is under the same id.
        if matches!(self.status, 500 | 504) {
            let (id, api, path) = (&self.log.id, self.api.name(), &self.path);
            tracing::warn!(%id, api, operation, method = %self.method, %path, status = self.status, "a request failed here");
        }
        tracing::info!(
            target: ACCESS_LOG,
            id = %self.log.id,
            api = self.api.name(),
            peer = self.peer.map(|peer| tracing::field::display(peer.address)),
            operation,
            method = %self.method,
            path = %self.path,
            status = self.status,
            bytes_in,
            bytes_out = self.bytes_out,
            whole = self.whole,
            ms = took.as_millis() as u64,
            key = access.as_deref().unwrap_or("-"),
            auth,
            payload,
        );
        if let Some(notes) = self.log.notes() {
            let arrived = Duration::from_millis(self.log.arrived.at_ms.load(Ordering::Relaxed));
            let over = FinishedRequest {
                api: self.api,
                peer: self.peer.map(|peer| peer.address),
                id: &self.log.id,
                method: &self.method,
                operation,
                access: access.as_deref(),
                auth,
                status: self.status,
                bytes_sent: self.bytes_out,
                times: (self.begun, arrived.max(self.begun), now),
            };
            self.access_log.bucket_logs.note(notes, &over);
        }
        let key = access.as_deref().filter(|_| self.log.is_admitted());
        self.access_log.metrics.count((self.api, operation, self.status), key, took, (bytes_in, self.bytes_out));
    }
}

/// The body of an answer, counted. Holds the request's place among the running ones.
struct ObservedBody {
    inner: Body,
    line: AccessLogLine,
    /// Among the running requests, and among the large answers.
    places: [Option<SharePermit>; 2],
    /// The connection takes a document whole and drops the body, however slow the client is. So the places go with its bytes.
    is_held_until_sent: bool,
}

impl http_body::Body for ObservedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let this = &mut *self;
        let polled = Pin::new(&mut this.inner).poll_frame(context);
        match &polled {
            Poll::Ready(Some(Ok(frame))) => {
                this.line.bytes_out += frame.data_ref().map_or(0, Bytes::len) as u64;
                this.line.whole = this.inner.is_end_stream();
            }
            Poll::Ready(Some(Err(error))) => {
                tracing::warn!(id = %this.line.log.id, %error, "a response was interrupted")
            }
            Poll::Ready(None) => this.line.whole = true,
            Poll::Pending => {}
        }
        if this.is_held_until_sent && this.line.whole {
            // The log has the place among the requests of the access key.
            let places = (std::mem::take(&mut this.places), Arc::clone(&this.line.log));
            return polled.map_ok(|frame| frame.map_data(|bytes| with_permit(bytes, places)));
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}
