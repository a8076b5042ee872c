//! The journals on the disks of a machine, as a restore applies them after the automatic backup and its log.

use cairn_common::auth::ClusterKey;
use cairn_common::ids::Stamp;
use cairn_common::seam::{Disk as _, RealDisk};
use cairn_master::{JournalRecord, Replay, journal_files, journal_records};
use std::path::PathBuf;

/// The files of all copies. One is in memory at a time.
pub(super) struct Journals {
    files: Vec<PathBuf>,
    keys: Vec<ClusterKey>,
}

impl Journals {
    /// Those on the disks in these directories.
    pub(super) fn on(disks: &[PathBuf], keys: &[ClusterKey]) -> Journals {
        let list = |disk: &PathBuf| {
            let unreadable = |error: &_| eprintln!("cairn: the journal on {} cannot be read: {error}", disk.display());
            journal_files(&RealDisk, disk).inspect_err(unreadable).unwrap_or_default()
        };
        Journals { files: disks.iter().flat_map(list).collect(), keys: keys.to_vec() }
    }

    /// Whether any disk has a copy, be it without a record.
    pub(super) fn exist(&self) -> bool {
        !self.files.is_empty()
    }

    fn records(&self) -> impl Iterator<Item = JournalRecord> {
        // What a file that cannot be read has, another copy has too; if not, the plan says that a newer log is left.
        let files = self.files.iter().filter_map(|file| RealDisk.read(file).ok());
        files.flat_map(|file| Vec::from_iter(journal_records(&file, &self.keys)))
    }

    /// The newest stamp in any of them; `None`: there is no record.
    pub(super) fn end(&self) -> Option<Stamp> {
        self.records().map(|record| record.span.until).max()
    }

    /// Applies every record that continues `state`. Where one copy is damaged, another fills the gap.
    pub(super) fn replay(&self, state: &mut Replay<'_>) -> anyhow::Result<()> {
        loop {
            let before = state.header.stamp;
            for record in self.records() {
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
