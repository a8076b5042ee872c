//! Generates the end of docs/cli.md: every verb, argument and option, from the definitions that `--help` shows.

use clap::builder::StyledStr;
use clap::{Arg, ArgAction, Command};
use std::fmt::Write as _;

const PAGE: &str = "../../docs/cli.md";
const MARK: &str = "<!-- The rest is generated from the help texts: see CONTRIBUTING.md. -->\n";

#[test]
fn the_generated_verbs_are_up_to_date() {
    let old = std::fs::read_to_string(PAGE).unwrap();
    let (written, _) = old.split_once(MARK).expect("the page says where its generated part begins");
    let mut command = crate::command();
    command.build();
    let mut page = format!("{written}{MARK}\n## Options of every verb\n\n");
    page.extend(command.get_arguments().filter_map(item));
    page.push_str("\n## Verbs\n");
    describe_verbs(&mut page, &command);
    expectorate::assert_contents(PAGE, &page);
}

fn describe_verbs(page: &mut String, parent: &Command) {
    for verb in parent.get_subcommands().filter(|verb| verb.get_name() != "help" && !verb.is_hide_set()) {
        let about = text(verb.get_long_about().or(verb.get_about()));
        write!(page, "\n### {}\n", verb.get_bin_name().unwrap()).unwrap();
        for paragraph in about.split("\n\n") {
            writeln!(page, "{}.", paragraph.trim_end_matches('.')).unwrap();
        }
        for alias in verb.get_visible_aliases() {
            writeln!(page, "It is also called `{alias}`.").unwrap();
        }
        if !verb.is_subcommand_required_set() {
            let usage = verb.clone().render_usage().to_string();
            let lines: Vec<&str> = usage.trim_start_matches("Usage:").lines().map(str::trim).collect();
            writeln!(page, "```\n{}\n```", lines.join("\n")).unwrap();
            let options = verb.get_arguments().filter(|one| !one.is_positional() && !one.is_global_set());
            page.extend(verb.get_positionals().chain(options).filter_map(item));
        }
        describe_verbs(page, verb);
    }
}

/// An argument as an item of a list; `None` for those that the page leaves out.
fn item(argument: &Arg) -> Option<String> {
    if argument.is_hide_set() || matches!(argument.get_action(), ArgAction::Help | ArgAction::Version) {
        return None;
    }
    let short = argument.get_short().filter(|_| argument.get_long().is_some()).map(|short| format!("-{short}, "));
    let help = text(argument.get_long_help().or(argument.get_help())).replace("\n\n", " ");
    let mut item = format!("- `{}{argument}`: {help}", short.unwrap_or_default());
    if argument.get_action().takes_values() {
        let values = argument.get_possible_values().into_iter().filter(|value| !value.is_hide_set());
        let values = values.map(|value| match value.get_help() {
            Some(help) => format!("`{}` ({})", value.get_name(), text(Some(help))),
            None => format!("`{}`", value.get_name()),
        });
        let values: Vec<String> = values.collect();
        if !values.is_empty() && !argument.is_hide_possible_values_set() {
            write!(item, " [possible values: {}]", values.join(", ")).unwrap();
        }
        let defaults: Vec<_> = argument.get_default_values().iter().map(|value| value.to_string_lossy()).collect();
        if !defaults.is_empty() && !argument.is_hide_default_value_set() {
            write!(item, " [default: {}]", defaults.join(" ")).unwrap();
        }
    }
    if let Some(variable) = argument.get_env() {
        write!(item, " [env: {}]", variable.display()).unwrap();
    }
    Some(item + "\n")
}

fn text(help: Option<&StyledStr>) -> String {
    help.expect("every verb and argument has a help text").to_string()
}
