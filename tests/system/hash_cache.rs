//! Which local files a repeated `sync` reads. The command line's clock is set ahead, so that new files count as old.

use crate::trees::{one_node, text, write};
use cairn_tests::cluster::Cluster;
use cairn_tests::faults::LoopDisk;
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs::File;
use std::mem::MaybeUninit;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// In the masters, in one chunk, in several. Beside them is `z`, which is always changed last, and so may always be read.
const FILES: [(&str, u64); 3] = [("a", 1_000), ("b", 100_000), ("c", 5 << 20)];
const ALL: &str = "a b c";

/// A local tree, and the buckets `abc` and `sealed`.
struct Fixture {
    cluster: Cluster,
    tree: PathBuf,
}

impl Fixture {
    /// `None`: the command line keeps no cache for the file system of the tests.
    fn new() -> Option<Fixture> {
        let kind = Command::new("stat").args(["-f", "-c", "%T"]).arg(std::env::temp_dir()).output().unwrap().stdout;
        if !["ext2/ext3", "xfs", "btrfs", "f2fs", "zfs"].contains(&str::from_utf8(&kind).unwrap().trim()) {
            eprintln!("not tested: sync has no hash cache on the file system of TMPDIR");
            return None;
        }
        let cluster = one_node();
        let (tree, clock) = (cluster.folder().join("tree"), cluster.folder().join("clock.so"));
        for (seed, (name, length)) in FILES.into_iter().enumerate() {
            write(tree.join(name), seed as u64, length);
        }
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("compat/clock.c");
        assert!(Command::new("cc").args(["-shared", "-fPIC", "-o"]).arg(clock).arg(source).status().unwrap().success());
        cluster.cli_json(&["mb", "abc", "sealed"]).unwrap();
        cluster.cli_json(&["bucket", "set", "sealed", "--encrypt", "true"]).unwrap();
        let fixture = Fixture { cluster, tree };
        fixture.change_last();
        Some(fixture)
    }

    /// The command line with a clock that is so many minutes ahead.
    fn command_at(&self, minutes: u32, arguments: &[&str]) -> Command {
        let mut command = self.cluster.cli_command(arguments);
        command.env("LD_PRELOAD", self.cluster.folder().join("clock.so"));
        command
            .env("CLOCK_AGO", format!("-{}", minutes * 60))
            .env("XDG_CACHE_HOME", self.cluster.folder().join("cache"));
        command
    }

    /// The names of the files that such a command reads, and of those that it reports, but for `z`.
    fn run_at(&self, minutes: u32, arguments: &[&str]) -> (String, String) {
        let watch = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK).unwrap();
        inotify::add_watch(&watch, &self.tree, WatchFlags::ACCESS).unwrap();
        let output = self.command_at(minutes, &[&["--json"], arguments].concat()).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let (mut buffer, mut read) = ([MaybeUninit::uninit(); 4096], BTreeSet::new());
        let mut events = inotify::Reader::new(&watch, &mut buffer);
        while let Ok(event) = events.next() {
            read.extend(event.file_name().map(|name| name.to_str().unwrap().to_owned()));
        }
        let lines = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>().map(Result::unwrap);
        let reported = lines.filter_map(|line| Some(line["path"].as_str()?.rsplit('/').next()?.to_owned()));
        let joined = |names: BTreeSet<String>| Vec::from_iter(names.into_iter().filter(|name| name != "z")).join(" ");
        (joined(read), joined(reported.collect()))
    }

    #[track_caller]
    fn expect(&self, arguments: &[&str], read: &str, reported: &str) {
        assert_eq!(self.run_at(11, arguments), (read.to_owned(), reported.to_owned()), "{arguments:?}");
    }

    /// Changes a byte of a file, and keeps its inode, length and modification time.
    fn change_quietly(&self, name: &str) {
        let file = File::options().read(true).write(true).open(self.tree.join(name)).unwrap();
        let (modified, mut byte) = (file.metadata().unwrap().modified().unwrap(), [0]);
        file.read_exact_at(&mut byte, 500).unwrap();
        file.write_all_at(&[!byte[0]], 500).unwrap();
        file.set_modified(modified).unwrap();
        self.change_last();
    }

    fn change_last(&self) {
        std::thread::sleep(Duration::from_millis(100));
        write(self.tree.join("z"), 0, 10);
    }
}

