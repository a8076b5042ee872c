//! The boot handshake with the masters, and starting the volumes between its two halves.

use super::disks::{Candidate, FailedDisk, NEW_DISK, OLD_IMAGE, forget_declared, set_apart};
use super::{ChunkserverConfig, ChunkserverIdentity, ChunkserverSeams, StartError};
use crate::store::volume::{Admission, Volume, VolumeIdentity, VolumeSeams, VolumeSettings};
use crate::tasks::Signals;
use cairn_common::error::ErrorKind;
use cairn_common::ids::{BootCount, Generation, NodeId, Stamp, VolumeId};
use cairn_common::membership::Node;
use cairn_common::remedy::NodeRemedy;
use cairn_common::text::shell_path;
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{Command, CommandOutput, NewerDisk, Refusal, TakeIn};
use cairn_common::wire::master::{Call, Caller, Master, MasterError, call};
use std::sync::Arc;
use std::time::Duration;

/// Pause before the masters are asked again.
const RETRY: Duration = Duration::from_millis(500);
/// The same while they wait for an upgrade to be finished.
const UPGRADE_PAUSE: Duration = Duration::from_secs(5);

/// What the masters admitted.
pub(super) struct Booted {
    pub(super) boot: BootCount,
    pub(super) admitted: Vec<(Candidate, VolumeId, Stamp)>,
}

/// Asks for a new run with these disks. A disk that is newer than their state is taken in; one that is not mounted, or that the masters do
/// not want, is taken out; then they are asked again.
pub(super) async fn boot(
    identity: &ChunkserverIdentity,
    config: &ChunkserverConfig,
    seams: &ChunkserverSeams,
    master: &dyn Master,
    mut disks: Vec<Candidate>,
    faults: &mut Vec<FailedDisk>,
) -> Result<Booted, StartError> {
    if disks.iter().any(Candidate::may_be_unmounted) {
        let membership = until_answered(seams, master, identity.node, call::Membership { revision: 0 }).await;
        let membership = membership.and_then(|membership| membership.ok_or_else(MasterError::wrong_reply));
        let membership = membership.map_err(StartError::Refused)?;
        let known = membership.nodes.get(&identity.node).map(|node| &node.volumes);
        disks = set_apart(disks, known.into_iter().flatten(), faults);
        disks.retain(|disk| disk.config.may_be_new || !disk.may_be_unmounted());
        if disks.is_empty() {
            return Err(StartError::NoDisk(std::mem::take(faults)));
        }
    }
    let (mut offered, mut served_in, mut is_state_older) = (Vec::new(), None, false);
    loop {
        let known = disks.iter().filter_map(|disk| disk.identity.as_ref());
        let command = Command::Boot {
            node: identity.node,
            address: config.address.clone(),
            weight: config.weight,
            zone: config.zone.clone(),
            volumes: known.map(|volume| (volume.volume, volume.boot)).collect(),
            new_disks: disks.iter().filter(|disk| disk.identity.is_none()).map(|disk| disk.folder.label()).collect(),
        };
        match command_until_answered(seams, master, identity.node, command).await {
            Ok(CommandOutput::Boot { boot, new_volumes, stamp }) => return admit(disks, boot, new_volumes, stamp),
            Ok(other) => {
                return Err(StartError::Refused(MasterError::Bug(format!("Boot was answered with {other:?}"))));
            }
            Err(MasterError::Refused(
                ref refusal @ (Refusal::StaleVolume { volume, .. } | Refusal::NoSuchVolume { volume, .. }),
            )) => {
                let unwanted = |disk: &Candidate| disk.identity.as_ref().is_some_and(|it| it.volume == volume);
                let Some(index) = disks.iter().position(unwanted) else {
                    return Err(StartError::Refused(MasterError::Refused(refusal.clone())));
                };
                if let Refusal::StaleVolume { stored, current, .. } = *refusal
                    && stored < current
                    && disks[index].accept_old_image(current)
                {
                    continue;
                }
                let mut obstacle = String::new();
                if !offered.contains(&volume) && !is_behind(refusal) {
                    offered.push(volume);
                    match take_in(identity.node, seams, master, &disks[index], disks.len() == 1, &mut served_in).await {
                        Ok(()) => continue,
                        Err(MasterError::Refused(Refusal::Unsupported(reason))) => {
                            obstacle = format!(" (it cannot be taken in yet: {reason})");
                        }
                        Err(error) => tracing::debug!(%volume, %error, "the masters do not take a disk in"),
                    }
                }
                let path = disks.remove(index).config.path;
                let replace = NodeRemedy::ReplaceDisk { marker: &path.join(NEW_DISK) };
                let reason = match refusal {
                    Refusal::StaleVolume { .. } if !is_behind(refusal) => format!(
                        "it has served in a later run than the masters know, so their state is older than it{obstacle}. {}. {}",
                        NodeRemedy::LeaveOldState,
                        NodeRemedy::KeepDisk
                    ),
                    Refusal::StaleVolume { .. } => format!(
                        "{refusal}. If the disk of today is lost and no copy of this one runs, serve what this one has: `touch {}`, and start the node \
                         again. {replace}",
                        shell_path(&path.join(OLD_IMAGE))
                    ),
                    _ => format!("{refusal}{obstacle}. {replace}"),
                };
                is_state_older |= matches!(refusal, Refusal::StaleVolume { .. }) && !is_behind(refusal);
                faults.push(FailedDisk { path, volume: Some(volume), reason, retire: false });
                if disks.is_empty() {
                    let faults = std::mem::take(faults);
                    return Err(if is_state_older {
                        StartError::OlderState(faults)
                    } else {
                        StartError::NoDisk(faults)
                    });
                }
            }
            Err(error) => return Err(StartError::Refused(error)),
        }
    }
}

