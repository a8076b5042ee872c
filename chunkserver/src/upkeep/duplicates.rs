//! Chunks stored on several disks of this node: all replicas but one are removed.
//!
//! It happens when a disk returns that was out while its node ran, or could not say what it has while a chunk was written. So
//! passes begin at a start, when a disk is added, and when a round counts a chunk twice; they end when one has found nothing.

use super::Context;
use super::round::RoundError;
use super::walk::SLICE;
use crate::store::index::ScanStart;
use cairn_common::ids::Slot;

impl Context {
    /// Goes on with a pass for a slice of time, if there may be duplicates.
    pub(super) async fn remove_duplicates(&self) {
        if self.store.set_may_have_duplicates(false) && !matches!(self.leave_one_of_each().await, Ok(true)) {
            self.store.set_may_have_duplicates(true);
        }
    }

    /// Returns whether the pass is finished, and has left none. A round finds those that appear behind it.
    async fn leave_one_of_each(&self) -> Result<bool, RoundError> {
        let end = self.clock.monotonic() + SLICE;
        let (mut after, mut single) = self.cursors().duplicates.unwrap_or((ScanStart::SlotStart(Slot(0)), true));
        'slice: while self.clock.monotonic() < end {
            let doubles = self.store.doubles(after).await?;
            if !doubles.chunks.is_empty() {
                let horizon = self.peers.placement(Vec::new()).await?.horizon;
                for address in doubles.chunks {
                    // One that is not looked at now is looked at again.
                    match self.store.remove_duplicates(address, horizon).await {
                        Ok(alone) => single &= alone,
                        Err(error) => {
                            tracing::debug!(%address, %error, "a chunk is stored twice on this node");
                            single = false;
                        }
                    }
                    // A disk that is back may hold millions.
                    if self.clock.monotonic() >= end {
                        after = ScanStart::Chunk(address.slot(), address);
                        break 'slice;
                    }
                }
            }
            let Some(next) = doubles.next else {
                self.cursors().duplicates = None;
                return Ok(single);
            };
            after = next;
        }
        self.cursors().duplicates = Some((after, single));
        Ok(false)
    }
}
