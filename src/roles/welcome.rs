//! What a person who has started a server on a terminal reads when it is ready: where it serves, and what to type next.

use super::identity::DataFolder;
use super::ready::Addresses;
use cairn_client::keeps_secrets;
use cairn_common::text::{shell_path, shell_word};
use std::fmt::Write as _;
use std::io::{IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};

/// Prints it, on a terminal only: logs and pipes stay as they are.
pub(super) fn print(data: &DataFolder, addresses: &Addresses) {
    let mut terminal = std::io::stderr();
    if terminal.is_terminal() {
        let there = |name: &str| Some(data.file(name)).filter(|path: &PathBuf| path.exists());
        // A terminal that has gone does not stop a server.
        let _ = terminal
            .write_all(text(addresses, there("admin.key").as_deref(), there("tls/ca.pem").as_deref()).as_bytes());
    }
}

fn text(addresses: &Addresses, key: Option<&Path>, authority: Option<&Path>) -> String {
    let mut text = "\nCairn is ready.\n".to_owned();
    let Addresses { node, s3, api, website } = addresses;
    for (name, url) in [("HTTP API", api), ("S3", s3), ("Websites", website), ("Node", node)] {
        // Nothing that is written to a string fails.
        let _ = url.as_ref().map(|url| writeln!(text, "  {name:<9} {url}"));
    }
    let here = api.as_ref().map(|api| api.replace("//0.0.0.0:", "//127.0.0.1:").replace("//[::]:", "//[::1]:"));
    let _ = here.as_ref().map(|api| writeln!(text, "  Console   {api}/console/"));
    let Some(key) = key else { return text + "\n" };
    let trust = authority.map_or_else(String::new, |path| format!(" --ca-file {}", shell_path(path)));
    let connect = match (here.filter(|api| keeps_secrets(api)), node) {
        (Some(api), _) => format!("login {}", shell_word(&api)),
        (None, Some(node)) => format!("profile add default --masters {}", shell_word(node)),
        (None, None) => return text + "\n",
    };
    format!(
        "{text}\nIn another terminal:\n  cairn {connect} --key-file {}{trust}\n  cairn mb photos\n  cairn put FILE cairn://photos/\n  \
         cairn console\n  cairn s3-config aws\n\n",
        shell_path(key)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_to_type_is_quoted_and_names_an_address_that_can_be_reached() {
        let addresses = Addresses { api: Some("http://0.0.0.0:7080".to_owned()), ..Addresses::default() };
        let told = text(&addresses, Some(Path::new("/my data/admin.key")), None);
        assert!(told.contains("cairn login http://127.0.0.1:7080 --key-file '/my data/admin.key'\n"), "{told}");
        assert!(told.contains("Console   http://127.0.0.1:7080/console/\n"), "{told}");
        assert!(!text(&addresses, None, None).contains("login"));
    }
}
