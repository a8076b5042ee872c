//! How the cluster is: what nodes tell, what administrators see, what an audit finds.

use super::super::repair::{Rebalance, UpkeepReport};
use super::reply::Usage;
use crate::chunk::ChunkAddress;
use crate::ids::{BootCount, Generation, NodeId, Slot, Stamp, VolumeId};
use crate::limits::{DISKLESS_DOWN_AFTER_MS, DOWN_AFTER_MS};
use crate::membership::{Membership, Node, NodeState};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How far an audit is. The default is its beginning, where the masters' own rows are recounted; an audit that begins with a later slot
/// leaves that out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AuditCursor {
    /// The next partition of the rows and their number, for masters of 0.1.0, which recount one at a time.
    pub lot: (u32, u32),
    /// The slot to continue with.
    pub slot: Slot,
    /// Behind this chunk of it.
    pub after: Option<ChunkAddress>,
}

impl AuditCursor {
    /// Whether the masters recount their rows before they answer.
    pub fn is_start(&self) -> bool {
        (self.slot, self.after) == (Slot(0), None)
    }
}

/// What an audit found in a range of slots.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AuditPage {
    /// Where to continue; `None`: all is done.
    pub next: Option<AuditCursor>,
    /// What is wrong; at most [`FINDINGS_MAX`](crate::limits::FINDINGS_MAX).
    pub findings: Vec<AuditFinding>,
    /// Findings beyond those.
    pub more_findings: u64,
    /// Referenced chunks that were looked at.
    pub chunks: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Replicas of them that are where they belong.
    pub copies: u64,
    /// Replicas that nothing refers to, and their bytes, by how long ago they were touched: less than an hour, a day, longer.
    pub unreferenced: [(u64, u64); 3],
    /// Some of them, if they were asked for: at most [`FINDINGS_MAX`](crate::limits::FINDINGS_MAX).
    pub unreferenced_named: Vec<UnreferencedReplica>,
}

/// A replica that nothing refers to: of a file that was removed, of an upload that is running or was aborted, or, in a state that was
/// restored, of a file that came after the backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnreferencedReplica {
    /// Of which chunk.
    pub address: ChunkAddress,
    /// Who has it.
    pub node: NodeId,
    /// Its length, in bytes.
    pub length: u32,
    /// When it was written, or found last by an upload.
    pub touched: Stamp,
}

/// A rule that an audit found broken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditFinding {
    /// A counter or a row of the state is not what recomputing it gives. In words.
    State(String),
    /// A node did not answer, or not in time, so nothing is known about (some of) its replicas.
    Silent(NodeId),
    /// Fewer of its owners have a chunk than should.
    Short {
        /// Which chunk.
        address: ChunkAddress,
        /// The required replica count.
        wanted: u8,
        /// Owners that have it.
        holders: Vec<NodeId>,
        /// Owners that do not, or whose copy is bad, or that do not answer.
        without: Vec<NodeId>,
    },
}

/// How a node is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heartbeat {
    /// In which run.
    pub boot: BootCount,
    /// Its disks.
    pub volumes: Vec<VolumeReport>,
    /// How far it is with its upkeep.
    pub upkeep: UpkeepReport,
    /// What it was told last of the masters' state; the default: nothing yet.
    pub state: StatePosition,
}

impl Heartbeat {
    /// That of a node without disks, which says no more than that it runs.
    pub fn diskless(boot: BootCount) -> Heartbeat {
        let (upkeep, state) = (UpkeepReport::default(), StatePosition::default());
        Heartbeat { boot, volumes: Vec::new(), upkeep, state }
    }
}

/// Where the masters' state is. Within a generation it only advances.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct StatePosition {
    /// In which generation.
    pub generation: Generation,
    /// Index of the last applied log entry.
    pub applied: u64,
}

