//! What only the real disk can show.

use super::{Disk, DiskErrorKind, OpenMode, RealDisk, Shortage, at};
use rustix::io::{Errno, ReadWriteFlags, preadv2};
use std::fs::File;
use std::io;

#[test]
fn symbolic_links_are_not_followed() {
    let folder = tempfile::tempdir().unwrap();
    RealDisk.replace(&folder.path().join("secret"), b"x").unwrap();
    std::os::unix::fs::symlink(folder.path().join("secret"), folder.path().join("link")).unwrap();
    for mode in [OpenMode::Read, OpenMode::Write, OpenMode::CreateNew] {
        assert!(RealDisk.open(&folder.path().join("link"), mode).is_err());
    }
}

/// Whether a read at `offset` would be served from the page cache: asked for without waiting, any other read fails.
fn is_cached(file: &File, offset: u64) -> bool {
    let mut byte = [0];
    match preadv2(file, &mut [io::IoSliceMut::new(&mut byte)], offset, ReadWriteFlags::NOWAIT) {
        Ok(read) => read == 1,
        Err(Errno::AGAIN) => false,
        Err(error) => panic!("{error}"),
    }
}

#[test]
fn a_range_in_the_middle_of_a_large_file_is_really_dropped() {
    // Below the target directory: /tmp may be a tmpfs, which has nothing but its cache.
    let target = std::env::current_exe().unwrap().parent().unwrap().to_owned();
    let folder = tempfile::tempdir_in(target).unwrap();
    let path = folder.path().join("pack");
    let file = RealDisk.open(&path, OpenMode::CreateNew).unwrap();
    file.allocate(16 << 20).unwrap();
    file.write_all_at(&vec![7; 16 << 20], 0).unwrap();
    file.sync_data().unwrap();
    let plain = File::open(&path).unwrap();
    let (start, length) = ((5 << 20) + 512, 300 << 10);
    assert!(is_cached(&plain, start) && is_cached(&plain, start + length - 1));
    file.drop_cache(start, length).unwrap();
    for at in [start, start + length / 2, start + length - 1] {
        assert!(!is_cached(&plain, at), "{at}");
    }
    assert!(is_cached(&plain, 12 << 20), "what lies far away stays");
    assert_eq!(file.read_cached(4096, 12 << 20).unwrap(), [7; 4096][..]);
    assert!(file.read_cached(4096, start).is_none(), "that would wait for the disk");
    assert!(file.read_cached(4096, (16 << 20) - 1).is_none(), "the file ends there");
    // Elsewhere: checking whether a page is cached makes the kernel fetch it.
    let other = 9 << 20;
    file.drop_cache(other, length).unwrap();
    assert_eq!(file.read_from_disk(length as usize, other).unwrap(), vec![7; length as usize]);
    assert!(!is_cached(&plain, other), "it did not go through the cache");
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
