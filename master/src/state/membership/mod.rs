//! Cluster membership. Node startup is in [`boot`], rings in [`ring`](super::ring).
//!
//! Every change writes the whole membership with a higher revision: it is small and rarely changes, and each revision
//! is complete.

mod boot;
mod leave;
mod take_in;

pub(super) use boot::{Booting, admit_disk, boot, serve};
pub(super) use leave::{drain, drain_volume, forget_node, remove_node};
pub(super) use take_in::take_in;

use super::tx::{ApplyResult, Tx};
use super::{MembershipIndex, authorization, bucket, coding, ring};
use crate::store::StoreError;
use crate::store::key::{CodingKey, JoinTokenKey, JoinTokenRow, LevelKey, MembershipKey, MembershipStampKey};
use cairn_common::coding::Coding;
use cairn_common::ids::{BootCount, ClusterId, Epoch, Generation, NodeId, VolumeId};
use cairn_common::limits::{NODES_MAX, TEXT_MAX_BYTES, VOTERS_DEFAULT};
use cairn_common::membership::{Membership, Node, NodeState, Roles, VolumeState};
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{CommandOutput, Refusal};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Characters kept of a replaced node's name, so that with its suffix it fits the name length limit.
const REPLACED_NAME_CHARS: usize = 50;

/// The first command of a cluster.
pub(super) fn init(tx: &mut Tx<'_>, cluster: ClusterId, replicas: u8, rise: bool) -> ApplyResult<CommandOutput> {
    if tx.members_if_any().is_some() {
        return Err(Refusal::AlreadyInitialised.into());
    }
    bucket::check_replicas(replicas)?;
    let membership = Membership {
        cluster,
        generation: Generation(1),
        revision: 0,
        nodes: BTreeMap::new(),
        rings: Vec::new(),
        replicas,
        replicas_rise: rise,
        voters: VOTERS_DEFAULT,
    };
    write(tx, membership)?;
    Ok(CommandOutput::Nothing)
}

/// Makes a changed membership the current one.
pub(super) fn write(tx: &mut Tx<'_>, mut membership: Membership) -> Result<(), StoreError> {
    let coding = coding::follow(tx, &mut membership)?;
    write_with(tx, membership, coding)
}

/// The same with the coding that belongs to it.
pub(super) fn write_with(
    tx: &mut Tx<'_>,
    mut membership: Membership,
    coding: Option<Arc<Coding>>,
) -> Result<(), StoreError> {
    membership.revision += 1;
    tx.put(&MembershipKey, &membership);
    tx.put(&MembershipStampKey, &tx.stamp());
    let known = tx.members_if_any();
    let mut members = MembershipIndex::new(membership, tx.stamp(), known.as_deref())?;
    if let Some(changed) = coding.as_ref().filter(|_| known.is_none_or(|known| known.coding != coding)) {
        tx.put(&CodingKey, &Extensible(Arc::clone(changed)));
    }
    members.coding = coding;
    tx.set_members(members);
    Ok(())
}

/// A node to be admitted.
pub(super) struct NewNode<'a> {
    pub(super) name: &'a str,
    pub(super) zone: &'a str,
    pub(super) weight: u32,
    pub(super) address: &'a str,
    pub(super) roles: Roles,
}

