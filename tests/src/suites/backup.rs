//! All masters are lost, and a backup brings the namespace back.

use super::{block_on, client_with_bucket, without_history};
use crate::cluster::{Cluster, Plan, Shape};
use crate::content::TestBody;
use crate::oracle::{Oracle, ReadResult};
use crate::workload::{BUCKET, Load, LoadOptions, check_everything, path, read_file};
use anyhow::{Context as _, Result, ensure};
use cairn_client::PutOptions;
use cairn_common::chunk::Chunking;
use cairn_common::file::Condition;
use cairn_common::name::{BucketName, Key};
use cairn_common::wire::master::MasterRole;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

const MASTERS: [&str; 3] = ["master-1", "master-2", "master-3"];

/// What the suite saw.
#[derive(Clone, Copy, Debug)]
pub struct Restored {
    /// Files that were acknowledged before the backup was begun, all of which were read back.
    pub files: u64,
    /// Bytes of the backup.
    pub bytes: u64,
}

/// Wipes the folders of all masters after a backup was made under load, restores it, and reads back every file from before it.
pub fn all_masters_wiped(seed: u64) -> Result<Restored> {
    block_on(async {
        let shape = Shape::Split { masters: 3, chunkservers: 2, gateways: 0 };
        let cluster = Cluster::start(Plan { replicas: Some(2), ..Plan::new(shape) })?;
        let client = client_with_bucket(&cluster).await?;
        let oracle = Arc::new(Oracle::default());
        let load = |name: &str| LoadOptions { workers: 4, seed, name: name.to_owned(), strict: true };
        let mut before = Load::start(&client, &oracle, &load("before"));
        before.advance(100).await?;
        before.finish().await?;
        // Written while the backup is made and after it: may be lost, must not be in the way.
        let mut during = Load::start(&client, &Arc::default(), &load("during"));
        let file = cluster.folder().join("backup");
        let told = cluster.cli_json(&["admin", "backup", &file.to_string_lossy()])?;
        let bytes = told.iter().find_map(|record| record["bytes"].as_u64()).context("admin backup tells no size")?;
        during.advance(20).await?;
        during.finish().await?;
        drop(client);

        lose_all_masters(&cluster)?;
        damaged_is_refused(&cluster, &file)?;
        restore(&cluster, &file, "master-1")?;
        for name in ["master-1", "chunkserver-1", "chunkserver-2"] {
            cluster.start_process(name).with_context(|| format!("{name} does not start after the restore"))?;
        }
        let client = cluster.client().await?;
        let files = check_everything(&client, &oracle, "before").await.context("after the restore")?;
        let body = TestBody { seed: 99, length: 3 << 20 };
        client.put(&path("new")?, body.source(), PutOptions::default()).await.context("a write after the restore")?;
        ensure!(read_file(&client, "new").await? == ReadResult::File(body.length, body.hash()), "the wrong bytes");
        collection_waits(&cluster)?;
        nothing_is_missing(&cluster)?;
        client.close().await;
        cluster.wipe()?;
        Ok(Restored { files, bytes })
    })
}

/// Wipes the folder of a server that is the whole cluster, and restores its masters' state into an empty one: it does again all that it did.
pub fn combined_server_wiped() -> Result<()> {
    let cluster = Cluster::start(Plan { replicas: Some(1), ..Plan::new(Shape::Nodes(1)) })?;
    let (small, large) = (cluster.folder().join("small"), cluster.folder().join("large"));
    std::fs::write(&small, "small")?;
    std::fs::write(&large, TestBody { seed: 7, length: 3 << 20 }.bytes())?;
    // Through the HTTP API, whose gateway needs what the masters tell gateways alone.
    let run =
        |arguments: &[&str]| cluster.cli_json(&[&["--endpoint", &cluster.api, "--direct=never"], arguments].concat());
    let put = |file: &Path| run(&["put", &file.to_string_lossy(), "cairn://abc/"]);
    run(&["mb", "abc"])?;
    put(&small)?;
    let backup = cluster.folder().join("backup");
    cluster.cli_json(&["admin", "backup", &backup.to_string_lossy()])?;
    cluster.kill("node-1", "TERM")?;
    wipe_node(&cluster, "node-1")?;
    restore(&cluster, &backup, "node-1")?;
    cluster.start_process("node-1")?;
    let listed = run(&["ls", "abc"])?;
    let is_listed = listed.iter().any(|record| record.to_string().contains("small"));
    ensure!(is_listed, "the file from before the backup is not listed: {listed:?}");
    ensure!(cluster.fetch_from("abc", "small")? == b"small", "the file from before the backup is not readable");
    put(&large)?;
    ensure!(cluster.fetch_from("abc", "large")? == std::fs::read(&large)?, "the wrong bytes");
    let nodes = cluster.cli_json(&["admin", "node", "ls"])?;
    let is_nowhere = |node: &serde_json::Value| node["address"] == "";
    ensure!(!nodes.iter().any(is_nowhere), "a node that never was is listed: {nodes:?}");
    let restored = nodes.iter().find(|node| node["name"] == "restored").context("the restored node is not listed")?;
    ensure!(restored["roles"] == serde_json::json!(["master", "chunkserver", "gateway"]), "its roles: {restored}");
    cluster.wipe()
}

