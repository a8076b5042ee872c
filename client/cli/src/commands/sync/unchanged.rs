//! Finds the small files that are the same on both sides, many in one turn on the pool. Most files of a repeated `sync` are such, and
//! handing each to a thread would take as long as reading it.

use super::attributes::{needs_download, needs_upload};
use crate::compare::LocalRoots;
use crate::failure::Failure;
use crate::merge::{FileLocation, Pair};
use cairn_common::limits::CHUNK_MIN_BYTES;
use cairn_common::seam::Pool;
use futures::future::join_all;
use futures::stream::{self, Stream, StreamExt as _};
use std::fs::File;

const PAIRS_PER_TURN: usize = 32;
const TURNS_AT_ONCE: usize = 8;

/// The pairs in their order, with `None` in place of those that need nothing. With `size_only` no file is read, and all pairs remain.
pub(super) fn sift(
    pairs: impl Stream<Item = Result<Pair, Failure>>,
    pool: &Pool,
    size_only: bool,
) -> impl Stream<Item = Result<Option<Pair>, Failure>> {
    let remaining = move |pair: Pair| (size_only || !is_unchanged(&pair)).then_some(pair);
    let turn = move |pairs: Vec<Result<Pair, Failure>>| {
        pool.run(move || Vec::from_iter(pairs.into_iter().map(|pair| pair.map(remaining))))
    };
    // Nothing reads ahead: a listing that was left in the middle of its call could hold up the calls of the transfers.
    pairs
        .chunks(PAIRS_PER_TURN)
        .chunks(TURNS_AT_ONCE)
        .then(move |turns| join_all(turns.into_iter().map(turn)))
        .flat_map(|turns| stream::iter(turns.into_iter().flatten()))
}

/// Whether a small local file has the bytes, the mode and the time that a listing has shown. `false` in every doubt: the pair then gets the
/// whole comparison, which reports errors. Blocks on the disk.
fn is_unchanged(pair: &Pair) -> bool {
    let Pair::Both(source, destination) = pair else { return false };
    let (local, listed, root, is_upload) = match (&source.place, &destination.place) {
        (FileLocation::Local(local), FileLocation::Remote(_, tags)) => (local, destination.stored, tags.root, true),
        (FileLocation::Remote(_, tags), FileLocation::Local(local)) => (local, source.stored, tags.root, false),
        _ => return false,
    };
    let length = source.length;
    let Some(listed) = listed.filter(|_| length == destination.length && length < u64::from(CHUNK_MIN_BYTES)) else {
        return false;
    };
    let Ok(file) = File::open(local) else { return false };
    let differs = if is_upload { needs_upload } else { needs_download };
    file.metadata().is_ok_and(|found| found.is_file() && found.len() == length && !differs(listed, &found))
        && LocalRoots::read(file).is_ok_and(|roots| roots.are(length, root))
}
