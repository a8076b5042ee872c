//! `get`: files from a bucket, streamed directly from the chunkservers and verified; each appears whole or not at all. After an
//! interruption, even by `kill -9`, the next download to the same path resumes.

use super::cat::{Left, to_stdout};
use super::reading::{current, decrypted, folder_hint, read};
use super::records::ActionRecord;
use super::sources::{Source, SourceFile};
use crate::address::{Address, Remote};
use crate::attributes::LocalAttributes;
use crate::compare::same_until;
use crate::context::{CommandContext, DryRun};
use crate::download_paths::{DownloadPath, DownloadPaths};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::files_above::{self, FilesAbove, PathStatus};
use crate::filter::{Filter, FilterArgs};
use crate::gateway_client::verified;
use crate::local::{Partial, WholeFile, make_folders, write_file};
use crate::platform;
use crate::sink::{is_sink, is_standard_output, write_into};
use crate::targets::{Targets, refuse_shared_names};
use crate::time_spec::AtArgs;
use crate::transfer::{ItemOutcome, Tally, each_file};
use bytes::Bytes;
use cairn_client::{Client, FileReader, GetError, GetOptions};
use cairn_common::error::ErrorKind;
use cairn_common::file::{Condition, ETagCondition, FileInfo};
use cairn_common::name::FilePath;
use cairn_common::wire::master::GetRange;
use clap::Args;
use futures::stream::{self, BoxStream, StreamExt as _};
use futures::{Stream, TryStreamExt as _, future};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::pin::{Pin, pin};

/// Up to this length a file is fetched whole, and then written together with others.
const WHOLE_MAX_BYTES: u64 = 256 << 10;

/// Arguments of `get`.
#[derive(Args, Debug)]
#[command(override_usage = "cairn get [OPTIONS] SOURCE… [DESTINATION]")]
pub(crate) struct GetArgs {
    /// Files, then the destination: a path, or - for standard output; for a single file the default is `.`
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<OsString>,
    /// Include directories and everything below them
    #[arg(short, long)]
    recursive: bool,
    #[command(flatten)]
    filter: FilterArgs,
    #[command(flatten)]
    at: AtArgs,
    #[command(flatten)]
    dry: DryRun,
}

impl GetArgs {
    /// Whether the file is written to standard output.
    pub(crate) fn to_stdout(&self) -> bool {
        self.paths.len() > 1 && self.paths.last().is_some_and(|path| path == "-" || is_standard_output(path.as_ref()))
    }
}

/// One file on its way.
pub(super) struct DownloadItem {
    pub(super) client: Client,
    pub(super) from: Remote,
    pub(super) place: DownloadPath,
    /// Whether the bar has its length. Only a listing tells that before the file is opened.
    pub(super) is_in_total: bool,
}

/// Runs `get`.
pub(crate) async fn run(session: &CommandContext, mut args: GetArgs) -> Result<Tally, Failure> {
    let last = if args.paths.len() > 1 { args.paths.pop() } else { None };
    let target = last.unwrap_or_else(|| "./".into());
    let into = platform::ends_with_separator(&target, "");
    let target = match Address::parse(&target)? {
        Address::Local(path) if is_sink(&path) => return streamed(session, args, Some(&path)).await,
        Address::Local(path) => path,
        Address::Standard => return streamed(session, args, None).await,
        Address::Remote(remote) => {
            let failure = Failure::new(Exit::Usage, "the destination must be a local path").at(remote);
            return Err(failure.advise("cairn cp copies within Cairn"));
        }
    };
    if args.paths.len() > 1 && !into {
        let failure = Failure::new(Exit::Usage, "several sources need a destination to go into").at(target.display());
        return Err(failure.advise(format!("end it with a slash: {}/", target.display())));
    }
    let filter = args.filter.build(session)?;
    let mut downloads = Vec::with_capacity(args.paths.len());
    for source in &args.paths {
        downloads.push(Download::new(session, source, (args.recursive, &args.at), (&target, into)).await);
    }
    refuse_shared_names(downloads.iter().flatten().flat_map(|download| download.targets(&filter)).collect()).await?;
    session.out.start_progress();
    let mut tally = Tally::default();
    for download in downloads {
        let items = match download {
            Ok(download) => download.items(session, &filter),
            Err(failure) => stream::iter([Err(failure)]).boxed(),
        };
        tally.add(each_file(session, items, |(_, length)| *length, |(item, _)| one(session, item)).await?);
    }
    Ok(tally)
}

