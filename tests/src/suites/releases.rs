//! Masters of real releases together, while buckets are deleted: the one command that 0.1.0 and 0.2.0 applied differently.

use super::masters::leader_first;
use super::{block_on, eventually};
use crate::cluster::{Cluster, Plan, Shape};
use crate::content::TestBody;
use crate::settings::{program, release_program};
use anyhow::{Context as _, Result, ensure};
use cairn_client::PutOptions;
use cairn_common::name::{BucketName, FilePath};
use std::path::Path;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);
/// Log entries among which there is one at which masters compare their digests.
const ENTRIES: u32 = 70;
/// For so long no difference must show: masters compare every five seconds, and earlier releases do not say when they have.
const COMPARISON: Duration = Duration::from_secs(7);

/// While one node runs 0.2.0, no code can be set, and the others can go back. Afterwards its command line is told why it cannot read a file.
pub fn a_code_waits_for_every_node() -> Result<()> {
    block_on(async {
        let (mut cluster, old) = (start("0.2.0")?, release_program("0.2.0")?);
        let (names, file) = (cluster.plan().names(), cluster.folder().join("file"));
        let set_code = |cluster: &Cluster| cluster.cli(&["admin", "code", "set", "2+1"]);
        std::fs::write(&file, TestBody { seed: 1, length: 1 << 20 }.bytes())?;
        cluster.cli_json(&["mb", "files"])?;
        for name in &names[1..] {
            replace(&mut cluster, name, "TERM", &program()?).await?;
        }
        ensure!(!set_code(&cluster)?.status.success(), "a code was set beside a node of 0.2.0");
        cluster.cli_json(&["put", &file.to_string_lossy(), "cairn://files/before"])?;
        replace(&mut cluster, &names[1], "TERM", &old).await.context("rolling back")?;
        ensure!(cluster.fetch_from("files", "before")? == std::fs::read(&file)?, "other bytes were read");
        for name in &names[..2] {
            replace(&mut cluster, name, "TERM", &program()?).await?;
        }
        let is_set =
            async || Ok(cluster.cli(&["admin", "upgrade", "finish"]).is_ok() && set_code(&cluster)?.status.success());
        ensure!(eventually(PATIENCE, is_set).await?, "{:?}", set_code(&cluster)?);
        std::fs::write(&file, TestBody { seed: 2, length: 1 << 20 }.bytes())?;
        cluster.cli_json(&["put", &file.to_string_lossy(), "cairn://files/coded"])?;
        cluster.set_program(old);
        let read = cluster.cli(&["cat", "cairn://files/coded"])?;
        ensure!(!read.status.success() && String::from_utf8_lossy(&read.stderr).contains("release"), "{read:?}");
        cluster.wipe()
    })
}

/// A cluster of the first of `releases` goes through the others to this one, node by node, without finishing an upgrade on the way. Between
/// two steps of the last upgrade a bucket is deleted. No master ever finds that its state differs.
pub fn buckets_are_deleted_during_an_upgrade(releases: &[&str]) -> Result<()> {
    block_on(async {
        let mut cluster = start(releases[0])?;
        for release in &releases[1..] {
            for name in cluster.plan().names() {
                replace(&mut cluster, &name, "TERM", &release_program(release)?).await?;
            }
        }
        for name in cluster.plan().names() {
            delete_a_bucket(&cluster).await?;
            // Killed, it applies that deletion again.
            replace(&mut cluster, &name, "KILL", &program()?).await?;
            delete_a_bucket(&cluster).await?;
            compare(&cluster).await?;
            let is_last_of_0_2_0 = releases.len() > 1 && Some(&name) == cluster.plan().names().last();
            // The last one finds no master of 0.2.0 left, and so cannot know how it applied the deletion: it takes over the others' state.
            let complaints = cluster.error_lines()?;
            ensure!(is_last_of_0_2_0 || complaints.is_empty(), "after {name}: {complaints:?}");
            all_serve(&cluster).await?;
        }
        cluster.wipe()
    })
}

