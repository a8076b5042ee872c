//! The cluster's code, and disks that leave: what an administrator asks for, and the tables that follow the membership.

use super::{Masters, MastersInner};
use cairn_common::coding::{CodeMember, CodeTable, Coding, FailureDomain};
use cairn_common::ids::{Epoch, NodeId, VolumeId};
use cairn_common::limits::EPOCHS_KEPT_MAX;
use cairn_common::membership::VolumeState;
use cairn_common::ring::Ring;
use cairn_common::stripe::StripeId;
use cairn_common::wire::coding::SetCode;
use cairn_common::wire::master::VolumeReport;
use std::sync::Arc;

impl Masters {
    /// Sets the code, unless the disks are too few for it.
    pub(in super::super) fn set_code(&self, set: SetCode) -> bool {
        let mut inner = self.lock();
        let coding = Coding::set(inner.coding.as_deref(), set, &inner.state.membership, inner.state.stamp);
        let fits = coding.code.is_none_or(|code| coding.disks() >= usize::from(code.width()));
        if fits {
            inner.adopt(coding);
            inner.change_membership(|_| ());
        }
        fits
    }

    /// Has a disk drained, unless a code that is in use needs it.
    pub(in super::super) fn drain(&self, node: NodeId, volume: VolumeId) -> bool {
        let mut inner = self.lock();
        let disks: usize = CodeMember::all(&inner.state.membership).iter().map(|it| usize::from(it.disks)).sum();
        let stored = inner.forms.keys().filter_map(StripeId::of).map(|stripe| stripe.code());
        let written = inner.coding.as_ref().and_then(|coding| coding.code);
        let is_spare = stored.chain(written).all(|code| usize::from(code.width()) < disks);
        if is_spare {
            inner.set_volumes(node, &[volume], VolumeState::Draining);
        }
        is_spare
    }
}

impl MastersInner {
    pub(in super::super) fn set_volumes(&mut self, node: NodeId, volumes: &[VolumeId], state: VolumeState) {
        self.change_membership(|membership| {
            let known = membership.nodes.get_mut(&node).into_iter().flat_map(|node| &mut node.volumes);
            known.filter(|(id, _)| volumes.contains(id)).for_each(|(_, volume)| volume.state = state);
        });
    }

    /// As the leading master does it: a draining disk is retired when its node knows that it is draining, and reports it empty.
    pub(super) fn retire_emptied(&mut self, node: NodeId, reports: &[VolumeReport]) {
        for report in reports.iter().filter(|it| it.draining && it.fault.is_none() && it.chunks == 0) {
            let known = self.state.membership.nodes[&node].volumes.get(&report.volume);
            if known.is_some_and(|volume| volume.state == VolumeState::Draining) {
                self.set_volumes(node, &[report.volume], VolumeState::Retired);
            }
        }
    }

    /// Has the tables follow a membership that was at `epoch`. Fragments get other owners only with a new ring, and at the limit of rings
    /// the tables wait.
    pub(super) fn follow_members(&mut self, epoch: Epoch, is_settled: bool) {
        let (Some(coding), membership) = (&self.coding, &mut self.state.membership) else { return };
        let Some(next) = coding.following(membership, is_settled, self.state.stamp) else { return };
        if membership.epoch() == epoch && !next.has_owners_of(coding) {
            if membership.rings.len() > EPOCHS_KEPT_MAX {
                return;
            }
            let mut repeated = self.state.ring.spec().clone();
            repeated.epoch = Epoch(epoch.0 + 1);
            self.state.ring = Ring::new(repeated.clone()).unwrap();
            membership.rings.push(repeated);
        }
        self.adopt(next);
    }

    fn adopt(&mut self, coding: Coding) {
        let survival =
            |table: &CodeTable| table.survival(&coding.members, |_| true).map(FailureDomain::of).unwrap_or_default();
        self.survivals = coding.tables.iter().map(|table| (table.code, survival(table))).collect();
        for (address, form) in &mut self.forms {
            if let Some(stripe) = StripeId::of(address) {
                form.outlasts = form.outlasts.min(self.survivals[&stripe.code()]);
            }
        }
        let coding = Arc::new(coding);
        self.codings.push(Arc::clone(&coding));
        self.coding = Some(coding);
    }
}
