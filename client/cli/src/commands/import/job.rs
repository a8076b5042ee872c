//! `import status` and `import stop`: imports that the gateways make.

use super::report::{ImportRecord, duration};
use crate::address::Remote;
use crate::commands::records::ActionRecord;
use crate::context::{CommandContext, DryRun};
use crate::failure::{AtPath as _, Exit, Failure};
use crate::output::OutputRecord;
use crate::transfer::{ItemOutcome, Tally};
use crate::units::{moment, printable, size};
use cairn_client::Client;
use cairn_common::error::ErrorKind;
use cairn_common::import::{Amount, Hours, ImportJob, ImportTask};
use cairn_common::old_store::OldStore;
use cairn_common::seam::{Clock as _, SystemClock};
use clap::Args;
use serde::Serialize;
use std::time::Duration;

/// Between two looks at an import that is waited for.
const PAUSE: Duration = Duration::from_secs(1);

/// Arguments of `import status`.
#[derive(Args, Debug)]
pub(super) struct StatusArgs {
    /// The destination bucket; if omitted, all buckets with such an import
    #[arg(value_name = "BUCKET")]
    bucket: Option<String>,
    /// Wait until the import ends. Ctrl-C stops only the waiting
    #[arg(long)]
    wait: bool,
}

/// Arguments of `import stop`.
#[derive(Args, Debug)]
pub(super) struct StopArgs {
    /// The destination bucket
    #[arg(value_name = "BUCKET")]
    bucket: String,
    #[command(flatten)]
    dry: DryRun,
}

/// An import that runs.
#[derive(Serialize)]
struct ProgressRecord {
    source: String,
    target: String,
    started: String,
    copied: Amount,
    to_copy: Option<Amount>,
    failed: u64,
    /// How many work on it now.
    gateways: usize,
    /// Until all is copied, at the speed so far.
    eta_seconds: Option<u64>,
    state: String,
}

impl OutputRecord for ProgressRecord {
    const KIND: &'static str = "import_progress";
    const COLUMNS: &'static str = "FROM, TO, STARTED, COPIED, OF, FAILED, GATEWAYS, TIME LEFT, STATE";

    fn cells(&self, exact: bool) -> Vec<String> {
        let amount = |amount: Amount| format!("{}, {}", amount.objects, size(amount.bytes, exact));
        vec![
            printable(&self.source),
            self.target.clone(),
            self.started.clone(),
            amount(self.copied),
            self.to_copy.map_or_else(|| "-".to_owned(), amount),
            self.failed.to_string(),
            self.gateways.to_string(),
            self.eta_seconds.map_or_else(|| "-".to_owned(), duration),
            printable(&self.state),
        ]
    }
}

impl ProgressRecord {
    fn new(job: &ImportJob, hours: Option<Hours>, now_ms: u64) -> ProgressRecord {
        let closed = hours.filter(|hours| !hours.time_until(now_ms).is_zero());
        let state = match (closed, &job.problem, job.running(now_ms).last()) {
            (Some(hours), ..) => format!("waits for the hours {hours}"),
            (_, Some(problem), _) => format!("is tried again: {problem}"),
            (.., Some(ImportTask::Survey)) => "counts what is missing".to_owned(),
            (.., Some(ImportTask::Range { .. })) => "copies".to_owned(),
            (.., Some(ImportTask::Sweep)) => "copies what is left, and compares both sides".to_owned(),
            (.., None) => "waits for a gateway that is free".to_owned(),
        };
        let seconds = u128::from(now_ms.saturating_sub(job.started.ms()) / 1000);
        let eta = |all: Amount| {
            let left = u128::from(all.bytes.saturating_sub(job.copied.bytes));
            u64::try_from((seconds * left).checked_div(job.copied.bytes.into())?).ok()
        };
        ProgressRecord {
            source: job.source.clone(),
            target: format!("cairn://{}", job.bucket),
            started: moment(job.started.ms()),
            copied: job.copied,
            to_copy: job.to_copy,
            failed: job.failed,
            gateways: job.running(now_ms).count(),
            eta_seconds: job.to_copy.and_then(eta),
            state,
        }
    }
}

