//! Quarantined records, and rereading them.
//!
//! A disk that gave an error may give the bytes after all: its cable was loose, or an earlier release took an error of the process for one
//! of the disk. So a request for a chunk that has only such a record reads it once more, from the disk and hashed. If it is good it is a
//! normal replica again. That is done once per run and record; what is still bad then stays quarantined.

use super::super::index::{ChunkRow, IndexBatch};
use super::super::lru::Lru;
use super::super::pack::Position;
use super::Volume;
use super::job::VolumeOp;
use super::read::{self, ReadError};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::Stamp;
use cairn_common::limits::{CLOCK_SKEW_MS, QUARANTINED_KNOWN_MAX};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

/// What is known of quarantined records.
pub(super) struct Quarantine {
    /// Whether there may be any. Almost always there are none, and the index is not asked.
    any: AtomicBool,
    /// Those that were found bad in this run.
    bad: Mutex<Lru<(ChunkAddress, Position), ()>>,
}

impl Quarantine {
    pub(super) fn new(any: bool) -> Quarantine {
        Quarantine { any: AtomicBool::new(any), bad: Mutex::new(Lru::new(QUARANTINED_KNOWN_MAX)) }
    }

    /// Records changes that were written.
    pub(super) fn note(&self, batch: &IndexBatch) {
        if batch.bad.iter().any(|(_, _, row)| row.is_some()) {
            self.any.store(true, Ordering::Release);
        }
    }

    /// The record was read in this run, and is bad.
    pub(super) fn found_bad(&self, address: ChunkAddress, position: Position) {
        self.bad.lock().unwrap_or_else(PoisonError::into_inner).insert((address, position), ());
    }

    fn is_known_bad(&self, address: ChunkAddress, position: Position) -> bool {
        self.bad.lock().unwrap_or_else(PoisonError::into_inner).get(&(address, position)).is_some()
    }
}

impl Volume {
    /// Rereads quarantined records of a chunk with no good replica here. Returns whether it has one now. Blocks on the disk.
    pub(super) fn take_back(&self, address: &ChunkAddress) -> Result<bool, ReadError> {
        let shared = &self.shared;
        if !shared.quarantine.any.load(Ordering::Acquire) {
            return Ok(false);
        }
        for (_, position, bad) in shared.ask_index(|index| index.bad(Some(address)))?.into_iter().rev() {
            if shared.quarantine.is_known_bad(*address, position) {
                continue;
            }
            let row = ChunkRow { position, length: bad.length, touched: Stamp::ZERO, verified_ms: 0 };
            let Some(record) = read::read_again(shared, address, &row)? else {
                shared.quarantine.found_bad(*address, position);
                continue;
            };
            // Its last touch was lost with its row; it may have been just now.
            let now_ms = shared.clock.wall_ms();
            let touched = record.header.touched.max(Stamp::before_ms(now_ms.saturating_add(CLOCK_SKEW_MS)));
            let (address, row) = (*address, ChunkRow { touched, verified_ms: now_ms, ..row });
            // A volume that no longer takes changes will not take this one either.
            if self.ask_blocking(|answer| VolumeOp::TakeBack { address, row, answer }).unwrap_or(false) {
                tracing::info!(volume = %self.id(), %address, "a quarantined replica is good, and is served again");
                return Ok(true);
            }
        }
        Ok(false)
    }
}
