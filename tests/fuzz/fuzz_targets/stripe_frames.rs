//! Compressed groups of a stripe: any bytes, and frames that are oversized or truncated.

#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    cairn_common::stripe::fuzzing::stripe_frames(data);
});
