//! Uploads that begin together share one query for their bucket, which spares the masters a call for each file of a tree.
//!
//! Only a query that is not sent yet is shared. So each upload sees every change that was acknowledged before it began.
//! The uploads of a gateway share none, since each has its own rights.

use crate::client::{Asker, Client, ClientInner};
use cairn_common::name::BucketName;
use cairn_common::wire::master::{BucketInfo, MasterError, call};
use futures::FutureExt as _;
use futures::future::{BoxFuture, WeakShared};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Whichever upload is polled drives it, so one that its caller neglects holds up no other.
type Query = WeakShared<BoxFuture<'static, Result<BucketInfo, MasterError>>>;

/// The query that uploads may still join.
#[derive(Default)]
pub(crate) struct UnsentBucketQuery(Mutex<Option<(BucketName, Query)>>);

impl UnsentBucketQuery {
    fn lock(&self) -> MutexGuard<'_, Option<(BucketName, Query)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Client {
    /// As [`Client::bucket`]. Cancel-safe.
    pub(crate) async fn bucket_for_upload(&self, name: &BucketName) -> Result<BucketInfo, MasterError> {
        if !self.asker.is_plain() {
            return self.call(call::Bucket { name: name.clone() }).await;
        }
        let query = {
            let mut unsent = self.inner.bucket_query.lock();
            let joined = unsent.as_ref().filter(|(bucket, _)| bucket == name).and_then(|(_, query)| query.upgrade());
            joined.unwrap_or_else(|| {
                let query = send(Arc::clone(&self.inner), name.clone()).boxed().shared();
                *unsent = query.downgrade().map(|query| (name.clone(), query));
                query
            })
        };
        // The uploads that are ready to run join meanwhile. The first that goes on sends it.
        tokio::task::yield_now().await;
        query.await
    }
}

async fn send(inner: Arc<ClientInner>, name: BucketName) -> Result<BucketInfo, MasterError> {
    *inner.bucket_query.lock() = None;
    inner.call(&Asker::default(), call::Bucket { name }).await
}
