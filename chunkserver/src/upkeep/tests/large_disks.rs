//! Work that takes days on large and old disks comes to an end, and repair does not wait for it.

use super::world::World;
use crate::testing::chunk;
use cairn_common::chunk::VerifiedChunk;
use cairn_common::ids::NodeId;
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
