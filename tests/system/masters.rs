//! Losing masters.

use cairn_tests::settings::{Effort, by_effort, effort, last_release_program, seed};
use cairn_tests::suites::masters::{self, Failovers, Loss};
use cairn_tests::suites::{backup, clocks, duplicate_master, full_master, lost_answers, standbys, succession, upgrade};

/// Writes go on within this time, whatever was lost, on a busy machine with two cores that runs everything.
const PATIENCE_MS: u64 = 3_500;

fn lost(loss: Loss, rounds: u64) {
    let Failovers { counted, gaps_ms } = masters::leader_lost(loss, seed(), rounds).unwrap();
    let (median, worst) = (gaps_ms[gaps_ms.len() / 2], gaps_ms[gaps_ms.len() - 1]);
    println!("{loss:?}: {counted:?}; longest gap between writes: median {median} ms, worst {worst} ms");
    // The short list must pass however busy the machine is.
    if effort() != Effort::Short {
        assert!(worst < PATIENCE_MS, "{gaps_ms:?}");
    }
}

#[test]
fn a_killed_leader_fails_no_operation() {
    lost(Loss::Kill, by_effort(1, 2, 10));
}

#[test]
fn a_minority_refuses_and_serves_again_when_there_is_a_majority() {
    masters::one_of_three_left().unwrap();
}

#[test]
fn a_stopped_leader_fails_no_operation() {
    lost(Loss::Stop, by_effort(1, 2, 10));
}

#[test]
fn a_leader_that_hands_over_fails_no_operation() {
    lost(Loss::Transfer, by_effort(1, 1, 10));
}

#[test]
fn a_leader_that_is_taken_out_and_put_in_again_fails_no_operation() {
    lost(Loss::Remove, by_effort(1, 1, 10));
}

#[test]
fn a_group_grows_to_five_and_shrinks_to_one_under_load() {
    let counted = masters::growing_and_shrinking(seed()).unwrap();
    println!("{counted:?}");
}

#[test]
fn a_backup_brings_every_file_back_when_all_masters_are_wiped() {
    let restored = backup::all_masters_wiped(seed()).unwrap();
    println!("{restored:?}");
}

#[test]
fn a_server_that_is_the_whole_cluster_does_all_that_it_did_when_it_is_restored_into_an_empty_folder() {
    backup::combined_server_wiped().unwrap();
}

#[test]
fn the_bytes_of_files_that_were_removed_after_a_backup_are_there_when_it_is_restored() {
    let found = backup::removed_since("1h").unwrap();
    assert_eq!((found.readable, found.lost), (8, 0), "{found:?}");
    assert!(found.unreferenced > 0, "the chunks of a newer file are not named: {found:?}");
}

#[test]
fn an_audit_names_what_was_collected_after_a_backup_that_holds_nothing() {
    let found = backup::removed_since("0").unwrap();
    assert_eq!((found.readable, found.lost), (4, 4), "{found:?}");
    assert!(found.unreferenced > 0, "the chunks of a newer file are not named: {found:?}");
}

#[test]
fn chunkservers_bring_the_namespace_back_when_all_masters_are_wiped_and_nobody_has_a_backup() {
    let files = backup::all_masters_wiped_and_no_backup_file(seed()).unwrap();
    println!("{files} files");
}

#[test]
fn a_group_of_two_releases_serves_and_uses_nothing_that_one_of_them_does_not_know() {
    let counted = upgrade::one_by_one(seed()).unwrap();
    println!("{counted:?}");
}

#[test]
fn a_cluster_goes_to_this_release_and_back_under_load() {
    let earlier = last_release_program().unwrap();
    let counted = upgrade::there_and_back(&earlier, seed(), by_effort(1, 2, 6)).unwrap();
    println!("{counted:?}");
}

#[test]
fn masters_that_applied_the_same_do_not_complain() {
    masters::states_agree(None).unwrap();
}

#[test]
fn a_lone_master_whose_disk_is_full_goes_on_reading_and_writes_again_when_there_is_room() {
    full_master::the_disks_of_all_run_full(1).unwrap();
}

#[test]
fn masters_whose_disks_are_all_full_do_the_same_and_do_not_pass_the_lead_around() {
    full_master::the_disks_of_all_run_full(3).unwrap();
}

