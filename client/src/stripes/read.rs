//! Reading a range of a chunk from one of its stripes.
//!
//! Only the bytes that cover the range are asked for, and others in their place where a fragment is missing or slow. The result is verified
//! against the chunk's id (P3). If that fails, whole fragments are checked against the head: a bad one is reported, and decoded around.

use crate::client::ClientInner;
use crate::fetch::{ChunkRange, note_read};
use crate::health::HEDGE_MAX;
use crate::late::read_is_late;
use bytes::Bytes;
use cairn_common::auth::ReadToken;
use cairn_common::chunk::GroupRange;
use cairn_common::ids::NodeId;
use cairn_common::stripe::{Code, Columns, Failures, StripeHead, StripeMismatch, gather};
use cairn_common::wire::chunk::{ChunkError, GetChunk, StatChunk};
use cairn_common::wire::coding::PlacedStripe;
use std::sync::{Arc, OnceLock};

/// The wanted bytes in pieces, verified.
pub(crate) async fn read(
    inner: &Arc<ClientInner>,
    wanted: ChunkRange,
    stripe: &PlacedStripe,
) -> Result<Vec<Bytes>, Failures> {
    let code = stripe.id.code();
    let body_length = code.body_length(wanted.chunk_length, stripe.fragment_length);
    let read = StripeRead { inner, wanted, stripe, code, body_length, head: OnceLock::new() };
    inner.health.stripe_read();
    let (start, columns) = Columns::covering(code, body_length, read.stored().await?);
    if let Ok(pieces) = read.decode(start, columns, false).await? {
        return Ok(pieces);
    }
    read.decode(0, vec![Columns { of: None, range: 0..body_length }], true).await?.map_err(|StripeMismatch| {
        tracing::warn!(chunk = %wanted.address, stripe = %stripe.id.address(), "the fragments of a stripe are intact, and are not its chunk");
        stripe.owners.iter().take(1).map(|(_, node)| (*node, ChunkError::Damaged)).collect()
    })
}

/// What lets `node` be asked for the fragments of a stripe.
pub(crate) fn token_for(stripe: &PlacedStripe, node: NodeId) -> Result<ReadToken, ChunkError> {
    stripe.token(node).cloned().ok_or_else(|| ChunkError::Unavailable("the node is not known".to_owned()))
}

struct StripeRead<'a> {
    inner: &'a Arc<ClientInner>,
    wanted: ChunkRange,
    stripe: &'a PlacedStripe,
    code: Code,
    body_length: u32,
    /// From the first answer that had the right one.
    head: OnceLock<StripeHead>,
}

