//! Atomic batches: all changes are applied, or none.
//!
//! Each change runs as the command of the same name. This module does not roll back when one is refused: a refused command changes nothing.
//! All changes share one stamp, and a stamp identifies one state of a key. So no change may name a key that an earlier one wrote, and each
//! sees the state before the commit, against which it was also authorized.

use super::tx::{Abort, ApplyResult, Tx};
use cairn_common::limits::CHANGES_MAX;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::wire::command::{BatchItem, CommandOutput, DeleteOutcome, Refusal};
use std::collections::BTreeSet;

pub(super) fn all(tx: &mut Tx<'_>, bucket: &BucketName, changes: &[BatchItem]) -> ApplyResult<CommandOutput> {
    if !(1..=CHANGES_MAX).contains(&changes.len()) {
        return Err(Refusal::Unsupported(format!("1 to {CHANGES_MAX} changes are made together")).into());
    }
    let mut written = BTreeSet::new();
    let mut each = Vec::with_capacity(changes.len());
    for (index, change) in (0..).zip(changes) {
        let done = note_keys(&mut written, bucket, change).and_then(|()| one(tx, bucket, change));
        each.push(done.map_err(|stop| match stop {
            Abort::Refused(reason) => Refusal::OneOfSeveral { index, reason: Box::new(reason) }.into(),
            failed => failed,
        })?);
    }
    Ok(CommandOutput::Together { stamp: tx.stamp(), each })
}

/// Refuses a key that an earlier change wrote.
fn note_keys<'a>(written: &mut BTreeSet<&'a Key>, bucket: &BucketName, change: &'a BatchItem) -> ApplyResult<()> {
    let keys = change.keys(bucket);
    if let Some((key, _)) = keys.iter().find(|(key, _)| written.contains(key)) {
        return Err(Refusal::Invalid(format!("an earlier change of the same commit writes {key} already")).into());
    }
    written.extend(keys.into_iter().filter_map(|(key, writes)| writes.then_some(key)));
    Ok(())
}

fn one(tx: &mut Tx<'_>, bucket: &BucketName, change: &BatchItem) -> ApplyResult<CommandOutput> {
    let done = super::dispatch_noted(tx, &change.to_command(bucket))?;
    // A batch delete continues after a failed item; an atomic batch does not.
    if let (CommandOutput::Deleted(deleted), BatchItem::Delete { key, condition }) = (&done, change) {
        let path = FilePath { bucket: bucket.clone(), key: key.clone() };
        match deleted[..] {
            [DeleteOutcome::ConditionFailed] => return Err(Refusal::ConditionFailed { path }.into()),
            [DeleteOutcome::Locked] => return Err(Refusal::Locked { path }.into()),
            [DeleteOutcome::Absent] if !condition.is_empty() => return Err(Refusal::NoSuchFile(path).into()),
            _ => {}
        }
    }
    Ok(done)
}
