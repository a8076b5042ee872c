//! Multipart uploads: creating and aborting. Parts are in [`part`], completion in [`complete`].
//!
//! Parts hold references from the moment they are made, so an upload may stay open for years and costs no lease. How an upload
//! ended is remembered for a day, for the client whose answer was lost.
//!
//! An upload may be one that is appended to: its length is known or declared later ([`appended`]), its parts come in order and are never replaced. Then the sum of
//! the parts is where the next byte belongs, even with concurrent clients: one of two appends at the same offset is refused.

mod appended;
mod complete;
mod growing;
mod part;

pub(super) use appended::{append_part, change_appended};
pub(super) use complete::complete;
pub(super) use part::{Source, commit_part, copy_part};

use super::bucket::{self, UsageChange, signed};
use super::tx::{Abort, ApplyResult, Tx};
use super::{acl, body, lock};
use crate::store::key::{
    AppendStateKey, AppendedKey, AppendedRow, BucketRow, Due, DueKey, FinishedKey, FinishedRow, MultipartKey,
    MultipartRow, PartKey, PartRow,
};
use crate::store::{KeyRange, StoreError};
use cairn_common::file::{Attributes, Condition};
use cairn_common::ids::{BucketId, UploadId};
use cairn_common::limits::{
    APPENDED_MAX_BYTES, APPENDED_PARTS_MAX, APPENDED_UPLOAD_MS, ATTRIBUTES_MAX_BYTES, PARTS_MAX, TEXT_MAX_BYTES,
    UPLOAD_RESULT_MS,
};
use cairn_common::manifest::ManifestError;
use cairn_common::name::FilePath;
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{CommandOutput, Committed, MultipartRef, Refusal};

pub(super) fn begin(
    tx: &mut Tx<'_>,
    path: &FilePath,
    attributes: &Attributes,
    checksum: &Option<(String, bool)>,
    length: Option<u64>,
    condition: &Condition,
) -> ApplyResult<CommandOutput> {
    let bucket = bucket::find(tx, &path.bucket)?;
    attributes.check()?;
    bucket::check_encryption(&bucket, &path.bucket, attributes)?;
    lock::check(tx, &bucket, &path.bucket, attributes.lock)?;
    if length.is_some_and(|length| length > APPENDED_MAX_BYTES) {
        return Err(ManifestError::TooLarge.into());
    }
    if checksum.as_ref().is_some_and(|(name, _)| name.len() > TEXT_MAX_BYTES) {
        return Err(Refusal::Invalid("no checksum algorithm has such a long name".to_owned()).into());
    }
    if condition.weight() > ATTRIBUTES_MAX_BYTES {
        return Err(Refusal::Invalid("the conditions of an upload name too many tags".to_owned()).into());
    }
    let upload = UploadId(tx.stamp().0);
    let key = key_of(&bucket, path, upload);
    if length.is_some() {
        tx.put(&AppendedKey(upload), &AppendedRow { bucket: bucket.id, key: key.key.clone() });
        let due = tx.stamp().plus_ms(APPENDED_UPLOAD_MS);
        tx.put(&DueKey { due, what: Due::Appended(upload) }, &tx.stamp());
    }
    let (attributes, checksum, condition) = (acl::of_new(tx, attributes), checksum.clone(), condition.clone());
    tx.put(&key, &MultipartRow { attributes, checksum, length, condition });
    bucket::count(tx, bucket.id, UsageChange { uploads: 1, ..UsageChange::default() })?;
    Ok(CommandOutput::Upload(upload))
}

pub(super) fn abort(tx: &mut Tx<'_>, upload: &MultipartRef) -> ApplyResult<CommandOutput> {
    let bucket = bucket::find(tx, &upload.path.bucket)?;
    let key = key_of(&bucket, &upload.path, upload.upload);
    if tx.get(&key)?.is_none() {
        return match finished(tx, &key)? {
            Some(FinishedRow { committed: None, .. }) => Ok(CommandOutput::Nothing),
            _ => Err(Refusal::NoSuchUpload(upload.upload).into()),
        };
    }
    give_up(tx, &key)?;
    Ok(CommandOutput::Nothing)
}

