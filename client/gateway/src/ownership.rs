//! Who owns buckets and objects.

use crate::bucket_cache::BucketCache;
use crate::context::GatewayContext;
use cairn_common::ids::TenantId;
use cairn_common::name::BucketName;
use cairn_common::policy::Acl;
use cairn_common::wire::master::{BucketAccess, MasterError};
use std::sync::Arc;

/// What is known of the owners of buckets, and of whether those allow access control lists.
pub(crate) struct Ownerships {
    context: Arc<GatewayContext>,
    access: BucketCache<Option<Arc<BucketAccess>>>,
}

impl Ownerships {
    pub(crate) fn new(context: Arc<GatewayContext>) -> Ownerships {
        Ownerships { context, access: BucketCache::default() }
    }

    /// The ownership of a bucket and its objects, less than [`REMEMBERED_MS`](crate::limits::REMEMBERED_MS) old; `None` if it does not exist.
    pub(crate) async fn bucket_access(
        &self,
        bucket: &BucketName,
    ) -> Result<Option<Arc<BucketAccess>>, cairn_client::Error> {
        self.context
            .recall(&self.access, bucket, async { Ok(self.bucket_access_now(bucket).await?.map(Arc::new)) })
            .await
    }

    /// The same, uncached.
    pub(crate) async fn bucket_access_now(
        &self,
        bucket: &BucketName,
    ) -> Result<Option<BucketAccess>, cairn_client::Error> {
        match self.context.own_client().bucket_access(bucket).await {
            // Masters of release 0.1.0 cannot decode this request. There, the bucket owner owns everything.
            Err(cairn_client::Error::Master(MasterError::BadRequest(_))) => {
                let (tenant, acl) = (TenantId::FIRST, Acl::private());
                Ok(Some(BucketAccess { tenant, ownership: None, acl, block: None }))
            }
            found => found,
        }
    }

    /// Drops the cached ownership of a bucket.
    pub(crate) fn forget(&self, bucket: &BucketName) {
        self.access.forget(bucket);
    }
}

/// How a tenant is shown where S3 shows an account: 64 digits, as its canonical ids have.
pub(crate) fn owner_id(tenant: TenantId) -> String {
    format!("{:064x}", tenant.0)
}
