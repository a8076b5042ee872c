//! The [settings of a bucket](cairn_common::bucket_setting), one at a time.
//!
//! The one command needs feature level 4, and the one request masters that know it. Where either is refused, nothing was done, and the
//! commands and requests of earlier releases are used. Only this file knows those.

use crate::client::Client;
use crate::error::Error;
use cairn_common::bucket::BucketChange;
use cairn_common::bucket_setting::{BucketSetting, SettingKind, SettingValue};
use cairn_common::name::BucketName;
use cairn_common::wire::Extensible;
use cairn_common::wire::bucket_setting::{GetSetting, SetSetting};
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{MasterError, call};

impl Client {
    /// One setting of a bucket, such as `Vec<CorsRule>`; its default if the bucket does not have it. Linearizable (P2).
    ///
    /// A key without the right to read it gets an error of kind `Denied`, or from masters of 0.2.0 the default.
    pub async fn bucket_setting<S: BucketSetting>(&self, bucket: &BucketName) -> Result<S, Error> {
        let get = GetSetting { bucket: bucket.clone(), kind: S::KIND };
        let value = match self.call(call::BucketSetting(Extensible(get))).await {
            Err(error) if error.is_unknown_request() => self.earlier_setting(bucket, S::KIND).await?,
            value => Some(value?),
        };
        let Some(value) = value else { return Ok(S::default()) };
        Ok(S::from_value(value).ok_or_else(MasterError::wrong_reply)?)
    }

    /// Replaces one setting of a bucket; its default removes it. Durable on return, and in force at every gateway within a second.
    ///
    /// A setting that is new in a release is refused, as `Invalid`, until the upgrade to that release is finished.
    pub async fn set_bucket_setting(&self, bucket: &BucketName, value: impl Into<SettingValue>) -> Result<(), Error> {
        let set = SetSetting { bucket: bucket.clone(), value: value.into() };
        let refusal = match self.write(Command::SetBucketSetting(Extensible(set.clone()))).await {
            Ok(_) => return Ok(()),
            Err(refusal @ MasterError::Refused(Refusal::Unsupported(_))) => refusal,
            Err(error) if error.is_unknown_request() => {
                let reason = "the masters run an earlier release, which does not have this setting: upgrade them first";
                Refusal::Unsupported(reason.to_owned()).into()
            }
            Err(error) => return Err(error.into()),
        };
        self.write(earlier_command(set).ok_or(refusal)?).await?;
        Ok(())
    }

    /// A setting by the requests of 0.2.0; `None`: that release does not have it.
    async fn earlier_setting(&self, bucket: &BucketName, kind: SettingKind) -> Result<Option<SettingValue>, Error> {
        Ok(Some(match kind {
            // A gateway may not look at a whole bucket for itself.
            SettingKind::Cors if self.is_node_itself() => self.cors(bucket).await?.into(),
            SettingKind::Lifecycle if self.is_node_itself() => self.lifecycle(bucket).await?.into(),
            SettingKind::Cors => self.bucket(bucket).await?.settings.cors.into(),
            SettingKind::Lifecycle => self.bucket(bucket).await?.settings.lifecycle.into(),
            SettingKind::Tags => self.bucket(bucket).await?.settings.tags.into(),
            SettingKind::Website => self.bucket(bucket).await?.settings.website.into(),
            SettingKind::Notifications => self.bucket(bucket).await?.settings.notifications.into(),
            SettingKind::Logging => self.logging(bucket).await?.0.map(|logged| logged.logging).into(),
            _ => return Ok(None),
        }))
    }
}

/// The command of 0.2.0 that does the same; `None`: that release does not have the setting.
fn earlier_command(SetSetting { bucket, value }: SetSetting) -> Option<Command> {
    let mut change = BucketChange::default();
    match value {
        SettingValue::Tags(tags) => change.tags = Some(tags),
        SettingValue::Lifecycle(rules) => change.lifecycle = Some(rules),
        SettingValue::Cors(rules) => change.cors = Some(rules),
        SettingValue::Website(website) => change.website = Some(website),
        SettingValue::Notifications(rules) => change.notifications = Some(rules),
        SettingValue::Logging(logging) => return Some(Command::SetLogging { bucket, logging }),
        _ => return None,
    }
    Some(Command::SetBucket { name: bucket, change })
}
