//! Groups of chunks that were read and verified lately, in memory: docs/decisions/0043-read-cache.md.
//!
//! A chunk's address is its hash, so nothing here can be stale. Only reads fill it, and only a reader whom the masters have given a chunk's
//! address asks for it.

mod slots;

use crate::fetch::{ChunkRange, Pieces};
use bytes::Bytes;
use cairn_common::chunk::ChunkAddress;
use cairn_common::limits::GROUP_BYTES;
use lru::LruCache;
use slots::{Slot, Slots};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Longest file whose groups enter at their first read.
const SMALL_FILE_BYTES: u64 = 8 << 20;
/// The read at which a group of a longer one enters. On a virtual machine, filling new memory can cost as much as so many hits save.
const LARGE_FILE_READS: u8 = 8;

/// When it is full, only a group that was read before replaces the one that was used longest ago, so reading much once displaces nothing.
pub(crate) struct ReadCache {
    /// In groups.
    capacity: usize,
    slots: Slots,
    index: Mutex<Index>,
}

struct Index {
    cached: LruCache<GroupKey, CachedGroup>,
    /// The last `capacity` groups that were read and did not enter, and how often.
    refused: LruCache<GroupKey, u8>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct GroupKey {
    address: ChunkAddress,
    /// As the manifest has it. A wrong one must not cut a group short for the readers of other files.
    chunk_length: u32,
    /// Offset in the chunk.
    start: u32,
}

impl GroupKey {
    fn at(range: ChunkRange, offset: u32) -> GroupKey {
        GroupKey { address: range.address, chunk_length: range.chunk_length, start: offset - offset % GROUP_BYTES }
    }

    fn end(self) -> u32 {
        self.start.saturating_add(GROUP_BYTES).min(self.chunk_length)
    }
}

#[derive(Clone)]
struct CachedGroup {
    bytes: Bytes,
    /// Bytes may stay for months, in memory that corrects no errors (P3).
    crc: u32,
}

/// Room for groups of a range that was read. Dropping it gives the room back.
pub(crate) struct Admission {
    cache: Arc<ReadCache>,
    range_start: u32,
    groups: Vec<(GroupKey, Slot)>,
}

impl ReadCache {
    /// Takes up to `bytes` of memory as it fills. `None`: that is less than a group.
    pub(crate) fn new(bytes: usize) -> Option<Arc<ReadCache>> {
        let capacity = bytes / GROUP_BYTES as usize;
        metrics::gauge!("cairn_read_cache_size_bytes").set((capacity * GROUP_BYTES as usize) as f64);
        metrics::gauge!("cairn_read_cache_used_bytes").set(0.0);
        // `increase()` misses the first event of a counter that appears with it.
        metrics::counter!("cairn_read_cache_hit_bytes_total").increment(0);
        metrics::counter!("cairn_read_cache_miss_bytes_total").increment(0);
        metrics::counter!("cairn_read_cache_damaged_total").increment(0);
        let index = Mutex::new(Index { cached: LruCache::unbounded(), refused: LruCache::unbounded() });
        (capacity > 0).then(|| Arc::new(ReadCache { capacity, slots: Slots::new(capacity), index }))
    }

    /// The first bytes of a range within its chunk, a piece for each group, up to the first group that is not cached.
    pub(crate) fn get(&self, mut wanted: ChunkRange) -> Pieces {
        let mut pieces = Pieces::new();
        while wanted.start < wanted.end
            && let Some(piece) = self.first_piece(wanted)
        {
            wanted.start += piece.len() as u32;
            pieces.push(piece);
        }
        pieces
    }

    fn first_piece(&self, wanted: ChunkRange) -> Option<Bytes> {
        let key = GroupKey::at(wanted, wanted.start);
        let CachedGroup { bytes, crc } = self.index().cached.get(&key)?.clone();
        if crc32fast::hash(&bytes) != crc {
            self.index().cached.pop(&key);
            metrics::counter!("cairn_read_cache_damaged_total").increment(1);
            tracing::error!(chunk = %key.address, "bytes have changed in the read cache, and are read again: test this machine's memory");
            return None;
        }
        let bytes = bytes.slice((wanted.start - key.start) as usize..(wanted.end.min(key.end()) - key.start) as usize);
        metrics::counter!("cairn_read_cache_hit_bytes_total").increment(bytes.len() as u64);
        Some(bytes)
    }

