//! Block Public Access and Object Ownership of a bucket.
//!
//! The owner of a bucket owns all that is in it, which S3 calls `BucketOwnerEnforced`, unless it is said that objects belong to those who store
//! them. The masters enforce a public access block on what would be public.

use super::acl::access_now;
use super::buckets::{look, set};
use super::error::{self, custom, error};
use super::service::{Answer, Caller};
use cairn_common::bucket::{BucketChange, PublicAccessBlock};
use cairn_common::policy::ObjectOwnership;
use cairn_common::wire::command::AclChange;
use http::StatusCode;
use s3s::dto::{
    DeleteBucketOwnershipControlsInput, DeleteBucketOwnershipControlsOutput, GetBucketOwnershipControlsInput,
    GetBucketOwnershipControlsOutput, GetPublicAccessBlockInput, GetPublicAccessBlockOutput,
    ObjectOwnership as OwnershipName, OwnershipControls, OwnershipControlsRule, PublicAccessBlockConfiguration,
    PutBucketOwnershipControlsInput, PutBucketOwnershipControlsOutput, PutPublicAccessBlockInput,
    PutPublicAccessBlockOutput,
};
use s3s::{S3Error, S3ErrorCode, S3Response, S3Result};

/// What is blocked.
pub(crate) async fn get_block(caller: &Caller, input: GetPublicAccessBlockInput) -> Answer<GetPublicAccessBlockOutput> {
    let info = look(caller, &input.bucket, input.expected_bucket_owner.as_deref()).await?;
    let block = info.settings.public_access_block.ok_or_else(|| {
        let message = "The public access block configuration was not found";
        custom("NoSuchPublicAccessBlockConfiguration", StatusCode::NOT_FOUND, message)
    })?;
    let configuration = PublicAccessBlockConfiguration {
        block_public_acls: Some(block.block_acls),
        block_public_policy: Some(block.block_policy),
        ignore_public_acls: Some(block.ignore_acls),
        restrict_public_buckets: Some(block.restrict),
    };
    Ok(S3Response::new(GetPublicAccessBlockOutput { public_access_block_configuration: Some(configuration) }))
}

/// Blocks public access.
pub(crate) async fn put_block(caller: &Caller, input: PutPublicAccessBlockInput) -> Answer<PutPublicAccessBlockOutput> {
    let wanted = input.public_access_block_configuration;
    let block = PublicAccessBlock {
        block_acls: wanted.block_public_acls.unwrap_or(false),
        ignore_acls: wanted.ignore_public_acls.unwrap_or(false),
        block_policy: wanted.block_public_policy.unwrap_or(false),
        restrict: wanted.restrict_public_buckets.unwrap_or(false),
    };
    set(caller, &input.bucket, BucketChange { public_access_block: Some(Some(block)), ..BucketChange::default() }).await
}

const OWNERSHIPS: [(&str, ObjectOwnership); 3] = [
    (OwnershipName::BUCKET_OWNER_ENFORCED, ObjectOwnership::BucketOwnerEnforced),
    (OwnershipName::BUCKET_OWNER_PREFERRED, ObjectOwnership::BucketOwnerPreferred),
    (OwnershipName::OBJECT_WRITER, ObjectOwnership::ObjectWriter),
];

/// Whose objects are, by its name in S3.
pub(crate) fn ownership(name: &str) -> S3Result<ObjectOwnership> {
    let found = OWNERSHIPS.iter().find(|(known, _)| *known == name).map(|(_, ownership)| *ownership);
    found.ok_or_else(|| error(S3ErrorCode::InvalidArgument, "Invalid x-amz-object-ownership"))
}

/// Who owns objects, if that was configured.
pub(crate) async fn get_ownership(
    caller: &Caller,
    input: GetBucketOwnershipControlsInput,
) -> Answer<GetBucketOwnershipControlsOutput> {
    let info = look(caller, &input.bucket, input.expected_bucket_owner.as_deref()).await?;
    let ownership = access_now(caller, &info.name).await?.ownership.ok_or_else(|| {
        let message = "The bucket ownership controls were not found";
        error(S3ErrorCode::OwnershipControlsNotFoundError, message)
    })?;
    let name = OWNERSHIPS.iter().find(|(_, known)| *known == ownership).map_or("", |(name, _)| name);
    let object_ownership = OwnershipName::from_static(name);
    let controls = OwnershipControls { rules: vec![OwnershipControlsRule { object_ownership }] };
    Ok(S3Response::new(GetBucketOwnershipControlsOutput { ownership_controls: Some(controls) }))
}

/// Says who owns objects from here on, and so whether access control lists count.
pub(crate) async fn put_ownership(
    caller: &Caller,
    input: PutBucketOwnershipControlsInput,
) -> Answer<PutBucketOwnershipControlsOutput> {
    let rules = input.ownership_controls.rules;
    let [rule] = rules.as_slice() else {
        return Err(error(S3ErrorCode::MalformedXML, "Ownership controls have one rule"));
    };
    let malformed = |_| error(S3ErrorCode::MalformedXML, "There is no such object ownership");
    let wanted = ownership(rule.object_ownership.as_str()).map_err(malformed)?;
    if wanted == ObjectOwnership::BucketOwnerEnforced {
        let info = look(caller, &input.bucket, input.expected_bucket_owner.as_deref()).await?;
        let access = access_now(caller, &info.name).await?;
        if access.has_acls() && access.acl.names_others() {
            return Err(contradicts_acl("give the bucket the ACL private first"));
        }
    }
    set_ownership(caller, &input.bucket, wanted).await?;
    Ok(S3Response::new(PutBucketOwnershipControlsOutput::default()))
}

/// Refuses to disable the access control lists of a bucket whose own one is for others than its owner. `advice`: what to do about it.
pub(super) fn contradicts_acl(advice: &str) -> S3Error {
    let message = format!("Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting: {advice}");
    custom("InvalidBucketAclWithObjectOwnership", StatusCode::BAD_REQUEST, message)
}

pub(crate) async fn set_ownership(caller: &Caller, bucket: &str, ownership: ObjectOwnership) -> S3Result<()> {
    if ownership == ObjectOwnership::BucketOwnerEnforced {
        // Masters of all releases know how to say that.
        let change = BucketChange { owner_enforced: Some(true), ..BucketChange::default() };
        set::<()>(caller, bucket, change).await?;
        return Ok(());
    }
    let bucket = super::dto::bucket(bucket)?;
    let changed = caller.client.set_acl(&bucket, AclChange::Ownership(ownership)).await;
    caller.features.forget(&bucket);
    changed.map_err(error::operation)
}

/// Takes back what was said: the owner of the bucket owns what is in it.
pub(crate) async fn delete_ownership(
    caller: &Caller,
    input: DeleteBucketOwnershipControlsInput,
) -> Answer<DeleteBucketOwnershipControlsOutput> {
    set(caller, &input.bucket, BucketChange { owner_enforced: Some(false), ..BucketChange::default() }).await
}
