//! Authenticates the peer of a connection.
//!
//! The server speaks first: who it is and a challenge. The client answers with its identity and a MAC over both sides' random
//! numbers, under a secret that both know: an access key's, a node's (which masters can derive), or a join token's. The server
//! proves itself in the same way. Nothing secret is sent, nothing can be replayed, and two clusters never talk by mistake.
//! Anonymous clients prove nothing and may do what tokens alone allow.

use crate::auth::{Mac, MacInput, Secret};
use crate::ids::{ClusterId, Generation};
pub use crate::old_names::net_handshake::*;
use crate::seam::{BoxedIo, Random};
use crate::wire::frame::{Frame, FrameError, Kind, Service};
use crate::wire::master::Caller;
use crate::wire::{self, DecodeError};
use arc_swap::ArcSwap;
use async_trait::async_trait;
use bytes::BytesMut;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// The secret that the holder of an access key proves itself with.
pub fn key_secret(secret: &str) -> Secret {
    Secret::new(blake3::derive_key("cairn 2026 access key handshake", secret.as_bytes()))
}

/// An identity and its secret.
#[derive(Clone, Debug)]
pub struct PeerCredential {
    /// Its identity.
    pub identity: Caller,
    /// The shared secret; ignored for `Anonymous`.
    pub secret: Secret,
}

impl PeerCredential {
    /// The anonymous credential.
    pub fn anonymous() -> PeerCredential {
        PeerCredential { identity: Caller::Anonymous, secret: Secret::new([0; 32]) }
    }
}

/// Secrets that can be replaced, or none. Clones share them. While a node's key is rotated it has two, the current and the next: every peer it
/// talks to knows one of them.
#[derive(Clone, Debug, Default)]
pub struct SecretSlot(Arc<ArcSwap<Vec<Secret>>>);

impl SecretSlot {
    /// Replaces them, the newest first.
    pub fn set(&self, secrets: impl IntoIterator<Item = Secret>) {
        self.0.store(Arc::new(secrets.into_iter().collect()));
    }

    /// The newest, if there is one.
    pub fn get(&self) -> Option<Secret> {
        self.0.load().first().cloned()
    }

    /// All of them, the newest first.
    pub fn all(&self) -> Vec<Secret> {
        self.0.load().to_vec()
    }
}

/// First words of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// Its cluster.
    pub cluster: ClusterId,
    /// The generation of it.
    pub generation: Generation,
    challenge: [u8; 16],
}

#[derive(Debug, Serialize, Deserialize)]
struct Auth {
    identity: Caller,
    nonce: [u8; 16],
    mac: Mac,
}

#[derive(Debug, Serialize, Deserialize)]
enum Welcome {
    Accepted(Mac),
    Refused,
    NotNow,
}

