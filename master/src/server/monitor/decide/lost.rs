//! Chunks that have no good replica on any node, as far as their owners have reported.

use super::{ClusterFacts, SilenceLimits, in_ring};
use cairn_common::chunk::ChunkAddress;
use cairn_common::limits::LOST_KNOWN_MAX;
use cairn_common::membership::Membership;

/// What the masters should keep in mind, if it is not what they do. A chunk is forgotten only when every owner that is up has been
/// through all of its chunks and names it no more: a new leader knows nothing at first, and neither does a node that has just started.
pub(super) fn lost(
    membership: &Membership,
    facts: &ClusterFacts<'_>,
    limits: SilenceLimits,
) -> Option<Vec<ChunkAddress>> {
    let (mut lost, mut is_unsure) = (Vec::<ChunkAddress>::new(), false);
    for node in membership.nodes.values().filter(|node| in_ring(node)) {
        match facts.heard.get(&node.id).map(|heard| &heard.heartbeat.upkeep).filter(|upkeep| upkeep.round_ms > 0) {
            Some(upkeep) => lost.extend(&upkeep.lost),
            None if facts.silence(node.id) >= limits.down_after => {}
            None => is_unsure = true,
        }
    }
    lost.extend(facts.lost.iter().filter(|_| is_unsure));
    lost.sort_unstable();
    lost.dedup();
    lost.truncate(LOST_KNOWN_MAX);
    (lost != facts.lost).then_some(lost)
}
