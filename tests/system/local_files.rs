//! What the command line does to things on this machine that are no plain files, and how it reads filters.

use crate::trees::{done, one_node, run, text, write};
use cairn_tests::cluster::{Cluster, Plan, Shape};
use cairn_tests::content::TestBody;
use cairn_tests::faults::SmallTmpfs;
use rustix::process::{Pid, Signal, geteuid, kill_process};
use std::fs::{File, OpenOptions, Permissions};
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::{FileExt as _, FileTypeExt as _, PermissionsExt as _, symlink};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, UNIX_EPOCH};

#[test]
fn pipes_and_open_files_are_written_into_and_never_replaced() {
    let cluster = one_node();
    let folder = cluster.folder().join("local");
    let (pipe, stdout, log) = (folder.join("pipe"), folder.join("stdout"), folder.join("log"));
    let body = TestBody { seed: 1, length: 3 << 20 }.bytes();
    write(folder.join("f"), 1, 3 << 20);
    cluster.cli_json(&["mb", "abc"]).unwrap();
    cluster.cli_json(&["put", text(&folder.join("f")), "cairn://abc/pipe"]).unwrap();
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let through_pipe = |arguments: &[&str]| {
        let place = pipe.clone();
        let reader = cairn_common::seam::spawn_thread("reader", move || std::fs::read(place).unwrap());
        cluster.cli_json(arguments).unwrap();
        assert!(pipe.symlink_metadata().unwrap().file_type().is_fifo());
        reader.join().unwrap()
    };
    assert!(through_pipe(&["get", "cairn://abc/pipe", text(&pipe)]) == body);
    assert!(!through_pipe(&["admin", "backup", text(&pipe)]).is_empty());
    assert_eq!(run(&cluster, &["get", "cairn://abc/pipe", &format!("{}/", text(&folder))]).0, Some(6));
    assert!(pipe.symlink_metadata().unwrap().file_type().is_fifo());

    let masked = folder.join("masked");
    std::fs::create_dir(&masked).unwrap();
    symlink(&pipe, masked.join("pipe")).unwrap();
    cluster.cli_json(&["get", "cairn://abc/pipe", text(&masked)]).unwrap();
    assert!(masked.join("pipe").is_file(), "a link inside a directory is not followed");

    symlink("/proc/self/fd/1", &stdout).unwrap();
    assert!(cluster.cli(&["get", "cairn://abc/pipe", text(&stdout)]).unwrap().stdout == body);
    std::fs::write(&log, "before").unwrap();
    let mut appending = cluster.cli_command(&["get", "cairn://abc/pipe", text(&stdout)]);
    assert!(appending.stdout(OpenOptions::new().append(true).open(&log).unwrap()).status().unwrap().success());
    assert!(std::fs::read(&log).unwrap() == [b"before", &body[..]].concat() && stdout.is_symlink());
    cluster.wipe().unwrap();
}

#[test]
fn a_sync_removes_nothing_that_is_excluded_from_the_top() {
    let cluster = one_node();
    let site = cluster.folder().join("site");
    write(site.join("index"), 1, 10);
    write(site.join("secrets/id"), 2, 10);
    cluster.cli_json(&["mb", "abc"]).unwrap();
    let whole = format!("{}/secrets", text(&site));
    let stored = done(&cluster, &["put", "-r", &format!("{}/", text(&site)), "cairn://abc/", "--exclude", &whole]);
    assert_eq!(stored.len(), 1, "{stored:?}");
    for pattern in ["/secrets", "./secrets/", &whole] {
        let arguments = ["sync", "--delete", "cairn://abc/", text(&site), "--exclude", pattern, "--exclude", "*.{a,b}"];
        let said = String::from_utf8(cluster.cli(&arguments).unwrap().stderr).unwrap();
        assert!(site.join("secrets/id").exists(), "{pattern}");
        assert!(said.contains("nothing matches --exclude '*.{a,b}'\n"), "{said}");
    }
    cluster.wipe().unwrap();
}

