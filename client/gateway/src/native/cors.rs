//! CORS of the native API, by the same rules of a bucket as for S3.
//!
//! Two things differ. Rules cannot name PATCH, so every request of a resumable upload counts as what the whole amounts to: a PUT or a POST.
//! And no answer allows credentials: a browser that remembers an access key must not lend it to the scripts of another origin.

use super::problem::{Outcome, Problem};
use super::resource;
use crate::context::GatewayContext;
use crate::cors::CrossOrigin;
use axum::response::{IntoResponse as _, Response};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, StatusCode, header};

/// The API's own headers, without which scripts could neither read a receipt nor resume an upload.
const EXPOSED: &str = "ETag, Location, Content-Location, Content-Range, Content-Disposition, Accept-Ranges, Link, Repr-Digest, \
                       Retry-After, X-Commit, X-Version, X-Replicas-Durable, X-Request-Id, Tus-Resumable, Tus-Version, Tus-Extension, \
                       Tus-Max-Size, Upload-Offset, Upload-Length, Upload-Defer-Length, Upload-Metadata, Upload-Expires";

/// The headers that let a script see the answer to a request; `None`: it is of no script, or no rule is for it.
pub(super) async fn headers(context: &GatewayContext, parts: &Parts) -> Outcome<Option<HeaderMap>> {
    let bucket = || Some(resource::read(&parts.uri).ok()?.0.place()?.0.clone());
    let Some(script) = CrossOrigin::to(parts, bucket) else { return Ok(None) };
    let found = if parts.uri.path().starts_with(resource::UPLOADS) {
        script.headers_as(context, &["PUT", "POST"], "POST, HEAD, PATCH, DELETE, OPTIONS").await?
    } else {
        script.headers(context).await?
    };
    Ok(found.map(|mut headers| {
        headers.remove(header::ACCESS_CONTROL_ALLOW_CREDENTIALS);
        headers.append(header::ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static(EXPOSED));
        headers
    }))
}

/// Whether a browser asks if a request may follow. Other requests with OPTIONS are those of tus.
pub(super) fn is_preflight(parts: &Parts) -> bool {
    CrossOrigin::is_question(parts)
        && [header::ORIGIN, header::ACCESS_CONTROL_REQUEST_METHOD].iter().all(|name| parts.headers.contains_key(name))
}

/// The answer to a preflight, to which its [`headers`] are added.
pub(super) fn preflight(headers: &Outcome<Option<HeaderMap>>) -> Outcome<Response> {
    if headers.as_ref().map_err(Problem::clone)?.is_some() {
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    let detail =
        "No CORS rule of the bucket allows this origin, method and headers. Rules are set with S3's PutBucketCors.";
    Err(Problem::new(StatusCode::FORBIDDEN, "cors", "The origin is not allowed", detail))
}
