//! Putting a disk into service while the node runs: the steps of a start, for one disk and in the same run.
//!
//! A volume opens its files by their paths. So one whose directory has another disk now, or that is to start again, is closed before anything
//! is written there.

use super::boot::{admit, bring_up, command_until_answered, serve};
use super::disks::{Candidate, check_belonging, look};
use super::{ChunkserverConfig, ChunkserverIdentity, ChunkserverSeams, DiskConfig, StartError};
use crate::service::Service;
use crate::store::volume::{FolderError, FolderState, Volume, VolumeFolder, VolumeIdentity};
use crate::tasks::{Probe, Signals};
use crate::upkeep::UpkeepProgress;
use cairn_common::ids::{BootCount, VolumeId};
use cairn_common::membership::VolumeState;
use cairn_common::remedy::NodeRemedy;
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{Command, CommandOutput};
use cairn_common::wire::disks::{AdmitDisk, DiskOrigin};
use cairn_common::wire::master::{Master, MasterError};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

/// How long the last users of a volume may take to let go of it, and the pause between two looks.
const CLOSE_PATIENCE: Duration = Duration::from_secs(90);
const CLOSE_PAUSE: Duration = Duration::from_millis(20);

/// A disk that is not put into service.
#[derive(Debug, thiserror::Error)]
pub enum AddDiskError {
    /// Another one is being added; nothing was done.
    #[error("a disk is being added")]
    Busy,
    /// Its directory cannot be used.
    #[error(transparent)]
    Folder(#[from] FolderError),
    /// It belongs elsewhere, or the masters do not want it.
    #[error(transparent)]
    Start(#[from] StartError),
    /// It was retired.
    #[error("{0} has a disk that was retired, and never serves again: mount another one there. {remedy}", remedy = NodeRemedy::KeepDisk)]
    Retired(PathBuf),
    /// The masters do not admit it.
    #[error("{0} is not admitted: {1}")]
    Refused(PathBuf, Box<MasterError>),
    /// The disk that was in its directory is still being read or written.
    #[error(
        "the disk that was in {0} hangs, and cannot be closed: wait until it answers, or mount a new one in another directory"
    )]
    Hangs(PathBuf),
    /// Its volume does not start.
    #[error("{0}")]
    Failed(super::FailedDisk),
}

/// Adds disks to a chunkserver that serves, one at a time.
pub struct DiskAdder {
    identity: ChunkserverIdentity,
    boot: BootCount,
    config: ChunkserverConfig,
    /// Its `reading` is not the pool of the store, which a disk that hangs may have used up.
    seams: ChunkserverSeams,
    master: Arc<dyn Master>,
    service: Arc<Service>,
    progress: Arc<UpkeepProgress>,
    signals: Signals,
    left: Mutex<LeftVolumes>,
}

/// Volumes that have left the store.
#[derive(Default)]
struct LeftVolumes {
    /// Those that somebody still held when time was up.
    open: Vec<Arc<Volume>>,
    /// The last one in each directory, until a successor is admitted.
    closed: Vec<(PathBuf, VolumeId)>,
}

impl DiskAdder {
    pub(super) fn new(
        (identity, boot): (ChunkserverIdentity, BootCount),
        config: ChunkserverConfig,
        seams: ChunkserverSeams,
        master: Arc<dyn Master>,
        (service, progress, signals): (Arc<Service>, Arc<UpkeepProgress>, Signals),
    ) -> DiskAdder {
        let (seams, left) = (ChunkserverSeams { reading: seams.reading.another(), ..seams }, Mutex::default());
        DiskAdder { identity, boot, config, seams, master, service, progress, signals, left }
    }

    /// The volumes of the node as they are now, in service or not.
    pub fn volumes(&self) -> Arc<[Arc<Volume>]> {
        self.service.store().volumes()
    }

    /// The directories of its disks that have been out of service since the start.
    pub fn failed_paths(&self) -> Vec<PathBuf> {
        self.service.failed_disks().iter().map(|disk| disk.path.clone()).collect()
    }

