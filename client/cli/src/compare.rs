//! Whether a local file is what a bucket holds, without moving its bytes.
//!
//! Three questions, the cheapest first. Lengths differ: no. The root of the local file, cut as the CLI cuts or as gateways do, is the stored one:
//! yes. Of an encrypted file that says nothing, and sums of its plain bytes answer ([`crate::plaintext_checksum`]). Else the stored manifest is
//! fetched, and each of its chunks is compared with the same range of the local file: that answers for files cut in any other way, such as
//! multipart uploads. What is left are parts of chunks, whose hash says nothing about the part: those count as different, and are moved.
//!
//! For a large file the manifest comes first: it takes a call, but one hash of each byte in place of two, and no search for cuts.

use crate::failure::{Exit, Failure};
use crate::plaintext_checksum::PlaintextCheck;
use crate::platform;
use cairn_client::Client;
use cairn_common::chunk::{ChunkAddress, ChunkId, Chunker, Chunking};
use cairn_common::ids::Domain;
use cairn_common::limits::{CHUNK_FIXED_BYTES, CHUNK_MIN_BYTES, INLINE_MAX_BYTES, SEGMENT_ENTRIES};
use cairn_common::manifest::{Entry, Extent, Root, RootHasher};
use cairn_common::name::FilePath;
use cairn_common::seam::Pool;
use cairn_common::wire::relay;
use std::fs::{File, Metadata};
use std::io::{self, BufReader, Read as _, Seek as _};
use std::path::Path;

/// Bytes of a local file that are read at a time.
const READ_BYTES: usize = 1 << 20;
/// From this length on, cutting a file takes longer than a call across a continent.
const MANIFEST_FIRST_BYTES: u64 = 32 << 20;

// A small file is one chunk, whichever way it is cut.
const _: () = assert!(INLINE_MAX_BYTES <= CHUNK_MIN_BYTES as u64 && CHUNK_MIN_BYTES <= CHUNK_FIXED_BYTES);

/// The roots that a local file would have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LocalRoots {
    /// Bytes that were read.
    pub(crate) length: u64,
    /// Cut by content, as the CLI and the library do. The native ETag after a `cairn put`.
    pub(crate) content: Root,
    /// Cut at fixed places, as gateways do.
    pub(crate) fixed: Root,
}

impl LocalRoots {
    /// Reads a file once. Memory: a few chunks.
    pub(crate) fn read(mut file: impl io::Read) -> io::Result<LocalRoots> {
        let mut head = Vec::with_capacity(CHUNK_MIN_BYTES as usize);
        let mut length = file.by_ref().take(CHUNK_MIN_BYTES.into()).read_to_end(&mut head)? as u64;
        if length < u64::from(CHUNK_MIN_BYTES) {
            let root = root_of_short(&head);
            return Ok(LocalRoots { length, content: root, fixed: root });
        }
        let (mut content, mut fixed) = (Rooter::new(Chunking::CONTENT), Rooter::new(Chunking::FIXED));
        content.push(&head);
        fixed.push(&head);
        let mut buffer = vec![0; READ_BYTES];
        loop {
            let read = match file.read(&mut buffer) {
                Ok(0) => break,
                Ok(read) => read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            };
            length += read as u64;
            content.push(&buffer[..read]);
            fixed.push(&buffer[..read]);
        }
        Ok(LocalRoots { length, content: content.finish(), fixed: fixed.finish() })
    }

    /// Whether the file has these bytes, as far as roots alone can show.
    pub(crate) fn are(&self, length: u64, root: Root) -> bool {
        self.length == length && (self.content == root || self.fixed == root)
    }
}

/// The root of a file that is one chunk, or that masters keep whole. Every file below [`CHUNK_MIN_BYTES`] has it, and most up to [`CHUNK_FIXED_BYTES`].
pub(crate) fn root_of_short(bytes: &[u8]) -> Root {
    RootHasher::of((!bytes.is_empty()).then(|| entry_of(bytes)).as_slice())
}

/// The root of a file that was cut by content and uploaded through a proxy which takes no long chunks. Reads it once.
fn root_behind_proxy(file: impl io::Read) -> io::Result<Root> {
    let mut rooter = Rooter { in_pieces: true, ..Rooter::new(Chunking::CONTENT) };
    io::copy(&mut BufReader::with_capacity(READ_BYTES, file), &mut rooter)?;
    Ok(rooter.finish())
}

