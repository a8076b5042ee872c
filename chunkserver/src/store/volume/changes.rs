//! What a run of records does to the index. The same rules for records that are being appended and for those that a start
//! finds.
//!
//! The one rule throughout: an event at a position changes only what is older than itself. So a record may be applied twice,
//! and a range of a pack that the index covers already may be read again.

use super::super::index::{ChunkIndex, ChunkRow, IndexBatch, IndexError, PackRow, QuarantinedRow};
use super::super::pack::{PackNumber, Position, RecordHeader};
use super::pack_rows::PackRows;
use cairn_common::chunk::ChunkAddress;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Changes on top of an index, not written yet.
pub(super) struct Changes {
    index: Arc<dyn ChunkIndex>,
    packs_before: Arc<PackRows>,
    /// Whether any pack had damaged records before; almost always not, and then the index is not asked about them.
    any_bad: bool,
    /// The row that was read from the index last: a change looks at its chunk more than once.
    looked_up: Cell<Option<(ChunkAddress, Option<ChunkRow>)>>,
    rows: BTreeMap<ChunkAddress, Option<ChunkRow>>,
    packs: BTreeMap<PackNumber, Option<PackRow>>,
    bad: BTreeMap<(ChunkAddress, Position), Option<QuarantinedRow>>,
    /// Chunks that moved or were removed: readers must not use their cached locations.
    moved: Vec<ChunkAddress>,
}

/// Changes that are ready to be written.
#[derive(Debug, Default)]
pub(super) struct Written {
    pub(super) batch: IndexBatch,
    pub(super) moved: Vec<ChunkAddress>,
}

impl Changes {
    pub(super) fn new(index: Arc<dyn ChunkIndex>, packs_before: Arc<PackRows>) -> Changes {
        let (rows, packs, bad) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        let any_bad = packs_before.bad() > 0;
        Changes { index, packs_before, any_bad, looked_up: Cell::new(None), rows, packs, bad, moved: Vec::new() }
    }

    /// How many rows have changed.
    pub(super) fn len(&self) -> usize {
        self.rows.len() + self.bad.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rows.is_empty() && self.packs.is_empty() && self.bad.is_empty()
    }

    /// The row of a chunk as it is after these changes.
    pub(super) fn row(&self, address: &ChunkAddress) -> Result<Option<ChunkRow>, IndexError> {
        if let Some(row) = self.rows.get(address) {
            return Ok(*row);
        }
        if let Some((known, row)) = self.looked_up.get()
            && known == *address
        {
            return Ok(row);
        }
        let row = self.index.get(address)?;
        self.looked_up.set(Some((*address, row)));
        Ok(row)
    }

    /// A whole record of the chunk is at `row.position`.
    pub(super) fn found(&mut self, address: ChunkAddress, row: ChunkRow) -> Result<(), IndexError> {
        let before = self.row(&address)?;
        match before {
            Some(before) if before.position > row.position => return Ok(()),
            Some(before) if before.position == row.position => {
                let touched = row.touched.max(before.touched);
                let verified_ms = row.verified_ms.max(before.verified_ms);
                self.rows.insert(address, Some(ChunkRow { touched, verified_ms, ..row }));
            }
            before => {
                if let Some(before) = before {
                    self.leaves(&address, before);
                }
                let pack = self.pack(row.position.pack);
                pack.live_bytes += u64::from(RecordHeader::chunk_bytes(&address, row.length));
                pack.live_chunks += 1;
                self.rows.insert(address, Some(row));
            }
        }
        self.settle(&address, row.position)
    }

    /// The chunk was removed at `position`. Returns the row it had.
    pub(super) fn removed(
        &mut self,
        address: ChunkAddress,
        position: Position,
    ) -> Result<Option<ChunkRow>, IndexError> {
        let before = self.row(&address)?.filter(|row| row.position < position);
        if let Some(before) = before {
            self.leaves(&address, before);
            self.rows.insert(address, None);
        }
        self.settle(&address, position)?;
        Ok(before)
    }

    /// The record of the chunk at `position` is bad. It is quarantined, unless the chunk has a newer record.
    pub(super) fn quarantine(
        &mut self,
        address: ChunkAddress,
        position: Position,
        bad: QuarantinedRow,
    ) -> Result<bool, IndexError> {
        match self.row(&address)? {
            Some(row) if row.position > position => return Ok(false),
            Some(row) if row.position == position => {
                self.leaves(&address, row);
                self.rows.insert(address, None);
            }
            _ => {}
        }
        if !self.is_quarantined(&address, position)? {
            self.pack(position.pack).bad += 1;
        }
        self.bad.insert((address, position), Some(bad));
        Ok(true)
    }