/// How a volume is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeReport {
    /// Which.
    pub volume: VolumeId,
    /// Its label, for people.
    pub label: String,
    /// What it may hold, in bytes.
    pub capacity_bytes: u64,
    /// What its packs hold, in bytes.
    pub used_bytes: u64,
    /// What it can still take, in bytes.
    pub free_bytes: u64,
    /// Chunks it holds. While it drains, also those in quarantine: one of them may be a last replica.
    pub chunks: u64,
    /// Damaged records it found since it started.
    pub damaged: u64,
    /// Why it takes no more, if it does not.
    pub fault: Option<String>,
    /// Whether the node knows that it is to be emptied, and no longer stores anything on it.
    pub draining: bool,
    /// Whether it takes so long to make anything durable that new chunks go to other disks.
    pub slow: bool,
    /// When the slot was read back that has waited longest for it, in milliseconds since 1970; 0: one never was.
    pub oldest_slot_ms: u64,
}

/// A stamp that is still needed: the files of that time keep their bytes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// Which.
    pub stamp: Stamp,
    /// When it expires.
    pub until: Stamp,
    /// What for, for people.
    pub purpose: String,
}

/// The cluster in figures.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// Membership, with all nodes.
    pub membership: Membership,
    /// What each node last said, and how long ago, in milliseconds.
    pub heartbeats: BTreeMap<NodeId, (u64, Heartbeat)>,
    /// All buckets together.
    pub usage: Usage,
    /// How many buckets.
    pub buckets: u64,
    /// References to chunks that no version needs and that wait in the release queue: manifests.
    pub releasing: u64,
    /// Chunks known to lie off their owners.
    pub misplaced: u64,
    /// Stamp of the newest applied command.
    pub stamp: Stamp,
    /// Raft: term, index of the last applied entry, id of the leader.
    pub term: u64,
    /// Index of the last applied log entry.
    pub applied: u64,
    /// The leader.
    pub leader: Option<NodeId>,
    /// Log entries that the member of the masters' group lacks which is farthest behind.
    pub lag: u64,
    /// Lines about what needs attention.
    pub alarms: Vec<String>,
    /// Whether collection is paused, when it was last told to continue whatever it frees, and how long references of what left its
    /// place are kept, in milliseconds.
    pub collect: (bool, Stamp, u64),
    /// Stamps whose files keep their bytes, the oldest first.
    pub holds: Vec<Hold>,
    /// How chunks move.
    pub rebalance: Rebalance,
    /// Log entries and log fsyncs since this master started.
    pub entries: u64,
    /// Commands applied since this master started.
    pub commands: u64,
    /// The feature level that all masters have: commands that need a higher one are not used yet.
    pub level: u16,
}

impl Status {
    /// For how long a node was not heard, in milliseconds, if that is too long for one that runs.
    pub fn silent_ms(&self, node: &Node) -> Option<u64> {
        let limit = if node.roles.chunkserver { DOWN_AFTER_MS } else { DISKLESS_DOWN_AFTER_MS };
        let (ago_ms, _) = self.heartbeats.get(&node.id).filter(|_| node.state != NodeState::Removed)?;
        Some(*ago_ms).filter(|ago_ms| *ago_ms > limit)
    }

    /// Where a node stands, in a word for people and programs.
    pub fn state_name(&self, node: &Node) -> &'static str {
        match node.state {
            NodeState::Live if self.silent_ms(node).is_some() => "silent",
            NodeState::Joining => "joining",
            NodeState::Live => "live",
            NodeState::Draining => "draining",
            NodeState::Removed => "removed",
        }
    }
}

/// The masters' group, as its leader sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MastersStatus {
    /// The leader.
    pub leader: NodeId,
    /// In which term.
    pub term: u64,
    /// How many are to vote, where there are so many.
    pub voters_wanted: u8,
    /// Index of the last entry of its log.
    pub last: u64,
    /// Whether the group is what the membership asks for.
    pub settled: bool,
    /// By node. Nodes that are to become members, and those that are to leave, are here as well.
    pub members: Vec<MasterMember>,
}

/// A member of the masters' group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MasterMember {
    /// Which node.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// Where it is reached.
    pub address: String,
    /// What it does in the group.
    pub role: MasterRole,
    /// Index of the last entry that it is known to have on disk.
    pub matched: u64,
    /// Whether the leader has had a message from it recently.
    pub active: bool,
}

/// What a master does in the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MasterRole {
    /// It leads.
    Leader,
    /// It votes.
    Voter,
    /// It follows without a vote.
    Learner,
    /// It is to become a member.
    Waiting,
}