fn remote(source: &OsString) -> Result<Remote, Failure> {
    Address::parse(source)?.into_remote("write what to fetch as cairn://bucket/key; cairn put stores local files")
}

/// Writes one file into a device or a pipe, or else to standard output.
async fn streamed(session: &CommandContext, args: GetArgs, sink: Option<&Path>) -> Result<Tally, Failure> {
    let [source] = &args.paths[..] else {
        let place = if sink.is_some() { "a device or a pipe" } else { "standard output" };
        return Err(
            Failure::new(Exit::Usage, format!("only one file can go to {place}")).advise("cairn cat takes several")
        );
    };
    let from = remote(source)?;
    let client = args.at.client(session, &from).await?;
    let fetched = async {
        match sink {
            _ if session.dry_run => Ok(current(&client, &from.file()?).await?.length),
            Some(sink) => {
                let (_, body) = read(session, &client, from.profile.as_deref(), &from.file()?).await?;
                write_into(&session.pool, sink, pin!(flowing(session, &from, body))).await
            }
            None => to_stdout(session, &client, &from, Left::All).await,
        }
    };
    let bytes = fetched.await.map_err(|failure| folder_hint(failure, &from))?;
    ActionRecord::from("get", &from, sink.unwrap_or(Path::new("-")).display(), Some(bytes)).print(session)?;
    Ok(Tally::one(bytes))
}

/// One source, and where its files go.
struct Download {
    source: Source,
    client: Client,
    places: DownloadPaths,
}

impl Download {
    async fn new(
        session: &CommandContext,
        source: &OsString,
        (recursive, at): (bool, &AtArgs),
        (target, into): (&Path, bool),
    ) -> Result<Download, Failure> {
        let given = remote(source)?;
        let client = at.client(session, &given).await?;
        let source = Source::new(session, &client, given, recursive).await?;
        let places = DownloadPaths::new(&source.at, target, into, target.is_dir());
        Ok(Download { source, client, places })
    }

    /// The paths that its files get.
    fn targets(&self, filter: &Filter) -> Vec<Targets> {
        let path_of = |places: &DownloadPaths, name: Option<&str>, is_folder| {
            let place = places.of(name, is_folder).ok()?;
            Some(place.root.join(place.relative).to_string_lossy().into_owned())
        };
        let (places, start) = (self.places.clone(), path_of(&self.places, Some(""), true));
        // Directory markers do not collide with each other.
        self.source.targets(&self.client, filter, start.unwrap_or_default(), move |name| path_of(&places, name, false))
    }

    /// Its files with their places, and their lengths if a listing gave them.
    fn items(
        self,
        session: &CommandContext,
        filter: &Filter,
    ) -> BoxStream<'static, Result<(DownloadItem, Option<u64>), Failure>> {
        let Download { source, client, places } = self;
        let (from, bar) = (source.at.clone(), session.out.bar().clone());
        let files = source.files(client.clone(), filter.clone());
        let mut above = FilesAbove::default();
        let mut item = move |file: SourceFile| {
            let from = from.with_key(file.path.key.as_str());
            let place = places.of(file.name.as_deref(), file.length == Some(0));
            let place = place.map_err(|error| error.at(&from))?;
            let path = place.root.join(&place.relative);
            match above.place(&path, place.is_folder) {
                PathStatus::Free if file.name.is_none() => above.add_itself(&path),
                PathStatus::Free => {}
                PathStatus::Marked => return Ok(None),
                PathStatus::Below(file) => return Err(files_above::below(&file).at(from)),
            }
            bar.inc_length(file.length.unwrap_or(0));
            Ok(Some((
                DownloadItem { client: client.clone(), from, place, is_in_total: file.length.is_some() },
                file.length,
            )))
        };
        files.filter_map(move |file| future::ready(file.and_then(&mut item).transpose())).boxed()
    }
}

