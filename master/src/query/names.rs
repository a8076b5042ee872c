//! Which keys a listing is about.
//!
//! A right on `a` covers the file `a` and everything below `a/`, and nothing else. A caller with only that right who lists the prefix `a`
//! gets these in two consecutive scans: keys in between are never read, so no page cursor can name them.

use crate::store::{Cursor, KeyRange, MetaView, ScanDirection, StoreError, Table};
use cairn_common::bucket::covers;

/// What a listing shows of the keys that start with its prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shown {
    /// The file named exactly like the prefix, and those below it.
    Below,
    /// All of them.
    All,
}

/// The keys that a listing is about.
#[derive(Clone, Copy, Debug)]
pub struct Names<'a> {
    prefix: &'a str,
    shown: Shown,
}

impl<'a> From<&'a str> for Names<'a> {
    fn from(prefix: &'a str) -> Names<'a> {
        Names::new(prefix, Shown::All)
    }
}

impl<'a> Names<'a> {
    /// What is shown of the keys with a prefix.
    pub fn new(prefix: &'a str, shown: Shown) -> Names<'a> {
        Names { prefix, shown }
    }

    /// Whether a key is one of them.
    pub(super) fn hold(self, key: &str) -> bool {
        key.starts_with(self.prefix) && (self.shown == Shown::All || covers(self.prefix, key))
    }

    /// A walk over their rows. `of`: where the rows of a key are; `with`: what those of keys with a prefix start with.
    pub(super) fn scan<'v>(
        self,
        view: &'v dyn MetaView,
        table: Table,
        of: impl FnOnce(&str) -> KeyRange,
        with: impl Fn(&str) -> Vec<u8>,
    ) -> Result<Box<dyn Cursor + 'v>, StoreError> {
        let all = |prefix: &str| view.scan(table, KeyRange::prefix(with(prefix)), ScanDirection::Forward);
        if self.shown == Shown::All {
            return all(self.prefix);
        }
        let one = view.scan(table, of(self.prefix), ScanDirection::Forward)?;
        Ok(Box::new(Both(one, all(&format!("{}/", self.prefix))?)))
    }
}

/// Two cursors, chained.
struct Both<'a>(Box<dyn Cursor + 'a>, Box<dyn Cursor + 'a>);

impl Cursor for Both<'_> {
    fn row(&self) -> Option<(&[u8], &[u8])> {
        self.0.row().or_else(|| self.1.row())
    }

    fn advance(&mut self) -> Result<(), StoreError> {
        if self.0.row().is_some() { self.0.advance() } else { self.1.advance() }
    }

    fn seek(&mut self, key: &[u8]) -> Result<(), StoreError> {
        self.0.seek(key)?;
        self.1.seek(key)
    }
}
