//! A bucket's history: its snapshots and changes.

use super::{Names, QueryError, bucket};
use crate::store::key::{BucketRow, ChangeKey, CurrentRow, HorizonKey, NoncurrentKey, RowKey, SnapshotKey, decode_row};
use crate::store::{KeyRange, MetaView, ScanDirection, StoreError, VersionLookup, locate, successor};
use cairn_common::event::EventKind;
use cairn_common::ids::Stamp;
use cairn_common::limits::{LIST_AT_LOOKS_MAX, LIST_MAX_KEYS};
use cairn_common::name::{BucketName, Key};
use cairn_common::version::{VersionId, VersionSelector, Versioning};
use cairn_common::wire::DecodeError;
use cairn_common::wire::master::{FileEvent, Snapshot, UndoHistoryPage};

/// The snapshots of a bucket, the oldest first.
pub fn snapshots(view: &dyn MetaView, name: &BucketName) -> Result<Vec<Snapshot>, QueryError> {
    let mut snapshots = Vec::new();
    let of_bucket = KeyRange::prefix(SnapshotKey::of(bucket::find(view, name)?.id));
    let mut cursor = view.scan(SnapshotKey::TABLE, of_bucket, ScanDirection::Forward)?;
    while let Some((SnapshotKey { stamp, .. }, row)) = decode_row(&*cursor)? {
        // An unnamed snapshot exists only for its forks.
        if let Some(name) = row.name {
            snapshots.push(Snapshot { name, stamp, files: row.files, bytes: row.bytes });
        }
        cursor.advance()?;
    }
    Ok(snapshots)
}

/// A bucket's changes to some keys, newest first, before a change that was already shown. Reaches back as far as the history is complete.
/// The page cursor reveals no other key. Each change that undid others carries the stamp that it restored.
pub fn changes(
    view: &dyn MetaView,
    name: &BucketName,
    names: Names<'_>,
    before: Option<&(Stamp, String)>,
    limit: u32,
) -> Result<UndoHistoryPage, QueryError> {
    let bucket = bucket::find(view, name)?;
    let mut page = UndoHistoryPage { changes: Vec::new(), next: None };
    if !bucket.past.all {
        return Ok(page);
    }
    // For the change at that stamp itself, the previous version is no longer known.
    let first = view.expect_row(&HorizonKey(bucket.id))?.exact_from.next(1);
    let at = |stamp, key: &str| ChangeKey { bucket: bucket.id, stamp, key: key.to_owned() }.encode().into_vec();
    let end = match before {
        Some((stamp, key)) => Some(at(*stamp, key)),
        None => successor(&ChangeKey::of(bucket.id)),
    };
    let range = KeyRange { start: at(first, ""), end };
    let mut cursor = view.scan(ChangeKey::TABLE, range, ScanDirection::Backward)?;
    let (limit, mut looks) = (limit.min(LIST_MAX_KEYS) as usize, 0);
    let mut place = (Stamp::MAX, String::new());
    while let Some((change, cause)) = decode_row::<ChangeKey>(&*cursor)? {
        looks += 1;
        if names.hold(&change.key) {
            place = (change.stamp, change.key.clone());
            let event = to_event(view, &bucket, change, cause.event)?;
            page.changes.extend(event.map(|event| (event, cause.back_to)));
        } else if place.0 > change.stamp.next(1) {
            // Before all later changes. One command makes fewer changes than a page examines, so the cursor advances.
            place = (change.stamp.next(1), String::new());
        }
        cursor.advance()?;
        if page.changes.len() >= limit || looks >= LIST_AT_LOOKS_MAX {
            page.next = cursor.row().map(|_| place);
            break;
        }
    }
    Ok(page)
}

/// A change, with the versions before and after it; `None`: the version was created and removed in one command.
pub(super) fn to_event(
    view: &dyn MetaView,
    bucket: &BucketRow,
    change: ChangeKey,
    cause: EventKind,
) -> Result<Option<FileEvent>, StoreError> {
    let ChangeKey { stamp, key, .. } = change;
    let seen = |at: Stamp| -> Result<Option<CurrentRow>, StoreError> {
        Ok(match locate(view, bucket, &key, VersionSelector::AsOf(at))? {
            VersionLookup::File(found) => Some(found.row),
            VersionLookup::DeleteMarker(_) | VersionLookup::NotFound | VersionLookup::Expired => None,
        })
    };
    let (before, after) = (seen(Stamp(stamp.0 - 1))?, seen(stamp)?);
    if before.is_none() && after.is_none() {
        return Ok(None);
    }
    let version = match &after {
        _ if bucket.versioning == Versioning::Off => None,
        Some(row) => Some(row.id()),
        None => mark(view, bucket, &key, stamp)?,
    };
    let key = Key::new(key).map_err(|_| StoreError::row(ChangeKey::TABLE, &[], DecodeError::Malformed))?;
    let facts = |row: CurrentRow| (row.length, row.tags);
    Ok(Some(FileEvent { stamp, key, cause, version, before: before.map(facts), after: after.map(facts) }))
}

/// The delete marker that a command created for a key, if it still exists.
fn mark(view: &dyn MetaView, bucket: &BucketRow, key: &str, stamp: Stamp) -> Result<Option<VersionId>, StoreError> {
    let place = NoncurrentKey { bucket: bucket.id, key: key.to_owned(), stamp };
    Ok(view.row(&place)?.filter(|row| row.file.is_none()).map(|row| place.id(&row)))
}
