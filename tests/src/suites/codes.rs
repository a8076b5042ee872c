//! Clusters that store stripes: what they survive, how they heal, and how they change their code.

use super::backup::{restore, wipe_node};
use super::coded_scene::Scene;
use super::healing::{PATIENCE, audited, empty, settled};
use super::kills::wait;
use super::{block_on, eventually};
use crate::cluster::{Plan, Shape};
use crate::content::{TestBody, TestRng};
use crate::faults::find_one;
use crate::workload::{Load, LoadOptions, path};
use anyhow::{Context as _, Result, ensure};
use cairn_client::{GetOptions, PutOptions};
use futures::TryStreamExt as _;
use std::process::Command;
use std::time::Duration;

const AUTO: &str = "code = \"auto\"\nrepair-pause = 1\nscrub-pause = 86400\ndisk-capacity = 838860800\n";
const SIX_AND_THREE: &str = "code = \"6+3\"\nrepair-pause = 1\nscrub-pause = 86400\n";
const BACKED_UP: &str = "code = \"auto\"\nrepair-pause = 1\nbackup-pause = 21600\ndisk-capacity = 838860800\n";
const REPLICAS: &str = "code = \"replicas\"\nrepair-pause = 1\nscrub-pause = 86400\ndisk-capacity = 838860800\n";

/// Nodes with all roles and so many disks each, whose code follows those.
pub fn plan(nodes: u32, disks: u32) -> Plan {
    Plan { disks, config: AUTO, ..Plan::new(Shape::Nodes(nodes)) }
}

/// One machine with six disks loses these pairs of them, one pair at a time: every file is read.
pub fn pairs_of_disks_are_lost(bug: Option<&'static str>, pairs: &[[usize; 2]]) -> Result<()> {
    block_on(async {
        let scene = Scene::start(Plan { bug, ..plan(1, 6) }).await?;
        scene.write("files", 2).await?;
        scene.write_through_gateway("relayed")?;
        let status = scene.converted("4+2").await?;
        ensure!(status.survival.disks == 2 && status.stored_bytes < status.chunks.bytes * 152 / 100, "{status:?}");
        // A write is acknowledged before its last fragment is synced, and survives only one disk until then.
        audited(&scene.cluster).await?;
        for pair in pairs {
            let away = scene.take_out("node-1", pair)?;
            scene.check(&format!("reading without the disks {pair:?}")).await?;
            scene.put_back("node-1", &away)?;
            scene.cluster.start_process("node-1")?;
        }
        audited(&scene.cluster).await?;
        scene.finish().await
    })
}

/// One disk more than the code survives is away: reads fail, and nothing is given up. When the disks return, every file is whole.
pub fn too_many_disks_are_lost_and_return() -> Result<()> {
    block_on(async {
        let scene = Scene::start(plan(1, 6)).await?;
        scene.write("files", 1).await?;
        let away = scene.take_out("node-1", &[0, 2, 4])?;
        let read = scene.cluster.cli(&["cat", "cairn://load/files/3"])?;
        ensure!(!read.status.success() && read.stdout.is_empty(), "three of six fragments gave bytes: {}", read.status);
        let (new, body) = (path("new")?, TestBody { seed: 1, length: 1 << 20 });
        scene.client.put(&new, body.source(), PutOptions::default()).await.context("three disks take three copies")?;
        scene.put_back("node-1", &away)?;
        scene.cluster.start_process("node-1")?;
        scene.cluster.cli_json(&["rm", "cairn://load/new"])?;
        scene.check("when the disks are back").await?;
        audited(&scene.cluster).await?;
        scene.health_becomes("good").await?;
        scene.finish().await
    })
}

/// Two of six disks are replaced, under load and with a kill in the middle. Once the cluster calls itself good, two others may fail.
pub fn disks_are_replaced(bug: Option<&'static str>, seed: u64) -> Result<()> {
    block_on(async {
        let mut scene = Scene::start(Plan { bug, ..plan(1, 6) }).await?;
        scene.write("before", 3).await?;
        let options = LoadOptions { workers: 2, seed, name: "load".to_owned(), strict: false };
        let mut load = Load::start(&scene.client, &scene.oracle, &options);
        load.advance(10).await?;
        scene.replace("node-1", &[1, 4])?;
        load.advance(5).await?;
        scene.cluster.kill("node-1", "KILL")?;
        scene.cluster.start_process("node-1")?;
        load.advance(10).await?;
        load.finish().await?;
        scene.reconnect().await?;
        scene.health_becomes("good").await.context("not healed")?;
        scene.take_out("node-1", &[0, 5])?;
        scene.check("reading what was rebuilt").await?;
        scene.finish().await
    })
}