/// Whether a disk is refused as an older copy of itself.
fn is_behind(refusal: &Refusal) -> bool {
    matches!(refusal, Refusal::StaleVolume { stored, current, .. } if stored < current)
}

/// The run in which a node last served; `None`: it has not since a restore, which raises its run above those of its disks.
fn last_served(node: Option<&Node>) -> Option<BootCount> {
    node.filter(|node| node.volumes.values().any(|volume| volume.served == node.boot)).map(|node| node.boot)
}

/// Offers a disk to masters that were restored from a backup which is older. `is_last`: the node has no other disk, so it waits if they
/// cannot take it in before an upgrade is finished. `served_in` remembers [`last_served`] from before the first offer.
async fn take_in(
    node: NodeId,
    seams: &ChunkserverSeams,
    master: &dyn Master,
    disk: &Candidate,
    is_last: bool,
    served_in: &mut Option<Option<BootCount>>,
) -> Result<(), MasterError> {
    let membership = until_answered(seams, master, node, call::Membership { revision: 0 }).await?;
    let membership = membership.ok_or_else(MasterError::wrong_reply)?;
    let Some(&VolumeIdentity { volume, boot, .. }) = disk.identity.as_ref() else { return Ok(()) };
    let known = membership.nodes.get(&node).and_then(|node| node.volumes.get(&volume));
    // A restore is followed by one start with newer disks. Later, a newer disk means that the masters' state was rolled back.
    let is_rolled_back =
        served_in.get_or_insert_with(|| last_served(membership.nodes.get(&node))).is_some_and(|last| boot > last);
    if membership.generation == Generation(1)
        || is_rolled_back
        || known.is_some_and(|known| !known.state.is_in_service())
    {
        return Err(Refusal::NoSuchVolume { node, volume }.into());
    }
    let disks = vec![NewerDisk { volume, boot, label: disk.folder.label() }];
    let command = Command::TakeIn(Extensible(TakeIn { node, chunkserver: None, disks }));
    loop {
        match command_until_answered(seams, master, node, command.clone()).await {
            Ok(_) => {
                tracing::warn!(disk = %disk.config.path.display(), "a disk is newer than the restored state, and was taken in");
                return Ok(());
            }
            Err(MasterError::Refused(Refusal::Unsupported(reason))) if is_last => {
                tracing::warn!(reason, "a disk is newer than the restored state, and waits to be taken in");
                seams.clock.sleep(UPGRADE_PAUSE).await;
            }
            Err(error) => return Err(error),
        }
    }
}

