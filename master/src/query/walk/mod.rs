//! Walks over the files of a bucket, as they are or as they were, in the order of their keys.

mod forked;
mod now;
mod then;

use super::common_prefix::CommonPrefixes;
use super::names::Names;
use crate::store::key::{BucketRow, CurrentRow, ForkKey};
use crate::store::{MetaView, StoreError};
use cairn_common::ids::{BucketId, Stamp};
use forked::ForkFiles;
use now::CurrentFiles;
use then::FilesAsOf;

/// A walk over files of a bucket.
pub(super) trait FileWalk {
    /// Seeks to the first file. Call this or another seek method before anything else.
    fn start(&mut self) -> Result<(), StoreError>;

    /// The file that comes next.
    fn here(&self) -> Result<Option<(String, CurrentRow)>, StoreError>;

    /// Moves past it.
    fn advance(&mut self) -> Result<(), StoreError>;

    /// Seeks to this key, or to the first after it.
    fn seek(&mut self, key: &str) -> Result<(), StoreError>;

    /// Seeks past this key.
    fn behind(&mut self, key: &str) -> Result<(), StoreError> {
        // The smallest key that is larger.
        self.seek(&format!("{key}\0"))
    }

    /// Seeks past all keys that start with this. `false`: nothing follows.
    fn behind_prefix(&mut self, prefix: &str) -> Result<bool, StoreError>;

    /// The key to resume after, if the walk ended early because it had examined too many.
    fn ended_early(&self) -> Option<&str>;
}

/// The current files.
pub(super) fn now<'a>(
    view: &'a dyn MetaView,
    bucket: &BucketRow,
    names: Names<'_>,
    fold: CommonPrefixes<'a>,
) -> Result<Box<dyn FileWalk + 'a>, StoreError> {
    let own = Box::new(CurrentFiles::new(view, bucket.id, names)?);
    if bucket.forked { with_inherited(view, bucket.id, own, names, fold) } else { Ok(own) }
}

/// The files at a stamp, for which the history is known.
pub(super) fn then<'a>(
    view: &'a dyn MetaView,
    bucket: BucketId,
    names: Names<'_>,
    fold: CommonPrefixes<'a>,
    at: Stamp,
) -> Result<Box<dyn FileWalk + 'a>, StoreError> {
    with_inherited(view, bucket, Box::new(FilesAsOf::new(view, bucket, names, fold, at)?), names, fold)
}

/// Adds what a fork shows and does not have itself.
fn with_inherited<'a>(
    view: &'a dyn MetaView,
    bucket: BucketId,
    own: Box<dyn FileWalk + 'a>,
    names: Names<'_>,
    fold: CommonPrefixes<'a>,
) -> Result<Box<dyn FileWalk + 'a>, StoreError> {
    let Some(fork) = view.row(&ForkKey(bucket))? else { return Ok(own) };
    let behind = then(view, fork.of, names, fold, fork.at)?;
    Ok(Box::new(ForkFiles::new(view, bucket, fork, fold, own, behind)))
}
