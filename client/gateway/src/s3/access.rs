//! Identifies and authorizes the caller: after the head of a request is known and before any of its body is read.
//!
//! The table of [`super::operation`] defines the operations. `s3s` finds the operation on its own; where it finds another one than
//! the table, nothing is done, so a new release of `s3s` opens nothing. [`authorize`] also serves the operations that do without it.

use super::dto;
use super::error::{self, denied, unsupported};
use super::operation::{OPERATIONS, Operation, Query};
use super::request_context::{self, EXPECTED_OWNER};
use super::service::PENDING;
use super::signed::SignedRequest;
use crate::access_log::RequestLog;
use crate::context::{GatewayContext, RequestIdentity};
use crate::features::Features;
use crate::import::Fetched;
use async_trait::async_trait;
use cairn_common::ids::TenantId;
use cairn_common::listen::Peer;
use cairn_common::name::BucketName;
use cairn_common::policy::Action;
use cairn_common::wire::master::{Right, ServedRequest};
use http::Extensions;
use s3s::S3Result;
use s3s::access::{S3Access, S3AccessContext};
use s3s::auth::{S3Auth, SecretKey};
use std::sync::Arc;

/// All operations, each with the right that it needs.
pub(crate) fn operations() -> impl Iterator<Item = (&'static str, Option<Right>)> {
    OPERATIONS.iter().map(|operation| (operation.name, operation.right()))
}

/// `s3s` asks [`Access`] only if it has a source of secrets. It sees no signature, and so never needs one.
pub(crate) struct NoSecrets;

#[async_trait]
impl S3Auth for NoSecrets {
    async fn get_secret_key(&self, _: &str) -> S3Result<SecretKey> {
        Err(denied())
    }
}

/// Decides whether a correctly signed request may proceed.
pub(crate) struct Access(pub(crate) Arc<Features>);

#[async_trait]
impl S3Access for Access {
    async fn check(&self, context: &mut S3AccessContext<'_>) -> S3Result<()> {
        let mut extensions = std::mem::take(context.extensions_mut());
        let operation = *extensions.get::<&'static Operation>().ok_or_else(denied)?;
        if operation.name != context.s3_op().name() {
            return Err(unsupported("A request that could be for two operations"));
        }
        let query = super::head::pairs(context.uri().query().unwrap_or_default());
        let request = AccessRequest {
            operation,
            signed: extensions.get::<Arc<SignedRequest>>().ok_or_else(denied)?,
            bucket: context.s3_path().get_bucket_name(),
            key: context.s3_path().get_object_key(),
            query: &query,
            extensions: &extensions,
            log: extensions.get::<Arc<RequestLog>>().ok_or_else(denied)?,
        };
        let identity = authorize(&self.0, request).await?;
        extensions.insert(identity);
        *context.extensions_mut() = extensions;
        Ok(())
    }
}

/// A request that is to be authorized.
pub(super) struct AccessRequest<'a> {
    pub(super) operation: &'static Operation,
    pub(super) signed: &'a SignedRequest,
    /// What its path names.
    pub(super) bucket: Option<&'a str>,
    pub(super) key: Option<&'a str>,
    pub(super) query: Query<'a>,
    /// Those of the request: how it came.
    pub(super) extensions: &'a Extensions,
    pub(super) log: &'a Arc<RequestLog>,
}

/// Who asks, unless that is known by now to have no right to. An object that the operation looks at is taken over from an old store first.
pub(super) async fn authorize(features: &Features, request: AccessRequest<'_>) -> S3Result<RequestIdentity> {
    let AccessRequest { operation, signed, bucket, key, query, extensions, log } = request;
    let credential = match &signed.access {
        // Just looked up for the signature; at worst this repeats the lookup.
        Some(access) => Some(features.context.credentials.find(access).await.map_err(error::credential)?),
        None => None,
    };
    if let Some(key) = &credential {
        if let Some(notes) = log.notes() {
            notes.set_requester(key.principal.tenant);
        }
        if !features.access_log.admit(log, key) {
            return Err(error::busy());
        }
    }
    let access = credential.as_ref().and_then(|key| key.principal.access());
    let peer = extensions.get::<Peer>().copied();
    let mut served = ServedRequest::from(request_context::of_operation(operation, access, (signed, query), peer));
    let action = served.context.action;
    // Only a change causes events.
    if operation.changes() {
        served.id = Some(log.id.clone());
        served.region = Some(features.context.options.region().to_owned());
    }
    let identity = RequestIdentity::new(credential, served).noting_acls(log.by_acl());
    if !is_judged_later(operation, &identity) {
        match (action, bucket.map(BucketName::new)) {
            (Some(action), Some(Ok(bucket))) => {
                let name = if operation.lists() { Some(prefix(query)) } else { key };
                let owner = dto::stated_owner(&signed.headers, EXPECTED_OWNER);
                must(&features.context, &identity, action, (&bucket, name), owner).await?;
            }
            _ if identity.is_nobody() => return Err(denied()),
            _ => {}
        }
    }
    if operation.looks_at_object(&signed.headers) && extensions.get::<Fetched>().is_none() {
        let path = bucket.zip(key).map(|(bucket, key)| dto::path(bucket, key)).transpose()?;
        if let Some((path, action)) = path.zip(action) {
            let (old_stores, client) = (&features.old_stores, features.context.client_of(&identity));
            let settled = match signed.headers.contains_key(PENDING) {
                true => Box::pin(old_stores.settle_all(&client, &path)).await,
                false => Box::pin(old_stores.settle(&client, action, &path)).await,
            };
            settled.map_err(error::old_store)?;
        }
    }
    Ok(identity)
}

/// Refuses what the caller may not do, as far as is known now, and a bucket that lacks the expected owner.
pub(super) async fn must(
    context: &GatewayContext,
    identity: &RequestIdentity,
    action: Action,
    (bucket, name): (&BucketName, Option<&str>),
    owner: Option<TenantId>,
) -> S3Result<()> {
    let found = match owner {
        None => context.authorize(identity, action, (bucket, name)).await,
        Some(_) => context.client_of(identity).check_access(bucket, name, action.right(), action).await,
    };
    dto::must_own(owner, found.map_err(error::operation)?)
}

/// The prefix of a listing.
fn prefix(query: Query<'_>) -> &str {
    query.iter().find(|(name, _)| name == "prefix").map_or("", |(_, prefix)| prefix)
}

/// Operations that their first call to the masters authorizes: reading, which a bucket can make public, and what
/// a key does to several objects.
fn is_judged_later(operation: &Operation, identity: &RequestIdentity) -> bool {
    matches!(operation.name, "GetObject" | "HeadObject") || (operation.is_batch() && !identity.is_nobody())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request_metrics::class;

    #[test]
    fn operations_are_told_apart_by_what_their_time_depends_on() {
        for (name, wanted) in [
            ("GetObject", "read"),
            ("PutObject", "write"),
            ("UploadPart", "write"),
            ("DeleteObjects", "delete"),
            ("ListObjectsV2", "list"),
            ("GetBucketPolicy", "other"),
        ] {
            assert!(operations().any(|(known, _)| known == name), "{name} is none");
            assert_eq!(class(name), wanted, "{name}");
        }
        assert_eq!((class("ListEvents"), class("-")), ("other", "other"));
    }
}
