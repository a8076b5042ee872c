//! Moves of folders, `sync`, `diff`, `verify`, `checksum`, `find`, `tree`, `uploads` and `presign` against real servers.

use cairn_client::{Client, PutOptions};
use cairn_common::chunk::Chunking;
use cairn_common::file::Attributes;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::wire::master::{ListAfter, ListRequest};
use cairn_tests::cluster::{Cluster, Plan, Shape, new_folder};
use cairn_tests::content::TestBody;
use cairn_tests::suites::block_on;
use futures::stream::{self, StreamExt as _};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};

pub(crate) fn one_node() -> Cluster {
    Cluster::start(Plan { replicas: Some(1), ..Plan::new(Shape::Nodes(1)) }).unwrap()
}

/// Exit code and lines of JSON.
pub(crate) fn run(cluster: &Cluster, arguments: &[&str]) -> (Option<i32>, Vec<Value>) {
    let output = cluster.cli(&[&["--json"], arguments].concat()).unwrap();
    let lines = String::from_utf8(output.stdout).unwrap();
    (output.status.code(), lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect())
}

/// What a command that succeeds did: `type path` of each line but the summary.
pub(crate) fn done(cluster: &Cluster, arguments: &[&str]) -> Vec<String> {
    let lines = cluster.cli_json(arguments).unwrap();
    let lines = lines.iter().filter(|line| line["type"] != "summary");
    lines.map(|line| format!("{} {}", line["type"].as_str().unwrap(), line["path"].as_str().unwrap())).collect()
}

/// Bytes of chunks that were stored and read, by whomever.
fn moved(cluster: &Cluster) -> (u64, u64) {
    let counted = |name| cluster.counted(name).unwrap();
    (counted("cairn_chunk_bytes_put_total"), counted("cairn_chunk_bytes_read_total"))
}

pub(crate) fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

pub(crate) fn write(path: PathBuf, seed: u64, length: u64) {
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, TestBody { seed, length }.bytes()).unwrap();
}

fn files(folder: &Path) -> Vec<String> {
    let mut found = Vec::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(next) = folders.pop() {
        for entry in std::fs::read_dir(next).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else {
                found.push(path.strip_prefix(folder).unwrap().to_str().unwrap().to_owned());
            }
        }
    }
    found.sort();
    found
}