#[test]
fn a_leader_whose_disk_is_full_steps_aside_and_comes_back() {
    let counted = full_master::the_leaders_disk_runs_full(seed()).unwrap();
    println!("{counted:?}");
}

#[test]
fn a_master_with_an_old_copy_of_its_folder_is_refused_whoever_leads_by_then() {
    masters::an_old_copy_is_refused().unwrap();
}

#[test]
fn a_lone_master_with_an_old_copy_of_its_folder_ends() {
    masters::an_old_copy_of_a_lone_master_ends().unwrap();
}

#[test]
fn masters_and_chunkservers_show_their_figures_to_administrators() {
    masters::figures().unwrap();
}

#[test]
fn one_of_two_processes_on_copies_of_one_masters_folder_goes_on_and_the_other_says_why_not() {
    let acknowledged = duplicate_master::two_processes_as_one_master(seed()).unwrap();
    println!("{acknowledged} operations");
}

#[test]
fn a_leader_whose_clock_is_ten_years_off_ends_nothing() {
    let files = clocks::ten_years_off(seed()).unwrap();
    println!("{files} files");
}

#[test]
fn an_answer_that_is_lost_after_the_commit_is_given_again() {
    let counted = lost_answers::of_the_leader(None, seed(), by_effort(2, 4, 30)).unwrap();
    println!("{counted:?}");
}

#[test]
fn nodes_with_all_roles_come_back_from_a_backup_that_is_older_than_one_of_them() {
    assert!(backup::combined_nodes_lose_their_masters(seed()).unwrap() > 0);
}

#[test]
fn masters_from_before_a_restore_end_and_come_back_as_members_of_the_restored_group() {
    backup::old_masters_return_after_a_restore(None).unwrap();
}

#[test]
fn nodes_without_a_usable_disk_keep_their_votes() {
    masters::two_of_three_start_without_disks().unwrap();
}

#[test]
fn an_address_that_resets_or_answers_502_does_not_keep_a_client_from_the_next() {
    use cairn_tests::cluster::{Cluster, Plan, Shape};
    use std::io::{Read as _, Write as _};
    let cluster = Cluster::start(Plan::new(Shape::Nodes(1))).unwrap();
    let good = cluster.processes().unwrap()[0].addresses["node"].clone();
    for answer in ["", "HTTP/1.1 502 Bad Gateway\r\ncontent-length: 0\r\n\r\n"] {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let masters = format!("http://{},{good}", listener.local_addr().unwrap());
        cairn_common::seam::spawn_thread("proxy", move || {
            for mut connection in listener.incoming().flatten() {
                let _ = connection.read(&mut [0; 1024]).and_then(|_| connection.write_all(answer.as_bytes()));
            }
        });
        cluster.cli_json(&["--masters", &masters, "admin", "join-token", "create"]).unwrap();
    }
    cluster.wipe().unwrap();
}

#[test]
fn a_removed_node_learns_so_although_most_masters_are_standbys() {
    standbys::removed_among_standbys().unwrap();
}

#[test]
fn a_standby_keeps_few_connections_and_no_copy_of_it_starts() {
    duplicate_master::two_processes_as_one_standby().unwrap();
}

#[test]
fn all_nodes_come_back_from_a_crash_after_the_votes_have_moved_to_the_youngest() {
    standbys::all_crash_after_the_votes_have_moved().unwrap();
}

#[test]
fn nodes_outlive_the_master_that_they_joined() {
    succession::nodes_outlive_the_master_that_they_joined().unwrap();
}

#[test]
fn a_voter_returns_to_masters_that_it_never_knew() {
    succession::a_voter_returns_to_masters_that_it_never_knew().unwrap();
}

#[test]
fn a_standby_follows_a_younger_leader() {
    succession::a_standby_follows_a_younger_leader().unwrap();
}

#[test]
fn no_removal_takes_the_majority() {
    succession::no_removal_takes_the_majority().unwrap();
}

#[test]
fn a_replacement_votes_while_another_voter_is_down() {
    succession::a_replacement_votes_while_another_voter_is_down().unwrap();
}

#[test]
fn all_masters_move_at_once() {
    succession::all_masters_move_at_once().unwrap();
}

#[test]
fn a_stranger_does_not_remove_a_node() {
    succession::a_stranger_does_not_remove_a_node().unwrap();
}
