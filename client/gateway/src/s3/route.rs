//! Which operation a request asks for, found in the table of [`operation`](super::operation) before anything else looks at the request.
//!
//! `s3s` finds it again on its own, and takes a request with an unknown sub-resource for one without: `PUT /b/k?…` would store an
//! empty object, `DELETE /b?…` remove the bucket. So such requests are refused here, and the two findings are compared ([`super::access`])
//! wherever `s3s` takes part.

use super::dto;
use super::error::unsupported;
use super::host::BaseDomains;
use super::operation::{Level, Operation, Query};
use cairn_common::name::{BucketName, Key};
use http::request::Parts;
use http::{HeaderMap, Uri, header};
use percent_encoding::percent_decode_str;
use s3s::{S3Error, S3ErrorCode, S3Result};

/// Finds the operation, and refuses a request for an unknown one, or for more than one.
pub(crate) fn route(
    parts: &Parts,
    query: Query<'_>,
    domains: &BaseDomains,
    is_signed: bool,
) -> S3Result<&'static Operation> {
    let found = Operation::find(&parts.method, level(parts, domains), query, &parts.headers);
    let operation = found.ok_or_else(|| unsupported("This operation"))?;
    operation.check(query, &parts.headers, is_signed)?;
    Ok(operation)
}

/// What the path names, as `s3s` reads paths: decoded once, then split.
fn level(parts: &Parts, domains: &BaseDomains) -> Level {
    let path = percent_decode_str(parts.uri.path()).decode_utf8_lossy();
    let (bucket, key) = domains.split(parts.headers.get(header::HOST), &path);
    match (&*bucket, key) {
        ("", "") => Level::Service,
        (_, "") => Level::Bucket,
        _ => Level::Object,
    }
}

