//! One bound on the memory of all chunk buffers of a client.

use bytes::Bytes;
use cairn_common::held_bytes::with_permit;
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

    /// Gives back all but `bytes`.
    pub(crate) fn shrink(&mut self, bytes: usize) {
        drop(self.permit.split(self.permit.num_permits().saturating_sub(bytes.div_ceil(UNIT))));
    }

    /// Adds bytes of the same budget.
    pub(crate) fn merge(&mut self, more: MemoryPermit) {
        self.permit.merge(more.permit);
    }
}

/// The same bytes, which keep `held` until the last of them is dropped.
pub(crate) fn counted(bytes: Bytes, held: &Arc<MemoryPermit>) -> Bytes {
    with_permit(bytes, Arc::clone(held))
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

    /// Bytes that may be held.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Bytes that are held now.
    pub(crate) fn used(&self) -> usize {
        self.bytes - self.units.available_permits() * UNIT
    }

    /// Whether nothing is left. That is so whenever somebody waits, since what is given back is set aside for the first of those.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.units.available_permits() == 0
    }

    /// Waits until `bytes` (at most a few chunks) may be held. Cancel-safe.
    pub(crate) async fn hold(&self, bytes: usize) -> MemoryPermit {
        let units = u32::try_from(bytes.div_ceil(UNIT)).expect("a few chunks at a time");
        let permit = Arc::clone(&self.units).acquire_many_owned(units).await.expect("never closed");
        MemoryPermit { permit }
    }

    /// The same if it needs no waiting.
    pub(crate) fn try_hold(&self, bytes: usize) -> Option<MemoryPermit> {
        let permit = Arc::clone(&self.units).try_acquire_many_owned(u32::try_from(bytes.div_ceil(UNIT)).ok()?).ok()?;
        Some(MemoryPermit { permit })
    }
}

impl ReadPermit {
    /// What is to be held for `bytes` that are read: twice that if they are `sealed`. Both are acquired together, so that no task holds one half
    /// while waiting for the other.
    pub(crate) fn bytes_for(bytes: usize, sealed: bool) -> usize {
        (1 + usize::from(sealed)) * bytes.next_multiple_of(UNIT)
    }

    /// Of a permit for [so many bytes](ReadPermit::bytes_for).
    pub(crate) fn new(mut held: MemoryPermit, sealed: bool) -> ReadPermit {
        if !sealed {
            let held = Arc::new(held);
            return ReadPermit { plain: Arc::clone(&held), chunks: held };
        }
        let half = held.permit.split(held.permit.num_permits() / 2).expect("fewer than there are");
        ReadPermit { plain: Arc::new(MemoryPermit { permit: half }), chunks: Arc::new(held) }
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
            let room = ReadPermit::new(budget.hold(ReadPermit::bytes_for(1 << 20, sealed)).await, sealed);
            assert_eq!(held(), both, "{sealed}");
            drop(room.plain);
            assert_eq!(held(), chunks, "{sealed}");
            drop(room.chunks);
            assert_eq!(held(), 0, "{sealed}");
        }
    }
}
