//! Chunks that were sent to chunkservers and never committed, because their upload was refused or cut off.
//!
//! Only the writer knows them. Without its word they look like chunks whose references were lost, and a large amount of those is not
//! collected before an operator approves it (P7).

use crate::auth::WriteToken;
use crate::chunk::ChunkAddress;
use crate::ids::NodeId;
use serde::{Deserialize, Serialize};

/// Chunks in one request or command, at most.
pub const ABANDONED_MAX: usize = 1000;

/// A writer names chunks that it will not commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AbandonChunks {
    /// The node that the token is for.
    pub node: NodeId,
    /// Shows that the caller was allowed to write to the chunks' domain. That right may have ended since: it may be why the commit was refused.
    pub token: WriteToken,
    /// Which, at most [`ABANDONED_MAX`].
    pub chunks: Vec<ChunkAddress>,
}

/// The command that the leader makes of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AbandonedChunks {
    /// Which, at most [`ABANDONED_MAX`].
    pub chunks: Vec<ChunkAddress>,
}
