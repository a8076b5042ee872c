//! Bringing a download's bytes to its file. Those of a large one bypass the page cache: docs/decisions/0027-reading-from-the-disk.md.

use super::Partial;
use crate::attributes::LocalAttributes;
use crate::failure::Failure;
use crate::platform;
use bytes::Bytes;
use cairn_common::seam::Pool;
use futures::{Stream, StreamExt as _};
use std::io;
use std::sync::{Arc, LazyLock};
use tokio::sync::mpsc;

/// Pieces between the network and the disk.
const PIECES_WAITING: usize = 4;
/// So much of a download goes through the page cache, where the next program finds a smaller file.
const CACHED_BYTES: usize = 32 << 20;
/// Bytes of a direct write. It begins at a multiple of this.
const BLOCK_BYTES: usize = 8 << 20;
/// Memory for direct writes is aligned to this.
const PAGE_BYTES: usize = 4096;
/// Blocks of a download: one is filled while the other is written.
const BLOCKS: usize = 2;

/// Each download that is being written has a clone.
static DOWNLOADS: LazyLock<Arc<()>> = LazyLock::new(Arc::default);

enum Message {
    Piece(Bytes),
    /// Only the last one is not full.
    Block(Block),
    End,
}

/// Writes `body` after the first `kept` bytes of `partial` and gives it its name. `Ok`: durable under that name, bytes of the whole
/// file. `Err`, and dropping the future: the name has what it had before or, after the last byte, the whole file. Holds a few pieces and two blocks at most.
pub(crate) async fn write_file(
    pool: &Pool,
    (partial, kept): (Partial, u64),
    body: impl Stream<Item = Result<Bytes, Failure>> + Unpin,
    attributes: LocalAttributes,
) -> Result<u64, Failure> {
    let ((writer, messages), (emptied, empty)) = (mpsc::channel(PIECES_WAITING), mpsc::channel(BLOCKS));
    let target = partial.target.clone();
    let writing = pool.run(move || write((partial, kept), messages, &emptied, attributes));
    let feeder = Feeder { writer, empty, length: kept, block: None, downloads: Arc::clone(&DOWNLOADS) };
    let (written, fed) = tokio::join!(writing, feeder.feed(body));
    written.map_err(|error| Failure::local(&target, "write the file", &error))?;
    fed
}

/// Blocks on the disk until the messages end. By giving blocks to `emptied` it offers to write them directly.
fn write(
    (mut partial, kept): (Partial, u64),
    mut messages: mpsc::Receiver<Message>,
    emptied: &mpsc::Sender<Block>,
    attributes: LocalAttributes,
) -> io::Result<()> {
    partial.keep(kept)?;
    let mut cached = 0;
    while let Some(message) = messages.blocking_recv() {
        match message {
            Message::Piece(piece) => {
                partial.write(&piece)?;
                let was_small = cached < CACHED_BYTES;
                cached = cached.saturating_add(piece.len());
                if was_small && cached >= CACHED_BYTES && platform::takes_direct_writes(&partial.file) {
                    (0..BLOCKS).for_each(|_| drop(emptied.try_send(Block::new())));
                }
            }
            Message::Block(block) if block.bytes().len() < BLOCK_BYTES => partial.write(block.bytes())?,
            Message::Block(mut block) => {
                partial.write_directly(block.bytes())?;
                block.memory.truncate(block.start);
                let _unwanted = emptied.try_send(block);
            }
            Message::End => return partial.finish(attributes),
        }
    }
    Ok(())
}

/// Aligned memory for [`BLOCK_BYTES`].
struct Block {
    /// It never grows, so it stays aligned.
    memory: Vec<u8>,
    start: usize,
}

impl Block {
    fn new() -> Block {
        let mut memory = Vec::<u8>::with_capacity(PAGE_BYTES + BLOCK_BYTES);
        let start = memory.as_ptr().addr().wrapping_neg() % PAGE_BYTES;
        memory.resize(start, 0);
        Block { memory, start }
    }

