//! The operations, as `s3s` calls them: each hands on to a function of its own module.

use super::access::must;
use super::answer_document;
use super::error::{self, denied, error};
use super::signed::SignedRequest;
use super::upload_body::PendingBody;
use super::{
    acl, buckets, copy, cors, delete, encryption, get, lifecycle, list, lock, logging, multipart, notify, policy,
    public_access, settings, tagging, unconfigured, versioning, website,
};
use crate::access_log::RequestLog;
use crate::bucket_log::{OtherObject, RequestNotes};
use crate::context::RequestIdentity;
use crate::features::Features;
use crate::import::Fetched;
use crate::old_store::{self, Remaining};
use async_trait::async_trait;
use cairn_client::Client;
use cairn_common::bucket::{BucketChange, Tags};
use cairn_common::cors::CorsRule;
use cairn_common::ids::TenantId;
use cairn_common::lifecycle::LifecycleRule;
use cairn_common::listen::Peer;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::policy::Action;
use cairn_common::system_attributes::ObjectInfo;
use cairn_common::version::VersionId;
use cairn_common::website::Website;
use cairn_common::wire::master::{FilesPage, ListRequest, ListingDetails, MasterError};
use cairn_import::{DRY_RUN_HEADER, origin};
use http::{Extensions, HeaderMap};
use s3s::dto;
use s3s::{S3, S3ErrorCode, S3Request, S3Response, S3Result};
use std::sync::Arc;

/// Header of a listing that is to name only what has to be taken over from the old store of a bucket: current objects, or what its value
/// [names](Remaining::named). A request about an object that has it takes over all versions of that.
pub(super) const PENDING: &str = "x-cairn-pending";

/// What an operation comes to.
pub(crate) type Answer<T> = S3Result<S3Response<T>>;

/// The operations of S3.
pub(crate) struct Service {
    features: Arc<Features>,
}

/// Who calls an operation, and with what beside its parameters.
pub(crate) struct Caller {
    /// Asks the cluster in the caller's name.
    pub(crate) client: Client,
    /// The headers of the request.
    pub(crate) headers: HeaderMap,
    pub(crate) features: Arc<Features>,
    /// Whether it came over TLS.
    pub(crate) is_secure: bool,
    identity: RequestIdentity,
    arrival: Option<PendingBody>,
    log: Option<Arc<RequestLog>>,
}

impl Caller {
    /// The caller of a request that was authorized. What an operation needs of its `extensions` is taken out of them.
    pub(super) fn new(
        features: &Arc<Features>,
        identity: RequestIdentity,
        headers: HeaderMap,
        log: Option<Arc<RequestLog>>,
        extensions: &mut Extensions,
    ) -> S3Result<Caller> {
        let mut client = features.context.client_of(&identity);
        if let Some(header) = headers.get(origin::HEADER) {
            let invalid = || {
                error(S3ErrorCode::InvalidArgument, format!("{} begins with milliseconds since 1970", origin::HEADER))
            };
            client =
                client.importing(origin::parse(header, extensions.get::<Fetched>().is_some()).ok_or_else(invalid)?);
        }
        if headers.get(DRY_RUN_HEADER).is_some_and(|value| !value.is_empty()) {
            client = client.dry_run();
        }
        Ok(Caller {
            client,
            headers,
            is_secure: extensions.get::<Peer>().is_some_and(|peer| peer.tls),
            features: Arc::clone(features),
            identity,
            arrival: extensions.remove(),
            log,
        })
    }

    /// The caller's tenant.
    pub(crate) fn tenant(&self) -> TenantId {
        self.identity.key.principal.tenant.unwrap_or(TenantId::MASTERS)
    }

    /// Whose key the request was signed with; `None`: anonymous.
    pub(crate) fn signer(&self) -> Option<TenantId> {
        self.identity.key.principal.tenant.filter(|_| !self.is_nobody())
    }

    /// What is noted for access logs of buckets, if there may be one.
    pub(crate) fn notes(&self) -> Option<&RequestNotes> {
        self.log.as_ref()?.notes()
    }

    /// Whether the request is anonymous.
    pub(crate) fn is_nobody(&self) -> bool {
        self.identity.is_nobody()
    }

    /// The secret that the request was signed with.
    pub(crate) fn secret(&self) -> &str {
        &self.identity.key.secret
    }

    /// Whether the caller's grants allow it to remove a file. If not, the bucket's policy may.
    pub(crate) fn is_granted_removal(&self, bucket: &BucketName, key: &str) -> bool {
        self.identity.is_granted(Action::DeleteObject, bucket, Some(key))
    }

