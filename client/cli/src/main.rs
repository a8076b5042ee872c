//! The command line alone, for machines that serve nothing: it builds without RocksDB and without a C++ compiler.

use std::process::ExitCode;

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().collect();
    if let Some(role @ ("server" | "master" | "chunkserver" | "gateway")) =
        arguments.get(1).and_then(|verb| verb.to_str())
    {
        eprintln!("error: this build is the client alone; `cairn {role}` needs the whole program (docs/install.md)");
        return ExitCode::from(2);
    }
    cairn_cli::main(arguments)
}
