//! Records that will share one sync, and everything that becomes true with it.

use super::super::pack::{PackKey, Position, RecordHeader, SECTOR_BYTES, encode_head};
use super::active::{ActivePack, Synced};
use super::changes::Changes;
use super::cold_runs::ColdRuns;
use super::inflight::InflightWrite;
use super::job::{Answer, AppendError};
use super::stage::Purpose;
use bytes::Bytes;
use cairn_common::chunk::{ChunkAddress, VerifiedChunk};
use cairn_common::ids::Stamp;
use std::io;

/// What fills a record up to a sector.
static PADDING: [u8; SECTOR_BYTES as usize] = [0; SECTOR_BYTES as usize];

/// Reports the result to a waiter.
type Acknowledge = Box<dyn FnOnce(Result<(), AppendError>) + Send>;

/// Where a group goes.
struct GroupPosition {
    key: PackKey,
    start: u32,
    end: u32,
    /// Length of the pack.
    size: u32,
    is_for_backups: bool,
}

/// A group that is being put together. Nothing of it is on disk or visible before it is committed.
pub(super) struct CommitGroup {
    place: Option<GroupPosition>,
    pieces: Vec<Bytes>,
    /// Its chunks that are not expected to be read soon.
    cold: ColdRuns,
    pub(super) changes: Changes,
    /// How many of its tombstones compaction has copied.
    pub(super) kept_tombstones: u64,
    acknowledge: Vec<Acknowledge>,
    /// Whether an answer promises durability.
    promises: bool,
    arrivals: Vec<InflightWrite>,
}

impl CommitGroup {
    /// An empty group that will be written at the end of `pack`. Without one it can take neither records nor promises.
    pub(super) fn new(pack: Option<&ActivePack>, changes: Changes) -> CommitGroup {
        let place = pack.map(|pack| {
            let start = pack.end().offset;
            GroupPosition {
                key: pack.key.clone(),
                start,
                end: start,
                size: pack.size(),
                is_for_backups: pack.is_for_backups(),
            }
        });
        CommitGroup {
            place,
            pieces: Vec::new(),
            cold: ColdRuns::default(),
            changes,
            kept_tombstones: 0,
            acknowledge: Vec::new(),
            promises: false,
            arrivals: Vec::new(),
        }
    }

    /// Whether there is a pack with space for `bytes` more of this purpose.
    pub(super) fn fits(&self, bytes: u32, purpose: Purpose) -> bool {
        let takes = |place: &GroupPosition| purpose != Purpose::Chunk || !place.is_for_backups;
        self.place.as_ref().is_some_and(|place| takes(place) && bytes <= place.size - place.end)
    }

    /// Bytes of records so far.
    pub(super) fn bytes(&self) -> u32 {
        self.place.as_ref().map_or(0, |place| place.end - place.start)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.acknowledge.is_empty() && self.pieces.is_empty() && self.changes.is_empty()
    }

    /// Adds the record of a chunk, which fits; returns its position.
    pub(super) fn append_chunk(&mut self, chunk: &VerifiedChunk, touched: Stamp) -> Position {
        let before = self.bytes();
        let header = |offset, start| RecordHeader::chunk(chunk, touched, offset, start);
        let position = self.append(chunk.proof(), Some(chunk.data()), header);
        if chunk.is_cold() {
            self.cold.add(before..self.bytes());
        }
        position
    }

    /// Adds the record of a removal, which fits; returns its position.
    pub(super) fn append_tombstone(&mut self, address: ChunkAddress) -> Position {
        self.append(&[], None, |offset, start| RecordHeader::tombstone(address, offset, start))
    }

    fn append(
        &mut self,
        outboard: &[u8],
        body: Option<&Bytes>,
        header: impl FnOnce(u32, u32) -> RecordHeader,
    ) -> Position {
        let place = self.place.as_mut().expect("records are added where they fit");
        let header = header(place.end, place.start);
        let position = Position { pack: place.key.number(), offset: place.end };
        let mut head = Vec::with_capacity(outboard.len() + 256);
        encode_head(&header, outboard, &place.key, &mut head);
        let padding = header.record_bytes() as usize - head.len() - header.stored_length as usize;
        self.pieces.push(head.into());
        self.pieces.extend(body.cloned());
        self.pieces.push(Bytes::from_static(&PADDING[..padding]));
        place.end += header.record_bytes();
        position
    }

    /// `answer` gets `value` once everything before it in the volume is durable.
    pub(super) fn promise<T: Send + 'static>(&mut self, answer: Answer<T>, value: T) {
        self.promises = true;
        self.tell(answer, value);
    }

    /// `answer` gets `value` once the changes of this group are visible.
    pub(super) fn tell<T: Send + 'static>(&mut self, answer: Answer<T>, value: T) {
        self.acknowledge.push(Box::new(move |result| {
            // The caller may have dropped the receiver.
            let _ = answer.send(result.map(|()| value));
        }));
    }

    /// The chunk has come once the changes of this group are visible.
    pub(super) fn bring(&mut self, arrival: InflightWrite) {
        self.arrivals.push(arrival);
    }

    /// Writes the records and makes them durable. `None`: there is nothing to make durable. A group that only confirms what is
    /// there syncs as well, so that its time does not tell that it had nothing to write (P5).
    pub(super) fn make_durable(&self, pack: Option<&mut ActivePack>) -> io::Result<Option<Synced>> {
        if self.pieces.is_empty() && !self.promises {
            return Ok(None);
        }
        let (Some(place), Some(pack)) = (&self.place, pack) else { return Ok(Some(Synced::nothing_was_written())) };
        let bytes: usize = self.pieces.iter().map(Bytes::len).sum();
        assert_eq!(bytes, self.bytes() as usize, "a group that does not fill its place");
        assert_eq!(pack.end(), Position { pack: place.key.number(), offset: place.start }, "a group for another place");
        if self.pieces.is_empty() {
            pack.write_pulse()?;
        } else {
            pack.write(&self.cold.split(&self.pieces, self.bytes()))?;
        }
        let synced = pack.sync()?;
        pack.advance(place.end, &synced);
        Ok(Some(synced))
    }

    /// Splits off what is left to do: the changes, and the answers.
    pub(super) fn into_parts(self) -> (Changes, GroupWaiters) {
        let CommitGroup { changes, acknowledge, promises, arrivals, .. } = self;
        (changes, GroupWaiters { acknowledge, promises, _arrivals: arrivals })
    }
}

/// The waiters of a group.
pub(super) struct GroupWaiters {
    acknowledge: Vec<Acknowledge>,
    promises: bool,
    _arrivals: Vec<InflightWrite>,
}

impl GroupWaiters {
    /// All is done. `synced` is the proof, and may be missing only where nothing was promised.
    pub(super) fn succeed(self, synced: Option<&Synced>) {
        assert!(synced.is_some() || !self.promises, "a promise without a sync");
        self.acknowledge.into_iter().for_each(|acknowledge| acknowledge(Ok(())));
    }

    /// Nothing of it may be relied on.
    pub(super) fn fail(self, error: &AppendError) {
        self.acknowledge.into_iter().for_each(|acknowledge| acknowledge(Err(error.clone())));
    }
}
