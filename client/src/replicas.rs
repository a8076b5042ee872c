//! Writing one chunk to the chunkservers that should hold it.
//!
//! All owners are written in parallel; if the chunk may exist, a quorum is asked for it first. A node that is down, full, or
//! slow is replaced by the next one on the slot's list (a hand-off). The chunk counts as written when a write quorum of
//! receipts has arrived, over two zones where the ring has them (P1); the replicas beyond it continue in the background.

use crate::budget::MemoryPermit;
use crate::client::{Asker, ClientInner};
use crate::error::PutError;
use crate::relay::Relay;
use crate::session::Window;
use cairn_common::auth::{ReadToken, Receipt, WriteToken};
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::error::ErrorKind;
use cairn_common::ids::{Epoch, NodeId};
use cairn_common::quorum::write_quorum;
use cairn_common::ring::Ring;
use cairn_common::seam::seeded_bug;
use cairn_common::wire::chunk::{ChunkError, PutChunk, StatChunk};
use cairn_common::wire::command::ChunkReceipts;
use cairn_common::wire::master::MasterError;
use cairn_common::wire::relay;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::mpsc;

/// Without a quorum after this long, further nodes are tried as well.
const HAND_OFF_AFTER: Duration = Duration::from_secs(1);

/// Nodes beyond the owners for which a relay gets tokens, to hand a chunk off to. All tokens are in one header, of which proxies take 8 KiB.
const RELAYED_STAND_INS: usize = 8;

/// With more memory than this in use, uploads give the replicas beyond the quorum some time before they read on.
const RUN_AHEAD_BYTES: usize = 16 << 20;
/// The longest such time.
const LINGER_MAX: Duration = Duration::from_millis(100);

/// What the chunks of one upload have in common.
#[derive(Clone)]
pub(crate) struct ReplicaTarget {
    pub(crate) bucket: cairn_common::name::BucketName,
    /// Who stores them.
    pub(crate) asker: Asker,
    /// The replica count.
    pub(crate) replicas: u8,
}

/// A chunk that a write quorum holds.
pub(crate) struct DurableChunk {
    pub(crate) address: ChunkAddress,
    pub(crate) length: u32,
    /// Whether its quorum was there before, so that no bytes were needed for it.
    pub(crate) found: bool,
    receipts: Arc<Mutex<Vec<Receipt>>>,
    /// Keeps the window open until the receipts were used. `None`: there are none.
    window: Option<Arc<Window>>,
}

impl DurableChunk {
    /// The masters have a reference to it.
    pub(crate) fn note_committed(&self) {
        if let Some(window) = &self.window {
            window.note_committed(&self.address);
        }
    }

    /// All receipts that are there by now; none where the references that the chunk has are enough.
    pub(crate) fn receipts(&self) -> ChunkReceipts {
        let receipts = self.receipts.lock().unwrap_or_else(PoisonError::into_inner).clone();
        ChunkReceipts { address: self.address, receipts }
    }
}

/// What is done to a node's replica.
#[derive(Clone)]
enum ReplicaOp {
    /// Send the bytes. The memory stays counted until the last replica is written.
    Put(VerifiedChunk, Arc<MemoryPermit>),
    /// Ask for the chunk by its name, and send the bytes where it is not. Notes whether a node needed them.
    PutIfMissing(VerifiedChunk, Arc<MemoryPermit>, Arc<AtomicBool>),
    /// Have the existing replica verified again.
    Touch,
}

/// Writes a chunk to a quorum. Where the client's dedup probe says so, nodes are asked for it first, and those that have it are
/// not sent its bytes.
pub(crate) async fn write(
    inner: &Arc<ClientInner>,
    target: &ReplicaTarget,
    chunk: VerifiedChunk,
    held: Arc<MemoryPermit>,
) -> Result<DurableChunk, PutError> {
    let (address, length) = (chunk.address(), chunk.length());
    let Some(scout) = inner.scout.as_ref().filter(|scout| scout.asks()) else {
        return reach_quorum(inner, target, address, length, &ReplicaOp::Put(chunk, held)).await;
    };
    let sent = Arc::new(AtomicBool::new(false));
    let written =
        reach_quorum(inner, target, address, length, &ReplicaOp::PutIfMissing(chunk, held, Arc::clone(&sent))).await?;
    let found = !sent.load(Ordering::Relaxed);
    scout.learn(found);
    Ok(DurableChunk { found, ..written })
}

