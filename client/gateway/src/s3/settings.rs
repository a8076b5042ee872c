//! Bucket settings over S3: what the documents of all [settings of the table](cairn_common::bucket_setting) share, and the short documents.
//!
//! A setting that Cairn does not have reads as it does in S3 where it is not configured, so that tools that look at everything (Terraform,
//! consoles) continue. Configuring it is refused.

use super::buckets::look;
use super::dto;
use super::error::{self, error};
use super::service::{Answer, Caller};
use cairn_common::bucket_setting::BucketSetting;
use s3s::dto::{
    GetBucketAccelerateConfigurationInput, GetBucketAccelerateConfigurationOutput, GetBucketReplicationInput,
    GetBucketReplicationOutput, GetBucketRequestPaymentInput, GetBucketRequestPaymentOutput, Payer,
};
use s3s::{S3ErrorCode, S3Response, S3Result};

/// A setting of a bucket, uncached: a client that has just set it wants to see it.
pub(crate) async fn get<S: BucketSetting>(caller: &Caller, bucket: &str) -> S3Result<S> {
    caller.client.bucket_setting(&dto::bucket(bucket)?).await.map_err(error::operation)
}

/// Replaces a setting of a bucket; its default removes it. The cached settings become stale.
pub(crate) async fn put<T: Default>(caller: &Caller, bucket: &str, value: impl BucketSetting) -> Answer<T> {
    let bucket = dto::bucket(bucket)?;
    let outcome = caller.client.set_bucket_setting(&bucket, value).await;
    caller.features.forget(&bucket);
    outcome.map(|()| S3Response::new(T::default())).map_err(error::operation)
}

/// Queries about a bucket, each with the answer for every existing bucket.
macro_rules! same_for_all {
    ($($(#[$doc:meta])* $name:ident($input:ident) -> $output:ident = $answer:expr;)*) => {$(
        $(#[$doc])*
        pub(crate) async fn $name(caller: &Caller, input: $input) -> Answer<$output> {
            look(caller, &input.bucket, input.expected_bucket_owner.as_deref()).await?;
            $answer.map(S3Response::new)
        }
    )*};
}

same_for_all! {
    /// Not enabled.
    accelerate(GetBucketAccelerateConfigurationInput) -> GetBucketAccelerateConfigurationOutput =
        Ok(GetBucketAccelerateConfigurationOutput::default());
    /// The owner pays.
    request_payment(GetBucketRequestPaymentInput) -> GetBucketRequestPaymentOutput =
        Ok(GetBucketRequestPaymentOutput { payer: Some(Payer::from_static(Payer::BUCKET_OWNER)) });
    /// Not replicated.
    replication(GetBucketReplicationInput) -> GetBucketReplicationOutput =
        Err(error(S3ErrorCode::ReplicationConfigurationNotFoundError, "The replication configuration was not found"));
}
