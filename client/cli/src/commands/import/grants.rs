//! What policies of MinIO allow, as grants of Cairn.
//!
//! A policy allows any action on any pattern of names; a grant has five rights below a prefix. So a right is given where policies allow what it is
//! mainly for, and where they deny any of it, it is not. What grants cannot express is omitted and reported.

use cairn_admin::keys::KeyRecord;
use cairn_common::bucket::covers_all;
use cairn_common::ids::{Stamp, TenantId};
use cairn_common::name::BucketName;
use cairn_common::policy::Action;
use cairn_common::wire::command::{Grant, Rights};
use cairn_common::wire::master::{KeyInfo, Right};
use glob::Pattern;
use serde::Deserialize;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};

/// The rights of an account.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Granted {
    pub(super) grants: Vec<Grant>,
    /// What is not so here, in a few words each.
    pub(super) left_out: BTreeSet<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Document {
    #[serde(default)]
    statement: OneOrMore<Statement>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Statement {
    effect: String,
    action: OneOrMore<String>,
    not_action: Option<Value>,
    resource: OneOrMore<String>,
    not_resource: Option<Value>,
    condition: Option<Map<String, Value>>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum OneOrMore<T> {
    More(Vec<T>),
    One(T),
}

impl<T> Default for OneOrMore<T> {
    fn default() -> OneOrMore<T> {
        OneOrMore::More(Vec::new())
    }
}

impl<T> OneOrMore<T> {
    fn all(&self) -> &[T] {
        match self {
            OneOrMore::More(all) => all,
            OneOrMore::One(one) => std::slice::from_ref(one),
        }
    }
}

/// Actions that any right in the bucket allows or implies.
const MINOR: [&str; 6] = [
    "GetBucketLocation",
    "ListAllMyBuckets",
    "HeadBucket",
    "ListBucketMultipartUploads",
    "ListMultipartUploadParts",
    "AbortMultipartUpload",
];

/// What the right to write includes and policies often leave out. Other actions do little beyond the main one of their right; and MinIO lets whoever
/// may delete an object delete its versions.
const PROTECTING: [Action; 2] = [Action::PutObjectRetention, Action::PutObjectLegalHold];
/// Actions that a remark names.
const LISTED_MAX: usize = 4;

/// Where a grant holds: bucket (empty: all of them) and prefix.
type GrantScope = (String, String);

/// What these policies, each with its name, allow a user together.
pub(super) fn granted<'a>(policies: impl IntoIterator<Item = (&'a str, &'a Value)>, user: &str) -> Granted {
    let mut left_out = BTreeSet::new();
    let (mut allowed, mut denied) = (BTreeMap::<GrantScope, Rights>::new(), Vec::new());
    let mut writes = Vec::new();
    for (name, policy) in policies {
        let Ok(document) = Document::deserialize(policy) else {
            // It may deny anything.
            return Granted { grants: Vec::new(), left_out: [format!("policy {name} cannot be read")].into() };
        };
        for statement in document.statement.all() {
            let mut tell = |what: &str| {
                left_out.insert(format!("policy {name} {what}"));
            };
            if statement.action.all().iter().any(|action| action.starts_with("admin:")) {
                tell("grants admin rights on the store: see cairn admin key create --admin");
            }
            if statement.effect != "Allow" {
                denied.push((
                    name,
                    Vec::from_iter(Action::ALL.iter().copied().filter(|action| statement.names(*action))),
                    statement.starts(user),
                ));
                continue;
            }
            let rights = rights_with(|right| needed(right).all(|action| statement.names(action)));
            if statement.not_action.is_some() || statement.not_resource.is_some() {
                tell("allows all but something");
            } else if rights == Rights::default() {
                let is_more = |action: &String| action.starts_with("s3:") && !MINOR.contains(&&action[3..]);
                if statement.action.all().iter().any(is_more) {
                    tell(&format!(
                        "allows only a part of a right, which is not granted: {}",
                        statement.action.all().join(", ")
                    ));
                }
            } else {
                if rights.write {
                    writes.extend(PROTECTING.into_iter().map(|action| (action, statement.names(action))));
                }
                for resource in statement.resource.all() {
                    match statement.place(resource, rights, user) {
                        Some((place, rights)) => {
                            let known = allowed.entry(place).or_default();
                            *known = combine(*known, rights, |one, other| one || other);
                        }
                        None => tell(&format!("has a condition or a pattern that grants cannot have: {resource}")),
                    }
                }
            }
        }
    }
    for (name, actions, starts) in denied {
        for ((bucket, prefix), allowed) in &mut allowed {
            let place = if bucket.is_empty() { String::new() } else { format!("{bucket}/{prefix}") };
            let meets = |start: &String| start.starts_with(&place) || place.starts_with(start.as_str());
            let taken: Vec<Action> = actions.iter().copied().filter(|action| action.right().of(allowed)).collect();
            if !taken.is_empty() && starts.iter().any(meets) {
                let lost = rights_with(|right| taken.iter().any(|action| action.right() == right));
                *allowed = combine(*allowed, lost, |allowed, lost| allowed && !lost);
                let grant = Grant { bucket: BucketName::new(bucket).ok(), prefix: prefix.clone(), rights: lost };
                left_out.insert(format!(
                    "policy {name} denies {}, so this is not granted: {}",
                    listed(&taken),
                    texts(&[grant]).concat()
                ));
            }
        }
    }
    let beyond: Vec<Action> = PROTECTING.into_iter().filter(|action| writes.contains(&(*action, false))).collect();
    if !beyond.is_empty() && allowed.values().any(|rights| rights.write) {
        left_out.insert(format!("write here includes {}", listed(&beyond)));
    }
    let grant = |((bucket, prefix), rights): (GrantScope, Rights)| {
        let bucket = if bucket.is_empty() { None } else { Some(BucketName::new(&bucket).ok()?) };
        (rights != Rights::default()).then_some(Grant { bucket, prefix, rights })
    };
    Granted { grants: allowed.into_iter().filter_map(grant).collect(), left_out }
}

/// Grants as `cairn admin key create` takes them.
pub(super) fn texts(grants: &[Grant]) -> Vec<String> {
    let key = KeyInfo {
        access: String::new(),
        name: String::new(),
        tenant: TenantId(1),
        cluster_admin: false,
        grants: grants.to_vec(),
        created: Stamp::before_ms(0),
        expires: None,
    };
    KeyRecord::from(key).grants
}

/// What two lists of grants both allow.
pub(super) fn shared(one: &[Grant], other: &[Grant]) -> Vec<Grant> {
    let meet = |one: &Grant, other: &Grant| {
        let bucket = match (&one.bucket, &other.bucket) {
            (Some(one), Some(other)) if one != other => return None,
            (Some(bucket), _) | (None, Some(bucket)) => Some(bucket.clone()),
            (None, None) => None,
        };
        let prefix = match () {
            () if covers_all(&one.prefix, &other.prefix) => &other.prefix,
            () if covers_all(&other.prefix, &one.prefix) => &one.prefix,
            () => return None,
        };
        let rights = combine(one.rights, other.rights, |one, other| one && other);
        (rights != Rights::default()).then(|| Grant { bucket, prefix: prefix.clone(), rights })
    };
    one.iter().flat_map(|one| other.iter().filter_map(move |other| meet(one, other))).collect()
}

impl Statement {
    /// Whether an action is among those of the statement.
    fn names(&self, action: Action) -> bool {
        let name = format!("s3:{}", action.name());
        let is_meant = |pattern: &String| Pattern::new(pattern).is_ok_and(|pattern| pattern.matches(&name));
        // What denies all but something may deny this.
        self.not_action.is_some() || self.action.all().iter().any(is_meant)
    }

    /// The place that a resource stands for, and which of the rights it gives there. `None`: no grant has such a place, or such a condition.
    fn place(&self, resource: &str, rights: Rights, user: &str) -> Option<(GrantScope, Rights)> {
        let resource = named(resource, user);
        let (bucket, key) = resource.split_once('/').map_or((resource.as_str(), None), |(b, k)| (b, Some(k)));
        let bucket = if bucket == "*" { "" } else { bucket };
        let of_bucket = Rights { list: rights.list, admin: rights.admin, ..Rights::default() };
        let (prefix, rights) = match key {
            None if bucket.is_empty() => ("", rights),
            None => ("", of_bucket),
            // MinIO counts the bucket itself among these.
            Some("*") => ("", rights),
            Some(key) => (key.strip_suffix('*')?, Rights { list: false, admin: false, ..rights }),
        };
        let prefix = match &self.condition {
            Some(conditions) if !conditions.is_empty() => {
                // The condition used for per-user home directories.
                let lists_alone = Rights { list: true, ..Rights::default() };
                let listed = conditions.get("StringLike")?.get("s3:prefix")?;
                let listed = listed.as_str().or_else(|| listed.as_array().filter(|all| all.len() == 1)?[0].as_str())?;
                let listed = named(listed.strip_suffix('*')?, user);
                if conditions.len() > 1 || rights != lists_alone || !prefix.is_empty() {
                    return None;
                }
                listed
            }
            _ => prefix.to_owned(),
        };
        let is_plain = |text: &str| !text.contains(['*', '?', '$']);
        // A prefix of a grant ends where a component does.
        let is_whole = prefix.is_empty() || prefix.ends_with('/');
        (is_plain(bucket) && is_plain(&prefix) && is_whole).then(|| ((bucket.to_owned(), prefix), rights))
    }

    /// What all names begin with that it is about.
    fn starts(&self, user: &str) -> Vec<String> {
        if self.not_resource.is_some() {
            return vec![String::new()];
        }
        let start = |resource: &String| {
            let resource = named(resource, user);
            match resource.find(['*', '?', '$']) {
                Some(end) => resource[..end].to_owned(),
                None if resource.contains('/') => resource,
                None => format!("{resource}/"),
            }
        };
        self.resource.all().iter().map(start).collect()
    }
}

/// A resource without what all begin with, for this user.
fn named(resource: &str, user: &str) -> String {
    let resource = resource.strip_prefix("arn:aws:s3:::").unwrap_or(resource);
    resource.replace("${aws:username}", user)
}

/// Actions as policies name them.
fn listed(actions: &[Action]) -> String {
    let names: Vec<String> = actions.iter().take(LISTED_MAX).map(|action| format!("s3:{}", action.name())).collect();
    match actions.len() - names.len() {
        0 => names.join(", "),
        more => format!("{} and {more} more", names.join(", ")),
    }
}

fn rights_with(has: impl Fn(Right) -> bool) -> Rights {
    Rights {
        read: has(Right::Read),
        write: has(Right::Write),
        list: has(Right::List),
        delete: has(Right::Delete),
        admin: has(Right::Admin),
    }
}

fn actions(right: Right) -> impl Iterator<Item = Action> {
    Action::ALL.iter().copied().filter(move |action| action.right() == right)
}

/// What must be allowed for a right: what it is mainly for.
fn needed(right: Right) -> impl Iterator<Item = Action> {
    let main = match right {
        Right::Read => Some(Action::GetObject),
        Right::Write => Some(Action::PutObject),
        Right::List => Some(Action::ListBucket),
        Right::Delete => Some(Action::DeleteObject),
        // It configures buckets in every way.
        Right::Admin => None,
    };
    actions(right).filter(move |action| main.is_none_or(|main| main == *action))
}

fn combine(one: Rights, other: Rights, with: fn(bool, bool) -> bool) -> Rights {
    Rights {
        read: with(one.read, other.read),
        write: with(one.write, other.write),
        list: with(one.list, other.list),
        delete: with(one.delete, other.delete),
        admin: with(one.admin, other.admin),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_admin::grants::parse_grant;
    use serde_json::json;

    /// What one policy of these statements allows the user ann, and how much of it is left out.
    fn of(statements: Value) -> (Vec<String>, usize) {
        let policy = json!({"Version": "2012-10-17", "Statement": statements});
        let granted = granted([("p", &policy)], "ann");
        (texts(&granted.grants), granted.left_out.len())
    }

    fn allow(actions: &[&str], resources: &[&str]) -> Value {
        let resources: Vec<_> = resources.iter().map(|name| format!("arn:aws:s3:::{name}")).collect();
        json!({"Effect": "Allow", "Action": actions, "Resource": resources})
    }

    #[test]
    fn the_policies_that_minio_has_by_itself_become_grants() {
        assert_eq!(of(json!([allow(&["s3:*"], &["*"])])), (vec!["*=all".to_owned()], 0));
        let reads = allow(&["s3:GetBucketLocation", "s3:GetObject"], &["*"]);
        assert_eq!(of(json!([reads])), (vec!["*=read".to_owned()], 0));
        assert_eq!(of(json!([allow(&["s3:PutObject"], &["*"])])), (vec!["*=write".to_owned()], 1));
        assert_eq!(of(json!({"Effect": "Allow", "Action": "admin:*"})), (vec![], 1));
    }

    #[test]
    fn rights_hold_where_the_policy_says() {
        let bucket = allow(&["s3:ListBucket", "s3:GetBucketLocation"], &["photos"]);
        let objects = allow(&["s3:GetObject", "s3:PutObject", "s3:DeleteObject*"], &["photos/${aws:username}/*"]);
        let expected = ["photos=list", "photos/ann/=read,write,delete"].map(str::to_owned).to_vec();
        assert_eq!(of(json!([bucket, objects])), (expected, 1));
        let mut own_folder = allow(&["s3:ListBucket"], &["photos"]);
        own_folder["Condition"] = json!({"StringLike": {"s3:prefix": ["${aws:username}/*"]}});
        assert_eq!(of(json!([own_folder])), (vec!["photos/ann/=list".to_owned()], 0));
        // The bucket itself is among what is in it.
        assert_eq!(of(json!([allow(&["s3:*"], &["photos/*"])])), (vec!["photos=all".to_owned()], 0));
    }

    #[test]
    fn nothing_is_allowed_that_was_not() {
        assert_eq!(of(json!([allow(&["s3:GetObjectTagging"], &["photos/*"])])), (vec![], 1));
        assert_eq!(of(json!([allow(&["s3:GetObject"], &["photos/a*", "photo?/*", "photos/a"])])), (vec![], 3));
        let mut from_home = allow(&["s3:GetObject"], &["photos/*"]);
        from_home["Condition"] = json!({"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}});
        assert_eq!(of(json!([from_home])), (vec![], 1));
        let all = json!({"Effect": "Allow", "NotAction": "s3:DeleteObject", "Resource": "*"});
        assert_eq!(of(json!([all])), (vec![], 1));
        let everything = allow(&["s3:*"], &["photos/*", "logs/*"]);
        for (action, resource, photos) in [
            ("s3:DeleteObjectVersion", "arn:aws:s3:::photos/old/*", "photos=read,write,list,admin"),
            ("s3:Put*", "arn:aws:s3:::photo*", "photos=read,list,delete"),
            ("s3:*", "arn:aws:s3:::photos", ""),
        ] {
            let deny = json!({"Effect": "Deny", "Action": action, "Resource": resource});
            let expected = ["logs=all", photos].into_iter().filter(|text| !text.is_empty()).map(str::to_owned);
            assert_eq!(of(json!([everything, deny])), (expected.collect(), 1), "{action}");
        }
    }

    #[test]
    fn where_a_key_may_do_less_or_more_the_actions_are_named() {
        let said =
            |statements: Value| Vec::from_iter(granted([("p", &json!({"Statement": statements}))], "ann").left_out);
        let deny = json!({"Effect": "Deny", "Action": "s3:DeleteObjectVersion", "Resource": "*"});
        let less = "policy p denies s3:DeleteObjectVersion, so this is not granted: photos=delete";
        assert_eq!(said(json!([allow(&["s3:*"], &["photos/*"]), deny])), [less]);
        let more = "write here includes s3:PutObjectRetention, s3:PutObjectLegalHold";
        assert_eq!(said(json!([allow(&["s3:PutObject", "s3:DeleteObject"], &["photos/*"])])), [more]);
    }

    #[test]
    fn a_service_account_may_do_what_it_and_its_user_may() {
        let grants = |all: &[&str]| all.iter().map(|text| parse_grant(text).unwrap()).collect::<Vec<_>>();
        let user = grants(&["photos=read,write,list", "logs/a/=read"]);
        let account = grants(&["*=read,delete"]);
        assert_eq!(texts(&shared(&user, &account)), ["photos=read", "logs/a/=read"]);
        assert_eq!(
            texts(&shared(&user, &grants(&["photos/x/=write", "logs/b/=read", "other=all"]))),
            ["photos/x/=write"]
        );
    }
}
