//! Fetches the names that the masters hold changes back for, whichever interface those came through.

use super::{OldBucket, OldStoreError, OldStores, lock};
use crate::limits::OLD_STORE_ORDERS_MAX;
use cairn_common::name::FilePath;
use cairn_common::wire::switch::{Fetch, FetchProgress};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::task::JoinSet;

/// Between two requests for work in a cluster without old stores, or after an error.
const IDLE: Duration = Duration::from_secs(2);
/// The same without room for more.
const PAUSE: Duration = Duration::from_millis(100);

impl OldStores {
    /// Takes orders from the leader until it is dropped, which is safe at any time: another gateway gets them.
    pub(crate) async fn serve_masters(self: &Arc<Self>) -> ! {
        let (running, mut tasks) = (Arc::new(Mutex::new(BTreeSet::<Fetch>::new())), JoinSet::new());
        loop {
            while tasks.try_join_next().is_some() {}
            let mentioned: Vec<Fetch> = lock(&running).iter().cloned().collect();
            let room = OLD_STORE_ORDERS_MAX.saturating_sub(mentioned.len()) as u32;
            let progress = FetchProgress { running: mentioned, ended: Vec::new(), room };
            let orders = match self.context.own_client().fetches(progress).await {
                Ok(orders) if orders.any && room > 0 => Ok(orders.fetches),
                Ok(orders) if orders.any => Err(PAUSE),
                _ => Err(IDLE),
            };
            match orders {
                Ok(fetches) => {
                    for fetch in fetches.into_iter().filter(|fetch| lock(&running).insert(fetch.clone())) {
                        tasks.spawn(Arc::clone(self).carry_out(fetch, Arc::clone(&running)));
                    }
                }
                Err(pause) => self.context.clock.sleep(pause).await,
            }
        }
    }

    async fn carry_out(self: Arc<Self>, fetch: Fetch, running: Arc<Mutex<BTreeSet<Fetch>>>) {
        let failure = self.fetch_ordered(&fetch.path).await.err().map(|problem| problem.to_string());
        let progress = FetchProgress { ended: vec![(fetch.clone(), failure)], ..FetchProgress::default() };
        if let Err(error) = self.context.own_client().fetches(progress).await {
            tracing::debug!(%error, "the end of a fetch was not reported; it is ordered again");
        }
        lock(&running).remove(&fetch);
    }

    async fn fetch_ordered(self: &Arc<Self>, path: &FilePath) -> Result<(), OldStoreError> {
        let old = match self.of(&path.bucket).await? {
            Some(old) => Some(old),
            // The masters may know of a switch before this gateway does.
            None => self
                .context
                .own_client()
                .old_store(&path.bucket)
                .await?
                .0
                .map(OldBucket::new)
                .transpose()?
                .map(Arc::new),
        };
        match old {
            Some(old) => self.fetch_all(&old, path).await,
            None => Ok(()),
        }
    }
}
