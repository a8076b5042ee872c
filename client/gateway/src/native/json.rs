//! JSON in and out.

use super::problem::{Outcome, Problem, bad_request};
use crate::limits::JSON_MAX_BYTES;
use crate::upload::IncomingBody;
use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use bytes::{Bytes, BytesMut};
use cairn_common::ids::Stamp;
use cairn_common::text::decode_text;
use http::{StatusCode, header};
use s3s::dto::{Timestamp, TimestampFormat};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::time::{Duration, UNIX_EPOCH};

/// Reads a document; `None` if there is no body.
pub(crate) async fn read<T: DeserializeOwned>(body: IncomingBody) -> Outcome<Option<T>> {
    read_up_to(JSON_MAX_BYTES, body).await
}

/// As [`read`], of a document that may be longer or shorter than others, in bytes.
pub(crate) async fn read_up_to<T: DeserializeOwned>(most: usize, body: IncomingBody) -> Outcome<Option<T>> {
    let document = read_bytes(most, body).await?;
    if document.is_empty() {
        return Ok(None);
    }
    let parsed = serde_json::from_slice(&document);
    parsed.map(Some).map_err(|problem| bad_request(format!("The JSON document is not as it should be: {problem}.")))
}

/// The bytes of a document, of which there may be `most`.
pub(crate) async fn read_bytes(most: usize, body: IncomingBody) -> Outcome<Bytes> {
    let document = read_bytes_as_they_are(most, body).await?;
    // As editors and shells of Windows save it. JSON itself begins with two bytes that are ASCII and not zero.
    if matches!(document[..], [0xef | 0xfe | 0xff, ..] | [0, ..] | [_, 0, ..]) {
        let text =
            decode_text(document.into()).map_err(|problem| bad_request(format!("The JSON document: {problem}.")));
        return Ok(text?.into());
    }
    Ok(document)
}

/// The same of a body that is no text.
pub(crate) async fn read_bytes_as_they_are(most: usize, mut body: IncomingBody) -> Outcome<Bytes> {
    let mut document = BytesMut::new();
    while let Some(piece) = body.next().await? {
        if document.len() + piece.len() > most {
            let detail = format!("A JSON document has at most {most} bytes here.");
            return Err(Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "too-large", "The document is too large", detail));
        }
        document.extend_from_slice(&piece);
    }
    Ok(document.freeze())
}

/// An answer with a document.
pub(crate) fn answer(status: StatusCode, document: &impl Serialize) -> Response {
    // Documents are made of texts, numbers and lists: writing one to memory does not fail.
    let mut body = serde_json::to_vec_pretty(document).unwrap_or_default();
    body.push(b'\n');
    (status, [(header::CONTENT_TYPE, "application/json")], Body::from(body)).into_response()
}

/// A time as JSON documents have it: RFC 3339, in UTC, to the millisecond.
pub(crate) fn time(stamp: Stamp) -> String {
    let time = Timestamp::from(UNIX_EPOCH + Duration::from_millis(stamp.ms()));
    let mut text = Vec::new();
    // Writing to memory does not fail, and stamps have years of four digits.
    let _ = time.format(TimestampFormat::DateTime, &mut text);
    String::from_utf8(text).unwrap_or_default()
}
