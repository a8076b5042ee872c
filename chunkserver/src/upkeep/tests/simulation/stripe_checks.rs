//! What must be so of fragments, at any time and at the end. It is judged by what is on the disks, and not by what nodes say of it.

use super::Plane;
use super::machine::Machine;
use super::masters::{Form, MastersInner};
use super::record::Event;
use cairn_common::chunk::ChunkAddress;
use cairn_common::coding::{Coding, FailureDomain};
use cairn_common::ids::{NodeId, VolumeId};
use cairn_common::membership::VolumeState;
use cairn_common::stripe::StripeId;
use std::collections::{BTreeMap, BTreeSet};

/// A fragment on a disk.
#[derive(Clone, Copy, Debug)]
struct Place {
    number: u8,
    node: NodeId,
    volume: VolumeId,
}

/// All fragments on disks that the masters have not retired.
fn places(masters: &MastersInner, machines: &BTreeMap<NodeId, Machine>) -> BTreeMap<StripeId, Vec<Place>> {
    let mut places: BTreeMap<StripeId, Vec<Place>> = BTreeMap::new();
    for (node, machine) in machines {
        let known = &masters.state.membership.nodes[node].volumes;
        let in_service = |volume| known.get(volume).is_some_and(|it| it.state.is_in_service());
        for (volume, held) in machine.disks.inventory.iter().filter(|(volume, _)| in_service(*volume)) {
            for (stripe, number) in held.iter().filter_map(StripeId::split) {
                places.entry(stripe).or_default().push(Place { number, node: *node, volume: *volume });
            }
        }
    }
    places
}

fn numbers<'a>(places: impl IntoIterator<Item = &'a Place>) -> BTreeSet<u8> {
    places.into_iter().map(|place| place.number).collect()
}

/// What is wrong with a stripe that something refers to, if `lost` disks were struck since all was whole.
fn weakness(stripe: StripeId, form: &Form, places: &[Place], lost: usize) -> Option<String> {
    let (data, there) = (usize::from(stripe.code().data()), numbers(places));
    if there.len() < data {
        return Some("cannot be decoded".to_owned());
    }
    // C7: a fragment leaves a disk only for another, however few are left.
    if form.attested.difference(&there).count() > lost {
        return Some(format!("has lost some of the fragments {:?}", form.attested));
    }
    // C6: nor does a move bring more of them together than one failure may take.
    let fail_together = |one: &Place, other: &Place| match form.outlasts {
        FailureDomain::Nothing => false,
        FailureDomain::Disk => one.volume == other.volume,
        FailureDomain::Node | FailureDomain::Zone => one.node == other.node,
    };
    let is_needed = |one: &&Place| numbers(places.iter().filter(|other| !fail_together(one, other))).len() < data;
    let needed = places.iter().find(is_needed).filter(|_| lost == 0)?;
    Some(format!("would not outlast the {:?} of fragment {}", form.outlasts, needed.number))
}

impl Plane {
    /// At any time: every stripe that is listed or retired can be decoded, and outlasts what its write was acknowledged for.
    pub(super) fn check_stripes(&self) {
        let (masters, machines) = (self.masters.lock(), self.machines.lock().unwrap());
        let (mut places, strike) = (places(&masters, &machines), *self.struck.lock().unwrap());
        for ((node, address), rot) in self.rotten.lock().unwrap().iter() {
            if strike.is_some_and(|strike| strike.stamp <= rot.stamp)
                && let Some((stripe, number)) = StripeId::split(address)
                && let Some(places) = places.get_mut(&stripe)
            {
                places.retain(|place| (place.number, place.node, place.volume) != (number, *node, rot.volume));
            }
        }
        for (stripe, form) in masters.forms.iter().filter_map(|(address, form)| Some((StripeId::of(address)?, form))) {
            let places = places.remove(&stripe).unwrap_or_default();
            if let Some(weakness) = weakness(stripe, form, &places, strike.map_or(0, |strike| strike.disks)) {
                self.record.broken(format!("{stripe:?} {weakness}: {places:?}"));
            }
        }
    }

