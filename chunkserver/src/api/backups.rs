//! Answers a restore that looks for backups on this node's disks, from the start of the process: no master is left to admit it.

use crate::store::index::Indexes;
use crate::store::volume::StoredBackups;
use async_trait::async_trait;
use bytes::Bytes;
use cairn_common::ids::{BootCount, NodeId};
use cairn_common::limits::INVENTORY_PAGE_MAX;
use cairn_common::net::{FrameHandler, Peer};
use cairn_common::seam::{Disk, Pool};
use cairn_common::wire::backup_search::{BackupAnswer, BackupQuery};
use cairn_common::wire::chunk::{ChunkError, ChunkReply, ChunkRequest};
use cairn_common::wire::frame::Service;
use cairn_common::wire::master::Caller;
use cairn_common::wire::{Extensible, decode, encode};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

/// The backups on a node's disks.
pub struct BackupShelf {
    disk: Arc<dyn Disk>,
    indexes: Arc<dyn Indexes>,
    folders: Vec<PathBuf>,
    /// What the last search found.
    found: Mutex<Vec<StoredBackups>>,
}

impl BackupShelf {
    /// For the disks in `folders`. Nothing is read yet.
    pub fn new(disk: Arc<dyn Disk>, indexes: Arc<dyn Indexes>, folders: Vec<PathBuf>) -> BackupShelf {
        BackupShelf { disk, indexes, folders, found: Mutex::default() }
    }

    /// Answers from the disks that can be read. Blocks.
    pub fn answer(&self, query: BackupQuery) -> Result<BackupAnswer, ChunkError> {
        let mut found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        match query {
            BackupQuery::List { after } => {
                if after.is_none() {
                    *found = self.search()?;
                }
                let heads: BTreeMap<_, _> =
                    found.iter().flat_map(|stored| stored.heads(after).take(INVENTORY_PAGE_MAX)).collect();
                Ok(BackupAnswer::Listed(heads.into_iter().take(INVENTORY_PAGE_MAX).collect()))
            }
            BackupQuery::Read { address } => {
                let mut failure = ChunkError::Absent;
                for read in found.iter().filter_map(|stored| stored.read(&address)) {
                    match read {
                        Ok(piece) => return Ok(BackupAnswer::Piece(piece)),
                        Err(error) => failure = ChunkError::Volume(error.to_string()),
                    }
                }
                Err(failure)
            }
        }
    }

    /// An error if a disk fails and no other is found.
    fn search(&self) -> Result<Vec<StoredBackups>, ChunkError> {
        let (mut found, mut failure) = (Vec::new(), None);
        for folder in &self.folders {
            match StoredBackups::search(Arc::clone(&self.disk), &*self.indexes, folder) {
                Ok(stored) => found.extend(stored),
                Err(error) => {
                    tracing::warn!(%error, "a disk is not searched for backups");
                    failure = Some(ChunkError::Volume(error.to_string()));
                }
            }
        }
        failure.filter(|_| found.is_empty()).map_or(Ok(found), Err)
    }
}

/// Answers [`ChunkRequest::Backup`] to masters, and says which node this is. It takes no other call.
pub struct BackupFrames {
    node: NodeId,
    shelf: Arc<BackupShelf>,
    reading: Pool,
}

impl BackupFrames {
    /// Answers for `node`, reading on `reading`.
    pub fn new(node: NodeId, shelf: BackupShelf, reading: Pool) -> BackupFrames {
        BackupFrames { node, shelf: Arc::new(shelf), reading }
    }

    /// Whether a call is for it also while the chunkserver serves.
    pub fn takes(caller: &Caller, body: &[u8]) -> bool {
        *caller == Caller::Master && matches!(decode(body), Ok(ChunkRequest::Backup(_)))
    }
}

#[async_trait]
impl FrameHandler for BackupFrames {
    async fn request(&self, caller: &Caller, _: Option<Peer>, _: Service, body: Bytes) -> Option<Bytes> {
        let answer = match decode(&body).ok()? {
            // It is in no run yet.
            ChunkRequest::Whoami => Ok(ChunkReply::Node(self.node, BootCount(0))),
            ChunkRequest::Backup(Extensible(query)) if *caller == Caller::Master => {
                let shelf = Arc::clone(&self.shelf);
                self.reading.run(move || shelf.answer(query)).await.map(|answer| ChunkReply::Backup(Extensible(answer)))
            }
            ChunkRequest::Backup(_) => Err(ChunkError::Denied),
            _ => return None,
        };
        Some(encode(&answer).into())
    }

    async fn message(&self, _: &Caller, _: Service, _: Bytes) -> Option<()> {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::index::MemoryIndexes;
    use cairn_common::sim::SimDisk;

    #[tokio::test]
    async fn only_a_master_learns_of_backups() {
        let (disk, indexes) = (Arc::new(SimDisk::with_capacity(1, 1 << 20)), Arc::new(MemoryIndexes::default()));
        let frames = BackupFrames::new(NodeId(1), BackupShelf::new(disk, indexes, Vec::new()), Pool::new(1));
        let body = Bytes::from(encode(&ChunkRequest::Backup(Extensible(BackupQuery::List { after: None }))));
        for caller in [Caller::Master, Caller::Anonymous, Caller::Node(NodeId(2))] {
            let answer = frames.request(&caller, None, Service::Chunk, body.clone()).await.unwrap();
            let answer: Result<ChunkReply, ChunkError> = decode(&answer).unwrap();
            assert_eq!(answer.err(), (caller != Caller::Master).then_some(ChunkError::Denied));
        }
    }
}