pub(super) fn add_node(tx: &mut Tx<'_>, new: &NewNode<'_>, join_token: Option<&str>) -> ApplyResult<CommandOutput> {
    for text in [new.name, new.zone] {
        check_text(text)?;
    }
    check_address(new.roles, new.address)?;
    let mut membership = tx.members().membership.clone();
    let token = join_token.map(|id| JoinTokenKey(id.to_owned()));
    let token = match token {
        Some(key) => Some((tx.get(&key)?.filter(|row| row.expires >= tx.stamp()).ok_or(Refusal::BadJoinToken)?, key)),
        None if membership.nodes.is_empty() => None,
        None => return Err(Refusal::BadJoinToken.into()),
    };
    if let Some((JoinTokenRow { used_by: Some(user), .. }, _)) = token {
        // The response was lost and the same process retries: it has not booted yet.
        let is_meant =
            |node: &&mut Node| node.state == NodeState::Joining && node.boot == BootCount(0) && node.name == new.name;
        let before = membership.nodes.get_mut(&user).filter(is_meant).ok_or(Refusal::BadJoinToken)?;
        if !tx.all_have_level(3)? {
            return Ok(CommandOutput::Node(user));
        }
        if before.address != new.address || before.roles != new.roles {
            return Err(Refusal::BadJoinToken.into());
        }
        // It may be another process after all. No two ever share an identity, so the first one is revoked.
        before.state = NodeState::Removed;
        authorization::revoke(tx);
    }
    let replaces = token.as_ref().and_then(|(row, _)| row.replaces);
    let taken = membership.nodes.values().find(|node| node.name == new.name && node.state != NodeState::Removed);
    match taken.map(|node| node.id) {
        Some(node) if replaces == Some(node) => rename_replaced(&mut membership, node),
        Some(_) => return Err(Refusal::NodeExists(new.name.to_owned()).into()),
        None => {}
    }
    if membership.nodes.values().filter(|node| node.state != NodeState::Removed).count() >= NODES_MAX {
        return Err(Refusal::Invalid(format!("a cluster has at most {NODES_MAX} nodes")).into());
    }
    // Removed nodes stay in the map, so no id is ever given twice.
    let id = NodeId(membership.nodes.last_key_value().map_or(1, |(last, _)| last.0 + 1));
    if let Some((row, key)) = token {
        tx.put(&key, &JoinTokenRow { used_by: Some(id), ..row });
    }
    let node = Node {
        id,
        name: new.name.to_owned(),
        zone: new.zone.to_owned(),
        weight: new.weight,
        address: new.address.to_owned(),
        roles: new.roles,
        state: NodeState::Joining,
        boot: BootCount(0),
        volumes: BTreeMap::new(),
    };
    membership.nodes.insert(id, node);
    write(tx, membership)?;
    Ok(CommandOutput::Node(id))
}

/// Gives a replaced node an unused name, so that its replacement can take the old one.
fn rename_replaced(membership: &mut Membership, id: NodeId) {
    let is_taken =
        |name: &str| membership.nodes.values().any(|node| node.name == name && node.state != NodeState::Removed);
    let old: String = membership.nodes[&id].name.chars().take(REPLACED_NAME_CHARS).collect();
    let numbered = (2..).map(|number| format!("{old}-replaced-{number}"));
    let name = std::iter::once(format!("{old}-replaced")).chain(numbered).find(|name| !is_taken(name));
    if let Some((name, node)) = name.zip(membership.nodes.get_mut(&id)) {
        node.name = name;
    }
}

/// `name`, or if a node has it, the same with the number `id`.
pub(crate) fn unused_name(membership: &Membership, name: &str, id: NodeId) -> String {
    if !membership.nodes.values().any(|node| node.name == name && node.state != NodeState::Removed) {
        return name.to_owned();
    }
    format!("{}-{}", name.chars().take(REPLACED_NAME_CHARS).collect::<String>(), id.0)
}

/// A node that is not removed.
fn find_node(membership: &mut Membership, id: NodeId) -> Result<&mut Node, Refusal> {
    let node = membership.nodes.get_mut(&id).filter(|node| node.state != NodeState::Removed);
    node.ok_or(Refusal::NoSuchNode(id))
}

fn check_text(text: &str) -> Result<(), Refusal> {
    if text.is_empty() || text.len() > TEXT_MAX_BYTES {
        return Err(Refusal::Invalid(format!("names, zones and addresses have 1 to {TEXT_MAX_BYTES} bytes")));
    }
    Ok(())
}

/// A gateway receives no frame requests, so it needs no address.
fn check_address(roles: Roles, address: &str) -> Result<(), Refusal> {
    if address.is_empty() && !roles.master && !roles.chunkserver { Ok(()) } else { check_text(address) }
}

/// Retires a volume permanently: its receipts no longer count, whatever the disk reports later (P6).
pub(super) fn retire_volume(tx: &mut Tx<'_>, node: NodeId, volume: VolumeId) -> ApplyResult<CommandOutput> {
    let mut membership = tx.members().membership.clone();
    let volumes = &mut find_node(&mut membership, node)?.volumes;
    let found = volumes.get_mut(&volume).ok_or(Refusal::NoSuchVolume { node, volume })?;
    if found.state != VolumeState::Retired {
        found.state = VolumeState::Retired;
        write(tx, membership)?;
    }
    Ok(CommandOutput::Nothing)
}

