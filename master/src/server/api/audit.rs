//! The audit: whether every referenced chunk is with its owners, and what else lies there.
//!
//! Answered for one batch at a time, which ends after a while wherever it is, so that an audit of any size, with disks of any speed,
//! needs bounded memory here, shows its progress, and can be interrupted. It is online: what is written or moved while it runs
//! may be seen half done, so a finding is worth a second look once nothing moves. It changes nothing.
//!
//! A node that does not answer in time is a finding of its own, and none of its replicas counts: nothing is known of them. It is not
//! waited for again in that batch.

use crate::query::{self, ChunkOwners};
use crate::server::MasterServer;
use crate::state;
use crate::store::MetaView;
use cairn_common::backup::pieces;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{NodeId, Slot, Stamp};
use cairn_common::limits::{
    AUDIT_STRETCH_MS, AUDIT_WAIT_MS, COMPARED_SLOTS_MAX, FINDINGS_MAX, HEARTBEAT_MS, INVENTORY_PAGE_MAX,
    READ_TOKEN_TTL_MS,
};
use cairn_common::membership::NodeState;
use cairn_common::net::RemoteChunkserver;
use cairn_common::net::handshake::PeerCredential;
use cairn_common::ring::SLOTS;
use cairn_common::stripe::StripeId;
use cairn_common::wire::chunk::{ChunkError, ChunkService as _, ConfirmChunk, HeldChunk};
use cairn_common::wire::master::{AuditCursor, AuditFinding, AuditPage, Caller, MasterError, UnreferencedReplica};
use cairn_common::wire::repair::{ReferencePage, ReferencedChunk};
use futures::StreamExt as _;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Chunks that are read back at the same time, each from all of its owners.
const READ_BACK_AT_ONCE: usize = 4;
/// Slots that are looked at at the same time, each with all nodes that hold something in it.
const SLOTS_AT_ONCE: usize = 16;
/// How often a node that is at another ring is asked again.
const EPOCH_TRIES: u32 = 3;
/// How long a batch waits for the first answer of a node that is down.
const DOWN_WAIT: Duration = Duration::from_millis(500);
/// Chunks of a batch after which it ends early.
const STRETCH_CHUNKS: u64 = 20_000;

/// Ways to chunkservers.
type Links = BTreeMap<NodeId, RemoteChunkserver>;
/// A chunk, its required replica count, and what its owners have.
type Looked = (ReferencedChunk, u8, Vec<(NodeId, ReplicaState)>);
/// Who holds what in a slot.
type SlotHolders = BTreeMap<(ChunkAddress, NodeId), HeldChunk>;

/// A page of what should be in a slot, and who should have each replica or fragment of it.
type SlotReferences = (ReferencePage, Vec<Option<ChunkOwners>>);

/// What is found in a slot before it is evaluated.
struct SlotView {
    slot: Slot,
    holders: SlotHolders,
    /// Nodes that did not say what they hold.
    silent: Vec<NodeId>,
    references: SlotReferences,
}

/// What an audit does beside looking where chunks are.
#[derive(Clone, Copy, Debug)]
pub(super) struct AuditOptions {
    /// Every copy is read back.
    pub(super) deep: bool,
    /// Replicas that nothing refers to are named.
    pub(super) unreferenced: bool,
}

/// An audit of a range of slots, in progress.
struct AuditRun<'a> {
    server: &'a MasterServer,
    links: Links,
    options: AuditOptions,
    begun: Duration,
    /// Nodes that did not answer; they are not waited for again.
    silent: BTreeSet<NodeId>,
    audited: AuditPage,
}

/// What an owner reports of its replica.
enum ReplicaState {
    Good,
    /// There is none, or it is bad, or nothing is known.
    Bad,
    /// It did not answer in time.
    Silent,
}

