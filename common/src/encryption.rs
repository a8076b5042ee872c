//! Encryption metadata that the masters store for a version: never a usable key.
//!
//! Each version has a random key of its own, sealed under a key of the cluster or of a customer. The bytes are made of one
//! *stream*, or of one for each part; what a stream is encrypted with follows from that key and the stream's salt. Gateways, and clients that got
//! that one key from them, encrypt and decrypt; masters and chunkservers see no bytes of the plain file. docs/decisions/0020-encryption.md says how and why.

use serde::{Deserialize, Serialize};
use std::fmt;

/// Bytes of a sealed key: a salt of 16, a nonce of 12, the key's 32, a tag of 16.
pub const SEALED_BYTES: usize = 76;

/// The text of the `Refusal::Invalid` for completing an upload that was begun before its bucket encrypted. Masters of every release
/// store it, and gateways recognise it: it cannot be reworded.
pub const BEGUN_PLAIN_REFUSAL: &str = "the bucket encrypts since the upload was begun, which does not: begin it again";

/// Distinguishes one stream under a key from all others: random, never used for two bodies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamSalt(pub [u8; 16]);

/// How the bytes of a version are encrypted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Encryption {
    /// Whose key seals the version's own.
    pub holder: KeyHolder,
    /// The version's own key, sealed.
    #[serde(with = "serde_bytes")]
    pub sealed_key: Vec<u8>,
    /// Of the one stream that the bytes are made of. Streams of several parts have their own.
    pub salt: StreamSalt,
}

/// Who has the key that seals the key of a version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyHolder {
    /// The gateways.
    Gateways(GatewayKey),
    /// A customer, who sends it with each request; it is kept nowhere.
    Customer,
}

/// A key that gateways have.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum GatewayKey {
    /// The cluster's, which they ask the masters for.
    #[default]
    Cluster,
    /// One that they were given under this name, and that no other part of the cluster has.
    Named(KeyName),
}

/// Longest name of a key, in bytes, as that of an alias in AWS.
pub const KEY_NAME_MAX_BYTES: usize = 256;

/// The name of a key that gateways were given: 1 to [`KEY_NAME_MAX_BYTES`] visible characters of ASCII.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct KeyName(String);

/// What cannot be the name of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the name of a key has 1 to {KEY_NAME_MAX_BYTES} visible characters of ASCII")]
pub struct KeyNameError;

impl KeyName {
    /// Checks a name.
    pub fn new(name: impl Into<String>) -> Result<KeyName, KeyNameError> {
        let name = name.into();
        let fits = (1..=KEY_NAME_MAX_BYTES).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_graphic());
        if fits { Ok(KeyName(name)) } else { Err(KeyNameError) }
    }

    /// The name.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for KeyName {
    type Error = KeyNameError;

    fn try_from(name: String) -> Result<KeyName, KeyNameError> {
        KeyName::new(name)
    }
}

impl From<KeyName> for String {
    fn from(name: KeyName) -> String {
        name.0
    }
}

impl fmt::Display for KeyName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_of_a_key_can_stand_in_a_header() {
        for good in ["k", "arn:aws:kms:us-east-1:7:key/1234", &"x".repeat(KEY_NAME_MAX_BYTES)] {
            assert_eq!(KeyName::new(good).unwrap().as_str(), good);
        }
        for bad in ["", "a b", "a\nb", "é", &"x".repeat(KEY_NAME_MAX_BYTES + 1)] {
            assert_eq!(KeyName::new(bad), Err(KeyNameError), "{bad:?}");
            assert!(serde_json::from_value::<KeyName>(bad.into()).is_err());
        }
    }
}