pub(super) fn set_node(
    tx: &mut Tx<'_>,
    node: NodeId,
    weight: Option<u32>,
    zone: Option<&str>,
) -> ApplyResult<CommandOutput> {
    if let Some(zone) = zone {
        check_text(zone)?;
    }
    let mut membership = tx.members().membership.clone();
    let found = find_node(&mut membership, node)?;
    found.weight = weight.unwrap_or(found.weight);
    found.zone = zone.map_or_else(|| found.zone.clone(), str::to_owned);
    if !ring::renew(tx, &mut membership)? {
        return Err(Refusal::TooManyEpochs.into());
    }
    let epoch = membership.epoch();
    if membership != tx.members().membership {
        write(tx, membership)?;
    }
    Ok(CommandOutput::Epoch(epoch))
}

/// Forgets rings whose moves are finished, and makes the ring that waited for that, if any.
pub(super) fn retire_epochs(tx: &mut Tx<'_>, before: Epoch) -> ApplyResult<CommandOutput> {
    let mut membership = tx.members().membership.clone();
    let newest = membership.epoch();
    membership.rings.retain(|ring| ring.epoch >= before || ring.epoch == newest);
    ring::renew(tx, &mut membership)?;
    if membership != tx.members().membership {
        write(tx, membership)?;
    }
    Ok(CommandOutput::Nothing)
}

/// Adds a node to the Raft group, or removes it. The group adjusts automatically.
pub(super) fn set_master(tx: &mut Tx<'_>, node: NodeId, master: bool) -> ApplyResult<CommandOutput> {
    let mut membership = tx.members().membership.clone();
    let found = find_node(&mut membership, node)?;
    // Refusals are part of the state, and masters of release 0.1.0 say the number.
    let name = if tx.all_have_level(3)? { found.name.clone() } else { node.to_string() };
    if master && found.address.is_empty() {
        return Err(Refusal::Invalid(format!("node {name} has no address under which masters could reach it")).into());
    }
    found.roles.master = master;
    let masters = membership.nodes.values().filter(|node| node.is_master());
    if masters.count() == 0 {
        return Err(Refusal::Invalid(format!("node {name} is the last master")).into());
    }
    if membership != tx.members().membership {
        write(tx, membership)?;
        if !master {
            authorization::revoke(tx);
        }
    }
    Ok(CommandOutput::Nothing)
}

/// Gives a master additional roles.
pub(super) fn add_roles(tx: &mut Tx<'_>, id: NodeId, roles: Roles) -> ApplyResult<CommandOutput> {
    let mut membership = tx.members().membership.clone();
    let node = find_node(&mut membership, id)?;
    if !node.roles.master {
        let reason = format!("node {} is no master: what else it does was decided when it joined", node.name);
        return Err(Refusal::Invalid(reason).into());
    }
    // It now supplies its weight and zone, like a joining node.
    if roles.chunkserver && !node.roles.chunkserver {
        node.state = NodeState::Joining;
    }
    node.roles.chunkserver |= roles.chunkserver;
    node.roles.gateway |= roles.gateway;
    if membership != tx.members().membership {
        write(tx, membership)?;
    }
    Ok(CommandOutput::Nothing)
}

/// Sets how many masters vote.
pub(super) fn set_voters(tx: &mut Tx<'_>, voters: u8) -> ApplyResult<CommandOutput> {
    if ![1, 3, 5].contains(&voters) {
        return Err(Refusal::Invalid(format!("{voters} voters: 1, 3 or 5 are allowed")).into());
    }
    let mut membership = tx.members().membership.clone();
    membership.voters = voters;
    if membership != tx.members().membership {
        write(tx, membership)?;
    }
    Ok(CommandOutput::Nothing)
}

/// Notes that all masters have a feature level. It never falls.
pub(super) fn set_level(tx: &mut Tx<'_>, level: u16) -> ApplyResult<CommandOutput> {
    let known = tx.get(&LevelKey)?.unwrap_or(1);
    tx.put(&LevelKey, &known.max(level));
    super::inline_total::count_on(tx)?;
    Ok(CommandOutput::Nothing)
}

pub(super) fn set_replicas(tx: &mut Tx<'_>, replicas: u8, rise: bool) -> ApplyResult<CommandOutput> {
    bucket::check_replicas(replicas)?;
    let mut membership = tx.members().membership.clone();
    (membership.replicas, membership.replicas_rise) = (replicas, rise);
    ring::raise_replicas(&mut membership);
    if membership != tx.members().membership {
        write(tx, membership)?;
    }
    Ok(CommandOutput::Nothing)
}