/// Wipes the folders of all masters and a chunkserver's as well. The namespace comes back from what the other chunkservers keep of
/// it, under the cluster's key, which somebody has put away.
pub fn all_masters_wiped_and_no_backup_file(seed: u64) -> Result<u64> {
    block_on(async {
        let shape = Shape::Split { masters: 3, chunkservers: 3, gateways: 0 };
        let config = "backup-pause = 1\n";
        let cluster = Cluster::start(Plan { replicas: Some(2), config, ..Plan::new(shape) })?;
        let client = client_with_bucket(&cluster).await?;
        let oracle = Arc::new(Oracle::default());
        let options = LoadOptions { workers: 4, seed, name: "before".to_owned(), strict: true };
        let mut load = Load::start(&client, &oracle, &options);
        load.advance(100).await?;
        load.finish().await?;
        // It returns when all before it is in the automatic backup.
        cluster.cli_json(&["admin", "node", "set", "master-3", "--zone", "last"])?;
        drop(client);

        let key = cluster.folder().join("kept.key");
        std::fs::copy(cluster.folder().join("master-1/cluster.key"), &key)?;
        let of_chunks = |process: &crate::cluster::Process| process.name.starts_with("chunkserver");
        let (chunkservers, masters): (Vec<_>, Vec<_>) = cluster.processes()?.into_iter().partition(of_chunks);
        cluster.kill_all(&masters)?;
        cluster.kill("chunkserver-3", "KILL")?;
        wipe_masters(&cluster)?;
        let urls = chunkservers.iter().take(2).filter_map(|process| process.addresses.get("node").cloned());
        let urls = urls.collect::<Vec<_>>().join(",");
        let gather = |key: &Path| {
            let mut command = Command::new(cluster.program());
            command.args(["master", "restore", "--from-chunkservers", &urls, "--cluster-key"]).arg(key);
            command.arg("--data").arg(cluster.folder().join("master-1")).args(["--name", "restored"]);
            command.output()
        };
        let wrong = cluster.folder().join("wrong.key");
        std::fs::write(&wrong, "00".repeat(32))?;
        ensure!(!gather(&wrong)?.status.success(), "a backup was restored under another key");
        let output = gather(&key)?;
        ensure!(output.status.success(), "cairn master restore: {}", String::from_utf8_lossy(&output.stderr));
        // It fails when everything is gathered, which has every secret of the cluster.
        ensure!(!gather(&key)?.status.success(), "a second restore over the first was not refused");
        ensure!(
            !cluster.folder().join("master-1/gathered.backup").exists(),
            "a restore that failed left what it gathered"
        );
        cluster.down()?;
        for name in ["master-1", "chunkserver-1", "chunkserver-2", "chunkserver-3"] {
            cluster.start_process(name).with_context(|| format!("{name} does not start after the restore"))?;
        }
        let client = cluster.client().await?;
        let files = check_everything(&client, &oracle, "before").await.context("after the restore")?;
        collection_waits(&cluster)?;
        nothing_is_missing(&cluster)?;
        client.close().await;
        cluster.wipe()?;
        Ok(files)
    })
}

