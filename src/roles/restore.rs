//! `cairn master restore`: a master made from a backup, when all masters are lost.

use super::added_disks;
use super::backup_finder::BackupFinder;
use super::backup_sources::Source;
use super::cluster::{self, parse_key, write_key};
use super::hanging_disks;
use super::identity::{DataFolder, Identity};
use super::modes;
use super::restore_journal::Journals;
use super::restore_plan::{Plan, next_steps};
use anyhow::{Context as _, bail, ensure};
use cairn_chunkserver::store::volume::{VolumeIdentity, identity_of};
use cairn_cli::tell;
use cairn_client::settings::parse_key as parse_access_key;
use cairn_common::auth::ClusterKey;
use cairn_common::backup::BackupReader;
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::membership::{Membership, check_name};
use cairn_common::seam::{
    Clock as _, Disk as _, HttpTransport, OpenMode, RealDisk, SystemClock, TlsTrust, Transport, seeded_bug,
};
use cairn_master::{
    Replay, RestoreError, RestoredMaster, has_key_share, has_state, keys_from_shares, rehearse, restore,
};
use clap::Parser;
use futures::future::join_all;
use std::fs::DirBuilder;
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::runtime::Runtime;

/// Arguments of `cairn master restore`.
#[derive(Parser, Debug)]
#[command(
    name = "cairn master restore",
    about = "Makes a master from a backup, when all masters are lost. Never while one of them may come back"
)]
pub(super) struct RestoreArgs {
    /// A file from `cairn admin backup` [default: the newest automatic backup on the disks and chunkservers]
    file: Option<PathBuf>,
    /// A disk of this node, which is only read; may be repeated [default: those in the data directory]
    #[arg(long, value_name = "DIR")]
    disk: Vec<PathBuf>,
    /// Base URLs of the other nodes that have disks. They must run, and may be waiting for masters
    #[arg(long, value_name = "URL", value_delimiter = ',', conflicts_with = "file")]
    from_chunkservers: Vec<String>,
    /// The file cluster.key of any master: automatic backups are encrypted with it. Two disks of a single server with a code give it too [default: that in the data directory]
    #[arg(long, value_name = "FILE")]
    cluster_key: Option<PathBuf>,
    /// Use this automatic backup alone, instead of the newest and the log since
    #[arg(long, conflicts_with = "file")]
    stamp: Option<u64>,
    /// Go on although the journal of a single server is missing, or cannot be applied to its end. Its last writes are then lost for good
    #[arg(long)]
    without_journal: bool,
    /// Read and check the backup, say what would be restored, and restore nothing
    #[arg(long)]
    dry_run: bool,
    /// CA certificates (PEM) to verify the chunkservers' certificates [default: those of the system]
    #[arg(long, env = "CAIRN_CA_FILE", value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Data directory of the new master: empty, or that of a node that lost its master subdirectory
    #[arg(long, env = "CAIRN_DATA", value_name = "DIR")]
    data: PathBuf,
    /// Name of this node, if it joins as a new node [default: the host's]
    #[arg(long, env = "CAIRN_NAME")]
    name: Option<String>,
    /// Take the identity of this node of the cluster, whose data directory is lost [default: the node whose disks are here]
    #[arg(long, value_name = "NAME", conflicts_with = "name")]
    as_node: Option<String>,
}

