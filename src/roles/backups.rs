//! Keeping backups of the masters' state on chunkservers, so that the namespace survives the loss of every master.
//!
//! The leader writes its state as a file into a bucket of the masters' own: written, placed, repaired, scrubbed and collected as
//! every other file is, and referred to by the state itself. What makes it different is inside (`cairn_common::backup::pieces`):
//! each of its chunks is encrypted and self-describing. The newest two are kept, so that one is always complete.
//!
//! One is due after the pause; and at once when nodes, disks or keys have changed, or the newest cannot be read back. All of that follows
//! from the state, so it does not matter which master leads, or since when.
//!
//! A backup holds the bytes of its files. While the disks are short of space only the newest is kept, and the next is made as soon as removed files wait
//! for nothing but it: they are freed with it. Full disks have space for backups (`RESERVE_PERCENT`).

use super::backup_file::{self, PURPOSE};
use anyhow::Context as _;
use cairn_client::{Client, ClientConfig};
use cairn_common::ids::NodeId;
use cairn_common::listen::Shutdown;
use cairn_common::net::RemoteMaster;
use cairn_common::seam::{Clock, Random, Transport};
use cairn_common::wire::master::{Caller, Master};
use cairn_master::{BackupStatus, MasterServer};
use std::sync::Arc;
use std::time::Duration;

/// Pause between two looks whether a backup is due.
const TICK: Duration = Duration::from_secs(1);
/// For so long after its start, at most, a process makes no backup for the age of the last one alone.
const QUIET_START: Duration = Duration::from_secs(600);
/// The newest backup is read back again after so long.
const READ_AGAIN: Duration = Duration::from_secs(3600);
/// Pause after a failure. It doubles with each further one, up to [`QUIET_START`].
const RETRY: Duration = Duration::from_secs(2);
/// After a backup, the next one that is only to free space waits this many times as long as it took.
const RESTS: u32 = 20;
/// Backups that are kept.
const KEPT: usize = 2;

/// Keeps backups while the master of this process leads.
pub(super) struct BackupTask {
    pub(super) own: Arc<MasterServer>,
    /// The masters, called on behalf of this node, which is one.
    pub(super) master: Arc<dyn Master>,
    pub(super) remote: Arc<RemoteMaster>,
    pub(super) node: NodeId,
    pub(super) transport: Arc<dyn Transport>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) random: Arc<dyn Random>,
    /// Between two backups.
    pub(super) pause: Duration,
}

/// What a leader knows of the backups. Times are on the monotonic clock: the cluster's time may stand still.
#[derive(Default)]
struct Schedule {
    status: BackupStatus,
    /// The layout that needs no backup; `None`: any does.
    covered: Option<String>,
    /// When the newest is too old; `None`: it was not looked for yet.
    too_old_at: Option<Duration>,
    next_read: Duration,
    next_attempt: Duration,
    next_for_room: Duration,
    failures: u32,
}

impl BackupTask {
    /// Runs until `shutdown` begins. A backup that is half written is not referred to, and its chunks are collected.
    pub(super) async fn run(self, shutdown: Shutdown) {
        let quiet_until = self.clock.monotonic() + self.pause.min(QUIET_START);
        let ticks = async {
            let mut schedule = Schedule::default();
            loop {
                if self.own.status().leading {
                    self.tick(&mut schedule, quiet_until).await;
                } else {
                    schedule = Schedule::default();
                    self.own.set_backup_status(None);
                }
                self.clock.sleep(self.pause.min(TICK)).await;
            }
        };
        tokio::select! {
            biased;
            () = shutdown.begun() => {}
            () = ticks => {}
        }
    }

