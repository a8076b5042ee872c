//! Probing the disks before contacting the masters, and finding missing ones once the masters have listed them.
//!
//! An empty directory is a new disk, or the mount point of an unmounted one: nothing in it tells them apart, and data written under
//! a mount point is hidden, and lost to its files, once the disk is mounted again. So an empty directory is not used while a disk
//! that this node has served with is missing, unless an operator declares it new with a file in it. The masters remember the disks:
//! a local list would have to be trusted over them, and data directories of earlier releases have none. A retired disk does not
//! count as missing, so one that failed in service is replaced without a declaration.

use super::{ChunkserverConfig, ChunkserverIdentity, ChunkserverSeams, DiskConfig, StartError};
use crate::store::volume::{FolderError, FolderState, VolumeFolder, VolumeIdentity};
use cairn_common::ids::{BootCount, VolumeId};
use cairn_common::membership::Volume;
use cairn_common::seam::{Disk, DurabilityWarning};
use cairn_common::text::shell_path;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A disk that is out of service, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedDisk {
    /// Its directory.
    pub path: PathBuf,
    /// Its incarnation, if that is known.
    pub volume: Option<VolumeId>,
    /// Why, for operators.
    pub reason: String,
    /// Whether the incarnation must never serve again.
    pub(crate) retire: bool,
}

impl FailedDisk {
    /// Whether heartbeats tell the masters of it: they name a disk by its volume.
    pub fn is_in_heartbeats(&self) -> bool {
        self.volume.is_some() && self.path.file_name().is_some()
    }
}

impl std::fmt::Display for FailedDisk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.path.display(), self.reason)
    }
}

/// A disk that may serve.
pub(super) struct Candidate {
    pub(super) config: DiskConfig,
    pub(super) folder: VolumeFolder,
    /// Its identity; `None`: it is empty and becomes a new volume.
    pub(super) identity: Option<VolumeIdentity>,
    /// The file by which an operator has declared what it is: [`NEW_DISK`] if it is empty, else [`OLD_IMAGE`].
    pub(super) declared: Option<&'static str>,
}

impl Candidate {
    /// Whether nothing in it says that it is the disk that should be there.
    pub(super) fn may_be_unmounted(&self) -> bool {
        self.identity.is_none() && self.declared.is_none()
    }

    /// Lets an old image pass for the disk that has served in the run `current`, if an operator has asked for that. It is like a disk that has lost
    /// replicas: no receipt of an earlier run counts, and the node compares what it has before it confirms anything.
    pub(super) fn accept_old_image(&mut self, current: BootCount) -> bool {
        let Some(identity) = self.identity.as_mut().filter(|_| self.declared.is_some()) else { return false };
        tracing::warn!(disk = %self.config.path.display(), "an old image serves in the place of its disk");
        identity.boot = current;
        true
    }
}

/// The file by which an operator declares an empty directory a new disk. Removed once the disk has its identity.
pub(super) const NEW_DISK: &str = "new-disk";

/// The file by which an operator lets an old image of a disk serve. Removed once it does.
pub(super) const OLD_IMAGE: &str = "old-image";

/// What to type to declare a disk new.
fn to_declare_new(disk: &Path) -> String {
    format!("touch {}", shell_path(&disk.join(NEW_DISK)))
}

/// Forgets what a disk was declared to be: the declaration counts once.
pub(super) fn forget_declared(disk: &dyn Disk, path: &Path, marker: &str) {
    let mark = path.join(marker);
    if let Err(error) = disk.remove(&mark).and_then(|()| disk.sync_dir(path)) {
        tracing::warn!(%error, file = %mark.display(), "this file has had its effect, and cannot be removed; remove it");
    }
}

/// Excludes empty directories that were not declared new, if a disk is missing that has served. `known`: the disks that the masters know
/// of this node.
pub(super) fn set_apart<'a>(
    disks: Vec<Candidate>,
    known: impl Iterator<Item = (&'a VolumeId, &'a Volume)>,
    faults: &mut Vec<FailedDisk>,
) -> Vec<Candidate> {
    let is_there =
        |volume: VolumeId| disks.iter().filter_map(|disk| disk.identity.as_ref()).any(|it| it.volume == volume);
    let mut missing: Vec<_> = known.filter(|(id, volume)| volume.may_hold_data() && !is_there(**id)).collect();
    // One that was replaced long ago is the last to be meant.
    missing.sort_by_key(|(_, volume)| std::cmp::Reverse(volume.served));
    let mut missing: Vec<(VolumeId, &str)> =
        missing.into_iter().map(|(id, volume)| (*id, volume.label.as_str())).collect();
    let Some((_, any)) = missing.first().copied() else { return disks };
    let (mut empty, others): (Vec<_>, Vec<_>) = disks.into_iter().partition(Candidate::may_be_unmounted);
    // Which directory should be which disk is known by names alone; those that have none take what is left.
    let place = |missing: &[(VolumeId, &str)], disk: &Candidate| {
        missing.iter().position(|(_, known)| *known == disk.folder.label())
    };
    empty.sort_by_key(|disk| place(&missing, disk).is_none());
    for disk in empty {
        let place = place(&missing, &disk).or((!missing.is_empty()).then_some(0));
        let volume = place.map(|place| missing.remove(place));
        let (volume, name) = volume.map_or((None, any), |(volume, name)| (Some(volume), name));
        let path = disk.config.path;
        let reason = format!(
            "it is empty, and the disk {name} of this node is missing: nothing is stored here. If the disk is not mounted, mount it and \
             start this node again. If this is a new disk, type: {} and start this node again. While another of its disks serves, \
             `cairn admin disk add` with the node's name and this directory does either without a restart",
            to_declare_new(&path)
        );
        faults.push(FailedDisk { path, volume, reason, retire: false });
    }
    others
}

