//! The sums of slots, kept in memory from the first query on and updated with each batch. So the rounds of chunkservers read no references, however many there
//! are. They are no part of the state: a restart reads each slot once. Memory: 200 to 600 bytes a slot.

use crate::store::key::{AnyReference, AnyReferenceKey, Record as _, ReferenceKey, ScannedKey as _};
use crate::store::{MetaView, SlotSums, StoreError, Table, WriteBatch};
use cairn_common::ids::Slot;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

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
        Ok(sums)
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
