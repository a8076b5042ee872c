//! The drop rule: chunks of others go when these have them, and never on anything less.

use super::masters::{Interlude, keys, membership, ring_of};
use super::near::Near;
use super::world::World;
use crate::store::volume::Hang;
use crate::testing::{NOW_MS, chunk};
use crate::upkeep::round::RoundError;
use crate::upkeep::{ChunkserverConnector, ClusterView, Peers};
use cairn_common::ids::{Epoch, NodeId, Stamp};
use cairn_common::membership::Membership;
use cairn_common::wire::chunk::{ChunkError, ChunkService, ConfirmChunk};
use cairn_common::wire::master::Master;
use cairn_common::wire::repair::ReferencedChunk;
use std::sync::Arc;

#[tokio::test]
pub(super) async fn a_chunk_of_others_goes_when_all_of_them_have_it() {
    let world = World::new(3, &[1, 2]).await;
    let chunk = chunk(1, 1_000);
    world.put(3, &chunk, 5).await;
    world.refer(&chunk, 2);
    world.round(3).await;
    assert!(world.has(3, &chunk).await, "neither owner has it");
    world.round(1).await;
    world.round(3).await;
    assert!(world.has(3, &chunk).await, "one owner has it");
    assert_eq!((world.upkeep(3).foreign.chunks, world.upkeep(3).emptied), (1, Epoch(0)));
    world.round(2).await;
    world.round(3).await;
    assert!(!world.has(3, &chunk).await);
    assert_eq!((world.upkeep(3).dropped.chunks, world.upkeep(3).emptied), (1, Epoch(1)));
    assert!(world.has(1, &chunk).await && world.has(2, &chunk).await);
}

#[tokio::test]
async fn a_node_is_not_empty_while_a_disk_of_it_hangs() {
    let (world, chunk) = (World::new(2, &[1]).await, chunk(1, 1_000));
    world.put(2, &chunk, 5).await;
    world.refer(&chunk, 1);
    world.context(NodeId(2)).store.volumes()[0].set_hang(Some(Hang::Reads));
    world.round(2).await;
    assert_eq!(world.upkeep(2).emptied, Epoch(0));
}

#[tokio::test]
async fn a_round_during_which_a_disk_came_back_does_not_call_its_node_empty() {
    let world = World::new(2, &[1]).await;
    let context = Arc::clone(&world.nodes[&NodeId(2)].1);
    let volume = Arc::clone(&context.store.volumes()[0]);
    volume.set_hang(Some(Hang::Reads));
    let ends_hang: Interlude = Box::pin(async move { volume.set_hang(None) });
    let comes_and_goes: Interlude = Box::pin(async move { context.progress.volume_lost() });
    for (meanwhile, emptied) in [(Some(ends_hang), 0), (Some(comes_and_goes), 0), (None, 1)] {
        *world.masters.before_others.lock().unwrap() = meanwhile;
        world.round(2).await;
        assert_eq!(world.upkeep(2).emptied, Epoch(emptied));
    }
}

#[tokio::test]
pub(super) async fn a_copy_that_an_open_window_counts_on_is_not_dropped() {
    let world = World::new(3, &[1, 2]).await;
    let chunk = chunk(1, 1_000);
    world.put(3, &chunk, 900).await;
    world.refer(&chunk, 2);
    for node in [1, 2, 3] {
        world.round(node).await;
    }
    assert!(world.has(3, &chunk).await, "the window that began at 900 is open");
    world.state().horizon = Stamp(901);
    world.round(3).await;
    assert!(!world.has(3, &chunk).await);
}

/// The owner has decided to remove a replica that nothing refers to. Before it does, an upload is committed on the word of
/// another node, its window is closed, and that node asks the owner whether it may drop its replica.
#[tokio::test]
pub(super) async fn a_copy_that_was_confirmed_is_not_removed_on_an_older_decision() {
    let world = World::new(2, &[1]).await;
    world.furnish(1).await;
    let chunk = chunk(100, 1_000);
    world.put(1, &chunk, 5).await;
    let (masters, other) = (Arc::clone(&world.masters), Arc::clone(&world.nodes[&NodeId(2)].1));
    let (again, address, length) = (chunk.clone(), chunk.address(), chunk.length());
    let meanwhile: Interlude = Box::pin(async move {
        other.store.put(again, Stamp(1_001)).await.unwrap();
        {
            let mut state = masters.state.lock().unwrap();
            state.chunks.insert((address.slot(), address), ReferencedChunk { address, length, copies: 1 });
            (state.stamp, state.horizon) = (Stamp(1_010), Stamp(1_010));
        }
        other.round().await.unwrap();
    });
    *world.masters.after_placement.lock().unwrap() = Some(meanwhile);
    world.round(1).await;
    assert!(world.has(1, &chunk).await || world.has(2, &chunk).await, "what is referred to is nowhere");
    for node in [1, 2] {
        world.round(node).await;
    }
    assert!(world.has(1, &chunk).await && !world.has(2, &chunk).await);
}

