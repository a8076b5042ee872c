//! deploy/packaging/server.toml, which packages install, has every setting, and each line of it can be used as it is.

use super::args::{RoleCommand, parse};
use clap::{Arg, CommandFactory as _};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::Path;

/// What no file can set, and what is not meant for users.
const LEFT_OUT: [&str; 4] = ["config", "help", "version", "test-lifecycle-day"];

#[test]
fn the_packaged_settings_are_all_there_and_can_be_uncommented() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("deploy/packaging/server.toml");
    let text = std::fs::read_to_string(path).unwrap();
    assert!(text.lines().all(|line| line.is_empty() || line.starts_with('#')), "a package sets nothing");
    let settings = text.lines().filter_map(|line| line.strip_prefix('#')).filter(|line| !line.starts_with([' ', '#']));
    let settings: Vec<&str> = settings.filter(|line| line.contains(" = ")).collect();
    let told: BTreeSet<&str> = settings.iter().filter_map(|line| line.split(" = ").next()).collect();

    let command = RoleCommand::command();
    let server = command.find_subcommand("server").unwrap();
    let mut known: BTreeSet<&str> = server.get_arguments().filter_map(Arg::get_long).collect();
    known.retain(|name| !LEFT_OUT.contains(name));
    assert_eq!(told, known);

    // `disks` and `disk` exclude each other.
    for other in ["disks", "disk"] {
        let kept = settings.iter().filter(|line| !line.starts_with(&format!("{other} = "))).copied();
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), kept.collect::<Vec<_>>().join("\n")).unwrap();
        let arguments = ["cairn", "server", "--config", file.path().to_str().unwrap()].map(OsString::from);
        parse(arguments.to_vec()).unwrap().unwrap();
    }
}
