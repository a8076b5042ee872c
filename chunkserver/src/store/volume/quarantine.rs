//! Quarantined records, and rereading them.
//!
//! A disk that gave an error may give the bytes after all: its cable was loose, or an earlier release took an error of the process for one
//! of the disk. So a request for a chunk that has only such a record reads it once more, from the disk and hashed. If it is good it is a
//! normal replica again. Wrong bytes are read once per run. A record that could not be read at all is tried again after a pause, which
//! doubles each time: a disk that was gone for a moment soon serves again, and one that is dying is not kept busy with its bad sectors.

use super::super::index::{ChunkRow, IndexBatch, IndexError, QuarantineReason, QuarantinedRow};
use super::super::lru::Lru;
use super::super::pack::Position;
use super::Volume;
use super::job::VolumeOp;
use super::pack_rows::PackRows;
use super::read::{self, ReadError};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::Stamp;
use cairn_common::limits::{PLACEMENT_MAX, QUARANTINED_KNOWN_MAX};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The first pause before an unreadable record is tried again.
const RETRY_MIN: Duration = Duration::from_secs(2);
/// The longest.
const RETRY_MAX: Duration = Duration::from_secs(60);

/// When a bad record is worth another read.
#[derive(Clone, Copy)]
enum Retry {
    NotInThisRun,
    /// From `at` on the monotonic clock, which is `pause` after the last attempt.
    From {
        at: Duration,
        pause: Duration,
    },
}

/// What is known of quarantined records.
pub(super) struct Quarantine {
    /// Whether there may be any. Almost always there are none, and the index is not asked.
    any: AtomicBool,
    /// No window that began later has touched one of them: their own touches were lost with their rows.
    touched: AtomicU64,
    /// Stretches of damaged bytes without a header. They pin their packs too, but name no chunk, and only a start finds them.
    nameless: u64,
    /// Those that were found bad in this run.
    bad: Mutex<Lru<(ChunkAddress, Position), Retry>>,
}

impl Quarantine {
    /// `named`: how many records the index has. `started`: the stamp of the volume's admission.
    pub(super) fn new(packs: &PackRows, named: u64, started: Stamp) -> Quarantine {
        Quarantine {
            any: AtomicBool::new(named > 0),
            touched: AtomicU64::new(if named > 0 { started.0 } else { 0 }),
            nameless: packs.bad().saturating_sub(named),
            bad: Mutex::new(Lru::new(QUARANTINED_KNOWN_MAX)),
        }
    }

    /// How many records it has, if the packs count so many `pins`.
    pub(super) fn records(&self, pins: u64) -> u64 {
        pins.saturating_sub(self.nameless)
    }

    /// The touch that counts for every quarantined record.
    pub(super) fn touched(&self) -> Stamp {
        Stamp(self.touched.load(Ordering::Acquire))
    }

    /// Keeps the touch of a row that is about to be quarantined.
    pub(super) fn keep_touch(&self, touched: Stamp) {
        self.touched.fetch_max(touched.0, Ordering::AcqRel);
    }

    /// Records changes that were written.
    pub(super) fn note(&self, batch: &IndexBatch) {
        if batch.bad.iter().any(|(_, _, row)| row.is_some()) {
            self.any.store(true, Ordering::Release);
        }
    }

    /// The record was read in this run, and is bad.
    pub(super) fn found_bad(&self, address: ChunkAddress, position: Position, why: QuarantineReason, now: Duration) {
        let mut bad = self.bad.lock().unwrap_or_else(PoisonError::into_inner);
        let pause = match bad.get(&(address, position)) {
            Some(Retry::From { pause, .. }) => (pause * 2).min(RETRY_MAX),
            Some(Retry::NotInThisRun) | None => RETRY_MIN,
        };
        let retry = match why {
            QuarantineReason::Unreadable => Retry::From { at: now + pause, pause },
            QuarantineReason::Damaged | QuarantineReason::Torn => Retry::NotInThisRun,
        };
        bad.insert((address, position), retry);
    }

    fn found_good(&self, address: ChunkAddress, position: Position) {
        self.bad.lock().unwrap_or_else(PoisonError::into_inner).remove(&(address, position));
    }

    fn is_known_bad(&self, address: ChunkAddress, position: Position, now: Duration) -> bool {
        match self.bad.lock().unwrap_or_else(PoisonError::into_inner).get(&(address, position)) {
            Some(Retry::NotInThisRun) => true,
            Some(Retry::From { at, .. }) => now < at,
            None => false,
        }
    }
}

impl Volume {
    /// The touch that counts for its quarantined records; `None`: it has had none in this run.
    pub(crate) fn quarantine_touch(&self) -> Option<Stamp> {
        let quarantine = &self.shared.quarantine;
        quarantine.any.load(Ordering::Acquire).then(|| quarantine.touched())
    }

    /// How many records are quarantined. Never waits for the disk.
    pub fn quarantined_count(&self) -> u64 {
        self.shared.counts().1
    }

    /// The next quarantined records, as many as one placement takes. Blocks on the index.
    pub(crate) fn scan_quarantine(
        &self,
        after: Option<(ChunkAddress, Position)>,
    ) -> Result<Vec<(ChunkAddress, Position, QuarantinedRow)>, IndexError> {
        self.shared.ask_index(|index| index.scan_bad(after, PLACEMENT_MAX))
    }

    /// Rereads quarantined records of a chunk with no good replica here. Returns whether it has one now. Blocks on the disk.
    pub(super) fn take_back(&self, address: &ChunkAddress) -> Result<bool, ReadError> {
        let shared = &self.shared;
        if !shared.quarantine.any.load(Ordering::Acquire) {
            return Ok(false);
        }
        for (_, position, bad) in shared.ask_index(|index| index.bad(Some(address)))?.into_iter().rev() {
            if shared.quarantine.is_known_bad(*address, position, shared.clock.monotonic()) {
                continue;
            }
            let row = ChunkRow { position, length: bad.length, touched: Stamp::ZERO, verified_ms: 0 };
            let record = match read::read_again(shared, address, &row)? {
                Ok(record) => record,
                Err(why) => {
                    shared.quarantine.found_bad(*address, position, why, shared.clock.monotonic());
                    continue;
                }
            };
            shared.quarantine.found_good(*address, position);
            let now_ms = shared.clock.wall_ms();
            let touched = record.header.touched.max(shared.quarantine.touched());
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
