//! A backup as sealed pieces of one length, which chunkservers keep as chunks: what brings the namespace back when every master
//! is lost with its disks.
//!
//! | bytes | what |
//! |---|---|
//! | 8 | `CAIRNMB1` |
//! | 8 | the stamp of the backup: no command in it is later |
//! | 8 | which of several backups of that stamp, at random |
//! | 4 | number of the piece, from 0 |
//! | 1 | 1: it is the last; else 0 |
//! | 12 | nonce |
//! | rest but 16 | encrypted: length of the bytes in it (4), the bytes, zeros |
//! | 16 | tag, over all the above |
//!
//! Numbers are big endian. Pieces are self-describing and stored in their own domain, so a restore needs only the
//! chunkservers and the cluster key: their inventories list the pieces, and no record of their locations is needed.
//! A backup holds every secret of the cluster, and a chunkserver must not know those of others: so pieces are encrypted under a
//! key derived from the cluster key, which only masters have.

use crate::auth::{ClusterKey, SealError};
use crate::ids::{Domain, Stamp, TenantId};
use crate::limits::CHUNK_FIXED_BYTES;
pub use crate::old_names::backup_pieces::*;
use crate::seam::Random;
use bytes::Bytes;

const MAGIC: &[u8; 8] = b"CAIRNMB1";
/// Bytes of a head.
const HEAD_BYTES: usize = 29;
/// What sealing adds.
const SEAL_BYTES: usize = 28;
/// Bytes of a backup in a piece, at most.
const CONTENT_BYTES: usize = PIECE_BYTES as usize - HEAD_BYTES - SEAL_BYTES - 4;

/// Bytes of every piece. A chunk each, when the file is cut there.
pub const PIECE_BYTES: u32 = CHUNK_FIXED_BYTES;
/// Bytes from which the head of a piece can be read.
pub const HEAD: std::ops::Range<u32> = 0..HEAD_BYTES as u32;
/// Name of the bucket that pieces are kept in.
pub const BUCKET: &str = "cairn-metadata-backups";
/// What the bytes of an automatic backup's files are held for.
pub const PURPOSE: &str = "a backup that chunkservers keep";

/// The domain that pieces are stored in.
pub fn domain() -> Domain {
    TenantId::MASTERS.domain()
}

/// Of which backup a piece is. The greatest is the newest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BackupId {
    /// The stamp of the newest command in the backup.
    pub stamp: Stamp,
    /// Distinguishes it from another backup of the same stamp.
    pub attempt: u64,
}

impl BackupId {
    /// The name of the file that the pieces are. Names sort as the backups do.
    pub fn file_name(&self) -> String {
        format!("{:016x}.{:016x}", self.stamp.0, self.attempt)
    }

    /// Reverse of [`BackupId::file_name`].
    pub fn of_file(name: &str) -> Option<BackupId> {
        let (stamp, attempt) = name.split_once('.')?;
        let number = |text| u64::from_str_radix(text, 16).ok();
        Some(BackupId { stamp: Stamp(number(stamp)?), attempt: number(attempt)? })
    }
}

/// What a piece says of itself. Not to be trusted before it is [opened](open).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PieceHeader {
    /// Of which backup.
    pub of: BackupId,
    /// Its number, from 0.
    pub number: u32,
    /// Whether it is the last.
    pub is_last: bool,
}

impl PieceHeader {
    fn to_bytes(self) -> [u8; HEAD_BYTES] {
        let mut bytes = [0; HEAD_BYTES];
        bytes[..8].copy_from_slice(MAGIC);
        bytes[8..16].copy_from_slice(&self.of.stamp.0.to_be_bytes());
        bytes[16..24].copy_from_slice(&self.of.attempt.to_be_bytes());
        bytes[24..28].copy_from_slice(&self.number.to_be_bytes());
        bytes[28] = u8::from(self.is_last);
        bytes
    }

    /// Reads a head from the first bytes of a piece; `None`: they are of something else.
    pub fn parse(bytes: &[u8]) -> Option<PieceHeader> {
        let (magic, rest) = bytes.split_first_chunk::<8>()?;
        let (stamp, rest) = rest.split_first_chunk()?;
        let (attempt, rest) = rest.split_first_chunk()?;
        let (number, rest) = rest.split_first_chunk()?;
        let is_last = match rest.first()? {
            0 => false,
            1 => true,
            _ => return None,
        };
        let of = BackupId { stamp: Stamp(u64::from_be_bytes(*stamp)), attempt: u64::from_be_bytes(*attempt) };
        (magic == MAGIC).then_some(PieceHeader { of, number: u32::from_be_bytes(*number), is_last })
    }
}

/// Makes pieces of the bytes of a backup.
pub struct PieceEncryptor {
    key: ClusterKey,
    of: BackupId,
    number: u32,
    waiting: Vec<u8>,
}

