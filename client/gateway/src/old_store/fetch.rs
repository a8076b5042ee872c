//! Fetches objects from an old store into the bucket here: each once, however many requests want it meanwhile.
//!
//! They are stored as a pass stores them, by S3 requests of this gateway to itself. The masters refuse what an application has changed since.

use super::{OldObject, OldStoreError, OldStores, lock, version};
use crate::context::GatewayContext;
use crate::import::{Importer, S3Bucket, StoredVersion};
use crate::limits::{OLD_STORE_WAIT_MS, OLD_STORE_WAITING_MAX};
use crate::s3;
use crate::s3_client::{S3Client, Signer};
use axum::Extension;
use cairn_common::import::ImportOptions;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::old_store::OldStore;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;

/// Marks requests of a gateway to itself that store what was fetched. Nothing that comes over a connection has it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fetched;

type Outcome = Option<Result<(), OldStoreError>>;
/// What is fetched now, and what waits for it.
pub(super) type Running = Mutex<BTreeMap<FilePath, watch::Receiver<Outcome>>>;

/// Has an object fetched and stored, and waits for it for as long as a request can.
pub(crate) async fn fetch(context: &Arc<GatewayContext>, object: OldObject) -> Result<(), OldStoreError> {
    let path = object.path.clone();
    let Some(mut fetched) = begin(context, object) else { return Err(OldStoreError::Fetching(path)) };
    tokio::select! {
        biased;
        fetched = fetched.wait_for(Option::is_some) => match fetched.as_deref() {
            Ok(Some(outcome)) => outcome.clone(),
            _ => Err(OldStoreError::Fetching(path)),
        },
        () = context.clock.sleep(Duration::from_millis(OLD_STORE_WAIT_MS)) => Err(OldStoreError::Fetching(path)),
    }
}

/// Has an object fetched and stored, whether or not a request waits for it. `None`: too many fetches.
pub(crate) fn begin(context: &Arc<GatewayContext>, object: OldObject) -> Option<watch::Receiver<Outcome>> {
    let OldStores { running, places, .. } = &context.old_stores;
    let mut all = lock(running);
    if let Some(fetched) = all.get(&object.path) {
        return Some(fetched.clone());
    }
    if all.len() >= OLD_STORE_WAITING_MAX {
        return None;
    }
    let (tell, fetched) = watch::channel(None);
    all.insert(object.path.clone(), fetched.clone());
    let (context, places) = (Arc::clone(context), Arc::clone(places));
    tokio::spawn(async move {
        // It is never closed.
        let _place = places.acquire_owned().await;
        let outcome = store(&context, &object).await;
        if let Err(problem) = &outcome {
            tracing::warn!(path = %object.path, %problem, "an object was not taken over from its old store");
        }
        lock(&context.old_stores.running).remove(&object.path);
        let _ = tell.send(Some(outcome));
    });
    Some(fetched)
}

async fn store(context: &Arc<GatewayContext>, object: &OldObject) -> Result<(), OldStoreError> {
    let OldObject { old, path, info, etag } = object;
    let target = own_bucket(context, &path.bucket, &old.store).await?;
    // To remove a version by its id would count as a change of an application.
    let options = ImportOptions { deletes: false, details: false, ..old.store.options };
    let importer = Importer::new(Arc::clone(&old.bucket), target, "", options).sharing(&old.learnt);
    let fetched = importer.fetch(path.key.as_str(), StoredVersion { etag: etag.clone(), ..version(info) }).await;
    fetched.map_err(|failure| match failure.is_own() || failure.is_wrong() {
        true => OldStoreError::Storing(failure.to_string()),
        false => old.away(&failure),
    })
}

/// A bucket behind the S3 API of this gateway, accessed on behalf of the key that named its old store.
pub(crate) async fn own_bucket(
    context: &Arc<GatewayContext>,
    name: &BucketName,
    store: &OldStore,
) -> Result<Arc<S3Bucket>, OldStoreError> {
    let writer = &store.writer;
    let key = context.credentials.find(writer).await;
    let key = key.map_err(|problem| OldStoreError::Storing(format!("the access key {writer}: {problem}")))?;
    let region = context.options.region().to_owned();
    let signer = Signer { access: writer.clone(), secret: key.secret.clone(), region, token: None };
    let router = s3::router(Arc::clone(context));
    let router = if store.is_switched() { router.layer(Extension(Fetched)) } else { router };
    let client = Arc::new(S3Client::own(router, signer));
    Ok(Arc::new(S3Bucket { client, name: name.to_string(), address: format!("cairn://{name}") }))
}
