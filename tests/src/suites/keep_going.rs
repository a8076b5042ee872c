//! What would stop masters, or wait for a person, in a cluster that is only used.

use super::healing::PATIENCE;
use super::masters::leader_first;
use super::{block_on, client_with_bucket, eventually};
use crate::cluster::{Cluster, Plan, Shape};
use crate::content::TestBody;
use crate::workload::path;
use anyhow::{Context as _, Result, ensure};
use cairn_client::{Client, PutOptions};
use cairn_common::limits::INLINE_MAX_BYTES;
use futures::{StreamExt as _, TryStreamExt as _};
use std::ops::Range;

/// The body of the small file with this number.
pub(super) fn small(number: u64) -> TestBody {
    TestBody { seed: 70_000 + number, length: INLINE_MAX_BYTES }
}

/// Writes the small files with these numbers.
pub(super) async fn put_small(client: &Client, numbers: Range<u64>) -> Result<()> {
    let put = async |number: u64| {
        client.put(&path(&number.to_string())?, small(number).source(), PutOptions::default()).await?;
        anyhow::Ok(())
    };
    futures::stream::iter(numbers).map(put).buffer_unordered(48).try_collect().await
}

/// A master misses 48 MiB, and the leadership changes meanwhile. It catches up without copying the state.
pub fn a_master_that_was_away_catches_up_from_the_log() -> Result<()> {
    block_on(async {
        let shape = Shape::Split { masters: 3, chunkservers: 1, gateways: 0 };
        let cluster = Cluster::start(Plan { replicas: Some(1), config: "backup-pause = 0\n", ..Plan::new(shape) })?;
        let client = client_with_bucket(&cluster).await?;
        let mut masters = leader_first(&cluster)?;
        let (away, next) = masters.pop().zip(masters.pop()).context("too few masters")?;
        let log = cluster.folder().join(&away).join("log");
        let copies = || anyhow::Ok(std::fs::read_to_string(&log)?.matches("taking over the state").count());
        let joined = std::fs::read_to_string(cluster.folder().join("master-2/log"))?;
        ensure!(joined.contains("as_files=true"), "a master of the same release has joined by rows");
        cluster.kill(&away, "KILL")?;
        let before = copies()?;
        put_small(&client, 0..3072).await?;
        cluster.cli(&["admin", "master", "transfer", &next])?;
        cluster.start_process(&away)?;
        let is_current = async || {
            let members = cluster.cli_json(&["admin", "master", "ls"])?;
            Ok(members.iter().filter(|member| member["active"] == true && member["lag"] == 0).count() == 3)
        };
        ensure!(eventually(PATIENCE, is_current).await?, "{away} does not catch up");
        ensure!(copies()? == before, "{away} has copied the state");
        client.close().await;
        cluster.wipe()
    })
}