/// One of three machines is down. Writes go on, survive one more disk, and end as stripes of 4+2 when it is back.
pub fn one_of_three_machines_is_down() -> Result<()> {
    block_on(async {
        let mut scene = Scene::start(plan(3, 2)).await?;
        scene.write("before", 1).await?;
        let status = scene.converted("4+2").await?;
        ensure!((status.survival.nodes, status.survival.disks) == (1, 2), "{status:?}");
        scene.cluster.kill("node-3", "KILL")?;
        scene.check("without a machine").await?;
        scene.write("during", 1).await?;
        let away = scene.take_out("node-2", &[0])?;
        check_keys_below(&scene, "during/").await.context("without a machine and a disk")?;
        scene.put_back("node-2", &away)?;
        scene.cluster.up()?;
        scene.converted("4+2").await?;
        scene.nothing_is_leaked().await?;
        let status = scene.client.code_status(None).await?;
        ensure!(status.stored_bytes < status.chunks.bytes * 152 / 100, "{status:?}");
        audited(&scene.cluster).await?;
        scene.cluster.kill("node-1", "KILL")?;
        scene.check("without another machine").await?;
        scene.finish().await
    })
}

async fn check_keys_below(scene: &Scene, prefix: &str) -> Result<()> {
    let keys = scene.oracle.keys().into_iter().filter(|key| key.starts_with(prefix)).collect();
    crate::workload::check_keys(&scene.client, &scene.oracle, keys).await
}

/// Nine chunkservers with 6+3: any three are killed, under load.
pub fn three_of_nine_machines_are_killed(seed: u64) -> Result<()> {
    block_on(async {
        let shape = Shape::Split { masters: 1, chunkservers: 9, gateways: 1 };
        let scene = Scene::start(Plan { config: SIX_AND_THREE, ..Plan::new(shape) }).await?;
        scene.write("before", 2).await?;
        ensure!(scene.converted("6+3").await?.survival.nodes == 3);
        audited(&scene.cluster).await?;
        let (mut dice, mut nodes) = (TestRng::new(seed, "three of nine"), scene.cluster.plan().chunk_nodes());
        for _ in 0..3 {
            scene.cluster.kill(&nodes.remove(dice.below(nodes.len() as u64) as usize), "KILL")?;
        }
        scene.check("without three machines").await?;
        scene.write("during", 1).await?;
        scene.check("what was written without them").await?;
        scene.finish().await
    })
}

/// Replicas become stripes, other stripes, and replicas again, under load, while all processes are killed `kills` times in each conversion.
pub fn conversion_there_and_back(seed: u64, kills: u64) -> Result<()> {
    block_on(async {
        let mut scene = Scene::start(Plan { config: REPLICAS, ..plan(3, 2) }).await?;
        let mut dice = TestRng::new(seed, "conversion");
        scene.write("before", 4).await?;
        for (step, code) in ["4+2", "2+1", "replicas"].into_iter().enumerate() {
            scene.admin(&format!("code set {code}"))?;
            for round in 0..kills {
                let options = LoadOptions { workers: 2, seed, name: format!("r{step}-{round}"), strict: false };
                let mut load = Load::start(&scene.client, &scene.oracle, &options);
                load.advance(8).await?;
                wait(&mut dice, 0, 1500).await;
                scene.cluster.kill_all(&scene.cluster.processes()?)?;
                load.abort().await?;
                scene.cluster.up()?;
                scene.client = scene.cluster.client().await?;
            }
            scene.converted(code).await?;
            scene.check(code).await?;
            // The sessions of the processes that were killed protect what they wrote, for minutes.
            if kills == 0 {
                scene.nothing_is_leaked().await?;
            }
            audited(&scene.cluster).await?;
        }
        scene.finish().await
    })
}

