//! Cluster statistics, and work that is due for the leader.

use super::QueryError;
use crate::store::key::{
    BucketKey, BucketRow, ClockKey, DueKey, HoldKey, InlineTotal, InlineTotalKey, JoinTokenKey, LevelKey, Record as _,
    SilentKey, TotalsKey, UsageKey, decode_row,
};
use crate::store::{KeyRange, MetaView, ScanDirection, StoreError, Table, successor};
use cairn_common::backup::pieces;
use cairn_common::ids::{BucketId, NodeId, Stamp, TenantId};
use cairn_common::name::BucketName;
use cairn_common::wire::master::{Hold, Usage};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Counters of the whole state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Counts {
    /// All buckets together.
    pub usage: Usage,
    /// How many buckets.
    pub buckets: u64,
    /// Sessions that are open.
    pub sessions: u64,
    /// Manifests in the release queue.
    pub releasing: u64,
    /// Chunks known to be stored outside their owners.
    pub misplaced: u64,
    /// Stamp of the newest applied command.
    pub stamp: Stamp,
}

/// The counters now. Adds up those of all buckets, which are bounded; no row of a file is read.
pub fn counts(view: &dyn MetaView) -> Result<Counts, QueryError> {
    let totals = view.row(&TotalsKey)?.unwrap_or_default();
    let mut usage = Usage::default();
    let mut cursor = view.scan(Table::System, KeyRange::prefix(UsageKey::all()), ScanDirection::Forward)?;
    while let Some((_, of_bucket)) = decode_row::<UsageKey>(&*cursor)? {
        add(&mut usage, &of_bucket);
        cursor.advance()?;
    }
    Ok(Counts {
        usage,
        buckets: totals.buckets,
        sessions: totals.sessions,
        releasing: totals.releasing,
        misplaced: totals.misplaced,
        stamp: view.row(&ClockKey)?.unwrap_or(Stamp::ZERO),
    })
}

/// What is in the bucket of the masters' backups; `None`: there is none.
pub fn backup_usage(view: &dyn MetaView) -> Result<Option<Usage>, QueryError> {
    let Ok(name) = BucketName::new(pieces::BUCKET) else { return Ok(None) };
    let Some(row) = view.row(&BucketKey(&name))?.filter(|row| row.tenant == TenantId::MASTERS) else { return Ok(None) };
    Ok(Some(view.row(&UsageKey(row.id))?.unwrap_or_default()))
}

/// The bytes of all inline bodies; too few before an upgrade is finished, and for a time after it.
pub fn inline_bytes(view: &dyn MetaView) -> Result<u64, QueryError> {
    Ok(view.row(&InlineTotalKey)?.unwrap_or_default().bytes)
}

fn add(usage: &mut Usage, more: &Usage) {
    usage.files += more.files;
    usage.bytes += more.bytes;
    usage.uploads += more.uploads;
    usage.pending_bytes += more.pending_bytes;
    usage.versions += more.versions;
    usage.version_bytes += more.version_bytes;
    usage.past_files += more.past_files;
    usage.past_bytes += more.past_bytes;
    usage.past_inline_bytes += more.past_inline_bytes;
}

/// What buckets hold: some by name, and all others together.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct BucketSizes {
    /// The buckets that hold most bytes, noncurrent versions and history included.
    pub largest: BTreeMap<BucketName, Usage>,
    /// All others; `None`: there are none.
    pub others: Option<Usage>,
}

/// The sizes of all buckets, the largest `named` individually. Scans two short rows of each bucket.
pub fn bucket_sizes(view: &dyn MetaView, named: usize) -> Result<BucketSizes, QueryError> {
    let held = |usage: &Usage| usage.bytes + usage.version_bytes + usage.past_bytes;
    let mut others: Option<Usage> = None;
    // Among buckets of equal size, prefer the oldest, so that the same ones are named each time.
    let mut largest: BTreeMap<(u64, Reverse<BucketId>), Usage> = BTreeMap::new();
    let mut cursor = view.scan(Table::System, KeyRange::prefix(UsageKey::all()), ScanDirection::Forward)?;
    while let Some((UsageKey(id), usage)) = decode_row::<UsageKey>(&*cursor)? {
        largest.insert((held(&usage), Reverse(id)), usage);
        if largest.len() > named
            && let Some((_, least)) = largest.pop_first()
        {
            add(others.get_or_insert_default(), &least);
        }
        cursor.advance()?;
    }
    let mut wanted: BTreeMap<BucketId, Usage> = largest.into_iter().map(|((_, id), usage)| (id.0, usage)).collect();
    let (all, mut largest) = (BucketKey::all(), BTreeMap::new());
    let mut cursor = view.scan(Table::System, KeyRange::prefix(all.clone()), ScanDirection::Forward)?;
    while !wanted.is_empty()
        && let Some((key, value)) = cursor.row()
    {
        let row = BucketRow::from_slice(value).map_err(|reason| StoreError::row(Table::System, key, reason))?;
        if let Some(usage) = wanted.remove(&row.id)
            && let Some(name) = std::str::from_utf8(&key[all.len()..]).ok().and_then(|name| BucketName::new(name).ok())
        {
            largest.insert(name, usage);
        }
        cursor.advance()?;
    }
    Ok(BucketSizes { largest, others })
}

/// Stamps that are held, the oldest first.
pub fn holds(view: &dyn MetaView) -> Result<Vec<Hold>, QueryError> {
    let mut holds = Vec::new();
    let mut cursor = view.scan(Table::System, KeyRange::prefix(HoldKey::all()), ScanDirection::Forward)?;
    while let Some((HoldKey(stamp), row)) = decode_row::<HoldKey>(&*cursor)? {
        holds.push(Hold { stamp, until: row.until, purpose: row.purpose });
        cursor.advance()?;
    }
    Ok(holds)
}

/// Nodes that left the ring because they were unresponsive.
pub fn left_silent(view: &dyn MetaView) -> Result<Vec<NodeId>, QueryError> {
    Ok(view.row(&SilentKey)?.unwrap_or_default())
}

/// Nodes that are being or have been replaced, each with its replacement.
pub fn replaced_nodes(view: &dyn MetaView) -> Result<Vec<(NodeId, NodeId)>, QueryError> {
    let mut replaced = Vec::new();
    let mut cursor = view.scan(Table::System, KeyRange::prefix(JoinTokenKey::all()), ScanDirection::Forward)?;
    while let Some((_, token)) = decode_row::<JoinTokenKey>(&*cursor)? {
        replaced.extend(token.replaces.zip(token.used_by));
        cursor.advance()?;
    }
    Ok(replaced)
}

/// Whether a `Release` command at `now` would find something to do.
pub fn release_due(view: &dyn MetaView, now: Stamp) -> Result<bool, QueryError> {
    let has_uncounted = view.row(&InlineTotalKey)?.unwrap_or_default().uncounted_from.is_some();
    if has_uncounted && view.row(&LevelKey)?.is_some_and(|level| level >= InlineTotal::LEVEL) {
        return Ok(true);
    }
    let from = view.row(&TotalsKey)?.unwrap_or_default().due_from;
    let range = KeyRange { start: DueKey::from(from), end: successor(&DueKey::all()) };
    let cursor = view.scan(Table::System, range, ScanDirection::Forward)?;
    Ok(decode_row::<DueKey>(&*cursor)?.is_some_and(|(key, _)| key.due <= now))
}
