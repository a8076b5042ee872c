//! Listings of files, as they are or as they were.
//!
//! A page of current files reads one row for each file or folded prefix that it shows, and one more to know whether it
//! is the last: a seek skips the folded keys. So a page never loses or repeats a key, whatever is written between two
//! pages, and never walks over more rows than it may show. A page of a past state also examines keys that are newer,
//! and ends early where there are many of them.

use super::common_prefix::CommonPrefixes;
use super::names::{Names, Shown};
use super::walk::{self, FileWalk};
use super::{QueryError, bucket};
use crate::store::key::{CurrentKey, CurrentRow, RowKey};
use crate::store::{MetaView, StoreError, is_known};
use cairn_common::limits::LIST_MAX_KEYS;
use cairn_common::name::Key;
use cairn_common::wire::DecodeError;
use cairn_common::wire::command::Refusal;
use cairn_common::wire::master::{FilesPage, ListAfter, ListRequest, ListedFile};

/// A page of a listing: files and folded prefixes in the order of their bytes, as S3 has it.
pub fn list(view: &dyn MetaView, request: &ListRequest, shown: Shown) -> Result<FilesPage, QueryError> {
    list_rows(view, request, shown, &mut |_| ())
}

/// The same; `each` sees the row of every file of the page, in their order.
pub(super) fn list_rows(
    view: &dyn MetaView,
    request: &ListRequest,
    shown: Shown,
    each: &mut dyn FnMut(&CurrentRow),
) -> Result<FilesPage, QueryError> {
    let bucket = bucket::find(view, &request.bucket)?;
    let fold = CommonPrefixes::new(&request.prefix, request.delimiter.as_deref());
    let names = Names::new(&request.prefix, shown);
    match request.at {
        None => page(&mut *walk::now(view, &bucket, names, fold)?, &fold, request, each),
        Some(at) if is_known(view, &bucket, at)? => {
            page(&mut *walk::then(view, bucket.id, names, fold, at)?, &fold, request, each)
        }
        Some(_) => Err(Refusal::TooLongAgo(request.bucket.clone()).into()),
    }
}

fn page(
    files: &mut dyn FileWalk,
    fold: &CommonPrefixes<'_>,
    request: &ListRequest,
    each: &mut dyn FnMut(&CurrentRow),
) -> Result<FilesPage, QueryError> {
    let limit = request.limit.min(LIST_MAX_KEYS) as usize;
    let mut listed = FilesPage { files: Vec::new(), prefixes: Vec::new(), next: None };
    if limit == 0 || !go_on(files, fold, &request.after)? {
        return Ok(listed);
    }
    let mut last = None;
    while let Some((key, row)) = files.here()? {
        if listed.files.len() + listed.prefixes.len() == limit {
            listed.next = last;
            return Ok(listed);
        }
        if let Some(folded) = fold.of(&key) {
            let folded = folded.to_owned();
            let more = files.behind_prefix(&folded)?;
            last = Some(folded.clone());
            listed.prefixes.push(folded);
            if !more {
                return Ok(listed);
            }
        } else {
            if listed.files.len() + listed.prefixes.len() + 1 == limit {
                last = Some(key.clone());
            }
            each(&row);
            listed.files.push(listed_file(key, row)?);
            files.advance()?;
        }
    }
    listed.next = files.ended_early().map(str::to_owned);
    Ok(listed)
}

/// Seeks to the start of the page. `false`: past the last key.
fn go_on(files: &mut dyn FileWalk, fold: &CommonPrefixes<'_>, after: &ListAfter) -> Result<bool, StoreError> {
    match after {
        ListAfter::Start => files.start().map(|()| true),
        ListAfter::Token(token) if fold.is_folded(token) => files.behind_prefix(token),
        ListAfter::Name(name) | ListAfter::Token(name) => files.behind(name).map(|()| true),
    }
}

fn listed_file(key: String, row: CurrentRow) -> Result<ListedFile, StoreError> {
    let damaged = || StoreError::row(CurrentKey::TABLE, &[], DecodeError::Malformed);
    let key = Key::new(key).map_err(|_| damaged())?;
    Ok(ListedFile { key, stamp: row.stamp, length: row.length, tags: row.tags })
}
