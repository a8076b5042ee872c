//! Noncurrent versions: what happens to a replaced version, and permanent deletion of versions.
//!
//! The current version of a key is its newest, and has the row that listings read; all others have noncurrent rows. If
//! the newest is a delete marker, there is no current row. A noncurrent version keeps its reference to its bytes, so
//! their chunks stay referenced while it exists, and copies of it cost nothing.

use super::bucket::{self, UsageChange, signed};
use super::file;
use super::tx::{ApplyResult, Tx};
use super::{body, fork, lock, past};
use crate::store::key::{
    AttributesKey, BucketRow, CurrentKey, CurrentRow, NoncurrentKey, NoncurrentRow, NullVersionKey, VersionAttributes,
    VersionData,
};
use crate::store::{KeyRange, LocatedFile, StoreError, VersionLookup, locate, noncurrent_key};
use cairn_common::event::EventKind;
use cairn_common::file::{Condition, ConditionOutcome};
use cairn_common::ids::Stamp;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::version::{VersionId, VersionSelector, Versioning};
use cairn_common::wire::command::{CommandOutput, DeleteOutcome, Refusal};

/// A version that must exist, and on which `condition` must hold.
pub(super) fn find(
    tx: &Tx<'_>,
    path: &FilePath,
    which: impl Into<VersionSelector>,
    condition: &Condition,
) -> ApplyResult<(BucketRow, LocatedFile)> {
    let bucket = bucket::find(tx, &path.bucket)?;
    let which = which.into();
    let found = locate(tx.view(), &bucket, path.key.as_str(), which)?.file(path, which)?;
    file::judge(condition, Some(&found.row), path)?;
    Ok((bucket, found))
}

/// The stamp of the newest version of a key, which may be a delete marker.
pub(super) fn newest_stamp(tx: &Tx<'_>, bucket: &BucketRow, key: &str) -> Result<Option<Stamp>, StoreError> {
    Ok(match locate(tx.view(), bucket, key, None)? {
        VersionLookup::File(found) => Some(found.row.stamp),
        VersionLookup::DeleteMarker(id) => noncurrent_key(tx.view(), bucket, key, id)?.map(|marker| marker.stamp),
        VersionLookup::NotFound | VersionLookup::Expired => None,
    })
}

/// Stores other attributes with a version. Its stamp and tags stay.
pub(super) fn amend(
    tx: &mut Tx<'_>,
    bucket: &BucketRow,
    key: &Key,
    found: &LocatedFile,
    attributes: VersionAttributes,
) -> Result<(), StoreError> {
    let (place, LocatedFile { row, current, .. }) = (CurrentKey { bucket: bucket.id, key: key.as_str() }, found);
    if !current {
        let place = NoncurrentKey { bucket: bucket.id, key: key.as_str().to_owned(), stamp: row.stamp };
        tx.put(&place, &kept(row, attributes));
        return Ok(());
    }
    fork::copy_up(tx, bucket, key.as_str())?;
    let standard = file::marks_standard(tx, &attributes)?;
    tx.put(&place, &CurrentRow { attributes: !attributes.is_empty(), standard, ..*row });
    match attributes.is_empty() {
        false => tx.put(&AttributesKey(place), &attributes),
        true if row.attributes => tx.delete(&AttributesKey(place)),
        true => {}
    }
    Ok(())
}

/// Displaces the current version for a new one or a delete marker: it becomes noncurrent or is removed, as the bucket
/// requires. Returns the change to the bucket's counters.
pub(super) fn displace_current(
    tx: &mut Tx<'_>,
    bucket: &BucketRow,
    place: CurrentKey<'_>,
    current: Option<&CurrentRow>,
    cause: EventKind,
) -> Result<UsageChange, StoreError> {
    let mut change = UsageChange::default();
    if let Some(old) = current {
        (change.files, change.bytes) = (-1, -signed(old.length));
        let replaced = match bucket.versioning {
            Versioning::Off => true,
            Versioning::Enabled => false,
            Versioning::Suspended => !old.versioned,
        };
        if replaced {
            past::move_to_past(tx, bucket, place, old, &mut change, cause)?;
        } else {
            past::copy_to_past(tx, bucket, place, old, &mut change, cause)?;
            keep(tx, place, old)?;
            (change.versions, change.version_bytes) = (1, signed(old.length));
        }
        if old.attributes {
            tx.delete(&AttributesKey(place));
        }
    }
    if bucket.versioning == Versioning::Suspended {
        drop_null(tx, bucket, place, &mut change)?;
    }
    Ok(change)
}