/// A chunk of the version that is being replaced. It is referenced, and so it was durable on a quorum and has been maintained since: if a
/// quorum still has it, the masters need no receipts for another reference. Nodes no longer report replicas that they know to be bad.
/// `None`: it is to be written like any other.
pub(crate) async fn still_there(
    inner: &Arc<ClientInner>,
    target: &ReplicaTarget,
    chunk: &VerifiedChunk,
    mut holders: Vec<(NodeId, ReadToken)>,
) -> Option<DurableChunk> {
    let (address, length) = (chunk.address(), chunk.length());
    let wanted = write_quorum(target.replicas);
    inner.health.prefer(&mut holders, |(node, _)| *node, inner.clock.monotonic());
    if holders.len() < wanted {
        return None;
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
    let there = futures::future::join_all(asked).await.into_iter().all(|there| there);
    there.then(|| DurableChunk { address, length, found: true, receipts: Arc::default(), window: None })
}

/// Gets new receipts for a chunk that was written before, without its bytes.
pub(crate) async fn touch(
    inner: &Arc<ClientInner>,
    target: &ReplicaTarget,
    address: ChunkAddress,
    length: u32,
) -> Result<DurableChunk, PutError> {
    reach_quorum(inner, target, address, length, &ReplicaOp::Touch).await
}

async fn reach_quorum(
    inner: &Arc<ClientInner>,
    target: &ReplicaTarget,
    address: ChunkAddress,
    length: u32,
    job: &ReplicaOp,
) -> Result<DurableChunk, PutError> {
    let (mut fresh_window, mut fresh_view) = (false, false);
    loop {
        let window = inner.sessions.window(inner).await?;
        window.count_chunk(address);
        let view = inner.view();
        let Some(ring) = view.ring() else {
            return Err(MasterError::Unavailable("no chunkserver serves yet".to_owned()).into());
        };
        let preference = ring.preference(address.slot());
        let mut tokens = window.tokens(inner, &target.asker, &target.bucket, false).await?;
        if !preference.iter().all(|node| tokens.contains_key(node)) {
            tokens = window.tokens(inner, &target.asker, &target.bucket, true).await?;
        }
        let attempt = QuorumWrite {
            inner,
            ring,
            wanted: if seeded_bug("commit-below-quorum") { 1 } else { write_quorum(target.replicas) },
            copies: usize::from(target.replicas),
            address,
            length,
            epoch: ring.epoch(),
            tokens: &tokens,
        };
        let relay = inner.directory.relay();
        let outcome = match relay {
            Some(relay) => attempt.through(relay, preference, job).await,
            None => attempt.run(preference, job).await,
        };
        match outcome {
            Ok(receipts) => return Ok(DurableChunk { address, length, found: false, receipts, window: Some(window) }),
            // The window's time or its byte limit is over: once more under a new one.
            Err(failures) if !fresh_window && failures.iter().any(|(_, error)| is_over(error)) => {
                fresh_window = true;
                inner.sessions.give_up_window(&window).await;
            }
            Err(_) if relay.is_none() && inner.directory.fall_back() => {}
            // The caller cuts it into pieces.
            Err(failures) if relay.is_some_and(|relay| relay.refuses(length)) => {
                return Err(PutError::ShortOfQuorum { address, durable: 0, wanted: attempt.wanted, failures });
            }
            // Nodes may have come since the view was taken, as they do while a cluster begins.
            Err(_) if !fresh_view && inner.refresh().await.is_ok() && inner.view().epoch() != ring.epoch() => {
                fresh_view = true;
            }
            Err(failures) => {
                if relay.is_some() {
                    // If the relay is gone or refuses the key, no node is to blame.
                    inner.refresh().await?;
                }
                let durable = attempt.copies.min(view.membership().nodes.len()).saturating_sub(failures.len());
                return Err(PutError::ShortOfQuorum { address, durable, wanted: attempt.wanted, failures });
            }
        }
    }
}

/// What a relay does for its client: the same write, with that client's tokens. Without a chunk the nodes are asked for it.
pub(crate) async fn write_for_client(
    inner: &Arc<ClientInner>,
    write: relay::QuorumWrite,
    chunk: Option<(VerifiedChunk, Arc<MemoryPermit>)>,
) -> relay::QuorumOutcome {
    let relay::QuorumWrite { address, length, replicas, tokens } = write;
    let tokens = BTreeMap::from_iter(tokens);
    let knows_nodes = |ring: &Arc<Ring>| tokens.keys().all(|node| ring.spec().zone_of(*node).is_some());
    if !inner.view().ring().is_some_and(knows_nodes) {
        // The client has seen a newer ring. If the masters do not answer, the older one may do.
        let _ = inner.refresh().await;
    }
    let view = inner.view();
    let Some(ring) = view.ring() else { return Err(Vec::new()) };
    let mut preference = ring.preference(address.slot());
    preference.retain(|node| tokens.contains_key(node));
    let (wanted, copies, epoch) = (write_quorum(replicas), usize::from(replicas), ring.epoch());
    let attempt = QuorumWrite { inner, ring, wanted, copies, address, length, epoch, tokens: &tokens };
    let job = chunk.map_or(ReplicaOp::Touch, |(chunk, held)| ReplicaOp::Put(chunk, held));
    let receipts = attempt.run(preference, &job).await?;
    let receipts = receipts.lock().unwrap_or_else(PoisonError::into_inner);
    Ok(receipts.clone())
}

/// Remembers how a node did that was asked at `begun`.
fn note_health<T>(inner: &ClientInner, node: NodeId, begun: Duration, answer: &Result<T, ChunkError>) {
    let now = inner.clock.monotonic();
    match answer {
        Ok(_) => inner.health.answered(node, now.saturating_sub(begun)),
        Err(error) if matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Unknown | ErrorKind::NoSpace) => {
            inner.health.failed(node, now);
        }
        Err(_) => {}
    }
}

