//! Reaching a cluster through one address: the HTTP API of any gateway, behind whatever proxy.
//!
//! [`master`] and [`chunks`] are the client's side of [`cairn_common::wire::relay`], and [`serve`] is the gateway's. Everything above them is
//! the same as with direct connections: sessions, chunking, receipts, and the check of every byte that is read.

mod buffers;
mod chunks;
mod master;
mod outage;
mod serve;

pub(crate) use chunks::RelayedChunkserver;

use crate::error::ConnectError;
use crate::options::ClientConfig;
use crate::settings::variable;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use buffers::Buffers;
use bytes::Bytes;
use cairn_common::ids::NodeId;
use cairn_common::limits::FRAME_MAX_BYTES;
use cairn_common::net::{CongestionWindow, WindowBounds};
use cairn_common::seam::{CallError, Clock, HttpTransport, TlsTrust, Transport as _};
use cairn_common::wire::relay::{LOCAL_NODE, MEDIA_TYPE};
use cairn_common::wire::{DecodeError, decode};
use futures::StreamExt as _;
use http::{HeaderValue, StatusCode, header, request};
use outage::Outage;
use serde::de::DeserializeOwned;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{OnceCell, Semaphore};

/// Chunks that are on their way through the relay at a time, however fast the line is.
const TRANSFERS_MAX: usize = 12;
/// Chunks that are asked for without their bytes at a time. On a slow line, receipts would expire if their renewals waited behind transfers.
const TOUCHES_MAX: usize = 12;
/// Other calls at a time. All of these take a connection each, and a gateway that may open 1,024 files allows a peer 85.
const CALLS_MAX: usize = 52;
/// Slowest that one of them may be sent, in bytes a second.
const PACE_BYTES: u64 = 2 << 10;
/// How long an answer that has begun may pause.
const STALL: Duration = Duration::from_secs(60);

/// Whether the bytes of files go directly to and from the chunkservers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DirectMode {
    /// If a chunkserver of the cluster answers within a second, and for as long as that works.
    #[default]
    Auto,
    /// Always; they fail if that does not work.
    Always,
    /// Never.
    Never,
}

/// Whether an access key's secret may be sent to a URL: over TLS, or within this machine.
pub fn keeps_secrets(url: &str) -> bool {
    let Ok(uri) = url.parse::<http::Uri>() else { return false };
    let host = uri.host().unwrap_or_default().trim_start_matches('[').trim_end_matches(']');
    let is_here = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    uri.scheme() == Some(&http::uri::Scheme::HTTPS) || is_here
}

/// The value of the `Authorization` header by which the HTTP API takes an access key. It has the secret: see [`keeps_secrets`].
pub fn authorization_of(access: &str, secret: &str) -> String {
    // In a Bearer token the first dot ends the id.
    if access.contains('.') {
        format!("Basic {}", STANDARD.encode(format!("{access}:{secret}")))
    } else {
        format!("Bearer {access}.{secret}")
    }
}

/// A transport for the one address of a cluster, which heeds `HTTPS_PROXY` and `NO_PROXY`. Fails if the certificates or the proxy's URL
/// cannot be read.
pub fn endpoint_transport(trust: &TlsTrust) -> Result<HttpTransport, String> {
    HttpTransport::for_store(trust, variable("HTTPS_PROXY").or_else(|| variable("https_proxy")).as_deref())
}

/// The relay at one address.
pub(crate) struct Relay {
    url: String,
    authorization: HeaderValue,
    transport: HttpTransport,
    clock: Arc<dyn Clock>,
    transfers: Semaphore,
    /// For the chunks that are sent.
    uplink: CongestionWindow,
    touches: Semaphore,
    calls: Semaphore,
    /// Whether a proxy has refused a chunk for its size.
    is_limited: AtomicBool,
    /// Whether a chunk has reached the gateway that such a proxy usually refuses.
    has_passed_long: AtomicBool,
    mode: DirectMode,
    /// Whether chunks go past the relay now.
    is_bypassed: AtomicBool,
    /// Set when the chunkservers were tried.
    probed: OnceCell<()>,
    /// The chunkserver beside the gateway that has answered a read last.
    local_node: Mutex<Option<NodeId>>,
    outage: Mutex<Outage>,
    buffers: Buffers,
}

