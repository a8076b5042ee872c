//! How chunks are stored, and which are to be converted. Both come from the sums of the slots, so a cluster with nothing to convert reads no row.

use super::replica_order::ReplicaLocator;
use super::{QueryError, Search};
use crate::state::MembershipIndex;
use crate::store::key::{
    AnyReference, AnyReferenceKey, FormState, ReferenceKey, RowKey as _, StripeCountsKey, StripeKey, decode_row,
};
use crate::store::{KeyRange, MetaView, ScanDirection, Storage, StorageTotals, Table, entry, successor};
use cairn_common::chunk::ChunkAddress;
use cairn_common::coding::Coding;
use cairn_common::ids::{NodeId, Slot};
use cairn_common::limits::{PAGE_NODES_MAX, RECODED_MAX, STRIPES_MAX};
use cairn_common::ring::SLOTS;
use cairn_common::stripe::{Code, StripeId};
use cairn_common::wire::coding::{CodeStatus, PlacedStripe};
use std::collections::BTreeSet;

/// Rows that one search for chunks to convert reads.
const LOOKS_MAX: usize = 10_000;

/// All chunks, by how they are stored.
#[derive(Clone, Debug, Default)]
pub struct StoredChunks(Vec<(Storage, StorageTotals)>);

/// Adds up the sums of all slots. Give it the store itself, which keeps them.
pub fn stored_chunks(view: &dyn MetaView) -> Result<StoredChunks, QueryError> {
    let mut all = Vec::new();
    for slot in (0..SLOTS as u16).map(Slot) {
        for (storage, totals) in view.slot_sums(slot)?.totals() {
            entry(&mut all, *storage, StorageTotals::default()).combine(totals, u64::saturating_add);
        }
    }
    Ok(StoredChunks(all))
}

impl StoredChunks {
    /// The lowest replica count of the chunks that have no stripe, and the codes of the others. `replicas`: the cluster's count.
    pub fn weakest(&self, replicas: u8, with_backups: bool) -> (Option<u8>, BTreeSet<Code>) {
        let counted = || self.0.iter().map(|(storage, _)| storage).filter(|storage| with_backups || !storage.is_backup);
        let copies = counted().filter(|storage| storage.code.is_none()).map(|storage| storage.copies.count(replicas));
        (copies.min(), counted().filter_map(|storage| storage.code).collect())
    }

    /// Their bytes, and what `coding` makes of them. What only the leader knows is left out.
    pub fn status(&self, members: &MembershipIndex, coding: &Coding) -> CodeStatus {
        let Coding { setting, code, compresses, .. } = *coding;
        let mut status =
            CodeStatus { setting, code, compresses: compresses && code.is_some(), ..CodeStatus::default() };
        let nodes = members.membership.ring().map_or(1, |ring| ring.members.len() as u64);
        for (storage, totals) in self.0.iter().filter(|(storage, _)| !storage.is_backup) {
            let replicas = totals.plain_bytes * nodes.min(storage.copies.count(members.membership.replicas).into());
            let replicas_if = |so: bool| if so { replicas } else { 0 };
            let stored = totals.stripe_bytes + replicas_if(storage.has_replicas == Some(true));
            (status.chunks.chunks, status.chunks.bytes) =
                (status.chunks.chunks + totals.chunks, status.chunks.bytes + totals.plain_bytes);
            status.compressed_bytes += totals.compressed_bytes;
            status.stored_bytes += stored;
            status.retired_bytes += totals.retired_stripe_bytes + replicas_if(storage.has_replicas == Some(false));
            if storage.is_wanted(coding) {
                status.converted_bytes += stored;
                continue;
            }
            status.to_convert.chunks += totals.chunks;
            status.to_convert.bytes += totals.plain_bytes;
            let bytes = if compresses { totals.compressed_bytes } else { totals.plain_bytes };
            let stripes =
                storage.wanted_code(coding).map_or(0, |code| bytes * u64::from(code.width()) / u64::from(code.data()));
            status.converted_bytes += stripes + replicas_if(storage.wants_replicas(coding));
        }
        status
    }
}

/// The codes that have stripes.
pub fn stored_codes(view: &dyn MetaView) -> Result<Vec<Code>, QueryError> {
    Ok(view.row(&StripeCountsKey)?.unwrap_or_default().into_keys().collect())
}

/// Where a search for chunks to convert goes on: in this slot, behind this address.
pub type RecodeCursor = (Slot, Option<ChunkAddress>);

