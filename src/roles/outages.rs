//! Services outside the cluster that this process cannot use now. Its reports carry them to the leader, which raises an alarm for each.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// A service that a task of this process uses.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Service {
    AuditLogSink,
    Vault,
}

/// What is wrong with each service that fails. Clones share it.
#[derive(Clone, Default)]
pub(super) struct Outages(Arc<Mutex<BTreeMap<Service, String>>>);

impl Outages {
    /// `alarm`: what is wrong and what to do, without a secret; `None`: the service works.
    pub(super) fn set(&self, service: Service, alarm: Option<String>) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match alarm {
            Some(alarm) => all.insert(service, alarm),
            None => all.remove(&service),
        };
    }

    pub(super) fn alarms(&self) -> Vec<String> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }
}
