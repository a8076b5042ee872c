//! The client side of framed connections.
//!
//! A process that is stopped, or a network that swallows everything, breaks no connection. So a caller that gets nothing for a
//! while pings the peer, which answers whatever else it is doing; if no answer comes, the connection is dropped and all
//! its calls fail immediately, instead of each waiting for its own timeout.

use super::handshake::{self, AuthenticatedStream, HandshakeError, Hello, PeerCredential, SecretSlot};
use super::pipe::{self, PeerActivity, Reader};
use crate::ids::ClusterId;
use crate::limits::{
    CALL_TIMEOUT_MS, CONNECT_TIMEOUT_MS, FRAME_IDLE_MS, FRAME_MAX_BYTES, FRAME_REQUESTS_MAX, SILENCE_MAX_MS, SILENCE_MS,
};
use crate::seam::{CallError, Clock, FastMap, Random, Transport};
use crate::wire::frame::{Frame, Kind, Service};
use crate::wire::master::Caller;
use bytes::Bytes;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::AbortHandle;

/// The longest time for which the answers to earlier calls prolong a call.
const QUEUED_MAX: Duration = Duration::from_secs(30);

/// One persistent connection to one address, opened on first use and reopened after it broke. Shared by reference; calls of
/// many tasks are in flight concurrently.
pub struct FrameClient {
    address: String,
    transport: Arc<dyn Transport>,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
    credential: PeerCredential,
    next_secret: SecretSlot,
    /// Which secret was the right one the last time: 0 is that of the credential.
    last_secret: AtomicUsize,
    cluster: Option<ClusterId>,
    /// Held while connecting, so that one connection is made however many calls wait for it.
    current: tokio::sync::Mutex<Option<Arc<Connection>>>,
    /// When connecting last failed after a wait, on the monotonic clock, and why.
    slow_failure: Mutex<Option<(Duration, String)>>,
    in_flight: Semaphore,
    /// The number of the next call. Pings have 0.
    calls: AtomicU64,
    /// The highest number of a call that got its answer before it was given up.
    answered: Arc<AtomicU64>,
    silence_max: Duration,
    /// Whether anything ever listened at the address.
    reached: AtomicBool,
}

struct Connection {
    sender: mpsc::Sender<Frame>,
    waiting: Mutex<Waiting>,
    hello: Hello,
    pulse: PeerActivity,
    /// How long it may be unresponsive: longer where connecting, which takes several round trips, took long.
    silence_max: Duration,
    /// When it was last used, in milliseconds on the clock.
    used_ms: AtomicU64,
    /// The pulse at which the last ping was sent, plus one.
    asked: AtomicU64,
    /// What reads from it and what writes to it.
    tasks: OnceLock<[AbortHandle; 2]>,
}

/// Calls without an answer yet; `None` once the connection is broken.
type Waiting = Option<FastMap<u64, oneshot::Sender<Bytes>>>;

impl FrameClient {
    /// A client that has not connected yet.
    pub fn new(
        address: String,
        transport: Arc<dyn Transport>,
        clock: Arc<dyn Clock>,
        random: Arc<dyn Random>,
        credential: PeerCredential,
        cluster: Option<ClusterId>,
    ) -> FrameClient {
        let in_flight = Semaphore::new(FRAME_REQUESTS_MAX);
        let current = tokio::sync::Mutex::new(None);
        let silence_max = Duration::from_millis(SILENCE_MAX_MS);
        let next_secret = SecretSlot::default();
        FrameClient {
            address,
            transport,
            clock,
            random,
            credential,
            next_secret,
            last_secret: AtomicUsize::new(0),
            cluster,
            current,
            slow_failure: Mutex::default(),
            in_flight,
            calls: AtomicU64::new(1),
            answered: Arc::default(),
            silence_max,
            reached: AtomicBool::new(false),
        }
    }

    /// The same, giving up a connection after another time without a sign of life.
    pub fn with_silence_max(self, silence_max: Duration) -> FrameClient {
        FrameClient { silence_max, ..self }
    }

