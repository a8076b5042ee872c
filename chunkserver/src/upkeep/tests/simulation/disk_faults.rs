//! What happens only to a cluster with a code: disks are lost, unplugged, drained and replaced, and the code changes.
//!
//! As many disks of a node are lost at once as every stripe has parity for, which may be all of them. Any number may be unplugged, for those return.

use super::Plane;
use super::record::Event;
use cairn_common::ids::{NodeId, VolumeId};
use cairn_common::membership::VolumeState;
use cairn_common::seam::Random as _;
use cairn_common::sim::SeededRandom;
use cairn_common::stripe::StripeId;
use cairn_common::wire::coding::SetCode;

/// Steps in which an operator comes to a node that lacks a disk, on average.
const REPAIR_STEPS: u64 = 30;

/// Each is a number of steps, in which it happens once on average; zero: never.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct DiskFaultRates {
    lose: u64,
    unplug: u64,
    drain: u64,
    set_code: u64,
}

impl DiskFaultRates {
    pub(super) fn draw(random: &SeededRandom) -> DiskFaultRates {
        let one_of = |choices: &[u64]| choices[random.below(choices.len() as u64) as usize];
        DiskFaultRates {
            lose: one_of(&[0, 80, 20]),
            unplug: one_of(&[0, 0, 100]),
            drain: one_of(&[0, 100]),
            set_code: one_of(&[0, 120, 60]),
        }
    }
}

impl Plane {
    /// What may happen in one step.
    pub(super) fn disk_faults(&self, node: NodeId) {
        self.repair_machines();
        if self.once_in(self.disk_weather.set_code) {
            self.set_code();
        }
        if self.once_in(self.disk_weather.lose) && self.struck().is_none() && self.is_whole() {
            self.lose_disks(node);
        }
        // A disk that was struck may still fail, and a node does not start without any.
        if self.once_in(self.disk_weather.unplug) && self.struck().is_none() {
            self.unplug(node, 1 + self.random.below(self.layout.disks as u64 - 1) as usize);
        }
        if self.once_in(self.disk_weather.drain)
            && self.struck().is_none()
            && let [(volume, _), _, ..] = self.live_disks(node)[..]
            && self.masters.drain(node, volume)
        {
            self.record.note(Event::Drain, &[u64::from(node.0), volume.0]);
        }
    }

    pub(super) fn set_code(&self) {
        let setting = self.layout.settings[self.random.below(self.layout.settings.len() as u64) as usize];
        let is_set = self.masters.set_code(SetCode { setting, compresses: Some(self.random.below(4) > 0) });
        self.record.note(Event::Code, &[u64::from(is_set)]);
    }

    /// The disks of a node that take chunks now, with their labels, beginning with any.
    pub(super) fn live_disks(&self, node: NodeId) -> Vec<(VolumeId, String)> {
        let (masters, machines) = (self.masters.lock(), self.machines.lock().unwrap());
        let known = &masters.state.membership.nodes[&node].volumes;
        let serving = machines[&node].serving().into_iter().map(|volume| volume.id());
        let live = serving.filter(|id| known[id].state == VolumeState::Live);
        let mut live: Vec<_> = live.map(|id| (id, known[&id].label.clone())).collect();
        let first = self.random.below(live.len().max(1) as u64) as usize;
        live.rotate_left(first);
        live
    }

    /// An operator restarts the nodes that lack a disk, with those that were unplugged or with new ones.
    pub(super) fn repair_machines(&self) {
        for node in self.nodes().into_iter().filter(|_| self.layout.has_code() && self.once_in(REPAIR_STEPS)) {
            if self.lacks_disks(node) && self.machines.lock().unwrap()[&node].is_running() {
                self.stop(node);
                self.machines.lock().unwrap().get_mut(&node).expect("one of ours").disks.unplugged.clear();
            }
        }
    }

    pub(super) fn lacks_disks(&self, node: NodeId) -> bool {
        self.live_disks(node).len() < self.layout.disks
            || !self.machines.lock().unwrap()[&node].disks.unplugged.is_empty()
    }

    /// Restarts a node without `count` of its disks, unless none would be left.
    pub(super) fn unplug(&self, node: NodeId, count: usize) {
        let live = self.live_disks(node);
        if live.len() <= count {
            return;
        }
        self.stop(node);
        let labels = live.into_iter().take(count).map(|(_, label)| label);
        self.machines.lock().unwrap().get_mut(&node).expect("one of ours").disks.unplugged.extend(labels);
        self.record.note(Event::Unplug, &[u64::from(node.0), count as u64]);
    }

    /// The node crashes, and the masters are told that some of its disks will not return.
    fn lose_disks(&self, node: NodeId) {
        let mut lost: Vec<VolumeId> = self.live_disks(node).into_iter().map(|(volume, _)| volume).collect();
        // The last machine keeps a disk: uploads that are under way have no other.
        let most = lost.len().saturating_sub(usize::from(self.layout.nodes == 1));
        lost.truncate(most.min(1 + self.random.below(3) as usize));
        while !self.have_parity_for(node, &lost) {
            lost.pop();
        }
        if lost.is_empty() {
            return;
        }
        self.crash(node);
        let mut masters = self.masters.lock();
        masters.set_volumes(node, &lost, VolumeState::Retired);
        self.note_strike(node, masters.state.stamp, lost.len());
        self.record.note(Event::Fault, &[u64::from(node.0), lost.len() as u64]);
    }

    fn have_parity_for(&self, node: NodeId, lost: &[VolumeId]) -> bool {
        let (masters, machines) = (self.masters.lock(), self.machines.lock().unwrap());
        let inventory = &machines[&node].disks.inventory;
        masters.forms.keys().filter_map(StripeId::of).all(|stripe| {
            let gone = stripe.fragments().filter(|it| lost.iter().any(|volume| inventory[volume].contains(it)));
            gone.count() <= usize::from(stripe.code().parity())
        })
    }
}