    /// Notes that a range of a file of `file_length` bytes was read from the chunkservers. `None`: none of the groups that it touches is to be cached.
    pub(crate) fn admit(self: &Arc<Self>, asked: ChunkRange, file_length: u64) -> Option<Admission> {
        let reads_needed = if file_length <= SMALL_FILE_BYTES { 1 } else { LARGE_FILE_READS };
        metrics::counter!("cairn_read_cache_miss_bytes_total").increment(u64::from(asked.end - asked.start));
        let read = asked.whole_groups();
        let touched = (read.start..read.end).step_by(GROUP_BYTES as usize).map(|at| GroupKey::at(read, at));
        let mut index = self.index();
        // First, or a chunk that has lost its beginning would get it back at the cost of its rest.
        let absent: Vec<_> = touched.filter(|key| index.cached.get(key).is_none()).collect();
        let groups: Vec<_> =
            absent.into_iter().filter_map(|key| Some((key, self.room_for(&mut index, key, reads_needed)?))).collect();
        (!groups.is_empty()).then(|| Admission { cache: Arc::clone(self), range_start: read.start, groups })
    }

    fn room_for(&self, index: &mut Index, key: GroupKey, reads_needed: u8) -> Option<Slot> {
        let reads = index.refused.pop(&key).unwrap_or(0).saturating_add(1);
        let mut slot = if reads >= reads_needed { self.slots.take() } else { None };
        if slot.is_none() && reads >= reads_needed.max(2) {
            // If a reader still has that group, its slot comes free later.
            index.cached.pop_lru();
            slot = self.slots.take();
        }
        if slot.is_none() {
            index.refused.put(key, reads);
            if index.refused.len() > self.capacity {
                index.refused.pop_lru();
            }
        }
        slot
    }

    fn index(&self) -> MutexGuard<'_, Index> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Admission {
    /// How many bytes [`Admission::fill`] copies, at most.
    pub(crate) fn bytes(&self) -> usize {
        self.groups.len() * GROUP_BYTES as usize
    }

