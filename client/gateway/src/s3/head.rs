//! What the head of an S3 request says about who signed what: read once, before anything else looks at the request.
//!
//! [`super::signature_v4`] and [`super::signature_v2`] verify signatures. This module refuses what no signature makes right: two ways
//! of signing together, other regions and algorithms, headers that should be signed and are not, URLs that are valid for longer than a week. Pure.
//! ("Authenticating requests (AWS Signature Version 4)", Amazon S3 API Reference.)

use super::error::{MISMATCH, denied, error, unsupported};
use super::host::BaseDomains;
use super::operation::Query;
use super::signature_v2::{self, SignedText};
use super::signature_v4::Signature;
use crate::http_date;
use crate::limits::PRESIGN_MAX_S;
use crate::options::{GatewayOptions, SignatureVersion2};
use crate::upload::SignedHead;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, header};
use percent_encoding::percent_decode_str;
use s3s::{S3Error, S3ErrorCode, S3Result};
use time::OffsetDateTime;

/// How a body is covered by the signature of its head.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Payload {
    /// Not at all: `UNSIGNED-PAYLOAD`, and presigned URLs.
    Unsigned,
    /// By its SHA-256, which is signed.
    Hash([u8; 32]),
    /// In chunks that are signed.
    SignedChunks,
    /// In chunks and trailers that are signed.
    SignedChunksAndTrailers,
    /// Not at all; in chunks, with trailers.
    UnsignedChunksAndTrailers,
}

impl Payload {
    /// As the access log shows it.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Payload::Unsigned => "unsigned",
            Payload::Hash(_) => "sha256",
            Payload::SignedChunks => "signed-chunks",
            Payload::SignedChunksAndTrailers => "signed-chunks-trailer",
            Payload::UnsignedChunksAndTrailers => "unsigned-chunks-trailer",
        }
    }

    pub(crate) fn is_chunked(self) -> bool {
        !matches!(self, Payload::Unsigned | Payload::Hash(_))
    }

    /// Whether a signature covers it.
    pub(crate) fn is_signed(self) -> bool {
        !matches!(self, Payload::Unsigned | Payload::UnsignedChunksAndTrailers)
    }

    fn parse(text: &str) -> Option<Payload> {
        Some(match text {
            "UNSIGNED-PAYLOAD" => Payload::Unsigned,
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" => Payload::SignedChunks,
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER" => Payload::SignedChunksAndTrailers,
            "STREAMING-UNSIGNED-PAYLOAD-TRAILER" => Payload::UnsignedChunksAndTrailers,
            _ => {
                let mut hash = [0; 32];
                hex::decode_to_slice(text, &mut hash).ok()?;
                Payload::Hash(hash)
            }
        })
    }
}

/// Who signed a head, as stated; whether it is true is found out later.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Signer {
    /// Unsigned.
    Nobody,
    /// An access key, by Signature Version 4.
    Version4(Signature),
    /// An access key, by Signature Version 2.
    Version2(Box<SignedText>),
}

impl Signer {
    /// The access key, and how it signed, as the access log has it.
    pub(crate) fn access(&self) -> Option<(&str, &'static str)> {
        match self {
            Signer::Nobody => None,
            Signer::Version4(Signature { access, expires: None, .. }) => Some((access, "header")),
            Signer::Version4(Signature { access, .. }) => Some((access, "query")),
            Signer::Version2(text) if text.auth_type == signature_v2::HEADER => Some((&text.access, "header-v2")),
            Signer::Version2(text) => Some((&text.access, "query-v2")),
        }
    }
}

/// A head that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RequestAuth {
    /// Who signed it.
    pub(crate) signer: Signer,
    /// How the body is covered.
    pub(crate) payload: Payload,
}

