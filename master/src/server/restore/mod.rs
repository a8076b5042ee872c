//! Restores a state from a backup, when every master is lost: a new generation of the cluster, with one master.
//!
//! The cluster has changed since the backup was made. So every monotonic counter resumes far above where it was: stamps, the
//! revision of the membership, the ring's epoch, the runs of nodes, and the numbers of nodes. Whatever was given out in
//! between and is lost with the masters is never reused for something else. Nothing that chunkservers hold is removed until an
//! operator has checked: collection is paused.

use crate::server::machine::{FIRST, members_of_one};
use crate::server::peers::batch_of_page;
use crate::server::stores;
use crate::state::MembershipIndex;
use crate::store::key::{
    ClockKey, CollectionKey, LevelKey, MembershipKey, MembershipStampKey, RaftMembersKey, Record, RowKey, TotalsKey,
};
use crate::store::{MetaStore, MetaView, Position, RocksMemory, StoreError, WriteBatch};
use cairn_common::backup::{BackupError, BackupHeader, BackupReader};
use cairn_common::ids::{BootCount, Epoch, Generation, NodeId, Stamp, VolumeId};
use cairn_common::limits::EPOCHS_KEPT_MAX;
use cairn_common::membership::{Membership, Node, NodeState, Roles};
use cairn_common::seam::{Disk, seeded_bug};
use cairn_common::wire::DecodeError;
use cairn_common::wire::feature_level;
use cairn_common::wire::level::LEVEL_OF_0_2_0;
use std::collections::BTreeMap;
use std::path::Path;

/// How far stamps jump ahead.
const STAMPS: u64 = 1 << 40;
/// How far the membership's revision and the ring's epoch jump ahead.
const CHANGES: u64 = 1 << 20;
/// How far the runs of nodes and their numbers jump ahead.
const RUNS: u32 = 1 << 16;
const NODES: u32 = 1 << 12;

const CACHE_BYTES: usize = 16 << 20;
const BUFFER_BYTES: usize = 16 << 20;

/// A state could not be brought back.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The backup cannot be used.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// A page of it cannot be read.
    #[error("a page of the backup cannot be read: {0}")]
    Page(#[from] DecodeError),
    /// It cannot be kept.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// There is something already.
    #[error("{0} holds a master\'s state already; restore into an empty directory, or move that one away")]
    NotEmpty(String),
    /// The node joined after the backup was made.
    #[error(
        "the backup does not know the node whose identity this directory holds: it joined later. Restore into an empty directory"
    )]
    UnknownNode(NodeId),
    /// No node has the name that was given.
    #[error("the backup knows no node {0}; it knows {known}", known = .1.join(", "))]
    UnknownName(String, Vec<String>),
    /// It lacks what every state has.
    #[error("the backup holds no cluster")]
    NoCluster,
    /// It may hold what this release would misread.
    #[error("the backup is of feature level {0}, which a later release has brought: restore it with that release")]
    LaterRelease(u16),
}

/// The master that a state is brought back for.
#[derive(Clone, Debug)]
pub enum RestoredMaster {
    /// A node of the cluster, with the disks and the identity that it had.
    Known(NodeId),
    /// A node of the cluster by its name, whose identity is lost: its disks are there.
    Again(String),
    /// A new node.
    New {
        /// Its name.
        name: String,
        /// Where it is reached; it says so itself when it starts.
        address: String,
    },
}

/// What was brought back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored {
    /// The node that is the master now.
    pub node: NodeId,
    /// Its name. A new node whose name is taken gets its number appended.
    pub name: String,
    /// The generation that has begun.
    pub generation: Generation,
    /// No command that is in the state has a later stamp.
    pub stamp: Stamp,
}

/// Creates a master's directory from a backup. Durable on return; an unfinished directory has no current state. Blocks.
pub fn restore(
    folder: &Path,
    disk: &dyn Disk,
    backup: &BackupReader,
    master: &RestoredMaster,
) -> Result<Restored, RestoreError> {
    let memory = RocksMemory::new(CACHE_BYTES, BUFFER_BYTES);
    let made = stores::make_first(folder, disk, &memory, |store| {
        let nowhere = Position::default();
        backup.pages::<RestoreError>(|page| Ok(store.write(&batch_of_page(page)?, &nowhere)?))?;
        let (batch, restored) = begin_generation(store, &backup.header, master)?;
        store.write(&batch, &nowhere.after(FIRST.0, FIRST.1, restored.stamp, &batch))?;
        Ok::<Restored, RestoreError>(restored)
    })?;
    made.ok_or_else(|| RestoreError::NotEmpty(folder.display().to_string()))
}

