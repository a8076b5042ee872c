//! Fetching a chunk that this node owns from whichever node has a good replica, and storing it as any chunk is stored.
//!
//! Owners fetch what they lack; no node pushes. So nothing that was collected while a node was away can return with it: no
//! node requests its unreferenced chunks. The bytes are checked against the address before they are stored, and the replica is
//! fsynced, verified when it is next checked, and counted like any other. Its touch is none: no window knows of this replica.

use super::Context;
use crate::store::{PutError, StoredCopy};
use bytes::Bytes;
use cairn_common::auth::ReadToken;
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::wire::chunk::{ChunkError, GetChunk, StatChunk};
use cairn_common::wire::repair::ReferencedChunk;

/// What became of a chunk that was to be fetched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FetchOutcome {
    /// It is here, durably.
    Stored,
    /// Some node does not answer: try again.
    Deferred,
    /// This node cannot store it now, whichever has it.
    NotStored,
    /// Every node that was named has reported that it does not have it, or that its replica is bad. One that has left is asked for no replica.
    Lost,
}

impl Context {
    /// Fetches one chunk from the first of `nodes` that has a good replica.
    pub(super) async fn fetch(&self, chunk: ReferencedChunk, nodes: Vec<(NodeId, ReadToken)>) -> FetchOutcome {
        if matches!(self.store.is_quarantined(chunk.address).await, Ok(true)) {
            // It may be good after all, and then it need not come from anywhere.
            self.fetching.spend(u64::from(chunk.length)).await;
            match self.store.verify(chunk.address).await {
                Ok(true) => return FetchOutcome::Stored,
                Ok(false) => {}
                Err(error) => {
                    tracing::debug!(address = %chunk.address, %error, "a quarantined replica was not verified again")
                }
            }
        }
        if chunk.address.is_fragment() {
            return self.restore_fragment(chunk, nodes).await;
        }
        let has_room = self.store.has_room_for(chunk.address, chunk.length).await;
        let (mut lost, mut is_paid) = (true, false);
        for (node, token) in nodes {
            if self.view.has_left(node) {
                continue;
            }
            // It is worth knowing that the chunk is not lost, but not worth its bytes.
            if !has_room && self.is_held_by(node, StatChunk { address: chunk.address, token: token.clone() }).await {
                return FetchOutcome::NotStored;
            }
            if !is_paid {
                self.fetching.spend(u64::from(chunk.length)).await;
            }
            let fetched = self.fetch_from(chunk, node, token).await;
            // No bytes came, and a search may ask a thousand nodes.
            is_paid = matches!(fetched, Err(ChunkError::Absent | ChunkError::Unavailable(_)));
            match fetched {
                Ok(verified) => return self.store(verified).await,
                Err(ChunkError::Absent | ChunkError::Damaged) => {}
                Err(error) => {
                    tracing::debug!(address = %chunk.address, %node, %error, "a replica was not fetched");
                    lost = false;
                }
            }
        }
        // It may be on a disk of this node that hangs.
        let is_lost = lost && self.store.stat(chunk.address).await.is_ok();
        if is_lost { FetchOutcome::Lost } else { FetchOutcome::Deferred }
    }

    async fn is_held_by(&self, node: NodeId, question: StatChunk) -> bool {
        let Some(peer) = self.peers.chunkserver(&self.view, node) else { return false };
        peer.stat(question).await.is_ok()
    }

    async fn fetch_from(
        &self,
        chunk: ReferencedChunk,
        node: NodeId,
        token: ReadToken,
    ) -> Result<VerifiedChunk, ChunkError> {
        let unknown = || ChunkError::Unavailable("the node is not known".to_owned());
        let peer = self.peers.chunkserver(&self.view, node).ok_or_else(unknown)?;
        let ReferencedChunk { address, length, .. } = chunk;
        let slice = peer.get(GetChunk { address, token: token.clone(), start: 0, end: length }).await?;
        let whole = slice.start == 0 && slice.chunk_length == length && slice.data.len() == length as usize;
        match self.checked(address, slice.data, whole).await {
            Some(verified) => Ok(verified),
            None => {
                // Its node verifies the replica itself; whether the report arrives does not matter here.
                let _ = peer.report_bad(StatChunk { address, token }).await;
                Err(ChunkError::Damaged)
            }
        }
    }

    async fn checked(&self, address: ChunkAddress, data: Bytes, whole: bool) -> Option<VerifiedChunk> {
        if !whole {
            return None;
        }
        self.computing.run(move || VerifiedChunk::check(address, data).ok()).await
    }

    async fn store(&self, chunk: VerifiedChunk) -> FetchOutcome {
        let (address, length) = (chunk.address(), chunk.length());
        self.note_stored(address, length, self.store.put(chunk.cold(), Stamp::ZERO).await)
    }

    pub(super) fn note_stored(
        &self,
        address: ChunkAddress,
        length: u32,
        stored: Result<StoredCopy, PutError>,
    ) -> FetchOutcome {
        match stored {
            Ok(_) => {
                self.progress.fetched(length);
                FetchOutcome::Stored
            }
            Err(error) => {
                tracing::warn!(%address, %error, "a fetched chunk was not stored");
                FetchOutcome::NotStored
            }
        }
    }
}
