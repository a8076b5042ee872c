//! Reading objects that may be encrypted.

use super::Keyring;
use super::keys::{CustomerKey, KeyError, ObjectKey};
use super::stream::Keystream;
use bytes::{Bytes, BytesMut};
use cairn_client::{Client, FileReader, GetError, GetOptions, GetOutcome};
use cairn_common::encryption::{Encryption, StreamSalt};
use cairn_common::file::{FileInfo, S3ETag};
use cairn_common::name::FilePath;
use cairn_common::system_attributes::ObjectInfo;
use cairn_common::wire::master::PartsInRange;
use futures::{Stream, StreamExt as _};
use std::pin::Pin;
use std::task::{Context, Poll};

/// An object cannot be opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum OpenError {
    /// Its bytes cannot be read.
    #[error(transparent)]
    Get(#[from] GetError),
    /// They cannot be decrypted.
    #[error(transparent)]
    Key(#[from] KeyError),
}

/// What came of opening an object.
pub(crate) enum OpenOutcome {
    /// It can be read.
    File(DecryptedReader),
    /// The condition says that the client has this version.
    NotModified(FileInfo),
}

/// Opens an object, encrypted or not, to be read as it was stored. `customer`: the key that came with the request.
pub(crate) async fn open(
    keyring: &Keyring,
    client: &Client,
    path: &FilePath,
    options: GetOptions,
    customer: Option<&CustomerKey>,
) -> Result<OpenOutcome, OpenError> {
    let reader = match client.get(path, GetOptions { sealed: true, ..options }).await? {
        GetOutcome::File(reader) => reader,
        GetOutcome::NotModified(info) => return Ok(OpenOutcome::NotModified(info)),
    };
    let encryption = reader.info().attributes.encryption.as_ref();
    let opener = match (ObjectKey::of(keyring, encryption, customer).await?, encryption) {
        (Some(key), Some(encryption)) => {
            Some(Box::new(Decryptor { key, streams: streams(&reader, encryption)?, current: None }))
        }
        _ => None,
    };
    let at = reader.range().0;
    Ok(OpenOutcome::File(DecryptedReader { reader, opener, at }))
}

/// Whether a caller with `customer` (or no key) may know what is in an object, without reading it.
pub(crate) async fn check(keyring: &Keyring, info: &FileInfo, customer: Option<&CustomerKey>) -> Result<(), KeyError> {
    ObjectKey::of(keyring, info.attributes.encryption.as_ref(), customer).await.map(drop)
}

/// Where the streams in the range being read begin, and their salts.
fn streams(reader: &FileReader, encryption: &Encryption) -> Result<Vec<(u64, StreamSalt)>, KeyError> {
    match reader.parts().streams.as_slice() {
        [] if matches!(reader.info().tags.s3, S3ETag::Multipart(_, 2..)) && reader.range().0 < reader.range().1 => {
            Err(KeyError::Damaged)
        }
        [] => Ok(vec![(0, encryption.salt)]),
        [(first, _), ..] if *first > reader.range().0 => Err(KeyError::Damaged),
        streams => Ok(streams.to_vec()),
    }
}

/// What decrypts a version.
struct Decryptor {
    key: ObjectKey,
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

/// The bytes of a version as they were stored, in order. Ends and fails as [`FileReader`] does.
pub(crate) struct DecryptedReader {
    reader: FileReader,
    opener: Option<Box<Decryptor>>,
    /// Next byte of the version.
    at: u64,
}

impl DecryptedReader {
    /// The version.
    pub(crate) fn info(&self) -> &FileInfo {
        self.reader.info()
    }

    /// The same with its system attributes apart.
    pub(crate) fn object(&self) -> ObjectInfo {
        self.reader.object()
    }

    /// What is known of the parts that are read.
    pub(crate) fn parts(&self) -> &PartsInRange {
        self.reader.parts()
    }

    /// First byte that will be read, and one past the last.
    pub(crate) fn range(&self) -> (u64, u64) {
        self.reader.range()
    }
}

impl Stream for DecryptedReader {
    type Item = Result<Bytes, GetError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = &mut *self;
        let polled = this.reader.poll_next_unpin(context);
        let Poll::Ready(Some(Ok(piece))) = polled else { return polled };
        let length = piece.len() as u64;
        let piece = match &mut this.opener {
            None => piece,
            Some(opener) => {
                let mut bytes = piece.try_into_mut().unwrap_or_else(|piece| BytesMut::from(&piece[..]));
                opener.open(this.at, &mut bytes);
                bytes.freeze()
            }
        };
        this.at += length;
        Poll::Ready(Some(Ok(piece)))
    }
}

#[cfg(test)]
mod tests {
    use super::super::keys::salt;
    use super::*;
    use cairn_common::seam::OsRandom;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn stretches_across_parts_are_decrypted(lengths in prop::collection::vec(0u64..300, 1..8), from in 0usize..2000, to in 0usize..2000) {
            let key = ObjectKey::random(&OsRandom);
            let whole: u64 = lengths.iter().sum();
            let plain: Vec<u8> = (0..whole).map(|n| (n * 7) as u8).collect();
            let (mut sealed, mut streams, mut start) = (plain.clone(), Vec::new(), 0);
            for length in lengths {
                let salt = salt(&OsRandom);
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
