//! The verbs of the command line: everything that `cairn` does as a client.
//!
//! It knows no server. The program adds the roles, which have a parser of their own.

#![deny(clippy::print_stdout, clippy::print_stderr, reason = "they panic if nobody reads: see `tell!`")]

mod address;
mod args;
mod attributes;
mod batches;
mod change_guard;
mod clients;
mod commands;
mod compare;
mod config_editor;
mod context;
mod discovery;
mod download_paths;
mod early_sync;
mod failure;
mod file_state;
mod files_above;
mod filter;
mod gateway_client;
mod hash_cache;
mod jobs;
mod listing;
mod local;
mod merge;
mod mounts;
mod output;
mod overview;
mod plaintext_checksum;
mod platform;
mod probe;
mod profile;
mod progress;
mod read_ahead;
#[cfg(test)]
mod reference;
mod relayed_s3;
mod remedy;
mod route;
mod run;
mod s3_client;
mod sigv4;
mod sink;
mod spelling;
mod stdin;
mod targets;
mod time_spec;
mod transfer;
mod units;
mod walk;
mod wildcards;
mod wrap;

pub use cairn_admin::moment;
pub use run::main;
pub use units::{parse_age, parse_size, printable};

/// The verbs and their options, for manual pages and references.
pub fn command() -> clap::Command {
    <args::Cli as clap::CommandFactory>::command()
}
