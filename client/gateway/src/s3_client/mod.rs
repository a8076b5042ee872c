//! A client for any S3 store: requests with signed URLs, and responses that are bounded in time and, where they are
//! documents, in size.

mod sigv4;
mod stored;
mod xml;

pub use sigv4::{EXPIRES_MAX_SECONDS, Endpoint, Request, Signer, encoded_path, encoded_query};
pub(crate) use sigv4::{UNRESERVED, UNRESERVED_IN_PATH};
pub use stored::Headers;
pub(crate) use stored::{etag_of, is_tagged, kept, length_of, md5_of, parse_etag, part_sizes};
pub use xml::Element;

use axum::Router;
use axum::body::Body;
use bytes::Bytes;
use cairn_common::seam::{BodyStream, CallError, Clock as _, HttpTransport, SystemClock, TlsTrust, Transport as _};
use futures::{StreamExt as _, TryStreamExt as _};
use http::{HeaderName, HeaderValue, header};
use serde_json::Value;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tower::ServiceExt as _;

/// How long a signed URL is good for, in seconds.
const EXPIRES: u64 = 900;
/// The default timeout for a response.
const PATIENCE: Duration = Duration::from_secs(120);
/// Slowest that a body is sent, in bytes a second.
const PACE_BYTES: u64 = 64 << 10;
/// Bytes of a document that are read: a page of a listing has a thousand keys of up to a thousand characters, each written as up to three.
const DOCUMENT_MAX_BYTES: usize = 16 << 20;
/// Characters of a message that are shown.
const SHOWN_MAX: usize = 300;
/// The code of failures that no answer had, and that stay.
const WRONG: &str = "wrong";

/// What the gateway of this process is called in messages.
const OWN: &str = "Cairn";

/// What is no store: an address or certificates that cannot be.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidStore(String);

/// An S3 API.
pub struct S3Client {
    route: Route,
    clock: Arc<SystemClock>,
    endpoint: Endpoint,
    /// `None`: requests are not signed.
    signer: Option<Signer>,
    /// How it is called in messages.
    name: &'static str,
    /// How long an answer may take, besides the sending of the request's body, and how long its own body may stand still.
    patience: Duration,
}

/// How requests get to a store.
enum Route {
    Network(HttpTransport),
    /// It is the gateway of this process.
    Own(Router),
}

/// What is asked of it. Nothing is encoded.
#[derive(Clone, Debug, Default)]
pub struct S3Call<'a> {
    /// `GET`, `PUT`, …
    pub method: &'a str,
    /// Empty for the service itself.
    pub bucket: &'a str,
    /// Empty for the bucket itself.
    pub key: &'a str,
    /// Parameters.
    pub query: &'a [(&'a str, &'a str)],
    /// Names in lower case.
    pub headers: &'a [(String, String)],
}

/// What is sent.
pub enum S3Body {
    /// All of it.
    Whole(Bytes),
    /// So many bytes, while they arrive.
    Stream(BodyStream, u64),
}

impl S3Body {
    /// Nothing.
    pub fn none() -> S3Body {
        S3Body::Whole(Bytes::new())
    }

    fn length(&self) -> u64 {
        match self {
            S3Body::Whole(bytes) => bytes.len() as u64,
            S3Body::Stream(_, length) => *length,
        }
    }
}

/// A request that failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct S3Failure {
    /// Status of the answer; 0: there was none.
    pub status: u16,
    /// The code that S3 gives it; empty if there was none.
    pub code: String,
    message: String,
    /// Who answered.
    name: &'static str,
}

impl fmt::Display for S3Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.status == 0 {
            return f.write_str(&self.message);
        }
        if !self.name.is_empty() {
            write!(f, "{} answers ", self.name)?;
        }
        match self.code.as_str() {
            "" => write!(f, "status {} {}", self.status, self.message),
            code => write!(f, "status {} {code}: {}", self.status, self.message),
        }
    }
}

impl std::error::Error for S3Failure {}

impl S3Failure {
    /// Something that no answer said.
    pub fn local(message: impl Into<String>) -> S3Failure {
        S3Failure { status: 0, code: String::new(), message: message.into(), name: "" }
    }

