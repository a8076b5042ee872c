//! `cairn master restore`: a master made from a backup, when all masters are lost.

use super::backup_finder::BackupFinder;
use super::backup_sources::Source;
use super::cluster::{self, parse_key, write_key};
use super::identity::{DataFolder, Identity};
use super::modes;
use super::restore_plan::Plan;
use anyhow::{Context as _, bail, ensure};
use cairn_chunkserver::store::volume::{VolumeIdentity, identity_of};
use cairn_common::auth::ClusterKey;
use cairn_common::backup::BackupReader;
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::membership::{Membership, check_name};
use cairn_common::seam::{Clock as _, Disk as _, HttpTransport, OpenMode, RealDisk, SystemClock, TlsTrust, Transport};
use cairn_master::{RestoreError, RestoredMaster, has_state, membership_of, restore};
use clap::Parser;
use futures::future::join_all;
use std::path::PathBuf;
use std::sync::Arc;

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
    /// The file cluster.key of any master: automatic backups are encrypted with it [default: that in the data directory]
    #[arg(long, value_name = "FILE")]
    cluster_key: Option<PathBuf>,
    /// Use this automatic backup instead of the newest
    #[arg(long, conflicts_with = "file")]
    stamp: Option<u64>,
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
    let data = DataFolder::open(&RealDisk, &args.data)?;
    let folder = data.file("master");
    if !args.dry_run && has_state(&RealDisk, &folder)? {
        return Err(RestoreError::NotEmpty(folder.display().to_string()).into());
    }
    let disks = disks(&args)?;
    let (backup, finder) = open_backup(&args, &data, &disks)?;
    let (header, known) = (&backup.header, data.identity(&RealDisk)?);
    let of_disks = disks.iter().map(|(path, disk)| (path, disk.cluster));
    for (path, cluster) in known.iter().map(|known| (&args.data, known.cluster)).chain(of_disks) {
        ensure!(
            cluster == header.cluster,
            "{} is of cluster {cluster}, the backup of {}",
            path.display(),
            header.cluster
        );
    }
    let (membership, now_ms) = (membership_of(&backup)?, SystemClock::new().wall_ms());
    let (searched, stamps) = finder.map(|finder| (finder.searched(), finder.stamps())).unwrap_or_default();
    eprint!("{}", Plan { header, membership: &membership, now_ms, searched: &searched, stamps: &stamps });
    let master = choose_master(&args, known.map(|known| known.node), &disks, &membership)?;
    if args.dry_run {
        println!("the backup of stamp {} is whole; nothing was restored", header.stamp.0);
        return Ok(());
    }
    modes::narrow(&args.data);
    let cluster_key = header.cluster_key();
    replace_key(&data, &cluster_key)?;
    let restored = restore(&folder, &RealDisk, &backup, &master, now_ms).context("the state was not restored")?;
    cluster::write_joined(&data, &restored.membership)?;
    let identity = Identity::derive(&cluster_key, header.cluster, header.key_generation, restored.node);
    data.store_identity(&RealDisk, &identity)?;
    println!(
        "restored generation {} of cluster {} as node {} ({}), from stamp {}\n\
         1. Start this node.\n\
         2. Start the other nodes again, with --join URL of this one. Where a subdirectory `master` is left, move it away first.\n\
         3. Let them vote again with `cairn admin master add NAME`.\n\
         4. See `cairn admin audit --unreferenced`: it names every chunk that is missing, and those of files that were written after the backup.\n\
         5. Nothing is removed before `cairn admin collect resume`",
        restored.membership.generation.0, header.cluster, restored.name, restored.node, header.stamp
    );
    Ok(())
}

/// The disks that were named, or else those in the data directory.
fn disks(args: &RestoreArgs) -> anyhow::Result<Vec<(PathBuf, VolumeIdentity)>> {
    let inside = (1..).map(|number| args.data.join(format!("disk-{number}"))).take_while(|path| path.is_dir());
    let mut found = Vec::new();
    for path in if args.disk.is_empty() { inside.collect() } else { args.disk.clone() } {
        match identity_of(Arc::new(RealDisk), &path) {
            Ok(Some(identity)) => found.push((path, identity)),
            Ok(None) if args.disk.is_empty() => {}
            Ok(None) => bail!("{} is no disk of a cluster. If it is not mounted, mount it", path.display()),
            Err(error) => eprintln!("cairn: a disk cannot be searched: {error}"),
        }
    }
    Ok(found)
}

/// The file that was named; or an automatic backup, whose local copy is unlinked, and what else was found.
fn open_backup(
    args: &RestoreArgs,
    data: &DataFolder,
    disks: &[(PathBuf, VolumeIdentity)],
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
    let file = args.cluster_key.clone().unwrap_or_else(|| data.file("cluster.key"));
    let key = parse_key(&file).with_context(|| format!("--cluster-key FILE is needed: {}", file.display()))?;
    let runtime =
        tokio::runtime::Builder::new_multi_thread().enable_all().build().context("cannot start the runtime")?;
    runtime.block_on(async {
        let mut sources: Vec<Source> = disks.iter().map(|(path, disk)| Source::disk(path, disk.node)).collect();
        sources.extend(connect(args, &key).await?);
        let finder = BackupFinder::search(sources, key).await?;
        let backup = finder.newest(args.stamp.map(Stamp), &data.file("gathered.backup")).await?;
        Ok((backup, Some(finder)))
    })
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
            Err(error) => eprintln!("cairn: {address} cannot be asked: {error:#}"),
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

/// Gives the directory the backup's key. Another one that is there may be all that opens a newer backup, so it is kept.
fn replace_key(data: &DataFolder, key: &ClusterKey) -> anyhow::Result<()> {
    if let Some(other) = cluster::read_key(data).ok().filter(|other| other.expose() != key.expose()) {
        let kept = data.file("cluster.key.replaced");
        RealDisk.replace(&kept, hex::encode(other.expose()).as_bytes()).context("cannot keep the other cluster.key")?;
        eprintln!("cairn: the backup has another key than this directory had, which is kept as {}", kept.display());
    }
    write_key(data, key.expose())
}
