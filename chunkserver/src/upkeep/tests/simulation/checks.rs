//! What must be so at any time, and at the end.

use super::Plane;
use super::faults::{RECORD_HEADER_BYTES, pack_path};
use super::machine::Machine;
use crate::store::pack::Position;
use crate::store::volume::Volume;
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::ids::{NodeId, VolumeId};
use cairn_common::membership::VolumeState;
use cairn_common::seam::{Disk as _, OpenMode};
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

impl Plane {
    /// A node gave a receipt for a chunk that it was sent, or asked about, at `began`: that replica is good.
    pub(super) fn attested(&self, node: NodeId, address: ChunkAddress, volume: VolumeId, began: Duration) {
        // A replica on another of its disks may be good.
        let rot = self.rotten.lock().unwrap().get(&(node, address)).copied().filter(|rot| rot.volume == volume);
        let runs = {
            let mut machines = self.machines.lock().unwrap();
            let machine = machines.get_mut(&node).expect("one of ours");
            // It was visible when the receipt was given, which may be after the last check, and before the next.
            machine.held.entry(address).or_insert(volume);
            machine.is_running() && machine.disk.has_power()
        };
        if rot.is_some_and(|rot| rot.since < began) && runs && self.is_rotten(node, address) {
            self.record.broken(format!("{node} attests {address}, which has rotted there"));
        }
    }

    /// A file was committed on the word of these nodes: each has the chunk, or had it when it went down.
    pub(super) fn committed(&self, counted: &[(ChunkAddress, NodeId)]) {
        let struck = self.struck();
        let machines = self.machines.lock().unwrap();
        for (address, node) in counted.iter().filter(|(_, node)| Some(*node) != struck) {
            if !machines[node].holds(address) {
                self.record.broken(format!("{address} was committed on the word of {node}, which does not have it"));
            }
        }
    }

    /// Whether a node's replica is corrupt and this is still undetected.
    pub(super) fn is_rotten(&self, node: NodeId, address: ChunkAddress) -> bool {
        let Some(rot) = self.rotten.lock().unwrap().get(&(node, address)).copied() else { return false };
        let machines = self.machines.lock().unwrap();
        if !machines[&node].is_running() {
            return true;
        }
        machines[&node].volumes().iter().filter(|volume| volume.id() == rot.volume).any(|volume| {
            let is_there = volume.find(&address).is_ok_and(|row| row.is_some_and(|row| row.position == rot.position));
            // A bad record at the end of a pack is cut off by the next start, and the chunk may be written again in its place.
            is_there && !is_good(&machines[&node], volume, address, rot.position)
        })
    }

    /// At any time: what is referred to has a quorum of copies, but for those that a disk has lost since all was whole.
    pub(super) fn check_copies(&self) {
        let (masters, machines) = (self.masters.lock(), self.machines.lock().unwrap());
        let quorum = cairn_common::quorum::write_quorum(self.layout.copies);
        let lost = usize::from(self.struck().is_some());
        for (_, address) in masters.state.chunks.keys().filter(|(_, address)| !address.is_fragment()) {
            let copies = machines.values().filter(|machine| machine.holds(address)).count();
            if copies + lost < quorum {
                let which: Vec<NodeId> =
                    machines.values().filter(|machine| machine.holds(address)).map(|machine| machine.id).collect();
                self.record.broken(format!("{address} is referred to, and only {which:?} have it"));
            }
        }
    }

    /// A node is back: what was visible at the last check, it still has. Left out is what it may rightly have removed between
    /// that check and its end: what belonged to others at one of the rings, and what nothing referred to then. For that
    /// another may have made a reference since, on the word of other nodes; [`Plane::committed`] sees to those of this one.
    pub(super) fn check_return(&self, node: NodeId) {
        if self.struck() == Some(node) {
            return;
        }
        let (masters, machines) = (self.masters.lock(), self.machines.lock().unwrap());
        let (machine, membership) = (&machines[&node], &masters.state.membership);
        let is_live =
            |volume| membership.nodes[&node].volumes.get(volume).is_some_and(|it| it.state == VolumeState::Live);
        for address in machine.held.iter().filter(|(_, volume)| is_live(volume)).map(|(address, _)| address) {
            let slot = address.slot();
            let mut rings = membership.rings.iter();
            let owned = rings.all(|ring| ring.owners_of(slot, usize::from(self.layout.copies)).contains(&node));
            let wanted = masters.referred_since.get(address).is_some_and(|since| *since <= machine.looked_at);
            if owned && wanted && !machine.holds(address) {
                self.record.broken(format!("{node} has lost {address} in a crash"));
            }
        }
    }

