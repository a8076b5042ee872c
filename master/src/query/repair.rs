//! Queries for repair: which chunks a chunkserver should hold, which are referenced, and where they belong.

use super::replica_order::ReplicaLocator;
use super::{QueryError, oldest_window};
use crate::state::MembershipIndex;
use crate::store::key::{
    AnyReference, AnyReferenceKey, ClockKey, Collection, CollectionKey, MisplacedKey, RebalanceKey, ReferenceKey,
    ReleasedKey, StripeKey, decode_row,
};
use crate::store::{Holding, KeyRange, MetaView, ScanDirection, Table, successor};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{Epoch, NodeId, Slot, Stamp};
use cairn_common::limits::{LIKELY_NODES_MAX, REPLICAS_MAX, UNREFERENCED_MAX};
use cairn_common::ring::{Ring, SLOTS};
use cairn_common::stripe::StripeId;
use cairn_common::wire::repair::{CompareSlots, GetUnreferenced, Rebalance, ReferencePage, ReferencedChunk, SlotsDiff};
use std::collections::BTreeSet;

/// The stamps of one state that collection relies on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CollectHorizon {
    /// The stamp of the newest command.
    pub stamp: Stamp,
    /// Start of the oldest open window, or else `stamp`.
    pub horizon: Stamp,
}

impl CollectHorizon {
    fn of(view: &dyn MetaView) -> Result<CollectHorizon, QueryError> {
        let stamp = view.row(&ClockKey)?.unwrap_or(Stamp::ZERO);
        // A window that is opened later has a later stamp.
        let horizon = oldest_window(view)?.map_or(stamp, |window| Stamp(window.0).min(stamp));
        Ok(CollectHorizon { stamp, horizon })
    }
}

/// Which nodes are named as those that may have a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Search {
    /// A few, however many there are: its owners now and before, and the next ones of its list.
    Likely,
    /// All.
    Everywhere,
}

impl Search {
    /// How many nodes it names for the replicas of a chunk.
    pub(super) fn nodes_max(self) -> usize {
        if self == Search::Likely { LIKELY_NODES_MAX } else { usize::MAX }
    }
}

/// Where a chunk belongs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChunkOwners {
    /// The target replica count.
    pub copies: u8,
    /// Its owners in the newest ring.
    pub owners: Vec<NodeId>,
    /// The nodes of the [`Search`], in the order in which to ask for it.
    pub nodes: Vec<NodeId>,
    /// Of a fragment: the owners of the others of its stripe.
    pub siblings: Vec<NodeId>,
}

/// At which place of a slot's list a node is; beyond all that any bucket may ask for, if it is not.
fn position(ring: &Ring, slot: Slot, node: NodeId) -> usize {
    let mut owners = ring.owners(slot, usize::from(REPLICAS_MAX));
    owners.position(|owner| owner == node).unwrap_or(usize::MAX)
}

/// Compares what a node holds in a group of slots with what it should.
pub fn compare(
    view: &dyn MetaView,
    members: &MembershipIndex,
    node: NodeId,
    asked: &CompareSlots,
) -> Result<SlotsDiff, QueryError> {
    let epoch = members.membership.epoch();
    let Some(ring) = members.ring().filter(|_| epoch == asked.epoch) else {
        return Ok(SlotsDiff::EpochMismatch(epoch));
    };
    let end = (usize::from(asked.first.0) + usize::from(asked.count)).min(SLOTS);
    let mut digests = Vec::new();
    let mut all = [0; 16];
    for slot in (usize::from(asked.first.0)..end).map(|slot| Slot(slot as u16)) {
        let place = position(ring, slot, node);
        if place == usize::MAX && !members.coding.as_ref().is_some_and(|coding| coding.owns_any(node, slot)) {
            continue;
        }
        let owns = |holding| match holding {
            Holding::Replicas(copies) => usize::from(copies.count(members.membership.replicas)) > place,
            Holding::Fragment(code, number) => {
                members.coding.as_ref().and_then(|coding| coding.table(code)?.owner(slot, number)) == Some(node)
            }
        };
        if let Some(digest) = view.slot_sums(slot)?.wanted(owns) {
            all.iter_mut().zip(digest.digest).for_each(|(sum, byte)| *sum ^= byte);
            digests.push(digest);
        }
    }
    Ok(if all == asked.digest { SlotsDiff::Equal } else { SlotsDiff::Differs(digests) })
}

/// Up to `limit` stripes and chunks with replicas of a slot, after `after`.
pub fn references(
    view: &dyn MetaView,
    members: &MembershipIndex,
    slot: Slot,
    after: Option<ChunkAddress>,
    limit: usize,
) -> Result<ReferencePage, QueryError> {
    let of_slot = ReferenceKey::of_slot(slot);
    let start = match after {
        None => of_slot.clone(),
        Some(address) => {
            use crate::store::key::RowKey as _;
            [ReferenceKey { slot, address }.encode().as_slice(), &[0]].concat()
        }
    };
    let mut cursor =
        view.scan(Table::References, KeyRange { start, end: successor(&of_slot) }, ScanDirection::Forward)?;
    let mut page = ReferencePage { references: Vec::new(), more: false };
    while let Some((AnyReferenceKey(ReferenceKey { address, .. }), row)) = decode_row(&*cursor)? {
        if page.references.len() == limit {
            page.more = true;
            break;
        }
        let (length, copies) = match row {
            AnyReference::Chunk(row) => {
                (row.length, row.forms.replicas.map(|_| row.copies(members.membership.replicas)))
            }
            AnyReference::Stripe(row) => (row.fragment_length, StripeId::of(&address).map(|id| id.code().width())),
        };
        page.references.extend(copies.map(|copies| ReferencedChunk { address, length, copies }));
        cursor.advance()?;
    }
    Ok(page)
}

