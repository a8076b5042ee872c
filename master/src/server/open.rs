//! Opens a master's data, and starts its member of the Raft group.

use super::{PeerConnections, StartError};
use crate::raft::{Batch, EngineLog, GroupConfig, LogError, LogRetention, LogStore as _, RaftMember};
use crate::server::disk_reserve::ReservedDisk;
use crate::server::machine::{FIRST, StoreMachine, conf_in, init_state};
use crate::server::peers::{RaftSender, SnapshotServer};
use crate::server::stores::Stores;
use crate::server::time::StampClock;
use crate::store::MetaStore as _;
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::limits::CLOCK_JUMP_MAX_DAYS;
use std::path::Path;
use std::sync::{Arc, OnceLock, Weak};

/// The time that a master uses until others have reported theirs: that of its newest command. A master with no peer to ask
/// uses its machine's clock, and does not start if that is implausible: stamps never decrease, and everything would expire
/// immediately.
pub(super) fn last_ms(
    stores: &Stores,
    log: &EngineLog,
    node: NodeId,
    own_ms: u64,
    believe: bool,
) -> Result<Option<u64>, StartError> {
    let store = stores.current();
    let stamp = store.applied()?.stamp.max(last_stamp(log)?);
    if stamp == Stamp::ZERO {
        return Ok(None);
    }
    if conf_in(store.as_ref())?.voters != [u64::from(node.0)] {
        return Ok(Some(stamp.ms()));
    }
    let days = own_ms.saturating_sub(stamp.ms()) / DAY_MS;
    if days > CLOCK_JUMP_MAX_DAYS && !believe { Err(StartError::Clock { days }) } else { Ok(None) }
}

/// The stamp of the newest commands at the end of the log, which may be months ahead of what the state has flushed.
fn last_stamp(log: &EngineLog) -> Result<Stamp, LogError> {
    let end = log.last_index()? + 1;
    let start = end.saturating_sub(LAST_ENTRIES).max(log.truncated()?.0 + 1);
    let entries = if start < end { log.entries(start, end)? } else { Vec::new() };
    // Others are changes of members, and what a new leader begins with.
    let batches = entries.iter().filter_map(|entry| Batch::decode(&entry.data).ok());
    Ok(batches.map(|batch| batch.base).max().unwrap_or(Stamp::ZERO))
}

/// Entries in which a command is looked for.
const LAST_ENTRIES: u64 = 16;
const DAY_MS: u64 = 24 * 3_600_000;

/// Opens the log and brings it and the state together: a new cluster's first master makes both.
pub(super) fn open_log(
    folder: &Path,
    disk: &Arc<ReservedDisk>,
    stores: &Stores,
    node: NodeId,
    joining: bool,
) -> Result<EngineLog, StartError> {
    let (disk, disk_bytes) = (Arc::clone(disk), disk.space().total_bytes);
    let mut log = EngineLog::open_with_reserve(&folder.join("log"), disk_bytes, Arc::new(move || disk.give_back()))?;
    let store = stores.current();
    if store.applied()?.index == 0 && log.last_index()? <= FIRST.0 && !joining {
        stores.note_member()?;
        init_state(store.as_ref(), node)?;
        log.reset(FIRST.0, FIRST.1)?;
    }
    // The state was installed from a snapshot, and a crash came before the log was restarted after it.
    if let Some((index, term)) = stores.taken_over()
        && log.truncated()?.0 < index
    {
        log.reset(index, term)?;
    }
    Ok(log)
}

pub(super) fn start_group(
    node: NodeId,
    peers: &Arc<PeerConnections>,
    snapshots: &Arc<SnapshotServer>,
    machine: StoreMachine,
    log: EngineLog,
    clock: Arc<StampClock>,
) -> Result<Arc<RaftMember>, LogError> {
    // The links report unreachable members to the group, and the group sends through the links.
    let group: Arc<OnceLock<Weak<RaftMember>>> = Arc::default();
    let unreachable = {
        let group = Arc::clone(&group);
        move |node| {
            if let Some(group) = group.get().and_then(Weak::upgrade) {
                group.unreachable(node);
            }
        }
    };
    let connect = {
        let peers = Arc::clone(peers);
        move |node| peers.link(node)
    };
    let links = RaftSender::new(tokio::runtime::Handle::current(), peers.run, Box::new(connect), Box::new(unreachable));
    let config = GroupConfig {
        node,
        run: peers.run,
        outbox: Arc::new(move |messages| links.send(messages)),
        snapshots: Some(Arc::clone(snapshots) as Arc<_>),
        // Until it is known who needs what.
        retention: LogRetention::keeping_from(log.truncated()?.0 + 1),
        fatal: Box::new(end_process),
    };
    let started = Arc::new(RaftMember::start(config, machine, log, clock)?);
    let _ = group.set(Arc::downgrade(&started));
    Ok(started)
}

/// A log or a state in doubt must no longer be written or read.
pub(super) fn end_process(reason: String) {
    tracing::error!(reason, "this master cannot continue and ends its process");
    std::process::abort();
}
