//! Remote sources of `get`, `cp`, `mv`, `rm` and `verify`: single files, what a pattern matches, and with `-r` everything below an address.

use super::reading::current;
use super::records::address;
use crate::address::Remote;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::filter::{Filter, FilterArgs};
use crate::listing;
use crate::targets::{Target, Targets};
use crate::wildcards::Wildcards;
use cairn_client::Client;
use cairn_common::ids::Stamp;
use cairn_common::name::FilePath;
use clap::Args;
use futures::stream::{self, BoxStream, StreamExt as _};
use futures::{TryStreamExt as _, future};
use std::ffi::OsString;

/// Arguments of verbs that copy or move within Cairn.
#[derive(Args, Debug)]
pub(crate) struct SourceArgs {
    /// Files, then the destination
    #[arg(required = true, num_args = 2.., value_name = "PATH")]
    pub(super) paths: Vec<OsString>,
    /// Include directories and everything below them
    #[arg(short, long)]
    pub(super) recursive: bool,
    /// Do not overwrite: an existing file is a conflict (exit code 6)
    #[arg(long)]
    pub(super) no_clobber: bool,
    #[command(flatten)]
    pub(super) filter: FilterArgs,
    #[command(flatten)]
    dry: DryRun,
}

/// Files of a source, one after the other.
pub(super) type SourceFiles = BoxStream<'static, Result<SourceFile, Failure>>;

/// A file of a remote source.
#[derive(Clone, Debug)]
pub(super) struct SourceFile {
    /// The file.
    pub(super) path: FilePath,
    /// Its name below the source; `None`: the source itself. A directory marker, which some tools make beside a file of the same name,
    /// has the empty name below it.
    pub(super) name: Option<String>,
    /// Its length in bytes, if a listing gave it.
    pub(super) length: Option<u64>,
    /// When it was stored, if a listing gave it.
    pub(super) stamp: Option<Stamp>,
}

/// What an argument names.
#[derive(Clone, Debug)]
pub(super) struct Source {
    /// As it was given.
    given: Remote,
    /// The same, or the directory above the wildcards in it.
    pub(super) at: Remote,
    wildcards: Option<Wildcards>,
    recursive: bool,
}

impl Source {
    /// Looks for wildcards, unless the command takes addresses literally.
    pub(super) async fn new(
        session: &CommandContext,
        client: &Client,
        given: Remote,
        recursive: bool,
    ) -> Result<Source, Failure> {
        let (at, wildcards) = Wildcards::of(session, client, &given).await?;
        Ok(Source { given, at, wildcards, recursive })
    }

    /// Whether files at any depth below it may be meant.
    pub(super) fn descends(&self) -> bool {
        self.recursive || self.wildcards.as_ref().is_some_and(Wildcards::crosses)
    }

    /// Its files: itself, or what the wildcards match; with `-r` everything below it too. Nothing at all is a failure, but for an
    /// empty bucket and for names that the filter leaves out.
    pub(super) fn files(self, client: Client, filter: Filter) -> SourceFiles {
        let (given, own) = (self.given.clone(), self.at.base_name().to_owned());
        let (itself, below) = self.parts(client);
        if !self.is_many() {
            return itself;
        }
        let takes = move |file: &SourceFile| filter.takes(file.name.as_deref().unwrap_or(&own));
        let all = not_nothing(itself.chain(below).boxed(), given);
        all.try_filter(move |file| future::ready(takes(file))).boxed()
    }

    /// The names that its files get at the destination, which `name_at` knows: `None` for those that take none away from others. What is below
    /// it gets names that begin with `start`.
    pub(super) fn targets(
        &self,
        client: &Client,
        filter: &Filter,
        start: String,
        name_at: impl Fn(Option<&str>) -> Option<String> + Clone + Send + 'static,
    ) -> Vec<Targets> {
        let (profile, own) = (self.at.profile.clone(), self.at.base_name().to_owned());
        if !self.is_many() {
            return name_at(None).map(|name| Targets::file(name, self.at.to_string())).into_iter().collect();
        }
        let (itself, below) = self.parts(client.clone());
        let itself_name = name_at(None);
        let target = |files: SourceFiles| {
            let (profile, own, filter, name_at) = (profile.clone(), own.clone(), filter.clone(), name_at.clone());
            let target = move |file: SourceFile| {
                let name = Some(&file).filter(|file| filter.takes(file.name.as_deref().unwrap_or(&own)));
                let name = name.and_then(|file| name_at(file.name.as_deref()));
                future::ready(Ok(name.map(|name| Target { name, source: address(profile.as_deref(), &file.path) })))
            };
            files.try_filter_map(target).boxed()
        };
        let itself = itself_name.map(|name| Targets::one(name, target(itself)));
        itself.into_iter().chain([Targets::below(start, target(below))]).collect()
    }

