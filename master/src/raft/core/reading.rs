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

    /// Drops read-round queries to learners, whose answers do not count: it is enough that they hear from the leader once a tick.
    pub(super) fn needed(&mut self, mut messages: Vec<Message>) -> Vec<Message> {
        let (conf, greeted) = (self.raw.raft.prs().conf(), &mut self.greeted);
        messages.retain(|message| {
            let asks = message.get_msg_type() == MessageType::MsgHeartbeat && !message.context.is_empty();
            !asks || conf.voters().contains(message.to) || greeted.insert(message.to)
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
