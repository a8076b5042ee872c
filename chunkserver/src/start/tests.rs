//! Starting, failing, and stopping against a master.

use super::*;
use crate::store::volume::VolumeIdentity;
use crate::testing::{TestMaster, TestNode, chunk, cluster_key, get_request, put_request};
use cairn_common::ids::Stamp;
use cairn_common::limits::HEARTBEAT_MS;
use cairn_common::seam::{Disk, OpenMode};
use cairn_common::sim::disk::{CrashPolicy, DiskErrno, DiskFault, DiskOp};
use cairn_common::wire::chunk::ChunkService;
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{Caller, MasterCall, MasterRequest};
use std::path::Path;

const TWO: [&str; 2] = ["/disk-1", "/disk-2"];

/// The process dies.
async fn kill(node: &TestNode, mut server: Chunkserver) {
    server.tasks.shutdown().await;
    drop(server);
    node.unlocked().await;
}

fn identity_on(node: &TestNode, disk: &str) -> VolumeIdentity {
    VolumeIdentity::decode(&node.disk.read(&Path::new(disk).join("volume.identity")).unwrap()).unwrap()
}

/// No master has said that the chunks are elsewhere.
fn keeps_the_data(error: &StartError) {
    let text = error.to_string();
    assert!(text.contains("until `cairn admin audit` has no findings") && !text.contains("empty"), "{text}");
}

/// Copies every file of a disk's directory, as `cp -a` does.
fn copy(node: &TestNode, from: &str, to: &str) {
    node.disk.create_dir_all(&Path::new(to).join("packs")).unwrap();
    for folder in ["", "packs"] {
        let (from, to) = (Path::new(from).join(folder), Path::new(to).join(folder));
        for name in node.disk.list(&from).unwrap() {
            if let Ok(bytes) = node.disk.read(&from.join(&name)) {
                node.disk.replace(&to.join(&name), &bytes).unwrap();
            }
        }
    }
}

