//! What takes the lines of the audit log.

mod bucket;
mod file;
mod journal;

pub(super) use bucket::BucketSink;
pub(super) use file::FileSink;
pub(super) use journal::JournalSink;

use async_trait::async_trait;
use bytes::Bytes;
use std::time::Duration;

/// How much is collected for one write.
#[derive(Clone, Copy)]
pub(super) struct Batching {
    /// How long a line waits for others.
    pub(super) delay: Duration,
    /// The room for requests, and as much again for changes: neither displaces the other.
    pub(super) bytes: usize,
}

impl Batching {
    /// For a sink on this machine.
    const LOCAL: Batching = Batching { delay: Duration::from_millis(250), bytes: 512 << 10 };
}

/// A place for lines.
#[async_trait]
pub(super) trait Sink: Send + Sync {
    fn batching(&self) -> Batching;

    /// Returns when whole lines are as durable as this sink makes them. A call that fails or is dropped is followed by one with the same lines.
    async fn write(&mut self, lines: Bytes) -> anyhow::Result<()>;
}
