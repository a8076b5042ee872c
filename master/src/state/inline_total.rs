//! The bytes of all inline bodies, for their budget. Counted from level 4 on.
//!
//! Bodies of earlier levels are added in the order of their ids, a bounded number with each run of the release queue. Ids only grow, so a body
//! is in the sum exactly if its id is below the point that this walk has reached.

use super::tx::Tx;
use crate::store::key::{InlineId, InlineKey, InlineTotal, InlineTotalKey, RowKey as _};
use crate::store::{KeyRange, StoreError};
use cairn_common::wire::Extensible;

/// Bodies that one command reads.
const COUNTED_AT_ONCE: usize = 1000;

/// A body was stored (`bytes` above zero) or deleted.
pub(super) fn add(tx: &mut Tx<'_>, id: InlineId, bytes: i64) -> Result<(), StoreError> {
    let Some(Extensible(total)) = tx.get(&InlineTotalKey)?.filter(|total| total.includes(id)) else { return Ok(()) };
    tx.put(&InlineTotalKey, &Extensible(InlineTotal { bytes: total.bytes.saturating_add_signed(bytes), ..total }));
    Ok(())
}

/// Adds some of the bodies that are not in the sum yet.
pub(super) fn count_on(tx: &mut Tx<'_>) -> Result<(), StoreError> {
    if !tx.all_have_level(InlineTotal::LEVEL)? {
        return Ok(());
    }
    let InlineTotal { bytes, uncounted_from } = tx.get(&InlineTotalKey)?.unwrap_or_default().0;
    let Some(from) = uncounted_from else { return Ok(()) };
    let range = KeyRange { start: InlineKey(InlineId(from)).encode().into_vec(), end: None };
    let rows = tx.list::<InlineKey>(range, COUNTED_AT_ONCE)?;
    let bytes = bytes + rows.iter().map(|(_, row)| row.bytes.len() as u64).sum::<u64>();
    let uncounted_from = rows.get(COUNTED_AT_ONCE - 1).map(|(InlineKey(last), _)| last.0 + 1);
    tx.put(&InlineTotalKey, &Extensible(InlineTotal { bytes, uncounted_from }));
    Ok(())
}
