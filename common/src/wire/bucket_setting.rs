//! The command and the request that serve every [bucket setting](crate::bucket_setting).

use super::command::Command;
use crate::bucket_setting::{SettingKind, SettingValue};
use crate::name::BucketName;
use serde::{Deserialize, Serialize};

/// The feature level that brought [`SetSetting`].
const LEVEL: u16 = 4;

/// Replaces one setting of a bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetSetting {
    /// Which bucket.
    pub bucket: BucketName,
    /// The setting from now on; its default removes it.
    pub value: SettingValue,
}

/// Reads one setting of a bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GetSetting {
    /// Which bucket.
    pub bucket: BucketName,
    /// Which setting.
    pub kind: SettingKind,
}

/// The reply to [`GetSetting`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingReply {
    /// The setting; its default if the bucket does not have it.
    pub value: SettingValue,
}

impl SetSetting {
    /// As [`Command::level`].
    pub fn level(&self) -> u16 {
        LEVEL.max(self.value.kind().row().level)
    }
}

impl Command {
    /// The settings that the command gives a bucket, in the form of whichever release it comes.
    pub fn bucket_settings(&self) -> Option<(&BucketName, Vec<SettingValue>)> {
        match self {
            Command::SetBucketSetting(set) => Some((&set.bucket, vec![set.value.clone()])),
            Command::SetBucket { name, change } => Some((name, change.settings().collect())),
            Command::SetLogging { bucket, logging } => Some((bucket, vec![logging.clone().into()])),
            _ => None,
        }
    }
}
