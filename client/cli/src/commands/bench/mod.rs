//! `bench`: load on any S3 endpoint, or on Cairn through the library, and the latencies it answers with.
//!
//! Phases run one after the other over the objects of the run, each for at least five seconds, so that no result measures a burst. All
//! objects are below one prefix; the last default phase removes them.

mod body;
mod histogram;
mod load;
mod target;

use crate::context::CommandContext;
use crate::failure::{AtPath as _, Exit, Failure};
use crate::output::OutputRecord;
use crate::s3_client::{S3Client, S3Failure, S3FailureAt as _};
use crate::sigv4::{RegionArgs, endpoint, signer};
use crate::transfer::{ItemOutcome, Tally};
use crate::units::{parse_age, parse_size, size};
use body::Bodies;
use cairn_common::name::BucketName;
use cairn_common::seam::{OsRandom, Random as _, TlsTrust};
use clap::{Args, ValueEnum};
use load::{Phase, PhaseStats, Run};
use serde::Serialize;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use target::{S3, Target};

/// Largest object, in bytes: bodies are made in memory.
const SIZE_MAX: u64 = 1 << 30;

/// Shortest phase.
const TIME_MIN: Duration = Duration::from_secs(5);

/// Arguments of `bench`.
#[derive(Args, Debug)]
pub(crate) struct BenchArgs {
    /// Bucket to use; the target s3 creates it if it does not exist
    #[arg(value_name = "BUCKET")]
    bucket: String,
    /// What to put under load
    #[arg(long, value_enum, default_value_t)]
    target: ApiKind,
    /// Phases to run, in this order
    #[arg(long, value_enum, value_delimiter = ',', value_name = "PHASE,…")]
    #[arg(default_values_t = [Phase::Put, Phase::Get, Phase::Range, Phase::Head, Phase::List, Phase::Mixed, Phase::Delete])]
    phases: Vec<Phase>,
    /// Object size, such as 4K or 64M
    #[arg(long, value_name = "SIZE", value_parser = parse_size, default_value = "1M")]
    size: u64,
    /// Number of concurrent operations
    #[arg(short, long, value_name = "N", default_value_t = 16, value_parser = clap::value_parser!(u16).range(1..=1024))]
    concurrency: u16,
    /// Duration of each phase, at least 5 seconds
    #[arg(long, value_name = "TIME", value_parser = parse_age, default_value = "5s")]
    time: Duration,
    /// Minimum number of objects to store
    #[arg(long, value_name = "N", default_value_t = 1)]
    count: u64,
    /// Ramp-up time over which the workers start; operations during it count only if they fail
    #[arg(long, value_name = "TIME", value_parser = parse_age, default_value = "1s")]
    ramp: Duration,
    /// Compare what is read with what was stored
    #[arg(long)]
    verify: bool,
    /// Key prefix of the objects; if omitted, a new one is generated. With --phases, objects of an earlier run are not
    /// known
    #[arg(long, value_name = "PREFIX")]
    prefix: Option<String>,
    #[command(flatten)]
    region: RegionArgs,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum ApiKind {
    /// The S3 API at --s3-endpoint
    #[default]
    S3,
    /// The masters and chunkservers directly
    Direct,
}

#[derive(Serialize)]
struct PhaseRecord {
    target: &'static str,
    phase: &'static str,
    /// The keys of the run begin with it and a slash.
    prefix: String,
    size: u64,
    concurrency: usize,
    /// Stored by the run so far. A listing has them all, and a faster store has more.
    objects: u64,
    operations: u64,
    errors: u64,
    bytes: u64,
    seconds: f64,
    ops_per_second: f64,
    mib_per_second: f64,
    p50_ms: f64,
    p99_ms: f64,
    p999_ms: f64,
    max_ms: f64,
}

impl OutputRecord for PhaseRecord {
    const KIND: &'static str = "bench";
    const COLUMNS: &'static str = "\
        PHASE, >SIZE, >AT ONCE, >OPERATIONS, >SECONDS, >OPS/S, >MIB/S, >P50 MS, >P99 MS, >P99.9 MS, >MAX MS, \
        >ERRORS";

