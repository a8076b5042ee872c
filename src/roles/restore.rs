//! `cairn master restore`: a master made from a backup, when all masters are lost.

use super::backup_finder::BackupFinder;
use super::cluster::{parse_key, write_key};
use super::identity::{DataFolder, Identity};
use super::modes;
use anyhow::{Context as _, bail};
use cairn_common::auth::ClusterKey;
use cairn_common::backup::{BackupHeader, BackupReader};
use cairn_common::ids::NodeId;
use cairn_common::seam::{Clock as _, SystemClock};
use cairn_common::seam::{Disk as _, HttpTransport, OpenMode, RealDisk, TlsTrust, Transport};
use cairn_master::{RestoredMaster, restore};
use clap::Parser;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Arguments of `cairn master restore`.
#[derive(Parser, Debug)]
#[command(
    name = "cairn master restore",
    about = "Makes a master from a backup, when all masters are lost. Never while one of them may come back"
)]
pub(super) struct RestoreArgs {
    /// A file from `cairn admin backup`
    #[arg(required_unless_present = "from_chunkservers")]
    file: Option<PathBuf>,
    /// Use the newest backup stored on chunkservers: base URLs of all remaining chunkservers
    #[arg(long, value_name = "URL", value_delimiter = ',', requires = "cluster_key", conflicts_with = "file")]
    from_chunkservers: Option<Vec<String>>,
    /// The file cluster.key from the data directory of any master: backups on chunkservers are encrypted with it
    #[arg(long, value_name = "FILE")]
    cluster_key: Option<PathBuf>,
    /// CA certificates (PEM) to verify the chunkservers' certificates [default: those of the system]
    #[arg(long, env = "CAIRN_CA_FILE", value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Data directory of the new master: empty, or that of a node that lost its master subdirectory
    #[arg(long, env = "CAIRN_DATA", value_name = "DIR")]
    data: PathBuf,
    /// Name of this node, if the directory is empty [default: the host's]
    #[arg(long, env = "CAIRN_NAME")]
    name: Option<String>,
    /// Take the identity of this node of the cluster, whose data directory is lost and whose disks are here
    #[arg(long, value_name = "NAME", conflicts_with = "name")]
    as_node: Option<String>,
}

/// Restores the state, then gives the directory its identity: without one it is not started as this cluster's.
pub(super) fn run(args: RestoreArgs) -> anyhow::Result<()> {
    let data = DataFolder::open(&RealDisk, &args.data)?;
    let backup = match &args.file {
        Some(file) => {
            let shown = file.display();
            let opened = RealDisk.open(file, OpenMode::Read).with_context(|| format!("cannot open {shown}"))?;
            BackupReader::open(opened).with_context(|| format!("{shown} cannot be used"))?
        }
        None => gather(&args, &data.file("gathered.backup"))?,
    };
    let known = data.identity(&RealDisk)?;
    modes::narrow(&args.data);
    if let Some(known) = known.as_ref().filter(|known| known.cluster != backup.header.cluster) {
        bail!("{} is of cluster {}, the backup of {}", args.data.display(), known.cluster, backup.header.cluster);
    }
    let host = || rustix::system::uname().nodename().to_string_lossy().into_owned();
    let master = match (&known, &args.as_node) {
        (Some(known), _) => RestoredMaster::Known { id: known.node, name: args.name.clone().unwrap_or_else(host) },
        (None, Some(name)) => RestoredMaster::Again(name.clone()),
        (None, None) => RestoredMaster::New(args.name.clone().unwrap_or_else(host)),
    };
    let cluster_key = backup.header.cluster_key();
    write_key(&data, cluster_key.expose())?;
    let restored = restore(&data.file("master"), &RealDisk, &backup, &master, SystemClock::new().wall_ms())
        .context("the state was not restored")?;
    if known.is_none() {
        data.store_identity(&RealDisk, &identity(&backup.header, &cluster_key, restored.node))?;
    }
    println!(
        "restored generation {} of cluster {} as node {} ({}), from stamp {}\n\
         Start this master, then the other nodes again. Then see `cairn admin audit --unreferenced`: it names every chunk that is \
         missing, and those that nothing refers to, of files that were written after the backup. Nothing is removed before \
         `cairn admin collect resume`. Let further masters join with new tokens and empty directories",
        restored.membership.generation.0, backup.header.cluster, restored.name, restored.node, backup.header.stamp
    );
    Ok(())
}

/// The newest backup that chunkservers keep. Its local file is unlinked.
fn gather(args: &RestoreArgs, into: &Path) -> anyhow::Result<BackupReader> {
    let file = args.cluster_key.as_ref().context("--cluster-key FILE is needed")?;
    let key = parse_key(file).with_context(|| file.display().to_string())?;
    let trust = args.ca_file.clone().map_or(TlsTrust::System, TlsTrust::File);
    let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(&trust).map_err(anyhow::Error::msg)?);
    let runtime =
        tokio::runtime::Builder::new_multi_thread().enable_all().build().context("cannot start the runtime")?;
    runtime.block_on(async {
        let addresses = args.from_chunkservers.as_deref().unwrap_or_default();
        BackupFinder::connect(addresses, key, &transport).await?.newest(into).await
    })
}

fn identity(header: &BackupHeader, cluster_key: &ClusterKey, node: NodeId) -> Identity {
    let (cluster, generation) = (header.cluster, header.key_generation);
    Identity { cluster, generation, node, key: cluster_key.node_key(generation, node), next_key: None }
}
