//! One member's part in the group: raft-rs, its log, and what waits for either. No threads, no channels, no clock: the caller supplies events and the time, and
//! carries out the effects. The running member (`node`) and the simulation drive the same code.

mod applied_entries;
mod group_commit;
mod proposals;

pub use applied_entries::{AppliedEntry, ReadLogError};
pub(super) use proposals::{EntryRoom, Proposal};

use super::applier::{self, ApplierTask, LocalBatch};
use super::log::{CachedLog, LogError, LogRetention, LogStore, SnapshotSource};
use super::logger;
use super::node::{GroupError, GroupMembers, GroupStatus, MemberProgress};
use super::read_index::{CoreView, LedGroup};
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::limits::ENTRY_MAX_BYTES;
use cairn_common::seam::seeded_bug;
use group_commit::GroupCommit;
use protobuf::Message as _;
use raft::eraftpb::{ConfChangeV2, ConfState, Entry, EntryType, HardState, Message, MessageType, Snapshot};
use raft::{Config, ProgressState, RawNode, Ready, SnapshotStatus, StateRole};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// Ticks between two heartbeats of a leader. A leader's thread may be held up, by a sync above all, for nearly as long as an
/// election takes less this: so heartbeats are frequent, and the election soon.
const HEARTBEAT_TICKS: usize = 2;
/// Ticks without a leader after which a follower starts an election, at least; at random up to twice as many.
const ELECTION_TICKS: usize = 10;
/// Ticks after which a snapshot is offered again to a member that does not fetch it.
const SNAPSHOT_TICKS: u32 = 40;

/// A change of the group's members.
pub(super) struct MemberChange {
    /// The members that it was planned for, as [`Core::members`] gave them.
    pub(super) from: ConfState,
    pub(super) change: ConfChangeV2,
    pub(super) waiter: oneshot::Sender<Result<(), GroupError>>,
}

/// The core's side effects, carried out immediately and in this order, and what it asks of its caller meanwhile.
pub(super) trait Effects {
    /// The time of a monotonic clock.
    fn now(&self) -> Duration;

    /// Commands that have arrived and are not given to the core yet.
    fn queued_commands(&self) -> usize;

    /// Tells the read rounds of the core's state. That precedes every message and all work that follows from it.
    fn publish(&mut self, view: CoreView);

    /// Sends messages to other members. They may be lost.
    fn send(&mut self, messages: Vec<Message>);

    /// Gives work to the applier. An error means that it has stopped.
    fn work(&mut self, work: ApplierTask) -> Result<(), String>;

    /// Replaces the state by the fetched one of this position, after all work given before. Durable on return; the last stamp
    /// in it.
    fn install(&mut self, index: u64, term: u64) -> Result<Stamp, String>;
}

/// How a core begins.
pub(super) struct CoreConfig {
    pub(super) node: NodeId,
    /// Members at the applied position.
    pub(super) conf: ConfState,
    /// Index of the last applied entry, and the last stamp in the state.
    pub(super) applied: (u64, Stamp),
    /// A number that no earlier run of this member had.
    pub(super) run: u64,
    /// Gives snapshots to members that have missed too much.
    pub(super) snapshots: Option<Arc<dyn SnapshotSource>>,
}

pub(super) struct Core<L: LogStore> {
    run: u64,
    raw: RawNode<CachedLog<L>>,
    pending: VecDeque<Proposal>,
    /// Batches that were proposed here and are not committed, by number.
    in_flight: BTreeMap<u64, LocalBatch>,
    group_commit: GroupCommit,
    changes: BTreeMap<u64, oneshot::Sender<Result<(), GroupError>>>,
    proposals: u64,
    /// This member leads, and an entry of its own term is applied: the state holds everything before its term.
    established: bool,
    applied: u64,
    /// Last stamp that was given.
    stamp: Stamp,
    entries: u64,
    syncs: u64,
    elections: u64,
    /// Term, vote and commit index that are not stored yet, because nothing depended on them alone.
    unsaved: Option<HardState>,
    /// Term and vote that are stored.
    voted: (u64, u64),
    /// For how many ticks members have been about to fetch the state.
    fetching: BTreeMap<u64, u32>,
    /// Members that answered this one as their leader within an election timeout, and the ticks that are left of it. raft-rs clears its
    /// `recent_active` of all members at each check of the quorum, so that alone shows healthy ones as silent until the next heartbeat.
    answering: BTreeMap<u64, usize>,
    /// Up to here this member does not need its log.
    spare: u64,
    retention: LogRetention,
    snapshots: Option<Arc<dyn SnapshotSource>>,
}

