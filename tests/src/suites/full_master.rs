//! The disk of a master runs full, under load. It may step aside; it may lose nothing, and when there is room again it takes part
//! again.

use super::keep_going::put_small;
use super::kills::Counted;
use super::masters::leader_first;
use super::{block_on, client_with_bucket, eventually};
use crate::cluster::{Cluster, Plan, Shape, new_folder};
use crate::content::TestBody;
use crate::faults::LoopDisk;
use crate::oracle::{Oracle, ReadResult};
use crate::workload::{BUCKET, Load, LoadOptions, check_everything, path, read_file};
use anyhow::{Context as _, Result, ensure};
use cairn_client::PutOptions;
use cairn_common::error::ErrorKind;
use cairn_common::name::{BucketName, Key};
use cairn_common::seam::{Disk as _, OpenMode, RealDisk};
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Size of the master's disk.
const DISK_BYTES: u64 = 512 << 20;
/// What is left of it where it is nearly full.
const LEFT_BYTES: u64 = 8 << 20;
/// Longer than a leader with a full disk takes to hand over.
const HANDOVER: Duration = Duration::from_secs(2);
/// How long the group has to be whole again.
const PATIENCE: Duration = Duration::from_secs(60);

/// Fills the disk of the master that leads. No operation of a client fails; with room again, the group is whole and everything
/// that was acknowledged is there.
pub fn the_leaders_disk_runs_full(seed: u64) -> Result<Counted> {
    let (folder, images) = (new_folder()?, new_folder()?);
    let result = block_on(async {
        let master = "master-1";
        let mut disk = LoopDisk::make(images.join("master"), folder.join(master), DISK_BYTES)?;
        let shape = Shape::Split { masters: 3, chunkservers: 1, gateways: 0 };
        let cluster = Cluster::start_in(folder.clone(), Plan { replicas: Some(1), ..Plan::new(shape) })?;
        // Whoever led so far, it is this one whose disk is small.
        cluster.cli(&["admin", "master", "transfer", master])?;
        let (client, oracle) = (client_with_bucket(&cluster).await?, Arc::new(Oracle::default()));
        let options = LoadOptions { workers: 4, seed, name: "full".to_owned(), strict: true };
        let mut load = Load::start(&client, &oracle, &options);
        load.advance(30).await?;
        let filler = folder.join(master).join("filler");
        fill(&filler)?;
        let steps_aside = async || Ok(leader_first(&cluster)?.first().is_some_and(|leader| leader != master));
        ensure!(eventually(PATIENCE, steps_aside).await?, "a master with a full disk goes on leading");
        load.advance(200).await?;
        std::fs::remove_file(&filler)?;
        if cluster.processes()?.iter().any(|process| process.name == master && process.pid.is_none()) {
            cluster.start_process(master).context("the master does not start with room on its disk")?;
        }
        load.advance(30).await?;
        load.finish().await?;
        let is_whole = async || -> Result<bool> {
            let mut members = cluster.cli_json(&["admin", "master", "ls"])?;
            members.retain(|member| member["type"] == "master");
            Ok(members.len() == 3 && members.iter().all(|member| member["active"] == true && member["lag"] == 0))
        };
        ensure!(eventually(PATIENCE, is_whole).await?, "the group is not whole again");
        check_everything(&client, &oracle, "full").await?;
        client.close().await;
        cluster.down()?;
        disk.unmount()?;
        cluster.wipe()?;
        Ok(Counted::of(1, &oracle))
    });
    std::fs::remove_dir_all(&images)?;
    result
}

/// Fills the disks of all masters, be it one. They go on, refuse what is new and nothing else, and take it again when there is
/// room.
pub fn the_disks_of_all_run_full(masters: u32) -> Result<()> {
    let (folder, images) = (new_folder()?, new_folder()?);
    let result = block_on(async {
        let names: Vec<String> = (1..=masters).map(|number| format!("master-{number}")).collect();
        let disk = |name: &String| LoopDisk::make(images.join(name), folder.join(name), DISK_BYTES);
        let mut disks = names.iter().map(disk).collect::<Result<Vec<_>>>()?;
        let shape = Shape::Split { masters, chunkservers: 1, gateways: 0 };
        let mut cluster = Cluster::start_in(folder.clone(), Plan { replicas: Some(1), ..Plan::new(shape) })?;
        let client = client_with_bucket(&cluster).await?;
        let body = TestBody { seed: 5, length: 10_000 };
        let put =
            async |key: &str| client.put(&path(key)?, body.source(), PutOptions::default()).await.context("a write");
        for key in ["kept", "removed"] {
            put(key).await?;
        }
        let fillers: Vec<_> = names.iter().map(|name| folder.join(name).join("filler")).collect();
        for filler in &fillers {
            nearly_fill(filler)?;
        }
        let is_refused = async || {
            let refused = client.put(&path("new")?, body.source(), PutOptions::default()).await.err();
            Ok(refused.is_some_and(|error| error.kind() == ErrorKind::NoSpace))
        };
        ensure!(eventually(PATIENCE, is_refused).await?, "a master with a full disk takes what is new");
        let term = client.status().await?.term;
        ensure!(read_file(&client, "kept").await? == ReadResult::File(body.length, body.hash()), "the wrong bytes");
        client.delete(&BucketName::new(BUCKET)?, vec![(Key::new("removed")?, Default::default())]).await?;
        tokio::time::sleep(HANDOVER).await;
        ensure!(client.status().await?.term == term, "masters that are all full hand over to each other");
        let down = cluster.processes()?.into_iter().find(|process| process.pid.is_none());
        ensure!(down.is_none(), "a full disk has ended {down:?}");
        for filler in &fillers {
            std::fs::remove_file(filler)?;
        }
        let is_taken = async || Ok(put("new").await.is_ok());
        ensure!(eventually(PATIENCE, is_taken).await?, "the master does not write again with room on its disk");
        for name in &names {
            cluster.kill(name, "KILL")?;
        }
        cluster.up()?;
        for key in ["kept", "new"] {
            ensure!(read_file(&client, key).await? == ReadResult::File(body.length, body.hash()), "{key} is not there");
        }
        ensure!(read_file(&client, "removed").await? == ReadResult::Absent, "what was removed is back");
        client.close().await;
        cluster.down()?;
        disks.iter_mut().try_for_each(LoopDisk::unmount)?;
        cluster.wipe()
    });
    std::fs::remove_dir_all(&images)?;
    result
}