/// Those of the chunks asked about that nothing refers to, and the chunks and stripes of the slots that were released lately. Reads no
/// reference but those of the chunks.
pub fn unreferenced(view: &dyn MetaView, asked: &GetUnreferenced) -> Result<Vec<ChunkAddress>, QueryError> {
    let mut found = Vec::new();
    for slot in &asked.slots {
        let of_slot = KeyRange::prefix(ReleasedKey::of_slot(*slot));
        let mut cursor = view.scan(Table::System, of_slot, ScanDirection::Forward)?;
        while found.len() < UNREFERENCED_MAX
            && let Some((ReleasedKey(key), released)) = decode_row(&*cursor)?
        {
            found.extend((released >= asked.since).then_some(key.address));
            cursor.advance()?;
        }
    }
    for address in &asked.chunks {
        match view.row(&AnyReferenceKey(ReferenceKey::of(address.form())))? {
            Some(AnyReference::Chunk(row)) if row.forms.replicas.is_some() => {}
            Some(AnyReference::Stripe(_)) => {}
            Some(AnyReference::Chunk(_)) | None => found.push(*address),
        }
    }
    Ok(found)
}

/// Where replicas and fragments belong, and the horizon of that state. `None`: nothing refers to it.
pub fn place_chunks(
    view: &dyn MetaView,
    members: &MembershipIndex,
    chunks: &[ChunkAddress],
    search: Search,
) -> Result<(CollectHorizon, Vec<Option<ChunkOwners>>), QueryError> {
    let places = ReplicaLocator::new(view, members)?;
    let place = |address: &ChunkAddress| -> Result<Option<ChunkOwners>, QueryError> {
        if address.is_fragment() {
            let Some((id, number)) = StripeId::split(address) else { return Ok(None) };
            let Some(row) = view.row(&StripeKey(id))? else { return Ok(None) };
            let stripe = places.stripe(id, row.fragment_length);
            let (own, others): (Vec<_>, Vec<_>) = stripe.owners.iter().partition(|it| it.0 == number);
            let nodes = |places: Vec<(u8, NodeId)>| {
                BTreeSet::from_iter(places.into_iter().map(|(_, node)| node)).into_iter().collect()
            };
            return Ok(Some(ChunkOwners {
                copies: 1,
                owners: nodes(own),
                nodes: match search {
                    Search::Likely => nodes([stripe.owners, stripe.earlier].concat()),
                    Search::Everywhere => members.chunkservers().collect(),
                },
                siblings: nodes(others),
            }));
        }
        let Some(row) = view.row(&ReferenceKey::of(*address))?.filter(|row| row.forms.replicas.is_some()) else {
            return Ok(None);
        };
        let copies = row.copies(members.membership.replicas);
        let owners = places.owners(address.slot(), copies);
        Ok(Some(ChunkOwners {
            copies,
            owners,
            nodes: places.nodes(*address, copies, search.nodes_max())?,
            siblings: Vec::new(),
        }))
    };
    let placed = chunks.iter().map(place).collect::<Result<_, _>>()?;
    Ok((CollectHorizon::of(view)?, placed))
}

/// Up to `limit` chunks recorded as misplaced, after `after`, with their ring.
pub fn misplaced(
    view: &dyn MetaView,
    members: &MembershipIndex,
    after: Option<ChunkAddress>,
    limit: usize,
) -> Result<(Epoch, Vec<ChunkAddress>), QueryError> {
    let all = MisplacedKey::all();
    let start = match after {
        None => all.clone(),
        Some(address) => {
            use crate::store::key::RowKey as _;
            [MisplacedKey(ReferenceKey::of(address)).encode().as_slice(), &[0]].concat()
        }
    };
    let mut cursor = view.scan(Table::System, KeyRange { start, end: successor(&all) }, ScanDirection::Forward)?;
    let mut found = Vec::new();
    while found.len() < limit
        && let Some((MisplacedKey(key), _)) = decode_row(&*cursor)?
    {
        found.push(key.address);
        cursor.advance()?;
    }
    Ok((members.membership.epoch(), found))
}

/// The rebalancing settings.
pub fn rebalance(view: &dyn MetaView) -> Result<Rebalance, QueryError> {
    Ok(view.row(&RebalanceKey)?.unwrap_or_default())
}

/// The collection settings.
pub fn collection(view: &dyn MetaView) -> Result<Collection, QueryError> {
    Ok(view.row(&CollectionKey)?.unwrap_or_default())
}
