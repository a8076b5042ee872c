//! One copy of the journal: it follows the log on one disk, from where the stored backup ends, and drops what the backup has since.

use super::files::{self, JournalRecord};
use super::{Journal, JournalDisk};
use crate::server::{LogPosition, MasterServer};
use bytes::Bytes;
use cairn_common::backup::segments::{Segment, Span};
use cairn_common::seam::{Clock, Disk, DiskFile, OpenMode, Pool, seeded_bug};
use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// A file takes no more records from this length on.
const FILE_BYTES: u64 = 4 << 20;
/// Files of a copy at most. It grows only while the automatic backups fail.
const FILES_MAX: usize = 1024;
/// A disk that takes longer for a write hangs.
const WRITE_PATIENCE: Duration = Duration::from_secs(30);

/// The blocking work on one disk, one piece at a time: a disk that hangs keeps one thread.
#[derive(Clone)]
pub(super) struct DiskAccess {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) root: PathBuf,
    pub(super) pool: Pool,
    pub(super) clock: Arc<dyn Clock>,
}

impl DiskAccess {
    /// Runs `work` with the disk and its directory. If that takes longer than `patience`, it may still be done later.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        patience: Duration,
        work: impl FnOnce(&dyn Disk, &Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T, String> {
        let (disk, root) = (Arc::clone(&self.disk), self.root.clone());
        tokio::select! {
            biased;
            done = self.pool.run(move || work(&*disk, &root)) => done.map_err(|error| error.to_string()),
            () = self.clock.sleep(patience) => Err(format!("it takes more than {} s to answer", patience.as_secs())),
        }
    }
}

/// Nothing is written to the file system below a disk that is not mounted.
pub(super) fn check_mounted(disk: &dyn Disk, root: &Path) -> io::Result<()> {
    if disk.exists(&root.join("volume.identity"))? { Ok(()) } else { Err(io::Error::other("it is not mounted")) }
}

/// The files that this copy has written.
struct CopyFiles {
    joined: u64,
    /// The number of each and the last index in it, the oldest first.
    written: VecDeque<(u64, u64)>,
    /// The newest, and its length in bytes.
    open: Option<(Box<dyn DiskFile>, u64)>,
}

impl CopyFiles {
    /// Appends a record that ends with `index`, durably.
    fn append(&mut self, disk: &dyn Disk, root: &Path, record: &[u8], index: u64) -> io::Result<()> {
        check_mounted(disk, root)?;
        let (file, length) = match self.open.take().filter(|(_, length)| *length < FILE_BYTES) {
            Some(open) => open,
            None => (self.create(disk, root)?, 0),
        };
        file.write_all_at(record, length)?;
        file.sync_data()?;
        self.open = Some((file, length + record.len() as u64));
        self.written.back_mut().into_iter().for_each(|(_, last)| *last = index);
        Ok(())
    }

    fn create(&mut self, disk: &dyn Disk, root: &Path) -> io::Result<Box<dyn DiskFile>> {
        if self.written.len() >= FILES_MAX {
            return Err(io::Error::other("the journal has grown too large, as no automatic backup succeeds"));
        }
        disk.create_dir_all(&files::folder(root))?;
        let number = files::list(disk, root)?.last().map_or(1, |(last, _)| last + 1);
        let file = disk.open(&files::path(root, self.joined, number), OpenMode::CreateNew)?;
        disk.sync_dir(&files::folder(root))?;
        disk.sync_dir(root)?;
        self.written.push_back((number, 0));
        Ok(file)
    }

    /// Removes the files that end at `stored` or before, and those of earlier runs. The copy must have reached the end of those.
    fn trim(&mut self, disk: &dyn Disk, root: &Path, stored: u64) -> io::Result<()> {
        while self.can_trim(stored) {
            self.written.pop_front();
        }
        files::remove_before(disk, root, self.written.front().map_or(u64::MAX, |(number, _)| *number))
    }

    fn can_trim(&self, stored: u64) -> bool {
        self.written.len() > 1 && self.written.front().is_some_and(|(_, last)| *last <= stored)
    }
}

/// Keeps a copy on `disk` until it is dropped, or cannot go on. It counts from when it has all that was applied before it began.
pub(super) async fn run(
    server: Weak<MasterServer>,
    journal: Arc<Journal>,
    disk: JournalDisk,
    access: DiskAccess,
) -> Result<!, String> {
    let (mut wanted, mut from, mut is_first) = (journal.wanted.subscribe(), None::<LogPosition>, true);
    let mut copy = CopyFiles { joined: journal.joined, written: VecDeque::new(), open: None };
    let master = || server.upgrade().ok_or("the master has stopped");
    let stored = || master()?.backup_end().ok_or("there is no backup that it could continue");
    let mut goal = master()?.log_position().map_err(|error| error.to_string())?.index;
    loop {
        let mut position = from.into_iter().fold(stored()?, LogPosition::max);
        while position.index < goal {
            let (record, end) = next_record(&master()?, position).await?;
            if let Some(record) = record.filter(|_| !seeded_bug("journal-reports-unwritten")) {
                let append =
                    move |disk: &dyn Disk, root: &Path| copy.append(disk, root, &record, end.index).map(|()| copy);
                copy = access.run(WRITE_PATIENCE, append).await?;
            }
            position = end;
        }
        if copy.written.is_empty() {
            // A record, be it without entries, shows a restore that nothing was written after the backup.
            let record = sealed(&*master()?, position, position, Vec::new());
            let append =
                move |disk: &dyn Disk, root: &Path| copy.append(disk, root, &record, position.index).map(|()| copy);
            copy = access.run(WRITE_PATIENCE, append).await?;
        }
        from = Some(position);
        journal.state.send_modify(|state| _ = state.copies.insert(disk.volume, position.index));
        let stored = stored()?.index;
        if std::mem::take(&mut is_first) || copy.can_trim(stored) {
            copy = access.run(WRITE_PATIENCE, move |disk, root| copy.trim(disk, root, stored).map(|()| copy)).await?;
        }
        goal = *wanted.wait_for(|wanted| *wanted > position.index).await.map_err(|error| error.to_string())?;
    }
}

/// The applied entries after `from`, sealed, unless they have no command; and where they end.
async fn next_record(server: &Arc<MasterServer>, from: LogPosition) -> Result<(Option<Vec<u8>>, LogPosition), String> {
    let run = server.log_run(from).await.map_err(|error| error.to_string())?;
    if run.end == from {
        // The state is a moment ahead of what Raft knows of it.
        server.clock.sleep(Duration::from_millis(1)).await;
    }
    let record = (!run.entries.is_empty()).then(|| sealed(server, from, run.end, run.entries));
    Ok((record, run.end))
}

/// The key is taken after the entries: one that retires a key must not be sealed under it.
fn sealed(server: &MasterServer, from: LogPosition, to: LogPosition, entries: Vec<Bytes>) -> Vec<u8> {
    let (span, segment) = (Span { after: from.stamp, until: to.stamp }, Segment { made_ms: server.now_ms(), entries });
    JournalRecord { index: to.index, span, segment }.seal(&server.cluster_key(), server.random.as_ref())
}
