//! Lifecycle: finds what a bucket's rules expire, and removes it; and gives versions the storage class that is due.
//!
//! The leader scans for keys with something expired, and proposes them. The command evaluates each key again, with the
//! current rules and rows and its own stamp, so changes in between count. It never removes a locked version.

use super::bucket;
use super::tx::{ApplyResult, Tx};
use super::{file, fork, multipart, noncurrent};
use crate::store::key::{
    AttributesKey, BucketRow, CurrentKey, CurrentRow, NoncurrentKey, NoncurrentRow, RowKey, VersionAttributes,
    decode_row,
};
use crate::store::{KeyRange, MetaView, ScanDirection, StoreError, VersionLookup, inherited, locate};
use cairn_common::bucket::Tags;
use cairn_common::event::EventKind;
use cairn_common::file::Condition;
use cairn_common::ids::{BucketId, Stamp, UploadId};
use cairn_common::lifecycle::{DayLength, EvaluationTime, LifecycleObject, LifecycleRule};
use cairn_common::limits::{EXPIRED_AT_ONCE_MAX, LIFECYCLE_WALK_MAX, RELEASE_ROWS_MAX};
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::transition::{TieredRule, VersionAge, due_class};
use cairn_common::version::{VersionId, Versioning};
use cairn_common::wire::command::{CommandOutput, MultipartRef};

/// What is due for a version of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpiredVersion {
    /// The current version: deleted permanently or with a delete marker, as its bucket requires.
    Current,
    /// A noncurrent version or a delete marker: deleted permanently.
    Version(VersionId),
    /// Its storage class has expired: this version (`None`: the current one) gets another.
    Class(Option<VersionId>, &'static str),
}

/// The rules of a bucket, in whichever form they are stored.
pub fn lifecycle_rules(view: &dyn MetaView, bucket: BucketId) -> Result<Vec<TieredRule>, StoreError> {
    let tiered: Vec<TieredRule> = view.setting(bucket)?;
    if !tiered.is_empty() {
        return Ok(tiered);
    }
    Ok(view.setting::<Vec<LifecycleRule>>(bucket)?.into_iter().map(TieredRule::from).collect())
}

/// The expired versions of a key, at most [`EXPIRED_AT_ONCE_MAX`]. Versions beyond the newest [`LIFECYCLE_WALK_MAX`]
/// are not examined.
pub fn ended(
    view: &dyn MetaView,
    bucket: &BucketRow,
    rules: &[TieredRule],
    key: &str,
    at: EvaluationTime,
) -> Result<Vec<ExpiredVersion>, StoreError> {
    let mut ended = Vec::new();
    let place = CurrentKey { bucket: bucket.id, key };
    let inherited = if bucket.forked { inherited(view, bucket.id, key)? } else { None };
    let current = inherited.as_ref().map_or_else(|| view.row(&place), |found| Ok(Some(found.row)))?;
    if let Some(row) = &current {
        let attributes =
            inherited.map_or_else(|| attributes_of(view, place, row, rules), |found| Ok(found.attributes))?;
        let subject = LifecycleObject { key, tags: &attributes.given.tags, length: row.length };
        if rules.iter().any(|tiered| tiered.rule.ends_current(subject, row.stamp, at)) {
            ended.push(ExpiredVersion::Current);
        } else if let Some(class) = next_class(rules, subject, &attributes, VersionAge::Current(row.stamp), at) {
            ended.push(ExpiredVersion::Class(None, class));
        }
    }
    if bucket.versioning == Versioning::Off {
        return Ok(ended);
    }
    let mut cursor =
        view.scan(NoncurrentKey::TABLE, KeyRange::prefix(NoncurrentKey::of(bucket.id, key)), ScanDirection::Forward)?;
    // When the examined version was replaced. Without a current version, the newest is a delete marker and was not replaced.
    let mut replaced = current.map(|row| row.stamp);
    let (mut newer, mut walked, mut lonely) = (0, 0, None);
    while walked < LIFECYCLE_WALK_MAX
        && ended.len() < EXPIRED_AT_ONCE_MAX
        && let Some((place, row)) = decode_row::<NoncurrentKey>(&*cursor)?
    {
        walked += 1;
        match replaced {
            None => lonely = Some((place.stamp, place.id(&row))),
            Some(replaced) => {
                if ends_earlier(&place, &row, rules, replaced, newer, at) {
                    ended.push(ExpiredVersion::Version(place.id(&row)));
                } else if let Some(file) = &row.file {
                    let subject = LifecycleObject { key, tags: &file.attributes.given.tags, length: file.length };
                    let class =
                        next_class(rules, subject, &file.attributes, VersionAge::Noncurrent { replaced, newer }, at);
                    ended.extend(class.map(|class| ExpiredVersion::Class(Some(place.id(&row)), class)));
                }
                newer += 1;
            }
        }
        replaced = Some(place.stamp);
        cursor.advance()?;
    }
    if let Some((since, id)) = lonely
        && walked == 1
        && rules.iter().any(|tiered| tiered.rule.ends_lonely_mark(key, since, at))
    {
        ended.push(ExpiredVersion::Version(id));
    }
    Ok(ended)
}

