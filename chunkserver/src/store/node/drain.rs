//! Moving chunks from a disk to the node's other disks: to drain it, or to level them.

use super::super::index::{IndexError, ScanStart};
use super::super::volume::{ReadError, RemoveOutcome, ReplicaTimes, Volume};
use super::{DIGEST_ROWS, DiskChoice, PutError, Store, StoredCopy};
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::ids::{Slot, Stamp, VolumeId};
use std::sync::Arc;

/// A chunk that was not moved.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MoveError {
    /// It cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// No other disk takes it.
    #[error(transparent)]
    Put(#[from] PutError),
    /// The surplus replica cannot be removed.
    #[error(transparent)]
    Append(#[from] super::AppendError),
}

impl Store {
    /// The next chunks of a volume after `after`, with their lengths; none: there are no more.
    pub(crate) async fn chunks_of(
        &self,
        volume: &Arc<Volume>,
        after: ScanStart,
    ) -> Result<Vec<(ChunkAddress, u32)>, IndexError> {
        let volume = Arc::clone(volume);
        let scan = move || volume.scan(after, Slot(u16::MAX), DIGEST_ROWS);
        Ok(self.run(scan).await?.into_iter().map(|(address, row)| (address, row.length)).collect())
    }

    /// Moves a chunk from a draining volume to another one of this node, unless it was touched at `horizon` or later: a receipt names
    /// the volume, and must stay true while it can be used. It is removed only once the other replica is durable.
    pub(crate) async fn move_off(
        &self,
        from: &Arc<Volume>,
        address: ChunkAddress,
        horizon: Stamp,
    ) -> Result<(), MoveError> {
        let Some((chunk, touched)) = self.read_to_move(from, address, horizon).await? else { return Ok(()) };
        let stored = self.put(chunk, touched).await?;
        self.remove_moved(from, address, touched, stored).await
    }

    /// The same for a fragment, from any volume to `to`, unless that has another of its stripe. Returns whether it was tried.
    pub(crate) async fn move_fragment(
        &self,
        (from, to): (&Arc<Volume>, VolumeId),
        address: ChunkAddress,
        horizon: Stamp,
    ) -> Result<bool, MoveError> {
        let excluded = self.volumes().iter().map(|volume| volume.id()).filter(|other| *other != to).collect();
        let choice = DiskChoice { excluded, ..DiskChoice::default() };
        if !self.has_disk_for(address, 1, choice.clone()).await {
            return Ok(false);
        }
        let Some((fragment, touched)) = self.read_to_move(from, address, horizon).await? else {
            return Ok(false);
        };
        let stored = self.put_fragment(fragment.cold(), touched, choice).await?;
        self.remove_moved(from, address, touched, stored).await.map(|()| true)
    }

    /// As [`read`], after the reads of clients.
    async fn read_to_move(
        &self,
        from: &Arc<Volume>,
        address: ChunkAddress,
        horizon: Stamp,
    ) -> Result<Option<(VerifiedChunk, Stamp)>, ReadError> {
        let (_turn, volume) = (from.upkeep_turn().await, Arc::clone(from));
        self.run(move || read(&volume, address, horizon)).await
    }

    async fn remove_moved(
        &self,
        from: &Volume,
        address: ChunkAddress,
        touched: Stamp,
        stored: StoredCopy,
    ) -> Result<(), MoveError> {
        let to = self.volumes().iter().find(|volume| volume.id() == stored.volume).cloned();
        let is_there = move || to.is_some_and(|to| to.is_serving() && to.find(&address).is_ok_and(|row| row.is_some()));
        // A writer that touched it meanwhile relies on this replica.
        let remove_if = Box::new(move |holding: ReplicaTimes| holding.touched <= touched && is_there());
        if from.remove(address, remove_if).await? == RemoveOutcome::Kept {
            self.set_may_have_duplicates(true);
            tracing::debug!(%address, "a chunk was touched while it was moved to another disk");
        }
        Ok(())
    }
}

/// A chunk, verified from disk, and when it was touched last. `None`: it may not move yet, or there is no good replica.
fn read(volume: &Volume, address: ChunkAddress, horizon: Stamp) -> Result<Option<(VerifiedChunk, Stamp)>, ReadError> {
    let Some(row) = volume.find(&address)? else { return Ok(None) };
    let touched = row.touched.max(volume.touch_floor());
    // A bad replica is quarantined, and re-replicated from another node.
    if touched >= horizon || volume.verify(&address)?.is_none() {
        return Ok(None);
    }
    let reader = volume.open(&address, 0..0)?;
    let bytes = reader.read(0, reader.length())?;
    Ok(VerifiedChunk::check_with(address, reader.outboard().clone(), bytes).ok().map(|chunk| (chunk, touched)))
}