/// Opens raft-rs on a log. What the state has applied was committed, whatever the log remembers of it.
fn open<L: LogStore>(config: &CoreConfig, mut log: L) -> Result<RawNode<CachedLog<L>>, LogError> {
    let applied = config.applied.0;
    let (last, first) = (log.last_index()?, log.truncated()?.0 + 1);
    if applied > last || applied + 1 < first {
        return Err(LogError(format!(
            "it holds entries {first} to {last}, and the state is at {applied}: one of both is an old copy. Restore both \
             together. {}",
            cairn_common::remedy::NodeRemedy::ReplaceMaster
        )));
    }
    let mut hard_state = log.hard_state()?;
    if hard_state.commit < applied {
        hard_state.commit = applied;
        log.append(&[], Some(&hard_state))?;
    }
    let raft_config = Config {
        id: u64::from(config.node.0),
        applied,
        election_tick: ELECTION_TICKS,
        heartbeat_tick: HEARTBEAT_TICKS,
        max_size_per_msg: ENTRY_MAX_BYTES as u64,
        max_inflight_msgs: 64,
        max_committed_size_per_ready: 16 << 20,
        check_quorum: true,
        pre_vote: true,
        // Followers learn what is committed from the next entries, from heartbeats, and from the answers of read rounds: not by a
        // message of its own for each entry.
        skip_bcast_commit: true,
        ..Config::default()
    };
    let log = CachedLog::open(log, config.conf.clone(), config.snapshots.clone())?;
    RawNode::new(&raft_config, log, &logger::logger()).map_err(|error| LogError(error.to_string()))
}

impl<L: LogStore> Core<L> {
    pub(super) fn open(config: CoreConfig, log: L) -> Result<Core<L>, LogError> {
        let raw = open(&config, log)?;
        let voted = (raw.raft.term, raw.raft.vote);
        let last = raw.raft.raft_log.last_index();
        tracing::info!(term = voted.0, vote = voted.1, last, applied = config.applied.0, "the log is open");
        Ok(Core {
            run: config.run,
            raw,
            pending: VecDeque::new(),
            in_flight: BTreeMap::new(),
            group_commit: GroupCommit::default(),
            changes: BTreeMap::new(),
            proposals: 0,
            established: false,
            applied: config.applied.0,
            stamp: config.applied.1,
            entries: 0,
            syncs: 0,
            elections: 0,
            unsaved: None,
            voted,
            fetching: BTreeMap::new(),
            answering: BTreeMap::new(),
            spare: 0,
            retention: LogRetention::default(),
            snapshots: config.snapshots,
        })
    }

    /// A group of one need not wait for an election.
    pub(super) fn stand_if_alone(&mut self) -> Result<(), String> {
        if self.is_only_voter() { self.raw.campaign().map_err(|error| error.to_string()) } else { Ok(()) }
    }

    /// Takes a message of another member that the read rounds have passed on. An error ends the member: its log lacks what it has acknowledged.
    pub(super) fn step(&mut self, message: Message) -> Result<(), String> {
        // While a snapshot is requested raft-rs installs any that comes. A late one would drop entries that this member has acknowledged.
        let is_snapshot = message.get_msg_type() == MessageType::MsgSnapshot;
        if is_snapshot && message.get_snapshot().get_metadata().index < self.raw.raft.pending_request_snapshot {
            return Ok(());
        }
        self.check_log(&message)?;
        self.pass_on(message);
        Ok(())
    }

