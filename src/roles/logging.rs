//! The log of a server: standard error, and the access log apart from it on standard output.
//!
//! Lines for systemd's journal begin with `<N>`, the priority, which the journal strips (sd-daemon(3)). Without it the journal has one level
//! for all lines.

use super::args::LogFormat;
use rustix::fd::AsFd;
use std::io::{self, Write};
use tracing::{Level, Metadata};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;

/// What an error is to the journal.
const ERROR: u8 = 3;

/// Starts it. What is logged follows from `RUST_LOG`, but for the access log, which only `access_log` switches on.
pub(super) fn start(format: LogFormat, access_log: bool) {
    let wanted = std::env::var("RUST_LOG").unwrap_or_else(|_| "info".to_owned());
    let access = if access_log { "info" } else { "off" };
    let filter = format!("{wanted},{},{}={access}", cairn_gateway::LOG_FILTER, cairn_gateway::ACCESS_LOG);
    let outputs = Outputs { journal: [is_journal(io::stdout()), is_journal(io::stderr())] };
    let builder = tracing_subscriber::fmt().with_env_filter(EnvFilter::new(filter)).with_writer(outputs);
    // It would report a full or closed standard error there, and that panic would end the node.
    let builder = builder.log_internal_errors(false);
    match format {
        LogFormat::Text => builder.with_ansi(false).init(),
        LogFormat::Json => builder.json().init(),
    }
}

/// Reports why a server does not start, or ends. `text` has whole lines.
pub(super) fn complain(text: &str) {
    let level = journal_has_errors().then_some(ERROR);
    let _ = io::stderr().write_all(&with_level(text.as_bytes(), level));
}

/// Whether standard error goes to the journal.
pub(super) fn journal_has_errors() -> bool {
    is_journal(io::stderr())
}

/// systemd names the socket that it connected to the journal; the output may be another by now.
fn is_journal(output: impl AsFd) -> bool {
    let Ok(named) = std::env::var("JOURNAL_STREAM") else { return false };
    rustix::fs::fstat(output).is_ok_and(|it| named == format!("{}:{}", it.st_dev, it.st_ino))
}

/// Where lines go.
struct Outputs {
    /// Whether standard output and standard error go to the journal.
    journal: [bool; 2],
}

/// Takes one line, or several that belong together.
struct Line {
    is_access: bool,
    level: Option<u8>,
}

impl Outputs {
    fn line(&self, is_access: bool, level: &Level) -> Line {
        let [output, errors] = self.journal;
        let is_journal = if is_access { output } else { errors };
        Line { is_access, level: is_journal.then(|| journal_level(level)) }
    }
}

impl MakeWriter<'_> for Outputs {
    type Writer = Line;

    fn make_writer(&self) -> Line {
        self.line(false, &Level::INFO)
    }

    fn make_writer_for(&self, line: &Metadata<'_>) -> Line {
        self.line(line.target() == cairn_gateway::ACCESS_LOG, line.level())
    }
}

impl Write for Line {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let text = with_level(bytes, self.level);
        let written = if self.is_access { io::stdout().write_all(&text) } else { io::stderr().write_all(&text) };
        written.map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn journal_level(level: &Level) -> u8 {
    match *level {
        Level::ERROR => ERROR,
        Level::WARN => 4,
        Level::INFO => 6,
        _ => 7,
    }
}

/// Puts the level before each line: the journal reads them one by one.
fn with_level(text: &[u8], level: Option<u8>) -> Vec<u8> {
    let Some(level) = level else { return text.to_vec() };
    let lines = text.split_inclusive(|byte| *byte == b'\n');
    lines.flat_map(|line| [format!("<{level}>").as_bytes(), line].concat()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_has_its_level_for_the_journal_alone() {
        let outputs = Outputs { journal: [false, true] };
        let text = |line: Line| String::from_utf8(with_level(b"one\ntwo\n", line.level)).unwrap();
        assert_eq!(text(outputs.line(false, &Level::ERROR)), "<3>one\n<3>two\n");
        assert_eq!(text(outputs.line(false, &Level::WARN)), "<4>one\n<4>two\n");
        assert_eq!(text(outputs.line(false, &Level::DEBUG)), "<7>one\n<7>two\n");
        assert_eq!(text(outputs.line(true, &Level::INFO)), "one\ntwo\n", "standard output is a file");
    }
}
