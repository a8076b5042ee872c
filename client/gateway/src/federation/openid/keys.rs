//! The signing keys of an issuer (RFC 7517), and signatures by them.
//!
//! `jsonwebtoken` reads the keys and `ring` verifies. The library's own verification would need a provider of cryptography for the whole process.

use super::token::Token;
use crate::federation::{FederationError, invalid, quoted};
use crate::limits::ISSUER_KEYS_MAX;
use jsonwebtoken::jwk::{CommonParameters, Jwk, KeyAlgorithm, PublicKeyUse};
use jsonwebtoken::{Algorithm, AlgorithmFamily, DecodingKey, DecodingKeyKind};
use ring::signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};
use serde_json::Value;

/// Public keys. It has at least one.
pub(super) struct KeySet(Vec<(CommonParameters, DecodingKey)>);

impl KeySet {
    /// Keys for encryption, symmetric ones and those of unknown kinds are left out: they must not spoil the others.
    pub(super) fn parse(json: &[u8]) -> Result<KeySet, String> {
        let set: Value = serde_json::from_slice(json).map_err(|_| "its signing keys are no JSON")?;
        let usable = set["keys"].as_array().into_iter().flatten().filter_map(|key| {
            let jwk: Jwk = serde_json::from_value(key.clone()).ok()?;
            let key = DecodingKey::from_jwk(&jwk).ok().filter(|key| key.family() != AlgorithmFamily::Hmac)?;
            let signs = matches!(jwk.common.public_key_use, None | Some(PublicKeyUse::Signature));
            signs.then_some((jwk.common, key))
        });
        let keys: Vec<_> = usable.take(ISSUER_KEYS_MAX).collect();
        if keys.is_empty() { Err("its key set has no public key for signatures".to_owned()) } else { Ok(KeySet(keys)) }
    }

    /// Refuses a token that none of them has signed. One without a key id is tried with all.
    pub(super) fn verify(&self, token: &Token<'_>) -> Result<(), FederationError> {
        let is_named = |about: &CommonParameters| token.key_id.is_none() || about.key_id == token.key_id;
        let named: Vec<_> = self.0.iter().filter(|(about, _)| is_named(about)).collect();
        if named.is_empty() {
            let id = quoted(token.key_id.as_deref().unwrap_or_default());
            return Err(invalid(format!("the token is signed with the key {id}, which its issuer does not have")));
        }
        let has_signed = |(about, key): &(CommonParameters, DecodingKey)| {
            about.key_algorithm.is_none_or(|only| only == KeyAlgorithm::from(token.algorithm))
                && is_signed_by(token, key)
        };
        if named.into_iter().any(has_signed) { Ok(()) } else { Err(invalid("the token's signature is wrong")) }
    }
}

fn is_signed_by(token: &Token<'_>, key: &DecodingKey) -> bool {
    let (message, signed) = (token.message.as_bytes(), token.signature.as_slice());
    match key.kind() {
        _ if key.family() != token.algorithm.family() => false,
        DecodingKeyKind::RsaModulusExponent { n, e } => {
            // Some issuers write the modulus with a sign byte, which ring refuses.
            let key = RsaPublicKeyComponents { n: n.strip_prefix(&[0]).unwrap_or(n), e: e.as_slice() };
            rsa_padding(token.algorithm).is_some_and(|padding| key.verify(padding, message, signed).is_ok())
        }
        DecodingKeyKind::SecretOrDer(point) => curve(token.algorithm)
            .is_some_and(|curve| UnparsedPublicKey::new(curve, point).verify(message, signed).is_ok()),
    }
}

fn rsa_padding(algorithm: Algorithm) -> Option<&'static RsaParameters> {
    match algorithm {
        Algorithm::RS256 => Some(&signature::RSA_PKCS1_2048_8192_SHA256),
        Algorithm::RS384 => Some(&signature::RSA_PKCS1_2048_8192_SHA384),
        Algorithm::RS512 => Some(&signature::RSA_PKCS1_2048_8192_SHA512),
        Algorithm::PS256 => Some(&signature::RSA_PSS_2048_8192_SHA256),
        Algorithm::PS384 => Some(&signature::RSA_PSS_2048_8192_SHA384),
        Algorithm::PS512 => Some(&signature::RSA_PSS_2048_8192_SHA512),
        _ => None,
    }
}

fn curve(algorithm: Algorithm) -> Option<&'static dyn VerificationAlgorithm> {
    match algorithm {
        Algorithm::ES256 => Some(&signature::ECDSA_P256_SHA256_FIXED),
        Algorithm::ES384 => Some(&signature::ECDSA_P384_SHA384_FIXED),
        Algorithm::EdDSA => Some(&signature::ED25519),
        _ => None,
    }
}
