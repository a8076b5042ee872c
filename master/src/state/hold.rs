//! Holds on stamps whose state is still needed: a backup refers to the chunks of all files that existed at its stamp.
//!
//! While a stamp is held, references of files that existed then and were removed since are kept (`release_queue.rs`),
//! so that a restored state finds its bytes. Every hold expires, so a forgotten one keeps bytes only for a time.

use super::tx::{ApplyResult, Tx};
use crate::store::key::{Due, DueKey, HoldKey, HoldRow};
use crate::store::{KeyRange, StoreError};
use cairn_common::ids::Stamp;
use cairn_common::limits::{HOLD_MAX_MS, HOLDS_MAX, TEXT_MAX_BYTES};
use cairn_common::wire::command::{CommandOutput, Refusal};

/// Holds a stamp for `ttl_ms` from now, replacing any earlier expiry. Zero releases the hold.
pub(super) fn set(tx: &mut Tx<'_>, stamp: Stamp, ttl_ms: u64, purpose: &str) -> ApplyResult<CommandOutput> {
    let key = HoldKey(stamp);
    if ttl_ms == 0 {
        let held = tx.get(&key)?;
        tx.delete(&key);
        if let Some(HoldRow { until, .. }) = held
            && tx.all_have_level(3)?
        {
            tx.put(&DueKey { due: tx.stamp(), what: Due::Held(until) }, &tx.stamp());
        }
        return Ok(CommandOutput::Nothing);
    }
    if stamp > tx.stamp() || ttl_ms > HOLD_MAX_MS || purpose.len() > TEXT_MAX_BYTES {
        let reason = "a stamp that has been is held, for a year at most, and for a reason in a few words";
        return Err(Refusal::Invalid(reason.to_owned()).into());
    }
    if tx.get(&key)?.is_none() && all(tx)?.len() >= HOLDS_MAX {
        let reason = format!("{HOLDS_MAX} stamps are held already: `cairn admin collect release` lets one go");
        return Err(Refusal::Invalid(reason).into());
    }
    let until = tx.stamp().plus_ms(ttl_ms);
    tx.put(&key, &HoldRow { purpose: purpose.to_owned(), until });
    tx.put(&DueKey { due: until, what: Due::Hold(stamp) }, &tx.stamp());
    Ok(CommandOutput::Nothing)
}

/// A stamp that is held.
#[derive(Clone, Copy, Debug)]
pub(super) struct HeldStamp {
    pub(super) stamp: Stamp,
    /// When the hold ends.
    pub(super) until: Stamp,
}

/// The stamps that are held now.
pub(super) fn in_force(tx: &Tx<'_>) -> Result<Vec<HeldStamp>, StoreError> {
    let rows = tx.list::<HoldKey>(KeyRange::prefix(HoldKey::all()), HOLDS_MAX)?;
    // Below this level, an expired hold stayed in force until its row was deleted.
    let over = if tx.all_have_level(3)? { tx.stamp() } else { Stamp::ZERO };
    let held = rows.into_iter().map(|(key, row)| HeldStamp { stamp: key.0, until: row.until });
    Ok(held.filter(|held| held.until > over).collect())
}

/// The stamps that are held.
pub(super) fn all(tx: &Tx<'_>) -> Result<Vec<Stamp>, StoreError> {
    let rows = tx.list::<HoldKey>(KeyRange::prefix(HoldKey::all()), HOLDS_MAX)?;
    Ok(rows.into_iter().map(|(key, _)| key.0).collect())
}

/// Ends a hold if it has expired. It may have been extended.
pub(super) fn end_if_over(tx: &mut Tx<'_>, stamp: Stamp) -> Result<(), StoreError> {
    let key = HoldKey(stamp);
    if tx.get(&key)?.is_some_and(|row| row.until <= tx.stamp()) {
        tx.delete(&key);
    }
    Ok(())
}
