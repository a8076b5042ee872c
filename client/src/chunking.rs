//! Reading a body, and cutting it into chunks while its digests are computed.
//!
//! Pieces are copied into their chunk as they come, so a connection can use its buffer again. Hashing runs on computing threads; MD5 runs in parallel with the next bytes,
//! together with that of other uploads ([`crate::md5`]). Content-defined chunking is a separate pass over the body, so its chunks are hashed afterwards, several at a time: one
//! thread alone would be slower than a fast disk.

use crate::budget::{MemoryPermit, ReadPermit};
use crate::client::Client;
use crate::error::PutError;
use crate::md5::BodyMd5;
use crate::options::{Encryptor, Inspector};
use crate::previous_version::{ChunkHolders, PreviousVersion};
use crate::slow_budget::Room;
use crate::source::ByteSource;
use bytes::{Bytes, BytesMut};
use cairn_common::chunk::{Chunker, Chunking, VerifiedChunk};
use cairn_common::file::Checksum;
use cairn_common::ids::Domain;
use cairn_common::limits::FILE_MAX_BYTES;
use cairn_common::seam::Pool;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// Digests of the whole body, beside the hashes of its chunks.
pub(crate) struct BodyDigest {
    pub(crate) md5: Option<BodyMd5>,
    pub(crate) inspector: Option<Box<dyn Inspector>>,
    /// Encrypts what the others have seen.
    pub(crate) sealer: Option<Box<dyn Encryptor>>,
}

/// MD5 if it was asked for, and the checksums that the inspector wants stored.
pub(crate) type Digests = (Option<[u8; 16]>, BTreeMap<String, Checksum>);

/// Asks an inspector that has seen the whole body.
pub(crate) fn verdict(
    inspector: Option<Box<dyn Inspector>>,
    md5: Option<[u8; 16]>,
) -> Result<BTreeMap<String, Checksum>, PutError> {
    let checksums = inspector.map(|inspector| inspector.finish(md5)).transpose();
    Ok(checksums.map_err(PutError::Refused)?.unwrap_or_default())
}

/// The body as it is read, held to its stated length.
pub(crate) struct BodyReader<'a, S> {
    source: &'a mut S,
    stated: Option<u64>,
    found: u64,
    ended: bool,
}

impl<'a, S: ByteSource> BodyReader<'a, S> {
    pub(crate) fn new(source: &'a mut S, stated: Option<u64>) -> BodyReader<'a, S> {
        BodyReader { source, stated, found: 0, ended: false }
    }

    async fn piece(&mut self) -> Result<Option<Bytes>, PutError> {
        if self.ended {
            return Ok(None);
        }
        let piece = self.source.next().await.map_err(PutError::Source)?;
        self.ended = piece.is_none();
        self.found += piece.as_ref().map_or(0, |piece| piece.len() as u64);
        let wrong = self.stated.filter(|stated| self.found > *stated || (self.ended && self.found < *stated));
        if let Some(stated) = wrong {
            return Err(PutError::Length { stated, found: self.found });
        }
        if self.found > FILE_MAX_BYTES {
            return Err(PutError::TooLarge);
        }
        Ok(piece)
    }

    /// Bytes that are still to come, at most.
    fn left(&self) -> usize {
        self.stated.map_or(usize::MAX, |stated| usize::try_from(stated - self.found).unwrap_or(usize::MAX))
    }

    /// All bytes, of which `length` are stated.
    pub(crate) async fn whole(&mut self, length: usize) -> Result<Bytes, PutError> {
        let mut all = BytesMut::with_capacity(length);
        while let Some(piece) = self.piece().await? {
            all.extend_from_slice(&piece);
        }
        Ok(all.freeze())
    }

    /// Bytes until there are `enough` or the body ends. May return more than `enough`, by one piece.
    pub(crate) async fn at_most(&mut self, enough: usize) -> Result<BytesMut, PutError> {
        let mut head = BytesMut::new();
        while head.len() < enough
            && let Some(piece) = self.piece().await?
        {
            head.extend_from_slice(&piece);
        }
        Ok(head)
    }
}

/// Cuts a body into chunks, on computing threads.
pub(crate) struct BodyChunker<'a, S> {
    client: &'a Client,
    intake: BodyReader<'a, S>,
    domain: Domain,
    lookahead: usize,
    /// What is left of the last piece that was read.
    rest: Bytes,
    ready: VecDeque<(BodyChunk, Arc<MemoryPermit>)>,
    /// `None` only while a computing thread has it.
    work: Option<ChunkerState>,
    md5: Option<BodyMd5>,
}

