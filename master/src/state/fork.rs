//! Forks: buckets that start from another bucket at a point in time. Creating one has constant cost.
//!
//! A fork reads through a snapshot of its source bucket for every key that it has not modified. Before the first
//! change, the key gets its own rows, which share the bytes, and a marker that stops lookups in the source
//! ([`copy_up`]). So every command sees a fork like any other bucket.

use super::tx::{ApplyResult, Tx};
use super::{body, bucket, snapshot};
use crate::store::key::{
    AttributesKey, BucketKey, BucketRow, CurrentKey, EncryptionKey, ForkKey, ForkOwnKey, ForkRow, Present, UsageKey,
};
use crate::store::{KeyRange, StoreError, inherited};
use cairn_common::ids::{BucketId, TenantId};
use cairn_common::limits::FORK_DEPTH_MAX;
use cairn_common::name::{BucketName, SnapshotName};
use cairn_common::wire::command::{CommandOutput, Refusal};
use cairn_common::wire::master::Usage;

/// Creates a bucket from another one's current contents or from a snapshot. It inherits the source's encryption, but no other configuration.
pub(super) fn make(
    tx: &mut Tx<'_>,
    from: &BucketName,
    moment: Option<&SnapshotName>,
    name: &BucketName,
    tenant: TenantId,
) -> ApplyResult<CommandOutput> {
    let source = bucket::find(tx, from)?;
    if source.tenant.domain() != tenant.domain() {
        return Err(Refusal::WrongDomain.into());
    }
    if depth(tx, source.id)? >= FORK_DEPTH_MAX {
        let why = format!("{from} is a fork of a fork, {FORK_DEPTH_MAX} times over; copy what you need of it");
        return Err(Refusal::Unsupported(why).into());
    }
    let done = bucket::create(tx, name, tenant, source.replicas, false)?;
    let (at, seen) = snapshot::share(tx, from, source, moment, name)?;
    let row = tx.expect(&BucketKey(name))?;
    tx.put(&BucketKey(name), &BucketRow { forked: true, encrypts: source.encrypts, ..row });
    if let Some(key) = tx.get(&EncryptionKey(source.id))? {
        tx.put(&EncryptionKey(row.id), &key);
    }
    tx.put(&ForkKey(row.id), &ForkRow { of: source.id, name: from.clone(), at, made: row.created });
    tx.put(&UsageKey(row.id), &Usage { files: seen.files, bytes: seen.bytes, ..Usage::default() });
    Ok(done)
}

/// How many ancestor buckets a key lookup may have to visit.
fn depth(tx: &Tx<'_>, bucket: BucketId) -> Result<usize, StoreError> {
    let (mut depth, mut below) = (0, bucket);
    while let Some(fork) = tx.get(&ForkKey(below))? {
        (depth, below) = (depth + 1, fork.of);
    }
    Ok(depth)
}

/// Gives a key of a fork its own rows, as in any other bucket, before it is modified.
pub(super) fn copy_up(tx: &mut Tx<'_>, bucket: &BucketRow, key: &str) -> Result<(), StoreError> {
    if !bucket.forked {
        return Ok(());
    }
    let Some(found) = inherited(tx.view(), bucket.id, key)? else { return Ok(()) };
    body::add_ref(tx, found.row.body)?;
    let place = CurrentKey { bucket: bucket.id, key };
    tx.put(&place, &found.row);
    if found.row.attributes {
        tx.put(&AttributesKey(place), &found.attributes);
    }
    tx.put(&ForkOwnKey { bucket: bucket.id, key: key.to_owned() }, &Present);
    Ok(())
}

/// Removes a fork. Its own-key markers are released with its history ([`forget_marks`]).
pub(super) fn end(tx: &mut Tx<'_>, name: &BucketName, bucket: BucketId) -> Result<(), StoreError> {
    let row = tx.expect(&ForkKey(bucket))?;
    tx.delete(&ForkKey(bucket));
    snapshot::leave(tx, &row.name, row.at, name)
}

/// Whether a fork, or a deleted fork, has keys that were copied up.
pub(super) fn has_own_keys(tx: &Tx<'_>, bucket: BucketId) -> Result<bool, StoreError> {
    Ok(!marks(tx, bucket, 1)?.is_empty())
}

/// Removes own-key markers of a deleted bucket; returns whether there may be more than `limit` of them.
pub(super) fn forget_marks(tx: &mut Tx<'_>, bucket: BucketId, limit: usize) -> Result<bool, StoreError> {
    let marks = marks(tx, bucket, limit)?;
    for (key, _) in &marks {
        tx.delete(key);
    }
    Ok(marks.len() == limit)
}

fn marks(tx: &Tx<'_>, bucket: BucketId, limit: usize) -> Result<Vec<(ForkOwnKey, Present)>, StoreError> {
    tx.list(KeyRange::prefix(ForkOwnKey::of(bucket)), limit)
}
