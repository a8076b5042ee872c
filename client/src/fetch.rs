//! Reading part of one chunk from whichever chunkserver has a good replica.
//!
//! Nodes are tried in the order the masters gave, those that failed recently last. A slow read is hedged on the next node. A
//! node whose bytes do not match the chunk's hash is notified, and the next is tried. Nothing unverified leaves here (P3).
//! A chunk may have stripes instead of replicas, or beside them: each form is tried in turn.

use crate::client::{Asker, Backoff, ClientInner};
use crate::error::GetError;
use crate::late::read_is_late;
use crate::stripes;
use bytes::Bytes;
use cairn_common::auth::{OpenTicket, ReadToken};
use cairn_common::chunk::{ChunkAddress, GroupRange};
use cairn_common::error::ErrorKind;
use cairn_common::ids::NodeId;
use cairn_common::name::FilePath;
use cairn_common::net::Pace;
use cairn_common::seam::seeded_bug;
use cairn_common::wire::chunk::{ChunkError, ChunkService, ChunkSlice, GetChunk, StatChunk};
use cairn_common::wire::coding::PlacedStripe;
use cairn_common::wire::master::{MasterError, call};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use smallvec::SmallVec;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How long nodes that do not answer are asked again before a read fails.
const READ_PATIENCE: Duration = Duration::from_secs(10);

/// Verified bytes, in order. Replicas give one piece.
pub(crate) type Pieces = SmallVec<Bytes, 1>;

/// Bytes of a chunk, not empty.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ChunkRange {
    pub(crate) address: ChunkAddress,
    pub(crate) chunk_length: u32,
    pub(crate) start: u32,
    pub(crate) end: u32,
}

impl ChunkRange {
    /// The groups that it touches. These are what is read and verified for it.
    pub(crate) fn whole_groups(self) -> ChunkRange {
        let groups = GroupRange::covering(self.start..self.end, self.chunk_length);
        groups.map_or(self, |GroupRange { start, end }| ChunkRange { start, end, ..self })
    }
}

/// Where a chunk should be.
#[derive(Clone, Debug, Default)]
pub(crate) struct ChunkSources {
    pub(crate) replicas: Vec<(NodeId, ReadToken)>,
    pub(crate) stripes: Vec<PlacedStripe>,
}

/// Part of a file's chunk that is wanted.
#[derive(Clone, Debug)]
pub(crate) struct ChunkRead {
    /// Of which file, and where in it, for errors.
    pub(crate) path: Arc<FilePath>,
    pub(crate) file_offset: u64,
    /// In bytes, for the read cache.
    pub(crate) file_length: u64,
    /// To ask for more nodes with.
    pub(crate) ticket: Arc<OpenTicket>,
    pub(crate) range: ChunkRange,
    pub(crate) sources: Arc<ChunkSources>,
}

/// The result of reading from one node.
type NodeAttempt = (NodeId, Result<Bytes, ChunkError>);

/// The bytes that are wanted, verified.
pub(crate) async fn fetch(inner: &Arc<ClientInner>, wanted: &ChunkRead) -> Result<Pieces, GetError> {
    if !wanted.sources.stripes.is_empty() {
        return Box::pin(fetch_any_form(inner, wanted, Arc::clone(&wanted.sources))).await;
    }
    let mut patience = None;
    let mut failures = BTreeMap::new();
    let mut replicas = wanted.sources.replicas.clone();
    let mut has_old_tokens = true;
    loop {
        let was_direct = inner.directory.relay().is_none();
        if let Some(bytes) = ask_all(inner, wanted.range, replicas, &mut failures).await {
            return Ok(Pieces::from([bytes]));
        }
        if was_direct && inner.directory.fall_back() {
            failures.retain(|_, error| is_final(error));
        }
        // The page named the likely nodes only, and its tokens may be old: every node may be asked, with new ones.
        let every = every_node(inner, wanted).await?;
        if !every.stripes.is_empty() {
            return Box::pin(fetch_any_form(inner, wanted, Arc::new(every))).await;
        }
        replicas = every.replicas.into_iter().filter(|(node, _)| !failures.get(node).is_some_and(is_final)).collect();
        // A node that refused an old token is asked with a new one, however long a silent node has taken.
        if std::mem::take(&mut has_old_tokens) {
            failures.retain(|_, error| !matches!(error, ChunkError::Token(_)));
        }
        let nodes_left = replicas.iter().any(|(node, _)| !failures.contains_key(node));
        if !nodes_left && (replicas.is_empty() || !wait_to_retry(inner, &mut patience).await) {
            return Err(unreadable(inner, wanted, failures).await);
        }
    }
}

