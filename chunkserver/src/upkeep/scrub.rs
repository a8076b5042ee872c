//! The scrub: every replica is read from the disk and hashed, at a set rate, over and over.
//!
//! A bad replica is quarantined by the store; the next round sees it as missing, and fetches it from a node with a good one.
//!
//! The disks are read side by side, each at its own rate, and each a range of slots at a time in the order of its packs: so the heads of a hard
//! disk sweep it, and do not jump.
//!
//! Its progress is stored on the disks, so that a node that restarts every day still completes it; so is each slot's last scrub
//! time.

use super::Context;
use super::rate_limit::RateLimiter;
use crate::store::index::ScanStart;
use crate::store::volume::{ScrubCursor, Volume};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::Slot;
use cairn_common::ring::SLOTS;
use futures::future::join_all;
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Progress is stored after this many slots.
const NOTED_SLOTS: u16 = 256;
/// Slots that are read together.
const RANGE_SLOTS: u16 = 64;
/// Rows of a disk that are sorted together.
const SORTED_ROWS: usize = 1 << 14;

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
        for slot in (mark.slot.0..SLOTS as u16).step_by(RANGE_SLOTS.into()).map(Slot) {
            self.progress.change(|upkeep| upkeep.scrub.slot = slot);
            if slot.0 % NOTED_SLOTS == 0 && slot > mark.slot {
                mark.slot = slot;
                self.store.leave_scrubbed(*mark).await;
                self.show_oldest();
            }
            let (begun_ms, last) = (self.clock.wall_ms(), Slot((slot.0 + RANGE_SLOTS).min(SLOTS as u16) - 1));
            let volumes =
                Vec::from_iter(self.store.volumes().iter().filter(|volume| volume.is_serving()).map(Arc::downgrade));
            let rate = self.scrub_rate(volumes.len());
            join_all(volumes.iter().map(|volume| self.scrub_range(volume, (slot, last), rate, begun_ms))).await;
        }
    }

    /// Shows a time and not an age: that stays right while nothing happens.
    fn show_oldest(&self) {
        let seconds = self.store.oldest_slot_ms() / 1_000;
        metrics::gauge!("cairn_scrub_oldest_slot_timestamp_seconds").set(seconds as f64);
    }

    /// Reads the slots from `first` to `last` of one disk at `rate` bytes a second, and notes there that they were read at `begun_ms`. It holds
    /// the volume only while it reads, so that the disk can be replaced.
    async fn scrub_range(
        &self,
        volume: &Weak<Volume>,
        (first, last): (Slot, Slot),
        rate: u64,
        begun_ms: u64,
    ) -> Option<()> {
        let (limiter, mut after) = (RateLimiter::new(Arc::clone(&self.clock), rate), ScanStart::SlotStart(first));
        let mut unread = BTreeSet::new();
        loop {
            let scanned = volume.upgrade()?;
            let rows = self.store.run(move || scanned.scan(after, last, SORTED_ROWS)).await;
            let mut rows =
                rows.inspect_err(|error| tracing::warn!(slot = %first, %error, "slots were not scrubbed")).ok()?;
            let next = rows.get(SORTED_ROWS - 1).map(|(address, _)| ScanStart::Chunk(address.slot(), *address));
            rows.sort_unstable_by_key(|(_, row)| row.position);
            for (address, row) in rows {
                limiter.spend(row.length.into()).await;
                if !self.scrub_chunk(volume.upgrade().filter(|volume| volume.is_serving())?, address, row.length).await
                {
                    unread.insert(address.slot());
                }
            }
            let Some(next) = next else { break };
            after = next;
        }
        let volume = volume.upgrade()?;
        (first.0..=last.0)
            .map(Slot)
            .filter(|slot| !unread.contains(slot))
            .for_each(|slot| volume.slot_read_back(slot, begun_ms));
        drop(volume);
        // The last chunk is paid for too.
        limiter.spend(0).await;
        Some(())
    }

    /// Returns whether the replica was read, good or bad.
    async fn scrub_chunk(&self, volume: Arc<Volume>, address: ChunkAddress, length: u32) -> bool {
        let (_turn, read) = (volume.upkeep_turn().await, Arc::clone(&volume));
        match self.store.run(move || read.verify(&address)).await {
            Ok(Some(_)) => self.progress.change(|upkeep| upkeep.scrub.good.add(length)),
            // It was removed meanwhile, or it is bad.
            Ok(None) if matches!(self.store.is_quarantined(address).await, Ok(false)) => {}
            Ok(None) => {
                tracing::warn!(%address, "the scrub found a bad replica");
                metrics::counter!("cairn_scrub_bad_total").increment(1);
                self.progress.change(|upkeep| upkeep.scrub.bad += 1);
                self.view.kick();
            }
            Err(error) => {
                tracing::warn!(%address, %error, "a replica cannot be scrubbed");
                return false;
            }
        }
        true
    }
}
