//! What the appender, readers and reports of a volume share.

use super::super::index::{ChunkIndex, IndexBatch, IndexError, KeptDigests};
use super::super::lru::Lru;
use super::super::pack::{PackKey, PackNumber, Position};
use super::folder::VolumeFolder;
use super::hang::HangState;
use super::identity::VolumeIdentity;
use super::inflight::InflightWrites;
use super::overcommit::OvercommitDetector;
use super::pack_rows::PackRows;
use super::quarantine::Quarantine;
use super::read::Locations;
use super::scrub_state::SlotScrubTimes;
use super::space::{Space, SpaceFacts};
use super::stall::StallDetector;
use super::turns::DiskTurns;
use cairn_common::limits::PACK_FILES_OPEN_MAX;
use cairn_common::seam::{Clock, DiskFile, OpenMode, Shortage, share_of_open_files};
use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;

/// The health of a volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VolumeHealth {
    /// It takes changes.
    Serving,
    /// It takes none until it is started again, and serves what it can.
    Failed(String),
    /// It lost what it had promised to keep, or may have: this incarnation never takes changes again (P6).
    Retired(String),
}

/// Settings of a volume.
#[derive(Clone, Copy, Debug, Default)]
pub struct VolumeSettings {
    /// Bytes that it may use; `None`: all of its file system.
    pub capacity_bytes: Option<u64>,
    /// Size of its packs; `None`: [`PACK_BYTES`](cairn_common::limits::PACK_BYTES), less on a small volume.
    pub pack_bytes: Option<u32>,
    /// Bytes of packs that a start may have to read again; `None`: [`INDEX_LAG_BYTES`](cairn_common::limits::INDEX_LAG_BYTES).
    pub index_lag_bytes: Option<u64>,
}

pub(super) struct Shared {
    pub(super) folder: VolumeFolder,
    pub(super) identity: VolumeIdentity,
    pub(super) settings: VolumeSettings,
    pub(super) pack_bytes: u32,
    pub(super) index: Arc<dyn ChunkIndex>,
    pub(super) digests: KeptDigests,
    pub(super) turns: Arc<DiskTurns>,
    pub(super) clock: Arc<dyn Clock>,
    failed: Arc<Notify>,
    pub(super) locations: Locations,
    pub(super) quarantine: Quarantine,
    pub(super) arrivals: InflightWrites,
    pub(super) stalls: StallDetector,
    pub(super) hangs: Arc<HangState>,
    /// Held while a pack is compacted.
    pub(super) compacting: Mutex<()>,
    pub(super) dry: OvercommitDetector,
    /// Damaged records that were found since the start.
    pub(super) damaged: AtomicU64,
    /// Groups that were made durable since the start.
    pub(super) groups: AtomicU64,
    /// Why the last probe of the disk failed.
    pub(super) unreadable: Mutex<Option<String>>,
    /// Whether the identity on the disk says that it may hold fragments.
    pub(super) has_fragments: Mutex<bool>,
    appended: AtomicU64,
    last_space: Mutex<Option<Space>>,
    scrubbed: Mutex<SlotScrubTimes>,
    health: Mutex<VolumeHealth>,
    packs: Mutex<Packs>,
    files: Mutex<Lru<PackNumber, Arc<dyn DiskFile>>>,
}

/// What is known of the packs.
#[derive(Debug, Default)]
struct Packs {
    rows: PackRows,
    /// Allocated length of each file.
    file_bytes: BTreeMap<PackNumber, u64>,
    /// Their sum.
    allocated_bytes: u64,
    /// Bytes of the tombstones that compaction has copied into each pack, in this run.
    kept_tombstones: BTreeMap<PackNumber, u64>,
    /// Unwritten bytes of the pack that is being appended to.
    room_bytes: u64,
    reserve_bytes: u64,
    index_room_bytes: u64,
}

/// What a start found, to begin with.
pub(super) struct InitialState {
    pub(super) rows: PackRows,
    pub(super) file_bytes: BTreeMap<PackNumber, u64>,
    pub(super) damaged: u64,
    pub(super) end: Position,
    pub(super) quarantine: Quarantine,
}

