//! Stores the record of an administrative change together with the change.

use super::tx::Tx;
use crate::store::StoreError;
use crate::store::key::{AuditEndKey, AuditRecordKey};
use cairn_common::audit_log::AuditRecord;
use cairn_common::limits::AUDIT_RECORDS_MAX;
use cairn_common::wire::Extensible;

/// After a command that succeeded: records it, if the master that authorized it has said what it is.
pub(super) fn record(tx: &mut Tx<'_>) -> Result<(), StoreError> {
    let Some(note) = tx.ruling().audit.clone() else { return Ok(()) };
    let sequence = tx.get(&AuditEndKey)?.unwrap_or_default().0 + 1;
    tx.put(&AuditEndKey, &Extensible(sequence));
    tx.put(&AuditRecordKey(sequence), &Extensible(AuditRecord { sequence, stamp: tx.stamp(), note: *note }));
    if sequence > AUDIT_RECORDS_MAX {
        tx.delete(&AuditRecordKey(sequence - AUDIT_RECORDS_MAX));
    }
    Ok(())
}
