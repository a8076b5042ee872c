//! What hostile input meets first, open to the fuzzers in `tests/fuzz/`. Not part of the program (feature `fuzzing`).
//!
//! Each function takes any bytes, must not panic, and asserts what must hold of what it accepted.

use crate::checksum::Algorithm;
use crate::limits::FORM_FIELDS_MAX;
use crate::upload::{ChunkSignatures, ChunkedDecoder, Drain, Form, IncomingBody, SignedHead, UploadBody};
use axum::body::Body;
use bytes::Bytes;
use cairn_client::ByteSource as _;
use cairn_common::seam::SystemClock;
use futures::{FutureExt as _, stream};
use std::convert::Infallible;
use std::sync::Arc;

/// An `aws-chunked` body. The first bytes say what was stated and how the connection cuts the rest.
pub fn chunked_body(data: &[u8]) {
    let [mode, cut, stated, body @ ..] = data else { return };
    let signed = mode & 1 == 1;
    let head =
        SignedHead { time: "20260101T000000Z".to_owned(), region: "us-east-1".to_owned(), signature: "a".repeat(64) };
    let signatures = signed.then(|| ChunkSignatures::new("secret", head));
    let announced = if mode & 2 == 2 { vec![Algorithm::Crc32] } else { Vec::new() };
    let stated = u64::from(*stated);
    let mut decoder = ChunkedDecoder::new(stated, signatures, announced);
    let mut decoded = 0;
    for piece in body.chunks(usize::from(*cut).max(1)) {
        let mut input = Bytes::copy_from_slice(piece);
        loop {
            match decoder.decode(&mut input) {
                Ok(Some(bytes)) => decoded += bytes.len() as u64,
                Ok(None) => break,
                Err(_) => return,
            }
        }
        assert!(input.is_empty(), "bytes were left");
    }
    if decoder.finish().is_ok() {
        assert_eq!(decoded, stated, "a body of another length was accepted");
        assert!(!signed || stated == 0, "nobody knows the secret");
    }
}

/// Header values of the native API and of S3, each taken for every header that is parsed.
pub fn header_value(data: &[u8]) {
    crate::native::fuzz_header(data);
    crate::s3::fuzzing::header(data);
}

/// Addresses of both APIs.
pub fn address(data: &[u8]) {
    if let Ok(uri) = http::Uri::try_from(data) {
        crate::native::fuzz_address(&uri);
        crate::s3::fuzzing::address(&uri);
    }
}

/// XML and JSON documents that clients send.
pub fn document(data: &[u8]) {
    crate::s3::fuzzing::document(data);
    crate::native::fuzz_document(data);
}

/// Policies of buckets and of forms.
pub fn policy(data: &[u8]) {
    crate::s3::fuzzing::policy(data);
}

/// A token of an identity provider, and after a line break the keys of its issuer.
pub fn web_token(data: &[u8]) {
    crate::federation::fuzz_token(data);
}

/// A form of a browser, to the end of its file. The first byte says how the connection cuts it.
pub fn form(data: &[u8]) {
    let [cut, body @ ..] = data else { return };
    let pieces: Vec<_> =
        body.chunks(usize::from(*cut).max(1)).map(Bytes::copy_from_slice).map(Ok::<_, Infallible>).collect();
    let drain = Arc::new(Drain::new(Arc::new(SystemClock::new())));
    let body = IncomingBody::new(Body::from_stream(stream::iter(pieces)), false, Arc::default(), drain);
    let read = async {
        let Ok(Form { fields, file_name, file, .. }) = Form::read("multipart/form-data; boundary=b", body).await else {
            return;
        };
        assert!(fields.len() <= FORM_FIELDS_MAX);
        crate::s3::fuzzing::fields(fields, file_name.as_deref().unwrap_or_default());
        let mut file = UploadBody::form(file);
        while let Ok(Some(piece)) = file.next().await {
            assert!(!piece.is_empty(), "an empty piece is no piece");
        }
    };
    assert!(read.now_or_never().is_some(), "a body that was all there was waited for");
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::fuzzing::replay;

    #[test]
    fn the_corpus_of_the_fuzzers_passes() {
        replay("chunked_body", chunked_body);
        replay("header_value", header_value);
        replay("address", address);
        replay("document", document);
        replay("policy", policy);
        replay("form", form);
        replay("web_token", web_token);
    }
}