#[tokio::test]
async fn a_copy_that_rotted_at_an_owner_confirms_nothing() {
    let world = World::new(3, &[1, 2]).await;
    let chunk = chunk(1, 300_000);
    for node in [1, 2, 3] {
        world.put(node, &chunk, 5).await;
    }
    world.refer(&chunk, 2);
    world.rot(2, &chunk);
    world.round(3).await;
    assert!(world.has(3, &chunk).await);
    world.round(2).await;
    world.round(3).await;
    assert!(!world.has(3, &chunk).await && world.has(2, &chunk).await);
}

#[tokio::test]
pub(super) async fn an_answer_of_another_ring_is_none() {
    let world = World::new(2, &[1, 2]).await;
    let chunk = chunk(1, 1_000);
    world.put(1, &chunk, 5).await;
    let confirm = |epoch, token| ConfirmChunk { address: chunk.address(), token, epoch: Epoch(epoch), stamp: Stamp(1) };
    let service = world.nodes[&NodeId(1)].0.service();
    let token = keys(NodeId(1)).confirm_token(&chunk.address(), Stamp(1), NOW_MS + 1);
    assert_eq!(service.confirm(confirm(1, token.clone())).await, Ok(1_000));
    assert_eq!(service.confirm(confirm(2, token.clone())).await, Err(ChunkError::OtherEpoch(Epoch(1))));
    world.change_ring(&[2]);
    world.learn(NodeId(1));
    assert_eq!(service.confirm(confirm(1, token)).await, Err(ChunkError::OtherEpoch(Epoch(2))));
    let read = keys(NodeId(1)).read_token(&chunk.address(), NOW_MS + 1);
    assert!(matches!(service.confirm(confirm(2, read)).await, Err(ChunkError::Token(_))));
}

/// Tells a node of the next ring just when it asks an owner.
struct NewsOnTheWay(Near, Arc<ClusterView>, Membership);

impl ChunkserverConnector for NewsOnTheWay {
    fn at(&self, node: NodeId, address: &str) -> Arc<dyn ChunkService> {
        self.1.set_membership(self.2.clone(), None).unwrap();
        self.0.at(node, address)
    }
}

#[tokio::test]
pub(super) async fn a_node_that_came_to_own_a_chunk_while_it_asked_keeps_it() {
    let world = World::new(2, &[1]).await;
    let chunk = chunk(1, 1_000);
    for node in [1, 2] {
        world.put(node, &chunk, 5).await;
    }
    world.refer(&chunk, 1);
    let mut context = world.another_context(2);
    let news = NewsOnTheWay(world.near.clone(), Arc::clone(&context.view), membership(2, ring_of(2, &[2])));
    context.peers = Peers::new(NodeId(2), Arc::clone(&world.masters) as Arc<dyn Master>, Box::new(news));
    assert!(matches!(context.round().await, Err(RoundError::Epoch)));
    assert!(world.has(2, &chunk).await, "it is the owner now");
}

/// A owns a chunk, then B, then A again: neither may drop on what the other said in between.
#[tokio::test]
async fn two_changes_that_give_and_take_an_owner_lose_nothing() {
    for late in [1, 2] {
        let world = World::new(2, &[1]).await;
        let chunk = chunk(1, 1_000);
        world.put(1, &chunk, 5).await;
        world.refer(&chunk, 1);
        world.change_ring(&[2]);
        for node in [1, 2] {
            world.learn(NodeId(node));
        }
        world.round(2).await;
        assert!(world.has(1, &chunk).await && world.has(2, &chunk).await);
        world.change_ring(&[1]);
        // One of them has not heard of it.
        world.learn(NodeId(3 - late));
        for node in [late, 3 - late, late] {
            match world.context(NodeId(node)).round().await {
                Ok(_) | Err(RoundError::Epoch) => {}
                Err(error) => panic!("{error}"),
            }
        }
        assert!(world.has(1, &chunk).await || world.has(2, &chunk).await, "node {late} was late");
        world.learn(NodeId(late));
        for node in [1, 2] {
            world.round(node).await;
        }
        assert!(world.has(1, &chunk).await && !world.has(2, &chunk).await);
    }
}
