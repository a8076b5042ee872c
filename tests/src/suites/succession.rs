//! Masters that come and go while other nodes stay.

use super::{block_on, eventually};
use crate::cluster::{Cluster, Plan, Shape};
use anyhow::{Context as _, Result, ensure};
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

/// Two masters get a vote while a voter is down. Then all that it knows die, and it returns: the two need it for a majority.
pub fn a_voter_returns_to_masters_that_it_never_knew() -> Result<()> {
    block_on(async {
        let cluster = Cluster::start(Plan::new(Shape::Split { masters: 3, chunkservers: 0, gateways: 0 }))?;
        cluster.kill("master-3", "KILL")?;
        let new = [cluster.add("master", &[])?, cluster.add("master", &[])?];
        cluster.cli_json(&["admin", "master", "voters", "5"])?;
        cluster.cli_json(&["mb", "kept"])?;
        for name in &new {
            wait_for(&cluster, "master", name, |master| master["lag"] == 0).await?;
        }
        cluster.kill("master-1", "KILL")?;
        cluster.kill("master-2", "KILL")?;
        cluster.start_process("master-3")?;
        wait_for(&cluster, "master", "master-3", |master| master["lag"] == 0).await?;
        cluster.cli_json(&["rb", "kept"])?;
        cluster.wipe()
    })
}

/// A standby, which has no state, is brought into the group by a leader that joined after it.
pub fn a_standby_follows_a_younger_leader() -> Result<()> {
    block_on(async {
        let cluster = Cluster::start(Plan::new(Shape::Split { masters: 2, chunkservers: 0, gateways: 0 }))?;
        cluster.cli_json(&["admin", "master", "voters", "1"])?;
        let standby = cluster.add("master", &[])?;
        cluster.add("master", &[])?;
        for name in [&standby, "master-2", "master-1"] {
            cluster.cli_json(&["admin", "master", "remove", name])?;
        }
        cluster.cli_json(&["admin", "master", "add", &standby])?;
        wait_for(&cluster, "master", &standby, |master| master["lag"] == 0).await?;
        cluster.wipe()
    })
}

/// With one of three voters dead, no other is taken out, by either command. The refusal names the step that helps.
pub fn no_removal_takes_the_majority() -> Result<()> {
    block_on(async {
        let cluster = Cluster::start(Plan::new(Shape::Split { masters: 3, chunkservers: 0, gateways: 0 }))?;
        cluster.kill("master-3", "KILL")?;
        for name in ["master-1", "master-2"] {
            for command in [&["admin", "master", "remove", name][..], &["admin", "node", "rm", "--force", name]] {
                let refused = cluster.cli(command)?;
                let told = String::from_utf8_lossy(&refused.stderr);
                let is_explained = told.contains("admin master remove master-3") || told.contains("this node leads");
                ensure!(refused.status.code() == Some(2) && is_explained, "{command:?}: {told}");
            }
        }
        for name in ["master-3", "master-2"] {
            cluster.cli_json(&["admin", "master", "remove", name])?;
        }
        cluster.cli_json(&["mb", "served"])?;
        cluster.wipe()
    })
}

/// The network is renumbered while all nodes are down. Later each gets the address of another. `--join` names that of the first.
pub fn all_masters_move_at_once() -> Result<()> {
    block_on(async {
        let mut cluster = Cluster::start(Plan::new(Shape::Nodes(3)))?;
        cluster.cli_json(&["mb", "kept"])?;
        cluster.kill_all(&cluster.processes()?)?;
        cluster.move_to("127.0.0.2")?;
        cluster.up()?;
        for name in cluster.plan().names() {
            let has_moved = |master: &Value| master["address"].as_str().is_some_and(|url| url.contains("127.0.0.2"));
            wait_for(&cluster, "master", &name, |master| has_moved(master) && master["lag"] == 0).await?;
        }
        let nodes = cluster.processes()?;
        cluster.kill_all(&nodes)?;
        for (node, next) in nodes.iter().zip(nodes.iter().cycle().skip(1)) {
            let port = next.addresses["node"].rsplit(':').next().unwrap_or_default();
            cluster.change_saved(&format!("nodes/{}.env", node.name), "NODE_PORT", |_| port.to_owned())?;
        }
        cluster.change_saved("cluster.env", "MASTER", |_| nodes[1].addresses["node"].replace("http://", ""))?;
        cluster.up()?;
        for node in &nodes {
            wait_for(&cluster, "master", &node.name, |master| master["lag"] == 0).await?;
        }
        cluster.cli_json(&["rb", "kept"])?;
        cluster.wipe()
    })
}

/// Another cluster answers at the address that a gateway was given, while its own master is down. It says so, and waits.
pub fn a_stranger_does_not_remove_a_node() -> Result<()> {
    block_on(async {
        let shape = |gateways| Plan::new(Shape::Split { masters: 1, chunkservers: 0, gateways });
        let (cluster, stranger) = (Cluster::start(shape(1))?, Cluster::start(shape(0))?);
        let own = cluster.processes()?;
        let address = own.iter().find_map(|process| process.addresses.get("node")).context("a master")?;
        let port = address.rsplit(':').next().context("a port")?;
        cluster.kill_all(&own)?;
        stranger.kill("master-1", "TERM")?;
        stranger.change_saved("nodes/master-1.env", "NODE_PORT", |_| port.to_owned())?;
        stranger.start_process("master-1")?;
        ensure!(!cluster.comes_up_within("gateway-1", 1)?, "it serves another cluster");
        let log = || std::fs::read_to_string(cluster.folder().join("gateway-1/log"));
        let waits = async || Ok(log()?.contains("waiting for the masters"));
        ensure!(eventually(PATIENCE, waits).await? && !log()?.contains("do not admit"), "{}", log()?);
        stranger.wipe()?;
        cluster.start_process("master-1")?;
        cluster.start_process("gateway-1")?;
        cluster.wipe()
    })
}

/// A master that is to be replaced comes back, and another dies. The replacement gets its vote all the same, and the old one can be unplugged.
pub fn a_replacement_votes_while_another_voter_is_down() -> Result<()> {
    block_on(async {
        let cluster = Cluster::start(Plan::new(Shape::Split { masters: 3, chunkservers: 0, gateways: 0 }))?;
        cluster.kill("master-3", "KILL")?;
        let has_token = async || {
            let Ok(told) = cluster.cli_json(&["admin", "node", "replace", "master-3"]) else { return Ok(false) };
            let token = told[0]["token"].as_str().context("a replacement has a token")?;
            std::fs::write(cluster.folder().join("nodes/master-4.token"), token)?;
            Ok(true)
        };
        ensure!(eventually(PATIENCE, has_token).await?, "a dead master cannot be replaced");
        cluster.start_process("master-3")?;
        cluster.kill("master-2", "KILL")?;
        cluster.add("master", &[])?;
        let list = || cluster.cli_json(&["admin", "master", "ls"]);
        let is_handed_over = |master: &Value| master["name"] != "master-3" && master["role"] != "learner";
        let has_left = async || Ok(list().is_ok_and(|all| all.iter().all(is_handed_over)));
        ensure!(eventually(PATIENCE, has_left).await?, "{:?}", list());
        let _may_have_ended_by_itself = cluster.kill("master-3", "KILL");
        cluster.cli_json(&["mb", "served"])?;
        cluster.wipe()
    })
}
