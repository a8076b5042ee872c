//! Which nodes have finished the moves to the newest ring.
//!
//! A node withdraws its word whenever it starts, or a write is still on its way to it. Among hundreds one always has, so the leader remembers.

use super::NodeReport;
use cairn_common::ids::{Epoch, NodeId, VolumeId};
use std::collections::BTreeMap;

/// What one leader has heard of one ring.
#[derive(Debug, Default)]
pub(in crate::server::monitor) struct FinishedMoves {
    epoch: Epoch,
    /// Each with the disks that it had in service then.
    nodes: BTreeMap<NodeId, Vec<VolumeId>>,
}

impl FinishedMoves {
    /// Takes in the last heartbeats. `epoch`: of the newest ring.
    pub(super) fn note(&mut self, epoch: Epoch, heard: &BTreeMap<NodeId, NodeReport<'_>>) {
        if epoch != self.epoch {
            *self = FinishedMoves { epoch, nodes: BTreeMap::new() };
        }
        for (node, NodeReport { heartbeat, .. }) in heard {
            let serving = heartbeat.volumes.iter().filter(|report| report.fault.is_none());
            let serving = Vec::from_iter(serving.map(|report| report.volume));
            let has_lost_a_disk = |had: &Vec<VolumeId>| had.iter().any(|volume| !serving.contains(volume));
            if heartbeat.upkeep.complete >= epoch {
                self.nodes.insert(*node, serving);
            } else if heartbeat.upkeep.missing.chunks > 0 || self.nodes.get(node).is_some_and(has_lost_a_disk) {
                self.nodes.remove(node);
            }
        }
    }

    /// Whether a node has had all that it owns in that ring, and has reported no loss since.
    pub(super) fn include(&self, node: NodeId) -> bool {
        self.nodes.contains_key(&node)
    }
}
