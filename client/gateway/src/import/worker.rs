//! A gateway's worker for imports that run in the cluster: it takes one task at a time, runs it, and reports its progress.
//!
//! A task that fails because a store is down stays in its job and is taken again when its lease has expired. So an import outlasts
//! outages of either side, and the loss of any gateway.

use super::{OwnS3, source_bucket};
use crate::context::GatewayContext;
use cairn_client::{Client, RateLimiter};
use cairn_common::import::{Amount, ImportJob, ImportOptions, ImportPass, ImportReport, ImportTask, NextTask};
use cairn_common::wire::master::Subject;
use cairn_import::s3_client::S3Failure;
use cairn_import::{Applied, Difference, Flow, Importer, Setting};
use futures::{FutureExt as _, Stream, StreamExt as _, TryStreamExt as _};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;

/// Between two looks for work, and between two words about a task.
const PAUSE: Duration = Duration::from_secs(2);
/// Consecutive transient failures after which a range is abandoned for now.
const HOPELESS: u32 = 16;

/// Why a task did not succeed.
type Problem = Box<dyn std::error::Error + Send + Sync>;

/// How a task has ended without a problem.
enum TaskEnd {
    Done,
    /// It is taken again when the hours of its import begin.
    OutOfHours,
}

/// Works until it is dropped, which is safe at any time.
pub(crate) async fn run(context: &GatewayContext, own_s3: &OwnS3) -> ! {
    let holder = context.random.number();
    loop {
        let mut is_idle = true;
        for job in context.own_client().running_import_jobs().await.unwrap_or_default() {
            let worker = Worker { context, own_s3, holder, job, news: Arc::default(), sharers: Arc::default() };
            match worker.step().await {
                Ok(has_worked) => is_idle &= !has_worked,
                Err(problem) => worker.complain(&problem.to_string()).await,
            }
        }
        if is_idle {
            context.clock.sleep(PAUSE).await;
        }
    }
}

/// What was not said to the masters yet.
#[derive(Default)]
struct News {
    copied: Amount,
    failures: Vec<(String, String)>,
    to_copy: Option<Amount>,
    report: Option<ImportReport>,
}

fn lock(news: &Mutex<News>) -> MutexGuard<'_, News> {
    news.lock().unwrap_or_else(PoisonError::into_inner)
}

struct Worker<'a> {
    context: &'a GatewayContext,
    own_s3: &'a OwnS3,
    holder: u64,
    job: ImportJob,
    news: Arc<Mutex<News>>,
    /// How many gateways share the limit of speed.
    sharers: Arc<AtomicUsize>,
}

