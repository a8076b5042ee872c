//! Writing one chunk to the chunkservers that should hold it.
//!
//! All owners are written in parallel; if the chunk may exist, a quorum is asked for it first. A node that is down, full, or
//! slow is replaced by the next one on the slot's list (a hand-off). The chunk counts as written when a write quorum of
//! receipts has arrived, over two zones where the ring has them (P1); the replicas beyond it continue in the background, unless their
//! node hangs.

use crate::budget::MemoryPermit;
use crate::client::ClientInner;
use crate::durable::needs_new_tokens;
use crate::late::{put_is_left_behind, write_is_late};
use cairn_common::auth::{ReadToken, Receipt, WriteToken};
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::error::ErrorKind;
use cairn_common::ids::{Epoch, NodeId};
use cairn_common::limits::CHUNK_STALL_MS;
use cairn_common::quorum::write_quorum;
use cairn_common::ring::{Places, Ring};
use cairn_common::wire::chunk::{ChunkError, ChunkService, PutChunk, RenewReceipt, StatChunk};
use futures::FutureExt as _;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::mpsc;

/// Beside nodes that are [late](crate::late), further ones are tried, after this long at the earliest.
const HAND_OFF_AFTER: Duration = Duration::from_secs(1);
/// A call that fails sooner was refused, and has not timed out.
const TIMEOUT_MIN: Duration = Duration::from_secs(2);

/// With more memory than this in use, uploads give the replicas beyond the quorum some time before they read on.
const RUN_AHEAD_BYTES: usize = 16 << 20;
/// The longest such time.
const LINGER_MAX: Duration = Duration::from_millis(100);

/// What is done to a node's replica, or fragment.
#[derive(Clone)]
pub(crate) enum ReplicaOp {
    /// Send the bytes. The memory stays counted until the last replica is written.
    Put(VerifiedChunk, Arc<MemoryPermit>),
    /// Ask for the chunk by its name, and send the bytes where it is not. Notes whether a node needed them.
    PutIfMissing(VerifiedChunk, Arc<MemoryPermit>, Arc<AtomicBool>),
    /// Have the existing replica verified again. A token that may not ask by hash needs the node's earlier receipt for that.
    Touch(Arc<[Receipt]>),
}

/// A chunk of the version that is being replaced. It is referenced, and so it was durable on a quorum and has been maintained since: if a
/// quorum still has it, the masters need no receipts for another reference. Nodes no longer report replicas that they know to be bad.
/// Otherwise it is to be written like any other.
pub(crate) async fn are_still_there(
    inner: &Arc<ClientInner>,
    replicas: u8,
    chunk: &VerifiedChunk,
    mut holders: Vec<(NodeId, ReadToken)>,
) -> bool {
    let (address, length) = (chunk.address(), chunk.length());
    let wanted = write_quorum(replicas);
    inner.health.prefer(&mut holders, |(node, _)| *node, inner.clock.monotonic());
    if holders.len() < wanted {
        return false;
    }
    let view = inner.view();
    let asked = holders.into_iter().take(wanted).map(async |(node, token)| {
        let Some(service) = inner.directory.chunkserver(&view, node) else { return false };
        let begun = inner.clock.monotonic();
        let stat = tokio::select! {
            biased;
            stat = service.stat(StatChunk { address, token }) => stat,
            () = inner.clock.sleep(HAND_OFF_AFTER) => Err(ChunkError::Unavailable("there is no answer".to_owned())),
        };
        // How long a good answer took says nothing about how long chunks take.
        if stat.is_err() {
            note_health(inner, node, begun, &stat);
        }
        stat.is_ok_and(|stat| stat.length == length)
    });
    futures::future::join_all(asked).await.into_iter().all(|there| there)
}

/// Whether a write must not count on the node.
pub(crate) fn is_suspect(inner: &ClientInner, node: NodeId, now: Duration) -> bool {
    inner.health.is_suspect(node, now) || inner.directory.hangs(node)
}

/// Remembers how a node did that was asked at `begun`.
pub(crate) fn note_health<T>(inner: &ClientInner, node: NodeId, begun: Duration, answer: &Result<T, ChunkError>) {
    let now = inner.clock.monotonic();
    match answer {
        Ok(_) => inner.health.answered(node, now.saturating_sub(begun)),
        Err(error) if matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Unknown | ErrorKind::NoSpace) => {
            inner.health.failed(node, now);
        }
        Err(_) => {}
    }
}

