//! Between the signature of a request and its operation.
//!
//! `s3s` reads some headers in its own way: it refuses lists of tags, several ranges and dates that are none, where HTTP wants them understood or passed
//! over. So it sees a request without those, and without its signature, which covers them. Operations find all headers in the [`SignedRequest`].

use super::error;
use super::head::Signer;
use super::head::session_token;
use super::operation::Query;
use super::signature_v2;
use super::signature_v4::{SignedPlus, time_ms};
use super::xml_body::XmlBody;
use crate::context::GatewayContext;
use crate::credentials::CredentialError;
use cairn_common::future::boxed;
use cairn_common::iam::TEMPORARY_KEY_PREFIX;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use percent_encoding::percent_decode_str;
use s3s::S3ErrorCode;
use s3s::{HttpError, HttpResponse, S3Result};
use std::sync::Arc;

/// Headers that are read by [`crate::conditions`], and `Expires`, which is kept as it was sent.
const READ_HERE: &[&str] = &[
    "expires",
    "if-match",
    "if-modified-since",
    "if-none-match",
    "if-unmodified-since",
    "range",
    "x-amz-copy-source-if-match",
    "x-amz-copy-source-if-modified-since",
    "x-amz-copy-source-if-none-match",
    "x-amz-copy-source-if-unmodified-since",
];

/// Headers that are stored as they were sent, which `s3s` refuses unless they are ASCII.
pub(super) const STORED: &[&str] = &[
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-type",
    "x-amz-website-redirect-location",
];

/// A request with a valid signature, or an anonymous one.
#[derive(Clone, Debug)]
pub(crate) struct SignedRequest {
    /// The access key that signed it.
    pub(crate) access: Option<String>,
    /// How it was signed by Signature Version 2, if it was.
    pub(crate) version_2: Option<&'static str>,
    /// How long ago its URL was signed by Signature Version 4, in milliseconds.
    pub(crate) age_ms: Option<u64>,
    /// All headers, as they were signed.
    pub(crate) headers: HeaderMap,
}

impl SignedRequest {
    /// Verifies the signature of a request, and takes the headers out of `parts`.
    pub(super) async fn verify(
        context: &GatewayContext,
        parts: &mut Parts,
        query: Query<'_>,
        signer: &Signer,
    ) -> S3Result<SignedRequest> {
        let (mut version_2, mut age_ms) = (None, None);
        check_token(context, signer.access().map(|(access, _)| access), session_token(&parts.headers, query)?).await?;
        match signer {
            Signer::Nobody => {}
            Signer::Version4(signature) => {
                // The key that is served is the key that was signed.
                let spelt = match signature.verify(context, parts, query).await? {
                    SignedPlus::Plus => with_plus_as(&parts.uri, "%2B"),
                    SignedPlus::Space => with_plus_as(&parts.uri, "%20"),
                    SignedPlus::Either => None,
                };
                let signed_ms = signature.expires.and_then(|_| time_ms(&signature.head.time));
                age_ms = signed_ms.map(|signed_ms| context.clock.wall_ms().saturating_sub(signed_ms));
                if let Some(spelt) = spelt {
                    parts.uri = spelt;
                }
            }
            Signer::Version2(text) => {
                text.verify(context).await?;
                signature_v2::remove(parts);
                version_2 = Some(text.auth_type);
            }
        }
        let access = signer.access().map(|(access, _)| access.to_owned());
        Ok(SignedRequest { access, version_2, age_ms, headers: joined(std::mem::take(&mut parts.headers)) })
    }

    /// Has its operation done by `serve`.
    pub(super) async fn answer<F: Future<Output = Result<HttpResponse, HttpError>>>(
        self,
        parts: Parts,
        serve: impl Fn(SignedRequest, Parts) -> F,
    ) -> Result<HttpResponse, HttpError> {
        let spaced = with_spaces(&parts.method, &parts.uri).map(|uri| Box::new((self.clone(), parts.clone(), uri)));
        let answer = boxed(|| serve(self, parts)).await?;
        let Some(spaced) = spaced.filter(|_| is_missing(&answer)) else { return Ok(answer) };
        let (signed, mut parts, uri) = *spaced;
        parts.uri = uri;
        let other = boxed(|| serve(signed, parts)).await?;
        Ok(if is_missing(&other) { answer } else { other })
    }

    /// The request as `s3s` is to see it.
    pub(super) fn for_s3s(self, mut parts: Parts) -> s3s::HttpRequest {
        parts.uri = without_signature(&parts.uri);
        parts.headers = readable(&self.headers);
        let document = parts.extensions.get::<XmlBody>();
        if let Some(length) = document.and_then(|document| document.length) {
            parts.headers.insert(header::CONTENT_LENGTH, HeaderValue::from(length));
        }
        let body = document.map(XmlBody::take).unwrap_or_default();
        parts.extensions.insert(Arc::new(self));
        http::Request::from_parts(parts, body)
    }
}

