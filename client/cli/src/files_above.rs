//! Keys that conflict on a disk: a bucket can hold `foo` and `foo/child`; locally `foo` is a file or a directory.
//!
//! The file wins, and keys below it are refused, whatever came first. Keys arrive in order, so only files whose names are prefixes of the
//! current key can still conflict: at most one per byte of it.

use crate::failure::{Exit, Failure};
use std::path::{Path, PathBuf};

/// Files seen so far that later keys can still be below.
#[derive(Debug, Default)]
pub(crate) struct FilesAbove {
    /// The file of exactly the given address: its path need not sort before the others.
    itself: Option<PathBuf>,
    met: Vec<PathBuf>,
}

/// What the files above mean for a path.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PathStatus {
    /// It can be there.
    Free,
    /// It is a directory marker, and a file has that name.
    Marked,
    /// It would be below this file.
    Below(PathBuf),
}

impl FilesAbove {
    /// Records the path of the file of exactly the address.
    pub(crate) fn add_itself(&mut self, path: &Path) {
        self.itself = Some(path.to_owned());
    }

    /// Checks whether `path` is usable, and records it if it is a file. `is_mark`: it is a directory marker.
    pub(crate) fn place(&mut self, path: &Path, is_mark: bool) -> PathStatus {
        self.met.retain(|file| path.as_os_str().as_encoded_bytes().starts_with(file.as_os_str().as_encoded_bytes()));
        match self.itself.iter().chain(&self.met).find(|file| path.starts_with(file)) {
            Some(file) if path != file => return PathStatus::Below(file.clone()),
            Some(_) if is_mark => return PathStatus::Marked,
            _ => {}
        }
        if !is_mark {
            self.met.push(path.to_owned());
        }
        PathStatus::Free
    }
}

/// The failure for a key below a file.
pub(crate) fn below(file: &Path) -> Failure {
    let message = format!("it would be below {}, which is a file", file.display());
    Failure::new(Exit::Conflict, message).advise("fetch it alone and give it a name: cairn get ADDRESS NAME")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_would_lie_below_a_file_is_found_however_much_comes_between() {
        let mut above = FilesAbove::default();
        let mut place = |name: &str| above.place(Path::new(name), name.ends_with('/'));
        let below = |file: &str| PathStatus::Below(file.into());
        assert_eq!(["d/", "foo", "foo-bar", "foo-bar.d", "foo.txt"].map(&mut place), [const { PathStatus::Free }; 5]);
        assert_eq!(place("foo/"), PathStatus::Marked);
        assert_eq!([place("foo/a"), place("foo/b/"), place("foo/b/c")], [below("foo"), below("foo"), below("foo")]);
        assert_eq!([place("foo0"), place("fop/foo")], [PathStatus::Free, PathStatus::Free]);
        assert!(above.met.len() <= 1);
    }

    #[test]
    fn the_file_of_the_address_counts_to_the_end() {
        let mut above = FilesAbove::default();
        above.add_itself(Path::new("out/m"));
        assert_eq!(above.place(Path::new("out/a"), false), PathStatus::Free);
        assert_eq!(above.place(Path::new("out/m/x"), false), PathStatus::Below("out/m".into()));
    }
}
