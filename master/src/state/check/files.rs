//! Files, inline objects, uploads, and the counters of buckets.

use super::tally::{Counted, Tally};
use super::{Violation, Violations, each, past, versions};
use crate::store::key::{
    AttributesKey, BodyLocation, BucketKey, BucketRow, CurrentKey, CurrentRow, HoldersKey, InlineId, InlineKey,
    InlineRow, InlineTotalKey, MultipartKey, PartKey, Record, RowKey, SettingKey, StagingKey, UsageKey, setting_rows,
};
use crate::store::{KeyRange, MetaView, ScanDirection, StoreError, Table};
use cairn_common::ids::{BucketId, UploadId};
use cairn_common::wire::DecodeError;
use cairn_common::wire::master::Usage;
use std::collections::{BTreeMap, BTreeSet};

/// What the pass has counted so far.
pub(super) struct FileTotals {
    pub(super) usage: BTreeMap<BucketId, Usage>,
    tally: Tally,
}

impl FileTotals {
    pub(super) fn hold(&mut self, body: BodyLocation) {
        match body {
            BodyLocation::Empty => {}
            BodyLocation::Inline(id) => self.tally.hold(Counted::Inline(id.0)),
            BodyLocation::Manifest(id) => self.tally.hold(Counted::Manifest(id)),
        }
    }
}

/// Checks all of them, and adds what they hold to the tally.
pub(super) fn check(view: &dyn MetaView, tally: Tally, violations: &mut Violations) -> Result<Tally, StoreError> {
    let mut found = FileTotals { usage: BTreeMap::new(), tally };
    buckets(view, &mut found)?;
    settings(view, &found, violations)?;
    current(view, &mut found, violations)?;
    attributes(view, violations)?;
    versions::check(view, &mut found, violations)?;
    past::check(view, &mut found, violations)?;
    uploads(view, &mut found, violations)?;
    inline(view, &mut found.tally, violations)?;
    each::<UsageKey>(view, UsageKey::all(), |UsageKey(bucket), stored| {
        let counted = found.usage.remove(&bucket);
        if counted != Some(stored) {
            let counted = counted.unwrap_or_default();
            violations.push(Violation::Usage { bucket, stored: Some(stored), counted });
        }
        Ok(())
    })?;
    for (bucket, counted) in found.usage {
        violations.push(Violation::Usage { bucket, stored: None, counted });
    }
    Ok(found.tally)
}

fn buckets(view: &dyn MetaView, found: &mut FileTotals) -> Result<(), StoreError> {
    let mut cursor = view.scan(Table::System, KeyRange::prefix(BucketKey::all()), ScanDirection::Forward)?;
    while let Some((key, value)) = cursor.row() {
        let row = BucketRow::from_slice(value).map_err(|reason| StoreError::row(Table::System, key, reason))?;
        found.usage.insert(row.id, Usage::default());
        cursor.advance()?;
    }
    Ok(())
}

/// Settings decode, and are those of buckets that are there.
fn settings(view: &dyn MetaView, found: &FileTotals, violations: &mut Violations) -> Result<(), StoreError> {
    setting_rows().try_for_each(|row| {
        each::<SettingKey>(view, SettingKey::all(row), |key, bytes| {
            if !found.usage.contains_key(&key.bucket) {
                violations.push(Violation::Orphan { table: Table::System, key: hex::encode(key.encode()) });
            }
            (row.verify)(&bytes).map_err(|reason| key.damaged(reason))
        })
    })
}

