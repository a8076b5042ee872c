//! Tries each provider soon after it is made or changed, and from then on at intervals. So a wrong setting or an outage is an alarm before
//! anybody fails to sign in.

use super::Federation;
use crate::limits::{PROBE_PAUSE_MS, PROBE_POLL_MS, PROBES_AT_ONCE};
use cairn_common::iam::{Entity, IamId, Provider};
use futures::future::join_all;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The last probe of each provider.
#[derive(Default)]
pub(super) struct Probes(Mutex<BTreeMap<IamId, Probe>>);

struct Probe {
    /// As it was tried.
    provider: Option<Provider>,
    /// When it is tried again, on the monotonic clock.
    next: Duration,
    alarm: Option<String>,
}

impl Probes {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<IamId, Probe>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Those of `all` providers that are to be tried now. Forgets any other.
    fn due(&self, mut all: Vec<Entity>, now: Duration) -> Vec<Entity> {
        let mut probes = self.lock();
        let mut before = std::mem::take(&mut *probes);
        probes.extend(all.iter().filter_map(|entity| before.remove_entry(&entity.name.id)));
        let is_current = |entity: &Entity, last: &Probe| last.provider.as_ref() == entity.provider() && now < last.next;
        all.retain(|entity| !probes.get(&entity.name.id).is_some_and(|last| is_current(entity, last)));
        all
    }
}

impl Federation {
    /// Runs until it is dropped, which is always safe.
    pub(crate) async fn probe_providers(&self) -> ! {
        let clock = &self.context.clock;
        loop {
            clock.sleep(Duration::from_millis(PROBE_POLL_MS)).await;
            // Masters that do not answer are an alarm of their own.
            let Ok(all) = self.registered().await else { continue };
            for entities in self.probes.due(all, clock.monotonic()).chunks(PROBES_AT_ONCE) {
                join_all(Vec::from_iter(entities.iter().map(|entity| self.probe(entity)))).await;
            }
        }
    }

    /// An alarm for each provider whose last probe failed.
    pub(crate) fn outages(&self) -> Vec<String> {
        self.probes.lock().values().filter_map(|probe| probe.alarm.clone()).collect()
    }

    async fn probe(&self, entity: &Entity) {
        let is_issuer = entity.provider().is_some_and(|provider| provider.settings.open_id().is_some());
        let outcome = if is_issuer { self.probe_issuer(entity).await } else { self.probe_directory(entity).await };
        let alarm = outcome.err().map(|error| {
            let (name, account) = (&entity.name.name, entity.name.tenant.0);
            format!("{error}. Mend it, or its settings: `cairn admin provider show --account {account} -- {name}`")
        });
        let next = self.context.clock.monotonic() + Duration::from_millis(PROBE_PAUSE_MS);
        let probe = Probe { provider: entity.provider().cloned(), next, alarm };
        self.probes.lock().insert(entity.name.id, probe);
    }
}
