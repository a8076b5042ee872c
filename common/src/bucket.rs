//! Bucket configuration, and the tags of buckets and files.
//!
//! Each setting is stored separately, because each has different readers: every write reads the quota, anonymous requests
//! the public prefixes, and cost accounting tools the tags.

use crate::cors::{CorsError, CorsRule, check_cors};
use crate::encryption::GatewayKey;
use crate::lifecycle::{LifecycleError, LifecycleRule, check_rules};
use crate::limits::{
    BUCKET_TAGS_MAX, FILE_TAGS_MAX, HISTORY_MAX_MS, KEY_MAX_BYTES, PUBLIC_PREFIXES_MAX, TAG_NAME_MAX_CHARS,
    TAG_VALUE_MAX_CHARS,
};
use crate::notify::{NotificationRule, NotifyError, check_notifications};
pub use crate::old_names::bucket::*;
use crate::version::{ObjectLock, Versioning};
use crate::website::{Website, WebsiteError};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Tags: names and values that mean nothing to Cairn.
pub type Tags = BTreeMap<String, String>;

/// How a bucket is configured.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BucketSettings {
    /// How much it may hold.
    pub quota: Quota,
    /// Publicly readable files: those below these prefixes, which end at a `/` like those of grants. `""`: all.
    pub public: Vec<String>,
    /// Its tags.
    pub tags: Tags,
    /// Whether it keeps noncurrent versions.
    pub versioning: Versioning,
    /// Whether its versions can be locked.
    pub lock: Option<ObjectLock>,
    /// Its lifecycle rules.
    pub lifecycle: Vec<LifecycleRule>,
    /// Which scripts browsers let at it.
    pub cors: Vec<CorsRule>,
    /// What it shows as a website.
    pub website: Option<Website>,
    /// Its public access block.
    pub public_access_block: Option<PublicAccessBlock>,
    /// Whether it was said that its owner owns what is in it, as is the case anyway.
    pub owner_enforced: bool,
    /// What everything is encrypted under that is stored in it, unless it comes with another wish; `None`: nothing is encrypted without one.
    pub encrypts: Option<GatewayKey>,
    /// For how long it can be read as it was, in milliseconds; zero: not at all.
    pub history_ms: u64,
    /// Its event notification rules.
    pub notifications: Vec<NotificationRule>,
}

/// A bucket's public access block, as in S3.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PublicAccessBlock {
    /// No public ACL can be given.
    pub block_acls: bool,
    /// Public ACLs do not count.
    pub ignore_acls: bool,
    /// It cannot be configured to allow more public access.
    pub block_policy: bool,
    /// Only its tenant has access, whatever is configured.
    pub restrict: bool,
}

/// What is said about whom a bucket is shown to, beside its public prefixes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PublicAccess {
    /// What is blocked.
    pub block: Option<PublicAccessBlock>,
    /// Whether ownership was configured.
    pub owner_enforced: bool,
}

/// How much a bucket may hold. All versions of its files count, and what open uploads have sent so far, so a started upload has
/// its space, and two writers can never both get the last of it. Lowering a quota below current usage removes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Quota {
    /// Bytes of files and open uploads; `None`: any number.
    pub bytes: Option<u64>,
    /// Files; `None`: any number.
    pub files: Option<u64>,
}

/// New settings of a bucket; `None`: as it was.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BucketChange {
    /// How many bytes it may hold; `Some(None)`: any number.
    pub quota_bytes: Option<Option<u64>>,
    /// How many files it may hold; `Some(None)`: any number.
    pub quota_files: Option<Option<u64>>,
    /// Publicly readable prefixes.
    pub public: Option<Vec<String>>,
    /// All of its tags.
    pub tags: Option<Tags>,
    /// Whether it keeps noncurrent versions; never off again.
    pub versioning: Option<Versioning>,
    /// Enables Object Lock, permanently. Only for a versioned bucket.
    pub lock: Option<ObjectLock>,
    /// All of its lifecycle rules.
    pub lifecycle: Option<Vec<LifecycleRule>>,
    /// Which scripts browsers let at it, all rules.
    pub cors: Option<Vec<CorsRule>>,
    /// What it shows as a website; `Some(None)`: nothing.
    pub website: Option<Option<Website>>,
    /// Its public access block; `Some(None)`: none.
    pub public_access_block: Option<Option<PublicAccessBlock>>,
    /// Whether it says that its owner owns what is in it.
    pub owner_enforced: Option<bool>,
    /// The key that encrypts everything stored in it from now on; `Some(None)`: none. Existing files do not change.
    pub encrypts: Option<Option<GatewayKey>>,
    /// How long its history is kept, in milliseconds; zero: not at all, and the existing history is released.
    pub history_ms: Option<u64>,
    /// All of its notification rules from now on. Events are read from its history, so it must have one.
    pub notifications: Option<Vec<NotificationRule>>,
    /// What must still be so; else nothing is changed.
    pub seen: Option<Box<ExpectedSettings>>,
}

