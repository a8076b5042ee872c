//! Which certificates are trusted, and how the two most common first setups are handled: a self-signed authority, and no certificate at all.

use crate::text::read_text;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use rustls_platform_verifier::Verifier;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

/// Which certificates are trusted.
#[derive(Clone, Debug, Default)]
pub enum TlsTrust {
    /// Those of the system.
    #[default]
    System,
    /// Those in this PEM file, and no others.
    File(PathBuf),
    /// These, in PEM, and no others.
    Pem(Vec<u8>),
}

/// Whether the system has certificates to trust; else why not.
pub fn check_system_certificates() -> Result<(), String> {
    system_verifier(&Arc::new(crypto_provider())).map(drop)
}

/// The cryptography of all TLS, of clients and of listeners.
#[expect(deprecated, reason = "ring has no post-quantum key exchange: docs/decisions/0009-tls.md")]
pub fn crypto_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

fn system_verifier(provider: &Arc<CryptoProvider>) -> Result<Verifier, String> {
    Verifier::new(Arc::clone(provider)).map_err(|error| error.to_string())
}

/// The settings of a TLS client that trusts these certificates. Fails if named ones cannot be read. Without those of the system,
/// handshakes fail.
pub fn tls_config(trust: &TlsTrust) -> Result<ClientConfig, String> {
    let provider = Arc::new(crypto_provider());
    let verifier: Arc<dyn ServerCertVerifier> = match trust {
        TlsTrust::File(path) => {
            let file = |error: String| format!("{}: {error}", path.display());
            let pem = read_text(path).map_err(|error| file(error.to_string()))?;
            Arc::new(Named::new(pem.as_bytes(), &provider).map_err(file)?)
        }
        TlsTrust::Pem(pem) => Arc::new(Named::new(pem, &provider)?),
        TlsTrust::System => Arc::new(System::new(Arc::clone(&provider), system_verifier)),
    };
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = builder.map_err(|error| error.to_string())?;
    Ok(builder.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth())
}

/// Trusts what some certificates have signed, and these certificates themselves: `openssl req -x509` makes one that is both an authority and a
/// server's, which webpki refuses to take for a server's. Its key's holder could sign any other.
#[derive(Debug)]
struct Named {
    signed: Arc<WebPkiServerVerifier>,
    named: Vec<CertificateDer<'static>>,
}

impl Named {
    fn new(pem: &[u8], provider: &Arc<CryptoProvider>) -> Result<Named, String> {
        let named: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
        let (named, mut roots) = (named.map_err(|error| error.to_string())?, RootCertStore::empty());
        for certificate in &named {
            roots.add(certificate.clone()).map_err(|error| error.to_string())?;
        }
        if roots.is_empty() {
            return Err("there is no certificate in it".to_owned());
        }
        let signed = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(provider)).build();
        Ok(Named { signed: signed.map_err(|error| error.to_string())?, named })
    }
}

/// Whether all that is wrong with a server's certificate is that it is an authority's. webpki looks at that after the dates.
pub(crate) fn is_authority(error: &Error) -> bool {
    matches!(error, Error::InvalidCertificate(CertificateError::Other(other)) if format!("{other:?}").contains("CaUsedAsEndEntity"))
}

impl ServerCertVerifier for Named {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.signed.verify_server_cert(shown, chain, name, ocsp, now) {
            Err(error) if is_authority(&error) && self.named.iter().any(|named| named == shown) => {
                verify_server_name(&ParsedCertificate::try_from(shown)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            verified => verified,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.signed.verify_tls12_signature(message, shown, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.signed.verify_tls13_signature(message, shown, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.signed.supported_verify_schemes()
    }
}

/// Trusts what the system does. Its certificates are read for the first handshake: that takes longer than a short command, and plain HTTP needs none.
#[derive(Debug)]
struct System {
    provider: Arc<CryptoProvider>,
    load: LoadVerifier,
    loaded: OnceLock<Verifier>,
}

type LoadVerifier = fn(&Arc<CryptoProvider>) -> Result<Verifier, String>;

impl System {
    fn new(provider: Arc<CryptoProvider>, load: LoadVerifier) -> System {
        System { provider, load, loaded: OnceLock::new() }
    }

    /// Blocks on the disk, until it has succeeded once.
    fn verifier(&self) -> Result<&Verifier, Error> {
        if let Some(loaded) = self.loaded.get() {
            return Ok(loaded);
        }
        let loaded = (self.load)(&self.provider).map_err(|reason| {
            Error::General(format!(
                "this system trusts no certificates ({reason}): install its package ca-certificates, or name the certificates to trust with --ca-file"
            ))
        })?;
        Ok(self.loaded.get_or_init(|| loaded))
    }
}

impl ServerCertVerifier for System {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verifier()?.verify_server_cert(shown, chain, name, ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier()?.verify_tls12_signature(message, shown, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier()?.verify_tls13_signature(message, shown, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};

    #[test]
    fn certificates_of_the_system_are_read_when_they_are_needed_and_until_that_works() {
        static READS: AtomicUsize = AtomicUsize::new(0);
        let system = System::new(Arc::new(crypto_provider()), |provider| match READS.fetch_add(1, Ordering::Relaxed) {
            0 => Err("too many open files".to_owned()),
            _ => system_verifier(provider),
        });
        assert!(!system.supported_verify_schemes().is_empty());
        assert_eq!(READS.load(Ordering::Relaxed), 0);
        let name = ServerName::try_from("localhost").unwrap();
        let refusal = || {
            let shown = CertificateDer::from(b"no certificate".as_slice());
            system
                .verify_server_cert(&shown, &[], &name, &[], UnixTime::since_unix_epoch(Default::default()))
                .unwrap_err()
        };
        assert!(refusal().to_string().contains("(too many open files): install its package ca-certificates"));
        for _ in 0..2 {
            assert!(matches!(refusal(), Error::InvalidCertificate(_)));
        }
        assert_eq!(READS.load(Ordering::Relaxed), 2);
    }
}
