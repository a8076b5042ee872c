//! Masters that are lost: the one that leads, again and again, under load; and most of them.

use super::kills::{Counted, wait};
use super::{block_on, client_with_bucket, eventually};
use crate::cluster::{Cluster, Plan, Process, Shape};
use crate::content::{TestBody, TestRng};
use crate::oracle::{Oracle, ReadResult};
use crate::workload::{BUCKET, Load, LoadOptions, check_everything, path, read_file};
use anyhow::{Context as _, Result, bail, ensure};
use cairn_client::{Client, PutOptions};
use cairn_common::error::ErrorKind;
use cairn_common::seam::{Clock as _, SystemClock};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How long something may take that comes about by itself.
const PATIENCE: Duration = Duration::from_secs(30);

/// How the leader is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// Its process is killed, and started again later.
    Kill,
    /// It is stopped for longer than an election takes, and goes on later as if nothing had been.
    Stop,
    /// It hands over.
    Transfer,
    /// It is taken out of the group, and put in again.
    Remove,
}

/// What a suite saw.
#[derive(Clone, Debug)]
pub struct Failovers {
    /// Rounds, operations, reads.
    pub counted: Counted,
    /// For each round, the longest time between two acknowledged writes of one writer, in milliseconds, sorted.
    pub gaps_ms: Vec<u64>,
}

fn three_masters(bug: Option<&'static str>) -> Plan {
    Plan { replicas: Some(1), bug, ..Plan::new(Shape::Split { masters: 3, chunkservers: 1, gateways: 0 }) }
}

/// Names of the members: the leader first, then those that vote.
pub(super) fn leader_first(cluster: &Cluster) -> Result<Vec<String>> {
    let mut members = cluster.cli_json(&["admin", "master", "ls"])?;
    members.retain(|member| member["type"] == "master");
    members.sort_by_key(|member| (member["role"] != "leader", member["role"] != "voter"));
    let names = members.iter().map(|member| member["name"].as_str().unwrap_or_default().to_owned());
    Ok(names.collect())
}

/// Loses the leader of three masters under load, `rounds` times. No operation of a client fails.
pub fn leader_lost(loss: Loss, seed: u64, rounds: u64) -> Result<Failovers> {
    block_on(async {
        let cluster = Cluster::start(three_masters(None))?;
        let (client, oracle) = (client_with_bucket(&cluster).await?, Arc::new(Oracle::default()));
        let options = LoadOptions { workers: 4, seed, name: "load".to_owned(), strict: true };
        let mut load = Load::start(&client, &oracle, &options);
        let mut dice = TestRng::new(seed, "masters");
        let mut gaps_ms = Vec::new();
        for round in 0..rounds {
            load.advance(20).await?;
            let leader = leader_first(&cluster)?.swap_remove(0);
            let stop = CancellationToken::new();
            let writer = tokio::spawn(longest_gap(client.clone(), format!("gap-{round}"), stop.clone()));
            wait(&mut dice, 200, 400).await;
            lose(&cluster, &leader, loss).with_context(|| format!("round {round}"))?;
            load.advance(100).await.with_context(|| format!("round {round}: {leader} is lost"))?;
            stop.cancel();
            gaps_ms.push(writer.await?.with_context(|| format!("round {round}: {leader} is lost"))?);
            bring_back(&cluster, &leader, loss).with_context(|| format!("round {round}: {leader} comes back"))?;
        }
        load.finish().await?;
        check_everything(&client, &oracle, "load").await?;
        client.close().await;
        cluster.wipe()?;
        gaps_ms.sort_unstable();
        Ok(Failovers { counted: Counted::of(rounds, &oracle), gaps_ms })
    })
}

fn lose(cluster: &Cluster, leader: &str, loss: Loss) -> Result<()> {
    match loss {
        Loss::Kill => cluster.kill(leader, "KILL"),
        Loss::Stop => cluster.kill(leader, "STOP"),
        Loss::Transfer => {
            let to = leader_first(cluster)?.swap_remove(1);
            cluster.cli_json(&["admin", "master", "transfer", &to]).map(drop)
        }
        Loss::Remove => cluster.cli_json(&["admin", "master", "remove", leader]).map(drop),
    }
}

