//! Rows in RocksDB.
//!
//! There is no write-ahead log: the Raft log is one already, and a second would double what every commit writes. So a
//! batch is durable only when the memtables that hold it are flushed. All tables are flushed together (`atomic_flush`),
//! and each batch carries its [`Position`] in the same write, so what a crash leaves is the state at one position,
//! never a mixture; [`MetaStore::flushed`] reads that position from the files alone.

mod checkpoint;
mod compaction;
mod folder;
mod load;
mod options;
mod row_cache;
mod sums_cache;
mod view;

pub use checkpoint::{Checkpoint, CheckpointWriter, FilePage};
pub use compaction::COMPACTION_MAX_BYTES;
pub use folder::StoreFolder;
pub use load::Loader;
pub use options::RocksMemory;

use super::{
    Cursor, KeyRange, MetaSnapshot, MetaStore, MetaView, Position, ScanDirection, SlotSums, StoreError, Table,
    WriteBatch,
};
use bytes::Bytes;
use cairn_common::ids::Slot;
use cairn_common::seam::seeded_bug;
use cairn_common::wire;
use rocksdb::{
    ColumnFamily, ColumnFamilyDescriptor, DB, DEFAULT_COLUMN_FAMILY_NAME, ErrorKind, FlushOptions, Options,
    ReadOptions, ReadTier, WriteOptions,
};
use row_cache::RowCache;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use sums_cache::SumsCache;
use view::RocksSnapshot;

/// The row of the default family that holds the position. Not part of the state: no view shows it.
const POSITION: &[u8] = b"position";

/// What a row takes in a batch of RocksDB beside its key and its value, at most.
const ROW_HEAD_BYTES: usize = 12;

/// Rows in a RocksDB database.
pub struct RocksStore {
    db: DB,
    /// For the files of a [`Loader`].
    load_options: [Options; Table::COUNT],
    unlogged: WriteOptions,
    read: ReadOptions,
    settled: RowCache,
    /// For snapshots alone. The state machine reads a file's rows in order to change them.
    files: RowCache,
    sums: SumsCache,
    is_compaction_paused: [AtomicBool; Table::COUNT],
    is_short_of_space: AtomicBool,
    /// After `db`, which is closed first.
    folder: StoreFolder,
}

impl std::fmt::Debug for RocksStore {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RocksStore").field("path", &self.db.path()).finish_non_exhaustive()
    }
}

impl RocksStore {
    /// Opens the database at `path`, or makes it. Its memory comes out of `memory`. Blocks on the disk.
    pub fn open(path: &Path, memory: &RocksMemory) -> Result<RocksStore, StoreError> {
        RocksStore::open_in(StoreFolder::kept(path), memory, false)
    }

    /// The same in a directory that may be temporary. `is_compaction_paused` is for a disk that may lack the space for compactions: none
    /// begins before [`RocksStore::limit_compactions`] allows it.
    pub fn open_in(
        folder: StoreFolder,
        memory: &RocksMemory,
        is_compaction_paused: bool,
    ) -> Result<RocksStore, StoreError> {
        let families = Table::ALL.map(|table| {
            let mut options = options::table(table, memory);
            options.set_disable_auto_compactions(is_compaction_paused);
            ColumnFamilyDescriptor::new(table.name(), options)
        });
        let db = DB::open_cf_descriptors(&options::database(memory), folder.path(), families).map_err(failed)?;
        let mut unlogged = WriteOptions::default();
        unlogged.disable_wal(true);
        Ok(RocksStore {
            db,
            load_options: Table::ALL.map(|table| options::table_without_removals(table, memory)),
            unlogged,
            read: ReadOptions::default(),
            settled: RowCache::of_settings(),
            files: RowCache::of_files(memory.file_rows_bytes),
            sums: SumsCache::default(),
            is_compaction_paused: Table::ALL.map(|_| AtomicBool::new(is_compaction_paused)),
            is_short_of_space: AtomicBool::new(false),
            folder,
        })
    }

    /// Its directory.
    pub fn folder(&self) -> &StoreFolder {
        &self.folder
    }

    fn family(&self, table: Table) -> &ColumnFamily {
        family(&self.db, table)
    }

