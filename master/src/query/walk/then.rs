//! The files at a stamp: a merged walk over the history and the current rows.

use super::FileWalk;
use super::now::CurrentFiles;
use crate::query::common_prefix::CommonPrefixes;
use crate::query::names::Names;
use crate::store::key::{CurrentRow, PastKey, RowKey, decode_row};
use crate::store::{Cursor, KeyRange, MetaView, StoreError, ends_after, successor};
use cairn_common::ids::{BucketId, Stamp};
use cairn_common::limits::LIST_AT_LOOKS_MAX;

/// A walk over the versions current at a stamp. Its cursors are already past the file in `here`.
pub(super) struct FilesAsOf<'a> {
    bucket: BucketId,
    at: Stamp,
    fold: CommonPrefixes<'a>,
    current: CurrentFiles<'a>,
    past: Box<dyn Cursor + 'a>,
    here: Option<(String, CurrentRow)>,
    looks: usize,
    /// The last key that was looked at, if there the walk ended early.
    ended: Option<String>,
}

impl<'a> FilesAsOf<'a> {
    pub(super) fn new(
        view: &'a dyn MetaView,
        bucket: BucketId,
        names: Names<'_>,
        fold: CommonPrefixes<'a>,
        at: Stamp,
    ) -> Result<FilesAsOf<'a>, StoreError> {
        let of = |key: &str| KeyRange::prefix(PastKey::of(bucket, key));
        let past = names.scan(view, PastKey::TABLE, of, |prefix| PastKey::prefix(bucket, prefix))?;
        let current = CurrentFiles::new(view, bucket, names)?;
        Ok(FilesAsOf { bucket, at, fold, current, past, here: None, looks: 0, ended: None })
    }

    /// The next key and its version at the stamp; moves past that key.
    fn next_key(&mut self) -> Result<Option<(String, Option<CurrentRow>)>, StoreError> {
        let current = self.current.here()?;
        let past = decode_row::<PastKey>(&*self.past)?.map(|(place, _)| place.key);
        let is_past = match (&current, &past) {
            (None, None) => return Ok(None),
            (Some((current, _)), Some(past)) => past <= current,
            (current, _) => current.is_none(),
        };
        let seen_now = |row: CurrentRow| Some(row).filter(|row| row.since() <= self.at);
        match (current, past) {
            (current, Some(key)) if is_past => {
                self.past.seek(&ends_after(self.bucket, &key, self.at))?;
                let interval = decode_row::<PastKey>(&*self.past)?.filter(|(place, _)| place.key == key);
                let here = current.filter(|(name, _)| *name == key).map(|(_, row)| row);
                if here.is_some() {
                    self.current.advance()?;
                }
                let seen = match interval {
                    Some((_, past)) => (past.since <= self.at).then(|| past.as_current()),
                    None => here.and_then(seen_now),
                };
                if let Some(behind) = successor(&PastKey::of(self.bucket, &key)) {
                    self.past.seek(&behind)?;
                }
                Ok(Some((key, seen)))
            }
            (Some((key, row)), _) => {
                let seen = seen_now(row);
                self.current.advance()?;
                Ok(Some((key, seen)))
            }
            (None, _) => Ok(None),
        }
    }
}

impl FileWalk for FilesAsOf<'_> {
    fn start(&mut self) -> Result<(), StoreError> {
        self.advance()
    }

    fn here(&self) -> Result<Option<(String, CurrentRow)>, StoreError> {
        Ok(self.here.clone())
    }

    fn advance(&mut self) -> Result<(), StoreError> {
        self.here = None;
        while let Some((key, seen)) = self.next_key()? {
            self.looks += 1;
            if let Some(row) = seen {
                self.here = Some((key, row));
                break;
            }
            // Resuming after a key that looks like a folded prefix would skip all keys in that prefix.
            if self.looks >= LIST_AT_LOOKS_MAX && !self.fold.is_folded(&key) {
                self.ended = Some(key);
                break;
            }
        }
        Ok(())
    }

    fn seek(&mut self, key: &str) -> Result<(), StoreError> {
        self.current.seek(key)?;
        self.past.seek(&PastKey::of(self.bucket, key))?;
        self.advance()
    }

    fn behind_prefix(&mut self, prefix: &str) -> Result<bool, StoreError> {
        let Some(behind) = successor(&PastKey::prefix(self.bucket, prefix)) else { return Ok(false) };
        self.past.seek(&behind)?;
        Ok(self.current.behind_prefix(prefix)? && self.advance().map(|()| true)?)
    }

    fn ended_early(&self) -> Option<&str> {
        self.ended.as_deref()
    }
}
