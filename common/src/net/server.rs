//! The server side of framed connections.

use super::handshake::{self, HandshakeError, Verifier};
use super::pipe;
use crate::auth::Secret;
use crate::limits::{ANONYMOUS_FRAME_MAX_BYTES, FRAME_IDLE_MS, FRAME_MAX_BYTES, FRAME_REQUESTS_MAX, HEADER_TIMEOUT_MS};
use crate::policy::ConditionKey;
use crate::seam::{BoxedIo, Clock, Random};
use crate::wire::frame::{Frame, Kind, Service};
use crate::wire::master::Caller;
use async_trait::async_trait;
use bytes::Bytes;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// Where a connection comes from; in the extensions of every request that came over it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The client's address: that of the connection, or what a trusted proxy says.
    pub address: IpAddr,
    /// Whether the connection is encrypted.
    pub tls: bool,
    /// By which version of TLS, `1.2` or `1.3`, if that ends here and not at a proxy.
    pub tls_version: Option<&'static str>,
}

impl Peer {
    /// What counts as one client for per-client limits: the holder of one IPv6 address has the 2^64 around it.
    pub fn network(self) -> IpAddr {
        match self.address.to_canonical() {
            IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
            address => address,
        }
    }

    /// What policies can test about it.
    pub fn facts(self) -> Vec<(ConditionKey, String)> {
        let always =
            [(ConditionKey::SourceIp, self.address.to_string()), (ConditionKey::SecureTransport, self.tls.to_string())];
        always
            .into_iter()
            .chain(self.tls_version.map(|version| (ConditionKey::TlsVersion, version.to_owned())))
            .collect()
    }
}

/// Answers requests that came in frames.
#[async_trait]
pub trait FrameHandler: Send + Sync + 'static {
    /// The answer to a request of `caller`, whose connection comes from `peer`. `None`: the request was none of this service's, and
    /// gets no answer. Its caller waits for its whole time limit.
    async fn request(&self, caller: &Caller, peer: Option<Peer>, service: Service, body: Bytes) -> Option<Bytes>;

    /// Takes a message that wants no answer. `None` ends the connection.
    async fn message(&self, caller: &Caller, service: Service, body: Bytes) -> Option<()>;
}

/// For how long a connection's secret is taken to be that of its key.
const PROOF_AGE_MAX: Duration = Duration::from_secs(1);

/// The secret that a connection was opened with. A connection outlasts its key, and must not get the rights of a later one of the same id.
struct Proof {
    secret: Secret,
    /// When it last was the right one.
    checked: Duration,
}

impl Proof {
    /// Who the peer counts as now.
    fn caller(&mut self, opener: &Arc<Caller>, clock: &dyn Clock, verifier: &dyn Verifier) -> Arc<Caller> {
        if let Caller::Key(access) = &**opener {
            let now = clock.monotonic();
            if now.saturating_sub(self.checked) >= PROOF_AGE_MAX {
                if verifier.is_replaced(access, &self.secret) {
                    return Arc::new(Caller::Anonymous);
                }
                self.checked = now;
            }
        }
        Arc::clone(opener)
    }
}

