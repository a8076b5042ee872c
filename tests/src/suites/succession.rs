//! Masters that come and go while other nodes stay.

use super::{block_on, eventually};
use crate::cluster::{Cluster, Plan, Shape};
use anyhow::{Result, ensure};
use serde_json::Value;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);

/// Waits until `cairn admin WHAT ls` has such a record for `name`.
async fn wait_for(cluster: &Cluster, what: &str, name: &str, is_so: impl Fn(&Value) -> bool) -> Result<()> {
    let list = || cluster.cli_json(&["admin", what, "ls"]);
    let is_listed = async || Ok(list().is_ok_and(|all| all.iter().any(|one| one["name"] == name && is_so(one))));
    ensure!(eventually(PATIENCE, is_listed).await?, "{name}: {:?}", list());
    Ok(())
}

/// A chunkserver and a gateway join a lone master, two more come, and the first dies. Both nodes go on, and start again, with new certificates.
pub fn nodes_outlive_the_master_that_they_joined() -> Result<()> {
    block_on(async {
        let shape = Shape::Split { masters: 1, chunkservers: 1, gateways: 1 };
        let cluster = Cluster::start(Plan { tls: true, ..Plan::new(shape) })?;
        cluster.add("master", &[])?;
        let last = cluster.add("master", &[])?;
        wait_for(&cluster, "master", &last, |master| master["role"] != "learner" && master["lag"] == 0).await?;
        let nodes = ["chunkserver-1", "gateway-1"];
        for name in nodes {
            let file = cluster.folder().join(name).join("known-masters");
            let knows_all = async || Ok(std::fs::read_to_string(&file).is_ok_and(|text| text.lines().count() == 3));
            ensure!(eventually(PATIENCE, knows_all).await?, "{name} does not learn of new masters");
        }
        cluster.kill("master-1", "KILL")?;
        // By then the others would be silent too, if the new leader did not hear them.
        wait_for(&cluster, "node", "master-1", |node| node["state"] == "silent").await?;
        for name in nodes {
            wait_for(&cluster, "node", name, |node| node["state"] == "live").await?;
            cluster.kill(name, "KILL")?;
            std::fs::remove_file(cluster.folder().join(name).join("tls/node.json"))?;
            cluster.start_process(name)?;
        }
        cluster.wipe()
    })
}
