//! Fetches objects from an old store into the bucket here: each once, however many requests want it meanwhile.
//!
//! They are stored as a pass stores them, by S3 requests of this gateway to itself. The masters refuse what an application has changed since.

use super::{OldBucket, OldObject, OldStoreError, OldStores, lock, version};
use crate::limits::{OLD_STORE_WAIT_MS, OLD_STORE_WAITING_MAX};
use cairn_common::name::FilePath;
use cairn_import::StoredVersion;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;

type Outcome = Option<Result<(), OldStoreError>>;
/// What is fetched now, and what waits for it.
pub(super) type Running = Mutex<BTreeMap<FilePath, watch::Receiver<Outcome>>>;

impl OldStores {
    /// Has an object fetched and stored, and waits for it for as long as a request can.
    pub(crate) async fn fetch(self: &Arc<Self>, object: &OldObject) -> Result<(), OldStoreError> {
        self.within_a_request(&object.path, ended(self.begin_fetch(object), &object.path)).await
    }

    /// Has an object fetched and stored, whether or not a request waits for it. `None`: too many fetches.
    pub(crate) fn begin_fetch(self: &Arc<Self>, object: &OldObject) -> Option<watch::Receiver<Outcome>> {
        let current = StoredVersion { etag: object.etag.clone(), ..version(&object.info) };
        self.begin(&object.old, &object.path, Some(current))
    }

    /// Fetches all that an old store has of a name, also below a delete marker, however long that takes. What was begun goes on if this is dropped.
    pub(super) async fn fetch_all(
        self: &Arc<Self>,
        old: &Arc<OldBucket>,
        path: &FilePath,
    ) -> Result<(), OldStoreError> {
        if let Some(object) = self.find(Arc::clone(old), path).await? {
            ended(self.begin_fetch(&object), path).await?;
        }
        if old.store.options.versions {
            let lacks_versions = self.importer(old, &path.bucket).await?.lacks_versions(path.key.as_str()).await;
            if lacks_versions.map_err(|failure| old.problem(&failure))? {
                ended(self.begin(old, path, None), path).await?;
            }
        }
        Ok(())
    }

    /// Waits for a fetch for as long as a request can.
    pub(super) async fn within_a_request(
        &self,
        path: &FilePath,
        fetch: impl Future<Output = Result<(), OldStoreError>>,
    ) -> Result<(), OldStoreError> {
        tokio::select! {
            biased;
            fetched = fetch => fetched,
            () = self.context.clock.sleep(Duration::from_millis(OLD_STORE_WAIT_MS)) => Err(OldStoreError::Fetching(path.clone())),
        }
    }

    fn begin(
        self: &Arc<Self>,
        old: &Arc<OldBucket>,
        path: &FilePath,
        current: Option<StoredVersion>,
    ) -> Option<watch::Receiver<Outcome>> {
        let mut all = lock(&self.running);
        if let Some(fetched) = all.get(path) {
            return Some(fetched.clone());
        }
        if all.len() >= OLD_STORE_WAITING_MAX {
            return None;
        }
        let (tell, fetched) = watch::channel(None);
        all.insert(path.clone(), fetched.clone());
        let (stores, old, path) = (Arc::clone(self), Arc::clone(old), path.clone());
        tokio::spawn(async move {
            // It is never closed.
            let _place = stores.places.acquire().await;
            let outcome = stores.store(&old, &path, current).await;
            if let Err(problem) = &outcome {
                tracing::warn!(%path, %problem, "an object was not taken over from its old store");
            }
            lock(&stores.running).remove(&path);
            let _ = tell.send(Some(outcome));
        });
        Some(fetched)
    }

    async fn store(
        &self,
        old: &OldBucket,
        path: &FilePath,
        current: Option<StoredVersion>,
    ) -> Result<(), OldStoreError> {
        let fetched = self.importer(old, &path.bucket).await?.fetch(path.key.as_str(), current).await;
        for what in fetched.map_err(|failure| old.problem(&failure))?.left_out {
            tracing::warn!(%path, what, "something was not imported");
        }
        Ok(())
    }
}

/// The outcome of a fetch that was begun.
async fn ended(fetch: Option<watch::Receiver<Outcome>>, path: &FilePath) -> Result<(), OldStoreError> {
    let outcome = match fetch {
        Some(mut fetch) => fetch.wait_for(Option::is_some).await.ok().and_then(|outcome| outcome.clone()),
        None => None,
    };
    outcome.unwrap_or_else(|| Err(OldStoreError::Fetching(path.clone())))
}