/// The same for a chunk that has stripes.
async fn fetch_any_form(
    inner: &Arc<ClientInner>,
    wanted: &ChunkRead,
    mut sources: Arc<ChunkSources>,
) -> Result<Pieces, GetError> {
    let (mut patience, mut searches) = (None, 0);
    loop {
        let was_direct = inner.directory.relay().is_none();
        let failures = match read_any_form(inner, wanted.range, &sources).await {
            Ok(pieces) => return Ok(pieces),
            Err(failures) => failures,
        };
        let is_worth_more = match searches {
            0 => true,
            _ if was_direct && inner.directory.fall_back() => true,
            // Once more: fragments may have moved to nodes that had been asked already.
            _ if failures.values().all(is_final) => searches == 1,
            _ => wait_to_retry(inner, &mut patience).await,
        };
        if !is_worth_more {
            return Err(unreadable(inner, wanted, failures).await);
        }
        (sources, searches) = (Arc::new(every_node(inner, wanted).await?), searches + 1);
    }
}

/// `false`: the read fails. Its patience begins with the first wait, as a node that pauses may have taken as long already.
async fn wait_to_retry<'a>(inner: &'a ClientInner, patience: &mut Option<Backoff<'a>>) -> bool {
    patience.get_or_insert_with(|| Backoff::new(inner.clock.as_ref(), READ_PATIENCE)).wait().await
}

/// Tries the replicas and each stripe once. The error has, for each node, what speaks most for trying again.
pub(crate) async fn read_any_form(
    inner: &Arc<ClientInner>,
    wanted: ChunkRange,
    sources: &ChunkSources,
) -> Result<Pieces, BTreeMap<NodeId, ChunkError>> {
    let mut failures = BTreeMap::new();
    if let Some(bytes) = ask_all(inner, wanted, sources.replicas.clone(), &mut failures).await {
        return Ok(Pieces::from([bytes]));
    }
    for stripe in &sources.stripes {
        let turn = inner.directory.read_turn(wanted.end - wanted.start).await;
        match stripes::read(inner, wanted, stripe).await {
            Ok(pieces) => {
                if let Some(turn) = turn {
                    turn.end(true);
                }
                return Ok(pieces.into());
            }
            Err(more) => {
                for (node, error) in more {
                    if failures.get(&node).is_none_or(|known| *known == ChunkError::Absent || !is_final(&error)) {
                        failures.insert(node, error);
                    }
                }
            }
        }
    }
    Err(failures)
}

async fn unreadable(inner: &ClientInner, wanted: &ChunkRead, failures: BTreeMap<NodeId, ChunkError>) -> GetError {
    // If the relay is gone or refuses the key, no node is to blame.
    if inner.directory.relay().is_some()
        && !failures.values().all(is_final)
        && let Err(error) = inner.refresh().await
    {
        return error.into();
    }
    let (path, offset, tried) = (wanted.path.as_ref().clone(), wanted.file_offset, failures.into_iter().collect());
    GetError::ChunkUnreadable { path, offset, address: wanted.range.address, tried }
}

/// Whether asking the node again is of no use.
fn is_final(error: &ChunkError) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::Corrupt | ErrorKind::Invalid)
}

async fn every_node(inner: &Arc<ClientInner>, wanted: &ChunkRead) -> Result<ChunkSources, GetError> {
    let request = call::ReadTokens { ticket: wanted.ticket.as_ref().clone(), offset: wanted.file_offset };
    match inner.call_noted(&Asker::default(), request).await {
        Ok((replicas, notes)) => Ok(ChunkSources {
            replicas,
            stripes: notes.and_then(|notes| notes.stripes.into_values().next()).unwrap_or_default(),
        }),
        // The masters cannot be asked now; the nodes known so far are all there are.
        Err(MasterError::Unavailable(_) | MasterError::NotLeader { .. }) => Ok(wanted.sources.as_ref().clone()),
        Err(error) => Err(error.into()),
    }
}