    /// Does what is due, and records how it went.
    async fn tick(&self, schedule: &mut Schedule, quiet_until: Duration) {
        let begun = self.clock.monotonic();
        let Some(layout) = self.own.layout().filter(|_| begun >= schedule.next_attempt) else { return };
        if schedule.too_old_at.is_some() && schedule.status.newest_ms.is_none() && !self.own.has_files() {
            // A cluster that is being set up has nothing to lose yet.
            schedule.covered = Some(layout.clone());
        }
        let is_old = schedule.too_old_at.is_some_and(|at| begun >= at.max(quiet_until));
        let is_outdated = schedule.too_old_at.is_some() && schedule.covered.as_ref() != Some(&layout);
        let makes_room = begun >= schedule.next_for_room && self.own.is_short_of_room() && self.own.holds_back(PURPOSE);
        let is_due = is_old || is_outdated || makes_room;
        if !is_due && begun < schedule.next_read {
            return;
        }
        schedule.status.due_since.get_or_insert(begun);
        self.own.set_backup_status(Some(schedule.status.clone()));
        let done = self.attempt(schedule, layout, is_due).await;
        let ended = self.clock.monotonic();
        schedule.next_attempt = ended + (ended - begun);
        match done {
            Ok(()) => {
                (schedule.status.due_since, schedule.status.failure, schedule.failures) = (None, None, 0);
                schedule.next_read = ended + READ_AGAIN;
                if is_due {
                    schedule.next_for_room = ended + RESTS * (ended - begun);
                }
            }
            Err(error) => {
                tracing::warn!("no backup of the masters' state was kept: {error:#}");
                schedule.status.failure = Some(format!("{error:#}"));
                schedule.next_attempt += RETRY.saturating_mul(1 << schedule.failures.min(16)).min(QUIET_START);
                schedule.failures += 1;
                // Until an attempt has succeeded there is another.
                schedule.next_read = Duration::ZERO;
            }
        }
        self.own.set_backup_status(Some(schedule.status.clone()));
    }

    /// With a client that lives for one attempt: most of the time there is nothing to do.
    async fn attempt(&self, schedule: &mut Schedule, layout: String, is_due: bool) -> anyhow::Result<()> {
        let config = ClientConfig::new(Vec::<String>::new());
        let (master, remote) = (Arc::clone(&self.master), Some(Arc::clone(&self.remote)));
        let (caller, transport) = (Caller::Node(self.node), Arc::clone(&self.transport));
        let client = Client::embedded(master, remote, caller, None, transport, &config).await?;
        let done = if is_due {
            self.keep(&client, schedule, layout).await
        } else {
            self.check(&client, schedule, layout).await
        };
        client.close().await;
        done
    }

    /// Finds the newest backup and reads it back.
    async fn check(&self, client: &Client, schedule: &mut Schedule, layout: String) -> anyhow::Result<()> {
        let Some((of, stored_ms)) = backup_file::list(client).await?.pop() else {
            (schedule.covered, schedule.too_old_at) = (Some(layout), Some(Duration::ZERO));
            return Ok(());
        };
        let now_ms = self.own.now_ms();
        let age = Duration::from_millis(now_ms.max(self.own.status().stamp.ms()).saturating_sub(stored_ms));
        schedule.too_old_at.get_or_insert(self.clock.monotonic() + self.pause.saturating_sub(age));
        let read = backup_file::read_back(client, &self.own.cluster_key(), of).await;
        schedule.status.newest_ms = read.is_ok().then_some(stored_ms.min(now_ms));
        schedule.covered = read.unwrap_or_else(|error| {
            tracing::warn!(stamp = %of.stamp, "the newest backup cannot be read back, and another one is made: {error:#}");
            None
        });
        Ok(())
    }

    /// Makes a backup, reads it back, and only then removes older ones. `layout`: as it was before.
    async fn keep(&self, client: &Client, schedule: &mut Schedule, layout: String) -> anyhow::Result<()> {
        let key = self.own.cluster_key();
        let of = backup_file::write(client, &key, &layout, &self.random).await?;
        if let Err(error) = backup_file::read_back(client, &key, of).await {
            // It must not count as one of those that are kept.
            backup_file::remove(client, of).await?;
            return Err(error).context("reading it back");
        }
        tracing::info!(stamp = %of.stamp, "the chunkservers keep a new backup of the masters' state");
        (schedule.covered, schedule.too_old_at) = (Some(layout), Some(self.clock.monotonic() + self.pause));
        schedule.status.newest_ms = Some(self.own.now_ms());
        let kept = backup_file::list(client).await?;
        for (old, _) in &kept[..kept.len().saturating_sub(if self.own.is_short_of_room() { 1 } else { KEPT })] {
            backup_file::remove(client, *old).await?;
        }
        Ok(())
    }
}
