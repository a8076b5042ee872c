//! Buckets that fall back to an old store until everything is copied from it.

use crate::client::Client;
use crate::error::Error;
use cairn_common::import::ImportJob;
use cairn_common::name::{BucketName, Key};
use cairn_common::old_store::OldStore;
use cairn_common::wire::Extensible;
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{MasterError, call};
use cairn_common::wire::switch::{FetchOrders, FetchProgress, GetSwitch, NameState};

impl Client {
    /// Has a bucket fall back to another S3 store, or stop with `None`: gateways fetch from there what no application has changed here. They do
    /// so a second later. For administrators of the cluster with all rights in the bucket, on whose behalf objects are stored then.
    pub async fn set_old_store(&self, bucket: &BucketName, store: Option<OldStore>) -> Result<(), Error> {
        let (bucket, store) = (bucket.clone(), store.map(Box::new));
        self.call(call::SetOldStore { bucket, store }).await?;
        Ok(())
    }

    /// The old store that a bucket falls back to, if any; and whether any bucket of the cluster has one. Only gateways get the secret.
    pub async fn old_store(&self, bucket: &BucketName) -> Result<(Option<OldStore>, bool), Error> {
        or_none(self.call(call::OldStore { bucket: bucket.clone() }).await)
    }

    /// The gateways' last or running import into a bucket. Requires admin rights on the bucket.
    pub async fn import_job(&self, bucket: &BucketName) -> Result<Option<ImportJob>, Error> {
        or_none(self.call(call::ImportJob { bucket: bucket.clone() }).await)
    }

    /// Gateways only: the first few imports that are theirs to make.
    pub async fn running_import_jobs(&self) -> Result<Vec<ImportJob>, Error> {
        or_none(self.call(call::RunningImportJobs).await)
    }

    /// Gateways only: stores an import's progress, durably. `false`: it was changed since it was read, and nothing is stored.
    pub async fn update_import_job(&self, job: ImportJob) -> Result<bool, Error> {
        match self.write(Command::UpdateImportJob(Box::new(job))).await {
            Ok(_) => Ok(true),
            Err(MasterError::Refused(Refusal::Invalid(_))) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Gateways only: of each name, whether an application has changed it since the bucket got its old store; with `true` the name is a prefix, of which
    /// any key counts. `None`: the bucket has none.
    pub async fn changed_names(
        &self,
        bucket: &BucketName,
        names: Vec<(String, bool)>,
    ) -> Result<Option<Vec<bool>>, Error> {
        Ok(self.call(call::ChangedNames { bucket: bucket.clone(), names }).await?)
    }

    /// Whether a bucket falls back to an old store. Then this client sees only what is here already. Masters of 0.2.0 tell only keys with admin
    /// rights on the bucket; others get `false`.
    pub async fn is_switched(&self, bucket: &BucketName) -> Result<bool, Error> {
        match self.call(call::Switch(Extensible(GetSwitch { bucket: bucket.clone(), keys: Vec::new() }))).await {
            Err(error) if error.is_unknown_request() => match self.old_store(bucket).await {
                Err(Error::Master(MasterError::Denied)) => Ok(false),
                found => Ok(found?.0.is_some_and(|store| store.is_switched())),
            },
            names => Ok(names?.is_some()),
        }
    }

    /// Gateways only: which store counts for each key. `None`: the bucket is not switched.
    pub async fn name_states(&self, bucket: &BucketName, keys: Vec<Key>) -> Result<Option<Vec<NameState>>, Error> {
        let names = keys.iter().map(|key| (key.to_string(), false)).collect();
        match self.call(call::Switch(Extensible(GetSwitch { bucket: bucket.clone(), keys }))).await {
            Err(error) if error.is_unknown_request() => {
                let state =
                    |changed| if changed { NameState::Changed { fetched_until_ms: None } } else { NameState::Open };
                Ok(self.changed_names(bucket, names).await?.map(|changed| changed.into_iter().map(state).collect()))
            }
            states => Ok(states?),
        }
    }

    /// Gateways only: tells the leader how fetches go, and takes more. Waits up to a second if there is room and nothing to fetch.
    pub async fn fetches(&self, progress: FetchProgress) -> Result<FetchOrders, Error> {
        or_none(self.call(call::Fetches(Extensible(progress))).await)
    }
}

/// Masters that cannot decode a request about old stores have nothing of what it asks for.
fn or_none<T: Default>(reply: Result<T, MasterError>) -> Result<T, Error> {
    match reply {
        Err(MasterError::BadRequest(_)) => Ok(T::default()),
        reply => Ok(reply?),
    }
}
