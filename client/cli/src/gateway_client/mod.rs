//! The way through a gateway's HTTP API, for clients that reach the masters and not the chunkservers: `--direct`.
//!
//! Only file data takes this path; names, rights and manifests still come from the masters. So downloads are checked here, chunk by
//! chunk, against the masters' manifest. A partial chunk has no known hash: there the gateway is trusted. What is sent carries its
//! SHA-256, which the gateway compares before anything is visible.

mod download;
mod link;
mod new_file;
mod resumable;
pub(crate) mod resume_file;
mod retries;
mod sign_in;
mod stream;
mod verified;

pub(crate) use download::FileBody;
pub(crate) use new_file::NewFile;
pub(crate) use resumable::{Piece, UploadProgress, leaving_pieces, piece_bytes};
pub(crate) use sign_in::Provider;
pub(crate) use verified::verified;

use crate::failure::{CONDITION_FAILED, Exit, Failure};
use crate::profile::ConnectionSettings;
use crate::s3_client::S3Body;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cairn_client::{authorization_of, endpoint_transport, keeps_secrets};
use cairn_common::name::FilePath;
use cairn_common::seam::{BodyStream, CallError, Clock as _, HttpTransport, SystemClock, TlsTrust, Transport as _};
use cairn_common::wire::command::Committed;
use futures::StreamExt as _;
use http::{HeaderMap, Method, StatusCode};
use new_file::Headers;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use retries::{Contact, Retries};
use serde::Deserialize;
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;

/// Largest body sent in one request; longer ones are sent in pieces of this size, as a resumable upload.
pub(crate) const PIECE_BYTES: u64 = 16 << 20;
/// Timeout for a response, not counting the time to send the request body, and for a stalled response body.
const PATIENCE: Duration = Duration::from_secs(120);
/// Slowest that a body is sent, in bytes a second.
const PACE_BYTES: u64 = 64 << 10;
/// Bytes that are read of an answer that is no file.
const ANSWER_MAX_BYTES: usize = 1 << 20;

/// The advice when a request that makes a file has no answer.
const MAY_BE_STORED: &str = "what was sent may be stored all the same: see cairn stat, then repeat it";

/// The advice when a connection has broken, or a proxy reaches no gateway.
const MAY_HAVE_RESTARTED: &str = "the gateway may have restarted: repeat the command. cairn doctor looks at everything";

/// A gateway's HTTP API.
pub(crate) struct GatewayClient {
    transport: HttpTransport,
    clock: SystemClock,
    endpoint: String,
    authorization: Option<String>,
    contact: Mutex<Contact>,
    /// Where the uploads of streams are that have neither ended nor been aborted.
    unfinished_streams: Mutex<BTreeSet<String>>,
}

/// What is said about a file that was stored.
#[derive(Default)]
pub(crate) struct StoredFile {
    /// Its native tag.
    pub(crate) etag: String,
    /// Its version.
    pub(crate) version: Option<u64>,
    /// Durable replicas of its least replicated chunk.
    pub(crate) replicas_durable: Option<u8>,
}

impl From<&Committed> for StoredFile {
    fn from(committed: &Committed) -> StoredFile {
        StoredFile {
            etag: committed.tags.native(),
            version: Some(committed.stamp.0),
            replicas_durable: Some(committed.replicas_durable),
        }
    }
}

#[derive(Deserialize)]
struct ProblemBody {
    r#type: Option<String>,
    detail: Option<String>,
    title: Option<String>,
}

impl GatewayClient {
    /// The way that the settings name.
    pub(crate) fn new(settings: &ConnectionSettings) -> Result<GatewayClient, Failure> {
        let Some(endpoint) = &settings.endpoint else {
            let failure = Failure::new(Exit::Usage, "it is not said where the HTTP API is");
            return Err(
                failure.advise("use --endpoint http://HOST:PORT, set CAIRN_ENDPOINT, or write endpoint in the profile")
            );
        };
        let transport = transport(settings).map_err(|reason| Failure::new(Exit::Usage, reason))?;
        let credential = settings.credential.load()?;
        if credential.is_some() && !keeps_secrets(endpoint) {
            let failure = Failure::new(Exit::Usage, format!("the access key's secret is not sent over {endpoint}"));
            return Err(failure
                .advise("it could be read in transit: use the https:// address of the HTTP API, or --direct=always"));
        }
        let authorization = credential.map(|(access, secret)| authorization_of(&access, &secret));
        let endpoint = endpoint.trim_end_matches('/').to_owned();
        Ok(GatewayClient {
            transport,
            clock: SystemClock::new(),
            endpoint,
            authorization,
            contact: Mutex::default(),
            unfinished_streams: Mutex::default(),
        })
    }

