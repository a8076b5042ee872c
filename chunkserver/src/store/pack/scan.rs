//! Scanning a pack from disk: every record, good or bad, and the gaps between.
//!
//! Where no header is found the walk continues sector by sector to the end of the file, so that damage hides nothing after
//! it. The caller decides what the findings mean; this file knows only bytes. An error that is not about them ends the walk.

use super::{HEADER_BYTES, HeaderError, PackKey, RecordHeader, SECTOR_BYTES};
use cairn_common::seam::{DiskErrorKind, DiskFile, seeded_bug};
use std::io;
use std::ops::Range;

/// Bytes that are read at a time.
const WINDOW_BYTES: u64 = 4 << 20;
/// Bytes that are skipped together where the disk cannot read.
const PAGE_BYTES: u64 = super::PAGE_BYTES as u64;

/// Whether the disk refused to give the bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Unreadable(pub(crate) bool);

/// What the walk met.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PackItem {
    /// A record, verified.
    Good(RecordHeader),
    /// A header, but outboard or body are damaged, cut off, or (if so said) cannot be read.
    Bad(RecordHeader, Unreadable),
    /// A record of a newer release, at this offset.
    Newer(u32),
    /// Bytes that are not zero and no record.
    Garbage(Range<u32>),
    /// Bytes that the disk cannot read, outside of any record.
    Unreadable(Range<u32>),
}

/// Walks over the bytes `from..until` of a pack, in order, and passes each item to `each`. An error of `each` ends the walk.
pub(crate) fn scan<E: From<io::Error>>(
    file: &dyn DiskFile,
    key: &PackKey,
    from: u32,
    until: u32,
    mut each: impl FnMut(PackItem) -> Result<(), E>,
) -> Result<(), E> {
    let mut window =
        ScanBuffer { file, start: u64::from(from), bytes: Vec::new(), until: u64::from(until), unreadable: Vec::new() };
    let mut stretch = SectorRun::default();
    // A damaged record is searched as well, but its own bytes are not garbage.
    let mut bad_until = 0;
    let mut at = from;
    while at < until {
        let sector_end = at.saturating_add(SECTOR_BYTES).min(until);
        let sector = window.get(at, sector_end)?;
        let header = RecordHeader::decode(sector, at, key);
        if header == Err(HeaderError::NotARecord) {
            let zeros = sector.iter().all(|byte| *byte == 0);
            let kind = if at < bad_until {
                SectorKind::Nothing
            } else if window.is_unreadable(at..sector_end) {
                SectorKind::Hole
            } else if zeros {
                SectorKind::Nothing
            } else {
                SectorKind::Garbage
            };
            if let Some(event) = stretch.extend(kind, at..sector_end) {
                each(event)?;
            }
            at = sector_end;
            continue;
        }
        if let Some(event) = stretch.extend(SectorKind::Nothing, at..at) {
            each(event)?;
        }
        let Ok(header) = header else {
            each(PackItem::Newer(at))?;
            at = sector_end;
            continue;
        };
        let end = u64::from(at) + u64::from(header.record_bytes());
        if end <= u64::from(until) && is_whole(&header, &mut window, at, end as u32)? {
            at = end as u32;
            each(PackItem::Good(header))?;
        } else {
            bad_until = end.min(u64::from(until)) as u32;
            let unreadable = Unreadable(window.is_unreadable(at..bad_until));
            at = sector_end;
            each(PackItem::Bad(header, unreadable))?;
        }
    }
    match stretch.extend(SectorKind::Nothing, until..until) {
        Some(event) => each(event),
        None => Ok(()),
    }
}

fn is_whole(header: &RecordHeader, window: &mut ScanBuffer<'_>, at: u32, end: u32) -> io::Result<bool> {
    if seeded_bug("index-tail-unverified") {
        return Ok(true);
    }
    let bytes = window.get(at, end)?;
    let (start, body_end) = header.body_range();
    let matches = header.matches(&bytes[HEADER_BYTES..start], &bytes[start..body_end]);
    Ok(matches && !window.is_unreadable(at..end))
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum SectorKind {
    #[default]
    Nothing,
    Garbage,
    Hole,
}

/// Joins neighbouring sectors of one kind to one event.
#[derive(Default)]
struct SectorRun {
    kind: SectorKind,
    range: Range<u32>,
}

impl SectorRun {
    /// Adds a sector; returns the run that it ends, if it ends one.
    fn extend(&mut self, kind: SectorKind, sector: Range<u32>) -> Option<PackItem> {
        if kind == self.kind {
            self.range.end = sector.end;
            return None;
        }
        let ended = std::mem::replace(self, SectorRun { kind, range: sector });
        match ended.kind {
            SectorKind::Nothing => None,
            SectorKind::Garbage => Some(PackItem::Garbage(ended.range)),
            SectorKind::Hole => Some(PackItem::Unreadable(ended.range)),
        }
    }
}

/// The part of the file that is in memory.
struct ScanBuffer<'a> {
    file: &'a dyn DiskFile,
    start: u64,
    bytes: Vec<u8>,
    /// Nothing is read from here on.
    until: u64,
    /// Runs of pages that the disk could not read; zeros stand in for them.
    unreadable: Vec<Range<u64>>,
}

impl ScanBuffer<'_> {
    /// The bytes `at..end`, which must be before `until`. Never looks back.
    fn get(&mut self, at: u32, end: u32) -> io::Result<&[u8]> {
        let (at, end) = (u64::from(at), u64::from(end));
        if end > self.start + self.bytes.len() as u64 {
            self.slide(at, end)?;
        }
        Ok(&self.bytes[(at - self.start) as usize..(end - self.start) as usize])
    }

    /// Discards what is before `at` and reads on, at least to `end`.
    fn slide(&mut self, at: u64, end: u64) -> io::Result<()> {
        let kept = ((at - self.start) as usize).min(self.bytes.len());
        self.bytes.drain(..kept);
        self.start = at;
        self.unreadable.retain(|run| run.end > at);
        let have = self.bytes.len();
        let wanted = end.max(at + WINDOW_BYTES).min(self.until);
        self.bytes.resize((wanted - at) as usize, 0);
        let from = at + have as u64;
        if self.file.read_exact_at(&mut self.bytes[have..], from).is_err() {
            self.read_by_pages(from, have)?;
        }
        Ok(())
    }

    fn read_by_pages(&mut self, from: u64, have: usize) -> io::Result<()> {
        let mut done = have;
        while done < self.bytes.len() {
            let offset = from + (done - have) as u64;
            let to_boundary = PAGE_BYTES - offset % PAGE_BYTES;
            let page_end = (done + to_boundary as usize).min(self.bytes.len());
            let page = &mut self.bytes[done..page_end];
            if let Err(error) = self.file.read_exact_at(page, offset) {
                if !DiskErrorKind::condemns(&error) {
                    return Err(error);
                }
                page.fill(0);
                let range = offset..offset + (page_end - done) as u64;
                match self.unreadable.last_mut() {
                    Some(last) if last.end == range.start => last.end = range.end,
                    _ => self.unreadable.push(range),
                }
            }
            done = page_end;
        }
        Ok(())
    }

    fn is_unreadable(&self, range: Range<u32>) -> bool {
        let (start, end) = (u64::from(range.start), u64::from(range.end));
        self.unreadable.iter().any(|run| run.start < end && start < run.end)
    }
}
