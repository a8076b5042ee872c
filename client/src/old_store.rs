//! Buckets that fall back to an old store until everything is copied from it.

use crate::client::{Client, wrong_reply};
use crate::error::Error;
use cairn_common::import::ImportJob;
use cairn_common::name::BucketName;
use cairn_common::old_store::OldStore;
use cairn_common::wire::command::{Command, Refusal};
use cairn_common::wire::master::{MasterError, MasterReply, MasterRequest};

impl Client {
    /// Has a bucket fall back to another S3 store, or stop with `None`: gateways fetch from there what no application has changed here. They do
    /// so a second later. For administrators of the cluster with all rights in the bucket, on whose behalf objects are stored then.
    pub async fn set_old_store(&self, bucket: &BucketName, store: Option<OldStore>) -> Result<(), Error> {
        let (bucket, store) = (bucket.clone(), store.map(Box::new));
        match self.ask(MasterRequest::SetOldStore { bucket, store }).await? {
            MasterReply::Done(_) => Ok(()),
            _ => Err(wrong_reply().into()),
        }
    }

    /// The old store that a bucket falls back to, if any; and whether any bucket of the cluster has one. Only gateways get the secret.
    pub async fn old_store(&self, bucket: &BucketName) -> Result<(Option<OldStore>, bool), Error> {
        match self.ask(MasterRequest::OldStore { bucket: bucket.clone() }).await {
            Ok(MasterReply::OldStore { store, any }) => Ok((store.map(|store| *store), any)),
            // Masters of an earlier release cannot decode the request, and have none.
            Err(MasterError::BadRequest(_)) => Ok((None, false)),
            Err(error) => Err(error.into()),
            Ok(_) => Err(wrong_reply().into()),
        }
    }

    /// The gateways' last or running import into a bucket. Requires admin rights on the bucket.
    pub async fn import_job(&self, bucket: &BucketName) -> Result<Option<ImportJob>, Error> {
        Ok(self.import_jobs(MasterRequest::ImportJob { bucket: bucket.clone() }).await?.pop())
    }

    /// Gateways only: the first few imports that are theirs to make.
    pub async fn running_import_jobs(&self) -> Result<Vec<ImportJob>, Error> {
        self.import_jobs(MasterRequest::RunningImportJobs).await
    }

    async fn import_jobs(&self, request: MasterRequest) -> Result<Vec<ImportJob>, Error> {
        match self.ask(request).await {
            Ok(MasterReply::ImportJobs(jobs)) => Ok(jobs),
            // Masters of an earlier release cannot decode the request, and have none.
            Err(MasterError::BadRequest(_)) => Ok(Vec::new()),
            Err(error) => Err(error.into()),
            Ok(_) => Err(wrong_reply().into()),
        }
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
        match self.ask(MasterRequest::ChangedNames { bucket: bucket.clone(), names }).await? {
            MasterReply::ChangedNames(changed) => Ok(changed),
            _ => Err(wrong_reply().into()),
        }
    }
}