/// Why two parties do not talk.
#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    /// The connection broke.
    #[error("the connection broke: {0}")]
    Io(#[from] std::io::Error),
    /// Not our protocol, or not our release.
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// Not our protocol, or not our release.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    /// A frame out of order.
    #[error("the other side does not follow the protocol")]
    Protocol,
    /// Another cluster.
    #[error("it belongs to cluster {found}, not to {expected}")]
    OtherCluster {
        /// Ours.
        expected: ClusterId,
        /// Theirs.
        found: ClusterId,
    },
    /// The server does not accept our identity.
    #[error("it does not accept the access key, node key or join token")]
    Refused,
    /// The server cannot tell now whether it accepts our identity; another one may.
    #[error(transparent)]
    NotNow(#[from] VerifierUnavailable),
    /// The server does not know the secret it should.
    #[error("it could not prove that it belongs to the cluster")]
    ServerNotVerified,
}

/// The caller cannot be authenticated now. This is no refusal: try another master, or try again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it cannot authenticate the caller now")]
pub struct VerifierUnavailable;

/// The secret of an identity; `None`: unknown.
pub type SecretLookup = Result<Option<Secret>, VerifierUnavailable>;

/// Knows the secrets of the peers that may connect.
#[async_trait]
pub trait Verifier: Send + Sync {
    /// What `identity` proves itself with.
    async fn secret_of(&self, identity: &Caller) -> SecretLookup;

    /// Another secret that `identity` may prove itself with, asked for when the first was not the one. Only nodes whose keys are being replaced
    /// have two.
    async fn next_secret_of(&self, _identity: &Caller) -> Option<Secret> {
        None
    }

    /// Whether the access key of this id is gone, or has another secret than the one that a connection proved. It does not wait.
    fn is_replaced(&self, _access: &str, _proved: &Secret) -> bool {
        false
    }

    /// This side's identity.
    fn server(&self) -> (ClusterId, Generation);
}

/// A connection during and after its handshake.
pub struct AuthenticatedStream {
    /// The stream.
    pub io: BoxedIo,
    /// Bytes that were read but belong to later frames.
    pub buffered: BytesMut,
    /// What the client has proved to know.
    pub(super) secret: Secret,
}

/// The client's side. `expected`: the cluster it wants to talk to; `None`: any.
pub async fn connect(
    mut io: BoxedIo,
    random: &dyn Random,
    credential: &PeerCredential,
    expected: Option<ClusterId>,
) -> Result<(AuthenticatedStream, Hello), HandshakeError> {
    let mut buffered = BytesMut::new();
    let hello: Hello = read(&mut io, &mut buffered, Kind::Hello).await?;
    if let Some(expected) = expected.filter(|expected| *expected != hello.cluster) {
        return Err(HandshakeError::OtherCluster { expected, found: hello.cluster });
    }
    let mut nonce = [0; 16];
    random.fill(&mut nonce);
    let mac = credential.secret.mac(&proof("client", &hello, &nonce, &credential.identity));
    write(&mut io, Kind::Auth, &Auth { identity: credential.identity.clone(), nonce, mac }).await?;
    match read(&mut io, &mut buffered, Kind::Welcome).await? {
        Welcome::Refused => Err(HandshakeError::Refused),
        Welcome::NotNow => Err(VerifierUnavailable.into()),
        Welcome::Accepted(mac) => {
            let genuine = mac == credential.secret.mac(&proof("server", &hello, &nonce, &credential.identity));
            if genuine || credential.identity == Caller::Anonymous {
                Ok((AuthenticatedStream { io, buffered, secret: credential.secret.clone() }, hello))
            } else {
                Err(HandshakeError::ServerNotVerified)
            }
        }
    }
}

/// The server's side.
pub async fn accept(
    mut io: BoxedIo,
    random: &dyn Random,
    verifier: &dyn Verifier,
) -> Result<(AuthenticatedStream, Caller), HandshakeError> {
    let (cluster, generation) = verifier.server();
    let mut challenge = [0; 16];
    random.fill(&mut challenge);
    let hello = Hello { cluster, generation, challenge };
    write(&mut io, Kind::Hello, &hello).await?;
    let mut buffered = BytesMut::new();
    let auth: Auth = read(&mut io, &mut buffered, Kind::Auth).await?;
    let anonymous = auth.identity == Caller::Anonymous;
    let known = if anonymous {
        Some(Secret::new([0; 32]))
    } else {
        match verifier.secret_of(&auth.identity).await {
            Ok(known) => known,
            Err(not_now) => {
                write(&mut io, Kind::Welcome, &Welcome::NotNow).await?;
                return Err(not_now.into());
            }
        }
    };
    // An unknown identity costs the same work as a wrong secret.
    let is_known = known.is_some();
    let mut secret = known.unwrap_or_else(|| Secret::random(random));
    let is_proof_of = |secret: &Secret| auth.mac == secret.mac(&proof("client", &hello, &auth.nonce, &auth.identity));
    let mut genuine = is_proof_of(&secret);
    if !genuine
        && !anonymous
        && is_known
        && let Some(next) = verifier.next_secret_of(&auth.identity).await
    {
        (genuine, secret) = (is_proof_of(&next), next);
    }
    if !is_known || !(genuine || anonymous) {
        write(&mut io, Kind::Welcome, &Welcome::Refused).await?;
        return Err(HandshakeError::Refused);
    }
    let mac = secret.mac(&proof("server", &hello, &auth.nonce, &auth.identity));
    write(&mut io, Kind::Welcome, &Welcome::Accepted(mac)).await?;
    Ok((AuthenticatedStream { io, buffered, secret }, auth.identity))
}

fn proof(side: &'static str, hello: &Hello, nonce: &[u8; 16], identity: &Caller) -> MacInput {
    MacInput::new("cairn handshake")
        .field(side.as_bytes())
        .field(&hello.cluster.0)
        .number(u64::from(hello.generation.0))
        .field(&hello.challenge)
        .field(nonce)
        .field(&wire::encode(identity))
}

async fn write<T: Serialize>(io: &mut BoxedIo, kind: Kind, message: &T) -> Result<(), HandshakeError> {
    let mut out = BytesMut::new();
    Frame { kind, service: Service::Connection, call: 0, body: wire::encode(message).into() }.encode(&mut out);
    io.write_all(&out).await?;
    Ok(io.flush().await?)
}

/// Longest frame of a handshake: unauthenticated clients must not make us buffer more.
const HANDSHAKE_FRAME_MAX: usize = 4096;

async fn read<T: serde::de::DeserializeOwned>(
    io: &mut BoxedIo,
    buffered: &mut BytesMut,
    kind: Kind,
) -> Result<T, HandshakeError> {
    loop {
        // Decoding reserves space for all that a header announces.
        if Frame::announced(buffered).is_some_and(|length| length > HANDSHAKE_FRAME_MAX) {
            return Err(HandshakeError::Protocol);
        }
        if let Some(frame) = Frame::decode(buffered)? {
            if frame.kind != kind {
                return Err(HandshakeError::Protocol);
            }
            return Ok(wire::decode(&frame.body)?);
        }
        if buffered.len() > HANDSHAKE_FRAME_MAX {
            return Err(HandshakeError::Protocol);
        }
        if io.read_buf(buffered).await? == 0 {
            return Err(HandshakeError::Io(std::io::ErrorKind::UnexpectedEof.into()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::seam::OsRandom;

    const CLUSTER: ClusterId = ClusterId([1; 16]);

    struct OneKey;

    #[async_trait]
    impl Verifier for OneKey {
        async fn secret_of(&self, identity: &Caller) -> SecretLookup {
            if *identity == Caller::Key("later".to_owned()) {
                return Err(VerifierUnavailable);
            }
            let known = *identity == Caller::Key("AK".to_owned());
            Ok(known.then(|| key_secret("secret")))
        }
        async fn next_secret_of(&self, identity: &Caller) -> Option<Secret> {
            (*identity == Caller::Key("AK".to_owned())).then(|| key_secret("next"))
        }
        fn server(&self) -> (ClusterId, Generation) {
            (CLUSTER, Generation(1))
        }
    }

    async fn meet(
        credential: PeerCredential,
        expected: Option<ClusterId>,
    ) -> (Result<(), HandshakeError>, Result<Caller, HandshakeError>) {
        let (ours, theirs) = tokio::io::duplex(1 << 16);
        let server = async { accept(Box::new(theirs), &OsRandom, &OneKey).await.map(|(_, caller)| caller) };
        let client = async { connect(Box::new(ours), &OsRandom, &credential, expected).await.map(|_| ()) };
        tokio::join!(client, server)
    }

    fn key(access: &str, secret: &str) -> PeerCredential {
        PeerCredential { identity: Caller::Key(access.to_owned()), secret: key_secret(secret) }
    }

    #[tokio::test]
    async fn only_the_holder_of_the_secret_is_let_in() {
        for good in [key("AK", "secret"), key("AK", "next")] {
            let (client, server) = meet(good, Some(CLUSTER)).await;
            assert!(client.is_ok());
            assert_eq!(server.unwrap(), Caller::Key("AK".to_owned()));
        }
        for bad in [key("AK", "Secret"), key("AX", "secret"), key("AX", "next"), key("AK", "")] {
            let (client, server) = meet(bad, None).await;
            assert!(matches!(client, Err(HandshakeError::Refused)));
            assert!(server.is_err());
        }
        let (client, server) = meet(PeerCredential::anonymous(), None).await;
        assert!(client.is_ok());
        assert_eq!(server.unwrap(), Caller::Anonymous);
    }

    #[tokio::test]
    async fn not_to_know_now_is_no_refusal() {
        let (client, server) = meet(key("later", "secret"), None).await;
        assert!(matches!(client, Err(HandshakeError::NotNow(_))));
        assert!(matches!(server, Err(HandshakeError::NotNow(_))));
    }

    #[tokio::test]
    async fn two_clusters_never_talk() {
        let (client, _) = meet(key("AK", "secret"), Some(ClusterId([2; 16]))).await;
        assert!(matches!(client, Err(HandshakeError::OtherCluster { .. })));
    }

    #[tokio::test]
    async fn an_impostor_is_noticed() {
        struct LetsAnyoneIn;
        #[async_trait]
        impl Verifier for LetsAnyoneIn {
            async fn secret_of(&self, _: &Caller) -> SecretLookup {
                Ok(None)
            }
            fn server(&self) -> (ClusterId, Generation) {
                (CLUSTER, Generation(1))
            }
        }
        let (ours, theirs) = tokio::io::duplex(1 << 16);
        let impostor = async move {
            let mut io: BoxedIo = Box::new(theirs);
            let (cluster, generation) = LetsAnyoneIn.server();
            write(&mut io, Kind::Hello, &Hello { cluster, generation, challenge: [0; 16] }).await.unwrap();
            let _: Auth = read(&mut io, &mut BytesMut::new(), Kind::Auth).await.unwrap();
            write(&mut io, Kind::Welcome, &Welcome::Accepted(Mac([0; 16]))).await.unwrap();
            io
        };
        let credential = key("AK", "secret");
        let client = connect(Box::new(ours), &OsRandom, &credential, None);
        let (client, _io) = tokio::join!(client, impostor);
        assert!(matches!(client, Err(HandshakeError::ServerNotVerified)));
    }
}
