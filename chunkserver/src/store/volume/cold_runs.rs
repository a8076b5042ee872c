//! Which pages of a group are written past the page cache: those that hold only cold replicas (docs/decisions/0027-reading-from-the-disk.md).

use super::super::pack::PAGE_BYTES;
use bytes::Bytes;
use std::collections::VecDeque;
use std::ops::Range;

/// Fewest cold bytes in a row that are written past the page cache. For less, waiting for the disk twice costs more than the cache does.
const UNCACHED_MIN_BYTES: u32 = 256 << 10;

/// Where the cold records of a group are, in bytes from its start.
#[derive(Debug, Default)]
pub(super) struct ColdRuns(Vec<Range<u32>>);

/// Bytes of a group that are written in the same way.
#[derive(Debug)]
pub(super) struct Extent {
    /// In bytes from the start of the group; a page boundary.
    pub(super) offset: u32,
    pub(super) pieces: Vec<Bytes>,
    pub(super) is_cold: bool,
}

impl ColdRuns {
    /// Notes a record that follows all earlier ones.
    pub(super) fn add(&mut self, record: Range<u32>) {
        match self.0.last_mut().filter(|run| run.end == record.start) {
            Some(run) => run.end = record.end,
            None => self.0.push(record),
        }
    }

    /// Cuts the `length` bytes of a group so that no two extents share a page.
    pub(super) fn split(&self, pieces: &[Bytes], length: u32) -> Vec<Extent> {
        let mut rest: VecDeque<Bytes> = pieces.iter().cloned().collect();
        let (mut extents, mut offset) = (Vec::new(), 0);
        let mut cut = |end: u32, is_cold| {
            if end > offset {
                extents.push(Extent { offset, pieces: take(&mut rest, (end - offset) as usize), is_cold });
                offset = end;
            }
        };
        for run in self.0.iter().filter(|run| run.end - run.start >= UNCACHED_MIN_BYTES) {
            cut(run.start.next_multiple_of(PAGE_BYTES), false);
            cut(if run.end == length { length } else { run.end - run.end % PAGE_BYTES }, true);
        }
        cut(length, false);
        extents
    }
}

/// Takes `bytes` from the front of `pieces`, which has them.
fn take(pieces: &mut VecDeque<Bytes>, mut bytes: usize) -> Vec<Bytes> {
    let mut taken = Vec::new();
    while bytes > 0 {
        let mut piece = pieces.pop_front().expect("a group fills its place");
        if piece.len() > bytes {
            pieces.push_front(piece.split_off(bytes));
        }
        bytes -= piece.len();
        taken.push(piece);
    }
    taken
}

#[cfg(test)]
mod tests {
    use super::*;

    const KIB: u32 = 1 << 10;

    /// The extents of a group of records, each given by its KiB and whether it is cold: where they begin, in KiB, and whether they are cold.
    fn extents(records: &[(u32, bool)]) -> Vec<(u32, bool)> {
        let (mut runs, mut pieces, mut length) = (ColdRuns::default(), Vec::new(), 0);
        for (number, (kib, is_cold)) in records.iter().enumerate() {
            if *is_cold {
                runs.add(length..length + kib * KIB);
            }
            pieces.push(Bytes::from(vec![number as u8; (kib * KIB) as usize]));
            length += kib * KIB;
        }
        let (extents, mut written) = (runs.split(&pieces, length), Vec::new());
        for extent in &extents {
            assert_eq!((extent.offset as usize, extent.offset % PAGE_BYTES), (written.len(), 0));
            written.extend(extent.pieces.concat());
        }
        assert!(written == pieces.concat());
        extents.iter().map(|extent| (extent.offset / KIB, extent.is_cold)).collect()
    }

    #[test]
    fn a_replica_that_will_be_read_is_cached_whole_among_cold_ones() {
        let found = extents(&[(1025, true), (1025, false), (1025, true), (1025, true)]);
        assert_eq!(found, [(0, true), (1024, false), (2052, true)]);
        assert_eq!(extents(&[(1025, true), (1, false)]), [(0, true), (1024, false)]);
        assert_eq!(extents(&[(1, false), (1025, true)]), [(0, false), (4, true)]);
    }

    #[test]
    fn only_enough_cold_bytes_in_a_row_pass_the_cache() {
        assert_eq!(extents(&[(129, true), (129, true)]), [(0, true)]);
        assert_eq!(extents(&[(129, true), (1, false), (129, true)]), [(0, false)]);
        assert_eq!(extents(&[]), []);
    }
}
