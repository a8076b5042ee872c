//! `put`: local files into a bucket, streamed directly to the chunkservers.

use super::outgoing::{Source, UploadItem};
use super::put_stream;
use super::records::ActionRecord;
use super::store_args::StoreArgs;
use super::via_gateway;
use crate::address::{Address, Remote};
use crate::change_guard::{ChangeGuard, PrefixGuard};
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::filter::FilterArgs;
use crate::gateway_client::NewFile;
use crate::hash_cache::HashCache;
use crate::local::Upload;
use crate::route::must_encrypt;
use crate::targets::refuse_shared_names;
use crate::tell;
use crate::transfer::{ItemOutcome, Tally, each_file};
use crate::units::printable;
use crate::walk::Links;
use bytes::Bytes;
use cairn_client::{Client, Progress, PutError, PutOptions};
use cairn_common::error::ErrorKind;
use cairn_common::file::{Condition, ETagCondition};
use clap::Args;
use futures::stream::{self, StreamExt as _};
use std::ffi::OsString;
use std::fs::{File, Metadata};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::io::AsyncReadExt as _;

/// Arguments of `put`.
#[derive(Args, Debug)]
#[command(override_usage = "cairn put [OPTIONS] SOURCE… DESTINATION")]
pub(crate) struct PutArgs {
    /// Local files, directories, pipes or devices, or - for standard input; then the destination
    #[arg(required = true, num_args = 2.., value_name = "PATH")]
    paths: Vec<OsString>,
    /// Include directories and everything below them
    #[arg(short, long)]
    recursive: bool,
    /// How to treat symbolic links inside directories
    #[arg(long, value_enum, default_value_t)]
    links: Links,
    #[command(flatten)]
    store: StoreArgs,
    #[command(flatten)]
    filter: FilterArgs,
    #[command(flatten)]
    dry: DryRun,
}

/// Arguments of `pipe`: those of `put` that a stream can have.
#[derive(Args, Debug)]
pub(crate) struct PipeArgs {
    /// The destination
    #[arg(value_name = "ADDRESS")]
    address: OsString,
    #[command(flatten)]
    store: StoreArgs,
    #[command(flatten)]
    dry: DryRun,
}

impl From<PipeArgs> for PutArgs {
    fn from(args: PipeArgs) -> PutArgs {
        let PipeArgs { address, store, dry } = args;
        let paths = vec![OsString::from("-"), address];
        let (recursive, links, filter) = (false, Links::default(), FilterArgs::default());
        PutArgs { paths, recursive, links, store, filter, dry }
    }
}

/// Runs `put`.
pub(crate) async fn run(session: &CommandContext, mut args: PutArgs) -> Result<Tally, Failure> {
    let destination = args.paths.pop().unwrap_or_default();
    let destination = Address::parse(&destination)?.into_remote("write the destination as cairn://bucket/key")?;
    if args.paths.len() > 1 && !destination.slash && !destination.is_bucket() {
        let failure = Failure::new(Exit::Usage, "several sources need a destination to go into").at(&destination);
        return Err(failure.advise(format!("end it with a slash: {destination}/")));
    }
    let client = session.clients.of(&destination).await?;
    client.bucket(&destination.bucket).await.at(&destination)?;
    let filter = args.filter.build(session)?;
    let sources: Vec<_> = args.paths.iter().map(|source| Source::new(args.recursive, &destination, source)).collect();
    let targets = sources.iter().flatten().map(|source| source.targets(session, args.links, &filter, &destination));
    refuse_shared_names(targets.collect()).await?;
    session.out.start_progress();
    let items = stream::iter(sources)
        .map(|source| match source {
            Ok(source) => source.items(session, args.links, &filter),
            Err(failure) => stream::iter([Err(failure)]).boxed(),
        })
        .flatten();
    let (sending, client, destination) = (&args.store, &client, &destination);
    each_file(session, items, UploadItem::length, |item| async move {
        match item {
            UploadItem::Skip(path, why) => {
                session.out.note(&format!("skipped {}: {why}", path.display()));
                Ok(ItemOutcome::Skipped)
            }
            UploadItem::Stream { path, key } => {
                put_stream::store(session, sending, client, path.as_deref(), destination.with_key(key)).await
            }
            UploadItem::File { path, key, .. } => {
                let to = destination.with_key(key);
                from_file(session, sending, client, &path, to, None).await.at(path.display())
            }
        }
    })
    .await
}

