//! Choosing a disk for a fragment: one that has no other of its stripe (C5).
//!
//! The fragments of a stripe arrive at the same time, from writers and from repair. So each chooses under a lock of its stripe, and claims its
//! disk until the index there has it.

use super::super::volume::{FragmentClaim, Volume};
use super::{PutError, Store, StoredCopy, WriteCandidate, best_first};
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::ids::{Stamp, VolumeId};
use cairn_common::stripe::StripeId;
use std::sync::{Arc, Mutex, PoisonError};

/// Stripes share a few locks, by their slot. They are held while indexes are asked, never while a fragment is read or written.
#[derive(Default)]
pub(super) struct StripeLocks([Mutex<()>; 32]);

/// Which disks a fragment may go to.
#[derive(Clone, Debug, Default)]
pub(crate) struct DiskChoice {
    /// None of these.
    pub(crate) excluded: Vec<VolumeId>,
    /// Where there is no other, one that has these fragments: they are not this node's own. Two nodes that are to swap fragments
    /// would otherwise wait for each other.
    pub(crate) beside: Vec<u8>,
}

impl Store {
    /// As [`Store::put`], of a fragment.
    pub(crate) async fn put_fragment(
        &self,
        fragment: VerifiedChunk,
        touched: Stamp,
        mut choice: DiskChoice,
    ) -> Result<StoredCopy, PutError> {
        let (address, mut failed) = (fragment.address(), None);
        loop {
            let (volumes, asked) = (self.volumes(), choice.clone());
            let prepare = move |locks: &StripeLocks| {
                let (volume, claim) = claim(&volumes, locks, address, &asked)?;
                Some((volume.id(), prepare(&volume, address, claim)))
            };
            let Some((id, target)) = self.run_with_locks(prepare).await else {
                let is_serving = self.volumes().iter().any(|volume| volume.is_serving());
                return Err(failed.unwrap_or(if is_serving { PutError::NoOtherVolume } else { PutError::NoVolume }));
            };
            failed = Some(match target {
                Ok(WriteCandidate { volume, prepared }) => {
                    match volume.put(fragment.clone(), touched, prepared).await {
                        Ok(placed) => return Ok(StoredCopy { volume: id, length: placed.length }),
                        Err(error) => PutError::of_append(&volume, &error),
                    }
                }
                Err(error) => error,
            });
            choice.excluded.push(id);
        }
    }

    /// As [`Store::confirm`], by the index alone.
    pub(crate) async fn confirm_unread(&self, address: ChunkAddress, touched: Stamp) -> Result<Option<u32>, PutError> {
        let volumes = self.volumes();
        let find = move || {
            let mut serving = volumes.iter().filter(|volume| volume.is_serving());
            serving.find_map(|volume| Some((Arc::clone(volume), volume.prepare_unread(&address).ok()??)))
        };
        let Some((volume, prepared)) = self.run(find).await else { return Ok(None) };
        let placed =
            volume.touch(address, touched, prepared).await.map_err(|error| PutError::of_append(&volume, &error))?;
        Ok(placed.map(|placed| placed.length))
    }

    /// Whether a volume has more than one fragment of a stripe, or cannot say.
    pub(crate) async fn has_several_fragments(&self, volume: VolumeId, stripe: StripeId) -> bool {
        let volume = self.volumes().iter().find(|other| other.id() == volume).cloned();
        self.run(move || volume.is_some_and(|volume| !volume.fragments_of(stripe).is_ok_and(|held| held.len() < 2)))
            .await
    }

    /// Whether a disk with space could take a fragment of `length` bytes now: it is not worth rebuilding otherwise.
    pub(crate) async fn has_disk_for(&self, address: ChunkAddress, length: u32, choice: DiskChoice) -> bool {
        let volumes = self.volumes();
        let has_space =
            move |volume: &Arc<Volume>| volume.space().is_ok_and(|space| space.free_bytes >= u64::from(length));
        self.run(move || allowed(&volumes, address, &choice).iter().any(has_space)).await
    }
}

/// The disks that a fragment may go to, of the best kind that there is: those that have it, those without its stripe, those with fragments that leave.
fn allowed(volumes: &[Arc<Volume>], address: ChunkAddress, choice: &DiskChoice) -> Vec<Arc<Volume>> {
    let Some((stripe, number)) = StripeId::split(&address) else { return Vec::new() };
    let mut kinds: [Vec<Arc<Volume>>; 3] = Default::default();
    let takes =
        |volume: &&Arc<Volume>| volume.is_serving() && !volume.is_draining() && !choice.excluded.contains(&volume.id());
    for volume in volumes.iter().filter(takes) {
        let kind = match volume.fragments_of(stripe) {
            Ok(held) if held.contains(&number) => 0,
            Ok(held) if held.is_empty() => 1,
            Ok(held) if held.iter().all(|other| choice.beside.contains(other)) => 2,
            Ok(_) => continue,
            Err(error) => {
                tracing::warn!(volume = %volume.id(), %error, "a volume cannot say what it has");
                continue;
            }
        };
        kinds[kind].push(Arc::clone(volume));
    }
    kinds.into_iter().find(|volumes| !volumes.is_empty()).unwrap_or_default()
}

fn claim(
    volumes: &[Arc<Volume>],
    locks: &StripeLocks,
    address: ChunkAddress,
    choice: &DiskChoice,
) -> Option<(Arc<Volume>, FragmentClaim)> {
    let _choosing =
        locks.0[usize::from(address.slot().0) % locks.0.len()].lock().unwrap_or_else(PoisonError::into_inner);
    let volume = best_first(&address, allowed(volumes, address, choice), |volume| volume).into_iter().next()?;
    let claim = volume.claim(address);
    Some((volume, claim))
}

fn prepare(volume: &Arc<Volume>, address: ChunkAddress, claim: FragmentClaim) -> Result<WriteCandidate, PutError> {
    volume.allow_fragments().map_err(|error| PutError::of_append(volume, &error))?;
    let target = WriteCandidate::look(volume, &address).map_err(|error| PutError::of_read(volume, &error))?;
    // It began draining meanwhile, and may have reported that it is empty.
    if volume.is_draining() {
        return Err(PutError::NoOtherVolume);
    }
    Ok(WriteCandidate { prepared: target.prepared.with_claim(claim), ..target })
}
