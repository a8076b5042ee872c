//! Making one chunk durable, as replicas ([`crate::replicas`]) or as a stripe ([`crate::stripes`]): under an upload window, with its tokens, by
//! the newest view of the cluster, and through the relay if there is one.

use crate::budget::MemoryPermit;
use crate::client::{Asker, ClientInner};
use crate::cluster::ClusterView;
use crate::error::PutError;
use crate::relay::Relay;
use crate::replicas::{self, QuorumWrite, ReplicaOp};
use crate::session::{TokenScope, Window};
use crate::stripes::StripeWrite;
use cairn_common::auth::{ReadToken, Receipt, TokenError, WriteToken};
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::ids::NodeId;
use cairn_common::quorum::write_quorum;
use cairn_common::ring::{KEPT_PLACES, Ring};
use cairn_common::seam::seeded_bug;
use cairn_common::stripe::Failures;
use cairn_common::wire::chunk::ChunkError;
use cairn_common::wire::coding::StripeReceipts;
use cairn_common::wire::command::ChunkReceipts;
use cairn_common::wire::master::MasterError;
use cairn_common::wire::relay::{self, QuorumReceipts, WrittenForm};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// Nodes beyond the owners for which a relay gets tokens, to hand a chunk off to. All tokens are in one header, of which proxies take 8 KiB.
const RELAYED_STAND_INS: usize = 8;
// Or all nodes would be ordered for each chunk with three replicas.
const _: () = assert!(3 + RELAYED_STAND_INS <= KEPT_PLACES);
/// If so many nodes take a token for expired, it is hardly their clocks.
const EXPIRY_WITNESSES: usize = 8;

/// What the chunks of one upload have in common.
#[derive(Clone)]
pub(crate) struct WriteTarget {
    pub(crate) scope: TokenScope,
    /// Who stores them.
    pub(crate) asker: Asker,
    /// The replica count.
    pub(crate) replicas: u8,
    /// Whether they become stripes, where the cluster has a code.
    pub(crate) takes_stripes: bool,
    /// Whether compressing them would be in vain.
    pub(crate) is_encrypted: bool,
}

impl WriteTarget {
    fn writes_stripes(&self, view: &ClusterView) -> bool {
        self.takes_stripes && view.coding().is_some_and(|coding| coding.code.is_some())
    }

    /// A conversion gives up other forms, so no quorum is enough for it.
    fn needs_all(&self) -> bool {
        matches!(self.scope, TokenScope::Recoding(_))
    }
}

/// The receipts for one form of a chunk. Those beyond the quorum are added as they come.
#[derive(Clone)]
pub(crate) enum Receipts {
    Replicas(Arc<Mutex<Vec<Receipt>>>),
    Stripe(Arc<Mutex<StripeReceipts>>),
}

impl Receipts {
    fn now(&self) -> QuorumReceipts {
        match self {
            Receipts::Replicas(all) => {
                QuorumReceipts::Replicas(all.lock().unwrap_or_else(PoisonError::into_inner).clone())
            }
            Receipts::Stripe(all) => {
                QuorumReceipts::Stripe(all.lock().unwrap_or_else(PoisonError::into_inner).clone().into())
            }
        }
    }
}

impl From<QuorumReceipts> for Receipts {
    fn from(receipts: QuorumReceipts) -> Receipts {
        match receipts {
            QuorumReceipts::Replicas(all) => Receipts::Replicas(Arc::new(Mutex::new(all))),
            QuorumReceipts::Stripe(all) => Receipts::Stripe(Arc::new(Mutex::new(*all))),
        }
    }
}

/// A chunk that a write quorum holds.
#[derive(Clone)]
pub(crate) struct DurableChunk {
    pub(crate) address: ChunkAddress,
    pub(crate) length: u32,
    /// Whether its quorum was there before, so that no bytes were needed for it.
    pub(crate) found: bool,
    /// The address of its stripe, or its own.
    form: ChunkAddress,
    receipts: Receipts,
    /// Keeps the window open until the receipts were used. `None`: there are none.
    pub(crate) window: Option<Arc<Window>>,
}

