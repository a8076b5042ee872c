//! Reaching for a process: does it answer, is its certificate trusted, what time does it have.

use crate::failure::{Exit, Failure};
use bytes::Bytes;
use cairn_common::ids::ClusterId;
use cairn_common::limits::CALL_TIMEOUT_MS;
use cairn_common::net::FrameClient;
use cairn_common::net::handshake::PeerCredential;
use cairn_common::seam::{
    BodyStream, CallError, Clock as _, HttpTransport, OsRandom, SystemClock, TlsTrust, Transport as _,
};
use futures::StreamExt as _;
use http::StatusCode;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

/// Where node ports take the connections of nodes and clients.
const FRAMES: &str = "/v1/frames";
/// Of a reason no more is read.
const REASON_MAX_BYTES: usize = 4096;

/// What answers at an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Service {
    /// The port by which nodes and the client library reach a master or a chunkserver.
    Node,
    /// The native HTTP API.
    HttpApi,
    /// S3; ours or another's.
    S3,
    /// Something else, by the status of its answer.
    Other(StatusCode),
}

impl Service {
    /// What an answer to a request for [`FRAMES`] without a key comes from: there a node port wants to speak frames, whatever its
    /// process is, and an API asks for a key in its own form.
    fn of(answer: &http::Response<BodyStream>) -> Service {
        let kind = answer.headers().get(http::header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
        match kind {
            _ if answer.status() == StatusCode::UPGRADE_REQUIRED => Service::Node,
            Some(kind) if kind.starts_with("application/problem+json") => Service::HttpApi,
            Some(kind) if kind.contains("xml") => Service::S3,
            _ => Service::Other(answer.status()),
        }
    }
}

/// A process that answered.
pub(crate) struct Reached {
    /// How long the answer took.
    pub(crate) took: Duration,
    /// How far its clock is ahead of ours, to a second; `None`: it did not say.
    pub(crate) skew_ms: Option<i64>,
    /// Why it cannot serve, as it says; `None`: it can.
    pub(crate) not_ready: Option<String>,
    /// What it is.
    pub(crate) service: Service,
}

/// Asks processes how they are, over connections of its own.
pub(crate) struct Probe {
    transport: HttpTransport,
    clock: SystemClock,
}

impl Probe {
    /// Trusts the certificates in `ca_file`, or those of the system.
    pub(crate) fn new(ca_file: Option<PathBuf>) -> Result<Probe, Failure> {
        let trust = ca_file.map_or(TlsTrust::System, TlsTrust::File);
        let transport = HttpTransport::new(&trust).map_err(|reason| Failure::new(Exit::Usage, reason))?;
        Ok(Probe { transport, clock: SystemClock::new() })
    }

    /// Asks the process at `url` whether it is ready, and finds out what it is.
    pub(crate) async fn reach(&self, url: &str) -> Result<Reached, Failure> {
        let begun = self.clock.monotonic();
        let answer = self.ask(url, "/readyz").await?;
        let took = self.clock.monotonic().saturating_sub(begun);
        let date = answer.headers().get(http::header::DATE).and_then(|date| date.to_str().ok());
        let skew_ms = date.and_then(|date| skew(date, self.clock.wall_ms()));
        let not_ready = reason(answer).await;
        let service = Service::of(&self.ask(url, FRAMES).await?);
        Ok(Reached { took, skew_ms, not_ready, service })
    }

    /// The cluster that the node at `url` belongs to; `None`: it does not say.
    pub(crate) async fn cluster(&self, url: &str) -> Option<ClusterId> {
        let (transport, clock) = (Arc::new(self.transport.clone()), Arc::new(SystemClock::new()));
        let url = url.trim_end_matches('/').to_owned();
        let node = FrameClient::new(url, transport, clock, Arc::new(OsRandom), PeerCredential::anonymous(), None);
        Some(node.hello().await.ok()?.cluster)
    }

    /// Why the process at `url` cannot serve, as it says itself; `None`: it can, or does not answer.
    pub(crate) async fn not_ready(&self, url: &str) -> Option<String> {
        reason(self.ask(url, "/readyz").await.ok()?).await
    }

