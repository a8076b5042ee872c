//! Restores a state from a backup, when every master is lost: a new generation of the cluster, with one master.
//!
//! The cluster has changed since the backup was made. So every monotonic counter resumes far above where it was: stamps, the
//! revision of the membership, the ring's epoch, the runs and the numbers of nodes, and the index and term of the log. Whatever was given out in
//! between and is lost with the masters is never reused for something else. Nothing that chunkservers hold is removed until an
//! operator has checked: collection is paused.
//!
//! One backup may be restored any number of times, and nothing remembers the attempts before. So the counters also follow the time of
//! the restore, which is what tells two attempts apart.

mod replay;

pub use replay::Replay;

use crate::query::QueryError;
use crate::raft::BatchError;
use crate::server::machine::{FIRST, members_of_one};
use crate::server::stores;
use crate::state::{MembershipIndex, unused_name};
use crate::store::key::{
    ClockKey, CollectionKey, LevelKey, MembershipKey, MembershipStampKey, RaftMembersKey, Record, RowKey, TotalsKey,
};
use crate::store::{MetaStore, MetaView, Position, RocksMemory, RocksStore, StoreError, WriteBatch};
use cairn_common::backup::{BackupError, BackupHeader, BackupReader};
use cairn_common::ids::{BootCount, Epoch, Generation, NodeId, Stamp, VolumeId};
use cairn_common::limits::{CLOCKS_APART_MAX_MS, EPOCHS_KEPT_MAX};
use cairn_common::membership::{Membership, Node, NodeState, Roles};
use cairn_common::seam::{Disk, seeded_bug};
use cairn_common::wire::DecodeError;
use cairn_common::wire::feature_level;
use cairn_common::wire::level::LEVEL_OF_0_2_0;
use std::collections::BTreeMap;
use std::ops::Add;
use std::path::Path;

/// How far stamps jump ahead.
const STAMPS: u64 = 1 << 40;
/// The same if they are that far ahead of the clocks already, from an earlier restore.
const STAMPS_MIN: u64 = 1 << 34;
/// How far the membership's revision and the ring's epoch jump ahead.
const CHANGES: u64 = 1 << 20;
/// How far the runs of nodes and their numbers jump ahead.
const RUNS: u32 = 1 << 16;
const NODES: u32 = 1 << 12;

/// The first of January 2026, in milliseconds since 1970: counters of 32 bits follow the seconds since then.
const SECONDS_FROM_MS: u64 = 1_767_225_600_000;
/// A clock that is absurdly far ahead uses up no more of them.
const SECONDS_MAX: u32 = 1 << 30;
/// How far a restore moves the cluster's time beyond that of the backup, at most: 30 days. A master's start judges a clock that is further ahead.
const TIME_AHEAD_MAX_MS: u64 = 30 * 86_400_000;
/// Stamps that are left out for each millisecond of the backup's age. While the cluster's time is ahead, each command takes just one.
const STAMPS_PER_MS: u64 = 1 << 10;

/// More entries than a log gets in a second, on average: each takes a sync.
const ENTRIES_PER_SECOND: u64 = 1 << 14;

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
    /// The log since cannot be applied.
    #[error("{0}. With --stamp a backup is restored without the log since")]
    Log(#[from] BatchError),
    /// It cannot be kept.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Its rows cannot be read.
    #[error(transparent)]
    Query(#[from] QueryError),
    /// There is something already.
    #[error("{0} holds a master\'s state already; restore into an empty directory, or move that one away")]
    NotEmpty(String),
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
    Known {
        /// Its number.
        id: NodeId,
        /// Its name, if it joined after the backup was made.
        name: String,
    },
    /// A node of the cluster by its name, whose identity is lost: its disks are there.
    Again(String),
    /// A new node of this name. It says where it is reached when it starts.
    New(String),
}

/// What was brought back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored {
    /// The node that is the master now.
    pub node: NodeId,
    /// Its name. A new node whose name is taken gets its number appended.
    pub name: String,
    /// The membership with which the new generation begins.
    pub membership: Membership,
    /// No command that is in the state has a later stamp.
    pub stamp: Stamp,
}

