//! What caches between a gateway and its clients are told.
//!
//! RFC 9111 forbids a shared cache to give others the answer to a request with an `Authorization` header, but nginx does so unless `Vary` names
//! the header. `Cache-Control` is no place for this: clients take it for an attribute of the file.

use http::header::{AUTHORIZATION, VARY};
use http::{HeaderMap, HeaderName, HeaderValue};

static CUSTOMER_KEY: HeaderName = HeaderName::from_static("x-amz-server-side-encryption-customer-key");

/// The names of the headers by which a request may get what others do not, as `Vary` lists them; `None`: it has no such header.
pub(crate) fn secret_headers(request: &HeaderMap) -> Option<&'static str> {
    if request.contains_key(&CUSTOMER_KEY) {
        return Some("Authorization, X-Amz-Server-Side-Encryption-Customer-Key");
    }
    request.contains_key(AUTHORIZATION).then_some("Authorization")
}

/// Adds `names` to what an answer varies by, all in one line: nginx before 1.23 heeds only the last.
pub(crate) fn vary_by(answer: &mut HeaderMap, names: &'static str) {
    let mut all = Vec::with_capacity(32);
    for value in answer.get_all(VARY) {
        if value == "*" {
            return;
        }
        all.extend_from_slice(value.as_bytes());
        all.extend_from_slice(b", ");
    }
    all.extend_from_slice(names.as_bytes());
    answer.insert(VARY, HeaderValue::from_bytes(&all).expect("values with commas between them are one"));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn varies(request: &HeaderName, before: &[&'static str]) -> Vec<String> {
        let request = HeaderMap::from_iter([(request.clone(), HeaderValue::from_static("secret"))]);
        let mut answer = HeaderMap::from_iter(before.iter().map(|value| (VARY, HeaderValue::from_static(value))));
        vary_by(&mut answer, secret_headers(&request).unwrap());
        answer.get_all(VARY).iter().map(|value| value.to_str().unwrap().to_lowercase()).collect()
    }

    #[test]
    fn an_answer_varies_by_the_secrets_of_its_request_in_one_line() {
        assert_eq!(secret_headers(&HeaderMap::new()), None);
        assert_eq!(varies(&AUTHORIZATION, &["Origin", "Accept"]), ["origin, accept, authorization"]);
        assert_eq!(varies(&AUTHORIZATION, &["*"]), ["*"]);
        assert!(varies(&CUSTOMER_KEY, &[])[0].ends_with(CUSTOMER_KEY.as_str()));
    }
}