    /// The same for a caller whose key may be rotated: if its secret is refused, the next ones are tried.
    pub fn with_next_secret(self, next_secret: SecretSlot) -> FrameClient {
        FrameClient { next_secret, ..self }
    }

    /// Whether anything ever listened at the address.
    pub(super) fn was_reached(&self) -> bool {
        self.reached.load(Ordering::Relaxed)
    }

    /// Base URL of the other side.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Sends a request and waits for its answer, at most [`CALL_TIMEOUT_MS`], and only while the other side shows that it lives.
    /// Dropping the future leaves it open whether the other side acts.
    pub async fn call(&self, service: Service, body: Bytes) -> Result<Bytes, CallError> {
        self.call_within(service, body, Duration::from_millis(CALL_TIMEOUT_MS)).await
    }

    /// The same for a question whose answer may take up to `limit`.
    pub async fn call_within(&self, service: Service, body: Bytes, limit: Duration) -> Result<Bytes, CallError> {
        self.numbered_call(self.calls.fetch_add(1, Ordering::Relaxed), service, body, limit).await
    }

    /// The same for a call that may have to queue behind others on a slow line. `None`: it has waited for `patience` beyond that time, of
    /// which at most [`QUEUED_MAX`] count. The other side may or may not have acted then.
    pub(super) async fn call_in_turn(
        &self,
        service: Service,
        body: Bytes,
        patience: Duration,
    ) -> Result<Option<Bytes>, CallError> {
        let call = self.calls.fetch_add(1, Ordering::Relaxed);
        tokio::select! {
            biased;
            answer = self.numbered_call(call, service, body, Duration::MAX) => answer.map(Some),
            () = self.overdue(call, patience) => Ok(None),
        }
    }

    async fn overdue(&self, call: u64, patience: Duration) {
        let begun = self.clock.monotonic();
        let (mut now, mut deadline, mut answered) = (begun, begun + patience, self.answered.load(Ordering::Relaxed));
        while now < deadline {
            self.clock.sleep((deadline - now).min(Duration::from_millis(SILENCE_MS))).await;
            let before = std::mem::replace(&mut answered, self.answered.load(Ordering::Relaxed));
            // Once a later call is answered, this one has arrived. `now` is the earliest time of the new answers.
            if before < answered && answered < call {
                deadline = now.min(begun + QUEUED_MAX) + patience;
            }
            now = self.clock.monotonic();
        }
    }

    /// Sends a message that wants no answer. `Ok`: it was queued, nothing more.
    pub async fn send(&self, service: Service, body: Bytes) -> Result<(), CallError> {
        let connection = self.connection().await?;
        let frame = Frame { kind: Kind::OneWay, service, call: 0, body };
        connection.sender.send(frame).await.map_err(|_| self.lost("the connection broke"))
    }

    /// Which cluster the other side belongs to.
    pub async fn hello(&self) -> Result<Hello, CallError> {
        Ok(self.connection().await?.hello)
    }

    async fn numbered_call(
        &self,
        call: u64,
        service: Service,
        body: Bytes,
        limit: Duration,
    ) -> Result<Bytes, CallError> {
        let _permit = self.in_flight.acquire().await.expect("never closed");
        let connection = &*self.connection().await?;
        if body.len() > FRAME_MAX_BYTES {
            return Err(self.unreachable(&format!("a request of {} bytes is too long", body.len())));
        }
        let (sender, answer) = oneshot::channel();
        {
            let mut waiting = connection.waiting.lock().unwrap_or_else(PoisonError::into_inner);
            let Some(waiting) = waiting.as_mut() else { return Err(self.unreachable("the connection broke")) };
            waiting.insert(call, sender);
        }
        let _forget = Forget { connection, call };
        let frame = Frame { kind: Kind::Request, service, call, body };
        let exchange = async {
            connection.sender.send(frame).await.map_err(|_| self.lost("the connection broke"))?;
            answer.await.map_err(|_| self.lost("the connection broke"))
        };
        tokio::select! {
            biased;
            answer = exchange => answer,
            error = self.watch(connection, limit) => Err(error),
        }
    }