pub(crate) struct QuorumWrite<'a> {
    pub(crate) inner: &'a Arc<ClientInner>,
    pub(crate) ring: &'a Arc<Ring>,
    pub(crate) wanted: usize,
    pub(crate) copies: usize,
    pub(crate) address: ChunkAddress,
    pub(crate) length: u32,
    pub(crate) epoch: Epoch,
    pub(crate) tokens: &'a BTreeMap<NodeId, WriteToken>,
    /// Whether another attempt follows if the tokens have expired.
    pub(crate) may_renew: bool,
}

type Answer = (NodeId, Result<Receipt, ChunkError>);

impl ReplicaOp {
    /// Nodes to start with. Each disk that is asked for an existing chunk verifies it, so ask only as many as receipts are needed; repair
    /// covers the other replicas, as for every chunk.
    fn begins_with(&self, wanted: usize, copies: usize) -> usize {
        match self {
            ReplicaOp::PutIfMissing(..) => wanted,
            ReplicaOp::Put(..) | ReplicaOp::Touch(_) => copies,
        }
    }

    /// Its chunk, if it has the bytes.
    pub(crate) fn chunk(&self) -> Option<&VerifiedChunk> {
        match self {
            ReplicaOp::Put(chunk, _) | ReplicaOp::PutIfMissing(chunk, ..) => Some(chunk),
            ReplicaOp::Touch(_) => None,
        }
    }

    /// The same for a fragment of its chunk.
    pub(crate) fn of_fragment(&self, fragment: VerifiedChunk) -> ReplicaOp {
        match self.clone() {
            ReplicaOp::Put(_, held) => ReplicaOp::Put(fragment, held),
            ReplicaOp::PutIfMissing(_, held, sent) => ReplicaOp::PutIfMissing(fragment, held, sent),
            touch @ ReplicaOp::Touch(_) => touch,
        }
    }

    /// Does it on `node`, to something of `length` bytes. A node that hangs or lags is waited for only until the write, which has `begun` then, has gone
    /// on without it. That makes it `unneeded`: its chunks would otherwise fill the memory of all transfers. It fetches them later.
    pub(crate) async fn send_while_needed<F: Future<Output = ()>>(
        self,
        (inner, service): (&ClientInner, &dyn ChunkService),
        request: PutChunk,
        node: NodeId,
        length: u32,
        (begun, unneeded): (Duration, impl Fn() -> F),
    ) -> Result<Receipt, ChunkError> {
        let clock = &inner.clock;
        let Some(liveness) = service.liveness() else { return self.send(service, request, node, length).await };
        // The quorum may depend on a node that only pauses. The callers of a touch have their own patience.
        let patience = Duration::from_millis(if self.chunk().is_some() { CHUNK_STALL_MS } else { 0 });
        let sending = async {
            let deadline = clock.monotonic() + patience;
            // Such a call fails with the others on its connection, however short its own wait was.
            let mut shares_timeout = matches!(self, ReplicaOp::PutIfMissing(..));
            // When a line slows down, some of the many puts in flight starve. The next try has it less crowded.
            let mut has_late_try = self.chunk().is_some() && inner.directory.uplink().is_some();
            loop {
                if liveness.hangs() {
                    tokio::select! {
                        biased;
                        () = liveness.responsive() => {}
                        () = clock.sleep(deadline.saturating_sub(clock.monotonic())) => {}
                    }
                }
                let sent = clock.monotonic();
                let error = match self.clone().send(service, request.clone(), node, length).await {
                    // The last is the node's answer to a body that has stalled.
                    Err(ChunkError::Unavailable(_) | ChunkError::Unknown(_) | ChunkError::BadRequest(_))
                        if has_late_try
                            && clock.monotonic() >= deadline
                            && !liveness.hangs()
                            && unneeded().now_or_never().is_none() =>
                    {
                        has_late_try = false;
                        continue;
                    }
                    Err(error @ (ChunkError::Unavailable(_) | ChunkError::Unknown(_))) => error,
                    answer => return answer,
                };
                let now = clock.monotonic();
                let has_waited = now >= sent + TIMEOUT_MIN;
                let may_be_paused = std::mem::take(&mut shares_timeout) || has_waited || liveness.hangs();
                if !may_be_paused || now >= deadline || unneeded().now_or_never().is_some() {
                    return Err(error);
                }
            }
        };
        tokio::select! {
            biased;
            result = sending => result,
            () = unneeded().then(|()| liveness.hung()) => Err(ChunkError::Unknown("there is no answer".to_owned())),
            _ = futures::future::join(unneeded(), put_is_left_behind(inner, begun, length)) => {
                Err(ChunkError::Unknown("it is much slower than other nodes".to_owned()))
            }
        }
    }