pub(super) async fn status(session: &CommandContext, args: StatusArgs) -> Result<Tally, Failure> {
    let named = args.bucket.as_deref().map(Remote::parse_bucket).transpose()?;
    let client = session.clients.get(named.as_ref().and_then(|named| named.profile.as_deref())).await?;
    let buckets = match named {
        Some(named) => vec![named.bucket],
        None => client.buckets().await?.into_iter().map(|bucket| bucket.name).collect(),
    };
    let mut tally = Tally::default();
    for bucket in buckets {
        if let Some(store) = client.old_store(&bucket).await.at(&bucket)?.0.filter(OldStore::is_switched) {
            let next = format!("cairn import finish {bucket} --dry-run lists what is left");
            session.out.note(&format!("cairn://{bucket} is switched, and continues with {store}: {next}"));
            tally.count(session, ItemOutcome::Skipped);
            tally.differs();
            continue;
        }
        let Some(job) = client.import_job(&bucket).await.at(&bucket)? else { continue };
        let job = if args.wait { wait(session, &client, job).await? } else { job };
        for (key, reason) in &job.failures {
            tally.tell(session, Failure::new(Exit::Other, reason).at(format!("cairn://{bucket}/{key}")))?;
        }
        if let more @ 1.. = job.failed.saturating_sub(job.failures.len() as u64) {
            session.out.note(&format!(
                "{more} more failed: logs of gateways name them, as does an import without --in-cluster"
            ));
        }
        tally.count(session, ItemOutcome::Done(job.copied.bytes));
        if !job.report.as_ref().is_some_and(|report| report.is_complete()) {
            tally.differs();
        }
        if let Some(report) = job.report {
            ImportRecord::new(job.source, format!("cairn://{bucket}"), report).print(session)?;
        } else {
            let hours = client.old_store(&bucket).await.at(&bucket)?.0.and_then(|store| store.pass?.hours);
            session.out.facts(&ProgressRecord::new(&job, hours, SystemClock::new().wall_ms()))?;
        }
    }
    if tally.is_nothing() { Err(no_import()) } else { Ok(tally) }
}

/// The job at its end.
async fn wait(session: &CommandContext, client: &Client, mut job: ImportJob) -> Result<ImportJob, Failure> {
    session.out.start_progress();
    let mut told = None;
    while job.report.is_none() {
        session.out.bar().set_length(job.to_copy.map_or(0, |all| all.bytes.max(job.copied.bytes)));
        session.out.bar().set_position(job.copied.bytes);
        session.out.progress().files(job.copied.objects);
        if let Some(problem) = job.problem.take().filter(|problem| told.as_ref() != Some(problem)) {
            session.out.note(&format!("the import into {} is tried again: {problem}", job.bucket));
            told = Some(problem);
        }
        SystemClock::new().sleep(PAUSE).await;
        match client.import_job(&job.bucket).await {
            // The import resumes when the masters return.
            Err(error) if error.kind() == ErrorKind::Unavailable => {}
            Ok(Some(now)) => job = now,
            Ok(None) => return Err(Failure::new(Exit::Conflict, "the import was stopped").at(&job.bucket)),
            Err(error) => return Err(error).at(&job.bucket),
        }
    }
    Ok(job)
}

pub(super) async fn stop(session: &CommandContext, args: StopArgs) -> Result<Tally, Failure> {
    let remote = Remote::parse_bucket(&args.bucket)?;
    let client = session.clients.of(&remote).await?;
    match client.old_store(&remote.bucket).await.at(&remote)?.0 {
        Some(store) if !store.is_switched() => client.set_old_store(&remote.bucket, None).await.at(&remote)?,
        _ => return Err(no_import().at(&remote)),
    }
    ActionRecord::of("import_stop", &remote).print(session)?;
    Ok(Tally::one(0))
}

fn no_import() -> Failure {
    Failure::new(Exit::NotFound, "no import runs in the cluster").advise("cairn import URL --in-cluster starts one")
}