impl MasterServer {
    pub(super) async fn audit(&self, from: AuditCursor, options: AuditOptions) -> Result<AuditPage, MasterError> {
        let mut audited = AuditPage::default();
        if from.is_start() {
            let turn = Arc::clone(&self.recounting).lock_owned().await;
            let recount = move |view: &dyn MetaView| {
                let _turn = turn;
                Ok(state::check(view)?)
            };
            for violation in self.read_on_pool(recount).await? {
                audited.note(AuditFinding::State(format!("{violation:?}")));
            }
        }
        let links = self.links()?;
        let (silent, begun) = (self.still_down(&links).await?, self.clock.monotonic());
        let stretch = AuditRun { server: self, links, options, begun, silent, audited };
        stretch.go_on(from).await
    }

    /// The nodes that send no heartbeats, and do not answer at once either. Every batch would wait longer for them than it works.
    async fn still_down(&self, links: &Links) -> Result<BTreeSet<NodeId>, MasterError> {
        let down = self.orders()?.down;
        let asked = links.iter().filter(|(node, _)| down.contains(node)).map(|(node, link)| async move {
            tokio::select! {
                biased;
                answer = link.whoami() => answer.is_err().then_some(*node),
                () = self.clock.sleep(DOWN_WAIT) => Some(*node),
            }
        });
        Ok(futures::future::join_all(asked.collect::<Vec<_>>()).await.into_iter().flatten().collect())
    }

    /// Ways to all chunkservers, as a master.
    fn links(&self) -> Result<Links, MasterError> {
        let members = self.members()?;
        let nodes = members.membership.nodes.values();
        let chunkservers = nodes.filter(|node| node.roles.chunkserver && node.state != NodeState::Removed);
        Ok(chunkservers
            .map(|node| {
                let secret = self.keyring.node_handshake(node.id);
                (node.id, self.chunkserver_at(&node.address, PeerCredential { identity: Caller::Master, secret }))
            })
            .collect())
    }
}

