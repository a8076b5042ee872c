//! A client for any S3 store: requests with signed URLs, and responses that are bounded in time and, where they are
//! documents, in size.

mod failure;
mod sigv4;
mod stored;
mod xml;

pub use failure::S3Failure;
pub use sigv4::{EXPIRES_MAX_SECONDS, Endpoint, Request, Signer, encoded_path, encoded_query};
pub use sigv4::{UNRESERVED, UNRESERVED_IN_PATH};
pub use stored::Headers;
pub use stored::{etag_of, is_tagged, kept, length_of, md5_of, parse_etag, part_sizes};
pub use xml::Element;

use bytes::Bytes;
use cairn_common::seam::{BodyStream, CallError, Clock as _, HttpTransport, SystemClock, TlsTrust, Transport as _};
use failure::{refused, told};
use futures::StreamExt as _;
use futures::future::BoxFuture;
use http::{HeaderName, HeaderValue, header};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

/// How long a signed URL is good for, in seconds.
const EXPIRES: u64 = 900;
/// The default timeout for a response.
const PATIENCE: Duration = Duration::from_secs(120);
/// Slowest that a body is sent, in bytes a second.
const PACE_BYTES: u64 = 64 << 10;
/// Bytes of a document that are read: a page of a listing has a thousand keys of up to a thousand characters, each written as up to three.
const DOCUMENT_MAX_BYTES: usize = 16 << 20;
/// Entries of metadata that are sent as headers, of which servers take a hundred. Further ones go into the signed query.
const METADATA_HEADERS_MAX: usize = 64;

/// What the gateway of this process is called in messages.
const OWN: &str = "Cairn";

/// What is no store: an address or certificates that cannot be.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidStore(String);

/// An S3 API. Clones share their connections and their key.
#[derive(Clone)]
pub struct S3Client {
    route: Route,
    clock: Arc<SystemClock>,
    endpoint: Endpoint,
    /// `None`: requests are not signed.
    signer: Option<Arc<RwLock<Signer>>>,
    /// What signatures name instead of the signer's region.
    region: Option<String>,
    /// Whether it may unpack objects for a caller that does not accept gzip, as R2 and Google do.
    may_unpack: bool,
    /// How it is called in messages.
    name: &'static str,
    /// How long an answer may take, besides the sending of the request's body, and how long its own body may stand still.
    patience: Duration,
}

/// How requests get to a store.
#[derive(Clone)]
enum Route {
    Network(HttpTransport),
    /// To the gateway of this process, or through a relay.
    Own(OwnApi),
}

/// Brings a request to Cairn's S3 API otherwise than through its port.
pub type OwnApi = Arc<
    dyn Fn(http::Request<S3Body>) -> BoxFuture<'static, Result<http::Response<BodyStream>, CallError>> + Send + Sync,
>;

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

