//! Progress of an upgrade, and what runs where.

use crate::nodes::{node_name, role_names};
use crate::operation::{Changed, Needs, Route, operations};
use crate::{AdminError, Operation, moment};
use cairn_client::{Client, Error};
use cairn_common::membership::Membership;
use cairn_common::remedy::Remedy;
use cairn_common::wire::level::LEVEL_OF_0_2_0;
use cairn_common::wire::master::{MasterError, RunningNode, UpgradeOrder, UpgradeStatus};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![GetUpgrade, PatchUpgrade, FinishUpgrade];

/// Get the status of an upgrade, and the release of each node.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct GetUpgrade;

impl Operation for GetUpgrade {
    const ROUTE: Route = Route::get("upgrade").needs(Needs::Monitor);
    type Output = Upgrade;

    async fn run(self, client: &Client) -> Result<Upgrade, AdminError> {
        let status = send(client, UpgradeOrder::Show).await?;
        let membership = client.status().await?.membership;
        Ok(Upgrade {
            upgrade: UpgradeRecord::new(&membership, &status),
            nodes: ReleaseRecord::all(&membership, &status),
        })
    }
}

/// Hold an upgrade so that a rollback stays possible, or release the hold.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "held": false }))]
pub struct PatchUpgrade {
    /// Whether the upgrade waits until an operator finishes it.
    pub held: bool,
}

impl Operation for PatchUpgrade {
    const ROUTE: Route = Route::patch("upgrade").body();
    type Output = Changed<GetUpgrade>;

    async fn run(self, client: &Client) -> Result<Changed<GetUpgrade>, AdminError> {
        if self.held {
            check_leader(client).await?;
        }
        send(client, if self.held { UpgradeOrder::Hold } else { UpgradeOrder::Resume }).await?;
        Ok(Changed(GetUpgrade))
    }
}

/// Finish an upgrade: masters of the previous release no longer start.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct FinishUpgrade;

impl Operation for FinishUpgrade {
    const ROUTE: Route = Route::post("upgrade/finish");
    type Output = Changed<GetUpgrade>;

    async fn run(self, client: &Client) -> Result<Changed<GetUpgrade>, AdminError> {
        check_leader(client).await?;
        send(client, UpgradeOrder::Finish).await?;
        Ok(Changed(GetUpgrade))
    }
}

async fn send(client: &Client, order: UpgradeOrder) -> Result<UpgradeStatus, AdminError> {
    client.upgrade(order).await.map_err(|error| match error {
        // They cannot decode the request.
        Error::Master(MasterError::BadRequest(_)) => AdminError::OldMasters { release: "0.1.0" },
        error => AdminError::blocked(error),
    })
}

/// A leader of 0.2.0 sees no upgrade beyond its own level: it would refuse to hold one, and say that it has finished it.
async fn check_leader(client: &Client) -> Result<(), AdminError> {
    let status = send(client, UpgradeOrder::Show).await?;
    if status.level < status.newest || status.newest >= newest_level(&status) {
        return Ok(());
    }
    let reason = "the leading master still runs release 0.2.0, which can neither hold nor finish this upgrade. It does not finish by itself \
                  until a day after the last node was replaced";
    Err(AdminError::Blocked { reason: reason.to_owned(), remedy: Some(Remedy::UpgradeMasters) })
}

/// The highest feature level that a node knows. A leader of 0.2.0 states its own.
fn newest_level(status: &UpgradeStatus) -> u16 {
    status.nodes.iter().filter_map(|node| node.level).fold(status.newest, u16::max)
}

/// The status of an upgrade.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Upgrade {
    /// That of the cluster.
    #[serde(flatten)]
    pub upgrade: UpgradeRecord,
    /// What each node runs.
    pub nodes: Vec<ReleaseRecord>,
}

