//! The rules of a bucket: those of its settings that S3 has a document for, as JSON.

mod lifecycle;
mod web;

pub use lifecycle::{LifecycleRecord, LockMode, ObjectLockRecord};
pub use web::{CorsRecord, NotificationRecord, RedirectRecord, WebsiteRecord};

use crate::operation::{Changed, Route, nullable, operations};
use crate::{AdminError, Operation};
use cairn_client::{Client, Error};
use cairn_common::bucket::{BucketChange, BucketSettings, PublicAccessBlock};
use cairn_common::encryption::{GatewayKey, KeyName};
use cairn_common::name::BucketName;
use cairn_common::transition::TieredRule;
use cairn_common::version::Versioning;
use cairn_common::wire::master::MasterError;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![GetBucketRules, PatchBucketRules];

const PATH: &str = "buckets/{bucket}/rules";

/// Get the versioning, encryption, lifecycle, CORS, notifications and website of a bucket.
///
/// What the caller may not see looks as if it were not set.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetBucketRules {
    /// Name of the bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
}

impl Operation for GetBucketRules {
    const ROUTE: Route = Route::get(PATH).for_users();
    type Output = BucketRules;

    async fn run(self, client: &Client) -> Result<BucketRules, AdminError> {
        Ok(client.bucket(&self.bucket).await?.settings.into())
    }
}

/// The rules of a bucket.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct BucketRules {
    /// Whether it keeps noncurrent versions.
    pub versioning: VersioningState,
    /// Whether its versions can be locked, and for how long new ones are. `null`: they cannot.
    pub object_lock: Option<ObjectLockRecord>,
    /// Whether everything that is stored in it is encrypted.
    pub encrypt: bool,
    /// The named key that it is encrypted under. `null`: the cluster's, or none.
    pub encryption_key: Option<String>,
    /// What cannot be made public. `null`: no block is set.
    pub public_access_block: Option<BlockRecord>,
    /// What expires.
    pub lifecycle: Vec<LifecycleRecord>,
    /// Which pages of other origins may use it.
    pub cors: Vec<CorsRecord>,
    /// Which events go to which webhook.
    pub notifications: Vec<NotificationRecord>,
    /// What it shows as a website. `null`: nothing.
    pub website: Option<WebsiteRecord>,
}

impl From<BucketSettings> for BucketRules {
    fn from(settings: BucketSettings) -> BucketRules {
        BucketRules {
            versioning: match settings.versioning {
                Versioning::Off => VersioningState::Off,
                Versioning::Enabled => VersioningState::On,
                Versioning::Suspended => VersioningState::Suspended,
            },
            object_lock: settings.lock.map(Into::into),
            encrypt: settings.encrypts.is_some(),
            encryption_key: match settings.encrypts {
                Some(GatewayKey::Named(name)) => Some(name.into()),
                Some(GatewayKey::Cluster) | None => None,
            },
            public_access_block: settings.public_access_block.map(|block| {
                let PublicAccessBlock { block_acls, ignore_acls, block_policy, restrict } = block;
                BlockRecord { block_acls, ignore_acls, block_policy, restrict }
            }),
            lifecycle: settings.lifecycle.into_iter().map(Into::into).collect(),
            cors: settings.cors.into_iter().map(Into::into).collect(),
            notifications: settings.notifications.into_iter().map(Into::into).collect(),
            website: settings.website.map(Into::into),
        }
    }
}

/// Whether a bucket keeps noncurrent versions. Once on, it can only be suspended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[expect(missing_docs, reason = "with comments on its variants, the schema would be a oneOf and no enum")]
pub enum VersioningState {
    Off,
    On,
    Suspended,
}

/// S3's public access block.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "PublicAccessBlock")]
pub struct BlockRecord {
    /// No public ACL can be given.
    pub block_acls: bool,
    /// Public ACLs do not count.
    pub ignore_acls: bool,
    /// No public policy or prefix can be set.
    pub block_policy: bool,
    /// Only its tenant has access, whatever is set.
    pub restrict: bool,
}