/// Ends an upload that is appended to, if it is still open: it has expired.
pub(super) fn end_appended(tx: &mut Tx<'_>, upload: UploadId) -> Result<(), StoreError> {
    let Some(AppendedRow { bucket, key }) = tx.get(&AppendedKey(upload))? else { return Ok(()) };
    give_up(tx, &MultipartKey { bucket, key, upload })
}

/// The first step for an upload that has expired: releases its growing parts, if it has any.
pub(super) fn release_growing_parts(tx: &mut Tx<'_>, upload: UploadId) -> Result<bool, StoreError> {
    let Some(Extensible(mut state)) = tx.get(&AppendStateKey(upload))? else { return Ok(false) };
    if state.growing.take().is_none() {
        return Ok(false);
    }
    tx.put(&AppendStateKey(upload), &Extensible(state));
    let bucket = tx.expect(&AppendedKey(upload))?.bucket;
    release_parts(tx, (bucket, upload), APPENDED_PARTS_MAX).map(|()| true)
}

/// Releases the parts of an open upload and ends it.
fn give_up(tx: &mut Tx<'_>, key: &MultipartKey) -> Result<(), StoreError> {
    release_parts(tx, (key.bucket, key.upload), 0)?;
    finish(tx, key, None)
}

/// Releases the parts with numbers above `after`.
fn release_parts(tx: &mut Tx<'_>, (bucket, upload): (BucketId, UploadId), after: u32) -> Result<(), StoreError> {
    let mut pending_bytes = 0;
    for (part_key, part) in parts(tx, upload)?.into_iter().filter(|(key, _)| key.number > after) {
        tx.delete(&part_key);
        body::drop_ref(tx, part.body, part.length)?;
        pending_bytes -= signed(part.length);
    }
    bucket::count(tx, bucket, UsageChange { pending_bytes, ..UsageChange::default() })
}

/// Aborts an upload that may have ended meanwhile.
pub(super) fn abort_if_open(tx: &mut Tx<'_>, upload: &MultipartRef) -> ApplyResult<()> {
    match abort(tx, upload) {
        Err(Abort::Refused(Refusal::NoSuchUpload(_))) => Ok(()),
        done => done.map(drop),
    }
}

fn key_of(bucket: &BucketRow, path: &FilePath, upload: UploadId) -> MultipartKey {
    MultipartKey { bucket: bucket.id, key: path.key.as_str().to_owned(), upload }
}

/// An open upload: its bucket, its key, and what was asked for. Its id counts for its own file only.
fn find(tx: &Tx<'_>, upload: &MultipartRef) -> ApplyResult<(BucketRow, MultipartKey, Option<MultipartRow>)> {
    let bucket = bucket::find(tx, &upload.path.bucket)?;
    let key = key_of(&bucket, &upload.path, upload.upload);
    let row = tx.get(&key)?;
    Ok((bucket, key, row))
}

/// All parts of an upload, in order.
fn parts(tx: &Tx<'_>, upload: UploadId) -> Result<Vec<(PartKey, PartRow)>, StoreError> {
    tx.list(KeyRange::prefix(PartKey::of(upload)), PARTS_MAX as usize)
}

/// How the upload of `key` ended, if that is remembered.
fn finished(tx: &Tx<'_>, key: &MultipartKey) -> Result<Option<FinishedRow>, StoreError> {
    let row = tx.get(&FinishedKey(key.upload))?;
    Ok(row.filter(|row| row.bucket == key.bucket && row.key == key.key))
}

/// Ends an upload whose parts are gone, and remembers how.
fn finish(tx: &mut Tx<'_>, key: &MultipartKey, committed: Option<Committed>) -> Result<(), StoreError> {
    tx.delete(key);
    tx.delete(&AppendedKey(key.upload));
    // A deletion enters the digest even of a row that is not there, and earlier releases made none.
    if tx.get(&AppendStateKey(key.upload))?.is_some() {
        tx.delete(&AppendStateKey(key.upload));
    }
    let row = FinishedRow { bucket: key.bucket, key: key.key.clone(), committed };
    tx.put(&FinishedKey(key.upload), &row);
    let due = tx.stamp().plus_ms(UPLOAD_RESULT_MS);
    tx.put(&DueKey { due, what: Due::Finished(key.upload) }, &tx.stamp());
    bucket::count(tx, key.bucket, UsageChange { uploads: -1, ..UsageChange::default() })
}
