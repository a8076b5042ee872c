//! Buckets that fall back to an old store: until their import is finished, what no application has changed here is as the old store has it.
//!
//! The masters know which names were changed ([`cairn_client::Client::changed_names`]). For others, both stores are queried ([`OldStores::find`]). What is only there, or
//! newer there, is fetched and stored ([`fetch`]) on behalf of the key that switched the bucket, and then served like any other object; a large
//! object is served from there meanwhile. Listings merge both sides ([`list`]). The old store is only ever read,
//! and only for callers with [`rights`]. Before a name is first changed, the masters have it fetched ([`orders`]).

mod fetch;
mod list;
mod orders;
mod remaining;
mod remote;
mod rights;

pub(crate) use list::{UNKNOWN_ROOT, list};
pub(crate) use remaining::Remaining;
pub(crate) use remote::{OldBucket, OldObject};

use crate::bucket_cache::BucketCache;
use crate::context::GatewayContext;
use crate::import::{NotStored, OwnS3};
use crate::limits::{LOGGED_REMEMBERED_MAX, OLD_STORE_FETCHES_MAX, REMEMBERED_MS};
use cairn_client::Error;
use cairn_common::error::ErrorKind;
use cairn_common::file::{Attributes, Condition, FileInfo};
use cairn_common::import::ImportOptions;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::system_attributes::SystemAttributes;
use cairn_common::wire::command::Origin;
use cairn_common::wire::master::{MasterError, Subject};
use cairn_import::{Importer, StoredVersion};
use fetch::Running;
use http::HeaderMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Semaphore;

