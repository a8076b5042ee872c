//! Files: making, copying, moving and removing versions.
//!
//! Conditions are evaluated here, against the row that the command replaces, so they are exact. Copy and move are steps
//! of constant size: a version refers to its bytes, and only the references change.

use super::body::{self, StoredBody};
use super::bucket::{self, UsageChange, signed};
use super::staging;
use super::tx::{ApplyResult, Tx};
use super::{acl, fork, lock, noncurrent, past};
use crate::store::StoreError;
use crate::store::key::{AttributesKey, BucketRow, CurrentKey, CurrentRow, VersionAttributes};
use cairn_common::bucket::Tags;
use cairn_common::event::EventKind;
use cairn_common::file::{Condition, ConditionOutcome, ETags, S3ETag};
use cairn_common::ids::Stamp;
use cairn_common::limits::{LIST_MAX_KEYS, PURGED_MAX};
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::seam::seeded_bug;
use cairn_common::version::{Lock, VersionId, Versioning};
use cairn_common::wire::command::{
    CommandOutput, CommitFile, Committed, CopyFile, DeleteOutcome, NewContent, Refusal, Ruling,
};

pub(super) fn commit(tx: &mut Tx<'_>, commit: &CommitFile) -> ApplyResult<CommandOutput> {
    let bucket = bucket::find(tx, &commit.path.bucket)?;
    let place = CommitTarget::of(tx, &bucket, &commit.path)?;
    judge(&commit.condition, place.current.as_ref(), &commit.path)?;
    commit.attributes.check()?;
    if matches!(commit.tag, S3ETag::Multipart(..)) {
        // Responses rely on the part count in it.
        return Err(Refusal::Invalid("a file of parts is made by completing a multipart upload".to_owned()).into());
    }
    let without_bytes = tx.is_dry_run()
        && matches!(&commit.content, NewContent::Chunks(chunks) if chunks.staging.is_none() && chunks.tail.is_empty());
    let check_encryption = || bucket::check_encryption(&bucket, &commit.path.bucket, &commit.attributes);
    if !without_bytes {
        check_encryption()?;
    }
    lock::check(tx, &bucket, &commit.path.bucket, commit.attributes.lock)?;
    let stored = match &commit.content {
        NewContent::Inline(bytes) => body::store_inline(tx, bytes, commit.root, commit.length)?,
        NewContent::Chunks(_) if without_bytes => body::expected(tx, commit.root, commit.length)?,
        NewContent::Chunks(chunks) => staging::close(tx, &bucket, (chunks, &[]), commit.root, commit.length)?,
        NewContent::Striped(chunks, stripes) => {
            staging::close(tx, &bucket, (chunks, stripes), commit.root, commit.length)?
        }
    };
    let cause = if commit.posted { EventKind::Post } else { EventKind::Put };
    let committed = place.put(tx, &stored, commit.tag, acl::of_new(tx, &commit.attributes), cause)?;
    if without_bytes {
        // Checked last: a client refused only for this stores the bytes through a gateway.
        check_encryption()?;
    }
    Ok(CommandOutput::Committed(committed))
}

pub(super) fn copy(tx: &mut Tx<'_>, copy: &CopyFile) -> ApplyResult<CommandOutput> {
    let to_bucket = bucket::find(tx, &copy.to.bucket)?;
    let (from_bucket, source) = noncurrent::find(tx, &copy.from, copy.from_version, &copy.from_condition)?;
    if from_bucket.tenant.domain() != to_bucket.tenant.domain() {
        return Err(Refusal::WrongDomain.into());
    }
    let place = CommitTarget::of(tx, &to_bucket, &copy.to)?;
    judge(&copy.condition, place.current.as_ref(), &copy.to)?;
    let attributes = match &copy.attributes {
        Some(attributes) => {
            attributes.check()?;
            lock::check(tx, &to_bucket, &copy.to.bucket, attributes.lock)?;
            // The bytes are shared, and so is what they are encrypted with.
            if attributes.encryption != source.attributes.given.encryption {
                return Err(Refusal::Encrypted(copy.from.clone()).into());
            }
            acl::of_new(tx, attributes)
        }
        // A file restored onto its own key keeps its ACL.
        None if copy.from == copy.to => acl::carried(tx, &copy.to.key, source.attributes.with_lock(Lock::default())),
        None => acl::of_copy(tx, source.attributes.with_lock(Lock::default()))?,
    };
    bucket::check_encryption(&to_bucket, &copy.to.bucket, &attributes.given)?;
    let stored = hold(tx, &source.row)?;
    Ok(CommandOutput::Committed(place.put(tx, &stored, source.row.tags.s3, attributes, EventKind::Copy)?))
}

