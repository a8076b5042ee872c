//! Read rounds (Raft thesis, 6.4): how a member finds out up to where it must have applied the log before it answers a query.
//!
//! A leader notes its commit index, and has a majority confirm by heartbeats that none of them is in a later term. Other members ask the
//! leader. One round is under way at a time, and all readers that arrive during it share the next.
//!
//! A round stores nothing, so it works from a [`CoreView`] and not in the core, whose thread may be syncing. Its messages are those of
//! raft-rs, so members that leave rounds to raft-rs take part. No threads and no clock: the simulation drives the same code.

#[cfg(test)]
mod tests;
mod view;

pub(super) use view::{CoreView, LedGroup};

use super::node::GroupError;
use cairn_common::ids::NodeId;
use cairn_common::limits::PROPOSALS_QUEUED_MAX;
use cairn_common::seam::seeded_bug;
use raft::eraftpb::{Entry, Message, MessageType};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::oneshot;

/// Ticks after which an unanswered round is restarted.
const ROUND_TICKS: u32 = 20;
/// Ticks without a leader after which readers are sent to another member.
const LEADERLESS_TICKS: u32 = 4;
/// When the core has not ticked for so long, a round's heartbeats wait for its next tick. They put off the elections of members that leave
/// rounds to raft-rs, and a leader whose disk hangs must lose its role.
const STALLED: Duration = Duration::from_millis(250);
/// The context of a round is its member's run and a number, 16 bytes. A leader adds one, by which members tell its heartbeats from those of
/// raft-rs.
const HEARTBEAT_CONTEXT_BYTES: usize = 17;

/// Is told when the state holds everything that was acknowledged before it came. If it is dropped, its caller should ask another member.
pub(super) type Reader = oneshot::Sender<()>;

/// What the caller of [`ReadRounds::advance`] has to do.
#[derive(Default)]
#[must_use]
pub(super) struct ReadEffects {
    /// To be sent. They may be lost.
    pub(super) messages: Vec<Message>,
    /// To be told.
    pub(super) readers: Vec<Reader>,
}

/// Whether a message answers one of a round.
pub(super) fn is_answer_to_round(message: &Message) -> bool {
    match message.get_msg_type() {
        MessageType::MsgHeartbeatResponse => message.context.len() == HEARTBEAT_CONTEXT_BYTES,
        other => other == MessageType::MsgReadIndexResp,
    }
}

/// Whether a message answers the heartbeat of a tick, which only a member's core does. One whose disk hangs still answers those of rounds.
pub(crate) fn is_answer_to_tick(message: &Message) -> bool {
    message.get_msg_type() == MessageType::MsgHeartbeatResponse && message.context.is_empty()
}

/// Those that one round answers.
#[derive(Default)]
struct Waiters {
    readers: Vec<Reader>,
    /// Other members' questions for the commit index.
    questions: Vec<Message>,
}

struct Round {
    /// Its messages and their answers carry this. No other round of any member or run has it.
    context: Vec<u8>,
    waiters: Waiters,
    /// On the leader: up to where any member may have shown the log when the round began, and those that have confirmed its term since.
    index: u64,
    confirmed: BTreeSet<u64>,
    age_ticks: u32,
}

/// The read rounds of one member. Every change is followed by [`ReadRounds::advance`].
pub(super) struct ReadRounds {
    id: u64,
    run: u64,
    view: CoreView,
    /// Index of the last applied entry, which the applier reports before the core knows it.
    applied: u64,
    /// While this member leads a group without others: the commit index when that began. It shows later entries only once it has applied them,
    /// so no reader waits for those.
    alone_since: Option<u64>,
    next: Waiters,
    round: Option<Round>,
    rounds: u64,
    /// Readers whose round has ended, by the index that they wait for.
    barriers: BTreeMap<u64, Vec<Reader>>,
    /// The majority that ended the last round. The next asks no others; each tick empties it, so that a quicker one is found.
    quickest: BTreeSet<u64>,
    /// Monotonic time of the last tick.
    ticked: Duration,
    leaderless_ticks: u32,
    outgoing: Vec<Message>,
}