    /// Returns when a call that begins now should be aborted.
    async fn watch(&self, connection: &Connection, limit: Duration) -> CallError {
        let begun = self.clock.monotonic();
        let (mut pulse, mut heard) = (connection.pulse.now(), begun);
        loop {
            // Not a moment longer than silence is borne: a round of its own would be a quarter more.
            let left = (heard + connection.silence_max).saturating_sub(self.clock.monotonic());
            self.clock.sleep(left.min(Duration::from_millis(SILENCE_MS))).await;
            let (now, beats) = (self.clock.monotonic(), connection.pulse.now());
            if now.saturating_sub(begun) >= limit {
                return self.lost("no answer in time");
            }
            if beats != pulse {
                (pulse, heard) = (beats, now);
            } else if now.saturating_sub(heard) >= connection.silence_max {
                connection.give_up();
                connection.abort(2);
                return self.lost("no sign of life");
            } else {
                connection.ask_for_life(pulse);
            }
        }
    }

    async fn connection(&self) -> Result<Arc<Connection>, CallError> {
        let asked = self.clock.monotonic();
        let mut current = self.current.lock().await;
        let begun = self.clock.monotonic();
        let begun_ms = u64::try_from(begun.as_millis()).unwrap_or(u64::MAX);
        let is_good = |connection: &&Arc<Connection>| {
            // The peer may be about to close an idle, unauthenticated connection.
            let rested_ms = begun_ms.saturating_sub(connection.used_ms.swap(begun_ms, Ordering::Relaxed));
            let is_kept = self.credential.identity != Caller::Anonymous || rested_ms < FRAME_IDLE_MS / 2;
            is_kept && !connection.is_broken()
        };
        if let Some(connection) = current.as_ref().filter(is_good) {
            return Ok(Arc::clone(connection));
        }
        // Calls that have waited for an attempt fail with it, and not one timeout after the other.
        if let Some((when, reason)) = &*self.slow_failure.lock().unwrap_or_else(PoisonError::into_inner)
            && asked < *when
        {
            return Err(self.unreachable(reason));
        }
        let connecting = async {
            let secrets = [vec![self.credential.secret.clone()], self.next_secret.all()].concat();
            let (first, mut tried) = (self.last_secret.load(Ordering::Relaxed), 0);
            loop {
                let place = (first + tried) % secrets.len();
                tried += 1;
                let (identity, secret) = (self.credential.identity.clone(), secrets[place].clone());
                match self.connect(&PeerCredential { identity, secret }).await? {
                    Err(HandshakeError::Refused | HandshakeError::ServerNotVerified) if tried < secrets.len() => {}
                    connected => {
                        self.last_secret.store(place, Ordering::Relaxed);
                        break connected.map_err(|error| self.handshake_error(&error));
                    }
                }
            }
        };
        let connected = tokio::select! {
            biased;
            connected = connecting => connected,
            () = self.clock.sleep(Duration::from_millis(CONNECT_TIMEOUT_MS)) => {
                Err(self.unreachable("connecting took too long"))
            }
        };
        let now = self.clock.monotonic();
        if let Err(CallError::Unreachable { reason, .. }) = &connected
            && now >= begun + Duration::from_millis(SILENCE_MS)
        {
            *self.slow_failure.lock().unwrap_or_else(PoisonError::into_inner) = Some((now, reason.clone()));
        }
        let (handshaken, hello) = connected?;
        let (reader, writer, sender) = pipe::split(handshaken);
        let connection = Arc::new(Connection {
            sender,
            waiting: Mutex::new(Some(FastMap::default())),
            hello,
            pulse: reader.pulse(),
            silence_max: self.silence_max.max(now.saturating_sub(begun) * 2),
            used_ms: AtomicU64::new(begun_ms),
            asked: AtomicU64::new(0),
            tasks: OnceLock::new(),
        });
        let writing = tokio::spawn(writer.run());
        let reading = tokio::spawn(read_answers(reader, Arc::downgrade(&connection), Arc::clone(&self.answered)));
        let _ = connection.tasks.set([reading.abort_handle(), writing.abort_handle()]);
        *current = Some(Arc::clone(&connection));
        Ok(connection)
    }

