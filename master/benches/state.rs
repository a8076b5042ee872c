//! What applying commands and answering questions costs, on one thread, without log or network, in memory and in RocksDB.
//!
//! `cargo bench -p cairn-master [-- FILTER]`
//!
//! Commits come as a gateway sends them: in one session, 64 unanswered, 64 to an entry; bodies are random. Applied means decided and
//! written to the store, with the position's digest.

#![allow(clippy::disallowed_methods, reason = "a benchmark measures time")]

use cairn_common::auth::{Mac, Receipt};
use cairn_common::bucket::BucketChange;
use cairn_common::chunk::{ChunkAddress, Chunking};
use cairn_common::file::{Attributes, Condition, S3ETag};
use cairn_common::ids::{BootCount, ClusterId, Domain, KeyId, NodeId, SessionId, Stamp, TenantId, VolumeId, WindowId};
use cairn_common::manifest::{Entry, RootHasher};
use cairn_common::membership::Roles;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::version::VersionSelector;
use cairn_common::wire::command::{
    ChunkReceipts, Command, CommandOutput, CommandResult, CommitFile, Envelope, NewChunks, NewContent, SessionSequence,
};
use cairn_common::wire::master::{Caller, GetRange, ListAfter, ListRequest};
use cairn_master::query::{self, PageLimits};
use cairn_master::state::{Machine, MembershipIndex};
use cairn_master::store::{MemoryStore, MetaStore, MetaView, RocksMemory, RocksStore};
use criterion::{BenchmarkGroup, Criterion, Throughput, measurement::WallTime};
use std::sync::Arc;
use std::time::{Duration, Instant};

const ENTRY: u64 = 64;
/// Files of each kind that are there when questions are asked.
const FILES: u64 = 1000 * ENTRY;

struct Bench {
    store: Box<dyn MetaStore>,
    machine: Machine,
    now: Stamp,
    index: u64,
    session: SessionId,
    window: WindowId,
    sequence: u64,
    servers: Vec<(NodeId, VolumeId, BootCount)>,
}

fn bucket() -> BucketName {
    BucketName::new("bench").expect("a good name")
}

impl Bench {
    /// A cluster of three nodes in three zones, R = 3, and a bucket with so much history, if not as much as any.
    fn new(store: Box<dyn MetaStore>, history_ms: Option<u64>) -> Bench {
        let (session, window) = (SessionId(0), WindowId(0));
        let (machine, now) = (Machine::new(), Stamp::from_ms(1_795_000_000_000));
        let mut bench = Bench { store, machine, now, index: 0, session, window, sequence: 0, servers: Vec::new() };
        bench.one(Command::Init { cluster: ClusterId([1; 16]), replicas: 3, rise: false });
        for n in 1..=3 {
            bench.add_server(n);
        }
        bench.one(Command::CreateBucket { name: bucket(), tenant: TenantId::FIRST, replicas: None, lock: false });
        let change = BucketChange { history_ms, ..BucketChange::default() };
        bench.one(Command::SetBucket { name: bucket(), change });
        let CommandOutput::Session { session, .. } =
            bench.one(Command::OpenSession { ttl_ms: 300_000, owner: Caller::Key("AK".to_owned()) })
        else {
            panic!("no session")
        };
        bench.session = session;
        let envelope = bench.envelope(Command::OpenWindow);
        let Ok(CommandOutput::Window { window, .. }) = bench.entry(&[envelope]).remove(0) else { panic!("no window") };
        bench.window = window;
        bench
    }

    fn add_server(&mut self, n: u64) {
        let join_token = (n > 1).then(|| n.to_string());
        if let Some(id) = join_token.clone() {
            let expires = self.now.plus_ms(1000);
            self.one(Command::CreateJoinToken { id, secret_hash: [0; 32], expires });
        }
        let (zone, address) = (n.to_string(), "http://node".to_owned());
        let roles = Roles { master: true, chunkserver: true, gateway: true };
        let (name, weight) = (n.to_string(), 1);
        let add = Command::AddNode { name, zone: zone.clone(), weight, address: address.clone(), roles, join_token };
        let CommandOutput::Node(node) = self.one(add) else { panic!("no node") };
        let new_disks = vec!["disk".to_owned()];
        let boot = Command::Boot { node, address, weight, zone, volumes: Vec::new(), new_disks };
        let CommandOutput::Boot { boot, new_volumes, .. } = self.one(boot) else { panic!("no boot") };
        self.one(Command::ConfirmBoot { node, boot, volumes: new_volumes.clone() });
        self.servers.push((node, new_volumes[0], boot));
    }

