//! Which files have certain chunks. No row leads from a chunk to its files, so this walks over all of them, a bounded stretch at a time.

use super::common_prefix::CommonPrefixes;
use super::names::{Names, Shown};
use super::page::FlatManifestWalk;
use super::{QueryError, bucket, walk};
use crate::state::MembershipIndex;
use crate::store::key::{
    BodyLocation, BucketKey, BucketRow, CurrentRow, ManifestKey, NoncurrentKey, PastKey, Record as _, RowKey,
    decode_row,
};
use crate::store::{KeyRange, MetaView, ScanDirection, StoreError, Table, successor};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{NodeId, Slot, Stamp, TenantId};
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::manifest::Extent;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::version::Versioning;
use cairn_common::wire::DecodeError;
use cairn_common::wire::damage::{DamageCursor, DamagedFile, FindDamage, KeptAs};
use std::collections::BTreeSet;
use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;

/// Buckets, rows and entries of manifests that a page reads.
const STEPS_MAX: usize = 20_000;

/// The chunks that may be lost.
#[derive(Clone, Debug, Default)]
pub struct Suspects {
    /// Those that nodes have reported.
    pub reported: BTreeSet<ChunkAddress>,
    /// Others.
    pub unreported: Unreported,
    /// Those of both that were found since.
    pub found: BTreeSet<ChunkAddress>,
}

/// Which chunks may be lost although no node has said so.
#[derive(Clone, Debug, Default)]
pub enum Unreported {
    /// No chunk.
    #[default]
    None,
    /// Those of the slots that one of these nodes owns: a lost chunk is missed by every owner of its replicas, and by some owner of a fragment.
    OwnedBy(BTreeSet<NodeId>, Arc<MembershipIndex>),
    /// Any chunk.
    All,
}

impl Unreported {
    fn covers(&self, slot: Slot) -> bool {
        match self {
            Unreported::None => false,
            Unreported::OwnedBy(nodes, members) => {
                let tables = members.coding.iter().flat_map(|coding| &coding.tables);
                let of_fragments = tables.flat_map(|table| table.owners(slot)).map(|(_, node)| node);
                let owners = members.owners(slot, members.membership.replicas);
                owners.into_iter().chain(of_fragments).any(|node| nodes.contains(&node))
            }
            Unreported::All => true,
        }
    }
}

impl Suspects {
    pub(super) fn contains(&self, address: &ChunkAddress) -> bool {
        (self.reported.contains(address) || self.unreported.covers(address.slot())) && !self.found.contains(address)
    }
}

/// Files with suspect chunks.
#[derive(Clone, Debug, Default)]
pub struct SuspectPage {
    /// Each with those chunks.
    pub files: Vec<(DamagedFile, Vec<ChunkAddress>)>,
    /// Where to continue; `None`: nothing follows.
    pub next: Option<DamageCursor>,
    /// Whether `next` is inside the last of the files.
    pub ends_inside: bool,
}

impl SuspectPage {
    /// The chunks of all its files.
    pub fn chunks(&self) -> BTreeSet<ChunkAddress> {
        self.files.iter().flat_map(|(_, chunks)| chunks).copied().collect()
    }
}

/// A page of the files that have suspect chunks, of which it names `chunks_max` (not 0) at most.
/// The masters' backups are none of them: they are checked by reading them back.
pub fn suspect_files(
    view: &dyn MetaView,
    request: &FindDamage,
    shown: Shown,
    suspects: &Suspects,
    chunks_max: usize,
) -> Result<SuspectPage, QueryError> {
    let files_max = request.limit.clamp(1, LIST_MAX_KEYS) as usize;
    let from = request.from.as_ref();
    let mut search =
        Search { view, suspects, from, files_max, chunks_max, steps: 0, chunks: 0, page: SuspectPage::default() };
    let end = match &request.within {
        Some((name, prefix)) => {
            let row = bucket::find(view, name)?;
            search.current(&Place { name, row: &row, kept: KeptAs::Current }, Names::new(prefix, shown))?
        }
        None => search.all_buckets()?,
    };
    Ok(SuspectPage { next: end.break_value(), ..search.page })
}

/// A page is full, and the next one begins there.
type Step = Result<ControlFlow<DamageCursor>, StoreError>;

/// One kind of versions of one bucket.
struct Place<'a> {
    name: &'a BucketName,
    row: &'a BucketRow,
    kept: KeptAs,
}

impl Place<'_> {
    fn cursor(&self, key: &str, stamp: Stamp, offset: u64) -> DamageCursor {
        DamageCursor { bucket: self.name.clone(), kept: self.kept, key: key.to_owned(), stamp, offset }
    }
}

struct Search<'a> {
    view: &'a dyn MetaView,
    suspects: &'a Suspects,
    from: Option<&'a DamageCursor>,
    files_max: usize,
    chunks_max: usize,
    steps: usize,
    chunks: usize,
    page: SuspectPage,
}

impl<'a> Search<'a> {
    fn all_buckets(&mut self) -> Step {
        let all = BucketKey::all();
        let start = self.from.map_or_else(|| all.clone(), |from| BucketKey(&from.bucket).encode().into_vec());
        let mut buckets =
            self.view.scan(Table::System, KeyRange { start, end: successor(&all) }, ScanDirection::Forward)?;
        while let Some((key, value)) = buckets.row() {
            let malformed = |reason| StoreError::row(Table::System, key, reason);
            let name = std::str::from_utf8(&key[all.len()..]).ok().and_then(|name| BucketName::new(name).ok());
            let name = &name.ok_or_else(|| malformed(DecodeError::Malformed))?;
            let row = &BucketRow::from_slice(value).map_err(malformed)?;
            for kept in [KeptAs::Current, KeptAs::Noncurrent, KeptAs::History] {
                let is_done = self.from.is_some_and(|from| from.bucket == *name && from.kept > kept);
                if is_done || row.tenant == TenantId::MASTERS {
                    continue;
                }
                if let Break(next) = self.place(&Place { name, row, kept })? {
                    return Ok(Break(next));
                }
            }
            buckets.advance()?;
        }
        Ok(Continue(()))
    }

