//! The chunkservers, through a relay.

use super::{Relay, RelayError};
use async_trait::async_trait;
use bytes::Bytes;
use cairn_common::auth::Receipt;
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::ids::{BootCount, NodeId, Slot};
use cairn_common::net::token_to_header;
use cairn_common::wire::chunk::{
    ChunkError, ChunkService, ChunkSlice, ChunkStat, ConfirmChunk, GetChunk, HeldChunk, PutChunk, SlotDigest,
    StatChunk, header,
};
use cairn_common::wire::encode;
use cairn_common::wire::master::MasterError;
use cairn_common::wire::relay::{self, LIMITED_BYTES, NodeCall, NodeReply, QuorumOutcome, QuorumWrite};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// How long a gateway may work on a chunk: it waits for silent nodes, and tries others.
const PATIENCE: Duration = Duration::from_secs(60);
/// Pauses before a write is sent again, after a gateway has gone or was busy. Together they are as long as a commit is repeated: a gateway that
/// restarts first finishes its running requests, with closed ports.
const RETRY_PAUSES_MS: [u64; 8] = [100, 1_000, 3_000, 6_000, 5_000, 5_000, 5_000, 5_000];

impl Relay {
    /// Has the relay bring a chunk to a quorum; without `bytes`, ask a quorum for it. Repeating it is harmless.
    /// `Err`: it did not get through, for which no node is to blame.
    pub(crate) async fn write(&self, write: &QuorumWrite, bytes: Option<Bytes>) -> Result<QuorumOutcome, MasterError> {
        let failed = |error| Ok(Err(Vec::from_iter(write.tokens.first().map(|(node, _)| (*node, error)))));
        let turns = if bytes.is_some() { &self.transfers } else { &self.touches };
        let _turn = turns.acquire().await.expect("never closed");
        if bytes.is_some() && self.refuses(write.length) {
            return failed(ChunkError::BadRequest("the chunk is too large for the proxy".to_owned()));
        }
        let (mut pauses, mut breaks) = (RETRY_PAUSES_MS.into_iter().map(Duration::from_millis), 0);
        let is_long = bytes.is_some() && write.length > LIMITED_BYTES;
        loop {
            let head = http::Request::post(relay::WRITE).header(header::TOKEN, token_to_header(write));
            let answer = match &bytes {
                Some(bytes) => self.post_in_turn(head, bytes.clone()).await,
                None => self.post(head, Bytes::new(), PATIENCE).await,
            };
            let error = match answer {
                Ok(outcome) => {
                    self.has_passed_long.fetch_or(is_long, Ordering::Relaxed);
                    return Ok(outcome);
                }
                Err(error) => error,
            };
            // A proxy may close the connection on a body that is too large before its answer has been read, and then does so each time.
            breaks += u32::from(matches!(error, RelayError::Broken(_)));
            // Once a long one has passed, a poor line is the likelier cause.
            let breaks_max = if self.has_passed_long.load(Ordering::Relaxed) { 4 } else { 1 };
            if is_long && (matches!(error, RelayError::TooLarge(_)) || breaks > breaks_max) {
                self.is_limited.store(true, Ordering::Relaxed);
                return failed(ChunkError::BadRequest(ChunkError::from(error).to_string()));
            }
            let (RelayError::Unavailable(reason) | RelayError::Lost(reason) | RelayError::Broken(reason)) = &error
            else {
                return failed(error.into());
            };
            let Some(pause) = pauses.next() else {
                let tries = RETRY_PAUSES_MS.len() + 1;
                return Err(MasterError::Unavailable(format!(
                    "cannot reach the gateway with a chunk, in {tries} tries: {reason}"
                )));
            };
            self.clock.sleep(pause).await;
        }
    }

    /// Posts a chunk when the line has room for it.
    async fn post_in_turn(&self, head: http::request::Builder, bytes: Bytes) -> Result<QuorumOutcome, RelayError> {
        let turn = self.uplink.admit(bytes.len(), &*self.clock).await;
        let answer = self.post(head, bytes, PATIENCE).await;
        turn.end(answer.is_ok());
        answer
    }

    /// Whether a chunk of `length` bytes is known not to pass the proxy.
    pub(crate) fn refuses(&self, length: u32) -> bool {
        length > LIMITED_BYTES && self.is_limited.load(Ordering::Relaxed)
    }

