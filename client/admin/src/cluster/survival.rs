//! What the cluster survives, in words and in numbers.

use crate::nodes::silent_nodes;
use cairn_common::membership::NodeState;
use cairn_common::wire::master::{BackupState, ClusterStatus, Status, StatusDetails, Survival};
use schemars::JsonSchema;
use serde::Serialize;

/// What may fail now, all at once, with every file still readable.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct SurvivalRecord {
    /// What may fail now with every file still readable, in one line.
    pub survives: String,
    /// How many nodes may fail at once, whichever they are. `null`: not known yet.
    pub survives_nodes: Option<u8>,
    /// The same for disks. One that also holds a master's state counts as its node.
    pub survives_disks: Option<u8>,
    /// The same for zones.
    pub survives_zones: Option<u8>,
}

impl From<&ClusterStatus> for SurvivalRecord {
    fn from(ClusterStatus { status, details }: &ClusterStatus) -> SurvivalRecord {
        let (survival, is_coded) = (details.survival, details.code.as_ref().is_some_and(|code| code.code.is_some()));
        let mut survives = match survival {
            None if details.disks_to_spare.is_some() && silent_nodes(status).next().is_some() => {
                "perhaps nothing, and files may be unreadable until the silent nodes are back".to_owned()
            }
            None if details.disks_to_spare == Some(0) => {
                "nothing until it has enough disks: files are unreadable when one more fails, if none are yet".to_owned()
            }
            None if let Some(disks) = details.disks_to_spare => {
                format!("at best {} while it lacks disks, and perhaps none", any(disks, "more disk"))
            }
            None if details.unconfirmed.is_empty() => "not known: the leading master does not say".to_owned(),
            None if status.membership.ring().is_some_and(|ring| ring.members.len() == 1) => {
                "not known until the node has checked that its disks have all they should".to_owned()
            }
            None => "not known until more nodes have confirmed their replicas".to_owned(),
            Some(Survival { disks: 0, .. }) if super::has_lost_chunks(status) => {
                "nothing: files are damaged already".to_owned()
            }
            Some(Survival { disks: 0, .. }) if is_coded && silent_nodes(status).next().is_some() => {
                "nothing, and files may be unreadable until the silent nodes are back".to_owned()
            }
            Some(Survival { disks: disks @ 1.., .. }) if is_coded && has_journal(status, details) => {
                format!(
                    "{}, but not the loss of the machine. If that of the data directory fails, cairn master restore brings all back",
                    any(disks, "disk")
                )
            }
            Some(Survival { nodes: 0, disks: disks @ 1.., .. }) if is_coded => {
                format!("{} without a master's state, but not the loss of a node", any(disks, "disk"))
            }
            Some(Survival { disks: 0, .. }) if silent_nodes(status).next().is_some() => {
                "nothing: one more failed disk makes files unreadable".to_owned()
            }
            Some(Survival { disks: 0, .. })
                if is_coded && details.code.as_ref().is_some_and(|code| code.survival.disks > 0) =>
            {
                "nothing: one failed disk loses files. Unless an alarm says why, some are not converted yet, or are in a bucket with its own \
                 --replicas"
                    .to_owned()
            }
            Some(survival) => {
                let shares_zones = status.membership.ring().is_some_and(|ring| ring.zone_count() < ring.members.len());
                sentence(survival, shares_zones)
            }
        };
        if survival.is_some_and(|survival| is_coded && survival.disks > survival.nodes) {
            survives.extend(shared_disks(status, details));
        }
        SurvivalRecord {
            survives,
            survives_nodes: survival.map(|survival| survival.nodes),
            survives_disks: survival.map(|survival| survival.disks),
            survives_zones: survival.map(|survival| survival.zones),
        }
    }
}

/// Whether the cluster is one machine that keeps a journal, given that it has a code with parity.
fn has_journal(status: &Status, details: &StatusDetails) -> bool {
    let nodes = status.membership.nodes.values().filter(|node| node.state != NodeState::Removed);
    details.backup != BackupState::Off && nodes.filter(|node| node.roles.master || node.roles.chunkserver).count() == 1
}

/// The numbers count directories. This says where those are no disks of their own.
fn shared_disks(status: &Status, details: &StatusDetails) -> Option<String> {
    let sharing = details.reports.iter().filter(|(_, report)| report.shares_file_system);
    let mut names = sharing.filter_map(|(node, _)| status.membership.nodes.get(node)).map(|node| &node.name);
    let first = names.next()?;
    let others = if names.next().is_some() { " and of other nodes" } else { "" };
    Some(format!(". But disks of {first}{others} share a file system, and would fail together"))
}

/// Names nothing that follows from something else in it. Where each node is its own zone, zones go without saying.
fn sentence(Survival { nodes, disks, zones }: Survival, shares_zones: bool) -> String {
    if disks == 0 {
        return "nothing: one failed disk loses files".to_owned();
    }
    let of_disks = format!("{} without a master's state", any(disks, "disk"));
    if nodes == 0 {
        return format!("{of_disks}, but not the loss of a voting master");
    }
    let zones = if shares_zones { zones } else { 0 };
    let parts = [
        (zones > 0).then(|| any(zones, "zone")),
        (nodes > zones).then(|| any(nodes, "node")),
        (disks > nodes).then_some(of_disks),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", or ")
}

fn any(count: u8, what: &str) -> String {
    match count {
        1 => format!("any one {what}"),
        2 => format!("any two {what}s"),
        _ => format!("any {count} {what}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sentence_says_each_thing_once() {
        let say = |nodes, disks, zones, shares_zones| sentence(Survival { nodes, disks, zones }, shares_zones);
        assert_eq!(say(0, 0, 0, false), "nothing: one failed disk loses files");
        assert_eq!(say(1, 1, 1, false), "any one node");
        assert_eq!(say(1, 2, 1, false), "any one node, or any two disks without a master's state");
        assert_eq!(say(2, 2, 1, true), "any one zone, or any two nodes");
        assert_eq!(say(0, 1, 0, false), "any one disk without a master's state, but not the loss of a voting master");
    }
}
