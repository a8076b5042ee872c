//! Backups of the whole state. The newest two are kept, so that one is always complete, and the log since the older one.
//!
//! One is due at once when there is none that can be read, has today's key, and is continued by the log. After that only a cluster that has
//! changed gets another: when the pause is over, or when the log since has outgrown it.
//!
//! A backup holds the bytes of its files. While the disks are short of space only the newest is kept, and the next is made as soon as removed
//! files wait for nothing but it: they are freed with it. Full disks have space for backups (`RESERVE_PERCENT`).
//! The forms that a conversion has retired do not wait for a shortage.

use super::catalog::{self, Catalog, KeptBackup};
use super::{Backoff, Progress, TICK, Term, file, log};
use anyhow::Context as _;
use cairn_client::Client;
use cairn_common::backup::pieces::PURPOSE;
use std::time::Duration;

/// The newest backup and the log since are read back again after so long.
const READ_AGAIN: Duration = Duration::from_secs(3600);
/// Work that can wait is repeated only after this many times as long as it took.
const RESTS: u32 = 20;
/// A shorter log is no reason for a backup, however small the state.
const LOG_BYTES_MIN: u64 = 64 << 20;
/// Backups that are kept.
const KEPT: usize = 2;

/// Times are on the monotonic clock: the cluster's time may stand still.
#[derive(Default)]
struct Schedule {
    /// When the newest backup is old; for a cluster without any, when even one without files gets its first.
    old_at: Duration,
    rested_at: Duration,
    next_read: Duration,
    /// The nodes and disks at the last reading, and when the next may begin if they change: a lost disk may have held a piece.
    read_with: (Option<String>, Duration),
    backoff: Backoff,
}

/// Runs until the term ends.
pub(super) async fn run(term: &Term<'_>) {
    let task = term.task;
    let left = term.progress().backup.map_or(task.pause.min(log::PAUSE), |backup| {
        let now_ms = task.own.now_ms().max(task.own.status().stamp.ms());
        task.pause.saturating_sub(Duration::from_millis(now_ms.saturating_sub(backup.id.stamp.ms())))
    });
    let mut schedule = Schedule { old_at: task.clock.monotonic() + left, ..Schedule::default() };
    while term.lasts() {
        tick(term, &mut schedule).await;
        task.clock.sleep(TICK).await;
    }
}

fn is_due(term: &Term<'_>, progress: &Progress, schedule: &Schedule, now: Duration) -> bool {
    let own = &term.task.own;
    let Some(backup) = &progress.backup else {
        // A cluster that is being set up may have no chunkserver yet, and has little to lose.
        return own.has_files() || own.has_journal() || (now >= schedule.old_at && own.has_chunkservers());
    };
    let is_old = now >= schedule.old_at && progress.log_bytes > 0;
    let is_outgrown = progress.log_bytes > backup.bytes.max(LOG_BYTES_MIN);
    let makes_room = || own.holds_back_forms(PURPOSE) || (own.is_short_of_room() && own.holds_back(PURPOSE));
    own.backup_basis().is_some_and(|basis| basis != backup.basis)
        || (now >= schedule.rested_at && (is_old || is_outgrown || makes_room()))
}

async fn tick(term: &Term<'_>, schedule: &mut Schedule) {
    let (task, progress) = (term.task, term.progress());
    let begun = task.clock.monotonic();
    if begun < schedule.backoff.until {
        return;
    }
    let is_due = is_due(term, &progress, schedule, begun);
    let layout = task.own.layout();
    let may_be_lost = layout != schedule.read_with.0 && begun >= schedule.read_with.1;
    let to_read = progress.backup.filter(|_| !is_due && (begun >= schedule.next_read || may_be_lost));
    if !is_due && to_read.is_none() {
        if progress.full.due_since.is_some() {
            term.update(|progress| progress.full = Default::default());
        }
        return;
    }
    term.update(|progress| _ = progress.full.due_since.get_or_insert(begun));
    let done = match to_read {
        Some(backup) => task.with_client(async |client| check(term, client, &backup).await).await,
        None => task.with_client(async |client| keep(term, client).await).await,
    };
    let ended = task.clock.monotonic();
    let rest = RESTS * (ended - begun);
    if done.is_ok() {
        schedule.next_read = ended + READ_AGAIN.max(rest);
        schedule.read_with = (layout, ended + rest);
        if is_due {
            (schedule.old_at, schedule.rested_at) = (ended + task.pause, ended + rest);
        }
    }
    term.update(|progress| schedule.backoff.note(done, &mut progress.full, (begun, ended)));
}

/// Reads back what a restore would read. If that fails, a backup is due.
async fn check(term: &Term<'_>, client: &Client, backup: &KeptBackup) -> anyhow::Result<()> {
    let (key, catalog) = (term.task.own.cluster_key(), Catalog::read(&term.task.own).await?);
    let read = async {
        file::read_back(client, &key, backup.id).await?;
        for (segment, _) in catalog.log_since(backup.id.stamp) {
            file::read_segment_back(client, &key, segment).await?;
        }
        anyhow::Ok(())
    };
    match read.await {
        Ok(()) => term.update(|progress| progress.is_checked = true),
        Err(error) => {
            tracing::warn!(stamp = %backup.id.stamp, "the newest backup cannot be read back, and another one is made: {error:#}");
            term.update(|progress| progress.backup = None);
        }
    }
    Ok(())
}

/// Makes a backup, reads it back, and only then removes older ones.
async fn keep(term: &Term<'_>, client: &Client) -> anyhow::Result<()> {
    let own = &term.task.own;
    // In this order: the backup has at least what these say.
    let (basis, layout) = (own.backup_basis().context("there is no state yet")?, own.layout());
    let (key, begun_ms, now_at) = (own.cluster_key(), own.now_ms(), own.log_position()?);
    file::make_bucket(client).await?;
    let (mut logged, mut log_bytes) = (now_at, 0);
    term.update(|progress| {
        if progress.logged.is_none() {
            (progress.logged, progress.layout, progress.logged_ms) = (Some(now_at), layout, begun_ms);
        }
        (logged, log_bytes) = (progress.logged.unwrap_or(now_at), progress.log_bytes);
    });
    let (id, bytes) = file::write(client, &key, catalog::attributes(&basis, logged), &term.task.random).await?;
    if let Err(error) = file::read_back(client, &key, id).await {
        // It must not count as one of those that are kept.
        file::remove(client, id).await?;
        return Err(error).context("reading it back");
    }
    term.task.mark(now_at.index).await;
    tracing::info!(stamp = %id.stamp, "the chunkservers keep a new backup of the masters' state");
    term.update(|progress| {
        // The log may have broken off meanwhile.
        progress.backup = progress.logged.map(|_| KeptBackup { id, bytes, basis });
        (progress.is_checked, progress.log_bytes) = (true, progress.log_bytes.saturating_sub(log_bytes));
    });
    let Catalog { backups, segments } = Catalog::read(own).await?;
    let (old, kept) = backups.split_at(backups.len().saturating_sub(if own.is_short_of_room() { 1 } else { KEPT }));
    for (old, _) in old {
        file::remove(client, *old).await?;
    }
    let oldest = kept.first().map_or(id, |(oldest, _)| *oldest).stamp;
    let before: Vec<_> = segments.into_iter().map(|(it, _)| it).filter(|it| it.end.stamp <= oldest).collect();
    file::remove_segments(client, &before).await
}
