//! Bucket history: the formerly current versions of each key, kept for a time and while a snapshot shows them.
//!
//! A version that stops being current moves its reference to its bytes here, so references, grace and collection need
//! not know about history. Each change is also indexed by its stamp, so expired entries are found without a search
//! ([`forget`]), and users can query what happened.

use super::bucket::{UsageChange, signed};
use super::release_queue::StepProgress;
use super::tx::{ApplyResult, Tx};
use super::{body, file, fork, notify};
use crate::store::key::{
    BodyLocation, BucketRow, ChangeKey, CollectionKey, CurrentKey, CurrentRow, Due, DueKey, HistoryHorizon, HorizonKey,
    PastKey, PastRow, QuotaKey, RowKey, ShortenedKey, SnapshotKey, UsageKey, VersionData, decode_row,
};
use crate::store::{KeyRange, MetaView, ScanDirection, StoreError, successor};
use cairn_common::event::EventKind;
use cairn_common::ids::{BucketId, Stamp};
use cairn_common::limits::{
    CHANGES_MAX, EXPIRED_AT_ONCE_MAX, GIVEN_UP_GRACE_MS, HISTORY_FILES_MAX, HISTORY_INLINE_MAX_BYTES, LIST_MAX_KEYS,
    UNDELIVERED_KEPT_MS,
};
use cairn_common::wire::command::{CommandOutput, Refusal};
use cairn_common::wire::master::Usage;

/// Changes that one step of [`forget`] forgets.
pub(super) const FORGOTTEN_AT_ONCE: usize = 1000;
/// Changes that one step examines: snapshots may keep most of them.
const LOOKS_MAX: usize = 4096;
/// Pause between two scans of a bucket, so that one under constant writes is not scanned constantly.
const PAUSE_MS: u64 = 60_000;

// A step gets past all changes of one command, and so is never at the same ones again.
// A move changes two keys.
const _: () =
    assert!(LOOKS_MAX > 2 * CHANGES_MAX && LOOKS_MAX > LIST_MAX_KEYS as usize && LOOKS_MAX > EXPIRED_AT_ONCE_MAX);

/// A version stops being current and is not kept as noncurrent: its reference moves into the history, or is dropped.
pub(super) fn move_to_past(
    tx: &mut Tx<'_>,
    bucket: &BucketRow,
    place: CurrentKey<'_>,
    old: &CurrentRow,
    change: &mut UsageChange,
    cause: EventKind,
) -> Result<(), StoreError> {
    if end(tx, bucket, place, old, change, cause)? { Ok(()) } else { body::drop_ref(tx, old.body, old.length) }
}

/// A version becomes noncurrent and keeps its reference: the history gets a second one.
pub(super) fn copy_to_past(
    tx: &mut Tx<'_>,
    bucket: &BucketRow,
    place: CurrentKey<'_>,
    old: &CurrentRow,
    change: &mut UsageChange,
    cause: EventKind,
) -> Result<(), StoreError> {
    if end(tx, bucket, place, old, change, cause)? {
        body::add_ref(tx, old.body)?;
    }
    Ok(())
}

/// Records until when a version was current; `false`: the history does not need it.
fn end(
    tx: &mut Tx<'_>,
    bucket: &BucketRow,
    place: CurrentKey<'_>,
    old: &CurrentRow,
    change: &mut UsageChange,
    cause: EventKind,
) -> Result<bool, StoreError> {
    let (since, until) = (old.since(), tx.stamp());
    if since == until {
        // A version from this same command was never visible: the cause of its removal applies to the previous one.
        begin(tx, bucket, place, cause);
        return Ok(false);
    }
    if !bucket.past.wants(since) {
        return Ok(false);
    }
    let attributes = file::attributes_of(tx, place, old)?;
    let CurrentRow { stamp, length, tags, body, versioned, .. } = *old;
    let row = PastRow { since, stamp, versioned, file: VersionData { length, tags, body, attributes } };
    tx.put(&PastKey { bucket: place.bucket, key: place.key.to_owned(), until }, &row);
    tx.put(&ChangeKey { bucket: place.bucket, stamp: until, key: place.key.to_owned() }, &tx.cause(cause));
    *change = change.with_past(&row.file, 1);
    Ok(true)
}

/// Records that a key without a current version got one.
pub(super) fn begin(tx: &mut Tx<'_>, bucket: &BucketRow, place: CurrentKey<'_>, cause: EventKind) {
    if bucket.past.all {
        tx.put(&ChangeKey { bucket: place.bucket, stamp: tx.stamp(), key: place.key.to_owned() }, &tx.cause(cause));
    }
}

