//! Many distinct files with a chunk each, committed to one real master. `CAIRN_FILES="1000000 10000000"` gives the steps.
//! `CAIRN_SEEDED` of them are [written as rows](super::seeding) before the first step.
//!
//! It asserts contents and bytes. The times that it prints are for docs/performance.md.

use super::many_nodes::Imitation;
use super::receipts::{LENGTH, file_of};
use super::{Talk, admin, ask, bucket, config, seams, seeding, start};
use cairn_common::auth::{ClusterKey, Secret, TokenKeys};
use cairn_common::chunk::ChunkAddress;
use cairn_common::file::Condition;
use cairn_common::ids::{BootCount, Generation, KeyId, NodeId, Slot, TenantId, VolumeId};
use cairn_common::limits::{COMPARED_SLOTS_MAX, LIST_MAX_KEYS};
use cairn_common::manifest::Extent;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::ring::SLOTS;
use cairn_common::seam::{Clock as _, SystemClock, process_usage};
use cairn_common::version::VersionSelector;
use cairn_common::wire::chunk::SlotDigest;
use cairn_common::wire::command::{Command, CommandOutput, SessionSequence};
use cairn_common::wire::master::{
    BackupPage, Call as _, Caller, FileContent, GetRange, ListAfter, ListRequest, MasterRequest, ReadOutcome, call,
    newer_membership,
};
use cairn_common::wire::repair::{CompareSlots, SlotsDiff};
use cairn_master::store::{RocksMemory, RocksStore};
use cairn_master::{MasterConfig, MasterServer};
use futures::{StreamExt as _, stream};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const NODE: NodeId = NodeId(2);
const STATE: &str = "master/state-1";
/// New files go to all of them in turn.
pub(super) const FOLDERS: u64 = 1000;
/// Files of one session and upload window.
const SESSION_FILES: u64 = 4000;
const COMMITS_AT_ONCE: usize = 1000;
/// Files that are read at each step.
const SAMPLES: u64 = 2000;
/// About what a master has by default on a machine with 16 GiB.
const CACHE_BYTES: usize = 600 << 20;

/// It has 34 bytes.
pub(super) fn key_of(number: u64) -> String {
    format!("dir-{:03}/photo-{number:016}.jpg", number % FOLDERS)
}

/// Masters never see the bytes of a chunk.
pub(super) fn chunk_of(number: u64) -> ChunkAddress {
    ChunkAddress::of(TenantId::FIRST.domain(), &number.to_le_bytes())
}

/// The one chunkserver: it gives receipts, and remembers the digests of what it would hold.
struct Holder {
    keys: TokenKeys,
    boot: BootCount,
    volume: VolumeId,
    groups: Vec<SlotDigest>,
}

impl Holder {
    async fn new(server: &MasterServer) -> Holder {
        let Imitation { boot, volumes, .. } = Imitation::join(server, NODE.0).await;
        let key = ClusterKey::new(Secret::new([7; 32])).node_key(Generation(1), NODE);
        let firsts = (0..SLOTS as u16).step_by(COMPARED_SLOTS_MAX.into());
        let groups = firsts.map(|first| SlotDigest { slot: Slot(first), chunks: 0, digest: [0; 16] }).collect();
        Holder { keys: TokenKeys::new(KeyId(1), NODE, &key), boot, volume: volumes[0], groups }
    }

    fn hold(&mut self, chunk: &ChunkAddress) {
        self.groups[usize::from(chunk.slot().0 / COMPARED_SLOTS_MAX)].add(chunk);
    }

    async fn fill(&mut self, server: &MasterServer, files: Range<u64>) {
        for first in files.clone().step_by(SESSION_FILES as usize) {
            let mut talk = Talk::open(server, admin()).await;
            let CommandOutput::Window { window, .. } = talk.say(Command::OpenWindow).await.unwrap() else { panic!() };
            let (session, lowest) = (talk.session, talk.sequence + 1);
            let commits = (first..files.end.min(first + SESSION_FILES)).map(|number| {
                let chunk = chunk_of(number);
                self.hold(&chunk);
                let receipt = self.keys.receipt(&chunk, LENGTH, self.volume, self.boot, window);
                let session = Some(SessionSequence { session, sequence: lowest + number - first, lowest });
                let command = file_of(&key_of(number), chunk, vec![receipt]);
                async move { call::Write { session, command }.send(server, &admin()).await.unwrap() }
            });
            stream::iter(commits).buffer_unordered(COMMITS_AT_ONCE).count().await;
            let end = MasterRequest::Write { session: None, command: Command::EndSession { session } };
            ask(server, &admin(), end).await.unwrap();
        }
    }

    /// The masters' part of a round of upkeep in which nothing differs.
    async fn compare(&self, server: &MasterServer) {
        let epoch = newer_membership(server, &admin(), None).await.unwrap().unwrap().0.epoch();
        for group in &self.groups {
            let slots = CompareSlots { epoch, first: group.slot, count: COMPARED_SLOTS_MAX, digest: group.digest };
            assert_eq!(call::Compare(slots).send(server, &Caller::Node(NODE)).await, Ok(SlotsDiff::Equal));
        }
    }
}

/// The master of `folder` once it answers. Its chunkserver sends no heartbeats, and stays in the ring.
async fn restart(folder: &Path) -> Arc<MasterServer> {
    let dead_after = Duration::from_secs(7 * 24 * 3600);
    let config = MasterConfig { dead_after, cache_bytes: CACHE_BYTES, ..config(folder, 1, None) };
    let server = MasterServer::start(config, seams()).await.unwrap();
    assert!(!server.is_new().await.unwrap());
    server
}

