//! Reading a file: open a version once, then stream its chunks, some ahead, each byte verified.

use crate::budget::{MemoryPermit, counted};
use crate::client::{Asker, Client, ClientInner};
use crate::error::GetError;
use crate::fetch::{self, ChunkRange, ChunkRead, ChunkSources, Pieces};
use crate::options::GetOptions;
use crate::read_cache::{self, ReadCache};
use bytes::Bytes;
use cairn_common::auth::OpenTicket;
use cairn_common::chunk::ChunkId;
use cairn_common::file::FileInfo;
use cairn_common::future::boxed;
use cairn_common::manifest::{Extent, ManifestHead};
use cairn_common::name::FilePath;
use cairn_common::system_attributes::{ObjectInfo, SystemAttributes};
use cairn_common::wire::coding::PageStripes;
use cairn_common::wire::master::{
    FileContent, ManifestPage, MasterError, Opened, PartsInRange, PlacedEntry, ReadOutcome, call,
};
use futures::stream::{BoxStream, StreamExt as _};
use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};
use tokio_util::task::AbortOnDropHandle;

/// Largest piece read from a chunkserver in this process: stays in the processor's cache between reading, hashing, sending.
const LOCAL_PIECE_BYTES: u32 = 256 << 10;
/// Pieces that a reader reads ahead. Most unconsumed ones count against no budget, so it is not [`crate::ClientConfig::parallel`].
const AHEAD: usize = 4;
/// The same for one that is alone and reads from other processes: so many that every node always has something to send.
const AHEAD_ALONE: usize = 16;
/// The same for one of several in a node of a cluster with a code: a piece is a whole stripe there, from several disks at once.
const AHEAD_OF_STRIPES: usize = 2;
/// Zeros of a hole, per piece.
const HOLE_PIECE_BYTES: u64 = 64 << 10;

/// The result of opening a file.
#[derive(Debug)]
pub enum GetOutcome {
    /// The file, ready to be read.
    File(FileReader),
    /// The condition says that the caller has this version.
    NotModified(FileInfo),
}

impl GetOutcome {
    /// The file; for callers that gave no condition.
    pub fn into_file(self) -> Result<FileReader, GetError> {
        match self {
            GetOutcome::File(reader) => Ok(reader),
            GetOutcome::NotModified(_) => Err(MasterError::wrong_reply().into()),
        }
    }
}

/// The bytes of one version, in order: a stream of pieces. Ends after the last byte of the range; an error before that means
/// that the rest is missing. Never mixes two versions. Dropping it stops reading.
pub struct FileReader {
    /// In the released form.
    info: FileInfo,
    /// The same, if its system attributes came apart from it.
    apart: Option<Box<ObjectInfo>>,
    head: Option<ManifestHead>,
    range: (u64, u64),
    parts: PartsInRange,
    pieces: BoxStream<'static, Result<Bytes, GetError>>,
}

impl std::fmt::Debug for FileReader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FileReader").field("info", &self.info).field("range", &self.range).finish_non_exhaustive()
    }
}

impl FileReader {
    /// The version.
    pub fn info(&self) -> &FileInfo {
        &self.info
    }

    /// The version with its ACL, its storage class and its redirect apart. [`FileReader::info`] shows them among the user metadata.
    pub fn object(&self) -> ObjectInfo {
        self.apart.as_deref().cloned().unwrap_or_else(|| ObjectInfo::new(self.info.clone(), None))
    }

    /// First byte that will be read, and one past the last.
    pub fn range(&self) -> (u64, u64) {
        self.range
    }

    /// What is needed of its parts to make something of the bytes.
    pub fn parts(&self) -> &PartsInRange {
        &self.parts
    }

    /// The manifest without its entries; `None` for an inline object.
    pub fn manifest(&self) -> Option<&ManifestHead> {
        self.head.as_ref()
    }

    /// The same, with each piece passed through `change`.
    pub(crate) fn map_pieces(self, mut change: impl FnMut(Bytes) -> Bytes + Send + 'static) -> FileReader {
        FileReader { pieces: self.pieces.map(move |piece| piece.map(&mut change)).boxed(), ..self }
    }
}

impl futures::Stream for FileReader {
    type Item = Result<Bytes, GetError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.pieces.poll_next_unpin(context)
    }
}