#[test]
fn a_sync_reads_only_what_has_changed_on_either_side() {
    let Some(fixture) = Fixture::new() else { return };
    let tree = text(&fixture.tree);
    let sync = ["sync", tree, "cairn://abc"];
    fixture.expect(&sync, ALL, ALL);
    fixture.expect(&sync, "", "");
    for (name, _) in FILES {
        fixture.change_quietly(name);
        fixture.expect(&sync, name, name);
    }
    let other = fixture.cluster.folder().join("b");
    write(other.clone(), 9, FILES[1].1);
    fixture.cluster.cli_json(&["put", text(&other), "cairn://abc/"]).unwrap();
    fixture.cluster.cli_json(&["rm", "cairn://abc/c"]).unwrap();
    fixture.expect(&sync, "b c", "b c");
    fixture.expect(&["sync", "--size-only", tree, "cairn://abc"], "", "");
    fixture.expect(&["sync", tree, "cairn://abc/"], "", "");
    for reads_all in [&["sync", "--rehash", tree, "cairn://abc"][..], &["diff", tree, "cairn://abc"]] {
        fixture.expect(reads_all, ALL, "");
        fixture.expect(&sync, "", "");
    }
    for _ in 0..2 {
        fixture.expect(&["sync", "cairn://abc", tree], ALL, "");
    }
    fixture.cluster.wipe().unwrap();
}

#[test]
fn new_files_and_dry_runs_leave_no_cache_and_encrypted_files_are_compared_once() {
    let Some(fixture) = Fixture::new() else { return };
    let sync = ["sync", text(&fixture.tree), "cairn://sealed"];
    assert_eq!(fixture.run_at(0, &sync), (ALL.to_owned(), ALL.to_owned()));
    assert_eq!(fixture.run_at(0, &sync), (ALL.to_owned(), String::new()));
    fixture.expect(&[&sync[..], &["-n"]].concat(), ALL, "");
    assert!(!fixture.cluster.folder().join("cache").exists());
    fixture.expect(&sync, ALL, "");
    fixture.expect(&sync, "", "");
    fixture.change_quietly("c");
    fixture.expect(&sync, "c", "c");
    fixture.cluster.wipe().unwrap();
}

#[test]
fn a_verbose_sync_says_what_the_cache_did_or_why_there_is_none() {
    let Some(fixture) = Fixture::new() else { return };
    let sync = || fixture.command_at(11, &["-v", "sync", "--exclude", "y", text(&fixture.tree), "cairn://abc"]);
    let says = |command: &mut Command, wanted: &str| {
        let log = String::from_utf8(command.output().unwrap().stderr).unwrap();
        assert!(log.contains(wanted), "{log}");
    };
    let mut too_early = fixture.command_at(0, &["-v", "sync", text(&fixture.tree), "cairn://abc/early"]);
    says(&mut too_early, "4 files are not added; it takes none that changed last or within ten minutes");
    // A later change of the directory, so that `z` is cached too.
    std::thread::sleep(Duration::from_millis(100));
    write(fixture.tree.join("y"), 0, 10);
    says(&mut sync(), ": 0 files were not read, 4 are added");
    says(&mut sync(), ": 4 files were not read, 0 are added");
    says(sync().env("XDG_CACHE_HOME", &fixture.tree), "is inside the source; set XDG_CACHE_HOME");
    fixture.cluster.wipe().unwrap();
}

#[test]
fn another_disk_with_the_same_inodes_and_times_is_read() {
    let Some(fixture) = Fixture::new() else { return };
    let image = fixture.cluster.folder().join("image");
    let mut disk = LoopDisk::make(image.clone(), fixture.tree.clone(), 600 << 20).unwrap();
    std::fs::remove_dir(fixture.tree.join("lost+found")).unwrap();
    write(fixture.tree.join("a"), 0, 1_000);
    fixture.change_last();
    let sync = ["sync", text(&fixture.tree), "cairn://abc"];
    fixture.expect(&sync, "a", "a");
    disk.unmount().unwrap();
    disk.mount().unwrap();
    fixture.expect(&sync, "", "");
    disk.unmount().unwrap();
    // It wants a file system that was checked after its last mount.
    Command::new("e2fsck").arg("-fy").arg(&image).output().unwrap();
    assert!(Command::new("tune2fs").args(["-U", "random"]).arg(&image).status().unwrap().success());
    disk.mount().unwrap();
    std::fs::remove_dir(fixture.tree.join("lost+found")).unwrap();
    fixture.expect(&sync, "a", "");
    disk.unmount().unwrap();
    fixture.cluster.wipe().unwrap();
}
