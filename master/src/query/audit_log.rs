//! Searches the records of administrative changes.

use super::QueryError;
use crate::store::key::{AuditRecordKey, RowKey as _, decode_row};
use crate::store::{KeyRange, MetaView, ScanDirection, Table};
use cairn_common::audit_log::{AuditLogPage, SearchAuditLog};
use cairn_common::ids::TenantId;
use cairn_common::limits::LIST_MAX_KEYS;

/// Records that one page looks at.
const LOOKS_MAX: usize = 25_000;
/// Words that are searched for.
const WORDS_MAX: usize = 16;

/// A page of the records of an account; `None`: of all.
pub fn audit_log(
    view: &dyn MetaView,
    account: Option<TenantId>,
    search: &SearchAuditLog,
) -> Result<AuditLogPage, QueryError> {
    let (first, end, direction) = match search.oldest_first {
        true => (search.beyond.unwrap_or(0).saturating_add(1), u64::MAX, ScanDirection::Forward),
        false => (0, search.beyond.unwrap_or(u64::MAX), ScanDirection::Backward),
    };
    let key = |sequence| AuditRecordKey(sequence).encode().into_vec();
    let mut cursor = view.scan(Table::System, KeyRange { start: key(first), end: Some(key(end)) }, direction)?;
    let words: Vec<String> = search.text.split_whitespace().take(WORDS_MAX).map(str::to_lowercase).collect();
    let (mut page, mut looks, mut last) = (AuditLogPage::default(), 0, None);
    while let Some((AuditRecordKey(sequence), record)) = decode_row(&*cursor)? {
        if looks == LOOKS_MAX || page.records.len() == search.limit.clamp(1, LIST_MAX_KEYS) as usize {
            page.next = last;
            break;
        }
        if account.is_none_or(|account| record.note.account == Some(account)) && record.note.has_words(&words) {
            page.records.push(record.0);
        }
        (looks, last) = (looks + 1, Some(sequence));
        cursor.advance()?;
    }
    Ok(page)
}
