//! Accepting connections and serving them until shutdown.

use super::connection_limit::{ConnectionLimiter, ConnectionPermit};
use super::expect_continue::ExpectContinue;
use super::forwarded::{TrustedProxy, client_of, is_trusted, tls_of};
use super::head_timeout::{TimedHeads, Turn};
use super::timed_send::{PauseSwitch, ReaderMayPause, TimedSend};
use super::tls::{CertificateSlot, TlsError, TlsSession};
use super::tls_acceptor::TlsAcceptor;
use crate::limits::{HEADER_TIMEOUT_MS, IDLE_TIMEOUT_MS, STALLED_SEND_MS};
use crate::net::Peer;
use crate::seam::{BoxedIo, Shortage, share_of_open_files};
use axum::response::IntoResponse as _;
use hyper::body::Incoming;
use hyper_util::rt::{TokioIo, TokioTimer};
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::Instant;
use tower::ServiceExt as _;

/// Least time between two warnings of a listener about closed connections.
const QUIET: Duration = Duration::from_secs(60);

/// Returns the router for the next request. Must not block.
pub type ChooseRouter = Arc<dyn Fn() -> axum::Router + Send + Sync>;

/// Bounds of a listener.
#[derive(Clone, Debug)]
pub struct ListenOptions {
    /// Connections at a time; more wait in the kernel's queue.
    pub connections_max: usize,
    /// Of those, connections of one peer (one address; of IPv6, one network of 64 bits); more are closed.
    pub connections_per_peer_max: usize,
    /// Proxies that say in `X-Forwarded-For` whose requests they pass on. Their connections are not counted as those of one peer.
    pub trusted_proxies: Arc<[TrustedProxy]>,
    /// Bytes of a request's head.
    pub head_max_bytes: usize,
    /// Time for a request's head, from its first byte on; for the first one of a connection, from the start.
    pub head_timeout: Duration,
    /// Time that a connection may rest between two requests.
    pub idle_timeout: Duration,
    /// The certificate to show; `None`: plain HTTP.
    pub tls: Option<CertificateSlot>,
}

impl Default for ListenOptions {
    fn default() -> ListenOptions {
        // The three ports of a process together have half of the files, and what it stores the other. Half for one peer: a proxy brings many
        // clients.
        let connections_max = share_of_open_files(6, 4096);
        ListenOptions {
            connections_max,
            connections_per_peer_max: connections_max / 2,
            trusted_proxies: Arc::default(),
            head_max_bytes: 64 << 10,
            head_timeout: Duration::from_millis(HEADER_TIMEOUT_MS),
            idle_timeout: Duration::from_millis(IDLE_TIMEOUT_MS),
            tls: None,
        }
    }
}

/// Signals all servers to finish their current work and stop. Cloned to every task that must know.
#[derive(Clone, Debug)]
pub struct Shutdown {
    phase: Arc<watch::Sender<ShutdownPhase>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ShutdownPhase {
    Running,
    Announced,
    Begun,
}

impl Default for Shutdown {
    fn default() -> Shutdown {
        Shutdown::new()
    }
}

impl Shutdown {
    /// Not begun.
    pub fn new() -> Shutdown {
        Shutdown { phase: Arc::new(watch::Sender::new(ShutdownPhase::Running)) }
    }

    /// Says that it begins soon. Until then everything is served, but each connection ends with its next answer: a client that keeps one
    /// would lose a request if the connection ended while that is on its way.
    pub fn announce(&self) {
        self.reach(ShutdownPhase::Announced);
    }

    /// Begins it.
    pub fn begin(&self) {
        self.reach(ShutdownPhase::Begun);
    }

    fn reach(&self, phase: ShutdownPhase) {
        self.phase.send_modify(|now| *now = phase.max(*now));
    }

    /// Waits until it begins. Cancel-safe.
    pub async fn begun(&self) {
        let mut receiver = self.phase.subscribe();
        let _ = receiver.wait_for(|phase| *phase == ShutdownPhase::Begun).await;
    }