    /// A leader never sends a commit index beyond what this member has acknowledged. raft-rs would panic.
    fn check_log(&self, message: &Message) -> Result<(), String> {
        let last = self.raw.raft.raft_log.last_index();
        let is_heartbeat = message.get_msg_type() == MessageType::MsgHeartbeat && message.term >= self.raw.raft.term;
        if !is_heartbeat || message.commit <= last {
            return Ok(());
        }
        Err(format!(
            "its log ends with entry {last}, and another process has acknowledged entry {} as this node: a data directory was copied, or was \
             emptied. Run the process that has the log. If it is lost, take this node out with `cairn admin master remove`, and let one with an \
             empty data directory and a new join token take its place",
            message.commit
        ))
    }

    fn pass_on(&mut self, message: Message) {
        let is_answer =
            matches!(message.get_msg_type(), MessageType::MsgHeartbeatResponse | MessageType::MsgAppendResponse);
        if is_answer && message.term == self.raw.raft.term {
            self.answering.insert(message.from, ELECTION_TICKS);
        }
        if let Err(error) = self.raw.step(message) {
            tracing::debug!(%error, "a Raft message was not taken");
        }
    }

    /// Proposes a change of members. Only a leader can, one at a time. The waiter is answered in every case.
    pub(super) fn change(&mut self, MemberChange { from, change, waiter }: MemberChange) {
        match self.propose_change(&from, change) {
            Ok(number) => drop(self.changes.insert(number, waiter)),
            Err(error) => drop(waiter.send(Err(error))),
        }
    }

    /// Returns the number in the context of its entry.
    fn propose_change(&mut self, from: &ConfState, change: ConfChangeV2) -> Result<u64, GroupError> {
        if !self.is_established() {
            return Err(GroupError::NotLeader(self.leader()));
        }
        // Other threads see the members as of the last tick, which a slow sync holds up.
        if *from != self.raw.raft.prs().conf().to_conf_state() {
            return Err(GroupError::Overloaded);
        }
        self.proposals += 1;
        if let Err(error) = self.raw.propose_conf_change(self.context(self.proposals), change) {
            tracing::debug!(%error, "a change of members was not taken");
            return Err(GroupError::Overloaded);
        }
        // While another change is under way, raft-rs reports success and appends an empty entry without the context.
        let is_appended = self.raw.raft.pending_conf_index == self.raw.raft.raft_log.last_index();
        if is_appended { Ok(self.proposals) } else { Err(GroupError::Overloaded) }
    }

    pub(super) fn transfer_leader(&mut self, to: NodeId) {
        self.raw.transfer_leader(u64::from(to.0));
    }

    /// Asks the leader for a snapshot in place of the next entries. A leader cannot, and an election cancels the request.
    pub(super) fn request_snapshot(&mut self) {
        if let Err(error) = self.raw.request_snapshot() {
            tracing::debug!(%error, "no snapshot was requested");
        }
    }

    /// The group as this member has applied it and, if it leads, how far each member is.
    pub(super) fn members(&self) -> GroupMembers {
        let progress = self.raw.raft.prs();
        let conf = progress.conf().to_conf_state();
        let last = self.raw.raft.raft_log.last_index();
        let mut members = GroupMembers { conf, last, progress: Vec::new() };
        if self.is_established() {
            let all = progress.iter().filter_map(|(id, progress)| {
                let node = u32::try_from(*id).map(NodeId).ok()?;
                let active = progress.recent_active || self.answering.contains_key(id) || *id == self.raw.raft.id;
                Some(MemberProgress { node, matched: progress.matched, active })
            });
            members.progress = all.collect();
            members.progress.sort_by_key(|member| member.node);
        }
        members
    }

    /// A message to this member could not be delivered.
    pub(super) fn unreachable(&mut self, node: NodeId) {
        self.raw.report_unreachable(u64::from(node.0));
    }

    /// Everything up to `index` is applied; `stamp` is the last in the state.
    pub(super) fn applied(&mut self, index: u64, stamp: Stamp) -> Result<(), String> {
        // News of entries before a state that was installed since.
        if index <= self.applied {
            return Ok(());
        }
        self.raw.advance_apply_to(index);
        self.applied = index;
        self.stamp = self.stamp.max(stamp);
        let term = self.raw.raft.raft_log.term(index).unwrap_or(0);
        if self.raw.raft.state == StateRole::Leader && term == self.raw.raft.term {
            self.established = true;
        }
        if seeded_bug("purge-below-unflushed") { self.purge(index) } else { Ok(()) }
    }

