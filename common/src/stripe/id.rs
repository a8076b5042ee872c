//! The names of stripes and their fragments.

use super::Code;
use super::head::{digest, head_length};
use crate::chunk::{ChunkAddress, ChunkId, IdKind};
use crate::ids::{Domain, Slot};
use crate::limits::GROUP_BYTES;
use crate::ring::SLOTS;
use serde::{Deserialize, Serialize};
use std::fmt;

/// In place of a fragment's number: the whole stripe. It sorts after all fragments.
const WHOLE_STRIPE: u8 = u8::MAX;

/// Names one encoding of one chunk: the chunk's slot, the code, and 224 bits of a hash of the stripe's head. With a fragment's number behind
/// it, it is the id of an address of the kind [`IdKind::Fragment`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StripeId {
    domain: Domain,
    bytes: [u8; 31],
}

impl StripeId {
    /// The stripe that an address names, or names a fragment of.
    pub fn of(address: &ChunkAddress) -> Option<StripeId> {
        let [bytes @ .., _] = address.id.0;
        address.is_fragment().then_some(StripeId { domain: address.domain, bytes })
    }

    /// The stripe and the number of a fragment.
    pub fn split(address: &ChunkAddress) -> Option<(StripeId, u8)> {
        let stripe = StripeId::of(address)?;
        Some((stripe, stripe.number_of(address)?))
    }

    /// Which fragment of this stripe an address names.
    pub fn number_of(&self, address: &ChunkAddress) -> Option<u8> {
        let [.., number] = address.id.0;
        (number < self.code().width() && self.fragment(number) == *address).then_some(number)
    }

    /// The address of a fragment.
    pub fn fragment(&self, number: u8) -> ChunkAddress {
        let mut id = [number; 32];
        id[..31].copy_from_slice(&self.bytes);
        ChunkAddress { domain: self.domain, kind: IdKind::Fragment, id: ChunkId(id) }
    }

    /// The addresses of all fragments, in order.
    pub fn fragments(self) -> impl Iterator<Item = ChunkAddress> {
        self.code().numbers().map(move |number| self.fragment(number))
    }

    /// The address of the stripe as a whole, by which the masters refer to it. Nothing is stored under it.
    pub fn address(&self) -> ChunkAddress {
        self.fragment(WHOLE_STRIPE)
    }

    /// Its code.
    pub fn code(&self) -> Code {
        Code(self.bytes[2])
    }

    /// The slot of its chunk.
    pub fn slot(&self) -> Slot {
        Slot(u16::from_be_bytes([self.bytes[0], self.bytes[1]]) % SLOTS as u16)
    }
}

impl fmt::Debug for StripeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.code(), hex::encode(&self.bytes[3..9]))
    }
}

/// What the id of a stripe follows from. The masters derive the id themselves, so no stripe can be listed under another chunk than its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StripeName {
    /// Which chunk.
    pub chunk: ChunkAddress,
    /// Its length, in bytes.
    pub chunk_length: u32,
    /// The code.
    pub code: Code,
    /// Length of each fragment with its head, in bytes.
    pub fragment_length: u32,
    /// Hash of the lengths of the compressed groups and of the hashes of the fragments.
    pub digest: [u8; 32],
}

impl StripeName {
    /// The id.
    pub fn id(&self) -> StripeId {
        let mut hasher = blake3::Hasher::new_derive_key("cairn 2026 id of a stripe");
        hasher.update(&self.chunk.to_bytes()).update(&self.chunk_length.to_be_bytes()).update(&[self.code.0]);
        hasher.update(&self.fragment_length.to_be_bytes()).update(&self.digest);
        let mut bytes = [0; 31];
        bytes[..2].copy_from_slice(&self.chunk.slot().0.to_be_bytes());
        bytes[2] = self.code.0;
        bytes[3..].copy_from_slice(&hasher.finalize().as_bytes()[..28]);
        StripeId { domain: self.chunk.domain, bytes }
    }

    /// Whether every fragment is the plain chunk. Then a chunkserver that has verified one has seen the chunk's bytes, and the stripe cannot
    /// be false.
    pub fn is_plain_mirror(&self) -> bool {
        let groups = self.chunk_length.div_ceil(GROUP_BYTES) as usize;
        let hashes = self.chunk.id.0.repeat(usize::from(self.code.width()));
        self.code.is_mirror()
            && self.fragment_length.checked_sub(self.chunk_length) == Some(head_length(self.code, self.chunk_length))
            && self.digest == digest(&vec![0; 2 * groups], &hashes)
    }
}

impl Code {
    /// Length of the body of a fragment of `fragment_length` bytes, whose chunk has `chunk_length`.
    pub fn body_length(self, chunk_length: u32, fragment_length: u32) -> u32 {
        fragment_length.saturating_sub(head_length(self, chunk_length))
    }
}
