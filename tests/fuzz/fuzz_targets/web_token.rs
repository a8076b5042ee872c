//! Tokens and signing keys of identity providers.

#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    cairn_gateway::fuzzing::web_token(data);
});
