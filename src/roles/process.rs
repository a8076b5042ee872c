//! The life of a server process: runtime and signals.

use super::logging;
use super::modes;
use super::ready;
use super::server;
use super::settings::RoleSettings;
use anyhow::Context as _;
use cairn_common::listen::{Health, Shutdown};
use rustix::process::{DumpableBehavior, Resource, Rlimit, set_dumpable_behavior, setrlimit};
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// Pools bound the threads that block. This leaves room for the 17 to 33 that each hanging disk of a large node may keep.
const BLOCKING_THREADS_MAX: usize = 4096;
/// How long the end of the process waits for those threads. A call to a disk that hangs never returns.
const THREADS_PATIENCE: Duration = Duration::from_secs(10);

/// Runs the roles until SIGTERM or SIGINT, then ends gracefully.
pub(super) fn run(settings: RoleSettings) -> anyhow::Result<()> {
    disable_core_dumps().context("core dumps cannot be switched off, and this process holds keys")?;
    logging::start(settings.log_format, settings.access_log);
    super::open_files::raise_limit();
    end_process_on_panic();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .max_blocking_threads(BLOCKING_THREADS_MAX)
        .enable_all()
        .build()
        .context("cannot start the runtime")?;
    #[cfg(feature = "jemalloc")]
    runtime.spawn(crate::memory::purge_periodically());
    let folders = [&[settings.data.clone()][..], &settings.disks].concat();
    let ended = runtime.block_on(async {
        let (shutdown, health) = (Shutdown::new(), Health::new());
        end_on_signals(shutdown.clone(), health.clone(), settings.shutdown_delay)?;
        server::serve(settings, shutdown, health).await
    });
    runtime.shutdown_timeout(THREADS_PATIENCE);
    ended.map_err(|error| match modes::advice(&format!("{error:#}"), &folders) {
        Some(advice) => error.context(advice),
        None => error,
    })
}

/// A panic ends the process, and its memory has keys: none of it is written to a disk, nor shown to other processes of the same user.
/// The limit alone would not do where dumps go to a program.
fn disable_core_dumps() -> rustix::io::Result<()> {
    setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) })?;
    set_dumpable_behavior(DumpableBehavior::NotDumpable)
}

/// A broken invariant must not leave a process that half works: its state can no longer be trusted.
fn end_process_on_panic() {
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        // raft-engine panics on purpose when a sync fails, since the log's end is unknown then.
        if panic.location().is_some_and(|at| at.file().contains("raft-engine")) && panic.to_string().contains("sync") {
            tracing::error!(
                %panic,
                "the disk of the data directory has failed to sync the master's log; this process ends. See `dmesg`. If that disk is lost, put \
                 an empty directory in its place and start again: the node then says what brings it back"
            );
        } else {
            report(panic);
            tracing::error!(%panic, "a broken invariant; this process ends. Please report it");
        }
        std::process::abort();
    }));
}

/// The first SIGTERM ends the process after a time in which load balancers see that it will; SIGINT, which comes from a user at a terminal,
/// without it. The next signal ends it immediately.
fn end_on_signals(shutdown: Shutdown, health: Health, delay: Duration) -> anyhow::Result<()> {
    let mut terminate = signal(SignalKind::terminate()).context("cannot watch for SIGTERM")?;
    let mut interrupt = signal(SignalKind::interrupt()).context("cannot watch for SIGINT")?;
    tokio::spawn(async move {
        let (name, delay) = tokio::select! {
            _ = terminate.recv() => ("SIGTERM", delay),
            _ = interrupt.recv() => ("SIGINT", Duration::ZERO),
        };
        tracing::info!("{name}: ending");
        ready::stopping(delay);
        shutdown.announce();
        let end = async {
            health.stop(delay).await;
            shutdown.begin();
            std::future::pending().await
        };
        let code = tokio::select! {
            code = end => code,
            // After Ctrl-C it is no second word: a script that gets that as well may pass it on so.
            _ = terminate.recv(), if name == "SIGTERM" => 143,
            _ = interrupt.recv() => 130,
        };
        tracing::warn!("received a second signal: exiting immediately");
        std::process::exit(code);
    });
    Ok(())
}