/// A reader that is open, and a backup of the masters, know only replicas. Both still work after those were converted.
pub fn a_reader_and_a_backup_outlast_a_conversion(bug: Option<&'static str>) -> Result<()> {
    block_on(async {
        let mut scene = Scene::start(Plan { config: REPLICAS, bug, ..plan(1, 6) }).await?;
        let body = TestBody { seed: 3, length: 96 << 20 };
        scene.client.put(&path("large")?, body.source(), PutOptions::default()).await?;
        scene.write("files", 1).await?;
        scene.reconnect().await?;
        let backup = scene.cluster.folder().join("backup");
        scene.cluster.cli_json(&["admin", "backup", &backup.to_string_lossy()])?;
        let mut file = scene.client.get(&path("large")?, GetOptions::default()).await?.into_file()?;
        scene.admin("collect set --read-grace 1")?;
        scene.admin("code set auto")?;
        scene.converted("4+2").await?;
        let is_released = async || Ok(scene.client.code_status(None).await?.retired_bytes == 0);
        ensure!(!eventually(PATIENCE / 15, is_released).await?, "C4: replicas that a backup needs were released");
        let mut hasher = blake3::Hasher::new();
        while let Some(piece) = file.try_next().await? {
            hasher.update(&piece);
        }
        ensure!(hasher.finalize() == body.hash(), "the open reader got other bytes");

        scene.cluster.kill("node-1", "TERM")?;
        wipe_node(&scene.cluster, "node-1/master")?;
        restore(&scene.cluster, &backup, "node-1")?;
        scene.cluster.start_process("node-1")?;
        scene.client = scene.cluster.client().await?;
        check_keys_below(&scene, "files/").await.context("after the restore")?;
        ensure!(blake3::hash(&scene.cluster.fetch("large")?) == body.hash(), "other bytes after the restore");
        scene.finish().await
    })
}

/// One machine goes to a narrower code. Its automatic backups keep the old stripes until newer ones replace them, unasked. Then the data
/// directory is lost, and two disks.
pub fn automatic_backups_follow_a_conversion() -> Result<()> {
    block_on(async {
        let mut scene = Scene::start(Plan { config: BACKED_UP, ..plan(1, 6) }).await?;
        scene.write("files", 2).await?;
        scene.admin("code set 2+2")?;
        scene.converted("2+2").await?;
        for hold in scene.client.status().await?.holds {
            let released = scene.cluster.cli(&["admin", "collect", "release", &hold.stamp.to_string()])?;
            ensure!(!released.status.success(), "the hold for {} was released", hold.purpose);
            for time in [Duration::ZERO, Duration::from_secs(1)] {
                ensure!(scene.client.hold(hold.stamp, time, "").await.is_err(), "the library has shortened the hold");
            }
        }
        scene.admin("collect set --read-grace 1")?;
        let is_released = async || Ok(scene.client.code_status(None).await?.retired_bytes == 0);
        ensure!(eventually(PATIENCE, is_released).await?, "retired forms wait for the next regular backup");

        scene.cluster.kill("node-1", "TERM")?;
        wipe_node(&scene.cluster, "node-1/master")?;
        let disks = scene.cluster.disks("node-1");
        disks[4..].iter().try_for_each(|disk| empty(disk))?;
        let mut restore = Command::new(scene.cluster.program());
        let output =
            restore.args(["master", "restore", "--data"]).arg(scene.cluster.folder().join("node-1")).output()?;
        ensure!(output.status.success(), "cairn master restore: {}", String::from_utf8_lossy(&output.stderr));
        scene.cluster.start_process("node-1")?;
        scene.client = scene.cluster.client().await?;
        scene.check("after the restore").await?;
        scene.finish().await
    })
}

/// A bit of a fragment flips: readers get the right bytes, and the fragment is rebuilt.
pub fn a_fragment_rots() -> Result<()> {
    block_on(async {
        let scene = Scene::start(plan(1, 6)).await?;
        let body = TestBody { seed: 11, length: 1 << 20 };
        scene.client.put(&path("file")?, body.source(), PutOptions::default()).await?;
        let (bytes, disks) = (body.bytes(), scene.cluster.disks("node-1"));
        let found =
            disks.iter().enumerate().find_map(|(place, disk)| Some((place, find_one(disk, &bytes[5000..5064]).ok()?)));
        let (place, position) = found.context("the first fragment is on no disk")?;
        position.flip_bit()?;
        ensure!(scene.cluster.fetch("file")? == bytes, "other bytes were read");
        audited(&scene.cluster).await?;
        scene.take_out("node-1", &[(place + 1) % 6, (place + 2) % 6])?;
        ensure!(scene.cluster.fetch("file")? == bytes, "the fragment was not rebuilt");
        scene.finish().await
    })
}

