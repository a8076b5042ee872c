//! Bounds of memory.

use cairn_tests::settings::by_effort;
use cairn_tests::suites::memory;

#[test]
fn every_server_process_stays_small_while_gigabytes_go_in_and_out() {
    let peaks = memory::in_and_out(by_effort(1 << 30, 4 << 30, 16 << 30)).unwrap();
    for (name, peak) in &peaks {
        println!("{name}: peak {} MiB", peak >> 20);
    }
    assert!(!peaks.is_empty());
    for (name, peak) in peaks {
        assert!(peak <= memory::PEAK_MAX_BYTES, "{name} held {} MiB", peak >> 20);
    }
}

#[test]
fn two_hundred_slow_uploads_of_stripes_stay_within_the_budget_and_let_a_fast_one_pass() {
    let cost = memory::slow_uploads(200).unwrap();
    // Together they have a GiB; docs/sizing.md gives a node with all roles 590 MiB.
    assert!(cost.peak_bytes <= 590 << 20, "{} MiB", cost.peak_bytes >> 20);
    assert!(cost.other_fallbacks > 0, "they have not filled their part of the huge pages: {cost:?}");
    assert_eq!(cost.disk_fallbacks, 0, "they have taken those of the chunkserver");
}

#[tokio::test]
async fn an_idle_node_gives_back_the_huge_pages_of_its_chunk_buffers() {
    memory::huge_pages_return().await.unwrap();
}