impl DurableChunk {
    /// Takes the receipts of `renewed`. If the upload fails, it is then for their window to report the chunk as abandoned.
    pub(crate) fn replace_with(&mut self, renewed: &DurableChunk) {
        if let (Some(earlier), Some(later)) = (&self.window, &renewed.window)
            && earlier.id != later.id
            && self.form == renewed.form
        {
            earlier.forget_chunk(&self.form);
        }
        self.clone_from(renewed);
    }

    /// The nodes whose receipts are there by now.
    pub(crate) fn holders(&self) -> Vec<NodeId> {
        match self.receipts.now() {
            QuorumReceipts::Replicas(all) => all.iter().map(|receipt| receipt.node).collect(),
            QuorumReceipts::Stripe(all) => all.receipts.values().map(|receipt| receipt.node).collect(),
        }
    }
}

/// All receipts that are there by now, for the first form of each different chunk; none where the references that a chunk has are enough.
pub(crate) fn receipts_of(written: &[DurableChunk]) -> (Vec<ChunkReceipts>, Vec<StripeReceipts>) {
    let (mut seen, mut replicas, mut stripes) = (BTreeSet::new(), Vec::new(), Vec::new());
    for chunk in written.iter().filter(|chunk| seen.insert(chunk.address)) {
        match chunk.receipts.now() {
            QuorumReceipts::Replicas(receipts) => replicas.push(ChunkReceipts { address: chunk.address, receipts }),
            QuorumReceipts::Stripe(stripe) => stripes.push(*stripe),
        }
    }
    (replicas, stripes)
}

/// The masters have accepted a command with [`receipts_of`] these chunks.
pub(crate) fn note_committed(written: &[DurableChunk]) {
    let mut first = BTreeMap::new();
    for chunk in written.iter().filter(|chunk| *first.entry(chunk.address).or_insert(chunk.form) == chunk.form) {
        chunk.window.iter().for_each(|window| window.forget_chunk(&chunk.form));
    }
}

/// Writes a chunk to a quorum. Where the client's dedup probe says so, nodes are asked for it first, and those that have it are not sent its
/// bytes. `holders`: where the version that is being replaced has its replicas, if it has this chunk.
pub(crate) async fn write(
    inner: &Arc<ClientInner>,
    target: &WriteTarget,
    (chunk, held): (VerifiedChunk, Arc<MemoryPermit>),
    holders: Option<Vec<(NodeId, ReadToken)>>,
) -> Result<DurableChunk, PutError> {
    let (address, length, is_reused) = (chunk.address(), chunk.length(), holders.is_some());
    // A stripe is asked for by its own name: one that another has written may be false.
    if let Some(holders) = holders.filter(|_| !target.writes_stripes(&inner.view()))
        && replicas::are_still_there(inner, target.replicas, &chunk, holders).await
    {
        let receipts = Receipts::Replicas(Arc::default());
        return Ok(DurableChunk { address, length, found: true, form: address, receipts, window: None });
    }
    let Some(scout) = inner.scout.as_ref().filter(|scout| scout.asks() || is_reused) else {
        return reach_quorum(inner, target, (address, length), &ReplicaOp::Put(chunk, held), None, None).await;
    };
    let sent = Arc::new(AtomicBool::new(false));
    let job = ReplicaOp::PutIfMissing(chunk, held, Arc::clone(&sent));
    let written = reach_quorum(inner, target, (address, length), &job, None, None).await?;
    let found = !sent.load(Ordering::Relaxed);
    scout.learn(found);
    Ok(DurableChunk { found, ..written })
}

