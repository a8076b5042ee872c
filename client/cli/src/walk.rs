//! The files below a local directory, in the order in which a bucket lists them as keys, so that both can be compared in one
//! pass with little memory: that of the directories on the way down.

use crate::failure::{Exit, Failure};
use crate::file_state::FileState;
use crate::filter::Filter;
use crate::platform;
use cairn_common::seam::Pool;
use futures::stream::{self, Stream, StreamExt as _};
use std::ffi::OsStr;
use std::fs::DirEntry;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Entries that one turn on the pool deals with. Most directories are read sooner than a thread is woken for them.
const ENTRIES_PER_TURN: usize = 256;

/// What to do with symbolic links inside a directory. A link named on the command line is always followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, clap::ValueEnum)]
pub(crate) enum Links {
    /// Store their targets; a link that loops or dangles is a failure
    #[default]
    Follow,
    /// Omit them, and count them as skipped
    Skip,
}

/// What a walk comes across.
#[derive(Debug)]
pub(crate) enum WalkEntry {
    /// A regular file.
    File(FoundFile),
    /// Something that is not stored, and why.
    Skipped(PathBuf, &'static str),
    /// An unreadable entry. Files of this name below the directory, or below that name, may exist.
    Unread(String, Failure),
}

/// A regular file below the directory.
#[derive(Debug)]
pub(crate) struct FoundFile {
    /// Where it is.
    pub(crate) path: PathBuf,
    /// Its name below the directory, components joined by slashes.
    pub(crate) name: String,
    /// Its length when it was found, in bytes.
    pub(crate) length: u64,
    /// Its state then. A directory marker has none.
    pub(crate) state: Option<Box<FileState>>,
}

/// A directory being walked, with its ancestors' identities to detect link loops.
#[derive(Clone)]
struct Folder {
    path: PathBuf,
    name: String,
    above: Option<Arc<Ancestor>>,
}

struct Ancestor {
    identity: (u64, u64),
    above: Option<Arc<Ancestor>>,
}

struct TreeWalk {
    links: Links,
    filter: Filter,
    /// What is still to come, the next one last.
    pending: Vec<PendingEntry>,
}

/// Walks the directory at `root`, yielding the selected files in key order. Filtered entries are not even read. Unreadable entries are
/// reported as such, and the walk continues. An empty directory is yielded as a directory marker: an empty file whose name ends with a
/// slash; for `root`, that is the empty name.
pub(crate) fn walk(root: PathBuf, links: Links, filter: Filter, pool: Pool) -> impl Stream<Item = WalkEntry> {
    let pending = vec![PendingEntry::Folder(Folder { path: root, name: String::new(), above: None })];
    let turns = stream::unfold((TreeWalk { links, filter, pending }, pool), |(mut walk, pool)| async move {
        if walk.pending.is_empty() {
            return None;
        }
        let (found, walk) = pool.run(move || (walk.advance(), walk)).await;
        Some((stream::iter(found), (walk, pool)))
    });
    turns.flatten()
}

/// An entry of a directory.
enum PendingEntry {
    Folder(Folder),
    Item(WalkEntry),
}

impl TreeWalk {
    /// What the next [`ENTRIES_PER_TURN`] files and directories bring. Blocks on the disk.
    fn advance(&mut self) -> Vec<WalkEntry> {
        let mut found = Vec::new();
        for _ in 0..ENTRIES_PER_TURN {
            match self.pending.pop() {
                Some(PendingEntry::Item(entry)) => found.push(entry),
                Some(PendingEntry::Folder(folder)) => self.read(&folder),
                None => break,
            }
        }
        found
    }

