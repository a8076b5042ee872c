//! Merges two trees for `sync` and `diff`: the files of both, paired by name.
//!
//! Both sides come in the order of keys, so one pass is enough, whatever their number. Each is read a page or two ahead, so
//! that the disk and the masters work at the same time.

use crate::address::Remote;
use crate::attributes::LocalAttributes;
use crate::failure::{AtPath as _, Failure};
use crate::file_state::FileState;
use crate::files_above::{self, FilesAbove, PathStatus};
use crate::filter::Filter;
use crate::listing;
use crate::local::is_partial;
use crate::read_ahead::read_ahead;
use crate::walk::{Links, WalkEntry, walk};
use cairn_client::Client;
use cairn_common::file::ETags;
use cairn_common::name::FilePath;
use cairn_common::seam::Pool;
use futures::future;
use futures::stream::{self, BoxStream, StreamExt as _};
use std::cmp::Ordering;
use std::path::{Path, PathBuf};
use std::pin::Pin;

/// A walk hands over so many entries at a time, at most.
const ENTRIES_PER_BATCH: usize = 256;
/// Batches that are walked before they are asked for: about a page of the other side, for which the merge may wait meanwhile.
const BATCHES_AHEAD: usize = 4;

/// A file of one side.
#[derive(Clone, Debug)]
pub(crate) struct TreeFile {
    /// Its name below the root of its side, components joined by slashes.
    pub(crate) name: String,
    /// Its length, in bytes.
    pub(crate) length: u64,
    /// Where it is.
    pub(crate) place: FileLocation,
    /// The mode and time that are stored with a remote file, if its listing has shown them.
    pub(crate) stored: Option<LocalAttributes>,
    /// The state in which the walk found a local file.
    pub(crate) state: Option<Box<FileState>>,
}

/// Where a file is.
#[derive(Clone, Debug)]
pub(crate) enum FileLocation {
    /// On this machine.
    Local(PathBuf),
    /// In a bucket, with what identifies its bytes.
    Remote(FilePath, ETags),
}

