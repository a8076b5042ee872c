//! Instructions that a request takes with 9, 100 and 1,000 nodes: times vary by more than the difference that is allowed.
//!
//! A real client and a real master, with imitated chunkservers. The test builds each cluster at full speed, and then runs itself under Valgrind to
//! open it again. That counts the client's thread, on which the master also answers, and the applying of commands.

use super::chunkservers::{FILE_BYTES, client_of, random_body, store_in_both_forms};
use super::many_nodes::{Imitation, grow, membership, settle, with_first_chunk};
use super::{admin, ask, start};
use bytes::Bytes;
use cairn_client::{GetOptions, PutOptions};
use cairn_common::file::Condition;
use cairn_common::ids::Slot;
use cairn_common::name::FilePath;
use cairn_common::ring::KEPT_PLACES;
use cairn_common::version::VersionSelector;
use cairn_common::wire::master::{GetRange, MasterRequest};
use cairn_master::MasterServer;
use futures::TryStreamExt as _;
use std::collections::BTreeMap;
use std::hint::black_box;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::runtime::{Builder, Runtime};

/// Names the cluster's folder, in the process that runs under Valgrind.
const FOLDER: &str = "CAIRN_TEST_COUNTED_FOLDER";
/// Requests of each kind.
const REQUESTS: u16 = 100;
/// How many times as much as with nine nodes a request may cost.
const TOLERATED: f64 = 1.2;
/// The one kind that looks at every node, once for a slot and ring; and its most instructions. Ordering all of 1,000 nodes takes 2.5 million.
const DRAW: &str = "drawing eleven places";
const DRAW_MAX: f64 = 1e6;
/// What stops the masters' writes, once for each change of members.
const NEXT_RING: &str = "the ring without one node";

/// Mean instructions, by the kind of request.
type Costs = BTreeMap<String, f64>;

/// Valgrind counts while this runs, and writes the sum when it ends.
#[inline(never)]
fn with_counting(work: &mut dyn FnMut()) {
    work();
    // Or the call would be a jump.
    black_box(());
}

/// Runs the client and all its tasks on this thread, and reads what Valgrind has counted.
struct Counter {
    runtime: Runtime,
    folder: PathBuf,
    costs: Costs,
}

impl Counter {
    /// `request` gets its number. The first is not counted: it opens a session and fetches tokens.
    fn count(&mut self, kind: &str, request: impl AsyncFn(u16)) {
        let requests = if kind == NEXT_RING { 1 } else { REQUESTS };
        self.runtime.block_on(request(0));
        with_counting(&mut || (1..=requests).for_each(|number| self.runtime.block_on(request(number))));
        let dump = std::fs::read_to_string(self.folder.join(format!("counts.{}", self.costs.len() + 1))).unwrap();
        let total: f64 = dump.lines().find_map(|line| line.strip_prefix("totals: ")).unwrap().parse().unwrap();
        assert!(total > 0.0, "nothing was counted");
        assert!(!kind.starts_with("PUT") || dump.contains("StoreMachine"), "applying was not counted");
        self.costs.insert(kind.to_owned(), total / f64::from(requests));
    }
}

