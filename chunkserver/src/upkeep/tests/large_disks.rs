//! Work that takes days on large and old disks comes to an end, and repair does not wait for it.

use super::world::{World, chunks};
use crate::testing::chunk;
use crate::upkeep::Context;
use crate::upkeep::collect::Candidates;
use cairn_common::chunk::VerifiedChunk;
use cairn_common::ids::{NodeId, Slot, Stamp};
use cairn_common::seam::PoolMode;
use futures::FutureExt as _;
use futures::future::join_all;

const MIB: usize = 1 << 20;

async fn remove(world: &World, chunk: &VerifiedChunk) {
    world.context(NodeId(1)).store.remove(chunk.address(), || Box::new(|_| true)).await.unwrap();
}

#[tokio::test]
async fn tombstones_rest_behind_an_old_pack_and_go_after_it() {
    let world = World::new(1, &[1]).await;
    let old = [chunk(1, 2 * MIB), chunk(2, 2 * MIB)];
    join_all(old.iter().map(|chunk| world.put(1, chunk, 5))).await;
    // Their tombstones fill more than two packs.
    let removed = Vec::from_iter((100..22_100).map(|number| chunk(number, 100)));
    for batch in removed.chunks(1_000) {
        join_all(batch.iter().map(|chunk| world.put(1, chunk, 5))).await;
        join_all(batch.iter().map(|chunk| remove(&world, chunk))).await;
    }
    let node = world.context(NodeId(1));
    let packs_at_rest = async || {
        for _ in 0..30 {
            let before = node.store.volumes()[0].packs();
            node.reclaim().await;
            if node.store.volumes()[0].packs() == before {
                return before.len();
            }
        }
        panic!("compaction never ends");
    };
    assert!(packs_at_rest().await > 3);
    join_all(old.iter().map(|chunk| remove(&world, chunk))).await;
    assert!(packs_at_rest().await <= 2);
}

/// Two nodes with two disks, whose work is done as soon as it is asked for.
async fn without_threads() -> World {
    World::with_disks(2, &[1, 2], PoolMode::Inline, &["/disk-1", "/disk-2"]).await
}

async fn let_pass(world: &World, seconds: u64) {
    for _ in 0..seconds {
        world.nodes[&NodeId(1)].2.clock.advance(1_000);
        for _ in 0..200 {
            tokio::task::yield_now().await;
        }
    }
}

/// A chunk goes missing while `node` is busy, and must be back within two minutes.
async fn is_repaired_meanwhile(world: &World, node: &Context) -> bool {
    let missing = chunk(9_999, 100);
    let watch = async {
        let_pass(world, 20).await;
        world.put(2, &missing, 5).await;
        world.refer(&missing, 2);
        node.view.kick();
        let_pass(world, 120).await;
    };
    tokio::select! {
        biased;
        () = watch => {}
        () = node.rounds() => {}
        () = node.keep_reclaiming() => {}
    }
    world.has(1, &missing).await
}

#[tokio::test]
async fn repair_does_not_wait_for_compaction() {
    let world = without_threads().await;
    for number in 0..10 {
        let (kept, removed) = (chunk(number, 300_000), chunk(100 + number, 4 * MIB));
        world.put(1, &kept, 5).await;
        world.refer(&kept, 2);
        world.put(1, &removed, 5).await;
        remove(&world, &removed).await;
    }
    let node = world.slow_context(1, 1_000);
    assert!(is_repaired_meanwhile(&world, &node).await);
    assert!(node.progress.now().compacted_bytes > 0);
    assert!(node.store.each_volume().any(|volume| volume.compactable_packs().len() > 1), "it is not over");
}

/// Puts chunks on one of the two disks of the first node, in the order of a walk.
async fn fill_disk(world: &World, disk: usize, count: u32, touched: impl Fn(usize) -> u64) {
    let (volumes, mut all) = (world.context(NodeId(1)).store.volumes(), chunks(count));
    all.sort_by_key(|chunk| (chunk.address().slot(), chunk.address()));
    volumes[1 - disk].set_draining(true);
    for (at, chunk) in all.iter().enumerate() {
        world.put(1, chunk, touched(at)).await;
        world.refer(chunk, 2);
    }
    volumes[1 - disk].set_draining(false);
}