    fn place(&mut self, place: &Place<'_>) -> Step {
        if self.is_full() {
            return Ok(Break(place.cursor("", Stamp::ZERO, 0)));
        }
        self.steps += 1;
        match place.kept {
            KeptAs::Current => self.current(place, Names::from("")),
            KeptAs::Noncurrent => self.noncurrent(place),
            KeptAs::History => self.history(place),
        }
    }

    /// The cursor of the request, if it is in `place`.
    fn resumed(&self, place: &Place<'_>) -> Option<&'a DamageCursor> {
        self.from.filter(|from| from.bucket == *place.name && from.kept == place.kept)
    }

    fn is_full(&self) -> bool {
        self.steps >= STEPS_MAX || self.chunks >= self.chunks_max || self.page.files.len() >= self.files_max
    }

    fn current(&mut self, place: &Place<'_>, names: Names<'_>) -> Step {
        let mut files = walk::now(self.view, place.row, names, CommonPrefixes::new("", None))?;
        match self.resumed(place).filter(|from| names.hold(&from.key)) {
            Some(from) => files.seek(&from.key)?,
            None => files.start()?,
        }
        while let Some((key, row)) = files.here()? {
            if let Break(next) = self.version(place, (&key, row.stamp), Some(row))? {
                return Ok(Break(next));
            }
            files.advance()?;
        }
        Ok(files.ended_early().map_or(Continue(()), |key| Break(place.cursor(&format!("{key}\0"), Stamp::ZERO, 0))))
    }

    fn noncurrent(&mut self, place: &Place<'_>) -> Step {
        let bucket = place.row.id;
        let mut range = KeyRange::prefix(NoncurrentKey::prefix(bucket, ""));
        if let Some(from) = self.resumed(place) {
            range.start = NoncurrentKey { bucket, key: from.key.clone(), stamp: from.stamp }.encode().into_vec();
        }
        let mut rows = self.view.scan(NoncurrentKey::TABLE, range, ScanDirection::Forward)?;
        while let Some((NoncurrentKey { key, stamp, .. }, row)) = decode_row(&*rows)? {
            let file = row.file.map(|file| file.as_current(stamp, row.versioned));
            if let Break(next) = self.version(place, (&key, stamp), file)? {
                return Ok(Break(next));
            }
            rows.advance()?;
        }
        Ok(Continue(()))
    }

    fn history(&mut self, place: &Place<'_>) -> Step {
        let bucket = place.row.id;
        let mut range = KeyRange::prefix(PastKey::prefix(bucket, ""));
        if let Some(from) = self.resumed(place) {
            range.start = PastKey { bucket, key: from.key.clone(), until: from.stamp }.encode().into_vec();
        }
        let mut rows = self.view.scan(PastKey::TABLE, range, ScanDirection::Forward)?;
        while let Some((PastKey { key, until, .. }, row)) = decode_row(&*rows)? {
            if let Break(next) = self.version(place, (&key, until), Some(row.as_current()))? {
                return Ok(Break(next));
            }
            rows.advance()?;
        }
        Ok(Continue(()))
    }

    /// Looks at the row with this key and stamp. `row`: its version; `None`: it is a delete marker.
    fn version(&mut self, place: &Place<'_>, (key, stamp): (&str, Stamp), row: Option<CurrentRow>) -> Step {
        let resumed = self.resumed(place).filter(|from| from.key == key && from.stamp == stamp);
        let offset = resumed.map_or(0, |from| from.offset);
        if self.is_full() {
            return Ok(Break(place.cursor(key, stamp, offset)));
        }
        self.steps += 1;
        let Some(row) = row.filter(|row| offset < row.length) else { return Ok(Continue(())) };
        let (chunks, rest) = self.suspect_chunks(&row, offset)?;
        if !chunks.is_empty() {
            let path = FilePath::new(place.name.as_str(), key)
                .map_err(|_| StoreError::row(Table::Current, key.as_bytes(), DecodeError::Malformed))?;
            let version = (place.row.versioning != Versioning::Off).then(|| row.id());
            let file = DamagedFile {
                path,
                kept: place.kept,
                version,
                stamp: row.stamp,
                length: row.length,
                unavailable: false,
            };
            self.page.files.push((file, chunks));
            self.page.ends_inside = rest.is_some();
        }
        Ok(rest.map_or(Continue(()), |offset| Break(place.cursor(key, stamp, offset))))
    }

    /// Those of a version from `offset` on, and the offset that this page does not reach.
    fn suspect_chunks(
        &mut self,
        row: &CurrentRow,
        offset: u64,
    ) -> Result<(Vec<ChunkAddress>, Option<u64>), StoreError> {
        let mut chunks = Vec::new();
        let BodyLocation::Manifest(manifest) = row.body else { return Ok((chunks, None)) };
        let mut entries =
            FlatManifestWalk::at(self.view, manifest, self.view.expect_row(&ManifestKey(manifest))?, offset)?;
        while let Some((start, entry)) = entries.next()? {
            if start > offset && self.is_full() {
                return Ok((chunks, Some(start)));
            }
            self.steps += 1;
            if let Extent::Chunk { address, .. } = entry.extent
                && self.suspects.contains(&address)
            {
                chunks.push(address);
                self.chunks += 1;
            }
        }
        Ok((chunks, None))
    }
}
