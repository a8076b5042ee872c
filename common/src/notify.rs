//! Notifications: which events of a bucket are sent to which webhook.
//!
//! The cluster's operator defines webhooks, and a rule can only name one: the masters call them from inside the network,
//! so a user who could give any address could make them call internal hosts.

use crate::event::EventKind;
use crate::ids::TenantId;
use crate::limits::{NOTIFICATIONS_MAX, NOTIFICATIONS_MAX_BYTES, WEBHOOK_TOKEN_MAX_BYTES, WEBHOOK_URL_MAX_BYTES};
use crate::name::WebhookName;
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};

/// Has events sent to a webhook.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotificationRule {
    /// Its name, which no other rule of the bucket has.
    pub id: String,
    /// To whom.
    pub webhook: WebhookName,
    /// How S3 names that, as it was given.
    pub arn: String,
    /// Whether it was given as a topic, and not as a queue: to S3 they are two lists.
    pub topic: bool,
    /// Names of events, which may end with a `*`.
    pub events: Vec<String>,
    /// Only of keys that start with this, written as in a form: percent-encoded, with `+` for a space.
    pub prefix: Option<String>,
    /// Only of keys that end with this, written in the same way.
    pub suffix: Option<String>,
}

/// Names that stand for several events.
const GROUPS: [&str; 3] = ["s3:ObjectCreated:*", "s3:ObjectRemoved:*", "s3:LifecycleExpiration:*"];

/// Rules that cannot be kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum NotifyError {
    /// Too many, or too much altogether.
    #[error("at most {NOTIFICATIONS_MAX} notifications are kept, of {NOTIFICATIONS_MAX_BYTES} bytes altogether")]
    Size,
    /// A rule is for no event.
    #[error("a notification is for at least one event")]
    Nothing,
    /// An event that is never sent.
    #[error(
        "events are s3:ObjectCreated:* (Put, Post, Copy, CompleteMultipartUpload), s3:ObjectRemoved:* and s3:LifecycleExpiration:* (Delete, \
         DeleteMarkerCreated)"
    )]
    Event,
    /// Two rules of one name.
    #[error("two notifications have the same id")]
    Id,
}

impl NotificationRule {
    /// Whether an event is sent to the webhook.
    pub fn wants(&self, cause: EventKind, key: &str) -> bool {
        self.events.iter().any(|pattern| covers(pattern, cause.event()))
            && key.as_bytes().starts_with(&decoded(self.prefix.as_deref()))
            && key.as_bytes().ends_with(&decoded(self.suffix.as_deref()))
    }

    fn check(&self) -> Result<(), NotifyError> {
        let is_known = |pattern: &String| {
            GROUPS.contains(&pattern.as_str()) || EventKind::ALL.iter().any(|cause| cause.event() == pattern)
        };
        match self.events.iter().all(is_known) {
            true if self.events.is_empty() => Err(NotifyError::Nothing),
            true => Ok(()),
            false => Err(NotifyError::Event),
        }
    }

    fn bytes(&self) -> usize {
        let texts = [&self.id, &self.arn].into_iter().chain(&self.events).chain(&self.prefix).chain(&self.suffix);
        texts.map(|text| text.len() + 1).sum()
    }
}

/// What a filter stands for. A percent sign that begins no code is one.
fn decoded(filter: Option<&str>) -> Vec<u8> {
    percent_decode_str(&filter.unwrap_or_default().replace('+', " ")).collect()
}

/// Whether an event is what a pattern stands for, which may end with a `*`.
fn covers(pattern: &str, event: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(start) => event.starts_with(start),
        None => event == pattern,
    }
}

