//! Pending changes over a base: what the commands of one log entry see of each other.

use super::batch::{RowChange, SharedKey};
use super::key::KeyBytes;
use super::{Cursor, KeyRange, MetaView, ScanDirection, StoreError, Table, WriteBatch};
use bytes::Bytes;
use cairn_common::seam::FastMap;
use std::cell::RefCell;
use std::cmp::Ordering;
use std::ops::Bound;

/// A view of `base` as it will be with the changes made so far. Changes since the last [`Overlay::savepoint`] can be
/// rolled back, which is how a command that is refused half-way leaves nothing behind.
pub struct Overlay<'a> {
    base: &'a dyn MetaView,
    pending: WriteBatch,
    undo: Vec<(Table, SharedKey, Option<RowChange>)>,
    /// Rows of the base that were read, of tables where all commands read the same few: a bucket, a session, a window.
    known: [RefCell<FastMap<KeyBytes, Option<Bytes>>>; 2],
}

impl<'a> Overlay<'a> {
    /// No changes yet.
    pub fn new(base: &'a dyn MetaView) -> Overlay<'a> {
        Overlay { base, pending: WriteBatch::new(), undo: Vec::new(), known: Default::default() }
    }

    /// Sets a row.
    pub fn put(&mut self, table: Table, key: impl AsRef<[u8]>, value: impl Into<Bytes>) {
        self.change(table, key.as_ref().into(), Some(value.into()));
    }

    /// Removes a row, if it exists.
    pub fn delete(&mut self, table: Table, key: impl AsRef<[u8]>) {
        self.change(table, key.as_ref().into(), None);
    }

    fn change(&mut self, table: Table, key: SharedKey, change: RowChange) {
        let previous = self.pending.replace(table, key.clone(), change);
        self.undo.push((table, key, previous));
    }

    /// Changes made since the last [`Overlay::savepoint`].
    pub fn changed(&self) -> usize {
        self.undo.len()
    }

    /// Sets a savepoint: [`Overlay::rollback`] undoes what comes after it.
    pub fn savepoint(&mut self) {
        self.undo.clear();
    }

    /// Undoes all changes since the last [`Overlay::savepoint`].
    pub fn rollback(&mut self) {
        while let Some((table, key, previous)) = self.undo.pop() {
            self.pending.restore(table, key, previous);
        }
    }

    /// All changes.
    pub fn into_batch(self) -> WriteBatch {
        self.pending
    }
}

impl Overlay<'_> {
    /// A row of the base, which does not change while the overlay lives.
    fn remembered(
        &self,
        known: &RefCell<FastMap<KeyBytes, Option<Bytes>>>,
        table: Table,
        key: &[u8],
    ) -> Result<Option<Bytes>, StoreError> {
        if let Some(value) = known.borrow().get(key) {
            return Ok(value.clone());
        }
        let value = self.base.get(table, key)?;
        known.borrow_mut().insert(KeyBytes::from(key), value.clone());
        Ok(value)
    }
}

impl MetaView for Overlay<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        match self.pending.get(table, key) {
            Some(change) => Ok(change.clone()),
            None => match table {
                Table::System => self.remembered(&self.known[0], table, key),
                Table::Sessions => self.remembered(&self.known[1], table, key),
                _ => self.base.get(table, key),
            },
        }
    }

    fn scan(&self, table: Table, range: KeyRange, order: ScanDirection) -> Result<Box<dyn Cursor + '_>, StoreError> {
        let base = self.base.scan(table, range.clone(), order)?;
        let mut cursor = Merged { pending: &self.pending, table, range, order, base, head: None, on: On::End };
        cursor.head = cursor.first_pending(None);
        cursor.settle()?;
        Ok(Box::new(cursor))
    }
}

/// Which side the current row comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum On {
    Base,
    Pending,
    End,
}

/// A merged walk over base and changes.
struct Merged<'a> {
    pending: &'a WriteBatch,
    table: Table,
    range: KeyRange,
    order: ScanDirection,
    base: Box<dyn Cursor + 'a>,
    /// The next change in the walk.
    head: Option<(&'a SharedKey, &'a RowChange)>,
    on: On,
}

impl<'a> Merged<'a> {
    /// The first change of the walk at `from` or after it; `None`: of all.
    fn first_pending(&self, from: Option<Bound<&[u8]>>) -> Option<(&'a SharedKey, &'a RowChange)> {
        if self.range.is_empty() {
            return None;
        }
        let start = Bound::Included(self.range.start.as_slice());
        let end = self.range.end.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let in_range = |key: &[u8]| self.range.contains(key);
        match (self.order, from) {
            (ScanDirection::Forward, None) => self.pending.between(self.table, start, end).next(),
            (ScanDirection::Backward, None) => self.pending.between(self.table, start, end).next_back(),
            (ScanDirection::Forward, Some(from)) => {
                self.pending.between(self.table, from, Bound::Unbounded).next().filter(|(key, _)| in_range(key))
            }
            (ScanDirection::Backward, Some(from)) => {
                self.pending.between(self.table, Bound::Unbounded, from).next_back().filter(|(key, _)| in_range(key))
            }
        }
    }

    fn next_pending(&mut self) {
        if let Some((key, _)) = self.head {
            self.head = self.first_pending(Some(Bound::Excluded(key)));
        }
    }

    /// Compares the base's row with the next change in the walk: which comes first.
    fn compare(&self) -> Option<Ordering> {
        let order = match (self.base.row(), self.head) {
            (None, None) => return None,
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some((base, _)), Some((head, _))) if self.order == ScanDirection::Forward => base.cmp(&**head),
            (Some((base, _)), Some((head, _))) => base.cmp(&**head).reverse(),
        };
        Some(order)
    }

    /// Finds out where the current row is, passing over removed ones.
    fn settle(&mut self) -> Result<(), StoreError> {
        loop {
            let order = self.compare();
            let removed = self.head.is_some_and(|(_, change)| change.is_none());
            match order {
                None => self.on = On::End,
                Some(Ordering::Less) => self.on = On::Base,
                Some(Ordering::Equal) if removed => {
                    self.base.advance()?;
                    self.next_pending();
                    continue;
                }
                Some(Ordering::Greater) if removed => {
                    self.next_pending();
                    continue;
                }
                Some(Ordering::Equal | Ordering::Greater) => self.on = On::Pending,
            }
            return Ok(());
        }
    }
}

impl Cursor for Merged<'_> {
    fn row(&self) -> Option<(&[u8], &[u8])> {
        match self.on {
            On::End => None,
            On::Base => self.base.row(),
            On::Pending => self.head.and_then(|(key, change)| Some((key.as_ref(), change.as_deref()?))),
        }
    }

    fn advance(&mut self) -> Result<(), StoreError> {
        match self.on {
            On::End => return Ok(()),
            On::Base => self.base.advance()?,
            On::Pending => {
                if self.compare() == Some(Ordering::Equal) {
                    self.base.advance()?;
                }
                self.next_pending();
            }
        }
        self.settle()
    }

    fn seek(&mut self, key: &[u8]) -> Result<(), StoreError> {
        self.base.seek(key)?;
        // A place before the walk's start is its start.
        let before_start = match self.order {
            ScanDirection::Forward => key < self.range.start.as_slice(),
            ScanDirection::Backward => self.range.end.as_deref().is_some_and(|end| key >= end),
        };
        self.head = self.first_pending((!before_start).then_some(Bound::Included(key)));
        self.settle()
    }
}
