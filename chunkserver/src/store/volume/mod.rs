//! A volume: one directory on one disk, and the packs, the index and the thread that belong to it.
//!
//! Promises: what was answered as placed is on the disk, fsynced, and is found again after any crash; what was answered as
//! removed stays removed; a record that does not verify is never attested and never served once that is known. Relies on the
//! disk telling the truth about its syncs; where it does not, hashes show it.
//!
//! Reads block on the disk and belong on a pool. Changes are sent to the appender (`append`) and awaited.

mod active;
mod anchored;
mod append;
mod backups;
mod changes;
mod classify;
mod cold_runs;
mod compact;
mod folder;
mod fragments;
mod group;
mod hang;
mod identity;
mod inflight;
mod job;
mod overcommit;
mod pack_rotation;
mod pack_rows;
mod quarantine;
mod read;
mod recover;
mod reserve;
mod scrub_state;
mod shared;
mod space;
mod stage;
mod stall;
mod start;
mod turns;
mod worker;

pub use backups::{StoredBackups, identity_of};
pub use compact::{CompactError, Compaction};
pub use folder::{FolderError, FolderState, VolumeFolder};
pub(crate) use hang::Hang;
pub use identity::VolumeIdentity;
pub(crate) use inflight::FragmentClaim;
pub(crate) use job::PlacedChunk;
pub use job::{AppendError, RemoveIf, RemoveOutcome, ReplicaTimes};
pub(crate) use read::ChunkReader;
pub use read::ReadError;
pub use recover::{PackFinding, RecoverError};
pub(crate) use scrub_state::ScrubCursor;
pub use shared::{VolumeHealth, VolumeSettings};
pub use space::Space;
pub use start::{Admission, VolumeError, VolumeSeams};

use super::index::{ChunkRow, IndexError, ScanStart};
use super::pack::{PackNumber, Position};
use bytes::Bytes;
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::ids::{Slot, Stamp, VolumeId};
use cairn_common::seam::seeded_bug;
use cairn_common::wire::chunk::SlotDigest;
use cairn_common::wire::master::VolumeReport;
use inflight::InflightWrite;
use job::{Answer, VolumeOp};
use read::Checked;
use shared::Shared;
use std::io;
use std::ops::Range;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use tokio::sync::{mpsc, oneshot};
use worker::VolumeWorker;

/// A volume that serves.
pub struct Volume {
    shared: Arc<Shared>,
    /// `None` only while it is being dropped.
    queue: Option<mpsc::Sender<VolumeOp>>,
    worker: VolumeWorker,
    findings: Vec<(PackNumber, PackFinding)>,
}

/// What was found out about a chunk before it is put or touched.
#[derive(Debug)]
pub(crate) struct Prepared {
    /// Replicas at this position or later are good.
    trusted_from: Position,
    /// When the existing replica was found good; 0: there is none.
    verified_ms: u64,
    /// Its row, if there is a good replica.
    pub(crate) row: Option<ChunkRow>,
    /// The volume does not count as empty while this exists.
    arrival: InflightWrite,
}

impl Volume {
    /// Its incarnation.
    pub fn id(&self) -> VolumeId {
        self.shared.identity.volume
    }

    /// Its directory.
    pub fn folder(&self) -> &VolumeFolder {
        &self.shared.folder
    }

    /// Has it take no more changes, since its directory holds another disk now.
    pub(crate) fn take_out(&self) {
        self.shared.worsen(VolumeHealth::Failed(
            "another disk is in its directory. Mount it anywhere, and name that to `cairn admin disk add`".to_owned(),
        ));
    }

    /// Its health.
    pub fn health(&self) -> VolumeHealth {
        self.shared.health()
    }

    /// Whether it takes changes: it is healthy, and its disk does not hang.
    pub fn is_serving(&self) -> bool {
        self.health() == VolumeHealth::Serving && self.hang().is_none()
    }

    /// Whether nothing new is to be stored on it, because it is draining.
    pub fn is_draining(&self) -> bool {
        self.shared.arrivals.is_draining()
    }

    pub(crate) fn set_draining(&self, draining: bool) {
        self.shared.arrivals.set_draining(draining);
    }

    /// Whether it is better left alone for a while, because it takes too long to make anything durable.
    pub(crate) fn is_slow(&self) -> bool {
        let now = self.shared.clock.monotonic();
        self.shared.stalls.is_slow(now) || self.shared.hangs.has_slow_write(now)
    }

    /// Every chunk on it counts as touched then, at least.
    pub fn touch_floor(&self) -> Stamp {
        self.shared.identity.touch_floor
    }

    /// Its space, asked of the file system now. Blocks on the disk.
    pub fn space(&self) -> io::Result<Space> {
        self.shared.hangs.check_reads().map_err(io::Error::other)?;
        self.shared.space()
    }