pub(super) fn rename(
    tx: &mut Tx<'_>,
    from: &FilePath,
    to: &Key,
    from_condition: &Condition,
    condition: &Condition,
) -> ApplyResult<CommandOutput> {
    let (bucket, found) = noncurrent::find(tx, from, None, from_condition)?;
    fork::copy_up(tx, &bucket, from.key.as_str())?;
    let source = found.row;
    let to = FilePath { bucket: from.bucket.clone(), key: to.clone() };
    let place = CommitTarget::of(tx, &bucket, &to)?;
    judge(condition, place.current.as_ref(), &to)?;
    if to.key == from.key {
        let replicas_durable = copies(tx, &source)?;
        let (CurrentRow { stamp, length, tags, .. }, version) = (source, public_version_id(&bucket, &source));
        return Ok(CommandOutput::Committed(Committed {
            stamp,
            version,
            length,
            tags,
            replicas_durable,
            replaced: false,
        }));
    }
    let attributes = acl::carried(tx, &to.key, found.attributes.with_lock(Lock::default()));
    // Reference the body at the new key before dropping the old one, so the count never reaches zero.
    let stored = hold(tx, &source)?;
    // Delete before counting the new key: a move within a full bucket needs no extra quota.
    delete_or_mark(tx, &bucket, CurrentKey { bucket: bucket.id, key: from.key.as_str() }, &source, EventKind::Delete)?;
    Ok(CommandOutput::Committed(place.put(tx, &stored, source.tags.s3, attributes, EventKind::Copy)?))
}

pub(super) fn delete(tx: &mut Tx<'_>, bucket: &BucketName, files: &[(Key, Condition)]) -> ApplyResult<CommandOutput> {
    check_count(files.len())?;
    let bucket = bucket::find(tx, bucket)?;
    let mut outcomes = Vec::with_capacity(files.len());
    for (key, condition) in files {
        fork::copy_up(tx, &bucket, key.as_str())?;
        let key = CurrentKey { bucket: bucket.id, key: key.as_str() };
        outcomes.push(match tx.get(&key)? {
            None => noncurrent::delete_without_current(tx, &bucket, key, condition)?,
            Some(current) if condition.evaluate(Some(current.facts())) != ConditionOutcome::Holds => {
                DeleteOutcome::ConditionFailed
            }
            Some(current) => delete_or_mark(tx, &bucket, key, &current, EventKind::Delete)?,
        });
    }
    Ok(CommandOutput::Deleted(outcomes))
}

/// Removes files with all that the history keeps of them. Versions are removed by their ids, so that no locked one is removed.
pub(super) fn purge(tx: &mut Tx<'_>, bucket: &BucketName, keys: &[Key]) -> ApplyResult<CommandOutput> {
    check_count(keys.len())?;
    let row = bucket::find(tx, bucket)?;
    let outcomes = if row.versioning == Versioning::Off {
        let files: Vec<(Key, Condition)> = keys.iter().map(|key| (key.clone(), Condition::default())).collect();
        let CommandOutput::Deleted(outcomes) = delete(tx, bucket, &files)? else { unreachable!("it removes files") };
        outcomes
    } else {
        vec![DeleteOutcome::Absent; keys.len()]
    };
    let (mut left, mut more) = (PURGED_MAX, false);
    let lacked = past::lacked(tx, row.id)?;
    for key in keys {
        let (gone, has_more) = past::purge(tx, row.id, key.as_str(), lacked, left)?;
        (left, more) = (left - gone, more || has_more);
    }
    Ok(CommandOutput::Purged { files: outcomes, more })
}

