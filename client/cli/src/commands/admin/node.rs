//! `admin node`, and the rows of nodes and volumes that `admin status` shows as well.

use super::node_change;
use crate::context::CommandContext;
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::transfer::{Tally, list};
use crate::units::{moment, printable, size};
use cairn_admin::Operation as _;
use cairn_admin::disks::VolumeRecord;
use cairn_admin::nodes::{ListNodes, NodeRecord};
use clap::Subcommand;

/// Verbs of `admin node`.
#[derive(Subcommand, Debug)]
pub(crate) enum NodeVerb {
    /// List the nodes
    Ls,
    /// Move all data off a node, so that it can be unplugged
    Drain(node_change::DrainArgs),
    /// Remove a drained node
    #[command(visible_alias = "remove")]
    Rm(node_change::RmArgs),
    /// Replace a lost node with a new machine: prints the command to run there
    Replace(node_change::ReplaceArgs),
    /// Change a node's weight or zone
    Set(node_change::SetArgs),
}

impl OutputRecord for NodeRecord {
    const KIND: &'static str = "node";
    const COLUMNS: &'static str = "\
        NODE, STATE, ZONE, >WEIGHT, ROLES, >DISKS, >USED, >FREE, >CHUNKS, >DAMAGED, >SHARE, >MISSING, >FOREIGN, \
        SCRUBBED, OLDEST SLOT, HEARD, ADDRESS";

    fn cells(&self, exact: bool) -> Vec<String> {
        let roles = self.roles.join("+");
        // A new leader knows nothing of the disks of a silent node.
        let is_unknown = self.volumes > 0 && self.used_bytes == 0 && self.free_bytes == 0;
        let reported = |cell: String| if is_unknown { "-".to_owned() } else { cell };
        let heard = self.heard_ms_ago.map_or_else(|| "-".to_owned(), |ms| format!("{:.1} s ago", ms as f64 / 1000.0));
        vec![
            printable(&self.name),
            self.state.to_owned(),
            printable(&self.zone),
            self.weight.to_string(),
            if self.leader { format!("{roles} (leads)") } else { roles },
            self.volumes.to_string(),
            reported(size(self.used_bytes, exact)),
            reported(size(self.free_bytes, exact)),
            reported(self.chunks.to_string()),
            self.damaged.to_string(),
            format!("{:.1} %", self.share_percent),
            self.missing.to_string(),
            self.foreign.to_string(),
            scrubbed(self),
            moment_or_dash(self.oldest_slot_ms),
            heard,
            self.address.clone(),
        ]
    }
}

/// When every slot was last scrubbed, and the progress of the current pass.
fn scrubbed(node: &NodeRecord) -> String {
    let last = moment_or_dash(node.scrubbed_ms);
    if node.scrub_percent == 0 { last } else { format!("{last} (now at {} %)", node.scrub_percent) }
}

fn moment_or_dash(ms: u64) -> String {
    if ms == 0 { "-".to_owned() } else { moment(ms) }
}

impl OutputRecord for VolumeRecord {
    const KIND: &'static str = "volume";
    const COLUMNS: &'static str = "NODE, DISK, STATE, >CAPACITY, >USED, >FREE, >CHUNKS, >DAMAGED, OLDEST SLOT, FAULT";

    fn cells(&self, exact: bool) -> Vec<String> {
        let bytes = |value: Option<u64>| value.map_or_else(|| "-".to_owned(), |bytes| size(bytes, exact));
        let count = |value: Option<u64>| value.map_or_else(|| "-".to_owned(), |count| count.to_string());
        vec![
            printable(&self.node),
            printable(&self.label),
            match (self.state, self.chunks, &self.fault) {
                ("retired", ..) | (_, Some(_), None) => self.state,
                (_, _, Some(_)) => "failed",
                (_, None, None) => "absent",
            }
            .to_owned(),
            bytes(self.capacity_bytes),
            bytes(self.used_bytes),
            bytes(self.free_bytes),
            count(self.chunks),
            count(self.damaged),
            moment_or_dash(self.oldest_slot_ms.unwrap_or(0)),
            printable(self.fault.as_deref().unwrap_or("-")),
        ]
    }
}

/// Runs a verb of `admin node`.
pub(super) async fn run(session: &CommandContext, verb: NodeVerb) -> Result<Tally, Failure> {
    let client = session.clients.current().await?;
    match verb {
        NodeVerb::Ls => list(session, ListNodes.run(&client).await?.nodes),
        NodeVerb::Drain(args) => node_change::drain(session, &client, args).await,
        NodeVerb::Rm(args) => node_change::remove(session, &client, args).await,
        NodeVerb::Replace(args) => node_change::replace(session, &client, args).await,
        NodeVerb::Set(args) => node_change::set(session, &client, args).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_never_was_is_a_dash() {
        assert_eq!((moment_or_dash(0), moment_or_dash(1_000)), ("-".to_owned(), "1970-01-01T00:00:01Z".to_owned()));
    }
}
