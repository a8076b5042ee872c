//! The whole state, row by row: for snapshots to other masters, for backups, and for comparing states.

use super::{KeyRange, MetaView, RowPage, ScanDirection, StoreError, Table};

/// Passes all rows of `view` to `each`, in the order of tables and keys, in pages of about `page_bytes`. Stops at the first error of either
/// side.
pub fn export<E: From<StoreError>>(
    view: &dyn MetaView,
    page_bytes: usize,
    mut each: impl FnMut(RowPage) -> Result<(), E>,
) -> Result<(), E> {
    let mut page = RowPage::default();
    for table in Table::ALL {
        let mut cursor = view.scan(table, KeyRange::default(), ScanDirection::Forward)?;
        while let Some((key, value)) = cursor.row() {
            page.push(table, key, value);
            if page.row_bytes() >= page_bytes {
                let next = page.empty_of_same_size();
                each(std::mem::replace(&mut page, next))?;
            }
            cursor.advance()?;
        }
    }
    if page.is_empty() { Ok(()) } else { each(page) }
}

/// BLAKE3 over all rows: equal for equal states, however they came about. Reads everything; to compare masters cheaply,
/// use [`Position::digest`](super::Position::digest).
pub fn fingerprint(view: &dyn MetaView) -> Result<[u8; 32], StoreError> {
    let mut digest = [0; 32];
    export(view, 1 << 20, |page| {
        digest = page.digest(&digest);
        Ok::<(), StoreError>(())
    })?;
    Ok(digest)
}
