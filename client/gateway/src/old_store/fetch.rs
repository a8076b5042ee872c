//! Fetches objects from an old store into the bucket here: each once, however many requests want it meanwhile.
//!
//! They are stored as a pass stores them, by S3 requests of this gateway to itself. The masters refuse what an application has changed since.

use super::{OldObject, OldStoreError, OldStores, lock, version};
use crate::import::{Importer, NotStored, StoredVersion};
use crate::limits::{OLD_STORE_WAIT_MS, OLD_STORE_WAITING_MAX};
use cairn_common::import::ImportOptions;
use cairn_common::name::FilePath;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;

type Outcome = Option<Result<(), OldStoreError>>;
/// What is fetched now, and what waits for it.
pub(super) type Running = Mutex<BTreeMap<FilePath, watch::Receiver<Outcome>>>;

impl OldStores {
    /// Has an object fetched and stored, and waits for it for as long as a request can.
    pub(crate) async fn fetch(self: &Arc<Self>, object: OldObject) -> Result<(), OldStoreError> {
        let path = object.path.clone();
        let Some(mut fetched) = self.begin_fetch(object) else { return Err(OldStoreError::Fetching(path)) };
        tokio::select! {
            biased;
            fetched = fetched.wait_for(Option::is_some) => match fetched.as_deref() {
                Ok(Some(outcome)) => outcome.clone(),
                _ => Err(OldStoreError::Fetching(path)),
            },
            () = self.context.clock.sleep(Duration::from_millis(OLD_STORE_WAIT_MS)) => Err(OldStoreError::Fetching(path)),
        }
    }

    /// Has an object fetched and stored, whether or not a request waits for it. `None`: too many fetches.
    pub(crate) fn begin_fetch(self: &Arc<Self>, object: OldObject) -> Option<watch::Receiver<Outcome>> {
        let mut all = lock(&self.running);
        if let Some(fetched) = all.get(&object.path) {
            return Some(fetched.clone());
        }
        if all.len() >= OLD_STORE_WAITING_MAX {
            return None;
        }
        let (tell, fetched) = watch::channel(None);
        all.insert(object.path.clone(), fetched.clone());
        let stores = Arc::clone(self);
        tokio::spawn(async move {
            // It is never closed.
            let _place = stores.places.acquire().await;
            let outcome = stores.store(&object).await;
            if let Err(problem) = &outcome {
                tracing::warn!(path = %object.path, %problem, "an object was not taken over from its old store");
            }
            lock(&stores.running).remove(&object.path);
            let _ = tell.send(Some(outcome));
        });
        Some(fetched)
    }

    async fn store(&self, object: &OldObject) -> Result<(), OldStoreError> {
        let OldObject { old, path, info, etag } = object;
        let target = self.own_s3.bucket(&path.bucket, &old.store).await?;
        // To remove a version by its id would count as a change of an application.
        let options = ImportOptions { deletes: false, details: false, ..old.store.options };
        let importer = Importer::new(Arc::clone(&old.bucket), target, "", options).sharing(&old.learnt);
        let fetched = importer.fetch(path.key.as_str(), StoredVersion { etag: etag.clone(), ..version(info) }).await;
        fetched.map_err(|failure| match failure.is_own() || failure.is_wrong() {
            true => NotStored(failure.to_string()).into(),
            false => old.away(&failure),
        })
    }
}