    /// Whether it has begun.
    pub fn has_begun(&self) -> bool {
        *self.phase.borrow() == ShutdownPhase::Begun
    }

    /// Closes the connection after `response` if shutdown is near. An upgraded connection ends on its own.
    fn close(&self, response: &mut axum::response::Response) {
        let becomes_another = response.status() == http::StatusCode::SWITCHING_PROTOCOLS;
        if !becomes_another && *self.phase.borrow() != ShutdownPhase::Running {
            response.headers_mut().insert(http::header::CONNECTION, http::HeaderValue::from_static("close"));
        }
    }
}

/// A connection's slot in its listener. Stored in the extensions of its requests, for work that continues after an upgrade to
/// another protocol.
#[derive(Clone)]
pub(super) struct ConnectionPlace {
    _place: Arc<(OwnedSemaphorePermit, Option<ConnectionPermit>)>,
    /// What the client encrypts with; `None`: nothing, or a proxy knows.
    pub(super) session: Option<TlsSession>,
    pub(super) shutdown: Shutdown,
}

/// A bound port.
#[derive(Debug)]
pub struct Listener {
    listener: TcpListener,
    tls: Option<TlsAcceptor>,
    options: ListenOptions,
}

/// A port that cannot be listened on.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// Its address cannot be bound.
    #[error("cannot listen on {address}: {error}")]
    Bind {
        /// Which.
        address: String,
        /// Why.
        error: io::Error,
    },
    /// Its certificates cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
}

impl Listener {
    /// Binds `address` (`HOST:PORT`; port 0: any free one).
    pub async fn bind(address: &str, options: ListenOptions) -> Result<Listener, ListenError> {
        let tls = options.tls.as_ref().map(TlsAcceptor::new).transpose()?;
        let bound = TcpListener::bind(address).await;
        let listener = bound.map_err(|error| ListenError::Bind { address: address.to_owned(), error })?;
        Ok(Listener { listener, tls, options })
    }

    /// The address that was bound.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// Base URL of this listener, if it is reached under the address it is bound to.
    pub fn base_url(&self) -> io::Result<String> {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        Ok(format!("{scheme}://{}", self.local_addr()?))
    }

    /// Serves `router` until `shutdown` begins, then closes the port and lets running requests finish for at most `grace`.
    pub async fn serve(self, router: axum::Router, shutdown: Shutdown, grace: Duration) {
        self.serve_chosen(Arc::new(move || router.clone()), shutdown, grace).await;
    }

    /// The same for routes that may change, also between two requests of a connection.
    pub async fn serve_chosen(self, routes: ChooseRouter, shutdown: Shutdown, grace: Duration) {
        let Listener { listener, tls, options } = self;
        let permits = Arc::new(Semaphore::new(options.connections_max));
        let peers = ConnectionLimiter::new(options.connections_per_peer_max);
        let mut warned: Option<Instant> = None;
        loop {
            let accepted = tokio::select! {
                biased;
                () = shutdown.begun() => break,
                accepted = listener.accept() => accepted,
            };
            let (stream, address) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    match Shortage::of(&error) {
                        Some(shortage) => shortage.notice(),
                        None => tracing::debug!(%error, "a connection was not accepted"),
                    }
                    // Accepting again immediately would spin.
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    continue;
                }
            };
            let peer = Peer { address: address.ip(), tls: tls.is_some(), tls_version: None };
            let is_proxy = is_trusted(&options.trusted_proxies, peer.address);
            let admitted = if is_proxy { None } else { peers.admit(peer) };
            if admitted.is_none() && !is_proxy {
                if warned.is_none_or(|warned| warned.elapsed() >= QUIET) {
                    warned = Some(Instant::now());
                    tracing::warn!(
                        peer = %peer.address,
                        port = listener.local_addr().map(|address| address.port()).ok(),
                        limit = options.connections_per_peer_max,
                        "one address has too many connections, and further ones are closed. If it is a proxy of a gateway, name it by --trusted-proxy"
                    );
                }
                continue;
            }
            let permit = Arc::clone(&permits).acquire_owned().await.expect("never closed");
            let (routes, shutdown, tls) = (Arc::clone(&routes), shutdown.clone(), tls.clone());
            let options = options.clone();
            let mut place = ConnectionPlace { _place: Arc::new((permit, admitted)), session: None, shutdown };
            tokio::spawn(async move {
                let may_pause = PauseSwitch::default();
                if let Some((io, session, version)) = secure(stream, tls, Arc::clone(&may_pause)).await {
                    place.session = session.filter(|_| !is_proxy);
                    let peer = Peer { tls_version: version.filter(|_| !is_proxy), ..peer };
                    serve_connection((io, may_pause), peer, routes, place, options).await;
                }
            });
        }
        // New clients are refused and try another node; on an open port that is not accepting, they would wait.
        drop(listener);
        let all = u32::try_from(options.connections_max).unwrap_or(u32::MAX);
        if tokio::time::timeout(grace, permits.acquire_many(all)).await.is_err() {
            tracing::info!("connections are still open; they end with the process");
        }
    }
}

