//! Outgoing responses: request ids in errors, messages where `s3s` gives a vague one, no body where HTTP allows none.

use super::answer_document::AnswerDocument;
use super::error::MEMBER;
use super::head;
use super::host::BaseDomains;
use super::list_entries::ListEntries;
use super::xml_text::written;
use crate::access_log::RequestLog;
use crate::limits::RETRY_AFTER_S;
use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use http::request::Parts;
use http::{HeaderName, HeaderValue, Method, StatusCode, Uri, header};
use percent_encoding::percent_decode_str;
use quick_xml::escape::escape;
use s3s::{HttpError, HttpResponse, S3Error, S3ErrorCode};
use std::borrow::Cow;

const REGION: HeaderName = HeaderName::from_static("x-amz-bucket-region");

/// A refusal that did not go through `s3s`.
pub(crate) fn refusal(error: S3Error, region: &str, log: &RequestLog) -> Response {
    match error.to_http_response() {
        Ok(response) => answer(Ok(response), region, log),
        Err(error) => broken(&error.to_string()),
    }
}

/// An answer of `s3s`. `region`: the one that clients must sign for.
pub(crate) fn answer(answer: Result<HttpResponse, HttpError>, region: &str, log: &RequestLog) -> Response {
    let mut response = match answer {
        Ok(response) => response,
        Err(error) => return broken(&format!("{error:?}")),
    };
    let status = response.status();
    if status == StatusCode::NOT_MODIFIED || status == StatusCode::NO_CONTENT {
        response.headers_mut().remove(header::CONTENT_TYPE);
        return response.map(|_| Body::empty());
    }
    if status == StatusCode::SERVICE_UNAVAILABLE {
        response.headers_mut().entry(header::RETRY_AFTER).or_insert_with(|| HeaderValue::from(RETRY_AFTER_S));
    }
    if let Some(AnswerDocument(document)) = response.extensions_mut().remove() {
        let document = match response.extensions_mut().remove::<ListEntries>() {
            Some(entries) => entries.into_document(&written(&document)),
            None => written(&document).into_owned(),
        };
        return response.map(|_| Body::from(document));
    }
    let is_xml = response.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == "application/xml");
    // Objects are streams, whatever their type.
    let Some(body) = response.body().bytes().filter(|_| is_xml) else { return response.map(Body::new) };
    let Ok(document) = std::str::from_utf8(&body) else { return response.map(Body::new) };
    let is_error = status.is_client_error() || status.is_server_error();
    if is_error && let Some((notes, code)) = log.notes().zip(code_of(document)) {
        notes.set_error(code);
    }
    let changed = match is_error {
        true => explain(document, region, &log.id),
        false => bare_tag(document),
    };
    let Some(changed) = changed else {
        return match written(document) {
            Cow::Borrowed(_) => response.map(Body::new),
            Cow::Owned(written) => response.map(|_| Body::from(written)),
        };
    };
    let changed = written(&changed).into_owned();
    if !status.is_success() {
        response.extensions_mut().insert(ErrorDocument(changed.clone()));
    }
    response.map(|_| Body::from(changed))
}

/// The document of an answer that is an error, for what it repeats of its request.
#[derive(Clone, Debug)]
struct ErrorDocument(String);

/// What an error repeats of its request, so that programs know what it is about.
pub(crate) struct ErrorContext<'a> {
    is_read: bool,
    domains: &'a BaseDomains,
    host: Option<HeaderValue>,
    uri: Uri,
    range: Option<HeaderValue>,
    /// Conditions that the request states.
    conditions: Vec<&'static str>,
}

/// Conditions as S3 writes them in answers, in the order in which one is taken for the cause of a 412.
const CONDITIONS: [&str; 9] = [
    "If-None-Match",
    "If-Match",
    "If-Unmodified-Since",
    "x-amz-if-match-size",
    "x-amz-if-match-last-modified-time",
    "x-amz-copy-source-If-Match",
    "x-amz-copy-source-If-None-Match",
    "x-amz-copy-source-If-Unmodified-Since",
    "x-amz-copy-source-If-Modified-Since",
];

