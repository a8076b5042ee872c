//! Keeps a gateway's named keys unwrapped, with the transit engine of Vault or OpenBao.
//!
//! Vault wraps the named keys and not each object's, so no request waits for it. Keys are unwrapped at the start, and again at intervals to learn
//! that one was withdrawn. A gateway starts without Vault too: most of what it serves needs no such key.

mod settings;
mod transit;

pub(super) use settings::VaultSettings;

use super::outages::{Outages, Service};
use super::server::Shared;
use anyhow::Context as _;
use cairn_common::encryption::KeyName;
use cairn_common::listen::Shutdown;
use cairn_common::seam::{Clock, HttpTransport};
use cairn_gateway::{NamedKeys, UnwrapError, WrappedKey};
use futures::future::join_all;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use transit::{Transit, TransitError};

/// How long the start of a gateway waits for its keys.
const START_PATIENCE: Duration = Duration::from_secs(3);
/// The pause after a round that failed; it doubles up to [`RETRY_MAX`].
const RETRY: Duration = Duration::from_millis(500);
const RETRY_MAX: Duration = Duration::from_secs(10);
/// Calls of Vault at a time.
const CALLS_MAX: usize = 8;

/// Adds the task to `tasks` if there are wrapped keys, and gives its first round a moment, so that a gateway usually has them when it is ready.
pub(super) async fn start(shared: &Shared, shutdown: Shutdown, tasks: &mut JoinSet<()>) -> anyhow::Result<()> {
    let keys = shared.settings.named_keys.clone();
    let Some(settings) = shared.settings.vault.as_ref().filter(|_| keys.wrapped().next().is_some()) else {
        return Ok(());
    };
    let transport = HttpTransport::new(&settings.trust).map_err(anyhow::Error::msg).context("--vault-ca-file")?;
    let transit = Transit::new(settings.clone(), Arc::new(transport), Arc::clone(&shared.clock));
    let (clock, tried) = (Arc::clone(&shared.clock), Arc::new(Notify::new()));
    let outages = shared.outages.clone();
    let task = VaultTask { keys, transit, clock, outages, refresh: settings.refresh, tried: Arc::clone(&tried) };
    tasks.spawn(async move {
        tokio::select! {
            biased;
            () = shutdown.begun() => {}
            never = task.run() => never,
        }
    });
    tokio::select! {
        biased;
        () = tried.notified() => {}
        () = shared.clock.sleep(START_PATIENCE) => {}
    }
    Ok(())
}

struct VaultTask {
    keys: NamedKeys,
    transit: Transit,
    clock: Arc<dyn Clock>,
    outages: Outages,
    refresh: Duration,
    /// Notified after each round.
    tried: Arc<Notify>,
}

impl VaultTask {
    async fn run(&self) -> ! {
        let (mut retry, mut logged) = (RETRY, None);
        loop {
            let failures = self.unwrap_all().await;
            let missing = self.keys.wrapped().filter(|(_, key)| key.get().is_err()).count();
            metrics::gauge!("cairn_gateway_vault_missing_keys").set(missing as f64);
            metrics::counter!("cairn_gateway_vault_failures_total").increment(failures.len() as u64);
            self.outages.set(Service::Vault, self.alarm(&failures));
            self.tried.notify_one();
            // A refusal is an answer, and asking again soon would not change it.
            let outage = failures.iter().find(|error| error.kind() != UnwrapError::Refused).map(ToString::to_string);
            match &outage {
                _ if outage == logged => {}
                Some(problem) => {
                    tracing::warn!(problem, missing, "Vault does not unwrap named keys; it is asked again")
                }
                None => tracing::info!(missing, "Vault answers again"),
            }
            let pause = if outage.is_some() { retry.min(self.refresh) } else { self.refresh };
            retry = if outage.is_some() { (retry * 2).min(RETRY_MAX) } else { RETRY };
            logged = outage;
            self.clock.sleep(pause).await;
        }
    }

    /// What an operator is told after a round with these failures.
    fn alarm(&self, failures: &[TransitError]) -> Option<String> {
        let problem = failures.iter().min_by_key(|error| error.kind() == UnwrapError::Refused)?;
        let missing = self.keys.wrapped().find(|(_, key)| key.get().is_err());
        let effect = match missing {
            Some((name, _)) => format!("Files under the key {name} cannot be read or written"),
            None => "The keys work until the node restarts".to_owned(),
        };
        let advice = match problem.kind() {
            UnwrapError::Refused => {
                "if it was withdrawn on purpose, take its line out of the file of --kms-keys and restart"
            }
            UnwrapError::Denied => "put a token that may decrypt into the file of --vault-token-file",
            UnwrapError::Unavailable => "see that Vault runs, is unsealed and can be reached",
        };
        Some(format!("Vault does not unwrap named keys: {problem}. {effect}: {advice}"))
    }

    /// Asks for every key, and returns what went wrong.
    async fn unwrap_all(&self) -> Vec<TransitError> {
        let (keys, mut failures) = (Vec::from_iter(self.keys.wrapped()), Vec::new());
        for keys in keys.chunks(CALLS_MAX) {
            let calls = Vec::from_iter(keys.iter().map(|(name, key)| self.unwrap_one(name, key)));
            failures.extend(join_all(calls).await.into_iter().filter_map(Result::err));
        }
        failures
    }

    async fn unwrap_one(&self, name: &KeyName, key: &WrappedKey) -> Result<(), TransitError> {
        let outcome = self.transit.decrypt(key.ciphertext()).await;
        if let Err(problem) = &outcome
            && problem.kind() == UnwrapError::Refused
            && key.get().err() != Some(UnwrapError::Refused)
        {
            tracing::warn!(key = %name, %problem, "Vault refuses a named key: its objects cannot be read or written");
        }
        key.update(outcome.as_ref().cloned().map_err(TransitError::kind));
        outcome.map(drop)
    }
}
