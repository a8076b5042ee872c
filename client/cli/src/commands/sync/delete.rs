//! The second pass of `sync --delete`: what only the destination has is removed.
//!
//! A stored file is removed only if it is still the version that was listed, so a file that another client has just written
//! stays.

use crate::commands::records::{ActionRecord, address};
use crate::commands::trees::Tree;
use crate::context::CommandContext;
use crate::download_paths::{InvalidPath, relative_path};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::local::{is_partial, lock_abandoned};
use crate::merge::{FileLocation, Pair, TreeFile};
use crate::mounts::Mounts;
use crate::transfer::{ItemOutcome, Tally};
use cairn_client::Client;
use cairn_common::file::{Condition, ETagCondition, ETags};
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::{FilePath, Key};
use cairn_common::wire::command::DeleteOutcome;
use futures::stream::{BoxStream, StreamExt as _};
use std::path::Path;
use std::sync::Arc;

/// Maximum files removed in one batch.
const BATCH: usize = LIST_MAX_KEYS as usize;

/// Removes what only the destination has. `may_remove`: the source has files, or it is meant all the same. It fails before it
/// removes what the source lacks because it, or one of its `mounts`, is gone.
pub(super) async fn run(
    session: &CommandContext,
    mut pairs: BoxStream<'static, Result<Pair, Failure>>,
    (source, destination): (&Tree, &Tree),
    mounts: &Arc<Mounts>,
    may_remove: bool,
) -> Result<Tally, Failure> {
    let is_local = matches!(source, Tree::Local(_));
    let mut removal = Removal { session, source, destination, mounts, waiting: Vec::new(), tally: Tally::default() };
    let mut unread = Unread::default();
    while let Some(pair) = pairs.next().await {
        let side = match pair? {
            // It could never have been brought here, so its absence says nothing.
            Pair::Right(side)
                if is_local && relative_path(side.name.trim_end_matches('/')) == Err(InvalidPath::Reserved) =>
            {
                session.out.note(&format!("kept {}: Windows takes no such name", destination.shown(&side)));
                continue;
            }
            Pair::Right(side) if !unread.may_have(&side.name) => side,
            // Already reported by the transfer pass.
            Pair::Unread(name, _) => {
                unread.add(name);
                continue;
            }
            _ => continue,
        };
        removal.waiting.push(side);
        if !may_remove {
            removal.source_must_be_there().await?;
            return Err(empty_source(is_local));
        }
        if removal.waiting.len() >= BATCH {
            removal.flush().await?;
        }
    }
    removal.flush().await?;
    Ok(removal.tally)
}

/// Parts of the source that could not be looked at. Names come in order, and only those are kept that can still be met: no more than the
/// longest key has bytes.
#[derive(Default)]
struct Unread(Vec<String>);

impl Unread {
    fn add(&mut self, name: String) {
        self.0.retain(|before| name.starts_with(before.as_str()));
        self.0.push(name);
    }

    /// Whether the source may have a file for this destination name.
    fn may_have(&self, name: &str) -> bool {
        let is_in = |folder: &String| name.strip_prefix(folder.as_str()).is_some_and(|rest| rest.starts_with('/'));
        self.0.iter().any(|unread| unread.is_empty() || unread == name || is_in(unread))
    }
}

fn empty_source(is_local: bool) -> Failure {
    let failure = Failure::new(Exit::Usage, "the source has no files that take part: this would remove everything");
    let mount = if is_local { "if a disk belongs there, mount it; " } else { "" };
    failure.advise(format!("{mount}if that is meant: --yes; to see what it would remove: --yes -n"))
}

struct Removal<'a> {
    session: &'a CommandContext,
    source: &'a Tree,
    destination: &'a Tree,
    mounts: &'a Arc<Mounts>,
    waiting: Vec<TreeFile>,
    tally: Tally,
}

