//! What S3 clients send, open to the fuzzers ([`crate::fuzzing`]).

use super::host::BaseDomains;
use super::{cors, dto, form, head, lifecycle, logging, notify, website};
use crate::options::{GatewayOptions, SignatureVersion2};
use cairn_common::ids::TenantId;
use cairn_common::name::BucketName;
use cairn_common::policy::{
    Action, ConditionKey, Context, Policy, PolicyKind, Principal, Resource, Rules, Scope, authorize,
};
use cairn_common::wire::master::Caller;
use s3s::dto::{
    AccessControlPolicy, BucketLifecycleConfiguration, BucketLoggingStatus, CORSConfiguration,
    CompletedMultipartUpload, CopySource, CreateBucketConfiguration, Delete, NotificationConfiguration,
    ObjectLockConfiguration, ObjectLockLegalHold, ObjectLockRetention, OwnershipControls,
    PublicAccessBlockConfiguration, ServerSideEncryptionConfiguration, Tagging, VersioningConfiguration,
    WebsiteConfiguration,
};
use s3s::xml::{Deserialize, Deserializer};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Every header that is parsed, with this value.
pub(crate) fn header(data: &[u8]) {
    if let Ok(source) = std::str::from_utf8(data).map_err(drop).and_then(|text| CopySource::parse(text).map_err(drop)) {
        let _ = dto::source(&source);
    }
    let Ok(value) = http::HeaderValue::from_bytes(data) else { return };
    for name in ["authorization", "x-amz-content-sha256", "x-amz-date", "x-amz-tagging"] {
        let Ok(request) = http::Request::builder().uri("/b/k").header("host", "x").header(name, &value).body(()) else {
            return;
        };
        read_head(&request.into_parts().0);
    }
}

fn read_head(parts: &http::request::Parts) {
    let options = GatewayOptions { signature_version_2: SignatureVersion2::All, ..GatewayOptions::default() };
    let _ = head::read(parts, &head::pairs(parts.uri.query().unwrap_or_default()), &options, &BaseDomains::new(&[]));
}

/// An address: whose query may carry a signature.
pub(crate) fn address(uri: &http::Uri) {
    let Ok(request) = http::Request::builder().uri(uri.clone()).header("host", "x").body(()) else { return };
    read_head(&request.into_parts().0);
}

/// An XML document, as each kind that there is.
pub(crate) fn document(data: &[u8]) {
    fn read<'xml, T: Deserialize<'xml>>(data: &'xml [u8]) -> Option<T> {
        T::deserialize(&mut Deserializer::new(data)).ok()
    }
    let _ = (read::<Delete>(data), read::<CompletedMultipartUpload>(data), read::<Tagging>(data));
    let _ = (read::<CreateBucketConfiguration>(data), read::<VersioningConfiguration>(data));
    let _ = (read::<ServerSideEncryptionConfiguration>(data), read::<ObjectLockConfiguration>(data));
    let _ = (read::<ObjectLockRetention>(data), read::<ObjectLockLegalHold>(data), read::<AccessControlPolicy>(data));
    let _ = (read::<OwnershipControls>(data), read::<PublicAccessBlockConfiguration>(data));
    if let Some(found) = read::<BucketLifecycleConfiguration>(data) {
        lifecycle::fuzz(found);
    }
    if let Some(found) = read::<BucketLoggingStatus>(data) {
        logging::fuzz(found);
    }
    if let Some(found) = read::<CORSConfiguration>(data) {
        cors::fuzz(found);
    }
    if let Some(found) = read::<NotificationConfiguration>(data) {
        notify::fuzz(found);
    }
    if let Some(found) = read::<WebsiteConfiguration>(data) {
        website::fuzz(found);
    }
}

/// The fields of a form that was read.
pub(crate) fn fields(fields: BTreeMap<String, String>, file_name: &str) {
    form::fuzz_fields(fields, file_name);
}

/// A policy, of a form and of a bucket.
pub(crate) fn policy(data: &[u8]) {
    form::fuzz_policy(data);
    let (Ok(text), Ok(bucket)) = (std::str::from_utf8(data), BucketName::new("one")) else { return };
    for kind in [PolicyKind::Bucket(&bucket), PolicyKind::Identity, PolicyKind::Trust] {
        assert_eq!(Policy::locate_fault_as(text, kind).is_some(), Policy::parse_as(text, kind).is_err());
    }
    if Policy::parse_as(text, PolicyKind::ReleasedBucket(&bucket)).is_ok() {
        assert!(Policy::parse(text, &bucket).is_ok(), "a stored policy can no longer be read");
    }
    if let Ok(policy) = Policy::parse(text, &bucket) {
        let rules = Rules {
            owner: TenantId::FIRST,
            restricted: policy.is_public(),
            policy: Some(Arc::new(policy)),
            lists: None,
        };
        for action in [Action::GetObject, Action::ListBucket] {
            let resource =
                Resource { bucket: &bucket, scope: Scope::of(action, Some("a/b/c")), rules: Some(&rules), acl: None };
            let known = [ConditionKey::SourceIp, ConditionKey::Referer, ConditionKey::UserAgent, ConditionKey::Prefix];
            let context = Context::new(known.map(|fact| (fact, "203.0.113.7".to_owned())));
            let _ = authorize(&Principal::new(Caller::Anonymous), action, &resource, &context);
        }
    }
}
