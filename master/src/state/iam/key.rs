//! Access keys that have terms: those of users, temporary ones, and those that are disabled or limited.

use super::rows;
use crate::state::bucket::set_row;
use crate::state::tx::{ApplyResult, Tx};
use crate::state::{access, delegation};
use crate::store::KeyRange;
use crate::store::key::{
    AccessKeyKey, AccountKey, ExpiryKey, KeyRow, Link, LinkKey, Present, TemporaryCountKey, TotalsKey,
};
use cairn_common::iam::IamFault::{LimitExceeded, NoSuchEntity, Throttling, ValidationError};
use cairn_common::iam::{EntityKind, IamId, KeyKind, KeyTerms, KeyUpdate, SecretText, Source, Temporary};
use cairn_common::ids::{Stamp, TenantId};
use cairn_common::limits::{ACCOUNT_KEYS_MAX, ALL_KEYS_MAX, TEMPORARY_KEYS_MAX, USER_KEYS_MAX};
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{CommandOutput, KeyRecord};

/// Temporary keys that one command removes.
const EXPIRED_AT_ONCE: usize = 500;

pub(super) fn add(tx: &mut Tx<'_>, record: &KeyRecord, terms: &KeyTerms) -> ApplyResult<()> {
    if let Some((user, link)) = terms.user.zip(link_of(terms)) {
        rows::by_id(tx.view(), user)?.ok_or_else(|| NoSuchEntity.because("the user has been deleted"))?;
        let keys = rows::scan(tx.view(), LinkKey::all(record.tenant, user, link), None, USER_KEYS_MAX)?;
        match link {
            // Another sign-in was first.
            Link::ConsoleKey if !keys.is_empty() => return Ok(()),
            _ if keys.len() == USER_KEYS_MAX => {
                return Err(LimitExceeded
                    .because(format!("a user has at most {USER_KEYS_MAX} access keys: remove one"))
                    .into());
            }
            _ => {}
        }
    }
    // A quarter is left for keys that last.
    let is_crowded = tx.get(&TotalsKey)?.unwrap_or_default().keys >= ALL_KEYS_MAX / 4 * 3
        || tx.get(&AccountKey(record.tenant))?.is_some_and(|account| account.keys >= ACCOUNT_KEYS_MAX / 4 * 3);
    if terms.temporary().is_some() && is_crowded {
        return Err(Throttling.because("there are as many temporary keys as there can be; some will expire").into());
    }
    access::create_key(tx, record, terms.clone()).map(drop)
}

fn link_of(terms: &KeyTerms) -> Option<Link> {
    match terms.kind {
        KeyKind::LongLived => Some(Link::Key),
        KeyKind::Console => Some(Link::ConsoleKey),
        KeyKind::Temporary(_) => None,
    }
}

/// Writes the rows that count and find a key.
pub(in crate::state) fn index_key(tx: &mut Tx<'_>, row: &KeyRow) -> ApplyResult<()> {
    index(tx, row, true)
}

/// Reverse of [`index_key`].
pub(in crate::state) fn unindex_key(tx: &mut Tx<'_>, row: &KeyRow) -> ApplyResult<()> {
    index(tx, row, false)
}

fn index(tx: &mut Tx<'_>, row: &KeyRow, adds: bool) -> ApplyResult<()> {
    let (Some(terms), KeyRecord { access, tenant, expires, .. }) = (row.terms(), &row.record) else { return Ok(()) };
    let counted = |count: u32| if adds { count + 1 } else { count.saturating_sub(1) };
    if let Some((user, link)) = terms.user.zip(link_of(terms)) {
        let key = LinkKey { tenant: *tenant, from: user, link, text: access.clone() };
        if adds { tx.put(&key, &user) } else { tx.delete(&key) }
    }
    if let Some(temporary) = terms.temporary() {
        let (expiry, subject) =
            (ExpiryKey(expires.unwrap_or(Stamp::ZERO), access.clone()), subject(terms.user, temporary));
        let count = counted(tx.get(&subject)?.unwrap_or_default().0);
        if count > TEMPORARY_KEYS_MAX {
            let reason = format!(
                "one user, role or key has at most {TEMPORARY_KEYS_MAX} temporary keys: use each until it expires"
            );
            return Err(Throttling.because(reason).into());
        }
        set_row(tx, &subject, &Extensible(count));
        if adds { tx.put(&expiry, &Present) } else { tx.delete(&expiry) }
    }
    // A key can always be disabled.
    let is_bounded = adds && !terms.disabled;
    rows::change_account(tx, *tenant, |account| {
        account.keys = counted(account.keys);
        let full =
            || LimitExceeded.because(format!("the users and roles of an account have at most {ACCOUNT_KEYS_MAX} keys"));
        if is_bounded && account.keys > ACCOUNT_KEYS_MAX { Err(full()) } else { Ok(()) }
    })
}