async fn secure(
    stream: TcpStream,
    tls: Option<TlsAcceptor>,
    may_pause: PauseSwitch,
) -> Option<(BoxedIo, Option<TlsSession>, Option<&'static str>)> {
    // Without it a small answer on a kept connection waits for the peer's delayed acknowledgement: 40 ms.
    let _ = stream.set_nodelay(true);
    let stream = TimedSend::of(stream, Duration::from_millis(STALLED_SEND_MS), may_pause);
    let Some(tls) = tls else { return Some((Box::new(stream), None, None)) };
    match tokio::time::timeout(Duration::from_millis(HEADER_TIMEOUT_MS), tls.accept(stream)).await {
        Ok(Ok(stream)) => {
            let session = TlsSession::new(stream.get_ref().1);
            let is_old = stream.get_ref().1.protocol_version() == Some(rustls::ProtocolVersion::TLSv1_2);
            Some((Box::new(stream), session, Some(if is_old { "1.2" } else { "1.3" })))
        }
        Ok(Err(error)) => {
            tracing::debug!(%error, "a TLS handshake failed");
            None
        }
        Err(_) => None,
    }
}

async fn serve_connection(
    (io, may_pause): (BoxedIo, PauseSwitch),
    peer: Peer,
    routes: ChooseRouter,
    place: ConnectionPlace,
    options: ListenOptions,
) {
    let shutdown = place.shutdown.clone();
    let turn = Turn::default();
    let io = TimedHeads::new(io, turn.clone(), options.head_timeout);
    let service = hyper::service::service_fn(move |mut request: hyper::Request<Incoming>| {
        let (router, turn, shutdown) = (routes(), turn.clone(), place.shutdown.clone());
        let may_pause = Arc::clone(&may_pause);
        turn.begin();
        let address = client_of(&options.trusted_proxies, peer.address, request.headers());
        let tls = tls_of(&options.trusted_proxies, peer.address, request.headers()).unwrap_or(peer.tls);
        request.extensions_mut().insert(Peer { address, tls, ..peer });
        request.extensions_mut().insert(place.clone());
        async move {
            if head_bytes(&request) > options.head_max_bytes {
                return Ok(turn.end_with(http::StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE.into_response()));
            }
            let (request, unasked) = ExpectContinue::watch(request);
            let Ok(mut response) = router.oneshot(request).await;
            may_pause.store(response.extensions().get::<ReaderMayPause>().is_some(), Ordering::Relaxed);
            unasked.close(&mut response);
            shutdown.close(&mut response);
            Ok::<_, Infallible>(turn.end_with(response))
        }
    });
    // The timeout counts from the end of the answer before, and does nothing without a timer.
    let connection = hyper::server::conn::http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(options.idle_timeout)
        .serve_connection(TokioIo::new(io), service)
        .with_upgrades();
    let mut connection = std::pin::pin!(connection);
    let result = tokio::select! {
        biased;
        result = connection.as_mut() => result,
        () = shutdown.begun() => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = result {
        tracing::debug!(%error, "a connection ended early");
    }
}

fn head_bytes<B>(request: &http::Request<B>) -> usize {
    let headers = request.headers().iter().map(|(name, value)| name.as_str().len() + value.len() + 4);
    request.uri().path_and_query().map_or(0, |path| path.as_str().len()) + headers.sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::routing::{get, put};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::sync::Notify;

    /// Only one test asks for `/slow`.
    static SLOW_BEGUN: Notify = Notify::const_new();

    async fn start(options: ListenOptions) -> (SocketAddr, Shutdown, tokio::task::JoinHandle<()>) {
        let listener = Listener::bind("127.0.0.1:0", options).await.unwrap();
        let address = listener.local_addr().unwrap();
        let shutdown = Shutdown::new();
        let slow = || async {
            SLOW_BEGUN.notify_one();
            tokio::time::sleep(Duration::from_millis(200)).await;
            "slow"
        };
        let router = axum::Router::new().route("/", get(|| async { "hello" })).route("/slow", get(slow));
        let serving = tokio::spawn(listener.serve(router, shutdown.clone(), Duration::from_secs(5)));
        (address, shutdown, serving)
    }

    async fn exchange(address: SocketAddr, request: &str) -> String {
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        answer
    }

    #[tokio::test]
    async fn a_running_request_finishes_when_shutdown_begins() {
        let (address, shutdown, serving) = start(ListenOptions::default()).await;
        let slow = tokio::spawn(exchange_owned(address, "GET /slow HTTP/1.1\r\nhost: x\r\n\r\n"));
        SLOW_BEGUN.notified().await;
        shutdown.begin();
        assert!(slow.await.unwrap().ends_with("slow"));
        serving.await.unwrap();
        assert!(TcpStream::connect(address).await.is_err());
    }

    #[tokio::test]
    async fn a_port_is_closed_while_a_request_still_runs() {
        let listener = Listener::bind("127.0.0.1:0", ListenOptions::default()).await.unwrap();
        let (address, shutdown) = (listener.local_addr().unwrap(), Shutdown::new());
        let (begun, end) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
        let (tells, waits) = (Arc::clone(&begun), Arc::clone(&end));
        let long = move || async move {
            tells.notify_one();
            waits.notified().await;
            "done"
        };
        let router = axum::Router::new().route("/", get(long));
        let serving = tokio::spawn(listener.serve(router, shutdown.clone(), Duration::from_secs(60)));
        let running = tokio::spawn(exchange_owned(address, "GET / HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n"));
        begun.notified().await;
        shutdown.begin();
        let closed = async {
            while TcpStream::connect(address).await.is_ok() {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(10), closed).await.expect("the port stays open");
        end.notify_one();
        assert!(running.await.unwrap().ends_with("done"));
        serving.await.unwrap();
    }

    #[tokio::test]
    async fn kept_connections_end_with_an_answer_before_shutdown_begins() {
        let (address, shutdown, serving) = start(ListenOptions::default()).await;
        let mut kept = TcpStream::connect(address).await.unwrap();
        assert!(ask(&mut kept).await.is_some());
        shutdown.announce();
        assert!(ask(&mut kept).await.is_some(), "it is still served");
        assert_eq!(kept.read(&mut [0]).await.unwrap(), 0, "the connection goes on");
        assert!(ask(&mut TcpStream::connect(address).await.unwrap()).await.is_some(), "a new one is not taken");
        assert!(!shutdown.has_begun() && !serving.is_finished());
        shutdown.begin();
        shutdown.announce();
        assert!(shutdown.has_begun());
        serving.await.unwrap();
    }

    async fn exchange_owned(address: SocketAddr, request: &'static str) -> String {
        exchange(address, request).await
    }

    /// Asks over a connection that stays open; `None`: it was closed.
    async fn ask(stream: &mut TcpStream) -> Option<()> {
        stream.write_all(b"GET / HTTP/1.1\r\nhost: x\r\n\r\n").await.ok()?;
        let mut answer = Vec::new();
        while !answer.ends_with(b"hello") {
            stream.read_buf(&mut answer).await.ok().filter(|read| *read > 0)?;
        }
        Some(())
    }

    #[tokio::test]
    async fn a_peer_with_all_its_connections_gets_no_other_until_one_ends() {
        let options = ListenOptions { connections_per_peer_max: 3, ..Default::default() };
        let (address, _shutdown, _serving) = start(options).await;
        let mut open = Vec::new();
        for _ in 0..3 {
            let mut stream = TcpStream::connect(address).await.unwrap();
            assert!(ask(&mut stream).await.is_some());
            open.push(stream);
        }
        assert!(ask(&mut TcpStream::connect(address).await.unwrap()).await.is_none());
        assert!(ask(&mut open[0]).await.is_some(), "those that are open are served");
        open.pop();
        // The server hears of it in its own time.
        let mut tries = 10_000;
        while ask(&mut TcpStream::connect(address).await.unwrap()).await.is_none() {
            tries -= 1;
            assert!(tries > 0, "what has ended still counts");
        }
    }

    #[tokio::test]
    async fn connections_beyond_the_bound_of_all_wait_until_one_ends() {
        let (address, _shutdown, _serving) = start(ListenOptions { connections_max: 2, ..Default::default() }).await;
        let mut open = [TcpStream::connect(address).await.unwrap(), TcpStream::connect(address).await.unwrap()];
        for stream in &mut open {
            assert!(ask(stream).await.is_some());
        }
        let mut third = TcpStream::connect(address).await.unwrap();
        let mut waiting = std::pin::pin!(ask(&mut third));
        assert!(tokio::time::timeout(Duration::from_millis(200), &mut waiting).await.is_err(), "it was served");
        drop(open);
        assert!(waiting.await.is_some());
    }

    /// Reads what comes until the server closes the connection; how long it took.
    async fn until_closed(stream: &mut TcpStream) -> Duration {
        let began = tokio::time::Instant::now();
        let mut rest = Vec::new();
        let _ = stream.read_to_end(&mut rest).await;
        began.elapsed()
    }

    #[tokio::test]
    async fn connections_rest_between_requests_but_not_within_a_head() {
        let (head, idle) = (Duration::from_millis(300), Duration::from_secs(5));
        let options = ListenOptions { head_timeout: head, idle_timeout: idle, ..Default::default() };
        let (address, _shutdown, _serving) = start(options).await;
        let by_head = |took: Duration| took >= head && took < idle;

        let mut silent = TcpStream::connect(address).await.unwrap();
        assert!(by_head(until_closed(&mut silent).await), "a new connection that says nothing");

        let mut kept = TcpStream::connect(address).await.unwrap();
        for _ in 0..3 {
            assert!(ask(&mut kept).await.is_some(), "as a proxy keeps it");
            tokio::time::sleep(head * 2).await;
        }
        kept.write_all(b"GET / HTT").await.unwrap();
        assert!(by_head(until_closed(&mut kept).await), "a head that has begun");

        let mut resting = TcpStream::connect(address).await.unwrap();
        let asked = tokio::time::Instant::now();
        assert!(ask(&mut resting).await.is_some());
        until_closed(&mut resting).await;
        assert!(asked.elapsed() >= idle, "it is kept for a while, and not for ever");
    }

    #[tokio::test]
    async fn a_trusted_proxy_says_whose_requests_it_passes_on_and_is_not_one_client() {
        for (proxies, told, connections) in [(&["127.0.0.1"][..], "1.2.3.4", 3), (&[], "127.0.0.1", 1)] {
            let trusted_proxies = proxies.iter().map(|proxy| proxy.parse().unwrap()).collect();
            let options = ListenOptions { trusted_proxies, connections_per_peer_max: 1, ..Default::default() };
            let listener = Listener::bind("127.0.0.1:0", options).await.unwrap();
            let address = listener.local_addr().unwrap();
            let whose = |peer: axum::Extension<Peer>| async move { peer.address.to_string() };
            let router = axum::Router::new().route("/", get(whose));
            tokio::spawn(listener.serve(router, Shutdown::new(), Duration::ZERO));
            let (mut open, mut answered) = (Vec::new(), 0);
            for _ in 0..3 {
                let mut stream = TcpStream::connect(address).await.unwrap();
                let request = b"GET / HTTP/1.1\r\nhost: x\r\nx-forwarded-for: 9.9.9.9, 1.2.3.4\r\n\r\n";
                let _ = stream.write_all(request).await;
                let mut answer = Vec::new();
                while !answer.ends_with(told.as_bytes())
                    && stream.read_buf(&mut answer).await.is_ok_and(|read| read > 0)
                {}
                answered += usize::from(answer.ends_with(told.as_bytes()));
                open.push(stream);
            }
            assert_eq!(answered, connections, "{proxies:?}");
        }
    }

    #[tokio::test]
    async fn a_head_that_is_too_large_is_refused() {
        let (address, _shutdown, _serving) = start(ListenOptions { head_max_bytes: 100, ..Default::default() }).await;
        let long = "x".repeat(100);
        let answer = exchange(address, &format!("GET / HTTP/1.1\r\nconnection: close\r\na: {long}\r\n\r\n")).await;
        assert!(answer.starts_with("HTTP/1.1 431"), "{answer}");
    }

    /// Else the first byte of the next request can be taken for it.
    #[tokio::test]
    async fn a_body_that_was_not_asked_for_ends_its_connection() {
        let listener = Listener::bind("127.0.0.1:0", ListenOptions::default()).await.unwrap();
        let address = listener.local_addr().unwrap();
        let router = axum::Router::new()
            .route("/refuse", put(|| async { "refused" }))
            .route("/take", put(|body: String| async move { format!("took {body}") }));
        tokio::spawn(listener.serve(router, Shutdown::new(), Duration::ZERO));
        let head =
            |path| format!("PUT {path} HTTP/1.1\r\nhost: x\r\nexpect: 100-continue\r\ncontent-length: 1\r\n\r\n");

        let refused = exchange(address, &head("/refuse")).await.to_lowercase();
        assert!(refused.contains("\r\nconnection: close\r\n") && refused.ends_with("refused"), "{refused}");

        let mut stream = TcpStream::connect(address).await.unwrap();
        for _ in 0..2 {
            stream.write_all(head("/take").as_bytes()).await.unwrap();
            let mut answer = Vec::new();
            while !answer.ends_with(b"100 Continue\r\n\r\n") {
                assert!(stream.read_buf(&mut answer).await.unwrap() > 0);
            }
            stream.write_all(b"x").await.unwrap();
            while !answer.ends_with(b"took x") {
                assert!(stream.read_buf(&mut answer).await.unwrap() > 0, "the connection goes on");
            }
        }
    }

    #[tokio::test]
    async fn a_contradictory_length_is_refused() {
        let (address, _shutdown, _serving) = start(ListenOptions::default()).await;
        for head in ["content-length: 1\r\ncontent-length: 2", "content-length: +1", "transfer-encoding: xchunked"] {
            let answer = exchange(address, &format!("POST / HTTP/1.1\r\nhost: x\r\n{head}\r\n\r\nab")).await;
            assert!(answer.starts_with("HTTP/1.1 400"), "{head}: {answer}");
        }
    }
}
