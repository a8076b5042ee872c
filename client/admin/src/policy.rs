//! The policy of a bucket, as the text that it was given as.

use crate::operation::{Done, Route, operations};
use crate::{AdminError, Operation};
use cairn_client::{Client, ErrorKind};
use cairn_common::name::BucketName;
use cairn_common::policy::Policy;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![GetPolicy, PutPolicy, DeletePolicy];

const PATH: &str = "buckets/{bucket}/policy";

/// Get the policy of a bucket.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetPolicy {
    /// Name of the bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
}

impl Operation for GetPolicy {
    const ROUTE: Route = Route::get(PATH).for_users();
    type Output = PolicyRecord;

    async fn run(self, client: &Client) -> Result<PolicyRecord, AdminError> {
        let policy = client.policy(&self.bucket).await?;
        let parsed = policy.as_deref().and_then(|text| Policy::parse(text, &self.bucket).ok());
        Ok(PolicyRecord { public: parsed.is_some_and(|policy| policy.is_public()), policy })
    }
}

/// The policy of a bucket.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Policy")]
pub struct PolicyRecord {
    /// Its text. `null`: the bucket has none.
    pub policy: Option<String>,
    /// Whether it allows everybody something.
    pub public: bool,
}

/// Replace the policy of a bucket.
///
/// The detail of an error in the text begins with its line: `line 7: …`.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "policy": r#"{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*"}}"# }))]
pub struct PutPolicy {
    /// Name of the bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
    /// The text of the policy.
    pub policy: String,
}

impl Operation for PutPolicy {
    const ROUTE: Route = Route::put(PATH).for_users().body();
    type Output = Done;

    async fn run(self, client: &Client) -> Result<Done, AdminError> {
        // The masters first: a caller who may not set one is told that, whatever is wrong with it.
        let Err(error) = client.set_policy(&self.bucket, Some(self.policy.clone())).await else { return Ok(Done) };
        let fault = Policy::locate_fault(&self.policy, &self.bucket).filter(|_| error.kind() == ErrorKind::Invalid);
        Err(fault.map_or_else(|| error.into(), |fault| AdminError::invalid(fault.to_string())))
    }
}

/// Remove the policy of a bucket.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct DeletePolicy {
    /// Name of the bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
}

impl Operation for DeletePolicy {
    const ROUTE: Route = Route::delete(PATH).for_users();
    type Output = Done;

    async fn run(self, client: &Client) -> Result<Done, AdminError> {
        client.set_policy(&self.bucket, None).await?;
        Ok(Done)
    }
}