/// A chunk of the body.
pub(crate) enum BodyChunk {
    Hashed(VerifiedChunk),
    /// Hashed, and the version that the body replaces has it as well: nodes that should have it.
    Reused(VerifiedChunk, ChunkHolders),
    /// Still to be hashed, whenever and wherever it suits.
    Unhashed(Domain, Bytes),
}

impl BodyChunk {
    fn data(&self) -> &Bytes {
        match self {
            BodyChunk::Hashed(chunk) | BodyChunk::Reused(chunk, _) => chunk.data(),
            BodyChunk::Unhashed(_, bytes) => bytes,
        }
    }

    /// The chunk, hashed on `pool` if it is not yet.
    pub(crate) async fn hashed(self, pool: &Pool) -> VerifiedChunk {
        match self {
            BodyChunk::Hashed(chunk) | BodyChunk::Reused(chunk, _) => chunk,
            BodyChunk::Unhashed(domain, bytes) => {
                pool.compute(bytes.len(), move || VerifiedChunk::hash(domain, bytes, |_| ())).await
            }
        }
    }
}

struct ChunkerState {
    splitter: Chunker,
    earlier: Option<PreviousVersion>,
    by_content: bool,
    inspector: Option<Box<dyn Inspector>>,
    sealer: Option<Box<dyn Encryptor>>,
}

impl ChunkerState {
    /// The next chunk of the body; and its plain bytes, where they are not the chunk's.
    fn next(&mut self, domain: Domain, ended: bool) -> Option<(BodyChunk, Option<Bytes>)> {
        if let Some(earlier) = &mut self.earlier
            && let Some((chunk, holders)) = earlier.next(&mut self.splitter)
        {
            if let Some(inspector) = &mut self.inspector {
                inspector.update(chunk.data());
            }
            return Some((BodyChunk::Reused(chunk, holders), None));
        }
        let bytes = self.splitter.next_chunk().or_else(|| if ended { self.splitter.finish() } else { None })?;
        if let Some(earlier) = &mut self.earlier {
            earlier.passed(bytes.len());
        }
        Some(self.chunk(domain, bytes))
    }

    fn chunk(&mut self, domain: Domain, bytes: Bytes) -> (BodyChunk, Option<Bytes>) {
        let Some(sealer) = &mut self.sealer else {
            if self.by_content {
                if let Some(inspector) = &mut self.inspector {
                    inspector.update(&bytes);
                }
                return (BodyChunk::Unhashed(domain, bytes), None);
            }
            let inspect = |group: &[u8]| {
                if let Some(inspector) = &mut self.inspector {
                    inspector.update(group);
                }
            };
            return (BodyChunk::Hashed(VerifiedChunk::hash(domain, bytes, inspect)), None);
        };
        if let Some(inspector) = &mut self.inspector {
            inspector.update(&bytes);
        }
        let mut sealed = BytesMut::from(&bytes[..]);
        sealer.seal(&mut sealed);
        (BodyChunk::Hashed(VerifiedChunk::hash(domain, sealed.freeze(), |_| ())), Some(bytes))
    }
}

