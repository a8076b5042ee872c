//! A call whose signature and body are verified: its arguments, and the forms of its answer.

use super::error::AdminError;
use crate::context::{GatewayContext, RequestIdentity};
use crate::limits::MINIO_CIPHERS_MAX;
use crate::shares::Shares;
use axum::Json;
use axum::response::{IntoResponse as _, Response};
use cairn_client::{Client, Iam};
use cairn_common::seam::Pool;
use cairn_import::minio::payload;
use http::StatusCode;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::sync::Arc;

pub(super) type Answer = Result<Response, AdminError>;

/// Bounds the memory and the threads that payloads take.
pub(super) struct Cipher {
    pool: Pool,
    /// Places in the pool's queue, so that no caller keeps the others waiting.
    turns: Arc<Shares>,
}

impl Cipher {
    pub(super) fn new() -> Cipher {
        Cipher { pool: Pool::new(MINIO_CIPHERS_MAX), turns: Shares::new(2 * MINIO_CIPHERS_MAX) }
    }
}

/// See the module.
pub(super) struct Call<'a> {
    pub(super) context: &'a GatewayContext,
    pub(super) cipher: &'a Cipher,
    /// Acts for the caller.
    pub(super) client: Client,
    pub(super) identity: RequestIdentity,
    /// The address by which the caller knows the gateway.
    pub(super) host: String,
    pub(super) query: Vec<(String, String)>,
    pub(super) body: Vec<u8>,
}

impl Call<'_> {
    /// The identities of the caller's account.
    pub(super) fn iam(&self) -> Iam<'_> {
        self.client.iam(None)
    }

    /// What MinIO would call the caller: its user or role, or else its access key.
    pub(super) fn account_name(&self) -> &str {
        let principal = &self.identity.key.principal;
        principal.entity().map(|entity| entity.name.as_str()).or(principal.access()).unwrap_or_default()
    }

    /// The values of a parameter that are not empty.
    pub(super) fn all(&self, wanted: &str) -> Vec<&str> {
        self.query
            .iter()
            .filter(|(name, value)| name == wanted && !value.is_empty())
            .map(|(_, value)| value.as_str())
            .collect()
    }

    pub(super) fn optional(&self, name: &str) -> Option<&str> {
        self.all(name).first().copied()
    }

    pub(super) fn required(&self, name: &str) -> Result<&str, AdminError> {
        self.optional(name).ok_or_else(|| AdminError::invalid(format!("the parameter {name} is required")))
    }

    /// The body, which is JSON.
    pub(super) fn document<T: DeserializeOwned>(&self) -> Result<T, AdminError> {
        parse(&self.body)
    }

    /// The body, which is JSON that is encrypted under the caller's secret.
    pub(super) async fn sealed_document<T: DeserializeOwned>(&self) -> Result<T, AdminError> {
        let body = self.body.clone();
        let opened = self.with_secret(move |secret| payload::open(secret, &body)).await;
        parse(&opened.ok_or_else(|| {
            AdminError::invalid("the body must be encrypted under the secret of the key that signs it")
        })?)
    }

    /// An answer that is encrypted in the same way.
    pub(super) async fn sealed(&self, document: Value) -> Answer {
        let random = Arc::clone(&self.context.random);
        let seal = move |secret: &str| payload::seal(secret, document.to_string().as_bytes(), &*random);
        Ok(self.with_secret(seal).await.into_response())
    }

    async fn with_secret<T: Send + 'static>(&self, work: impl FnOnce(&str) -> T + Send + 'static) -> T {
        let key = Arc::clone(&self.identity.key);
        let _turn = self.cipher.turns.acquire(self.identity.sharer()).await;
        self.cipher.pool.run(move || work(&key.secret)).await
    }
}

/// The parser's own message is not passed on: it may quote a secret.
fn parse<T: DeserializeOwned>(text: &[u8]) -> Result<T, AdminError> {
    serde_json::from_slice(text).map_err(|error| {
        AdminError::invalid(format!(
            "the body is not the JSON of this call, at line {}, column {}",
            error.line(),
            error.column()
        ))
    })
}

/// An answer in JSON.
pub(super) fn plain(document: impl Serialize) -> Answer {
    Ok(Json(document).into_response())
}

/// The answer of most calls that return nothing.
pub(super) fn done() -> Answer {
    Ok(StatusCode::OK.into_response())
}

/// Whether a status means disabled. Users and groups have one pair of words, service accounts the other.
pub(super) fn is_disabled(status: &str) -> Result<bool, AdminError> {
    match status {
        "enabled" | "on" => Ok(false),
        "disabled" | "off" => Ok(true),
        _ => Err(AdminError::invalid("a status is enabled or disabled")),
    }
}

/// The status of a user or a group.
pub(super) fn status(is_disabled: bool) -> &'static str {
    if is_disabled { "disabled" } else { "enabled" }
}
