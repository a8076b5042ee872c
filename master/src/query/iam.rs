//! Entities, accounts and access keys, as they are shown.

use super::standing::{Stopped, end_of_user};
use super::{QueryError, without_secret};
use crate::state::iam::rows::{by_id, scan};
use crate::store::key::{
    AccessKeyKey, AccountKey, BucketKey, BucketRow, EntityNameKey, ExpiryKey, KeyRow, Link, LinkKey, Record, decode_row,
};
use crate::store::{KeyRange, MetaView, ScanDirection, StoreError, Table};
use cairn_common::iam::{
    Account, Aspect, Details, Entity, EntityKind, EntityName, IamId, KeyDetails, KeyKind, Page, SecretText, View,
};
use cairn_common::ids::{Stamp, TenantId};
use cairn_common::limits::{ACCESS_KEY_MAX_BYTES, LIST_MAX_KEYS};
use cairn_common::wire::{self, Extensible};

/// Rows that one page looks at.
const LOOKS_MAX: usize = 10_000;
/// Members and attachments are counted up to this.
const COUNTED_MAX: usize = 1000;

/// A page, and where the next one begins.
type Paged<T> = (Vec<T>, Option<String>);

/// An entity of an account with these aspects, and no secret.
pub(crate) fn view_of(
    view: &dyn MetaView,
    tenant: TenantId,
    mut entity: Entity,
    aspects: &[Aspect],
    now: Stamp,
) -> Result<View, StoreError> {
    let has = |aspect| aspects.contains(&aspect);
    let names = |wanted: bool, ids: Vec<IamId>| -> Result<Vec<EntityName>, StoreError> {
        let found = ids.into_iter().filter(|_| wanted).filter_map(|id| by_id(view, id).transpose());
        let mut names = found.map(|found| found.map(|entity| entity.name)).collect::<Result<Vec<_>, _>>()?;
        names.sort_by_key(|name| name.name.to_ascii_lowercase());
        Ok(names)
    };
    let attached = names(has(Aspect::Attached), entity.attached.iter().copied().collect())?;
    let groups = names(has(Aspect::Groups), entity.groups().into_iter().collect())?;
    let provider =
        names(has(Aspect::Itself), entity.external().map(|external| external.provider).into_iter().collect())?.pop();
    let (mut related, mut stopped) = (0, None);
    if has(Aspect::Itself) {
        match entity.name.kind {
            EntityKind::User => stopped = Stopped::split(end_of_user(view, &entity, now))?.err(),
            EntityKind::Group | EntityKind::Policy => {
                related = scan(view, LinkKey::all(tenant, entity.name.id, Link::Related), None, COUNTED_MAX)?.len();
            }
            EntityKind::Role | EntityKind::Provider => {}
        }
    }
    hide(&mut entity, aspects);
    Ok(View { entity, attached, groups, provider, related: u32::try_from(related).unwrap_or(u32::MAX), stopped })
}

fn hide(entity: &mut Entity, aspects: &[Aspect]) {
    let has = |aspect| aspects.contains(&aspect);
    let mut shown = if has(Aspect::Itself) { entity.clone() } else { Entity::new(entity.name.clone()) };
    if has(Aspect::Tags) {
        shown.tags = std::mem::take(&mut entity.tags);
    }
    if has(Aspect::Texts) || has(Aspect::Documents) {
        shown.inline = std::mem::take(&mut entity.inline);
        if entity.policy().is_some() {
            shown.details = entity.details.clone();
        }
    } else {
        shown.inline.clear();
    }
    shown.attached.retain(|_| has(Aspect::Attached));
    match &mut shown.details {
        Details::Policy(policy) if !has(Aspect::Texts) => {
            policy.versions.values_mut().for_each(|version| version.text.clear())
        }
        Details::Provider(provider) => {
            provider.secret = provider.secret.as_ref().map(|_| SecretText::Sealed(Vec::new()))
        }
        Details::User(user) if !has(Aspect::Groups) => {
            user.groups.clear();
            user.external.iter_mut().for_each(|external| external.groups.clear());
        }
        _ => {}
    }
    if !has(Aspect::Texts) {
        shown.inline.values_mut().for_each(String::clear);
    }
    *entity = shown;
}

