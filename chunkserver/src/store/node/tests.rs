//! Several volumes as one store.

use super::*;
use crate::start::Chunkserver;
use crate::testing::{TestMaster, TestNode, chunk, put_request};
use cairn_common::ids::Domain;
use cairn_common::seam::PoolMode;
use cairn_common::sim::disk::{DiskErrno, DiskFault, DiskOp};
use cairn_common::stripe::PackedChunk;
use cairn_common::wire::chunk::ChunkService;
use futures::poll;
use proptest::prelude::*;
use std::collections::BTreeSet;

async fn started(disks: &[&str]) -> (TestNode, Chunkserver) {
    let node = TestNode::new(disks);
    let server = node.start(&TestMaster::new()).await.unwrap();
    (node, server)
}

#[tokio::test]
async fn new_chunks_are_spread_over_the_volumes_and_found_again() {
    let (_node, server) = started(&["/disk-1", "/disk-2", "/disk-3"]).await;
    let store = server.service().store();
    let mut used = BTreeSet::new();
    for number in 0..30 {
        let stored = store.put(chunk(number, 1_000), Stamp(1)).await.unwrap();
        used.insert(stored.volume);
        assert_eq!(store.put(chunk(number, 1_000), Stamp(2)).await.unwrap(), stored, "the same copy, not another");
        let stat = store.stat(chunk(number, 0).address()).await.unwrap();
        assert_eq!(stat, None);
    }
    assert_eq!(used.len(), 3);
    let chunks: u64 = store.reports().iter().map(|report| report.chunks).sum();
    assert_eq!(chunks, 30);
}

#[tokio::test]
async fn fragments_that_arrive_together_get_a_disk_each() {
    let (_node, server) = started(&["/disk-1", "/disk-2", "/disk-3"]).await;
    let store = server.service().store();
    for number in 0..20 {
        let stripe = PackedChunk::new(chunk(number, 1_000), false).stripe("2+2".parse().unwrap());
        let stored = futures::future::join_all((0..4).map(|number| store.put(stripe.fragment(number), Stamp(1)))).await;
        assert_eq!(BTreeSet::from_iter(stored.iter().flatten().map(|copy| copy.volume)).len(), 3);
        assert_eq!(Vec::from_iter(stored.into_iter().filter_map(Result::err)), [PutError::NoOtherVolume]);
    }
}

#[tokio::test]
async fn when_a_volume_fails_in_the_middle_of_a_write_another_takes_the_chunk() {
    let (node, server) = started(&["/disk-1", "/disk-2"]).await;
    let store = server.service().store();
    node.disk.inject(DiskFault::forever(DiskOp::Sync, "/disk-1/packs", DiskErrno::Io));
    let failing = store.volumes()[0].id();
    for number in 0..20 {
        let stored = store.put(chunk(number, 1_000), Stamp(1)).await.unwrap();
        assert_ne!(stored.volume, failing);
    }
    assert!(!store.volumes()[0].is_serving());
    node.disk.inject(DiskFault::forever(DiskOp::Sync, "/disk-2/packs", DiskErrno::Io));
    let error = store.put(chunk(100, 1_000), Stamp(1)).await.unwrap_err();
    assert!(matches!(error, PutError::Failed { .. }), "{error}");
    assert_eq!(store.put(chunk(100, 1_000), Stamp(1)).await, Err(PutError::NoVolume));
    assert_eq!(store.inventory(chunk(1, 1_000).address().slot(), None).await, Ok(Vec::new()), "nothing is attested");
    store.open(chunk(1, 1_000).address(), 0..0).await.unwrap();
}

#[tokio::test]
async fn a_full_volume_passes_chunks_on_to_the_next_until_all_are_full() {
    let mut node = TestNode::new(&["/disk-1", "/disk-2"]);
    node.config.disks[0].capacity_bytes = Some(24 << 20);
    node.config.disks[1].capacity_bytes = Some(40 << 20);
    let server = node.start(&TestMaster::new()).await.unwrap();
    let store = server.service().store();
    let mut stored = 0;
    let error = loop {
        match store.put(chunk(stored, 1 << 20), Stamp(1)).await {
            Ok(_) => stored += 1,
            Err(error) => break error,
        }
    };
    assert_eq!(error, PutError::Full);
    assert!(stored >= 28, "{stored} chunks of 1 MiB in 24 and 40 MiB");
    assert!(store.reports().iter().all(|report| report.fault.is_none()));
}

