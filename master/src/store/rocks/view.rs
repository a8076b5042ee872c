//! Reading from RocksDB: snapshots and cursors.

use super::row_cache::CacheVersion;
use super::{RocksStore, failed, value};
use crate::store::{Cursor, KeyRange, MetaSnapshot, MetaView, Position, ScanDirection, StoreError, Table};
use bytes::Bytes;
use rocksdb::{DB, DBRawIteratorWithThreadMode, ReadOptions, Snapshot};

type RawIterator<'a> = DBRawIteratorWithThreadMode<'a, DB>;

/// The rows at one point in time.
pub(super) struct RocksSnapshot<'a> {
    store: &'a RocksStore,
    /// Reads at the snapshot, which must outlive it: fields are dropped in their order.
    read: ReadOptions,
    snapshot: Snapshot<'a>,
    settings_edition: CacheVersion,
    files_edition: CacheVersion,
}

impl<'a> RocksSnapshot<'a> {
    pub(super) fn new(store: &'a RocksStore) -> RocksSnapshot<'a> {
        let (settings_edition, (files_edition, snapshot)) = store.settled.at(|| store.files.at(|| store.db.snapshot()));
        let mut read = ReadOptions::default();
        read.set_snapshot(&snapshot);
        RocksSnapshot { store, read, snapshot, settings_edition, files_edition }
    }
}

impl MetaView for RocksSnapshot<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let RocksStore { db, settled, files, .. } = self.store;
        let stored = || value(db, table, key, &self.read);
        settled.get(|| self.settings_edition, (table, key), || files.get(|| self.files_edition, (table, key), stored))
    }

    fn scan(&self, table: Table, range: KeyRange, order: ScanDirection) -> Result<Box<dyn Cursor + '_>, StoreError> {
        scan(table, range, order, |read| self.snapshot.raw_iterator_cf_opt(self.store.family(table), read))
    }
}

impl MetaSnapshot for RocksSnapshot<'_> {
    fn position(&self) -> Result<Position, StoreError> {
        self.store.position_by(&self.read)
    }
}

/// A cursor over `range` of `table`, on the iterator that `open` makes.
pub(super) fn scan<'a>(
    table: Table,
    range: KeyRange,
    order: ScanDirection,
    open: impl FnOnce(ReadOptions) -> RawIterator<'a>,
) -> Result<Box<dyn Cursor + 'a>, StoreError> {
    if range.is_empty() {
        return Ok(Box::new(Nothing));
    }
    let mut read = ReadOptions::default();
    // A walk over a whole table would evict all that requests need. Upkeep walks over all references, a slot at a time.
    read.fill_cache(range != KeyRange::default() && table != Table::References);
    // The bounds keep RocksDB from walking over removed rows beyond the range.
    read.set_iterate_lower_bound(range.start);
    if let Some(end) = range.end {
        read.set_iterate_upper_bound(end);
    }
    let mut iterator = open(read);
    match order {
        ScanDirection::Forward => iterator.seek_to_first(),
        ScanDirection::Backward => iterator.seek_to_last(),
    }
    iterator.status().map_err(failed)?;
    Ok(Box::new(RocksCursor { iterator, order }))
}

struct RocksCursor<'a> {
    iterator: RawIterator<'a>,
    order: ScanDirection,
}

impl Cursor for RocksCursor<'_> {
    fn row(&self) -> Option<(&[u8], &[u8])> {
        self.iterator.item()
    }

    fn advance(&mut self) -> Result<(), StoreError> {
        if !self.iterator.valid() {
            return Ok(());
        }
        match self.order {
            ScanDirection::Forward => self.iterator.next(),
            ScanDirection::Backward => self.iterator.prev(),
        }
        self.settle()
    }

    fn seek(&mut self, key: &[u8]) -> Result<(), StoreError> {
        match self.order {
            ScanDirection::Forward => self.iterator.seek(key),
            ScanDirection::Backward => self.iterator.seek_for_prev(key),
        }
        self.settle()
    }
}

impl RocksCursor<'_> {
    /// An iterator that stopped at damage looks like one at its end; only its status differs.
    fn settle(&self) -> Result<(), StoreError> {
        if self.iterator.valid() { Ok(()) } else { self.iterator.status().map_err(failed) }
    }
}

/// A walk over an empty range, which RocksDB would not take.
struct Nothing;

impl Cursor for Nothing {
    fn row(&self) -> Option<(&[u8], &[u8])> {
        None
    }

    fn advance(&mut self) -> Result<(), StoreError> {
        Ok(())
    }

    fn seek(&mut self, _key: &[u8]) -> Result<(), StoreError> {
        Ok(())
    }
}
