//! What is noted of a request while it is served, for its line.

use super::OperationNamer;
use super::line::Line;
use crate::api::Api;
use cairn_common::ids::TenantId;
use cairn_common::listen::TlsSession;
use cairn_common::name::{BucketName, FilePath};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Response, StatusCode, Uri, Version, header};
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

/// What a request asks for, and who answered what, as far as only those who serve it know.
#[derive(Debug)]
pub(crate) struct RequestNotes {
    received_ms: u64,
    uri: Uri,
    version: Version,
    referer: Option<HeaderValue>,
    user_agent: Option<HeaderValue>,
    host: Option<HeaderValue>,
    /// Bytes of what it stores, if it stores something.
    stored_bytes: Option<u64>,
    tls: Option<TlsSession>,
    bucket: OnceLock<BucketName>,
    key: OnceLock<String>,
    requester: OnceLock<TenantId>,
    error: OnceLock<String>,
    /// Whether it was allowed only because of an access control list.
    by_acl: Arc<AtomicBool>,
    others: Mutex<Vec<OtherObject>>,
    /// Since when there is an answer, and the bytes of the object that it is about.
    answered: OnceLock<(Duration, Option<u64>)>,
}

/// Another object that a request is about, with a line of its own.
#[derive(Debug)]
pub(crate) struct OtherObject {
    /// What is done to it; `None`: it is read, for what the request makes of it.
    pub(crate) operation: Option<&'static str>,
    pub(crate) path: FilePath,
    pub(crate) version: Option<String>,
    /// Status and code, if it does not end as the request does.
    pub(crate) outcome: Option<(u16, Option<String>)>,
}

impl OtherObject {
    /// An object that another one is made of.
    pub(crate) fn source(path: &FilePath, version: Option<String>) -> OtherObject {
        OtherObject { operation: None, path: path.clone(), version, outcome: None }
    }
}

/// What is known of a finished request.
pub(crate) struct FinishedRequest<'a> {
    pub(crate) api: Api,
    pub(crate) peer: Option<IpAddr>,
    pub(crate) id: &'a str,
    pub(crate) method: &'a Method,
    pub(crate) operation: &'a str,
    /// The access key that it came with, as stated, and how.
    pub(crate) access: Option<&'a str>,
    pub(crate) auth: &'a str,
    pub(crate) status: u16,
    pub(crate) bytes_sent: u64,
    /// When it came, when its last byte was there, and when the last one of the answer was taken, by the monotonic clock.
    pub(crate) times: (Duration, Duration, Duration),
}

impl RequestNotes {
    pub(crate) fn new<B>(request: &http::Request<B>, received_ms: u64) -> RequestNotes {
        let headers = request.headers();
        RequestNotes {
            received_ms,
            uri: request.uri().clone(),
            version: request.version(),
            referer: headers.get(header::REFERER).cloned(),
            user_agent: headers.get(header::USER_AGENT).cloned(),
            host: headers.get(header::HOST).cloned(),
            stored_bytes: number(headers, &HeaderName::from_static("x-amz-decoded-content-length"))
                .or_else(|| number(headers, &header::CONTENT_LENGTH)),
            tls: TlsSession::of(request.extensions()),
            bucket: OnceLock::new(),
            key: OnceLock::new(),
            requester: OnceLock::new(),
            error: OnceLock::new(),
            by_acl: Arc::default(),
            others: Mutex::default(),
            answered: OnceLock::new(),
        }
    }

    /// What it is about.
    pub(crate) fn set_subject(&self, bucket: &BucketName, key: Option<&str>) {
        let _ = self.bucket.set(bucket.clone());
        let _ = key.map(|key| self.key.set(key.to_owned()));
    }

    /// Whose key it came with, now that its signature or secret was found right.
    pub(crate) fn set_requester(&self, tenant: Option<TenantId>) {
        let _ = tenant.map(|tenant| self.requester.set(tenant));
    }

    /// The code of the error that it is answered with.
    pub(crate) fn set_error(&self, code: &str) {
        let _ = self.error.set(code.to_owned());
    }

