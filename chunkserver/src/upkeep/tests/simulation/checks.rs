//! What must be so at any time, and at the end.

use super::Plane;
use super::faults::pack_path;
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
        let Some(server) = machines[&node].server() else { return true };
        let mut volumes = server.service().store().volumes().iter().filter(|volume| volume.id() == rot.volume);
        volumes.any(|volume| {
            let is_there = volume.find(&address).is_ok_and(|row| row.is_some_and(|row| row.position == rot.position));
            // A bad record at the end of a pack is cut off by the next start, and the chunk may be written again in its place.
            is_there && !is_good(&machines[&node], volume, address, rot.position)
        })
    }

    /// At any time: what is referred to has a quorum of copies, but for those that a disk has lost since all was whole.
    pub(super) fn check_copies(&self) {
        let (masters, machines) = (self.masters.lock(), self.machines.lock().unwrap());
        let quorum = cairn_common::quorum::write_quorum(self.copies);
        let lost = usize::from(self.struck().is_some());
        for (_, address) in masters.state.chunks.keys() {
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
            let owned = rings.all(|ring| ring.owners_of(slot, usize::from(self.copies)).contains(&node));
            let wanted = masters.referred_since.get(address).is_some_and(|since| *since <= machine.looked_at);
            if owned && wanted && !machine.holds(address) {
                self.record.broken(format!("{node} has lost {address} in a crash"));
            }
        }
    }

    /// Whether every node runs, and every owner has a good replica of all it should.
    pub(super) fn is_whole(&self) -> bool {
        let rotten: Vec<(NodeId, ChunkAddress)> = self.rotten.lock().unwrap().keys().copied().collect();
        if rotten.into_iter().any(|(node, address)| self.is_rotten(node, address)) {
            return false;
        }
        let (masters, machines) = (self.masters.lock(), self.machines.lock().unwrap());
        let settled = |machine: &Machine| {
            let Some(server) = machine.server() else { return false };
            let volumes = &masters.state.membership.nodes[&machine.id].volumes;
            let serves = |id: &VolumeId| {
                server.service().store().volumes().iter().any(|volume| volume.id() == *id && volume.is_serving())
            };
            volumes.iter().all(|(id, volume)| volume.state == VolumeState::Retired || serves(id))
        };
        machines.values().all(settled)
            && masters.state.chunks.keys().all(|(slot, address)| {
                let mut owners = masters.state.ring.owners(*slot, usize::from(self.copies));
                owners.all(|owner| machines[&owner].holds(address))
            })
    }

    /// What keeps the plane from being at rest: every node has what it owns and nothing else, and earlier rings are forgotten.
    pub(super) fn unrest(&self) -> Option<String> {
        let (masters, machines) = (self.masters.lock(), self.machines.lock().unwrap());
        for machine in machines.values() {
            let Some(server) = machine.server() else { return Some(format!("{} does not run", machine.id)) };
            let owns =
                |slot| masters.state.ring.owners(slot, usize::from(self.copies)).any(|owner| owner == machine.id);
            let wanted: BTreeSet<ChunkAddress> =
                masters.state.chunks.keys().filter(|(slot, _)| owns(*slot)).map(|(_, address)| *address).collect();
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
            let volumes = server.service().store().volumes().iter().filter(|volume| volume.is_serving());
            let copies: u64 = volumes.map(|volume| volume.report().chunks).sum();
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

/// Whether the disk has the right bytes of a replica.
fn is_good(machine: &Machine, volume: &Volume, address: ChunkAddress, position: Position) -> bool {
    let dropped =
        machine.disk.open(&pack_path(volume, position), OpenMode::Read).and_then(|file| file.drop_cache(0, 0));
    let read = dropped.ok().and_then(|()| {
        let reader = volume.open(&address).ok()?;
        reader.read(0, reader.length()).ok()
    });
    read.is_some_and(|bytes| VerifiedChunk::check(address, bytes).is_ok())
}