/// What `show` makes of the names or links with a key prefix.
fn page_of<T: serde::Serialize>(
    view: &dyn MetaView,
    prefix: Vec<u8>,
    page: &Page,
    mut show: impl FnMut(&str, IamId) -> Result<Option<T>, StoreError>,
) -> Result<Paged<T>, StoreError> {
    let limit = page.limit.clamp(1, LIST_MAX_KEYS) as usize;
    let (mut shown, mut bytes, mut after) = (Vec::new(), 0, page.after.clone());
    for _ in 0..LOOKS_MAX.div_ceil(limit + 1).min(100) {
        let rows = scan(view, prefix.clone(), after.as_deref(), limit + 1)?;
        let is_last = rows.len() <= limit;
        for (text, id) in rows {
            if shown.len() == limit || bytes > ACCESS_KEY_MAX_BYTES {
                return Ok((shown, after));
            }
            shown.extend(show(&text, id)?.inspect(|item| bytes += wire::encode(&Extensible(item)).len()));
            after = Some(text);
        }
        if is_last {
            return Ok((shown, None));
        }
    }
    Ok((shown, after))
}

pub(crate) fn entities(
    view: &dyn MetaView,
    (tenant, kind): (TenantId, EntityKind),
    path: &str,
    page: &Page,
    now: Stamp,
) -> Result<Paged<View>, StoreError> {
    page_of(view, EntityNameKey::all(kind, Some(tenant)), page, |_, id| {
        let found = by_id(view, id)?.filter(|entity| entity.name.path.starts_with(path));
        found.map(|entity| view_of(view, tenant, entity, &[Aspect::Itself], now)).transpose()
    })
}

pub(crate) fn related(
    view: &dyn MetaView,
    tenant: TenantId,
    id: IamId,
    page: &Page,
) -> Result<Paged<EntityName>, StoreError> {
    page_of(view, LinkKey::all(tenant, id, Link::Related), page, |_, id| Ok(by_id(view, id)?.map(|entity| entity.name)))
}

pub(crate) fn subjects(view: &dyn MetaView, provider: &EntityName, page: &Page) -> Result<Paged<String>, StoreError> {
    page_of(view, LinkKey::all(provider.tenant, provider.id, Link::Subject), page, |subject, _| {
        Ok(Some(subject.to_owned()))
    })
}

/// The providers of an account, or of all, as they are stored.
pub(crate) fn providers(view: &dyn MetaView, tenant: Option<TenantId>) -> Result<Vec<Entity>, StoreError> {
    let ids = scan(view, EntityNameKey::all(EntityKind::Provider, tenant), None, usize::MAX)?;
    ids.into_iter().filter_map(|(_, id)| by_id(view, id).transpose()).collect()
}

/// The user that a provider knows by a subject.
pub(crate) fn user_of(view: &dyn MetaView, provider: &EntityName, subject: &str) -> Result<Option<Entity>, StoreError> {
    let link = LinkKey { tenant: provider.tenant, from: provider.id, link: Link::Subject, text: subject.to_owned() };
    Ok(view.row(&link)?.map(|id| by_id(view, id)).transpose()?.flatten())
}

/// Whether a provider has said of its user before that it is in the groups of these names.
pub(crate) fn is_as_noted(view: &dyn MetaView, user: &Entity, groups: &[String]) -> Result<bool, QueryError> {
    let ids = groups
        .iter()
        .filter_map(|name| view.row(&EntityNameKey(EntityKind::Group, user.name.tenant, name)).transpose());
    let ids = ids.collect::<Result<_, _>>()?;
    Ok(user.external().is_some_and(|external| external.admitted != groups.is_empty() && external.groups == ids))
}

/// The id of a user's key for the console.
pub(crate) fn console_key(view: &dyn MetaView, user: &EntityName) -> Result<Option<String>, StoreError> {
    Ok(scan(view, LinkKey::all(user.tenant, user.id, Link::ConsoleKey), None, 1)?.pop().map(|(access, _)| access))
}

/// A key as it is listed; `None`: it is not long-lived.
pub(crate) fn key_details(view: &dyn MetaView, row: KeyRow) -> Result<Option<KeyDetails>, StoreError> {
    let terms = row.terms().cloned().unwrap_or_default();
    if terms.kind != KeyKind::LongLived {
        return Ok(None);
    }
    let user = terms.user.map(|id| by_id(view, id)).transpose()?.flatten().map(|user| user.name);
    Ok(Some(KeyDetails { key: without_secret(row.into_record()), user, terms }))
}

