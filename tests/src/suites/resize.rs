//! The cluster changes shape under load: a node is given another weight, one another zone, one a disk more, which is taken out again.

use super::healing::{PATIENCE, audited, node, plan};
use super::kills::Counted;
use super::{block_on, client_with_bucket, eventually};
use crate::cluster::{Cluster, Plan};
use crate::oracle::Oracle;
use crate::workload::{Load, LoadOptions, check_everything};
use anyhow::{Context as _, Result, bail, ensure};
use cairn_client::Client;
use cairn_common::membership::VolumeState;
use cairn_common::wire::master::Status;
use std::sync::Arc;

/// The node whose disks change.
const NAME: &str = "chunkserver-2";
const WEIGHT: u32 = 1_000;
/// That of another node: copies of an upload under way may come to share it.
const ZONE: &str = "chunkserver-1";

fn fine(cluster: &Cluster, arguments: &[&str]) -> Result<()> {
    let output = cluster.cli(arguments)?;
    ensure!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// Starts the node again, with so many disks.
fn start_with(cluster: &Cluster, disks: u32) -> Result<()> {
    cluster.kill(NAME, "TERM")?;
    cluster.set_disks(NAME, disks)?;
    cluster.start_process(NAME)
}

/// The cluster's status, in which the nodes are still what they were set to.
async fn as_set(client: &Client) -> Result<Status> {
    let status = client.status().await?;
    let weight = node(&status, NAME)?.weight;
    ensure!(weight == WEIGHT, "its weight is {weight} again");
    ensure!(node(&status, "chunkserver-4")?.zone == ZONE, "its zone is another again");
    Ok(status)
}

/// State and chunks of the node's second disk.
async fn second_disk(client: &Client) -> Result<(VolumeState, u64)> {
    let status = as_set(client).await?;
    let node = node(&status, NAME)?;
    let found = node.volumes.iter().find(|(_, volume)| volume.label == "disk-2");
    let (id, volume) = found.context("there is no second disk")?;
    let reports = status.heartbeats.get(&node.id).map_or(&[][..], |(_, heartbeat)| &heartbeat.volumes);
    let chunks = reports.iter().find(|report| report.volume == *id).map_or(0, |report| report.chunks);
    Ok((volume.state, chunks))
}

/// All of it under load; no client notices, and each node stays what it was set to, whatever its process is started with.
pub fn under_load(bug: Option<&'static str>, seed: u64) -> Result<Counted> {
    block_on(async {
        // A restart must not look like a death.
        let cluster = Cluster::start(Plan { config: "repair-pause = 1\n", ..plan(4, 2, bug) })?;
        let (client, oracle) = (client_with_bucket(&cluster).await?, Arc::new(Oracle::default()));
        let options = LoadOptions { workers: 3, seed, name: "growing".to_owned(), strict: true };
        let mut load = Load::start(&client, &oracle, &options);
        load.advance(60).await?;
        fine(&cluster, &["admin", "node", "set", NAME, "--weight", &WEIGHT.to_string()])?;
        fine(&cluster, &["admin", "node", "set", "chunkserver-4", "--zone", ZONE])?;
        load.advance(20).await?;
        start_with(&cluster, 2)?;
        let in_use = async || Ok(second_disk(&client).await?.1 > 5);
        if !eventually(PATIENCE, in_use).await? {
            // A load that failed writes nothing.
            load.finish().await?;
            bail!("a new disk is not used: {:?}", second_disk(&client).await?);
        }
        fine(&cluster, &["admin", "disk", "drain", NAME, "disk-2"])?;
        load.advance(20).await?;
        load.finish().await?;
        // Its window counts on chunks where they are.
        client.close().await;
        let client = cluster.client().await?;
        let empty = async || Ok(second_disk(&client).await?.0 == VolumeState::Retired);
        ensure!(eventually(PATIENCE, empty).await?, "never empty: {:?}", second_disk(&client).await?);
        start_with(&cluster, 1)?;
        std::fs::remove_dir_all(cluster.folder().join(NAME).join("disk-2"))?;
        as_set(&client).await?;
        audited(&cluster).await?;
        check_everything(&client, &oracle, "").await?;
        client.close().await;
        cluster.wipe()?;
        Ok(Counted::of(4, &oracle))
    })
}