    /// Reads a little from the device. Blocks on the disk, also while that hangs.
    pub(crate) fn probe(&self) -> io::Result<()> {
        // Its index would write its files there.
        if self.shared.folder.has_successor() {
            self.take_out();
        }
        // A file system of the network may hang for this alone. An error is the heartbeat's to report.
        let _ = self.shared.space();
        self.shared.folder.probe()
    }

    /// Why the last probe failed; `None`: it did not.
    pub(crate) fn unreadable(&self) -> Option<String> {
        self.shared.unreadable.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn set_unreadable(&self, reason: Option<String>) {
        let mut known = self.shared.unreadable.lock().unwrap_or_else(PoisonError::into_inner);
        match (&*known, &reason) {
            (None, Some(reason)) => {
                tracing::error!(disk = self.shared.folder.label(), reason, "a disk is out of service")
            }
            (Some(_), None) => tracing::info!(disk = self.shared.folder.label(), "a disk can be read again"),
            _ => {}
        }
        *known = reason;
    }

    /// Groups of changes that were made durable since the start, each with one sync.
    pub fn groups(&self) -> u64 {
        self.shared.groups.load(Ordering::Relaxed)
    }

    /// What the last start found in each pack.
    pub fn findings(&self) -> &[(PackNumber, PackFinding)] {
        &self.findings
    }

    /// Packs with their live data: number, length of the file, live bytes.
    pub fn packs(&self) -> Vec<(PackNumber, u64, u64)> {
        let rows = self.shared.pack_rows();
        rows.iter().map(|(number, row)| (*number, u64::from(row.covered), row.live_bytes)).collect()
    }

    /// Damaged records that are quarantined and not settled: address, length in bytes.
    pub fn quarantined(&self) -> Result<Vec<(ChunkAddress, u32)>, IndexError> {
        Ok(self
            .shared
            .ask_index(|index| index.bad(None))?
            .into_iter()
            .map(|(address, _, bad)| (address, bad.length))
            .collect())
    }

    /// Whether a bad record of the chunk is quarantined. Blocks on the index.
    pub(crate) fn has_quarantined(&self, address: &ChunkAddress) -> Result<bool, IndexError> {
        Ok(!self.shared.ask_index(|index| index.bad(Some(address)))?.is_empty())
    }

    /// The scrub's progress.
    pub(crate) fn scrubbed(&self) -> ScrubCursor {
        self.shared.scrubbed().mark
    }

    /// Stores the scrub's progress and each slot's scrub time. Blocks on the disk.
    pub(crate) fn leave_scrubbed(&self, mark: ScrubCursor) -> io::Result<()> {
        let bytes = {
            let mut scrubbed = self.shared.scrubbed();
            scrubbed.mark = mark;
            scrubbed.encode()
        };
        let _writing = self.shared.hangs.writing(self.shared.clock.monotonic());
        self.shared.folder.leave_scrubbed(&bytes)
    }

    /// Records that the whole slot was scrubbed at `now_ms` or since.
    pub(crate) fn slot_read_back(&self, slot: Slot, now_ms: u64) {
        self.shared.scrubbed().read_back(slot, now_ms);
    }

    /// When a slot was last fully scrubbed, in milliseconds since 1970; 0: never.
    pub(crate) fn slot_scrubbed_ms(&self, slot: Slot) -> u64 {
        self.shared.scrubbed().slot_ms(slot)
    }

    /// The same of the slot that has waited longest.
    pub(crate) fn oldest_slot_ms(&self) -> u64 {
        self.shared.scrubbed().oldest_ms()
    }

    /// Its status, for the masters, with its space as it was last queried. Never waits for the disk.
    pub fn report(&self) -> VolumeReport {
        let fault = match self.health() {
            VolumeHealth::Failed(reason) | VolumeHealth::Retired(reason) => Some(reason),
            VolumeHealth::Serving => self.unreadable().or_else(|| {
                self.hang().map(|hang| {
                    format!(
                        "{hang}. See the kernel's log, and whether its file system is frozen. It serves again by itself once it answers"
                    )
                })
            }),
        };
        let space = self.shared.last_space().filter(|_| fault.is_none());
        // Before the chunks are counted: a disk that says both that it is draining and that it is empty is taken out.
        let draining = self.shared.arrivals.are_over();
        let (live, quarantined) = self.shared.counts();
        let chunks = if draining || self.is_draining() { live + quarantined } else { live };
        VolumeReport {
            volume: self.id(),
            label: self.shared.folder.label(),
            capacity_bytes: space.map_or(0, |space| space.capacity_bytes),
            used_bytes: space.map_or(0, |space| space.used_bytes),
            free_bytes: space.filter(|_| !self.is_draining()).map_or(0, |space| space.free_bytes),
            chunks,
            damaged: self.shared.damaged.load(Ordering::Relaxed),
            fault,
            draining,
            slow: self.is_slow(),
            oldest_slot_ms: self.oldest_slot_ms(),
        }
    }

    /// The row of a chunk. Blocks on the index.
    pub(crate) fn find(&self, address: &ChunkAddress) -> Result<Option<ChunkRow>, IndexError> {
        self.shared.ask_index(|index| index.get(address))
    }

    /// The digest of the chunks of a slot. Blocks on the index the first time.
    pub(crate) fn digest(&self, slot: Slot) -> Result<SlotDigest, IndexError> {
        self.shared.ask_index(|index| self.shared.digests.get(index, slot))
    }

    /// To be held while upkeep reads a chunk from the disk. Waits for its other reads, and for a time for those of clients. Cancel-safe.
    pub(crate) async fn upkeep_turn(&self) -> turns::UpkeepTurn<'_> {
        self.shared.turns.for_upkeep(&*self.shared.clock).await
    }

