//! Derives the rings from the membership.
//!
//! A change of the ring's members creates a new ring with the next epoch. A bounded number of earlier rings stay for
//! readers while data moves; at the limit, the change waits. The wait is not recorded: the desired ring follows from
//! the nodes, so it is compared with the newest whenever a ring may have been retired.

use super::tx::Tx;
use crate::store::{KeyRange, ScanDirection, StoreError, Table};
use cairn_common::ids::Epoch;
use cairn_common::limits::{EPOCHS_KEPT_MAX, REPLICAS_DEFAULT};
use cairn_common::membership::{Membership, Node, NodeState};
use cairn_common::ring::{Member, RingSpec};

fn in_ring(node: &Node) -> bool {
    node.roles.chunkserver && node.state == NodeState::Live
}

fn wanted(membership: &Membership) -> Vec<Member> {
    let member = |node: &Node| Member { node: node.id, zone: node.zone.clone(), weight: node.weight };
    membership.nodes.values().filter(|node| in_ring(node)).map(member).collect()
}

/// Adds a ring if the desired one differs from the newest. Returns whether the newest is now the desired one.
///
/// While nothing refers to any chunk, earlier rings are dropped immediately: they exist for readers of chunks that were
/// referred to under them and have not moved, and there are none. A chunk that was written under one of them and is
/// committed later is checked against the ring at commit: replicas outside its owners are recorded as misplaced then.
/// So a new cluster of any size comes up without waiting for moves of nothing.
pub(super) fn renew(tx: &Tx<'_>, membership: &mut Membership) -> Result<bool, StoreError> {
    let members = wanted(membership);
    let current = membership.ring().map(|ring| ring.members.as_slice()).unwrap_or_default();
    if members == current {
        return Ok(true);
    }
    add(tx, membership, members)
}

/// Adds a ring of the same members, since fragments get other owners only with a new epoch. Returns whether there was room for it.
pub(super) fn repeat(tx: &Tx<'_>, membership: &mut Membership) -> Result<bool, StoreError> {
    let members = membership.ring().map(|ring| ring.members.clone()).unwrap_or_default();
    add(tx, membership, members)
}

fn add(tx: &Tx<'_>, membership: &mut Membership, members: Vec<Member>) -> Result<bool, StoreError> {
    if !anything_referenced(tx)? {
        let newest = membership.rings.pop();
        membership.rings.clear();
        membership.rings.push(after(newest.as_ref(), members));
        return Ok(true);
    }
    // The newest becomes one of those that are kept.
    if membership.rings.len() > EPOCHS_KEPT_MAX {
        return Ok(false);
    }
    let next = after(membership.ring(), members);
    membership.rings.push(next);
    Ok(true)
}

/// The ring over `members` that follows `newest`: as near to that one as shares allow, so that a change moves little more than it
/// must.
fn after(newest: Option<&RingSpec>, members: Vec<Member>) -> RingSpec {
    match newest {
        None => RingSpec::new(Epoch(1), members),
        Some(newest) => newest.followed_by(Epoch(newest.epoch.0 + 1), members),
    }
}

fn anything_referenced(tx: &Tx<'_>) -> Result<bool, StoreError> {
    let cursor = tx.view().scan(Table::References, KeyRange::default(), ScanDirection::Forward)?;
    Ok(cursor.row().is_some())
}

/// Raises the default replica count once there are enough nodes. Only a command lowers it.
pub(super) fn raise_replicas(membership: &mut Membership) {
    let serving = membership.nodes.values().filter(|node| in_ring(node)).count();
    if membership.replicas_rise && membership.replicas < REPLICAS_DEFAULT && serving >= usize::from(REPLICAS_DEFAULT) {
        membership.replicas = REPLICAS_DEFAULT;
    }
}
