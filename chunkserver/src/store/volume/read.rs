//! Reading chunks, and checking them against the disk.
//!
//! A read looks a chunk up once, caches its location together with its outboard, and then serves any groups of it with one
//! pread. It does not check what it serves: the reader does, at the last place that handles the bytes (P3). The reader reports
//! bad bytes, and then the replica is verified from disk.

use super::super::index::{ChunkRow, IndexError, QuarantineReason, QuarantinedRow};
use super::super::lru::Lru;
use super::super::pack::{HEADER_BYTES, PackNumber, RecordError, WholeRecord, read_record};
use super::hang::HangState;
use super::shared::Shared;
use super::turns::{ClientTurn, DiskTurns};
use bytes::Bytes;
use cairn_common::chunk::{ChunkAddress, Outboard};
use cairn_common::limits::LOCATIONS_CACHED_MAX;
use cairn_common::seam::{DiskErrorKind, DiskFile, Shortage};
use cairn_common::stripe::{HEAD_MAX_BYTES, StripeHead};
use std::io;
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

/// A chunk that cannot be read here.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// It is not on this volume.
    #[error("the chunk is not here")]
    Absent,
    /// The disk cannot read its bytes.
    #[error("the replica cannot be read: {0}")]
    Disk(#[from] io::Error),
    /// The index does not say where it is.
    #[error(transparent)]
    Index(#[from] IndexError),
}

impl ReadError {
    /// What was lacking, if that is all that was wrong.
    pub fn shortage(&self) -> Option<Shortage> {
        match self {
            ReadError::Absent => None,
            ReadError::Disk(error) => Shortage::of(error),
            ReadError::Index(error) => error.shortage(),
        }
    }
}

/// A chunk that was found and can be read, also while it is being moved or removed.
#[derive(Clone)]
pub(crate) struct ChunkReader {
    location: Arc<Location>,
    file: Arc<dyn DiskFile>,
    turns: Arc<DiskTurns>,
    hangs: Arc<HangState>,
    /// If its outboard came from the disk: its bytes follow, and upkeep is not to come between.
    _turn: Option<Arc<ClientTurn>>,
}

impl ChunkReader {
    fn new(shared: &Shared, location: Arc<Location>, file: Arc<dyn DiskFile>, turn: Option<ClientTurn>) -> ChunkReader {
        let (turns, hangs) = (Arc::clone(&shared.turns), Arc::clone(&shared.hangs));
        ChunkReader { location, file, turns, hangs, _turn: turn.map(Arc::new) }
    }

    /// Length of the chunk, or of a fragment's body, in bytes.
    pub(crate) fn length(&self) -> u32 {
        self.location.body_length
    }

    /// Chaining values of its groups, or a fragment's head, as they were stored.
    pub(crate) fn outboard(&self) -> &Bytes {
        &self.location.outboard
    }

    /// Bytes of the chunk, as they are on disk or in its cache. The range must be within the chunk. Blocks on the disk.
    pub(crate) fn read(&self, start: u32, end: u32) -> io::Result<Bytes> {
        self.hangs.check_reads().map_err(io::Error::other)?;
        let (_turn, mut bytes) = (self.turns.for_client(), vec![0; (end - start) as usize]);
        self.file.read_exact_at(&mut bytes, self.offset(start, end))?;
        Ok(bytes.into())
    }

    /// The same, if the page cache has all of them.
    pub(crate) fn read_cached(&self, start: u32, end: u32) -> Option<Bytes> {
        self.file.read_cached((end - start) as usize, self.offset(start, end))
    }

    /// Where in its pack a range of the chunk begins.
    fn offset(&self, start: u32, end: u32) -> u64 {
        let row = &self.location.row;
        assert!(start <= end && end <= self.length(), "{start}..{end} of {} bytes", self.length());
        let body = u64::from(row.position.offset) + HEADER_BYTES as u64 + self.location.outboard.len() as u64;
        body + u64::from(start)
    }
}

#[derive(Debug)]
struct Location {
    row: ChunkRow,
    outboard: Bytes,
    body_length: u32,
}

/// Locations of recently read chunks.
pub(super) struct Locations {
    state: Mutex<(Lru<ChunkAddress, Arc<Location>>, u64)>,
}

impl Default for Locations {
    fn default() -> Locations {
        Locations { state: Mutex::new((Lru::new(LOCATIONS_CACHED_MAX), 0)) }
    }
}

impl Locations {
    /// Forgets chunks that moved or were removed.
    pub(super) fn forget(&self, moved: &[ChunkAddress]) {
        if moved.is_empty() {
            return;
        }
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.1 += 1;
        moved.iter().for_each(|address| state.0.remove(address));
    }

    /// The cached location, and the number of invalidations so far.
    fn get(&self, address: &ChunkAddress) -> (Option<Arc<Location>>, u64) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        (state.0.get(address), state.1)
    }

    /// Remembers what was looked up after `forgettings`, unless something was forgotten since.
    fn remember(&self, address: ChunkAddress, location: Arc<Location>, forgettings: u64) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if state.1 == forgettings {
            state.0.insert(address, location);
        }
    }
}

/// Most bytes of a chunk that are asked for before its outboard is read.
const PREFETCH_MAX_BYTES: usize = 256 << 10;

/// How often a look-up is repeated when the pack it named is gone: compaction moved the chunk meanwhile.
const LOOKUPS_MAX: u32 = 3;

