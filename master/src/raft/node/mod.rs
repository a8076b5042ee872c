//! A running member: the thread that drives the core, and the handle that the rest of the process holds.
//!
//! Everything that reaches the core comes through one bounded queue, so that only one thread ever touches raft-rs. Committed entries go to
//! the applier's thread. Read rounds need neither thread while there is nothing to apply.

mod inbox;
mod reads;

use super::StateMachine;
use super::applier::{Applier, ApplierEvent, ApplierTask};
use super::batch::encode_command;
use super::core::{AppliedEntry, Core, CoreConfig, Effects, MemberChange, Proposal, ReadLogError};
use super::log::{LogError, LogRetention, LogStore, SnapshotSource};
use super::read_index::{self, CoreView, ReadRounds};
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::seam::{Clock, spawn_thread};
use cairn_common::wire::command::{CommandResult, Envelope};
use inbox::Inbox;
use raft::eraftpb::{ConfChangeV2, ConfState, Message};
use reads::SharedReads;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Time between two ticks of raft-rs.
const TICK: Duration = Duration::from_millis(50);
/// Committed entries that wait to be applied.
const APPLY_QUEUE: usize = 64;

/// Receives the result of a proposal.
pub(super) type Waiter = oneshot::Sender<Result<CommandResult, GroupError>>;

/// Takes messages to other members, on any thread. Must not block.
pub type Outbox = Arc<dyn Fn(Vec<Message>) + Send + Sync>;

/// A command was not executed, or its outcome is unknown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GroupError {
    /// Another member leads, if known which; nothing was done.
    #[error("this master does not lead")]
    NotLeader(Option<NodeId>),
    /// Too many commands wait, or another change of members came first; nothing was done.
    #[error("too many commands wait")]
    Overloaded,
    /// The command may or may not be executed.
    #[error("the outcome is not known")]
    Unknown,
    /// The group has stopped; nothing was done.
    #[error("the group has stopped")]
    Stopped,
}

/// How a member of a group is made.
pub struct GroupConfig {
    /// This member.
    pub node: NodeId,
    /// A number that no earlier run of this member had.
    pub run: u64,
    /// Takes messages to other members.
    pub outbox: Outbox,
    /// Gives snapshots to members that have missed too much.
    pub snapshots: Option<Arc<dyn SnapshotSource>>,
    /// What the log is kept for, until [`RaftMember::retain_log`] is called.
    pub retention: LogRetention,
    /// Called with the reason when the group stops on its own. The process should end: its log or its state is in doubt.
    pub fatal: Box<dyn Fn(String) + Send>,
}

/// A member's Raft status.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupStatus {
    /// Its term.
    pub term: u64,
    /// The leader, as far as this member knows.
    pub leader: Option<NodeId>,
    /// Whether it leads and everything before its term is applied.
    pub leading: bool,
    /// Whether it leads and is the only voter.
    pub alone: bool,
    /// Whether it is in the group, as voter or learner, as far as it knows.
    pub member: bool,
    /// Index of the last applied entry.
    pub applied: u64,
    /// Last stamp in the state.
    pub stamp: Stamp,
    /// Entries appended since it started.
    pub entries: u64,
    /// Syncs of the log since it started.
    pub syncs: u64,
    /// How often it was elected since it started.
    pub elections: u64,
    /// Commands proposed here since it started.
    pub commands: u64,
}

/// How far a member is, as the leader knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberProgress {
    /// Which.
    pub node: NodeId,
    /// Index of the last entry that it is known to have on disk.
    pub matched: u64,
    /// Whether it was active within the last election timeout.
    pub active: bool,
}

/// The members of a group, as one of them sees them.
#[derive(Clone, Debug, Default)]
pub struct GroupMembers {
    /// As it has applied them.
    pub conf: ConfState,
    /// Index of the last entry of its own log.
    pub last: u64,
    /// How far each is, by node, if it leads; else empty.
    pub progress: Vec<MemberProgress>,
}

/// A follower that lacks no more entries than this has caught up.
const CAUGHT_UP_ENTRIES: u64 = 1000;

impl GroupMembers {
    /// Entries that the slowest member lacks, if this one leads.
    pub fn lag(&self) -> u64 {
        self.progress.iter().map(|member| self.last.saturating_sub(member.matched)).max().unwrap_or(0)
    }

    /// Members that follow without a vote and have all but the last entries.
    pub fn caught_up(&self) -> Vec<NodeId> {
        let is_close = |member: &&MemberProgress| {
            let is_learner = self.conf.learners.contains(&u64::from(member.node.0));
            is_learner && member.active && member.matched + CAUGHT_UP_ENTRIES >= self.last && member.matched > 0
        };
        self.progress.iter().filter(is_close).map(|member| member.node).collect()
    }
}

