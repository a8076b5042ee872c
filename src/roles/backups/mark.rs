//! How far the stored backups go, noted on the node's own disks.
//!
//! A single server has nobody to ask whether its data directory is a copy from an earlier time. If it went on from one, it would lose the later files
//! in silence, and its backups would mix two histories. So it leaves the index of its log on the disks, and does not start with a shorter log.

use cairn_common::auth::ClusterKey;
use cairn_common::ids::ClusterId;
use cairn_common::membership::Membership;
use cairn_common::seam::{Disk as _, Pool, RealDisk};
use cairn_master::journal_end;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

const FILE: &str = "backed-up";

/// What the file holds.
#[derive(Clone, Serialize, Deserialize)]
struct Mark {
    cluster: String,
    joined: u64,
    index: u64,
}

/// The marks of one master's log.
#[derive(Clone)]
pub(in crate::roles) struct BackupMarks {
    disks: Vec<PathBuf>,
    cluster: ClusterId,
    /// The revision of the membership that the node joined, or 0. A restore, and a master that begins anew, have another one, and another log.
    joined: u64,
    /// One for each disk, since any of them may hang.
    writing: Vec<Pool>,
}

impl BackupMarks {
    pub(in crate::roles) fn new(disks: &[PathBuf], cluster: ClusterId, joined: Option<&Membership>) -> BackupMarks {
        let joined = joined.map_or(0, |joined| joined.revision);
        BackupMarks { disks: disks.to_vec(), cluster, joined, writing: disks.iter().map(|_| Pool::new(1)).collect() }
    }

    /// The highest index that this log is known to have had, by the marks and the journals; 0: none. Blocks on the disks.
    pub(in crate::roles) fn read(&self, key: &ClusterKey) -> u64 {
        let read = |disk: &PathBuf| serde_json::from_slice::<Mark>(&RealDisk.read(&disk.join(FILE)).ok()?).ok();
        let is_own = |mark: &Mark| mark.cluster == self.cluster.to_string() && mark.joined == self.joined;
        let marked = self.disks.iter().filter_map(read).filter(is_own).map(|mark| mark.index);
        marked.chain(self.disks.iter().map(|disk| journal_end(&RealDisk, disk, self.joined, key))).max().unwrap_or(0)
    }

    /// Notes an index that the log has durably. A disk that fails is left out: its chunkserver reports it.
    pub(super) async fn write(&self, index: u64) {
        let mark = Mark { cluster: self.cluster.to_string(), joined: self.joined, index };
        let writes = self.disks.iter().zip(&self.writing).map(|(disk, pool)| {
            let (disk, mark) = (disk.clone(), mark.clone());
            pool.run(move || write_on(&disk, &mark))
        });
        futures::future::join_all(writes).await;
    }
}

fn write_on(disk: &Path, mark: &Mark) {
    // Nothing is written where a disk is not mounted.
    if !disk.join("volume.identity").exists() {
        return;
    }
    let bytes = serde_json::to_vec(mark).map_err(std::io::Error::from);
    if let Err(error) = bytes.and_then(|bytes| RealDisk.replace(&disk.join(FILE), &bytes)) {
        tracing::debug!(%error, disk = %disk.display(), "the newest backup is not noted on a disk");
    }
}
