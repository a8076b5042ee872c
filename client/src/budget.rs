//! One bound on the memory of all chunk buffers of a client.

use cairn_common::limits::CHUNK_MAX_BYTES;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

const UNIT: usize = 4 << 10;

/// Bytes that may be held. A holder must be able to finish without asking for more: permits are taken for one chunk at
/// a time, whole, so operations may wait for each other but never deadlock.
#[derive(Clone, Debug)]
pub(crate) struct MemoryBudget {
    units: Arc<Semaphore>,
    bytes: usize,
}

/// Bytes that are held until this is dropped.
#[derive(Debug)]
pub(crate) struct MemoryPermit {
    permit: OwnedSemaphorePermit,
}

impl MemoryPermit {
    pub(crate) fn bytes(&self) -> usize {
        self.permit.num_permits() * UNIT
    }
}

/// Memory for bytes of a body that are read next.
#[derive(Clone, Debug)]
pub(crate) struct ReadPermit {
    /// For the bytes as they arrive.
    pub(crate) plain: Arc<MemoryPermit>,
    /// For the chunks that are made of them: the same bytes, unless they are encrypted in between.
    pub(crate) chunks: Arc<MemoryPermit>,
}

impl MemoryBudget {
    pub(crate) fn new(bytes: usize) -> MemoryBudget {
        let bytes = bytes.max(4 * CHUNK_MAX_BYTES as usize);
        MemoryBudget { units: Arc::new(Semaphore::new(bytes / UNIT)), bytes }
    }

    /// Bytes that are held now.
    pub(crate) fn used(&self) -> usize {
        self.bytes - self.units.available_permits() * UNIT
    }

    /// Waits until `bytes` (at most a few chunks) may be held. Cancel-safe.
    pub(crate) async fn hold(&self, bytes: usize) -> MemoryPermit {
        let units = u32::try_from(bytes.div_ceil(UNIT)).expect("a few chunks at a time");
        let permit = Arc::clone(&self.units).acquire_many_owned(units).await.expect("never closed");
        MemoryPermit { permit }
    }

    /// Waits until `bytes` may be read, twice that if they are `sealed`. Acquires both together, so that no task holds one half while
    /// waiting for the other. Cancel-safe.
    pub(crate) async fn room(&self, bytes: usize, sealed: bool) -> ReadPermit {
        if !sealed {
            let held = Arc::new(self.hold(bytes).await);
            return ReadPermit { plain: Arc::clone(&held), chunks: held };
        }
        let MemoryPermit { permit: mut both } = self.hold(2 * bytes.next_multiple_of(UNIT)).await;
        let half = both.split(both.num_permits() / 2).expect("fewer than there are");
        ReadPermit { plain: Arc::new(MemoryPermit { permit: half }), chunks: Arc::new(MemoryPermit { permit: both }) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn what_is_held_is_bounded_and_given_back() {
        let budget = MemoryBudget::new(0);
        let held = budget.hold(4 * CHUNK_MAX_BYTES as usize).await;
        assert_eq!(budget.units.available_permits(), 0);
        drop(held);
        assert_eq!(budget.units.available_permits() * UNIT, 4 * CHUNK_MAX_BYTES as usize);
    }

    #[tokio::test]
    async fn what_is_encrypted_is_held_twice_until_the_plain_bytes_are_gone() {
        let budget = MemoryBudget::new(0);
        let held = || 4 * CHUNK_MAX_BYTES as usize - budget.units.available_permits() * UNIT;
        for (sealed, both, chunks) in [(false, 1 << 20, 1 << 20), (true, 2 << 20, 1 << 20)] {
            let room = budget.room(1 << 20, sealed).await;
            assert_eq!(held(), both, "{sealed}");
            drop(room.plain);
            assert_eq!(held(), chunks, "{sealed}");
            drop(room.chunks);
            assert_eq!(held(), 0, "{sealed}");
        }
    }
}
