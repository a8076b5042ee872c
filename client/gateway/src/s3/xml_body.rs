//! Documents that `s3s` reads: bounded in size and number, compared with the digests that came with them, which `s3s` does not do, looked through
//! for what it would pass over ([`document`]), and written as it understands them ([`plain_text`]).
//!
//! `s3s` answers every failure of such a body with an internal error, so the right answer is left in a [`BodyFailure`] and put in
//! its place.

use super::document;
use super::error::{self, error as answer};
use super::xml_text::without_cdata;
use crate::limits::{CDATA_GROWTH_MAX_BYTES, LARGE_XML_BYTES, XML_LIST_MAX_BYTES, XML_LIST_TAGS_MAX, XML_MAX_BYTES};
use crate::shares::{Sharer, Shares};
use crate::upload::{BodyError, BodyInspector, ExpectedDigests, IncomingBody};
use bytes::Bytes;
use cairn_client::Inspector as _;
use futures::stream;
use http_body::Frame;
use http_body_util::StreamBody;
use s3s::crypto::{Checksum as _, Md5};
use s3s::{Body, S3Error, S3ErrorCode, S3Result};
use std::sync::{Arc, Mutex, PoisonError};

/// Why a body failed, for the answer.
#[derive(Clone, Default)]
pub(crate) struct BodyFailure(Arc<Mutex<Option<S3Error>>>);

impl BodyFailure {
    /// The answer, if the body failed.
    pub(crate) fn take(&self) -> Option<S3Error> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    fn set(&self, error: S3Error) -> BodyError {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(error);
        BodyError::BrokenOff
    }
}

/// What the document of a request is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DocumentKind {
    /// XML that names objects or parts.
    List,
    /// XML that configures something.
    Configuration,
    /// JSON, which is kept as it was sent.
    Policy,
}

/// A document that comes with a request, and waits in its extensions until it is known who may send it.
#[derive(Clone)]
pub(crate) struct XmlBody {
    body: Arc<Mutex<Option<Body>>>,
    /// How long it will be for `s3s`, which wants to know before it comes; `None` if its client did not say.
    pub(crate) length: Option<u64>,
}

impl XmlBody {
    /// A body of `length` bytes, if that is known, that must be what is `expected`.
    pub(crate) fn new(
        body: IncomingBody,
        kind: DocumentKind,
        length: Option<u64>,
        expected: ExpectedDigests,
        (large, sharer): (&Arc<Shares>, Sharer),
    ) -> (XmlBody, BodyFailure) {
        let (large, failure) = (Arc::clone(large), BodyFailure::default());
        let length = length.map(|stated| if kind == DocumentKind::Policy { stated } else { with_room(stated) });
        let told = failure.clone();
        let is_large = length.is_none_or(|length| length > LARGE_XML_BYTES);
        let read = async move {
            let _place = if is_large { Some(large.acquire(sharer).await) } else { None };
            let read = read(body, kind, length, expected).await.map_err(|refusal| told.set(refusal))?;
            Ok::<_, BodyError>(Frame::data(read))
        };
        let body = Body::http_body_unsync(StreamBody::new(Box::pin(stream::once(read))));
        (XmlBody { body: Arc::new(Mutex::new(Some(body))), length }, failure)
    }

    /// The body, once.
    pub(crate) fn take(&self) -> Body {
        self.body.lock().unwrap_or_else(PoisonError::into_inner).take().unwrap_or_default()
    }
}

/// How long a document may become when its CDATA is written as text: each character of it as five.
fn with_room(length: u64) -> u64 {
    length.saturating_add(length.saturating_mul(4).min(CDATA_GROWTH_MAX_BYTES))
}

/// The whole document, as `s3s` understands it, and of the length that it expects.
async fn read(
    mut body: IncomingBody,
    kind: DocumentKind,
    length: Option<u64>,
    expected: ExpectedDigests,
) -> S3Result<Bytes> {
    let most = if kind == DocumentKind::List { XML_LIST_MAX_BYTES } else { XML_MAX_BYTES };
    let (mut md5, mut inspector) = (Md5::new(), Box::new(BodyInspector::new(expected, Arc::default())));
    let mut document = Vec::new();
    while let Some(bytes) = body.next().await.map_err(|problem| error::body(&problem))? {
        if document.len() + bytes.len() > most {
            let message = "The body is larger than such a request may have";
            return Err(answer(S3ErrorCode::MaxMessageLengthExceeded, message));
        }
        md5.update(&bytes);
        inspector.update(&bytes);
        document.extend_from_slice(&bytes);
    }
    let refused = |refused| error::put(cairn_client::PutError::Refused(refused));
    inspector.finish(Some(md5.finalize())).map_err(refused)?;
    if kind == DocumentKind::Policy || document.is_empty() {
        return Ok(document.into());
    }
    let mut document = without_cdata(document)?;
    // `s3s` builds every entry of a list before anything counts them.
    if kind == DocumentKind::List && document.iter().filter(|byte| **byte == b'<').count() > XML_LIST_TAGS_MAX {
        let message = "A request names at most 1,000 objects, or 10,000 parts";
        return Err(answer(S3ErrorCode::MalformedXML, message));
    }
    document::check(&document)?;
    if let Some(length) = length.and_then(|length| usize::try_from(length).ok()) {
        if document.len() > length {
            return Err(answer(S3ErrorCode::MalformedXML, "The document has too much in CDATA"));
        }
        // Blanks after a document mean nothing.
        document.resize(length, b' ');
    }
    Ok(document.into())
}
