//! `cairn bench` against real servers: that it finds nothing wrong with them, tells what it did, and cleans up.

use cairn_tests::cluster::{Cluster, Plan, Shape};
use serde_json::Value;

#[test]
fn a_run_compares_what_it_reads_and_leaves_nothing() {
    let cluster = Cluster::start(Plan { replicas: Some(1), ..Plan::new(Shape::Nodes(1)) }).unwrap();
    let endpoint = ["--s3-endpoint", &cluster.s3];
    let load = ["--phases", "put,get,delete", "--size", "70K", "-c", "4", "--verify", "load"];
    for target in ["s3", "direct"] {
        let lines = cluster.cli_json(&[&endpoint[..], &["bench", "--target", target], &load].concat()).unwrap();
        let phases: Vec<&Value> = lines.iter().filter(|line| line["type"] == "bench").collect();
        assert_eq!(phases.iter().map(|phase| &phase["phase"]).collect::<Vec<_>>(), ["put", "get", "delete"]);
        for phase in &phases {
            let [operations, bytes, errors] =
                ["operations", "bytes", "errors"].map(|name| phase[name].as_u64().unwrap());
            let moved = if phase["phase"] == "delete" { 0 } else { 70 << 10 };
            assert!(errors == 0 && operations > 0 && bytes == operations * moved, "{phase}");
            assert!(phase["target"] == target && phase["p50_ms"].as_f64() <= phase["max_ms"].as_f64(), "{phase}");
        }
        assert!(phases[0]["prefix"].as_str().unwrap().starts_with("bench-"));
        assert_eq!(phases[0]["objects"], phases[2]["operations"], "all that were stored are removed");
        assert_eq!(cluster.cli_json(&["du", "load"]).unwrap()[0]["files"], 0, "objects were left");
    }
    let empty = ["bench", "--phases", "put", "--size", "0", "--count", "4", "load"];
    let lines = cluster.cli_json(&[&endpoint[..], &empty].concat()).unwrap();
    assert!(lines.iter().any(|line| line["phase"] == "put" && line["errors"] == 0), "{lines:?}");
    cluster.wipe().unwrap();
}

#[test]
fn a_run_names_its_prefix_and_the_options_that_have_no_effect() {
    let cluster = crate::trees::one_node();
    let options = ["--phases", "get", "--time", "1s", "--limit-rate", "1M", "--prefix", "mine"];
    let output =
        cluster.cli(&[&["--s3-endpoint", cluster.s3.as_str(), "bench", "load"][..], &options].concat()).unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    let is_told = ["load/mine/", "--limit-rate", "--time", "--phases"].iter().all(|word| said.contains(word));
    assert!(output.status.success() && is_told, "{said}");
    let refused = cluster.cli(&["--s3-endpoint", cluster.s3.as_str(), "bench", "b1"]).unwrap();
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(refused.status.code() == Some(2) && !said.contains("--s3-endpoint"), "{said}");
    let key = cluster.folder().join("reader.key");
    let key = key.to_str().unwrap();
    cluster.cli_json(&["admin", "key", "create", "reader", "--grant", "load=read", "--out", key]).unwrap();
    let denied = cluster.cli(&["--key-file", key, "--s3-endpoint", cluster.s3.as_str(), "bench", "other"]).unwrap();
    assert_eq!(denied.status.code(), Some(4), "{denied:?}");
    cluster.wipe().unwrap();
}