impl StripeRead<'_> {
    /// Where the wanted bytes are in the data fragments. For part of a compressed chunk that takes its head, and so one more call.
    async fn stored(&self) -> Result<std::ops::Range<u32>, Failures> {
        let (ChunkRange { start, end, chunk_length, .. }, data) = (self.wanted, u32::from(self.code.data()));
        let groups = GroupRange::covering(start..end, chunk_length).ok_or_else(Vec::new)?;
        if self.body_length >= chunk_length.div_ceil(data) {
            return Ok(groups.start..groups.end);
        }
        if groups.bytes() == chunk_length {
            return Ok(0..self.body_length * data);
        }
        let ask = |number, node| self.ask(number, node, 0..0, false);
        gather(self.code.mirror(), None, self.candidates(None), ask, |node| self.patience(node, 0)).await?;
        Ok(self.head.get().ok_or_else(Vec::new)?.stored(start..end))
    }

    /// `start`: where in the data the first columns begin. `checks_fragments`: they are whole, and each is verified.
    async fn decode(
        &self,
        start: u32,
        columns: Vec<Columns>,
        checks_fragments: bool,
    ) -> Result<Result<Vec<Bytes>, StripeMismatch>, Failures> {
        let read = columns.iter().map(|Columns { of, range }| {
            let (wanted, ask) = (of.filter(|_| !self.code.is_mirror()), move |number, node| {
                self.ask(number, node, range.clone(), checks_fragments)
            });
            gather(self.code, wanted, self.candidates(wanted), ask, |node| self.patience(node, range.end - range.start))
        });
        let bodies = futures::future::try_join_all(read.collect::<Vec<_>>()).await?;
        let (head, code, range) =
            (self.head.get().ok_or_else(Vec::new)?.clone(), self.code, self.wanted.start..self.wanted.end);
        let bytes = if checks_fragments { self.wanted.chunk_length as usize } else { range.len() };
        let decode = move || {
            let data = columns.iter().zip(bodies).map(|(columns, bodies)| columns.data(code, bodies));
            head.plain(range, start, &data.collect::<Result<Vec<_>, _>>()?.concat())
        };
        Ok(self.inner.pool.compute(bytes, decode).await)
    }

    /// The wanted fragment first; else those that are nearest, parity too, since decoding costs less than the network.
    fn candidates(&self, wanted: Option<u8>) -> Vec<(u8, NodeId)> {
        let (mut all, now, nearest) =
            (self.stripe.candidates(), self.inner.clock.monotonic(), self.inner.directory.nearest());
        let (likely, others) = all.split_at_mut(self.stripe.owners.len() + self.stripe.earlier.len());
        for places in [likely, others] {
            places.sort_by_cached_key(|(number, node)| {
                (self.inner.health.is_suspect(*node, now), wanted != Some(*number), nearest != Some(*node))
            });
        }
        all
    }

    async fn patience(&self, node: NodeId, length: u32) {
        let ClientInner { clock, health, directory, .. } = &**self.inner;
        read_is_late(self.inner, node, length).await;
        if !self.code.is_mirror() && !health.is_suspect(node, clock.monotonic()) && !health.may_hedge_stripe() {
            clock.sleep(HEDGE_MAX).await;
            // The question is dropped when others have answered, so a node that hangs would never fail one, and every read would wait.
            if !directory.is_local(node) {
                health.failed(node, clock.monotonic());
            }
        }
        metrics::counter!("cairn_client_hedged_reads_total").increment(1);
    }

    async fn ask(
        &self,
        number: u8,
        node: NodeId,
        range: std::ops::Range<u32>,
        is_checked: bool,
    ) -> Result<Bytes, ChunkError> {
        let (inner, address) = (self.inner, self.stripe.id.fragment(number));
        let (service, token) = (inner.chunkserver(node).await?, token_for(self.stripe, node)?);
        let begun = inner.clock.monotonic();
        let answer = service.get(GetChunk { address, token: token.clone(), start: range.start, end: range.end }).await;
        let took = inner.clock.monotonic().saturating_sub(begun);
        let result = match answer {
            Ok(slice) if slice.data.len() == range.len() => {
                self.checked(number, slice.outboard, slice.data, is_checked).await
            }
            // The length follows from the head, of which it has a bad one.
            Ok(_) | Err(ChunkError::BadRange) => Err(ChunkError::Damaged),
            Err(error) => Err(error),
        };
        note_read(inner, (node, service), StatChunk { address, token }, took, &result);
        result
    }

    /// The bytes, if they came with the head of this stripe of this chunk, and, if they are `whole`, match it.
    async fn checked(&self, number: u8, head: Bytes, bytes: Bytes, whole: bool) -> Result<Bytes, ChunkError> {
        let is_right = |head: &StripeHead| head.id() == self.stripe.id && head.name().chunk == self.wanted.address;
        let head = match self.head.get() {
            Some(known) => Some(known).filter(|known| *known.bytes() == head),
            None => StripeHead::parse(head).filter(is_right).map(|head| self.head.get_or_init(|| head)),
        };
        let head = head.ok_or(ChunkError::Damaged)?;
        if !whole {
            return Ok(bytes);
        }
        let head = head.clone();
        self.inner
            .pool
            .run(move || Some(bytes).filter(|body| head.matches(number, body)).ok_or(ChunkError::Damaged))
            .await
    }
}