/// Makes the current version noncurrent; it keeps its reference to its bytes.
fn keep(tx: &mut Tx<'_>, place: CurrentKey<'_>, old: &CurrentRow) -> Result<(), StoreError> {
    let attributes = file::attributes_of(tx, place, old)?;
    let (bucket, key) = (place.bucket, place.key.to_owned());
    if !old.versioned {
        tx.put(&NullVersionKey { bucket, key: key.clone() }, &old.stamp);
    }
    tx.put(&NoncurrentKey { bucket, key, stamp: old.stamp }, &kept(old, attributes));
    Ok(())
}

fn kept(row: &CurrentRow, attributes: VersionAttributes) -> NoncurrentRow {
    let CurrentRow { length, tags, body, versioned, .. } = *row;
    NoncurrentRow { versioned, file: Some(Box::new(VersionData { length, tags, body, attributes })) }
}

/// Releases the `null` version, if it is noncurrent: a new one replaces it.
fn drop_null(
    tx: &mut Tx<'_>,
    bucket: &BucketRow,
    place: CurrentKey<'_>,
    change: &mut UsageChange,
) -> Result<(), StoreError> {
    let Some(null) = noncurrent_key(tx.view(), bucket, place.key, VersionId::Null)? else { return Ok(()) };
    let row = tx.expect(&null)?;
    take_out(tx, &null, &row, change)?;
    if let Some(file) = row.file {
        body::drop_ref(tx, file.body, file.length)?;
    }
    Ok(())
}

/// Removes the rows of a noncurrent version; its bytes are still referenced.
fn take_out(
    tx: &mut Tx<'_>,
    place: &NoncurrentKey,
    row: &NoncurrentRow,
    change: &mut UsageChange,
) -> Result<(), StoreError> {
    tx.delete(place);
    if !row.versioned {
        tx.delete(&NullVersionKey { bucket: place.bucket, key: place.key.clone() });
    }
    change.versions -= 1;
    change.version_bytes -= row.file.as_ref().map_or(0, |file| signed(file.length));
    Ok(())
}

/// Puts a delete marker over the versions of a key.
pub(super) fn put_delete_marker(
    tx: &mut Tx<'_>,
    bucket: &BucketRow,
    place: CurrentKey<'_>,
    current: Option<&CurrentRow>,
    cause: EventKind,
) -> Result<VersionId, StoreError> {
    let mut change = displace_current(tx, bucket, place, current, cause)?;
    if current.is_some() {
        tx.delete(&place);
    }
    let versioned = bucket.versioning == Versioning::Enabled;
    let mark = NoncurrentKey { bucket: bucket.id, key: place.key.to_owned(), stamp: tx.version_stamp() };
    let row = NoncurrentRow { versioned, file: None };
    // A batch may name a key twice: then its delete marker already exists.
    if tx.get(&mark)?.is_none() {
        tx.put(&mark, &row);
        change.versions += 1;
    }
    if !versioned {
        tx.put(&NullVersionKey { bucket: bucket.id, key: place.key.to_owned() }, &mark.stamp);
    }
    bucket::count(tx, bucket.id, change)?;
    Ok(mark.id(&row))
}

/// Deletes a key without a current version: adds a delete marker, whether or not it has other versions. A condition
/// holds on a delete marker only if it requires nothing but existence.
pub(super) fn delete_without_current(
    tx: &mut Tx<'_>,
    bucket: &BucketRow,
    place: CurrentKey<'_>,
    condition: &Condition,
) -> Result<DeleteOutcome, StoreError> {
    let marked = matches!(locate(tx.view(), bucket, place.key, None)?, VersionLookup::DeleteMarker(_));
    if bucket.versioning == Versioning::Off || !(marked || condition.is_empty()) {
        return Ok(DeleteOutcome::Absent);
    }
    if !condition.is_empty() && !condition.is_any() {
        return Ok(DeleteOutcome::ConditionFailed);
    }
    Ok(DeleteOutcome::Marked(put_delete_marker(tx, bucket, place, None, EventKind::Mark)?))
}