    async fn send(
        self,
        service: &dyn ChunkService,
        request: PutChunk,
        node: NodeId,
        length: u32,
    ) -> Result<Receipt, ChunkError> {
        let result = match self {
            ReplicaOp::Put(chunk, _held) => service.put(request, chunk).await,
            ReplicaOp::PutIfMissing(chunk, _held, sent) if request.token.allows_dedup => {
                match service.touch(request.clone()).await {
                    Err(ChunkError::Absent) => {
                        sent.store(true, Ordering::Relaxed);
                        service.put(request, chunk).await
                    }
                    answer => answer,
                }
            }
            ReplicaOp::PutIfMissing(chunk, _held, sent) => {
                sent.store(true, Ordering::Relaxed);
                service.put(request, chunk).await
            }
            ReplicaOp::Touch(earlier) => {
                let receipt = earlier.iter().find(|receipt| receipt.node == node && !request.token.allows_dedup);
                // First what nodes of 0.2.0 can answer, too.
                match (service.touch(request.clone()).await, receipt.cloned()) {
                    (Err(ChunkError::Absent), Some(receipt)) => {
                        service.renew(RenewReceipt { chunk: request, receipt }).await
                    }
                    (answer, _) => answer,
                }
            }
        };
        result.and_then(|receipt| {
            // Another node's receipt, or for another length, is no answer to us.
            let ours = receipt.node == node && receipt.length == length;
            if ours { Ok(receipt) } else { Err(ChunkError::Unknown("the receipt is for something else".to_owned())) }
        })
    }

    /// The same for a replica that readers do not ask first.
    pub(crate) fn cold(self) -> ReplicaOp {
        match self {
            ReplicaOp::Put(chunk, held) => ReplicaOp::Put(chunk.cold(), held),
            ReplicaOp::PutIfMissing(chunk, held, sent) => ReplicaOp::PutIfMissing(chunk.cold(), held, sent),
            touch @ ReplicaOp::Touch(_) => touch,
        }
    }

    /// Whether a node needed the bytes of a chunk that was asked for: then the others may lack it as well.
    fn was_missing(&self) -> bool {
        matches!(self, ReplicaOp::PutIfMissing(_, _, sent) if sent.load(Ordering::Relaxed))
    }
}

