//! The head of a stripe: all that is needed to verify its fragments and to decode them.

use super::{Code, StripeId, StripeName};
use crate::chunk::{ChunkAddress, IdKind, Outboard};
use crate::limits::{CHUNK_MAX_BYTES, DATA_FRAGMENTS_MAX, GROUP_BYTES, PARITY_FRAGMENTS_MAX};
use bytes::Bytes;
use std::ops::Range;

/// Parity as in `parity.rs`, and groups that are compressed by zstd.
const FORMAT: u8 = 1;
/// Format, code, the chunk's address and its length.
const FIXED_BYTES: usize = 2 + ChunkAddress::BYTES + 4;

/// Length of the longest head, in bytes.
pub const HEAD_MAX_BYTES: u32 = match Code::new(DATA_FRAGMENTS_MAX, PARITY_FRAGMENTS_MAX) {
    Ok(widest) => head_length(widest, CHUNK_MAX_BYTES),
    Err(_) => panic!("the limits are a code"),
};

/// A head that is well formed, and whose outboard is that of its chunk. Cloning shares the bytes.
#[derive(Clone, Debug)]
pub struct StripeHead {
    bytes: Bytes,
    name: StripeName,
    id: StripeId,
    outboard: Outboard,
}

/// It does not depend on compression, so readers know the length of a body from that of its fragment.
pub(super) const fn head_length(code: Code, chunk_length: u32) -> u32 {
    let groups = chunk_length.div_ceil(GROUP_BYTES);
    (FIXED_BYTES + Outboard::encoded_len(chunk_length)) as u32 + 2 * groups + 32 * code.width() as u32
}

/// The outboard is not in it: the chunk's id proves that.
pub(super) fn digest(frame_lengths: &[u8], hashes: &[u8]) -> [u8; 32] {
    *blake3::Hasher::new_derive_key("cairn 2026 digest of a stripe")
        .update(frame_lengths)
        .update(hashes)
        .finalize()
        .as_bytes()
}

/// Whether the data fragments are whole groups of the plain chunk. The outboard verifies those, so they need no hash of their own.
pub(super) fn has_plain_runs(code: Code, chunk_length: u32, body_length: u32) -> bool {
    body_length.is_multiple_of(GROUP_BYTES) && body_length * u32::from(code.data()) == chunk_length
}

/// Code, chunk and its length.
fn fixed_part(bytes: &[u8]) -> Option<(Code, ChunkAddress, u32)> {
    let ([FORMAT, code], rest) = bytes.split_first_chunk()? else { return None };
    let (chunk, rest) = rest.split_first_chunk()?;
    let (code, chunk, length) =
        (Code(*code), ChunkAddress::from_bytes(chunk)?, u32::from_be_bytes(*rest.first_chunk()?));
    let is_chunk = matches!(chunk.kind, IdKind::Plain | IdKind::Stored) && (1..=CHUNK_MAX_BYTES).contains(&length);
    (code.is_supported() && is_chunk).then_some((code, chunk, length))
}

impl StripeHead {
    /// `frames`: for each group the length of its zstd frame, or 0 if it is stored plain.
    pub(super) fn new(
        chunk: ChunkAddress,
        outboard: &Outboard,
        code: Code,
        frames: &[u16],
        hashes: &[[u8; 32]],
    ) -> StripeHead {
        let mut bytes = Vec::with_capacity(head_length(code, outboard.length()) as usize);
        bytes.extend([FORMAT, code.0].into_iter().chain(chunk.to_bytes()).chain(outboard.length().to_be_bytes()));
        bytes.extend(frames.iter().flat_map(|length| length.to_be_bytes()));
        bytes.extend_from_slice(outboard.values());
        bytes.extend_from_slice(hashes.as_flattened());
        StripeHead::parse(bytes.into()).expect("it was made of a verified chunk")
    }

