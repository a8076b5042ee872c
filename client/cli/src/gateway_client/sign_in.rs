//! The calls of the HTTP API with which somebody without a key gets one from an identity provider.

use super::{GatewayClient, read_short};
use crate::failure::{Exit, Failure};
use bytes::Bytes;
use http::Method;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// An identity provider that people sign in through.
#[derive(Deserialize)]
pub(crate) struct Provider {
    pub(crate) id: String,
    pub(crate) name: String,
    kind: String,
}

#[derive(Deserialize)]
struct Providers {
    providers: Vec<Provider>,
}

#[derive(Deserialize)]
struct TemporaryKey {
    access_key: String,
    secret_key: String,
}

impl Provider {
    /// Whether it takes a name and a password.
    pub(crate) fn is_directory(&self) -> bool {
        self.kind == "ldap"
    }
}

impl GatewayClient {
    /// Those of all accounts.
    pub(crate) async fn providers(&self) -> Result<Vec<Provider>, Failure> {
        Ok(self.ask::<Providers>(Method::GET, "/v1/sign-in/providers", Bytes::new()).await?.providers)
    }

    /// A temporary access key and its secret.
    pub(crate) async fn key_for_password(
        &self,
        provider: &Provider,
        name: &str,
        password: &str,
    ) -> Result<(String, String), Failure> {
        let body = serde_json::json!({"provider": provider.id, "username": name, "password": password}).to_string();
        let key: TemporaryKey = self.ask(Method::POST, "/v1/sign-in/key", body.into()).await?;
        Ok((key.access_key, key.secret_key))
    }

    /// Where a browser begins a sign-in that ends with a code. There is no secret in it.
    pub(crate) fn login_url(&self, provider: &Provider) -> String {
        let id = utf8_percent_encode(&provider.id, NON_ALPHANUMERIC);
        format!("{}/v1/sign-in/start?provider={id}&login", self.endpoint)
    }

    async fn ask<T: DeserializeOwned>(&self, method: Method, target: &str, body: Bytes) -> Result<T, Failure> {
        let answer = self.call(method, target, &Vec::new(), body).await;
        // No key was sent, so none is to blame.
        let answer = answer.map_err(|failure| Failure { is_about_key: false, ..failure })?;
        serde_json::from_slice(&read_short(answer).await)
            .map_err(|error| Failure::new(Exit::Network, format!("the answer of the HTTP API cannot be read: {error}")))
    }
}