    /// Where it is noted that it was allowed only because of an access control list.
    pub(crate) fn by_acl(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.by_acl)
    }

    /// It is about these objects as well.
    pub(crate) fn add(&self, others: impl IntoIterator<Item = OtherObject>) {
        self.others.lock().unwrap_or_else(PoisonError::into_inner).extend(others);
    }

    /// There is an answer, at `now` of the monotonic clock.
    pub(crate) fn set_answer<B>(&self, response: &Response<B>, now: Duration) {
        let headers = response.headers();
        let whole =
            headers.get(header::CONTENT_RANGE).and_then(|range| range.to_str().ok()?.rsplit_once('/')?.1.parse().ok());
        let is_there = matches!(response.status(), StatusCode::OK | StatusCode::PARTIAL_CONTENT);
        let read = whole.or_else(|| number(headers, &header::CONTENT_LENGTH)).filter(|_| is_there);
        let _ = self.answered.set((now, read));
    }

    /// On which day it came, counted from 1970.
    pub(super) fn day(&self) -> u64 {
        self.received_ms / 86_400_000
    }

    /// Its lines, each without the owner of its bucket, for the buckets of which they are wanted.
    pub(super) fn lines(
        &self,
        over: &FinishedRequest<'_>,
        name_of: OperationNamer,
        is_wanted: impl Fn(&BucketName) -> bool,
    ) -> Vec<(BucketName, String)> {
        let others = std::mem::take(&mut *self.others.lock().unwrap_or_else(PoisonError::into_inner));
        let Some(bucket) = self.bucket.get() else { return Vec::new() };
        if !is_wanted(bucket) && !others.iter().any(|other| is_wanted(&other.path.bucket)) {
            return Vec::new();
        }
        let name = name_of(over.api, over.operation, over.method);
        let line = self.line(over, (bucket, &name));
        let read = format!("{name}_GET");
        let own = is_wanted(bucket).then(|| (bucket.clone(), line.text()));
        let others = others.iter().filter(|other| is_wanted(&other.path.bucket)).map(|other| {
            let (status, error) = match &other.outcome {
                Some((status, error)) => (*status, error.as_deref()),
                None => (line.status, line.error),
            };
            let line = Line {
                bucket: other.path.bucket.as_str(),
                operation: other.operation.unwrap_or(&read),
                key: Some(other.path.key.as_str()),
                version_id: other.version.as_deref(),
                status,
                error,
                bytes_sent: 0,
                object_bytes: None,
                ..line
            };
            (other.path.bucket.clone(), line.text())
        });
        own.into_iter().chain(others).collect()
    }

    fn line<'a>(&'a self, over: &'a FinishedRequest<'_>, (bucket, operation): (&'a BucketName, &'a str)) -> Line<'a> {
        let (begun, arrived, ended) = over.times;
        let (answered, read) = self.answered.get().copied().unwrap_or((ended, None));
        let ms = |from: Duration, to: Duration| to.saturating_sub(from).as_millis() as u64;
        let object_bytes = match over.operation {
            "GetObject" | "HeadObject" | "GetFile" | "HeadFile" | "Visit" => read,
            "PutObject" | "UploadPart" | "PutFile" | "AppendUpload" if over.status < 300 => self.stored_bytes,
            _ => None,
        };
        Line {
            bucket: bucket.as_str(),
            received_ms: self.received_ms,
            peer: over.peer,
            requester: self.requester.get().copied().zip(over.access),
            id: over.id,
            operation,
            key: self.key.get().map(String::as_str),
            method: over.method,
            uri: &self.uri,
            version: self.version,
            status: over.status,
            error: self.error.get().map(String::as_str),
            bytes_sent: over.bytes_sent,
            object_bytes,
            total_ms: ms(begun, ended),
            turn_around_ms: ms(arrived, answered),
            referer: self.referer.as_ref(),
            user_agent: self.user_agent.as_ref(),
            version_id: self.uri.query().and_then(version_id),
            host: self.host.as_ref(),
            auth: over.auth,
            tls: self.tls,
            by_acl: self.by_acl.load(Ordering::Relaxed),
        }
    }
}

/// The version that a request names.
fn version_id(query: &str) -> Option<&str> {
    let mut pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    pairs.find(|(name, _)| matches!(*name, "versionId" | "version")).map(|(_, value)| value)
}

fn number(headers: &HeaderMap, name: &HeaderName) -> Option<u64> {
    headers.get(name)?.to_str().ok()?.parse().ok()
}