    fn bytes(&self) -> &[u8] {
        &self.memory[self.start..]
    }
}

/// The network's side. Its functions return `None` if the writer has ended, which then has the error.
struct Feeder {
    writer: mpsc::Sender<Message>,
    empty: mpsc::Receiver<Block>,
    /// Of the file, with the bytes that are still on their way to it.
    length: u64,
    /// The one that is being filled.
    block: Option<Block>,
    /// A clone of [`DOWNLOADS`]: with two in all, this download is alone.
    downloads: Arc<()>,
}

impl Feeder {
    async fn feed(mut self, mut body: impl Stream<Item = Result<Bytes, Failure>> + Unpin) -> Result<u64, Failure> {
        let ended = loop {
            match body.next().await {
                Some(Ok(piece)) => {
                    if self.push(piece).await.is_none() {
                        return Ok(self.length);
                    }
                }
                Some(Err(failure)) => break Err(failure),
                None => break Ok(self.length),
            }
        };
        // Also after a failure: the next download continues behind it.
        let last = self.block.map(Message::Block);
        for message in last.into_iter().chain(ended.is_ok().then_some(Message::End)) {
            let _writer_has_the_error = self.writer.send(message).await;
        }
        ended
    }

    async fn push(&mut self, mut piece: Bytes) -> Option<()> {
        while !piece.is_empty() {
            let room = BLOCK_BYTES - (self.length % BLOCK_BYTES as u64) as usize;
            let part = piece.split_to(room.min(piece.len()));
            self.length += part.len() as u64;
            let is_full = part.len() == room;
            match &mut self.block {
                Some(block) => block.memory.extend_from_slice(&part),
                None => self.writer.send(Message::Piece(part)).await.ok()?,
            }
            if is_full {
                self.next_block().await?;
            }
        }
        (!self.writer.is_closed()).then_some(())
    }

