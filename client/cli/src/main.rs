//! The command line alone, for machines that serve nothing: it builds without RocksDB and without a C++ compiler.

#![deny(clippy::print_stdout, clippy::print_stderr, reason = "they panic if nobody reads: see `tell!`")]

use cairn_cli::tell;
use std::process::ExitCode;

/// What the main thread has on Linux. On Windows it has an eighth of that.
const STACK_BYTES: usize = 8 << 20;

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().collect();
    if let Some(role @ ("server" | "master" | "chunkserver" | "gateway")) =
        arguments.get(1).and_then(|verb| verb.to_str())
    {
        tell!("error: this build is the client alone; `cairn {role}` needs the whole program (docs/install.md)");
        return ExitCode::from(2);
    }
    #[allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "it stands for the main thread")]
    let running = std::thread::Builder::new().stack_size(STACK_BYTES).spawn(|| cairn_cli::main(arguments));
    running.expect("the system can start a thread").join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
