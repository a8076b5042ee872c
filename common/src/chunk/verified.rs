//! Bytes that are known to be what their address says.

use super::{ChunkAddress, IdKind, Outboard};
use crate::ids::Domain;
use crate::stripe::StripeHead;
use bytes::Bytes;

/// A chunk, or a fragment of one, whose bytes were hashed in this process. Can only be made by hashing, so a function that takes one need not
/// check again. Cloning shares the bytes.
#[derive(Clone, Debug)]
pub struct VerifiedChunk {
    address: ChunkAddress,
    data: Bytes,
    /// Of a fragment: that of its chunk.
    outboard: Outboard,
    /// Of a fragment: the head of its stripe.
    head: Option<Bytes>,
    is_cold: bool,
}

/// The bytes are not those that the address names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{length} bytes do not hash to chunk {expected}")]
pub struct HashMismatch {
    /// What the bytes were said to be.
    pub expected: ChunkAddress,
    /// How many bytes came, in bytes.
    pub length: usize,
}

impl VerifiedChunk {
    /// Hashes plain bytes into a chunk of `domain`. `each` sees every 64 KiB group in order.
    ///
    /// # Panics
    /// If `data` is longer than a chunk may be: the splitter bounds it.
    pub fn hash(domain: Domain, data: Bytes, each: impl FnMut(&[u8])) -> VerifiedChunk {
        let outboard = Outboard::hash(&data, each);
        let address = ChunkAddress { domain, kind: IdKind::Plain, id: outboard.id() };
        VerifiedChunk::hashed(address, data, outboard)
    }

    /// Bytes that were hashed to `outboard`, whose id is that of `address`.
    pub(super) fn hashed(address: ChunkAddress, data: Bytes, outboard: Outboard) -> VerifiedChunk {
        VerifiedChunk { address, data, outboard, head: None, is_cold: false }
    }

    /// A body that was hashed to what `head` says of this fragment.
    pub(crate) fn fragment(head: &StripeHead, number: u8, body: Bytes) -> VerifiedChunk {
        let (address, outboard) = (head.id().fragment(number), head.outboard().clone());
        VerifiedChunk { address, data: body, outboard, head: Some(head.bytes().clone()), is_cold: false }
    }

    /// As [`VerifiedChunk::check`], of a chunk or a fragment. `proof` is the head of a fragment, and not needed for a chunk.
    pub fn check_with(address: ChunkAddress, proof: Bytes, data: Bytes) -> Result<VerifiedChunk, HashMismatch> {
        if !address.is_fragment() {
            return VerifiedChunk::check(address, data);
        }
        let mismatch = HashMismatch { expected: address, length: data.len() };
        let head = StripeHead::parse(proof).ok_or(mismatch)?;
        let number = head.id().number_of(&address).filter(|number| head.matches(*number, &data)).ok_or(mismatch)?;
        Ok(VerifiedChunk::fragment(&head, number, data))
    }

    /// Takes bytes that came from elsewhere, if they are what `address` names.
    pub fn check(address: ChunkAddress, data: Bytes) -> Result<VerifiedChunk, HashMismatch> {
        let mismatch = HashMismatch { expected: address, length: data.len() };
        if data.len() > crate::limits::CHUNK_MAX_BYTES as usize
            || matches!(address.kind, IdKind::Keyed | IdKind::Fragment)
        {
            return Err(mismatch);
        }
        let outboard = Outboard::hash(&data, |_| ());
        if outboard.id() == address.id { Ok(VerifiedChunk::hashed(address, data, outboard)) } else { Err(mismatch) }
    }

    /// The same chunk for a replica that no reader is expected at soon. A hint: a node may write it past the page cache. It is as durable as any.
    pub fn cold(self) -> VerifiedChunk {
        VerifiedChunk { is_cold: true, ..self }
    }

    /// Whether it was marked by [`VerifiedChunk::cold`].
    pub fn is_cold(&self) -> bool {
        self.is_cold
    }

    /// Its name.
    pub fn address(&self) -> ChunkAddress {
        self.address
    }

    /// Its bytes.
    pub fn data(&self) -> &Bytes {
        &self.data
    }

    /// The chaining values of its groups.
    pub fn outboard(&self) -> &Outboard {
        &self.outboard
    }

    /// What is stored before its bytes, and sent with every part of them: a chunk's outboard, or a fragment's head.
    pub fn proof(&self) -> &Bytes {
        self.head.as_ref().unwrap_or(self.outboard.values())
    }

    /// Length in bytes. That of a fragment includes its head.
    pub fn length(&self) -> u32 {
        (self.head.as_ref().map_or(0, Bytes::len) + self.data.len()) as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_named_bytes_become_a_chunk() {
        let chunk = VerifiedChunk::hash(Domain(3), Bytes::from_static(b"hello"), |_| ());
        assert_eq!(chunk.address(), ChunkAddress::of(Domain(3), b"hello"));
        assert!(VerifiedChunk::check(chunk.address(), Bytes::from_static(b"hello")).is_ok());
        let error = VerifiedChunk::check(chunk.address(), Bytes::from_static(b"hellp")).unwrap_err();
        assert_eq!(error, HashMismatch { expected: chunk.address(), length: 5 });
    }
}