impl<'a> ErrorContext<'a> {
    /// Records a request. Nothing is decoded yet: most succeed.
    pub(crate) fn of(parts: &Parts, domains: &'a BaseDomains) -> ErrorContext<'a> {
        let is_stated = |name: &&&str| parts.headers.keys().any(|sent| sent.as_str().eq_ignore_ascii_case(name));
        ErrorContext {
            is_read: matches!(parts.method, Method::GET | Method::HEAD),
            domains,
            host: parts.headers.get(header::HOST).cloned(),
            uri: parts.uri.clone(),
            range: parts.headers.get(header::RANGE).cloned(),
            conditions: CONDITIONS.iter().filter(is_stated).copied().collect(),
        }
    }

    /// The bucket and the key that the request names, valid or not.
    pub(super) fn subject(&self) -> (Option<String>, Option<String>) {
        let path = percent_decode_str(self.uri.path()).decode_utf8_lossy();
        let (bucket, key) = self.domains.split(self.host.as_ref(), &path);
        let named = |name: &str| (!name.is_empty()).then(|| name.to_owned());
        (named(&bucket), named(key))
    }

    /// The answer, with what an error repeats of the request. `region`: that of the bucket.
    pub(crate) fn complete(&self, mut response: Response, region: &str) -> Response {
        let status = response.status();
        if status.is_success() {
            return response;
        }
        let members: Vec<String> = response.headers().get_all(MEMBER).iter().filter_map(member).collect();
        response.headers_mut().remove(MEMBER);
        if matches!(status, StatusCode::BAD_REQUEST | StatusCode::FORBIDDEN) && self.subject().0.is_some() {
            // Clients that signed for another region, or not at all, learn the right one here.
            if let Ok(region) = HeaderValue::from_str(region) {
                response.headers_mut().insert(REGION, region);
            }
        }
        let Some(ErrorDocument(document)) = response.extensions_mut().remove() else { return response };
        let Some((before, behind)) = document.rsplit_once("<RequestId>") else { return response };
        let repeated = self.repeated(code_of(before).unwrap_or_default()).into_iter();
        let repeated = repeated.map(|(name, value)| format!("<{name}>{}</{name}>", escape(value.as_str())));
        let passed_over = misread(before).filter(|_| members.is_empty());
        let members: String = members.into_iter().chain(passed_over).chain(repeated).collect();
        let document = format!("{before}{members}<RequestId>{behind}");
        let document = written(&document).into_owned();
        response.map(|_| Body::from(document))
    }

    /// Members that an error of this code has.
    fn repeated(&self, code: &str) -> Vec<(&'static str, String)> {
        let of_query = |name: &str| {
            let pairs = head::pairs(self.uri.query().unwrap_or_default());
            pairs.into_iter().find(|(other, value)| other == name && !value.is_empty()).map(|(_, value)| value)
        };
        let range = || self.range.as_ref().map(|range| String::from_utf8_lossy(range.as_bytes()).into_owned());
        // Of a read, other conditions than these are answered with 304.
        let is_cause = |name: &&&str| !self.is_read || matches!(**name, "If-Match" | "If-Unmodified-Since");
        let condition = || self.conditions.iter().find(is_cause).map(|name| (*name).to_owned());
        let (bucket, key) = self.subject();
        let members = [
            ("Condition", if code == "PreconditionFailed" { condition() } else { None }),
            ("RangeRequested", if code == "InvalidRange" { range() } else { None }),
            ("UploadId", if code == "NoSuchUpload" { of_query("uploadId") } else { None }),
            ("VersionId", if code == "NoSuchVersion" { of_query("versionId") } else { None }),
            ("Key", key),
            ("BucketName", bucket),
        ];
        members.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
    }
}

/// A member that an error brought along, as XML.
fn member(value: &HeaderValue) -> Option<String> {
    let (name, value) = value.to_str().ok()?.split_once('=')?;
    let value = percent_decode_str(value).decode_utf8_lossy();
    Some(format!("<{name}>{}</{name}>", escape(value.as_ref())))
}

/// The argument that `s3s` could not read, which it names in its message alone.
fn misread(document: &str) -> Option<String> {
    let message = document.split_once("<Message>invalid ")?.1.split_once("</Message>")?.0;
    let named = message.strip_prefix("query: ").or_else(|| message.strip_prefix("header: "))?;
    let (name, value) = named.split_once(": ")?;
    let value = value.strip_prefix("&quot;").and_then(|value| value.strip_suffix("&quot;")).unwrap_or(value);
    Some(format!("<ArgumentName>{name}</ArgumentName><ArgumentValue>{value}</ArgumentValue>"))
}

/// GetObjectAttributes has its tag without quotes, unlike all else in S3; `s3s` writes all tags alike.
fn bare_tag(document: &str) -> Option<String> {
    // The root comes first, or after the declaration.
    if !document.split('<').take(3).any(|element| element.starts_with("GetObjectAttributesResponse")) {
        return None;
    }
    let before = document.find("<ETag>\"")? + "<ETag>".len();
    let after = before + 1 + document[before + 1..].find('"')?;
    Some([&document[..before], &document[before + 1..after], &document[after + 1..]].concat())
}

/// The document of an error with the request's id in it, and our message in place of a stock one. Where the region was wrong, the right one
/// is named: some clients begin with any region and learn it from there.
fn explain(document: &str, region: &str, id: &str) -> Option<String> {
    let inner = document.strip_suffix("</Error>")?;
    let code = code_of(inner)?;
    let stock = S3ErrorCode::from_bytes(code.as_bytes()).and_then(|code| code.default_message());
    let inner = match stock.zip(message(code)) {
        Some((stock, ours)) => inner.replace(&format!(">{}<", escape(stock)), &format!(">{ours}<")),
        None => inner.to_owned(),
    };
    let region = match code {
        "AuthorizationHeaderMalformed" | "AuthorizationQueryParametersError" => format!("<Region>{region}</Region>"),
        _ => String::new(),
    };
    Some(format!("{inner}{region}<RequestId>{id}</RequestId></Error>"))
}

/// The code in the document of an error.
fn code_of(document: &str) -> Option<&str> {
    Some(document.split_once("<Code>")?.1.split_once("</Code>")?.0)
}

/// Messages for the errors that `s3s` finds. No character of these needs escaping in XML.
fn message(code: &str) -> Option<&'static str> {
    Some(match code {
        "InvalidURI" => "The path is not valid: it must be percent-encoded UTF-8",
        "InvalidBucketName" => "The name of the bucket is not valid",
        "KeyTooLongError" => "The key is too long: a key has at most 1,024 bytes",
        "MethodNotAllowed" => "This method is not allowed for this resource",
        "MalformedXML" => "The XML you provided is not well-formed or does not have the required form",
        "MissingRequestBodyError" => "The request needs a body",
        "MissingContentLength" => "You must provide the length of the body",
        "IncompleteBody" => "The body does not have the length that was stated",
        "MaxMessageLengthExceeded" => "The body is larger than such a request may have",
        "InternalError" => "We met an internal error; it was logged under the id of this request",
        _ => return None,
    })
}