/// Tries nodes in turn, or concurrently where one is slow, until one returns good bytes.
async fn ask_all(
    inner: &Arc<ClientInner>,
    wanted: ChunkRange,
    mut replicas: Vec<(NodeId, ReadToken)>,
    failures: &mut BTreeMap<NodeId, ChunkError>,
) -> Option<Bytes> {
    let (mut last_asked, length) = (replicas.first()?.0, wanted.end - wanted.start);
    let turn = inner.directory.read_turn(length).await;
    let now = inner.clock.monotonic();
    inner.health.prefer(&mut replicas, |(node, _)| *node, now);
    // The order among the others stays.
    let nearest = inner.directory.nearest();
    replicas.sort_by_key(|(node, _)| Some(*node) != nearest || inner.health.is_suspect(*node, now));
    let mut waiting = replicas.into_iter();
    let mut running = FuturesUnordered::new();
    loop {
        if running.is_empty() {
            let (node, token) = waiting.next()?;
            last_asked = node;
            running.push(ask_one(inner, wanted, node, token));
        }
        let answer: Option<NodeAttempt> = tokio::select! {
            biased;
            answer = running.next() => answer,
            () = read_is_late(inner, last_asked, length), if waiting.len() > 0 => None,
        };
        match answer {
            Some((_, Ok(bytes))) => {
                if let Some(turn) = turn {
                    turn.end(true);
                }
                return Some(bytes);
            }
            Some((node, Err(error))) => {
                tracing::debug!(%node, chunk = ?wanted.address, %error, "a replica was not read");
                failures.insert(node, error);
            }
            None => {
                if let Some((node, token)) = waiting.next() {
                    metrics::counter!("cairn_client_hedged_reads_total").increment(1);
                    last_asked = node;
                    running.push(ask_one(inner, wanted, node, token));
                }
            }
        }
    }
}

async fn ask_one(inner: &Arc<ClientInner>, wanted: ChunkRange, node: NodeId, token: ReadToken) -> NodeAttempt {
    let service = match inner.chunkserver(node).await {
        Ok(service) => service,
        Err(error) => return (node, Err(error)),
    };
    let (address, start, end) = (wanted.address, wanted.start, wanted.end);
    let begun = inner.clock.monotonic();
    let answer = service.get(GetChunk { address, token: token.clone(), start, end }).await;
    let took = inner.clock.monotonic().saturating_sub(begun);
    let result = match answer {
        Ok(slice) => verified(inner, wanted, slice).await,
        Err(error) => Err(error),
    };
    note_read(inner, (node, service), StatChunk { address, token }, took, &result);
    (node, result)
}

/// Remembers how a node did that `took` so long to answer, and tells it of damage.
pub(crate) fn note_read(
    inner: &ClientInner,
    (node, service): (NodeId, Arc<dyn ChunkService>),
    StatChunk { address, token }: StatChunk,
    took: Duration,
    result: &Result<Bytes, ChunkError>,
) {
    match result {
        Ok(bytes) => {
            inner.health.answered(node, took);
            if let Some(downlink) = inner.directory.downlink() {
                downlink.note_success(Pace { bytes: bytes.len() as u32, took });
            }
        }
        // One of its disks: the node itself answers, and has others.
        Err(ChunkError::Volume(_)) => {}
        Err(error) if matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::Unknown) => {
            inner.health.failed(node, inner.clock.monotonic())
        }
        Err(ChunkError::Damaged) => {
            metrics::counter!("cairn_client_damaged_reads_total").increment(1);
            tracing::warn!(%node, chunk = %address, "a replica does not match its hash; reporting it to its node");
            // A report only makes the node verify its replica; whether it arrives does not matter to this read.
            inner.background.spawn(async move { service.report_bad(StatChunk { address, token }).await });
        }
        Err(_) => {}
    }
}

/// The bytes that are wanted out of a slice, if the slice is what the chunk's hash says.
async fn verified(inner: &ClientInner, wanted: ChunkRange, slice: ChunkSlice) -> Result<Bytes, ChunkError> {
    let from = wanted.start.checked_sub(slice.start).ok_or(ChunkError::BadRange)? as usize;
    let to = wanted.end.checked_sub(slice.start).ok_or(ChunkError::BadRange)? as usize;
    if to > slice.data.len() {
        return Err(ChunkError::Damaged);
    }
    let bytes = slice.data.slice(from..to);
    if seeded_bug("skip-verification") {
        return Ok(bytes);
    }
    let address = wanted.address;
    inner.pool.compute(slice.data.len(), move || slice.verify(&address)).await?;
    Ok(bytes)
}
