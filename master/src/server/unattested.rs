//! The leader's memory of chunks that were committed without a receipt of every owner, until those owners have asked for them.
//!
//! A commit only leaves its chunks in a queue; who owns them is looked up when a chunkserver asks. Nothing is stored, and everything is
//! bounded: a node whose chunks are forgotten is told so, and compares all that it holds.

use super::MasterServer;
use crate::query::QueryError;
use crate::state::MembershipIndex;
use crate::store::MetaView;
use crate::store::key::{AnyReference, AnyReferenceKey, ReferenceKey};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::NodeId;
use cairn_common::stripe::StripeId;
use cairn_common::wire::coding::StripeReceipts;
use cairn_common::wire::command::ChunkReceipts;
use cairn_common::wire::master::MasterError;
use cairn_common::wire::unattested::{BatchId, GetUnattested, UnattestedBatch};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The replicas beyond the quorum have this long after the commit.
const GRACE: Duration = Duration::from_secs(1);
/// Chunks whose owners were not looked up yet.
const COMMITTED_MAX: usize = 1 << 17;
/// Chunks that wait for one node.
const OF_NODE_MAX: usize = 1 << 15;

/// A chunk, and the nodes whose receipts came with it.
type Attested = (ChunkAddress, Vec<NodeId>);

#[derive(Debug, Default)]
pub(crate) struct Unattested(Mutex<Queues>);

#[derive(Debug, Default)]
struct Queues {
    /// With the time of the commit, on the monotonic clock.
    committed: VecDeque<(Duration, Attested)>,
    /// The last answer to a node, and all its chunks since. Without an entry they are not known.
    nodes: BTreeMap<NodeId, (BatchId, Vec<ChunkAddress>)>,
    answers: u64,
}

impl Queues {
    fn push(&mut self, now: Duration, chunks: Vec<Attested>) {
        self.committed.extend(chunks.into_iter().map(|chunk| (now, chunk)));
        if self.committed.len() > COMMITTED_MAX {
            self.committed.clear();
            self.nodes.clear();
        }
    }

    fn take_due(&mut self, now: Duration) -> Vec<Attested> {
        let due = self.committed.partition_point(|(when, _)| *when + GRACE <= now);
        self.committed.drain(..due).map(|(_, chunk)| chunk).collect()
    }

    fn assign(&mut self, node: NodeId, address: ChunkAddress) {
        match self.nodes.get_mut(&node) {
            Some((_, chunks)) if chunks.len() < OF_NODE_MAX => chunks.push(address),
            _ => drop(self.nodes.remove(&node)),
        }
    }

    fn answer(&mut self, node: NodeId, term: u64, after: Option<BatchId>) -> UnattestedBatch {
        self.answers += 1;
        let id = BatchId { term, number: self.answers };
        let waiting = self.nodes.insert(node, (id, Vec::new()));
        let chunks = waiting.filter(|(last, _)| Some(*last) == after && last.term == term).map(|(_, chunks)| chunks);
        UnattestedBatch { id, chunks }
    }
}

impl Unattested {
    fn lock(&self) -> MutexGuard<'_, Queues> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Hands the chunks whose grace is over to their owners. Those of a commit that was refused have no reference, and no owners.
    fn sort(&self, view: &dyn MetaView, members: &MembershipIndex, now: Duration) -> Result<(), QueryError> {
        let due = self.lock().take_due(now);
        for (address, attested) in due {
            let row = view
                .row(&AnyReferenceKey(ReferenceKey::of(address.form())))
                .inspect_err(|_| self.lock().nodes.clear())?;
            let owners = match row {
                Some(AnyReference::Chunk(row)) => {
                    members.owners(address.slot(), row.copies(members.membership.replicas))
                }
                Some(AnyReference::Stripe(_)) => Vec::from_iter(owner_of_fragment(members, &address)),
                None => continue,
            };
            for owner in owners.into_iter().filter(|owner| !attested.contains(owner)) {
                self.lock().assign(owner, address);
            }
        }
        Ok(())
    }
}

fn owner_of_fragment(members: &MembershipIndex, address: &ChunkAddress) -> Option<NodeId> {
    let (stripe, number) = StripeId::split(address)?;
    members.coding.as_ref()?.owner(stripe, number)
}

