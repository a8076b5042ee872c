//! A request body as it comes off the connection: counted, held to a minimum rate, and drained if its rest is not needed.

use super::BodyError;
use super::min_rate::MinimumRate;
use crate::limits::{CHALLENGE_DRAIN_MAX_BYTES, CHALLENGE_DRAIN_MS, DRAIN_MAX_BYTES, DRAIN_MS, DRAINS_MAX};
use crate::shares::{SharePermit, Sharer, Shares};
use axum::body::Body;
use bytes::Bytes;
use cairn_common::seam::Clock;
use futures::future::BoxFuture;
use http_body::{Body as _, Frame, SizeHint};
use http_body_util::BodyExt as _;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::Semaphore;

/// What has come of a body.
#[derive(Debug, Default)]
pub(crate) struct Arrived {
    pub(crate) bytes: AtomicU64,
    /// When the last of them came, in milliseconds of the monotonic clock; zero: that is not known.
    pub(crate) at_ms: AtomicU64,
}

/// A body that is aborted when its client is too slow. A [`http_body::Body`] whose only errors are [`BodyError`]s.
///
/// Dropping it before its end reads a bounded rest and throws it away, so that a client that is still sending sees the answer
/// instead of a reset connection; unless the client waits for `100 Continue`, which a drop never causes.
pub(crate) struct IncomingBody {
    inner: Body,
    clock: Arc<dyn Clock>,
    pace: MinimumRate,
    /// Since when the client is waited for.
    waiting: Option<Duration>,
    timer: Option<BoxFuture<'static, ()>>,
    counted: Arc<Arrived>,
    drain: Arc<Drain>,
    /// Nothing more is to be read, or may be.
    over: bool,
    /// How many bytes of an unneeded rest are discarded, and for how many milliseconds.
    drain_max: (u64, u64),
    /// Where it may get a place for long pauses, until it has tried; and then that place.
    pauses: Option<(Arc<Shares>, Sharer)>,
    pause_place: Option<Box<SharePermit>>,
}

impl IncomingBody {
    /// Takes over the body of a request. `expects_continue`: its client sends it only when it is asked to. `counted` is told how
    /// many bytes came.
    pub(crate) fn new(inner: Body, expects_continue: bool, counted: Arc<Arrived>, drain: Arc<Drain>) -> IncomingBody {
        let clock = Arc::clone(&drain.clock);
        let over = expects_continue || inner.is_end_stream();
        let (pace, drain_max) = (MinimumRate::default(), (DRAIN_MAX_BYTES, DRAIN_MS));
        IncomingBody {
            inner,
            clock,
            pace,
            waiting: None,
            timer: None,
            counted,
            drain,
            over,
            drain_max,
            pauses: None,
            pause_place: None,
        }
    }

    /// Its client may be one that sends all of it before it reads a challenge, and sends its key only then.
    pub(crate) fn expect_challenge(&mut self) {
        self.drain_max = (CHALLENGE_DRAIN_MAX_BYTES, CHALLENGE_DRAIN_MS);
    }

    /// Its client has proved a key, and may pause for minutes if one of the `places` is free when it first needs that.
    pub(crate) fn allow_pauses(&mut self, places: Arc<Shares>, key: Sharer) {
        self.pauses = Some((places, key));
    }

    /// The next piece, not empty; `None` at the end. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, BodyError> {
        loop {
            match self.frame().await {
                None => return Ok(None),
                Some(frame) => match frame?.into_data() {
                    Ok(data) if !data.is_empty() => return Ok(Some(data)),
                    // HTTP trailers mean nothing here.
                    Ok(_) | Err(_) => {}
                },
            }
        }
    }

    fn arrived(&mut self, bytes: u64) {
        let waited = self.waiting.take().map_or(Duration::ZERO, |since| self.clock.monotonic().saturating_sub(since));
        self.pace.arrived(bytes, waited);
        self.counted.bytes.fetch_add(bytes, Ordering::Relaxed);
        if self.over {
            self.counted.at_ms.store(self.clock.monotonic().as_millis() as u64, Ordering::Relaxed);
        }
    }

    /// Whether the client has been waited for too long; else the task is woken when it will have been.
    fn is_too_slow(&mut self, context: &mut Context<'_>) -> bool {
        let since = *self.waiting.get_or_insert_with(|| self.clock.monotonic());
        let deadline = self.pace.deadline(since);
        loop {
            let timer = match &mut self.timer {
                Some(timer) => timer,
                None => {
                    let now = self.clock.monotonic();
                    if now >= deadline {
                        self.pause_place =
                            self.pauses.take().and_then(|(places, key)| places.try_acquire(key).map(Box::new));
                        if self.pause_place.is_none() {
                            return true;
                        }
                        self.pace = MinimumRate::with_pauses();
                        return self.is_too_slow(context);
                    }
                    self.timer.insert(self.clock.sleep(deadline - now))
                }
            };
            // A timer that was set in an earlier pause rings too soon; then it is set again.
            match timer.as_mut().poll(context) {
                Poll::Pending => return false,
                Poll::Ready(()) => self.timer = None,
            }
        }
    }
}

