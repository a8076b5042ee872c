//! What a node says of itself to load balancers and to its operator: whether it can serve, that it is stopping, and its log.

use cairn_common::seam::{Clock as _, SystemClock};
use cairn_tests::cluster::{Cluster, Plan, Shape, new_folder};
use cairn_tests::settings::program;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;

/// Longer than a node needs to notice anything.
const SOON: Duration = Duration::from_secs(30);

/// Status and text of an answer on a new connection; 0: there was none.
fn ask(url: &str, path: &str, key: Option<&(String, String)>) -> (u16, String) {
    let authorization =
        key.map_or_else(String::new, |(access, secret)| format!("authorization: Bearer {access}.{secret}\r\n"));
    let request = format!("GET {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n{authorization}\r\n");
    let answer = || {
        let mut stream = TcpStream::connect(url.strip_prefix("http://").unwrap())?;
        stream.set_read_timeout(Some(SOON))?;
        stream.write_all(request.as_bytes())?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).map(|_| answer)
    };
    let answer: String = answer().unwrap_or_default();
    (answer.get(9..12).and_then(|status| status.parse().ok()).unwrap_or(0), answer)
}

/// The time since it was started.
fn stopwatch() -> impl Fn() -> Duration {
    let clock = SystemClock::new();
    let begun = clock.monotonic();
    move || clock.monotonic() - begun
}

