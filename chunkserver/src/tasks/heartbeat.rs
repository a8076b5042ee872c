//! Reporting the node's status to the masters, and which volumes must never serve again.

use super::Signals;
use super::missed_writes::{MissedWrites, Writes};
use crate::service::Service;
use crate::start::FailedDisk;
use crate::start::boot::call;
use crate::store::volume::VolumeHealth;
use crate::upkeep::{ClusterView, UpkeepProgress};
use cairn_common::error::ErrorKind;
use cairn_common::ids::{BootCount, Epoch, NodeId, VolumeId};
use cairn_common::limits::{AWAY_AFTER_MS, HEARTBEAT_MS};
use cairn_common::membership::VolumeState;
use cairn_common::seam::{Clock, seeded_bug};
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{
    Caller, Heartbeat, Master, MasterCall, MasterError, MasterReply, MasterRequest, StatePosition, VolumeReport,
    newer_membership,
};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const AWAY: Duration = Duration::from_millis(AWAY_AFTER_MS);

/// The task's parts.
pub(crate) struct Heartbeats {
    pub(crate) node: NodeId,
    pub(crate) boot: BootCount,
    pub(crate) service: Arc<Service>,
    pub(crate) master: Arc<dyn Master>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) signals: Signals,
    pub(crate) view: Arc<ClusterView>,
    pub(crate) progress: Arc<UpkeepProgress>,
}

impl Heartbeats {
    /// Runs until it is told to stop, or the masters say that this run has ended.
    pub(crate) async fn run(self) {
        // Volumes whose retirement the masters have not acknowledged yet.
        let known = self.service.failed_disks().clone().into_iter().filter(|fault| fault.retire);
        let mut retiring: BTreeMap<VolumeId, String> =
            known.filter_map(|fault| Some((fault.volume?, fault.reason))).collect();
        let mut retired: Vec<VolumeId> = Vec::new();
        let mut out: Vec<VolumeId> = Vec::new();
        let failed = self.signals.failed();
        let (mut state, mut heard_at) = (StatePosition::default(), self.clock.monotonic());
        let (mut missed, mut damaged) = (MissedWrites::default(), 0);
        loop {
            for volume in self.service.store().volumes().iter() {
                let health = volume.health();
                // Whatever took it out, its chunks must be re-replicated.
                if health == VolumeHealth::Serving {
                    out.retain(|back| *back != volume.id());
                } else if !out.contains(&volume.id()) {
                    out.push(volume.id());
                    self.progress.volume_lost();
                    self.view.kick();
                }
                if let VolumeHealth::Retired(reason) = health
                    && !retired.contains(&volume.id())
                {
                    retiring.insert(volume.id(), reason);
                }
            }
            // First, since receipts of these volumes count until the masters know.
            for (volume, reason) in retiring.clone() {
                if self.retire(volume, reason).await {
                    retiring.remove(&volume);
                    retired.push(volume);
                }
            }
            let store = self.service.store();
            let writes = missed.look(self.node, &*self.master, store, &*self.clock).await;
            // Whoever found it bad, a replica that was quarantined is missing.
            let before =
                std::mem::replace(&mut damaged, store.reports().iter().map(|report| report.damaged).sum::<u64>());
            if writes == Writes::Missed || damaged > before {
                self.compare_again();
            }
            if self.beat(&mut state, &mut heard_at, writes).await {
                self.service.fence();
                self.signals.fence();
                return;
            }
            tokio::select! {
                biased;
                () = self.signals.stopped() => return,
                () = failed.notified() => {}
                () = self.progress.completed() => {}
                () = self.clock.sleep(Duration::from_millis(HEARTBEAT_MS)) => {}
            }
        }
    }

    /// Chunks may be missing: starts a round, and claims nothing until its end.
    fn compare_again(&self) {
        if seeded_bug("no-round-after-absence") {
            return;
        }
        self.progress.doubt();
        self.view.kick();
    }

    /// Returns whether the masters know that the volume is retired permanently.
    async fn retire(&self, volume: VolumeId, reason: String) -> bool {
        let command = Command::RetireVolume { node: self.node, volume, reason };
        match call(&*self.master, self.node, command).await {
            Ok(_) | Err(MasterError::Refused(Refusal::NoSuchVolume { .. })) => {
                tracing::warn!(%volume, "the masters have retired a volume");
                true
            }
            Err(error) => {
                tracing::warn!(%volume, %error, "the masters do not know yet that a volume is retired");
                false
            }
        }
    }