fn is_over(error: &ChunkError) -> bool {
    matches!(error, ChunkError::Token(_) | ChunkError::LimitReached)
}

struct QuorumWrite<'a> {
    inner: &'a Arc<ClientInner>,
    ring: &'a Arc<Ring>,
    wanted: usize,
    copies: usize,
    address: ChunkAddress,
    length: u32,
    epoch: Epoch,
    tokens: &'a BTreeMap<NodeId, WriteToken>,
}

type Answer = (NodeId, Result<Receipt, ChunkError>);

impl ReplicaOp {
    /// Nodes to start with. Each disk that is asked for an existing chunk verifies it, so ask only as many as receipts are needed; repair
    /// covers the other replicas, as for every chunk.
    fn begins_with(&self, wanted: usize, copies: usize) -> usize {
        match self {
            ReplicaOp::PutIfMissing(..) => wanted,
            ReplicaOp::Put(..) | ReplicaOp::Touch => copies,
        }
    }

    /// The same for a replica that readers do not ask first.
    fn cold(self) -> ReplicaOp {
        match self {
            ReplicaOp::Put(chunk, held) => ReplicaOp::Put(chunk.cold(), held),
            ReplicaOp::PutIfMissing(chunk, held, sent) => ReplicaOp::PutIfMissing(chunk.cold(), held, sent),
            ReplicaOp::Touch => ReplicaOp::Touch,
        }
    }

    /// Whether a node needed the bytes of a chunk that was asked for: then the others may lack it as well.
    fn was_missing(&self) -> bool {
        matches!(self, ReplicaOp::PutIfMissing(_, _, sent) if sent.load(Ordering::Relaxed))
    }
}

