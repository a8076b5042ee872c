//! The one thread that changes a volume.
//!
//! It takes every change that is queued, writes the records of all of them, makes them durable with one fdatasync, updates the
//! index, and only then answers. While it syncs, the next group gathers. Because nothing else changes the volume, a change that
//! was decided here cannot be overtaken: confirming a replica, removing it, moving it and replacing it are in one order.
//!
//! A write or sync error is final (P6): it fails the whole group and seals the pack permanently; EIO retires the volume.

use super::super::index::IndexError;
use super::super::pack::{PAGE_BYTES, PackNumber, Position, SECTOR_BYTES};
use super::active::{ActivePack, Synced};
use super::changes::{Changes, Written};
use super::group::CommitGroup;
use super::identity::CleanMark;
use super::job::{Answer, AppendError, VolumeOp};
use super::pack_rows::PackRows;
use super::shared::{Shared, VolumeHealth};
use super::stage::{Staged, stage};
use super::{reserve, stage::Purpose};
use cairn_common::limits::{APPEND_GROUP_BYTES, INDEX_LAG_BYTES};
use cairn_common::seam::DiskErrorKind;
use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::sync::mpsc;

/// State of the thread.
pub(super) struct Appender {
    pub(super) shared: Arc<Shared>,
    pub(super) active: Option<ActivePack>,
    pub(super) next_number: PackNumber,
    pub(super) rows: Arc<PackRows>,
    /// Changes that are durable and that the index has not taken yet. Nothing else is done before it has.
    unindexed: Option<Written>,
    /// Bytes appended since the index was flushed.
    unflushed_bytes: u64,
}

impl Appender {
    pub(super) fn new(
        shared: Arc<Shared>,
        active: Option<ActivePack>,
        next_number: PackNumber,
        rows: PackRows,
    ) -> Appender {
        let rows = Arc::new(rows);
        let appender = Appender { shared, active, next_number, rows, unindexed: None, unflushed_bytes: 0 };
        appender.show_room();
        // The next change that needs it retries.
        let _ = reserve::ensure(&appender.shared);
        appender
    }

    /// Runs until it is told to stop, or all senders are gone.
    pub(super) fn run(mut self, mut queue: mpsc::Receiver<VolumeOp>) {
        while let Some(first) = queue.blocking_recv() {
            if self.turn(first, &mut queue).is_break() {
                return;
            }
        }
    }

    /// Carries out `first` and the jobs queued after it, up to the size of a group. `Break`: it was told to stop.
    pub(super) fn turn(&mut self, first: VolumeOp, queue: &mut mpsc::Receiver<VolumeOp>) -> ControlFlow<()> {
        let mut weight = first.weight();
        let mut jobs = vec![first];
        while weight < APPEND_GROUP_BYTES
            && let Ok(job) = queue.try_recv()
        {
            weight += job.weight();
            jobs.push(job);
        }
        let hangs = Arc::clone(&self.shared.hangs);
        let _writing = hangs.writing(self.shared.clock.monotonic());
        let Some(answer) = self.process(jobs) else { return ControlFlow::Continue(()) };
        queue.close();
        while let Ok(job) = queue.try_recv() {
            job.refuse(AppendError::Failed("it is being stopped".to_owned()));
        }
        let _ = answer.send(self.stop());
        ControlFlow::Break(())
    }