impl QuorumWrite<'_> {
    /// Works down the chunk's list of nodes until a quorum has it.
    pub(crate) async fn run(&self, job: &ReplicaOp) -> Result<Arc<Mutex<Vec<Receipt>>>, Vec<(NodeId, ChunkError)>> {
        let receipts = Arc::new(Mutex::new(Vec::with_capacity(self.copies)));
        let (sender, mut answers) = mpsc::channel::<Answer>(self.tokens.len().max(1));
        let read_first = self.read_first();
        let mut waiting = self.ring.places(self.address.slot());
        let mut running = Vec::new();
        let mut failures = Vec::new();
        let now = self.inner.clock.monotonic();
        let start = |count: usize, waiting: &mut Places<'_>, running: &mut Vec<NodeId>| {
            let enough = self.zone_with_enough(&receipts.lock().unwrap_or_else(PoisonError::into_inner));
            let is_of_use = |node: &NodeId| {
                self.tokens.contains_key(node) && (enough.is_none() || self.ring.spec().zone_of(*node) != enough)
            };
            for _ in 0..count {
                let Some(node) = waiting.find(is_of_use) else { break };
                let job = if read_first == Some(node) { job.clone() } else { job.clone().cold() };
                self.start(node, (job, now), &sender, &receipts);
                running.push(node);
            }
        };
        // A suspect owner is written all the same, and one more node beside it.
        let first = job.begins_with(self.wanted, self.copies);
        let suspects = self.candidates().take(first).filter(|node| is_suspect(self.inner, *node, now)).count();
        start(first + suspects, &mut waiting, &mut running);
        loop {
            if running.is_empty() {
                start(1, &mut waiting, &mut running);
            }
            if running.is_empty() {
                return Err(failures);
            }
            let bytes = job.chunk().map(VerifiedChunk::length);
            let answer = tokio::select! {
                biased;
                answer = answers.recv() => answer,
                () = write_is_late(self.inner, running.iter().copied(), (now, bytes), HAND_OFF_AFTER) => None,
            };
            running.retain(|node| answer.as_ref().is_none_or(|(answered, _)| answered != node));
            match answer {
                None => start(1, &mut waiting, &mut running),
                Some((_, Ok(_))) => {
                    if self.is_quorum(&receipts.lock().unwrap_or_else(PoisonError::into_inner)) {
                        if job.was_missing() {
                            start(self.copies - first, &mut waiting, &mut running);
                        } else if self.inner.budget.used() > RUN_AHEAD_BYTES {
                            self.linger(&mut answers, running.len(), self.inner.clock.monotonic().saturating_sub(now))
                                .await;
                        }
                        return Ok(receipts);
                    }
                }
                Some((node, Err(error))) => {
                    tracing::debug!(%node, chunk = ?self.address, %error, "a replica was not written");
                    failures.push((node, error));
                    if self.may_renew && needs_new_tokens(&failures) {
                        return Err(failures);
                    }
                    start(1, &mut waiting, &mut running);
                }
            }
        }
    }

    /// Waits for the answers that are still `running`, as long again as the quorum `took`. Otherwise a node that is only a little slower than the others
    /// falls ever further behind, until its chunks fill the whole budget here and its own there.
    async fn linger(&self, answers: &mut mpsc::Receiver<Answer>, running: usize, took: Duration) {
        let hung = self.candidates().take(self.copies).filter(|node| self.inner.directory.hangs(*node)).count();
        let all = async {
            for _ in hung..running {
                answers.recv().await;
            }
        };
        tokio::select! {
            biased;
            () = all => {}
            () = self.inner.clock.sleep(took.min(LINGER_MAX)) => {}
        }
    }

    /// The nodes of the chunk's list that there is a token for.
    fn candidates(&self) -> impl Iterator<Item = NodeId> + Clone {
        self.ring.places(self.address.slot()).filter(|node| self.tokens.contains_key(node))
    }

    /// The owner that readers ask first: the one in this process, or else the first.
    fn read_first(&self) -> Option<NodeId> {
        let mut owners = self.candidates().take(self.copies);
        owners.clone().find(|node| self.inner.directory.is_local(*node)).or_else(|| owners.next())
    }

    fn start(
        &self,
        node: NodeId,
        (job, write_begun): (ReplicaOp, Duration),
        answers: &mpsc::Sender<Answer>,
        receipts: &Arc<Mutex<Vec<Receipt>>>,
    ) {
        let (answers, receipts) = (answers.clone(), Arc::clone(receipts));
        let view = self.inner.view();
        let service = self.inner.directory.chunkserver(&view, node);
        let (Some(service), Some(token)) = (service, self.tokens.get(&node).cloned()) else {
            let _ = answers.try_send((node, Err(ChunkError::Unavailable("the node is not known".to_owned()))));
            return;
        };
        let request = PutChunk { address: self.address, token, epoch: self.epoch };
        let (inner, length) = (Arc::clone(self.inner), self.length);
        self.inner.background.spawn(async move {
            let begun = inner.clock.monotonic();
            let write = (write_begun, || answers.closed());
            let result = job.send_while_needed((&inner, &*service), request, node, length, write).await;
            note_health(&inner, node, begun, &result);
            if let Ok(receipt) = &result {
                receipts.lock().unwrap_or_else(PoisonError::into_inner).push(receipt.clone());
            }
            let _ = answers.try_send((node, result));
        });
    }

    /// The zone of all receipts, if only another zone is missing for a quorum.
    fn zone_with_enough(&self, receipts: &[Receipt]) -> Option<&str> {
        let any = receipts.first().filter(|_| receipts.len() >= self.wanted && !self.is_quorum(receipts))?;
        self.ring.spec().zone_of(any.node)
    }

    fn is_quorum(&self, receipts: &[Receipt]) -> bool {
        let nodes: BTreeSet<NodeId> = receipts.iter().map(|receipt| receipt.node).collect();
        let zones: BTreeSet<&str> = nodes.iter().filter_map(|node| self.ring.spec().zone_of(*node)).collect();
        nodes.len() >= self.wanted && (zones.len() >= 2 || self.wanted < 2 || self.ring.zone_count() < 2)
    }
}