/// Change the rules of a bucket, all at once or none.
///
/// A field that is absent stays as it is, and one that is present is replaced whole.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "lifecycle": [{ "id": "tmp", "prefix": "tmp/", "expire_days": 30 }] }))]
pub struct PatchBucketRules {
    /// Name of the bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
    /// Whether it keeps noncurrent versions.
    pub versioning: Option<VersioningState>,
    /// Turns Object Lock on, for good. It needs versioning.
    pub object_lock: Option<ObjectLockRecord>,
    /// Whether what is stored from now on is encrypted.
    pub encrypt: Option<bool>,
    /// With encrypt: the name of a key that every gateway has. Default: the cluster's key.
    pub encryption_key: Option<String>,
    /// `null` removes the block.
    #[serde(default, deserialize_with = "nullable")]
    pub public_access_block: Option<Option<BlockRecord>>,
    /// All lifecycle rules.
    pub lifecycle: Option<Vec<LifecycleRecord>>,
    /// All CORS rules.
    pub cors: Option<Vec<CorsRecord>>,
    /// All notifications.
    pub notifications: Option<Vec<NotificationRecord>>,
    /// `null` ends the website.
    #[serde(default, deserialize_with = "nullable")]
    pub website: Option<Option<WebsiteRecord>>,
}

impl Operation for PatchBucketRules {
    const ROUTE: Route = Route::patch(PATH).for_users().body();
    type Output = Changed<GetBucketRules>;

    async fn run(self, client: &Client) -> Result<Changed<GetBucketRules>, AdminError> {
        let block = |BlockRecord { block_acls, ignore_acls, block_policy, restrict }| PublicAccessBlock {
            block_acls,
            ignore_acls,
            block_policy,
            restrict,
        };
        let key = match self.encryption_key {
            None => GatewayKey::Cluster,
            Some(_) if self.encrypt != Some(true) => {
                return Err(AdminError::invalid("encryption_key needs encrypt: true"));
            }
            Some(name) => {
                GatewayKey::Named(KeyName::new(name).map_err(|error| AdminError::invalid(error.to_string()))?)
            }
        };
        if self.lifecycle.is_some() {
            refuse_to_drop_transitions(client, &self.bucket).await?;
        }
        let change = BucketChange {
            versioning: self.versioning.map(|state| match state {
                VersioningState::Off => Versioning::Off,
                VersioningState::On => Versioning::Enabled,
                VersioningState::Suspended => Versioning::Suspended,
            }),
            lock: self.object_lock.map(TryInto::try_into).transpose()?,
            encrypts: self.encrypt.map(|encrypt| encrypt.then_some(key)),
            public_access_block: self.public_access_block.map(|it| it.map(block)),
            lifecycle: self.lifecycle.map(convert_all).transpose()?,
            cors: self.cors.map(|rules| rules.into_iter().map(Into::into).collect()),
            notifications: self.notifications.map(convert_all).transpose()?,
            website: self.website.map(|website| website.map(TryInto::try_into).transpose()).transpose()?,
            ..BucketChange::default()
        };
        client.set_bucket(&self.bucket, change).await?;
        Ok(Changed(GetBucketRules { bucket: self.bucket }))
    }
}

/// [`BucketRules`] does not show transitions, so whoever edits what it shows would remove them unawares.
async fn refuse_to_drop_transitions(client: &Client, bucket: &BucketName) -> Result<(), AdminError> {
    match client.bucket_setting::<Vec<TieredRule>>(bucket).await {
        Ok(rules) if !rules.is_empty() => {
            let reason = "the lifecycle has transitions, which would be lost: change or delete it over S3".to_owned();
            Err(AdminError::Blocked { reason, remedy: None })
        }
        Ok(_) | Err(Error::Master(MasterError::Denied)) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

fn convert_all<R: TryInto<T, Error = AdminError>, T>(records: Vec<R>) -> Result<Vec<T>, AdminError> {
    records.into_iter().map(TryInto::try_into).collect()
}
