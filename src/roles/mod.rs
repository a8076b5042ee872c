//! The server roles: what a process runs, put together from the crates that do the work.
//!
//! `cairn server` runs all of them in one process; `cairn master`, `cairn chunkserver` and `cairn gateway` run one each. All are
//! the same start: settings, identity (from the directory, from a join, or of a new cluster), listeners, then master,
//! chunkserver and gateway in this order, each using the one before through memory.

mod added_disks;
mod addresses;
mod admission;
mod announce;
mod args;
mod audit_log;
mod backup_finder;
mod backup_sources;
mod backups;
mod bring_up;
mod caches;
mod cluster;
mod first;
mod hanging_disks;
mod identity;
mod join;
mod known_masters;
mod late_routes;
mod local_master;
mod logging;
mod lost_state;
mod modes;
mod node_keys;
mod node_metrics;
mod open_files;
mod origins;
mod outages;
#[cfg(test)]
mod packaged;
mod ports;
mod process;
mod reach;
mod readiness;
mod ready;
#[cfg(test)]
mod reference;
mod report;
mod restore;
mod restore_journal;
mod restore_plan;
mod server;
mod settings;
mod tls;
mod upkeep_master;
mod vault;
mod welcome;

use clap::{CommandFactory as _, FromArgMatches as _};
use std::ffi::OsString;
use std::process::ExitCode;

/// First arguments that start a server.
const NAMES: [&str; 4] = ["server", "master", "chunkserver", "gateway"];

/// Whether the first argument names a role.
pub(crate) fn is_role(argument: Option<&OsString>) -> bool {
    argument.and_then(|argument| argument.to_str()).is_some_and(|argument| NAMES.contains(&argument))
}

/// The roles and their settings, as the command line has them.
pub(crate) fn command() -> clap::Command {
    args::RoleCommand::command()
}

/// Runs the role that the arguments name until the process is told to stop.
pub(crate) fn main(arguments: Vec<OsString>) -> ExitCode {
    modes::begin();
    // A role takes flags only, so a word after it is a verb.
    let is_restore =
        arguments.get(1).is_some_and(|role| role == "master") && arguments.get(2).is_some_and(|verb| verb == "restore");
    let origins = |error: &str| {
        let role = || command().find_subcommand(arguments.get(1)?).cloned();
        match is_restore {
            true => origins::of_flags_in(error, restore::RestoreArgs::command(), &arguments[2..]),
            false => role().map(|role| origins::of_flags_in(error, role, &arguments[1..])).unwrap_or_default(),
        }
    };
    let ended = if is_restore {
        let command = args::without_empty_variables(restore::RestoreArgs::command());
        let matches = command.try_get_matches_from(&arguments[2..]);
        matches.and_then(|matches| restore::RestoreArgs::from_arg_matches(&matches)).map(restore::run)
    } else {
        args::parse(arguments.clone()).map(|command| {
            let (roles, arguments) = command?.role.split();
            settings::RoleSettings::new(roles, arguments).and_then(process::run)
        })
    };
    match ended {
        Ok(Ok(())) => ExitCode::SUCCESS,
        Ok(Err(error)) => {
            let error = format!("{error:#}");
            logging::complain(&format!("cairn: {error}\n{}", origins(&error)));
            ExitCode::FAILURE
        }
        // Help and version are no errors.
        Err(error) if !error.use_stderr() => {
            let _ = error.print();
            ExitCode::SUCCESS
        }
        Err(error) => {
            let origins = origins(&args::in_one_line(&error));
            if logging::journal_has_errors() || !origins.is_empty() {
                logging::complain(&error.to_string().replacen("\n\n", &format!("\n{origins}\n"), 1));
            } else {
                let _ = error.print();
            }
            ExitCode::from(2)
        }
    }
}