/// Fetches one file. A disk that is full ends the whole command.
pub(super) async fn one(session: &CommandContext, item: DownloadItem) -> Result<ItemOutcome, Failure> {
    fetch(session, item).await.inspect_err(|failure| {
        if failure.exit == Exit::NoSpace {
            session.disk.set();
        }
    })
}

/// What few files need is boxed: the state of this future is moved several times for each.
async fn fetch(session: &CommandContext, item: DownloadItem) -> Result<ItemOutcome, Failure> {
    let DownloadItem { client, from, place: DownloadPath { root, relative, is_folder }, is_in_total } = item;
    let shown = root.join(&relative);
    if is_folder {
        if !session.dry_run {
            session.pool.run(move || make_folders(&root, &relative)).await?;
        }
        ActionRecord::from("get", &from, shown.display(), Some(0)).print(session)?;
        return Ok(ItemOutcome::Done(0));
    }
    let path = from.file()?;
    let told = |failure: Failure| folder_hint(failure, &from);
    if session.dry_run {
        let length = current(&client, &path).await.map_err(told)?.length;
        ActionRecord::from("get", &from, shown.display(), Some(length)).print(session)?;
        return Ok(ItemOutcome::Done(length));
    }
    let note_length = |length| session.out.bar().inc_length(if is_in_total { 0 } else { length });
    let opened = client.get(&path, GetOptions::default()).await.and_then(|outcome| outcome.into_file());
    let file = match opened {
        Err(GetError::Encrypted { .. }) => {
            return Box::pin(encrypted(session, &client, &from, (root, relative), note_length)).await;
        }
        opened => opened.map_err(|error| told(error.into()))?,
    };
    let (info, disk) = (file.info().clone(), session.disk.clone());
    note_length(info.length);
    let attributes = LocalAttributes::of(&info.attributes);
    let (kept, bytes) = if info.length <= WHOLE_MAX_BYTES {
        let body = match file.manifest().is_some() {
            true => Box::pin(either_way(session, &client, &from, (&info, 0), file.boxed())).await?,
            // It came with the masters' answer.
            false => file.map_err(Failure::from).boxed(),
        };
        // Copied, as a piece that is kept counts against what the client may read ahead.
        let append = |mut whole: Vec<u8>, piece: Bytes| {
            whole.extend_from_slice(&piece);
            future::ok(whole)
        };
        let whole = flowing(session, &from, body).try_fold(Vec::new(), append).await?;
        session.small.downloads.run(WholeFile { root, relative, bytes: whole, attributes, disk }).await?;
        (0, info.length)
    } else {
        let partial = session.pool.run(move || Partial::below(&root, &relative, &disk)).await?;
        let (kept, rest) = Box::pin(resume(session, (&client, &path), (&partial, &shown), file)).await?;
        let rest = Box::pin(either_way(session, &client, &from, (&info, kept), rest)).await?;
        (kept, write_file(&session.pool, (partial, kept), pin!(flowing(session, &from, rest)), attributes).await?)
    };
    let record = ActionRecord::from("get", &from, shown.display(), Some(bytes));
    let record = ActionRecord { found: (kept > 0).then_some(kept), ..record };
    record.version(&info).print(session)?;
    Ok(ItemOutcome::Done(bytes))
}

/// The bytes of a file no faster than they may flow, and the bar with them.
fn flowing(
    session: &CommandContext,
    from: &Remote,
    body: impl Stream<Item = Result<Bytes, Failure>>,
) -> impl Stream<Item = Result<Bytes, Failure>> {
    body.map_err(move |failure| failure.at(from)).and_then(async |piece: Bytes| {
        session.pace.flow(piece.len()).await;
        session.out.bar().inc(piece.len() as u64);
        Ok(piece)
    })
}

