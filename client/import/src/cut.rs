//! The part boundaries of a multipart object: split at the same offsets, its bytes can be checked against its ETag.

use md5::{Digest as _, Md5};

/// Where an object is cut.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Cut {
    /// Into these parts, which the source can be asked for.
    AsItWas(u64),
    /// After so many bytes each, into so many parts. The last ones may be shorter, or empty.
    Every { bytes: u64, count: u64 },
}

impl Cut {
    pub(crate) fn count(self) -> u64 {
        let (Cut::AsItWas(count) | Cut::Every { count, .. }) = self;
        count
    }
}

/// Computes the ETag that an object has if it is cut after so many bytes each.
pub(crate) struct CutETag {
    /// Size of a part.
    bytes: u64,
    part: Md5,
    in_part: u64,
    parts: Vec<[u8; 16]>,
}

impl CutETag {
    pub(crate) fn new(bytes: u64) -> CutETag {
        CutETag { bytes, part: Md5::new(), in_part: 0, parts: Vec::new() }
    }

    pub(crate) fn update(&mut self, mut piece: &[u8]) {
        while !piece.is_empty() {
            let room = usize::try_from(self.bytes - self.in_part).unwrap_or(usize::MAX);
            let (now, later) = piece.split_at(room.min(piece.len()));
            self.part.update(now);
            self.in_part += now.len() as u64;
            if self.in_part == self.bytes {
                self.end_part();
            }
            piece = later;
        }
    }

    fn end_part(&mut self) {
        self.parts.push(std::mem::take(&mut self.part).finalize().into());
        self.in_part = 0;
    }

    pub(crate) fn finish(mut self) -> String {
        if self.in_part > 0 {
            self.end_part();
        }
        etag_of_parts(&self.parts)
    }
}

/// The ETag of an object whose parts have these digests.
pub(crate) fn etag_of_parts(parts: &[[u8; 16]]) -> String {
    format!("{}-{}", hex::encode(Md5::digest(parts.concat())), parts.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_etag_of_a_cut_is_that_of_its_parts() {
        let bytes: Vec<u8> = (0..=255).cycle().take(1000).collect();
        for size in [1, 7, 250, 999, 1000, 5000] {
            let parts: Vec<[u8; 16]> = bytes.chunks(size).map(|part| Md5::digest(part).into()).collect();
            for step in [1, 250, 1000] {
                let mut etag = CutETag::new(size as u64);
                bytes.chunks(step).for_each(|piece| etag.update(piece));
                assert_eq!(etag.finish(), etag_of_parts(&parts), "{size} {step}");
            }
        }
    }
}
