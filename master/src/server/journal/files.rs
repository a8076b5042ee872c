//! The journal's files on a disk: `journal/JOINED.NUMBER`, both in hexadecimal, each a run of records.
//!
//! | bytes | what |
//! |---|---|
//! | 4 | length of what follows the head |
//! | 8 | the index of the record's last entry |
//! | 8 | the stamp of the last command before it |
//! | 8 | the stamp of its last command |
//! | 12 | nonce |
//! | rest but 16 | encrypted: a [`Segment`] as a message |
//! | 16 | tag, over all the above |
//!
//! Numbers are big endian. Like a stored segment, a record continues every state whose stamp lies in its span.

use cairn_common::auth::{ClusterKey, Secret};
use cairn_common::backup::segments::{Segment, Span};
use cairn_common::ids::Stamp;
use cairn_common::seam::{Disk, Random};
use cairn_common::wire;
use std::io;
use std::path::{Path, PathBuf};

const FOLDER: &str = "journal";
/// Names the format in the derivation of each record's key.
const FORMAT: &[u8] = b"CAIRNJL1";
const HEAD_BYTES: usize = 28;
/// Nonce and tag.
const SEAL_BYTES: usize = 28;

/// Consecutive entries of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalRecord {
    /// Of its last entry.
    pub index: u64,
    /// Which commands it has.
    pub span: Span,
    /// The entries.
    pub segment: Segment,
}

fn secret(key: &ClusterKey, head: &[u8]) -> Secret {
    key.backup(&[FORMAT, head].concat())
}

impl JournalRecord {
    pub(super) fn seal(&self, key: &ClusterKey, random: &dyn Random) -> Vec<u8> {
        let message = wire::encode(&self.segment);
        let length = u32::try_from(message.len() + SEAL_BYTES).expect("runs of the log have a few MiB");
        let numbers = [self.index, self.span.after.0, self.span.until.0].map(u64::to_be_bytes);
        let head = [&length.to_be_bytes()[..], numbers.as_flattened()].concat();
        [&head[..], &secret(key, &head).seal(random, &head, &message)].concat()
    }

    fn open(keys: &[ClusterKey], head: &[u8; HEAD_BYTES], sealed: &[u8]) -> Option<JournalRecord> {
        let message = keys.iter().find_map(|key| secret(key, head).open(head, sealed).ok())?;
        let number = |at: usize| head[at..].first_chunk().copied().map(u64::from_be_bytes);
        let span = Span { after: Stamp(number(12)?), until: Stamp(number(20)?) };
        Some(JournalRecord { index: number(4)?, span, segment: wire::decode(&message).ok()? })
    }
}

/// What can be read of a file of the journal.
#[derive(Debug, Default)]
pub struct JournalFile {
    /// Those that open with one of the keys. A damaged length hides all that follow it.
    pub records: Vec<JournalRecord>,
    /// Bytes after the last of them: a write that was torn, or records that are lost.
    pub unread_bytes: usize,
}

impl JournalFile {
    /// Opens the records in the bytes of a file.
    pub fn open(mut bytes: &[u8], keys: &[ClusterKey]) -> JournalFile {
        let mut file = JournalFile { records: Vec::new(), unread_bytes: bytes.len() };
        while let Some((head, rest)) = bytes.split_first_chunk::<HEAD_BYTES>()
            && let length = u32::from_be_bytes([head[0], head[1], head[2], head[3]]) as usize
            && let Some((sealed, rest)) = rest.split_at_checked(length).filter(|_| length >= SEAL_BYTES)
        {
            bytes = rest;
            if let Some(record) = JournalRecord::open(keys, head, sealed) {
                file.records.push(record);
                file.unread_bytes = rest.len();
            }
        }
        file
    }
}

pub(super) fn folder(root: &Path) -> PathBuf {
    root.join(FOLDER)
}

pub(super) fn path(root: &Path, joined: u64, number: u64) -> PathBuf {
    folder(root).join(format!("{joined:016x}.{number:016x}"))
}

