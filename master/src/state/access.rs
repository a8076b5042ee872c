//! Access keys and join tokens.

use super::tx::{ApplyResult, Tx};
use super::{authorization, delegation, iam};
use crate::store::key::{
    AccessKeyKey, JoinSecret, JoinTokenKey, JoinTokenRow, KeyRow, Record as _, RowKey as _, TotalsKey,
};
use crate::store::{KeyRange, ScanDirection};
use cairn_common::iam::KeyTerms;
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::limits::{ACCESS_KEYS_MAX, ALL_KEYS_MAX, JOIN_TOKENS_MAX, TEXT_MAX_BYTES};
use cairn_common::wire::command::{CommandOutput, KeyRecord, Refusal};

pub(super) fn create_key(tx: &mut Tx<'_>, record: &KeyRecord, terms: KeyTerms) -> ApplyResult<CommandOutput> {
    check_id(&record.access)?;
    let key = AccessKeyKey(&record.access);
    if tx.get(&key)?.is_some() {
        return Err(Refusal::KeyExists(record.access.clone()).into());
    }
    let is_upgraded = tx.all_have_level(KeyRow::LEVEL)?;
    let most = if is_upgraded { ALL_KEYS_MAX } else { ACCESS_KEYS_MAX };
    if tx.get(&TotalsKey)?.unwrap_or_default().keys >= most {
        return Err(Refusal::Invalid(format!("a cluster has at most {most} access keys")).into());
    }
    let row = KeyRow::new(record.clone(), is_upgraded).with_terms(terms);
    iam::index_key(tx, &row)?;
    tx.put(&key, &row);
    tx.totals(|totals| totals.keys += 1)?;
    Ok(CommandOutput::Nothing)
}

pub(super) fn delete_key(tx: &mut Tx<'_>, access: &str) -> ApplyResult<CommandOutput> {
    if tx.view().get(AccessKeyKey::TABLE, &AccessKeyKey(access).encode())?.is_none() {
        return Err(Refusal::NoSuchKey(access.to_owned()).into());
    }
    if tx.all_have_level(3)? {
        check_not_last_administrators(tx, access)?;
    }
    remove_key(tx, access)?;
    authorization::revoke(tx);
    Ok(CommandOutput::Nothing)
}

/// Removes a key and all that stands for it, if it exists. One whose record cannot be read is removed like any other (S18 of docs/faults.md).
pub(super) fn remove_key(tx: &mut Tx<'_>, access: &str) -> ApplyResult<()> {
    let key = AccessKeyKey(access);
    let Some(stored) = tx.view().get(AccessKeyKey::TABLE, &key.encode())? else { return Ok(()) };
    if let Ok(row) = KeyRow::from_slice(&stored) {
        iam::unindex_key(tx, &row)?;
    }
    tx.delete(&key);
    delegation::remove_all(tx, access)?;
    Ok(tx.totals(|totals| totals.keys = totals.keys.saturating_sub(1))?)
}

/// Refuses to end the only key that administers the cluster. Expired, disabled and unreadable keys do not count, and neither do users, whose
/// provider may be down.
pub(super) fn check_not_last_administrators(tx: &Tx<'_>, access: &str) -> ApplyResult<()> {
    let administers = |record: &[u8]| {
        KeyRow::from_slice(record).is_ok_and(|row| {
            let is_enabled = row.terms().is_none_or(|terms| !terms.disabled);
            is_enabled && row.record.cluster_admin && row.record.expires.is_none_or(|expires| tx.stamp() < expires)
        })
    };
    let own = AccessKeyKey(access).encode();
    if !tx.view().get(AccessKeyKey::TABLE, &own)?.is_some_and(|record| administers(&record)) {
        return Ok(());
    }
    let mut cursor =
        tx.view().scan(AccessKeyKey::TABLE, KeyRange::prefix(AccessKeyKey::all()), ScanDirection::Forward)?;
    while let Some((key, record)) = cursor.row() {
        if *key != own[..] && administers(record) {
            return Ok(());
        }
        cursor.advance()?;
    }
    let reason = format!(
        "access key {access} is the last one that administers the cluster, and nobody could make another without it. Make that one \
         first: `cairn admin key create NAME --admin`"
    );
    Err(Refusal::Invalid(reason).into())
}

/// Stores a join token and deletes expired ones.
pub(super) fn create_join_token(
    tx: &mut Tx<'_>,
    id: &str,
    secret: JoinSecret,
    expires: Stamp,
    replaces: Option<NodeId>,
) -> ApplyResult<CommandOutput> {
    check_id(id)?;
    let tokens = tx.list::<JoinTokenKey>(KeyRange::prefix(JoinTokenKey::all()), JOIN_TOKENS_MAX)?;
    let mut left = tokens.len();
    for (key, row) in tokens {
        if row.expires < tx.stamp() {
            tx.delete(&key);
            left -= 1;
        }
    }
    if left >= JOIN_TOKENS_MAX {
        return Err(Refusal::Invalid(format!("there are {JOIN_TOKENS_MAX} join tokens already")).into());
    }
    let key = JoinTokenKey(id.to_owned());
    if tx.get(&key)?.is_some() {
        return Err(Refusal::KeyExists(id.to_owned()).into());
    }
    tx.put(&key, &JoinTokenRow { secret, expires, used_by: None, replaces });
    Ok(CommandOutput::Nothing)
}

fn check_id(id: &str) -> Result<(), Refusal> {
    if id.is_empty() || id.len() > TEXT_MAX_BYTES {
        return Err(Refusal::Invalid(format!("an id has 1 to {TEXT_MAX_BYTES} bytes")));
    }
    Ok(())
}
