//! Files: their metadata, how to read them, and where they are stored.

use super::page::{self, ExtentPage, FlatManifestWalk, PageLimits};
use super::parts;
use super::replica_order::ReplicaLocator;
use super::{QueryError, bucket};
use crate::state::MembershipIndex;
use crate::store::key::{BodyLocation, CurrentRow, InlineKey, LostKey, ManifestKey, VersionAttributes};
use crate::store::{LocatedFile, MetaView, StoreError, locate};
use bytes::Bytes;
use cairn_common::chunk::ChunkAddress;
use cairn_common::file::{Condition, ConditionOutcome, FileInfo};
use cairn_common::ids::{Domain, ManifestId, NodeId};
use cairn_common::manifest::{Entry, Extent, ManifestHead};
use cairn_common::name::FilePath;
use cairn_common::version::{VersionSelector, Versioning};
use cairn_common::wire::coding::PlacedStripe;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{GetRange, PartsInRange, ReadOutcome};
use std::collections::BTreeSet;

/// An opened file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenedFile {
    /// The version.
    pub info: FileInfo,
    /// First byte of the range asked for, and one past its last. Equal for an empty file.
    pub range: (u64, u64),
    /// What is needed of its parts to read the range.
    pub parts: PartsInRange,
    /// The bytes of the range, or where they are.
    pub bytes: FileBytes,
}

/// Bytes of a version, or where they are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileBytes {
    /// The whole body, whatever the range.
    Inline {
        /// The bytes.
        bytes: Bytes,
        /// Their BLAKE3, for the reader to check.
        hash: [u8; 32],
    },
    /// Chunks.
    Chunks {
        /// Which manifest names them.
        manifest: ManifestId,
        /// Whose they are.
        domain: Domain,
        /// The manifest without its entries.
        head: ManifestHead,
        /// The first extents of the range.
        page: ExtentPage,
    },
    /// The range is outside the file.
    Unsatisfiable,
}

/// What is known about a version of a file.
pub fn stat(
    view: &dyn MetaView,
    path: &FilePath,
    which: impl Into<VersionSelector>,
    condition: &Condition,
) -> Result<ReadOutcome<FileInfo>, QueryError> {
    Ok(match find(view, path, which.into(), condition)? {
        ReadOutcome::Here((info, row)) => ReadOutcome::Here(FileInfo { damaged: is_damaged(view, &row)?, ..info }),
        ReadOutcome::NotModified(info) => ReadOutcome::NotModified(info),
    })
}

/// All that is stored with a version of a file; `None`: it does not exist.
pub fn attributes(
    view: &dyn MetaView,
    path: &FilePath,
    which: VersionSelector,
) -> Result<Option<VersionAttributes>, QueryError> {
    let found = bucket::find(view, &path.bucket)
        .and_then(|bucket| Ok(locate(view, &bucket, path.key.as_str(), which)?.file(path, which)?));
    match found {
        Ok(found) => Ok(Some(found.attributes)),
        Err(QueryError::Refused(_)) => Ok(None),
        Err(problem) => Err(problem),
    }
}

/// Chunks without a good replica. While there are any, [`stat`] scans whole manifests for them.
pub fn lost(view: &dyn MetaView) -> Result<Vec<ChunkAddress>, QueryError> {
    Ok(view.row(&LostKey)?.unwrap_or_default())
}

