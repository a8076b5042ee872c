//! Why a request to an S3 store failed, and whether repeating it can help.

use super::{Element, OWN, whole};
use cairn_common::seam::{BodyStream, CallError};
use serde_json::Value;
use std::fmt;

/// Characters of a message that are shown.
const SHOWN_MAX: usize = 300;
/// The code of failures that no answer had, and that stay.
const WRONG: &str = "wrong";

/// A request that failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct S3Failure {
    /// Status of the answer; 0: there was none.
    pub status: u16,
    /// The code that S3 gives it; empty if there was none.
    pub code: String,
    message: String,
    /// Who answered.
    pub(super) name: &'static str,
    /// The region of the bucket, if the answer names it.
    region: Option<Box<str>>,
}

impl fmt::Display for S3Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.status == 0 {
            return f.write_str(&self.message);
        }
        if !self.name.is_empty() {
            write!(f, "{} answers ", self.name)?;
        }
        match self.code.as_str() {
            "" => write!(f, "status {} {}", self.status, self.message),
            code => write!(f, "status {} {code}: {}", self.status, self.message),
        }
    }
}

impl std::error::Error for S3Failure {}

impl S3Failure {
    /// Something that no answer said.
    pub fn local(message: impl Into<String>) -> S3Failure {
        S3Failure { status: 0, code: String::new(), message: message.into(), name: "", region: None }
    }

    /// The response cannot be true; retrying does not help.
    pub fn wrong(message: impl Into<String>) -> S3Failure {
        S3Failure { code: WRONG.to_owned(), ..S3Failure::local(message) }
    }

    /// What a store answers whose object is no longer the one that was asked for.
    pub fn changed() -> S3Failure {
        let failure = S3Failure::local("it is changed while it is copied");
        S3Failure { status: 412, code: "PreconditionFailed".to_owned(), ..failure }
    }

    /// The key lacks a right.
    pub fn denied(message: String) -> S3Failure {
        S3Failure { status: 403, code: "AccessDenied".to_owned(), ..S3Failure::local(message) }
    }

    /// The bytes of an object are not those that its store says.
    pub fn damaged() -> S3Failure {
        S3Failure::wrong("its bytes do not match its ETag or its checksum in the old store")
    }

    /// Its length is not.
    pub fn other_length(listed: u64, sent: u64) -> S3Failure {
        S3Failure::wrong(format!("the old store lists it with {listed} bytes, and sends {sent}"))
    }

    /// An object was read on both sides, and differs.
    pub fn other_bytes() -> S3Failure {
        S3Failure::wrong("it has other bytes here than in the old store: remove the wrong one, and import again")
    }

    /// The same, with a remark after its message.
    pub fn noting(self, remark: &str) -> S3Failure {
        S3Failure { message: format!("{} ({remark})", self.message), ..self }
    }

    /// The region to ask instead, if the request was refused for naming another one.
    pub fn other_region(&self) -> Option<&str> {
        self.region.as_deref().filter(|_| matches!(self.status, 301 | 307 | 400))
    }

    /// Whether the gateway of this process has answered it.
    pub fn is_own(&self) -> bool {
        self.name == OWN
    }

    /// Whether an answer was wrong ([`S3Failure::wrong`]).
    pub fn is_wrong(&self) -> bool {
        self.code == WRONG
    }

    /// Whether the same request may succeed later.
    pub fn passes(&self) -> bool {
        matches!(self.status, 408 | 429 | 500 | 502..=504)
            || matches!(self.code.as_str(), "IncompleteBody" | "RequestTimeout" | "SlowDown")
            || self.status == 0 && !self.is_wrong()
    }

    /// Whether the requested resource does not exist, or the store does not know of such things.
    pub fn is_absent(&self) -> bool {
        let code = self.code.as_str();
        // A bucket without rules for encryption is a bad request.
        matches!(self.status, 404 | 405 | 501) || code == "NotImplemented" || code.contains("NotFound")
    }
}

