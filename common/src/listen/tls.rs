//! Certificates of a listener, which can be replaced while it serves.

use super::server::ConnectionPlace;
use crate::seam::{crypto_provider, is_authority};
use crate::text::read_text;
use arc_swap::ArcSwapOption;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, ServerConfig};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// The year 10000: no certificate can expire later.
const AFTER_ALL_MS: u64 = 253_402_300_800_000;

/// A certificate chain and its key, as PEM files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// The chain, leaf first.
    pub certificate: PathBuf,
    /// Its key; must not be readable for group or others.
    pub key: PathBuf,
}

/// Certificates that cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {reason}")]
pub struct TlsError {
    path: String,
    reason: String,
}

/// What a connection is encrypted with, in the words of access logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TlsSession {
    /// `TLSv1.3`.
    pub version: &'static str,
    /// As OpenSSL calls it.
    pub cipher: &'static str,
}

impl TlsSession {
    /// What was agreed on. Of suites that are newer than this, nothing is said.
    pub(super) fn new(connection: &rustls::ServerConnection) -> Option<TlsSession> {
        use rustls::CipherSuite as C;
        let cipher = match connection.negotiated_cipher_suite()?.suite() {
            C::TLS13_AES_128_GCM_SHA256 => "TLS_AES_128_GCM_SHA256",
            C::TLS13_AES_256_GCM_SHA384 => "TLS_AES_256_GCM_SHA384",
            C::TLS13_CHACHA20_POLY1305_SHA256 => "TLS_CHACHA20_POLY1305_SHA256",
            C::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256 => "ECDHE-ECDSA-AES128-GCM-SHA256",
            C::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384 => "ECDHE-ECDSA-AES256-GCM-SHA384",
            C::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256 => "ECDHE-ECDSA-CHACHA20-POLY1305",
            C::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 => "ECDHE-RSA-AES128-GCM-SHA256",
            C::TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384 => "ECDHE-RSA-AES256-GCM-SHA384",
            C::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256 => "ECDHE-RSA-CHACHA20-POLY1305",
            _ => return None,
        };
        let is_13 = connection.protocol_version()? == rustls::ProtocolVersion::TLSv1_3;
        Some(TlsSession { version: if is_13 { "TLSv1.3" } else { "TLSv1.2" }, cipher })
    }

    /// That of the connection that a request came over; `None`: it is not encrypted, or a proxy came between.
    pub fn of(extensions: &http::Extensions) -> Option<TlsSession> {
        extensions.get::<ConnectionPlace>()?.session
    }
}

/// A certificate chain and its key, checked to belong together.
#[derive(Clone, Debug)]
pub struct Certificate(Arc<CertifiedKey>);

impl Certificate {
    /// From a chain in PEM, leaf first, and a key.
    pub fn new(chain_pem: &[u8], key: PrivateKeyDer<'static>) -> Result<Certificate, String> {
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(chain_pem).collect();
        let chain = chain.map_err(|error| error.to_string())?;
        if chain.is_empty() {
            return Err("there is no certificate in it".to_owned());
        }
        let certified = CertifiedKey::from_der(chain, key, &crypto_provider()).map_err(|error| error.to_string())?;
        Ok(Certificate(Arc::new(certified)))
    }

    /// Whether it is the certificate of an authority (`CA:TRUE`), as `openssl req -x509` makes them. Many programs take such a one for a server's
    /// only if they were configured to trust exactly it, and some never.
    pub fn is_authority(&self, now_ms: u64) -> bool {
        let Some(leaf) = self.0.cert.first() else { return false };
        self.check(std::slice::from_ref(leaf), ServerName::from(Ipv4Addr::LOCALHOST), now_ms)
            .is_some_and(|checked| checked.is_err_and(|error| is_authority(&error)))
    }

