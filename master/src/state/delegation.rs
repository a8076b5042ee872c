//! Sign-ins and shares. Their number is bounded for each access key, so expired ones can wait until the key makes another, or is deleted.

use super::tx::{ApplyResult, Tx};
use crate::store::key::{AccessKeyKey, DelegationKey, DelegationOfKey};
use crate::store::{KeyRange, StoreError};
use cairn_common::ids::Stamp;
use cairn_common::limits::{SHARES_MAX, SIGN_INS_MAX};
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{CommandOutput, DeleteOutcome, Refusal};
use cairn_common::wire::delegation::{Delegation, DelegationChange, DelegationId, NewDelegation};

pub(super) fn change(tx: &mut Tx<'_>, change: &DelegationChange) -> ApplyResult<CommandOutput> {
    match change {
        DelegationChange::Create { owner, new } => create(tx, owner, new).map(|()| CommandOutput::Nothing),
        DelegationChange::Revoke(id) => Ok(CommandOutput::Deleted(vec![revoke(tx, *id)?])),
    }
}

fn create(tx: &mut Tx<'_>, owner: &str, new: &NewDelegation) -> ApplyResult<()> {
    if tx.get(&AccessKeyKey(owner))?.is_none() {
        return Err(Refusal::NoSuchKey(owner.to_owned()).into());
    }
    match tx.get(&DelegationKey(new.id))? {
        // The request was sent again.
        Some(found) if found.owner == owner && found.purpose == new.purpose => return Ok(()),
        Some(_) => return Err(Refusal::Invalid("the token is in use".to_owned()).into()),
        None => {}
    }
    let (now, is_share) = (tx.stamp(), new.purpose.is_share());
    let (expired, live): (Vec<_>, Vec<_>) = all(tx, owner, is_share)?.into_iter().partition(|(_, end)| *end <= now);
    if is_share && live.len() >= SHARES_MAX {
        return Err(Refusal::Invalid(format!("an access key has at most {SHARES_MAX} shares: revoke one")).into());
    }
    let displaced = live.iter().min_by_key(|(_, end)| *end).filter(|_| !is_share && live.len() >= SIGN_INS_MAX);
    expired.iter().chain(displaced).for_each(|(key, _)| remove(tx, key));
    let expires = Stamp::from_ms(now.ms().saturating_add(new.lifetime_ms));
    let made = Delegation { id: new.id, owner: owner.to_owned(), created: now, expires, purpose: new.purpose.clone() };
    tx.put(&DelegationOfKey::from(&made), &expires);
    tx.put(&DelegationKey(new.id), &Extensible(made));
    Ok(())
}

fn revoke(tx: &mut Tx<'_>, id: DelegationId) -> Result<DeleteOutcome, StoreError> {
    let Some(found) = tx.get(&DelegationKey(id))? else { return Ok(DeleteOutcome::Absent) };
    remove(tx, &DelegationOfKey::from(&found.0));
    Ok(DeleteOutcome::Removed)
}

/// Removes all of an access key, so that a later key of the same id inherits none.
pub(super) fn remove_all(tx: &mut Tx<'_>, owner: &str) -> Result<(), StoreError> {
    for is_share in [false, true] {
        all(tx, owner, is_share)?.iter().for_each(|(key, _)| remove(tx, key));
    }
    Ok(())
}

/// Removes the sign-ins and tickets of an access key, which whoever knew its old secret may hold.
pub(super) fn remove_sign_ins(tx: &mut Tx<'_>, owner: &str) -> Result<(), StoreError> {
    all(tx, owner, false)?.iter().for_each(|(key, _)| remove(tx, key));
    Ok(())
}

fn all(tx: &Tx<'_>, owner: &str, is_share: bool) -> Result<Vec<(DelegationOfKey, Stamp)>, StoreError> {
    tx.list(KeyRange::prefix(DelegationOfKey::all(owner, is_share)), SHARES_MAX.max(SIGN_INS_MAX))
}

fn remove(tx: &mut Tx<'_>, key: &DelegationOfKey) {
    tx.delete(&DelegationKey(key.id));
    tx.delete(key);
}
