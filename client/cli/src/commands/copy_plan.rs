//! The plan for `cp` and `mv`: the files of a source, and the destination of each.

use super::copy_file::{CopyEndpoints, CopyOutcome};
use super::records::{ActionRecord, address};
use super::sources::{Source, SourceArgs, SourceFile, SourceFiles};
use crate::address::{Address, Remote};
use crate::context::CommandContext;
use crate::download_paths::{key_for_file, prefix_for_folder};
use crate::failure::{Exit, Failure};
use crate::targets::refuse_shared_names;
use crate::time_spec::AtArgs;
use crate::transfer::{ItemOutcome, Tally, each};
use cairn_common::name::FilePath;
use cairn_common::text::shell_word;
use std::ffi::OsString;

/// One source, and where its files go.
pub(super) struct CopyPlan {
    pub(super) way: CopyEndpoints,
    pub(super) files: SourceFiles,
    pub(super) places: DestinationMap,
}

/// Maps each source file to its destination.
pub(super) struct DestinationMap {
    verb: &'static str,
    source: Remote,
    /// Whether files at any depth below the source are meant.
    descends: bool,
    destination: Remote,
}

/// The destination of one file.
pub(super) struct PlannedCopy {
    pub(super) from: FilePath,
    /// `None`: the marker of a directory whose contents are copied to a bucket's root, which needs none.
    pub(super) to: Option<FilePath>,
    /// The record printed when it is done.
    pub(super) record: ActionRecord,
}

/// The sources of a command, each with its way. Nothing was copied yet if one of them is refused.
pub(super) async fn trips(
    session: &CommandContext,
    mut args: SourceArgs,
    at: &AtArgs,
) -> Result<Vec<CopyPlan>, Failure> {
    let destination = args.paths.pop().unwrap_or_default();
    let destination = Address::parse(&destination)?.into_remote("cairn get writes to local paths")?;
    if args.paths.len() > 1 && !destination.slash && !destination.is_bucket() {
        let failure = Failure::new(Exit::Usage, "several sources need a destination to go into").at(&destination);
        return Err(failure.advise(format!("end it with a slash: {destination}/")));
    }
    let filter = args.filter.build(session)?;
    let (mut trips, mut targets) = (Vec::with_capacity(args.paths.len()), Vec::new());
    for source in &args.paths {
        let given = remote(source)?;
        let client = at.client(session, &given).await?;
        let found = Source::new(session, &client, given, args.recursive).await?;
        let (source, descends) = (found.at.clone(), found.descends());
        refuse_into_itself(&source, &destination, descends)?;
        let way = CopyEndpoints {
            source: client,
            target: session.clients.of(&destination).await?,
            profiles: (source.profile.clone(), destination.profile.clone()),
            only_new: args.no_clobber,
            replaces: None,
        };
        let (from, to) = (source.clone(), destination.clone());
        let name_at = move |name: Option<&str>| to.with_key(key_at(&to, &from, name)).to_string();
        targets.extend(found.targets(&way.source, &filter, name_at(Some("")), move |name| Some(name_at(name))));
        let files = found.files(way.source.clone(), filter.clone());
        let destination = destination.clone();
        let places = DestinationMap { verb: session.verb, source, descends, destination };
        trips.push(CopyPlan { way, files, places });
    }
    refuse_shared_names(targets).await?;
    Ok(trips)
}

impl CopyPlan {
    /// Runs `work` for each file separately, with its destination if it has one.
    pub(super) async fn each<W>(self, session: &CommandContext, work: W) -> Result<Tally, Failure>
    where
        W: AsyncFn(&CopyEndpoints, &FilePath, Option<&FilePath>) -> Result<Option<CopyOutcome>, Failure>,
    {
        let CopyPlan { way, files, places } = self;
        let (way, places, work) = (&way, &places, &work);
        let each_file = |file: SourceFile| async move {
            let PlannedCopy { from, to, record } = places.of(way, &file)?;
            match work(way, &from, to.as_ref()).await.map_err(|failure| failure.at(places.shown(&from)))? {
                Some(copied) => copied.tell(session, record),
                None => Ok(ItemOutcome::Skipped),
            }
        };
        each(session, files, each_file).await
    }

    /// Whether files stay in their bucket.
    pub(super) fn is_within_bucket(&self) -> bool {
        self.way.stays() && self.places.source.bucket == self.places.destination.bucket
    }
}

