//! A node that is gone, and the one that takes its place.

use super::healing::{PATIENCE, audited, declare_new, empty, node, plan};
use super::{block_on, client_with_bucket, eventually};
use crate::cluster::Cluster;
use crate::content::TestBody;
use crate::oracle::ReadResult;
use crate::workload::{path, read_file};
use anyhow::{Context as _, Result, ensure};
use cairn_client::{Client, PutOptions};
use cairn_common::membership::{Node, NodeState};

/// What happens to the node that is replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// Its machine is gone for ever, and the new one has its name.
    SameName,
    /// Its machine is gone for ever, and the new one has another name.
    OtherName,
    /// It comes back with all of its data, after the new one has joined.
    ComesBack,
}

/// Stores files, so that every node has some.
async fn files(client: &Client) -> Result<Vec<TestBody>> {
    let bodies: Vec<TestBody> = (0..12).map(|seed| TestBody { seed: 700 + seed, length: 1 << 20 }).collect();
    for (n, body) in bodies.iter().enumerate() {
        client.put(&path(&n.to_string())?, body.source(), PutOptions::default()).await?;
    }
    Ok(bodies)
}

async fn are_there(client: &Client, bodies: &[TestBody]) -> Result<()> {
    for (n, body) in bodies.iter().enumerate() {
        let found = read_file(client, &n.to_string()).await?;
        ensure!(found == ReadResult::File(body.length, body.hash()), "file {n} is {found:?}");
    }
    Ok(())
}

/// Kills a node, and waits until the masters count it as one that is gone.
async fn lose(cluster: &Cluster, client: &Client, name: &str) -> Result<()> {
    cluster.kill(name, "KILL")?;
    let id = node(&client.status().await?, name)?.id;
    let is_silent = async || {
        let status = client.status().await?;
        Ok(status.heartbeats.get(&id).is_none_or(|(silent_ms, _)| *silent_ms > 10_000))
    };
    ensure!(eventually(PATIENCE, is_silent).await?, "{name} was killed and is still heard");
    Ok(())
}

/// One command replaces a node: in the end there are as many as before, all in the ring, with every chunk, and nobody is asked for anything.
pub fn one_command(fate: Fate) -> Result<()> {
    block_on(async {
        let cluster = Cluster::start(plan(3, 2, None))?;
        let client = client_with_bucket(&cluster).await?;
        let bodies = files(&client).await?;
        let old = "chunkserver-3";
        let old_id = node(&client.status().await?, old)?.id;
        lose(&cluster, &client, old).await?;
        let told = cluster.cli_json(&["admin", "node", "replace", old])?;
        let token = told[0]["token"].as_str().context("a replacement has a token")?.to_owned();
        let new = if fate == Fate::SameName { old } else { "chunkserver-4" };
        std::fs::write(cluster.folder().join(format!("nodes/{new}.token")), token)?;
        if fate == Fate::SameName {
            std::fs::remove_dir_all(cluster.folder().join(old))?;
            std::fs::create_dir_all(&cluster.disks(old)[0])?;
            declare_new(&cluster.disks(old)[0])?;
            cluster.start_process(old)?;
        } else {
            ensure!(cluster.add("chunkserver", &[])? == new, "the new node has another name");
        }
        if fate == Fate::ComesBack {
            // It may have been forgotten already: then it ends by itself, and says why.
            cluster.comes_up_within(old, 5)?;
        }
        let is_over = async || {
            let status = client.status().await?;
            let is_gone = status.membership.nodes.get(&old_id).is_none_or(|node| node.state == NodeState::Removed);
            let servers = |node: &&Node| node.roles.chunkserver && node.state == NodeState::Live;
            let live = status.membership.nodes.values().filter(servers).count();
            Ok(is_gone && live == 3 && status.membership.rings.len() == 1)
        };
        let status = async || client.status().await.map(|status| status.alarms);
        ensure!(eventually(PATIENCE, is_over).await?, "{fate:?}: not replaced: {:?}", status().await?);
        are_there(&client, &bodies).await?;
        audited(&cluster).await?;
        client.close().await;
        cluster.wipe()
    })
}

/// `node rm --force` forgets a node that is gone, whatever it held; what the others have is enough.
pub fn forced() -> Result<()> {
    block_on(async {
        let cluster = Cluster::start(plan(4, 2, None))?;
        let client = client_with_bucket(&cluster).await?;
        let bodies = files(&client).await?;
        lose(&cluster, &client, "chunkserver-4").await?;
        for _ in 0..2 {
            let removed = cluster.cli(&["admin", "node", "rm", "--force", "chunkserver-4"])?;
            ensure!(removed.status.success(), "rm --force: {}", String::from_utf8_lossy(&removed.stderr));
        }
        let settled = async || Ok(client.status().await?.membership.rings.len() == 1);
        ensure!(eventually(PATIENCE, settled).await?, "not made up for: {:?}", client.status().await?.alarms);
        are_there(&client, &bodies).await?;
        audited(&cluster).await?;
        client.close().await;
        cluster.wipe()
    })
}

