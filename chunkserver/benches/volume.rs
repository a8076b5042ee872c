//! How fast one volume appends and reads, without the network: sixteen callers, each with one call on its way.
//!
//! `cargo bench -p cairn-chunkserver [-- FILTER]`, in the temporary directory (`TMPDIR`), which should be on the disk to be measured. Chunks
//! are hashed before the clock starts.

#![allow(clippy::disallowed_methods, reason = "a benchmark measures time")]

use bytes::Bytes;
use cairn_chunkserver::Service;
use cairn_chunkserver::store::Store;
use cairn_chunkserver::store::index::RocksIndexes;
use cairn_chunkserver::store::volume::{Admission, Volume, VolumeFolder, VolumeSeams, VolumeSettings};
use cairn_common::auth::{ClusterKey, Secret, TokenKeys};
use cairn_common::chunk::VerifiedChunk;
use cairn_common::ids::{BootCount, ClusterId, Domain, Epoch, Generation, KeyId, NodeId, Stamp, VolumeId, WindowId};
use cairn_common::seam::{OsRandom, Pool, PoolMode, RealDisk, SystemClock};
use cairn_common::wire::chunk::{ChunkService, GetChunk, PutChunk};
use criterion::{Criterion, Throughput};
use futures::future::join_all;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

const CALLERS: usize = 16;
/// Until when tokens are good, in milliseconds since 1970: longer than this runs.
const EXPIRES_MS: u64 = u64::MAX;

fn main() {
    let mut criterion = Criterion::default().configure_from_args();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().expect("threads can be started");
    let folder = tempfile::tempdir().expect("the temporary folder is writable");
    let volume = Arc::new(start(folder.path()));
    let key = ClusterKey::new(Secret::new([1; 32])).node_key(Generation(1), NodeId(1));
    let keys = || TokenKeys::new(KeyId(1), NodeId(1), &key);
    let store = Arc::new(Store::new(vec![Arc::clone(&volume)], Pool::new(CALLERS)));
    let service = Service::new(store, keys(), NodeId(1), BootCount(1), Arc::new(SystemClock::new()));
    let (keys, mut number) = (keys(), 0);
    for length in [64 << 10, 1 << 20] {
        let mut group = criterion.benchmark_group(format!("chunks of {} KiB", length >> 10));
        group.throughput(Throughput::Bytes((CALLERS * length) as u64)).sample_size(10);
        let mut last = Vec::new();
        group.bench_function("append 16", |bencher| {
            bencher.iter_custom(|rounds| {
                let each = |_| {
                    last = chunks(&mut number, length);
                    let puts = last.iter().map(|chunk| {
                        let token = keys.write_token(Domain(1), WindowId(1), u64::MAX, EXPIRES_MS);
                        service.put(PutChunk { address: chunk.address(), token, epoch: Epoch(1) }, chunk.clone())
                    });
                    let begun = Instant::now();
                    let answers = runtime.block_on(join_all(puts));
                    assert!(answers.iter().all(Result::is_ok), "the disk has room and works");
                    begun.elapsed()
                };
                (0..rounds).map(each).sum()
            });
        });
        group.bench_function("read 16", |bencher| {
            bencher.iter(|| {
                let gets = last.iter().map(|chunk| {
                    let token = keys.read_token(&chunk.address(), EXPIRES_MS);
                    service.get(GetChunk { address: chunk.address(), token, start: 0, end: chunk.length() })
                });
                let answers = runtime.block_on(join_all(gets));
                assert!(answers.iter().all(Result::is_ok), "they were just written");
            });
        });
        group.finish();
    }
    runtime.block_on(volume.stop()).expect("the disk works");
    criterion.final_summary();
}

fn start(folder: &Path) -> Volume {
    let folder = VolumeFolder::lock(Arc::new(RealDisk), folder).expect("the folder is ours");
    let admission = Admission {
        cluster: ClusterId([1; 16]),
        generation: Generation(1),
        node: NodeId(1),
        volume: VolumeId(1),
        boot: BootCount(1),
        stamp: Stamp(1),
    };
    let seams = VolumeSeams {
        clock: Arc::new(SystemClock::new()),
        random: &OsRandom,
        indexes: &RocksIndexes::with_memory(8 << 20, 16 << 20),
        failed: Arc::default(),
        threads: PoolMode::Dedicated,
    };
    Volume::start(folder, admission, &seams, VolumeSettings::default()).expect("the folder is empty")
}

/// Sixteen that were never there.
fn chunks(number: &mut u64, length: usize) -> Vec<VerifiedChunk> {
    let mut make = |_| {
        *number += 1;
        let mut data = vec![0x5a; length];
        data[..8].copy_from_slice(&number.to_le_bytes());
        VerifiedChunk::hash(Domain(1), Bytes::from(data), |_| ())
    };
    (0..CALLERS).map(&mut make).collect()
}
