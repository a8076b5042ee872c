//! Sign-ins and shares that have not expired.

use super::QueryError;
use crate::store::key::{BucketKey, DelegationKey, DelegationOfKey, RowKey as _, decode_row};
use crate::store::{KeyRange, MetaView, ScanDirection};
use cairn_common::ids::Stamp;
use cairn_common::name::FilePath;
use cairn_common::wire::delegation::{Delegation, DelegationId, Delegations, Purpose};

/// Shares in a page. Each may have a key of 1 KiB.
const PAGE_MAX: usize = 250;

/// A delegation, if it is good at `now`.
pub fn delegation(view: &dyn MetaView, id: DelegationId, now: Stamp) -> Result<Option<Delegation>, QueryError> {
    Ok(view.row(&DelegationKey(id))?.map(|row| row.0).filter(|found| now < found.expires))
}

/// The same, unless it shares something of a bucket that was deleted: a later bucket of that name is another one.
pub fn usable_delegation(view: &dyn MetaView, id: DelegationId, now: Stamp) -> Result<Option<Delegation>, QueryError> {
    let Some(found) = delegation(view, id, now)? else { return Ok(None) };
    let is_usable = match &found.purpose {
        Purpose::SignIn | Purpose::Ticket => true,
        Purpose::ShareFile { path: FilePath { bucket, .. }, .. } | Purpose::ShareFolder { bucket, .. } => {
            view.row(&BucketKey(bucket))?.is_some_and(|row| row.created <= found.created)
        }
    };
    Ok(is_usable.then_some(found))
}

/// A page of the shares of an access key that are good at `now`.
pub fn shares(
    view: &dyn MetaView,
    owner: &str,
    after: Option<DelegationId>,
    now: Stamp,
) -> Result<Delegations, QueryError> {
    let (mut page, all) = (Delegations::default(), KeyRange::prefix(DelegationOfKey::all(owner, true)));
    let mut cursor = view.scan(DelegationOfKey::TABLE, all, ScanDirection::Forward)?;
    while let Some((key, _)) = decode_row::<DelegationOfKey>(&*cursor)? {
        if page.delegations.len() == PAGE_MAX {
            page.next = page.delegations.last().map(|last| last.id);
            break;
        }
        if Some(key.id) > after {
            page.delegations.extend(delegation(view, key.id, now)?);
        }
        cursor.advance()?;
    }
    Ok(page)
}
