//! From receipts to references: the one place where a chunk comes under the masters' protection.
//!
//! A chunk gets a reference on receipts from a write quorum of its bucket's configured replica count, never of the live
//! nodes (P1, I3). A receipt counts if its volume is in service in the run that issued it, and its window is open and
//! of the same session. Each node counts once. If the ring has two zones, replicas in one zone are not enough, unless
//! an earlier ring that is still kept spread them: repair moves them like everything else stored under that ring. The
//! API checked the MACs before the log, so receipts are trusted here.
//!
//! A staged upload need not bring receipts for a chunk that it referred to before: its own reference protects the
//! replicas. The reference row names the last manifest that referred to the chunk, which is how that is known without
//! an index. If another upload came in between, new receipts are required, as for any chunk.
//!
//! An upload that replaces a file may name chunks of it without any receipts. Such a chunk gets another reference based
//! on its existing ones, as in a copy within Cairn. The API allows this only for callers that may read all of the
//! tenant's data (P5).
//!
//! A chunk of a bucket without a replica count of its own may come as a stripe instead (`forms.rs`).

use super::tx::{ApplyResult, Tx};
use super::{MembershipIndex, forms, window};
use crate::store::StoreError;
use crate::store::key::{AnyReference, AnyReferenceKey, Forms, MisplacedKey, ReferenceKey, ReferenceRow, ReleasedKey};
use cairn_common::auth::Receipt;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{Domain, Epoch, ManifestId, NodeId, TenantId, WindowId};
use cairn_common::limits::{INVENTORY_PAGE_MAX, RELEASED_FORGOTTEN_MAX, RELEASED_KEPT_MS};
use cairn_common::manifest::{Entry, Extent, ManifestError};
use cairn_common::quorum::write_quorum;
use cairn_common::seam::seeded_bug;
use cairn_common::wire::abandoned::ABANDONED_MAX;
use cairn_common::wire::coding::StripeReceipts;
use cairn_common::wire::command::{ChunkReceipts, CommandOutput, Refusal};
use std::collections::BTreeMap;

/// A bucket's replication requirements.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReplicationPolicy {
    /// Whose chunks they are.
    pub(super) domain: Domain,
    /// The target replica count.
    pub(super) replicas: u8,
    /// The bucket's own replica count; `None`: the cluster default.
    asked: Option<u8>,
    /// How many must be durable before anything refers to a chunk.
    quorum: usize,
}

impl ReplicationPolicy {
    /// The current policy of a bucket of `tenant` that requests `replicas`.
    pub(super) fn of(members: &MembershipIndex, tenant: TenantId, asked: Option<u8>) -> ReplicationPolicy {
        let replicas = members.replicas(asked);
        let quorum = if seeded_bug("commit-below-quorum") { 1 } else { write_quorum(replicas) };
        ReplicationPolicy { domain: tenant.domain(), replicas, asked, quorum }
    }

    /// Whether a chunk's existing references already require this many replicas, or a stripe that does as well.
    fn is_met_by(&self, members: &MembershipIndex, row: &ReferenceRow) -> bool {
        let code = members.coding.as_ref().and_then(|coding| coding.code).filter(|_| self.asked.is_none());
        let spare = code.map_or(self.replicas - 1, |code| code.parity()).min(1);
        let copies = row.copies(members.membership.replicas);
        (row.forms.has_replicas() && copies >= self.replicas && copies > spare)
            || (self.asked.is_none() && row.forms.listed_stripes().any(|stripe| stripe.id.code().parity() >= spare))
    }
}

/// A chunk in a list of entries: adjacent entries of the same chunk form one run and share one reference.
#[derive(Clone, Copy)]
struct Run {
    address: ChunkAddress,
    length: u32,
}

/// The runs of a segment, in order.
pub(super) fn runs(entries: &[Entry]) -> impl Iterator<Item = ChunkAddress> {
    let address = |entry: &Entry| match &entry.extent {
        Extent::Chunk { address, .. } => Some(*address),
        Extent::Range { .. } | Extent::Hole => None,
    };
    let mut before = None;
    entries.iter().filter_map(move |entry| {
        let now = address(entry);
        let first = now != before;
        before = now;
        now.filter(|_| first)
    })
}

