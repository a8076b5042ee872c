//! Keeping the masters' state on chunkservers, so that the namespace survives the loss of every master: a rare backup of all of it ([`full`]),
//! and the log since ([`log`]).
//!
//! Both are files in a bucket of the masters' own: written, placed, repaired, scrubbed and collected as every other file is. What makes them
//! different is inside (`cairn_common::backup`): each chunk is encrypted and self-describing. What is due follows from the state ([`catalog`]),
//! so it does not matter which master leads, or since when.
//!
//! The two run side by side, so that the log is stored also while a large backup is written.

mod catalog;
mod file;
mod full;
mod log;
mod mark;

pub(super) use self::mark::BackupMarks;

use self::catalog::{Catalog, KeptBackup};
use cairn_client::{Client, ClientConfig};
use cairn_common::ids::NodeId;
use cairn_common::listen::Shutdown;
use cairn_common::seam::{Clock, Random, Transport};
use cairn_common::wire::master::{Caller, Master};
use cairn_master::{BackupStatus, BackupWork, LogPosition, MasterServer};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// Pause between two looks whether something is due. Commands that change the cluster wait for the next.
const TICK: Duration = Duration::from_millis(250);
/// Pause between two looks of a follower which part of its log is stored.
const FOLLOWER_PAUSE: Duration = Duration::from_secs(30);
/// Pause after a failure. It doubles with each further one, up to [`RETRY_MAX`].
const RETRY: Duration = Duration::from_secs(2);
const RETRY_MAX: Duration = Duration::from_secs(60);

/// How long the disks may take to note a backup.
const MARK_PATIENCE: Duration = Duration::from_secs(2);

/// Keeps backups while the master of this process leads.
pub(super) struct BackupTask {
    pub(super) own: Arc<MasterServer>,
    /// The masters, called on behalf of this node, which is one.
    pub(super) master: Arc<dyn Master>,
    pub(super) node: NodeId,
    pub(super) transport: Arc<dyn Transport>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) random: Arc<dyn Random>,
    /// Between two backups of the whole state.
    pub(super) pause: Duration,
    pub(super) marks: BackupMarks,
}

/// What the chunkservers keep, as far as the leader knows.
#[derive(Clone, Default)]
struct Progress {
    /// The newest backup, if it can be read and the stored log continues it.
    backup: Option<KeptBackup>,
    /// Whether that backup and the log since have been read back by this leader.
    is_checked: bool,
    /// Where the stored log ends; `None`: nothing is stored that the log could continue.
    logged: Option<LogPosition>,
    /// Bytes of the log since the newest backup was begun.
    log_bytes: u64,
    /// The layout of the cluster that the stored log has reached.
    layout: Option<String>,
    /// A time, in milliseconds since 1970, before which no change is missing from the log.
    logged_ms: u64,
    full: BackupWork,
    log: BackupWork,
}

/// One term of this master as the leader.
struct Term<'a> {
    task: &'a BackupTask,
    number: u64,
    progress: Mutex<Progress>,
}

/// When something that has failed is tried again.
#[derive(Default)]
struct Backoff {
    failures: u32,
    /// On the monotonic clock.
    until: Duration,
}

impl Backoff {
    /// Notes an attempt that ran from `begun` to `ended`, and returns what is to be known of it. Work that fails rests at least as long as it ran.
    fn note(&mut self, done: anyhow::Result<()>, work: &mut BackupWork, (begun, ended): (Duration, Duration)) {
        let Err(error) = done else {
            (*self, *work) = Default::default();
            return;
        };
        tracing::warn!("the masters' state is not backed up: {error:#}");
        self.until = ended + (ended - begun) + RETRY.saturating_mul(1 << self.failures.min(16)).min(RETRY_MAX);
        self.failures += 1;
        work.failure = Some(format!("{error:#}"));
    }
}

impl BackupTask {
    /// Runs until `shutdown` begins. A backup that is half written is not referred to, and its chunks are collected.
    pub(super) async fn run(self, shutdown: Shutdown) {
        tokio::select! {
            biased;
            () = shutdown.begun() => {}
            () = self.follow_and_lead() => {}
        }
    }

    async fn follow_and_lead(&self) {
        let mut next_look = Duration::ZERO;
        loop {
            self.own.set_backup_status(BackupStatus::default());
            let status = self.own.status();
            if status.leading || self.clock.monotonic() >= next_look {
                next_look = self.clock.monotonic() + FOLLOWER_PAUSE;
                match Catalog::read(&self.own).await.and_then(|catalog| catalog.progress(&self.own)) {
                    Ok(progress) => self.go_on_from(progress, status.term).await,
                    Err(error) => tracing::debug!("which backups there are is not known: {error:#}"),
                }
            }
            self.clock.sleep(TICK).await;
        }
    }

    /// Returns when this master does not lead in `term`. A follower keeps the log that it would have to store.
    async fn go_on_from(&self, progress: Progress, term: u64) {
        let term = Term { task: self, number: term, progress: Mutex::new(progress) };
        term.update(|_| ());
        tokio::join!(full::run(&term), log::run(&term));
    }

    /// Notes on this node's disks that the log up to `index` is stored. A disk that hangs does not hold the backups up for long.
    async fn mark(&self, index: u64) {
        tokio::select! {
            biased;
            () = self.marks.write(index) => {}
            () = self.clock.sleep(MARK_PATIENCE) => {}
        }
    }

    /// Runs `work` with a client that lives just as long: most of the time there is nothing to do.
    async fn with_client(&self, work: impl AsyncFnOnce(&Client) -> anyhow::Result<()>) -> anyhow::Result<()> {
        let config = ClientConfig::new(Vec::<String>::new());
        let (caller, transport) = (Caller::Node(self.node), Arc::clone(&self.transport));
        let client = Client::embedded(Arc::clone(&self.master), None, caller, None, transport, &config).await?;
        let done = work(&client).await;
        client.close().await;
        done
    }
}

impl Term<'_> {
    fn lasts(&self) -> bool {
        let status = self.task.own.status();
        status.leading && status.term == self.number
    }

    fn progress(&self) -> Progress {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Changes what is known, and tells the master.
    fn update(&self, change: impl FnOnce(&mut Progress)) {
        let mut progress = self.progress.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut progress);
        let backup = progress.backup.as_ref().filter(|_| progress.is_checked);
        self.task.own.keep_log_from(progress.logged.map(|logged| logged.index + 1));
        self.task.own.set_backup_status(BackupStatus {
            basis: backup.map(|backup| backup.basis.clone()),
            layout: progress.layout.clone(),
            complete_ms: backup.map(|_| progress.logged_ms),
            end: progress.logged.filter(|_| progress.backup.is_some()),
            work: [progress.full.clone(), progress.log.clone()],
        });
    }
}
