//! Events of buckets: to webhooks, and to who watches.

use cairn_tests::settings::{by_effort, seed};
use cairn_tests::suites::events;

#[test]
fn every_change_is_told_in_order_whoever_leads_and_however_the_receiver_is() {
    let rounds = by_effort(1, 2, 10);
    let told = events::leaders_are_killed(seed(), rounds).unwrap();
    println!("{told:?}");
}