/// Gives `manifest` references to the chunks of a segment (or of a tail). Returns the durable replica count of the
/// least replicated one; `None` if there is none that was not referred to before.
pub(super) fn add_references(
    tx: &mut Tx<'_>,
    policy: &ReplicationPolicy,
    manifest: ManifestId,
    entries: &[Entry],
    (receipts, stripes): (&[ChunkReceipts], &[StripeReceipts]),
) -> ApplyResult<Option<u8>> {
    let runs = whole_chunks(policy, entries)?;
    let receipts = ByAddress::new(receipts);
    let stripes = stripes.iter().filter(|_| policy.asked.is_none());
    let stripes: BTreeMap<ChunkAddress, &StripeReceipts> =
        stripes.map(|written| (written.stripe.chunk, written)).collect();
    let mut short = UnderQuorum::default();
    let mut copies: Option<u8> = None;
    for run in runs {
        let key = ReferenceKey::of(run.address);
        let known = tx.get(&key)?;
        let is_own = known.as_ref().is_some_and(|row| row.last == manifest);
        let mut row = known.unwrap_or(ReferenceRow {
            count: 0,
            length: run.length,
            last: manifest,
            asked: 0,
            follows: false,
            forms: Forms::NONE,
        });
        if row.length != run.length {
            return Err(ManifestError::Entry { length: u64::from(run.length) }.into());
        }
        let mut holders = ReceiptHolders::default();
        let durable = match stripes.get(&run.address) {
            Some(stripe) => add_stripe(tx, &mut row, stripe, &mut holders)?,
            None if is_own => None,
            None if receipts.leave_out(&run.address) && policy.is_met_by(tx.members(), &row) => Some(policy.quorum),
            None => {
                holders.count(tx, run.length, receipts.of(&run.address))?;
                add_replicas(tx, policy, key, &mut row, &holders)?
            }
        };
        if durable.is_none() && !is_own {
            short.note(run.address, &holders);
            continue;
        }
        let durable = durable.map(|durable| u8::try_from(durable).unwrap_or(u8::MAX));
        copies = copies.into_iter().chain(durable).min();
        (row.count, row.last) = (row.count + 1, manifest);
        (row.asked, row.follows) = (row.asked.max(policy.asked.unwrap_or(0)), row.follows || policy.asked.is_none());
        tx.put(&key, &row);
    }
    short.refuse()?;
    Ok(copies)
}

/// Lists a stripe if it has a quorum. Returns the replica count that would survive as many disks.
fn add_stripe(
    tx: &mut Tx<'_>,
    row: &mut ReferenceRow,
    written: &StripeReceipts,
    holders: &mut ReceiptHolders,
) -> ApplyResult<Option<usize>> {
    let Some(fragments) = forms::durable_fragments(tx, written, row.length, holders)? else { return Ok(None) };
    forms::list_written(tx, &mut row.forms, written)?;
    Ok(Some(fragments + 1 - usize::from(written.stripe.code.data())))
}

/// Lists replicas if they are a quorum. Returns how many there are.
fn add_replicas(
    tx: &mut Tx<'_>,
    policy: &ReplicationPolicy,
    key: ReferenceKey,
    row: &mut ReferenceRow,
    holders: &ReceiptHolders,
) -> Result<Option<usize>, StoreError> {
    if !holders.suffice(tx, policy) {
        return Ok(None);
    }
    note_misplaced(tx, policy.replicas, key, &holders.nodes)?;
    forms::list_replicas(tx, key, &mut row.forms)?;
    Ok(Some(holders.nodes.len()))
}

/// The runs of entries that must all be whole chunks of the bucket's domain.
fn whole_chunks(policy: &ReplicationPolicy, entries: &[Entry]) -> ApplyResult<Vec<Run>> {
    let mut runs: Vec<Run> = Vec::with_capacity(entries.len());
    for entry in entries {
        entry.check()?;
        let run = match &entry.extent {
            Extent::Chunk { address, chunk_length, offset: 0 } if entry.length == u64::from(*chunk_length) => {
                Run { address: *address, length: *chunk_length }
            }
            _ => return Err(ManifestError::Entry { length: entry.length }.into()),
        };
        if run.address.domain != policy.domain {
            return Err(Refusal::WrongDomain.into());
        }
        match runs.last() {
            Some(last) if last.address == run.address && last.length != run.length => {
                return Err(ManifestError::Entry { length: entry.length }.into());
            }
            Some(last) if last.address == run.address => {}
            _ => runs.push(run),
        }
    }
    Ok(runs)
}

