//! Upgrades from the programs of earlier releases.

use cairn_tests::suites::releases::{
    a_master_that_0_2_0_has_stopped_comes_back, an_upgrade_has_begun_under_a_leader_of_0_2_0,
    buckets_are_deleted_during_an_upgrade,
};

#[test]
fn buckets_are_deleted_during_an_upgrade_from_0_1_0() {
    buckets_are_deleted_during_an_upgrade(&["0.1.0"]).unwrap();
}

#[test]
fn buckets_are_deleted_during_an_upgrade_from_0_2_0() {
    buckets_are_deleted_during_an_upgrade(&["0.2.0"]).unwrap();
}

#[test]
fn buckets_are_deleted_during_an_upgrade_from_0_2_0_that_has_not_finished_its_own() {
    buckets_are_deleted_during_an_upgrade(&["0.1.0", "0.2.0"]).unwrap();
}

#[test]
fn a_master_that_0_2_0_has_stopped_as_diverged_comes_back() {
    a_master_that_0_2_0_has_stopped_comes_back().unwrap();
}

#[test]
fn an_upgrade_is_not_said_to_be_finished_under_a_leader_of_0_2_0() {
    an_upgrade_has_begun_under_a_leader_of_0_2_0().unwrap();
}

#[test]
fn no_stripe_is_written_beside_0_2_0_and_its_command_line_is_refused_clearly() {
    cairn_tests::suites::releases::a_code_waits_for_every_node().unwrap();
}
