//! Compression: one zstd frame for each group of a chunk, so that a range costs only its own groups.

use crate::limits::{DATA_FRAGMENTS_MAX, GROUP_BYTES};
use zstd::bulk::{Compressor, Decompressor};

const LEVEL: i32 = 1;
/// So many bytes of every [`PROBE_EVERY`] are tried first. Trying everything would add a tenth to the cost of storing random bytes.
const PROBE_BYTES: usize = 4 << 10;
const PROBE_EVERY: usize = 256 << 10;

/// The groups of a chunk one after the other, and for each the length of its frame, or 0 if it stays plain. `None`: nothing is gained. The result
/// depends on the bytes and the library alone.
pub(super) fn compress(plain: &[u8]) -> Option<(Vec<u8>, Vec<u16>)> {
    let mut compressor = Compressor::new(LEVEL).ok()?;
    let mut frame = Vec::with_capacity(zstd::zstd_safe::compress_bound(GROUP_BYTES as usize));
    let mut gains = |bytes: &[u8], frame: &mut Vec<u8>| {
        compressor.compress_to_buffer(bytes, frame).is_ok_and(|length| length * 8 <= bytes.len() * 7)
    };
    // From the middle: headers of files compress where their contents do not, and the other way round.
    let mut probes = plain.chunks(PROBE_EVERY).map(|run| &run[run.len().saturating_sub(PROBE_BYTES) / 2..]);
    if !probes.any(|probe| gains(&probe[..probe.len().min(PROBE_BYTES)], &mut frame)) {
        return None;
    }
    let (mut decompressor, mut again) = (Decompressor::new().ok()?, vec![0; GROUP_BYTES as usize]);
    let (mut stored, mut frames) = (Vec::with_capacity(plain.len()), Vec::new());
    for group in plain.chunks(GROUP_BYTES as usize) {
        let again = &mut again[..group.len()];
        // Nobody else would notice a bug of the compressor before the first read.
        let is_frame = gains(group, &mut frame) && decompress(&mut decompressor, &frame, again) && again == group;
        stored.extend_from_slice(if is_frame { &frame } else { group });
        frames.push(if is_frame { frame.len() as u16 } else { 0 });
    }
    // The fragments must be shorter for it, whatever the code.
    (stored.len() + usize::from(DATA_FRAGMENTS_MAX) <= plain.len()).then_some((stored, frames))
}

/// Whether `frame` has exactly the bytes that fill `group`. Nothing is allocated by what a frame claims.
pub(super) fn decompress(decompressor: &mut Decompressor<'_>, frame: &[u8], group: &mut [u8]) -> bool {
    decompressor.decompress_to_buffer(frame, group).is_ok_and(|length| length == group.len())
}
