//! Timeout for reading the head of a request.
//!
//! Between two requests a connection may rest: proxies keep theirs for a minute or two and send an upload on one that the server
//! must not close at that moment. A head that has begun, and the first one of a new connection, has to arrive quickly. hyper has
//! one limit for both, so it gets the long one, and this holds peers to the short one.

use crate::seam::BoxedIo;
use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use hyper::body::{Frame, SizeHint};
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep};

/// hyper doubles the buffer of a connection whenever a read fills it, up to 408 KiB, and keeps it while the connection rests. With this it stays
/// at 128 KiB. hyper's own limit would shorten its writes too.
const READ_MAX_BYTES: u64 = 124 << 10;

/// Whose turn it is: odd while a request is answered, even while the next one is awaited.
#[derive(Clone, Debug, Default)]
pub(super) struct Turn(Arc<AtomicU64>);

impl Turn {
    /// A head has arrived. The turn ends with the body of its response; that of a connection that becomes another protocol never does.
    pub(super) fn begin(&self) {
        self.0.fetch_add(1, Ordering::AcqRel);
    }

    /// Ends the turn when `response` has been sent.
    pub(super) fn end_with(self, response: Response) -> Response {
        if response.status() == http::StatusCode::SWITCHING_PROTOCOLS {
            return response;
        }
        response.map(|inner| Body::new(LastBody { inner, _end: EndTurn(self) }))
    }
}

struct EndTurn(Turn);

impl Drop for EndTurn {
    fn drop(&mut self) {
        self.0.0.fetch_add(1, Ordering::AcqRel);
    }
}

struct LastBody {
    inner: Body,
    _end: EndTurn,
}

impl hyper::body::Body for LastBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.inner).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

/// A connection whose reads fail with `TimedOut` once a head has taken too long.
pub(super) struct TimedHeads {
    io: BoxedIo,
    turn: Turn,
    /// The turn that `began` belongs to.
    seen: u64,
    /// When the head that is awaited began.
    began: Option<Instant>,
    limit: Duration,
    timer: Option<Pin<Box<Sleep>>>,
}

impl TimedHeads {
    /// A new connection: its first head is awaited from now on.
    pub(super) fn new(io: BoxedIo, turn: Turn, limit: Duration) -> TimedHeads {
        TimedHeads { io, turn, seen: 0, began: Some(Instant::now()), limit, timer: None }
    }

    /// Whether a head is awaited.
    fn awaits_head(&mut self) -> bool {
        let turn = self.turn.0.load(Ordering::Acquire);
        if turn != self.seen {
            (self.seen, self.began, self.timer) = (turn, None, None);
        }
        turn.is_multiple_of(2)
    }
}

impl AsyncRead for TimedHeads {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = Pin::new(&mut (&mut self.io).take(READ_MAX_BYTES)).poll_read(context, buffer);
        if !self.awaits_head() {
            return read;
        }
        if read.is_ready() {
            if buffer.filled().len() > before && self.began.is_none() {
                self.began = Some(Instant::now());
            }
            return read;
        }
        let Some(began) = self.began else { return Poll::Pending };
        let until = began + self.limit;
        let timer = self.timer.get_or_insert_with(|| Box::pin(tokio::time::sleep_until(until)));
        ready!(timer.as_mut().poll(context));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl AsyncWrite for TimedHeads {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(context, bytes)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}