    async fn connect(
        &self,
        credential: &PeerCredential,
    ) -> Result<Result<(AuthenticatedStream, Hello), HandshakeError>, CallError> {
        let io = self.transport.connect(&self.address).await.map_err(|error| match error {
            // No call was sent yet, so another node may be asked.
            CallError::Lost { address, reason } => CallError::Unreachable { address, reason },
            error => error,
        })?;
        self.reached.store(true, Ordering::Relaxed);
        Ok(handshake::connect(io, self.random.as_ref(), credential, self.cluster).await)
    }

    fn handshake_error(&self, error: &HandshakeError) -> CallError {
        match error {
            HandshakeError::Io(_) | HandshakeError::NotNow(_) => self.unreachable(&error.to_string()),
            // A stranger has taken over the address. A node would take a refusal to mean that it was removed.
            HandshakeError::OtherCluster { .. } if matches!(self.credential.identity, Caller::Node(_)) => {
                self.unreachable(&error.to_string())
            }
            _ => CallError::Refused { address: self.address.clone(), reason: error.to_string() },
        }
    }

    fn unreachable(&self, reason: &str) -> CallError {
        CallError::Unreachable { address: self.address.clone(), reason: reason.to_owned() }
    }

    fn lost(&self, reason: &str) -> CallError {
        CallError::Lost { address: self.address.clone(), reason: reason.to_owned() }
    }
}

impl Connection {
    fn is_broken(&self) -> bool {
        self.sender.is_closed() || self.waiting.lock().unwrap_or_else(PoisonError::into_inner).is_none()
    }

    /// Notifies every waiting caller that the connection is broken.
    fn give_up(&self) {
        // Dropping the senders notifies them.
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner).take();
    }

    /// Ends the reader task, and the writer task if both are to end: queued frames are sent unless the peer stops reading.
    fn abort(&self, tasks: usize) {
        self.tasks.get().into_iter().flatten().take(tasks).for_each(AbortHandle::abort);
    }

    /// Pings the peer, once for each time that something was received. A full queue counts as an unresponsive peer.
    fn ask_for_life(&self, pulse: u64) {
        if self.asked.swap(pulse + 1, Ordering::Relaxed) != pulse + 1 {
            let frame = Frame { kind: Kind::Request, service: Service::Connection, call: 0, body: Bytes::new() };
            let _ = self.sender.try_send(frame);
        }
    }
}

impl Drop for Connection {
    // A stopped peer would never close the stream.
    fn drop(&mut self) {
        self.abort(1);
    }
}

/// Takes a call off the list when its caller is gone, answered or not.
struct Forget<'a> {
    connection: &'a Connection,
    call: u64,
}

impl Drop for Forget<'_> {
    fn drop(&mut self) {
        let mut waiting = self.connection.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(waiting) = waiting.as_mut() {
            waiting.remove(&self.call);
        }
    }
}

async fn read_answers(mut reader: Reader, connection: std::sync::Weak<Connection>, answered: Arc<AtomicU64>) {
    let ended = loop {
        let frame = match reader.next().await {
            Ok(Some(frame)) => frame,
            Ok(None) => break None,
            Err(error) => break Some(error),
        };
        let Some(connection) = connection.upgrade() else { return };
        let mut waiting = connection.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let caller = waiting.as_mut().and_then(|waiting| waiting.remove(&frame.call));
        if let (Some(caller), Kind::Answer) = (caller, frame.kind) {
            answered.fetch_max(frame.call, Ordering::Relaxed);
            // The caller may have given up.
            let _ = caller.send(frame.body);
        }
    };
    if let Some(error) = ended {
        tracing::debug!(%error, "a frame connection broke");
    }
    if let Some(connection) = connection.upgrade() {
        connection.give_up();
    }
}