    /// Copies the groups out of `pieces`, which are the verified bytes of [`ChunkRange::whole_groups`], and so keeps none of their buffers.
    pub(crate) fn fill(self, pieces: &[Bytes]) {
        for (key, mut slot) in self.groups {
            let mut crc = crc32fast::Hasher::new();
            let within = (key.start - self.range_start) as usize..(key.end() - self.range_start) as usize;
            for part in parts(pieces, within) {
                crc.update(&part);
                slot.append(&part);
            }
            let group = CachedGroup { bytes: Bytes::from_owner(slot), crc: crc.finalize() };
            self.cache.index().cached.put(key, group);
        }
    }
}

/// The bytes that were `asked` for, out of those of its [`ChunkRange::whole_groups`].
pub(crate) fn cut(asked: ChunkRange, groups: &[Bytes]) -> Pieces {
    let first = asked.whole_groups().start;
    parts(groups, (asked.start - first) as usize..(asked.end - first) as usize).collect()
}

/// A range of the bytes that `pieces` are together, in parts that are not empty.
fn parts(pieces: &[Bytes], range: Range<usize>) -> impl Iterator<Item = Bytes> {
    let mut offset = 0;
    pieces.iter().filter_map(move |piece| {
        let within = |at: usize| at.saturating_sub(offset).min(piece.len());
        let part = within(range.start)..within(range.end);
        offset += piece.len();
        (!part.is_empty()).then(|| piece.slice(part))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::Domain;
    use proptest::prelude::*;

    const GROUP: usize = GROUP_BYTES as usize;

    struct Chunk {
        whole: ChunkRange,
        bytes: Bytes,
    }

    impl Chunk {
        fn new(seed: u8, length: usize) -> Chunk {
            let mut bytes = vec![0; length];
            blake3::Hasher::new().update(&[seed]).finalize_xof().fill(&mut bytes);
            let (address, end) = (ChunkAddress::of(Domain(1), &bytes), length as u32);
            Chunk { whole: ChunkRange { address, chunk_length: end, start: 0, end }, bytes: bytes.into() }
        }

        fn miss(&self, cache: &Arc<ReadCache>) {
            if let Some(admission) = cache.admit(self.whole, SMALL_FILE_BYTES) {
                admission.fill(std::slice::from_ref(&self.bytes));
            }
        }

        fn is_in(&self, cache: &ReadCache) -> bool {
            cache.get(self.whole).concat() == self.bytes
        }
    }

    fn groups<const N: usize>() -> [Chunk; N] {
        std::array::from_fn(|seed| Chunk::new(seed as u8, GROUP))
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn what_is_found_is_the_chunk_and_stays_so_while_it_is_held(
            capacity in 1usize..8,
            reads in prop::collection::vec((0usize..3, 0usize..5 * GROUP, 0usize..5 * GROUP, 1000usize..2 * GROUP), 1..40),
        ) {
            let cache = ReadCache::new(capacity * GROUP).unwrap();
            let chunks = [Chunk::new(0, 3 * GROUP + 7), Chunk::new(1, 2 * GROUP), Chunk::new(2, 100)];
            let mut held = std::collections::VecDeque::new();
            for (chunk, from, to, piece) in reads {
                let Chunk { whole, bytes } = &chunks[chunk];
                let start = from.saturating_sub(2 * GROUP) % bytes.len();
                let end = to.clamp(start + 1, bytes.len());
                let range = ChunkRange { start: start as u32, end: end as u32, ..*whole };
                let found = cache.get(range);
                if !found.is_empty() {
                    let stored = bytes.slice(start..end.min((start / GROUP + found.len()) * GROUP));
                    held.push_front((found, stored));
                    held.truncate(3);
                } else {
                    let read = range.whole_groups();
                    let groups = bytes[read.start as usize..read.end as usize].chunks(piece);
                    let groups: Vec<_> = groups.map(Bytes::copy_from_slice).collect();
                    let asked = cut(range, &groups);
                    prop_assert!(asked.concat() == bytes[start..end] && asked.iter().all(|part| !part.is_empty()));
                    if let Some(admission) = cache.admit(range, SMALL_FILE_BYTES) {
                        admission.fill(&groups);
                    }
                }
                prop_assert!(held.iter().all(|(found, stored)| found.concat() == *stored));
                let index = cache.index();
                prop_assert!(index.cached.len() <= capacity && index.refused.len() <= capacity);
            }
        }
    }

    #[test]
    fn a_range_brings_in_every_group_that_it_touches() {
        let cache = ReadCache::new(4 * GROUP).unwrap();
        let chunk = Chunk::new(0, GROUP + 100);
        let across = ChunkRange { start: GROUP_BYTES - 1, end: GROUP_BYTES + 1, ..chunk.whole };
        cache.admit(across, SMALL_FILE_BYTES).unwrap().fill(std::slice::from_ref(&chunk.bytes));
        assert!(chunk.is_in(&cache));
    }

    #[test]
    fn only_a_second_read_displaces_and_then_what_was_used_longest_ago() {
        let cache = ReadCache::new(2 * GROUP).unwrap();
        let [first, second, others @ ..] = groups::<6>();
        first.miss(&cache);
        second.miss(&cache);
        // More than the cache could hold, so that repeating it displaces nothing either.
        for _ in 0..3 {
            others.iter().for_each(|other| other.miss(&cache));
        }
        assert!(second.is_in(&cache) && first.is_in(&cache));
        others[3].miss(&cache);
        assert_eq!([&first, &second, &others[3]].map(|chunk| chunk.is_in(&cache)), [true, false, true]);
    }

    #[test]
    fn a_group_of_a_large_file_enters_only_when_it_is_popular() {
        let cache = ReadCache::new(GROUP).unwrap();
        // The first finds room, and the second displaces it.
        for chunk in groups::<2>() {
            let read = || cache.admit(chunk.whole, SMALL_FILE_BYTES + 1);
            assert!((1..LARGE_FILE_READS).all(|_| read().is_none()));
            read().unwrap().fill(std::slice::from_ref(&chunk.bytes));
            assert!(chunk.is_in(&cache));
        }
    }

    #[test]
    fn a_chunk_that_has_lost_its_beginning_comes_back_whole() {
        let cache = ReadCache::new(4 * GROUP).unwrap();
        let (long, [first, second]) = (Chunk::new(9, 3 * GROUP), groups());
        [&long, &first, &second, &second].into_iter().for_each(|chunk| chunk.miss(&cache));
        assert!(cache.get(long.whole).is_empty());
        (0..2).for_each(|_| long.miss(&cache));
        assert!(long.is_in(&cache));
    }

    #[test]
    fn a_group_that_a_reader_holds_keeps_its_memory() {
        let cache = ReadCache::new(GROUP).unwrap();
        let [first, second] = groups();
        first.miss(&cache);
        let held = cache.get(first.whole);
        (0..3).for_each(|_| second.miss(&cache));
        assert!(!second.is_in(&cache) && held[0] == first.bytes);
        drop(held);
        second.miss(&cache);
        assert!(second.is_in(&cache));
    }

    #[test]
    fn bytes_that_have_changed_in_memory_are_not_returned() {
        let cache = ReadCache::new(GROUP).unwrap();
        let [chunk] = groups();
        chunk.miss(&cache);
        let mut flipped = chunk.bytes.to_vec();
        flipped[GROUP / 2] ^= 1;
        cache.index().cached.peek_mut(&GroupKey::at(chunk.whole, 0)).unwrap().bytes = flipped.into();
        assert!(cache.get(chunk.whole).is_empty());
        chunk.miss(&cache);
        assert!(chunk.is_in(&cache));
    }

    #[test]
    fn tenants_share_no_groups() {
        let cache = ReadCache::new(GROUP).unwrap();
        let [chunk] = groups();
        chunk.miss(&cache);
        let address = ChunkAddress { domain: Domain(2), ..chunk.whole.address };
        assert!(chunk.is_in(&cache) && cache.get(ChunkRange { address, ..chunk.whole }).is_empty());
    }
}
