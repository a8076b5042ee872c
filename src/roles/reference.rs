//! Generates the table of docs/settings.md, from the definitions that `--help` shows.

use super::args::NOT_IN_FILES;
use clap::Arg;

const PAGE: &str = "docs/settings.md";
const MARK: &str = "<!-- The rest is generated from the help texts: see CONTRIBUTING.md. -->\n";

#[test]
fn the_generated_settings_are_up_to_date() {
    let old = std::fs::read_to_string(PAGE).unwrap();
    let (written, _) = old.split_once(MARK).expect("the page says where its generated part begins");
    let mut command = super::command();
    command.build();
    let server = command.find_subcommand("server").unwrap();
    let mut settings: Vec<&Arg> = server.get_arguments().filter(|one| one.get_action().takes_values()).collect();
    settings.sort_by_key(|setting| setting.get_help_heading());
    let head = "| flag | variable | TOML key | default | roles | meaning |\n|---|---|---|---|---|---|\n";
    let rows: String = settings.into_iter().map(row).collect();
    expectorate::assert_contents(PAGE, &format!("{written}{MARK}\n{head}{rows}"));
}

fn row(setting: &Arg) -> String {
    let name = setting.get_long().expect("a role takes flags only");
    let variable = setting.get_env().expect("every setting has a variable").display();
    let key = if NOT_IN_FILES.contains(&name) { String::new() } else { format!("`{name}`") };
    let roles = setting.get_help_heading().map_or_else(|| "all".to_owned(), str::to_lowercase);
    let help = setting.get_help().expect("every setting has a help text").to_string().replace('|', "\\|");
    let values: Vec<String> = setting.get_possible_values().iter().map(|one| format!("`{}`", one.get_name())).collect();
    // Defaults are in the text, since clap must leave a setting unset for the file to set it.
    let (meaning, default) = help.split_once(" [default: ").unwrap_or((&help, ""));
    let is_switch = values == ["`true`", "`false`"];
    let (flag, default) = match is_switch {
        true => (format!("--{name}"), "false"),
        false => (setting.to_string(), default.trim_end_matches(']')),
    };
    let values = if is_switch || values.is_empty() { String::new() } else { format!(". One of {}", values.join(", ")) };
    format!("| `{flag}` | `{variable}` | {key} | {default} | {roles} | {meaning}{values} |\n")
}
