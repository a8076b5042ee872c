//! Which name a copied file gets, and which keys may become local paths.
//!
//! One rule for `put`, `get`, `cp` and `mv`. A destination that ends with a slash (or is a bucket, for single files) means
//! "into": the source keeps its own name there. Any other destination *is* the new name. With `-r`, a source that ends with a
//! slash means its contents. What exists already plays no part, so a command that is repeated does the same again.

use crate::address::Remote;
use crate::failure::{Exit, Failure};
use std::path::{Path, PathBuf};

/// The key of a single file called `name` at `destination`.
pub(crate) fn key_for_file(destination: &Remote, name: &str) -> String {
    if destination.slash || destination.is_bucket() {
        format!("{}{name}", destination.key)
    } else {
        destination.key.clone()
    }
}

/// What the keys of a directory called `name` start with at `destination`. `contents`: the source ended with a slash.
pub(crate) fn prefix_for_folder(destination: &Remote, name: &str, contents: bool) -> String {
    if destination.slash && !contents { format!("{}{name}/", destination.key) } else { destination.prefix() }
}

/// Local paths for the files of one remote source.
#[derive(Clone, Debug)]
pub(crate) struct DownloadPaths {
    /// Of the source itself, as a file.
    own: Result<DownloadPath, InvalidPath>,
    /// Of what is below it.
    folder: Result<PathBuf, InvalidPath>,
}

/// The place of a file. Nothing outside of `root` is touched.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DownloadPath {
    /// What the user named.
    pub(crate) root: PathBuf,
    /// Where below it.
    pub(crate) relative: PathBuf,
    /// Whether it is a directory: some tools mark one by an empty file whose key ends with a slash.
    pub(crate) is_folder: bool,
}

impl DownloadPaths {
    /// Paths for `source` at `target`. `into`: the target ends with a slash, or is a directory and the source one file.
    pub(crate) fn new(source: &Remote, target: &Path, into: bool, target_is_folder: bool) -> DownloadPaths {
        let own_name = relative_path(source.base_name());
        let own = match (into || target_is_folder, target.file_name()) {
            (false, Some(name)) => Ok((target.parent().unwrap_or(Path::new("")).to_owned(), PathBuf::from(name))),
            _ => own_name.clone().map(|name| (target.to_owned(), name)),
        };
        let own = own.map(|(root, relative)| DownloadPath { root, relative, is_folder: false });
        let folder = match into && !source.slash {
            true => own_name.map(|name| target.join(name)),
            false => Ok(target.to_owned()),
        };
        DownloadPaths { own, folder }
    }

    /// The place of the file called `name` below the source, or of the source itself, as a file. `is_empty`: it has no bytes.
    pub(crate) fn of(&self, name: Option<&str>, is_empty: bool) -> Result<DownloadPath, InvalidPath> {
        let Some(name) = name else { return self.own.clone() };
        let root = self.folder.clone()?;
        let marked = if name.is_empty() { Some("") } else { name.strip_suffix('/') };
        match marked.filter(|_| is_empty) {
            Some("") => Ok(DownloadPath { root, relative: PathBuf::new(), is_folder: true }),
            Some(folder) => Ok(DownloadPath { root, relative: relative_path(folder)?, is_folder: true }),
            None => Ok(DownloadPath { root, relative: relative_path(name)?, is_folder: false }),
        }
    }
}

/// A key that cannot be a path below a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum InvalidPath {
    /// It would lead out of the directory.
    #[error("a component of it is . or .., which would lead out of the target")]
    Dots,
    /// Two slashes, or one at an end.
    #[error("it has an empty component, which no path can have")]
    Empty,
    /// A zero byte.
    #[error("it has a zero byte, which no path can have")]
    Zero,
    /// No file system takes it.
    #[error("a component of it has more than 255 bytes")]
    TooLong,
    /// On Windows it would name a device, another directory, a stream of another file, or nothing.
    #[error(r#"Windows takes no name with \ : * ? " < > | or a control character, with a dot or space at its end, or of a device"#)]
    Reserved,
}

impl InvalidPath {
    /// What it means for the file of this address.
    pub(crate) fn at(self, from: &Remote) -> Failure {
        let failure = Failure::new(Exit::Unsupported, format!("the key cannot be a local path: {self}")).at(from);
        failure.advise("fetch it alone and give it a name: cairn get ADDRESS NAME")
    }
}

/// Longest component of a path on the file systems of Linux.
const COMPONENT_MAX_BYTES: usize = 255;

/// The path for a key below a target directory: each component one name, none of which leads elsewhere.
pub(crate) fn relative_path(key: &str) -> Result<PathBuf, InvalidPath> {
    let mut path = PathBuf::new();
    for component in key.split('/') {
        match component {
            "" => return Err(InvalidPath::Empty),
            "." | ".." => return Err(InvalidPath::Dots),
            _ if component.contains('\0') => return Err(InvalidPath::Zero),
            _ if component.len() > COMPONENT_MAX_BYTES => return Err(InvalidPath::TooLong),
            _ if cfg!(windows) && is_reserved_on_windows(component) => return Err(InvalidPath::Reserved),
            _ => path.push(component),
        }
    }
    Ok(path)
}

