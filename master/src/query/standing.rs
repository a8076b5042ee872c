//! What an access key may do now: worked out from its row, its user or role, their groups and policies, and what it was got with.

use super::without_secret;
use crate::state::iam::rows::by_id;
use crate::store::key::{AccessKeyKey, KeyRow};
use crate::store::{MetaView, StoreError};
use cairn_common::iam::{ClusterRights, Entity, IamId, KeyTerms, Source, Standing, Temporary};
use cairn_common::ids::Stamp;
use cairn_common::limits::OPENID_TRUST_MS;
use cairn_common::policy::{Holder, Who};
use cairn_common::wire::command::Grant;
use cairn_common::wire::master::KeyInfo;
use serde_json::Value;
use std::collections::BTreeSet;

/// Why there is no standing.
#[derive(Debug)]
pub(crate) enum Stopped {
    /// The key does not work, for this reason.
    Because(String),
    Failed(StoreError),
}

impl From<StoreError> for Stopped {
    fn from(error: StoreError) -> Stopped {
        Stopped::Failed(error)
    }
}

impl Stopped {
    /// The reason apart from the store's failure.
    pub(crate) fn split<T>(outcome: Result<T, Stopped>) -> Result<Result<T, String>, StoreError> {
        match outcome {
            Ok(value) => Ok(Ok(value)),
            Err(Stopped::Because(reason)) => Ok(Err(reason)),
            Err(Stopped::Failed(error)) => Err(error),
        }
    }
}

fn stop<T>(reason: impl Into<String>) -> Result<T, Stopped> {
    Err(Stopped::Because(reason.into()))
}

/// That of the key of an id.
pub(crate) fn of_access(view: &dyn MetaView, access: &str, now: Stamp) -> Result<Standing, Stopped> {
    view.row(&AccessKeyKey(access))?.map_or_else(|| stop("there is no such access key"), |row| of_key(view, row, now))
}

/// That of a key. It holds until a change that revokes, or until the end that it names.
pub(crate) fn of_key(view: &dyn MetaView, row: KeyRow, now: Stamp) -> Result<Standing, Stopped> {
    let terms = row.terms().cloned().unwrap_or_default();
    let key = without_secret(row.into_record());
    if terms.disabled {
        return stop(format!("access key {} is disabled", key.access));
    }
    if key.expires.is_some_and(|expires| expires <= now) {
        return stop(format!("access key {} has expired", key.access));
    }
    let mut standing = match (terms.temporary(), terms.user) {
        (Some(temporary), _) => of_temporary(view, key, temporary, now)?,
        (None, Some(user)) => of_entity(view, key, &enabled(view, user, "its user")?, now)?,
        (None, None) => Standing { iam: terms.iam, ..Standing::from(key) },
    };
    restrict(&mut standing, terms);
    Ok(standing)
}

fn restrict(standing: &mut Standing, terms: KeyTerms) {
    if terms.limit.is_some() || (terms.user.is_some() && !terms.trusted) {
        drop_cluster_rights(standing);
    }
    if let Some(limit) = terms.limit {
        standing.holder.get_or_insert_with(|| holder(Who::Key, Some(standing.key.access.clone())));
        standing.limits.push(limit);
    }
}

fn drop_cluster_rights(standing: &mut Standing) {
    (standing.iam, standing.key.cluster_admin) = (false, false);
    standing.key.grants.retain(|grant| !grant.is_monitoring());
}

fn holder(who: Who, key: Option<String>) -> Holder {
    let (tags, claims) = Default::default();
    Holder { who, key, tags, claims, issued: None }
}

fn of_temporary(view: &dyn MetaView, key: KeyInfo, temporary: &Temporary, now: Stamp) -> Result<Standing, Stopped> {
    let source = match &temporary.source {
        Source::Key(access, keyed) => {
            let is_it =
                |row: &KeyRow| row.keyed() == *keyed && row.terms().is_none_or(|terms| terms.temporary().is_none());
            let Some(row) = view.row(&AccessKeyKey(access))?.filter(is_it) else {
                return stop("the key that it was got with is gone, or has a new secret");
            };
            let mut source = of_key(view, row, now)?;
            drop_cluster_rights(&mut source);
            source.holder.get_or_insert_with(|| holder(Who::Key, Some(access.clone())));
            source
        }
        Source::SignIn(user) => of_entity(view, key.clone(), &enabled(view, *user, "its user")?, now)?,
        Source::Provider(provider) => enabled(view, *provider, "its provider").map(|_| Standing::from(key.clone()))?,
    };
    let (issued, expires) = (key.created, earlier(key.expires, source.key.expires));
    let mut standing = match &temporary.role {
        Some((role, session)) => of_role(view, key, &enabled(view, *role, "its role")?, session)?,
        None => Standing {
            key: KeyInfo { cluster_admin: source.key.cluster_admin, grants: source.key.grants, ..key },
            ..source
        },
    };
    standing.key.expires = expires;
    if let Some(holder) = &mut standing.holder {
        (holder.issued, holder.claims) = (Some(issued), temporary.claims.clone());
    }
    Ok(standing)
}

