//! Starting a chunkserver against the masters, and stopping it.
//!
//! Every start is a log entry that raises the node's boot count; the count is stored on each disk before it serves. So a disk
//! whose count is behind the last run in which it served is a clone or an old image, and receipts of an earlier run do not count.
//! One disk that fails takes itself out, not the node, and may be back in the next run; a disk that belongs elsewhere keeps the
//! node from starting, because an operator made a mistake.

mod add_disk;
pub(crate) mod boot;
mod config;
mod disks;

pub use add_disk::{AddDiskError, DiskAdder};
pub use config::{ChunkserverConfig, ChunkserverIdentity, ChunkserverSeams, DiskConfig};
pub use disks::{FailedDisk, owner_of};

use crate::api::{ChunkFrames, NodeVerifier, chunk_routes};
use crate::service::Service;
use crate::store::Store;
use crate::store::volume::{FolderError, Hang, Volume};
use crate::tasks::{Heartbeats, Signals};
use crate::upkeep::{ChunkserverConnector, Context, Peers, RemoteChunkservers, UpkeepProgress};
use cairn_common::auth::{NodeKey, TokenKeys};
use cairn_common::ids::{BootCount, ClusterId, Generation, NodeId, VolumeId};
use cairn_common::membership::Membership;
use cairn_common::net::FrameHandler;
use cairn_common::net::handshake::Verifier;
use cairn_common::remedy::NodeRemedy;
use cairn_common::seam::{Clock, Pool, Shortage};
use cairn_common::wire::master::{Master, MasterError};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// How long a stop waits for a disk. Supervisors wait 90 seconds for all of it.
const STOP_PATIENCE: Duration = Duration::from_secs(30);

/// A chunkserver that does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A disk is in use by another process, or cannot even be locked.
    #[error(transparent)]
    Folder(#[from] FolderError),
    /// A disk belongs to another cluster.
    #[error("{path} belongs to cluster {found}, not to {ours}: take it off this node's list of disks")]
    OtherCluster {
        /// Its directory.
        path: PathBuf,
        /// Whose it is.
        found: ClusterId,
        /// This node's.
        ours: ClusterId,
    },
    /// A disk belongs to another node.
    #[error(
        "{path} belongs to node {found}, not to {ours}: put it back there, or take it off this node's list of disks"
    )]
    OtherNode {
        /// Its directory.
        path: PathBuf,
        /// Whose it is.
        found: NodeId,
        /// This node.
        ours: NodeId,
    },
    /// A disk has served in a later generation of the cluster.
    #[error(
        "{path} has served in generation {found} of the cluster, this node knows {ours}: its configuration is out of date"
    )]
    LaterGeneration {
        /// Its directory.
        path: PathBuf,
        /// In which it served.
        found: Generation,
        /// This node's.
        ours: Generation,
    },
    /// Two disks say that they are the same volume.
    #[error("{first} and {second} are copies of one volume: take one of them off this node's list of disks")]
    Twice {
        /// One directory.
        first: PathBuf,
        /// The other.
        second: PathBuf,
    },
    /// No disk is fit for service; what is wrong with each.
    #[error("no disk of this node is fit for service: {}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    NoDisk(Vec<FailedDisk>),
    /// The same, and a disk is newer than the masters' state: nothing must go on from that.
    #[error("no disk of this node is fit for service: {}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    OlderState(Vec<FailedDisk>),
    /// A disk was not brought up for lack of open files or memory: nothing is wrong with it, so it is not taken out.
    #[error("a disk could not be opened. {0}")]
    Short(FailedDisk),
    /// The masters do not admit the node.
    #[error("the masters do not admit this node: {0}. {remedy}", remedy = NodeRemedy::CheckRemoval)]
    Refused(MasterError),
}

/// A chunkserver that serves.
pub struct Chunkserver {
    identity: ChunkserverIdentity,
    boot: BootCount,
    service: Arc<Service>,
    verifier: NodeVerifier,
    clock: Arc<dyn Clock>,
    computing: Pool,
    adder: Arc<DiskAdder>,
    signals: Signals,
    /// Ended when this is dropped.
    tasks: JoinSet<()>,
}

impl Chunkserver {
    /// Locks and reads the disks, asks the masters for a new run, stores it on every disk, brings the volumes up, and tells the
    /// masters that the node serves. Waits for the masters as long as it takes. Dropping the future aborts the start; what it did
    /// by then is harmless.
    pub async fn start(
        identity: ChunkserverIdentity,
        config: ChunkserverConfig,
        seams: ChunkserverSeams,
        master: Arc<dyn Master>,
    ) -> Result<Chunkserver, StartError> {
        let (clock, random) = (Arc::clone(&seams.clock), Arc::clone(&seams.random));
        let ways = RemoteChunkservers::new(identity.cluster, Arc::clone(&seams.transport), clock, random);
        let mut server = Chunkserver::start_among(identity, config, seams, master, Box::new(ways)).await?;
        for volume in server.service.store().volumes().iter() {
            server.tasks.spawn(server.adder.probe().run(Arc::downgrade(volume)));
        }
        Ok(server)
    }

