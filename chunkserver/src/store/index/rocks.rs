//! The index in RocksDB.
//!
//! One column family and no write-ahead log: RocksDB flushes whole memtables in the order in which they were filled, so what a
//! crash leaves is a prefix of the batches. Memory is bounded for the whole process by the cache and the write-buffer manager
//! that are passed in.

use super::super::pack::{PackNumber, Position};
use super::row::{address_of_chunk_key, bad_key, chunk_key, number_of_pack_key, pack_key, parts_of_bad_key, slot_key};
use super::{ChunkIndex, ChunkRow, IndexBatch, IndexError, Indexes, PackRow, QuarantinedRow, ScanStart};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{Slot, VolumeId};
use cairn_common::limits::INDEX_MEMTABLE_BYTES;
use cairn_common::seam::share_of_open_files;
use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, DB, DBCompressionType, Direction, Env, ErrorKind, FlushOptions,
    IteratorMode, LogLevel, Options, ReadOptions, WriteBatch, WriteBufferManager, WriteOptions,
};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

/// Key of the row that says whose index it is.
const OWNER: &[u8] = b"m";
/// Files that RocksDB keeps open, if the process may have many.
const OPEN_FILES_MAX: usize = 64;
/// Part of a memtable that is a filter: ten bits for a row of 128 bytes.
const MEMTABLE_FILTER_RATIO: f64 = 0.01;

/// An open index.
pub struct RocksIndex {
    db: DB,
}

impl From<rocksdb::Error> for IndexError {
    fn from(error: rocksdb::Error) -> IndexError {
        IndexError(error.into_string())
    }
}

/// Opens indexes that share one block cache and one budget of write buffers.
pub struct RocksIndexes {
    cache: Cache,
    buffers: WriteBufferManager,
}

impl RocksIndexes {
    /// Indexes within the memory of these two, which other databases of the process may share.
    pub fn new(cache: Cache, buffers: WriteBufferManager) -> RocksIndexes {
        RocksIndexes { cache, buffers }
    }

    /// Indexes with a memory of their own: `cache_bytes` for blocks and `buffer_bytes` for unwritten rows.
    pub fn with_memory(cache_bytes: usize, buffer_bytes: usize) -> RocksIndexes {
        let buffers = WriteBufferManager::new_write_buffer_manager(buffer_bytes, false);
        RocksIndexes::new(Cache::new_lru_cache(cache_bytes), buffers)
    }

    fn options(&self) -> Options {
        let mut table = BlockBasedOptions::default();
        table.set_block_cache(&self.cache);
        table.set_cache_index_and_filter_blocks(true);
        table.set_pin_l0_filter_and_index_blocks_in_cache(true);
        // Most lookups are for chunks that do not exist.
        table.set_bloom_filter(10.0, false);
        // In pieces of a block, so that a lookup reads little when the cache cannot hold those of all files.
        table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
        table.set_partition_filters(true);
        let mut options = Options::default();
        options.create_if_missing(true);
        options.set_block_based_table_factory(&table);
        options.set_write_buffer_manager(&self.buffers);
        options.set_write_buffer_size(INDEX_MEMTABLE_BYTES);
        // A new fragment looks for all others of its stripe, on every disk.
        options.set_memtable_whole_key_filtering(true);
        options.set_memtable_prefix_bloom_ratio(MEMTABLE_FILTER_RATIO);
        // Addresses are hashes: nothing to compress.
        options.set_compression_type(DBCompressionType::None);
        options.set_max_open_files(share_of_open_files(32, OPEN_FILES_MAX) as i32);
        // It would allocate 4 MiB each for a log that stays empty and for its manifest: a lot on a small disk.
        options.set_max_total_wal_size(64 << 10);
        options.set_manifest_preallocation_size(64 << 10);
        options.set_log_level(LogLevel::Warn);
        options.set_keep_log_file_num(2);
        options.set_max_log_file_size(1 << 20);
        options.set_stats_dump_period_sec(0);
        options.set_stats_persist_period_sec(0);
        options
    }