/// The first thing that is wrong with rules, if any. No rules at all is how they are taken off.
pub fn check_notifications(rules: &[NotificationRule]) -> Result<(), NotifyError> {
    let bytes = rules.iter().map(NotificationRule::bytes).sum::<usize>();
    if rules.len() > NOTIFICATIONS_MAX || bytes > NOTIFICATIONS_MAX_BYTES {
        return Err(NotifyError::Size);
    }
    let is_again = |(n, rule): (usize, &NotificationRule)| rules[..n].iter().any(|other| other.id == rule.id);
    if rules.iter().enumerate().any(is_again) {
        return Err(NotifyError::Id);
    }
    rules.iter().try_for_each(NotificationRule::check)
}

/// Where events can be sent, as the masters keep it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    /// Its name.
    pub name: WebhookName,
    /// Where: `http://` or `https://`.
    pub url: String,
    /// The token that authenticates calls to it, sealed under the cluster key.
    pub sealed_token: Option<Vec<u8>>,
}

/// Precedes the tenants in the address of a webhook, in messages and in rows of 0.2.0. What follows a `#` is never sent.
const TENANTS: &str = "#tenants=";

/// The address of a webhook that is for these tenants too.
pub fn with_tenants(url: &str, tenants: &[TenantId]) -> String {
    let numbers: Vec<String> = tenants.iter().map(|tenant| tenant.0.to_string()).collect();
    if numbers.is_empty() { url.to_owned() } else { format!("{url}{TENANTS}{}", numbers.join(",")) }
}

/// The tenants that the address of a webhook names.
pub fn tenants_of(url: &str) -> Vec<TenantId> {
    let numbers = url.split_once(TENANTS).map_or("", |(_, numbers)| numbers);
    numbers.split(',').filter_map(|number| number.parse().ok()).map(TenantId).collect()
}

/// The address of a webhook without its tenants.
pub fn without_tenants(url: &str) -> &str {
    url.split_once(TENANTS).map_or(url, |(address, _)| address)
}

/// Whether the address of a webhook names a tenant.
pub fn names_tenant(url: &str, tenant: TenantId) -> bool {
    tenants_of(url).contains(&tenant)
}

