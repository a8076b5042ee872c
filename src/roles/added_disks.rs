//! Disks that an administrator adds to a node that runs, and the list by which it finds them at its next start.

use super::backup_sources;
use super::hanging_disks;
use super::identity::Identity;
use super::ports::NodePort;
use super::settings::RoleSettings;
use anyhow::{Context as _, bail, ensure};
use async_trait::async_trait;
use bytes::Bytes;
use cairn_chunkserver::{AddDiskError, DiskAdder, DiskConfig};
use cairn_common::net::{FrameHandler, Peer};
use cairn_common::seam::{Disk as _, Pool, RealDisk};
use cairn_common::text::{read_text, shell_path};
use cairn_common::wire::chunk::{ChunkError, ChunkReply, ChunkRequest};
use cairn_common::wire::disks::{AddedDisk, DiskOrigin, TakeDisk};
use cairn_common::wire::frame::Service;
use cairn_common::wire::master::Caller;
use cairn_common::wire::{Extensible, decode, encode};
use cairn_master::{JournalDisk, JournalDisks};
use rustix::fs::Access;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use tokio::sync::Mutex;

/// In the data directory: one absolute path a line.
const FILE: &str = "added-disks";
/// What an empty directory may have in it. An index opens its files by their paths, also after its disk is gone.
const HARMLESS: [&str; 4] = ["lost+found", "lock", "new-disk", "index"];

/// The directories in the list. Blocks on the disk.
fn listed(data: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let file = data.join(FILE);
    if !RealDisk.exists(&file)? {
        return Ok(Vec::new());
    }
    let text = read_text(&file).with_context(|| file.display().to_string())?;
    Ok(text.lines().filter(|line| !line.trim().is_empty()).map(PathBuf::from).collect())
}

/// Whether two paths name one directory.
pub(super) fn is_same_folder(one: &Path, other: &Path) -> bool {
    one == other || one.canonicalize().is_ok_and(|one| other.canonicalize().is_ok_and(|other| one == other))
}

/// Appends the disks of the list to those of the settings. One that the settings name leaves the list, so that each is named in one place.
/// Blocks on the disks.
pub(super) fn include(settings: &mut RoleSettings) -> anyhow::Result<()> {
    let all = if settings.roles.chunkserver { listed(&settings.data)? } else { Vec::new() };
    let unwatched = all.iter().filter(|disk| !settings.disks.contains(disk));
    hanging_disks::watch(unwatched.cloned().collect(), hanging_disks::log);
    for disk in &all {
        if !settings.disks.iter().any(|known| is_same_folder(known, disk)) {
            settings.added_disks.push(disk.clone());
            settings.disks.push(disk.clone());
        }
    }
    if settings.added_disks != all
        && let Err(error) = write_list(&settings.data, &settings.added_disks)
    {
        // A full disk must not keep the node from starting.
        tracing::warn!("{error:#}");
    }
    if !settings.added_disks.is_empty() {
        tracing::info!(disks = ?settings.added_disks, list = %settings.data.join(FILE).display(), "further disks");
    }
    Ok(())
}

/// Warns of disks that are one: they are counted as failing one by one.
pub(super) fn warn_of_shared(disks: &[PathBuf]) {
    let devices = Vec::from_iter(disks.iter().map(|disk| RealDisk.device(disk)));
    let system = RealDisk.device(Path::new("/"));
    for (at, disk) in disks.iter().enumerate() {
        if devices[at] == system && devices.iter().any(|device| *device != system) {
            tracing::warn!(
                "the disk {} is on the root file system, unlike others. If it is not mounted, stop this node and mount it",
                disk.display()
            );
        }
        if let Some(first) = devices[..at].iter().position(|device| device.is_some() && *device == devices[at]) {
            tracing::warn!(
                "the disks {} and {} are on one file system and would fail together. If one is \
                 not mounted, stop this node and mount it",
                disks[first].display(),
                disk.display()
            );
        }
    }
}