    /// Whether the caller may read a file other than the one the request names, and its bucket is whose it should be.
    pub(crate) async fn must_read(&self, path: &FilePath, version: Option<VersionId>) -> S3Result<()> {
        if let Some(notes) = self.notes() {
            notes.add([OtherObject::source(path, version.map(|version| version.to_string()))]);
        }
        let owner = super::dto::stated_owner(&self.headers, "x-amz-source-expected-bucket-owner");
        let action = if version.is_some() { Action::GetObjectVersion } else { Action::GetObject };
        must(&self.features.context, &self.identity, action, (&path.bucket, Some(path.key.as_str())), owner).await?;
        if version.is_none() { self.settle(Action::GetObject, path).await } else { Ok(()) }
    }

    /// A page of what is in a bucket, and in its old store until that is taken over.
    pub(crate) async fn list(&self, request: ListRequest) -> S3Result<(FilesPage, ListingDetails)> {
        let pending = self.headers.get(PENDING);
        if let Some(kind) = pending.and_then(|kind| Remaining::named(kind.as_bytes())) {
            let page = Box::pin(self.features.old_stores.remaining(&self.client, kind, &request)).await;
            return Ok((page.map_err(error::old_store)?, self.details(None)));
        }
        let pending = pending.is_some();
        let (client, noted) = self.client.noting_details();
        let mut classes = Vec::new();
        let listed =
            old_store::list(&self.features.old_stores, (&client, &self.identity), pending, request, &mut classes).await;
        let mut details = self.details(noted.take());
        details.add(classes);
        Ok((listed.map_err(error::old_store)?, details))
    }

    /// The details that came with a listing. Masters of release 0.1.0 send none, and know of no other owners.
    pub(crate) fn details(&self, noted: Option<ListingDetails>) -> ListingDetails {
        noted.unwrap_or_else(|| ListingDetails { owner: self.tenant(), entries: Vec::new() })
    }

    /// Takes a file over from the old store of its bucket, if it counts and the caller may do this with it.
    pub(crate) async fn settle(&self, action: Action, path: &FilePath) -> S3Result<()> {
        self.features.old_stores.settle(&self.client, action, path).await.map_err(error::old_store)
    }

    /// Whose the bucket of a file is, if the caller may do this with the file.
    pub(crate) async fn owner_of(&self, path: &FilePath, action: Action) -> S3Result<TenantId> {
        let asked = self.client.check_access(&path.bucket, Some(path.key.as_str()), action.right(), action).await;
        Ok(asked.map_err(error::operation)?.unwrap_or(self.tenant()))
    }

    /// The body of an upload.
    pub(crate) fn arrival(&self) -> S3Result<&PendingBody> {
        self.arrival.as_ref().ok_or_else(|| {
            tracing::error!("an upload was routed as something else");
            error(S3ErrorCode::InternalError, "The body of the request was lost")
        })
    }

    /// Whether a bucket exists. A key that may write files may lack the right to look at their bucket.
    pub(crate) async fn bucket_exists(&self, bucket: &BucketName) -> S3Result<()> {
        match self.client.bucket(bucket).await {
            Ok(_) | Err(cairn_client::Error::Master(MasterError::Denied)) => Ok(()),
            Err(problem) => Err(error::operation(problem)),
        }
    }

    /// A version of a file; `None`: the current one.
    pub(crate) async fn stat_version(&self, path: &FilePath, version: Option<VersionId>) -> S3Result<ObjectInfo> {
        self.client.object(path, version).await.map_err(error::operation)
    }
}

impl Service {
    pub(crate) fn new(features: Arc<Features>) -> Service {
        Service { features }
    }

    fn caller<T>(&self, mut request: S3Request<T>) -> S3Result<(Caller, T)> {
        // Put there by the check of the rights, without which no operation is called.
        let identity = request.extensions.remove::<RequestIdentity>().ok_or_else(denied)?;
        let signed = request.extensions.remove::<Arc<SignedRequest>>().and_then(Arc::into_inner).ok_or_else(denied)?;
        let log = request.extensions.remove();
        let caller = Caller::new(&self.features, identity, signed.headers, log, &mut request.extensions)?;
        Ok((caller, request.input))
    }
}

