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

/// Memory for sources that are slow, so that they keep no fast one waiting for the minutes that a chunk of theirs takes.
///
/// They hold only what they have brought. When that budget is used up, each waits for a whole chunk of a second one, with which it can finish:
/// so they wait for each other, and never deadlock. One that finds both used up waits with its bytes in the client's budget, and enough of those
/// do stop the fast ones.
#[derive(Debug)]
pub(crate) struct SlowBudget {
    growing: MemoryBudget,
    whole: MemoryBudget,
}

/// What is held for a chunk whose bytes are being read.
#[derive(Debug)]
pub(crate) enum Room {
    /// All of it, of the client's budget.
    Fast(MemoryPermit),
    /// The bytes so far.
    Growing(MemoryPermit),
    /// All of it, of the slow sources' budget.
    Slow(MemoryPermit),
}

impl SlowBudget {
    /// Half as large again as the client's budget of `bytes`.
    pub(crate) fn new(bytes: usize) -> SlowBudget {
        SlowBudget { growing: MemoryBudget::new(bytes), whole: MemoryBudget::new(bytes / 2) }
    }

    /// Room for the `read` bytes of a slow source, in place of `room`. `whole`: what its chunk needs in the end. If the future is dropped, nothing
    /// is held.
    pub(crate) async fn room(&self, room: Room, read: usize, whole: usize) -> Room {
        let _waiting = match room {
            Room::Slow(_) => return room,
            Room::Fast(mut held) => match self.growing.try_hold(read) {
                Some(growing) => return Room::Growing(growing),
                None => {
                    held.shrink(read);
                    held
                }
            },
            Room::Growing(mut held) => match self.growing.try_hold(read.saturating_sub(held.bytes())) {
                Some(more) => {
                    held.permit.merge(more.permit);
                    return Room::Growing(held);
                }
                None => held,
            },
        };
        Room::Slow(self.whole.hold(whole).await)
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
    async fn slow_sources_hold_what_they_have_brought_and_then_take_turns() {
        const CHUNK: usize = CHUNK_MAX_BYTES as usize;
        let (budget, slow) = (MemoryBudget::new(0), SlowBudget::new(0));
        let mut rooms = Vec::new();
        for _ in 0..16 {
            rooms.push(slow.room(Room::Fast(budget.hold(CHUNK).await), CHUNK / 4, CHUNK).await);
        }
        assert_eq!((budget.used(), slow.growing.used()), (0, 4 * CHUNK));
        let first = slow.room(rooms.remove(0), CHUNK / 2, CHUNK).await;
        let second = slow.room(rooms.remove(0), CHUNK / 2, CHUNK).await;
        assert!(matches!((first, second), (Room::Slow(_), Room::Growing(_))));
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