    async fn next_block(&mut self) -> Option<()> {
        let had_block = self.block.is_some();
        if let Some(full) = self.block.take() {
            self.writer.send(Message::Block(full)).await.ok()?;
        }
        // Between the blocks of one download and the syncs of others, a hard disk would seek.
        if Arc::strong_count(&self.downloads) <= 2 {
            self.block = if had_block { Some(self.empty.recv().await?) } else { self.empty.try_recv().ok() };
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::DiskFull;
    use super::*;
    use crate::failure::Exit;
    use futures::stream;
    use std::ops::Range;

    fn body_of(length: usize) -> Bytes {
        let mut body = vec![0; length];
        blake3::Hasher::new().finalize_xof().fill(&mut body);
        body.into()
    }

    /// Empty, small, and longer than a block.
    fn pieces(mut body: Bytes) -> impl Stream<Item = Result<Bytes, Failure>> + Unpin {
        let lengths = [1, 0, 300_001, 4096, BLOCK_BYTES + 7, 999_999].into_iter().cycle();
        stream::iter(
            lengths.map_while(move |length| (!body.is_empty()).then(|| Ok(body.split_to(length.min(body.len()))))),
        )
    }

    /// The numbers of the blocks in which a feeder passes on a file. Another download runs while it has `shared` bytes.
    async fn blocks_of(kept: usize, length: usize, shared: Range<usize>) -> Vec<usize> {
        let ((writer, mut messages), (emptied, empty)) = (mpsc::channel(1), mpsc::channel(1));
        let (body, all, mut another) = (body_of(length), Arc::new(()), None);
        let feeder = Feeder { writer, empty, length: kept as u64, block: None, downloads: Arc::clone(&all) };
        let (mut file, mut blocks, mut fed) = (body[..kept].to_vec(), Vec::new(), kept);
        drop(emptied.try_send(Block::new()));
        let rest = pieces(body.slice(kept..)).inspect(|piece| {
            another = shared.contains(&fed).then(|| Arc::clone(&all));
            fed += piece.as_ref().unwrap().len();
        });
        let writing = async {
            loop {
                match messages.recv().await.unwrap() {
                    Message::Piece(piece) => file.extend_from_slice(&piece),
                    Message::Block(block) => {
                        assert!(file.len().is_multiple_of(BLOCK_BYTES));
                        assert!(block.bytes().as_ptr().addr().is_multiple_of(PAGE_BYTES));
                        blocks.push(file.len() / BLOCK_BYTES);
                        file.extend_from_slice(block.bytes());
                        drop(emptied.try_send(Block::new()));
                    }
                    Message::End => break,
                }
            }
        };
        assert_eq!(tokio::join!(feeder.feed(rest), writing).0, Ok(length as u64));
        assert!(file == body);
        blocks
    }

    #[tokio::test]
    async fn blocks_begin_at_a_multiple_of_their_length_while_no_other_download_runs() {
        assert_eq!(blocks_of(0, 2 * BLOCK_BYTES, 0..0).await, [1, 2]);
        assert_eq!(blocks_of(12_345, 2 * BLOCK_BYTES + 1, 0..0).await, [1, 2]);
        assert_eq!(blocks_of(BLOCK_BYTES - 1, 3 * BLOCK_BYTES - 1, 0..0).await, [1, 2]);
        assert_eq!(blocks_of(0, 4 * BLOCK_BYTES - 1, BLOCK_BYTES..2 * BLOCK_BYTES).await, [1, 3]);
    }

    #[tokio::test]
    async fn a_large_download_that_broke_off_keeps_every_byte_and_goes_on() {
        let (folder, pool) = (tempfile::tempdir().unwrap(), Pool::new(1));
        let (target, half) = (folder.path().join("f"), CACHED_BYTES + 4 * BLOCK_BYTES + 777);
        let (body, open) = (body_of(2 * half), || Partial::open(&target, &DiskFull::default()).unwrap());
        let broken = pieces(body.slice(..half)).chain(stream::iter([Err(Failure::new(Exit::Network, "gone"))]));
        let failed = write_file(&pool, (open(), 0), broken, LocalAttributes::default()).await;
        assert_eq!((failed.unwrap_err().exit, open().length()), (Exit::Network, half as u64));
        let rest = pieces(body.slice(half..));
        let written = write_file(&pool, (open(), half as u64), rest, LocalAttributes::default()).await;
        assert_eq!(written, Ok(body.len() as u64));
        assert!(std::fs::read(&target).unwrap() == body);
    }

    #[tokio::test]
    async fn a_failed_write_ends_the_download_before_the_next_block_is_full() {
        let ((writer, _), (_, empty)) = (mpsc::channel(1), mpsc::channel(1));
        let feeder = Feeder { writer, empty, length: 0, block: Some(Block::new()), downloads: Arc::default() };
        assert_eq!(feeder.feed(pieces(body_of(1000))).await, Ok(1));
    }

    #[test]
    fn direct_writes_are_synced_early_too() {
        let (folder, mut block) = (tempfile::tempdir().unwrap(), Block::new());
        let mut partial = Partial::open(&folder.path().join("f"), &DiskFull::default()).unwrap();
        block.memory.resize(block.start + BLOCK_BYTES, 7);
        partial.early.wrote_directly(&partial.file, (256 << 20) - BLOCK_BYTES).unwrap();
        assert!(!partial.early.has_begun());
        partial.write_directly(block.bytes()).unwrap();
        assert!(partial.early.has_begun());
    }

    #[test]
    fn a_direct_write_that_is_refused_goes_through_the_cache() {
        let folder = tempfile::tempdir().unwrap();
        let (target, body) = (folder.path().join("f"), body_of(3 * PAGE_BYTES));
        let mut partial = Partial::open(&target, &DiskFull::default()).unwrap();
        for unaligned in [&body[..1], &body[1..5000]] {
            partial.write_directly(unaligned).unwrap();
        }
        partial.write(&body[5000..]).unwrap();
        partial.finish(LocalAttributes::default()).unwrap();
        assert!(std::fs::read(&target).unwrap() == body);
    }
}
