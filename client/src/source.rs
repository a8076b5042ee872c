//! Where the bytes of an upload come from.

use bytes::{Bytes, BytesMut};
use cairn_common::seam::Pool;
use futures::{Stream, StreamExt as _};
use std::fs::File;
use std::io::{self, Read as _};
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// Bytes in order, in pieces of any size. Every [`AsyncRead`] is one, and so is [`StreamSource`] around a stream.
pub trait ByteSource: Send {
    /// The next piece, not empty; `None` at the end. Need not be cancel-safe: an upload that is dropped drops its source.
    fn next(&mut self) -> impl Future<Output = io::Result<Option<Bytes>>> + Send;
}

/// Bytes asked for in one read of an [`AsyncRead`].
const READ_BYTES: usize = 256 << 10;

impl<R: AsyncRead + Unpin + Send> ByteSource for R {
    async fn next(&mut self) -> io::Result<Option<Bytes>> {
        let mut buffer = BytesMut::with_capacity(READ_BYTES);
        match self.read_buf(&mut buffer).await? {
            0 => Ok(None),
            _ => Ok(Some(buffer.freeze())),
        }
    }
}

/// A local file, from its current position. Like tokio's file, with one copy of the bytes fewer.
#[derive(Debug)]
pub struct FileSource {
    file: Arc<File>,
    pool: Pool,
    /// The last read has met the end, so a small file takes one turn on the pool.
    is_at_end: bool,
}

/// Bytes asked for in one read of a file.
const FILE_READ_BYTES: usize = 1 << 20;

impl FileSource {
    /// The rest of `file`, read on `pool`.
    pub fn new(file: File, pool: Pool) -> FileSource {
        FileSource { file: Arc::new(file), pool, is_at_end: false }
    }
}

impl ByteSource for FileSource {
    async fn next(&mut self) -> io::Result<Option<Bytes>> {
        if self.is_at_end {
            return Ok(None);
        }
        let file = Arc::clone(&self.file);
        let read = self.pool.run(move || {
            let mut bytes = Vec::with_capacity(FILE_READ_BYTES);
            file.take(FILE_READ_BYTES as u64).read_to_end(&mut bytes)?;
            io::Result::Ok(bytes)
        });
        let bytes = read.await?;
        self.is_at_end = bytes.len() < FILE_READ_BYTES;
        Ok((!bytes.is_empty()).then(|| bytes.into()))
    }
}

/// A stream of pieces as a source.
#[derive(Debug)]
pub struct StreamSource<S>(pub S);

impl<S, E> ByteSource for StreamSource<S>
where
    S: Stream<Item = Result<Bytes, E>> + Unpin + Send,
    E: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    async fn next(&mut self) -> io::Result<Option<Bytes>> {
        loop {
            match self.0.next().await {
                None => return Ok(None),
                Some(Ok(piece)) if piece.is_empty() => {}
                Some(Ok(piece)) => return Ok(Some(piece)),
                Some(Err(error)) => return Err(io::Error::other(error)),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_file_comes_whole_and_in_order() {
        let mut file = tempfile::tempfile().unwrap();
        let bytes: Vec<u8> = (0..2 * FILE_READ_BYTES as u32 + 5).map(|at| (at % 251) as u8).collect();
        io::Write::write_all(&mut file, &bytes).unwrap();
        io::Seek::rewind(&mut file).unwrap();
        let mut source = FileSource::new(file, Pool::new(1));
        let mut read = Vec::new();
        while let Some(piece) = source.next().await.unwrap() {
            assert!(!piece.is_empty());
            read.extend_from_slice(&piece);
        }
        assert!(read == bytes);
    }
}