#[tokio::test]
async fn repair_does_not_wait_for_a_drain_which_goes_on_behind_what_must_stay() {
    let world = without_threads().await;
    // An open window keeps more than one slice gets through.
    fill_disk(&world, 0, 400, |at| if at < 70 { 950 } else { 5 }).await;
    let node = world.slow_context(1, 1_200);
    let disk = &node.store.volumes()[0];
    disk.set_draining(true);
    assert!(is_repaired_meanwhile(&world, &node).await);
    assert!((200..400).contains(&disk.report().chunks), "{:?}", disk.report());
}

#[tokio::test]
async fn digests_of_unequal_disks_count_each_chunk_once_over_many_pages() {
    let world = World::with_disks(1, &[1], PoolMode::Dedicated, &["/disk-1", "/disk-2"]).await;
    let store = &world.context(NodeId(1)).store;
    for (disk, numbers) in [(0, 0..8_000), (1, 7_900..9_000)] {
        store.volumes().iter().enumerate().for_each(|(at, volume)| volume.set_draining(at != disk));
        join_all(Vec::from_iter(numbers.map(|number| chunk(number, 100))).iter().map(|it| world.put(1, it, 5))).await;
    }
    let digests = store.digests(Slot(0), u32::MAX).await.unwrap();
    assert_eq!(digests.iter().map(|slot| slot.chunks as usize).sum::<usize>(), 9_000);
}

#[tokio::test]
async fn unexplained_chunks_trip_the_fuse_although_one_pass_has_few_of_them() {
    for released in [0, 1] {
        let world = World::new(1, &[1]).await;
        let (node, all) = (world.context(NodeId(1)), world.furnish(1).await);
        all.iter().for_each(|chunk| world.forget(chunk));
        world.state().released = all[..released].iter().map(|chunk| chunk.address()).collect();
        let (first, mut found) = (all[..2].iter().map(|chunk| chunk.address()).collect(), Candidates::default());
        found.note(&node.store.held(first).await.unwrap(), Stamp(900));
        all[2..].iter().for_each(|chunk| found.amount.add(chunk.length()));
        node.collect(found, Stamp(1_000)).await.unwrap();
        assert_eq!(world.upkeep(1).fused > Stamp::ZERO, released == 0, "else the next pass gets further");
        assert_eq!([world.has(1, &all[0]).await, world.has(1, &all[1]).await], [released == 0, true]);
        node.collect(Candidates::default(), Stamp(2_000)).await.unwrap();
        assert_eq!(world.upkeep(1).fused, Stamp::ZERO);
    }
}

#[tokio::test]
async fn a_node_without_room_fetches_no_bytes_and_still_tells_what_is_lost() {
    let (world, all) = (World::new(2, &[1, 2]).await, chunks(2));
    let node = world.slow_context(1, 1);
    node.store.volumes()[0].set_draining(true);
    world.put(2, &all[0], 5).await;
    world.refer(&all[0], 2);
    node.round().await.unwrap();
    assert_eq!(node.progress.now().missing.chunks, 1);
    assert!(node.fetching.spend(0).now_or_never().is_some());
    world.refer(&all[1], 2);
    node.round().await.unwrap();
    assert_eq!(node.progress.now().lost, [all[1].address()]);
}

#[tokio::test]
async fn a_draining_disk_is_not_copied_onto_itself() {
    let world = World::new(1, &[1]).await;
    let (node, removed) = (world.context(NodeId(1)), chunk(2, 4 * MIB));
    for chunk in [&chunk(1, 1_000), &removed, &chunk(3, 4 * MIB)] {
        world.put(1, chunk, 5).await;
    }
    remove(&world, &removed).await;
    for is_draining in [true, false] {
        node.store.volumes()[0].set_draining(is_draining);
        node.reclaim().await;
        assert_eq!(world.upkeep(1).compacted_bytes == 0, is_draining);
    }
}