#[tokio::test]
async fn every_copy_is_removed() {
    let (_node, server) = started(&["/disk-1", "/disk-2"]).await;
    let store = server.service().store();
    let one = chunk(1, 1_000);
    // A second replica, as it is after one volume was out for a while.
    for volume in store.volumes().iter() {
        let (volume, one) = (Arc::clone(volume), one.clone());
        let prepared = {
            let (volume, address) = (Arc::clone(&volume), one.address());
            store.run(move || volume.prepare(&address).unwrap()).await
        };
        volume.put(one, Stamp(1), prepared).await.unwrap();
    }
    assert_eq!(store.inventory(one.address().slot(), None).await.unwrap().len(), 1, "a chunk is listed once");
    assert_eq!(store.remove(one.address(), || Box::new(|_| false)).await.unwrap(), RemoveOutcome::Kept);
    assert_eq!(store.remove(one.address(), || Box::new(|_| true)).await.unwrap(), RemoveOutcome::Removed);
    assert_eq!(store.remove(one.address(), || Box::new(|_| true)).await.unwrap(), RemoveOutcome::Absent);
    assert!(matches!(store.open(one.address(), 0..0).await, Err(ReadError::Absent)));
}

/// Puts a chunk on every volume, as it is after one was out for some runs: touched on the first, then on the second.
async fn put_twice(store: &Store, one: &VerifiedChunk, touched: [u64; 2]) {
    for (volume, touched) in store.volumes().iter().zip(touched) {
        let (looking, address) = (Arc::clone(volume), one.address());
        let prepared = store.run(move || looking.prepare(&address).unwrap()).await;
        volume.put(one.clone(), Stamp(touched), prepared).await.unwrap();
    }
}

#[tokio::test]
async fn of_a_chunk_that_lies_on_two_volumes_one_good_copy_is_left() {
    let (node, server) = started(&["/disk-1", "/disk-2"]).await;
    let store = server.service().store();
    let holding = |one: &VerifiedChunk| -> Vec<bool> {
        store.volumes().iter().map(|volume| volume.find(&one.address()).unwrap().is_some()).collect()
    };
    for number in 0..20 {
        store.put(chunk(number, 1_000), Stamp(1)).await.unwrap();
    }
    assert_eq!(store.doubles(ScanStart::SlotStart(Slot(0))).await.unwrap(), duplicates::DuplicateChunks::default());
    let [newer, in_use, rotten] = [chunk(100, 1_000), chunk(101, 1_000), chunk(102, 200_000)];
    put_twice(store, &newer, [5, 6]).await;
    put_twice(store, &in_use, [7, 8]).await;
    put_twice(store, &rotten, [1, 2]).await;
    let mut found = store.doubles(ScanStart::SlotStart(Slot(0))).await.unwrap().chunks;
    found.sort();
    let mut all: Vec<ChunkAddress> = [&newer, &in_use, &rotten].map(|one| one.address()).to_vec();
    all.sort();
    assert_eq!(found, all);
    // The replica that was touched last has gone bad.
    let path = std::path::Path::new("/disk-2/packs/00000001.pack");
    let bytes = cairn_common::seam::Disk::read(&node.disk, path).unwrap();
    let at = bytes.windows(64).position(|window| window == &rotten.data()[150_000..150_064]).unwrap();
    node.disk.damage(path, at as u64, 1);
    let expected = [(&newer, true, [false, true]), (&in_use, false, [true, true]), (&rotten, true, [true, false])];
    for (one, alone, held) in expected {
        assert_eq!(store.remove_duplicates(one.address(), Stamp(7)).await.unwrap(), alone);
        assert_eq!(holding(one), held);
        assert!(store.open(one.address(), 0..0).await.is_ok());
    }
    assert_eq!(store.doubles(ScanStart::SlotStart(Slot(0))).await.unwrap().chunks, [in_use.address()]);
}

proptest! {
    #[test]
    fn the_choice_of_a_volume_follows_the_address_and_the_room(weights in proptest::collection::vec(0u64..1 << 45, 1..8), seed: [u8; 8]) {
        let address = ChunkAddress::of(Domain(1), &seed);
        let chosen = choose(&address, &weights);
        prop_assert_eq!(chosen, choose(&address, &weights));
        prop_assert!(chosen < weights.len());
        prop_assert!(weights[chosen] >> 20 > 0 || weights.iter().all(|weight| weight >> 20 == 0));
    }
}

