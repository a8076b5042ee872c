//! A real master, alone in its cluster, on RocksDB and raft-engine in a temporary directory.
//!
//! It has a thread and a runtime of its own: a test's runtime cannot run during a `drop`, and the master must have stopped and closed its
//! files before the directory is removed.

use super::time::ManualClock;
use super::{ACCESS, SECRET};
use async_trait::async_trait;
use cairn_common::auth::{ClusterKey, Secret};
use cairn_common::ids::{ClusterId, Generation, NodeId};
use cairn_common::lifecycle::DayLength;
use cairn_common::limits::DEAD_AFTER_MS;
use cairn_common::membership::Roles;
use cairn_common::seam::{OsRandom, RealDisk, Transport, spawn_thread};
use cairn_common::wire::master::{Caller, Master, MasterCall, MasterError, MasterReply};
use cairn_master::{Bootstrap, MasterConfig, MasterSeams, MasterServer, RoomPolicy};
use std::path::Path;
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

/// The only node, which has all roles.
pub(super) const NODE: NodeId = NodeId(1);
pub(super) const CLUSTER: ClusterId = ClusterId([1; 16]);
pub(super) const GENERATION: Generation = Generation(1);
pub(super) const ZONE: &str = "a";
/// Nothing listens there: the roles reach each other by plain calls.
pub(super) const ADDRESS: &str = "http://127.0.0.1:1";

pub(super) fn cluster_key() -> ClusterKey {
    ClusterKey::new(Secret::new([7; 32]))
}

/// Dropping it stops the master and removes its directory.
pub(super) struct MasterThread {
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
}

impl MasterThread {
    /// Makes a new cluster whose first key is [`ACCESS`].
    pub(super) async fn start(
        clock: Arc<ManualClock>,
        transport: Arc<dyn Transport>,
        inline_budget: Option<u64>,
    ) -> (MasterThread, Arc<dyn Master>) {
        let (started, has_started) = oneshot::channel();
        let (stop, should_stop) = oneshot::channel();
        let thread = spawn_thread("master", move || {
            let folder = tempfile::tempdir().unwrap();
            let runtime = Builder::new_current_thread().enable_all().build().unwrap();
            runtime.block_on(async {
                let server = bootstrap(folder.path(), clock, transport, inline_budget).await;
                let _ = started.send(MasterHandle { server: Arc::downgrade(&server), runtime: Handle::current() });
                let _ = should_stop.await;
                server.stop().await;
            });
            // With it go the calls that still hold the master.
            drop(runtime);
            folder.close().unwrap();
        });
        (MasterThread { running: Some((stop, thread)) }, Arc::new(has_started.await.expect("the master starts")))
    }
}

impl Drop for MasterThread {
    fn drop(&mut self) {
        let Some((stop, thread)) = self.running.take() else { return };
        drop(stop);
        let stopped = thread.join();
        assert!(stopped.is_ok() || std::thread::panicking(), "the master did not stop cleanly");
    }
}

async fn bootstrap(
    folder: &Path,
    clock: Arc<ManualClock>,
    transport: Arc<dyn Transport>,
    inline_budget: Option<u64>,
) -> Arc<MasterServer> {
    let config = MasterConfig {
        folder: folder.join("master"),
        node: NODE,
        cluster: CLUSTER,
        generation: GENERATION,
        cluster_key: cluster_key(),
        address: None,
        joined: None,
        backed_up: 0,
        may_journal: false,
        dead_after: Duration::from_millis(DEAD_AFTER_MS),
        believe_clock: false,
        lifecycle_day: DayLength::default(),
        website_domain: None,
        room: RoomPolicy::default(),
        inline_budget,
        cache_bytes: 24 << 20,
    };
    let outside = Arc::clone(&transport);
    let seams = MasterSeams { clock, random: Arc::new(OsRandom), disk: Arc::new(RealDisk), transport, outside };
    let server = MasterServer::start(config, seams).await.unwrap();
    assert!(server.is_new().await.unwrap());
    let bootstrap = Bootstrap {
        code: Default::default(),
        replicas: None,
        name: "node-1".to_owned(),
        zone: ZONE.to_owned(),
        weight: 1,
        address: ADDRESS.to_owned(),
        roles: Roles { master: true, chunkserver: true, gateway: true },
        admin: (ACCESS.to_owned(), SECRET.to_owned()),
        buckets: Vec::new(),
    };
    server.bootstrap(bootstrap).await.unwrap();
    server
}

/// Runs calls on the master's runtime, so that no task of a test keeps its files open.
struct MasterHandle {
    server: Weak<MasterServer>,
    runtime: Handle,
}

#[async_trait]
impl Master for MasterHandle {
    async fn call(&self, caller: &Caller, call: MasterCall) -> Result<MasterReply, MasterError> {
        let (server, caller) = (self.server.clone(), caller.clone());
        let task = self.runtime.spawn(async move { Some(server.upgrade()?.call(&caller, call).await) });
        match task.await {
            Ok(Some(answer)) => answer,
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            Ok(None) | Err(_) => Err(MasterError::Unavailable("the master has stopped".to_owned())),
        }
    }
}
