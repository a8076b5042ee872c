//! Pages of a manifest, as readers want them: chunks in order, wherever they are named.

use super::QueryError;
use super::replica_order::ReplicaLocator;
use crate::state::MembershipIndex;
use crate::store::key::{ManifestKey, ManifestRow};
use crate::store::{EntryWalk, MetaView, StoreError};
use cairn_common::ids::{ManifestId, NodeId};
use cairn_common::manifest::{Entry, Extent};
use cairn_common::wire::coding::PlacedStripe;

/// Fragments after which a page ends, however few entries it has.
pub(super) const PAGE_FRAGMENTS_MAX: usize = 8192;

/// Size limits of a response.
#[derive(Clone, Copy, Debug)]
pub struct PageLimits {
    /// Extents of a file.
    pub entries: usize,
    /// Nodes named for each chunk. Without a limit it is a search, and retired forms are named too.
    pub nodes: usize,
    /// Places of a slot's list from which nodes are named that are not expected to have the chunk.
    pub places: usize,
}

/// An extent of a file: bytes of one chunk, or a hole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileExtent {
    /// Where in the file it starts, in bytes.
    pub offset: u64,
    /// What it is; never a range of another manifest.
    pub entry: Entry,
    /// Nodes that may have the chunk, in the order in which to ask them.
    pub nodes: Vec<NodeId>,
    /// Its stripes, without tokens.
    pub stripes: Vec<PlacedStripe>,
}

/// Consecutive extents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExtentPage {
    /// In order, without gaps; the first one has the byte that was asked for.
    pub stretches: Vec<FileExtent>,
    /// Whether more follow before the end that was asked for.
    pub more: bool,
}

/// The extents of a manifest that have bytes `offset..end`, up to the limits. For tickets: also of a manifest whose
/// file was removed, until it is released.
pub fn page(
    view: &dyn MetaView,
    members: &MembershipIndex,
    manifest: ManifestId,
    offset: u64,
    end: u64,
    limits: PageLimits,
) -> Result<ExtentPage, QueryError> {
    let row = view.row(&ManifestKey(manifest))?.ok_or(QueryError::Gone)?;
    Ok(of_row(view, members, manifest, row, (offset, end), limits)?)
}

/// The same, with the manifest's row at hand.
pub(super) fn of_row(
    view: &dyn MetaView,
    members: &MembershipIndex,
    manifest: ManifestId,
    row: ManifestRow,
    (offset, end): (u64, u64),
    limits: PageLimits,
) -> Result<ExtentPage, StoreError> {
    let replicas = members.replicas(row.replicas);
    let places = ReplicaLocator::new(view, members)?.within(limits.places);
    let mut flat = FlatManifestWalk::at(view, manifest, row, offset)?;
    let mut page = ExtentPage { stretches: Vec::new(), more: false };
    let mut fragments = 0;
    while let Some((offset, entry)) = flat.next()? {
        if offset >= end {
            break;
        }
        if page.stretches.len() >= limits.entries || fragments >= PAGE_FRAGMENTS_MAX {
            page.more = true;
            break;
        }
        let (nodes, stripes) = match &entry.extent {
            Extent::Chunk { address, .. } => {
                places.forms(*address, (replicas, limits.nodes), limits.nodes == usize::MAX)?
            }
            Extent::Range { .. } | Extent::Hole => Default::default(),
        };
        fragments += stripes.iter().map(|stripe| stripe.owners.len()).sum::<usize>();
        page.stretches.push(FileExtent { offset, entry, nodes, stripes });
    }
    Ok(page)
}

/// A walk over a manifest that descends into its ranges of other manifests.
pub(super) struct FlatManifestWalk<'a> {
    view: &'a dyn MetaView,
    outer: EntryWalk<'a>,
    inner: Option<RangeWalk<'a>>,
    /// Where the walk began: earlier entries of the first range are skipped.
    from: u64,
}

/// A walk within a range.
struct RangeWalk<'a> {
    walk: EntryWalk<'a>,
    /// Where the range starts in the file, and where in the manifest that it names.
    start: u64,
    offset: u64,
    length: u64,
}

impl<'a> FlatManifestWalk<'a> {
    pub(super) fn at(
        view: &'a dyn MetaView,
        manifest: ManifestId,
        row: ManifestRow,
        from: u64,
    ) -> Result<FlatManifestWalk<'a>, StoreError> {
        Ok(FlatManifestWalk { view, outer: EntryWalk::at(view, manifest, row, from)?, inner: None, from })
    }

    /// The next extent and where in the file it starts.
    pub(super) fn next(&mut self) -> Result<Option<(u64, Entry)>, StoreError> {
        loop {
            if let Some(inner) = &mut self.inner {
                match inner.next()? {
                    Some(stretch) => return Ok(Some(stretch)),
                    None => self.inner = None,
                }
            }
            let Some((start, entry)) = self.outer.next()? else { return Ok(None) };
            let Extent::Range { manifest, offset, .. } = entry.extent else { return Ok(Some((start, entry))) };
            let row = self.view.expect_row(&ManifestKey(manifest))?;
            let skipped = self.from.saturating_sub(start);
            let walk = EntryWalk::at(self.view, manifest, row, offset + skipped)?;
            self.inner = Some(RangeWalk { walk, start, offset, length: entry.length });
        }
    }
}

impl RangeWalk<'_> {
    fn next(&mut self) -> Result<Option<(u64, Entry)>, StoreError> {
        let Some((at, entry)) = self.walk.next()? else { return Ok(None) };
        let end = self.offset + self.length;
        if at >= end {
            return Ok(None);
        }
        // Only the first and the last entry can reach over the edges of the range.
        let skipped = self.offset.saturating_sub(at);
        let length = (at + entry.length).min(end) - (at + skipped);
        let extent = match entry.extent {
            Extent::Chunk { address, chunk_length, offset } => {
                let skipped = u32::try_from(skipped).unwrap_or(u32::MAX);
                Extent::Chunk { address, chunk_length, offset: offset.saturating_add(skipped) }
            }
            other => other,
        };
        let offset = self.start + (at + skipped - self.offset);
        Ok(Some((offset, Entry { extent, length, profile: entry.profile })))
    }
}