/// What comes along on one side.
#[derive(Debug)]
pub(crate) enum TreeEntry {
    /// A file.
    File(TreeFile),
    /// Something that takes no part, and why.
    Skipped(PathBuf, &'static str),
    /// An unreadable entry. Files of this name, or below it, may exist.
    Unread(String, Failure),
}

impl TreeFile {
    /// Whether it is a directory marker: a name that ends with a slash, and no bytes.
    pub(crate) fn is_mark(&self) -> bool {
        self.length == 0 && self.name.ends_with('/')
    }
}

impl TreeEntry {
    /// Its sort key. Entries without one sort first.
    fn name(&self) -> &str {
        match self {
            TreeEntry::File(side) => &side.name,
            TreeEntry::Unread(name, _) => name,
            TreeEntry::Skipped(..) => "",
        }
    }
}

/// One side, in the order of names.
pub(crate) type TreeStream = BoxStream<'static, Result<TreeEntry, Failure>>;

/// The files of one name.
#[derive(Debug)]
pub(crate) enum Pair {
    /// Only on the left.
    Left(TreeFile),
    /// Only on the right.
    Right(TreeFile),
    /// On both.
    Both(TreeFile, TreeFile),
    /// Something that takes no part, and why.
    Skipped(PathBuf, &'static str),
    /// An unreadable entry of one side, before any file that it may hide.
    Unread(String, Failure),
}

/// The files below a directory; none if it does not exist. Partial downloads are skipped.
pub(crate) fn local(root: PathBuf, links: Links, filter: Filter, pool: Pool) -> TreeStream {
    let is_whole = |entry: &Result<TreeEntry, Failure>| {
        future::ready(!matches!(entry, Ok(TreeEntry::File(file)) if is_partial(Path::new(&file.name))))
    };
    local_with_partials(root, links, filter, pool).filter(is_whole).boxed()
}

/// The same with partial downloads.
pub(crate) fn local_with_partials(root: PathBuf, links: Links, filter: Filter, pool: Pool) -> TreeStream {
    if matches!(std::fs::metadata(&root), Err(error) if error.kind() == std::io::ErrorKind::NotFound) {
        return stream::empty().boxed();
    }
    let seen = walk(root, links, filter, pool).filter_map(move |found| {
        future::ready(match found {
            WalkEntry::Unread(name, failure) => Some(Ok(TreeEntry::Unread(name, failure))),
            WalkEntry::Skipped(path, why) => Some(Ok(TreeEntry::Skipped(path, why))),
            // The directory itself exists on both sides.
            WalkEntry::File(file) if file.name.is_empty() => None,
            WalkEntry::File(file) => Some(Ok(TreeEntry::File(TreeFile {
                name: file.name,
                length: file.length,
                place: FileLocation::Local(file.path),
                stored: None,
                state: file.state,
            }))),
        })
    });
    read_ahead(seen.ready_chunks(ENTRIES_PER_BATCH), BATCHES_AHEAD).flat_map(stream::iter).boxed()
}

/// The files below an address. `metadata`: the names that [`TreeFile::stored`] is wanted of.
pub(crate) fn remote(client: &Client, root: Remote, filter: Filter, metadata: &[&str]) -> TreeStream {
    let prefix = root.prefix();
    let strip = prefix.len();
    let bucket = root.bucket.clone();
    let files = listing::files_with_metadata(client, bucket.clone(), prefix, metadata).filter_map(move |file| {
        let seen = file.at(&root).map(|(file, metadata)| {
            let (name, length) = (file.key.as_str()[strip..].to_owned(), file.length);
            let path = FilePath { bucket: bucket.clone(), key: file.key };
            let stored = metadata.as_ref().map(LocalAttributes::of_metadata);
            TreeFile { name, length, place: FileLocation::Remote(path, file.tags), stored, state: None }
        });
        future::ready(match seen {
            Err(failure) => Some(Err(failure)),
            // The directory's own marker, which some tools create: the directory exists on both sides. One that has bytes is a file like
            // any other.
            Ok(side) if side.name.is_empty() && side.length == 0 || !filter.takes(&side.name) => None,
            Ok(side) => Some(Ok(TreeEntry::File(side))),
        })
    });
    files.boxed()
}

/// Those of them that can coexist on a disk. A key below a file is reported as unreadable.
pub(crate) fn on_disk(files: TreeStream) -> TreeStream {
    let mut above = FilesAbove::default();
    let mut entry = move |entry: TreeEntry| {
        let file = match entry {
            TreeEntry::File(file) if !file.name.is_empty() => file,
            // The directory's own marker, if it has bytes, has no path: the download reports that.
            entry => return Some(entry),
        };
        match above.place(Path::new(&file.name), file.is_mark()) {
            PathStatus::Free => Some(TreeEntry::File(file)),
            PathStatus::Marked => None,
            PathStatus::Below(above) => {
                let from =
                    if let FileLocation::Remote(path, _) = &file.place { path.to_string() } else { String::new() };
                Some(TreeEntry::Unread(file.name, files_above::below(&above).at(from)))
            }
        }
    };
    files.filter_map(move |found| future::ready(found.map(&mut entry).transpose())).boxed()
}

/// Pairs the files of two sides. A failure on one side is passed on, and both continue after it.
pub(crate) fn pairs(left: TreeStream, right: TreeStream) -> BoxStream<'static, Result<Pair, Failure>> {
    let sides = (left.peekable(), right.peekable());
    let paired = stream::unfold(sides, |(mut left, mut right)| async move {
        let order = match future::join(Pin::new(&mut left).peek(), Pin::new(&mut right).peek()).await {
            (None, None) => return None,
            (Some(Ok(TreeEntry::File(one))), Some(Ok(TreeEntry::File(other)))) => one.name.cmp(&other.name),
            (Some(Ok(one)), Some(Ok(other))) => match one.name().cmp(other.name()) {
                // Non-files come first.
                Ordering::Equal if matches!(one, TreeEntry::File(_)) => Ordering::Greater,
                Ordering::Equal => Ordering::Less,
                order => order,
            },
            (Some(Ok(_)), Some(Err(_))) | (None, Some(_)) => Ordering::Greater,
            (Some(_), _) => Ordering::Less,
        };
        let one = if order.is_le() { left.next().await } else { None };
        let other = if order.is_ge() { right.next().await } else { None };
        let pair = match (one.transpose(), other.transpose()) {
            (Err(failure), _) | (_, Err(failure)) => Err(failure),
            (Ok(Some(TreeEntry::File(one))), Ok(Some(TreeEntry::File(other)))) => Ok(Pair::Both(one, other)),
            (Ok(Some(TreeEntry::File(one))), Ok(_)) => Ok(Pair::Left(one)),
            (Ok(None), Ok(Some(TreeEntry::File(other)))) => Ok(Pair::Right(other)),
            (Ok(Some(TreeEntry::Skipped(path, why))), _) | (_, Ok(Some(TreeEntry::Skipped(path, why)))) => {
                Ok(Pair::Skipped(path, why))
            }
            (Ok(Some(TreeEntry::Unread(name, failure))), _) | (_, Ok(Some(TreeEntry::Unread(name, failure)))) => {
                Ok(Pair::Unread(name, failure))
            }
            (Ok(None), Ok(None)) => return None,
        };
        Some((pair, (left, right)))
    });
    paired.boxed()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::failure::Exit;
    use futures::FutureExt as _;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    fn side(names: &[&str]) -> TreeStream {
        let seen = |name: &&str| match *name {
            "!" => Err(Failure::new(Exit::Other, "broken")),
            "?" => Ok(TreeEntry::Skipped(PathBuf::from("?"), "odd")),
            name if name.ends_with('!') => {
                Ok(TreeEntry::Unread(name.trim_end_matches('!').to_owned(), Failure::new(Exit::Other, "unread")))
            }
            name => Ok(TreeEntry::File(TreeFile {
                stored: None,
                state: None,
                name: name.to_owned(),
                length: 1,
                place: FileLocation::Local(name.into()),
            })),
        };
        stream::iter(names.iter().map(seen).collect::<Vec<_>>()).boxed()
    }