/// A chunk that was read lately, from a pack that is open. Never waits for the disk.
pub(super) fn open_known(shared: &Shared, address: &ChunkAddress) -> Option<ChunkReader> {
    let location = shared.locations.get(address).0?;
    let file = shared.known_file(location.row.position.pack)?;
    Some(ChunkReader::new(shared, location, file, None))
}

/// Finds a chunk for reading, of which the bytes `first` are read next. Blocks on the disk.
pub(super) fn open(shared: &Shared, address: &ChunkAddress, first: &Range<u32>) -> Result<ChunkReader, ReadError> {
    let mut tries = 0;
    loop {
        tries += 1;
        match open_once(shared, address, first) {
            Err(ReadError::Disk(error)) if error.kind() == io::ErrorKind::NotFound && tries < LOOKUPS_MAX => {
                shared.locations.forget(&[*address]);
            }
            result => return result,
        }
    }
}

fn open_once(shared: &Shared, address: &ChunkAddress, first: &Range<u32>) -> Result<ChunkReader, ReadError> {
    let (known, forgettings) = shared.locations.get(address);
    if let Some(location) = known {
        let file = shared.file(location.row.position.pack)?;
        return Ok(ChunkReader::new(shared, location, file, None));
    }
    let row = shared.ask_index(|index| index.get(address))?.ok_or(ReadError::Absent)?;
    let (turn, file) = (shared.turns.for_client(), shared.file(row.position.pack)?);
    if (1..row.length).contains(&first.start) {
        // They are a seek away from the outboard. Asked for together, the two wait only once for what else the disk does.
        let from = u64::from(row.position.offset) + HEADER_BYTES as u64 + u64::from(first.start);
        file.prefetch(from, first.len().min(PREFETCH_MAX_BYTES) as u64 + u64::from(HEAD_MAX_BYTES));
    }
    let outboard = read_proof(&*file, address, row.position.offset, row.length)?;
    let body_length = row.length - if address.is_fragment() { outboard.len() as u32 } else { 0 };
    let location = Arc::new(Location { row, outboard, body_length });
    shared.locations.remember(*address, Arc::clone(&location), forgettings);
    Ok(ChunkReader::new(shared, location, file, Some(turn)))
}

/// The outboard or the head of the record at `offset`, not checked. A head that is too damaged to have a length is empty, which readers notice.
pub(super) fn read_proof(file: &dyn DiskFile, address: &ChunkAddress, offset: u32, length: u32) -> io::Result<Bytes> {
    let most = if address.is_fragment() { length.min(HEAD_MAX_BYTES) as usize } else { Outboard::encoded_len(length) };
    let mut proof = vec![0; most];
    if !proof.is_empty() {
        file.read_exact_at(&mut proof, u64::from(offset) + HEADER_BYTES as u64)?;
    }
    if address.is_fragment() {
        proof.truncate(StripeHead::length_in(&proof).unwrap_or(0));
        proof.shrink_to_fit();
    }
    Ok(proof.into())
}

/// What the disk says about a chunk.
pub(super) enum Checked {
    /// It is not here.
    Absent,
    /// Its record was read from the disk, and is right.
    Good(ChunkRow, WholeRecord),
    /// Its record is bad.
    Bad(ChunkRow, QuarantinedRow),
}

/// Reads the record of a chunk from the disk, past the page cache, and hashes it. A record that fails is read again,
/// so that one flipped bit on the way does not condemn a replica. Nor does an error that is not about its bytes.
pub(super) fn check(shared: &Shared, address: &ChunkAddress) -> Result<Checked, ReadError> {
    let mut tries = 0;
    loop {
        let Some(row) = shared.ask_index(|index| index.get(address))? else { return Ok(Checked::Absent) };
        tries += 1;
        match read_row(shared, address, &row) {
            Ok(record) => return Ok(Checked::Good(row, record)),
            Err(RecordError::Io(error)) if !DiskErrorKind::condemns(&error) => return Err(ReadError::Disk(error)),
            Err(_) if tries < LOOKUPS_MAX => {}
            Err(error) => {
                tracing::warn!(volume = %shared.identity.volume, %address, %error, "a replica is bad");
                return Ok(Checked::Bad(row, QuarantinedRow { length: row.length, why: reason(&error) }));
            }
        }
    }
}

fn reason(error: &RecordError) -> QuarantineReason {
    if matches!(error, RecordError::Io(_)) { QuarantineReason::Unreadable } else { QuarantineReason::Damaged }
}

/// Rereads a quarantined record. The inner error: why it is still bad.
pub(super) fn read_again(
    shared: &Shared,
    address: &ChunkAddress,
    row: &ChunkRow,
) -> Result<Result<WholeRecord, QuarantineReason>, ReadError> {
    // A file that was open while its disk was gone may fail for good.
    shared.forget_file(row.position.pack);
    match read_row(shared, address, row) {
        Ok(record) => Ok(Ok(record)),
        Err(RecordError::Io(error)) if !DiskErrorKind::condemns(&error) => Err(ReadError::Disk(error)),
        Err(error) => Ok(Err(reason(&error))),
    }
}

fn read_row(shared: &Shared, address: &ChunkAddress, row: &ChunkRow) -> Result<WholeRecord, RecordError> {
    let number: PackNumber = row.position.pack;
    let file = shared.file(number).inspect_err(|_| shared.forget_file(number))?;
    read_record(&*file, &shared.key(number), row.position.offset, address, row.length)
}
