//! Webhooks: targets for bucket events.

use cairn_client::{Client, Error};
use cairn_common::ids::TenantId;
use cairn_common::name::WebhookName;
use cairn_common::notify::{tenants_of, with_tenants};
use cairn_common::wire::master::WebhookInfo;
use serde::Serialize;

/// A webhook.
#[derive(Clone, Debug, Serialize)]
pub struct WebhookRecord {
    /// Its name.
    pub name: String,
    /// Where events are sent, with the tenants after a `#`, which is not sent.
    pub url: String,
    /// Whether it is called with a token.
    pub token: bool,
    /// Buckets that have notifications for it.
    pub buckets: u64,
    /// How notifications name it.
    pub arn: String,
    /// Tenants whose buckets may send it events, beside those that have an administrator of the cluster.
    pub tenants: Vec<u32>,
}

impl From<WebhookInfo> for WebhookRecord {
    fn from(info: WebhookInfo) -> WebhookRecord {
        let WebhookInfo { name, url, token, buckets } = info;
        let tenants = tenants_of(&url).into_iter().map(|tenant| tenant.0).collect();
        WebhookRecord { arn: format!("arn:cairn:sqs::{name}:webhook"), name: name.into(), url, token, buckets, tenants }
    }
}

/// What a webhook is to be. What is `None` stays as it is.
#[derive(Clone)]
pub struct WebhookChange {
    /// Where events are sent.
    pub url: String,
    /// The token by which it knows the caller, if any. An existing one is not sent to another server unless it is given again.
    pub token: Option<Option<String>>,
    /// Tenants whose buckets may send it events, beside those that have an administrator of the cluster.
    pub tenants: Option<Vec<TenantId>>,
}

impl WebhookChange {
    /// Makes the webhook, or changes it.
    pub async fn apply(self, client: &Client, name: &WebhookName) -> Result<(), Error> {
        let known = client.webhooks().await?.into_iter().find(|info| info.name == *name);
        let tenants = self.tenants.or_else(|| known.as_ref().map(|known| tenants_of(&known.url)));
        let url = with_tenants(&self.url, &tenants.unwrap_or_default());
        let keeps_token =
            self.token.is_none() && known.is_some_and(|known| known.token && origin(&known.url) == origin(&url));
        match keeps_token {
            true => client.move_webhook(name, &url).await,
            false => client.set_webhook(name, &url, self.token.flatten()).await,
        }
    }
}

/// Scheme, host and port of an address.
fn origin(url: &str) -> &str {
    let host = url.find("://").map_or(0, |at| at + 3);
    url[host..].find(['/', '?', '#']).map_or(url, |end| &url[..host + end])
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
