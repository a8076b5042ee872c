use super::{run, scripts};
use cairn_common::seam::must_fail_without;
use std::panic::catch_unwind;

/// Seeds in an ordinary run of the tests; `CAIRN_SIM_SEEDS` asks for another number.
const SEEDS: u64 = 300;
/// Seeds after which a seeded bug must have been found. Most are found by the first.
const SEEDS_FOR_BUGS: u64 = 3000;

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}

#[test]
fn a_group_keeps_its_promises_under_every_seed() {
    let first = number("CAIRN_SIM_FIRST").unwrap_or(0);
    let (mut writes, mut reads, mut crashes, mut elections, mut states, mut changes) = (0, 0, 0, 0, 0, 0);
    for seed in first..first + number("CAIRN_SIM_SEEDS").unwrap_or(SEEDS) {
        let report = match catch_unwind(|| run(seed)) {
            Ok(Ok(report)) => report,
            Ok(Err(broken)) => panic!("CAIRN_SIM_FIRST={seed} CAIRN_SIM_SEEDS=1: {broken}"),
            Err(_) => panic!("CAIRN_SIM_FIRST={seed} CAIRN_SIM_SEEDS=1: a broken invariant; see above"),
        };
        if seed.is_multiple_of(100) {
            assert_eq!(run(seed).as_ref(), Ok(&report), "seed {seed} does not repeat itself");
        }
        writes += report.writes;
        reads += report.reads;
        crashes += report.crashes;
        elections += report.elections;
        states += report.states_sent;
        changes += report.changes;
    }
    println!(
        "{writes} writes, {reads} reads, {crashes} crashes, {elections} elections, {states} states, {changes} changes"
    );
    assert!(writes > 1000 && reads > 1000 && crashes > 0 && states > 0 && changes > 0, "too little happened");
}

#[test]
fn a_member_elected_in_a_change_that_takes_it_out_sees_it_through_and_leads_no_more() {
    for seed in 0..20 {
        scripts::elected_in_a_change_that_takes_it_out(seed).unwrap_or_else(|broken| panic!("seed {seed}: {broken}"));
    }
}

#[test]
fn a_group_of_one_that_has_grown_does_not_come_back_as_one() {
    // A third of the seeds meet the case, and neighbours tend to agree.
    for seed in 0..150 {
        scripts::lost_when_it_had_just_grown(seed).unwrap_or_else(|broken| panic!("seed {seed}: {broken}"));
    }
}

#[test]
fn there_are_few_elections_where_nothing_fails_or_one_connection() {
    let broken: [(&str, scripts::Broken); 4] = [
        ("nothing", |_, _, _| Vec::new()),
        ("the leader and one other", |leader, one, _| vec![(leader, one), (one, leader)]),
        ("from the leader to one other", |leader, one, _| vec![(leader, one)]),
        ("the two others", |_, one, other| vec![(one, other), (other, one)]),
    ];
    let minutes = 10;
    for (what, broken) in broken {
        for seed in 0..3 {
            let terms = scripts::terms_in(minutes, seed, broken).unwrap_or_else(|wrong| panic!("{what}: {wrong}"));
            assert!(terms <= 2 * minutes, "{what} broken, seed {seed}: {terms} terms in {minutes} minutes");
        }
    }
}

#[test]
fn a_deposed_leader_and_one_other_of_five_answer_no_read() {
    for seed in 0..10 {
        scripts::two_of_five_sleep_through_an_election(seed).unwrap_or_else(|broken| panic!("seed {seed}: {broken}"));
    }
}

#[test]
fn a_read_that_a_minority_confirms_is_found() {
    must_fail_without("two-are-always-a-majority", a_deposed_leader_and_one_other_of_five_answer_no_read);
}

#[test]
fn a_member_of_a_later_term_confirms_no_deposed_leader() {
    for seed in 0..10 {
        scripts::a_leader_wakes_after_an_election(seed).unwrap_or_else(|broken| panic!("seed {seed}: {broken}"));
    }
}

#[test]
fn a_member_that_confirms_a_deposed_leader_is_found() {
    must_fail_without("confirm-any-term", a_member_of_a_later_term_confirms_no_deposed_leader);
}

#[test]
fn a_read_of_three_members_takes_one_question_and_one_answer() {
    assert_eq!(scripts::messages_of_reads(50, false), Ok(100));
    // The first rounds ask both others.
    let at_leader = scripts::messages_of_reads(50, true).unwrap();
    assert!((100..=104).contains(&at_leader), "{at_leader}");
}

#[test]
fn a_silent_follower_delays_a_read_by_one_heartbeat_at_most() {
    for follower in [1, 2] {
        assert_eq!(scripts::read_after_a_crash_of_a_follower(follower, 150), Ok(()));
    }
}

#[test]
fn a_read_waits_for_no_sync() {
    assert_eq!(scripts::reads_during_syncs(), Ok(()));
}

#[test]
fn reads_do_not_keep_a_leader_whose_disk_hangs() {
    for seed in 0..10 {
        let waited_ms = scripts::election_after_a_hang(seed).unwrap_or_else(|broken| panic!("seed {seed}: {broken}"));
        assert!(waited_ms <= 1500, "seed {seed}: {waited_ms} ms");
    }
}

#[test]
fn a_commit_index_that_is_not_stored_is_found() {
    must_fail_without("forget-own-commit", a_group_of_one_that_has_grown_does_not_come_back_as_one);
}

/// Seeds with a bug, one of which must break a rule.
fn must_be_found(bug: &'static str) {
    cairn_common::seam::must_be_found(bug, SEEDS_FOR_BUGS, run);
}

#[test]
fn a_log_that_is_not_synced_is_found() {
    must_be_found("skip-log-sync");
}

#[test]
fn a_vote_that_is_not_synced_is_found() {
    must_be_found("skip-vote-sync");
}

#[test]
fn an_answer_before_the_commit_is_found() {
    must_be_found("reply-before-commit");
}

#[test]
fn a_log_that_is_purged_below_what_was_flushed_is_found() {
    must_be_found("purge-below-unflushed");
}

#[test]
fn a_read_that_a_leader_answers_without_asking_is_found() {
    must_be_found("stale-leader-read");
}
