//! The audit log in a file, which becomes `NAME.1`, `NAME.2` and so on when it is full.
//!
//! The file is opened for each batch, so nothing is remembered that a crash, a full disk or an operator's `mv` could make wrong.

use super::{Batching, Sink};
use crate::roles::audit_log::settings::Rotation;
use anyhow::Context as _;
use async_trait::async_trait;
use bytes::Bytes;
use cairn_common::seam::{Disk, DiskFile, OpenMode, Pool, RealDisk};
use std::io;
use std::path::{Path, PathBuf};

/// What is read at a time in search of the last line's end.
const TAIL_BYTES: u64 = 4096;

/// Appends to a file.
pub(crate) struct FileSink {
    files: LogFiles,
    writing: Pool,
}

impl FileSink {
    pub(crate) fn new(path: PathBuf, rotation: Rotation) -> FileSink {
        FileSink { files: LogFiles { path, rotation }, writing: Pool::new(1) }
    }
}

#[async_trait]
impl Sink for FileSink {
    fn batching(&self) -> Batching {
        // A batch is never split, so it must fit into a file.
        let bytes = (self.files.rotation.file_bytes / 4).min(Batching::LOCAL.bytes as u64) as usize;
        Batching { bytes, ..Batching::LOCAL }
    }

    async fn write(&mut self, lines: Bytes) -> anyhow::Result<()> {
        let files = self.files.clone();
        let appended = self.writing.run(move || files.append(&RealDisk, &lines)).await;
        appended.with_context(|| format!("cannot append to {}", self.files.path.display()))
    }
}

#[derive(Clone)]
struct LogFiles {
    path: PathBuf,
    rotation: Rotation,
}

impl LogFiles {
    /// Appends all of the lines durably, or none.
    fn append(&self, disk: &dyn Disk, lines: &[u8]) -> io::Result<()> {
        let (mut file, mut end) = self.open(disk)?;
        if end > 0 && end + lines.len() as u64 > self.rotation.file_bytes {
            self.rotate(disk)?;
            (file, end) = self.open(disk)?;
        }
        if end == 0 {
            let folder = self.path.parent().filter(|folder| !folder.as_os_str().is_empty());
            disk.sync_dir(folder.unwrap_or(Path::new(".")))?;
        }
        let written = file.write_all_at(lines, end).and_then(|()| file.sync_data());
        written.or_else(|error| file.set_len(end).and(Err(error)))
    }

    /// The current file without a torn last line, and its length. The cursor has not passed such a line, so a change in it is written again.
    fn open(&self, disk: &dyn Disk) -> io::Result<(Box<dyn DiskFile>, u64)> {
        let mode = if disk.exists(&self.path)? { OpenMode::Write } else { OpenMode::CreateNew };
        let file = disk.open(&self.path, mode)?;
        // Two masters that were given one path would write over each other's lines.
        file.lock()?;
        let length = file.len()?;
        let end = end_of_last_line(&*file, length)?;
        if end < length {
            file.set_len(end)?;
        }
        Ok((file, end))
    }

    /// Moves each file up by one, as far as the first free number: a rotation that was interrupted then drops no second file.
    fn rotate(&self, disk: &dyn Disk) -> io::Result<()> {
        let mut last = 1;
        while last < self.rotation.files - 1 && disk.exists(&self.numbered(last))? {
            last += 1;
        }
        (0..last).rev().try_for_each(|number| disk.rename(&self.numbered(number), &self.numbered(number + 1)))
    }

    /// 0 is the current file.
    fn numbered(&self, number: u16) -> PathBuf {
        if number == 0 { self.path.clone() } else { self.path.with_added_extension(number.to_string()) }
    }
}

fn end_of_last_line(file: &dyn DiskFile, mut end: u64) -> io::Result<u64> {
    while end > 0 {
        let start = end.saturating_sub(TAIL_BYTES);
        let mut tail = vec![0; (end - start) as usize];
        file.read_exact_at(&mut tail, start)?;
        if let Some(at) = tail.iter().rposition(|byte| *byte == b'\n') {
            return Ok(start + at as u64 + 1);
        }
        end = start;
    }
    Ok(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files_in(folder: &Path) -> LogFiles {
        LogFiles { path: folder.join("audit.log"), rotation: Rotation { file_bytes: 4, files: 3 } }
    }

    fn texts(files: &LogFiles) -> [String; 4] {
        [0, 1, 2, 3].map(|number| std::fs::read_to_string(files.numbered(number)).unwrap_or_default())
    }

    #[test]
    fn the_oldest_file_gives_way_unless_a_number_is_free() {
        let folder = tempfile::tempdir().unwrap();
        let files = files_in(folder.path());
        for number in 1..=7 {
            files.append(&RealDisk, format!("{number}\n").as_bytes()).unwrap();
        }
        assert_eq!(texts(&files), ["7\n", "5\n6\n", "3\n4\n", ""]);
        std::fs::remove_file(folder.path().join("audit.log.1")).unwrap();
        files.append(&RealDisk, b"8\n9\n").unwrap();
        assert_eq!(texts(&files), ["8\n9\n", "7\n", "3\n4\n", ""]);
    }

    #[test]
    fn a_torn_line_is_cut_off_however_long_it_is() {
        let folder = tempfile::tempdir().unwrap();
        let files = files_in(folder.path());
        for (whole, torn) in [("", "{\"ti".to_owned()), ("1\n", "{".to_owned()), ("1\n", "\0".repeat(10_000))] {
            std::fs::write(&files.path, format!("{whole}{torn}")).unwrap();
            files.append(&RealDisk, b"2\n").unwrap();
            assert_eq!(texts(&files)[0], format!("{whole}2\n"));
        }
    }
}