    /// Rows in the order of (slot, address). Blocks on the index.
    pub(crate) fn scan(
        &self,
        after: ScanStart,
        last: Slot,
        limit: usize,
    ) -> Result<Vec<(ChunkAddress, ChunkRow)>, IndexError> {
        self.shared.ask_index(|index| index.scan(after, last, limit))
    }

    /// A chunk for reading, if it was read lately. Never waits for the disk.
    pub(crate) fn open_known(&self, address: &ChunkAddress) -> Option<ChunkReader> {
        read::open_known(&self.shared, address)
    }

    /// A chunk for reading, of which the bytes `first` are read next. Blocks on the disk.
    pub(crate) fn open(&self, address: &ChunkAddress, first: Range<u32>) -> Result<ChunkReader, ReadError> {
        self.shared.hangs.check_reads().map_err(io::Error::other)?;
        match read::open(&self.shared, address, &first) {
            Err(ReadError::Absent) if self.take_back(address)? => read::open(&self.shared, address, &first),
            opened => opened,
        }
    }

    /// The outboard or head of a chunk and all its bytes, in one read past the page cache. `None`: they do not verify. Blocks on the disk.
    pub(crate) fn read_whole(&self, address: &ChunkAddress) -> Result<Option<(Bytes, Bytes)>, ReadError> {
        match read::check(&self.shared, address)? {
            Checked::Absent => Err(ReadError::Absent),
            Checked::Good(_, record) => Ok(Some((record.proof, record.body))),
            Checked::Bad(..) => Ok(None),
        }
    }

    /// Checks for a chunk before it is put or touched: a replica is read from the disk and hashed, and quarantined if it is
    /// bad. Blocks on the disk.
    pub(crate) fn prepare(&self, address: &ChunkAddress) -> Result<Prepared, ReadError> {
        let arrival = self.shared.arrivals.expect();
        let absent = Prepared { trusted_from: self.shared.appended(), verified_ms: 0, row: None, arrival };
        if seeded_bug("receipt-without-rehash")
            && let Some(row) = self.find(address)?
        {
            return Ok(Prepared { trusted_from: row.position, row: Some(row), ..absent });
        }
        let checked = match read::check(&self.shared, address)? {
            Checked::Absent if self.take_back(address)? => read::check(&self.shared, address)?,
            checked => checked,
        };
        match checked {
            Checked::Absent => Ok(absent),
            Checked::Good(row, _) => {
                let verified_ms = self.shared.clock.wall_ms();
                Ok(Prepared { trusted_from: row.position, verified_ms, row: Some(row), ..absent })
            }
            Checked::Bad(row, bad) => {
                let (address, position) = (*address, row.position);
                self.shared.quarantine.found_bad(address, position, bad.why, self.shared.clock.monotonic());
                // If the volume no longer takes changes, it will not take the chunk either.
                let _ = self.ask_blocking(|answer| VolumeOp::Quarantine { address, position, bad, answer });
                Ok(absent)
            }
        }
    }

    /// Verifies a chunk from disk; a bad replica is quarantined. `None`: there is no good one. Blocks on the disk.
    pub(crate) fn verify(&self, address: &ChunkAddress) -> Result<Option<ChunkRow>, ReadError> {
        let prepared = self.prepare(address)?;
        let Some(row) = prepared.row else { return Ok(None) };
        let (address, position, verified_ms) = (*address, row.position, prepared.verified_ms);
        // Only a note: losing it costs nothing.
        let _ = self.send_blocking(VolumeOp::Verified { address, position, verified_ms });
        Ok(Some(ChunkRow { verified_ms, ..row }))
    }

