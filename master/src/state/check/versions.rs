//! Noncurrent versions and delete markers: that they are where they belong, and that the newest of a key is the current one.

use super::files::FileTotals;
use super::{Violation, Violations, each};
use crate::store::key::{BodyLocation, CurrentRow};
use crate::store::key::{
    BucketKey, BucketRow, CurrentKey, NoncurrentKey, NoncurrentRow, NullVersionKey, Record, RowKey,
};
use crate::store::{KeyRange, MetaView, ScanDirection, StoreError, Table};
use cairn_common::ids::BucketId;
use cairn_common::version::Versioning;
use std::collections::BTreeMap;

/// Counts noncurrent versions and what they hold.
pub(super) fn check(
    view: &dyn MetaView,
    found: &mut FileTotals,
    violations: &mut Violations,
) -> Result<(), StoreError> {
    let keeping = keeping(view)?;
    let mut before: Option<(BucketId, String)> = None;
    each::<NoncurrentKey>(view, Vec::new(), |place, row| {
        if let Some(file) = &row.file {
            found.hold(file.body);
        }
        let key = (place.bucket, place.key.clone());
        let newest = before.as_ref() != Some(&key);
        let current = view.row(&CurrentKey { bucket: place.bucket, key: &place.key })?;
        let null = view.row(&NullVersionKey { bucket: place.bucket, key: place.key.clone() })?;
        let in_order = is_in_order(&place, &row, newest, current.as_ref());
        let null_is_known = (null == Some(place.stamp)) != row.versioned;
        let one_null = row.versioned || current.is_none_or(|current| current.versioned);
        match found.usage.get_mut(&place.bucket) {
            Some(usage) if in_order && null_is_known && one_null && keeping.contains_key(&place.bucket) => {
                usage.versions += 1;
                usage.version_bytes += row.file.as_ref().map_or(0, |file| file.length);
            }
            _ => violations.push(Violation::Version { key: hex::encode(place.encode()) }),
        }
        before = Some(key);
        Ok(())
    })?;
    each::<NullVersionKey>(view, NullVersionKey::all(), |null, stamp| {
        let named = NoncurrentKey { bucket: null.bucket, key: null.key.clone(), stamp };
        if view.row(&named)?.is_none() {
            violations.push(Violation::Version { key: hex::encode(null.encode()) });
        }
        Ok(())
    })
}

/// The current version is newer than all others; without one, the newest is a mark.
fn is_in_order(place: &NoncurrentKey, row: &NoncurrentRow, newest: bool, current: Option<&CurrentRow>) -> bool {
    let whole = row.file.as_ref().is_none_or(|file| (file.length == 0) == (file.body == BodyLocation::Empty));
    let behind = match current {
        Some(current) => place.stamp < current.stamp,
        None => !newest || row.file.is_none(),
    };
    whole && behind
}

/// Buckets that keep versions, or kept some.
fn keeping(view: &dyn MetaView) -> Result<BTreeMap<BucketId, Versioning>, StoreError> {
    let mut keeping = BTreeMap::new();
    let mut cursor = view.scan(Table::System, KeyRange::prefix(BucketKey::all()), ScanDirection::Forward)?;
    while let Some((key, value)) = cursor.row() {
        let row = BucketRow::from_slice(value).map_err(|reason| StoreError::row(Table::System, key, reason))?;
        if row.versioning != Versioning::Off {
            keeping.insert(row.id, row.versioning);
        }
        cursor.advance()?;
    }
    Ok(keeping)
}