fn count_requests(server: &Arc<MasterServer>, folder: &Path) -> Costs {
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    let client = runtime.block_on(client_of(server, |_| None));
    let mut counter = Counter { runtime, folder: folder.to_owned(), costs: Costs::new() };
    let path_of = |bucket, form, number| FilePath::new(bucket, format!("{form}/{number}")).unwrap();

    for (bucket, form, length) in
        [("photos", "inline", 100), ("copies", "replicas", FILE_BYTES), ("photos", "4+2", FILE_BYTES)]
    {
        let paths = (0..=REQUESTS).map(|number| path_of(bucket, form, number));
        let files = Vec::from_iter(paths.map(|path| (random_body(&path, length), path)));
        counter.count(&format!("PUT, {form}"), async |number| {
            let (body, path) = &files[usize::from(number)];
            let options = PutOptions { length: Some(length as u64), ..PutOptions::default() };
            client.put(path, &body[..], options).await.unwrap();
        });
        counter.count(&format!("GET, {form}"), async |number| {
            let (body, path) = &files[usize::from(number)];
            let file = client.get(path, GetOptions::default()).await.unwrap().into_file().unwrap();
            assert!(file.try_collect::<Vec<Bytes>>().await.unwrap().concat() == *body);
        });
        let (_, stripes) = counter.runtime.block_on(client.locate_stripes(&files[0].1, 0)).unwrap();
        assert_eq!(!stripes.is_empty(), form == "4+2");
    }
    counter.count("opening a file", async |number| {
        let (path, version) = (path_of("copies", "replicas", number), VersionSelector::Current);
        let open = MasterRequest::Open { path, version, condition: Condition::default(), range: GetRange::All };
        ask(server, &admin(), open).await.unwrap();
    });
    let ring = Arc::clone(client.view().ring().unwrap());
    for (kind, count) in [("three owners", 3), (DRAW, KEPT_PLACES)] {
        counter.count(kind, async |number| drop(black_box(Vec::from_iter(ring.owners(Slot(number), count)))));
    }
    let ring = ring.spec();
    counter.count(NEXT_RING, async |_| drop(black_box(ring.followed_by(ring.epoch, ring.members[1..].to_vec()))));
    counter.costs
}

/// The part that runs under Valgrind.
fn count_in(folder: &Path, runtime: &Runtime) {
    let server = runtime.block_on(start(folder));
    let mut nodes = Imitation::all_of(&runtime.block_on(membership(&server)));
    runtime.block_on(settle(&server, &mut nodes));
    let costs = count_requests(&server, folder);
    std::fs::write(folder.join("costs.json"), serde_json::to_vec(&costs).unwrap()).unwrap();
    runtime.block_on(server.stop());
}

async fn build_cluster(folder: &Path, size: usize) {
    let server = start(folder).await;
    let (mut nodes, _) = with_first_chunk(&server).await;
    grow(&server, &mut nodes, size).await;
    store_in_both_forms(&server).await;
    server.stop().await;
}

/// After a failure, `callgrind_annotate --inclusive=yes` explains the files `counts.N` in `folder`.
fn costs_with(size: usize, folder: &Path) -> Costs {
    // With the runtime end all tasks that have the master's files open.
    Runtime::new().unwrap().block_on(build_cluster(folder, size));
    let status = std::process::Command::new("valgrind")
        .args(["--quiet", "--tool=callgrind", "--fair-sched=yes", "--toggle-collect=*StoreMachine as *>::apply"])
        .args(
            ["zero-before", "toggle-collect", "dump-after"]
                .map(|it| format!("--{it}={}::with_counting", module_path!())),
        )
        .arg("--toggle-collect=server::chunkservers::imitated_answer")
        .arg(format!("--callgrind-out-file={}", folder.join("counts").display()))
        .arg(std::env::current_exe().unwrap())
        .args(["--quiet", "--exact", "node_costs::requests_cost_little_more_with_a_thousand_nodes"])
        .env(FOLDER, folder)
        .status();
    assert!(status.expect("Valgrind is installed").success());
    let costs = serde_json::from_slice(&std::fs::read(folder.join("costs.json")).unwrap()).unwrap();
    println!("{size} nodes, in {}: {costs:#?}", folder.display());
    costs
}

#[test]
fn requests_cost_little_more_with_a_thousand_nodes() {
    if std::env::var_os("CAIRN_SHORT").is_some() {
        return eprintln!("left to the full list: it needs Valgrind, and takes minutes");
    }
    if let Some(folder) = std::env::var_os(FOLDER) {
        return count_in(Path::new(&folder), &Runtime::new().unwrap());
    }
    let folder = tempfile::tempdir().unwrap().keep();
    let [(_, with_nine), with_more @ ..] =
        [9, 100, 1000].map(|size| (size, costs_with(size, &folder.join(size.to_string()))));
    for (size, costs) in with_more {
        for (kind, cost) in costs {
            let most = if kind == DRAW { DRAW_MAX } else { TOLERATED * with_nine[&kind] };
            assert!(cost <= most, "{kind} with {size} nodes: {cost:.0} instructions, of {most:.0} allowed");
        }
    }
    std::fs::remove_dir_all(folder).unwrap();
}
