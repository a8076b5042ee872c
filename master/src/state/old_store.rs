//! Buckets backed by an old store: names that an application changes are recorded, and never imported from there again.
//!
//! One rule holds for every name: once an application has changed it here, this bucket is authoritative; until then,
//! the old store is. Imports by gateways do not affect that, and are refused if an application was faster.

use super::tx::{ApplyResult, Tx};
use super::{bucket, noncurrent};
use crate::store::key::{BucketKey, ChangedNameKey, ChangedNameRow, CurrentKey, ImportJobKey, LevelKey, OldStoreKey};
use crate::store::{KeyRange, StoreError};
use cairn_common::ids::BucketId;
use cairn_common::import::ImportJob;
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::{BucketName, Key};
use cairn_common::old_store::OldStore;
use cairn_common::wire::command::{AclChange, Command, CommandOutput, DeleteOutcome, FileImport, Refusal};
use cairn_common::wire::switch::FETCH_LEVEL;
use std::collections::BTreeMap;

pub(super) fn set(tx: &mut Tx<'_>, name: &BucketName, store: &OldStore) -> ApplyResult<CommandOutput> {
    let id = bucket::find(tx, name)?.id;
    let before = tx.get(&OldStoreKey(id))?;
    // A pass may only replace a pass, and a switch a switch.
    if let Some(before) = before.filter(|it| it.as_ref().map(OldStore::is_switched) != Some(store.is_switched())) {
        return Err(unfinished(name, before.as_ref()).into());
    }
    tx.put(&OldStoreKey(id), &Some(store.clone()));
    if !store.is_switched() {
        tx.put(&ImportJobKey(id), &ImportJob::new(name.clone(), store.to_string(), tx.stamp()));
    }
    Ok(CommandOutput::Nothing)
}

/// Stores an import's progress, if unchanged since it was read. At its end the old store's key is no longer needed.
pub(super) fn update_job(tx: &mut Tx<'_>, job: &ImportJob) -> ApplyResult<CommandOutput> {
    let id = bucket::find(tx, &job.bucket)?.id;
    if tx.get(&ImportJobKey(id))?.is_none_or(|stored| stored.changed != job.changed || stored.report.is_some()) {
        return Err(Refusal::Invalid("the import was changed since it was read".to_owned()).into());
    }
    tx.put(&ImportJobKey(id), &ImportJob { changed: tx.stamp(), ..job.clone() });
    if job.report.is_some() {
        tx.delete(&OldStoreKey(id));
    }
    Ok(CommandOutput::Nothing)
}

/// Detaches a bucket from its old store. Gateways stop using it before the first name is forgotten.
pub(super) fn end(tx: &mut Tx<'_>, name: &BucketName) -> ApplyResult<CommandOutput> {
    let id = bucket::find(tx, name)?.id;
    let key = OldStoreKey(id);
    let mut more = false;
    if tx.get(&key)?.is_some() {
        tx.delete(&ImportJobKey(id));
        let limit = LIST_MAX_KEYS as usize;
        let changed = tx.list::<ChangedNameKey>(KeyRange::prefix(ChangedNameKey::below(id, "")), limit)?;
        changed.iter().for_each(|(name, _)| tx.delete(name));
        more = changed.len() == limit;
        if more { tx.put(&key, &None) } else { tx.delete(&key) }
    }
    Ok(CommandOutput::Purged { files: Vec::new(), more })
}

/// Forgets the imports of a bucket that is removed. Refused while it has an old store: its files belong to the bucket too.
pub(super) fn close(tx: &mut Tx<'_>, name: &BucketName, id: BucketId) -> ApplyResult<()> {
    if let Some(store) = tx.get(&OldStoreKey(id))? {
        return Err(unfinished(name, store.as_ref()).into());
    }
    // Only if it exists: masters of every release must make the same changes for this command.
    if tx.get(&ImportJobKey(id))?.is_some() {
        tx.delete(&ImportJobKey(id));
    }
    Ok(())
}

fn unfinished(name: &BucketName, store: Option<&OldStore>) -> Refusal {
    Refusal::Invalid(match store.is_none_or(OldStore::is_switched) {
        true => format!("the import into {name} is not finished: cairn import finish {name}"),
        false => format!("gateways import into {name}: wait for that, or end it with cairn import stop {name}"),
    })
}

