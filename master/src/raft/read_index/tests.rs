use super::*;
use MessageType::{MsgHeartbeat, MsgHeartbeatResponse, MsgReadIndex, MsgReadIndexResp};
use raft::eraftpb::ConfState;
use tokio::sync::oneshot::error::TryRecvError;

const TERM: u64 = 5;

/// A member of a group that 1 leads, which has applied the ten entries that there are.
fn following() -> CoreView {
    CoreView { term: TERM, leader: Some(1), last: 10, committed: 10, applied: 10, group: None }
}

fn leading(voters: &[u64], outgoing: &[u64]) -> CoreView {
    let conf = ConfState { voters: voters.to_vec(), voters_outgoing: outgoing.to_vec(), ..ConfState::default() };
    CoreView { group: Some(LedGroup { conf, matched: (1..=6).map(|id| (id, 10)).collect() }), ..following() }
}

fn member(id: u32, view: CoreView) -> ReadRounds {
    ReadRounds::new(NodeId(id), u64::from(id), view, Duration::ZERO)
}

fn joined(rounds: &mut ReadRounds) -> oneshot::Receiver<()> {
    let (reader, reached) = oneshot::channel();
    rounds.join(reader).unwrap();
    reached
}

/// The messages to send, and how many readers are told.
fn advance(rounds: &mut ReadRounds) -> (Vec<Message>, usize) {
    let ReadEffects { messages, readers } = rounds.advance(Duration::ZERO);
    (messages, readers.len())
}

/// Has a member take a message, and returns what follows.
fn deliver(rounds: &mut ReadRounds, message: &Message) -> (Vec<Message>, usize) {
    rounds.step(message.clone());
    advance(rounds)
}

fn confirmation(heartbeat: &Message) -> Message {
    deliver(&mut member(heartbeat.to as u32, following()), heartbeat).0.remove(0)
}

fn addressed(messages: &[Message]) -> Vec<(MessageType, u64)> {
    messages.iter().map(|message| (message.get_msg_type(), message.to)).collect()
}

#[test]
fn who_comes_while_a_round_is_under_way_waits_for_the_next() {
    let mut leader = member(1, leading(&[1, 2, 3], &[]));
    let _early = joined(&mut leader);
    let (first, _) = advance(&mut leader);
    assert_eq!(addressed(&first), [(MsgHeartbeat, 2), (MsgHeartbeat, 3)]);
    assert!(!leader.has_waiters() && !is_answer_to_round(&first[0]) && is_answer_to_round(&confirmation(&first[0])));
    let _late = joined(&mut leader);
    assert!(leader.has_waiters());
    assert_eq!(advance(&mut leader), (vec![], 0));
    let (second, told) = deliver(&mut leader, &confirmation(&first[1]));
    assert_eq!((addressed(&second), told), (vec![(MsgHeartbeat, 3)], 1), "the quickest is asked alone");
    assert_eq!(deliver(&mut leader, &confirmation(&first[0])), (vec![], 0), "it is of the round before");
    leader.tick(Duration::ZERO);
    let (again, _) = advance(&mut leader);
    assert_eq!(addressed(&again), [(MsgHeartbeat, 2), (MsgHeartbeat, 3)]);
    assert_eq!(deliver(&mut leader, &confirmation(&again[0])), (vec![], 1));
}

#[test]
fn a_joint_configuration_needs_both_majorities_and_no_learner() {
    let mut leader = member(1, leading(&[1, 4, 5], &[1, 2, 3]));
    let _reader = joined(&mut leader);
    let (asked, _) = advance(&mut leader);
    assert_eq!(Vec::from_iter(asked.iter().map(|message| message.to)), [2, 3, 4, 5]);
    let of_learner = Message { from: 6, ..confirmation(&asked[0]) };
    let answers = [confirmation(&asked[0]), confirmation(&asked[1]), of_learner, confirmation(&asked[2])];
    assert_eq!(answers.map(|answer| deliver(&mut leader, &answer).1), [0, 0, 0, 1]);
}

#[test]
fn a_reader_waits_until_what_was_committed_is_applied() {
    let mut leader = member(1, CoreView { applied: 8, ..leading(&[1], &[]) });
    let _reader = joined(&mut leader);
    let told = [8, 9, 10].map(|index| {
        leader.applied(index);
        advance(&mut leader).1
    });
    assert_eq!(told, [0, 0, 1]);
}

#[test]
fn a_leader_without_others_waits_only_for_what_the_last_of_them_may_have_shown() {
    let mut leader = member(1, leading(&[1], &[]));
    for committed in [11, 12] {
        let mut view = CoreView { committed, ..leading(&[1], &[]) };
        view.group.as_mut().unwrap().matched.retain(|id, _| *id == 1);
        leader.update(view);
    }
    let _reader = joined(&mut leader);
    assert_eq!(advance(&mut leader).1, 0);
    leader.applied(11);
    assert_eq!(advance(&mut leader).1, 1);
}

#[test]
fn a_round_counts_for_its_term_alone() {
    let mut leader = member(1, leading(&[1, 2, 3], &[]));
    let _reader = joined(&mut leader);
    let (lost, _) = advance(&mut leader);
    leader.update(CoreView { term: TERM + 2, ..leading(&[1, 2, 3], &[]) });
    let (again, _) = advance(&mut leader);
    assert_eq!(deliver(&mut leader, &confirmation(&lost[0])).1, 0);
    let mut follower = member(2, CoreView { term: TERM + 2, ..following() });
    assert_eq!(deliver(&mut leader, &deliver(&mut follower, &again[0]).0[0]).1, 1);
}