    /// Whether every node runs, and every owner has a good replica of all it should, and each fragment on a disk of its own.
    pub(super) fn is_whole(&self) -> bool {
        let rotten: Vec<(NodeId, ChunkAddress)> = self.rotten.lock().unwrap().keys().copied().collect();
        if rotten.into_iter().any(|(node, address)| self.is_rotten(node, address)) || self.crowded().is_some() {
            return false;
        }
        let (masters, machines) = (self.masters.lock(), self.machines.lock().unwrap());
        let settled = |machine: &Machine| {
            let (volumes, serving) = (&masters.state.membership.nodes[&machine.id].volumes, machine.serving());
            let serves = |id: &VolumeId| serving.iter().any(|volume| volume.id() == *id);
            machine.is_running()
                && volumes.iter().all(|(id, volume)| volume.state == VolumeState::Retired || serves(id))
        };
        machines.values().all(settled)
            && masters.pieces().all(|piece| {
                let owners = masters.owners(&piece);
                !owners.is_empty() && owners.iter().all(|owner| machines[owner].holds(&piece))
            })
    }

    /// What keeps the plane from being at rest: every node has what it owns and nothing else, and earlier rings are forgotten.
    pub(super) fn unrest(&self) -> Option<String> {
        let (masters, machines) = (self.masters.lock(), self.machines.lock().unwrap());
        for machine in machines.values() {
            if !machine.is_running() {
                return Some(format!("{} does not run", machine.id));
            }
            let wanted: BTreeSet<ChunkAddress> =
                masters.pieces().filter(|piece| masters.owners(piece).contains(&machine.id)).collect();
            let held: BTreeSet<ChunkAddress> = machine.rows().into_keys().collect();
            let (missing, more) = (wanted.difference(&held).count(), held.difference(&wanted).count());
            if missing + more > 0 {
                let touches: Vec<_> =
                    held.difference(&wanted).map(|address| (address, machine.touches(address))).collect();
                let (node, horizon) = (machine.id, masters.state.horizon);
                return Some(format!(
                    "{node} lacks {missing} chunks and has {more} that it should not: {touches:?}; the horizon is {horizon:?}"
                ));
            }
            let copies: u64 = machine.serving().iter().map(|volume| volume.report().chunks).sum();
            if copies != held.len() as u64 {
                return Some(format!("{} has {copies} copies of {} chunks", machine.id, held.len()));
            }
        }
        (masters.state.membership.rings.len() > 1).then(|| "earlier rings are not finished".to_owned())
    }

    /// Whether clients should end.
    pub(super) fn is_over(&self) -> bool {
        self.over.load(Ordering::Relaxed)
    }
}

/// Whether the disk has the right bytes of a replica or a fragment.
fn is_good(machine: &Machine, volume: &Volume, address: ChunkAddress, position: Position) -> bool {
    let read = || {
        let file = machine.disk.open(&pack_path(volume, position), OpenMode::Read).ok()?;
        file.drop_cache(0, 0).ok()?;
        let reader = volume.open(&address, 0..0).ok()?;
        // A volume remembers the heads that it has read, whatever becomes of them on the disk.
        let mut head = vec![0; reader.outboard().len()];
        if address.is_fragment() {
            file.read_exact_at(&mut head, u64::from(position.offset) + RECORD_HEADER_BYTES).ok()?;
        }
        VerifiedChunk::check_with(address, head.into(), reader.read(0, reader.length()).ok()?).ok()
    };
    read().is_some()
}
