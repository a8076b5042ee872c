//! Transient resource shortages of a process: file descriptors and memory.
//!
//! Such an error says nothing about a disk or about what is on it: no replica is marked bad and no disk retired for it. All code that
//! must distinguish such errors from others uses this module.

use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How long a call waits for what it lacks before its caller hears of it.
const PATIENCE: Duration = Duration::from_secs(1);
/// Between two tries.
const PAUSE: Duration = Duration::from_millis(20);
/// It is logged once per this interval.
const QUIET: Duration = Duration::from_secs(60);

/// What is lacking.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Shortage {
    /// This process has as many files and connections open as it may.
    #[error("too many open files: allow this process more with `ulimit -n`, or LimitNOFILE= of its systemd unit")]
    Files,
    /// All processes of the machine together have.
    #[error("too many open files on this machine: allow more with `sysctl fs.file-max`")]
    FilesOfMachine,
    /// The system has no memory to give.
    #[error("out of memory: leave this process more, or raise the limit that is set for it")]
    Memory,
}

impl Shortage {
    /// The resource that an error reports as exhausted; `None`: another kind of error.
    pub fn of(error: &io::Error) -> Option<Shortage> {
        match error.raw_os_error().map(Errno::from_raw_os_error) {
            Some(Errno::MFILE) => Some(Shortage::Files),
            Some(Errno::NFILE) => Some(Shortage::FilesOfMachine),
            Some(Errno::NOMEM | Errno::NOBUFS) => Some(Shortage::Memory),
            Some(_) => None,
            None if error.kind() == io::ErrorKind::OutOfMemory => Some(Shortage::Memory),
            None => error.get_ref().and_then(|inner| Shortage::named_in(&inner.to_string())),
        }
    }

    /// The same for errors of libraries that report the system's error only as text.
    pub fn named_in(text: &str) -> Option<Shortage> {
        let words = [
            ("too many open files in system", Shortage::FilesOfMachine),
            ("too many open files on this machine", Shortage::FilesOfMachine),
            ("too many open files", Shortage::Files),
            ("cannot allocate memory", Shortage::Memory),
            ("out of memory", Shortage::Memory),
        ];
        let text = text.to_lowercase();
        words.into_iter().find(|(words, _)| text.contains(words)).map(|(_, shortage)| shortage)
    }

    /// Counts it, and logs it at most once a minute however often it happens.
    pub fn notice(self) {
        static SAID: Mutex<Option<Instant>> = Mutex::new(None);
        self.count(1);
        let mut said = SAID.lock().unwrap_or_else(PoisonError::into_inner);
        if said.is_none_or(|said| said.elapsed() >= QUIET) {
            *said = Some(Instant::now());
            tracing::warn!("{self}. Nothing is lost; requests wait or are refused until there is more");
        }
    }

    fn count(self, more: u64) {
        metrics::counter!("cairn_resource_shortages_total", "of" => self.label()).increment(more);
    }

    fn label(self) -> &'static str {
        match self {
            Shortage::Files => "files",
            Shortage::FilesOfMachine => "files-of-machine",
            Shortage::Memory => "memory",
        }
    }
}

/// Initializes the shortage counters to zero: detecting a change needs a baseline.
#[cfg(feature = "server")]
pub(crate) fn begin_counting() {
    [Shortage::Files, Shortage::FilesOfMachine, Shortage::Memory].into_iter().for_each(|shortage| shortage.count(0));
}

/// Makes a call that needs a descriptor or memory of the system. While there is none it is retried briefly, on this thread.
pub fn patiently<T>(mut call: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    let begun = Instant::now();
    loop {
        let result = call();
        let Some(shortage) = result.as_ref().err().and_then(Shortage::of) else { return result };
        shortage.notice();
        if begun.elapsed() >= PATIENCE {
            return result;
        }
        std::thread::sleep(PAUSE);
    }
}

/// Allows this process as many open files as it may allow itself. Returns how many that are.
pub fn raise_open_files() -> io::Result<usize> {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current != maximum {
        setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?;
    }
    Ok(open_files_max())
}

/// How many files and connections this process may have open.
fn open_files_max() -> usize {
    let current = getrlimit(Resource::Nofile).current;
    current.map_or(usize::MAX, |current| usize::try_from(current).unwrap_or(usize::MAX))
}

/// One part in `parts` of the files that this process may have open, at most `most` and at least a few: so none of those that keep files or
/// connections open takes them all.
pub fn share_of_open_files(parts: usize, most: usize) -> usize {
    (open_files_max() / parts).clamp(8.min(most), most)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shortage_is_known_by_its_number_and_by_its_words() {
        for (errno, shortage) in [
            (Errno::MFILE, Shortage::Files),
            (Errno::NFILE, Shortage::FilesOfMachine),
            (Errno::NOMEM, Shortage::Memory),
        ] {
            let error = io::Error::from(errno);
            assert_eq!(Shortage::of(&error), Some(shortage));
            // As RocksDB passes it on, and as it stands in an error of ours.
            assert_eq!(Shortage::named_in(&format!("IO error: While open a file: 7.sst: {error}")), Some(shortage));
            assert_eq!(Shortage::named_in(&format!("volume 7: {shortage}")), Some(shortage));
            assert_eq!(Shortage::of(&io::Error::other(shortage)), Some(shortage));
        }
        for errno in [Errno::IO, Errno::NOSPC, Errno::NOENT, Errno::ACCESS] {
            assert_eq!(Shortage::of(&errno.into()), None);
            assert_eq!(Shortage::named_in(&io::Error::from(errno).to_string()), None);
        }
    }

    #[test]
    fn a_call_is_repeated_until_there_is_what_it_lacks() {
        let mut tries = 0;
        let result = patiently(|| {
            tries += 1;
            if tries < 3 { Err(Errno::MFILE.into()) } else { Ok(tries) }
        });
        assert_eq!(result.unwrap(), 3);
        let mut others = 0;
        let other: io::Result<()> = patiently(|| {
            others += 1;
            Err(Errno::IO.into())
        });
        assert!(other.is_err() && others == 1, "what is broken is not asked again");
    }
}