    /// Stores a body of at most [`PIECE_BYTES`].
    pub(crate) async fn put(&self, file: &NewFile, body: Bytes) -> Result<StoredFile, Failure> {
        let mut headers = named([("repr-digest", format!("sha-256=:{}:", sha256(&body)))]);
        headers.extend(file.common_headers());
        headers.extend(file.headers()?);
        match self.call(Method::PUT, &target("objects", &file.path), &headers, body).await {
            Err(failure) if failure.advice.as_deref() == Some(MAY_HAVE_RESTARTED) => Err(failure.advise(MAY_BE_STORED)),
            answer => Ok(receipt(answer?.headers())),
        }
    }

    /// Sends a request with the access key, and returns whatever is answered. It has no time limit.
    pub(crate) async fn forward(
        &self,
        request: http::Request<S3Body>,
    ) -> Result<http::Response<BodyStream>, CallError> {
        let (mut head, body) = request.into_parts();
        let authorization = self.authorization.as_deref().and_then(|text| text.parse().ok());
        head.headers.extend(authorization.map(|value: http::HeaderValue| (http::header::AUTHORIZATION, value)));
        match body {
            S3Body::Whole(bytes) => self.transport.http(&self.endpoint, http::Request::from_parts(head, bytes)).await,
            S3Body::Stream(stream, length) => {
                self.transport.http_stream(&self.endpoint, http::Request::from_parts(head, stream), length).await
            }
        }
    }

    /// The answer, if it is a success. While the gateway is gone or busy, a request is [repeated](Retries) if it changes nothing or was not sent.
    async fn call(
        &self,
        method: Method,
        target: &str,
        headers: &Headers,
        body: Bytes,
    ) -> Result<http::Response<BodyStream>, Failure> {
        let patience = PATIENCE + Duration::from_secs(body.len() as u64 / PACE_BYTES);
        let mut retries = Retries::default();
        loop {
            let request = self.request(method.clone(), target, headers, body.clone())?;
            let (mut was_sent, mut is_lasting) = (true, false);
            let exchange = async {
                let answer = self.transport.http(&self.endpoint, request).await;
                was_sent = !answer.as_ref().is_err_and(CallError::nothing_was_sent);
                is_lasting = answer.as_ref().is_ok_and(|answer| answer.status() == StatusCode::INTERNAL_SERVER_ERROR);
                checked(answer).await
            };
            let answer = tokio::select! {
                biased;
                answer = exchange => answer,
                () = self.clock.sleep(patience) => Err(no_answer()),
            };
            match answer {
                Err(failure) if failure.exit == Exit::Network && was_sent && !method.is_safe() => return Err(failure),
                Err(failure) if failure.exit == Exit::Network && !is_lasting => retries.pause(self, failure).await?,
                answer => {
                    *self.contact() = Contact::Answering;
                    return answer;
                }
            }
        }
    }

    fn request<B>(
        &self,
        method: Method,
        target: &str,
        headers: &Headers,
        body: B,
    ) -> Result<http::Request<B>, Failure> {
        let mut request = http::Request::builder().method(method).uri(target);
        for (name, value) in headers {
            // As bytes: metadata may be anything in UTF-8.
            request = request.header(name, value.as_bytes());
        }
        if let Some(authorization) = &self.authorization {
            request = request.header(http::header::AUTHORIZATION, authorization);
        }
        request.body(body).map_err(|error| Failure::new(Exit::Usage, error.to_string()))
    }
}

/// The answer, if it is a success.
async fn checked(answer: Result<http::Response<BodyStream>, CallError>) -> Result<http::Response<BodyStream>, Failure> {
    let answer = answer.map_err(|error| {
        let advice = match error.nothing_was_sent() {
            true => "check --endpoint, and that the gateway runs; cairn doctor looks at everything",
            false => MAY_HAVE_RESTARTED,
        };
        Failure::new(Exit::Network, error.to_string()).advise(advice)
    })?;
    if answer.status().is_success() { Ok(answer) } else { Err(refused(answer).await) }
}

/// The transport to the servers that the settings name. Only the one address of a cluster is reached through `HTTPS_PROXY`.
pub(crate) fn transport(settings: &ConnectionSettings) -> Result<HttpTransport, String> {
    let trust = settings.ca_file.clone().map_or(TlsTrust::System, TlsTrust::File);
    if settings.masters.is_empty() { endpoint_transport(&trust) } else { HttpTransport::new(&trust) }
}

/// The body of an answer that is no file, as far as it arrives and is of a plausible length.
pub(crate) async fn read_short(answer: http::Response<BodyStream>) -> Vec<u8> {
    let (mut body, mut text) = (answer.into_body(), Vec::new());
    while text.len() < ANSWER_MAX_BYTES
        && let Some(Ok(piece)) = body.next().await
    {
        text.extend_from_slice(&piece);
    }
    text
}

fn no_answer() -> Failure {
    Failure::new(Exit::Network, "the HTTP API does not answer").advise(MAY_HAVE_RESTARTED)
}

fn named<const N: usize>(headers: [(&str, String); N]) -> Headers {
    headers.map(|(name, value)| (name.to_owned(), value)).into()
}