#[test]
fn a_sync_moves_what_differs_and_removes_only_when_it_is_told_to() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    let (input, output) = (folder.join("in"), folder.join("out"));
    // Names whose order as keys is not that of folders and files.
    for (name, seed, length) in
        [("a-b", 1, 10), ("a/b", 2, 3 << 20), ("a/c/d", 3, 70_000), ("a0", 4, 0), ("z", 5, 20_000)]
    {
        write(input.join(name), seed, length);
    }
    cluster.cli_json(&["mb", "abc", "xyz"]).unwrap();
    let up = ["sync", text(&input), "cairn://abc/p"];
    let all: Vec<String> =
        ["a-b", "a/b", "a/c/d", "a0", "z"].iter().map(|name| format!("put cairn://abc/p/{name}")).collect();
    let sorted = |mut list: Vec<String>| {
        list.sort();
        list
    };
    assert_eq!(sorted(done(&cluster, &["sync", "-n", text(&input), "cairn://abc/p"])), all);
    assert_eq!(done(&cluster, &["ls", "abc"]), [""; 0], "a dry run changed something");
    assert_eq!(sorted(done(&cluster, &up)), all);
    assert_eq!(done(&cluster, &up), [""; 0], "what is the same was sent again");
    assert_eq!(run(&cluster, &["diff", text(&input), "cairn://abc/p"]).0, Some(0));

    // The same length with other bytes, a new file, and one that goes.
    write(input.join("a/b"), 9, 3 << 20);
    write(input.join("new"), 10, 5);
    std::fs::remove_file(input.join("z")).unwrap();
    let (code, lines) = run(&cluster, &["diff", text(&input), "cairn://abc/p"]);
    assert_eq!(code, Some(1));
    let told: Vec<String> = lines
        .iter()
        .filter(|line| line["type"] == "difference")
        .map(|line| format!("{} {}", line["difference"], line["name"]))
        .collect();
    assert_eq!(sorted(told), ["\"bytes\" \"a/b\"", "\"only_one\" \"new\"", "\"only_other\" \"z\""]);
    assert_eq!(sorted(done(&cluster, &up)), ["put cairn://abc/p/a/b", "put cairn://abc/p/new"]);
    let delete = ["sync", "--delete", text(&input), "cairn://abc/p"];
    assert_eq!(done(&cluster, &["sync", "--delete", "--exclude", "z", text(&input), "cairn://abc/p"]), [""; 0]);
    assert_eq!(done(&cluster, &delete), ["rm cairn://abc/p/z"]);

    // Down again, where a file is changed, one too many, and one removed.
    cluster.cli_json(&["sync", "cairn://abc/p", text(&output)]).unwrap();
    assert_eq!(files(&output), files(&input));
    write(output.join("a-b"), 77, 10);
    write(output.join("deep/er/extra"), 1, 1);
    std::fs::remove_file(output.join("a/c/d")).unwrap();
    let down = done(&cluster, &["sync", "--delete", "cairn://abc/p", text(&output)]);
    let at = |name: &str| text(&output.join(name)).to_owned();
    assert_eq!(
        sorted(down),
        [format!("get {}", at("a-b")), format!("get {}", at("a/c/d")), format!("rm {}", at("deep/er/extra"))]
    );
    assert_eq!(files(&output), files(&input));
    assert!(!output.join("deep").exists(), "folders that became empty stay");
    for name in files(&input) {
        assert_eq!(std::fs::read(input.join(&name)).unwrap(), std::fs::read(output.join(&name)).unwrap(), "{name}");
    }

    // Within the cluster, by reference.
    assert_eq!(done(&cluster, &["sync", "cairn://abc/p", "cairn://xyz"]).len(), 5);
    assert_eq!(done(&cluster, &["sync", "cairn://abc/p", "cairn://xyz"]), [""; 0]);
    assert_eq!(run(&cluster, &["diff", "cairn://abc/p/", "cairn://xyz"]).0, Some(0));
    assert_eq!(run(&cluster, &["sync", "cairn://abc", "cairn://abc/p"]).0, Some(2));
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn a_sync_removes_nothing_when_its_source_is_empty_or_cannot_be_read() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    let input = folder.join("in");
    write(input.join("f"), 1, 10);
    write(input.join("g"), 2, 10);
    cluster.cli_json(&["mb", "abc"]).unwrap();
    cluster.cli_json(&["sync", text(&input), "cairn://abc"]).unwrap();
    let delete = ["sync", "--delete", text(&input), "cairn://abc"];
    // A link that leads nowhere is a failure of that item; what it stood for must not be taken for gone.
    std::fs::remove_file(input.join("f")).unwrap();
    std::os::unix::fs::symlink("nowhere", input.join("f")).unwrap();
    assert_eq!(run(&cluster, &delete).0, Some(8));
    assert_eq!(done(&cluster, &["ls", "abc"]), ["file cairn://abc/f", "file cairn://abc/g"]);
    for name in ["f", "g"] {
        std::fs::remove_file(input.join(name)).unwrap();
    }
    assert_eq!(run(&cluster, &delete).0, Some(2));
    let filtered = ["sync", "--delete", "--exclude", "z", text(&input), "cairn://abc"];
    assert_eq!(run(&cluster, &filtered).0, Some(2), "a filter is no leave to remove everything");
    assert_eq!(done(&cluster, &["ls", "abc"]).len(), 2);
    // What the destination skips is no file of the source.
    let output = folder.join("out");
    write(output.join("f"), 1, 10);
    std::os::unix::fs::symlink("nowhere", output.join("a")).unwrap();
    assert_eq!(run(&cluster, &["sync", "--delete", "cairn://abc/none", text(&output)]).0, Some(2));
    assert!(output.join("f").exists());
    assert_eq!(run(&cluster, &["sync", "--delete", "/no/such/folder", "cairn://abc"]).0, Some(5));
    assert_eq!(done(&cluster, &["ls", "abc"]).len(), 2);
    assert_eq!(done(&cluster, &["sync", "--delete", "--yes", text(&input), "cairn://abc"]).len(), 2);
    assert_eq!(done(&cluster, &["ls", "abc"]), [""; 0]);
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn files_are_the_same_however_they_were_cut_and_a_byte_that_differs_is_found() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    let body = TestBody { seed: 7, length: 9 << 20 };
    write(folder.join("tree/f"), body.seed, body.length);
    let (tree, file) = (folder.join("tree"), folder.join("tree/f"));
    cluster.cli_json(&["mb", "content", "fixed", "odd"]).unwrap();
    block_on(async {
        let client = cluster.client().await?;
        let odd = Chunking::Fixed { bytes: 777_777 };
        for (bucket, chunking) in [("content", Chunking::CONTENT), ("fixed", Chunking::FIXED), ("odd", odd)] {
            let options = PutOptions { chunking: Some(chunking), ..PutOptions::default() };
            client.put(&FilePath::new(bucket, "f")?, body.source(), options).await?;
        }
        client.close().await;
        Ok(())
    })
    .unwrap();
    let sum = |path: &str, cut: &str| {
        let lines = cluster.cli_json(&["checksum", path, "--cut", cut]).unwrap();
        lines[0]["checksum"].as_str().unwrap().to_owned()
    };
    assert_eq!(sum("cairn://content/f", "content"), sum(text(&file), "content"));
    assert_eq!(sum("cairn://fixed/f", "content"), sum(text(&file), "fixed"));
    let sha = |path: &str| cluster.cli_json(&["checksum", path, "-a", "sha256"]).unwrap()[0]["checksum"].clone();
    assert_eq!(sha("cairn://odd/f"), sha(text(&file)));
    for bucket in ["content", "fixed", "odd"] {
        let address = format!("cairn://{bucket}");
        let before = moved(&cluster);
        assert_eq!(run(&cluster, &["diff", text(&tree), &address]).0, Some(0), "{bucket}");
        assert_eq!(done(&cluster, &["sync", text(&tree), &address]), [""; 0], "{bucket}");
        assert_eq!(moved(&cluster), before, "{bucket}: bytes were moved to compare them");
        assert_eq!(run(&cluster, &["verify", "-r", &format!("{address}/"), text(&tree)]).0, Some(0), "{bucket}");
    }
    assert_eq!(run(&cluster, &["diff", "cairn://content", "cairn://odd"]).0, Some(0));
    let mut bytes = body.bytes();
    bytes[8_000_000] ^= 1;
    std::fs::write(&file, bytes).unwrap();
    for bucket in ["content", "fixed", "odd"] {
        let address = format!("cairn://{bucket}");
        assert_eq!(run(&cluster, &["diff", text(&tree), &address]).0, Some(1), "{bucket}");
        let output = cluster.cli(&["verify", &format!("{address}/f"), text(&file)]).unwrap();
        assert_eq!(output.status.code(), Some(9), "{bucket}");
        assert!(String::from_utf8_lossy(&output.stderr).contains("8000000"), "{output:?}");
    }
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn a_large_file_is_compared_to_its_last_byte_also_by_a_key_that_may_not_read() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    let (tree, file, key) = (folder.join("tree"), folder.join("tree/f"), folder.join("key"));
    write(file.clone(), 7, 33 << 20);
    cluster.cli_json(&["mb", "abc", "xyz"]).unwrap();
    let grants = ["--grant", "abc=write,list", "--grant", "xyz=read,list"];
    cluster.cli_json(&[&["admin", "key", "create", "backup", "--out", text(&key)], &grants[..]].concat()).unwrap();
    let (sync, diff) = (["sync", text(&tree), "cairn://abc"], ["diff", text(&tree), "cairn://abc"]);
    assert_eq!(done(&cluster, &sync).len(), 1);
    for sync in [[&["--key-file", text(&key)], &sync[..]].concat(), sync.to_vec()] {
        assert_eq!(done(&cluster, &sync), [""; 0]);
        let mut bytes = std::fs::read(&file).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        std::fs::write(&file, bytes).unwrap();
        assert_eq!(run(&cluster, &diff).0, Some(1));
        assert_eq!(done(&cluster, &sync).len(), 1);
        assert_eq!(run(&cluster, &diff).0, Some(0));
    }
    write(file, 8, 33 << 20);
    assert_eq!(done(&cluster, &["sync", text(&tree), "cairn://xyz"]).len(), 1);
    assert_eq!(done(&cluster, &["--key-file", text(&key), "sync", "cairn://xyz", "cairn://abc"]).len(), 1);
    assert_eq!(run(&cluster, &diff).0, Some(0));
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn what_only_gateways_encrypt_goes_through_them_once_and_never_plain_to_a_disk() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    let (tree, back) = (folder.join("tree"), folder.join("back"));
    // In the masters, in one request, in pieces.
    let files = [("small", 1_000), ("middle", 3 << 20), ("large", (40 << 20) + 17)];
    for (seed, (name, length)) in files.into_iter().enumerate() {
        write(tree.join(name), seed as u64, length);
    }
    cluster.cli_json(&["mb", "plain", "sealed"]).unwrap();
    cluster.cli_json(&["bucket", "set", "sealed", "--encrypt", "true"]).unwrap();
    // No gateway may be used.
    let before = moved(&cluster);
    let told = |output: std::process::Output| (output.status.code(), String::from_utf8(output.stderr).unwrap());
    for (name, _) in files {
        let (code, error) =
            told(cluster.cli(&["put", "--direct=always", text(&tree.join(name)), "cairn://sealed/"]).unwrap());
        assert!(code == Some(7) && error.contains("--endpoint"), "{name}: {error}");
    }
    let mut pipe = cluster.cli_command(&["pipe", "--direct=always", "cairn://sealed/piped"]);
    let (code, error) = told(pipe.stdin(std::fs::File::open(tree.join("large")).unwrap()).output().unwrap());
    assert!(code == Some(7) && error.contains("--direct=always"), "{error}");
    assert_eq!(moved(&cluster), before, "plain bytes of a bucket that encrypts lie on a disk");

    let through = |arguments: &[&'static str]| [&["--endpoint", cluster.api.as_str()], arguments].concat();
    let local = text(&tree);
    let up = [&through(&["sync"])[..], &[local, "cairn://sealed/up"]].concat();
    let diff = [&through(&["diff"])[..], &[local, "cairn://sealed/up"]].concat();
    assert_eq!(done(&cluster, &up).len(), 3);
    let (stored, bytes) = (moved(&cluster).0 - before.0, files.iter().map(|(_, length)| length).sum::<u64>());
    assert!(stored < bytes * 3 / 2, "{stored} bytes were stored of files of {bytes}");
    let before = moved(&cluster);
    assert_eq!(done(&cluster, &up), [""; 0], "what is the same was sent again");
    assert_eq!(run(&cluster, &diff).0, Some(0));
    assert_eq!(moved(&cluster), before, "bytes were moved to compare them");
    for (name, length) in files {
        write(tree.join(name), 77, length);
        assert_eq!(run(&cluster, &diff).0, Some(1), "{name}");
        assert_eq!(done(&cluster, &up), [format!("put cairn://sealed/up/{name}")]);
    }

    // Plain files that are copied, moved or synced there are encrypted on the way.
    cluster.cli_json(&["put", "-r", &format!("{local}/"), "cairn://plain"]).unwrap();
    let (code, error) =
        told(cluster.cli(&["cp", "--direct=always", "cairn://plain/middle", "cairn://sealed/"]).unwrap());
    assert!(code == Some(7) && error.contains("--endpoint"), "{error}");
    assert_eq!(done(&cluster, &through(&["cp", "-r", "cairn://plain/", "cairn://sealed/copied"])).len(), 3);
    assert_eq!(done(&cluster, &through(&["sync", "cairn://plain", "cairn://sealed/copied"])), [""; 0]);
    assert_eq!(run(&cluster, &through(&["diff", "cairn://plain", "cairn://sealed/copied"])).0, Some(0));
    assert_eq!(done(&cluster, &through(&["mv", "cairn://plain/large", "cairn://sealed/moved"])).len(), 1);
    assert_eq!(run(&cluster, &["stat", "plain/large"]).0, Some(5));
    let cat = cluster.cli(&through(&["cat", "sealed/moved"])).unwrap();
    assert!(cat.stdout == std::fs::read(tree.join("large")).unwrap(), "{:?}", String::from_utf8(cat.stderr));
    let down = [&through(&["get", "-r", "cairn://sealed/copied"])[..], &[text(&back)]].concat();
    assert_eq!(done(&cluster, &down).len(), 3);
    for (name, _) in files {
        assert!(std::fs::read(back.join(name)).unwrap() == std::fs::read(tree.join(name)).unwrap(), "{name}");
    }
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn keys_are_found_by_name_size_and_age_and_shown_as_a_tree() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    for (name, length) in [("a/b.txt", 10), ("a/c/d.log", 2 << 20), ("e.log", 5_000)] {
        write(folder.join(name), length, length);
    }
    cluster.cli_json(&["mb", "abc"]).unwrap();
    cluster.cli_json(&["put", "-r", &format!("{}/", text(&folder)), "cairn://abc"]).unwrap();
    let find = |arguments: &[&str]| done(&cluster, &[&["find", "abc"], arguments].concat());
    assert_eq!(find(&["--include", "*.log"]), ["file cairn://abc/a/c/d.log", "file cairn://abc/e.log"]);
    assert_eq!(find(&["--larger", "4K", "--smaller", "1M"]), ["file cairn://abc/e.log"]);
    assert_eq!((find(&["--older", "1h"]).len(), find(&["--newer", "1h"]).len()), (0, 3));
    let output = cluster.cli(&["tree", "abc"]).unwrap();
    let shown = String::from_utf8(output.stdout).unwrap();
    assert_eq!(shown, "a/\n  b.txt  (10 B)\n  c/\n    d.log  (2.0 MiB)\ne.log  (4.9 KiB)\n");
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn patterns_mean_the_files_they_match_unless_addresses_are_literal() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    for name in ["a.jpg", "b.jpg", "c.txt", "d/e.jpg", "d/f/g.jpg", "*.jpg"] {
        write(folder.join("in").join(name), 1, 100);
    }
    cluster.cli_json(&["mb", "abc"]).unwrap();
    cluster.cli_json(&["put", "-r", &format!("{}/in/", text(&folder)), "cairn://abc/p"]).unwrap();
    let listed = |arguments: &[&str]| -> Vec<String> {
        let short = |line: String| line.replace("cairn://abc/p/", "");
        done(&cluster, arguments).into_iter().map(short).collect()
    };
    assert_eq!(listed(&["ls", "abc/p/*.jp?"]), ["file *.jpg", "file a.jpg", "file b.jpg"]);
    assert_eq!(listed(&["ls", "abc/p/?"]), ["prefix d/"]);
    assert_eq!(listed(&["ls", "-r", "abc/p/?"]), ["file d/e.jpg", "file d/f/g.jpg"]);
    assert_eq!(listed(&["ls", "--literal", "abc/p/*.jpg"]), ["file *.jpg"]);
    assert_eq!(listed(&["find", "abc/p/**/g.*"]), ["file d/f/g.jpg"]);
    assert_eq!(run(&cluster, &["ls", "abc/p/*.png"]).0, Some(5));

    let out = folder.join("out");
    cluster.cli_json(&["get", "cairn://abc/p/**/?.jpg", text(&out)]).unwrap();
    assert_eq!(files(&out), ["*.jpg", "a.jpg", "b.jpg", "d/e.jpg", "d/f/g.jpg"]);
    cluster.cli_json(&["cp", "cairn://abc/p/[ab]*", "cairn://abc/q"]).unwrap();
    assert_eq!(done(&cluster, &["ls", "abc/q/"]), ["file cairn://abc/q/a.jpg", "file cairn://abc/q/b.jpg"]);
    assert_eq!(
        run(&cluster, &["cp", "cairn://abc/**/a.jpg", "cairn://abc/q/r"]).0,
        Some(2),
        "it would meet its copies"
    );
    assert_eq!(run(&cluster, &["rm", "cairn://abc/**"]).0, Some(2), "this is everything");
    assert_eq!(listed(&["rm", "--literal", "abc/p/*.jpg"]), ["rm *.jpg"]);
    assert_eq!(listed(&["rm", "abc/p/*.jpg"]), ["rm a.jpg", "rm b.jpg"]);
    assert_eq!(run(&cluster, &["rm", "abc/p/*.jpg"]).0, Some(5));
    assert_eq!(listed(&["ls", "-r", "abc/p"]), ["file c.txt", "file d/e.jpg", "file d/f/g.jpg"]);
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn open_uploads_are_listed_and_given_up() {
    let cluster = one_node();
    cluster.cli_json(&["mb", "abc"]).unwrap();
    block_on(async {
        let client = cluster.client().await?;
        for key in ["one", "two", "two"] {
            client.begin_multipart(&FilePath::new("abc", key)?, Attributes::default(), None).await?;
        }
        client.close().await;
        Ok(())
    })
    .unwrap();
    let listed = cluster.cli_json(&["uploads", "ls", "abc"]).unwrap();
    assert_eq!(listed.iter().filter(|line| line["type"] == "upload").count(), 3);
    let of_one = listed.iter().find(|line| line["path"] == "cairn://abc/one").unwrap();
    let id = of_one["upload"].as_str().unwrap();
    assert_eq!(done(&cluster, &["uploads", "abort", "-n", "abc", "--all"]).len(), 3);
    assert_eq!(done(&cluster, &["uploads", "abort", "abc", id]), ["abort cairn://abc/one"]);
    assert_eq!(run(&cluster, &["uploads", "abort", "abc", id]).0, Some(5));
    assert_eq!(done(&cluster, &["uploads", "abort", "abc", "--older", "1h"]), [""; 0]);
    assert_eq!(done(&cluster, &["uploads", "abort", "abc", "--all"]).len(), 2);
    assert_eq!(done(&cluster, &["uploads", "ls", "abc"]), [""; 0]);
    cluster.wipe().unwrap();
}

#[test]
fn a_signed_url_fetches_and_stores_one_file_without_a_key() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    write(folder.join("f"), 3, 100_000);
    cluster.cli_json(&["mb", "abc"]).unwrap();
    let sign = |key: &str, more: &[&str]| {
        let arguments = [&["presign", "--s3-endpoint", &cluster.s3, key], more].concat();
        cluster.cli_json(&arguments).unwrap()[0]["url"].as_str().unwrap().to_owned()
    };
    let curl = |arguments: &[&str]| {
        Command::new("curl").args(["-q", "-sS", "-w", "%{http_code}"]).args(arguments).output().unwrap()
    };
    for key in ["plain", "odd ü+&=?#%41", "up/../and/./down", "a//b"] {
        let address = format!("cairn://abc/{key}");
        let put = curl(&["--path-as-is", "-T", text(&folder.join("f")), &sign(&address, &["-X", "put"])]);
        assert_eq!(String::from_utf8_lossy(&put.stdout), "200", "{key}: {put:?}");
        let out = folder.join("out");
        let got = curl(&["--path-as-is", "-o", text(&out), &sign(&address, &[])]);
        assert_eq!(String::from_utf8_lossy(&got.stdout), "200", "{key}");
        assert_eq!(std::fs::read(&out).unwrap(), TestBody { seed: 3, length: 100_000 }.bytes());
        assert_eq!(done(&cluster, &["stat", &address]), [format!("stat {address}")], "the key is another one");
    }
    let other = sign("cairn://abc/plain", &[]).replace("/abc/plain?", "/abc/a%2F%2Fb?");
    assert_eq!(String::from_utf8_lossy(&curl(&["-o", "/dev/null", &other]).stdout), "403");
    assert_eq!(run(&cluster, &["presign", "--s3-endpoint", &cluster.s3, "abc/f", "-e", "8d"]).0, Some(2));
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

/// Stores small files below `a/`, many at a time.
async fn store_many(client: &Client, count: usize) {
    let one = |n| async move {
        let path = FilePath::new("abc", format!("a/{n:05}")).unwrap();
        client.put(&path, &b"x"[..], PutOptions::default()).await.unwrap()
    };
    assert_eq!(stream::iter(0..count).map(one).buffer_unordered(64).count().await, count);
}

/// How many files there are below `a/` and elsewhere, at one moment.
async fn on_both_sides(client: &Client) -> (usize, usize) {
    let (bucket, prefix) = (BucketName::new("abc").unwrap(), String::new());
    let request = ListRequest { bucket, prefix, delimiter: None, after: ListAfter::Start, limit: 1000, at: None };
    let files = client.list(request).await.unwrap().files;
    let in_a = files.iter().filter(|file| file.key.as_str().starts_with("a/")).count();
    (in_a, files.len() - in_a)
}

#[test]
fn a_folder_that_is_moved_is_seen_where_it_was_or_where_it_goes_and_never_in_part() {
    const FILES: usize = 900;
    let cluster = one_node();
    cluster.cli_json(&["mb", "abc"]).unwrap();
    block_on(async {
        store_many(&cluster.client().await?, FILES).await;
        Ok(())
    })
    .unwrap();
    let is_over = AtomicBool::new(false);
    let look = || {
        block_on(async {
            let (client, mut seen) = (cluster.client().await?, BTreeSet::new());
            while !is_over.load(Ordering::Relaxed) {
                seen.insert(on_both_sides(&client).await);
            }
            Ok(seen)
        })
    };
    let seen = std::thread::scope(|scope| {
        let looking = scope.spawn(look);
        let moves = ["a", "b", "a", "b", "a"].windows(2).map(|ends| {
            let [from, to] = [ends[0], ends[1]].map(|end| format!("cairn://abc/{end}/"));
            run(&cluster, &["mv", "-r", &from, &to])
        });
        let moves: Vec<_> = moves.collect();
        is_over.store(true, Ordering::Relaxed);
        for (code, lines) in moves {
            assert_eq!((code, lines.len()), (Some(0), FILES + 1), "{:?}", lines.last());
            assert!(lines[0]["etag"].is_string() && lines[0]["version"].is_u64() && lines[0]["size"] == 1);
        }
        looking.join().unwrap().unwrap()
    });
    assert_eq!(seen, BTreeSet::from([(0, FILES), (FILES, 0)]));
    // One change, so it is taken back as one.
    cluster.cli_json(&["undo", "abc"]).unwrap();
    assert_eq!(block_on(async { Ok(on_both_sides(&cluster.client().await?).await) }).unwrap(), (0, FILES));
    cluster.wipe().unwrap();
}

#[test]
fn a_move_that_is_refused_moves_nothing_of_its_thousand_files_and_goes_on_when_it_is_repeated() {
    let cluster = one_node();
    cluster.cli_json(&["mb", "abc"]).unwrap();
    let sides = || {
        block_on(async {
            let client = cluster.client().await?;
            let info = client.bucket(&BucketName::new("abc")?).await?;
            let below_a = client.list(ListRequest {
                bucket: BucketName::new("abc")?,
                prefix: "a/".to_owned(),
                delimiter: None,
                after: ListAfter::Start,
                limit: 1000,
                at: None,
            });
            Ok((below_a.await?.files.len(), info.usage.files))
        })
        .unwrap()
    };
    block_on(async {
        store_many(&cluster.client().await?, 1_100).await;
        Ok(())
    })
    .unwrap();
    cluster.cli_json(&["cp", "cairn://abc/a/01050", "cairn://abc/b/01050"]).unwrap();
    cluster.cli_json(&["cp", "cairn://abc/a/00001", "cairn://abc/c/00001"]).unwrap();
    let to = |folder: &'static str| ["mv", "-r", "--no-clobber", "cairn://abc/a/", folder];
    // The first thousand, of which one is in the way: the code is its own.
    let (code, lines) = run(&cluster, &to("cairn://abc/c/"));
    assert_eq!((code, lines.len(), sides()), (Some(6), 1, (1000, 1_102)), "{lines:?}");
    // The next hundred.
    let (code, lines) = run(&cluster, &to("cairn://abc/b/"));
    assert_eq!((code, lines.len(), sides()), (Some(8), 1_001, (100, 1_102)), "{:?}", lines.last());
    cluster.cli_json(&["rm", "cairn://abc/b/01050"]).unwrap();
    assert_eq!(done(&cluster, &to("cairn://abc/b/")).len(), 100);
    assert_eq!(sides(), (0, 1_101));
    // A folder whose files would take the places of others that are still to be moved.
    for name in ["x/y/f", "x/y/y/f"] {
        cluster.cli_json(&["cp", "cairn://abc/c/00001", &format!("cairn://abc/{name}")]).unwrap();
    }
    assert_eq!(run(&cluster, &["mv", "-r", "cairn://abc/x/y/", "cairn://abc/x/"]).0, Some(2));
    assert_eq!(done(&cluster, &["ls", "-r", "cairn://abc/x/"]).len(), 2);
    cluster.wipe().unwrap();
}

/// Stores small files whose bytes are their keys. A key that ends with a slash is the mark of a folder, which has none.
fn store(cluster: &Cluster, bucket: &str, keys: &[&str]) {
    block_on(async {
        let client = cluster.client().await?;
        for key in keys {
            let bytes = if key.ends_with('/') { Vec::new() } else { key.as_bytes().to_vec() };
            client.put(&FilePath::new(bucket, *key)?, std::io::Cursor::new(bytes), PutOptions::default()).await?;
        }
        client.close().await;
        Ok(())
    })
    .unwrap();
}

/// The keys of a bucket, and what each file there has.
fn stored(cluster: &Cluster, bucket: &str) -> Vec<String> {
    let address = format!("cairn://{bucket}/");
    let lines = cluster.cli_json(&["ls", "-r", &address]).unwrap();
    let paths = lines.iter().filter(|line| line["type"] == "file").map(|line| line["path"].as_str().unwrap());
    let shown = paths.map(|path| {
        let bytes = cluster.cli(&["cat", path]).unwrap().stdout;
        format!("{} {}", &path[address.len()..], String::from_utf8(bytes).unwrap()).trim_end().to_owned()
    });
    shown.collect()
}

#[test]
fn a_file_and_the_mark_of_a_folder_beside_it_stay_two() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    cluster.cli_json(&["mb", "abc", "xyz"]).unwrap();
    let keys = ["a", "a/", "a/child"];
    store(&cluster, "abc", &keys);
    let moved = |name: &str| vec![format!("{name} a"), format!("{name}/"), format!("{name}/child a/child")];

    cluster.cli_json(&["cp", "-r", "cairn://abc/a", "cairn://xyz/copy"]).unwrap();
    assert_eq!(stored(&cluster, "xyz"), moved("copy"));
    cluster.cli_json(&["mv", "-r", "cairn://xyz/copy", "cairn://xyz/b"]).unwrap();
    assert_eq!(stored(&cluster, "xyz"), moved("b"));
    cluster.cli_json(&["mv", "-r", "cairn://xyz/b", "cairn://abc/c"]).unwrap();
    assert_eq!((stored(&cluster, "xyz"), stored(&cluster, "abc").split_off(3)), (vec![], moved("c")));

    // On a disk the two have one name: the file comes, and what cannot come is told.
    let (code, _) = run(&cluster, &["verify", "-r", "cairn://abc/a"]);
    assert_eq!(code, Some(0));
    std::fs::write(folder.join("a"), "a").unwrap();
    let (code, lines) =
        run(&cluster, &["verify", "-r", "--exclude", "child", "cairn://abc/a", text(&folder.join("a"))]);
    assert_eq!(code, Some(0), "{lines:?}");
    cluster.cli_json(&["rm", "cairn://abc/a"]).unwrap();
    cluster.cli_json(&["get", "-r", "cairn://abc/a", text(&folder.join("out"))]).unwrap();
    assert_eq!(files(&folder.join("out")), ["child"]);

    // What a removal took comes back, the mark too.
    cluster.cli_json(&["rm", "-r", "cairn://abc/c"]).unwrap();
    assert_eq!(stored(&cluster, "abc"), ["a/", "a/child a/child"]);
    cluster.cli_json(&["undo", "cairn://abc/c"]).unwrap();
    assert_eq!(stored(&cluster, "abc").split_off(2), moved("c"));
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn the_mark_of_a_folder_goes_where_its_folder_goes_and_is_compared_if_it_has_bytes() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    cluster.cli_json(&["mb", "abc", "xyz"]).unwrap();
    store(&cluster, "abc", &["foo/", "foo/a", "foo/b"]);
    // A bucket needs no mark.
    cluster.cli_json(&["cp", "-r", "cairn://abc/foo/", "cairn://xyz/"]).unwrap();
    assert_eq!(stored(&cluster, "xyz"), ["a foo/a", "b foo/b"]);
    cluster.cli_json(&["mv", "-r", "cairn://abc/foo/", "cairn://abc/"]).unwrap();
    assert_eq!(stored(&cluster, "abc"), ["a foo/a", "b foo/b"]);
    store(&cluster, "xyz", &["foo/"]);
    cluster.cli_json(&["mv", "-r", "cairn://xyz/foo/", "cairn://abc"]).unwrap();
    assert_eq!((stored(&cluster, "xyz").len(), stored(&cluster, "abc").len()), (2, 2));

    let bytes = folder.join("bytes");
    std::fs::write(&bytes, "of a mark").unwrap();
    cluster.cli_json(&["put", text(&bytes), "cairn://abc/m/here"]).unwrap();
    cluster.cli_json(&["cp", "cairn://abc/m/here", "cairn://abc/marked"]).unwrap();
    block_on(async {
        let client = cluster.client().await?;
        client.put(&FilePath::new("abc", "m/")?, &b"of a mark"[..], PutOptions::default()).await?;
        client.close().await;
        Ok(())
    })
    .unwrap();
    let (code, differences) = run(&cluster, &["diff", "cairn://abc/m/", "cairn://xyz/m/"]);
    assert_eq!((code, &differences[0]["one"]), (Some(1), &"cairn://abc/m/".into()), "{differences:?}");
    cluster.cli_json(&["sync", "cairn://abc/m/", "cairn://xyz/m/"]).unwrap();
    assert_eq!(stored(&cluster, "xyz")[2..], ["m/ of a mark", "m/here of a mark"]);
    assert_eq!(run(&cluster, &["diff", "cairn://abc/m/", "cairn://xyz/m/"]).0, Some(0));
    // No path can have them, and that is told.
    assert_eq!(run(&cluster, &["sync", "cairn://abc/m/", text(&folder.join("out"))]).0, Some(8));
    let refused = cluster.cli(&["mv", "-r", "cairn://abc/m/", "cairn://abc/"]).unwrap();
    let told = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(refused.status.code() == Some(7) && told.contains("cairn://abc/NAME"), "{told}");
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn of_a_file_and_a_folder_of_one_name_the_file_comes_and_the_rest_is_told() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    cluster.cli_json(&["mb", "abc"]).unwrap();
    store(&cluster, "abc", &["d/foo", "d/foo-bar", "d/foo.txt", "d/foo/", "d/foo/child", "d/foo/e/f", "d/z"]);
    for verb in ["get", "sync"] {
        for n in 0..5 {
            let out = folder.join(format!("{verb}-{n}"));
            let recursive = if verb == "get" { vec!["get", "-r"] } else { vec!["sync"] };
            let output = cluster.cli(&[&recursive[..], &["cairn://abc/d/", text(&out)]].concat()).unwrap();
            let told = String::from_utf8_lossy(&output.stderr).into_owned();
            assert_eq!(output.status.code(), Some(8), "{told}");
            for refused in ["abc/d/foo/child", "abc/d/foo/e/f"] {
                assert!(told.lines().any(|line| line.contains(refused) && line.contains("is a file")), "{told}");
            }
            assert_eq!(files(&out), ["foo", "foo-bar", "foo.txt", "z"]);
        }
    }
    let out = folder.join("one");
    assert_eq!(run(&cluster, &["get", "-r", "cairn://abc/d/foo", text(&out)]).0, Some(8));
    assert_eq!(std::fs::read(&out).unwrap(), b"d/foo");
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn two_files_that_would_get_one_name_are_refused_before_anything_is_changed() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    cluster.cli_json(&["mb", "abc", "xyz"]).unwrap();
    store(&cluster, "abc", &["a", "a/a", "a/f", "b/f", "b/z"]);
    let before = stored(&cluster, "abc");
    for name in ["x/f", "x/e", "y/f"] {
        write(folder.join(name), 1, 5);
    }
    let at = |name: &str| folder.join(name).to_str().unwrap().to_owned();
    let out = at("out/");
    std::fs::create_dir(&out).unwrap();
    let (x, y) = (at("x/"), at("y/"));
    let refused: [&[&str]; 9] = [
        &["cp", "cairn://abc/a/f", "cairn://abc/b/f", "cairn://xyz/"],
        &["mv", "cairn://abc/a/f", "cairn://abc/b/f", "cairn://xyz/"],
        &["mv", "-r", "cairn://abc/a/", "cairn://abc/b/", "cairn://abc/c/"],
        &["cp", "cairn://abc/b/*", "cairn://abc/a/f", "cairn://xyz/"],
        // A bucket takes a file by its own name, and what is in a folder without the folder's.
        &["mv", "-r", "cairn://abc/a", "cairn://xyz"],
        &["get", "cairn://abc/a/f", "cairn://abc/b/f", &out],
        &["get", "-r", "cairn://abc/a/", "cairn://abc/b/", &out],
        &["get", "-r", "cairn://abc/a", out.trim_end_matches('/')],
        &["put", "-r", &x, &y, "cairn://xyz/"],
    ];
    for arguments in refused {
        let output = cluster.cli(arguments).unwrap();
        let told = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.code() == Some(2) && told.contains("would both become"), "{arguments:?}: {told}");
    }
    assert_eq!(
        (stored(&cluster, "abc"), stored(&cluster, "xyz"), files(&folder.join("out"))),
        (before, vec![], vec![])
    );
    cluster.cli_json(&["cp", "-r", "cairn://abc/a/f", "cairn://abc/b", "cairn://xyz/"]).unwrap();
    assert_eq!(stored(&cluster, "xyz"), ["b/f b/f", "b/z b/z", "f a/f"]);
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn what_is_filtered_out_fails_no_sync_and_a_name_means_the_folder_too() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    for name in ["keep", ".ssh/id", "app/node_modules/x/f", "run/f"] {
        write(folder.join("in").join(name), 1, 5);
    }
    for name in ["dead", "run/lock"] {
        std::os::unix::fs::symlink("/nowhere/at/all", folder.join("in").join(name)).unwrap();
    }
    std::os::unix::fs::symlink("..", folder.join("in/run/loop")).unwrap();
    let input = text(&folder.join("in")).to_owned();
    cluster.cli_json(&["mb", "abc"]).unwrap();
    store(&cluster, "abc", &["p/gone", "p/.ssh/old"]);
    let without = ["--exclude", "dead", "--exclude", "run", "--exclude", ".ssh", "--exclude", "node_modules/"];
    let sync = [&["sync", "--delete"], &without[..], &[input.as_str(), "cairn://abc/p"]].concat();
    cluster.cli_json(&sync).unwrap();
    assert_eq!(done(&cluster, &["ls", "-r", "abc"]), ["file cairn://abc/p/.ssh/old", "file cairn://abc/p/keep"]);
    cluster.cli_json(&["put", "-r", "--include", "k*", &input, "cairn://abc/q"]).unwrap();
    assert_eq!(done(&cluster, &["ls", "-r", "abc/q"]), ["file cairn://abc/q/keep"]);
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn what_cannot_be_read_is_kept_and_the_rest_is_removed() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    write(folder.join("in/f"), 1, 5);
    std::os::unix::fs::symlink("/nowhere/at/all", folder.join("in/a")).unwrap();
    cluster.cli_json(&["mb", "abc"]).unwrap();
    store(&cluster, "abc", &["a", "a/b", "a-b", "f", "z"]);
    let (code, lines) = run(&cluster, &["sync", "--delete", text(&folder.join("in")), "cairn://abc"]);
    assert_eq!(code, Some(8), "{lines:?}");
    let left: Vec<String> = done(&cluster, &["ls", "-r", "abc"]);
    assert_eq!(left, ["file cairn://abc/a", "file cairn://abc/a/b", "file cairn://abc/f"]);
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn a_file_becomes_a_folder_and_a_folder_a_file_on_both_sides() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    let (input, output) = (folder.join("in"), folder.join("out"));
    cluster.cli_json(&["mb", "abc"]).unwrap();
    let brought = |name: &str| {
        write(input.join(name), 1, 5);
        cluster.cli_json(&["sync", "--delete", text(&input), "cairn://abc/p"]).unwrap();
        cluster.cli_json(&["sync", "--delete", "cairn://abc/p", text(&output)]).unwrap();
        assert_eq!((files(&input), files(&output)), (vec![name.to_owned()], vec![name.to_owned()]));
        std::fs::remove_dir_all(&input).unwrap();
    };
    for name in ["name", "name/in", "name/in/deep", "name"] {
        brought(name);
    }
    // Nothing goes that nobody said may go.
    write(input.join("name/in"), 1, 5);
    cluster.cli_json(&["sync", "--delete", text(&input), "cairn://abc/p"]).unwrap();
    assert_eq!(run(&cluster, &["sync", "cairn://abc/p", text(&output)]).0, Some(6));
    assert_eq!(files(&output), ["name"]);
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn modes_times_and_empty_folders_come_back_and_a_replaced_file_keeps_its_mode() {
    use std::os::unix::fs::PermissionsExt as _;
    use std::time::{Duration, UNIX_EPOCH};
    let cluster = one_node();
    let folder = new_folder().unwrap();
    let (input, output) = (folder.join("in"), folder.join("out"));
    let mode = |path: PathBuf| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
    let moon = UNIX_EPOCH - Duration::new(14_182_940, 500_000_000);
    std::fs::create_dir_all(input.join("empty/deep")).unwrap();
    for (name, mode) in [("key", 0o600), ("hook", 0o700)] {
        write(input.join(name), 1, 5);
        std::fs::set_permissions(input.join(name), std::fs::Permissions::from_mode(mode)).unwrap();
    }
    std::fs::File::options().write(true).open(input.join("key")).unwrap().set_modified(moon).unwrap();
    cluster.cli_json(&["mb", "abc"]).unwrap();
    cluster.cli_json(&["put", "-r", text(&input), "cairn://abc/p"]).unwrap();
    cluster.cli_json(&["get", "-r", "cairn://abc/p", text(&output)]).unwrap();
    assert!(output.join("empty/deep").is_dir());
    assert_eq!((mode(output.join("key")), mode(output.join("hook"))), (0o600, 0o700));
    assert_eq!(std::fs::metadata(output.join("key")).unwrap().modified().unwrap(), moon);
    assert_eq!(run(&cluster, &["diff", text(&output), "cairn://abc/p"]).0, Some(0));

    std::fs::set_permissions(output.join("hook"), std::fs::Permissions::from_mode(0o740)).unwrap();
    store(&cluster, "abc", &["p/key", "p/hook"]);
    std::fs::remove_dir(output.join("empty/deep")).unwrap();
    cluster.cli_json(&["sync", "cairn://abc/p", text(&output)]).unwrap();
    assert_eq!(std::fs::read(output.join("key")).unwrap(), b"p/key");
    assert_eq!((mode(output.join("key")), mode(output.join("hook"))), (0o600, 0o740));
    assert!(output.join("empty/deep").is_dir());
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn a_mistyped_source_fails_in_every_verb() {
    let cluster = one_node();
    let folder = new_folder().unwrap();
    cluster.cli_json(&["mb", "abc", "xyz"]).unwrap();
    store(&cluster, "abc", &["a/f"]);
    let (local, missing) = (text(&folder).to_owned(), text(&folder.join("typo")).to_owned());
    let typo = "cairn://abc/typo";
    let commands: [&[&str]; 22] = [
        &["ls", typo],
        &["stat", typo],
        &["get", typo, &local],
        &["get", "-r", typo, &local],
        &["put", &missing, "cairn://abc/"],
        &["put", "-r", &missing, "cairn://abc/"],
        &["cat", typo],
        &["head", typo],
        &["cp", typo, "cairn://xyz/"],
        &["cp", "-r", typo, "cairn://xyz/"],
        &["mv", typo, "cairn://xyz/"],
        &["mv", "-r", typo, "cairn://abc/x"],
        &["rm", typo],
        &["rm", "-r", typo],
        &["sync", typo, &local],
        &["sync", "--delete", typo, "cairn://xyz"],
        &["sync", &missing, "cairn://xyz"],
        &["verify", "-r", typo],
        &["find", typo],
        &["du", typo],
        &["log", typo],
        &["where", typo],
    ];
    for arguments in commands {
        assert_eq!(run(&cluster, arguments).0, Some(5), "{arguments:?}");
    }
    assert_eq!(run(&cluster, &["diff", typo, "cairn://abc/typo2"]).0, Some(5));
    assert_eq!(run(&cluster, &["restore", "-r", "--at", "1s", typo]).0, Some(5));
    std::fs::remove_dir_all(folder).unwrap();
    cluster.wipe().unwrap();
}

#[test]
fn an_exact_name_wins_over_a_pattern() {
    let cluster = one_node();
    let folder = cluster.folder().join("in");
    let others = ["Album 2/b.mp3", "Liv.mp3", "Whoa.mp3", "Why!/d"];
    let meant = [
        ("Album [2020]/*.mp3", "Album [2020]/a.mp3"),
        ("Who?.mp3", "Who?.mp3"),
        ("Why?/*", "Why?/c"),
        ("[Live]*", "[Live] e"),
    ];
    for name in meant.iter().map(|(_, name)| name).chain(&others) {
        write(folder.join(name), 1, 10);
    }
    cluster.cli_json(&["mb", "abc"]).unwrap();
    cluster.cli_json(&["put", "-r", &format!("{}/", text(&folder)), "cairn://abc/"]).unwrap();
    for (given, name) in meant {
        assert_eq!(done(&cluster, &["rm", &format!("abc/{given}")]), [format!("rm cairn://abc/{name}")]);
    }
    assert_eq!(done(&cluster, &["ls", "-r", "abc"]), others.map(|name| format!("file cairn://abc/{name}")));
    cluster.wipe().unwrap();
}