    /// Makes a chunk durable. Dropping the future leaves it open whether it is.
    pub(crate) async fn put(
        &self,
        chunk: VerifiedChunk,
        touched: Stamp,
        prepared: Prepared,
    ) -> Result<PlacedChunk, AppendError> {
        let Prepared { trusted_from, verified_ms, arrival, .. } = prepared;
        self.ask(|answer| VolumeOp::Put { chunk, touched, verified_ms, trusted_from, answer, arrival }).await
    }

    /// Attests a chunk that [`Volume::prepare`] found good. `None`: it has gone since.
    pub(crate) async fn touch(
        &self,
        address: ChunkAddress,
        touched: Stamp,
        prepared: Prepared,
    ) -> Result<Option<PlacedChunk>, AppendError> {
        let Prepared { trusted_from: position, verified_ms, .. } = prepared;
        self.ask(|answer| VolumeOp::Touch { address, touched, verified_ms, position, answer }).await
    }

    /// Removes a chunk, durably, if `remove_if` says so at the moment at which nothing else can happen to it. After an error for a disk
    /// that hangs, the chunk is removed before the volume serves again, or not at all.
    pub(crate) async fn remove(
        &self,
        address: ChunkAddress,
        remove_if: RemoveIf,
    ) -> Result<RemoveOutcome, AppendError> {
        // A caller that was told of a hang has gone on, and may have removed the replica that this one was to leave.
        let (hangs, before) = (Arc::clone(&self.shared.hangs), self.shared.hangs.count());
        let remove_if = Box::new(move |holding| hangs.count() == before && remove_if(holding));
        self.ask(|answer| VolumeOp::Remove { address, remove_if, answer }).await
    }

    /// Makes the reserve again if it was used up and there is space. Without it the volume reports no free space, so nobody would write to it.
    /// Cancel-safe.
    pub(crate) async fn restore_reserve(&self) -> Result<(), AppendError> {
        if self.shared.reserve_bytes() >= u64::from(self.shared.pack_bytes) {
            return Ok(());
        }
        self.ask(|answer| VolumeOp::RestoreReserve { answer }).await
    }

    /// Moves the live records of a sealed pack elsewhere and deletes it. Blocks on the disk, and on another compaction.
    pub fn compact(&self, pack: PackNumber) -> Result<Compaction, CompactError> {
        self.shared.hangs.check_writes().map_err(AppendError::from)?;
        let _alone = self.shared.compacting.lock().unwrap_or_else(PoisonError::into_inner);
        compact::compact(self, pack)
    }

    /// Finishes queued changes, flushes the index and writes the clean-stop marker. Later changes are refused; the
    /// directory is unlocked when the volume is dropped.
    pub async fn stop(&self) -> Result<(), AppendError> {
        self.ask(|answer| VolumeOp::Stop { answer }).await
    }

    fn queue(&self) -> &mpsc::Sender<VolumeOp> {
        self.queue.as_ref().expect("only dropping takes it")
    }

    /// If the disk hangs meanwhile, that is an error, and it stays open whether the job is done.
    async fn ask<T>(&self, job: impl FnOnce(Answer<T>) -> VolumeOp) -> Result<T, AppendError> {
        let (answer, receiver) = oneshot::channel();
        let answered = async {
            self.queue().send(job(answer)).await.map_err(|_| gone())?;
            self.worker.sent().await;
            receiver.await.map_err(|_| gone())?
        };
        tokio::select! {
            biased;
            hang = self.shared.hangs.begun() => Err(hang.into()),
            answered = answered => answered,
        }
    }

    fn ask_blocking<T>(&self, job: impl FnOnce(Answer<T>) -> VolumeOp) -> Result<T, AppendError> {
        let (answer, receiver) = oneshot::channel();
        self.send_blocking(job(answer))?;
        self.wait_blocking(receiver)
    }

    fn wait_blocking<T>(&self, answer: oneshot::Receiver<Result<T, AppendError>>) -> Result<T, AppendError> {
        self.worker.wait_blocking(answer).ok_or_else(gone)?
    }

    fn send_blocking(&self, job: VolumeOp) -> Result<(), AppendError> {
        self.shared.hangs.check_writes()?;
        if self.worker.send_blocking(self.queue(), job) { Ok(()) } else { Err(gone()) }
    }
}

impl Drop for Volume {
    /// Waits until the appender has finished what it was given: the directory's lock must not outlive the volume.
    fn drop(&mut self) {
        drop(self.queue.take());
        self.worker.join();
    }
}

/// The appender has stopped.
fn gone() -> AppendError {
    AppendError::Failed("it has stopped".to_owned())
}

#[cfg(test)]
mod tests;