impl Client {
    /// Opens a version of a file, the current one if none is named. `Ok`: reads from then on see this version, even if it is replaced or removed
    /// meanwhile, for at least the read grace (one hour).
    pub async fn get(&self, path: &FilePath, options: GetOptions) -> Result<GetOutcome, GetError> {
        if options.sealed {
            return self.open(path, options).await;
        }
        match self.open(path, options.clone()).await? {
            GetOutcome::File(reader) if reader.info.attributes.encryption.is_some() => {
                Box::pin(self.decrypt(reader, path, options)).await
            }
            plain => Ok(plain),
        }
    }

    /// The same, with the bytes as they are stored.
    pub(crate) async fn open(&self, path: &FilePath, options: GetOptions) -> Result<GetOutcome, GetError> {
        let GetOptions { range, version, condition, sealed: _ } = options;
        let version = self.wanted(version);
        let request = call::Open { path: path.clone(), version, condition, range };
        let (opened, notes) = self.inner.call_noted(&self.asker, request).await?;
        let (system, stripes) = notes.map(|notes| (notes.system, notes.stripes)).unwrap_or_default();
        let Opened { mut info, range, parts, content } = match *opened {
            ReadOutcome::NotModified(mut info) => {
                keep_apart(&mut info, system);
                return Ok(GetOutcome::NotModified(*info));
            }
            ReadOutcome::Here(opened) => opened,
        };
        let apart = keep_apart(&mut info, system);
        let path = Arc::new(path.clone());
        let (head, pieces) = match content {
            FileContent::Unsatisfiable => return Err(GetError::Unsatisfiable { length: info.length }),
            FileContent::Inline { bytes, hash } => (None, inline(&path, &info, bytes, hash, range)?),
            FileContent::Chunks { ticket, head, page } => {
                self.inner.directory.choose_route(&self.view()).await;
                let reading = ManifestReader::new(self, path, info.length, ticket, range, (page, stripes));
                (Some(head), reading.stream())
            }
        };
        Ok(GetOutcome::File(FileReader { info, apart, head, range, parts, pieces }))
    }
}

/// Brings a version into the released form, and returns it as it came if that was another one.
fn keep_apart(info: &mut FileInfo, system: Option<SystemAttributes>) -> Option<Box<ObjectInfo>> {
    let object = ObjectInfo { system: system?, file: info.clone() };
    object.system.put_released(&mut info.attributes);
    Some(Box::new(object))
}

/// P3 holds for inline objects as well.
fn inline(
    path: &FilePath,
    info: &FileInfo,
    bytes: Bytes,
    hash: [u8; 32],
    (start, end): (u64, u64),
) -> Result<BoxStream<'static, Result<Bytes, GetError>>, GetError> {
    let intact =
        ChunkId::of(&bytes).0 == hash && bytes.len() as u64 == info.length && start <= end && end <= info.length;
    if !intact {
        return Err(GetError::InlineDamaged { path: path.clone() });
    }
    let piece = bytes.slice(start as usize..end as usize);
    Ok(futures::stream::iter((!piece.is_empty()).then_some(Ok(piece))).boxed())
}

/// Reads a piece in a task of its own, which ends with the future.
///
/// The consumer may stop polling while pieces are in flight, because a remote client reads nothing. What such a read waits for
/// (memory, a disk thread) is granted in order, and would go to a future that is not polled: all later waiters would wait for
/// that client.
///
/// Where every core has a reader, or little is read, tasks gain nothing. Then a piece that the page cache of this process has is read and verified here and now, and sent while
/// the processor's cache has it.
async fn fetch_apart(
    inner: Arc<ClientInner>,
    cache: Option<Arc<ReadCache>>,
    mut wanted: ChunkRead,
    is_short: bool,
) -> Result<Pieces, GetError> {
    let tries_here = inner.directory.has_local() && (is_short || READERS.load(Ordering::Relaxed) >= inner.cores);
    let mut fetching = boxed(|| async move {
        let _held = inner.fetch_budget.hold((wanted.range.end - wanted.range.start) as usize).await;
        let Some(cache) = cache else { return fetch::fetch(&inner, &wanted).await };
        let asked = wanted.range;
        wanted.range = asked.whole_groups();
        let groups = fetch::fetch(&inner, &wanted).await?;
        let pieces = read_cache::cut(asked, &groups);
        if let Some(admission) = cache.admit(asked, wanted.file_length) {
            inner.pool.compute(admission.bytes(), move || admission.fill(&groups)).await;
        }
        Ok(pieces)
    });
    if tries_here && let Poll::Ready(read) = futures::poll!(&mut fetching) {
        return read;
    }
    match AbortOnDropHandle::new(tokio::spawn(fetching)).await {
        Ok(read) => read,
        Err(error) => match error.try_into_panic() {
            Ok(panic) => std::panic::resume_unwind(panic),
            // The process ends, and with it the waiter.
            Err(_) => std::future::pending().await,
        },
    }
}

