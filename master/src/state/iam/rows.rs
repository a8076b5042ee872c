//! Finds entities, and stores them together with the rows by which they are found.

use crate::state::tx::{ApplyResult, Tx};
use crate::store::key::{AccountKey, EntityKey, EntityNameKey, Link, LinkKey, Record as _};
use crate::store::{KeyRange, MetaView, ScanDirection, StoreError, Table};
use cairn_common::iam::IamFault::{EntityAlreadyExists, LimitExceeded, NoSuchEntity};
use cairn_common::iam::{Account, Entity, EntityKind, IamId, Target, builtin_policies, builtin_policy};
use cairn_common::ids::TenantId;
use cairn_common::limits::ACCOUNTS_MAX;
use cairn_common::wire::Extensible;
use cairn_common::wire::command::Refusal;
use std::collections::BTreeSet;

/// The entity of an id, which may be a built-in policy.
pub(crate) fn by_id(view: &dyn MetaView, id: IamId) -> Result<Option<Entity>, StoreError> {
    match builtin_policy(id) {
        Some(policy) => Ok(Some(policy)),
        None => Ok(view.row(&EntityKey(id))?.map(|row| row.0)),
    }
}

/// The entity of a name in an account, or the built-in policy.
pub(crate) fn by_name(view: &dyn MetaView, tenant: TenantId, target: &Target) -> Result<Option<Entity>, StoreError> {
    match view.row(&EntityNameKey(target.kind, tenant, &target.name))? {
        Some(id) => by_id(view, id),
        None if target.kind == EntityKind::Policy => {
            Ok(builtin_policies().find(|policy| policy.name.name.eq_ignore_ascii_case(&target.name)))
        }
        None => Ok(None),
    }
}

/// The refusal of a request for an entity that does not exist.
pub(crate) fn missing(target: &Target) -> Refusal {
    NoSuchEntity.because(format!("there is no {target}"))
}

/// Up to `limit` names or links with a key prefix, each with the rest of its key, beyond the rest `after`.
pub(crate) fn scan(
    view: &dyn MetaView,
    prefix: Vec<u8>,
    after: Option<&str>,
    limit: usize,
) -> Result<Vec<(String, IamId)>, StoreError> {
    let (mut found, start, mut range) = (Vec::new(), prefix.len(), KeyRange::prefix(prefix));
    if let Some(after) = after {
        range.start.extend(after.bytes().chain([0]));
    }
    let mut cursor = view.scan(Table::System, range, ScanDirection::Forward)?;
    while let Some((key, value)) = cursor.row().filter(|_| found.len() < limit) {
        let id = IamId::from_slice(value).map_err(|reason| StoreError::row(Table::System, key, reason))?;
        found.push((String::from_utf8_lossy(&key[start..]).into_owned(), id));
        cursor.advance()?;
    }
    Ok(found)
}

pub(super) fn find(tx: &Tx<'_>, tenant: TenantId, target: &Target) -> ApplyResult<Entity> {
    Ok(by_name(tx.view(), tenant, target)?.ok_or_else(|| missing(target))?)
}

/// Replaces an entity. `before`: as it is stored; `after`: `None` deletes it.
pub(super) fn store(tx: &mut Tx<'_>, before: Option<&Entity>, after: Option<&Entity>) -> ApplyResult<()> {
    fn name_key(entity: &Entity) -> EntityNameKey<'_> {
        EntityNameKey(entity.name.kind, entity.name.tenant, &entity.name.name)
    }
    let Some(name) = after.or(before).map(|entity| &entity.name) else { return Ok(()) };
    if let Some(entity) = before {
        tx.delete(&name_key(entity));
        tx.delete(&EntityKey(name.id));
    }
    if let Some(entity) = after {
        if let Some(other) = by_name(tx.view(), name.tenant, &name.kind.named(&name.name))? {
            let how = if other.name.is_builtin() { "is built in" } else { "exists already" };
            return Err(EntityAlreadyExists.because(format!("{} {how}", other.name)).into());
        }
        tx.put(&name_key(entity), &name.id);
        tx.put(&EntityKey(name.id), &Extensible(entity.clone()));
    }
    let (old, new) = (before.map(links).unwrap_or_default(), after.map(links).unwrap_or_default());
    old.difference(&new).for_each(|link| tx.delete(link));
    new.difference(&old).for_each(|link| tx.put(link, &name.id));
    if before.is_some() == after.is_some() {
        return Ok(());
    }
    change_account(tx, name.tenant, |account| {
        let count = account.entities.remove(&name.kind).unwrap_or(0);
        let count = if after.is_some() { count + 1 } else { count.saturating_sub(1) };
        account.entities.extend((count > 0).then_some((name.kind, count)));
        let full =
            || LimitExceeded.because(format!("an account has at most {} of the kind {}", name.kind.most(), name.kind));
        if count > name.kind.most() { Err(full()) } else { Ok(()) }
    })
}

/// The links that lead to an entity.
fn links(entity: &Entity) -> BTreeSet<LinkKey> {
    let (tenant, id) = (entity.name.tenant, entity.name.id);
    let related = entity.groups().into_iter().chain(entity.attached.iter().copied());
    let related = related.map(|from| LinkKey { tenant, from, link: Link::Related, text: format!("{:016x}", id.0) });
    let subject = entity.external().map(|it| LinkKey {
        tenant,
        from: it.provider,
        link: Link::Subject,
        text: it.subject.clone(),
    });
    related.chain(subject).collect()
}

/// An account without a name and without identities has no row.
pub(super) fn change_account(
    tx: &mut Tx<'_>,
    tenant: TenantId,
    change: impl FnOnce(&mut Account) -> Result<(), Refusal>,
) -> ApplyResult<()> {
    let stored = tx.get(&AccountKey(tenant))?;
    if stored.is_none()
        && tx.list::<AccountKey>(KeyRange::prefix(AccountKey::all()), ACCOUNTS_MAX)?.len() == ACCOUNTS_MAX
    {
        return Err(LimitExceeded.because(format!("at most {ACCOUNTS_MAX} accounts have a name or identities")).into());
    }
    let mut account = stored.unwrap_or_default();
    change(&mut account.0)?;
    crate::state::bucket::set_row(tx, &AccountKey(tenant), &account);
    Ok(())
}