/// What reaches the core.
enum CoreInput {
    Propose(Box<Proposal>),
    Step(Box<Message>),
    Change(Box<MemberChange>),
    TransferLeader(NodeId),
    RequestSnapshot,
    Unreachable(NodeId),
    Flush(oneshot::Sender<Result<u64, String>>),
    Retain(LogRetention),
    ReadLog {
        from: u64,
        bytes_max: usize,
        reply: SyncSender<Result<Vec<AppliedEntry>, ReadLogError>>,
    },
    /// The applier has news.
    Wake,
    Stop,
}

/// What other threads see of the core.
struct CoreStatus {
    status: Mutex<GroupStatus>,
    members: Mutex<GroupMembers>,
    progress: Mutex<VecDeque<ApplierEvent>>,
    commands: AtomicU64,
}

impl CoreStatus {
    fn of<L: LogStore>(core: &Core<L>) -> CoreStatus {
        CoreStatus {
            status: Mutex::new(core.status()),
            members: Mutex::new(core.members()),
            progress: Mutex::default(),
            commands: AtomicU64::default(),
        }
    }

    fn status(&self) -> GroupStatus {
        *self.status.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn publish(&self, status: GroupStatus) {
        *self.status.lock().unwrap_or_else(PoisonError::into_inner) = status;
    }
}

/// A running member of a group. Dropping it does not stop the member; [`RaftMember::stop`] does.
pub struct RaftMember {
    inputs: Arc<Inbox>,
    shared: Arc<CoreStatus>,
    reads: Arc<SharedReads>,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

impl RaftMember {
    /// Starts a member on its log and its state.
    ///
    /// # Errors
    /// A log that cannot be read, or does not fit the state.
    pub fn start<M: StateMachine, L: LogStore>(
        config: GroupConfig,
        machine: M,
        log: L,
        clock: Arc<dyn Clock>,
    ) -> Result<RaftMember, LogError> {
        let GroupConfig { node, run, outbox, snapshots, retention, fatal } = config;
        let (conf, applied) = (machine.conf(), machine.applied());
        let mut core = Core::open(CoreConfig { node, conf, applied, run, snapshots }, log)?;
        core.retain(retention).map_err(LogError)?;
        let shared = Arc::new(CoreStatus::of(&core));
        let inputs = Arc::new(Inbox::default());
        let rounds = ReadRounds::new(node, run, core.view(), clock.monotonic());
        let reads = Arc::new(SharedReads::new(rounds, Arc::clone(&outbox), Arc::clone(&clock)));
        // Unlike that of the standard library, this channel holds no lock while it wakes a thread.
        let (work, to_apply) = mpsc::channel(APPLY_QUEUE);
        let progress = {
            let (shared, inputs, reads) = (Arc::clone(&shared), Arc::clone(&inputs), Arc::clone(&reads));
            move |progress| {
                if let ApplierEvent::Applied(index, _) = progress {
                    let _stopped = reads.change(|rounds| rounds.applied(index));
                }
                shared.progress.lock().unwrap_or_else(PoisonError::into_inner).push_back(progress);
                // A full queue wakes the loop as well.
                let _ = inputs.offer(CoreInput::Wake);
            }
        };
        let applier = Applier::new(machine);
        let effects = MemberEffects { outbox, work, reads: Arc::clone(&reads), inputs: Arc::clone(&inputs), clock };
        let driver = Driver { core, shared: Arc::clone(&shared), effects };
        let threads = Mutex::new(vec![
            spawn_thread("raft-apply", move || applier.run(to_apply, &progress)),
            spawn_thread("raft", move || {
                if let Err(reason) = driver.run() {
                    fatal(reason);
                }
            }),
        ]);
        Ok(RaftMember { inputs, shared, reads, threads })
    }

    /// Has a command executed. `Ok`: it was applied, and its entry is durable on a majority. Dropping the future leaves it
    /// open whether the command is executed.
    pub async fn propose(&self, envelope: Envelope) -> Result<CommandResult, GroupError> {
        let (waiter, answer) = oneshot::channel();
        let encoded = encode_command(&envelope);
        self.inputs.offer(CoreInput::Propose(Box::new(Proposal { envelope, encoded, waiter })))?;
        self.shared.commands.fetch_add(1, Ordering::Relaxed);
        answer.await.unwrap_or(Err(GroupError::Unknown))
    }