/// The owner of the volume in a disk's directory, for operators; `None`: no volume or directory. Changes nothing.
pub fn owner_of(disk: &dyn Disk, folder: &Path) -> io::Result<Option<String>> {
    match disk.read(&folder.join("volume.identity")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
        Ok(bytes) => {
            let identity = VolumeIdentity::decode(&bytes);
            Ok(Some(identity.map_or_else(|_| "a cluster".to_owned(), |it| format!("cluster {}", it.cluster))))
        }
    }
}

/// Locks every disk and reads its identity.
pub(super) async fn probe_disks(
    identity: &ChunkserverIdentity,
    config: &ChunkserverConfig,
    seams: &ChunkserverSeams,
) -> Result<(Vec<Candidate>, Vec<FailedDisk>), StartError> {
    let (mut candidates, mut faults): (Vec<Candidate>, Vec<FailedDisk>) = (Vec::new(), Vec::new());
    for disk in &config.disks {
        let (seam, path) = (Arc::clone(&seams.disk), disk.path.clone());
        let looked = seams.reading.run(move || look(seam, path)).await;
        let out = |volume, reason| FailedDisk { path: disk.path.clone(), volume, reason, retire: false };
        match looked {
            Ok((folder, FolderState::Empty, declared)) => {
                candidates.push(Candidate { config: disk.clone(), folder, identity: None, declared });
            }
            Ok((_, FolderState::Retired(volume, reason), _)) => {
                faults.push(FailedDisk { retire: true, ..out(Some(volume.volume), format!("retired: {reason}")) });
            }
            Ok((folder, FolderState::Volume(volume), declared)) => {
                check_belonging(identity, disk, &volume)?;
                let same = |other: &&Candidate| other.identity.as_ref().is_some_and(|it| it.volume == volume.volume);
                if let Some(other) = candidates.iter().find(same) {
                    return Err(StartError::Twice { first: other.config.path.clone(), second: disk.path.clone() });
                }
                candidates.push(Candidate { config: disk.clone(), folder, identity: Some(volume), declared });
            }
            // Another process serves it, most likely this node's: it is unsafe to continue.
            Err(error @ FolderError::Locked(_)) => return Err(error.into()),
            Err(error) => faults.push(out(None, error.to_string())),
        }
    }
    if candidates.is_empty() {
        return Err(StartError::NoDisk(faults));
    }
    Ok((candidates, faults))
}

/// Its directory, locked; its state; and what an operator has declared it to be.
pub(super) fn look(
    disk: Arc<dyn Disk>,
    path: PathBuf,
) -> Result<(VolumeFolder, FolderState, Option<&'static str>), FolderError> {
    let folder = VolumeFolder::lock(Arc::clone(&disk), &path)?;
    match disk.doubt(&path) {
        Ok(None) | Err(_) => {}
        Ok(Some(doubt @ DurabilityWarning::Memory(_))) => tracing::info!(disk = %path.display(), "{doubt}"),
        Ok(Some(doubt)) => tracing::warn!(disk = %path.display(), "{doubt}"),
    }
    let state = folder.state()?;
    let declared = if state == FolderState::Empty {
        disk.exists(&path.join(NEW_DISK)).map_err(|error| FolderError::Disk(path, error))?.then_some(NEW_DISK)
    } else {
        // A disk that fails is judged by the volume's start, which can retire it.
        disk.exists(&path.join(OLD_IMAGE)).unwrap_or(false).then_some(OLD_IMAGE)
    };
    Ok((folder, state, declared))
}

pub(super) fn check_belonging(
    identity: &ChunkserverIdentity,
    disk: &DiskConfig,
    volume: &VolumeIdentity,
) -> Result<(), StartError> {
    let path = disk.path.clone();
    if volume.cluster != identity.cluster {
        return Err(StartError::OtherCluster { path, found: volume.cluster, ours: identity.cluster });
    }
    if volume.node != identity.node {
        return Err(StartError::OtherNode { path, found: volume.node, ours: identity.node });
    }
    if volume.generation > identity.generation {
        return Err(StartError::LaterGeneration { path, found: volume.generation, ours: identity.generation });
    }
    Ok(())
}
