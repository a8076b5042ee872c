//! Uploads that are in progress while nodes restart.

use cairn_common::limits::WINDOW_REPLACE_MS;
use cairn_tests::cluster::{Cluster, Plan, Shape};
use cairn_tests::content::TestBody;
use cairn_tests::suites::codes;
use std::io::Write as _;
use std::process::{Command, Stdio};
use std::time::Duration;

fn restart(cluster: &Cluster, names: &[&str]) {
    for name in names {
        cluster.kill(name, "TERM").unwrap();
        cluster.start_process(name).unwrap();
    }
}

fn survives_a_rolling_restart(plan: Plan) {
    let cluster = Cluster::start(plan).unwrap();
    cluster.cli_json(&["mb", "long"]).unwrap();
    let bytes = TestBody { seed: 1, length: 14 << 20 }.bytes();
    let (user, url) = (format!("{}:{}", cluster.key.0, cluster.key.1), format!("{}/v1/objects/long/a", cluster.api));
    let mut upload = Command::new("curl");
    upload.args(["-q", "-fsS", "-u", &user, "-T", "-", "-o", "/dev/null", &url]);
    let mut upload = upload.stdin(Stdio::piped()).spawn().unwrap();
    let mut body = upload.stdin.take().unwrap();
    let (first, rest) = bytes.split_at(9 << 20);
    body.write_all(first).unwrap();
    std::thread::sleep(Duration::from_millis(WINDOW_REPLACE_MS + 5_000));
    assert!(cluster.counted("cairn_chunk_bytes_put_total").unwrap() >= 8 << 20);
    restart(&cluster, &["node-2", "node-3"]);
    body.write_all(rest).unwrap();
    drop(body);
    assert!(upload.wait().unwrap().success());
    assert!(cluster.fetch_from("long", "a").unwrap() == bytes);
    cluster.wipe().unwrap();
}

#[test]
fn an_upload_of_replicas_survives_a_rolling_restart() {
    survives_a_rolling_restart(Plan { replicas: Some(3), ..Plan::new(Shape::Nodes(3)) });
}

#[test]
fn an_upload_of_stripes_survives_a_rolling_restart() {
    survives_a_rolling_restart(codes::plan(3, 2));
}

/// The command line with a key that may not ask by hash, directly and through one address. Another upload has sent the same chunks meanwhile.
fn a_narrow_key_shows_its_receipts(plan: Plan) {
    let cluster = Cluster::start(plan).unwrap();
    cluster.cli_json(&["mb", "long"]).unwrap();
    let key = cluster.folder().join("narrow.key");
    let key = key.to_str().unwrap();
    cluster.cli_json(&["admin", "key", "create", "narrow", "--grant", "long=write", "--out", key]).unwrap();
    let begin = |name: &str, is_relayed: bool, bytes: &[u8]| {
        let direct = if is_relayed { "never" } else { "always" };
        let to = format!("cairn://long/{name}");
        let mut put = cluster.cli_command(&["--key-file", key, "--direct", direct, "put", "-", &to]);
        put.envs(is_relayed.then_some(("CAIRN_CLUSTER_THROUGH", &cluster.api)));
        let mut put = put.stdin(Stdio::piped()).spawn().unwrap();
        put.stdin.as_mut().unwrap().write_all(bytes).unwrap();
        put
    };
    let stored = || cluster.counted("cairn_chunk_bytes_put_total").unwrap();
    let uploads = [("direct", false), ("relayed", true)].map(|(name, is_relayed)| {
        let (bytes, before) = (TestBody { seed: is_relayed.into(), length: 14 << 20 }.bytes(), stored());
        let put = begin(name, is_relayed, &bytes[..13 << 20]);
        assert!(crate::resume::soon(|| stored() >= before + (8 << 20)), "{name} stores no chunks");
        let before = stored();
        let mut other = begin("other", false, &bytes[..13 << 20]);
        assert!(crate::resume::soon(|| stored() >= before + (8 << 20)), "the other stores no chunks");
        other.kill().unwrap();
        other.wait().unwrap();
        (name, put, bytes)
    });
    // All: for a while, a new cluster still accepts the quorum of its first node alone.
    restart(&cluster, &["node-1", "node-2", "node-3"]);
    for (name, mut put, bytes) in uploads {
        put.stdin.as_mut().unwrap().write_all(&bytes[13 << 20..]).unwrap();
        assert!(put.wait().unwrap().success(), "{name}");
        assert!(cluster.fetch_from("long", name).unwrap() == bytes);
    }
    cluster.wipe().unwrap();
}

#[test]
fn a_narrow_key_shows_its_receipts_for_replicas() {
    a_narrow_key_shows_its_receipts(Plan { replicas: Some(3), ..Plan::new(Shape::Nodes(3)) });
}

#[test]
fn a_narrow_key_shows_its_receipts_for_stripes() {
    a_narrow_key_shows_its_receipts(codes::plan(3, 2));
}

#[test]
fn a_relayed_upload_waits_for_its_only_gateway() {
    let cluster = Cluster::start(Plan { replicas: Some(1), ..Plan::new(Shape::Nodes(1)) }).unwrap();
    cluster.cli_json(&["mb", "long"]).unwrap();
    let bytes = TestBody { seed: 1, length: 14 << 20 }.bytes();
    let mut put = cluster.cli_command(&["--direct", "never", "put", "-", "cairn://long/a"]);
    let mut put = put.env("CAIRN_CLUSTER_THROUGH", &cluster.api).stdin(Stdio::piped()).spawn().unwrap();
    let mut body = put.stdin.take().unwrap();
    body.write_all(&bytes[..13 << 20]).unwrap();
    assert!(crate::resume::soon(|| cluster.counted("cairn_chunk_bytes_put_total").unwrap() >= 4 << 20));
    cluster.kill("node-1", "KILL").unwrap();
    std::thread::scope(|scope| {
        let rest = &bytes[13 << 20..];
        scope.spawn(move || body.write_all(rest).unwrap());
        // The question for a chunk and its write each have their own patience.
        std::thread::sleep(Duration::from_secs(24));
        cluster.start_process("node-1").unwrap();
    });
    assert!(put.wait().unwrap().success());
    assert!(cluster.fetch_from("long", "a").unwrap() == bytes);
    cluster.wipe().unwrap();
}
