//! A round costs what has changed, and finds everything also without hints.

use super::world::{World, chunks};
use crate::upkeep::compare::by_urgency;
use cairn_common::chunk::VerifiedChunk;
use cairn_common::coding::{CodeMember, CodeTable, Coding};
use cairn_common::ids::{Epoch, NodeId};
use cairn_common::stripe::{Code, PackedChunk};
use cairn_common::wire::repair::ReferencedChunk;
use std::sync::atomic::Ordering;

/// A node with 100 removed files and 100 uploads that are not committed, each in a slot that has this many references of other nodes' chunks too.
/// Returns the bytes of a round, and how many chunks it has collected.
async fn round_with(references_in_slot: usize, has_hints: bool) -> (usize, u64) {
    let world = World::new(1, &[1]).await;
    let all = chunks(2_200);
    let (removed, uploading, kept) = (&all[..100], &all[100..200], &all[200..]);
    for chunk in kept.iter().chain(removed) {
        world.put(1, chunk, 5).await;
        world.refer(chunk, 1);
    }
    world.round(1).await;
    removed.iter().for_each(|chunk| world.forget(chunk));
    for chunk in uploading {
        world.put(1, chunk, 950).await;
    }
    for (changed, other) in
        all[..200].iter().flat_map(|changed| kept[..references_in_slot].iter().map(move |other| (changed, other)))
    {
        let (address, length) = (other.address(), other.length());
        if address.slot() == changed.address().slot() {
            continue;
        }
        world
            .state()
            .chunks
            .insert((changed.address().slot(), address), ReferencedChunk { address, length, copies: 0 });
    }
    if has_hints {
        world.state().released.extend(removed.iter().map(VerifiedChunk::address));
        uploading.iter().for_each(|chunk| world.context(NodeId(1)).store.note_unsettled(chunk.address()));
    }
    world.masters.bytes.store(0, Ordering::SeqCst);
    world.round(1).await;
    assert_eq!(world.upkeep(1).complete, Epoch(1));
    assert!(world.has(1, &uploading[0]).await);
    (world.masters.bytes.load(Ordering::SeqCst), world.upkeep(1).collected.chunks)
}

#[tokio::test]
async fn a_round_does_not_list_slots_that_differ_by_uploads_and_removed_files() {
    let (few, many) = (round_with(0, true).await, round_with(600, true).await);
    assert_eq!((few, many.1), (many, 100));
    assert!(many.0 < (1 << 20) + 200 * 200, "{} bytes", many.0);
}

#[tokio::test]
async fn without_hints_listing_finds_the_same() {
    let (bytes, collected) = round_with(600, false).await;
    assert_eq!(collected, 100);
    assert!(bytes > 4 << 20, "{bytes} bytes");
}

#[tokio::test]
async fn a_surplus_chunk_does_not_hide_one_that_is_missing_in_its_slot() {
    let world = World::new(2, &[1, 2]).await;
    let mut all = chunks(400);
    all.sort_by_key(|chunk| chunk.address().slot());
    let pair = all.windows(2).find(|pair| pair[0].address().slot() == pair[1].address().slot()).unwrap();
    world.put(1, &pair[0], 950).await;
    world.context(NodeId(1)).store.note_unsettled(pair[0].address());
    world.put(2, &pair[1], 5).await;
    world.refer(&pair[1], 2);
    world.round(1).await;
    assert!(world.has(1, &pair[1]).await);
}

#[test]
fn fragments_of_stripes_without_margin_come_first() {
    let member = |node: u32| CodeMember { node: NodeId(node), zone: node.to_string(), weight: 1, disks: 2 };
    let (code, members) = (Code::new(4, 2).unwrap(), Vec::from_iter((1..=3).map(member)));
    let coding = Coding { tables: vec![CodeTable::new(code, &members)], members, ..Coding::default() };
    let all = chunks(2);
    let [one, two] = [0, 1].map(|at| PackedChunk::new(all[at].clone(), false).stripe(code).head().id());
    let lacking = [one.fragment(0), two.fragment(0), two.fragment(1)].map(|address| ReferencedChunk {
        address,
        length: 1,
        copies: 1,
    });
    assert_eq!(by_urgency(lacking.to_vec(), &coding, &[]), (lacking[1..].to_vec(), lacking[..1].to_vec()));
    assert_eq!(by_urgency(lacking.to_vec(), &coding, &[NodeId(3)]), (lacking.to_vec(), Vec::new()));
}