#[tokio::test]
async fn new_disks_become_volumes_and_hold_the_boot_count_before_the_node_serves() {
    let (node, master) = (TestNode::new(&TWO), TestMaster::new());
    let server = node.start(&master).await.unwrap();
    assert_eq!((server.boot(), server.volumes()), (BootCount(1), vec![VolumeId(1_000), VolumeId(1_001)]));
    // What is on the disks would survive a power cut at this moment.
    kill(&node, server).await;
    node.crash(CrashPolicy::LoseUnsynced);
    for (disk, volume) in TWO.iter().zip([1_000, 1_001]) {
        let identity = identity_on(&node, disk);
        assert_eq!(
            (identity.volume, identity.boot, identity.node),
            (VolumeId(volume), BootCount(1), node.identity.node)
        );
    }
    let log = master.log();
    assert!(log[0].starts_with("Boot") && log[0].contains(r#"new_disks: ["disk-1", "disk-2"]"#), "{log:?}");
    assert!(log[1].starts_with("ConfirmBoot"), "{log:?}");
}

#[tokio::test]
async fn every_start_is_a_new_run_of_the_same_volumes() {
    let (node, master) = (TestNode::new(&TWO), TestMaster::new());
    let chunk = chunk(1, 1_000);
    let server = node.start(&master).await.unwrap();
    let first = server.service().put(put_request(&chunk, 7), chunk.clone()).await.unwrap();
    node.stop(server).await;
    let server = node.start(&master).await.unwrap();
    assert_eq!((server.boot(), server.volumes()), (BootCount(2), vec![VolumeId(1_000), VolumeId(1_001)]));
    let second = server.service().touch(put_request(&chunk, 7)).await.unwrap();
    assert_eq!((second.volume, first.boot, second.boot), (first.volume, BootCount(1), BootCount(2)));
    assert_eq!(identity_on(&node, TWO[0]).boot, BootCount(2));
}

#[tokio::test]
async fn a_clean_stop_keeps_touches_and_any_other_end_raises_them_to_the_start() {
    let (node, master) = (TestNode::new(&TWO[..1]), TestMaster::new());
    let chunk = chunk(1, 1_000);
    let touched = |server: &Chunkserver| {
        let (service, slot) = (Arc::clone(server.service()), chunk.address().slot());
        async move { service.inventory(slot, None).await.unwrap()[0].touched }
    };
    let server = node.start(&master).await.unwrap();
    server.service().put(put_request(&chunk, 7), chunk.clone()).await.unwrap();
    node.stop(server).await;
    let server = node.start(&master).await.unwrap();
    assert_eq!(touched(&server).await, Stamp(7));
    kill(&node, server).await;
    node.crash(CrashPolicy::LoseUnsynced);
    let server = node.start(&master).await.unwrap();
    assert_eq!(touched(&server).await, Stamp(3_000), "the stamp of the third start");
}

#[tokio::test]
async fn disks_of_other_clusters_and_nodes_keep_the_node_from_starting_and_are_not_touched() {
    let (mut node, master) = (TestNode::new(&TWO), TestMaster::new());
    node.stop(node.start(&master).await.unwrap()).await;
    let before = node.disk.read(Path::new("/disk-1/volume.identity")).unwrap();
    let ours = node.identity.clone();
    node.identity.cluster = ClusterId([2; 16]);
    let error = node.start(&master).await.err().unwrap();
    assert!(
        matches!(error, StartError::OtherCluster { .. })
            && error.to_string().contains("/disk-1 belongs to cluster 0101")
    );
    node.identity = ChunkserverIdentity { node: NodeId(4), ..ours.clone() };
    let error = node.start(&master).await.err().unwrap();
    assert!(
        matches!(error, StartError::OtherNode { .. }) && error.to_string().contains("put it back there"),
        "{error}"
    );
    node.identity = ChunkserverIdentity { generation: Generation(0), ..ours.clone() };
    assert!(matches!(node.start(&master).await.err().unwrap(), StartError::LaterGeneration { .. }));
    assert_eq!(node.disk.read(Path::new("/disk-1/volume.identity")).unwrap(), before);
    assert!(node.disk.exists(Path::new("/disk-1/clean")).unwrap());
    let key = cluster_key().node_key(Generation(2), ours.node);
    node.identity = ChunkserverIdentity { generation: Generation(2), key, ..ours };
    node.start(&master).await.unwrap();
    assert_eq!(identity_on(&node, TWO[0]).generation, Generation(2), "a restored cluster goes on with its disks");
}

#[tokio::test]
async fn an_old_image_of_a_disk_is_refused_and_the_others_serve() {
    let (node, master) = (TestNode::new(&TWO), TestMaster::new());
    node.stop(node.start(&master).await.unwrap()).await;
    copy(&node, "/disk-2", "/image");
    node.stop(node.start(&master).await.unwrap()).await;
    copy(&node, "/image", "/disk-2");
    let server = node.start(&master).await.unwrap();
    assert_eq!(server.volumes(), [VolumeId(1_000)]);
    assert_eq!(server.faults()[0].volume, Some(VolumeId(1_001)));
    assert!(server.faults()[0].reason.contains("clone or an old image"), "{}", server.faults()[0]);
    node.clock.advance(HEARTBEAT_MS);
    let heartbeat = master.next_heartbeat().await;
    assert!(heartbeat.volumes.iter().any(|report| report.volume == VolumeId(1_001) && report.fault.is_some()));
}

#[tokio::test]
async fn a_clone_of_a_whole_node_does_not_start() {
    let (mut node, master) = (TestNode::new(&TWO[..1]), TestMaster::new());
    node.stop(node.start(&master).await.unwrap()).await;
    copy(&node, "/disk-1", "/clone");
    node.stop(node.start(&master).await.unwrap()).await;
    node.config.disks[0].path = "/clone".into();
    let error = node.start(&master).await.err().unwrap();
    assert!(matches!(&error, StartError::NoDisk(faults) if faults.len() == 1));
    keeps_the_data(&error);
}

#[tokio::test]
async fn two_copies_of_one_volume_on_a_node_are_noticed() {
    let (mut node, master) = (TestNode::new(&TWO[..1]), TestMaster::new());
    node.stop(node.start(&master).await.unwrap()).await;
    copy(&node, "/disk-1", "/copy");
    node.config.disks.push(DiskConfig { path: "/copy".into(), capacity_bytes: None, may_be_new: true });
    assert!(matches!(node.start(&master).await.err().unwrap(), StartError::Twice { .. }));
}

#[tokio::test]
async fn a_disk_that_fails_at_the_start_takes_out_itself_and_not_the_node() {
    for (fault, retires) in [
        (DiskFault::forever(DiskOp::List, "/disk-2", DiskErrno::Io), true),
        (DiskFault::forever(DiskOp::Read, "/disk-2/volume.identity", DiskErrno::Io), false),
        (DiskFault::forever(DiskOp::Write, "/disk-2", DiskErrno::ReadOnly), false),
        (DiskFault::forever(DiskOp::Sync, "/disk-2/packs", DiskErrno::Io), true),
    ] {
        let (node, master) = (TestNode::new(&TWO), TestMaster::new());
        let server = node.start(&master).await.unwrap();
        for number in 0..10 {
            let chunk = chunk(number, 1_000);
            server.service().put(put_request(&chunk, 7), chunk.clone()).await.unwrap();
        }
        kill(&node, server).await;
        node.crash(CrashPolicy::LoseUnsynced);
        node.disk.inject(fault.clone());
        let server = node.start(&master).await.unwrap_or_else(|error| panic!("{fault:?}: {error}"));
        assert_eq!(server.volumes(), [VolumeId(1_000)], "{fault:?}");
        assert_eq!(server.faults().len(), 1);
        let new = chunk(100, 1_000);
        server.service().put(put_request(&new, 7), new.clone()).await.unwrap();
        if retires {
            master.executed("RetireVolume").await;
            continue;
        }
        // Once whatever kept it away is over, it is back with what it had.
        kill(&node, server).await;
        node.disk.heal();
        let server = node.start(&master).await.unwrap();
        assert_eq!(server.volumes(), [VolumeId(1_000), VolumeId(1_001)], "{fault:?}");
        for number in 0..10 {
            let chunk = chunk(number, 1_000);
            server.service().get(get_request(&chunk)).await.unwrap_or_else(|error| panic!("{fault:?}: {error}"));
        }
    }
}

#[tokio::test]
async fn a_node_without_a_single_good_disk_does_not_start() {
    let (node, master) = (TestNode::new(&TWO), TestMaster::new());
    node.disk.inject(DiskFault::forever(DiskOp::Write, "", DiskErrno::ReadOnly));
    let error = node.start(&master).await.err().unwrap();
    assert!(matches!(&error, StartError::NoDisk(faults) if faults.len() == 2), "{error}");
    assert!(!master.log().iter().any(|line| line.starts_with("ConfirmBoot")), "{error}");
}

#[tokio::test]
async fn a_volume_that_fails_in_service_is_retired_by_the_masters_however_long_they_take() {
    let (node, master) = (TestNode::new(&TWO), TestMaster::new());
    let server = node.start(&master).await.unwrap();
    master.executed("Heartbeat").await;
    for _ in 0..3 {
        master.answer_next_with(MasterError::Unavailable("an election".to_owned()));
    }
    node.disk.inject(DiskFault::once(DiskOp::Sync, "/disk-2/packs", DiskErrno::Io));
    for number in 0..10 {
        let chunk = chunk(number, 1_000);
        let receipt = server.service().put(put_request(&chunk, 7), chunk.clone()).await.unwrap();
        assert_eq!(receipt.volume, VolumeId(1_000));
    }
    // The first tries meet an election; each further one comes with a heartbeat.
    while !master.log().iter().any(|line| line.starts_with("RetireVolume")) {
        node.clock.advance(HEARTBEAT_MS);
        tokio::task::yield_now().await;
    }
    let told = master.log().iter().filter(|line| line.starts_with("RetireVolume")).count();
    assert_eq!(told, 1);
    kill(&node, server).await;
    // The disk remembers it, the masters do, and the node starts without it.
    let server = node.start(&master).await.unwrap();
    assert_eq!(server.volumes(), [VolumeId(1_000)]);
    assert!(server.faults()[0].reason.contains("retired"), "{}", server.faults()[0]);
}

#[tokio::test]
async fn a_start_waits_for_the_masters_and_survives_lost_answers() {
    let (node, master) = (TestNode::new(&TWO), TestMaster::new());
    master.answer_next_with(MasterError::Unavailable("nobody leads".to_owned()));
    master.answer_next_with(MasterError::Unknown);
    let clock = node.clock.clone();
    let passing = async {
        loop {
            clock.advance(500);
            tokio::task::yield_now().await;
        }
    };
    let server = tokio::select! {
        biased;
        server = node.start(&master) => server.unwrap(),
        () = passing => unreachable!(),
    };
    assert_eq!(server.volumes().len(), 2);
    kill(&node, server).await;
    master.answer_next_with(MasterError::Denied);
    let error = node.start(&master).await.err().unwrap();
    assert!(matches!(error, StartError::Refused(MasterError::Denied)));
    keeps_the_data(&error);
}

#[tokio::test]
async fn a_run_that_is_over_attests_nothing_more() {
    let (node, master) = (TestNode::new(&TWO[..1]), TestMaster::new());
    let server = node.start(&master).await.unwrap();
    let chunk = chunk(1, 1_000);
    server.service().put(put_request(&chunk, 7), chunk.clone()).await.unwrap();
    master.executed("Heartbeat").await;
    master.answer_next_with(Refusal::StaleBoot { node: node.identity.node, boot: server.boot() }.into());
    node.clock.advance(HEARTBEAT_MS);
    server.fenced().await;
    assert!(server.service().put(put_request(&chunk, 7), chunk.clone()).await.is_err());
    server.service().get(get_request(&chunk)).await.unwrap();
}

#[tokio::test]
async fn a_second_process_on_the_same_disks_does_not_start() {
    let (node, master) = (TestNode::new(&TWO), TestMaster::new());
    let _server = node.start(&master).await.unwrap();
    let error = node.start(&master).await.err().unwrap();
    assert!(matches!(error, StartError::Folder(FolderError::Locked(_))), "{error}");
}

/// What is left of a disk's directory when the disk is not mounted: nothing.
fn empty(node: &TestNode, disk: &str) {
    for name in node.disk.list(Path::new(disk)).unwrap() {
        if name != "packs" {
            node.disk.remove(&Path::new(disk).join(name)).unwrap();
        }
    }
}

#[tokio::test]
async fn an_empty_folder_in_place_of_a_disk_is_not_filled_and_the_disk_is_back_when_it_is_mounted() {
    let (mut node, master) = (TestNode::new(&TWO), TestMaster::new());
    node.stop(node.start(&master).await.unwrap()).await;
    node.config.disks[1].path = "/elsewhere/disk-2".into();
    for _ in 0..2 {
        let server = node.start(&master).await.unwrap();
        assert_eq!(server.volumes(), [VolumeId(1_000)]);
        let fault = server.faults()[0].clone();
        assert_eq!((fault.volume, fault.retire), (Some(VolumeId(1_001)), false));
        assert!(
            fault.reason.contains("mount it") && fault.reason.contains("touch /elsewhere/disk-2/new-disk"),
            "{fault}"
        );
        node.stop(server).await;
    }
    // Under whatever name: nothing says which disk it should be.
    node.config.disks[1].path = "/mnt".into();
    let server = node.start(&master).await.unwrap();
    assert_eq!((server.volumes(), server.faults().len()), (vec![VolumeId(1_000)], 1));
    node.stop(server).await;
    node.config.disks[1].path = TWO[1].into();
    assert_eq!(node.start(&master).await.unwrap().volumes(), [VolumeId(1_000), VolumeId(1_001)]);
}

#[tokio::test]
async fn a_node_whose_only_disk_is_not_mounted_does_not_start_and_says_what_to_type() {
    let (node, master) = (TestNode::new(&TWO[..1]), TestMaster::new());
    node.stop(node.start(&master).await.unwrap()).await;
    empty(&node, TWO[0]);
    let error = node.start(&master).await.err().unwrap().to_string();
    assert!(error.contains("mount it") && error.contains("touch /disk-1/new-disk"), "{error}");
}

#[tokio::test]
async fn an_emptied_disk_that_is_declared_new_becomes_a_new_volume_once() {
    let (node, master) = (TestNode::new(&TWO), TestMaster::new());
    node.stop(node.start(&master).await.unwrap()).await;
    empty(&node, TWO[1]);
    node.disk.open(Path::new("/disk-2/new-disk"), OpenMode::CreateNew).unwrap();
    let server = node.start(&master).await.unwrap();
    assert_eq!(server.volumes(), [VolumeId(1_000), VolumeId(2_000)]);
    node.stop(server).await;
    assert!(!node.disk.exists(Path::new("/disk-2/new-disk")).unwrap(), "the word would count again");
}

#[tokio::test]
async fn a_disk_that_was_retired_is_replaced_by_an_empty_one_without_a_word() {
    let (node, master) = (TestNode::new(&TWO), TestMaster::new());
    let server = node.start(&master).await.unwrap();
    let call = MasterRequest::Write {
        session: None,
        command: Command::RetireVolume { node: node.identity.node, volume: VolumeId(1_001), reason: String::new() },
    };
    let caller = Caller::Node(node.identity.node);
    master.call(&caller, MasterCall { actor: None, request: call }).await.unwrap();
    node.stop(server).await;
    empty(&node, TWO[1]);
    assert_eq!(node.start(&master).await.unwrap().volumes(), [VolumeId(1_000), VolumeId(2_000)]);
}

#[tokio::test]
async fn heartbeats_tell_how_the_volumes_are() {
    let (node, master) = (TestNode::new(&TWO[..1]), TestMaster::new());
    let server = node.start(&master).await.unwrap();
    let chunk = chunk(1, 100_000);
    server.service().put(put_request(&chunk, 7), chunk.clone()).await.unwrap();
    master.executed("Heartbeat").await;
    node.clock.advance(HEARTBEAT_MS);
    let heartbeat = master.next_heartbeat().await;
    let report = &heartbeat.volumes[0];
    assert_eq!((heartbeat.boot, report.volume, report.label.as_str()), (BootCount(1), VolumeId(1_000), "disk-1"));
    assert_eq!((report.chunks, report.damaged, report.fault.as_ref()), (1, 0, None));
    assert!(
        report.used_bytes > 100_000 && report.free_bytes > 100 << 20 && report.capacity_bytes == 200 << 20,
        "{report:?}"
    );
}

#[tokio::test]
async fn a_foreign_file_in_the_folder_is_left_alone() {
    let (node, master) = (TestNode::new(&TWO[..1]), TestMaster::new());
    node.disk.create_dir_all(Path::new("/disk-1/packs")).unwrap();
    for name in ["lost+found", "notes.txt", "packs/1.pack", "packs/0000000g.pack", "packs/+0000001.pack"] {
        node.disk.open(&Path::new("/disk-1").join(name), OpenMode::CreateNew).unwrap();
    }
    let server = node.start(&master).await.unwrap();
    let chunk = chunk(1, 1_000);
    server.service().put(put_request(&chunk, 7), chunk.clone()).await.unwrap();
    for name in ["lost+found", "notes.txt", "packs/1.pack", "packs/0000000g.pack", "packs/+0000001.pack"] {
        assert!(node.disk.exists(&Path::new("/disk-1").join(name)).unwrap(), "{name}");
    }
}

#[tokio::test]
async fn an_idle_disk_that_cannot_be_read_is_reported_for_as_long_as_that_lasts() {
    let (node, master) = (TestNode::new(&TWO), TestMaster::new());
    let _server = node.start(&master).await.unwrap();
    let until_faults = async |wanted: &[VolumeId]| {
        for _ in 0..1_000 {
            let heartbeat = master.last_heartbeat().map(|heartbeat| heartbeat.volumes).unwrap_or_default();
            if heartbeat.iter().filter(|report| report.fault.is_some()).map(|report| &report.volume).eq(wanted) {
                return;
            }
            node.clock.advance(HEARTBEAT_MS / 4);
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
        panic!("{:?}", master.last_heartbeat());
    };
    node.disk.inject(DiskFault::forever(DiskOp::Read, "/disk-2/volume.identity", DiskErrno::Io));
    until_faults(&[VolumeId(1_001)]).await;
    node.disk.heal();
    until_faults(&[]).await;
}

#[tokio::test]
async fn an_old_image_serves_once_an_operator_has_asked_for_that() {
    let (mut node, master) = (TestNode::new(&TWO[..1]), TestMaster::new());
    let chunk = chunk(1, 1_000);
    let server = node.start(&master).await.unwrap();
    server.service().put(put_request(&chunk, 7), chunk.clone()).await.unwrap();
    node.stop(server).await;
    copy(&node, "/disk-1", "/image");
    node.stop(node.start(&master).await.unwrap()).await;
    node.config.disks[0].path = "/image".into();
    let error = node.start(&master).await.err().unwrap();
    assert!(error.to_string().contains("`touch /image/old-image`"), "{error}");
    let marker = Path::new("/image/old-image");
    node.disk.replace(marker, b"").unwrap();
    let server = node.start(&master).await.unwrap();
    server.service().get(get_request(&chunk)).await.unwrap();
    assert!(!node.disk.exists(marker).unwrap());
    node.stop(server).await;
    node.config.disks[0].path = "/disk-1".into();
    assert!(node.start(&master).await.is_err(), "the other one is the old image now");
}

#[tokio::test]
async fn a_start_waits_for_a_master_whose_disk_is_full() {
    let (node, master) = (TestNode::new(&TWO), TestMaster::new());
    master.answer_next_with(MasterError::NoRoom);
    let passing = async {
        loop {
            node.clock.advance(500);
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        biased;
        server = node.start(&master) => drop(server.unwrap()),
        () = passing => unreachable!(),
    }
}
