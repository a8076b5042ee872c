//! The release queue: work that is due at a stamp.
//!
//! A manifest that lost its last reference waits out the grace period, so that its readers can finish (P4). Then its
//! references are dropped, a bounded number of rows at a time, segment by segment. Finished work is deleted, so the
//! next command resumes where this one stopped. A manifest that existed at a held stamp waits until the hold ends: it
//! is due then, and earlier if the hold ends earlier.
//!
//! The same queue expires holds, abandoned staged and appended uploads and windows, results of multipart uploads, and
//! old bucket history.

use super::hold::HeldStamp;
use super::tx::{ApplyResult, Tx};
use super::{chunks, forms, hold, inline_total, manifest, multipart, past, staging, window};
use crate::store::key::{
    CollectionKey, Due, DueKey, FilePartsKey, FinishedKey, ManifestKey, RowKey, SegmentKey, StagingKey, TotalsKey,
    WindowKey,
};
use crate::store::{KeyRange, StoreError, successor};
use cairn_common::backup::pieces;
use cairn_common::ids::{ManifestId, Stamp};
use cairn_common::limits::{
    APPENDED_PARTS_MAX, GROWING_PARTS_MAX, READ_GRACE_MS, RELEASE_ROWS_MAX, SEGMENT_ENTRIES, STAGED_UPLOAD_MS,
};
use cairn_common::manifest::{Entry, Extent};
use cairn_common::wire::command::CommandOutput;

/// Rows that one step may change at most: for each entry of a segment its reference, the row that says it is misplaced,
/// and the counter of those (or a manifest, its place in the queue, and that counter); then those of the segment, its
/// manifest and the queue. On top of these come rows that say which chunks were released, one for each entry at most, and two for each stripe.
const STEP_ROWS_MAX: usize = 3 * SEGMENT_ENTRIES + 16;

// A change that is forgotten: its row, that of what was seen until then, and that of its body or its manifest's place in this queue;
// then counters, and when the bucket is looked at next.
const _: () = assert!(3 * past::FORGOTTEN_AT_ONCE + 8 <= STEP_ROWS_MAX);

/// Manifests rechecked per step after their hold has ended or the grace is lowered.
const HELD_AT_ONCE: usize = 1000;

/// Due rows that are looked at together.
const LOOK_AHEAD: usize = 64;

const _: () = assert!(STEP_ROWS_MAX <= RELEASE_ROWS_MAX);
// An upload that is appended to: for each part its row, its manifest and that one's place in this queue; then its own rows.
const _: () = assert!(3 * APPENDED_PARTS_MAX as usize + 8 <= STEP_ROWS_MAX);
const _: () = assert!(GROWING_PARTS_MAX <= APPENDED_PARTS_MAX);

pub(super) fn release(tx: &mut Tx<'_>) -> ApplyResult<CommandOutput> {
    inline_total::count_on(tx)?;
    let holds = hold::in_force(tx)?;
    let more = loop {
        let due = due_now(tx)?;
        let Some((last, _)) = due.last().copied() else { break false };
        let stopped = work_off(tx, &due, &holds)?;
        // Nothing before is left, and what comes into the queue from here on is due at this stamp or later.
        tx.totals(|totals| totals.due_from = stopped.unwrap_or(last.due))?;
        if stopped.is_some() {
            break true;
        }
    };
    Ok(CommandOutput::Released { rows: tx.changed() as u64, more })
}

/// How far something due is done by a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StepProgress {
    /// Its row is gone.
    Done,
    /// There is more, and this log entry can take more work.
    More,
    /// There is more, but this log entry has read enough, though it changed little.
    Yield,
}

/// Does what is due, in order, until the entry is full; then returns the stamp from which work remains.
fn work_off(tx: &mut Tx<'_>, due: &[(DueKey, Stamp)], holds: &[HeldStamp]) -> Result<Option<Stamp>, StoreError> {
    for (key, left) in due {
        let mut progress = StepProgress::More;
        while progress != StepProgress::Done {
            if progress == StepProgress::Yield || tx.changed() + STEP_ROWS_MAX > RELEASE_ROWS_MAX {
                return Ok(Some(key.due));
            }
            progress = step(tx, key, *left, holds)?;
        }
    }
    Ok(None)
}

/// The next rows that are due.
fn due_now(tx: &Tx<'_>) -> Result<Vec<(DueKey, Stamp)>, StoreError> {
    let from = tx.get(&TotalsKey)?.unwrap_or_default().due_from;
    let end =
        tx.stamp().0.checked_add(1).map_or_else(|| successor(&DueKey::all()), |next| Some(DueKey::from(Stamp(next))));
    tx.list(KeyRange { start: DueKey::from(from), end }, LOOK_AHEAD)
}

