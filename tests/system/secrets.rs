//! What servers do to keep the secrets that they hold: in their memory, and in the files of their folder.

use cairn_tests::cluster::{Cluster, Plan, Shape};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;

#[test]
fn a_server_leaves_no_core_dump_and_does_not_start_with_secrets_that_others_may_read() {
    let cluster = Cluster::start(Plan { replicas: Some(1), ..Plan::new(Shape::Nodes(1)) }).unwrap();
    let node = cluster.processes().unwrap().remove(0);
    let limits = std::fs::read_to_string(format!("/proc/{}/limits", node.pid.unwrap())).unwrap();
    let core = limits.lines().find(|line| line.starts_with("Max core file size")).unwrap();
    assert_eq!(core.split_whitespace().skip(4).collect::<Vec<_>>(), ["0", "0", "bytes"]);

    cluster.kill(&node.name, "TERM").unwrap();
    let secret = cluster.folder().join(&node.name).join("node.json");
    std::fs::set_permissions(&secret, Permissions::from_mode(0o644)).unwrap();
    assert!(!cluster.comes_up_within(&node.name, 60).unwrap());
    let log = std::fs::read_to_string(cluster.folder().join(&node.name).join("log")).unwrap();
    assert!(log.contains(&format!("chmod 600 {}", secret.display())), "{log}");
    std::fs::set_permissions(&secret, Permissions::from_mode(0o600)).unwrap();
    cluster.start_process(&node.name).unwrap();
    cluster.wipe().unwrap();
}