impl Removal<'_> {
    /// Fails if a local source lacks files because a file system was unmounted, or because it is gone itself.
    async fn source_must_be_there(&self) -> Result<(), Failure> {
        let Tree::Local(root) = self.source else { return Ok(()) };
        let missing = self.waiting.iter().map(|side| root.join(&side.name)).collect();
        self.mounts.check_source(&self.session.pool, missing).await.at(root.display())?;
        // A working directory that was removed can still be looked at, but has no path.
        match std::path::absolute(root).and_then(|_| root.metadata()) {
            Ok(_) => Ok(()),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                let failure = Failure::new(Exit::NotFound, "it was moved or removed while the command ran");
                Err(failure.at(root.display()).advise("put it back and repeat"))
            }
            Err(error) => Err(Failure::local(root, "look at it", &error)),
        }
    }

    async fn flush(&mut self) -> Result<(), Failure> {
        self.source_must_be_there().await?;
        let waiting = std::mem::take(&mut self.waiting);
        match self.destination {
            Tree::Local(root) => {
                for side in waiting {
                    self.local(root, side).await?;
                }
            }
            Tree::Remote(root, client) => {
                let stored = waiting.into_iter().filter_map(|side| match side.place {
                    FileLocation::Remote(path, tags) => Some((path, tags, side.length)),
                    FileLocation::Local(_) => None,
                });
                let stored: Vec<_> = stored.collect();
                if !stored.is_empty() {
                    self.remote(client, root.profile.as_deref(), stored).await.at(root)?;
                }
            }
        }
        Ok(())
    }

    async fn local(&mut self, root: &Path, side: TreeFile) -> Result<(), Failure> {
        let FileLocation::Local(path) = side.place else { return Ok(()) };
        let (shown, root, dry_run) = (path.display().to_string(), root.to_owned(), self.session.dry_run);
        let remove = move || {
            let _lock = if is_partial(&path) { Some(lock_abandoned(&path)?) } else { None };
            Some(if dry_run { Ok(()) } else { remove_file(&root, &path) })
        };
        match self.session.pool.run(remove).await {
            Some(Ok(())) => self.done(shown, side.length),
            Some(Err(failure)) => self.tally.tell(self.session, failure),
            None => Ok(()),
        }
    }

    async fn remote(
        &mut self,
        client: &Client,
        profile: Option<&str>,
        stored: Vec<(FilePath, ETags, u64)>,
    ) -> Result<(), Failure> {
        let Some((first, ..)) = stored.first() else { return Ok(()) };
        let files = stored.iter().map(|(path, tags, _)| only_this_version(&path.key, tags)).collect();
        let results = client.delete(&first.bucket, files).await?;
        for ((path, _, length), result) in stored.into_iter().zip(results) {
            let shown = address(profile, &path);
            match result {
                DeleteOutcome::Removed | DeleteOutcome::Marked(_) | DeleteOutcome::MarkRemoved => {
                    self.done(shown, length)?
                }
                DeleteOutcome::Absent => self.tally.count(self.session, ItemOutcome::Skipped),
                DeleteOutcome::Locked => {
                    self.tally.tell(self.session, Failure::new(Exit::Denied, "it is locked").at(shown))?;
                }
                DeleteOutcome::ConditionFailed => {
                    let failure = Failure::new(Exit::Conflict, "it was changed meanwhile");
                    self.tally.tell(self.session, failure.at(shown))?;
                }
            }
        }
        Ok(())
    }

    fn done(&mut self, path: String, length: u64) -> Result<(), Failure> {
        ActionRecord { size: Some(length), ..ActionRecord::of("rm", path) }.print(self.session)?;
        self.tally.count(self.session, ItemOutcome::Done(0));
        Ok(())
    }
}

fn only_this_version(key: &Key, tags: &ETags) -> (Key, Condition) {
    let if_match = Some(ETagCondition::OneOf(vec![tags.native()]));
    (key.clone(), Condition { if_match, ..Condition::default() })
}

/// Removes a file or an empty directory, and the directories above it that are empty then.
fn remove_file(root: &Path, path: &Path) -> Result<(), Failure> {
    let is_folder = std::fs::symlink_metadata(path).is_ok_and(|found| found.is_dir());
    let removed = if is_folder { std::fs::remove_dir(path) } else { std::fs::remove_file(path) };
    removed.map_err(|error| Failure::local(path, "remove it", &error))?;
    let above = path.ancestors().skip(1).take_while(|folder| *folder != root && folder.starts_with(root));
    for folder in above {
        // Refused as soon as one has anything in it.
        if std::fs::remove_dir(folder).is_err() {
            break;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_could_not_be_read_is_kept_with_all_that_it_may_stand_for() {
        let mut unread = Unread::default();
        unread.add("a".to_owned());
        assert!(unread.may_have("a") && unread.may_have("a/b") && !unread.may_have("a-b") && !unread.may_have("b"));
        unread.add("a-b".to_owned());
        assert!(unread.may_have("a-b/c") && unread.may_have("a/b"), "names between both came before those in a folder");
        unread.add("b".to_owned());
        assert_eq!(unread.0, ["b"]);
        unread.add(String::new());
        assert!(unread.may_have("z"));
    }

    #[test]
    fn a_file_goes_with_the_folders_that_it_leaves_empty_and_never_the_root() {
        let root = tempfile::tempdir().unwrap();
        let at = |name: &str| root.path().join(name);
        std::fs::create_dir_all(at("a/b/c")).unwrap();
        for name in ["a/b/c/f", "a/g"] {
            std::fs::write(at(name), "").unwrap();
        }
        remove_file(root.path(), &at("a/b/c/f")).unwrap();
        assert!(!at("a/b").exists() && at("a/g").exists());
        remove_file(root.path(), &at("a/g")).unwrap();
        assert!(!at("a").exists() && root.path().exists());
        std::fs::create_dir_all(at("d/e")).unwrap();
        remove_file(root.path(), &at("d/e")).unwrap();
        assert!(!at("d").exists());
        assert_eq!(remove_file(root.path(), &at("a/g")).unwrap_err().exit, Exit::NotFound);
    }
}
