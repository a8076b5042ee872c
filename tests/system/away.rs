//! Chunkservers that are away for a while, or come back as they were; and moves that wait.

use cairn_tests::settings::{by_effort, seed};
use cairn_tests::suites::outages::{
    Outage, audit_without_one, moves_wait_while_they_are_paused, one_after_the_other, put_back, twin,
};

fn away(absence: Outage, rounds: usize) {
    let counted = one_after_the_other(absence, seed(), by_effort(1, rounds, 8)).unwrap();
    println!("{absence:?}: {counted:?}");
}

#[test]
fn chunkservers_that_are_restarted_in_turn_fail_no_operation() {
    away(Outage::Restarted, 4);
}

#[test]
fn stopped_chunkservers_fail_no_operation() {
    away(Outage::Stopped, 2);
}

#[test]
fn chunkservers_that_are_cut_off_fail_no_operation() {
    away(Outage::CutOff, 2);
}

#[test]
fn chunkservers_that_masters_do_not_hear_fail_no_operation() {
    away(Outage::Unheard, 1);
}

#[test]
fn an_audit_comes_to_its_end_while_a_chunkserver_does_not_answer() {
    audit_without_one().unwrap();
}

#[test]
fn a_disk_of_an_earlier_day_is_refused_and_brings_nothing_back() {
    put_back().unwrap();
}

#[test]
fn a_copy_of_a_running_chunkserver_is_turned_away() {
    let counted = twin(seed()).unwrap();
    println!("{counted:?}");
}

#[test]
fn moves_wait_while_they_are_paused_and_are_few() {
    moves_wait_while_they_are_paused().unwrap();
}
