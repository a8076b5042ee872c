//! What the suites with erasure codes do to a cluster, and ask of it.

use super::healing::{PATIENCE, declare_new, empty};
use super::{client_with_bucket, eventually, without_history};
use crate::cluster::{Cluster, Plan};
use crate::content::{TestBody, TestRng};
use crate::oracle::Oracle;
use crate::workload::{BUCKET, check_everything, path};
use anyhow::{Context as _, Result, ensure};
use cairn_client::{Client, PutOptions};
use cairn_common::wire::coding::CodeStatus;
use serde_json::Value;
use std::path::PathBuf;
use std::sync::Arc;

/// Lengths of files: a mirrored one, the shortest stripe of 4+2, one that no k divides, and several chunks.
const LENGTHS: [u64; 5] = [20_000, 128 << 10, 700_001, 2 << 20, (5 << 20) + 1];

/// A cluster, a client of it, and what that has written.
pub(super) struct Scene {
    pub(super) cluster: Cluster,
    pub(super) client: Client,
    pub(super) oracle: Arc<Oracle>,
}

impl Scene {
    pub(super) async fn start(plan: Plan) -> Result<Scene> {
        Scene::of(Cluster::start(plan)?).await
    }

    pub(super) async fn of(cluster: Cluster) -> Result<Scene> {
        let client = client_with_bucket(&cluster).await?;
        without_history(&client).await?;
        Ok(Scene { cluster, client, oracle: Arc::default() })
    }

    /// Files of all [`LENGTHS`], `rounds` times, which no others have the bytes of.
    pub(super) async fn write(&self, name: &str, rounds: usize) -> Result<()> {
        let mut dice = TestRng::new(0, name);
        for (number, length) in LENGTHS.repeat(rounds).into_iter().enumerate() {
            let (key, body) = (format!("{name}/{number}"), TestBody { seed: dice.number(), length });
            self.oracle.begin(&key, Some(body));
            self.client.put(&path(&key)?, body.source(), PutOptions::default()).await.with_context(|| key.clone())?;
            self.oracle.acknowledge(&key);
        }
        Ok(())
    }

    /// One file that the server codes, and not the client of this process.
    pub(super) fn write_through_gateway(&self, key: &str) -> Result<()> {
        let (body, file) = (TestBody { seed: 1, length: 6 << 20 }, self.cluster.folder().join("upload"));
        std::fs::write(&file, body.bytes())?;
        self.oracle.begin(key, Some(body));
        let (from, to) = (file.to_string_lossy(), format!("cairn://{BUCKET}/{key}"));
        self.cluster.cli_json(&["--endpoint", &self.cluster.api, "--direct=never", "put", &from, &to])?;
        self.oracle.acknowledge(key);
        Ok(())
    }

    pub(super) async fn check(&self, when: &str) -> Result<()> {
        check_everything(&self.client, &self.oracle, "").await.with_context(|| when.to_owned()).map(drop)
    }

    pub(super) fn admin(&self, words: &str) -> Result<Vec<Value>> {
        self.cluster.cli_json(&Vec::from_iter(["admin"].into_iter().chain(words.split(' '))))
    }

    /// Waits until the code is this one, and all chunks are stored so.
    pub(super) async fn converted(&self, code: &str) -> Result<CodeStatus> {
        let name = |status: &CodeStatus| status.code.map_or("replicas".to_owned(), |code| code.to_string());
        let is_done = |status: CodeStatus| name(&status) == code && status.to_convert.chunks == 0;
        let done = eventually(PATIENCE, async || Ok(self.client.code_status(None).await.is_ok_and(is_done))).await?;
        let status = self.client.code_status(None).await?;
        ensure!(done, "not converted to {code}: {status:?}");
        Ok(status)
    }

    /// Waits until the disks hold what the masters list, and nothing else.
    pub(super) async fn nothing_is_leaked(&mut self) -> Result<()> {
        self.admin("collect set --read-grace 1")?;
        self.reconnect().await?;
        let counts = async || {
            let (status, code) = (self.client.status().await?, self.client.code_status(None).await?);
            let volumes = status.heartbeats.values().flat_map(|(_, heartbeat)| &heartbeat.volumes);
            let mut listed =
                if code.code.is_none() { code.chunks.chunks * u64::from(status.membership.replicas) } else { 0 };
            for key in self.oracle.keys() {
                let (_, stripes) = self.client.locate_stripes(&path(&key)?, 0).await?;
                listed += stripes.values().flatten().map(|stripe| u64::from(stripe.id.code().width())).sum::<u64>();
            }
            anyhow::Ok((volumes.map(|volume| volume.chunks).sum::<u64>(), listed, code.retired_bytes))
        };
        let is_so = |(held, listed, retired): (u64, u64, u64)| retired == 0 && held == listed;
        let done = eventually(PATIENCE, async || Ok(is_so(counts().await?))).await?;
        ensure!(done, "pieces that are held and listed, and retired bytes: {:?}", counts().await?);
        Ok(())
    }

    /// Waits for the fragments beyond the quorum, and ends the session: an open window protects what was written under it.
    pub(super) async fn reconnect(&mut self) -> Result<()> {
        std::mem::replace(&mut self.client, self.cluster.client().await?).close().await;
        Ok(())
    }

    pub(super) async fn health_becomes(&self, word: &str) -> Result<Value> {
        let cluster = || -> Result<Value> {
            let records = self.admin("status")?;
            records.into_iter().find(|record| record["type"] == "cluster").context("no record of the cluster")
        };
        let is_so = async || Ok(cluster()?["health"].as_str().is_some_and(|health| health.starts_with(word)));
        ensure!(eventually(PATIENCE, is_so).await?, "the cluster is not {word}: {}", cluster()?);
        cluster()
    }

    /// Restarts a node without some of its disks, by their places. Returns what [`Scene::put_back`] needs.
    pub(super) fn take_out(&self, node: &str, places: &[usize]) -> Result<Vec<PathBuf>> {
        self.cluster.kill(node, "KILL")?;
        let disks = Vec::from_iter(places.iter().map(|place| self.cluster.disks(node).remove(*place)));
        for disk in &disks {
            std::fs::rename(disk, disk.with_extension("away"))?;
            std::fs::create_dir(disk)?;
        }
        self.cluster.start_process(node)?;
        Ok(disks)
    }

    /// The node is down afterwards.
    pub(super) fn put_back(&self, node: &str, disks: &[PathBuf]) -> Result<()> {
        self.cluster.kill(node, "KILL")?;
        for disk in disks {
            std::fs::remove_dir_all(disk)?;
            std::fs::rename(disk.with_extension("away"), disk)?;
        }
        Ok(())
    }

    /// Restarts a node with empty disks at these places.
    pub(super) fn replace(&self, node: &str, places: &[usize]) -> Result<()> {
        self.cluster.kill(node, "KILL")?;
        for disk in places.iter().map(|place| self.cluster.disks(node).remove(*place)) {
            empty(&disk)?;
            declare_new(&disk)?;
        }
        self.cluster.start_process(node)
    }

    pub(super) async fn finish(self) -> Result<()> {
        self.client.close().await;
        self.cluster.wipe()
    }
}
