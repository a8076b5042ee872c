//! The task that brings records from the master to the sink, one batch at a time.
//!
//! A batch that the sink does not take is repeated until it does. Meanwhile changes wait in the masters' state, and requests in the master's
//! bounded queue, which counts what it drops: no request waits for the log.

use super::cursor::{Cursor, Position};
use super::line::{Batch, Event};
use super::sink::Sink;
use crate::roles::outages::{Outages, Service};
use anyhow::anyhow;
use cairn_common::audit_log::RequestRecord;
use cairn_common::listen::Shutdown;
use cairn_common::seam::Clock;
use cairn_common::wire::master::MasterError;
use cairn_master::MasterServer;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::Receiver;

/// Records of changes that are read at a time.
const PAGE: u32 = 256;
/// How long a sink may take for a batch before that counts as a failure.
const WRITE_PATIENCE: Duration = Duration::from_secs(30);
/// The pause after a failure; it doubles up to [`RETRY_MAX`].
const RETRY: Duration = Duration::from_millis(250);
const RETRY_MAX: Duration = Duration::from_secs(5);

/// The audit log of one master.
pub(super) struct Writer {
    pub(super) master: Arc<MasterServer>,
    /// `None`: only changes are logged.
    pub(super) requests: Option<Receiver<RequestRecord>>,
    pub(super) sink: Box<dyn Sink>,
    pub(super) cursor: Cursor,
    pub(super) node: Arc<str>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) outages: Outages,
    /// Begins when no more requests are served.
    pub(super) ending: Shutdown,
}

/// What is in the sink, or in the batch on its way there.
struct Progress {
    /// The last change.
    last: Position,
    /// How many lost requests lines have told of.
    lost_requests: u64,
    /// Whether more changes wait than the batch had room for.
    is_behind: bool,
    /// Whether the last attempt to read changes failed, which was logged.
    is_unreadable: bool,
}

impl Writer {
    /// Runs until the end has begun and everything is written.
    pub(super) async fn run(mut self) {
        let last = self.cursor.load().await;
        // The first batch does not wait, so that a sink that does not work shows at once.
        let mut progress = Progress { last, lost_requests: 0, is_behind: true, is_unreadable: false };
        let mut batch = Batch::new(Arc::clone(&self.node));
        batch.push(self.clock.wall_ms(), Event::Started);
        self.count_losses();
        loop {
            let (is_ending, before) = (self.ending.has_begun(), progress.last);
            self.collect_requests(&mut batch, &mut progress).await;
            self.collect_changes(&mut batch, &mut progress);
            let is_last = is_ending && !progress.is_behind && self.requests.as_ref().is_none_or(Receiver::is_empty);
            if is_last {
                batch.push(self.clock.wall_ms(), Event::Stopped);
            }
            if batch.lines() > 0 {
                self.deliver(std::mem::replace(&mut batch, Batch::new(Arc::clone(&self.node)))).await;
            }
            if progress.last != before {
                self.cursor.store(progress.last).await;
            }
            if is_last {
                return;
            }
        }
    }

    /// Adds requests until the batch is full or due, and a line for those that the queue has dropped.
    async fn collect_requests(&mut self, batch: &mut Batch, progress: &mut Progress) {
        let batching = self.sink.batching();
        let mut due = self.clock.sleep(if progress.is_behind { Duration::ZERO } else { batching.delay });
        while batch.bytes() < batching.bytes {
            let next = async { self.requests.as_mut()?.recv().await };
            tokio::select! {
                biased;
                Some(record) = next => batch.push_request(&record),
                () = &mut due => break,
                () = self.ending.begun() => break,
            }
        }
        let lost = self.count_losses();
        if lost > progress.lost_requests {
            batch.push(self.clock.wall_ms(), Event::RequestsLost { count: lost - progress.lost_requests });
            progress.lost_requests = lost;
        }
    }

    /// Adds the changes that follow, and logs it once if they cannot be read.
    fn collect_changes(&self, batch: &mut Batch, progress: &mut Progress) {
        progress.is_behind = false;
        // A standby has no state that grows.
        if self.master.is_waiting() {
            return;
        }
        let read = self.read_changes(batch, progress);
        if let Err(error) = &read
            && !progress.is_unreadable
        {
            tracing::warn!(%error, "the changes for the audit log cannot be read; it is tried again");
        }
        progress.is_unreadable = read.is_err();
    }

    fn read_changes(&self, batch: &mut Batch, progress: &mut Progress) -> Result<(), MasterError> {
        let full = batch.bytes() + self.sink.batching().bytes;
        loop {
            let records = self.master.audit_records(progress.last.sequence, PAGE)?;
            // After a restore, a record that the sink lacks can have the number of one that it has.
            if let Some(record) = self.master.audit_record_up_to(progress.last.sequence)?
                && record.stamp.0 > progress.last.stamp
            {
                progress.last.sequence = record.sequence - 1;
                continue;
            }
            if records.is_empty() {
                return Ok(());
            }
            for record in &records {
                if batch.bytes() >= full {
                    progress.is_behind = true;
                    return Ok(());
                }
                let lost = batch.push_change(progress.last.sequence, record);
                if lost > 0 {
                    tracing::warn!(lost, "the audit log lacks changes: newer ones have displaced their records");
                    metrics::counter!("cairn_master_audit_log_lost_total", "kind" => "change").increment(lost);
                }
                progress.last = Position { sequence: record.sequence, stamp: record.stamp.0 };
            }
        }
    }

    /// Writes a batch, with as many attempts as that takes. Each new reason of a failure is logged once.
    async fn deliver(&mut self, batch: Batch) {
        let (lines, text) = (batch.lines(), batch.into_text());
        let (mut pause, mut logged) = (RETRY, None);
        while let Err(error) = self.attempt(text.clone()).await {
            metrics::counter!("cairn_master_audit_log_failures_total").increment(1);
            self.count_losses();
            let problem = format!("{error:#}");
            if logged.as_ref() != Some(&problem) {
                tracing::warn!(problem, "the audit log cannot be written; it is tried again");
                let alarm = format!(
                    "the audit log cannot be written: {problem}. Its records wait, and those of requests are lost when their queue is full: \
                     mend what --audit-log names"
                );
                self.outages.set(Service::AuditLogSink, Some(alarm));
                logged = Some(problem);
            }
            // The end does not wait out a long pause.
            tokio::select! {
                biased;
                () = self.ending.begun() => self.clock.sleep(RETRY).await,
                () = self.clock.sleep(pause) => pause = (pause * 2).min(RETRY_MAX),
            }
        }
        metrics::counter!("cairn_master_audit_log_lines_total").increment(lines);
        if logged.is_some() {
            tracing::info!("the audit log is written again");
            self.outages.set(Service::AuditLogSink, None);
        }
    }

    async fn attempt(&mut self, text: bytes::Bytes) -> anyhow::Result<()> {
        tokio::select! {
            biased;
            written = self.sink.write(text) => written,
            () = self.clock.sleep(WRITE_PATIENCE) => Err(anyhow!("the sink has not taken a batch within {WRITE_PATIENCE:?}")),
        }
    }

    /// Brings the metric up to date, and returns how many requests the queue has dropped since the start.
    fn count_losses(&self) -> u64 {
        let lost = self.master.lost_requests();
        metrics::counter!("cairn_master_audit_log_lost_total", "kind" => "request").absolute(lost);
        lost
    }
}
