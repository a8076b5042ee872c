//! Who the caller is, and what it may do. The masters answer both: no client evaluates a policy.

use crate::keys::KeyRecord;
use crate::operation::{Route, operations};
use crate::{AdminError, Operation};
use cairn_client::{Client, Error};
use cairn_common::name::BucketName;
use cairn_common::policy::Action;
use cairn_common::wire::command::Grant;
use cairn_common::wire::master::MasterError;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![GetIdentity, CheckAccess];

/// Checks in one request, and those that are asked at a time.
const CHECKS_MAX: usize = 100;
const CHECKS_AT_ONCE: usize = 8;

/// Get the caller's own access key, and where its grants let it start.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetIdentity;

impl Operation for GetIdentity {
    const ROUTE: Route = Route::get("identity").for_users();
    type Output = Identity;

    async fn run(self, client: &Client) -> Result<Identity, AdminError> {
        let key = client.identity().await?;
        let place = |grant: &Grant| Place {
            bucket: grant.bucket.as_ref().map(BucketName::to_string),
            prefix: grant.prefix.clone(),
        };
        Ok(Identity {
            monitors: key.cluster_admin || key.grants.iter().any(Grant::is_monitoring),
            places: key.grants.iter().filter(|grant| !grant.is_monitoring()).map(place).collect(),
            key: key.into(),
        })
    }
}

/// The caller.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Identity {
    /// Its access key.
    #[serde(flatten)]
    pub key: KeyRecord,
    /// Whether it may see how the cluster is.
    pub monitors: bool,
    /// Where it has a grant. Policies of buckets may allow more, or less.
    pub places: Vec<Place>,
}

/// What a grant is for.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Place {
    /// The bucket. `null`: all of the key's tenant.
    pub bucket: Option<String>,
    /// The file or folder in it. Empty: everything.
    pub prefix: String,
}

/// Ask whether the caller may do things.
///
/// What a policy makes depend on the request itself, such as its tags, counts as allowed here.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "checks": [{ "action": "s3:PutObject", "bucket": "photos", "key": "2026/a.jpg" }] }))]
pub struct CheckAccess {
    /// The questions.
    #[schemars(length(max = CHECKS_MAX))]
    pub checks: Vec<AccessCheck>,
}

/// One question.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AccessCheck {
    /// An action as policies name it, such as s3:GetObject.
    pub action: String,
    /// In which bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
    /// The key of a file, or the prefix of a listing. Absent: the bucket itself, or any file in it.
    pub key: Option<String>,
}

impl AccessCheck {
    async fn ask(self, client: &Client) -> Result<bool, AdminError> {
        let name = self.action.strip_prefix("s3:").unwrap_or(&self.action);
        let unknown = || AdminError::invalid(format!("there is no action {:?}; write it as s3:GetObject", self.action));
        let action = *Action::ALL.iter().find(|action| action.name().eq_ignore_ascii_case(name)).ok_or_else(unknown)?;
        match client.check_access(&self.bucket, self.key.as_deref(), action.right(), action).await {
            Ok(_) => Ok(true),
            Err(Error::Master(MasterError::Denied)) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }
}

impl Operation for CheckAccess {
    const ROUTE: Route = Route::post("access").for_users().body().without_dry_run();
    type Output = AccessAnswers;

    async fn run(self, client: &Client) -> Result<AccessAnswers, AdminError> {
        if self.checks.len() > CHECKS_MAX {
            return Err(AdminError::invalid(format!("a request has at most {CHECKS_MAX} checks")));
        }
        let answers: Vec<_> = self.checks.into_iter().map(|check| check.ask(client)).collect();
        Ok(AccessAnswers { allowed: stream::iter(answers).buffered(CHECKS_AT_ONCE).try_collect().await? })
    }
}

/// What the caller may do.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct AccessAnswers {
    /// In the order of the questions.
    pub allowed: Vec<bool>,
}
