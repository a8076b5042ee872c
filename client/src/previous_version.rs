//! Reuses the chunk boundaries of the version that an upload replaces, to avoid searching for them.
//!
//! Where a chunk ends is decided by its own bytes and the next one. So as long as the body continues like the previous version, that
//! version's cuts are the right ones, and hashing each chunk, which has to be done anyway, shows whether it does. That saves the search,
//! which takes twice the time of the hash. After a change cuts are looked for, until a chunk is as long as one that is still to come.
//! If a change begins right after a chunk, its old end stays although a search might find another: that costs nothing but a chunk of
//! deduplication.

use crate::client::{Asker, Client, ClientInner};
use crate::session::TokenScope;
use cairn_common::auth::{OpenTicket, ReadToken};
use cairn_common::chunk::{ChunkAddress, Chunker, Chunking, VerifiedChunk};
use cairn_common::file::Condition;
use cairn_common::ids::NodeId;
use cairn_common::limits::CHUNK_MAX_BYTES;
use cairn_common::manifest::Extent;
use cairn_common::name::FilePath;
use cairn_common::version::VersionSelector;
use cairn_common::wire::master::{FileContent, GetRange, PlacedEntry, ReadOutcome, call};
use std::collections::VecDeque;
use std::sync::Arc;

/// With fewer chunks than this, the next page of the manifest is asked for.
const FEW: usize = 64;

/// Nodes that should have a chunk, with the right to read it there.
pub(crate) type ChunkHolders = Vec<(NodeId, ReadToken)>;

/// The version that an upload replaces, as far as it is to be read.
pub(crate) struct PreviousVersion {
    inner: Arc<ClientInner>,
    ticket: OpenTicket,
    coming: ExpectedChunks,
}

impl Client {
    /// The current version of a file, if `chunking` cut it, and this client asks for chunks by name and may.
    pub(crate) async fn earlier(&self, path: &FilePath, chunking: Chunking) -> Option<PreviousVersion> {
        let by_content = matches!(chunking, Chunking::FastCdc2020 { .. });
        self.inner.scout.as_ref().filter(|_| by_content)?;
        let window = self.inner.sessions.window(&self.inner).await.ok()?;
        let tokens =
            window.tokens(&self.inner, &self.asker, &TokenScope::Bucket(path.bucket.clone()), None).await.ok()?;
        if !tokens.values().any(|token| token.allows_dedup) {
            return None;
        }
        let (path, condition) = (path.clone(), Condition::default());
        let request = call::Open { path, version: VersionSelector::Current, condition, range: GetRange::All };
        let ReadOutcome::Here(opened) = *self.call(request).await.ok()? else { return None };
        let FileContent::Chunks { ticket, head, page } = opened.content else { return None };
        if head.chunking != Some(chunking) {
            return None;
        }
        let inner = Arc::clone(&self.inner);
        let mut coming = ExpectedChunks { end: head.length, ..ExpectedChunks::default() };
        coming.add(page.entries);
        Some(PreviousVersion { inner, ticket, coming })
    }
}

impl PreviousVersion {
    /// Asks for more of the manifest where little is left of it. If that fails, the rest of the body is cut as if it were new.
    pub(crate) async fn read_on(&mut self) {
        let ExpectedChunks { at, end, .. } = self.coming;
        if self.coming.chunks.len() >= FEW || at >= end {
            return;
        }
        let request = call::Page { ticket: self.ticket.clone(), offset: at, end };
        match self.inner.call(&Asker::default(), request).await {
            Ok(page) if !page.entries.is_empty() => self.coming.add(page.entries),
            _ => self.coming.end = at,
        }
    }

    /// The next chunk of the body, if it is the next one of this version.
    pub(crate) fn next(&mut self, splitter: &mut Chunker) -> Option<(VerifiedChunk, ChunkHolders)> {
        self.coming.next(splitter)
    }

    /// A chunk of this length was looked for and found.
    pub(crate) fn passed(&mut self, length: usize) {
        self.coming.passed(length);
    }
}

struct Chunk {
    address: ChunkAddress,
    length: u32,
    holders: ChunkHolders,
}

/// Chunks that may come next.
#[derive(Default)]
struct ExpectedChunks {
    chunks: VecDeque<Chunk>,
    /// Where the next page of the manifest begins, and where nothing more is to be had from it, in bytes.
    at: u64,
    end: u64,
    /// Whether the body has left the version, so that trying its next chunk would be in vain.
    lost: bool,
}

impl ExpectedChunks {
    fn add(&mut self, entries: Vec<PlacedEntry>) {
        for PlacedEntry { offset, entry, replicas: holders } in entries {
            let behind = offset + entry.length;
            match entry.extent {
                Extent::Chunk { address, chunk_length: length, offset: 0 } if behind < self.end => {
                    self.chunks.push_back(Chunk { address, length, holders });
                    self.at = behind;
                }
                // The last chunk ends where the version did, and not where it was cut.
                _ => {
                    self.end = self.at;
                    return;
                }
            }
        }
    }

