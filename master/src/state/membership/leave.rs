//! Removing nodes: first from the ring, later permanently. Also draining disks.
//!
//! A node out of the ring continues to serve its chunks, so that they can be fetched from it. A node that was
//! unresponsive for too long gets the same state: if it returns, its chunks are usable again, and an administrator
//! decides about the node. Such nodes are recorded, so that they are not reported as drained. Only heartbeats show
//! whether the others have *free space*; the leader checks that before it proposes.

use super::{find_node, ring, write};
use crate::state::tx::{ApplyResult, Tx};
use crate::state::{authorization, coding};
use crate::store::StoreError;
use crate::store::key::SilentKey;
use cairn_common::ids::{NodeId, VolumeId};
use cairn_common::membership::{Membership, Node, NodeState, VolumeState};
use cairn_common::wire::command::{CommandOutput, Refusal};

/// Takes a node out of the ring, or back in.
pub(in crate::state) fn drain(tx: &mut Tx<'_>, id: NodeId, undo: bool) -> ApplyResult<CommandOutput> {
    let mut membership = tx.members().membership.clone();
    let node = find_node(&mut membership, id)?;
    // The leader drains only unresponsive nodes.
    let is_silent = !undo && node.state == NodeState::Live && tx.is_leaders_own();
    match (node.state, undo) {
        (NodeState::Live, false) => node.state = NodeState::Draining,
        (NodeState::Draining, true) => node.state = NodeState::Live,
        (NodeState::Draining, false) | (NodeState::Live, true) => {
            if !tx.is_leaders_own() {
                note_silent(tx, id, false)?;
            }
            return Ok(CommandOutput::Epoch(membership.epoch()));
        }
        (NodeState::Joining | NodeState::Removed, _) => return Err(Refusal::NoSuchNode(id).into()),
    }
    if !undo {
        check_enough(&membership)?;
    }
    if !ring::renew(tx, &mut membership)? {
        return Err(Refusal::TooManyEpochs.into());
    }
    if !undo {
        coding::check_disks(tx, &membership)?;
    }
    let epoch = membership.epoch();
    write(tx, membership)?;
    note_silent(tx, id, is_silent)?;
    Ok(CommandOutput::Epoch(epoch))
}

/// Records whether a node is out of the ring because it was unresponsive.
fn note_silent(tx: &mut Tx<'_>, id: NodeId, is_silent: bool) -> Result<(), StoreError> {
    let mut silent = tx.get(&SilentKey)?.unwrap_or_default();
    match silent.binary_search(&id) {
        Err(place) if is_silent && tx.all_have_level(3)? => silent.insert(place, id),
        Ok(place) if !is_silent => drop(silent.remove(place)),
        _ => return Ok(()),
    }
    if silent.is_empty() {
        tx.delete(&SilentKey);
    } else {
        tx.put(&SilentKey, &silent);
    }
    Ok(())
}

/// Drains a disk onto the node's other disks, or returns it to use.
pub(in crate::state) fn drain_volume(
    tx: &mut Tx<'_>,
    id: NodeId,
    volume: VolumeId,
    undo: bool,
) -> ApplyResult<CommandOutput> {
    let mut membership = tx.members().membership.clone();
    let node = find_node(&mut membership, id)?;
    let others = node.volumes.iter().filter(|(other, it)| **other != volume && it.state == VolumeState::Live).count();
    let found = node.volumes.get_mut(&volume).filter(|found| found.state.is_in_service());
    let found = found.ok_or(Refusal::NoSuchVolume { node: id, volume })?;
    if others == 0 && !undo {
        let reason = "the node has no other disk that could take what is on this one: drain the node".to_owned();
        return Err(Refusal::Invalid(reason).into());
    }
    let state = if undo { VolumeState::Live } else { VolumeState::Draining };
    if found.state != state {
        found.state = state;
        if !undo {
            coding::check_disks(tx, &membership)?;
        }
        write(tx, membership)?;
    }
    Ok(CommandOutput::Nothing)
}

/// Replicas need distinct nodes: a ring smaller than the replica count would leave every chunk under-replicated.
fn check_enough(membership: &Membership) -> Result<(), Refusal> {
    let left = membership.nodes.values().filter(|node| holds_chunks(node)).count();
    let needed = membership.replicas;
    if left < usize::from(needed).max(1) { Err(Refusal::TooFewNodes { left, needed }) } else { Ok(()) }
}

fn holds_chunks(node: &Node) -> bool {
    node.roles.chunkserver && node.state == NodeState::Live
}

/// Forgets a node. Its id and its key are never reused, and its receipts no longer count.
pub(in crate::state) fn remove_node(tx: &mut Tx<'_>, id: NodeId) -> ApplyResult<CommandOutput> {
    let mut membership = tx.members().membership.clone();
    let node = find_node(&mut membership, id)?;
    if holds_chunks(node) {
        return Err(Refusal::NodeInRing(id).into());
    }
    node.state = NodeState::Removed;
    write(tx, membership)?;
    note_silent(tx, id, false)?;
    authorization::revoke(tx);
    Ok(CommandOutput::Nothing)
}

/// Forgets a node that will never return, whether or not it is in the ring: the other nodes re-replicate its chunks from their own replicas.
pub(in crate::state) fn forget_node(tx: &mut Tx<'_>, id: NodeId) -> ApplyResult<CommandOutput> {
    let mut membership = tx.members().membership.clone();
    let node = find_node(&mut membership, id)?;
    let was_in_ring = holds_chunks(node);
    let name = node.name.clone();
    node.state = NodeState::Removed;
    if was_in_ring && !membership.nodes.values().any(holds_chunks) {
        let reason = format!("node {name} is the only one that holds chunks: let another one join first");
        return Err(Refusal::Invalid(reason).into());
    }
    if !ring::renew(tx, &mut membership)? {
        return Err(Refusal::TooManyEpochs.into());
    }
    write(tx, membership)?;
    note_silent(tx, id, false)?;
    authorization::revoke(tx);
    Ok(CommandOutput::Nothing)
}