    /// When it expires, in milliseconds since 1970; `None`: that is not known.
    pub fn expires_ms(&self) -> Option<u64> {
        let leaf = self.0.cert.first()?;
        // A check after expiry reports when it expired.
        let checked = self.check(std::slice::from_ref(leaf), ServerName::from(Ipv4Addr::LOCALHOST), AFTER_ALL_MS)?;
        match checked.err()? {
            rustls::Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. }) => {
                not_after.as_secs().checked_mul(1000)
            }
            _ => None,
        }
    }

    /// Those of `names` that it is not for; all, if none of the authorities issued it or it has expired.
    pub fn missing(&self, names: &[String], authorities_pem: &[u8], now_ms: u64) -> Vec<String> {
        let authorities: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(authorities_pem).collect();
        let authorities = authorities.unwrap_or_default();
        let is_for = |name: &String| {
            // A wildcard matches one label of a name.
            let name = ServerName::try_from(name.replacen('*', "any", 1)).ok()?;
            self.check(&authorities, name, now_ms)?.ok()
        };
        names.iter().filter(|name| is_for(name).is_none()).cloned().collect()
    }

    /// Whether clients that trust these certificates accept it as a server's; `None`: no client can.
    fn check(
        &self,
        trusted: &[CertificateDer<'static>],
        name: ServerName<'_>,
        now_ms: u64,
    ) -> Option<Result<(), rustls::Error>> {
        let (leaf, between) = self.0.cert.split_first()?;
        let mut roots = rustls::RootCertStore::empty();
        trusted.iter().try_for_each(|certificate| roots.add(certificate.clone())).ok()?;
        let provider = Arc::new(crypto_provider());
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build().ok()?;
        let now = UnixTime::since_unix_epoch(Duration::from_millis(now_ms));
        Some(verifier.verify_server_cert(leaf, between, &name, &[], now).map(drop))
    }

    /// The same, the key as PKCS #8.
    pub fn from_pkcs8(chain_pem: &[u8], key: Vec<u8>) -> Result<Certificate, String> {
        Certificate::new(chain_pem, PrivateKeyDer::Pkcs8(key.into()))
    }
}

impl TlsFiles {
    /// Reads and checks the files.
    pub fn load(&self) -> Result<Certificate, TlsError> {
        let error = |path: &Path, reason: &dyn std::fmt::Display| TlsError {
            path: path.display().to_string(),
            reason: reason.to_string(),
        };
        let chain = read_text(&self.certificate).map_err(|reason| error(&self.certificate, &reason))?;
        let key = read_text(&self.key).map_err(|reason| error(&self.key, &reason))?;
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(|reason| error(&self.key, &reason))?;
        Certificate::new(chain.as_bytes(), key).map_err(|reason| error(&self.certificate, &reason))
    }
}

/// The certificate that a listener shows now. Clones share it; connections that are open keep what they began with. While it is
/// empty, no TLS handshake succeeds.
#[derive(Clone, Debug, Default)]
pub struct CertificateSlot {
    current: Arc<ArcSwapOption<CertifiedKey>>,
}

impl CertificateSlot {
    /// An empty one.
    pub fn new() -> CertificateSlot {
        CertificateSlot::default()
    }

    /// Shows `certificate` from now on.
    pub fn set(&self, certificate: &Certificate) {
        self.current.store(Some(Arc::clone(&certificate.0)));
    }

    /// When the current certificate expires, in milliseconds since 1970; `None`: there is none, or its expiry is not known.
    pub fn expires_ms(&self) -> Option<u64> {
        Certificate(self.current.load_full()?).expires_ms()
    }

    /// What a server needs to accept connections. HTTP/1.1 is the only protocol offered.
    pub(super) fn server_config(&self, provider: CryptoProvider) -> Result<ServerConfig, TlsError> {
        let builder = ServerConfig::builder_with_provider(Arc::new(provider)).with_safe_default_protocol_versions();
        let builder = builder.map_err(|error| TlsError { path: "TLS".to_owned(), reason: error.to_string() })?;
        let mut config = builder.with_no_client_auth().with_cert_resolver(Arc::new(self.clone()));
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(config)
    }
}

impl ResolvesServerCert for CertificateSlot {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.current.load_full()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::auth::{ClusterKey, Secret};
    use crate::limits::CERTIFICATE_TTL_MS;
    use crate::listen::{CertificateAuthority, LeafKey, ListenOptions, Listener, Shutdown};
    use crate::seam::{CallError, Clock as _, HttpTransport, OsRandom, SystemClock, TlsTrust, Transport as _};
    use bytes::Bytes;

    fn authority(byte: u8) -> CertificateAuthority {
        CertificateAuthority::of(&ClusterKey::new(Secret::new([byte; 32])))
    }

    fn certificate(authority: &CertificateAuthority, name: &str, now_ms: u64) -> Certificate {
        let key = LeafKey::new(&OsRandom);
        let pem = authority.issue(&[name.to_owned()], key.public(), now_ms, &OsRandom).unwrap();
        Certificate::from_pkcs8(pem.as_bytes(), key.pkcs8()).unwrap()
    }

