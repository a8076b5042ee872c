//! The one call of Vault's and OpenBao's HTTP API that a gateway makes: `POST /v1/MOUNT/decrypt/KEY`.

use super::VaultSettings;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cairn_common::auth::Secret;
use cairn_common::seam::{CallError, Clock, Pool, Transport};
use cairn_common::text::read_text;
use cairn_gateway::UnwrapError;
use futures::TryStreamExt as _;
use http::{HeaderValue, Request, StatusCode, header};
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;

/// How long a call may take.
const PATIENCE: Duration = Duration::from_secs(10);
/// What is read of an answer.
const ANSWER_MAX_BYTES: usize = 64 << 10;
/// What is logged of Vault's error messages.
const MESSAGE_MAX_CHARS: usize = 300;

/// Why a call brought no key. It is for the log, and holds no secret.
#[derive(Debug, thiserror::Error)]
pub(super) enum TransitError {
    #[error("--vault-token-file cannot be read: {0}")]
    TokenFile(std::io::Error),
    #[error("--vault-token-file must hold a token and nothing else")]
    NoToken,
    #[error(transparent)]
    Call(#[from] CallError),
    #[error("no answer within {PATIENCE:?}")]
    Timeout,
    #[error("Vault answers {status}: {message}")]
    Vault { status: StatusCode, message: String },
    #[error("the answer ({0}) is not one of Vault's transit engine; check --vault-address")]
    Foreign(StatusCode),
    #[error("what Vault has unwrapped is not a key of 32 bytes")]
    NoKey,
}

impl TransitError {
    /// What it means for the key.
    pub(super) fn kind(&self) -> UnwrapError {
        match self {
            TransitError::Vault { status: StatusCode::BAD_REQUEST, .. } | TransitError::NoKey => UnwrapError::Refused,
            TransitError::Vault { status: StatusCode::FORBIDDEN, .. }
            | TransitError::TokenFile(_)
            | TransitError::NoToken => UnwrapError::Denied,
            TransitError::Vault { .. } | TransitError::Call(_) | TransitError::Timeout | TransitError::Foreign(_) => {
                UnwrapError::Unavailable
            }
        }
    }
}

#[derive(Default, Deserialize)]
struct Answer {
    data: Option<Decrypted>,
    errors: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Decrypted {
    /// In base64.
    plaintext: String,
}

/// A transit key in Vault.
pub(super) struct Transit {
    settings: VaultSettings,
    transport: Arc<dyn Transport>,
    clock: Arc<dyn Clock>,
    reading: Pool,
}

impl Transit {
    pub(super) fn new(settings: VaultSettings, transport: Arc<dyn Transport>, clock: Arc<dyn Clock>) -> Transit {
        Transit { settings, transport, clock, reading: Pool::new(1) }
    }

    /// Has Vault decrypt a key.
    pub(super) async fn decrypt(&self, ciphertext: &str) -> Result<Secret, TransitError> {
        tokio::select! {
            biased;
            outcome = self.call(ciphertext) => outcome,
            () = self.clock.sleep(PATIENCE) => Err(TransitError::Timeout),
        }
    }

    async fn call(&self, ciphertext: &str) -> Result<Secret, TransitError> {
        // Read each time, so that it can be replaced while this process runs.
        let file = self.settings.token_file.clone();
        let token = self.reading.run(move || read_text(&file)).await.map_err(TransitError::TokenFile)?;
        let request = self.request(token.trim(), ciphertext)?;
        let response = self.transport.http(&self.settings.address, request).await?;
        let (status, mut pieces, mut body) = (response.status(), response.into_body(), Vec::new());
        while let Some(piece) = pieces.try_next().await? {
            if body.len() + piece.len() > ANSWER_MAX_BYTES {
                return Err(TransitError::Foreign(status));
            }
            body.extend_from_slice(&piece);
        }
        read_answer(status, &body, token.trim())
    }

    fn request(&self, token: &str, ciphertext: &str) -> Result<Request<Bytes>, TransitError> {
        let token = HeaderValue::from_str(token).ok().filter(|token| !token.is_empty());
        let mut token = token.ok_or(TransitError::NoToken)?;
        token.set_sensitive(true);
        let mut request = Request::post(&self.settings.path)
            .header(header::CONTENT_TYPE, "application/json")
            .header("x-vault-token", token)
            // Vault's proxy can be set to demand it.
            .header("x-vault-request", "true");
        if let Some(namespace) = &self.settings.namespace {
            request = request.header("x-vault-namespace", namespace);
        }
        let body = serde_json::json!({ "ciphertext": ciphertext }).to_string();
        Ok(request.body(body.into()).expect("the path was checked with the settings"))
    }
}

/// Only an error in Vault's own form counts as its word: the 400 of a proxy must not make a gateway drop its keys.
fn read_answer(status: StatusCode, body: &[u8], token: &str) -> Result<Secret, TransitError> {
    match serde_json::from_slice(body).unwrap_or_default() {
        Answer { data: Some(Decrypted { plaintext }), .. } if status == StatusCode::OK => {
            let key = STANDARD.decode(plaintext).ok().and_then(|key| key.try_into().ok());
            key.map(Secret::new).ok_or(TransitError::NoKey)
        }
        Answer { errors: Some(errors), .. } if !errors.is_empty() => {
            let text = errors.join("; ").replace(token, "(token)");
            let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
            Err(TransitError::Vault { status, message: words.chars().take(MESSAGE_MAX_CHARS).collect() })
        }
        _ => Err(TransitError::Foreign(status)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_vault_itself_refuses_a_key() {
        let plaintext = |bytes: &[u8]| format!(r#"{{"data":{{"plaintext":"{}"}}}}"#, STANDARD.encode(bytes));
        for (status, body, meaning) in [
            (200, plaintext(&[7; 32]).as_str(), Ok([7; 32])),
            (200, plaintext(&[7; 16]).as_str(), Err(UnwrapError::Refused)),
            (400, r#"{"errors":["encryption key not found"]}"#, Err(UnwrapError::Refused)),
            (403, r#"{"errors":["permission denied"]}"#, Err(UnwrapError::Denied)),
            (404, r#"{"errors":["no handler for route"]}"#, Err(UnwrapError::Unavailable)),
            (503, r#"{"errors":["Vault is sealed"]}"#, Err(UnwrapError::Unavailable)),
            (400, "<html>Bad Request</html>", Err(UnwrapError::Unavailable)),
            (200, "{}", Err(UnwrapError::Unavailable)),
        ] {
            let outcome = read_answer(StatusCode::from_u16(status).unwrap(), body.as_bytes(), "hvs.1");
            assert_eq!(outcome.map(|key| *key.expose()).map_err(|error| error.kind()), meaning, "{status} {body}");
        }
    }

    #[test]
    fn an_error_is_one_line_without_the_token() {
        let error = read_answer(StatusCode::FORBIDDEN, br#"{"errors":["bad\n\thvs.1"]}"#, "hvs.1").unwrap_err();
        assert_eq!(error.to_string(), "Vault answers 403 Forbidden: bad (token)");
    }
}
