//! The old store of a bucket: another S3 store that has what was not copied from it yet, until the import is finished.
//!
//! A cluster administrator configures it: gateways call it from inside the network, so a user who could give any address could make them
//! call internal hosts.

use crate::import::{ImportOptions, ImportPass};
use crate::limits::KEY_MAX_BYTES;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Longest address, name or secret, in bytes.
const TEXT_MAX_BYTES: usize = 1024;
/// Longest certificates, in bytes.
const CERTIFICATES_MAX_BYTES: usize = 64 << 10;

/// Another S3 store, and the bucket in it that a bucket here continues from.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OldStore {
    /// Where its S3 API is: `http://HOST:PORT`, or the same with `https`.
    pub endpoint: String,
    /// Its bucket.
    pub bucket: String,
    /// Only keys that start with this come from there.
    pub prefix: String,
    /// The region that signatures name.
    pub region: String,
    /// The access key there; empty: requests are not signed.
    pub access: String,
    /// Its secret: sealed under the cluster key in the masters' state, in plaintext for gateways, and empty for all other callers.
    #[serde(with = "serde_bytes")]
    pub secret: Vec<u8>,
    /// Certificates to trust, in PEM; empty: those that the system trusts.
    pub certificates: String,
    /// What comes along.
    pub options: ImportOptions,
    /// The pass that gateways make over it. `None`: the bucket is switched, and they fetch what is asked for.
    pub pass: Option<ImportPass>,
    /// The access key of this cluster in whose name objects are stored that gateways fetch.
    pub writer: String,
}

impl OldStore {
    /// Whether applications use the bucket here, and see in it what this store has.
    pub fn is_switched(&self) -> bool {
        self.pass.is_none()
    }

    /// What is wrong with it, if anything.
    pub fn check(&self) -> Result<(), &'static str> {
        let address = self.endpoint.parse::<http::Uri>().ok();
        let is_store = |address: &http::Uri| {
            matches!(address.scheme_str(), Some("http" | "https"))
                && matches!(address.path(), "" | "/")
                && address.query().is_none()
                && address.authority().is_some_and(|authority| !authority.as_str().contains('@'))
        };
        if !address.as_ref().is_some_and(is_store) {
            return Err("the address of the old store is http://HOST:PORT or https://HOST:PORT");
        }
        let texts = [&self.endpoint, &self.bucket, &self.region, &self.access, &self.writer];
        if self.bucket.is_empty() || texts.iter().any(|text| text.len() > TEXT_MAX_BYTES) {
            return Err("the old store needs a bucket, and names of at most 1 KiB");
        }
        if self.prefix.len() > KEY_MAX_BYTES || self.secret.len() > TEXT_MAX_BYTES {
            return Err("the prefix or the secret for the old store is too long");
        }
        if self.certificates.len() > CERTIFICATES_MAX_BYTES {
            return Err("the certificates to trust for the old store are too long");
        }
        Ok(())
    }
}

impl fmt::Display for OldStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.endpoint, self.bucket)?;
        if self.prefix.is_empty() { Ok(()) } else { write!(f, "/{}", self.prefix) }
    }
}

/// Logs may have it, but never its secret.
impl fmt::Debug for OldStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "OldStore({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn store(endpoint: &str) -> OldStore {
        OldStore {
            endpoint: endpoint.to_owned(),
            bucket: "photos".to_owned(),
            prefix: "2026/".to_owned(),
            region: "us-east-1".to_owned(),
            access: "old".to_owned(),
            secret: b"very secret".to_vec(),
            certificates: String::new(),
            options: ImportOptions::default(),
            pass: None,
            writer: "AK1".to_owned(),
        }
    }

    #[test]
    fn an_old_store_is_an_address_without_path_and_password() {
        for good in ["http://old:9000", "https://[::1]:9000/", "http://10.0.0.1"] {
            assert_eq!(store(good).check(), Ok(()), "{good}");
        }
        for bad in ["", "old:9000", "ftp://old", "http://old/photos", "http://a:b@old", "http://old?x"] {
            assert!(store(bad).check().is_err(), "{bad}");
        }
        assert!(OldStore { bucket: String::new(), ..store("http://old") }.check().is_err());
    }

    #[test]
    fn its_secret_is_in_no_log() {
        let store = store("http://old:9000");
        assert_eq!(format!("{store:?} {store}"), "OldStore(http://old:9000/photos/2026/) http://old:9000/photos/2026/");
    }
}