    /// The record at `row.position` was quarantined, and is good. `false`: it was removed or replaced meanwhile.
    pub(super) fn take_back(&mut self, address: ChunkAddress, row: ChunkRow) -> Result<bool, IndexError> {
        let is_there = self.is_quarantined(&address, row.position)?;
        if is_there {
            self.found(address, row)?;
        }
        Ok(is_there)
    }

    /// Whether a record of the chunk is quarantined, or was before these changes.
    pub(super) fn has_quarantined(&self, address: &ChunkAddress) -> Result<bool, IndexError> {
        let is_changed = self.bad.keys().any(|(of, _)| of == address);
        Ok(is_changed || (self.any_bad && !self.index.bad(Some(address))?.is_empty()))
    }

    fn is_quarantined(&self, address: &ChunkAddress, position: Position) -> Result<bool, IndexError> {
        match self.bad.get(&(*address, position)) {
            Some(known) => Ok(known.is_some()),
            None => Ok(self.index.bad(Some(address))?.iter().any(|(_, at, _)| *at == position)),
        }
    }

    /// The row of a chunk points at nothing that can be read: a pack that is gone, or was cut short.
    pub(super) fn lost(&mut self, address: ChunkAddress, row: ChunkRow) {
        self.leaves(&address, row);
        self.rows.insert(address, None);
    }

    /// Changes what is known about a chunk without moving it.
    pub(super) fn note(&mut self, address: ChunkAddress, row: ChunkRow) {
        self.rows.insert(address, Some(row));
    }

    /// The row of a pack, to be changed.
    pub(super) fn pack(&mut self, number: PackNumber) -> &mut PackRow {
        let before = self.packs_before.get(&number).copied().unwrap_or_default();
        self.packs.entry(number).or_insert(Some(before)).get_or_insert_default()
    }

    /// A pack is gone.
    pub(super) fn forget_pack(&mut self, number: PackNumber) {
        self.packs.insert(number, None);
    }

    /// A quarantined record is gone with its pack.
    pub(super) fn forget_bad(&mut self, address: ChunkAddress, position: Position) {
        self.bad.insert((address, position), None);
    }

    /// Ends the collecting: what is to be written.
    pub(super) fn finish(self) -> Written {
        let batch = IndexBatch {
            rows: self.rows.into_iter().collect(),
            packs: self.packs.into_iter().collect(),
            bad: self.bad.into_iter().map(|((address, position), row)| (address, position, row)).collect(),
        };
        Written { batch, moved: self.moved }
    }

    /// A chunk is no longer stored at `row`.
    fn leaves(&mut self, address: &ChunkAddress, row: ChunkRow) {
        let pack = self.pack(row.position.pack);
        pack.live_bytes = pack.live_bytes.saturating_sub(u64::from(RecordHeader::chunk_bytes(address, row.length)));
        pack.live_chunks = pack.live_chunks.saturating_sub(1);
        self.moved.push(*address);
    }

