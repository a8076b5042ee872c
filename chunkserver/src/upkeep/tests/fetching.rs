//! Owners fetch what they lack: repair, moves, and what they cost.

use super::masters::ring_of;
use super::world::{World, chunks};
use crate::store::volume::Hang;
use crate::testing::chunk;
use cairn_common::ids::{Epoch, NodeId};
use cairn_common::limits::{COMPARED_SLOTS_MAX, COMPARED_SPARSE_SLOTS_MAX};
use cairn_common::membership::NodeState;
use cairn_common::wire::repair::{LeaderDirectives, Rebalance};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

#[tokio::test]
async fn an_owner_fetches_what_it_lacks_and_says_when_it_has_all() {
    let world = World::new(3, &[1, 2, 3]).await;
    let chunks = chunks(20);
    for chunk in &chunks {
        world.put(1, chunk, 5).await;
        world.refer(chunk, 3);
    }
    assert_eq!(world.upkeep(2).complete, Epoch(0));
    for node in [1, 2, 3] {
        world.round(node).await;
        assert_eq!((world.upkeep(node).complete, world.upkeep(node).missing.chunks), (Epoch(1), 0));
        for chunk in &chunks {
            assert!(world.has(node, chunk).await);
        }
    }
    assert_eq!((world.upkeep(1).fetched.chunks, world.upkeep(2).fetched.chunks), (0, 20));
}

#[tokio::test]
async fn what_fetching_takes_does_not_put_off_the_next_round() {
    let world = World::new(2, &[1, 2]).await;
    let chunk = chunk(1, 1_000);
    world.put(1, &chunk, 5).await;
    world.refer(&chunk, 2);
    let clock = world.nodes[&NodeId(2)].2.clock.clone();
    // It is asked where the chunk is when it is about to be fetched.
    world.between_the_phases(async move { clock.advance(600_000) });
    let round = world.context(NodeId(2)).round().await.unwrap();
    assert!(world.has(2, &chunk).await);
    assert_eq!(round.compared, Duration::ZERO, "it rests in proportion to this");
}

#[tokio::test]
async fn a_copy_that_is_bad_is_passed_over_and_its_node_looks_for_itself() {
    let world = World::new(3, &[1, 2, 3]).await;
    let chunk = chunk(1, 300_000);
    world.put(1, &chunk, 5).await;
    world.put(2, &chunk, 5).await;
    world.refer(&chunk, 3);
    world.rot(1, &chunk);
    world.round(3).await;
    assert!(world.has(3, &chunk).await);
    assert!(!world.has(1, &chunk).await, "node 1 was told");
    world.round(1).await;
    assert!(world.has(1, &chunk).await, "and has fetched a good copy");
}

#[tokio::test]
async fn reports_that_come_while_others_are_checked_wait_for_their_turn() {
    let world = World::new(1, &[1]).await;
    let (store, chunks) = (world.nodes[&NodeId(1)].0.service().store(), [0, 1, 2].map(|it| chunk(it, 300_000)));
    let busy = store.without_checks();
    for chunk in &chunks {
        world.put(1, chunk, 5).await;
        world.rot(1, chunk);
        store.verify_reported(chunk.address()).await;
        assert!(!store.is_quarantined(chunk.address()).await.unwrap());
    }
    drop(busy);
    for chunk in &chunks {
        let quarantined = async {
            while !store.is_quarantined(chunk.address()).await.unwrap() {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), quarantined).await.unwrap();
    }
}

#[tokio::test]
async fn the_only_replica_is_not_lost_while_its_disk_hangs() {
    let (world, chunk) = (World::new(1, &[1]).await, chunk(1, 1_000));
    world.put(1, &chunk, 5).await;
    world.refer(&chunk, 1);
    for (hang, complete) in [(Some(Hang::Writes), 0), (Some(Hang::Reads), 0), (None, 1)] {
        world.context(NodeId(1)).store.volumes()[0].set_hang(hang);
        world.round(1).await;
        assert_eq!((world.upkeep(1).complete, world.upkeep(1).lost), (Epoch(complete), Vec::new()), "{hang:?}");
    }
}

