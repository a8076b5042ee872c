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
    // Together they have a GiB. With large caches the allocator keeps unused pages (docs/sizing.md).
    for (cache_size, most_mib) in [("40M", 590), ("256M", 800)] {
        let peak_mib = memory::slow_uploads(200, cache_size).unwrap() >> 20;
        println!("caches of {cache_size}: peak {peak_mib} MiB");
        assert!(peak_mib <= most_mib);
    }
}

/// Needs the program with jemalloc, and a machine with more than 4 GiB.
#[test]
fn a_node_with_spare_memory_uses_its_pages_again_and_gives_them_back_later() {
    let [small, large] = ["40M", "256M"].map(|cache_size| memory::faults_after_pauses(cache_size).unwrap());
    println!("{small} page faults with small caches, {large} with large ones");
    assert!(2 * large < small);
}
