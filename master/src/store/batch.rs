//! Changes to rows, as data.

use super::Table;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::io::{BufWriter, Write as _};
use std::ops::Bound;
use std::sync::Arc;

/// Bytes of changes that are gathered for the hasher.
const HASHED_AT_ONCE_BYTES: usize = 128 << 10;

/// A key, shared by the batch, the undo list and the in-memory store.
pub(super) type SharedKey = Arc<[u8]>;
/// What one row becomes: its new value, or nothing.
pub(super) type RowChange = Option<Bytes>;
/// Changes of one table, by key.
pub(super) type Changes = BTreeMap<SharedKey, RowChange>;

/// Changes to rows. A later change of a row replaces an earlier one. Kept in the order of tables and keys, so that the
/// same changes are the same bytes everywhere, and the store takes them in the order in which it keeps them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteBatch {
    tables: [Changes; Table::COUNT],
}

impl WriteBatch {
    /// No changes.
    pub fn new() -> WriteBatch {
        WriteBatch::default()
    }

    /// Sets a row.
    pub fn put(&mut self, table: Table, key: impl AsRef<[u8]>, value: impl Into<Bytes>) {
        self.tables[table as usize].insert(key.as_ref().into(), Some(value.into()));
    }

    /// Removes a row, if it exists.
    pub fn delete(&mut self, table: Table, key: impl AsRef<[u8]>) {
        self.tables[table as usize].insert(key.as_ref().into(), None);
    }

    /// What the batch does to a row; `None`: it does not touch it.
    pub fn get(&self, table: Table, key: &[u8]) -> Option<&Option<Bytes>> {
        self.tables[table as usize].get(key)
    }

    /// All changes, by table and key; `None`: the row is removed.
    pub fn changes(&self) -> impl Iterator<Item = (Table, &Arc<[u8]>, Option<&Bytes>)> {
        let of_table =
            |table: Table| self.tables[table as usize].iter().map(move |(key, change)| (table, key, change.as_ref()));
        Table::ALL.into_iter().flat_map(of_table)
    }

    /// Keys of the rows of a table that it touches.
    pub fn keys(&self, table: Table) -> impl Iterator<Item = &[u8]> {
        self.tables[table as usize].keys().map(AsRef::as_ref)
    }

    /// Adds the changes of `later`, which win.
    pub fn append(&mut self, mut later: WriteBatch) {
        for (mine, theirs) in self.tables.iter_mut().zip(&mut later.tables) {
            mine.append(theirs);
        }
    }

    /// How many rows it touches.
    pub fn len(&self) -> usize {
        self.tables.iter().map(BTreeMap::len).sum()
    }

    /// Bytes of all keys and values.
    pub(super) fn row_bytes(&self) -> usize {
        self.tables.iter().flatten().map(|(key, value)| key.len() + value.as_ref().map_or(0, Bytes::len)).sum()
    }

    /// Whether it changes nothing.
    pub fn is_empty(&self) -> bool {
        self.tables.iter().all(BTreeMap::is_empty)
    }

    /// BLAKE3 over `previous` and every change, each part with its length: the next link of the state's digest.
    pub fn digest(&self, previous: &[u8; 32]) -> [u8; 32] {
        // BLAKE3 hashes several blocks side by side only if they come in one piece.
        let bytes = self.row_bytes() + self.len() * CHANGE_HEAD_BYTES;
        let mut hasher = BufWriter::with_capacity(bytes.min(HASHED_AT_ONCE_BYTES), hasher_after(previous));
        for (table, key, value) in self.changes() {
            let value = value.map(Bytes::as_ref);
            for part in [&change_head(table, key, value), &key[..], value.unwrap_or_default()] {
                hasher.write_all(part).expect("a hasher takes everything");
            }
        }
        *hasher.into_inner().expect("a hasher takes everything").finalize().as_bytes()
    }

    /// Restores a row's previous pending change. For [`Overlay`](super::Overlay), which can roll back a command.
    pub(super) fn restore(&mut self, table: Table, key: SharedKey, previous: Option<RowChange>) {
        let table = &mut self.tables[table as usize];
        match previous {
            Some(change) => table.insert(key, change),
            None => table.remove(&key),
        };
    }

