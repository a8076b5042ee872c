//! Requests whose body was never asked for.
//!
//! A client that sent `Expect: 100-continue` keeps its body until it is asked for it. If it gets its answer instead, some clients send
//! the body anyway and some do not (RFC 9110 section 10.1.1 allows both), so it is unknown if what comes next on the connection is
//! that body or another request. Such a connection is closed: read on, the first bytes of a request would be taken for a body.

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http::{HeaderValue, Request, header};
use hyper::body::{Frame, Incoming, SizeHint};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

/// Whether the body of a request may be on its way.
pub(super) struct ExpectContinue(Option<Arc<AtomicBool>>);

impl ExpectContinue {
    /// Watches over the body of `request`, if its client waits to be asked for it.
    pub(super) fn watch(request: Request<Incoming>) -> (Request<Body>, ExpectContinue) {
        use hyper::body::Body as _;
        let expect = request.headers().get(header::EXPECT).map(HeaderValue::as_bytes);
        let waits = expect.is_some_and(|expect| expect.eq_ignore_ascii_case(b"100-continue"));
        if !waits {
            return (request.map(Body::new), ExpectContinue(None));
        }
        if request.body().is_end_stream() {
            // hyper sends no `100 Continue` for an empty body. botocore before 1.44 then misreads the next answer on the connection.
            return (request.map(Body::new), ExpectContinue(Some(Arc::default())));
        }
        let asked = Arc::new(AtomicBool::new(false));
        let unasked = ExpectContinue(Some(Arc::clone(&asked)));
        (request.map(|inner| Body::new(WaitingBody { inner, asked })), unasked)
    }

    /// Closes the connection after `response` if the body was not requested.
    pub(super) fn close(self, response: &mut Response) {
        if self.0.is_some_and(|asked| !asked.load(Ordering::Acquire)) {
            response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
    }
}

/// A body that its client sends when it is asked to; the first poll asks.
struct WaitingBody {
    inner: Incoming,
    asked: Arc<AtomicBool>,
}

impl hyper::body::Body for WaitingBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        self.asked.store(true, Ordering::Release);
        Pin::new(&mut self.inner).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}
