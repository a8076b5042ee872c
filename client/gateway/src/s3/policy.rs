//! The policy of a bucket: get, put, delete. The masters evaluate it.

use super::dto;
use super::error::{self, error};
use super::service::{Answer, Caller};
use cairn_common::name::BucketName;
use cairn_common::policy::Policy;
use s3s::dto::{
    DeleteBucketPolicyInput, DeleteBucketPolicyOutput, GetBucketPolicyInput, GetBucketPolicyOutput,
    GetBucketPolicyStatusInput, GetBucketPolicyStatusOutput, PolicyStatus, PutBucketPolicyInput, PutBucketPolicyOutput,
};
use s3s::{S3ErrorCode, S3Response, S3Result};

/// The policy, as it was given.
pub(crate) async fn get(caller: &Caller, input: GetBucketPolicyInput) -> Answer<GetBucketPolicyOutput> {
    let (_, policy) = of(caller, &input.bucket).await?;
    Ok(S3Response::new(GetBucketPolicyOutput { policy: Some(policy) }))
}

/// Whether the policy makes the bucket public.
pub(crate) async fn status(caller: &Caller, input: GetBucketPolicyStatusInput) -> Answer<GetBucketPolicyStatusOutput> {
    let (bucket, policy) = of(caller, &input.bucket).await?;
    // One that no longer parses grants no access.
    let is_public = Policy::parse(&policy, &bucket).is_ok_and(|policy| policy.is_public());
    let policy_status = Some(PolicyStatus { is_public: Some(is_public) });
    Ok(S3Response::new(GetBucketPolicyStatusOutput { policy_status }))
}

/// Gives the bucket a policy in place of any other.
pub(crate) async fn put(caller: &Caller, input: PutBucketPolicyInput) -> Answer<PutBucketPolicyOutput> {
    let bucket = dto::bucket(&input.bucket)?;
    // The masters first: a caller who may not set one is told that, whatever is wrong with it.
    let stored = caller.client.set_policy(&bucket, Some(input.policy.clone())).await.map_err(error::operation);
    if stored.as_ref().is_err_and(|refusal| *refusal.code() == S3ErrorCode::MalformedPolicy)
        && let Some(fault) = Policy::locate_fault(&input.policy, &bucket)
    {
        return Err(error(S3ErrorCode::MalformedPolicy, fault.to_string()));
    }
    stored?;
    Ok(S3Response::new(PutBucketPolicyOutput::default()))
}

/// Deletes the policy; a missing one counts as deleted.
pub(crate) async fn delete(caller: &Caller, input: DeleteBucketPolicyInput) -> Answer<DeleteBucketPolicyOutput> {
    let bucket = dto::bucket(&input.bucket)?;
    caller.client.set_policy(&bucket, None).await.map_err(error::operation)?;
    Ok(S3Response::new(DeleteBucketPolicyOutput::default()))
}

async fn of(caller: &Caller, bucket: &str) -> S3Result<(BucketName, String)> {
    let bucket = dto::bucket(bucket)?;
    let policy = caller.client.policy(&bucket).await.map_err(error::operation)?;
    let missing = || error(S3ErrorCode::NoSuchBucketPolicy, "The bucket policy does not exist");
    Ok((bucket, policy.ok_or_else(missing)?))
}
