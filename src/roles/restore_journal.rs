//! The journals on the disks of a machine, as a restore applies them after the automatic backup and its log.

use cairn_chunkserver::store::volume::VolumeIdentity;
use cairn_common::auth::ClusterKey;
use cairn_common::ids::Stamp;
use cairn_common::seam::{Disk as _, RealDisk};
use cairn_master::{JournalFile, Replay, journal_files};
use std::path::{Path, PathBuf};

/// A copy that ends earlier than another by more had dropped out. By less, it only lacks what was not acknowledged yet.
const LAG_MAX_MS: u64 = 3_000;

/// The files of all copies. One is in memory at a time.
pub(super) struct Journals {
    /// Those that have a record.
    files: Vec<PathBuf>,
    keys: Vec<ClusterKey>,
    /// The newest stamp in any of them; `None`: there is no record.
    pub(super) end: Option<Stamp>,
    /// Sentences that say why the journal may have gone on after that.
    pub(super) doubts: Vec<String>,
}

impl Journals {
    /// Reads those on the disks in these directories.
    pub(super) fn on(disks: &[(PathBuf, VolumeIdentity)], keys: &[ClusterKey]) -> Journals {
        let mut journals = Journals { files: Vec::new(), keys: keys.to_vec(), end: None, doubts: Vec::new() };
        let mut copies = Vec::new();
        for (disk, identity) in disks {
            let (end, doubt) = journals.add_copy(disk);
            journals.doubts.extend(doubt.map(|doubt| format!("The journal on {} {doubt}.", disk.display())));
            copies.extend(end.map(|end| (disk, identity.volume, end)));
        }
        journals.end = copies.iter().map(|(.., end)| *end).max();
        copies.retain(|(.., end)| journals.end.is_some_and(|last| last.ms() <= end.ms() + LAG_MAX_MS));
        // One disk can be named twice, or be there beside its image.
        copies.dedup_by_key(|(_, volume, _)| *volume);
        if let [(only, ..)] = copies[..] {
            // It may be that of a disk that dropped out earlier.
            journals
                .doubts
                .push(format!("Only {} has the end of the journal: another copy may have had more.", only.display()));
        }
        journals
    }

    /// Returns the copy's last stamp, and what is wrong with its end. A gap before that needs no word here: another copy fills it, or the plan names a newer log.
    fn add_copy(&mut self, disk: &Path) -> (Option<Stamp>, Option<String>) {
        let unreadable = |error| format!("cannot be read to its end: {error}");
        let paths = match journal_files(&RealDisk, disk) {
            Ok(paths) => paths,
            Err(error) => return (None, Some(unreadable(error))),
        };
        let (mut end, mut doubt) = (None, None);
        for path in paths {
            let file = match RealDisk.read(&path) {
                Ok(bytes) => JournalFile::open(&bytes, &self.keys),
                Err(error) => {
                    doubt = Some(unreadable(error));
                    continue;
                }
            };
            if let Some(last) = file.records.last() {
                (end, doubt) = (end.max(Some(last.span.until)), None);
                self.files.push(path);
            }
            if file.unread_bytes > 0 {
                doubt.get_or_insert(format!(
                    "ends with {} bytes that are no record. After a crash or a power cut that is a write that was not acknowledged; otherwise it \
                     is damage",
                    file.unread_bytes
                ));
            }
        }
        (end, doubt)
    }

    /// Applies every record that continues `state`. Where one copy is damaged, another fills the gap.
    pub(super) fn replay(&self, state: &mut Replay<'_>) -> anyhow::Result<()> {
        loop {
            let before = state.header.stamp;
            // If one fails now that was read before, the state ends before `end`, which the plan tells.
            let files = self.files.iter().filter_map(|file| RealDisk.read(file).ok());
            for record in files.flat_map(|file| JournalFile::open(&file, &self.keys).records) {
                if record.span.continues(state.header.stamp) {
                    state.apply(record.span, &record.segment)?;
                }
            }
            if state.header.stamp == before {
                return Ok(());
            }
        }
    }
}
