//! Chunks stored on several disks of this node: all replicas but one are removed.
//!
//! It happens when a disk returns that was out while its node ran, or could not say what it has while a chunk was written. So
//! passes begin at a start, when a disk is added, and when a round counts a chunk twice; they end when one has found nothing.

use super::Context;
use super::round::RoundError;
use crate::store::index::ScanStart;
use cairn_common::ids::Slot;
use std::time::Duration;

/// Time after which a pass ends early: what is missing comes first.
const PASS_MAX: Duration = Duration::from_secs(60);

impl Context {
    /// Makes one pass over all chunks, or as far as time allows. Returns whether no duplicates are left.
    pub(super) async fn leave_one_of_each(&self) -> Result<bool, RoundError> {
        let begun = self.clock.monotonic();
        let (mut after, mut single) = (ScanStart::SlotStart(Slot(0)), true);
        loop {
            let doubles = self.store.doubles(after).await?;
            if !doubles.chunks.is_empty() {
                let horizon = self.peers.placement(Vec::new()).await?.horizon;
                for address in doubles.chunks {
                    // A disk that is back may hold millions. Removed replicas are not found again by the next pass.
                    if self.clock.monotonic().saturating_sub(begun) >= PASS_MAX {
                        return Ok(false);
                    }
                    // One that is not looked at now is looked at again.
                    match self.store.remove_duplicates(address, horizon).await {
                        Ok(alone) => single &= alone,
                        Err(error) => {
                            tracing::debug!(%address, %error, "a chunk is stored twice on this node");
                            single = false;
                        }
                    }
                }
            }
            match doubles.next {
                Some(next) => after = next,
                None => return Ok(single),
            }
        }
    }
}
