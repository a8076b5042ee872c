//! Users, groups, roles, policies and providers. The master that proposes a command has authorized it and checked its texts; what depends on
//! other rows is checked here.
//!
//! Whatever changes an existing identity makes earlier authorizations stale: a new policy or group may deny something.

mod edit;
mod key;
pub(crate) mod rows;
mod sign_in;

pub(super) use key::{index_key, unindex_key};

use super::tx::{ApplyResult, Tx};
use super::{access, authorization};
use crate::store::KeyRange;
use crate::store::key::{AccessKeyKey, AccountKey, Link, LinkKey};
use cairn_common::iam::IamFault::{DeleteConflict, EntityAlreadyExists, MalformedPolicyDocument, ValidationError};
use cairn_common::iam::{Details, Entity, EntityKind, EntityName, IamChange, IamCommand, IamId, SecretText, Target};
use cairn_common::ids::TenantId;
use cairn_common::limits::{ACCOUNTS_MAX, USER_KEYS_MAX};
use cairn_common::policy::{Bindings, Policy};
use cairn_common::wire::command::CommandOutput;

/// Members or attachments that one command takes from what is purged.
const PURGED_AT_ONCE: usize = 1000;

pub(super) fn execute(tx: &mut Tx<'_>, command: &IamCommand) -> ApplyResult<CommandOutput> {
    match command {
        IamCommand::Change { tenant, change, by_trusted } => return execute_change(tx, *tenant, change, *by_trusted),
        IamCommand::AddKey(record, terms) => key::add(tx, record, terms)?,
        IamCommand::ExpireKeys => return key::expire(tx),
        IamCommand::SignIn { provider, subject, name, groups } => {
            sign_in::note(tx, *provider, subject, name.as_deref(), groups)?
        }
    }
    Ok(CommandOutput::Nothing)
}

fn execute_change(
    tx: &mut Tx<'_>,
    tenant: TenantId,
    change: &IamChange,
    by_trusted: bool,
) -> ApplyResult<CommandOutput> {
    match change {
        IamChange::Create(target, edits) => {
            let mut entity = new_entity(tx, tenant, target);
            edit::apply_all(tx, &mut entity, edits)?;
            rows::store(tx, None, Some(&entity))?;
            return Ok(CommandOutput::Nothing);
        }
        IamChange::NameAccount(name) => return name_account(tx, tenant, name.as_ref()),
        IamChange::Edit(target, edits) => {
            let before = find_own(tx, tenant, target)?;
            let mut after = before.clone();
            edit::apply_all(tx, &mut after, edits)?;
            rows::store(tx, Some(&before), Some(&after))?;
        }
        IamChange::Delete(target) | IamChange::Purge(target) => {
            let entity = find_own(tx, tenant, target)?;
            if matches!(change, IamChange::Delete(_)) {
                check_unused(tx, &entity)?;
            }
            if !delete(tx, &entity)? {
                authorization::revoke(tx);
                return Ok(CommandOutput::Purged { files: Vec::new(), more: true });
            }
        }
        IamChange::UpdateKey(update) => key::update(tx, tenant, update, by_trusted)?,
        IamChange::DeleteKey { access, user } => {
            key::find(tx, tenant, access, user.as_deref())?;
            access::delete_key(tx, access)?;
        }
    }
    authorization::revoke(tx);
    Ok(CommandOutput::Nothing)
}

fn new_entity(tx: &Tx<'_>, tenant: TenantId, Target { kind, name }: &Target) -> Entity {
    Entity::new(EntityName { id: IamId(tx.stamp().0), tenant, kind: *kind, path: "/".to_owned(), name: name.clone() })
}

fn find_own(tx: &Tx<'_>, tenant: TenantId, target: &Target) -> ApplyResult<Entity> {
    let entity = rows::find(tx, tenant, target)?;
    if entity.name.is_builtin() {
        return Err(ValidationError
            .because(format!("{target} is built in and cannot be changed; make one of another name"))
            .into());
    }
    Ok(entity)
}

fn links(tx: &Tx<'_>, entity: &Entity, link: Link, limit: usize) -> ApplyResult<Vec<(String, IamId)>> {
    Ok(rows::scan(tx.view(), LinkKey::all(entity.name.tenant, entity.name.id, link), None, limit)?)
}

