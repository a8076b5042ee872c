//! Decrypting a version as it is read.

use super::DataKey;
use super::stream::Keystream;
use crate::get::FileReader;
use bytes::BytesMut;
use cairn_common::encryption::StreamSalt;
use cairn_common::file::S3ETag;

impl FileReader {
    /// The plain bytes of an encrypted version, of which nothing has been read yet. `None`: it is not encrypted, or the salts of its parts
    /// are missing. A wrong key is not noticed, and yields wrong bytes.
    pub fn decrypted(self, key: DataKey) -> Option<FileReader> {
        let (mut at, end) = self.range();
        let streams = match self.parts().streams.as_slice() {
            [] if matches!(self.info().tags.s3, S3ETag::Multipart(_, 2..)) && at < end => return None,
            [] => vec![(0, self.info().attributes.encryption.as_ref()?.salt)],
            [(first, _), ..] if *first > at => return None,
            streams => streams.to_vec(),
        };
        let mut decryptor = Decryptor { key, streams, current: None };
        Some(self.map_pieces(move |piece| {
            let mut bytes = piece.try_into_mut().unwrap_or_else(|piece| BytesMut::from(&piece[..]));
            decryptor.open(at, &mut bytes);
            at += bytes.len() as u64;
            bytes.freeze()
        }))
    }
}

/// What decrypts a version.
struct Decryptor {
    key: DataKey,
    /// Where the streams of what is read begin, in order, and their salts.
    streams: Vec<(u64, StreamSalt)>,
    /// The stream that was read last.
    current: Option<(usize, Keystream)>,
}

impl Decryptor {
    /// Decrypts the bytes of the version from `at` on.
    fn open(&mut self, mut at: u64, bytes: &mut [u8]) {
        let mut rest = bytes;
        while !rest.is_empty() {
            let next = self.streams.partition_point(|(start, _)| *start <= at);
            let index = next.checked_sub(1).expect("the first stream begins before what is read");
            let (start, salt) = self.streams[index];
            let left = self.streams.get(next).map_or(u64::MAX, |(next, _)| *next - at);
            let take = usize::try_from(left).map_or(rest.len(), |left| left.min(rest.len()));
            let (stretch, behind) = rest.split_at_mut(take);
            if self.current.as_ref().is_none_or(|(current, _)| *current != index) {
                self.current = Some((index, self.key.stream(salt)));
            }
            if let Some((_, keystream)) = &mut self.current {
                keystream.apply(at - start, stretch);
            }
            at += take as u64;
            rest = behind;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cairn_common::auth::Secret;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn stretches_across_parts_are_decrypted(lengths in prop::collection::vec(0u64..300, 1..8), from in 0usize..2000, to in 0usize..2000) {
            let key = DataKey(Secret::new([9; 32]));
            let whole: u64 = lengths.iter().sum();
            let plain: Vec<u8> = (0..whole).map(|n| (n * 7) as u8).collect();
            let (mut sealed, mut streams, mut start) = (plain.clone(), Vec::new(), 0);
            for length in lengths {
                let salt = StreamSalt([streams.len() as u8; 16]);
                key.stream(salt).apply(0, &mut sealed[start as usize..(start + length) as usize]);
                streams.push((start, salt));
                start += length;
            }
            let (from, to) = (from.min(to).min(plain.len()), from.max(to).min(plain.len()));
            let mut opener = Decryptor { key, streams, current: None };
            for piece in [(from, (from + to) / 2), ((from + to) / 2, to)] {
                opener.open(piece.0 as u64, &mut sealed[piece.0..piece.1]);
            }
            prop_assert_eq!(&sealed[from..to], &plain[from..to]);
        }
    }
}