impl AuditRun<'_> {
    fn is_over(&self) -> bool {
        let took = self.server.clock.monotonic().saturating_sub(self.begun);
        let audited = &self.audited;
        took >= Duration::from_millis(AUDIT_STRETCH_MS)
            || audited.chunks >= STRETCH_CHUNKS
            || audited.findings.len().max(audited.unreferenced_named.len()) >= FINDINGS_MAX
    }

    /// Continues from a cursor until the batch ends; one page of chunks at least, so that an audit comes to its end.
    async fn go_on(mut self, from: AuditCursor) -> Result<AuditPage, MasterError> {
        let (mut first, mut after) = (usize::from(from.slot.0), from.after);
        let mut next = None;
        'stretch: while first < SLOTS {
            let count = (SLOTS - first).min(usize::from(COMPARED_SLOTS_MAX));
            let filled = self.filled(first, count).await;
            let slots: Vec<Slot> = (first..first + count).map(|slot| Slot(slot as u16)).collect();
            for some in slots.chunks(SLOTS_AT_ONCE) {
                let views: Vec<_> = some.iter().map(|slot| self.view(*slot, after.take(), filled.get(slot))).collect();
                for view in futures::future::try_join_all(views).await? {
                    let slot = view.slot;
                    after = self.slot(view).await?;
                    let (at, is_last) =
                        if after.is_some() { (slot.0, false) } else { (slot.0 + 1, slot.0 as usize + 1 == SLOTS) };
                    if self.is_over() && !is_last {
                        next = Some(AuditCursor { slot: Slot(at), after, ..AuditCursor::default() });
                        break 'stretch;
                    }
                }
            }
            first += count;
        }
        let AuditRun { silent, mut audited, .. } = self;
        silent.into_iter().for_each(|node| audited.note(AuditFinding::Silent(node)));
        audited.next = next;
        Ok(audited)
    }

    /// Looks at a slot behind `after`.
    async fn view(
        &self,
        slot: Slot,
        after: Option<ChunkAddress>,
        nodes: Option<&Vec<NodeId>>,
    ) -> Result<SlotView, MasterError> {
        let (holders, silent) = self.holders(slot, after, nodes.map_or(&[], Vec::as_slice)).await;
        let references = self.references(slot, after).await?;
        Ok(SlotView { slot, holders, silent, references })
    }

    /// A page of what should be in a slot behind `after`.
    async fn references(&self, slot: Slot, after: Option<ChunkAddress>) -> Result<SlotReferences, MasterError> {
        let limit = if self.options.deep { READ_BACK_AT_ONCE } else { INVENTORY_PAGE_MAX };
        let members = self.server.members()?;
        let look_up = move |view: &dyn MetaView| {
            let page = query::references(view, &members, slot, after, limit)?;
            let asked: Vec<ChunkAddress> =
                page.references.iter().flat_map(|chunk| chunk.pieces()).map(|it| it.address).collect();
            let mut placed = query::place_chunks(view, &members, &asked, query::Search::Likely)?.1;
            for (piece, owners) in asked.iter().zip(&mut placed).filter(|_| members.coding.is_some()) {
                // Nothing depends on a form that is retired.
                *owners = owners.take().filter(|_| !matches!(query::listed_chunk(view, piece), Ok(None)));
            }
            Ok((page, placed))
        };
        self.server.read_on_pool(look_up).await
    }

    /// Judges a slot. Returns behind which chunk there is more, if it is over before.
    async fn slot(&mut self, view: SlotView) -> Result<Option<ChunkAddress>, MasterError> {
        let SlotView { slot, mut holders, silent, mut references } = view;
        self.gives_up(silent);
        loop {
            let (page, placed) = references;
            let last = page.references.last().map(|chunk| chunk.address);
            let behind = last.filter(|_| page.more).map(|last| holders.split_off(&(last, NodeId(u32::MAX))));
            self.page(page.references, placed, holders).await;
            let Some(behind) = behind else { return Ok(None) };
            if self.is_over() {
                return Ok(last);
            }
            (holders, references) = (behind, self.references(slot, last).await?);
        }
    }

    /// Judges some chunks, and what else is held between them.
    async fn page(
        &mut self,
        references: Vec<ReferencedChunk>,
        placed: Vec<Option<ChunkOwners>>,
        mut holders: SlotHolders,
    ) {
        let references: Vec<ReferencedChunk> = references.into_iter().flat_map(ReferencedChunk::pieces).collect();
        let (mut copies, mut disks) = (Vec::new(), BTreeSet::new());
        for (chunk, owned) in references.iter().zip(placed) {
            let Some(ChunkOwners { copies: wanted, owners, .. }) = owned else { continue };
            let copy = |owner: NodeId| {
                let held = holders.get(&(chunk.address, owner)).filter(|_| !self.silent.contains(&owner));
                // Of two fragments on one disk only one counts (C5).
                let is_held = held.is_some_and(|held| disks.insert((chunk.address.form(), held.volume)));
                (owner, if is_held { ReplicaState::Good } else { ReplicaState::Bad })
            };
            copies.push((*chunk, wanted, owners.into_iter().map(copy).collect::<Vec<(NodeId, ReplicaState)>>()));
        }
        if self.options.deep {
            copies = self.read_back(copies).await;
        }
        for (chunk, wanted, copies) in by_form(copies) {
            self.judge(&chunk, wanted, copies);
        }
        let referenced: BTreeSet<ChunkAddress> = references.iter().map(|chunk| chunk.address).collect();
        holders.retain(|(address, _), _| !referenced.contains(address));
        let now = Stamp::from_ms(self.server.clock.wall_ms());
        holders.values().for_each(|held| self.audited.count_unreferenced(held, now));
        if self.options.unreferenced {
            let named = &mut self.audited.unreferenced_named;
            let room = FINDINGS_MAX.saturating_sub(named.len());
            named.extend(holders.into_iter().take(room).map(unreferenced));
        }
    }

    fn judge(&mut self, chunk: &ReferencedChunk, wanted: u8, copies: Vec<(NodeId, ReplicaState)>) {
        let silent = copies.iter().filter(|(_, copy)| matches!(copy, ReplicaState::Silent));
        self.gives_up(silent.map(|(node, _)| *node).collect());
        let (holders, without): (Vec<_>, Vec<_>) =
            copies.into_iter().partition(|(_, copy)| matches!(copy, ReplicaState::Good));
        let nodes =
            |copies: Vec<(NodeId, ReplicaState)>| copies.into_iter().map(|(node, _)| node).collect::<Vec<NodeId>>();
        let (holders, without) = (nodes(holders), nodes(without));
        self.audited.count(chunk, &holders);
        // Nothing brings back a piece of a backup. The leader reads the newest back, and replaces it.
        let is_of_lost_backup = holders.is_empty() && chunk.address.domain == pieces::domain();
        if holders.len() < usize::from(wanted) && !is_of_lost_backup {
            self.audited.note(AuditFinding::Short { address: chunk.address, wanted, holders, without });
        }
    }

    /// Has owners verify their replicas, a few chunks concurrently.
    async fn read_back(&self, chunks: Vec<Looked>) -> Vec<Looked> {
        let of_chunk = |(chunk, wanted, copies): Looked| async move {
            let read = copies.into_iter().map(|(node, copy)| async move {
                let is_asked = matches!(copy, ReplicaState::Good);
                (node, if is_asked { self.copy_at(node, chunk.address).await } else { copy })
            });
            (chunk, wanted, futures::future::join_all(read).await)
        };
        futures::stream::iter(chunks).map(of_chunk).buffered(READ_BACK_AT_ONCE).collect().await
    }

    /// Has one owner read its copy back.
    async fn copy_at(&self, node: NodeId, address: ChunkAddress) -> ReplicaState {
        let (Some(link), Ok(members)) = (self.links.get(&node), self.server.members()) else {
            return ReplicaState::Silent;
        };
        let (epoch, expires_ms) = (members.membership.epoch(), self.server.clock.wall_ms() + READ_TOKEN_TTL_MS);
        let token = self.server.keyring.confirm_token(node, &address, Stamp::ZERO, expires_ms);
        let question = ConfirmChunk { address, token, epoch, stamp: Stamp::ZERO };
        // It hears of a new ring with its next heartbeats.
        for _ in 0..=EPOCH_TRIES {
            match self.in_time(link.confirm(question.clone())).await {
                Some(Ok(_)) => return ReplicaState::Good,
                Some(Err(ChunkError::OtherEpoch(_))) => {
                    self.server.clock.sleep(Duration::from_millis(HEARTBEAT_MS)).await;
                }
                Some(Err(ChunkError::Unavailable(_) | ChunkError::Unknown(_))) | None => return ReplicaState::Silent,
                Some(Err(_)) => return ReplicaState::Bad,
            }
        }
        ReplicaState::Silent
    }

    /// Which nodes hold something in each of these slots.
    async fn filled(&mut self, first: usize, count: usize) -> BTreeMap<Slot, Vec<NodeId>> {
        let asked = self.links.iter().filter(|(node, _)| !self.silent.contains(node));
        let slots = (Slot(first as u16), count as u32);
        let asked: Vec<_> =
            asked.map(|(node, link)| async { (*node, self.in_time(link.digests(slots.0, slots.1)).await) }).collect();
        let answers = futures::future::join_all(asked).await;
        let (mut filled, mut silent) = (BTreeMap::<Slot, Vec<NodeId>>::new(), Vec::new());
        for (node, answer) in answers {
            match answer {
                Some(Ok(digests)) => {
                    digests.into_iter().for_each(|digest| filled.entry(digest.slot).or_default().push(node));
                }
                Some(Err(_)) | None => silent.push(node),
            }
        }
        self.gives_up(silent);
        filled
    }

    /// What these nodes hold in a slot behind `after`, and which of them did not say.
    async fn holders(&self, slot: Slot, after: Option<ChunkAddress>, nodes: &[NodeId]) -> (SlotHolders, Vec<NodeId>) {
        let asked = nodes.iter().filter(|node| !self.silent.contains(node));
        let asked: Vec<_> = asked.map(|node| async { (*node, self.inventory(*node, slot, after).await) }).collect();
        let answers = futures::future::join_all(asked).await;
        let (mut holders, mut silent) = (BTreeMap::new(), Vec::new());
        for (node, answer) in answers {
            match answer {
                Some(held) => holders.extend(held.into_iter().map(|held| ((held.address, node), held))),
                None => silent.push(node),
            }
        }
        (holders, silent)
    }

    async fn inventory(&self, node: NodeId, slot: Slot, after: Option<ChunkAddress>) -> Option<Vec<HeldChunk>> {
        let link = self.links.get(&node)?;
        let mut all: Vec<HeldChunk> = Vec::new();
        loop {
            let after = all.last().map(|held| held.address).or(after);
            let page = self.in_time(link.inventory(slot, after)).await?.ok()?;
            let is_last = page.len() < INVENTORY_PAGE_MAX;
            all.extend(page);
            if is_last {
                return Some(all);
            }
        }
    }

    /// Nodes that did not answer are not waited for again. What was waited for them does not count: a batch that had spent its
    /// time on them would look at a single slot.
    fn gives_up(&mut self, nodes: Vec<NodeId>) {
        if !nodes.is_empty() {
            self.silent.extend(nodes);
            self.begun = self.server.clock.monotonic();
        }
    }

    /// An answer, if it comes in time.
    async fn in_time<T>(&self, answer: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            answer = answer => Some(answer),
            () = self.server.clock.sleep(Duration::from_millis(AUDIT_WAIT_MS)) => None,
        }
    }
}

