//! Finds the files that are the same on both sides by the hash cache or by one short read, many in one turn on the pool. Most files of a
//! repeated `sync` are such, and handing each to a thread would take as long as reading it.

use super::attributes::{needs_download, needs_upload};
use crate::compare::root_of_short;
use crate::failure::Failure;
use crate::file_state::FileState;
use crate::hash_cache::HashCache;
use crate::merge::{FileLocation, Pair};
use crate::read_ahead::{joined, read_ahead};
use cairn_common::limits::CHUNK_FIXED_BYTES;
use cairn_common::seam::Pool;
use futures::stream::{self, BoxStream, Stream, StreamExt as _};
use std::fs::File;
use std::io::Read as _;
use std::sync::Arc;

const PAIRS_PER_TURN: usize = 128;
/// Turns that are begun before their pairs are asked for.
const TURNS_AHEAD: usize = 8;

/// The pairs in their order, with `None` in place of those that need nothing. With `size_only` no file is read, and all pairs remain.
///
/// Both sides are listed while files are read. Tasks of their own do that: a call or a turn that was left half done while the transfers
/// take no more pairs could hold those up.
pub(super) fn sift(
    pairs: BoxStream<'static, Result<Pair, Failure>>,
    pool: Pool,
    size_only: bool,
    cache: Option<Arc<HashCache>>,
) -> impl Stream<Item = Result<Option<Pair>, Failure>> {
    let turn = move |pairs: Vec<Result<Pair, Failure>>| {
        let mut buffer = Vec::new();
        let mut remaining =
            |pair: Pair| (size_only || !is_unchanged(&pair, cache.as_deref(), &mut buffer)).then_some(pair);
        Vec::from_iter(pairs.into_iter().map(|pair| pair.map(&mut remaining)))
    };
    let begin = move |pairs| {
        let (pool, turn) = (pool.clone(), turn.clone());
        tokio::spawn(async move { pool.run(move || turn(pairs)).await })
    };
    read_ahead(pairs.chunks(PAIRS_PER_TURN).map(begin), TURNS_AHEAD).then(joined).flat_map(stream::iter)
}

/// Whether a local file has the bytes, the mode and the time that a listing has shown. `false` in every doubt: the pair then gets the
/// whole comparison, which reports errors. Blocks on the disk.
fn is_unchanged(pair: &Pair, cache: Option<&HashCache>, buffer: &mut Vec<u8>) -> bool {
    let Pair::Both(source, destination) = pair else { return false };
    let (local, listed, root, is_upload) = match (&source.place, &destination.place) {
        (FileLocation::Local(local), FileLocation::Remote(_, tags)) => (local, destination.stored, tags.root, true),
        (FileLocation::Remote(_, tags), FileLocation::Local(local)) => (local, source.stored, tags.root, false),
        _ => return false,
    };
    let length = source.length;
    let Some(listed) = listed.filter(|_| length == destination.length) else { return false };
    let differs = if is_upload { needs_upload } else { needs_download };
    let looks_same = |state: &FileState| state.length == length && !differs(listed, state);
    if let (Some(cache), Some(state)) = (cache, &source.state)
        && looks_same(state)
        && cache.confirms(local, state, root)
    {
        return true;
    }
    if length > u64::from(CHUNK_FIXED_BYTES) {
        return false;
    }
    let Ok(mut file) = File::open(local) else { return false };
    let Some(found) = file.metadata().ok().filter(|found| found.is_file() && looks_same(&FileState::of(found))) else {
        return false;
    };
    // One read, with room for a byte too many.
    if buffer.len() <= length as usize {
        *buffer = vec![0; length as usize + 1];
    }
    let bytes = &mut buffer[..=length as usize];
    let is_same = file.read(bytes).is_ok_and(|read| read as u64 == length && root_of_short(&bytes[..read]) == root);
    if let Some(cache) = cache.filter(|_| is_same) {
        cache.record(local, &found, root);
    }
    is_same
}
