//! A simulated member: the core, the read rounds and the applier as they run in a master, driven by hand.

use super::super::applier::{Applier, ApplierEvent, ApplierTask};
use super::super::core::{Core, CoreConfig, Effects, MemberChange, Proposal};
use super::super::node::{GroupError, GroupMembers, GroupStatus};
use super::super::read_index::{CoreView, ReadEffects, ReadRounds};
use super::super::{LogStore as _, StateMachine as _, encode_command};
use super::disk::{Given, Giver, SimLog, SimMachine, SimState};
use super::history::History;
use super::rng::SimRng;
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::wire::command::{Command, CommandResult, Envelope};
use cairn_common::wire::master::Caller;
use raft::eraftpb::{ConfChangeV2, ConfState, Message, MessageType};
use std::cell::RefCell;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::oneshot::{self, error::TryRecvError};

/// A member and what it keeps over crashes.
pub(super) struct Member {
    pub(super) node: NodeId,
    log: SimLog,
    pub(super) machine: SimMachine,
    given: Given,
    runs: u64,
    pub(super) running: Option<Running>,
}

/// An operation that was begun.
struct PendingOperation<T> {
    value: u64,
    floor: usize,
    answer: oneshot::Receiver<T>,
}

/// A run of a member.
pub(super) struct Running {
    core: Core<SimLog>,
    rounds: Rounds,
    applier: Applier<SimMachine>,
    work: VecDeque<ApplierTask>,
    progress: RefCell<VecDeque<ApplierEvent>>,
    writes: Vec<PendingOperation<Result<CommandResult, GroupError>>>,
    reads: Vec<PendingOperation<()>>,
    /// The group as it was when its next change was last planned.
    planned_on: GroupMembers,
    /// The answer to the last change, which the next plan waits for.
    changing: Option<oneshot::Receiver<Result<(), GroupError>>>,
}

/// Its read rounds, which go on while its core is held up.
struct Rounds {
    rounds: ReadRounds,
    published: CoreView,
    /// By the member's own clock.
    now: Duration,
    sent: Vec<Message>,
}

impl Rounds {
    fn change<T>(&mut self, change: impl FnOnce(&mut ReadRounds) -> T) -> T {
        let result = change(&mut self.rounds);
        let ReadEffects { messages, readers } = self.rounds.advance(self.now);
        self.sent.extend(messages);
        readers.into_iter().for_each(|reader| reader.send(()).expect("no reader gives up"));
        result
    }
}

impl Member {
    pub(super) fn new(node: NodeId, state: SimState, history: &Arc<Mutex<History>>, given: &Given) -> Member {
        let mut log = SimLog::default();
        if state.index > 0 {
            log.reset(state.index, state.term).expect("a new log takes every write");
        }
        let machine = SimMachine::new(state, history);
        Member { node, log, machine, given: Arc::clone(given), runs: 0, running: None }
    }

    /// Starts a run, as a master does.
    pub(super) fn start(&mut self, now: Duration) -> Result<(), String> {
        self.runs += 1;
        let run = self.runs << 32 | u64::from(self.node.0);
        let mut log = self.log.clone();
        let failed = |error: super::super::LogError| error.to_string();
        if let Some((index, term)) = self.machine.state().taken_over
            && log.truncated().map_err(failed)?.0 < index
        {
            log.reset(index, term).map_err(failed)?;
        }
        let config = CoreConfig {
            node: self.node,
            conf: self.machine.conf(),
            applied: self.machine.applied(),
            run,
            snapshots: Some(Arc::new(Giver { machine: self.machine.clone(), given: Arc::clone(&self.given) })),
        };
        let mut core = Core::open(config, log).map_err(failed)?;
        let rounds = ReadRounds::new(self.node, run, core.view(), now);
        let rounds = Rounds { rounds, published: core.view(), now, sent: Vec::new() };
        core.stand_if_alone()?;
        core.spread_elections();
        self.running = Some(Running {
            core,
            rounds,
            applier: Applier::new(self.machine.clone()),
            work: VecDeque::new(),
            progress: RefCell::default(),
            writes: Vec::new(),
            reads: Vec::new(),
            planned_on: GroupMembers::default(),
            changing: None,
        });
        Ok(())
    }