/// Queues the chunks of a command when it is dropped: a command may be applied although its caller has given up.
pub(crate) struct Committing<'a> {
    server: &'a MasterServer,
    chunks: Vec<Attested>,
}

impl Drop for Committing<'_> {
    fn drop(&mut self) {
        if !self.chunks.is_empty() {
            self.server.unattested.lock().push(self.server.clock.monotonic(), std::mem::take(&mut self.chunks));
        }
    }
}

impl MasterServer {
    /// To be held while a command with these receipts is executed. A chunk without any has references already, and is looked after.
    pub(crate) fn committing(&self, receipts: &[ChunkReceipts], stripes: &[StripeReceipts]) -> Committing<'_> {
        let nodes =
            || self.members.load().as_ref().and_then(|it| it.membership.ring()).map_or(0, |ring| ring.members.len());
        let short = receipts.iter().filter(|chunk| !chunk.receipts.is_empty() && chunk.receipts.len() < nodes());
        let chunks = short.map(|chunk| (chunk.address, chunk.receipts.iter().map(|receipt| receipt.node).collect()));
        let fragments = stripes.iter().flat_map(|written| {
            let (id, members) = (written.stripe.id(), self.members.load_full());
            id.code().numbers().filter_map(move |number| {
                let (address, holder) =
                    (id.fragment(number), written.receipts.get(&number).map(|receipt| receipt.node));
                (owner_of_fragment(members.as_ref()?, &address) != holder).then(|| (address, Vec::from_iter(holder)))
            })
        });
        Committing { server: self, chunks: chunks.chain(fragments).collect() }
    }

    /// The chunks that `node` should look for.
    pub(crate) async fn unattested_of(
        &self,
        node: NodeId,
        asked: GetUnattested,
    ) -> Result<UnattestedBatch, MasterError> {
        self.must_lead()?;
        let term = self.status().term;
        if !self.unattested.lock().committed.is_empty() {
            let (queues, members, now) = (Arc::clone(&self.unattested), self.members()?, self.clock.monotonic());
            self.read_on_pool(move |view| queues.sort(view, &members, now)).await?;
        }
        Ok(self.unattested.lock().answer(node, term, asked.after))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::tests::{World, address};

    #[test]
    fn an_owner_without_a_receipt_is_told_once_after_the_grace() {
        let mut world = World::new();
        world.put_chunks("file", &[1]);
        let members = world.members();
        let mut attested = members.owners(address(1).slot(), members.membership.replicas);
        let (missed, other) = (attested.pop().unwrap(), attested[0]);
        let queues = Unattested::default();
        let mut last = BTreeMap::new();
        let mut ask = |node, now| {
            queues.sort(world.view(), &members, now).unwrap();
            let batch = queues.lock().answer(node, 1, last.get(&node).copied());
            last.insert(node, batch.id);
            batch.chunks
        };
        assert_eq!((ask(missed, GRACE), ask(other, GRACE)), (None, None));
        queues.lock().push(GRACE, vec![(address(1), attested), (address(2), Vec::new())]);
        assert_eq!(ask(missed, GRACE), Some(vec![]));
        assert_eq!((ask(missed, 2 * GRACE), ask(other, 2 * GRACE)), (Some(vec![address(1)]), Some(vec![])));
        assert_eq!(ask(missed, 2 * GRACE), Some(vec![]));
    }

    #[test]
    fn a_node_is_told_when_chunks_may_have_been_forgotten() {
        let (mut queues, node) = (Queues::default(), NodeId(1));
        let first = queues.answer(node, 1, None).id;
        queues.answer(node, 1, Some(first));
        let after_a_lost_answer = queues.answer(node, 1, Some(first));
        let in_a_new_term = queues.answer(node, 2, Some(after_a_lost_answer.id));
        (0..=OF_NODE_MAX).for_each(|_| queues.assign(node, address(1)));
        let after_too_many = queues.answer(node, 2, Some(in_a_new_term.id));
        queues.push(Duration::ZERO, vec![(address(1), Vec::new()); COMMITTED_MAX + 1]);
        let after_a_flood = queues.answer(node, 2, Some(after_too_many.id));
        assert_eq!(queues.answer(node, 2, Some(after_a_flood.id)).chunks, Some(vec![]));
        for batch in [after_a_lost_answer, in_a_new_term, after_too_many, after_a_flood] {
            assert_eq!(batch.chunks, None);
        }
    }
}
