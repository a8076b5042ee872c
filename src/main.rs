//! The one binary of Cairn: a client on the command line, and every server role.
//!
//! Roles have a parser of their own, so that `cairn server --help` shows nothing that only a client knows.

#![deny(clippy::print_stdout, clippy::print_stderr, reason = "they panic if nobody reads: see `tell!`")]

#[cfg(any(feature = "jemalloc", test))]
mod huge_pages;
mod man_pages;
#[cfg(feature = "jemalloc")]
mod memory;
mod no_data;
mod roles;

use cairn_cli::tell;
use std::process::ExitCode;

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().collect();
    if lacks_instructions() {
        tell!(
            "cairn: this processor lacks SSE4.2 or PCLMULQDQ, which this build needs; `cargo build` makes one without them"
        );
        return ExitCode::from(2);
    }
    if let Err(reason) = cairn_common::seam::check_seeded_bug() {
        tell!("cairn: {reason}");
        return ExitCode::from(2);
    }
    match arguments.get(1) {
        first if roles::is_role(first) => roles::main(arguments),
        Some(first) if first == man_pages::NAME => man_pages::main(&arguments[2..]),
        Some(first) if first == no_data::NAME => no_data::main(&arguments[2..]),
        _ => cairn_cli::main(arguments),
    }
}

/// Whether the processor lacks what scripts/rocksdb-library compiles RocksDB for. Without this check the program would die of an
/// illegal instruction at its first checksum.
fn lacks_instructions() -> bool {
    #[cfg(target_arch = "x86_64")]
    let lacks = option_env!("ROCKSDB_LIB_DIR").is_some()
        && !(is_x86_feature_detected!("sse4.2") && is_x86_feature_detected!("pclmulqdq"));
    #[cfg(not(target_arch = "x86_64"))]
    let lacks = false;
    lacks
}
