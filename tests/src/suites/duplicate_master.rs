//! One data folder of a master in two places, with a process on each.

use super::masters::leader_first;
use super::{block_on, client_with_bucket, eventually};
use crate::cluster::{Cluster, Plan, Shape};
use crate::oracle::Oracle;
use crate::workload::{Load, LoadOptions, check_everything};
use anyhow::{Context as _, Result, ensure};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

/// What a process that is not the only one says when it ends.
const COMPLAINT: &str = "another process runs as node";
/// By then one that is not the only one has ended.
const PATIENCE: Duration = Duration::from_secs(15);

/// A copy of a master's folder is started while the master runs, and both at the same moment. One of both goes on, the other says
/// why it does not; no operation of a client fails, and the one that goes on is a full member. Returns how many were acknowledged.
pub fn two_processes_as_one_master(seed: u64) -> Result<u64> {
    block_on(async {
        let shape = Shape::Split { masters: 3, chunkservers: 1, gateways: 0 };
        let cluster = Cluster::start(Plan { replicas: Some(1), ..Plan::new(shape) })?;
        let (client, oracle) = (client_with_bucket(&cluster).await?, Arc::new(Oracle::default()));
        let options = LoadOptions { workers: 2, seed, name: "load".to_owned(), strict: true };
        let mut load = Load::start(&client, &oracle, &options);
        let names = leader_first(&cluster)?;
        let (other, name) = (&names[1], &names[2]);

        cluster.kill(name, "TERM")?;
        let second = MasterCopy::copy(&cluster, name, "second")?;
        cluster.start_process(name)?;
        let mut second = second.start(&cluster)?;
        ensure!(eventually(PATIENCE, async || second.has_ended()).await?, "a copy runs beside its master");
        ensure!(second.says_why()?, "the copy does not say why it ends");
        ensure!(runs(&cluster, name)?, "a master ends because a copy of it was started");

        cluster.kill(name, "TERM")?;
        let mut second = MasterCopy::copy(&cluster, name, "third")?.start(&cluster)?;
        // Comes up, or ends while the script waits for it.
        let _ = cluster.start_process(name);
        let is_one_left = async || Ok(second.has_ended()? == runs(&cluster, name)?);
        ensure!(eventually(PATIENCE, is_one_left).await?, "two processes run as one master, or none does");
        let log = cluster.folder().join(name).join("log");
        let is_told = if second.has_ended()? { second.says_why()? } else { says_why(&log)? };
        ensure!(is_told, "the one that has ended does not say why");
        // With one master less nothing is acknowledged but by the leader and the one that is left.
        cluster.kill(other, "KILL")?;
        load.advance(50).await?;
        let acknowledged = load.finish().await?;
        check_everything(&client, &oracle, "load").await?;
        second.end()?;
        client.close().await;
        cluster.wipe()?;
        Ok(acknowledged)
    })
}

/// A copy of a standby's folder does not start beside it, and the standby keeps no connections to those that it has asked at its start.
pub fn two_processes_as_one_standby() -> Result<()> {
    block_on(async {
        let cluster = Cluster::start(Plan::new(Shape::Split { masters: 22, chunkservers: 1, gateways: 0 }))?;
        let name = "master-22";
        cluster.kill(name, "TERM")?;
        let second = MasterCopy::copy(&cluster, name, "second")?;
        cluster.start_process(name)?;
        let mut second = second.start(&cluster)?;
        ensure!(eventually(PATIENCE, async || second.has_ended()).await?, "a copy runs beside its standby");
        ensure!(second.says_why()?, "the copy does not say why it ends");
        let pid = cluster.processes()?.into_iter().find(|process| process.name == name).and_then(|it| it.pid);
        let pid = pid.context("a standby ends because a copy of it was started")?;
        ensure!(eventually(4 * PATIENCE, async || Ok(sockets(pid)? < 21)).await?, "it has {} sockets", sockets(pid)?);
        cluster.wipe()
    })
}

fn sockets(pid: u32) -> Result<usize> {
    let open = std::fs::read_dir(format!("/proc/{pid}/fd"))?.filter_map(|entry| entry.ok()?.path().read_link().ok());
    Ok(open.filter(|target| target.to_string_lossy().starts_with("socket:")).count())
}

fn runs(cluster: &Cluster, name: &str) -> Result<bool> {
    Ok(cluster.processes()?.iter().any(|process| process.name == name && process.pid.is_some()))
}

fn says_why(log: &Path) -> Result<bool> {
    Ok(String::from_utf8_lossy(&std::fs::read(log)?).contains(COMPLAINT))
}

/// A copy of a master's folder, and the process on it.
struct MasterCopy {
    folder: PathBuf,
    process: Option<Child>,
}

impl MasterCopy {
    fn copy(cluster: &Cluster, name: &str, copy: &str) -> Result<MasterCopy> {
        let folder = cluster.folder().join(copy);
        let done = Command::new("cp").arg("-a").arg(cluster.folder().join(name)).arg(&folder).status()?.success();
        ensure!(done, "cp -a {name} {copy}");
        Ok(MasterCopy { folder, process: None })
    }

    /// On a port of its own, as it would be on a machine of its own.
    fn start(mut self, cluster: &Cluster) -> Result<MasterCopy> {
        let log = File::create(self.log())?;
        let mut command = Command::new(cluster.program());
        command.args(["master", "--listen", "127.0.0.1:0", "--name", "second", "--data"]).arg(&self.folder);
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        self.process = Some(command.spawn().context("a second process")?);
        Ok(self)
    }

    fn log(&self) -> PathBuf {
        self.folder.with_extension("log")
    }

    fn has_ended(&mut self) -> Result<bool> {
        Ok(self.process.as_mut().context("it was not started")?.try_wait()?.is_some())
    }

    fn says_why(&self) -> Result<bool> {
        says_why(&self.log())
    }

    fn end(&mut self) -> Result<()> {
        if let Some(mut process) = self.process.take() {
            process.kill()?;
            process.wait()?;
        }
        Ok(())
    }
}

impl Drop for MasterCopy {
    fn drop(&mut self) {
        if let Err(error) = self.end() {
            println!("{error:#}");
        }
    }
}
