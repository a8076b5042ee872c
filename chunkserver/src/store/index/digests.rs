//! The digests of an index's slots, kept in memory from the first question on and changed with each batch. So a round of upkeep reads no rows,
//! however many there are. Memory: 24 bytes a slot.

use super::{ChunkIndex, IndexBatch, IndexError, ScanStart};
use cairn_common::ids::Slot;
use cairn_common::ring::SLOTS;
use cairn_common::wire::chunk::SlotDigest;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Rows that are read together.
const PAGE_ROWS: usize = 4096;
/// Slots behind an empty one that one seek may find empty too. A small store would otherwise spend a seek on each of them.
const SLOTS_AHEAD: usize = 64;

/// Those of one index, all of whose writes go through [`KeptDigests::write`].
#[derive(Debug, Default)]
pub(crate) struct KeptDigests(Mutex<Vec<KeptSlot>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum KeptSlot {
    /// With the number of rows written so far, which shows a reader that its result is stale.
    Unknown(u32),
    Known {
        chunks: u32,
        digest: [u8; 16],
    },
}

impl KeptSlot {
    /// Keeps what was read, unless the slot was written since it was as `before`.
    fn learn(&mut self, before: KeptSlot, chunks: u32, digest: [u8; 16]) {
        if *self == before && matches!(before, KeptSlot::Unknown(_)) {
            *self = KeptSlot::Known { chunks, digest };
        }
    }
}

impl KeptDigests {
    /// The digest of a slot. The first time it blocks on the index, and holds up no write.
    pub(crate) fn get(&self, index: &dyn ChunkIndex, slot: Slot) -> Result<SlotDigest, IndexError> {
        let at = usize::from(slot.0);
        let writes = match self.lock()[at] {
            KeptSlot::Known { chunks, digest } => return Ok(SlotDigest { slot, chunks, digest }),
            KeptSlot::Unknown(writes) => writes,
        };
        let (mut sum, mut after) = (SlotDigest { slot, chunks: 0, digest: [0; 16] }, ScanStart::SlotStart(slot));
        loop {
            let rows = index.scan(after, slot, PAGE_ROWS)?;
            rows.iter().for_each(|(address, _)| sum.add(address));
            let Some((last, _)) = rows.get(PAGE_ROWS - 1) else { break };
            after = ScanStart::Chunk(slot, *last);
        }
        self.lock()[at].learn(KeptSlot::Unknown(writes), sum.chunks, sum.digest);
        if sum.chunks == 0 && at + 1 < SLOTS {
            self.note_empty_from(index, at + 1)?;
        }
        Ok(sum)
    }

    fn note_empty_from(&self, index: &dyn ChunkIndex, first: usize) -> Result<(), IndexError> {
        let end = (first + SLOTS_AHEAD).min(SLOTS);
        let before = self.lock()[first..end].to_vec();
        let next = index.scan(ScanStart::SlotStart(Slot(first as u16)), Slot(end as u16 - 1), 1)?;
        let end = next.first().map_or(end, |(address, _)| usize::from(address.slot().0));
        for (kept, before) in self.lock()[..end].iter_mut().skip(first).zip(before) {
            kept.learn(before, 0, [0; 16]);
        }
        Ok(())
    }

    /// Writes a batch. If that fails, its effect is unknown, and its slots are read again.
    pub(crate) fn write(&self, index: &dyn ChunkIndex, batch: &IndexBatch) -> Result<(), IndexError> {
        let mut slots = self.lock();
        for (address, row) in &batch.rows {
            let (slot, kept) = (address.slot(), &mut slots[usize::from(address.slot().0)]);
            *kept = match *kept {
                KeptSlot::Unknown(writes) => KeptSlot::Unknown(writes.wrapping_add(1)),
                KeptSlot::Known { chunks, digest } => {
                    let mut sum = SlotDigest { slot, chunks, digest };
                    match (index.get(address).map(|before| before.is_some()), row.is_some()) {
                        (Ok(false), true) => sum.add(address),
                        (Ok(true), false) if chunks > 0 => sum.remove(address),
                        (Ok(was_there), is_there) if was_there == is_there => {}
                        _ => {
                            *kept = KeptSlot::Unknown(u32::MAX);
                            continue;
                        }
                    }
                    KeptSlot::Known { chunks: sum.chunks, digest: sum.digest }
                }
            };
        }
        let forget = |_: &IndexError| {
            for (address, _) in &batch.rows {
                // An unknown one has counted this write. Its earlier count would let a reader keep what it read before.
                if let kept @ KeptSlot::Known { .. } = &mut slots[usize::from(address.slot().0)] {
                    *kept = KeptSlot::Unknown(u32::MAX);
                }
            }
        };
        index.write(batch).inspect_err(forget)
    }

    fn lock(&self) -> MutexGuard<'_, Vec<KeptSlot>> {
        let mut slots = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        slots.resize(SLOTS, KeptSlot::Unknown(0));
        slots
    }
}

#[cfg(test)]
mod tests {
    use super::super::super::pack::Position;
    use super::super::{ChunkRow, MemoryIndex};
    use super::*;
    use cairn_common::chunk::ChunkAddress;
    use cairn_common::ids::{Domain, Stamp};

    #[test]
    fn a_kept_digest_is_that_of_the_rows_whatever_is_written() {
        let (index, kept) = (MemoryIndex::default(), KeptDigests::default());
        let row = ChunkRow { position: Position::ZERO, length: 1, touched: Stamp(1), verified_ms: 0 };
        for step in 0..200_u32 {
            let address = ChunkAddress::of(Domain(1), &(step % 7).to_be_bytes());
            let batch = IndexBatch { rows: vec![(address, (step % 3 > 0).then_some(row))], ..IndexBatch::default() };
            kept.write(&index, &batch).unwrap();
            let read = KeptDigests::default().get(&index, address.slot());
            assert_eq!(kept.get(&index, address.slot()), read, "step {step}");
            assert_eq!(kept.get(&MemoryIndex::default(), address.slot()), read, "it reads no row again");
        }
    }

    #[test]
    fn empty_slots_are_found_together_up_to_the_next_row() {
        let row = ChunkRow { position: Position::ZERO, length: 1, touched: Stamp(1), verified_ms: 0 };
        let index_with_row_in = |slot| {
            let mut addresses = (0_u32..).map(|number| ChunkAddress::of(Domain(1), &number.to_be_bytes()));
            let rows = vec![(addresses.find(|address| address.slot() == slot).unwrap(), Some(row))];
            let index = MemoryIndex::default();
            index.write(&IndexBatch { rows, ..IndexBatch::default() }).unwrap();
            index
        };
        let (index, kept) = (index_with_row_in(Slot(9)), KeptDigests::default());
        assert_eq!(kept.get(&index, Slot(0)).unwrap().chunks, 0);
        assert_eq!(kept.get(&index_with_row_in(Slot(8)), Slot(8)).unwrap().chunks, 0, "it is not read again");
        let chunks: u32 = (0..SLOTS as u16).map(|slot| kept.get(&index, Slot(slot)).unwrap().chunks).sum();
        assert_eq!(chunks, 1);
    }
}