fn subject(user: Option<IamId>, temporary: &Temporary) -> TemporaryCountKey {
    TemporaryCountKey(match (temporary.role.as_ref().map(|(role, _)| *role).or(user), &temporary.source) {
        (Some(id), _) | (None, &Source::SignIn(id) | &Source::Provider(id)) => format!(" {:016x}", id.0),
        (None, Source::Key(access, _)) => access.clone(),
    })
}

/// They stopped working when they expired, so nothing becomes stale.
pub(super) fn expire(tx: &mut Tx<'_>) -> ApplyResult<CommandOutput> {
    let mut due = tx.list::<ExpiryKey>(KeyRange::prefix(ExpiryKey::all()), EXPIRED_AT_ONCE)?;
    due.retain(|(ExpiryKey(expires, _), _)| *expires <= tx.stamp());
    for (key, _) in &due {
        tx.delete(key);
        access::remove_key(tx, &key.1)?;
    }
    Ok(CommandOutput::Purged { files: Vec::new(), more: due.len() == EXPIRED_AT_ONCE })
}

/// A long-lived key of an account. `user`: the name of the user whose it must be.
pub(super) fn find(tx: &Tx<'_>, tenant: TenantId, access: &str, user: Option<&str>) -> ApplyResult<KeyRow> {
    let user = user.map(|name| rows::find(tx, tenant, &EntityKind::User.named(name))).transpose()?;
    let is_it = |row: &KeyRow| {
        let is_users =
            user.as_ref().is_none_or(|user| row.terms().is_some_and(|terms| terms.user == Some(user.name.id)));
        row.record.tenant == tenant && is_users && row.terms().is_none_or(|terms| terms.kind == KeyKind::LongLived)
    };
    let missing = || NoSuchEntity.because(format!("there is no access key {access:?}"));
    Ok(tx.get(&AccessKeyKey(access))?.filter(is_it).ok_or_else(missing)?)
}

pub(super) fn update(tx: &mut Tx<'_>, tenant: TenantId, update: &KeyUpdate, by_trusted: bool) -> ApplyResult<()> {
    let KeyUpdate { access, user, disabled, secret, name, limit, expires_ms } = update;
    let mut row = find(tx, tenant, access, user.as_deref())?;
    if row.has_cluster_rights() && limit.as_ref().is_some_and(|limit| !limit.is_empty()) {
        return Err(ValidationError.because("a key with rights on the cluster cannot be limited by a policy").into());
    }
    if *disabled == Some(true) || expires_ms.is_some_and(|ms| ms > 0) {
        access::check_not_last_administrators(tx, access)?;
    }
    unindex_key(tx, &row)?;
    let mut terms = row.terms().cloned().unwrap_or_default();
    terms.disabled = disabled.unwrap_or(terms.disabled);
    terms.limit = limit.clone().map_or(terms.limit, |limit| Some(limit).filter(|limit| !limit.is_empty()));
    if let Some(SecretText::Sealed(sealed)) = secret {
        row.record.sealed_secret.clone_from(sealed);
        terms.trusted &= by_trusted;
        terms.rekeyed = Some(tx.stamp());
        delegation::remove_sign_ins(tx, access)?;
    }
    row.record.name = name.clone().unwrap_or(row.record.name);
    row.record.expires = expires_ms.map_or(row.record.expires, |ms| (ms > 0).then(|| Stamp::from_ms(ms)));
    let row = row.with_terms(terms);
    index_key(tx, &row)?;
    tx.put(&AccessKeyKey(access), &row);
    Ok(())
}