/// Opens files all over the bucket, one after the other.
async fn open_samples(server: &MasterServer, files: u64) {
    for number in (0..SAMPLES).map(|sample| sample.wrapping_mul(0x9e37_79b9_7f4a_7c15) % files) {
        let (path, version) = (FilePath::new("photos", key_of(number)).unwrap(), VersionSelector::Current);
        let open = call::Open { path, version, condition: Condition::default(), range: GetRange::All };
        let ReadOutcome::Here(opened) = *open.send(server, &admin()).await.unwrap() else { panic!() };
        let FileContent::Chunks { page, .. } = opened.content else { panic!() };
        assert!(matches!(page.entries[0].entry.extent, Extent::Chunk { address, .. } if address == chunk_of(number)));
    }
}

async fn list_a_page(server: &MasterServer) {
    let (bucket, after) = (BucketName::new("photos").unwrap(), ListAfter::Start);
    let request = ListRequest { bucket, prefix: String::new(), delimiter: None, after, limit: LIST_MAX_KEYS, at: None };
    assert_eq!(call::List(request).send(server, &admin()).await.unwrap().files.len(), LIST_MAX_KEYS as usize);
}

/// Reads a backup, and returns its bytes.
async fn back_up(server: &MasterServer) -> u64 {
    let ((id, _), mut bytes) = (call::BeginBackup.send(server, &admin()).await.unwrap(), 0);
    for page in 0.. {
        match (call::BackupPage { id, page }).send(server, &admin()).await.unwrap() {
            BackupPage::Rows(rows, _) => bytes += rows.len() as u64,
            BackupPage::End => break,
            BackupPage::Gone => panic!("the backup was dropped"),
        }
    }
    bytes
}

/// The rows of a master that is stopped.
fn open_state(folder: &Path) -> RocksStore {
    RocksStore::open(&folder.join(STATE), &RocksMemory::new(CACHE_BYTES, 16 << 20)).unwrap()
}

/// Bytes of the files of the state. The log has a bound of its own.
fn state_bytes(folder: &Path) -> u64 {
    let files = std::fs::read_dir(folder.join(STATE)).unwrap();
    // A compaction may remove one meanwhile.
    files.flatten().filter_map(|file| file.metadata().ok()).map(|found| found.len()).sum()
}

/// The result of `work`, and the seconds that it took.
async fn timed<T>(work: impl Future<Output = T>) -> (T, f64) {
    let clock = SystemClock::new();
    let begun = clock.monotonic();
    (work.await, (clock.monotonic() - begun).as_secs_f64())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_file_takes_the_same_few_bytes_however_many_there_are() {
    let default = if std::env::var_os("CAIRN_SHORT").is_some() { "5000" } else { "100000 1000000" };
    let steps = std::env::var("CAIRN_FILES").unwrap_or_else(|_| default.to_owned());
    let folder = tempfile::tempdir().unwrap();
    let mut server = start(folder.path()).await;
    let mut node = Holder::new(&server).await;
    Talk::open(&server, admin()).await.say(bucket("photos")).await.unwrap();
    let empty = back_up(&server).await;
    node.fill(&server, 0..1).await;
    server.stop().await;
    drop(server);
    let mut stored = std::env::var("CAIRN_SEEDED").map_or(1000, |files| files.parse().unwrap());
    assert!(stored > 0, "CAIRN_SEEDED counts the first file too");
    seeding::add_files(&open_state(folder.path()), stored);
    (1..stored).for_each(|number| node.hold(&chunk_of(number)));
    server = restart(folder.path()).await;

    for files in steps.split_whitespace().map(|step| step.parse::<u64>().unwrap()) {
        let (before, new) =
            (process_usage().cpu_seconds, files.checked_sub(stored).expect("steps go up from CAIRN_SEEDED") as f64);
        let ((), filling) = timed(node.fill(&server, stored..files)).await;
        let (usage, state) = (process_usage(), state_bytes(folder.path()));
        println!("{files} files: {} bytes each on disk, {} MiB of memory", state / files, usage.resident_bytes >> 20);
        println!(
            "  commits: {:.0} a second, {:.0} µs of CPU each",
            new / filling,
            (usage.cpu_seconds - before) * 1e6 / new
        );
        stored = files;

        server.stop().await;
        drop(server);
        let starting;
        (server, starting) = timed(restart(folder.path())).await;
        println!("  start: {starting:.2} s");
        for cache in ["first", "again"] {
            let ((), opening) = timed(open_samples(&server, files)).await;
            let ((), listing) = timed(list_a_page(&server)).await;
            let ((), comparing) = timed(node.compare(&server)).await;
            let (opening, listing, comparing) = (opening * 1e6 / SAMPLES as f64, listing * 1e3, comparing * 1e3);
            println!("  {cache}: open {opening:.0} µs, a page of a listing {listing:.1} ms, a round {comparing:.0} ms");
        }
        let (bytes, backing_up) = timed(back_up(&server)).await;
        let each = (bytes - empty) / files;
        println!("  backup: {backing_up:.1} s, {each} bytes each");
        assert!(each < 450, "docs/sizing.md allows 400 bytes for a file with one chunk, and it takes {each}");
    }
    server.stop().await;
    drop(server);
    assert_eq!(cairn_master::state::check(&open_state(folder.path())).unwrap(), []);
}
