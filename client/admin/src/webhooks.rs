//! Webhooks: targets for bucket events.

use crate::operation::{Changed, Done, Route, nullable, operations};
use crate::{AdminError, Missing, Operation};
use cairn_client::Client;
use cairn_common::ids::TenantId;
use cairn_common::name::WebhookName;
use cairn_common::notify::{check_webhook, tenants_of, with_tenants, without_tenants};
use cairn_common::wire::master::WebhookInfo;
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

operations![ListWebhooks, GetWebhook, PutWebhook, DeleteWebhook];

/// List webhooks, without their tokens.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ListWebhooks;

impl Operation for ListWebhooks {
    const ROUTE: Route = Route::get("webhooks");
    type Output = Webhooks;

    async fn run(self, client: &Client) -> Result<Webhooks, AdminError> {
        Ok(Webhooks { webhooks: client.webhooks().await?.into_iter().map(WebhookRecord::from).collect() })
    }
}

/// Get a webhook.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetWebhook {
    /// Name of the webhook.
    pub webhook: String,
}

impl Operation for GetWebhook {
    const ROUTE: Route = Route::get("webhooks/{webhook}");
    type Output = WebhookRecord;

    async fn run(self, client: &Client) -> Result<WebhookRecord, AdminError> {
        let found = ListWebhooks.run(client).await?.webhooks.into_iter().find(|known| known.name == self.webhook);
        Ok(found.ok_or(Missing::Webhook(self.webhook))?)
    }
}

/// Create or change a webhook.
#[derive(Deserialize, JsonSchema)]
#[schemars(extend("example" = { "url": "https://events.example/cairn" }))]
pub struct PutWebhook {
    /// Name of the webhook.
    #[schemars(with = "String")]
    pub webhook: WebhookName,
    /// The URL to which the leader sends events with POST.
    #[serde(deserialize_with = "without_fragment")]
    pub url: String,
    /// Sent as a Bearer token. `null`: no token. If omitted, the webhook keeps its token, provided that the server stays
    /// the same.
    #[serde(default, deserialize_with = "nullable")]
    pub token: Option<Option<String>>,
    /// Tenants whose buckets may send events to the webhook, in addition to tenants that have a cluster administrator.
    /// If omitted, the list is unchanged.
    #[schemars(inner(range(min = 1)))]
    pub tenants: Option<Vec<u32>>,
}

impl PutWebhook {
    /// Checks what can be checked without a cluster. Running it does so too.
    pub fn check(&self) -> Result<(), AdminError> {
        if self.tenants.iter().flatten().any(|tenant| *tenant == 0) {
            return Err(AdminError::invalid("tenants are numbered from 1"));
        }
        if without_tenants(&self.url) != self.url {
            return Err(AdminError::invalid("the tenants of a webhook are given apart: end its address before the #"));
        }
        check_webhook(&self.url, self.token.as_ref().and_then(Option::as_deref)).map_err(AdminError::invalid)
    }
}

impl Operation for PutWebhook {
    const ROUTE: Route = Route::put("webhooks/{webhook}").body();
    type Output = Changed<GetWebhook>;

    async fn run(self, client: &Client) -> Result<Changed<GetWebhook>, AdminError> {
        self.check()?;
        let known = client.webhooks().await?.into_iter().find(|info| info.name == self.webhook);
        let tenants = self.tenants.map(|tenants| tenants.into_iter().map(TenantId).collect());
        let tenants = tenants.or_else(|| known.as_ref().map(|known| tenants_of(&known.url)));
        let url = with_tenants(&self.url, &tenants.unwrap_or_default());
        // A token is not sent to another server unless it is given again.
        let keeps_token =
            self.token.is_none() && known.is_some_and(|known| known.token && origin(&known.url) == origin(&url));
        match keeps_token {
            true => client.move_webhook(&self.webhook, &url).await?,
            false => client.set_webhook(&self.webhook, &url, self.token.flatten()).await?,
        }
        Ok(Changed(GetWebhook { webhook: self.webhook.into() }))
    }
}

/// Delete a webhook that no bucket has notifications for.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct DeleteWebhook {
    /// Name of the webhook.
    #[schemars(with = "String")]
    pub webhook: WebhookName,
}

impl Operation for DeleteWebhook {
    const ROUTE: Route = Route::delete("webhooks/{webhook}");
    type Output = Done;

    async fn run(self, client: &Client) -> Result<Done, AdminError> {
        client.remove_webhook(&self.webhook).await?;
        Ok(Done)
    }
}

/// All webhooks.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Webhooks {
    /// The complete list.
    pub webhooks: Vec<WebhookRecord>,
}

/// A webhook.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Webhook")]
pub struct WebhookRecord {
    /// Its name.
    pub name: String,
    /// Where events are sent.
    pub url: String,
    /// Whether the webhook is called with a token.
    pub token: bool,
    /// Buckets that have notifications for the webhook.
    pub buckets: u64,
    /// The ARN by which notifications refer to the webhook.
    pub arn: String,
    /// Tenants whose buckets may send events to the webhook, in addition to tenants that have a cluster administrator.
    pub tenants: Vec<u32>,
    /// The URL as the masters have it and the command line shows it: with the tenants after a `#`.
    #[serde(skip)]
    pub stored_url: String,
}

impl From<WebhookInfo> for WebhookRecord {
    fn from(info: WebhookInfo) -> WebhookRecord {
        let WebhookInfo { name, url, token, buckets } = info;
        WebhookRecord {
            arn: arn_of(&name),
            name: name.into(),
            url: url.split('#').next().unwrap_or_default().to_owned(),
            token,
            buckets,
            tenants: tenants_of(&url).into_iter().map(|tenant| tenant.0).collect(),
            stored_url: url,
        }
    }
}

/// The HTTP API has the tenants in a field of their own, so a fragment there is a mistake.
fn without_fragment<'de, D: Deserializer<'de>>(value: D) -> Result<String, D::Error> {
    let url = String::deserialize(value)?;
    if url.contains('#') { Err(D::Error::custom("it has a fragment (after #), which is never sent")) } else { Ok(url) }
}

/// Scheme, host and port of an address.
fn origin(url: &str) -> &str {
    let host = url.find("://").map_or(0, |at| at + 3);
    url[host..].find(['/', '?', '#']).map_or(url, |end| &url[..host + end])
}

/// How S3 names a webhook.
pub(crate) fn arn_of(name: &WebhookName) -> String {
    format!("arn:cairn:sqs::{name}:webhook")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_server_is_another_origin() {
        for url in ["https://a.example/x", "https://a.example", "https://a.example?b=/", "https://a.example#tenants=2"]
        {
            assert_eq!(origin(url), "https://a.example");
        }
        assert_ne!(origin("https://a.example:1/x"), "https://a.example");
    }
}