/// A call that brought no answer of the relay.
enum RelayError {
    /// The access key is refused.
    Denied,
    /// A proxy does not take a body of this size.
    TooLarge(String),
    /// Nothing was done.
    Unavailable(String),
    /// It may have been done.
    Lost(String),
    /// The same, and the connection broke.
    Broken(String),
}

impl Relay {
    /// Nothing is connected yet.
    pub(crate) fn new(
        url: &str,
        config: &ClientConfig,
        mode: DirectMode,
        clock: Arc<dyn Clock>,
    ) -> Result<Relay, ConnectError> {
        let Some((access, secret)) = &config.access_key else {
            return Err(ConnectError::Config(format!("no access key is given for {url}")));
        };
        if !keeps_secrets(url) {
            let reason =
                format!("the access key's secret is not sent over {url}, where it could be read: use https://");
            return Err(ConnectError::Config(reason));
        }
        let unprintable = |_| ConnectError::Config("the access key or its secret has control characters".to_owned());
        let mut authorization = HeaderValue::from_str(&authorization_of(access, secret)).map_err(unprintable)?;
        authorization.set_sensitive(true);
        Ok(Relay {
            url: url.trim_end_matches('/').to_owned(),
            authorization,
            transport: endpoint_transport(&config.tls).map_err(ConnectError::Config)?,
            outage: Mutex::new(Outage::ended_at(clock.monotonic())),
            clock,
            transfers: Semaphore::new(TRANSFERS_MAX),
            uplink: CongestionWindow::new(WindowBounds::for_chunks(1)),
            touches: Semaphore::new(TOUCHES_MAX),
            calls: Semaphore::new(CALLS_MAX),
            is_limited: AtomicBool::new(false),
            has_passed_long: AtomicBool::new(false),
            mode,
            is_bypassed: AtomicBool::new(mode == DirectMode::Always),
            probed: OnceCell::new(),
            local_node: Mutex::default(),
            buffers: Buffers::default(),
        })
    }

    /// Whether both call the same address with the same access key.
    pub(crate) fn is_same_as(&self, other: &Relay) -> bool {
        self.url == other.url && self.authorization == other.authorization
    }

