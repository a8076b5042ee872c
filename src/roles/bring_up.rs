//! The part of a start that needs masters which lead: the node's new run, its chunkserver, and its place in the Raft group.

use super::admission;
use super::announce::announce;
use super::identity::{DataFolder, Identity};
use super::modes;
use super::readiness;
use super::server::Shared;
use cairn_chunkserver::store::index::RocksIndexes;
use cairn_chunkserver::{Chunkserver, DiskConfig, FailedDisk, StartError};
use cairn_common::ids::{BootCount, KeyId, NodeId};
use cairn_common::seam::{Pool, RealDisk};
use cairn_common::wire::master::{
    Call as _, Caller, Heartbeat, Master, MasterCall, MasterError, MasterMember, MasterRequest, MasterRole,
    MastersStatus, call,
};
use cairn_master::MasterServer;
use std::sync::Arc;
use std::time::Duration;

/// How long a start waits until the masters' group has the members that it should have.
const SETTLE_PATIENCE: Duration = Duration::from_secs(30);
/// Pause between two looks at it, or a sixteenth of the wait so far: each answer names all masters, and all may be starting.
const SETTLE_PAUSE: Duration = Duration::from_millis(50);
/// Threads that read from disks.
const DISK_READERS: usize = 16;
/// Memory for rows of the chunk indexes that are not on disk yet.
const INDEX_BUFFER_BYTES: usize = 8 << 20;

/// What has come up.
#[derive(Default)]
pub(super) struct Started {
    pub(super) chunkserver: Option<Chunkserver>,
    /// The run of a node that is no chunkserver.
    pub(super) boot: Option<BootCount>,
    /// The disks of a node that serves without its chunkserver.
    pub(super) unfit: Vec<FailedDisk>,
}

/// Starts the chunkserver, or says that a node without one has started; and waits until its master's group is as it should be.
pub(super) async fn start_with_masters(
    shared: &Shared,
    data: &DataFolder,
    identity: &Identity,
    master: &Arc<dyn Master>,
    own: Option<&Arc<MasterServer>>,
) -> anyhow::Result<Started> {
    if let Some(own) = own {
        own.declare_roles(shared.settings.roles).await;
    }
    let started = match start_chunkserver(shared, identity, master, own).await {
        Err(error)
            if matches!(error.downcast_ref(), Some(StartError::Refused(MasterError::Denied)))
                && admission::take_in(shared, data, identity, master.as_ref()).await =>
        {
            start_chunkserver(shared, identity, master, own).await
        }
        started => started,
    };
    let started = match started {
        Ok(Some(chunkserver)) => Started { chunkserver: Some(chunkserver), ..Started::default() },
        Ok(None) => {
            let explain = |error: anyhow::Error| match error.downcast_ref() {
                Some(MasterError::Denied) => StartError::Refused(MasterError::Denied).into(),
                _ => error,
            };
            let boot = announce(shared, identity.node, master.as_ref()).await.map_err(explain)?;
            Started { boot: Some(boot), ..Started::default() }
        }
        Err(error) => match error.downcast_ref() {
            // The other masters may need its vote. As a chunkserver the node is silent.
            Some(StartError::NoDisk(faults)) if own.is_some_and(|own| own.has_others() && !own.is_waiting()) => {
                tracing::error!("this node serves without its chunkserver: {error}");
                Started { unfit: faults.clone(), ..Started::default() }
            }
            _ => return Err(error),
        },
    };
    let Some(own) = own else { return Ok(started) };
    let is_complete = tokio::select! {
        biased;
        is_complete = wait_for_group(shared, own, identity.node, master.as_ref()) => is_complete,
        never = send_heartbeats(shared, identity.node, started.boot, master.as_ref()) => never,
    };
    if !is_complete {
        tracing::warn!("the Raft group is not complete yet; see `cairn admin master ls`");
    }
    Ok(started)
}

/// Keeps a node without disks from counting as silent before its readiness check begins. A chunkserver, which has no `boot` here, sends its own.
async fn send_heartbeats(shared: &Shared, node: NodeId, boot: Option<BootCount>, master: &dyn Master) -> ! {
    let Some(boot) = boot else { std::future::pending().await };
    loop {
        shared.clock.sleep(readiness::PAUSE).await;
        let request = MasterRequest::Heartbeat(Heartbeat::diskless(boot));
        if let Err(error) = master.call(&Caller::Node(node), MasterCall { actor: None, request }).await {
            tracing::debug!(%error, "a heartbeat has failed during the start");
        }
    }
}

/// Waits until the group has the members that it should have and this one has caught up: from then on the loss of one of three stops
/// nothing. `false`: it has not come to that in time, for instance because others are down.
async fn wait_for_group(shared: &Shared, own: &MasterServer, node: NodeId, master: &dyn Master) -> bool {
    let begun = shared.clock.monotonic();
    let waited = || shared.clock.monotonic() - begun;
    while waited() < SETTLE_PATIENCE {
        let group = call::Masters.send(master, &Caller::Node(node)).await;
        let is_listed = |group: &MastersStatus| group.members.iter().any(|member| member.node == node);
        if matches!(group, Err(MasterError::Denied)) || group.as_ref().is_ok_and(|group| !is_listed(group)) {
            // It is not one of the masters.
            return true;
        }
        if let Ok(group) = group
            && group.settled
        {
            let waits = |member: &MasterMember| member.node == node && member.role == MasterRole::Waiting;
            if group.members.iter().any(waits) || own.has_caught_up().await {
                return true;
            }
        }
        shared.clock.sleep(SETTLE_PAUSE.max(waited() / 16)).await;
    }
    false
}

async fn start_chunkserver(
    shared: &Shared,
    identity: &Identity,
    master: &Arc<dyn Master>,
    own: Option<&Arc<MasterServer>>,
) -> anyhow::Result<Option<Chunkserver>> {
    let settings = &shared.settings;
    if !settings.roles.chunkserver {
        return Ok(None);
    }
    let who = cairn_chunkserver::ChunkserverIdentity {
        cluster: identity.cluster,
        generation: identity.generation,
        node: identity.node,
        key: identity.key.clone(),
        key_id: KeyId(identity.generation.0),
    };
    let disk = |path: &std::path::PathBuf| DiskConfig {
        path: path.clone(),
        capacity_bytes: settings.disk_capacity,
        may_be_new: !settings.added_disks.contains(path),
    };
    let config = cairn_chunkserver::ChunkserverConfig {
        disks: settings.disks.iter().map(disk).collect(),
        address: shared.node_url.clone().unwrap_or_default(),
        zone: settings.zone.clone(),
        weight: settings.weight()?,
        pack_bytes: None,
        index_lag_bytes: None,
        upkeep: settings.upkeep,
    };
    let seams = cairn_chunkserver::ChunkserverSeams {
        clock: own.map_or_else(|| Arc::clone(&shared.clock), |own| own.corrected_clock()),
        random: Arc::clone(&shared.random),
        transport: Arc::clone(&shared.transport),
        disk: Arc::new(RealDisk),
        indexes: Arc::new(RocksIndexes::with_memory(settings.caches.indexes_bytes, INDEX_BUFFER_BYTES)),
        reading: Pool::new(DISK_READERS),
        computing: Pool::for_computing(),
    };
    let chunkserver = Chunkserver::start(who, config, seams, Arc::clone(master)).await?;
    for fault in chunkserver.faults() {
        if let Some(advice) = modes::advice(&fault.reason, std::slice::from_ref(&fault.path)) {
            tracing::error!("{advice}");
        }
    }
    Ok(Some(chunkserver))
}
