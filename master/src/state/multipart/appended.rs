//! Uploads that are appended to: a deferred length, and appends that make the last part longer ([`cairn_common::wire::appended`]).

use super::{find, growing, part, parts};
use crate::state::bucket::{self, UsageChange, signed};
use crate::state::tx::{ApplyResult, Tx};
use crate::store::key::{
    AppendState, AppendStateKey, BodyLocation, BucketRow, GrowingPart, MultipartKey, MultipartRow, PartKey, PartRow,
};
use cairn_common::limits::{APPENDED_PARTS_MAX, GROWING_PARTS_MAX};
use cairn_common::manifest::RootHasher;
use cairn_common::wire::Extensible;
use cairn_common::wire::appended::AppendedChange;
use cairn_common::wire::command::{CommandOutput, CommitPart, MultipartRef, Refusal};
use md5::{Digest as _, Md5};
use std::collections::BTreeMap;

/// An open upload that is appended to.
struct Appended {
    bucket: BucketRow,
    key: MultipartKey,
    row: MultipartRow,
    state: AppendState,
    /// Bytes that it may have.
    length: u64,
    /// Bytes that it has.
    offset: u64,
    /// Its last part, with its number.
    last: Option<(u32, PartRow)>,
}

impl Appended {
    fn find(tx: &Tx<'_>, upload: &MultipartRef) -> ApplyResult<Appended> {
        let (bucket, key, row) = find(tx, upload)?;
        let found = row.and_then(|row| Some((row.length?, row)));
        let (length, row) = found.ok_or(Refusal::NoSuchUpload(upload.upload))?;
        let mut parts = parts(tx, upload.upload)?;
        let offset = parts.iter().map(|(_, part)| part.length).sum();
        let last = parts.pop().map(|(key, part)| (key.number, part));
        let state = tx.get(&AppendStateKey(upload.upload))?.unwrap_or_default().0;
        Ok(Appended { bucket, key, row, state, length, offset, last })
    }
}

pub(in crate::state) fn change_appended(
    tx: &mut Tx<'_>,
    upload: &MultipartRef,
    change: AppendedChange,
) -> ApplyResult<CommandOutput> {
    let Appended { key, row, mut state, length, offset, last, .. } = Appended::find(tx, upload)?;
    let invalid = |reason: String| Err(Refusal::Invalid(reason).into());
    match change {
        AppendedChange::DeferLength if last.is_none() => state.is_length_deferred = true,
        AppendedChange::DeferLength => return invalid("the length of an upload with parts cannot be deferred".into()),
        AppendedChange::DeclareLength(declared) if !state.is_length_deferred => {
            if declared != length {
                return invalid(format!("the upload's length is {length} bytes, and cannot be changed"));
            }
        }
        AppendedChange::DeclareLength(declared) => {
            if !(offset..=length).contains(&declared) {
                return invalid(format!(
                    "the upload has {offset} bytes already, and takes at most {length}: its length cannot be {declared}"
                ));
            }
            state.is_length_deferred = false;
            tx.put(&key, &MultipartRow { length: Some(declared), ..row });
        }
        AppendedChange::ReserveStream(at) => {
            if at != offset || state.reserved.replace(at) == Some(at) {
                return Err(Refusal::InvalidPartOrder(last.map_or(0, |(number, _)| number)).into());
            }
        }
    }
    tx.put(&AppendStateKey(upload.upload), &Extensible(state));
    Ok(CommandOutput::Nothing)
}

pub(in crate::state) fn append_part(tx: &mut Tx<'_>, piece: &CommitPart, at: u64) -> ApplyResult<CommandOutput> {
    let Appended { bucket, row, mut state, length, offset, last, .. } = Appended::find(tx, &piece.upload)?;
    let (number, out_of_order) = (piece.number, Refusal::InvalidPartOrder(piece.number));
    let can_grow = (APPENDED_PARTS_MAX + 1..=APPENDED_PARTS_MAX + GROWING_PARTS_MAX).contains(&number);
    let (before, mut hasher) = match (last.filter(|_| can_grow && at == offset), state.growing.take()) {
        (Some((last, _)), _) if last + 1 == number => (None, RootHasher::new()),
        (Some((_, part)), Some(growing)) if growing.number == number && part.salt == piece.salt => {
            (Some(part), growing.hasher)
        }
        _ => return Err(out_of_order.into()),
    };
    let stored = part::store(tx, (&bucket, row.attributes.given.encryption.is_some()), piece)?;
    let room = length.saturating_sub(offset);
    let (BodyLocation::Manifest(added), true) = (stored.body, stored.length <= room) else {
        return Err(Refusal::Invalid(format!("an append has 1 to {room} bytes, not {}", stored.length)).into());
    };
    let (id, manifest) = growing::append(tx, before.as_ref().map(|part| part.body), &mut hasher, added)?;
    // MD5 cannot be continued from its result. The tag still differs where the bytes do.
    let md5 =
        before.map_or(piece.md5, |part| Md5::new().chain_update(part.md5).chain_update(piece.md5).finalize().into());
    let part = PartRow {
        body: BodyLocation::Manifest(id),
        composite: false,
        root: manifest.root,
        length: manifest.length,
        md5,
        copies: manifest.copies,
        stamp: tx.stamp(),
        checksums: BTreeMap::new(),
        salt: piece.salt,
    };
    bucket::grow(tx, bucket.id, UsageChange { pending_bytes: signed(stored.length), ..UsageChange::default() })?;
    tx.put(&PartKey { upload: piece.upload.upload, number }, &part);
    state.growing = Some(GrowingPart { number, hasher });
    tx.put(&AppendStateKey(piece.upload.upload), &Extensible(state));
    Ok(CommandOutput::Part { md5, length: part.length, stamp: part.stamp })
}
