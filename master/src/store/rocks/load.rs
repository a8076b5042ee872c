//! Fills a new database with the rows of a whole state.
//!
//! They come sorted, so they are written as table files of the last level, once. Through the memtables each would be sorted again, flushed,
//! and compacted.

use super::options::TABLE_FILE_BYTES;
use super::{RocksStore, failed};
use crate::store::{RowPage, StoreError, Table};
use rocksdb::{IngestExternalFileOptions, SstFileWriter};
use std::path::PathBuf;

/// Takes the pages of an [`export`](crate::store::export). All methods block on the disk. After an error, or if it is dropped before
/// [`Loader::finish`], the database has some of the rows and is of no use.
pub struct Loader<'a> {
    store: &'a RocksStore,
    file: Option<TableFile<'a>>,
    files_begun: u64,
}

/// One that has a row at least, and is not in the database yet.
struct TableFile<'a> {
    table: Table,
    path: PathBuf,
    writer: SstFileWriter<'a>,
}

impl RocksStore {
    /// For a store that nothing has written to or read from: what it keeps in memory does not follow these rows.
    pub fn loader(&self) -> Loader<'_> {
        Loader { store: self, file: None, files_begun: 0 }
    }
}

impl<'a> Loader<'a> {
    /// Adds rows, which must follow the earlier ones in the order of tables and keys.
    pub fn add(&mut self, page: &RowPage) -> Result<(), StoreError> {
        for (table, key, value) in page.rows() {
            self.writer_of(table)?.put(key, value).map_err(failed)?;
        }
        let is_full = self.file.as_ref().is_some_and(|file| file.writer.file_size() >= TABLE_FILE_BYTES);
        if is_full { self.ingest() } else { Ok(()) }
    }

    /// On return all rows can be read and are durable. The store's position is as it was.
    pub fn finish(mut self) -> Result<(), StoreError> {
        self.ingest()
    }

    fn writer_of(&mut self, table: Table) -> Result<&mut SstFileWriter<'a>, StoreError> {
        if self.file.as_ref().is_some_and(|file| file.table != table) {
            self.ingest()?;
        }
        let file = match &mut self.file {
            Some(file) => file,
            none => {
                // RocksDB takes a file by a hard link. Were its name used again, a failure to remove it would truncate the table.
                self.files_begun += 1;
                let path = self.store.db.path().join(format!("loading-{}", self.files_begun));
                let writer = SstFileWriter::create(&self.store.load_options[table as usize]);
                writer.open(&path).map_err(failed)?;
                none.insert(TableFile { table, path, writer })
            }
        };
        Ok(&mut file.writer)
    }

    fn ingest(&mut self) -> Result<(), StoreError> {
        let Some(TableFile { table, path, mut writer }) = self.file.take() else { return Ok(()) };
        writer.finish().map_err(failed)?;
        let mut options = IngestExternalFileOptions::default();
        options.set_move_files(true);
        self.store.db.ingest_external_file_cf_opts(self.store.family(table), &options, vec![path]).map_err(failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::{
        MemoryStore, MetaStore as _, MetaView as _, Position, RocksMemory, WriteBatch, export, fingerprint,
    };

    #[test]
    fn a_loaded_state_is_the_same_lies_on_the_last_level_and_takes_changes() {
        let (source, mut batch) = (MemoryStore::default(), WriteBatch::new());
        let mut noise = blake3::Hasher::new().finalize_xof();
        // More than one file holds.
        for row in 0..TABLE_FILE_BYTES / 8192 * 5 / 4 {
            let mut value = vec![0; 8192];
            noise.fill(&mut value);
            batch.put(Table::Inline, row.to_be_bytes(), value);
            batch.put(Table::Current, row.to_be_bytes(), "row");
        }
        batch.put(Table::Past, "only", "");
        source.write(&batch, &Position::default()).unwrap();

        let (folder, memory) = (tempfile::tempdir().unwrap(), RocksMemory::new(1 << 20, 1 << 20));
        let store = RocksStore::open(folder.path(), &memory).unwrap();
        let mut loader = store.loader();
        export(&source, 1 << 20, |page| loader.add(&page)).unwrap();
        loader.finish().unwrap();
        assert_eq!(Vec::from_iter(store.db.live_files().unwrap().iter().map(|file| file.level)), [6; 4]);
        let names = std::fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().file_name());
        assert_eq!(names.filter(|name| name.to_string_lossy().starts_with("loading")).count(), 0);
        drop(store);

        let store = RocksStore::open(folder.path(), &memory).unwrap();
        assert_eq!(fingerprint(&store).unwrap(), fingerprint(&source).unwrap());
        let mut batch = WriteBatch::new();
        batch.delete(Table::Past, "only");
        store.write(&batch, &Position::default()).unwrap();
        store.flush().unwrap();
        assert_eq!(store.get(Table::Past, b"only").unwrap(), None);
    }
}
