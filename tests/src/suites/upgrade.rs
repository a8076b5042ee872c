//! Two releases in one group of masters: the older one is a build that knows one feature level less.

use super::kills::Counted;
use super::masters::leader_first;
use super::{block_on, client_with_bucket};
use crate::cluster::{Cluster, Plan, Shape};
use crate::oracle::Oracle;
use crate::workload::{Load, LoadOptions, check_everything};
use anyhow::{Context as _, Result, ensure};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const CHUNKSERVER: &str = "chunkserver-1";
const OLDER: &str = "older-release";
/// The feature level of today's release. The older one has one less.
const LEVEL: u64 = cairn_common::wire::level::FEATURE_LEVEL as u64;
/// Longer than a leader waits between two looks at the releases.
const LOOK: Duration = Duration::from_secs(6);
const PATIENCE: Duration = Duration::from_secs(30);

/// Three masters are replaced by the newer release, one after the other, under load. Only with the last of them, and the chunkserver, the new
/// level is used, and then the older release does not come back, whether it finds that in the log or in its state. No operation fails.
pub fn one_by_one(seed: u64) -> Result<Counted> {
    block_on(async {
        let shape = Shape::Split { masters: 3, chunkservers: 1, gateways: 0 };
        let cluster = Cluster::start(Plan { replicas: Some(1), bug: Some(OLDER), ..Plan::new(shape) })?;
        let (client, oracle) = (client_with_bucket(&cluster).await?, Arc::new(Oracle::default()));
        let options = LoadOptions { workers: 4, seed, name: "load".to_owned(), strict: true };
        let load = Load::start(&client, &oracle, &options);
        let names = leader_first(&cluster)?;
        cluster.kill(&names[1], "TERM")?;
        cluster.start_process_as(&names[1], None)?;
        let has_begun = async || Ok(upgrade(&cluster)?["state"] == "replacing");
        ensure!(super::eventually(PATIENCE, has_begun).await?, "a leader of the older release sees no upgrade");
        refuses_to_finish(&cluster, &names[2])?;
        cluster.cli_json(&["admin", "upgrade", "hold"])?;
        ensure!(upgrade(&cluster)?["held"] == true, "the hold is not shown");
        cluster.kill(&names[0], "TERM")?;
        cluster.start_process_as(&names[0], None)?;
        tokio::time::sleep(LOOK).await;
        ensure!(level(&cluster)? == LEVEL - 1, "a level is used that a master does not know");
        let last = &names[2];
        cluster.kill(last, "TERM")?;
        tokio::time::sleep(LOOK).await;
        ensure!(level(&cluster)? == LEVEL - 1, "a level is used that a master may not know, which is down");
        refuses_to_finish(&cluster, last)?;
        cluster.start_process_as(last, None)?;
        tokio::time::sleep(LOOK).await;
        ensure!(level(&cluster)? == LEVEL - 1, "the way back is closed, though nobody said so");
        refuses_to_finish(&cluster, CHUNKSERVER)?;
        load.finish().await?;
        cluster.kill(CHUNKSERVER, "TERM")?;
        cluster.start_process_as(CHUNKSERVER, None)?;
        let is_held = async || Ok(upgrade(&cluster)?["state"] == "held");
        ensure!(super::eventually(PATIENCE, is_held).await?, "the upgrade still waits for a node");
        cluster.kill(CHUNKSERVER, "KILL")?;
        refuses_to_finish(&cluster, CHUNKSERVER)?;
        cluster.start_process_as(CHUNKSERVER, None)?;
        let load = Load::start(&client, &oracle, &LoadOptions { name: "later".to_owned(), ..options });
        let is_finished = async || Ok(cluster.cli(&["admin", "upgrade", "finish"])?.status.success());
        ensure!(super::eventually(PATIENCE, is_finished).await?, "the upgrade cannot be finished");
        ensure!(level(&cluster)? == LEVEL, "the level is not raised");
        load.finish().await?;
        check_everything(&client, &oracle, "").await?;
        cluster.kill(CHUNKSERVER, "TERM")?;
        cluster.start_process(CHUNKSERVER)?;
        let is_named = async || {
            let records = cluster.cli_json(&["admin", "status"])?;
            let mut alarms = records.iter().filter_map(|record| record["alarm"].as_str());
            Ok(alarms.any(|alarm| alarm.contains(CHUNKSERVER) && alarm.contains("runs a release from before")))
        };
        ensure!(super::eventually(PATIENCE, is_named).await?, "no alarm names a node that went back");
        // First it has the command in its log only, then in its state.
        for (signal, complaint) in
            [("KILL", format!("log entry of feature level {LEVEL}")), ("TERM", format!("is of feature level {LEVEL}"))]
        {
            cluster.kill(last, signal)?;
            ensure!(cluster.start_process(last).is_err(), "the older release goes on behind what it does not know");
            let log = std::fs::read_to_string(cluster.folder().join(last).join("log"))?;
            ensure!(log.contains(&complaint), "it does not say {complaint:?}: {log}");
            cluster.start_process_as(last, None).context("with the newer release")?;
        }
        client.close().await;
        cluster.wipe()?;
        Ok(Counted::of(3, &oracle))
    })
}

