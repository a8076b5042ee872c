//! Signature Version 2: an HMAC-SHA1 of a text with what decides what a request does. boto3 signs URLs and forms with it for `us-east-1` unless
//! configured otherwise ("Signing and authenticating REST requests", Amazon S3 User Guide).
//!
//! `s3s` knows it too, but accepts a URL with an added sub-resource that was not signed (`?retention`), and none with metadata in its
//! query. So the signature is checked here, and the request then proceeds without it ([`super::signed`]). What is read from the head is pure.

use super::error::{self, MISMATCH, error};
use super::head::only;
use super::host::BaseDomains;
use super::operation::{is_header, is_subresource};
use super::signed::without;
use crate::context::GatewayContext;
use crate::http_date;
use crate::limits::PRESIGN_MAX_S;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cairn_common::limits::CLOCK_SKEW_MS;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, header};
use ring::hmac;
use s3s::{S3ErrorCode, S3Result};
use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

/// Parameters that are the signature itself.
const PARAMETERS: [&str; 3] = ["AWSAccessKeyId", "Signature", "Expires"];

/// What begins the `Authorization` header.
pub(super) const SCHEME: &str = "AWS ";

/// `s3:authType` of a request that is signed there.
pub(super) const HEADER: &str = "REST-HEADER";

/// Whether a parameter says that a URL is signed this way. `Expires` alone may be an unrelated parameter.
pub(super) fn is_signature(name: &str) -> bool {
    name != "Expires" && PARAMETERS.contains(&name)
}

/// A head that says it was signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SignedText {
    /// By this access key.
    pub(crate) access: String,
    /// `s3:authType` of policies.
    pub(crate) auth_type: &'static str,
    valid: Validity,
    /// What must have been signed: one of these. A bucket alone may be signed with or without a trailing slash.
    texts: Vec<Vec<u8>>,
    signature: String,
}

/// When a signature is good, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Validity {
    /// Around the time at which it was made.
    Around(u64),
    /// Until then.
    Until(u64),
}

impl SignedText {
    /// That of an `Authorization` header: `AWS ACCESS:SIGNATURE`.
    pub(super) fn of_header(
        parts: &Parts,
        query: &[(String, String)],
        authorization: &str,
        domains: &BaseDomains,
    ) -> S3Result<SignedText> {
        let fields = authorization.strip_prefix(SCHEME).and_then(|fields| fields.rsplit_once(':'));
        let malformed = || error(S3ErrorCode::InvalidArgument, "The authorization header is not AWS ACCESS:SIGNATURE");
        let (access, signature) = fields.ok_or_else(malformed)?;
        let (amz_date, date) = (only(&parts.headers, "x-amz-date")?, only(&parts.headers, header::DATE.as_str())?);
        let message = "AWS authentication requires a valid Date or x-amz-date header";
        let signed = amz_date.or(date).and_then(http_date::parse).and_then(|date| date.duration_since(UNIX_EPOCH).ok());
        let signed_ms = signed.ok_or_else(|| error(S3ErrorCode::AccessDenied, message))?.as_secs() * 1000;
        // One that stands among the headers below does not stand here.
        let date = if amz_date.is_some() { "" } else { date.unwrap_or_default() };
        Ok(SignedText {
            access: access.to_owned(),
            auth_type: HEADER,
            valid: Validity::Around(signed_ms),
            texts: texts(parts, query, date, domains)?,
            signature: signature.to_owned(),
        })
    }