#[test]
fn a_sync_asks_only_for_files_whose_mode_or_time_differs() {
    let config = "audit-log = \"file:audit.log\"\n";
    let cluster = Cluster::start(Plan { replicas: Some(1), config, ..Plan::new(Shape::Nodes(1)) }).unwrap();
    let (source, copy) = (cluster.folder().join("source"), cluster.folder().join("copy"));
    for (name, seed) in [("same", 1), ("mode", 2), ("time", 3)] {
        write(source.join(name), seed, 100);
    }
    cluster.cli_json(&["mb", "abc"]).unwrap();
    let (up, down) = (["sync", text(&source), "cairn://abc/"], ["sync", "cairn://abc/", text(&copy)]);
    let sync = |arguments| done(&cluster, arguments).into_iter().map(|line| line[..3].to_owned()).collect::<Vec<_>>();
    assert_eq!([sync(&up), sync(&down)], [["put"; 3], ["get"; 3]]);

    let long_ago = UNIX_EPOCH + Duration::from_secs(1_000_000_000);
    std::fs::set_permissions(source.join("mode"), Permissions::from_mode(0o700)).unwrap();
    OpenOptions::new().write(true).open(source.join("time")).unwrap().set_modified(long_ago).unwrap();
    for arguments in [&up, &down] {
        let touched = done(&cluster, arguments);
        assert!(touched.len() == 2 && touched.iter().all(|line| line.starts_with("touch ")), "{touched:?}");
        assert_eq!(done(&cluster, arguments), [""; 0]);
    }
    assert_eq!(copy.join("mode").metadata().unwrap().permissions().mode() & 0o777, 0o700);
    assert_eq!(copy.join("time").metadata().unwrap().modified().unwrap(), long_ago);

    cluster.kill("node-1", "TERM").unwrap();
    let log = std::fs::read_to_string(cluster.folder().join("node-1/audit.log")).unwrap();
    let reads = log.lines().filter(|line| line.contains("\"GetObject\"") && line.contains("abc/same"));
    assert_eq!(reads.count(), 1, "only its download reads it: {log}");
    cluster.wipe().unwrap();
}

#[test]
fn the_summary_of_an_interrupted_command_has_what_was_done() {
    let cluster = one_node();
    let source = cluster.folder().join("source");
    for (name, length) in [("a", 100), ("b", 100), ("takes-minutes", 16 << 20)] {
        write(source.join(name), 1, length);
    }
    cluster.cli_json(&["mb", "abc"]).unwrap();
    let arguments = ["--json", "--jobs", "1", "--limit-rate", "64K", "sync", text(&source), "cairn://abc/"];
    let mut child = cluster.cli_command(&arguments).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert!(lines.nth(1).unwrap().contains("abc/b"));
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    let summary: serde_json::Value = serde_json::from_str(&lines.last().unwrap()).unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(130));
    assert!(summary["done"] == 2 && summary["bytes"] == 200 && summary["failed"] == 1, "{summary}");
    cluster.wipe().unwrap();
}

#[test]
fn a_sync_finds_a_changed_last_byte_whatever_the_length() {
    let cluster = one_node();
    let source = cluster.folder().join("source");
    // Shorter files follow longer ones into the buffer that they share.
    let files = [("a", (1 << 20) + 1), ("b", 1 << 20), ("c", 256 << 10), ("d", 1)];
    for (name, length) in files {
        write(source.join(name), 1, length);
    }
    cluster.cli_json(&["mb", "abc"]).unwrap();
    let sent = || done(&cluster, &["sync", text(&source), "cairn://abc/"]).len();
    assert_eq!([sent(), sent()], [4, 0]);
    for (name, length) in files {
        let file = OpenOptions::new().read(true).write(true).open(source.join(name)).unwrap();
        let (modified, mut last) = (file.metadata().unwrap().modified().unwrap(), [0]);
        file.read_exact_at(&mut last, length - 1).unwrap();
        file.write_all_at(&[!last[0]], length - 1).unwrap();
        file.set_modified(modified).unwrap();
    }
    assert_eq!([sent(), sent()], [4, 0]);
    cluster.wipe().unwrap();
}

