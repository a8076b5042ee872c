//! The log in a directory: raft-engine, with what it reads at the start taken from the disk and not from the cache.
//!
//! A tail that a crash tore is cut. It is never cut before what is known to have been synced ([`Marker`]): then the log is damaged,
//! or an old copy, and the master must not vote or count as having what it once acknowledged.

use super::guarded_fs::{FreeReserve, GuardedFs};
use super::marker::Marker;
use super::{LogError, LogStore};
use cairn_common::remedy::NodeRemedy;
use cairn_common::seam::{Disk as _, OpenMode, RealDisk, seeded_bug};
use raft::eraftpb::{Entry, HardState};
use raft_engine::{Config, Engine, LogBatch, MessageExt, ReadableSize, RecoveryMode};
use std::path::Path;
use std::sync::Arc;

/// Size of one log file, unless the disk is small.
pub const LOG_FILE_BYTES_MAX: u64 = 32 << 20;

/// Size of one on the smallest disks.
const FILE_BYTES_MIN: u64 = 4 << 20;

/// Above this many files, those that are no longer needed are purged. Half as many again are kept to be used again.
const PURGE_FILES: u64 = 4;

/// The buffer of a larger batch is not kept for the next one.
const SPARE_BYTES_MAX: usize = 512 << 10;

/// Size of one log file on a disk of this size.
fn file_bytes(disk_bytes: u64) -> u64 {
    (disk_bytes / 128).clamp(FILE_BYTES_MIN, LOG_FILE_BYTES_MAX)
}

/// A log in a directory, by raft-engine: checksummed, several files, recycled.
pub struct EngineLog {
    engine: Engine<GuardedFs>,
    marker: Marker,
    /// Number of the last synced write.
    written: u64,
    /// The last batch that was written, and is empty again. A new one would grow its buffer step by step.
    spare: Option<LogBatch>,
}

/// There is one Raft group; more will be told apart by this number.
const GROUP: u64 = 1;

const HARD_STATE: &[u8] = b"hard-state";

const TRUNCATED: &[u8] = b"truncated";

/// Number of the write that a record is part of.
const WRITTEN: &[u8] = b"written";

struct EntryExt;

impl MessageExt for EntryExt {
    type Entry = Entry;

    fn index(entry: &Entry) -> u64 {
        entry.index
    }
}

impl EngineLog {
    /// Opens or makes the log in `folder`, and beside it, in `folder.synced`, the marker of what was synced. A tail that was torn
    /// by a crash is cut; damage before it is an error, and then nothing is changed. What is found is on disk: see `settle`.
    pub fn open(folder: &Path) -> Result<EngineLog, LogError> {
        EngineLog::open_with_reserve(folder, u64::MAX, Arc::new(|| false))
    }

    /// The same, on a disk of `disk_bytes` whose reserve is freed when it is full.
    pub fn open_with_reserve(folder: &Path, disk_bytes: u64, give_room: FreeReserve) -> Result<EngineLog, LogError> {
        settle(folder).map_err(|error| LogError(format!("{}: {error}", folder.display())))?;
        let marker = Marker::open(&folder.with_extension("synced"))?;
        let watched = Arc::new(GuardedFs::new(give_room));
        let engine = open_engine(folder, file_bytes(disk_bytes), &watched)?;
        let written = written(&engine)?;
        if written < marker.number() && !seeded_bug("cut-synced-tail") {
            return Err(LogError(lacks(folder, written, marker.number())));
        }
        watched.cutting.allow();
        let engine = if watched.cutting.was_refused() {
            drop(engine);
            let engine = open_engine(folder, file_bytes(disk_bytes), &watched)?;
            tracing::info!(folder = %folder.display(), written, "the torn tail of the log was cut");
            engine
        } else {
            engine
        };
        Ok(EngineLog { engine, marker, written, spare: None })
    }

    /// Writes a batch and syncs it.
    fn write(&mut self, mut batch: LogBatch) -> Result<(), LogError> {
        let number = self.written + 1;
        batch.put(GROUP, WRITTEN.to_vec(), number.to_be_bytes().to_vec()).map_err(engine_error)?;
        let sync = !seeded_bug("skip-log-sync");
        let bytes = self.engine.write(&mut batch, sync).map_err(engine_error)?;
        self.written = number;
        self.spare = (bytes <= SPARE_BYTES_MAX).then_some(batch);
        self.marker.advance(number.max(self.marker.number() + 1))
    }
}

fn open_engine(folder: &Path, file_bytes: u64, watched: &Arc<GuardedFs>) -> Result<Engine<GuardedFs>, LogError> {
    let dir = folder.to_str().ok_or_else(|| LogError(format!("{} is not UTF-8", folder.display())))?;
    let config = Config {
        dir: dir.to_owned(),
        recovery_mode: RecoveryMode::TolerateTailCorruption,
        recovery_threads: 1,
        // Bodies are mostly incompressible, and compression would cost more than it saves.
        batch_compression_threshold: ReadableSize(0),
        target_file_size: ReadableSize(file_bytes),
        purge_threshold: ReadableSize(PURGE_FILES * file_bytes),
        enable_log_recycle: true,
        ..Config::default()
    };
    Engine::open_with_file_system(config, Arc::clone(watched))
        .map_err(|error| LogError(format!("{} is damaged: {error}. {}", folder.display(), help())))
}

