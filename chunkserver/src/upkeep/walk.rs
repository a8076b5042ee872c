//! Going through the chunks of a disk in slices of time.
//!
//! A chunk that moves between disks could look missing to a round, so moves and rounds take turns. A walk over a large disk takes days: it
//! stops when its time is up, and the next one for the same purpose goes on from there.

use super::Context;
use super::round::RoundError;
use crate::store::index::ScanStart;
use crate::store::volume::Volume;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::{Slot, Stamp, VolumeId};
use std::collections::BTreeMap;
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::Duration;

/// Time after which a pass over chunks is interrupted: what is missing comes first.
pub(super) const SLICE: Duration = Duration::from_secs(60);

/// Why a disk is walked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Purpose {
    Drain,
    Level,
    Separate,
}

/// Where interrupted passes go on. A start begins all anew.
#[derive(Debug, Default)]
pub(super) struct Cursors {
    /// The last chunk of each walk whose time ran out.
    walks: BTreeMap<(Purpose, VolumeId), ChunkAddress>,
    /// Disks that the search for fragments of one stripe has yet to finish.
    pub(super) unseparated: Vec<VolumeId>,
    /// If levelling was interrupted: the disks that have given what they could.
    pub(super) levelled: Option<Vec<VolumeId>>,
    /// The search for duplicates, and whether it has left none so far.
    pub(super) duplicates: Option<(ScanStart, bool)>,
}

/// One slice of a walk.
pub(super) struct Walk<'a> {
    context: &'a Context,
    purpose: Purpose,
    volume: &'a Arc<Volume>,
    /// On the monotonic clock.
    end: Duration,
    page: std::vec::IntoIter<(ChunkAddress, u32)>,
    horizon: Option<Stamp>,
    /// The chunk that it gave last, in this slice or an earlier one.
    pub(super) last: Option<ChunkAddress>,
    /// Whether it has given all.
    pub(super) is_finished: bool,
}

impl Context {
    pub(super) fn cursors(&self) -> MutexGuard<'_, Cursors> {
        self.cursors.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn walk<'a>(&'a self, purpose: Purpose, volume: &'a Arc<Volume>, end: Duration) -> Walk<'a> {
        let last = self.cursors().walks.get(&(purpose, volume.id())).copied();
        Walk {
            context: self,
            purpose,
            volume,
            end,
            page: Vec::new().into_iter(),
            horizon: None,
            last,
            is_finished: false,
        }
    }
}

impl Walk<'_> {
    /// The next chunk and its length. `None`: time is up, or it is finished.
    pub(super) async fn next(&mut self) -> Result<Option<(ChunkAddress, u32)>, RoundError> {
        let key = (self.purpose, self.volume.id());
        if self.context.clock.monotonic() >= self.end {
            self.context.cursors().walks.extend(self.last.map(|last| (key, last)));
            return Ok(None);
        }
        if self.page.as_slice().is_empty() {
            let after = self.last.map_or(ScanStart::SlotStart(Slot(0)), |last| ScanStart::Chunk(last.slot(), last));
            (self.page, self.horizon) = (self.context.store.chunks_of(self.volume, after).await?.into_iter(), None);
        }
        let next = self.page.next();
        (self.last, self.is_finished) = (next.map(|(address, _)| address), next.is_none());
        if self.is_finished {
            self.context.cursors().walks.remove(&key);
        }
        Ok(next)
    }

    /// The start of the oldest open upload window. The masters are asked once for a page of chunks.
    pub(super) async fn horizon(&mut self) -> Result<Stamp, RoundError> {
        match self.horizon {
            Some(horizon) => Ok(horizon),
            None => Ok(*self.horizon.insert(self.context.peers.placement(Vec::new()).await?.horizon)),
        }
    }
}
