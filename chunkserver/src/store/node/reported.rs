//! Replicas that readers could not read, or found wrong, are verified again. A reader may never come back, so its report is kept until then.

use super::Store;
use cairn_common::chunk::ChunkAddress;
use cairn_common::limits::{REPORTED_CHECKS_MAX, REPORTS_WAITING_MAX};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Semaphore;

/// The checks that run, and the replicas that wait for one.
pub(super) struct Reports {
    checks: Arc<Semaphore>,
    waiting: Mutex<BTreeSet<ChunkAddress>>,
}

impl Reports {
    pub(super) fn new() -> Reports {
        Reports { checks: Arc::new(Semaphore::new(REPORTED_CHECKS_MAX)), waiting: Mutex::default() }
    }

    fn waiting(&self) -> MutexGuard<'_, BTreeSet<ChunkAddress>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Store {
    /// [`Store::verify`] after a reader's report. While [`REPORTED_CHECKS_MAX`] others are checked it returns at once, and the check follows in
    /// the background.
    pub async fn verify_reported(self: &Arc<Store>, address: ChunkAddress) {
        if let Ok(_permit) = self.reports.checks.try_acquire() {
            return self.check_reported(address).await;
        }
        let mut waiting = self.reports.waiting();
        if waiting.len() >= REPORTS_WAITING_MAX || !waiting.insert(address) {
            return;
        }
        // A report that waits must not keep the disks open.
        let (store, checks) = (Arc::downgrade(self), Arc::clone(&self.reports.checks));
        tokio::spawn(async move {
            let _permit = checks.acquire().await;
            let Some(store) = store.upgrade() else { return };
            store.reports.waiting().remove(&address);
            store.check_reported(address).await;
        });
    }

    async fn check_reported(&self, address: ChunkAddress) {
        match self.verify(address).await {
            Ok(good) => tracing::info!(%address, good, "a replica was checked because a read of it failed"),
            Err(error) => tracing::warn!(%address, %error, "a replica cannot be checked"),
        }
    }

    /// For tests: no reader's report is checked while the returned permit is held.
    #[cfg(test)]
    pub(crate) fn without_checks(&self) -> tokio::sync::SemaphorePermit<'_> {
        self.reports.checks.try_acquire_many(REPORTED_CHECKS_MAX as u32).expect("no check is under way")
    }
}