    /// That of a presigned URL.
    pub(super) fn of_query(parts: &Parts, query: &[(String, String)], domains: &BaseDomains) -> S3Result<SignedText> {
        let [access, signature, expires] = PARAMETERS.map(|name| {
            let mut values = query.iter().filter(|(other, _)| other == name).map(|(_, value)| value.as_str());
            values.next().filter(|value| !value.is_empty() && values.next().is_none())
        });
        let (Some(access), Some(signature), Some(expires)) = (access, signature, expires) else {
            let message =
                "Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters, each once";
            return Err(error(S3ErrorCode::AccessDenied, message));
        };
        // "+1" parses as a number.
        let seconds = Some(expires).filter(|expires| expires.bytes().all(|byte| byte.is_ascii_digit()));
        let until_ms = seconds.and_then(|seconds| seconds.parse::<u64>().ok()?.checked_mul(1000));
        let message = "Expires must be a time in seconds since 1970";
        Ok(SignedText {
            access: access.to_owned(),
            auth_type: "REST-QUERY-STRING",
            valid: Validity::Until(until_ms.ok_or_else(|| error(S3ErrorCode::AccessDenied, message))?),
            texts: texts(parts, query, expires, domains)?,
            signature: signature.to_owned(),
        })
    }

    /// Whether the access key signed it, for now.
    pub(super) async fn verify(&self, context: &GatewayContext) -> S3Result<()> {
        self.valid.check(context.clock.wall_ms())?;
        let credential = context.credentials.find(&self.access).await.map_err(error::credential)?;
        if self.is_made_with(&credential.secret) {
            Ok(())
        } else {
            Err(error(S3ErrorCode::SignatureDoesNotMatch, MISMATCH))
        }
    }

    fn is_made_with(&self, secret: &str) -> bool {
        self.texts.iter().any(|text| is_signed(text, secret, &self.signature))
    }
}

/// Whether `signature` is that of a text. Takes as long for every wrong one.
pub(super) fn is_signed(text: &[u8], secret: &str, signature: &str) -> bool {
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret.as_bytes());
    STANDARD.decode(signature).is_ok_and(|signature| hmac::verify(&key, text, &signature).is_ok())
}

impl Validity {
    fn check(self, now_ms: u64) -> S3Result<()> {
        match self {
            Validity::Around(signed_ms) if signed_ms.abs_diff(now_ms) > CLOCK_SKEW_MS => {
                Err(error(S3ErrorCode::RequestTimeTooSkewed, "request time is too far from server time"))
            }
            Validity::Around(_) => Ok(()),
            Validity::Until(until_ms) => check_end(until_ms, now_ms),
        }
    }
}

/// Whether what was signed until then is good now. When it was signed is not known; it could not have been signed for longer than by Version 4.
pub(super) fn check_end(until_ms: u64, now_ms: u64) -> S3Result<()> {
    if now_ms > until_ms {
        return Err(error(S3ErrorCode::AccessDenied, "Request has expired"));
    }
    if until_ms - now_ms > u64::from(PRESIGN_MAX_S) * 1000 + CLOCK_SKEW_MS {
        let message = "The signature ends later than a week (604800 seconds) from now; sign for a shorter time";
        return Err(error(S3ErrorCode::AccessDenied, message));
    }
    Ok(())
}

/// What a request must have been signed with. `time`: when, or until when.
fn texts(parts: &Parts, query: &[(String, String)], time: &str, domains: &BaseDomains) -> S3Result<Vec<Vec<u8>>> {
    let mut text = format!("{}\n", parts.method).into_bytes();
    for name in ["content-md5", "content-type"] {
        text.extend(parts.headers.get(name).map(HeaderValue::as_bytes).unwrap_or_default());
        text.push(b'\n');
    }
    text.extend(format!("{time}\n").as_bytes());
    for (name, value) in amz_headers(&parts.headers, query) {
        text.extend([name.as_bytes(), b":", &value, b"\n"].concat());
    }
    let (mut paths, subresources) = (vec![path(parts, domains)], subresources(query)?);
    if !paths[0][1..].contains('/') {
        paths.push(format!("{}/", paths[0]));
    }
    Ok(paths.iter().map(|path| [&text, path.as_bytes(), subresources.as_bytes()].concat()).collect())
}