/// Gets new receipts for a chunk that was written before, without its bytes. Each disk reads and verifies what it has for that.
/// They are of the standing window, unless an `earlier` one is given.
pub(crate) async fn touch(
    inner: &Arc<ClientInner>,
    target: &WriteTarget,
    chunk: &DurableChunk,
    earlier: Option<&Arc<Window>>,
) -> Result<DurableChunk, PutError> {
    let (replicas, stripe) = match chunk.receipts.now() {
        QuorumReceipts::Replicas(replicas) => (replicas, None),
        QuorumReceipts::Stripe(stripe) => (Vec::new(), Some(stripe)),
    };
    let job = ReplicaOp::Touch(replicas.into());
    reach_quorum(inner, target, (chunk.address, chunk.length), &job, stripe.as_deref(), earlier).await
}

/// `stripe`: the one that is to be touched. `earlier`: the window to use, in place of the standing one.
async fn reach_quorum(
    inner: &Arc<ClientInner>,
    target: &WriteTarget,
    (address, length): (ChunkAddress, u32),
    job: &ReplicaOp,
    stripe: Option<&StripeReceipts>,
    earlier: Option<&Arc<Window>>,
) -> Result<DurableChunk, PutError> {
    let (mut may_renew, mut fresh_view) = (earlier.is_none(), false);
    loop {
        let window = match earlier {
            Some(window) => Arc::clone(window),
            None => inner.sessions.window(inner).await?,
        };
        let view = inner.view();
        let Some(ring) = view.ring() else {
            // The first one may have come since the view was taken.
            inner.refresh().await?;
            if inner.view().ring().is_some() {
                continue;
            }
            return Err(MasterError::Unavailable("no chunkserver serves yet".to_owned()).into());
        };
        let tokens = window.tokens(inner, &target.asker, &target.scope, Some(ring)).await?;
        let form = match (stripe, job) {
            (Some(stripe), _) => WrittenForm::KnownStripe(stripe.clone().into()),
            (None, ReplicaOp::Touch(receipts)) => WrittenForm::KnownReplicas(target.replicas, receipts.to_vec()),
            (None, _) if target.writes_stripes(&view) => WrittenForm::Stripe { is_encrypted: target.is_encrypted },
            (None, _) => WrittenForm::Replicas(target.replicas),
        };
        let (needs_all, tokens, relay) = (target.needs_all(), &*tokens, inner.directory.relay());
        let attempt = Attempt {
            inner,
            view: &view,
            ring,
            address,
            length,
            form,
            tokens,
            window: Some(&window),
            needs_all,
            may_renew,
        };
        let outcome = match relay {
            Some(relay) => attempt.through(relay, job).await?,
            None => attempt.direct(job).await,
        };
        let (copies, wanted) = (usize::from(target.replicas), attempt.wanted());
        match outcome {
            Ok(receipts) => {
                let form = match &receipts {
                    Receipts::Replicas(_) => address,
                    Receipts::Stripe(all) => all.lock().unwrap_or_else(PoisonError::into_inner).stripe.id().address(),
                };
                return Ok(DurableChunk { address, length, found: false, form, receipts, window: Some(window) });
            }
            // The window's time or its byte limit is over: once more under a new one.
            Err(failures) if may_renew && failures.iter().any(|(_, error)| is_over(error)) => {
                may_renew = false;
                inner.sessions.give_up_window(&window).await;
            }
            Err(_) if relay.is_none() && inner.directory.fall_back() => {}
            // The caller cuts it into pieces.
            Err(failures) if relay.is_some_and(|relay| relay.refuses(length)) => {
                return Err(PutError::ShortOfQuorum { address, durable: 0, wanted, failures });
            }
            // Nodes may have come since the view was taken, as they do while a cluster begins.
            Err(_) if !fresh_view && inner.refresh().await.is_ok() && places_otherwise(&inner.view(), &view) => {
                fresh_view = true
            }
            Err(failures) => {
                if relay.is_some() {
                    // If the relay is gone or refuses the key, no node is to blame.
                    inner.refresh().await?;
                }
                let durable = copies.min(view.membership().nodes.len()).saturating_sub(failures.len()).min(wanted);
                return Err(PutError::ShortOfQuorum { address, durable, wanted, failures });
            }
        }
    }
}

