//! Buckets.

use crate::client::Client;
use crate::error::Error;
use cairn_common::bucket::BucketChange;
use cairn_common::cors::CorsRule;
use cairn_common::ids::{BucketId, TenantId};
use cairn_common::lifecycle::LifecycleRule;
use cairn_common::logging::{BucketLogging, LoggedBucket};
use cairn_common::name::BucketName;
use cairn_common::policy::Action;
use cairn_common::website::Website;
use cairn_common::wire::command::{AclChange, Command};
use cairn_common::wire::master::{BucketAccess, BucketInfo, BucketsPage, GatewayEncryption, Right, call};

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
        Ok(self.write(command).await?.try_into()?)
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
        Ok(self.call(call::Bucket { name: name.clone() }).await?)
    }

    /// Gateways only: what to encrypt with, and whether everything that is stored in a bucket must be encrypted.
    pub async fn gateway_encryption(&self, bucket: Option<&BucketName>) -> Result<GatewayEncryption, Error> {
        Ok(self.call(call::Encryption { bucket: bucket.cloned() }).await?)
    }

    /// Gateways only: the CORS rules of a bucket; none if it does not exist.
    pub async fn cors(&self, name: &BucketName) -> Result<Vec<CorsRule>, Error> {
        Ok(self.call(call::Cors { bucket: name.clone() }).await?)
    }

    /// Gateways only: the website configuration of a bucket; `None` if it does not exist.
    pub async fn website(&self, name: &BucketName) -> Result<Option<Website>, Error> {
        Ok(self.call(call::Website { bucket: name.clone() }).await?)
    }

    /// Who owns a bucket and its objects, and whom ACLs expose it to; `None` if it does not exist.
    pub async fn bucket_access(&self, name: &BucketName) -> Result<Option<BucketAccess>, Error> {
        Ok(self.call(call::BucketAccess { bucket: name.clone() }).await?)
    }

    /// Where a bucket's access logs go, if it exists and has logging; and, for gateways, whether any bucket has logging. Masters
    /// of earlier releases answer only gateways.
    pub async fn logging(&self, name: &BucketName) -> Result<(Option<LoggedBucket>, bool), Error> {
        Ok(self.call(call::Logging { bucket: name.clone() }).await?)
    }

    /// Changes access control lists of a bucket or of a file in it, or whether they count. In force for every request that begins afterwards.
    pub async fn set_acl(&self, name: &BucketName, change: AclChange) -> Result<(), Error> {
        self.write(Command::SetAcl { bucket: name.clone(), change }).await?;
        Ok(())
    }

    /// Has gateways write a bucket's access logs to another bucket of the same tenant, or stop. In force within a second. What the policy of that
    /// bucket does not let [`SERVICE`](cairn_common::logging::SERVICE) store is lost.
    pub async fn set_logging(&self, name: &BucketName, logging: Option<BucketLogging>) -> Result<(), Error> {
        self.set_bucket_setting(name, logging).await
    }

    /// Gateways only: the lifecycle rules of a bucket; none if it does not exist.
    pub async fn lifecycle(&self, name: &BucketName) -> Result<Vec<LifecycleRule>, Error> {
        Ok(self.call(call::Lifecycle { bucket: name.clone() }).await?)
    }

    /// The policy of a bucket, as it was given, if it has one.
    pub async fn policy(&self, name: &BucketName) -> Result<Option<String>, Error> {
        Ok(self.call(call::Policy { bucket: name.clone() }).await?)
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
        Ok(self.call(call::CheckAccess { bucket, key, right, action }).await?)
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
        Ok(self.call(call::Buckets { after }).await?)
    }
}