/// As IAM, refuses to delete what something would go with.
fn check_unused(tx: &Tx<'_>, entity: &Entity) -> ApplyResult<()> {
    let has = |link| links(tx, entity, link, 1).map(|links| !links.is_empty());
    let in_the_way = [
        (has(Link::Key)?, "has access keys"),
        (has(Link::Subject)?, "has users"),
        (has(Link::Related)?, if entity.name.kind == EntityKind::Group { "has members" } else { "is attached" }),
        (!entity.inline.is_empty() || !entity.attached.is_empty(), "has policies"),
        (matches!(&entity.details, Details::User(user) if !user.groups.is_empty()), "is in groups"),
    ];
    let reasons: Vec<&str> = in_the_way.into_iter().filter_map(|(is, reason)| is.then_some(reason)).collect();
    if reasons.is_empty() {
        Ok(())
    } else {
        Err(DeleteConflict.because(format!("{} still {}", entity.name, reasons.join(" and "))).into())
    }
}

/// Deletes an entity with its keys, unless more refers to it than one command may change. Returns whether it is gone.
fn delete(tx: &mut Tx<'_>, entity: &Entity) -> ApplyResult<bool> {
    let (tenant, id) = (entity.name.tenant, entity.name.id);
    let (related, subjects) =
        (links(tx, entity, Link::Related, PURGED_AT_ONCE)?, links(tx, entity, Link::Subject, PURGED_AT_ONCE)?);
    for (text, other) in &related {
        tx.delete(&LinkKey { tenant, from: id, link: Link::Related, text: text.clone() });
        let Some(before) = rows::by_id(tx.view(), *other)? else { continue };
        let mut after = before.clone();
        after.attached.remove(&id);
        if let Details::User(user) = &mut after.details {
            user.groups.remove(&id);
            user.external.iter_mut().for_each(|external| external.groups.retain(|group| *group != id));
        }
        rows::store(tx, Some(&before), Some(&after))?;
    }
    // The users of a provider stay, and their keys do not work without it.
    subjects
        .iter()
        .for_each(|(text, _)| tx.delete(&LinkKey { tenant, from: id, link: Link::Subject, text: text.clone() }));
    if related.len().max(subjects.len()) == PURGED_AT_ONCE {
        return Ok(false);
    }
    for link in [Link::Key, Link::ConsoleKey] {
        links(tx, entity, link, USER_KEYS_MAX)?.iter().try_for_each(|(access, _)| access::remove_key(tx, access))?;
    }
    rows::store(tx, Some(entity), None)?;
    Ok(true)
}

fn name_account(tx: &mut Tx<'_>, tenant: TenantId, name: Option<&String>) -> ApplyResult<CommandOutput> {
    let accounts = tx.list::<AccountKey>(KeyRange::prefix(AccountKey::all()), ACCOUNTS_MAX)?;
    let is_same =
        |other: &Option<String>| other.as_ref().zip(name).is_some_and(|(other, name)| other.eq_ignore_ascii_case(name));
    if accounts.iter().any(|(AccountKey(other), account)| *other != tenant && is_same(&account.name)) {
        return Err(EntityAlreadyExists.because("another account has that name").into());
    }
    rows::change_account(tx, tenant, |account| {
        account.name = name.cloned();
        Ok(())
    })?;
    Ok(CommandOutput::Nothing)
}

/// Whom the names in a policy mean now. `user/ID` stays the access key of that id, if its tenant has one without a user.
/// `is_strict`: it must be one or the other. Policies of buckets could always name keys that do not exist.
pub(super) fn bind(tx: &Tx<'_>, policy: &Policy, is_strict: bool) -> ApplyResult<Bindings> {
    let mut bindings = Vec::new();
    for name in policy.principal_names() {
        let key = tx.get(&AccessKeyKey(&name.written))?.filter(|_| name.kind == EntityKind::User);
        if key
            .is_some_and(|key| key.record.tenant == name.tenant && key.terms().is_none_or(|terms| terms.user.is_none()))
        {
            continue;
        }
        match rows::by_name(tx.view(), name.tenant, &name.kind.named(name.name()))? {
            Some(entity) => bindings.push((name.clone(), entity.name.id)),
            None if is_strict || name.kind == EntityKind::Role => {
                let reason = format!(
                    "invalid principal in policy: account {} has no {} {:?}",
                    name.tenant.0,
                    name.kind,
                    name.name()
                );
                return Err(MalformedPolicyDocument.because(reason).into());
            }
            None => {}
        }
    }
    Ok(bindings)
}

/// Replaces the sealed secret of a provider, if it still is `before`.
pub(super) fn reseal(tx: &mut Tx<'_>, tenant: TenantId, name: &str, before: &[u8], after: &[u8]) -> ApplyResult<()> {
    let Some(stored) = rows::by_name(tx.view(), tenant, &EntityKind::Provider.named(name))? else { return Ok(()) };
    let mut entity = stored.clone();
    if let Details::Provider(provider) = &mut entity.details
        && provider.secret == Some(SecretText::Sealed(before.to_vec()))
    {
        provider.secret = Some(SecretText::Sealed(after.to_vec()));
        rows::store(tx, Some(&stored), Some(&entity))?;
    }
    Ok(())
}