/// Small files fill the disk of a lone master. Once half of them are removed it takes writes again, without a restart: the compaction has
/// to write the other half anew. So it does after they have filled it once more, and all are removed.
pub fn small_files_fill_the_disk() -> Result<()> {
    const ROUND: u64 = 500;
    let (folder, images) = (new_folder()?, new_folder()?);
    let result = block_on(async {
        let mut disk = LoopDisk::make(images.join("master"), folder.join("master-1"), 380 << 20)?;
        let shape = Shape::Split { masters: 1, chunkservers: 1, gateways: 0 };
        let plan = Plan { replicas: Some(1), config: "backup-pause = 0\ninline-budget = \"1G\"\n", ..Plan::new(shape) };
        let cluster = Cluster::start_in(folder.clone(), plan)?;
        let client = client_with_bucket(&cluster).await?;
        let (bucket, mut written) = (format!("cairn://{BUCKET}"), 0);
        for selection in [&["--include", "*[02468]"][..], &[]] {
            while put_small(&client, written..written + ROUND).await.is_ok() {
                written += ROUND;
                ensure!(written < 100 * ROUND, "the disk does not fill");
            }
            let removed = cluster.cli(&[&["rm", "-r", "--now", "--yes", "-q", &bucket], selection].concat())?;
            ensure!(removed.status.success(), "rm: {}", String::from_utf8_lossy(&removed.stderr));
            let is_taken = async || Ok(put_small(&client, 0..1).await.is_ok());
            ensure!(eventually(PATIENCE, is_taken).await?, "no writes after rm {selection:?} of {written} files");
        }
        client.close().await;
        cluster.down()?;
        disk.unmount()?;
        cluster.wipe()
    });
    std::fs::remove_dir_all(&images)?;
    result
}

/// A master joins with less free space than the state takes. An alarm says so, and not that it is silent; with space it joins by itself.
pub fn the_state_does_not_fit_a_joining_master() -> Result<()> {
    let images = new_folder()?;
    let result = block_on(async {
        let shape = Shape::Split { masters: 1, chunkservers: 1, gateways: 0 };
        let plan = Plan { replicas: Some(1), config: "backup-pause = 0\ninline-budget = \"1G\"\n", ..Plan::new(shape) };
        let cluster = Cluster::start(plan)?;
        let client = client_with_bucket(&cluster).await?;
        put_small(&client, 0..12_000).await?;
        let folder = cluster.folder().join("master-2");
        let (mut disk, filler) =
            (LoopDisk::make(images.join("master"), folder.clone(), 1 << 30)?, folder.join("filler"));
        fill(&filler)?;
        std::fs::OpenOptions::new().write(true).open(&filler)?.set_len(filler.metadata()?.len() - (150 << 20))?;
        let status = || anyhow::Ok(String::from_utf8(cluster.cli(&["--json", "admin", "status"])?.stdout)?);
        let starting = std::thread::scope(|scope| {
            // Halfway through the time for which its start waits for the state.
            let look = scope.spawn(|| {
                std::thread::sleep(Duration::from_secs(15));
                status()
            });
            cluster.add("master", &[])?;
            look.join().ok().context("no status")?
        })?;
        ensure!(starting.contains("master-2") && !starting.contains("is silent"), "{starting}");
        let has_alarm = async || Ok(status()?.contains("master master-2 keeps beginning to copy"));
        ensure!(eventually(PATIENCE, has_alarm).await?, "no alarm names it: {}", status()?);
        std::fs::remove_file(&filler)?;
        let has_joined = async || {
            let members = cluster.cli_json(&["admin", "master", "ls"])?;
            Ok(members.iter().filter(|member| member["lag"] == 0).count() == 2)
        };
        ensure!(eventually(PATIENCE, has_joined).await?, "it does not join with space on its disk");
        ensure!(eventually(PATIENCE, async || Ok(!has_alarm().await?)).await?, "the alarm stays");
        client.close().await;
        cluster.down()?;
        disk.unmount()?;
        cluster.wipe()
    });
    std::fs::remove_dir_all(&images)?;
    result
}

/// Takes nearly all the room there is, at once, and nothing of what is given back then.
fn nearly_fill(path: &Path) -> Result<()> {
    let file = RealDisk.open(path, OpenMode::CreateNew)?;
    let free = RealDisk.space(path.parent().context("a file lies in a folder")?)?.free_bytes;
    Ok(file.allocate(free.saturating_sub(LEFT_BYTES))?)
}

/// Takes all the room there is, whoever else takes some at the same time.
fn fill(path: &Path) -> Result<()> {
    let mut file = std::fs::File::create(path)?;
    for bytes in [1 << 20, 4096] {
        let piece = vec![1; bytes];
        while file.write_all(&piece).is_ok() {}
    }
    // An error of the sync is what is wanted as well.
    let _ = file.sync_all();
    Ok(())
}