/// A root does not name the domain.
fn entry_of(chunk: &[u8]) -> Entry {
    Entry::chunk(ChunkAddress::of(Domain(0), chunk), chunk.len() as u32)
}

/// The root of a stream under one way of cutting.
struct Rooter {
    splitter: Chunker,
    /// Whether long chunks count as their [`relay::pieces`].
    in_pieces: bool,
    hasher: RootHasher,
    segment: Vec<Entry>,
}

impl Rooter {
    fn new(chunking: Chunking) -> Rooter {
        Rooter { splitter: Chunker::new(chunking), in_pieces: false, hasher: RootHasher::new(), segment: Vec::new() }
    }

    fn push(&mut self, piece: &[u8]) {
        self.splitter.push(piece);
        while let Some(chunk) = self.splitter.next_chunk() {
            self.chunk(&chunk);
        }
    }

    fn chunk(&mut self, bytes: &[u8]) {
        if self.in_pieces { relay::pieces(bytes).for_each(|piece| self.entry(piece)) } else { self.entry(bytes) }
    }

    fn entry(&mut self, bytes: &[u8]) {
        self.segment.push(entry_of(bytes));
        if self.segment.len() == SEGMENT_ENTRIES {
            self.hasher.segment(&self.segment);
            self.segment.clear();
        }
    }

    fn finish(mut self) -> Root {
        while let Some(chunk) = self.splitter.finish() {
            self.chunk(&chunk);
        }
        self.hasher.finish(&self.segment)
    }
}

