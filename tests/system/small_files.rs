//! Trees of more small files than the command line has in flight, or compares at a time.

use crate::trees::{done, one_node, text, write};
use cairn_tests::cluster::{Cluster, Plan, Shape, new_folder};
use std::fs::{File, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const FILES: u64 = 600;

/// Files named by their numbers, in directories of seven. The first half have `chunked_bytes`, and the others are stored inline.
fn write_tree(tree: &Path, chunked_bytes: u64) {
    for number in 0..FILES {
        write(tree.join(name(number)), number, if number < FILES / 2 { chunked_bytes } else { 4_000 });
    }
}

fn name(number: u64) -> String {
    format!("{:02}/{number:03}", number / 7)
}

fn modified(path: &Path) -> SystemTime {
    path.metadata().unwrap().modified().unwrap()
}

fn set_modified(path: &Path, time: SystemTime) {
    File::options().write(true).open(path).unwrap().set_modified(time).unwrap();
}

/// One node with six disks, which like its command line runs after `ulimit LIMIT`. The script for that lies in `folder`.
fn node_with_few_files(folder: &Path, limit: &str) -> Cluster {
    let (program, limited) = (cairn_tests::settings::program().unwrap(), folder.join("limited"));
    std::fs::write(&limited, format!("#!/bin/sh\nulimit {limit}\nexec '{}' \"$@\"\n", text(&program))).unwrap();
    std::fs::set_permissions(&limited, Permissions::from_mode(0o755)).unwrap();
    Cluster::start(Plan { replicas: Some(1), disks: 6, program: Some(limited), ..Plan::new(Shape::Nodes(1)) }).unwrap()
}

#[test]
fn the_command_line_is_not_held_to_a_soft_limit_of_open_files() {
    let folder = new_folder().unwrap();
    let (tree, cluster) = (folder.join("tree"), node_with_few_files(&folder, "-Sn 24"));
    write_tree(&tree, 20_000);
    cluster.cli_json(&["mb", "abc"]).unwrap();
    assert_eq!(done(&cluster, &["--jobs", "64", "sync", text(&tree), "cairn://abc"]).len() as u64, FILES);
    cluster.wipe().unwrap();
    std::fs::remove_dir_all(folder).unwrap();
}

#[test]
fn a_node_that_may_open_few_files_takes_and_gives_a_tree() {
    let folder = new_folder().unwrap();
    let (tree, back, cluster) = (folder.join("tree"), folder.join("back"), node_with_few_files(&folder, "-n 1024"));
    write_tree(&tree, 140_000);
    // Each chunk then takes six requests to the one node.
    cluster.cli_json(&["admin", "code", "set", "4+2"]).unwrap();
    cluster.cli_json(&["mb", "abc", "xyz", "sealed"]).unwrap();
    cluster.cli_json(&["bucket", "set", "sealed", "--encrypt", "true"]).unwrap();

    for command in [
        &["sync", text(&tree), "cairn://abc"][..],
        &["sync", "cairn://abc", text(&back)],
        &["--endpoint", &cluster.api, "--direct=never", "sync", text(&tree), "cairn://xyz"],
        &["--endpoint", &cluster.api, "sync", text(&tree), "cairn://sealed"],
        &["--endpoint", &cluster.api, "sync", "cairn://sealed", text(&folder.join("decrypted"))],
    ] {
        assert_eq!(done(&cluster, command).len() as u64, FILES, "{command:?}");
    }
    for name in (0..FILES).map(name) {
        assert!(std::fs::read(tree.join(&name)).unwrap() == std::fs::read(back.join(&name)).unwrap(), "{name}");
    }
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn encrypted_files_share_the_access_key_and_the_connections_of_their_command() {
    const EMPTY_FOLDERS: u64 = 200;
    let folder = new_folder().unwrap();
    let (tree, back, asked) = (folder.join("tree"), folder.join("back"), folder.join("asked"));
    let cluster = node_with_few_files(&folder, "-n 1024");
    write_tree(&tree, 20_000);
    (0..EMPTY_FOLDERS).for_each(|number| std::fs::create_dir(tree.join(format!("empty-{number}"))).unwrap());
    let run = |arguments: &[&str]| {
        let mut command = std::process::Command::new(cluster.program());
        let others = std::env::vars_os().filter(|(name, _)| !name.to_string_lossy().starts_with("CAIRN_"));
        command.env_clear().envs(others).env("XDG_CONFIG_HOME", folder.join("config"));
        command.arg("--json").args(arguments).output().unwrap()
    };
    let (access, secret) = &cluster.key;
    let masters = cluster.processes().unwrap().remove(0).addresses.remove("node").unwrap();
    let key = format!("echo >> '{}'; echo {access}; echo {secret}", text(&asked));
    for (name, way) in [
        ("one", &["--endpoint", &cluster.api, "--masters", &masters][..]),
        ("other", &["--endpoint", &cluster.api, "--masters", &masters]),
        ("relayed", &["--endpoint", &cluster.api]),
        // This address does not count as one of this machine, so the secret is not sent there without TLS.
        ("plain", &["--endpoint", &cluster.api.replace("127.0.0.1", "0.0.0.0"), "--masters", &masters]),
    ] {
        assert!(run(&[&["profile", "add", name, "--credential-command", &key], way].concat()).status.success());
        cluster.cli_json(&["mb", name]).unwrap();
        cluster.cli_json(&["bucket", "set", name, "--encrypt", "true"]).unwrap();
    }

    let all = FILES + EMPTY_FOLDERS;
    for (from, to, done, failed) in [
        (text(&tree), "cairn://one", all, 0),
        // Under two profiles a copy shares nothing: a gateway decrypts each file, and encrypts it again.
        ("cairn://one", "cairn://other@other", all, 0),
        ("cairn://one", "cairn://other@other", 0, 0),
        ("cairn://other@other", text(&back), all, 0),
        (text(&tree), "cairn://relayed@relayed", all, 0),
        (text(&tree), "cairn://plain@plain", 0, all),
    ] {
        std::fs::write(&asked, "").unwrap();
        let output = run(&["sync", from, to]);
        let (lines, errors) = (String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap());
        let summary: serde_json::Value = serde_json::from_str(lines.lines().last().unwrap()).unwrap();
        assert_eq!([&summary["done"], &summary["failed"]], [done, failed], "{from} to {to}: {errors}");
        let times = asked.metadata().unwrap().len();
        assert!((1..=4).contains(&times), "{from} to {to} asked for the key {times} times");
    }
    for name in (0..FILES).map(name) {
        assert!(std::fs::read(tree.join(&name)).unwrap() == std::fs::read(back.join(&name)).unwrap(), "{name}");
    }
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn sync_finds_the_few_changes_among_many_files_in_both_directions() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    let (tree, back) = (folder.join("tree"), folder.join("back"));
    write_tree(&tree, 20_000);
    cluster.cli_json(&["mb", "abc"]).unwrap();
    let (up, down) = (["sync", text(&tree), "cairn://abc"], ["sync", "cairn://abc", text(&back)]);
    for sync in [up, down] {
        assert_eq!(done(&cluster, &sync).len() as u64, FILES);
        assert_eq!(done(&cluster, &sync), [""; 0]);
    }

    // Neither length nor time betrays these.
    let rewritten = [0, 255, 256, FILES - 1].map(name);
    for path in rewritten.iter().map(|name| tree.join(name)) {
        let time = modified(&path);
        write(path.clone(), FILES, path.metadata().unwrap().len());
        set_modified(&path, time);
    }
    let (touched, long_ago) = (name(400), UNIX_EPOCH + Duration::from_secs(1_000_000_000));
    set_modified(&tree.join(&touched), long_ago);
    for (sync, verb, root) in [(up, "put", "cairn://abc"), (down, "get", text(&back))] {
        let mut found = done(&cluster, &sync);
        found.sort();
        let mut wanted = Vec::from_iter(rewritten.iter().map(|name| format!("{verb} {root}/{name}")));
        wanted.push(format!("touch {root}/{touched}"));
        assert_eq!(found, wanted);
    }
    for name in &rewritten {
        assert!(std::fs::read(tree.join(name)).unwrap() == std::fs::read(back.join(name)).unwrap(), "{name}");
    }
    assert_eq!(modified(&back.join(&touched)), long_ago);
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}
