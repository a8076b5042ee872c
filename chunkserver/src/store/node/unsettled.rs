//! Chunks that this node may hold without a reference: those that clients have written since the last round, and those that it found so.
//!
//! They spare a round the listing of their slots. Only hints: beyond the bound, and by a restart, they are forgotten.

use super::Store;
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::Slot;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// About 10 MiB.
const CHUNKS_MAX: usize = 1 << 18;

/// By slot, and how many they are.
#[derive(Debug, Default)]
pub(super) struct UnsettledChunks(Mutex<(BTreeMap<Slot, Vec<ChunkAddress>>, usize)>);

impl UnsettledChunks {
    fn lock(&self) -> MutexGuard<'_, (BTreeMap<Slot, Vec<ChunkAddress>>, usize)> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Store {
    /// Notes a chunk for the next round.
    pub(crate) fn note_unsettled(&self, address: ChunkAddress) {
        let slot = address.slot();
        let (by_slot, count) = &mut *self.unsettled.lock();
        if *count < CHUNKS_MAX {
            by_slot.entry(slot).or_default().push(address);
            *count += 1;
        }
    }

    /// Returns those of these slots, and forgets them. One may come twice.
    pub(crate) fn take_unsettled(&self, slots: Range<Slot>) -> Vec<ChunkAddress> {
        let (by_slot, count) = &mut *self.unsettled.lock();
        let taken = Vec::from_iter(by_slot.extract_if(slots, |_, _| true).flat_map(|(_, chunks)| chunks));
        *count -= taken.len();
        taken
    }
}