/// Reports progress, and counts the bytes not sent because they existed.
pub(super) struct Sent {
    all: crate::progress::TransferProgress,
    found: AtomicU64,
}

impl Sent {
    /// Bytes that were not sent.
    pub(super) fn found(&self) -> u64 {
        self.found.load(Ordering::Relaxed)
    }
}

impl Progress for Sent {
    fn advanced(&self, bytes: u64) {
        self.all.bar().inc(bytes);
    }

    fn found(&self, bytes: u64) {
        self.found.fetch_add(bytes, Ordering::Relaxed);
        self.all.found(bytes);
    }
}

/// How a file is stored at `to`; `local`: the one that it comes from.
pub(super) fn options(
    session: &CommandContext,
    sending: &StoreArgs,
    to: &Remote,
    local: Option<&Metadata>,
) -> (PutOptions, Arc<Sent>) {
    let condition = match sending.no_clobber {
        true => Condition { if_none_match: Some(ETagCondition::Any), ..Condition::default() },
        false => Condition::default(),
    };
    let attributes = sending.attributes(&to.key, local);
    let sent = Arc::new(Sent { all: session.out.progress().clone(), found: AtomicU64::new(0) });
    let progress: Arc<dyn Progress> = Arc::<Sent>::clone(&sent);
    (PutOptions { attributes, condition, progress: Some(progress), ..PutOptions::default() }, sent)
}

/// Stores a directory marker: an empty file whose key ends with a slash.
async fn mark_folder(
    session: &CommandContext,
    sending: &StoreArgs,
    client: &Client,
    path: &Path,
    to: Remote,
) -> Result<ItemOutcome, Failure> {
    let record = ActionRecord::from("put", path.display(), &to, Some(0));
    let metadata = std::fs::metadata(path).map_err(|error| Failure::local(path, "look at it", &error))?;
    let (options, _) = options(session, sending, &to, Some(&metadata));
    if session.dry_run {
        session.would_store(client, (to.profile.as_deref(), &to.file()?), options).await?;
        record.print(session)?;
        return Ok(ItemOutcome::Done(0));
    }
    let record = match client.put(&to.file()?, tokio::io::empty(), options).await {
        Err(error) if must_encrypt(&error) => {
            let Some(relay) = session.through_gateway(to.profile.as_deref()).await? else { return Err(error.into()) };
            let _turn = session.jobs.admit_to_gateway().await;
            let (attributes, only_new) = (sending.attributes(&to.key, Some(&metadata)), sending.no_clobber);
            let receipt = relay
                .put(&NewFile { path: to.file()?, attributes, system: Default::default(), only_new }, Bytes::new())
                .await?;
            record.stored(0, receipt)
        }
        committed => record.committed(&committed?),
    };
    record.print(session)?;
    Ok(ItemOutcome::Done(0))
}

/// Stores one file or directory marker. `cache` learns the root of a file that goes directly to the cluster.
pub(super) async fn from_file(
    session: &CommandContext,
    sending: &StoreArgs,
    client: &Client,
    path: &Path,
    to: Remote,
    cache: Option<&HashCache>,
) -> Result<ItemOutcome, Failure> {
    let bucket = to.bucket.clone();
    let sent = send(session, sending, client, path, to, cache).await;
    // It is shown with the path of the file, which does not say whose quota is used up.
    sent.map_err(|failure| failure.of_bucket(&bucket))
}

fn has_grown(path: &Path, length: u64) -> bool {
    std::fs::metadata(path).is_ok_and(|now| now.len() > length)
}

