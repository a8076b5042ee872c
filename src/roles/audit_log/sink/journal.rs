//! The audit log in systemd's journal, by its native protocol: a datagram for each entry, with a line `FIELD=value` for each field.
//!
//! journald acknowledges nothing, so a line counts as written when the socket has taken it.

use super::{Batching, Sink};
use anyhow::Context as _;
use async_trait::async_trait;
use bytes::Bytes;
use std::path::PathBuf;
use tokio::net::UnixDatagram;

/// What precedes a line in its entry. JSON escapes line breaks, so the message needs no length in front.
const FIELDS: &[u8] = b"SYSLOG_IDENTIFIER=cairn-audit\nPRIORITY=6\nMESSAGE=";

/// Sends to journald.
pub(crate) struct JournalSink {
    socket: PathBuf,
    /// Bytes of the current batch that earlier attempts have sent.
    sent: usize,
}

impl JournalSink {
    pub(crate) fn new(socket: PathBuf) -> JournalSink {
        JournalSink { socket, sent: 0 }
    }

    async fn send(&mut self, lines: &[u8]) -> std::io::Result<()> {
        // Connected anew, as journald may have restarted. Only a connected socket is woken when a full queue has room again.
        let socket = UnixDatagram::unbound()?;
        socket.connect(&self.socket)?;
        for line in lines[self.sent..].split_inclusive(|byte| *byte == b'\n') {
            socket.send(&[FIELDS, line].concat()).await?;
            self.sent += line.len();
        }
        self.sent = 0;
        Ok(())
    }
}

#[async_trait]
impl Sink for JournalSink {
    fn batching(&self) -> Batching {
        Batching::LOCAL
    }

    async fn write(&mut self, lines: Bytes) -> anyhow::Result<()> {
        let sent = self.send(&lines).await;
        sent.with_context(|| format!("cannot send to {}", self.socket.display()))
    }
}
