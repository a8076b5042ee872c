//! Reading a file from a gateway, and continuing where an answer broke off.

use super::retries::{Contact, Retries};
use super::{GatewayClient, MAY_HAVE_RESTARTED, PATIENCE, named, target};
use crate::failure::{Exit, Failure};
use bytes::Bytes;
use cairn_client::Client;
use cairn_common::name::FilePath;
use cairn_common::seam::{BodyStream, Clock as _};
use futures::stream::{self, BoxStream, StreamExt as _};
use http::Method;
use http::header::{CONTENT_RANGE, ETAG};
use std::sync::Arc;
use std::time::Duration;

/// How much a gateway may have sent or buffered beyond what arrived, when it breaks off.
const UNDELIVERED_MAX_BYTES: u64 = 32 << 20;
/// A gateway reads a range of this length whole before it answers, if its digest is wanted.
const DIGESTED_BYTES: usize = 1 << 20;
/// How long damage is looked for. The network may be what has failed.
const SEARCH_PATIENCE: Duration = Duration::from_secs(15);

/// The bytes of a version in order. An error before the last means that the rest is missing.
pub(crate) type FileBody = BoxStream<'static, Result<Bytes, Failure>>;

/// One version of a file at a gateway.
struct Source {
    gateway: Arc<GatewayClient>,
    target: String,
    etag: String,
}

/// The bytes that are still to come of it.
struct Download {
    source: Source,
    rest: std::ops::Range<u64>,
    body: BodyStream,
    /// Where `body` began.
    opened_at: u64,
}

impl GatewayClient {
    /// Reads the `rest` of a file, in bytes up to its end, as `client` sees it, if that is still the version with tag `etag`. An answer that
    /// breaks off is continued by another. The bytes are as the gateway says: see [`verified()`](super::verified()). Cancel-safe.
    pub(crate) async fn get(
        self: &Arc<Self>,
        client: &Client,
        path: &FilePath,
        rest: std::ops::Range<u64>,
        etag: &str,
    ) -> Result<FileBody, Failure> {
        let at = client.as_of_stamp().map_or_else(String::new, |at| format!("&at={at}"));
        let target = format!("{}{at}", target("objects", path));
        let source = Source { gateway: Arc::clone(self), target, etag: etag.to_owned() };
        let body = source.open(rest.start, None).await?;
        let download = Download { source, opened_at: rest.start, rest, body };
        let body = stream::try_unfold(download, |mut download| async move {
            let piece = download.next().await?;
            Ok(piece.map(|piece| (piece, download)))
        });
        Ok(body.boxed())
    }
}

impl Download {
    async fn next(&mut self) -> Result<Option<Bytes>, Failure> {
        let mut retries = Retries::default();
        while !self.rest.is_empty() {
            let reason = tokio::select! {
                biased;
                piece = self.body.next() => match piece {
                    Some(Ok(piece)) if piece.is_empty() => continue,
                    Some(Ok(piece)) => {
                        self.rest.start += piece.len() as u64;
                        return Ok(Some(piece));
                    }
                    Some(Err(error)) => error.to_string(),
                    None => "the response of the HTTP API ended early".to_owned(),
                },
                () = self.source.gateway.clock.sleep(PATIENCE) => "the response of the HTTP API stalled".to_owned(),
            };
            Box::pin(self.reopen(&mut retries, reason)).await?;
        }
        Ok(None)
    }

    async fn reopen(&mut self, retries: &mut Retries, reason: String) -> Result<(), Failure> {
        let (source, at) = (&self.source, self.rest.start);
        self.body = stream::empty().boxed();
        if at > self.opened_at {
            // However long ago other files have failed.
            *source.gateway.contact() = Contact::Answering;
        } else if let Some(damage) = source.damage_after(at).await {
            return Err(damage);
        }
        retries.pause(&source.gateway, Failure::new(Exit::Network, reason).advise(MAY_HAVE_RESTARTED)).await?;
        self.body = source.open(at, None).await.map_err(|failure| match failure.exit {
            Exit::NotFound => Failure::new(Exit::NotFound, "it was removed while it was read"),
            _ => failure,
        })?;
        self.opened_at = at;
        Ok(())
    }
}

impl Source {
    /// The bytes from `from` on. With the `last` one given, the gateway has read them all when it answers.
    async fn open(&self, from: u64, last: Option<u64>) -> Result<BodyStream, Failure> {
        let mut headers = named([
            ("range", format!("bytes={from}-{}", last.map_or_else(String::new, |last| last.to_string()))),
            ("if-match", format!("\"{}\"", self.etag)),
            // As on the direct path, a read that succeeds shows that the chunkservers have the bytes.
            ("cache-control", "no-cache".to_owned()),
        ]);
        headers.extend(last.map(|_| ("want-content-digest".to_owned(), "sha-256=1".to_owned())));
        let answer = match self.gateway.call(Method::GET, &self.target, &headers, Bytes::new()).await {
            Err(failure) if failure.exit == Exit::Conflict => return Err(replaced()),
            answer => answer?,
        };
        // A proxy with a cache may drop both headers of the request, and no hash would show that in an encrypted file.
        let text = |name| answer.headers().get(name).and_then(|value| value.to_str().ok());
        if text(ETAG).is_some_and(|etag| !etag.contains(&self.etag)) {
            return Err(replaced());
        }
        if text(ETAG).is_none() && text(CONTENT_RANGE).is_none() {
            let failure =
                Failure::new(Exit::Network, "the answer is not the file: it has neither ETag nor Content-Range");
            return Err(failure.advise("a proxy may show a page of its own; check --endpoint, and run cairn doctor"));
        }
        if from > 0 && !text(CONTENT_RANGE).is_some_and(|range| range.starts_with(&format!("bytes {from}-"))) {
            let message = format!("a proxy in front of the HTTP API does not answer with the range from byte {from}");
            let advice = "have it pass the header Range on. Until then, fetch the file anew under another name";
            return Err(Failure::new(Exit::Network, message).advise(advice));
        }
        Ok(answer.into_body())
    }

    /// A gateway that meets damage can only break its answer off, as the network would. Its answers to short ranges from `at` on tell
    /// which it was.
    async fn damage_after(&self, at: u64) -> Option<Failure> {
        // The first byte was read before the answer began. With it a range could be the whole file, whose digest may be stored.
        let mut starts = (at.max(1)..at + UNDELIVERED_MAX_BYTES).step_by(DIGESTED_BYTES);
        let search = async {
            loop {
                let from = starts.next()?;
                if let Err(failure) = self.open(from, Some(from + DIGESTED_BYTES as u64 - 1)).await {
                    return Some(failure).filter(|failure| failure.exit == Exit::Corrupt);
                }
            }
        };
        tokio::select! {
            biased;
            damage = search => damage,
            () = self.gateway.clock.sleep(SEARCH_PATIENCE) => None,
        }
    }
}

pub(super) fn replaced() -> Failure {
    Failure::new(Exit::Conflict, "it was replaced while it was read")
        .advise("repeat it. If that changes nothing, a proxy answers from its cache")
}
