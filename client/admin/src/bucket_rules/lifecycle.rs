//! What expires, and what is locked.

use crate::{AdminError, moment};
use cairn_common::bucket::Tags;
use cairn_common::lifecycle::{Expiration, LifecycleFilter, LifecycleRule, NoncurrentExpiration, ScopeForm};
use cairn_common::version::{DefaultRetention, ObjectLock, Period, RetentionMode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// A lifecycle rule. It is for the files that meet all of its conditions.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "LifecycleRule")]
pub struct LifecycleRecord {
    /// Its name, unique in its bucket.
    pub id: String,
    /// Whether it is kept and not applied.
    #[serde(default)]
    pub disabled: bool,
    /// Keys that begin with this.
    #[serde(default)]
    pub prefix: String,
    /// Files with all of these tags.
    #[serde(default)]
    pub tags: Tags,
    /// Files larger than this, in bytes.
    pub larger_than: Option<u64>,
    /// Files smaller than this, in bytes.
    pub smaller_than: Option<u64>,
    /// Files are deleted so many days after they were stored.
    pub expire_days: Option<u32>,
    /// Or from this midnight UTC on, such as 2030-01-01T00:00:00Z.
    pub expire_date: Option<String>,
    /// Or only delete markers that have no versions left are removed.
    #[serde(default)]
    pub expire_delete_markers: bool,
    /// Versions are removed so many days after they were replaced.
    pub noncurrent_days: Option<u32>,
    /// But for so many of the newest.
    #[serde(default)]
    pub noncurrent_keep: u32,
    /// Unfinished uploads are aborted after so many days.
    pub abort_uploads_days: Option<u32>,
}

impl From<LifecycleRule> for LifecycleRecord {
    fn from(rule: LifecycleRule) -> LifecycleRecord {
        let LifecycleFilter { prefix, tags, larger_than, smaller_than, .. } = rule.scope;
        LifecycleRecord {
            id: rule.id,
            disabled: !rule.enabled,
            prefix,
            tags,
            larger_than,
            smaller_than,
            expire_days: if let Some(Expiration::Days(days)) = rule.expire { Some(days) } else { None },
            expire_date: if let Some(Expiration::Date(ms)) = rule.expire { Some(moment(ms)) } else { None },
            expire_delete_markers: rule.expire == Some(Expiration::LonelyMarks),
            noncurrent_days: rule.noncurrent.map(|noncurrent| noncurrent.days),
            noncurrent_keep: rule.noncurrent.map_or(0, |noncurrent| noncurrent.keep),
            abort_uploads_days: rule.abort_uploads_days,
        }
    }
}

impl TryFrom<LifecycleRecord> for LifecycleRule {
    type Error = AdminError;

    fn try_from(record: LifecycleRecord) -> Result<LifecycleRule, AdminError> {
        let wrong = |reason: &str| AdminError::invalid(format!("lifecycle rule {:?}: {reason}", record.id));
        let expire = match (record.expire_days, &record.expire_date, record.expire_delete_markers) {
            (None, None, false) => None,
            (Some(days), None, false) => Some(Expiration::Days(days)),
            (None, None, true) => Some(Expiration::LonelyMarks),
            (None, Some(date), false) => {
                let time = OffsetDateTime::parse(date, &Rfc3339).ok();
                let ms = time.and_then(|time| u64::try_from(time.unix_timestamp() * 1000).ok());
                Some(Expiration::Date(ms.ok_or_else(|| wrong("expire_date is written as 2030-01-01T00:00:00Z"))?))
            }
            _ => return Err(wrong("it has only one of expire_days, expire_date and expire_delete_markers")),
        };
        if record.noncurrent_days.is_none() && record.noncurrent_keep > 0 {
            return Err(wrong("noncurrent_keep needs noncurrent_days"));
        }
        let LifecycleRecord { id, prefix, tags, larger_than, smaller_than, noncurrent_keep: keep, .. } = record;
        let conditions = tags.len() + usize::from(!prefix.is_empty()) + larger_than.iter().chain(&smaller_than).count();
        let form = if conditions > 1 { ScopeForm::And } else { ScopeForm::Filter };
        Ok(LifecycleRule {
            id,
            enabled: !record.disabled,
            scope: LifecycleFilter { form, prefix, tags, larger_than, smaller_than },
            expire,
            noncurrent: record.noncurrent_days.map(|days| NoncurrentExpiration { days, keep }),
            abort_uploads_days: record.abort_uploads_days,
        })
    }
}

/// Object Lock, with the retention that new versions get if their writer names none.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ObjectLock")]
pub struct ObjectLockRecord {
    /// `null`: new versions get no retention.
    pub mode: Option<LockMode>,
    /// For so many days.
    pub days: Option<u32>,
    /// Or for so many years.
    pub years: Option<u32>,
}

/// governance: an administrator of the bucket can lift it. compliance: nobody can.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[expect(missing_docs, reason = "with comments on its variants, the schema would be a oneOf and no enum")]
pub enum LockMode {
    Governance,
    Compliance,
}

impl From<ObjectLock> for ObjectLockRecord {
    fn from(lock: ObjectLock) -> ObjectLockRecord {
        let Some(DefaultRetention { mode, period }) = lock.default else { return ObjectLockRecord::default() };
        let mode = Some(if mode == RetentionMode::Governance { LockMode::Governance } else { LockMode::Compliance });
        match period {
            Period::Days(days) => ObjectLockRecord { mode, days: Some(days), years: None },
            Period::Years(years) => ObjectLockRecord { mode, days: None, years: Some(years) },
        }
    }
}

impl TryFrom<ObjectLockRecord> for ObjectLock {
    type Error = AdminError;

    fn try_from(ObjectLockRecord { mode, days, years }: ObjectLockRecord) -> Result<ObjectLock, AdminError> {
        let (mode, period) = match (mode, days, years) {
            (None, None, None) => return Ok(ObjectLock::default()),
            (Some(mode), Some(days), None) => (mode, Period::Days(days)),
            (Some(mode), None, Some(years)) => (mode, Period::Years(years)),
            _ => return Err(AdminError::invalid("object_lock has a mode with days or with years, or none of them")),
        };
        let mode = if mode == LockMode::Governance { RetentionMode::Governance } else { RetentionMode::Compliance };
        Ok(ObjectLock { default: Some(DefaultRetention { mode, period }) })
    }
}