/// Stores the bytes that a file has now, while more are appended. It is read twice, so only files that were seen to grow come here.
async fn growing(
    session: &CommandContext,
    sending: &StoreArgs,
    client: &Client,
    (path, to): (&Path, &Remote),
    record: ActionRecord,
) -> Result<ItemOutcome, Failure> {
    let local = |error: io::Error| Failure::local(path, "read it", &error);
    let file = File::open(path).map_err(local)?;
    let (metadata, guard) = (file.metadata().map_err(local)?, PrefixGuard::new(file.try_clone().map_err(local)?));
    let (options, sent) = options(session, sending, to, Some(&metadata));
    let options = PutOptions { length: Some(metadata.len()), inspector: Some(Box::new(guard)), ..options };
    let body = tokio::fs::File::from_std(file).take(metadata.len());
    let committed = client.put(&to.file()?, session.pace.source(body), options).await?;
    // Also with --quiet and --json: it may be a dump that is not finished.
    let shown = printable(&path.display().to_string());
    tell!("warning: {shown} grows; only its first {} bytes are stored", committed.length);
    ActionRecord { found: Some(sent.found()), ..record }.committed(&committed).print(session)?;
    Ok(ItemOutcome::Done(committed.length))
}

/// What few files need is boxed: the state of this future is moved several times for each.
async fn send(
    session: &CommandContext,
    sending: &StoreArgs,
    client: &Client,
    path: &Path,
    to: Remote,
    cache: Option<&HashCache>,
) -> Result<ItemOutcome, Failure> {
    if to.slash {
        return Box::pin(mark_folder(session, sending, client, path, to)).await;
    }
    let file = to.file()?;
    let local = |error: &io::Error| Failure::local(path, "read it", error);
    let relay = if session.dry_run { None } else { session.route(&to, client).await? };
    let reads = !session.dry_run && relay.is_none();
    let opened = session.small.uploads.run(Upload { path: path.to_owned(), reads, pool: session.pool.clone() });
    let (metadata, body) = opened.await.map_err(|error| local(&error))?;
    let record = ActionRecord::from("put", path.display(), &to, Some(metadata.len()));
    if session.dry_run {
        let (options, _) = options(session, sending, &to, Some(&metadata));
        let options = PutOptions { length: Some(metadata.len()), ..options };
        session.would_store(client, (to.profile.as_deref(), &file), options).await?;
        record.print(session)?;
        return Ok(ItemOutcome::Done(metadata.len()));
    }
    if let Some(relay) = relay {
        return Box::pin(via_gateway::put(session, (&relay, client), sending, (path, &to), record)).await;
    }
    let (mut options, sent) = options(session, sending, &to, Some(&metadata));
    // Some kernel files say 0 and have more.
    options.length = Some(metadata.len()).filter(|length| *length > 0);
    let length = metadata.len();
    options.inspector = Some(Box::new(ChangeGuard { path: path.to_owned(), before: metadata.clone() }));
    let committed = match client.put(&file, session.pace.source(body), options).await {
        Err(PutError::Length { .. } | PutError::Refused(_)) if has_grown(path, length) => {
            return Box::pin(growing(session, sending, client, (path, &to), record)).await;
        }
        Err(PutError::Source(error)) => return Err(local(&error)),
        Err(error @ PutError::ShortOfQuorum { .. }) if error.kind() == ErrorKind::Unavailable => {
            let Some(relay) = session.fall_back(&to).await? else { return Err(error.into()) };
            return Box::pin(via_gateway::put(session, (&relay, client), sending, (path, &to), record)).await;
        }
        Err(error) if must_encrypt(&error) => {
            let Some(relay) = session.through_gateway(to.profile.as_deref()).await? else { return Err(error.into()) };
            return Box::pin(via_gateway::put(session, (&relay, client), sending, (path, &to), record)).await;
        }
        committed => committed?,
    };
    if let Some(cache) = cache {
        cache.record(path, &metadata, committed.tags.root);
    }
    let record = ActionRecord { found: Some(sent.found()), ..record };
    record.committed(&committed).print(session)?;
    Ok(ItemOutcome::Done(committed.length))
}
