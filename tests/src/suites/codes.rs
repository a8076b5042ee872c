//! Clusters that store stripes: what they survive, how they heal, and how they change their code.

use super::backup::{restore, wipe_node};
use super::healing::{PATIENCE, audited, declare_new, empty, settled};
use super::kills::wait;
use super::{block_on, client_with_bucket, eventually, without_history};
use crate::cluster::{Cluster, Plan, Shape};
use crate::content::{TestBody, TestRng};
use crate::faults::find_one;
use crate::oracle::Oracle;
use crate::workload::{BUCKET, Load, LoadOptions, check_everything, path};
use anyhow::{Context as _, Result, ensure};
use cairn_client::{Client, GetOptions, PutOptions};
use cairn_common::wire::coding::CodeStatus;
use futures::TryStreamExt as _;
use serde_json::Value;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

const AUTO: &str = "code = \"auto\"\nrepair-pause = 1\nscrub-pause = 86400\ndisk-capacity = 838860800\n";
const SIX_AND_THREE: &str = "code = \"6+3\"\nrepair-pause = 1\nscrub-pause = 86400\n";
const BACKED_UP: &str = "code = \"auto\"\nrepair-pause = 1\nbackup-pause = 21600\ndisk-capacity = 838860800\n";
const REPLICAS: &str = "repair-pause = 1\nscrub-pause = 86400\ndisk-capacity = 838860800\n";

/// Lengths of files: a mirrored one, the shortest stripe of 4+2, one that no k divides, and several chunks.
const LENGTHS: [u64; 5] = [20_000, 128 << 10, 700_001, 2 << 20, (5 << 20) + 1];

/// Nodes with all roles and so many disks each, whose code follows those.
pub fn plan(nodes: u32, disks: u32) -> Plan {
    Plan { disks, config: AUTO, ..Plan::new(Shape::Nodes(nodes)) }
}

struct Scene {
    cluster: Cluster,
    client: Client,
    oracle: Arc<Oracle>,
}

impl Scene {
    async fn start(plan: Plan) -> Result<Scene> {
        let cluster = Cluster::start(plan)?;
        let client = client_with_bucket(&cluster).await?;
        without_history(&client).await?;
        Ok(Scene { cluster, client, oracle: Arc::default() })
    }

    /// Files of all [`LENGTHS`], `rounds` times, which no others have the bytes of.
    async fn write(&self, name: &str, rounds: usize) -> Result<()> {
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
    fn write_through_gateway(&self, key: &str) -> Result<()> {
        let (body, file) = (TestBody { seed: 1, length: 6 << 20 }, self.cluster.folder().join("upload"));
        std::fs::write(&file, body.bytes())?;
        self.oracle.begin(key, Some(body));
        let (from, to) = (file.to_string_lossy(), format!("cairn://{BUCKET}/{key}"));
        self.cluster.cli_json(&["--endpoint", &self.cluster.api, "--direct=never", "put", &from, &to])?;
        self.oracle.acknowledge(key);
        Ok(())
    }

    async fn check(&self, when: &str) -> Result<()> {
        check_everything(&self.client, &self.oracle, "").await.with_context(|| when.to_owned()).map(drop)
    }

    fn admin(&self, words: &str) -> Result<Vec<Value>> {
        self.cluster.cli_json(&Vec::from_iter(["admin"].into_iter().chain(words.split(' '))))
    }

    /// Waits until the code is this one, and all chunks are stored so.
    async fn converted(&self, code: &str) -> Result<CodeStatus> {
        let name = |status: &CodeStatus| status.code.map_or("replicas".to_owned(), |code| code.to_string());
        let is_done = |status: CodeStatus| name(&status) == code && status.to_convert.chunks == 0;
        let done = eventually(PATIENCE, async || Ok(self.client.code_status(None).await.is_ok_and(is_done))).await?;
        let status = self.client.code_status(None).await?;
        ensure!(done, "not converted to {code}: {status:?}");
        Ok(status)
    }

    /// Waits until the disks hold what the masters list, and nothing else.
    async fn nothing_is_leaked(&mut self) -> Result<()> {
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

    /// An open window protects what was written under it.
    async fn reconnect(&mut self) -> Result<()> {
        std::mem::replace(&mut self.client, self.cluster.client().await?).close().await;
        Ok(())
    }

    async fn health_becomes(&self, word: &str) -> Result<Value> {
        let cluster = || -> Result<Value> {
            let records = self.admin("status")?;
            records.into_iter().find(|record| record["type"] == "cluster").context("no record of the cluster")
        };
        let is_so = async || Ok(cluster()?["health"].as_str().is_some_and(|health| health.starts_with(word)));
        ensure!(eventually(PATIENCE, is_so).await?, "the cluster is not {word}: {}", cluster()?);
        cluster()
    }

    /// Restarts a node without some of its disks, by their places. Returns what [`Scene::put_back`] needs.
    fn take_out(&self, node: &str, places: &[usize]) -> Result<Vec<PathBuf>> {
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
    fn put_back(&self, node: &str, disks: &[PathBuf]) -> Result<()> {
        self.cluster.kill(node, "KILL")?;
        for disk in disks {
            std::fs::remove_dir_all(disk)?;
            std::fs::rename(disk.with_extension("away"), disk)?;
        }
        Ok(())
    }

    /// Restarts a node with empty disks at these places.
    fn replace(&self, node: &str, places: &[usize]) -> Result<()> {
        self.cluster.kill(node, "KILL")?;
        for disk in places.iter().map(|place| self.cluster.disks(node).remove(*place)) {
            empty(&disk)?;
            declare_new(&disk)?;
        }
        self.cluster.start_process(node)
    }

    async fn finish(self) -> Result<()> {
        self.client.close().await;
        self.cluster.wipe()
    }
}

/// One machine with six disks loses these pairs of them, one pair at a time: every file is read.
pub fn pairs_of_disks_are_lost(bug: Option<&'static str>, pairs: &[[usize; 2]]) -> Result<()> {
    block_on(async {
        let scene = Scene::start(Plan { bug, ..plan(1, 6) }).await?;
        scene.write("files", 2).await?;
        scene.write_through_gateway("relayed")?;
        let status = scene.converted("4+2").await?;
        ensure!(status.survival.disks == 2 && status.stored_bytes < status.chunks.bytes * 152 / 100, "{status:?}");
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
        let scene = Scene::start(Plan { bug, ..plan(1, 6) }).await?;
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
