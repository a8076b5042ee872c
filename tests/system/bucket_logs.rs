//! Access logs of buckets.

use cairn_tests::settings::by_effort;
use cairn_tests::suites::bucket_logs;

#[test]
fn every_request_is_in_the_log_of_its_bucket_once() {
    let requests = by_effort(20, 200, 2000);
    let found = bucket_logs::requests_are_found_once(requests).unwrap();
    println!("{found} requests");
}
