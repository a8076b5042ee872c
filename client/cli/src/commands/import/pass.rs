//! One pass over a bucket: its settings, its objects, and the report.

use super::minio::MinioAdmin;
use super::report::{self, ImportRecord};
use super::stores::SourceStore;
use super::{ImportArgs, mistakes, settings};
use crate::address::Remote;
use crate::commands::records::ActionRecord;
use crate::context::CommandContext;
use crate::failure::{AtPath as _, Exit, Failure};
use crate::s3_client::{S3Failure, S3FailureAt as _};
use crate::transfer::{ItemOutcome, Tally, each};
use cairn_common::import::{Hours, ImportOptions, ImportPass};
use cairn_common::old_store::OldStore;
use cairn_common::seam::{Clock as _, SystemClock};
use cairn_import::{Applied, Difference, Flow, Importer, KeyState, S3Bucket, Setting, SettingOutcome, SettingState};
use chrono::{Local, TimeZone as _};
use futures::{FutureExt as _, TryStreamExt as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// What all buckets of a command have in common.
pub(super) struct Pass<'a> {
    pub(super) session: &'a CommandContext,
    pub(super) args: &'a ImportArgs,
    pub(super) minio: Option<&'a MinioAdmin>,
    pub(super) store: &'a SourceStore,
    pub(super) prefix: &'a str,
}

