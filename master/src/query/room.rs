//! Data kept besides files that could be discarded to free space, and which chunks were released.

use super::{QueryError, bucket};
use crate::state::is_in_snapshot;
use crate::store::key::{
    BodyLocation, BucketKey, BucketRow, ChangeKey, DueKey, HoldKey, HorizonKey, PastKey, Record as _, ReferenceKey,
    ReleasedKey, RowKey as _, ShortenedKey, UsageKey, decode_row,
};
use crate::store::{KeyRange, MetaView, ScanDirection, StoreError, Table, successor};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{BucketId, Stamp, TenantId};
use cairn_common::limits::GIVEN_UP_LOOKS_MAX;
use cairn_common::name::BucketName;
use cairn_common::wire::master::KeptHistory;

/// What a bucket holds, and how far its history goes back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeldByBucket {
    /// Which.
    pub bucket: BucketId,
    /// Whose.
    pub tenant: TenantId,
    /// Bytes of files, versions, uploads and history.
    pub bytes: u64,
    /// The oldest change that its history has, if discarding it could free anything on a disk.
    pub oldest: Option<Stamp>,
}

/// What all buckets hold. Reads a few short rows of each.
pub fn held_by_buckets(view: &dyn MetaView) -> Result<Vec<HeldByBucket>, QueryError> {
    let mut all = Vec::new();
    let mut cursor = view.scan(Table::System, KeyRange::prefix(BucketKey::all()), ScanDirection::Forward)?;
    while let Some((key, value)) = cursor.row() {
        let row = BucketRow::from_slice(value).map_err(|error| StoreError::row(Table::System, key, error))?;
        let usage = view.row(&UsageKey(row.id))?.unwrap_or_default();
        let has_some = usage.past_bytes > usage.past_inline_bytes;
        let oldest = if has_some { first_change(view, row.id)? } else { None };
        let bytes = usage.bytes + usage.version_bytes + usage.pending_bytes + usage.past_bytes;
        all.push(HeldByBucket { bucket: row.id, tenant: row.tenant, bytes, oldest });
        cursor.advance()?;
    }
    Ok(all)
}

/// Changes of a bucket that were neither scanned nor discarded yet.
fn kept_changes(view: &dyn MetaView, bucket: BucketId) -> Result<KeyRange, StoreError> {
    let looked_to = view.row(&HorizonKey(bucket))?.unwrap_or_default().looked_to;
    let given_up = view.row(&ShortenedKey(bucket))?.map_or(Stamp::ZERO, |to| to.next(1));
    let first = ChangeKey { bucket, stamp: looked_to.max(given_up), key: String::new() };
    Ok(KeyRange { start: first.encode().into_vec(), end: successor(&ChangeKey::of(bucket)) })
}

fn first_change(view: &dyn MetaView, bucket: BucketId) -> Result<Option<Stamp>, StoreError> {
    let cursor = view.scan(ChangeKey::TABLE, kept_changes(view, bucket)?, ScanDirection::Forward)?;
    Ok(decode_row::<ChangeKey>(&*cursor)?.map(|(change, _)| change.stamp))
}

/// The stamp up to which a bucket's history must be discarded to free `wanted` bytes, or as many as one scan finds, and
/// the bytes freed. Nothing after `floor` is discarded. `None`: there is nothing to discard.
pub fn history_to_give_up(
    view: &dyn MetaView,
    bucket: BucketId,
    floor: Stamp,
    wanted: u64,
) -> Result<Option<(Stamp, u64)>, QueryError> {
    let mut cursor = view.scan(ChangeKey::TABLE, kept_changes(view, bucket)?, ScanDirection::Forward)?;
    let mut given_up = None;
    for _ in 0..GIVEN_UP_LOOKS_MAX {
        let Some((change, _)) = decode_row::<ChangeKey>(&*cursor)?.filter(|(change, _)| change.stamp <= floor) else {
            break;
        };
        let (_, freed) = given_up.unwrap_or((change.stamp, 0));
        if freed >= wanted {
            break;
        }
        let place = PastKey { bucket, key: change.key, until: change.stamp };
        let row = view.row(&place)?.filter(|row| matches!(row.file.body, BodyLocation::Manifest(_)));
        let more = match row {
            Some(row) if !is_in_snapshot(view, bucket, row.since, change.stamp)? => row.file.length,
            _ => 0,
        };
        given_up = Some((change.stamp, freed + more));
        cursor.advance()?;
    }
    Ok(given_up)
}