/// Settings that a change expects the bucket to have: compare-and-set.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ExpectedSettings {
    /// How much it may hold.
    pub quota: Quota,
    /// Publicly readable prefixes.
    pub public: Vec<String>,
    /// Its tags.
    pub tags: Tags,
    /// For how long it can be read as it was, in milliseconds.
    pub history_ms: u64,
}

/// Settings beyond what may be stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum SettingsError {
    /// Too many tags.
    #[error("{given} tags are too many; at most {max} are kept")]
    TagCount {
        /// How many.
        given: u32,
        /// How many there may be.
        max: u32,
    },
    /// The name of a tag is empty or too long.
    #[error("the name of a tag has 1 to {TAG_NAME_MAX_CHARS} characters")]
    TagName,
    /// The value of a tag is too long.
    #[error("the value of a tag has at most {TAG_VALUE_MAX_CHARS} characters")]
    TagValue,
    /// Too many public prefixes.
    #[error("{given} public prefixes are too many; at most {PUBLIC_PREFIXES_MAX} are kept")]
    PublicCount {
        /// How many.
        given: u32,
    },
    /// A public prefix that no key can have.
    #[error("a public prefix has at most {KEY_MAX_BYTES} bytes")]
    PublicLength,
    /// A retention of no time, or of too much.
    #[error("a default retention is from one day to a hundred years")]
    LockPeriod,
    /// Rules that cannot be kept.
    #[error(transparent)]
    Lifecycle(#[from] LifecycleError),
    /// Rules for cross-origin access that cannot be kept.
    #[error(transparent)]
    Cors(#[from] CorsError),
    /// A website that cannot be kept.
    #[error(transparent)]
    Website(#[from] WebsiteError),
    /// More history than can be kept.
    #[error("the history of a bucket goes back for {} days at most", HISTORY_MAX_MS / 86_400_000)]
    HistoryLength,
    /// Public prefixes of a bucket that blocks them.
    #[error("the bucket's public access block lets nothing be made public")]
    PublicBlocked,
    /// Notifications that cannot be kept.
    #[error(transparent)]
    Notify(#[from] NotifyError),
}

impl BucketChange {
    /// The quota that follows on `before`.
    pub fn quota(&self, before: Quota) -> Quota {
        Quota { bytes: self.quota_bytes.unwrap_or(before.bytes), files: self.quota_files.unwrap_or(before.files) }
    }

    /// What is said about sharing that follows on `before`.
    pub fn sharing(&self, before: PublicAccess) -> PublicAccess {
        PublicAccess {
            block: self.public_access_block.unwrap_or(before.block),
            owner_enforced: self.owner_enforced.unwrap_or(before.owner_enforced),
        }
    }

    /// The first broken limit, if any.
    pub fn check(&self) -> Result<(), SettingsError> {
        if let Some(public) = &self.public {
            if public.len() > PUBLIC_PREFIXES_MAX {
                return Err(SettingsError::PublicCount { given: count(public.len()) });
            }
            if public.iter().any(|prefix| prefix.len() > KEY_MAX_BYTES) {
                return Err(SettingsError::PublicLength);
            }
        }
        if self.history_ms.is_some_and(|ms| ms > HISTORY_MAX_MS) {
            return Err(SettingsError::HistoryLength);
        }
        check_cors(self.cors.as_deref().unwrap_or_default())?;
        check_notifications(self.notifications.as_deref().unwrap_or_default())?;
        self.website.iter().flatten().try_for_each(Website::check)?;
        check_rules(self.lifecycle.as_deref().unwrap_or_default())?;
        let period = self.lock.and_then(|lock| lock.default).map(|default| default.period);
        if period.is_some_and(|period| period.days().is_none()) {
            return Err(SettingsError::LockPeriod);
        }
        self.tags.as_ref().map_or(Ok(()), check_bucket_tags)
    }
}

/// The first limit that the tags of a file break, if any.
pub fn check_file_tags(tags: &Tags) -> Result<(), SettingsError> {
    check_tags(tags, FILE_TAGS_MAX)
}

/// The first limit that the tags of a bucket break, if any.
pub fn check_bucket_tags(tags: &Tags) -> Result<(), SettingsError> {
    check_tags(tags, BUCKET_TAGS_MAX)
}

fn check_tags(tags: &Tags, max: u32) -> Result<(), SettingsError> {
    let given = count(tags.len());
    if given > max {
        return Err(SettingsError::TagCount { given, max });
    }
    for (name, value) in tags {
        if !(1..=TAG_NAME_MAX_CHARS).contains(&name.chars().count()) {
            return Err(SettingsError::TagName);
        }
        if value.chars().count() > TAG_VALUE_MAX_CHARS {
            return Err(SettingsError::TagValue);
        }
    }
    Ok(())
}

fn count(length: usize) -> u32 {
    u32::try_from(length).unwrap_or(u32::MAX)
}

/// Whether `key` is under `prefix`, by component: `a/b` covers `a/b` and `a/b/…`, not `a/bc`.
pub fn covers(prefix: &str, key: &str) -> bool {
    prefix.is_empty()
        || key
            .strip_prefix(prefix)
            .is_some_and(|rest| rest.is_empty() || prefix.ends_with('/') || rest.starts_with('/'))
}

/// Whether every key that starts with `start` is under `prefix`: `a` covers all that starts with `a/`, but not with `a`, for `ab` does.
pub fn covers_all(prefix: &str, start: &str) -> bool {
    covers(prefix, start) && (start != prefix || prefix.is_empty() || prefix.ends_with('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_cover_by_component() {
        for (prefix, key) in [("", "a"), ("a", "a"), ("a", "a/b"), ("a/", "a/"), ("a/", "a/b"), ("a/b", "a/b/c")] {
            assert!(covers(prefix, key), "{prefix} {key}");
        }
        for (prefix, key) in [("a", "ab"), ("a/", "a"), ("a/b", "a/bc"), ("A", "a"), ("b", "a/b")] {
            assert!(!covers(prefix, key), "{prefix} {key}");
        }
    }

    #[test]
    fn a_prefix_covers_all_that_starts_alike_only_behind_its_slash() {
        for (prefix, start) in [("", ""), ("", "a"), ("a", "a/"), ("a", "a/b"), ("a/", "a/"), ("a/b", "a/b/")] {
            assert!(covers_all(prefix, start), "{prefix} {start}");
        }
        for (prefix, start) in [("a", "a"), ("a", ""), ("a", "a-b/"), ("a/b", "a/b"), ("a/", "a")] {
            assert!(!covers_all(prefix, start), "{prefix} {start}");
        }
    }

    #[test]
    fn settings_are_bounded() {
        let tags = |count: u32, name: usize, value: usize| -> Tags {
            (0..count).map(|n| (format!("{n:0name$}"), "é".repeat(value))).collect()
        };
        assert_eq!(check_file_tags(&tags(FILE_TAGS_MAX, TAG_NAME_MAX_CHARS, TAG_VALUE_MAX_CHARS)), Ok(()));
        let given = FILE_TAGS_MAX + 1;
        assert_eq!(check_file_tags(&tags(given, 3, 0)), Err(SettingsError::TagCount { given, max: FILE_TAGS_MAX }));
        assert_eq!(check_file_tags(&tags(1, TAG_NAME_MAX_CHARS + 1, 0)), Err(SettingsError::TagName));
        assert_eq!(check_file_tags(&tags(1, 1, TAG_VALUE_MAX_CHARS + 1)), Err(SettingsError::TagValue));
        assert_eq!(check_file_tags(&Tags::from([(String::new(), String::new())])), Err(SettingsError::TagName));
        let bucket = |tags| BucketChange { tags: Some(tags), ..BucketChange::default() }.check();
        assert_eq!(bucket(tags(BUCKET_TAGS_MAX, 3, 1)), Ok(()));
        assert!(bucket(tags(BUCKET_TAGS_MAX + 1, 3, 1)).is_err());
        let public = |count: usize, length: usize| {
            BucketChange { public: Some(vec!["x".repeat(length); count]), ..BucketChange::default() }.check()
        };
        assert_eq!(public(PUBLIC_PREFIXES_MAX, KEY_MAX_BYTES), Ok(()));
        assert!(public(PUBLIC_PREFIXES_MAX + 1, 1).is_err() && public(1, KEY_MAX_BYTES + 1).is_err());
    }
}
