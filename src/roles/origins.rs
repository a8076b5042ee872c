//! Where a setting came from. Errors name settings by their flags, and who has set a variable or a key of a file looks for that in vain.

use super::args::{flags_of_file, without_empty_variables};
use cairn_common::text::shell_path;
use std::ffi::OsString;
use std::path::PathBuf;

/// A line for each flag that `error` names and that a variable or the file has set. `arguments` begin with the name of `role`.
pub(super) fn of_flags_in(error: &str, role: clap::Command, arguments: &[OsString]) -> String {
    let role = without_empty_variables(role).ignore_errors(true);
    let given = role.clone().try_get_matches_from(arguments).unwrap_or_default();
    // To open a named pipe again would wait for another writer.
    let file = given.try_get_one::<PathBuf>("config").ok().flatten().filter(|file| file.is_file());
    let of_file = file.and_then(|file| flags_of_file(file, &role, &given).ok()).unwrap_or_default();
    let line = |argument: &clap::Arg| {
        let flag = format!("--{}", argument.get_long()?);
        let is_named = error.split(|it: char| it != '-' && !it.is_ascii_alphanumeric()).any(|word| word == flag);
        if !is_named || has_flag(arguments, &flag) {
            return None;
        }
        let origin = match argument.get_env().filter(|variable| std::env::var_os(variable).is_some()) {
            Some(variable) => format!("by the variable {}", variable.display()),
            None => format!("in {}", shell_path(file.filter(|_| has_flag(&of_file, &flag))?)),
        };
        Some(format!("  {flag} is set {origin}\n"))
    };
    role.get_arguments().filter_map(line).collect()
}

fn has_flag(arguments: &[OsString], flag: &str) -> bool {
    arguments.iter().any(|argument| argument.to_string_lossy().split('=').next() == Some(flag))
}
