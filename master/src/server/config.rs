//! What a master is started with, and why it may not start.

use super::RoomPolicy;
use crate::raft::LogError;
use cairn_common::auth::ClusterKey;
use cairn_common::ids::{ClusterId, Generation, NodeId};
use cairn_common::lifecycle::DayLength;
use cairn_common::membership::{Membership, Roles};
use cairn_common::name::BucketName;
use cairn_common::remedy::NodeRemedy;
use cairn_common::seam::{Clock, Disk, Random, Transport};
use cairn_common::wire::master::MasterError;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// What a master is made of.
pub struct MasterConfig {
    /// Directory for log and state.
    pub folder: PathBuf,
    /// This node.
    pub node: NodeId,
    /// Its cluster.
    pub cluster: ClusterId,
    /// The generation of it.
    pub generation: Generation,
    /// The root of its secrets.
    pub cluster_key: ClusterKey,
    /// Where others reach this node; `None`: it is not reachable.
    pub address: Option<String>,
    /// The membership that this node joined, if it was not the first: until it has a state of its own, the other masters are
    /// found by it.
    pub joined: Option<Membership>,
    /// An index that its log is known to have had, as it is in a backup; 0: none. With a shorter log it does not start.
    pub backed_up: u64,
    /// Whether its process has a chunkserver and makes automatic backups, so that it can keep a journal. If so, it stores nothing new while it
    /// [has one](super::MasterServer::has_journal) and has not been given [the disks](super::MasterServer::set_journal_disks).
    pub may_journal: bool,
    /// A chunkserver that is unresponsive for this long leaves the ring.
    pub dead_after: Duration,
    /// Whether a lone master trusts its machine's clock however far that is ahead of the last command.
    pub believe_clock: bool,
    /// How long a day is to lifecycles while this master leads.
    pub lifecycle_day: DayLength,
    /// Below it hosts name websites by their first part alone, and elsewhere as a whole; `None`: by either.
    pub website_domain: Option<String>,
    /// When history is given up to make space for new files.
    pub room: RoomPolicy,
    /// With so many bytes of inline bodies, clients are told to store small files as chunks; `None`: by the masters' disks.
    pub inline_budget: Option<u64>,
    /// Memory for blocks, indexes and filters of the state.
    pub cache_bytes: usize,
}

/// What a master takes from the world.
#[derive(Clone)]
pub struct MasterSeams {
    /// Time.
    pub clock: Arc<dyn Clock>,
    /// Chance.
    pub random: Arc<dyn Random>,
    /// The disk.
    pub disk: Arc<dyn Disk>,
    /// The network.
    pub transport: Arc<dyn Transport>,
    /// The network outside of the cluster, where webhooks are: it trusts whom the system trusts.
    pub outside: Arc<dyn Transport>,
}

/// A new cluster's first node and first access key.
pub struct Bootstrap {
    /// Replica count of buckets that set none; `None`: 1, rising to 3 when three chunkservers serve.
    pub replicas: Option<u8>,
    /// How their chunks are stored.
    pub code: cairn_common::coding::CodeSetting,
    /// Name of the first node.
    pub name: String,
    /// Its failure domain.
    pub zone: String,
    /// Its capacity, in GiB.
    pub weight: u32,
    /// Where it is reached.
    pub address: String,
    /// What it does.
    pub roles: Roles,
    /// Id and secret of the first access key, which may do everything.
    pub admin: (String, String),
    /// Buckets that exist from the start.
    pub buckets: Vec<BucketName>,
}

/// A master cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// Its log cannot be used.
    #[error(transparent)]
    Log(#[from] LogError),
    /// Its state cannot be used.
    #[error(transparent)]
    Store(#[from] crate::store::StoreError),
    /// Its disk cannot be used.
    #[error("the disk of the master cannot be used: {0}")]
    Disk(#[from] std::io::Error),
    /// It belongs to another cluster than its identity says.
    #[error(
        "the state in {folder} is of cluster {found}, this node is of {expected}: the directory was put together from two"
    )]
    OtherCluster {
        /// Where.
        folder: PathBuf,
        /// What the state says.
        found: ClusterId,
        /// What the identity says.
        expected: ClusterId,
    },
    /// Other masters know that this one had more.
    #[error(
        "the log in {folder} ends with entry {} of term {}, and other masters know that this one had entry {} and was in term {}: an \
         old copy was put in its place. Bring the right directory back if you can. {}",
        .has.0, .has.1, .had.0, .had.1, NodeRemedy::ReplaceMaster
    )]
    StaleCopy {
        /// Where.
        folder: PathBuf,
        /// Index and term that it has.
        has: (u64, u64),
        /// Index and term that it had.
        had: (u64, u64),
    },
    /// Its own backups have more.
    #[error(
        "the log in {folder} ends with entry {has}, and this node's disks know of a backup up to entry {backed_up}: an old copy was put in its \
         place. If other masters have old copies too, stop them now: they may go on from that time. Bring the right directory back if you can. \
         {}. {}",
        NodeRemedy::LeaveOldState,
        NodeRemedy::ReplaceMaster
    )]
    RolledBack {
        /// Where.
        folder: PathBuf,
        /// The last index of its log.
        has: u64,
        /// That of the backup.
        backed_up: u64,
    },
    /// Another process runs with the same identity.
    #[error(
        "another process runs as node {called}, says {witness}: a data directory was copied, or is used in two places. Run one of \
         both. For one more master, start one with a new data directory and a new join token; if you cannot find the \
         other process, take this node out with `cairn admin master remove` and let a new one take its place"
    )]
    DuplicateProcess {
        /// As which.
        node: NodeId,
        /// The same for display: its name, and its number.
        called: String,
        /// Address of the member that hears the other process.
        witness: String,
    },
    /// The clock cannot be right, or this master was off for very long.
    #[error(
        "this machine's clock is {days} days ahead of the last command, and there is no other master to ask. If the clock is wrong, \
         set it right: sessions, locks and lifecycles would expire immediately and permanently. If it is right, start this master with \
         --believe-clock"
    )]
    Clock {
        /// How far.
        days: u64,
    },
    /// A new cluster could not be made.
    #[error("cannot make the cluster: {0}")]
    Bootstrap(MasterError),
}