#[tokio::test]
async fn a_chunk_that_no_node_has_is_named_and_one_whose_holder_is_down_is_waited_for() {
    let world = World::new(3, &[1, 2]).await;
    let (gone, away) = (chunk(1, 1_000), chunk(2, 1_000));
    world.put(3, &away, 5).await;
    world.refer(&gone, 2);
    world.refer(&away, 2);
    world.near.0.lock().unwrap().remove(&NodeId(3));
    world.round(1).await;
    let upkeep = world.upkeep(1);
    assert_eq!((upkeep.complete, upkeep.missing.chunks, upkeep.lost.len()), (Epoch(0), 2, 0), "node 3 may have both");
    let back = Arc::clone(world.nodes[&NodeId(3)].0.service());
    world.near.0.lock().unwrap().insert(NodeId(3), back);
    world.round(1).await;
    let upkeep = world.upkeep(1);
    assert_eq!((upkeep.complete, upkeep.lost), (Epoch(1), vec![gone.address()]));
    assert!(world.has(1, &away).await);

    world.near.0.lock().unwrap().remove(&NodeId(3));
    world.round(1).await;
    assert_eq!(world.upkeep(1).lost, [gone.address()], "it was not found meanwhile");
    world.put(2, &gone, 5).await;
    world.round(1).await;
    assert_eq!(world.upkeep(1).lost, []);
}

#[tokio::test]
async fn a_large_cluster_is_searched_as_a_whole_before_a_chunk_counts_as_lost() {
    let world = World::new(12, &Vec::from_iter(1..=12)).await;
    let ring = Arc::clone(&world.state().ring);
    let of_first = chunks(200).into_iter().filter(|chunk| ring.owners(chunk.address().slot(), 1).eq([NodeId(1)]));
    let [near, far, gone] = &Vec::from_iter(of_first.take(3))[..] else { panic!("a twelfth of them is node 1's") };
    // These masters take the first nodes for the likely ones.
    world.put(2, near, 5).await;
    world.put(12, far, 5).await;
    for chunk in [near, far, gone] {
        world.refer(chunk, 1);
    }
    let away = world.near.0.lock().unwrap().remove(&NodeId(11)).unwrap();
    world.round(1).await;
    assert!(world.has(1, near).await && world.has(1, far).await);
    assert_eq!((world.upkeep(1).missing.chunks, world.upkeep(1).lost), (1, Vec::new()), "node 11 may have it");
    world.near.0.lock().unwrap().insert(NodeId(11), away);
    world.round(1).await;
    assert_eq!(world.upkeep(1).lost, [gone.address()]);
}

#[tokio::test]
async fn what_only_moves_waits_while_moves_are_paused_and_what_was_lost_is_made_again() {
    let world = World::new(3, &[1, 2]).await;
    let chunks = chunks(20);
    for chunk in &chunks {
        for node in [1, 2] {
            world.put(node, chunk, 5).await;
        }
        world.refer(chunk, 2);
    }
    world.change_ring(&[1, 3]);
    {
        // The earlier ring is kept until everything has moved.
        let mut state = world.state();
        state.membership.rings.insert(0, ring_of(1, &[1, 2]));
    }
    world.learn(NodeId(3));
    let rebalance = |paused| Rebalance { paused, bytes_per_second: 0 };
    let view = &world.context(NodeId(3)).view;
    view.set_orders(LeaderDirectives { rebalance: rebalance(true), ..LeaderDirectives::default() });
    world.round(3).await;
    assert_eq!((world.upkeep(3).missing.chunks, world.upkeep(3).complete), (20, Epoch(0)), "nothing moves");
    view.set_orders(LeaderDirectives {
        rebalance: rebalance(true),
        down: vec![NodeId(2)],
        ..LeaderDirectives::default()
    });
    world.round(3).await;
    assert_eq!((world.upkeep(3).missing.chunks, world.upkeep(3).complete), (0, Epoch(2)), "an owner is gone");
}