    fn read(&mut self, folder: &Folder) {
        match names_in(&folder.path) {
            Err(error) => {
                let failure = Failure::local(&folder.path, "read the directory", &error);
                self.pending.push(PendingEntry::Item(WalkEntry::Unread(folder.name.clone(), failure)));
            }
            Ok((identity, _)) if is_above(folder.above.as_ref(), identity) => {
                // Its contents are found under their real path; repeating them below the link would be a mistake.
                if self.filter.takes(&folder.name) {
                    let failure = Failure::new(Exit::Other, "a symbolic link leads back to a directory above it");
                    let failure = failure.at(folder.path.display()).advise("leave links out with --links skip");
                    self.pending.push(PendingEntry::Item(WalkEntry::Unread(folder.name.clone(), failure)));
                }
            }
            Ok((_, names)) if names.is_empty() => {
                let name = if folder.name.is_empty() { String::new() } else { format!("{}/", folder.name) };
                if self.filter.takes(&name) {
                    let mark = FoundFile { path: folder.path.clone(), name, length: 0, state: None };
                    self.pending.push(PendingEntry::Item(WalkEntry::File(mark)));
                }
            }
            Ok((identity, names)) => {
                let above = Some(Arc::new(Ancestor { identity, above: folder.above.clone() }));
                let entry = |listed: DirEntry| {
                    let name = listed.file_name();
                    let entry = self.look(folder, &above, &name, &listed)?;
                    let mut place = name.into_encoded_bytes();
                    if matches!(entry, PendingEntry::Folder(_)) {
                        // Among keys a directory sorts as its name plus a slash: `a-b` before `a/b`.
                        place.push(b'/');
                    }
                    Some((place, entry))
                };
                let mut entries: Vec<_> = names.into_iter().filter_map(entry).collect();
                entries.sort_by(|(one, _), (other, _)| other.cmp(one));
                self.pending.extend(entries.into_iter().map(|(_, entry)| entry));
            }
        }
    }

    /// Classifies a directory entry; `None` if it is skipped.
    fn look(
        &self,
        folder: &Folder,
        above: &Option<Arc<Ancestor>>,
        own: &OsStr,
        listed: &DirEntry,
    ) -> Option<PendingEntry> {
        let path = folder.path.join(own);
        let text = own.to_string_lossy();
        let name = if folder.name.is_empty() { text.into_owned() } else { format!("{}/{text}", folder.name) };
        if self.filter.leaves_out(&name) {
            return None;
        }
        let is_text = own.to_str().is_some();
        let not_text = |name| {
            let failure = Failure::new(Exit::Other, "the name is not UTF-8, and keys are").at(path.display());
            WalkEntry::Unread(name, failure.advise("rename it and repeat"))
        };
        let found = match self.kind(listed, &path) {
            Ok(DirEntryKind::Folder) if self.filter.leaves_out_folder(&name) => return None,
            Ok(DirEntryKind::Folder) if is_text => {
                return Some(PendingEntry::Folder(Folder { path, name, above: above.clone() }));
            }
            Ok(DirEntryKind::Folder) => not_text(name),
            _ if !self.filter.takes(&name) => return None,
            _ if !is_text => not_text(name),
            Ok(DirEntryKind::File(state)) => {
                WalkEntry::File(FoundFile { path, name, length: state.length, state: Some(state) })
            }
            Ok(DirEntryKind::Link) => WalkEntry::Skipped(path, "a symbolic link"),
            Ok(DirEntryKind::Other) => WalkEntry::Skipped(path, "neither a file nor a directory"),
            Err(error) => WalkEntry::Unread(name, Failure::local(&path, "look at it", &error)),
        };
        Some(PendingEntry::Item(found))
    }

