//! A client whose line is slow, and that reaches the chunkservers directly.

use cairn_tests::cluster::{Cluster, Plan, Shape};
use cairn_tests::content::TestBody;

const LENGTH: u64 = 8_000_000;

/// `stored`: bytes that the cluster keeps for each of a file.
fn each_byte_crosses_the_line_once(code: Option<&str>, stored: f64) {
    // More nodes than a chunk needs, so that there is one to hand off to.
    let plan = Plan { replicas: Some(3), disks: 2, netns: true, ..Plan::new(Shape::Nodes(5)) };
    let cluster = Cluster::start(plan).unwrap();
    let (source, copy) = (cluster.folder().join("source"), cluster.folder().join("copy"));
    let bytes = TestBody { seed: 1, length: LENGTH }.bytes();
    std::fs::write(&source, &bytes).unwrap();
    if let Some(code) = code {
        cluster.cli_json(&["admin", "code", "set", code]).unwrap();
    }
    cluster.cli_json(&["mb", "slow"]).unwrap();
    cluster.slow_down_uploads("6mbit").unwrap();
    cluster.cli_json(&["put", source.to_str().unwrap(), "cairn://slow/file"]).unwrap();
    let (sent, before) = cluster.client_traffic().unwrap();
    assert!((stored..stored * 1.25).contains(&(sent as f64 / LENGTH as f64)), "{sent} bytes were sent");

    for name in cluster.plan().names() {
        cluster.slow_down(&name, "1500kbit").unwrap();
    }
    cluster.cli_json(&["get", "cairn://slow/file", copy.to_str().unwrap()]).unwrap();
    assert!(std::fs::read(copy).unwrap() == bytes);
    let received = cluster.client_traffic().unwrap().1 - before;
    assert!((received as f64) < LENGTH as f64 * 1.25, "{received} bytes were received");
}

#[test]
fn with_replicas() {
    each_byte_crosses_the_line_once(None, 3.0);
}

#[test]
fn with_a_code() {
    each_byte_crosses_the_line_once(Some("4+2"), 1.5);
}