    async fn paired(left: &[&str], right: &[&str]) -> Vec<String> {
        let shown = pairs(side(left), side(right)).map(|pair| match pair {
            Err(failure) => failure.message,
            Ok(Pair::Left(side)) => format!("<{}", side.name),
            Ok(Pair::Right(side)) => format!(">{}", side.name),
            Ok(Pair::Both(one, other)) => {
                assert_eq!(one.name, other.name);
                format!("={}", one.name)
            }
            Ok(Pair::Skipped(_, why)) => why.to_owned(),
            Ok(Pair::Unread(name, _)) => format!("!{name}"),
        });
        shown.collect().await
    }

    #[tokio::test]
    async fn files_meet_by_name_and_nothing_is_lost_behind_a_failure() {
        assert_eq!(paired(&[], &[]).await, [""; 0]);
        assert_eq!(paired(&["a", "c"], &["b", "c", "d"]).await, ["<a", ">b", "=c", ">d"]);
        assert_eq!(paired(&["a", "!", "c"], &["c"]).await, ["<a", "broken", "=c"]);
        assert_eq!(paired(&["c", "d"], &["?", "c", "!", "d"]).await, ["odd", "=c", "broken", "=d"]);
        assert_eq!(paired(&["!"], &["a"]).await, ["broken", ">a"]);
        // An unreadable entry comes before the files that it may hide, and after those before it.
        assert_eq!(
            paired(&["a", "c!", "d!"], &["b", "c", "c/f", "d"]).await,
            ["<a", ">b", "!c", ">c", ">c/f", "!d", ">d"]
        );
    }

    proptest! {
        #[test]
        fn every_name_comes_once(left: BTreeSet<u8>, right: BTreeSet<u8>) {
            let named = |set: &BTreeSet<u8>| set.iter().map(|n| format!("{n:03}")).collect::<Vec<_>>();
            let (left, right) = (named(&left), named(&right));
            let texts = |names: &[String]| side(&names.iter().map(String::as_str).collect::<Vec<_>>());
            let pairs = pairs(texts(&left), texts(&right)).collect::<Vec<_>>();
            let (mut lefts, mut rights) = (Vec::new(), Vec::new());
            for pair in pairs.now_or_never().unwrap() {
                match pair.unwrap() {
                    Pair::Left(one) => lefts.push(one.name),
                    Pair::Right(other) => rights.push(other.name),
                    Pair::Both(one, other) => {
                        lefts.push(one.name);
                        rights.push(other.name);
                    }
                    Pair::Skipped(..) | Pair::Unread(..) => unreachable!(),
                }
            }
            prop_assert_eq!(lefts, left);
            prop_assert_eq!(rights, right);
        }
    }
}
