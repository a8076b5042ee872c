//! The current files, read from the current rows.

use super::FileWalk;
use crate::query::names::Names;
use crate::store::key::{CurrentKey, CurrentRow, Record, RowKey};
use crate::store::{Cursor, KeyRange, MetaView, StoreError, successor};
use cairn_common::ids::BucketId;
use cairn_common::wire::DecodeError;

/// A walk over current rows.
pub(super) struct CurrentFiles<'a> {
    bucket: BucketId,
    cursor: Box<dyn Cursor + 'a>,
}

impl<'a> CurrentFiles<'a> {
    pub(super) fn new(
        view: &'a dyn MetaView,
        bucket: BucketId,
        names: Names<'_>,
    ) -> Result<CurrentFiles<'a>, StoreError> {
        let with = |prefix: &str| encoded(bucket, prefix);
        let of = |key: &str| KeyRange { start: with(key), end: Some([with(key), vec![0]].concat()) };
        Ok(CurrentFiles { bucket, cursor: names.scan(view, CurrentKey::TABLE, of, with)? })
    }
}

impl FileWalk for CurrentFiles<'_> {
    fn start(&mut self) -> Result<(), StoreError> {
        Ok(())
    }

    fn here(&self) -> Result<Option<(String, CurrentRow)>, StoreError> {
        let Some((bytes, value)) = self.cursor.row() else { return Ok(None) };
        let damaged = |reason| StoreError::row(CurrentKey::TABLE, bytes, reason);
        let key = CurrentKey::decode(bytes).ok_or_else(|| damaged(DecodeError::Malformed))?;
        let row = CurrentRow::from_slice(value).map_err(damaged)?;
        Ok(Some((key.key.to_owned(), row)))
    }

    fn advance(&mut self) -> Result<(), StoreError> {
        self.cursor.advance()
    }

    fn seek(&mut self, key: &str) -> Result<(), StoreError> {
        self.cursor.seek(&encoded(self.bucket, key))
    }

    fn behind_prefix(&mut self, prefix: &str) -> Result<bool, StoreError> {
        let Some(behind) = successor(&encoded(self.bucket, prefix)) else { return Ok(false) };
        self.cursor.seek(&behind).map(|()| true)
    }

    fn ended_early(&self) -> Option<&str> {
        None
    }
}

fn encoded(bucket: BucketId, key: &str) -> Vec<u8> {
    CurrentKey { bucket, key }.encode().into_vec()
}