    fn one(&mut self, command: Command) -> CommandOutput {
        self.entry(&[Envelope { session: None, command, judged: None }]).remove(0).expect("nothing here is refused")
    }

    fn envelope(&mut self, command: Command) -> Envelope {
        self.sequence += 1;
        let lowest = self.sequence.saturating_sub(ENTRY).max(1);
        let session = SessionSequence { session: self.session, sequence: self.sequence, lowest };
        Envelope { session: Some(session), command, judged: None }
    }

    fn entry(&mut self, commands: &[Envelope]) -> Vec<CommandResult> {
        let applied = self.machine.apply_entry(&*self.store, self.now.next(1), commands).expect("the store works");
        self.now = applied.stamp;
        self.index += 1;
        let before = self.store.applied().expect("the store works");
        let position = before.after(self.index, 1, applied.stamp, &applied.batch);
        self.store.write(&applied.batch, &position).expect("the store works");
        applied.outcomes
    }

    /// Applies an entry of commits that `commit` makes of the numbers from `first` on; returns how long that took.
    fn commit(&mut self, first: u64, commit: Commit) -> Duration {
        let commits: Vec<CommitFile> = (first..first + ENTRY).map(|n| commit(self, n)).collect();
        let commands = commits.into_iter().map(|commit| Command::CommitFile(Box::new(commit)));
        let entry: Vec<Envelope> = commands.map(|command| self.envelope(command)).collect();
        let begun = Instant::now();
        let outcomes = self.entry(&entry);
        let took = begun.elapsed();
        assert!(outcomes.iter().all(Result::is_ok), "{:?}", outcomes[0]);
        took
    }

    /// Measures commits of new files, and of files that are there; leaves [`FILES`] of them and more.
    fn commits(&mut self, group: &mut BenchmarkGroup<'_, WallTime>, what: &str, commit: Commit) {
        for first in (0..FILES).step_by(ENTRY as usize) {
            self.commit(first, commit);
        }
        let (mut new, mut known) = (FILES, 0);
        group.throughput(Throughput::Elements(ENTRY));
        group.bench_function(format!("64 commits of {what}, new"), |bencher| {
            bencher.iter_custom(|rounds| {
                let each = |_| {
                    new += ENTRY;
                    self.commit(new - ENTRY, commit)
                };
                (0..rounds).map(each).sum()
            });
        });
        group.bench_function(format!("64 commits of {what}, replaced"), |bencher| {
            bencher.iter_custom(|rounds| {
                let each = |_| {
                    known = (known + ENTRY) % FILES;
                    self.commit(known, commit)
                };
                (0..rounds).map(each).sum()
            });
        });
    }

    /// Measures a question about one of the files after the other.
    fn asks<A>(
        &self,
        group: &mut BenchmarkGroup<'_, WallTime>,
        what: &str,
        ask: impl Fn(&dyn MetaView, &MembershipIndex, u64) -> A,
    ) {
        let members = Arc::clone(self.machine.members().expect("the cluster was made"));
        let mut n = 0;
        group.throughput(Throughput::Elements(1));
        group.bench_function(what, |bencher| {
            bencher.iter(|| {
                n = (n + 48_271) % FILES;
                let view = self.store.snapshot().expect("the store works");
                ask(&*view, &members, n)
            });
        });
    }
}

/// Makes a commit of a number.
type Commit = fn(&Bench, u64) -> CommitFile;

/// Random bytes that are the same every time.
fn noise(n: u64, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().update(&n.to_be_bytes()).finalize_xof().fill(&mut bytes);
    bytes
}