/// How an upgrade goes.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct UpgradeRecord {
    /// replacing: a node runs an earlier release; held: the upgrade waits until an operator finishes it; waiting: it
    /// finishes automatically.
    #[schemars(extend("enum" = ["finished", "replacing", "held", "waiting"]))]
    pub state: &'static str,
    /// The feature level in use.
    pub feature_level: u16,
    /// The feature level of the newest release.
    pub newest_level: u16,
    /// Whether the upgrade waits until an operator finishes it.
    pub held: bool,
    /// When the upgrade finishes automatically.
    pub finishes: Option<String>,
    /// The remaining steps.
    pub left: String,
}

/// What a node runs.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct ReleaseRecord {
    /// Its name.
    pub node: String,
    /// `master`, `chunkserver`, `gateway`.
    pub roles: Vec<&'static str>,
    /// The version of the node's program. `null`: the node has not reported it, because it is down, has just
    /// started, or runs 0.1.0.
    pub release: Option<String>,
}

impl ReleaseRecord {
    fn all(membership: &Membership, status: &UpgradeStatus) -> Vec<ReleaseRecord> {
        let record = |running: &RunningNode| ReleaseRecord {
            node: node_name(membership, running.node),
            roles: membership.nodes.get(&running.node).map(|node| role_names(node.roles)).unwrap_or_default(),
            release: running.version.clone(),
        };
        status.nodes.iter().map(record).collect()
    }
}

impl UpgradeRecord {
    fn new(membership: &Membership, status: &UpgradeStatus) -> UpgradeRecord {
        // A leader of 0.2.0 neither knows the levels of other nodes nor waits for them.
        let counts = |node: &&RunningNode| {
            status.newest > LEVEL_OF_0_2_0 || membership.nodes.get(&node.node).is_some_and(|node| node.roles.master)
        };
        let newest = newest_level(status);
        let behind = status.nodes.iter().filter(counts).filter(|node| node.level.is_none_or(|level| level < newest));
        let behind: Vec<String> = behind.map(|node| node_name(membership, node.node)).collect();
        let state = if status.level >= newest {
            "finished"
        } else if !behind.is_empty() {
            "replacing"
        } else if status.held {
            "held"
        } else {
            "waiting"
        };
        let left = match state {
            "finished" => others_left(membership, status),
            "replacing" => format!(
                "replace the program of these nodes, or start them: {}. Take one that is permanently lost out with `cairn admin node rm`. \
                 All nodes can go back to the release before until {}",
                behind.join(", "),
                if status.held { "you type `cairn admin upgrade finish`" } else { "a day after the last one" }
            ),
            "held" => "all nodes can go back to the release before, until you type `cairn admin upgrade finish`".to_owned(),
            _ => "all nodes can go back to the release before until then. `cairn admin upgrade finish` does not wait, `cairn admin upgrade hold` waits \
                  for you"
                .to_owned(),
        };
        UpgradeRecord {
            state,
            feature_level: status.level,
            newest_level: newest,
            held: status.held,
            finishes: status.finishes.map(|finishes| moment(finishes.ms())),
            left,
        }
    }
}

/// Of a finished upgrade: nodes that run another release than most.
fn others_left(membership: &Membership, status: &UpgradeStatus) -> String {
    let newest = status.nodes.iter().filter_map(|node| node.version.as_deref()).max_by_key(|version| numbers(version));
    let Some(newest) = newest else { return "nothing".to_owned() };
    let others = status.nodes.iter().filter(|node| node.version.as_deref() != Some(newest));
    let others: Vec<String> = others.map(|node| node_name(membership, node.node)).collect();
    match others.is_empty() {
        true => "nothing".to_owned(),
        false => format!("replace the program of these nodes by {newest}, or start them: {}", others.join(", ")),
    }
}

/// The numbers of a version, so that 0.10 comes after 0.9.
fn numbers(version: &str) -> Vec<u64> {
    version.split(|c: char| !c.is_ascii_digit()).filter_map(|number| number.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_by_their_numbers() {
        assert!(numbers("0.10.0") > numbers("0.9.1") && numbers("1.0.0") > numbers("0.99.0"));
    }
}