/// A piece of the file that is to be yielded next.
enum Piece {
    /// With the memory that it counts against until it is consumed, if it is large.
    Chunk(ChunkRead, Option<Arc<MemoryPermit>>),
    Cached(Pieces),
    Hole(u64),
}

impl Piece {
    fn length(&self) -> u64 {
        match self {
            Piece::Chunk(wanted, _) => u64::from(wanted.range.end - wanted.range.start),
            Piece::Cached(pieces) => pieces.iter().map(|piece| piece.len() as u64).sum(),
            Piece::Hole(length) => *length,
        }
    }
}

/// A cursor over a manifest.
struct ManifestReader {
    inner: Arc<ClientInner>,
    cache: Option<Arc<ReadCache>>,
    path: Arc<FilePath>,
    file_length: u64,
    ticket: Arc<OpenTicket>,
    /// Next byte that no piece was made for yet.
    at: u64,
    end: u64,
    entries: VecDeque<PlacedEntry>,
    /// Of those entries.
    stripes: PageStripes,
    /// The rest of the entry that pieces are being made of, and what they share.
    current: Option<(PlacedEntry, Arc<ChunkSources>)>,
    failed: bool,
}

/// Readers of more than one small piece in a process, until their streams are dropped; each reads less far ahead when there are many.
static READERS: AtomicUsize = AtomicUsize::new(0);

struct ActiveReader;

impl ActiveReader {
    fn new() -> ActiveReader {
        READERS.fetch_add(1, Ordering::Relaxed);
        ActiveReader
    }
}

impl Drop for ActiveReader {
    fn drop(&mut self) {
        READERS.fetch_sub(1, Ordering::Relaxed);
    }
}

impl ManifestReader {
    fn new(
        client: &Client,
        path: Arc<FilePath>,
        file_length: u64,
        ticket: OpenTicket,
        range: (u64, u64),
        (page, stripes): (ManifestPage, PageStripes),
    ) -> ManifestReader {
        ManifestReader {
            inner: Arc::clone(&client.inner),
            cache: client.read_cache.clone(),
            path,
            file_length,
            ticket: Arc::new(ticket),
            at: range.0,
            end: range.1,
            entries: page.entries.into(),
            stripes,
            current: None,
            failed: false,
        }
    }