/// Number and `joined` of the files on a disk, the oldest first. Blocks on the disk.
pub(super) fn list(disk: &dyn Disk, root: &Path) -> io::Result<Vec<(u64, u64)>> {
    let names = match disk.list(&folder(root)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        names => names?,
    };
    let parse = |name: &String| {
        let (joined, number) = name.split_once('.')?;
        Some((u64::from_str_radix(number, 16).ok()?, u64::from_str_radix(joined, 16).ok()?))
    };
    let mut files = Vec::from_iter(names.iter().filter_map(parse));
    files.sort_unstable();
    Ok(files)
}

/// Removes the files with a number below `before`. Blocks on the disk.
pub(super) fn remove_before(disk: &dyn Disk, root: &Path, before: u64) -> io::Result<()> {
    let mut old = list(disk, root)?.into_iter().filter(|(number, _)| *number < before);
    old.try_for_each(|(number, joined)| disk.remove(&path(root, joined, number)))
}

/// The journal's files on the disk in the directory `root`, the oldest first. Blocks on the disk.
pub fn journal_files(disk: &dyn Disk, root: &Path) -> io::Result<Vec<PathBuf>> {
    Ok(list(disk, root)?.into_iter().map(|(number, joined)| path(root, joined, number)).collect())
}

/// The highest index in the journal on a disk; 0: it has none that can be read. `joined`: the revision of the membership that the master joined,
/// or 0; after a restore it has another, and another log. Blocks on the disk.
pub fn journal_end(disk: &dyn Disk, root: &Path, joined: u64, key: &ClusterKey) -> u64 {
    let own = list(disk, root).unwrap_or_default().into_iter().rev().filter(|(_, of)| *of == joined);
    let mut files = own.filter_map(|(number, _)| disk.read(&path(root, joined, number)).ok());
    files
        .find_map(|file| JournalFile::open(&file, std::slice::from_ref(key)).records.pop())
        .map_or(0, |record| record.index)
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use cairn_common::seam::OsRandom;

    fn key(byte: u8) -> ClusterKey {
        ClusterKey::new(Secret::new([byte; 32]))
    }

    fn record(index: u64) -> JournalRecord {
        let segment = Segment { made_ms: 7, entries: vec![Bytes::from_static(b"a secret name")] };
        JournalRecord { index, span: Span { after: Stamp(index), until: Stamp(index + 1) }, segment }
    }

    fn indexes(file: &[u8], keys: &[ClusterKey]) -> Vec<u64> {
        JournalFile::open(file, keys).records.iter().map(|record| record.index).collect()
    }

    #[test]
    fn a_record_has_its_pinned_head_and_shows_nothing_else() {
        let sealed = record(5).seal(&key(1), &OsRandom);
        assert_eq!(hex::encode(&sealed[..HEAD_BYTES]), "0000002d000000000000000500000000000000050000000000000006");
        assert!(!sealed.windows(6).any(|window| window == b"secret"));
        assert_eq!(JournalFile::open(&sealed, &[key(2), key(1)]).records, [record(5)]);
        assert!(indexes(&sealed, &[key(2)]).is_empty());
    }

    #[test]
    fn no_cut_and_no_flipped_bit_gives_a_record_that_was_not_written() {
        let file = [1, 2, 3].map(|index| record(index).seal(&key(1), &OsRandom)).concat();
        let (keys, each) = ([key(1)], file.len() / 3);
        for at in 0..file.len() {
            assert_eq!(indexes(&file[..at], &keys), Vec::from_iter(1..=(at / each) as u64));
            let mut damaged = file.clone();
            damaged[at] ^= 1;
            let JournalFile { records: found, unread_bytes } = JournalFile::open(&damaged, &keys);
            assert_eq!(unread_bytes == 0, found.last() == Some(&record(3)), "a damaged end is noticed");
            assert!(found.iter().all(|found| *found == record(found.index) && found.index != (at / each) as u64 + 1));
            assert!(at % each < 4 || found.len() == 2, "byte {at}");
        }
    }
}
