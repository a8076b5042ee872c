//! A node has no file left that it may open, because strangers hold connections to it and keep quiet. It may refuse what needs one; it may
//! lose nothing, take no disk out, and goes on by itself when they have gone.

use super::kills::Counted;
use super::{block_on, client_with_bucket};
use crate::cluster::{Cluster, Plan, Shape};
use crate::oracle::Oracle;
use crate::workload::{Load, LoadOptions, check_everything};
use anyhow::{Context as _, Result, ensure};
use cairn_common::seam::raise_open_files;
use futures::{StreamExt as _, TryStreamExt as _};
use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;

/// Files that the node may open beside those that it has open when the strangers come.
const LEFT: usize = 20;
/// How long the load goes on without them.
const WITHOUT: Duration = Duration::from_secs(4);
/// Files that are read at once meanwhile.
const READERS: usize = 8;

/// Has strangers open `connections` to a node that is under load and has just been started, so that it has hardly a pack open. The node must
/// not have more than a fifth of them left.
pub fn strangers_take_them_all(seed: u64, connections: usize) -> Result<Counted> {
    ensure!(raise_open_files()? > connections + 500, "this process may not open {connections} connections itself");
    block_on(async {
        let cluster = Cluster::start(Plan { config: "scrub-pause = 1\n", ..Plan::new(Shape::Nodes(1)) })?;
        let (client, oracle) = (client_with_bucket(&cluster).await?, Arc::new(Oracle::default()));
        let options = |name: &str, strict| LoadOptions { workers: 4, seed, name: name.to_owned(), strict };
        Load::start(&client, &oracle, &options("before", true)).finish().await?;
        cluster.kill("node-1", "KILL")?;
        cluster.start_process("node-1")?;
        client.status().await?;

        let pid = cluster.processes()?.first().and_then(|process| process.pid).context("the node is down")?;
        let before = limit(pid, open_files(pid)? + LEFT)?;
        let address = cluster.api.trim_start_matches("http://").to_owned();
        let strangers = futures::future::join_all((0..connections).map(|_| TcpStream::connect(&address))).await;
        let load = Load::start(&client, &oracle, &options("without", false));
        // Before reading, which lasts until quiet connections are closed.
        tokio::time::sleep(WITHOUT).await;
        ensure!(open_files(pid)? + 5 > before.1, "the node has files left: {} of {}", open_files(pid)?, before.1);
        let reading = check_without(&client, &oracle).await;
        drop(strangers);
        limit(pid, before.0)?;
        load.finish().await?;
        reading?;

        Load::start(&client, &oracle, &options("after", true)).finish().await?;
        check_everything(&client, &oracle, "").await?;
        let log = std::fs::read_to_string(cluster.folder().join("node-1").join("log"))?;
        ensure!(log.contains("ulimit -n"), "the log does not say what to do");
        ensure!(!log.contains("quarantined"), "a replica was quarantined");
        ensure!(cluster.error_lines()?.is_empty(), "{:?}", cluster.error_lines()?);
        cluster.kill("node-1", "KILL")?;
        cluster.start_process("node-1")?;
        check_everything(&client, &oracle, "").await?;
        client.close().await;
        cluster.wipe()?;
        Ok(Counted::of(1, &oracle))
    })
}

/// Reads all there is: each file is right, or not to be had now.
async fn check_without(client: &cairn_client::Client, oracle: &Oracle) -> Result<()> {
    let read = async |key: String| {
        match tokio::time::timeout(Duration::from_millis(500), crate::workload::read_file(client, &key)).await {
            Ok(Ok(seen)) => oracle.observe(&key, seen)?,
            Ok(Err(error)) => ensure!(error.kind().is_retryable(), "{key}: {error}"),
            Err(_) => {}
        }
        Ok(())
    };
    let keys = oracle.keys().into_iter().filter(|key| key.starts_with("before"));
    futures::stream::iter(keys).map(read).buffer_unordered(READERS).try_collect().await
}

fn open_files(pid: u32) -> Result<usize> {
    Ok(std::fs::read_dir(format!("/proc/{pid}/fd"))?.count())
}

/// Lets a process open so many files; how many it could before, and can now.
fn limit(pid: u32, files: usize) -> Result<(usize, usize)> {
    let pid = Pid::from_raw(i32::try_from(pid)?);
    // What it was started with is what this process has.
    let maximum = getrlimit(Resource::Nofile).maximum;
    let before = prlimit(pid, Resource::Nofile, Rlimit { current: Some(files as u64), maximum }).context("prlimit")?;
    Ok((before.current.map_or(usize::MAX, |files| files as usize), files))
}