pub(super) fn admit(
    disks: Vec<Candidate>,
    boot: BootCount,
    new_volumes: Vec<VolumeId>,
    stamp: Stamp,
) -> Result<Booted, StartError> {
    let mut new_volumes = new_volumes.into_iter();
    let mut admitted = Vec::new();
    for disk in disks {
        let volume = match &disk.identity {
            Some(identity) => identity.volume,
            None => new_volumes
                .next()
                .ok_or_else(|| StartError::Refused(MasterError::Bug("a new disk got no identity".to_owned())))?,
        };
        admitted.push((disk, volume, stamp));
    }
    Ok(Booted { boot, admitted })
}

/// Starts the volumes, each on a thread of the pool. One that fails is a fault; when this returns, the boot count is on every
/// other.
pub(super) async fn bring_up(
    identity: &ChunkserverIdentity,
    config: &ChunkserverConfig,
    seams: &ChunkserverSeams,
    signals: &Signals,
    booted: Booted,
    faults: &mut Vec<FailedDisk>,
) -> Vec<Volume> {
    let Booted { boot, admitted } = booted;
    let starting = admitted.into_iter().map(|(disk, volume, stamp)| {
        let (cluster, generation, node) = (identity.cluster, identity.generation, identity.node);
        let admission = Admission { cluster, generation, node, volume, boot, stamp };
        let settings = VolumeSettings {
            capacity_bytes: disk.config.capacity_bytes,
            pack_bytes: config.pack_bytes,
            index_lag_bytes: config.index_lag_bytes,
        };
        let (clock, random, indexes) =
            (Arc::clone(&seams.clock), Arc::clone(&seams.random), Arc::clone(&seams.indexes));
        let (failed, threads) = (signals.failed(), seams.reading.threads());
        let path = disk.config.path;
        let (files, at) = (Arc::clone(&seams.disk), path.clone());
        let start = move || {
            let seams = VolumeSeams { clock, random: &*random, indexes: &*indexes, failed, threads };
            let started = Volume::start(disk.folder, admission, &seams, settings);
            if let Some(marker) = disk.declared.filter(|_| started.is_ok()) {
                forget_declared(&*files, &at, marker);
            }
            started
        };
        async move { (path, volume, seams.reading.run(start).await) }
    });
    let mut volumes = Vec::new();
    for (path, volume, started) in futures::future::join_all(starting).await {
        match started {
            Ok(volume) => volumes.push(volume),
            Err(error) => {
                let retire = error.is_broken();
                faults.push(FailedDisk { path, volume: Some(volume), reason: error.to_string(), retire });
            }
        }
    }
    volumes
}

/// Tells the masters that the boot count is on these disks and the node serves.
pub(super) async fn serve(
    identity: &ChunkserverIdentity,
    seams: &ChunkserverSeams,
    master: &dyn Master,
    boot: BootCount,
    volumes: &[Volume],
) -> Result<(), StartError> {
    let volumes = volumes.iter().map(Volume::id).collect();
    let command = Command::ConfirmBoot { node: identity.node, boot, volumes };
    command_until_answered(seams, master, identity.node, command).await.map(|_| ()).map_err(StartError::Refused)
}

/// Sends a command until it is answered by the leader. The commands of a start may be executed twice.
pub(super) async fn command_until_answered(
    seams: &ChunkserverSeams,
    master: &dyn Master,
    node: NodeId,
    command: Command,
) -> Result<CommandOutput, MasterError> {
    until_answered(seams, master, node, call::Write { session: None, command }).await
}

/// Asks until there is an answer.
async fn until_answered<C: Call + Clone>(
    seams: &ChunkserverSeams,
    master: &dyn Master,
    node: NodeId,
    request: C,
) -> Result<C::Reply, MasterError> {
    loop {
        match request.clone().send(master, &Caller::Node(node)).await {
            Err(error) if matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Unknown | ErrorKind::NoSpace) => {
                tracing::info!(%error, "waiting for the masters");
                seams.clock.sleep(RETRY).await;
            }
            answer => return answer,
        }
    }
}

/// Sends a command once, as the node itself.
pub(crate) async fn call(master: &dyn Master, node: NodeId, command: Command) -> Result<CommandOutput, MasterError> {
    call::Write { session: None, command }.send(master, &Caller::Node(node)).await
}
