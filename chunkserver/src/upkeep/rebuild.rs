//! Restoring a fragment that this node owns: it is copied from its earlier owner, or else rebuilt from any k others.
//!
//! Every fragment that is read, and the result, must have the hash that the stripe's writer noted (C1). Nothing is decompressed, and nothing is
//! removed where too few are left (C7).

use super::Context;
use super::fetch::FetchOutcome;
use crate::store::DiskChoice;
use crate::store::volume::ReadError;
use bytes::Bytes;
use cairn_common::auth::ReadToken;
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::ids::{NodeId, Stamp};
use cairn_common::stripe::{Failures, StripeHead, StripeId, gather};
use cairn_common::wire::chunk::{ChunkError, GetChunk, StatChunk};
use cairn_common::wire::coding::PlacedStripe;
use cairn_common::wire::repair::ReferencedChunk;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Beside a node that takes longer, another fragment is asked for.
const PATIENCE: Duration = Duration::from_secs(2);

impl Context {
    /// Restores one fragment. `tokens`: the right to read its stripe on every other node.
    pub(super) async fn restore_fragment(
        &self,
        fragment: ReferencedChunk,
        tokens: Vec<(NodeId, ReadToken)>,
    ) -> FetchOutcome {
        let (ReferencedChunk { address, length, .. }, coding, own) = (fragment, self.view.coding(), self.view.node());
        let Some((id, number)) = StripeId::split(&address) else { return FetchOutcome::Deferred };
        let Some(table) = coding.as_ref().and_then(|coding| coding.table(id.code())) else {
            return FetchOutcome::Deferred;
        };
        let (owners, earlier) = (table.owners(id.slot()), table.earlier_owners(id.slot()));
        // Also those without an owner: they stay until there are disks for all.
        let beside = id.code().numbers().filter(|other| !owners.contains(&(*other, own))).collect();
        let (stripe, choice) = (
            PlacedStripe { id, fragment_length: length, owners, earlier, tokens },
            DiskChoice { beside, excluded: Vec::new() },
        );
        if !self.store.has_disk_for(address, length, choice.clone()).await {
            return self.without_disk(&stripe).await;
        }
        let found = match self.sources(&stripe, number).await {
            Ok(found) => found,
            Err(failures) => return lost_or_deferred(address, &failures),
        };
        let rebuild = move || {
            let head = StripeHead::parse(found.values().next()?.proof().clone())?;
            let copied = found.get(&number).cloned();
            copied.or_else(|| {
                head.rebuild(number, found.iter().map(|(number, it)| (*number, it.data().clone())).collect()).ok()
            })
        };
        let Some(rebuilt) = self.computing.run(rebuild).await else {
            tracing::error!(%address, "the fragments of a stripe do not give the one that it lacks");
            return FetchOutcome::Lost;
        };
        let stored = self.store.put_fragment(rebuilt.cold(), Stamp::ZERO, choice).await;
        if let Ok(stored) = &stored
            && self.store.has_several_fragments(stored.volume, id).await
        {
            self.may_share_disks.store(true, Ordering::SeqCst);
        }
        self.note_stored(address, length, stored)
    }

    /// The fragment itself, or k others.
    async fn sources(&self, stripe: &PlacedStripe, number: u8) -> Result<BTreeMap<u8, VerifiedChunk>, Failures> {
        let (code, own, down) = (stripe.id.code(), self.view.node(), self.view.orders().down);
        let mut likely = [&stripe.owners[..], &stripe.earlier].concat();
        likely.retain(|(other, node)| (*other, *node) != (number, own) && !down.contains(node));
        likely.sort_by_key(|(other, node)| (*other != number, *node != own));
        let read = if likely.first().is_some_and(|(other, _)| *other == number) { 1 } else { code.data() };
        // Those on this node's other disks cost no disk more than the one that is written.
        let remote = likely.iter().take(read.into()).filter(|(_, node)| *node != own).count();
        self.fetching.spend(u64::from(stripe.fragment_length) * remote.max(1) as u64).await;
        let (ask, patience) = (|number, node| self.fragment(stripe, number, node), |_| self.clock.sleep(PATIENCE));
        match gather(code, Some(number), likely, ask, patience).await {
            Err(_) => gather(code, Some(number), everywhere(stripe, own), ask, patience).await,
            found => found,
        }
    }

