//! `GET /v1/chunks/ADDRESS?start=&end=`: the outboard of a chunk, then the groups that cover the range.
//!
//! The body is read from disk piece by piece, one piece ahead of the socket. A reader that stalls is disconnected, so that it
//! holds neither memory nor a slot for long. Should the disk fail in the middle, the connection breaks: the length was announced,
//! so no client mistakes a part for the whole.

use super::Api;
use super::error::ApiError;
use crate::service::Service;
use crate::store::volume::ChunkReader;
use axum::body::{Body, Bytes};
use axum::extract::{Path, Query, State};
use axum::response::{IntoResponse as _, Response};
use cairn_common::chunk::{ChunkAddress, GroupRange};
use cairn_common::held_bytes::with_permit;
use cairn_common::limits::{CHUNK_STALL_MS, GROUP_BYTES, OUTGOING_PIECE_BYTES, slowest_transfer_ms};
use cairn_common::net::token_from_header;
use cairn_common::seam::Clock;
use cairn_common::wire::chunk::{ChunkError, GetChunk, header};
use futures::{StreamExt as _, stream};
use http::{HeaderMap, header as standard};
use serde::Deserialize;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

/// A piece that takes most bodies whole: every piece costs system calls, and wakes a thread on both sides.
const LARGE_PIECE_BYTES: u32 = 1 << 20;
/// How many of those may be in memory. While stalled readers hold them all, others get small ones.
pub(super) const LARGE_PIECES_MAX: usize = 16;
/// How long a piece waits for a reader, who may have to take a large one first.
const PIECE_PATIENCE: Duration =
    Duration::from_millis(CHUNK_STALL_MS + slowest_transfer_ms(LARGE_PIECE_BYTES as usize));

const _: () = assert!(LARGE_PIECE_BYTES.is_multiple_of(GROUP_BYTES));

/// The range that is asked for.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Range {
    start: u32,
    end: u32,
}

pub(super) async fn get_chunk(
    State(api): State<Api>,
    Path(address): Path<String>,
    range: Result<Query<Range>, axum::extract::rejection::QueryRejection>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let address: ChunkAddress = address.parse().map_err(|_| bad_request("not a chunk address"))?;
    let Query(Range { start, end }) = range.map_err(|_| bad_request("no readable range"))?;
    let request = GetChunk { address, token: token_from_header(&headers)?, start, end };
    let permit = Arc::clone(&api.outgoing).try_acquire_owned();
    let permit = permit.map_err(|_| ChunkError::Unavailable("too many bodies are going out".to_owned()))?;
    let (reader, groups) = api.service.open(&request).await?;
    let (chunk_length, outboard) = (reader.length(), reader.outboard().clone());
    let body_length = outboard.len() as u64 + u64::from(groups.bytes());
    let (service, large_pieces) = (Arc::clone(&api.service), Arc::clone(&api.large_pieces));
    let mut outgoing = Outgoing { service, large_pieces, address, reader, left: groups };
    // The first piece is read before the response begins, so that a disk that fails immediately gives a specific error.
    let first = outgoing.next().await.map_err(|error| api.service.failed(address, error.into()))?;
    let (sender, pieces) = mpsc::channel(1);
    if outgoing.left.bytes() > 0 {
        tokio::spawn(outgoing.send(sender, Arc::clone(&api.clock), permit));
    }
    let head_length = address.is_fragment().then(|| [(header::HEAD_LENGTH, outboard.len().to_string())]);
    let begin = stream::iter([Ok(outboard), Ok(first)]);
    let rest = stream::unfold(pieces, async |mut pieces| Some((pieces.recv().await?, pieces)));
    let headers = [
        (standard::CONTENT_LENGTH, body_length.to_string()),
        (http::HeaderName::from_static(header::CHUNK_LENGTH), chunk_length.to_string()),
        (http::HeaderName::from_static(header::SLICE_START), groups.start.to_string()),
    ];
    metrics::counter!("cairn_chunks_read_total").increment(1);
    metrics::counter!("cairn_chunk_bytes_read_total").increment(u64::from(groups.bytes()));
    Ok((headers, head_length, Body::from_stream(begin.chain(rest))).into_response())
}

fn bad_request(reason: &str) -> ChunkError {
    ChunkError::BadRequest(reason.to_owned())
}

