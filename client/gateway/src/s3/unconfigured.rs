//! Queries about features that Cairn does not have: answered as S3 does where they are not configured, so that tools that look
//! at everything (Terraform, consoles) continue. Configuring them is refused.
//!
//! The bucket or the object must exist: these answers say something about it.

use super::buckets::look;
use super::dto;
use super::error::error;
use super::service::{Answer, Caller};
use s3s::dto::{
    GetBucketAccelerateConfigurationInput, GetBucketAccelerateConfigurationOutput, GetBucketReplicationInput,
    GetBucketReplicationOutput, GetBucketRequestPaymentInput, GetBucketRequestPaymentOutput, GetObjectTorrentInput,
    GetObjectTorrentOutput, Payer,
};
use s3s::{S3ErrorCode, S3Response};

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

/// No torrent was made of any object.
pub(crate) async fn torrent(caller: &Caller, input: GetObjectTorrentInput) -> Answer<GetObjectTorrentOutput> {
    caller.stat_version(&dto::path(&input.bucket, &input.key)?, None).await?;
    Err(error(S3ErrorCode::NoSuchKey, "There is no torrent of the object"))
}
