//! Faults that overlap: of masters, with a check of every single thing that clients saw; and of chunkservers, with a check of every byte.
//! `scripts/chaos` runs both at length.

use cairn_tests::settings::{by_effort, seed};
use cairn_tests::suites::chaos;

/// Rounds from which on a percentile means something.
const LONG: u64 = 100;

fn rounds(full: u64, campaign: u64) -> u64 {
    let asked = std::env::var("CAIRN_CHAOS_ROUNDS").ok().and_then(|text| text.parse().ok());
    asked.unwrap_or(by_effort(full, full, campaign))
}

fn of_masters(voters: u32, rounds: u64) {
    let told = chaos::run(None, seed(), rounds, voters).unwrap();
    let chaos::Report { rounds, known, unknown, faults, again_ms, terms } = told;
    let at = |percent: usize| again_ms[(again_ms.len() * percent / 100).min(again_ms.len() - 1)];
    println!("{voters} voters, {rounds} rounds, {known} operations, {unknown} of unknown outcome, 0 violations");
    println!("faults: {faults:?}");
    println!("{terms} elections; time to write again, ms: p50 {}, p99 {}", at(50), at(99));
    if rounds >= LONG {
        assert!(at(50) <= 1000 && at(99) <= 2000, "{again_ms:?}");
    }
}

#[test]
fn what_clients_see_of_masters_under_chaos_is_linearizable() {
    of_masters(3, rounds(20, 120));
}

#[test]
fn what_clients_see_of_five_masters_that_lose_two_is_linearizable() {
    of_masters(5, rounds(6, 60));
}

#[test]
fn what_was_acknowledged_outlasts_chaos_of_chunkservers() {
    let counted = chaos::of_chunkservers(seed(), rounds(8, 40)).unwrap();
    println!("{counted:?}");
}
