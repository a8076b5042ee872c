//! Up to which record of a change the sink has the log, kept in the data directory.
//!
//! It is stored only after the sink has taken the records, so a crash repeats some and skips none. In any doubt the log begins again with the
//! oldest record.

use cairn_common::seam::{Disk as _, Pool, RealDisk};
use serde::{Deserialize, Serialize};
use std::io;
use std::path::PathBuf;

/// Its name in the data directory.
pub(super) const FILE: &str = "audit-log.cursor";

/// What a sequence number counts for. Another sink has none of the records.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stream {
    pub(super) cluster: String,
    pub(super) sink: String,
}

/// The last record that a sink has; all 0: none. A restore gives numbers out again, but no stamp.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Position {
    pub(super) sequence: u64,
    pub(super) stamp: u64,
}

/// What the file holds.
#[derive(Serialize, Deserialize)]
struct Stored {
    #[serde(flatten)]
    stream: Stream,
    #[serde(flatten)]
    position: Position,
}

/// The file of one stream.
pub(super) struct Cursor {
    path: PathBuf,
    stream: Stream,
    disk: Pool,
}

impl Cursor {
    pub(super) fn new(path: PathBuf, stream: Stream) -> Cursor {
        Cursor { path, stream, disk: Pool::new(1) }
    }

    /// The last record that the sink is known to have.
    pub(super) async fn load(&self) -> Position {
        let path = self.path.clone();
        let read = move || -> io::Result<Stored> { Ok(serde_json::from_slice(&RealDisk.read(&path)?)?) };
        match self.disk.run(read).await {
            Ok(stored) if stored.stream == self.stream => stored.position,
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                tracing::warn!(%error, "{FILE} cannot be read: the audit log repeats the changes that the masters keep");
                Position::default()
            }
            _ => Position::default(),
        }
    }

    /// Notes that the sink has all records up to this one.
    pub(super) async fn store(&self, position: Position) {
        let (path, stored) = (self.path.clone(), Stored { stream: self.stream.clone(), position });
        let write = move || -> io::Result<()> { RealDisk.replace(&path, &serde_json::to_vec(&stored)?) };
        if let Err(error) = self.disk.run(write).await {
            tracing::warn!(%error, "{FILE} cannot be written: the audit log will repeat changes after a restart");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_cursor_counts_only_for_its_sink() {
        let folder = tempfile::tempdir().unwrap();
        let cursor = |sink: &str| {
            Cursor::new(folder.path().join(FILE), Stream { cluster: "c".to_owned(), sink: sink.to_owned() })
        };
        let (none, some) = (Position::default(), Position { sequence: 7, stamp: u64::MAX - 1 });
        assert_eq!(cursor("a").load().await, none);
        cursor("a").store(some).await;
        assert_eq!([cursor("a").load().await, cursor("b").load().await], [some, none]);
        std::fs::write(folder.path().join(FILE), "{").unwrap();
        assert_eq!(cursor("a").load().await, none);
    }
}
