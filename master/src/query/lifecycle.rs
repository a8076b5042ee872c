//! Where the rules of lifecycles have something to end: looked for by the leader, a batch of keys at a time.

use super::common_prefix::CommonPrefixes;
use super::walk::{self, FileWalk};
use super::{QueryError, bucket};
use crate::state::{ended, lifecycle_rules};
use crate::store::key::decode_row;
use crate::store::key::{BucketKey, BucketRow, CurrentKey, MultipartKey, NoncurrentKey, Record, RowKey, SettingKey};
use crate::store::{Cursor, KeyRange, MetaView, ScanDirection, StoreError, Table, successor};
use cairn_common::bucket_setting::SettingKind;
use cairn_common::ids::{BucketId, Stamp, UploadId};
use cairn_common::lifecycle::EvaluationTime;
use cairn_common::limits::{EXPIRED_AT_ONCE_MAX, LIFECYCLE_WALK_MAX};
use cairn_common::name::{BucketName, Key};
use cairn_common::transition::TieredRule;
use cairn_common::wire::DecodeError;
use std::ops::Bound;

/// What was found in a batch of a bucket.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct LifecycleWork {
    /// Keys of which something has ended.
    pub keys: Vec<Key>,
    /// Uploads that have ended; looked for in the first batch.
    pub uploads: Vec<(Key, UploadId)>,
    /// The last key of the batch; `None`: the bucket is at its end.
    pub next: Option<String>,
}

/// The buckets that have rules, by name.
pub fn lifecycle_buckets(view: &dyn MetaView) -> Result<Vec<BucketName>, QueryError> {
    let mut names = Vec::new();
    let all = BucketKey::all();
    let mut cursor = view.scan(Table::System, KeyRange::prefix(all.clone()), ScanDirection::Forward)?;
    while let Some((key, value)) = cursor.row() {
        let damaged = |reason| StoreError::row(Table::System, key, reason);
        let row = BucketRow::from_slice(value).map_err(damaged)?;
        let has = |kind| view.row(&SettingKey::of(kind, row.id)).map(|row| row.is_some());
        if has(SettingKind::Lifecycle)? || has(SettingKind::TieredLifecycle)? {
            let name = key.get(all.len()..).and_then(|name| std::str::from_utf8(name).ok());
            let name = name.and_then(|name| BucketName::new(name).ok());
            names.push(name.ok_or_else(|| damaged(DecodeError::Malformed))?);
        }
        cursor.advance()?;
    }
    Ok(names)
}

/// Looks at up to `limit` keys of a bucket after `after`. Skips ranges of keys that no rule expires.
///
/// The batch ends before it would fill a command, unless one key does that alone. A full command may have left something, so its batch is
/// looked at again, past all the rows that were removed since it first was.
pub fn lifecycle_work(
    view: &dyn MetaView,
    name: &BucketName,
    after: Option<&str>,
    limit: usize,
    at: EvaluationTime,
) -> Result<LifecycleWork, QueryError> {
    let bucket = bucket::find(view, name)?;
    let rules = lifecycle_rules(view, bucket.id)?;
    let mut work = LifecycleWork::default();
    if rules.is_empty() {
        return Ok(work);
    }
    if after.is_none() {
        work.uploads = uploads(view, bucket.id, &rules, at)?;
    }
    let (mut last, mut versions) = (after.map(str::to_owned), 0);
    let mut open: Option<AllKeys<'_>> = None;
    for _ in 0..limit {
        let Some(from) = resume_at(&rules, last.as_deref()) else { return Ok(work) };
        let goes_on = |keys: &AllKeys<'_>| matches!(from, Bound::Excluded(_)) && keys.files.ended_early().is_none();
        let keys = open.take().filter(goes_on).map_or_else(|| AllKeys::new(view, &bucket, from), Ok)?;
        let Some(key) = open.insert(keys).next_key()? else { return Ok(work) };
        let due = ended(view, &bucket, &rules, &key, at)?.len();
        versions += due;
        if versions >= EXPIRED_AT_ONCE_MAX && !work.keys.is_empty() {
            break;
        }
        if due > 0 {
            work.keys.push(Key::new(key.clone()).map_err(|_| damaged())?);
        }
        last = Some(key);
    }
    work.next = last;
    Ok(work)
}