    /// The chunkserver whose replicas the gateway most likely has at hand.
    pub(crate) fn local_node(&self) -> Option<NodeId> {
        *self.local_node.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether chunks go through the relay now.
    pub(crate) fn carries_chunks(&self) -> bool {
        !self.is_bypassed.load(Ordering::Relaxed)
    }

    /// Whether they ever do.
    pub(crate) fn may_carry_chunks(&self) -> bool {
        self.mode != DirectMode::Always
    }

    /// Decides once whether chunks go past the relay, by whether `reaches` finds a chunkserver. Cancel-safe.
    pub(crate) async fn choose_route(&self, reaches: impl Future<Output = bool>) {
        if self.mode == DirectMode::Auto {
            self.probed.get_or_init(|| async { self.is_bypassed.store(reaches.await, Ordering::Relaxed) }).await;
        }
    }

    /// After a direct transfer has failed: sends all further chunks through the relay, if that is allowed.
    pub(crate) fn fall_back(&self) -> bool {
        if self.mode == DirectMode::Auto {
            self.is_bypassed.store(false, Ordering::Relaxed);
        }
        self.carries_chunks()
    }

    /// Posts `body`, and decodes the answer. `patience`: how long the gateway may work on it. Dropping the future leaves it open whether it does.
    async fn post<T: DeserializeOwned>(
        &self,
        head: request::Builder,
        body: Bytes,
        patience: Duration,
    ) -> Result<T, RelayError> {
        decode(&self.post_for_bytes(head, body, patience).await?).map_err(|error| self.unreadable(&error))
    }

    fn unreadable(&self, error: &DecodeError) -> RelayError {
        RelayError::Lost(format!("the answer of {} cannot be read: {error}", self.url))
    }

    async fn post_for_bytes(
        &self,
        head: request::Builder,
        body: Bytes,
        patience: Duration,
    ) -> Result<Bytes, RelayError> {
        let answer = self.exchange(head, body, patience).await;
        let now = self.clock.monotonic();
        match &answer {
            Err(RelayError::Unavailable(reason) | RelayError::Lost(reason) | RelayError::Broken(reason)) => {
                self.outage().note_failure(reason, now);
            }
            Ok(_) | Err(RelayError::Denied | RelayError::TooLarge(_)) => *self.outage() = Outage::ended_at(now),
        }
        answer
    }

    fn outage(&self) -> MutexGuard<'_, Outage> {
        self.outage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn exchange(&self, head: request::Builder, body: Bytes, patience: Duration) -> Result<Bytes, RelayError> {
        let (url, length) = (&self.url, body.len());
        let request = head.method(http::Method::POST).header(header::AUTHORIZATION, &self.authorization).body(body);
        let request = request.map_err(|error| RelayError::Unavailable(error.to_string()))?;
        let patience = patience + Duration::from_secs(length as u64 / PACE_BYTES);
        let answer = self.within(patience, self.transport.http(url, request)).await??;
        let (status, headers) = (answer.status(), answer.headers());
        let is_of_gateway = headers.contains_key("x-request-id");
        match status {
            StatusCode::OK if headers.get(header::CONTENT_TYPE).is_some_and(|kind| kind == MEDIA_TYPE) => {}
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN if is_of_gateway => return Err(RelayError::Denied),
            StatusCode::PAYLOAD_TOO_LARGE => {
                let reason = format!(
                    "a proxy at {url} refuses a request of {length} bytes; in nginx, raise client_max_body_size"
                );
                return Err(RelayError::TooLarge(reason));
            }
            StatusCode::TOO_MANY_REQUESTS if !is_of_gateway => {
                return Err(RelayError::Lost(format!("{url} answers {status}, by the rate limit of a proxy")));
            }
            // A proxy says so whether or not the gateway has got the request.
            _ if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS => {
                return Err(RelayError::Lost(format!("{url} answers {status}")));
            }
            _ => {
                let moved = headers.get(header::LOCATION).and_then(|to| to.to_str().ok());
                let moved = moved.map_or_else(String::new, |to| format!(" to {to}"));
                let reason = format!("{url} answers {status}{moved}: it is not the HTTP API of Cairn 0.3.0 or later");
                return Err(RelayError::Unavailable(reason));
            }
        }
        if let Some(node) = headers.get(LOCAL_NODE).and_then(|node| node.to_str().ok()?.parse().ok()) {
            *self.local_node.lock().unwrap_or_else(PoisonError::into_inner) = Some(NodeId(node));
        }
        let stated = headers.get(header::CONTENT_LENGTH).and_then(|stated| stated.to_str().ok()?.parse().ok());
        let mut bytes = self.buffers.take(stated.unwrap_or(0).min(FRAME_MAX_BYTES));
        let mut body = answer.into_body();
        while let Some(piece) = self.within(STALL, body.next()).await? {
            bytes.extend_from_slice(&piece.map_err(|error| RelayError::Broken(error.to_string()))?);
            if bytes.len() > FRAME_MAX_BYTES {
                return Err(RelayError::Lost(format!("the answer of {url} is too long")));
            }
        }
        Ok(self.buffers.lend(bytes))
    }

    async fn within<T>(&self, patience: Duration, step: impl Future<Output = T>) -> Result<T, RelayError> {
        tokio::select! {
            biased;
            done = step => Ok(done),
            () = self.clock.sleep(patience) => Err(RelayError::Lost(format!("{} does not answer in time", self.url))),
        }
    }
}

impl From<CallError> for RelayError {
    fn from(error: CallError) -> RelayError {
        if error.nothing_was_sent() {
            RelayError::Unavailable(error.to_string())
        } else {
            RelayError::Broken(error.to_string())
        }
    }
}