/// Number of the last write that the log has.
fn written(engine: &Engine<GuardedFs>) -> Result<u64, LogError> {
    match engine.get(GROUP, WRITTEN) {
        None => Ok(0),
        Some(bytes) => <[u8; 8]>::try_from(bytes)
            .map(u64::from_be_bytes)
            .map_err(|_| LogError("the number of the last write is damaged".to_owned())),
    }
}

/// Ends the error about a log that cannot be used.
fn help() -> String {
    format!(
        "Nothing was changed. {}. If it is the only master, bring the right files back, or else a backup with `cairn master restore`",
        NodeRemedy::ReplaceMaster
    )
}

fn lacks(folder: &Path, written: u64, synced: u64) -> String {
    format!(
        "{} ends behind write {written}, and write {synced} was on disk: the disk has damaged or lost what it had taken, or an old \
         copy was put in its place. {}",
        folder.display(),
        help()
    )
}

/// Syncs the files of a log and drops them from the page cache, so that what is read next is what the disk holds. The last run may
/// have ended with a failed sync, after which the cache shows entries that are nowhere else (P6). They must not be written again
/// instead: appending an entry forgets all later ones, so a crash in between would lose some that were acknowledged.
fn settle(folder: &Path) -> std::io::Result<()> {
    if !RealDisk.exists(folder)? {
        return Ok(());
    }
    for name in RealDisk.list(folder)? {
        let file = RealDisk.open(&folder.join(name), OpenMode::Read)?;
        file.sync_data()?;
        file.drop_cache(0, 0)?;
    }
    RealDisk.sync_dir(folder)
}

fn engine_error(error: raft_engine::Error) -> LogError {
    LogError(error.to_string())
}

impl LogStore for EngineLog {
    fn hard_state(&self) -> Result<HardState, LogError> {
        Ok(self.engine.get_message(GROUP, HARD_STATE).map_err(engine_error)?.unwrap_or_default())
    }

    fn truncated(&self) -> Result<(u64, u64), LogError> {
        match self.engine.get(GROUP, TRUNCATED) {
            None => Ok((0, 0)),
            Some(bytes) => match <[u8; 16]>::try_from(bytes) {
                Ok(bytes) => {
                    let both = u128::from_be_bytes(bytes);
                    Ok(((both >> 64) as u64, both as u64))
                }
                Err(_) => Err(LogError("the record of the first entry is damaged".to_owned())),
            },
        }
    }

    fn last_index(&self) -> Result<u64, LogError> {
        let truncated = self.truncated()?.0;
        Ok(self.engine.last_index(GROUP).unwrap_or(truncated).max(truncated))
    }

    fn append(&mut self, entries: &[Entry], hard_state: Option<&HardState>) -> Result<(), LogError> {
        let mut batch = self.spare.take().unwrap_or_default();
        batch.add_entries::<EntryExt>(GROUP, entries).map_err(engine_error)?;
        if let Some(hard_state) = hard_state {
            batch.put_message(GROUP, HARD_STATE.to_vec(), hard_state).map_err(engine_error)?;
        }
        self.write(batch)
    }

    fn entries_within(&self, low: u64, high: u64, bytes_max: usize) -> Result<Vec<Entry>, LogError> {
        let mut entries = Vec::new();
        self.engine
            .fetch_entries_to::<EntryExt>(GROUP, low, high, Some(bytes_max), &mut entries)
            .map_err(engine_error)?;
        Ok(entries)
    }

    fn bytes(&self) -> u64 {
        self.engine.get_used_size() as u64
    }

    fn reset(&mut self, index: u64, term: u64) -> Result<(), LogError> {
        let old = self.hard_state()?;
        // The vote of this term or a later one stands.
        let (term_, vote) = if old.term >= term { (old.term, old.vote) } else { (term, 0) };
        let hard_state = HardState { term: term_, vote, commit: index, ..HardState::default() };
        let mut batch = LogBatch::default();
        batch.add_command(GROUP, raft_engine::Command::Clean);
        let both = u128::from(index) << 64 | u128::from(term);
        batch.put(GROUP, TRUNCATED.to_vec(), both.to_be_bytes().to_vec()).map_err(engine_error)?;
        batch.put_message(GROUP, HARD_STATE.to_vec(), &hard_state).map_err(engine_error)?;
        self.write(batch)
    }

    fn compact(&mut self, index: u64, term: u64) -> Result<(), LogError> {
        let mut batch = LogBatch::default();
        let both = u128::from(index) << 64 | u128::from(term);
        batch.put(GROUP, TRUNCATED.to_vec(), both.to_be_bytes().to_vec()).map_err(engine_error)?;
        self.engine.write(&mut batch, false).map_err(engine_error)?;
        self.engine.compact_to(GROUP, index + 1);
        self.engine.purge_expired_files().map_err(engine_error)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests;