/// Creates a master's directory from a backup, at the time `now_ms`. `decide` applies the log since, and names the master and the newest stamp
/// that is known to have been given out. Durable on return; an unfinished directory has no current state. Blocks.
pub fn restore<E: From<RestoreError> + From<StoreError>>(
    folder: &Path,
    disk: &dyn Disk,
    backup: &BackupReader,
    now_ms: u64,
    decide: impl FnOnce(&mut Replay<'_>) -> Result<(RestoredMaster, Stamp), E>,
) -> Result<Restored, E> {
    let made = stores::make_first(folder, disk, &RocksMemory::new(CACHE_BYTES, BUFFER_BYTES), |store| {
        let mut state = Replay::load(store, backup)?;
        let (master, given_out) = decide(&mut state)?;
        state.header.stamp = state.header.stamp.max(given_out);
        let (batch, restored) = begin_generation(store, &state.header, &master, now_ms)?;
        let (index, term) = first_entry(now_ms);
        store.write(&batch, &Position::default().after(index, term, restored.stamp, &batch))?;
        Ok::<Restored, E>(restored)
    })?;
    made.ok_or_else(|| RestoreError::NotEmpty(folder.display().to_string()).into())
}

/// Gives `look` the state that [`restore`] would begin with, in a database at `scratch`, which the caller removes. Blocks.
pub fn rehearse<T, E: From<RestoreError> + From<StoreError>>(
    scratch: &Path,
    backup: &BackupReader,
    look: impl FnOnce(&mut Replay<'_>) -> Result<T, E>,
) -> Result<T, E> {
    let store = RocksStore::open(scratch, &RocksMemory::new(CACHE_BYTES, BUFFER_BYTES))?;
    look(&mut Replay::load(&store, backup)?)
}

/// The feature level of a state, if this release knows it.
fn level_of(view: &dyn MetaView) -> Result<u16, RestoreError> {
    let level = view.row(&LevelKey)?.unwrap_or(1);
    if level > feature_level() { Err(RestoreError::LaterRelease(level)) } else { Ok(level) }
}

/// What the new generation changes in the rows of the old one.
fn begin_generation(
    view: &dyn MetaView,
    header: &BackupHeader,
    master: &RestoredMaster,
    now_ms: u64,
) -> Result<(WriteBatch, Restored), RestoreError> {
    let mut membership = view.row(&MembershipKey)?.ok_or(RestoreError::NoCluster)?;
    let level = level_of(view)?;
    let clock = view.row(&ClockKey)?.unwrap_or(Stamp::ZERO).max(header.stamp);
    let ahead = clock.0.saturating_sub(Stamp::from_ms(header.made_ms).plus_ms(CLOCKS_APART_MAX_MS).0);
    let gap = if seeded_bug("restore-without-gap") { 0 } else { STAMPS.saturating_sub(ahead).max(STAMPS_MIN) };
    let age_ms = now_ms.saturating_sub(header.made_ms).min(TIME_AHEAD_MAX_MS);
    // A time that was far ahead has gone on at half speed.
    let run_ms = if ahead > STAMPS { age_ms / 2 } else { 0 };
    let stamp = Stamp(clock.0.saturating_add(gap + age_ms * STAMPS_PER_MS))
        .plus_ms(run_ms)
        .max(Stamp::from_ms(header.made_ms + age_ms));
    let seconds = seconds(now_ms);
    membership.generation = Generation(membership.generation.0 + 1);
    membership.revision = above(membership.revision, now_ms, CHANGES);
    let node = take_over(&mut membership, master, seconds)?;
    move_on(&mut membership, seconds);
    let mut collection = view.row(&CollectionKey)?.unwrap_or_default();
    collection.paused = true;
    let mut totals = view.row(&TotalsKey)?.unwrap_or_default();
    totals.last_volume = VolumeId(totals.last_volume.0.max(stamp.0));
    // Must be readable as a whole, or the master would not start.
    let name = membership.nodes[&node].name.clone();
    let restored = Restored { node, name, membership: membership.clone(), stamp };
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

/// What counters of 32 bits follow.
fn seconds(now_ms: u64) -> u32 {
    u32::try_from(now_ms.saturating_sub(SECONDS_FROM_MS) / 1000).unwrap_or(u32::MAX).min(SECONDS_MAX)
}

/// Index and term with which the log begins. To Raft, a master from before the restore is then far behind: it gets no vote, and deposes no leader.
fn first_entry(now_ms: u64) -> (u64, u64) {
    let seconds = u64::from(seconds(now_ms));
    (FIRST.0 + seconds * ENTRIES_PER_SECOND, FIRST.1 + seconds)
}

fn put<K: RowKey>(batch: &mut WriteBatch, key: &K, row: &K::Row) {
    batch.put(K::TABLE, key.encode(), row.to_bytes(&mut Vec::new()));
}

/// Where a counter resumes: at the time, which no earlier restore has reached; or `gap` further, if it is beyond that already.
fn above<T: Ord + Add<Output = T>>(known: T, time: T, gap: T) -> T {
    if time > known { time } else { known + gap }
}

/// Makes one node the only master. The others are lost: those that were nothing else are removed.
fn take_over(membership: &mut Membership, master: &RestoredMaster, seconds: u32) -> Result<NodeId, RestoreError> {
    let there = || membership.nodes.values().filter(|node| node.state != NodeState::Removed);
    let (known, name) = match master {
        RestoredMaster::New(name) => (None, name),
        RestoredMaster::Known { id, name } => (Some(*id), name),
        RestoredMaster::Again(name) => {
            let unknown = || RestoreError::UnknownName(name.clone(), there().map(|node| node.name.clone()).collect());
            (Some(there().find(|node| node.name == *name).ok_or_else(unknown)?.id), name)
        }
    };
    for node in membership.nodes.values_mut().filter(|node| node.roles.master) {
        node.roles.master = false;
        if !node.roles.chunkserver && !node.roles.gateway {
            node.state = NodeState::Removed;
        }
    }
    // Nodes may have joined since: their numbers are not given out again.
    let last = membership.nodes.keys().copied().chain(known).max().map_or(1, |last| last.0);
    let next = NodeId(above(last, seconds, NODES));
    let blank = |id, name: String, state| Node {
        id,
        zone: name.clone(),
        name,
        weight: 0,
        address: String::new(),
        roles: Roles { master: true, chunkserver: false, gateway: false },
        state,
        boot: BootCount(0),
        volumes: BTreeMap::new(),
    };
    let id = known.unwrap_or(next);
    let name = unused_name(membership, name, id);
    // One that the backup does not know declares its other roles when it starts.
    let node = membership.nodes.entry(id).or_insert_with(|| blank(id, name, NodeState::Joining));
    node.roles.master = true;
    if node.state == NodeState::Removed {
        node.state = NodeState::Live;
    }
    membership.nodes.entry(next).or_insert_with(|| blank(next, "restored".to_owned(), NodeState::Removed));
    Ok(id)
}

/// Raises what only grows.
fn move_on(membership: &mut Membership, seconds: u32) {
    for node in membership.nodes.values_mut() {
        // Disks may have served in runs that the backup does not know: those between the two are taken for known.
        node.boot = BootCount(above(node.boot.0, seconds, RUNS));
    }
    if let Some(newest) = membership.rings.last() {
        let epoch = Epoch(above(newest.epoch.0, u64::from(seconds), CHANGES));
        let next = newest.followed_by(epoch, newest.members.clone());
        membership.rings.push(next);
        let over = membership.rings.len().saturating_sub(EPOCHS_KEPT_MAX + 1);
        membership.rings.drain(..over);
    }
}

#[cfg(test)]
mod tests;