/// What the new generation changes in the rows of the old one.
fn begin_generation(
    view: &dyn MetaView,
    header: &BackupHeader,
    master: &RestoredMaster,
) -> Result<(WriteBatch, Restored), RestoreError> {
    let mut membership = view.row(&MembershipKey)?.ok_or(RestoreError::NoCluster)?;
    let level = view.row(&LevelKey)?.unwrap_or(1);
    if level > feature_level() {
        return Err(RestoreError::LaterRelease(level));
    }
    let clock = view.row(&ClockKey)?.unwrap_or(Stamp::ZERO).max(header.stamp);
    let gap = if seeded_bug("restore-without-gap") { 0 } else { STAMPS };
    let stamp = Stamp(clock.0.saturating_add(gap)).max(Stamp::from_ms(header.made_ms));
    membership.generation = Generation(membership.generation.0 + 1);
    membership.revision += CHANGES;
    let node = take_over(&mut membership, master)?;
    move_on(&mut membership);
    let mut collection = view.row(&CollectionKey)?.unwrap_or_default();
    collection.paused = true;
    let mut totals = view.row(&TotalsKey)?.unwrap_or_default();
    totals.last_volume = VolumeId(totals.last_volume.0.max(stamp.0));
    // Must be readable as a whole, or the master would not start.
    let name = membership.nodes[&node].name.clone();
    let restored = Restored { node, name, generation: membership.generation, stamp };
    MembershipIndex::new(membership.clone(), stamp, None)?;
    let mut batch = WriteBatch::new();
    put(&mut batch, &ClockKey, &stamp);
    put(&mut batch, &MembershipKey, &membership);
    put(&mut batch, &MembershipStampKey, &stamp);
    put(&mut batch, &CollectionKey, &collection);
    put(&mut batch, &TotalsKey, &totals);
    // Levels up to this one wait for masters only, and no other master is left. Later ones wait for all nodes, so a restore finishes no upgrade.
    put(&mut batch, &LevelKey, &level.max(LEVEL_OF_0_2_0));
    put(&mut batch, &RaftMembersKey, &members_of_one(node));
    Ok((batch, restored))
}

fn put<K: RowKey>(batch: &mut WriteBatch, key: &K, row: &K::Row) {
    batch.put(K::TABLE, key.encode(), row.to_bytes(&mut Vec::new()));
}

/// Makes one node the only master. The others are lost: those that were nothing else are removed.
fn take_over(membership: &mut Membership, master: &RestoredMaster) -> Result<NodeId, RestoreError> {
    for node in membership.nodes.values_mut().filter(|node| node.roles.master) {
        node.roles.master = false;
        if !node.roles.chunkserver && !node.roles.gateway {
            node.state = NodeState::Removed;
        }
    }
    // Nodes may have joined since: their numbers are not given out again.
    let next = NodeId(membership.nodes.last_key_value().map_or(1, |(last, _)| last.0) + NODES);
    let only_master = Roles { master: true, chunkserver: false, gateway: false };
    let blank = |name: &str, address: &str, state| Node {
        id: next,
        name: name.to_owned(),
        zone: name.to_owned(),
        weight: 0,
        address: address.to_owned(),
        roles: only_master,
        state,
        boot: BootCount(0),
        volumes: BTreeMap::new(),
    };
    let again = match master {
        RestoredMaster::New { .. } => None,
        RestoredMaster::Known(id) => Some(*id),
        RestoredMaster::Again(name) => {
            let is_there = |node: &&Node| node.state != NodeState::Removed;
            let named = membership.nodes.values().filter(is_there).find(|node| node.name == *name);
            let known = || membership.nodes.values().filter(is_there).map(|node| node.name.clone()).collect();
            Some(named.ok_or_else(|| RestoreError::UnknownName(name.clone(), known()))?.id)
        }
    };
    match (master, again) {
        (RestoredMaster::New { name, address }, _) => {
            // It declares its other roles when it starts.
            let is_taken = membership.nodes.values().any(|node| node.name == *name && node.state != NodeState::Removed);
            let name = if is_taken { format!("{name}-{}", next.0) } else { name.clone() };
            membership.nodes.insert(next, blank(&name, address, NodeState::Joining));
            Ok(next)
        }
        (_, id) => {
            let id = id.unwrap_or(next);
            let node = membership.nodes.get_mut(&id).ok_or(RestoreError::UnknownNode(id))?;
            node.roles.master = true;
            if node.state == NodeState::Removed {
                node.state = NodeState::Live;
            }
            membership.nodes.insert(next, blank("restored", "", NodeState::Removed));
            Ok(id)
        }
    }
}

/// Raises what only grows.
fn move_on(membership: &mut Membership) {
    for node in membership.nodes.values_mut() {
        // Disks may have served in runs that the backup does not know: those between the two are taken for known.
        node.boot = BootCount(node.boot.0 + RUNS);
    }
    if let Some(newest) = membership.rings.last() {
        let next = newest.followed_by(Epoch(newest.epoch.0 + CHANGES), newest.members.clone());
        membership.rings.push(next);
        let over = membership.rings.len().saturating_sub(EPOCHS_KEPT_MAX + 1);
        membership.rings.drain(..over);
    }
}

#[cfg(test)]
mod tests;