fn broken(what: &str) -> Response {
    tracing::error!(what, "an answer could not be written");
    StatusCode::INTERNAL_SERVER_ERROR.into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_attributes_of_an_object_have_a_bare_tag() {
        let written = "<GetObjectAttributesResponse xmlns=\"x\"><ETag>\"ab-1\"</ETag></GetObjectAttributesResponse>";
        let wanted = "<GetObjectAttributesResponse xmlns=\"x\"><ETag>ab-1</ETag></GetObjectAttributesResponse>";
        assert_eq!(bare_tag(written).as_deref(), Some(wanted));
        let declared = |document| format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?>{document}");
        assert_eq!(bare_tag(&declared(written)), Some(declared(wanted)));
        assert_eq!(bare_tag("<CopyObjectResult><ETag>\"ab\"</ETag></CopyObjectResult>"), None);
        assert_eq!(bare_tag("<GetObjectAttributesResponse></GetObjectAttributesResponse>"), None);
    }

    #[test]
    fn errors_get_the_id_of_their_request_and_a_message() {
        for code in ["InvalidURI", "KeyTooLongError", "MalformedXML", "MissingContentLength", "InternalError"] {
            let stock = S3Error::new(code.parse().unwrap()).to_http_response().unwrap().body().bytes().unwrap();
            let whole = explain(str::from_utf8(&stock).unwrap(), "r", "00AB").unwrap();
            let end = format!("<Message>{}</Message><RequestId>00AB</RequestId></Error>", message(code).unwrap());
            assert!(whole.ends_with(&end), "{whole}");
        }
        let with = "<Error><Code>NoSuchKey</Code><Message>gone</Message></Error>";
        let whole = "<Error><Code>NoSuchKey</Code><Message>gone</Message><RequestId>1</RequestId></Error>";
        assert_eq!(explain(with, "r", "1").unwrap(), whole);
        let region = explain("<Error><Code>AuthorizationHeaderMalformed</Code></Error>", "r", "1").unwrap();
        assert!(region.contains("<Region>r</Region>"));
        assert_eq!(explain("<Other/>", "r", "1"), None);
    }
}
