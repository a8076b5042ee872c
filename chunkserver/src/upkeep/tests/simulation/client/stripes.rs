//! Writing and reading stripes.

use super::{Client, Look, TOKEN_MS, keys};
use cairn_common::auth::Receipt;
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::coding::{Coding, Holder};
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::stripe::{Code, Columns, PackedChunk, Stripe, StripeHead, StripeId, gather};
use cairn_common::wire::chunk::{ChunkError, ChunkService as _, GetChunk, StatChunk};
use cairn_common::wire::coding::StripeReceipts;
use std::collections::BTreeMap;

/// Beside a node that takes longer, another fragment is asked for.
const PATIENCE_MS: u64 = 2_000;

fn is_quorum(coding: &Coding, code: Code, receipts: &BTreeMap<u8, Receipt>) -> bool {
    let holders = receipts.values().map(|receipt| Holder { node: receipt.node, volume: Some(receipt.volume) });
    coding.outlasts(coding.quorum, code, holders)
}

impl Client {
    /// Writes the stripe that `coding` asks for, or copies if that reaches no quorum. `None`: it asks for replicas.
    pub(super) async fn store_coded(
        &self,
        coding: &Coding,
        chunk: &VerifiedChunk,
        window: Stamp,
    ) -> Option<StripeReceipts> {
        coding.code?;
        let packed = PackedChunk::new(chunk.clone(), coding.compresses);
        let code = coding.code_for(packed.stored_length())?;
        let written = self.store_stripe(coding, packed.stripe(code), window).await;
        if code.is_mirror() || is_quorum(coding, code, &written.receipts) {
            return Some(written);
        }
        Some(self.store_stripe(coding, packed.stripe(code.mirror()), window).await)
    }

    /// Sends the fragments to their owners, and hands off those that they do not take, as far as the quorum needs it.
    async fn store_stripe(&self, coding: &Coding, stripe: Stripe, window: Stamp) -> StripeReceipts {
        let (id, name) = (stripe.head().id(), *stripe.head().name());
        self.plane.stripes.lock().unwrap().insert(id, stripe.clone());
        let stripe = &stripe;
        let send =
            |number, node| async move { Some((number, self.store_at(node, &stripe.fragment(number), window).await?)) };
        let to_owners = name.code.numbers().filter_map(|number| Some(send(number, coding.owner(id, number)?)));
        let mut receipts: BTreeMap<u8, Receipt> =
            futures::future::join_all(to_owners).await.into_iter().flatten().collect();
        let mut usable: Vec<NodeId> = coding.members.iter().map(|member| member.node).collect();
        while !is_quorum(coding, name.code, &receipts)
            && let Some(number) = name.code.numbers().find(|number| !receipts.contains_key(number))
            && let Some(node) =
                usable.iter().copied().min_by_key(|node| receipts.values().filter(|it| it.node == *node).count())
        {
            match send(number, node).await {
                Some(receipt) => receipts.extend([receipt]),
                None => usable.retain(|other| *other != node),
            }
        }
        StripeReceipts { stripe: name, is_compressed: coding.compresses, receipts }
    }

    /// Decodes a chunk from any k fragments of a stripe. It begins with any of them, so that parity is read too.
    pub(super) async fn look_for_stripe(&self, chunk: &VerifiedChunk, id: StripeId) -> Look {
        let (code, nodes) = (id.code(), self.plane.nodes());
        let mut numbers: Vec<u8> = code.numbers().collect();
        numbers.rotate_left(self.below(code.width().into()) as usize);
        let all = numbers.iter().flat_map(|number| nodes.iter().map(|node| (*number, *node)));
        let mut candidates: Vec<(u8, NodeId)> = all.collect();
        candidates
            .sort_by_key(|(number, node)| self.coding.as_ref().and_then(|it| it.owner(id, *number)) != Some(*node));
        let (ask, patience) =
            (|number, node| self.fragment(id.fragment(number), node), |_| self.plane.timeline.sleep_ms(PATIENCE_MS));
        let is_gone = |error: &ChunkError| matches!(error, ChunkError::Absent | ChunkError::Damaged);
        match gather(code, None, candidates, ask, patience).await {
            Ok(fragments) if decode(&fragments).is_some_and(|plain| plain == *chunk.data()) => {}
            Ok(fragments) => {
                self.plane.record.broken(format!("{:?} of {id:?} do not give its chunk", fragments.keys()))
            }
            Err(failures) if failures.iter().all(|(_, error)| is_gone(error)) => return Look::Nowhere,
            Err(_) => return Look::Unreachable,
        }
        Look::Read
    }

    /// A whole fragment from a node, verified. The holder of a bad one is told.
    async fn fragment(&self, address: ChunkAddress, node: NodeId) -> Result<VerifiedChunk, ChunkError> {
        let token = keys(node).read_token(&address, self.plane.timeline.wall_ms() + TOKEN_MS);
        let way = self.plane.network.way(self.number, node);
        let slice = way.get(GetChunk { address, token: token.clone(), start: 0, end: u32::MAX }).await?;
        let checked = VerifiedChunk::check_with(address, slice.outboard, slice.data);
        if checked.is_err() {
            let _ = way.report_bad(StatChunk { address, token }).await;
        }
        checked.map_err(|_| ChunkError::Damaged)
    }
}

fn decode(fragments: &BTreeMap<u8, VerifiedChunk>) -> Option<Vec<u8>> {
    let head = StripeHead::parse(fragments.values().next()?.proof().clone())?;
    let bodies = fragments.iter().map(|(number, fragment)| (*number, fragment.data().clone())).collect();
    let data = Columns { of: None, range: 0..head.body_length() }.data(head.name().code, bodies).ok()?;
    Some(head.plain(0..head.name().chunk_length, 0, &data).ok()?.concat())
}