/// Makes an imported version, if it is the newest of its key and no application has changed the name since the switch.
pub(super) fn import(tx: &mut Tx<'_>, import: &FileImport) -> ApplyResult<CommandOutput> {
    let path = import.path();
    let bucket = bucket::find(tx, &path.bucket)?;
    let is_open = match of(tx, bucket.id)? {
        Some(_) => tx.get(&ChangedNameKey { bucket: bucket.id, key: path.key.as_str().to_owned() })?.is_none(),
        None => !import.origin.is_fetched,
    };
    if !is_open || noncurrent::newest_stamp(tx, &bucket, path.key.as_str())? >= Some(tx.version_stamp()) {
        return Err(Refusal::ConditionFailed { path }.into());
    }
    super::dispatch(tx, &import.to_command())
}

/// The old store of a bucket that is switched.
fn of(tx: &Tx<'_>, id: BucketId) -> Result<Option<OldStore>, StoreError> {
    Ok(tx.get(&OldStoreKey(id))?.flatten().filter(OldStore::is_switched))
}

/// The names of a command in a switched bucket, as they were before it.
pub(super) struct SwitchedNames<'a> {
    bucket: BucketId,
    /// Whether masters have names fetched before they are changed.
    are_fetched: bool,
    /// Those below the old store's prefix, each with the row that it has once it is changed.
    rows: BTreeMap<&'a str, ChangedNameRow>,
}

/// Looks at the names that a command may change; `None`: their bucket is not switched.
pub(super) fn before<'a>(tx: &Tx<'_>, command: &'a Command) -> Result<Option<SwitchedNames<'a>>, StoreError> {
    let Some((name, keys)) = named(command) else { return Ok(None) };
    let Some(bucket) = tx.get(&BucketKey(name))? else { return Ok(None) };
    let Some(store) = of(tx, bucket.id)? else { return Ok(None) };
    let are_fetched = tx.get(&LevelKey)?.is_some_and(|level| level >= FETCH_LEVEL);
    let mut rows = BTreeMap::new();
    for key in keys.into_iter().map(Key::as_str).filter(|key| key.starts_with(&store.prefix)) {
        let row = match tx.get(&ChangedNameKey { bucket: bucket.id, key: key.to_owned() })? {
            Some(row) => row,
            None if are_fetched => {
                let newest = noncurrent::newest_stamp(tx, &bucket, key)?.filter(|stamp| stamp.is_imported());
                ChangedNameRow { fetched_until_ms: Some(newest.map_or(0, |stamp| stamp.ms())) }
            }
            None => ChangedNameRow::default(),
        };
        rows.insert(key, row);
    }
    Ok(Some(SwitchedNames { bucket: bucket.id, are_fetched, rows }))
}

/// Remembers the names that a command has changed.
pub(super) fn note(
    tx: &mut Tx<'_>,
    SwitchedNames { bucket, are_fetched, rows }: SwitchedNames<'_>,
    command: &Command,
    output: &mut CommandOutput,
) -> Result<(), StoreError> {
    let keys = changed(command, output);
    if let (Command::DeleteFiles { files, .. }, CommandOutput::Deleted(outcomes), false) =
        (command, output, are_fetched)
    {
        for ((key, condition), outcome) in files.iter().zip(outcomes) {
            let name = ChangedNameKey { bucket, key: key.as_str().to_owned() };
            let is_open = condition.is_empty() && rows.contains_key(key.as_str());
            // If the old store has it, applications saw it until now.
            if *outcome == DeleteOutcome::Absent && is_open && tx.get(&name)?.is_none() {
                *outcome = DeleteOutcome::Removed;
            }
        }
    }
    for (key, row) in keys.into_iter().filter_map(|key| rows.get_key_value(key.as_str())) {
        let is_expiry = matches!(command, Command::Expire { .. });
        // Lifecycle examines more keys than it expires.
        if !is_expiry || tx.get(&CurrentKey { bucket, key })?.is_none() {
            tx.put(&ChangedNameKey { bucket, key: (*key).to_owned() }, row);
        }
    }
    Ok(())
}

/// The names that a command has changed.
fn changed<'a>(command: &'a Command, output: &CommandOutput) -> Vec<&'a Key> {
    match (command, output) {
        (Command::DeleteFiles { files, .. }, CommandOutput::Deleted(outcomes)) => {
            let each = files.iter().zip(outcomes);
            // A key missing here may be in the old store, and a condition on it was not evaluated.
            let is_gone = |outcome: &DeleteOutcome, is_conditional: bool| match outcome {
                DeleteOutcome::ConditionFailed | DeleteOutcome::Locked => false,
                DeleteOutcome::Absent => !is_conditional,
                _ => true,
            };
            let gone = each.filter(|((_, condition), outcome)| is_gone(outcome, !condition.is_empty()));
            gone.map(|((key, _), _)| key).collect()
        }
        (Command::DeleteVersions { versions, .. }, CommandOutput::Deleted(outcomes)) => {
            let is_gone = |outcome: &DeleteOutcome| {
                !matches!(outcome, DeleteOutcome::ConditionFailed | DeleteOutcome::Locked | DeleteOutcome::Absent)
            };
            let gone = versions.iter().zip(outcomes).filter(|(_, outcome)| is_gone(outcome));
            gone.map(|((key, ..), _)| key).collect()
        }
        (Command::PurgeUnchanged(purge), CommandOutput::Purged { files, .. }) => {
            let gone = purge.files.iter().zip(files).filter(|(_, outcome)| **outcome != DeleteOutcome::ConditionFailed);
            gone.map(|((key, _), _)| key).collect()
        }
        _ => named(command).map(|(_, keys)| keys).unwrap_or_default(),
    }
}