/// Deletes versions permanently, each independently.
pub(super) fn delete(
    tx: &mut Tx<'_>,
    bucket: &BucketName,
    versions: &[(Key, VersionId, Condition)],
    bypass: bool,
) -> ApplyResult<CommandOutput> {
    if versions.len() > LIST_MAX_KEYS as usize {
        return Err(Refusal::Unsupported(format!("at most {LIST_MAX_KEYS} versions are removed at once")).into());
    }
    let bucket = bucket::find(tx, bucket)?;
    let mut outcomes = Vec::with_capacity(versions.len());
    for (key, version, condition) in versions {
        outcomes.push(delete_one(tx, &bucket, (key.as_str(), *version), condition, bypass)?);
    }
    Ok(CommandOutput::Deleted(outcomes))
}

pub(super) fn delete_one(
    tx: &mut Tx<'_>,
    bucket: &BucketRow,
    (key, version): (&str, VersionId),
    condition: &Condition,
    bypass: bool,
) -> Result<DeleteOutcome, StoreError> {
    fork::copy_up(tx, bucket, key)?;
    let place = CurrentKey { bucket: bucket.id, key };
    let mut change = UsageChange::default();
    let deleted = match locate(tx.view(), bucket, key, Some(version))? {
        VersionLookup::NotFound | VersionLookup::Expired => return Ok(DeleteOutcome::Absent),
        VersionLookup::File(found) if condition.evaluate(Some(found.row.facts())) != ConditionOutcome::Holds => {
            return Ok(DeleteOutcome::ConditionFailed);
        }
        VersionLookup::DeleteMarker(_) if !condition.is_empty() && !condition.is_any() => {
            return Ok(DeleteOutcome::ConditionFailed);
        }
        VersionLookup::File(found) if lock::holds(tx, &found.attributes.given, bypass) => {
            return Ok(DeleteOutcome::Locked);
        }
        VersionLookup::File(found) if found.current => {
            file::remove(tx, bucket, place, &found.row, EventKind::Delete)?;
            DeleteOutcome::Removed
        }
        VersionLookup::File(found) => {
            let place = NoncurrentKey { bucket: bucket.id, key: key.to_owned(), stamp: found.row.stamp };
            let row = tx.expect(&place)?;
            take_out(tx, &place, &row, &mut change)?;
            body::drop_ref(tx, found.row.body, found.row.length)?;
            DeleteOutcome::Removed
        }
        VersionLookup::DeleteMarker(_) => {
            let place = noncurrent_key(tx.view(), bucket, key, version)?.expect("it was found a moment ago");
            let row = tx.expect(&place)?;
            take_out(tx, &place, &row, &mut change)?;
            DeleteOutcome::MarkRemoved
        }
    };
    if tx.get(&place)?.is_none() {
        promote(tx, bucket, place, &mut change)?;
    }
    bucket::count(tx, bucket.id, change)?;
    Ok(deleted)
}

/// Makes the newest version of a key that has no current one current, unless it is a delete marker.
fn promote(
    tx: &mut Tx<'_>,
    bucket: &BucketRow,
    place: CurrentKey<'_>,
    change: &mut UsageChange,
) -> Result<(), StoreError> {
    let of_key = KeyRange::prefix(NoncurrentKey::of(place.bucket, place.key));
    let Some((newest, row)) = tx.list::<NoncurrentKey>(of_key, 1)?.pop() else { return Ok(()) };
    let Some(file) = &row.file else { return Ok(()) };
    take_out(tx, &newest, &row, change)?;
    let again = Some(tx.stamp());
    tx.put(&place, &CurrentRow { again, ..file.as_current(newest.stamp, row.versioned) });
    past::begin(tx, bucket, place, EventKind::Again);
    if !file.attributes.is_empty() {
        tx.put(&AttributesKey(place), &file.attributes);
    }
    change.files += 1;
    change.bytes += signed(file.length);
    Ok(())
}
