//! `x-amz-` parameters of a query that count as the header of that name. SDKs put headers of a request whose URL they sign there (metadata,
//! ACLs, tags), and the user of the URL sends none of them. The signature covers the query, so what is in it is as good as a header.

use super::error::error;
use super::operation::{Query, is_header};
use crate::checksum::{Algorithm, Hasher};
use http::request::Parts;
use http::{HeaderName, HeaderValue};
use s3s::{S3ErrorCode, S3Result};

/// Parameters that are the signature itself.
const SIGNING: &[&str] = &[
    "x-amz-algorithm",
    "x-amz-content-sha256",
    "x-amz-credential",
    "x-amz-date",
    "x-amz-expires",
    "x-amz-security-token",
    "x-amz-signature",
    "x-amz-signedheaders",
];

/// Puts those into the head that the signature names as headers: it can only be checked with them.
pub(crate) fn add_signed(parts: &mut Parts, query: Query<'_>) -> S3Result<()> {
    let signed = query.iter().find(|(name, _)| name == "X-Amz-SignedHeaders");
    let signed: Vec<&str> = signed.map(|(_, names)| names.split(';').collect()).unwrap_or_default();
    add(parts, query, |name, _| signed.contains(&name))
}

/// Puts the others into the head, once it was read who signed it. The SDK for JavaScript adds a checksum of the body, which it does not have
/// when it makes the URL: so it is that of no bytes, and S3 does not look at it.
pub(crate) fn add_others(parts: &mut Parts, query: Query<'_>) -> S3Result<()> {
    let is_of_nothing =
        |algorithm: Algorithm, value: &str| algorithm.decode(value) == Some(Hasher::new(algorithm).finish());
    add(parts, query, |name, value| match Algorithm::from_header(name) {
        Some(algorithm) => !is_of_nothing(algorithm, value),
        None => name != "x-amz-sdk-checksum-algorithm",
    })
}

fn add(parts: &mut Parts, query: &[(String, String)], wanted: impl Fn(&str, &str) -> bool) -> S3Result<()> {
    let signs = |name: &str| SIGNING.iter().any(|signing| signing.eq_ignore_ascii_case(name));
    for (name, value) in query.iter().filter(|(name, _)| is_header(name) && !signs(name)) {
        let name = name.to_ascii_lowercase();
        if !wanted(&name, value) {
            continue;
        }
        let invalid = |why: &str| error(S3ErrorCode::InvalidArgument, format!("A parameter {why}"));
        let unusable = |_| invalid("whose name begins with x-amz- cannot be a header");
        let header = HeaderName::from_bytes(name.as_bytes()).map_err(unusable)?;
        let value =
            HeaderValue::from_bytes(value.trim().as_bytes()).map_err(|_| invalid("has bytes that no header has"))?;
        if *parts.headers.entry(&header).or_insert_with(|| value.clone()) != value {
            return Err(invalid(&format!("and a header contradict each other: {header}")));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn added(uri: &str, header: Option<&'static str>) -> S3Result<Vec<(String, String)>> {
        let mut request = http::Request::builder().uri(uri);
        if let Some(value) = header {
            request = request.header("x-amz-meta-a", value);
        }
        let (mut parts, ()) = request.body(()).unwrap().into_parts();
        let query = super::super::head::pairs(parts.uri.query().unwrap_or_default());
        add_signed(&mut parts, &query)?;
        add_others(&mut parts, &query)?;
        let text = |(name, value): (&HeaderName, &HeaderValue)| (name.to_string(), value.to_str().unwrap().to_owned());
        Ok(parts.headers.iter().map(text).collect())
    }

    #[test]
    fn parameters_are_headers_but_for_those_that_sign() {
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let query = "/b/k?X-Amz-Date=1&X-Amz-SignedHeaders=host&X-Amz-Acl=private&x-amz-meta-a=1%202&prefix=x";
        assert_eq!(added(query, None).unwrap(), [pair("x-amz-acl", "private"), pair("x-amz-meta-a", "1 2")]);
        assert_eq!(added("/b/k?x-amz-meta-a=1", Some("1")).unwrap(), [pair("x-amz-meta-a", "1")]);
        for (query, header) in [("a=1", Some("2")), ("a=1&x-amz-meta-a=2", None), ("a=%0A1%0A2", None), ("%20=1", None)]
        {
            assert!(added(&format!("/b/k?x-amz-meta-{query}"), header).is_err(), "{query}");
        }
    }

    #[test]
    fn a_checksum_of_no_body_is_none() {
        let query = |value| format!("/b/k?x-amz-checksum-crc32={value}&x-amz-sdk-checksum-algorithm=CRC32");
        assert_eq!(added(&query("AAAAAA%3D%3D"), None).unwrap(), []);
        let other = added(&query("y%2FQ5Jg%3D%3D"), None).unwrap();
        assert_eq!(other, [("x-amz-checksum-crc32".to_owned(), "y/Q5Jg==".to_owned())]);
    }
}