impl Worker<'_> {
    /// Does a task. `false`: there is none now.
    async fn step(&self) -> Result<bool, Problem> {
        let Some(next) = self.current().await?.and_then(|job| job.next_task(self.now_ms())) else { return Ok(false) };
        let (Some(store), _) = self.context.own_client().old_store(&self.job.bucket).await? else { return Ok(false) };
        let Some(pass) = store.pass.filter(|pass| self.is_in_hours(pass)) else { return Ok(false) };
        let options = match next {
            NextTask::Take(ImportTask::Sweep) => store.options,
            _ => ImportOptions { deletes: false, details: false, ..store.options },
        };
        let source = source_bucket(&store, None)?;
        let target = self.own_s3.bucket(&self.job.bucket, &store).await?;
        let importer = Importer::new(source, target, &store.prefix, options).with_flow(self.flow(&pass));
        let Some(task) = self.take(next, &importer, &pass).await? else { return Ok(true) };
        self.count_sharers().await;
        let writer = self.context.acting_for(Subject::Key(store.writer));
        let (end, ended) = oneshot::channel();
        let work = async {
            // The receiver lives as long as this.
            let _ = end.send(self.work(&task, (&importer, &writer), &pass).await);
            std::future::pending().await
        };
        tokio::select! {
            biased;
            never = work => never,
            told = self.keep_telling(&task, ended) => told.map(|()| true),
        }
    }

    /// `None`: another gateway was faster, or there are no more keys.
    async fn take(
        &self,
        next: NextTask,
        importer: &Importer,
        pass: &ImportPass,
    ) -> Result<Option<ImportTask>, Problem> {
        let task = match next {
            NextTask::Take(task) => task,
            NextTask::RangeAfter(after) => match importer.end_of_range(&after, pass).await? {
                Some(until) => ImportTask::Range { after, until },
                None => return self.update(|job| job.cursor.take().as_ref() == Some(&after)).await.map(|_| None),
            },
        };
        Ok(self.update(|job| job.take(&task, self.holder, self.now_ms())).await?.then_some(task))
    }

    async fn work(
        &self,
        task: &ImportTask,
        (importer, writer): (&Importer, &Client),
        pass: &ImportPass,
    ) -> Result<TaskEnd, Problem> {
        match task {
            ImportTask::Survey => {
                let (report, _) = importer.report(0, 1).await?;
                lock(&self.news).to_copy = Some(Amount { objects: report.missing, bytes: report.missing_bytes });
            }
            ImportTask::Range { after, until } => {
                // It does not wait for the next day: other imports may need this gateway.
                let is_cut = AtomicBool::new(false);
                let differences = importer.compare().after(after).until(until).into_stream().take_while(|_| {
                    let is_late = !self.is_in_hours(pass);
                    is_cut.store(is_late, Ordering::Relaxed);
                    std::future::ready(!is_late)
                });
                self.copy(importer, differences, pass).await?;
                if is_cut.into_inner() {
                    return Ok(TaskEnd::OutOfHours);
                }
            }
            ImportTask::Sweep => {
                // This one waits: begun anew each day, the sweep of a large bucket might never end.
                self.copy(importer, importer.compare().into_stream(), pass).await?;
                if pass.lifecycle {
                    match importer.copy_setting(Setting::Lifecycle).await {
                        Err(failure) if !failure.passes() => self.fail("?lifecycle", &failure),
                        copied => self.warn("?lifecycle", copied?.into_iter().flat_map(|outcome| outcome.remarks)),
                    }
                }
                if let Some(bytes) = pass.quota_bytes {
                    Importer::copy_quota(writer, &self.job.bucket, bytes).await?;
                }
                let (report, different) = importer.report(pass.sample.into(), pass.jobs.max(1).into()).await?;
                if report.is_complete() {
                    importer.suspend_versioning().await?;
                }
                self.finish_settings(importer).await?;
                different.iter().for_each(|key| self.fail(key, &S3Failure::other_bytes()));
                lock(&self.news).report = Some(report);
            }
        }
        Ok(TaskEnd::Done)
    }

    async fn copy(
        &self,
        importer: &Importer,
        differences: impl Stream<Item = Result<Difference, S3Failure>>,
        pass: &ImportPass,
    ) -> Result<(), S3Failure> {
        let apply = |difference: Difference| async move {
            if let Some(hours) = pass.hours {
                hours.wait(&*self.context.clock).await;
            }
            Ok((importer.apply(&difference).await, difference.key))
        };
        let all = differences.map_ok(apply).try_buffer_unordered(pass.jobs.max(1).into());
        let (mut all, mut in_a_row) = (std::pin::pin!(all), 0);
        while let Some((applied, key)) = all.try_next().await? {
            in_a_row = if applied.as_ref().is_err_and(S3Failure::passes) { in_a_row + 1 } else { 0 };
            match applied {
                // A store that is down is waited for. One that lists, and cannot read some objects, may never.
                Err(failure) if in_a_row >= HOPELESS && failure.status != 500 => return Err(failure),
                Err(failure) => self.fail(&key, &failure),
                Ok(Applied { copied, left_out, .. }) => {
                    lock(&self.news).copied.objects += u64::from(copied.is_some());
                    self.warn(&key, left_out);
                }
            }
        }
        Ok(())
    }

    /// Sets what would have refused the copy.
    async fn finish_settings(&self, importer: &Importer) -> Result<(), S3Failure> {
        let deferred = match importer.deferred_settings().await {
            Err(failure) if !failure.passes() => {
                self.fail("?policy", &failure);
                return Ok(());
            }
            deferred => deferred?,
        };
        for setting in deferred {
            match importer.finish_setting(setting).await {
                Err(failure) if !failure.passes() => self.fail(&format!("?{}", setting.parameter()), &failure),
                finished => drop(finished?),
            }
        }
        Ok(())
    }

    fn warn(&self, key: &str, left_out: impl IntoIterator<Item = String>) {
        for what in left_out {
            tracing::warn!(bucket = %self.job.bucket, key, what, "something was not imported");
        }
    }

    fn fail(&self, key: &str, failure: &S3Failure) {
        tracing::warn!(bucket = %self.job.bucket, key, %failure, "an object was not imported");
        lock(&self.news).failures.push((key.to_owned(), failure.to_string()));
    }

    /// Counts bytes, and holds them to this gateway's share of the limit.
    fn flow(&self, pass: &ImportPass) -> Flow {
        let (news, sharers) = (Arc::clone(&self.news), Arc::clone(&self.sharers));
        let pace = RateLimiter::new(pass.bytes_per_second);
        Arc::new(move |bytes| {
            lock(&news).copied.bytes += bytes as u64;
            let (pace, weight) = (pace.clone(), bytes * sharers.load(Ordering::Relaxed).max(1));
            async move { pace.flow(weight).await }.boxed()
        })
    }

    async fn count_sharers(&self) {
        if let Ok(jobs) = self.context.own_client().running_import_jobs().await {
            let running = jobs.iter().flat_map(|job| job.running(self.now_ms()));
            self.sharers.store(running.filter(|task| **task != ImportTask::Survey).count(), Ordering::Relaxed);
        }
    }

    /// Returns when the task has ended, is another's, or the import was stopped. News that did not arrive may have had failures in them: then the
    /// task is done again.
    async fn keep_telling(
        &self,
        task: &ImportTask,
        mut ended: oneshot::Receiver<Result<TaskEnd, Problem>>,
    ) -> Result<(), Problem> {
        loop {
            let end = tokio::select! {
                biased;
                end = &mut ended => Some(end?),
                () = self.context.clock.sleep(PAUSE) => None,
            };
            if !self.tell(task, matches!(end, Some(Ok(TaskEnd::Done)))).await? || end.is_some() {
                return end.transpose().map(drop);
            }
            self.count_sharers().await;
        }
    }

    /// Reports progress to the masters. `false`: the task is no longer this gateway's.
    async fn tell(&self, task: &ImportTask, is_done: bool) -> Result<bool, Problem> {
        let news = std::mem::take(&mut *lock(&self.news));
        let change = |job: &mut ImportJob| {
            let is_held = job.renew(task, self.holder, self.now_ms());
            job.copied.objects += news.copied.objects;
            job.copied.bytes += news.copied.bytes;
            news.failures.iter().for_each(|(key, reason)| job.fail(key, reason));
            (job.to_copy, job.report) = (news.to_copy.or(job.to_copy), news.report.clone());
            if is_done || news.copied.objects > 0 {
                job.problem = None;
            }
            if is_done {
                job.end(task);
            }
            is_held
        };
        self.update(change).await
    }

    async fn complain(&self, problem: &str) {
        let change = |job: &mut ImportJob| {
            let before = job.problem.take();
            job.set_problem(problem);
            job.problem != before
        };
        if !matches!(self.update(change).await, Ok(false)) {
            tracing::warn!(bucket = %self.job.bucket, problem, "an import waits, and is tried again");
        }
    }

    /// Changes the job as it is now. `false`: it has ended, or `change` says no.
    async fn update(&self, change: impl Fn(&mut ImportJob) -> bool) -> Result<bool, Problem> {
        // Each time that this fails, the change of another gateway has succeeded.
        while let Some(mut job) = self.current().await? {
            if !change(&mut job) {
                break;
            }
            if self.context.own_client().update_import_job(job).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn current(&self) -> Result<Option<ImportJob>, Problem> {
        let found = self.context.own_client().import_job(&self.job.bucket).await?;
        Ok(found.filter(|job| job.started == self.job.started && job.report.is_none()))
    }

    fn is_in_hours(&self, pass: &ImportPass) -> bool {
        pass.hours.is_none_or(|hours| hours.time_until(self.now_ms()).is_zero())
    }

    fn now_ms(&self) -> u64 {
        self.context.clock.wall_ms()
    }
}
