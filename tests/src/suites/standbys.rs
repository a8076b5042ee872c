//! Clusters in which most masters are on standby.

use super::{block_on, eventually};
use crate::cluster::{Cluster, Plan, Shape};
use anyhow::{Result, ensure};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);

/// A node that was removed while it was down does not wait for the masters at its next start, but ends and says why.
pub fn removed_among_standbys() -> Result<()> {
    block_on(async {
        let cluster = Cluster::start(Plan::new(Shape::Split { masters: 10, chunkservers: 1, gateways: 0 }))?;
        let name = "master-10";
        cluster.kill(name, "KILL")?;
        let remove = async || Ok(cluster.cli(&["admin", "node", "rm", name, "--force"])?.status.success());
        ensure!(eventually(PATIENCE, remove).await?, "{name} cannot be removed");
        ensure!(!cluster.comes_up_within(name, PATIENCE.as_secs() as u32)?, "a removed node serves");
        let log = std::fs::read_to_string(cluster.folder().join(name).join("log"))?;
        ensure!(log.contains("do not admit this node"), "{log}");
        cluster.wipe()
    })
}

/// The youngest nodes get all votes, and then all nodes crash. The others know only older ones from their joining, some of which take themselves
/// for voters again.
pub fn all_crash_after_the_votes_have_moved() -> Result<()> {
    block_on(async {
        let mut cluster = Cluster::start(Plan::new(Shape::Nodes(10)))?;
        let removals = (1..=6).rev().map(|node| ("remove", node));
        for (verb, node) in removals.chain((1..=6).map(|node| ("add", node))) {
            cluster.cli_json(&["admin", "master", verb, &format!("node-{node}")])?;
        }
        for name in cluster.plan().names() {
            cluster.kill(&name, "KILL")?;
        }
        cluster.up()?;
        for master in cluster.processes()? {
            let list = async || Ok(cluster.cli(&["--masters", &master.addresses["node"], "ls"])?.status.success());
            ensure!(eventually(PATIENCE, list).await?, "{} sends no client to the leader", master.name);
        }
        cluster.wipe()
    })
}