/// Reads a head.
pub(crate) fn read(
    parts: &Parts,
    query: Query<'_>,
    options: &GatewayOptions,
    domains: &BaseDomains,
) -> S3Result<RequestAuth> {
    let authorization = only(&parts.headers, header::AUTHORIZATION.as_str())?;
    let queried = query.iter().any(|(name, _)| name.starts_with("X-Amz-"));
    let queried_by_2 = query.iter().any(|(name, _)| signature_v2::is_signature(name));
    if [authorization.is_some(), queried, queried_by_2].into_iter().filter(|way| *way).count() > 1 {
        let message = "Only one way of signing is allowed: an Authorization header, X-Amz- parameters (Version 4), or the parameters \
                       AWSAccessKeyId, Expires and Signature (Version 2)";
        return Err(error(S3ErrorCode::InvalidArgument, message));
    }
    // HTTP/1.1 demands it, and a signature that does not cover it could be replayed elsewhere.
    if only(&parts.headers, header::HOST.as_str())?.is_none() {
        return Err(error(S3ErrorCode::InvalidRequest, "The Host header is missing"));
    }
    let stated = only(&parts.headers, "x-amz-content-sha256")?;
    let stated = stated.or_else(|| hash_in_query(query).filter(|_| queried));
    let payload = stated.map(|text| Payload::parse(text).ok_or_else(bad_payload)).transpose()?;
    let is_chunked = payload.is_some_and(Payload::is_chunked);
    let signer = match authorization {
        Some(authorization) if authorization.starts_with(signature_v2::SCHEME) => {
            must_take(options, SignatureVersion2::All)?;
            let text = SignedText::of_header(parts, query, authorization, domains)?;
            if is_chunked {
                return Err(unsupported("A chunked body behind Signature Version 2"));
            }
            Signer::Version2(Box::new(text))
        }
        Some(authorization) => {
            let signer = read_authorization(&parts.headers, authorization, Addressee::S3(options))?;
            let missing = || error(S3ErrorCode::InvalidRequest, "The x-amz-content-sha256 header is missing");
            return Ok(RequestAuth { signer, payload: payload.ok_or_else(missing)? });
        }
        None if (queried || queried_by_2) && is_chunked => {
            return Err(unsupported("A chunked body behind a presigned URL"));
        }
        None if queried => read_query(&parts.headers, query, Addressee::S3(options))?,
        None if queried_by_2 => {
            must_take(options, SignatureVersion2::Presigned)?;
            Signer::Version2(Box::new(SignedText::of_query(parts, query, domains)?))
        }
        // Without a seed signature there is nothing that chunk signatures could build on. Chunks without any are what SDKs send over TLS.
        None if is_chunked && payload != Some(Payload::UnsignedChunksAndTrailers) => return Err(denied()),
        None => Signer::Nobody,
    };
    Ok(RequestAuth { signer, payload: payload.unwrap_or(Payload::Unsigned) })
}

/// The SHA-256 of its body that a URL states. Not that of no bytes, which a signer puts there that does not have the body.
pub(super) fn hash_in_query(query: Query<'_>) -> Option<&str> {
    let (_, hash) = query.iter().find(|(name, _)| name.eq_ignore_ascii_case("x-amz-content-sha256"))?;
    let is_of_nothing = || *hash == hex::encode(ring::digest::digest(&ring::digest::SHA256, b""));
    Some(hash.as_str()).filter(|hash| hash.len() == 64 && !is_of_nothing())
}

/// The session token of a request, in a header or in its URL. An empty one is none.
pub(super) fn session_token<'a>(headers: &'a HeaderMap, query: Query<'a>) -> S3Result<Option<&'a str>> {
    const TOKEN: &str = "x-amz-security-token";
    let in_query = query.iter().find(|(name, _)| name.eq_ignore_ascii_case(TOKEN)).map(|(_, token)| token.as_str());
    Ok(only(headers, TOKEN)?.into_iter().chain(in_query).find(|token| !token.is_empty()))
}

/// Refuses Signature Version 2 where it is not taken.
pub(super) fn must_take(options: &GatewayOptions, wanted: SignatureVersion2) -> S3Result<()> {
    let message = match (options.signature_version_2, wanted) {
        (SignatureVersion2::All, _) | (SignatureVersion2::Presigned, SignatureVersion2::Presigned) => return Ok(()),
        (SignatureVersion2::Presigned, _) => {
            "Signature Version 2 is taken in URLs and forms only; sign with AWS4-HMAC-SHA256, or start the server with \
             --signature-version-2 all"
        }
        (SignatureVersion2::Off, _) => {
            "Signature Version 2 is turned off (--signature-version-2); sign with AWS4-HMAC-SHA256 (boto3 presigns with it when it is \
             given Config(signature_version='s3v4'))"
        }
    };
    Err(error(S3ErrorCode::InvalidRequest, message))
}