impl Shared {
    pub(super) fn new(
        folder: VolumeFolder,
        identity: VolumeIdentity,
        settings: VolumeSettings,
        pack_bytes: u32,
        index: Arc<dyn ChunkIndex>,
        (clock, failed): (Arc<dyn Clock>, Arc<Notify>),
        beginning: InitialState,
    ) -> Shared {
        let InitialState { rows, file_bytes, damaged, end, quarantine } = beginning;
        let scrubbed = folder.scrubbed().unwrap_or_else(|| {
            let is_empty = rows.values().all(|row| row.live_chunks == 0);
            if is_empty { SlotScrubTimes::empty(clock.wall_ms()) } else { SlotScrubTimes::nothing() }
        });
        Shared {
            has_fragments: Mutex::new(identity.has_fragments),
            folder,
            identity,
            settings,
            pack_bytes,
            index,
            clock,
            failed,
            digests: KeptDigests::default(),
            turns: Arc::default(),
            locations: Locations::default(),
            quarantine,
            arrivals: InflightWrites::default(),
            stalls: StallDetector::default(),
            hangs: Arc::default(),
            compacting: Mutex::default(),
            dry: OvercommitDetector::default(),
            damaged: AtomicU64::new(damaged),
            groups: AtomicU64::new(0),
            appended: AtomicU64::new(end.to_number()),
            unreadable: Mutex::new(None),
            last_space: Mutex::new(None),
            scrubbed: Mutex::new(scrubbed),
            health: Mutex::new(VolumeHealth::Serving),
            packs: Mutex::new(Packs {
                rows,
                allocated_bytes: file_bytes.values().sum(),
                file_bytes,
                ..Packs::default()
            }),
            // Each may be open a second time, for direct reads.
            files: Mutex::new(Lru::new(share_of_open_files(64, PACK_FILES_OPEN_MAX))),
        }
    }

