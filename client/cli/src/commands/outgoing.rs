//! What `put` stores: files, directories with everything below them, or streams, and the key of each.

use crate::address::{Address, Remote};
use crate::context::CommandContext;
use crate::download_paths::{key_for_file, prefix_for_folder};
use crate::failure::{Exit, Failure};
use crate::filter::Filter;
use crate::local::is_partial;
use crate::platform;
use crate::targets::{Target, Targets};
use crate::walk::{Links, WalkEntry, walk};
use futures::future;
use futures::stream::{self, BoxStream, StreamExt as _};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

/// One file on its way.
pub(super) enum UploadItem {
    File {
        path: PathBuf,
        key: String,
        length: u64,
    },
    /// Without a path it is standard input.
    Stream {
        path: Option<PathBuf>,
        key: String,
    },
    Skip(PathBuf, &'static str),
}

impl UploadItem {
    /// Its bytes, as they were when it was found; `None`: a stream.
    pub(super) fn length(&self) -> Option<u64> {
        match self {
            UploadItem::File { length, .. } => Some(*length),
            UploadItem::Stream { .. } => None,
            UploadItem::Skip(..) => Some(0),
        }
    }
}

/// A bucket exists whether or not the directory uploaded as it has files.
const NOTHING: &str = "there is nothing in it";

/// What an argument names, and its destination.
pub(super) enum Source {
    File {
        path: PathBuf,
        key: String,
        length: u64,
    },
    Folder {
        path: PathBuf,
        prefix: String,
    },
    /// Without a path it is standard input.
    Stream {
        path: Option<PathBuf>,
        key: String,
    },
}

impl Source {
    /// Looks what an argument names.
    pub(super) fn new(recursive: bool, destination: &Remote, source: &OsString) -> Result<Source, Failure> {
        let contents = platform::ends_with_separator(source, "") || platform::ends_with_separator(source, ".");
        let path = match Address::parse(source)? {
            Address::Local(path) => path,
            Address::Standard if destination.slash || destination.is_bucket() => {
                let failure = Failure::new(Exit::Usage, "standard input has no name").at(destination);
                return Err(failure.advise("name the key: cairn://bucket/key"));
            }
            Address::Standard => return Ok(Source::Stream { path: None, key: destination.key.clone() }),
            Address::Remote(remote) => {
                let failure = Failure::new(Exit::Usage, "it is in Cairn already").at(remote);
                return Err(failure.advise("cairn cp copies within Cairn; a local path of that name: ./cairn:/…"));
            }
        };
        let metadata = std::fs::metadata(&path).map_err(|error| Failure::local(&path, "look at it", &error))?;
        if metadata.is_file() {
            let key = key_for_file(destination, &local_name(&path)?);
            return Ok(Source::File { path, key, length: metadata.len() });
        }
        if !metadata.is_dir() {
            if path.starts_with("/dev") && (destination.slash || destination.is_bucket()) {
                let failure = Failure::new(Exit::Usage, "it has no name of its own").at(path.display());
                return Err(failure.advise("name the key: cairn://bucket/key"));
            }
            return Ok(Source::Stream { key: key_for_file(destination, &local_name(&path)?), path: Some(path) });
        }
        if !recursive {
            return Err(Failure::new(Exit::Usage, "it is a directory").at(path.display()).advise("to store it: -r"));
        }
        let prefix = match destination.slash && !contents {
            true => prefix_for_folder(destination, &local_name(&path)?, false),
            false => prefix_for_folder(destination, "", true),
        };
        Ok(Source::Folder { path, prefix })
    }

    /// The keys that its files get.
    pub(super) fn targets(
        &self,
        session: &CommandContext,
        links: Links,
        filter: &Filter,
        destination: &Remote,
    ) -> Targets {
        let address_of = |key: &str| destination.with_key(key).to_string();
        let (path, prefix) = match self {
            Source::File { path, key, .. } => return Targets::file(address_of(key), path.display().to_string()),
            Source::Stream { path, key } => {
                return Targets::file(address_of(key), path.as_deref().unwrap_or(Path::new("-")).display().to_string());
            }
            Source::Folder { path, prefix } => (path.clone(), prefix),
        };
        let start = address_of(prefix);
        let (destination, prefix) = (destination.clone(), prefix.clone());
        let files = walk(path.clone(), links, filter.below(&path), session.pool.clone()).filter_map(move |found| {
            future::ready(match found {
                WalkEntry::File(file) if !is_partial(&file.path) && (!prefix.is_empty() || !file.name.is_empty()) => {
                    let name = destination.with_key(format!("{prefix}{}", file.name)).to_string();
                    Some(Ok(Target { name, source: file.path.display().to_string() }))
                }
                // An unreadable entry takes no name, and is reported in its turn.
                _ => None,
            })
        });
        Targets::below(start, files.boxed())
    }

    /// Its files with their keys.
    pub(super) fn items(
        self,
        session: &CommandContext,
        links: Links,
        filter: &Filter,
    ) -> BoxStream<'static, Result<UploadItem, Failure>> {
        let bar = session.out.bar().clone();
        let (path, prefix) = match self {
            Source::File { path, key, length } => {
                bar.inc_length(length);
                return stream::iter([Ok(UploadItem::File { path, key, length })]).boxed();
            }
            Source::Stream { path, key } => return stream::iter([Ok(UploadItem::Stream { path, key })]).boxed(),
            Source::Folder { path, prefix } => (path, prefix),
        };
        let found =
            walk(path.clone(), links, filter.below(&path), session.pool.clone()).map(move |found| match found {
                WalkEntry::Unread(_, failure) => Err(failure),
                WalkEntry::Skipped(path, why) => Ok(UploadItem::Skip(path, why)),
                WalkEntry::File(file) if is_partial(&file.path) => {
                    Ok(UploadItem::Skip(file.path, "an interrupted download"))
                }
                WalkEntry::File(file) if prefix.is_empty() && file.name.is_empty() => {
                    Ok(UploadItem::Skip(file.path, NOTHING))
                }
                WalkEntry::File(file) => {
                    bar.inc_length(file.length);
                    Ok(UploadItem::File { key: format!("{prefix}{}", file.name), path: file.path, length: file.length })
                }
            });
        found.boxed()
    }
}

/// The last component of a local path, also of `.` and of one that ends with `..`.
fn local_name(path: &Path) -> Result<String, Failure> {
    let whole = match path.file_name() {
        Some(_) => path.to_owned(),
        None => path.canonicalize().map_err(|error| Failure::local(path, "find its name", &error))?,
    };
    let name = whole.file_name().and_then(|name| name.to_str()).map(str::to_owned);
    name.ok_or_else(|| {
        let failure = Failure::new(Exit::Other, "it has no name that is UTF-8, and keys are").at(path.display());
        failure.advise("name the key: cairn://bucket/key")
    })
}