/// A master of 0.2.0 ends as diverged when a bucket is deleted beside two of 0.1.0. With this release it serves again.
pub fn a_master_that_0_2_0_has_stopped_comes_back() -> Result<()> {
    block_on(async {
        let mut cluster = start("0.1.0")?;
        let name = leader_first(&cluster)?.pop().context("no master")?;
        replace(&mut cluster, &name, "TERM", &release_program("0.2.0")?).await?;
        delete_a_bucket(&cluster).await?;
        // Its state now has the digest of 0.2.0 for good.
        replace(&mut cluster, &name, "TERM", &release_program("0.2.0")?).await?;
        compare(&cluster).await?;
        let has_ended = async || Ok(cluster.processes()?.iter().any(|process| process.pid.is_none()));
        ensure!(eventually(PATIENCE, has_ended).await?, "0.2.0 does not have the fault that this test is about");
        cluster.set_program(program()?);
        cluster.start_process(&name)?;
        let log = cluster.folder().join(&name).join("log");
        let has_taken_over = async || {
            let log = std::fs::read_to_string(&log)?;
            let since = log.rsplit_once("answers nothing until").map_or("", |(_, since)| since);
            Ok(since.contains("the state was taken over"))
        };
        ensure!(eventually(PATIENCE, has_taken_over).await?, "{name} has not taken over the state");
        compare(&cluster).await?;
        all_serve(&cluster).await?;
        cluster.wipe()
    })
}

/// Under a leader of 0.2.0, which sees no upgrade beyond its own level, nothing says that the upgrade is finished.
pub fn an_upgrade_has_begun_under_a_leader_of_0_2_0() -> Result<()> {
    block_on(async {
        let mut cluster = start("0.2.0")?;
        let name = leader_first(&cluster)?.pop().context("no master")?;
        replace(&mut cluster, &name, "TERM", &program()?).await?;
        let has_begun = async || Ok(super::upgrade::upgrade(&cluster)?["state"] == "replacing");
        ensure!(eventually(PATIENCE, has_begun).await?, "the upgrade is said to be finished");
        for verb in ["hold", "finish"] {
            let output = cluster.cli(&["admin", "upgrade", verb])?;
            let message = String::from_utf8_lossy(&output.stderr);
            ensure!(!output.status.success() && message.contains("still runs release 0.2.0"), "{verb}: {message}");
        }
        cluster.wipe()
    })
}

fn start(release: &str) -> Result<Cluster> {
    let cluster = Cluster::start(Plan { program: Some(release_program(release)?), ..Plan::new(Shape::Nodes(3)) })?;
    cluster.cli_json(&["mb", "entries"])?;
    Ok(cluster)
}

async fn replace(cluster: &mut Cluster, name: &str, signal: &str, program: &Path) -> Result<()> {
    cluster.kill(name, signal)?;
    cluster.set_program(program.to_owned());
    cluster.start_process(name).with_context(|| name.to_owned())?;
    all_serve(cluster).await
}

async fn delete_a_bucket(cluster: &Cluster) -> Result<()> {
    let (client, bucket) = (cluster.client().await?, BucketName::new("short-lived")?);
    client.create_bucket(&bucket, None).await?;
    client.delete_bucket(&bucket).await?;
    client.close().await;
    Ok(())
}

/// Returns when the masters have compared their digests after all that was done so far.
async fn compare(cluster: &Cluster) -> Result<()> {
    let client = cluster.client().await?;
    for number in 0..ENTRIES {
        let path = FilePath::new("entries", number.to_string())?;
        client.put(&path, TestBody { seed: 1, length: 1 }.source(), PutOptions::default()).await?;
    }
    client.close().await;
    tokio::time::sleep(COMPARISON).await;
    Ok(())
}

async fn all_serve(cluster: &Cluster) -> Result<()> {
    let is_good = async || Ok(cluster.cli_json(&["admin", "status"])?.iter().any(|record| record["health"] == "good"));
    ensure!(eventually(PATIENCE, is_good).await?, "the cluster is not good: {:?}", cluster.error_lines()?);
    let down = cluster.processes()?.into_iter().find(|process| process.pid.is_none());
    ensure!(down.is_none(), "a node has ended: {down:?}");
    Ok(())
}