    /// The power fails now.
    pub(super) fn crash(&mut self, dice: &mut SimRng) {
        self.running = None;
        self.log.crash(dice);
        self.machine.crash(dice);
    }

    /// The power fails at the next sync of the log.
    pub(super) fn crash_at_next_sync(&self, cut: super::disk::Cut) {
        self.log.cut_at_next_sync(cut);
    }
}

struct Hands<'a> {
    sent: &'a mut Vec<Message>,
    rounds: &'a mut Rounds,
    applier: &'a mut Applier<SimMachine>,
    work: &'a mut VecDeque<ApplierTask>,
    progress: &'a RefCell<VecDeque<ApplierEvent>>,
}

impl Hands<'_> {
    fn work_off(&mut self, at_most: usize) -> Result<(), String> {
        for _ in 0..at_most {
            let Some(work) = self.work.pop_front() else { break };
            let progress = |news| self.progress.borrow_mut().push_back(news);
            self.applier.work(work, &progress).map_err(|error| error.to_string())?;
        }
        Ok(())
    }
}

impl Effects for Hands<'_> {
    fn now(&self) -> Duration {
        self.rounds.now
    }

    fn queued_commands(&self) -> usize {
        0
    }

    fn publish(&mut self, view: CoreView) {
        self.rounds.published = view.clone();
        self.rounds.change(|rounds| rounds.update(view));
    }

    fn send(&mut self, messages: Vec<Message>) {
        let CoreView { term, committed, last, .. } = self.rounds.published;
        for message in &messages {
            use MessageType::{MsgAppendResponse, MsgRequestPreVote, MsgRequestPreVoteResponse};
            let is_pre_vote = matches!(message.get_msg_type(), MsgRequestPreVote | MsgRequestPreVoteResponse);
            assert!((is_pre_vote || message.term <= term) && message.commit <= committed, "not published: {message:?}");
            let acknowledges = message.get_msg_type() == MsgAppendResponse && !message.reject && message.term == term;
            assert!(!acknowledges || message.index <= last, "not published: {message:?}");
        }
        self.sent.extend(messages);
    }

    fn work(&mut self, work: ApplierTask) -> Result<(), String> {
        if let ApplierTask::Entry(entry, _) = &work {
            assert!(entry.index <= self.rounds.published.committed, "not published: {entry:?}");
        }
        self.work.push_back(work);
        Ok(())
    }

    fn install(&mut self, index: u64, term: u64) -> Result<Stamp, String> {
        self.work_off(usize::MAX)?;
        let (done, mut installed) = oneshot::channel();
        self.work.push_back(ApplierTask::Install { index, term, done });
        self.work_off(1)?;
        installed.try_recv().map_err(|error| error.to_string())?
    }
}

/// Why a run ended.
pub(super) enum RunEnd {
    /// The power failed in the middle of a sync, as requested.
    Power,
    /// A rule is broken.
    Broken(String),
}

impl Running {
    pub(super) fn status(&self) -> GroupStatus {
        self.core.status()
    }

    pub(super) fn members(&self) -> GroupMembers {
        self.core.members()
    }

    /// Its term, if it leads as raft-rs sees it, whether or not it may act already.
    pub(super) fn leads(&self) -> Option<u64> {
        self.core.leads()
    }

    pub(super) fn step(&mut self, message: Message) {
        let Some(message) = self.rounds.change(|rounds| rounds.step(message)) else { return };
        self.core.step(message).expect("no member loses what it has acknowledged");
        self.core.spread_elections();
    }

    /// Sets its clock.
    pub(super) fn set_now(&mut self, now: Duration) {
        self.rounds.now = now;
    }

    /// What its read rounds have sent since the last call.
    pub(super) fn take_sent(&mut self) -> Vec<Message> {
        std::mem::take(&mut self.rounds.sent)
    }

    pub(super) fn tick(&mut self) {
        let now = self.rounds.now;
        self.core.tick();
        self.rounds.change(|rounds| rounds.tick(now));
        self.core.spread_elections();
    }

