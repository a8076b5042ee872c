//! Uploads through a gateway that are in progress while the other nodes restart, and outlast their first upload window.

use cairn_common::limits::WINDOW_REPLACE_MS;
use cairn_tests::cluster::{Cluster, Plan, Shape};
use cairn_tests::content::TestBody;
use cairn_tests::suites::codes;
use std::io::Write as _;
use std::process::{Command, Stdio};
use std::time::Duration;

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
    for name in ["node-2", "node-3"] {
        cluster.kill(name, "TERM").unwrap();
        cluster.start_process(name).unwrap();
    }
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
