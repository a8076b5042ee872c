//! Listings of versions: a merged walk over the current and the noncurrent rows.
//!
//! A page reads one row for each version or folded prefix that it shows, and one more; like a listing of files it never
//! loses or repeats a version that exists throughout, whatever is written between two pages.

use super::common_prefix::CommonPrefixes;
use super::names::{Names, Shown};
use super::walk::{self, FileWalk};
use super::{QueryError, bucket};
use crate::store::key::{BucketRow, CurrentRow, NoncurrentKey, NoncurrentRow, RowKey, decode_row};
use crate::store::{Cursor, KeyRange, MetaView, StoreError, VersionLookup, locate, noncurrent_key, successor};
use cairn_common::ids::{BucketId, Stamp};
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::Key;
use cairn_common::version::VersionId;
use cairn_common::wire::DecodeError;
use cairn_common::wire::master::{ListVersions, Version, VersionsPage};

/// A page of all versions: by key, the newest first, and folded prefixes among them.
pub fn versions(view: &dyn MetaView, request: &ListVersions, shown: Shown) -> Result<VersionsPage, QueryError> {
    let bucket = bucket::find(view, &request.bucket)?;
    let limit = request.limit.min(LIST_MAX_KEYS) as usize;
    let fold = CommonPrefixes::new(&request.prefix, request.delimiter.as_deref());
    let mut page = VersionsPage { versions: Vec::new(), prefixes: Vec::new(), next: None };
    if limit == 0 {
        return Ok(page);
    }
    let mut walk = VersionWalk::new(view, &bucket, Names::new(&request.prefix, shown), fold)?;
    if let Some(after) = &request.after
        && !go_on(view, &bucket, &mut walk, &fold, after)?
    {
        return Ok(page);
    }
    let mut last = None;
    while let Some(version) = walk.here()? {
        if page.versions.len() + page.prefixes.len() == limit {
            page.next = last;
            return Ok(page);
        }
        if let Some(folded) = fold.of(version.key.as_str()) {
            last = Some((folded.to_owned(), None));
            page.prefixes.push(folded.to_owned());
            if !walk.behind_prefix(folded)? {
                return Ok(page);
            }
        } else {
            last = Some((version.key.as_str().to_owned(), Some(version.id)));
            walk.advance(&version)?;
            page.versions.push(version);
        }
    }
    page.next = walk.current.ended_early().map(|key| (key.to_owned(), None));
    Ok(page)
}

/// Seeks past the end of the previous page. `false`: nothing follows.
fn go_on(
    view: &dyn MetaView,
    bucket: &BucketRow,
    walk: &mut VersionWalk<'_>,
    fold: &CommonPrefixes<'_>,
    (key, version): &(String, Option<VersionId>),
) -> Result<bool, StoreError> {
    let Some(version) = version else {
        return if fold.is_folded(key) {
            walk.behind_prefix(key)
        } else {
            walk.behind(key, Stamp::ZERO).map(|()| true)
        };
    };
    // A `null` version that was deleted since left no trace of its position: its key is then listed again.
    let stamp = match (version, locate(view, bucket, key, Some(*version))?) {
        (VersionId::At(stamp), _) => *stamp,
        (VersionId::Null, VersionLookup::File(found)) => found.row.stamp,
        (VersionId::Null, _) => noncurrent_key(view, bucket, key, *version)?.map_or(Stamp::MAX, |place| place.stamp),
    };
    walk.behind(key, stamp).map(|()| true)
}

/// A walk over the versions of a bucket.
struct VersionWalk<'a> {
    bucket: BucketId,
    current: Box<dyn FileWalk + 'a>,
    history: Box<dyn Cursor + 'a>,
    /// The key whose newest version was already passed.
    begun: Option<String>,
}

impl<'a> VersionWalk<'a> {
    fn new(
        view: &'a dyn MetaView,
        bucket: &BucketRow,
        names: Names<'_>,
        fold: CommonPrefixes<'a>,
    ) -> Result<VersionWalk<'a>, StoreError> {
        let mut current = walk::now(view, bucket, names, fold)?;
        current.start()?;
        let of = |key: &str| KeyRange::prefix(NoncurrentKey::of(bucket.id, key));
        let history = names.scan(view, NoncurrentKey::TABLE, of, |prefix| NoncurrentKey::prefix(bucket.id, prefix))?;
        Ok(VersionWalk { bucket: bucket.id, current, history, begun: None })
    }

    /// The version that comes next.
    fn here(&self) -> Result<Option<Version>, StoreError> {
        let (current, end) = (self.current.here()?, self.current.ended_early());
        let history = decode_row::<NoncurrentKey>(&*self.history)?;
        // Past the early end of the current walk, it is unknown what precedes the next noncurrent row.
        let history = history.filter(|(place, _)| end.is_none_or(|end| place.key.as_str() <= end));
        Ok(match (current, history) {
            (Some((key, row)), Some((place, _))) if key <= place.key => Some(self.of_current(key, &row)?),
            (Some((key, row)), None) => Some(self.of_current(key, &row)?),
            (_, Some((place, row))) => Some(self.of_history(place, row)?),
            (None, None) => None,
        })
    }

    fn of_current(&self, key: String, row: &CurrentRow) -> Result<Version, StoreError> {
        let file = Some((row.length, row.tags));
        Ok(Version { key: name(key)?, id: row.id(), stamp: row.stamp, latest: true, file })
    }

    fn of_history(&self, place: NoncurrentKey, row: NoncurrentRow) -> Result<Version, StoreError> {
        let latest = self.begun.as_deref() != Some(&place.key);
        let (id, stamp) = (place.id(&row), place.stamp);
        let file = row.file.map(|file| (file.length, file.tags));
        Ok(Version { key: name(place.key)?, id, stamp, latest, file })
    }

    /// Moves past the version at the cursor.
    fn advance(&mut self, version: &Version) -> Result<(), StoreError> {
        let key = version.key.as_str();
        let is_current = self.current.here()?.is_some_and(|(current, _)| current == key);
        if self.begun.as_deref() != Some(key) {
            self.begun = Some(key.to_owned());
        }
        if is_current { self.current.advance() } else { self.history.advance() }
    }

    /// Seeks past the version of `key` with this stamp.
    fn behind(&mut self, key: &str, stamp: Stamp) -> Result<(), StoreError> {
        let place = NoncurrentKey { bucket: self.bucket, key: key.to_owned(), stamp };
        self.history.seek(&[&place.encode()[..], &[0]].concat())?;
        self.current.seek(key)?;
        // An older one may have taken the place of those that were removed since, and was not shown yet.
        if self.current.here()?.is_some_and(|(current, row)| current == key && row.stamp >= stamp) {
            self.current.advance()?;
        }
        self.begun = (stamp < Stamp::MAX).then(|| key.to_owned());
        Ok(())
    }

    /// Seeks past all keys that start with `prefix`. `false`: nothing follows.
    fn behind_prefix(&mut self, prefix: &str) -> Result<bool, StoreError> {
        let Some(behind) = successor(&NoncurrentKey::prefix(self.bucket, prefix)) else { return Ok(false) };
        self.history.seek(&behind)?;
        self.current.behind_prefix(prefix)
    }
}

fn name(key: String) -> Result<Key, StoreError> {
    Key::new(key).map_err(|_| StoreError::row(NoncurrentKey::TABLE, &[], DecodeError::Malformed))
}
