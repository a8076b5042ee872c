//! `sync`: makes one tree like another. Bytes are compared by root, so what is the same already is neither sent nor fetched, unless it is
//! damaged in the destination.
//!
//! What is missing or differs is transferred in a first pass. With `--delete` a second pass lists both sides once more and removes what
//! only the destination has, except below unreadable parts of the source, which look as if they were deleted. It is skipped if the network,
//! damage or a lack of space blocked a transfer, such as the new name of a file whose old one would be removed. A third pass transfers files
//! for which directories had to make way, and the reverse.

mod attributes;
mod damage;
mod delete;
mod unchanged;

use super::copy_file::{CopyEndpoints, copy};
use super::get;
use super::put;
use super::reading::{current, read};
use super::records::{ActionRecord, address};
use super::store_args::StoreArgs;
use super::switched;
use super::trees::{CompareOptions, Tree};
use crate::address::Remote;
use crate::compare::{LocalFile, is_same};
use crate::context::{CommandContext, DryRun};
use crate::download_paths::{DownloadPath, relative_path};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::file_state::FileState;
use crate::hash_cache::{self, HashCache};
use crate::merge::{self, FileLocation, Pair, TreeEntry, TreeFile, pairs};
use crate::mounts::Mounts;
use crate::plaintext_checksum::PlaintextCheck;
use crate::profile::variable;
use crate::spelling;
use crate::transfer::{ItemOutcome, Tally, each_file};
use crate::units::{MODE, MTIME};
use crate::walk::Links;
use attributes::Synced;
use cairn_client::Client;
use cairn_common::manifest::Root;
use cairn_common::name::FilePath;
use cairn_common::seam::{Clock as _, SystemClock};
use clap::Args;
use futures::future::{self, Either};
use futures::stream::{StreamExt as _, TryStreamExt as _};
use std::ffi::OsString;
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

/// Arguments of `sync`.
#[derive(Args, Debug)]
pub(crate) struct SyncArgs {
    /// Source directory or address; a trailing slash makes no difference
    #[arg(value_name = "SOURCE")]
    source: OsString,
    /// Destination directory or address
    #[arg(value_name = "DESTINATION")]
    destination: OsString,
    /// Remove files that exist only in the destination
    #[arg(long)]
    delete: bool,
    /// Confirm removing everything if the source has no files
    #[arg(long, requires = "delete")]
    yes: bool,
    /// In an upload, read every file, also those that have not changed since the last sync; not with --size-only
    #[arg(long, conflicts_with = "size_only")]
    rehash: bool,
    #[command(flatten)]
    compared: CompareOptions,
    #[command(flatten)]
    dry: DryRun,
}

/// A sync that is under way.
struct SyncRun<'a> {
    session: &'a CommandContext,
    source: Tree,
    destination: Tree,
    size_only: bool,
    /// Of a local source.
    cache: Option<Arc<HashCache>>,
    /// As they were when it began, if the source is local.
    mounts: Arc<Mounts>,
    /// Whether what is in the way of a file is removed before a later pass.
    makes_way: bool,
}