/// Where the scan continues after the key `last`. `None`: no rule expires a later key.
fn resume_at<'a>(rules: &'a [TieredRule], last: Option<&'a str>) -> Option<Bound<&'a str>> {
    let expiring = rules.iter().filter(|TieredRule { rule, transitions }| {
        rule.enabled && (rule.expire.is_some() || rule.noncurrent.is_some() || !transitions.is_empty())
    });
    let prefixes = expiring.map(|tiered| tiered.rule.scope.prefix.as_str());
    match last {
        Some(last) if prefixes.clone().any(|prefix| last.starts_with(prefix)) => Some(Bound::Excluded(last)),
        _ => prefixes.filter(|prefix| last.is_none_or(|last| *prefix > last)).min().map(Bound::Included),
    }
}

/// A walk over the keys of a bucket that have any version.
struct AllKeys<'a> {
    bucket: BucketId,
    files: Box<dyn FileWalk + 'a>,
    history: Box<dyn Cursor + 'a>,
}

impl<'a> AllKeys<'a> {
    fn new(view: &'a dyn MetaView, bucket: &BucketRow, from: Bound<&str>) -> Result<AllKeys<'a>, StoreError> {
        let mut files = walk::now(view, bucket, "".into(), CommonPrefixes::new("", None))?;
        let mut history = KeyRange::prefix(NoncurrentKey::prefix(bucket.id, ""));
        match from {
            Bound::Unbounded | Bound::Included("") => files.start()?,
            Bound::Included(prefix) => {
                files.seek(prefix)?;
                history.start = NoncurrentKey::prefix(bucket.id, prefix);
            }
            Bound::Excluded(after) => {
                files.behind(after)?;
                history.start = behind_versions(bucket.id, after)?;
            }
        }
        let history = view.scan(NoncurrentKey::TABLE, history, ScanDirection::Forward)?;
        Ok(AllKeys { bucket: bucket.id, files, history })
    }

    /// Of a walk over files that has ended early, it gives one more key. Then a new one must go on after that.
    fn next_key(&mut self) -> Result<Option<String>, StoreError> {
        let file = self.files.here()?.map(|(key, _)| key);
        let current = file.as_deref().or_else(|| self.files.ended_early());
        let noncurrent = decode_row::<NoncurrentKey>(&*self.history)?.map(|(place, _)| place.key);
        let Some(key) = current.into_iter().chain(noncurrent.as_deref()).min().map(str::to_owned) else {
            return Ok(None);
        };
        if file.as_ref() == Some(&key) {
            self.files.advance()?;
        }
        if noncurrent.as_ref() == Some(&key) {
            self.history.seek(&behind_versions(self.bucket, &key)?)?;
        }
        Ok(Some(key))
    }
}

/// Where the noncurrent versions of all later keys begin.
fn behind_versions(bucket: BucketId, key: &str) -> Result<Vec<u8>, StoreError> {
    successor(&NoncurrentKey::of(bucket, key)).ok_or_else(damaged)
}

fn uploads(
    view: &dyn MetaView,
    bucket: BucketId,
    rules: &[TieredRule],
    at: EvaluationTime,
) -> Result<Vec<(Key, UploadId)>, StoreError> {
    let mut due = Vec::new();
    let mut cursor =
        view.scan(Table::System, KeyRange::prefix(MultipartKey::prefix(bucket, "")), ScanDirection::Forward)?;
    let mut walked = 0;
    while walked < LIFECYCLE_WALK_MAX
        && due.len() < EXPIRED_AT_ONCE_MAX
        && let Some((key, _)) = decode_row::<MultipartKey>(&*cursor)?
    {
        walked += 1;
        if rules.iter().any(|tiered| tiered.rule.ends_upload(&key.key, Stamp(key.upload.0), at)) {
            due.push((Key::new(key.key).map_err(|_| damaged())?, key.upload));
        }
        cursor.advance()?;
    }
    Ok(due)
}

fn damaged() -> StoreError {
    StoreError::row(CurrentKey::TABLE, &[], DecodeError::Malformed)
}