/// The bucket that a request names, and the key, unless it is of [`Level::Bucket`].
pub(super) fn subject(uri: &Uri, headers: &HeaderMap, domains: &BaseDomains) -> S3Result<(BucketName, Option<Key>)> {
    // The target `*` is the server itself, and no key of the bucket that the host names.
    let path = percent_decode_str(uri.path()).decode_utf8().ok().filter(|path| path.starts_with('/'));
    let path = path.ok_or_else(|| S3Error::new(S3ErrorCode::InvalidURI))?;
    let (bucket, key) = domains.split(headers.get(header::HOST), &path);
    match key {
        "" => Ok((dto::bucket(&bucket)?, None)),
        key => dto::path(&bucket, key).map(|path| (path.bucket, Some(path.key))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The operation of a signed request, or the code of its refusal.
    fn of(method: &str, uri: &str, headers: &[(&'static str, &'static str)]) -> String {
        asked(method, uri, headers, true)
    }

    fn asked(method: &str, uri: &str, headers: &[(&'static str, &'static str)], is_signed: bool) -> String {
        let (mut parts, ()) = http::Request::builder().method(method).uri(uri).body(()).unwrap().into_parts();
        parts.headers = headers.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect();
        let query = super::super::head::pairs(parts.uri.query().unwrap_or_default());
        let found = route(&parts, &query, &BaseDomains::new(&["s3.test".to_owned()]), is_signed);
        found.map_or_else(|refusal| refusal.code().as_str().to_owned(), |operation| operation.name.to_owned())
    }

    #[test]
    fn a_request_is_for_what_its_path_names() {
        for (uri, name) in [
            ("/b/k", "PutObject"),
            ("/b/k/", "PutObject"),
            ("/b//", "PutObject"),
            ("/b%2Fk", "PutObject"),
            ("/b/k?x-id=PutObject", "PutObject"),
            ("/b/k?partNumber=1&uploadId=x", "UploadPart"),
            ("/b", "CreateBucket"),
            ("/b/", "CreateBucket"),
            ("/", "NotImplemented"),
        ] {
            assert_eq!(of("PUT", uri, &[]), name, "{uri}");
        }
        let host = |host| [("host", host)];
        assert_eq!(of("PUT", "/k", &host("b.s3.test")), "PutObject");
        assert_eq!(of("PUT", "/", &host("b.s3.test")), "CreateBucket");
        assert_eq!(of("PUT", "/b", &host("s3.test")), "CreateBucket");
        assert_eq!(of("GET", "/", &[]), "ListBuckets");
    }

    #[test]
    fn the_path_of_an_object_is_decoded_once_and_never_tidied() {
        let named = |host: &str, uri: &str| {
            let headers = HeaderMap::from_iter([(header::HOST, host.parse().unwrap())]);
            match subject(&uri.parse().unwrap(), &headers, &BaseDomains::new(&["s3.test".to_owned()])) {
                Ok((bucket, key)) => format!("{bucket} {}", key.unwrap().as_str()),
                Err(refusal) => refusal.code().as_str().to_owned(),
            }
        };
        for (uri, wanted) in [
            ("/box/a/b?c", "box a/b"),
            ("/box%2Fa%252F+", "box a%2F+"),
            ("/box//a/../b/", "box /a/../b/"),
            ("/box/%FF", "InvalidURI"),
            ("//box/a", "InvalidBucketName"),
            (&format!("/box/{}", "k".repeat(1025)), "KeyTooLongError"),
        ] {
            assert_eq!(named("s3.test", uri), wanted, "{uri}");
        }
        assert_eq!(named("box.s3.test:9000", "//a/b"), "box /a/b");
    }

    #[test]
    fn headers_tell_copies_names_and_forms_apart() {
        let copy = [("x-amz-copy-source", "b/o")];
        assert_eq!(of("PUT", "/b/k", &copy), "CopyObject");
        assert_eq!(of("PUT", "/b/k?partNumber=1&uploadId=x", &copy), "UploadPartCopy");
        let rename = [("x-amz-rename-source", "o")];
        assert_eq!(of("PUT", "/b/k?renameObject", &rename), "RenameObject");
        for (method, uri) in [("PUT", "/b?renameObject"), ("DELETE", "/b/k?renameObject"), ("PUT", "/b/k")] {
            assert_eq!(of(method, uri, &rename), "NotImplemented", "{method} {uri}");
        }
        assert_eq!(of("PUT", "/b/k?renameObject", &[]), "NotImplemented");
        let form = [("content-type", "Multipart/form-data; boundary=x")];
        assert_eq!(of("POST", "/b", &form), "PostObject");
        for uri in ["/b/k", "/b?abac", "/b?delete", "/"] {
            assert_eq!(of("POST", uri, &form), "NotImplemented", "{uri}");
        }
    }

    #[test]
    fn a_write_asks_for_nothing_beside_its_operation() {
        for (method, uri) in [
            ("PUT", "/b/k?encryption"),
            ("PUT", "/b/k?policy="),
            ("PUT", "/b/k?policy=x"),
            ("PUT", "/b/k?acl&tagging"),
            ("PUT", "/b/k?partNumber=1"),
            ("PUT", "/b/k?uploadId="),
            ("PUT", "/b/k?of-a-newer-S3"),
            ("DELETE", "/b/k?retention"),
            ("DELETE", "/b/k?annotation&annotationName=x"),
            ("DELETE", "/b?versioning"),
            ("POST", "/b/k?uploads&restore"),
        ] {
            assert_eq!(of(method, uri, &[]), "NotImplemented", "{method} {uri}");
        }
        assert_eq!(of("PUT", "/b/k?versionId=null", &[]), "InvalidArgument");
        assert_eq!(of("PUT", "/b/k?versionId=", &[]), "PutObject");
        assert_eq!(of("PUT", "/b/k?tagging&versionId=null", &[]), "PutObjectTagging");
        assert_eq!(of("DELETE", "/b/k?versionId=null&v=3", &[]), "DeleteObject");
    }

    #[test]
    fn a_write_takes_the_headers_of_its_operation() {
        for (name, refused) in [
            ("x-amz-meta-a", false),
            ("x-amz-checksum-crc32", false),
            ("x-amz-expected-bucket-owner", false),
            ("x-amz-checksum-sha512", true),
            ("x-amz-object-lock-event-hold", true),
            ("x-amz-copy-source-if-match", true),
            ("x-amz-of-a-newer-s3", true),
        ] {
            assert_eq!(of("PUT", "/b/k", &[(name, "x")]) == "NotImplemented", refused, "{name}");
            assert_eq!(of("PUT", "/b/k", &[(name, "")]), "PutObject", "an empty {name} asks for nothing");
            assert_eq!(of("GET", "/b/k", &[(name, "x")]), "GetObject");
        }
        assert_eq!(of("DELETE", "/b/k", &[("x-amz-meta-a", "x")]), "NotImplemented");
    }

    #[test]
    fn reads_ignore_what_is_no_subresource_of_what_they_read() {
        for query in [
            "1491402855",
            "download",
            "v=",
            "x=1&fbclid",
            "acl-x",
            "policy",
            "part=2",
            "versionId=null",
            "partNumber=1",
        ] {
            assert_eq!(of("GET", &format!("/b/k?{query}"), &[]), "GetObject", "{query}");
            assert_eq!(of("HEAD", &format!("/b/k?{query}"), &[]), "HeadObject", "{query}");
        }
        assert_eq!(of("GET", "/b?1491402855", &[]), "ListObjects");
        for uri in ["/b/k?annotation", "/b/k?encryption=", "/b?abac", "/b?session", "/b/k?acl&tagging"] {
            assert_eq!(of("GET", uri, &[]), "NotImplemented", "{uri}");
        }
    }

    #[test]
    fn only_who_signs_says_what_a_browser_takes_an_object_for() {
        let uri = "/b/k?response-content-type=text%2Fhtml";
        assert_eq!(
            (asked("GET", uri, &[], false), asked("GET", uri, &[], true)),
            ("InvalidRequest".into(), "GetObject".into())
        );
        assert_eq!(asked("GET", "/b/k?response=1", &[], false), "GetObject");
    }

    #[test]
    fn every_row_is_found_by_what_it_asks_for() {
        for row in crate::s3::operation::OPERATIONS {
            let (headers, query): (Vec<_>, Vec<_>) = row.must().partition(|word| word.starts_with("x-amz-"));
            let pair = |word: &str| {
                word.split_once('=')
                    .map_or((word.to_owned(), String::new()), |(name, value)| (name.into(), value.into()))
            };
            let query: Vec<_> = query.into_iter().map(pair).collect();
            let headers: HeaderMap =
                headers.into_iter().map(|name| (name.parse().unwrap(), "x".parse().unwrap())).collect();
            let found = Operation::find(&row.method.parse().unwrap(), row.level, &query, &headers).unwrap();
            assert_eq!(found.name, row.name);
            assert!(row.check(&query, &headers, true).is_ok(), "{}", row.name);
        }
    }
}