/// Runs `sync`.
pub(crate) async fn run(session: &CommandContext, args: SyncArgs) -> Result<Tally, Failure> {
    let source = Tree::open(session, &args.source).await?;
    let filter = source.rooted(args.compared.filter.build(session)?);
    // Before the cluster is asked, which may take a while.
    let mounts = Arc::new(match (source.clone(), filter.clone()) {
        (Tree::Local(root), filter) => session.pool.run(move || Mounts::of(&root, &filter)).await,
        (Tree::Remote(..), _) => Mounts::default(),
    });
    let destination = Tree::open(session, &args.destination).await?;
    check(&source, &destination)?;
    if let Tree::Remote(remote, client) = &destination {
        client.bucket(&remote.bucket).await.at(remote)?;
    }
    match &source {
        Tree::Remote(remote, client) if args.delete => switched::refuse_as_source(client, remote).await?,
        Tree::Remote(remote, client) => switched::note(session, client, remote).await?,
        Tree::Local(_) => mounts.warning().filter(|_| args.delete).iter().for_each(|text| session.out.note(text)),
    }
    if !args.delete {
        source.must_be_there().await?;
    }
    session.out.start_progress();
    let cache = match (&source, &destination) {
        (Tree::Local(from), Tree::Remote(to, _)) if !args.compared.size_only => {
            open_cache(session, from, to, args.rehash).await
        }
        // A download reads what is on the disk, so that it replaces files that have rotted there.
        _ => None,
    };
    let filter = destination.rooted(filter);
    let links = args.compared.links;
    let wanted = |metadata: &[&str]| {
        let wanted = source.files_with_metadata(session, links, &filter, metadata);
        if let Tree::Local(_) = &destination { merge::on_disk(wanted) } else { wanted }
    };
    // What is written to or removed from is never found through a link.
    let both = |metadata: &[&str]| {
        pairs(wanted(metadata), destination.files_with_metadata(session, Links::Skip, &filter, metadata))
    };
    let sync = SyncRun {
        session,
        source: source.clone(),
        destination: destination.clone(),
        size_only: args.compared.size_only,
        cache,
        mounts,
        makes_way: args.delete && !session.dry_run,
    };
    let is_copy = matches!((&source, &destination), (Tree::Remote(..), Tree::Remote(..)));
    let compared: &[&str] = if is_copy || sync.size_only { &[] } else { &[MODE, MTIME] };
    // What only the destination has is no item of this pass.
    let items = both(compared).filter(|pair| future::ready(!matches!(pair, Ok(Pair::Right(_)))));
    let items = damage::heed(items.boxed(), &source, &destination);
    let items = unchanged::sift(items, session.pool.clone(), sync.size_only, sync.cache.clone());
    let bring = |pair: Option<Pair>| match pair {
        // Boxed: it is large, and most files do without it.
        Some(pair) => Either::Left(Box::pin(sync.bring(pair))),
        None => Either::Right(future::ok(ItemOutcome::Skipped)),
    };
    let tally = each_file(session, items, |pair| pair.as_ref().map_or(Some(0), length_of), bring).await;
    sync.save_cache().await;
    let mut tally = tally?;
    // Also after other failures, whose advice is to repeat the command.
    if let Err(failure) = sync.mounts.check_source(&session.pool, Vec::new()).await {
        return tally.give_up(session, failure.at(Path::new(&args.source).display()));
    }
    if !args.delete {
        return Ok(tally);
    }
    if tally.has_met_damage() {
        session.out.note(
            "a file is damaged, so nothing was removed. Its only sound copy may be among the files that cairn diff finds only in \
             the destination: save those. Then upload a sound copy to the source, or --exclude the damaged file",
        );
        return Ok(tally);
    }
    if tally.is_worth_repeating() {
        session.out.note("not everything was brought, so nothing was removed; repeat the command");
        return Ok(tally);
    }
    let is_file = |seen| future::ready(matches!(seen, Ok(TreeEntry::File(side)) if !side.is_mark()));
    let may_remove = args.yes || source.files(session, links, &filter).any(is_file).await;
    let listed = match &destination {
        // No download is left to be resumed. The name of one does not show whether a filter takes its file.
        Tree::Local(root) if may_remove && tally.failed == 0 && filter.is_empty() => {
            let present = merge::local_with_partials(root.clone(), Links::Skip, filter.clone(), session.pool.clone());
            pairs(wanted(&[]), present)
        }
        _ => both(&[]),
    };
    let removed = match delete::run(session, listed, (&source, &destination), &sync.mounts, may_remove).await {
        Ok(removed) => removed,
        Err(failure) => return tally.give_up(session, failure),
    };
    if removed.done > 0 && !session.dry_run {
        spelling::forget().await;
    }
    // A file system that respells names, as HFS+ does, lists a new file as one that the source lacks.
    let is_suspect = matches!(destination, Tree::Local(_)) && tally.done > 0 && tally.failed == 0 && removed.done > 0;
    let later = tally.later > 0 || (is_suspect && !session.dry_run);
    tally.add(removed);
    if !args.yes {
        source.must_be_there().await?;
    }
    if later {
        let sync = SyncRun { makes_way: false, ..sync };
        let items = both(&[]).filter(|pair| future::ready(matches!(pair, Err(_) | Ok(Pair::Left(_)))));
        tally.add(each_file(session, items, length_of, |pair| sync.bring(pair)).await?);
    }
    Ok(tally)
}

