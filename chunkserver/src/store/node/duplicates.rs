//! Chunks stored on several volumes of a node, and removing all replicas but one.
//!
//! A volume that was out for some runs returns with chunks that were re-replicated to the others meanwhile. Two replicas on
//! one node count as one, and take the space of two.

use super::super::index::{IndexError, ScanStart};
use super::super::volume::{AppendError, ReadError, RemoveOutcome, ReplicaTimes, Volume};
use super::{DIGEST_ROWS, Store};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{Slot, Stamp};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A duplicate replica that was not removed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DuplicateError {
    /// A replica cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// A volume does not know what it holds.
    #[error(transparent)]
    Index(#[from] IndexError),
    /// A replica cannot be removed.
    #[error(transparent)]
    Append(#[from] AppendError),
}

/// Some of the chunks that are on several volumes.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct DuplicateChunks {
    pub(crate) chunks: Vec<ChunkAddress>,
    /// Where the scan resumes; `None`: these are the last.
    pub(crate) next: Option<ScanStart>,
}

impl Store {
    /// Scans the next batch of stored chunks for those on more than one volume in service.
    pub(crate) async fn doubles(&self, after: ScanStart) -> Result<DuplicateChunks, IndexError> {
        let volumes: Vec<Arc<Volume>> = self.volumes().iter().filter(|volume| volume.is_serving()).cloned().collect();
        if volumes.len() < 2 {
            return Ok(DuplicateChunks::default());
        }
        self.run(move || doubles(&volumes, after)).await
    }

    /// Keeps one replica of a chunk: one that was just verified, preferably one that a window may rely on. The others are removed,
    /// unless touched at `horizon` or later, because a receipt names the volume. Returns whether only one is left.
    pub(crate) async fn remove_duplicates(
        &self,
        address: ChunkAddress,
        horizon: Stamp,
    ) -> Result<bool, DuplicateError> {
        let volumes: Vec<Arc<Volume>> = self.volumes().iter().filter(|volume| volume.is_serving()).cloned().collect();
        let Some(kept) = self.run(move || good_copy(&volumes, &address, horizon)).await? else { return Ok(false) };
        let mut alone = true;
        for other in self.volumes().iter().filter(|volume| volume.is_serving() && volume.id() != kept.id()) {
            alone &= remove_beside(other, Arc::clone(&kept), address, horizon).await? != RemoveOutcome::Kept;
        }
        Ok(alone)
    }

    /// Removes a quarantined replica from `volume`, if another volume has one that verifies now. `horizon` as for duplicates.
    pub(crate) async fn remove_replaced(
        &self,
        volume: &Volume,
        address: ChunkAddress,
        horizon: Stamp,
    ) -> Result<(), DuplicateError> {
        for other in self.each_volume().filter(|other| other.is_serving() && other.id() != volume.id()) {
            let verified = Arc::clone(&other);
            if self.run(move || verified.verify(&address)).await?.is_some() {
                remove_beside(volume, other, address, horizon).await?;
                break;
            }
        }
        Ok(())
    }
}

/// Removes a replica that no open window relies on, as long as `kept` has one.
async fn remove_beside(
    volume: &Volume,
    kept: Arc<Volume>,
    address: ChunkAddress,
    horizon: Stamp,
) -> Result<RemoveOutcome, AppendError> {
    let is_kept = move || kept.is_serving() && kept.find(&address).is_ok_and(|row| row.is_some());
    volume.remove(address, Box::new(move |holding: ReplicaTimes| holding.touched < horizon && is_kept())).await
}

fn doubles(volumes: &[Arc<Volume>], after: ScanStart) -> Result<DuplicateChunks, IndexError> {
    let mut rows: BTreeMap<(Slot, ChunkAddress), usize> = BTreeMap::new();
    // Up to where every volume has listed all that it has.
    let mut end: Option<(Slot, ChunkAddress)> = None;
    for volume in volumes {
        let page = volume.scan(after, Slot(u16::MAX), DIGEST_ROWS)?;
        let last = page.last().filter(|_| page.len() == DIGEST_ROWS).map(|(address, _)| (address.slot(), *address));
        end = match (end, last) {
            (Some(end), Some(last)) => Some(end.min(last)),
            (end, last) => end.or(last),
        };
        page.into_iter().for_each(|(address, _)| *rows.entry((address.slot(), address)).or_default() += 1);
    }
    let is_double = |key: &(Slot, ChunkAddress), count: usize| count > 1 && end.is_none_or(|end| *key <= end);
    let chunks = rows.into_iter().filter(|(key, count)| is_double(key, *count)).map(|((_, address), _)| address);
    Ok(DuplicateChunks { chunks: chunks.collect(), next: end.map(|(slot, address)| ScanStart::Chunk(slot, address)) })
}

/// The volume with the replica that was touched last, of those that are good. Bad ones are quarantined. `None` as well where every
/// replica was touched at `horizon` or later: none may be removed, so none is read.
fn good_copy(
    volumes: &[Arc<Volume>],
    address: &ChunkAddress,
    horizon: Stamp,
) -> Result<Option<Arc<Volume>>, ReadError> {
    let mut may_any_go = false;
    for volume in volumes {
        may_any_go |= volume.find(address)?.is_some_and(|row| row.touched.max(volume.touch_floor()) < horizon);
    }
    if !may_any_go {
        return Ok(None);
    }
    let mut best: Option<(Stamp, &Arc<Volume>)> = None;
    for volume in volumes {
        let Some(row) = volume.verify(address)? else { continue };
        let touched = row.touched.max(volume.touch_floor());
        if best.is_none_or(|(known, _)| known < touched) {
            best = Some((touched, volume));
        }
    }
    Ok(best.map(|(_, volume)| Arc::clone(volume)))
}