impl QuorumWrite<'_> {
    /// Works down the preference list until a quorum has the chunk.
    async fn run(
        &self,
        preference: Vec<NodeId>,
        job: &ReplicaOp,
    ) -> Result<Arc<Mutex<Vec<Receipt>>>, Vec<(NodeId, ChunkError)>> {
        let receipts = Arc::new(Mutex::new(Vec::with_capacity(self.copies)));
        let (sender, mut answers) = mpsc::channel::<Answer>(preference.len().max(1));
        let read_first = self.read_first(&preference);
        let mut waiting: VecDeque<NodeId> = preference.into();
        let mut running = 0usize;
        let mut failures = Vec::new();
        let start = |count: usize, waiting: &mut VecDeque<NodeId>, running: &mut usize| {
            for _ in 0..count {
                let Some(node) = waiting.pop_front() else { break };
                let job = if read_first == Some(node) { job.clone() } else { job.clone().cold() };
                self.start(node, job, &sender, &receipts);
                *running += 1;
            }
        };
        // A suspect owner is written all the same, and one more node beside it.
        let now = self.inner.clock.monotonic();
        let first = job.begins_with(self.wanted, self.copies);
        let suspects = waiting.iter().take(first).filter(|node| self.inner.health.is_suspect(**node, now)).count();
        start(first + suspects, &mut waiting, &mut running);
        loop {
            if running == 0 && waiting.is_empty() {
                return Err(failures);
            }
            if running == 0 {
                start(1, &mut waiting, &mut running);
            }
            let answer = tokio::select! {
                biased;
                answer = answers.recv() => answer,
                () = self.inner.clock.sleep(HAND_OFF_AFTER) => None,
            };
            match answer {
                None => start(1, &mut waiting, &mut running),
                Some((_, Ok(_))) => {
                    running -= 1;
                    if self.is_quorum(&receipts.lock().unwrap_or_else(PoisonError::into_inner)) {
                        if job.was_missing() {
                            start(self.copies - first, &mut waiting, &mut running);
                        } else if self.inner.budget.used() > RUN_AHEAD_BYTES {
                            self.linger(&mut answers, running, self.inner.clock.monotonic().saturating_sub(now)).await;
                        }
                        return Ok(receipts);
                    }
                }
                Some((node, Err(error))) => {
                    running -= 1;
                    tracing::debug!(%node, chunk = ?self.address, %error, "a replica was not written");
                    failures.push((node, error));
                    start(1, &mut waiting, &mut running);
                }
            }
        }
    }

    /// Has a relay do the same. The masters check the receipts that it returns, as they check all.
    async fn through(
        &self,
        relay: &Relay,
        preference: Vec<NodeId>,
        job: &ReplicaOp,
    ) -> Result<Arc<Mutex<Vec<Receipt>>>, Vec<(NodeId, ChunkError)>> {
        let tokens = preference.into_iter().filter_map(|node| Some((node, self.tokens.get(&node)?.clone())));
        let tokens: Vec<_> = tokens.take(self.copies + RELAYED_STAND_INS).collect();
        let may_ask = tokens.iter().any(|(_, token)| token.allows_dedup);
        let write =
            relay::QuorumWrite { address: self.address, length: self.length, replicas: self.copies as u8, tokens };
        let receipts = match job {
            ReplicaOp::Touch => relay.write(&write, None).await,
            ReplicaOp::Put(chunk, _) => relay.write(&write, Some(chunk.data().clone())).await,
            ReplicaOp::PutIfMissing(chunk, _, sent) => {
                let found = if may_ask { relay.write(&write, None).await.ok() } else { None };
                sent.fetch_or(found.is_none(), Ordering::Relaxed);
                match found {
                    Some(receipts) => Ok(receipts),
                    None => relay.write(&write, Some(chunk.data().clone())).await,
                }
            }
        };
        receipts.map(|receipts| Arc::new(Mutex::new(receipts)))
    }

    /// Waits for the answers that are still `running`, as long again as the quorum `took`. Otherwise a node that is only a little slower than the others
    /// falls ever further behind, until its chunks fill the whole budget here and its own there.
    async fn linger(&self, answers: &mut mpsc::Receiver<Answer>, running: usize, took: Duration) {
        let all = async {
            for _ in 0..running {
                answers.recv().await;
            }
        };
        tokio::select! {
            biased;
            () = all => {}
            () = self.inner.clock.sleep(took.min(LINGER_MAX)) => {}
        }
    }

    /// The owner that readers ask first: the one in this process, or else the first.
    fn read_first(&self, preference: &[NodeId]) -> Option<NodeId> {
        let mut owners = preference.iter().copied().take(self.copies);
        owners.clone().find(|node| self.inner.directory.is_local(*node)).or_else(|| owners.next())
    }

    fn start(&self, node: NodeId, job: ReplicaOp, answers: &mpsc::Sender<Answer>, receipts: &Arc<Mutex<Vec<Receipt>>>) {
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
            let result = match job {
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
                ReplicaOp::Touch => service.touch(request).await,
            };
            let result = result.and_then(|receipt| {
                // Another node's receipt, or for another length, is no answer to us.
                let ours = receipt.node == node && receipt.length == length;
                if ours {
                    Ok(receipt)
                } else {
                    Err(ChunkError::Unknown("the receipt is for something else".to_owned()))
                }
            });
            note_health(&inner, node, begun, &result);
            if let Ok(receipt) = &result {
                receipts.lock().unwrap_or_else(PoisonError::into_inner).push(receipt.clone());
            }
            let _ = answers.try_send((node, result));
        });
    }

    fn is_quorum(&self, receipts: &[Receipt]) -> bool {
        let nodes: BTreeSet<NodeId> = receipts.iter().map(|receipt| receipt.node).collect();
        let zones: BTreeSet<&str> = nodes.iter().filter_map(|node| self.ring.spec().zone_of(*node)).collect();
        nodes.len() >= self.wanted && (zones.len() >= 2 || self.wanted < 2 || self.ring.zone_count() < 2)
    }
}