    /// The directories of its disks that hang. A look at one of them may never return.
    pub fn hanging_paths(&self) -> Vec<PathBuf> {
        let hanging = self.service.store().each_volume().filter(|volume| volume.hang().is_some());
        hanging.map(|volume| volume.folder().root().to_owned()).collect()
    }

    /// What the directory is to this node, or why it cannot become its disk. Changes nothing. Cancel-safe.
    pub async fn inspect(&self, config: &DiskConfig) -> Result<DiskOrigin, AddDiskError> {
        Ok(self.origin(config, self.identity_in(config).await?.as_ref()))
    }

    async fn identity_in(&self, config: &DiskConfig) -> Result<Option<VolumeIdentity>, AddDiskError> {
        let (disk, path) = (Arc::clone(&self.seams.disk), config.path.clone());
        let identity = match self.seams.reading.run(move || VolumeFolder::unlocked(disk, &path).state()).await? {
            FolderState::Empty => return Ok(None),
            FolderState::Retired(..) => return Err(AddDiskError::Retired(config.path.clone())),
            FolderState::Volume(identity) => identity,
        };
        check_belonging(&self.identity, config, &identity)?;
        if self.state_of(identity.volume) == Some(VolumeState::Retired) {
            return Err(AddDiskError::Retired(config.path.clone()));
        }
        let volumes = self.volumes();
        let same = volumes.iter().find(|volume| volume.id() == identity.volume && is_working(volume));
        match same.map(|volume| volume.folder().root()).filter(|root| *root != config.path) {
            Some(first) => Err(StartError::Twice { first: first.to_owned(), second: config.path.clone() }.into()),
            None => Ok(Some(identity)),
        }
    }

    fn state_of(&self, volume: VolumeId) -> Option<VolumeState> {
        Some(self.service.view().membership()?.nodes.get(&self.identity.node)?.volumes.get(&volume)?.state)
    }

    fn origin(&self, config: &DiskConfig, identity: Option<&VolumeIdentity>) -> DiskOrigin {
        let volumes = self.volumes();
        let before = volumes.iter().find(|volume| volume.folder().root() == config.path);
        let is_same = |volume: &&Arc<Volume>| !volume.folder().is_displaced();
        match identity {
            Some(found) if before.filter(is_same).is_some_and(|it| it.id() == found.volume && it.is_serving()) => {
                DiskOrigin::InService
            }
            Some(_) => DiskOrigin::Returned,
            None if before.is_some() || self.failed_paths().contains(&config.path) => DiskOrigin::Replacement,
            None => DiskOrigin::New,
        }
    }

    /// Puts the disk in a directory into service: an empty one, or one of this node. On return the masters count on it. Waits for them as long
    /// as it takes. Not cancel-safe: a disk that was out of service may then be neither open nor reported until it is added again.
    pub async fn add(&self, config: DiskConfig) -> Result<DiskOrigin, AddDiskError> {
        let mut left = self.left.try_lock().map_err(|_| AddDiskError::Busy)?;
        let (path, identity) = (config.path.clone(), self.identity_in(&config).await?);
        let origin = self.origin(&config, identity.as_ref());
        if origin == DiskOrigin::InService {
            return Ok(origin);
        }
        let id = identity.as_ref().map(|identity| identity.volume);
        self.close(&mut left, |volume| volume.folder().root() == path || Some(volume.id()) == id).await?;
        let replaces =
            left.closed.iter().find(|(at, volume)| *at == path && Some(*volume) != id).map(|(_, volume)| *volume);
        let missing = || self.service.failed_disks().iter().find(|disk| id.is_none() && disk.path == path)?.volume;
        let replaces = replaces.or_else(missing);
        let volume = self.start(config, identity, replaces).await?;
        left.closed.retain(|(at, closed)| *at != path && *closed != volume.id());
        self.service.failed_disks().retain(|disk| disk.path != path && disk.volume != Some(volume.id()));
        self.service.store().change_volumes(|volumes| volumes.push(Arc::clone(&volume)));
        volume.set_draining(self.state_of(volume.id()) == Some(VolumeState::Draining));
        tokio::spawn(self.probe().run(Arc::downgrade(&volume)));
        self.compare_again();
        tracing::info!(disk = %path.display(), volume = %volume.id(), ?origin, "a disk was put into service");
        Ok(origin)
    }