/// Reads an `Authorization` header of Version 4.
pub(super) fn read_authorization(
    headers: &HeaderMap,
    authorization: &str,
    addressee: Addressee<'_>,
) -> S3Result<Signer> {
    let malformed = |what: &str| {
        let message = format!("The authorization header is malformed: {what}");
        error(S3ErrorCode::AuthorizationHeaderMalformed, message)
    };
    let (algorithm, fields) = authorization.split_once(' ').ok_or_else(|| malformed("it has no fields"))?;
    if algorithm != "AWS4-HMAC-SHA256" {
        return Err(malformed("the algorithm is not AWS4-HMAC-SHA256"));
    }
    let field = |name: &str| {
        let mut values = fields.split(',').filter_map(|field| field.trim().strip_prefix(name)?.strip_prefix('='));
        values
            .next()
            .filter(|_| values.next().is_none())
            .ok_or_else(|| malformed(&format!("{name} must appear exactly once")))
    };
    let scope = CredentialScope::parse(field("Credential")?, addressee).map_err(|what| malformed(&what))?;
    let signature = field("Signature")?;
    check_form(signature)?;
    let signed = field("SignedHeaders")?;
    check_signed(headers, signed)?;
    let time = signed_at(headers)?;
    if !time.starts_with(&scope.date) {
        return Err(malformed("the date of the credential is not that of the request"));
    }
    let head = SignedHead { time, region: scope.region, signature: signature.to_owned() };
    Ok(Signer::Version4(Signature { access: scope.access, head, headers: signed.to_owned(), expires: None }))
}

/// When a request was signed, as `YYYYMMDDTHHMMSSZ`: by `x-amz-date` or, without it, by `Date`. That is what the SDK for Python signs with
/// when a program sets it, and it writes `-0000` for `GMT`, as in a mail.
fn signed_at(headers: &HeaderMap) -> S3Result<String> {
    let time = match only(headers, "x-amz-date")? {
        Some(time) => Some(time.to_owned()),
        None => only(headers, header::DATE.as_str())?.map(|date| of_http(date).unwrap_or_else(|| date.to_owned())),
    };
    let message = "AWS authentication requires a valid Date or x-amz-date header";
    time.filter(|time| is_time(time)).ok_or_else(|| error(S3ErrorCode::AccessDenied, message))
}

fn of_http(date: &str) -> Option<String> {
    let at = OffsetDateTime::from(http_date::parse(date)?);
    let (year, month, day) = at.to_calendar_date();
    let (hour, minute, second) = at.to_hms();
    Some(format!("{year:04}{:02}{day:02}T{hour:02}{minute:02}{second:02}Z", u8::from(month)))
}

/// Reads the signature of Version 4 in a URL.
pub(super) fn read_query(headers: &HeaderMap, query: Query<'_>, addressee: Addressee<'_>) -> S3Result<Signer> {
    let wrong = |what: &str| error(S3ErrorCode::AuthorizationQueryParametersError, what.to_owned());
    let field = |name: &str| {
        let mut values = query.iter().filter(|(other, _)| other == name).map(|(_, value)| value.as_str());
        let value = values.next().filter(|_| values.next().is_none());
        value.ok_or_else(|| wrong(&format!("{name} must be there once")))
    };
    if field("X-Amz-Algorithm")? != "AWS4-HMAC-SHA256" {
        return Err(wrong("X-Amz-Algorithm only supports \"AWS4-HMAC-SHA256\""));
    }
    let scope = CredentialScope::parse(field("X-Amz-Credential")?, addressee).map_err(|what| wrong(&what))?;
    let time = field("X-Amz-Date")?;
    if !is_time(time) || !time.starts_with(&scope.date) {
        return Err(wrong("X-Amz-Date must be a time of the credential's date, in the form \"yyyyMMdd'T'HHmmss'Z'\""));
    }
    let expires = field("X-Amz-Expires")?;
    let digits = !expires.is_empty() && expires.bytes().all(|byte| byte.is_ascii_digit());
    let seconds = digits.then_some(expires).and_then(|expires| expires.parse::<u32>().ok());
    // One that is valid for no time at all has expired.
    if seconds.is_none_or(|seconds| seconds > PRESIGN_MAX_S) {
        return Err(wrong("X-Amz-Expires must be a number of seconds, at most a week (604800)"));
    }
    let signature = field("X-Amz-Signature")?;
    check_form(signature)?;
    let signed = field("X-Amz-SignedHeaders")?;
    check_signed(headers, signed)?;
    let head = SignedHead { time: time.to_owned(), region: scope.region, signature: signature.to_owned() };
    Ok(Signer::Version4(Signature { access: scope.access, head, headers: signed.to_owned(), expires: seconds }))
}

