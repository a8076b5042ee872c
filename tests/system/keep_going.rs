//! Masters and collection go on without a person.

use cairn_tests::suites::{full_master, keep_going};

#[test]
fn a_master_that_was_away_catches_up_from_the_log() {
    keep_going::a_master_that_was_away_catches_up_from_the_log().unwrap();
}

#[test]
fn a_full_master_takes_writes_again_once_files_are_removed() {
    full_master::small_files_fill_the_disk().unwrap();
}

#[test]
fn a_full_master_that_joins_is_an_alarm_until_the_state_fits() {
    full_master::the_state_does_not_fit_a_joining_master().unwrap();
}