#[test]
fn a_sync_that_deletes_removes_abandoned_downloads_and_no_others() {
    let cluster = one_node();
    let (source, mirror) = (cluster.folder().join("source"), cluster.folder().join("mirror"));
    let part = |folder: &str| mirror.join(folder).join(".0123456789abcdef.cairn-part");
    write(source.join("now-a-file"), 1, 10);
    cluster.cli_json(&["mb", "abc"]).unwrap();
    for key in ["now-a-file", "stored/.0123456789abcdef.cairn-part"] {
        done(&cluster, &["put", text(&source.join("now-a-file")), &format!("cairn://abc/{key}")]);
    }
    for folder in ["gone", "now-a-file", "running"] {
        write(part(folder), 2, 10);
    }
    let running = OpenOptions::new().write(true).open(part("running")).unwrap();
    running.lock().unwrap();
    run(&cluster, &["sync", "--delete", "-n", "cairn://abc/", text(&mirror)]);
    run(&cluster, &["sync", "--delete", "--exclude", "*.iso", "cairn://abc/", text(&mirror)]);
    assert!(part("gone").exists(), "after a dry run, and one with a filter");
    done(&cluster, &["sync", "--delete", "cairn://abc/", text(&mirror)]);
    assert!(mirror.join("now-a-file").is_file() && !mirror.join("gone").exists());
    assert!(part("running").exists() && part("stored").exists());
    cluster.wipe().unwrap();
}

#[test]
fn a_download_into_a_directory_that_may_not_be_read_succeeds() {
    let cluster = one_node();
    let (file, inbox) = (cluster.folder().join("file"), cluster.folder().join("inbox"));
    write(file.clone(), 1, 10);
    cluster.cli_json(&["mb", "abc"]).unwrap();
    done(&cluster, &["put", text(&file), "cairn://abc/file"]);
    std::fs::create_dir(&inbox).unwrap();
    std::fs::set_permissions(&inbox, Permissions::from_mode(0o300)).unwrap();
    let get = cluster.cli_command(&["get", "cairn://abc/file", text(&inbox.join("file"))]);
    let mut limited = Command::new("setpriv");
    limited.args(geteuid().is_root().then_some("--bounding-set=-dac_override,-dac_read_search"));
    limited.arg(get.get_program()).args(get.get_args());
    let output = limited.envs(get.get_envs().filter_map(|(name, value)| Some((name, value?)))).output().unwrap();
    std::fs::set_permissions(&inbox, Permissions::from_mode(0o700)).unwrap();
    assert!(output.status.success() && inbox.join("file").is_file(), "{output:?}");
    cluster.wipe().unwrap();
}

