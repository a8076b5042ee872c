//! Where in its text a policy is wrong. The masters only say what is wrong: that is all that their refusal has room for.

use super::document::RawStatement;
use super::parse::{Fault, read, statements};
use super::{Policy, PolicyError, PolicyKind};
use crate::name::BucketName;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// The members of a JSON object, each as the part of the text that it is.
type Members<'a> = BTreeMap<String, &'a RawValue>;

/// What is wrong with a policy, and where.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct PolicyFault {
    /// The line of the text, from 1.
    pub line: usize,
    /// What is wrong there.
    pub reason: String,
}

impl Policy {
    /// The first fault of a text that [`Policy::parse`] refuses; `None`: it is a policy.
    pub fn locate_fault(text: &str, bucket: &BucketName) -> Option<PolicyFault> {
        Policy::locate_fault_as(text, PolicyKind::Bucket(bucket))
    }

    /// The same for a policy of any kind.
    pub fn locate_fault_as(text: &str, kind: PolicyKind<'_>) -> Option<PolicyFault> {
        let Fault { error, reason, .. } = statements(text, kind).err()?;
        let at = |part: &str| PolicyFault { line: line_of(text, part), reason: reason.clone() };
        if error == PolicyError::Length {
            return Some(at(text));
        }
        let members: Members<'_> = match serde_json::from_str(text) {
            Ok(members) => members,
            Err(syntax) => return Some(of_json(text, text, &syntax)),
        };
        let is_known = |name: &str| ["Version", "Id", "Statement"].contains(&name);
        if let Some((name, value)) = members.iter().find(|(name, _)| !is_known(name)) {
            let reason = format!("a policy has no element {name:?}; there are: Version, Id, Statement");
            return Some(PolicyFault { reason, ..at(value.get()) });
        }
        if let (PolicyError::Version, Some(version)) = (error, members.get("Version")) {
            return Some(at(version.get()));
        }
        let Some(all) = members.get("Statement") else {
            return Some(PolicyFault { reason: "a policy has the element Statement".to_owned(), ..at(text) });
        };
        let statements: Vec<&RawValue> = serde_json::from_str(all.get()).unwrap_or_else(|_| vec![*all]);
        statements.iter().find_map(|one| of_statement(text, one.get(), kind)).or_else(|| Some(at(all.get())))
    }
}

fn of_statement(text: &str, statement: &str, kind: PolicyKind<'_>) -> Option<PolicyFault> {
    let Fault { element, reason, .. } = match serde_json::from_str::<RawStatement>(statement) {
        Ok(raw) => read(raw, kind).err()?,
        Err(error) => return Some(of_json(text, statement, &error)),
    };
    let members: Members<'_> = serde_json::from_str(statement).unwrap_or_default();
    let found = members.get_key_value(element).or_else(|| members.get_key_value(&format!("Not{element}")));
    Some(match found {
        Some((name, value)) => PolicyFault { line: line_of(text, value.get()), reason: format!("{name}: {reason}") },
        None => PolicyFault { line: line_of(text, statement), reason },
    })
}

fn of_json(text: &str, part: &str, error: &serde_json::Error) -> PolicyFault {
    let message = error.to_string();
    let reason = match message.rsplit_once(" at line ").map_or(&*message, |(reason, _)| reason) {
        reason if reason.contains("untagged enum") => "this element has a value of the wrong type",
        reason => reason,
    };
    PolicyFault { line: line_of(text, part) + error.line().saturating_sub(1), reason: reason.to_owned() }
}

/// The line in which `part`, a slice of `text`, begins.
fn line_of(text: &str, part: &str) -> usize {
    let offset = part.as_ptr().addr().saturating_sub(text.as_ptr().addr());
    1 + text.bytes().take(offset).filter(|byte| *byte == b'\n').count()
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = r#"{
        "Version": "2012-10-17",
        "Statement": [
            {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::one/a"},
            {
                "Effect": "Allow",
                "Principal": {"AWS": "*"},
                "Action": "s3:GetObject",
                "Resource": "arn:aws:s3:::one/*",
                "Condition": {"Bool": {"aws:SecureTransport": true}}
            }
        ]
    }"#;

    #[test]
    fn each_fault_is_found_at_its_line() {
        let line = |text: &str| Policy::locate_fault(text, &BucketName::new("one").unwrap()).map(|fault| fault.line);
        assert_eq!(line(GOOD), None);
        for (right, wrong, expected) in [
            ("2012-10-17", "2012", 2),
            ("Version", "version", 2),
            ("\"Allow\",", "\"Allow\",,", 6),
            ("Allow", "allow", 6),
            ("{\"AWS\": \"*\"}", "\"ann\"", 7),
            ("s3:GetObject", "s3:GetObjekt", 8),
            ("one/*", "other/*", 9),
            ("Bool", "Boolean", 10),
            ("Condition", "Conditions", 10),
        ] {
            assert_eq!(line(&GOOD.replace(right, wrong)), Some(expected), "{wrong}");
        }
        assert_eq!([line(""), line("[]"), line("{}")], [Some(1); 3]);
    }
}
