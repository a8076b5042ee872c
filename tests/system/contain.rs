//! `scripts/contain.py`: a run of tests leaves no process and no file behind, however it ends.

use cairn_tests::settings::program;
use rustix::process::{Pid, Signal, kill_process};
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// A contained shell that has started a server and stopped it with a signal, and goes on with `then`.
struct Run {
    child: Child,
    directory: PathBuf,
    server: PathBuf,
}

impl Run {
    fn start(options: &[&str], then: &str) -> Run {
        let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts");
        let script = format!(
            r#"set -e
            pid=$(./cluster up "$TMPDIR/cluster" --nodes 1 | sed -n 's/.* pids=//p')
            kill -STOP "$pid"
            echo "$pid $TMPDIR"
            {then}"#
        );
        let mut command = Command::new(scripts.join("contain.py"));
        command.args(options).args(["bash", "-c", &script]).current_dir(scripts).env("CAIRN_BIN", program().unwrap());
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let line = BufReader::new(child.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        let (pid, directory) = line.split_once(' ').unwrap();
        Run { child, directory: directory.into(), server: Path::new("/proc").join(pid) }
    }

    /// The exit code, and whether the server and the directory are left.
    fn end(&mut self) -> (Option<i32>, bool, bool) {
        (self.child.wait().unwrap().code(), self.server.exists(), self.directory.exists())
    }
}

#[test]
fn a_run_that_fails_leaves_nothing() {
    assert_eq!(Run::start(&[], "exit 7").end(), (Some(7), false, false));
}

#[test]
fn a_run_that_is_interrupted_leaves_nothing() {
    let mut run = Run::start(&[], "sleep 3600");
    assert!(run.server.exists() && run.directory.exists());
    kill_process(Pid::from_child(&run.child), Signal::TERM).unwrap();
    assert_eq!(run.end(), (Some(143), false, false));
}

#[test]
fn the_files_of_a_run_that_fails_are_kept_on_request() {
    let mut run = Run::start(&["--keep"], "exit 7");
    assert_eq!(run.end(), (Some(7), false, true));
    assert!(run.directory.join("cluster/node-1/log").exists());
    std::fs::remove_dir_all(run.directory).unwrap();
}
