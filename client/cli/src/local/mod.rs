//! Writing downloads: whole files under their final names, or nothing; and never outside the directory that was named.
//!
//! An incomplete download is kept beside its target, under a name derived from the target's. The next download to the same path finds
//! it, however the previous one ended, and resumes after the bytes that it can verify.

mod folders;
mod small;
mod writer;

pub(crate) use folders::{create_durably, make_folders};
pub(crate) use small::{SmallFiles, Upload, WholeFile};
pub(crate) use writer::write_file;

use crate::attributes::LocalAttributes;
use crate::early_sync::EarlySync;
use crate::failure::{Exit, Failure};
use crate::platform;
use crate::sink::is_sink;
use crate::spelling::{self, OtherSpelling};
use cairn_common::seam::{OsRandom, Random as _};
use folders::{folder_of, remove_empty};
use std::fs::{File, OpenOptions};
use std::io::{self, Seek as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// How the names of unfinished downloads end.
const PARTIAL: &str = ".cairn-part";

/// Whether a file is a download that was not finished.
pub(crate) fn is_partial(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().as_encoded_bytes();
    let number = name.strip_prefix(b".").and_then(|name| name.strip_suffix(PARTIAL.as_bytes()));
    number.is_some_and(|number| number.len() == 16 && number.iter().all(u8::is_ascii_hexdigit))
}

/// Keeps downloads from an unfinished one until the returned file is closed. `None`: one is writing it, or it is another user's. Blocks on the disk.
pub(crate) fn lock_abandoned(path: &Path) -> Option<File> {
    // NFS locks only what is open for writing, and a download that was nearly done may have made it read-only.
    let file = private().open(path).or_else(|_| private().write(false).open(path)).ok()?;
    is_ours(&file, path).then_some(file)
}

/// Fewer bytes are fetched again rather than left beside the target.
const KEEP_MIN_BYTES: u64 = 1 << 20;

/// Whether a local disk became full. Then no download keeps a partial file.
#[derive(Clone, Debug, Default)]
pub(crate) struct DiskFull(Arc<AtomicBool>);

impl DiskFull {
    /// Notes that it is.
    pub(crate) fn set(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Whether it is.
    pub(crate) fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// A file that is being written beside its final place. Dropped before [`Partial::finish`] it stays for the next download to the same
/// place, if it is worth it. Locked, so that two downloads never write to one.
pub(crate) struct Partial {
    file: File,
    temporary: PathBuf,
    target: PathBuf,
    /// Whether the next download to the same place finds it.
    is_found: bool,
    finished: bool,
    early: EarlySync,
    disk: DiskFull,
}

impl Partial {
    /// [`Partial::open`] for `relative` below `root`, whose directories are created. Blocks on the disk.
    pub(crate) fn below(root: &Path, relative: &Path, disk: &DiskFull) -> Result<Partial, Failure> {
        make_folders(root, relative.parent().unwrap_or(Path::new("")))?;
        Partial::beside(&root.join(relative), disk)
    }

    /// The same where [`make_folders`] has seen to the directories.
    fn beside(target: &Path, disk: &DiskFull) -> Result<Partial, Failure> {
        check_replaceable(target)?;
        Partial::open(target, disk).map_err(|error| Failure::local(target, "write beside it", &error))
    }

    /// The unfinished download to `target`, with what an earlier one left of it; a new file where that is another's. Blocks on the
    /// disk.
    fn open(target: &Path, disk: &DiskFull) -> io::Result<Partial> {
        // The name is made from the target's hash: that itself may be as long as a name can be.
        let name = target.file_name().unwrap_or_default().as_encoded_bytes();
        let number = blake3::hash(name).to_hex();
        let temporary = folder_of(target).join(format!(".{}{PARTIAL}", &number[..16]));
        match private().create(true).truncate(false).open(&temporary) {
            Ok(file) if is_ours(&file, &temporary) => Ok(Partial::new(file, temporary, target, (true, disk))),
            Err(error) if is_full(&error) => Err(error),
            _ => Partial::alone(target, disk),
        }
    }

    /// A new file that no other download finds; gone if it is not finished. Blocks on the disk.
    pub(crate) fn alone(target: &Path, disk: &DiskFull) -> io::Result<Partial> {
        let temporary = folder_of(target).join(format!(".{:016x}{PARTIAL}", OsRandom.number()));
        let file = private().create_new(true).open(&temporary)?;
        // Against `lock_abandoned`, which gets no lock either on a file system that has none.
        let _ = file.try_lock();
        Ok(Partial::new(file, temporary, target, (false, disk)))
    }

    fn new(file: File, temporary: PathBuf, target: &Path, (is_found, disk): (bool, &DiskFull)) -> Partial {
        let (early, disk) = (EarlySync::default(), disk.clone());
        Partial { file, temporary, target: target.to_owned(), is_found, finished: false, early, disk }
    }

    /// The file as it is, to look at what is in it.
    pub(crate) fn contents(&self) -> io::Result<File> {
        self.file.try_clone()
    }

    /// Bytes in it, right or wrong.
    pub(crate) fn length(&self) -> u64 {
        self.file.metadata().map_or(0, |metadata| metadata.len())
    }

    /// Keeps only the first `length` bytes, and continues after them.
    fn keep(&mut self, length: u64) -> io::Result<()> {
        if self.file.metadata()?.len() != length {
            self.file.set_len(length)?;
        }
        self.file.seek(io::SeekFrom::Start(length)).map(drop)
    }

    fn write(&mut self, piece: &[u8]) -> io::Result<()> {
        let written = self.file.write_all(piece).and_then(|()| self.early.wrote(&self.file, piece.len()));
        written.inspect_err(|error| self.note(error))
    }

    /// The same past the page cache, unless the system refuses that for these bytes.
    fn write_directly(&mut self, bytes: &[u8]) -> io::Result<()> {
        // With an offset: on ext4, Linux 6.1.64 and 6.1.65 do not move the position after a direct write (Debian bug 1057843).
        let offset = self.file.stream_position()?;
        let written = platform::write_directly_at(&self.file, bytes, offset).inspect_err(|error| self.note(error))?;
        self.file.seek(io::SeekFrom::Start(offset + written as u64))?;
        self.early.wrote_directly(&self.file, written)?;
        self.write(&bytes[written..])
    }

    fn note(&self, error: &io::Error) {
        if is_full(error) {
            self.disk.set();
        }
    }

    /// `Ok`: the whole file is durable under its name, with the attributes that are asked for.
    fn finish(mut self, attributes: LocalAttributes) -> io::Result<()> {
        attributes.give(&self.file, &self.target)?;
        self.sync()?;
        self.rename()?;
        platform::sync_folder(folder_of(&self.target))
    }

    fn sync(&mut self) -> io::Result<()> {
        let synced = self.early.finish().and_then(|()| self.file.sync_all());
        self.is_found &= synced.is_ok();
        synced
    }

    /// Gives a file that was synced its name, which is durable once the directory is.
    fn rename(&mut self) -> io::Result<()> {
        spelling::create(&self.target, || {
            std::fs::rename(&self.temporary, &self.target).or_else(|error| {
                // An empty directory is replaced.
                let is_folder = self.target.symlink_metadata().is_ok_and(|found| found.is_dir());
                if !is_folder || remove_empty(&self.target).is_err() {
                    return Err(error);
                }
                std::fs::rename(&self.temporary, &self.target)
            })
        })?;
        self.finished = true;
        Ok(())
    }
}

/// How an unfinished file is opened: what it will replace may be for its owner's eyes alone.
fn private() -> OpenOptions {
    let mut options = platform::exclusive();
    options.read(true).write(true);
    options
}

/// Whether the error means no space.
fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

impl Drop for Partial {
    fn drop(&mut self) {
        if self.finished {
            return;
        }
        // After a failed sync the bytes look right while they are cached: the next download would resume after lost data.
        let is_kept = self.early.finish().is_ok() && self.is_found && self.length() >= KEEP_MIN_BYTES;
        let is_kept = is_kept && !self.disk.is_set();
        if !is_kept {
            // Nothing better can be done; the name says what it is.
            let _ = std::fs::remove_file(&self.temporary);
        }
    }
}

/// Locks it. Whether it is this download's alone: between opening and locking another may have finished with it, and what another
/// user made could be written to after it was checked.
fn is_ours(file: &File, path: &Path) -> bool {
    let locked = file.try_lock().is_ok();
    let same = std::fs::symlink_metadata(path).is_ok_and(|now| {
        let alone = now.is_file() && platform::is_only_ours(&now);
        alone && file.metadata().is_ok_and(|own| platform::identity(&own) == platform::identity(&now))
    });
    locked && same
}

/// Refuses a target at which something is that a download must not replace.
fn check_replaceable(path: &Path) -> Result<(), Failure> {
    let Ok(found) = path.symlink_metadata() else { return Ok(()) };
    // Before a large file is fetched. It is checked again when it gets its name.
    if !spelling::is_own_name(path) {
        return Err(Failure::local(path, "write the file", &io::Error::other(OtherSpelling)));
    }
    // A link is replaced, and what it leads to is left alone.
    if !found.is_symlink() && is_sink(path) {
        let failure =
            Failure::new(Exit::Conflict, "it is a device or a pipe, which is not replaced").at(path.display());
        return Err(failure.advise("to write into it, name it as the destination of cairn get"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::platform::umask;
    use bytes::Bytes;
    use cairn_common::seam::Pool;
    use futures::{Stream, StreamExt as _, stream};
    use std::fs::Permissions;
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
    use std::time::{Duration, SystemTime};

    fn pieces(list: &[Result<&'static str, ()>]) -> impl Stream<Item = Result<Bytes, Failure>> + Unpin + use<> {
        let list: Vec<_> = list.iter().map(|piece| piece.map(|text| Bytes::from_static(text.as_bytes()))).collect();
        stream::iter(list).map(|piece| piece.map_err(|()| Failure::new(Exit::Corrupt, "damaged")))
    }

    fn names(folder: &Path) -> Vec<String> {
        let mut names: Vec<_> =
            std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    fn whole(root: &Path, relative: &str) -> WholeFile {
        let (attributes, disk) = Default::default();
        WholeFile { root: root.to_owned(), relative: relative.into(), bytes: b"abc".to_vec(), attributes, disk }
    }

    #[test]
    fn each_file_of_a_batch_fails_by_itself() {
        let (folder, outside) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        std::os::unix::fs::symlink(outside.path(), folder.path().join("link")).unwrap();
        let files = ["a/1", "link/1", "a/2", "link/2", "a", "b", "b"].map(|name| whole(folder.path(), name));
        let written = Vec::from_iter(small::write_together(files.into()).iter().map(Result::is_ok));
        assert_eq!(written, [true, false, true, false, false, true, true]);
        assert_eq!(names(folder.path()), ["a", "b", "link"]);
        assert_eq!(names(&folder.path().join("a")), ["1", "2"]);
        assert_eq!((bytes_in(&folder.path().join("a")), names(outside.path()).len()), (6, 0));
    }

    fn bytes_in(folder: &Path) -> u64 {
        std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().metadata().unwrap().len()).sum()
    }

    #[test]
    fn what_another_file_shares_or_holds_is_not_gone_on_with() {
        let folder = tempfile::tempdir().unwrap();
        let target = folder.path().join("f");
        let mut partial = Partial::open(&target, &DiskFull::default()).unwrap();
        partial.file.set_len(KEEP_MIN_BYTES).unwrap();
        let place = partial.temporary.clone();
        assert_eq!(Partial::open(&target, &DiskFull::default()).unwrap().length(), 0, "another download is at it");
        drop(partial);
        assert_eq!(Partial::open(&target, &DiskFull::default()).unwrap().length(), KEEP_MIN_BYTES);
        std::fs::hard_link(&place, folder.path().join("other")).unwrap();
        partial = Partial::open(&target, &DiskFull::default()).unwrap();
        assert_eq!(partial.length(), 0);
        partial.file.set_len(KEEP_MIN_BYTES).unwrap();
        drop(partial);
        assert_eq!(names(folder.path()).len(), 2, "one that nobody finds again is not left behind");
    }

    #[test]
    fn a_link_in_place_of_an_unfinished_download_is_not_followed() {
        let (folder, outside) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let place = Partial::open(&folder.path().join("f"), &DiskFull::default()).unwrap().temporary.clone();
        std::os::unix::fs::symlink(outside.path().join("made"), place).unwrap();
        assert_eq!(small::write_together(vec![whole(folder.path(), "f")]), [Ok(())]);
        assert_eq!(std::fs::read(folder.path().join("f")).unwrap(), b"abc");
        assert!(names(outside.path()).is_empty());
    }

    #[test]
    fn what_a_failed_sync_may_have_lost_is_not_gone_on_with() {
        let folder = tempfile::tempdir().unwrap();
        let mut partial = Partial::open(&folder.path().join("f"), &DiskFull::default()).unwrap();
        partial.file.set_len(KEEP_MIN_BYTES).unwrap();
        partial.early = EarlySync::failing();
        drop(partial);
        assert_eq!(names(folder.path()), [""; 0]);
    }

    #[tokio::test]
    async fn a_whole_file_appears_under_its_name_with_its_time() {
        let folder = tempfile::tempdir().unwrap();
        let target = folder.path().join("x".repeat(255));
        let modified = SystemTime::UNIX_EPOCH + Duration::new(1_000_000_000, 5);
        let written = write_file(
            &Pool::new(1),
            (Partial::open(&target, &DiskFull::default()).unwrap(), 0),
            pieces(&[Ok("ab"), Ok("c")]),
            LocalAttributes { modified: Some(modified), permissions: Some(0o750), is_secret: false },
        )
        .await;
        assert_eq!(written, Ok(3));
        assert_eq!(std::fs::read(&target).unwrap(), b"abc");
        let found = std::fs::metadata(&target).unwrap();
        assert_eq!((found.modified().unwrap(), found.mode() & 0o777), (modified, 0o750 & !umask()));
        assert_eq!(
            write_file(
                &Pool::new(1),
                (Partial::open(&target, &DiskFull::default()).unwrap(), 0),
                pieces(&[]),
                LocalAttributes::default()
            )
            .await,
            Ok(0)
        );
        assert_eq!(names(folder.path()), ["x".repeat(255)]);
    }

    #[tokio::test]
    async fn a_body_that_fails_leaves_the_old_file_and_nothing_else() {
        let folder = tempfile::tempdir().unwrap();
        let target = folder.path().join("f");
        std::fs::write(&target, "old").unwrap();
        let failed = write_file(
            &Pool::new(1),
            (Partial::open(&target, &DiskFull::default()).unwrap(), 0),
            pieces(&[Ok("new"), Err(())]),
            LocalAttributes::default(),
        )
        .await;
        assert_eq!(failed.unwrap_err().exit, Exit::Corrupt);
        assert_eq!(std::fs::read(&target).unwrap(), b"old");
        assert_eq!(names(folder.path()), ["f"]);
    }

    #[tokio::test]
    async fn a_download_of_little_that_is_dropped_leaves_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let (pool, target) = (Pool::new(1), folder.path().join("f"));
        let stuck = pieces(&[Ok("half")]).chain(stream::pending());
        let writing = Box::pin(write_file(
            &pool,
            (Partial::open(&target, &DiskFull::default()).unwrap(), 0),
            stuck,
            LocalAttributes::default(),
        ));
        let written = tokio::select! {
            biased;
            written = writing => Some(written),
            () = async { while bytes_in(folder.path()) == 0 { tokio::task::yield_now().await } } => None,
        };
        assert_eq!(written, None);
        // The pool has one thread: this runs after the writer has ended.
        pool.run(|| ()).await;
        assert_eq!(names(folder.path()), [""; 0]);
    }

    #[tokio::test]
    async fn a_download_that_broke_off_goes_on_behind_what_is_right() {
        let folder = tempfile::tempdir().unwrap();
        let (pool, target) = (Pool::new(1), folder.path().join("f"));
        let half = "x".repeat(KEEP_MIN_BYTES as usize);
        let body = stream::iter([Ok(Bytes::from(half.clone())), Err(Failure::new(Exit::Network, "gone"))]);
        let failed = write_file(
            &pool,
            (Partial::open(&target, &DiskFull::default()).unwrap(), 0),
            body,
            LocalAttributes::default(),
        )
        .await;
        assert!(failed.is_err() && !target.exists());
        assert!(names(folder.path()).iter().all(|name| is_partial(Path::new(name))));
        let partial = Partial::open(&target, &DiskFull::default()).unwrap();
        assert_eq!(partial.length(), KEEP_MIN_BYTES);
        // Another download to the same place at the same time has a file of its own.
        assert_eq!(Partial::open(&target, &DiskFull::default()).unwrap().length(), 0);
        assert_eq!(write_file(&pool, (partial, 10), pieces(&[Ok("end")]), LocalAttributes::default()).await, Ok(13));
        assert_eq!(std::fs::read(&target).unwrap(), format!("{}end", &half[..10]).as_bytes());
        assert_eq!(names(folder.path()), ["f"]);
    }

    #[test]
    fn a_small_file_replaces_what_an_earlier_download_left() {
        let folder = tempfile::tempdir().unwrap();
        let open = || Partial::below(folder.path(), Path::new("a/f"), &DiskFull::default()).unwrap();
        open().file.set_len(KEEP_MIN_BYTES).unwrap();
        assert_eq!(open().length(), KEEP_MIN_BYTES);
        assert_eq!(small::write_together(vec![whole(folder.path(), "a/f")]), [Ok(())]);
        assert_eq!(std::fs::read(folder.path().join("a/f")).unwrap(), b"abc");
        assert_eq!(names(&folder.path().join("a")), ["f"]);
    }

    #[test]
    fn nothing_is_written_through_a_link_below_the_target() {
        let folder = tempfile::tempdir().unwrap();
        let (root, outside) = (folder.path().join("root"), folder.path().join("outside"));
        std::fs::create_dir_all(&root).unwrap();
        std::fs::create_dir_all(&outside).unwrap();
        std::os::unix::fs::symlink(&outside, root.join("link")).unwrap();
        let target_of =
            |name: &str| Partial::below(&root, Path::new(name), &DiskFull::default()).map(|it| it.target.clone());
        assert_eq!(target_of("link/f").unwrap_err().exit, Exit::Conflict);
        assert_eq!(target_of("a/b/f").unwrap(), root.join("a/b/f"));
        assert!(root.join("a/b").is_dir() && names(&outside).is_empty());
        std::fs::write(root.join("plain"), "").unwrap();
        assert_eq!(target_of("plain/f").unwrap_err().exit, Exit::Conflict);
    }

    #[tokio::test]
    async fn a_file_that_is_replaced_keeps_its_mode_and_a_folder_of_folders_makes_way() {
        let folder = tempfile::tempdir().unwrap();
        let write = async |target: &Path, permissions| {
            let partial = Partial::open(target, &DiskFull::default()).unwrap();
            assert_eq!(partial.file.metadata().unwrap().mode() & 0o777, 0o600, "it can be read before it is there");
            let attributes = LocalAttributes { permissions, ..LocalAttributes::default() };
            write_file(&Pool::new(1), (partial, 0), pieces(&[Ok("new")]), attributes).await
        };
        for mode in [0o600, 0o640, 0o755, 0o777] {
            let target = folder.path().join(format!("{mode:o}"));
            std::fs::write(&target, "old").unwrap();
            std::fs::set_permissions(&target, Permissions::from_mode(mode)).unwrap();
            assert_eq!(write(&target, Some(0o644)).await, Ok(3));
            assert_eq!(std::fs::metadata(&target).unwrap().mode() & 0o777, mode);
        }
        let target = folder.path().join("empty");
        std::fs::create_dir_all(target.join("a/b")).unwrap();
        assert_eq!(write(&target, None).await, Ok(3));
        assert_eq!(std::fs::metadata(&target).unwrap().mode() & 0o777, 0o666 & !umask());
        let target = folder.path().join("full");
        std::fs::create_dir_all(&target).unwrap();
        std::fs::write(target.join("f"), "").unwrap();
        assert_eq!(write(&target, None).await.unwrap_err().exit, Exit::Conflict);
        assert!(target.join("f").exists());
    }

    #[test]
    fn nothing_is_left_on_a_disk_that_got_full() {
        let folder = tempfile::tempdir().unwrap();
        let disk = DiskFull::default();
        let partial = Partial::open(&folder.path().join("f"), &disk).unwrap();
        partial.file.set_len(KEEP_MIN_BYTES).unwrap();
        disk.set();
        drop(partial);
        assert_eq!(names(folder.path()), [""; 0]);
    }
}
