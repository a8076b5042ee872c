//! A bucket of an S3 store, accessed with retries.

use crate::s3_client::{Element, Headers, S3Body, S3Call, S3Client, S3Failure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cairn_common::bucket::Tags;
use cairn_common::seam::{BodyStream, Clock as _, SystemClock};
use md5::{Digest as _, Md5};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// Pauses before a request is repeated that a store refused for a moment, in seconds.
const PAUSES: [u64; 5] = [1, 2, 5, 10, 20];

/// A bucket of an S3 store. Its methods repeat requests as [`patiently`] does.
pub struct S3Bucket {
    /// The store.
    pub client: Arc<S3Client>,
    /// What it is called there.
    pub name: String,
    /// For messages.
    pub address: String,
}

impl fmt::Display for S3Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.address)
    }
}

impl S3Bucket {
    /// A request about it, or about an object in it.
    pub fn call<'a>(
        &'a self,
        method: &'a str,
        key: &'a str,
        query: &'a [(&'a str, &'a str)],
        headers: &'a [(String, String)],
    ) -> S3Call<'a> {
        S3Call { method, bucket: &self.name, key, query, headers }
    }

    /// Sends a request without a body.
    pub async fn ask(
        &self,
        method: &str,
        key: &str,
        query: &[(&str, &str)],
        headers: &[(String, String)],
    ) -> Result<http::Response<BodyStream>, S3Failure> {
        let call = self.call(method, key, query, headers);
        patiently(|| self.client.send(&call, S3Body::none())).await
    }

    /// Asks for an XML document.
    pub async fn xml(&self, key: &str, query: &[(&str, &str)]) -> Result<Element, S3Failure> {
        let call = self.call("GET", key, query, &[]);
        patiently(|| self.client.xml(&call, S3Body::none())).await
    }

    /// Stores a document.
    pub(crate) async fn put(&self, key: &str, query: &[(&str, &str)], document: Bytes) -> Result<(), S3Failure> {
        self.put_with(key, query, document, Headers::new()).await
    }

    /// The same with more headers.
    pub(crate) async fn put_with(
        &self,
        key: &str,
        query: &[(&str, &str)],
        document: Bytes,
        mut headers: Headers,
    ) -> Result<(), S3Failure> {
        headers.push(("content-md5".to_owned(), STANDARD.encode(Md5::digest(&document))));
        let call = self.call("PUT", key, query, &headers);
        patiently(|| self.client.send(&call, S3Body::Whole(document.clone()))).await.map(drop)
    }

    /// Whether the store says that it is MinIO.
    pub async fn is_minio(&self) -> bool {
        let answer = self.ask("GET", "", &[("list-type", "2"), ("max-keys", "1"), ("prefix", "")], &[]).await;
        answer.is_ok_and(|answer| is_of_minio(answer.headers()))
    }

    /// Whether there is no current object below a prefix.
    pub async fn is_empty(&self, prefix: &str) -> Result<bool, S3Failure> {
        let query = [("list-type", "2"), ("encoding-type", "url"), ("max-keys", "1"), ("prefix", prefix)];
        let page = self.xml("", &query).await?;
        Ok(page.get("Contents").is_none() && page.text_of("IsTruncated") != Some("true"))
    }

    /// Whether a key has a current object.
    pub(crate) async fn has(&self, key: &str) -> Result<bool, S3Failure> {
        match self.ask("HEAD", key, &[], &[]).await {
            Err(failure) if failure.status == 404 => Ok(false),
            answer => answer.map(|_| true),
        }
    }

    /// The tags of an object, or with an empty key of the bucket. `version`: the parameter that names one.
    pub async fn tags(&self, key: &str, version: &[(&str, &str)]) -> Result<Tags, S3Failure> {
        Ok(self.xml(key, &[version, &[("tagging", "")]].concat()).await?.tags())
    }
}

/// Whether an answer is MinIO's.
pub(crate) fn is_of_minio(headers: &http::HeaderMap) -> bool {
    headers.get("server").is_some_and(|name| name.as_bytes().starts_with(b"MinIO"))
}

/// Repeats what may succeed later, with growing pauses, for 38 seconds. It must do no harm if it was done the first time.
pub async fn patiently<T, F>(attempt: impl Fn() -> F) -> Result<T, S3Failure>
where
    F: Future<Output = Result<T, S3Failure>>,
{
    for pause in PAUSES {
        match attempt().await {
            Err(failure) if failure.passes() => tracing::debug!(%failure, pause, "repeating a request"),
            done => return done,
        }
        SystemClock::new().sleep(Duration::from_secs(pause)).await;
    }
    attempt().await
}
