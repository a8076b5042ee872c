//! What a bucket does on the web: CORS, notifications of webhooks, and its website.

use crate::AdminError;
use crate::webhooks::arn_of;
use cairn_common::cors::CorsRule;
use cairn_common::name::WebhookName;
use cairn_common::notify::NotificationRule;
use cairn_common::website::{KeyReplacement, RoutingRule, Scheme, Website};
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A CORS rule.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "CorsRule")]
pub struct CorsRecord {
    /// Its name.
    pub id: Option<String>,
    /// Origins that it is for, each with at most one *.
    pub origins: Vec<String>,
    /// Of GET, PUT, POST, DELETE and HEAD.
    pub methods: Vec<String>,
    /// Headers that requests may have, each with at most one *.
    #[serde(default)]
    pub headers: Vec<String>,
    /// Headers of responses that scripts may read.
    #[serde(default)]
    pub expose: Vec<String>,
    /// For how long a browser may remember it.
    pub max_age_seconds: Option<u32>,
}

impl From<CorsRule> for CorsRecord {
    fn from(CorsRule { id, origins, methods, headers, expose, max_age_s }: CorsRule) -> CorsRecord {
        CorsRecord { id, origins, methods, headers, expose, max_age_seconds: max_age_s }
    }
}

impl From<CorsRecord> for CorsRule {
    fn from(CorsRecord { id, origins, methods, headers, expose, max_age_seconds }: CorsRecord) -> CorsRule {
        CorsRule { id, origins, methods, headers, expose, max_age_s: max_age_seconds }
    }
}

/// Events that are sent to a webhook.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Notification")]
pub struct NotificationRecord {
    /// Its name, unique in its bucket.
    pub id: String,
    /// A webhook of the cluster.
    pub webhook: String,
    /// As S3 names them, such as s3:ObjectCreated:*.
    pub events: Vec<String>,
    /// Only of keys that begin with this, literally.
    #[serde(default)]
    pub prefix: String,
    /// Only of keys that end with this, literally.
    #[serde(default)]
    pub suffix: String,
}

impl From<NotificationRule> for NotificationRecord {
    fn from(NotificationRule { id, webhook, events, prefix, suffix, .. }: NotificationRule) -> NotificationRecord {
        let literal = |text: String| percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned();
        let [prefix, suffix] = [prefix, suffix].map(|filter| filter.map(literal).unwrap_or_default());
        NotificationRecord { id, webhook: webhook.to_string(), events, prefix, suffix }
    }
}

impl TryFrom<NotificationRecord> for NotificationRule {
    type Error = AdminError;

    fn try_from(record: NotificationRecord) -> Result<NotificationRule, AdminError> {
        /// What S3's filters, which are written as in a form, would take for something else.
        const ESCAPED: &AsciiSet = &CONTROLS.add(b' ').add(b'+').add(b'%');
        let NotificationRecord { id, webhook, events, prefix, suffix } = record;
        let webhook = WebhookName::new(webhook).map_err(|error| AdminError::invalid(format!("webhook: {error}")))?;
        let filter = |text: String| (!text.is_empty()).then(|| utf8_percent_encode(&text, ESCAPED).to_string());
        let (arn, prefix, suffix) = (arn_of(&webhook), filter(prefix), filter(suffix));
        Ok(NotificationRule { id, webhook, arn, topic: false, events, prefix, suffix })
    }
}

/// A website: the bucket's files, or with redirect_host nothing but a redirect.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "Website")]
pub struct WebsiteRecord {
    /// The index document of a folder, such as index.html.
    pub index: Option<String>,
    /// The key of the file that is shown for errors.
    pub error: Option<String>,
    /// What is redirected; the first rule that fits.
    pub redirects: Vec<RedirectRecord>,
    /// In place of all that: the host to which every request is sent.
    pub redirect_host: Option<String>,
    /// Whether that is by HTTPS. `null`: as the request came.
    pub redirect_https: Option<bool>,
}

/// A routing rule of a website.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "Redirect")]
pub struct RedirectRecord {
    /// For keys that begin with this.
    pub prefix: Option<String>,
    /// Only where the answer would have this status.
    pub error: Option<u16>,
    /// To which host. `null`: the same.
    pub host: Option<String>,
    /// Whether by HTTPS. `null`: as the request came.
    pub https: Option<bool>,
    /// With which status. `null`: 301.
    pub status: Option<u16>,
    /// What replaces the whole key.
    pub replace_key: Option<String>,
    /// Or what replaces the prefix.
    pub replace_prefix: Option<String>,
}

fn is_https(scheme: Option<Scheme>) -> Option<bool> {
    scheme.map(|scheme| scheme == Scheme::Https)
}

fn scheme_of(https: Option<bool>) -> Option<Scheme> {
    https.map(|https| if https { Scheme::Https } else { Scheme::Http })
}

impl From<RoutingRule> for RedirectRecord {
    fn from(RoutingRule { prefix, error, host, scheme, status, key }: RoutingRule) -> RedirectRecord {
        let (replace_key, replace_prefix) = match key {
            Some(KeyReplacement::Whole(key)) => (Some(key), None),
            Some(KeyReplacement::Prefix(prefix)) => (None, Some(prefix)),
            None => (None, None),
        };
        RedirectRecord { prefix, error, host, https: is_https(scheme), status, replace_key, replace_prefix }
    }
}

impl TryFrom<RedirectRecord> for RoutingRule {
    type Error = AdminError;

    fn try_from(record: RedirectRecord) -> Result<RoutingRule, AdminError> {
        let RedirectRecord { prefix, error, host, https, status, replace_key, replace_prefix } = record;
        if replace_key.is_some() && replace_prefix.is_some() {
            return Err(AdminError::invalid("a redirect has replace_key or replace_prefix, and not both"));
        }
        let key = replace_key.map(KeyReplacement::Whole).or(replace_prefix.map(KeyReplacement::Prefix));
        Ok(RoutingRule { prefix, error, host, scheme: scheme_of(https), status, key })
    }
}

impl From<Website> for WebsiteRecord {
    fn from(website: Website) -> WebsiteRecord {
        match website {
            Website::Elsewhere { host, scheme } => WebsiteRecord {
                redirect_host: Some(host),
                redirect_https: is_https(scheme),
                ..WebsiteRecord::default()
            },
            Website::Files { index, error, rules } => {
                let redirects = rules.into_iter().map(Into::into).collect();
                WebsiteRecord { index: Some(index), error, redirects, ..WebsiteRecord::default() }
            }
        }
    }
}

impl TryFrom<WebsiteRecord> for Website {
    type Error = AdminError;

    fn try_from(record: WebsiteRecord) -> Result<Website, AdminError> {
        match record {
            WebsiteRecord { index: Some(index), error, redirects, redirect_host: None, redirect_https: None } => {
                Ok(Website::Files { index, error, rules: super::convert_all(redirects)? })
            }
            WebsiteRecord { index: None, error: None, redirects, redirect_host: Some(host), redirect_https }
                if redirects.is_empty() =>
            {
                Ok(Website::Elsewhere { host, scheme: scheme_of(redirect_https) })
            }
            _ => Err(AdminError::invalid("a website has an index, or else nothing but a redirect_host")),
        }
    }
}