/// Fetches a file that only gateways decrypt. An earlier partial download cannot be verified.
async fn encrypted(
    session: &CommandContext,
    client: &Client,
    from: &Remote,
    (root, relative): (PathBuf, PathBuf),
    note_length: impl FnOnce(u64),
) -> Result<ItemOutcome, Failure> {
    let _turn = session.jobs.admit_to_gateway().await;
    let read = decrypted(session, client, from.profile.as_deref(), &from.file()?).await;
    let (info, body) = read.at(from)?;
    note_length(info.length);
    let (target, disk) = (root.join(&relative), session.disk.clone());
    let partial = session.pool.run(move || Partial::below(&root, &relative, &disk)).await?;
    let attributes = LocalAttributes::of(&info.attributes);
    let bytes = write_file(&session.pool, (partial, 0), pin!(flowing(session, from, body)), attributes).await?;
    let record = ActionRecord::from("get", from, target.display(), Some(bytes));
    record.version(&info).print(session)?;
    Ok(ItemOutcome::Done(bytes))
}

/// Looks for what an earlier download left, and for how much of it is right: chunk by chunk against the manifest of the version that is
/// wanted now, whatever it was when it was fetched. Returns those bytes, and the reader of the rest.
async fn resume(
    session: &CommandContext,
    (client, path): (&Client, &FilePath),
    (partial, target): (&Partial, &Path),
    file: FileReader,
) -> Result<(u64, BoxStream<'static, Result<Bytes, GetError>>), Failure> {
    if partial.length() == 0 {
        return Ok((0, file.boxed()));
    }
    let contents = partial.contents().map_err(|error| Failure::local(target, "write beside it", &error))?;
    let (length, root, tag) = (file.info().length, file.info().tags.root, file.info().tags.native());
    let kept = same_until(client, &session.pool, contents, path, root).await?.unwrap_or(0).min(length);
    if kept == 0 {
        return Ok((0, file.boxed()));
    }
    session.out.bar().inc(kept);
    session.out.progress().found(kept);
    if kept == length {
        return Ok((kept, stream::empty().boxed()));
    }
    let condition = Condition { if_match: Some(ETagCondition::OneOf(vec![tag])), ..Condition::default() };
    let rest = client.get(path, GetOptions { range: GetRange::From(kept), condition, ..GetOptions::default() }).await;
    match rest.and_then(|outcome| outcome.into_file()) {
        Ok(rest) => Ok((kept, rest.boxed())),
        // Replaced meanwhile: the version that was opened can still be read, from its beginning.
        Err(error) if error.kind() == ErrorKind::Conflict => Ok((0, file.boxed())),
        Err(error) => Err(error.into()),
    }
}

/// The rest of the body from the chunkservers, or through the HTTP API where that is the way or the chunkservers cannot be reached.
async fn either_way(
    session: &CommandContext,
    client: &Client,
    from: &Remote,
    (info, kept): (&FileInfo, u64),
    rest: BoxStream<'static, Result<Bytes, GetError>>,
) -> Result<BoxStream<'static, Result<Bytes, Failure>>, Failure> {
    if kept == info.length {
        return Ok(stream::empty().boxed());
    }
    let mut rest = rest.peekable();
    let mut relay = session.route(from, client).await?;
    if relay.is_none()
        && let Some(Err(error @ GetError::ChunkUnreadable { .. })) = Pin::new(&mut rest).peek().await
        && error.kind() == ErrorKind::Unavailable
    {
        relay = session.fall_back(from).await?;
    }
    let Some(relay) = relay else { return Ok(rest.map_err(Failure::from).boxed()) };
    let path = from.file()?;
    let turn = session.jobs.admit_to_gateway().await;
    let body = relay.get(client, &path, kept..info.length, &info.tags.native()).await.at(from)?;
    // The turn lasts as long as the body.
    let body = body.inspect(move |_| {
        let _held = &turn;
    });
    let body = body.boxed();
    Ok(verified(client.clone(), path, (info.tags.root, info.length, kept), body))
}