pub(crate) fn keys_of_user(
    view: &dyn MetaView,
    user: &EntityName,
    page: &Page,
) -> Result<Paged<KeyDetails>, StoreError> {
    page_of(view, LinkKey::all(user.tenant, user.id, Link::Key), page, |access, _| {
        Ok(view.row(&AccessKeyKey(access))?.map(|row| key_details(view, row)).transpose()?.flatten())
    })
}

/// The long-lived keys that are wanted, of all accounts.
pub(crate) fn keys(
    view: &dyn MetaView,
    page: &Page,
    is_wanted: impl Fn(&KeyRow) -> bool,
) -> Result<Paged<KeyDetails>, StoreError> {
    let mut range = KeyRange::prefix(AccessKeyKey::all());
    if let Some(after) = &page.after {
        range.start.extend(after.bytes().chain([0]));
    }
    let (mut keys, mut looks, mut bytes, mut last) = (Vec::new(), 0, 0, None);
    let mut cursor = view.scan(Table::System, range, ScanDirection::Forward)?;
    while let Some((key, value)) = cursor.row() {
        // The cursor names a key, so a page ends at one that the caller may see.
        let is_full = keys.len() == page.limit.clamp(1, LIST_MAX_KEYS) as usize || bytes > ACCESS_KEY_MAX_BYTES;
        if is_full || (looks > LOOKS_MAX && last.is_some()) {
            return Ok((keys, last));
        }
        let row = KeyRow::from_slice(value).map_err(|reason| StoreError::row(Table::System, key, reason))?;
        if is_wanted(&row)
            && let Some(details) = key_details(view, row)?
        {
            (bytes, last) = (bytes + value.len(), Some(details.key.access.clone()));
            keys.push(details);
        }
        looks += 1;
        cursor.advance()?;
    }
    Ok((keys, None))
}

pub(crate) fn accounts(view: &dyn MetaView) -> Result<Vec<(TenantId, Account)>, QueryError> {
    let (mut all, mut cursor) =
        (Vec::new(), view.scan(Table::System, KeyRange::prefix(AccountKey::all()), ScanDirection::Forward)?);
    while let Some((AccountKey(tenant), account)) = decode_row(&*cursor)? {
        all.push((tenant, account.0));
        cursor.advance()?;
    }
    Ok(all)
}

/// A number above that of every account, key and bucket, as far as those are below 2²⁴. It reads all of them.
pub(crate) fn unused_tenant(view: &dyn MetaView) -> Result<Option<TenantId>, QueryError> {
    fn highest<R: Record>(view: &dyn MetaView, prefix: Vec<u8>, tenant: fn(R) -> TenantId) -> Result<u32, StoreError> {
        let (mut most, mut cursor) = (0, view.scan(Table::System, KeyRange::prefix(prefix), ScanDirection::Forward)?);
        while let Some((_, value)) = cursor.row() {
            most = R::from_slice(value)
                .map(|row| tenant(row).0)
                .into_iter()
                .filter(|number| *number < END)
                .fold(most, u32::max);
            cursor.advance()?;
        }
        Ok(most)
    }
    const END: u32 = 1 << 24;
    let of_keys = highest(view, AccessKeyKey::all(), |row: KeyRow| row.record.tenant)?;
    let of_buckets = highest(view, BucketKey::all(), |row: BucketRow| row.tenant)?;
    let of_accounts = accounts(view)?.into_iter().map(|(tenant, _)| tenant.0).filter(|number| *number < END);
    Ok(Some(TenantId(of_accounts.fold(of_keys.max(of_buckets), u32::max) + 1)).filter(|tenant| tenant.0 < END))
}

/// Whether a temporary key has expired.
pub(crate) fn is_any_key_due(view: &dyn MetaView, now: Stamp) -> Result<bool, QueryError> {
    let cursor = view.scan(Table::System, KeyRange::prefix(ExpiryKey::all()), ScanDirection::Forward)?;
    Ok(decode_row(&*cursor)?.is_some_and(|(ExpiryKey(expires, _), _)| expires <= now))
}