/// The fragments of each stripe as one, as if they were its replicas.
fn by_form(pieces: Vec<Looked>) -> Vec<Looked> {
    let mut forms: Vec<Looked> = Vec::with_capacity(pieces.len());
    for (piece, wanted, copies) in pieces {
        let (address, stripe) = (piece.address.form(), StripeId::of(&piece.address));
        match forms.last_mut().filter(|(last, ..)| last.address == address) {
            Some((_, all_wanted, all)) => {
                *all_wanted += wanted;
                all.extend(copies);
            }
            None => {
                let length = piece.length * stripe.map_or(1, |stripe| stripe.code().data().into());
                forms.push((ReferencedChunk { address, length, ..piece }, wanted, copies));
            }
        }
    }
    forms
}

fn unreferenced(((address, node), held): ((ChunkAddress, NodeId), HeldChunk)) -> UnreferencedReplica {
    UnreferencedReplica { address, node, length: held.length, touched: held.touched }
}

/// Counting what was looked at.
trait AuditCounters {
    fn note(&mut self, finding: AuditFinding);
    fn count(&mut self, chunk: &ReferencedChunk, with: &[NodeId]);
    fn count_unreferenced(&mut self, held: &HeldChunk, now: Stamp);
}

impl AuditCounters for AuditPage {
    fn note(&mut self, finding: AuditFinding) {
        if self.findings.len() < FINDINGS_MAX {
            self.findings.push(finding);
        } else {
            self.more_findings += 1;
        }
    }

    fn count(&mut self, chunk: &ReferencedChunk, with: &[NodeId]) {
        self.chunks += 1;
        self.bytes += u64::from(chunk.length);
        self.copies += with.len() as u64;
    }

    fn count_unreferenced(&mut self, held: &HeldChunk, now: Stamp) {
        const HOUR_MS: u64 = 60 * 60_000;
        let age_ms = now.ms().saturating_sub(held.touched.ms());
        let bucket = if age_ms < HOUR_MS { 0 } else { usize::from(age_ms >= 24 * HOUR_MS) + 1 };
        self.unreferenced[bucket].0 += 1;
        self.unreferenced[bucket].1 += u64::from(held.length);
    }
}