impl Pass<'_> {
    /// Imports a bucket, says what that would do, or has the gateways do it.
    pub(super) async fn run(&self, source: Arc<S3Bucket>, target: Arc<S3Bucket>) -> Result<Tally, Failure> {
        let Pass { session, args, .. } = self;
        let mut tally = Tally::default();
        if args.all && mistakes::is_finished(&target).await? {
            session.out.note(&format!("{target} stays as it is: its import was finished"));
            tally.count(self.session, ItemOutcome::Skipped);
            return Ok(tally);
        }
        mistakes::refuse_switched(&target, args.again).await?;
        mistakes::refuse_unreadable(&source, self.prefix).await?;
        let versions = !args.current
            && self.wants(Setting::Versioning)
            && Setting::Versioning.read(&source).await.map_err(|failure| failure.at(&source))?.is_some();
        let (acls, encryption) = (self.wants(Setting::Acl), self.wants(Setting::Encryption));
        let options = ImportOptions { versions, deletes: args.delete, details: args.details, acls, encryption };
        let importer = Importer::new(source, target, self.prefix, options).for_command(&args.without, session.dry_run);
        let importer = importer.with_flow(flow(session));
        mistakes::refuse_unseen(&importer).await?;
        let exists = prepare(session, &importer).await?;
        if args.delete && exists && !args.yes && !session.dry_run {
            mistakes::refuse_removing_most(&importer).await?;
        }
        mistakes::warn_of_hidden_objects(session, &importer.source).await?;
        for setting in Setting::ALL.into_iter().filter(|setting| self.wants(*setting) && !setting.follows_objects()) {
            if versions || setting != Setting::Versioning {
                let outcome = importer.copy_setting(setting).await;
                // This command tells of it when it sets it.
                let is_untold = |outcome: &SettingOutcome| {
                    outcome.state == SettingState::Deferred && !session.dry_run && !args.in_cluster
                };
                let outcome = outcome.map(|outcome| outcome.filter(|outcome| !is_untold(outcome)));
                settings::tell(session, &importer, setting, outcome, &mut tally)?;
            }
        }
        let quota = self.quota(&importer, &mut tally).await?;
        if session.dry_run {
            self.last_settings(&importer, quota, exists, &mut tally).await?;
            report::expected(session, &importer, exists).await?.print(session)?;
        } else if args.in_cluster {
            self.start(&importer, options, quota).await?;
            tally.count(self.session, ItemOutcome::Done(0));
        } else {
            tally.add(self.copy(&importer).await?);
            self.last_settings(&importer, quota, exists, &mut tally).await?;
            self.report(&importer, &mut tally).await?;
        }
        Ok(tally)
    }

    fn wants(&self, setting: Setting) -> bool {
        !self.args.without.contains(&setting)
    }

    /// `--hours`, in the time zone that this machine has now.
    fn hours(&self) -> Option<Hours> {
        let hours = self.args.hours?;
        let now = Local.timestamp_millis_opt(SystemClock::new().wall_ms().cast_signed()).earliest();
        Some(hours.in_zone(now.map_or(0, |now| now.offset().local_minus_utc())))
    }

    /// The quota that the bucket has in MinIO, in bytes.
    async fn quota(&self, importer: &Importer, tally: &mut Tally) -> Result<Option<u64>, Failure> {
        let Some(minio) = self.minio.filter(|_| self.wants(Setting::Quota)) else { return Ok(None) };
        let tell = |failure| settings::tell(self.session, importer, Setting::Quota, Err(failure), tally).map(|()| None);
        minio.quota(&importer.source.name).await.or_else(tell)
    }

    /// Those that follow the objects. `exists`: whether the bucket does, which it need not in a dry run.
    async fn last_settings(
        &self,
        importer: &Importer,
        quota: Option<u64>,
        exists: bool,
        tally: &mut Tally,
    ) -> Result<(), Failure> {
        let session = self.session;
        if self.wants(Setting::Lifecycle) {
            let outcome = importer.copy_setting(Setting::Lifecycle).await;
            settings::tell(session, importer, Setting::Lifecycle, outcome, tally)?;
        }
        let Some(bytes) = quota else { return Ok(()) };
        let to = Remote::parse_bucket(&importer.target.name)?;
        let state = match exists {
            true => Importer::copy_quota(&session.clients.of(&to).await?, &to.bucket, bytes).await.at(&to)?,
            false => SettingState::Copied,
        };
        settings::tell(session, importer, Setting::Quota, Ok(Some(state.into())), tally)
    }

    /// Leaves the rest to the gateways.
    async fn start(
        &self,
        importer: &Importer,
        options: ImportOptions,
        quota_bytes: Option<u64>,
    ) -> Result<(), Failure> {
        let Pass { session, args, .. } = self;
        let pass = ImportPass {
            jobs: u16::try_from(session.jobs.count()).unwrap_or(u16::MAX),
            bytes_per_second: session.pace.bytes_per_second(),
            hours: self.hours(),
            sample: args.sample,
            lifecycle: self.wants(Setting::Lifecycle),
            quota_bytes,
        };
        let store = self.store.for_gateways(&importer.source, self.prefix, options)?;
        let (from, to) = (store.to_string(), Remote::parse_bucket(&importer.target.name)?);
        let store = OldStore { pass: Some(pass), ..store };
        session.clients.of(&to).await?.set_old_store(&to.bucket, Some(store)).await.at(&to)?;
        session.out.flush()?;
        session.out.note(&format!("the gateways copy {from}: cairn import status {} --wait", to.bucket));
        ActionRecord::from("import_start", from, to.to_string(), None).print(session)
    }

    async fn copy(&self, importer: &Importer) -> Result<Tally, Failure> {
        let session = self.session;
        if let Some(hours) = self.hours() {
            session.out.note(&format!("objects are begun at the hours {hours} alone (--hours)"));
        }
        session.out.start_progress();
        let differences = importer.compare().into_stream().map_err(|failure| failure.at(report::COMPARING));
        // The progress bar needs a total, so missing bytes are summed meanwhile. If that fails, the copy does too and reports it.
        let summing = async {
            let mut comparison = importer.compare();
            while session.out.is_progress_shown()
                && let Ok(Some(difference)) = comparison.next().await
            {
                session.out.bar().inc_length(difference.missing_bytes());
            }
            std::future::pending().await
        };
        let removals = AtomicU64::new(0);
        let copied = tokio::select! {
            copied = each(session, differences, |difference| self.apply(importer, difference, &removals)) => copied,
            never = summing => never,
        };
        if let removals @ 1.. = removals.into_inner() {
            session.out.note(&format!("{}: objects or versions of {removals} keys were removed", importer.target));
        }
        copied
    }

    async fn apply(
        &self,
        importer: &Importer,
        difference: Difference,
        removals: &AtomicU64,
    ) -> Result<ItemOutcome, Failure> {
        if let Some(hours) = self.hours() {
            hours.wait(&SystemClock::new()).await;
        }
        let out = &self.session.out;
        let [from, to] = [&importer.source, &importer.target].map(|side| format!("{side}/{}", difference.key));
        let failed = |failure: S3Failure| match failure.status {
            // A store that cannot read some objects may never, so they do not count as an outage, which ends the pass.
            500 => Failure { exit: Exit::Other, ..failure.at(&from) },
            _ => failure.at(&from),
        };
        let Applied { copied, removed, amended, left_out } = importer.apply(&difference).await.map_err(failed)?;
        left_out.iter().try_for_each(|text| report::remark(self.session, &from, text))?;
        if removed {
            removals.fetch_add(1, Ordering::Relaxed);
            out.action(&ActionRecord::of("rm", &to), false)?;
        } else if difference.state == KeyState::NewerHere {
            out.note(&format!("{to} is newer than all that {} has of it, and stays", importer.source));
        }
        if copied.is_some() {
            out.action(&ActionRecord::from("import", from, to, copied), false)?;
        }
        Ok(copied.or((removed || amended).then_some(0)).map_or(ItemOutcome::Skipped, ItemOutcome::Done))
    }

    async fn report(&self, importer: &Importer, tally: &mut Tally) -> Result<(), Failure> {
        let Importer { source, target, .. } = importer;
        let compared = importer.report(self.args.sample.into(), self.session.jobs.count()).await;
        let (report, different) = compared.map_err(|failure| failure.at(report::COMPARING))?;
        for key in different {
            tally.tell(self.session, S3Failure::other_bytes().at(format!("{target}/{key}")))?;
        }
        match report.is_complete() {
            true => importer.suspend_versioning().await.map_err(|failure| failure.at(target))?,
            false => tally.differs(),
        }
        settings::finish(self.session, importer, tally).await?;
        ImportRecord::new(source, target, report).print(self.session)
    }
}

