//! Looks up a version among the current rows, the noncurrent rows, the history, or a fork's source bucket. Used by both
//! commands and queries.

use super::key::{
    AttributesKey, BucketRow, CurrentKey, CurrentRow, ForkKey, ForkOwnKey, ForkRow, HorizonKey, NoncurrentKey,
    NullVersionKey, PastKey, RowKey, SnapshotKey, VersionAttributes, decode_row,
};
use super::{KeyRange, MetaView, ScanDirection, StoreError, successor};
use cairn_common::ids::{BucketId, Stamp};
use cairn_common::name::FilePath;
use cairn_common::version::{Lock, VersionId, VersionSelector, Versioning};
use cairn_common::wire::command::Refusal;

/// The result of looking up a version id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VersionLookup {
    /// A version with bytes.
    File(Box<LocatedFile>),
    /// A delete marker. For the current version: the newest is one.
    DeleteMarker(VersionId),
    /// Nothing.
    NotFound,
    /// It existed, and its history is no longer kept.
    Expired,
}

impl VersionLookup {
    /// The version with bytes that was asked for as `which` of `path`, or why there is none.
    pub fn file(self, path: &FilePath, which: VersionSelector) -> Result<LocatedFile, Refusal> {
        match (self, which) {
            (VersionLookup::File(found), _) => Ok(*found),
            (VersionLookup::Expired, _) => Err(Refusal::TooLongAgo(path.bucket.clone())),
            (VersionLookup::NotFound, VersionSelector::Version(version)) => {
                Err(Refusal::NoSuchVersion { path: path.clone(), version })
            }
            (VersionLookup::NotFound, _) => Err(Refusal::NoSuchFile(path.clone())),
            (VersionLookup::DeleteMarker(_), VersionSelector::Version(version)) => {
                Err(Refusal::RemovalMark { path: path.clone(), version })
            }
            (VersionLookup::DeleteMarker(mark), _) => Err(Refusal::FileRemoved { path: path.clone(), mark }),
        }
    }
}

/// A version with bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocatedFile {
    /// What it is.
    pub row: CurrentRow,
    /// Its attributes.
    pub attributes: VersionAttributes,
    /// Whether it is the current version.
    pub current: bool,
}

/// Looks up the selected version of a key.
pub fn locate(
    view: &dyn MetaView,
    bucket: &BucketRow,
    key: &str,
    which: impl Into<VersionSelector>,
) -> Result<VersionLookup, StoreError> {
    let (place, which) = (CurrentKey { bucket: bucket.id, key }, which.into());
    if bucket.forked
        && let Some(found) = inherited(view, bucket.id, key)?
    {
        return Ok(match which {
            VersionSelector::AsOf(at) if !is_known(view, bucket, at)? => VersionLookup::Expired,
            VersionSelector::Version(version) if version != found.row.id() => VersionLookup::NotFound,
            _ => VersionLookup::File(Box::new(found)),
        });
    }
    match (which, view.row(&place)?) {
        (VersionSelector::AsOf(at), current) => as_of(view, bucket, place, current, at),
        (VersionSelector::Current, Some(row)) => located_current(view, place, row),
        (VersionSelector::Version(wanted), Some(row)) if wanted == row.id() => located_current(view, place, row),
        (VersionSelector::Current, None) => newest(view, bucket, key),
        (VersionSelector::Version(version), _) => kept(view, bucket, key, version),
    }
}

fn located_current(view: &dyn MetaView, place: CurrentKey<'_>, row: CurrentRow) -> Result<VersionLookup, StoreError> {
    Ok(VersionLookup::File(Box::new(of_current(view, place, row)?)))
}

fn of_current(view: &dyn MetaView, place: CurrentKey<'_>, row: CurrentRow) -> Result<LocatedFile, StoreError> {
    let attributes =
        if row.attributes { view.expect_row(&AttributesKey(place))? } else { VersionAttributes::default() };
    Ok(LocatedFile { row, attributes, current: true })
}

/// A noncurrent version.
fn kept(view: &dyn MetaView, bucket: &BucketRow, key: &str, version: VersionId) -> Result<VersionLookup, StoreError> {
    let Some(place) = noncurrent_key(view, bucket, key, version)? else { return Ok(VersionLookup::NotFound) };
    let stamp = place.stamp;
    match view.row(&place)? {
        Some(row) if place.id(&row) == version => Ok(match row.file {
            None => VersionLookup::DeleteMarker(version),
            Some(file) => VersionLookup::File(Box::new(LocatedFile {
                row: file.as_current(stamp, row.versioned),
                attributes: file.attributes,
                current: false,
            })),
        }),
        _ => Ok(VersionLookup::NotFound),
    }
}