#[test]
fn a_heartbeat_of_another_term_beyond_the_log_or_of_raft_rs_is_left_to_the_core() {
    let (mut leader, mut follower) = (member(1, leading(&[1, 2, 3], &[])), member(2, following()));
    let _readers = (joined(&mut leader), joined(&mut follower));
    let heartbeat = advance(&mut leader).0.remove(0);
    // raft-rs makes the heartbeats of a follower's round from its question.
    let context = advance(&mut follower).0[0].entries[0].data.clone();
    let of_raft_rs = Message { context, ..heartbeat.clone() };
    let changed = |(term, commit)| Message { term, commit, ..heartbeat.clone() };
    for message in [(TERM - 1, 10), (TERM + 1, 10), (TERM, 11)].map(changed).into_iter().chain([of_raft_rs]) {
        assert!(follower.step(message).is_some());
        assert_eq!(advance(&mut follower), (vec![], 0));
    }
    assert_eq!(follower.step(heartbeat), None);
    assert_eq!(addressed(&advance(&mut follower).0), [(MsgHeartbeatResponse, 1)]);
}

#[test]
fn nothing_that_a_member_answers_without_its_core_passes_for_an_answer_to_a_tick() {
    let (mut leader, mut follower) = (member(1, leading(&[1, 2, 3], &[])), member(2, following()));
    let _reader = joined(&mut leader);
    let of_round = advance(&mut leader).0.remove(0);
    assert!(!is_answer_to_tick(&confirmation(&of_round)));
    let of_tick = Message { context: Default::default(), ..of_round };
    assert_eq!(deliver(&mut follower, &of_tick), (vec![], 0));
    assert!(!is_answer_to_tick(&of_tick) && is_answer_to_tick(&Message { msg_type: MsgHeartbeatResponse, ..of_tick }));
}

#[test]
fn a_follower_takes_no_answer_of_an_earlier_term_and_tells_its_core_what_is_committed() {
    let (mut leader, mut follower) = (member(1, leading(&[1, 2, 3], &[])), member(2, following()));
    leader.update(CoreView { last: 11, committed: 11, ..leading(&[1, 2, 3], &[]) });
    let _reader = joined(&mut follower);
    let (question, _) = advance(&mut follower);
    assert_eq!((addressed(&question), question[0].term), (vec![(MsgReadIndex, 1)], 0));
    let (answer, _) = deliver(&mut leader, &question[0]);
    assert_eq!((addressed(&answer), answer[0].index), (vec![(MsgReadIndexResp, 2)], 11));
    assert_eq!(deliver(&mut follower, &Message { term: TERM - 1, index: 10, ..answer[0].clone() }).1, 0);
    assert!(follower.step(answer[0].clone()).is_some());
    assert_eq!(advance(&mut follower).1, 0);
    follower.applied(11);
    assert_eq!(advance(&mut follower).1, 1);
}

#[test]
fn a_new_leader_answers_a_question_once_it_knows_what_is_committed() {
    let (mut leader, mut follower) = (member(1, following()), member(2, following()));
    let _reader = joined(&mut follower);
    assert_eq!(deliver(&mut leader, &advance(&mut follower).0[0]), (vec![], 0));
    leader.update(CoreView { last: 11, committed: 11, ..leading(&[1, 2, 3], &[]) });
    let (heartbeats, _) = advance(&mut leader);
    let (answer, _) = deliver(&mut leader, &confirmation(&heartbeats[0]));
    assert_eq!((addressed(&answer), answer[0].index), (vec![(MsgReadIndexResp, 2)], 11));
}

#[test]
fn a_round_without_an_answer_is_begun_anew_and_without_a_leader_everybody_is_told() {
    let mut follower = member(2, following());
    let mut reader = joined(&mut follower);
    let (lost, _) = advance(&mut follower);
    (0..=ROUND_TICKS).for_each(|_| follower.tick(Duration::ZERO));
    let (again, _) = advance(&mut follower);
    assert!(again.len() == 1 && again[0].entries != lost[0].entries);
    follower.update(CoreView { leader: None, ..following() });
    (0..LEADERLESS_TICKS).for_each(|_| follower.tick(Duration::ZERO));
    assert_eq!((advance(&mut follower), reader.try_recv()), ((vec![], 0), Err(TryRecvError::Closed)));
}

#[test]
fn a_stalled_leader_asks_nobody_and_an_only_voter_need_not() {
    for (voters, told) in [(&[1, 2, 3][..], 0), (&[1], 1)] {
        let mut leader = member(1, leading(voters, &[]));
        let _reader = joined(&mut leader);
        let effects = leader.advance(STALLED);
        assert_eq!((effects.messages.len(), effects.readers.len()), (0, told));
        leader.tick(STALLED);
        assert_eq!(leader.advance(STALLED).messages.len(), voters.len() - 1);
    }
}

#[test]
fn readers_are_bounded_and_those_that_gave_up_are_forgotten() {
    let mut leader = member(1, CoreView { applied: 9, ..leading(&[1], &[]) });
    let _stays = joined(&mut leader);
    (1..PROPOSALS_QUEUED_MAX).for_each(|_| drop(joined(&mut leader)));
    for _before_and_after_their_round in 0..2 {
        assert_eq!(leader.join(oneshot::channel().0), Err(GroupError::Overloaded));
        assert_eq!(advance(&mut leader).1, 0);
    }
    leader.tick(Duration::ZERO);
    leader.applied(10);
    assert_eq!(advance(&mut leader).1, 1);
}