    fn open_owned(&self, folder: &Path, volume: VolumeId) -> Result<RocksIndex, OpenError> {
        let index = RocksIndex { db: DB::open(&self.options(), folder)? };
        let owner = volume.0.to_be_bytes();
        let found = index.db.get(OWNER)?;
        match found.as_deref() {
            Some(found) if *found == owner => {}
            Some(_) => return Err(OpenError::BeyondRepair("it belongs to another volume".to_owned())),
            None => {
                let mut batch = WriteBatch::default();
                batch.put(OWNER, owner);
                index.db.write_opt(batch, &without_log())?;
            }
        }
        Ok(index)
    }
}

/// RocksDB has one thread that flushes and one that compacts for all databases of a process, the master's state among them. A disk that
/// hangs would keep them. Each database uses one of either at a time, so each index brings two more.
fn add_background_threads() -> Result<(), IndexError> {
    static DATABASES: Mutex<i32> = Mutex::new(1);
    let (mut databases, mut env) = (DATABASES.lock().unwrap_or_else(PoisonError::into_inner), Env::new()?);
    *databases += 1;
    env.set_high_priority_background_threads(*databases);
    env.set_low_priority_background_threads(*databases);
    Ok(())
}

impl Indexes for RocksIndexes {
    fn open(&self, folder: &Path, volume: VolumeId) -> Result<Arc<dyn ChunkIndex>, IndexError> {
        add_background_threads()?;
        match self.open_owned(folder, volume) {
            Ok(index) => Ok(Arc::new(index)),
            Err(OpenError::BeyondRepair(reason)) => {
                tracing::warn!(folder = %folder.display(), reason, "the index is made anew from the packs");
                DB::destroy(&self.options(), folder)?;
                Ok(Arc::new(self.open_owned(folder, volume)?))
            }
            Err(OpenError::Now(error)) => Err(error),
        }
    }

    fn open_read_only(&self, folder: &Path, volume: VolumeId) -> Result<Arc<dyn ChunkIndex>, IndexError> {
        let mut options = self.options();
        options.create_if_missing(false);
        let db = DB::open_for_read_only(&options, folder, false)?;
        if db.get(OWNER)?.is_some_and(|owner| owner != volume.0.to_be_bytes()) {
            return Err(IndexError("it belongs to another volume".to_owned()));
        }
        Ok(Arc::new(RocksIndex { db }))
    }
}

/// An index that cannot be opened.
enum OpenError {
    /// Its files are damaged, missing, or another volume's.
    BeyondRepair(String),
    /// The disk is full or failing; the index may be all right.
    Now(IndexError),
}

impl From<rocksdb::Error> for OpenError {
    fn from(error: rocksdb::Error) -> OpenError {
        let damaged = match error.kind() {
            ErrorKind::Corruption | ErrorKind::InvalidArgument | ErrorKind::NotFound => true,
            // RocksDB's errors of input and output say what was wrong in words only.
            ErrorKind::IOError => error.as_ref().contains("No such file"),
            _ => false,
        };
        if damaged { OpenError::BeyondRepair(error.into_string()) } else { OpenError::Now(error.into()) }
    }
}

impl From<OpenError> for IndexError {
    fn from(error: OpenError) -> IndexError {
        match error {
            OpenError::BeyondRepair(reason) => IndexError(reason),
            OpenError::Now(error) => error,
        }
    }
}

fn without_log() -> WriteOptions {
    let mut options = WriteOptions::default();
    options.disable_wal(true);
    options
}

/// The first key that does not start with `prefix`.
fn behind(prefix: &[u8]) -> Vec<u8> {
    let mut end = prefix.to_vec();
    while let Some(last) = end.pop() {
        if last < u8::MAX {
            end.push(last + 1);
            break;
        }
    }
    end
}

