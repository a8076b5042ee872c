//! Writing a chunk as a stripe.
//!
//! All fragments go to their owners at once. The stripe is durable when those with receipts would outlast one more failure (P1); the others
//! get as long again to answer, and then go on in the background. Where nodes or disks that are absent prevent that, even after hand-offs, the chunk is written as copies (1+m), and
//! converted later. Where full disks do, the write fails: copies would fill the others faster.

use super::hand_off::{hand_offs, is_enough};
use crate::budget::MemoryPermit;
use crate::durable::{Attempt, Receipts, is_over, needs_new_tokens};
use crate::late::write_is_late;
use crate::replicas::{ReplicaOp, is_suspect, note_health};
use cairn_common::auth::Receipt;
use cairn_common::backup::pieces;
use cairn_common::chunk::VerifiedChunk;
use cairn_common::coding::{Coding, Holder};
use cairn_common::ids::NodeId;
use cairn_common::stripe::{Code, Failures, PackedChunk, Stripe, StripeName};
use cairn_common::wire::chunk::{ChunkError, PutChunk};
use cairn_common::wire::coding::StripeReceipts;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::mpsc;

/// Nodes that are [late](crate::late) are no longer counted on, after so long without any answer at the earliest.
const SLOW_AFTER: Duration = Duration::from_secs(2);

/// A fragment's number, and a node.
type Place = (u8, NodeId);

/// One attempt, in a cluster that has a coding.
#[derive(Clone, Copy)]
pub(crate) struct StripeWrite<'a> {
    attempt: &'a Attempt<'a>,
    coding: &'a Coding,
}

/// The fragments of one stripe on their way.
struct Progress {
    written: Arc<Mutex<StripeReceipts>>,
    running: Vec<Place>,
    /// Nodes that are slow, or failed a short while ago: they are written to, but not counted on.
    doubtful: BTreeSet<NodeId>,
    failures: Failures,
    /// Fragments that found no space.
    refused: Vec<u8>,
}