/// The same, but for files whose current version has another stamp than the one given.
pub(super) fn purge_unchanged(
    tx: &mut Tx<'_>,
    bucket: &BucketName,
    files: &[(Key, Stamp)],
) -> ApplyResult<CommandOutput> {
    check_count(files.len())?;
    let row = bucket::find(tx, bucket)?;
    let (mut places, mut keys) = (Vec::new(), Vec::new());
    for (place, (key, stamp)) in files.iter().enumerate() {
        fork::copy_up(tx, &row, key.as_str())?;
        if tx.get(&CurrentKey { bucket: row.id, key: key.as_str() })?.is_none_or(|current| current.stamp == *stamp) {
            places.push(place);
            keys.push(key.clone());
        }
    }
    let CommandOutput::Purged { files: purged, more } = purge(tx, bucket, &keys)? else { unreachable!("it purges") };
    let mut outcomes = vec![DeleteOutcome::ConditionFailed; files.len()];
    for (place, outcome) in places.into_iter().zip(purged) {
        outcomes[place] = outcome;
    }
    Ok(CommandOutput::Purged { files: outcomes, more })
}

fn check_count(files: usize) -> Result<(), Refusal> {
    if files > LIST_MAX_KEYS as usize {
        return Err(Refusal::Unsupported(format!("at most {LIST_MAX_KEYS} files are removed at once")));
    }
    Ok(())
}

/// Changes the tags of a version. Its stamp and ETag stay, because its bytes and headers are unchanged.
pub(super) fn set_tags(
    tx: &mut Tx<'_>,
    path: &FilePath,
    version: Option<VersionId>,
    tags: &Tags,
) -> ApplyResult<CommandOutput> {
    let (bucket, found) = noncurrent::find(tx, path, version, &Condition::default())?;
    let mut attributes = found.attributes.clone();
    if tx.all_have_level(Ruling::LEVEL)? {
        // What 0.2.0 added to the user metadata may have taken it over its limit.
        attributes = attributes.changed(|_| {});
    }
    attributes.given.tags = tags.clone();
    attributes.given.check()?;
    noncurrent::amend(tx, &bucket, &path.key, &found, attributes)?;
    Ok(CommandOutput::Nothing)
}

/// The id of a version, if its bucket shows ids.
pub(super) fn public_version_id(bucket: &BucketRow, row: &CurrentRow) -> Option<VersionId> {
    (bucket.versioning != Versioning::Off).then(|| row.id())
}

/// For writes, "not modified" fails the condition like any other mismatch.
pub(super) fn judge(condition: &Condition, current: Option<&CurrentRow>, path: &FilePath) -> Result<(), Refusal> {
    match condition.evaluate(current.map(CurrentRow::facts)) {
        ConditionOutcome::Holds => Ok(()),
        ConditionOutcome::Failed | ConditionOutcome::NotModified => {
            Err(Refusal::ConditionFailed { path: path.clone() })
        }
    }
}

/// The attributes of a current version.
pub(super) fn attributes_of(
    tx: &Tx<'_>,
    key: CurrentKey<'_>,
    current: &CurrentRow,
) -> Result<VersionAttributes, StoreError> {
    if current.attributes { tx.expect(&AttributesKey(key)) } else { Ok(VersionAttributes::default()) }
}

/// The [`CurrentRow::standard`] of a version that gets these attributes.
pub(super) fn marks_standard(tx: &Tx<'_>, attributes: &VersionAttributes) -> Result<bool, StoreError> {
    Ok(!attributes.is_empty() && attributes.is_standard() && tx.all_have_level(CurrentRow::STANDARD_LEVEL)?)
}

/// Adds a reference to the bytes of a version.
fn hold(tx: &mut Tx<'_>, version: &CurrentRow) -> Result<StoredBody, StoreError> {
    let copies = body::add_ref(tx, version.body)?;
    Ok(StoredBody { body: version.body, root: version.tags.root, length: version.length, copies })
}