    /// Changes a row and returns its previous pending change.
    pub(super) fn replace(&mut self, table: Table, key: SharedKey, change: RowChange) -> Option<RowChange> {
        self.tables[table as usize].insert(key, change)
    }

    /// Changes of a table between two keys.
    pub(super) fn between(
        &self,
        table: Table,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
    ) -> impl DoubleEndedIterator<Item = (&SharedKey, &RowChange)> {
        self.tables[table as usize].range::<[u8], _>((from, to))
    }
}

/// Bytes of a [`change_head`].
pub(super) const CHANGE_HEAD_BYTES: usize = 10;

/// What makes the link of the state's digest that follows `previous`.
pub(super) fn hasher_after(previous: &[u8; 32]) -> blake3::Hasher {
    let mut hasher = blake3::Hasher::new_derive_key("cairn 2026 metadata batch");
    hasher.update(previous);
    hasher
}

/// What a digest has before the key and the value of a change. One byte of kind, then lengths: no two different lists of changes are the same
/// bytes.
pub(super) fn change_head(table: Table, key: &[u8], value: Option<&[u8]>) -> [u8; CHANGE_HEAD_BYTES] {
    let mut head = [0; CHANGE_HEAD_BYTES];
    head[0] = table as u8;
    head[1] = u8::from(value.is_some());
    head[2..6].copy_from_slice(&length(key));
    head[6..].copy_from_slice(&value.map_or([0; 4], length));
    head
}

fn length(bytes: &[u8]) -> [u8; 4] {
    u32::try_from(bytes.len()).expect("keys and values are far below 4 GiB").to_be_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_changes_win_and_order_is_that_of_keys() {
        let mut batch = WriteBatch::new();
        batch.put(Table::System, "b", "1");
        batch.put(Table::Current, "z", "2");
        batch.delete(Table::System, "b");
        let mut later = WriteBatch::new();
        later.put(Table::System, "a", "3");
        later.delete(Table::Current, "z");
        batch.append(later);
        let changes: Vec<_> = batch.changes().map(|(table, key, value)| (table, key.clone(), value.cloned())).collect();
        let key = |text: &'static str| SharedKey::from(text.as_bytes());
        assert_eq!(
            changes,
            [
                (Table::Current, key("z"), None),
                (Table::System, key("a"), Some("3".into())),
                (Table::System, key("b"), None)
            ]
        );
    }

    #[test]
    fn the_digest_does_not_depend_on_how_changes_are_gathered() {
        let (mut batch, mut hasher) = (WriteBatch::new(), hasher_after(&[3; 32]));
        let lengths = [0, 700, HASHED_AT_ONCE_BYTES - 1, 1, 2 * HASHED_AT_ONCE_BYTES, 5];
        for (key, length) in (0u8..).zip(lengths) {
            let value = vec![key; length];
            hasher.update(&change_head(Table::Inline, &[key], Some(&value))).update(&[key]).update(&value);
            batch.put(Table::Inline, [key], value);
        }
        batch.delete(Table::Past, "gone");
        hasher.update(&change_head(Table::Past, b"gone", None)).update(b"gone");
        assert_eq!(&batch.digest(&[3; 32]), hasher.finalize().as_bytes());
    }

    #[test]
    fn every_part_of_every_change_is_in_the_digest() {
        let digest = |table, key: &'static str, value: Option<&'static str>| {
            let mut batch = WriteBatch::new();
            match value {
                Some(value) => batch.put(table, key, value),
                None => batch.delete(table, key),
            }
            batch.digest(&[0; 32])
        };
        let all = [
            digest(Table::System, "ab", Some("c")),
            digest(Table::Current, "ab", Some("c")),
            digest(Table::System, "a", Some("bc")),
            digest(Table::System, "ab", Some("")),
            digest(Table::System, "ab", None),
            WriteBatch::new().digest(&[0; 32]),
            WriteBatch::new().digest(&[1; 32]),
        ];
        assert_eq!(all.iter().collect::<std::collections::BTreeSet<_>>().len(), all.len());
    }
}
