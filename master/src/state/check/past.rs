//! The past of buckets: that intervals of a key do not overlap, that each can be found by when it ended, and that each bucket is
//! looked at when something is due.

use super::files::FileTotals;
use super::{Violation, Violations, each};
use crate::store::key::{
    BodyLocation, ChangeKey, CurrentKey, Due, DueKey, ForkKey, ForkOwnKey, HorizonKey, PastKey, PastRow, RowKey,
    SnapshotKey,
};
use crate::store::{MetaView, StoreError, read_through_fork};
use cairn_common::ids::{BucketId, Stamp};
use std::collections::BTreeMap;

/// Counts what the past holds.
pub(super) fn check(
    view: &dyn MetaView,
    found: &mut FileTotals,
    violations: &mut Violations,
) -> Result<(), StoreError> {
    let mut before: Option<PastKey> = None;
    each::<PastKey>(view, PastKey::all(), |place, row| {
        found.hold(row.file.body);
        if let Some(usage) = found.usage.get_mut(&place.bucket) {
            usage.past_files += 1;
            usage.past_bytes += row.file.length;
            usage.past_inline_bytes +=
                if matches!(row.file.body, BodyLocation::Inline(_)) { row.file.length } else { 0 };
        }
        if !is_in_place(view, &place, &row, before.as_ref())? {
            violations.push(orphan(&place));
        }
        before = Some(place);
        Ok(())
    })?;
    let mut due: BTreeMap<BucketId, Vec<Stamp>> = BTreeMap::new();
    each::<DueKey>(view, DueKey::all(), |key, _| {
        if let Due::Past(bucket) = key.what {
            due.entry(bucket).or_default().push(key.due);
        }
        Ok(())
    })?;
    let mut known = Vec::new();
    each::<HorizonKey>(view, HorizonKey::all(), |key, horizon| {
        known.push(key.0);
        if due.remove(&key.0).unwrap_or_default() != Vec::from_iter(horizon.due) {
            violations.push(orphan(&key));
        }
        Ok(())
    })?;
    violations
        .extend(due.into_iter().flat_map(|(bucket, due)| {
            due.into_iter().map(move |due| orphan(&DueKey { due, what: Due::Past(bucket) }))
        }));
    violations
        .extend(found.usage.keys().filter(|bucket| !known.contains(bucket)).map(|bucket| orphan(&HorizonKey(*bucket))));
    each::<ChangeKey>(view, ChangeKey::all(), |key, _| {
        if !known.contains(&key.bucket) {
            violations.push(orphan(&key));
        }
        Ok(())
    })?;
    each::<SnapshotKey>(view, SnapshotKey::all(), |key, row| {
        let is_needed = row.name.is_some() || !row.forks.is_empty();
        if !is_needed || !found.usage.contains_key(&key.bucket) {
            violations.push(orphan(&key));
        }
        Ok(())
    })?;
    forks(view, found, violations, &known)
}

/// Counts what forks show that is not their own: what there was at their snapshot, but for the keys that were brought.
fn forks(
    view: &dyn MetaView,
    found: &mut FileTotals,
    violations: &mut Violations,
    known: &[BucketId],
) -> Result<(), StoreError> {
    let mut rows = BTreeMap::new();
    each::<ForkKey>(view, ForkKey::all(), |key, row| {
        let snapshot = view.row(&SnapshotKey { bucket: row.of, stamp: row.at })?;
        match (found.usage.get_mut(&key.0), snapshot) {
            (Some(usage), Some(snapshot)) if !snapshot.forks.is_empty() => {
                usage.files += snapshot.files;
                usage.bytes += snapshot.bytes;
            }
            _ => violations.push(orphan(&key)),
        }
        rows.insert(key.0, row);
        Ok(())
    })?;
    each::<ForkOwnKey>(view, ForkOwnKey::all(), |key, _| {
        let Some(fork) = rows.get(&key.bucket) else {
            // Of a fork that was removed.
            if !known.contains(&key.bucket) {
                violations.push(orphan(&key));
            }
            return Ok(());
        };
        match (found.usage.get_mut(&key.bucket), read_through_fork(view, fork, &key.key)?) {
            (Some(usage), Some(seen)) => {
                usage.files = usage.files.wrapping_sub(1);
                usage.bytes = usage.bytes.wrapping_sub(seen.row.length);
            }
            _ => violations.push(orphan(&key)),
        }
        Ok(())
    })
}

/// It has lasted, began when the one before had ended, ended before the current version began, and is found by when it ended.
fn is_in_place(
    view: &dyn MetaView,
    place: &PastKey,
    row: &PastRow,
    before: Option<&PastKey>,
) -> Result<bool, StoreError> {
    let PastKey { bucket, key, until } = place;
    let follows = before.is_none_or(|it| (it.bucket, &it.key) != (*bucket, key) || it.until <= row.since);
    let current = view.row(&CurrentKey { bucket: *bucket, key })?;
    let is_over = current.is_none_or(|current| *until <= current.since());
    let change = ChangeKey { bucket: *bucket, stamp: *until, key: key.clone() };
    Ok(row.since < *until && follows && is_over && view.row(&change)?.is_some())
}

fn orphan<K: RowKey>(key: &K) -> Violation {
    Violation::Orphan { table: K::TABLE, key: hex::encode(key.encode()) }
}
