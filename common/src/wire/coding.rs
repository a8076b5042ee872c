//! Messages about stripes: committing them, finding them, choosing the code, and converting chunks to it.

use super::command::ChunkReceipts;
use super::master::Survival;
use super::repair::ChunkTotals;
use crate::auth::{ReadToken, Receipt};
use crate::chunk::ChunkAddress;
use crate::coding::CodeSetting;
use crate::ids::{Domain, NodeId, UploadId, WindowId};
use crate::manifest::Entry;
use crate::stripe::{Code, StripeId, StripeName};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The feature level that brought stripes.
pub const LEVEL: u16 = 4;

/// What chunkservers said about the fragments of one stripe. A commit has a thousand of them, so it is packed by position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StripeReceipts {
    /// Which stripe, of which chunk.
    pub stripe: StripeName,
    /// Whether compressing the chunk would gain nothing more: its writer has tried, or knows it to be encrypted.
    pub is_compressed: bool,
    /// By the number of their fragment.
    pub receipts: BTreeMap<u8, Receipt>,
}

/// As [`Command::AppendSegment`](super::command::Command::AppendSegment), where chunks are stored as stripes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StripedSegment {
    /// To which upload.
    pub staging: UploadId,
    /// Number of the segment, from 0.
    pub index: u32,
    /// A full segment of whole chunks.
    pub entries: Vec<Entry>,
    /// For the chunks that are stored as replicas, or need no receipts.
    pub receipts: Vec<ChunkReceipts>,
    /// For the others.
    pub stripes: Vec<StripeReceipts>,
}

/// Where the fragments of a stripe should be.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlacedStripe {
    /// Which.
    pub id: StripeId,
    /// Length of each fragment with its head, in bytes.
    pub fragment_length: u32,
    /// Fragments by their number, with their owners.
    pub owners: Vec<(u8, NodeId)>,
    /// Those that may still be with an earlier owner.
    pub earlier: Vec<(u8, NodeId)>,
    /// The right to read any of them, for each of these nodes; in a search for all nodes.
    pub tokens: Vec<(NodeId, ReadToken)>,
}

impl PlacedStripe {
    /// The token for a node.
    pub fn token(&self, node: NodeId) -> Option<&ReadToken> {
        self.tokens.iter().find(|(other, _)| *other == node).map(|(_, token)| token)
    }

    /// Fragments on nodes, the likely ones first, then all others on every node that there is a token for.
    pub fn candidates(&self) -> Vec<(u8, NodeId)> {
        let likely = || self.owners.iter().chain(&self.earlier).copied();
        let all = self.tokens.iter().flat_map(|(node, _)| self.id.code().numbers().map(|number| (number, *node)));
        likely().chain(all.filter(|place| !likely().any(|likely| likely == *place))).collect()
    }
}

/// The stripes of the chunks of a page, by the offset of their entry in the file.
pub type PageStripes = BTreeMap<u64, Vec<PlacedStripe>>;

/// Chooses how chunks are stored from now on, and what those that exist are converted to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetCode {
    /// The code.
    pub setting: CodeSetting,
    /// Whether stripes are compressed. `None`: as before, and at first they are.
    pub compresses: Option<bool>,
}

/// Asks how chunks are stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GetCodeStatus {
    /// As if this had just been set.
    pub what_if: Option<SetCode>,
}

/// How chunks are stored. The masters' backups and inline objects are not counted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CodeStatus {
    /// What was chosen.
    pub setting: CodeSetting,
    /// The code that is written; `None`: whole replicas.
    pub code: Option<Code>,
    /// Whether stripes are compressed.
    pub compresses: bool,
    /// What chunks survive that are stored so, with all nodes and disks in service. The masters may survive less.
    pub survival: Survival,
    /// The different chunks, with their plain bytes.
    pub chunks: ChunkTotals,
    /// Their bytes after compression.
    pub compressed_bytes: u64,
    /// Their bytes on all disks, with parity and copies.
    pub stored_bytes: u64,
    /// Bytes on all disks of forms that were replaced, and wait for readers and backups.
    pub retired_bytes: u64,
    /// Chunks that are to be converted, with their plain bytes.
    pub to_convert: ChunkTotals,
    /// An estimate of `stored_bytes` after that, if nothing more can be compressed.
    pub converted_bytes: u64,
    /// Plain bytes a second that all gateways together convert at most.
    pub bytes_per_second: u64,
    /// What the disks can still take, in bytes; `None`: not every node has reported.
    pub free_bytes: Option<u64>,
    /// Why some or all chunks are not converted now, with what to do about it.
    pub waits_for: Option<String>,
}

/// A gateway asks the leader for chunks to convert.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GetRecodeWork {}

/// Chunks that are not stored as they should be. Another gateway may get the same ones, which only wastes work.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecodeWork {
    /// At most [`RECODED_MAX`](crate::limits::RECODED_MAX).
    pub chunks: Vec<RecodeItem>,
    /// Whether to ask again at once, also if there are none.
    pub more: bool,
    /// Plain bytes a second that the gateway is to convert at most.
    pub bytes_per_second: u64,
}

/// A chunk to convert.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecodeItem {
    /// Which.
    pub address: ChunkAddress,
    /// Its length, in bytes.
    pub length: u32,
    /// Where its replicas can be read.
    pub replicas: Vec<(NodeId, ReadToken)>,
    /// Where its stripes can be read.
    pub stripes: Vec<PlacedStripe>,
    /// So many replicas are to be written; `None`: a stripe.
    pub wanted_replicas: Option<u8>,
}

/// A gateway asks for the right to write chunks that it converts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GetRecodeTokens {
    /// Under which of its windows.
    pub window: WindowId,
    /// Whose chunks.
    pub domain: Domain,
}

/// Lists a form for each chunk, and retires the others that are not wanted. A form is passed over unless its chunk is still referenced, it is
/// the wanted one, and all of it has receipts that count (C3).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Recode {
    /// Whole replicas.
    pub replicas: Vec<ChunkReceipts>,
    /// Stripes, which their writer has decoded and read back.
    pub stripes: Vec<StripeReceipts>,
}

/// A chunkserver asks which chunks are damaged, if these replicas and fragments cannot be restored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GetLostChunks {
    /// At most [`PLACEMENT_MAX`](crate::limits::PLACEMENT_MAX).
    pub lost: Vec<ChunkAddress>,
}

/// The answer. A form that is retired damages no chunk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostChunks {
    /// Which.
    pub chunks: Vec<ChunkAddress>,
}
