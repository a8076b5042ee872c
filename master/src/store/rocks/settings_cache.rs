//! In-memory cache of rows that nearly every request reads and that change only with a setting: buckets, their
//! settings, access keys. RocksDB would search memtables and files for them on every read.
//!
//! The cache is valid for one *edition* of these rows: the time between two batches that change any of them. A snapshot
//! belongs to the edition in which it was taken, and reads from memory for as long as that lasts.

use crate::store::key::{SystemKind, setting_rows};
use crate::store::{StoreError, Table, WriteBatch};
use bytes::Bytes;
use cairn_common::seam::FastMap;
use std::sync::{LazyLock, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

/// Which rows these are, beside the settings of buckets.
const KINDS: [SystemKind; 10] = [
    SystemKind::MembershipStamp,
    SystemKind::Rebalance,
    SystemKind::Level,
    SystemKind::Lost,
    SystemKind::Bucket,
    SystemKind::Horizon,
    SystemKind::Fork,
    SystemKind::OldStore,
    SystemKind::AccessKey,
    SystemKind::Revoked,
];
/// The same with the settings, by the first byte of a key: every read of a system row asks.
static IS_CACHED: LazyLock<[bool; 256]> = LazyLock::new(|| {
    let mut is_cached = [false; 256];
    for number in KINDS.map(|kind| kind as u8).into_iter().chain(setting_rows().map(|row| row.number)) {
        is_cached[usize::from(number)] = true;
    }
    is_cached
});
/// How much is kept, in bytes: hundreds of buckets with long policies, or tens of thousands of plain ones.
const BYTES_MAX: usize = 4 << 20;
/// What a row costs beside its key and its value, in bytes.
const ROW_BYTES: usize = 96;

/// The rows that were requested so far. `None`: there is no such row.
#[derive(Default)]
pub(super) struct SettingsCache(RwLock<CachedRows>);

#[derive(Default)]
struct CachedRows {
    edition: u64,
    /// A batch that changes such rows is being written: the edition that a reader sees is unknown.
    is_changing: bool,
    rows: FastMap<Box<[u8]>, Option<Bytes>>,
    bytes: usize,
}

/// Which edition a reader sees; `None`: unknown, so the reader queries the database.
pub(super) type CacheVersion = Option<u64>;

fn is_settled(table: Table, key: &[u8]) -> bool {
    table == Table::System && key.first().is_some_and(|first| IS_CACHED[usize::from(*first)])
}

impl CachedRows {
    fn edition(&self) -> CacheVersion {
        (!self.is_changing).then_some(self.edition)
    }

    fn forget(&mut self, key: &[u8]) {
        if let Some(value) = self.rows.remove(key) {
            self.bytes -= weight(key, value.as_ref());
        }
    }
}

fn weight(key: &[u8], value: Option<&Bytes>) -> usize {
    ROW_BYTES + key.len() + value.map_or(0, Bytes::len)
}

impl SettingsCache {
    /// Takes a snapshot of the database, and returns which edition it shows.
    pub(super) fn at<T>(&self, take: impl FnOnce() -> T) -> (CacheVersion, T) {
        let kept = self.read();
        (kept.edition(), take())
    }

    /// The current edition.
    pub(super) fn now(&self) -> CacheVersion {
        self.read().edition()
    }

    /// A row as a reader of `edition` sees it; `read` asks the database for it.
    pub(super) fn get(
        &self,
        edition: impl FnOnce() -> CacheVersion,
        (table, key): (Table, &[u8]),
        read: impl FnOnce() -> Result<Option<Bytes>, StoreError>,
    ) -> Result<Option<Bytes>, StoreError> {
        let edition = if is_settled(table, key) { edition() } else { None };
        if edition.is_none() {
            return read();
        }
        {
            let kept = self.read();
            if kept.edition() == edition
                && let Some(value) = kept.rows.get(key)
            {
                return Ok(value.clone());
            }
        }
        let value = read()?;
        let mut kept = self.write();
        if kept.edition() == edition {
            let more = weight(key, value.as_ref());
            if kept.bytes + more > BYTES_MAX {
                (kept.bytes, kept.rows) = Default::default();
            }
            kept.forget(key);
            kept.bytes += more;
            kept.rows.insert(key.into(), value.clone());
        }
        Ok(value)
    }

    /// Writes a batch. If it changes such rows, a new edition begins, even if the write fails: its effect is then unknown.
    pub(super) fn change<T>(&self, batch: &WriteBatch, write: impl FnOnce() -> T) -> T {
        let mut changed = batch.keys(Table::System).filter(|key| is_settled(Table::System, key)).peekable();
        if changed.peek().is_none() {
            return write();
        }
        {
            let mut kept = self.write();
            kept.is_changing = true;
            changed.for_each(|key| kept.forget(key));
        }
        let written = write();
        let mut kept = self.write();
        kept.edition += 1;
        kept.is_changing = false;
        written
    }

    /// How much is kept now.
    #[cfg(test)]
    pub(super) fn bytes(&self) -> usize {
        self.read().bytes
    }

    fn read(&self) -> RwLockReadGuard<'_, CachedRows> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, CachedRows> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
}