/// For whom a request must be signed.
#[derive(Clone, Copy)]
pub(super) enum Addressee<'a> {
    /// S3, in a region that these options take.
    S3(&'a GatewayOptions),
    /// The service of this name, in any region.
    Global(&'static str),
}

/// `ACCESS/DATE/REGION/SERVICE/aws4_request`.
pub(super) struct CredentialScope {
    /// The access key.
    pub(super) access: String,
    /// `YYYYMMDD`.
    pub(super) date: String,
    /// The region that was signed for.
    pub(super) region: String,
}

impl CredentialScope {
    /// Reads one.
    pub(super) fn parse(text: &str, addressee: Addressee<'_>) -> Result<CredentialScope, String> {
        // From the end: an access key may have slashes in it.
        let mut fields = text.rsplitn(5, '/');
        let (end, service, given) = (fields.next(), fields.next(), fields.next());
        let (Some(date), Some(access)) = (fields.next(), fields.next()) else {
            return Err("the credential is not ACCESS/DATE/REGION/SERVICE/aws4_request".to_owned());
        };
        if end != Some("aws4_request") {
            return Err("the credential does not end with aws4_request".to_owned());
        }
        let wanted = if let Addressee::Global(name) = addressee { name } else { "s3" };
        if service != Some(wanted) {
            return Err(format!("the service of the credential is not {wanted}"));
        }
        let region = given.unwrap_or_default();
        if let Addressee::S3(options) = addressee
            && !options.takes_region(region)
        {
            return Err(format!("the region '{region}' is wrong; expecting '{}'", options.region()));
        }
        if date.len() != 8 || !date.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err("the date of the credential is not YYYYMMDD".to_owned());
        }
        Ok(CredentialScope { access: access.to_owned(), date: date.to_owned(), region: region.to_owned() })
    }
}

/// Everything that decides what a request does must be signed: the host, and every `x-amz-` header that was sent.
fn check_signed(headers: &HeaderMap, signed: &str) -> S3Result<()> {
    let signed: Vec<&str> = signed.split(';').collect();
    if !signed.contains(&"host") {
        return Err(unsigned("host"));
    }
    let sent = headers.keys().map(http::HeaderName::as_str);
    if let Some(name) = sent.filter(|name| name.starts_with("x-amz-")).find(|name| !signed.contains(name)) {
        return Err(unsigned(name));
    }
    let absent = signed.iter().any(|name| !headers.contains_key(*name));
    if absent { Err(error(S3ErrorCode::SignatureDoesNotMatch, MISMATCH)) } else { Ok(()) }
}

/// A text that is no signature matches nothing.
fn check_form(signature: &str) -> S3Result<()> {
    let hex = signature.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    if hex && signature.len() == 64 { Ok(()) } else { Err(error(S3ErrorCode::SignatureDoesNotMatch, MISMATCH)) }
}

fn unsigned(name: &str) -> S3Error {
    error(S3ErrorCode::AccessDenied, format!("There were headers present in the request which were not signed: {name}"))
}

/// `YYYYMMDDTHHMMSSZ`; whether it is a day of the calendar is found out with the signature.
pub(super) fn is_time(text: &str) -> bool {
    let form = |(at, byte): (usize, u8)| match at {
        8 => byte == b'T',
        15 => byte == b'Z',
        _ => byte.is_ascii_digit(),
    };
    text.len() == 16 && text.bytes().enumerate().all(form)
}

fn bad_payload() -> S3Error {
    let message = "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-UNSIGNED-PAYLOAD-TRAILER, \
                   STREAMING-AWS4-HMAC-SHA256-PAYLOAD, STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER or a SHA-256 in hex";
    error(S3ErrorCode::InvalidArgument, message)
}

/// A header that must not come twice.
pub(super) fn only<'a>(headers: &'a HeaderMap, name: &str) -> S3Result<Option<&'a str>> {
    let mut values = headers.get_all(name).iter();
    let first = values.next();
    if values.next().is_some() {
        return Err(error(S3ErrorCode::InvalidArgument, format!("The {name} header must not come twice")));
    }
    let text = |value: &'a HeaderValue| value.to_str().map_err(|_| invalid(name));
    first.map(text).transpose()
}

