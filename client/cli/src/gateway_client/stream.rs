//! Storing a stream through a gateway. An interrupted one restarts: its bytes may differ the second time.

use super::{GatewayClient, NewFile, PIECE_BYTES, StoredFile};
use crate::failure::{Exit, Failure};
use bytes::{Bytes, BytesMut};
use futures::{Stream, StreamExt as _};

impl GatewayClient {
    /// Stores the `length` bytes of a stream. Memory: a piece.
    pub(crate) async fn store(
        &self,
        file: &NewFile,
        length: u64,
        body: impl Stream<Item = Result<Bytes, Failure>> + Unpin,
    ) -> Result<StoredFile, Failure> {
        let mut body = Pieces { body, rest: Bytes::new() };
        if length <= PIECE_BYTES {
            return self.put(file, body.next(length).await?).await;
        }
        let (place, piece) = self.begin(file, length).await?;
        let stored = self.append_all(&place, (length, piece), body).await;
        if stored.is_err() {
            self.give_up(&place).await;
        }
        stored
    }

    async fn append_all(
        &self,
        place: &str,
        (length, piece): (u64, u64),
        mut body: Pieces<impl Stream<Item = Result<Bytes, Failure>> + Unpin>,
    ) -> Result<StoredFile, Failure> {
        let mut at = 0;
        loop {
            let bytes = body.next(piece.min(length - at)).await?;
            let sent = bytes.len() as u64;
            let receipt = self.piece(place, (at, bytes)).await?;
            at += sent;
            if at == length {
                return Ok(receipt);
            }
        }
    }
}

/// A stream that is taken in pieces of any length.
struct Pieces<S> {
    body: S,
    /// What came and was not taken.
    rest: Bytes,
}

impl<S: Stream<Item = Result<Bytes, Failure>> + Unpin> Pieces<S> {
    /// The next `length` bytes.
    async fn next(&mut self, length: u64) -> Result<Bytes, Failure> {
        let length = length as usize;
        let mut piece = BytesMut::with_capacity(length);
        loop {
            let taken = self.rest.split_to(self.rest.len().min(length - piece.len()));
            piece.extend_from_slice(&taken);
            if piece.len() == length {
                return Ok(piece.freeze());
            }
            let ended = || Failure::new(Exit::Network, "it ended before all of its bytes had come").advise("repeat it");
            self.rest = self.body.next().await.ok_or_else(ended)??;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::stream;

    #[tokio::test]
    async fn a_stream_is_taken_as_it_is_wanted_whatever_it_comes_in() {
        let came = [&b"ab"[..], b"", b"cdefg", b"h"].map(|piece| Ok(Bytes::from_static(piece)));
        let mut pieces = Pieces { body: stream::iter(came), rest: Bytes::new() };
        for expected in [&b""[..], b"abc", b"de", b"fgh"] {
            assert_eq!(pieces.next(expected.len() as u64).await.unwrap(), expected);
        }
        assert_eq!(pieces.next(1).await.unwrap_err().exit, Exit::Network);
    }
}
