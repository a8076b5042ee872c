//! The leader's monitor of chunkservers: takes dead nodes out of the ring, retires rings whose moves are finished, forgets where
//! chunks were once misplaced, and raises alarms for operators.
//!
//! Its input (heartbeats) is soft state: known to this leader only and forgotten with it. So it only ever proposes, a new leader
//! waits as long for an unresponsive node as the old one did, and nothing here deletes anything. What is to be done is decided by
//! [`decide`], which is pure.

mod confirmed;
mod decide;
mod down;
mod misplaced;
mod room;

use crate::query;
use crate::server::{MasterServer, periodic};
use cairn_common::ids::{Epoch, NodeId};
use cairn_common::limits::DOWN_AFTER_MS;
use cairn_common::seam::seeded_bug;
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{Heartbeat, MasterError};
use cairn_common::wire::repair::LeaderDirectives;
use decide::{ClusterFacts, Decision, DiskRoom, DrainSpace, FinishedMoves, NodeReport, SilenceLimits, decide};
pub use room::RoomPolicy;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

/// Pause between two checks.
const PAUSE: Duration = Duration::from_secs(1);

/// Each node's last heartbeat, and its time on the monotonic clock.
pub(crate) type Heartbeats = Mutex<BTreeMap<NodeId, (Duration, Heartbeat)>>;

/// What this leader knows by watching.
#[derive(Debug)]
pub(crate) struct ChunkserverMonitor {
    limits: SilenceLimits,
    room: RoomPolicy,
    state: Mutex<MonitorState>,
    down: Mutex<down::DownNodes>,
}

#[derive(Debug, Default)]
struct MonitorState {
    /// Since when this master leads, on the monotonic clock.
    leading_since: Option<Duration>,
    /// The newest ring, and when it was first seen, in milliseconds of the wall clock.
    ring_seen: (Epoch, u64),
    alarms: Vec<String>,
    /// The alarm about disk space, if the disks are nearly full.
    short_of_room: Option<String>,
}

impl ChunkserverMonitor {
    /// A node that is unresponsive for `dead_after` leaves the ring.
    pub(crate) fn new(dead_after: Duration, room: RoomPolicy) -> ChunkserverMonitor {
        let down_after = Duration::from_millis(DOWN_AFTER_MS).min(dead_after);
        ChunkserverMonitor {
            limits: SilenceLimits { down_after, dead_after },
            room,
            state: Mutex::default(),
            down: Mutex::default(),
        }
    }

    /// Alarms for operators, one line each.
    pub(crate) fn alarms(&self) -> Vec<String> {
        let seen = self.seen();
        seen.alarms.iter().chain(&seen.short_of_room).cloned().collect()
    }

    /// Records the alarm about disk space; `None`: there is enough.
    fn note_room(&self, alarm: Option<String>) {
        let mut seen = self.seen();
        if let Some(alarm) = alarm.as_ref().filter(|_| seen.short_of_room.is_none()) {
            tracing::warn!(alarm, "needs attention");
        }
        seen.short_of_room = alarm;
    }

    fn seen(&self) -> MutexGuard<'_, MonitorState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the alarms; those that begin and end are logged.
    fn set_alarms(&self, alarms: Vec<String>) {
        let before = std::mem::replace(&mut self.seen().alarms, alarms.clone());
        for new in not_among(&alarms, &before) {
            tracing::warn!(alarm = new, "needs attention");
        }
        for over in not_among(&before, &alarms) {
            tracing::info!(alarm = over, "is over");
        }
    }

    /// When the newest ring was first seen; now, if that is `epoch` and new.
    fn ring_seen_ms(&self, epoch: Epoch, now_ms: u64) -> u64 {
        let mut seen = self.seen();
        if seen.ring_seen.0 < epoch {
            seen.ring_seen = (epoch, now_ms);
        }
        seen.ring_seen.1
    }

    /// Notes whether this master leads.
    fn leading(&self, leads: bool, now: Duration) -> bool {
        let mut seen = self.seen();
        seen.leading_since = leads.then(|| seen.leading_since.unwrap_or(now));
        if !leads {
            seen.alarms.clear();
            seen.short_of_room = None;
        }
        leads
    }
}

/// The `alarms` that none of `others` says too, ignoring numbers.
fn not_among<'a>(alarms: &'a [String], others: &[String]) -> Vec<&'a String> {
    fn words(alarm: &str) -> Vec<&str> {
        alarm.split([' ', '(']).filter(|word| word.parse::<u64>().is_err()).collect()
    }
    let others = BTreeSet::from_iter(others.iter().map(|other| words(other)));
    alarms.iter().filter(|alarm| !others.contains(&words(alarm))).collect()
}

