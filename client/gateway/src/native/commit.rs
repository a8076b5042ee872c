//! Changes of several files in one step: what was written under other names appears atomically, or not at all.

use super::Call;
use super::json;
use super::problem::{Outcome, bad_request};
use super::representation::COMMIT;
use crate::bucket_log::OtherObject;
use crate::conditions;
use crate::context::content_length;
use crate::limits::{CHANGES_JSON_MAX_BYTES, JSON_MAX_BYTES};
use crate::made_private::MadePrivate;
use crate::upload::IncomingBody;
use axum::response::Response;
use cairn_client::{Error, ErrorKind};
use cairn_common::bucket::Tags;
use cairn_common::file::{Condition, ETagCondition};
use cairn_common::limits::{CHANGES_MAX, FILE_TAGS_MAX};
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::policy::Action;
use cairn_common::wire::bounded::up_to_one_over;
use cairn_common::wire::command::BatchItem;
use cairn_common::wire::master::MasterError;
use http::{HeaderValue, StatusCode};
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct CommitDocument {
    #[serde(deserialize_with = "up_to_one_over::<_, _, CHANGES_MAX>")]
    changes: Vec<ChangeDocument>,
}

/// A change, under its name. ETags are without quotes.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum ChangeDocument {
    Rename(Rename),
    Copy(Copy),
    Delete(Delete),
    Tags(Labels),
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Rename {
    from: Key,
    to: Key,
    if_match: Option<String>,
    replaces: Option<String>,
    if_none_match: Option<Star>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Copy {
    /// If it is another one.
    from_bucket: Option<BucketName>,
    from: Key,
    to: Key,
    if_match: Option<String>,
    replaces: Option<String>,
    if_none_match: Option<Star>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Delete {
    key: Key,
    if_match: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Labels {
    key: Key,
    #[serde(deserialize_with = "few_tags")]
    tags: Tags,
}

/// The one thing that `if_none_match` can say.
#[derive(Debug, Deserialize)]
enum Star {
    #[serde(rename = "*")]
    Any,
}

#[derive(Serialize)]
struct CommittedDocument {
    /// A number beyond what JSON's readers keep exact.
    commit: String,
    time: String,
    /// Keys whose file was renamed or restored without its ACL.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    made_private: Vec<Key>,
}

/// Keeps one tag more than a file may have, so that the masters refuse them and the excess is never held.
fn few_tags<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Tags, D::Error> {
    struct FewTags;

    impl<'de> Visitor<'de> for FewTags {
        type Value = Tags;

        fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("a map")
        }

        fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Tags, A::Error> {
            let mut tags = Tags::new();
            while let Some((name, value)) = entries.next_entry()? {
                if tags.len() <= FILE_TAGS_MAX as usize {
                    tags.insert(name, value);
                }
            }
            Ok(tags)
        }
    }

    deserializer.deserialize_map(FewTags)
}

impl ChangeDocument {
    fn change(self, bucket: &BucketName) -> BatchItem {
        match self {
            ChangeDocument::Rename(Rename { from, to, if_match, replaces, if_none_match }) => BatchItem::Rename {
                from,
                to,
                from_condition: on(if_match, None),
                condition: on(replaces, if_none_match),
            },
            ChangeDocument::Copy(Copy { from_bucket, from, to, if_match, replaces, if_none_match }) => {
                BatchItem::Copy {
                    from: FilePath { bucket: from_bucket.unwrap_or_else(|| bucket.clone()), key: from },
                    from_condition: on(if_match, None),
                    to,
                    condition: on(replaces, if_none_match),
                }
            }
            ChangeDocument::Delete(Delete { key, if_match }) => {
                BatchItem::Delete { key, condition: on(if_match, None) }
            }
            ChangeDocument::Tags(Labels { key, tags }) => BatchItem::SetTags { key, tags },
        }
    }
}

fn on(tag: Option<String>, none: Option<Star>) -> Condition {
    let if_match = tag.map(conditions::of_document);
    Condition { if_match, if_none_match: none.map(|Star::Any| ETagCondition::Any), ..Condition::default() }
}

/// Makes all changes, or none. The masters authorize each one.
pub(crate) async fn commit(call: Call, body: IncomingBody, bucket: BucketName) -> Outcome<Response> {
    // Long documents are read a few at a time.
    let is_short = content_length(&call.headers).is_some_and(|length| length <= JSON_MAX_BYTES as u64);
    if !is_short {
        may_change_something(&call, &bucket).await?;
    }
    let sharer = call.identity.sharer();
    let _place = if is_short { None } else { Some(call.features.uploads.long_documents.acquire(sharer).await) };
    let missing =
        || bad_request("The body must be JSON: {\"changes\": [{\"rename\": {\"from\": \"KEY\", \"to\": \"KEY\"}}]}.");
    let order: CommitDocument = json::read_up_to(CHANGES_JSON_MAX_BYTES, body).await?.ok_or_else(missing)?;
    let changes: Vec<BatchItem> = order.changes.into_iter().map(|wanted| wanted.change(&bucket)).collect();
    let noted =
        call.notes().map(|notes| (notes, changes.iter().flat_map(|change| noted(&bucket, change)).collect::<Vec<_>>()));
    for (action, path) in changes.iter().flat_map(|change| looked_at(&bucket, change)) {
        call.features.old_stores.settle(&call.client, action, &path).await?;
    }
    let made_private = MadePrivate::default();
    let (stamp, _) = made_private.noting(&call.client).apply_batch(&bucket, changes).await?;
    if let Some((notes, changed)) = noted {
        notes.add(changed);
    }
    let committed =
        CommittedDocument { commit: stamp.to_string(), time: json::time(stamp), made_private: made_private.keys() };
    let mut response = json::answer(StatusCode::OK, &committed);
    response.headers_mut().insert(COMMIT, HeaderValue::from(stamp.0));
    Ok(response)
}

/// Refuses a caller who could make no change at all in the bucket.
async fn may_change_something(call: &Call, bucket: &BucketName) -> Result<(), Error> {
    for action in [Action::PutObject, Action::DeleteObject, Action::PutObjectTagging] {
        match call.features.context.authorize(&call.identity, action, (bucket, None)).await {
            Err(problem) if problem.kind() == ErrorKind::Denied => {}
            outcome => return outcome.map(drop),
        }
    }
    Err(MasterError::Denied.into())
}

/// The files that a change is made of, or whose state it depends on, each with what it does to it.
fn looked_at(bucket: &BucketName, change: &BatchItem) -> Vec<(Action, FilePath)> {
    let in_bucket = |key: &Key| FilePath { bucket: bucket.clone(), key: key.clone() };
    let target = |action, key: &Key, condition: &Condition| (!condition.is_empty()).then(|| (action, in_bucket(key)));
    let (source, target) = match change {
        BatchItem::Rename { from, to, condition, .. } => {
            (Some(in_bucket(from)), target(Action::PutObject, to, condition))
        }
        BatchItem::Copy { from, to, condition, .. } => (Some(from.clone()), target(Action::PutObject, to, condition)),
        BatchItem::Delete { key, condition } => (None, target(Action::DeleteObject, key, condition)),
        BatchItem::SetTags { key, .. } => (None, Some((Action::PutObjectTagging, in_bucket(key)))),
    };
    source.map(|source| (Action::GetObject, source)).into_iter().chain(target).collect()
}

/// What access logs say of a change.
fn noted(bucket: &BucketName, change: &BatchItem) -> impl Iterator<Item = OtherObject> {
    let in_bucket = |key: &Key| FilePath { bucket: bucket.clone(), key: key.clone() };
    let (operation, key, from) = match change {
        BatchItem::Rename { from, to, .. } => ("BATCH.RENAME.OBJECT", to, Some(in_bucket(from))),
        BatchItem::Copy { from, to, .. } => ("BATCH.COPY.OBJECT", to, Some(from.clone())),
        BatchItem::Delete { key, .. } => ("BATCH.DELETE.OBJECT", key, None),
        BatchItem::SetTags { key, .. } => ("BATCH.PUT.OBJECT_TAGGING", key, None),
    };
    let changed = OtherObject { operation: Some(operation), path: in_bucket(key), version: None, outcome: None };
    [changed].into_iter().chain(from.map(|from| OtherObject::source(&from, None)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_says_what_it_is_and_nothing_that_is_not_understood() {
        for good in [
            r#"{"changes": []}"#,
            r#"{"changes": [{"rename": {"from": "a", "to": "b", "if_match": "b3-1", "if_none_match": "*"}}]}"#,
            r#"{"changes": [{"copy": {"from_bucket": "one", "from": "a", "to": "b", "replaces": "b3-1"}}]}"#,
            r#"{"changes": [{"delete": {"key": "a", "if_match": "*"}}, {"tags": {"key": "b", "tags": {"c": "d"}}}]}"#,
        ] {
            assert!(serde_json::from_str::<CommitDocument>(good).is_ok(), "{good}");
        }
        for bad in [
            r#"{}"#,
            r#"{"changes": [{}]}"#,
            r#"{"changes": [{"move": {"from": "a", "to": "b"}}]}"#,
            r#"{"changes": [{"rename": {"from": "a", "to": ""}}]}"#,
            r#"{"changes": [{"rename": {"from": "a", "to": "b", "if-match": "x"}}]}"#,
            r#"{"changes": [{"rename": {"from": "a", "to": "b", "if_none_match": "x"}}]}"#,
            r#"{"changes": [{"delete": {"key": "a"}, "tags": {"key": "b", "tags": {}}}]}"#,
            r#"{"changes": [{"delete": {"key": "a", "if_none_match": "*"}}]}"#,
        ] {
            assert!(serde_json::from_str::<CommitDocument>(bad).is_err(), "{bad}");
        }
    }
}