impl<'a> StripeWrite<'a> {
    pub(crate) fn new(attempt: &'a Attempt<'a>) -> Result<StripeWrite<'a>, Failures> {
        Ok(StripeWrite { attempt, coding: attempt.view.coding().ok_or_else(Vec::new)? })
    }

    /// The nodes that a write of the chunk, or a touch of this stripe, begins with.
    pub(crate) fn owners(self, stripe: Option<&StripeReceipts>) -> Vec<NodeId> {
        let places = match stripe {
            Some(stripe) => self.known_places(stripe),
            None => self.coding.written_codes().flat_map(|code| self.places(code)).collect(),
        };
        places.into_iter().map(|(_, node)| node).collect()
    }

    /// The stripe that [`StripeWrite::write`] would make of a chunk, without receipts.
    pub(crate) async fn name(self, chunk: &VerifiedChunk, is_encrypted: bool) -> Option<StripeReceipts> {
        let (packed, code, _held) = self.pack(chunk, is_encrypted).await?;
        let stripe = self.attempt.inner.pool.run(move || packed.stripe(code)).await;
        Some(self.unwritten(*stripe.head().name(), is_encrypted))
    }

    /// Does `job`, which has a whole chunk, with each of its fragments.
    pub(crate) async fn write(self, job: &ReplicaOp, is_encrypted: bool) -> Result<Receipts, Failures> {
        let (packed, mut code, held) =
            self.pack(job.chunk().ok_or_else(Vec::new)?, is_encrypted).await.ok_or_else(Vec::new)?;
        let (held, needs_all) = (Arc::new(held), self.attempt.needs_all);
        if !needs_all
            && !self.is_possible(code, &self.suspects(code))
            && self.is_possible(code.mirror(), &self.suspects(code))
        {
            code = code.mirror();
        }
        loop {
            let (bytes, packed) = (packed.stored_length() as usize, packed.clone());
            let encode = move || Some(packed.stripe(code)).filter(|stripe| !needs_all || stripe.is_its_chunk());
            // Copies take one hash. Parity takes more, and so does the check, which decompresses.
            let cost = if code.is_mirror() && !needs_all { bytes } else { usize::MAX };
            let Some(stripe) = self.attempt.inner.pool.compute(cost, encode).await else {
                tracing::error!(chunk = %self.attempt.address, %code, "a stripe that was just made is not its chunk; check this machine's memory");
                return Err(Vec::new());
            };
            let (places, written) = (self.places(code), self.unwritten(*stripe.head().name(), is_encrypted));
            let read_first = self.read_first(&places, code);
            let job_of = |number| fragment_job(job, &stripe, number, read_first.contains(&number));
            let is_absence = |(_, error): &(NodeId, ChunkError)| *error != ChunkError::Full && !is_over(error);
            match self.run(written, places, job_of, Some(&held)).await {
                Err(failures) if !needs_all && !code.is_mirror() && failures.iter().all(is_absence) => {
                    code = code.mirror()
                }
                outcome => return outcome,
            }
        }
    }

    /// Gets receipts for a stripe that was written before.
    pub(crate) async fn touch(self, stripe: &StripeReceipts) -> Result<Receipts, Failures> {
        let written = StripeReceipts { receipts: BTreeMap::new(), ..*stripe };
        let job_of = |number| ReplicaOp::Touch(stripe.receipts.get(&number).cloned().into_iter().collect());
        self.run(written, self.known_places(stripe), job_of, None).await
    }

    /// Whether there is a receipt for every fragment that has a disk to go to.
    pub(crate) fn is_whole(self, stripe: &StripeReceipts) -> bool {
        self.places(stripe.stripe.code).iter().all(|(number, _)| stripe.receipts.contains_key(number))
    }

    /// Whether the masters take any stripe from this writer, and not only plain copies. Backups are plain copies, so that a restore finds them
    /// on any one disk.
    fn may_code(self) -> bool {
        let Attempt { inner, tokens, window, address, .. } = self.attempt;
        address.domain != pieces::domain()
            && ((window.is_some() && inner.is_node()) || tokens.values().next().is_some_and(|token| token.allows_dedup))
    }

    /// Compresses a chunk and chooses its code, with memory for all that is made of it.
    async fn pack(self, chunk: &VerifiedChunk, is_encrypted: bool) -> Option<(PackedChunk, Code, MemoryPermit)> {
        let (inner, widest, chunk) = (self.attempt.inner, self.coding.code?, chunk.clone());
        let (compresses, length) =
            (self.coding.compresses && self.may_code() && !is_encrypted, chunk.length() as usize);
        // Parity, and the last run with its padding.
        let runs = if widest.is_mirror() { 0 } else { usize::from(widest.parity()) + 1 };
        let parity_bytes = runs * length.div_ceil(widest.data().into());
        let mut held = inner.stripe_budget.hold(usize::from(compresses) * length + parity_bytes).await;
        let packed = match compresses {
            true => inner.pool.run(move || PackedChunk::new(chunk, true)).await,
            false => PackedChunk::new(chunk, false),
        };
        if packed.stored_length() as usize == length {
            // Nothing was compressed, and other chunks need not wait for that memory.
            held.shrink(parity_bytes);
        }
        let code = if self.may_code() { self.coding.code_for(packed.stored_length())? } else { widest.mirror() };
        Some((packed, code, held))
    }

    fn unwritten(self, stripe: StripeName, is_encrypted: bool) -> StripeReceipts {
        StripeReceipts {
            stripe,
            is_compressed: is_encrypted || (self.coding.compresses && self.may_code()),
            receipts: BTreeMap::new(),
        }
    }

    /// The fragments of a code with their owners, as far as those have disks for them.
    fn places(self, code: Code) -> Vec<Place> {
        let owners = self.coding.table(code).map(|table| table.owners(self.attempt.address.slot())).unwrap_or_default();
        let disks = |node| {
            let members = &self.coding.members;
            members.binary_search_by_key(&node, |member| member.node).map_or(0, |at| usize::from(members[at].disks))
        };
        let has_disk = |(at, (_, node)): &(usize, &Place)| {
            owners[..*at].iter().filter(|(_, other)| other == node).count() < disks(*node)
        };
        owners.iter().enumerate().filter(has_disk).map(|(_, place)| *place).collect()
    }

    /// The nodes of a stripe's receipts, and the owners of its other fragments.
    fn known_places(self, stripe: &StripeReceipts) -> Vec<Place> {
        let mut places = BTreeMap::from_iter(self.places(stripe.stripe.code));
        places.extend(
            stripe.receipts.range(stripe.stripe.code.numbers()).map(|(number, receipt)| (*number, receipt.node)),
        );
        places.into_iter().collect()
    }

    /// The fragments that a reader in this process asks for.
    fn read_first(self, places: &[Place], code: Code) -> Vec<u8> {
        let mut places = places.to_vec();
        places.sort_by_key(|(_, node)| !self.attempt.inner.directory.is_local(*node));
        places.into_iter().take(code.data().into()).map(|(number, _)| number).collect()
    }

    fn suspects(self, code: Code) -> BTreeSet<NodeId> {
        let (inner, places) = (self.attempt.inner, [self.places(code), self.places(code.mirror())].concat());
        let now = inner.clock.monotonic();
        places.into_iter().map(|(_, node)| node).filter(|node| is_suspect(inner, *node, now)).collect()
    }

    /// Whether a code can reach its quorum without these nodes.
    fn is_possible(self, code: Code, without: &BTreeSet<NodeId>) -> bool {
        let expected = self.places(code).into_iter().filter(|(_, node)| !without.contains(node));
        self.hand_offs(
            code,
            expected.map(|(number, node)| (number, Holder { node, volume: None })).collect(),
            &[],
            without,
        )
        .is_some()
    }

    fn hand_offs(
        self,
        code: Code,
        expected: BTreeMap<u8, Holder>,
        refused: &[u8],
        without: &BTreeSet<NodeId>,
    ) -> Option<Vec<Place>> {
        let is_usable =
            |node| !without.contains(&node) && self.attempt.tokens.contains_key(&node) && !self.attempt.needs_all;
        hand_offs(self.coding, (code, self.attempt.address.slot()), expected, &self.required(code, refused), is_usable)
    }

    /// The fragments that must be stored, whatever the quorum is.
    fn required(self, code: Code, refused: &[u8]) -> Vec<u8> {
        if self.attempt.needs_all { code.numbers().collect() } else { refused.to_vec() }
    }

    /// Begins with `places`, and hands fragments off until the stripe has its quorum, or cannot get it.
    async fn run(
        self,
        written: StripeReceipts,
        mut places: Vec<Place>,
        job_of: impl Fn(u8) -> ReplicaOp,
        held: Option<&Arc<MemoryPermit>>,
    ) -> Result<Receipts, Failures> {
        let bytes = held.map(|_| written.stripe.fragment_length);
        let (code, (sender, mut answers)) = (written.stripe.code, mpsc::unbounded_channel());
        self.attempt.note(written.stripe.id().address());
        let (written, doubtful) = (Arc::new(Mutex::new(written)), self.suspects(code));
        let mut progress =
            Progress { written, running: Vec::new(), doubtful, failures: Vec::new(), refused: Vec::new() };
        let (clock, mut grace_end) = (&self.attempt.inner.clock, None);
        let begun = clock.monotonic();
        loop {
            for place in places.drain(..) {
                self.start(place, (job_of(place.0), held.cloned(), begun), &progress.written, sender.clone());
                progress.running.push(place);
            }
            let mut expected = progress.stored();
            let failed: BTreeSet<NodeId> =
                progress.failures.iter().map(|(node, _)| *node).chain(progress.doubtful.clone()).collect();
            if is_enough(self.coding, code, &expected, &self.required(code, &progress.refused)) {
                if progress.running.iter().any(|(_, node)| !progress.doubtful.contains(node)) {
                    // A node gives its last fragment to its fullest disk, so a refusal can come just after the quorum. The receipts of a touch
                    // tell a relay's client whether the stripe is whole.
                    let now = clock.monotonic();
                    let grace = if held.is_some() { now.saturating_sub(begun).min(SLOW_AFTER) } else { SLOW_AFTER };
                    let end = *grace_end.get_or_insert(now + grace);
                    tokio::select! {
                        biased;
                        Some((place, answer)) = answers.recv() => {
                            progress.note(place, answer);
                            continue;
                        }
                        () = clock.sleep(end.saturating_sub(now)) => {}
                    }
                }
                return Ok(Receipts::Stripe(progress.written));
            }
            if self.attempt.may_renew && needs_new_tokens(&progress.failures) {
                return Err(progress.failures);
            }
            for (number, node) in progress.running.iter().filter(|(_, node)| !progress.doubtful.contains(node)) {
                expected.entry(*number).or_insert(Holder { node: *node, volume: None });
            }
            let may_be_copies = || held.is_some() && !code.is_mirror() && self.is_possible(code.mirror(), &failed);
            let awaited = progress.running.iter().map(|(_, node)| *node);
            match self.hand_offs(code, expected, &progress.refused, &failed) {
                Some(more) if !more.is_empty() => places = more,
                _ if progress.running.is_empty() => return Err(progress.failures),
                None if may_be_copies() => return Err(progress.failures),
                _ => tokio::select! {
                    biased;
                    Some((place, answer)) = answers.recv() => progress.note(place, answer),
                    () = write_is_late(self.attempt.inner, awaited, (begun, bytes), SLOW_AFTER) => {
                        progress.doubtful.extend(progress.running.iter().map(|(_, node)| *node));
                    }
                },
            }
        }
    }

    /// Sends a fragment in the background. A stripe has so few that their answers need no bound of their own.
    fn start(
        self,
        (number, node): Place,
        (job, held, write_begun): (ReplicaOp, Option<Arc<MemoryPermit>>, Duration),
        written: &Arc<Mutex<StripeReceipts>>,
        answers: mpsc::UnboundedSender<(Place, Result<(), ChunkError>)>,
    ) {
        let Attempt { inner, view, ring, tokens, .. } = self.attempt;
        let (Some(service), Some(token)) = (inner.directory.chunkserver(view, node), tokens.get(&node).cloned()) else {
            let _ = answers.send(((number, node), Err(ChunkError::Unavailable("the node is not known".to_owned()))));
            return;
        };
        let stripe = written.lock().unwrap_or_else(PoisonError::into_inner).stripe;
        let request = PutChunk { address: stripe.id().fragment(number), token, epoch: ring.epoch() };
        let (inner, written) = (Arc::clone(inner), Arc::clone(written));
        self.attempt.inner.background.spawn(async move {
            let (begun, _held) = (inner.clock.monotonic(), held);
            let (length, write) = (stripe.fragment_length, (write_begun, || answers.closed()));
            let result = job.send_while_needed((&inner, &*service), request, node, length, write).await;
            // One of its disks: the node itself answers, and has others.
            if !matches!(result, Err(ChunkError::Full | ChunkError::Volume(_))) {
                note_health(&inner, node, begun, &result);
            }
            // The first stays: the quorum may have been judged by it.
            let keep = |receipt: Receipt| {
                _ = written.lock().unwrap_or_else(PoisonError::into_inner).receipts.entry(number).or_insert(receipt)
            };
            let _ = answers.send(((number, node), result.map(keep)));
        });
    }
}

fn fragment_job(job: &ReplicaOp, stripe: &Stripe, number: u8, is_read_first: bool) -> ReplicaOp {
    let job = job.of_fragment(stripe.fragment(number));
    if is_read_first { job } else { job.cold() }
}

impl Progress {
    fn stored(&self) -> BTreeMap<u8, Holder> {
        let written = self.written.lock().unwrap_or_else(PoisonError::into_inner);
        written
            .receipts
            .iter()
            .map(|(number, receipt)| (*number, Holder { node: receipt.node, volume: Some(receipt.volume) }))
            .collect()
    }

    fn note(&mut self, place: Place, answer: Result<(), ChunkError>) {
        self.running.retain(|other| *other != place);
        if let Err(error) = answer {
            tracing::debug!(node = %place.1, number = place.0, %error, "a fragment was not written");
            self.refused.extend((error == ChunkError::Full).then_some(place.0));
            self.failures.push((place.1, error));
        }
    }
}
