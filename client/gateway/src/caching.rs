//! What a caching proxy is told.
//!
//! RFC 9111 forbids a shared cache to give others the answer to a request with an `Authorization` header, but nginx does so. It has a header of its
//! own against that. `Cache-Control` would not do, as clients take it for an attribute of the file, and `Vary` keeps the value that releases gave.

use http::header::AUTHORIZATION;
use http::{HeaderMap, HeaderName, HeaderValue};

static CUSTOMER_KEY: HeaderName = HeaderName::from_static("x-amz-server-side-encryption-customer-key");

/// Whether a request has a header by which it may get what others do not.
pub(crate) fn has_secret(request: &HeaderMap) -> bool {
    request.contains_key(AUTHORIZATION) || request.contains_key(&CUSTOMER_KEY)
}

/// Keeps nginx from caching an answer.
pub(crate) fn forbid(answer: &mut HeaderMap) {
    answer.insert(const { HeaderName::from_static("x-accel-expires") }, HeaderValue::from_static("0"));
}
