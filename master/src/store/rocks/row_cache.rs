//! In-memory caches of rows that requests read again and again. RocksDB would search memtables and files for them on every read.
//!
//! A cache is valid for one *edition* of its kind of rows: the time between two batches that change any of them. A snapshot belongs
//! to the edition in which it was taken, and reads from memory for as long as that lasts. A batch removes only the rows that it changes.

use crate::store::key::{SystemKind, setting_rows};
use crate::store::{StoreError, Table, WriteBatch};
use bytes::Bytes;
use cairn_common::seam::FastMap;
use std::sync::{LazyLock, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

/// System rows that nearly every request reads and that change only with a setting, beside the settings of buckets.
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
static IS_SETTING: LazyLock<[bool; 256]> = LazyLock::new(|| {
    let mut is_setting = [false; 256];
    for number in KINDS.map(|kind| kind as u8).into_iter().chain(setting_rows().map(|row| row.number)) {
        is_setting[usize::from(number)] = true;
    }
    is_setting
});
/// How much of them is kept, in bytes: hundreds of buckets with long policies, or tens of thousands of plain ones.
const SETTINGS_BYTES_MAX: usize = 4 << 20;
/// What a row costs beside its key and its value, in bytes.
const ROW_BYTES: usize = 96;

/// Rows of one kind that were requested lately. Each kind has its own editions, so files that change do not send readers of settings to
/// the database.
pub(super) struct RowCache {
    tables: &'static [Table],
    /// Which keys of these tables.
    has_key: fn(&[u8]) -> bool,
    bytes_max: usize,
    kept: RwLock<CachedRows>,
}

#[derive(Default)]
struct CachedRows {
    edition: u64,
    /// A batch that changes such rows is being written: the edition that a reader sees is unknown.
    is_changing: bool,
    /// By table. `None`: there is no such row.
    rows: [FastMap<Box<[u8]>, Option<Bytes>>; Table::COUNT],
    bytes: usize,
}

/// Which edition a reader sees; `None`: unknown, so the reader queries the database.
pub(super) type CacheVersion = Option<u64>;

impl CachedRows {
    fn edition(&self) -> CacheVersion {
        (!self.is_changing).then_some(self.edition)
    }

    fn forget(&mut self, table: Table, key: &[u8]) {
        if let Some(value) = self.rows[table as usize].remove(key) {
            self.bytes -= weight(key, value.as_ref());
        }
    }
}

fn weight(key: &[u8], value: Option<&Bytes>) -> usize {
    ROW_BYTES + key.len() + value.map_or(0, Bytes::len)
}

impl RowCache {
    /// For buckets, their settings and access keys.
    pub(super) fn of_settings() -> RowCache {
        RowCache {
            tables: &[Table::System],
            has_key: |key| key.first().is_some_and(|first| IS_SETTING[usize::from(*first)]),
            bytes_max: SETTINGS_BYTES_MAX,
            kept: RwLock::default(),
        }
    }

    /// For at most `bytes_max` of the rows that describe current files.
    pub(super) fn of_files(bytes_max: usize) -> RowCache {
        let tables = &[Table::Current, Table::Attributes, Table::Manifests];
        RowCache { tables, has_key: |_| true, bytes_max, kept: RwLock::default() }
    }

    /// Takes a snapshot of the database, and returns which edition it shows.
    pub(super) fn at<T>(&self, take: impl FnOnce() -> T) -> (CacheVersion, T) {
        let kept = self.read();
        (kept.edition(), take())
    }

    /// The current edition.
    pub(super) fn now(&self) -> CacheVersion {
        self.read().edition()
    }

    /// A row as a reader of `edition` sees it; `read` asks the database for it, and for all rows of other kinds.
    pub(super) fn get(
        &self,
        edition: impl FnOnce() -> CacheVersion,
        (table, key): (Table, &[u8]),
        read: impl FnOnce() -> Result<Option<Bytes>, StoreError>,
    ) -> Result<Option<Bytes>, StoreError> {
        let edition = if self.tables.contains(&table) && (self.has_key)(key) { edition() } else { None };
        if edition.is_none() {
            return read();
        }
        {
            let kept = self.read();
            if kept.edition() == edition
                && let Some(value) = kept.rows[table as usize].get(key)
            {
                return Ok(value.clone());
            }
        }
        let value = read()?;
        self.keep(edition, (table, key), value.as_ref());
        Ok(value)
    }

    /// Keeps a row that was read in `edition`, unless that is over. A full cache begins anew.
    fn keep(&self, edition: CacheVersion, (table, key): (Table, &[u8]), value: Option<&Bytes>) {
        let more = weight(key, value);
        let mut kept = self.write();
        if kept.edition() != edition || more > self.bytes_max {
            return;
        }
        let evicted = (kept.bytes + more > self.bytes_max).then(|| {
            kept.bytes = 0;
            std::mem::take(&mut kept.rows)
        });
        kept.forget(table, key);
        kept.bytes += more;
        kept.rows[table as usize].insert(key.into(), value.cloned());
        // Nobody waits while thousands of rows are freed.
        drop(kept);
        drop(evicted);
    }

    /// Writes a batch. If it changes such rows, a new edition begins, even if the write fails: its effect is then unknown.
    pub(super) fn change<T>(&self, batch: &WriteBatch, write: impl FnOnce() -> T) -> T {
        let rows = self.tables.iter().flat_map(|&table| batch.keys(table).map(move |key| (table, key)));
        let mut changed = rows.filter(|(_, key)| (self.has_key)(key)).peekable();
        if changed.peek().is_none() {
            return write();
        }
        {
            let mut kept = self.write();
            kept.is_changing = true;
            changed.for_each(|(table, key)| kept.forget(table, key));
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
        self.kept.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, CachedRows> {
        self.kept.write().unwrap_or_else(PoisonError::into_inner)
    }
}