    /// The response cannot be true; retrying does not help.
    pub fn wrong(message: impl Into<String>) -> S3Failure {
        S3Failure { code: WRONG.to_owned(), ..S3Failure::local(message) }
    }

    /// What a store answers whose object is no longer the one that was asked for.
    pub fn changed() -> S3Failure {
        let message = "it is changed while it is copied".to_owned();
        S3Failure { status: 412, code: "PreconditionFailed".to_owned(), message, name: "" }
    }

    /// The bytes of an object are not those that its store says.
    pub(crate) fn damaged() -> S3Failure {
        S3Failure::wrong("its bytes do not match its ETag or its checksum in the old store")
    }

    /// Its length is not.
    pub(crate) fn other_length(listed: u64, sent: u64) -> S3Failure {
        S3Failure::wrong(format!("the old store lists it with {listed} bytes, and sends {sent}"))
    }

    /// An object was read on both sides, and differs.
    pub fn other_bytes() -> S3Failure {
        S3Failure::wrong("it has other bytes here than in the old store: remove the wrong one, and import again")
    }

    /// The same, with a remark after its message.
    pub(crate) fn noting(self, remark: &str) -> S3Failure {
        S3Failure { message: format!("{} ({remark})", self.message), ..self }
    }

    /// Whether the gateway of this process has answered it.
    pub(crate) fn is_own(&self) -> bool {
        self.name == OWN
    }

    /// Whether an answer was wrong ([`S3Failure::wrong`]).
    pub fn is_wrong(&self) -> bool {
        self.code == WRONG
    }

    /// Whether the same request may succeed later.
    pub fn passes(&self) -> bool {
        matches!(self.status, 408 | 429 | 500 | 502..=504)
            || matches!(self.code.as_str(), "IncompleteBody" | "RequestTimeout" | "SlowDown")
            || self.status == 0 && !self.is_wrong()
    }

    /// Whether the requested resource does not exist, or the store does not know of such things.
    pub fn is_absent(&self) -> bool {
        let code = self.code.as_str();
        // A bucket without rules for encryption is a bad request.
        matches!(self.status, 404 | 405 | 501) || code == "NotImplemented" || code.contains("NotFound")
    }
}

impl From<CallError> for S3Failure {
    fn from(error: CallError) -> S3Failure {
        S3Failure::local(error.to_string())
    }
}

impl S3Client {
    /// A store at `endpoint`, called `name` in messages that must distinguish it from another. `None` for `signer`: anonymous access.
    pub fn new(
        trust: &TlsTrust,
        endpoint: Endpoint,
        signer: Option<Signer>,
        name: &'static str,
    ) -> Result<S3Client, InvalidStore> {
        let route = Route::Network(HttpTransport::new(trust).map_err(InvalidStore)?);
        Ok(S3Client { route, clock: Arc::new(SystemClock::new()), endpoint, signer, name, patience: PATIENCE })
    }

    /// The S3 API of this process, reached without a connection.
    pub(crate) fn own(router: Router, signer: Signer) -> S3Client {
        let endpoint = Endpoint::parse("http://127.0.0.1").expect("a constant that is an address");
        let (route, clock) = (Route::Own(router), Arc::new(SystemClock::new()));
        S3Client { route, clock, endpoint, signer: Some(signer), name: OWN, patience: PATIENCE }
    }

    /// The same for who waits no longer than this for an answer, and for each piece of its body.
    pub fn with_patience(self, patience: Duration) -> S3Client {
        S3Client { patience, ..self }
    }

    /// The secret that requests are signed with.
    pub fn secret(&self) -> Option<&str> {
        self.signer.as_ref().map(|signer| signer.secret.as_str())
    }