    /// The state holds everything up to `index` without the log. What is in memory is kept, so that a follower that was briefly away needs no snapshot.
    pub(super) fn flushed(&mut self, index: u64) -> Result<(), String> {
        self.spare = index.min(self.raw.store().first_in_memory() - 1);
        self.trim()
    }

    /// Keeps the log for these readers from now on.
    pub(super) fn retain(&mut self, retention: LogRetention) -> Result<(), String> {
        self.retention = retention;
        self.trim()
    }

    fn trim(&mut self) -> Result<(), String> {
        self.raw.mut_store().trim(self.spare, &self.retention).map_err(|error| error.to_string())
    }

    /// Forgets entries up to `index`, those in memory as well: a member that lacks them needs a snapshot.
    pub(super) fn purge(&mut self, index: u64) -> Result<(), String> {
        self.raw.mut_store().compact(index).map_err(|error| error.to_string())
    }

    pub(super) fn tick(&mut self) {
        self.answering.retain(|_, ticks| {
            *ticks -= 1;
            *ticks > 0
        });
        self.raw.store().tick();
        self.raw.tick();
        self.offer_again();
    }

    /// raft-rs sends a member nothing while its snapshot is pending, until the outcome is reported. The snapshot message may be lost, or the fetch may fail: so
    /// the snapshot is offered again when none has been read for a while. After the last page a member still has to sync and install it.
    fn offer_again(&mut self) {
        if self.snapshots.as_ref().is_some_and(|snapshots| snapshots.is_read()) {
            return self.fetching.clear();
        }
        let all = self.raw.raft.prs().iter();
        let about_to = all.filter(|(_, progress)| progress.state == ProgressState::Snapshot).map(|(id, _)| *id);
        self.fetching = about_to.map(|id| (id, self.fetching.get(&id).map_or(0, |age| age + 1))).collect();
        for (id, age) in &mut self.fetching {
            if *age >= SNAPSHOT_TICKS {
                self.raw.report_snapshot(*id, SnapshotStatus::Failure);
                *age = 0;
            }
        }
    }

    /// Does all that can be done now: proposes what waits, and carries out what raft-rs asks for. An error
    /// ends the member: its log cannot be written.
    pub(super) fn advance(&mut self, wall_ms: u64, effects: &mut dyn Effects) -> Result<(), String> {
        loop {
            self.propose(wall_ms, effects.now())?;
            effects.publish(self.view());
            if !self.raw.has_ready() {
                return Ok(());
            }
            self.handle_ready(effects)?;
        }
    }

    /// Notifies all waiters that the outcome is unknown.
    pub(super) fn give_up(&mut self) {
        self.group_commit = GroupCommit::default();
        for local in std::mem::take(&mut self.in_flight).into_values() {
            applier::give_up(local.waiters);
        }
        for waiter in std::mem::take(&mut self.changes).into_values() {
            let _ = waiter.send(Err(GroupError::Unknown));
        }
    }

    pub(super) fn status(&self) -> GroupStatus {
        GroupStatus {
            term: self.raw.raft.term,
            leader: self.leader(),
            leading: self.is_established(),
            alone: self.is_established() && self.is_only_voter(),
            member: self.is_member(),
            applied: self.applied,
            stamp: self.stamp,
            entries: self.entries,
            syncs: self.syncs,
            elections: self.elections,
            commands: 0,
        }
    }

    /// What read rounds need to know.
    pub(super) fn view(&self) -> CoreView {
        let raft = &self.raw.raft;
        let group = self.is_established().then(|| LedGroup {
            conf: raft.prs().conf().to_conf_state(),
            matched: raft.prs().iter().map(|(id, progress)| (*id, progress.matched)).collect(),
        });
        CoreView {
            term: raft.term,
            leader: self.leader().map(|node| u64::from(node.0)),
            last: raft.raft_log.last_index(),
            committed: raft.raft_log.committed,
            applied: self.applied,
            group,
        }
    }