    fn kind(&self, listed: &DirEntry, path: &Path) -> std::io::Result<DirEntryKind> {
        let mut metadata = platform::entry_metadata(listed)?;
        if metadata.is_symlink() {
            match self.links {
                Links::Skip => return Ok(DirEntryKind::Link),
                Links::Follow => metadata = std::fs::metadata(path)?,
            }
        }
        Ok(match () {
            () if metadata.is_dir() => DirEntryKind::Folder,
            () if metadata.is_file() => DirEntryKind::File(Box::new(FileState::of(&metadata))),
            () => DirEntryKind::Other,
        })
    }
}

/// The kind of a directory entry.
enum DirEntryKind {
    Folder,
    File(Box<FileState>),
    /// One that is not followed.
    Link,
    Other,
}

fn names_in(path: &Path) -> std::io::Result<((u64, u64), Vec<DirEntry>)> {
    let identity = platform::folder_identity(path)?;
    let names = std::fs::read_dir(path)?.collect::<std::io::Result<Vec<_>>>()?;
    Ok((identity, names))
}

fn is_above(mut above: Option<&Arc<Ancestor>>, identity: (u64, u64)) -> bool {
    while let Some(ancestor) = above {
        if ancestor.identity == identity {
            return true;
        }
        above = ancestor.above.as_ref();
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ffi::OsString;
    use std::os::unix::ffi::OsStringExt as _;
    use std::os::unix::fs::symlink;

    async fn names(root: &Path, links: Links) -> Vec<String> {
        filtered(root, links, Filter::default()).await
    }

    async fn filtered(root: &Path, links: Links, filter: Filter) -> Vec<String> {
        let found = walk(root.to_owned(), links, filter, Pool::new(1)).collect::<Vec<_>>().await;
        let shown = found.into_iter().map(|found| match found {
            WalkEntry::File(file) => format!("{} {}", file.name, file.length),
            WalkEntry::Skipped(path, why) => format!("{} skipped: {why}", path.file_name().unwrap().display()),
            WalkEntry::Unread(_, failure) => format!("failed: {}", failure.message),
        });
        shown.collect()
    }

    #[tokio::test]
    async fn files_come_in_order_and_what_cannot_be_stored_is_told() {
        let root = tempfile::tempdir().unwrap();
        let at = |name: &str| root.path().join(name);
        std::fs::create_dir_all(at("d/e")).unwrap();
        std::fs::create_dir(at("empty")).unwrap();
        for (name, body) in [("b", "12"), ("a\n", ""), ("d/x", "1"), ("d/e/ y", "123"), ("-n", "1")] {
            std::fs::write(at(name), body).unwrap();
        }
        std::fs::write(root.path().join(OsString::from_vec(vec![b'z', 0xff])), "1").unwrap();
        rustix::fs::mknodat(rustix::fs::CWD, at("pipe"), rustix::fs::FileType::Fifo, 0o600.into(), 0).unwrap();
        let wanted = [
            "-n 1",
            "a\n 0",
            "b 2",
            "d/e/ y 3",
            "d/x 1",
            "empty/ 0",
            "pipe skipped: neither a file nor a directory",
            "failed: the name is not UTF-8, and keys are",
        ];
        assert_eq!(names(root.path(), Links::Follow).await, wanted);
    }

    #[tokio::test]
    async fn links_are_followed_or_skipped_and_never_followed_for_ever() {
        let root = tempfile::tempdir().unwrap();
        let at = |name: &str| root.path().join(name);
        std::fs::create_dir(at("d")).unwrap();
        std::fs::write(at("d/f"), "1").unwrap();
        symlink("d/f", at("file")).unwrap();
        symlink("nowhere", at("gone")).unwrap();
        symlink("..", at("d/up")).unwrap();
        symlink("d", at("twin")).unwrap();
        let skipped = names(root.path(), Links::Skip).await;
        let why = "skipped: a symbolic link";
        assert_eq!(
            skipped,
            [
                "d/f 1".to_owned(),
                format!("up {why}"),
                format!("file {why}"),
                format!("gone {why}"),
                format!("twin {why}"),
            ]
        );
        let followed = names(root.path(), Links::Follow).await;
        assert_eq!(followed.iter().filter(|line| line.contains("leads back")).count(), 2);
        assert_eq!(followed.iter().filter(|line| line.starts_with("failed: cannot look")).count(), 1);
        for file in ["file 1", "d/f 1", "twin/f 1"] {
            assert!(followed.contains(&file.to_owned()), "{followed:?}");
        }
    }

    #[tokio::test]
    async fn what_is_filtered_out_is_not_looked_at() {
        let root = tempfile::tempdir().unwrap();
        let at = |name: &str| root.path().join(name);
        std::fs::create_dir_all(at("run/deep")).unwrap();
        std::fs::write(at("package.json"), "1").unwrap();
        symlink("nowhere", at("dead")).unwrap();
        symlink("..", at("run/deep/up")).unwrap();
        rustix::fs::mknodat(rustix::fs::CWD, at("run/pipe"), rustix::fs::FileType::Fifo, 0o600.into(), 0).unwrap();
        for (include, exclude) in [(&["package*"][..], &[][..]), (&[], &["dead", "run"]), (&[], &["dead", "run/**"])] {
            assert_eq!(filtered(root.path(), Links::Follow, Filter::of(include, exclude)).await, ["package.json 1"]);
        }
        assert_eq!(names(root.path(), Links::Follow).await.len(), 4);
    }

    #[tokio::test]
    async fn the_order_is_that_of_keys() {
        let root = tempfile::tempdir().unwrap();
        let mut keys = ["a-b", "a/b/c", "a/b-c", "a0", "a.d/x", "é", "z/z", "a/b.c/d"];
        for key in keys {
            let path = root.path().join(key);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "").unwrap();
        }
        keys.sort();
        let walked = names(root.path(), Links::Follow).await;
        assert_eq!(walked, keys.map(|key| format!("{key} 0")));
    }
}