/// The disks in service, for the master of this process.
pub(super) fn for_journal(adder: &Arc<DiskAdder>) -> JournalDisks {
    let adder = Arc::downgrade(adder);
    Box::new(move || {
        let volumes = adder.upgrade().map(|adder| adder.volumes()).unwrap_or_default();
        let serving = volumes.iter().filter(|volume| volume.report().fault.is_none());
        let disks = serving.map(|volume| JournalDisk {
            volume: volume.id(),
            path: volume.folder().root().to_owned(),
            disk: volume.folder().anchored_disk(),
            device: volume.folder().device(),
            is_draining: volume.is_draining(),
        });
        disks.collect()
    })
}

/// Answers the leader's [`ChunkRequest::TakeDisk`], and no other call.
#[derive(Clone)]
pub(super) struct DiskFrames(Arc<NodeDisks>);

struct NodeDisks {
    /// `None`: the node has started without a usable disk.
    adder: Option<Weak<DiskAdder>>,
    port: Weak<NodePort>,
    identity: Identity,
    data: PathBuf,
    capacity_bytes: Option<u64>,
    /// The directories of the settings and the list. Locked while one is added.
    known: Mutex<Vec<PathBuf>>,
    pool: Pool,
}

impl DiskFrames {
    /// Without an `adder`, it tells why it takes none.
    pub(super) fn new(
        settings: &RoleSettings,
        identity: &Identity,
        adder: Option<&Arc<DiskAdder>>,
        port: &Arc<NodePort>,
    ) -> DiskFrames {
        DiskFrames(Arc::new(NodeDisks {
            adder: adder.map(Arc::downgrade),
            port: Arc::downgrade(port),
            identity: identity.clone(),
            data: settings.data.clone(),
            capacity_bytes: settings.disk_capacity,
            known: Mutex::new(settings.disks.clone()),
            pool: Pool::new(1),
        }))
    }

    /// Whether a request is for it.
    pub(super) fn takes(caller: &Caller, body: &[u8]) -> bool {
        *caller == Caller::Master && matches!(decode(body), Ok(ChunkRequest::TakeDisk(_)))
    }
}

impl NodeDisks {
    async fn take(&self, order: TakeDisk) -> anyhow::Result<AddedDisk> {
        let mut known = self.known.try_lock().map_err(|_| AddDiskError::Busy)?;
        let Some(adder) = &self.adder else {
            bail!(
                "no disk was usable at the start, so the chunkserver does not run and takes none. Mount the disk, name it in the node's \
                 settings, and start the node again. If it replaces a lost one, first type there: touch {}",
                shell_path(&Path::new(&order.disk.path).join("new-disk"))
            );
        };
        let adder = adder.upgrade().context("the chunkserver has stopped")?;
        let (given, hanging) = (PathBuf::from(&order.disk.path), adder.hanging_paths());
        if hanging.contains(&given) {
            return Err(AddDiskError::Hangs(given).into());
        }
        let others = Vec::from_iter(known.iter().filter(|known| !hanging.contains(known)).cloned());
        let path = self.pool.run(move || directory(&given, &others)).await?;
        let config = DiskConfig { path: path.clone(), capacity_bytes: self.capacity_bytes, may_be_new: true };
        let mut origin = adder.inspect(&config).await?;
        if matches!(origin, DiskOrigin::New | DiskOrigin::Replacement) {
            let volumes = adder.volumes();
            let others = volumes.iter().filter(|volume| volume.is_serving() && volume.folder().root() != path);
            let others =
                Vec::from_iter(others.map(|volume| (volume.folder().root().to_owned(), volume.folder().device())));
            drop(volumes);
            let (new, data, force) = (path.clone(), self.data.clone(), order.disk.force);
            self.pool.run(move || check_new(&new, &data, &others, force)).await?;
        }
        if !order.dry_run {
            if !known.contains(&path) {
                // First: a disk that has chunks must be found after a crash. At a start, an empty one of the list is passed over.
                let (data, path) = (self.data.clone(), path.clone());
                self.pool.run(move || remember(&data, &path)).await?;
            }
            origin = adder.add(config).await?;
            if !known.contains(&path) {
                known.push(path.clone());
                self.port
                    .upgrade()
                    .into_iter()
                    .for_each(|port| port.set_backups(backup_sources::handler(&self.identity, &known)));
            }
        }
        Ok(AddedDisk { label: path.file_name().unwrap_or(path.as_os_str()).to_string_lossy().into_owned(), origin })
    }
}

