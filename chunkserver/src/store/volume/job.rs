//! What can be asked of a volume's appender, and what it answers.

use super::super::index::{ChunkRow, IndexError, QuarantinedRow};
use super::super::pack::{PackNumber, Position};
use super::inflight::InflightWrite;
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::ids::Stamp;
use cairn_common::limits::CHUNK_MAX_BYTES;
use cairn_common::seam::Shortage;
use tokio::sync::oneshot;

/// Why a change was not made durable.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AppendError {
    /// The volume has no free space. Nothing is broken.
    #[error("the volume is full")]
    Full,
    /// The process or the machine is temporarily out of a resource. Nothing is broken.
    #[error(transparent)]
    Short(#[from] Shortage),
    /// The volume has failed and no longer takes changes.
    #[error("the volume has failed: {0}")]
    Failed(String),
    /// The index does not take the change. The bytes are durable, and will be found; they were not acknowledged.
    #[error("{0}")]
    Index(String),
}

impl From<IndexError> for AppendError {
    fn from(error: IndexError) -> AppendError {
        error.shortage().map_or_else(|| AppendError::Index(error.to_string()), AppendError::Short)
    }
}

/// Where an answer goes. The caller may have dropped the receiver.
pub(super) type Answer<T> = oneshot::Sender<Result<T, AppendError>>;

/// A chunk that is durable on this volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PlacedChunk {
    pub(crate) position: Position,
    pub(crate) length: u32,
}

/// What became of a removal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemoveOutcome {
    /// The chunk is gone, durably.
    Removed,
    /// It was not there.
    Absent,
    /// The condition no longer held.
    Kept,
}

/// What a removal may look at before it removes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaTimes {
    /// Start of the last window that wrote or found the chunk here.
    pub touched: Stamp,
    /// When it was last read from the disk and hashed, in milliseconds since 1970; 0: not since it was written.
    pub verified_ms: u64,
}

/// The last check before a removal, while nothing else can happen to the chunk.
pub type RemoveIf = Box<dyn FnOnce(ReplicaTimes) -> bool + Send>;

/// A change to a volume. All changes of a volume go through one thread, so that "the chunk's lock" of the protocols is the
/// order of that thread.
pub(super) enum VolumeOp {
    /// Make the chunk durable. A replica at `trusted_from` or later is known to be good: it was verified from disk, or was
    /// appended after the caller looked. Then nothing is written, and the answer waits for the same sync.
    Put {
        chunk: VerifiedChunk,
        touched: Stamp,
        verified_ms: u64,
        trusted_from: Position,
        answer: Answer<PlacedChunk>,
        arrival: InflightWrite,
    },
    /// The same without the bytes. `None`: it no longer exists.
    Touch {
        address: ChunkAddress,
        touched: Stamp,
        verified_ms: u64,
        position: Position,
        answer: Answer<Option<PlacedChunk>>,
    },
    /// Remove the chunk if the condition still holds.
    Remove { address: ChunkAddress, remove_if: RemoveIf, answer: Answer<RemoveOutcome> },
    /// Compaction: append a copy of the chunk stored at `from`, if it is still there.
    Move { chunk: VerifiedChunk, from: Position, verified_ms: u64, answer: Answer<()> },
    /// Compaction: keep a removal that an older pack may need.
    KeepTombstone { address: ChunkAddress, answer: Answer<()> },
    /// The chunk at `position` was verified and is good.
    Verified { address: ChunkAddress, position: Position, verified_ms: u64 },
    /// The record at `position` is bad.
    Quarantine { address: ChunkAddress, position: Position, bad: QuarantinedRow, answer: Answer<()> },
    /// The quarantined record at `row.position` is good after all. `false`: it is no longer quarantined.
    TakeBack { address: ChunkAddress, row: ChunkRow, answer: Answer<bool> },
    /// Compaction: delete a pack without live records. `false`: it has some.
    DropPack { pack: PackNumber, answer: Answer<bool> },
    /// Bring the reserve to its full size, if there is space.
    RestoreReserve { answer: Answer<()> },
    /// Make the index durable, write the clean-stop marker, and end.
    Stop { answer: Answer<()> },
}

impl VolumeOp {
    /// The chunk that it is about, if it is about one.
    pub(super) fn address(&self) -> Option<ChunkAddress> {
        match self {
            VolumeOp::Put { chunk, .. } | VolumeOp::Move { chunk, .. } => Some(chunk.address()),
            VolumeOp::Touch { address, .. }
            | VolumeOp::Remove { address, .. }
            | VolumeOp::KeepTombstone { address, .. }
            | VolumeOp::Verified { address, .. }
            | VolumeOp::Quarantine { address, .. }
            | VolumeOp::TakeBack { address, .. } => Some(*address),
            VolumeOp::DropPack { .. } | VolumeOp::RestoreReserve { .. } | VolumeOp::Stop { .. } => None,
        }
    }

    /// Bytes that the job may add to a group.
    pub(super) fn weight(&self) -> usize {
        match self {
            VolumeOp::Put { chunk, .. } | VolumeOp::Move { chunk, .. } => chunk.length() as usize,
            _ => 0,
        }
    }

    /// Refuses the job.
    pub(super) fn refuse(self, error: AppendError) {
        // The caller may have dropped the receiver.
        let _ = match self {
            VolumeOp::Put { answer, .. } => answer.send(Err(error)).is_ok(),
            VolumeOp::Touch { answer, .. } => answer.send(Err(error)).is_ok(),
            VolumeOp::Remove { answer, .. } => answer.send(Err(error)).is_ok(),
            VolumeOp::Move { answer, .. }
            | VolumeOp::KeepTombstone { answer, .. }
            | VolumeOp::Quarantine { answer, .. }
            | VolumeOp::RestoreReserve { answer }
            | VolumeOp::Stop { answer } => answer.send(Err(error)).is_ok(),
            VolumeOp::DropPack { answer, .. } | VolumeOp::TakeBack { answer, .. } => answer.send(Err(error)).is_ok(),
            VolumeOp::Verified { .. } => true,
        };
    }
}

const _: () = assert!(CHUNK_MAX_BYTES as usize <= cairn_common::limits::APPEND_GROUP_BYTES);