/// Serves one connection, from `peer` if that is known, until it ends. Requests are answered as they are done, not in order; at most
/// [`FRAME_REQUESTS_MAX`] are worked on at a time, then nothing more is read. Clients that have proved nothing get small frames, and no time
/// to rest.
pub async fn serve(
    io: BoxedIo,
    peer: Option<Peer>,
    clock: &dyn Clock,
    random: &dyn Random,
    verifier: &dyn Verifier,
    handler: Arc<dyn FrameHandler>,
) -> Result<(), HandshakeError> {
    let (handshaken, caller) = tokio::select! {
        biased;
        accepted = handshake::accept(io, random, verifier) => accepted?,
        () = clock.sleep(Duration::from_millis(HEADER_TIMEOUT_MS)) => {
            return Err(HandshakeError::Io(io::ErrorKind::TimedOut.into()));
        }
    };
    let mut proof = Proof { secret: handshaken.secret.clone(), checked: clock.monotonic() };
    let (mut reader, writer, sender) = pipe::split(handshaken);
    let writing = tokio::spawn(writer.run());
    let caller = Arc::new(caller);
    let permits = Arc::new(Semaphore::new(FRAME_REQUESTS_MAX));
    let is_anonymous = *caller == Caller::Anonymous;
    if is_anonymous {
        reader.set_frame_max(ANONYMOUS_FRAME_MAX_BYTES);
    }
    let pause = Duration::from_millis(FRAME_IDLE_MS);
    let (mut look, mut frames, mut begun_bytes) = (clock.sleep(pause), 0_u64, 0);
    let result = loop {
        let read = tokio::select! {
            biased;
            read = reader.next() => read,
            () = &mut look => {
                let is_idle = is_anonymous && frames == 0 && permits.available_permits() == FRAME_REQUESTS_MAX;
                let is_stalled = begun_bytes > 0 && reader.begun_bytes() == begun_bytes;
                if is_idle || is_stalled {
                    break Err(HandshakeError::Io(io::ErrorKind::TimedOut.into()));
                }
                (look, frames, begun_bytes) = (clock.sleep(pause), 0, reader.begun_bytes());
                continue;
            }
        };
        let frame = match read {
            Ok(Some(frame)) => frame,
            Ok(None) => break Ok(()),
            Err(error) => break Err(HandshakeError::Io(error)),
        };
        (frames, begun_bytes) = (frames + 1, 0);
        match frame.kind {
            // A sign of life is wanted. If frames wait to be written, those are the sign.
            Kind::Request if frame.service == Service::Connection => {
                let _ = sender.try_send(Frame { kind: Kind::Answer, body: Bytes::new(), ..frame });
            }
            Kind::Request => {
                let permit = Arc::clone(&permits).acquire_owned().await.expect("never closed");
                let (handler, caller, sender) =
                    (Arc::clone(&handler), proof.caller(&caller, clock, verifier), sender.clone());
                tokio::spawn(async move {
                    if let Some(body) = handler.request(&caller, peer, frame.service, frame.body).await {
                        assert!(body.len() <= FRAME_MAX_BYTES, "an answer of {} bytes", body.len());
                        let answer = Frame { kind: Kind::Answer, service: frame.service, call: frame.call, body };
                        // The connection may be gone; the caller then notices that itself.
                        let _ = sender.send(answer).await;
                    }
                    drop(permit);
                });
            }
            Kind::OneWay => {
                if handler.message(&caller, frame.service, frame.body).await.is_none() {
                    break Err(HandshakeError::Protocol);
                }
            }
            Kind::Hello | Kind::Auth | Kind::Welcome | Kind::Answer => break Err(HandshakeError::Protocol),
        }
        if writing.is_finished() {
            break Ok(());
        }
    };
    drop(sender);
    result
}

#[cfg(test)]
mod tests {
    use super::super::FrameClient;
    use super::super::handshake::{AuthenticatedStream, PeerCredential, SecretLookup, key_secret};
    use super::super::testing::{QuickClock, StoppableServer};
    use super::*;
    use crate::ids::{ClusterId, Generation};
    use crate::limits::{CALL_TIMEOUT_MS, CONNECT_TIMEOUT_MS, SILENCE_MAX_MS};
    use crate::seam::{CallError, OsRandom, SystemClock, Transport};
    use bytes::BytesMut;
    use tokio::io::AsyncWriteExt as _;

    struct Echo;

    #[async_trait]
    impl FrameHandler for Echo {
        async fn request(&self, _: &Caller, _: Option<Peer>, _: Service, body: Bytes) -> Option<Bytes> {
            match &body[..] {
                b"slow" => tokio::time::sleep(Duration::from_millis(50)).await,
                b"silent" => return None,
                b"never" => std::future::pending().await,
                _ => {}
            }
            Some(body)
        }
        async fn message(&self, _: &Caller, _: Service, _: Bytes) -> Option<()> {
            None
        }
    }

    fn client() -> Arc<FrameClient> {
        let (clock, random) = (Arc::new(SystemClock::new()), Arc::new(OsRandom));
        let server = Arc::new(StoppableServer::new(Arc::new(Echo)));
        Arc::new(FrameClient::new("memory".into(), server, clock, random, PeerCredential::anonymous(), None))
    }