impl S3Call<'_> {
    /// Whether it asks for an object itself.
    fn reads_object(&self) -> bool {
        let is_plain = self.query.iter().all(|(name, _)| matches!(*name, "versionId" | "partNumber"));
        matches!(self.method, "GET" | "HEAD") && !self.key.is_empty() && is_plain
    }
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

    /// Its length, in bytes.
    pub fn length(&self) -> u64 {
        match self {
            S3Body::Whole(bytes) => bytes.len() as u64,
            S3Body::Stream(_, length) => *length,
        }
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
        let transport = HttpTransport::for_store(trust, None).map_err(InvalidStore)?;
        Ok(S3Client::over(Route::Network(transport), endpoint, signer, name))
    }

    /// The same for a store that is not Cairn's own. It is reached through the proxy in `HTTPS_PROXY`, if there is one.
    pub fn foreign(
        trust: &TlsTrust,
        endpoint: Endpoint,
        signer: Option<Signer>,
        name: &'static str,
    ) -> Result<S3Client, InvalidStore> {
        let variable = |name| std::env::var(name).ok().filter(|url| !url.is_empty() && endpoint.scheme == "https");
        let proxy = variable("https_proxy").or_else(|| variable("HTTPS_PROXY"));
        let transport = HttpTransport::for_store(trust, proxy.as_deref()).map_err(InvalidStore)?;
        Ok(S3Client { may_unpack: true, ..S3Client::over(Route::Network(transport), endpoint, signer, name) })
    }

    /// Cairn's S3 API, reached by `api`.
    pub fn own(api: OwnApi, signer: Signer) -> S3Client {
        let endpoint = Endpoint::parse("http://127.0.0.1").expect("a constant that is an address");
        S3Client::over(Route::Own(api), endpoint, Some(signer), OWN)
    }

    fn over(route: Route, endpoint: Endpoint, signer: Option<Signer>, name: &'static str) -> S3Client {
        let (clock, signer) = (Arc::new(SystemClock::new()), signer.map(|signer| Arc::new(RwLock::new(signer))));
        S3Client { route, clock, endpoint, signer, region: None, may_unpack: false, name, patience: PATIENCE }
    }

    /// The same for who waits no longer than this for an answer, and for each piece of its body.
    pub fn with_patience(self, patience: Duration) -> S3Client {
        S3Client { patience, ..self }
    }

    /// The same for the buckets of another region.
    pub fn in_region(&self, region: &str) -> S3Client {
        S3Client { endpoint: self.endpoint.in_region(region), region: Some(region.to_owned()), ..self.clone() }
    }

    /// The same without a key.
    pub(crate) fn anonymous(&self) -> S3Client {
        S3Client { signer: None, ..self.clone() }
    }

    /// Where it is.
    pub fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// What requests are signed with now.
    pub fn signer(&self) -> Option<Signer> {
        let signer = self.signer.as_ref()?.read().unwrap_or_else(PoisonError::into_inner).clone();
        Some(Signer { region: self.region.clone().unwrap_or(signer.region), ..signer })
    }

    /// Replaces a key that ends, in all clones.
    pub fn renew(&self, signer: Signer) {
        if let Some(own) = &self.signer {
            *own.write().unwrap_or_else(PoisonError::into_inner) = signer;
        }
    }

    /// Sends a request. `Ok`: it succeeded, and the body of its answer is still arriving; one that stands still ends with an error.
    pub async fn send(&self, call: &S3Call<'_>, body: S3Body) -> Result<http::Response<BodyStream>, S3Failure> {
        if self.may_unpack && call.reads_object() {
            let answer =
                self.exchange(self.request(call)?.header(header::ACCEPT_ENCODING, "gzip"), S3Body::none()).await?;
            if !stored::is_packed_on_the_way(answer.headers()) {
                return Ok(answer);
            }
        }
        self.exchange(self.request(call)?, body).await
    }

    fn request(&self, call: &S3Call<'_>) -> Result<http::request::Builder, S3Failure> {
        let path = match (call.bucket, call.key) {
            // In a URL they mean a directory, encoded or not.
            (_, "." | "..") => return Err(S3Failure::wrong("no URL can name an object that is called `.` or `..`")),
            ("", _) => "/".to_owned(),
            (bucket, "") => format!("/{bucket}"),
            (bucket, key) => format!("/{bucket}/{key}"),
        };
        let (mut query, mut headers, mut metadata) = (call.query.to_vec(), Vec::new(), 0);
        for (name, value) in call.headers {
            let is_metadata = name.starts_with("x-amz-meta-");
            metadata += usize::from(is_metadata);
            // nginx drops headers with other characters in their names.
            let is_safe = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
            let may_be_dropped = !is_safe && matches!(self.route, Route::Own(_));
            let place = if is_metadata && (metadata > METADATA_HEADERS_MAX || may_be_dropped) {
                &mut query
            } else {
                &mut headers
            };
            place.push((name.as_str(), value.as_str()));
        }
        let target = match self.signer() {
            Some(signer) => {
                let is_signed = |(name, _): &(&str, &str)| name.starts_with("x-amz-") || *name == "content-md5";
                let signed: Vec<_> = headers.iter().copied().filter(is_signed).collect();
                let request =
                    Request { method: call.method, path: &path, query: &query, headers: &signed, expires: EXPIRES };
                signer.presign(&self.endpoint, &request, self.clock.wall_ms())[self.endpoint.to_string().len()..]
                    .to_owned()
            }
            None => format!("{}?{}", encoded_path(&path), encoded_query(&query)),
        };
        let mut request = http::Request::builder().method(call.method).uri(target);
        for (name, value) in headers {
            let named = HeaderName::from_bytes(name.as_bytes()).ok();
            // Metadata may be anything in UTF-8.
            let (Some(name), Ok(value)) = (named, HeaderValue::from_bytes(value.as_bytes())) else {
                return Err(S3Failure::wrong(format!("{name:?} cannot be sent as a header")));
            };
            request = request.header(name, value);
        }
        Ok(request)
    }

    /// Asks for a document outside of buckets, signed in its headers: so MinIO's administration API wants it.
    pub async fn admin(&self, path: &str, query: &[(&str, &str)]) -> Result<Bytes, S3Failure> {
        let target = format!("{}?{}", encoded_path(path), encoded_query(query));
        let mut request = http::Request::builder().method("GET").uri(target);
        if let Some(signer) = self.signer() {
            for (name, value) in signer.headers(&self.endpoint.host, path, query, self.clock.wall_ms()) {
                request = request.header(name, value);
            }
        }
        whole(self.exchange(request, S3Body::none()).await?.into_body()).await
    }

    /// Sends a form to a Security Token Service at this address, and returns its document.
    pub async fn sts(&self, form: &[(&str, &str)]) -> Result<Element, S3Failure> {
        let form = encoded_query(form);
        let request = http::Request::builder().method("POST").uri("/");
        let mut request = request.header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        if let Some(signer) = self.signer() {
            let (target, now_ms) = (("POST", self.endpoint.host.as_str(), "/"), self.clock.wall_ms());
            for (name, value) in signer.headers_for("sts", target, (&[], form.as_bytes()), now_ms) {
                request = request.header(name, value);
            }
        }
        let text = whole(self.exchange(request, S3Body::Whole(form.into())).await?.into_body()).await?;
        Element::parse(&text).map_err(|reason| S3Failure::wrong(format!("the answer is no XML: {reason}")))
    }

    async fn exchange(
        &self,
        request: http::request::Builder,
        body: S3Body,
    ) -> Result<http::Response<BodyStream>, S3Failure> {
        let address = self.endpoint.to_string();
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
                (Route::Own(api), body) => {
                    api(request.header(header::HOST, &self.endpoint.host).body(body).map_err(wrong)?).await?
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
        if succeeded { Ok(answer) } else { Err(self.own_failure(refused(answer).await)) }
    }

    fn own_failure(&self, mut failure: S3Failure) -> S3Failure {
        failure.name = self.name;
        failure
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
            return Err(self.own_failure(told(500, &document)));
        }
        Ok(document)
    }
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