    /// Its term, if it leads, whether or not it may act already.
    #[cfg(test)]
    pub(super) fn leads(&self) -> Option<u64> {
        (self.raw.raft.state == StateRole::Leader).then_some(self.raw.raft.term)
    }

    /// Replaces the election timeout that raft-rs drew at random by one that follows from member and term, so that a run can be
    /// repeated.
    #[cfg(test)]
    pub(super) fn spread_elections(&mut self) {
        let raft = &mut self.raw.raft;
        let mixed = (raft.term.wrapping_mul(31) ^ raft.id).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        raft.set_randomized_election_timeout(ELECTION_TICKS + mixed as usize % ELECTION_TICKS);
    }

    fn is_established(&self) -> bool {
        self.established && self.raw.raft.state == StateRole::Leader
    }

    /// The leader, unless it has been unresponsive for so long that a voter would have started an election.
    fn leader(&self) -> Option<NodeId> {
        let raft = &self.raw.raft;
        let is_silent = raft.state != StateRole::Leader && raft.election_elapsed > 2 * ELECTION_TICKS;
        u32::try_from(raft.leader_id).ok().filter(|id| *id != 0 && !is_silent).map(NodeId)
    }

    /// Whether it is in the group. A learner that hears no leader may have been removed: it is not notified.
    fn is_member(&self) -> bool {
        let raft = &self.raw.raft;
        raft.promotable() || (raft.prs().get(raft.id).is_some() && self.leader().is_some())
    }

    fn is_only_voter(&self) -> bool {
        self.raw.raft.prs().is_singleton() && self.raw.raft.promotable()
    }

    fn context(&self, number: u64) -> Vec<u8> {
        [self.run.to_be_bytes(), number.to_be_bytes()].concat()
    }

    /// The number in a context that this run wrote.
    fn number_of(&self, context: &[u8]) -> Option<u64> {
        let (run, number) = context.split_first_chunk::<8>()?;
        let ours = u64::from_be_bytes(*run) == self.run;
        ours.then(|| number.try_into().map(u64::from_be_bytes).ok()).flatten()
    }

    /// Stores, sends and hands on what raft-rs asks for, in its order.
    fn handle_ready(&mut self, effects: &mut dyn Effects) -> Result<(), String> {
        let mut ready = self.raw.ready();
        match ready.ss() {
            Some(_) if self.raw.raft.state == StateRole::Leader => self.elections += 1,
            Some(_) => {
                self.established = false;
                self.give_up();
            }
            None => {}
        }
        // A leader's messages may go out while its own log is being synced (Raft thesis, 10.2.1).
        effects.send(ready.take_messages());
        let installed = !ready.snapshot().is_empty();
        if installed {
            self.install(ready.snapshot(), effects)?;
        }
        self.hand_on(ready.take_committed_entries(), effects)?;
        self.store(&ready)?;
        effects.send(ready.take_persisted_messages());
        let mut light = self.raw.advance_append(ready);
        // What this member's own sync committed is reported here and in no later `Ready`. It must be stored with the next entries like every other: a group of
        // one that has grown to three would restart as a group of one, and lead beside the others.
        if light.commit_index().is_some() && !seeded_bug("forget-own-commit") {
            self.unsaved = Some(self.raw.raft.hard_state());
        }
        if installed {
            // Else it would look for the entries before the state when it starts an election.
            self.raw.advance_apply_to(self.applied);
        }
        effects.publish(self.view());
        effects.send(light.take_messages());
        self.hand_on(light.take_committed_entries(), effects)
    }

    /// Replaces the state, then restarts the log after it. A crash in between is found at the next start by the state's own record of where it was installed.
    fn install(&mut self, snapshot: &Snapshot, effects: &mut dyn Effects) -> Result<(), String> {
        let metadata = snapshot.get_metadata();
        let (index, term) = (metadata.index, metadata.term);
        self.stamp = self.stamp.max(effects.install(index, term)?);
        self.applied = index;
        self.raw.mut_store().reset(index, term).map_err(|error| error.to_string())?;
        self.raw.mut_store().set_conf(metadata.get_conf_state().clone());
        Ok(())
    }