impl DestinationMap {
    /// The destination of a file.
    pub(super) fn of(&self, way: &CopyEndpoints, file: &SourceFile) -> Result<PlannedCopy, Failure> {
        let (source, destination) = (&self.source, &self.destination);
        let (key, shown) = (key_at(destination, source, file.name.as_deref()), self.shown(&file.path));
        if key.is_empty() {
            if file.length != Some(0) {
                let failure = Failure::new(
                    Exit::Unsupported,
                    "it is a directory marker with content, and a bucket's root has no marker",
                );
                return Err(failure.at(&shown).advise(format!(
                    "give it a name first: cairn mv {} {}",
                    shell_word(&shown.to_string()),
                    shell_word(&destination.with_key("NAME").to_string())
                )));
            }
            let record = ActionRecord::from(self.verb, &shown, destination, file.length);
            return Ok(PlannedCopy { from: file.path.clone(), to: None, record });
        }
        let to = destination.file_at(&key)?;
        let is_now = way.stays() && way.source.as_of_stamp().is_none();
        if is_now && to == file.path {
            return Err(Failure::new(Exit::Usage, "source and destination are the same file").at(shown));
        }
        let goal = address(destination.profile.as_deref(), &to);
        if is_now && self.descends && to.bucket == source.bucket && to.key.as_str().starts_with(&source.prefix()) {
            // A file of the source that is not gone yet may be there.
            let failure =
                Failure::new(Exit::Usage, format!("it would become {goal}, which is inside the source")).at(shown);
            return Err(failure.advise("give the directory another name first"));
        }
        let record = ActionRecord::from(self.verb, &shown, goal, file.length);
        Ok(PlannedCopy { from: file.path.clone(), to: Some(to), record })
    }

    /// The address of a file of the source, as it was named.
    pub(super) fn shown(&self, path: &FilePath) -> String {
        address(self.source.profile.as_deref(), path)
    }
}

fn remote(source: &OsString) -> Result<Remote, Failure> {
    Address::parse(source)?.into_remote("cairn put stores local files")
}

/// The key at `destination` of the file called `name` below `source`, or of the source itself.
fn key_at(destination: &Remote, source: &Remote, name: Option<&str>) -> String {
    match name {
        None if !source.slash => key_for_file(destination, source.base_name()),
        // A directory marker that is named directly stays one.
        None => format!("{}/", key_for_file(destination, source.base_name())),
        Some(name) => format!("{}{name}", prefix_for_folder(destination, source.base_name(), source.slash)),
    }
}

/// A directory copied or moved into itself would meet its own copies endlessly.
fn refuse_into_itself(source: &Remote, destination: &Remote, recursive: bool) -> Result<(), Failure> {
    let same_bucket = source.profile == destination.profile && source.bucket == destination.bucket;
    let target = prefix_for_folder(destination, source.base_name(), source.slash);
    if recursive && same_bucket && target.starts_with(&source.prefix()) {
        return Err(Failure::new(Exit::Usage, format!("it is inside the source {source}")).at(destination));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn remote(text: &str) -> Remote {
        Remote::parse(text).unwrap()
    }

    #[test]
    fn a_folder_is_never_copied_into_itself() {
        let refused = |from, to| refuse_into_itself(&remote(from), &remote(to), true).is_err();
        assert!(refused("abc/a", "abc/a") && refused("abc/a", "abc/a/b") && refused("abc", "abc/x"));
        assert!(!refused("abc/a", "abc/b") && !refused("abc/a", "abc/ab") && !refused("abc/a", "xyz/a"));
        assert!(!refused("abc/a/b", "abc/a") && !refused("p@abc/a", "abc/a"));
        assert!(refuse_into_itself(&remote("abc/a"), &remote("abc/a/b"), false).is_ok());
    }

    #[test]
    fn files_keep_their_names_below_the_source() {
        let key = |to, from, name| key_at(&remote(to), &remote(from), name);
        assert_eq!(key("xyz", "abc/d/f", None), "f");
        assert_eq!(key("xyz/g", "abc/d/f", None), "g");
        assert_eq!(key("xyz/", "abc/d", Some("e/f")), "d/e/f");
        assert_eq!(key("xyz/", "abc/d/", Some("e/f")), "e/f");
        assert_eq!(key("xyz/n", "abc/d", Some("e/f")), "n/e/f");
    }

    #[test]
    fn the_mark_of_a_folder_never_takes_the_name_of_a_file() {
        let key = |to, from, name| key_at(&remote(to), &remote(from), name);
        assert_eq!((key("xyz/n", "abc/d", None), key("xyz/n", "abc/d", Some(""))), ("n".to_owned(), "n/".to_owned()));
        assert_eq!((key("xyz/", "abc/d", None), key("xyz/", "abc/d", Some(""))), ("d".to_owned(), "d/".to_owned()));
        assert_eq!((key("xyz/n", "abc/d/", None), key("xyz/n/", "abc/d/", None)), ("n/".to_owned(), "n/d/".to_owned()));
    }
}
