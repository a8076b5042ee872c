//! The scrub: every replica is read from the disk and hashed, at a set rate, over and over.
//!
//! A bad replica is quarantined by the store; the next round sees it as missing, and fetches it from a node with a good one.
//!
//! Its progress is stored on the disks, so that a node that restarts every day still completes it; so is each slot's last scrub
//! time.

use super::Context;
use crate::store::volume::ScrubCursor;
use cairn_common::ids::Slot;
use cairn_common::limits::INVENTORY_PAGE_MAX;
use cairn_common::ring::SLOTS;
use cairn_common::wire::chunk::HeldChunk;
use futures::future::join_all;
use std::time::Duration;

/// Progress is stored after this many slots.
const NOTED_SLOTS: u16 = 256;

impl Context {
    /// Runs forever, with a pause before each pass; resumes where the node's last run stopped.
    pub(super) async fn scrub(&self, pause: Duration) {
        let pause_ms = u64::try_from(pause.as_millis()).unwrap_or(u64::MAX);
        let mut mark = self.store.scrubbed();
        if mark == ScrubCursor::default() {
            mark.due_ms = self.clock.wall_ms().saturating_add(pause_ms);
            self.store.leave_scrubbed(mark).await;
        }
        loop {
            self.progress.change(|upkeep| (upkeep.scrub.slot, upkeep.scrub.ended_ms) = (mark.slot, mark.ended_ms));
            self.show_oldest();
            if mark.slot == Slot(0) {
                // A clock that was wrong once, or a pause that is shorter now, must not put it off for long.
                let wait_ms = mark.due_ms.saturating_sub(self.clock.wall_ms()).min(pause_ms);
                self.clock.sleep(Duration::from_millis(wait_ms)).await;
            }
            self.pass(&mut mark).await;
            let ended_ms = self.clock.wall_ms();
            mark = ScrubCursor { slot: Slot(0), ended_ms, due_ms: ended_ms.saturating_add(pause_ms) };
            self.store.leave_scrubbed(mark).await;
        }
    }

    /// Scrubs `mark.slot` and all later slots.
    async fn pass(&self, mark: &mut ScrubCursor) {
        for slot in (mark.slot.0..SLOTS as u16).map(Slot) {
            self.progress.change(|upkeep| upkeep.scrub.slot = slot);
            if slot.0 % NOTED_SLOTS == 0 && slot > mark.slot {
                mark.slot = slot;
                self.store.leave_scrubbed(*mark).await;
                self.show_oldest();
            }
            let begun_ms = self.clock.wall_ms();
            match self.scrub_slot(slot).await {
                Ok(true) => self.store.slot_read_back(slot, begun_ms),
                Ok(false) => {}
                Err(error) => tracing::warn!(%slot, %error, "a slot was not scrubbed"),
            }
        }
    }

    /// Shows a time and not an age: that stays right while nothing happens.
    fn show_oldest(&self) {
        let seconds = self.store.oldest_slot_ms() / 1_000;
        metrics::gauge!("cairn_scrub_oldest_slot_timestamp_seconds").set(seconds as f64);
    }

    /// Returns whether the whole slot was read.
    async fn scrub_slot(&self, slot: Slot) -> Result<bool, crate::store::index::IndexError> {
        let (mut after, mut all) = (None, true);
        loop {
            let mut page = self.store.inventory(slot, after).await?;
            after = page.last().map(|held| held.address);
            page.sort_by_key(|held| held.volume);
            let disks = page.chunk_by(|one, other| one.volume == other.volume).map(|held| self.scrub_in_turn(held));
            all &= !join_all(disks).await.contains(&false);
            if page.len() < INVENTORY_PAGE_MAX {
                return Ok(all);
            }
        }
    }

    /// Those of one disk: each disk reads one chunk at a time, beside the others. Returns whether all were read.
    async fn scrub_in_turn(&self, chunks: &[HeldChunk]) -> bool {
        let mut all = true;
        for held in chunks {
            all &= self.scrub_chunk(held).await;
        }
        all
    }

    /// Returns whether the replica was read, good or bad.
    async fn scrub_chunk(&self, held: &HeldChunk) -> bool {
        self.scrubbing.spend(u64::from(held.length)).await;
        match self.store.verify(held.address).await {
            Ok(true) => self.progress.change(|upkeep| upkeep.scrub.good.add(held.length)),
            // It was removed meanwhile, or it is bad.
            Ok(false) if matches!(self.store.is_quarantined(held.address).await, Ok(false)) => {}
            Ok(false) => {
                tracing::warn!(address = %held.address, "the scrub found a bad replica");
                metrics::counter!("cairn_scrub_bad_total").increment(1);
                self.progress.change(|upkeep| upkeep.scrub.bad += 1);
                self.view.kick();
            }
            Err(error) => {
                tracing::warn!(address = %held.address, %error, "a replica cannot be scrubbed");
                return false;
            }
        }
        true
    }
}
