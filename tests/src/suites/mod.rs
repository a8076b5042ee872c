//! The suites as functions: what they counted, or the promise that was broken.

pub mod audit;
pub mod backup;
pub mod bucket_logs;
pub mod chaos;
pub mod clocks;
mod coded_scene;
pub mod codes;
pub mod disks;
pub mod duplicate_master;
pub mod epochs;
pub mod events;
pub mod full_master;
pub mod healing;
pub mod keep_going;
pub mod kills;
pub mod lost_answers;
pub mod masters;
pub mod memory;
pub mod one_machine;
pub mod open_files;
pub mod outages;
pub mod power;
pub mod quorum;
pub mod releases;
pub mod replace;
pub mod resize;
pub mod room;
pub mod rot;
pub mod stale_client;
pub mod standbys;
pub mod succession;
pub mod thin_disk;
pub mod upgrade;

use crate::cluster::Cluster;
use crate::workload::BUCKET;
use anyhow::{Context as _, Result};
use cairn_client::Client;
use cairn_common::bucket::BucketChange;
use cairn_common::name::BucketName;
use std::future::Future;
use std::time::Duration;

/// Runs a suite's future.
pub fn block_on<T>(suite: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().context("a runtime")?;
    runtime.block_on(suite)
}

/// A client, and the bucket of the load.
pub async fn client_with_bucket(cluster: &Cluster) -> Result<Client> {
    let client = cluster.client().await?;
    client.create_bucket(&BucketName::new(BUCKET)?, None).await?;
    Ok(client)
}

/// Has the bucket of the load keep nothing of its past: what is removed is to be collected.
pub async fn without_history(client: &Client) -> Result<()> {
    let change = BucketChange { history_ms: Some(0), ..BucketChange::default() };
    Ok(client.set_bucket(&BucketName::new(BUCKET)?, change).await?)
}

/// Asks until something is so; `false` after `patience`. For what a server does in its own time.
pub async fn eventually(patience: Duration, mut is_so: impl AsyncFnMut() -> Result<bool>) -> Result<bool> {
    const PAUSE: Duration = Duration::from_millis(100);
    let mut left = patience;
    loop {
        if is_so().await? {
            return Ok(true);
        }
        if left < PAUSE {
            return Ok(false);
        }
        left -= PAUSE;
        tokio::time::sleep(PAUSE).await;
    }
}
