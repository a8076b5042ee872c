//! The drop rule: how a node gets rid of chunks that belong to others.
//!
//! A node drops a chunk only while it is at ring e and no owner at e, holding from *every* owner at e an answer given at that
//! same e that its replica was verified from disk and is on a volume in service, and it checks its ring again under the chunk's
//! lock as it removes. Both halves are needed: with either left out, two changes of the ring that give and take an owner let two
//! nodes drop on each other's word.
//!
//! Asking touches the owner's replica with the stamp at which the chunk was seen referenced. Otherwise an owner that found its own
//! old replica unreferenced before that stamp, and was slow to remove it, would remove it after it has confirmed it: a write may
//! have come in between that made the chunk count on the word of this node, and not of the owner.
//!
//! A replica that an open window may rely on is not dropped, even if other nodes have the chunk: its receipt must stay true
//! for as long as it can be used (P1).

use super::Context;
use crate::store::volume::{RemoveOutcome, ReplicaTimes};
use cairn_common::auth::ReadToken;
use cairn_common::ids::{Epoch, NodeId, Stamp};
use cairn_common::seam::seeded_bug;
use cairn_common::stripe::StripeId;
use cairn_common::wire::chunk::ConfirmChunk;
use cairn_common::wire::repair::{ChunkPlacement, ReferencedChunk};
use std::sync::Arc;

/// What a placement is of.
#[derive(Clone, Copy, Debug)]
pub(super) struct PlacementVersion {
    pub(super) epoch: Epoch,
    pub(super) stamp: Stamp,
    pub(super) horizon: Stamp,
}

impl Context {
    /// Drops a chunk if all of its owners have it. Returns whether it is gone.
    pub(super) async fn drop_unowned(
        &self,
        chunk: ReferencedChunk,
        place: ChunkPlacement,
        moment: PlacementVersion,
    ) -> bool {
        let (address, PlacementVersion { epoch, stamp, horizon }) = (chunk.address, moment);
        if place.owner || place.nodes.is_empty() || self.view.epoch() != epoch {
            return false;
        }
        let mut owners = place.nodes;
        if let Some((stripe, number)) = StripeId::split(&address)
            && !self.others_are_home(stripe, number, owners.split_off(1), moment).await
        {
            return false;
        }
        for (owner, token) in owners {
            if !self.confirmed_by(owner, ConfirmChunk { address, token, epoch, stamp }, chunk.length).await {
                return false;
            }
        }
        let horizon = if seeded_bug("drop-under-window") { Stamp::MAX } else { horizon };
        let at_any_ring = seeded_bug("drop-without-last-look");
        let may = || {
            let view = Arc::clone(&self.view);
            let last_look =
                move |holding: ReplicaTimes| (view.epoch() == epoch || at_any_ring) && holding.touched < horizon;
            Box::new(last_look) as crate::store::volume::RemoveIf
        };
        match self.store.remove(address, may).await {
            Ok(RemoveOutcome::Removed) => {
                self.progress.dropped(chunk.length);
                true
            }
            Ok(RemoveOutcome::Absent) => true,
            Ok(RemoveOutcome::Kept) => false,
            Err(error) => {
                tracing::warn!(%address, %error, "a chunk of others was not dropped");
                false
            }
        }
    }

    /// Whether the owners of the other fragments of a stripe have theirs (C6). Until then this one may be what the stripe needs to outlast the
    /// loss of the node that it moves to. They answer at the same ring and touch theirs, as its own owner does, but need not read them.
    async fn others_are_home(
        &self,
        stripe: StripeId,
        number: u8,
        tokens: Vec<(NodeId, ReadToken)>,
        moment: PlacementVersion,
    ) -> bool {
        let PlacementVersion { epoch, stamp, .. } = moment;
        let coding = self.view.coding().unwrap_or_default();
        let Some(table) = coding.table(stripe.code()) else { return false };
        for (other, owner) in table.owners(stripe.slot()).into_iter().filter(|(other, _)| *other != number) {
            let (address, token) = (stripe.fragment(other), tokens.iter().find(|(node, _)| *node == owner));
            let is_home = match self.peers.chunkserver(&self.view, owner).zip(token) {
                _ if owner == self.view.node() => {
                    matches!(self.store.confirm_unread(address, stamp).await, Ok(Some(_)))
                }
                Some((peer, (_, token))) => {
                    peer.confirm(ConfirmChunk { address, token: token.clone(), epoch, stamp }).await.is_ok()
                }
                None => false,
            };
            if !is_home {
                return false;
            }
        }
        true
    }

    async fn confirmed_by(&self, owner: NodeId, question: ConfirmChunk, length: u32) -> bool {
        if seeded_bug("drop-without-confirmation") {
            return true;
        }
        let Some(peer) = self.peers.chunkserver(&self.view, owner) else { return false };
        match peer.confirm(question).await {
            Ok(confirmed) => confirmed == length,
            Err(error) => {
                tracing::debug!(%owner, %error, "an owner does not confirm a chunk");
                false
            }
        }
    }
}