/// The hash cache of an upload, if one can be kept. With `rehash` it begins empty.
async fn open_cache(session: &CommandContext, from: &Path, to: &Remote, rehash: bool) -> Option<Arc<HashCache>> {
    let (from, to) = (from.to_owned(), to.with_key(to.prefix()).to_string());
    let now = UNIX_EPOCH + Duration::from_millis(SystemClock::new().wall_ms());
    let open = if rehash { HashCache::empty } else { HashCache::open };
    let opened = move || hash_cache::path_for(&from, &to, variable).map(|path| Arc::new(open(path, now)));
    session.pool.run(opened).await.inspect_err(|why| tracing::info!("no hash cache: {why}")).ok()
}

/// Bytes that bringing a pair may move or compare.
fn length_of(pair: &Pair) -> Option<u64> {
    match pair {
        Pair::Left(source) | Pair::Both(source, _) => Some(source.length),
        Pair::Right(_) | Pair::Skipped(..) | Pair::Unread(..) => Some(0),
    }
}

/// Refuses what makes no sense before anything is done.
fn check(source: &Tree, destination: &Tree) -> Result<(), Failure> {
    match (source, destination) {
        (Tree::Local(one), Tree::Local(_)) => {
            let failure = Failure::new(Exit::Usage, "both sides are local").at(one.display());
            Err(failure.advise("write the one in Cairn as cairn://bucket/prefix"))
        }
        (Tree::Local(path), _) => {
            let metadata = std::fs::metadata(path).map_err(|error| Failure::local(path, "look at it", &error))?;
            if metadata.is_dir() {
                return Ok(());
            }
            Err(Failure::new(Exit::Usage, "it is not a directory").at(path.display()).advise("for one file: cairn put"))
        }
        (Tree::Remote(from, _), Tree::Remote(to, _)) => {
            let same_bucket = from.profile == to.profile && from.bucket == to.bucket;
            let (one, other) = (from.prefix(), to.prefix());
            if same_bucket && (one.starts_with(&other) || other.starts_with(&one)) {
                return Err(Failure::new(Exit::Usage, format!("one side is inside the other: {from}")).at(to));
            }
            Ok(())
        }
        (Tree::Remote(..), Tree::Local(path)) if path.exists() && !path.is_dir() => {
            Err(Failure::new(Exit::Usage, "it is not a directory").at(path.display()).advise("for one file: cairn get"))
        }
        (Tree::Remote(..), Tree::Local(_)) => Ok(()),
    }
}

