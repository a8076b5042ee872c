//! The system suites, a module each, in one program: linking each by itself took longer than some of them run.
//!
//! `scripts/test system` runs all that tests/full-only.txt does not name, and `scripts/test --full system` all; one alone: `scripts/test kills`.

// Helpers of tests are tests: what fails in them fails the test.
#![allow(clippy::unwrap_used)]

mod audit;
mod away;
mod bench;
mod bucket_logs;
mod certificates;
mod chaos;
mod cli;
mod cluster;
mod codes;
mod contain;
mod costs;
mod damaged;
mod direct;
mod disks;
mod doctor;
mod dry_run;
mod events;
mod hash_cache;
mod healing;
mod health;
mod history;
mod keep_going;
mod kills;
mod library;
mod local_files;
mod long_uploads;
mod masters;
mod memory;
mod mounts;
mod one_machine;
mod operation;
mod placement;
mod power;
mod releases;
mod resume;
mod rot;
mod rotation;
mod rust_object_store;
mod secrets;
mod seeded_bugs;
mod settings;
mod slow_line;
mod small_files;
mod status;
mod tidy;
mod tls;
mod trees;
