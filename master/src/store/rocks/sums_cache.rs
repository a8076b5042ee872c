//! The sums of slots, kept in memory from the first query on and updated with each batch. So the rounds of chunkservers read no references, however many there
//! are. They are no part of the state: a restart reads each slot once. Memory: 200 to 600 bytes a slot.

use crate::store::key::{AnyReference, AnyReferenceKey, Record as _, ReferenceKey, ScannedKey as _, decode_row};
use crate::store::{KeyRange, MetaView, ScanDirection, SlotSums, StoreError, Table, WriteBatch};
use cairn_common::ids::Slot;
use cairn_common::ring::SLOTS;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Slots behind an empty one that one seek may find empty too. A small cluster would otherwise spend a seek on each of them.
const SLOTS_AHEAD: u16 = 64;

#[derive(Default)]
pub(super) struct SumsCache(Mutex<BTreeMap<Slot, KeptSlot>>);

#[derive(Default)]
struct KeptSlot {
    sums: Option<SlotSums>,
    /// How many of its rows were written since it was first asked for.
    writes: u64,
}

impl SumsCache {
    /// The sums of a slot as they are in `now`, which is the store itself. Reading them blocks no batch.
    pub(super) fn get(&self, now: &dyn MetaView, slot: Slot) -> Result<SlotSums, StoreError> {
        let writes = match self.lock().entry(slot).or_default() {
            KeptSlot { sums: Some(sums), .. } => return Ok(sums.clone()),
            KeptSlot { writes, .. } => *writes,
        };
        let sums = SlotSums::read(now, slot)?;
        if let Some(kept) = self.lock().get_mut(&slot).filter(|kept| kept.writes == writes) {
            kept.sums = Some(sums.clone());
        }
        if sums.is_empty() {
            self.note_empty_from(now, slot.0.saturating_add(1))?;
        }
        Ok(sums)
    }

    fn note_empty_from(&self, now: &dyn MetaView, first: u16) -> Result<(), StoreError> {
        let end = first.saturating_add(SLOTS_AHEAD).min(SLOTS as u16);
        let before: Vec<u64> = {
            let mut slots = self.lock();
            (first..end).map(|slot| slots.entry(Slot(slot)).or_default().writes).collect()
        };
        let range = KeyRange { start: ReferenceKey::of_slot(Slot(first)), end: Some(ReferenceKey::of_slot(Slot(end))) };
        let next = decode_row(&*now.scan(Table::References, range, ScanDirection::Forward)?)?;
        let end = next.map_or(end, |(AnyReferenceKey(key), _)| key.slot.0);
        let mut slots = self.lock();
        for (slot, writes) in (first..end).zip(before) {
            if let Some(kept) = slots.get_mut(&Slot(slot)).filter(|kept| kept.writes == writes) {
                kept.sums.get_or_insert_default();
            }
        }
        Ok(())
    }

    /// Writes a batch. If that fails, its effect is unknown, and all cached sums are dropped.
    pub(super) fn change(
        &self,
        now: &dyn MetaView,
        batch: &WriteBatch,
        write: impl FnOnce() -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut slots = self.lock();
        let follow = |bytes: &[u8]| {
            let Some(key) = ReferenceKey::decode(bytes) else { return Ok(()) };
            let Some(kept) = slots.get_mut(&key.slot) else { return Ok(()) };
            kept.writes += 1;
            if let Some(sums) = &mut kept.sums {
                let after = batch.get(Table::References, bytes).cloned().flatten().map(AnyReference::from_bytes);
                let after = after.transpose().map_err(|reason| StoreError::row(Table::References, bytes, reason))?;
                sums.change(key, now.row(&AnyReferenceKey(key))?, after);
            }
            Ok(())
        };
        let written = batch.keys(Table::References).try_for_each(follow).and_then(|()| write());
        written.inspect_err(|_| slots.values_mut().for_each(|kept| kept.sums = None))
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Slot, KeptSlot>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