    /// Length of the head that `bytes` begin with; `None`: they do not.
    pub fn length_in(bytes: &[u8]) -> Option<usize> {
        fixed_part(bytes)
            .map(|(code, _, length)| head_length(code, length) as usize)
            .filter(|length| *length <= bytes.len())
    }

    /// Takes bytes that came from elsewhere, if they are a head. Whether it is the wanted one shows its [id](StripeHead::id).
    pub fn parse(bytes: Bytes) -> Option<StripeHead> {
        let (code, chunk, chunk_length) = fixed_part(&bytes)?;
        if bytes.len() != head_length(code, chunk_length) as usize {
            return None;
        }
        let outboard_start = FIXED_BYTES + 2 * chunk_length.div_ceil(GROUP_BYTES) as usize;
        let hashes_start = outboard_start + Outboard::encoded_len(chunk_length);
        let outboard = Outboard::parse(chunk.id, chunk_length, bytes.slice(outboard_start..hashes_start)).ok()?;
        let (mut stored, mut is_compressed) = (0, false);
        for (plain, frame) in groups(&bytes, chunk_length) {
            if frame >= plain.len() as u32 {
                return None;
            }
            (stored, is_compressed) =
                (stored + if frame > 0 { frame } else { plain.len() as u32 }, is_compressed || frame > 0);
        }
        let body_length = stored.div_ceil(u32::from(code.data()));
        // Readers tell by this length whether anything is compressed.
        if is_compressed != (body_length < chunk_length.div_ceil(u32::from(code.data()))) {
            return None;
        }
        let digest = digest(&bytes[FIXED_BYTES..outboard_start], &bytes[hashes_start..]);
        let name = StripeName { chunk, chunk_length, code, fragment_length: bytes.len() as u32 + body_length, digest };
        Some(StripeHead { id: name.id(), bytes, name, outboard })
    }

    /// As it is stored and sent.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// The id of its stripe.
    pub fn id(&self) -> StripeId {
        self.id
    }

    /// What that follows from.
    pub fn name(&self) -> &StripeName {
        &self.name
    }

    /// That of the chunk.
    pub fn outboard(&self) -> &Outboard {
        &self.outboard
    }

    /// Length of each fragment without the head, in bytes.
    pub fn body_length(&self) -> u32 {
        self.name.fragment_length - self.bytes.len() as u32
    }

    /// Whether `body` is that of this fragment (C1). Hashes it.
    pub fn matches(&self, number: u8, body: &[u8]) -> bool {
        let Some(behind) = self.name.code.width().checked_sub(number).filter(|behind| *behind > 0) else {
            return false;
        };
        let (StripeName { code, chunk_length, .. }, length) = (self.name, self.body_length());
        if body.len() != length as usize {
            return false;
        }
        if number < code.data() && has_plain_runs(code, chunk_length, length) {
            return self.outboard.check(u32::from(number) * length, body).is_ok();
        }
        blake3::hash(body).as_bytes() == &self.bytes[self.bytes.len() - 32 * usize::from(behind)..][..32]
    }

    /// For each group: where it is in the chunk, and where in the bodies of the data fragments, taken as one. Equal lengths mean that it is plain.
    pub(super) fn groups(&self) -> impl Iterator<Item = (Range<u32>, Range<u32>)> {
        groups(&self.bytes, self.name.chunk_length).scan(0, |end, (plain, frame)| {
            let start = *end;
            *end += if frame > 0 { frame } else { plain.len() as u32 };
            Some((plain, start..*end))
        })
    }
}

fn groups(head: &[u8], chunk_length: u32) -> impl Iterator<Item = (Range<u32>, u32)> {
    let starts = (0..chunk_length).step_by(GROUP_BYTES as usize);
    let frames = head[FIXED_BYTES..].as_chunks().0.iter().map(|length| u32::from(u16::from_be_bytes(*length)));
    starts.map(move |start| start..chunk_length.min(start + GROUP_BYTES)).zip(frames)
}