    /// Changes the members if they are still `from`, as [`RaftMember::members`] gave them. `Ok`: the change is durable on a majority and in force
    /// here. One change at a time.
    pub async fn change_members(&self, from: ConfState, change: ConfChangeV2) -> Result<(), GroupError> {
        let (waiter, answer) = oneshot::channel();
        self.inputs.offer(CoreInput::Change(Box::new(MemberChange { from, change, waiter })))?;
        answer.await.unwrap_or(Err(GroupError::Unknown))
    }

    /// Requests a leadership transfer, which may not happen.
    pub fn transfer_leader(&self, to: NodeId) -> Result<(), GroupError> {
        self.inputs.offer(CoreInput::TransferLeader(to))
    }

    /// Asks the leader for its state in place of this member's. That may not happen: ask again until it is installed.
    pub fn request_snapshot(&self) -> Result<(), GroupError> {
        self.inputs.offer(CoreInput::RequestSnapshot)
    }

    /// Returns when the local state holds everything that was acknowledged anywhere before the call. Concurrent callers share one round.
    /// Without a leader it waits briefly for one, and then reports that another member should be asked. Cancel-safe.
    pub async fn read_barrier(&self) -> Result<(), GroupError> {
        let (reader, reached) = oneshot::channel();
        self.reads.change(|rounds| rounds.join(reader))??;
        reached.await.map_err(|_| GroupError::NotLeader(None))
    }

    /// Takes a message from another member. One of a read round may be answered through the outbox before this returns.
    pub fn step(&self, message: Message) -> Result<(), GroupError> {
        let for_core = self.reads.change(|rounds| rounds.step(message))?;
        for_core.map_or(Ok(()), |message| self.inputs.offer(CoreInput::Step(Box::new(message))))
    }

    /// Whether one of these messages may end a read round while readers wait for the next.
    pub fn would_begin_read_round(&self, messages: &[Message]) -> bool {
        messages.iter().any(read_index::is_answer_to_round)
            && self.reads.change(|rounds| rounds.has_waiters()) == Ok(true)
    }

    /// Reports that a member could not be reached.
    pub fn unreachable(&self, node: NodeId) {
        // A full queue has more urgent news.
        let _ = self.inputs.offer(CoreInput::Unreachable(node));
    }

    /// Members of the group as applied here, and their progress, if this member leads: as of the start, or of the last tick.
    pub fn members(&self) -> GroupMembers {
        self.shared.members.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Makes the state durable without the log; the index up to which it is.
    pub async fn flush(&self) -> Result<u64, GroupError> {
        let (waiter, flushed) = oneshot::channel();
        self.inputs.offer(CoreInput::Flush(waiter))?;
        flushed.await.map_err(|_| GroupError::Stopped)?.map_err(|_| GroupError::Stopped)
    }

    /// Says what the log is kept for. A member that is very busy may miss it: say it periodically.
    pub fn retain_log(&self, retention: LogRetention) {
        let _ = self.inputs.offer(CoreInput::Retain(retention));
    }

    /// Applied entries from `from` on, without gaps: about `bytes_max` of them and at most 4 MiB, but one at least. None: `from` is not
    /// applied yet. Blocks.
    pub fn read_log(&self, from: u64, bytes_max: usize) -> Result<Vec<AppliedEntry>, ReadLogError> {
        let (reply, entries) = sync_channel(1);
        self.inputs.force(CoreInput::ReadLog { from, bytes_max, reply }).map_err(|_| ReadLogError::Stopped)?;
        entries.recv().unwrap_or(Err(ReadLogError::Stopped))
    }

    /// This member's Raft status.
    pub fn status(&self) -> GroupStatus {
        GroupStatus { commands: self.shared.commands.load(Ordering::Relaxed), ..self.shared.status() }
    }

    /// Stops the member: what is committed is applied, the state flushed, the rest given up. Blocks for as long as that takes.
    pub fn stop(&self) {
        // A loop that has ended takes no more.
        let _ = self.inputs.force(CoreInput::Stop);
        let threads = std::mem::take(&mut *self.threads.lock().unwrap_or_else(PoisonError::into_inner));
        for thread in threads.into_iter().rev() {
            // A thread that panicked has already reported it.
            let _ = thread.join();
        }
    }
}

/// What the core asks for, done by this process.
struct MemberEffects {
    outbox: Outbox,
    work: mpsc::Sender<ApplierTask>,
    reads: Arc<SharedReads>,
    inputs: Arc<Inbox>,
    clock: Arc<dyn Clock>,
}

impl Effects for MemberEffects {
    fn now(&self) -> Duration {
        self.clock.monotonic()
    }

