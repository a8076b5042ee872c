//! From the command line to the exit code.

use crate::args::{Cli, Verb};
use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::jobs::Jobs;
use crate::output::{Output, OutputArgs, Summary, error_json};
use crate::platform::Signals;
use crate::tell;
use crate::transfer::Tally;
use cairn_client::RateLimiter;
use cairn_common::seam::{Clock as _, HTTP_LOG, SystemClock};
use futures::FutureExt as _;
use std::ffi::OsString;
use std::process::ExitCode;
use std::task::Poll;
use std::time::Duration;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

/// How long an interrupted command may take to tell the masters what it leaves behind.
const INTERRUPT_PATIENCE: Duration = Duration::from_secs(1);

/// How long threads that still read or write locally may take to notice that the command has ended.
const THREADS_PATIENCE: Duration = Duration::from_secs(2);

/// Runs a command of the client.
pub fn main(arguments: Vec<OsString>) -> ExitCode {
    let json = arguments.iter().any(|argument| argument == "--json");
    let (cli, verb, dry_run) = match Cli::read(arguments) {
        Ok(read) => read,
        Err(error) if error.use_stderr() && json => {
            tell!("{}", error_json(&Failure::new(Exit::Usage, error.to_string())));
            return ExitCode::from(Exit::Usage as u8);
        }
        Err(error) => {
            // Help for a reader that has gone needs no complaint.
            let _ = error.print();
            return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(Exit::Usage as u8));
        }
    };
    start_log(&cli.output);
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            tell!("error: cannot start: {error}");
            return ExitCode::from(Exit::Other as u8);
        }
    };
    let signals = Signals::default();
    let exit = runtime.block_on(run(cli, verb, dry_run, &signals));
    // A read of standard input cannot be cancelled, and must not hold the process.
    runtime.shutdown_timeout(if signals.is_terminated() { THREADS_PATIENCE / 4 } else { THREADS_PATIENCE });
    signals.pass_on();
    ExitCode::from(exit as u8)
}

async fn run(cli: Cli, name: &'static str, dry_run: bool, signals: &Signals) -> Exit {
    let Cli { connection, output, jobs, limit_rate, literal, remarks, verb } = cli;
    let out = Output::new(output, verb.body_on_stdout());
    remarks.iter().for_each(|remark| out.note(remark));
    let session = CommandContext {
        pace: RateLimiter::new(limit_rate),
        literal,
        ..CommandContext::new((name, dry_run), out, connection, Jobs::new(jobs))
    };
    let clock = SystemClock::new();
    let watches = matches!(verb, Verb::Watch(_));
    let result = tokio::select! {
        biased;
        result = until_signalled(signals, Box::pin(execute(&session, verb))) => result,
        // Ctrl-C is the normal way to end `watch`, and nothing is in flight.
        () = signals.wait(!watches) => {
            tokio::select! {
                biased;
                _ = futures::future::join(session.clients.abandon_uploads(), session.gateways.abandon_streams()) => {}
                () = clock.sleep(INTERRUPT_PATIENCE) => {}
            }
            if signals.is_terminated() {
                return Exit::Interrupted;
            }
            let failure = Failure::new(Exit::Interrupted, "interrupted");
            Err(failure.advise("what was in flight may have been done too, though it is not shown or counted; repeating the command is safe"))
        }
    };
    let (tally, exit) = match result {
        Ok(tally) => (tally, tally.exit()),
        Err(failure) => {
            session.error(&failure);
            let mut tally = Tally::default();
            tally.fail(&session, failure.exit);
            (tally, failure.exit)
        }
    };
    let Tally { done, failed, skipped, bytes, .. } = tally.or_more(*session.so_far());
    let seconds = clock.monotonic().as_secs_f64();
    let summary = Summary { verb: name, dry_run, done, failed, skipped, bytes, seconds, exit: exit as u8 };
    match session.out.summary(&summary) {
        Err(failure) if exit == Exit::Ok => failure.exit,
        _ => exit,
    }
}

/// Stops `work` for good once a signal has come. The signal also ends the program that writes to standard input, and the end of that must not
/// be taken for the end of a file.
async fn until_signalled<F: Future + Unpin>(signals: &Signals, mut work: F) -> F::Output {
    std::future::poll_fn(|context| if signals.have_come() { Poll::Pending } else { work.poll_unpin(context) }).await
}

/// Runs the verb, and lets the third replicas of what it stored finish.
async fn execute(session: &CommandContext, verb: Verb) -> Result<Tally, Failure> {
    let result = verb.run(session).await;
    if let Some(unmatched) = session.filter.get().filter(|_| result.is_ok()).and_then(|filter| filter.unmatched()) {
        session.out.note(&unmatched);
    }
    session.clients.close().await;
    result
}

fn start_log(flags: &OutputArgs) {
    let level = match (flags.quiet, flags.verbose) {
        (true, _) => tracing::Level::ERROR,
        (_, 0) => tracing::Level::WARN,
        (_, 1) => tracing::Level::INFO,
        _ => tracing::Level::DEBUG,
    };
    let builder =
        tracing_subscriber::fmt().with_max_level(tracing::Level::TRACE).with_writer(std::io::stderr).with_target(false);
    // It would report a closed standard error there, and panic.
    let builder = builder.log_internal_errors(false);
    // It logs each untrusted certificate as an error of its own, at every attempt; ours says it once, and what to do.
    let untrusted = if level < tracing::Level::DEBUG { LevelFilter::OFF } else { LevelFilter::DEBUG };
    let filter = Targets::new().with_default(level).with_target("rustls_platform_verifier", untrusted);
    let calls = if flags.trace_http { LevelFilter::TRACE } else { LevelFilter::OFF };
    let filter = filter.with_target(HTTP_LOG, calls);
    if flags.json {
        builder.json().finish().with(filter).init();
    } else {
        builder.with_ansi(false).finish().with(filter).init();
    }
}
