//! One machine whose data directory and disks are file systems of their own: any of them is lost, and disks come and go while it serves.

use super::coded_scene::Scene;
use super::healing::{PATIENCE, audited};
use super::kills::wait;
use super::power::mount_all;
use super::{block_on, eventually};
use crate::cluster::{Cluster, Plan, Shape, new_folder};
use crate::content::{TestBody, TestRng};
use crate::faults::{LoopDisk, find};
use crate::workload::{Load, LoadOptions, path};
use anyhow::{Context as _, Result, bail, ensure};
use cairn_client::PutOptions;
use cairn_common::error::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

const NODE: &str = "node-1";
/// No code is named: several disks get one.
const CONFIG: &str = "repair-pause = 1\nbackup-pause = 21600\n";
const DISK_BYTES: u64 = 2 << 30;

fn plan(disks: u32) -> Plan {
    Plan { disks, config: CONFIG, ..Plan::new(Shape::Nodes(1)) }
}

struct Machine {
    scene: Scene,
    /// That of the data directory, then the data disks.
    disks: Vec<LoopDisk>,
    images: PathBuf,
    made: u32,
}

impl Machine {
    async fn start(plan: Plan) -> Result<Machine> {
        let (folder, images) = (new_folder()?, new_folder()?);
        let disks = mount_all(&plan, &folder, &images)?;
        Ok(Machine { scene: Scene::of(Cluster::start_in(folder, plan)?).await?, disks, images, made: 0 })
    }

    fn new_disk(&mut self, at: &Path, bytes: u64) -> Result<LoopDisk> {
        self.made += 1;
        LoopDisk::make(self.images.join(format!("new-{}", self.made)), at.to_owned(), bytes)
    }

    fn add(&self, disk: &Path) -> Result<()> {
        self.scene.cluster.cli_json(&["admin", "disk", "add", NODE, &disk.to_string_lossy()]).map(drop)
    }

    fn pid(&self) -> Result<Option<u32>> {
        Ok(self.scene.cluster.processes()?.first().and_then(|process| process.pid))
    }

    async fn finish(mut self) -> Result<()> {
        self.scene.cluster.down()?;
        self.disks.iter_mut().rev().try_for_each(LoopDisk::unmount)?;
        self.scene.finish().await?;
        Ok(std::fs::remove_dir_all(self.images)?)
    }
}

fn restore(cluster: &Cluster, data: &Path, disks: &[PathBuf]) -> Result<Output> {
    let mut restore = Command::new(cluster.program());
    restore.args(["master", "restore", "--data"]).arg(data);
    disks.iter().for_each(|disk| _ = restore.arg("--disk").arg(disk));
    Ok(restore.output()?)
}