/// A cluster of three goes from the release before to this one and back, node by node and again and again, under load; at last it stays. No operation
/// fails, and everything is as it was written. Then the release before does not start any more.
pub fn there_and_back(earlier: &Path, seed: u64, upgrades: u64) -> Result<Counted> {
    block_on(async {
        let today = crate::settings::program()?;
        let plan = Plan { program: Some(earlier.to_owned()), ..Plan::new(Shape::Nodes(3)) };
        let mut cluster = Cluster::start(plan)?;
        let (client, oracle) = (client_with_bucket(&cluster).await?, Arc::new(Oracle::default()));
        let options = LoadOptions { workers: 4, seed, name: "load".to_owned(), strict: true };
        let load = Load::start(&client, &oracle, &options);
        for upgrade in 0..upgrades {
            if upgrade > 0 {
                replace_all(&mut cluster, earlier).await.with_context(|| format!("going back, after {upgrade}"))?;
            }
            replace_all(&mut cluster, &today).await.with_context(|| format!("upgrade {upgrade}"))?;
        }
        cluster.cli_json(&["admin", "upgrade", "finish"])?;
        load.finish().await?;
        check_everything(&client, &oracle, "load").await?;
        let complaints = cluster.error_lines()?;
        ensure!(complaints.is_empty(), "{complaints:?}");
        let last = &cluster.plan().names()[2];
        cluster.kill(last, "TERM")?;
        cluster.set_program(earlier.to_owned());
        ensure!(!cluster.comes_up_within(last, 20)?, "the release before goes on behind what it does not know");
        client.close().await;
        cluster.wipe()?;
        Ok(Counted::of(upgrades, &oracle))
    })
}

/// Replaces the program of each node, the leading one last, as docs/upgrade.md says it.
async fn replace_all(cluster: &mut Cluster, program: &Path) -> Result<()> {
    let mut names = leader_first(cluster)?;
    names.reverse();
    for name in &names {
        cluster.kill(name, "TERM")?;
        cluster.set_program(program.to_owned());
        cluster.start_process(name).with_context(|| name.clone())?;
        let is_whole = async || {
            let told = cluster.cli_json(&["admin", "status"])?;
            Ok(told.iter().any(|record| record["health"] == "good"))
        };
        ensure!(super::eventually(PATIENCE, is_whole).await?, "the cluster is not whole again after {name}");
    }
    Ok(())
}

/// `admin upgrade finish` fails, and names `node`.
fn refuses_to_finish(cluster: &Cluster, node: &str) -> Result<()> {
    let output = cluster.cli(&["admin", "upgrade", "finish"])?;
    let message = String::from_utf8_lossy(&output.stderr);
    ensure!(!output.status.success() && message.contains(node), "it is finished without {node}: {message}");
    Ok(())
}

/// The first record of `admin upgrade status`.
pub(super) fn upgrade(cluster: &Cluster) -> Result<serde_json::Value> {
    cluster.cli_json(&["admin", "upgrade", "status"])?.into_iter().next().context("admin upgrade status is empty")
}

fn level(cluster: &Cluster) -> Result<u64> {
    let told = cluster.cli_json(&["admin", "status"])?;
    told.iter().find_map(|record| record["feature_level"].as_u64()).context("admin status tells no level")
}