/// Says what it is about to do, restores the state, then gives the directory its identity: without one it is not started as this cluster's.
pub(super) fn run(args: RestoreArgs) -> anyhow::Result<()> {
    let say = |warning| tell!("cairn: {warning}");
    hanging_disks::watch([&args.data].into_iter().chain(&args.disk).cloned().collect(), say);
    if args.disk.is_empty() {
        let inside = RealDisk.list(&args.data).unwrap_or_default().into_iter().filter(|name| name.starts_with("disk-"));
        hanging_disks::watch(inside.map(|name| args.data.join(name)).collect(), say);
    }
    let data = DataFolder::open(&RealDisk, &args.data)?;
    let folder = data.file("master");
    let (disks, known) = (disks(&args)?, data.identity(&RealDisk)?);
    if let Some(known) = &known
        && let Some((path, disk)) = disks.iter().find(|(_, disk)| disk.cluster != known.cluster)
    {
        bail!(
            "{data} is of cluster {}, and the disk {} of cluster {}. A node that starts with an empty data directory and without its \
             disks begins a new cluster. To restore that of the disk, move {data} away, and repeat this{}",
            known.cluster,
            path.display(),
            disk.cluster,
            if has_key_share(&RealDisk, path) {
                ""
            } else {
                " with --cluster-key FILE, a copy of the earlier cluster.key"
            },
            data = args.data.display()
        );
    }
    if !args.dry_run && has_state(&RealDisk, &folder)? {
        return Err(RestoreError::NotEmpty(folder.display().to_string()).into());
    }
    let runtime = Runtime::new().context("cannot start the runtime")?;
    let (backup, finder) = open_backup(&args, &data, &disks, &runtime)?;
    let header = &backup.header;
    let of_disks = disks.iter().map(|(path, disk)| (path, disk.cluster));
    for (path, cluster) in known.iter().map(|known| (&args.data, known.cluster)).chain(of_disks) {
        ensure!(
            cluster == header.cluster,
            "{} is of cluster {cluster}, the backup of {}. If this node has begun a new cluster while its data directory and its disks \
             were not mounted, mount them and repeat this. A disk of another cluster is to be left out",
            path.display(),
            header.cluster
        );
    }
    let now_ms = SystemClock::new().wall_ms();
    let journals = Journals::on(&disks, finder.as_ref().map_or(&[header.cluster_key()][..], BackupFinder::keys));
    let journal_end = journals.end;
    let decide = |state: &mut Replay<'_>| {
        if let Some(finder) = finder.as_ref().filter(|_| args.stamp.is_none()) {
            runtime.block_on(finder.replay(state))?;
            journals.replay(state)?;
        }
        let uses_log = finder.is_some() && args.stamp.is_none();
        let log_end = finder.as_ref().and_then(|finder| finder.log_end().max(journal_end));
        let has_journal = uses_log && journal_end.is_some() && log_end <= Some(state.header.stamp);
        let membership = &state.membership()?;
        let (searched, stamps) = &finder.as_ref().map(|it| (it.searched(), it.stamps())).unwrap_or_default();
        let volumes = &Vec::from_iter(disks.iter().map(|(_, disk)| (disk.node, disk.volume)));
        let plan = Plan {
            header: &state.header,
            backup: header.stamp,
            log_end,
            has_journal,
            journal_doubts: if uses_log { &journals.doubts } else { &[] },
            membership,
            now_ms,
            searched,
            volumes,
            stamps,
        };
        let _ = write!(io::stderr(), "{plan}");
        let had_journal = uses_log && disks.iter().any(|(disk, _)| has_key_share(&RealDisk, disk));
        // The next start would remove it.
        if had_journal && !args.without_journal && journal_end.is_none_or(|end| end > state.header.stamp) {
            let (problem, remedy) = match (plan.missing_disks().next(), journal_end) {
                (Some(_), _) => {
                    ("is not whole on the disks that are here", "Mount the others, and name each with --disk")
                }
                (None, None) => ("is empty or unreadable on all disks", "If that can be mended, do so and repeat this"),
                (None, Some(_)) => (
                    "has a gap in every copy",
                    "Starting the node removes it: copy each disk's directory `journal` if you want to keep it",
                ),
            };
            bail!(
                "the master's journal, which has its last writes, {problem}. {remedy}. To go on and lose those writes, give --without-journal"
            );
        }
        choose_master(&args, known.as_ref().map(|known| known.node), &disks, membership)
    };
    if args.dry_run {
        let scratch = Scratch::new(data.file("gathered.state"))?;
        let stamp = rehearse(&scratch.0, &backup, |state| decide(state).map(|_| state.header.stamp))?;
        let _ = writeln!(io::stdout(), "the backup of stamp {} is whole; nothing was restored", stamp.0);
        return Ok(());
    }
    modes::narrow(&args.data);
    let (mut cluster_key, mut stamp) = (header.cluster_key(), header.stamp);
    let restored = restore(&folder, &RealDisk, &backup, now_ms, |state| {
        let master = decide(state)?;
        (cluster_key, stamp) = (state.cluster_key(), state.header.stamp);
        replace_key(&data, &cluster_key)?;
        give_admin_key(&data, state)?;
        let given_out = finder.as_ref().map_or(stamp, |finder| runtime.block_on(finder.newest_stamp()));
        anyhow::Ok((master, given_out.max(journal_end.unwrap_or(stamp))))
    });
    let restored = restored.context("the state was not restored")?;
    cluster::write_joined(&data, &restored.membership)?;
    let identity = Identity::derive(&cluster_key, header.cluster, header.key_generation, restored.node);
    // Those that were added to the lost node while it ran are in none of its settings.
    for (disk, _) in disks.iter().filter(|(_, disk)| !args.disk.is_empty() && disk.node == restored.node) {
        added_disks::remember(&args.data, &std::path::absolute(disk)?)?;
    }
    data.store_identity(&RealDisk, &identity)?;
    let (generation, node) = (restored.membership.generation.0, restored.node);
    let has_others = restored.membership.nodes.values().any(|other| other.id != node && !other.is_restore_marker());
    // It is restored, whether or not anybody reads this.
    let _ = write!(
        io::stdout(),
        "restored generation {generation} of cluster {} as node {} ({node}), from stamp {stamp}\n{}",
        header.cluster,
        restored.name,
        next_steps(has_others)
    );
    Ok(())
}