/// Runs until the master stops.
pub(crate) async fn run(server: Weak<MasterServer>) {
    let (mut misplaced, mut moves) = (misplaced::Sweep::default(), FinishedMoves::default());
    let (mut room, mut majority) = (room::RoomKeeper::default(), None);
    while let Some(server) = periodic::next_tick(&server, PAUSE).await {
        note_majority(server.missing_majority(), &mut majority);
        if !server.watch.leading(server.status().leading, server.clock.monotonic()) {
            (room, moves) = Default::default();
            continue;
        }
        if let Err(error) = look(&server, &mut moves).await {
            tracing::debug!(%error, "what the chunkservers need is not done yet");
        }
        if let Err(error) = misplaced.go_on(&server).await {
            tracing::debug!(%error, "misplaced chunks are not looked at now");
        }
        if let Err(error) = room.go_on(&server).await {
            tracing::debug!(%error, "cannot free space now");
        }
    }
}

/// Logs when too few masters answer, and when enough do again.
fn note_majority(missing: Option<String>, told: &mut Option<String>) {
    if missing != *told {
        match &missing {
            Some(reason) => tracing::warn!("{reason}"),
            None => tracing::info!("a majority of the masters answers again"),
        }
        *told = missing;
    }
}

async fn look(server: &MasterServer, moves: &mut FinishedMoves) -> Result<(), MasterError> {
    let members = server.members()?;
    let decision = server.with_facts(|facts| decide(&members.membership, facts, moves, server.watch.limits))?;
    let Decision { drain, emptied, retire_before, forget, lost, alarms } = decision;
    server.watch.set_alarms(alarms.into_iter().chain(server.disks_alarm()).chain(server.placement_alarms()).collect());
    if let Some(before) = retire_before {
        tracing::info!(%before, "every node has finished its moves; earlier rings are retired");
        server.execute(Command::RetireEpochs { before }).await?;
    }
    if let Some(node) = drain {
        tracing::warn!(node = server.called(node), "a node is silent for too long and leaves the ring");
        server.execute(Command::DrainNode { node, undo: false }).await?;
    }
    for (node, volume) in emptied {
        tracing::info!(node = server.called(node), %volume, "a disk is empty and can be taken out");
        server.execute(Command::RetireVolume { node, volume, reason: "it was drained".to_owned() }).await?;
    }
    if seeded_bug("weights-from-heartbeats") {
        weigh_by_heartbeats(server).await?;
    }
    if let Some(chunks) = lost {
        server.execute(Command::SetLost { chunks }).await?;
    }
    // A forgotten node ends, so it hands its vote over first.
    let is_leaving =
        |node: &NodeId| !server.is_master(*node) && server.group_members().conf.voters.contains(&u64::from(node.0));
    // Last, since it may be refused for as long as a voter is down.
    if let Some(node) = forget.filter(|node| !is_leaving(node)) {
        let command = Command::RemoveNode { node };
        server.check_majority_after(&command).await?;
        tracing::info!(
            node = server.called(node),
            "a node was replaced, and its chunks are re-replicated: it is forgotten"
        );
        server.execute(command).await?;
    }
    Ok(())
}

/// The seeded bug: what a node says of its disks decides what it is given.
async fn weigh_by_heartbeats(server: &MasterServer) -> Result<(), MasterError> {
    let heard: Vec<(NodeId, u64)> = {
        let heartbeats = server.heartbeats.lock().unwrap_or_else(PoisonError::into_inner);
        let free = |heartbeat: &Heartbeat| heartbeat.volumes.iter().map(|volume| volume.free_bytes).sum::<u64>();
        heartbeats.iter().map(|(node, (_, heartbeat))| (*node, free(heartbeat))).collect()
    };
    for (node, free) in heard {
        let weight = Some(u32::try_from(free >> 30).unwrap_or(u32::MAX).max(1));
        server.execute(Command::SetNode { node, weight, zone: None }).await?;
    }
    Ok(())
}

impl MasterServer {
    /// Since when this master leads, on the monotonic clock: older heartbeats say little.
    pub(crate) fn leading_since(&self, now: Duration) -> Duration {
        self.watch.seen().leading_since.unwrap_or(now)
    }