    /// A fragment that no disk can take stays missing. It is worth asking whether its stripe is lost, but not worth reading any.
    async fn without_disk(&self, stripe: &PlacedStripe) -> FetchOutcome {
        let has = async |number: u8, node: NodeId| {
            let address = stripe.id.fragment(number);
            match (self.peers.chunkserver(&self.view, node), stripe.token(node)) {
                (Some(peer), Some(token)) => peer.stat(StatChunk { address, token: token.clone() }).await.map(drop),
                _ => self
                    .store
                    .stat(address)
                    .await
                    .map_err(|error| own_error(error.into()))?
                    .map(drop)
                    .ok_or(ChunkError::Absent),
            }
        };
        let candidates = everywhere(stripe, self.view.node());
        match gather(stripe.id.code(), None, candidates, has, |_| self.clock.sleep(PATIENCE)).await {
            Ok(_) => FetchOutcome::NotStored,
            Err(failures) => lost_or_deferred(stripe.id.address(), &failures),
        }
    }

    /// A whole fragment from a node, verified. The holder of a bad one is told.
    async fn fragment(&self, stripe: &PlacedStripe, number: u8, node: NodeId) -> Result<VerifiedChunk, ChunkError> {
        let address = stripe.id.fragment(number);
        let peer = self.peers.chunkserver(&self.view, node).zip(stripe.token(node).cloned());
        let (head, body) = match &peer {
            Some((peer, token)) => {
                let slice =
                    peer.get(GetChunk { address, token: token.clone(), start: 0, end: stripe.fragment_length }).await?;
                (slice.outboard, slice.data)
            }
            None if node == self.view.node() => self.own_fragment(address).await?,
            None => return Err(ChunkError::Unavailable("the node is not known".to_owned())),
        };
        let checked = self.computing.run(move || VerifiedChunk::check_with(address, head, body)).await;
        match (&checked, peer) {
            (Ok(_), _) => {}
            (Err(_), Some((peer, token))) => drop(peer.report_bad(StatChunk { address, token }).await),
            (Err(_), None) => self.store.verify_reported(address).await,
        }
        checked.map_err(|_| ChunkError::Damaged)
    }

    async fn own_fragment(&self, address: ChunkAddress) -> Result<(Bytes, Bytes), ChunkError> {
        let on = self.store.stat(address).await.map_err(|error| own_error(error.into()))?.map(|stat| stat.volume);
        let Some(volume) = self.store.volumes().iter().find(|volume| Some(volume.id()) == on).cloned() else {
            // A volume that has failed, or its quarantine, may still give it.
            let reader = self.store.open(address, 0..0).await.map_err(own_error)?;
            let body = self.store.read(&reader, 0, reader.length()).await.map_err(|error| own_error(error.into()))?;
            return Ok((reader.outboard().clone(), body));
        };
        let (turn, read) = (volume.upkeep_turn().await, Arc::clone(&volume));
        let whole = self.store.run(move || read.read_whole(&address)).await.map_err(own_error)?;
        drop(turn);
        if whole.is_none() {
            self.store.verify_reported(address).await;
        }
        whole.ok_or(ChunkError::Damaged)
    }
}

/// Every fragment on every node, this one included.
fn everywhere(stripe: &PlacedStripe, own: NodeId) -> Vec<(u8, NodeId)> {
    let mut all = stripe.candidates();
    all.retain(|(_, node)| *node != own && stripe.token(*node).is_some());
    stripe.id.code().numbers().map(|number| (number, own)).chain(all).collect()
}

fn own_error(error: ReadError) -> ChunkError {
    if matches!(error, ReadError::Absent) { ChunkError::Absent } else { ChunkError::Volume(error.to_string()) }
}

fn lost_or_deferred(address: ChunkAddress, failures: &Failures) -> FetchOutcome {
    let Some((node, error)) =
        failures.iter().find(|(_, error)| !matches!(error, ChunkError::Absent | ChunkError::Damaged))
    else {
        return FetchOutcome::Lost;
    };
    tracing::debug!(%address, %node, %error, "too few fragments of a stripe can be read");
    FetchOutcome::Deferred
}
