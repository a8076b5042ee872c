//! The memory of the read cache: a fixed number of buffers for one group each, which are used again and again.

use bytes::BytesMut;
use cairn_common::limits::GROUP_BYTES;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const SLOT_BYTES: usize = GROUP_BYTES as usize;
/// Slots that are allocated together, when the first of them is needed.
const REGION_SLOTS: usize = 1024;

/// The slots that nobody has.
pub(super) struct Slots(Arc<Mutex<Unused>>);

struct Unused {
    returned: Vec<BytesMut>,
    /// What is left of the last region, as its capacity.
    region: BytesMut,
    /// Slots that are in no region yet.
    unallocated: usize,
}

/// An empty buffer at first. It returns to its [`Slots`] when it is dropped, so bytes that a reader still has are never overwritten.
pub(super) struct Slot {
    bytes: BytesMut,
    home: Arc<Mutex<Unused>>,
}

impl Slots {
    pub(super) fn new(count: usize) -> Slots {
        Slots(Arc::new(Mutex::new(Unused { returned: Vec::new(), region: BytesMut::new(), unallocated: count })))
    }

    /// `None`: all are in use.
    pub(super) fn take(&self) -> Option<Slot> {
        let mut unused = lock(&self.0);
        let bytes = unused.returned.pop().or_else(|| unused.first_use())?;
        Some(Slot { bytes, home: Arc::clone(&self.0) })
    }
}

impl Unused {
    fn first_use(&mut self) -> Option<BytesMut> {
        if self.region.capacity() < SLOT_BYTES {
            // The last region takes the remainder. A small one would be taken for a chunk's buffer, and occupy the huge pages of those for good.
            let count = match self.unallocated {
                0 => return None,
                left if left < 2 * REGION_SLOTS => left,
                _ => REGION_SLOTS,
            };
            self.unallocated -= count;
            self.region = BytesMut::with_capacity(count * SLOT_BYTES);
            #[cfg(target_os = "linux")]
            prefer_huge_pages(self.region.spare_capacity_mut());
        }
        metrics::gauge!("cairn_read_cache_used_bytes").increment(f64::from(GROUP_BYTES));
        let rest = self.region.split_off(SLOT_BYTES);
        Some(std::mem::replace(&mut self.region, rest))
    }
}

/// With small pages, the page faults of filling a slot cost more than reading it from the cache saves.
#[cfg(target_os = "linux")]
#[allow(unsafe_code)]
fn prefer_huge_pages(memory: &mut [std::mem::MaybeUninit<u8>]) {
    const HUGE_PAGE_BYTES: usize = 2 << 20;
    let Some(aligned) = memory.get_mut(memory.as_ptr().align_offset(HUGE_PAGE_BYTES)..) else { return };
    let length = aligned.len() - aligned.len() % HUGE_PAGE_BYTES;
    // SAFETY: the range is within `memory`, and this advice changes no contents. A kernel without huge pages refuses it, which does no harm.
    let _ = unsafe { rustix::mm::madvise(aligned.as_mut_ptr().cast(), length, rustix::mm::Advice::LinuxHugepage) };
}

impl Slot {
    /// Appends `bytes`. All of them together must not be more than a group.
    pub(super) fn append(&mut self, bytes: &[u8]) {
        assert!(self.bytes.len() + bytes.len() <= SLOT_BYTES, "a slot holds one group");
        self.bytes.extend_from_slice(bytes);
    }
}

impl AsRef<[u8]> for Slot {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.bytes.clear();
        lock(&self.home).returned.push(std::mem::take(&mut self.bytes));
    }
}

fn lock(unused: &Mutex<Unused>) -> MutexGuard<'_, Unused> {
    unused.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_region_of_a_large_cache_is_small() {
        let slots = Slots::new(2 * REGION_SLOTS + 3);
        let _first_region = Vec::from_iter((0..REGION_SLOTS).map(|_| slots.take()));
        let _first_of_the_next = slots.take();
        assert_eq!(lock(&slots.0).region.capacity(), (REGION_SLOTS + 2) * SLOT_BYTES);
    }

    #[test]
    fn there_are_as_many_slots_as_were_asked_for_and_they_come_back_empty() {
        for count in [0, 1, REGION_SLOTS, REGION_SLOTS + 3, 2 * REGION_SLOTS + 3] {
            let slots = Slots::new(count);
            for _ in 0..2 {
                let mut all: Vec<Slot> = std::iter::from_fn(|| slots.take()).collect();
                assert_eq!(all.len(), count);
                assert!(all.iter().all(|slot| slot.bytes.is_empty() && slot.bytes.capacity() == SLOT_BYTES));
                all.iter_mut().take(2).for_each(|slot| slot.append(b"used"));
            }
        }
    }
}
