//! Where a chunk can be read: nodes in the order in which to ask them.

use crate::state::MembershipIndex;
use crate::store::key::{FormState, MisplacedKey, ReferenceKey, TotalsKey};
use crate::store::{MetaView, StoreError};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{NodeId, Slot};
use cairn_common::membership::NodeState;
use cairn_common::seam::seeded_bug;
use cairn_common::stripe::StripeId;
use cairn_common::wire::coding::PlacedStripe;

/// Finds the nodes of chunks.
pub(super) struct ReplicaLocator<'a> {
    view: &'a dyn MetaView,
    members: &'a MembershipIndex,
    /// Whether any chunk is recorded as misplaced. Usually none is, and lookups are skipped.
    any_misplaced: bool,
    /// See [`PageLimits::places`](super::PageLimits::places).
    places: usize,
}

impl<'a> ReplicaLocator<'a> {
    pub(super) fn new(view: &'a dyn MetaView, members: &'a MembershipIndex) -> Result<ReplicaLocator<'a>, StoreError> {
        let any_misplaced = view.row(&TotalsKey)?.unwrap_or_default().misplaced > 0;
        Ok(ReplicaLocator { view, members, any_misplaced, places: usize::MAX })
    }

    /// The same, naming no node that is beyond these places of a slot's list and not expected to have the chunk.
    pub(super) fn within(self, places: usize) -> ReplicaLocator<'a> {
        ReplicaLocator { places, ..self }
    }

    /// The owners in the newest ring.
    pub(super) fn owners(&self, slot: Slot, replicas: u8) -> Vec<NodeId> {
        self.members.owners(slot, replicas)
    }

    /// Nodes outside the chunk's owners that are known to have it.
    pub(super) fn misplaced(&self, slot: Slot, address: ChunkAddress) -> Result<Vec<NodeId>, StoreError> {
        if !self.any_misplaced {
            return Ok(Vec::new());
        }
        Ok(self.view.row(&MisplacedKey(ReferenceKey { slot, address }))?.unwrap_or_default())
    }

    /// Up to `limit` nodes, in the order in which to ask them: the owners; those of earlier rings, whose moves are
    /// unfinished; those that are known to have it though they own it in no ring; and then all others of the ring.
    /// A search without limits ends with the draining nodes, whose replicas may outlast their last ring.
    pub(super) fn nodes(&self, address: ChunkAddress, replicas: u8, limit: usize) -> Result<Vec<NodeId>, StoreError> {
        let slot = address.slot();
        let mut nodes: Vec<NodeId> = Vec::with_capacity(limit.min(16));
        if seeded_bug("read-only-newest-epoch") {
            self.add(&mut nodes, limit, self.owners(slot, replicas));
            return Ok(nodes);
        }
        for ring in self.members.rings_newest_first() {
            self.add(&mut nodes, limit, ring.owners(slot, usize::from(replicas)));
        }
        self.add(&mut nodes, limit, self.misplaced(slot, address)?);
        if let Some(newest) = self.members.ring() {
            self.add(&mut nodes, limit, newest.places(slot).take(self.places));
        }
        if limit == usize::MAX && self.places == usize::MAX {
            let all = self.members.membership.nodes.values();
            let draining = all.filter(|node| node.roles.chunkserver && node.state == NodeState::Draining);
            self.add(&mut nodes, limit, draining.map(|node| node.id));
        }
        Ok(nodes)
    }

    /// The same for a chunk in whatever forms it has, with its stripes, which have no tokens yet. `with_retired`: also forms that no longer count.
    pub(super) fn forms(
        &self,
        address: ChunkAddress,
        (replicas, limit): (u8, usize),
        with_retired: bool,
    ) -> Result<(Vec<NodeId>, Vec<PlacedStripe>), StoreError> {
        let row = if self.members.coding.is_some() { self.view.row(&ReferenceKey::of(address))? } else { None };
        let forms = row.map(|row| row.forms).unwrap_or_default();
        let is_named = |state: FormState| with_retired || state == FormState::Listed;
        let nodes =
            if forms.replicas.is_some_and(is_named) { self.nodes(address, replicas, limit)? } else { Vec::new() };
        // The newest first: after a false or a lost stripe comes the one that mends it.
        let stripes = forms.stripes.iter().rev().filter(|stripe| is_named(stripe.state));
        Ok((nodes, stripes.map(|stripe| self.stripe(stripe.id, stripe.fragment_length)).collect()))
    }

    /// Where the fragments of a stripe should be, without tokens.
    pub(super) fn stripe(&self, id: StripeId, fragment_length: u32) -> PlacedStripe {
        let table = self.members.coding.as_ref().and_then(|coding| coding.table(id.code()));
        let (owners, mut earlier) =
            table.map(|table| (table.owners(id.slot()), table.earlier_owners(id.slot()))).unwrap_or_default();
        earlier.retain(|(_, node)| self.members.membership.rings.len() > 1 && self.may_answer(*node));
        PlacedStripe { id, fragment_length, owners, earlier, tokens: Vec::new() }
    }

    /// `more` names no node twice, and is read no further than needed.
    fn add(&self, nodes: &mut Vec<NodeId>, limit: usize, more: impl IntoIterator<Item = NodeId>) {
        let (earlier, mut more) = (nodes.len(), more.into_iter());
        while nodes.len() < limit
            && let Some(node) = more.next()
        {
            if !nodes[..earlier].contains(&node) && self.may_answer(node) {
                nodes.push(node);
            }
        }
    }

    fn may_answer(&self, node: NodeId) -> bool {
        self.members.membership.nodes.get(&node).is_some_and(|node| node.state != NodeState::Removed)
    }
}
