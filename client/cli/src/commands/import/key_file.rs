//! The file that the secrets of imported keys are written to.

use crate::failure::{Exit, Failure};
use crate::platform;
use crate::profile::is_exposed;
use crate::units::printable;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;

/// A file as `~/.aws/credentials`, with a section for each key.
pub(super) struct KeyFile<'a> {
    file: File,
    path: &'a Path,
}

impl KeyFile<'_> {
    pub(super) fn open(path: &Path) -> Result<KeyFile<'_>, Failure> {
        let opened = platform::private().append(true).create(true).open(path);
        let file = opened.map_err(|error| Failure::local(path, "open the file for new keys", &error))?;
        if is_exposed(path).map_err(|error| Failure::local(path, "check its permissions", &error))? {
            let failure = Failure::new(Exit::Usage, "others can read it, and secrets are to be written to it");
            return Err(failure
                .at(path.display())
                .advise(format!("chmod 600 {}", cairn_common::text::shell_path(path))));
        }
        Ok(KeyFile { file, path })
    }

    /// Writes the key of an account durably; returns the previous length of the file.
    pub(super) fn add(&mut self, account: &str, id: &str, secret: &str) -> Result<u64, Failure> {
        let account = printable(account);
        let section = format!("[{account}]\naws_access_key_id = {id}\naws_secret_access_key = {secret}\n\n");
        let mut write = || {
            let before = self.file.metadata()?.len();
            self.file.write_all(section.as_bytes())?;
            self.file.sync_all()?;
            Ok(before)
        };
        write().map_err(|error: io::Error| Failure::local(self.path, "write the key", &error))
    }

    /// Removes what was added since the file had this length.
    pub(super) fn take_back(&self, length: u64) -> Result<(), Failure> {
        self.file.set_len(length).map_err(|error| Failure::local(self.path, "take back the key", &error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_keys_are_written_for_programs_and_for_nobody_else() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("keys");
        let mut file = KeyFile::open(&path).unwrap();
        file.add("ann", "CK1", "s1").unwrap();
        let before = file.add("bob", "bob", "s2").unwrap();
        file.take_back(before).unwrap();
        file.add("eve", "eve", "s3").unwrap();
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(text.starts_with("[ann]\naws_access_key_id = CK1\naws_secret_access_key = s1\n"), "{text}");
        assert!(text.contains("[eve]") && !text.contains("bob"), "{text}");
        let others = std::os::unix::fs::PermissionsExt::from_mode(0o644);
        std::fs::set_permissions(&path, others).unwrap();
        assert_eq!(KeyFile::open(&path).err().unwrap().exit, Exit::Usage);
    }
}