fn current(view: &dyn MetaView, found: &mut FileTotals, violations: &mut Violations) -> Result<(), StoreError> {
    let mut cursor = view.scan(Table::Current, KeyRange::default(), ScanDirection::Forward)?;
    while let Some((bytes, value)) = cursor.row() {
        let damaged = |reason| StoreError::row(Table::Current, bytes, reason);
        let key = CurrentKey::decode(bytes).ok_or_else(|| damaged(DecodeError::Malformed))?;
        let row = CurrentRow::from_slice(value).map_err(damaged)?;
        found.hold(row.body);
        let fits_attributes = match view.row(&AttributesKey(key))? {
            Some(attributes) => row.attributes && (!row.standard || attributes.is_standard()),
            None => !row.attributes,
        };
        match found.usage.get_mut(&key.bucket) {
            Some(usage) if fits_attributes && (row.length == 0) == (row.body == BodyLocation::Empty) => {
                usage.files += 1;
                usage.bytes += row.length;
            }
            _ => violations.push(Violation::Orphan { table: Table::Current, key: hex::encode(bytes) }),
        }
        cursor.advance()?;
    }
    Ok(())
}

fn attributes(view: &dyn MetaView, violations: &mut Violations) -> Result<(), StoreError> {
    let mut cursor = view.scan(Table::Attributes, KeyRange::default(), ScanDirection::Forward)?;
    while let Some((bytes, _)) = cursor.row() {
        if view.get(Table::Current, bytes)?.is_none() {
            violations.push(Violation::Orphan { table: Table::Attributes, key: hex::encode(bytes) });
        }
        cursor.advance()?;
    }
    Ok(())
}

fn uploads(view: &dyn MetaView, found: &mut FileTotals, violations: &mut Violations) -> Result<(), StoreError> {
    let mut open: BTreeMap<UploadId, BucketId> = BTreeMap::new();
    let mut without_bucket = BTreeSet::new();
    each::<MultipartKey>(view, MultipartKey::all(), |key, _| {
        open.insert(key.upload, key.bucket);
        match found.usage.get_mut(&key.bucket) {
            Some(usage) => usage.uploads += 1,
            None => drop(without_bucket.insert(key.upload)),
        }
        Ok(())
    })?;
    violations.extend(without_bucket.into_iter().map(Violation::Upload));
    each::<PartKey>(view, PartKey::all(), |key, row| {
        found.hold(row.body);
        let bucket = open.get(&key.upload);
        match bucket.and_then(|bucket| found.usage.get_mut(bucket)) {
            Some(usage) => usage.pending_bytes += row.length,
            None => violations.push(Violation::Orphan { table: Table::System, key: hex::encode(key.encode()) }),
        }
        Ok(())
    })?;
    // A staged upload may outlive its bucket: then no bucket counts it.
    each::<StagingKey>(view, StagingKey::all(), |_, row| {
        if let Some(usage) = found.usage.get_mut(&row.bucket) {
            usage.pending_bytes += row.hasher.length();
        }
        Ok(())
    })
}

fn inline(view: &dyn MetaView, tally: &mut Tally, violations: &mut Violations) -> Result<(), StoreError> {
    each::<HoldersKey>(view, HoldersKey::all(), |key, more| {
        let HoldersKey::Inline(id) = key else { return Ok(()) };
        match view.row(&InlineKey(id))? {
            Some(_) => tally.expect(Counted::Inline(id.0), more),
            None => violations.push(Violation::Orphan { table: HoldersKey::TABLE, key: hex::encode(key.encode()) }),
        }
        Ok(())
    })?;
    let (total, mut counted) = (view.row(&InlineTotalKey)?.unwrap_or_default().0, 0);
    let mut cursor = view.scan(Table::Inline, KeyRange::default(), ScanDirection::Forward)?;
    while let Some((bytes, value)) = cursor.row() {
        let damaged = |reason| StoreError::row(Table::Inline, bytes, reason);
        let id = <[u8; 8]>::try_from(bytes).map_err(|_| damaged(DecodeError::Malformed))?;
        let (inline, row) = (u64::from_be_bytes(id), InlineRow::from_slice(value).map_err(damaged)?);
        tally.expect(Counted::Inline(inline), 1);
        if blake3::hash(&row.bytes) != row.hash {
            violations.push(Violation::InlineHash(inline));
        }
        counted += if total.includes(InlineId(inline)) { row.bytes.len() as u64 } else { 0 };
        cursor.advance()?;
    }
    if total.bytes != counted {
        violations.push(Violation::Total { name: "inline bytes", stored: total.bytes, counted });
    }
    Ok(())
}
