//! The relay: how a client that reaches nothing but a gateway's HTTP API calls the masters and the chunkservers.
//!
//! Each call is one POST with the access key as a Bearer token, and a gateway keeps nothing between two. So it passes any proxy: there is no
//! upgrade, no stream, and no need to reach the same gateway twice. Bodies are encoded as in frames (docs/decisions/0037-one-address.md).

use super::chunk::{ChunkError, ChunkSlice, ChunkStat, GetChunk, StatChunk};
use super::coding::StripeReceipts;
use super::command::MultipartRef;
use super::{DecodeError, decode, encode};
use crate::auth::{Receipt, WriteToken};
use crate::chunk::ChunkAddress;
use crate::encryption::Encryption;
use crate::ids::NodeId;
use crate::limits::CHUNK_FIXED_BYTES;
use crate::name::FilePath;
use crate::version::VersionSelector;
use bytes::{Buf as _, Bytes};
use serde::{Deserialize, Serialize};

/// What all paths of the relay begin with.
pub const PREFIX: &str = "/v1/relay/";
/// Takes a [`MasterCall`](super::master::MasterCall), and answers with its result.
pub const MASTER: &str = "/v1/relay/master";
/// Takes a [`NodeCall`], and answers with [`node_answer`].
pub const NODE: &str = "/v1/relay/node";
/// Takes a [`QuorumWrite`] in the header of tokens and the chunk as its body, and answers with a [`QuorumOutcome`]. Without a body the nodes
/// are asked for the chunk. The body is the chunk alone, so that one of 1 MiB fits a proxy's limit of 1 MiB.
pub const WRITE: &str = "/v1/relay/write";
/// Takes a [`KeyCall`], and answers with a `Result` of an optional [`FileKey`] and [`MasterError`](super::master::MasterError).
pub const KEY: &str = "/v1/relay/key";
/// Stands for any request to S3, with its method, headers and body; the answer is S3's. Its path and query are in [`S3_TARGET`], where no
/// proxy rewrites them, and are signed for the host `127.0.0.1`.
pub const S3: &str = "/v1/relay/s3";
/// That header.
pub const S3_TARGET: &str = "x-cairn-s3-target";
/// A header of the answers to [`NODE`]: the id of the chunkserver in the gateway's own process, whose replicas need no further hop.
pub const LOCAL_NODE: &str = "x-cairn-local-node";
/// The media type of answers. Whatever has another one is not from a relay.
pub const MEDIA_TYPE: &str = "application/vnd.cairn.relay";

/// Longest chunk that is sent once a proxy has refused one, in bytes: nginx takes that much by default.
pub const LIMITED_BYTES: u32 = CHUNK_FIXED_BYTES;

/// The chunks to store in place of one that does not pass a proxy; a short one stays whole. They follow from its bytes alone, so a later upload
/// or comparison finds them again.
pub fn pieces(chunk: &[u8]) -> impl Iterator<Item = &[u8]> {
    let length = chunk.len().max(1);
    chunk.chunks(length.div_ceil(length.div_ceil(LIMITED_BYTES as usize)))
}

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

/// The body that answers a [`NodeCall`], in two pieces: the length of the encoded result in 4 bytes, big endian, and that result; then the
/// data of its slice, which is left out of it so that neither side copies it.
pub fn node_answer(mut result: Result<NodeReply, ChunkError>) -> [Bytes; 2] {
    let data =
        if let Ok(NodeReply::Slice(slice)) = &mut result { std::mem::take(&mut slice.data) } else { Bytes::new() };
    let encoded = encode(&result);
    let length = u32::try_from(encoded.len()).expect("it has hashes of one chunk at most");
    [[&length.to_be_bytes(), encoded.as_slice()].concat().into(), data]
}

/// Reverse of [`node_answer`].
pub fn read_node_answer(mut body: Bytes) -> Result<Result<NodeReply, ChunkError>, DecodeError> {
    let length = body.try_get_u32().map_err(|_| DecodeError::Malformed)? as usize;
    let mut result = decode(body.get(..length).ok_or(DecodeError::Malformed)?)?;
    if let Ok(NodeReply::Slice(slice)) = &mut result {
        slice.data = body.slice(length..);
    }
    Ok(result)
}

/// A chunk that the relay is to bring to a write quorum, so that its bytes leave the client once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumWrite {
    /// Which.
    pub address: ChunkAddress,
    /// Its length, in bytes.
    pub length: u32,
    /// How it is to be stored.
    pub form: WrittenForm,
    /// The client's own tokens for its owners, and for a few nodes that may stand in for them.
    pub tokens: Vec<(NodeId, WriteToken)>,
}

/// How a chunk is stored. Variants are only ever appended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WrittenForm {
    /// As so many replicas.
    Replicas(u8),
    /// As a stripe that the relay makes of the body.
    Stripe {
        /// Then it is not compressed.
        is_encrypted: bool,
    },
    /// As this stripe, which the nodes are asked for: first those whose receipts it has.
    KnownStripe(Box<StripeReceipts>),
    /// As so many replicas, which the nodes are asked for. These are the receipts that they gave before.
    KnownReplicas(u8, Vec<Receipt>),
}

impl WrittenForm {
    /// The replica count; `None`: it is a stripe.
    pub fn replicas(&self) -> Option<u8> {
        match self {
            WrittenForm::Replicas(count) | WrittenForm::KnownReplicas(count, _) => Some(*count),
            WrittenForm::Stripe { .. } | WrittenForm::KnownStripe(_) => None,
        }
    }
}

/// The receipts of a quorum. Variants are only ever appended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuorumReceipts {
    /// For replicas.
    Replicas(Vec<Receipt>),
    /// For a stripe.
    Stripe(Box<StripeReceipts>),
}

/// Those, or what each node said instead.
pub type QuorumOutcome = Result<QuorumReceipts, Vec<(NodeId, ChunkError)>>;

/// A client asks for the key of one file, to encrypt or decrypt that itself. Variants are only ever appended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyCall {
    /// A new one, for a file that the client may store; none if the bucket does not encrypt. Only this client can commit a file with it,
    /// and only at this path.
    New(FilePath),
    /// That of an upload which the client has begun with a new key; none if the upload is not encrypted.
    OfUpload(MultipartRef),
    /// That of a version which the client may read; none if it is not encrypted, or under a customer's key.
    OfVersion(FilePath, VersionSelector),
}

/// The key of one file.
#[derive(Clone, Serialize, Deserialize)]
pub struct FileKey {
    /// In the clear.
    pub key: [u8; 32],
    /// As the masters keep it.
    pub encryption: Encryption,
}