    /// Writes `rows`, which are those of `batch`, and has the caches forget them.
    fn write_rows(&self, batch: &WriteBatch, rows: rocksdb::WriteBatch) -> Result<(), StoreError> {
        let write = || self.db.write_opt(rows, &self.unlogged).map_err(failed);
        self.settled.change(batch, || self.files.change(batch, write))
    }

    fn position_by(&self, read: &ReadOptions) -> Result<Position, StoreError> {
        position(self.db.get_pinned_opt(POSITION, read).map_err(failed)?.as_deref())
    }
}

fn family(db: &DB, table: Table) -> &ColumnFamily {
    db.cf_handle(table.name()).expect("every table's family is opened with the database")
}

/// The value of a row.
fn value(db: &DB, table: Table, key: &[u8], read: &ReadOptions) -> Result<Option<Bytes>, StoreError> {
    let value = db.get_pinned_cf_opt(family(db, table), key, read).map_err(failed)?;
    Ok(value.map(|value| Bytes::copy_from_slice(&value)))
}

/// Decodes the position row; a store without one is new.
fn position(row: Option<&[u8]>) -> Result<Position, StoreError> {
    let Some(row) = row else { return Ok(Position::default()) };
    wire::decode(row).map_err(|reason| StoreError::Damaged(format!("position: {reason}")))
}

/// Maps a RocksDB error to a store error.
fn failed(error: rocksdb::Error) -> StoreError {
    match error.kind() {
        ErrorKind::Corruption => StoreError::Damaged(error.into_string()),
        _ => StoreError::Failed(error.into_string()),
    }
}

impl MetaView for RocksStore {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.settled.get(|| self.settled.now(), (table, key), || value(&self.db, table, key, &self.read))
    }

    fn scan(&self, table: Table, range: KeyRange, order: ScanDirection) -> Result<Box<dyn Cursor + '_>, StoreError> {
        view::scan(table, range, order, |read| self.db.raw_iterator_cf_opt(self.family(table), read))
    }

    fn slot_sums(&self, slot: Slot) -> Result<SlotSums, StoreError> {
        self.sums.get(self, slot)
    }
}

impl MetaStore for RocksStore {
    fn write(&self, batch: &WriteBatch, position: &Position) -> Result<(), StoreError> {
        let families = Table::ALL.map(|table| self.family(table));
        let bytes = batch.row_bytes() + batch.len() * ROW_HEAD_BYTES + 2 * size_of::<Position>();
        let mut rows = rocksdb::WriteBatch::with_capacity_bytes(bytes);
        for (table, key, value) in batch.changes() {
            let family = families[table as usize];
            match value {
                Some(value) => rows.put_cf(family, key, value),
                None => rows.delete_cf(family, key),
            }
        }
        if seeded_bug("position-outside-batch") {
            self.write_rows(batch, rows)?;
            return self.db.put_opt(POSITION, wire::encode(position), &self.unlogged).map_err(failed);
        }
        rows.put(POSITION, wire::encode(position));
        self.sums.change(self, batch, || self.write_rows(batch, rows))
    }

    fn applied(&self) -> Result<Position, StoreError> {
        self.position_by(&self.read)
    }

    fn flushed(&self) -> Result<Position, StoreError> {
        let mut on_disk = ReadOptions::default();
        on_disk.set_read_tier(ReadTier::Persisted);
        self.position_by(&on_disk)
    }

    fn flush(&self) -> Result<(), StoreError> {
        // Even with atomic flush, RocksDB flushes together only what it is told to: all tables, and the position.
        let position = self.db.cf_handle(DEFAULT_COLUMN_FAMILY_NAME).expect("RocksDB always has its default family");
        let families: Vec<&ColumnFamily> =
            Table::ALL.into_iter().map(|table| self.family(table)).chain([position]).collect();
        self.db.flush_cfs_opt(&families, &FlushOptions::default()).map_err(failed)
    }

    fn snapshot(&self) -> Result<Box<dyn MetaSnapshot + '_>, StoreError> {
        Ok(Box::new(RocksSnapshot::new(self)))
    }
}

#[cfg(test)]
mod tests;