fn is_damaged(view: &dyn MetaView, row: &CurrentRow) -> Result<bool, QueryError> {
    let (lost, BodyLocation::Manifest(manifest)) = (lost(view)?, row.body) else { return Ok(false) };
    if lost.is_empty() {
        return Ok(false);
    }
    let mut flat = FlatManifestWalk::at(view, manifest, view.expect_row(&ManifestKey(manifest))?, 0)?;
    while let Some((_, entry)) = flat.next()? {
        if matches!(entry.extent, Extent::Chunk { address, .. } if lost.binary_search(&address).is_ok()) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A version of a file and the first of its bytes in a range, or where they are.
pub fn open(
    view: &dyn MetaView,
    members: &MembershipIndex,
    (path, which): (&FilePath, impl Into<VersionSelector>),
    condition: &Condition,
    wanted: GetRange,
    limits: PageLimits,
) -> Result<ReadOutcome<OpenedFile>, QueryError> {
    let (info, row) = match find(view, path, which.into(), condition)? {
        ReadOutcome::Here(found) => found,
        ReadOutcome::NotModified(info) => return Ok(ReadOutcome::NotModified(info)),
    };
    let Some((range, parts)) = parts::touched(view, &info, &row, wanted)? else {
        let (range, parts) = Default::default();
        return Ok(ReadOutcome::Here(OpenedFile { info, range, parts, bytes: FileBytes::Unsatisfiable }));
    };
    let bytes = read(view, members, &row, range, limits)?;
    Ok(ReadOutcome::Here(OpenedFile { info, range, parts, bytes }))
}

fn read(
    view: &dyn MetaView,
    members: &MembershipIndex,
    row: &CurrentRow,
    range: (u64, u64),
    limits: PageLimits,
) -> Result<FileBytes, StoreError> {
    match row.body {
        BodyLocation::Empty => Ok(FileBytes::Inline { bytes: Bytes::new(), hash: *blake3::hash(&[]).as_bytes() }),
        BodyLocation::Inline(id) => {
            let row = view.expect_row(&InlineKey(id))?;
            Ok(FileBytes::Inline { bytes: row.bytes, hash: row.hash })
        }
        BodyLocation::Manifest(manifest) => {
            let row = view.expect_row(&ManifestKey(manifest))?;
            let (domain, head) = (row.domain, row.head());
            let page = page::of_row(view, members, manifest, row, range, limits)?;
            Ok(FileBytes::Chunks { manifest, domain, head, page })
        }
    }
}

/// A version of a file, checked against a reader's condition.
pub(super) fn find(
    view: &dyn MetaView,
    path: &FilePath,
    which: VersionSelector,
    condition: &Condition,
) -> Result<ReadOutcome<(FileInfo, CurrentRow)>, QueryError> {
    let bucket = bucket::find(view, &path.bucket)?;
    let found = locate(view, &bucket, path.key.as_str(), which)?.file(path, which)?;
    let LocatedFile { row, attributes, .. } = found;
    let version = (bucket.versioning != Versioning::Off).then(|| row.id());
    let attributes = attributes.into_reply();
    let info = FileInfo { stamp: row.stamp, version, length: row.length, tags: row.tags, attributes, damaged: false };
    match condition.evaluate(Some(row.facts())) {
        ConditionOutcome::Holds => Ok(ReadOutcome::Here((info, row))),
        ConditionOutcome::NotModified => Ok(ReadOutcome::NotModified(Box::new(info))),
        ConditionOutcome::Failed => Err(Refusal::ConditionFailed { path: path.clone() }.into()),
    }
}

/// The expected locations of a file's chunks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileLocations {
    /// The version.
    pub info: FileInfo,
    /// The current target replica count of its chunks.
    pub replicas: u8,
    /// The manifest, if the bytes are in chunks.
    pub manifest: Option<ManifestId>,
    /// Extents from the requested offset.
    pub stretches: Vec<ExtentLocation>,
    /// Whether there are more.
    pub more: bool,
}

/// The expected locations of a chunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExtentLocation {
    /// Where in the file it starts, in bytes.
    pub offset: u64,
    /// What it is.
    pub entry: Entry,
    /// Its owners in the newest ring.
    pub owners: Vec<NodeId>,
    /// Nodes outside its owners that are known to have it.
    pub misplaced: Vec<NodeId>,
    /// Nodes that may have it, in the order in which to ask them.
    pub nodes: Vec<NodeId>,
    /// Its stripes, without tokens. If it has no replicas, their owners are the chunk's.
    pub stripes: Vec<PlacedStripe>,
}

/// The expected locations of a version's chunks, from the byte at `offset` on.
pub fn chunk_locations(
    view: &dyn MetaView,
    members: &MembershipIndex,
    (path, which): (&FilePath, VersionSelector),
    offset: u64,
    limits: PageLimits,
) -> Result<FileLocations, QueryError> {
    let (info, row) = match find(view, path, which, &Condition::default())? {
        ReadOutcome::Here(found) => found,
        ReadOutcome::NotModified(_) => unreachable!("nothing was asked that could come out so"),
    };
    let mut answer = FileLocations { info, replicas: 0, manifest: None, stretches: Vec::new(), more: false };
    let BodyLocation::Manifest(manifest) = row.body else {
        answer.replicas = members.replicas(bucket::find(view, &path.bucket)?.replicas);
        return Ok(answer);
    };
    let row = view.expect_row(&ManifestKey(manifest))?;
    (answer.manifest, answer.replicas) = (Some(manifest), members.replicas(row.replicas));
    let places = ReplicaLocator::new(view, members)?.within(limits.places);
    let mut flat = FlatManifestWalk::at(view, manifest, row, offset)?;
    let mut fragments = 0;
    while let Some((offset, entry)) = flat.next()? {
        fragments += answer
            .stretches
            .last()
            .iter()
            .flat_map(|last| &last.stripes)
            .map(|stripe| stripe.owners.len())
            .sum::<usize>();
        if answer.stretches.len() >= limits.entries || fragments >= super::page::PAGE_FRAGMENTS_MAX {
            answer.more = true;
            break;
        }
        answer.stretches.push(where_of(&places, offset, entry, answer.replicas, limits.nodes)?);
    }
    Ok(answer)
}

fn where_of(
    places: &ReplicaLocator<'_>,
    offset: u64,
    entry: Entry,
    replicas: u8,
    limit: usize,
) -> Result<ExtentLocation, StoreError> {
    let Extent::Chunk { address, .. } = entry.extent else {
        let none = Vec::new;
        return Ok(ExtentLocation {
            offset,
            entry,
            owners: none(),
            misplaced: none(),
            nodes: none(),
            stripes: Vec::new(),
        });
    };
    let slot = address.slot();
    let (nodes, stripes) = places.forms(address, (replicas, limit), false)?;
    let (owners, misplaced) = match stripes.first().filter(|_| nodes.is_empty()) {
        Some(stripe) => {
            (BTreeSet::from_iter(stripe.owners.iter().map(|(_, node)| *node)).into_iter().collect(), Vec::new())
        }
        None => (places.owners(slot, replicas), places.misplaced(slot, address)?),
    };
    Ok(ExtentLocation { offset, entry, owners, misplaced, nodes, stripes })
}
