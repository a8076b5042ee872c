//! Nodes and disks that are newer than a restored state.
//!
//! Only what is *ahead* of the state is taken in. A disk that is behind the last run in which it served is a copy, and a retired disk or a
//! removed node stays so. The state does not know the files of the time that it lost, so nothing is collected until an operator has looked.

use super::{check_text, find_node, unused_name, write};
use crate::state::collection;
use crate::state::tx::{ApplyResult, Tx};
use cairn_common::ids::{BootCount, Generation, NodeId};
use cairn_common::limits::{NODES_MAX, VOLUMES_MAX};
use cairn_common::membership::{Membership, Node, NodeState, Roles, Volume, VolumeState};
use cairn_common::wire::command::{CommandOutput, NewerDisk, NewerNode, Refusal, TakeIn};
use std::collections::BTreeMap;

/// No restore gives a run beyond this; one that is claimed would use up those of the node.
const BOOT_MAX: BootCount = BootCount(1 << 31);

pub(in crate::state) fn take_in(tx: &mut Tx<'_>, newer: &TakeIn) -> ApplyResult<CommandOutput> {
    let mut membership = tx.members().membership.clone();
    if membership.generation == Generation(1) {
        let reason = "this cluster was never restored, so nothing can be newer than its state".to_owned();
        return Err(Refusal::Invalid(reason).into());
    }
    if let Some(node) = newer.chunkserver.as_ref().filter(|_| !membership.nodes.contains_key(&newer.node)) {
        add_node(&mut membership, newer.node, node)?;
    }
    let node = find_node(&mut membership, newer.node)?;
    for disk in &newer.disks {
        add_disk(node, disk)?;
    }
    if membership != tx.members().membership {
        write(tx, membership)?;
        collection::set(tx, Some(true), false, None)?;
    }
    Ok(CommandOutput::Nothing)
}

fn add_node(membership: &mut Membership, id: NodeId, newer: &NewerNode) -> Result<(), Refusal> {
    check_text(&newer.name)?;
    check_text(&newer.address)?;
    if membership.nodes.values().filter(|node| node.state != NodeState::Removed).count() >= NODES_MAX {
        return Err(Refusal::Invalid(format!("a cluster has at most {NODES_MAX} nodes")));
    }
    let name = unused_name(membership, &newer.name, id);
    let node = Node {
        id,
        zone: name.clone(),
        name,
        weight: 0,
        address: newer.address.clone(),
        roles: Roles { master: false, chunkserver: true, gateway: newer.gateway.is_some() },
        state: NodeState::Joining,
        boot: BootCount(0),
        volumes: BTreeMap::new(),
    };
    membership.nodes.insert(id, node);
    Ok(())
}

fn add_disk(node: &mut Node, disk: &NewerDisk) -> Result<(), Refusal> {
    check_text(&disk.label)?;
    let (volume, stored) = (disk.volume, disk.boot);
    let refused = Refusal::NoSuchVolume { node: node.id, volume };
    if !node.roles.chunkserver || stored >= BOOT_MAX {
        return Err(refused);
    }
    match node.volumes.get(&volume) {
        Some(known) if !known.state.is_in_service() => return Err(refused),
        Some(known) if stored < known.served => {
            return Err(Refusal::StaleVolume { volume, stored, current: known.served });
        }
        Some(_) => {}
        None if node.volumes.values().filter(|known| known.state.is_in_service()).count() >= VOLUMES_MAX => {
            return Err(Refusal::Invalid(format!("a node has at most {VOLUMES_MAX} disks")));
        }
        None => {
            node.volumes.insert(volume, Volume { state: VolumeState::Live, label: disk.label.clone(), served: stored });
        }
    }
    node.boot = node.boot.max(stored);
    Ok(())
}