    fn queued_commands(&self) -> usize {
        self.inputs.commands()
    }

    fn publish(&mut self, view: CoreView) {
        let _stopped = self.reads.change(|rounds| rounds.update(view));
    }

    fn send(&mut self, messages: Vec<Message>) {
        if !messages.is_empty() {
            (self.outbox)(messages);
        }
    }

    fn work(&mut self, work: ApplierTask) -> Result<(), String> {
        self.work.blocking_send(work).map_err(|_| "the applier has stopped".to_owned())
    }

    fn install(&mut self, index: u64, term: u64) -> Result<Stamp, String> {
        let (done, installed) = oneshot::channel();
        self.work(ApplierTask::Install { index, term, done })?;
        installed.blocking_recv().map_err(|_| "the applier has stopped".to_owned())?
    }
}

struct Driver<L: LogStore> {
    core: Core<L>,
    shared: Arc<CoreStatus>,
    effects: MemberEffects,
}

impl<L: LogStore> Drop for Driver<L> {
    // Also after a panic.
    fn drop(&mut self) {
        self.effects.inputs.close();
        self.effects.reads.close();
    }
}

impl<L: LogStore> Driver<L> {
    fn run(mut self) -> Result<(), String> {
        let result = self.drive();
        self.core.give_up();
        self.shared.publish(GroupStatus::default());
        result
    }

    fn drive(&mut self) -> Result<(), String> {
        self.core.stand_if_alone()?;
        let mut next_tick = self.effects.now() + TICK;
        loop {
            self.core.advance(self.effects.clock.wall_ms(), &mut self.effects)?;
            self.shared.publish(self.core.status());
            let wake_at = self.core.entry_deadline().map_or(next_tick, |deadline| deadline.min(next_tick));
            if !self.effects.inputs.wait(wake_at.saturating_sub(self.effects.now()), self.core.entry_room()) {
                self.core.end_wait();
            }
            let mut input = self.effects.inputs.pop();
            // Everything that waits goes into one entry.
            while let Some(next) = input {
                if matches!(next, CoreInput::Stop) {
                    return self.finish();
                }
                self.take(next)?;
                input = if self.core.is_full() { None } else { self.effects.inputs.pop() };
            }
            self.take_progress()?;
            // Before a read is answered that finds out from it whether this member leads.
            self.shared.publish(self.core.status());
            let now = self.effects.now();
            if now >= next_tick {
                next_tick = now + TICK;
                self.core.tick();
                let _stopped = self.effects.reads.change(|rounds| rounds.tick(now));
                let members = self.core.members();
                *self.shared.members.lock().unwrap_or_else(PoisonError::into_inner) = members;
            }
        }
    }

    fn take(&mut self, input: CoreInput) -> Result<(), String> {
        match input {
            CoreInput::Propose(proposal) => self.core.add_proposal(*proposal),
            CoreInput::Step(message) => self.core.step(*message)?,
            CoreInput::Change(change) => self.core.change(*change),
            CoreInput::TransferLeader(to) => self.core.transfer_leader(to),
            CoreInput::RequestSnapshot => self.core.request_snapshot(),
            CoreInput::Unreachable(node) => self.core.unreachable(node),
            CoreInput::Flush(waiter) => self.effects.work(ApplierTask::Flush(waiter))?,
            CoreInput::Retain(retention) => self.core.retain(retention)?,
            CoreInput::ReadLog { from, bytes_max, reply } => {
                // A command is answered before the core hears that it is applied.
                self.take_progress()?;
                let _ = reply.send(self.core.read_log(from, bytes_max));
            }
            CoreInput::Wake | CoreInput::Stop => {}
        }
        Ok(())
    }

    fn take_progress(&mut self) -> Result<(), String> {
        loop {
            let next = self.shared.progress.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
            match next {
                None => return Ok(()),
                Some(ApplierEvent::Applied(index, stamp)) => self.core.applied(index, stamp)?,
                Some(ApplierEvent::Flushed(index)) => self.core.flushed(index)?,
                Some(ApplierEvent::Failed(reason)) => return Err(reason),
            }
        }
    }

    /// Has everything that is committed applied and flushed.
    fn finish(&mut self) -> Result<(), String> {
        let (waiter, flushed) = oneshot::channel();
        self.effects.work(ApplierTask::Flush(waiter))?;
        match flushed.blocking_recv() {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(error),
            Err(_) => Err("the applier has stopped".to_owned()),
        }
    }
}

#[cfg(test)]
mod tests;