    #[tokio::test]
    async fn answers_find_their_callers_in_any_order() {
        let client = client();
        let slow = client.call(Service::Master, Bytes::from_static(b"slow"));
        let fast = async {
            for n in 0..100u8 {
                assert_eq!(client.call(Service::Chunk, vec![n; 10].into()).await.unwrap(), vec![n; 10]);
            }
        };
        let (slow, ()) = tokio::join!(slow, fast);
        assert_eq!(slow.unwrap(), &b"slow"[..]);
    }

    #[tokio::test]
    async fn a_broken_connection_fails_its_calls_as_lost_and_is_made_again() {
        let client = client();
        let pending = client.call(Service::Master, Bytes::from_static(b"silent"));
        let breaking = async {
            client.call(Service::Master, Bytes::from_static(b"x")).await.unwrap();
            client.send(Service::Master, Bytes::from_static(b"the handler ends the connection")).await.unwrap();
        };
        let (pending, ()) = tokio::join!(pending, breaking);
        assert!(matches!(pending, Err(CallError::Lost { .. })));
        assert_eq!(client.call(Service::Master, Bytes::from_static(b"again")).await.unwrap(), &b"again"[..]);
    }

    /// An anonymous connection, or that of a key holder, to a server on whose clock time passes quickly.
    async fn accepted(identity: Caller) -> (AuthenticatedStream, tokio::task::JoinHandle<Result<(), HandshakeError>>) {
        struct AnyKey;
        #[async_trait]
        impl Verifier for AnyKey {
            async fn secret_of(&self, _: &Caller) -> SecretLookup {
                Ok(Some(key_secret("secret")))
            }
            fn server(&self) -> (ClusterId, Generation) {
                (ClusterId([1; 16]), Generation(1))
            }
        }
        let (ours, theirs) = tokio::io::duplex(1 << 16);
        let serving = tokio::spawn(async move {
            serve(Box::new(theirs), None, &QuickClock::default(), &OsRandom, &AnyKey, Arc::new(Echo)).await
        });
        let credential = PeerCredential { identity, secret: key_secret("secret") };
        let (connection, _) = handshake::connect(Box::new(ours), &OsRandom, &credential, None).await.unwrap();
        (connection, serving)
    }

    fn begun_frame(length: usize) -> BytesMut {
        let body = vec![0; length].into();
        let mut frame = BytesMut::new();
        Frame { kind: Kind::Request, service: Service::Master, call: 1, body }.encode(&mut frame);
        frame.truncate(1000);
        frame
    }

    #[tokio::test]
    async fn a_client_without_credentials_holds_no_connection_by_silence_or_a_long_frame() {
        let (_silent, serving) = accepted(Caller::Anonymous).await;
        assert!(
            matches!(serving.await.unwrap(), Err(HandshakeError::Io(error)) if error.kind() == io::ErrorKind::TimedOut)
        );
        let (mut connection, serving) = accepted(Caller::Anonymous).await;
        connection.io.write_all(&begun_frame(ANONYMOUS_FRAME_MAX_BYTES + 1)).await.unwrap();
        let refused = serving.await.unwrap();
        assert!(matches!(refused, Err(HandshakeError::Io(error)) if error.kind() == io::ErrorKind::InvalidData));
    }

    #[tokio::test]
    async fn the_holder_of_a_key_may_rest_but_not_in_the_middle_of_a_frame() {
        let (mut connection, serving) = accepted(Caller::Key("AK".to_owned())).await;
        for _ in 0..10_000 {
            tokio::task::yield_now().await;
        }
        assert!(!serving.is_finished());
        connection.io.write_all(&begun_frame(1 << 20)).await.unwrap();
        assert!(
            matches!(serving.await.unwrap(), Err(HandshakeError::Io(error)) if error.kind() == io::ErrorKind::TimedOut)
        );
    }

    /// How long a call takes that is not answered, and why it ended.
    async fn unanswered(stopped: bool) -> (u64, String) {
        let clock = Arc::new(QuickClock::default());
        let server = Arc::new(StoppableServer::new(Arc::new(Echo)));
        let random = Arc::new(OsRandom);
        let (transport, time) = (Arc::clone(&server) as Arc<dyn Transport>, Arc::clone(&clock) as Arc<dyn Clock>);
        let client = FrameClient::new("memory".into(), transport, time, random, PeerCredential::anonymous(), None);
        client.call(Service::Master, Bytes::from_static(b"x")).await.unwrap();
        if stopped {
            server.stop();
        }
        let before = clock.monotonic();
        let error = client.call(Service::Master, Bytes::from_static(b"never")).await.unwrap_err();
        assert!(!error.nothing_was_sent(), "{error}");
        ((clock.monotonic() - before).as_millis() as u64, error.to_string())
    }

