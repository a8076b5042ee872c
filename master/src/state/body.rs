//! Where the bytes of versions are stored, and their reference counts.

use super::tx::{ApplyResult, Tx};
use super::{inline_total, manifest};
use crate::store::StoreError;
use crate::store::key::{BodyLocation, HoldersKey, InlineId, InlineKey, InlineRow, ManifestKey, ManifestRow};
use bytes::Bytes;
use cairn_common::chunk::{ChunkAddress, ChunkId, IdKind};
use cairn_common::ids::{Domain, ManifestId};
use cairn_common::limits::{FILE_MAX_BYTES, INLINE_MAX_BYTES};
use cairn_common::manifest::{Entry, ManifestError, Root, RootHasher};
use cairn_common::wire::command::Refusal;

/// Bytes that are stored, and what is known about them.
#[derive(Clone, Debug)]
pub(super) struct StoredBody {
    pub(super) body: BodyLocation,
    pub(super) root: Root,
    pub(super) length: u64,
    /// Durable replicas of the least replicated chunk (inline: masters that hold the log entry).
    pub(super) copies: u8,
}

/// Stores an inline body with one reference.
pub(super) fn store_inline(tx: &mut Tx<'_>, bytes: &Bytes, root: Root, length: u64) -> ApplyResult<StoredBody> {
    let have = bytes.len() as u64;
    if have > INLINE_MAX_BYTES {
        return Err(Refusal::InlineTooLarge { length: have }.into());
    }
    let copies = tx.members().log_copies();
    if have == 0 {
        check(root, length, RootHasher::of(&[]), 0)?;
        return Ok(StoredBody { body: BodyLocation::Empty, root, length, copies });
    }
    let hash = *blake3::hash(bytes).as_bytes();
    // The root names no domain, so any will do.
    let address = ChunkAddress { domain: Domain(0), kind: IdKind::Plain, id: ChunkId(hash) };
    let chunk = Entry::chunk(address, u32::try_from(have).expect("checked against the limit"));
    check(root, length, RootHasher::of(&[chunk]), have)?;
    let id = InlineId(tx.stamp().0);
    tx.put(&InlineKey(id), &InlineRow { hash, bytes: bytes.clone() });
    inline_total::add(tx, id, have.cast_signed())?;
    Ok(StoredBody { body: BodyLocation::Inline(id), root, length, copies })
}

/// What would be stored, for a dry run: the bytes are not there yet.
pub(super) fn expected(tx: &Tx<'_>, root: Root, length: u64) -> Result<StoredBody, ManifestError> {
    if length > FILE_MAX_BYTES {
        return Err(ManifestError::TooLarge);
    }
    Ok(StoredBody { body: BodyLocation::Empty, root, length, copies: tx.members().log_copies() })
}

/// Whether root and length are what a client stated.
pub(super) fn check(root: Root, length: u64, true_root: Root, true_length: u64) -> Result<(), Refusal> {
    if root == true_root && length == true_length { Ok(()) } else { Err(Refusal::RootMismatch) }
}

/// What is stored, from a manifest's row.
pub(super) fn of_manifest(id: ManifestId, row: &ManifestRow) -> StoredBody {
    let body = if row.length == 0 { BodyLocation::Empty } else { BodyLocation::Manifest(id) };
    StoredBody { body, root: row.root, length: row.length, copies: row.copies }
}

/// Adds a reference; returns the number of durable replicas.
pub(super) fn add_ref(tx: &mut Tx<'_>, body: BodyLocation) -> Result<u8, StoreError> {
    match body {
        BodyLocation::Empty => Ok(tx.members().log_copies()),
        BodyLocation::Inline(id) => {
            add_holder(tx, HoldersKey::Inline(id))?;
            Ok(tx.members().log_copies())
        }
        BodyLocation::Manifest(id) => Ok(manifest::hold(tx, id)?.copies),
    }
}

/// Drops a reference to a body of `length` bytes. An unreferenced manifest waits in the release queue, so that readers can finish. An inline body
/// is deleted immediately: readers received all of it when they opened it.
pub(super) fn drop_ref(tx: &mut Tx<'_>, body: BodyLocation, length: u64) -> Result<(), StoreError> {
    drop_ref_for(tx, body, length, None)
}

/// The same; its readers have `grace_ms` at most, if that is given.
pub(super) fn drop_ref_for(
    tx: &mut Tx<'_>,
    body: BodyLocation,
    length: u64,
    grace_ms: Option<u64>,
) -> Result<(), StoreError> {
    match body {
        BodyLocation::Empty => {}
        BodyLocation::Inline(id) => {
            if was_last_holder(tx, HoldersKey::Inline(id))? {
                tx.delete(&InlineKey(id));
                inline_total::add(tx, id, -length.cast_signed())?;
            }
        }
        BodyLocation::Manifest(id) => manifest::drop_one(tx, id, grace_ms)?,
    }
    Ok(())
}

pub(super) fn add_holder(tx: &mut Tx<'_>, key: HoldersKey) -> Result<(), StoreError> {
    let more = tx.get(&key)?.unwrap_or(0);
    tx.put(&key, &(more + 1));
    Ok(())
}

/// Drops a reference; returns whether it was the last.
pub(super) fn was_last_holder(tx: &mut Tx<'_>, key: HoldersKey) -> Result<bool, StoreError> {
    match tx.get(&key)? {
        None => return Ok(true),
        Some(more) if more > 1 => tx.put(&key, &(more - 1)),
        Some(_) => tx.delete(&key),
    }
    Ok(false)
}

/// The manifest of a body that has one.
pub(super) fn manifest_of(tx: &Tx<'_>, body: BodyLocation) -> Result<Option<(ManifestId, ManifestRow)>, StoreError> {
    match body {
        BodyLocation::Manifest(id) => Ok(Some((id, tx.expect(&ManifestKey(id))?))),
        BodyLocation::Empty | BodyLocation::Inline(_) => Ok(None),
    }
}
