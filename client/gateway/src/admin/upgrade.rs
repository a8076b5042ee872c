//! Progress of an upgrade, and what runs where.

use super::{moment, node_name, role_names};
use cairn_common::membership::Membership;
use cairn_common::wire::master::{RunningNode, UpgradeStatus};
use serde::Serialize;

/// How an upgrade goes.
#[derive(Clone, Debug, Serialize)]
pub struct UpgradeRecord {
    /// `finished`; `replacing`, while a master runs an earlier release; `held`; or `waiting` to finish automatically.
    pub state: &'static str,
    /// The feature level that is used.
    pub feature_level: u16,
    /// The one that the newest release brings.
    pub newest_level: u16,
    /// When it finishes automatically.
    pub finishes: Option<String>,
    /// What is left to do.
    pub left: String,
}

/// What a node runs.
#[derive(Clone, Debug, Serialize)]
pub struct ReleaseRecord {
    /// Its name.
    pub node: String,
    /// `master`, `chunkserver`, `gateway`.
    pub roles: Vec<&'static str>,
    /// The version of its program; `null`: it has not said it, because it is down, has just started, or runs 0.1.0.
    pub release: Option<String>,
}

impl ReleaseRecord {
    /// All nodes.
    pub fn all(membership: &Membership, status: &UpgradeStatus) -> Vec<ReleaseRecord> {
        let record = |running: &RunningNode| ReleaseRecord {
            node: node_name(membership, running.node),
            roles: membership.nodes.get(&running.node).map(|node| role_names(node.roles)).unwrap_or_default(),
            release: running.version.clone(),
        };
        status.nodes.iter().map(record).collect()
    }
}

impl UpgradeRecord {
    /// With the names of nodes.
    pub fn new(membership: &Membership, status: &UpgradeStatus) -> UpgradeRecord {
        let is_master = |node: &&RunningNode| membership.nodes.get(&node.node).is_some_and(|node| node.roles.master);
        let masters = status.nodes.iter().filter(is_master);
        let behind = masters.filter(|node| node.level.is_none_or(|level| level < status.newest));
        let behind: Vec<String> = behind.map(|node| node_name(membership, node.node)).collect();
        let state = if status.level >= status.newest {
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
                "replace the program of these masters, or start them: {}. Until then all of them can go back to the release before",
                behind.join(", ")
            ),
            "held" => "all masters can go back to the release before, until you type `cairn admin upgrade finish`".to_owned(),
            _ => "all masters can go back to the release before until then. `cairn admin upgrade finish` does not wait, `cairn admin upgrade hold` waits \
                  for you"
                .to_owned(),
        };
        UpgradeRecord {
            state,
            feature_level: status.level,
            newest_level: status.newest,
            finishes: status.finishes.map(|finishes| moment(finishes.ms())),
            left,
        }
    }
}

/// Of an upgrade that the masters are through with: nodes that run another release than most.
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
