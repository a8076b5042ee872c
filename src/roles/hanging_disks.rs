//! Names the disks that hang. A start or a restore waits for each of its disks, and would do so without a word.

use cairn_common::seam::{Disk as _, OpenMode, RealDisk, spawn_thread};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Disks are looked at after so long, and have as long again to answer.
const PATIENCE: Duration = Duration::from_secs(5);

/// Looks at these directories once, in the background, and hands `say` a sentence for each that does not answer.
pub(super) fn watch(folders: Vec<PathBuf>, say: fn(String)) {
    spawn_thread("disk-watch", move || {
        std::thread::sleep(PATIENCE);
        let probes =
            folders.into_iter().map(|folder| (folder.clone(), spawn_thread("disk-probe", move || probe(&folder))));
        let probes = Vec::from_iter(probes);
        std::thread::sleep(PATIENCE);
        for (folder, _) in probes.iter().filter(|(_, probe)| !probe.is_finished()) {
            say(format!(
                "{} does not answer: see the kernel's log (`dmesg`). If its file system is frozen, thaw it with `fsfreeze --unfreeze`. Otherwise \
                 restart the machine without that disk: a process that waits for it cannot be ended",
                folder.display()
            ));
        }
    });
}

/// For [`watch`] in a server.
pub(super) fn log(warning: String) {
    tracing::warn!("{warning}");
}

/// Waits like any write, and like any read from the device, and changes nothing. A disk that fails has answered.
fn probe(folder: &Path) -> io::Result<()> {
    let directory = File::open(folder)?;
    let _read_only = directory.set_modified(directory.metadata()?.modified()?);
    RealDisk.open(&folder.join("volume.identity"), OpenMode::Read)?.read_from_disk(1, 0).map(drop)
}
