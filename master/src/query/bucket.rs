//! Buckets.

use super::QueryError;
use crate::state::MembershipIndex;
use crate::store::key::{
    BindingsKey, BucketAclKey, BucketKey, BucketOfTenantKey, BucketRow, EncryptionKey, HorizonKey, PolicyKey,
    PublicKey, QuotaKey, RowKey as _, SettingKey, SharingKey, UsageKey, decode_row,
};
use crate::store::{KeyRange, MetaView, ScanDirection, StoreError, Table};
use cairn_common::bucket::BucketSettings;
use cairn_common::bucket_setting::{BucketSetting, SettingKind, SettingValue};
use cairn_common::encryption::GatewayKey;
use cairn_common::ids::{BucketId, TenantId};
use cairn_common::limits::{BUCKETS_PAGE_BYTES, BUCKETS_PAGE_MAX};
use cairn_common::logging::{BucketLogging, LoggedBucket};
use cairn_common::name::BucketName;
use cairn_common::policy::{
    AccessLists, Acl, Action, Bindings, Context, ObjectOwnership, Policy, Principal, Resource, Rules, Scope, authorize,
};
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{BucketAccess, BucketInfo, BucketsPage, Caller};
use std::sync::Arc;

/// What is known about a bucket.
pub fn bucket(view: &dyn MetaView, members: &MembershipIndex, name: &BucketName) -> Result<BucketInfo, QueryError> {
    let row = find(view, name)?;
    Ok(info(view, members, name, row)?)
}

/// Buckets of a tenant after a name, by name, without their rules (lifecycle, cross-origin access, notifications) and
/// websites: as many as fit in one response.
pub fn buckets(
    view: &dyn MetaView,
    members: &MembershipIndex,
    tenant: TenantId,
    after: Option<&BucketName>,
) -> Result<BucketsPage, QueryError> {
    let mut buckets: Vec<BucketInfo> = Vec::new();
    let mut bytes = 0;
    let mut range = KeyRange::prefix(BucketOfTenantKey::of(tenant));
    if let Some(name) = after {
        range.start = BucketOfTenantKey { tenant, name: name.clone() }.encode().into_vec();
        // The first key after that one, whatever it is.
        range.start.push(0);
    }
    let mut cursor = view.scan(Table::System, range, ScanDirection::Forward)?;
    while let Some((BucketOfTenantKey { name, .. }, _)) = decode_row(&*cursor)? {
        if buckets.len() >= BUCKETS_PAGE_MAX || bytes >= BUCKETS_PAGE_BYTES {
            let next = buckets.last().map(|bucket| bucket.name.clone());
            return Ok(BucketsPage { buckets, next });
        }
        let row = view.expect_row(&BucketKey(&name))?;
        let mut bucket = info(view, members, &name, row)?;
        // The rules of many buckets would not fit in one response.
        bucket.settings.notifications = Vec::new();
        (bucket.settings.lifecycle, bucket.settings.cors, bucket.settings.website) = (Vec::new(), Vec::new(), None);
        bytes += weight(&bucket.settings);
        buckets.push(bucket);
        cursor.advance()?;
    }
    Ok(BucketsPage { buckets, next: None })
}

/// The size of the variable-length settings of a listed bucket, in bytes.
fn weight(settings: &BucketSettings) -> usize {
    let tags: usize = settings.tags.iter().map(|(name, value)| name.len() + value.len()).sum();
    tags + settings.public.iter().map(String::len).sum::<usize>()
}

/// Whether anonymous clients may read this key, whether or not it exists. In a missing bucket, nothing is public.
pub fn is_public(view: &dyn MetaView, bucket: &BucketName, key: &str) -> Result<bool, QueryError> {
    let Some(row) = view.row(&BucketKey(bucket))? else { return Ok(false) };
    let policy = Policy::public(view.row(&PublicKey(row.id))?.unwrap_or_default());
    let restricted = view.row(&SharingKey(row.id))?.unwrap_or_default().block.is_some_and(|block| block.restrict);
    let rules = Rules { owner: row.tenant, policy: Some(Arc::new(policy)), restricted, lists: None };
    let file = Resource { bucket, scope: Scope::Key(key), rules: Some(&rules), acl: None };
    let everybody = Principal::new(Caller::Anonymous);
    Ok(authorize(&everybody, Action::GetObject, &file, &Context::new([])).is_allowed())
}

