//! Small files, of which several are read or written in one turn on the pool. Each succeeds or fails by itself.

use super::{DiskFull, Partial, folder_of, make_folders};
use crate::attributes::LocalAttributes;
use crate::batches::Batches;
use crate::failure::Failure;
use crate::platform;
use cairn_client::FileSource;
use cairn_common::seam::Pool;
use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::io;
use std::path::{Path, PathBuf};

/// The queues of one command.
pub(crate) struct SmallFiles {
    /// Opens files of any length.
    pub(crate) uploads: Batches<Upload, io::Result<(Metadata, FileSource)>>,
    /// `Ok`: the file is durable under its name.
    pub(crate) downloads: Batches<WholeFile, Result<(), Failure>>,
}

impl SmallFiles {
    pub(crate) fn new(pool: &Pool) -> SmallFiles {
        SmallFiles {
            uploads: Batches::new(pool.clone(), |files| files.into_iter().map(Upload::open).collect()),
            downloads: Batches::new(pool.clone(), write_together),
        }
    }
}

/// A local file that is to be sent.
pub(crate) struct Upload {
    pub(crate) path: PathBuf,
    /// Whether it is read at once, if it is small.
    pub(crate) reads: bool,
    /// For all later reads.
    pub(crate) pool: Pool,
}

impl Upload {
    fn open(self) -> io::Result<(Metadata, FileSource)> {
        let file = File::open(self.path)?;
        let metadata = file.metadata()?;
        let body = match self.reads {
            true => FileSource::read_if_small(file, metadata.len(), self.pool)?,
            false => FileSource::new(file, self.pool),
        };
        Ok((metadata, body))
    }
}

/// A download whose bytes are all there, for `relative` below `root`. They replace any that an earlier download left.
pub(crate) struct WholeFile {
    pub(crate) root: PathBuf,
    pub(crate) relative: PathBuf,
    pub(crate) bytes: Vec<u8>,
    pub(crate) attributes: LocalAttributes,
    pub(crate) disk: DiskFull,
}

/// Takes each step for all files before the next one. So the disk writes them side by side, a journal commits once for their bytes and once for
/// their names, and each directory is looked at and synced once.
pub(super) fn write_together(files: Vec<WholeFile>) -> Vec<Result<(), Failure>> {
    let mut made = BTreeMap::new();
    let mut begin = |file: WholeFile| {
        let folder = file.relative.parent().unwrap_or(Path::new(""));
        let names = (file.root.as_os_str().to_owned(), folder.as_os_str().to_owned());
        made.entry(names).or_insert_with(|| make_folders(&file.root, folder)).clone()?;
        let mut partial = Partial::beside(&file.root.join(&file.relative), &file.disk)?;
        let written = partial.keep(0).and_then(|()| partial.write(&file.bytes));
        let given = written.and_then(|()| file.attributes.give(&partial.file, &partial.target));
        given.map_err(|error| failed(&partial, &error))?;
        // The disk begins now, and not at the sync.
        platform::release_pages(&partial.file);
        Ok(partial)
    };
    let mut partials: Vec<Result<Partial, Failure>> = files.into_iter().map(&mut begin).collect();
    for step in [Partial::sync, Partial::rename] {
        for result in &mut partials {
            if let Ok(partial) = result
                && let Err(error) = step(partial)
            {
                *result = Err(failed(partial, &error));
            }
        }
    }
    let mut synced = BTreeMap::new();
    let mut end = |partial: Partial| {
        let folder = folder_of(&partial.target);
        let result = synced.entry(folder.as_os_str().to_owned()).or_insert_with(|| platform::sync_folder(folder));
        result.as_ref().copied().map_err(|error| failed(&partial, error))
    };
    partials.into_iter().map(|partial| end(partial?)).collect()
}

fn failed(partial: &Partial, error: &io::Error) -> Failure {
    Failure::local(&partial.target, "write the file", error)
}