    #[tokio::test]
    async fn a_side_that_is_stopped_is_given_up_and_one_that_is_slow_is_waited_for() {
        let (took_ms, why) = unanswered(true).await;
        assert!((SILENCE_MAX_MS..SILENCE_MAX_MS + 1000).contains(&took_ms), "{took_ms} ms: {why}");
        let (took_ms, why) = unanswered(false).await;
        assert!(took_ms >= CALL_TIMEOUT_MS, "{took_ms} ms: {why}");
    }

    /// Answers a request after as many half seconds as its first byte says.
    struct Delays(QuickClock);

    #[async_trait]
    impl FrameHandler for Delays {
        async fn request(&self, _: &Caller, _: Option<Peer>, _: Service, body: Bytes) -> Option<Bytes> {
            self.0.sleep(Duration::from_millis(500) * u32::from(body[0])).await;
            Some(body)
        }
        async fn message(&self, _: &Caller, _: Service, _: Bytes) -> Option<()> {
            None
        }
    }

    fn client_of_delays() -> (FrameClient, QuickClock) {
        let (clock, random) = (QuickClock::default(), Arc::new(OsRandom));
        let server = Arc::new(StoppableServer::new(Arc::new(Delays(clock.clone()))));
        let time = Arc::new(clock.clone());
        (FrameClient::new("memory".into(), server, time, random, PeerCredential::anonymous(), None), clock)
    }

    /// For calls that begin together with a patience of two seconds: after how many milliseconds each was given up, if it was.
    async fn given_up(delays: &[u8]) -> Vec<Option<u64>> {
        let (client, clock) = client_of_delays();
        let calls = delays.iter().map(async |delay| {
            let answer = client.call_in_turn(Service::Master, vec![*delay].into(), Duration::from_secs(2)).await;
            answer.unwrap().is_none().then(|| clock.wall_ms())
        });
        futures::future::join_all(calls).await
    }

    #[tokio::test]
    async fn a_call_waits_while_earlier_ones_are_answered_and_no_longer() {
        assert_eq!(given_up(&[2, 4, 6, 8]).await, [None; 4]);
        assert_eq!(given_up(&[200, 200]).await, [Some(2_000); 2]);
        let behind = given_up(&[2, 4, 200]).await;
        assert!(matches!(behind[..], [None, None, Some(3_500..=4_250)]), "{behind:?}");
        assert_eq!(given_up(&[200, 3]).await, [Some(2_000), None], "it was overtaken");
        let long_queue = given_up(&Vec::from_iter((1..=34).map(|place| 2 * place))).await;
        assert_eq!((long_queue[29], long_queue[33]), (None, Some(32_000)));
    }

    #[tokio::test]
    async fn the_answer_to_a_call_that_was_given_up_prolongs_no_other() {
        let (client, clock) = client_of_delays();
        let call = |delay: u8| client.call_in_turn(Service::Master, vec![delay].into(), Duration::from_secs(2));
        assert_eq!((call(6).await, call(200).await), (Ok(None), Ok(None)));
        assert_eq!(clock.wall_ms(), 4_000);
    }

    #[tokio::test]
    async fn calls_that_wait_for_one_connection_time_out_together() {
        let (server, clock) = (Arc::new(StoppableServer::new(Arc::new(Echo))), Arc::new(QuickClock::default()));
        server.stop();
        let client = FrameClient::new(
            "memory".into(),
            server,
            Arc::clone(&clock) as Arc<_>,
            Arc::new(OsRandom),
            PeerCredential::anonymous(),
            None,
        );
        let answers = futures::future::join_all((0..8).map(|_| client.call(Service::Chunk, Bytes::new()))).await;
        assert!(answers.iter().all(|answer| matches!(answer, Err(CallError::Unreachable { .. }))), "{answers:?}");
        assert_eq!(clock.wall_ms(), CONNECT_TIMEOUT_MS);
    }
}