    /// The [chunks to store](relay::pieces) in place of one that does not pass.
    pub(crate) fn pieces(bytes: &Bytes) -> Vec<Bytes> {
        relay::pieces(bytes).map(|piece| bytes.slice_ref(piece)).collect()
    }
}

impl From<RelayError> for ChunkError {
    fn from(error: RelayError) -> ChunkError {
        match error {
            RelayError::Denied => ChunkError::Denied,
            RelayError::TooLarge(reason) => ChunkError::BadRequest(reason),
            // No call of a chunkserver is the worse for being repeated.
            RelayError::Unavailable(reason) | RelayError::Lost(reason) | RelayError::Broken(reason) => {
                ChunkError::Unavailable(reason)
            }
        }
    }
}

/// One chunkserver, for reading. Writes go to a whole quorum at once: [`Relay::write`].
pub(crate) struct RelayedChunkserver {
    pub(crate) relay: Arc<Relay>,
    pub(crate) node: NodeId,
}

impl RelayedChunkserver {
    async fn call(&self, call: NodeCall) -> Result<NodeReply, ChunkError> {
        let body = self.relay.post_for_bytes(http::Request::post(relay::NODE), encode(&call).into(), PATIENCE).await?;
        relay::read_node_answer(body).map_err(|error| self.relay.unreadable(&error))?
    }
}

fn wrong_reply<T>() -> Result<T, ChunkError> {
    Err(ChunkError::Unknown("the answer is to another question".to_owned()))
}

#[async_trait]
impl ChunkService for RelayedChunkserver {
    async fn get(&self, request: GetChunk) -> Result<ChunkSlice, ChunkError> {
        let _turn = self.relay.transfers.acquire().await.expect("never closed");
        if let Some(reason) = self.relay.outage().reason() {
            return Err(ChunkError::Unavailable(reason.to_owned()));
        }
        let NodeReply::Slice(slice) = self.call(NodeCall::Get(self.node, request)).await? else { return wrong_reply() };
        Ok(slice)
    }

    async fn stat(&self, request: StatChunk) -> Result<ChunkStat, ChunkError> {
        let _turn = self.relay.calls.acquire().await.expect("never closed");
        let NodeReply::Stat(stat) = self.call(NodeCall::Stat(self.node, request)).await? else { return wrong_reply() };
        Ok(stat)
    }

    async fn report_bad(&self, request: StatChunk) -> Result<(), ChunkError> {
        let _turn = self.relay.calls.acquire().await.expect("never closed");
        self.call(NodeCall::ReportBad(self.node, request)).await.map(drop)
    }

    async fn put(&self, _request: PutChunk, _chunk: VerifiedChunk) -> Result<Receipt, ChunkError> {
        Err(ChunkError::Denied)
    }

    async fn touch(&self, _request: PutChunk) -> Result<Receipt, ChunkError> {
        Err(ChunkError::Denied)
    }

    async fn confirm(&self, _request: ConfirmChunk) -> Result<u32, ChunkError> {
        Err(ChunkError::Denied)
    }

    async fn digests(&self, _first: Slot, _count: u32) -> Result<Vec<SlotDigest>, ChunkError> {
        Err(ChunkError::Denied)
    }

    async fn inventory(&self, _slot: Slot, _after: Option<ChunkAddress>) -> Result<Vec<HeldChunk>, ChunkError> {
        Err(ChunkError::Denied)
    }

    async fn whoami(&self) -> Result<(NodeId, BootCount), ChunkError> {
        Err(ChunkError::Denied)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::limits::{CHUNK_MAX_BYTES, CHUNK_MIN_BYTES};

    #[test]
    fn the_pieces_of_a_chunk_pass_and_are_not_small() {
        for length in [LIMITED_BYTES + 1, 2 * LIMITED_BYTES, 3 * LIMITED_BYTES - 1, CHUNK_MAX_BYTES] {
            let bytes = Bytes::from_iter((0..length).map(|at| (at % 251) as u8));
            let pieces = Relay::pieces(&bytes);
            assert!(pieces.iter().all(|piece| (CHUNK_MIN_BYTES..=LIMITED_BYTES).contains(&(piece.len() as u32))));
            assert!(pieces.concat() == bytes, "{length}");
        }
    }
}