    pub(super) fn health(&self) -> VolumeHealth {
        self.health.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// A volume gets only worse.
    pub(super) fn worsen(&self, worse: VolumeHealth) {
        let mut health = self.health.lock().unwrap_or_else(PoisonError::into_inner);
        let gets_worse = match (&*health, &worse) {
            (VolumeHealth::Serving, _) => true,
            (VolumeHealth::Failed(_), VolumeHealth::Retired(_)) => true,
            (_, _) => false,
        };
        if gets_worse {
            *health = worse;
            self.failed.notify_one();
        }
    }

    /// Asks the index. One that cannot be read knows nothing of what the volume holds, so the volume is taken out: its chunks are
    /// re-replicated elsewhere, and the next start rebuilds or repairs it.
    pub(super) fn ask_index<T>(
        &self,
        ask: impl FnOnce(&dyn ChunkIndex) -> Result<T, IndexError>,
    ) -> Result<T, IndexError> {
        self.hangs.check_reads().map_err(|hang| IndexError(hang.to_string()))?;
        ask(&*self.index).inspect_err(|error| self.index_failed(error))
    }

    /// The index could not be read.
    pub(super) fn index_failed(&self, error: &IndexError) {
        if let Some(shortage) = error.shortage() {
            return shortage.notice();
        }
        tracing::error!(volume = %self.identity.volume, %error, "the index cannot be read");
        self.worsen(VolumeHealth::Failed(format!("reading the index: {error}")));
    }

    /// Every record at this position or later was, or will be, appended after this call.
    pub(super) fn appended(&self) -> Position {
        Position::from_number(self.appended.load(Ordering::Acquire))
    }

    pub(super) fn set_appended(&self, end: Position) {
        self.appended.store(end.to_number(), Ordering::Release);
    }

    /// Makes written changes known to readers.
    pub(super) fn publish(&self, batch: &IndexBatch, moved: &[cairn_common::chunk::ChunkAddress]) {
        self.packs().rows.apply(batch);
        self.quarantine.note(batch);
        self.locations.forget(moved);
    }

    pub(super) fn pack_rows(&self) -> PackRows {
        self.packs().rows.clone()
    }

    pub(super) fn set_file(&self, number: PackNumber, bytes: Option<u64>) {
        let mut packs = self.packs();
        let old = match bytes {
            Some(bytes) => packs.file_bytes.insert(number, bytes),
            None => packs.file_bytes.remove(&number),
        };
        packs.allocated_bytes = packs.allocated_bytes + bytes.unwrap_or(0) - old.unwrap_or(0);
        if bytes.is_none() {
            packs.kept_tombstones.remove(&number);
        }
    }

    pub(super) fn add_kept_tombstones(&self, number: PackNumber, bytes: u64) {
        *self.packs().kept_tombstones.entry(number).or_default() += bytes;
    }

    /// By pack, the bytes of tombstones that another compaction would only copy again. Those of the oldest pack it would drop.
    pub(super) fn kept_tombstones(&self) -> BTreeMap<PackNumber, u64> {
        let packs = self.packs();
        let oldest = packs.file_bytes.keys().next();
        packs.kept_tombstones.iter().filter(|(number, _)| Some(*number) != oldest).map(|(at, it)| (*at, *it)).collect()
    }

    pub(super) fn set_room(&self, bytes: u64) {
        self.packs().room_bytes = bytes;
    }

    pub(super) fn reserve_bytes(&self) -> u64 {
        self.packs().reserve_bytes
    }

    pub(super) fn set_reserve(&self, bytes: u64) {
        self.packs().reserve_bytes = bytes;
    }

    pub(super) fn index_room_bytes(&self) -> u64 {
        self.packs().index_room_bytes
    }

    pub(super) fn set_index_room(&self, bytes: u64) {
        self.packs().index_room_bytes = bytes;
    }

    pub(super) fn space(&self) -> io::Result<Space> {
        let disk = self.folder.disk().space(self.folder.root())?;
        let packs = self.packs();
        let facts = SpaceFacts {
            configured_bytes: self.settings.capacity_bytes,
            disk_free_bytes: if self.dry.is_full(self.clock.monotonic()) { 0 } else { disk.usable_bytes() },
            packs_bytes: packs.allocated_bytes,
            room_bytes: packs.room_bytes,
            reserve_bytes: packs.reserve_bytes,
            index_room_bytes: packs.index_room_bytes,
            pack_bytes: u64::from(self.pack_bytes),
        };
        drop(packs);
        let space = facts.space();
        *self.last_space.lock().unwrap_or_else(PoisonError::into_inner) = Some(space);
        Ok(space)
    }

    /// Its space as it was last asked for.
    pub(super) fn last_space(&self) -> Option<Space> {
        *self.last_space.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The scrub state.
    pub(super) fn scrubbed(&self) -> MutexGuard<'_, SlotScrubTimes> {
        self.scrubbed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Live chunks and quarantined records, at one moment.
    pub(super) fn counts(&self) -> (u64, u64) {
        let packs = self.packs();
        (packs.rows.live_chunks(), self.quarantine.records(packs.rows.bad()))
    }

    pub(super) fn key(&self, number: PackNumber) -> PackKey {
        PackKey::derive(&self.identity.salt, self.identity.volume, number)
    }

    /// A pack's file for reading. Opened files are kept, a bounded number of them.
    pub(super) fn file(&self, number: PackNumber) -> io::Result<Arc<dyn DiskFile>> {
        if let Some(file) = self.known_file(number) {
            return Ok(file);
        }
        let open = || self.folder.disk().open(&self.folder.pack_path(number), OpenMode::Read);
        let opened = open().or_else(|error| {
            // Others are open only so that they need not be opened again.
            let has_closed = Shortage::of(&error).is_some() && self.close_files();
            if has_closed { open() } else { Err(error) }
        })?;
        let file: Arc<dyn DiskFile> = Arc::from(opened);
        self.files.lock().unwrap_or_else(PoisonError::into_inner).insert(number, Arc::clone(&file));
        Ok(file)
    }

    /// Closes the packs that have no reader. Returns whether there were any.
    fn close_files(&self) -> bool {
        self.files.lock().unwrap_or_else(PoisonError::into_inner).clear()
    }

    /// A pack that is open.
    pub(super) fn known_file(&self, number: PackNumber) -> Option<Arc<dyn DiskFile>> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner).get(&number)
    }

    pub(super) fn forget_file(&self, number: PackNumber) {
        // Closed after the lock is free: that may wait for the disk, and async threads take the lock.
        let _file = self.known_file(number);
        self.files.lock().unwrap_or_else(PoisonError::into_inner).remove(&number);
    }

    fn packs(&self) -> MutexGuard<'_, Packs> {
        self.packs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