/// Names and values of all `x-amz-` headers, those that stand in the query among them. What stands at both places is one header; that they do not contradict
/// each other is seen to by [`super::query_headers`].
fn amz_headers(headers: &HeaderMap, query: &[(String, String)]) -> BTreeMap<String, Vec<u8>> {
    let mut found: BTreeMap<String, Vec<u8>> = BTreeMap::new();
    for name in headers.keys().filter(|name| name.as_str().starts_with("x-amz-")) {
        let values: Vec<&[u8]> = headers.get_all(name).iter().map(|value| value.as_bytes().trim_ascii()).collect();
        found.insert(name.to_string(), values.join(&b','));
    }
    for (name, value) in query.iter().filter(|(name, _)| is_header(name)) {
        found.entry(name.to_ascii_lowercase()).or_insert_with(|| value.trim().as_bytes().to_vec());
    }
    found
}

/// The path with its bucket, as it was sent.
fn path(parts: &Parts, domains: &BaseDomains) -> String {
    let host = parts.headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let bucket = domains.bucket(host).map(|bucket| format!("/{bucket}")).unwrap_or_default();
    format!("{bucket}{}", parts.uri.path())
}

/// The parameters that are signed, in the order of their names, with their values decoded. Others decide nothing but what a listing shows.
fn subresources(query: &[(String, String)]) -> S3Result<String> {
    let mut signed: Vec<_> = query.iter().filter(|(name, _)| is_subresource(name)).collect();
    // Values are signed without escapes, so the holder of a URL could drop a parameter by making it the end of the value before.
    let is_parameter = |piece: &str| is_subresource(piece.split_once('=').map_or(piece, |(name, _)| name));
    if let Some((name, _)) = signed.iter().find(|(_, value)| value.split('&').skip(1).any(is_parameter)) {
        let message = format!("The value of {name} looks like further parameters; sign it with Signature Version 4");
        return Err(error(S3ErrorCode::InvalidArgument, message));
    }
    signed.sort_by(|one, other| one.0.cmp(&other.0));
    let pair = |(name, value): &(String, String)| match value.as_str() {
        "" => name.clone(),
        value => format!("{name}={value}"),
    };
    let signed: Vec<String> = signed.into_iter().map(pair).collect();
    Ok(if signed.is_empty() { String::new() } else { format!("?{}", signed.join("&")) })
}