/// Receipts, to be found by chunk.
struct ByAddress<'a>(Vec<&'a ChunkReceipts>);

impl<'a> ByAddress<'a> {
    fn new(receipts: &'a [ChunkReceipts]) -> ByAddress<'a> {
        let mut sorted: Vec<&ChunkReceipts> = receipts.iter().collect();
        sorted.sort_by_key(|chunk| chunk.address);
        ByAddress(sorted)
    }

    fn of(&self, address: &ChunkAddress) -> impl Iterator<Item = &'a Receipt> {
        let start = self.0.partition_point(|chunk| chunk.address < *address);
        let end = self.0.partition_point(|chunk| chunk.address <= *address);
        self.0[start..end].iter().flat_map(|chunk| &chunk.receipts)
    }

    /// Whether the chunk is named as one that needs none.
    fn leave_out(&self, address: &ChunkAddress) -> bool {
        let named = self.0.binary_search_by_key(address, |chunk| chunk.address);
        named.is_ok_and(|index| self.0[index].receipts.is_empty())
    }
}

/// The nodes whose receipts for a chunk count.
#[derive(Default)]
pub(super) struct ReceiptHolders {
    pub(super) nodes: Vec<NodeId>,
    /// Whether a receipt was rejected because its window has ended.
    window_ended: bool,
    /// The window that was last found open.
    open: Option<WindowId>,
}

impl ReceiptHolders {
    /// Counts the receipts for the replicas of a chunk of `length` bytes.
    pub(super) fn count<'r>(
        &mut self,
        tx: &Tx<'_>,
        length: u32,
        receipts: impl Iterator<Item = &'r Receipt>,
    ) -> Result<(), StoreError> {
        for receipt in receipts {
            if !self.nodes.contains(&receipt.node) && self.counts(tx, receipt, length)? {
                self.nodes.push(receipt.node);
            }
        }
        Ok(())
    }

    /// Whether a receipt for something of `length` bytes counts.
    pub(super) fn counts(&mut self, tx: &Tx<'_>, receipt: &Receipt, length: u32) -> Result<bool, StoreError> {
        let live = tx.members().membership.volume_is_live(receipt.node, receipt.volume, receipt.boot)
            || seeded_bug("count-receipts-of-dead-volumes");
        if !live || receipt.length != length {
            return Ok(false);
        }
        if self.open != Some(receipt.window) && !window::is_open(tx, receipt.window)? {
            self.window_ended = true;
            return Ok(false);
        }
        self.open = Some(receipt.window);
        Ok(true)
    }

    fn suffice(&self, tx: &Tx<'_>, policy: &ReplicationPolicy) -> bool {
        self.nodes.len() >= policy.quorum && (policy.quorum < 2 || tx.members().are_spread(&self.nodes))
    }
}

/// Chunks that lack a write quorum.
#[derive(Default)]
struct UnderQuorum {
    chunks: Vec<ChunkAddress>,
    window_ended: bool,
}

impl UnderQuorum {
    fn note(&mut self, address: ChunkAddress, holders: &ReceiptHolders) {
        // A segment may have the same chunk in several places; few are short, so looking through them is cheap.
        if !self.chunks.contains(&address) {
            self.chunks.push(address);
        }
        self.window_ended |= holders.window_ended;
    }

    /// An ended window is reported first: touching the chunks again would not help under the same window.
    fn refuse(self) -> Result<(), Refusal> {
        match self {
            UnderQuorum { chunks, .. } if chunks.is_empty() => Ok(()),
            UnderQuorum { window_ended: true, .. } => Err(Refusal::WindowEnded),
            UnderQuorum { chunks, .. } => Err(Refusal::ShortOfQuorum { chunks }),
        }
    }
}

