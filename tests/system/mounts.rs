//! Disks and data folders that are not mounted when their node starts: nothing is written where they should be, and everything is
//! there when they are mounted again.

use cairn_client::{Client, ClientConfig, PutOptions};
use cairn_common::name::BucketName;
use cairn_common::wire::master::BackupState;
use cairn_tests::cluster::new_folder;
use cairn_tests::content::TestBody;
use cairn_tests::faults::LoopDisk;
use cairn_tests::oracle::ReadResult;
use cairn_tests::settings::program;
use cairn_tests::suites::{block_on, eventually};
use cairn_tests::workload::{BUCKET, path, read_file};
use std::fs::File;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

const DISK_BYTES: u64 = 256 << 20;

/// A server with its data folder, and a disk or two elsewhere.
struct Server {
    folder: PathBuf,
    data: PathBuf,
    disks: Vec<PathBuf>,
    process: Option<Child>,
}

impl Server {
    fn new() -> Server {
        let folder = new_folder().unwrap();
        let disks = ["a", "b"].map(|name| folder.join(name)).to_vec();
        Server { data: folder.join("data"), disks, folder, process: None }
    }

    /// Starts it and returns what it told; whether it serves is in `process`.
    fn start(&mut self, options: &[&str]) -> String {
        let log = self.folder.join("log");
        let mut command = Command::new(program().unwrap());
        command.args(["server", "--name", "one", "--replicas", "1", "--data"]).arg(&self.data);
        for disk in &self.disks {
            command.arg("--disk").arg(disk);
        }
        for port in ["--listen", "--s3-listen", "--api-listen"] {
            command.args([port, "127.0.0.1:0"]);
        }
        let mut process = command.args(options).stderr(File::create(&log).unwrap()).spawn().unwrap();
        for _ in 0..2_400 {
            if process.try_wait().unwrap().is_some() {
                return std::fs::read_to_string(&log).unwrap();
            }
            if self.data.join("ready").exists() {
                self.process = Some(process);
                return std::fs::read_to_string(&log).unwrap();
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        process.kill().unwrap();
        panic!("neither ready nor ended: {}", std::fs::read_to_string(&log).unwrap());
    }

    fn serves(&self) -> bool {
        self.process.is_some()
    }

    fn stop(&mut self) {
        let mut process = self.process.take().unwrap();
        let id = rustix::process::Pid::from_child(&process);
        rustix::process::kill_process(id, rustix::process::Signal::TERM).unwrap();
        assert!(process.wait().unwrap().success());
    }

    async fn client(&self) -> Client {
        let key = std::fs::read_to_string(self.data.join("admin.key")).unwrap();
        let ready: serde_json::Value =
            serde_json::from_slice(&std::fs::read(self.data.join("ready")).unwrap()).unwrap();
        let mut config = ClientConfig::new([ready["node"].as_str().unwrap()]);
        config.access_key = key.split_once('\n').map(|(access, secret)| (access.to_owned(), secret.trim().to_owned()));
        Client::connect(config).await.unwrap()
    }

    /// Stores files whose names begin with `name`.
    fn store(&self, name: &str) -> Vec<(String, TestBody)> {
        let files: Vec<_> =
            (0..16).map(|seed| (format!("{name}{seed}"), TestBody { seed: 40 + seed, length: 1 << 20 })).collect();
        block_on(async {
            let client = self.client().await;
            let _ = client.create_bucket(&BucketName::new(BUCKET)?, None).await;
            for (key, body) in &files {
                client.put(&path(key)?, body.source(), PutOptions::default()).await?;
            }
            client.close().await;
            Ok(())
        })
        .unwrap();
        files
    }

    /// Returns when all that was done before is in the automatic backup, as after any change of a node.
    fn back_up(&self) {
        block_on(async {
            let client = self.client().await;
            let node = client.status().await?.membership.nodes.into_values().next().unwrap();
            client.set_node(node.id, Some(node.weight + 1), None).await?;
            let is_stored = async || Ok(client.cluster_status().await?.details.backup == BackupState::Current);
            assert!(eventually(Duration::from_secs(60), is_stored).await?);
            client.close().await;
            Ok(())
        })
        .unwrap();
    }

    /// Ends it at once, and loses its data folder but for the cluster's key. Returns the command that restores it from the disks.
    fn lose(&mut self) -> Command {
        let mut process = self.process.take().unwrap();
        process.kill().unwrap();
        process.wait().unwrap();
        let (used, kept) = (self.data.join("cluster.key"), self.folder.join("cluster.key"));
        std::fs::rename(&used, &kept).unwrap();
        std::fs::remove_dir_all(&self.data).unwrap();
        std::fs::create_dir(&self.data).unwrap();
        std::fs::rename(kept, used).unwrap();
        self.restore()
    }

    /// The command that restores its master from the disks.
    fn restore(&self) -> Command {
        let mut restore = Command::new(program().unwrap());
        restore.args(["master", "restore", "--data"]).arg(&self.data);
        self.disks.iter().for_each(|disk| _ = restore.arg("--disk").arg(disk));
        restore
    }

    /// The files of the automatic backups.
    fn backup_files(&self) -> u64 {
        block_on(async {
            let client = self.client().await;
            let status = client.cluster_status().await?;
            Ok(status.details.backup_usage.unwrap_or_default().files)
        })
        .unwrap()
    }

    fn has(&self, files: &[(String, TestBody)]) {
        block_on(async {
            let client = self.client().await;
            for (key, body) in files {
                assert_eq!(read_file(&client, key).await?, ReadResult::File(body.length, body.hash()), "file {key}");
            }
            client.close().await;
            Ok(())
        })
        .unwrap();
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

/// What is in a folder, but for the file by which it was locked.
fn names(folder: &Path) -> Vec<String> {
    let names = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name != "lock").collect()
}

#[test]
fn a_disk_that_is_not_mounted_is_left_alone_and_has_everything_when_it_is() {
    let mut server = Server::new();
    let at = server.disks[1].clone();
    let mut disk = LoopDisk::make(server.folder.join("b.image"), at.clone(), DISK_BYTES).unwrap();
    server.start(&[]);
    let mut files = server.store("before");
    server.stop();

    disk.unmount().unwrap();
    let told = server.start(&[]);
    assert!(server.serves() && told.contains("mount it"), "{told}");
    files.extend(server.store("meanwhile"));
    server.stop();
    assert_eq!(names(&at), [""; 0], "something was written under the mount point");

    disk.mount().unwrap();
    server.start(&[]);
    server.has(&files);
    server.stop();

    // Another one comes in its place, and somebody says so.
    disk.unmount().unwrap();
    let new = at.join("new-disk");
    assert!(told.contains(&format!("touch {}", new.display())), "{told}");
    File::create(&new).unwrap();
    server.start(&[]);
    assert!(server.serves() && at.join("volume.identity").exists() && !new.exists());
    server.stop();
    std::fs::remove_dir_all(&server.folder).unwrap();
}

#[test]
fn a_disk_whose_identity_cannot_be_read_is_an_alarm() {
    let mut server = Server::new();
    server.start(&[]);
    server.stop();
    std::fs::write(server.disks[1].join("volume.identity"), "damaged").unwrap();
    let log = server.start(&[]);
    assert!(server.serves(), "{log}");
    let expected = format!("disk {} of one is out of service", server.disks[1].display());
    block_on(async {
        let client = server.client().await;
        let is_raised = async || Ok(client.status().await?.alarms.iter().any(|alarm| alarm.contains(&expected)));
        assert!(eventually(Duration::from_secs(60), is_raised).await?);
        let reports = client.cluster_status().await?.details.reports;
        assert!(reports.values().all(|report| report.clock_ms.is_some() && report.master_disk.is_some()));
        Ok(())
    })
    .unwrap();
}

#[test]
fn a_data_folder_that_is_not_mounted_becomes_no_new_cluster() {
    let mut server = Server::new();
    let at = server.data.clone();
    let mut disk = LoopDisk::make(server.folder.join("data.image"), at.clone(), DISK_BYTES).unwrap();
    server.start(&[]);
    let files = server.store("before");
    server.stop();

    disk.unmount().unwrap();
    let told = server.start(&[]);
    assert!(!server.serves(), "{told}");
    for named in [at.to_str().unwrap(), server.disks[0].to_str().unwrap(), "mount it"] {
        assert!(told.contains(named), "{named}: {told}");
    }
    // Where no disk tells it, the operator can.
    let disks = std::mem::replace(&mut server.disks, vec![server.folder.join("c")]);
    let told = server.start(&["--require-data"]);
    assert!(!server.serves() && told.contains("--require-data"), "{told}");
    assert_eq!(names(&at), [""; 0]);
    server.disks = disks;

    disk.mount().unwrap();
    server.start(&["--require-data"]);
    server.has(&files);
    server.stop();
    disk.unmount().unwrap();
    std::fs::remove_dir_all(&server.folder).unwrap();
}

#[test]
fn what_a_server_keeps_is_for_its_users_eyes_also_in_an_old_folder() {
    let mut server = Server::new();
    server.start(&[]);
    let files = server.store("before");
    server.stop();
    let folders = [server.data.clone(), server.disks[0].clone(), server.disks[1].clone()];
    // As an earlier release left them.
    for folder in &folders {
        let open = Command::new("chmod").args(["-R", "a+rX"]).arg(folder).status().unwrap();
        assert!(open.success());
    }
    for secret in ["node.json", "cluster.key", "admin.key"] {
        std::fs::set_permissions(server.data.join(secret), std::fs::Permissions::from_mode(0o600)).unwrap();
    }
    server.start(&[]);
    server.has(&files);
    server.store("later");
    let open = Command::new("find").args(&folders).args(["-perm", "/077"]).output().unwrap();
    assert_eq!(String::from_utf8(open.stdout).unwrap(), "", "open to others");
    server.stop();
    std::fs::remove_dir_all(&server.folder).unwrap();
}

#[test]
fn a_lost_data_folder_comes_back_from_the_disks_alone_and_a_second_time_with_a_newer_disk() {
    let mut server = Server::new();
    let newer = server.disks.pop().unwrap();
    server.start(&["--backup-pause", "1"]);
    let files = server.store("a");
    server.back_up();
    server.stop();
    let keys = ["cluster.key", "admin.key"].map(|name| (server.data.join(name), server.folder.join(name)));
    keys.iter().for_each(|(used, kept)| std::fs::rename(used, kept).unwrap());
    server.disks.push(newer);
    for attempt in 0..2 {
        std::fs::remove_dir_all(&server.data).unwrap();
        let mut restore = Command::new(program().unwrap());
        restore.args(["master", "restore", "--data"]).arg(&server.data).arg("--cluster-key").arg(&keys[0].1);
        let output = restore.arg("--disk").arg(&server.disks[0]).output().unwrap();
        let plan = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && plan.contains("Every change after that is lost"), "{plan}");
        std::fs::copy(&keys[1].1, &keys[1].0).unwrap();
        let told = server.start(&["--backup-pause", "0"]);
        assert!(server.serves() && !told.contains("out of service"), "{told}");
        assert_eq!(told.contains("was taken in"), attempt == 1, "{told}");
        server.has(&files);
        server.stop();
    }
    std::fs::remove_dir_all(&server.folder).unwrap();
}

#[test]
fn the_log_since_a_backup_is_restored_across_restarts_and_restores() {
    let mut server = Server::new();
    let mut files = Vec::new();
    for name in ["a", "b"] {
        server.start(&[]);
        server.has(&files);
        files.extend(server.store(name));
        server.back_up();
        server.stop();
        // The next run goes on with the same log.
        server.start(&[]);
        files.extend(server.store(&name.repeat(2)));
        server.back_up();
        let log = std::fs::read_to_string(server.folder.join("log")).unwrap();
        assert!(!log.contains("keep a new backup"), "{log}");
        let output = server.lose().output().unwrap();
        let plan = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && plan.contains("and the log since") && !plan.contains("newer log"), "{plan}");
    }
    server.start(&[]);
    server.has(&files);
    server.stop();
    std::fs::remove_dir_all(&server.folder).unwrap();
}

#[test]
fn files_are_in_a_backup_within_two_minutes_and_an_idle_cluster_writes_none() {
    let mut server = Server::new();
    server.start(&[]);
    server.store("first");
    server.back_up();
    let before = server.backup_files();
    let files = server.store("later");
    assert!(
        block_on(eventually(Duration::from_secs(120), async || {
            let status = server.client().await.cluster_status().await?;
            Ok(status.details.backup_usage.unwrap_or_default().files > before)
        }))
        .unwrap()
    );
    // Longer than a change waits.
    std::thread::sleep(Duration::from_secs(75));
    assert_eq!(server.backup_files(), before + 1);
    assert!(server.lose().status().unwrap().success());
    server.start(&[]);
    server.has(&files);
    server.stop();
    std::fs::remove_dir_all(&server.folder).unwrap();
}

#[test]
fn a_data_folder_of_an_earlier_time_is_refused_also_after_a_restore_and_the_disks_bring_everything_back() {
    let mut server = Server::new();
    let (data, old) = (server.data.clone(), server.folder.join("old"));
    let copy = |from: &Path, to: &Path| {
        let _ = std::fs::remove_dir_all(to);
        assert!(Command::new("cp").arg("-a").arg(from).arg(to).status().unwrap().success());
        std::fs::remove_file(to.join("ready")).ok();
    };
    let mut files = Vec::new();
    // First only the backups are newer than the copy, then only the disks' run.
    for (name, has_backups) in [("a", true), ("b", false)] {
        server.start(&[]);
        server.has(&files);
        files.extend(server.store(name));
        server.back_up();
        if has_backups {
            let id = rustix::process::Pid::from_child(server.process.as_ref().unwrap());
            rustix::process::kill_process(id, rustix::process::Signal::STOP).unwrap();
            copy(&data, &old);
            rustix::process::kill_process(id, rustix::process::Signal::CONT).unwrap();
            files.extend(server.store("later"));
            server.back_up();
        } else {
            server.stop();
            copy(&data, &old);
            server.start(&["--backup-pause", "0"]);
        }
        server.stop();
        copy(&old, &data);
        // A supervisor tries again.
        for _ in 0..2 {
            let told = server.start(&[]);
            assert!(!server.serves() && told.contains("cairn master restore"), "{told}");
        }
        std::fs::rename(data.join("master"), data.join(name)).unwrap();
        assert!(server.restore().status().unwrap().success());
    }
    server.start(&[]);
    server.has(&files);
    server.stop();
    std::fs::remove_dir_all(&server.folder).unwrap();
}

#[test]
fn a_data_folder_that_hangs_is_an_alarm_until_it_answers_again() {
    let mut server = Server::new();
    let mut disk = LoopDisk::make(server.folder.join("data.image"), server.data.clone(), 2 * DISK_BYTES).unwrap();
    server.start(&[]);
    let freeze = |how: &str| assert!(Command::new("fsfreeze").arg(how).arg(&server.data).status().unwrap().success());
    block_on(async {
        let client = server.client().await;
        let is_raised =
            async || Ok(client.status().await?.alarms.iter().any(|alarm| alarm.contains("takes no writes")));
        freeze("--freeze");
        let raised = eventually(Duration::from_secs(60), &is_raised).await;
        freeze("--unfreeze");
        assert!(raised?);
        assert!(eventually(Duration::from_secs(60), async || Ok(!is_raised().await?)).await?);
        Ok(())
    })
    .unwrap();
    server.stop();
    disk.unmount().unwrap();
    std::fs::remove_dir_all(&server.folder).unwrap();
}

#[test]
fn a_restored_master_that_loses_its_state_again_waits_for_no_master_that_never_was() {
    let mut server = Server::new();
    server.start(&[]);
    server.store("a");
    server.back_up();
    assert!(server.lose().status().unwrap().success());
    server.start(&[]);
    server.stop();
    std::fs::remove_dir_all(server.data.join("master")).unwrap();
    let told = server.start(&[]);
    assert!(!server.serves() && !told.contains("waits for other masters"), "{told}");
    std::fs::remove_dir_all(&server.folder).unwrap();
}

#[test]
fn a_label_means_the_disk_that_has_replaced_a_missing_one() {
    let mut server = Server::new();
    server.start(&[]);
    server.stop();
    let disk = server.disks[0].clone();
    std::fs::remove_dir_all(&disk).unwrap();
    std::fs::create_dir(&disk).unwrap();
    File::create(disk.join("new-disk")).unwrap();
    server.start(&[]);
    block_on(async {
        let client = server.client().await;
        let label = disk.file_name().unwrap().to_str().unwrap();
        let mut drain = Command::new(program()?);
        drain.args(["admin", "disk", "drain", "one", label, "--key-file"]).arg(server.data.join("admin.key"));
        let node = client.status().await?.membership.nodes.into_values().next().unwrap();
        assert!(drain.args(["--masters", &node.address]).status()?.success());
        let node = client.status().await?.membership.nodes.into_values().next().unwrap();
        let newest = node.volumes.values().next_back().unwrap();
        assert!(newest.label == label && newest.state != cairn_common::membership::VolumeState::Live, "{node:?}");
        client.close().await;
        Ok(())
    })
    .unwrap();
    server.stop();
    std::fs::remove_dir_all(&server.folder).unwrap();
}

#[test]
fn a_restore_into_the_directory_of_a_cluster_that_began_without_the_disks_says_so() {
    let (mut old, mut new) = (Server::new(), Server::new());
    for server in [&mut old, &mut new] {
        server.start(&[]);
        server.stop();
    }
    new.disks.clone_from(&old.disks);
    let refused = new.restore().output().unwrap();
    let told = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && told.contains("a copy of the earlier cluster.key"), "{told}");
    for server in [old, new] {
        std::fs::remove_dir_all(&server.folder).unwrap();
    }
}
