//! The manifest of a part that grows. No reader can have it before its upload is complete, so it is changed in place, at the cost of its
//! last segment.

use crate::state::tx::Tx;
use crate::state::{body, chunks, manifest};
use crate::store::key::{BodyLocation, ManifestKey, ManifestRow, ReferenceKey, SegmentKey};
use crate::store::{EntryWalk, StoreError};
use cairn_common::chunk::ChunkAddress;
use cairn_common::ids::ManifestId;
use cairn_common::limits::SEGMENT_ENTRIES;
use cairn_common::manifest::{Entry, RootHasher};
use std::collections::BTreeMap;

/// Moves the entries of `added`, which this command has made, to the end of `part`; without one, `added` becomes it. `hasher` is over the
/// part's full segments, before and after.
pub(super) fn append(
    tx: &mut Tx<'_>,
    part: Option<BodyLocation>,
    hasher: &mut RootHasher,
    added: ManifestId,
) -> Result<(ManifestId, ManifestRow), StoreError> {
    let added_row = tx.expect(&ManifestKey(added))?;
    let new = entries_from(tx, added, &added_row, 0)?;
    let Some((id, row)) = body::manifest_of(tx, part.unwrap_or(BodyLocation::Empty))? else {
        hash_full_segments(hasher, &new);
        return Ok((added, added_row));
    };
    remove(tx, added, &added_row, &new);
    let tail = entries_from(tx, id, &row, hasher.length())?;
    let joined = [tail.as_slice(), &new].concat();
    recount(tx, [&tail, &new], &joined)?;
    let rest = hash_full_segments(hasher, &joined);
    let row = ManifestRow {
        root: hasher.finish(rest),
        length: row.length + added_row.length,
        entries: row.entries + added_row.entries,
        chunking: None,
        copies: row.copies.min(added_row.copies),
        embedded: Vec::new(),
        ..row
    };
    manifest::close(tx, id, row.clone(), joined);
    Ok((id, row))
}

/// The entries of a manifest from byte `start` on, where one begins or the manifest ends.
fn entries_from(tx: &Tx<'_>, id: ManifestId, row: &ManifestRow, start: u64) -> Result<Vec<Entry>, StoreError> {
    let mut entries = Vec::new();
    if start < row.length {
        let mut walk = EntryWalk::at(tx.view(), id, row.clone(), start)?;
        while let Some((_, entry)) = walk.next()? {
            entries.push(entry);
        }
    }
    Ok(entries)
}

/// Returns the entries after the full segments.
fn hash_full_segments<'a>(hasher: &mut RootHasher, entries: &'a [Entry]) -> &'a [Entry] {
    let (full, rest) = entries.as_chunks::<SEGMENT_ENTRIES>();
    full.iter().for_each(|segment| hasher.segment(segment));
    rest
}

/// Removes the rows of a manifest, and leaves its references.
fn remove(tx: &mut Tx<'_>, id: ManifestId, row: &ManifestRow, entries: &[Entry]) {
    tx.delete(&ManifestKey(id));
    if row.is_embedded() {
        return;
    }
    let mut start = 0;
    for segment in entries.chunks(SEGMENT_ENTRIES) {
        tx.delete(&SegmentKey { manifest: id, start });
        start += manifest::length_of(segment);
    }
}

/// A run of equal chunks has one reference in each segment, and joining two lists joins and cuts runs. No count reaches zero.
fn recount(tx: &mut Tx<'_>, apart: [&[Entry]; 2], joined: &[Entry]) -> Result<(), StoreError> {
    let mut changes = BTreeMap::<ChunkAddress, i64>::new();
    for (entries, change) in [(apart[0], -1), (apart[1], -1), (joined, 1)] {
        for address in entries.chunks(SEGMENT_ENTRIES).flat_map(chunks::runs) {
            *changes.entry(address).or_default() += change;
        }
    }
    for (address, change) in changes.into_iter().filter(|(_, change)| *change != 0) {
        let key = ReferenceKey::of(address);
        let mut row = tx.expect(&key)?;
        row.count = row.count.checked_add_signed(change).expect("both lists held their references");
        tx.put(&key, &row);
    }
    Ok(())
}
