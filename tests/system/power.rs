//! Power cuts under load: of the whole cluster, and of some of its nodes.

use crate::trees::{done, one_node, text, write};
use cairn_tests::cluster::{Plan, Shape, new_folder};
use cairn_tests::faults::{LoopDisk, drop_caches};
use cairn_tests::settings::{by_effort, seed};
use cairn_tests::suites::{codes, power};
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::process::{Command, Stdio};

/// The tool itself: without it the other test would prove nothing.
#[test]
fn a_power_cut_loses_what_was_not_synced_and_nothing_else() {
    let folder = new_folder().unwrap();
    let mut disk = LoopDisk::make(folder.join("image"), folder.join("at"), 64 << 20).unwrap();
    let at = |name: &str| folder.join("at").join(name);
    let write = |name: &str, sync: bool| {
        let mut file = File::create(at(name)).unwrap();
        file.write_all(b"bytes").unwrap();
        if sync {
            file.sync_all().unwrap();
        }
    };
    // Like a container of another suite, this has a copy of the mount, until its input is closed.
    let mut container = Command::new("unshare")
        .args(["--mount", "sh", "-c", "echo; cat"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    container.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    write("synced", true);
    File::open(at("")).unwrap().sync_all().unwrap();
    write("unsynced", false);
    std::fs::rename(at("synced"), at("renamed")).unwrap();
    disk.cut_power().unwrap();
    assert!(File::create(at("after")).is_err(), "a disk without power takes nothing");
    disk.unmount().unwrap();
    disk.mount().unwrap();
    assert_eq!(std::fs::read(at("synced")).unwrap(), b"bytes");
    assert!(!at("unsynced").exists() && !at("renamed").exists());
    container.wait().unwrap();
    disk.unmount().unwrap();
    drop_caches().unwrap();
    drop(disk);
    std::fs::remove_dir_all(folder).unwrap();
}

#[test]
fn a_power_cut_after_a_download_of_small_files_loses_none() {
    let (cluster, folder) = (one_node(), new_folder().unwrap());
    let mut disk = LoopDisk::make(folder.join("image"), folder.join("at"), 64 << 20).unwrap();
    let (tree, back) = (folder.join("tree"), folder.join("at/new/back"));
    let names = Vec::from_iter((0..300).map(|number| format!("{}/{number}", number / 7)));
    for (number, name) in (0..).zip(&names) {
        write(tree.join(name), number, 100 * number);
    }
    cluster.cli_json(&["mb", "abc"]).unwrap();
    done(&cluster, &["sync", text(&tree), "cairn://abc"]);
    done(&cluster, &["sync", "cairn://abc", text(&back)]);
    disk.cut_power().unwrap();
    disk.unmount().unwrap();
    disk.mount().unwrap();
    for name in &names {
        assert!(std::fs::read(tree.join(name)).unwrap() == std::fs::read(back.join(name)).unwrap(), "{name}");
    }
    disk.unmount().unwrap();
    drop(disk);
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn power_cuts_of_all_nodes_lose_nothing_acknowledged() {
    let plan = Plan { replicas: Some(3), config: "repair-pause = 1\n", ..Plan::new(Shape::Nodes(3)) };
    let counted = power::whole_cluster(plan, seed(), by_effort(5, 20, 100)).unwrap();
    println!("{counted:?}");
}

#[test]
fn power_cuts_of_one_master_of_all_masters_and_of_the_chunkserver_lose_nothing_acknowledged() {
    let counted = power::some_nodes(None, seed(), by_effort(3, 6, 200)).unwrap();
    println!("{counted:?}");
}

#[test]
fn one_machine_with_a_code_loses_nothing_acknowledged() {
    let counted = power::whole_cluster(codes::plan(1, 6), seed(), by_effort(2, 5, 20)).unwrap();
    println!("{counted:?}");
}

#[test]
fn power_cuts_during_conversion_lose_nothing_acknowledged() {
    let codes = ["2+2", "replicas", "4+2"];
    power::whole_cluster_converting(codes::plan(1, 6), seed(), by_effort(3, 6, 30), &codes).unwrap();
}
