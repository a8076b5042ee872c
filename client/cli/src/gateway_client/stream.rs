//! Storing a stream through a gateway. An interrupted one restarts: its bytes may differ the second time.

use super::{GatewayClient, NewFile, PIECE_BYTES, Piece, StoredFile, leaving_pieces, piece_bytes};
use crate::failure::{Exit, Failure};
use bytes::{Bytes, BytesMut};
use futures::{Stream, StreamExt as _};
use std::collections::BTreeSet;
use std::sync::{MutexGuard, PoisonError};

impl GatewayClient {
    /// Stores a stream, and returns its length in bytes. `length`: `None` if only its end tells. If the stream fails, nothing is stored.
    /// Memory: a piece, or two if the length is unknown. If the future is dropped, [`GatewayClient::abandon_streams`] aborts its upload.
    pub(crate) async fn store(
        &self,
        file: &NewFile,
        length: Option<u64>,
        body: impl Stream<Item = Result<Bytes, Failure>> + Unpin,
    ) -> Result<(u64, StoredFile), Failure> {
        let mut pieces = Pieces { body, rest: Bytes::new(), offset: 0, length, piece: piece_bytes(file, length)? };
        if length.is_some_and(|length| length <= PIECE_BYTES) {
            let whole = pieces.next().await?;
            return Ok((whole.end(), self.put(file, whole.bytes).await?));
        }
        // Before anything is read, which may not be possible twice: a wrong endpoint, key or condition shows here.
        let place = self.begin(file, length).await?;
        self.unfinished_streams().insert(place.clone());
        let mut stored = self.append_all(&place, pieces).await;
        if stored.is_err() && !self.give_up(&place).await {
            stored = stored.map_err(|failure| leaving_pieces(failure, file));
        }
        self.unfinished_streams().remove(&place);
        stored
    }

    /// Aborts the uploads of streams that were interrupted: nothing can resume them.
    pub(crate) async fn abandon_streams(&self) {
        let places = std::mem::take(&mut *self.unfinished_streams());
        futures::future::join_all(places.iter().map(|place| self.give_up(place))).await;
    }

    fn unfinished_streams(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.unfinished_streams.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn append_all(
        &self,
        place: &str,
        mut pieces: Pieces<impl Stream<Item = Result<Bytes, Failure>> + Unpin>,
    ) -> Result<(u64, StoredFile), Failure> {
        let mut piece = pieces.next().await?;
        while !piece.is_last {
            let sending = async move { self.append(place, &piece).await };
            piece = if pieces.length.is_none() {
                // The writer of a pipe works meanwhile.
                futures::try_join!(sending, pieces.next())?.1
            } else {
                sending.await?;
                pieces.next().await?
            };
        }
        Ok((piece.end(), self.append(place, &piece).await?))
    }
}

/// A stream that is cut into the pieces of an upload.
struct Pieces<S> {
    body: S,
    /// What came and was not taken.
    rest: Bytes,
    /// Bytes that were taken.
    offset: u64,
    /// Bytes of the whole, if they are known.
    length: Option<u64>,
    /// Bytes in each piece but the last.
    piece: u64,
}

impl<S: Stream<Item = Result<Bytes, Failure>> + Unpin> Pieces<S> {
    /// The last piece is empty if a stream of unknown length ends where a piece does. Not cancel-safe.
    async fn next(&mut self) -> Result<Piece, Failure> {
        let wanted = self.length.map_or(self.piece, |length| self.piece.min(length - self.offset)) as usize;
        let mut bytes = BytesMut::with_capacity(wanted);
        loop {
            bytes.extend_from_slice(&self.rest.split_to(self.rest.len().min(wanted - bytes.len())));
            if bytes.len() == wanted {
                break;
            }
            match self.body.next().await {
                Some(more) => self.rest = more?,
                None if self.length.is_none() => break,
                None => {
                    let ended = Failure::new(Exit::Network, "it ended before all of its bytes had come");
                    return Err(ended.advise("repeat it"));
                }
            }
        }
        let offset = self.offset;
        self.offset += bytes.len() as u64;
        let is_last = bytes.len() < wanted || self.length == Some(self.offset);
        Ok(Piece { offset, bytes: bytes.freeze(), is_last })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::stream;

    /// Eight bytes in pieces, with their offsets, up to the last one.
    async fn cut(length: Option<u64>, piece: u64) -> Result<Vec<String>, Exit> {
        let came = [&b"ab"[..], b"", b"cdefg", b"h"].map(|piece| Ok(Bytes::from_static(piece)));
        let mut pieces = Pieces { body: stream::iter(came), rest: Bytes::new(), offset: 0, length, piece };
        let mut all = Vec::new();
        loop {
            let piece = pieces.next().await.map_err(|failure| failure.exit)?;
            all.push(format!("{}:{}", piece.offset, piece.bytes.escape_ascii()));
            if piece.is_last {
                return Ok(all);
            }
        }
    }

    #[tokio::test]
    async fn a_stream_is_taken_as_it_is_wanted_whatever_it_comes_in() {
        assert_eq!(cut(Some(8), 3).await.unwrap(), ["0:abc", "3:def", "6:gh"]);
        assert_eq!(cut(Some(8), 4).await.unwrap(), ["0:abcd", "4:efgh"]);
        assert_eq!(cut(Some(0), 4).await.unwrap(), ["0:"]);
        assert_eq!(cut(Some(9), 4).await, Err(Exit::Network));
    }

    #[tokio::test]
    async fn a_stream_of_unknown_length_ends_with_a_short_piece() {
        assert_eq!(cut(None, 3).await.unwrap(), ["0:abc", "3:def", "6:gh"]);
        assert_eq!(cut(None, 4).await.unwrap(), ["0:abcd", "4:efgh", "8:"]);
        assert_eq!(cut(None, 9).await.unwrap(), ["0:abcdefgh"]);
    }
}
