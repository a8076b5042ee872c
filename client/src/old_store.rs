//! Buckets that fall back to an old store until everything is copied from it.

use crate::client::Client;
use crate::error::Error;
use cairn_common::import::ImportJob;
use cairn_common::name::BucketName;
use cairn_common::old_store::OldStore;
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{MasterError, call};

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
}

/// Masters of 0.1.0 cannot decode requests about old stores, and have none.
fn or_none<T: Default>(reply: Result<T, MasterError>) -> Result<T, Error> {
    match reply {
        Err(MasterError::BadRequest(_)) => Ok(T::default()),
        reply => Ok(reply?),
    }
}