    fn store(&mut self, ready: &Ready) -> Result<(), String> {
        self.entries += ready.entries().len() as u64;
        self.unsaved = ready.hs().cloned().or(self.unsaved.take());
        // A new commit index alone need not be stored immediately. But it must come along with the next entries: if one of them is a change of members, a
        // member that restarted with it and without knowing that the change before is in force could be elected by former members.
        if ready.entries().is_empty() && (!ready.must_sync() || seeded_bug("skip-vote-sync")) {
            return Ok(());
        }
        let hard_state = self.unsaved.take();
        self.raw.mut_store().append(ready.entries(), hard_state.as_ref()).map_err(|error| error.to_string())?;
        self.syncs += 1;
        if let Some(HardState { term, vote, .. }) = hard_state
            && (term, vote) != self.voted
        {
            self.voted = (term, vote);
            tracing::info!(term, vote, "the vote is stored");
        }
        Ok(())
    }

    fn hand_on(&mut self, entries: Vec<Entry>, effects: &mut dyn Effects) -> Result<(), String> {
        for entry in entries {
            let number = self.number_of(&entry.context);
            if entry.entry_type == EntryType::EntryNormal {
                let local = number.and_then(|number| self.in_flight.remove(&number));
                if let Some(local) = local.as_ref().filter(|_| self.in_flight.is_empty()) {
                    let waiting = self.pending.len() + effects.queued_commands();
                    self.group_commit.committed(effects.now(), local.batch.commands.len(), waiting);
                }
                effects.work(ApplierTask::Entry(entry, local))?;
                continue;
            }
            let mut change = ConfChangeV2::default();
            change.merge_from_bytes(&entry.data).map_err(|error| format!("entry {}: {error}", entry.index))?;
            // A change that is invalid at its position in the log, such as one that leaves no voter, changes nothing: every member decides the same, and none
            // may exit because of an entry that is permanently in the log.
            let conf = self.raw.apply_conf_change(&change).unwrap_or_else(|error| {
                tracing::warn!(%error, index = entry.index, "a change of members is void");
                self.raw.raft.prs().conf().to_conf_state()
            });
            self.raw.mut_store().set_conf(conf.clone());
            self.step_down_without_vote(effects);
            let waiter = number.and_then(|number| self.changes.remove(&number));
            effects.work(ApplierTask::Conf { index: entry.index, term: entry.term, conf, waiter })?;
        }
        Ok(())
    }

    /// A leader that a change demoted steps down. No leader proposes that, but its predecessor may have. raft-rs 0.7 lets it lead on,
    /// although the one other voter may have elected itself by then; and if it is no longer a member, the process ends with the next entry that
    /// is stored or committed.
    fn step_down_without_vote(&mut self, effects: &mut dyn Effects) {
        if self.raw.raft.state != StateRole::Leader || self.raw.raft.promotable() {
            return;
        }
        effects.publish(self.view());
        let raft = &mut self.raw.raft;
        // Said while it led, and raft-rs takes messages of none but a leader before the next sync.
        effects.send(std::mem::take(&mut raft.msgs));
        tracing::info!(term = raft.term, "this master leads no more: a change took its vote");
        raft.become_follower(raft.term, 0);
    }
}

#[cfg(test)]
mod tests {
    use super::super::log::{EngineLog, MemoryLog, TakenSnapshot};
    use super::*;
    use crate::group_plan::GroupChange;
    use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

    struct IsRead(AtomicBool);

    impl SnapshotSource for IsRead {
        fn take(&self, _: NodeId) -> Option<TakenSnapshot> {
            None
        }

        fn oldest_in_use(&self) -> Option<u64> {
            None
        }

        fn is_read(&self) -> bool {
            self.0.load(SeqCst)
        }
    }

