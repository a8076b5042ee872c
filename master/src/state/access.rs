//! Access keys and join tokens.

use super::tx::{ApplyResult, Tx};
use super::{authorization, delegation};
use crate::store::key::{
    AccessKeyKey, JoinSecret, JoinTokenKey, JoinTokenRow, KeyRow, Record as _, RowKey as _, TotalsKey,
};
use crate::store::{KeyRange, ScanDirection, StoreError};
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::limits::{ACCESS_KEYS_MAX, JOIN_TOKENS_MAX, TEXT_MAX_BYTES};
use cairn_common::wire::command::{CommandOutput, KeyRecord, Refusal};

pub(super) fn create_key(tx: &mut Tx<'_>, record: &KeyRecord) -> ApplyResult<CommandOutput> {
    check_id(&record.access)?;
    let key = AccessKeyKey(&record.access);
    if tx.get(&key)?.is_some() {
        return Err(Refusal::KeyExists(record.access.clone()).into());
    }
    if tx.get(&TotalsKey)?.unwrap_or_default().keys >= ACCESS_KEYS_MAX {
        return Err(Refusal::Invalid(format!("a cluster has at most {ACCESS_KEYS_MAX} access keys")).into());
    }
    tx.put(&key, &KeyRow::new(record.clone(), tx.all_have_level(KeyRow::LEVEL)?));
    tx.totals(|totals| totals.keys += 1)?;
    Ok(CommandOutput::Nothing)
}

pub(super) fn delete_key(tx: &mut Tx<'_>, access: &str) -> ApplyResult<CommandOutput> {
    let key = AccessKeyKey(access);
    // A key whose record cannot be read is removed like any other (S18 of docs/faults.md).
    if tx.view().get(AccessKeyKey::TABLE, &key.encode())?.is_none() {
        return Err(Refusal::NoSuchKey(access.to_owned()).into());
    }
    if tx.all_have_level(3)? && is_last_administrators(tx, access)? {
        let reason = format!(
            "access key {access} is the last one that administers the cluster, and nobody could make another without it. Make that one \
             first: `cairn admin key create NAME --admin`"
        );
        return Err(Refusal::Invalid(reason).into());
    }
    tx.delete(&key);
    delegation::remove_all(tx, access)?;
    authorization::revoke(tx);
    tx.totals(|totals| totals.keys = totals.keys.saturating_sub(1))?;
    Ok(CommandOutput::Nothing)
}

/// Whether a key is the only cluster admin key. Expired keys and keys with unreadable records do not count.
fn is_last_administrators(tx: &Tx<'_>, access: &str) -> Result<bool, StoreError> {
    let administers = |record: &[u8]| {
        let key = KeyRow::from_slice(record).map(|row| row.record);
        key.is_ok_and(|key| key.cluster_admin && key.expires.is_none_or(|expires| tx.stamp() < expires))
    };
    let (own, mut is_one) = (AccessKeyKey(access).encode(), false);
    let all = KeyRange::prefix(AccessKeyKey::all());
    let mut cursor = tx.view().scan(AccessKeyKey::TABLE, all, ScanDirection::Forward)?;
    while let Some((key, record)) = cursor.row() {
        if administers(record) {
            if *key != own[..] {
                return Ok(false);
            }
            is_one = true;
        }
        cursor.advance()?;
    }
    Ok(is_one)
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