    /// Carries out jobs in their order, as one group or, where a pack ends, as several. Returns who asked to stop.
    pub(super) fn process(&mut self, jobs: Vec<VolumeOp>) -> Option<Answer<()>> {
        let mut stop = None;
        let mut open: Option<CommitGroup> = None;
        for job in jobs {
            let mut group = match open.take().map_or_else(|| self.begin(), Ok) {
                Ok(group) => group,
                Err(error) => {
                    if let VolumeOp::Stop { answer } = job {
                        stop = Some(answer)
                    } else {
                        job.refuse(error)
                    }
                    continue;
                }
            };
            match job {
                VolumeOp::Stop { answer } => stop = Some(answer),
                VolumeOp::RestoreReserve { answer } => {
                    let _ = answer.send(reserve::ensure(&self.shared).map(drop).map_err(AppendError::Short));
                }
                VolumeOp::DropPack { pack, answer } => {
                    self.commit(group);
                    let _ = answer.send(self.drop_pack(pack));
                    continue;
                }
                job => {
                    open = match stage(&self.shared, &mut group, job) {
                        Ok(Staged::Done) => Some(group),
                        Ok(Staged::NeedsRoom(job, bytes, purpose)) => {
                            self.commit(group);
                            self.stage_with_room(*job, bytes, purpose)
                        }
                        Err(error) => self.abandon(group, &error),
                    };
                    continue;
                }
            }
            open = Some(group);
        }
        if let Some(group) = open {
            self.commit(group);
        }
        stop
    }

    /// A new group, unless nothing can be changed now.
    fn begin(&mut self) -> Result<CommitGroup, AppendError> {
        self.check()?;
        Ok(CommitGroup::new(self.active.as_ref(), self.changes()))
    }

    /// Whether anything can be changed now: the volume is healthy, and the index has taken all that is durable.
    pub(super) fn check(&mut self) -> Result<(), AppendError> {
        if let VolumeHealth::Failed(reason) | VolumeHealth::Retired(reason) = self.shared.health() {
            return Err(AppendError::Failed(reason));
        }
        self.unindexed.take().map_or(Ok(()), |written| self.index(written))
    }

    pub(super) fn changes(&self) -> Changes {
        Changes::new(Arc::clone(&self.shared.index), Arc::clone(&self.rows))
    }

    /// Allocates space and starts a new group with the job in it. Without space the job is refused.
    fn stage_with_room(&mut self, job: VolumeOp, bytes: u32, purpose: Purpose) -> Option<CommitGroup> {
        match self.make_room(bytes, purpose).and_then(|()| self.begin()) {
            Ok(mut group) => match stage(&self.shared, &mut group, job) {
                Ok(Staged::Done) => Some(group),
                Ok(Staged::NeedsRoom(..)) => unreachable!("space for {bytes} bytes was allocated"),
                Err(error) => self.abandon(group, &error),
            },
            Err(error) => {
                job.refuse(error);
                None
            }
        }
    }

    /// Makes a group durable, then visible, then notifies its waiters; in this order and no other.
    fn commit(&mut self, group: CommitGroup) {
        if group.is_empty() {
            return;
        }
        let (bytes, kept_tombstones) = (group.bytes(), group.kept_tombstones);
        self.shared.stalls.begin(self.shared.clock.monotonic());
        let durable = group.make_durable(self.active.as_mut());
        self.shared.stalls.end(self.shared.clock.monotonic());
        let (mut changes, answers) = group.into_parts();
        let synced: Option<Synced> = match durable {
            Ok(synced) => synced,
            Err(error) => {
                let error = self.fail(&error, "appending");
                drop(changes);
                answers.fail(&error);
                return;
            }
        };
        if let Some(active) = self.active.as_ref().filter(|_| bytes > 0) {
            changes.pack(active.number()).covered = active.end().offset;
            if kept_tombstones > 0 {
                // With the padding of their group, which a copy would have too.
                let padded = (kept_tombstones * u64::from(SECTOR_BYTES)).next_multiple_of(PAGE_BYTES.into());
                self.shared.add_kept_tombstones(active.number(), padded);
            }
            self.shared.set_appended(active.end());
            self.show_room();
        }
        if synced.is_some() {
            self.shared.dry.found_room();
            self.shared.groups.fetch_add(1, Ordering::Relaxed);
            metrics::counter!("cairn_pack_groups_total").increment(1);
        }
        metrics::counter!("cairn_pack_bytes_total").increment(u64::from(bytes));
        match self.index(changes.finish()) {
            Ok(()) => answers.succeed(synced.as_ref()),
            Err(error) => answers.fail(&error),
        }
        self.unflushed_bytes += u64::from(bytes);
        if self.unflushed_bytes >= self.shared.settings.index_lag_bytes.unwrap_or(INDEX_LAG_BYTES) {
            self.flush_index();
        }
    }

