//! A named key that the file has only as ciphertext of Vault's transit engine, and what is known of it now.
//!
//! Requests read that state and never call Vault. Whoever runs the gateway does, and reports each outcome with [`WrappedKey::update`].

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cairn_common::auth::Secret;
use std::sync::{PoisonError, RwLock};

/// Why a key is not unwrapped. Clients are told this, so it says nothing of where Vault is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnwrapError {
    /// Vault is unreachable or sealed, or has not been asked yet.
    #[error("the gateway cannot use Vault now")]
    Unavailable,
    /// The token is missing, has expired, or lacks the right.
    #[error("the gateway has no token that Vault accepts")]
    Denied,
    /// Vault has looked at the ciphertext and will not decrypt it: the transit key is deleted or another one, or its version is retired.
    #[error("Vault refuses to unwrap it")]
    Refused,
}

/// A key that Vault has wrapped.
#[derive(Debug)]
pub struct WrappedKey {
    ciphertext: String,
    unwrapped: RwLock<Result<Secret, UnwrapError>>,
}

impl WrappedKey {
    /// Splits `NAME:vault:vVERSION:BASE64`.
    pub(super) fn parse(line: &str) -> Option<(&str, WrappedKey)> {
        let (name, rest) = line.rsplit_once(":vault:v")?;
        let (version, bytes) = rest.split_once(':')?;
        version.parse::<u32>().ok()?;
        // A nonce and a tag come with the 32 bytes.
        STANDARD.decode(bytes).ok().filter(|bytes| bytes.len() > 32)?;
        let unwrapped = RwLock::new(Err(UnwrapError::Unavailable));
        Some((name, WrappedKey { ciphertext: format!("vault:v{rest}"), unwrapped }))
    }

    /// What Vault is asked to decrypt.
    pub fn ciphertext(&self) -> &str {
        &self.ciphertext
    }

    /// The key, or why it cannot be used.
    pub fn get(&self) -> Result<Secret, UnwrapError> {
        self.unwrapped.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Takes the outcome of a call of Vault. A key and a refusal both hold until Vault says otherwise: an outage changes neither.
    pub fn update(&self, outcome: Result<Secret, UnwrapError>) {
        let is_decision = |outcome: &Result<Secret, UnwrapError>| matches!(outcome, Ok(_) | Err(UnwrapError::Refused));
        let mut unwrapped = self.unwrapped.write().unwrap_or_else(PoisonError::into_inner);
        if is_decision(&outcome) || !is_decision(&unwrapped) {
            *unwrapped = outcome;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use UnwrapError::{Denied, Refused, Unavailable};

    #[test]
    fn a_key_outlasts_an_outage_and_not_a_refusal() {
        let (_, key) = WrappedKey::parse(&format!("k:vault:v1:{}", STANDARD.encode([0; 60]))).unwrap();
        for (outcome, then) in [
            (Err(Denied), Err(Denied)),
            (Err(Unavailable), Err(Unavailable)),
            (Ok([1; 32]), Ok([1; 32])),
            (Err(Unavailable), Ok([1; 32])),
            (Err(Denied), Ok([1; 32])),
            (Err(Refused), Err(Refused)),
            (Err(Unavailable), Err(Refused)),
            (Ok([1; 32]), Ok([1; 32])),
        ] {
            key.update(outcome.map(Secret::new));
            assert_eq!(key.get().map(|key| *key.expose()), then, "after {outcome:?}");
        }
    }
}