    async fn ask(&self, request: MasterRequest) -> Result<MasterReply, MasterError> {
        self.master.call(&Caller::Node(self.node), MasterCall { actor: None, request }).await
    }

    /// Fetches the newest membership.
    async fn learn(&self) {
        // Only this task changes the view, so both are of one revision.
        let (before, coding) = (self.view.membership(), self.view.coding());
        let known = before.as_deref().map(|membership| (membership, coding));
        match newer_membership(&*self.master, &Caller::Node(self.node), known).await {
            Ok(Some((membership, coding))) => {
                let disks = membership.nodes.get(&self.node).map(|node| node.volumes.clone()).unwrap_or_default();
                for volume in self.service.store().volumes().iter() {
                    let is_leaving = disks.get(&volume.id()).is_some_and(|disk| disk.state != VolumeState::Live);
                    volume.set_draining(is_leaving);
                }
                let wants_more = self.view.membership().is_some_and(|known| known.replicas < membership.replicas);
                if let Err(error) = self.view.set_membership(membership, coding) {
                    tracing::error!(%error, "the ring cannot be used");
                }
                if wants_more {
                    self.compare_again();
                }
            }
            Ok(None) => {}
            Err(error) => tracing::debug!(%error, "the membership was not fetched"),
        }
    }

    /// Returns whether this run has ended. `state`: the masters' last reported state position, sent back to them. `heard_at`: when they last
    /// answered, on the monotonic clock.
    async fn beat(&self, state: &mut StatePosition, heard_at: &mut Duration, writes: Writes) -> bool {
        let store = self.service.store();
        // A disk that hangs must not make the node look dead: then the masters get the last known values.
        tokio::select! {
            biased;
            () = store.refresh() => {}
            () = self.clock.sleep(Duration::from_millis(HEARTBEAT_MS / 2)) => {}
        }
        let mut volumes = store.reports();
        volumes.extend(self.service.failed_disks().iter().filter_map(report_of));
        let was_away = |heard_at: Duration| self.clock.monotonic().saturating_sub(heard_at) > AWAY;
        if was_away(*heard_at) && !seeded_bug("no-round-after-absence") {
            self.progress.doubt();
        }
        let (boot, mut upkeep) = (self.boot, self.progress.now());
        // Its index may still answer from memory, and count replicas that cannot be read.
        let has_unreadable = store.volumes().iter().any(|volume| volume.is_serving() && volume.unreadable().is_some());
        if writes == Writes::Late || has_unreadable {
            upkeep.complete = Epoch(0);
        }
        let request = MasterRequest::Heartbeat(Heartbeat { boot, volumes, upkeep, state: *state });
        match self.ask(request).await {
            Ok(MasterReply::HeartbeatAck { revision, orders, state: position }) => {
                if was_away(std::mem::replace(heard_at, self.clock.monotonic())) {
                    self.compare_again();
                }
                *state = position;
                self.view.set_orders(orders);
                if revision > self.view.revision() {
                    self.learn().await;
                }
                false
            }
            Ok(_) => false,
            Err(MasterError::Refused(Refusal::StaleBoot { .. })) => {
                tracing::error!(node = %self.node, boot = %self.boot, "the masters were restored, or another process runs as this node; this one must end");
                true
            }
            Err(error) if matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Unknown) => {
                tracing::debug!(%error, "a heartbeat was not acknowledged");
                false
            }
            Err(error) => {
                tracing::warn!(%error, "a heartbeat was refused");
                false
            }
        }
    }
}

/// A disk that is out of service since the start, as far as it has a name.
fn report_of(fault: &FailedDisk) -> Option<VolumeReport> {
    Some(VolumeReport {
        volume: fault.volume?,
        label: fault.path.file_name()?.to_string_lossy().into_owned(),
        capacity_bytes: 0,
        used_bytes: 0,
        free_bytes: 0,
        chunks: 0,
        damaged: 0,
        fault: Some(fault.reason.clone()),
        draining: false,
        slow: false,
        oldest_slot_ms: 0,
    })
}
