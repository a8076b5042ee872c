//! Buckets.

use crate::client::{Client, wrong_reply};
use crate::error::Error;
use cairn_common::bucket::BucketChange;
use cairn_common::cors::CorsRule;
use cairn_common::ids::{BucketId, TenantId};
use cairn_common::lifecycle::LifecycleRule;
use cairn_common::logging::{BucketLogging, LoggedBucket};
use cairn_common::name::BucketName;
use cairn_common::policy::Action;
use cairn_common::website::Website;
use cairn_common::wire::command::{AclChange, Command, CommandOutput};
use cairn_common::wire::master::{
    BucketAccess, BucketInfo, BucketsPage, GatewayEncryption, MasterReply, MasterRequest, Right,
};

impl Client {
    /// Creates a bucket. `replicas`: its replica count; `None`: follows the cluster's default. The bucket belongs to the
    /// caller's tenant.
    pub async fn create_bucket(&self, name: &BucketName, replicas: Option<u8>) -> Result<BucketId, Error> {
        self.make_bucket(name, replicas, false).await
    }

    /// Makes a bucket with Object Lock: it keeps every version from the start, and they can be locked.
    pub async fn create_bucket_with_object_lock(&self, name: &BucketName) -> Result<BucketId, Error> {
        self.make_bucket(name, None, true).await
    }

    async fn make_bucket(&self, name: &BucketName, replicas: Option<u8>, lock: bool) -> Result<BucketId, Error> {
        // The masters fill in the caller's tenant.
        let command = Command::CreateBucket { name: name.clone(), tenant: TenantId::FIRST, replicas, lock };
        match self.write(command).await? {
            CommandOutput::Bucket { bucket } => Ok(bucket),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Removes an empty bucket.
    pub async fn delete_bucket(&self, name: &BucketName) -> Result<(), Error> {
        self.write(Command::DeleteBucket { name: name.clone() }).await?;
        Ok(())
    }

    /// Configures a bucket; what `change` does not name stays as it was. In force for every write that begins afterwards.
    pub async fn set_bucket(&self, name: &BucketName, change: BucketChange) -> Result<(), Error> {
        self.write(Command::SetBucket { name: name.clone(), change }).await?;
        Ok(())
    }

    /// A bucket with its exact counts.
    pub async fn bucket(&self, name: &BucketName) -> Result<BucketInfo, Error> {
        match self.ask(MasterRequest::Bucket { name: name.clone() }).await? {
            MasterReply::Bucket(info) => Ok(info),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Gateways only: what to encrypt with, and whether everything that is stored in a bucket must be encrypted.
    pub async fn gateway_encryption(&self, bucket: Option<&BucketName>) -> Result<GatewayEncryption, Error> {
        match self.ask(MasterRequest::Encryption { bucket: bucket.cloned() }).await? {
            MasterReply::Encryption(encrypting) => Ok(*encrypting),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Gateways only: the CORS rules of a bucket; none if it does not exist.
    pub async fn cors(&self, name: &BucketName) -> Result<Vec<CorsRule>, Error> {
        match self.ask(MasterRequest::Cors { bucket: name.clone() }).await? {
            MasterReply::Cors(rules) => Ok(rules),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Gateways only: the website configuration of a bucket; `None` if it does not exist.
    pub async fn website(&self, name: &BucketName) -> Result<Option<Website>, Error> {
        match self.ask(MasterRequest::Website { bucket: name.clone() }).await? {
            MasterReply::Website(website) => Ok(website),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Who owns a bucket and its objects, and whom ACLs expose it to; `None` if it does not exist.
    pub async fn bucket_access(&self, name: &BucketName) -> Result<Option<BucketAccess>, Error> {
        match self.ask(MasterRequest::BucketAccess { bucket: name.clone() }).await? {
            MasterReply::BucketAccess(access) => Ok(access.map(|access| *access)),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Where a bucket's access logs go, if it exists and has logging; and, for gateways, whether any bucket has logging. Masters
    /// of earlier releases answer only gateways.
    pub async fn logging(&self, name: &BucketName) -> Result<(Option<LoggedBucket>, bool), Error> {
        match self.ask(MasterRequest::Logging { bucket: name.clone() }).await? {
            MasterReply::Logging { logged, any } => Ok((logged.map(|logged| *logged), any)),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Changes access control lists of a bucket or of a file in it, or whether they count. In force for every request that begins afterwards.
    pub async fn set_acl(&self, name: &BucketName, change: AclChange) -> Result<(), Error> {
        self.write(Command::SetAcl { bucket: name.clone(), change }).await?;
        Ok(())
    }

    /// Has gateways write a bucket's access logs to another bucket of the same tenant, or stop. In force within a second. What the policy of that
    /// bucket does not let [`SERVICE`](cairn_common::logging::SERVICE) store is lost.
    pub async fn set_logging(&self, name: &BucketName, logging: Option<BucketLogging>) -> Result<(), Error> {
        self.write(Command::SetLogging { bucket: name.clone(), logging }).await?;
        Ok(())
    }

    /// Gateways only: the lifecycle rules of a bucket; none if it does not exist.
    pub async fn lifecycle(&self, name: &BucketName) -> Result<Vec<LifecycleRule>, Error> {
        match self.ask(MasterRequest::Lifecycle { bucket: name.clone() }).await? {
            MasterReply::Lifecycle(rules) => Ok(rules),
            _ => Err(wrong_reply().into()),
        }
    }

    /// The policy of a bucket, as it was given, if it has one.
    pub async fn policy(&self, name: &BucketName) -> Result<Option<String>, Error> {
        match self.ask(MasterRequest::Policy { bucket: name.clone() }).await? {
            MasterReply::Policy(policy) => Ok(policy),
            _ => Err(wrong_reply().into()),
        }
    }

    /// Sets or removes a bucket's policy. In force for every request that begins afterwards.
    pub async fn set_policy(&self, name: &BucketName, policy: Option<String>) -> Result<(), Error> {
        self.write(Command::SetPolicy { bucket: name.clone(), policy }).await?;
        Ok(())
    }

    /// Whether something may be done with a file, below a prefix, or with the bucket itself, as far as can be said before it is tried;
    /// an error of kind `Denied` if not. Returns the bucket's owner, if it exists.
    pub async fn check_access(
        &self,
        name: &BucketName,
        key: Option<&str>,
        right: Right,
        action: Action,
    ) -> Result<Option<TenantId>, Error> {
        let (bucket, key) = (name.clone(), key.map(str::to_owned));
        match self.ask(MasterRequest::CheckAccess { bucket, key, right, action }).await? {
            MasterReply::Allowed(owner) => Ok(owner),
            _ => Err(wrong_reply().into()),
        }
    }

    /// The buckets that the key may see, by name, as many as there are.
    pub async fn buckets(&self) -> Result<Vec<BucketInfo>, Error> {
        let mut page = self.buckets_after(None).await?;
        let mut buckets = page.buckets;
        while let Some(next) = page.next.take() {
            page = self.buckets_after(Some(next)).await?;
            buckets.append(&mut page.buckets);
        }
        Ok(buckets)
    }

    /// A page of the buckets that the key may see, by name: those after `after`.
    pub async fn buckets_after(&self, after: Option<BucketName>) -> Result<BucketsPage, Error> {
        match self.ask(MasterRequest::Buckets { after }).await? {
            MasterReply::Buckets(page) => Ok(page),
            _ => Err(wrong_reply().into()),
        }
    }
}
