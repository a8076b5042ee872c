//! What every byte and every call goes through, in isolation: cutting, hashing, placing, framing.
//!
//! `cargo bench -p cairn-common [-- FILTER]`

use bytes::{Bytes, BytesMut};
use cairn_common::chunk::{Chunker, Chunking, Outboard, VerifiedChunk};
use cairn_common::ids::{Domain, Epoch, NodeId, Slot};
use cairn_common::ring::{Member, Ring, RingSpec, SLOTS};
use cairn_common::wire::frame::{Frame, Kind, Service};
use criterion::{BenchmarkId, Criterion, Throughput};

const MIB: usize = 1 << 20;
/// What a connection delivers in one read.
const PIECE: usize = 128 << 10;

fn main() {
    let mut criterion = Criterion::default().configure_from_args();
    cutting(&mut criterion);
    hashing(&mut criterion);
    placing(&mut criterion);
    framing(&mut criterion);
    criterion.final_summary();
}

/// Random bytes that are the same every time.
fn noise(length: usize) -> Bytes {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().finalize_xof().fill(&mut bytes);
    bytes.into()
}

fn cutting(criterion: &mut Criterion) {
    let data = noise(64 * MIB);
    let mut group = criterion.benchmark_group("cut 64 MiB into chunks");
    group.throughput(Throughput::Bytes(data.len() as u64)).sample_size(10);
    for (name, chunking) in [("at fixed places", Chunking::FIXED), ("by content", Chunking::CONTENT)] {
        group.bench_function(name, |bencher| {
            bencher.iter(|| {
                let mut splitter = Chunker::new(chunking);
                let mut chunks = 0;
                for piece in data.chunks(PIECE) {
                    splitter.push(piece);
                    chunks += std::iter::from_fn(|| splitter.next_chunk()).count();
                }
                chunks + std::iter::from_fn(|| splitter.finish()).count()
            });
        });
    }
    group.finish();
}

fn hashing(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("hash a chunk");
    for length in [4 << 10, 64 << 10, MIB] {
        let data = noise(length);
        group.throughput(Throughput::Bytes(length as u64));
        group.bench_with_input(BenchmarkId::new("address and outboard", length), &data, |bencher, data| {
            bencher.iter(|| VerifiedChunk::hash(Domain(1), data.clone(), |_| ()));
        });
        let outboard = Outboard::hash(&data, |_| ());
        group.bench_with_input(BenchmarkId::new("check against the outboard", length), &data, |bencher, data| {
            bencher.iter(|| outboard.check(0, data).expect("it is the same"));
        });
    }
    group.finish();
}

fn members(count: u32) -> Vec<Member> {
    let member = |n| Member { node: NodeId(n + 1), zone: format!("z{}", n % 3), weight: 4 + n % 5 };
    (0..count).map(member).collect()
}

fn placing(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("ring");
    for count in [3, 9, 100, 1000] {
        let ring = Ring::new(RingSpec::new(Epoch(1), members(count))).expect("it is sound");
        group.bench_with_input(BenchmarkId::new("three owners of a slot", count), &ring, |bencher, ring| {
            let mut slot = 0;
            bencher.iter(|| {
                slot = (slot + 1) % SLOTS as u16;
                ring.owners(Slot(slot), 3).fold(0, |sum, node| sum ^ node.0)
            });
        });
        group.bench_with_input(BenchmarkId::new("all nodes of a slot", count), &ring, |bencher, ring| {
            bencher.iter(|| ring.preference(Slot(1)));
        });
    }
    group.sample_size(10);
    for count in [9, 100] {
        let before = RingSpec::new(Epoch(1), members(count));
        group.bench_with_input(BenchmarkId::new("one node more", count), &before, |bencher, before| {
            bencher.iter(|| before.followed_by(Epoch(2), members(count + 1)));
        });
    }
    group.finish();
}

fn framing(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("frame");
    for length in [100, 4 << 10] {
        let frame = Frame { kind: Kind::Request, service: Service::Master, call: 1, body: noise(length) };
        group.throughput(Throughput::Bytes(length as u64));
        group.bench_with_input(BenchmarkId::new("there and back", length), &frame, |bencher, frame| {
            let mut buffer = BytesMut::new();
            bencher.iter(|| {
                frame.encode(&mut buffer);
                Frame::decode(&mut buffer).expect("it is a frame")
            });
        });
    }
    group.finish();
}
