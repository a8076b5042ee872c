//! Heads of stripes, as they come off a disk or a connection.

#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    cairn_common::stripe::fuzzing::stripe_heads(data);
});
