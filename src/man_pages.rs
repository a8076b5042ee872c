//! `cairn man-pages DIR`: a manual page for each verb and each role, from the definitions that `--help` shows.
//!
//! Packagers call it once, so `cairn --help` does not name it.

use crate::roles;
use cairn_cli::tell;
use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::ExitCode;

/// The first argument that asks for the pages.
pub(crate) const NAME: &str = "man-pages";

/// Writes the pages into the directory that the arguments name.
pub(crate) fn main(arguments: &[OsString]) -> ExitCode {
    let [folder] = arguments else {
        tell!("usage: cairn {NAME} DIR");
        return ExitCode::from(2);
    };
    match write(Path::new(folder)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tell!("cairn: cannot write manual pages to {}: {error}", folder.display());
            ExitCode::FAILURE
        }
    }
}

fn write(folder: &Path) -> io::Result<()> {
    std::fs::create_dir_all(folder)?;
    // Both have a page cairn.1. That of the client stays: it names the roles as well.
    clap_mangen::generate_to(roles::command(), folder)?;
    clap_mangen::generate_to(cairn_cli::command(), folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verbs_and_roles_have_pages() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path()).unwrap();
        let page = |name: &str| std::fs::read_to_string(folder.path().join(name)).unwrap();
        for (name, told) in [
            ("cairn.1", "Exit codes"),
            ("cairn-put.1", "Store local files"),
            ("cairn-admin-node-drain.1", "what\\-if"),
            ("cairn-server.1", "CAIRN_DATA"),
        ] {
            assert!(page(name).contains(told), "{name}: {told}");
        }
    }
}
