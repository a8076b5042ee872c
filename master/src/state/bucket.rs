//! Buckets, and the counters of what is in them.

use super::tx::{ApplyResult, Tx};
use super::{acl, fork, iam, notify, old_store, past, setting, snapshot};
use crate::store::StoreError;
use crate::store::key::RowKey;
use crate::store::key::{
    BindingsKey, BucketKey, BucketOfTenantKey, BucketRow, EncryptionKey, HistoryPolicy, HorizonKey, PolicyKey,
    PolicyRow, Present, PublicKey, QuotaKey, SharingKey, TenantKey, TenantRow, UsageKey,
};
use cairn_common::bucket::{BucketChange, ExpectedSettings, Quota, SettingsError};
use cairn_common::file::Attributes;
use cairn_common::ids::{BucketId, TenantId};
use cairn_common::limits::{BUCKETS_MAX, HISTORY_MS, REPLICAS_MAX};
use cairn_common::name::BucketName;
use cairn_common::policy::{Bindings, Policy, PolicyError, PolicyKind};
use cairn_common::version::{ObjectLock, Versioning};
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{CommandOutput, Refusal};
use cairn_common::wire::master::Usage;

pub(super) fn create(
    tx: &mut Tx<'_>,
    name: &BucketName,
    tenant: TenantId,
    replicas: Option<u8>,
    lock: bool,
) -> ApplyResult<CommandOutput> {
    if let Some(row) = tx.get(&BucketKey(name))? {
        return Err(Refusal::BucketExists { name: name.clone(), same_tenant: row.tenant == tenant }.into());
    }
    if let Some(replicas) = replicas {
        check_replicas(replicas)?;
    }
    let owner = tx.get(&TenantKey(tenant))?.unwrap_or_default();
    if owner.buckets >= BUCKETS_MAX {
        return Err(Refusal::TooManyBuckets.into());
    }
    // A stamp is never given twice, so a new bucket sees nothing of an earlier one of its name.
    let id = BucketId(tx.stamp().0);
    let (versioning, lock) = match lock {
        true => (Versioning::Enabled, Some(ObjectLock::default())),
        false => (Versioning::Off, None),
    };
    // The masters' own bucket holds backups, which are replaced so that they do not use up space.
    let window_ms = if tenant == TenantId::MASTERS { 0 } else { HISTORY_MS };
    let past = HistoryPolicy { all: window_ms > 0, snapshot: None };
    let created = tx.stamp();
    let (encrypts, forked, ruled) = (false, false, created);
    let row = BucketRow { id, tenant, created, replicas, versioning, lock, encrypts, past, forked, ruled };
    tx.put(&BucketKey(name), &row);
    past::open(tx, id, window_ms);
    tx.put(&BucketOfTenantKey { tenant, name: name.clone() }, &Present);
    tx.put(&UsageKey(id), &Usage::default());
    tx.put(&TenantKey(tenant), &TenantRow { buckets: owner.buckets + 1 });
    tx.totals(|totals| totals.buckets += 1)?;
    Ok(CommandOutput::Bucket { bucket: id })
}

/// Removes a bucket without files, noncurrent versions, snapshots, forks and open multipart uploads. A staged upload
/// into it can no longer be committed and expires later.
pub(super) fn delete(tx: &mut Tx<'_>, name: &BucketName) -> ApplyResult<CommandOutput> {
    let row = find(tx, name)?;
    old_store::close(tx, name, row.id)?;
    let usage = tx.get(&UsageKey(row.id))?.unwrap_or_default();
    if usage.files > 0 || usage.versions > 0 || usage.uploads > 0 {
        return Err(Refusal::BucketNotEmpty(name.clone()).into());
    }
    snapshot::check_none(tx, name, &row)?;
    if row.forked {
        fork::end(tx, name, row.id)?;
    }
    let owner = tx.get(&TenantKey(row.tenant))?.unwrap_or_default();
    tx.delete(&BucketKey(name));
    tx.delete(&BucketOfTenantKey { tenant: row.tenant, name: name.clone() });
    notify::subscribe(tx, name, &row, &[])?;
    past::close(tx, row.id)?;
    tx.delete(&UsageKey(row.id));
    setting::delete_all(tx, row.id)?;
    set_bindings(tx, row.id, Vec::new())?;
    tx.put(&TenantKey(row.tenant), &TenantRow { buckets: owner.buckets.saturating_sub(1) });
    tx.totals(|totals| totals.buckets = totals.buckets.saturating_sub(1))?;
    Ok(CommandOutput::Nothing)
}