/// Machines with two disks join one by one, under load. What chunks survive never becomes less. Then one is drained.
pub fn growth(seed: u64, codes: &[&str]) -> Result<()> {
    block_on(async {
        let mut scene = Scene::start(plan(1, 2)).await?;
        let mut survived = scene.converted("1+1").await?.survival;
        for (step, code) in codes.iter().enumerate() {
            scene.write(&format!("before-{step}"), 1).await?;
            let options = LoadOptions { workers: 2, seed, name: format!("r{step}"), strict: true };
            let mut load = Load::start(&scene.client, &scene.oracle, &options);
            scene.cluster.add("node", &["--disks", "2"])?;
            load.advance(15).await?;
            load.finish().await?;
            scene.reconnect().await?;
            let now = scene.converted(code).await?.survival;
            ensure!(now.least(survived) == survived, "{code} survives {now:?}, less than {survived:?}");
            survived = now;
            settled(&scene.client).await?;
            audited(&scene.cluster).await?;
        }
        scene.admin("node drain node-2")?;
        settled(&scene.client).await?;
        scene.cluster.kill("node-2", "KILL")?;
        scene.cluster.kill(&format!("node-{}", codes.len() + 1), "KILL")?;
        scene.check("without the drained machine and another").await?;
        scene.finish().await
    })
}

/// Three of six disks are lost for good. The files are named as damaged, and uploading one again heals it.
pub fn a_lost_stripe_is_uploaded_again() -> Result<()> {
    block_on(async {
        let mut scene = Scene::start(plan(1, 6)).await?;
        let body = TestBody { seed: 5, length: 2 << 20 };
        scene.client.put(&path("file")?, body.source(), PutOptions::default()).await?;
        scene.replace("node-1", &[0, 2, 4])?;
        scene.health_becomes("damaged").await?;
        let listed = scene.cluster.cli(&["admin", "damaged"])?;
        ensure!(String::from_utf8_lossy(&listed.stdout).contains("load/file"), "{listed:?}");
        scene.client.put(&path("file")?, body.source(), PutOptions::default()).await?;
        scene.reconnect().await?;
        scene.health_becomes("good").await?;
        scene.take_out("node-1", &[1, 3])?;
        ensure!(scene.cluster.fetch("file")? == body.bytes(), "other bytes were read");
        scene.finish().await
    })
}

/// Replicas fill 85 % of the disks. They become stripes, and with more files replicas again as far as there is room. No write is refused.
pub fn a_full_cluster_converts() -> Result<()> {
    const SMALL: &str = "code = \"replicas\"\nrepair-pause = 1\ndisk-capacity = 134217728\n";
    block_on(async {
        let mut scene = Scene::start(Plan { config: SMALL, ..plan(3, 2) }).await?;
        scene.admin("collect set --read-grace 1")?;
        scene.health_becomes("good").await?;
        let status = scene.client.status().await?;
        let disks = status.heartbeats.values().flat_map(|(_, heartbeat)| &heartbeat.volumes);
        let room: u64 = disks.map(|disk| disk.free_bytes).sum();
        for (code, percent) in [("4+2", 85), ("replicas", 60)] {
            for round in 0.. {
                if scene.client.code_status(None).await?.stored_bytes * 100 >= room * percent {
                    break;
                }
                scene.write(&format!("{code}-{round}"), 1).await?;
            }
            // Conversion is given the space that heartbeats report, and they may not show the last writes yet.
            let is_reported = async || {
                let status = scene.client.code_status(None).await?;
                Ok(status.free_bytes.is_some_and(|free| free + status.stored_bytes <= room + room / 50))
            };
            ensure!(eventually(PATIENCE, is_reported).await?, "{:?}", scene.client.code_status(None).await?);
            scene.reconnect().await?;
            scene.admin(&format!("code set {code}"))?;
            // A write before that would take the space that conversion needs to begin.
            let has_begun = async || {
                let status = scene.client.code_status(None).await?;
                Ok(status.to_convert.chunks < status.chunks.chunks)
            };
            ensure!(eventually(PATIENCE, has_begun).await?, "{:?}", scene.client.code_status(None).await?);
            scene.write(&format!("{code}-during"), 1).await.context("a write during the conversion")?;
            if code == "replicas" {
                let is_out_of_room = async || {
                    let status = scene.client.code_status(None).await?;
                    Ok(status.retired_bytes == 0 && status.waits_for.is_some_and(|reason| reason.contains("are free")))
                };
                ensure!(eventually(PATIENCE, is_out_of_room).await?, "{:?}", scene.client.code_status(None).await?);
            } else {
                scene.converted(code).await?;
                scene.nothing_is_leaked().await?;
            }
            let last = TestBody { seed: percent, length: 1 << 20 };
            scene.client.put(&path("last")?, last.source(), PutOptions::default()).await.context("a write after it")?;
            scene.cluster.cli_json(&["rm", "cairn://load/last"])?;
            scene.check(code).await?;
        }
        scene.finish().await
    })
}
