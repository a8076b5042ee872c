//! The members of groups, and what managed policies are attached to.

use super::{ACCOUNT_AND_PAGE, Named};
use crate::operation::{PageLimit, Route, operations};
use crate::{AdminError, Operation};
use cairn_client::Client;
use cairn_common::iam::{EntityKind, EntityName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![ListGroupMembers, ListPolicyAttachments];

impl Named {
    /// The members of a group, or what a policy is attached to.
    pub async fn related(
        self,
        client: &Client,
        limit: PageLimit,
        cursor: Option<String>,
    ) -> Result<EntityNames, AdminError> {
        let iam = self.iam(client).await?;
        let (names, cursor) = limit.collect(cursor, |page| iam.related(self.target.clone(), page)).await?;
        let record = |name: EntityName| NameRecord { kind: name.kind.to_string(), arn: name.arn(), name: name.name };
        Ok(EntityNames { entities: names.into_iter().map(record).collect(), cursor })
    }
}

/// List the members of a group.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ListGroupMembers {
    /// Name or number of the account. Default: the caller's.
    pub account: Option<String>,
    /// Name of the group.
    pub name: String,
    /// Maximum number of members in a page.
    #[serde(default)]
    pub limit: PageLimit,
    /// The cursor of the previous page.
    pub cursor: Option<String>,
}

impl Operation for ListGroupMembers {
    const ROUTE: Route = Route::get("groups/{name}/members").about_identities().query(ACCOUNT_AND_PAGE);
    type Output = EntityNames;

    async fn run(self, client: &Client) -> Result<EntityNames, AdminError> {
        let group = Named { account: self.account, target: EntityKind::Group.named(self.name) };
        group.related(client, self.limit, self.cursor).await
    }
}

/// List the users, groups and roles that a managed policy is attached to.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ListPolicyAttachments {
    /// Name or number of the account. Default: the caller's.
    pub account: Option<String>,
    /// Name of the policy.
    pub name: String,
    /// Maximum number of them in a page.
    #[serde(default)]
    pub limit: PageLimit,
    /// The cursor of the previous page.
    pub cursor: Option<String>,
}

impl Operation for ListPolicyAttachments {
    const ROUTE: Route = Route::get("policies/{name}/attachments").about_identities().query(ACCOUNT_AND_PAGE);
    type Output = EntityNames;

    async fn run(self, client: &Client) -> Result<EntityNames, AdminError> {
        let policy = Named { account: self.account, target: EntityKind::Policy.named(self.name) };
        policy.related(client, self.limit, self.cursor).await
    }
}

/// One page of names of users, groups and roles.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct EntityNames {
    /// The names.
    pub entities: Vec<NameRecord>,
    /// Pass it as cursor to continue. `null`: this was the last page.
    pub cursor: Option<String>,
}

/// The name of a user, group or role.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "EntityName")]
pub struct NameRecord {
    /// What it is.
    #[schemars(extend("enum" = ["user", "group", "role"]))]
    pub kind: String,
    /// Its name.
    pub name: String,
    /// What policies name it by.
    pub arn: String,
}
