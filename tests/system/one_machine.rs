//! One machine with several disks.

use cairn_tests::settings::{by_effort, seed};
use cairn_tests::suites::one_machine;

#[test]
fn with_two_disks_the_loss_of_the_system_disk_loses_no_acknowledged_write() {
    one_machine::the_system_disk_is_lost(None, seed(), 2, &vec![None; by_effort(2, 4, 20)]).unwrap();
}

#[test]
fn with_six_disks_the_system_disk_is_lost_together_with_any_other() {
    let all = [0, 1, 2, 3, 4, 5].map(Some);
    one_machine::the_system_disk_is_lost(None, seed(), 6, by_effort(&all[..2], &all[..], &all[..])).unwrap();
}

#[test]
fn any_two_of_six_disks_die_and_are_replaced_without_a_restart() {
    let all = Vec::from_iter((0..6).flat_map(|first| (first + 1..6).map(move |second| [first, second])));
    one_machine::pairs_of_disks_die_and_are_replaced(by_effort(&[[0, 1], [2, 5]], &all[..], &all[..])).unwrap();
}

#[test]
fn full_disks_refuse_writes_and_one_more_makes_room() {
    one_machine::a_disk_is_added_to_full_ones().unwrap();
}

#[test]
fn one_disk_alone_decrypts_nothing() {
    one_machine::two_disks_give_the_key_and_one_nothing().unwrap();
}

#[test]
fn nothing_is_stored_that_would_not_survive_the_system_disk() {
    one_machine::no_disk_takes_the_journal().unwrap();
}

#[test]
fn a_state_that_lacks_the_last_seconds_does_not_start() {
    one_machine::the_state_is_rolled_back_by_seconds().unwrap();
}

#[test]
fn disks_are_added_and_replaced_while_it_serves() {
    one_machine::a_machine_grows_disk_by_disk().unwrap();
}

#[test]
fn a_restore_does_not_go_on_without_the_journal_unasked() {
    one_machine::a_restore_lacks_the_disks_of_the_journal().unwrap();
}

#[test]
fn a_restore_tells_of_a_journal_whose_end_is_damaged() {
    one_machine::the_end_of_the_journal_is_damaged().unwrap();
}

#[test]
fn the_journal_leaves_a_foreign_disk_alone() {
    one_machine::a_foreign_disk_takes_the_place_of_the_journals().unwrap();
}

#[test]
fn with_a_frozen_disk_a_start_says_what_it_waits_for() {
    one_machine::a_disk_hangs_at_the_start().unwrap();
}

#[test]
fn with_a_disk_that_hangs_the_journal_moves_to_another() {
    one_machine::a_disk_of_the_journal_hangs().unwrap();
}

#[test]
fn disks_that_change_places_do_not_write_into_each_other() {
    one_machine::disks_change_places_while_it_serves().unwrap();
}
