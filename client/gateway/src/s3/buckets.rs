//! Buckets: create, head, list, delete.

use super::acl;
use super::dto;
use super::error::{self, error, unsupported};
use super::public_access;
use super::request_context::EXPECTED_OWNER;
use super::service::{Answer, Caller};
use super::tagging;
use cairn_common::bucket::{BucketChange, Tags};
use cairn_common::error::ErrorKind;
use cairn_common::limits::{BUCKETS_MAX, LIST_MAX_KEYS};
use cairn_common::name::{BucketName, FilePath};
use cairn_common::policy::{Acl, ObjectOwnership};
use cairn_common::wire::command::{AclChange, MultipartRef, Refusal};
use cairn_common::wire::master::{BucketInfo, MasterError};
use http::HeaderValue;
use s3s::dto::{
    Bucket, BucketLocationConstraint, CreateBucketInput, CreateBucketOutput, DeleteBucketInput, DeleteBucketOutput,
    GetBucketLocationInput, GetBucketLocationOutput, ListBucketsInput, ListBucketsOutput,
};
use s3s::{HttpResponse, S3ErrorCode, S3Response, S3Result};

/// The region in which a bucket has no location constraint.
const CLASSIC: &str = "us-east-1";

/// Makes a bucket.
pub(crate) async fn create_bucket(caller: &Caller, input: CreateBucketInput) -> Answer<CreateBucketOutput> {
    let name = dto::bucket(&input.bucket)?;
    let (ownership, acl) = acl::of_new_bucket(caller, input.object_ownership.as_ref().map(|it| it.as_str()))?;
    let mut tags = None;
    if let Some(configuration) = input.create_bucket_configuration {
        tags = configuration.tags;
        if configuration.bucket.is_some() || configuration.location.is_some() {
            return Err(unsupported("A directory bucket"));
        }
        let constraint = configuration.location_constraint;
        let region = constraint.as_ref().map_or("", BucketLocationConstraint::as_str);
        // Without a region of its own a cluster is in all of them.
        if let Some(own) =
            caller.features.context.options.region.as_ref().filter(|own| !region.is_empty() && region != **own)
        {
            let message = format!("The location constraint is not the region of this cluster, {own}");
            return Err(error(S3ErrorCode::InvalidLocationConstraint, message));
        }
    }
    let tags = BucketChange { tags: Some(tagging::read(tags.unwrap_or_default())?), ..BucketChange::default() };
    tags.check().map_err(|problem| error(S3ErrorCode::InvalidTag, problem.to_string()))?;
    let lockable = input.object_lock_enabled_for_bucket.unwrap_or(false);
    let made = match lockable {
        true => caller.client.create_bucket_with_object_lock(&name).await,
        false => caller.client.create_bucket(&name, None).await,
    };
    match made {
        Ok(_) => set_up(caller, &name, tags, (ownership, acl)).await?,
        Err(problem) if is_there_already(caller, &name, lockable, tags.tags.as_ref(), &problem).await => {}
        Err(problem) => return Err(error::operation(problem)),
    }
    Ok(S3Response::new(CreateBucketOutput { location: Some(format!("/{name}")), bucket_arn: None }))
}

/// Gives a bucket that was made for this request its tags and its access control list. Without them it is not what was asked for, so it goes
/// again.
async fn set_up(
    caller: &Caller,
    name: &BucketName,
    tags: BucketChange,
    (ownership, acl): (Option<ObjectOwnership>, Acl),
) -> S3Result<()> {
    let configured = async {
        if tags.tags != Some(Tags::new()) {
            caller.client.set_bucket(name, tags).await.map_err(error::operation)?;
        }
        if let Some(ownership) = ownership {
            public_access::set_ownership(caller, name.as_str(), ownership).await?;
        }
        if acl != Acl::private() {
            caller.client.set_acl(name, AclChange::Bucket(acl)).await.map_err(error::operation)?;
        }
        Ok(())
    };
    let configured = configured.await;
    caller.features.forget(name);
    if configured.is_err()
        && let Err(problem) = caller.client.delete_bucket(name).await
    {
        tracing::warn!(%name, %problem, "a new bucket is left without the settings that were asked for");
    }
    configured
}

/// Whether a bucket could not be made because the caller's tenant has it, as it is asked for. In the oldest region, and there alone, S3 calls
/// that a success. ("BucketAlreadyOwnedByYou", Error responses, Amazon S3 API Reference.)
async fn is_there_already(
    caller: &Caller,
    name: &BucketName,
    lockable: bool,
    tags: Option<&Tags>,
    problem: &cairn_client::Error,
) -> bool {
    let cairn_client::Error::Master(problem) = problem;
    let is_own = matches!(problem, MasterError::Refused(Refusal::BucketExists { same_tenant: true, .. }));
    let is_labelled = |there: &Tags| tags.is_none_or(|tags| tags.is_empty() || tags == there);
    let is_as_asked =
        |info: BucketInfo| (!lockable || info.settings.lock.is_some()) && is_labelled(&info.settings.tags);
    let is_same = async || caller.client.bucket(name).await.is_ok_and(is_as_asked);
    is_own && caller.features.context.options.region() == CLASSIC && is_same().await
}

/// Removes an empty bucket.
pub(crate) async fn delete_bucket(caller: &Caller, input: DeleteBucketInput) -> Answer<DeleteBucketOutput> {
    let info = look(caller, &input.bucket, input.expected_bucket_owner.as_deref()).await?;
    if info.usage.files == 0 && info.usage.versions == 0 && info.usage.uploads > 0 {
        give_uploads_up(caller, &info.name).await?;
    }
    caller.client.delete_bucket(&info.name).await.map_err(error::operation)?;
    Ok(S3Response::new(DeleteBucketOutput::default()))
}

