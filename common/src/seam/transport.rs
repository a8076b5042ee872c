//! The network: byte streams for frames, and HTTP for chunk bodies. The only place that uses `reqwest`.

use super::trust::{TlsTrust, tls_config};
use crate::limits::CONNECT_TIMEOUT_MS;
use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::{BoxStream, StreamExt};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};

/// The target of log lines about HTTP calls, at level trace: method, base URL and path. Never headers and queries, which may hold secrets.
pub const HTTP_LOG: &str = "cairn_http";

/// Headers of an S3 store's response: 2 KiB of metadata are at most about a thousand entries.
const STORE_HEADERS_MAX: usize = 1_200;

/// A connected byte stream.
pub trait Io: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}
/// A connected byte stream, whatever carries it.
pub type BoxedIo = Box<dyn Io>;
/// A body that is still arriving.
pub type BodyStream = BoxStream<'static, Result<Bytes, CallError>>;

/// A call that brought no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// Nothing was sent: the other side did not do anything.
    #[error("cannot reach {address}: {reason}")]
    Unreachable {
        /// Base URL that was tried.
        address: String,
        /// Human-readable reason.
        reason: String,
    },
    /// The peer is not the expected one: another cluster, or a wrong key.
    #[error("{address} refused the connection: {reason}")]
    Refused {
        /// Base URL that was tried.
        address: String,
        /// Human-readable reason.
        reason: String,
    },
    /// Something was sent and no answer came: the other side may or may not have acted.
    #[error("no answer from {address}: {reason}")]
    Lost {
        /// Base URL that was called.
        address: String,
        /// Human-readable reason.
        reason: String,
    },
}

impl CallError {
    /// Whether the other side cannot have acted.
    pub fn nothing_was_sent(&self) -> bool {
        !matches!(self, CallError::Lost { .. })
    }
}

/// The network, real or simulated. Addresses are base URLs (`http://127.0.0.1:7070`).
#[async_trait]
pub trait Transport: Send + Sync {
    /// Opens a byte stream to the frame service at `address`.
    async fn connect(&self, address: &str) -> Result<BoxedIo, CallError>;

    /// Sends a request whose URI is a path below `address`, and returns the answer's head with its body still arriving.
    /// Nothing here ends a body that stalls: the caller sets its own limit.
    async fn http(&self, address: &str, request: http::Request<Bytes>)
    -> Result<http::Response<BodyStream>, CallError>;
}

/// HTTP/1.1 over TCP or TLS.
#[derive(Clone, Debug)]
pub struct HttpTransport {
    client: reqwest::Client,
}

impl HttpTransport {
    /// A transport with its own connections. Fails if the trusted certificates cannot be read.
    pub fn new(trust: &TlsTrust) -> Result<HttpTransport, String> {
        HttpTransport::of(HttpTransport::builder(trust)?)
    }

    /// The same for an S3 store, whose responses have a header for each entry of an object's metadata. `proxy`: the URL of a proxy for
    /// HTTPS, which is used for all hosts that `NO_PROXY` does not name.
    pub fn for_store(trust: &TlsTrust, proxy: Option<&str>) -> Result<HttpTransport, String> {
        let builder = HttpTransport::builder(trust)?.http1_max_headers(STORE_HEADERS_MAX);
        let Some(proxy) = proxy else { return HttpTransport::of(builder) };
        // The URL may have a password in it.
        let proxy = reqwest::Proxy::https(proxy).map_err(|_| "HTTPS_PROXY is no URL: write http://HOST:PORT")?;
        HttpTransport::of(builder.proxy(proxy.no_proxy(reqwest::NoProxy::from_env())))
    }

    fn builder(trust: &TlsTrust) -> Result<reqwest::ClientBuilder, String> {
        Ok(reqwest::Client::builder()
            .tls_backend_preconfigured(tls_config(trust)?)
            .http1_only()
            .tcp_nodelay(true)
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .connect_timeout(Duration::from_millis(CONNECT_TIMEOUT_MS))
            .pool_idle_timeout(Duration::from_secs(60)))
    }

    fn of(builder: reqwest::ClientBuilder) -> Result<HttpTransport, String> {
        Ok(HttpTransport { client: builder.build().map_err(|error| error.to_string())? })
    }

