//! From fragments to a range of their chunk, or to a fragment that is lost.

use super::{Bodies, Code, StripeHead, compress, parity};
use crate::chunk::{GroupRange, VerifiedChunk};
use crate::seam::seeded_bug;
use bytes::Bytes;
use std::ops::Range;
use zstd::bulk::Decompressor;

/// Fragments do not give what their head says. One of them is damaged, or the stripe is false.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the fragments do not match their hashes")]
pub struct StripeMismatch;

/// The same bytes of each fragment's body: any k of them give all others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Columns {
    /// The data fragment that is wanted; `None`: all are.
    pub of: Option<u8>,
    /// Which bytes.
    pub range: Range<u32>,
}

impl Columns {
    /// What to read for `stored` bytes of the data fragments, taken as one, and where in those the result begins. Not empty, unless `stored` is.
    pub fn covering(code: Code, body_length: u32, stored: Range<u32>) -> (u32, Vec<Columns>) {
        let body_length = body_length.max(1);
        let numbers = stored.start / body_length..stored.end.div_ceil(body_length).min(u32::from(code.data()));
        if !code.is_mirror() && stored.len() as u32 + body_length / 2 > body_length * u32::from(code.data()) {
            // Whole fragments, so that parity can stand in for data at no extra cost.
            return (0, vec![Columns { of: None, range: 0..body_length }]);
        }
        let of_fragment = |number: u32| {
            let start = number * body_length;
            Columns {
                of: Some(number as u8),
                range: stored.start.saturating_sub(start)..body_length.min(stored.end - start),
            }
        };
        (stored.start, numbers.map(of_fragment).collect())
    }

    /// The wanted data, in order, from these columns of the wanted fragment or of any k. Nothing is verified.
    pub fn data(&self, code: Code, mut bodies: Bodies) -> Result<Vec<Bytes>, StripeMismatch> {
        let wanted = self.of.map_or(0..code.data(), |number| number..number + 1);
        let are_whole = bodies.values().all(|body| body.len() == self.range.len());
        if !are_whole || !parity::complete(code, &mut bodies, wanted.clone()) {
            return Err(StripeMismatch);
        }
        Ok(wanted.filter_map(|number| bodies.remove(&number)).collect())
    }
}

impl StripeHead {
    /// Where the groups that cover a range of the chunk are in the data fragments, taken as one.
    pub fn stored(&self, range: Range<u32>) -> Range<u32> {
        let groups = self.groups().filter(|(plain, _)| plain.start < range.end && range.start < plain.end);
        groups.map(|(_, stored)| stored).reduce(|first, last| first.start..last.end).unwrap_or(0..0)
    }

    /// A range of the chunk, in pieces, verified against the chunk's id (P3). `data` has the stored bytes from `start` on, at least those of
    /// [`StripeHead::stored`]. Plain groups are not copied, unless they lie in two of its runs.
    pub fn plain(&self, range: Range<u32>, start: u32, data: &[Bytes]) -> Result<Vec<Bytes>, StripeMismatch> {
        let covered = GroupRange::covering(range.clone(), self.name().chunk_length).ok_or(StripeMismatch)?;
        let groups = self.groups().filter(|(plain, _)| (covered.start..covered.end).contains(&plain.start));
        let groups: Vec<_> = groups.collect();
        let runs = Runs { start, data };
        let pieces = match groups.iter().all(|(plain, stored)| plain.len() == stored.len()) {
            true => runs.plain_groups(&groups)?,
            false => vec![runs.decompressed(&groups)?],
        };
        let (mut at, mut wanted) = (covered.start, Vec::with_capacity(pieces.len()));
        for piece in pieces {
            if !seeded_bug("skip-verification") {
                self.outboard().check(at, &piece).map_err(|_| StripeMismatch)?;
            }
            let end = at + piece.len() as u32;
            wanted.push(piece.slice((range.start.max(at) - at) as usize..(range.end.min(end) - at) as usize));
            at = end;
        }
        Ok(wanted)
    }

    /// A fragment from k others, if the result has the hash that its writer noted (C1).
    pub fn rebuild(&self, number: u8, mut bodies: Bodies) -> Result<VerifiedChunk, StripeMismatch> {
        let code = self.name().code;
        let made = if seeded_bug("rebuild-wrong-number") { (number + 1) % code.width() } else { number };
        let body = parity::complete(code, &mut bodies, [made]).then(|| bodies.remove(&made)).flatten();
        let body = body.filter(|body| self.matches(number, body)).ok_or(StripeMismatch)?;
        Ok(VerifiedChunk::fragment(self, number, body))
    }
}

/// Stored bytes from `start` on.
struct Runs<'a> {
    start: u32,
    data: &'a [Bytes],
}

/// Where a group is in the chunk, and where in the stored bytes.
type Group = (Range<u32>, Range<u32>);

impl Runs<'_> {
    /// The parts of a range that lie in each run.
    fn parts(&self, range: &Range<u32>) -> Vec<Bytes> {
        let (mut at, mut parts) = (self.start, Vec::new());
        for run in self.data {
            let (from, to) = (range.start.max(at), range.end.min(at + run.len() as u32));
            parts.extend((from < to).then(|| run.slice((from - at) as usize..(to - at) as usize)));
            at += run.len() as u32;
        }
        parts
    }

    fn bytes(&self, range: &Range<u32>) -> Result<Bytes, StripeMismatch> {
        let parts = self.parts(range);
        let bytes = if let [one] = &parts[..] { one.clone() } else { parts.concat().into() };
        if bytes.len() == range.len() { Ok(bytes) } else { Err(StripeMismatch) }
    }

    /// Neighbours in one run become one piece.
    fn plain_groups(&self, groups: &[Group]) -> Result<Vec<Bytes>, StripeMismatch> {
        let in_one_run = |first: &Group, second: &Group| self.parts(&(first.1.start..second.1.end)).len() == 1;
        groups.chunk_by(in_one_run).map(|run| self.bytes(&(run[0].1.start..run[run.len() - 1].1.end))).collect()
    }

    fn decompressed(&self, groups: &[Group]) -> Result<Bytes, StripeMismatch> {
        let mut decompressor = Decompressor::new().map_err(|_| StripeMismatch)?;
        let mut all = vec![0; groups.iter().map(|(plain, _)| plain.len()).sum()];
        let mut rest = all.as_mut_slice();
        for (plain, stored) in groups {
            let (group, stored) = (rest.split_off_mut(..plain.len()).expect("it has all groups"), self.bytes(stored)?);
            if stored.len() == group.len() {
                group.copy_from_slice(&stored);
            } else if !compress::decompress(&mut decompressor, &stored, group) {
                return Err(StripeMismatch);
            }
        }
        Ok(all.into())
    }
}
