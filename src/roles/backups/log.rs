//! Storing the masters' log, in segments: a minute after a change, and at once after one of nodes, disks or keys.
//!
//! Entries that change nothing of worth are stored only together with one that does, so an idle cluster writes nothing.

use super::catalog::SegmentName;
use super::{Backoff, TICK, Term, file};
use anyhow::bail;
use cairn_client::Client;
use cairn_common::backup::segments::Segment;
use cairn_master::raft::ReadLogError;
use cairn_master::{LogPosition, LogRun};
use std::time::Duration;

/// How long a change waits for others.
pub(super) const PAUSE: Duration = Duration::from_secs(60);
/// So many entries do not wait: the log is kept only as long as there is space for it.
const ENTRIES_MAX: u64 = 4096;

#[derive(Default)]
struct Schedule {
    /// Between the end of the stored log and this position there is no change.
    unchanged_to: Option<LogPosition>,
    /// When a change was first seen that is not stored, on the monotonic clock.
    changed_at: Option<Duration>,
    backoff: Backoff,
}

/// Runs until the term ends.
pub(super) async fn run(term: &Term<'_>) {
    let mut schedule = Schedule::default();
    while term.lasts() {
        if let Err(error) = tick(term, &mut schedule).await {
            tracing::debug!("the log was not looked at: {error:#}");
        }
        term.task.clock.sleep(TICK).await;
    }
}

async fn tick(term: &Term<'_>, schedule: &mut Schedule) -> anyhow::Result<()> {
    let (task, progress) = (term.task, term.progress());
    let Some(logged) = progress.logged else {
        *schedule = Schedule::default();
        return Ok(());
    };
    // In this order: the log up to `end` has at least what the first two say.
    let (now_ms, layout, end) = (task.own.now_ms(), task.own.layout(), task.own.log_position()?);
    let begun = task.clock.monotonic();
    let mut seen = schedule.unchanged_to.map_or(logged, |to| to.max(logged));
    while schedule.changed_at.is_none() && seen.index < end.index {
        let run = next_run(term, seen).await?;
        if run.has_changes {
            schedule.changed_at = Some(begun);
        } else {
            (seen, schedule.unchanged_to) = (run.end, Some(run.end));
        }
    }
    if let Some(changed_at) = schedule.changed_at {
        let may_wait = layout == progress.layout && end.index.saturating_sub(logged.index) < ENTRIES_MAX;
        if begun < schedule.backoff.until || (may_wait && begun < changed_at + task.pause.min(PAUSE)) {
            return Ok(());
        }
        term.update(|progress| _ = progress.log.due_since.get_or_insert(begun));
        let done = task.with_client(async |client| store(term, client, logged, end).await).await;
        let (is_stored, ended) = (done.is_ok(), task.clock.monotonic());
        term.update(|progress| schedule.backoff.note(done, &mut progress.log, (begun, ended)));
        if !is_stored {
            return Ok(());
        }
        schedule.changed_at = None;
    }
    term.update(|progress| (progress.layout, progress.logged_ms, progress.log) = (layout, now_ms, Default::default()));
    Ok(())
}

/// Stores the log from `from` to `end` at least, and reads each segment back.
async fn store(term: &Term<'_>, client: &Client, mut from: LogPosition, end: LogPosition) -> anyhow::Result<()> {
    let (own, random) = (&term.task.own, term.task.random.as_ref());
    while from.index < end.index {
        let run = next_run(term, from).await?;
        let (name, mut bytes) = (SegmentName { after: from.stamp, end: run.end }, 0);
        if !run.entries.is_empty() {
            // Taken after the entries: one that retires a key must not be sealed under it.
            let key = own.cluster_key();
            let segment = Segment { made_ms: own.now_ms(), entries: run.entries };
            let Some(sealed) = segment.seal(name.span(), &key, random) else {
                break_off(term);
                bail!("an entry of the log is too large for a segment");
            };
            bytes = sealed.len() as u64;
            file::write_segment(client, name, &sealed).await?;
            if let Err(error) = file::read_segment_back(client, &key, name).await {
                // The next leader would take it for good.
                file::remove_segments(client, &[name]).await?;
                return Err(error);
            }
            term.task.mark(run.end.index).await;
        }
        from = run.end;
        term.update(|progress| (progress.logged, progress.log_bytes) = (Some(from), progress.log_bytes + bytes));
    }
    Ok(())
}

/// Entries after `from`, which the state has.
async fn next_run(term: &Term<'_>, from: LogPosition) -> anyhow::Result<LogRun> {
    while term.lasts() {
        match term.task.own.log_run(from).await {
            // The state is a moment ahead of what Raft knows of it.
            Ok(run) if run.end == from => term.task.clock.sleep(Duration::from_millis(5)).await,
            Ok(run) => return Ok(run),
            Err(ReadLogError::Stopped) => break,
            Err(error) => {
                tracing::warn!(%error, "the log cannot continue the newest backup, and another one is made");
                break_off(term);
                return Err(error.into());
            }
        }
    }
    bail!("this master no longer leads")
}

/// The stored log cannot be continued: a backup of the whole state is due.
fn break_off(term: &Term<'_>) {
    term.update(|progress| (progress.logged, progress.backup) = (None, None));
}
