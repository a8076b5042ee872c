//! Node startup: guards against clones, old images and stale disks.
//!
//! Two steps. `Boot` first increments the node's boot count: from then on no receipt of an earlier run counts. The node
//! stores the count on every disk. `Serve` lists the disks that have it, and only then may the ring include the node. A
//! disk whose count is below the last run in which it served is an older copy, and is refused under its identity.
//! Counts between the two are fine: a node may crash between them any number of times, and a disk may be absent,
//! read-only or full in some runs and return with its data; no promise relied on it meanwhile.

use super::{check_address, check_text, find_node, write};
use crate::state::tx::{ApplyResult, Tx};
use crate::state::{authorization, ring, session};
use crate::store::key::{JoinTokenKey, TotalsKey};
use crate::store::{KeyRange, StoreError};
use cairn_common::ids::{BootCount, NodeId, VolumeId};
use cairn_common::limits::{JOIN_TOKENS_MAX, VOLUMES_MAX};
use cairn_common::membership::{Membership, Node, NodeState, Volume, VolumeState};
use cairn_common::wire::command::{CommandOutput, Refusal};
use cairn_common::wire::disks::AdmitDisk;

/// A node that starts.
pub(in crate::state) struct Booting<'a> {
    pub(in crate::state) node: NodeId,
    pub(in crate::state) address: &'a str,
    /// Of a node that joins; later they are changed by `SetNode` alone.
    pub(in crate::state) weight: u32,
    pub(in crate::state) zone: &'a str,
    pub(in crate::state) volumes: &'a [(VolumeId, BootCount)],
    pub(in crate::state) new_disks: &'a [String],
}

pub(in crate::state) fn boot(tx: &mut Tx<'_>, booting: &Booting<'_>) -> ApplyResult<CommandOutput> {
    check_text(booting.zone)?;
    for label in booting.new_disks {
        check_text(label)?;
    }
    let mut membership = tx.members().membership.clone();
    let node = find_node(&mut membership, booting.node)?;
    check_address(node.roles, booting.address)?;
    for (volume, stored) in booting.volumes {
        check_volume(node, *volume, *stored)?;
    }
    forget_unused(node, booting);
    let live = node.volumes.values().filter(|volume| volume.state.is_in_service()).count();
    if live + booting.new_disks.len() > VOLUMES_MAX {
        return Err(Refusal::Invalid(format!("a node has at most {VOLUMES_MAX} disks")).into());
    }
    let new_volumes = admit_disks(tx, node, booting.new_disks)?;
    node.boot = BootCount(node.boot.0 + 1);
    node.address = booting.address.to_owned();
    // From then on only an administrator changes its ring position: a disk missing today must not move data either.
    if node.state == NodeState::Joining {
        node.weight = booting.weight;
        node.zone = booting.zone.to_owned();
    }
    let boot = node.boot;
    if tx.all_have_level(3)? {
        // Sessions of its earlier runs are orphaned, and data written in them waits for them to end.
        session::end_of_node(tx, booting.node)?;
    }
    write(tx, membership)?;
    Ok(CommandOutput::Boot { boot, new_volumes, stamp: tx.stamp() })
}

/// As [`boot`] for one disk, in the node's current run: receipts of its other disks go on counting.
pub(in crate::state) fn admit_disk(tx: &mut Tx<'_>, disk: &AdmitDisk) -> ApplyResult<CommandOutput> {
    check_text(&disk.label)?;
    let mut membership = tx.members().membership.clone();
    let node = find_node(&mut membership, disk.node)?;
    if node.boot != disk.boot || !node.roles.chunkserver {
        return Err(Refusal::StaleBoot { node: disk.node, boot: disk.boot }.into());
    }
    let new_volumes = match disk.known {
        Some((volume, stored)) => check_volume(node, volume, stored).map(|()| Vec::new())?,
        None if node.volumes.values().filter(|volume| volume.state.is_in_service()).count() >= VOLUMES_MAX => {
            return Err(Refusal::Invalid(format!("a node has at most {VOLUMES_MAX} disks")).into());
        }
        None => admit_disks(tx, node, std::slice::from_ref(&disk.label))?,
    };
    let replaced = disk.replaces.and_then(|volume| node.volumes.get_mut(&volume));
    // Not retired: it may have the last of something. But no table must count on it.
    replaced
        .filter(|volume| volume.state == VolumeState::Live)
        .into_iter()
        .for_each(|it| it.state = VolumeState::Draining);
    if membership != tx.members().membership {
        write(tx, membership)?;
    }
    Ok(CommandOutput::Boot { boot: disk.boot, new_volumes, stamp: tx.stamp() })
}

