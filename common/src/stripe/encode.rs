//! From a chunk to its fragments. Equal bytes and settings give equal stripes, so stripes are deduplicated as chunks are.

use super::head::has_plain_runs;
use super::{Bodies, Code, StripeHead, compress, parity};
use crate::chunk::VerifiedChunk;
use crate::limits::GROUP_BYTES;
use crate::seam::seeded_bug;
use bytes::Bytes;

/// A chunk as its data fragments hold it. Cloning shares the bytes.
#[derive(Clone, Debug)]
pub struct PackedChunk {
    chunk: VerifiedChunk,
    stored: Bytes,
    frames: Vec<u16>,
}

/// All fragments of a stripe.
#[derive(Clone, Debug)]
pub struct Stripe {
    head: StripeHead,
    bodies: Bodies,
}

impl PackedChunk {
    /// Compresses the groups that gain an eighth, if `compresses`. Takes up to 8 ms for a MiB.
    ///
    /// # Panics
    /// If the chunk is empty or a fragment.
    pub fn new(chunk: VerifiedChunk, compresses: bool) -> PackedChunk {
        assert!(chunk.length() > 0 && !chunk.address().is_fragment(), "{:?} has no stripe", chunk.address());
        let (stored, frames) = match compresses.then(|| compress::compress(chunk.data())).flatten() {
            Some((stored, frames)) => (stored.into(), frames),
            None => (chunk.data().clone(), vec![0; chunk.length().div_ceil(GROUP_BYTES) as usize]),
        };
        PackedChunk { chunk, stored, frames }
    }

    /// Its length after compression, in bytes.
    pub fn stored_length(&self) -> u32 {
        self.stored.len() as u32
    }

    /// Cuts it, adds parity, and hashes the fragments.
    pub fn stripe(&self, code: Code) -> Stripe {
        let length = self.stored.len().div_ceil(usize::from(code.data()));
        let run = |number: u8| {
            let start = (usize::from(number) * length).min(self.stored.len());
            let run = self.stored.slice(start..(start + length).min(self.stored.len()));
            if run.len() == length { run } else { [&run[..], &vec![0; length - run.len()]].concat().into() }
        };
        let mut bodies: Bodies = (0..code.data()).map(|number| (number, run(number))).collect();
        if seeded_bug("parity-of-damaged-bytes") {
            bodies.insert(0, vec![0; length].into());
        }
        assert!(parity::complete(code, &mut bodies, code.numbers()), "all data of {code} is there");
        if seeded_bug("parity-of-damaged-bytes") {
            bodies.insert(0, run(0));
        }
        let hash = |body: &Bytes| *blake3::hash(body).as_bytes();
        let chunk_id = self.chunk.address().id.0;
        let runs = if has_plain_runs(code, self.chunk.length(), length as u32) { code.data() } else { 0 };
        let hashes = match code.is_mirror() {
            true if self.stored_length() == self.chunk.length() => vec![chunk_id; bodies.len()],
            true => vec![hash(&self.stored); bodies.len()],
            false => bodies.iter().map(|(number, body)| if *number < runs { chunk_id } else { hash(body) }).collect(),
        };
        let head = StripeHead::new(self.chunk.address(), self.chunk.outboard(), code, &self.frames, &hashes);
        Stripe { head, bodies }
    }
}

impl Stripe {
    /// Its head.
    pub fn head(&self) -> &StripeHead {
        &self.head
    }

    /// A fragment, to be stored.
    ///
    /// # Panics
    /// If the code has no such number.
    pub fn fragment(&self, number: u8) -> VerifiedChunk {
        VerifiedChunk::fragment(&self.head, number, self.bodies[&number].clone())
    }

    /// Whether its data is the chunk, and its parity that of its data, by the hashes in its head. For whoever gives up another form for it (C3).
    pub fn is_its_chunk(&self) -> bool {
        let (name, head) = (self.head.name(), &self.head);
        let mut bodies: Bodies =
            self.bodies.range(..name.code.data()).map(|(number, body)| (*number, body.clone())).collect();
        let data: Vec<Bytes> = bodies.values().cloned().collect();
        head.plain(0..name.chunk_length, 0, &data).is_ok()
            && parity::complete(name.code, &mut bodies, name.code.numbers())
            && bodies.iter().all(|(number, body)| head.matches(*number, body))
    }
}