impl SyncRun<'_> {
    /// A failure costs the next sync some reads, and is no failure of this one.
    async fn save_cache(&self) {
        if let Some(cache) = self.cache.clone().filter(|_| !self.session.dry_run)
            && let Err(error) = self.session.pool.run(move || cache.save()).await
        {
            tracing::info!(%error, "cannot save the hash cache");
        }
    }

    /// Brings the destination's file to what the source has.
    async fn bring(&self, pair: Pair) -> Result<ItemOutcome, Failure> {
        match pair {
            Pair::Skipped(path, why) => {
                self.session.out.note(&format!("skipped {}: {why}", path.display()));
                Ok(ItemOutcome::Skipped)
            }
            Pair::Unread(_, failure) => Err(failure),
            Pair::Right(_) => Ok(ItemOutcome::Skipped),
            Pair::Left(side) => {
                self.must_be_mounted(&side).await?;
                self.transfer(side).await
            }
            Pair::Both(one, other) => match Box::pin(self.same_if_mounted(&one, &other)).await? {
                true => match self.sync_attributes(&one, &other).await? {
                    Synced::Same => Ok(ItemOutcome::Skipped),
                    Synced::Changed => {
                        let record =
                            ActionRecord::from("touch", self.source.shown(&one), self.destination.shown(&other), None);
                        record.print(self.session).map(|()| ItemOutcome::Done(0))
                    }
                    Synced::NeedsUpload => self.transfer(one).await,
                },
                false => {
                    let outcome = self.transfer(one.clone()).await?;
                    if let FileLocation::Local(_) = other.place {
                        // A download keeps the mode of the file that it replaces.
                        self.sync_attributes(&one, &other).await?;
                    }
                    Ok(outcome)
                }
            },
        }
    }

    /// Brings mode and time to a file of the destination that has the right bytes.
    async fn sync_attributes(&self, from: &TreeFile, to: &TreeFile) -> Result<Synced, Failure> {
        match ((&self.source, &from.place), (&self.destination, &to.place)) {
            _ if self.size_only || from.is_mark() => Ok(Synced::Same),
            ((_, FileLocation::Local(local)), (Tree::Remote(_, client), FileLocation::Remote(stored, _))) => {
                attributes::upload(client, local, (stored, to.stored)).await.at(local.display())
            }
            ((Tree::Remote(_, client), FileLocation::Remote(stored, _)), (_, FileLocation::Local(local))) => {
                attributes::download(client, (stored, from.stored), local).await.at(local.display())
            }
            _ => Ok(Synced::Same),
        }
    }

    /// A comparison may take long, so the mounts are checked after it.
    async fn same_if_mounted(&self, one: &TreeFile, other: &TreeFile) -> Result<bool, Failure> {
        let same = self.same(one, other).await;
        self.must_be_mounted(one).await.and(same)
    }

    async fn same(&self, one: &TreeFile, other: &TreeFile) -> Result<bool, Failure> {
        if one.length != other.length || one.length == 0 {
            return Ok(one.length == other.length);
        }
        let stored = |tree: &Tree| match tree {
            Tree::Remote(_, client) => Some(client.clone()),
            Tree::Local(_) => None,
        };
        match (&one.place, &other.place) {
            (FileLocation::Remote(from, one), FileLocation::Remote(to, other)) => {
                Ok(self.size_only || one.root == other.root || self.is_encrypted_from(from, to, other.root).await?)
            }
            _ if self.size_only => Ok(true),
            (FileLocation::Local(local), FileLocation::Remote(path, tags))
            | (FileLocation::Remote(path, tags), FileLocation::Local(local)) => {
                let client = stored(&self.source).or(stored(&self.destination)).ok_or_else(both_local)?;
                match self.has_stored_bytes(&client, local, path, (one.length, tags.root)).await {
                    // A key for backups may list and write, and learns no more than the root. What that does not show to be the same is sent.
                    Err(failure) if failure.exit == Exit::Denied && matches!(self.source, Tree::Local(_)) => Ok(false),
                    same => same,
                }
            }
            (FileLocation::Local(_), FileLocation::Local(_)) => Err(both_local()),
        }
    }

    /// [`is_same`], whose answer the hash cache keeps.
    async fn has_stored_bytes(
        &self,
        client: &Client,
        local: &Path,
        stored: &FilePath,
        (length, root): (u64, Root),
    ) -> Result<bool, Failure> {
        let (pool, cache) = (&self.session.pool, self.cache.as_deref());
        let file = LocalFile::open(pool, local).await?;
        if cache.is_some_and(|cache| cache.confirms(local, &FileState::of(&file.before), root)) {
            return Ok(true);
        }
        let is_same = is_same(client, pool, &file, stored, (length, root)).await?;
        if let Some(cache) = cache.filter(|_| is_same) {
            cache.record(local, &file.before, root);
        }
        Ok(is_same)
    }

    /// Whether the destination's file with this root is encrypted, and has the plain bytes of the source's. Those are read. `false` also if the key may not
    /// read the destination.
    async fn is_encrypted_from(&self, from: &FilePath, to: &FilePath, root: Root) -> Result<bool, Failure> {
        let (Tree::Remote(source, client), Tree::Remote(_, target)) = (&self.source, &self.destination) else {
            return Err(both_local());
        };
        let mut sum = match PlaintextCheck::of(target, to, root).await {
            Ok(PlaintextCheck::Sum(sum)) => sum,
            Err(failure) if failure.exit != Exit::Denied => return Err(failure),
            Ok(_) | Err(_) => return Ok(false),
        };
        let _turn = self.session.jobs.admit_to_gateway().await;
        let (_, mut body) = read(self.session, client, source.profile.as_deref(), from).await?;
        while let Some(piece) = body.try_next().await? {
            self.session.pace.flow(piece.len()).await;
            sum.write_all(&piece).map_err(|error| Failure::new(Exit::Other, error.to_string()))?;
        }
        Ok(sum.matches())
    }

    /// A file that was removed at the source after the listing is no failure.
    async fn transfer(&self, side: TreeFile) -> Result<ItemOutcome, Failure> {
        match self.transfer_listed(&side).await {
            Err(failure) if failure.exit == Exit::NotFound && self.is_gone(&side).await => {
                self.must_be_mounted(&side).await?;
                self.session.out.note(&format!("skipped {}: it was removed meanwhile", self.source.shown(&side)));
                Ok(ItemOutcome::Skipped)
            }
            outcome => outcome,
        }
    }

    /// Fails if the file system of a local file was unmounted. What has its name now lay beneath the mount point, and is not to be stored.
    async fn must_be_mounted(&self, side: &TreeFile) -> Result<(), Failure> {
        let FileLocation::Local(path) = &side.place else { return Ok(()) };
        self.mounts.check_file(&self.session.pool, path).await.at(path.display())
    }

    async fn is_gone(&self, side: &TreeFile) -> bool {
        match (&self.source, &side.place) {
            (Tree::Remote(_, client), FileLocation::Remote(path, _)) => {
                current(client, path).await.is_err_and(|failure| failure.exit == Exit::NotFound)
            }
            // If the whole source is gone, its disk may be.
            (Tree::Local(root), FileLocation::Local(path)) => root.exists() && matches!(path.try_exists(), Ok(false)),
            _ => false,
        }
    }

    async fn transfer_listed(&self, side: &TreeFile) -> Result<ItemOutcome, Failure> {
        self.session.out.bar().inc_length(side.length);
        match (&self.destination, &side.place) {
            (Tree::Remote(root, client), FileLocation::Local(path)) => {
                let to = root.with_key(format!("{}{}", root.prefix(), side.name));
                let sent =
                    put::from_file(self.session, &StoreArgs::default(), client, path, to, self.cache.as_deref()).await;
                sent.at(path.display())
            }
            (Tree::Local(root), FileLocation::Remote(path, _)) => self.fetch(root, path.key.as_str(), side).await,
            (Tree::Remote(root, target), FileLocation::Remote(from, _)) => {
                Box::pin(self.copy(root, target, from, side)).await
            }
            (Tree::Local(_), FileLocation::Local(_)) => Err(both_local()),
        }
    }

    async fn fetch(&self, root: &Path, key: &str, side: &TreeFile) -> Result<ItemOutcome, Failure> {
        let Tree::Remote(source, client) = &self.source else { return Err(both_local()) };
        let from = source.with_key(key);
        // Some tools mark a directory by an empty key that ends with a slash.
        let (name, is_folder) = match side.name.strip_suffix('/').filter(|_| side.length == 0) {
            Some(folder) => (folder, true),
            None => (side.name.as_str(), false),
        };
        let relative = relative_path(name).map_err(|error| error.at(&from))?;
        if self.makes_way {
            let (root, relative) = (root.to_owned(), relative.clone());
            if self.session.pool.run(move || is_blocked(&root, &relative, is_folder)).await {
                return Ok(ItemOutcome::Later);
            }
        }
        let place = DownloadPath { root: root.to_owned(), relative, is_folder };
        get::one(self.session, get::DownloadItem { client: client.clone(), from, place, is_in_total: true }).await
    }

    async fn copy(
        &self,
        root: &Remote,
        target: &Client,
        from: &FilePath,
        side: &TreeFile,
    ) -> Result<ItemOutcome, Failure> {
        let Tree::Remote(source, client) = &self.source else { return Err(both_local()) };
        let to = root.file_at(&format!("{}{}", root.prefix(), side.name))?;
        let shown = address(source.profile.as_deref(), from);
        let record = ActionRecord::from("cp", &shown, address(root.profile.as_deref(), &to), Some(side.length));
        let profiles = (source.profile.clone(), root.profile.clone());
        let way =
            CopyEndpoints { source: client.clone(), target: target.clone(), profiles, only_new: false, replaces: None };
        let copied = copy(self.session, &way, from, &to).await.at(&shown)?;
        copied.tell(self.session, record)
    }
}

/// Whether a file is where a directory must be, or the reverse, or either has another spelling. An empty directory also waits for one of its name that is not empty: that is
/// removed with its last file.
fn is_blocked(root: &Path, relative: &Path, is_folder: bool) -> bool {
    let at = |relative: &Path| std::fs::symlink_metadata(root.join(relative));
    let mut above = relative.ancestors().skip(1).filter(|folder| !folder.as_os_str().is_empty());
    at(relative).is_ok_and(|found| is_folder || found.is_dir())
        || above.any(|folder| at(folder).is_ok_and(|found| found.is_file()))
        || relative.ancestors().any(|part| part.file_name().is_some() && spelling::is_other_spelling(&root.join(part)))
}

/// Refused at the start; nothing leads here.
fn both_local() -> Failure {
    Failure::new(Exit::Other, "both sides are local")
}