impl io::Write for Rooter {
    fn write(&mut self, piece: &[u8]) -> io::Result<usize> {
        self.push(piece);
        Ok(piece.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A local file that is opened once, so that all steps of a comparison are about one file, whatever becomes of its path.
pub(crate) struct LocalFile<'a> {
    path: &'a Path,
    file: File,
    /// Its state before it was read.
    pub(crate) before: Metadata,
}

impl<'a> LocalFile<'a> {
    pub(crate) async fn open(pool: &Pool, path: &'a Path) -> Result<LocalFile<'a>, Failure> {
        let owned = path.to_owned();
        let opened = pool.run(move || File::open(owned).and_then(|file| Ok((file.metadata()?, file)))).await;
        let (before, file) = opened.map_err(|error| Failure::local(path, "read it", &error))?;
        Ok(LocalFile { path, file, before })
    }

    /// A handle at its first byte. All handles share one position.
    fn rewound(&self) -> Result<File, Failure> {
        (&self.file).rewind().and_then(|()| self.file.try_clone()).map_err(|error| self.unreadable(&error))
    }

    fn unreadable(&self, error: &io::Error) -> Failure {
        Failure::local(self.path, "read it", error)
    }
}

/// Whether the local file has the bytes of the stored one, whose length and root are known from a listing or a look.
pub(crate) async fn is_same(
    client: &Client,
    pool: &Pool,
    local: &LocalFile<'_>,
    stored: &FilePath,
    (length, root): (u64, Root),
) -> Result<bool, Failure> {
    if local.before.len() != length {
        return Ok(false);
    }
    let by_manifest = async || {
        let same = same_until(client, pool, local.rewound()?, stored, root).await?;
        let after = local.file.metadata().map_err(|error| local.unreadable(&error))?;
        Ok::<bool, Failure>(same == Some(length) && after.len() == length)
    };
    let compared = if length >= MANIFEST_FIRST_BYTES { Some(by_manifest().await) } else { None };
    // A failure waits: a key that may list and not read gets no manifest, and roots answer for it.
    if matches!(compared, Some(Ok(true))) {
        return Ok(true);
    }
    let file = local.rewound()?;
    let roots = pool.run(move || LocalRoots::read(file)).await.map_err(|error| local.unreadable(&error))?;
    if roots.are(length, root) {
        return Ok(true);
    }
    let check = match PlaintextCheck::of(client, stored, root).await {
        // Others learn from the manifest how a proxy had the file cut.
        Err(denied) if denied.exit == Exit::Denied && length > u64::from(relay::LIMITED_BYTES) => {
            let file = local.rewound()?;
            let own = pool.run(move || root_behind_proxy(file)).await.map_err(|error| local.unreadable(&error))?;
            return if own == root { Ok(true) } else { Err(denied) };
        }
        check => check?,
    };
    match check {
        PlaintextCheck::Chunks => match compared {
            Some(compared) => compared,
            None => by_manifest().await,
        },
        PlaintextCheck::Unknown => Ok(false),
        PlaintextCheck::Sum(mut sum) => {
            let mut file = BufReader::with_capacity(READ_BYTES, local.rewound()?);
            let summed = pool.run(move || io::copy(&mut file, &mut sum).map(|_| sum.matches())).await;
            summed.map_err(|error| local.unreadable(&error))
        }
    }
}

/// How many bytes at the start of the local file are those of the stored one, chunk by chunk. `None`: the masters keep the
/// stored one whole, or it no longer has this root.
pub(crate) async fn same_until(
    client: &Client,
    pool: &Pool,
    local: File,
    stored: &FilePath,
    root: Root,
) -> Result<Option<u64>, Failure> {
    let file = std::sync::Arc::new(local);
    let mut at = 0;
    loop {
        let page = client.locate(stored, at).await?;
        if page.inline || page.info.tags.root != root {
            return Ok(None);
        }
        let entries: Vec<(u64, Entry)> =
            page.entries.iter().map(|placed| (placed.offset, placed.entry.clone())).collect();
        let (last, local) = (entries.last().map(|(offset, entry)| offset + entry.length), std::sync::Arc::clone(&file));
        let same = pool.run(move || matching(&local, &entries)).await;
        at = same.unwrap_or(at).max(at);
        if !page.more || last != Some(at) {
            return Ok(Some(at));
        }
    }
}

/// The end of the last of these entries up to which all match; `None`: not even the first.
fn matching(local: &File, entries: &[(u64, Entry)]) -> Option<u64> {
    let mut end = None;
    let mut buffer = Vec::new();
    for (offset, entry) in entries {
        buffer.resize(usize::try_from(entry.length).ok()?, 0);
        let same = match &entry.extent {
            Extent::Chunk { address, chunk_length, offset: 0 } if u64::from(*chunk_length) == entry.length => {
                platform::read_exact_at(local, &mut buffer, *offset).is_ok() && ChunkId::of(&buffer) == address.id
            }
            _ => false,
        };
        if !same {
            return end;
        }
        end = Some(offset + entry.length);
    }
    end
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::FileExt as _;

    fn noise(length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        blake3::Hasher::new().update(b"compare").finalize_xof().fill(&mut bytes);
        bytes
    }

    #[test]
    fn roots_are_those_of_the_chunkers() {
        let least = CHUNK_MIN_BYTES as usize;
        for length in [0, 1, 16 << 10, (16 << 10) + 1, least - 1, least, least + 1, 3 << 20] {
            let bytes = noise(length);
            let roots = LocalRoots::read(&bytes[..]).unwrap();
            assert_eq!(roots.length, length as u64);
            let root = |chunking| {
                let mut splitter = Chunker::new(chunking);
                splitter.push(&bytes);
                let chunks = std::iter::from_fn(|| splitter.next_chunk());
                let mut chunks: Vec<_> = chunks.collect();
                chunks.extend(std::iter::from_fn(|| splitter.finish()));
                let entry = |chunk: &bytes::Bytes| Entry::chunk(ChunkAddress::of(Domain(9), chunk), chunk.len() as u32);
                RootHasher::of(&chunks.iter().map(entry).collect::<Vec<_>>())
            };
            assert_eq!((roots.content, roots.fixed), (root(Chunking::CONTENT), root(Chunking::FIXED)), "{length}");
            assert!(roots.are(length as u64, root(Chunking::FIXED)));
            assert!(!roots.are(length as u64 + 1, root(Chunking::FIXED)));
        }
    }

    #[test]
    fn the_part_that_matches_ends_at_the_first_other_chunk() {
        let bytes = noise(300);
        let file = tempfile::tempfile().unwrap();
        file.write_all_at(&bytes, 0).unwrap();
        let entry = |range: std::ops::Range<usize>| {
            let chunk = &bytes[range.clone()];
            (range.start as u64, Entry::chunk(ChunkAddress::of(Domain(1), chunk), chunk.len() as u32))
        };
        let entries = [entry(0..100), entry(100..250), entry(250..300)];
        assert_eq!(matching(&file, &entries), Some(300));
        file.write_all_at(b"other", 200).unwrap();
        assert_eq!(matching(&file, &entries), Some(100));
        file.set_len(50).unwrap();
        assert_eq!(matching(&file, &entries), None);
    }
}