    async fn ask(&self, url: &str, path: &str) -> Result<http::Response<BodyStream>, Failure> {
        let request = http::Request::get(path).body(Bytes::new());
        let request = request.map_err(|error| Failure::new(Exit::Other, error.to_string()))?;
        tokio::select! {
            biased;
            answer = self.transport.http(url.trim_end_matches('/'), request) => answer.map_err(|error| unreachable(&error)),
            () = self.clock.sleep(Duration::from_millis(CALL_TIMEOUT_MS)) => {
                let failure = Failure::new(Exit::Network, "it takes the connection and does not answer");
                Err(failure.advise("see whether the process hangs, or what listens on that port"))
            }
        }
    }
}

/// What an answer of `/readyz` says, if it is that the process cannot serve. The S3 API knows no such path, and says so.
async fn reason(answer: http::Response<BodyStream>) -> Option<String> {
    if answer.status() != StatusCode::SERVICE_UNAVAILABLE {
        return None;
    }
    let (mut body, mut text) = (answer.into_body(), Vec::new());
    while text.len() < REASON_MAX_BYTES
        && let Some(Ok(piece)) = body.next().await
    {
        text.extend_from_slice(&piece);
    }
    text.truncate(REASON_MAX_BYTES);
    Some(String::from_utf8_lossy(&text).trim().to_owned())
}

/// How far the time in a `Date` header is ahead of `now_ms`. The header is cut to seconds: half a second is added.
fn skew(date: &str, now_ms: u64) -> Option<i64> {
    let theirs = httpdate::parse_http_date(date).ok()?.duration_since(UNIX_EPOCH).ok()?.as_millis();
    i64::try_from(i128::try_from(theirs).ok()? + 500 - i128::from(now_ms)).ok()
}

/// What to do if a connection failed for `reason`, and that is the server's certificate.
pub(crate) fn certificate_advice(reason: &str) -> Option<&'static str> {
    if !reason.contains("certificate") && !reason.contains("UnknownIssuer") {
        return None;
    }
    Some(match () {
        () if reason.contains("NotValidForName") || reason.contains("not valid for") => {
            "its certificate is for other names: write one of those in the address"
        }
        () if reason.contains("Expired") || reason.contains("NotValidYet") || reason.contains("expired") => {
            "its certificate is out of date, or one of both clocks is wrong: compare them"
        }
        () => {
            "its certificate is not from a trusted issuer: put that of its issuer into the file of CAIRN_CA_FILE or --ca-file. A server's own is \
             by DIR/tls/ca.pem; a proxy in front may have another issuer, and the file may have several. After a change of the cluster key, \
             the file from before no longer fits"
        }
    })
}

fn unreachable(error: &CallError) -> Failure {
    let reason = error.to_string();
    let advice = certificate_advice(&reason).unwrap_or(match () {
        () if reason.contains("InvalidContentType") || reason.contains("corrupt message") => {
            "that port does not speak TLS: write http:// instead of https://"
        }
        () if reason.contains("invalid HTTP version") || reason.contains("parse") => {
            "that port may speak TLS: write https:// instead of http://"
        }
        () if reason.contains("refused") => "nothing listens there: see whether the process runs and the port is right",
        () if reason.contains("dns") || reason.contains("lookup") || reason.contains("resolve") => {
            "the name is not known here: check it, or use an address"
        }
        () => "see whether a firewall is between, and whether the address is one that clients can reach",
    });
    Failure::new(Exit::Network, reason).advise(advice)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_tells_how_far_a_clock_is_off() {
        let now = 1_795_391_999_000;
        assert_eq!(skew("Sun, 22 Nov 2026 23:59:59 GMT", now), Some(500));
        assert_eq!(skew("Sun, 22 Nov 2026 23:59:49 GMT", now), Some(-9_500));
        assert_eq!(skew("yesterday", now), None);
    }

    #[test]
    fn each_service_is_known_by_how_it_answers() {
        let of = |status: u16, kind: Option<&str>| {
            let mut answer = http::Response::builder().status(status);
            if let Some(kind) = kind {
                answer = answer.header("content-type", kind);
            }
            Service::of(&answer.body(futures::StreamExt::boxed(futures::stream::empty())).unwrap())
        };
        assert_eq!(of(426, None), Service::Node);
        assert_eq!(of(401, Some("application/problem+json")), Service::HttpApi);
        assert_eq!(of(400, Some("application/xml")), Service::S3);
        assert_eq!(of(404, Some("text/html")), Service::Other(StatusCode::NOT_FOUND));
        assert_eq!(of(503, None), Service::Other(StatusCode::SERVICE_UNAVAILABLE));
    }

    #[test]
    fn what_cannot_be_reached_comes_with_what_to_do() {
        let said = |reason: &str| {
            let error = CallError::Unreachable { address: "https://n".to_owned(), reason: reason.to_owned() };
            unreachable(&error).advice.unwrap_or_default()
        };
        assert!(said("invalid peer certificate: UnknownIssuer").contains("CAIRN_CA_FILE"));
        assert!(said("invalid peer certificate: certificate not valid for name \"n\"").contains("other names"));
        assert!(said("invalid peer certificate: Expired").contains("clocks"));
        assert!(said("invalid HTTP version parsed").contains("https://"));
        assert!(said("Connection refused (os error 111)").contains("nothing listens"));
        assert!(said("failed to lookup address information").contains("not known"));
    }
}