/// Why what the old store has cannot be had.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum OldStoreError {
    /// It does not answer, or not as it should. Where it is, and what is wrong, is for operators alone.
    #[error("the old store of this bucket cannot be read now; the log of the gateway says why")]
    Away,
    /// It takes longer than a request can wait.
    #[error("{0} is being fetched from the old store; try again")]
    Fetching(FilePath),
    /// What was fetched cannot be stored.
    #[error(transparent)]
    Storing(#[from] NotStored),
    /// The masters refuse something, or do not answer.
    #[error(transparent)]
    Client(#[from] Error),
}

/// The attributes that a PUT with these headers would store. The S3 API, a layer above, knows them.
pub(crate) type AttributeReader = fn(&HeaderMap) -> (Attributes, SystemAttributes);

/// What is known of old stores.
pub(crate) struct OldStores {
    context: Arc<GatewayContext>,
    own_s3: OwnS3,
    attributes_of: AttributeReader,
    /// Until when no bucket of the cluster has one, as far as is known.
    none_until: Mutex<Duration>,
    known: BucketCache<Option<Arc<OldBucket>>>,
    /// Objects that are being fetched.
    running: Running,
    /// One place for each that is being stored.
    places: Semaphore,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl OldStores {
    pub(crate) fn new(context: Arc<GatewayContext>, own_s3: OwnS3, attributes_of: AttributeReader) -> OldStores {
        OldStores {
            context,
            own_s3,
            attributes_of,
            none_until: Mutex::default(),
            known: BucketCache::with_capacity(LOGGED_REMEMBERED_MAX),
            running: Running::default(),
            places: Semaphore::new(OLD_STORE_FETCHES_MAX),
        }
    }

    /// The old store of a bucket, as it was less than [`REMEMBERED_MS`] ago. A cluster without any is asked once in that time.
    pub(crate) async fn of(&self, bucket: &BucketName) -> Result<Option<Arc<OldBucket>>, OldStoreError> {
        let now = self.context.clock.monotonic();
        if now < *lock(&self.none_until) {
            return Ok(None);
        }
        if let Some(known) = self.known.fresh(bucket, now) {
            return Ok(known);
        }
        let fetch = self.known.begin_fetch(now);
        let (store, any) = Box::pin(self.context.own_client().old_store(bucket)).await?;
        if !any {
            *lock(&self.none_until) = now + Duration::from_millis(REMEMBERED_MS);
            return Ok(None);
        }
        let found = match (store.filter(|store| store.is_switched()), self.known.last(bucket).flatten()) {
            (None, _) => None,
            // Its connections are still good.
            (Some(store), Some(before)) if before.store == store => Some(before),
            (Some(store), _) => Some(Arc::new(OldBucket::new(store)?)),
        };
        self.known.remember(bucket, found.clone(), fetch);
        Ok(found)
    }

    /// The old store that may have a name.
    async fn of_path(&self, path: &FilePath) -> Result<Option<Arc<OldBucket>>, OldStoreError> {
        Ok(self.of(&path.bucket).await?.filter(|old| path.key.as_str().starts_with(&old.store.prefix)))
    }

    /// What imports from an old store into its bucket here.
    async fn importer(&self, old: &OldBucket, bucket: &BucketName) -> Result<Importer, OldStoreError> {
        let target = self.own_s3.bucket(bucket, &old.store).await?;
        // To remove a version by its id would count as a change of an application.
        let options = ImportOptions { deletes: false, details: false, ..old.store.options };
        Ok(Importer::new(Arc::clone(&old.bucket), target, &old.store.prefix, options).sharing(&old.learnt))
    }

    /// What the old store has under a name, if that counts: no application has changed the name here, and what is here is missing or older.
    async fn find(&self, old: Arc<OldBucket>, path: &FilePath) -> Result<Option<OldObject>, OldStoreError> {
        let context = &self.context;
        let name = (path.key.as_str().to_owned(), false);
        let changed = context.own_client().changed_names(&path.bucket, vec![name]).await?;
        if changed.is_none_or(|changed| changed.contains(&true)) {
            return Ok(None);
        }
        let writer = context.acting_for(Subject::Key(old.store.writer.clone()));
        let (here, there) = tokio::join!(
            writer.stat(path, Condition::default()),
            old.head(path, self.attributes_of, context.clock.wall_ms())
        );
        let here = match here {
            Ok(found) => Some(found.into_info()),
            Err(problem) if problem.kind() == ErrorKind::NotFound => None,
            Err(problem) => return Err(of_writer(&old, problem)),
        };
        match (here, there?) {
            (Some(here), None) if old.store.options.deletes && here.stamp.is_imported() => {
                // With this time it is refused if anything has taken its place.
                let writer =
                    writer.importing(Origin { modified_ms: here.stamp.ms() + 1, etag: None, is_fetched: true });
                let removed = writer.delete(&path.bucket, vec![(path.key.clone(), Condition::default())]).await;
                match removed {
                    // An application was faster.
                    Ok(_) | Err(Error::Master(MasterError::Refused(_))) => Ok(None),
                    Err(problem) => Err(of_writer(&old, problem)),
                }
            }
            (_, None) => Ok(None),
            (Some(here), Some(there)) if !is_newer(version(&there.info), &version(&here), context.clock.wall_ms()) => {
                Ok(None)
            }
            (_, there) => Ok(there),
        }
    }
}

/// Why something cannot be done on behalf of the key that switched the bucket.
fn of_writer(old: &OldBucket, problem: Error) -> OldStoreError {
    match problem {
        Error::Master(MasterError::Denied) => {
            let writer = &old.store.writer;
            let reason = format!("the access key {writer}, which switched the bucket, may no longer do that");
            NotStored(format!("{reason}: switch it again with another one")).into()
        }
        problem => problem.into(),
    }
}

fn version(file: &FileInfo) -> StoredVersion {
    StoredVersion::current(file.length, &file.tags, file.stamp)
}

/// Whether an object of the old store takes the place of what is here, as in a pass. Its time counts in seconds: a listing and a HEAD must agree.
fn is_newer(mut there: StoredVersion, here: &StoredVersion, now_ms: u64) -> bool {
    there.modified_ms -= there.modified_ms % 1000;
    !(there.is_like(here) && there.is_as_old_as(here, now_ms)) && there.replaces(here)
}