/// Refuses a request whose session token is not that of its key. SDKs get a new key when they hear that theirs has expired.
pub(super) async fn check_token(context: &GatewayContext, access: Option<&str>, token: Option<&str>) -> S3Result<()> {
    let token = token.filter(|token| !token.is_empty());
    let found = match access {
        // Temporary keys have no other ids.
        Some(access) if token.is_some() || access.starts_with(TEMPORARY_KEY_PREFIX) => {
            context.credentials.find(access).await
        }
        None if token.is_some() => Err(CredentialError::WrongToken),
        _ => return Ok(()),
    };
    match found.and_then(|key| key.check_token(token)) {
        Err(CredentialError::Unknown) if token.is_some() => Err(error::error(
            S3ErrorCode::ExpiredToken,
            "The temporary key has expired, or what it was got with has ended",
        )),
        checked => checked.map_err(error::credential),
    }
}

/// With one value for each header of S3 that was sent several times: signatures cover them as a list with commas, and cannot tell the two apart.
fn joined(mut headers: HeaderMap) -> HeaderMap {
    if headers.len() == headers.keys_len() {
        return headers;
    }
    let is_list = |name: &str| name.starts_with("x-amz-") || (STORED.contains(&name) && name != "content-type");
    let names: Vec<_> = headers.keys().filter(|name| is_list(name.as_str())).cloned().collect();
    for name in names {
        let values: Vec<&[u8]> = headers.get_all(&name).iter().map(HeaderValue::as_bytes).collect();
        let value = HeaderValue::from_bytes(&values.join(&b',')).expect("values with commas between them are one");
        headers.insert(name, value);
    }
    headers
}

/// Whether there is nothing, as far as the caller may know.
fn is_missing(answer: &HttpResponse) -> bool {
    matches!(answer.status(), StatusCode::NOT_FOUND | StatusCode::FORBIDDEN)
}

/// The address of what is read with a space for each plus in its path, as Amazon's console writes links. Files whose names have a plus are found
/// by both `+` and `%2B`, and before these.
fn with_spaces(method: &Method, uri: &Uri) -> Option<Uri> {
    matches!(*method, Method::GET | Method::HEAD).then(|| with_plus_as(uri, "%20")).flatten()
}

/// An address with this for each plus in its path; `None`: it has none.
fn with_plus_as(uri: &Uri, escape: &str) -> Option<Uri> {
    let path = uri.path().contains('+').then(|| uri.path().replace('+', escape))?;
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    format!("{path}{query}").parse().ok()
}

/// An address without the parameters of its signature.
fn without_signature(uri: &Uri) -> Uri {
    without(uri, |name| name.starts_with("X-Amz-"))
}

/// A URL without the parameters whose names match `is_meant`.
pub(super) fn without(uri: &Uri, is_meant: impl Fn(&str) -> bool) -> Uri {
    let is_meant = |pair: &str| {
        let name = &pair[..memchr::memchr(b'=', pair.as_bytes()).unwrap_or(pair.len())];
        match memchr::memchr(b'%', name.as_bytes()) {
            None => is_meant(name),
            Some(_) => is_meant(&percent_decode_str(name).decode_utf8_lossy()),
        }
    };
    let Some(query) = uri.query().filter(|query| query.split('&').any(is_meant)) else { return uri.clone() };
    let mut kept = uri.path().to_owned();
    for (index, pair) in query.split('&').filter(|pair| !is_meant(pair)).enumerate() {
        kept.extend([if index == 0 { "?" } else { "&" }, pair]);
    }
    // A part of an address is one.
    Uri::try_from(kept).unwrap_or_else(|_| uri.clone())
}

/// The headers that `s3s` reads as they are meant.
fn readable(sent: &HeaderMap) -> HeaderMap {
    let mut headers = sent.clone();
    for (name, value) in sent {
        let is_text = !value.as_bytes().is_ascii() && str::from_utf8(value.as_bytes()).is_ok();
        let is_stored = is_text && STORED.contains(&name.as_str());
        if name == header::AUTHORIZATION || READ_HERE.contains(&name.as_str()) || is_stored {
            headers.remove(name);
        }
    }
    if let Some(source) = headers.get_mut("x-amz-copy-source") {
        // As in a form: a plus that is meant is %2B.
        let spaced = source.to_str().map(|text| text.replace('+', "%20"));
        if let Some(spaced) = spaced.ok().and_then(|text| HeaderValue::from_str(&text).ok()) {
            *source = spaced;
        }
    }
    headers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_but_the_signature_is_taken_off_an_address() {
        for (sent, left) in [
            ("/b/k?X-Amz-Signature=x&versionId=a%20b&X-Amz-Date=1", "/b/k?versionId=a%20b"),
            ("/b/k?X%2DAmz-Signature=x", "/b/k"),
            ("/b/a%2Fb?x-amz-acl=private&acl", "/b/a%2Fb?x-amz-acl=private&acl"),
            ("/", "/"),
        ] {
            assert_eq!(without_signature(&sent.parse().unwrap()).to_string(), left);
        }
    }
}
