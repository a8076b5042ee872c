//! Which bucket a host names, and what that bucket shows as a website. [`crate::native`] serves it.

pub(crate) mod host;

use crate::bucket_cache::BucketCache;
use crate::context::GatewayContext;
use cairn_common::name::BucketName;
use cairn_common::website::Website;
use std::sync::Arc;

/// The website configurations of buckets, each less than [`REMEMBERED_MS`](crate::limits::REMEMBERED_MS) old.
pub(crate) struct Websites {
    context: Arc<GatewayContext>,
    known: BucketCache<Option<Arc<Website>>>,
}

impl Websites {
    pub(crate) fn new(context: Arc<GatewayContext>) -> Websites {
        Websites { context, known: BucketCache::default() }
    }

    /// The bucket that a host names, if it is a website.
    pub(crate) async fn find(&self, host: &str) -> Result<Option<(BucketName, Arc<Website>)>, cairn_client::Error> {
        for bucket in host::buckets(host, self.context.options.website_domain.as_deref()) {
            let ask = async { Ok(self.context.own_client().website(&bucket).await?.map(Arc::new)) };
            if let Some(website) = self.context.recall(&self.known, &bucket, ask).await? {
                return Ok(Some((bucket, website)));
            }
        }
        Ok(None)
    }

    /// Drops the cached configuration of a bucket.
    pub(crate) fn forget(&self, bucket: &BucketName) {
        self.known.forget(bucket);
    }
}