    /// Whether it may be more than the file of exactly its address.
    fn is_many(&self) -> bool {
        self.recursive || self.wildcards.is_some()
    }

    /// The file of exactly its address, and what else is meant, in the order of keys.
    fn parts(&self, client: Client) -> (SourceFiles, SourceFiles) {
        let Source { given, at, wildcards, recursive } = self.clone();
        if !self.is_many() {
            let file = at.file().map_err(|failure| failure.advise("for everything in it: -r"));
            let file = file.map(|path| SourceFile { path, name: None, length: None, stamp: None });
            return (stream::iter([file]).boxed(), stream::empty().boxed());
        }
        let (prefix, bucket) = (at.prefix(), at.bucket.clone());
        let (strip, start) = (prefix.len(), wildcards.as_ref().map_or("", Wildcards::start));
        let is_flat = !recursive && wildcards.as_ref().is_some_and(Wildcards::is_flat);
        let delimiter = is_flat.then(|| "/".to_owned());
        let below = listing::files_up_to(client.clone(), bucket.clone(), format!("{prefix}{start}"), delimiter);
        let below = below.try_filter_map(move |file| {
            let name = file.key.as_str()[strip..].to_owned();
            let is_meant = wildcards.as_ref().is_none_or(|wildcards| wildcards.take(&name, recursive));
            let path = FilePath { bucket: bucket.clone(), key: file.key };
            future::ready(Ok(is_meant.then_some(SourceFile {
                path,
                name: Some(name),
                length: Some(file.length),
                stamp: Some(file.stamp),
            })))
        });
        let itself = stream::once(itself(client, at)).filter_map(|found| future::ready(found.transpose()));
        let shown = given.clone();
        let (itself, below) =
            (itself.map_err(move |failure| failure.at(&shown)), below.map_err(move |failure| failure.at(&given)));
        (itself.boxed(), below.boxed())
    }
}

/// Fails if there is nothing below an address that is no bucket: most likely it is mistyped. `instead`: what is meant for a single file.
pub(super) async fn must_be_folder(client: &Client, at: &Remote, instead: &str) -> Result<(), Failure> {
    let mut below =
        std::pin::pin!(listing::pages(client.clone(), at.bucket.clone(), at.prefix(), Some("/".to_owned())));
    let first = below.try_next().await.at(at)?;
    if at.is_bucket() || first.is_some_and(|page| !page.files.is_empty() || !page.prefixes.is_empty()) {
        return Ok(());
    }
    match itself(client.clone(), at.clone()).await? {
        Some(_) => Err(Failure::new(Exit::Usage, "it is a file, not a directory").at(at).advise(instead)),
        None => {
            Err(Failure::new(Exit::NotFound, "there is nothing below it").at(at).advise("list what exists: cairn ls"))
        }
    }
}

/// The file of exactly the address: a key can be both a file and a directory.
async fn itself(client: Client, source: Remote) -> Result<Option<SourceFile>, Failure> {
    if source.is_bucket() || source.slash {
        return Ok(None);
    }
    let path = source.file()?;
    match current(&client, &path).await {
        Ok(info) => Ok(Some(SourceFile { path, name: None, length: Some(info.length), stamp: Some(info.stamp) })),
        Err(failure) if failure.exit == Exit::NotFound => Ok(None),
        // To whoever has only the folder of this name, there is no such file.
        Err(failure) if failure.exit == Exit::Denied && !may_list(client, &path).await => Ok(None),
        Err(failure) => Err(failure),
    }
}

async fn may_list(client: Client, path: &FilePath) -> bool {
    let pages = listing::pages(client, path.bucket.clone(), path.key.as_str().to_owned(), Some("/".to_owned()));
    !std::pin::pin!(pages).try_next().await.is_err_and(|failure| failure.exit == Exit::Denied)
}

fn not_nothing(files: SourceFiles, source: Remote) -> impl futures::Stream<Item = Result<SourceFile, Failure>> {
    stream::unfold((files, false), move |(mut files, any)| {
        let source = source.clone();
        async move {
            match files.next().await {
                Some(file) => Some((file, (files, true))),
                None if any || source.is_bucket() => None,
                None => {
                    let failure = Failure::new(Exit::NotFound, "there is no file and nothing below it").at(&source);
                    Some((Err(failure), (files, true)))
                }
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_address_with_nothing_at_it_is_an_error_and_an_empty_bucket_is_none() {
        let nothing = || stream::iter([]).boxed();
        let found = not_nothing(nothing(), Remote::parse("abc/x").unwrap()).collect::<Vec<_>>().await;
        assert!(matches!(&found[..], [Err(failure)] if failure.exit == Exit::NotFound));
        assert_eq!(not_nothing(nothing(), Remote::parse("abc").unwrap()).count().await, 0);
    }
}
