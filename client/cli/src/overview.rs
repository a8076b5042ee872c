//! `cairn --help`: the verbs by task, and examples.

use clap::Command;
use std::ffi::OsString;
use std::fmt::Write as _;

/// Each task with its verbs.
const TASKS: [(&str, &[&str]); 7] = [
    ("Connect", &["login", "profile", "whoami", "assume", "console", "doctor", "s3-config"]),
    ("Store and fetch", &["put", "get", "sync", "pipe", "cat", "head", "presign", "shares", "import"]),
    ("Look", &["ls", "tree", "find", "stat", "du", "watch"]),
    ("Organize", &["mb", "rb", "bucket", "cp", "mv", "rm", "tags", "uploads"]),
    ("Go back in time", &["log", "versions", "undo", "restore", "snap", "fork"]),
    ("Check", &["diff", "verify", "checksum", "where"]),
    ("Operate", &["admin", "bench", "completion", "version"]),
];

const EXAMPLES: &str = "\
Examples:
  cairn login https://store.example.com
  cairn mb photos
  cairn sync ~/Pictures cairn://photos/2026
  cairn get cairn://photos/2026/summit.jpg .
  cairn rm -r cairn://backups/db --older 30d
  cairn undo cairn://photos";

/// Whether a command line asks for the help of the program itself. Only then is the overview worth making.
pub(crate) fn is_wanted(arguments: &[OsString]) -> bool {
    match arguments {
        [_] => true,
        [_, only] => only == "-h" || only == "--help" || only == "help",
        _ => false,
    }
}

/// The same command with the overview as its help. The verbs stay one indented block below `Commands:`, which scripts read.
pub(crate) fn with_overview(command: Command, width_max: usize) -> Command {
    let mut verbs = "Commands:\n".to_owned();
    for (task, names) in TASKS {
        let of_task = names.iter().filter_map(|name| command.find_subcommand(name)).enumerate();
        let of_task = of_task.map(|(place, verb)| verb.clone().display_order(place));
        let listing = Command::new("cairn").subcommands(of_task).disable_help_subcommand(true);
        let listing = listing.max_term_width(width_max).help_template("{subcommands}").render_help();
        // Nothing that is written to a string fails.
        let _ = write!(verbs, " {task}\n{listing}");
    }
    let template = "{about}\n\n{usage-heading} {usage}\n\n{before-help}Options:\n{options}{after-help}";
    command.before_help(format!("{verbs}\n{EXAMPLES}")).help_template(template)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_verb_belongs_to_one_task() {
        let command = crate::command();
        let mut verbs: Vec<&str> = command.get_subcommands().map(Command::get_name).collect();
        let mut listed: Vec<&str> = TASKS.iter().flat_map(|(_, names)| names.iter().copied()).collect();
        verbs.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, verbs);
    }

    #[test]
    fn the_examples_are_commands() {
        for example in EXAMPLES.lines().skip(1) {
            assert!(crate::command().try_get_matches_from(example.split_whitespace()).is_ok(), "{example}");
        }
    }
}
