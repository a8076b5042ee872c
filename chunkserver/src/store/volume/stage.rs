//! The effect of each change: decided against the current rows, in the order of the appender.

use super::super::index::{ChunkRow, IndexError};
use super::super::pack::{RecordHeader, SECTOR_BYTES};
use super::group::CommitGroup;
use super::job::{PlacedChunk, RemoveOutcome, ReplicaTimes, VolumeOp};
use super::shared::Shared;
use cairn_common::backup::pieces;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::Stamp;
use std::sync::atomic::Ordering;

/// What a record is for: chunks leave the reserve alone, removal and compaction do not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    Chunk,
    /// A chunk of the masters' backups. Each new backup frees what was removed since the last one, so a full disk still takes it.
    Backup,
    Upkeep,
}

impl Purpose {
    fn of_chunk(address: ChunkAddress) -> Purpose {
        if address.domain == pieces::domain() { Purpose::Backup } else { Purpose::Chunk }
    }
}

/// What became of a job when it was put into a group.
pub(super) enum Staged {
    /// It is in the group, or was answered.
    Done,
    /// It needs a pack with this much free space.
    NeedsRoom(Box<VolumeOp>, u32, Purpose),
}

/// Puts a job into the group. An error leaves the group unusable: its records and its changes may not agree.
pub(super) fn stage(shared: &Shared, group: &mut CommitGroup, job: VolumeOp) -> Result<Staged, IndexError> {
    let row = match job.address().map(|address| group.changes.row(&address)).transpose() {
        Ok(row) => row.flatten(),
        Err(error) => {
            job.refuse(error.clone().into());
            return Err(error);
        }
    };
    let job = match job {
        // A completely full disk can still report that there is nothing to remove.
        VolumeOp::Remove { address, answer, .. } if holding(shared, address, row)?.is_none() => {
            group.tell(answer, RemoveOutcome::Absent);
            return Ok(Staged::Done);
        }
        job => job,
    };
    if let Some((bytes, purpose)) = room_for(shared, group, &job, row.as_ref()) {
        return Ok(Staged::NeedsRoom(Box::new(job), bytes, purpose));
    }
    match job {
        VolumeOp::Put { chunk, touched, verified_ms, trusted_from, answer, arrival } => {
            let placed = match row.filter(|row| row.position >= trusted_from) {
                Some(row) => confirm(group, chunk.address(), row, touched, verified_ms),
                None => {
                    let (position, length) = (group.append_chunk(&chunk, touched), chunk.length());
                    group.changes.found(chunk.address(), ChunkRow { position, length, touched, verified_ms: 0 })?;
                    PlacedChunk { position, length }
                }
            };
            group.promise(answer, placed);
            group.bring(arrival);
        }
        VolumeOp::Touch { address, touched, verified_ms, position, answer } => {
            match row.filter(|row| row.position >= position) {
                Some(row) => {
                    let placed = confirm(group, address, row, touched, verified_ms);
                    group.promise(answer, Some(placed));
                }
                None => group.tell(answer, None),
            }
        }
        VolumeOp::Remove { address, remove_if, answer } => match holding(shared, address, row)? {
            None => group.tell(answer, RemoveOutcome::Absent),
            Some(holding) if !remove_if(holding) => group.tell(answer, RemoveOutcome::Kept),
            Some(_) => {
                let position = group.append_tombstone(address);
                group.changes.removed(address, position)?;
                group.promise(answer, RemoveOutcome::Removed);
            }
        },
        VolumeOp::Move { chunk, from, verified_ms, answer } => match row.filter(|row| row.position == from) {
            Some(row) => {
                let position = group.append_chunk(&chunk.clone().cold(), row.touched);
                group.changes.found(chunk.address(), ChunkRow { position, verified_ms, ..row })?;
                group.promise(answer, ());
            }
            None => group.tell(answer, ()),
        },
        VolumeOp::KeepTombstone { address, answer } => {
            // A later record, also one in quarantine, would lose to the copy when the packs are read again.
            if row.is_none() && !group.changes.has_quarantined(&address)? {
                group.append_tombstone(address);
                group.kept_tombstones += 1;
                group.promise(answer, ());
            } else {
                group.tell(answer, ());
            }
        }
        VolumeOp::Verified { address, position, verified_ms } => {
            if let Some(row) = row.filter(|row| row.position == position) {
                group.changes.note(address, ChunkRow { verified_ms, ..row });
            }
        }
        VolumeOp::Quarantine { address, position, bad, answer } => {
            if group.changes.quarantine(address, position, bad)? {
                if let Some(row) = row {
                    shared.quarantine.keep_touch(row.touched);
                }
                tracing::error!(%address, ?position, why = ?bad.why, "a damaged chunk was quarantined");
                shared.damaged.fetch_add(1, Ordering::Relaxed);
            }
            group.tell(answer, ());
        }
        VolumeOp::TakeBack { address, row, answer } => {
            let is_back = group.changes.take_back(address, row)?;
            group.tell(answer, is_back);
        }
        VolumeOp::DropPack { .. } | VolumeOp::RestoreReserve { .. } | VolumeOp::Stop { .. } => {
            unreachable!("the appender does these itself")
        }
    }
    Ok(Staged::Done)
}

/// The space that a job's record lacks, if it will write one.
fn room_for(shared: &Shared, group: &CommitGroup, job: &VolumeOp, row: Option<&ChunkRow>) -> Option<(u32, Purpose)> {
    let (bytes, purpose) = match job {
        VolumeOp::Put { trusted_from, .. } if row.is_some_and(|row| row.position >= *trusted_from) => return None,
        VolumeOp::Put { chunk, .. } => {
            (RecordHeader::chunk_bytes(&chunk.address(), chunk.length()), Purpose::of_chunk(chunk.address()))
        }
        VolumeOp::Move { chunk, from, .. } if row.is_some_and(|row| row.position == *from) => {
            (RecordHeader::chunk_bytes(&chunk.address(), chunk.length()), Purpose::Upkeep)
        }
        VolumeOp::Remove { .. } | VolumeOp::KeepTombstone { .. } => (SECTOR_BYTES, Purpose::Upkeep),
        _ => return None,
    };
    let without_reserve = purpose != Purpose::Upkeep && shared.reserve_bytes() < u64::from(shared.pack_bytes);
    (without_reserve || !group.fits(bytes, purpose)).then_some((bytes, purpose))
}

/// An existing good replica gets a later touch; nothing is written.
fn confirm(
    group: &mut CommitGroup,
    address: ChunkAddress,
    row: ChunkRow,
    touched: Stamp,
    verified_ms: u64,
) -> PlacedChunk {
    let touched = touched.max(row.touched);
    let verified_ms = verified_ms.max(row.verified_ms);
    group.changes.note(address, ChunkRow { touched, verified_ms, ..row });
    PlacedChunk { position: row.position, length: row.length }
}

/// What is held of a chunk that is to be removed; `None`: nothing, not even a damaged record.
fn holding(shared: &Shared, address: ChunkAddress, row: Option<ChunkRow>) -> Result<Option<ReplicaTimes>, IndexError> {
    let floor = shared.identity.touch_floor;
    if let Some(row) = row {
        return Ok(Some(ReplicaTimes { touched: row.touched.max(floor), verified_ms: row.verified_ms }));
    }
    let damaged = !shared.index.bad(Some(&address))?.is_empty();
    Ok(damaged.then_some(ReplicaTimes { touched: shared.quarantine.touched().max(floor), verified_ms: 0 }))
}