/// The names that a command may change, and their bucket. An atomic batch and an undo have those of their steps.
pub(crate) fn named(command: &Command) -> Option<(&BucketName, Vec<&Key>)> {
    Some(match command {
        Command::CommitFile(commit) => (&commit.path.bucket, vec![&commit.path.key]),
        Command::CompleteMultipart(complete) => (&complete.upload.path.bucket, vec![&complete.upload.path.key]),
        Command::CopyFile(copy) => (&copy.to.bucket, vec![&copy.to.key]),
        Command::RenameFile { from, to, .. } => (&from.bucket, vec![&from.key, to]),
        Command::SetTags { path, .. } | Command::SetLock { path, .. } => (&path.bucket, vec![&path.key]),
        Command::SetAcl { bucket, change: AclChange::Object { key, .. } } => (bucket, vec![key]),
        Command::DeleteFiles { bucket, files } => (bucket, files.iter().map(|(key, _)| key).collect()),
        Command::DeleteVersions { bucket, versions, .. } => (bucket, versions.iter().map(|(key, ..)| key).collect()),
        Command::PurgeUnchanged(purge) => (&purge.bucket, purge.files.iter().map(|(key, _)| key).collect()),
        Command::Purge { bucket, keys } | Command::Expire { bucket, keys, .. } => (bucket, keys.iter().collect()),
        Command::OpenSession { .. }
        | Command::RenewSession { .. }
        | Command::EndSession { .. }
        | Command::ExpireSessions { .. }
        | Command::OpenWindow
        | Command::CloseWindow { .. }
        | Command::CreateBucket { .. }
        | Command::DeleteBucket { .. }
        | Command::BeginStaging { .. }
        | Command::AppendSegment { .. }
        | Command::AppendStripes(_)
        | Command::Recode(_)
        | Command::SetCode(_)
        | Command::AbortStaging { .. }
        | Command::BeginMultipart { .. }
        | Command::CommitPart(_)
        | Command::AppendPart(..)
        | Command::ChangeAppended(_)
        | Command::CopyPart { .. }
        | Command::AbortMultipart { .. }
        | Command::RunReleaseQueue
        | Command::AddNode { .. }
        | Command::Boot { .. }
        | Command::ConfirmBoot { .. }
        | Command::TakeIn(_)
        | Command::AdmitDisk(_)
        | Command::ChangeDelegation(_)
        | Command::ChangeIam(_)
        | Command::RetireVolume { .. }
        | Command::SetNode { .. }
        | Command::RetireEpochs { .. }
        | Command::SetReplicas { .. }
        | Command::CreateKey(_)
        | Command::DeleteKey { .. }
        | Command::CreateJoinToken { .. }
        | Command::Init { .. }
        | Command::SetMaster { .. }
        | Command::SetVoters { .. }
        | Command::SetBucket { .. }
        | Command::SetBucketSetting(_)
        | Command::DrainNode { .. }
        | Command::RemoveNode { .. }
        | Command::ForgetMisplaced { .. }
        | Command::SetCollection { .. }
        | Command::SetRebalance { .. }
        | Command::SetPolicy { .. }
        | Command::SetLevel { .. }
        | Command::SetHold { .. }
        | Command::SetLost { .. }
        | Command::DrainVolume { .. }
        | Command::MakeSnapshot { .. }
        | Command::RemoveSnapshot { .. }
        | Command::ForkBucket { .. }
        | Command::SetWebhook(_)
        | Command::RemoveWebhook { .. }
        | Command::AckEvents { .. }
        | Command::AtomicBatch { .. }
        | Command::ChangeSecret(_)
        | Command::TakeBack(_)
        | Command::SetAcl { .. }
        | Command::SetLogging { .. }
        | Command::ShortenHistory { .. }
        | Command::ForgetReleased { .. }
        | Command::ReleaseAbandoned(_)
        | Command::ForgetNode { .. }
        | Command::SetOldStore { .. }
        | Command::EndOldStore { .. }
        | Command::ImportFile(_)
        | Command::UpdateImportJob(_) => return None,
    })
}
