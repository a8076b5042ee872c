//! Reading a backup from a file.

use super::{BackupError, BackupHeader, MAGIC};
use crate::limits::FRAME_MAX_BYTES;
use crate::seam::DiskFile;
use crate::wire;

/// Bytes that are hashed at a time.
const PIECE_BYTES: usize = 1 << 20;
const HASH_BYTES: u64 = 32;

/// A backup in a file, whose hash is right.
pub struct BackupReader {
    file: Box<dyn DiskFile>,
    /// What it is of.
    pub header: BackupHeader,
    pages_at: u64,
}

impl BackupReader {
    /// Reads all of the file, and checks it. Blocks.
    pub fn open(file: Box<dyn DiskFile>) -> Result<BackupReader, BackupError> {
        let length = file.len()?;
        let mut magic = [0; MAGIC.len()];
        if length < MAGIC.len() as u64 + 8 + HASH_BYTES {
            return Err(BackupError::NotABackup);
        }
        file.read_exact_at(&mut magic, 0)?;
        if magic != *MAGIC {
            return Err(BackupError::NotABackup);
        }
        let (hashed, mut hasher, mut at) = (length - HASH_BYTES, blake3::Hasher::new(), 0);
        let mut piece = vec![0; PIECE_BYTES];
        while at < hashed {
            let part = &mut piece[..usize::try_from(hashed - at).unwrap_or(PIECE_BYTES).min(PIECE_BYTES)];
            file.read_exact_at(part, at)?;
            hasher.update(part);
            at += part.len() as u64;
        }
        let mut expected = [0; HASH_BYTES as usize];
        file.read_exact_at(&mut expected, hashed)?;
        if hasher.finalize() != blake3::Hash::from_bytes(expected) {
            return Err(BackupError::Damaged);
        }
        let (header, pages_at) = read_piece(file.as_ref(), MAGIC.len() as u64)?;
        let header = wire::decode(&header).map_err(|_| BackupError::NotABackup)?;
        Ok(BackupReader { file, header, pages_at })
    }

    /// Gives every page to `each`, in order. Blocks. Stops at the first error of either side.
    pub fn pages<E: From<BackupError>>(&self, mut each: impl FnMut(&[u8]) -> Result<(), E>) -> Result<(), E> {
        let mut at = self.pages_at;
        loop {
            let (page, next) = read_piece(self.file.as_ref(), at)?;
            if page.is_empty() {
                return Ok(());
            }
            each(&page)?;
            at = next;
        }
    }
}

/// The piece at `at`, and where the next one is.
fn read_piece(file: &dyn DiskFile, at: u64) -> Result<(Vec<u8>, u64), BackupError> {
    let mut length = [0; 4];
    file.read_exact_at(&mut length, at)?;
    let length = u32::from_be_bytes(length) as usize;
    if length > FRAME_MAX_BYTES {
        return Err(BackupError::NotABackup);
    }
    let mut piece = vec![0; length];
    file.read_exact_at(&mut piece, at + 4)?;
    Ok((piece, at + 4 + length as u64))
}
