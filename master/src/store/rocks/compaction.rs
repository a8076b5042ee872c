//! The space that compactions need.
//!
//! A compaction writes its output before it deletes its input, so removed rows free space only where there is some. RocksDB begins one
//! whatever is free, and leaves nothing for the log. So a table is compacted only while its largest compaction fits. Small tables go on
//! meanwhile: every flush adds files to them.

use super::options::BOTTOMMOST_DELAY;
use super::{RocksStore, failed};
use crate::store::{StoreError, Table};
use rocksdb::properties::{CUR_SIZE_ALL_MEM_TABLES, LIVE_SST_FILES_SIZE};
use std::sync::atomic::Ordering;

/// Bytes that one compaction writes at most, as far as is allowed for: RocksDB picks no more than 25 files of 32 MiB, and runs one at a time.
pub const COMPACTION_MAX_BYTES: u64 = 1 << 30;

impl RocksStore {
    /// Bytes that the largest compaction may write.
    pub fn compaction_bytes(&self) -> Result<u64, StoreError> {
        Table::ALL.into_iter().try_fold(0, |most, table| Ok(most.max(self.compaction_bytes_of(table)?)))
    }

    /// From now on, compactions begin only in tables where they write at most `room_bytes`. One that runs goes on. Blocks on the disk.
    pub fn limit_compactions(&self, room_bytes: u64) -> Result<(), StoreError> {
        for table in Table::ALL {
            let pause = self.compaction_bytes_of(table)? > room_bytes;
            // It holds even if RocksDB finds no space to write its file of options, which Cairn never reads.
            if self.is_compaction_paused[table as usize].swap(pause, Ordering::Relaxed) != pause {
                let option = [("disable_auto_compactions", if pause { "true" } else { "false" })];
                self.db.set_options_cf(self.family(table), &option).map_err(failed)?;
            }
        }
        Ok(())
    }

    /// While space is short, removed rows that a snapshot has kept are dropped when it is released. Otherwise they may stay until their
    /// table changes again, which it does not on a full disk. Blocks on the disk.
    pub fn set_short_of_space(&self, is_short: bool) -> Result<(), StoreError> {
        if self.is_short_of_space.swap(is_short, Ordering::Relaxed) == is_short {
            return Ok(());
        }
        let option = [if is_short { (BOTTOMMOST_DELAY.0, "0") } else { BOTTOMMOST_DELAY }];
        // For every table, even if the file of options cannot be written.
        let results = Table::ALL.map(|table| self.db.set_options_cf(self.family(table), &option));
        results.into_iter().try_for_each(|result| result.map_err(failed))
    }

    /// Bytes of all tables: about what a copy takes.
    pub fn stored_bytes(&self) -> Result<u64, StoreError> {
        Table::ALL.into_iter().map(|table| self.stored_bytes_of(table)).sum()
    }

    fn compaction_bytes_of(&self, table: Table) -> Result<u64, StoreError> {
        Ok(self.stored_bytes_of(table)?.min(COMPACTION_MAX_BYTES))
    }

    /// With the rows that are yet to be flushed.
    fn stored_bytes_of(&self, table: Table) -> Result<u64, StoreError> {
        let bytes = |name| self.db.property_int_value_cf(self.family(table), name).map_err(failed);
        let (flushed, unflushed) = (bytes(LIVE_SST_FILES_SIZE)?, bytes(CUR_SIZE_ALL_MEM_TABLES)?);
        Ok(flushed.unwrap_or(0) + unflushed.unwrap_or(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::{MetaStore as _, Position, RocksMemory, WriteBatch};
    use rocksdb::WaitForCompactOptions;

    #[test]
    fn a_table_is_compacted_only_while_that_fits() {
        const ROWS: u64 = 2048;
        let folder = tempfile::tempdir().unwrap();
        let kept = crate::store::StoreFolder::kept(folder.path());
        let store = RocksStore::open_in(kept, &RocksMemory::new(1 << 20, 64 << 20), true).unwrap();
        let (mut puts, mut deletes) = (WriteBatch::new(), WriteBatch::new());
        for (table, value_bytes) in [(Table::Inline, 4096), (Table::Current, 8)] {
            for row in 0..ROWS {
                puts.put(table, row.to_be_bytes(), vec![1; value_bytes]);
                deletes.delete(table, row.to_be_bytes());
            }
        }
        for batch in [puts, deletes] {
            store.write(&batch, &Position::default()).unwrap();
            store.flush().unwrap();
        }
        let has_files = || {
            store.db.wait_for_compact(&WaitForCompactOptions::default()).unwrap();
            let bytes = |table| store.db.property_int_value_cf(store.family(table), LIVE_SST_FILES_SIZE).unwrap();
            [Table::Inline, Table::Current].map(|table| bytes(table) > Some(0))
        };
        let needed = store.compaction_bytes().unwrap();
        assert!(needed >= ROWS * 4096, "{needed}");
        assert_eq!(has_files(), [true, true]);
        store.limit_compactions(needed - 1).unwrap();
        assert_eq!(has_files(), [true, false]);
        store.limit_compactions(needed).unwrap();
        assert_eq!(has_files(), [false, false]);
    }

    #[test]
    fn a_read_does_not_have_a_new_file_written_again() {
        let folder = tempfile::tempdir().unwrap();
        let store = RocksStore::open(folder.path(), &RocksMemory::new(1 << 20, 64 << 20)).unwrap();
        let put = |key: &str| {
            let mut batch = WriteBatch::new();
            batch.put(Table::Inline, key, "body");
            store.write(&batch, &Position::default()).unwrap();
        };
        let files = || {
            store.db.wait_for_compact(&WaitForCompactOptions::default()).unwrap();
            let inline = store.db.live_files().unwrap().into_iter().filter(|file| file.column_family_name == "inline");
            Vec::from_iter(inline.map(|file| file.name))
        };
        put("first");
        store.flush().unwrap();
        let flushed = files();
        assert_eq!(flushed.len(), 1);
        put("second");
        drop(store.snapshot().unwrap());
        assert_eq!(files(), flushed);
    }

    #[test]
    fn removed_rows_that_a_snapshot_has_kept_go_when_space_is_short() {
        let folder = tempfile::tempdir().unwrap();
        let store = RocksStore::open(folder.path(), &RocksMemory::new(1 << 20, 64 << 20)).unwrap();
        let (mut put, mut delete) = (WriteBatch::new(), WriteBatch::new());
        put.put(Table::Inline, "key", "body");
        delete.delete(Table::Inline, "key");
        store.write(&put, &Position::default()).unwrap();
        let backup = store.snapshot().unwrap();
        store.write(&delete, &Position::default()).unwrap();
        store.flush().unwrap();
        drop(backup);
        let has_files_after_a_request = || {
            store.write(&WriteBatch::new(), &Position::default()).unwrap();
            drop(store.snapshot().unwrap());
            store.db.wait_for_compact(&WaitForCompactOptions::default()).unwrap();
            store.db.property_int_value_cf(store.family(Table::Inline), LIVE_SST_FILES_SIZE).unwrap() > Some(0)
        };
        assert!(has_files_after_a_request());
        store.set_short_of_space(true).unwrap();
        assert!(!has_files_after_a_request());
    }
}
