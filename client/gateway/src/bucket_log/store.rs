//! Stores pending lines: one task per bucket that has some, which ends when none are left.
//!
//! A log that its bucket rejects is retried with backoff until it is accepted. Meanwhile lines wait, and no request does.

use super::object::{self, StoreError};
use super::{BucketLogs, key, lose};
use crate::bucket_log::collect::Batch;
use crate::context::GatewayContext;
use crate::limits::{LOG_DELAY_MS, LOG_FINISH_MS, LOG_RETRY_MAX_MS, LOG_RETRY_MS};
use cairn_common::logging::LoggedBucket;
use cairn_common::name::{BucketName, FilePath};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::Notify;

const DAY_MS: u64 = 86_400_000;

/// Has the lines of a bucket stored from now on, until none waits.
pub(super) fn begin(logs: &Arc<BucketLogs>, source: &BucketName, hurry: Arc<Notify>) {
    // Answers may be dropped when the process has ended all else.
    let Ok(runtime) = tokio::runtime::Handle::try_current() else { return logs.waiting.forget(source) };
    runtime.spawn(run(Arc::clone(logs), source.clone(), hurry));
}

async fn run(logs: Arc<BucketLogs>, source: BucketName, hurry: Arc<Notify>) {
    let mut task = LogTask::new(&logs, &source, &hurry);
    while task.look().await.is_err() && task.goes_on().await {}
    let Some(logged) = &task.logged else {
        // It has no log, or that cannot be determined.
        return logs.waiting.forget(&source);
    };
    let dropped = logs.waiting.set_owner(&source, logged.owner);
    if dropped > 0 {
        // The bucket that fills the owner's share has been named in the log.
        lose(&source, dropped, true);
    }
    loop {
        if !logs.is_ending.load(Ordering::Relaxed) {
            wait(&logs.context, LOG_DELAY_MS, &hurry).await;
        }
        let batches = logs.waiting.take(&source);
        if batches.is_empty() {
            return;
        }
        for batch in batches {
            let stored = task.store(&batch).await;
            if stored {
                metrics::counter!("cairn_gateway_bucket_log_lines_total", "outcome" => "stored").increment(batch.lines);
            } else {
                lose(&source, batch.lines, task.failed);
            }
            logs.waiting.done(&source, &batch, stored);
        }
    }
}

/// Stores what waits, and ends. What cannot be stored within [`LOG_FINISH_MS`] is lost.
pub(crate) async fn finish(logs: &BucketLogs) {
    let clock = &logs.context.clock;
    logs.is_ending.store(true, Ordering::Relaxed);
    logs.waiting.hurry();
    let until = clock.monotonic() + Duration::from_millis(LOG_FINISH_MS);
    while logs.waiting.count() > 0 {
        if clock.monotonic() >= until {
            tracing::warn!(
                buckets = logs.waiting.count(),
                "access logs of buckets are lost: there was no time to store them"
            );
            return;
        }
        clock.sleep(Duration::from_millis(10)).await;
    }
}

async fn wait(context: &GatewayContext, ms: u64, hurry: &Notify) {
    tokio::select! {
        biased;
        () = hurry.notified() => {}
        () = context.clock.sleep(Duration::from_millis(ms)) => {}
    }
}

struct LogTask<'a> {
    logs: &'a BucketLogs,
    source: &'a BucketName,
    hurry: &'a Notify,
    /// Where the log was to be when that was last said. Lines of before it was switched off still go there.
    logged: Option<Arc<LoggedBucket>>,
    /// Whether there is to be one now.
    is_wanted: bool,
    /// Before it is tried again, in milliseconds.
    pause_ms: u64,
    /// Whether the last try failed, which was said.
    failed: bool,
}

impl<'a> LogTask<'a> {
    fn new(logs: &'a BucketLogs, source: &'a BucketName, hurry: &'a Notify) -> LogTask<'a> {
        LogTask { logs, source, hurry, logged: None, is_wanted: true, pause_ms: LOG_RETRY_MS, failed: false }
    }

    /// Asks where the log is to be.
    async fn look(&mut self) -> Result<(), StoreError> {
        let logged = self.logs.logged(self.source).await?;
        self.is_wanted = logged.is_some();
        self.logged = logged.or(self.logged.take());
        Ok(())
    }

    /// Waits before the next try. `false`: there is none.
    async fn goes_on(&mut self) -> bool {
        if !self.is_wanted || self.logs.is_ending.load(Ordering::Relaxed) {
            return false;
        }
        wait(&self.logs.context, self.pause_ms, self.hurry).await;
        self.pause_ms = (self.pause_ms * 2).min(LOG_RETRY_MAX_MS);
        true
    }

    /// Stores a log, with as many retries as that takes. `false`: it is dropped.
    async fn store(&mut self, batch: &Batch) -> bool {
        // The same on every retry, so that the log is stored once.
        let (unique, now_ms) =
            (format!("{:016X}", self.logs.context.random.number()), self.logs.context.clock.wall_ms());
        loop {
            let tried = match self.look().await {
                Ok(()) => self.put(batch, (&unique, now_ms)).await,
                Err(problem) => Err(problem),
            };
            let Err(problem) = tried else {
                (self.failed, self.pause_ms) = (false, LOG_RETRY_MS);
                return true;
            };
            if !std::mem::replace(&mut self.failed, true) {
                let target = self.logged.as_ref().map(|logged| logged.logging.target.as_str());
                let bucket = self.source;
                tracing::warn!(%bucket, target, %problem, "the access log of a bucket cannot be stored; it is tried again");
            }
            if !self.goes_on().await {
                return false;
            }
        }
    }

    async fn put(&self, batch: &Batch, (unique, now_ms): (&str, u64)) -> Result<(), StoreError> {
        let Some(logged) = &self.logged else { return Ok(()) };
        let BucketLogs { context, keyring, .. } = self.logs;
        let key = key(logged, (self.source, context.options.region()), (batch.day * DAY_MS, now_ms), unique);
        let path = FilePath::new(logged.logging.target.as_str(), key)?;
        let client = self.logs.log_client(self.source, logged.owner);
        object::put(keyring, &client, &path, "text/plain", &batch.log(logged.owner)).await
    }
}
