//! Which large ranges of a volume were read lately. Only those that are read again enter the page cache
//! (docs/decisions/0027-reading-from-the-disk.md).

use super::super::pack::PackNumber;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::{Mutex, PoisonError};

/// 128 KiB, from the first large read on.
const BITS: usize = 1 << 20;
/// With so many reads noted, all are forgotten: 128 GiB in pieces of 1 MiB.
const NOTED_MAX: usize = BITS / 8;

/// A Bloom filter with one hash.
#[derive(Default)]
pub(super) struct RecentReads(Mutex<Filter>);

#[derive(Default)]
struct Filter {
    bits: Vec<u8>,
    noted: usize,
}

impl RecentReads {
    /// Notes a read that begins at this byte of a pack, and returns whether it is the first. Up to one in eight first reads is taken for a
    /// repeated one.
    pub(super) fn insert(&self, pack: PackNumber, offset: u64) -> bool {
        let bit = BuildHasherDefault::<DefaultHasher>::default().hash_one((pack, offset)) as usize % BITS;
        let mut filter = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if filter.bits.is_empty() || filter.noted == NOTED_MAX {
            *filter = Filter { bits: vec![0; BITS / 8], noted: 0 };
        }
        let (byte, mask) = (&mut filter.bits[bit / 8], 1 << (bit % 8));
        let is_first = *byte & mask == 0;
        *byte |= mask;
        filter.noted += usize::from(is_first);
        is_first
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first_reads(reads: &RecentReads, mebibytes: std::ops::Range<u32>) -> usize {
        mebibytes.filter(|at| reads.insert(PackNumber(at / 256), u64::from(at % 256) << 20)).count()
    }

    #[test]
    fn a_second_pass_over_a_hundred_gibibytes_is_recognised() {
        let reads = RecentReads::default();
        assert!(first_reads(&reads, 0..102_400) > 95_000);
        assert_eq!(first_reads(&reads, 0..102_400), 0);
    }

    #[test]
    fn a_long_scan_does_not_fill_the_filter() {
        let reads = RecentReads::default();
        first_reads(&reads, 0..500_000);
        assert!(first_reads(&reads, 500_000..510_000) > 8_700);
    }
}