    #[test]
    fn a_member_has_time_to_install_a_snapshot_however_long_it_has_fetched() {
        let source = Arc::new(IsRead(AtomicBool::new(true)));
        let conf = ConfState { voters: vec![1], learners: vec![2], ..ConfState::default() };
        let snapshots = Some(Arc::clone(&source) as Arc<dyn SnapshotSource>);
        let config = CoreConfig { node: NodeId(1), conf, applied: (0, Stamp(0)), run: 1, snapshots };
        let mut core = Core::open(config, MemoryLog::default()).unwrap();
        core.stand_if_alone().unwrap();
        core.raw.raft.mut_prs().get_mut(2).unwrap().become_snapshot(1);
        let mut is_pending_after = |ticks| {
            (0..ticks).for_each(|_| core.offer_again());
            core.raw.raft.prs().get(2).unwrap().state == ProgressState::Snapshot
        };
        assert!(is_pending_after(10 * SNAPSHOT_TICKS));
        source.0.store(false, SeqCst);
        assert!(is_pending_after(SNAPSHOT_TICKS));
        assert!(!is_pending_after(1), "a member that never installs it is offered another");
    }

    #[test]
    fn a_member_is_active_at_every_tick_until_it_stops_answering() {
        let conf = ConfState { voters: vec![1], learners: vec![2], ..ConfState::default() };
        let config = CoreConfig { node: NodeId(1), conf, applied: (0, Stamp(0)), run: 1, snapshots: None };
        let mut core = Core::open(config, MemoryLog::default()).unwrap();
        core.stand_if_alone().unwrap();
        core.established = true;
        let (msg_type, term) = (MessageType::MsgHeartbeatResponse, core.raw.raft.term);
        for tick in 0..3 * ELECTION_TICKS {
            if tick.is_multiple_of(HEARTBEAT_TICKS) {
                core.step(Message { msg_type, from: 2, to: 1, term, ..Message::default() }).unwrap();
            }
            core.tick();
            assert!(core.members().progress[1].active, "at tick {tick}");
        }
        (0..ELECTION_TICKS).for_each(|_| core.tick());
        assert!(!core.members().progress[1].active);
    }

    #[test]
    fn a_change_is_refused_if_it_was_planned_for_other_members_or_another_is_under_way() {
        let conf = ConfState { voters: vec![1], ..ConfState::default() };
        let config =
            CoreConfig { node: NodeId(1), conf: conf.clone(), applied: (0, Stamp(0)), run: 1, snapshots: None };
        let mut core = Core::open(config, MemoryLog::default()).unwrap();
        core.stand_if_alone().unwrap();
        core.established = true;
        let mut add_learner = |from: &ConfState, node| {
            let (waiter, mut answer) = oneshot::channel();
            let change = GroupChange::AddLearners(vec![NodeId(node)]).to_raft();
            core.change(MemberChange { from: from.clone(), change, waiter });
            answer.try_recv().ok()
        };
        let refused = Some(Err(GroupError::Overloaded));
        assert_eq!(add_learner(&ConfState { learners: vec![4], ..conf.clone() }, 2), refused);
        assert_eq!(add_learner(&conf, 2), None, "it waits for its commit");
        assert_eq!(add_learner(&conf, 3), refused);
    }

    /// Opens a member on a log of many entries, none of which the state has applied, and returns where its log ends.
    fn reopened(mut log: impl LogStore) -> u64 {
        let entries: Vec<Entry> = (1..=5_000).map(|index| Entry { index, term: 1, ..Entry::default() }).collect();
        log.append(&entries, Some(&HardState { term: 1, commit: 5_000, ..HardState::default() })).unwrap();
        let conf = ConfState { voters: vec![1, 2, 3], ..ConfState::default() };
        let config = CoreConfig { node: NodeId(1), conf, applied: (0, Stamp(0)), run: 1, snapshots: None };
        Core::open(config, log).unwrap().raw.raft.raft_log.last_index()
    }

    #[test]
    fn a_restart_keeps_every_entry_however_many_are_not_applied() {
        assert_eq!(reopened(MemoryLog::default()), 5_000);
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(reopened(EngineLog::open(folder.path()).unwrap()), 5_000);
    }
}