    /// Damaged records of the chunk up to `position` no longer matter.
    fn settle(&mut self, address: &ChunkAddress, position: Position) -> Result<(), IndexError> {
        if !self.any_bad && self.bad.is_empty() {
            return Ok(());
        }
        let mut known: BTreeMap<Position, bool> = BTreeMap::new();
        for (_, at, _) in self.index.bad(Some(address))? {
            known.insert(at, true);
        }
        for ((of, at), row) in &self.bad {
            if of == address {
                known.insert(*at, row.is_some());
            }
        }
        for (at, _) in known.into_iter().filter(|(at, there)| *there && *at <= position) {
            let pack = self.pack(at.pack);
            pack.bad = pack.bad.saturating_sub(1);
            self.bad.insert((*address, at), None);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::super::index::{MemoryIndex, QuarantineReason};
    use super::*;
    use cairn_common::ids::{Domain, Stamp};

    fn address(name: &[u8]) -> ChunkAddress {
        ChunkAddress::of(Domain(1), name)
    }

    fn at(pack: u32, offset: u32) -> Position {
        Position { pack: PackNumber(pack), offset }
    }

    fn row(position: Position, touched: u64) -> ChunkRow {
        ChunkRow { position, length: 100, touched: Stamp(touched), verified_ms: 0 }
    }

    /// Applies one change after the other, each written before the next.
    fn apply(index: &MemoryIndex, packs: &mut PackRows, change: impl FnOnce(&mut Changes)) -> Written {
        let mut changes = Changes::new(Arc::new(index.clone()), Arc::new(packs.clone()));
        change(&mut changes);
        let written = changes.finish();
        index.write(&written.batch).unwrap();
        packs.apply(&written.batch);
        written
    }

    #[test]
    fn a_newer_record_takes_the_place_of_an_older_one_and_never_the_other_way_round() {
        let (index, mut packs) = (MemoryIndex::default(), PackRows::default());
        apply(&index, &mut packs, |changes| changes.found(address(b"a"), row(at(1, 4096), 5)).unwrap());
        let written = apply(&index, &mut packs, |changes| changes.found(address(b"a"), row(at(2, 4096), 3)).unwrap());
        assert_eq!(written.moved, [address(b"a")]);
        assert_eq!((packs[&PackNumber(1)].live_chunks, packs[&PackNumber(2)].live_chunks), (0, 1));
        assert_eq!((packs[&PackNumber(1)].live_bytes, packs[&PackNumber(2)].live_bytes), (0, 512));
        apply(&index, &mut packs, |changes| changes.found(address(b"a"), row(at(1, 4096), 9)).unwrap());
        assert_eq!(index.get(&address(b"a")).unwrap().unwrap().position, at(2, 4096));
    }

    #[test]
    fn the_same_record_twice_counts_once_and_keeps_the_later_touch() {
        let (index, mut packs) = (MemoryIndex::default(), PackRows::default());
        for touched in [5, 9, 3] {
            apply(&index, &mut packs, |changes| changes.found(address(b"a"), row(at(1, 4096), touched)).unwrap());
        }
        assert_eq!(packs[&PackNumber(1)].live_chunks, 1);
        assert_eq!(index.get(&address(b"a")).unwrap().unwrap().touched, Stamp(9));
    }

    #[test]
    fn a_removal_reaches_only_what_is_older() {
        let (index, mut packs) = (MemoryIndex::default(), PackRows::default());
        apply(&index, &mut packs, |changes| changes.found(address(b"a"), row(at(2, 4096), 5)).unwrap());
        apply(&index, &mut packs, |changes| assert_eq!(changes.removed(address(b"a"), at(1, 8192)), Ok(None)));
        assert!(index.get(&address(b"a")).unwrap().is_some());
        apply(&index, &mut packs, |changes| assert!(changes.removed(address(b"a"), at(2, 8192)).unwrap().is_some()));
        assert_eq!(index.get(&address(b"a")), Ok(None));
        assert_eq!(packs[&PackNumber(2)], PackRow::default());
    }

    #[test]
    fn a_damaged_record_is_set_aside_until_the_chunk_is_written_again_or_removed() {
        let bad = QuarantinedRow { length: 100, why: QuarantineReason::Damaged };
        type Settle = fn(&mut Changes);
        let again: Settle = |changes| changes.found(address(b"a"), row(at(2, 0), 5)).unwrap();
        let gone: Settle = |changes| assert_eq!(changes.removed(address(b"a"), at(2, 0)), Ok(None));
        for settle in [again, gone] {
            let (index, mut packs) = (MemoryIndex::default(), PackRows::default());
            apply(&index, &mut packs, |changes| changes.found(address(b"a"), row(at(1, 0), 5)).unwrap());
            for _ in 0..2 {
                apply(&index, &mut packs, |changes| assert!(changes.quarantine(address(b"a"), at(1, 0), bad).unwrap()));
            }
            assert_eq!(index.get(&address(b"a")), Ok(None));
            assert_eq!(packs[&PackNumber(1)], PackRow { bad: 1, ..PackRow::default() });
            assert_eq!(index.bad(None).unwrap(), [(address(b"a"), at(1, 0), bad)]);
            apply(&index, &mut packs, settle);
            assert_eq!(packs[&PackNumber(1)].bad, 0);
            assert_eq!(index.bad(None).unwrap(), []);
        }
    }

    #[test]
    fn a_damaged_record_that_is_dead_already_is_of_no_interest() {
        let (index, mut packs) = (MemoryIndex::default(), PackRows::default());
        apply(&index, &mut packs, |changes| changes.found(address(b"a"), row(at(2, 0), 5)).unwrap());
        let bad = QuarantinedRow { length: 100, why: QuarantineReason::Damaged };
        apply(&index, &mut packs, |changes| assert!(!changes.quarantine(address(b"a"), at(1, 0), bad).unwrap()));
        assert_eq!(packs.get(&PackNumber(1)), None);
        assert!(index.get(&address(b"a")).unwrap().is_some());
    }

    #[test]
    fn changes_see_each_other_before_they_are_written() {
        let (index, packs) = (MemoryIndex::default(), PackRows::default());
        let mut changes = Changes::new(Arc::new(index), Arc::new(packs));
        changes.found(address(b"a"), row(at(1, 0), 5)).unwrap();
        changes
            .quarantine(address(b"a"), at(1, 0), QuarantinedRow { length: 100, why: QuarantineReason::Torn })
            .unwrap();
        changes.found(address(b"a"), row(at(1, 512), 6)).unwrap();
        assert_eq!(changes.row(&address(b"a")).unwrap().unwrap().position, at(1, 512));
        changes.removed(address(b"a"), at(1, 1024)).unwrap();
        assert_eq!(changes.row(&address(b"a")), Ok(None));
        assert_eq!(*changes.pack(PackNumber(1)), PackRow::default());
    }
}
