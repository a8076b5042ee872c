//! Read rounds: the waiters of the next one and of the current one. One at a time, so that all readers that arrive during a
//! round share the next (Raft thesis, 6.4). On the leader so do the other members' rounds, each of which would make it query the
//! whole group.

use raft::eraftpb::Message;
use tokio::sync::oneshot;

/// Ticks after which an unanswered round is restarted.
const ROUND_TICKS: u32 = 20;
/// Ticks without a leader after which waiters are sent to another member.
const LEADERLESS_TICKS: u32 = 4;

/// The leader that a round queries, by raft-rs id (0: none), and its term.
pub(super) type Asked = (u64, u64);

#[derive(Default)]
pub(super) struct ReadIndexQueue {
    waiting: Vec<oneshot::Sender<()>>,
    /// Members that want to know from this one, which leads, how far the log is committed.
    asking: Vec<Message>,
    /// Number of the round under way, and its waiters.
    round: Option<(u64, Vec<oneshot::Sender<()>>)>,
    last: u64,
    age_ticks: u32,
    /// The leader that the last round queried.
    asked: Asked,
    /// Ticks without a leader.
    leaderless_ticks: u32,
}

impl ReadIndexQueue {
    /// Waits for the next round. If the waiter is dropped unanswered, its caller should ask another member.
    pub(super) fn join(&mut self, waiter: oneshot::Sender<()>) {
        self.waiting.push(waiter);
    }

    /// Another member's round waits for the next one here.
    pub(super) fn join_from(&mut self, member: Message) {
        self.asking.push(member);
    }

    /// The members whose rounds the next one answers.
    pub(super) fn take_asking(&mut self) -> Vec<Message> {
        std::mem::take(&mut self.asking)
    }

    /// Whether a round is under way: no reader joins it.
    pub(super) fn is_under_way(&self) -> bool {
        self.round.is_some()
    }

    /// Records the current leader. A former leader's answer will not come.
    pub(super) fn led_by(&mut self, leader: Asked) {
        if leader.0 != 0 && leader != self.asked {
            self.give_up_round();
        }
    }

    /// Whether there are waiters and no round is under way.
    pub(super) fn is_due(&self) -> bool {
        self.round.is_none() && !(self.waiting.is_empty() && self.asking.is_empty())
    }

    /// Begins a round for all waiters; returns its number.
    pub(super) fn begin(&mut self, asked: Asked) -> u64 {
        self.last += 1;
        (self.age_ticks, self.asked) = (0, asked);
        self.round = Some((self.last, std::mem::take(&mut self.waiting)));
        self.last
    }

    /// Ends the round of this number, if it is still under way; returns its waiters.
    pub(super) fn end(&mut self, number: u64) -> Option<Vec<oneshot::Sender<()>>> {
        self.round.take_if(|round| round.0 == number).map(|(_, waiters)| waiters)
    }

    /// Takes the waiters of the next round, which will not run.
    pub(super) fn take_waiting(&mut self) -> Vec<oneshot::Sender<()>> {
        std::mem::take(&mut self.waiting)
    }

    pub(super) fn tick(&mut self, is_leaderless: bool) {
        if self.round.is_some() {
            self.age_ticks += 1;
            if self.age_ticks > ROUND_TICKS {
                self.give_up_round();
            }
        }
        self.waiting.retain(|waiter| !waiter.is_closed());
        self.leaderless_ticks = if is_leaderless { self.leaderless_ticks + 1 } else { 0 };
        if self.leaderless_ticks >= LEADERLESS_TICKS {
            // Another member may know more, if this one is cut off. Dropping the waiters notifies them.
            self.waiting.clear();
            self.round = None;
        }
    }

    /// A round may be lost with a message or a leader; its waiters join the next.
    fn give_up_round(&mut self) {
        self.waiting.extend(self.round.take().into_iter().flat_map(|(_, waiters)| waiters));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn joined(reads: &mut ReadIndexQueue) -> oneshot::Receiver<()> {
        let (waiter, reached) = oneshot::channel();
        reads.join(waiter);
        reached
    }

    #[test]
    fn who_comes_while_a_round_is_under_way_waits_for_the_next() {
        let mut reads = ReadIndexQueue::default();
        let _early = joined(&mut reads);
        let first = reads.begin((1, 1));
        let _late = joined(&mut reads);
        assert!(!reads.is_due() && reads.is_under_way());
        assert_eq!(reads.end(first).map(|waiters| waiters.len()), Some(1), "only who asked before it began");
        assert!(reads.is_due());
        assert_eq!(reads.end(first).map(|waiters| waiters.len()), None, "an answer may come twice");
        let second = reads.begin((1, 1));
        assert!(second > first);
        assert_eq!(reads.end(second).map(|waiters| waiters.len()), Some(1));
    }

    #[test]
    fn the_late_answer_of_a_round_that_was_given_up_ends_no_other() {
        let mut reads = ReadIndexQueue::default();
        let _waiting = joined(&mut reads);
        let lost = reads.begin((1, 1));
        reads.led_by((2, 2));
        let again = reads.begin((2, 2));
        assert!(reads.end(lost).is_none());
        assert_eq!(reads.end(again).map(|waiters| waiters.len()), Some(1));
    }

    #[test]
    fn a_round_without_an_answer_is_begun_anew_and_without_a_leader_everybody_is_told() {
        let mut reads = ReadIndexQueue::default();
        let mut waiting = joined(&mut reads);
        reads.begin((1, 1));
        (0..=ROUND_TICKS).for_each(|_| reads.tick(false));
        assert!(reads.is_due());
        reads.begin((1, 1));
        (0..LEADERLESS_TICKS).for_each(|_| reads.tick(true));
        assert!(!reads.is_due() && !reads.is_under_way());
        assert_eq!(waiting.try_recv(), Err(oneshot::error::TryRecvError::Closed));
    }
}