/// One setting of a bucket that must exist.
pub fn setting(view: &dyn MetaView, name: &BucketName, kind: SettingKind) -> Result<SettingValue, QueryError> {
    Ok(view.setting_value(kind, find(view, name)?.id)?)
}

/// One setting of a bucket; its default if the bucket does not exist.
pub fn setting_or_default<S: BucketSetting>(view: &dyn MetaView, name: &BucketName) -> Result<S, QueryError> {
    let Some(bucket) = view.row(&BucketKey(name))? else { return Ok(S::default()) };
    Ok(view.setting(bucket.id)?)
}

/// A bucket's access log target, if the bucket exists and has one.
pub fn logging(view: &dyn MetaView, name: &BucketName) -> Result<Option<LoggedBucket>, QueryError> {
    let Some(bucket) = view.row(&BucketKey(name))? else { return Ok(None) };
    let logging: Option<BucketLogging> = view.setting(bucket.id)?;
    Ok(logging.map(|logging| LoggedBucket { owner: bucket.tenant, logging }))
}

/// Whether requests for any bucket are logged.
pub fn is_any_logged(view: &dyn MetaView) -> Result<bool, QueryError> {
    let all = SettingKey::all(SettingKind::Logging.row());
    let logged = view.scan(Table::System, KeyRange::prefix(all), ScanDirection::Forward)?;
    Ok(logged.row().is_some())
}

/// The key that a bucket encrypts all new files under, if it exists and does so.
pub fn encrypts(view: &dyn MetaView, name: &BucketName) -> Result<Option<GatewayKey>, QueryError> {
    let Some(row) = view.row(&BucketKey(name))? else { return Ok(None) };
    Ok(encrypts_under(view, &row)?)
}

fn encrypts_under(view: &dyn MetaView, row: &BucketRow) -> Result<Option<GatewayKey>, StoreError> {
    if row.encrypts { Ok(Some(view.row(&EncryptionKey(row.id))?.unwrap_or_default())) } else { Ok(None) }
}

/// A bucket's own access rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketRules {
    /// Its id.
    pub id: BucketId,
    /// Its owner.
    pub tenant: TenantId,
    /// Its policy, as it was given.
    pub policy: Option<String>,
    /// Whom that names.
    pub bindings: Bindings,
    /// Whether public grants are restricted to the owner.
    pub restricted: bool,
    /// Its access control lists, if they count.
    pub lists: Option<AccessLists>,
}

/// A bucket's access rules, if it exists.
pub fn rules(view: &dyn MetaView, name: &BucketName) -> Result<Option<BucketRules>, QueryError> {
    let Some(row) = view.row(&BucketKey(name))? else { return Ok(None) };
    let policy = view.row(&PolicyKey(row.id))?.map(|policy| policy.text);
    let acl = view.row(&BucketAclKey(row.id))?;
    let acl = acl.filter(|acl| acl.ownership != ObjectOwnership::BucketOwnerEnforced);
    let block = match (&policy, &acl) {
        (None, None) => None,
        _ => view.row(&SharingKey(row.id))?.unwrap_or_default().block,
    };
    let restricted = block.is_some_and(|block| block.restrict);
    let ignores_public = restricted || block.is_some_and(|block| block.ignore_acls);
    let lists = acl.map(|row| AccessLists { bucket: row.acl.unwrap_or_else(Acl::private), ignores_public });
    let bindings = if policy.is_some() { view.row(&BindingsKey(row.id))?.unwrap_or_default().0 } else { Vec::new() };
    Ok(Some(BucketRules { id: row.id, tenant: row.tenant, policy, bindings, restricted, lists }))
}