    /// Sends a request. `Ok`: it succeeded, and the body of its answer is still arriving; one that stands still ends with an error.
    pub async fn send(&self, call: &S3Call<'_>, body: S3Body) -> Result<http::Response<BodyStream>, S3Failure> {
        let path = match (call.bucket, call.key) {
            // In a URL they mean a directory, encoded or not.
            (_, "." | "..") => return Err(S3Failure::wrong("no URL can name an object that is called `.` or `..`")),
            ("", _) => "/".to_owned(),
            (bucket, "") => format!("/{bucket}"),
            (bucket, key) => format!("/{bucket}/{key}"),
        };
        let address = format!("{}://{}", self.endpoint.scheme, self.endpoint.host);
        let signed = |name: &str| name.starts_with("x-amz-") || name == "content-md5";
        let headers: Vec<(&str, &str)> = call
            .headers
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .filter(|(name, _)| signed(name))
            .collect();
        let target = match &self.signer {
            Some(signer) => {
                let request = Request {
                    method: call.method,
                    path: &path,
                    query: call.query,
                    headers: &headers,
                    expires: EXPIRES,
                };
                signer.presign(&self.endpoint, &request, self.clock.wall_ms())[address.len()..].to_owned()
            }
            None => format!("{}?{}", encoded_path(&path), encoded_query(call.query)),
        };
        let mut request = http::Request::builder().method(call.method).uri(target);
        for (name, value) in call.headers {
            let named = HeaderName::from_bytes(name.as_bytes()).ok();
            // Metadata may be anything in UTF-8.
            let (Some(name), Ok(value)) = (named, HeaderValue::from_bytes(value.as_bytes())) else {
                return Err(S3Failure::local(format!("{name:?} cannot be sent as a header")));
            };
            request = request.header(name, value);
        }
        self.exchange(request, body).await
    }

    /// Asks for a document outside of buckets, signed in its headers: so MinIO's administration API wants it.
    pub async fn admin(&self, path: &str, query: &[(&str, &str)]) -> Result<Bytes, S3Failure> {
        let target = format!("{}?{}", encoded_path(path), encoded_query(query));
        let mut request = http::Request::builder().method("GET").uri(target);
        if let Some(signer) = &self.signer {
            for (name, value) in signer.headers(&self.endpoint.host, path, query, self.clock.wall_ms()) {
                request = request.header(name, value);
            }
        }
        whole(self.exchange(request, S3Body::none()).await?.into_body()).await
    }

    async fn exchange(
        &self,
        request: http::request::Builder,
        body: S3Body,
    ) -> Result<http::Response<BodyStream>, S3Failure> {
        let address = format!("{}://{}", self.endpoint.scheme, self.endpoint.host);
        let patience = self.patience + Duration::from_secs(body.length() / PACE_BYTES);
        let sending = async {
            let wrong = |error: http::Error| S3Failure::local(error.to_string());
            Ok::<_, S3Failure>(match (&self.route, body) {
                (Route::Network(transport), S3Body::Whole(bytes)) => {
                    transport.http(&address, request.body(bytes).map_err(wrong)?).await?
                }
                (Route::Network(transport), S3Body::Stream(stream, length)) => {
                    transport.http_stream(&address, request.body(stream).map_err(wrong)?, length).await?
                }
                (Route::Own(router), body) => {
                    ask_own(router.clone(), request.header(header::HOST, &self.endpoint.host), body)
                        .await
                        .map_err(wrong)?
                }
            })
        };
        let answer = tokio::select! {
            biased;
            answer = sending => answer?,
            () = self.clock.sleep(patience) => return Err(S3Failure::local(format!("{address} does not answer"))),
        };
        let succeeded = answer.status().is_success();
        let answer = answer.map(|body| steady(body, Arc::clone(&self.clock), address, self.patience));
        if succeeded { Ok(answer) } else { Err(S3Failure { name: self.name, ..refused(answer).await }) }
    }

    /// Sends a request whose answer is a document.
    pub async fn document(&self, call: &S3Call<'_>, body: S3Body) -> Result<Bytes, S3Failure> {
        whole(self.send(call, body).await?.into_body()).await
    }

