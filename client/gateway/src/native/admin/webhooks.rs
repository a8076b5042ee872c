//! Webhooks: targets for bucket events.

use super::{no_content, not_found};
use crate::admin::{WebhookChange, WebhookRecord};
use crate::native::buckets::stated;
use crate::native::problem::{Outcome, bad_request};
use crate::native::{Call, json};
use crate::upload::IncomingBody;
use axum::response::Response;
use cairn_common::ids::TenantId;
use cairn_common::name::WebhookName;
use http::StatusCode;
use serde::{Deserialize, Serialize};

#[derive(Serialize)]
struct WebhooksDocument {
    webhooks: Vec<WebhookRecord>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WebhookDocument {
    url: String,
    #[serde(default, deserialize_with = "stated")]
    token: Option<Option<String>>,
    tenants: Option<Vec<u32>>,
}

async fn all(call: &Call) -> Outcome<Vec<WebhookRecord>> {
    let webhooks = call.client.webhooks().await?.into_iter().map(WebhookRecord::from);
    // The tenants have a member of their own.
    let plain = |url: String| url.split('#').next().unwrap_or_default().to_owned();
    Ok(webhooks.map(|webhook| WebhookRecord { url: plain(webhook.url), ..webhook }).collect())
}

pub(super) async fn list(call: &Call) -> Outcome<Response> {
    Ok(json::answer(StatusCode::OK, &WebhooksDocument { webhooks: all(call).await? }))
}

async fn find(call: &Call, name: &str) -> Outcome<WebhookRecord> {
    let found = all(call).await?.into_iter().find(|webhook| webhook.name == name);
    found.ok_or_else(|| not_found(format_args!("webhook {name:?}"), "webhooks"))
}

pub(super) async fn get(call: &Call, name: &str) -> Outcome<Response> {
    Ok(json::answer(StatusCode::OK, &find(call, name).await?))
}

fn read_name(name: &str) -> Outcome<WebhookName> {
    Ok(WebhookName::new(name)?)
}

/// Makes a webhook, or changes it. A token and tenants that are not named stay.
pub(super) async fn put(call: &Call, body: IncomingBody, name: &str) -> Outcome<Response> {
    let document: Option<WebhookDocument> = json::read(body).await?;
    let WebhookDocument { url, token, tenants } =
        document.ok_or_else(|| bad_request("Send {\"url\": \"https://…\"}."))?;
    if url.contains('#') {
        return Err(bad_request("The url has a fragment (after #), which is never sent."));
    }
    if tenants.iter().flatten().any(|tenant| *tenant == 0) {
        return Err(bad_request("Tenants are numbered from 1."));
    }
    cairn_common::notify::check_webhook(&url, token.as_ref().and_then(Option::as_deref))
        .map_err(|reason| bad_request(format!("{reason}.")))?;
    let tenants = tenants.map(|tenants| tenants.into_iter().map(TenantId).collect());
    WebhookChange { url, token, tenants }.apply(&call.client, &read_name(name)?).await?;
    if call.is_dry_run() { Ok(no_content()) } else { get(call, name).await }
}

/// Removes a webhook that no bucket has notifications for.
pub(super) async fn delete(call: &Call, name: &str) -> Outcome<Response> {
    call.client.remove_webhook(&read_name(name)?).await?;
    Ok(no_content())
}
