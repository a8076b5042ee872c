//! The files of a fork: its own, merged with those that it inherits from its source bucket.

use super::FileWalk;
use crate::query::common_prefix::CommonPrefixes;
use crate::store::key::{CurrentRow, ForkOwnKey, ForkRow};
use crate::store::{MetaView, StoreError};
use cairn_common::ids::BucketId;
use cairn_common::limits::LIST_AT_LOOKS_MAX;

/// A walk over both. No key is in both: copied-up keys are skipped in the source bucket.
pub(super) struct ForkFiles<'a> {
    view: &'a dyn MetaView,
    bucket: BucketId,
    fork: ForkRow,
    fold: CommonPrefixes<'a>,
    own: Box<dyn FileWalk + 'a>,
    behind: Box<dyn FileWalk + 'a>,
    looks: usize,
    /// The last key that was passed over, if there the walk ended early.
    ended: Option<String>,
}

impl<'a> ForkFiles<'a> {
    pub(super) fn new(
        view: &'a dyn MetaView,
        bucket: BucketId,
        fork: ForkRow,
        fold: CommonPrefixes<'a>,
        own: Box<dyn FileWalk + 'a>,
        behind: Box<dyn FileWalk + 'a>,
    ) -> ForkFiles<'a> {
        ForkFiles { view, bucket, fork, fold, own, behind, looks: 0, ended: None }
    }

    /// Skips keys that were copied up.
    fn pass_over(&mut self) -> Result<(), StoreError> {
        while let Some((key, _)) = self.behind.here()? {
            let own = ForkOwnKey { bucket: self.bucket, key };
            if self.view.row(&own)?.is_none() {
                break;
            }
            self.looks += 1;
            // Resuming after a key that looks like a folded prefix would skip all keys in that prefix.
            if self.looks >= LIST_AT_LOOKS_MAX && !self.fold.is_folded(&own.key) {
                self.ended = Some(own.key);
                break;
            }
            self.behind.advance()?;
        }
        Ok(())
    }

    /// The file that comes next, and whether it is the fork's own.
    fn next(&self) -> Result<Option<(String, CurrentRow, bool)>, StoreError> {
        let own = self.own.here()?;
        let behind = if self.ended.is_some() { None } else { self.behind.here()? };
        let next = match (own, behind) {
            (Some((key, row)), Some((other, _))) if key < other => Some((key, row, true)),
            (_, Some((key, row))) => Some((key, self.fork.shows_row(row), false)),
            (own, None) => own.map(|(key, row)| (key, row, true)),
        };
        // Past the early end of either walk, the next key is unknown.
        let end = self.ended_early();
        Ok(next.filter(|(key, _, _)| end.is_none_or(|end| key.as_str() <= end)))
    }
}

impl FileWalk for ForkFiles<'_> {
    fn start(&mut self) -> Result<(), StoreError> {
        self.own.start()?;
        self.behind.start()?;
        self.pass_over()
    }

    fn here(&self) -> Result<Option<(String, CurrentRow)>, StoreError> {
        Ok(self.next()?.map(|(key, row, _)| (key, row)))
    }

    fn advance(&mut self) -> Result<(), StoreError> {
        match self.next()? {
            Some((_, _, true)) => self.own.advance(),
            Some((_, _, false)) => {
                self.behind.advance()?;
                self.pass_over()
            }
            None => Ok(()),
        }
    }

    fn seek(&mut self, key: &str) -> Result<(), StoreError> {
        self.own.seek(key)?;
        self.behind.seek(key)?;
        self.pass_over()
    }

    fn behind_prefix(&mut self, prefix: &str) -> Result<bool, StoreError> {
        let more = self.own.behind_prefix(prefix)? & self.behind.behind_prefix(prefix)?;
        self.pass_over()?;
        Ok(more)
    }

    fn ended_early(&self) -> Option<&str> {
        let ends = [self.ended.as_deref(), self.own.ended_early(), self.behind.ended_early()];
        ends.into_iter().flatten().min()
    }
}