/// A directory for the state of a dry run, which only its owner can enter. It is removed when this is dropped, or by the next dry run.
struct Scratch(PathBuf);

impl Scratch {
    fn new(path: PathBuf) -> anyhow::Result<Scratch> {
        drop(Scratch(path.clone()));
        DirBuilder::new().mode(0o700).create(&path).with_context(|| format!("cannot create {}", path.display()))?;
        Ok(Scratch(path))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // Mostly it is not there.
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// The disks that were named, or else those in the data directory.
fn disks(args: &RestoreArgs) -> anyhow::Result<Vec<(PathBuf, VolumeIdentity)>> {
    let inside = (1..).map(|number| args.data.join(format!("disk-{number}"))).take_while(|path| path.is_dir());
    let mut found = Vec::new();
    for path in if args.disk.is_empty() { inside.collect() } else { args.disk.clone() } {
        match identity_of(Arc::new(RealDisk), &path) {
            Ok(Some(identity)) => found.push((path, identity)),
            Ok(None) if args.disk.is_empty() => {}
            Ok(None) => bail!(
                "{} is no disk of a cluster. If it is not mounted, mount it; if it is lost, leave it out",
                path.display()
            ),
            Err(error) => tell!("cairn: a disk cannot be searched: {error}"),
        }
    }
    Ok(found)
}

/// The file that was named; or an automatic backup, whose local copy is unlinked, and what else was found.
fn open_backup(
    args: &RestoreArgs,
    data: &DataFolder,
    disks: &[(PathBuf, VolumeIdentity)],
    runtime: &Runtime,
) -> anyhow::Result<(BackupReader, Option<BackupFinder>)> {
    if let Some(file) = &args.file {
        let shown = file.display();
        let opened = RealDisk.open(file, OpenMode::Read).with_context(|| format!("cannot open {shown}"))?;
        return Ok((BackupReader::open(opened).with_context(|| format!("{shown} cannot be used"))?, None));
    }
    ensure!(
        !disks.is_empty() || !args.from_chunkservers.is_empty(),
        "say where the backup is: a FILE, --disk DIR, or --from-chunkservers URL"
    );
    let keys = cluster_keys(args, data, &paths(disks))?;
    runtime.block_on(async {
        let mut sources: Vec<Source> = disks.iter().map(|(path, disk)| Source::disk(path, disk.node)).collect();
        sources.retain(|_| !seeded_bug("restore-without-disks"));
        sources.extend(connect(args, &keys[0]).await?);
        let finder = BackupFinder::search(sources, keys).await?;
        let backup = finder.newest(args.stamp.map(Stamp), &data.file("gathered.backup")).await?;
        Ok((backup, Some(finder)))
    })
}

fn paths(disks: &[(PathBuf, VolumeIdentity)]) -> Vec<PathBuf> {
    disks.iter().map(|(path, _)| path.clone()).collect()
}

/// The key that was named or is in the data directory, and those that the disks give together. One at least.
fn cluster_keys(args: &RestoreArgs, data: &DataFolder, disks: &[PathBuf]) -> anyhow::Result<Vec<ClusterKey>> {
    if let Some(file) = &args.cluster_key {
        super::settings::check_secret_path("--cluster-key", file)?;
    }
    let file = args.cluster_key.clone().unwrap_or_else(|| data.file("cluster.key"));
    let shared = keys_from_shares(&RealDisk, disks);
    match parse_key(&file) {
        Ok(key) => Ok([key].into_iter().chain(shared).collect()),
        Err(_) if args.cluster_key.is_none() && !shared.is_empty() => Ok(shared),
        Err(error) => {
            let has_share = args.cluster_key.is_none() && disks.iter().any(|disk| has_key_share(&RealDisk, disk));
            let or_disk =
                if has_share { ", or another --disk of this node, since it takes two to give the key" } else { "" };
            Err(error.context(format!("--cluster-key FILE is needed{or_disk}: {}", file.display())))
        }
    }
}

/// Those of the chunkservers that can be reached.
async fn connect(args: &RestoreArgs, key: &ClusterKey) -> anyhow::Result<Vec<Source>> {
    let (addresses, mut sources) = (&args.from_chunkservers, Vec::new());
    if addresses.is_empty() {
        return Ok(sources);
    }
    let trust = args.ca_file.clone().map_or(TlsTrust::System, TlsTrust::File);
    let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(&trust).map_err(anyhow::Error::msg)?);
    let connected = join_all(addresses.iter().map(|address| Source::connect(address, key, &transport))).await;
    for (address, source) in addresses.iter().zip(connected) {
        match source {
            Ok(source) => sources.push(source),
            Err(error) => tell!("cairn: {address} cannot be asked: {error:#}"),
        }
    }
    Ok(sources)
}

/// Which node the master is: that of the data directory, the one that was named, that of the disks, or a new one.
fn choose_master(
    args: &RestoreArgs,
    of_directory: Option<NodeId>,
    disks: &[(PathBuf, VolumeIdentity)],
    membership: &Membership,
) -> anyhow::Result<RestoredMaster> {
    let given = args.as_node.as_ref().or(args.name.as_ref());
    let host = || rustix::system::uname().nodename().to_string_lossy().into_owned();
    let name = given.cloned().unwrap_or_else(host);
    let is_meant = |id: &NodeId| {
        let has_name = given.is_none() || membership.nodes.get(id).is_none_or(|node| node.name == name);
        has_name && disks.iter().all(|(_, disk)| disk.node == *id)
    };
    let id = of_directory.or(disks.first().map(|(_, disk)| disk.node).filter(is_meant));
    if args.as_node.is_none() && id.is_none_or(|id| !membership.nodes.contains_key(&id)) {
        check_name(&name).map_err(|reason| anyhow::anyhow!("--name {reason}"))?;
    }
    Ok(match id {
        Some(id) => RestoredMaster::Known { id, name },
        None if args.as_node.is_some() => RestoredMaster::Again(name),
        None => RestoredMaster::New(name),
    })
}

/// Writes `admin.key` if the directory has lost it, or has one that is newer than the backup: the disks and the cluster's key must be all that
/// is needed.
fn give_admin_key(data: &DataFolder, state: &Replay<'_>) -> anyhow::Result<()> {
    let file = data.file("admin.key");
    let present = RealDisk.exists(&file)?.then(|| RealDisk.read(&file)).transpose()?;
    let pair = present.as_ref().and_then(|text| parse_access_key(std::str::from_utf8(text).ok()?).ok());
    let is_unknown = pair.map(|(access, _)| state.has_key(&access)).transpose()? == Some(false);
    if present.is_some() && !is_unknown {
        return Ok(());
    }
    match state.admin_key()? {
        Some((access, secret)) => {
            if let Some(text) = present {
                // It may be the key of a newer backup.
                let kept = data.file(&format!("admin.key.replaced-{}", &blake3::hash(&text).to_hex()[..8]));
                RealDisk.replace(&kept, &text).context("cannot keep the other admin.key")?;
                tell!("cairn: the backup does not have the key in admin.key, which is kept as {}", kept.display());
            }
            let path = cluster::write_admin_key(data, &access, &secret)?;
            tell!("The administrator's access key {access} is now in {}.", path.display());
        }
        None => tell!("cairn: the backup has no administrator's key that does not expire; use one that you have"),
    }
    Ok(())
}

/// Gives the directory the backup's key. Another one that is there may be all that opens a newer backup, so it is kept.
fn replace_key(data: &DataFolder, key: &ClusterKey) -> anyhow::Result<()> {
    if let Some(other) = cluster::read_key(data).ok().filter(|other| other.expose() != key.expose()) {
        // Named for what it holds, so that a later restore under a third key does not overwrite it.
        let kept = data.file(&format!("cluster.key.replaced-{}", &blake3::hash(other.expose()).to_hex()[..8]));
        RealDisk.replace(&kept, hex::encode(other.expose()).as_bytes()).context("cannot keep the other cluster.key")?;
        tell!("cairn: the backup has another key than this directory had, which is kept as {}", kept.display());
    }
    write_key(data, key.expose())
}
