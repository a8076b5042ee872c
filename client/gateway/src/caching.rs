//! What caches between a gateway and its clients are told.

use http::header::VARY;
use http::{HeaderMap, HeaderValue};

/// For the answer to a request with an `Authorization` header. RFC 9111 forbids a shared cache to give that to others, but nginx does so unless
/// `Vary` names the header. `Cache-Control` is no place for this: clients take it for an attribute of the file.
pub(crate) fn vary_by_authorization(headers: &mut HeaderMap) {
    // In one line: nginx before 1.23 heeds only the last.
    let mut names = Vec::with_capacity(32);
    for value in headers.get_all(VARY) {
        if value == "*" {
            return;
        }
        names.extend_from_slice(value.as_bytes());
        names.extend_from_slice(b", ");
    }
    names.extend_from_slice(b"Authorization");
    headers.insert(VARY, HeaderValue::from_bytes(&names).expect("values with commas between them are one"));
}
