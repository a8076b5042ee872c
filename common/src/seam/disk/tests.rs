//! What only the real disk can show.

use super::{Disk, DiskErrorKind, DiskFile, OpenMode, RealDisk, Shortage, at};
use rustix::io::Errno;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use tempfile::TempDir;

#[test]
fn symbolic_links_are_not_followed() {
    let folder = tempfile::tempdir().unwrap();
    RealDisk.replace(&folder.path().join("secret"), b"x").unwrap();
    std::os::unix::fs::symlink(folder.path().join("secret"), folder.path().join("link")).unwrap();
    for mode in [OpenMode::Read, OpenMode::Write, OpenMode::CreateNew] {
        assert!(RealDisk.open(&folder.path().join("link"), mode).is_err());
    }
}

/// Whether the page at `offset` is in the page cache. Asked by mincore(2), as any read, even one that does not wait, makes
/// the kernel fetch that page and those behind it.
#[allow(unsafe_code)]
fn is_cached(file: &File, offset: u64) -> bool {
    // SAFETY: sysconf only reads a number.
    let page_bytes = u64::try_from(unsafe { libc::sysconf(libc::_SC_PAGESIZE) }).unwrap();
    let start = (offset - offset % page_bytes).try_into().unwrap();
    let mut state = 0;
    // SAFETY: one page is mapped where the kernel likes, never touched, and unmapped; mincore writes one byte for it.
    unsafe {
        let page = libc::mmap(std::ptr::null_mut(), 1, libc::PROT_READ, libc::MAP_SHARED, file.as_raw_fd(), start);
        assert!(page != libc::MAP_FAILED, "{}", io::Error::last_os_error());
        assert!(libc::mincore(page, 1, &mut state) == 0, "{}", io::Error::last_os_error());
        libc::munmap(page, 1);
    }
    state & 1 == 1
}

/// A synced file of 16 MiB of sevens, and the same opened plainly.
fn large_file() -> (TempDir, Box<dyn DiskFile>, File) {
    // Below the target directory: /tmp may be a tmpfs, which has nothing but its cache.
    let target = std::env::current_exe().unwrap().parent().unwrap().to_owned();
    let folder = tempfile::tempdir_in(target).unwrap();
    let path = folder.path().join("pack");
    let file = RealDisk.open(&path, OpenMode::CreateNew).unwrap();
    file.allocate(16 << 20).unwrap();
    file.write_all_at(&vec![7; 16 << 20], 0).unwrap();
    file.sync_data().unwrap();
    (folder, file, File::open(&path).unwrap())
}

/// Whether `holds` does for one of a few new files. The cache is the kernel's: it may evict a page at any time, keep one that it
/// is moving, and finish a fetch before the reader has looked. Wrong code fails every time.
fn holds_for_a_large_file(holds: impl Fn(&dyn DiskFile, &File) -> bool) -> bool {
    (0..10).map(|_| large_file()).any(|(_folder, file, plain)| holds(&*file, &plain))
}

const START: u64 = (5 << 20) + 512;
const LENGTH: u64 = 300 << 10;
const WITHIN: [u64; 3] = [START, START + LENGTH / 2, START + LENGTH - 1];
const FAR_AWAY: u64 = 12 << 20;

#[test]
fn a_range_in_the_middle_of_a_large_file_is_really_dropped() {
    assert!(holds_for_a_large_file(|file, plain| {
        let before = WITHIN.map(|at| is_cached(plain, at));
        file.drop_cache(START, LENGTH).unwrap();
        before == [true; 3] && WITHIN.map(|at| is_cached(plain, at)) == [false; 3] && is_cached(plain, FAR_AWAY)
    }));
}

#[test]
fn a_cached_read_gives_what_the_cache_has_and_does_not_wait_for_the_rest() {
    assert!(holds_for_a_large_file(|file, _| {
        assert!(file.read_cached(4096, (16 << 20) - 1).is_none(), "the file ends there");
        file.drop_cache(START, LENGTH).unwrap();
        let (kept, dropped) = (file.read_cached(4096, FAR_AWAY), file.read_cached(4096, START));
        assert!(kept.iter().chain(&dropped).all(|bytes| *bytes == [7; 4096][..]));
        kept.is_some() && dropped.is_none()
    }));
}

#[test]
fn a_cached_read_writes_no_time_of_access() {
    let folder = tempfile::tempdir().unwrap();
    let (path, long_ago) = (folder.path().join("pack"), std::time::UNIX_EPOCH);
    std::fs::write(&path, [7; 4096]).unwrap();
    File::open(&path).unwrap().set_times(std::fs::FileTimes::new().set_accessed(long_ago)).unwrap();
    RealDisk.open(&path, OpenMode::Read).unwrap().read_cached(4096, 0);
    assert_eq!(path.metadata().unwrap().accessed().unwrap(), long_ago);
}

#[test]
fn a_read_from_the_disk_does_not_go_through_the_cache() {
    assert!(holds_for_a_large_file(|file, plain| {
        file.drop_cache(START, LENGTH).unwrap();
        assert_eq!(file.read_from_disk(LENGTH as usize, START).unwrap(), vec![7; LENGTH as usize]);
        WITHIN.map(|at| is_cached(plain, at)) == [false; 3]
    }));
}

#[test]
fn errors_are_told_apart_by_what_they_mean() {
    let of = |errno: Errno| DiskErrorKind::of(&errno.into());
    assert_eq!(of(Errno::NOSPC), DiskErrorKind::Full);
    assert_eq!(of(Errno::DQUOT), DiskErrorKind::Full);
    assert_eq!(of(Errno::IO), DiskErrorKind::Broken);
    assert_eq!(of(Errno::ROFS), DiskErrorKind::ReadOnly);
    assert_eq!(of(Errno::NOENT), DiskErrorKind::Other);
    assert_eq!(of(Errno::MFILE), DiskErrorKind::Short(Shortage::Files));
    assert_eq!(of(Errno::NOMEM), DiskErrorKind::Short(Shortage::Memory));
    let condemn = [Errno::IO, Errno::NOENT].map(|errno| DiskErrorKind::condemns(&errno.into()));
    let spare = [Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::ACCESS, Errno::ROFS];
    assert!(condemn == [true; 2] && !spare.into_iter().any(|errno| DiskErrorKind::condemns(&errno.into())));
    assert_eq!(DiskErrorKind::of(&io::ErrorKind::UnexpectedEof.into()), DiskErrorKind::Other);
    assert_eq!(DiskErrorKind::of(&io::ErrorKind::StorageFull.into()), DiskErrorKind::Full);
}

#[test]
fn a_refused_permission_names_the_path_and_other_errors_stay_what_they_are() {
    let told = |errno: Errno| at::<()>("/data/raft".as_ref(), Err(errno.into())).unwrap_err();
    assert!(told(Errno::ACCESS).to_string().starts_with("/data/raft: permission denied to user "));
    assert_eq!(DiskErrorKind::of(&told(Errno::IO)), DiskErrorKind::Broken);
}

#[test]
fn without_fallocate_space_is_reserved_by_zeros_behind_what_is_there() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("file");
    let file = RealDisk.open(&path, OpenMode::CreateNew).unwrap();
    file.write_all_at(b"kept", 0).unwrap();
    for bytes in [3_000_000, 10] {
        super::fill_with_zeros(&*file, bytes).unwrap();
        let found = RealDisk.read(&path).unwrap();
        assert!(found.len() == 3_000_000 && found.starts_with(b"kept") && found[4..].iter().all(|byte| *byte == 0));
    }
}