/// Whether a disk is in service and its last run is one that it can have seen.
fn check_volume(node: &Node, volume: VolumeId, stored: BootCount) -> Result<(), Refusal> {
    let found = node.volumes.get(&volume).filter(|found| found.state.is_in_service());
    let Some(found) = found else { return Err(Refusal::NoSuchVolume { node: node.id, volume }) };
    let served = found.served;
    if (served..=node.boot).contains(&stored) {
        Ok(())
    } else {
        Err(Refusal::StaleVolume { volume, stored, current: served })
    }
}

/// Drops volume ids that the node never served under and does not present: it crashed before storing them, or could
/// not. Nothing was written under them, and a node whose new disk always fails would run out of volume slots.
fn forget_unused(node: &mut Node, booting: &Booting<'_>) {
    let comes = |volume: &VolumeId| booting.volumes.iter().any(|(with, _)| with == volume);
    node.volumes.retain(|volume, found| !found.state.is_in_service() || found.served != BootCount(0) || comes(volume));
}

/// Gives new disks their identities.
fn admit_disks(tx: &mut Tx<'_>, node: &mut Node, labels: &[String]) -> Result<Vec<VolumeId>, StoreError> {
    let last = tx.get(&TotalsKey)?.unwrap_or_default().last_volume;
    // The stamp, or the next number where several are given out at one stamp: never one that was given out before.
    let first = tx.stamp().0.max(last.0 + 1);
    let new: Vec<VolumeId> = (first..).map(VolumeId).take(labels.len()).collect();
    let Some(newest) = new.last().copied() else { return Ok(new) };
    for (volume, label) in new.iter().zip(labels) {
        let (state, label, served) = (VolumeState::Live, label.clone(), BootCount(0));
        node.volumes.insert(*volume, Volume { state, label, served });
    }
    tx.totals(|totals| totals.last_volume = newest)?;
    Ok(new)
}

/// The node stored its count on these disks: it is in the cluster from here on.
pub(in crate::state) fn serve(
    tx: &mut Tx<'_>,
    id: NodeId,
    boot: BootCount,
    volumes: &[VolumeId],
) -> ApplyResult<CommandOutput> {
    let mut membership = tx.members().membership.clone();
    let node = find_node(&mut membership, id)?;
    if node.boot != boot || boot == BootCount(0) {
        return Err(Refusal::StaleBoot { node: id, boot }.into());
    }
    for volume in volumes {
        let Some(found) = node.volumes.get_mut(volume) else {
            return Err(Refusal::NoSuchVolume { node: id, volume: *volume }.into());
        };
        found.served = boot;
    }
    if node.state == NodeState::Joining {
        node.state = NodeState::Live;
        take_place(tx, &mut membership, id)?;
    }
    // At the limit of kept rings the node still serves; its ring is made when an older one is retired.
    ring::renew(tx, &mut membership)?;
    ring::raise_replicas(&mut membership);
    if membership != tx.members().membership {
        write(tx, membership)?;
    }
    Ok(CommandOutput::Nothing)
}

/// Takes the replaced node out of the ring in the same ring change, so that chunks move once. If it still runs, it is drained.
fn take_place(tx: &mut Tx<'_>, membership: &mut Membership, new: NodeId) -> Result<(), StoreError> {
    let tokens = tx.list::<JoinTokenKey>(KeyRange::prefix(JoinTokenKey::all()), JOIN_TOKENS_MAX)?;
    let own = tokens.into_iter().find(|(_, token)| token.used_by == Some(new) && token.replaces.is_some());
    let is_master = membership.nodes.get(&new).is_some_and(|node| node.roles.master);
    let Some(old) = own.and_then(|(_, token)| membership.nodes.get_mut(&token.replaces?)) else { return Ok(()) };
    if old.state == NodeState::Live {
        old.state = NodeState::Draining;
    }
    if is_master && old.roles.master {
        old.roles.master = false;
        authorization::revoke(tx);
    }
    Ok(())
}