    /// The same with these connections to the other chunkservers, and without probes of idle disks.
    pub(crate) async fn start_among(
        identity: ChunkserverIdentity,
        config: ChunkserverConfig,
        seams: ChunkserverSeams,
        master: Arc<dyn Master>,
        ways: Box<dyn ChunkserverConnector>,
    ) -> Result<Chunkserver, StartError> {
        let signals = Signals::new();
        let (disks, mut faults) = disks::probe_disks(&identity, &config, &seams).await?;
        let booted = boot::boot(&identity, &config, &seams, &*master, disks, &mut faults).await?;
        let boot = booted.boot;
        let volumes = boot::bring_up(&identity, &config, &seams, &signals, booted, &mut faults).await;
        if let Some(fault) = faults.iter().find(|fault| Shortage::named_in(&fault.reason).is_some()) {
            return Err(StartError::Short(fault.clone()));
        }
        if volumes.is_empty() {
            return Err(StartError::NoDisk(faults));
        }
        boot::serve(&identity, &seams, &*master, boot, &volumes).await?;
        let keys = TokenKeys::new(identity.key_id, identity.node, &identity.key);
        let volumes: Vec<Arc<Volume>> = volumes.into_iter().map(Arc::new).collect();
        let store = Arc::new(Store::new(volumes, seams.reading.clone()));
        let clock = Arc::clone(&seams.clock);
        let service = Service::new(Arc::clone(&store), keys, identity.node, boot, Arc::clone(&clock));
        let service = Arc::new(service.without(faults.clone()));
        let view = Arc::clone(service.view());
        for fault in &faults {
            tracing::error!(disk = %fault.path.display(), reason = %fault.reason, "a disk is out of service");
        }
        let progress = Arc::new(UpkeepProgress::default());
        let peers = Peers::new(identity.node, Arc::clone(&master), ways);
        let upkeep = Context::new(
            store,
            Arc::clone(&view),
            peers,
            Arc::clone(&progress),
            Arc::clone(&clock),
            seams.computing.clone(),
            config.upkeep,
        );
        let computing = seams.computing.clone();
        let parts = (Arc::clone(&service), Arc::clone(&progress), signals.clone());
        let adder = Arc::new(DiskAdder::new((identity.clone(), boot), config, seams, Arc::clone(&master), parts));
        let heartbeats = Heartbeats {
            node: identity.node,
            boot,
            service: Arc::clone(&service),
            master,
            clock: Arc::clone(&clock),
            signals: signals.clone(),
            view,
            progress,
        };
        let mut tasks = JoinSet::new();
        tasks.spawn(heartbeats.run());
        tasks.spawn(upkeep.run(signals.clone()));
        let verifier = NodeVerifier::new(identity.cluster, identity.generation, &identity.key);
        Ok(Chunkserver { identity, boot, service, verifier, clock, computing, adder, signals, tasks })
    }

    /// The membership as of its last heartbeat; `None`: none was answered yet.
    pub fn membership(&self) -> Option<Arc<Membership>> {
        self.service.view().membership()
    }

    /// The calls to this chunkserver, for clients in the same process.
    pub fn service(&self) -> &Arc<Service> {
        &self.service
    }

    /// Its HTTP routes: chunk bodies.
    pub fn router(&self) -> axum::Router {
        chunk_routes(Arc::clone(&self.service), Arc::clone(&self.clock), self.computing.clone())
    }

    /// What answers its small calls.
    pub fn frames(&self) -> Arc<dyn FrameHandler> {
        Arc::new(ChunkFrames::new(Arc::clone(&self.service)))
    }

    /// Who may open frame connections to it.
    pub fn verifier(&self) -> Arc<dyn Verifier> {
        Arc::new(self.verifier.clone())
    }

    /// Replaces this node's key while it serves. Until there is no `next` one, proofs by both count; its own receipts are made with the newest.
    pub fn set_keys(&self, key: &NodeKey, next: Option<&NodeKey>) {
        let token_keys = |key| TokenKeys::new(self.identity.key_id, self.identity.node, key);
        self.verifier.set_keys(key, next);
        self.service.set_keys(token_keys(next.unwrap_or(key)), next.map(|_| token_keys(key)));
    }

    /// In which run it is.
    pub fn boot(&self) -> BootCount {
        self.boot
    }

    /// Its volumes, in service or not.
    pub fn volumes(&self) -> Vec<VolumeId> {
        self.service.store().volumes().iter().map(|volume| volume.id()).collect()
    }

    /// Disks that have been out of service since it started.
    pub fn faults(&self) -> Vec<FailedDisk> {
        self.service.failed_disks().clone()
    }

    /// What puts more disks into service. It must be dropped for the disks to be unlocked.
    pub fn adder(&self) -> &Arc<DiskAdder> {
        &self.adder
    }

    /// Waits until the masters say that another process has taken this node's place. The process should then end. Cancel-safe.
    pub async fn fenced(&self) {
        self.signals.fenced().await;
    }

    /// Finishes queued changes, flushes the indexes and writes the clean-stop markers. The listeners should be stopped first.
    /// A disk that hangs, or takes 30 seconds, is left open and locked until the process ends.
    pub async fn stop(mut self) {
        self.signals.stop();
        while self.tasks.join_next().await.is_some() {}
        let stop = async |volume: &Arc<Volume>| {
            let stopped = tokio::select! {
                biased;
                stopped = volume.stop() => stopped,
                () = self.clock.sleep(STOP_PATIENCE) => {
                    volume.set_hang(Some(Hang::Writes));
                    Err(Hang::Writes.into())
                }
            };
            if let Err(error) = stopped {
                tracing::warn!(disk = volume.folder().label(), %error, "a volume did not stop cleanly");
            }
            if volume.hang().is_some() {
                // Closing it would wait for its disk.
                std::mem::forget(Arc::clone(volume));
            }
        };
        futures::future::join_all(self.service.store().volumes().iter().map(stop)).await;
    }
}

#[cfg(test)]
mod tests;
