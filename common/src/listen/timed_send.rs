//! Send timeout: how long a peer may read nothing of what is sent to it.
//!
//! The kernel times out a dead peer, but waits for a live one that reads nothing for as long as it answers. So a connection whose
//! writes have waited for too long fails. The kernel is set to buffer little unsent data: else a slow reader would look like one that has
//! stopped, because megabytes have to leave before more can be written.

use crate::limits::PAUSED_SEND_MS;
use socket2::SockRef;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Sleep;

/// Bytes that the kernel holds for a connection beyond what is on its way. Half of them have to leave in time.
const UNSENT_MAX_BYTES: u32 = 128 << 10;

/// In the extensions of a response: its reader may take nothing for [`PAUSED_SEND_MS`].
#[derive(Clone, Copy, Debug)]
pub struct ReaderMayPause;

/// Whether the response that a connection sends now has [`ReaderMayPause`].
pub(super) type PauseSwitch = Arc<AtomicBool>;

/// A stream whose writes fail with `TimedOut` once the other side has taken nothing for too long.
pub(super) struct TimedSend<S> {
    stream: S,
    limit: Duration,
    may_pause: PauseSwitch,
    /// Runs while a write waits.
    timer: Option<Pin<Box<Sleep>>>,
}

impl TimedSend<TcpStream> {
    /// Of a connection that was accepted.
    pub(super) fn of(stream: TcpStream, limit: Duration, may_pause: PauseSwitch) -> TimedSend<TcpStream> {
        let socket = SockRef::from(&stream);
        // The kernel's limit also counts while the peer's window is closed, so it is the longer one.
        let _ = socket.set_tcp_user_timeout(Some(Duration::from_millis(PAUSED_SEND_MS)));
        let _ = socket.set_tcp_notsent_lowat(UNSENT_MAX_BYTES);
        TimedSend { may_pause, ..TimedSend::new(stream, limit) }
    }
}

impl<S> TimedSend<S> {
    fn new(stream: S, limit: Duration) -> TimedSend<S> {
        TimedSend { stream, limit, may_pause: PauseSwitch::default(), timer: None }
    }

    /// Looks at what became of a write: one that waits has begun to wait with the first of its kind.
    fn watch<T>(&mut self, context: &mut Context<'_>, written: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if written.is_ready() {
            self.timer = None;
            return written;
        }
        let limit =
            if self.may_pause.load(Ordering::Relaxed) { Duration::from_millis(PAUSED_SEND_MS) } else { self.limit };
        let timer = self.timer.get_or_insert_with(|| Box::pin(tokio::time::sleep(limit)));
        timer.as_mut().poll(context).map(|()| Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for TimedSend<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for TimedSend<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.watch(context, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, bytes);
        self.watch(context, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    #[tokio::test]
    async fn a_peer_that_takes_nothing_is_given_up_and_a_slow_one_is_not() {
        let limit = Duration::from_millis(400);
        for (reads, is_served) in [(true, true), (false, false)] {
            let (ours, mut theirs) = tokio::io::duplex(10);
            let mut sending = TimedSend::new(ours, limit);
            let reading = tokio::spawn(async move {
                let mut piece = [0; 10];
                while reads && theirs.read_exact(&mut piece).await.is_ok() {
                    tokio::time::sleep(limit / 8).await;
                }
                // It stays open, whether or not it is read.
                tokio::time::sleep(limit * 100).await;
                drop(theirs);
            });
            let sent = sending.write_all(&[0; 100]).await;
            assert_eq!(sent.is_ok(), is_served, "{sent:?}");
            assert!(sent.is_ok() || sent.unwrap_err().kind() == io::ErrorKind::TimedOut);
            reading.abort();
        }
    }
}
