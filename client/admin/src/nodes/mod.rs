//! Nodes: their place in the ring, and their removal.

mod movement;
mod record;

pub use movement::{Movement, MovementRecord, ShareRecord};
pub use record::{NodeRecord, role_names, silent_nodes};
pub(crate) use record::{find_node, node_name};

use crate::openapi::Schemas;
use crate::operation::{Answer, Done, Needs, Parameter, Response, Route, json_response, no_content, operations};
use crate::{AdminError, Missing, Operation, backed_up};
use cairn_client::Client;
use cairn_common::seam::Pool;
use cairn_common::wire::master::MasterError;
use http::StatusCode;
use movement::RingChange;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

operations![ListNodes, GetNode, PatchNode, DeleteNode];

/// List nodes.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ListNodes;

impl Operation for ListNodes {
    const ROUTE: Route = Route::get("nodes").needs(Needs::Monitor);
    type Output = Nodes;

    async fn run(self, client: &Client) -> Result<Nodes, AdminError> {
        Ok(Nodes { nodes: NodeRecord::all(&client.cluster_status().await?) })
    }
}

/// All nodes, including removed ones.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Nodes {
    /// By number, the removed ones last.
    pub nodes: Vec<NodeRecord>,
}

/// Get a node.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetNode {
    /// Name of the node.
    pub node: String,
}

impl Operation for GetNode {
    const ROUTE: Route = Route::get("nodes/{node}").needs(Needs::Monitor);
    type Output = NodeRecord;

    async fn run(self, client: &Client) -> Result<NodeRecord, AdminError> {
        let mut nodes = ListNodes.run(client).await?.nodes.into_iter();
        Ok(nodes.find(|node| node.name == self.node && node.state != "removed").ok_or(Missing::Node(self.node))?)
    }
}

/// Change the weight and zone of a node, drain it, or return it to the ring.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "weight": 100 }))]
pub struct PatchNode {
    /// Name of the node.
    pub node: String,
    /// The node's share of the data, by convention its capacity in GiB.
    #[schemars(range(min = 1))]
    pub weight: Option<u32>,
    /// The node's failure domain.
    pub zone: Option<String>,
    /// draining: move all data off the node; live: return it to service. Cannot be combined with other fields.
    pub state: Option<TargetState>,
}

/// What a node or a disk is to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[expect(missing_docs, reason = "with comments on its variants, the schema would be a oneOf and no enum")]
pub enum TargetState {
    Live,
    Draining,
}

impl PatchNode {
    /// What the change would move, whether or not the masters would allow it. `None`: no chunkserver serves yet.
    pub async fn preview(&self, client: &Client) -> Result<Option<Movement>, AdminError> {
        let status = client.status().await?;
        let (node, change) = (find_node(&status, &self.node)?.id, self.ring_change()?);
        let view = client.view();
        let movement = Pool::new(1).run(move || change.preview(&status.membership, view.coding(), node)).await;
        Ok(movement.map_err(|error| MasterError::Bug(format!("a ring cannot be made: {error}")))?)
    }

    /// One command of the masters, so that the change is made whole or not at all.
    fn ring_change(&self) -> Result<RingChange, AdminError> {
        match (self.state, self.weight, &self.zone) {
            (_, Some(0), _) => Err(AdminError::invalid("the weight must be at least 1")),
            (Some(TargetState::Live), None, None) => Ok(RingChange::Return),
            (Some(TargetState::Draining), None, None) => Ok(RingChange::Drain),
            (Some(_), _, _) | (None, None, None) => {
                Err(AdminError::invalid("weight, zone or both are required; or state alone"))
            }
            (None, weight, zone) => Ok(RingChange::Set { weight, zone: zone.clone() }),
        }
    }
}

impl Operation for PatchNode {
    const ROUTE: Route = Route::patch("nodes/{node}").body();
    type Output = NodeChanged;

    async fn run(self, client: &Client) -> Result<NodeChanged, AdminError> {
        let node = find_node(&client.status().await?, &self.node)?.id;
        match self.ring_change()? {
            RingChange::Set { weight, zone } => client.set_node(node, weight, zone).await?,
            change => {
                let undo = change == RingChange::Return;
                client.drain_node(node, undo, client.is_dry_run()).await.map_err(AdminError::blocked)?;
            }
        }
        backed_up::wait(client).await;
        Ok(NodeChanged(self))
    }
}

/// A change of a node. The HTTP API answers with the node, and a dry run with what would move.
#[derive(Debug)]
pub struct NodeChanged(PatchNode);

impl Answer for NodeChanged {
    fn responses(schemas: &mut Schemas) -> Value {
        let schema = json!({ "anyOf": [schemas.record::<NodeRecord>(), schemas.record::<Movement>()] });
        json!({
            "200": {
                "description": "The node; with dry_run, what would move.",
                "content": { "application/json": { "schema": schema } },
            },
            "204": { "description": "With dry_run: no chunkserver is in service yet, so nothing would move." },
        })
    }

    async fn respond(self, client: &Client) -> Result<Response, AdminError> {
        GetNode { node: self.0.node }.run(client).await?.respond(client).await
    }

    async fn respond_to_dry_run(self, client: &Client) -> Result<Response, AdminError> {
        Ok(self.0.preview(client).await?.map_or_else(no_content, |movement| json_response(StatusCode::OK, &movement)))
    }
}

/// Remove a drained node.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct DeleteNode {
    /// Name of the node.
    pub node: String,
    /// Remove the node even if it may hold data that no other node has. For a node that will never return.
    #[serde(default)]
    pub force: bool,
}

impl Operation for DeleteNode {
    const ROUTE: Route = Route::delete("nodes/{node}").query(&[Parameter::Flag("force")]);
    type Output = Done;

    async fn run(self, client: &Client) -> Result<Done, AdminError> {
        let node = find_node(&client.status().await?, &self.node)?.id;
        client.remove_node(node, self.force).await.map_err(AdminError::blocked)?;
        backed_up::wait(client).await;
        Ok(Done)
    }
}
