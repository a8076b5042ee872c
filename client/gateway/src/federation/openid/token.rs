//! A JSON Web Token (RFC 7519): its parts, and what its claims must say. [`keys`](super::keys) checks its signature.

use super::is_same_issuer;
use crate::federation::{FederationError, invalid, quoted};
use crate::limits::{SUBJECT_MAX_BYTES, TOKEN_MAX_BYTES, TOKEN_SKEW_S};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cairn_common::iam::{Claims, flatten_claims};
use jsonwebtoken::{Algorithm, AlgorithmFamily};
use serde_json::Value;

/// A token that has the right form. Nothing in it is verified.
pub(super) struct Token<'a> {
    /// Never a symmetric one.
    pub(super) algorithm: Algorithm,
    pub(super) key_id: Option<String>,
    /// What the signature covers.
    pub(super) message: &'a str,
    pub(super) signature: Vec<u8>,
    payload: Value,
}

impl<'a> Token<'a> {
    pub(super) fn parse(text: &'a str) -> Result<Token<'a>, FederationError> {
        if text.len() > TOKEN_MAX_BYTES {
            return Err(invalid(format!("a token has at most {TOKEN_MAX_BYTES} bytes")));
        }
        let malformed = || invalid("the token is no signed JSON Web Token: three parts of base64url with dots between");
        let (message, signature) = text.rsplit_once('.').ok_or_else(malformed)?;
        let (header, payload) = message.split_once('.').ok_or_else(malformed)?;
        let (header, payload) = object(header).zip(object(payload)).ok_or_else(malformed)?;
        let signature = URL_SAFE_NO_PAD.decode(signature).map_err(|_| malformed())?;
        if header.get("crit").is_some() {
            return Err(invalid("the token's header has critical extensions (crit), and none is supported"));
        }
        let name = header["alg"].as_str().unwrap_or_default();
        // Whoever knows the secret of a symmetric one could sign as the issuer.
        let algorithm = name.parse::<Algorithm>().ok().filter(|known| known.family() != AlgorithmFamily::Hmac);
        let algorithm = algorithm.ok_or_else(|| {
            let taken = "RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384 or EdDSA";
            invalid(format!("the token's algorithm is {}; it must be signed with {taken}", quoted(name)))
        })?;
        Ok(Token { algorithm, key_id: header["kid"].as_str().map(str::to_owned), message, signature, payload })
    }

    /// Whom it claims to be from.
    pub(super) fn issuer(&self) -> &str {
        self.payload["iss"].as_str().unwrap_or_default()
    }

    /// Whether it names one of these audiences.
    pub(super) fn is_for(&self, audiences: &[String]) -> bool {
        self.audiences().any(|own| audiences.iter().any(|audience| audience == own))
    }

    /// Its claims, if it is of this issuer, for one of these audiences, and valid at this time.
    pub(super) fn claims(&self, issuer: &str, audiences: &[String], now_ms: u64) -> Result<Claims, FederationError> {
        if !is_same_issuer(self.issuer(), issuer) {
            return Err(invalid(format!("the token's issuer is {}, not {issuer:?}", quoted(self.issuer()))));
        }
        if !self.is_for(audiences) {
            let own = quoted(&self.audiences().collect::<Vec<_>>().join(" "));
            return Err(invalid(format!("the token is for the audience {own}, which the provider does not have")));
        }
        self.check_times(now_ms as f64 / 1000.0)?;
        if !self.payload["sub"].as_str().is_some_and(|subject| (1..=SUBJECT_MAX_BYTES).contains(&subject.len())) {
            return Err(invalid(format!("the token must have a subject (sub) of 1 to {SUBJECT_MAX_BYTES} bytes")));
        }
        Ok(without_unverified_email(flatten_claims(&self.payload)))
    }

    fn audiences(&self) -> impl Iterator<Item = &str> {
        let audience = &self.payload["aud"];
        audience.as_array().map_or(std::slice::from_ref(audience), Vec::as_slice).iter().filter_map(Value::as_str)
    }

    /// `now`: in seconds since 1970, which may have a fraction in a token.
    fn check_times(&self, now: f64) -> Result<(), FederationError> {
        let skew = f64::from(TOKEN_SKEW_S);
        let expires = self.payload["exp"].as_f64().ok_or_else(|| invalid("the token has no time of expiry (exp)"))?;
        if now >= expires + skew {
            return Err(FederationError::Expired(format!("the token expired {:.0} seconds ago", now - expires)));
        }
        let Some(begins) = self.payload.get("nbf") else { return Ok(()) };
        let begins = begins.as_f64().ok_or_else(|| invalid("the start of the token's validity (nbf) is no number"))?;
        if now + skew < begins {
            let wait = begins - now;
            return Err(invalid(format!("the token is valid only in {wait:.0} seconds (nbf); compare the clocks")));
        }
        Ok(())
    }
}

/// All claims but an address that its issuer marks as unverified: anybody can have typed it.
pub(super) fn without_unverified_email(mut claims: Claims) -> Claims {
    if claims.get("email_verified").is_some_and(|verified| !verified.iter().all(|it| it.eq_ignore_ascii_case("true"))) {
        claims.remove("email");
    }
    claims
}

fn object(part: &str) -> Option<Value> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok().filter(Value::is_object)
}