fn path(kind: &str, n: u64) -> FilePath {
    // Spread over directories, not in the order of the commits.
    let key = format!("{kind}/{:03}/file-{n:08}.bin", n.wrapping_mul(7919) % 1000);
    FilePath { bucket: bucket(), key: Key::new(key).expect("a good key") }
}

fn commit_file(path: FilePath, content: NewContent, entry: &Entry) -> CommitFile {
    let root = RootHasher::of(std::slice::from_ref(entry));
    let attributes = Attributes { content_type: Some("binary/octet-stream".to_owned()), ..Attributes::default() };
    let tag = S3ETag::Md5([7; 16]);
    CommitFile {
        path,
        content,
        root,
        length: entry.length,
        tag,
        attributes,
        condition: Condition::default(),
        posted: false,
    }
}

fn inline(_: &Bench, n: u64) -> CommitFile {
    let body = noise(n, 4096);
    let entry = Entry::chunk(ChunkAddress::of(Domain(1), &body), 4096);
    commit_file(path("inline", n), NewContent::Inline(body.into()), &entry)
}

fn chunked(bench: &Bench, n: u64) -> CommitFile {
    let address = ChunkAddress::of(Domain(1), &n.to_be_bytes());
    let length = 1 << 20;
    let window = bench.window;
    let receipt = |(node, volume, boot): &(NodeId, VolumeId, BootCount)| {
        let (key, mac) = (KeyId(1), Mac([0; 16]));
        Receipt { key, node: *node, volume: *volume, boot: *boot, window, length, mac }
    };
    let receipts = vec![ChunkReceipts { address, receipts: bench.servers.iter().map(receipt).collect() }];
    let entry = Entry::chunk(address, length);
    let new = NewChunks { staging: None, chunking: Chunking::FIXED, tail: vec![entry.clone()], receipts };
    commit_file(path("chunks", n), NewContent::Chunks(new), &entry)
}

fn list(delimiter: Option<&str>, after: ListAfter) -> ListRequest {
    let (prefix, delimiter) = ("chunks/".to_owned(), delimiter.map(str::to_owned));
    ListRequest { bucket: bucket(), prefix, delimiter, after, limit: 1000, at: None }
}

fn all(criterion: &mut Criterion, name: &str, mut bench: Bench) {
    let mut group = criterion.benchmark_group(name);
    bench.commits(&mut group, "4 KiB inline", inline);
    bench.commits(&mut group, "one chunk", chunked);
    let none = Condition::default();
    bench.asks(&mut group, "stat", |view, _, n| {
        query::stat(view, &path("chunks", n), VersionSelector::Current, &none).is_ok()
    });
    let limits = PageLimits { entries: 100, nodes: 3, places: 3 };
    for kind in ["inline", "chunks"] {
        bench.asks(&mut group, &format!("open, {kind}"), |view, members, n| {
            let path = path(kind, n);
            query::open(view, members, (&path, VersionSelector::Current), &none, GetRange::All, limits).is_ok()
        });
    }
    bench.asks(&mut group, "list of 1000 keys", |view, _, n| {
        let after = ListAfter::Name(path("chunks", n).key.as_str().to_owned());
        query::list(view, &list(None, after), query::Shown::All).is_ok()
    });
    bench.asks(&mut group, "list of 1000 folders", |view, _, _| {
        query::list(view, &list(Some("/"), ListAfter::Start), query::Shown::All).is_ok()
    });
    group.finish();
}

fn main() {
    let mut criterion = Criterion::default().configure_from_args();
    all(&mut criterion, "in memory", Bench::new(Box::new(MemoryStore::new()), None));
    for (name, history_ms) in [("in RocksDB", None), ("in RocksDB, without history", Some(0))] {
        let folder = tempfile::tempdir().expect("the temporary folder is writable");
        let store = RocksStore::open(folder.path(), &RocksMemory::new(64 << 20, 32 << 20)).expect("the folder is ours");
        all(&mut criterion, name, Bench::new(Box::new(store), history_ms));
    }
    criterion.final_summary();
}