/// A chunk to convert, without tokens.
#[derive(Clone, Debug)]
pub struct Unconverted {
    /// Which.
    pub address: ChunkAddress,
    /// Its length, in bytes.
    pub length: u32,
    /// Nodes that should have its replicas.
    pub nodes: Vec<NodeId>,
    /// Its stripes.
    pub stripes: Vec<PlacedStripe>,
    /// So many replicas are to be written; `None`: a stripe.
    pub wanted_replicas: Option<u8>,
}

/// The next chunks that are not stored as they should be, and where to go on; `None`: these are the last. Give it the store itself.
/// A form is given up only for one that is whole, so chunks are left out whose new form has an owner that is `down`.
pub fn unconverted(
    view: &dyn MetaView,
    members: &MembershipIndex,
    down: &BTreeSet<NodeId>,
    (first, mut after): RecodeCursor,
) -> Result<(Vec<Unconverted>, Option<RecodeCursor>), QueryError> {
    let Some(coding) = &members.coding else { return Ok((Vec::new(), None)) };
    let (places, mut found, mut looks) = (ReplicaLocator::new(view, members)?, Vec::new(), 0);
    for slot in (first.0..SLOTS as u16).map(Slot) {
        let (after, of_slot) = (after.take(), ReferenceKey::of_slot(slot));
        let is_due = |storage: &Storage| {
            !storage.is_wanted(coding)
                && !new_owners(members, coding, slot, storage).iter().any(|node| down.contains(node))
        };
        if !view.slot_sums(slot)?.totals().iter().any(|(storage, _)| is_due(storage)) {
            continue;
        }
        let start = after
            .map_or_else(|| of_slot.clone(), |address| [&ReferenceKey { slot, address }.encode()[..], &[0]].concat());
        let mut cursor =
            view.scan(Table::References, KeyRange { start, end: successor(&of_slot) }, ScanDirection::Forward)?;
        while let Some((AnyReferenceKey(ReferenceKey { address, .. }), row)) = decode_row(&*cursor)? {
            if let AnyReference::Chunk(row) = row
                && let (storage, _) = Storage::of(&address, &row)
                && is_due(&storage)
                && row.forms.stripes.len() < STRIPES_MAX
            {
                let copies = row.copies(members.membership.replicas);
                let (nodes, stripes) = places.forms(address, (copies, PAGE_NODES_MAX + usize::from(copies)), true)?;
                let wanted_replicas = storage.wanted_code(coding).is_none().then_some(copies);
                found.push(Unconverted { address, length: row.length, nodes, stripes, wanted_replicas });
            }
            looks += 1;
            if found.len() == RECODED_MAX || looks == LOOKS_MAX {
                return Ok((found, Some((slot, Some(address)))));
            }
            cursor.advance()?;
        }
    }
    Ok((found, None))
}

/// The nodes that a conversion may write to. Only compression shows whether a chunk is large enough for the code, or gets its mirror.
fn new_owners(members: &MembershipIndex, coding: &Coding, slot: Slot, storage: &Storage) -> Vec<NodeId> {
    if storage.wanted_code(coding).is_none() {
        return members.owners(slot, storage.copies.count(members.membership.replicas));
    }
    let tables = coding.written_codes().filter_map(|code| coding.table(code));
    tables.flat_map(|table| table.owners(slot)).map(|(_, node)| node).collect()
}

/// The chunk that a replica or a fragment is of, if its form counts.
pub fn listed_chunk(view: &dyn MetaView, piece: &ChunkAddress) -> Result<Option<ChunkAddress>, QueryError> {
    let chunk = match StripeId::of(piece) {
        Some(id) => view.row(&StripeKey(id))?.map(|row| row.chunk),
        None => Some(*piece),
    };
    let Some(chunk) = chunk else { return Ok(None) };
    let state = view.row(&ReferenceKey::of(chunk))?.and_then(|row| row.forms.state(piece));
    Ok((state == Some(FormState::Listed)).then_some(chunk))
}

/// The nodes of a chunk's replicas, and its stripes.
type ChunkPlaces = (Vec<NodeId>, Vec<PlacedStripe>);

/// The nodes of a search for a chunk's replicas, and its stripes that count, without tokens. `None`: nothing refers to it.
pub fn all_forms(
    view: &dyn MetaView,
    members: &MembershipIndex,
    address: ChunkAddress,
    search: Search,
) -> Result<Option<ChunkPlaces>, QueryError> {
    let Some(row) = view.row(&ReferenceKey::of(address))? else { return Ok(None) };
    let limits = (row.copies(members.membership.replicas), search.nodes_max());
    Ok(Some(ReplicaLocator::new(view, members)?.forms(address, limits, false)?))
}
