//! Where replicas and fragments belong, and the answers to chunkservers about that.

use super::{MastersInner, keys};
use crate::upkeep::compare::combined;
use cairn_common::chunk::{ChunkAddress, ChunkId, IdKind};
use cairn_common::ids::{Domain, NodeId, Slot};
use cairn_common::stripe::StripeId;
use cairn_common::wire::Extensible;
use cairn_common::wire::chunk::SlotDigest;
use cairn_common::wire::coding::LostChunks;
use cairn_common::wire::master::{MasterError, MasterReply, MasterRequest};
use cairn_common::wire::repair::{ChunkPlacement, CompareSlots, SlotsDiff, UnreferencedChunks};
use std::collections::{BTreeMap, BTreeSet};

impl MastersInner {
    /// The replicas and fragments of all forms.
    pub(in super::super) fn pieces(&self) -> impl Iterator<Item = ChunkAddress> {
        self.state.chunks.values().flat_map(|form| form.pieces()).map(|piece| piece.address)
    }

    /// The nodes that should hold a chunk or a fragment. A fragment has none while the disks are too few.
    pub(in super::super) fn owners(&self, address: &ChunkAddress) -> Vec<NodeId> {
        match StripeId::split(address) {
            Some((stripe, number)) => self.coding.iter().filter_map(|coding| coding.owner(stripe, number)).collect(),
            None => self.state.ring.owners(address.slot(), usize::from(self.copies)).collect(),
        }
    }

    /// Answers a question of upkeep. One that is not known is refused, as by masters of an earlier release.
    pub(super) fn answer_upkeep(&self, asking: NodeId, request: MasterRequest) -> Result<MasterReply, MasterError> {
        Ok(match request {
            MasterRequest::Compare(asked) => MasterReply::Compared(self.compare(asking, asked)),
            MasterRequest::References { .. } => self.state.answer(asking, request),
            MasterRequest::Placement { chunks } => {
                let mut reply = self.state.answer(asking, MasterRequest::Placement { chunks: chunks.clone() });
                let MasterReply::Placement(placement) = &mut reply else { unreachable!("it is the answer to that") };
                for (address, place) in chunks.iter().zip(&mut placement.chunks).filter(|(it, _)| it.is_fragment()) {
                    *place = self.place_fragment(asking, address);
                }
                reply
            }
            MasterRequest::Released { chunks } => {
                MasterReply::Released(chunks.iter().map(|it| self.state.released.contains(&it.form())).collect())
            }
            // One node gets no hints, as from masters of an earlier release.
            MasterRequest::Unreferenced(Extensible(asked)) if asking != NodeId(1) => {
                let released = self.state.released.iter().filter(|form| asked.slots.contains(&form.slot()));
                // A new reference ends the record of a release.
                let is_free = |piece: &ChunkAddress| !self.state.chunks.contains_key(&(piece.slot(), piece.form()));
                let chunks = released.chain(&asked.chunks).copied().filter(is_free).collect();
                MasterReply::Unreferenced(Extensible(UnreferencedChunks { chunks }))
            }
            MasterRequest::LostChunks(Extensible(asked)) => {
                let chunks = asked.lost.iter().filter_map(|lost| self.listed_chunk(&lost.form())).collect();
                MasterReply::LostChunks(Extensible(LostChunks { chunks }))
            }
            _ => return Err(MasterError::BadRequest("these masters do not know the request".to_owned())),
        })
    }

    fn compare(&self, asking: NodeId, asked: CompareSlots) -> SlotsDiff {
        if asked.epoch != self.state.ring.epoch() {
            return SlotsDiff::EpochMismatch(self.state.ring.epoch());
        }
        let lowest = ChunkAddress { domain: Domain(0), kind: IdKind::Plain, id: ChunkId([0; 32]) };
        let mut digests: BTreeMap<Slot, SlotDigest> = BTreeMap::new();
        for ((slot, _), form) in
            self.state.chunks.range((asked.first, lowest)..(Slot(asked.first.0 + asked.count), lowest))
        {
            for piece in form.pieces().iter().filter(|piece| self.owners(&piece.address).contains(&asking)) {
                let new = SlotDigest { slot: *slot, chunks: 0, digest: [0; 16] };
                digests.entry(*slot).or_insert(new).add(&piece.address);
            }
        }
        let digests: Vec<SlotDigest> = digests.into_values().collect();
        if combined(&digests) == asked.digest { SlotsDiff::Equal } else { SlotsDiff::Differs(digests) }
    }

    /// Its owner may read the stripe everywhere. Any other node may have the owner confirm it, and ask for the other fragments.
    fn place_fragment(&self, asking: NodeId, address: &ChunkAddress) -> Option<ChunkPlacement> {
        let (stripe, _) = StripeId::split(address).filter(|_| self.forms.contains_key(&address.form()))?;
        let (owners, expires_ms) = (self.owners(address), self.state.expires_ms);
        let owner = owners.contains(&asking);
        let nodes = if owner {
            let others = self.state.membership.nodes.keys().filter(|node| **node != asking);
            others.map(|node| (*node, keys(*node).read_token(address, expires_ms))).collect()
        } else {
            let others = stripe.fragments().filter(|other| other != address && !owners.is_empty());
            let siblings: BTreeSet<NodeId> = others.flat_map(|other| self.owners(&other)).collect();
            let confirm = |node| (node, keys(node).confirm_token(address, self.state.stamp, expires_ms));
            let ask = |node| (node, keys(node).confirm_token(&address.form(), self.state.stamp, expires_ms));
            owners.into_iter().map(confirm).chain(siblings.into_iter().map(ask)).collect()
        };
        Some(ChunkPlacement { copies: 1, owner, nodes })
    }
}