/// The attributes of a current version; not read if no rule filters by tags or has a transition.
fn attributes_of(
    view: &dyn MetaView,
    place: CurrentKey<'_>,
    row: &CurrentRow,
    rules: &[TieredRule],
) -> Result<VersionAttributes, StoreError> {
    if !row.attributes || rules.iter().all(|tiered| tiered.rule.scope.tags.is_empty() && tiered.transitions.is_empty())
    {
        return Ok(VersionAttributes::default());
    }
    view.expect_row(&AttributesKey(place))
}

fn next_class(
    rules: &[TieredRule],
    subject: LifecycleObject<'_>,
    attributes: &VersionAttributes,
    age: VersionAge,
    at: EvaluationTime,
) -> Option<&'static str> {
    if rules.iter().all(|tiered| tiered.transitions.is_empty()) {
        return None;
    }
    let (_, system) = attributes.clone().split();
    due_class(rules, subject, system.storage_class.as_deref(), age, at)
}

fn ends_earlier(
    place: &NoncurrentKey,
    row: &NoncurrentRow,
    rules: &[TieredRule],
    replaced: Stamp,
    newer: u64,
    at: EvaluationTime,
) -> bool {
    let none = Tags::new();
    let (tags, length, locked) = match &row.file {
        None => (&none, 0, false),
        Some(file) => (&file.attributes.given.tags, file.length, file.attributes.given.lock.holds(at.now, false)),
    };
    let subject = LifecycleObject { key: &place.key, tags, length };
    !locked && rules.iter().any(|tiered| tiered.rule.ends_noncurrent(subject, replaced, newer, at))
}

/// Removes what has expired among these keys and uploads: at most [`EXPIRED_AT_ONCE_MAX`] versions, and as many uploads
/// as fit into an entry. The leader proposes the others again.
pub(super) fn expire(
    tx: &mut Tx<'_>,
    name: &BucketName,
    keys: &[Key],
    uploads: &[(Key, UploadId)],
    day: DayLength,
) -> ApplyResult<CommandOutput> {
    let at = EvaluationTime { now: tx.stamp(), day };
    let bucket = bucket::find(tx, name)?;
    let rules = lifecycle_rules(tx.view(), bucket.id)?;
    let mut versions = 0;
    for key in keys {
        for what in ended(tx.view(), &bucket, &rules, key.as_str(), at)? {
            if versions == EXPIRED_AT_ONCE_MAX {
                return Ok(CommandOutput::Expired { versions: versions as u64 });
            }
            end(tx, &bucket, key, what)?;
            versions += 1;
        }
    }
    let before = tx.changed();
    for (key, upload) in uploads {
        if tx.changed() - before > RELEASE_ROWS_MAX {
            break;
        }
        let due = |tiered: &TieredRule| tiered.rule.ends_upload(key.as_str(), Stamp(upload.0), at);
        if rules.iter().any(due) {
            let path = FilePath { bucket: name.clone(), key: key.clone() };
            multipart::abort_if_open(tx, &MultipartRef { path, upload: *upload })?;
        }
    }
    Ok(CommandOutput::Expired { versions: versions as u64 })
}

fn end(tx: &mut Tx<'_>, bucket: &BucketRow, key: &Key, what: ExpiredVersion) -> Result<(), StoreError> {
    match what {
        ExpiredVersion::Current => {
            fork::copy_up(tx, bucket, key.as_str())?;
            let place = CurrentKey { bucket: bucket.id, key: key.as_str() };
            let current = tx.expect(&place)?;
            file::delete_or_mark(tx, bucket, place, &current, EventKind::Expire)?;
        }
        ExpiredVersion::Version(version) => {
            noncurrent::delete_one(tx, bucket, (key.as_str(), version), &Condition::default(), false)?;
        }
        ExpiredVersion::Class(version, class) => {
            // A delete marker may have just taken the id `null`.
            if let VersionLookup::File(found) = locate(tx.view(), bucket, key.as_str(), version)? {
                let attributes =
                    found.attributes.clone().changed(|system| system.storage_class = Some(class.to_owned()));
                noncurrent::amend(tx, bucket, key, &found, attributes)?;
            }
        }
    }
    Ok(())
}