/// Nodes with all roles grow from one to three, and lose the state of their masters three times. First the automatic backup is restored, from the
/// first one's disk and the others while they wait; then twice a file from before the second node. All files are there, and three masters vote again.
pub fn combined_nodes_lose_their_masters(seed: u64) -> Result<u64> {
    block_on(async {
        let config = "backup-pause = 21600\nrepair-pause = 1\n";
        let cluster = Cluster::start(Plan { replicas: Some(1), config, ..Plan::new(Shape::Nodes(1)) })?;
        let client = client_with_bucket(&cluster).await?;
        let oracle = Arc::new(Oracle::default());
        let mut load =
            Load::start(&client, &oracle, &LoadOptions { workers: 4, seed, name: "before".to_owned(), strict: true });
        load.advance(60).await?;
        load.finish().await?;
        client.close().await;
        let file = cluster.folder().join("backup");
        cluster.cli_json(&["admin", "backup", &file.to_string_lossy()])?;
        let mut names = cluster.plan().names();
        names.extend([cluster.add("node", &[])?, cluster.add("node", &[])?]);
        let is_moved = async || Ok(cluster.cli_json(&["admin", "status"])?.iter().any(|record| record["rings"] == 1));
        ensure!(super::eventually(Duration::from_secs(60), is_moved).await?, "the chunks do not move");
        // It returns when all before it is in the automatic backup.
        cluster.cli_json(&["admin", "node", "set", &names[2], "--zone", "last"])?;
        let mut files = 0;
        for source in ["automatic", "file", "file"] {
            let processes = cluster.processes()?;
            cluster.kill_all(&processes)?;
            for name in &names {
                std::fs::remove_dir_all(cluster.folder().join(name).join("master"))?;
            }
            for name in &names[1..] {
                ensure!(!cluster.comes_up_within(name, 2)?, "{name} serves without masters");
            }
            let urls: Vec<&str> =
                processes[1..].iter().filter_map(|process| Some(process.addresses.get("node")?.as_str())).collect();
            let restore = |options: &[&str]| -> Result<String> {
                let mut command = Command::new(cluster.program());
                command.args(["master", "restore", "--data"]).arg(cluster.folder().join(&names[0]));
                let output = command.args(options).output()?;
                let plan = String::from_utf8(output.stderr)?;
                ensure!(output.status.success() && !plan.contains("cannot"), "{plan}");
                Ok(plan)
            };
            if source == "file" {
                restore(&[&file.to_string_lossy()])?;
            } else {
                let from = format!("--from-chunkservers={}", urls.join(","));
                let plan = restore(&[&from, "--dry-run"])?;
                let stamp = plan.split_once("alone: --stamp ").and_then(|(_, rest)| rest.lines().next());
                let alone = restore(&[&from, "--dry-run", "--stamp", stamp.context(plan.clone())?])?;
                ensure!(alone.contains("joined after the backup") && alone.contains("newer log"), "{alone}");
                let plan = restore(&[&from])?;
                ensure!(!plan.contains("joined after the backup") && !plan.contains("newer log"), "{plan}");
            }
            cluster.start_process(&names[0])?;
            for name in &names[1..] {
                let is_ready = async || Ok(cluster.folder().join(name).join("ready").exists());
                ensure!(super::eventually(Duration::from_secs(60), is_ready).await?, "{name} does not come back");
                cluster.cli_json(&["admin", "master", "add", name])?;
            }
            let client = cluster.client().await?;
            files = check_everything(&client, &oracle, "before").await.context("after the restore")?;
            let has_zone = client.status().await?.membership.nodes.values().any(|node| node.zone == "last");
            ensure!(has_zone || source == "file", "a change of a node was not in the backup when its command returned");
            let all_vote = async || {
                let members = client.masters().await?.members;
                Ok(members
                    .iter()
                    .filter(|member| matches!(member.role, MasterRole::Leader | MasterRole::Voter))
                    .count()
                    == 3)
            };
            ensure!(super::eventually(Duration::from_secs(60), all_vote).await?, "the masters do not vote again");
            client.close().await;
        }
        collection_waits(&cluster)?;
        cluster.wipe()?;
        Ok(files)
    })
}

