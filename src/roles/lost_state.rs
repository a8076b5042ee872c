//! A node with disks that has lost its master's state, or its whole data directory.
//!
//! Its disks may hold the only backup and the only replicas, so it must not simply refuse to start. It answers a restore, and waits for other
//! masters. It does not take part while the group counts on what it has promised. Once it was taken out, or the cluster restored, it begins anew
//! as a standby.

use super::admission;
use super::cluster;
use super::identity::{DataFolder, Identity};
use super::server::Shared;
use super::settings::RoleSettings;
use cairn_chunkserver::store::volume::identity_of;
use cairn_common::error::ErrorKind;
use cairn_common::ids::{Generation, NodeId};
use cairn_common::membership::Membership;
use cairn_common::remedy::NodeRemedy;
use cairn_common::seam::RealDisk;
use cairn_common::wire::master::{Call as _, Caller, Master, MasterError, MasterMember, MasterRole, call};
use cairn_master::{forget_member, has_state, note_member, was_member};
use std::sync::Arc;
use std::time::Duration;

/// Pause before the masters are asked again.
const RETRY: Duration = Duration::from_millis(500);

/// The identity of a node without `node.json` that was given `--join`, from its disks and a `cluster.key` in its data directory.
pub(super) fn identity_from_disks(settings: &RoleSettings, data: &DataFolder) -> Option<Identity> {
    let key = cluster::read_key(data).ok().filter(|_| settings.join.is_some())?;
    let disk = settings.disks.iter().find_map(|disk| identity_of(Arc::new(RealDisk), disk).ok().flatten())?;
    Some(Identity::derive(&key, disk.cluster, disk.generation, disk.node))
}

/// The same, to start with. It is not stored: the key may be the wrong one.
pub(super) fn recover_identity(settings: &RoleSettings, data: &DataFolder) -> anyhow::Result<Option<Identity>> {
    let Some(identity) = identity_from_disks(settings, data) else { return Ok(None) };
    note_member(&RealDisk, &data.file("master"))?;
    tracing::warn!(node = %identity.node, "this node has its identity from its disks and cluster.key");
    if !settings.roles.master {
        tracing::warn!("only masters need cluster.key: remove it from this data directory when the node is ready");
    }
    Ok(Some(identity))
}

/// Whether this node starts without its master, for now.
pub(super) fn is_lost(settings: &RoleSettings, data: &DataFolder, identity: &Identity) -> anyhow::Result<bool> {
    let folder = data.file("master");
    let is_combined = settings.roles.master && settings.roles.chunkserver;
    if !is_combined || has_state(&RealDisk, &folder)? || !was_member(&RealDisk, &folder)? {
        return Ok(false);
    }
    Ok(!cluster::other_masters(settings, data, identity)?.is_empty())
}

/// Whether the masters were restored since this node `joined` them; `None`: it made its cluster, or does not remember.
fn is_restored_since(joined: Option<&Membership>, now: &Membership) -> bool {
    joined.map_or(now.generation > Generation(1), |joined| now.is_restored_since(joined))
}

/// Whether the leader relies on a vote of this member, or on entries that it has acknowledged.
fn is_counted_on(member: &MasterMember) -> bool {
    matches!(member.role, MasterRole::Leader | MasterRole::Voter) || member.matched > 0
}

/// The members of the Raft group, as its leader has applied them. `None`: it does not say, as one of release 0.2.0 does to masters only.
async fn group(shared: &Shared, node: NodeId, masters: &dyn Master) -> Option<Vec<MasterMember>> {
    loop {
        match call::Masters.send(masters, &Caller::Node(node)).await {
            Err(error) if matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Unknown) => {
                shared.clock.sleep(RETRY).await;
            }
            group => return Some(group.ok()?.members),
        }
    }
}

/// Waits for other masters, and answers whether this node may be one again.
pub(super) async fn may_begin_anew(
    shared: &Shared,
    data: &DataFolder,
    identity: &Identity,
    masters: &dyn Master,
) -> anyhow::Result<bool> {
    let folder = data.file("master");
    tracing::error!(
        "the state of this node's master is gone from {}. If that is on a disk that is not mounted, mount it and start again. Meanwhile \
         this node waits for other masters. {}",
        folder.display(),
        NodeRemedy::RestoreMasters { data: &shared.settings.data }
    );
    let mut is_offered = false;
    let membership = loop {
        match (call::Membership { revision: 0 }).send(masters, &Caller::Node(identity.node)).await {
            Ok(Some(membership)) => break membership,
            Err(MasterError::Denied) if !is_offered => {
                is_offered = true;
                admission::take_in(shared, data, identity, masters).await;
            }
            Err(error) if matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Unknown) => {
                tracing::info!(%error, "waiting for the masters");
                shared.clock.sleep(RETRY).await;
            }
            // The chunkserver's start says what it means.
            Ok(None) | Err(_) => return Ok(false),
        }
    };
    let is_released = match group(shared, identity.node, masters).await {
        Some(members) => !members.iter().any(|member| member.node == identity.node && is_counted_on(member)),
        None => {
            is_restored_since(cluster::joined(data)?.as_ref(), &membership)
                && membership.nodes.get(&identity.node).is_some_and(|node| !node.roles.master)
        }
    };
    if !is_released {
        tracing::error!("this node serves without its master. {}", NodeRemedy::ReplaceMaster);
        return Ok(false);
    }
    // In this order: with neither `joined` nor the mark of a member, this node would begin a cluster of its own; and the state of a
    // master without an identity beside it is refused at the next start.
    cluster::write_joined(data, &membership)?;
    if data.identity(&RealDisk)?.is_none() {
        // It was taken from the disks, and the masters have accepted it.
        data.store_identity(&RealDisk, identity)?;
    }
    forget_member(&RealDisk, &folder)?;
    tracing::warn!("the masters do not count on the lost state; this node votes again after `cairn admin master add`");
    Ok(true)
}