/// Whether files that were removed, or forms that were retired, wait for nothing but the end of a hold for this purpose.
pub fn holds_back(view: &dyn MetaView, purpose: &str, only_forms: bool) -> Result<bool, QueryError> {
    let holds = KeyRange::prefix(HoldKey::all());
    let mut holds = view.scan(HoldKey::TABLE, holds, ScanDirection::Forward)?;
    while let Some((_, hold)) = decode_row::<HoldKey>(&*holds)? {
        if hold.purpose == purpose {
            let start = if only_forms { DueKey::forms_at(hold.until) } else { DueKey::from(hold.until) };
            let waiting = KeyRange { start, end: Some(DueKey::from(hold.until.next(1))) };
            let mut due = view.scan(DueKey::TABLE, waiting, ScanDirection::Forward)?;
            // Releases of manifests come before all else that is due at a stamp, those of forms after a few others.
            while let Some((key, _)) = decode_row::<DueKey>(&*due)? {
                if key.what.is_release() {
                    return Ok(true);
                }
                due.advance()?;
            }
        }
        holds.advance()?;
    }
    Ok(false)
}

/// How far back a bucket's history reaches, and when part of it expires next.
pub fn kept_history(view: &dyn MetaView, name: &BucketName) -> Result<KeptHistory, QueryError> {
    let row = bucket::find(view, name)?;
    let horizon = view.expect_row(&HorizonKey(row.id))?;
    let given_up = view.row(&ShortenedKey(row.id))?.filter(|to| *to >= horizon.exact_from);
    let next = first_change(view, row.id)?.filter(|_| horizon.window_ms > 0);
    Ok(KeptHistory {
        since: row.past.all.then_some(horizon.exact_from),
        next_end: next.map(|oldest| oldest.plus_ms(horizon.window_ms)),
        given_up,
    })
}

/// Of each chunk, whether it is known that what referred to it was removed.
pub fn released(view: &dyn MetaView, chunks: &[ChunkAddress]) -> Result<Vec<bool>, QueryError> {
    let is_released = |address: &ChunkAddress| Ok(view.row(&ReleasedKey(ReferenceKey::of(address.form())))?.is_some());
    chunks.iter().map(is_released).collect()
}

/// Up to `limit` chunks released before a stamp, among `looks` rows after `after`, and where to resume.
pub fn released_before(
    view: &dyn MetaView,
    after: Option<ChunkAddress>,
    before: Stamp,
    (looks, limit): (usize, usize),
) -> Result<(Vec<ChunkAddress>, Option<ChunkAddress>), QueryError> {
    let all = ReleasedKey::all();
    let start = match after {
        None => all.clone(),
        Some(address) => [ReleasedKey(ReferenceKey::of(address)).encode().as_slice(), &[0]].concat(),
    };
    let mut cursor = view.scan(Table::System, KeyRange { start, end: successor(&all) }, ScanDirection::Forward)?;
    let (mut old, mut last) = (Vec::new(), None);
    for _ in 0..looks {
        let Some((ReleasedKey(key), released)) = decode_row(&*cursor)? else { return Ok((old, None)) };
        last = Some(key.address);
        if released < before {
            old.push(key.address);
        }
        if old.len() == limit {
            break;
        }
        cursor.advance()?;
    }
    Ok((old, last))
}
