//! What can be stored: bytes in memory, a reader or a stream.

use crate::source::{ByteSource, StreamSource};
use bytes::Bytes;
use futures::stream::{BoxStream, Stream, StreamExt as _};
use std::fmt;
use std::io;
use tokio::io::AsyncRead;

/// The bytes of a file that is to be stored. Text, vectors, [`Bytes`] and a [`tokio::fs::File`] convert automatically; a file is read from its
/// current position.
pub struct Body(BodyKind);

enum BodyKind {
    Bytes(Bytes),
    Reader(Box<dyn AsyncRead + Send + Unpin>),
    Stream(BoxStream<'static, io::Result<Bytes>>),
}

impl Body {
    /// What a reader yields until its end. Its error fails the put, and nothing is stored.
    pub fn from_reader(reader: impl AsyncRead + Send + Unpin + 'static) -> Body {
        Body(BodyKind::Reader(Box::new(reader)))
    }

    /// What a stream yields until its end. Its error fails the put, and nothing is stored.
    pub fn from_stream<B, E>(stream: impl Stream<Item = Result<B, E>> + Send + 'static) -> Body
    where
        B: Into<Bytes>,
        E: Into<Box<dyn std::error::Error + Send + Sync>>,
    {
        Body(BodyKind::Stream(stream.map(|piece| piece.map(Into::into).map_err(io::Error::other)).boxed()))
    }

    /// How many bytes there are, if they are all in memory.
    pub(super) fn length(&self) -> Option<u64> {
        match &self.0 {
            BodyKind::Bytes(bytes) => Some(bytes.len() as u64),
            BodyKind::Reader(_) | BodyKind::Stream(_) => None,
        }
    }
}

impl ByteSource for Body {
    async fn next(&mut self) -> io::Result<Option<Bytes>> {
        match &mut self.0 {
            BodyKind::Bytes(bytes) => Ok(Some(std::mem::take(bytes)).filter(|bytes| !bytes.is_empty())),
            BodyKind::Reader(reader) => reader.next().await,
            BodyKind::Stream(stream) => StreamSource(stream).next().await,
        }
    }
}

impl fmt::Debug for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            BodyKind::Bytes(bytes) => write!(f, "Body({} bytes)", bytes.len()),
            BodyKind::Reader(_) => f.write_str("Body(reader)"),
            BodyKind::Stream(_) => f.write_str("Body(stream)"),
        }
    }
}

impl From<Bytes> for Body {
    fn from(bytes: Bytes) -> Body {
        Body(BodyKind::Bytes(bytes))
    }
}

impl From<Vec<u8>> for Body {
    fn from(bytes: Vec<u8>) -> Body {
        Bytes::from(bytes).into()
    }
}

impl From<String> for Body {
    fn from(text: String) -> Body {
        Bytes::from(text).into()
    }
}

/// Copies the bytes.
impl From<&[u8]> for Body {
    fn from(bytes: &[u8]) -> Body {
        Bytes::copy_from_slice(bytes).into()
    }
}

/// Copies the bytes.
impl<const N: usize> From<&[u8; N]> for Body {
    fn from(bytes: &[u8; N]) -> Body {
        bytes.as_slice().into()
    }
}

/// Copies the text.
impl From<&str> for Body {
    fn from(text: &str) -> Body {
        text.as_bytes().into()
    }
}

/// Copies the text.
impl From<&String> for Body {
    fn from(text: &String) -> Body {
        text.as_str().into()
    }
}

/// Copies the bytes.
impl From<&Vec<u8>> for Body {
    fn from(bytes: &Vec<u8>) -> Body {
        bytes.as_slice().into()
    }
}

/// From the file's current position to its end.
impl From<tokio::fs::File> for Body {
    fn from(file: tokio::fs::File) -> Body {
        Body::from_reader(file)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn read(body: impl Into<Body>) -> io::Result<Vec<u8>> {
        let (mut body, mut read) = (body.into(), Vec::new());
        while let Some(piece) = body.next().await? {
            assert!(!piece.is_empty());
            read.extend_from_slice(&piece);
        }
        Ok(read)
    }

    #[tokio::test]
    async fn whatever_holds_bytes_is_a_body() {
        let text = "some text";
        let owned = text.to_owned();
        for body in [
            Body::from(text),
            (&owned).into(),
            owned.clone().into(),
            text.as_bytes().into(),
            b"some text".into(),
            text.as_bytes().to_vec().into(),
            Bytes::from_static(b"some text").into(),
            Body::from_reader(&b"some text"[..]),
            Body::from_stream(futures::stream::iter(["some", "", " text"].map(Ok::<_, io::Error>))),
        ] {
            assert_eq!(read(body).await.unwrap(), text.as_bytes());
        }
        assert_eq!(read("").await.unwrap(), b"");
        let broken = futures::stream::iter([Ok("a"), Err("no more")]);
        assert_eq!(read(Body::from_stream(broken)).await.unwrap_err().to_string(), "no more");
    }
}
