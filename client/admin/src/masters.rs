//! The masters' Raft group. It follows a change by itself, within seconds; [`GroupChange`] waits for that.

use crate::nodes::find_node;
use crate::openapi::Schemas;
use crate::operation::{Answer, Needs, Response, Route, json_response, operations};
use crate::{AdminError, Operation, backed_up};
use cairn_client::Client;
use cairn_common::ids::NodeId;
use cairn_common::membership::NodeState;
use cairn_common::wire::master::{MasterError, MasterMember, MasterRole, MastersStatus};
use http::StatusCode;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::time::Duration;

/// How long an HTTP response waits for the group.
const RESPONSE_PATIENCE: Duration = Duration::from_secs(10);
const POLL_PAUSE: Duration = Duration::from_millis(200);

operations![ListMasters, PatchMasters, AddMaster, RemoveMaster];

/// Get the masters' Raft group.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ListMasters;

impl Operation for ListMasters {
    const ROUTE: Route = Route::get("masters").needs(Needs::Monitor);
    type Output = Masters;

    async fn run(self, client: &Client) -> Result<Masters, AdminError> {
        Ok(Masters::from(&client.masters().await?))
    }
}

/// Set the number of voters, or transfer leadership.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "voters": 3 }))]
pub struct PatchMasters {
    /// The number of voters.
    #[schemars(extend("enum" = [1, 3, 5, null]))]
    pub voters: Option<u8>,
    /// Name of a voting master.
    pub leader: Option<NodeRef>,
}

impl Operation for PatchMasters {
    const ROUTE: Route = Route::patch("masters").body();
    type Output = GroupChange;

    async fn run(self, client: &Client) -> Result<GroupChange, AdminError> {
        match (self.voters, self.leader) {
            (Some(voters @ (1 | 3 | 5)), None) => {
                client.set_voters(voters).await.map_err(AdminError::blocked)?;
                backed_up::wait(client).await;
                Ok(GroupChange::Voters)
            }
            (Some(_), None) => Err(AdminError::invalid("voters must be 1, 3 or 5")),
            (None, Some(leader)) => {
                let node = leader.find(client).await?;
                client.transfer_leader(node).await.map_err(AdminError::blocked)?;
                Ok(GroupChange::Leader(node))
            }
            _ => Err(AdminError::invalid("either voters or leader is required")),
        }
    }
}

/// Add a removed node to the Raft group again.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct AddMaster {
    /// Name of the node.
    pub node: NodeRef,
}

impl Operation for AddMaster {
    const ROUTE: Route = Route::put("masters/{node}");
    type Output = GroupChange;

    async fn run(self, client: &Client) -> Result<GroupChange, AdminError> {
        let node = self.node.find(client).await?;
        client.set_master(node, true).await.map_err(AdminError::blocked)?;
        backed_up::wait(client).await;
        Ok(GroupChange::Added(node))
    }
}

/// Remove a node from the Raft group. Its process continues with its other roles.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct RemoveMaster {
    /// Name of the node.
    pub node: NodeRef,
}

impl Operation for RemoveMaster {
    const ROUTE: Route = Route::delete("masters/{node}");
    type Output = GroupChange;

    async fn run(self, client: &Client) -> Result<GroupChange, AdminError> {
        let node = self.node.find(client).await?;
        client.set_master(node, false).await.map_err(AdminError::blocked)?;
        backed_up::wait(client).await;
        Ok(GroupChange::Removed(node))
    }
}

/// A node, by its name.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct NodeRef {
    name: String,
    /// Counts if no node has the name.
    #[serde(skip)]
    number: Option<NodeId>,
}

impl NodeRef {
    /// The node of this name, or else of this number.
    pub fn name_or_number(text: &str) -> NodeRef {
        NodeRef { name: text.to_owned(), number: text.parse().ok().map(NodeId) }
    }

    async fn find(&self, client: &Client) -> Result<NodeId, AdminError> {
        let status = client.status().await?;
        let numbered = self.number.and_then(|number| status.membership.nodes.get(&number));
        let numbered = numbered.filter(|node| node.state != NodeState::Removed);
        Ok(find_node(&status, &self.name).or_else(|missing| numbered.ok_or(missing))?.id)
    }
}

