//! Operations that are served without `s3s`. None has a document. PutObject, GetObject, HeadObject and DeleteObject are frequent, and with
//! small objects do so little that a second reading of their head counts. `s3s` would drop the error code of HeadBucket, which access logs have,
//! and refuse conditions of RenameObject that HTTP allows.

use super::access::{self, AccessRequest};
use super::host::BaseDomains;
use super::object_request::ObjectRequest;
use super::operation::{BodyKind, Operation, Query};
use super::service::Caller;
use super::signed::SignedRequest;
use super::{buckets, delete, get, put, rename, route};
use crate::access_log::RequestLog;
use crate::features::Features;
use cairn_common::future::boxed;
use cairn_common::name::{FilePath, Key};
use http::Method;
use http::request::Parts;
use s3s::{HttpError, HttpResponse, S3Error, S3Result};
use std::sync::Arc;

/// What is known of such a request beside its head.
#[derive(Clone, Copy)]
pub(super) struct DirectRequest<'a> {
    pub(super) features: &'a Arc<Features>,
    pub(super) domains: &'a BaseDomains,
    /// One that [`serves`] is true of.
    pub(super) operation: &'static Operation,
    pub(super) query: Query<'a>,
    pub(super) log: &'a Arc<RequestLog>,
}

/// Whether an operation goes this way.
pub(super) fn serves(operation: &Operation) -> bool {
    matches!(operation.name, "PutObject" | "GetObject" | "HeadObject" | "DeleteObject" | "HeadBucket" | "RenameObject")
}

impl DirectRequest<'_> {
    /// Authorizes the request and does it. A refusal is an answer, as it is of `s3s`.
    pub(super) async fn answer(self, signed: SignedRequest, parts: Parts) -> Result<HttpResponse, HttpError> {
        let answer = self.run(signed, parts).await.or_else(S3Error::to_http_response);
        answer.map_err(|problem| HttpError::from_std_error(Box::new(problem)))
    }

    async fn run(self, signed: SignedRequest, mut parts: Parts) -> S3Result<HttpResponse> {
        let DirectRequest { features, domains, operation, query, log } = self;
        let (bucket, key) = route::subject(&parts.uri, &signed.headers, domains)?;
        let asked = AccessRequest {
            operation,
            signed: &signed,
            bucket: Some(bucket.as_str()),
            key: key.as_ref().map(Key::as_str),
            query,
            extensions: &parts.extensions,
            log,
        };
        let identity = access::authorize(features, asked).await?;
        let caller = Caller::new(features, identity, signed.headers, Some(Arc::clone(log)), &mut parts.extensions)?;
        // The rare and the large ones in a box, so that the future of the others stays small.
        let Some(key) = key else { return Box::pin(buckets::head_bucket(&caller, &bucket)).await };
        let request = ObjectRequest { path: FilePath { bucket, key }, query };
        match parts.method {
            _ if operation.body == BodyKind::Content => boxed(|| put::put_object(&caller, request.path)).await,
            Method::PUT => Box::pin(rename::rename_object(&caller, request.path)).await,
            Method::DELETE => delete::delete_object(&caller, request).await,
            Method::HEAD => get::head_object(&caller, request).await,
            _ => get::get_object(&caller, request).await,
        }
    }
}