/// The first of three nodes is restored from a file while the others are off. They return with their state, which is a majority of the old group.
pub fn old_masters_return_after_a_restore(bug: Option<&'static str>) -> Result<()> {
    block_on(async {
        let cluster = Cluster::start(Plan { replicas: Some(3), bug, ..Plan::new(Shape::Nodes(3)) })?;
        let client = client_with_bucket(&cluster).await?;
        let body = TestBody { seed: 1, length: 100 };
        let file = cluster.folder().join("backup");
        cluster.cli_json(&["admin", "backup", &file.to_string_lossy()])?;
        client.put(&path("old")?, body.source(), PutOptions::default()).await?;
        client.close().await;
        cluster.down()?;
        let move_state_away = |name: &str| {
            let folder = cluster.folder().join(name);
            std::fs::rename(folder.join("master"), folder.join("master.old"))
        };
        move_state_away("node-1")?;
        restore(&cluster, &file, "node-1")?;
        cluster.start_process("node-1")?;
        let client = cluster.client().await?;
        client.put(&path("new")?, body.source(), PutOptions::default()).await?;
        let old = ["node-2", "node-3"];
        for name in old {
            cluster.comes_up_within(name, 2)?;
        }
        let have_ended = async || Ok(cluster.processes()?.iter().filter(|process| process.pid.is_some()).count() == 1);
        ensure!(
            super::eventually(Duration::from_secs(30), have_ended).await?,
            "old masters run beside the restored one"
        );
        for name in old {
            let log = std::fs::read_to_string(cluster.folder().join(name).join("log"))?;
            ensure!(log.contains("restored from a backup without this master"), "{name} does not say why: {log}");
            move_state_away(name)?;
            cluster.start_process(name)?;
            cluster.cli_json(&["admin", "master", "add", name])?;
        }
        cluster.cli_json(&["admin", "master", "transfer", "node-3"])?;
        ensure!(cluster.fetch("new")? == body.bytes() && cluster.fetch("old").is_err(), "the old state is back");
        client.close().await;
        cluster.wipe()
    })
}

/// What is left of eight files, four of which were removed after the backup that was restored.
#[derive(Clone, Copy, Debug)]
pub struct Found {
    /// Files that are there with all of their bytes.
    pub readable: usize,
    /// Chunks that an audit says are nowhere.
    pub lost: usize,
    /// Copies that it says nothing refers to.
    pub unreferenced: usize,
}

/// Removes files after a backup that holds its stamp for `hold`, has their bytes collected, loses all masters and restores the
/// backup.
pub fn removed_since(hold: &str) -> Result<Found> {
    block_on(async {
        let shape = Shape::Split { masters: 3, chunkservers: 2, gateways: 0 };
        let config = "repair-pause = 1\nbackup-pause = 0\n";
        let cluster = Cluster::start(Plan { replicas: Some(2), config, ..Plan::new(shape) })?;
        let client = client_with_bucket(&cluster).await?;
        without_history(&client).await?;
        let body = |seed| TestBody { seed, length: 1 << 20 };
        let put = async |key: u64| -> Result<()> {
            // One chunk each.
            let options = PutOptions { chunking: Some(Chunking::FIXED), ..PutOptions::default() };
            client.put(&path(&key.to_string())?, body(key).source(), options).await?;
            Ok(())
        };
        for key in 0..8 {
            put(key).await?;
        }
        let file = cluster.folder().join("backup");
        cluster.cli_json(&["admin", "backup", "--hold", hold, &file.to_string_lossy()])?;
        // One that stays, and one that no backup needs.
        put(8).await?;
        put(9).await?;
        // Its window is older than what is to be collected, and protects it.
        client.close().await;
        let client = cluster.client().await?;
        cluster.cli_json(&["admin", "collect", "set", "--read-grace", "1"])?;
        let gone = [4, 5, 6, 7, 9].map(|key: u64| (Key::new(key.to_string()).expect("a digit"), Condition::default()));
        client.delete(&BucketName::new(BUCKET)?, gone.into()).await?;
        let expected = if hold == "0" { 5 } else { 1 };
        let is_collected = async || {
            // Of what a node comes to see after this, it asks again.
            cluster.cli_json(&["admin", "collect", "run"])?;
            let heartbeats = client.status().await?.heartbeats;
            let collected: u64 = heartbeats.values().map(|(_, heartbeat)| heartbeat.upkeep.collected.chunks).sum();
            ensure!(collected <= 2 * expected, "{collected} copies were collected");
            Ok(collected == 2 * expected)
        };
        ensure!(super::eventually(Duration::from_secs(90), is_collected).await?, "what was removed is not collected");
        client.close().await;

        lose_all_masters(&cluster)?;
        restore(&cluster, &file, "master-1")?;
        for name in ["master-1", "chunkserver-1", "chunkserver-2"] {
            cluster.start_process(name).with_context(|| format!("{name} does not start after the restore"))?;
        }
        let client = cluster.client().await?;
        let mut readable = 0;
        for key in 0..8 {
            let seen = read_file(&client, &key.to_string()).await;
            readable +=
                usize::from(seen.is_ok_and(|seen| seen == ReadResult::File(body(key).length, body(key).hash())));
        }
        let audit = cluster.cli(&["--json", "admin", "audit", "--unreferenced"])?;
        let told = String::from_utf8(audit.stdout)?;
        let count = |what: &str| told.lines().filter(|line| line.contains(what)).count();
        let found =
            Found { readable, lost: count("\"finding\":\"lost\""), unreferenced: count("\"type\":\"unreferenced\"") };
        client.close().await;
        cluster.wipe()?;
        Ok(found)
    })
}

