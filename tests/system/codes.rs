//! Erasure codes, with real processes.

use cairn_tests::settings::{by_effort, seed};
use cairn_tests::suites::{codes, kills};

#[test]
fn one_machine_with_six_disks_loses_any_two() {
    let all = Vec::from_iter((0..6).flat_map(|first| (first + 1..6).map(move |second| [first, second])));
    codes::pairs_of_disks_are_lost(None, by_effort(&[[0, 1], [2, 5], [3, 4]], &all[..], &all[..])).unwrap();
}

#[test]
fn files_are_whole_again_when_too_many_lost_disks_return() {
    codes::too_many_disks_are_lost_and_return().unwrap();
}

#[test]
fn replaced_disks_are_filled_before_the_cluster_is_good() {
    codes::disks_are_replaced(None, seed()).unwrap();
}

#[test]
fn writes_go_on_without_one_of_three_machines() {
    codes::one_of_three_machines_is_down().unwrap();
}

#[test]
fn nine_machines_lose_three() {
    codes::three_of_nine_machines_are_killed(seed()).unwrap();
}

#[test]
fn conversion_there_and_back_leaks_nothing() {
    codes::conversion_there_and_back(seed(), 0).unwrap();
}

#[test]
fn kills_during_conversion_lose_nothing() {
    codes::conversion_there_and_back(seed(), by_effort(1, 3, 10)).unwrap();
}

#[test]
fn kills_during_writes_lose_nothing() {
    kills::everything(codes::plan(3, 2), seed(), by_effort(2, 5, 20)).unwrap();
}

#[test]
fn a_reader_and_a_backup_outlast_a_conversion() {
    codes::a_reader_and_a_backup_outlast_a_conversion(None).unwrap();
}

#[test]
fn automatic_backups_follow_a_conversion() {
    codes::automatic_backups_follow_a_conversion().unwrap();
}

#[test]
fn a_fragment_that_rots_is_rebuilt() {
    codes::a_fragment_rots().unwrap();
}

#[test]
fn growth_never_lowers_what_is_survived() {
    let codes = ["2+2", "4+2", "4+2", "4+2", "4+2", "4+2", "4+2", "4+2"];
    codes::growth(seed(), &codes[..by_effort(4, 8, 8)]).unwrap();
}

#[test]
fn uploading_again_repairs_a_lost_stripe() {
    codes::a_lost_stripe_is_uploaded_again().unwrap();
}

#[test]
fn a_cluster_that_is_nearly_full_converts_as_far_as_room_allows() {
    codes::a_full_cluster_converts().unwrap();
}
