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

    /// For servers whose clients can send a body again. If stalled sources keep other uploads from their memory, some with an error here are
    /// given up, with that error as [`PutError::Source`](crate::PutError::Source). Those with `None`, the default, wait however long it takes.
    fn shed_error() -> Option<io::Error> {
        None
    }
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
    /// A piece that was read before it was asked for.
    ahead: Option<Bytes>,
    /// The last read has met the end, so no turn on the pool is spent on finding it.
    is_at_end: bool,
}

/// Bytes asked for in one read of a file.
const FILE_READ_BYTES: usize = 1 << 20;

impl FileSource {
    /// The rest of `file`, read on `pool`.
    pub fn new(file: File, pool: Pool) -> FileSource {
        FileSource { file: Arc::new(file), pool, ahead: None, is_at_end: false }
    }

    /// The same for a thread that has just opened `file` and found it to have `length` bytes. A small one is read here and now, which saves
    /// a change of threads. Blocks on the disk, and fails as a read does. A wrong `length` costs only time.
    pub fn read_if_small(file: File, length: u64, pool: Pool) -> io::Result<FileSource> {
        let mut source = FileSource::new(file, pool);
        if length < FILE_READ_BYTES as u64 {
            // With room for the read that finds the end.
            source.ahead = Some(read_piece(&source.file, length as usize + 1)?);
        }
        Ok(source)
    }
}

/// [`FILE_READ_BYTES`], or fewer at the end of the file.
fn read_piece(file: &File, expected_bytes: usize) -> io::Result<Bytes> {
    let mut bytes = Vec::with_capacity(expected_bytes);
    file.take(FILE_READ_BYTES as u64).read_to_end(&mut bytes)?;
    Ok(bytes.into())
}

impl ByteSource for FileSource {
    async fn next(&mut self) -> io::Result<Option<Bytes>> {
        let bytes = match self.ahead.take() {
            Some(bytes) => bytes,
            None if self.is_at_end => return Ok(None),
            None => {
                let file = Arc::clone(&self.file);
                self.pool.run(move || read_piece(&file, FILE_READ_BYTES)).await?
            }
        };
        self.is_at_end = bytes.len() < FILE_READ_BYTES;
        Ok((!bytes.is_empty()).then_some(bytes))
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
    use futures::FutureExt as _;
    use std::io::{Seek as _, Write as _};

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

    fn file_of(bytes: &[u8]) -> File {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(bytes).and_then(|()| file.rewind()).unwrap();
        file
    }

    #[test]
    fn a_small_file_needs_no_thread_once_it_is_open() {
        let mut source = FileSource::read_if_small(file_of(b"small"), 5, Pool::new(0)).unwrap();
        assert_eq!(source.next().now_or_never().unwrap().unwrap().unwrap(), "small");
        assert_eq!(source.next().now_or_never().unwrap().unwrap(), None);
    }

    #[tokio::test]
    async fn a_file_is_read_whole_whatever_length_it_was_found_to_have() {
        let lengths = [0, 1, FILE_READ_BYTES - 1, FILE_READ_BYTES, 2 * FILE_READ_BYTES + 1];
        for (length, found) in lengths.into_iter().flat_map(|length| lengths.map(|found| (length, found))) {
            let bytes: Vec<u8> = (0..=250).cycle().take(length).collect();
            let mut source = FileSource::read_if_small(file_of(&bytes), found as u64, Pool::new(1)).unwrap();
            let mut read = Vec::new();
            while let Some(piece) = source.next().await.unwrap() {
                read.extend_from_slice(&piece);
            }
            assert!(read == bytes, "{length} bytes, found to be {found}");
        }
    }
}
