//! The two halves of a connection after its handshake: frames out, frames in.

use super::handshake::AuthenticatedStream;
use crate::limits::FRAME_MAX_BYTES;
use crate::seam::BoxedIo;
use crate::wire::frame::{Frame, FrameError, Kind};
use bytes::BytesMut;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::sync::mpsc;

/// Frames that wait to be written to one connection.
const QUEUED_FRAMES_MAX: usize = 256;
/// Bytes gathered into one write.
const WRITE_BATCH_BYTES: usize = 256 << 10;

pub(super) fn split(connection: AuthenticatedStream) -> (Reader, Writer, mpsc::Sender<Frame>) {
    let (read, write) = tokio::io::split(connection.io);
    let (sender, queue) = mpsc::channel(QUEUED_FRAMES_MAX);
    let pulse = PeerActivity::default();
    let reader = Reader { read, buffered: connection.buffered, frame_max: FRAME_MAX_BYTES, pulse: pulse.clone() };
    (reader, Writer { write, queue, pulse }, sender)
}

/// Grows with every sign that the other side lives: bytes that came, or that it has taken. The first write of a batch is no sign,
/// for the kernel takes that much for a process that is stopped.
#[derive(Clone, Default)]
pub(super) struct PeerActivity(Arc<AtomicU64>);

impl PeerActivity {
    pub(super) fn now(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    fn beat(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

pub(super) struct Writer {
    write: WriteHalf<BoxedIo>,
    queue: mpsc::Receiver<Frame>,
    pulse: PeerActivity,
}

impl Writer {
    /// Writes frames as they come, all that wait in one write, until every sender is gone.
    pub(super) async fn run(mut self) -> io::Result<()> {
        let mut out = BytesMut::new();
        while let Some(frame) = self.queue.recv().await {
            // The runtime runs this task right after the one that woke it. Others that are ready are about to queue their frames, and a
            // write costs more than most calls. Raft gathers its messages itself, and every command waits for them.
            if frame.kind != Kind::OneWay {
                tokio::task::yield_now().await;
            }
            frame.encode(&mut out);
            while out.len() < WRITE_BATCH_BYTES {
                match self.queue.try_recv() {
                    Ok(frame) => frame.encode(&mut out),
                    Err(_) => break,
                }
            }
            let mut is_first = true;
            while !out.is_empty() {
                if self.write.write_buf(&mut out).await? == 0 {
                    return Err(io::ErrorKind::WriteZero.into());
                }
                if !is_first {
                    self.pulse.beat();
                }
                is_first = false;
            }
            self.write.flush().await?;
        }
        self.write.shutdown().await
    }
}

pub(super) struct Reader {
    read: ReadHalf<BoxedIo>,
    buffered: BytesMut,
    frame_max: usize,
    pulse: PeerActivity,
}

impl Reader {
    /// Refuses frames with a longer body from now on.
    pub(super) fn set_frame_max(&mut self, bytes: usize) {
        self.frame_max = bytes;
    }

    /// Bytes that came of a frame that is not whole yet.
    pub(super) fn begun_bytes(&self) -> usize {
        self.buffered.len()
    }

    pub(super) fn pulse(&self) -> PeerActivity {
        self.pulse.clone()
    }

    /// The next frame; `None` at the end of the stream. Cancel-safe.
    pub(super) async fn next(&mut self) -> io::Result<Option<Frame>> {
        loop {
            if let Some(length) = Frame::announced(&self.buffered).filter(|length| *length > self.frame_max) {
                return Err(io::Error::new(io::ErrorKind::InvalidData, FrameError::TooLong(length)));
            }
            match Frame::decode(&mut self.buffered) {
                Ok(Some(frame)) => return Ok(Some(frame)),
                Ok(None) => {}
                Err(error) => return Err(io::Error::new(io::ErrorKind::InvalidData, error)),
            }
            if self.buffered.capacity() - self.buffered.len() < 4096 {
                self.buffered.reserve(64 << 10);
            }
            if self.read.read_buf(&mut self.buffered).await? == 0 {
                return Ok(None);
            }
            self.pulse.beat();
        }
    }
}