    fn cells(&self, exact: bool) -> Vec<String> {
        vec![
            self.phase.to_owned(),
            size(self.size, exact),
            self.concurrency.to_string(),
            self.operations.to_string(),
            format!("{:.1}", self.seconds),
            format!("{:.1}", self.ops_per_second),
            format!("{:.1}", self.mib_per_second),
            format!("{:.2}", self.p50_ms),
            format!("{:.2}", self.p99_ms),
            format!("{:.2}", self.p999_ms),
            format!("{:.2}", self.max_ms),
            self.errors.to_string(),
        ]
    }
}

impl PhaseRecord {
    fn new(run: &Run, phase: Phase, seen: &PhaseStats) -> PhaseRecord {
        let operations = seen.latencies.total();
        let per_second = |count: f64| if seen.seconds > 0.0 { count / seen.seconds } else { 0.0 };
        PhaseRecord {
            target: if matches!(run.target, Target::S3(_)) { "s3" } else { "direct" },
            phase: phase.name(),
            prefix: run.prefix.clone(),
            size: run.size,
            concurrency: run.concurrency,
            objects: run.stored.load(Ordering::Relaxed),
            operations,
            errors: seen.errors,
            bytes: seen.bytes,
            seconds: seen.seconds,
            ops_per_second: per_second(operations as f64),
            mib_per_second: per_second(seen.bytes as f64 / f64::from(1 << 20)),
            p50_ms: seen.latencies.quantile_ms(0.5),
            p99_ms: seen.latencies.quantile_ms(0.99),
            p999_ms: seen.latencies.quantile_ms(0.999),
            max_ms: seen.latencies.max_ms(),
        }
    }
}

/// Runs `bench`. Exit code 8 if any operation failed.
pub(crate) async fn run(session: &CommandContext, args: BenchArgs) -> Result<Tally, Failure> {
    if args.size > SIZE_MAX {
        return Err(Failure::new(Exit::Usage, "objects of at most 1 GiB, since they are made in memory"));
    }
    let target = target(session, &args).await?;
    note_ineffective(session, &args);
    let number = OsRandom.number();
    let run = Arc::new(Run {
        target,
        bodies: Bodies::new(args.size as usize, number),
        size: args.size,
        prefix: args.prefix.unwrap_or_else(|| format!("bench-{number:016x}")),
        concurrency: usize::from(args.concurrency),
        seconds: args.time.max(TIME_MIN),
        count: args.count,
        ramp: args.ramp,
        verify: args.verify,
        stored: AtomicU64::new(0),
    });
    run.target.prepare().await.map_err(|problem| no_bucket(&problem, &args.bucket))?;
    session.out.note(&format!(
        "objects go to {}/{}/, and only the phase delete removes them. A store with a history keeps their space until that ends: \
         on Cairn, after 7 days by default",
        args.bucket, run.prefix
    ));
    let mut tally = Tally::default();
    for phase in args.phases {
        let seen = load::run(&run, phase).await;
        for problem in &seen.problems {
            session.out.error(&Failure::new(Exit::Other, problem.as_str()).at(phase.name()));
        }
        (0..seen.errors).for_each(|_| tally.fail(session, Exit::Other));
        tally.count(session, ItemOutcome::Done(seen.bytes));
        session.out.record(&PhaseRecord::new(&run, phase, &seen))?;
        session.out.flush()?;
    }
    Ok(tally)
}

/// Why the bucket could not be created.
fn no_bucket(problem: &S3Failure, bucket: &str) -> Failure {
    if problem.code == "InvalidBucketName" {
        return Failure::new(Exit::Usage, problem.to_string()).at(bucket);
    }
    let advice = "--s3-endpoint must be the port of S3 (9000), and the access key must be allowed to create the bucket";
    problem.at(bucket).advise(advice)
}

fn note_ineffective(session: &CommandContext, args: &BenchArgs) {
    if session.pace.bytes_per_second().is_some() {
        session.out.note("--limit-rate does not slow a bench; for less load, lower --concurrency");
    }
    if args.time < TIME_MIN {
        session.out.note(&format!("--time is raised to {} seconds", TIME_MIN.as_secs()));
    }
    if args.phases.first() != Some(&Phase::Put) {
        session.out.note("phases have no objects before put, and measure nothing: begin --phases with put");
    }
}

async fn target(session: &CommandContext, args: &BenchArgs) -> Result<Target, Failure> {
    match args.target {
        ApiKind::S3 => {
            let settings = session.clients.with_s3(None).await?;
            let trust = settings.ca_file.clone().map_or(TlsTrust::System, TlsTrust::File);
            let signer = signer(&settings, &args.region.region).await?;
            let client = S3Client::new(&trust, endpoint(&settings)?, Some(signer), "")?;
            Ok(Target::S3(Box::new(S3 { client, bucket: args.bucket.clone() })))
        }
        ApiKind::Direct => {
            let bucket = BucketName::new(args.bucket.as_str())
                .map_err(|error| Failure::new(Exit::Usage, error.to_string()).at(&args.bucket))?;
            let client = session.clients.current().await?;
            client.bucket(&bucket).await.at(&args.bucket)?;
            Ok(Target::Direct(Box::new(client), bucket))
        }
    }
}