fn copies(tx: &Tx<'_>, version: &CurrentRow) -> Result<u8, StoreError> {
    let manifest = body::manifest_of(tx, version.body)?;
    Ok(manifest.map_or_else(|| tx.members().log_copies(), |(_, row)| row.copies))
}

/// Deletes a file permanently or with a marker, as its bucket requires. `cause`: the event if permanent.
pub(super) fn delete_or_mark(
    tx: &mut Tx<'_>,
    bucket: &BucketRow,
    key: CurrentKey<'_>,
    current: &CurrentRow,
    cause: EventKind,
) -> Result<DeleteOutcome, StoreError> {
    if bucket.versioning == Versioning::Off {
        remove(tx, bucket, key, current, cause)?;
        return Ok(DeleteOutcome::Removed);
    }
    Ok(DeleteOutcome::Marked(noncurrent::put_delete_marker(tx, bucket, key, Some(current), cause.marked())?))
}

/// Removes a current version permanently.
pub(super) fn remove(
    tx: &mut Tx<'_>,
    bucket: &BucketRow,
    key: CurrentKey<'_>,
    current: &CurrentRow,
    cause: EventKind,
) -> Result<(), StoreError> {
    let mut change = UsageChange { files: -1, bytes: -signed(current.length), ..UsageChange::default() };
    past::move_to_past(tx, bucket, key, current, &mut change, cause)?;
    tx.delete(&key);
    if current.attributes {
        tx.delete(&AttributesKey(key));
    }
    bucket::count(tx, key.bucket, change)
}

/// The key that a new version is written to, and its current version.
pub(super) struct CommitTarget<'a> {
    bucket: BucketRow,
    key: CurrentKey<'a>,
    pub(super) current: Option<CurrentRow>,
}

impl<'a> CommitTarget<'a> {
    pub(super) fn of(tx: &mut Tx<'_>, bucket: &BucketRow, path: &'a FilePath) -> Result<CommitTarget<'a>, StoreError> {
        fork::copy_up(tx, bucket, path.key.as_str())?;
        let key = CurrentKey { bucket: bucket.id, key: path.key.as_str() };
        Ok(CommitTarget { bucket: *bucket, key, current: tx.get(&key)? })
    }

    /// Writes a new version whose body is already referenced. The previous version becomes noncurrent or is released.
    /// The new one gets the lock that it requests, or its bucket's default.
    pub(super) fn put(
        &self,
        tx: &mut Tx<'_>,
        stored: &StoredBody,
        tag: S3ETag,
        attributes: VersionAttributes,
        cause: EventKind,
    ) -> ApplyResult<Committed> {
        let mut change = noncurrent::displace_current(tx, &self.bucket, self.key, self.current.as_ref(), cause)?;
        let lock = lock::of_new(tx, &self.bucket, attributes.given.lock);
        let attributes = attributes.with_lock(lock);
        let tags = ETags { root: stored.root, s3: tx.origin().map_or(tag, |origin| origin.etag_for(tag)) };
        let row = CurrentRow {
            stamp: tx.version_stamp(),
            length: stored.length,
            tags,
            body: stored.body,
            attributes: !attributes.is_empty(),
            standard: marks_standard(tx, &attributes)?,
            versioned: self.bucket.versioning == Versioning::Enabled,
            again: tx.origin().map(|_| tx.stamp()),
        };
        tx.put(&self.key, &row);
        if row.attributes {
            tx.put(&AttributesKey(self.key), &attributes);
        }
        if self.current.is_none() {
            past::begin(tx, &self.bucket, self.key, cause);
        }
        change.files += if seeded_bug("miscount-files") { 2 } else { 1 };
        change.bytes += signed(stored.length);
        bucket::grow(tx, self.key.bucket, change)?;
        Ok(Committed {
            stamp: row.stamp,
            version: public_version_id(&self.bucket, &row),
            length: row.length,
            tags,
            replicas_durable: stored.copies,
            replaced: self.current.is_some(),
        })
    }
}
