//! When a chunkserver counts as late, so that another one is asked as well.
//!
//! In a node, time alone decides. Any other client may be behind a slow line, which delays all chunkservers alike, and which every further
//! transfer would share. So there a chunkserver is late only if it is silent, or slower than others.

use crate::client::ClientInner;
use cairn_common::ids::NodeId;
use cairn_common::limits::{CHUNK_STALL_MS, SILENCE_MS};
use cairn_common::net::Pace;
use std::time::Duration;

/// Returns when the nodes are late that a write has `awaited` since it was `begun`: after `patience` at the earliest. `bytes`: what it may send to
/// each; `None`: only a chunk's name. Cancel-safe.
pub(crate) async fn write_is_late(
    inner: &ClientInner,
    awaited: impl Iterator<Item = NodeId> + Clone,
    (begun, bytes): (Duration, Option<u32>),
    patience: Duration,
) {
    let ClientInner { clock, directory, .. } = inner;
    let Some((uplink, bytes)) = directory.uplink().zip(bytes) else { return clock.sleep(patience).await };
    // As long again as it has taken, so that one overtaking leads to few hand-offs.
    let took_min = clock.monotonic().saturating_sub(begun) * 2;
    loop {
        clock.sleep(patience).await;
        let took = clock.monotonic().saturating_sub(begun);
        if (took >= took_min && uplink.is_overtaken(begun, Pace { bytes, took }))
            || awaited.clone().all(|node| directory.hangs(node))
        {
            return;
        }
    }
}

/// Returns when a put of `bytes` that no quorum needs any longer is not worth its memory, because its node is slow. Its write has `begun` then.
/// Without an uplink, puts end by themselves as early. Cancel-safe.
pub(crate) async fn put_is_left_behind(inner: &ClientInner, begun: Duration, bytes: u32) {
    let ClientInner { clock, directory, .. } = inner;
    let Some(uplink) = directory.uplink() else { return std::future::pending().await };
    let took = || clock.monotonic().saturating_sub(begun);
    while !uplink.is_overtaken(begun, Pace { bytes, took: took() }) {
        clock.sleep(Duration::from_millis(SILENCE_MS)).await;
    }
    clock.sleep(Duration::from_millis(CHUNK_STALL_MS).saturating_sub(took())).await;
}

/// Returns when a read of `length` bytes, for which `node` has just been asked, is late. Cancel-safe.
pub(crate) async fn read_is_late(inner: &ClientInner, node: NodeId, length: u32) {
    let ClientInner { clock, directory, health, .. } = inner;
    // The gateway is what answers, so nothing tells one node from another.
    if directory.relay().is_some() {
        return std::future::pending().await;
    }
    let Some(downlink) = directory.downlink() else { return clock.sleep(health.hedge_after(node)).await };
    let begun = clock.monotonic();
    loop {
        let heard = directory.heard(node);
        clock.sleep(health.hedge_after(node)).await;
        let took = clock.monotonic().saturating_sub(begun);
        if directory.heard(node) == heard || downlink.is_outpaced(Pace { bytes: length, took }) {
            return;
        }
    }
}