impl http_body::Body for IncomingBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let this = &mut *self;
        match Pin::new(&mut this.inner).poll_frame(context) {
            Poll::Ready(Some(Ok(frame))) => {
                this.over = this.inner.is_end_stream();
                this.arrived(frame.data_ref().map_or(0, Bytes::len) as u64);
                Poll::Ready(Some(Ok(frame)))
            }
            Poll::Ready(Some(Err(error))) => {
                this.over = true;
                tracing::debug!(%error, "a request body was interrupted");
                Poll::Ready(Some(Err(BodyError::BrokenOff)))
            }
            Poll::Ready(None) => {
                this.over = true;
                Poll::Ready(None)
            }
            Poll::Pending => {
                // The first poll asks the client for the body; from here on it is on its way.
                this.over = false;
                if this.is_too_slow(context) {
                    this.over = true;
                    return Poll::Ready(Some(Err(BodyError::TooSlow)));
                }
                Poll::Pending
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

impl Drop for IncomingBody {
    fn drop(&mut self) {
        if !self.over {
            self.drain.take(std::mem::take(&mut self.inner), self.drain_max);
        }
    }
}

/// Discards the rest of unneeded bodies, a bounded number at a time.
pub(crate) struct Drain {
    clock: Arc<dyn Clock>,
    permits: Arc<Semaphore>,
}

impl Drain {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Drain {
        Drain { clock, permits: Arc::new(Semaphore::new(DRAINS_MAX)) }
    }

    fn take(&self, mut body: Body, (max_bytes, max_ms): (u64, u64)) {
        let Ok(permit) = Arc::clone(&self.permits).try_acquire_owned() else { return };
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return };
        let patience = self.clock.sleep(Duration::from_millis(max_ms));
        runtime.spawn(async move {
            let rest = async {
                let mut bytes = 0;
                while let Some(Ok(frame)) = body.frame().await {
                    bytes += frame.data_ref().map_or(0, Bytes::len) as u64;
                    if bytes >= max_bytes {
                        break;
                    }
                }
            };
            tokio::select! {
                biased;
                () = rest => {}
                () = patience => {}
            }
            drop(permit);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::{BODY_PACE_MS, BODY_STALL_MS};
    use futures::channel::mpsc;
    use futures::poll;
    use std::task::Poll::Ready;

    const STALL: Duration = Duration::from_millis(BODY_STALL_MS);
    const SECOND: Duration = Duration::from_secs(1);

    /// A clock that only advances manually.
    struct StoppedClock(tokio::sync::watch::Sender<Duration>);

    impl Clock for StoppedClock {
        fn wall_ms(&self) -> u64 {
            0
        }

        fn monotonic(&self) -> Duration {
            *self.0.borrow()
        }

        fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
            let until = self.monotonic() + duration;
            let mut now = self.0.subscribe();
            Box::pin(async move {
                let _ = now.wait_for(|now| *now >= until).await;
            })
        }
    }

    struct Client {
        body: IncomingBody,
        send: mpsc::UnboundedSender<Result<Bytes, std::io::Error>>,
        clock: Arc<StoppedClock>,
    }

    fn client(expects_continue: bool) -> Client {
        let clock = Arc::new(StoppedClock(tokio::sync::watch::Sender::new(Duration::ZERO)));
        let (send, receive) = mpsc::unbounded();
        let drain = Arc::new(Drain::new(Arc::clone(&clock) as Arc<dyn Clock>));
        let body = IncomingBody::new(Body::from_stream(receive), expects_continue, Arc::default(), drain);
        Client { body, send, clock }
    }

    impl Client {
        /// Sends `bytes` after `pause`; what a reader that waited all the time got.
        async fn after(&mut self, pause: Duration, bytes: usize) -> Poll<Result<Option<Bytes>, BodyError>> {
            let next = self.body.next();
            let mut next = std::pin::pin!(next);
            if let Ready(early) = poll!(&mut next) {
                return Ready(early);
            }
            self.clock.0.send_modify(|now| *now += pause);
            if let Ready(slow) = poll!(&mut next) {
                return Ready(slow);
            }
            if bytes > 0 {
                self.send.unbounded_send(Ok(Bytes::from(vec![0; bytes]))).unwrap();
            }
            poll!(&mut next)
        }
    }

    #[tokio::test]
    async fn each_byte_buys_time_until_patience_is_at_its_end() {
        let mut client = client(false);
        assert!(matches!(client.after(STALL - SECOND, 1).await, Ready(Ok(Some(_)))));
        assert!(matches!(client.after(STALL - SECOND, 1).await, Ready(Ok(Some(_)))));
        // Of the patience for so few bytes, two seconds are left.
        assert_eq!(BODY_PACE_MS, 2 * BODY_STALL_MS);
        assert!(matches!(client.after(2 * SECOND, 1).await, Ready(Err(BodyError::TooSlow))));
    }

    #[tokio::test]
    async fn a_pause_that_is_too_long_ends_the_body_without_anything_arriving() {
        let mut client = client(false);
        assert!(client.after(STALL - SECOND, 0).await.is_pending());
        assert!(matches!(client.after(SECOND, 0).await, Ready(Err(BodyError::TooSlow))));
    }

    #[tokio::test]
    async fn time_in_which_nobody_asks_for_bytes_does_not_count() {
        let mut client = client(false);
        assert!(matches!(client.after(SECOND, 10).await, Ready(Ok(Some(_)))));
        client.clock.0.send_modify(|now| *now += 10 * STALL);
        assert!(matches!(client.after(SECOND, 10).await, Ready(Ok(Some(_)))));
    }

    #[tokio::test]
    async fn what_nobody_wants_is_read_unless_it_must_be_asked_for() {
        for expects_continue in [false, true] {
            let Client { body, send, clock: _clock } = client(expects_continue);
            drop(body);
            for _ in 0..100 {
                tokio::task::yield_now().await;
            }
            let still_read = send.unbounded_send(Ok(Bytes::from_static(b"rest"))).is_ok();
            assert_eq!(still_read, !expects_continue);
        }
    }
}