    /// Calls `judge` with the facts that this leader has gathered.
    fn with_facts<T>(&self, judge: impl FnOnce(&ClusterFacts<'_>) -> T) -> Result<T, MasterError> {
        let (lost, left_silent) = (self.read(query::lost)?, self.read(query::left_silent)?);
        let replaced: Vec<NodeId> = self.read(query::replaced_nodes)?.into_iter().map(|(old, _)| old).collect();
        let (now, widest_code) = (self.clock.monotonic(), self.widest_code());
        let quarantined = self.reports.quarantined();
        let ring_seen_ms = self.watch.ring_seen_ms(self.members()?.membership.epoch(), self.clock.wall_ms());
        let since = self.leading_since(now);
        let heartbeats = self.heartbeats.lock().unwrap_or_else(PoisonError::into_inner);
        let heard = heartbeats.iter().map(|(node, (when, heartbeat))| {
            (*node, NodeReport { silent_for: now.saturating_sub((*when).max(since)), heartbeat })
        });
        let leading_for = now.saturating_sub(since);
        Ok(judge(&ClusterFacts {
            heard: heard.collect(),
            leading_for,
            ring_seen_ms,
            lost: &lost,
            left_silent: &left_silent,
            replaced: &replaced,
            quarantined,
            widest_code,
        }))
    }

    /// Space on the disks; `None`: a node has not reported yet, or there are no disks.
    pub(crate) fn disk_room(&self) -> Result<Option<DiskRoom>, MasterError> {
        let (members, limits) = (self.members()?, self.watch.limits);
        self.with_facts(|facts| DiskRoom::of(&members.membership, facts, limits))
    }

    /// Whether some chunk is known to be good on no node.
    pub(crate) fn has_lost_chunks(&self) -> Result<bool, MasterError> {
        let members = self.members()?;
        self.with_facts(|facts| facts.has_lost_chunks(&members.membership))
    }

    /// Whether this master leads and the disks are so full that history is given up.
    pub fn is_short_of_room(&self) -> bool {
        self.watch.seen().short_of_room.is_some()
    }

    /// Whether deleted files use space only because of a hold for this purpose.
    pub fn holds_back(&self, purpose: &str) -> bool {
        self.read(|view| query::holds_back(view, purpose, false)).unwrap_or(false)
    }

    /// The same for retired forms alone.
    pub fn holds_back_forms(&self, purpose: &str) -> bool {
        let has_coding = self.members().is_ok_and(|members| members.coding.is_some());
        has_coding && self.read(|view| query::holds_back(view, purpose, true)).unwrap_or(false)
    }

    /// Whether a node has been unresponsive long enough to count as down. A master that has not fully started is heard as a master.
    pub(crate) fn is_silent(&self, node: NodeId) -> Result<bool, MasterError> {
        let (limits, as_master) = (self.watch.limits, self.silence_of_master(node));
        self.with_facts(|facts| {
            as_master.map_or(facts.silence(node), |it| it.min(facts.silence(node))) >= limits.down_after
        })
    }

    /// Refuses to let a node leave if the others have no space for what it holds; or if that is not known yet, because this master
    /// has only just become leader.
    pub(crate) fn check_room_without(&self, node: NodeId) -> Result<(), MasterError> {
        let members = self.members()?;
        let membership = &members.membership;
        let known = membership.nodes.get(&node).ok_or(Refusal::NoSuchNode(node))?;
        let limits = self.watch.limits;
        let (unheard, room) = self.with_facts(|facts| {
            (facts.unheard(membership, limits), DrainSpace::without(membership, facts, limits, known))
        })?;
        if let Some(name) = unheard {
            let reason =
                format!("this master has just become the leader and has no heartbeat from {name} yet: try again soon");
            return Err(MasterError::Unavailable(reason));
        }
        if !room.is_enough() {
            let DrainSpace { held, free } = room;
            let reason =
                format!("the node holds {held} bytes, and the others can take {free} more: add capacity first");
            return Err(Refusal::Invalid(reason).into());
        }
        Ok(())
    }

    /// What the leader wants chunkservers to know.
    pub(crate) fn orders(&self) -> Result<LeaderDirectives, MasterError> {
        let members = self.members()?;
        let collection = self.read(query::collection)?;
        let now = self.clock.monotonic();
        let since = self.leading_since(now);
        let heartbeats = self.heartbeats.lock().unwrap_or_else(PoisonError::into_inner);
        let deadline =
            |node| heartbeats.get(&node).map_or(since, |(when, _)| (*when).max(since)) + self.watch.limits.down_after;
        let chunkservers = members.membership.nodes.values().filter(|node| decide::may_hold_chunks(node));
        let mut down = self.watch.down.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(LeaderDirectives {
            down: down.at(now, members.membership.revision, chunkservers.map(|node| node.id), deadline),
            collect_paused: collection.paused,
            collect_approved: collection.approved,
            rebalance: self.read(query::rebalance)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alarm_whose_figure_changes_is_not_a_new_one() {
        let alarms = ["node node-1 is draining: 20 chunks to go (4096 bytes)".to_owned()];
        let is_among = |alarm: &str, others| not_among(&[alarm.to_owned()], others).is_empty();
        assert!(is_among("node node-1 is draining: 7 chunks to go (512 bytes)", &alarms));
        assert!(!is_among("node node-2 is draining: 20 chunks to go (4096 bytes)", &alarms));
    }
}
