//! Disks that fail while their node goes on, and disks that are full.

use cairn_tests::settings::seed;
use cairn_tests::suites::disks::{Fault, all_full, hanging_disk, one_disk};
use cairn_tests::suites::open_files;

fn fails(fault: Fault) {
    let counted = one_disk(fault, seed()).unwrap();
    println!("{fault:?}: {counted:?}");
}

#[test]
fn a_disk_that_cannot_be_read_is_made_up_for_and_nobody_notices() {
    fails(Fault::Unreadable);
}

#[test]
fn a_disk_whose_syncs_fail_is_taken_out_and_its_node_goes_on() {
    fails(Fault::FailingSync);
}

#[test]
fn a_disk_that_turns_read_only_is_taken_out_and_its_node_goes_on() {
    fails(Fault::ReadOnly);
}

#[test]
fn a_full_disk_leaves_chunks_to_the_other_and_goes_on_when_there_is_room() {
    fails(Fault::Full);
}

#[test]
fn a_disk_without_inodes_leaves_chunks_to_the_other_and_goes_on_when_there_are_some() {
    fails(Fault::NoInodes);
}

#[test]
fn a_disk_that_stalls_leaves_chunks_to_the_other_until_it_is_well_again() {
    fails(Fault::Stalled);
}

#[test]
fn a_disk_that_hangs_is_made_up_for_and_comes_back_by_itself() {
    println!("{:?}", hanging_disk().unwrap());
}

fn strangers(connections: usize) {
    let counted = open_files::strangers_take_them_all(seed(), connections).unwrap();
    println!("{connections} strangers: {counted:?}");
}

#[test]
fn a_node_without_a_file_left_to_open_loses_nothing_and_goes_on() {
    strangers(300);
}

#[test]
fn ten_times_the_strangers_do_no_more_harm() {
    strangers(3_000);
}

#[test]
fn a_full_cluster_refuses_writes_serves_reads_and_recovers() {
    all_full().unwrap();
}