/// Configures a bucket. A setting at its default has no row.
pub(super) fn set(tx: &mut Tx<'_>, name: &BucketName, change: &BucketChange) -> ApplyResult<CommandOutput> {
    change.check()?;
    let row = find(tx, name)?;
    let before = tx.get(&QuotaKey(row.id))?.unwrap_or_default();
    if let Some(seen) = &change.seen {
        let public = tx.get(&PublicKey(row.id))?.unwrap_or_default();
        let tags = tx.view().setting(row.id)?;
        let history_ms = tx.expect(&HorizonKey(row.id))?.window_ms;
        if **seen != (ExpectedSettings { quota: before, public, tags, history_ms }) {
            return Err(Refusal::BucketChanged(name.clone()).into());
        }
    }
    set_versioning(tx, name, row, change)?;
    if let Some(window_ms) = change.history_ms {
        past::set_window(tx, row.id, window_ms)?;
    }
    set_row(tx, &QuotaKey(row.id), &change.quota(before));
    let shared = tx.get(&SharingKey(row.id))?.unwrap_or_default();
    let sharing = change.sharing(shared);
    if sharing != shared {
        set_row(tx, &SharingKey(row.id), &sharing);
        note_rules(tx, name)?;
    }
    if change.owner_enforced.is_some() {
        acl::switch_off(tx, &row)?;
    }
    if let Some(public) = &change.public {
        if !public.is_empty() && sharing.block.is_some_and(|block| block.block_policy) {
            return Err(SettingsError::PublicBlocked.into());
        }
        set_row(tx, &PublicKey(row.id), public);
    }
    if let Some(key) = &change.encrypts {
        set_row(tx, &EncryptionKey(row.id), &key.clone().unwrap_or_default());
    }
    // Notifications need the history as this change leaves it.
    let row = find(tx, name)?;
    for value in change.settings() {
        setting::store(tx, name, &row, &value)?;
    }
    if change.history_ms == Some(0) {
        notify::check_history(tx, name)?;
    }
    Ok(CommandOutput::Nothing)
}

/// Sets or removes a bucket's policy. A policy that does not parse, or that its public access block refuses, is never stored.
pub(super) fn set_policy(tx: &mut Tx<'_>, name: &BucketName, policy: Option<&str>) -> ApplyResult<CommandOutput> {
    let row = find(tx, name)?;
    let text = policy.unwrap_or_default().to_owned();
    let (has_identities, mut bindings) = (tx.all_have_level(cairn_common::iam::LEVEL)?, Vec::new());
    if policy.is_some() {
        let kind = if has_identities { PolicyKind::Bucket(name) } else { PolicyKind::ReleasedBucket(name) };
        let parsed = Policy::parse_as(&text, kind)?;
        let block = tx.get(&SharingKey(row.id))?.unwrap_or_default().block;
        if parsed.is_public() && block.is_some_and(|block| block.block_policy) {
            return Err(PolicyError::Public.into());
        }
        if has_identities {
            bindings = iam::bind(tx, &parsed, false)?;
        }
    }
    set_bindings(tx, row.id, bindings)?;
    set_row(tx, &PolicyKey(row.id), &PolicyRow { text });
    note_rules(tx, name)?;
    Ok(CommandOutput::Nothing)
}

/// Only deletes a row that exists: earlier releases wrote no such deletion.
fn set_bindings(tx: &mut Tx<'_>, bucket: BucketId, bindings: Bindings) -> Result<(), StoreError> {
    if !bindings.is_empty() || tx.get(&BindingsKey(bucket))?.is_some() {
        set_row(tx, &BindingsKey(bucket), &Extensible(bindings));
    }
    Ok(())
}

/// Records that a bucket's permissions changed: earlier authorizations become stale.
pub(super) fn note_rules(tx: &mut Tx<'_>, name: &BucketName) -> ApplyResult<()> {
    let row = find(tx, name)?;
    tx.put(&BucketKey(name), &BucketRow { ruled: tx.stamp(), ..row });
    Ok(())
}

/// Switches versioning, Object Lock, encryption and history. The first two cannot be switched off: a bucket that kept
/// versions must continue to show them.
fn set_versioning(tx: &mut Tx<'_>, name: &BucketName, row: BucketRow, change: &BucketChange) -> ApplyResult<()> {
    let versioning = change.versioning.unwrap_or(row.versioning);
    let lock = change.lock.or(row.lock);
    if versioning == Versioning::Off && row.versioning != Versioning::Off {
        return Err(Refusal::Invalid("versioning can be suspended, not switched off".to_owned()).into());
    }
    if lock.is_some() && versioning != Versioning::Enabled {
        return Err(Refusal::LockNeedsVersions.into());
    }
    let encrypts = change.encrypts.as_ref().map_or(row.encrypts, Option::is_some);
    let past = HistoryPolicy { all: change.history_ms.map_or(row.past.all, |ms| ms > 0), ..row.past };
    let new = BucketRow { versioning, lock, encrypts, past, ..row };
    if new != row {
        tx.put(&BucketKey(name), &new);
    }
    Ok(())
}

