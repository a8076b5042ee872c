//! Fragments that are lost, damaged, cut or taken for others.

#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    cairn_common::stripe::fuzzing::stripe_fragments(data);
});
