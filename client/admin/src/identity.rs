//! Who the caller is, and what it may do. The masters answer both: no client evaluates a policy.

use crate::keys::KeyRecord;
use crate::operation::{Route, operations};
use crate::{AdminError, Operation};
use cairn_client::{Client, Error};
use cairn_common::iam::{Explain, Explained, Standing};
use cairn_common::name::BucketName;
use cairn_common::policy::{Action, IdentityPolicies, Who};
use cairn_common::wire::master::MasterError;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![GetIdentity, CheckAccess];

/// Checks in one request, and those that are asked at a time.
const CHECKS_MAX: usize = 100;
const CHECKS_AT_ONCE: usize = 8;

/// Get the caller's own access key, and where its grants and policies let it start.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetIdentity;

impl Operation for GetIdentity {
    const ROUTE: Route = Route::get("identity").for_users();
    type Output = Identity;

    async fn run(self, client: &Client) -> Result<Identity, AdminError> {
        let (standing, folders) = client.standing().await?;
        let without_policies = Standing { policies: Vec::new(), limits: Vec::new(), ..standing.clone() };
        let principal = without_policies.principal(&IdentityPolicies::new(0));
        let Standing { key, iam, holder, policies, limits } = standing;
        let manages_identities =
            principal.manages_identities || (!policies.is_empty() && may_list_users(client).await?);
        let granted = key.grants.iter().filter(|grant| !grant.is_monitoring());
        let granted = granted.map(|grant| (grant.bucket.as_ref().map(BucketName::to_string), grant.prefix.clone()));
        let (user, role) = match holder.as_ref().map(|holder| &holder.who) {
            Some(Who::User(user)) => (Some(user.name.clone()), None),
            Some(Who::Role(role, _)) => (None, Some(role.name.clone())),
            _ => (None, None),
        };
        Ok(Identity {
            monitors: principal.monitors,
            places: granted.chain(folders).map(|(bucket, prefix)| Place { bucket, prefix }).collect(),
            arn: principal.arn(),
            role,
            temporary: holder.is_some_and(|holder| holder.issued.is_some()),
            manages_identities,
            key: KeyRecord { user, iam, limited: !limits.is_empty(), ..key.into() },
        })
    }
}

async fn may_list_users(client: &Client) -> Result<bool, Error> {
    let (action, resource) = ("iam:ListUsers".to_owned(), "*".to_owned());
    let question = Explain { who: Explained::Caller, action, resource, context: Vec::new() };
    Ok(client.iam(None).explain(question).await?.allowed)
}

/// The caller.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Identity {
    /// Its access key.
    #[serde(flatten)]
    pub key: KeyRecord,
    /// Whether it may see how the cluster is.
    pub monitors: bool,
    /// Where it has a grant, and the folders that its policies name. Policies of buckets may allow more, or less.
    pub places: Vec<Place>,
    /// What policies name it by. `null`: it only monitors the cluster.
    pub arn: Option<String>,
    /// Name of the role whose rights it has. `null`: it has assumed none.
    pub role: Option<String>,
    /// Whether its key is a temporary one.
    pub temporary: bool,
    /// Whether it manages the identities of its account, or a policy lets it at least list the users.
    pub manages_identities: bool,
}

/// What a grant or a policy is for.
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
        match client.only_asking().check_access(&self.bucket, self.key.as_deref(), action.right(), action).await {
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
