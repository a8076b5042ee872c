//! The rows of a volume's packs, with their sums. A large disk has tens of thousands, so no write or heartbeat adds them up.

use super::super::index::{IndexBatch, PackRow};
use super::super::pack::PackNumber;
use std::collections::BTreeMap;
use std::ops::Deref;

/// Rows of all packs of a volume, as the index has them.
#[derive(Clone, Debug, Default)]
pub(super) struct PackRows {
    rows: BTreeMap<PackNumber, PackRow>,
    live_chunks: u64,
    bad: u64,
}

impl PackRows {
    /// The sum of [`PackRow::live_chunks`].
    pub(super) fn live_chunks(&self) -> u64 {
        self.live_chunks
    }

    /// The sum of [`PackRow::bad`].
    pub(super) fn bad(&self) -> u64 {
        self.bad
    }

    /// Follows changes that were written to the index.
    pub(super) fn apply(&mut self, batch: &IndexBatch) {
        batch.packs.iter().for_each(|(number, row)| self.set(*number, *row));
    }

    fn set(&mut self, number: PackNumber, row: Option<PackRow>) {
        let old = match row {
            Some(row) => self.rows.insert(number, row),
            None => self.rows.remove(&number),
        };
        let (old, new) = (old.unwrap_or_default(), row.unwrap_or_default());
        self.live_chunks = self.live_chunks + u64::from(new.live_chunks) - u64::from(old.live_chunks);
        self.bad = self.bad + u64::from(new.bad) - u64::from(old.bad);
    }
}

impl Deref for PackRows {
    type Target = BTreeMap<PackNumber, PackRow>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}

impl FromIterator<(PackNumber, PackRow)> for PackRows {
    fn from_iter<Rows: IntoIterator<Item = (PackNumber, PackRow)>>(rows: Rows) -> PackRows {
        let mut all = PackRows::default();
        rows.into_iter().for_each(|(number, row)| all.set(number, Some(row)));
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_follow_rows_that_come_change_and_go() {
        let row = |live_chunks, bad| PackRow { live_chunks, bad, ..PackRow::default() };
        let mut rows = PackRows::from_iter([(PackNumber(1), row(5, 1)), (PackNumber(2), row(7, 2))]);
        assert_eq!((rows.live_chunks(), rows.bad()), (12, 3));
        let changed = [(1, Some(row(4, 0))), (2, None), (3, Some(row(2, 1))), (4, None)];
        let packs = changed.map(|(number, row)| (PackNumber(number), row)).to_vec();
        rows.apply(&IndexBatch { packs, ..IndexBatch::default() });
        assert_eq!((rows.live_chunks(), rows.bad(), rows.len()), (6, 1, 2));
    }
}
