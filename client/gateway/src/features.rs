//! The features of a gateway, side by side: what a request of either protocol works with.
//!
//! A request holds all of them by one `Arc`, so a new feature costs it nothing.

use crate::access_log::AccessLog;
use crate::bucket_log::BucketLogs;
use crate::context::GatewayContext;
use crate::federation::Federation;
use crate::import::OwnS3;
use crate::old_store::OldStores;
use crate::ownership::Ownerships;
use crate::shares::Shares;
use crate::sse::Keyring;
use crate::upload::Uploads;
use crate::website::Websites;
use cairn_common::name::BucketName;
use std::sync::Arc;

/// Each feature with its state. [`Gateway`](crate::Gateway) puts them together.
pub(crate) struct Features {
    pub(crate) context: Arc<GatewayContext>,
    pub(crate) access_log: Arc<AccessLog>,
    /// One permit for each archive that is being sent.
    pub(crate) archives: Arc<Shares>,
    pub(crate) bucket_logs: Arc<BucketLogs>,
    pub(crate) federation: Federation,
    pub(crate) keyring: Arc<Keyring>,
    pub(crate) old_stores: Arc<OldStores>,
    pub(crate) own_s3: OwnS3,
    pub(crate) ownerships: Ownerships,
    pub(crate) uploads: Uploads,
    pub(crate) websites: Websites,
}

impl Features {
    /// Drops a bucket's cached settings: they were changed through this gateway, or proved stale.
    pub(crate) fn forget(&self, bucket: &BucketName) {
        self.context.forget_settings(bucket);
        self.websites.forget(bucket);
        self.keyring.forget(bucket);
        self.ownerships.forget(bucket);
        self.bucket_logs.forget(bucket);
    }
}