    /// What watches a volume of this node.
    pub(crate) fn probe(&self) -> Probe {
        Probe {
            service: Arc::downgrade(&self.service),
            progress: Arc::clone(&self.progress),
            clock: Arc::clone(&self.seams.clock),
            signals: self.signals.clone(),
        }
    }

    fn compare_again(&self) {
        self.progress.volume_lost();
        self.service.view().kick();
    }

    /// Takes the volumes that `is_meant` out of the store, and returns when they have no file open. They are reported as out of service.
    async fn close(&self, left: &mut LeftVolumes, is_meant: impl Fn(&Volume) -> bool) -> Result<(), AddDiskError> {
        // Left as it is, it comes back by itself.
        if let Some(volume) = self.volumes().iter().find(|volume| is_meant(volume) && volume.hang().is_some()) {
            return Err(AddDiskError::Hangs(volume.folder().root().to_owned()));
        }
        for volume in self.volumes().iter().filter(|volume| is_meant(volume)) {
            volume.take_out();
            let (path, reason) = (volume.folder().root().to_owned(), volume.report().fault.unwrap_or_default());
            self.service.failed_disks().push(super::FailedDisk {
                path,
                volume: Some(volume.id()),
                reason,
                retire: false,
            });
            self.service.store().change_volumes(|volumes| volumes.retain(|other| !Arc::ptr_eq(other, volume)));
            left.open.push(Arc::clone(volume));
            self.compare_again();
        }
        let until = self.seams.clock.monotonic() + CLOSE_PATIENCE;
        while let Some(at) = left.open.iter().position(|volume| is_meant(volume)) {
            match Arc::try_unwrap(left.open.swap_remove(at)) {
                Ok(volume) => {
                    left.closed.push((volume.folder().root().to_owned(), volume.id()));
                    self.seams.reading.run(move || drop(volume)).await;
                }
                Err(volume) => {
                    let path = volume.folder().root().to_owned();
                    left.open.push(volume);
                    if self.seams.clock.monotonic() >= until {
                        return Err(AddDiskError::Hangs(path));
                    }
                    self.seams.clock.sleep(CLOSE_PAUSE).await;
                }
            }
        }
        Ok(())
    }

    /// Has the masters admit the disk, starts its volume, and tells them that it serves.
    async fn start(
        &self,
        config: DiskConfig,
        identity: Option<VolumeIdentity>,
        replaces: Option<VolumeId>,
    ) -> Result<Arc<Volume>, AddDiskError> {
        let (node, seams, master, path) = (self.identity.node, &self.seams, &*self.master, config.path.clone());
        let (disk, at) = (Arc::clone(&seams.disk), path.clone());
        let (folder, _, declared) = self.seams.reading.run(move || look(disk, at)).await?;
        let known = identity.as_ref().map(|identity| (identity.volume, identity.boot));
        let command =
            Command::AdmitDisk(Extensible(AdmitDisk { node, boot: self.boot, label: folder.label(), known, replaces }));
        let booted = match command_until_answered(seams, master, node, command).await {
            Ok(CommandOutput::Boot { boot, new_volumes, stamp }) => {
                admit(vec![Candidate { config, folder, identity, declared }], boot, new_volumes, stamp)?
            }
            Ok(_) => return Err(refused(&path, MasterError::wrong_reply())),
            Err(error) => return Err(refused(&path, error)),
        };
        let mut faults = Vec::new();
        let mut volumes = bring_up(&self.identity, &self.config, seams, &self.signals, booted, &mut faults).await;
        if let Some(fault) = faults.pop() {
            return Err(AddDiskError::Failed(fault));
        }
        serve(&self.identity, seams, master, self.boot, &volumes).await?;
        Ok(Arc::new(volumes.pop().expect("a disk that is no fault is a volume")))
    }
}

fn is_working(volume: &Volume) -> bool {
    volume.is_serving() && volume.unreadable().is_none() && !volume.folder().is_displaced()
}

fn refused(path: &Path, error: MasterError) -> AddDiskError {
    AddDiskError::Refused(path.to_owned(), Box::new(error))
}
