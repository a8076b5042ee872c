//! Devices and pipes as the destination of a download. They are written into, as by `cp`, and never replaced by a file.

use crate::failure::Failure;
use crate::platform;
use bytes::Bytes;
use cairn_common::seam::Pool;
use futures::{Stream, TryStreamExt as _};
use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::path::Path;
use std::sync::Arc;

/// Links that are followed to see whether a path names an open file.
const LINKS_MAX: usize = 8;

/// Whether a path is a device, a pipe or a socket, or names a file that is open already, as `/dev/stdout` does. Blocks on the disk.
pub(crate) fn is_sink(path: &Path) -> bool {
    let links = std::iter::successors(Some(path.to_owned()), |link| std::fs::read_link(link).ok());
    let is_descriptor = |link: std::path::PathBuf| link.starts_with("/dev/fd") || link.starts_with("/proc/self/fd");
    path.metadata().is_ok_and(|found| !found.is_dir() && (!found.is_file() || links.take(LINKS_MAX).any(is_descriptor)))
}

/// Whether a path is a sink that leads where standard output does, so that nothing else may be printed there.
pub(crate) fn is_standard_output(path: &Path) -> bool {
    let identity = |path: &Path| path.metadata().ok().map(|found| platform::identity(&found));
    is_sink(path) && identity(path) == identity(Path::new("/dev/stdout"))
}

/// Writes `body` into a sink, and returns its bytes; a pipe waits for its reader. `Ok`: durable, if the sink keeps anything. `Err`, and
/// dropping the future: a beginning of the body may have been written.
pub(crate) async fn write_into(
    pool: &Pool,
    path: &Path,
    mut body: impl Stream<Item = Result<Bytes, Failure>> + Unpin,
) -> Result<u64, Failure> {
    let local = |error: io::Error| Failure::local(path, "write into it", &error);
    let place = path.to_owned();
    // A file behind a descriptor may have been opened with `>>`.
    let opened = pool.run(move || OpenOptions::new().write(true).append(place.is_file()).open(&place)).await;
    let (sink, mut bytes) = (Arc::new(opened.map_err(local)?), 0);
    while let Some(piece) = body.try_next().await? {
        bytes += piece.len() as u64;
        let sink = Arc::clone(&sink);
        pool.run(move || (&*sink).write_all(&piece)).await.map_err(local)?;
    }
    match pool.run(move || sink.sync_all()).await {
        // That is how pipes and terminals say that there is nothing to sync.
        Err(error) if error.kind() != io::ErrorKind::InvalidInput => Err(local(error)),
        _ => Ok(bytes),
    }
}