/// Does one due thing, or a bounded part of it.
fn step(tx: &mut Tx<'_>, key: &DueKey, left: Stamp, holds: &[HeldStamp]) -> Result<StepProgress, StoreError> {
    match key.what {
        Due::Release(manifest) => {
            let holding = holds.iter().filter(|held| manifest.0 <= held.stamp.0 && held.stamp < left);
            let until = holding.map(|held| held.until).max();
            if let Some(until) = until
                && is_of_file(tx, manifest)?
            {
                let until = if tx.all_have_level(3)? { until } else { tx.stamp().plus_ms(READ_GRACE_MS) };
                requeue(tx, key, left, until);
            } else if release_manifest(tx, manifest, left)? {
                tx.delete(key);
                tx.totals(|totals| totals.releasing = totals.releasing.saturating_sub(1))?;
            } else {
                return Ok(StepProgress::More);
            }
        }
        Due::Staging(upload) => match tx.get(&StagingKey(upload))? {
            Some(row) if row.touched.plus_ms(STAGED_UPLOAD_MS) > tx.stamp() => {
                requeue(tx, key, left, row.touched.plus_ms(STAGED_UPLOAD_MS));
            }
            Some(row) => {
                staging::end(tx, upload, &row)?;
                tx.delete(key);
            }
            None => tx.delete(key),
        },
        Due::Finished(upload) => {
            tx.delete(&FinishedKey(upload));
            tx.delete(key);
        }
        Due::Window(session, window) => window::remove(tx, WindowKey { session, window }),
        Due::Appended(upload) if multipart::release_growing_parts(tx, upload)? => return Ok(StepProgress::More),
        Due::Appended(upload) => {
            multipart::end_appended(tx, upload)?;
            tx.delete(key);
        }
        Due::Past(bucket) => return past::forget(tx, bucket),
        Due::Hold(stamp) => {
            hold::end_if_over(tx, stamp)?;
            tx.delete(key);
        }
        Due::Held(until) => {
            let waiting = KeyRange { start: DueKey::from(until), end: Some(DueKey::from(until.next(1))) };
            let waiting = tx.list::<DueKey>(waiting, HELD_AT_ONCE)?;
            for (key, left) in waiting.iter().filter(|(key, _)| key.what.is_release()) {
                requeue(tx, key, *left, tx.stamp());
            }
            if waiting.len() == HELD_AT_ONCE {
                return Ok(StepProgress::More);
            }
            tx.delete(key);
        }
        Due::Form(form) => match forms::release_retired(tx, form, holds)? {
            Some(until) => requeue(tx, key, left, until),
            None => tx.delete(key),
        },
        Due::ShorterGrace => return shorten_grace(tx, key, holds),
    }
    Ok(StepProgress::Done)
}

/// Gives some of the releases that wait the grace that counts now, if it is shorter than theirs.
fn shorten_grace(tx: &mut Tx<'_>, key: &DueKey, holds: &[HeldStamp]) -> Result<StepProgress, StoreError> {
    let grace_ms = tx.get(&CollectionKey)?.unwrap_or_default().read_grace_ms;
    let from = tx.expect(key)?.max(tx.stamp().next(1));
    let waiting = KeyRange { start: DueKey::from(from), end: successor(&DueKey::all()) };
    let waiting = tx.list::<DueKey>(waiting, HELD_AT_ONCE)?;
    let mut moved = false;
    for (release, left) in waiting.iter().filter(|(key, _)| key.what.is_release()) {
        let due = left.plus_ms(grace_ms).max(tx.stamp());
        if due < release.due && !holds.iter().any(|held| held.until == release.due) {
            requeue(tx, release, *left, due);
            moved = true;
        }
    }
    let Some((last, _)) = waiting.last().filter(|_| waiting.len() == HELD_AT_ONCE) else {
        tx.delete(key);
        return Ok(StepProgress::Done);
    };
    // More rows than are read in one batch may share a stamp: where none of them moves, the others do not either.
    tx.put(key, &if moved || last.due > from { last.due } else { from.next(1) });
    Ok(StepProgress::Yield)
}

/// Whether a manifest is one that a backup needs. Uploads that were aborted have no row, nor do manifests already being
/// released; earlier backups are of no use to a later one.
fn is_of_file(tx: &Tx<'_>, manifest: ManifestId) -> Result<bool, StoreError> {
    Ok(tx.get(&ManifestKey(manifest))?.is_some_and(|row| row.domain != pieces::domain()))
}

fn requeue(tx: &mut Tx<'_>, key: &DueKey, left: Stamp, due: Stamp) {
    tx.delete(key);
    tx.put(&DueKey { due, what: key.what }, &left);
}

/// Releases part of a manifest: first its row, so that no new read starts; then one segment per call. Returns whether
/// nothing is left.
fn release_manifest(tx: &mut Tx<'_>, id: ManifestId, left: Stamp) -> Result<bool, StoreError> {
    // An aborted upload has segments and never had a row.
    if let Some(row) = tx.get(&ManifestKey(id))? {
        release_entries(tx, &row.embedded, left)?;
        tx.delete(&ManifestKey(id));
        if row.composite {
            tx.delete(&FilePartsKey(id));
        }
        return Ok(row.is_embedded());
    }
    let of_manifest = SegmentKey { manifest: id, start: 0 }.encode().into_vec();
    let range = KeyRange { end: successor(&of_manifest[..8]), start: of_manifest };
    let Some((key, segment)) = tx.list::<SegmentKey>(range, 1)?.pop() else { return Ok(true) };
    release_entries(tx, &segment.entries, left)?;
    tx.delete(&key);
    Ok(false)
}

fn release_entries(tx: &mut Tx<'_>, entries: &[Entry], left: Stamp) -> Result<(), StoreError> {
    for address in chunks::runs(entries) {
        chunks::drop_reference(tx, address)?;
    }
    for entry in entries {
        if let Extent::Range { manifest, .. } = entry.extent {
            // It was removed together with the manifest that referred to it, and shared its grace period.
            manifest::drop_at(tx, manifest, left, tx.stamp())?;
        }
    }
    Ok(())
}
