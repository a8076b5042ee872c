//! Whether a local file stays as it is while it is read.

use crate::platform;
use cairn_client::{Inspector, RefusedBody};
use cairn_common::file::Checksum;
use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::io::{self, Read as _, Seek as _};
use std::path::PathBuf;

const CHANGED: &str = "it was changed while it was read";

/// Refuses a file that was changed while it was read: what was read may be a mix of two states that never existed.
pub(crate) struct ChangeGuard {
    /// The file.
    pub(crate) path: PathBuf,
    /// What it was when it was opened.
    pub(crate) before: Metadata,
}

impl Inspector for ChangeGuard {
    fn update(&mut self, _bytes: &[u8]) {}

    fn finish(self: Box<Self>, _md5: Option<[u8; 16]>) -> Result<BTreeMap<String, Checksum>, RefusedBody> {
        self.check()?;
        Ok(BTreeMap::new())
    }
}

impl ChangeGuard {
    /// Whether the file is as it was; else why not.
    pub(crate) fn check(&self) -> Result<(), String> {
        let state =
            |metadata: &Metadata| (platform::identity(metadata), metadata.len(), platform::change_marks(metadata));
        match std::fs::metadata(&self.path) {
            Ok(after) if state(&after) == state(&self.before) => Ok(()),
            // Replaced by rename, or removed: what was opened was whole, and is stored as it was.
            Ok(after) if platform::identity(&after) != platform::identity(&self.before) => Ok(()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Ok(_) => Err(CHANGED.to_owned()),
            Err(error) => Err(format!("its metadata can no longer be read: {error}")),
        }
    }
}

/// For a file that is appended to, of which the beginning is stored: refuses it unless a second reading finds the same beginning. So a log
/// passes, and a database that grows and is also written in place does not.
pub(crate) struct PrefixGuard {
    file: File,
    seen: blake3::Hasher,
}

impl PrefixGuard {
    /// `file` is read from its start, after the body has ended.
    pub(crate) fn new(file: File) -> PrefixGuard {
        PrefixGuard { file, seen: blake3::Hasher::new() }
    }
}

impl Inspector for PrefixGuard {
    fn update(&mut self, bytes: &[u8]) {
        self.seen.update(bytes);
    }

    fn finish(mut self: Box<Self>, _md5: Option<[u8; 16]>) -> Result<BTreeMap<String, Checksum>, RefusedBody> {
        self.file.rewind()?;
        let again = blake3::Hasher::new().update_reader((&self.file).take(self.seen.count()))?.finalize();
        if again == self.seen.finalize() { Ok(BTreeMap::new()) } else { Err(CHANGED.into()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_may_grow_and_its_beginning_may_not_change() {
        for (later, is_stored) in [("one two", true), ("One two", false), ("on", false)] {
            let file = tempfile::NamedTempFile::new().unwrap();
            let mut guard = Box::new(PrefixGuard::new(file.reopen().unwrap()));
            guard.update(b"one");
            std::fs::write(file.path(), later).unwrap();
            assert_eq!(guard.finish(None).is_ok(), is_stored, "{later}");
        }
    }

    #[test]
    fn a_file_that_was_changed_while_it_was_read_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("f");
        let write = |text: &str| std::fs::write(&path, text).unwrap();
        let inspect = |before| Box::new(ChangeGuard { path: path.clone(), before }).finish(None);
        write("one");
        let before = std::fs::metadata(&path).unwrap();
        assert!(inspect(before.clone()).is_ok());
        std::fs::OpenOptions::new().write(true).open(&path).unwrap().set_len(5).unwrap();
        assert!(inspect(before.clone()).is_err());
        write("two");
        let before = std::fs::metadata(&path).unwrap();
        std::fs::write(folder.path().join("new"), "three").unwrap();
        std::fs::rename(folder.path().join("new"), &path).unwrap();
        assert!(inspect(before.clone()).is_ok(), "a file replaced by rename was read whole");
        std::fs::remove_file(&path).unwrap();
        assert!(inspect(before).is_ok());
    }
}
