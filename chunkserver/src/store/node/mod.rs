//! All volumes of a node as one store.
//!
//! A chunk is stored on one of the volumes; a lookup queries each. A new chunk goes to a volume with free space, chosen by its
//! address; if that fails or fills up during the write, the next one takes it. A stalled volume is used last. A draining volume
//! gets no new chunks. Blocking work runs on a bounded pool.

mod drain;
mod duplicates;
mod fragments;
mod readers;
mod reported;
mod unsettled;

pub(crate) use fragments::DiskChoice;

use self::readers::Readers;
use self::reported::Reports;
use self::unsettled::UnsettledChunks;
use super::index::{ChunkRow, IndexError, ScanStart};
use super::volume::{AppendError, ChunkReader, Prepared, ReadError, RemoveIf, RemoveOutcome, ScrubCursor, Volume};
use bytes::Bytes;
use cairn_common::backup::pieces;
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::ids::{Slot, Stamp, VolumeId};
use cairn_common::limits::INVENTORY_PAGE_MAX;
use cairn_common::ring::SLOTS;
use cairn_common::seam::{Pool, Shortage};
use cairn_common::wire::chunk::{ChunkStat, HeldChunk, SlotDigest};
use cairn_common::wire::master::VolumeReport;
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, PoisonError, RwLock};

/// Rows of one volume that a digest looks at together.
const DIGEST_ROWS: usize = 4096;
/// Most bytes that are copied out of the page cache on a thread that others wait for: a whole fragment of 4+2.
const READ_HERE_BYTES: u32 = 1 << 20;

/// The volumes of a node.
pub struct Store {
    volumes: RwLock<Arc<[Arc<Volume>]>>,
    readers: Readers,
    reports: Reports,
    unsettled: UnsettledChunks,
    /// Whether a chunk may be on more than one volume.
    may_have_duplicates: AtomicBool,
}

/// A chunk that is durable on this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredCopy {
    /// On which volume.
    pub volume: VolumeId,
    /// Its length, in bytes.
    pub length: u32,
}

/// A chunk that was not stored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PutError {
    /// No volume has free space.
    #[error("no volume has free space")]
    Full,
    /// Every volume with free space failed; the last one's error.
    #[error("volume {volume}: {reason}")]
    Failed {
        /// Which.
        volume: VolumeId,
        /// Why.
        reason: String,
    },
    /// No volume is in service.
    #[error("no volume is in service")]
    NoVolume,
    /// Every volume in service has another fragment of the stripe.
    #[error("every disk in service has another fragment of the stripe")]
    NoOtherVolume,
    /// The process or the machine is temporarily out of a resource.
    #[error(transparent)]
    Short(Shortage),
}

impl PutError {
    fn of_append(volume: &Volume, error: &AppendError) -> PutError {
        match error {
            AppendError::Full => PutError::Full,
            AppendError::Short(shortage) => PutError::Short(*shortage),
            error => PutError::Failed { volume: volume.id(), reason: error.to_string() },
        }
    }

    fn of_read(volume: &Volume, error: &ReadError) -> PutError {
        let failed = || PutError::Failed { volume: volume.id(), reason: error.to_string() };
        error.shortage().map_or_else(failed, PutError::Short)
    }
}

/// The volumes that a chunk may be written to, best first.
struct WriteCandidate {
    volume: Arc<Volume>,
    prepared: Prepared,
}

impl WriteCandidate {
    /// Looks at what a volume has of a chunk. Blocks on the disk.
    fn look(volume: &Arc<Volume>, address: &ChunkAddress) -> Result<WriteCandidate, ReadError> {
        Ok(WriteCandidate { volume: Arc::clone(volume), prepared: volume.prepare(address)? })
    }

    /// Those of `volumes` that have a good replica. An error: there is none, and one of them cannot say.
    fn with_copy<'a>(
        volumes: impl Iterator<Item = &'a Arc<Volume>>,
        address: &ChunkAddress,
    ) -> Result<Vec<WriteCandidate>, PutError> {
        let (mut copies, mut silent) = (Vec::new(), None);
        for volume in volumes {
            match WriteCandidate::look(volume, address) {
                Ok(target) if target.prepared.row.is_some() => copies.push(target),
                Ok(_) => {}
                Err(error) => silent = Some(PutError::of_read(volume, &error)),
            }
        }
        silent.filter(|_| copies.is_empty()).map_or(Ok(copies), Err)
    }
}