    /// Writes changes that are durable to the index. If it does not take them they are kept, and written before anything else.
    pub(super) fn index(&mut self, written: Written) -> Result<(), AppendError> {
        match self.shared.digests.write(&*self.shared.index, &written.batch) {
            Ok(()) => {
                Arc::make_mut(&mut self.rows).apply(&written.batch);
                self.shared.publish(&written.batch, &written.moved);
                Ok(())
            }
            Err(error) => {
                tracing::warn!(volume = %self.shared.identity.volume, %error, "the index does not take changes");
                reserve::lend_index_room(&self.shared);
                self.unindexed = Some(written);
                Err(error.into())
            }
        }
    }

    /// Aborts a group after an index error; nothing of it was written.
    fn abandon(&self, group: CommitGroup, error: &IndexError) -> Option<CommitGroup> {
        self.shared.index_failed(error);
        let (_, answers) = group.into_parts();
        answers.fail(&error.clone().into());
        None
    }

    fn flush_index(&mut self) {
        match self.shared.index.flush(false) {
            Ok(()) => self.unflushed_bytes = 0,
            // A start reads more, that is all.
            Err(error) => tracing::warn!(volume = %self.shared.identity.volume, %error, "the index was not flushed"),
        }
    }

    /// Makes the index durable, if need be in the space reserved for it.
    pub(super) fn flush_index_now(&mut self) -> Result<(), AppendError> {
        reserve::lend_index_room(&self.shared);
        Ok(self.shared.index.flush(true)?)
    }

    /// A write or a sync failed, which is final. What was being written is lost, and the pack is sealed permanently.
    pub(super) fn fail(&mut self, error: &io::Error, doing: &str) -> AppendError {
        let volume = self.shared.identity.volume;
        self.active = None;
        self.show_room();
        let trouble = DiskErrorKind::of(error);
        if let DiskErrorKind::Short(shortage) = trouble {
            shortage.notice();
            return AppendError::Short(shortage);
        }
        tracing::error!(%volume, %error, doing, "a volume failed");
        self.shared.dry.note(error, self.shared.clock.monotonic());
        let reason = format!("{doing}: {error}");
        match trouble {
            DiskErrorKind::Full => return AppendError::Full,
            DiskErrorKind::Broken => {
                self.shared.worsen(VolumeHealth::Retired(reason.clone()));
                if let Err(error) = self.shared.folder.mark_retired(volume, &reason) {
                    tracing::error!(%volume, %error, "the volume cannot be marked as retired");
                }
            }
            DiskErrorKind::ReadOnly | DiskErrorKind::Short(_) | DiskErrorKind::Other => {
                self.shared.worsen(VolumeHealth::Failed(reason.clone()))
            }
        }
        AppendError::Failed(reason)
    }

    /// Shows how much the active pack still takes.
    pub(super) fn show_room(&self) {
        self.shared.set_room(self.active.as_ref().map_or(0, |active| u64::from(active.room_for(Purpose::Chunk))));
    }

    /// Leaves the volume so that the next start has nothing to read again.
    fn stop(&mut self) -> Result<(), AppendError> {
        self.check()?;
        self.flush_index_now()?;
        let end: Position = self.shared.appended();
        let mark = CleanMark { boot: self.shared.identity.boot, end };
        self.shared
            .folder
            .leave_clean_mark(&mark)
            .map_err(|error| self.fail(&error, "leaving the mark of a clean stop"))
    }
}

impl Drop for Appender {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.shared.worsen(VolumeHealth::Failed("its thread has died of a bug".to_owned()));
        }
    }
}