impl UsageChange {
    /// The same with a kept file more, or less.
    fn with_past(self, file: &VersionData, sign: i64) -> UsageChange {
        let length = sign * signed(file.length);
        let inline = if matches!(file.body, BodyLocation::Inline(_)) { length } else { 0 };
        UsageChange {
            past_files: self.past_files + sign,
            past_bytes: self.past_bytes + length,
            past_inline_bytes: self.past_inline_bytes + inline,
            ..self
        }
    }
}

/// Whether the history exceeds its limits; it is then shorter than configured. A bucket with a quota keeps at most that
/// many bytes of history, so that replacing files cannot bypass the quota.
fn is_too_much(usage: &Usage, quota_bytes: Option<u64>) -> bool {
    usage.past_files > HISTORY_FILES_MAX
        || usage.past_inline_bytes > HISTORY_INLINE_MAX_BYTES
        || quota_bytes.is_some_and(|limit| usage.past_bytes > limit)
}

/// Schedules an immediate trim of a bucket's history if it exceeds its limits.
pub(super) fn schedule_trim(tx: &mut Tx<'_>, bucket: BucketId, usage: &Usage) -> Result<(), StoreError> {
    let quota = tx.get(&QuotaKey(bucket))?.unwrap_or_default();
    if is_too_much(usage, quota.bytes) {
        let horizon = tx.expect(&HorizonKey(bucket))?;
        if horizon.due.is_none_or(|due| due > tx.stamp()) {
            schedule(tx, bucket, horizon, Some(tx.stamp()));
        }
    }
    Ok(())
}

/// Stores a bucket's history horizon and the time of its next scan.
fn schedule(tx: &mut Tx<'_>, bucket: BucketId, horizon: HistoryHorizon, due: Option<Stamp>) {
    let at = |due| DueKey { due, what: Due::Past(bucket) };
    if horizon.due != due {
        if let Some(before) = horizon.due {
            tx.delete(&at(before));
        }
        if let Some(due) = due {
            tx.put(&at(due), &tx.stamp());
        }
    }
    tx.put(&HorizonKey(bucket), &HistoryHorizon { due, ..horizon });
}

/// Begins the history of a new bucket.
pub(super) fn open(tx: &mut Tx<'_>, bucket: BucketId, window_ms: u64) {
    let now = tx.stamp();
    let horizon = HistoryHorizon { window_ms, exact_from: now, looked_to: now, due: None };
    schedule(tx, bucket, horizon, (window_ms > 0).then(|| now.plus_ms(window_ms)));
}

/// Sets how long history is kept. Its start does not change, except that it starts now if none was kept.
pub(super) fn set_window(tx: &mut Tx<'_>, bucket: BucketId, window_ms: u64) -> Result<(), StoreError> {
    let horizon = tx.expect(&HorizonKey(bucket))?;
    let exact_from = if horizon.window_ms == 0 { tx.stamp() } else { horizon.exact_from };
    look_again(tx, bucket, HistoryHorizon { window_ms, exact_from, ..horizon })
}

/// Schedules a scan of the history from a stamp on: what a snapshot kept may now be released.
pub(super) fn look_from(tx: &mut Tx<'_>, bucket: BucketId, stamp: Stamp) -> Result<(), StoreError> {
    let horizon = tx.expect(&HorizonKey(bucket))?;
    look_again(tx, bucket, HistoryHorizon { looked_to: horizon.looked_to.min(stamp), ..horizon })
}

fn look_again(tx: &mut Tx<'_>, bucket: BucketId, horizon: HistoryHorizon) -> Result<(), StoreError> {
    let is_empty = tx.list::<ChangeKey>(changes_from(bucket, horizon.looked_to), 1)?.is_empty();
    let due = match (is_empty, horizon.window_ms) {
        (false, _) => Some(tx.stamp()),
        (true, 0) => None,
        (true, window_ms) => Some(tx.stamp().plus_ms(window_ms)),
    };
    schedule(tx, bucket, horizon, due);
    Ok(())
}

/// Closes the history of a deleted bucket: it can no longer be queried.
pub(super) fn close(tx: &mut Tx<'_>, bucket: BucketId) -> Result<(), StoreError> {
    let horizon = tx.expect(&HorizonKey(bucket))?;
    look_again(tx, bucket, HistoryHorizon { window_ms: 0, ..horizon })?;
    let horizon = tx.expect(&HorizonKey(bucket))?;
    if horizon.due.is_none() {
        match fork::has_own_keys(tx, bucket)? {
            true => schedule(tx, bucket, horizon, Some(tx.stamp())),
            false => tx.delete(&HorizonKey(bucket)),
        }
    }
    Ok(())
}

