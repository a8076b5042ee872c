//! Bodies of answers: bytes of an object, from wherever they are read.

use crate::reading::report;
use bytes::Bytes;
use cairn_client::GetError;
use cairn_common::seam::CallError;
use futures::{Stream, StreamExt as _};
use s3s::StdError;
use s3s::stream::{ByteStream, RemainingLength};
use std::pin::Pin;
use std::sync::Mutex;
use std::task::{Context, Poll};

/// The bytes of a file on their way out. An error in the middle breaks the connection off before the stated length is reached,
/// so that no client takes what it got for the whole.
pub(super) struct ObjectBody<R> {
    first: Option<Bytes>,
    /// `s3s` wants bodies that are `Sync`. It is only polled through `&mut`, so the lock is never taken.
    rest: Mutex<R>,
    left: u64,
}

impl<R> ObjectBody<R> {
    /// `first`: what was read before the answer began. `left`: its bytes, with these.
    pub(super) fn new(first: Option<Bytes>, rest: R, left: u64) -> ObjectBody<R> {
        ObjectBody { first, rest: Mutex::new(rest), left }
    }
}

impl<R, E> Stream for ObjectBody<R>
where
    R: Stream<Item = Result<Bytes, E>> + Unpin,
    E: BrokenBody,
{
    type Item = Result<Bytes, StdError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = &mut *self;
        let polled = match this.first.take() {
            Some(first) => Poll::Ready(Some(Ok(first))),
            None => {
                let rest = this.rest.get_mut().unwrap_or_else(std::sync::PoisonError::into_inner);
                rest.poll_next_unpin(context)
            }
        };
        if let Poll::Ready(Some(Ok(piece))) = &polled {
            this.left = this.left.saturating_sub(piece.len() as u64);
        }
        polled.map_err(|error| {
            error.report();
            StdError::from(error)
        })
    }
}

/// Why a response that had begun is aborted.
pub(super) trait BrokenBody: std::error::Error + Send + Sync + 'static {
    /// Logs it.
    fn report(&self);
}

impl BrokenBody for GetError {
    fn report(&self) {
        report(self);
    }
}

impl BrokenBody for CallError {
    fn report(&self) {
        tracing::warn!(error = %self, "an object could not be read to its end from the old store");
    }
}

impl<R, E> ByteStream for ObjectBody<R>
where
    R: Stream<Item = Result<Bytes, E>> + Unpin,
    E: BrokenBody,
{
    fn remaining_length(&self) -> RemainingLength {
        usize::try_from(self.left).map_or_else(|_| RemainingLength::unknown(), RemainingLength::new_exact)
    }
}
