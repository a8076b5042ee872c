//! Snapshots: points in time of a bucket that have a name or forks. Creating one has constant cost: nothing is copied,
//! and the versions current at that time are retained (`past.rs`).

use super::tx::{ApplyResult, Tx};
use super::{bucket, past};
use crate::store::key::{BucketKey, BucketRow, HistoryPolicy, SnapshotKey, SnapshotRow, UsageKey};
use crate::store::{KeyRange, StoreError};
use cairn_common::ids::{BucketId, Stamp};
use cairn_common::limits::{FORKS_MAX, SNAPSHOTS_MAX};
use cairn_common::name::{BucketName, SnapshotName};
use cairn_common::wire::command::{CommandOutput, Refusal};

/// Makes a snapshot of what is in a bucket now.
pub(super) fn make(tx: &mut Tx<'_>, name: &BucketName, snapshot: &SnapshotName) -> ApplyResult<CommandOutput> {
    let row = bucket::find(tx, name)?;
    if find(&all(tx, row.id)?, snapshot).is_some() {
        return Err(Refusal::SnapshotExists { bucket: name.clone(), name: snapshot.clone() }.into());
    }
    keep_now(tx, name, row, Some(snapshot.clone()), Vec::new())?;
    Ok(CommandOutput::Nothing)
}

/// Removes a snapshot. What only it kept is released gradually; if it has forks, once they are removed.
pub(super) fn remove(tx: &mut Tx<'_>, name: &BucketName, snapshot: &SnapshotName) -> ApplyResult<CommandOutput> {
    let row = bucket::find(tx, name)?;
    let Some((key, known)) = find(&all(tx, row.id)?, snapshot).cloned() else {
        return Err(Refusal::NoSuchSnapshot { bucket: name.clone(), name: snapshot.clone() }.into());
    };
    settle(tx, name, row, key, SnapshotRow { name: None, ..known })?;
    Ok(CommandOutput::Nothing)
}

/// Attaches a fork to a snapshot; `None`: to a new one of the current state. Returns the snapshot's stamp and row.
pub(super) fn share(
    tx: &mut Tx<'_>,
    name: &BucketName,
    row: BucketRow,
    snapshot: Option<&SnapshotName>,
    fork: &BucketName,
) -> ApplyResult<(Stamp, SnapshotRow)> {
    let Some(snapshot) = snapshot else {
        let new = keep_now(tx, name, row, None, vec![fork.clone()])?;
        return Ok((tx.stamp(), new));
    };
    let Some((key, mut known)) = find(&all(tx, row.id)?, snapshot).cloned() else {
        return Err(Refusal::NoSuchSnapshot { bucket: name.clone(), name: snapshot.clone() }.into());
    };
    if known.forks.len() >= FORKS_MAX {
        let why = format!("a snapshot has at most {FORKS_MAX} forks; make another snapshot");
        return Err(Refusal::Invalid(why).into());
    }
    known.forks.push(fork.clone());
    tx.put(&key, &known);
    Ok((key.stamp, known))
}

/// Detaches a fork from the snapshot of a stamp.
pub(super) fn leave(tx: &mut Tx<'_>, name: &BucketName, stamp: Stamp, fork: &BucketName) -> Result<(), StoreError> {
    let row = tx.expect(&BucketKey(name))?;
    let key = SnapshotKey { bucket: row.id, stamp };
    let mut known = tx.expect(&key)?;
    known.forks.retain(|other| other != fork);
    settle(tx, name, row, key, known)
}

/// Refuses to delete a bucket that has snapshots or forks.
pub(super) fn check_none(tx: &Tx<'_>, name: &BucketName, row: &BucketRow) -> ApplyResult<()> {
    let all = all(tx, row.id)?;
    match all.iter().find_map(|(_, known)| known.forks.first()) {
        Some(fork) => Err(Refusal::BucketHasForks { bucket: name.clone(), fork: fork.clone() }.into()),
        None if !all.is_empty() => Err(Refusal::BucketNotEmpty(name.clone()).into()),
        None => Ok(()),
    }
}

/// All snapshots of a bucket, the oldest first.
fn all(tx: &Tx<'_>, bucket: BucketId) -> Result<Vec<(SnapshotKey, SnapshotRow)>, StoreError> {
    tx.list(KeyRange::prefix(SnapshotKey::of(bucket)), SNAPSHOTS_MAX)
}

fn find<'a>(all: &'a [(SnapshotKey, SnapshotRow)], name: &SnapshotName) -> Option<&'a (SnapshotKey, SnapshotRow)> {
    all.iter().find(|(_, known)| known.name.as_ref() == Some(name))
}

fn keep_now(
    tx: &mut Tx<'_>,
    name: &BucketName,
    row: BucketRow,
    snapshot: Option<SnapshotName>,
    forks: Vec<BucketName>,
) -> ApplyResult<SnapshotRow> {
    if all(tx, row.id)?.len() >= SNAPSHOTS_MAX {
        let why = format!("a bucket has at most {SNAPSHOTS_MAX} snapshots and moments that were forked; remove one");
        return Err(Refusal::Invalid(why).into());
    }
    let usage = tx.get(&UsageKey(row.id))?.unwrap_or_default();
    let new = SnapshotRow { name: snapshot, files: usage.files, bytes: usage.bytes, forks };
    tx.put(&SnapshotKey { bucket: row.id, stamp: tx.stamp() }, &new);
    set_newest(tx, name, row, Some(tx.stamp()));
    Ok(new)
}

/// Stores what has become of a snapshot, or removes it if neither a name nor a fork needs it.
fn settle(
    tx: &mut Tx<'_>,
    name: &BucketName,
    row: BucketRow,
    key: SnapshotKey,
    known: SnapshotRow,
) -> Result<(), StoreError> {
    if known.name.is_some() || !known.forks.is_empty() {
        tx.put(&key, &known);
        return Ok(());
    }
    tx.delete(&key);
    let newest = all(tx, row.id)?.last().map(|(key, _)| key.stamp);
    set_newest(tx, name, row, newest);
    past::look_from(tx, row.id, key.stamp)
}

fn set_newest(tx: &mut Tx<'_>, name: &BucketName, row: BucketRow, snapshot: Option<Stamp>) {
    tx.put(&BucketKey(name), &BucketRow { past: HistoryPolicy { snapshot, ..row.past }, ..row });
}