/// What is wrong with the address of a webhook or with its token, if anything.
pub fn check_webhook(url: &str, token: Option<&str>) -> Result<(), &'static str> {
    let address = url.parse::<http::Uri>().ok().filter(|_| url.len() <= WEBHOOK_URL_MAX_BYTES);
    let address = address.ok_or("the address of a webhook is a URL such as https://example.com/events")?;
    if !matches!(address.scheme_str(), Some("http" | "https")) || address.host().is_none_or(str::is_empty) {
        return Err("the address of a webhook begins with https:// or http:// and names a host");
    }
    if address.authority().is_some_and(|authority| authority.as_str().contains('@')) {
        return Err("the address of a webhook is shown to every administrator: give a token instead of a password");
    }
    let is_printable = |token: &str| !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic());
    if token.is_some_and(|token| !is_printable(token) || token.len() > WEBHOOK_TOKEN_MAX_BYTES) {
        return Err("the token of a webhook is one line of printable characters without spaces");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule(events: &[&str]) -> NotificationRule {
        NotificationRule {
            id: "a".to_owned(),
            webhook: WebhookName::new("hook").unwrap(),
            arn: String::new(),
            topic: false,
            events: events.iter().map(|event| (*event).to_owned()).collect(),
            prefix: None,
            suffix: None,
        }
    }

    #[test]
    fn a_rule_is_for_its_events_and_keys_and_no_others() {
        let created = rule(&["s3:ObjectCreated:*"]);
        let wanted: Vec<EventKind> = EventKind::ALL.into_iter().filter(|cause| created.wants(*cause, "k")).collect();
        assert_eq!(wanted, [EventKind::Put, EventKind::Copy, EventKind::Multipart, EventKind::Again, EventKind::Post]);
        let one = rule(&["s3:ObjectRemoved:Delete", "s3:LifecycleExpiration:DeleteMarkerCreated"]);
        let wanted: Vec<EventKind> = EventKind::ALL.into_iter().filter(|cause| one.wants(*cause, "k")).collect();
        assert_eq!(wanted, [EventKind::Delete, EventKind::ExpireMark]);
        let photos = NotificationRule { prefix: Some("in/".to_owned()), suffix: Some(".jpg".to_owned()), ..created };
        let keys = ["in/a.jpg", "in/.jpg", "in/a.png", "out/a.jpg", "in.jpg"];
        assert_eq!(keys.map(|key| photos.wants(EventKind::Put, key)), [true, true, false, false, false]);
    }

    #[test]
    fn filters_are_written_as_in_a_form() {
        for (filter, key, is_wanted) in [
            ("my+photos/", "my photos/x", true),
            ("my photos/", "my photos/x", true),
            ("my+photos/", "my+photos/x", false),
            ("my%2Bphotos/", "my+photos/x", true),
            ("caf%C3%A9/", "café/x", true),
            ("café/", "café/x", true),
            ("100%/", "100%/x", true),
        ] {
            let rule = NotificationRule { prefix: Some(filter.to_owned()), ..rule(&["s3:ObjectCreated:*"]) };
            assert_eq!(rule.wants(EventKind::Put, key), is_wanted, "{filter} {key}");
            let suffix = NotificationRule { prefix: None, suffix: Some(filter.to_owned()), ..rule };
            assert_eq!(suffix.wants(EventKind::Put, key.trim_end_matches('x')), is_wanted, "{filter} {key}");
        }
    }

    #[test]
    fn rules_that_cannot_be_kept_are_refused() {
        let put = || rule(&["s3:ObjectCreated:Put"]);
        let numbered =
            |count: usize| -> Vec<_> { (0..count).map(|n| NotificationRule { id: n.to_string(), ..put() }).collect() };
        assert_eq!(check_notifications(&numbered(NOTIFICATIONS_MAX)), Ok(()));
        assert_eq!(check_notifications(&numbered(NOTIFICATIONS_MAX + 1)), Err(NotifyError::Size));
        assert_eq!(check_notifications(&[put(), put()]), Err(NotifyError::Id));
        let long = NotificationRule { prefix: Some("x".repeat(NOTIFICATIONS_MAX_BYTES)), ..put() };
        assert_eq!(check_notifications(&[long]), Err(NotifyError::Size));
        assert_eq!(check_notifications(&[rule(&[])]), Err(NotifyError::Nothing));
        for never in ["s3:ObjectCreated:Patch", "s3:ObjectAccessed:*", "s3:*", "*", "", "s3:objectcreated:put"] {
            assert_eq!(
                check_notifications(&[rule(&["s3:ObjectCreated:Put", never])]),
                Err(NotifyError::Event),
                "{never}"
            );
        }
    }

    #[test]
    fn the_address_of_a_webhook_names_the_tenants_that_it_is_for() {
        let (url, tenants) = ("https://example.com/events?a=b", vec![TenantId(2), TenantId(30)]);
        let named = with_tenants(url, &tenants);
        assert_eq!(named, "https://example.com/events?a=b#tenants=2,30");
        assert_eq!((check_webhook(&named, None), with_tenants(url, &[]).as_str()), (Ok(()), url));
        let names = |tenant| names_tenant(&named, TenantId(tenant));
        assert!(names(2) && names(30) && !names(3) && !names(0) && !names_tenant(url, TenantId(2)));
    }

    #[test]
    fn webhooks_are_http_addresses_without_passwords() {
        for good in ["https://example.com/events?a=b", "http://127.0.0.1:9000", "http://[::1]:9/x"] {
            assert_eq!(check_webhook(good, Some("token")), Ok(()), "{good}");
        }
        for bad in [
            "",
            "example.com",
            "/events",
            "ftp://example.com/",
            "https://",
            "https://me:secret@example.com/",
            "http://a b/",
        ] {
            assert!(check_webhook(bad, None).is_err(), "{bad}");
        }
        for bad in ["", "a b", "a\nb", "é"] {
            assert!(check_webhook("http://a/", Some(bad)).is_err(), "{bad:?}");
        }
    }
}
