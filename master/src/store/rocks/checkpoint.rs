//! Copying a database as its files, without decoding a row.

use super::{RocksStore, StoreFolder, failed};
use crate::store::StoreError;
use bytes::Bytes;
use rocksdb::AsRawPtr as _;
use serde::{Deserialize, Serialize};
use std::ffi::CStr;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::Path;

/// The next bytes of a file. The pages of one file follow each other, and each file has at least one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilePage {
    /// Within the database's directory.
    pub name: String,
    /// May be empty.
    pub bytes: Bytes,
}

impl FilePage {
    /// BLAKE3 over it and the digest of the pages before.
    pub fn digest(&self, previous: &[u8; 32]) -> [u8; 32] {
        let named = blake3::keyed_hash(previous, self.name.as_bytes());
        *blake3::keyed_hash(named.as_bytes(), &self.bytes).as_bytes()
    }
}

/// Hard links to the files that a database had at one position. They hold their space until they are exported, or this is dropped.
#[derive(Debug)]
pub struct Checkpoint(StoreFolder);

impl RocksStore {
    /// Flushes, and links the files into `folder`, which must not exist. Writes go on meanwhile, so the position is that of the call or a
    /// later one. Fails where the file system has no hard links. Blocks on the disk.
    pub fn checkpoint(&self, folder: StoreFolder) -> Result<Checkpoint, StoreError> {
        // RocksDB would copy the files instead, whatever space that takes.
        let (path, link) = (folder.path(), folder.path().join("link"));
        fs::create_dir(path)
            .and_then(|()| fs::hard_link(self.db.path().join("CURRENT"), link))
            .and_then(|()| fs::remove_dir_all(path))
            .map_err(failed_in(path))?;
        rocksdb::checkpoint::Checkpoint::new(&self.db).and_then(|it| it.create_checkpoint(path)).map_err(failed)?;
        Ok(Checkpoint(folder))
    }

    /// Reads every block of every table file, and compares it with the checksum that it was written with. Blocks on the disk.
    #[allow(unsafe_code, reason = "the crate `rocksdb` does not wrap this call")]
    pub fn verify_checksums(&self) -> Result<(), StoreError> {
        let mut error = std::ptr::null_mut();
        // SAFETY: the database stays open while `self` is borrowed, and `error` is null, as the C API wants it.
        unsafe { librocksdb_sys::rocksdb_verify_checksum(self.db.as_raw_ptr(), &raw mut error) };
        if error.is_null() {
            return Ok(());
        }
        // SAFETY: RocksDB has allocated a C string for the caller.
        let reason = unsafe { CStr::from_ptr(error) }.to_string_lossy().into_owned();
        // SAFETY: it is not used again.
        unsafe { librocksdb_sys::rocksdb_free(error.cast()) };
        Err(if reason.starts_with("Corruption") { StoreError::Damaged(reason) } else { StoreError::Failed(reason) })
    }
}

impl Checkpoint {
    /// Passes all files to `each`, in pages of at most `page_bytes`. Stops at the first error of either side. Blocks on the disk.
    pub fn export(
        self,
        page_bytes: usize,
        mut each: impl FnMut(FilePage) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let failed = failed_in(self.0.path());
        let entries: Vec<_> = fs::read_dir(self.0.path()).and_then(Iterator::collect).map_err(&failed)?;
        for entry in entries {
            let file = File::open(entry.path()).map_err(&failed)?;
            let mut is_at_end = false;
            while !is_at_end {
                let mut bytes = Vec::with_capacity(page_bytes);
                is_at_end = (&file).take(page_bytes as u64).read_to_end(&mut bytes).map_err(&failed)? < page_bytes;
                each(FilePage { name: entry.file_name().to_string_lossy().into_owned(), bytes: bytes.into() })?;
            }
            fs::remove_file(entry.path()).map_err(&failed)?;
        }
        Ok(())
    }
}

/// Takes the pages of [`Checkpoint::export`]. All methods block on the disk.
#[derive(Debug)]
pub struct CheckpointWriter {
    /// The file of the last page, with its name.
    last: Option<(String, File)>,
    folder: StoreFolder,
}

impl CheckpointWriter {
    /// Creates `folder`, which must not exist.
    pub fn new(folder: StoreFolder) -> Result<CheckpointWriter, StoreError> {
        fs::create_dir(folder.path()).map_err(failed_in(folder.path()))?;
        Ok(CheckpointWriter { last: None, folder })
    }

    /// Refuses a name that leads out of the directory, or back to an earlier file.
    pub fn add(&mut self, page: &FilePage) -> Result<(), StoreError> {
        self.file(&page.name).and_then(|mut file| file.write_all(&page.bytes)).map_err(failed_in(self.folder.path()))
    }

    /// On return the files and their names in the directory are durable.
    pub fn finish(mut self) -> Result<StoreFolder, StoreError> {
        self.close()
            .and_then(|()| File::open(self.folder.path())?.sync_all())
            .map_err(failed_in(self.folder.path()))?;
        Ok(self.folder)
    }

    fn file(&mut self, name: &str) -> io::Result<&File> {
        if Path::new(name).file_name().is_none_or(|last| last != name) {
            return Err(io::ErrorKind::InvalidFilename.into());
        }
        if self.last.as_ref().is_some_and(|(last, _)| last != name) {
            self.close()?;
        }
        let (_, file) = match &mut self.last {
            Some(last) => last,
            none => none.insert((name.to_owned(), File::create_new(self.folder.path().join(name))?)),
        };
        Ok(file)
    }

    fn close(&mut self) -> io::Result<()> {
        self.last.take().map_or(Ok(()), |(_, file)| file.sync_all())
    }
}

fn failed_in(folder: &Path) -> impl Fn(io::Error) -> StoreError {
    move |error| StoreError::Failed(format!("{}: {error}", folder.display()))
}