/// Whether the name of any header begins so. Most requests have none of a family, and this takes less than to look up one long name.
pub(super) fn has_prefix(headers: &HeaderMap, prefix: &str) -> bool {
    headers.keys().any(|name| name.as_str().starts_with(prefix))
}

fn invalid(name: &str) -> S3Error {
    error(S3ErrorCode::InvalidArgument, format!("The {name} header is not ASCII"))
}

/// Whether the query names `name`.
pub(crate) fn has(query: &[(String, String)], name: &str) -> bool {
    query.iter().any(|(other, _)| other == name)
}

/// Names and values of a query, percent-decoded once. Bytes that are no UTF-8 are replaced: no name we look for has any.
pub(crate) fn pairs(query: &str) -> Vec<(String, String)> {
    // A plus is a space, as in forms.
    let unescape = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
    let decode = |text: &str| match memchr::memchr2(b'%', b'+', text.as_bytes()) {
        None => text.to_owned(),
        Some(_) if text.contains('+') => unescape(&text.replace('+', " ")),
        Some(_) => unescape(text),
    };
    let pair = |pair: &str| match pair.split_once('=') {
        None => (decode(pair), String::new()),
        Some((name, value)) => (decode(name), decode(value)),
    };
    query.split('&').filter(|pair| !pair.is_empty()).map(pair).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const SIGNATURE: &str = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";

    fn header(credential: &str, signed: &str) -> String {
        format!("AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders={signed}, Signature={SIGNATURE}")
    }

    fn scope(rest: &str) -> String {
        format!("AK/20260101/{rest}")
    }

    /// A right request with its header, after `change`.
    fn with(change: impl FnOnce(&mut HeaderMap)) -> S3Result<RequestAuth> {
        let mut headers = HeaderMap::new();
        let signed = "host;x-amz-content-sha256;x-amz-date";
        for (name, value) in [
            ("host", "s3.test".to_owned()),
            ("x-amz-content-sha256", "UNSIGNED-PAYLOAD".to_owned()),
            ("x-amz-date", "20260101T000000Z".to_owned()),
            ("authorization", header(&scope("us-east-1/s3/aws4_request"), signed)),
        ] {
            headers.insert(name, HeaderValue::from_str(&value).unwrap());
        }
        change(&mut headers);
        request("/b/k", headers)
    }

    fn request(uri: &str, headers: HeaderMap) -> S3Result<RequestAuth> {
        let (mut parts, ()) = http::Request::builder().uri(uri).body(()).unwrap().into_parts();
        parts.headers = headers;
        read(
            &parts,
            &pairs(parts.uri.query().unwrap_or_default()),
            &GatewayOptions { region: Some("us-east-1".to_owned()), ..Default::default() },
            &BaseDomains::new(&[]),
        )
    }

    fn set(name: &'static str, value: &str) -> impl FnOnce(&mut HeaderMap) {
        let value = HeaderValue::from_str(value).unwrap();
        move |headers| {
            headers.insert(name, value);
        }
    }

    fn code(outcome: S3Result<RequestAuth>) -> String {
        outcome.unwrap_err().code().as_str().to_owned()
    }

    #[test]
    fn a_head_says_who_signed_it_and_how() {
        let head = with(|_| ()).unwrap();
        let time = "20260101T000000Z".to_owned();
        let signed = SignedHead { time, region: "us-east-1".to_owned(), signature: SIGNATURE.to_owned() };
        assert_eq!(head.signer.access(), Some(("AK", "header")));
        assert!(matches!(&head.signer, Signer::Version4(signature) if signature.head == signed));
        assert_eq!(head.payload, Payload::Unsigned);
        for (text, payload) in [
            ("STREAMING-AWS4-HMAC-SHA256-PAYLOAD", Payload::SignedChunks),
            ("STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER", Payload::SignedChunksAndTrailers),
            ("STREAMING-UNSIGNED-PAYLOAD-TRAILER", Payload::UnsignedChunksAndTrailers),
            (SIGNATURE, Payload::Hash([0xaa; 32])),
        ] {
            assert_eq!(with(set("x-amz-content-sha256", text)).unwrap().payload, payload);
        }
        let nobody = request("/", HeaderMap::from_iter([(header::HOST, HeaderValue::from_static("x"))])).unwrap();
        assert_eq!(nobody.signer, Signer::Nobody);
        let chunked = |payload: &'static str| {
            let headers = [("host", "x"), ("x-amz-content-sha256", payload)];
            request(
                "/",
                headers
                    .map(|(name, value)| (http::HeaderName::from_static(name), HeaderValue::from_static(value)))
                    .into_iter()
                    .collect(),
            )
        };
        assert_eq!(chunked("STREAMING-UNSIGNED-PAYLOAD-TRAILER").unwrap().signer, Signer::Nobody);
        assert_eq!(code(chunked("STREAMING-AWS4-HMAC-SHA256-PAYLOAD")), "AccessDenied");
    }

    #[test]
    fn a_scope_for_anything_else_is_refused() {
        let signed = "host;x-amz-content-sha256;x-amz-date";
        for bad in [
            "us-west-2/s3/aws4_request",
            "us-east-1/sts/aws4_request",
            "us-east-1/s3/aws4_request/x",
            "us-east-1/s3/aws4",
            "us-east-1/s3",
            "/s3/aws4_request",
        ] {
            assert_eq!(
                code(with(set("authorization", &header(&scope(bad), signed)))),
                "AuthorizationHeaderMalformed",
                "{bad}"
            );
        }
        let other_day = header("AK/20260102/us-east-1/s3/aws4_request", signed);
        assert_eq!(code(with(set("authorization", &other_day))), "AuthorizationHeaderMalformed");
        let right = header(&scope("us-east-1/s3/aws4_request"), signed);
        for bad in [
            right.replace("HMAC-SHA256", "ECDSA-P256-SHA256"),
            right.replace("Signature=", "Sig="),
            format!("{right}, Signature=b"),
        ] {
            assert_eq!(code(with(set("authorization", &bad))), "AuthorizationHeaderMalformed", "{bad}");
        }
    }

    #[test]
    fn what_decides_what_a_request_does_must_be_signed() {
        assert_eq!(code(with(set("x-amz-tagging", "a=b"))), "AccessDenied");
        assert_eq!(code(with(set("x-amz-copy-source", "b/k"))), "AccessDenied");
        let scope = scope("us-east-1/s3/aws4_request");
        let without_host = header(&scope, "x-amz-content-sha256;x-amz-date");
        assert_eq!(code(with(set("authorization", &without_host))), "AccessDenied");
        let absent = header(&scope, "host;x-amz-content-sha256;x-amz-date;x-amz-meta-a");
        assert_eq!(code(with(set("authorization", &absent))), "SignatureDoesNotMatch");
    }

    #[test]
    fn other_ways_of_signing_and_two_at_once_are_refused() {
        assert_eq!(code(with(set("authorization", "AWS AK:sig"))), "InvalidRequest", "only URLs are taken by default");
        let twice = |headers: &mut HeaderMap| {
            headers.append("authorization", HeaderValue::from_static("AWS4-HMAC-SHA256 x"));
        };
        assert_eq!(code(with(twice)), "InvalidArgument");
        assert_eq!(code(with(|headers| drop(headers.remove("host")))), "InvalidRequest");
        let uncovered = |headers: &mut HeaderMap| {
            headers.remove("x-amz-content-sha256");
            set("authorization", &header(&scope("us-east-1/s3/aws4_request"), "host;x-amz-date"))(headers);
        };
        assert_eq!(code(with(uncovered)), "InvalidRequest");
        assert_eq!(code(with(set("x-amz-content-sha256", "nothing"))), "InvalidArgument");
        for time in ["", "20260101", "20260101T000000", "2026-01-01T00:00Z"] {
            assert_eq!(code(with(set("x-amz-date", time))), "AccessDenied", "{time}");
        }
        let undated = |headers: &mut HeaderMap| {
            headers.remove("x-amz-date");
            set("authorization", &header(&scope("us-east-1/s3/aws4_request"), "host;x-amz-content-sha256"))(headers);
        };
        assert_eq!(code(with(undated)), "AccessDenied");
        let dated = |date: &str| {
            with(|headers| {
                undated(headers);
                set("date", date)(headers);
            })
        };
        let right = dated("20260101T000000Z").unwrap();
        assert_eq!(right.signer.access(), with(|_| ()).unwrap().signer.access());
        for date in ["GMT", "-0000", "+0000", "UTC"].map(|zone| format!("Thu, 01 Jan 2026 00:00:00 {zone}")) {
            assert_eq!(dated(&date).unwrap(), right, "{date}");
        }
        assert_eq!(code(dated("1 January")), "AccessDenied");
        assert_eq!(code(dated("Fri, 02 Jan 2026 00:00:00 GMT")), "AuthorizationHeaderMalformed");
    }

    fn presigned(change: impl FnOnce(String) -> String) -> S3Result<RequestAuth> {
        let uri = format!(
            "/b/k?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AK%2F20260101%2Fus-east-1%2Fs3%2Faws4_request&\
             X-Amz-Date=20260101T000000Z&X-Amz-Expires=60&X-Amz-SignedHeaders=host&X-Amz-Signature={SIGNATURE}"
        );
        request(&change(uri), HeaderMap::from_iter([(header::HOST, HeaderValue::from_static("x"))]))
    }

    #[test]
    fn presigned_urls_are_held_to_their_form() {
        assert_eq!(presigned(|uri| uri).unwrap().signer.access(), Some(("AK", "query")));
        for bad in ["-1", "604801", "+60", "1e3", "", "99999999999"] {
            let outcome = presigned(|uri| uri.replace("Expires=60", &format!("Expires={bad}")));
            assert_eq!(code(outcome), "AuthorizationQueryParametersError", "{bad}");
        }
        for good in ["0", "604800"] {
            assert!(presigned(|uri| uri.replace("Expires=60", &format!("Expires={good}"))).is_ok(), "{good}");
        }
        for change in ["X-Amz-Date=20260101T000000Z", "X-Amz-Expires=60", "X-Amz-SignedHeaders=host"] {
            let twice = presigned(|uri| format!("{uri}&{change}"));
            assert_eq!(code(twice), "AuthorizationQueryParametersError", "{change}");
            let missing = presigned(|uri| uri.replace(&format!("&{change}"), ""));
            assert_eq!(code(missing), "AuthorizationQueryParametersError", "{change}");
        }
        assert_eq!(code(presigned(|uri| uri.replace("us-east-1", "eu"))), "AuthorizationQueryParametersError");
        assert_eq!(code(presigned(|uri| uri.replace("SignedHeaders=host", "SignedHeaders=range"))), "AccessDenied");
        assert_eq!(code(presigned(|uri| format!("{uri}&Signature=x"))), "InvalidArgument");
        assert_eq!(code(presigned(|uri| format!("{uri}0"))), "SignatureDoesNotMatch");
    }

    #[test]
    fn header_and_query_together_are_refused() {
        let both = HeaderMap::from_iter([
            (header::HOST, HeaderValue::from_static("x")),
            (header::AUTHORIZATION, HeaderValue::from_static("AWS4-HMAC-SHA256 Credential=x")),
        ]);
        for query in ["X-Amz-Signature=x", "Signature=x", "AWSAccessKeyId=x"] {
            assert_eq!(code(request(&format!("/b/k?{query}"), both.clone())), "InvalidArgument", "{query}");
        }
    }

    proptest! {
        #[test]
        fn no_head_panics(authorization in "[ -~]{0,80}", query in "[ -~&&[^#]]{0,60}") {
            let uri: Result<http::Uri, _> = format!("/b/k?{query}").parse();
            if let Ok(uri) = uri {
                let _ = request(&uri.to_string(), HeaderMap::new());
                let _ = with(set("authorization", authorization.trim()));
            }
        }

        #[test]
        fn a_changed_scope_never_passes(at in 0usize..120, letter in "[a-z0-9/]") {
            let signed = "host;x-amz-content-sha256;x-amz-date";
            let right = header(&scope("us-east-1/s3/aws4_request"), signed);
            let mut changed = right.clone().into_bytes();
            let at = at.min(right.find(", Signature").unwrap() - 1);
            changed[at] = letter.as_bytes()[0];
            let changed = String::from_utf8(changed).unwrap();
            if let Ok(head) = with(set("authorization", &changed)) {
                let Signer::Version4(Signature { access, head, expires: None, .. }) = head.signer else { panic!("{changed}") };
                prop_assert_eq!(head.region, "us-east-1");
                let stated = format!("Credential={access}/20260101/us-east-1/s3/");
                prop_assert!(changed.contains(&stated));
            }
        }
    }
}
