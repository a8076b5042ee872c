//! A run of rows in one buffer: the unit in which a whole state travels.

use super::batch::{CHANGE_HEAD_BYTES, change_head, hasher_after};
use super::{Table, WriteBatch};
use bytes::Bytes;
use serde::de::{SeqAccess, Visitor};
use serde::ser::SerializeSeq as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Table, key and value.
type Row<'a> = (Table, &'a [u8], &'a [u8]);

/// Rows, in the order in which they were added. Encoded as a list of table, key and value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RowPage {
    /// Exactly what their digest is taken of, so that it is hashed in one piece.
    bytes: Vec<u8>,
    rows: usize,
}

impl RowPage {
    /// An empty one that takes as much as this one has, and a little more, without growing.
    pub(super) fn empty_of_same_size(&self) -> RowPage {
        RowPage { bytes: Vec::with_capacity(self.bytes.len() + self.bytes.len() / 8), rows: 0 }
    }

    /// Adds a row.
    pub fn push(&mut self, table: Table, key: &[u8], value: &[u8]) {
        self.bytes.extend_from_slice(&change_head(table, key, Some(value)));
        self.bytes.extend_from_slice(key);
        self.bytes.extend_from_slice(value);
        self.rows += 1;
    }

    /// Bytes of all keys and values.
    pub fn row_bytes(&self) -> usize {
        self.bytes.len() - self.rows * CHANGE_HEAD_BYTES
    }

    /// Whether it has no row.
    pub fn is_empty(&self) -> bool {
        self.rows == 0
    }

    /// Table, key and value of each row.
    pub fn rows(&self) -> impl Iterator<Item = Row<'_>> {
        let mut rest = self.bytes.as_slice();
        std::iter::from_fn(move || {
            let (&[table, _, k0, k1, k2, k3, v0, v1, v2, v3], row) = rest.split_first_chunk()?;
            let (key, row) = row.split_at(u32::from_be_bytes([k0, k1, k2, k3]) as usize);
            let (value, next) = row.split_at(u32::from_be_bytes([v0, v1, v2, v3]) as usize);
            rest = next;
            Some((Table::ALL[usize::from(table)], key, value))
        })
    }

    /// Whether its rows are in the order of tables and keys, each once.
    pub fn is_sorted(&self) -> bool {
        self.rows().map(|(table, key, _)| (table, key)).is_sorted_by(|one, next| one < next)
    }

    /// For rows in the order of tables and keys, the [digest](WriteBatch::digest) of the batch that sets them.
    pub fn digest(&self, previous: &[u8; 32]) -> [u8; 32] {
        *hasher_after(previous).update(&self.bytes).finalize().as_bytes()
    }

    /// The batch that sets them.
    pub fn to_batch(&self) -> WriteBatch {
        let mut batch = WriteBatch::new();
        self.rows().for_each(|(table, key, value)| batch.put(table, key, Bytes::copy_from_slice(value)));
        batch
    }
}

impl<'a> FromIterator<Row<'a>> for RowPage {
    fn from_iter<I: IntoIterator<Item = Row<'a>>>(rows: I) -> RowPage {
        let mut page = RowPage::default();
        rows.into_iter().for_each(|(table, key, value)| page.push(table, key, value));
        page
    }
}

impl Serialize for RowPage {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(Some(self.rows))?;
        for (table, key, value) in self.rows() {
            list.serialize_element(&(table, serde_bytes::Bytes::new(key), serde_bytes::Bytes::new(value)))?;
        }
        list.end()
    }
}

impl<'de> Deserialize<'de> for RowPage {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<RowPage, D::Error> {
        deserializer.deserialize_seq(RowPage::default())
    }
}

impl<'de> Visitor<'de> for RowPage {
    type Value = RowPage;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a list of rows")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<RowPage, A::Error> {
        while let Some((table, key, value)) = list.next_element::<Row<'de>>()? {
            self.push(table, key, value);
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::wire::{decode, encode};
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        /// Earlier releases send and store a list of rows, and hash the batch that is made of it.
        #[test]
        fn a_page_has_the_bytes_and_the_digest_of_a_list_of_rows(rows: BTreeMap<(u8, Vec<u8>), Vec<u8>>, previous: [u8; 32]) {
            let mut batch = WriteBatch::new();
            for ((table, key), value) in rows {
                batch.put(Table::ALL[usize::from(table) % Table::COUNT], key, value);
            }
            let list = Vec::from_iter(
                batch.changes().map(|(table, key, value)| (table, Bytes::copy_from_slice(key), value.unwrap().clone())),
            );
            let page: RowPage = decode(&encode(&list)).unwrap();
            prop_assert_eq!(encode(&page), encode(&list));
            prop_assert_eq!(page.digest(&previous), batch.digest(&previous));
            prop_assert_eq!(page.to_batch(), batch);
        }
    }
}