/// What one comparison costs on the network; the figure is in docs/decisions/0010-upkeep.md.
#[tokio::test]
async fn comparing_many_chunks_with_few_differences_moves_little() {
    const CHUNKS: u32 = 100_000;
    let world = World::new(2, &[1, 2]).await;
    let mut missing = Vec::new();
    for number in 0..CHUNKS {
        let chunk = chunk(number, 16);
        world.refer(&chunk, 2);
        let lacks = number % (CHUNKS / 10) == 0;
        world.put(if lacks { 1 } else { 2 }, &chunk, 5).await;
        missing.extend(lacks.then_some(chunk));
    }
    world.masters.bytes.store(0, Ordering::SeqCst);
    world.round(2).await;
    let bytes = world.masters.bytes.load(Ordering::SeqCst);
    assert_eq!((world.upkeep(2).fetched.chunks, missing.len()), (10, 10));
    println!("{CHUNKS} chunks, 10 differences: {bytes} bytes to and from the masters");
    assert!(bytes < 1 << 20, "{bytes}");
}

#[tokio::test]
async fn a_node_of_a_large_cluster_finds_all_that_it_lacks_also_with_masters_of_0_2_0() {
    for slots_max in [COMPARED_SPARSE_SLOTS_MAX, COMPARED_SLOTS_MAX] {
        let world = World::new(2, &Vec::from_iter(1..=30)).await;
        world.masters.slots_max.store(slots_max.into(), Ordering::SeqCst);
        let (ring, mut owned) = (Arc::clone(&world.state().ring), 0);
        for chunk in &chunks(200) {
            world.put(2, chunk, 5).await;
            world.refer(chunk, 9);
            owned += u64::from(ring.owners(chunk.address().slot(), 9).any(|owner| owner == NodeId(1)));
        }
        world.round(1).await;
        assert!(owned > 30);
        assert_eq!((world.upkeep(1).fetched.chunks, world.upkeep(1).complete), (owned, Epoch(1)));
    }
}

#[tokio::test]
async fn nodes_that_lack_a_chunk_or_are_down_spend_nothing_of_the_rate() {
    let (world, chunk) = (World::new(4, &[1]).await, chunk(1, 1_000));
    world.put(4, &chunk, 5).await;
    world.refer(&chunk, 1);
    world.near.0.lock().unwrap().remove(&NodeId(3));
    let rebalance = Rebalance { paused: false, bytes_per_second: 1_000 };
    world.context(NodeId(1)).view.set_orders(LeaderDirectives { rebalance, ..LeaderDirectives::default() });
    // The nodes' clock stands still, so whatever is spent after the first chunk waits for ever.
    tokio::time::timeout(Duration::from_secs(60), world.round(1)).await.unwrap();
    assert!(world.has(1, &chunk).await);
}

#[tokio::test]
async fn a_node_that_has_left_hides_no_loss_and_gives_its_replicas_when_it_is_back() {
    let (world, chunk) = (World::new(3, &[1, 2]).await, chunk(1, 1_000));
    world.put(3, &chunk, 5).await;
    world.refer(&chunk, 2);
    world.state().membership.nodes.get_mut(&NodeId(3)).unwrap().state = NodeState::Draining;
    world.state().membership.revision += 1;
    world.learn(NodeId(1));
    let (view, gone) = (&world.context(NodeId(1)).view, world.near.0.lock().unwrap().remove(&NodeId(3)).unwrap());
    view.set_orders(LeaderDirectives { down: vec![NodeId(3)], ..LeaderDirectives::default() });
    world.round(1).await;
    assert_eq!(world.upkeep(1).lost, [chunk.address()]);
    world.near.0.lock().unwrap().insert(NodeId(3), gone);
    view.set_orders(LeaderDirectives::default());
    world.round(1).await;
    assert!(world.has(1, &chunk).await);
}