/// A request without its signature, which was checked: nothing takes it for one that it has to check.
pub(super) fn remove(parts: &mut Parts) {
    parts.headers.remove(header::AUTHORIZATION);
    parts.uri = without(&parts.uri, |name| PARAMETERS.contains(&name));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::s3::head::pairs;
    use crate::testing::headers;

    const ACCESS: &str = "AKIAIOSFODNN7EXAMPLE";
    const SECRET: &str = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
    /// What all URLs here are signed until, in seconds since 1970.
    const UNTIL: u64 = 1_767_225_600;
    const DATE: (&str, &str) = ("date", "Thu, 01 Jan 2026 00:00:00 GMT");

    type Headers<'a> = &'a [(&'static str, &'static str)];

    fn parts(method: &str, uri: &str, list: Headers<'_>) -> Parts {
        let (mut parts, ()) = http::Request::builder().method(method).uri(uri).body(()).unwrap().into_parts();
        parts.headers = headers(list);
        parts
    }

    /// Whether a URL is signed by the secret above. The authority of the address is its host.
    fn is_right(method: &str, uri: &str, list: Headers<'_>) -> bool {
        let mut parts = parts(method, uri, list);
        parts.headers.insert(header::HOST, parts.uri.host().unwrap().parse().unwrap());
        let query = pairs(parts.uri.query().unwrap());
        let text = SignedText::of_query(&parts, &query, &BaseDomains::new(&["s3.test".to_owned()])).unwrap();
        assert_eq!((text.access.as_str(), text.valid), (ACCESS, Validity::Until(UNTIL * 1000)));
        text.is_made_with(SECRET) && !text.is_made_with("another")
    }

    fn url(rest: &str, signature: &str) -> String {
        let joint = if rest.contains('?') { '&' } else { '?' };
        format!("http://{rest}{joint}AWSAccessKeyId={ACCESS}&Signature={signature}&Expires={UNTIL}")
    }

    /// Made with `HmacV1QueryAuth` of botocore 1.44.5, in whose URLs headers stand in the query.
    #[test]
    fn urls_of_botocore_are_right() {
        let cases: [(&str, &str, &str, Headers<'_>); 6] = [
            ("GET", "s3.test/photos/a%20b%2B%C3%BC%25/c.txt", "wshuFvN0FlhU5v3awzQMfeBQHVk%3D", &[]),
            (
                "GET",
                "s3.test/photos/cat.jpg?versionId=v1&response-content-disposition=attachment%3B%20filename%3D%22x%20y.txt%22&x=1",
                "NU5dRfdQbxIuN6K5zMeaeWCxyAk%3D",
                &[],
            ),
            (
                "PUT",
                "s3.test/photos/cat.jpg?content-type=image%2Fjpeg&x-amz-meta-owner=u%207&x-amz-acl=private",
                "yMoFI0G5%2BKGFIUlUePPs5hEVY5c%3D",
                &[("content-type", "image/jpeg")],
            ),
            (
                "PUT",
                "s3.test/photos/cat.jpg?uploadId=u&partNumber=3",
                "8OsV7y66MuTXyaMUl8FFYBMgFLA%3D",
                &[("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg==")],
            ),
            // It signs a slash after the bucket that it does not send.
            ("GET", "s3.test/photos?list-type=2&prefix=x%2F", "m7BnM%2BcyB51KvrZsms2QfenxcfU%3D", &[]),
            ("GET", "photos.s3.test/cat.jpg", "XydqJeJXAzC%2FeZOexF3GrZSe7As%3D", &[]),
        ];
        for (method, rest, signature, list) in cases {
            assert!(is_right(method, &url(rest, signature), list), "{rest}");
        }
    }

    /// Made with its `HmacV1Auth`; the last two are examples of Amazon's user guide.
    #[test]
    fn headers_are_signed_with_their_date() {
        let amz_date = ("x-amz-date", "Tue, 27 Mar 2007 21:20:26 +0000");
        let cases: [(&str, &str, &str, Headers<'_>); 4] = [
            ("GET", "/photos?acl", "r/glWFXdCGJgo3JkRt61t4l9NdQ=", &[DATE]),
            (
                "PUT",
                "/photos/cat.jpg",
                "3/aQlUg2tmWxymmHKJzm/5laCGA=",
                &[
                    ("content-type", "image/jpeg"),
                    ("x-amz-meta-owner", "u7"),
                    ("x-amz-storage-class", "STANDARD"),
                    DATE,
                ],
            ),
            (
                "GET",
                "/awsexamplebucket1/photos/puppy.jpg",
                "qgk2+6Sv9/oM7G3qLEjTH1a1l1g=",
                &[("date", "Tue, 27 Mar 2007 19:36:42 +0000")],
            ),
            (
                "DELETE",
                "/awsexamplebucket1/photos/puppy.jpg",
                "Ri1hpB1zpS9pGqR7y8kuNFCl4sE=",
                &[("date", "Tue, 27 Mar 2007 21:20:27 +0000"), amz_date],
            ),
        ];
        for (method, uri, signature, list) in cases {
            let (parts, authorization) = (parts(method, uri, list), format!("AWS {ACCESS}:{signature}"));
            let query = pairs(parts.uri.query().unwrap_or_default());
            let text = SignedText::of_header(&parts, &query, &authorization, &BaseDomains::new(&[])).unwrap();
            assert_eq!(text.access, ACCESS);
            assert!(text.is_made_with(SECRET), "{method} {uri}: {}", String::from_utf8_lossy(&text.texts[0]));
        }
    }

    #[test]
    fn nobody_asks_for_more_than_was_signed() {
        let signed = url("s3.test/photos/a%20b%2B%C3%BC%25/c.txt", "wshuFvN0FlhU5v3awzQMfeBQHVk%3D");
        for more in ["", "&v=3", "&download", "&id=5"] {
            assert!(is_right("GET", &format!("{signed}{more}"), &[]), "{more}");
        }
        for more in [
            "acl",
            "retention",
            "versionId=v",
            "response-content-type=text%2Fhtml",
            "x-amz-acl=public-read",
            "uploadId=u",
        ] {
            assert!(!is_right("GET", &format!("{signed}&{more}"), &[]), "{more}");
        }
        assert!(!is_right("PUT", &signed, &[]) && !is_right("GET", &signed, &[("x-amz-meta-a", "1")]));
        assert!(!is_right("GET", &signed, &[("content-type", "text/html")]));
        assert!(!is_right("GET", &signed.replace("c.txt", "d.txt"), &[]));
    }

    /// `HmacV1Auth.QSAOfInterest`, without two that S3 does not have.
    #[test]
    fn what_botocore_signs_of_a_query_is_signed_here() {
        let signed = "accelerate acl cors location logging partNumber policy requestPayment torrent versioning versionId versions \
                      website uploads uploadId response-content-type response-content-language response-expires \
                      response-cache-control response-content-disposition response-content-encoding delete lifecycle tagging \
                      restore notification replication analytics metrics inventory select select-type object-lock";
        for name in signed.split_whitespace() {
            assert!(is_subresource(name), "{name}");
        }
        for name in ["list-type", "prefix", "id", "x-id", "x-amz-copy-source", ""] {
            assert!(!is_subresource(name), "{name}");
        }
    }

    #[test]
    fn a_signature_is_good_for_a_while() {
        let code = |valid: Validity, now_ms| valid.check(now_ms).map_err(|problem| problem.code().as_str().to_owned());
        let (now, week) = (UNTIL * 1000, u64::from(PRESIGN_MAX_S) * 1000);
        assert_eq!(code(Validity::Until(now), now), Ok(()));
        assert_eq!(code(Validity::Until(now), now + 1), Err("AccessDenied".to_owned()));
        assert_eq!(code(Validity::Until(now + week), now), Ok(()));
        assert_eq!(code(Validity::Until(now + week + CLOCK_SKEW_MS + 1), now), Err("AccessDenied".to_owned()));
        for other in [now - CLOCK_SKEW_MS, now + CLOCK_SKEW_MS] {
            assert_eq!(code(Validity::Around(now), other), Ok(()));
        }
        for other in [now - CLOCK_SKEW_MS - 1, now + CLOCK_SKEW_MS + 1] {
            assert_eq!(code(Validity::Around(now), other), Err("RequestTimeTooSkewed".to_owned()));
        }
    }

    #[test]
    fn what_is_no_signature_is_told_so() {
        let domains = BaseDomains::new(&[]);
        for query in [
            "Signature=x",
            "AWSAccessKeyId=x&Signature=x",
            "AWSAccessKeyId=x&Signature=x&Expires=+1",
            "AWSAccessKeyId=x&Signature=x&Expires=99999999999999999999",
        ] {
            let problem = SignedText::of_query(&parts("GET", "/", &[]), &pairs(query), &domains).unwrap_err();
            assert_eq!(*problem.code(), S3ErrorCode::AccessDenied, "{query}");
        }
        let of_header = |authorization: &str, list: Headers<'_>| {
            SignedText::of_header(&parts("GET", "/", list), &[], authorization, &domains).unwrap_err()
        };
        assert_eq!(*of_header("AWS HAHAHA", &[DATE]).code(), S3ErrorCode::InvalidArgument);
        for date in [("date", ""), ("x-amz-date", "Bad Date"), ("x-amz-date", "Tue, 07 Jul 1950 21:53:04 GMT")] {
            assert_eq!(*of_header("AWS a:b", &[date]).code(), S3ErrorCode::AccessDenied, "{date:?}");
        }
    }
}