impl PieceEncryptor {
    /// For a backup that is begun.
    pub fn new(key: ClusterKey, of: BackupId) -> PieceEncryptor {
        PieceEncryptor { key, of, number: 0, waiting: Vec::new() }
    }

    /// Adds the next bytes of the backup, and gives the pieces that they fill.
    pub fn push(&mut self, random: &dyn Random, bytes: &[u8]) -> Vec<Bytes> {
        self.waiting.extend_from_slice(bytes);
        let mut full = Vec::new();
        while self.waiting.len() > CONTENT_BYTES {
            let rest = self.waiting.split_off(CONTENT_BYTES);
            let content = std::mem::replace(&mut self.waiting, rest);
            full.push(self.seal(random, &content, false));
        }
        full
    }

    /// The last piece.
    pub fn finish(mut self, random: &dyn Random) -> Bytes {
        let content = std::mem::take(&mut self.waiting);
        self.seal(random, &content, true)
    }

    fn seal(&mut self, random: &dyn Random, content: &[u8], is_last: bool) -> Bytes {
        let head = PieceHeader { of: self.of, number: self.number, is_last }.to_bytes();
        self.number += 1;
        let length = u32::try_from(content.len()).expect("a piece is smaller");
        let mut plain = [&length.to_be_bytes()[..], content].concat();
        plain.resize(4 + CONTENT_BYTES, 0);
        let sealed = self.key.backup(&head).seal(random, &head, &plain);
        [&head[..], &sealed].concat().into()
    }
}

/// What is in a piece, and what it is: checked.
pub fn open(key: &ClusterKey, piece: &[u8]) -> Result<(PieceHeader, Vec<u8>), SealError> {
    let (head, sealed) = piece.split_first_chunk::<HEAD_BYTES>().ok_or(SealError)?;
    let parsed = PieceHeader::parse(head).ok_or(SealError)?;
    let mut plain = key.backup(head).open(head, sealed)?;
    let length = plain.first_chunk().map(|length| u32::from_be_bytes(*length) as usize).ok_or(SealError)?;
    plain.drain(..4);
    if length > plain.len() {
        return Err(SealError);
    }
    plain.truncate(length);
    Ok((parsed, plain))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::auth::Secret;
    use crate::seam::OsRandom;
    use proptest::prelude::*;

    fn key(byte: u8) -> ClusterKey {
        ClusterKey::new(Secret::new([byte; 32]))
    }

    fn pieces(content: &[u8], step: usize) -> Vec<Bytes> {
        let mut sealer = PieceEncryptor::new(key(1), BackupId { stamp: Stamp(7), attempt: 9 });
        let mut pieces: Vec<Bytes> = content.chunks(step).flat_map(|bytes| sealer.push(&OsRandom, bytes)).collect();
        pieces.push(sealer.finish(&OsRandom));
        pieces
    }

    #[test]
    fn pieces_are_of_one_length_and_make_up_what_they_were_made_of() {
        for length in [0, 1, CONTENT_BYTES - 1, CONTENT_BYTES, CONTENT_BYTES + 1, 2 * CONTENT_BYTES + 5] {
            let content: Vec<u8> = (0..length).map(|n| (n >> 7) as u8).collect();
            let pieces = pieces(&content, 100_000);
            let mut whole = Vec::new();
            for (number, piece) in pieces.iter().enumerate() {
                assert_eq!(piece.len(), PIECE_BYTES as usize);
                let (head, bytes) = open(&key(1), piece).unwrap();
                assert_eq!((head.number as usize, head.is_last), (number, number + 1 == pieces.len()));
                assert_eq!(PieceHeader::parse(&piece[..HEAD.end as usize]), Some(head));
                whole.extend(bytes);
            }
            assert_eq!(whole, content);
        }
    }

    #[test]
    fn a_piece_opens_under_its_own_key_and_as_it_was_only() {
        let piece = pieces(b"secret", 6).remove(0);
        assert!(open(&key(2), &piece).is_err(), "another cluster's key");
        for at in [0, 9, 17, 27, 28, 29, 100, PIECE_BYTES as usize - 1] {
            let mut altered = piece.to_vec();
            altered[at] ^= 1;
            assert!(open(&key(1), &altered).is_err(), "byte {at}");
        }
        assert!(open(&key(1), &piece[..1000]).is_err());
        assert!(!piece.windows(6).any(|bytes| bytes == b"secret"));
    }

    #[test]
    fn the_format_is_pinned() {
        let head = PieceHeader { of: BackupId { stamp: Stamp(1), attempt: 2 }, number: 3, is_last: true };
        let expected = "434149524e4d4231000000000000000100000000000000020000000301";
        assert_eq!(hex::encode(head.to_bytes()), expected);
    }

    proptest! {
        #[test]
        fn any_bytes_are_refused_or_read_without_a_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            let _ = PieceHeader::parse(&bytes);
            prop_assert!(open(&key(1), &bytes).is_err());
        }
    }
}
