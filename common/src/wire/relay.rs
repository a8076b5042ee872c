//! The relay: how a client that reaches nothing but a gateway's HTTP API calls the masters and the chunkservers.
//!
//! Each call is one POST with the access key as a Bearer token, and a gateway keeps nothing between two. So it passes any proxy: there is no
//! upgrade, no stream, and no need to reach the same gateway twice. Bodies are encoded as in frames (docs/decisions/0037-one-address.md).

use super::chunk::{ChunkError, ChunkSlice, ChunkStat, GetChunk, StatChunk};
use crate::auth::{Receipt, WriteToken};
use crate::chunk::ChunkAddress;
use crate::ids::NodeId;
use serde::{Deserialize, Serialize};

/// What all paths of the relay begin with.
pub const PREFIX: &str = "/v1/relay/";
/// Takes a [`MasterCall`](super::master::MasterCall), and answers with its result.
pub const MASTER: &str = "/v1/relay/master";
/// Takes a [`NodeCall`], and answers with a `Result` of [`NodeReply`] and [`ChunkError`].
pub const NODE: &str = "/v1/relay/node";
/// Takes a [`QuorumWrite`] in the header of tokens and the chunk as its body, and answers with a [`QuorumOutcome`]. Without a body the nodes
/// are asked for the chunk. The body is the chunk alone, so that one of 1 MiB fits a proxy's limit of 1 MiB.
pub const WRITE: &str = "/v1/relay/write";
/// The media type of answers. Whatever has another one is not from a relay.
pub const MEDIA_TYPE: &str = "application/vnd.cairn.relay";

/// A call to one chunkserver. Variants are only ever appended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeCall {
    /// [`ChunkService::get`](super::chunk::ChunkService::get).
    Get(NodeId, GetChunk),
    /// [`ChunkService::stat`](super::chunk::ChunkService::stat).
    Stat(NodeId, StatChunk),
    /// [`ChunkService::report_bad`](super::chunk::ChunkService::report_bad).
    ReportBad(NodeId, StatChunk),
}

/// Its answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeReply {
    /// To `Get`. The relay has not checked it: the client does.
    Slice(ChunkSlice),
    /// To `Stat`.
    Stat(ChunkStat),
    /// To `ReportBad`.
    Noted,
}

/// A chunk that the relay is to bring to a write quorum, so that its bytes leave the client once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumWrite {
    /// Which.
    pub address: ChunkAddress,
    /// Its length, in bytes.
    pub length: u32,
    /// The replica count of its bucket.
    pub replicas: u8,
    /// The client's own tokens for its owners, and for a few nodes that may stand in for them.
    pub tokens: Vec<(NodeId, WriteToken)>,
}

/// The receipts of a quorum, or what each node said instead.
pub type QuorumOutcome = Result<Vec<Receipt>, Vec<(NodeId, ChunkError)>>;