/// Notes which of the nodes that hold a chunk do not own it in the newest ring: the last hint for readers.
pub(super) fn note_misplaced(
    tx: &mut Tx<'_>,
    replicas: u8,
    key: ReferenceKey,
    nodes: &[NodeId],
) -> Result<(), StoreError> {
    let owners = tx.members().owners(key.slot, replicas);
    let off: Vec<NodeId> = nodes.iter().copied().filter(|node| !owners.contains(node)).collect();
    if off.is_empty() {
        return Ok(());
    }
    let key = MisplacedKey(key);
    let known = tx.get(&key)?;
    if known.is_none() {
        tx.totals(|totals| totals.misplaced += 1)?;
    }
    let mut all = known.unwrap_or_default();
    all.extend(off);
    all.sort_unstable();
    all.dedup();
    tx.put(&key, &all);
    Ok(())
}

/// Clears the misplaced hints of chunks that were found on all their owners at `epoch`.
pub(super) fn forget_misplaced(tx: &mut Tx<'_>, epoch: Epoch, chunks: &[ChunkAddress]) -> ApplyResult<CommandOutput> {
    if chunks.len() > INVENTORY_PAGE_MAX {
        return Err(Refusal::Invalid(format!("at most {INVENTORY_PAGE_MAX} chunks at a time")).into());
    }
    if tx.members().membership.epoch() == epoch {
        for address in chunks {
            forget(tx, ReferenceKey::of(*address))?;
        }
    }
    Ok(CommandOutput::Nothing)
}

fn forget(tx: &mut Tx<'_>, key: ReferenceKey) -> Result<(), StoreError> {
    let misplaced = MisplacedKey(key);
    if tx.get(&misplaced)?.is_some() {
        tx.delete(&misplaced);
        tx.totals(|totals| totals.misplaced = totals.misplaced.saturating_sub(1))?;
    }
    Ok(())
}

/// Deletes the release records of chunks that were released long ago.
pub(super) fn forget_released(tx: &mut Tx<'_>, chunks: &[ChunkAddress]) -> ApplyResult<CommandOutput> {
    if chunks.len() > RELEASED_FORGOTTEN_MAX {
        return Err(Refusal::Invalid(format!("at most {RELEASED_FORGOTTEN_MAX} chunks at a time")).into());
    }
    for address in chunks {
        let key = ReleasedKey(ReferenceKey::of(*address));
        if tx.get(&key)?.is_some_and(|released| released.plus_ms(RELEASED_KEPT_MS) <= tx.stamp()) {
            tx.delete(&key);
        }
    }
    Ok(CommandOutput::Nothing)
}

/// Records a release of chunks that their writer will not commit. One that is referenced gets no record, and a later reference deletes it:
/// no record may explain a reference that is lost afterwards.
pub(super) fn release_abandoned(tx: &mut Tx<'_>, chunks: &[ChunkAddress]) -> ApplyResult<CommandOutput> {
    if chunks.len() > ABANDONED_MAX {
        return Err(Refusal::Invalid(format!("at most {ABANDONED_MAX} chunks at a time")).into());
    }
    for key in chunks.iter().map(|address| ReferenceKey::of(address.form())) {
        if tx
            .get(&AnyReferenceKey(key))?
            .is_none_or(|row| matches!(row, AnyReference::Chunk(row) if row.forms.replicas.is_none()))
        {
            tx.put(&ReleasedKey(key), &tx.stamp());
        }
    }
    Ok(CommandOutput::Nothing)
}

/// Drops one reference to a chunk. A chunk without references can be collected, and its release is recorded for a time.
pub(super) fn drop_reference(tx: &mut Tx<'_>, address: ChunkAddress) -> Result<(), StoreError> {
    let key = ReferenceKey::of(address);
    let row = tx.expect(&key)?;
    if row.count > 1 {
        tx.put(&key, &ReferenceRow { count: row.count - 1, ..row });
        return Ok(());
    }
    tx.delete(&key);
    row.forms.stripes.iter().try_for_each(|stripe| forms::release_stripe(tx, stripe.id))?;
    if row.forms.replicas.is_some() { release_replicas(tx, key) } else { Ok(()) }
}

/// Lets chunkservers collect the replicas of a chunk.
pub(super) fn release_replicas(tx: &mut Tx<'_>, key: ReferenceKey) -> Result<(), StoreError> {
    if tx.all_have_level(3)? {
        tx.put(&ReleasedKey(key), &tx.stamp());
    }
    forget(tx, key)
}
