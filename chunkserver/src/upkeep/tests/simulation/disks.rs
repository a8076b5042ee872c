//! The disks of a machine: which it is started with, and what was last seen on each.

use crate::store::index::ScanStart;
use crate::store::volume::Volume;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{Slot, VolumeId};
use cairn_common::membership::{Node, VolumeState};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Disks go by their labels, and none is used twice.
#[derive(Default)]
pub(super) struct Disks {
    labels: Vec<String>,
    /// How many there have been.
    bought: usize,
    /// Those that the next start goes without. They keep what they have.
    pub(super) unplugged: Vec<String>,
    /// What is on each that has not failed.
    pub(super) inventory: BTreeMap<VolumeId, BTreeSet<ChunkAddress>>,
    /// What has come into the inventory, and was not looked at yet.
    pub(super) arrivals: Vec<(VolumeId, ChunkAddress)>,
}

/// All that a volume's index has.
pub(super) fn rows(volume: &Volume) -> impl Iterator<Item = ChunkAddress> + use<> {
    let rows = volume.scan(ScanStart::SlotStart(Slot(0)), Slot(u16::MAX), usize::MAX).unwrap_or_default();
    rows.into_iter().map(|(address, _)| address)
}

fn is_in_state(node: &Node, label: &str, state: VolumeState) -> bool {
    node.volumes.values().any(|volume| volume.label == label && volume.state == state)
}

impl Disks {
    pub(super) fn new(count: usize) -> Disks {
        let mut disks = Disks::default();
        (0..count).for_each(|_| disks.add());
        disks
    }

    fn add(&mut self) {
        self.bought += 1;
        self.labels.push(format!("disk-{}", self.bought));
    }

    /// The directories for a start.
    pub(super) fn paths(&self) -> impl Iterator<Item = String> {
        self.labels.iter().filter(|label| !self.unplugged.contains(label)).map(|label| format!("/{label}"))
    }

    /// Takes out those that the masters have retired, and adds empty ones until `wanted` take chunks.
    pub(super) fn replace(&mut self, node: &Node, wanted: usize) {
        self.labels.retain(|label| !is_in_state(node, label, VolumeState::Retired));
        let staying = self.labels.iter().filter(|label| !is_in_state(node, label, VolumeState::Draining)).count();
        (staying..wanted).for_each(|_| self.add());
    }

    /// Notes what these volumes have. Without power it is open what has reached the disks, so nothing counts as gone before the next start.
    pub(super) fn take_inventory(&mut self, volumes: &[Arc<Volume>], has_power: bool) {
        for volume in volumes {
            let id = volume.id();
            if !has_power {
                self.inventory.entry(id).and_modify(|known| known.extend(rows(volume)));
                continue;
            }
            let before = self.inventory.remove(&id).unwrap_or_default();
            if volume.is_serving() {
                let now: BTreeSet<ChunkAddress> = rows(volume).collect();
                self.arrivals.extend(now.difference(&before).map(|address| (id, *address)));
                self.inventory.insert(id, now);
            }
        }
    }

    /// What is on a retired disk counts no more, also if no process has seen it fail.
    pub(super) fn forget_retired(&mut self, node: &Node) {
        self.inventory.retain(|id, _| node.volumes.get(id).is_some_and(|volume| volume.state.is_in_service()));
    }

    /// Whether a disk that is not among `volumes` has it.
    pub(super) fn hold_beside(&self, volumes: &[Arc<Volume>], address: &ChunkAddress) -> bool {
        let is_apart = |id: VolumeId| volumes.iter().all(|volume| volume.id() != id);
        self.inventory.iter().any(|(id, held)| is_apart(*id) && held.contains(address))
    }
}