    /// A fresh connection to `url` by a client that trusts `authority`.
    async fn get(url: &str, authority: &CertificateAuthority) -> Result<u16, CallError> {
        let trust = TlsTrust::Pem(authority.certificate_pem().unwrap().into_bytes());
        let transport = HttpTransport::new(&trust).unwrap();
        let request = http::Request::builder().uri("/").body(Bytes::new()).unwrap();
        transport.http(url, request).await.map(|answer| answer.status().as_u16())
    }

    #[tokio::test]
    async fn those_who_trust_the_authority_connect_and_certificates_are_replaced_while_it_serves() {
        let (ours, theirs, now) = (authority(1), authority(2), SystemClock::new().wall_ms());
        let slot = CertificateSlot::new();
        let options = ListenOptions { tls: Some(slot.clone()), ..ListenOptions::default() };
        let listener = Listener::bind("127.0.0.1:0", options).await.unwrap();
        let (url, shutdown) = (listener.base_url().unwrap(), Shutdown::new());
        assert!(url.starts_with("https://"));
        let router = axum::Router::new().route("/", axum::routing::get(|| async { "hello" }));
        let serving = tokio::spawn(listener.serve(router, shutdown.clone(), Duration::from_secs(1)));
        let refused = |answer| matches!(answer, Err(CallError::Unreachable { .. }));
        assert!(refused(get(&url, &ours).await), "there is no certificate yet");
        for (certificate, accepted, why) in [
            (certificate(&ours, "127.0.0.1", now), true, "ours"),
            (certificate(&theirs, "127.0.0.1", now), false, "another cluster's"),
            (certificate(&ours, "127.0.0.2", now), false, "of another name"),
            (certificate(&ours, "127.0.0.1", now - CERTIFICATE_TTL_MS - 1000), false, "over"),
            (certificate(&ours, "127.0.0.1", now), true, "a new one"),
        ] {
            slot.set(&certificate);
            match get(&url, &ours).await {
                Ok(status) => assert!(accepted && status == 200, "{why}: {status}"),
                Err(error) => assert!(!accepted && error.nothing_was_sent(), "{why}: {error}"),
            }
        }
        shutdown.begin();
        serving.await.unwrap();
    }

    #[test]
    fn a_certificate_says_which_names_it_is_not_for() {
        let (ours, now) = (authority(1), SystemClock::new().wall_ms());
        let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let (key, had) = (LeafKey::new(&OsRandom), names(&["localhost", "10.0.0.1", "*.s3.example"]));
        let pem = ours.issue(&had, key.public(), now, &OsRandom).unwrap();
        let certificate = Certificate::from_pkcs8(pem.as_bytes(), key.pkcs8()).unwrap();
        let missing = |names: &[String], by: &[u8]| certificate.missing(names, by, now);
        let (own, other) = (ours.certificate_pem().unwrap(), authority(2).certificate_pem().unwrap());
        assert_eq!(missing(&had, own.as_bytes()), names(&[]));
        assert_eq!(missing(&had, format!("{other}{own}").as_bytes()), names(&[]));
        assert_eq!(missing(&names(&["10.0.0.1", "s3.example", "::1"]), own.as_bytes()), names(&["s3.example", "::1"]));
        assert_eq!(missing(&had, other.as_bytes()), had);
        assert_eq!(missing(&had, b""), had);
    }

    #[test]
    fn it_is_known_when_the_certificate_that_is_shown_ends() {
        let (slot, now) = (CertificateSlot::new(), SystemClock::new().wall_ms());
        assert_eq!(slot.expires_ms(), None);
        slot.set(&certificate(&authority(1), "localhost", now));
        let expires = slot.expires_ms().unwrap();
        assert!(expires.abs_diff(now + CERTIFICATE_TTL_MS) < 2_000, "{expires}");
    }

    #[test]
    fn a_key_that_is_not_the_certificates_is_refused() {
        let (ours, now) = (authority(1), SystemClock::new().wall_ms());
        let (key, other) = (LeafKey::new(&OsRandom), LeafKey::new(&OsRandom));
        let pem = ours.issue(&["localhost".to_owned()], key.public(), now, &OsRandom).unwrap();
        assert!(Certificate::from_pkcs8(pem.as_bytes(), key.pkcs8()).is_ok());
        assert!(Certificate::from_pkcs8(pem.as_bytes(), other.pkcs8()).is_err());
        assert!(Certificate::from_pkcs8(b"", key.pkcs8()).is_err());
    }
}
