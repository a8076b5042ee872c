//! Incoming bodies: from a connection, through S3's framing, to the client library.
//!
//! Memory: a body holds one piece of the connection's buffer and at most [`PIECE_BYTES`] of small pieces
//! copied together, whatever sizes its client sends. What is read further ahead is counted by the client library's budget.

mod body;
mod chunked;
mod form;
mod inspect;
mod min_rate;
mod signature;
mod uploads;

#[cfg(any(test, feature = "fuzzing"))]
pub(crate) use body::Drain;
pub(crate) use body::{Arrived, IncomingBody};
pub(crate) use chunked::{ChunkedDecoder, ChunkedError};
pub(crate) use form::{Form, FormError, FormFile};
pub(crate) use inspect::{BodyInspector, DigestError, ExpectedChecksum, ExpectedDigests, Trailers};
pub(crate) use signature::{ChunkSignatures, SignedHead};
pub(crate) use uploads::{Uploads, expects_continue};

use crate::limits::{PIECE_BYTES, SMALL_PIECE_BYTES};
use bytes::{Bytes, BytesMut};
use cairn_client::ByteSource;
use std::io;

/// Why a body could not be read to its end. Travels through the client library as the inner error of an [`io::Error`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BodyError {
    /// The client stopped sending, or is slower than [`crate::limits`] allows.
    #[error("the body did not arrive in time")]
    TooSlow,
    /// The body had slowed down within a chunk, and other uploads needed the memory that it held.
    #[error("the upload had slowed down, and the gateway has no memory for more slow ones; send it again")]
    Shed,
    /// The connection ended before the body did.
    #[error("the body was interrupted before its end")]
    BrokenOff,
    /// The framing is wrong.
    #[error(transparent)]
    Chunked(#[from] ChunkedError),
    /// The form it is in is wrong, or its file not of the length that it may have.
    #[error(transparent)]
    Form(#[from] FormError),
}

impl BodyError {
    /// The body error that `error` carries, if it is one of ours.
    pub(crate) fn of(error: &io::Error) -> Option<&BodyError> {
        error.get_ref()?.downcast_ref()
    }
}

/// Where the bytes of an upload come from.
enum Origin {
    /// A whole body.
    Body(IncomingBody),
    /// The file in a form.
    Form(Box<FormFile>),
}

impl Origin {
    async fn next(&mut self) -> Result<Option<Bytes>, BodyError> {
        match self {
            Origin::Body(body) => body.next().await,
            Origin::Form(file) => file.next().await,
        }
    }
}

/// A body as a source of bytes for an upload.
pub(crate) struct UploadBody {
    origin: Origin,
    /// The framing that is to be taken off, if there is one.
    framing: Option<(ChunkedDecoder, Trailers)>,
    /// What came of the connection and was not decoded yet.
    input: Bytes,
    /// Small pieces that are copied together.
    small: BytesMut,
    /// A piece that comes after `small`.
    next: Option<Bytes>,
    /// Why nothing comes after `small`: what had arrived is given out first.
    failed: Option<BodyError>,
}

impl UploadBody {
    /// A body without framing.
    pub(crate) fn plain(incoming: IncomingBody) -> UploadBody {
        UploadBody::of(Origin::Body(incoming))
    }

    /// The file of a form.
    pub(crate) fn form(file: FormFile) -> UploadBody {
        UploadBody::of(Origin::Form(Box::new(file)))
    }

    fn of(origin: Origin) -> UploadBody {
        UploadBody { origin, framing: None, input: Bytes::new(), small: BytesMut::new(), next: None, failed: None }
    }

    /// A body in `aws-chunked` framing. `trailers` receives what follows it.
    pub(crate) fn chunked(incoming: IncomingBody, decoder: ChunkedDecoder, trailers: Trailers) -> UploadBody {
        UploadBody { framing: Some((decoder, trailers)), ..UploadBody::plain(incoming) }
    }

    /// The next bytes of any length; `None` at the end, when all of the framing was right.
    async fn decoded(&mut self) -> Result<Option<Bytes>, BodyError> {
        loop {
            let Some((decoder, _)) = &mut self.framing else { return self.origin.next().await };
            if let Some(piece) = decoder.decode(&mut self.input)? {
                return Ok(Some(piece));
            }
            match self.origin.next().await? {
                Some(input) => self.input = input,
                None => {
                    if let Some((decoder, trailers)) = self.framing.take() {
                        // Nothing else sets it, so there is no second value.
                        let _ = trailers.set(decoder.finish()?);
                    }
                    return Ok(None);
                }
            }
        }
    }

    async fn piece(&mut self) -> Result<Option<Bytes>, BodyError> {
        loop {
            if self.small.len() >= PIECE_BYTES || (self.next.is_some() && !self.small.is_empty()) {
                return Ok(Some(self.small.split().freeze()));
            }
            if let Some(next) = self.next.take() {
                return Ok(Some(next));
            }
            if let Some(failed) = &self.failed {
                return if self.small.is_empty() { Err(failed.clone()) } else { Ok(Some(self.small.split().freeze())) };
            }
            match self.decoded().await {
                Err(failed) => self.failed = Some(failed),
                Ok(Some(piece)) if piece.len() >= SMALL_PIECE_BYTES => self.next = Some(piece),
                Ok(Some(piece)) => {
                    if self.small.capacity() == 0 {
                        self.small.reserve(PIECE_BYTES + SMALL_PIECE_BYTES);
                    }
                    self.small.extend_from_slice(&piece);
                }
                Ok(None) if self.small.is_empty() => return Ok(None),
                Ok(None) => return Ok(Some(self.small.split().freeze())),
            }
        }
    }
}

impl ByteSource for UploadBody {
    async fn next(&mut self) -> io::Result<Option<Bytes>> {
        self.piece().await.map_err(io::Error::other)
    }

    fn shed_error() -> Option<io::Error> {
        Some(io::Error::other(BodyError::Shed))
    }
}
