//! Every replica is scrubbed, also where a node is restarted often.

use super::world::World;
use crate::store::volume::ScrubCursor;
use crate::testing::{NOW_MS, chunk};
use cairn_common::ids::{NodeId, Slot};
use cairn_common::wire::repair::Scrub;
use std::time::Duration;

#[tokio::test]
async fn the_scrub_goes_on_where_it_was_when_its_node_was_restarted() {
    let world = World::new(1, &[1]).await;
    world.put(1, &chunk(1, 1_000), 5).await;
    let (first, second) = (world.context(NodeId(1)), world.another_context(1));
    let pause = Duration::from_secs(3_600);
    let left = ScrubCursor { slot: Slot(8_192), ended_ms: 0, due_ms: 0 };
    // The node's own scrub notes once, at its start, that it has not begun.
    while first.store.scrubbed() == ScrubCursor::default() {
        tokio::task::yield_now().await;
    }
    first.store.leave_scrubbed(left).await;
    assert_eq!(first.store.scrubbed(), left);
    // No time goes by now, so a pass that waited would never end.
    let ended = async {
        while second.progress.now().scrub.ended_ms == 0 {
            let slot = second.progress.now().scrub.slot;
            assert!(slot >= left.slot || slot == Slot(0), "it began anew at {slot}");
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        biased;
        () = ended => {}
        () = second.scrub(pause) => unreachable!("it never ends"),
    }
    assert_eq!(first.store.scrubbed().slot, Slot(0));
}

#[tokio::test]
async fn a_slot_is_as_old_as_the_scrub_has_left_it() {
    let world = World::new(1, &[1]).await;
    let chunk = chunk(1, 1_000);
    world.put(1, &chunk, 5).await;
    let (node, scrubbing) = (world.context(NodeId(1)), world.another_context(1));
    let slot = chunk.address().slot();
    let ages = async || {
        let stat = node.store.stat(chunk.address()).await.unwrap().unwrap();
        (stat.slot_scrubbed_ms, node.store.oldest_slot_ms())
    };
    assert_eq!(ages().await, (NOW_MS, NOW_MS));
    world.nodes[&NodeId(1)].2.clock.advance(60_000);
    let later_ms = NOW_MS + 60_000;
    let scrub_until = async |is_so: &dyn Fn(Scrub) -> bool| {
        let seen = async {
            while !is_so(scrubbing.progress.now().scrub) {
                tokio::task::yield_now().await;
            }
        };
        tokio::select! {
            biased;
            () = seen => {}
            () = scrubbing.scrub(Duration::ZERO) => unreachable!("it never ends"),
        }
    };
    scrub_until(&|scrub| scrub.slot > slot).await;
    assert_eq!(ages().await, (later_ms, NOW_MS), "others have not had their turn");
    scrub_until(&|scrub| scrub.ended_ms > 0).await;
    assert_eq!(ages().await, (later_ms, later_ms));
}
