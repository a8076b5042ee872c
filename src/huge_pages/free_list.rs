//! Which parts of the region are in use, and which of its huge pages may go back to the kernel. It only counts, and
//! never allocates: it runs inside the allocator.

use std::ops::Range;

/// Size of a huge page on x86-64, and on ARM64 with pages of 4 KiB.
pub(super) const HUGE_PAGE_BYTES: usize = 2 << 20;
/// Size of the region.
pub(super) const REGION_BYTES: usize = 128 << 20;
/// Buffers begin at multiples of this, and take multiples of it.
pub(super) const BLOCK_BYTES: usize = 64 << 10;

const BLOCKS_PER_PAGE: usize = HUGE_PAGE_BYTES / BLOCK_BYTES;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PageState {
    /// The kernel has it.
    Absent,
    /// A buffer has been in it since the last purge.
    Active,
    /// It was empty at the last purge, and has been since.
    Idle,
}

/// Offsets and lengths are in bytes.
#[derive(Debug)]
pub(super) struct FreeList {
    is_free: [bool; REGION_BYTES / BLOCK_BYTES],
    pages: [PageState; REGION_BYTES / HUGE_PAGE_BYTES],
}

fn blocks(offset: usize, length: usize) -> Range<usize> {
    offset / BLOCK_BYTES..(offset + length).div_ceil(BLOCK_BYTES)
}

impl FreeList {
    pub(super) const fn new() -> FreeList {
        FreeList { is_free: [true; _], pages: [PageState::Absent; _] }
    }

    /// The offset of a new buffer that ends at `end` or before; `None`: no gap there is that long. It is the lowest that fits, so the pages
    /// above the load's peak stay absent.
    pub(super) fn allocate(&mut self, length: usize, end: usize) -> Option<usize> {
        let (wanted, mut gap) = (length.div_ceil(BLOCK_BYTES), 0);
        let last = self.is_free.iter().take(end / BLOCK_BYTES).position(|is_free| {
            gap = if *is_free { gap + 1 } else { 0 };
            gap == wanted
        })?;
        let first = last + 1 - wanted;
        self.is_free[first..=last].fill(false);
        self.pages[first / BLOCKS_PER_PAGE..=last / BLOCKS_PER_PAGE].fill(PageState::Active);
        Some(first * BLOCK_BYTES)
    }

    /// Takes back a buffer that [`FreeList::allocate`] gave for this length.
    pub(super) fn free(&mut self, offset: usize, length: usize) {
        self.is_free[blocks(offset, length)].fill(true);
    }

    /// Calls `release` with the offset of each huge page that no buffer has been in since the call before.
    pub(super) fn purge(&mut self, mut release: impl FnMut(usize)) {
        for (number, (page, blocks)) in self.pages.iter_mut().zip(self.is_free.chunks(BLOCKS_PER_PAGE)).enumerate() {
            match *page {
                PageState::Active if !blocks.contains(&false) => *page = PageState::Idle,
                PageState::Idle => {
                    release(number * HUGE_PAGE_BYTES);
                    *page = PageState::Absent;
                }
                PageState::Active | PageState::Absent => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const MIB: usize = 1 << 20;

    fn purged(list: &mut FreeList) -> Vec<usize> {
        let mut offsets = Vec::new();
        list.purge(|offset| offsets.push(offset));
        offsets
    }

    #[test]
    fn a_buffer_takes_the_lowest_gap_that_is_long_enough() {
        let mut list = FreeList::new();
        assert_eq!(
            [MIB, MIB + 1, MIB].map(|length| list.allocate(length, REGION_BYTES).unwrap()),
            [0, MIB, 2 * MIB + BLOCK_BYTES]
        );
        list.free(0, MIB);
        assert_eq!(list.allocate(MIB + 1, REGION_BYTES), Some(3 * MIB + BLOCK_BYTES));
        list.free(MIB, MIB + 1);
        assert_eq!(list.allocate(2 * MIB + 1, REGION_BYTES), Some(0));
    }

    #[test]
    fn a_full_region_refuses_until_a_buffer_is_freed() {
        let mut list = FreeList::new();
        assert_eq!(std::iter::from_fn(|| list.allocate(MIB, REGION_BYTES)).count(), REGION_BYTES / MIB);
        list.free(REGION_BYTES - MIB, MIB);
        assert_eq!(
            (list.allocate(MIB + 1, REGION_BYTES), list.allocate(MIB, REGION_BYTES)),
            (None, Some(REGION_BYTES - MIB))
        );
    }

    #[test]
    fn a_buffer_does_not_pass_its_end() {
        let mut list = FreeList::new();
        assert_eq!(
            [2 * MIB, MIB + 1, MIB].map(|length| list.allocate(length, 3 * MIB)),
            [Some(0), None, Some(2 * MIB)]
        );
    }

    #[test]
    fn a_page_is_released_once_when_it_was_empty_between_two_purges() {
        let mut list = FreeList::new();
        let (first, second) =
            (list.allocate(3 * MIB, REGION_BYTES).unwrap(), list.allocate(MIB, REGION_BYTES).unwrap());
        list.free(first, 3 * MIB);
        assert_eq!([(); 3].map(|()| purged(&mut list)), [vec![], vec![0], vec![]]);
        list.free(second, MIB);
        for _ in 0..3 {
            assert!(purged(&mut list).is_empty(), "both pages are used between the purges");
            let offset = list.allocate(3 * MIB, REGION_BYTES).unwrap();
            list.free(offset, 3 * MIB);
        }
        assert_eq!([(); 2].map(|()| purged(&mut list)), [vec![], vec![0, HUGE_PAGE_BYTES]]);
    }

    proptest! {
        #[test]
        fn a_buffer_meets_no_other_and_no_released_page(
            steps in prop::collection::vec((0..4u8, 1..9 * MIB, any::<prop::sample::Index>()), 0..200)
        ) {
            let (mut list, mut live) = (FreeList::new(), Vec::<Range<usize>>::new());
            for (step, length, which) in steps {
                let meets_none = |start: usize, length: usize| live.iter().all(|it| it.end <= start || start + length <= it.start);
                match step {
                    0 => prop_assert!(purged(&mut list).into_iter().all(|page| meets_none(page, HUGE_PAGE_BYTES))),
                    1 if !live.is_empty() => {
                        let freed = live.swap_remove(which.index(live.len()));
                        list.free(freed.start, freed.len());
                    }
                    _ => if let Some(offset) = list.allocate(length, REGION_BYTES) {
                        prop_assert!(meets_none(offset, length) && offset + length <= REGION_BYTES);
                        live.push(offset..offset + length);
                    }
                }
            }
            live.into_iter().for_each(|it| list.free(it.start, it.len()));
            prop_assert_eq!(list.allocate(REGION_BYTES, REGION_BYTES), Some(0));
        }
    }
}
