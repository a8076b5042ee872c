//! Many seeds, and bugs that some of them must find.
//!
//! Not found by 200 seeds are three that tests of their own find: `fsync-error-retried` (what a disk that was struck loses is
//! allowed for), `collect-without-horizon`, and bytes that a reader does not check.

use super::layout::Layout;
use super::{Report, run, run_with};
use std::panic::catch_unwind;

/// Seeds in an ordinary run of the tests; `CAIRN_SIM_SEEDS` asks for another number.
const SEEDS: u64 = 200;
/// Failing seeds after which it ends.
const FAILURES_MAX: usize = 20;
/// Seeds after which a seeded bug must have been found.
const SEEDS_FOR_BUGS: u64 = 200;

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}

/// The seeds are in two tests, so that they use two cores.
#[test]
fn chunks_outlast_whatever_happens_under_even_seeds() {
    chunks_outlast_whatever_happens(|seed| seed.is_multiple_of(2));
}

#[test]
fn chunks_outlast_whatever_happens_under_odd_seeds() {
    chunks_outlast_whatever_happens(|seed| !seed.is_multiple_of(2));
}

fn chunks_outlast_whatever_happens(is_chosen: fn(&u64) -> bool) {
    let first = number("CAIRN_SIM_FIRST").unwrap_or(0);
    let (mut sum, mut failures) = ([0; 10], Vec::new());
    for seed in (first..first + number("CAIRN_SIM_SEEDS").unwrap_or(SEEDS)).filter(is_chosen) {
        let broken = match catch_unwind(|| run(seed)) {
            Ok(Ok(report)) => {
                // One with replicas, and one with a code.
                if matches!(seed % 200, 0 | 104) {
                    assert_eq!(run(seed).as_ref(), Ok(&report), "seed {seed} does not repeat itself");
                }
                let Report { commits, reads, crashes, rings, strikes, collected, .. } = report;
                let Report { conversions, drains, unplugged, beside, .. } = report;
                let added =
                    [commits, reads, crashes, rings, strikes, collected, conversions, drains, unplugged, beside];
                sum.iter_mut().zip(added).for_each(|(sum, more)| *sum += more);
                continue;
            }
            Ok(Err(broken)) => broken,
            Err(_) => "an invariant of the code itself is broken; see above".to_owned(),
        };
        failures.push(format!("CAIRN_SIM_FIRST={seed} CAIRN_SIM_SEEDS=1: {broken}"));
        if failures.len() == FAILURES_MAX {
            break;
        }
    }
    assert!(failures.is_empty(), "broken rules:\n{}", failures.join("\n"));
    let [commits, reads, crashes, rings, strikes, collected, conversions, drains, unplugged, beside] = sum;
    println!(
        "{commits} commits, {reads} reads, {crashes} crashes, {rings} rings, {strikes} disks struck, {collected} copies collected"
    );
    println!(
        "{conversions} conversions, {drains} drains, {unplugged} times unplugged, {beside} fragments beside others"
    );
    let happened = commits > 500 && reads > 500 && !sum.contains(&0);
    assert!(happened || number("CAIRN_SIM_SEEDS").is_some(), "too little happened");
}

/// Seeds with a bug, one of which must break a rule.
fn must_be_found(bug: &'static str) {
    cairn_common::seam::must_be_found(bug, SEEDS_FOR_BUGS, |seed| run_with(seed, Layout::with_replicas));
}

/// The same where every seed has a code.
fn must_be_found_with_a_code(bug: &'static str) {
    cairn_common::seam::must_be_found(bug, SEEDS_FOR_BUGS, |seed| run_with(seed, Layout::with_code));
}

#[test]
fn a_pack_that_is_not_synced_is_found() {
    must_be_found("skip-pack-sync");
}

#[test]
fn a_commit_below_the_quorum_is_found() {
    must_be_found("commit-below-quorum");
}

#[test]
fn a_receipt_for_a_copy_that_was_not_read_back_is_found() {
    must_be_found("receipt-without-rehash");
}

#[test]
fn a_drop_without_asking_the_owners_is_found() {
    must_be_found("drop-without-confirmation");
}

#[test]
fn a_drop_of_what_an_open_window_counts_on_is_found() {
    must_be_found("drop-under-window");
}

#[test]
fn a_rebuild_of_another_fragment_is_found() {
    must_be_found_with_a_code("rebuild-wrong-number");
}

#[test]
fn parity_of_other_bytes_is_found() {
    must_be_found_with_a_code("parity-of-damaged-bytes");
}

#[test]
fn a_fragment_that_is_not_synced_is_found() {
    must_be_found_with_a_code("skip-pack-sync");
}

#[test]
fn a_fragment_that_is_dropped_without_asking_its_owner_is_found() {
    must_be_found_with_a_code("drop-without-confirmation");
}

/// Rare courses that the first 200 seeds lack. 924: other programs fill a disk, and free it again. 8834 and 9119: a fragment that shares its disk is
/// confirmed at the newest stamp.
#[test]
fn chunks_come_to_rest_after_rare_courses() {
    for seed in [924, 8834, 9119] {
        assert_eq!(run(seed).err(), None, "seed {seed}");
    }
}