/// A directory that this process can write, spelt as it is among the `known` ones if it is one of them.
fn directory(given: &Path, known: &[PathBuf]) -> anyhow::Result<PathBuf> {
    let shown = given.display();
    ensure!(given.is_dir(), "{shown} is no directory: mount the disk there");
    if let Err(error) = rustix::fs::access(given, Access::READ_OK | Access::WRITE_OK | Access::EXEC_OK) {
        let user = rustix::process::geteuid().as_raw();
        bail!(
            "the server cannot write to {shown} ({error}). See whether the disk is mounted there, and for writing. If it is, type there: chown {user} {}",
            shell_path(given)
        );
    }
    Ok(known.iter().find(|known| is_same_folder(known, given)).cloned().unwrap_or_else(|| given.components().collect()))
}

/// Refuses a directory that is in use for something else, and one that looks like a mount point without its disk.
fn check_new(path: &Path, data: &Path, disks: &[(PathBuf, Option<u64>)], force: bool) -> anyhow::Result<()> {
    let (shown, device, real) = (path.display(), RealDisk.device(path), path.canonicalize()?);
    if let Some(name) = RealDisk.list(path)?.into_iter().find(|name| !HARMLESS.contains(&name.as_str())) {
        bail!("{shown} is neither empty nor a disk of this node: it has {name:?}. Name an empty directory");
    }
    if let Some((outer, _)) =
        disks.iter().find(|(disk, _)| disk.canonicalize().is_ok_and(|disk| real.starts_with(disk)))
    {
        bail!("{shown} is inside the disk {}", outer.display());
    }
    let system = [data, Path::new("/")].map(|folder| (folder.to_owned(), RealDisk.device(folder)));
    match disks.iter().chain(&system).find(|(_, other)| *other == device).filter(|_| !force) {
        Some((other, _)) => bail!(
            "{shown} is on one file system with {}, and would fail with it. If the disk is not mounted, mount it. If that is meant, force it (--force)",
            other.display()
        ),
        None => Ok(()),
    }
}

/// Adds a directory to the list. Durable on return.
pub(super) fn remember(data: &Path, path: &Path) -> anyhow::Result<()> {
    let mut paths = listed(data)?;
    paths.retain(|listed| listed != path);
    paths.push(path.to_owned());
    write_list(data, &paths)
}

fn write_list(data: &Path, paths: &[PathBuf]) -> anyhow::Result<()> {
    let lines = String::from_iter(paths.iter().map(|path| format!("{}\n", path.display())));
    RealDisk
        .replace(&data.join(FILE), lines.as_bytes())
        .with_context(|| format!("{FILE} cannot be written in {}", data.display()))
}

#[async_trait]
impl FrameHandler for DiskFrames {
    async fn request(&self, _: &Caller, _: Option<Peer>, _: Service, body: Bytes) -> Option<Bytes> {
        let ChunkRequest::TakeDisk(Extensible(order)) = decode(&body).ok()? else { return None };
        let disks = Arc::clone(&self.0);
        // It must come to its end also if the leader gives up.
        let answer = match tokio::spawn(async move { disks.take(order).await }).await.ok()? {
            Ok(added) => Ok(ChunkReply::AddedDisk(Extensible(added))),
            Err(error) if matches!(error.downcast_ref(), Some(AddDiskError::Busy)) => {
                Err(ChunkError::Unavailable(error.to_string()))
            }
            Err(error) => Err(ChunkError::Volume(error.to_string())),
        };
        Some(encode(&answer).into())
    }

    async fn message(&self, _: &Caller, _: Service, _: Bytes) -> Option<()> {
        None
    }
}