/// The first change of a bucket not yet delivered to a webhook. Such changes are kept, for a limited time.
pub(super) fn lacked(tx: &Tx<'_>, bucket: BucketId) -> Result<Stamp, StoreError> {
    let lacked = notify::undelivered(tx, bucket)?;
    Ok(lacked.map_or(Stamp::MAX, |stamp| stamp.max(tx.stamp().minus_ms(UNDELIVERED_KEPT_MS))))
}

/// Discards the history up to a stamp, to free space.
pub(super) fn shorten(tx: &mut Tx<'_>, bucket: BucketId, to: Stamp) -> ApplyResult<CommandOutput> {
    if to >= tx.stamp() {
        return Err(Refusal::Invalid("only what has been can be forgotten".to_owned()).into());
    }
    // The bucket and all its history may have been deleted meanwhile.
    if let Some(horizon) = tx.get(&HorizonKey(bucket))? {
        let before = tx.get(&ShortenedKey(bucket))?.unwrap_or(Stamp::ZERO);
        tx.put(&ShortenedKey(bucket), &to.max(before));
        schedule(tx, bucket, horizon, Some(tx.stamp()));
    }
    Ok(CommandOutput::Nothing)
}

/// Deletes up to `most` history entries of a key, except those that snapshots show or a webhook still needs. Returns
/// how many were deleted, and whether deletable ones remain. The change rows stay, and show nothing.
pub(super) fn purge(
    tx: &mut Tx<'_>,
    bucket: BucketId,
    key: &str,
    lacked: Stamp,
    most: usize,
) -> Result<(usize, bool), StoreError> {
    let seen = tx.list::<PastKey>(KeyRange::prefix(PastKey::of(bucket, key)), most + 1)?;
    let (mut gone, mut change, mut more) = (0, UsageChange::default(), seen.len() > most);
    for (place, row) in seen.into_iter().take(most) {
        if place.until >= lacked {
            more = true;
        } else if !is_in_snapshot(tx.view(), bucket, row.since, place.until)? {
            tx.delete(&place);
            body::drop_ref(tx, row.file.body, row.file.length)?;
            change = change.with_past(&row.file, -1);
            gone += 1;
        }
    }
    super::bucket::count(tx, bucket, change)?;
    Ok((gone, more))
}

fn changes_from(bucket: BucketId, stamp: Stamp) -> KeyRange {
    let start = ChangeKey { bucket, stamp, key: String::new() }.encode().into_vec();
    KeyRange { start, end: successor(&ChangeKey::of(bucket)) }
}

/// What is to be forgotten, and what comes after it.
struct ExpiryScan {
    forgotten: Vec<(ChangeKey, Option<PastRow>)>,
    /// The first change that was not examined or has not expired yet; `None`: there is none.
    next: Option<Stamp>,
    /// Whether there is more to do now, and in which entry.
    progress: StepProgress,
}

/// Deletes a bounded batch of history that has expired or exceeds the limits, and is in no snapshot. When all is done,
/// the bucket's next scan is queued, unless it needs none.
pub(super) fn forget(tx: &mut Tx<'_>, bucket: BucketId) -> Result<StepProgress, StoreError> {
    let horizon = tx.expect(&HorizonKey(bucket))?;
    // The counters of a bucket that was removed are gone.
    let usage = tx.get(&UsageKey(bucket))?;
    if usage.is_none() && fork::forget_marks(tx, bucket, FORGOTTEN_AT_ONCE)? {
        return Ok(StepProgress::More);
    }
    let given_up = tx.get(&ShortenedKey(bucket))?.unwrap_or(Stamp::ZERO);
    let over = tx.stamp().minus_ms(horizon.window_ms);
    let ExpiryScan { forgotten, next, progress } = look(tx, bucket, &horizon, given_up, usage.unwrap_or_default())?;
    let mut change = UsageChange::default();
    let mut exact_from = horizon.exact_from;
    for (place, row) in &forgotten {
        tx.delete(place);
        exact_from = exact_from.max(place.stamp);
        if let Some(row) = row {
            tx.delete(&PastKey { bucket, key: place.key.clone(), until: place.stamp });
            let is_given_up = place.stamp > over && place.stamp <= given_up;
            let grace_ms = if is_given_up { Some(grace_of_given_up(tx, place.stamp)?) } else { None };
            body::drop_ref_for(tx, row.file.body, row.file.length, grace_ms)?;
            change = change.with_past(&row.file, -1);
        }
    }
    super::bucket::count(tx, bucket, change)?;
    let horizon = HistoryHorizon { exact_from, looked_to: next.unwrap_or_else(|| tx.stamp()), ..horizon };
    if progress != StepProgress::Done {
        tx.put(&HorizonKey(bucket), &horizon);
        return Ok(progress);
    }
    let later = |stamp: Stamp| stamp.plus_ms(horizon.window_ms).max(tx.stamp().plus_ms(PAUSE_MS));
    let due = match next {
        Some(next) => Some(later(next)),
        None if horizon.window_ms > 0 => Some(later(tx.stamp())),
        None => None,
    };
    schedule(tx, bucket, horizon, due);
    if due.is_none() && usage.is_none() {
        tx.delete(&HorizonKey(bucket));
        if given_up > Stamp::ZERO {
            tx.delete(&ShortenedKey(bucket));
        }
    }
    Ok(StepProgress::Done)
}

