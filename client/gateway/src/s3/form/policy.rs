//! The policy of a form: its expiry, and what its fields and its file may be. Its signer lets any client upload what it allows.
//!
//! What is not understood is refused, and so is a field that the policy says nothing of ("Creating a POST policy", Amazon S3 API
//! Reference). Pure.

use crate::limits::FORM_CONDITIONS_MAX;
use s3s::dto::{Timestamp, TimestampFormat};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

/// Fields that no condition must speak of: they carry the policy itself.
const OWN: &[&str] = &["policy", "x-amz-signature", "awsaccesskeyid", "signature"];

/// A policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FormPolicy {
    /// In milliseconds since 1970.
    expiration_ms: u64,
    conditions: Vec<FieldCondition>,
    /// Length of the file, in bytes: from, to and with.
    length: (u64, u64),
}

/// What a field must be. Names are in lower case: browsers, tools and policies write them as they like.
#[derive(Clone, Debug, PartialEq, Eq)]
enum FieldCondition {
    Equals { field: String, value: String },
    StartsWith { field: String, start: String },
}

impl FieldCondition {
    fn field(&self) -> &str {
        match self {
            FieldCondition::Equals { field, .. } | FieldCondition::StartsWith { field, .. } => field,
        }
    }
}

/// Why a form is not what its policy allows.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum PolicyViolation {
    /// Too late.
    #[error("Invalid according to Policy: Policy expired")]
    Expired,
    /// A field is not what it must be.
    #[error("Invalid according to Policy: Policy Condition failed for the field '{0}'")]
    Condition(String),
    /// Nothing is said of a field.
    #[error("Invalid according to Policy: Extra input field '{0}'")]
    Extra(String),
}

/// The document is no policy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Invalid Policy: {0}")]
pub(super) struct InvalidPolicy(String);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PolicyDocument {
    expiration: String,
    conditions: Vec<Value>,
}

impl FormPolicy {
    /// Reads a policy, decoded from base64.
    pub(super) fn parse(json: &[u8]) -> Result<FormPolicy, InvalidPolicy> {
        let wrong = |what: &str| InvalidPolicy(what.to_owned());
        let document: PolicyDocument =
            serde_json::from_slice(json).map_err(|problem| InvalidPolicy(problem.to_string()))?;
        let expiration_ms =
            time_ms(&document.expiration).ok_or_else(|| wrong("the expiration is no time of ISO 8601"))?;
        if document.conditions.len() > FORM_CONDITIONS_MAX {
            return Err(wrong("it has too many conditions"));
        }
        let mut policy = FormPolicy { expiration_ms, conditions: Vec::new(), length: (0, u64::MAX) };
        for condition in &document.conditions {
            policy
                .take(condition)
                .ok_or_else(|| InvalidPolicy(format!("the condition {condition} is not understood")))?;
        }
        Ok(policy)
    }

    fn take(&mut self, condition: &Value) -> Option<()> {
        match condition {
            Value::Object(pairs) => {
                let (field, value) = pairs.iter().next().filter(|_| pairs.len() == 1)?;
                let (field, value) = (field.to_ascii_lowercase(), text(value)?);
                self.conditions.push(FieldCondition::Equals { field, value });
            }
            Value::Array(items) => {
                let [operator, first, second] = items.as_slice() else { return None };
                let operator = operator.as_str()?.to_ascii_lowercase();
                if operator == "content-length-range" {
                    let (from, to) = (number(first)?, number(second)?);
                    self.length = (self.length.0.max(from), self.length.1.min(to));
                    return Some(());
                }
                let field = first.as_str()?.strip_prefix('$')?.to_ascii_lowercase();
                self.conditions.push(match operator.as_str() {
                    "eq" => FieldCondition::Equals { field, value: text(second)? },
                    "starts-with" => FieldCondition::StartsWith { field, start: text(second)? },
                    _ => return None,
                });
            }
            _ => return None,
        }
        Some(())
    }

    /// Until when it is good, in milliseconds since 1970.
    pub(super) fn expiration_ms(&self) -> u64 {
        self.expiration_ms
    }

    /// Shortest and longest file that is allowed, in bytes.
    pub(super) fn length(&self) -> (u64, u64) {
        self.length
    }

    /// Whether the policy allows these fields now. `fields` has names in lower case, and the bucket as `bucket`; what is not
    /// there counts as empty.
    pub(super) fn check(&self, now_ms: u64, fields: &BTreeMap<String, String>) -> Result<(), PolicyViolation> {
        if now_ms >= self.expiration_ms {
            return Err(PolicyViolation::Expired);
        }
        for condition in &self.conditions {
            let found = fields.get(condition.field()).map(String::as_str).unwrap_or_default();
            let holds = match condition {
                FieldCondition::Equals { value, .. } => found == value,
                FieldCondition::StartsWith { start, .. } => found.starts_with(start.as_str()),
            };
            if !holds {
                return Err(PolicyViolation::Condition(condition.field().to_owned()));
            }
        }
        let covered = |name: &str| {
            OWN.contains(&name)
                || name.starts_with("x-ignore-")
                || self.conditions.iter().any(|known| known.field() == name)
        };
        match fields.keys().find(|name| !covered(name)) {
            Some(extra) => Err(PolicyViolation::Extra(extra.clone())),
            None => Ok(()),
        }
    }
}

fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

fn number(value: &Value) -> Option<u64> {
    match value {
        Value::Number(number) => number.as_u64(),
        Value::String(text) if text.bytes().all(|byte| byte.is_ascii_digit()) => text.parse().ok(),
        _ => None,
    }
}

/// A time of ISO 8601, in milliseconds since 1970. Between day and hour stands a `T`; `s3s` would take a space.
pub(super) fn time_ms(text: &str) -> Option<u64> {
    let text = Some(text).filter(|text| text.as_bytes().get(10) == Some(&b'T'))?;
    super::super::dto::milliseconds(Timestamp::parse(TimestampFormat::DateTime, text).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const NOW: u64 = 1_700_000_000_000;

    fn policy(conditions: Value) -> Result<FormPolicy, InvalidPolicy> {
        let document = json!({"expiration": "2030-01-01T00:00:00.000Z", "conditions": conditions});
        FormPolicy::parse(document.to_string().as_bytes())
    }

    fn fields(fields: &[(&str, &str)]) -> BTreeMap<String, String> {
        fields.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn a_form_within_its_policy_is_allowed_until_it_expires() {
        let conditions =
            json!([{"bucket": "b"}, ["starts-with", "$key", "in/"], ["EQ", "$Acl", "private"], {"status": 201}]);
        let policy = policy(conditions).unwrap();
        let right = [("bucket", "b"), ("key", "in/x"), ("acl", "private"), ("status", "201"), ("policy", "…")];
        assert_eq!(policy.check(NOW, &fields(&right)), Ok(()));
        let ignored = [&right[..], &[("x-ignore-me", "1"), ("x-amz-signature", "2")]].concat();
        assert_eq!(policy.check(NOW, &fields(&ignored)), Ok(()));
        assert_eq!(policy.check(1_893_456_000_000, &fields(&right)), Err(PolicyViolation::Expired));
        for (name, value) in [("bucket", "c"), ("key", "out/x"), ("acl", "public-read"), ("status", "200")] {
            let wrong = [&right[..], &[(name, value)]].concat();
            assert_eq!(policy.check(NOW, &fields(&wrong)), Err(PolicyViolation::Condition(name.to_owned())));
        }
        let extra = [&right[..], &[("x-amz-meta-a", "1")]].concat();
        assert_eq!(policy.check(NOW, &fields(&extra)), Err(PolicyViolation::Extra("x-amz-meta-a".to_owned())));
        assert_eq!(policy.check(NOW, &fields(&right[1..])), Err(PolicyViolation::Condition("bucket".to_owned())));
    }

    #[test]
    fn a_policy_that_names_no_bucket_allows_none() {
        let policy = policy(json!([{"key": "x"}])).unwrap();
        let form = fields(&[("bucket", "b"), ("key", "x")]);
        assert_eq!(policy.check(NOW, &form), Err(PolicyViolation::Extra("bucket".to_owned())));
    }

    #[test]
    fn all_ranges_of_length_apply() {
        let both = policy(json!([["content-length-range", 1, 10], ["content-length-range", "5", 20]])).unwrap();
        assert_eq!(both.length(), (5, 10));
        assert_eq!(policy(json!([])).unwrap().length(), (0, u64::MAX));
    }

    #[test]
    fn what_is_not_understood_is_refused() {
        for conditions in [
            json!({}),
            json!([{}]),
            json!([{"a": "1", "b": "2"}]),
            json!([{"a": null}]),
            json!(["eq"]),
            json!([["eq", "$key"]]),
            json!([["eq", "key", "x"]]),
            json!([["ends-with", "$key", "x"]]),
            json!([["content-length-range", -1, 2]]),
            json!([["content-length-range", 0]]),
            json!([["content-length-range", "", 1.5]]),
            json!(vec![json!({"a": "1"}); FORM_CONDITIONS_MAX + 1]),
        ] {
            assert!(policy(conditions.clone()).is_err(), "{conditions}");
        }
        for document in [
            "",
            "{}",
            "[]",
            r#"{"expiration": "2030-01-01T00:00:00Z"}"#,
            r#"{"EXPIRATION": "2030-01-01T00:00:00Z", "conditions": []}"#,
            r#"{"expiration": "tomorrow", "conditions": []}"#,
            r#"{"expiration": "2030-01-01 00:00:00+00:00", "conditions": []}"#,
            r#"{"expiration": "2030-01-01T00:00:00Z", "conditions": [], "more": 1}"#,
        ] {
            assert!(FormPolicy::parse(document.as_bytes()).is_err(), "{document}");
        }
    }
}
