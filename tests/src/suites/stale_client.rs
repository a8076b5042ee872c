//! Clients that slept through changes of the ring.

use super::{block_on, client_with_bucket};
use crate::cluster::{Cluster, Plan, Shape};
use crate::content::TestBody;
use crate::oracle::ReadResult;
use crate::workload::{path, read_file};
use anyhow::{Context as _, Result, ensure};
use cairn_client::PutOptions;

/// A client knows one ring and sleeps, as a suspended machine does, while `changes` others follow it. Then it reads what was written
/// since, and writes.
pub fn a_client_that_slept(changes: u32) -> Result<()> {
    let shape = Shape::Split { masters: 1, chunkservers: 4, gateways: 0 };
    let config = "repair-pause = 1\n";
    let cluster = Cluster::start(Plan { replicas: Some(2), config, ..Plan::new(shape) })?;
    // What runs on it stands still while nobody waits for it: the client's own refreshing as well.
    let asleep = tokio::runtime::Builder::new_current_thread().enable_all().build().context("a runtime")?;
    let sleeper = asleep.block_on(client_with_bucket(&cluster))?;
    let known = sleeper.view().epoch();
    let (written, after) = (TestBody { seed: 1, length: 12 << 20 }, TestBody { seed: 2, length: 12 << 20 });
    block_on(async {
        let client = cluster.client().await?;
        let status = client.status().await?;
        let nodes: Vec<_> = status.membership.ring().context("a ring")?.members.iter().map(|it| it.node).collect();
        let last = changes.saturating_sub(5);
        for change in 0..changes {
            // While nothing is stored rings follow each other at once; the last ones have something to move.
            if change == last {
                client.put(&path("written")?, written.source(), PutOptions::default()).await?;
            }
            client.set_node(nodes[change as usize % nodes.len()], Some(100 + 7 * change), None).await?;
        }
        client.close().await;
        Ok(())
    })?;
    ensure!(sleeper.view().epoch() == known, "it did not sleep");
    asleep.block_on(async {
        ensure!(
            read_file(&sleeper, "written").await? == ReadResult::File(written.length, written.hash()),
            "the wrong bytes"
        );
        sleeper.put(&path("after")?, after.source(), PutOptions::default()).await?;
        ensure!(read_file(&sleeper, "after").await? == ReadResult::File(after.length, after.hash()), "the wrong bytes");
        let behind = sleeper.status().await?.membership.epoch().0 - known.0;
        ensure!(behind >= u64::from(changes), "it was behind by {behind} rings only");
        sleeper.close().await;
        Ok(())
    })?;
    block_on(super::healing::audited(&cluster))?;
    cluster.wipe()
}

/// Two clients connect before the cluster has a chunkserver, as a gateway may. As soon as one is ready, the first writes to it, and the second finds
/// the replica there.
pub fn clients_older_than_the_first_chunkserver() -> Result<()> {
    let shape = Shape::Split { masters: 1, chunkservers: 0, gateways: 0 };
    let cluster = Cluster::start(Plan { replicas: Some(1), ..Plan::new(shape) })?;
    block_on(async {
        let (writer, reader) = (client_with_bucket(&cluster).await?, cluster.client().await?);
        let (file, body) = (path("first")?, TestBody { seed: 1, length: 100_000 });
        let refusal = writer.put(&file, body.source(), PutOptions::default()).await.err().context("a refusal")?;
        ensure!(refusal.to_string().contains("no chunkserver serves yet"), "{refusal}");
        cluster.add("chunkserver", &[])?;
        writer.put(&file, body.source(), PutOptions::default()).await?;
        let copies = reader.copies(&reader.locate(&file, 0).await?.entries[0]).await;
        ensure!(matches!(copies[..], [(_, Ok(_))]), "{copies:?}");
        writer.close().await;
        Ok(())
    })?;
    cluster.wipe()
}
