//! A quarantined replica goes when a good one would, and not before.

use super::world::World;
use crate::store::volume::Volume;
use crate::testing::chunk;
use cairn_common::chunk::VerifiedChunk;
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::seam::PoolMode;
use cairn_common::wire::repair::LeaderDirectives;
use std::sync::Arc;

const TOUCHED: u64 = 1_500;

/// Two nodes. The first disk of the first is draining, and has the only replica of a chunk in quarantine.
async fn with_a_rotten_replica(owner: u32) -> (World, Arc<Volume>, VerifiedChunk) {
    let world = World::with_disks(2, &[owner], PoolMode::Dedicated, &["/disk-1", "/disk-2"]).await;
    let (volumes, chunk) = (world.context(NodeId(1)).store.volumes(), chunk(100, 200_000));
    volumes[1].set_draining(true);
    world.put(1, &chunk, TOUCHED).await;
    volumes[1].set_draining(false);
    volumes[0].set_draining(true);
    world.refer(&chunk, 1);
    world.rot(1, &chunk);
    assert!(!world.has(1, &chunk).await);
    world.state().stamp = Stamp(2_000);
    (world, Arc::clone(&volumes[0]), chunk)
}

async fn left_after_a_round(world: &World, volume: &Volume, horizon: u64) -> usize {
    world.state().horizon = Stamp(horizon);
    world.round(1).await;
    let left = volume.quarantined().unwrap().len();
    assert_eq!(volume.report().chunks, left as u64, "a draining disk without chunks is retired");
    left
}

#[tokio::test]
async fn it_goes_once_its_owner_has_a_good_replica_and_its_window_is_closed() {
    for owner in [1, 2] {
        let (world, volume, chunk) = with_a_rotten_replica(owner).await;
        assert_eq!(left_after_a_round(&world, &volume, TOUCHED + 1).await, 1, "it is the last");
        world.put(2, &chunk, 5).await;
        assert_eq!(left_after_a_round(&world, &volume, TOUCHED).await, 1, "a receipt names its disk");
        assert_eq!(left_after_a_round(&world, &volume, TOUCHED + 1).await, 0);
        assert!(world.has(owner, &chunk).await);
    }
}

#[tokio::test]
async fn it_is_collected_unless_collection_is_paused_or_the_fuse_stops_that() {
    let (world, volume, chunk) = with_a_rotten_replica(1).await;
    world.forget(&chunk);
    assert_eq!(left_after_a_round(&world, &volume, TOUCHED).await, 1);
    assert_eq!(world.upkeep(1).unreferenced.chunks, 0, "its upload may still commit");
    assert_eq!(left_after_a_round(&world, &volume, TOUCHED + 1).await, 1, "it is all that the node has");
    let view = &world.context(NodeId(1)).view;
    let approved = LeaderDirectives { collect_approved: Stamp(2_001), ..Default::default() };
    view.set_orders(LeaderDirectives { collect_paused: true, ..approved.clone() });
    assert_eq!(left_after_a_round(&world, &volume, TOUCHED + 1).await, 1);
    view.set_orders(approved);
    assert_eq!(left_after_a_round(&world, &volume, TOUCHED + 1).await, 0);
}