/// Stores a setting; a default value has no row.
pub(super) fn set_row<K: RowKey>(tx: &mut Tx<'_>, key: &K, row: &K::Row)
where
    K::Row: Default + PartialEq,
{
    if *row == K::Row::default() { tx.delete(key) } else { tx.put(key, row) }
}

/// Looks up a bucket by name, if the command was authorized under the bucket's current rules.
pub(super) fn find(tx: &Tx<'_>, name: &BucketName) -> ApplyResult<BucketRow> {
    let row = tx.get(&BucketKey(name))?.ok_or_else(|| Refusal::NoSuchBucket(name.clone()))?;
    tx.check_judged(row.ruled)?;
    Ok(row)
}

pub(super) fn check_replicas(replicas: u8) -> Result<(), Refusal> {
    if (1..=REPLICAS_MAX).contains(&replicas) {
        Ok(())
    } else {
        Err(Refusal::Invalid(format!("{replicas} copies: 1 to {REPLICAS_MAX} are possible")))
    }
}

/// By how much the counters of a bucket change.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct UsageChange {
    pub(super) files: i64,
    pub(super) bytes: i64,
    pub(super) uploads: i64,
    pub(super) pending_bytes: i64,
    pub(super) versions: i64,
    pub(super) version_bytes: i64,
    pub(super) past_files: i64,
    pub(super) past_bytes: i64,
    pub(super) past_inline_bytes: i64,
}

impl UsageChange {
    /// Bytes that a quota counts.
    fn all_bytes(self) -> i64 {
        self.bytes + self.pending_bytes + self.version_bytes
    }

    /// Files that a quota counts.
    fn all_files(self) -> i64 {
        self.files + self.versions
    }
}

/// Updates a bucket's counters for a change that grows it, if its quota allows. Anything that the same command removes
/// must be counted first.
pub(super) fn grow(tx: &mut Tx<'_>, bucket: BucketId, change: UsageChange) -> ApplyResult<()> {
    if change.all_bytes() > 0 || change.all_files() > 0 {
        let quota = tx.get(&QuotaKey(bucket))?.unwrap_or_default();
        if quota != Quota::default() {
            check_quota(quota, tx.get(&UsageKey(bucket))?.unwrap_or_default(), bucket, change)?;
        }
    }
    Ok(count(tx, bucket, change)?)
}

fn check_quota(quota: Quota, usage: Usage, bucket: BucketId, change: UsageChange) -> Result<(), Refusal> {
    let (more_bytes, more_files) = (change.all_bytes(), change.all_files());
    let bytes = usage.bytes.saturating_add(usage.pending_bytes).saturating_add(usage.version_bytes);
    let bytes = bytes.saturating_add_signed(more_bytes);
    let files = usage.files.saturating_add(usage.versions).saturating_add_signed(more_files);
    match quota {
        Quota { bytes: Some(limit), .. } if more_bytes > 0 && bytes > limit => {
            Err(Refusal::QuotaBytes { bucket, limit })
        }
        Quota { files: Some(limit), .. } if more_files > 0 && files > limit => {
            Err(Refusal::QuotaFiles { bucket, limit })
        }
        _ => Ok(()),
    }
}

/// Changes the counters of a bucket, ignoring its quota. A deleted bucket has none. A counter never falls below zero:
/// that would be a broken invariant, which [`check()`](super::check()) finds, and no reason to stop every master.
pub(super) fn count(tx: &mut Tx<'_>, bucket: BucketId, change: UsageChange) -> Result<(), StoreError> {
    let Some(usage) = tx.get(&UsageKey(bucket))? else { return Ok(()) };
    let usage = Usage {
        files: usage.files.saturating_add_signed(change.files),
        bytes: usage.bytes.saturating_add_signed(change.bytes),
        uploads: usage.uploads.saturating_add_signed(change.uploads),
        pending_bytes: usage.pending_bytes.saturating_add_signed(change.pending_bytes),
        versions: usage.versions.saturating_add_signed(change.versions),
        version_bytes: usage.version_bytes.saturating_add_signed(change.version_bytes),
        past_files: usage.past_files.saturating_add_signed(change.past_files),
        past_bytes: usage.past_bytes.saturating_add_signed(change.past_bytes),
        past_inline_bytes: usage.past_inline_bytes.saturating_add_signed(change.past_inline_bytes),
    };
    tx.put(&UsageKey(bucket), &usage);
    if change.past_files > 0 { past::schedule_trim(tx, bucket, &usage) } else { Ok(()) }
}

/// A size as a change of a counter.
pub(super) fn signed(bytes: u64) -> i64 {
    i64::try_from(bytes).expect("files are far below 8 EiB")
}

/// New files must be encrypted if the bucket requires it. Files from before that setting are not affected.
pub(super) fn check_encryption(row: &BucketRow, name: &BucketName, attributes: &Attributes) -> Result<(), Refusal> {
    if row.encrypts && attributes.encryption.is_none() { Err(Refusal::MustEncrypt(name.clone())) } else { Ok(()) }
}
