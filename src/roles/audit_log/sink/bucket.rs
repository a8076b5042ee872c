//! The audit log in a bucket: an object for each batch, which the gateway of this process stores as it does access logs.
//!
//! Masters make no record of what the service of logs does, so storing a batch does not cause another.

use super::{Batching, Sink};
use crate::roles::audit_log::line::rfc_3339;
use anyhow::Context as _;
use async_trait::async_trait;
use bytes::Bytes;
use cairn_common::ids::TenantId;
use cairn_common::logging::SERVICE;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::seam::{Clock, Random};
use cairn_gateway::Gateway;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::SetOnce;

const BATCHING: Batching = Batching { delay: Duration::from_secs(5), bytes: 4 << 20 };

/// Stores objects.
pub(crate) struct BucketSink {
    pub(crate) bucket: BucketName,
    pub(crate) prefix: String,
    /// Whose the bucket must be.
    pub(crate) account: TenantId,
    pub(crate) node: Arc<str>,
    /// It starts after the master.
    pub(crate) gateway: Arc<SetOnce<Gateway>>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) random: Arc<dyn Random>,
    /// The key of the current batch. Every attempt has the same, so that it is stored once.
    pub(crate) key: Option<String>,
}

#[async_trait]
impl Sink for BucketSink {
    fn batching(&self) -> Batching {
        BATCHING
    }

    async fn write(&mut self, lines: Bytes) -> anyhow::Result<()> {
        let BucketSink { bucket, prefix, account, node, gateway, clock, random, key } = self;
        let unique = key.get_or_insert_with(|| {
            // A folder for each day, and no colons, which some file systems refuse.
            let time = rfc_3339(clock.wall_ms()).replace('T', "/").replace(':', "-");
            format!("{prefix}{time}-{node}-{:016x}.jsonl", random.number())
        });
        let path = FilePath::new(bucket.as_str(), unique.as_str())?;
        gateway.wait().await.store_audit_log(&path, *account, &lines).await.with_context(|| {
            format!(
                "cannot store in {bucket}, which must exist, belong to account {} and allow {SERVICE} s3:PutObject",
                account.0
            )
        })?;
        *key = None;
        Ok(())
    }
}