/// Kills everything, and removes all that the masters had.
fn lose_all_masters(cluster: &Cluster) -> Result<()> {
    cluster.kill_all(&cluster.processes()?)?;
    cluster.down()?;
    wipe_masters(cluster)
}

fn wipe_masters(cluster: &Cluster) -> Result<()> {
    MASTERS.iter().try_for_each(|name| wipe_node(cluster, name))
}

pub(super) fn wipe_node(cluster: &Cluster, name: &str) -> Result<()> {
    let folder = cluster.folder().join(name);
    // The administrator still has the key.
    let (key, kept) = (folder.join("admin.key"), cluster.folder().join("kept.admin.key"));
    let has_key = key.exists();
    if has_key {
        std::fs::rename(&key, &kept)?;
    }
    std::fs::remove_dir_all(&folder)?;
    if has_key {
        std::fs::create_dir_all(&folder)?;
        std::fs::rename(&kept, &key)?;
    }
    Ok(())
}

fn command(cluster: &Cluster, file: &Path, node: &str) -> Command {
    let mut command = Command::new(cluster.program());
    command.args(["master", "restore"]).arg(file).arg("--data").arg(cluster.folder().join(node));
    command.args(["--name", "restored"]);
    command
}

pub(super) fn restore(cluster: &Cluster, file: &Path, node: &str) -> Result<()> {
    let output = command(cluster, file, node).output()?;
    ensure!(output.status.success(), "cairn master restore: {}", String::from_utf8_lossy(&output.stderr));
    let again = command(cluster, file, node).output()?;
    ensure!(!again.status.success(), "a second restore over the first was not refused");
    Ok(())
}

/// A backup with one bit flipped brings nothing back.
fn damaged_is_refused(cluster: &Cluster, file: &Path) -> Result<()> {
    let mut bytes = std::fs::read(file)?;
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    let damaged = cluster.folder().join("damaged");
    std::fs::write(&damaged, bytes)?;
    let output = command(cluster, &damaged, "master-1").output()?;
    ensure!(!output.status.success(), "a damaged backup was restored");
    ensure!(!cluster.folder().join("master-1/master/state.current").exists(), "a damaged backup left a state");
    Ok(())
}

/// Nothing is collected in the new generation until somebody says so.
fn collection_waits(cluster: &Cluster) -> Result<()> {
    let paused = || -> Result<bool> {
        let told = cluster.cli_json(&["admin", "collect", "status"])?;
        told.iter().find_map(|record| record["paused"].as_bool()).context("admin collect status tells nothing")
    };
    ensure!(paused()?, "P7: collection goes on after a restore before anybody said so");
    cluster.cli_json(&["admin", "collect", "resume"])?;
    ensure!(!paused()?, "collection does not go on after `admin collect resume`");
    Ok(())
}

/// The audit finds every chunk of every file.
fn nothing_is_missing(cluster: &Cluster) -> Result<()> {
    let output = cluster.cli(&["--json", "admin", "audit", "--deep"])?;
    let text = String::from_utf8_lossy(&output.stdout);
    ensure!(output.status.success(), "the audit after the restore: {text}");
    Ok(())
}