/// A body that is on its way out.
struct Outgoing {
    service: Arc<Service>,
    large_pieces: Arc<Semaphore>,
    address: ChunkAddress,
    reader: ChunkReader,
    left: GroupRange,
}

impl Outgoing {
    /// Reads the next piece. At the end it is empty.
    async fn next(&mut self) -> io::Result<Bytes> {
        let (start, is_long) = (self.left.start, self.left.bytes() > OUTGOING_PIECE_BYTES);
        let permit = is_long.then(|| Arc::clone(&self.large_pieces).try_acquire_owned().ok()).flatten();
        let length = if permit.is_some() { LARGE_PIECE_BYTES } else { OUTGOING_PIECE_BYTES };
        let end = self.left.end.min(start.saturating_add(length));
        let bytes = self.service.store().read(&self.reader, start, end).await?;
        self.left.start = end;
        Ok(match permit {
            Some(permit) => with_permit(bytes, permit),
            None => bytes,
        })
    }

    /// Reads on as pieces are taken. Ends when all is sent, the reader is gone, the reader takes nothing for too long, or the disk
    /// fails; in the last two cases the body ends early and the connection with it.
    async fn send(
        mut self,
        pieces: mpsc::Sender<io::Result<Bytes>>,
        clock: Arc<dyn Clock>,
        permit: OwnedSemaphorePermit,
    ) {
        while self.left.start < self.left.end {
            let piece = self.next().await;
            let failed = piece.as_ref().err().map(io::Error::kind);
            tokio::select! {
                biased;
                sent = pieces.send(piece) => if sent.is_err() { break },
                () = clock.sleep(PIECE_PATIENCE) => {
                    tracing::debug!(address = %self.address, "a reader stalled; aborting the read");
                    break;
                }
            }
            if let Some(kind) = failed {
                self.service.failed(self.address, io::Error::from(kind).into());
                break;
            }
        }
        drop(permit);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{TestMaster, TestNode, chunk, get_request, put_request};
    use cairn_common::wire::chunk::ChunkService as _;

    #[tokio::test]
    async fn a_reader_that_takes_nothing_is_given_up_and_its_place_is_free() {
        let node = TestNode::new(&["/disk-1"]);
        let server = node.start(&TestMaster::new()).await.unwrap();
        let chunk = chunk(1, 1 << 20);
        server.service().put(put_request(&chunk, 7), chunk.clone()).await.unwrap();
        let (reader, left) = server.service().open(&get_request(&chunk)).await.unwrap();
        let (service, large_pieces) = (Arc::clone(server.service()), Arc::new(Semaphore::new(0)));
        let outgoing = Outgoing { service, large_pieces, address: chunk.address(), reader, left };
        let places = Arc::new(Semaphore::new(1));
        let permit = Arc::clone(&places).try_acquire_owned().unwrap();
        let (sender, mut pieces) = mpsc::channel(1);
        let sending = tokio::spawn(outgoing.send(sender, Arc::new(node.clock.clone()), permit));
        while !sending.is_finished() {
            node.clock.advance(CHUNK_STALL_MS);
            tokio::task::yield_now().await;
        }
        assert_eq!(places.available_permits(), 1);
        let taken = std::iter::from_fn(|| pieces.try_recv().ok()).count();
        assert!(taken <= 1, "one piece waits, the others were never read");
    }

    #[tokio::test]
    async fn pieces_are_small_while_the_large_ones_are_not_sent() {
        let node = TestNode::new(&["/disk-1"]);
        let server = node.start(&TestMaster::new()).await.unwrap();
        let chunk = chunk(1, 3 << 20);
        server.service().put(put_request(&chunk, 7), chunk.clone()).await.unwrap();
        let (reader, left) = server.service().open(&get_request(&chunk)).await.unwrap();
        let (service, large_pieces) = (Arc::clone(server.service()), Arc::new(Semaphore::new(1)));
        let mut outgoing = Outgoing { service, large_pieces, address: chunk.address(), reader, left };
        let (first, second) = (outgoing.next().await.unwrap(), outgoing.next().await.unwrap());
        assert_eq!([first.len(), second.len()], [1 << 20, 128 << 10]);
        drop(first);
        assert!(outgoing.next().await.unwrap() == chunk.data()[(1 << 20) + (128 << 10)..][..1 << 20]);
    }
}
