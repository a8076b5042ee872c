//! MinIO's administration API, as `mc admin` and MinIO's SDKs call it: a translator to the identities, quotas and status of the cluster.
//!
//! Its paths are those of objects in a bucket `minio`, so [`super::probe`] sends a request here only when there is none. The masters authorize
//! every step. A call of several steps is not atomic, and can be repeated.

mod access_keys;
mod attachments;
mod call;
mod error;
mod groups;
mod info;
mod listing;
mod policies;
mod quota;
mod route;
mod users;

use self::call::{Call, Cipher};
use self::error::AdminError;
use super::head::{self, Payload, Signer};
use super::operation::Query;
use super::signed::SignedRequest;
use super::{S3State, error as s3_error};
use crate::access_log::{RequestLog, observe};
use crate::api::Api;
use crate::context::RequestIdentity;
use crate::limits::MINIO_BODY_MAX_BYTES;
use crate::options::GatewayOptions;
use crate::request_facts::of_request;
use crate::upload::IncomingBody;
use axum::extract::Request;
use axum::response::Response;
use cairn_common::wire::master::RequestContext;
use http::StatusCode;
use http::request::Parts;
use ring::digest::{SHA256, digest};
use s3s::{S3ErrorCode, S3Result};
use std::sync::Arc;

/// What the calls of one gateway share.
pub(super) struct MinioAdmin {
    /// The gateway's, but for any region: MinIO's clients sign these calls for none.
    options: GatewayOptions,
    cipher: Cipher,
}

impl MinioAdmin {
    pub(super) fn new(options: &GatewayOptions) -> MinioAdmin {
        MinioAdmin { options: GatewayOptions { region: None, ..options.clone() }, cipher: Cipher::new() }
    }
}

/// Answers a request below `/minio/admin/`.
pub(super) async fn serve(door: &S3State, request: Request) -> Response {
    let busy = |log: &RequestLog| AdminError::from(s3_error::busy()).render(log);
    let answer = |request, log: Arc<RequestLog>| {
        Box::pin(async move { receive(door, request, &log).await.unwrap_or_else(|error| error.render(&log)) })
    };
    observe(&door.features.access_log, Api::S3, request, answer, busy).await
}

async fn receive(door: &S3State, request: Request, log: &RequestLog) -> Result<Response, AdminError> {
    let (mut parts, body) = request.into_parts();
    let body = door.features.uploads.body(&parts.headers, body, log.arrived());
    let route = route::find(&parts.method, parts.uri.path())?;
    log.set_operation(route.operation);
    let query = head::pairs(parts.uri.query().unwrap_or_default());
    let host = crate::request_facts::header(&parts.headers, "host").unwrap_or_default();
    let (identity, hash) = authenticate(door, &mut parts, &query, log).await?;
    let body = read(body, hash).await?;
    let context = &door.features.context;
    let call =
        Call { context, cipher: &door.minio.cipher, client: context.client_of(&identity), identity, host, query, body };
    (route.answer)(&call).await.map_err(|error| error.missing_as(route.missing))
}

/// The caller, and the SHA-256 of the body that it signed.
async fn authenticate(
    door: &S3State,
    parts: &mut Parts,
    query: Query<'_>,
    log: &RequestLog,
) -> S3Result<(RequestIdentity, [u8; 32])> {
    let head = head::read(parts, query, &door.minio.options, &door.domains)?;
    let (Signer::Version4(_), Some((access, how)), Payload::Hash(hash)) =
        (&head.signer, head.signer.access(), head.payload)
    else {
        let message = "Sign the call with AWS4-HMAC-SHA256, and state the SHA-256 of its body in x-amz-content-sha256";
        return Err(s3_error::error(S3ErrorCode::AccessDenied, message));
    };
    log.set_access(access, how);
    log.set_payload(head.payload.name());
    let (context, facts) = (&door.features.context, of_request(parts));
    SignedRequest::verify(context, parts, query, &head.signer).await?;
    let key = context.credentials.find(access).await.map_err(s3_error::credential)?;
    if !door.features.access_log.admit(log, &key) {
        return Err(s3_error::busy());
    }
    Ok((RequestIdentity::new(Some(key), RequestContext { access: None, action: None, owner: None, facts }), hash))
}

async fn read(mut body: IncomingBody, hash: [u8; 32]) -> S3Result<Vec<u8>> {
    let mut bytes = Vec::new();
    while let Some(piece) = body.next().await.map_err(|problem| s3_error::body(&problem))? {
        if bytes.len() + piece.len() > MINIO_BODY_MAX_BYTES {
            let message = format!("The body of a call has at most {MINIO_BODY_MAX_BYTES} bytes");
            return Err(s3_error::error(S3ErrorCode::EntityTooLarge, message));
        }
        bytes.extend_from_slice(&piece);
    }
    if digest(&SHA256, &bytes).as_ref() != hash {
        return Err(s3_error::custom(
            "XAmzContentSHA256Mismatch",
            StatusCode::BAD_REQUEST,
            "The body is not the one that was signed",
        ));
    }
    Ok(bytes)
}