/// Lets bytes flow no faster than the command may go, and shows them.
fn flow(session: &CommandContext) -> Flow {
    let (pace, bar) = (session.pace.clone(), session.out.bar().clone());
    Arc::new(move |bytes| {
        let (pace, bar) = (pace.clone(), bar.clone());
        async move {
            pace.flow(bytes).await;
            bar.inc(bytes as u64);
        }
        .boxed()
    })
}

/// Makes the bucket here, unless it exists; returns whether it exists now, as it may not in a dry run.
async fn prepare(session: &CommandContext, importer: &Importer) -> Result<bool, Failure> {
    let Importer { source, target, .. } = importer;
    match target.is_empty("").await {
        Ok(_) => return Ok(true),
        Err(failure) if failure.status != 404 => return Err(mistakes::of_cairn_key(failure.at(target), target)),
        Err(_) if session.dry_run => return Ok(false),
        Err(_) => {}
    }
    let locks = match importer.has_locks().await {
        Err(failure) if failure.status == 403 && !importer.wants(Setting::ObjectLock) => false,
        locks => locks.map_err(|failure| failure.at(source))?,
    };
    let headers = [("x-amz-bucket-object-lock-enabled".to_owned(), "true".to_owned())];
    let headers = if locks { &headers[..] } else { &[] };
    let made = target.ask("PUT", "", &[], headers).await;
    made.map(|_| true).map_err(|failure| failure.at(target))
}