fn decode_bad(key: &[u8], value: &[u8]) -> Result<(ChunkAddress, Position, QuarantinedRow), IndexError> {
    let (address, position) = parts_of_bad_key(key)?;
    Ok((address, position, QuarantinedRow::decode(value)?))
}

impl RocksIndex {
    /// Rows from `start` (included or not) to before `end`, decoded.
    fn rows<T>(
        &self,
        (start, included): (&[u8], bool),
        end: Vec<u8>,
        limit: usize,
        decode: impl Fn(&[u8], &[u8]) -> Result<T, IndexError>,
    ) -> Result<Vec<T>, IndexError> {
        let mut options = ReadOptions::default();
        options.set_iterate_upper_bound(end);
        let rows = self.db.iterator_opt(IteratorMode::From(start, Direction::Forward), options);
        let mut found = Vec::new();
        for row in rows {
            let (key, value) = row?;
            if !included && key[..] == *start {
                continue;
            }
            if found.len() == limit {
                break;
            }
            found.push(decode(&key, &value)?);
        }
        Ok(found)
    }
}

impl ChunkIndex for RocksIndex {
    fn get(&self, address: &ChunkAddress) -> Result<Option<ChunkRow>, IndexError> {
        let value = self.db.get_pinned(chunk_key(address.slot(), address))?;
        value.map(|value| ChunkRow::decode(&value)).transpose()
    }

    fn write(&self, batch: &IndexBatch) -> Result<(), IndexError> {
        let mut writes = WriteBatch::default();
        let mut set = |key: Vec<u8>, value: Option<Vec<u8>>| match value {
            Some(value) => writes.put(key, value),
            None => writes.delete(key),
        };
        for (address, row) in &batch.rows {
            set(chunk_key(address.slot(), address), row.map(|row| row.encode()));
        }
        for (number, row) in &batch.packs {
            set(pack_key(*number), row.map(|row| row.encode()));
        }
        for (address, position, row) in &batch.bad {
            set(bad_key(address, Some(*position)), row.map(|row| row.encode()));
        }
        Ok(self.db.write_opt(writes, &without_log())?)
    }

    fn scan(&self, after: ScanStart, last: Slot, limit: usize) -> Result<Vec<(ChunkAddress, ChunkRow)>, IndexError> {
        let (start, included) = match after {
            ScanStart::SlotStart(slot) => (slot_key(slot), true),
            ScanStart::Chunk(slot, address) => (chunk_key(slot, &address), false),
        };
        self.rows((&start, included), behind(&slot_key(last)), limit, |key, value| {
            Ok((address_of_chunk_key(key)?, ChunkRow::decode(value)?))
        })
    }

    fn packs(&self) -> Result<Vec<(PackNumber, PackRow)>, IndexError> {
        self.rows((b"p", true), behind(b"p"), usize::MAX, |key, value| {
            Ok((number_of_pack_key(key)?, PackRow::decode(value)?))
        })
    }

    fn bad(&self, address: Option<&ChunkAddress>) -> Result<Vec<(ChunkAddress, Position, QuarantinedRow)>, IndexError> {
        let prefix = address.map_or_else(|| b"q".to_vec(), |address| bad_key(address, None));
        self.rows((&prefix, true), behind(&prefix), usize::MAX, decode_bad)
    }

    fn scan_bad(
        &self,
        after: Option<(ChunkAddress, Position)>,
        limit: usize,
    ) -> Result<Vec<(ChunkAddress, Position, QuarantinedRow)>, IndexError> {
        let start = after.map_or_else(|| b"q".to_vec(), |(address, position)| bad_key(&address, Some(position)));
        self.rows((&start, false), behind(b"q"), limit, decode_bad)
    }

    fn flush(&self, wait: bool) -> Result<(), IndexError> {
        let mut options = FlushOptions::default();
        options.set_wait(wait);
        Ok(self.db.flush_opt(&options)?)
    }
}