/// The grace period for a version that was current until a stamp and is discarded to free space: its readers from then
/// have had the grace since that stamp (P4), and readers of the history get some minutes.
fn grace_of_given_up(tx: &Tx<'_>, until: Stamp) -> Result<u64, StoreError> {
    let grace_ms = tx.get(&CollectionKey)?.unwrap_or_default().read_grace_ms;
    Ok(until.plus_ms(grace_ms).ms().saturating_sub(tx.stamp().ms()).max(GIVEN_UP_GRACE_MS))
}

fn look(
    tx: &Tx<'_>,
    bucket: BucketId,
    horizon: &HistoryHorizon,
    given_up: Stamp,
    mut usage: Usage,
) -> Result<ExpiryScan, StoreError> {
    let quota_bytes = tx.get(&QuotaKey(bucket))?.unwrap_or_default().bytes;
    let over = tx.stamp().minus_ms(horizon.window_ms);
    // History over the limits is still deleted.
    let lacked = lacked(tx, bucket)?;
    let mut forgotten = Vec::new();
    let mut cursor =
        tx.view().scan(ChangeKey::TABLE, changes_from(bucket, horizon.looked_to), ScanDirection::Forward)?;
    for looks in 0.. {
        let Some((place, _)) = decode_row::<ChangeKey>(&*cursor)? else {
            return Ok(ExpiryScan { forgotten, next: None, progress: StepProgress::Done });
        };
        let is_too_much = || place.stamp <= given_up || is_too_much(&usage, quota_bytes);
        let is_over = place.stamp <= over || (place.stamp < lacked && is_too_much());
        let progress = match is_over {
            false => Some(StepProgress::Done),
            true if forgotten.len() == FORGOTTEN_AT_ONCE => Some(StepProgress::More),
            true => (looks == LOOKS_MAX).then_some(StepProgress::Yield),
        };
        if let Some(progress) = progress {
            return Ok(ExpiryScan { forgotten, next: Some(place.stamp), progress });
        }
        let row = tx.get(&PastKey { bucket, key: place.key.clone(), until: place.stamp })?;
        if let Some(row) = &row
            && is_in_snapshot(tx.view(), bucket, row.since, place.stamp)?
        {
            cursor.advance()?;
            continue;
        }
        if let Some(row) = &row {
            usage.past_files = usage.past_files.saturating_sub(1);
            usage.past_bytes = usage.past_bytes.saturating_sub(row.file.length);
            if matches!(row.file.body, BodyLocation::Inline(_)) {
                usage.past_inline_bytes = usage.past_inline_bytes.saturating_sub(row.file.length);
            }
        }
        forgotten.push((place, row));
        cursor.advance()?;
    }
    unreachable!("the walk has an end")
}

/// Whether a snapshot shows a version that was current from one stamp until another.
pub(crate) fn is_in_snapshot(
    view: &dyn MetaView,
    bucket: BucketId,
    since: Stamp,
    until: Stamp,
) -> Result<bool, StoreError> {
    let at = |stamp| SnapshotKey { bucket, stamp }.encode().into_vec();
    let range = KeyRange { start: at(since), end: Some(at(until)) };
    Ok(view.scan(SnapshotKey::TABLE, range, ScanDirection::Forward)?.row().is_some())
}
