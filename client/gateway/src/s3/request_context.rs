//! A request in terms of bucket policies: its action, and what is known about it. The masters authorize it from that.

use super::dto;
use super::head::pairs;
use super::operation::{Operation, Query};
use super::signed::SignedRequest;
use crate::request_facts::{header, of_connection};
use cairn_common::listen::Peer;
use cairn_common::policy::{Action, ConditionKey, HEADERS};
use cairn_common::wire::master::RequestContext;
use http::HeaderName;

/// Whose the bucket of a request must be.
pub(crate) const EXPECTED_OWNER: &str = "x-amz-expected-bucket-owner";

/// Actions that have another name for a version that is named.
const OF_VERSIONS: &[(Action, Action)] = &[
    (Action::GetObject, Action::GetObjectVersion),
    (Action::GetObjectAcl, Action::GetObjectVersionAcl),
    (Action::GetObjectAttributes, Action::GetObjectVersionAttributes),
    (Action::GetObjectTagging, Action::GetObjectVersionTagging),
    (Action::GetObjectTorrent, Action::GetObjectVersionTorrent),
    (Action::DeleteObject, Action::DeleteObjectVersion),
    (Action::DeleteObjectTagging, Action::DeleteObjectVersionTagging),
    (Action::PutObjectAcl, Action::PutObjectVersionAcl),
    (Action::PutObjectTagging, Action::PutObjectVersionTagging),
];

/// The action of an operation, if it is one that policies speak of.
fn action(operation: &Operation, of_version: bool) -> Option<Action> {
    let action = operation.action?;
    let version = OF_VERSIONS.iter().find(|(current, _)| of_version && *current == action);
    Some(version.map_or(action, |(_, version)| *version))
}

/// The request context of an operation.
pub(crate) fn of_operation(
    operation: &Operation,
    access: Option<&str>,
    (signed, query): (&SignedRequest, Query<'_>),
    peer: Option<Peer>,
) -> RequestContext {
    let in_query = |wanted: &str| query.iter().find(|(name, _)| name == wanted).map(|(_, value)| value.clone());
    let version = in_query("versionId").filter(|version| !version.is_empty());
    let headers = &signed.headers;
    let mut facts = of_connection(peer);
    let mut know = |fact, value: Option<String>| facts.extend(value.map(|value| (fact, value)));
    know(ConditionKey::Prefix, in_query("prefix"));
    know(ConditionKey::Delimiter, in_query("delimiter"));
    know(ConditionKey::ContinuesUpload, operation.continues_upload().then(String::new));
    know(ConditionKey::MaxKeys, in_query("max-keys"));
    know(ConditionKey::SignatureAge, signed.age_ms.map(|age| age.to_string()));
    for name in headers.keys().map(HeaderName::as_str) {
        match name {
            "referer" => know(ConditionKey::Referer, header(headers, name)),
            "user-agent" => know(ConditionKey::UserAgent, header(headers, name)),
            "x-amz-tagging" => {
                let tags = pairs(&header(headers, name).unwrap_or_default());
                tags.into_iter().for_each(|(tag, value)| know(ConditionKey::RequestTag(tag), Some(value)));
            }
            _ if HEADERS.contains(&name) => know(ConditionKey::Header(name.to_owned()), header(headers, name)),
            _ => {}
        }
    }
    if access.is_some() {
        let (signed, version) = match signed.version_2 {
            Some(signed) => (signed, "AWS"),
            None if headers.contains_key(http::header::AUTHORIZATION) => ("REST-HEADER", "AWS4-HMAC-SHA256"),
            None => ("REST-QUERY-STRING", "AWS4-HMAC-SHA256"),
        };
        know(ConditionKey::AuthType, Some(signed.to_owned()));
        know(ConditionKey::SignatureVersion, Some(version.to_owned()));
    }
    let action = action(operation, version.is_some());
    know(ConditionKey::VersionId, version);
    // A copy has two buckets, each with an owner of its own: their names are compared here.
    let owner = dto::stated_owner(headers, EXPECTED_OWNER).filter(|_| !headers.contains_key("x-amz-copy-source"));
    RequestContext { access: access.map(str::to_owned), action, owner, facts }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::s3::operation::OPERATIONS;

    #[test]
    fn operations_have_their_actions() {
        let action = |name, of_version| action(OPERATIONS.iter().find(|row| row.name == name).unwrap(), of_version);
        assert_eq!(action("HeadObject", false), Some(Action::GetObject));
        assert_eq!(action("HeadObject", true), Some(Action::GetObjectVersion));
        assert_eq!(action("PutObject", true), Some(Action::PutObject));
        assert_eq!(action("ListBuckets", false), None);
    }
}
