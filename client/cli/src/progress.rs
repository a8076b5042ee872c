//! `--progress`: the progress of a command, for users and programs.

use crate::output::json;
use crate::tell;
use cairn_common::seam::{Clock as _, SystemClock};
use clap::ValueEnum;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use serde::Serialize;
use std::io::{self, IsTerminal as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// How progress is shown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Shown {
    /// A bar on a terminal, but not with -q or --json
    #[default]
    Auto,
    /// A bar on a terminal
    Bar,
    /// A JSON object each second on standard error, and one at the end
    Json,
    /// Nothing
    None,
}

/// Time between two objects.
const PAUSE: Duration = Duration::from_secs(1);

/// What a command has moved so far. Clones count together.
#[derive(Clone)]
pub(crate) struct TransferProgress {
    bar: ProgressBar,
    files: Arc<AtomicU64>,
    found: Arc<AtomicU64>,
    clock: Arc<SystemClock>,
}

#[derive(Serialize)]
struct ProgressRecord {
    files: u64,
    bytes: u64,
    /// Of all files that were found so far.
    total_bytes: u64,
    /// Of `bytes`, what was there before and was not moved.
    found_bytes: u64,
    seconds: f64,
    bytes_per_second: f64,
    eta_seconds: Option<f64>,
}

impl TransferProgress {
    /// Counts, and shows nothing.
    pub(crate) fn new() -> TransferProgress {
        let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::hidden());
        TransferProgress { bar, files: Arc::default(), found: Arc::default(), clock: Arc::new(SystemClock::new()) }
    }

    /// Starts showing progress. `is_quiet`: show a bar only if it was requested.
    pub(crate) fn start(&self, shown: Shown, is_quiet: bool) {
        self.bar.set_length(0);
        match shown {
            Shown::Bar => self.draw(),
            Shown::Auto if !is_quiet => self.draw(),
            Shown::Json => {
                let progress = self.clone();
                tokio::spawn(async move {
                    while !progress.bar.is_finished() {
                        progress.tell();
                        progress.clock.sleep(PAUSE).await;
                    }
                });
            }
            Shown::Auto | Shown::None => {}
        }
    }

    /// Shows the end of it, if it was started.
    pub(crate) fn finish(&self, shown: Shown) {
        // A finished bar shows its full length, whatever was moved.
        if shown == Shown::Json && self.bar.length().is_some() {
            self.tell();
        }
        self.bar.finish_and_clear();
    }

    fn draw(&self) {
        if !io::stderr().is_terminal() {
            return;
        }
        let template = "{bar:24} {binary_bytes}/{binary_total_bytes}  {binary_bytes_per_sec}  {eta}  {msg}";
        if let Ok(style) = ProgressStyle::with_template(template) {
            self.bar.set_style(style);
        }
        self.bar.set_draw_target(ProgressDrawTarget::stderr());
    }

    fn tell(&self) {
        tell!("{}", json("progress", &self.record(self.clock.monotonic().as_secs_f64())));
    }

    fn record(&self, seconds: f64) -> ProgressRecord {
        let bytes = self.bar.position();
        // The length of a single downloaded file is known once it has arrived.
        let total_bytes = self.bar.length().unwrap_or(0).max(bytes);
        let bytes_per_second = if seconds > 0.0 { bytes as f64 / seconds } else { 0.0 };
        ProgressRecord {
            files: self.files.load(Ordering::Relaxed),
            bytes,
            total_bytes,
            found_bytes: self.found.load(Ordering::Relaxed),
            seconds,
            bytes_per_second,
            eta_seconds: (bytes > 0).then(|| total_bytes.saturating_sub(bytes) as f64 / bytes_per_second),
        }
    }

    /// The bar, which counts bytes.
    pub(crate) fn bar(&self) -> &ProgressBar {
        &self.bar
    }

    /// So many files are done.
    pub(crate) fn files(&self, done: u64) {
        self.files.store(done, Ordering::Relaxed);
        self.say();
    }

    /// So many bytes more were there and are not moved.
    pub(crate) fn found(&self, bytes: u64) {
        self.found.fetch_add(bytes, Ordering::Relaxed);
        self.say();
    }

    fn say(&self) {
        let (files, found) = (self.files.load(Ordering::Relaxed), self.found.load(Ordering::Relaxed));
        let found =
            if found > 0 { format!(", {} were there", crate::units::size(found, false)) } else { String::new() };
        self.bar.set_message(format!("{files} files{found}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_are_told_how_far_it_is_and_how_long_it_takes() {
        let progress = TransferProgress::new();
        progress.start(Shown::None, false);
        assert!(progress.record(0.0).eta_seconds.is_none());
        progress.bar().inc_length(400);
        progress.bar().inc(100);
        progress.files(3);
        progress.found(40);
        let expected = r#"{"type":"progress","schema":1,"files":3,"bytes":100,"total_bytes":400,"found_bytes":40,"seconds":2.0,"bytes_per_second":50.0,"eta_seconds":6.0}"#;
        assert_eq!(json("progress", &progress.record(2.0)), expected);
    }
}