    fn stream(self) -> BoxStream<'static, Result<Bytes, GetError>> {
        let (inner, cache) = (Arc::clone(&self.inner), self.cache.clone());
        let has_stripes = || inner.view().coding().and_then(|coding| coding.code).is_some_and(|code| !code.is_mirror());
        let is_short = self.end - self.at <= u64::from(LOCAL_PIECE_BYTES);
        let active = (!is_short).then(ActiveReader::new);
        let ahead = match READERS.load(Ordering::Relaxed) {
            65.. => 1,
            3.. if inner.directory.has_local() && has_stripes() => AHEAD_OF_STRIPES,
            _ if inner.directory.has_local() => AHEAD,
            readers => (2 * AHEAD_ALONE / readers.max(1)).clamp(AHEAD, AHEAD_ALONE),
        };
        let pieces = futures::stream::unfold(self, |mut reading| async move {
            let piece = reading.next().await.transpose()?;
            reading.failed = piece.is_err();
            reading.at += piece.as_ref().map_or(0, Piece::length);
            Some((piece, reading))
        });
        let read = move |piece: Result<Piece, GetError>| {
            // The cursor ends as soon as the last piece is begun, but the pieces stay in memory until they are consumed.
            let _ = &active;
            let (inner, cache) = (Arc::clone(&inner), cache.clone());
            async move {
                match piece? {
                    Piece::Hole(length) => Ok(Pieces::from([Bytes::from(vec![0; length as usize])])),
                    Piece::Cached(pieces) => Ok(pieces),
                    Piece::Chunk(wanted, None) => fetch_apart(inner, cache, wanted, is_short).await,
                    Piece::Chunk(wanted, Some(held)) => {
                        let pieces = fetch_apart(inner, cache, wanted, is_short).await?;
                        Ok(pieces.into_iter().map(|piece| counted(piece, &held)).collect())
                    }
                }
            }
        };
        let one_by_one = |read: Result<Pieces, GetError>| {
            let (pieces, error) = read.map_or_else(|error| (Pieces::new(), Some(Err(error))), |pieces| (pieces, None));
            futures::stream::iter(pieces.into_iter().map(Ok).chain(error))
        };
        pieces.map(read).buffered(ahead).flat_map(one_by_one).boxed()
    }

    /// The piece that begins at `at`; `None` at the end of the range, and after an error.
    async fn next(&mut self) -> Result<Option<Piece>, GetError> {
        if self.at >= self.end || self.failed {
            return Ok(None);
        }
        if self.current.as_ref().is_none_or(|(entry, _)| self.at >= entry.offset + entry.entry.length) {
            self.turn_to_next_entry().await?;
        }
        let Some((placed, sources)) = &self.current else { return Err(self.damaged()) };
        let entry_end = placed.offset + placed.entry.length;
        if self.at < placed.offset || self.at >= entry_end {
            return Err(self.damaged());
        }
        let left = entry_end.min(self.end) - self.at;
        let piece = match &placed.entry.extent {
            Extent::Hole => Piece::Hole(left.min(HOLE_PIECE_BYTES)),
            // Ranges of other manifests are resolved by the masters.
            Extent::Range { .. } => return Err(self.damaged()),
            Extent::Chunk { address, chunk_length, offset } => {
                let start = u64::from(*offset) + (self.at - placed.offset);
                if start + left > u64::from(*chunk_length) {
                    return Err(self.damaged());
                }
                let (start, end) = (start as u32, (start + left) as u32);
                let rest = ChunkRange { address: *address, chunk_length: *chunk_length, start, end };
                // Pieces end at multiples of their size, so that no group is read twice.
                let small = ChunkRange {
                    end: end.min((start / LOCAL_PIECE_BYTES + 1).saturating_mul(LOCAL_PIECE_BYTES)),
                    ..rest
                };
                if let Some(cached) =
                    self.cache.as_ref().map(|cache| cache.get(small)).filter(|found| !found.is_empty())
                {
                    return Ok(Some(Piece::Cached(cached)));
                }
                let local = sources.replicas.iter().any(|(node, _)| self.inner.directory.is_local(*node));
                // A node has too many readers to hold a whole chunk for each.
                let is_large = self.inner.is_node() && left > u64::from(LOCAL_PIECE_BYTES);
                let held = (is_large && !local).then(|| self.inner.unsent_budget.try_hold(left as usize)).flatten();
                let range = if local || (is_large && held.is_none()) { small } else { rest };
                let wanted = ChunkRead {
                    path: Arc::clone(&self.path),
                    file_offset: self.at,
                    file_length: self.file_length,
                    ticket: Arc::clone(&self.ticket),
                    range,
                    sources: Arc::clone(sources),
                };
                Piece::Chunk(wanted, held.map(Arc::new))
            }
        };
        Ok(Some(piece))
    }

    async fn turn_to_next_entry(&mut self) -> Result<(), GetError> {
        if self.entries.is_empty() {
            let request = call::Page { ticket: self.ticket.as_ref().clone(), offset: self.at, end: self.end };
            let (page, notes) = self.inner.call_noted(&Asker::default(), request).await?;
            (self.entries, self.stripes) = (page.entries.into(), notes.map(|notes| notes.stripes).unwrap_or_default());
        }
        let mut next = self.entries.pop_front().ok_or_else(|| self.damaged())?;
        let (replicas, stripes) =
            (std::mem::take(&mut next.replicas), self.stripes.remove(&next.offset).unwrap_or_default());
        self.current = Some((next, Arc::new(ChunkSources { replicas, stripes })));
        Ok(())
    }

    fn damaged(&self) -> GetError {
        GetError::ManifestDamaged { path: self.path.as_ref().clone(), offset: self.at }
    }
}