/// Aborts the open uploads of a bucket that is about to be deleted: to S3 they are no content, and clients leave them behind.
/// The removal itself is still refused if a file was made meanwhile.
async fn give_uploads_up(caller: &Caller, bucket: &BucketName) -> S3Result<()> {
    loop {
        let page = caller.client.uploads(bucket, "", None, None, LIST_MAX_KEYS).await.map_err(error::operation)?;
        for info in page.uploads {
            let path = FilePath { bucket: bucket.clone(), key: info.key };
            match caller.client.abort_multipart(&MultipartRef { path, upload: info.upload }).await {
                Ok(()) => {}
                // It has ended meanwhile.
                Err(problem) if problem.kind() == ErrorKind::NotFound => {}
                Err(problem) => return Err(error::operation(problem)),
            }
        }
        if page.next.is_none() {
            return Ok(());
        }
    }
}

/// Whether a bucket exists.
pub(crate) async fn head_bucket(caller: &Caller, name: &BucketName) -> S3Result<HttpResponse> {
    let info = caller.client.bucket(name).await.map_err(error::operation)?;
    dto::must_own(dto::stated_owner(&caller.headers, EXPECTED_OWNER), Some(info.tenant))?;
    let mut response = HttpResponse::default();
    let value = HeaderValue::from_str(caller.features.context.options.region());
    response.headers_mut().extend(value.map(|value| (http::HeaderName::from_static("x-amz-bucket-region"), value)));
    if caller.features.old_stores.of(name).await.map_err(error::old_store)?.is_some() {
        response.headers_mut().insert("x-cairn-switched", HeaderValue::from_static("true"));
    }
    Ok(response)
}

/// The region of a bucket.
pub(crate) async fn get_bucket_location(
    caller: &Caller,
    input: GetBucketLocationInput,
) -> Answer<GetBucketLocationOutput> {
    look(caller, &input.bucket, input.expected_bucket_owner.as_deref()).await?;
    let region = caller.features.context.options.region();
    let location_constraint = (region != CLASSIC).then(|| BucketLocationConstraint::from(region.to_owned()));
    Ok(S3Response::new(GetBucketLocationOutput { location_constraint }))
}

/// The caller's buckets, in pages if it wants pages.
pub(crate) async fn list_buckets(caller: &Caller, input: ListBucketsInput) -> Answer<ListBucketsOutput> {
    let limit = match input.max_buckets {
        None => BUCKETS_MAX as usize,
        Some(limit @ 1..=10_000) => limit as usize,
        Some(_) => return Err(error(S3ErrorCode::InvalidArgument, "max-buckets must be from 1 to 10,000")),
    };
    let prefix = input.prefix.clone().unwrap_or_default();
    let after = input.continuation_token.unwrap_or_default();
    let elsewhere = input.bucket_region.is_some_and(|region| region != caller.features.context.options.region());
    let wanted = |info: &BucketInfo| {
        let name = info.name.as_str();
        !elsewhere && name.starts_with(&prefix) && name > after.as_str()
    };
    let mut all = Vec::new();
    // A token that is no name is behind none; what lies before it is filtered out.
    let mut page = caller.client.buckets_after(dto::bucket(&after).ok()).await.map_err(error::operation)?;
    loop {
        all.extend(page.buckets.into_iter().filter(wanted).map(|info| (info.name, info.created)));
        // One entry more than requested shows that there are more.
        let Some(next) = page.next.filter(|_| all.len() <= limit) else { break };
        page = caller.client.buckets_after(Some(next)).await.map_err(error::operation)?;
    }
    let mut found = all.into_iter().peekable();
    let mut buckets: Vec<Bucket> = Vec::new();
    while buckets.len() < limit
        && let Some((name, created)) = found.next()
    {
        buckets.push(Bucket {
            bucket_arn: None,
            bucket_region: Some(caller.features.context.options.region().to_owned()),
            creation_date: Some(dto::time(created)),
            name: Some(name.into()),
        });
    }
    // Names are their own tokens: buckets are listed in the order of their names.
    let continuation_token = found.peek().and(buckets.last()).and_then(|last| last.name.clone());
    Ok(S3Response::new(ListBucketsOutput {
        buckets: Some(buckets),
        continuation_token,
        owner: Some(dto::owner(caller.tenant())),
        prefix: input.prefix,
    }))
}

/// Changes settings of a bucket. The cached settings become stale.
pub(crate) async fn set<T: Default>(caller: &Caller, name: &str, change: BucketChange) -> Answer<T> {
    let name = dto::bucket(name)?;
    let outcome = caller.client.set_bucket(&name, change).await;
    caller.features.forget(&name);
    outcome.map(|()| S3Response::new(T::default())).map_err(error::operation)
}

/// Gives a name to every rule of a bucket that came without: this one and a number.
pub(crate) fn name_all(name: &str, mut ids: Vec<&mut String>) {
    let mut number = 0;
    for place in 0..ids.len() {
        while ids[place].is_empty() {
            number += 1;
            let name = format!("{name}-{number}");
            if ids.iter().all(|id| **id != name) {
                *ids[place] = name;
            }
        }
    }
}

/// A bucket that must be there, and the caller's if it says so.
pub(crate) async fn look(caller: &Caller, name: &str, expected_owner: Option<&str>) -> S3Result<BucketInfo> {
    let name = dto::bucket(name)?;
    let info = caller.client.bucket(&name).await.map_err(error::operation)?;
    dto::must_own(expected_owner.filter(|owner| !owner.is_empty()).map(dto::tenant_of), Some(info.tenant))?;
    Ok(info)
}
