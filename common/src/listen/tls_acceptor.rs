//! The server's side of a TLS handshake, and its choice of cipher (docs/decisions/0009-tls.md).

use super::tls::{CertificateSlot, TlsError};
use crate::seam::crypto_provider;
use rustls::server::Acceptor;
use rustls::{CipherSuite, ServerConfig};
use std::io;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;

const AES_128: [CipherSuite; 3] = [
    CipherSuite::TLS13_AES_128_GCM_SHA256,
    CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
    CipherSuite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
];
const CHACHA20: [CipherSuite; 3] = [
    CipherSuite::TLS13_CHACHA20_POLY1305_SHA256,
    CipherSuite::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
    CipherSuite::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
];

/// Accepts TLS connections.
#[derive(Clone, Debug)]
pub(super) struct TlsAcceptor {
    /// AES-128 first.
    own_order: Arc<ServerConfig>,
    /// For a client that puts ChaCha20 first, as those do whose processor has no instructions for AES.
    client_order: Arc<ServerConfig>,
}

impl TlsAcceptor {
    pub(super) fn new(certificate: &CertificateSlot) -> Result<TlsAcceptor, TlsError> {
        let mut provider = crypto_provider();
        provider.cipher_suites.sort_by_key(|suite| !AES_128.contains(&suite.suite()));
        let client_order = certificate.server_config(provider)?;
        let mut own_order = client_order.clone();
        own_order.ignore_client_order = true;
        Ok(TlsAcceptor { own_order: Arc::new(own_order), client_order: Arc::new(client_order) })
    }

    /// Takes as long as the client does: the caller sets the limit. Dropping the future closes the stream.
    pub(super) async fn accept<S: AsyncRead + AsyncWrite + Unpin>(&self, stream: S) -> io::Result<TlsStream<S>> {
        let begun = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
        let config = Arc::clone(self.config_for(begun.client_hello().cipher_suites()));
        begun.into_stream(config).await
    }

    fn config_for(&self, offered: &[CipherSuite]) -> &Arc<ServerConfig> {
        let supported = &self.own_order.crypto_provider().cipher_suites;
        // Browsers begin with a value that means nothing (RFC 8701).
        let first = offered.iter().find(|suite| supported.iter().any(|own| own.suite() == **suite));
        if first.is_some_and(|suite| CHACHA20.contains(suite)) { &self.client_order } else { &self.own_order }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::auth::{ClusterKey, Secret};
    use crate::listen::{Certificate, CertificateAuthority, LeafKey};
    use crate::seam::{Clock as _, OsRandom, SystemClock};
    use rustls::crypto::ring::cipher_suite as suites;
    use rustls::pki_types::CertificateDer;
    use rustls::pki_types::pem::PemObject as _;
    use rustls::{ClientConfig, RootCertStore, SupportedCipherSuite};

    async fn agreed(offered: &[SupportedCipherSuite]) -> SupportedCipherSuite {
        let authority = CertificateAuthority::of(&ClusterKey::new(Secret::new([1; 32])));
        let (key, slot, now) = (LeafKey::new(&OsRandom), CertificateSlot::new(), SystemClock::new().wall_ms());
        let pem = authority.issue(&["localhost".to_owned()], key.public(), now, &OsRandom).unwrap();
        slot.set(&Certificate::from_pkcs8(pem.as_bytes(), key.pkcs8()).unwrap());
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_slice(authority.certificate_pem().unwrap().as_bytes()).unwrap()).unwrap();
        let provider = rustls::crypto::CryptoProvider { cipher_suites: offered.to_vec(), ..crypto_provider() };
        let config =
            ClientConfig::builder_with_provider(provider.into()).with_protocol_versions(&[offered[0].version()]);
        let config = Arc::new(config.unwrap().with_root_certificates(roots).with_no_client_auth());
        let ((near, far), acceptor) = (tokio::io::duplex(64 << 10), TlsAcceptor::new(&slot).unwrap());
        let connecting = tokio_rustls::TlsConnector::from(config).connect("localhost".try_into().unwrap(), near);
        let (client, _server) = tokio::try_join!(connecting, acceptor.accept(far)).unwrap();
        client.get_ref().1.negotiated_cipher_suite().unwrap()
    }

    #[tokio::test]
    async fn aes_128_is_chosen_unless_the_client_lacks_it_or_puts_chacha20_first() {
        let tls_13 = [
            suites::TLS13_AES_128_GCM_SHA256,
            suites::TLS13_AES_256_GCM_SHA384,
            suites::TLS13_CHACHA20_POLY1305_SHA256,
        ];
        let tls_12 = [
            suites::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
            suites::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
            suites::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
        ];
        for [aes_128, aes_256, chacha20] in [tls_13, tls_12] {
            assert_eq!(agreed(&[aes_256, chacha20, aes_128]).await, aes_128);
            assert_eq!(agreed(&[aes_256, chacha20]).await, aes_256);
            assert_eq!(agreed(&[chacha20, aes_128, aes_256]).await, chacha20);
        }
    }

    #[test]
    fn a_suite_that_is_not_supported_does_not_count_as_the_first() {
        let acceptor = TlsAcceptor::new(&CertificateSlot::new()).unwrap();
        assert!(!acceptor.config_for(&[CipherSuite::Unknown(0x0a0a), CHACHA20[0], AES_128[0]]).ignore_client_order);
    }
}
