//! Asks a server where its other ports are.

use bytes::Bytes;
use cairn_common::addresses::{Addresses, PATH};
use cairn_common::seam::{HttpTransport, Transport as _};
use futures::StreamExt as _;

/// Bytes of an answer that are read.
const ANSWER_MAX_BYTES: usize = 16 << 10;

/// What the server at a base URL says; `None`: nothing, as those before 0.3.0. It has no time limit, and is cancel-safe.
pub async fn addresses_of(transport: &HttpTransport, url: &str) -> Option<Addresses> {
    let answer = transport.http(url, http::Request::get(PATH).body(Bytes::new()).ok()?).await.ok()?;
    let (mut body, mut text) = (Some(answer).filter(|answer| answer.status().is_success())?.into_body(), Vec::new());
    while text.len() < ANSWER_MAX_BYTES
        && let Some(piece) = body.next().await
    {
        text.extend_from_slice(&piece.ok()?);
    }
    serde_json::from_slice(&text).ok()
}