    /// The same, as XML.
    pub async fn xml(&self, call: &S3Call<'_>, body: S3Body) -> Result<Element, S3Failure> {
        let text = self.document(call, body).await?;
        let document =
            Element::parse(&text).map_err(|reason| S3Failure::local(format!("the answer is no XML: {reason}")))?;
        // Some requests are answered with success before they are done.
        if document.name == "Error" {
            return Err(S3Failure { name: self.name, ..told(500, &document) });
        }
        Ok(document)
    }
}

async fn ask_own(
    router: Router,
    request: http::request::Builder,
    body: S3Body,
) -> Result<http::Response<BodyStream>, http::Error> {
    let request = request.header(header::CONTENT_LENGTH, body.length()).body(match body {
        S3Body::Whole(bytes) => Body::from(bytes),
        S3Body::Stream(stream, _) => Body::from_stream(stream),
    })?;
    let Ok(answer) = router.oneshot(request).await;
    let lost = |error: axum::Error| CallError::Lost { address: OWN.to_owned(), reason: error.to_string() };
    Ok(answer.map(|body| body.into_data_stream().map_err(lost).boxed()))
}

/// A body that ends with an error when it stalls. It can be polled again after its end, as servers do.
fn steady(body: BodyStream, clock: Arc<SystemClock>, address: String, patience: Duration) -> BodyStream {
    let state = Some((body, clock, address));
    futures::stream::unfold(state, move |state| async move {
        let (mut body, clock, address) = state?;
        tokio::select! {
            biased;
            piece = body.next() => piece.map(|piece| (piece, Some((body, clock, address)))),
            () = clock.sleep(patience) => {
                Some((Err(CallError::Lost { address, reason: "the response stalled".to_owned() }), None))
            }
        }
    })
    .fuse()
    .boxed()
}

async fn whole(mut body: BodyStream) -> Result<Bytes, S3Failure> {
    let mut text = Vec::new();
    while let Some(piece) = body.next().await {
        text.extend_from_slice(&piece?);
        if text.len() > DOCUMENT_MAX_BYTES {
            return Err(S3Failure::local("the answer is far too long"));
        }
    }
    Ok(text.into())
}

async fn refused(answer: http::Response<BodyStream>) -> S3Failure {
    let status = answer.status();
    let text = whole(answer.into_body()).await.unwrap_or_default();
    match Element::parse(&text) {
        Ok(document) if document.name == "Error" => told(status.as_u16(), &document),
        _ => {
            // As MinIO's administration API says it.
            if let Ok(Value::Object(fields)) = serde_json::from_slice(&text) {
                let text = |name| fields.get(name).and_then(Value::as_str).unwrap_or_default().chars().take(SHOWN_MAX);
                let (code, message) = (text("Code").collect(), text("Message").collect());
                return S3Failure { status: status.as_u16(), code, message, name: "" };
            }
            let said = String::from_utf8_lossy(&text).trim().chars().take(SHOWN_MAX).collect::<String>();
            let reason = status.canonical_reason().unwrap_or_default().to_owned();
            let message = if said.is_empty() { reason } else { said };
            S3Failure { status: status.as_u16(), code: String::new(), message, name: "" }
        }
    }
}

fn told(status: u16, document: &Element) -> S3Failure {
    let text = |name: &str| document.text_of(name).unwrap_or_default().chars().take(SHOWN_MAX).collect();
    S3Failure { status, code: text("Code"), message: text("Message"), name: "" }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn body(text: &'static str) -> BodyStream {
        futures::stream::iter([Ok(Bytes::from_static(text.as_bytes()))]).boxed()
    }

    #[tokio::test]
    async fn a_refusal_says_what_the_store_said() {
        let answer = |status: u16, text| http::Response::builder().status(status).body(body(text)).unwrap();
        let failure =
            refused(answer(403, "<Error><Code>AccessDenied</Code><Message>No &amp; no</Message></Error>")).await;
        assert_eq!(failure.to_string(), "status 403 AccessDenied: No & no");
        assert!(!failure.passes() && !failure.is_absent());
        let failure = refused(answer(503, "<html>busy")).await;
        assert_eq!(failure.to_string(), "status 503 <html>busy");
        assert!(failure.passes());
        assert_eq!(refused(answer(404, "")).await.to_string(), "status 404 Not Found");
    }
}
