//! `PUT /v1/chunks/ADDRESS`: a chunk body comes in.
//!
//! In this order: authorization, memory for the body, the body, its hash, the store. A body that is refused is still read
//! to its end (and thrown away), so that the response arrives instead of a broken connection.

use super::Api;
use super::error::ApiError;
use crate::store::pack::HEADER_BYTES;
use axum::body::{Body, Bytes, HttpBody as _};
use axum::extract::{Path, State};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use cairn_common::chunk::{ChunkAddress, Outboard, VerifiedChunk};
use cairn_common::ids::Epoch;
use cairn_common::limits::{CHUNK_MAX_BYTES, CHUNK_STALL_MS, INCOMING_WAIT_MS, incoming_body_ms};
use cairn_common::net::token_from_header;
use cairn_common::seam::AlignedBuffer;
use cairn_common::wire::chunk::{ChunkError, ChunkService as _, PutChunk, header};
use cairn_common::wire::encode;
use http::HeaderMap;
use http_body::SizeHint;
use http_body_util::BodyExt as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;

const BODY_MAX: u64 = CHUNK_MAX_BYTES as u64;

pub(super) async fn put_chunk(
    State(api): State<Api>,
    Path(address): Path<String>,
    headers: HeaderMap,
    mut body: Body,
) -> Result<Vec<u8>, ApiError> {
    let stored = match admit(&api, &address, &headers, body.size_hint()).await {
        Ok((request, room)) => store(&api, request, &headers, room, &mut body).await,
        Err(error) => Err(error),
    };
    match stored {
        Ok(receipt) => Ok(receipt),
        Err(error) => {
            discard(&api, body).await;
            Err(error.into())
        }
    }
}

/// Checks the request's head and waits for memory for its body.
async fn admit(
    api: &Api,
    address: &str,
    headers: &HeaderMap,
    size: SizeHint,
) -> Result<(PutChunk, OwnedSemaphorePermit), ChunkError> {
    let address: ChunkAddress = address.parse().map_err(|error| bad_request(&error))?;
    let epoch = headers.get(header::EPOCH).and_then(|value| value.to_str().ok()?.parse().ok());
    let epoch = Epoch(epoch.ok_or_else(|| bad_request(&"no readable epoch"))?);
    let request = PutChunk { address, token: token_from_header(headers)?, epoch };
    api.service.authorise_put(&request)?;
    if size.lower() > BODY_MAX {
        return Err(bad_request(&"the body is longer than a chunk may be"));
    }
    let kibibytes = size.upper().unwrap_or(BODY_MAX).min(BODY_MAX).div_ceil(1024).max(1) as u32;
    let room = Arc::clone(&api.incoming).acquire_many_owned(kibibytes);
    tokio::select! {
        biased;
        room = room => Ok((request, room.expect("the semaphore is never closed"))),
        () = api.clock.sleep(Duration::from_millis(INCOMING_WAIT_MS)) => {
            Err(ChunkError::Unavailable("too many bodies are coming in".to_owned()))
        }
    }
}

/// Takes the body in, hashes it, and stores it.
async fn store(
    api: &Api,
    request: PutChunk,
    headers: &HeaderMap,
    room: OwnedSemaphorePermit,
    body: &mut Body,
) -> Result<Vec<u8>, ChunkError> {
    let address = request.address;
    let head = headers.get(header::STRIPE_HEAD).and_then(|head| BASE64_URL_SAFE_NO_PAD.decode(head.as_bytes()).ok());
    let (head, is_cold) = (Bytes::from(head.unwrap_or_default()), headers.contains_key(header::COLD));
    let stated = body.size_hint().lower().min(BODY_MAX) as u32;
    let proof_bytes = if address.is_fragment() { head.len() } else { Outboard::encoded_len(stated) };
    let capacity = body.size_hint().upper().unwrap_or(BODY_MAX).min(BODY_MAX);
    let data = collect(api, body, AlignedBuffer::new(capacity as usize, HEADER_BYTES + proof_bytes)).await?;
    let chunk = api.computing.compute(data.len(), move || VerifiedChunk::check_with(address, head, data)).await;
    let chunk = chunk.map_err(|_| ChunkError::HashMismatch)?;
    let receipt = api.service.put(request, if is_cold { chunk.cold() } else { chunk }).await?;
    drop(room);
    Ok(encode(&receipt))
}

async fn collect(api: &Api, body: &mut Body, mut collected: AlignedBuffer) -> Result<Bytes, ChunkError> {
    let begun = api.clock.monotonic();
    let deadline = |received: usize| begun + Duration::from_millis(incoming_body_ms(received));
    while let Some(piece) = next(api, body, deadline(collected.as_ref().len())).await? {
        if collected.as_ref().len() as u64 + piece.len() as u64 > BODY_MAX {
            return Err(bad_request(&"the body is longer than a chunk may be"));
        }
        collected.extend_from_slice(&piece);
    }
    Ok(collected.freeze())
}

/// Reads what is left of a refused body: as much as a body may have, for a short while.
async fn discard(api: &Api, mut body: Body) {
    let mut discarded = 0;
    let deadline = api.clock.monotonic() + Duration::from_millis(CHUNK_STALL_MS);
    while let Ok(Some(piece)) = next(api, &mut body, deadline).await {
        discarded += piece.len() as u64;
        if discarded > BODY_MAX {
            return;
        }
    }
}

/// The next piece of a body; `None` at its end. A body that makes no progress, or is not done by `deadline`, is aborted: it
/// holds memory.
async fn next(api: &Api, body: &mut Body, deadline: Duration) -> Result<Option<Bytes>, ChunkError> {
    loop {
        let left = deadline.saturating_sub(api.clock.monotonic()).min(Duration::from_millis(CHUNK_STALL_MS));
        let frame = tokio::select! {
            biased;
            frame = body.frame() => frame,
            () = api.clock.sleep(left) => return Err(bad_request(&"the body came too slowly")),
        };
        if left.is_zero() {
            return Err(bad_request(&"the body came too slowly"));
        }
        match frame {
            None => return Ok(None),
            Some(Err(error)) => return Err(bad_request(&error)),
            // Trailers are ignored.
            Some(Ok(frame)) => {
                if let Ok(data) = frame.into_data() {
                    return Ok(Some(data));
                }
            }
        }
    }
}

fn bad_request(reason: &dyn std::fmt::Display) -> ChunkError {
    ChunkError::BadRequest(reason.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{TestMaster, TestNode};
    use cairn_common::seam::Pool;
    use futures::StreamExt as _;
    use tokio::sync::Semaphore;

    #[tokio::test]
    async fn a_body_may_take_minutes_while_it_keeps_its_pace() {
        let node = TestNode::new(&["/disk-1"]);
        let server = node.start(&TestMaster::new()).await.unwrap();
        let [incoming, outgoing, large_pieces] = [(); 3].map(|()| Arc::new(Semaphore::new(0)));
        let (service, clock) = (Arc::clone(server.service()), Arc::new(node.clock.clone()));
        let api = Api { service, clock, computing: Pool::for_computing(), incoming, outgoing, large_pieces };
        for (bytes_a_second, arrives) in [(16 << 10, true), (8 << 10, false)] {
            let clock = node.clock.clone();
            let pieces = futures::stream::iter(0..200).map(move |_| {
                clock.advance(1_000);
                std::io::Result::Ok(vec![0; bytes_a_second])
            });
            let collected =
                collect(&api, &mut Body::from_stream(pieces), AlignedBuffer::new(BODY_MAX as usize, 0)).await;
            assert_eq!(collected.is_ok(), arrives, "{bytes_a_second}");
        }
    }
}