/// A drain goes on after a crash of the node that is drained, and tells a number that only falls.
pub fn drain_with_a_crash() -> Result<()> {
    block_on(async {
        let cluster = Cluster::start(plan(4, 2, None))?;
        let client = client_with_bucket(&cluster).await?;
        let bodies = files(&client).await?;
        client.close().await;
        let client = cluster.client().await?;
        let drained = cluster.cli(&["admin", "node", "drain", "chunkserver-2"])?;
        ensure!(drained.status.success(), "draining: {}", String::from_utf8_lossy(&drained.stderr));
        cluster.kill("chunkserver-2", "KILL")?;
        cluster.start_process("chunkserver-2")?;
        let mut left = u64::MAX;
        let is_empty = async || {
            let alarms = client.status().await?.alarms;
            if let Some(alarm) = alarms.iter().find(|alarm| alarm.contains("chunkserver-2 is draining")) {
                let number = alarm.split(": ").nth(1).and_then(|rest| rest.split(' ').next()?.parse().ok());
                let number = number.with_context(|| format!("no number in {alarm:?}"))?;
                ensure!(number <= left, "{number} chunks to go, after {left}");
                left = number;
            }
            Ok(alarms.iter().any(|alarm| alarm.contains("chunkserver-2 is drained: it can be unplugged")))
        };
        ensure!(eventually(PATIENCE, is_empty).await?, "never drained: {:?}", client.status().await?.alarms);
        are_there(&client, &bodies).await?;
        client.close().await;
        cluster.wipe()
    })
}

/// A draining node keeps its replicas for an open upload window, longer than its ring is kept. Then their new owner dies, and
/// returns without them while the draining node is down.
pub fn the_new_owner_dies_during_a_drain() -> Result<()> {
    block_on(async {
        let cluster = Cluster::start(plan(1, 1, None))?;
        let client = client_with_bucket(&cluster).await?;
        let bodies = files(&client).await?;
        let new = cluster.add("chunkserver", &[])?;
        cluster.cli_json(&["admin", "node", "drain", "chunkserver-1"])?;
        let is_retired = async || Ok(client.status().await?.membership.rings.len() == 1);
        ensure!(eventually(PATIENCE, is_retired).await?, "not moved: {:?}", client.status().await?.alarms);
        cluster.kill(&new, "KILL")?;
        are_there(&client, &bodies).await?;

        cluster.kill("chunkserver-1", "KILL")?;
        start_with_an_empty_disk(&cluster, &new)?;
        let is_told = async || Ok(client.status().await?.alarms.concat().contains("may be on a node that is silent"));
        ensure!(eventually(PATIENCE, is_told).await?, "no loss is told: {:?}", client.status().await?.alarms);
        let listed = cluster.cli_json(&["admin", "damaged", "--unavailable"])?;
        ensure!(listed.iter().filter(|file| file["unavailable"] == true).count() == bodies.len(), "{listed:?}");
        cluster.start_process("chunkserver-1")?;
        audited(&cluster).await?;
        client.close().await;
        cluster.wipe()
    })
}

/// The disk with the only replicas is exchanged for an empty one, and its node is drained.
pub fn a_drain_that_leaves_chunks_lost() -> Result<()> {
    block_on(async {
        let (cluster, name) = (Cluster::start(plan(2, 1, None))?, "chunkserver-1");
        let client = client_with_bucket(&cluster).await?;
        files(&client).await?;
        client.close().await;
        cluster.kill(name, "TERM")?;
        start_with_an_empty_disk(&cluster, name)?;
        cluster.cli_json(&["admin", "node", "drain", name])?;
        let client = cluster.client().await?;
        let alarms = async || client.status().await.map(|status| status.alarms.concat());
        let says = async |words: &str| eventually(PATIENCE, async || Ok(alarms().await?.contains(words))).await;
        ensure!(says("handed over all that it can read").await?, "{}", alarms().await?);
        ensure!(!cluster.cli(&["admin", "node", "rm", name])?.status.success(), "it was removed without force");
        files(&client).await?;
        ensure!(says("is drained: it can be unplugged").await?, "{}", alarms().await?);
        cluster.cli_json(&["admin", "node", "rm", name])?;
        client.close().await;
        cluster.wipe()
    })
}

fn start_with_an_empty_disk(cluster: &Cluster, name: &str) -> Result<()> {
    let disk = &cluster.disks(name)[0];
    empty(disk)?;
    declare_new(disk)?;
    cluster.start_process(name)
}