/// What a reader saw of a key at a stamp.
fn as_of(
    view: &dyn MetaView,
    bucket: &BucketRow,
    place: CurrentKey<'_>,
    current: Option<CurrentRow>,
    at: Stamp,
) -> Result<VersionLookup, StoreError> {
    if !is_known(view, bucket, at)? {
        return Ok(VersionLookup::Expired);
    }
    Ok(seen(view, place, current, at)?.map_or(VersionLookup::NotFound, |found| VersionLookup::File(Box::new(found))))
}

/// The same where it is known.
fn seen(
    view: &dyn MetaView,
    place: CurrentKey<'_>,
    current: Option<CurrentRow>,
    at: Stamp,
) -> Result<Option<LocatedFile>, StoreError> {
    let range = KeyRange {
        start: ends_after(place.bucket, place.key, at),
        end: successor(&PastKey::of(place.bucket, place.key)),
    };
    let past = decode_row::<PastKey>(&*view.scan(PastKey::TABLE, range, ScanDirection::Forward)?)?;
    match (past, current) {
        (Some((_, past)), _) if past.since <= at => {
            Ok(Some(LocatedFile { row: past.as_current(), attributes: past.file.attributes, current: false }))
        }
        (None, Some(row)) if row.since() <= at => Ok(Some(of_current(view, place, row)?)),
        _ => Ok(None),
    }
}

/// The version that a fork inherits from its source bucket for a key without own rows. `None`: the key has own rows,
/// the source had no such file, or the bucket is not a fork.
pub fn inherited(view: &dyn MetaView, bucket: BucketId, key: &str) -> Result<Option<LocatedFile>, StoreError> {
    let Some(fork) = view.row(&ForkKey(bucket))? else { return Ok(None) };
    if view.row(&ForkOwnKey { bucket, key: key.to_owned() })?.is_some() {
        return Ok(None);
    }
    Ok(read_through_fork(view, &fork, key)?.map(|found| fork.shows(found)))
}

/// The version of a key in a fork's source bucket, ignoring the fork's own rows.
pub fn read_through_fork(view: &dyn MetaView, fork: &ForkRow, key: &str) -> Result<Option<LocatedFile>, StoreError> {
    if let Some(deeper) = inherited(view, fork.of, key)? {
        return Ok(Some(deeper));
    }
    let place = CurrentKey { bucket: fork.of, key };
    seen(view, place, view.row(&place)?, fork.at)
}

impl ForkRow {
    /// A file as the fork has it: without a version's id and a lock, and seen since the fork was made.
    fn shows(&self, found: LocatedFile) -> LocatedFile {
        let attributes = found.attributes.with_lock(Lock::default());
        let (has_any, row) = (!attributes.is_empty(), self.shows_row(found.row));
        let row = CurrentRow { attributes: has_any, standard: has_any && row.standard, ..row };
        LocatedFile { row, attributes, current: true }
    }

    /// The same of its row, for listings: whether there are attributes may differ.
    pub fn shows_row(&self, row: CurrentRow) -> CurrentRow {
        CurrentRow { versioned: false, again: Some(self.made), ..row }
    }
}

/// Where the intervals of a key begin that end after a stamp.
pub fn ends_after(bucket: BucketId, key: &str, at: Stamp) -> Vec<u8> {
    let until = Stamp(at.0.saturating_add(1));
    PastKey { bucket, key: key.to_owned(), until }.encode().into_vec()
}

/// Whether it is known what was in a bucket at a stamp.
pub fn is_known(view: &dyn MetaView, bucket: &BucketRow, at: Stamp) -> Result<bool, StoreError> {
    if bucket.past.all && at >= view.expect_row(&HorizonKey(bucket.id))?.exact_from {
        return Ok(true);
    }
    Ok(bucket.past.snapshot.is_some() && view.row(&SnapshotKey { bucket: bucket.id, stamp: at })?.is_some())
}

/// The delete marker of a key without a current version, if there is one.
fn newest(view: &dyn MetaView, bucket: &BucketRow, key: &str) -> Result<VersionLookup, StoreError> {
    if bucket.versioning == Versioning::Off {
        return Ok(VersionLookup::NotFound);
    }
    let of_key = KeyRange::prefix(NoncurrentKey::of(bucket.id, key));
    let newest = decode_row::<NoncurrentKey>(&*view.scan(NoncurrentKey::TABLE, of_key, ScanDirection::Forward)?)?;
    Ok(newest.map_or(VersionLookup::NotFound, |(place, row)| VersionLookup::DeleteMarker(place.id(&row))))
}

/// The key of a noncurrent version.
pub fn noncurrent_key(
    view: &dyn MetaView,
    bucket: &BucketRow,
    key: &str,
    version: VersionId,
) -> Result<Option<NoncurrentKey>, StoreError> {
    let (bucket, key) = (bucket.id, key.to_owned());
    let stamp = match version {
        VersionId::At(stamp) => Some(stamp),
        VersionId::Null => view.row(&NullVersionKey { bucket, key: key.clone() })?,
    };
    Ok(stamp.map(|stamp| NoncurrentKey { bucket, key, stamp }))
}