pub(crate) fn is_over(error: &ChunkError) -> bool {
    matches!(error, ChunkError::Token(_) | ChunkError::LimitReached)
}

/// Whether to fetch new tokens before a chunk is offered to more nodes: those of a window all expire together.
pub(crate) fn needs_new_tokens(failures: &Failures) -> bool {
    let expired = failures.iter().filter(|(_, error)| *error == ChunkError::Token(TokenError::Expired));
    BTreeSet::from_iter(expired.map(|(node, _)| node)).len() >= EXPIRY_WITNESSES
}

fn places_otherwise(view: &ClusterView, before: &ClusterView) -> bool {
    view.epoch() != before.epoch() || view.coding() != before.coding()
}

/// What a relay does for its client: the same write, with that client's tokens. Without a chunk the nodes are asked for it.
pub(crate) async fn write_for_client(
    inner: &Arc<ClientInner>,
    write: relay::QuorumWrite,
    chunk: Option<(VerifiedChunk, Arc<MemoryPermit>)>,
) -> relay::QuorumOutcome {
    let relay::QuorumWrite { address, length, form, tokens } = write;
    let (tokens, view) = (&BTreeMap::from_iter(tokens), inner.view());
    let knows_nodes = view.ring().is_some_and(|ring| tokens.keys().all(|node| ring.spec().zone_of(*node).is_some()));
    let knows_code = form.replicas().is_some() || view.coding().is_some_and(|coding| coding.code.is_some());
    if !(knows_nodes && knows_code) {
        // The client has seen a newer membership. If the masters do not answer, the older one may do.
        let _ = inner.refresh().await;
    }
    let view = &inner.view();
    let Some(ring) = view.ring() else { return Err(Vec::new()) };
    let job = match (chunk, &form) {
        (Some((chunk, held)), _) => ReplicaOp::Put(chunk, held),
        (None, WrittenForm::KnownReplicas(_, receipts)) => ReplicaOp::Touch(receipts.as_slice().into()),
        (None, _) => ReplicaOp::Touch(Arc::default()),
    };
    let attempt =
        Attempt { inner, view, ring, address, length, form, tokens, window: None, needs_all: false, may_renew: false };
    Ok(attempt.direct(&job).await?.now())
}

/// One try to bring a chunk to its quorum.
pub(crate) struct Attempt<'a> {
    pub(crate) inner: &'a Arc<ClientInner>,
    pub(crate) view: &'a ClusterView,
    pub(crate) ring: &'a Arc<Ring>,
    pub(crate) address: ChunkAddress,
    length: u32,
    form: WrittenForm,
    pub(crate) tokens: &'a BTreeMap<NodeId, WriteToken>,
    /// That of the tokens; `None`: they are those of a relay's client.
    pub(crate) window: Option<&'a Window>,
    /// Whether every replica or fragment must be written, and not just a quorum.
    pub(crate) needs_all: bool,
    /// Whether another attempt follows if the tokens have expired.
    pub(crate) may_renew: bool,
}

