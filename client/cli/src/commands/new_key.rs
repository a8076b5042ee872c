//! Hands over a new access key, whose secret exists only once: on standard output, or in a file for `--key-file`.

use crate::context::CommandContext;
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::platform;
use crate::profile::keep_output_private;
use crate::transfer::Tally;
use cairn_admin::AdminError;
use cairn_admin::operation::Secret;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;

/// The record of a new key.
pub(super) trait NewKey: OutputRecord {
    /// Its id, and its secret, which is no longer in it afterwards.
    fn take_secret(&mut self) -> (&str, Option<String>);
}

/// The cell of a secret that may have been taken.
pub(super) fn secret_cell(secret: Option<&str>) -> String {
    secret.unwrap_or("in the file").to_owned()
}

/// Runs `create`, and prints its key. `out`: the secret goes into this new file instead.
pub(super) async fn hand_over<K: NewKey>(
    session: &CommandContext,
    out: Option<&Path>,
    create: impl Future<Output = Result<Secret<K>, AdminError>>,
) -> Result<Tally, Failure> {
    if session.dry_run {
        if let Some(path) = out.filter(|path| path.symlink_metadata().is_ok()) {
            let exists = io::Error::new(io::ErrorKind::AlreadyExists, "File exists");
            return Err(Failure::local(path, "make the file", &exists));
        }
        create.await?;
        return Ok(Tally::one(0));
    }
    // Before the key exists: a secret that cannot be written down would be lost.
    let out = out.map(|path| private_file(path).map(|file| (file, path))).transpose()?;
    let key = match (create.await.map(|secret| secret.record), out) {
        (Ok(key), None) => {
            keep_output_private();
            key
        }
        (Ok(mut key), Some((mut file, path))) => {
            let (access, secret) = key.take_secret();
            let secret = secret.expect("a new key comes with its secret");
            let written = writeln!(file, "{access}\n{secret}").and_then(|()| file.sync_all());
            written.map_err(|error| Failure::local(path, "write the key", &error))?;
            key
        }
        (Err(error), out) => {
            if let Some((_, path)) = out {
                // It is empty.
                let _ = std::fs::remove_file(path);
            }
            return Err(error.into());
        }
    };
    session.out.facts(&key)?;
    Ok(Tally::one(0))
}

fn private_file(path: &Path) -> Result<File, Failure> {
    let mut options = platform::private();
    let opened = options.write(true).create_new(true).open(path);
    opened.map_err(|error| Failure::local(path, "make the file", &error))
}
