//! Read rounds: how a member finds out up to where it must have applied the log before it answers a query. The waiters of each round
//! are in [`ReadIndexQueue`](super::super::read_index::ReadIndexQueue).

use super::{Core, LogStore};
use cairn_common::seam::seeded_bug;
use raft::StateRole;
use raft::eraftpb::{Message, MessageType};
use tokio::sync::oneshot;

impl<L: LogStore> Core<L> {
    /// Begins the next read round, if it has waiters and none is under way.
    pub(super) fn begin_reads(&mut self) {
        let leader = (self.raw.raft.leader_id, self.raw.raft.term);
        self.reads.led_by(leader);
        let is_leader = self.raw.raft.state == StateRole::Leader;
        if !is_leader {
            // They ask the current leader.
            self.reads.take_asking();
        }
        if !self.reads.is_due() {
            return;
        }
        if is_leader && seeded_bug("stale-leader-read") {
            answer(self.reads.take_waiting());
            return;
        }
        let can_begin = match is_leader {
            true => self.established,
            false => self.raw.raft.leader_id != 0,
        };
        if can_begin {
            self.answer_with_next_round();
            let number = self.reads.begin(leader);
            self.raw.read_index(self.context(number));
        }
    }

    /// Has raft-rs answer the querying members as soon as the round that begins now ends: what is acknowledged of a request holds
    /// for all before it.
    fn answer_with_next_round(&mut self) {
        for message in self.reads.take_asking() {
            if self.raw.raft.prs().is_singleton() {
                // There is no other member to wait for.
                self.pass_on(message);
            } else {
                let raft = &mut self.raw.raft;
                let (committed, own) = (raft.raft_log.committed, raft.id);
                raft.read_only.add_request(committed, message, own);
            }
        }
    }

    /// On the leader: takes another member's question for the commit index.
    ///
    /// If the two are a majority, it needs no round. Raft makes the member ignore an answer of a term before its own. So if it takes this one,
    /// neither of them had voted in a later term when its readers arrived, and no later leader can have acknowledged anything by then.
    pub(super) fn take_question(&mut self, mut question: Message) {
        let raft = &mut self.raw.raft;
        let is_majority = raft.prs().has_quorum(&[raft.id, question.from].into_iter().collect());
        if question.from == raft.id || !(is_majority || seeded_bug("two-are-always-a-majority")) {
            self.reads.join_from(question);
            return;
        }
        raft.msgs.push(Message {
            msg_type: MessageType::MsgReadIndexResp,
            from: raft.id,
            to: question.from,
            term: raft.term,
            index: raft.raft_log.committed,
            entries: question.take_entries(),
            ..Message::default()
        });
    }

    /// Takes the answer to a heartbeat. If that ends a round, notes who made its majority.
    pub(super) fn take_heartbeat_response(&mut self, response: Message) {
        let rounds = &self.raw.raft.read_only;
        let (pending, round) = (rounds.pending_read_count(), rounds.pending_read_index.get(&response.context[..]));
        let majority = round.map(|round| round.acks.iter().copied().chain([response.from]).collect());
        self.pass_on(response);
        if let Some(majority) = majority.filter(|_| self.raw.raft.read_only.pending_read_count() < pending) {
            self.quickest = majority;
        }
    }

    /// Drops the queries of a read round that it can do without. The voters that were quickest in the last round are enough, unless one of
    /// them may be busy syncing entries. All others get one query a tick, so a round outlasts a silent member by a heartbeat at most.
    pub(super) fn needed(&mut self, mut messages: Vec<Message>) -> Vec<Message> {
        let (raft, quickest, greeted) = (&self.raw.raft, &self.quickest, &mut self.greeted);
        let is_idle = |id: &u64| raft.prs().get(*id).is_some_and(|member| member.matched == raft.raft_log.last_index());
        let are_enough = || raft.prs().has_quorum(&quickest.iter().copied().filter(is_idle).collect());
        let is_needed = |id: u64| raft.prs().conf().voters().contains(id) && (quickest.contains(&id) || !are_enough());
        messages.retain(|message| {
            let asks = message.get_msg_type() == MessageType::MsgHeartbeat && !message.context.is_empty();
            !asks || is_needed(message.to) || greeted.insert(message.to)
        });
        messages
    }
}

/// Wakes the waiting readers.
pub(super) fn answer(waiters: Vec<oneshot::Sender<()>>) {
    for waiter in waiters {
        // The caller may have dropped the receiver.
        let _ = waiter.send(());
    }
}