impl Attempt<'_> {
    /// The replicas that are needed; 0: it writes a stripe.
    fn wanted(&self) -> usize {
        match self.form.replicas() {
            Some(copies) if self.needs_all => usize::from(copies).min(self.ring.spec().members.len()),
            Some(_) if seeded_bug("commit-below-quorum") => 1,
            Some(copies) => write_quorum(copies),
            None => 0,
        }
    }

    /// Something is about to be written that the masters must hear of if it is never committed.
    pub(crate) fn note(&self, form: ChunkAddress) {
        self.window.iter().for_each(|window| window.count_chunk(form));
    }

    async fn direct(&self, job: &ReplicaOp) -> Result<Receipts, Failures> {
        let Attempt { inner, ring, address, length, tokens, may_renew, .. } = *self;
        match &self.form {
            WrittenForm::Replicas(copies) | WrittenForm::KnownReplicas(copies, _) => {
                self.note(address);
                let (wanted, copies, epoch) = (self.wanted(), usize::from(*copies), ring.epoch());
                QuorumWrite { inner, ring, wanted, copies, address, length, epoch, tokens, may_renew }
                    .run(job)
                    .await
                    .map(Receipts::Replicas)
            }
            // Boxed: most clusters never come here.
            WrittenForm::Stripe { is_encrypted } => Box::pin(StripeWrite::new(self)?.write(job, *is_encrypted)).await,
            WrittenForm::KnownStripe(stripe) => Box::pin(StripeWrite::new(self)?.touch(stripe)).await,
        }
    }

    /// Has a relay do the same. The masters check the receipts that it returns, as they check all. `Err`: the relay was not reached.
    async fn through(&self, relay: &Relay, job: &ReplicaOp) -> Result<Result<Receipts, Failures>, MasterError> {
        let write = match self.relayed() {
            Ok(write) => write,
            Err(failures) => return Ok(Err(failures)),
        };
        if self.form.replicas().is_some() {
            self.note(self.address);
        }
        let mut found = None;
        if let ReplicaOp::PutIfMissing(chunk, _, sent) = job {
            found = self.ask_relay(relay, write.clone(), chunk).await;
            sent.fetch_or(found.is_none(), Ordering::Relaxed);
        }
        let outcome = match found {
            Some(receipts) => Ok(receipts),
            None => relay.write(&write, job.chunk().map(|chunk| chunk.data().clone())).await?,
        };
        if let Ok(QuorumReceipts::Stripe(written)) = &outcome {
            self.note(written.stripe.id().address());
        }
        Ok(outcome.map(Receipts::from))
    }

    /// What a relay needs to know of it.
    fn relayed(&self) -> Result<relay::QuorumWrite, Failures> {
        let slot = self.address.slot();
        let (mut nodes, copies) = match &self.form {
            WrittenForm::Replicas(copies) | WrittenForm::KnownReplicas(copies, _) => (Vec::new(), usize::from(*copies)),
            WrittenForm::Stripe { .. } => (StripeWrite::new(self)?.owners(None), 0),
            WrittenForm::KnownStripe(stripe) => (StripeWrite::new(self)?.owners(Some(stripe)), 0),
        };
        nodes.extend(self.ring.owners(slot, copies + RELAYED_STAND_INS));
        let mut seen = BTreeSet::new();
        let tokens = nodes
            .into_iter()
            .filter(|node| seen.insert(*node))
            .filter_map(|node| Some((node, self.tokens.get(&node)?.clone())));
        Ok(relay::QuorumWrite {
            address: self.address,
            length: self.length,
            form: self.form.clone(),
            tokens: tokens.collect(),
        })
    }

    /// The receipts of a quorum that has the chunk already, or of a whole stripe. That is made here, to learn its name.
    async fn ask_relay(
        &self,
        relay: &Relay,
        mut write: relay::QuorumWrite,
        chunk: &VerifiedChunk,
    ) -> Option<QuorumReceipts> {
        write.tokens.iter().find(|(_, token)| token.allows_dedup)?;
        if let WrittenForm::Stripe { is_encrypted } = self.form {
            write.form = WrittenForm::KnownStripe(
                Box::pin(StripeWrite::new(self).ok()?.name(chunk, is_encrypted)).await?.into(),
            );
        }
        match relay.write(&write, None).await.ok()?.ok()? {
            // A write that a full disk has refused leaves a quorum behind.
            QuorumReceipts::Stripe(found) if !StripeWrite::new(self).ok()?.is_whole(&found) => None,
            found => Some(found),
        }
    }
}