/// By "Naming Files, Paths, and Namespaces" of the Win32 documentation.
fn is_reserved_on_windows(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or(name).trim_end_matches(' ').to_ascii_uppercase();
    let port = stem.strip_prefix("COM").or_else(|| stem.strip_prefix("LPT"));
    let is_port = port.is_some_and(|number| number.chars().count() == 1 && "0123456789¹²³".contains(number));
    let is_device = is_port || ["CON", "PRN", "AUX", "NUL", "CONIN$", "CONOUT$"].contains(&stem.as_str());
    is_device
        || name.ends_with(['.', ' '])
        || name.contains(|letter: char| letter < ' ' || r#"\:*?"<>|"#.contains(letter))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::path::Component;

    fn remote(text: &str) -> Remote {
        Remote::parse(text).unwrap()
    }

    #[test]
    fn a_slash_means_into_and_anything_else_is_the_name() {
        assert_eq!(key_for_file(&remote("cairn://abc"), "f"), "f");
        assert_eq!(key_for_file(&remote("cairn://abc/"), "f"), "f");
        assert_eq!(key_for_file(&remote("cairn://abc/d/"), "f"), "d/f");
        assert_eq!(key_for_file(&remote("cairn://abc/d"), "f"), "d");
        assert_eq!(prefix_for_folder(&remote("cairn://abc"), "dir", false), "");
        assert_eq!(prefix_for_folder(&remote("cairn://abc/"), "dir", false), "dir/");
        assert_eq!(prefix_for_folder(&remote("cairn://abc/"), "dir", true), "");
        assert_eq!(prefix_for_folder(&remote("cairn://abc/x"), "dir", false), "x/");
        assert_eq!(prefix_for_folder(&remote("cairn://abc/x/"), "dir", false), "x/dir/");
        assert_eq!(prefix_for_folder(&remote("cairn://abc/x/"), "dir", true), "x/");
    }

    #[test]
    fn downloads_go_where_the_same_rule_says() {
        let places =
            |source, target, into, is_folder| DownloadPaths::new(&remote(source), Path::new(target), into, is_folder);
        let own = |source, target, into, is_folder| {
            let place = places(source, target, into, is_folder).of(None, false).unwrap();
            place.root.join(place.relative)
        };
        assert_eq!(own("abc/d/f", "x/out", false, false), Path::new("x/out"));
        assert_eq!(own("abc/d/f", "x/out", true, false), Path::new("x/out/f"));
        assert_eq!(own("abc/d/f", "x/out", false, true), Path::new("x/out/f"));
        assert_eq!(own("abc/d/f", "..", false, true), Path::new("../f"));
        let below = |source, into, name, is_empty| {
            let place = places(source, "out", into, true).of(Some(name), is_empty)?;
            Ok((place.root.join(place.relative), place.is_folder))
        };
        assert_eq!(below("abc/d", false, "e/f", false), Ok(("out/e/f".into(), false)));
        assert_eq!(below("abc/d", true, "e/f", false), Ok(("out/d/e/f".into(), false)));
        assert_eq!(below("abc/d/", true, "e/f", false), Ok(("out/e/f".into(), false)));
        assert_eq!(below("abc/d/", false, "e/", true), Ok(("out/e".into(), true)));
        assert_eq!(below("abc/d/", false, "", true), Ok(("out/".into(), true)));
        assert_eq!(below("abc/d/", false, "e/", false), Err(InvalidPath::Empty));
        assert_eq!(below("abc/d/", false, "../", true), Err(InvalidPath::Dots));
        assert_eq!(below("abc/..", true, "x", false), Err(InvalidPath::Dots));
    }

    #[test]
    fn keys_that_lead_elsewhere_become_no_path() {
        assert_eq!(relative_path("a/../../b"), Err(InvalidPath::Dots));
        assert_eq!(relative_path("./a"), Err(InvalidPath::Dots));
        assert_eq!(relative_path("/etc/passwd"), Err(InvalidPath::Empty));
        assert_eq!(relative_path("a//b"), Err(InvalidPath::Empty));
        assert_eq!(relative_path("a/"), Err(InvalidPath::Empty));
        assert_eq!(relative_path("a\0b"), Err(InvalidPath::Zero));
        assert_eq!(relative_path(&"é".repeat(128)), Err(InvalidPath::TooLong));
        assert_eq!(relative_path("-rf/ a\nb/..c/...").unwrap(), Path::new("-rf/ a\nb/..c/..."));
    }

    proptest! {
        #[test]
        fn no_key_leaves_the_target(key in "[a./\\\\\u{0}é-]{1,40}") {
            if let Ok(path) = relative_path(&key) {
                prop_assert!(path.components().all(|component| matches!(component, Component::Normal(_))));
                prop_assert_eq!(path.to_str(), Some(key.as_str()));
            }
        }
    }

    #[test]
    fn windows_has_names_of_its_own() {
        for name in [
            r"..\up", "C:x", "a:stream", "what?", "nul", "Aux.c", "con .txt", "COM1", "lpt².x", "dot.", "space ",
            "a\tb",
        ] {
            assert!(is_reserved_on_windows(name), "{name}");
        }
        for name in ["console", "COM", "COM10", ".nul", "a.con", " a", "日本"] {
            assert!(!is_reserved_on_windows(name), "{name}");
        }
    }
}