fn earlier(one: Option<Stamp>, other: Option<Stamp>) -> Option<Stamp> {
    one.into_iter().chain(other).min()
}

fn enabled(view: &dyn MetaView, id: IamId, what: &str) -> Result<Entity, Stopped> {
    match by_id(view, id)? {
        Some(entity) if entity.disabled => stop(format!("{} is disabled", entity.name)),
        Some(entity) => Ok(entity),
        None => stop(format!("{what} has been deleted")),
    }
}

/// Until when the keys of a user work; `None`: for good.
pub(crate) fn end_of_user(view: &dyn MetaView, user: &Entity, now: Stamp) -> Result<Option<Stamp>, Stopped> {
    if user.disabled {
        return stop(format!("{} is disabled", user.name));
    }
    let Some(external) = user.external() else { return Ok(None) };
    let provider = enabled(view, external.provider, "its provider")?;
    if !external.admitted {
        return stop(format!("{} does not have {} any more, or none of its rules matches", provider.name, user.name));
    }
    let is_issuer = provider.provider().is_some_and(|provider| provider.settings.open_id().is_some());
    let end = is_issuer.then(|| external.signed_in.plus_ms(OPENID_TRUST_MS));
    if end.is_some_and(|end| end <= now) {
        stop(format!("{} has not signed in for 30 days", user.name))
    } else {
        Ok(end)
    }
}

/// That of a key of a user, or of a session of a role.
pub(crate) fn of_entity(
    view: &dyn MetaView,
    mut key: KeyInfo,
    entity: &Entity,
    now: Stamp,
) -> Result<Standing, Stopped> {
    key.expires = earlier(key.expires, end_of_user(view, entity, now)?);
    if entity.role().is_some() {
        return of_role(view, key, entity, "session");
    }
    let (mut policies, mut rights) = (Policies::default(), entity.cluster);
    policies.add(view, entity)?;
    for group in entity.groups() {
        let Some(group) = by_id(view, group)? else { continue };
        policies.add(view, &group)?;
        rights = if group.disabled { rights } else { rights.max(group.cluster) };
    }
    key.cluster_admin = rights == ClusterRights::Admin;
    key.grants = Vec::from_iter((rights == ClusterRights::Monitor).then(Grant::monitoring));
    let holder = Holder { tags: entity.tags.clone(), ..holder(Who::User(entity.name.clone()), None) };
    Ok(Standing { holder: Some(holder), policies: policies.texts, ..Standing::from(key) })
}

fn of_role(view: &dyn MetaView, key: KeyInfo, role: &Entity, session: &str) -> Result<Standing, Stopped> {
    let mut policies = Policies::default();
    policies.add(view, role)?;
    let holder = Holder { tags: role.tags.clone(), ..holder(Who::Role(role.name.clone(), session.to_owned()), None) };
    Ok(Standing { holder: Some(holder), policies: policies.texts, ..Standing::from(key) })
}

/// The policies of a user and its groups, each managed one once.
#[derive(Default)]
struct Policies {
    texts: Vec<(String, String)>,
    managed: BTreeSet<(IamId, bool)>,
}

impl Policies {
    fn add(&mut self, view: &dyn MetaView, entity: &Entity) -> Result<(), StoreError> {
        let mut texts: Vec<_> =
            entity.inline.iter().map(|(name, text)| (format!("inline policy {name:?}"), text.clone())).collect();
        for id in entity.attached.iter().filter(|id| self.managed.insert((**id, entity.disabled))) {
            texts.extend(
                by_id(view, *id)?.and_then(|found| Some((found.name.to_string(), found.policy()?.text().to_owned()))),
            );
        }
        let counted = |(source, text): (String, String)| {
            Some((format!("{source} of {}", entity.name), if entity.disabled { denials(&text)? } else { text }))
        };
        self.texts.extend(texts.into_iter().filter_map(counted));
        Ok(())
    }
}

/// A policy of only the `Deny` statements of another: to disable a group must give its members nothing.
fn denials(text: &str) -> Option<String> {
    let mut policy: Value = serde_json::from_str(text).ok()?;
    let all = match policy.get_mut("Statement")?.take() {
        Value::Array(statements) => statements,
        one => vec![one],
    };
    let denials: Vec<Value> = all.into_iter().filter(|statement| statement["Effect"] == "Deny").collect();
    (!denials.is_empty()).then(|| serde_json::json!({ "Statement": denials }).to_string())
}
