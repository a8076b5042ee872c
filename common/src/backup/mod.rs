//! A backup of the masters' state as a file: what is in it, and how it is checked.
//!
//! | bytes | what |
//! |---|---|
//! | 8 | `CAIRNBK1` |
//! | 4, then so many | length and [`BackupHeader`] |
//! | 4, then so many, again and again | length and a page of rows |
//! | 4 | zero: no more pages |
//! | 32 | BLAKE3 over everything before |
//!
//! Numbers are big endian. The masters define the page format. Nothing of a file is used before its hash is verified from
//! the first byte to the last: half a namespace that looks whole would be worse than none. The file holds the cluster's key:
//! its holder can impersonate the cluster.

pub mod pieces;
#[cfg(target_os = "linux")]
mod reader;
pub mod segments;

#[cfg(target_os = "linux")]
pub use reader::BackupReader;

use crate::auth::{ClusterKey, Secret};
use crate::ids::{ClusterId, Generation, Stamp};
pub use crate::old_names::backup::*;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// First bytes of a backup of this format.
const MAGIC: &[u8; 8] = b"CAIRNBK1";

/// What a backup is of.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupHeader {
    /// Which cluster.
    pub cluster: ClusterId,
    /// The generation that it was in.
    pub generation: Generation,
    /// The generation that the keys of its nodes are derived for.
    pub key_generation: Generation,
    /// The stamp of the newest command in it.
    pub stamp: Stamp,
    /// When it was begun, in milliseconds since 1970, by the master's clock.
    pub made_ms: u64,
    cluster_key: [u8; 32],
}

impl BackupHeader {
    /// The header of a backup that is begun now.
    pub fn new(
        cluster: ClusterId,
        (generation, key_generation): (Generation, Generation),
        stamp: Stamp,
        made_ms: u64,
        cluster_key: [u8; 32],
    ) -> BackupHeader {
        BackupHeader { cluster, generation, key_generation, stamp, made_ms, cluster_key }
    }

    /// The root of the cluster's secrets.
    pub fn cluster_key(&self) -> ClusterKey {
        ClusterKey::new(Secret::new(self.cluster_key))
    }
}

/// Why a file is no backup that can be restored.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// It cannot be read.
    #[error("it cannot be read: {0}")]
    Io(#[from] std::io::Error),
    /// It is something else.
    #[error("it is no backup of the masters' state, or one of another release")]
    NotABackup,
    /// Cut, or altered.
    #[error("it is damaged: its hash is not that of its bytes. Take another copy of it, or an earlier backup")]
    Damaged,
}

/// Makes the bytes of a backup, piece by piece.
pub struct BackupWriter(blake3::Hasher);

impl BackupWriter {
    /// The first piece, from an encoded [`BackupHeader`].
    pub fn begin(header: &[u8]) -> (BackupWriter, Bytes) {
        let mut writer = BackupWriter(blake3::Hasher::new());
        writer.0.update(MAGIC);
        let piece = writer.piece(header);
        (writer, [MAGIC, &piece[..]].concat().into())
    }

    /// The piece of a page.
    ///
    /// # Panics
    /// If it is empty.
    pub fn page(&mut self, page: &[u8]) -> Bytes {
        assert!(!page.is_empty(), "a page of nothing would look like the end");
        self.piece(page)
    }

    /// The last piece.
    pub fn end(mut self) -> Bytes {
        let end = self.piece(&[]);
        [&end[..], self.0.finalize().as_bytes()].concat().into()
    }

    fn piece(&mut self, bytes: &[u8]) -> Bytes {
        let length = u32::try_from(bytes.len()).expect("pages fit into frames");
        let piece = [&length.to_be_bytes(), bytes].concat();
        self.0.update(&piece);
        piece.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::seam::{Disk as _, OpenMode, RealDisk};
    use crate::wire;
    use std::path::Path;

    fn header() -> BackupHeader {
        BackupHeader::new(ClusterId([7; 16]), (Generation(2), Generation(1)), Stamp(9), 11, [3; 32])
    }

    fn whole() -> Vec<u8> {
        let (mut writer, mut bytes) = {
            let (writer, first) = BackupWriter::begin(&wire::encode(&header()));
            (writer, first.to_vec())
        };
        bytes.extend_from_slice(&writer.page(b"one"));
        bytes.extend_from_slice(&writer.page(&[5; 3000]));
        bytes.extend_from_slice(&writer.end());
        bytes
    }

    fn open(folder: &Path, bytes: &[u8]) -> Result<BackupReader, BackupError> {
        let path = folder.join("backup");
        RealDisk.replace(&path, bytes).unwrap();
        BackupReader::open(RealDisk.open(&path, OpenMode::Read).unwrap())
    }

    #[test]
    fn a_backup_reads_as_it_was_written() {
        let folder = tempfile::tempdir().unwrap();
        let backup = open(folder.path(), &whole()).unwrap();
        assert!(backup.header == header());
        let mut pages = Vec::new();
        let read = backup.pages(|page| {
            pages.push(page.to_vec());
            Ok::<(), BackupError>(())
        });
        read.unwrap();
        assert_eq!(pages, [b"one".to_vec(), vec![5; 3000]]);
    }

    #[test]
    fn a_backup_that_was_cut_or_altered_anywhere_is_refused_before_anything_is_used() {
        let (folder, whole) = (tempfile::tempdir().unwrap(), whole());
        for at in (0..whole.len()).step_by(7) {
            let mut altered = whole.clone();
            altered[at] ^= 1;
            assert!(open(folder.path(), &altered).is_err(), "byte {at} was altered");
            assert!(open(folder.path(), &whole[..at]).is_err(), "it ends at {at}");
        }
    }
}