impl<'a, S: ByteSource> BodyChunker<'a, S> {
    pub(crate) fn new(
        client: &'a Client,
        domain: Domain,
        chunking: Chunking,
        intake: BodyReader<'a, S>,
        digest: BodyDigest,
        earlier: Option<PreviousVersion>,
        head: BytesMut,
    ) -> BodyChunker<'a, S> {
        let lookahead = match chunking {
            Chunking::Fixed { bytes } => bytes as usize,
            // What is left over, most of `max`, is moved in front of the next bytes: the more of them, the less that costs.
            Chunking::FastCdc2020 { max, .. } => 2 * max as usize,
        };
        let BodyDigest { md5, inspector, sealer } = digest;
        let by_content = matches!(chunking, Chunking::FastCdc2020 { .. });
        let work = Some(ChunkerState { splitter: Chunker::new(chunking), earlier, by_content, inspector, sealer });
        BodyChunker { client, intake, domain, lookahead, rest: head.freeze(), ready: VecDeque::new(), work, md5 }
    }

    /// The next chunk with the memory it holds.
    pub(crate) async fn next(&mut self) -> Result<Option<(BodyChunk, Arc<MemoryPermit>)>, PutError> {
        while self.ready.is_empty() {
            let room = self.fill().await?;
            let work = self.work.as_mut().expect("given back by every cut");
            if work.splitter.buffered() == 0 {
                return Ok(None);
            }
            if let Some(earlier) = &mut work.earlier {
                earlier.read_on().await;
            }
            self.cut(room).await;
        }
        Ok(self.ready.pop_front())
    }

    /// Reads the bytes of the next chunks, and returns the memory that those share.
    async fn fill(&mut self) -> Result<ReadPermit, PutError> {
        let (inner, work) = (&self.client.inner, self.work.as_mut().expect("given back by every cut"));
        let (ahead, is_sealed) =
            (self.lookahead.min(self.rest.len().saturating_add(self.intake.left())), work.sealer.is_some());
        let whole = ReadPermit::bytes_for(ahead, is_sealed);
        let mut room = Room::Fast(inner.budget.hold(whole).await);
        work.splitter.reserve(ahead);
        let (slow, mut read, mut interval) = (&inner.slow_budget, 0, None);
        while read < self.lookahead {
            if self.rest.is_empty() {
                let mut piece = std::pin::pin!(self.intake.piece());
                let piece = loop {
                    let Some(pace) = room.pace() else { break piece.await? };
                    let over =
                        async { (&mut interval.get_or_insert_with(|| (inner.clock.sleep(pace.time), read)).0).await };
                    tokio::select! {
                        biased;
                        piece = &mut piece => break piece?,
                        () = over => {}
                    }
                    if interval.take().is_some_and(|(_, before)| read - before < pace.bytes) {
                        room = slow.lagged(room, read, whole, S::shed_error()).await.map_err(PutError::Source)?;
                    }
                };
                let Some(piece) = piece else { break };
                self.rest = piece;
            }
            let piece = self.rest.split_to((self.lookahead - read).min(self.rest.len()));
            read += piece.len();
            room = slow.grown(room, piece.len(), read, whole).await;
            work.splitter.push(&piece);
        }
        let held = match room {
            Room::Fast(held) | Room::Slow(held) => held,
            Room::Growing(_growing) => inner.budget.hold(whole).await,
        };
        Ok(ReadPermit::new(held, is_sealed))
    }

    async fn cut(&mut self, room: ReadPermit) {
        let mut work = self.work.take().expect("given back by every cut");
        let (ended, domain) = (self.intake.ended, self.domain);
        let bytes = work.splitter.buffered();
        let cut = move || {
            let chunks: Vec<_> = std::iter::from_fn(|| work.next(domain, ended)).collect();
            (work, chunks)
        };
        let (work, chunks) = self.client.inner.pool.compute(bytes, cut).await;
        self.work = Some(work);
        if let Some(md5) = &mut self.md5 {
            let plain = |(chunk, plain): &(BodyChunk, Option<Bytes>)| plain.as_ref().unwrap_or(chunk.data()).clone();
            let pieces = chunks.iter().map(plain).collect();
            md5.add(pieces, Some(room.plain)).await;
        }
        self.ready.extend(chunks.into_iter().map(|(chunk, _)| (chunk, Arc::clone(&room.chunks))));
    }

    /// The digests of a body that was read to its end.
    pub(crate) async fn digest(self) -> Result<Digests, PutError> {
        let md5 = match self.md5 {
            Some(md5) => Some(md5.finish().await),
            None => None,
        };
        let work = self.work.expect("given back by every cut");
        Ok((md5, verdict(work.inspector, md5)?))
    }
}
