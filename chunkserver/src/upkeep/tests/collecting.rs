//! Unreferenced chunks are collected once no new reference is possible, and not too many at a time.

use super::world::{World, chunks};
use crate::testing::chunk;
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::wire::repair::{LeaderDirectives, ReferencedChunk};
use futures::FutureExt as _;
use std::sync::Arc;

#[tokio::test]
async fn what_nothing_refers_to_goes_once_no_open_window_is_older() {
    let world = World::new(1, &[1]).await;
    let kept = world.furnish(1).await;
    let (old, young) = (chunk(100, 1_000), chunk(101, 1_000));
    world.put(1, &old, 899).await;
    world.put(1, &young, 900).await;
    world.round(1).await;
    assert!(!world.has(1, &old).await, "nobody can refer to it any more");
    assert!(world.has(1, &young).await, "the window that wrote it is open");
    for chunk in &kept {
        assert!(world.has(1, chunk).await);
    }
    assert_eq!((world.upkeep(1).collected.chunks, world.upkeep(1).unreferenced.chunks), (1, 0));
    world.forget(&kept[0]);
    world.state().horizon = Stamp(901);
    world.round(1).await;
    assert!(!world.has(1, &young).await && !world.has(1, &kept[0]).await && world.has(1, &kept[1]).await);
}

#[tokio::test]
pub(super) async fn a_reference_or_a_touch_that_comes_between_the_phases_keeps_the_chunk() {
    let world = World::new(1, &[1]).await;
    world.furnish(1).await;
    let chunk = chunk(100, 1_000);
    world.put(1, &chunk, 5).await;
    let (address, length) = (chunk.address(), chunk.length());
    let masters = Arc::clone(&world.masters);
    world.between_the_phases(async move {
        let referenced = ReferencedChunk { address, length, copies: 1 };
        masters.state.lock().unwrap().chunks.insert((address.slot(), address), referenced);
    });
    world.round(1).await;
    assert!(world.has(1, &chunk).await, "something refers to it now");
    world.forget(&chunk);
    let (store, again) = (Arc::clone(&world.context(NodeId(1)).store), chunk.clone());
    world.between_the_phases(async move {
        store.put(again, Stamp(950)).await.unwrap();
    });
    world.round(1).await;
    assert!(world.has(1, &chunk).await, "an open window has touched it");
    world.round(1).await;
    assert!(world.has(1, &chunk).await, "and is still open");
    world.state().horizon = Stamp(951);
    world.round(1).await;
    assert!(!world.has(1, &chunk).await, "nothing keeps it any more");
}

#[tokio::test]
pub(super) async fn a_pass_that_would_free_more_than_a_tenth_stops_and_asks() {
    let world = World::new(1, &[1]).await;
    let all = chunks(20);
    for chunk in &all {
        world.put(1, chunk, 5).await;
    }
    for chunk in &all[10..] {
        world.refer(chunk, 1);
    }
    let approve = |stamp| {
        let orders = LeaderDirectives { collect_approved: Stamp(stamp), ..LeaderDirectives::default() };
        world.context(NodeId(1)).view.set_orders(orders);
    };
    approve(999);
    world.round(1).await;
    assert!(world.has(1, &all[0]).await, "it was approved before it was known");
    assert_eq!((world.upkeep(1).fused, world.upkeep(1).unreferenced.chunks), (Stamp(1_000), 10));
    world.state().stamp = Stamp(2_000);
    approve(1_500);
    world.round(1).await;
    assert!(!world.has(1, &all[0]).await && world.has(1, &all[10]).await);
    assert_eq!(world.upkeep(1).fused, Stamp::ZERO);
    for chunk in &all[10..15] {
        world.forget(chunk);
    }
    world.round(1).await;
    assert!(world.has(1, &all[10]).await, "each time is asked about anew");
    world.context(NodeId(1)).view.set_orders(LeaderDirectives {
        collect_paused: true,
        collect_approved: Stamp(3_000),
        ..LeaderDirectives::default()
    });
    world.round(1).await;
    assert!(world.has(1, &all[10]).await, "paused");
    approve(3_000);
    world.round(1).await;
    assert!(!world.has(1, &all[10]).await);
}

#[tokio::test]
async fn what_is_known_to_have_been_removed_needs_nobody_however_much_it_is() {
    let world = World::new(1, &[1]).await;
    let all = chunks(20);
    for chunk in &all {
        world.put(1, chunk, 5).await;
    }
    world.refer(&all[19], 1);
    world.state().released = all[..15].iter().map(|chunk| chunk.address()).collect();
    world.round(1).await;
    assert!(!world.has(1, &all[0]).await && !world.has(1, &all[14]).await);
    assert!(world.has(1, &all[15]).await && world.has(1, &all[18]).await, "why nothing refers to them nobody knows");
    assert_ne!(world.upkeep(1).fused, Stamp::ZERO);
    world.state().released.extend(all[15..19].iter().map(|chunk| chunk.address()));
    world.round(1).await;
    assert!(!world.has(1, &all[15]).await && world.has(1, &all[19]).await);
    assert_eq!(world.upkeep(1).fused, Stamp::ZERO, "nothing is left to ask about");
}

#[tokio::test]
async fn a_node_that_was_away_brings_nothing_back_that_was_collected() {
    let world = World::new(2, &[1, 2]).await;
    for chunk in &chunks(40) {
        for node in [1, 2] {
            world.put(node, chunk, 5).await;
        }
        world.refer(chunk, 2);
    }
    let collected = chunk(100, 1_000);
    world.put(2, &collected, 5).await;
    for node in [1, 2] {
        world.round(node).await;
    }
    assert!(!world.has(1, &collected).await && !world.has(2, &collected).await);
}

#[tokio::test]
async fn pieces_of_an_unfinished_backup_wait_for_nobody_unless_other_chunks_do() {
    use cairn_common::backup::pieces;
    use cairn_common::chunk::VerifiedChunk;
    let world = World::new(1, &[1]).await;
    world.furnish(1).await;
    let piece = |byte| VerifiedChunk::hash(pieces::domain(), vec![byte; 900_000].into(), |_| ());
    world.put(1, &piece(1), 1).await;
    world.round(1).await;
    assert!(!world.has(1, &piece(1)).await && world.upkeep(1).fused == Stamp::ZERO);
    world.put(1, &piece(2), 1).await;
    world.put(1, &chunk(100, 900_000), 1).await;
    world.round(1).await;
    assert!(world.has(1, &piece(2)).await && world.upkeep(1).fused > Stamp::ZERO, "the state may be an old one");
}

#[tokio::test]
async fn a_sparse_pack_that_cannot_be_compacted_spends_none_of_the_rate() {
    let world = World::new(1, &[1]).await;
    let (node, removed) = (world.slow_context(1, 1), chunk(100, 2 << 20));
    world.furnish(1).await;
    world.put(1, &removed, 5).await;
    node.store.remove(removed.address(), || Box::new(|_| true)).await.unwrap();
    node.reclaim().await;
    assert!(node.copying.spend(0).now_or_never().is_some());
}