/// Starts a node that has lost its data directory, and types the command that it names.
fn restore_as_told(cluster: &Cluster) -> Result<()> {
    ensure!(!cluster.comes_up_within(NODE, 5)?, "it has begun a new cluster beside its disks");
    let log = std::fs::read_to_string(cluster.folder().join(NODE).join("log"))?;
    let told = log.split('`').find_map(|part| part.strip_prefix("cairn master restore ")).context(log.clone())?;
    let output = Command::new(cluster.program()).args(["master", "restore"]).args(told.split(' ')).output()?;
    ensure!(output.status.success(), "cairn master restore {told}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// Under load the power fails, and the disk with the data directory is lost: in each round with that data disk too, if there is one. The others
/// are mounted in another order. One command brings every acknowledged write back.
pub fn the_system_disk_is_lost(
    bug: Option<&'static str>,
    seed: u64,
    disks: u32,
    also_lost: &[Option<usize>],
) -> Result<()> {
    block_on(async {
        let mut machine = Machine::start(Plan { bug, ..plan(disks) }).await?;
        let (data, places) = (machine.scene.cluster.folder().join(NODE), machine.scene.cluster.disks(NODE));
        let mut dice = TestRng::new(seed, "system disk");
        for (round, also_lost) in also_lost.iter().enumerate() {
            let Scene { cluster, client, oracle } = &machine.scene;
            let options = LoadOptions { workers: 4, seed, name: format!("r{round}"), strict: false };
            let mut load = Load::start(client, oracle, &options);
            load.advance(25).await?;
            wait(&mut dice, 0, 500).await;
            let processes = cluster.processes()?;
            oracle.power(false);
            cluster.freeze_all(&processes)?;
            machine.disks.iter().try_for_each(LoopDisk::cut_power)?;
            cluster.kill_all(&processes)?;
            load.abort().await?;
            oracle.power(true);
            cluster.down()?;
            machine.disks.iter_mut().rev().try_for_each(LoopDisk::unmount)?;

            machine.disks[0] = machine.new_disk(&data, DISK_BYTES)?;
            machine.disks[1..].reverse();
            for (disk, at) in machine.disks[1..].iter_mut().zip(&places) {
                disk.mount_at(at.clone())?;
            }
            let lost = also_lost.map(|place| places.len() - 1 - place);
            if let Some(place) = lost {
                machine.disks[1 + place].unmount()?;
            }
            restore_as_told(&machine.scene.cluster)?;
            machine.scene.cluster.up()?;
            machine.scene.client = machine.scene.cluster.client().await?;
            machine.scene.check(&format!("after restore {round}")).await?;
            if let Some(place) = lost {
                machine.disks[1 + place] = machine.new_disk(&places[place], DISK_BYTES)?;
                machine.add(&places[place])?;
            }
            machine.scene.admin("collect resume")?;
            audited(&machine.scene.cluster).await?;
        }
        machine.finish().await
    })
}

/// These pairs of six disks die while the machine serves, and are replaced, one pair after the other. It is the same process in the end.
pub fn pairs_of_disks_die_and_are_replaced(pairs: &[[usize; 2]]) -> Result<()> {
    block_on(async {
        let mut machine = Machine::start(plan(6)).await?;
        let (places, pid) = (machine.scene.cluster.disks(NODE), machine.pid()?);
        machine.scene.write("before", 1).await?;
        machine.scene.reconnect().await?;
        for pair in pairs {
            for place in pair {
                machine.disks[1 + place].cut_power()?;
                machine.disks[1 + place].detach()?;
            }
            machine.scene.write(&format!("without-{}{}", pair[0], pair[1]), 1).await?;
            machine.scene.check(&format!("reading without the disks {pair:?}")).await?;
            let status =
                || anyhow::Ok(String::from_utf8(machine.scene.cluster.cli(&["--json", "admin", "status"])?.stdout)?);
            let is_told = eventually(PATIENCE, async || Ok(status()?.contains("nothing until it has enough disks")));
            ensure!(is_told.await?, "{}", status()?);
            let refusal = machine.add(&places[pair[0]]).err().context("a mount point without its disk was taken")?;
            ensure!(format!("{refusal:#}").contains("not mounted"), "{refusal:#}");
            for place in pair {
                machine.disks[1 + place] = machine.new_disk(&places[*place], DISK_BYTES)?;
                machine.add(&places[*place])?;
            }
            machine.scene.converted("4+2").await?;
            let status = machine.scene.health_becomes("good").await?;
            ensure!(status["survives_disks"] == 2 && !status["survives"].to_string().contains("share"), "{status}");
        }
        ensure!(machine.pid()? == pid, "the node was restarted");
        audited(&machine.scene.cluster).await?;
        machine.finish().await
    })
}

/// One of six disks is small, and fills up: writes are refused, and none is weaker. One more disk makes room, and is found after a restart. A disk
/// that was away at that start comes back without another.
pub fn a_disk_is_added_to_full_ones() -> Result<()> {
    block_on(async {
        let (folder, images) = (new_folder()?, new_folder()?);
        let mut disks = mount_all(&plan(5), &folder, &images)?;
        disks.push(LoopDisk::make(images.join("small"), folder.join(NODE).join("disk-6"), 96 << 20)?);
        let mut machine =
            Machine { scene: Scene::of(Cluster::start_in(folder, plan(6))?).await?, disks, images, made: 0 };
        let refusal = async {
            for seed in 0..200 {
                let (key, body) = (format!("fill/{seed}"), TestBody { seed, length: 4 << 20 });
                if let Err(error) = machine.scene.client.put(&path(&key)?, body.source(), PutOptions::default()).await {
                    return Ok(error);
                }
                machine.scene.oracle.begin(&key, Some(body));
                machine.scene.oracle.acknowledge(&key);
            }
            bail!("the small disk never fills up")
        };
        let refusal = refusal.await?;
        ensure!(refusal.kind() == ErrorKind::NoSpace, "{refusal}");
        // A program that has just started sends its fragments one after the other, as it connects.
        let file = machine.scene.cluster.folder().join("file");
        for _ in 0..5 {
            let bytes = Command::new("head").args(["-c", "4M", "/dev/urandom"]).output()?.stdout;
            std::fs::write(&file, bytes)?;
            // Each finds the fragments that the ones before have left.
            for way in ["--direct=auto", "--direct=never", "--direct=always"] {
                let (cluster, file) = (&machine.scene.cluster, file.to_string_lossy());
                let put = cluster.cli(&["put", "--endpoint", &cluster.api, way, &file, "cairn://load/refused"])?;
                ensure!(put.status.code() == Some(10), "{way}, with a full disk: {put:?}");
            }
        }
        let status = machine.scene.client.code_status(None).await?;
        ensure!(status.to_convert.chunks == 0, "full disks have made writes weaker: {status:?}");

        let added = machine.scene.cluster.folder().join("added");
        let disk = machine.new_disk(&added, DISK_BYTES)?;
        machine.disks.push(disk);
        machine.add(&added)?;
        machine.add(&added).context("repeating it")?;
        machine.scene.write("after", 1).await?;

        machine.scene.cluster.kill(NODE, "TERM")?;
        machine.disks[1].unmount()?;
        machine.disks[2].unmount()?;
        machine.scene.cluster.start_process(NODE)?;
        machine.scene.check("the added disk is needed").await?;
        for place in [0, 1] {
            machine.disks[1 + place].mount()?;
            machine.add(&machine.scene.cluster.disks(NODE)[place])?;
        }
        audited(&machine.scene.cluster).await?;
        machine.finish().await
    })
}

/// One disk alone has neither the key nor a name, and restores nothing. Two do, also just after the key was replaced.
pub fn two_disks_give_the_key_and_one_nothing() -> Result<()> {
    const NAME: &str = "the-name-of-a-folder-that-nobody-may-read-on-a-disk";
    block_on(async {
        let mut scene = Scene::start(plan(2)).await?;
        let (data, disks) = (scene.cluster.folder().join(NODE), scene.cluster.disks(NODE));
        scene.write(NAME, 1).await?;
        scene.admin("cluster-key rotate")?;
        ensure!(eventually(PATIENCE, async || Ok(scene.admin("cluster-key retire --now").is_ok())).await?);
        scene.client = scene.cluster.client().await?;
        scene.write("after", 1).await?;
        scene.cluster.kill(NODE, "KILL")?;
        let text = std::fs::read_to_string(data.join("cluster.key"))?;
        let key = Vec::from_iter((0..32).filter_map(|at| u8::from_str_radix(&text[2 * at..][..2], 16).ok()));
        for disk in &disks {
            let own = std::fs::read_dir(disk.join("journal"))?
                .map(|file| Ok(file?.path()))
                .chain([Ok(disk.join("key.share"))]);
            let own =
                own.map(|file: std::io::Result<PathBuf>| std::fs::read(file?)).collect::<Result<Vec<_>, _>>()?.concat();
            for secret in [&key[..], text.as_bytes(), NAME.as_bytes()] {
                let is_there =
                    own.windows(secret.len()).any(|bytes| bytes == secret) || !find(disk, secret)?.is_empty();
                ensure!(!is_there, "{} shows a secret", disk.display());
            }
            let alone = restore(&scene.cluster, &scene.cluster.folder().join("thief"), std::slice::from_ref(disk))?;
            ensure!(
                !alone.status.success() && String::from_utf8_lossy(&alone.stderr).contains("it takes two"),
                "{alone:?}"
            );
        }
        remove_all_but_disks(&data)?;
        restore_as_told(&scene.cluster)?;
        scene.cluster.up()?;
        scene.client = scene.cluster.client().await?;
        scene.check("after the restore").await?;
        scene.finish().await
    })
}

/// A second disk is added to a machine with one, a third, and the first is replaced. The code follows, and the data directory can be lost.
pub fn a_machine_grows_disk_by_disk() -> Result<()> {
    block_on(async {
        let mut scene = Scene::start(plan(1)).await?;
        let (data, first) = (scene.cluster.folder().join(NODE), scene.cluster.disks(NODE).remove(0));
        let added = [2, 3].map(|number| data.join(format!("disk-added-{number}")));
        let add = |scene: &Scene, disk: &Path, options: &str| {
            scene.admin(&format!("disk add {NODE} {}{options}", disk.display()))
        };
        scene.admin("code set auto")?;
        scene.write("before", 1).await?;
        let refused = |disk: &Path, reason: &str| {
            let told = add(&scene, disk, "").err().map(|error| format!("{error:#}")).unwrap_or_default();
            if told.contains(reason) { Ok(()) } else { bail!("{}: not {reason:?}, but {told:?}", disk.display()) }
        };
        refused(&added[0], "is no directory")?;
        refused(Path::new("relative"), "absolute path")?;
        refused(&data.join("master"), "neither empty")?;
        added.iter().try_for_each(std::fs::create_dir)?;
        refused(&added[0], "on one file system")?;
        add(&scene, &added[0], " --force --dry-run")?;
        ensure!(std::fs::read_dir(&added[0])?.next().is_none(), "a dry run has written");
        for (disk, code) in added.iter().zip(["1+1", "1+2"]) {
            add(&scene, disk, " --force")?;
            scene.converted(code).await?;
        }
        std::fs::rename(&first, scene.cluster.folder().join("pulled"))?;
        std::fs::create_dir(&first)?;
        add(&scene, &first, " --force")?;
        scene.write("after", 1).await?;
        scene.converted("1+2").await.context("the disk that was replaced still counts")?;
        let status = scene.health_becomes("good").await?;
        ensure!(status["survives_disks"] == 2, "{status}");
        ensure!(status["survives"].to_string().contains("disks of node-1 share a file system"), "{status}");

        let told = String::from_utf8(scene.cluster.cli(&["mb", "three", "--replicas", "3"])?.stderr)?;
        ensure!(told.contains("refused until 2 nodes") && told.contains("erasure code"), "{told}");

        scene.cluster.kill(NODE, "KILL")?;
        remove_all_but_disks(&data)?;
        let restored = restore(&scene.cluster, &data, &[added[1].clone(), first])?;
        ensure!(restored.status.success(), "{restored:?}");
        scene.cluster.up()?;
        scene.client = scene.cluster.client().await?;
        scene.check("from the disk that was replaced").await?;
        add(&scene, &added[0], "")?;
        audited(&scene.cluster).await?;
        scene.finish().await
    })
}

fn remove_all_but_disks(data: &Path) -> Result<()> {
    for entry in std::fs::read_dir(data)? {
        let entry = entry?;
        if !entry.file_name().to_string_lossy().starts_with("disk-") {
            std::fs::remove_dir_all(entry.path()).or_else(|_| std::fs::remove_file(entry.path()))?;
        }
    }
    Ok(())
}

/// While no disk takes the journal, nothing new is acknowledged, files can be removed, and the status says why. It ends by itself.
pub fn no_disk_takes_the_journal() -> Result<()> {
    block_on(async {
        let scene = Scene::start(plan(2)).await?;
        scene.write("before", 1).await?;
        scene.cluster.kill(NODE, "TERM")?;
        let journals = Vec::from_iter(scene.cluster.disks(NODE).iter().map(|disk| disk.join("journal")));
        for journal in &journals {
            std::fs::rename(journal, journal.with_extension("away"))?;
            std::fs::write(journal, "")?;
        }
        scene.cluster.start_process(NODE)?;
        let has_alarm =
            async || Ok(String::from_utf8(scene.cluster.cli(&["admin", "status"])?.stdout)?.contains("has no journal"));
        ensure!(eventually(PATIENCE, has_alarm).await?, "there is no alarm");
        let url = format!("{}/v1/objects/load/small", scene.cluster.api);
        let user = format!("{}:{}", scene.cluster.key.0, scene.cluster.key.1);
        let put = Command::new("curl")
            .args(["-q", "-fsS", "-m", "3", "-u", &user, "-X", "PUT", "-d", "bytes", &url])
            .output()?;
        ensure!(!put.status.success(), "a write was acknowledged that one disk has");
        scene.admin("key ls")?;
        scene.oracle.begin("before/0", None);
        scene.cluster.cli_json(&["rm", "cairn://load/before/0"])?;
        scene.oracle.acknowledge("before/0");
        journals.iter().try_for_each(std::fs::remove_file)?;
        scene.health_becomes("good").await?;
        scene.write("after", 1).await?;
        scene.finish().await
    })
}

/// Three of four disks change places under the server, which then writes more than their packs hold. Whatever it acknowledges is there after a
/// restart.
pub fn disks_change_places_while_it_serves() -> Result<()> {
    block_on(async {
        let config = "repair-pause = 1\ndisk-capacity = 134217728\n";
        let scene = Scene::start(Plan { config, ..plan(4) }).await?;
        let (disks, aside) = (scene.cluster.disks(NODE), scene.cluster.folder().join("aside"));
        scene.write("before", 1).await?;
        for (from, to) in [(&disks[0], &aside), (&disks[1], &disks[0]), (&disks[2], &disks[1]), (&aside, &disks[2])] {
            std::fs::rename(from, to)?;
        }
        let _may_be_refused = scene.write("after", 4).await;
        scene.cluster.kill(NODE, "TERM")?;
        scene.cluster.start_process(NODE)?;
        scene.check("after the restart").await?;
        scene.finish().await
    })
}

/// A disk of another node takes the place of one with the journal. Nothing is written to it, and nothing removed.
pub fn a_foreign_disk_takes_the_place_of_the_journals() -> Result<()> {
    block_on(async {
        let scene = Scene::start(plan(2)).await?;
        let (place, aside) = (scene.cluster.disks(NODE).remove(0), scene.cluster.folder().join("aside"));
        scene.write("before", 1).await?;
        let foreign = scene.cluster.folder().join("foreign");
        std::fs::create_dir(&foreign)?;
        std::fs::write(foreign.join("volume.identity"), "of another node")?;
        std::fs::rename(&place, &aside)?;
        std::fs::rename(&foreign, &place)?;
        scene.cluster.cli_json(&["mb", "meanwhile"])?;
        let is_noticed = async || {
            let log = std::fs::read_to_string(scene.cluster.folder().join(NODE).join("log"))?;
            Ok(log.lines().any(|line| line.contains("cannot keep the journal") && line.contains("no longer mounted")))
        };
        ensure!(eventually(PATIENCE, is_noticed).await?, "the journal goes on by the path");
        scene.cluster.kill(NODE, "TERM")?;
        ensure!(!place.join("journal").exists() && !place.join("key.share").exists(), "it was written to");
        std::fs::remove_dir_all(&place)?;
        std::fs::rename(&aside, &place)?;
        scene.cluster.start_process(NODE)?;
        scene.finish().await
    })
}

/// The journal is on two of four disks. A restore from the others would lose the last writes, and is refused.
pub fn a_restore_lacks_the_disks_of_the_journal() -> Result<()> {
    block_on(async {
        let mut scene = Scene::start(plan(4)).await?;
        let (data, mut others) = (scene.cluster.folder().join(NODE), scene.cluster.disks(NODE));
        scene.write("files", 1).await?;
        scene.cluster.kill(NODE, "KILL")?;
        remove_all_but_disks(&data)?;
        others.retain(|disk| !disk.join("journal").exists());
        // As left by a copy whose first write has failed.
        std::fs::create_dir(others[0].join("journal"))?;
        std::fs::write(others[0].join("journal/0000000000000000.0000000000000001"), "")?;
        let refused = restore(&scene.cluster, &data, &others)?;
        ensure!(
            !refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains("--without-journal"),
            "{refused:?}"
        );
        let restored = restore(&scene.cluster, &data, &scene.cluster.disks(NODE))?;
        ensure!(restored.status.success(), "{restored:?}");
        scene.cluster.up()?;
        scene.client = scene.cluster.client().await?;
        scene.check("after the restore").await?;
        scene.finish().await
    })
}

/// A restore says that it has every file only if it has read the journal to its end, and does not go on unasked if it cannot get there.
pub fn the_end_of_the_journal_is_damaged() -> Result<()> {
    block_on(async {
        let scene = Scene::start(plan(2)).await?;
        let (data, disks) = (scene.cluster.folder().join(NODE), scene.cluster.disks(NODE));
        scene.write("early", 1).await?;
        // A copy that ends here has dropped out, and is not only a write behind.
        wait(&mut TestRng::new(0, "pause"), 4_000, 4_001).await;
        scene.write("files", 1).await?;
        scene.cluster.kill(NODE, "KILL")?;
        let mut files = Vec::new();
        for disk in &disks {
            for file in std::fs::read_dir(disk.join("journal"))? {
                files.push(file?.path());
            }
        }
        let whole = files.iter().map(std::fs::read).collect::<Result<Vec<_>, _>>()?;
        let told_after = |name: &str, damaged: &[PathBuf], damage: fn(&mut Vec<u8>)| {
            for (file, mut bytes) in files.iter().zip(whole.clone()) {
                if damaged.iter().any(|disk| file.starts_with(disk)) {
                    damage(&mut bytes);
                }
                std::fs::write(file, bytes)?;
            }
            let output = restore(&scene.cluster, &data.with_file_name(name), &disks)?;
            anyhow::Ok((output.status.success(), String::from_utf8(output.stderr)?))
        };
        let (is_done, told) = told_after("whole", &[], |_| ())?;
        ensure!(is_done && told.contains("has every file"), "{told}");
        let (is_done, told) = told_after("end", &disks, |bytes| bytes.truncate(bytes.len() - 1))?;
        ensure!(is_done && !told.contains("has every file") && told.contains("that are no record"), "{told}");
        let (is_done, told) = told_after("one", &disks[..1], Vec::clear)?;
        ensure!(is_done && !told.contains("has every file") && told.contains("another copy"), "{told}");
        let twice = restore(&scene.cluster, &data.with_file_name("twice"), &[&disks[..], &disks[1..]].concat())?;
        ensure!(twice.status.success() && String::from_utf8(twice.stderr)?.contains("another copy"));
        let (is_done, told) = told_after("stale", &disks[..1], |bytes| {
            bytes.truncate(28 + u32::from_be_bytes(*bytes.first_chunk().unwrap_or(&[0; 4])) as usize)
        })?;
        ensure!(is_done && !told.contains("has every file") && told.contains("another copy"), "{told}");
        let last_but_one: fn(&mut Vec<u8>) = |bytes| {
            // Each record begins with the length of what follows its 28 bytes of head.
            let next = |at: &usize| Some(at + 28 + u32::from_be_bytes(*bytes.get(*at..)?.first_chunk()?) as usize);
            let ends = Vec::from_iter(std::iter::successors(Some(0), next));
            bytes[ends[ends.len() - 2] - 1] ^= 1;
        };
        for (name, damage) in [("gap", last_but_one), ("empty", Vec::clear), ("zeros", |bytes| bytes.fill(0))] {
            let (is_done, told) = told_after(name, &disks, damage)?;
            ensure!(!is_done && told.contains("--without-journal"), "{name}: {told}");
        }
        scene.cluster.wipe()
    })
}

/// A disk with the journal hangs. Writes go on, and are on two other disks: one of those may be lost with the data directory.
pub fn a_disk_of_the_journal_hangs() -> Result<()> {
    block_on(async {
        let mut machine = Machine::start(plan(4)).await?;
        let (data, places) = (machine.scene.cluster.folder().join(NODE), machine.scene.cluster.disks(NODE));
        machine.scene.health_becomes("good").await?;
        let frozen = machine.disks[2].freeze()?;
        for seed in 0..20 {
            let (key, body) = (format!("small/{seed}"), TestBody { seed, length: 100 });
            machine.scene.oracle.begin(&key, Some(body));
            machine.scene.client.put(&path(&key)?, body.source(), PutOptions::default()).await?;
            machine.scene.oracle.acknowledge(&key);
            wait(&mut TestRng::new(seed, "pause"), 30, 60).await;
        }
        machine.scene.cluster.kill(NODE, "STOP")?;
        frozen.thaw()?;
        machine.scene.cluster.kill(NODE, "KILL")?;
        remove_all_but_disks(&data)?;
        machine.disks[1].unmount()?;
        let restored = restore(&machine.scene.cluster, &data, &places[1..])?;
        ensure!(restored.status.success(), "{restored:?}");
        machine.disks[1].mount()?;
        machine.scene.cluster.up()?;
        machine.scene.client = machine.scene.cluster.client().await?;
        machine.scene.check("after the restore").await?;
        machine.finish().await
    })
}

/// A start that waits for a frozen disk names it, and goes on when it is thawed.
pub fn a_disk_hangs_at_the_start() -> Result<()> {
    block_on(async {
        let machine = Machine::start(plan(2)).await?;
        let cluster = &machine.scene.cluster;
        cluster.kill(NODE, "TERM")?;
        let frozen = machine.disks[2].freeze()?;
        ensure!(!cluster.comes_up_within(NODE, 1)?, "it has started without waiting");
        let warning = format!("{} does not answer", cluster.disks(NODE)[1].display());
        let log = || std::fs::read_to_string(cluster.folder().join(NODE).join("log"));
        let is_named = eventually(PATIENCE, async || Ok(log()?.contains(&warning))).await;
        frozen.thaw()?;
        ensure!(is_named? && log()?.matches("does not answer: see").count() == 1, "{}", log()?);
        machine.scene.health_becomes("good").await?;
        machine.finish().await
    })
}

/// A copy of the master's state from a few seconds ago does not start, though no backup is newer.
pub fn the_state_is_rolled_back_by_seconds() -> Result<()> {
    block_on(async {
        let mut scene = Scene::start(plan(2)).await?;
        let (master, copy) = (scene.cluster.folder().join(NODE).join("master"), scene.cluster.folder().join("copy"));
        scene.write("before", 1).await?;
        scene.health_becomes("good").await?;
        let process = scene.cluster.processes()?;
        scene.cluster.freeze_all(&process)?;
        ensure!(Command::new("cp").arg("-a").args([&master, &copy]).status()?.success());
        scene.cluster.kill(NODE, "CONT")?;
        scene.write("after", 1).await?;
        scene.cluster.kill(NODE, "KILL")?;
        std::fs::remove_dir_all(&master)?;
        std::fs::rename(&copy, &master)?;
        ensure!(!scene.cluster.comes_up_within(NODE, 5)?, "it goes on without acknowledged files");
        std::fs::remove_dir_all(&master)?;
        let restored = restore(&scene.cluster, &scene.cluster.folder().join(NODE), &[])?;
        ensure!(restored.status.success(), "{restored:?}");
        scene.cluster.up()?;
        scene.client = scene.cluster.client().await?;
        scene.check("after the restore").await?;
        scene.finish().await
    })
}