    fn next(&mut self, splitter: &mut Chunker) -> Option<(VerifiedChunk, ChunkHolders)> {
        let next = self.chunks.front().filter(|next| !self.lost && splitter.buffered() >= next.length as usize)?;
        match splitter.next_if(next.address, next.length) {
            Some(chunk) => Some((chunk, self.chunks.pop_front()?.holders)),
            None => {
                self.lost = true;
                None
            }
        }
    }

    /// Lengths are almost as good as names, but for that of chunks that were cut only because they grew too long.
    fn passed(&mut self, length: usize) {
        let same = |coming: &Chunk| coming.length as usize == length && coming.length < CHUNK_MAX_BYTES;
        let found = self.chunks.iter().position(same);
        self.lost = found.is_none();
        if let Some(found) = found {
            self.chunks.drain(..=found);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::ids::Domain;
    use cairn_common::manifest::Entry;
    use proptest::prelude::*;

    const DOMAIN: Domain = Domain(7);
    const SMALL: Chunking = Chunking::FastCdc2020 { min: 1 << 10, average: 4 << 10, max: 16 << 10 };

    fn noise(seed: u64, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut bytes);
        bytes
    }

    /// Chunks of a body, and how many of them were not looked for.
    fn cut(body: &[u8], mut coming: ExpectedChunks) -> (Vec<(ChunkAddress, u32)>, usize) {
        let mut splitter = Chunker::new(SMALL);
        let (mut chunks, mut known) = (Vec::new(), 0);
        let mut pieces = body.chunks(40_000);
        loop {
            let piece = pieces.next();
            splitter.push(piece.unwrap_or_default());
            loop {
                if let Some((chunk, _)) = coming.next(&mut splitter) {
                    chunks.push((chunk.address(), chunk.length()));
                    known += 1;
                    continue;
                }
                let next = splitter.next_chunk().or_else(|| if piece.is_none() { splitter.finish() } else { None });
                let Some(bytes) = next else { break };
                coming.passed(bytes.len());
                chunks.push((ChunkAddress::of(DOMAIN, &bytes), bytes.len() as u32));
            }
            if piece.is_none() {
                return (chunks, known);
            }
        }
    }

    /// A version of these chunks, from a manifest in pages.
    fn version(chunks: &[(ChunkAddress, u32)]) -> ExpectedChunks {
        let end = chunks.iter().map(|(_, length)| u64::from(*length)).sum();
        let mut coming = ExpectedChunks { end, ..ExpectedChunks::default() };
        let mut offset = 0;
        for page in chunks.chunks(10) {
            let placed = page.iter().map(|(address, length)| {
                offset += u64::from(*length);
                let entry = Entry::chunk(*address, *length);
                PlacedEntry { offset: offset - entry.length, entry, replicas: Vec::new() }
            });
            coming.add(placed.collect());
        }
        coming
    }

    #[test]
    fn only_around_changes_cuts_are_looked_for() {
        let before = noise(1, 1 << 20);
        let (chunks, _) = cut(&before, ExpectedChunks::default());
        let mut after = before.clone();
        after[300_000..300_100].fill(1);
        after.splice(600_000..600_000, noise(2, 20_000));
        after.drain(800_000..850_000);
        let (_, known) = cut(&after, version(&chunks));
        assert!(known + 40 > chunks.len(), "{known} of {} were known", chunks.len());
        let (same, known) = cut(&before, version(&chunks));
        assert!(same == chunks && known == chunks.len() - 1);
    }

    #[test]
    fn the_end_of_the_version_before_is_no_cut() {
        let whole = noise(3, 200_000);
        let (chunks, _) = cut(&whole[..150_000], ExpectedChunks::default());
        assert_eq!(cut(&whole, version(&chunks)).0, cut(&whole, ExpectedChunks::default()).0);
    }

    /// Changes of a body: (where, how many bytes are removed, how many are added).
    fn check_cuts(seed: u64, changes: Vec<(usize, usize, usize)>) {
        let before = noise(seed, 500_000);
        let mut after = before.clone();
        for (at, removed, added) in changes {
            let at = at.min(after.len());
            let end = (at + removed).min(after.len());
            after.splice(at..end, noise(seed + 100, added));
        }
        let (chunks, _) = cut(&before, ExpectedChunks::default());
        let (expected, _) = cut(&after, ExpectedChunks::default());
        let (actual, _) = cut(&after, version(&chunks));
        if let Some(first) = actual.iter().zip(&expected).position(|(one, other)| one != other) {
            // The old end of this chunk stayed. That is right only if the next byte changed.
            let end = |chunks: &[(ChunkAddress, u32)], index: usize| -> usize {
                chunks[..=index].iter().map(|(_, length)| *length as usize).sum()
            };
            let old = chunks.iter().position(|chunk| *chunk == actual[first]).unwrap();
            assert_ne!(before[end(&chunks, old)], after[end(&actual, first)]);
        }
    }

    #[test]
    fn a_change_right_after_a_chunk_may_leave_its_old_end() {
        check_cuts(28, vec![(12_504, 16_187, 26_636), (0, 13_513, 2_345), (147_191, 0, 1)]);
    }

    proptest! {
        #[test]
        fn what_was_there_before_moves_no_cut(
            seed in 0u64..50,
            changes in prop::collection::vec((0usize..500_000, 0usize..30_000, 0usize..30_000), 0..6),
        ) {
            check_cuts(seed, changes);
        }
    }
}