impl ReadRounds {
    /// `run`: a number that no earlier run of this member had. `now`: monotonic time.
    pub(super) fn new(node: NodeId, run: u64, view: CoreView, now: Duration) -> ReadRounds {
        ReadRounds {
            id: u64::from(node.0),
            run,
            applied: view.applied,
            view,
            alone_since: None,
            next: Waiters::default(),
            round: None,
            rounds: 0,
            barriers: BTreeMap::new(),
            quickest: BTreeSet::new(),
            ticked: now,
            leaderless_ticks: 0,
            outgoing: Vec::new(),
        }
    }

    /// Has a reader wait for the next round, unless too many do.
    pub(super) fn join(&mut self, reader: Reader) -> Result<(), GroupError> {
        let behind_barriers: usize = self.barriers.values().map(Vec::len).sum();
        if self.next.readers.len() + behind_barriers >= PROPOSALS_QUEUED_MAX {
            return Err(GroupError::Overloaded);
        }
        self.next.readers.push(reader);
        Ok(())
    }

    /// Whether anybody waits for the next round.
    pub(super) fn has_waiters(&self) -> bool {
        !(self.next.readers.is_empty() && self.next.questions.is_empty())
    }

    /// Takes what the core publishes.
    pub(super) fn update(&mut self, view: CoreView) {
        if (view.term, view.leader) != (self.view.term, self.view.leader) {
            // A round counts for one term, and other members ask the new leader.
            self.give_up_round();
            self.next.questions.clear();
        }
        let is_alone = view.group.as_ref().is_some_and(|group| group.matched.len() == 1);
        self.alone_since = is_alone.then(|| self.alone_since.unwrap_or(view.committed));
        self.applied(view.applied);
        self.view = view;
    }

    /// Readers see everything up to `index`.
    pub(super) fn applied(&mut self, index: u64) {
        self.applied = self.applied.max(index);
    }

    /// Takes a message of another member. Returns it if the core needs it.
    pub(super) fn step(&mut self, message: Message) -> Option<Message> {
        match message.get_msg_type() {
            // Not those of raft-rs, which takes their answer for a sign that the core is ready for more entries.
            MessageType::MsgHeartbeat if message.context.len() == HEARTBEAT_CONTEXT_BYTES => {
                return self.confirm(message);
            }
            MessageType::MsgHeartbeatResponse if is_answer_to_round(&message) => self.take_confirmation(&message),
            MessageType::MsgReadIndex => self.take_question(message),
            MessageType::MsgReadIndexResp => {
                self.take_answer(&message);
                // Nothing else may tell the core soon that these entries are committed.
                return (message.index > self.view.committed).then_some(message);
            }
            _ => return Some(message),
        }
        None
    }

    /// Follows each tick of the core.
    pub(super) fn tick(&mut self, now: Duration) {
        self.ticked = now;
        self.quickest.clear();
        if let Some(round) = &mut self.round {
            round.age_ticks += 1;
            if round.age_ticks > ROUND_TICKS { self.give_up_round() } else { self.ask_voters() }
        }
        self.leaderless_ticks = if self.view.leader.is_none() { self.leaderless_ticks + 1 } else { 0 };
        // Another member may know more, if this one is cut off.
        let is_cut_off = self.leaderless_ticks >= LEADERLESS_TICKS;
        self.next.readers.retain(|reader| !is_cut_off && !reader.is_closed());
        self.barriers.retain(|_, readers| {
            readers.retain(|reader| !reader.is_closed());
            !readers.is_empty()
        });
    }

    /// Begins a round if one is due, and returns what there is to do.
    pub(super) fn advance(&mut self, now: Duration) -> ReadEffects {
        if self.round.is_none() && self.has_waiters() {
            self.begin();
            if now.saturating_sub(self.ticked) < STALLED {
                self.ask_voters();
            }
        }
        let mut effects = ReadEffects { messages: std::mem::take(&mut self.outgoing), readers: Vec::new() };
        while let Some(reached) = self.barriers.first_entry().filter(|first| *first.key() <= self.applied) {
            effects.readers.append(&mut reached.remove());
        }
        effects
    }