/// A change that the masters have accepted, and the group may not have made yet.
#[derive(Clone, Copy, Debug)]
pub enum GroupChange {
    /// Another number of masters is to vote.
    Voters,
    /// This node is to lead.
    Leader(NodeId),
    /// This node is to be a master.
    Added(NodeId),
    /// This node is to be none.
    Removed(NodeId),
}

impl GroupChange {
    /// Waits until the change is complete, and returns the group then. `None`: it is not after about `patience`, or the masters no longer answer.
    pub async fn wait(self, client: &Client, patience: Duration) -> Result<Option<Masters>, AdminError> {
        for _ in 0..patience.as_millis() / POLL_PAUSE.as_millis() {
            let group = match client.masters().await {
                // Such an error would be taken to mean that nothing was changed.
                Err(cairn_client::Error::Master(error)) if error.kind().is_retryable() => break,
                group => group?,
            };
            if self.is_complete(&group) {
                return Ok(Some(Masters::from(&group)));
            }
            client.sleep(POLL_PAUSE).await;
        }
        Ok(None)
    }

    fn is_complete(self, group: &MastersStatus) -> bool {
        // A master that the group does not need waits for its turn, and is listed too.
        let is_listed = |node| group.members.iter().any(|member| member.node == node);
        match self {
            GroupChange::Voters => group.settled,
            GroupChange::Leader(node) => group.leader == node,
            GroupChange::Added(node) => group.settled && is_listed(node),
            GroupChange::Removed(node) => group.settled && !is_listed(node),
        }
    }
}

impl Answer for GroupChange {
    fn responses(schemas: &mut Schemas) -> Value {
        let mut accepted = schemas.response::<Masters>();
        accepted["description"] = "The masters accepted the change, but it is not complete yet.".into();
        json!({ "200": schemas.response::<Masters>(), "202": accepted })
    }

    async fn respond(self, client: &Client) -> Result<Response, AdminError> {
        Ok(match self.wait(client, RESPONSE_PATIENCE).await? {
            Some(group) => json_response(StatusCode::OK, &group),
            // Without masters, nobody knows whether the change comes about.
            None => {
                json_response(StatusCode::ACCEPTED, &ListMasters.run(client).await.map_err(|_| MasterError::Unknown)?)
            }
        })
    }
}

/// The Raft group: the leader, the voters, and the lag of each master.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Masters {
    /// Name of the leading master.
    pub leader: String,
    /// The leader's Raft term.
    pub term: u64,
    /// The target number of voters, if there are enough masters.
    pub voters: u8,
    /// Whether the Raft group has reached the requested configuration.
    pub settled: bool,
    /// Its members, and the nodes that wait to become one.
    pub masters: Vec<MasterRecord>,
}

impl From<&MastersStatus> for Masters {
    fn from(group: &MastersStatus) -> Masters {
        let leader = group.members.iter().find(|member| member.node == group.leader);
        Masters {
            leader: leader.map_or_else(|| group.leader.to_string(), |leader| leader.name.clone()),
            term: group.term,
            voters: group.voters_wanted,
            settled: group.settled,
            masters: group.members.iter().map(|member| MasterRecord::new(group, member)).collect(),
        }
    }
}

/// A member of the group, or a node that is to become one.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct MasterRecord {
    /// Its name.
    pub name: String,
    /// Its number.
    pub id: u32,
    /// leader, voter, learner or waiting.
    pub role: &'static str,
    /// Whether the leader has recently received a message from this master.
    pub active: bool,
    /// The leader's Raft term.
    pub term: u64,
    /// Index of the last log entry that this master is known to have.
    pub matched: u64,
    /// Entries of the leader's log that this master is not known to have yet.
    pub lag: u64,
    /// Where it is reached.
    pub address: String,
}

impl MasterRecord {
    fn new(group: &MastersStatus, member: &MasterMember) -> MasterRecord {
        MasterRecord {
            name: member.name.clone(),
            id: member.node.0,
            role: match member.role {
                MasterRole::Leader => "leader",
                MasterRole::Voter => "voter",
                MasterRole::Learner => "learner",
                MasterRole::Waiting => "waiting",
            },
            active: member.active,
            term: group.term,
            matched: member.matched,
            lag: group.last.saturating_sub(member.matched),
            address: member.address.clone(),
        }
    }
}