impl From<CallError> for S3Failure {
    fn from(error: CallError) -> S3Failure {
        S3Failure::local(error.to_string())
    }
}

/// What an answer says that is no success.
pub(super) async fn refused(answer: http::Response<BodyStream>) -> S3Failure {
    let (head, body) = answer.into_parts();
    let (status, text) = (head.status.as_u16(), whole(body).await.unwrap_or_default());
    let shown = |text: &str| text.chars().take(SHOWN_MAX).collect::<String>();
    let document = Element::parse(&text).ok();
    // STS wraps it.
    let error = document.as_ref().and_then(|it| if it.name == "Error" { Some(it) } else { it.get("Error") });
    let mut failure = match (error, serde_json::from_slice(&text)) {
        (Some(error), _) => told(status, error),
        // As MinIO's administration API says it.
        (None, Ok(Value::Object(fields))) => {
            let text = |name| shown(fields.get(name).and_then(Value::as_str).unwrap_or_default());
            S3Failure { status, code: text("Code"), ..S3Failure::local(text("Message")) }
        }
        (None, _) => {
            let said = shown(String::from_utf8_lossy(&text).trim());
            let reason = head.status.canonical_reason().unwrap_or_default().to_owned();
            S3Failure { status, ..S3Failure::local(if said.is_empty() { reason } else { said }) }
        }
    };
    let header = |name| head.headers.get(name).and_then(|value| value.to_str().ok());
    let element = |name| error.and_then(|error| error.text_of(name));
    // It may become a part of a host's name.
    let is_name =
        |name: &&str| (1..=64).contains(&name.len()) && name.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-');
    failure.region = header("x-amz-bucket-region").or(element("Region")).filter(is_name).map(Box::from);
    if head.status.is_redirection() {
        // Not the query, which has the signature.
        let place = element("Endpoint").or(header("location").and_then(|url| url.split('?').next()));
        failure.message.extend(place.map(|place| format!(" (the bucket is at {})", shown(place))));
        failure.message.extend(failure.region.as_ref().map(|region| format!(" (its region is {region})")));
    }
    failure
}

/// What an error document says.
pub(super) fn told(status: u16, document: &Element) -> S3Failure {
    let text = |name: &str| document.text_of(name).unwrap_or_default().chars().take(SHOWN_MAX).collect::<String>();
    S3Failure { status, code: text("Code"), ..S3Failure::local(text("Message")) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use futures::StreamExt as _;

    fn body(text: &'static str) -> BodyStream {
        futures::stream::iter([Ok(Bytes::from_static(text.as_bytes()))]).boxed()
    }

    #[tokio::test]
    async fn a_refusal_says_what_the_store_said() {
        let answer = |status: u16, text| http::Response::builder().status(status).body(body(text)).unwrap();
        let failure =
            refused(answer(403, "<Error><Code>AccessDenied</Code><Message>No &amp; no</Message></Error>")).await;
        assert_eq!(failure.to_string(), "status 403 AccessDenied: No & no");
        assert!(!failure.passes() && !failure.is_absent());
        let failure = refused(answer(503, "<html>busy")).await;
        assert_eq!(failure.to_string(), "status 503 <html>busy");
        assert!(failure.passes());
        assert_eq!(refused(answer(404, "")).await.to_string(), "status 404 Not Found");
    }

    #[tokio::test]
    async fn a_redirect_names_where_the_bucket_is() {
        let moved = |region| {
            let text =
                "<Error><Code>PermanentRedirect</Code><Message>No</Message><Endpoint>b.example</Endpoint></Error>";
            http::Response::builder().status(301).header("x-amz-bucket-region", region).body(body(text)).unwrap()
        };
        let failure = refused(moved("eu-west-1")).await;
        let said = "status 301 PermanentRedirect: No (the bucket is at b.example) (its region is eu-west-1)";
        assert_eq!((failure.to_string().as_str(), failure.other_region()), (said, Some("eu-west-1")));
        assert_eq!(refused(moved("a.example/")).await.other_region(), None);
    }
}
