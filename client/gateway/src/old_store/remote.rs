//! The bucket of an old store, as gateways read it: over S3, a bounded number of requests at a time, each bounded in time.

use super::{AttributeReader, OldStoreError, UNKNOWN_ROOT};
use crate::import::{NotStored, source_bucket};
use crate::limits::{OLD_STORE_PATIENCE_MS, OLD_STORE_REQUESTS_MAX};
use cairn_common::bucket::Tags;
use cairn_common::file::{ETags, FileInfo};
use cairn_common::ids::Stamp;
use cairn_common::name::FilePath;
use cairn_common::old_store::OldStore;
use cairn_common::seam::BodyStream;
use cairn_common::system_attributes::ObjectInfo;
use cairn_import::s3_client::{
    Element, Headers, InvalidStore, S3Body, S3Call, S3Failure, etag_of, is_tagged, kept, length_of, parse_etag,
};
use cairn_import::{Learnt, S3Bucket};
use futures::StreamExt as _;
use http::{HeaderMap, HeaderName, HeaderValue, header};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, UNIX_EPOCH};
use tokio::sync::Semaphore;

/// The remote bucket that a bucket falls back to.
pub(crate) struct OldBucket {
    pub(super) store: OldStore,
    pub(super) bucket: Arc<S3Bucket>,
    pub(super) learnt: Arc<Learnt>,
    places: Arc<Semaphore>,
    /// Whether the last request failed: the log says when that begins, and when it ends.
    is_away: AtomicBool,
}

/// An object of the old store that counts.
#[derive(Clone)]
pub(crate) struct OldObject {
    pub(super) old: Arc<OldBucket>,
    pub(super) path: FilePath,
    /// What is known of it. Its native tag is not.
    pub(crate) info: ObjectInfo,
    /// Its tag as the old store writes it, without quotes.
    pub(super) etag: String,
}

impl From<InvalidStore> for OldStoreError {
    fn from(problem: InvalidStore) -> OldStoreError {
        tracing::warn!(%problem, "an old store cannot be read");
        OldStoreError::Away
    }
}

impl OldBucket {
    pub(super) fn new(store: OldStore) -> Result<OldBucket, OldStoreError> {
        let bucket = source_bucket(&store, Some(Duration::from_millis(OLD_STORE_PATIENCE_MS)))?;
        let places = Arc::new(Semaphore::new(OLD_STORE_REQUESTS_MAX));
        Ok(OldBucket { store, bucket, learnt: Arc::default(), places, is_away: AtomicBool::new(false) })
    }

    pub(super) fn away(&self, failure: &S3Failure) -> OldStoreError {
        if !self.is_away.swap(true, Ordering::Relaxed) {
            tracing::warn!(store = %self.store, %failure, "an old store cannot be read; what it alone has is answered with 503");
        }
        OldStoreError::Away
    }

    /// Why an import from it failed, as far as callers may know.
    pub(super) fn problem(&self, failure: &S3Failure) -> OldStoreError {
        if failure.is_own() || failure.is_wrong() { NotStored(failure.to_string()).into() } else { self.away(failure) }
    }

    fn note_answer(&self) {
        if self.is_away.swap(false, Ordering::Relaxed) {
            tracing::info!(store = %self.store, "an old store can be read again");
        }
    }

    /// Sends a request without a body; it holds a permit until the response is read. `None`: not found.
    pub(super) async fn ask(
        &self,
        method: &str,
        key: &str,
        query: &[(&str, &str)],
        headers: &[(String, String)],
    ) -> Result<Option<http::Response<BodyStream>>, OldStoreError> {
        // It is never closed.
        let place = Arc::clone(&self.places).acquire_owned().await.ok();
        let call = S3Call { method, bucket: &self.store.bucket, key, query, headers };
        match self.bucket.client.send(&call, S3Body::none()).await {
            Ok(answer) => {
                self.note_answer();
                let hold = move |piece| {
                    let _ = &place;
                    piece
                };
                Ok(Some(answer.map(|body| body.map(hold).boxed())))
            }
            Err(failure) if failure.status == 404 && !key.is_empty() => Ok(None),
            Err(failure) => Err(self.away(&failure)),
        }
    }

    /// The same, of a document.
    pub(super) async fn xml(&self, key: &str, query: &[(&str, &str)]) -> Result<Element, OldStoreError> {
        let _place = self.places.acquire().await;
        let call = S3Call { method: "GET", bucket: &self.store.bucket, key, query, headers: &[] };
        let document = self.bucket.client.xml(&call, S3Body::none()).await.map_err(|failure| self.away(&failure))?;
        self.note_answer();
        Ok(document)
    }

    /// The object under a name, without its bytes. `now_ms`: the time, in milliseconds since 1970.
    pub(super) async fn head(
        self: &Arc<OldBucket>,
        path: &FilePath,
        attributes_of: AttributeReader,
        now_ms: u64,
    ) -> Result<Option<OldObject>, OldStoreError> {
        let key = path.key.as_str();
        let Some(answer) = self.ask("HEAD", key, &[], &[]).await? else {
            // A bucket that is gone would make all of its objects look removed.
            self.ask("HEAD", "", &[], &[]).await?;
            return Ok(None);
        };
        let answer = answer.headers();
        let text = |name: HeaderName| answer.get(name).and_then(|value| value.to_str().ok());
        let modified = text(header::LAST_MODIFIED).and_then(|date| httpdate::parse_http_date(date).ok());
        let modified = modified.and_then(|at| at.duration_since(UNIX_EPOCH).ok()).unwrap_or_default();
        let modified_ms = u64::try_from(modified.as_millis()).unwrap_or_default();
        let etag = etag_of(answer).to_owned();
        let length = length_of(answer).map_err(|failure| self.away(&failure))?;
        let headers = kept(answer, now_ms);
        let tags = if is_tagged(answer) { self.xml(key, &[("tagging", "")]).await?.tags() } else { Tags::default() };
        let (mut attributes, system) = attributes_of(&as_map(&headers));
        attributes.tags = tags;
        let file = FileInfo {
            stamp: Stamp::from_ms(modified_ms),
            version: None,
            length,
            tags: ETags { root: UNKNOWN_ROOT, s3: parse_etag(&etag) },
            attributes,
            damaged: false,
        };
        Ok(Some(OldObject { old: Arc::clone(self), path: path.clone(), info: ObjectInfo { file, system }, etag }))
    }
}

impl OldObject {
    /// Its bytes from the first to before the second, as long as it is this object.
    pub(crate) async fn read(&self, (start, end): (u64, u64)) -> Result<BodyStream, OldStoreError> {
        let mut headers = vec![("if-match".to_owned(), format!("\"{}\"", self.etag))];
        if (start, end) != (0, self.info.length) {
            headers.push(("range".to_owned(), format!("bytes={start}-{}", end.saturating_sub(1))));
        }
        let answer = self.old.ask("GET", self.path.key.as_str(), &[], &headers).await?.map(http::Response::into_body);
        answer.ok_or_else(|| self.old.away(&S3Failure::local(format!("{} was removed there", self.path.key))))
    }
}

fn as_map(headers: &Headers) -> HeaderMap {
    let pair = |(name, value): &(String, String)| {
        Some((HeaderName::from_bytes(name.as_bytes()).ok()?, HeaderValue::from_bytes(value.as_bytes()).ok()?))
    };
    headers.iter().filter_map(pair).collect()
}