#[test]
fn volumes_get_chunks_in_proportion_to_their_room() {
    let weights = [1 << 30, 3 << 30, 0];
    let mut counts = [0u32; 3];
    for number in 0..4_000u32 {
        counts[choose(&ChunkAddress::of(Domain(1), &number.to_be_bytes()), &weights)] += 1;
    }
    assert!((900..1_100).contains(&counts[0]) && counts[2] == 0, "{counts:?}");
}

#[tokio::test]
async fn a_disk_that_is_to_be_taken_out_gives_its_chunks_to_the_others_and_takes_none() {
    let (_node, server) = started(&["/disk-1", "/disk-2"]).await;
    let store = server.service().store();
    for number in 0..20 {
        store.put(chunk(number, 1_000), Stamp(5)).await.unwrap();
    }
    let [leaving, staying] = &*store.volumes() else { panic!() };
    let in_use = chunk(100, 1_000);
    put_twice(store, &in_use, [9, 5]).await;
    leaving.set_draining(true);
    let chunks = store.chunks_of(leaving, ScanStart::SlotStart(Slot(0))).await.unwrap();
    assert!(chunks.len() > 1);
    for (address, _) in &chunks {
        store.move_off(leaving, *address, Stamp(9)).await.unwrap();
    }
    let left = store.chunks_of(leaving, ScanStart::SlotStart(Slot(0))).await.unwrap();
    assert_eq!(left, [(in_use.address(), 1_000)], "a window that is open counts on it where it is");
    for (address, _) in chunks {
        assert!(staying.find(&address).unwrap().is_some());
    }
    for number in 200..220 {
        assert_eq!(store.put(chunk(number, 1_000), Stamp(5)).await.unwrap().volume, staying.id());
    }
}

/// What the masters check before they retire a draining disk.
fn says_that_it_is_empty(volume: &Volume) -> bool {
    let report = volume.report();
    report.draining && report.chunks == 0
}

#[tokio::test]
async fn a_write_that_chose_a_disk_before_that_was_to_be_taken_out_is_not_left_on_it() {
    let mut node = TestNode::new(&["/disk-1", "/disk-2"]);
    // The waiter does the work, so the write makes no progress while it is not polled.
    node.threads = PoolMode::Inline;
    let server = node.start(&TestMaster::new()).await.unwrap();
    let store = server.service().store();
    let [leaving, staying] = &*store.volumes() else { panic!() };
    staying.set_draining(true);
    let late = chunk(1, 1_000);
    let mut write = server.service().put(put_request(&late, 9), late.clone());
    // It looks at the disks, then gives the chunk to one.
    assert!(poll!(&mut write).is_pending() && poll!(&mut write).is_pending());
    staying.set_draining(false);
    leaving.set_draining(true);
    assert_eq!(
        store.chunks_of(leaving, ScanStart::SlotStart(Slot(0))).await.unwrap(),
        [],
        "there is nothing to move yet"
    );
    assert!(!says_that_it_is_empty(leaving), "a chunk is on its way to it");
    let receipt = write.await.unwrap();
    assert_eq!((receipt.volume, receipt.boot), (leaving.id(), server.boot()));
    store.move_off(leaving, late.address(), Stamp(9)).await.unwrap();
    assert!(leaving.find(&late.address()).unwrap().is_some(), "the receipt counts while its window is open");
    assert!(!says_that_it_is_empty(leaving));
    store.move_off(leaving, late.address(), Stamp(10)).await.unwrap();
    assert!(staying.find(&late.address()).unwrap().is_some());
    assert!(says_that_it_is_empty(leaving));
}

#[tokio::test]
async fn a_disk_is_not_empty_while_a_write_would_turn_to_it_next() {
    let (_node, server) = started(&["/disk-1", "/disk-2"]).await;
    let volumes = server.service().store().volumes();
    let address = chunk(1, 1_000).address();
    let (chosen, _) = targets(&volumes, &address);
    assert_eq!(chosen.len(), 2);
    volumes.iter().for_each(|volume| volume.set_draining(true));
    assert!(!volumes.iter().any(|volume| says_that_it_is_empty(volume)));
    drop(chosen);
    assert!(volumes.iter().all(|volume| says_that_it_is_empty(volume)));
    assert!(targets(&volumes, &address).0.is_empty());
}