/// The path of a file in the API. As a parameter: nothing between here and there folds it.
fn target(kind: &str, path: &FilePath) -> String {
    format!("/v1/{kind}/{}?key={}", path.bucket, utf8_percent_encode(path.key.as_str(), NON_ALPHANUMERIC))
}

fn sha256(bytes: &[u8]) -> String {
    STANDARD.encode(ring::digest::digest(&ring::digest::SHA256, bytes))
}

fn receipt(headers: &HeaderMap) -> StoredFile {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    StoredFile {
        etag: text("etag").unwrap_or_default().trim_matches('"').to_owned(),
        version: text("x-commit").and_then(|text| text.parse().ok()),
        replicas_durable: text("x-replicas-durable").and_then(|text| text.parse().ok()),
    }
}

async fn refused(answer: http::Response<BodyStream>) -> Failure {
    let status = answer.status();
    // By it the request is found in the gateway's log.
    let id = answer.headers().get("x-request-id").and_then(|id| id.to_str().ok());
    let id = id.map(|id| format!(" (request {id})")).unwrap_or_default();
    let text = read_short(answer).await;
    let problem: Option<ProblemBody> = serde_json::from_slice(&text).ok();
    if problem.is_none() && status == StatusCode::PAYLOAD_TOO_LARGE {
        let failure =
            Failure::new(Exit::Unsupported, "a proxy in front of the HTTP API refuses a request of this size");
        return failure.advise("its administrator can lift the limit; in nginx: client_max_body_size 0");
    }
    let kind = problem.as_ref().and_then(|problem| problem.r#type.as_deref()).unwrap_or_default();
    let is_about_key = matches!(kind, "urn:cairn:problem:unauthorized" | "urn:cairn:problem:forbidden");
    let advice = match kind {
        "urn:cairn:problem:precondition-failed" => Some(CONDITION_FAILED.to_owned()),
        // A proxy's own answer.
        _ if problem.is_none() && status.is_server_error() => Some(MAY_HAVE_RESTARTED.to_owned()),
        _ => None,
    };
    let exit = if kind == "urn:cairn:problem:file-damaged" { Exit::Corrupt } else { exit_of(status) };
    let said = problem.and_then(|problem| problem.detail.or(problem.title));
    let said = said.map(|said| format!(": {said}")).unwrap_or_default();
    let message = format!("the HTTP API answers {status}{said}{id}");
    Failure { advice, is_about_key, ..Failure::new(exit, message) }
}

fn exit_of(status: StatusCode) -> Exit {
    match status.as_u16() {
        401 | 403 => Exit::Denied,
        404 => Exit::NotFound,
        409 | 412 | 428 => Exit::Conflict,
        413 | 507 => Exit::NoSpace,
        // 460: a piece was changed on its way.
        408 | 429 | 460 | 500..=599 => Exit::Network,
        _ => Exit::Usage,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_one_parameter_whatever_is_in_it() {
        let path = FilePath::new("abc", "a/../ü +&").unwrap();
        assert_eq!(target("objects", &path), "/v1/objects/abc?key=a%2F%2E%2E%2F%C3%BC%20%2B%26");
    }

    #[test]
    fn secrets_leave_the_machine_over_tls_alone() {
        for kept in
            ["https://node", "https://node:7080", "http://127.0.0.1:7080", "http://localhost:1", "http://[::1]:1"]
        {
            assert!(keeps_secrets(kept), "{kept}");
        }
        for open in
            ["http://node", "http://10.0.0.1:7080", "http://127.0.0.1.example:1", "http://[2001:db8::1]", "node"]
        {
            assert!(!keeps_secrets(open), "{open}");
        }
    }

    #[tokio::test]
    async fn a_refusal_names_the_request() {
        let body: BodyStream = futures::stream::iter([Ok(Bytes::from_static(b"{\"detail\":\"No.\"}"))]).boxed();
        let answer = http::Response::builder().status(403).header("x-request-id", "7f").body(body).unwrap();
        let failure = refused(answer).await;
        assert_eq!(failure.message, "the HTTP API answers 403 Forbidden: No. (request 7f)");
    }

    #[tokio::test]
    async fn a_damaged_file_is_no_trouble_of_the_network() {
        let problem = Bytes::from_static(br#"{"type":"urn:cairn:problem:file-damaged"}"#);
        let body: BodyStream = futures::stream::iter([Ok(problem)]).boxed();
        assert_eq!(refused(http::Response::builder().status(500).body(body).unwrap()).await.exit, Exit::Corrupt);
    }

    #[test]
    fn answers_become_exit_codes() {
        let exit = |status| exit_of(StatusCode::from_u16(status).unwrap());
        assert_eq!((exit(403), exit(404), exit(412)), (Exit::Denied, Exit::NotFound, Exit::Conflict));
        assert_eq!((exit(503), exit(507), exit(400)), (Exit::Network, Exit::NoSpace, Exit::Usage));
    }
}