    pub(super) fn write(&mut self, value: u64, floor: usize) {
        let envelope = Envelope {
            session: None,
            command: Command::OpenSession { ttl_ms: value, owner: Caller::Anonymous },
            judged: None,
        };
        let (waiter, answer) = oneshot::channel();
        let encoded = encode_command(&envelope);
        self.core.add_proposal(Proposal { envelope, encoded, waiter });
        self.writes.push(PendingOperation { value, floor, answer });
    }

    pub(super) fn read(&mut self, floor: usize) {
        let (waiter, answer) = oneshot::channel();
        self.rounds.change(|rounds| rounds.join(waiter)).expect("few wait");
        self.reads.push(PendingOperation { value: 0, floor, answer });
    }

    /// The group to plan its next change on; `None`: the last one has no answer yet. `is_stale`: the core has not shown it anew since the last plan.
    pub(super) fn view_for_plan(&mut self, is_stale: bool) -> Option<GroupMembers> {
        if self.changing.as_mut().is_some_and(|answer| answer.try_recv() == Err(TryRecvError::Empty)) {
            return None;
        }
        if !is_stale {
            self.planned_on = self.core.members();
        }
        Some(self.planned_on.clone())
    }

    pub(super) fn change(&mut self, from: ConfState, change: ConfChangeV2) {
        let (waiter, answer) = oneshot::channel();
        self.core.change(MemberChange { from, change, waiter });
        self.changing = Some(answer);
    }

    pub(super) fn transfer_leader(&mut self, to: NodeId) {
        self.core.transfer_leader(to);
    }

    /// Does what can be done, with up to `work` pieces of work of the applier, and appends what it sends.
    pub(super) fn advance(&mut self, wall_ms: u64, work: usize, sent: &mut Vec<Message>) -> Result<(), RunEnd> {
        let Running { core, rounds, applier, work: queue, progress, .. } = self;
        let mut hands = Hands { sent, rounds, applier, work: queue, progress };
        hands.work_off(work).map_err(RunEnd::Broken)?;
        while let Some(news) = { progress.borrow_mut().pop_front() } {
            match news {
                ApplierEvent::Applied(index, stamp) => {
                    hands.rounds.change(|rounds| rounds.applied(index));
                    core.applied(index, stamp).map_err(RunEnd::Broken)?;
                }
                ApplierEvent::Flushed(index) => core.flushed(index).map_err(RunEnd::Broken)?,
                ApplierEvent::Failed(reason) => return Err(RunEnd::Broken(reason)),
            }
        }
        let advanced = core.advance(wall_ms, &mut hands);
        core.spread_elections();
        advanced.map_err(|error| if error.contains("the power went") { RunEnd::Power } else { RunEnd::Broken(error) })
    }

    /// Makes the state durable and forgets the log below, also what is in memory: others will need snapshots.
    pub(super) fn flush(&mut self) -> Result<(), RunEnd> {
        let (done, mut flushed) = oneshot::channel();
        self.applier.work(ApplierTask::Flush(done), &|_| ()).map_err(|error| RunEnd::Broken(error.to_string()))?;
        let index = flushed.try_recv().map_err(|error| RunEnd::Broken(error.to_string()))?.map_err(RunEnd::Broken)?;
        // The core may still read entries that were not yet reported to it as applied.
        self.core.purge(index.min(self.core.status().applied)).map_err(RunEnd::Broken)
    }

    /// Takes the answers that have come into the account.
    pub(super) fn settle(&mut self, length: usize, history: &mut History) -> Result<(), String> {
        let mut result = Ok(());
        self.writes.retain_mut(|write| {
            let told = match write.answer.try_recv() {
                Err(TryRecvError::Empty) => return true,
                Ok(Ok(_)) => history.wrote(write.value, write.floor),
                Ok(Err(GroupError::NotLeader(_) | GroupError::Overloaded)) => history.refused(write.value),
                Ok(Err(GroupError::Unknown | GroupError::Stopped)) | Err(TryRecvError::Closed) => Ok(()),
            };
            result = std::mem::replace(&mut result, Ok(())).and(told);
            false
        });
        self.reads.retain_mut(|read| {
            let told = match read.answer.try_recv() {
                Err(TryRecvError::Empty) => return true,
                Ok(()) => history.read(length, read.floor),
                Err(TryRecvError::Closed) => Ok(()),
            };
            result = std::mem::replace(&mut result, Ok(())).and(told);
            false
        });
        result
    }
}