#[test]
fn a_sync_whose_source_is_unmounted_meanwhile_fails_and_removes_nothing() {
    let cluster = one_node();
    let source = cluster.folder().join("source");
    let [read, unread] = ["a", "z"].map(|name| SmallTmpfs::make(source.join(name), 32).unwrap());
    write(unread.path().join("kept"), 0, 10);
    write(source.join("stays"), 0, 10);
    write(source.join("removed"), 0, 10);
    cluster.cli_json(&["mb", "abc"]).unwrap();
    done(&cluster, &["sync", text(&source), "cairn://abc"]);
    // A minute's worth at the rate below, and then more entries than are listed ahead.
    (0..120).for_each(|number| write(read.path().join(format!("f{number:03}")), number, 100_000));
    (0..5_000).for_each(|number| symlink("nowhere", source.join(format!("m{number}"))).unwrap());
    write(source.join("removed"), 0, 11);
    let slowly = ["--json", "sync", "--delete", "--links", "skip", "--jobs", "1", "--limit-rate", "200K"];
    let mut command = cluster.cli_command(&[&slowly[..], &[text(&source), "cairn://abc"]].concat());
    let log = cluster.folder().join("errors");
    let mut sync = command.stdout(Stdio::piped()).stderr(File::create(&log).unwrap()).spawn().unwrap();
    let mut records = BufReader::new(sync.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert!(records.next().unwrap().contains("a/f000"));
    std::fs::remove_file(source.join("removed")).unwrap();
    drop((unread, read));
    assert!(records.all(|record| !record.contains(r#""rm""#)));
    let (status, errors) = (sync.wait().unwrap(), std::fs::read_to_string(log).unwrap());
    assert_eq!(status.code(), Some(5), "{errors}");
    assert!(errors.lines().all(|line| line.contains("was unmounted")), "{errors}");
    assert!(errors.contains("a/f119") && errors.contains("source/z") && !errors.contains("removed"), "{errors}");
    for kept in ["cairn://abc/a/f000", "cairn://abc/z/kept"] {
        cluster.cli_json(&["stat", kept]).unwrap();
    }
    cluster.wipe().unwrap();
}

/// Runs `sync --delete --yes` of `source` from `folder`, with `accident` after the first file. Its exit code and its errors.
fn sync_with_accident(cluster: &Cluster, folder: &Path, source: &str, accident: impl FnOnce()) -> (i32, String) {
    // Six seconds' worth at the rate below.
    (0..12).for_each(|number| write(folder.join(source).join(format!("a{number:02}")), number, 100_000));
    let slowly = ["--json", "sync", "--delete", "--yes", "--jobs", "1", "--limit-rate", "200K", source, "cairn://abc"];
    let mut command = cluster.cli_command(&slowly);
    let mut sync = command.current_dir(folder).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut records = BufReader::new(sync.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert!(records.next().unwrap().contains("a00"));
    accident();
    let records = Vec::from_iter(records);
    assert!(records.iter().all(|record| !record.contains(r#""rm""#)), "{records:?}");
    let output = sync.wait_with_output().unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn a_sync_whose_source_is_unmounted_lazily_names_every_disk_and_replaces_nothing() {
    let cluster = one_node();
    let outer = SmallTmpfs::make(cluster.folder().join("source"), 32).unwrap();
    write(outer.path().join("z/both"), 0, 10);
    let inner = SmallTmpfs::make(outer.path().join("z"), 32).unwrap();
    write(inner.path().join("both"), 0, 20);
    write(inner.path().join("kept"), 0, 20);
    cluster.cli_json(&["mb", "abc"]).unwrap();
    done(&cluster, &["sync", text(outer.path()), "cairn://abc"]);
    write(inner.path().join("both"), 0, 30);
    let unmount = || assert!(Command::new("umount").arg("-l").arg(outer.path()).status().unwrap().success());
    let (code, errors) = sync_with_accident(&cluster, outer.path(), ".", unmount);
    let wanted = format!("each of {}, {} was unmounted", text(outer.path()), text(inner.path()));
    assert!(code == 5 && errors.lines().last().unwrap().contains(&wanted), "{code}: {errors}");
    for kept in ["cairn://abc/z/both", "cairn://abc/z/kept"] {
        assert_eq!(cluster.cli_command(&["cat", kept]).output().unwrap().stdout.len(), 20, "{kept}");
    }
    cluster.wipe().unwrap();
}

#[test]
fn a_sync_that_deletes_says_if_it_cannot_see_mounts() {
    let cluster = one_node();
    let source = cluster.folder().join("source");
    write(source.join("file"), 0, 10);
    cluster.cli_json(&["mb", "abc"]).unwrap();
    let hide = "mount -t tmpfs none /proc";
    for (before, flags, warns) in [("true", &["--delete"][..], false), (hide, &["--delete"], true), (hide, &[], false)]
    {
        let sync = cluster.cli_command(&[&["sync", text(&source), "cairn://abc"], flags].concat());
        let mut apart = Command::new("unshare");
        apart.args(["--mount", "sh", "-c", &format!(r#"{before} && exec "$0" "$@""#)]);
        apart.arg(sync.get_program()).args(sync.get_args());
        let output = apart.envs(sync.get_envs().filter_map(|(name, value)| Some((name, value?)))).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        assert_eq!(String::from_utf8_lossy(&output.stderr).contains("/proc/self/mountinfo"), warns, "{output:?}");
    }
    cluster.wipe().unwrap();
}

#[test]
fn a_sync_whose_source_is_moved_away_meanwhile_removes_nothing() {
    let cluster = one_node();
    cluster.cli_json(&["mb", "abc"]).unwrap();
    let rename = || std::fs::rename(cluster.folder().join("source"), cluster.folder().join("other")).unwrap();
    let (code, errors) = sync_with_accident(&cluster, cluster.folder(), "source", rename);
    assert!(code == 5 && errors.contains("it was moved or removed while the command ran"), "{code}: {errors}");
    cluster.cli_json(&["stat", "cairn://abc/a00"]).unwrap();
    cluster.wipe().unwrap();
}
