//! Chunks that this client has written and will never commit. The masters are told, so that those are collected without an operator.
//!
//! They are what an upload window has left when its last user is gone. So no way in which an upload can end needs code of its own, not even
//! a dropped future. Nothing is lost if the masters never hear of them, or hear of one that is committed after all.

use crate::client::{Asker, ClientInner};
use cairn_common::auth::WriteToken;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::NodeId;
use cairn_common::wire::Extensible;
use cairn_common::wire::abandoned::{ABANDONED_MAX, AbandonChunks};
use cairn_common::wire::master::call;
use std::collections::{BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Requests that wait for the masters. Further ones are dropped.
const WAITING_MAX: usize = 256;

/// What the masters are still to be told.
#[derive(Default)]
pub(crate) struct Abandoned(Mutex<VecDeque<AbandonChunks>>);

impl Abandoned {
    /// Queues the chunks of a window, which were written with `tokens`.
    pub(crate) fn note<'a>(
        &self,
        mut chunks: BTreeSet<ChunkAddress>,
        tokens: impl Iterator<Item = (&'a NodeId, &'a WriteToken)>,
    ) {
        for (node, token) in tokens {
            let of_domain: Vec<ChunkAddress> = chunks.extract_if(.., |chunk| chunk.domain == token.domain).collect();
            for chunks in of_domain.chunks(ABANDONED_MAX) {
                self.push(AbandonChunks { node: *node, token: token.clone(), chunks: chunks.to_vec() });
            }
        }
    }

    /// Tells the masters, until one call fails; returns whether that is worth repeating.
    pub(crate) async fn report(&self, inner: &ClientInner) -> bool {
        loop {
            // It stays in the queue meanwhile: a client that is closed must not end before another task has sent it.
            let Some(request) = self.lock().front().cloned() else { return false };
            match inner.call_once(&Asker::default(), call::Abandon(Extensible(request.clone()))).await {
                Ok(_) => {}
                Err(error) if error.kind().is_retryable() => return true,
                Err(error) => tracing::debug!(%error, "the masters do not note chunks that were never committed"),
            }
            self.lock().retain(|waiting| *waiting != request);
        }
    }

    fn push(&self, request: AbandonChunks) {
        let mut waiting = self.lock();
        if waiting.len() < WAITING_MAX {
            waiting.push_back(request);
        }
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<AbandonChunks>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
