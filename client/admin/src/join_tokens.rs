//! Tokens with which new nodes join, beside the others or in the place of one.

use crate::nodes::find_node;
use crate::operation::{Route, Secret, operations};
use crate::{AdminError, Operation};
use cairn_client::Client;
use cairn_common::membership::{Node, NodeState, Roles};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![CreateJoinToken, ReplaceNode];

/// Create a token with which one node can join within 24 hours.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "roles": ["chunkserver"] }))]
pub struct CreateJoinToken {
    /// The roles that the node may have. Default: all. A master receives the cluster key.
    #[schemars(length(min = 1))]
    pub roles: Option<Vec<Role>>,
}

/// What a node does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[expect(missing_docs, reason = "with comments on its variants, the schema would be a oneOf and no enum")]
pub enum Role {
    Master,
    Chunkserver,
    Gateway,
}

impl Operation for CreateJoinToken {
    const ROUTE: Route = Route::post("join-tokens").optional_body();
    type Output = Secret<JoinToken>;

    async fn run(self, client: &Client) -> Result<Secret<JoinToken>, AdminError> {
        let token = match self.roles.as_deref() {
            None => client.create_join_token().await?,
            Some([]) => {
                return Err(AdminError::invalid("roles must name at least one of master, chunkserver, gateway"));
            }
            Some(roles) => {
                let [master, chunkserver, gateway] =
                    [Role::Master, Role::Chunkserver, Role::Gateway].map(|role| roles.contains(&role));
                client.create_join_token_for(Roles { master, chunkserver, gateway }).await?
            }
        };
        Ok(Secret { record: JoinToken { token }, location: None })
    }
}

/// The token.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub struct JoinToken {
    /// For --join-token.
    pub token: String,
}

/// Create a join token for a node that replaces a lost one.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ReplaceNode {
    /// Name of the node.
    pub node: String,
}

impl Operation for ReplaceNode {
    const ROUTE: Route = Route::post("nodes/{node}/replace");
    type Output = Secret<Replacement>;

    async fn run(self, client: &Client) -> Result<Secret<Replacement>, AdminError> {
        let status = client.status().await?;
        let node = find_node(&status, &self.node)?.clone();
        let token = client.replace_node(node.id).await.map_err(AdminError::blocked)?;
        let others = status.membership.nodes.into_values().filter(|other| other.id != node.id);
        let masters = others.filter(|other| other.roles.master && other.state == NodeState::Live);
        let masters = masters.map(|master| master.address).collect();
        Ok(Secret { record: Replacement { token, node, masters }, location: None })
    }
}

/// The token.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub struct Replacement {
    /// For --join-token.
    pub token: String,
    /// The node that is replaced.
    #[serde(skip)]
    pub node: Node,
    /// Base URLs of the masters through which the new node can join.
    #[serde(skip)]
    pub masters: Vec<String>,
}