/// Waits until something is so.
pub(crate) fn soon(what: &str, mut is_so: impl FnMut() -> bool) {
    let elapsed = stopwatch();
    while !is_so() {
        assert!(elapsed() < SOON, "after {SOON:?}: {what}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Where a process can be asked whether it is ready.
fn doors(cluster: &Cluster, name: &str) -> Vec<(String, &'static str)> {
    let process = cluster.processes().unwrap().into_iter().find(|process| process.name == name).unwrap();
    let paths = [("node", "/readyz"), ("api", "/readyz"), ("s3", "/-/readyz")];
    paths.into_iter().filter_map(|(port, path)| Some((process.addresses.get(port)?.clone(), path))).collect()
}

fn is_ready(doors: &[(String, &str)]) -> bool {
    doors.iter().all(|(url, path)| ask(url, path, None).0 == 200)
}

/// Whether every port says that it is not ready, and why.
fn says(doors: &[(String, &str)], reason: &str) -> bool {
    doors.iter().map(|(url, path)| ask(url, path, None)).all(|(status, text)| status == 503 && text.contains(reason))
}

#[test]
fn a_node_is_ready_while_a_majority_of_masters_answers_it() {
    let cluster = Cluster::start(Plan::new(Shape::Nodes(3))).unwrap();
    let doors = doors(&cluster, "node-1");
    assert!(doors.len() == 3 && is_ready(&doors));
    let (own, others): (Vec<_>, Vec<_>) =
        cluster.processes().unwrap().into_iter().partition(|process| process.name == "node-1");
    cluster.kill_all(&others).unwrap();
    soon("it is ready without a majority", || says(&doors[1..], "majority"));
    // In the order in which they joined, which is either.
    let names = ["Missing: node-", "node-2 (", "node-3 ("];
    soon("its master does not name the others", || names.iter().all(|name| says(&doors[..1], name)));
    assert_eq!(ask(&doors[1].0, "/livez", None).0, 200);
    let doctor = cluster.cli_command(&["doctor"]).env("CAIRN_CLUSTER_THROUGH", &doors[1].0).output().unwrap();
    assert!(String::from_utf8_lossy(&doctor.stdout).contains("cairn doctor --masters"), "{doctor:?}");
    cluster.start_process("node-2").unwrap();
    soon("it is not ready again", || is_ready(&doors));

    // One that waits for the others can be asked as well.
    cluster.kill("node-2", "KILL").unwrap();
    cluster.kill_all(&own).unwrap();
    assert!(!cluster.comes_up_within("node-1", 3).unwrap());
    soon("it does not say that it is starting", || says(&doors[1..], "starting"));
    cluster.start_process("node-3").unwrap();
    soon("it does not start", || is_ready(&doors));
    cluster.wipe().unwrap();
}

#[test]
fn a_new_leader_tells_of_a_node_that_it_never_heard() {
    let cluster = Cluster::start(Plan::new(Shape::Nodes(3))).unwrap();
    let nodes = cluster.cli_json(&["admin", "node", "ls"]).unwrap();
    let leader = nodes.iter().find(|node| node["leader"] == true).unwrap()["name"].as_str().unwrap().to_owned();
    cluster.kill(&leader, "KILL").unwrap();
    let told = || {
        let nodes = cluster.cli_json(&["admin", "node", "ls"]).unwrap_or_default();
        nodes.iter().any(|node| node["name"] == leader.as_str() && node["state"] == "silent")
    };
    soon("a dead node is live", told);
    let status = cluster.cli_json(&["admin", "status"]).unwrap();
    assert!(status.iter().all(|record| record["health"] != "good"), "{status:?}");
    cluster.wipe().unwrap();
}

#[test]
fn gateways_that_were_removed_are_not_ready_and_stopped_ones_are_not_called_live() {
    let shape = Shape::Split { masters: 1, chunkservers: 1, gateways: 2 };
    let cluster = Cluster::start(Plan::new(shape)).unwrap();
    let state = |name: &str| {
        let nodes = cluster.cli_json(&["admin", "node", "ls"]).unwrap();
        nodes.iter().find(|node| node["name"] == name).unwrap()["state"].as_str().unwrap().to_owned()
    };
    let doors = doors(&cluster, "gateway-1");
    assert!(is_ready(&doors));
    cluster.cli_json(&["admin", "node", "rm", "gateway-1"]).unwrap();
    soon("a removed gateway is ready", || says(&doors, "removed"));

    assert_eq!(state("gateway-2"), "live");
    cluster.kill("gateway-2", "TERM").unwrap();
    soon("a stopped gateway is live", || state("gateway-2") == "silent");
    // Nobody has told the master that leads now.
    cluster.kill("master-1", "TERM").unwrap();
    cluster.start_process("master-1").unwrap();
    soon("a stopped gateway is live after a restart of the master", || state("gateway-2") == "silent");
    cluster.start_process("gateway-2").unwrap();
    soon("a gateway that runs is silent", || state("gateway-2") == "live");
    assert_eq!(state("master-1"), "live");
    cluster.wipe().unwrap();
}

fn terminate(cluster: &Cluster) {
    let process = cluster.processes().unwrap().remove(0);
    kill_process(Pid::from_raw(process.pid.unwrap().cast_signed()).unwrap(), Signal::TERM).unwrap();
}

fn is_gone(cluster: &Cluster) -> bool {
    cluster.processes().unwrap()[0].pid.is_none()
}

#[test]
fn a_node_that_stops_says_so_and_serves_until_a_second_signal() {
    // Far longer than the test waits for anything.
    let cluster = Cluster::start(Plan { config: "shutdown-delay = 300\n", ..Plan::new(Shape::Nodes(1)) }).unwrap();
    let doors = doors(&cluster, "node-1");
    assert!(is_ready(&doors));
    terminate(&cluster);
    soon("it does not say that it is stopping", || says(&doors, "stopping"));
    for _ in 0..20 {
        assert_eq!(ask(&cluster.api, "/v1/buckets", Some(&cluster.key)).0, 200);
    }
    terminate(&cluster);
    soon("the second signal does not end it", || is_gone(&cluster));
    cluster.wipe().unwrap();
}

#[test]
fn a_node_that_stops_serves_until_load_balancers_have_noticed() {
    let delay = Duration::from_secs(3);
    let cluster = Cluster::start(Plan { config: "shutdown-delay = 3\n", ..Plan::new(Shape::Nodes(1)) }).unwrap();
    // A node whose readiness nobody asks for ends at once.
    assert!(is_ready(&doors(&cluster, "node-1")));
    let elapsed = stopwatch();
    terminate(&cluster);
    while elapsed() < delay - Duration::from_secs(1) {
        assert_eq!(ask(&cluster.api, "/v1/buckets", Some(&cluster.key)).0, 200);
        std::thread::sleep(Duration::from_millis(100));
    }
    soon("it does not end", || is_gone(&cluster));
    assert!(elapsed() >= delay);
    cluster.wipe().unwrap();
}

/// A server whose standard error is the journal, as far as it can tell, and its standard output another file.
pub(crate) fn start(folder: &Path, options: &[&str]) -> Child {
    let log = File::create(folder.join("log")).unwrap();
    let status = log.metadata().unwrap();
    let mut command = Command::new(program().unwrap());
    command.args(["server", "--name", "one", "--data"]).arg(folder.join("data")).args(options);
    for port in ["--listen", "--s3-listen", "--api-listen"] {
        command.args([port, "127.0.0.1:0"]);
    }
    command.env("JOURNAL_STREAM", format!("{}:{}", status.dev(), status.ino()));
    command.stdout(File::create(folder.join("access")).unwrap()).stderr(log).spawn().unwrap()
}

#[test]
fn the_journal_learns_how_bad_each_line_is_and_requests_are_apart() {
    let folder = new_folder().unwrap();
    let read = |name: &str| std::fs::read_to_string(folder.join(name)).unwrap();
    assert!(!start(&folder, &["--require-data"]).wait().unwrap().success());
    assert!(read("log").lines().all(|line| line.starts_with("<3>")) && read("log").contains("--require-data"));

    for (options, requests) in [(&[][..], 0), (&["--access-log"], 1)] {
        let mut server = start(&folder, options);
        soon("it does not start", || folder.join("data/ready").exists());
        let ready: serde_json::Value = serde_json::from_str(&read("data/ready")).unwrap();
        assert_eq!(ask(ready["api"].as_str().unwrap(), "/v1/buckets", None).0, 401);
        kill_process(Pid::from_child(&server), Signal::INT).unwrap();
        assert!(server.wait().unwrap().success());
        let (log, access) = (read("log"), read("access"));
        assert!(log.contains("<6>") && log.lines().all(|line| line.starts_with('<')), "{log}");
        assert!(!log.contains("/v1/buckets") && !access.contains("<6>"), "{log}{access}");
        assert_eq!(access.lines().filter(|line| line.contains("/v1/buckets")).count(), requests, "{access}");
    }
    std::fs::remove_dir_all(&folder).unwrap();
}