    fn begin(&mut self) {
        let Some(leader) = self.view.leader.filter(|leader| *leader != self.id || self.view.group.is_some()) else {
            return;
        };
        self.rounds += 1;
        let mut context = [self.run.to_be_bytes(), self.rounds.to_be_bytes()].concat();
        if leader == self.id {
            context.resize(HEARTBEAT_CONTEXT_BYTES, 0);
        } else {
            let entries = vec![Entry { data: context.clone().into(), ..Entry::default() }].into();
            // raft-rs takes a question only without a term.
            self.outgoing.push(Message { entries, term: 0, ..self.message(MessageType::MsgReadIndex, leader) });
        }
        let (waiters, index) = (std::mem::take(&mut self.next), self.alone_since.unwrap_or(self.view.committed));
        self.round = Some(Round { context, waiters, index, confirmed: [self.id].into(), age_ticks: 0 });
        self.end_if_confirmed();
    }

    /// On the leader: sends the heartbeats of its round.
    fn ask_voters(&mut self) {
        let (Some(round), Some(group)) = (&self.round, &self.view.group) else { return };
        let asks_all = !group.has_quorum(&self.quickest);
        let is_asked = |id: &u64| !round.confirmed.contains(id) && (asks_all || self.quickest.contains(id));
        for (id, matched) in group.voters().filter(|(id, _)| is_asked(id)) {
            // A member's log is known to be the leader's only as far as it has acknowledged it.
            let (commit, context) = (matched.min(self.view.committed), round.context.clone().into());
            self.outgoing.push(Message { commit, context, ..self.message(MessageType::MsgHeartbeat, id) });
        }
    }

    /// Answers the heartbeat of a leader's round. Another term, or a log that lacks what was acknowledged, is for the core alone.
    fn confirm(&mut self, heartbeat: Message) -> Option<Message> {
        let is_current = heartbeat.term == self.view.term || seeded_bug("confirm-any-term");
        if !is_current || heartbeat.commit > self.view.last {
            return Some(heartbeat);
        }
        let Message { from, term, context, .. } = heartbeat;
        self.outgoing.push(Message { term, context, ..self.message(MessageType::MsgHeartbeatResponse, from) });
        None
    }

    fn take_confirmation(&mut self, response: &Message) {
        if let Some(round) = self.round.as_mut().filter(|round| round.context == response.context) {
            round.confirmed.insert(response.from);
            self.end_if_confirmed();
        }
    }

    fn end_if_confirmed(&mut self) {
        let Some(group) = &self.view.group else { return };
        let is_confirmed = |round: &mut Round| group.has_quorum(&round.confirmed) || seeded_bug("stale-leader-read");
        let Some(Round { waiters, index, confirmed, .. }) = self.round.take_if(is_confirmed) else { return };
        self.quickest = confirmed;
        self.barriers.entry(index).or_default().extend(waiters.readers);
        waiters.questions.into_iter().for_each(|question| self.answer(question, index));
    }

    /// On the leader: takes another member's question for the commit index.
    ///
    /// If the two are a majority, it needs no round. The member ignores an answer of a term before its own. So if it takes this one,
    /// neither of them had voted in a later term when its readers arrived, and no later leader can have acknowledged anything by then.
    fn take_question(&mut self, question: Message) {
        let both = [self.id, question.from].into();
        match &self.view.group {
            Some(group) if group.has_quorum(&both) || seeded_bug("two-are-always-a-majority") => {
                self.answer(question, self.view.committed);
            }
            _ if self.view.leader == Some(self.id) => self.next.questions.push(question),
            // It asks again when it knows the leader.
            _ => {}
        }
    }

    fn answer(&mut self, question: Message, index: u64) {
        let answer = self.message(MessageType::MsgReadIndexResp, question.from);
        self.outgoing.push(Message { index, entries: question.entries, ..answer });
    }

    fn take_answer(&mut self, answer: &Message) {
        let is_ours = |round: &mut Round| answer.entries.first().is_some_and(|entry| round.context == entry.data);
        if answer.term >= self.view.term
            && let Some(round) = self.round.take_if(is_ours)
        {
            self.barriers.entry(answer.index).or_default().extend(round.waiters.readers);
        }
    }

    /// A round may be lost with a message or a leader; its waiters join the next.
    fn give_up_round(&mut self) {
        if let Some(Round { waiters, .. }) = self.round.take() {
            self.next.readers.extend(waiters.readers);
            self.next.questions.extend(waiters.questions);
        }
    }

    fn message(&self, msg_type: MessageType, to: u64) -> Message {
        Message { msg_type, from: self.id, to, term: self.view.term, ..Message::default() }
    }
}