    /// Looks at the fragments that have come to a disk since the last step, from a writer, from repair or from another disk.
    pub(super) fn check_arrivals(&self) {
        let (masters, mut machines) = (self.masters.lock(), self.machines.lock().unwrap());
        for machine in machines.values_mut() {
            for (volume, address) in std::mem::take(&mut machine.disks.arrivals) {
                let Some((stripe, number)) = StripeId::split(&address) else { continue };
                if self.differs(machine, volume, address) {
                    self.record.broken(format!("{} has stored other bytes than those of {address}", machine.id));
                }
                // C5: only beside a fragment that is about to leave the node, by a table that it may know.
                let owns = |coding: &Coding, number| coding.owner(stripe, number) == Some(machine.id);
                let is_here = |other: u8| {
                    machine.disks.inventory.get(&volume).is_some_and(|it| it.contains(&stripe.fragment(other)))
                };
                for other in stripe.code().numbers().filter(|other| *other != number && is_here(*other)) {
                    self.record.note(Event::Beside, &[volume.0]);
                    if masters.codings.iter().all(|coding| owns(coding, number) == owns(coding, other)) {
                        self.record
                            .broken(format!("{volume} has got the fragments {number} and {other} of {stripe:?}"));
                    }
                }
            }
        }
    }

    /// C1: whether a fragment that has not rotted can be read, and is not what its writer made.
    fn differs(&self, machine: &Machine, volume: VolumeId, address: ChunkAddress) -> bool {
        let Some((stripe, number)) = StripeId::split(&address) else { return false };
        let has_rotted = self.rotten.lock().unwrap().contains_key(&(machine.id, address));
        let volume = machine.serving().into_iter().find(|it| it.id() == volume && !has_rotted);
        let Some(reader) = volume.and_then(|volume| volume.open(&address, 0..0).ok()) else { return false };
        let written = self.stripes.lock().unwrap()[&stripe].fragment(number);
        reader
            .read(0, reader.length())
            .is_ok_and(|body| (reader.outboard(), &body) != (written.proof(), written.data()))
    }

    /// C5: a stripe that something refers to, and of which a disk has two fragments.
    pub(super) fn crowded(&self) -> Option<String> {
        let (masters, machines) = (self.masters.lock(), self.machines.lock().unwrap());
        let mut stripes = places(&masters, &machines).into_iter();
        let (stripe, places) = stripes.find(|(stripe, places)| {
            let volumes: BTreeSet<VolumeId> = places.iter().map(|place| place.volume).collect();
            volumes.len() < places.len() && masters.forms.contains_key(&stripe.address())
        })?;
        Some(format!("fragments of {stripe:?} share a disk: {places:?}"))
    }

    /// A line for each disk with its space, and one for each stripe with its owners and where its fragments are.
    pub(super) fn describe_disks(&self) -> String {
        let (masters, machines) = (self.masters.lock(), self.machines.lock().unwrap());
        let mut lines = vec![String::new()];
        for machine in machines.values() {
            for volume in machine.serving() {
                let (id, free, draining) = (volume.id(), volume.report().free_bytes, volume.is_draining());
                lines.push(format!("{} {id}: {free} free, draining: {draining}, {:?}", machine.id, volume.packs()));
            }
        }
        for (stripe, places) in places(&masters, &machines) {
            let owners = Vec::from_iter(stripe.fragments().flat_map(|it| masters.owners(&it)).map(|node| node.0));
            let places = Vec::from_iter(places.iter().map(|it| format!("{} on {} {}", it.number, it.node, it.volume)));
            lines.push(format!("{} of {owners:?}: {}", stripe.address(), places.join(", ")));
        }
        lines.join("\n")
    }

    /// What keeps a cluster with a code from being at rest, beside what [`Plane::unrest`] looks for.
    pub(super) fn unrest_of_stripes(&self) -> Option<String> {
        if let Some(node) = self.nodes().into_iter().find(|node| self.lacks_disks(*node)) {
            return Some(format!("{node} lacks a disk"));
        }
        let crowded = self.crowded();
        let masters = self.masters.lock();
        let mut volumes = masters.state.membership.nodes.values().flat_map(|node| &node.volumes);
        let draining = volumes.find(|(_, volume)| volume.state == VolumeState::Draining);
        let retired = masters.forms.iter().find(|(_, form)| form.retired_until.is_some());
        let ownerless = masters.pieces().find(|piece| masters.owners(piece).is_empty());
        crowded
            .or(draining.map(|(volume, _)| format!("{volume} is not drained")))
            .or(retired.map(|(form, _)| format!("{form} is not released")))
            .or(ownerless.map(|piece| format!("{piece} has no owner")))
    }
}
