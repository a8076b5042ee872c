//! The cluster as this node knows it: who is in it, the newest ring, and the leader's directives.
//!
//! There is one per process. Everything that depends on the ring's number asks it here, so that "this node is at ring e" has
//! one meaning: a node confirms replicas, and drops its own, only as what it is *now*.

use cairn_common::coding::Coding;
use cairn_common::ids::{Epoch, NodeId, Slot};
use cairn_common::limits::{LIKELY_NODES_MAX, REPLICAS_MAX};
use cairn_common::membership::{Membership, NodeState};
use cairn_common::ring::{Ring, RingError};
use cairn_common::stripe::StripeId;
use cairn_common::wire::repair::{LeaderDirectives, ReferencedChunk};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;

/// What is known. Shared by reference.
#[derive(Debug)]
pub(crate) struct ClusterView {
    node: NodeId,
    known: Mutex<ViewState>,
    changed: Notify,
    /// Another node of a large cluster has started, fallen silent or come back, and this one owns what it did.
    others_changed: Notify,
}

#[derive(Debug, Default)]
struct ViewState {
    membership: Option<Arc<Membership>>,
    ring: Option<Arc<Ring>>,
    /// Of the same revision as the membership: its owners change only with the epoch.
    coding: Option<Arc<Coding>>,
    orders: LeaderDirectives,
}

impl ClusterView {
    /// A view of nothing yet, of `node`.
    pub(crate) fn new(node: NodeId) -> ClusterView {
        ClusterView { node, known: Mutex::default(), changed: Notify::new(), others_changed: Notify::new() }
    }

    /// The newest ring's number; zero before anything is known.
    pub(crate) fn epoch(&self) -> Epoch {
        self.known().ring.as_ref().map_or(Epoch(0), |ring| ring.epoch())
    }

    pub(crate) fn ring(&self) -> Option<Arc<Ring>> {
        self.known().ring.clone()
    }

    pub(crate) fn membership(&self) -> Option<Arc<Membership>> {
        self.known().membership.clone()
    }

    pub(crate) fn coding(&self) -> Option<Arc<Coding>> {
        self.known().coding.clone()
    }

    /// This node.
    pub(crate) fn node(&self) -> NodeId {
        self.node
    }

    /// The revision of the membership; zero before anything is known.
    pub(crate) fn revision(&self) -> u64 {
        self.known().membership.as_ref().map_or(0, |membership| membership.revision)
    }

    pub(crate) fn orders(&self) -> LeaderDirectives {
        self.known().orders.clone()
    }

    /// Takes a newer membership; an older one is not news.
    pub(crate) fn set_membership(&self, membership: Membership, coding: Option<Arc<Coding>>) -> Result<(), RingError> {
        let before = self.ring();
        let ring = match (membership.ring(), before) {
            (None, _) => None,
            (Some(spec), Some(before)) if before.spec() == spec => Some(before),
            (Some(spec), _) => Some(Ring::new(spec.clone())?),
        };
        let mut known = self.known();
        if known.membership.as_ref().is_none_or(|known| known.revision < membership.revision) {
            let is_as_before = |before: &Arc<Membership>| {
                (before.generation, before.epoch(), before.replicas, before.nodes.get(&self.node))
                    == (
                        membership.generation,
                        membership.epoch(),
                        membership.replicas,
                        membership.nodes.get(&self.node),
                    )
            };
            let is_of_others = known.membership.as_ref().is_some_and(is_as_before) && known.coding == coding;
            (known.membership, known.ring, known.coding) = (Some(Arc::new(membership)), ring, coding);
            self.announce(&known, is_of_others);
        }
        Ok(())
    }

    pub(crate) fn set_orders(&self, orders: LeaderDirectives) {
        let mut known = self.known();
        if known.orders != orders {
            known.orders.down.clone_from(&orders.down);
            let is_of_others = known.orders == orders;
            known.orders = orders;
            self.announce(&known, is_of_others);
        }
    }

    /// In a small cluster all nodes share most slots, and any news is worth a round. In a large one some node is always starting.
    fn announce(&self, known: &ViewState, is_of_others: bool) {
        let is_large = known.ring.as_ref().is_some_and(|ring| ring.spec().members.len() > LIKELY_NODES_MAX);
        if is_of_others && is_large { self.others_changed.notify_one() } else { self.changed.notify_one() }
    }

    /// Waits for news that upkeep should look at. `needs_others`: it has work left that depends on other nodes. Cancel-safe.
    pub(crate) async fn changed(&self, needs_others: bool) {
        tokio::select! {
            biased;
            () = self.changed.notified() => {}
            () = self.others_changed.notified(), if needs_others => {}
        }
    }

    /// Wakes the task that waits for news.
    pub(crate) fn kick(&self) {
        self.changed.notify_one();
    }

    /// At which place of a slot's list this node is; beyond all that any bucket may ask for, if it is not.
    pub(crate) fn position(&self, ring: &Ring, slot: Slot) -> usize {
        let mut owners = ring.owners(slot, usize::from(REPLICAS_MAX));
        owners.position(|owner| owner == self.node).unwrap_or(usize::MAX)
    }

    /// Whether chunks of a slot that this node owns and lacks are on their way from earlier owners, all of which are up; if
    /// not, they are to be re-replicated.
    pub(crate) fn moves_here(&self, chunk: &ReferencedChunk) -> bool {
        let (known, slot, copies) = (self.known(), chunk.address.slot(), chunk.copies);
        let Some(membership) = &known.membership else { return false };
        if let Some((stripe, number)) = StripeId::split(&chunk.address) {
            let table = known.coding.as_ref().and_then(|coding| coding.table(stripe.code()));
            let is_there = |(of, owner): &(u8, NodeId)| *of == number && !known.orders.down.contains(owner);
            return membership.rings.len() > 1
                && table.is_some_and(|table| table.earlier_owners(slot).iter().any(is_there));
        }
        let earlier = membership.rings.iter().rev().skip(1);
        let owners = earlier.map(|ring| ring.owners_of(slot, usize::from(copies)));
        let is_there = |owner: &NodeId| *owner != self.node && !known.orders.down.contains(owner);
        owners.into_iter().any(|owners| !owners.is_empty() && owners.iter().all(is_there))
    }

    /// Whether a node is down, and its chunks have moved to others. It may stay so for ever, and nothing waits for it.
    pub(crate) fn has_left(&self, node: NodeId) -> bool {
        let known = self.known();
        let is_out = |membership: &Arc<Membership>| {
            membership.nodes.get(&node).is_some_and(|node| node.state == NodeState::Draining)
                && membership.rings.iter().all(|ring| ring.zone_of(node).is_none())
        };
        known.orders.down.contains(&node) && known.membership.as_ref().is_some_and(is_out)
    }

    fn known(&self) -> MutexGuard<'_, ViewState> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
