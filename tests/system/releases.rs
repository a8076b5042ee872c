//! Upgrades from the programs of earlier releases.

use cairn_tests::suites::releases::{
    a_master_that_0_2_0_has_stopped_comes_back, buckets_are_deleted_during_an_upgrade,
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