    /// As [`Transport::http`], with a body that is sent while it arrives and has `length` bytes. An error in it breaks the request off.
    pub async fn http_stream(
        &self,
        address: &str,
        request: http::Request<BodyStream>,
        length: u64,
    ) -> Result<http::Response<BodyStream>, CallError> {
        let (mut head, body) = request.into_parts();
        head.headers.insert(http::header::CONTENT_LENGTH, length.into());
        self.send(address, head, reqwest::Body::wrap_stream(body), length).await
    }

    async fn send(
        &self,
        address: &str,
        head: http::request::Parts,
        body: reqwest::Body,
        sent: u64,
    ) -> Result<http::Response<BodyStream>, CallError> {
        let path = head.uri.path().to_owned();
        tracing::trace!(target: HTTP_LOG, "{} {address}{path}: {sent} bytes sent", head.method);
        let request =
            self.client.request(head.method, format!("{address}{}", head.uri)).headers(head.headers).body(body);
        let response = request.send().await.map_err(|error| failed(address, &path, &error))?;
        let length = response.headers().get(http::header::CONTENT_LENGTH).and_then(|length| length.to_str().ok());
        let length = length.unwrap_or("unstated");
        tracing::trace!(target: HTTP_LOG, "{address}{path}: {}, length {length}", response.status());
        let mut answer = http::Response::builder().status(response.status());
        if let Some(headers) = answer.headers_mut() {
            headers.clone_from(response.headers());
        }
        let address = address.to_owned();
        let body = response.bytes_stream().map(move |piece| piece.map_err(|error| call_error(&address, &error)));
        Ok(answer.body(body.boxed()).expect("status and headers come from a response"))
    }
}

/// Classifies an error of reqwest. Only the innermost cause is shown: the outer texts repeat the URL, which may carry more than
/// should be logged.
fn call_error(address: &str, error: &reqwest::Error) -> CallError {
    let mut cause: &dyn std::error::Error = error;
    while let Some(inner) = cause.source() {
        cause = inner;
    }
    let (address, reason) = (address.to_owned(), cause.to_string());
    if error.is_connect() || error.is_builder() {
        CallError::Unreachable { address, reason }
    } else {
        CallError::Lost { address, reason }
    }
}

/// [`call_error`], logged.
fn failed(address: &str, path: &str, error: &reqwest::Error) -> CallError {
    let error = call_error(address, error);
    tracing::trace!(target: HTTP_LOG, "{address}{path}: {error}");
    error
}

#[async_trait]
impl Transport for HttpTransport {
    async fn connect(&self, address: &str) -> Result<BoxedIo, CallError> {
        let request = self
            .client
            .get(format!("{address}/v1/frames"))
            .header(http::header::CONNECTION, "upgrade")
            .header(http::header::UPGRADE, "cairn-frames");
        tracing::trace!(target: HTTP_LOG, "{address}/v1/frames: a connection for frames");
        let response = request.send().await.map_err(|error| failed(address, "/v1/frames", &error))?;
        tracing::trace!(target: HTTP_LOG, "{address}/v1/frames: {}", response.status());
        if response.status() != http::StatusCode::SWITCHING_PROTOCOLS {
            let reason = format!("status {} instead of a frame connection", response.status());
            let address = address.to_owned();
            // A proxy or a service mesh answers so for a node that is down.
            return Err(match response.status().is_server_error() {
                true => CallError::Unreachable { address, reason },
                false => CallError::Refused { address, reason },
            });
        }
        let io = response.upgrade().await.map_err(|error| call_error(address, &error))?;
        Ok(Box::new(io))
    }

    async fn http(
        &self,
        address: &str,
        request: http::Request<Bytes>,
    ) -> Result<http::Response<BodyStream>, CallError> {
        let (mut head, body) = request.into_parts();
        let length = body.len() as u64;
        // RFC 9110, 8.6. hyper leaves it out for an empty body, which S3 servers answer with 411.
        if [http::Method::PUT, http::Method::POST].contains(&head.method) {
            head.headers.insert(http::header::CONTENT_LENGTH, length.into());
        }
        self.send(address, head, body.into(), length).await
    }
}