/// A bucket's owner, object ownership and access settings; nothing if it does not exist.
pub fn bucket_access(view: &dyn MetaView, name: &BucketName) -> Result<Option<BucketAccess>, QueryError> {
    let Some(row) = view.row(&BucketKey(name))? else { return Ok(None) };
    let sharing = view.row(&SharingKey(row.id))?.unwrap_or_default();
    let acl = view.row(&BucketAclKey(row.id))?.unwrap_or_default();
    let enforced = ObjectOwnership::BucketOwnerEnforced;
    let ownership =
        if acl.ownership == enforced { sharing.owner_enforced.then_some(enforced) } else { Some(acl.ownership) };
    let acl_of_bucket = acl.acl.unwrap_or_else(Acl::private);
    Ok(Some(BucketAccess { tenant: row.tenant, ownership, acl: acl_of_bucket, block: sharing.block }))
}

/// A bucket, and its policy as it was given.
pub(crate) type BucketPolicy = (BucketId, BucketName, String, Bindings);

/// The policies of a tenant's buckets; `None`: it has more buckets than `most`.
pub fn policies(view: &dyn MetaView, tenant: TenantId, most: usize) -> Result<Option<Vec<BucketPolicy>>, QueryError> {
    let (mut policies, mut looks) = (Vec::new(), 0);
    let mut cursor =
        view.scan(Table::System, KeyRange::prefix(BucketOfTenantKey::of(tenant)), ScanDirection::Forward)?;
    while let Some((BucketOfTenantKey { name, .. }, _)) = decode_row(&*cursor)? {
        looks += 1;
        if looks > most {
            return Ok(None);
        }
        let id = view.expect_row(&BucketKey(&name))?.id;
        if let Some(policy) = view.row(&PolicyKey(id))? {
            policies.push((id, name, policy.text, view.row(&BindingsKey(id))?.unwrap_or_default().0));
        }
        cursor.advance()?;
    }
    Ok(Some(policies))
}

/// The policy of a bucket, as it was given, if it has one.
pub fn policy(view: &dyn MetaView, name: &BucketName) -> Result<Option<String>, QueryError> {
    Ok(view.row(&PolicyKey(find(view, name)?.id))?.map(|policy| policy.text))
}

/// The row of a bucket that must exist.
pub(super) fn find(view: &dyn MetaView, name: &BucketName) -> Result<BucketRow, QueryError> {
    view.row(&BucketKey(name))?.ok_or_else(|| Refusal::NoSuchBucket(name.clone()).into())
}

fn info(
    view: &dyn MetaView,
    members: &MembershipIndex,
    name: &BucketName,
    row: BucketRow,
) -> Result<BucketInfo, StoreError> {
    let sharing = view.row(&SharingKey(row.id))?.unwrap_or_default();
    Ok(BucketInfo {
        name: name.clone(),
        id: row.id,
        tenant: row.tenant,
        created: row.created,
        replicas: members.replicas(row.replicas),
        replicas_follow: row.replicas.is_none(),
        usage: view.row(&UsageKey(row.id))?.unwrap_or_default(),
        settings: BucketSettings {
            quota: view.row(&QuotaKey(row.id))?.unwrap_or_default(),
            public: view.row(&PublicKey(row.id))?.unwrap_or_default(),
            tags: view.setting(row.id)?,
            versioning: row.versioning,
            lock: row.lock,
            cors: view.setting(row.id)?,
            website: view.setting(row.id)?,
            public_access_block: sharing.block,
            owner_enforced: sharing.owner_enforced,
            lifecycle: view.setting(row.id)?,
            encrypts: encrypts_under(view, &row)?,
            history_ms: view.expect_row(&HorizonKey(row.id))?.window_ms,
            notifications: view.setting(row.id)?,
        },
    })
}
