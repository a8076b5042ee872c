//! `admin status` on a terminal: how the cluster is, what it survives, what to do, and its nodes.

use crate::context::CommandContext;
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::transfer::list;
use crate::units::{printable, size};
use crate::wrap::wrapped;
use cairn_admin::cluster::Cluster;
use cairn_admin::nodes::NodeRecord;
use serde::Serialize;
use std::collections::BTreeMap;

/// A node in a few columns.
#[derive(Serialize)]
struct NodeRow<'a> {
    node: &'a NodeRecord,
    /// Disks that serve; `None`: it has reported none.
    disks: Option<usize>,
}

impl OutputRecord for NodeRow<'_> {
    const KIND: &'static str = "node";
    const COLUMNS: &'static str = "NODE, STATE, ROLES, >DISKS, >USED, >FREE";

    fn cells(&self, exact: bool) -> Vec<String> {
        let NodeRow { node, disks } = self;
        let roles = if node.roles.len() == 3 { "all".to_owned() } else { node.roles.join("+") };
        let of_disks = |cell: String| if disks.is_some() { cell } else { "-".to_owned() };
        vec![
            printable(&node.name),
            node.state.to_owned(),
            if node.leader { format!("{roles} (leads)") } else { roles },
            of_disks(disks.unwrap_or(0).to_string()),
            of_disks(size(node.used_bytes, exact)),
            of_disks(size(node.free_bytes, exact)),
        ]
    }
}

/// Prints the sentences and the alarms.
pub(super) fn sentences(session: &CommandContext, status: &Cluster) -> Result<(), Failure> {
    let totals = &status.cluster;
    let (files, buckets) = (counted(totals.user_files, "file"), counted(totals.user_buckets, "bucket"));
    let stored = format!("{files} in {buckets}, {}", size(totals.user_bytes, session.out.is_exact()));
    let mut text = wrapped("health    ", &totals.health)
        + &wrapped("survives  ", &totals.survival.survives)
        + &wrapped("stored    ", &stored);
    if let Some(coding) = &totals.coding {
        let [plain, compressed, stored] = [coding.plain_bytes, coding.compressed_bytes, coding.stored_bytes]
            .map(|bytes| size(bytes, session.out.is_exact()));
        let bytes = format!("{plain} of chunks after dedup, {compressed} compressed, {stored} on disks");
        text += &wrapped("code      ", &format!("{}: {bytes}", super::code::name(coding)));
    }
    if !status.alarms.is_empty() {
        text.push_str("\nATTENTION\n");
        text.extend(status.alarms.iter().map(|alarm| wrapped("- ", alarm)));
    }
    session.out.text(&text)
}

/// Prints the nodes that are not removed.
pub(super) fn nodes(session: &CommandContext, status: &Cluster) -> Result<(), Failure> {
    let mut serving: BTreeMap<&str, usize> = BTreeMap::new();
    for disk in status.disks.iter().filter(|disk| disk.chunks.is_some()) {
        *serving.entry(&disk.node).or_default() += usize::from(disk.fault.is_none() && disk.state != "retired");
    }
    let nodes = status.nodes.iter().filter(|node| node.state != "removed");
    let rows = nodes.map(|node| NodeRow { node, disks: serving.get(node.name.as_str()).copied() });
    list(session, rows).map(drop)
}

fn counted(count: u64, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}