fn bring_back(cluster: &Cluster, leader: &str, loss: Loss) -> Result<()> {
    match loss {
        Loss::Kill => cluster.start_process(leader),
        Loss::Stop => cluster.kill(leader, "CONT"),
        Loss::Transfer => Ok(()),
        Loss::Remove => cluster.cli_json(&["admin", "master", "add", leader]).map(drop),
    }
}

/// Writes small files one after the other, the last one after it was told to stop, and measures the longest time between two acknowledgements.
async fn longest_gap(client: Client, key: String, stop: CancellationToken) -> Result<u64> {
    let clock = SystemClock::new();
    let (mut last, mut longest) = (clock.monotonic(), Duration::ZERO);
    let mut is_last = false;
    while !is_last {
        is_last = stop.is_cancelled();
        let body = TestBody { seed: 1, length: 100 };
        client.put(&path(&key)?, body.source(), PutOptions::default()).await.context("a write failed")?;
        let now = clock.monotonic();
        longest = longest.max(now.saturating_sub(last));
        last = now;
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    Ok(u64::try_from(longest.as_millis())?)
}

/// What a gateway answers: the status and the headers.
fn ask_gateway(cluster: &Cluster, arguments: &[&str], key: &str) -> Result<String> {
    let (access, secret) = &cluster.key;
    let url = format!("{}/v1/objects/{BUCKET}/{key}", cluster.api);
    let mut command = Command::new("curl");
    command.args(["-q", "-sS", "-m", "60", "-o", "/dev/null", "-D", "-", "-u", &format!("{access}:{secret}")]);
    let output = command.args(arguments).arg(url).output().context("running curl")?;
    ensure!(output.status.success(), "curl: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8_lossy(&output.stdout).to_lowercase())
}

/// With one of three masters left, nothing is acknowledged and nothing is read, and gateways say when to come again; with two
/// again, everything is.
pub fn one_of_three_left() -> Result<()> {
    block_on(async {
        let shape = Shape::Split { masters: 3, chunkservers: 1, gateways: 1 };
        let cluster = Cluster::start(Plan { replicas: Some(1), ..Plan::new(shape) })?;
        let client = client_with_bucket(&cluster).await?;
        let body = TestBody { seed: 7, length: 1000 };
        client.put(&path("before")?, body.source(), PutOptions::default()).await?;
        let names = leader_first(&cluster)?;
        cluster.kill(&names[1], "KILL")?;
        cluster.kill(&names[2], "KILL")?;
        match client.put(&path("during")?, body.source(), PutOptions::default()).await {
            Ok(committed) => bail!("P1: acknowledged with one master of three: {committed:?}"),
            Err(error) => {
                let kind = error.kind();
                ensure!(matches!(kind, ErrorKind::Unavailable | ErrorKind::Unknown), "{error}");
            }
        }
        match read_file(&client, "before").await {
            Ok(seen) => bail!("P2: {seen:?} was read with one master of three"),
            Err(error) => ensure!(error.kind() == ErrorKind::Unavailable, "{error}"),
        }
        // By now the one that is left knows that it is alone.
        let put = ["-X", "PUT", "-d", "small"];
        for request in [&["-X", "GET"][..], &put] {
            let answer = ask_gateway(&cluster, request, "before")?;
            ensure!(answer.contains(" 503 ") && answer.contains("\nretry-after: "), "{request:?}: {answer}");
        }
        cluster.start_process(&names[1])?;
        ensure!(read_file(&client, "before").await? == ReadResult::File(body.length, body.hash()), "the wrong bytes");
        client.put(&path("during")?, body.source(), PutOptions::default()).await?;
        let served = async || Ok(ask_gateway(&cluster, &put, "after")?.starts_with("http/1.1 20"));
        ensure!(eventually(PATIENCE, served).await?, "the gateway does not serve again");
        client.close().await;
        cluster.wipe()
    })
}

fn copy_to(from: &Path, to: &Path) -> Result<()> {
    let done = Command::new("cp").arg("-a").arg(from).arg(to).status()?.success();
    ensure!(done, "cp -a {} {}", from.display(), to.display());
    Ok(())
}

/// Longer than a master takes to report its progress to the others, which show nobody what they were told.
const REPORTED: Duration = Duration::from_secs(1);

/// What a master says that finds itself in the past.
const OLD_COPY: &str = "old copy was put in its place";

/// The folder of a master is put back as it was before, and another master leads than the one that knew how far it had come: it
/// does not start, says why, and starts with the right one.
pub fn an_old_copy_is_refused() -> Result<()> {
    block_on(async {
        let cluster = Cluster::start(three_masters(None))?;
        let client = client_with_bucket(&cluster).await?;
        let mut names = leader_first(&cluster)?;
        let (name, next) = (names.swap_remove(2), names.swap_remove(1));
        let (folder, copy) = (cluster.folder().join(&name), cluster.folder().join("copy"));
        cluster.kill(&name, "TERM")?;
        copy_to(&folder, &copy)?;
        cluster.start_process(&name)?;
        for number in 0..20 {
            let body = TestBody { seed: number, length: 100 };
            client.put(&path(&format!("later/{number}"))?, body.source(), PutOptions::default()).await?;
        }
        tokio::time::sleep(REPORTED).await;
        cluster.kill(&name, "TERM")?;
        cluster.cli_json(&["admin", "master", "transfer", &next])?;
        let right = cluster.folder().join("right");
        std::fs::rename(&folder, &right)?;
        copy_to(&copy, &folder)?;
        ensure!(cluster.start_process(&name).is_err(), "a master with an old copy of its folder started");
        let log = std::fs::read_to_string(folder.join("log"))?;
        ensure!(log.contains(OLD_COPY), "it does not say why: {log}");
        std::fs::remove_dir_all(&folder)?;
        std::fs::rename(&right, &folder)?;
        cluster.start_process(&name).context("with the right folder")?;
        client.close().await;
        cluster.wipe()
    })
}

/// The folder of the only master is put back as it was before, while the chunkserver runs on: it ends within moments and says why,
/// and all is there with the right one.
pub fn an_old_copy_of_a_lone_master_ends() -> Result<()> {
    block_on(async {
        let shape = Shape::Split { masters: 1, chunkservers: 1, gateways: 0 };
        let cluster = Cluster::start(Plan { replicas: Some(1), ..Plan::new(shape) })?;
        let client = client_with_bucket(&cluster).await?;
        let name = "master-1";
        let (folder, copy, right) =
            (cluster.folder().join(name), cluster.folder().join("copy"), cluster.folder().join("right"));
        cluster.kill(name, "TERM")?;
        copy_to(&folder, &copy)?;
        cluster.start_process(name)?;
        let body = TestBody { seed: 3, length: 100 };
        client.put(&path("later")?, body.source(), PutOptions::default()).await?;
        let written = client.status().await?.applied;
        let is_known = async || {
            let status = client.status().await?;
            Ok(status.heartbeats.values().any(|(_, heartbeat)| heartbeat.state.applied >= written))
        };
        ensure!(eventually(PATIENCE, is_known).await?, "the chunkserver does not hear where the state is");
        cluster.kill(name, "TERM")?;
        std::fs::rename(&folder, &right)?;
        copy_to(&copy, &folder)?;
        // It may be ready before the chunkserver has spoken.
        let _ = cluster.start_process(name);
        let has_ended =
            async || Ok(cluster.processes()?.iter().any(|process| process.name == name && process.pid.is_none()));
        ensure!(eventually(PATIENCE, has_ended).await?, "a master goes on with an old copy of its folder");
        let log = std::fs::read_to_string(folder.join("log"))?;
        ensure!(log.contains(OLD_COPY), "it does not say why: {log}");
        std::fs::remove_dir_all(&folder)?;
        std::fs::rename(&right, &folder)?;
        cluster.start_process(name).context("with the right folder")?;
        ensure!(read_file(&client, "later").await? == ReadResult::File(body.length, body.hash()), "the wrong bytes");
        client.close().await;
        cluster.wipe()
    })
}

/// Every process shows its metrics and those of the cluster, to administrators and to keys that may monitor, and nothing else is for the latter.
pub fn figures() -> Result<()> {
    block_on(async {
        let shape = Shape::Split { masters: 3, chunkservers: 1, gateways: 1 };
        let cluster = Cluster::start(Plan { replicas: Some(1), ..Plan::new(shape) })?;
        let new_key = |name: &str, more: &[&str]| -> Result<String> {
            let made = cluster.cli_json(&[&["admin", "key", "create", name], more].concat())?;
            let field = |name: &str| made.iter().find_map(|record| record[name].as_str()).context("no new key");
            Ok(format!("{}:{}", field("access_key")?, field("secret_key")?))
        };
        let (other, monitor) = (new_key("other", &[])?, new_key("prometheus", &["--grant", "monitoring"])?);
        // As a program sends it that takes the whole key file for a password.
        let key_file = format!("prometheus:{}", monitor.replace(':', "\n"));
        let admin = format!("{}:{}", cluster.key.0, cluster.key.1);
        let show = |url: &str, user: &[&str]| -> Result<(String, String)> {
            let mut command = Command::new("curl");
            let output = command.args(["-q", "-sS", "-w", "\n%{http_code}"]).args(user).arg(url).output()?;
            let text = String::from_utf8(output.stdout)?;
            let (body, status) = text.rsplit_once('\n').context("curl tells no status")?;
            Ok((body.to_owned(), status.to_owned()))
        };
        let mut leaders = 0;
        for process in cluster.processes()? {
            let port = process.addresses.get("node").or_else(|| process.addresses.get("api"));
            let url = format!("{}/metrics", port.context("no port has metrics")?);
            // Masters and chunkservers are not told whether a key exists.
            let unknown = if process.name.starts_with("gateway") { "401" } else { "403" };
            for (user, wanted) in
                [(vec![], "401"), (vec!["-u", other.as_str()], "403"), (vec!["-u", "AK:wrong"], unknown)]
            {
                let (_, status) = show(&url, &user)?;
                ensure!(status == wanted, "{}: {status} for {user:?}", process.name);
            }
            let (text, status) = show(&url, &["-u", &admin])?;
            ensure!(status == "200", "{}: {status}", process.name);
            for user in [&monitor, &key_file] {
                let (text, status) = show(&format!("{url}?scope=cluster"), &["-u", user])?;
                let has = |start: &str| text.lines().any(|line| line.starts_with(start));
                ensure!(status == "200" && has("cairn_node_up{node=") && !has("cairn_build_info"), "{status}: {text}");
            }
            ensure!(
                text.contains("\ncairn_disk_free_bytes{") && text.contains("\ncairn_cluster_reachable 1\n"),
                "{text}"
            );
            ensure!(text.matches("# HELP ").count() == text.matches("# TYPE ").count(), "without help: {text}");
            if !process.name.starts_with("master") {
                continue;
            }
            let value = |name: &str| text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse::<f64>().ok());
            for name in ["term", "applied_entries", "log_entries_total", "log_syncs_total", "elections_won_total"] {
                ensure!(value(&format!("cairn_master_{name}")).is_some(), "{} has no {name}: {text}", process.name);
            }
            if value("cairn_master_leads") == Some(1.0) {
                leaders += 1;
                let lag = value(&format!("cairn_master_lag_entries{{member=\"{}\"}}", process.name));
                ensure!(lag == Some(0.0), "a leader is behind itself: {lag:?}");
            }
        }
        ensure!(leaders == 1, "{leaders} masters lead");
        let api = cluster.api.as_str();
        for (path, wanted) in [("metrics", "200"), ("v1/status", "200"), ("v1/objects/none?list", "403")] {
            let (text, status) = show(&format!("{api}/{path}"), &["-u", &monitor])?;
            ensure!(status == wanted, "{path}: {status} {text}");
        }
        cluster.wipe()
    })
}

/// Three masters apply the same entries for a while, and compare what they came to: none complains, none ends.
pub fn states_agree(bug: Option<&'static str>) -> Result<()> {
    block_on(async {
        let cluster = Cluster::start(three_masters(bug))?;
        let client = client_with_bucket(&cluster).await?;
        // One entry each, more than lie between two places at which states are compared.
        for number in 0..150 {
            let body = TestBody { seed: number, length: 100 };
            client.put(&path(&format!("same/{number}"))?, body.source(), PutOptions::default()).await?;
        }
        states_compared(&cluster).await?;
        let complaints = cluster.error_lines()?;
        ensure!(complaints.is_empty(), "{complaints:?}");
        let down = cluster.processes()?.into_iter().find(|process| process.pid.is_none());
        ensure!(down.is_none(), "a master has ended: {down:?}");
        client.close().await;
        cluster.wipe()
    })
}

/// Waits until every master has ended, or has compared its state with the others' from beginning to end since this was called.
pub(super) async fn states_compared(cluster: &Cluster) -> Result<()> {
    let comparisons = || -> Result<BTreeMap<String, Option<u64>>> {
        let running = |process: &Process| process.name.starts_with("master") && process.pid.is_some();
        // One that is ending does not answer.
        let count = |process: &Process| cluster.counted_by(process, "cairn_master_state_comparisons_total").ok();
        Ok(cluster.processes()?.iter().filter(|it| running(it)).map(|it| (it.name.clone(), count(it))).collect())
    };
    let mut first = BTreeMap::new();
    let have_compared = async || {
        let mut all = true;
        for (name, count) in comparisons()? {
            // The next one to be counted may have begun before.
            all &= count.is_some_and(|count| count >= *first.entry(name).or_insert(count) + 2);
        }
        Ok(all)
    };
    ensure!(eventually(PATIENCE, have_compared).await?, "masters do not compare their states: {:?}", comparisons()?);
    Ok(())
}

/// Of five masters three vote and one follows. The fifth has no state; commands that know its address alone are served all the same.
fn through_the_one_that_waits(cluster: &Cluster) -> Result<()> {
    let members = cluster.cli_json(&["admin", "master", "ls"])?;
    let role = |role| members.iter().filter(move |member| member["role"] == role);
    let addresses: Vec<_> = role("waiting").filter_map(|member| member["address"].as_str()).collect();
    ensure!(
        addresses.len() == 1 && role("learner").count() == 1,
        "of five masters one follows, one waits: {members:?}"
    );
    cluster.cli_json(&["--masters", addresses[0], "ls", BUCKET]).map(drop)
}

/// From one master to three, to five, and back to one, under load. No operation of a client fails.
pub fn growing_and_shrinking(seed: u64) -> Result<Counted> {
    block_on(async {
        let plan = Plan::new(Shape::Split { masters: 1, chunkservers: 1, gateways: 0 });
        let cluster = Cluster::start(plan)?;
        let (client, oracle) = (client_with_bucket(&cluster).await?, Arc::new(Oracle::default()));
        let options = LoadOptions { workers: 4, seed, name: "load".to_owned(), strict: true };
        let mut load = Load::start(&client, &oracle, &options);
        let voters = |expected: usize| -> Result<()> {
            let members = cluster.cli_json(&["admin", "master", "ls"])?;
            let votes = members.iter().filter(|member| member["role"] == "leader" || member["role"] == "voter").count();
            ensure!(votes == expected, "{votes} masters vote, not {expected}: {members:?}");
            Ok(())
        };
        for _ in 2..=5 {
            cluster.add("master", &[])?;
        }
        voters(3)?;
        through_the_one_that_waits(&cluster)?;
        cluster.cli_json(&["admin", "master", "voters", "5"])?;
        voters(5)?;
        load.advance(50).await?;
        cluster.cli_json(&["admin", "master", "voters", "3"])?;
        voters(3)?;
        let leader = leader_first(&cluster)?.swap_remove(0);
        cluster.cli_json(&["admin", "master", "remove", &leader])?;
        voters(3)?;
        cluster.cli_json(&["admin", "master", "voters", "1"])?;
        voters(1)?;
        load.advance(60).await?;
        load.finish().await?;
        check_everything(&client, &oracle, "load").await?;
        client.close().await;
        cluster.wipe()?;
        Ok(Counted::of(4, &oracle))
    })
}

/// Two of three nodes with all roles start while their disks are not mounted. The masters serve, and name the disks.
pub fn two_of_three_start_without_disks() -> Result<()> {
    block_on(async {
        let cluster = Cluster::start(Plan { replicas: Some(3), ..Plan::new(Shape::Nodes(3)) })?;
        for name in ["node-2", "node-3"] {
            cluster.kill(name, "TERM")?;
            std::fs::rename(&cluster.disks(name)[0], cluster.folder().join(format!("{name}.disk")))?;
            cluster.start_process(name)?;
        }
        let client = client_with_bucket(&cluster).await?;
        let are_named =
            async || Ok(client.status().await?.alarms.iter().filter(|alarm| alarm.contains("mount it")).count() == 2);
        ensure!(eventually(Duration::from_secs(60), are_named).await?, "{:?}", client.status().await?.alarms);
        let refused = cluster.cli(&["admin", "disk", "add", "node-2", "/mnt/disk"])?;
        let told = String::from_utf8_lossy(&refused.stderr);
        ensure!(refused.status.code() == Some(2) && told.contains("start the node again"), "{told}");
        client.close().await;
        cluster.wipe()
    })
}