/// Hands operations on to functions of the same parameters; those that put a setting of a bucket back, with what it becomes.
///
/// Braces follow an output that can repeat text of users, whose document is written by [`answer_document`]. They name its fields that are headers.
macro_rules! operations {
    ($($operation:ident($input:ident) -> $output:ident $({ $($header:ident),* })? = $function:path $(, $value:expr)?;)*) => {
        #[async_trait]
        impl S3 for Service {
            $(async fn $operation(
                &self,
                request: S3Request<dto::$input>,
            ) -> S3Result<S3Response<dto::$output>> {
                let (caller, input) = self.caller(request)?;
                let answer = operations!(@call $function, caller, input $(, $value)?)?;
                $(let answer = answer_document::write(answer, |_whole, _headers| {
                    $(_headers.$header = _whole.$header;)*
                })?;)?
                Ok(answer)
            })*
        }
    };
    (@call $function:path, $caller:ident, $input:ident) => { $function(&$caller, $input).await };
    (@call $function:path, $caller:ident, $input:ident, $value:expr) => {
        $function(&$caller, &$input.bucket, $value).await
    };
}

operations! {
    get_object_attributes(GetObjectAttributesInput) -> GetObjectAttributesOutput = get::get_object_attributes;
    copy_object(CopyObjectInput) -> CopyObjectOutput = copy::copy_object;
    delete_objects(DeleteObjectsInput) -> DeleteObjectsOutput {} = delete::delete_objects;
    list_objects(ListObjectsInput) -> ListObjectsOutput {} = list::list_objects;
    list_objects_v2(ListObjectsV2Input) -> ListObjectsV2Output {} = list::list_objects_v2;
    list_object_versions(ListObjectVersionsInput) -> ListObjectVersionsOutput {} = versioning::list;
    create_multipart_upload(CreateMultipartUploadInput) -> CreateMultipartUploadOutput { checksum_algorithm, checksum_type } = multipart::create;
    upload_part(UploadPartInput) -> UploadPartOutput = multipart::upload_part;
    upload_part_copy(UploadPartCopyInput) -> UploadPartCopyOutput = multipart::upload_part_copy;
    complete_multipart_upload(CompleteMultipartUploadInput) -> CompleteMultipartUploadOutput { expiration, version_id } = multipart::complete;
    abort_multipart_upload(AbortMultipartUploadInput) -> AbortMultipartUploadOutput = multipart::abort;
    list_parts(ListPartsInput) -> ListPartsOutput {} = multipart::list_parts;
    list_multipart_uploads(ListMultipartUploadsInput) -> ListMultipartUploadsOutput {} = multipart::list_uploads;
    create_bucket(CreateBucketInput) -> CreateBucketOutput = buckets::create_bucket;
    delete_bucket(DeleteBucketInput) -> DeleteBucketOutput = buckets::delete_bucket;
    list_buckets(ListBucketsInput) -> ListBucketsOutput {} = buckets::list_buckets;
    get_bucket_location(GetBucketLocationInput) -> GetBucketLocationOutput = buckets::get_bucket_location;
    get_bucket_versioning(GetBucketVersioningInput) -> GetBucketVersioningOutput = versioning::get;
    put_bucket_versioning(PutBucketVersioningInput) -> PutBucketVersioningOutput = versioning::put;
    get_bucket_acl(GetBucketAclInput) -> GetBucketAclOutput {} = acl::get_bucket;
    put_bucket_acl(PutBucketAclInput) -> PutBucketAclOutput = acl::put_bucket;
    get_object_acl(GetObjectAclInput) -> GetObjectAclOutput {} = acl::get_object;
    put_object_acl(PutObjectAclInput) -> PutObjectAclOutput = acl::put_object;
    get_object_tagging(GetObjectTaggingInput) -> GetObjectTaggingOutput { version_id } = tagging::object;
    put_object_tagging(PutObjectTaggingInput) -> PutObjectTaggingOutput = tagging::put_object;
    delete_object_tagging(DeleteObjectTaggingInput) -> DeleteObjectTaggingOutput = tagging::delete_object;
    put_bucket_tagging(PutBucketTaggingInput) -> PutBucketTaggingOutput = tagging::put_bucket;
    delete_bucket_tagging(DeleteBucketTaggingInput) -> DeleteBucketTaggingOutput = settings::put, Tags::new();
    get_object_legal_hold(GetObjectLegalHoldInput) -> GetObjectLegalHoldOutput = lock::legal_hold;
    put_object_legal_hold(PutObjectLegalHoldInput) -> PutObjectLegalHoldOutput = lock::put_legal_hold;
    get_object_retention(GetObjectRetentionInput) -> GetObjectRetentionOutput = lock::retention;
    put_object_retention(PutObjectRetentionInput) -> PutObjectRetentionOutput = lock::put_retention;
    get_bucket_lifecycle_configuration(GetBucketLifecycleConfigurationInput) -> GetBucketLifecycleConfigurationOutput { transition_default_minimum_object_size } = lifecycle::get;
    put_bucket_lifecycle_configuration(PutBucketLifecycleConfigurationInput) -> PutBucketLifecycleConfigurationOutput = lifecycle::put;
    delete_bucket_lifecycle(DeleteBucketLifecycleInput) -> DeleteBucketLifecycleOutput = settings::put, Vec::<LifecycleRule>::new();
    get_bucket_policy(GetBucketPolicyInput) -> GetBucketPolicyOutput = policy::get;
    get_bucket_policy_status(GetBucketPolicyStatusInput) -> GetBucketPolicyStatusOutput = policy::status;
    put_bucket_policy(PutBucketPolicyInput) -> PutBucketPolicyOutput = policy::put;
    delete_bucket_policy(DeleteBucketPolicyInput) -> DeleteBucketPolicyOutput = policy::delete;
    get_bucket_tagging(GetBucketTaggingInput) -> GetBucketTaggingOutput {} = tagging::bucket;
    get_bucket_cors(GetBucketCorsInput) -> GetBucketCorsOutput {} = cors::get;
    put_bucket_cors(PutBucketCorsInput) -> PutBucketCorsOutput = cors::put;
    delete_bucket_cors(DeleteBucketCorsInput) -> DeleteBucketCorsOutput = settings::put, Vec::<CorsRule>::new();
    get_bucket_website(GetBucketWebsiteInput) -> GetBucketWebsiteOutput {} = website::get;
    put_bucket_website(PutBucketWebsiteInput) -> PutBucketWebsiteOutput = website::put;
    delete_bucket_website(DeleteBucketWebsiteInput) -> DeleteBucketWebsiteOutput = settings::put, None::<Website>;
    get_bucket_encryption(GetBucketEncryptionInput) -> GetBucketEncryptionOutput = encryption::get_bucket;
    put_bucket_encryption(PutBucketEncryptionInput) -> PutBucketEncryptionOutput = encryption::put_bucket;
    delete_bucket_encryption(DeleteBucketEncryptionInput) -> DeleteBucketEncryptionOutput = buckets::set, BucketChange { encrypts: Some(None), ..BucketChange::default() };
    get_object_lock_configuration(GetObjectLockConfigurationInput) -> GetObjectLockConfigurationOutput = lock::configuration;
    put_object_lock_configuration(PutObjectLockConfigurationInput) -> PutObjectLockConfigurationOutput = lock::configure;
    get_public_access_block(GetPublicAccessBlockInput) -> GetPublicAccessBlockOutput = public_access::get_block;
    put_public_access_block(PutPublicAccessBlockInput) -> PutPublicAccessBlockOutput = public_access::put_block;
    delete_public_access_block(DeletePublicAccessBlockInput) -> DeletePublicAccessBlockOutput = buckets::set, BucketChange { public_access_block: Some(None), ..BucketChange::default() };
    get_bucket_ownership_controls(GetBucketOwnershipControlsInput) -> GetBucketOwnershipControlsOutput = public_access::get_ownership;
    put_bucket_ownership_controls(PutBucketOwnershipControlsInput) -> PutBucketOwnershipControlsOutput = public_access::put_ownership;
    delete_bucket_ownership_controls(DeleteBucketOwnershipControlsInput) -> DeleteBucketOwnershipControlsOutput = public_access::delete_ownership;
    get_object_torrent(GetObjectTorrentInput) -> GetObjectTorrentOutput = unconfigured::torrent;
    get_bucket_logging(GetBucketLoggingInput) -> GetBucketLoggingOutput {} = logging::get;
    put_bucket_logging(PutBucketLoggingInput) -> PutBucketLoggingOutput = logging::put;
    get_bucket_notification_configuration(GetBucketNotificationConfigurationInput) -> GetBucketNotificationConfigurationOutput {} = notify::get;
    put_bucket_notification_configuration(PutBucketNotificationConfigurationInput) -> PutBucketNotificationConfigurationOutput = notify::put;
    get_bucket_request_payment(GetBucketRequestPaymentInput) -> GetBucketRequestPaymentOutput = settings::request_payment;
    get_bucket_accelerate_configuration(GetBucketAccelerateConfigurationInput) -> GetBucketAccelerateConfigurationOutput = settings::accelerate;
    get_bucket_replication(GetBucketReplicationInput) -> GetBucketReplicationOutput = settings::replication;
}