/// Which chunks a window may have attested without their bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DedupScope {
    /// Those it wrote or found before.
    Window,
    /// All of its domain.
    Domain,
}

impl Store {
    /// A store of these volumes; blocking work runs on `pool`.
    pub fn new(volumes: Vec<Arc<Volume>>, pool: Pool) -> Store {
        Store {
            volumes: RwLock::new(volumes.into()),
            readers: Readers::new(pool),
            reports: Reports::new(),
            unsettled: UnsettledChunks::default(),
            may_have_duplicates: AtomicBool::new(true),
        }
    }

    /// The volumes as they are now, in service or not. One that is replaced is closed only when nobody holds it.
    pub fn volumes(&self) -> Arc<[Arc<Volume>]> {
        Arc::clone(&self.volumes.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// The same one at a time, for long work: it holds no other than the one that it is at.
    pub(crate) fn each_volume(&self) -> impl Iterator<Item = Arc<Volume>> + Send + use<> {
        Vec::from_iter(self.volumes().iter().map(Arc::downgrade)).into_iter().filter_map(|volume| volume.upgrade())
    }

    /// Adds or removes volumes.
    pub(crate) fn change_volumes(&self, change: impl FnOnce(&mut Vec<Arc<Volume>>)) {
        let mut volumes = self.volumes.write().unwrap_or_else(PoisonError::into_inner);
        let mut changed = volumes.to_vec();
        change(&mut changed);
        *volumes = changed.into();
        self.set_may_have_duplicates(true);
    }

    /// Notes whether a chunk may be on more than one volume, and returns what was noted before.
    pub(crate) fn set_may_have_duplicates(&self, may_have: bool) -> bool {
        self.may_have_duplicates.swap(may_have, Ordering::SeqCst)
    }

    /// How many volumes take new chunks; one at least.
    pub(crate) fn disks(&self) -> usize {
        self.volumes().iter().filter(|volume| volume.is_serving() && !volume.is_draining()).count().max(1)
    }

    /// Whether the disk of any volume hangs.
    pub(crate) fn has_hanging_disk(&self) -> bool {
        self.volumes().iter().any(|volume| volume.hang().is_some())
    }

    /// Whether one of them may take a chunk of `length` bytes. Waits for the disks.
    pub(crate) async fn has_room_for(&self, address: ChunkAddress, length: u32) -> bool {
        // Backups may use space that other chunks do not get.
        if address.domain == pieces::domain() {
            return true;
        }
        if address.is_fragment() {
            return self.has_disk_for(address, length, DiskChoice::default()).await;
        }
        let volumes = self.volumes();
        let is_full = move |volume: &Volume| volume.space().is_ok_and(|space| space.free_bytes < u64::from(length));
        self.run(move || volumes.iter().any(|it| it.is_serving() && !it.is_draining() && !is_full(it))).await
    }

    /// Makes a chunk durable on one volume. `touched`: start of the upload window that wrote it. An existing replica is read from
    /// the disk and hashed first, and replaced if it is bad. Dropping the future leaves it open whether the chunk is stored.
    pub async fn put(&self, chunk: VerifiedChunk, touched: Stamp) -> Result<StoredCopy, PutError> {
        let address = chunk.address();
        if address.is_fragment() {
            return self.put_fragment(chunk, touched, DiskChoice::default()).await;
        }
        let volumes = self.volumes();
        let (targets, mut failed) = self.run(move || targets(&volumes, &address)).await;
        for WriteCandidate { volume, prepared } in targets {
            match volume.put(chunk.clone(), touched, prepared).await {
                Ok(placed) => return Ok(StoredCopy { volume: volume.id(), length: placed.length }),
                Err(AppendError::Full) => {
                    if failed == PutError::NoVolume {
                        failed = PutError::Full;
                    }
                }
                Err(error) => failed = PutError::of_append(&volume, &error),
            }
        }
        Err(failed)
    }

    /// Attests a chunk anew for the window that wrote or found it here, after verifying it; with [`DedupScope::Domain`] also for a
    /// window that never showed its bytes. `None`: it is not here, or is not for this window: a caller that cannot show the bytes and
    /// may not read everything learns nothing (P5).
    pub async fn touch(
        &self,
        address: ChunkAddress,
        touched: Stamp,
        finding: DedupScope,
    ) -> Result<Option<StoredCopy>, PutError> {
        let volumes = self.volumes();
        let prepared = self.run(move || {
            let mine = |volume: &&Arc<Volume>| {
                let row = volume.find(&address).ok().flatten();
                volume.is_serving() && row.is_some_and(|row| finding == DedupScope::Domain || row.touched == touched)
            };
            WriteCandidate::with_copy(volumes.iter().filter(mine), &address)
        });
        for WriteCandidate { volume, prepared } in prepared.await? {
            match volume.touch(address, touched, prepared).await {
                Ok(Some(placed)) => return Ok(Some(StoredCopy { volume: volume.id(), length: placed.length })),
                Ok(None) => {}
                Err(error) => return Err(PutError::of_append(&volume, &error)),
            }
        }
        Ok(None)
    }

    /// A chunk for reading, on whichever volume has it; volumes that no longer take changes are asked last. Its bytes `first` are read next.
    pub(crate) async fn open(&self, address: ChunkAddress, first: Range<u32>) -> Result<ChunkReader, ReadError> {
        let volumes = self.volumes();
        let mut serving = volumes.iter().filter(|volume| volume.is_serving());
        if let Some(reader) = serving.find_map(|volume| volume.open_known(&address)) {
            return Ok(reader);
        }
        let find = move || {
            let (serving, others): (Vec<_>, Vec<_>) = volumes.iter().partition(|volume| volume.is_serving());
            let mut error = ReadError::Absent;
            for volume in serving.into_iter().chain(others) {
                match volume.open(&address, first.clone()) {
                    Err(ReadError::Absent) => {}
                    Err(failed) => error = failed,
                    opened => return opened,
                }
            }
            Err(error)
        };
        self.run(find).await
    }

    /// The scrub's progress: that of the disk that is furthest behind.
    pub(crate) fn scrubbed(&self) -> ScrubCursor {
        let volumes = self.volumes();
        let marks = volumes.iter().filter(|volume| volume.is_serving()).map(|volume| volume.scrubbed());
        marks.min_by_key(|mark| (mark.ended_ms, mark.slot)).unwrap_or_default()
    }

    /// The oldest scrub time of any slot, in milliseconds since 1970; 0: some slot was never scrubbed.
    pub(crate) fn oldest_slot_ms(&self) -> u64 {
        let volumes = self.volumes();
        let serving = volumes.iter().filter(|volume| volume.is_serving());
        serving.map(|volume| volume.oldest_slot_ms()).min().unwrap_or(0)
    }

    /// Stores the scrub's progress on every disk. Where that fails, the next start reads more.
    pub(crate) async fn leave_scrubbed(&self, mark: ScrubCursor) {
        let volumes = self.volumes();
        let leave = move || {
            for volume in volumes.iter().filter(|volume| volume.is_serving()) {
                if let Err(error) = volume.leave_scrubbed(mark) {
                    tracing::debug!(volume = %volume.id(), %error, "how far the scrub is was not left on the disk");
                }
            }
        };
        self.run(leave).await;
    }

    /// Bytes of a chunk. What the page cache has is copied here and now: that takes less time than asking another thread for it.
    pub(crate) async fn read(&self, reader: &ChunkReader, start: u32, end: u32) -> io::Result<Bytes> {
        if end - start <= READ_HERE_BYTES
            && let Some(bytes) = reader.read_cached(start, end)
        {
            return Ok(bytes);
        }
        let reader = reader.clone();
        self.run(move || reader.read(start, end)).await
    }

    /// What is known about a chunk without reading it. An error also if it may be only on a disk that hangs: it must not count as lost.
    pub async fn stat(&self, address: ChunkAddress) -> Result<Option<ChunkStat>, IndexError> {
        let volumes = self.volumes();
        let find = move || {
            for volume in volumes.iter().filter(|volume| volume.is_serving()) {
                if let Some(row) = volume.find(&address)? {
                    let ChunkRow { length, verified_ms, .. } = row;
                    let slot_scrubbed_ms = volume.slot_scrubbed_ms(address.slot());
                    return Ok(Some(ChunkStat { length, volume: volume.id(), verified_ms, slot_scrubbed_ms }));
                }
            }
            for volume in volumes.iter() {
                if let Some(hang) = volume.hang()
                    && volume.find(&address)?.is_some()
                {
                    return Err(IndexError(hang.to_string()));
                }
            }
            Ok(None)
        };
        self.run(find).await
    }

    /// Those of `chunks` that no volume in service is known to have.
    pub(crate) async fn lacking(&self, mut chunks: Vec<ChunkAddress>) -> Vec<ChunkAddress> {
        let volumes = self.volumes();
        let look = move || {
            let has = |volume: &Volume, address: &ChunkAddress| {
                volume.is_serving() && matches!(volume.find(address), Ok(Some(_)))
            };
            chunks.retain(|address| !volumes.iter().any(|volume| has(volume, address)));
            chunks
        };
        self.run(look).await
    }

    /// Verifies every replica of a chunk from disk; bad ones are quarantined. Returns whether a good one is left.
    pub async fn verify(&self, address: ChunkAddress) -> Result<bool, ReadError> {
        let volumes = self.volumes();
        let check = move || {
            let mut good = false;
            for volume in volumes.iter().filter(|volume| volume.is_serving()) {
                good |= volume.verify(&address)?.is_some();
            }
            Ok(good)
        };
        self.run(check).await
    }

    /// Verifies a chunk from disk, and has every removal spare it that was decided on before `touched` or has been done by now: its
    /// length, if a good replica is on a volume in service, fsynced.
    pub async fn confirm(&self, address: ChunkAddress, touched: Stamp) -> Result<Option<u32>, PutError> {
        let volumes = self.volumes();
        let prepared = self.run(move || {
            let serving = volumes.iter().filter(|volume| volume.is_serving());
            WriteCandidate::with_copy(serving, &address)
        });
        for WriteCandidate { volume, prepared } in prepared.await? {
            match volume.touch(address, touched, prepared).await {
                Ok(Some(placed)) => return Ok(Some(placed.length)),
                Ok(None) => {}
                Err(error) => return Err(PutError::of_append(&volume, &error)),
            }
        }
        Ok(None)
    }

    /// Whether a bad record of the chunk is quarantined on any volume.
    pub async fn is_quarantined(&self, address: ChunkAddress) -> Result<bool, IndexError> {
        let volumes = self.volumes();
        let look = move || {
            for volume in volumes.iter().filter(|volume| volume.is_serving()) {
                if volume.has_quarantined(&address)? {
                    return Ok(true);
                }
            }
            Ok(false)
        };
        self.run(look).await
    }

    /// Removes every replica of a chunk, durably, each if `remove_if` agrees when no other change can intervene.
    pub async fn remove(
        &self,
        address: ChunkAddress,
        remove_if: impl Fn() -> RemoveIf,
    ) -> Result<RemoveOutcome, AppendError> {
        let mut result = RemoveOutcome::Absent;
        for volume in self.volumes().iter().filter(|volume| volume.is_serving()) {
            match volume.remove(address, remove_if()).await? {
                RemoveOutcome::Absent => {}
                RemoveOutcome::Removed if result == RemoveOutcome::Kept => {}
                removal => result = removal,
            }
        }
        Ok(result)
    }

    /// Digests of the slots `first..first + count` in which something is held.
    pub async fn digests(&self, first: Slot, count: u32) -> Result<Vec<SlotDigest>, IndexError> {
        let end = (u32::from(first.0).saturating_add(count)).min(SLOTS as u32);
        let Some(last) = end.checked_sub(1).filter(|last| *last >= u32::from(first.0)) else { return Ok(Vec::new()) };
        let (volumes, last) = (self.volumes(), Slot(last as u16));
        let digest = move || {
            let mut digests: BTreeMap<Slot, SlotDigest> = BTreeMap::new();
            let mut after = ScanStart::SlotStart(first);
            loop {
                let rows = merged(&volumes, after, last, DIGEST_ROWS)?;
                let Some(held) = rows.last() else { break };
                after = ScanStart::Chunk(held.address.slot(), held.address);
                for held in &rows {
                    let slot = held.address.slot();
                    let digest = digests.entry(slot).or_insert(SlotDigest { slot, chunks: 0, digest: [0; 16] });
                    digest.add(&held.address);
                }
            }
            Ok(digests.into_values().collect())
        };
        self.run(digest).await
    }

    /// The same from memory, while no chunk is known to be on two volumes. One that is counts twice, and cancels out of its digest.
    pub(crate) async fn kept_digests(&self, first: Slot, count: u16) -> Result<Vec<SlotDigest>, IndexError> {
        let volumes = self.volumes();
        if volumes.len() > 1 && self.may_have_duplicates.load(Ordering::SeqCst) {
            return self.digests(first, count.into()).await;
        }
        let of_slot = move |slot: Slot| {
            let mut sum = SlotDigest { slot, chunks: 0, digest: [0; 16] };
            for volume in volumes.iter().filter(|volume| volume.is_serving()) {
                sum.merge(&volume.digest(slot)?);
            }
            Ok(Some(sum).filter(|sum| sum.chunks > 0))
        };
        self.run(move || (first.0..first.0 + count).filter_map(|slot| of_slot(Slot(slot)).transpose()).collect()).await
    }

    /// Those of `chunks` that a volume in service has.
    pub(crate) async fn held(&self, chunks: Vec<ChunkAddress>) -> Result<Vec<HeldChunk>, IndexError> {
        let volumes = self.volumes();
        let find = move |address: ChunkAddress| {
            let mut newest: Option<HeldChunk> = None;
            for volume in volumes.iter().filter(|volume| volume.is_serving()) {
                let held = volume.find(&address)?.map(|row| held_on(volume, address, row));
                newest = newest.into_iter().chain(held).max_by_key(|held| held.touched);
            }
            Ok(newest)
        };
        self.run(move || chunks.into_iter().filter_map(|address| find(address).transpose()).collect()).await
    }

    /// What is held in a slot, by address, after `after`, at most [`INVENTORY_PAGE_MAX`].
    pub async fn inventory(&self, slot: Slot, after: Option<ChunkAddress>) -> Result<Vec<HeldChunk>, IndexError> {
        let volumes = self.volumes();
        let after = after.map_or(ScanStart::SlotStart(slot), |address| ScanStart::Chunk(slot, address));
        self.run(move || merged(&volumes, after, slot, INVENTORY_PAGE_MAX)).await
    }

    /// Asks every disk for its space, so that [`Store::reports`] are up to date. Waits for the disks.
    pub async fn refresh(&self) {
        let volumes = self.volumes();
        let ask = move || {
            for volume in volumes.iter().filter(|volume| volume.is_serving()) {
                if let Err(error) = volume.space() {
                    tracing::warn!(volume = %volume.id(), %error, "the space of a volume is not known");
                }
            }
        };
        self.run(ask).await;
    }

    /// Each volume's status, as far as is known without waiting for any disk.
    pub fn reports(&self) -> Vec<VolumeReport> {
        self.volumes().iter().map(|volume| volume.report()).collect()
    }
}

/// Where a chunk may go: the volume that has a good replica, or else all with space, in the order that its address chooses. And the error if
/// there is none.
fn targets(volumes: &[Arc<Volume>], address: &ChunkAddress) -> (Vec<WriteCandidate>, PutError) {
    let (mut without, mut failed) = (Vec::new(), PutError::NoVolume);
    for volume in volumes.iter().filter(|volume| volume.is_serving() && !volume.is_draining()) {
        match WriteCandidate::look(volume, address) {
            // It began draining meanwhile, and may have reported that it is empty.
            Ok(_) if volume.is_draining() => {}
            Ok(target) if target.prepared.row.is_some() => return (vec![target], failed),
            Ok(target) => without.push(target),
            Err(error) => {
                tracing::warn!(volume = %volume.id(), %error, "a volume cannot say what it has");
                failed = PutError::of_read(volume, &error);
            }
        }
    }
    (best_first(address, without, |target| &target.volume), failed)
}

/// Volumes in the order in which to try them: one drawn by free space, then the emptiest, and slow ones last.
fn best_first<T>(address: &ChunkAddress, targets: Vec<T>, volume: impl Fn(&T) -> &Volume) -> Vec<T> {
    if targets.len() < 2 {
        return targets;
    }
    let free = |target: &T| volume(target).space().map_or(0, |space| space.free_bytes);
    let slow: Vec<bool> = targets.iter().map(|target| volume(target).is_slow()).collect();
    let weights: Vec<u64> =
        targets.iter().zip(&slow).map(|(target, slow)| if *slow { 0 } else { free(target) }).collect();
    let first = choose(address, &weights);
    let mut targets: Vec<(usize, T)> = targets.into_iter().enumerate().collect();
    targets.sort_by_key(|(index, _)| (slow[*index], *index != first, std::cmp::Reverse(weights[*index])));
    targets.into_iter().map(|(_, target)| target).collect()
}

/// Which of several volumes a chunk goes to: weighted by free space, decided by the chunk's address.
fn choose(address: &ChunkAddress, weights: &[u64]) -> usize {
    // In MiB, so that the sum fits whatever the volumes' sizes.
    let weights: Vec<u64> = weights.iter().map(|bytes| bytes >> 20).collect();
    let total: u64 = weights.iter().sum();
    if total == 0 {
        return 0;
    }
    let hash = blake3::derive_key("cairn 2026 choice of a volume", &address.to_bytes());
    let mut draw = u64::from_le_bytes([hash[0], hash[1], hash[2], hash[3], hash[4], hash[5], hash[6], hash[7]]) % total;
    for (index, weight) in weights.iter().enumerate() {
        match draw.checked_sub(*weight) {
            Some(rest) => draw = rest,
            None => return index,
        }
    }
    unreachable!("the draw is below the sum of all weights")
}

fn held_on(volume: &Volume, address: ChunkAddress, row: ChunkRow) -> HeldChunk {
    HeldChunk { address, length: row.length, volume: volume.id(), touched: row.touched.max(volume.touch_floor()) }
}

/// Rows of all volumes in service in one order, each chunk once.
fn merged(
    volumes: &[Arc<Volume>],
    mut after: ScanStart,
    last: Slot,
    limit: usize,
) -> Result<Vec<HeldChunk>, IndexError> {
    let mut rows: BTreeMap<(Slot, ChunkAddress), HeldChunk> = BTreeMap::new();
    // Each has about its share of the next rows, so little is read in vain.
    let share = (limit * 3 / 2).div_ceil(volumes.len().max(1)).min(limit);
    while rows.len() < limit {
        // Up to where every volume has listed all that it has.
        let mut end: Option<(Slot, ChunkAddress)> = None;
        for volume in volumes.iter().filter(|volume| volume.is_serving()) {
            let page = volume.scan(after, last, share)?;
            let cut = page.last().filter(|_| page.len() == share).map(|(address, _)| (address.slot(), *address));
            end = end.into_iter().chain(cut).min();
            for (address, row) in page {
                let held = held_on(volume, address, row);
                let known = rows.entry((address.slot(), address)).or_insert(held);
                known.touched = known.touched.max(held.touched);
            }
        }
        let Some(end) = end else { break };
        rows.retain(|key, _| *key <= end);
        after = ScanStart::Chunk(end.0, end.1);
    }
    Ok(rows.into_values().take(limit).collect())
}

#[cfg(test)]
mod tests;
